//! Retention by time and size, and compaction to the latest record of each key.
//!
//! `rules` has the configuration of topics, `clocks` the brokers' wall clocks, `shelf` the segments of a log, `chains` the
//! committed records of each key.
//!
//! Called by: `state`.

mod chains;
mod clocks;
pub(super) mod compaction_contract;
mod overdue;
pub(super) mod reader_up_to_date;
pub(super) mod retention_contract;
mod rules;
mod shelf;
mod stale;
pub(super) mod tombstone_horizon;

use super::promises::Promises;
use crate::check::shared::ledger::{CommitAdvance, PartitionLedger};
use crate::check::shared::log_copy::ComparedRecord;
use chains::Chains;
use clocks::Clocks;
use rules::ConfigHistories;
use tribunal_model::event::{ConfigFacts, Event, TopicFacts, WorldFact};
use tribunal_model::ids::{Offset, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};

/// What the checks of storage share.
#[derive(Clone, Debug, Default)]
pub(super) struct Keeping {
    rules: ConfigHistories,
    clocks: Clocks,
    /// Topics that are or were compacted.
    compacted: SortedSet<TopicId>,
    /// Their committed records by key.
    chains: SortedMap<TopicPartition, Chains>,
}

impl Keeping {
    /// For a run with these server configurations.
    pub(super) fn new(promises: &Promises) -> Self {
        Self { rules: ConfigHistories::new(&promises.topic_defaults), ..Self::default() }
    }

    pub(super) fn create(&mut self, facts: &TopicFacts) {
        self.rules.create(facts);
        self.note_rule(facts.id);
    }

    /// A configuration changed. Returns the topics concerned.
    pub(super) fn change(&mut self, change: &ConfigFacts, committed: Offset) -> Vec<TopicId> {
        let topics = self.rules.change(change, committed);
        topics.iter().for_each(|topic| self.note_rule(*topic));
        topics
    }

    fn note_rule(&mut self, topic: TopicId) {
        if self.rules.now(topic).is_some_and(|config| config.cleanup_policy.compact) {
            self.compacted.insert(topic);
        }
    }

    /// How many members of the ISR a topic's records must reach before they count as committed, as far as it is known.
    pub(super) fn min_insync_replicas(&self, topic: TopicId) -> Option<usize> {
        usize::try_from(self.rules.now(topic)?.min_insync_replicas).ok()
    }

    /// Whether a topic is compacted, or was.
    pub(super) fn was_compacted(&self, topic: TopicId) -> bool {
        self.compacted.contains(&topic)
    }

    /// The committed log grew.
    pub(super) fn commit(&mut self, ledger: &PartitionLedger, commit: &CommitAdvance) {
        if self.compacted.contains(&ledger.partition.topic) {
            let chains = self.chains.entry(ledger.partition).or_default();
            // It begins at the committed end, unless the topic has only now come to be compacted.
            // What a marker has as its key says how the transaction ended. It is nobody's key.
            let without_key =
                |offset, entry| if ledger.transactions.is_marker(offset) { ComparedRecord { key: None, ..entry } } else { entry };
            let offsets = (chains.end().0..commit.to.0).map(Offset);
            let entries = offsets.map_while(|offset| ledger.committed(offset).map(|entry| without_key(offset, entry)));
            entries.for_each(|entry| chains.push(entry));
        }
    }

    /// The committed log was truncated: these records are lost.
    pub(super) fn uncommit(&mut self, ledger: &PartitionLedger, lost: &[ComparedRecord]) {
        if let Some(chains) = self.chains.get_mut(&ledger.partition) {
            let known = usize::try_from(chains.end().since(ledger.committed_end())).unwrap_or(usize::MAX);
            chains.pop(lost.get(..known).unwrap_or(lost));
        }
    }

    /// A compacted partition's committed records by key. Topics that were never compacted have none.
    pub(super) fn chains(&self, partition: TopicPartition) -> Option<&Chains> {
        self.chains.get(&partition)
    }

    /// After `ClockSet` or `ClockJumped`.
    pub(super) fn set_clock(&mut self, event: &Event, fact: &WorldFact) {
        self.clocks.observe(event, fact);
    }
}
