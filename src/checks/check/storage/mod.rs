//! The checks that cover time-based retention, size-based retention and log compaction.
//!
//! The `config_history` module tracks topic configurations, and the `clocks` module tracks the
//! brokers' wall clocks. The `segments` module tracks the segments of each log, and the
//! `key_chains` module links committed records that have the same key.

mod cleaner_tasks;
pub(super) mod cleanup_contract;
pub(super) mod clocks;
pub(super) mod compaction_contract;
mod config_history;
pub(super) mod consumer_up_to_date;
mod key_chains;
mod log_tasks;
mod overdue;
pub(super) mod retention_contract;
mod segment_list;
mod segments;
mod stale_keys;
pub(super) mod tombstone_horizon;

use crate::check::shared::ledger::{CommitAdvance, PartitionLedger};
use crate::check::shared::replica_log::ComparedRecord;
use crate::check::shared::state::SharedState;
use clocks::Clocks;
use config_history::ConfigHistories;
use key_chains::KeyChains;
use tribunal_model::config::{TimestampType, TopicConfig};
use tribunal_model::event::{ConfigFacts, Event, TopicFacts, WorldFact};
use tribunal_model::ids::{Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::plan::Guarantees;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Instant, Timestamp};

/// The state that the storage checks share.
#[derive(Clone, Debug, Default)]
pub(super) struct RetentionState {
    configs: ConfigHistories,
    pub(super) clocks: Clocks,
    /// The topics that have ever had compaction enabled.
    compacted: SortedSet<TopicId>,
    /// The committed records of the compacted topics, linked by key.
    chains: SortedMap<TopicPartition, KeyChains>,
}

impl SharedState {
    /// Returns the configurations that a broker may be using for a topic, oldest first.
    pub(super) fn topic_configs(
        &self,
        broker: ProcessId,
        topic: TopicId,
    ) -> impl Iterator<Item = &TopicConfig> {
        self.retention_state.configs.possible_versions(broker, topic, self.liveness.applied(broker))
    }
}

impl RetentionState {
    /// Creates the state for a run with the given broker defaults.
    pub(super) fn new(guarantees: &Guarantees) -> Self {
        Self { configs: ConfigHistories::new(&guarantees.topic_defaults), ..Self::default() }
    }

    pub(super) fn current_config(&self, topic: TopicId) -> Option<&TopicConfig> {
        self.configs.current(topic)
    }

    /// Returns whether the leaders of a topic set the timestamps of its records.
    pub(super) fn has_log_append_time(&self, topic: TopicId) -> bool {
        self.configs
            .current(topic)
            .is_some_and(|config| config.message_timestamp_type == TimestampType::LogAppendTime)
    }

    pub(super) fn create(&mut self, facts: &TopicFacts) {
        self.configs.create(facts);
        self.note_cleanup_policy(facts.id);
    }

    /// Applies a configuration change and returns the affected topics.
    pub(super) fn change(&mut self, change: &ConfigFacts, committed: Offset) -> Vec<TopicId> {
        let topics = self.configs.change(change, committed);
        topics.iter().for_each(|topic| self.note_cleanup_policy(*topic));
        topics
    }

    fn note_cleanup_policy(&mut self, topic: TopicId) {
        if self.configs.is_compacted_anywhere(topic) {
            self.compacted.insert(topic);
        }
    }

    /// Returns the topic's `min.insync.replicas`, or `None` if its configuration is unknown.
    pub(super) fn min_insync_replicas(&self, topic: TopicId) -> Option<usize> {
        usize::try_from(self.configs.current(topic)?.min_insync_replicas).ok()
    }

    pub(super) fn allows_unclean_election(&self, topic: TopicId) -> bool {
        self.configs.current(topic).is_some_and(|config| config.unclean_leader_election)
    }

    /// Like [`Self::allows_unclean_election`], with the dynamic defaults of a controller's own node.
    pub(super) fn node_allows_unclean_election(
        &self,
        controller: ProcessId,
        topic: TopicId,
    ) -> bool {
        self.configs.on_node(controller).current(topic).is_some_and(|it| it.unclean_leader_election)
    }

    /// Returns the time that a process's wall clock shows at `now`.
    pub(super) fn wall_time(&self, process: ProcessId, now: Instant) -> Timestamp {
        self.clocks.wall_time(process, now)
    }

    /// Returns every configuration that a topic has had on any broker.
    pub(super) fn all_configs(&self, topic: TopicId) -> impl Iterator<Item = &TopicConfig> {
        self.configs.all_versions(topic)
    }

    /// Returns whether a topic has ever had compaction enabled.
    pub(super) fn was_compacted(&self, topic: TopicId) -> bool {
        self.compacted.contains(&topic)
    }

    /// Links the newly committed records of a compacted topic.
    pub(super) fn commit(&mut self, ledger: &PartitionLedger, commit: &CommitAdvance) {
        if self.compacted.contains(&ledger.partition.topic) {
            let chains = self.chains.entry(ledger.partition).or_default();
            // The previously committed records are already linked, unless compaction was only just
            // enabled for the topic. The key of a transaction marker encodes the outcome of the
            // transaction, so it is not treated as a record key.
            let without_key = |offset, entry| {
                if ledger.transactions.is_marker(offset) {
                    ComparedRecord { key: None, ..entry }
                } else {
                    entry
                }
            };
            let offsets = (chains.end().0..commit.to.0).map(Offset);
            let entries = offsets.map_while(|offset| {
                ledger.committed(offset).map(|entry| without_key(offset, entry))
            });
            entries.for_each(|entry| chains.push(entry));
        }
    }

    /// Unlinks the records that were lost when the committed log was truncated.
    pub(super) fn truncate_committed(&mut self, ledger: &PartitionLedger, lost: &[ComparedRecord]) {
        if let Some(chains) = self.chains.get_mut(&ledger.partition) {
            let linked =
                usize::try_from(chains.end().since(ledger.committed_end())).unwrap_or(usize::MAX);
            chains.pop(lost.get(..linked).unwrap_or(lost));
        }
    }

    /// Returns a partition's committed records linked by key, or `None` if the topic was never
    /// compacted.
    pub(super) fn chains(&self, partition: TopicPartition) -> Option<&KeyChains> {
        self.chains.get(&partition)
    }

    /// Applies a `ClockSet` or `ClockJumped` event.
    pub(super) fn set_clock(&mut self, event: &Event, fact: &WorldFact) {
        self.clocks.observe(event, fact);
    }
}
