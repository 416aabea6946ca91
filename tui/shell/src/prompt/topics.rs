//! `topics` and `kafka-topics.sh`: creates, describes, lists, alters and deletes topics.
//!
//! Kafka differs: in the shell, the partition count and the replication factor default to 1 rather
//! than to the values in the broker configuration.

use tribunal_core::config::Owner;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::is_internal;
use tribunal_core::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_core::internal::AdminCall;
use tribunal_core::internal::ConfigLevel;
use tribunal_core::live::Live;
use tribunal_core::pattern::Pattern;
use tribunal_core::protocol::{ConfigSource, MetadataPartition, MetadataTopic};

use super::cluster::{PromptCluster, push_unique};
use super::commands::{LineAction, reject_misplaced, tool_action, usage_error};
use super::configs::ConfigEntity;
use super::error::CommandError;
use super::options::{AllowedOptions, Options, loose_pairs, one_pair};
use super::{admin, configs};

pub(super) const OPTIONS: AllowedOptions = AllowedOptions {
    valued: "partitions replication-factor",
    repeated: "config",
    flags: "if-not-exists if-exists",
    ..AllowedOptions::NONE
};

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    match options.words()[..] {
        ["create", topic] => {
            options.accept_only(
                "topics create",
                &["partitions", "replication-factor", "config", "if-not-exists"],
            )?;
            let configs =
                options.all("config").map(loose_pairs).collect::<Result<Vec<_>, _>>()?.concat();
            let new = TopicToCreate::read(topic, configs, options);
            LineAction::run(move |cluster| create(cluster, &new))
        }
        ["describe"] | ["describe", _] => {
            options.accept_only("topics describe", &[])?;
            let describe_options = DescribeOptions {
                topics: options.words.get(1).map(|topic| TopicFilter::name(topic)),
                ..DescribeOptions::default()
            };
            LineAction::run(move |cluster| describe(&mut cluster.live, &describe_options))
        }
        ["list"] => {
            options.accept_only("topics list", &[])?;
            LineAction::run(|cluster| list(&mut cluster.live, None, false))
        }
        ["alter", topic] => {
            options.accept_only("topics alter", &["partitions", "if-exists"])?;
            let (topics, partitions) =
                (TopicFilter::name(topic), options.required("partitions")?.to_owned());
            let if_exists = options.has("if-exists");
            LineAction::run(move |cluster| {
                alter(&mut cluster.live, &topics, &partitions, if_exists)
            })
        }
        ["delete", topic] => {
            options.accept_only("topics delete", &["if-exists"])?;
            let (topics, if_exists) = (TopicFilter::name(topic), options.has("if-exists"));
            LineAction::run(move |cluster| delete(cluster, &topics, if_exists))
        }
        _ => Err(usage_error("topics")),
    }
}

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "topic partitions replication-factor command-config",
    repeated: "config",
    flags: "\
        create describe list delete alter if-not-exists if-exists under-replicated-partitions \
            unavailable-partitions under-min-isr-partitions at-min-isr-partitions \
            topics-with-overrides exclude-internal",
    unsupported: "replica-assignment topic-id partition-size-limit-per-response delete-config",
    ..AllowedOptions::NONE
};

/// Maps each option to the actions that accept it. Kafka's tool rejects all other combinations of
/// option and action.
const VALID_WITH: [(&str, &[&str]); 11] = [
    ("partitions", &["create", "alter"]),
    ("replication-factor", &["create"]),
    ("config", &["create"]),
    ("if-not-exists", &["create"]),
    ("if-exists", &["describe", "alter", "delete"]),
    ("exclude-internal", &["describe", "list"]),
    ("under-replicated-partitions", &["describe"]),
    ("unavailable-partitions", &["describe"]),
    ("under-min-isr-partitions", &["describe"]),
    ("at-min-isr-partitions", &["describe"]),
    ("topics-with-overrides", &["describe"]),
];

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let action = tool_action(options, &["list", "describe", "create", "alter", "delete"])?;
    reject_misplaced(options, action, &VALID_WITH)?;
    let (if_exists, hide_internal) = (options.has("if-exists"), options.has("exclude-internal"));
    let filter = options.get("topic").map(TopicFilter::pattern).transpose()?;
    match action {
        "list" => {
            LineAction::run(move |cluster| list(&mut cluster.live, filter.as_ref(), hide_internal))
        }
        "describe" => {
            let (with_overrides, problems) =
                (options.has("topics-with-overrides"), PartitionProblem::read(options)?);
            let describe_options = DescribeOptions {
                topics: filter,
                if_exists,
                problems,
                with_overrides,
                hide_internal,
            };
            LineAction::run(move |cluster| describe(&mut cluster.live, &describe_options))
        }
        "create" => {
            let configs = options.all("config").map(one_pair).collect::<Result<Vec<_>, _>>()?;
            let new = TopicToCreate::read(options.required("topic")?, configs, options);
            LineAction::run(move |cluster| create(cluster, &new))
        }
        _ => {
            let topics = TopicFilter::pattern(options.required("topic")?)?;
            if action == "delete" {
                return LineAction::run(move |cluster| delete(cluster, &topics, if_exists));
            }
            let partitions = options.required("partitions")?.to_owned();
            LineAction::run(move |cluster| {
                alter(&mut cluster.live, &topics, &partitions, if_exists)
            })
        }
    }
}

/// The topics that a command applies to.
#[derive(Clone, Debug)]
pub(super) struct TopicFilter {
    /// The filter as the user wrote it.
    pub(super) text: String,
    /// The compiled pattern, or `None` if `text` is a literal topic name.
    pattern: Option<Pattern>,
}

impl TopicFilter {
    fn name(topic: &str) -> Self {
        Self { text: topic.to_owned(), pattern: None }
    }

    /// Parses a comma-separated list of names or regular expressions. Like Kafka's
    /// `TopicFilter.IncludeList`, this function removes spaces and surrounding quotes.
    pub(super) fn pattern(text: &str) -> Result<Self, CommandError> {
        let regex = text.trim().replace(',', "|").replace(' ', "");
        let pattern = Pattern::compile(regex.trim_matches(['"', '\'']));
        let pattern = pattern
            .map_err(|code| CommandError::new(code, format!("`{text}` is an invalid regex")))?;
        Ok(Self { text: text.to_owned(), pattern: Some(pattern) })
    }

    pub(super) fn matches(&self, topic: &str) -> bool {
        self.pattern.as_ref().map_or(self.text == topic, |pattern| pattern.matches(topic))
    }

    /// Returns the matching topics. Returns an error if no topic matches, unless `allow_none` is
    /// set.
    fn find(&self, live: &mut Live, allow_none: bool) -> Result<Vec<MetadataTopic>, CommandError> {
        let found = if self.pattern.is_none() {
            admin::topic(live, &self.text).map(|topic| vec![topic])
        } else {
            let mut topics = admin::topics(live)?;
            topics.retain(|topic| self.matches(&topic.name));
            if topics.is_empty() { Err(self.not_found()) } else { Ok(topics) }
        };
        match found {
            Err(error) if allow_none && error.is(ErrorCode::UnknownTopicOrPartition) => {
                Ok(Vec::new())
            }
            found => found,
        }
    }

    fn not_found(&self) -> CommandError {
        let error_message = format!("Topic '{}' does not exist as expected", self.text);
        CommandError::new(ErrorCode::UnknownTopicOrPartition, error_message)
    }
}

struct TopicToCreate {
    topic: String,
    partitions: Option<String>,
    replication_factor: Option<String>,
    configs: Vec<(String, String)>,
    if_not_exists: bool,
}

impl TopicToCreate {
    fn read(topic: &str, configs: Vec<(String, String)>, options: &Options) -> Self {
        let count = |name: &str| options.get(name).map(str::to_owned);
        Self {
            topic: topic.to_owned(),
            partitions: count("partitions"),
            replication_factor: count("replication-factor"),
            configs,
            if_not_exists: options.has("if-not-exists"),
        }
    }
}

/// Returns the cluster's `num.partitions` or `default.replication.factor`.
pub(super) fn default_size(live: &Live, key: &str) -> String {
    live.cluster_setting(key).unwrap_or_else(|| "1".to_owned())
}

fn create(cluster: &mut PromptCluster, new: &TopicToCreate) -> Result<String, CommandError> {
    let (live, topic) = (&mut cluster.live, &new.topic);
    admin::check_topic_name(topic)?;
    let or_default =
        |stated: &Option<String>, key| stated.clone().unwrap_or_else(|| default_size(live, key));
    let partitions = or_default(&new.partitions, "num.partitions");
    let factor = or_default(&new.replication_factor, "default.replication.factor");
    let partitions = count(&partitions, "partitions", ErrorCode::InvalidPartitions)?;
    let factor = count(&factor, "replication-factor", ErrorCode::InvalidReplicationFactor)?;
    let brokers =
        live.servers().filter(|(process, _)| matches!(process, ProcessId::Broker(_))).count();
    // Fenced brokers count too, because they can be assigned replicas even though they cannot be
    // leaders.
    if usize::from(factor) > brokers {
        let error_message = format!(
            "Unable to replicate the partition {factor} time(s): The target replication factor of \
             {factor} cannot be reached because only {brokers} broker(s) are registered"
        );
        return Err(CommandError::new(ErrorCode::InvalidReplicationFactor, error_message));
    }
    configs::check_topic(live, topic, &new.configs)?;
    // An admin command accepts only the values that the simulator can run with.
    let mut config = Vec::new();
    for (key, value) in &new.configs {
        config.push((key.clone(), ConfigLevel::Topic.usable_value(key, value).to_string()));
    }
    let call = AdminCall::CreateTopic {
        topic,
        partitions: partitions.into(),
        replicas: factor,
        config: &config,
    };
    let response = live
        .call_admin(call)
        .map_err(|error| CommandError::from_scenario_error(ErrorCode::InvalidConfig, &error))?;
    let text = match response.code {
        None => {
            let notes = configs::notes_without_effect(Owner::Topic, &new.configs);
            format!("{notes}{}Created topic {topic}.", collision_warning(topic))
        }
        Some(ErrorCode::TopicAlreadyExists) if new.if_not_exists => String::new(),
        Some(ErrorCode::TopicAlreadyExists) => {
            return Err(CommandError::new(
                ErrorCode::TopicAlreadyExists,
                format!("Topic '{topic}' already exists."),
            ));
        }
        Some(ErrorCode::InvalidTopicException) => return Err(collision(live, topic)?),
        Some(code) => return Err(CommandError::from_code(code, topic)),
    };
    push_unique(&mut cluster.topics, topic);
    Ok(text)
}

fn collision_warning(topic: &str) -> &'static str {
    if topic.contains(['.', '_']) {
        "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore \
         ('_') could collide. To avoid issues it is best to use either, but not both.\n"
    } else {
        ""
    }
}

/// Explains why a valid name was rejected. Metric names replace `.` with `_`, so the name collides
/// with an existing topic.
fn collision(live: &mut Live, topic: &str) -> Result<CommandError, CommandError> {
    let metric_name = |name: &str| name.replace('.', "_");
    let other = admin::topics(live)?
        .into_iter()
        .find(|other| metric_name(&other.name) == metric_name(topic));
    Ok(match other {
        Some(other) => {
            let error_message =
                format!("Topic '{topic}' collides with existing topic: {}", other.name);
            CommandError::new(ErrorCode::InvalidTopicException, error_message)
        }
        None => CommandError::from_code(ErrorCode::InvalidTopicException, topic),
    })
}

fn count(text: &str, option: &str, code: ErrorCode) -> Result<u16, CommandError> {
    let number = text.parse::<u16>().ok().filter(|number| (1..=10_000).contains(number));
    let reason = if text.parse::<i128>().is_ok() {
        "the simulator accepts values from 1 to 10000"
    } else {
        "expected an integer"
    };
    number.ok_or_else(|| {
        CommandError::new(
            code,
            format!("Cannot parse argument '{text}' of option {option}: {reason}"),
        )
    })
}

/// The filter for the topics and partitions that `describe` prints.
#[derive(Default)]
struct DescribeOptions {
    /// The topics to print, or `None` for all topics.
    topics: Option<TopicFilter>,
    if_exists: bool,
    /// If this list is not empty, only the partitions with one of these problems are printed.
    problems: Vec<PartitionProblem>,
    /// Whether to print only the topics that have configuration overrides, without their
    /// partitions.
    with_overrides: bool,
    hide_internal: bool,
}

#[derive(Clone, Copy)]
enum PartitionProblem {
    UnderReplicated,
    Unavailable,
    UnderMinIsr,
    AtMinIsr,
}

impl PartitionProblem {
    fn read(options: &Options) -> Result<Vec<Self>, CommandError> {
        let problems = [
            ("under-replicated-partitions", Self::UnderReplicated),
            ("unavailable-partitions", Self::Unavailable),
            ("under-min-isr-partitions", Self::UnderMinIsr),
            ("at-min-isr-partitions", Self::AtMinIsr),
        ];
        options.reject_with("topics-with-overrides", &problems.map(|(option, _)| option))?;
        Ok(problems
            .into_iter()
            .filter(|(option, _)| options.has(option))
            .map(|(_, problem)| problem)
            .collect())
    }

    fn applies_to(self, partition: &MetadataPartition, min_isr: usize) -> bool {
        match self {
            Self::UnderReplicated => partition.isr.len() < partition.replicas.len(),
            Self::Unavailable => partition.leader.is_none(),
            Self::UnderMinIsr => partition.leader.is_none() || partition.isr.len() < min_isr,
            Self::AtMinIsr => partition.isr.len() == min_isr,
        }
    }
}

fn describe(live: &mut Live, describe_options: &DescribeOptions) -> Result<String, CommandError> {
    let mut topics = match &describe_options.topics {
        Some(filter) => filter.find(live, describe_options.if_exists)?,
        None => admin::topics(live)?,
    };
    topics.retain(|topic| !(describe_options.hide_internal && is_internal(&topic.name)));
    if let Some(filter) = describe_options
        .topics
        .as_ref()
        .filter(|_| topics.is_empty() && !describe_options.if_exists)
    {
        return Err(filter.not_found());
    }
    let mut text = String::new();
    for topic in &topics {
        let configs = admin::configs(live, &ConfigEntity::Topic(topic.name.clone()))?;
        // As in Kafka, the overrides include settings that apply to all brokers.
        let overrides = configs.iter().filter(|config| config.source != ConfigSource::Default);
        let overrides = overrides
            .map(|config| format!("{}={}", config.key, config.value))
            .collect::<Vec<_>>()
            .join(",");
        let min_isr = configs.iter().find(|config| config.key == "min.insync.replicas");
        let min_isr = min_isr.and_then(|config| config.value.parse().ok()).unwrap_or(1);
        let problems = &describe_options.problems;
        // Kafka's tool has three modes: it prints only the partitions with a problem, only the
        // topics with overrides, or everything.
        if problems.is_empty() && !(describe_options.with_overrides && overrides.is_empty()) {
            text += &topic_line(topic, &overrides);
        }
        if !describe_options.with_overrides {
            let is_shown = |it: &&MetadataPartition| {
                problems.is_empty()
                    || problems.iter().any(|problem| problem.applies_to(it, min_isr))
            };
            text.extend(
                topic
                    .partitions
                    .iter()
                    .filter(is_shown)
                    .map(|partition| partition_line(live, topic, partition)),
            );
        }
    }
    Ok(text)
}

fn topic_line(topic: &MetadataTopic, configs: &str) -> String {
    let factor = topic.partitions.first().map_or(0, |partition| partition.replicas.len());
    let (name, id, count) = (&topic.name, topic.id, topic.partitions.len());
    format!(
        "Topic: {name}\tTopicId: {id}\tPartitionCount: {count}\tReplicationFactor: \
         {factor}\tConfigs: {configs}\n"
    )
}

fn partition_line(live: &Live, topic: &MetadataTopic, partition: &MetadataPartition) -> String {
    let leader = partition.leader.map_or_else(|| "none".to_owned(), |leader| leader.0.to_string());
    let topic_partition = TopicPartition { topic: topic.id, partition: partition.partition };
    let isr = live.isr_in_order(topic_partition, &partition.replicas, partition.isr);
    let (topic, index, replicas, isr) =
        (&topic.name, partition.partition.0, numbers(&partition.replicas), numbers(&isr));
    let [elr, last_known_elr] = [partition.elr, partition.last_known_elr]
        .map(|set| numbers(&set.iter().collect::<Vec<_>>()));
    format!(
        "\tTopic: {topic}\tPartition: {index}\tLeader: {leader}\tReplicas: {replicas}\tIsr: \
         {isr}\tElr: {elr}\tLastKnownElr: {last_known_elr}\n"
    )
}

fn numbers(brokers: &[BrokerId]) -> String {
    brokers.iter().map(|broker| broker.0.to_string()).collect::<Vec<_>>().join(",")
}

fn list(
    live: &mut Live,
    filter: Option<&TopicFilter>,
    hide_internal: bool,
) -> Result<String, CommandError> {
    let topics = match filter {
        Some(filter) => filter.find(live, true)?,
        None => admin::topics(live)?,
    };
    let visible = topics.iter().filter(|topic| !(hide_internal && is_internal(&topic.name)));
    Ok(visible.map(|topic| format!("{}\n", topic.name)).collect())
}

fn delete(
    cluster: &mut PromptCluster,
    topics: &TopicFilter,
    if_exists: bool,
) -> Result<String, CommandError> {
    let mut text = String::new();
    let mut recreated = Vec::new();
    for MetadataTopic { name, .. } in topics.find(&mut cluster.live, if_exists)? {
        admin::request(
            &mut cluster.live,
            AdminCall::DeleteTopic(&name),
            &name,
            ErrorCode::InvalidRequest,
        )
        .map_err(|error| error.with_output(&text))?;
        text += &format!("Deleted topic {name}.\n");
        cluster.topics.retain(|candidate| *candidate != name);
        if cluster.producer_topics.contains(&name) {
            recreated.push(name);
        }
    }
    if !recreated.is_empty() {
        text += &format!(
            "note: the producer for {} is still running, so its next metadata request will \
             recreate the topic, as in Kafka (auto.create.topics.enable)\n",
            recreated.join(", ")
        );
    }
    Ok(text)
}

/// Increases the number of partitions.
fn alter(
    live: &mut Live,
    topics: &TopicFilter,
    partitions: &str,
    if_exists: bool,
) -> Result<String, CommandError> {
    let count = count(partitions, "partitions", ErrorCode::InvalidPartitions)?;
    let mut text = String::new();
    for MetadataTopic { name, partitions, .. } in topics.find(live, if_exists)? {
        // Kafka never removes partitions, because their records would be lost.
        if partitions.len() >= usize::from(count) {
            let current_count = partitions.len();
            let error_message = format!(
                "The topic {name} currently has {current_count} partition(s); {count} would not \
                 be an increase."
            );
            return Err(
                CommandError::new(ErrorCode::InvalidPartitions, error_message).with_output(&text)
            );
        }
        admin::request(
            live,
            AdminCall::CreatePartitions { topic: &name, count },
            &name,
            ErrorCode::InvalidPartitions,
        )
        .map_err(|error| error.with_output(&text))?;
        text += &format!(
            "{name} now has {count} partitions. Records with the same key may now be split across \
             two partitions.\n"
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_filter_accepts_name_lists_and_regexes() {
        let is_match = |text: &str, topic: &str| {
            TopicFilter::pattern(text).expect("the pattern is valid").matches(topic)
        };
        assert!(is_match("orders,test", "orders") && is_match("orders, test", "test"));
        assert!(is_match("or.*", "orders") && !is_match("or.*", "the-orders"));
        assert!(is_match("'orders'", "orders"));
        assert!(TopicFilter::pattern("a(").is_err());
        assert!(!TopicFilter::name("or.*").matches("orders"));
    }
}
