//! Excuses an in-sync follower that lacks committed records because its leader missed an epoch.
//! The excuse ends with that leader's epoch, so it never covers the loss of those records.

use std::ops::Range;

use super::{Case, Excuse};
use crate::check::KnownKafkaBug;
use crate::check::list::Shared;
use tribunal_model::event::{Event, Fact, LogFact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;

/// A leader that went from one of its epochs to another without becoming a follower.
#[derive(Clone, Debug)]
struct Reelection {
    leader: ProcessId,
    epochs: Range<LeaderEpoch>,
    step: Step,
}

#[derive(Clone, Debug)]
struct Truncation {
    offsets: Range<Offset>,
    /// The controller's leader epoch at that time.
    epoch: LeaderEpoch,
    step: Step,
}

#[derive(Clone, Debug, Default)]
pub(super) struct FollowerEvidence {
    reelections: SortedMap<TopicPartition, Reelection>,
    truncations: SortedMap<(TopicPartition, ProcessId), Truncation>,
}

impl FollowerEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        let step = event.step;
        match event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) => {
                let leader = event.process;
                let replica = state.ledger.partition(partition).and_then(|it| it.replica(leader));
                if let Some(before) = replica.and_then(|replica| replica.leader_epoch)
                    && before.next() < epoch
                {
                    self.reelections
                        .insert(partition, Reelection { leader, epochs: before..epoch, step });
                }
            }
            Fact::Log(LogFact::LogTruncated { partition, from, to, .. }) => {
                if let Some(facts) =
                    state.ledger.partition(partition).and_then(|it| it.facts.as_ref())
                {
                    let truncation = Truncation { offsets: to..from, epoch: facts.epoch, step };
                    self.truncations.insert((partition, event.process), truncation);
                }
            }
            _ => {}
        }
    }

    pub(super) fn stale_progress(&self, case: Case<'_>) -> Option<Excuse> {
        let position = case.subject.position()?;
        let Reelection { leader, epochs, step } = self.reelections.get(&position.partition)?;
        let ledger = case.state.ledger.partition(position.partition)?;
        ledger.replica(*leader).filter(|replica| replica.leader_epoch == Some(epochs.end))?;
        // An acknowledgment names no follower.
        let named = case.subject.process.filter(|process| process != leader);
        let (_, truncation) =
            self.truncations.iter().find(|((partition, follower), truncation)| {
                *partition == position.partition
                    && named.is_none_or(|named| named == *follower)
                    && truncation.epoch > epochs.start
                    && truncation.offsets.contains(&position.offset)
            })?;
        Excuse::citing(KnownKafkaBug::StaleFollowerProgress, &[truncation.step, *step])
    }
}
