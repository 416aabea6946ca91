//! Options that define a served cluster without a scenario file, or that change a scenario's
//! cluster.

use tribunal_core::live::Live;
use tribunal_core::scenario::{Scenario, ScenarioError};

use crate::control::{ControlError, TopicOptions, create_internal_topics, create_topic};
use tribunal_core::scenario::file::{ClusterTable, Config, Scalar, ScenarioFile, Time};
use tribunal_core::time::Duration;

/// The keys that determine how quickly the controller detects a failed broker. They are valid only
/// in combination.
const FAST_FAILOVER: [(&str, i64); 2] =
    [("broker.session.timeout.ms", 1_000), ("broker.heartbeat.interval.ms", 250)];
/// The other defaults of a fixture.
const FAST_START: [(&str, i64); 3] = [
    // Kafka's default of 50 partitions for each internal topic would take most of the startup time.
    ("offsets.topic.num.partitions", 3),
    ("transaction.state.log.num.partitions", 3),
    // A follower starts to replicate a new topic only after its current fetch returns, which takes
    // 500 ms by default.
    ("replica.fetch.wait.max.ms", 25),
];

/// The brokers, settings and topics of a served cluster. By default, the cluster has three brokers
/// with Kafka's settings.
///
/// ```
/// use tribunal_serve::{ClusterOptions, control::TopicOptions};
///
/// let options = ClusterOptions::fixture()
///     .brokers(5)
///     .config("min.insync.replicas", "2")
///     .topic(TopicOptions::new("orders"));
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
#[non_exhaustive]
pub struct ClusterOptions {
    pub brokers: Option<u16>,
    /// The ID of the first broker, such as 0 or 1001.
    pub first_broker_id: Option<u16>,
    /// Broker configuration keys, which override those of a scenario.
    pub config: Vec<(String, String)>,
    /// The topics that exist from the start, in addition to those of a scenario.
    pub topics: Vec<TopicOptions>,
    /// See [`ClusterOptions::fixture`].
    pub is_fixture: bool,
}

impl ClusterOptions {
    /// Returns the options for a short test. The internal topics exist from the start with three
    /// partitions each, followers notice a new topic within 25 ms, and the controller detects a
    /// failed broker after one second instead of nine.
    pub fn fixture() -> Self {
        Self { is_fixture: true, ..Self::default() }
    }

    pub fn brokers(self, count: u16) -> Self {
        Self { brokers: Some(count), ..self }
    }

    pub fn first_broker_id(self, id: u16) -> Self {
        Self { first_broker_id: Some(id), ..self }
    }

    pub fn config(mut self, key: &str, value: &str) -> Self {
        self.config.push((key.to_owned(), value.to_owned()));
        self
    }

    pub fn topic(mut self, topic: TopicOptions) -> Self {
        self.topics.push(topic);
        self
    }

    /// Returns the scenario that results from applying the options to `base`, for
    /// `ClusterDefinition::served`. Returns an error if an option is invalid.
    pub fn apply(&self, base: Option<&Scenario>) -> Result<Option<Scenario>, ScenarioError> {
        if self.brokers.is_none()
            && self.first_broker_id.is_none()
            && self.config.is_empty()
            && !self.is_fixture
        {
            return Ok(base.cloned());
        }
        let mut values = scenario_keys(base, "cluster")?;
        let cluster = &mut values.cluster;
        cluster.brokers = self.brokers.unwrap_or(cluster.brokers);
        cluster.first_broker_id = self.first_broker_id.or(cluster.first_broker_id);
        self.configure(&mut cluster.config);
        // The base scenario is valid, so an error concerns the options. The text that it points to
        // was generated.
        let options_error =
            |error| ScenarioError { file: "invalid cluster option".to_owned(), ..error };
        let file = base.map_or("options", |scenario| &scenario.file);
        Scenario::from_value(&values, file).map(Some).map_err(options_error)
    }

    fn configure(&self, config: &mut Config) {
        for (key, value) in &self.config {
            config.insert(key.clone(), Scalar::new(value));
        }
        let has_failover = FAST_FAILOVER.iter().any(|(key, _)| config.contains_key(*key));
        let defaults = FAST_FAILOVER.into_iter().filter(|_| !has_failover).chain(FAST_START);
        for (key, value) in defaults.filter(|_| self.is_fixture) {
            config.entry(key.to_owned()).or_insert(Scalar::Integer(value));
        }
    }

    /// Creates the initial topics. Call this method after [`Live::start_cluster`] and before the
    /// ports are opened.
    pub fn create_topics(&self, live: &mut Live) -> Result<(), ControlError> {
        self.topics.iter().try_for_each(|topic| create_topic(live, topic))?;
        if self.is_fixture {
            create_internal_topics(live);
        }
        Ok(())
    }
}

/// Returns the keys of `base`, or those of three brokers with the given name. The seed of a served
/// cluster is not part of them.
pub(crate) fn scenario_keys(
    base: Option<&Scenario>,
    name: &str,
) -> Result<ScenarioFile, ScenarioError> {
    Ok(match base {
        Some(scenario) => ScenarioFile { seed: None, ..scenario.value_with_settings()? },
        None => ScenarioFile {
            name: name.to_owned(),
            duration: Time(Duration::from_secs(3_600)),
            cluster: ClusterTable { brokers: 3, ..ClusterTable::default() },
            ..ScenarioFile::default()
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_an_option_that_kafka_rejects() {
        assert!(ClusterOptions::fixture().apply(None).is_ok());
        assert!(ClusterOptions::fixture().brokers(1).apply(None).is_ok());
        let key = "group.consumer.session.timeout.ms";
        let error = ClusterOptions::fixture().config(key, "6000").apply(None);
        let message = error.expect_err("the value is below Kafka's minimum").message;
        assert!(message.contains(key) && message.contains("45000"), "{message}");
    }
}
