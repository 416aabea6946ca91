//! The result of a required guarantee in one run. Saved traces contain its encoding.

use super::examination::{Breach, Examination, Test};
use super::{Guarantee, Parameter, Stress};
use crate::check::{CheckResult, Evidence, Harm, Objection, Status, ViolationKind};
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::{Field, record_fields, tagged_enum};
use tribunal_model::event::keys::one_line;
use tribunal_model::ids::Step;
use tribunal_model::time::Duration;

/// The variants are ordered from the worst to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GuaranteeStatus {
    Violated,
    /// The topic does not exist, or a partition cannot be read.
    Undecided,
    NotTested,
    Holds,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GuaranteeResult {
    pub guarantee: Guarantee,
    name: StaticText,
    /// The guarantee and its subject, in the syntax of `--require`.
    pub requirement: String,
    pub status: GuaranteeStatus,
    /// The violation or the missing evidence, which can explain [`GuaranteeResult::lacks_fault`].
    pub detail: String,
    kind: StaticText,
    pub harm: Harm,
    /// The group or the consumer that the violation concerns.
    pub reader: Option<String>,
    /// The step at which the guarantee became false, if one event shows that.
    pub step: Option<Step>,
    pub evidence: Evidence,
    pub cases: u64,
    /// The number of events of the guarantee's [`Stress`].
    pub stress: u64,
    /// The largest error of any wall clock.
    pub clock_error: Duration,
    /// Whether the guarantee needs a fault and none has reached its records, or whether a scripted
    /// fault or command has met no record.
    pub lacks_fault: bool,
    /// The related things that a pass says nothing about.
    pub limits: Vec<String>,
}

impl GuaranteeResult {
    pub(super) fn new(test: Test<'_>, mut found: Examination) -> Self {
        let Test { run, required } = test;
        let mut result = Self {
            guarantee: required.guarantee,
            name: StaticText(required.name),
            requirement: required.to_string(),
            status: GuaranteeStatus::Holds,
            detail: String::new(),
            kind: StaticText(""),
            harm: Harm::Inconsistent,
            reader: found.reader.take(),
            step: None,
            evidence: Evidence::default(),
            cases: found.cases as u64,
            stress: found.stress as u64,
            clock_error: run.clock_error(),
            lacks_fault: !found.has_fault && required.guarantee.info().stress != Stress::Cleanup,
            limits: Vec::new(),
        };
        let obstacle = run.queries().log.lock().obstacle.take();
        if let Some(obstacle) = obstacle {
            result.status = GuaranteeStatus::Undecided;
            result.detail = obstacle;
        } else if let Some(breach) = found.breach {
            result.add_breach(test, breach);
        } else if let Some(reason) = found.undecided {
            result.status = GuaranteeStatus::Undecided;
            result.detail = reason;
        } else if found.cases == 0 {
            result.status = GuaranteeStatus::NotTested;
            result.detail = found
                .missing
                .pop()
                .unwrap_or_else(|| "no record was sent; add a producer".to_owned());
        } else {
            let parts =
                found.missing.iter().map(|it| format!("a part of {required}, because {it}"));
            result.limits = parts.chain(found.limits).collect();
            if required.guarantee.info().stress != Stress::Cleanup
                && let Some(reason) = run.idle_addition()
            {
                result.lacks_fault = true;
                result.detail = reason;
            }
        }
        result.detail = one_line(result.detail).into_owned();
        result
    }

    fn add_breach(&mut self, test: Test<'_>, Breach { kind, detail, records, events }: Breach) {
        let is_about_log = matches!(self.guarantee, Guarantee::StoredOnce | Guarantee::OrderPerKey);
        let fate = match kind.harm {
            Harm::Duplicated if is_about_log => Some(Objection::Duplicated),
            Harm::Reordered if is_about_log => Some(Objection::Reordered),
            _ => None,
        };
        self.step = match (records.first(), kind.harm) {
            (None, _) => events.last().copied(),
            (Some(_), Harm::Lost | Harm::Skipped) => None,
            (Some(first), Harm::Inconsistent) => test.run.cleanup_step(first),
            (Some(first), _) => Some(first.step),
        };
        self.evidence = test.run.evidence(self.name(), (&records, &events), fate);
        self.status = GuaranteeStatus::Violated;
        self.detail = detail;
        self.kind = StaticText(kind.name);
        self.harm = kind.harm;
    }

    /// Returns the name that a failure shows.
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.name.0
    }

    /// Returns the value with which the requirement narrows the guarantee.
    #[must_use]
    pub fn parameter(&self, parameter: Parameter) -> Option<&str> {
        self.requirement
            .split(',')
            .find_map(|it| it.strip_prefix(parameter.key())?.strip_prefix('='))
    }

    #[must_use]
    pub fn to_check(&self) -> CheckResult {
        match self.status {
            GuaranteeStatus::Violated => CheckResult {
                step: self.step,
                kind: Some(ViolationKind(self.kind.0)),
                place: self.evidence.subjects().next().and_then(|subject| subject.position()),
                ..CheckResult::new(self.name(), Status::Violated, &self.detail)
            },
            GuaranteeStatus::Holds => {
                CheckResult::new(self.name(), Status::Ok, format!("cases: {}", self.cases))
            }
            _ => CheckResult::new(self.name(), Status::NotExercised, &self.detail),
        }
    }
}

/// A name that must be static. A trace can come from a test with other names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct StaticText(&'static str);

impl Field for StaticText {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.to_owned().put(out);
    }

    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(Self(String::take(input)?.leak()))
    }
}

tagged_enum!(GuaranteeStatus { 0 Violated, 1 Undecided, 2 NotTested, 3 Holds });
record_fields!(GuaranteeResult {
    guarantee,
    name,
    requirement,
    status,
    detail,
    kind,
    harm,
    reader,
    step,
    evidence,
    cases,
    stress,
    clock_error,
    lacks_fault,
    limits
});
