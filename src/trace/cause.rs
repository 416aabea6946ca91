//! Follows the chain of causes that led to an event.
//!
//! Invariant: every cause has a strictly earlier step than its effect, so every chain terminates.

use super::trace::event_at;
use super::{denials, failure_cause, groups};
use tribunal_model::event::{
    ControllerFact, Event, Fact, FaultFact, NetworkFact, ReplicaFact, WorldFact, split_at_step,
};
use tribunal_model::ids::{ProcessId, Step};

/// Returns the direct cause of an event. For an event about a message in transit, the cause is the
/// event that sent the message. For any other event, the cause is the event that triggered or
/// resumed the work.
#[must_use]
pub fn cause_of(event: &Event) -> Option<Step> {
    let earlier = |step: Step| step.to_option().filter(|step| *step < event.step);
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

/// Returns an event that explains `event` better than its direct cause. A leader change is
/// explained by the election, and an election is explained by the fencing of the old leader. The
/// fencing of a broker is explained by the failure that blocked its heartbeats.
fn indirect_cause(events: &[Event], event: &Event) -> Option<Step> {
    if let Fact::Network(NetworkFact::MessageDelivered { sent, .. }) = &event.fact {
        return delay_cause(events, *sent, event.step);
    }
    let earlier = || split_at_step(events, event.step).0.iter().rev();
    let found = match &event.fact {
        Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) => earlier()
            .find(|other| {
            matches!(&other.fact, Fact::Controller(ControllerFact::LeaderElected { partition: of, epoch: at, .. })
                if (of, at) == (partition, epoch))
        }),
        Fact::Controller(ControllerFact::LeaderElected { from: Some(from), .. }) => earlier()
            .take_while(|other| other.at == event.at)
            .find(
                |other| matches!(
                    &other.fact,
                    Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) if broker == from
                )
            ),
        Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) => {
            let process = ProcessId::Broker(*broker);
            let concerns_broker = |other: &&Event| match &other.fact {
                Fact::Fault(FaultFact::LinkCut { from, .. }) => *from == process,
                // A certificate error blocks heartbeats only if it affects the connection between
                // the broker and the controller.
                Fact::Network(NetworkFact::CertificateRefused { peer, .. }) => {
                    let endpoints = [other.process, *peer];
                    endpoints.contains(&process) && endpoints.contains(&event.process)
                }
                Fact::World(
                    WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {}
                ) => other.process == process,
                Fact::World(
                    WorldFact::ProcessCrashed { .. }
                    | WorldFact::ProcessHalted { .. }
                    | WorldFact::ProcessPaused {}
                ) => {
                    other.process == process
                }
                _ => false,
            };
            // If the broker has since restarted or resumed, its heartbeat was late for some other
            // reason.
            earlier()
                .find(concerns_broker)
                .filter(
                    |last| !matches!(
                        last.fact,
                        Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {})
                    )
                )
        }
        _ => None,
    };
    found.map(|reason| reason.step)
}

/// Returns the event that delayed a message, if the message was lost in transit or queued behind a
/// lost message.
fn delay_cause(events: &[Event], sent: Step, arrived: Step) -> Option<Step> {
    let (_, in_transit) = split_at_step(split_at_step(events, arrived).0, sent);
    let is_delayed = |event: &&Event| {
        matches!(
            &event.fact,
            Fact::Network(NetworkFact::MessageHeld { sent: held, .. }) if *held == sent
        )
    };
    // Use the last event that delayed the message, because the message may have been lost more than
    // once.
    in_transit.iter().rev().find(is_delayed).map(|event| event.step)
}

/// Returns the chain of causes for a step, starting with the step itself and ending with the root
/// cause. The chain is empty if the step does not exist.
#[must_use]
pub fn causal_chain(events: &[Event], step: Step) -> Vec<Step> {
    let mut chain = Vec::new();
    let mut next = Some(step);
    while let Some(event) = next.and_then(|step| event_at(events, step)) {
        chain.push(event.step);
        next = indirect_cause(events, event)
            .or_else(|| denials::find_cause(events, event))
            .or_else(|| failure_cause::find_cause(events, event))
            .or_else(|| groups::find_cause(events, event))
            .or_else(|| cause_of(event));
    }
    chain
}

/// Returns every event that was directly caused by `step`, in order.
pub fn effects_of(events: &[Event], step: Step) -> impl Iterator<Item = &Event> {
    let from = usize::try_from(step.0).unwrap_or(usize::MAX).saturating_add(1).min(events.len());
    let later = events.get(from..).unwrap_or(&[]);
    later.iter().filter(move |event| cause_of(event) == Some(step))
}
