//! Matches the events of a run against triggers such as `p1 ack 2`. Triggers determine when faults
//! fire and when a lesson's guide pauses the run.

use crate::model::faults::{ClientAction, Trigger};
use tribunal_model::event::{
    ClientFact, ControllerFact, Fact, GroupFact, GroupState, LogFact, RaftFact, ReplicaFact,
};
use tribunal_model::ids::{Offset, PartitionIndex, ProcessId, TopicId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

/// A client action that a trigger can count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct CountedAction {
    pub action: ClientAction,
    /// The number of times that the client has performed the action so far.
    pub count: u32,
}

/// The number of times that one client has performed each countable action.
#[derive(Clone, Copy, Debug, Default)]
#[doc(hidden)]
pub struct ActionCounter {
    acknowledged: u32,
    polls: u32,
    processed: u32,
    commits: u32,
    last_poll: Option<Instant>,
}

impl ActionCounter {
    /// Returns the action that a client event reports, and increments the counter for that action.
    /// Returns `None` if triggers do not count this type of event.
    #[doc(hidden)]
    #[inline] // The simulator calls this method for many events, and this crate is not optimized.
    pub fn count(&mut self, at: Instant, fact: &ClientFact) -> Option<CountedAction> {
        let action = match fact {
            ClientFact::SendAcknowledged { .. } => ClientAction::Acknowledge,
            ClientFact::PollReturned { .. } => ClientAction::Poll,
            ClientFact::RecordProcessed { .. } => ClientAction::Process,
            // A rejected commit is not counted.
            ClientFact::CommitAnswered { code: None, .. } => ClientAction::Commit,
            _ => return None,
        };
        // A poll that returns records from several partitions emits one event per partition, all at
        // the same instant.
        if action == ClientAction::Poll && self.last_poll.replace(at) == Some(at) {
            return None;
        }
        let count = match action {
            ClientAction::Acknowledge => &mut self.acknowledged,
            ClientAction::Poll => &mut self.polls,
            ClientAction::Process => &mut self.processed,
            ClientAction::Commit => &mut self.commits,
        };
        *count += 1;
        Some(CountedAction { action, count: *count })
    }
}

/// Tracks the number of committed records in each topic of a run.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct RecordCounter {
    /// The maximum high watermark reported so far for each partition. A newly elected leader may
    /// start with a lower high watermark.
    high_watermarks: SortedMap<TopicPartition, Offset>,
    /// The offsets of transaction markers. A marker occupies an offset but is not an application
    /// record.
    markers: SortedSet<(TopicPartition, Offset)>,
}

impl RecordCounter {
    #[doc(hidden)]
    #[inline] // The simulator calls this method for many events, and this crate is not optimized.
    pub fn observe(&mut self, fact: &Fact) {
        match fact {
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, .. }) => {
                let end = self.high_watermarks.entry(*partition).or_default();
                *end = (*end).max(*new);
            }
            Fact::Log(LogFact::TransactionEnded { partition, marker, .. }) => {
                self.markers.insert((*partition, *marker));
            }
            _ => {}
        }
    }

    fn records(&self, topic: TopicId) -> u64 {
        let high_watermarks =
            self.high_watermarks.iter().filter(|(partition, _)| partition.topic == topic);
        high_watermarks
            .map(|(partition, end)| {
                let markers =
                    self.markers.range((*partition, Offset::ZERO)..(*partition, *end)).count()
                        as u64;
                end.0.saturating_sub(markers)
            })
            .sum()
    }
}

impl Trigger {
    /// Returns whether an event emitted by `process` matches the trigger.
    ///
    /// If the event reports a client action, the `counted` argument contains that action. The
    /// `records` counter must have observed all events up to and including this event. The
    /// `find_partition` callback looks up a partition by its topic name.
    #[doc(hidden)]
    pub fn matches(
        &self,
        process: ProcessId,
        counted: Option<CountedAction>,
        records: &RecordCounter,
        fact: &Fact,
        find_partition: impl Fn(&str, PartitionIndex) -> Option<TopicPartition>,
    ) -> bool {
        match (self, fact) {
            (Self::Done { client, doing, nth }, Fact::Client(_)) => {
                *client == process && counted == Some(CountedAction { action: *doing, count: *nth })
            }
            (Self::Given { consumer, topic, partition, is_revoked }, Fact::Client(fact)) => {
                *consumer == process
                    && find_partition(topic, *partition).is_some_and(|find_partition| {
                        reassigned_partitions(fact, *is_revoked).contains(&find_partition)
                    })
            }
            (
                Self::GroupStable(group),
                Fact::Group(GroupFact::GroupStateChanged { group: changed, state, .. }),
            ) => *changed.as_ref() == *group && *state == GroupState::Stable,
            (
                Self::GroupIs(group, expected),
                Fact::Group(GroupFact::GroupStateChanged { group: changed, state, .. }),
            ) => *changed.as_ref() == *group && state == expected,
            (
                Self::Records { topic, count },
                Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, .. }),
            ) => {
                find_partition(topic, partition.partition) == Some(*partition)
                    && records.records(partition.topic) >= *count
            }
            (
                Self::GroupEpoch { group, epoch },
                Fact::Group(GroupFact::GroupStateChanged { group: changed, epoch: now, .. }),
            ) => *changed.as_ref() == *group && now >= epoch,
            (
                Self::Leads { broker, topic, partition },
                Fact::Controller(ControllerFact::PartitionChanged { partition: changed, now }),
            ) => find_partition(topic, *partition) == Some(*changed) && now.leader == Some(*broker),
            (
                Self::IsrIs { topic, partition, isr },
                Fact::Controller(ControllerFact::PartitionChanged { partition: changed, now }),
            ) => find_partition(topic, *partition) == Some(*changed) && now.isr == *isr,
            (Self::LeadsQuorum(server), Fact::Raft(RaftFact::QuorumLeaderElected { .. })) => {
                *server == process
            }
            (
                Self::Fenced { broker, is_fenced: true },
                Fact::Controller(ControllerFact::BrokerFenced { broker: fenced, .. }),
            ) => broker == fenced,
            (
                Self::Fenced { broker, is_fenced: false },
                Fact::Controller(ControllerFact::BrokerUnfenced { broker: unfenced, .. }),
            ) => broker == unfenced,
            _ => false,
        }
    }
}

/// Returns the partitions that the event assigns to a consumer. If `is_revoked` is set, returns the
/// revoked or lost partitions instead.
fn reassigned_partitions(fact: &ClientFact, is_revoked: bool) -> &[TopicPartition] {
    match fact {
        ClientFact::PartitionsAssigned { partitions, .. } if !is_revoked => partitions,
        ClientFact::PartitionsRevoked { partitions, .. }
        | ClientFact::PartitionsLost { partitions, .. }
            if is_revoked =>
        {
            partitions
        }
        _ => &[],
    }
}
