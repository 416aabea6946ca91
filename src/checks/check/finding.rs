//! Collects the findings of a check and converts them into the check's result.
//!
//! Invariant: only the first violation is kept, because later violations are usually consequences of the first.

use super::list::RunEnd;
use super::{CheckResult, Claim, KafkaFault, Place, Status, ViolationKind};
use tribunal_model::event::Event;
use tribunal_model::event::keys::one_line;
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

/// The event that is being evaluated, together with the names of the run's topics and clients.
#[derive(Clone, Copy)]
pub(super) struct CheckContext<'a> {
    pub(super) event: &'a Event,
    pub(super) names: &'a Names,
}

#[derive(Clone, Debug)]
pub(super) struct Violation {
    kind: ViolationKind,
    step: Step,
    /// The process and time of the violating event, or `None` for a violation found at the end of the run.
    by: Option<(ProcessId, Instant)>,
    place: Option<Place>,
    detail: String,
    earlier_step: Option<Step>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Finding {
    violated: Option<Violation>,
    unpromised: Option<Violation>,
    known: Option<(KafkaFault, Violation)>,
    risk: Option<(Place, String)>,
    judged: u64,
}

impl Finding {
    /// Counts one case that the check has evaluated.
    pub(super) fn judge(&mut self) {
        self.judged += 1;
    }

    /// Adds `count` to the number of cases that the check has evaluated.
    pub(super) fn judge_cases(&mut self, count: u64) {
        self.judged += count;
    }

    /// Returns whether the check has found a violation. A check stops evaluating events after its first violation.
    pub(super) fn is_violated(&self) -> bool {
        self.violated.is_some()
    }

    pub(super) fn violate(&mut self, ctx: CheckContext<'_>, kind: ViolationKind, place: Option<Place>, detail: String) {
        self.add_violation(Violation::at(ctx.event, kind, place, detail));
    }

    pub(super) fn add_violation(&mut self, violation: Violation) {
        self.judged += 1;
        self.violated.get_or_insert(violation);
    }

    /// Stores a violation that can be detected only at the end of the run.
    pub(super) fn violate_at_end(&mut self, kind: ViolationKind, place: Place, detail: String) {
        self.add_violation(Violation::at_end(kind, Some(place), detail));
    }

    /// Retracts a violation that turns out to be caused by a disk fault. The violation must involve `partition` and have the same
    /// process and time as `event`. Retraction is needed because a disk fault appears in the trace only after its consequences.
    pub(super) fn forgive(&mut self, event: &Event, partition: TopicPartition) {
        let is_same = |found: &Violation| {
            found.by == Some((event.process, event.at)) && found.place.is_some_and(|place| place.partition == partition)
        };
        self.violated = self.violated.take().filter(|found| !is_same(found));
    }

    /// Adds the case count from another `Finding` of the same check.
    pub(super) fn add(&mut self, other: &Self) {
        self.judged += other.judged;
    }

    /// Stores a violation that the run's settings allow.
    pub(super) fn note_unpromised(&mut self, ctx: CheckContext<'_>, kind: ViolationKind, place: Place, detail: String) {
        self.add_unpromised(Violation::at(ctx.event, kind, Some(place), detail));
    }

    pub(super) fn add_unpromised(&mut self, violation: Violation) {
        self.unpromised.get_or_insert(violation);
    }

    /// Stores a violation, or a known Apache Kafka bug if `fault` is set.
    pub(super) fn violate_unless(
        &mut self,
        ctx: CheckContext<'_>,
        fault: Option<KafkaFault>,
        kind: ViolationKind,
        place: Option<Place>,
        detail: String,
    ) {
        self.add_unless(fault, Violation::at(ctx.event, kind, place, detail));
    }

    /// Like [`Finding::violate_unless`], but takes a violation that need not belong to the current event.
    pub(super) fn add_unless(&mut self, fault: Option<KafkaFault>, violation: Violation) {
        match fault {
            Some(fault) => {
                self.judged += 1;
                self.known.get_or_insert((fault, violation));
            }
            None => self.add_violation(violation),
        }
    }

    /// Returns `promise` unchanged, unless the only violation was one that the settings allow. After such a violation, the returned
    /// value marks the guarantee as not applicable.
    pub(super) fn unless_beyond(&self, promise: ClaimPromise) -> ClaimPromise {
        if promise.made && self.violated.is_none() && self.unpromised.is_some() {
            return ClaimPromise::when(false, "every eligible replica had an unclean shutdown (KIP-966)");
        }
        promise
    }

    /// Marks the property as at risk, meaning that it holds at the end of the run but one more failure would violate it.
    pub(super) fn warn(&mut self, place: Place, detail: String) {
        self.risk.get_or_insert((place, detail));
    }

    /// Returns the result of a check that covers both data partitions and the metadata log. Data partitions and the metadata log
    /// have different guarantees. A violation in the metadata log takes precedence, because it causes the violations in data
    /// partitions.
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
    /// If a property is violated but not guaranteed, the status is `not-promised` and the detail describes the violation. This rule
    /// does not apply if the scenario's expectation names the check. A violated advisory check has the status `violated` but does
    /// not fail the run.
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
            kind: None,
            earlier_step: None,
        };
        let (fault, known) = self.known.unzip();
        // If the expectation names the check, a violation counts even when a known Kafka bug caused it.
        let (violated, known) = if named { (self.violated.or(known), None) } else { (self.violated, known) };
        result.known = fault;
        // If the expectation names the check, a violation counts even when the settings allow it.
        let broken = if promise.made && !named { violated } else { violated.or(self.unpromised) };
        match broken {
            Some(evidence) if promise.made || named => {
                evidence.copy_to(&mut result);
                result.status = Status::Violated;
                result.detail = evidence.detail;
            }
            Some(evidence) => {
                evidence.copy_to(&mut result);
                result.status = Status::NotPromised;
                result.detail = format!("{}; in this run, {}", promise.reason, evidence.detail);
            }
            None if let (Some(fault), Some(evidence)) = (fault, known) => {
                evidence.copy_to(&mut result);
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
                Some((place, detail)) => {
                    result.status = Status::AtRisk;
                    result.place = Some(place);
                    result.detail = detail;
                }
                None => result.detail = format!("{}: {}", claim.needs, self.judged),
            },
        }
        // The detail may quote group IDs and transactional IDs, which can contain any character.
        result.detail = one_line(result.detail).into_owned();
        result
    }
}

impl Violation {
    pub(super) fn at(event: &Event, kind: ViolationKind, place: Option<Place>, detail: String) -> Self {
        Self { kind, step: event.step, by: Some((event.process, event.at)), place, detail, earlier_step: None }
    }

    /// Creates a violation that is found at the end of the run.
    pub(super) fn at_end(kind: ViolationKind, place: Option<Place>, detail: String) -> Self {
        Self::at_step(Step::NONE, kind, place, detail)
    }

    /// Creates a violation that occurred at an earlier step than the step at which it is found.
    pub(super) fn at_step(step: Step, kind: ViolationKind, place: Option<Place>, detail: String) -> Self {
        Self { kind, step, by: None, place, detail, earlier_step: None }
    }

    /// Stores the earlier step that this violation contradicts or results from.
    pub(super) fn after(self, earlier_step: impl Into<Option<Step>>) -> Self {
        Self { earlier_step: earlier_step.into(), ..self }
    }

    /// Copies the violation's kind, steps and location to `result`.
    fn copy_to(&self, result: &mut CheckResult) {
        result.kind = Some(self.kind);
        result.step = self.step.some();
        result.earlier_step = self.earlier_step;
        result.place = self.place;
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
