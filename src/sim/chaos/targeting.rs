//! Aims random faults at critical events (`aim` in `[chaos]`).
//!
//! The window for many bugs is only a few milliseconds long, such as the time between a vote and
//! its response. A fault at a random time rarely falls into it. Two out of three faults are
//! therefore set aside for a class of events. Such a fault fires within 20 ms after the next event
//! of its class, and it hits the process of that event or the sender of that process's latest
//! message.
//!
//! Every class that has occurred in the run is equally likely to get a fault, however frequent its
//! events are. If a class occurs too rarely to use its share, the other classes divide the rest.

use tribunal_model::sorted::SortedMap;

use super::RandomTask;
use super::generator::{FaultGenerator, GeneratedFault};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slot};
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::event::{
    ClientFact, ControllerFact, Event, Fact, GroupFact, LogFact, RaftFact, ReplicaFact,
    TransactionCall, TransactionFact,
};
use tribunal_model::time::Duration;
use tribunal_scenario::{Chaos, ChaosKind, CriticalEvent};

/// The longest time between an event and its fault.
const WINDOW: Duration = Duration::from_millis(20);
/// The number of faults that can wait for one class of events. Events come in bursts, so a shorter
/// queue misses most of them.
const WAITING_MAX: u8 = 8;
/// The first of the `Subject` IDs of this module's random choices, which do not collide with those
/// of any [`ChaosKind`].
const SUBJECT_BASE: u64 = 2_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Targeting {
    /// The classes that have occurred, each with the number of faults that wait for its next
    /// events.
    waiting: SortedMap<CriticalEvent, u8>,
    /// The number of faults that have been aimed.
    count: u64,
}

/// A fault that follows a critical event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TargetedFault {
    pub(super) number: u64,
    class: CriticalEvent,
    process: ProcessIndex,
    peer: Option<ProcessIndex>,
}

fn classify(fact: &Fact) -> Option<CriticalEvent> {
    Some(match fact {
        Fact::Replica(ReplicaFact::BecameLeader { .. }) => CriticalEvent::LeaderChange,
        Fact::Replica(ReplicaFact::IsrProposed { .. }) => CriticalEvent::IsrChange,
        Fact::Log(LogFact::LogTruncated { .. }) => CriticalEvent::Truncation,
        Fact::Log(LogFact::SegmentCleaned { .. }) => CriticalEvent::Compaction,
        Fact::Controller(
            ControllerFact::BrokerRegistered { .. }
            | ControllerFact::BrokerFenced { .. }
            | ControllerFact::BrokerUnfenced { .. },
        ) => CriticalEvent::BrokerChange,
        Fact::Raft(RaftFact::VoteCast { .. }) => CriticalEvent::Vote,
        Fact::Raft(RaftFact::QuorumLeaderElected { .. }) => CriticalEvent::QuorumLeader,
        // Every server also reports the initial voters, which have no record in the log, when it
        // starts.
        Fact::Raft(RaftFact::VotersChanged { voters }) if voters.offset.0 > 0 => {
            CriticalEvent::VoterChange
        }
        Fact::Raft(RaftFact::SnapshotTaken { .. } | RaftFact::SnapshotInstalled { .. }) => {
            CriticalEvent::Snapshot
        }
        Fact::Group(GroupFact::CoordinatorLoaded { .. })
        | Fact::Transaction(TransactionFact::TransactionsLoaded { .. }) => {
            CriticalEvent::CoordinatorChange
        }
        Fact::Group(GroupFact::AssignmentDecided { .. }) => CriticalEvent::Rebalance,
        Fact::Transaction(TransactionFact::TransactionChanged { now, .. })
            if now.state.is_prepared() =>
        {
            CriticalEvent::TransactionEnd
        }
        Fact::Client(ClientFact::TransactionCalled {
            call: TransactionCall::SendOffsets, ..
        }) => CriticalEvent::TransactionOffsets,
        _ => return None,
    })
}

impl Targeting {
    /// Decides whether the fault that is due waits for a critical event instead.
    pub(super) fn defers_fault(&mut self, env: &mut SimEnv) -> bool {
        let mut choose = |subject_id, count| {
            env.choices.choose(
                ChoiceKind::FaultKind,
                Subject::default().with_detail(subject_id),
                Distribution::one_of(count),
            )
        };
        if self.waiting.is_empty() || choose(SUBJECT_BASE, 3) == 2 {
            return false;
        }
        let has_room = |waiting: &u8| *waiting < WAITING_MAX;
        let sample = choose(
            SUBJECT_BASE + 1,
            self.waiting.values().filter(|waiting| has_room(waiting)).count(),
        );
        let class = self
            .waiting
            .values_mut()
            .filter(|waiting| has_room(waiting))
            .nth(usize::try_from(sample).unwrap_or(0));
        // If every class is full, the fault fires now. Faults cause most critical events, so the
        // run would otherwise become calm.
        class.map(|waiting| *waiting += 1).is_some()
    }

    /// Schedules a waiting fault if the event is of its class.
    pub(super) fn observe(&mut self, slot: &Slot, event: &Event, env: &mut SimEnv) {
        let Some(class) = classify(&event.fact)
            .filter(|class| env.setup.chaos_plan.targeted_events.contains(class))
        else {
            return;
        };
        let waiting = self.waiting.entry(class).or_default();
        let Some(remaining) = waiting.checked_sub(1) else { return };
        *waiting = remaining;
        // The process has already run at this instant, so the fault fires at least 1 µs later.
        let distribution = Distribution::Range { low: 1, high: WINDOW.0, quiet: 1 };
        let at = env.now.plus(Duration(env.choices.choose(
            ChoiceKind::FaultTime,
            Subject::default().with_detail(SUBJECT_BASE),
            distribution,
        )));
        if env.setup.chaos.as_ref().is_some_and(|chaos| at < chaos.until) {
            let peer = slot.last_sender;
            let targeted = TargetedFault { number: self.count, class, process: slot.index, peer };
            self.count += 1;
            env.schedule_fault(at, FaultTask::Random(RandomTask::Targeted(targeted)));
        }
    }
}

impl FaultGenerator<'_> {
    /// Generates a fault for the process of a critical event or for its peer, whichever can be hit
    /// within the limits.
    pub(super) fn targeted_fault(
        &mut self,
        chaos: &Chaos,
        targeted: TargetedFault,
    ) -> GeneratedFault {
        let mut targets: Vec<ProcessIndex> =
            std::iter::once(targeted.process).chain(targeted.peer).collect();
        if self.choices.choose(
            ChoiceKind::FaultTarget,
            Subject::default().with_detail(SUBJECT_BASE),
            Distribution::one_of(2),
        ) == 1
        {
            targets.reverse();
        }
        let reason = format!(
            "after {} at {}",
            targeted.class.word(),
            self.bounds.setup.name_at(targeted.process)
        );
        for victim in targets {
            let kinds: Vec<ChaosKind> = chaos
                .kinds
                .iter()
                .copied()
                .filter(|kind| self.bounds.may_inject(*kind, victim))
                .collect();
            let Some(kind) = self.sample_kind(&kinds) else { continue };
            let duration = self.sample_duration(chaos, kind);
            if let Some(action) = self.sample_action(kind, victim) {
                return GeneratedFault::Inject(
                    self.spec_with_reason(Some(&reason), kind.word(), action, duration),
                    None,
                );
            }
        }
        self.no_target(&reason)
    }
}
