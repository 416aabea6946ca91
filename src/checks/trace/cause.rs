//! The causes of events, step by step.
//!
//! Invariant: every link goes to a strictly earlier step, so every chain ends.
//!
//! Called by: `explain`, the story, the verdict of a loss.

use super::trace::event_at;
use super::{refusals, trouble};
use tribunal_model::event::{ControllerFact, Event, Fact, FaultFact, NetworkFact, ReplicaFact, WorldFact};
use tribunal_model::ids::{ProcessId, Step};

/// The cause of an event: for an arrival the sending, else the event that its turn (or its release) began with.
#[must_use]
pub fn cause_of(event: &Event) -> Option<Step> {
    let earlier = |step: Step| step.some().filter(|step| *step < event.step);
    match &event.fact {
        Fact::Network(
            NetworkFact::MessageDelivered { sent, .. }
            | NetworkFact::MessageDropped { sent, .. }
            | NetworkFact::MessageDuplicated { sent, .. }
            | NetworkFact::MessageDelayed { sent, .. }
            | NetworkFact::MessageHeld { sent, .. },
        ) => earlier(*sent),
        _ => earlier(event.trail.cause).or_else(|| earlier(event.trail.origin)),
    }
}

/// The event that explains another one better than the message that brought it: an election for a new leader, the fencing of the old
/// leader for an election, and for a fencing what keeps the broker's heartbeats away.
fn reason_of(events: &[Event], event: &Event) -> Option<Step> {
    if let Fact::Network(NetworkFact::MessageDelivered { sent, .. }) = &event.fact {
        return what_held(events, *sent, event.step);
    }
    let earlier = || events.get(..usize::try_from(event.step.0).unwrap_or(0)).unwrap_or(&[]).iter().rev();
    let found = match &event.fact {
        Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) => earlier().find(|other| {
            matches!(&other.fact, Fact::Controller(ControllerFact::LeaderElected { partition: of, epoch: at, .. })
                if (of, at) == (partition, epoch))
        }),
        Fact::Controller(ControllerFact::LeaderElected { from: Some(from), .. }) => earlier()
            .take_while(|other| other.at == event.at)
            .find(|other| matches!(&other.fact, Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) if broker == from)),
        Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) => {
            let process = ProcessId::Broker(*broker);
            let of_broker = |other: &&Event| match &other.fact {
                Fact::Fault(FaultFact::LinkCut { from, .. }) => *from == process,
                // Between it and the controller.
                Fact::Network(NetworkFact::CertificateRefused { peer, .. }) => {
                    let ends = [other.process, *peer];
                    ends.contains(&process) && ends.contains(&event.process)
                }
                Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {}) => other.process == process,
                Fact::World(WorldFact::ProcessCrashed { .. } | WorldFact::ProcessHalted { .. } | WorldFact::ProcessPaused {}) => {
                    other.process == process
                }
                _ => false,
            };
            // A broker that runs and is connected again was late for another reason.
            earlier()
                .find(of_broker)
                .filter(|last| !matches!(last.fact, Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {})))
        }
        _ => None,
    };
    found.map(|reason| reason.step)
}

/// Why a message arrived late: it was lost, or waited behind one that was.
fn what_held(events: &[Event], sent: Step, arrived: Step) -> Option<Step> {
    let [from, to] = [sent, arrived].map(|step| usize::try_from(step.0).unwrap_or(usize::MAX));
    let is_held =
        |event: &&Event| matches!(&event.fact, Fact::Network(NetworkFact::MessageHeld { sent: held, .. }) if *held == sent);
    // The last time counts: it may have been lost again.
    events.get(from..to)?.iter().rev().find(is_held).map(|event| event.step)
}

/// The chain of causes of a step, the step itself first, the beginning last. Empty when there is no such step.
#[must_use]
pub fn why(events: &[Event], step: Step) -> Vec<Step> {
    let mut chain = Vec::new();
    let mut next = Some(step);
    while let Some(event) = next.and_then(|step| event_at(events, step)) {
        chain.push(event.step);
        next = reason_of(events, event)
            .or_else(|| refusals::behind(events, event))
            .or_else(|| trouble::behind(events, event))
            .or_else(|| cause_of(event));
    }
    chain
}

/// Every event whose cause is this step, in order.
pub fn effects_of(events: &[Event], step: Step) -> impl Iterator<Item = &Event> {
    let from = usize::try_from(step.0).unwrap_or(usize::MAX).saturating_add(1).min(events.len());
    let later = events.get(from..).unwrap_or(&[]);
    later.iter().filter(move |event| cause_of(event) == Some(step))
}
