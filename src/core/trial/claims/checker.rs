//! Evaluates claims against the events, the wait annotations and the scenario of a run.

use std::sync::Arc;

use tribunal_model::internal::{FinalRead, NoteContent, NoteKind, Wait, WaitLog, Work};
use tribunal_trace::internal::read_notes;

use super::{Bound, Claim};
use crate::event::{Event, Fact, GroupFact, LogFact, NetworkFact, ReplicaFact, event_at};
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::sorted::SortedMap;
use crate::time::Instant;
use crate::trace::Trace;

pub struct Checker<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) events: &'a [Event],
    waits: &'a WaitLog,
    /// The events of each client.
    clients: SortedMap<ProcessId, Vec<&'a Event>>,
    /// The events of each kind.
    pub(super) named: SortedMap<&'static str, Vec<&'a Event>>,
    pub(super) final_read: Arc<FinalRead>,
    /// The events that change the state of a process, a link, a replica or a group.
    pub(super) changes: Vec<&'a Event>,
}

impl<'a> Checker<'a> {
    /// `scenario` must have the settings that the run's seed has selected.
    #[must_use]
    pub fn new(scenario: &'a Scenario, trace: &'a Trace, waits: &'a WaitLog) -> Self {
        let events = trace.events.as_slice();
        let final_read = match read_notes(trace, NoteKind::FinalRead).pop().map(|note| note.content)
        {
            Some(NoteContent::FinalRead(read)) => read,
            _ => Arc::default(),
        };
        let mut checker = Self {
            scenario,
            events,
            waits,
            clients: SortedMap::new(),
            named: SortedMap::new(),
            final_read,
            changes: Vec::new(),
        };
        for event in events {
            if !matches!(event.fact, Fact::Network(_)) {
                checker.named.entry(event.fact.name()).or_default().push(event);
            }
            match &event.fact {
                Fact::Client(_) => {
                    checker.clients.entry(event.process).or_default().push(event);
                }
                Fact::World(_)
                | Fact::Fault(_)
                | Fact::Controller(_)
                | Fact::Network(NetworkFact::ConnectionForgotten { .. })
                | Fact::Group(
                    GroupFact::GroupStateChanged { .. } | GroupFact::GroupLoaded { .. },
                )
                | Fact::Log(LogFact::TransactionBegan { .. })
                | Fact::Replica(
                    ReplicaFact::BecameLeader { .. }
                    | ReplicaFact::BecameFollower { .. }
                    | ReplicaFact::ReplicaOffline { .. },
                ) => checker.changes.push(event),
                _ => {}
            }
        }
        checker
    }

    #[must_use]
    pub fn holds(&self, claim: &Claim) -> bool {
        match claim {
            Claim::Event { steps, names } => steps.iter().any(|step| {
                event_at(self.events, *step).is_some_and(|it| names.contains(&it.fact.name()))
            }),
            Claim::Count { what, from, to, count } => {
                let actual =
                    self.times(what).iter().filter(|at| (from..=to).contains(at)).count() as u64;
                match *count {
                    Bound::Exactly(count) => actual == count,
                    Bound::AtLeast(count) => actual >= count,
                    Bound::AtMost(count) => actual <= count,
                }
            }
            Claim::Gap { what, from, to } => {
                self.times(what).iter().all(|at| at <= from || at >= to)
            }
            Claim::Value { what, step, value } => self.value(*what, *step) == Some(*value),
            Claim::Measure { value, is_time, parts } => {
                let sizes = parts.iter().map(|part| match *part {
                    Claim::Gap { from, to, .. } if *is_time => to.since(from).0,
                    Claim::Count {
                        count: Bound::Exactly(count) | Bound::AtLeast(count), ..
                    } => count,
                    _ => 1,
                });
                let size = if *is_time { sizes.max().unwrap_or(0) } else { sizes.sum() };
                size == *value && parts.iter().all(|part| self.holds(part))
            }
            Claim::State { at, wait } => self.is_possible(*at, *wait),
            Claim::Time { work, from, to, first, waits, length } => {
                let is_match = |chain: &[Wait]| {
                    first.is_none_or(|it| chain.first() == Some(&it))
                        && waits.iter().all(|it| chain.contains(it))
                };
                self.time(work, *from, *to, &is_match) == length.0
            }
            Claim::Setting { owner, key, value } => {
                self.setting(*owner, key).as_ref() == Some(value)
            }
        }
    }

    pub(super) fn client(&self, process: ProcessId) -> &[&'a Event] {
        self.clients.get(&process).map_or(&[], Vec::as_slice)
    }

    fn time(
        &self,
        work: &Work,
        from: Instant,
        to: Instant,
        is_match: &dyn Fn(&[Wait]) -> bool,
    ) -> u64 {
        let annotations =
            self.waits.works.iter().filter(|(it, _)| it == work).flat_map(|(_, all)| all);
        let mut end = self.waits.end.min(to);
        let mut total = 0;
        for annotation in annotations.rev().skip_while(|it| it.at >= to) {
            if end <= from {
                break;
            }
            if self.waits.chains.get(annotation.chain as usize).is_some_and(|it| is_match(it)) {
                total += end.since(annotation.at.max(from)).0;
            }
            end = annotation.at;
        }
        total
    }
}
