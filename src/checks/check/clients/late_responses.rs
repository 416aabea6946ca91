//! `late-responses`: a response has no effect once the state that requested it has gone.
//!
//! A consumer must not get a position or records for a partition that it has revoked, and a fetched
//! committed offset must not replace a position from after its request. A replica that has
//! become the leader must not append what it fetched as a follower, and a follower must not truncate
//! its log because of a request from an earlier leader epoch.
//!
//! The check is not exercised if no group member fetched a position and no follower appended records.

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{
    ClientFact, Fact, LogFact, PositionReason, ReplicaFact, TruncationReason,
};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;

/// The relation of a process to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Assigned,
    Positioned,
    Revoked,
    Leading,
    Following,
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LateResponses {
    /// The state of each group member and replica, with the step at which it began.
    states: SortedMap<(ProcessId, TopicPartition), (State, Step)>,
    finding: Finding,
}

impl LateResponses {
    fn enter(&mut self, ctx: CheckContext<'_>, partitions: &[TopicPartition], state: State) {
        for partition in partitions {
            self.states.insert((ctx.event.process, *partition), (state, ctx.event.step));
        }
    }

    /// Reports the `action` of a process that is in one of the `forbidden` states. Returns its state.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        (action, forbidden): (&str, &[State]),
    ) -> Option<State> {
        let (state, since) = *self.states.get(&(ctx.event.process, partition))?;
        // A consumer identifies a recreated topic by name, so its events can use either topic ID.
        let is_ambiguous = || {
            shared.deleted_namesakes(partition).next().is_some()
                || shared.ledger.partition(partition).is_some_and(|it| it.is_deleted)
        };
        if forbidden.contains(&state) && !is_ambiguous() {
            let (kind, reason) = match state {
                State::Leading => ("append-as-leader", "it had become the leader"),
                State::Following => {
                    ("late-truncation", "its request was from an earlier leader epoch")
                }
                State::Revoked => ("revoked-partition", "it no longer owned the partition"),
                _ => ("replaced-position", "it already had a position"),
            };
            let detail = format!(
                "{} {action} {}, although {reason}",
                ctx.names.process(ctx.event.process),
                ctx.names.partition(partition)
            );
            self.finding.report(
                ctx,
                ctx.detection(ViolationKind(kind), None, detail)
                    .in_partition(partition)
                    .after(since),
            );
        }
        Some(state)
    }

    /// Returns whether the event follows from a request that was sent before the current state began.
    fn is_late(&self, ctx: CheckContext<'_>, partition: TopicPartition) -> bool {
        let since = self.states.get(&(ctx.event.process, partition)).map(|(_, since)| *since);
        ctx.event.trail.origin.to_option().is_some_and(|sent| Some(sent) < since)
    }

    fn observe_consumer(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, fact: &ClientFact) {
        // Only a subscription determines the partitions. A service can also assign them itself.
        let is_member =
            shared.groups.consumer(ctx.event.process).is_some_and(|it| !it.topics.is_empty());
        if !is_member || !shared.guarantees.processing.contains_key(&ctx.event.process) {
            return;
        }
        match fact {
            ClientFact::PartitionsAssigned { partitions, .. } => {
                self.enter(ctx, partitions, State::Assigned);
            }
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                self.enter(ctx, partitions, State::Revoked);
            }
            ClientFact::PollReturned { poll } => {
                self.evaluate(ctx, shared, poll.partition, ("read from", &[State::Revoked]));
            }
            ClientFact::PositionSet { partition, why, .. } => {
                self.finding.count_case();
                // An application can request the committed offset again, as after an abort.
                let is_late = self.is_late(ctx, *partition);
                let rule: (_, &[_]) = if *why == PositionReason::Committed && is_late {
                    ("moved to the committed offset of", &[State::Revoked, State::Positioned])
                } else {
                    ("set its position in", &[State::Revoked])
                };
                if self.evaluate(ctx, shared, *partition, rule) == Some(State::Assigned) {
                    self.enter(ctx, &[*partition], State::Positioned);
                }
            }
            _ => {}
        }
    }
}

impl Check for LateResponses {
    const INFO: CheckText = CheckText {
        sentence: "A response has no effect after the assignment or the role that requested it has ended.",
        needs: "positions of group members and replicated batches",
        unexercised: "no group member fetched a position, and no follower appended records",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::World(fact) => fact.is_end_of_process(),
            Fact::Replica(fact) => matches!(
                fact,
                ReplicaFact::BecameLeader { .. } | ReplicaFact::BecameFollower { .. }
            ),
            Fact::Client(fact) => matches!(
                fact,
                ClientFact::PartitionsAssigned { .. }
                    | ClientFact::PartitionsRevoked { .. }
                    | ClientFact::PartitionsLost { .. }
                    | ClientFact::PollReturned { .. }
                    | ClientFact::PositionSet { .. }
            ),
            _ => matches!(
                fact,
                Fact::Log(LogFact::RecordsReplicated { .. } | LogFact::LogTruncated { .. })
            ),
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Client(fact) => self.observe_consumer(ctx, shared, fact),
            Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => {
                self.enter(ctx, &[*partition], State::Leading);
            }
            Fact::Replica(ReplicaFact::BecameFollower { partition, .. }) => {
                self.enter(ctx, &[*partition], State::Following);
            }
            Fact::Log(LogFact::LogTruncated {
                partition,
                why: TruncationReason::DivergingEpoch,
                ..
            }) if self.is_late(ctx, *partition) => {
                self.evaluate(ctx, shared, *partition, ("truncated", &[State::Following]));
            }
            Fact::Log(LogFact::RecordsReplicated { partition, .. })
                if *partition != TopicPartition::METADATA =>
            {
                self.finding.count_case();
                self.evaluate(
                    ctx,
                    shared,
                    *partition,
                    ("appended fetched records to", &[State::Leading]),
                );
            }
            Fact::World(_) => self.states.retain(|(owner, _), _| *owner != process),
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
