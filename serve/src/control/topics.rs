//! Creates topics in a served cluster.

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use tribunal_core::internal::AdminCall;
use tribunal_core::live::Live;
use tribunal_core::protocol::NewTopic;
use tribunal_core::time::Duration;

use super::{ControlError, ControlErrorKind, running_brokers};

/// The maximum time to wait for the brokers to learn of a new topic. A paused or isolated broker
/// never does.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(1);

/// A topic to create. Values that are not set come from the brokers' configuration, as in Kafka.
///
/// ```
/// let orders = tribunal_serve::control::TopicOptions::new("orders")
///     .partitions(6)
///     .config("min.insync.replicas", "2");
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
#[non_exhaustive]
pub struct TopicOptions {
    pub name: String,
    pub partitions: Option<u32>,
    pub replication_factor: Option<u16>,
    pub config: Vec<(String, String)>,
}

impl TopicOptions {
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            partitions: None,
            replication_factor: None,
            config: Vec::new(),
        }
    }

    pub fn partitions(self, count: u32) -> Self {
        Self { partitions: Some(count), ..self }
    }

    pub fn replication_factor(self, replicas: u16) -> Self {
        Self { replication_factor: Some(replicas), ..self }
    }

    pub fn config(mut self, key: &str, value: &str) -> Self {
        self.config.push((key.to_owned(), value.to_owned()));
        self
    }
}

/// Creates a topic, and waits until every running broker knows it. Returns an error if the topic is
/// invalid or already exists.
#[doc(hidden)]
pub fn create_topic(live: &mut Live, topic: &TopicOptions) -> Result<(), ControlError> {
    let name = &topic.name;
    let rejected = |reason: &str| {
        ControlErrorKind::Rejected.error(format!("cannot create the topic `{name}`: {reason}"))
    };
    // The command is split into words, so whitespace would let a name or a value add further keys.
    let mut tokens = topic.config.iter().flat_map(|(key, value)| [key, value]).chain([name]);
    if name.is_empty() || tokens.any(|token| token.contains(char::is_whitespace)) {
        return Err(rejected(
            "the name must not be empty, and neither the name nor the configuration may contain \
             whitespace",
        ));
    }
    if running_brokers(live).any(|broker| broker.image().topic_by_name(name).is_some()) {
        return Err(rejected("it already exists"));
    }
    let defaults = running_brokers(live).next().map(|broker| broker.topic_with_defaults(name));
    let Some(NewTopic { partitions, replication_factor, config, .. }) = defaults else {
        return Err(ControlErrorKind::Unavailable
            .error(format!("cannot create the topic `{name}`, because no broker is running")));
    };
    let (partitions, replicas) = (
        topic.partitions.unwrap_or(partitions),
        topic.replication_factor.unwrap_or(replication_factor),
    );
    let config = config.into_iter().chain(topic.config.clone());
    let config = &Vec::from_iter(config);
    let response =
        live.call_admin(AdminCall::CreateTopic { topic: name, partitions, replicas, config });
    let response = response.map_err(|error| match &error.help {
        Some(help) => rejected(&format!("{} ({help})", error.message)),
        None => rejected(&error.message),
    })?;
    match response.code {
        None => {}
        Some(ErrorCode::InvalidTopicException) => {
            return Err(rejected(
                "the name collides with a topic that differs only in `.` and `_`",
            ));
        }
        Some(code) => {
            return Err(rejected(&format!("the controller responded with {}", code.name())));
        }
    }
    let deadline = live.now().plus(PROPAGATION_TIMEOUT);
    while !live.world().has_topics([name].into_iter()) && live.now() < deadline && !live.is_over() {
        live.wait(Duration::ZERO);
    }
    Ok(())
}

/// Creates the topics of the group and transaction coordinators, as the brokers would on first use.
pub(crate) fn create_internal_topics(live: &mut Live) {
    for name in [OFFSETS_TOPIC, TRANSACTIONS_TOPIC] {
        // If a scenario asks for more replicas than there are brokers, its clients should get
        // Kafka's error for that.
        let _ = create_topic(live, &TopicOptions::new(name));
    }
    // The coordinators load their partitions, and the followers start to fetch them.
    live.wait(Duration::from_millis(30));
}
