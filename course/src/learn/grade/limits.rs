//! Compares a run's counts and waiting times with the limits of a goal.

use tribunal_core::check::{self, ClientSummary};
use tribunal_core::time::Duration;
use tribunal_core::trace::Trace;
use tribunal_core::trial::Outcome;

use super::{EvidenceSource, GoalViolation, floor_to_ms};
use crate::learn::condition;
use crate::learn::event_counter::EventCounter;
use crate::learn::exercise::Goal;

pub(super) fn check_counts<'a>(goal: &'a Goal, outcome: &Outcome) -> Option<GoalViolation<'a>> {
    goal.counts.iter().find_map(|(name, condition)| {
        let count = outcome.counts.by_name(name)?;
        let label = name.replace('-', " ");
        let evidence = EvidenceSource::Count(name, condition);
        let text = format!("{label}: {count}, but the goal is {}", condition::describe(condition));
        let is_met = condition::is_met(condition, &count.to_string());
        (!is_met).then_some(GoalViolation { text, check_name: None, evidence })
    })
}

pub(super) fn check_event_counts<'a>(goal: &Goal, trace: &Trace) -> Option<GoalViolation<'a>> {
    goal.tallies.iter().find_map(|(counter, condition)| {
        let steps = counter.steps(goal, trace);
        let mut label = counter.label().to_owned();
        if *counter == EventCounter::Rebalances {
            label = format!("{label} after {}", goal.from.as_deref().unwrap_or("the start"));
        }
        let text =
            format!("{label}: {}, but the goal is {}", steps.len(), condition::describe(condition));
        let is_met = condition::is_met(condition, &steps.len().to_string());
        (!is_met).then_some(GoalViolation {
            text,
            check_name: None,
            evidence: EvidenceSource::Value(steps),
        })
    })
}

pub(super) fn check_stalls<'a>(
    goal: &Goal,
    client_summary: &ClientSummary,
) -> Option<GoalViolation<'a>> {
    let too_long = |span: check::client_summary::Span, max: Option<u64>| {
        max.is_some_and(|max| span.length > Duration::from_millis(max))
    };
    let writes = client_summary
        .producers
        .iter()
        .find(|producer| too_long(producer.without_writes, goal.writes_wait_ms))
        .map(|producer| {
            let (span, name) = (producer.without_writes, &producer.client);
            let text = format!(
                "{name} had records to send but received no acknowledgment for {}",
                floor_to_ms(span.length)
            );
            GoalViolation {
                text,
                check_name: None,
                evidence: EvidenceSource::Wait(Some(name.clone()), span.from, span.length),
            }
        });
    let reads = || {
        let consumer = client_summary
            .readers
            .iter()
            .find(|consumer| too_long(consumer.without_reads, goal.reads_wait_ms))?;
        let span = consumer.without_reads;
        let text = format!(
            "{} had unread records in {} but consumed none for {}",
            consumer.name,
            consumer.longest_partition,
            floor_to_ms(span.length)
        );
        Some(GoalViolation {
            text,
            check_name: None,
            evidence: EvidenceSource::Wait(None, span.from, span.length),
        })
    };
    writes.or_else(reads)
}
