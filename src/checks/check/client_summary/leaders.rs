//! Tracks how long partitions had no live leader, regardless of the controller's metadata.

use super::text::MIN_REPORTED_WAIT;
use super::{Span, TopicSummary, keep_longest};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use tribunal_model::event::{ControllerFact, ReplicaFact, is_internal};
use tribunal_model::ids::{TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

#[derive(Clone, Copy, Debug, Default)]
struct Leadership {
    leaderless_since: Option<Instant>,
    longest: Span,
}

#[derive(Clone, Debug, Default)]
pub(super) struct LeaderTracker(SortedMap<TopicPartition, Leadership>);

impl LeaderTracker {
    /// Updates a partition's leadership after a replica changes its role.
    pub(super) fn observe_replica(&mut self, at: Instant, fact: &ReplicaFact, ledger: &Ledger) {
        if let ReplicaFact::BecameLeader { partition, .. }
        | ReplicaFact::BecameFollower { partition, .. }
        | ReplicaFact::ReplicaOffline { partition, .. }
        | ReplicaFact::ReplicaResigned { partition, .. } = fact
        {
            self.update(at, ledger.partition(*partition));
        }
    }

    /// Updates leadership after a controller decision.
    pub(super) fn observe_controller(
        &mut self,
        at: Instant,
        fact: &ControllerFact,
        ledger: &Ledger,
    ) {
        match fact {
            ControllerFact::PartitionChanged { partition, .. } => {
                self.update(at, ledger.partition(*partition));
            }
            ControllerFact::TopicDeleted { .. } => self.update_all(at, ledger),
            _ => {}
        }
    }

    /// Reevaluates the leadership of every partition, for example after a server terminates.
    pub(super) fn update_all(&mut self, at: Instant, ledger: &Ledger) {
        ledger.data_partitions().for_each(|partition| self.update(at, Some(partition)));
    }

    fn update(&mut self, at: Instant, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| ledger.is_data()) else { return };
        // Only a broker that is acting as leader counts. Clients can neither write nor read until
        // the elected broker has taken on the leader role.
        let has_leader = ledger.newest_leader.is_some() || ledger.is_deleted;
        let leadership = self.0.entry(ledger.partition).or_default();
        match leadership.leaderless_since {
            Some(since) if has_leader => {
                keep_longest(&mut leadership.longest, since, at);
                leadership.leaderless_since = None;
            }
            None if !has_leader => leadership.leaderless_since = Some(at),
            _ => {}
        }
    }

    /// Returns the longest period during which a partition had no leader.
    pub(super) fn longest_leaderless(&self, partition: TopicPartition, now: Instant) -> Span {
        let Some(leadership) = self.0.get(&partition) else { return Span::default() };
        let mut longest = leadership.longest;
        if let Some(since) = leadership.leaderless_since {
            keep_longest(&mut longest, since, now);
        }
        longest
    }

    /// Returns a summary for each topic in which a partition was leaderless for some time.
    pub(super) fn report(&self, now: Instant, names: &Names) -> Vec<TopicSummary> {
        let mut topics: SortedMap<TopicId, TopicSummary> = SortedMap::new();
        for partition in self.0.keys() {
            let longest = self.longest_leaderless(*partition, now);
            let topic = topics.entry(partition.topic).or_default();
            topic.leaderless += u64::from(longest.length >= MIN_REPORTED_WAIT);
            if longest.length > topic.without_leader.length {
                topic.without_leader = longest;
                topic.partition = names.partition(*partition);
            }
        }
        let named = topics
            .into_iter()
            .map(|(id, summary)| TopicSummary { topic: names.topic(id).into_owned(), ..summary });
        let mut summaries: Vec<TopicSummary> =
            named.filter(|summary| summary.without_leader.length.0 > 0).collect();
        // List application topics before internal topics.
        summaries.stable_sort_by_key(|summary| is_internal(&summary.topic));
        summaries
    }
}
