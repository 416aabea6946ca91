//! Tracks how long partitions had no live leader, regardless of the controller's metadata.

use super::text::NOTICED;
use super::{Span, TopicAccount, keep_longest};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use tribunal_model::event::{ControllerFact, ReplicaFact, is_internal};
use tribunal_model::ids::{TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

#[derive(Clone, Copy, Debug, Default)]
struct Leadership {
    missing_since: Option<Instant>,
    longest: Span,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Leaders(SortedMap<TopicPartition, Leadership>);

impl Leaders {
    /// Updates a partition's leadership after a replica changes its role.
    pub(super) fn observe_replica(&mut self, at: Instant, fact: &ReplicaFact, ledger: &Ledger) {
        if let ReplicaFact::BecameLeader { partition, .. }
        | ReplicaFact::BecameFollower { partition, .. }
        | ReplicaFact::ReplicaOffline { partition, .. }
        | ReplicaFact::ReplicaResigned { partition, .. } = fact
        {
            self.look_at(at, ledger.partition(*partition));
        }
    }

    /// Updates leadership after a controller decision.
    pub(super) fn observe_controller(&mut self, at: Instant, fact: &ControllerFact, ledger: &Ledger) {
        match fact {
            ControllerFact::PartitionChanged { partition, .. } => self.look_at(at, ledger.partition(*partition)),
            ControllerFact::TopicDeleted { .. } => self.look_at_all(at, ledger),
            _ => {}
        }
    }

    /// Reevaluates the leadership of every partition, for example after a server terminates.
    pub(super) fn look_at_all(&mut self, at: Instant, ledger: &Ledger) {
        ledger.data_partitions().for_each(|partition| self.look_at(at, Some(partition)));
    }

    fn look_at(&mut self, at: Instant, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| ledger.is_data()) else { return };
        // Only a broker that is acting as leader counts. Clients can neither write nor read until the elected broker has taken on
        // the leader role.
        let has_leader = ledger.newest_leader.is_some() || ledger.is_deleted;
        let leadership = self.0.entry(ledger.partition).or_default();
        match leadership.missing_since {
            Some(since) if has_leader => {
                keep_longest(&mut leadership.longest, since, at);
                leadership.missing_since = None;
            }
            None if !has_leader => leadership.missing_since = Some(at),
            _ => {}
        }
    }

    /// Returns the longest period during which a partition had no leader.
    pub(super) fn longest(&self, partition: TopicPartition, now: Instant) -> Span {
        let Some(leadership) = self.0.get(&partition) else { return Span::default() };
        let mut longest = leadership.longest;
        if let Some(since) = leadership.missing_since {
            keep_longest(&mut longest, since, now);
        }
        longest
    }

    /// Returns a summary for each topic in which a partition was leaderless for some time.
    pub(super) fn report(&self, now: Instant, names: &Names) -> Vec<TopicAccount> {
        let mut topics: SortedMap<TopicId, TopicAccount> = SortedMap::new();
        for partition in self.0.keys() {
            let longest = self.longest(*partition, now);
            let topic = topics.entry(partition.topic).or_default();
            topic.leaderless += u64::from(longest.length >= NOTICED);
            if longest.length > topic.without_leader.length {
                topic.without_leader = longest;
                topic.partition = names.partition(*partition);
            }
        }
        let named = topics.into_iter().map(|(id, account)| TopicAccount { topic: names.topic(id).into_owned(), ..account });
        let mut accounts: Vec<TopicAccount> = named.filter(|account| account.without_leader.length.0 > 0).collect();
        // List application topics before internal topics.
        accounts.stable_sort_by_key(|account| is_internal(&account.topic));
        accounts
    }
}
