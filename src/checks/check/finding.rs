//! Collects the findings of a check and converts them into the check's result.
//!
//! Invariant: only the first violation is kept, because later violations are usually consequences of the first.

use super::list::RunEnd;
use super::{CheckInfo, CheckResult, KnownKafkaBug, LogPosition, Status, ViolationKind};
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
    source: Option<(ProcessId, Instant)>,
    location: Option<LogPosition>,
    detail: String,
    earlier_step: Option<Step>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Finding {
    violation: Option<Violation>,
    allowed_violation: Option<Violation>,
    known_bug: Option<(KnownKafkaBug, Violation)>,
    risk: Option<(LogPosition, String)>,
    cases: u64,
}

impl Finding {
    /// Counts one case that the check has evaluated.
    pub(super) fn count_case(&mut self) {
        self.cases += 1;
    }

    /// Adds `count` to the number of cases that the check has evaluated.
    pub(super) fn count_cases(&mut self, count: u64) {
        self.cases += count;
    }

    /// Returns whether the check has found a violation. A check stops evaluating events after its first violation.
    pub(super) fn is_violated(&self) -> bool {
        self.violation.is_some()
    }

    pub(super) fn violate(&mut self, ctx: CheckContext<'_>, kind: ViolationKind, location: Option<LogPosition>, detail: String) {
        self.add_violation(Violation::at(ctx.event, kind, location, detail));
    }

    pub(super) fn add_violation(&mut self, violation: Violation) {
        self.cases += 1;
        self.violation.get_or_insert(violation);
    }

    /// Stores a violation that can be detected only at the end of the run.
    pub(super) fn violate_at_end(&mut self, kind: ViolationKind, location: LogPosition, detail: String) {
        self.add_violation(Violation::at_end(kind, Some(location), detail));
    }

    /// Retracts a violation that turns out to be caused by a disk fault. The violation must involve `partition` and have the same
    /// process and time as `event`. Retraction is needed because a disk fault appears in the trace only after its consequences.
    pub(super) fn retract(&mut self, event: &Event, partition: TopicPartition) {
        let is_same = |found: &Violation| {
            found.source == Some((event.process, event.at))
                && found.location.is_some_and(|location| location.partition == partition)
        };
        self.violation = self.violation.take().filter(|found| !is_same(found));
    }

    /// Adds the case count from another `Finding` of the same check.
    pub(super) fn add(&mut self, other: &Self) {
        self.cases += other.cases;
    }

    /// Stores a violation that the run's settings allow.
    pub(super) fn note_allowed(&mut self, ctx: CheckContext<'_>, kind: ViolationKind, location: LogPosition, detail: String) {
        self.add_allowed(Violation::at(ctx.event, kind, Some(location), detail));
    }

    pub(super) fn add_allowed(&mut self, violation: Violation) {
        self.allowed_violation.get_or_insert(violation);
    }

    /// Stores a violation, or a known Apache Kafka bug if `bug` is set.
    pub(super) fn violate_unless_known_bug(
        &mut self,
        ctx: CheckContext<'_>,
        bug: Option<KnownKafkaBug>,
        kind: ViolationKind,
        location: Option<LogPosition>,
        detail: String,
    ) {
        self.add_unless_known_bug(bug, Violation::at(ctx.event, kind, location, detail));
    }

    /// Like [`Finding::violate_unless_known_bug`], but takes a violation that need not belong to the current event.
    pub(super) fn add_unless_known_bug(&mut self, bug: Option<KnownKafkaBug>, violation: Violation) {
        match bug {
            Some(bug) => {
                self.cases += 1;
                self.known_bug.get_or_insert((bug, violation));
            }
            None => self.add_violation(violation),
        }
    }

    /// Returns `guarantee` unchanged, unless the only violation was one that the settings allow. After such a violation, the returned
    /// value marks the guarantee as not applicable.
    pub(super) fn effective_guarantee(&self, guarantee: CheckGuarantee) -> CheckGuarantee {
        if guarantee.applies && self.violation.is_none() && self.allowed_violation.is_some() {
            return CheckGuarantee::when(false, "every eligible replica had an unclean shutdown (KIP-966)");
        }
        guarantee
    }

    /// Marks the property as at risk, meaning that it holds at the end of the run but one more failure would violate it.
    pub(super) fn warn(&mut self, location: LogPosition, detail: String) {
        self.risk.get_or_insert((location, detail));
    }

    /// Returns the result of a check that covers both data partitions and the metadata log. Data partitions and the metadata log
    /// have different guarantees. A violation in the metadata log takes precedence, because it causes the violations in data
    /// partitions.
    pub(super) fn result_with_metadata(mut self, metadata: Self, info: &CheckInfo, end: &RunEnd<'_>) -> CheckResult {
        if metadata.is_violated() {
            return metadata.result(info, end.guarantees.quorum_durability(), end);
        }
        self.add(&metadata);
        let guarantee = self.effective_guarantee(end.guarantees.isr_durability());
        self.result(info, guarantee, end)
    }

    /// Returns the check's result.
    ///
    /// If a property is violated but not guaranteed, the status is `not-promised` and the detail describes the violation. This rule
    /// does not apply if the scenario's expectation names the check. A violated advisory check has the status `violation` but does
    /// not fail the run.
    pub(super) fn result(self, info: &CheckInfo, guarantee: CheckGuarantee, end: &RunEnd<'_>) -> CheckResult {
        let is_required = end.guarantees.named.contains(info.name);
        let affects_verdict = is_required || (guarantee.applies && !info.advisory);
        let mut result = CheckResult {
            name: info.name,
            status: Status::Ok,
            decides: affects_verdict,
            step: None,
            place: None,
            detail: String::new(),
            known: None,
            kind: None,
            earlier_step: None,
        };
        let (bug, known_bug) = self.known_bug.unzip();
        // If the expectation names the check, a violation counts even when a known Kafka bug caused it.
        let (violation, known_bug) = if is_required { (self.violation.or(known_bug), None) } else { (self.violation, known_bug) };
        result.known = bug;
        // If the expectation names the check, a violation counts even when the settings allow it.
        let broken = if guarantee.applies && !is_required { violation } else { violation.or(self.allowed_violation) };
        match broken {
            Some(evidence) if guarantee.applies || is_required => {
                evidence.copy_to(&mut result);
                result.status = Status::Violated;
                result.detail = evidence.detail;
            }
            Some(evidence) => {
                evidence.copy_to(&mut result);
                result.status = Status::NotPromised;
                result.detail = format!("{}; in this run, {}", guarantee.reason, evidence.detail);
            }
            None if let (Some(bug), Some(evidence)) = (bug, known_bug) => {
                evidence.copy_to(&mut result);
                result.status = Status::NotPromised;
                result.detail = format!("{bug}; in this run, {}", evidence.detail);
            }
            None if !guarantee.applies && !is_required => {
                result.status = Status::NotPromised;
                guarantee.reason.clone_into(&mut result.detail);
            }
            None if self.cases == 0 => {
                result.status = Status::NotExercised;
                result.detail = info.unexercised.to_owned();
            }
            None => match self.risk {
                Some((location, detail)) => {
                    result.status = Status::AtRisk;
                    result.place = Some(location);
                    result.detail = detail;
                }
                None => result.detail = format!("{}: {}", info.needs, self.cases),
            },
        }
        // The detail may quote group IDs and transactional IDs, which can contain any character.
        result.detail = one_line(result.detail).into_owned();
        result
    }
}

impl Violation {
    pub(super) fn at(event: &Event, kind: ViolationKind, location: Option<LogPosition>, detail: String) -> Self {
        Self { kind, step: event.step, source: Some((event.process, event.at)), location, detail, earlier_step: None }
    }

    /// Creates a violation that is found at the end of the run.
    pub(super) fn at_end(kind: ViolationKind, location: Option<LogPosition>, detail: String) -> Self {
        Self::at_step(Step::NONE, kind, location, detail)
    }

    /// Creates a violation that occurred at an earlier step than the step at which it is found.
    pub(super) fn at_step(step: Step, kind: ViolationKind, location: Option<LogPosition>, detail: String) -> Self {
        Self { kind, step, source: None, location, detail, earlier_step: None }
    }

    /// Stores the earlier step that this violation contradicts or results from.
    pub(super) fn after(self, earlier_step: impl Into<Option<Step>>) -> Self {
        Self { earlier_step: earlier_step.into(), ..self }
    }

    /// Copies the violation's kind, steps and location to `result`.
    fn copy_to(&self, result: &mut CheckResult) {
        result.kind = Some(self.kind);
        result.step = self.step.to_option();
        result.earlier_step = self.earlier_step;
        result.place = self.location;
    }
}

/// Whether a run's settings guarantee a property and, if not, the reason.
#[derive(Clone, Copy, Debug)]
pub(super) struct CheckGuarantee {
    pub(super) applies: bool,
    /// The reason why the property is not guaranteed.
    pub(super) reason: &'static str,
}

impl CheckGuarantee {
    pub(super) const APPLIES: Self = Self { applies: true, reason: "" };

    /// Creates a guarantee that applies if `applies` is true. Otherwise, `reason` explains why the guarantee does not apply.
    pub(super) fn when(applies: bool, reason: &'static str) -> Self {
        Self { applies, reason }
    }
}
