//! Collects the findings of a check and converts them into the check's result.
//!
//! Invariant: only the first violation is kept, because later violations are usually consequences of the first.

use super::list::RunEnd;
use super::{CheckResult, Claim, KafkaFault, Place, Status};
use crate::trace::Names;
use tribunal_model::event::Event;
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::time::Instant;

/// The event that is being evaluated, together with the run's names.
#[derive(Clone, Copy)]
pub(super) struct CheckContext<'a> {
    pub(super) event: &'a Event,
    pub(super) names: &'a Names,
}

#[derive(Clone, Debug)]
struct Violation {
    step: Step,
    /// The process and time of the violating event, or `None` for a violation found at the end of the run.
    by: Option<(ProcessId, Instant)>,
    place: Option<Place>,
    detail: String,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Finding {
    violated: Option<Violation>,
    unpromised: Option<Violation>,
    known: Option<(KafkaFault, Violation)>,
    risk: Option<Violation>,
    judged: u64,
}

impl Finding {
    /// Counts one case that the check has evaluated.
    pub(super) fn judge(&mut self) {
        self.judged += 1;
    }

    /// Counts `count` cases that the check has evaluated.
    pub(super) fn judge_cases(&mut self, count: u64) {
        self.judged += count;
    }

    /// Returns whether the check has found a violation. A check stops evaluating events after its first violation.
    pub(super) fn is_violated(&self) -> bool {
        self.violated.is_some()
    }

    pub(super) fn violate(&mut self, ctx: CheckContext<'_>, place: Option<Place>, detail: String) {
        self.judged += 1;
        self.violated.get_or_insert_with(|| Violation::at(ctx.event, place, detail));
    }

    /// Records a violation that can be detected only at the end of the run.
    pub(super) fn violate_at_end(&mut self, place: Place, detail: String) {
        self.judged += 1;
        self.violated.get_or_insert(Violation { step: Step::NONE, by: None, place: Some(place), detail });
    }

    /// Retracts a violation that the event's process caused in `partition` at the same instant, because a disk fault explains the
    /// violation. The event for a disk fault is emitted after the events for its consequences.
    pub(super) fn forgive(&mut self, event: &Event, partition: TopicPartition) {
        let is_same = |found: &Violation| {
            found.by == Some((event.process, event.at)) && found.place.is_some_and(|place| place.partition == partition)
        };
        self.violated = self.violated.take().filter(|found| !is_same(found));
    }

    /// Adds the number of cases evaluated by another finding for the same check.
    pub(super) fn add(&mut self, other: &Self) {
        self.judged += other.judged;
    }

    /// Records a violation that the run's settings allow.
    pub(super) fn note_unpromised(&mut self, ctx: CheckContext<'_>, place: Place, detail: String) {
        self.unpromised.get_or_insert_with(|| Violation::at(ctx.event, Some(place), detail));
    }

    /// Records a violation, or a known Apache Kafka bug if `fault` is set.
    pub(super) fn violate_unless(
        &mut self,
        ctx: CheckContext<'_>,
        fault: Option<KafkaFault>,
        place: Option<Place>,
        detail: String,
    ) {
        match fault {
            Some(fault) => {
                self.judged += 1;
                self.known.get_or_insert_with(|| (fault, Violation::at(ctx.event, place, detail)));
            }
            None => self.violate(ctx, place, detail),
        }
    }

    /// Returns `promise`, or withdraws the guarantee if the only violation was one that the settings allow.
    pub(super) fn unless_beyond(&self, promise: ClaimPromise) -> ClaimPromise {
        if promise.made && self.violated.is_none() && self.unpromised.is_some() {
            return ClaimPromise::when(false, "every eligible replica had an unclean shutdown (KIP-966)");
        }
        promise
    }

    /// Records that the property holds at the end of the run but that one more failure would violate it.
    pub(super) fn warn(&mut self, place: Place, detail: String) {
        self.risk.get_or_insert(Violation { step: Step::NONE, by: None, place: Some(place), detail });
    }

    /// Returns the result of a check that covers both data partitions and the metadata log. The two have different guarantees. A
    /// violation in the metadata log takes precedence, because it causes the violations in data partitions.
    pub(super) fn result_with_metadata(mut self, metadata: Self, claim: &Claim, end: &RunEnd<'_>) -> CheckResult {
        if metadata.is_violated() {
            return metadata.result(claim, end.promises.quorum_keeps(), end);
        }
        self.add(&metadata);
        let promise = self.unless_beyond(end.promises.copies_are_kept());
        self.result(claim, promise, end)
    }

    /// Returns the check's result.
    ///
    /// If a property is violated but not guaranteed, the status is `not-promised` and the detail describes the violation, unless
    /// the scenario's expectation names the check. A violated advisory check has the status `violated` but does not fail the run.
    pub(super) fn result(self, claim: &Claim, promise: ClaimPromise, end: &RunEnd<'_>) -> CheckResult {
        let named = end.promises.named.contains(claim.name);
        let decides = named || (promise.made && !claim.advisory);
        let mut result = CheckResult {
            name: claim.name,
            status: Status::Ok,
            decides,
            step: None,
            place: None,
            detail: String::new(),
            known: None,
        };
        let (fault, known) = self.known.unzip();
        // If the expectation names the check, a violation counts even when a known Kafka bug caused it.
        let (violated, known) = if named { (self.violated.or(known), None) } else { (self.violated, known) };
        result.known = fault;
        // If the expectation names the check, a violation counts even when the settings allow it.
        let broken = if promise.made && !named { violated } else { violated.or(self.unpromised) };
        match broken {
            Some(evidence) if promise.made || named => {
                result.step = evidence.step.some();
                result.place = evidence.place;
                result.status = Status::Violated;
                result.detail = evidence.detail;
            }
            Some(evidence) => {
                result.step = evidence.step.some();
                result.place = evidence.place;
                result.status = Status::NotPromised;
                result.detail = format!("{}; in this run, {}", promise.reason, evidence.detail);
            }
            None if let (Some(fault), Some(evidence)) = (fault, known) => {
                result.step = evidence.step.some();
                result.place = evidence.place;
                result.status = Status::NotPromised;
                result.detail = format!("{fault}; in this run, {}", evidence.detail);
            }
            None if !promise.made && !named => {
                result.status = Status::NotPromised;
                promise.reason.clone_into(&mut result.detail);
            }
            None if self.judged == 0 => {
                result.status = Status::NotExercised;
                result.detail = claim.unexercised.to_owned();
            }
            None => match self.risk {
                Some(evidence) => {
                    result.status = Status::AtRisk;
                    result.place = evidence.place;
                    result.detail = evidence.detail;
                }
                None => result.detail = format!("{}: {}", claim.needs, self.judged),
            },
        }
        result
    }
}

impl Violation {
    fn at(event: &Event, place: Option<Place>, detail: String) -> Self {
        Self { step: event.step, by: Some((event.process, event.at)), place, detail }
    }
}

/// Whether a run's settings guarantee a property and, if not, the reason.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClaimPromise {
    pub(super) made: bool,
    /// The reason why the property is not guaranteed.
    pub(super) reason: &'static str,
}

impl ClaimPromise {
    pub(super) const MADE: Self = Self { made: true, reason: "" };

    /// Creates a guarantee that applies if `made` is true. Otherwise, `reason` explains why the guarantee does not apply.
    pub(super) fn when(made: bool, reason: &'static str) -> Self {
        Self { made, reason }
    }
}
