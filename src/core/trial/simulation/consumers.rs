//! Decides whether the consumers have processed every record that they can read.

use crate::check::RunState;
use crate::event::{ClientFact, Event, Fact, WorldFact};
use crate::ids::{Offset, ProcessId, TopicPartition};
use crate::scenario::Scenario;
use crate::sorted::SortedMap;

/// The progress of each running client.
#[derive(Clone, Default)]
pub(super) struct ConsumerProgress(SortedMap<ProcessId, Progress>);

#[derive(Clone, Default)]
struct Progress {
    has_joined: bool,
    /// The position in each assigned partition, once the consumer has one.
    positions: SortedMap<TopicPartition, Option<Offset>>,
    /// The number of polled records that the application has not finished.
    unprocessed: usize,
    is_calling_coordinator: bool,
}

impl ConsumerProgress {
    pub fn observe(&mut self, event: &Event) {
        match (&event.fact, event.process) {
            (Fact::Client(fact), process) => self.0.entry(process).or_default().observe(fact),
            (Fact::World(WorldFact::ProcessStarted { .. }), client @ ProcessId::Client(_)) => {
                _ = self.0.insert(client, Progress::default());
            }
            (Fact::World(fact), process) if fact.is_end_of_process() => _ = self.0.remove(&process),
            _ => {}
        }
    }

    /// Returns `false` if a consumer has work left, or if its progress is unknown, as for a share
    /// consumer.
    pub fn have_caught_up(&self, scenario: &Scenario, state: RunState<'_>) -> bool {
        let is_at_end = |(partition, position): (&TopicPartition, &Option<Offset>)| {
            let end = state.committed_end(*partition);
            position.is_some_and(|position| {
                (position.0..end.0).all(|offset| !state.is_readable(*partition, Offset(offset)))
            })
        };
        self.0.values().all(|client| !client.is_calling_coordinator)
            && scenario.consumers.iter().map(|consumer| &consumer.setup).all(|setup| {
                let Some(progress) = self.0.get(&setup.process) else { return true };
                let is_ready = if setup.assign.is_empty() {
                    progress.has_joined
                } else {
                    progress.positions.len() >= setup.assign.len()
                };
                is_ready
                    && setup.share.is_none()
                    && progress.unprocessed == 0
                    && progress.positions.iter().all(is_at_end)
            })
    }
}

impl Progress {
    fn observe(&mut self, fact: &ClientFact) {
        match fact {
            ClientFact::GroupJoined { .. } => self.has_joined = true,
            ClientFact::PartitionsAssigned { partitions, .. } => {
                for partition in partitions.iter() {
                    self.positions.entry(*partition).or_default();
                }
            }
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                self.positions.retain(|partition, _| !partitions.contains(partition));
            }
            ClientFact::PositionSet { partition, offset, .. } => {
                self.positions.insert(*partition, Some(*offset));
            }
            ClientFact::PollReturned { poll } => {
                self.positions.insert(poll.partition, Some(poll.position));
                self.unprocessed += poll.records.len();
            }
            ClientFact::RecordProcessed { .. } | ClientFact::RecordGivenUp { .. } => {
                self.unprocessed = self.unprocessed.saturating_sub(1);
            }
            ClientFact::CommitInvoked { .. } | ClientFact::TransactionCalled { .. } => {
                self.is_calling_coordinator = true;
            }
            ClientFact::CommitAnswered { .. }
            | ClientFact::TransactionReturned { .. }
            | ClientFact::TransactionCallRefused { .. } => {
                self.is_calling_coordinator = false;
            }
            _ => {}
        }
    }
}
