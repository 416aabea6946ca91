//! Finds what a client waited for.
//!
//! A *blocker* is a period in which a Kafka rule prevents progress. A wait is attributed to the rule whose blockers cover the largest
//! part of it, provided that they cover at least half.

use super::run::Run;
use super::{Mechanism, group_waits, partition_waits};
use crate::check::client_summary::{ConsumerSummary, Span, TopicLag};
use crate::event::Event;
use crate::ids::{ProcessId, TopicPartition};
use crate::time::{Duration, Instant};

pub(super) struct Blocker {
    span: Span,
    mechanism: Mechanism,
}

impl Blocker {
    /// Creates a blocker that lasts from one event to another, and adds both events to the evidence.
    pub fn between(start: &Event, end: &Event, mut mechanism: Mechanism) -> Self {
        mechanism.steps.push(start.step);
        Self::since(start.at, end, mechanism)
    }

    pub fn since(from: Instant, end: &Event, mut mechanism: Mechanism) -> Self {
        mechanism.steps.push(end.step);
        mechanism.steps.sort_unstable();
        mechanism.steps.dedup();
        Self { span: Span { from, length: end.at.since(from) }, mechanism }
    }
}

/// Returns the periods that last from an event that `opens` accepts to the next event that `closes` accepts for it, or to the end.
pub(super) fn periods<'a>(
    events: &[&'a Event],
    mut opens: impl FnMut(&Event) -> bool,
    closes: impl Fn(&Event, &Event) -> bool,
) -> Vec<(&'a Event, &'a Event)> {
    let (mut found, mut open) = (Vec::new(), None::<&Event>);
    for &event in events {
        found.extend(open.take_if(|start| closes(start, event)).map(|start| (start, event)));
        open = open.or(opens(event).then_some(event));
    }
    found.extend(open.zip(events.last().copied()));
    found
}

pub(super) fn overlap(left: Span, right: Span) -> Duration {
    left.from.plus(left.length).min(right.from.plus(right.length)).since(left.from.max(right.from))
}

/// Selects the rule that explains a wait. Specific rules precede general ones in `blockers`, and win unless they cover much less.
fn select(mut blockers: Vec<Blocker>, wait: Span) -> Option<Mechanism> {
    blockers.retain(|blocker| overlap(blocker.span, wait) > Duration::ZERO);
    let mut rules: Vec<(u64, &Blocker)> = Vec::new();
    for blocker in &blockers {
        let time = overlap(blocker.span, wait);
        match rules.iter_mut().find(|(_, longest)| longest.mechanism.rule == blocker.mechanism.rule) {
            Some((total, longest)) => {
                *total = (*total + time.0).min(wait.length.0);
                if time > overlap(longest.span, wait) {
                    *longest = blocker;
                }
            }
            None => rules.push((time.0, blocker)),
        }
    }
    let required = (rules.iter().map(|(total, _)| *total).max()? * 3 / 4).max(wait.length.0 / 2);
    rules.into_iter().find(|(total, _)| *total >= required).map(|(_, blocker)| blocker.mechanism.clone())
}

pub(super) fn for_leader(run: &Run<'_>, partition: TopicPartition, wait: Span) -> Option<Mechanism> {
    select(partition_waits::History::new(run, partition).leadership(), wait)
}

pub(super) fn for_write(run: &Run<'_>, producer: ProcessId, partition: TopicPartition, wait: Span) -> Option<Mechanism> {
    let history = partition_waits::History::new(run, partition);
    select(
        [history.leadership(), history.replication(producer), history.connectivity(producer)].into_iter().flatten().collect(),
        wait,
    )
}

pub(super) fn for_read(run: &Run<'_>, reader: &ConsumerSummary, partition: TopicPartition, wait: Span) -> Option<Mechanism> {
    let (history, group) = (partition_waits::History::new(run, partition), group_waits::History::new(run, reader));
    let mut blockers = group.membership();
    if let Some(owner) = group.owner(partition, wait.from) {
        if run.scenario.guarantees().read_committed.contains(&owner) {
            blockers.extend(history.transactions());
        }
        blockers.extend([group.absence(owner), history.connectivity(owner), group.processing(owner)].into_iter().flatten());
    }
    blockers.extend(history.leadership());
    select(blockers, wait)
}

pub(super) fn for_lag(run: &Run<'_>, reader: &ConsumerSummary, lag: &TopicLag) -> Option<Mechanism> {
    let group = group_waits::History::new(run, reader);
    let wait = Span { from: lag.peak_at, length: lag.longest_wait.min(run.events.last()?.at.since(lag.peak_at)) };
    // If the lag peaks at the end of the run, examine the period in which it grew.
    let wait = if wait.length < lag.longest_wait {
        Span { from: Instant(lag.peak_at.0.saturating_sub(lag.longest_wait.0)), length: lag.longest_wait }
    } else {
        wait
    };
    select(group.membership(), wait)
        .or_else(|| run.members(reader).iter().find_map(|member| select(group.processing(member.setup.process), wait)))
}
