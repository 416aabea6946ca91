//! Combines affected records into incidents. Records belong to one incident if the same rule and
//! the same fault explain them.

use std::ops::Range;

use super::period::Period;
use super::rules::CauseRule;
use super::run::{Run, is_stop};
use super::statement::{Statement, count_among, count_within, time_of};
use super::{Incident, Mechanism};
use crate::check::Harm;
use crate::check::Subject;
use crate::event::{ClientFact, Event, Fact, FaultFact, LogFact, event_at};
use crate::ids::Step;
use crate::ids::{Offset, TopicPartition};
use crate::sorted::SortedMap;
use crate::trial::claims::Counted;

/// The number of origins of one subject that are all explained. After that, only a sample is, and
/// each origin joins the case of the previous one.
const EXPLANATIONS_MAX: usize = 256;

#[derive(Default)]
pub(super) struct Cases {
    cases: Vec<Case>,
    /// The case that each explained origin belongs to.
    origins: SortedMap<Step, usize>,
    latest: usize,
}

struct Case {
    id: Option<CauseRule>,
    fault: Option<Step>,
    mechanism: Option<Mechanism>,
    /// The event that the mechanism explains, and the earliest event.
    explained: Step,
    first: Step,
    period: Period,
    count: u64,
    subjects: Vec<Subject>,
    /// The affected records, if the events show other ones.
    located: Vec<Subject>,
    members: Vec<Step>,
}

impl Cases {
    /// Counts records that `event` shows. All records with the same `origin` have the same
    /// explanation.
    pub fn add(
        &mut self,
        run: &Run<'_>,
        (origin, event): (Step, &Event),
        count: u64,
        explain_case: impl FnOnce() -> Option<Mechanism>,
    ) {
        let interval = (self.origins.len() / EXPLANATIONS_MAX + 1).next_power_of_two().pow(2);
        let is_sampled = run.is_measured || self.origins.len().is_multiple_of(interval);
        let index = *self.origins.entry(origin).or_insert_with(|| {
            if !is_sampled {
                return self.latest;
            }
            let mechanism = (!run.is_measured).then(explain_case).flatten();
            let is_fault = |step: &Step| {
                event_at(run.events, *step).is_some_and(|event| {
                    is_stop(event)
                        || matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. }))
                })
            };
            let (rule, fault) = (
                // A removal repeats both the uncommitted records and those that a zombie still fetches.
                mechanism.as_ref().map(|found| {
                    found.ids().find(|rule| *rule == CauseRule::ZombieConsumer).unwrap_or(found.id)
                }),
                mechanism.iter().flat_map(|found| &found.steps).copied().find(is_fault),
            );
            self.cases
                .iter()
                .take_while(|_| !run.is_measured)
                .position(|case| (case.id, case.fault) == (rule, fault))
                .unwrap_or_else(|| {
                    self.cases.push(Case {
                        id: rule,
                        fault,
                        mechanism,
                        explained: event.step,
                        first: event.step,
                        period: Period::new(event.at, event.at),
                        count: 0,
                        subjects: Vec::new(),
                        located: Vec::new(),
                        members: Vec::new(),
                    });
                    self.cases.len() - 1
                })
        });
        self.latest = index;
        if let Some(case) = self.cases.get_mut(index) {
            case.count += count;
            case.first = case.first.min(event.step);
            case.members.push(event.step);
            case.subjects.extend(location(event).filter(|it| case.subjects.last() != Some(it)));
            case.period = Period::new(case.period.from.min(event.at), case.period.to.max(event.at));
        }
    }

    /// Names records that [`Cases::add`] has counted for `origin`, if their event does not.
    pub fn locate(&mut self, origin: Step, partition: TopicPartition, offsets: Range<Offset>) {
        let mut subject = Subject::from(partition);
        subject.offsets = Some(offsets);
        if let Some(case) = self.origins.get(&origin).and_then(|it| self.cases.get_mut(*it)) {
            case.located.push(subject);
        }
    }

    /// Returns the incidents, each of which counts a part of `what`. `describe` receives that
    /// number and returns a sentence without its period.
    pub fn incidents(
        self,
        kind: Harm,
        subject: &str,
        what: Counted,
        describe: impl Fn(Statement) -> Statement,
    ) -> impl Iterator<Item = Incident> {
        self.cases.into_iter().map(move |case| {
            let Case { mechanism, explained, first, period, count, members, .. } = case;
            let number = match what.is_exact() {
                true => count_within(what.clone(), period, count),
                false => count_among(what.clone(), count),
            };
            let symptom = statement!(
                "{harm}{starting} at {start}.",
                harm = describe(number),
                starting = if period.from < period.to { ", starting" } else { "" },
                start = time_of(first, period.from)
            );
            Incident {
                size: count,
                subjects: if case.located.is_empty() { case.subjects } else { case.located },
                counted: Some(what.clone()),
                members,
                ..Incident::lasting(kind, subject, period, symptom, mechanism)
            }
            .with_evidence([explained])
        })
    }
}

/// Returns the records that an event appends or returns.
pub(super) fn location(event: &Event) -> Option<Subject> {
    let (partition, offsets) = match &event.fact {
        Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
            (*partition, batch.base..batch.last.next())
        }
        Fact::Client(ClientFact::PollReturned { poll }) => {
            (poll.partition, poll.records.first()?.offset..poll.position)
        }
        Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
            (*partition, *offset..offset.next())
        }
        _ => return None,
    };
    let mut subject = Subject::from(partition);
    subject.offsets = Some(offsets);
    Some(subject)
}
