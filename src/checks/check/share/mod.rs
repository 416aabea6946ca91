//! The checks for share groups, and the state that they share.
//!
//! A broker that has been replaced as the leader keeps serving a share partition until it learns of
//! the election. The share coordinator fences its writes but not its deliveries, so two brokers can
//! briefly deliver the same record. The checks therefore track each broker's view of a share
//! partition separately, and compare a view with the stored state from which it was loaded.

pub(super) mod completes;
mod leader;
mod lock_time;
mod members;
pub(super) mod no_redelivery;
pub(super) mod one_holder;
mod outcomes;
mod partition;
mod settings;
pub(super) mod start_offset;

use super::list::Shared;
use partition::ObservedSharePartition;
use settings::{AppliedSettings, GroupSettings};
use tribunal_model::event::{Event, FailureAction, GroupId, ShareFact};
use tribunal_model::expect::Counts;
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal_model::protocol::StateBatch;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// The kind of a violation, and a description of what happened to the record.
type Problem = (&'static str, String);

/// Returns the offsets from `first` to `last`, inclusive.
fn offsets(first: Offset, last: Offset) -> impl Iterator<Item = Offset> {
    (first.0..=last.0).map(Offset)
}

fn each_offset(batches: &[StateBatch]) -> impl Iterator<Item = (Offset, &StateBatch)> {
    batches
        .iter()
        .flat_map(|batch| offsets(batch.first, batch.last).map(move |offset| (offset, batch)))
}

fn terminal_offsets(batches: &[StateBatch]) -> impl Iterator<Item = Offset> {
    batches
        .iter()
        .filter(|batch| batch.state.is_terminal())
        .flat_map(|batch| offsets(batch.first, batch.last))
}

/// Returns the settings of a group that a broker must be using.
pub(super) fn settings_of<'a>(
    shared: Shared<'a>,
    group: &str,
    broker: ProcessId,
) -> AppliedSettings<'a> {
    shared.shares.settings.applied_for(group, shared.liveness.applied(broker))
}

/// A simulated share consumer.
#[derive(Clone, Debug)]
pub(in crate::check) struct Subscriber {
    pub(in crate::check) group: GroupId,
    topics: Vec<String>,
    /// The maximum number of records in a poll, if the consumer has a strict limit.
    record_limit: Option<u32>,
    /// The number of records of the current poll that the application has not processed yet.
    unprocessed: u32,
    /// The time at which the application last processed a record.
    last_processed_at: Instant,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ObservedShares {
    pub(in crate::check) partitions: SortedMap<(GroupId, TopicPartition), ObservedSharePartition>,
    /// The share consumers that are running.
    subscribers: SortedMap<ProcessId, Subscriber>,
    pub(in crate::check) settings: GroupSettings,
    /// The replication factor of `__share_group_state` and the number of brokers, while too few
    /// brokers prevent its creation.
    pub(in crate::check) insufficient_brokers: Option<(u32, u32)>,
}

impl ObservedShares {
    pub(in crate::check) fn partition(
        &self,
        group: &GroupId,
        partition: TopicPartition,
    ) -> Option<&ObservedSharePartition> {
        self.partitions.get(&(group.clone(), partition))
    }

    pub(in crate::check) fn end_process(&mut self, process: ProcessId) {
        self.subscribers.remove(&process);
        self.abandon_work(process);
    }

    fn abandon_work(&mut self, consumer: ProcessId) {
        self.partitions
            .values_mut()
            .filter_map(|share_partition| share_partition.members.get_mut(&consumer))
            .for_each(members::MemberProgress::abandon);
    }

    /// Notes that a broker has become a follower of a partition.
    pub(in crate::check) fn become_follower(
        &mut self,
        broker: ProcessId,
        partition: TopicPartition,
        epoch: LeaderEpoch,
    ) {
        for (_, share_partition) in
            self.partitions.iter_mut().filter(|((_, other), _)| *other == partition)
        {
            share_partition.become_follower(broker, epoch);
        }
    }

    /// Applies an event from a share consumer or a broker.
    pub(in crate::check) fn apply(&mut self, event: &Event, fact: &ShareFact, counts: &mut Counts) {
        match fact {
            ShareFact::ShareStateTopicUnavailable { replication_factor, brokers } => {
                self.insufficient_brokers = Some((*replication_factor, *brokers));
            }
            ShareFact::ShareCoordinatorLoaded { .. } => self.insufficient_brokers = None,
            ShareFact::ShareSubscribed { group, topics, record_limit } => {
                let (group, topics, record_limit) = (group.clone(), topics.to_vec(), *record_limit);
                self.subscribers.insert(
                    event.process,
                    Subscriber {
                        group,
                        topics,
                        record_limit,
                        unprocessed: 0,
                        last_processed_at: event.at,
                    },
                );
            }
            ShareFact::ShareRecordFailed { action: FailureAction::Restart, .. } => {
                self.abandon_work(event.process);
            }
            _ => {}
        }
        if let Some(subscriber) = self.subscribers.get_mut(&event.process) {
            subscriber.apply(event, fact);
        }
        if let Some((group, partition)) = fact.share_partition() {
            let share_partition = self.partitions.entry((group.clone(), partition)).or_default();
            share_partition.apply(event, fact, counts);
            if let ShareFact::RecordsAcquired { client, records, .. } = fact
                && self.subscribers.contains_key(client)
            {
                share_partition.members.entry(*client).or_default().deliver(event, records);
            }
        }
    }
}

impl Subscriber {
    fn apply(&mut self, event: &Event, fact: &ShareFact) {
        self.unprocessed = match fact {
            ShareFact::ShareRecordsPolled { records, .. } => *records,
            ShareFact::ShareRecordFailed { action: FailureAction::Restart, .. } => 0,
            ShareFact::ShareRecordProcessed { .. } | ShareFact::ShareRecordFailed { .. } => {
                self.unprocessed.saturating_sub(1)
            }
            _ => return,
        };
        self.last_processed_at = event.at;
    }
}
