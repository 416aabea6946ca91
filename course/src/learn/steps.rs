//! Selects up to two steps of a run that explain a failed goal.

use tribunal_core::check::CheckResult;
use tribunal_core::event::NetworkFact;
use tribunal_core::event::{ClientFact, Event, Fact, FaultFact, GroupFact};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;
use tribunal_core::trace::{Trace, cause, record_history};
use tribunal_core::trial::checks_for;

use super::condition;

/// Returns the step that violated a check, preceded by the step that led to it. The earlier step
/// can be the acknowledgment of a lost record or the commit of the offset from which a group
/// resumed. In other cases, the earlier step is the most recent cause that the terminal UI shows.
pub(super) fn for_violation(trace: &Trace, check: &CheckResult) -> Vec<Step> {
    let Some(step) = check.step else { return Vec::new() };
    let reported = check.earlier_step.filter(|earlier| *earlier < step);
    let earlier = reported
        .or_else(|| commit_step(trace, step))
        .or_else(|| assignment_before(trace, step))
        .or_else(|| {
            let chain = cause::causal_chain(&trace.events, step);
            let is_key_event =
                |earlier: &Step| trace.event(*earlier).is_some_and(Event::is_key_event);
            chain.into_iter().skip(1).find(is_key_event)
        });
    earlier.into_iter().chain([step]).collect()
}

/// If a consumer sets its position at `step`, returns the step that committed that offset.
fn commit_step(trace: &Trace, step: Step) -> Option<Step> {
    let Fact::Client(ClientFact::PositionSet { partition: read, offset: from, .. }) =
        &trace.event(step)?.fact
    else {
        return None;
    };
    let is_commit = |event: &&Event| {
        matches!(
            &event.fact,
            Fact::Group(GroupFact::OffsetCommitted { partition, offset, .. })
                if partition == read && offset == from
        )
    };
    trace
        .events
        .iter()
        .rev()
        .skip_while(|event| event.step > step)
        .find(is_commit)
        .map(|event| event.step)
}

/// If a consumer is assigned a partition at `step`, returns the step that previously assigned the
/// partition to another member.
fn assignment_before(trace: &Trace, step: Step) -> Option<Step> {
    let event = trace.event(step)?;
    let Fact::Client(ClientFact::PartitionsAssigned {
        group: joined, partitions: assigned, ..
    }) = &event.fact
    else {
        return None;
    };
    let overlaps = |earlier: &&Event| match &earlier.fact {
        Fact::Client(ClientFact::PartitionsAssigned { group, partitions, .. }) => {
            earlier.process != event.process
                && group == joined
                && partitions.iter().any(|partition| assigned.contains(partition))
        }
        _ => false,
    };
    trace
        .events
        .iter()
        .rev()
        .skip_while(|event| event.step >= step)
        .find(overlaps)
        .map(|event| event.step)
}

/// Returns two steps that processed records with `key` in a different order than the records were
/// written.
pub(super) fn for_reordering(trace: &Trace, key: &str) -> Option<Vec<Step>> {
    let written = record_history::find(&trace.events, &trace.names(), &format!("key={key}"))
        .unwrap_or_default();
    let mut last: Option<(usize, Step)> = None;
    for event in &trace.events {
        let Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) = &event.fact
        else {
            continue;
        };
        let index = written
            .iter()
            .position(|record| record.partition == *partition && record.offset == *offset);
        let Some(index) = index else { continue };
        match last {
            Some((later, step)) if index < later => return Some(vec![step, event.step]),
            _ => last = Some((index, event.step)),
        }
    }
    None
}

/// The maximum number of counter increments for which steps are reported. If a counter is
/// incremented more often than this, no single increment is worth showing.
const INCREMENTS_MAX: usize = 50;

/// Returns the steps to show when an expected event did not occur. These steps are the last faults
/// or, if no fault was injected, the last poll that returned records.
pub(super) fn for_missing_event(trace: &Trace) -> Vec<Step> {
    let last = |is_relevant: fn(&Fact) -> bool, count: usize| {
        let mut steps: Vec<_> = trace
            .events
            .iter()
            .rev()
            .filter(|event| is_relevant(&event.fact))
            .take(count)
            .map(|event| event.step)
            .collect();
        steps.reverse();
        steps
    };
    // A client that is refused explains more than a fault that the student has not chosen.
    let is_refusal =
        |it: &&Event| matches!(it.fact, Fact::Network(NetworkFact::AccessDenied { .. }));
    let is_fault = |it: &&Event| matches!(it.fact, Fact::Fault(FaultFact::FaultStruck { .. }));
    let first = trace.events.iter().find(|it| is_refusal(it) || is_fault(it));
    if let Some(refusal) = first.filter(is_refusal) {
        return vec![refusal.step];
    }
    // In a run with random faults, no single fault is more relevant than the others.
    if trace
        .events
        .iter()
        .any(|event| matches!(event.fact, Fact::Fault(FaultFact::FaultDrawn { .. })))
    {
        return Vec::new();
    }
    let faults = last(|fact| matches!(fact, Fact::Fault(FaultFact::FaultStruck { .. })), 2);
    if faults.is_empty() {
        last(|fact| matches!(fact, Fact::Client(ClientFact::PollReturned { .. })), 1)
    } else {
        faults
    }
}

/// Returns the last two steps that increased a counter, stopping at the step where the counter
/// exceeded its limit.
pub(super) fn for_count(
    scenario: &Scenario,
    events: &[Event],
    name: &str,
    condition: &str,
) -> Vec<Step> {
    let mut checks = checks_for(scenario);
    let mut count = 0;
    let mut increments = Vec::new();
    for event in events {
        checks.observe(event);
        let now = checks.counts().by_name(name).unwrap_or(0);
        if now == count {
            continue;
        }
        let was_met = condition::is_met(condition, &count.to_string());
        count = now;
        increments.push(event.step);
        if was_met && !condition::is_met(condition, &now.to_string()) {
            break;
        }
    }
    if increments.len() > INCREMENTS_MAX {
        Vec::new()
    } else {
        increments.split_off(increments.len().saturating_sub(2))
    }
}

/// Returns a client's most recent key events at the start and at the end of a wait.
pub(super) fn for_stall(
    events: &[Event],
    client: Option<ProcessId>,
    from: Instant,
    to: Instant,
) -> Vec<Step> {
    let at = |time: Instant| {
        let until = events.partition_point(|event| event.at <= time);
        let before = events.get(..until).unwrap_or_default();
        before
            .iter()
            .rev()
            .find(|event| {
                event.is_key_event() && client.is_none_or(|client| event.process == client)
            })
            .map(|event| event.step)
    };
    let mut steps: Vec<_> = [at(from), at(to)].into_iter().flatten().collect();
    steps.dedup();
    steps
}
