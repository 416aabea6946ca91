//! Finds the problem that made a client call fail. The problem can be a server that was down or
//! paused, a link failure, a stalled disk or a lost message.
//!
//! Timeouts and lost connections are not messages, so the trace does not link them to the
//! underlying failure. This module therefore examines the servers that the client contacted, and
//! any servers that the contacted servers depend on.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_model::event::{
    ClientFact, CloseReason, ControllerFact, DiskFault, Event, Fact, FaultFact, NetworkFact,
    WorldFact,
};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::time::{Duration, Instant};

/// The duration that is assumed for a client call whose start time is not in the trace. The value
/// is the default for `request.timeout.ms`.
const DEFAULT_CALL_DURATION: Duration = Duration(30_000_000);

/// Returns the step of the problem that caused a failed call or a lost connection. Returns `None`
/// for other events, or if no problem is found.
pub(super) fn find_cause(events: &[Event], event: &Event) -> Option<Step> {
    let (before, _) = tribunal_model::event::split_at_step(events, event.step);
    match &event.fact {
        // The client may notice a crash only after the server has restarted.
        Fact::Network(NetworkFact::ConnectionClosed {
            server,
            why: CloseReason::Reset | CloseReason::SetupTimedOut,
            ..
        }) => latest_problem(before, &BTreeSet::from([event.process, *server]), Instant::ZERO),
        Fact::Client(fact) => {
            let partition = failed_call(fact)?;
            // If a response or a closed connection made the call fail, that event is already a
            // sufficient explanation.
            let cause =
                event.trail.cause.to_option().and_then(|step| super::trace::event_at(before, step));
            if let Some(Fact::Network(
                NetworkFact::ConnectionClosed { .. } | NetworkFact::MessageDelivered { .. },
            )) = cause.map(|cause| &cause.fact)
            {
                return None;
            }
            let since = call_start(before, event, fact);
            latest_problem(before, &involved(before, event.process, partition, since), since)
        }
        _ => None,
    }
}

/// Returns `None` if the event is not a failed call. For a failed call, returns the partition that
/// the call was for, if any.
fn failed_call(fact: &ClientFact) -> Option<Option<TopicPartition>> {
    match fact {
        ClientFact::SendUnknown { partition, .. } | ClientFact::SendFailed { partition, .. } => {
            Some(Some(*partition))
        }
        ClientFact::CommitAnswered { code: Some(_), .. }
        | ClientFact::TransactionReturned { code: Some(_), .. }
        | ClientFact::AdminAnswered { code: Some(_), .. }
        | ClientFact::ReadFailed { .. } => Some(None),
        _ => None,
    }
}

fn call_start(before: &[Event], event: &Event, fact: &ClientFact) -> Instant {
    let is_start = |earlier: &&Event| match (&earlier.fact, fact) {
        _ if earlier.process != event.process => false,
        (
            Fact::Client(ClientFact::SendInvoked { send, .. }),
            ClientFact::SendUnknown { send: failed_send, .. }
            | ClientFact::SendFailed { send: failed_send, .. },
        ) => send == failed_send,
        (Fact::Client(ClientFact::CommitInvoked { .. }), ClientFact::CommitAnswered { .. }) => true,
        (
            Fact::Client(ClientFact::TransactionCalled { .. }),
            ClientFact::TransactionReturned { .. },
        ) => true,
        _ => false,
    };
    let started_at = before.iter().rev().find(is_start).map(|earlier| earlier.at);
    started_at.unwrap_or(Instant(event.at.0.saturating_sub(DEFAULT_CALL_DURATION.0)))
}

/// Returns the client, the servers that the client has contacted since `since`, and the ISR members
/// that the partition leader is waiting for.
fn involved(
    before: &[Event],
    client: ProcessId,
    partition: Option<TopicPartition>,
    since: Instant,
) -> BTreeSet<ProcessId> {
    let recent = before.iter().rev().take_while(|event| event.at >= since);
    let contacted =
        recent.filter(|event| event.process == client).filter_map(|event| match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, .. }) => Some(*to),
            _ => None,
        });
    let mut involved: BTreeSet<ProcessId> = contacted.chain([client]).collect();
    let facts = before.iter().rev().find_map(|event| match &event.fact {
        Fact::Controller(ControllerFact::PartitionChanged { partition: changed, now })
            if Some(*changed) == partition =>
        {
            Some(now)
        }
        _ => None,
    });
    involved.extend(facts.into_iter().flat_map(|facts| facts.isr.iter()).map(ProcessId::Broker));
    involved
}

/// Returns the step of the most recent problem that affected the `involved` processes and had not
/// ended before `since`.
fn latest_problem(
    before: &[Event],
    involved: &BTreeSet<ProcessId>,
    since: Instant,
) -> Option<Step> {
    // Track when each process and each link recovered. The events are scanned from newest to
    // oldest.
    let mut recovered_at: BTreeMap<ProcessId, Instant> = BTreeMap::new();
    let mut healed_at: BTreeMap<(ProcessId, ProcessId), Instant> = BTreeMap::new();
    let overlaps_call = |end: Option<&Instant>| end.is_none_or(|end| *end >= since);
    let problem = before.iter().rev().find(|event| match &event.fact {
        Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {}) => {
            recovered_at.insert(event.process, event.at);
            false
        }
        Fact::World(
            WorldFact::ProcessCrashed { .. }
            | WorldFact::ProcessHalted { .. }
            | WorldFact::ProcessStopped { .. }
            | WorldFact::ProcessPaused {},
        ) => involved.contains(&event.process) && overlaps_call(recovered_at.get(&event.process)),
        Fact::World(WorldFact::DiskFaulted { fault: DiskFault::Stalled, .. }) => {
            involved.contains(&event.process) && event.at >= since
        }
        Fact::Fault(FaultFact::LinkHealed { from, to, .. }) => {
            healed_at.insert((*from, *to), event.at);
            false
        }
        Fact::Fault(FaultFact::LinkCut { from, to, .. }) => {
            involved.contains(from)
                && involved.contains(to)
                && overlaps_call(healed_at.get(&(*from, *to)))
        }
        Fact::Network(
            NetworkFact::MessageDropped { to, fault: Some(_), .. }
            | NetworkFact::CertificateRefused { peer: to, .. }
            | NetworkFact::LoginRefused { client: to, .. }
            | NetworkFact::TokenRefused { client: to, .. },
        ) => involved.contains(&event.process) && involved.contains(to) && event.at >= since,
        _ => false,
    });
    problem.map(|event| event.step)
}
