//! Counts of events that a goal can limit, in addition to the counters that every run reports.

use serde::Deserialize;
use tribunal_core::event::{Acks, ClientFact, Event, Fact, GroupFact, LogFact, NetworkFact};
use tribunal_core::ids::Step;
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::Trace;

use super::controls::milliseconds;
use super::exercise::Goal;

/// A kind of event that the grader counts in a run's trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventCounter {
    /// The rebalances that were completed at or after the goal's `from`.
    Rebalances,
    /// The record batches that leaders appended, excluding those in internal topics.
    Batches,
    /// The segments that replicas closed, excluding those of internal topics.
    ClosedSegments,
    /// The reauthentications on the connection that had the most.
    Reauthentications,
    /// The records that were sent with `acks=0`. Other counts treat such a record as acknowledged
    /// as soon as it is sent.
    SendsWithoutAcks,
}

impl EventCounter {
    /// Returns the name of the count in a report.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Rebalances => "rebalances",
            Self::Batches => "batches",
            Self::ClosedSegments => "closed segments",
            Self::Reauthentications => "reauthentications on one connection",
            Self::SendsWithoutAcks => "records sent with acks=0, which no broker acknowledges",
        }
    }

    /// Returns the steps of the counted events, in order.
    pub(super) fn steps(self, goal: &Goal, trace: &Trace) -> Vec<Step> {
        let names = trace.names();
        let is_internal = |partition| names.partition(partition).starts_with("__");
        let matching = |is_counted: &dyn Fn(&Fact) -> bool| {
            trace
                .events
                .iter()
                .filter(|event| is_counted(&event.fact))
                .map(|event| event.step)
                .collect()
        };
        match self {
            Self::Rebalances => rebalances(goal, &trace.events),
            Self::Batches => matching(&|fact| {
                matches!(
                    fact,
                    Fact::Log(LogFact::RecordsAppended { partition, .. })
                        if !is_internal(*partition)
                )
            }),
            Self::ClosedSegments => matching(&|fact| {
                matches!(
                    fact,
                    Fact::Log(LogFact::SegmentRolled { partition, .. }) if !is_internal(*partition)
                )
            }),
            Self::Reauthentications => reauthentications(&trace.events),
            Self::SendsWithoutAcks => matching(&|fact| {
                matches!(fact, Fact::Client(ClientFact::SendInvoked { acks: Acks::None, .. }))
            }),
        }
    }
}

/// Returns the steps that completed a rebalance at or after the goal's `from`.
fn rebalances(goal: &Goal, events: &[Event]) -> Vec<Step> {
    let from = goal.from.as_deref().and_then(milliseconds).unwrap_or(0);
    let is_counted = |event: &&Event| {
        event.at.0 / 1_000 >= from
            && matches!(event.fact, Fact::Group(GroupFact::AssignmentDecided { .. }))
    };
    events.iter().filter(is_counted).map(|event| event.step).collect()
}

/// Returns every authentication except the first on the connection that authenticated most often.
fn reauthentications(events: &[Event]) -> Vec<Step> {
    let mut by_connection: SortedMap<_, Vec<Step>> = SortedMap::new();
    for event in events {
        if let Fact::Network(NetworkFact::ClientAuthenticated { connection, .. }) = &event.fact {
            by_connection.entry(*connection).or_default().push(event.step);
        }
    }
    by_connection.into_values().max_by_key(Vec::len).into_iter().flatten().skip(1).collect()
}
