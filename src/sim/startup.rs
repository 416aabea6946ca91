//! Orders the start of a run: brokers first, then the scenario's topics, and then the clients.
//!
//! The controller gives leadership only to unfenced brokers, so a topic that is created too early
//! has no leaders on the slowest brokers. The admin client therefore waits for the brokers before
//! it creates the topics.
//!
//! With `auto.create.topics.enable`, a client's first Metadata request would create a missing topic
//! with the broker's defaults. Producers and consumers therefore wait for the topics before they
//! start. Without that setting, a client starts on schedule and repeats its Metadata request until
//! the topic exists.
//!
//! A broker needs about a millisecond of disk time to create a log. The topics of a scenario
//! represent a cluster that already exists, so a run with thousands of partitions should not begin
//! with seconds of downtime. In such a run, most of the initial logs are therefore created without
//! disk latency. Topics that are created later take the usual time.
//!
//! Invariant: both waits have a deadline, because a fault can keep a broker fenced or prevent a
//! topic from being created.

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::env::SimEnv;
use super::process::ProcessIndex;
use super::script::Script;
use tribunal_model::event::{PartitionFacts, TopicFacts};
use tribunal_model::ids::{
    BrokerId, BrokerSet, PartitionEpoch, ProcessId, TopicId, TopicPartition,
};
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::Scenario;

/// The interval at which a waiting process checks whether it can proceed.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// If a scenario's topics have more partitions than this in total, most of their logs are created
/// without disk latency.
const MANY_PARTITIONS: usize = 200;
/// The number of initial logs for which each broker still needs the usual disk time. Without any
/// delay, a follower would often fetch before the leader has received the topic's metadata, and
/// would then wait for `replica.fetch.backoff.ms`.
const TIMED_LOGS: usize = 64;

/// The brokers and topics that the start of a run waits for.
#[derive(Clone, Debug)]
pub(super) struct Startup {
    /// The brokers that must be unfenced before the topics are created.
    brokers: BrokerSet,
    brokers_deadline: Instant,
    /// Whether the wait also covers a broker that a fault keeps fenced.
    waits_despite_faults: bool,
    /// The topics that must be created before the clients start.
    missing_topics: Vec<String>,
    topics_deadline: Instant,
    pub(super) initial_logs: InitialLogs,
}

/// The logs of the scenario's topics. These logs are tracked only if the scenario has many
/// partitions.
#[derive(Clone, Debug, Default)]
pub(super) struct InitialLogs {
    /// The scenario's topics that the controller has not created yet.
    names: SortedSet<String>,
    /// The initial partition count of each of the scenario's topics that the controller has
    /// created.
    topics: SortedMap<TopicId, u32>,
    /// The replicas whose logs do not exist yet.
    missing: SortedSet<(TopicPartition, ProcessId)>,
    /// The number of logs that each broker has created.
    created: SortedMap<ProcessId, usize>,
    /// Whether the current turn has created a log that takes no disk time.
    is_untimed: bool,
}

impl InitialLogs {
    fn new(scenario: &Scenario) -> Self {
        let counts = scenario
            .topics
            .iter()
            .map(|topic| topic.assignment.len().max(topic.partitions as usize));
        let has_many = counts.sum::<usize>() > MANY_PARTITIONS;
        Self {
            names: scenario
                .topics
                .iter()
                .filter(|_| has_many)
                .map(|topic| topic.name.clone())
                .collect(),
            ..Self::default()
        }
    }

    pub(super) fn record_topic(&mut self, topic: &TopicFacts) {
        if self.names.remove(&topic.name) {
            self.topics.insert(topic.id, topic.partitions);
        }
    }

    pub(super) fn record_partition(
        &mut self,
        partition: TopicPartition,
        metadata: &PartitionFacts,
    ) {
        let is_initial =
            self.topics.get(&partition.topic).is_some_and(|count| partition.partition.0 < *count);
        if is_initial && metadata.partition_epoch == PartitionEpoch::default() {
            self.missing.extend(
                metadata.replicas.iter().map(|broker| (partition, ProcessId::Broker(*broker))),
            );
        }
    }

    pub(super) fn record_log(&mut self, partition: TopicPartition, broker: ProcessId) {
        if self.missing.remove(&(partition, broker)) {
            let created = self.created.entry(broker).or_default();
            *created += 1;
            self.is_untimed = *created > TIMED_LOGS;
        }
    }

    /// Returns whether a log that takes no disk time has been created since the previous call.
    pub(super) fn take_untimed(&mut self) -> bool {
        std::mem::take(&mut self.is_untimed)
    }
}

impl Startup {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let cluster = &scenario.cluster;
        let is_placed_by_controller =
            scenario.topics.iter().any(|topic| topic.assignment.is_empty());
        let is_assigned = |broker: &BrokerId| {
            scenario.topics.iter().flat_map(|topic| &topic.assignment).any(|it| it.contains(broker))
        };
        let is_needed = |broker: &BrokerId| {
            is_placed_by_controller || has_regional_topics(scenario) || is_assigned(broker)
        };
        let starts_first = |broker: &BrokerId| {
            cluster.spec_of(ProcessId::Broker(*broker)).is_none_or(|it| it.start == Instant::ZERO)
        };
        let creates_topics = cluster.config.auto_create_topics
            || cluster.servers.iter().any(|it| it.config.auto_create_topics);
        let brokers_deadline = Instant::ZERO.plus(scenario.admin.request_timeout);
        Self {
            brokers: cluster.broker_ids().filter(starts_first).filter(is_needed).collect(),
            brokers_deadline,
            waits_despite_faults: false,
            missing_topics: scenario
                .topics
                .iter()
                .filter(|_| creates_topics)
                .map(|topic| topic.name.clone())
                .collect(),
            topics_deadline: brokers_deadline.plus(scenario.admin.api_timeout),
            initial_logs: InitialLogs::new(scenario),
        }
    }

    pub(super) fn record_topic(&mut self, name: &str) {
        self.missing_topics.retain(|missing| missing != name);
    }

    /// Ends the wait for the topics, because the admin client has failed to create them.
    pub(super) fn abandon_topics(&mut self) {
        self.missing_topics.clear();
    }

    pub(super) fn use_format_1(&mut self, scenario: &Scenario) {
        self.abandon_topics();
        self.initial_logs = InitialLogs::default();
        self.waits_despite_faults = true;
        if !has_regional_topics(scenario) {
            self.brokers = BrokerSet::EMPTY;
        }
    }

    /// Returns whether the next scheduled action of a process must wait for the brokers or for the
    /// topics. `is_blocked` returns whether a fault prevents a broker from being unfenced.
    pub(super) fn must_wait(
        &self,
        index: ProcessIndex,
        script: &Script,
        is_blocked: impl Fn(BrokerId) -> bool,
        env: &SimEnv,
    ) -> bool {
        if script.is_before_start() {
            return !self.missing_topics.is_empty()
                && env.now < self.topics_deadline
                && env.setup.uses_topics(index);
        }
        env.now < self.brokers_deadline
            && script.is_before_first_command()
            && index == env.setup.admin()
            && self.brokers.iter().any(|broker| {
                !env.roles.is_unfenced(broker) && (self.waits_despite_faults || !is_blocked(broker))
            })
    }
}

fn has_regional_topics(scenario: &Scenario) -> bool {
    !scenario.geography.regions.is_empty() && !scenario.topics.is_empty()
}
