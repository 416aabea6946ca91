//! One thing that went wrong in a run. A detector reports it, and the policy gives it its standing.

use super::key::{DOUBTS, RECORDS, SERVICE};
use super::{FailureKey, describe_failure};
use crate::check::{CheckResult, Harm, Subject, Violation};
use crate::ids::Step;
use tribunal_checks::internal::Debtor;

/// The effect of a [`Finding`] on the verdict, starting with the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Standing {
    /// Records were damaged, or a guarantee, a property or an expectation does not hold.
    Fails,
    /// Something looks wrong or was to be tested, but the run cannot decide it.
    Undecided,
    /// The scenario predicts the finding.
    Expected,
    /// The user allows the finding, or it damages no record.
    Allowed,
    /// The finding is a wait or another cost.
    Note,
}

impl Standing {
    /// Returns the standing as it appears in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Fails => "fails",
            Self::Undecided => "undecided",
            Self::Expected => "expected",
            Self::Allowed => "allowed",
            Self::Note => "note",
        }
    }

    /// Returns whether a run with such a finding can pass.
    #[must_use]
    pub fn is_accepted(self) -> bool {
        self >= Self::Expected
    }
}

/// One thing that went wrong in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    pub standing: Standing,
    pub harm: Harm,
    /// The check or rule that sets the standing, such as `acks-all-durable`, `lost` or `faults`.
    pub check: &'static str,
    /// All checks and rules that report the finding, starting with `check`.
    pub checks: Vec<&'static str>,
    /// See [`FailureKey::variety`].
    pub(super) variety: String,
    /// A clause for the result line.
    pub summary: String,
    /// A full description, which names the records involved.
    pub detail: String,
    /// The affected parts of the cluster.
    pub subject: Subject,
    /// The name of the fault, client, service or topic that the finding concerns, or an empty text.
    pub about: String,
    /// The number of affected records, or 0 if the finding is not measured in records.
    pub records: u64,
    /// The step at which to start looking for the cause.
    pub step: Option<Step>,
    /// The violation of a built-in check that sets the standing, or else one that shows the same
    /// damage.
    pub violation: Option<Violation>,
    /// Whether another seed may exercise what this run did not. A batch reports such a failure only
    /// if it occurs in every run.
    #[doc(hidden)]
    pub depends_on_seed: bool,
    pub(super) is_violated_check: bool,
    /// Whether the finding is a sign that the run tested less than intended, which may be deliberate.
    pub(super) is_doubt: bool,
    /// Whether the finding only counts damaged records, so that any other report of them says more.
    pub(super) is_count: bool,
    /// Whether compaction removed the records, or retention while the run waited for stuck work.
    pub(super) is_removal: bool,
    /// Whether allowing the harm accepts the finding. That is never enough for a violated check.
    pub(super) is_allowable: bool,
    /// The kind of process whose work is stuck.
    pub(super) debtor: Option<Debtor>,
    /// Whether the lost records were never committed, so that no check of the replicas covers them.
    pub(super) is_uncommitted: bool,
    /// Whether an unclean election caused the loss. An unexcused violation then shows other damage.
    pub(super) is_unclean: bool,
}

impl Finding {
    /// Creates a failure whose summary is also its detail. The harm of a violation is that of its
    /// check or rule.
    #[must_use]
    pub fn new(
        check: &'static str,
        key: impl Into<FailureKey>,
        summary: impl Into<String>,
    ) -> Self {
        let key: FailureKey = key.into();
        let named = Harm::from_stored_name(check);
        let (harm, is_allowable) = match key.harm {
            Harm::Inconsistent => (named.unwrap_or(Harm::from_check(check)), named.is_some()),
            Harm::NothingTested => (key.harm, matches!(check, SERVICE | RECORDS)),
            harm => (harm, harm.allow_name().is_some()),
        };
        let summary = summary.into();
        Self {
            standing: Standing::Fails,
            harm,
            check,
            checks: vec![check],
            variety: key.variety,
            detail: summary.clone(),
            summary,
            subject: Subject::default(),
            about: String::new(),
            records: 0,
            step: None,
            violation: None,
            depends_on_seed: false,
            is_violated_check: false,
            is_doubt: false,
            is_count: false,
            is_removal: false,
            is_allowable,
            debtor: None,
            is_uncommitted: false,
            is_unclean: false,
        }
    }

    /// Describes records that have suffered a harm, whether or not a check objects.
    pub(super) fn damage(harm: Harm, records: u64, summary: String) -> Self {
        let check = harm.allow_name().unwrap_or(RECORDS);
        Self { records, is_count: true, ..Self::new(check, harm, summary) }
    }

    /// Describes a sign that a run tested less than intended. Allowing `harm` dismisses it.
    pub(super) fn doubt(harm: Harm, summary: String) -> Self {
        Self { standing: Standing::Undecided, is_doubt: true, ..Self::new(DOUBTS, harm, summary) }
    }

    pub(super) fn from_violation(violation: &Violation) -> Self {
        let Violation { check, kind, subject, detail, step, .. } = violation;
        let harm = Harm::from_check(check);
        let duplicates = subject.offsets.as_ref().filter(|_| harm == Harm::Duplicated);
        Self {
            subject: subject.clone(),
            records: duplicates.map_or(0, |offsets| offsets.end.since(offsets.start)),
            violation: Some(violation.clone()),
            ..Self::violated(check, kind.0).with_detail(detail.clone()).at(*step)
        }
    }

    /// Describes a violated custom check, property or guarantee.
    pub(super) fn from_check(check: &CheckResult) -> Self {
        let kind = check.kind.map_or(check.name, |kind| kind.0);
        Self::violated(check.name, kind).with_detail(check.detail.clone()).at(check.step)
    }

    fn violated(check: &'static str, kind: &str) -> Self {
        Self {
            harm: Harm::from_check(check),
            is_violated_check: true,
            is_allowable: false,
            ..Self::new(check, FailureKey::violation(kind.to_owned()), describe_failure(check))
        }
    }

    #[must_use]
    pub fn key(&self) -> FailureKey {
        let harm = if self.is_violation() { Harm::Inconsistent } else { self.harm };
        FailureKey::new(harm, &self.variety)
    }

    /// Returns the `kind` of the finding in JSON.
    #[must_use]
    pub fn kind_name(&self) -> &'static str {
        if self.is_doubt { "doubt" } else { self.key().name() }
    }

    /// Returns whether the finding violates a check, a guarantee or a rule for applications.
    #[must_use]
    pub fn is_violation(&self) -> bool {
        !self.variety.is_empty() && !self.harm.is_unmet()
    }

    /// Returns whether the finding only counts damaged records, and says nothing about a rule of
    /// Kafka or a position of a group.
    #[doc(hidden)]
    #[must_use]
    pub fn is_count(&self) -> bool {
        self.is_count
    }

    /// Returns whether the finding is the violation of a built-in or custom check.
    #[must_use]
    pub fn is_violated_check(&self) -> bool {
        self.is_violated_check
    }

    /// Returns whether the finding is a flaw of the test instead of the system under test.
    #[must_use]
    pub fn is_about_test(&self) -> bool {
        self.is_doubt || self.harm.is_untested()
    }

    /// Returns whether the test itself is wrong, as with a fault that never fired.
    #[must_use]
    pub fn is_error_in_test(&self) -> bool {
        !self.is_doubt && self.harm.is_error_in_test()
    }

    /// Returns the harm that a user must allow to accept this finding, if that is possible.
    #[must_use]
    pub fn allowance(&self) -> Option<Harm> {
        self.harm.allowed_as().filter(|_| self.is_allowable)
    }

    #[doc(hidden)]
    pub fn with_detail(self, detail: String) -> Self {
        Self { detail, ..self }
    }

    #[doc(hidden)]
    pub fn about(self, name: &str) -> Self {
        Self { about: name.to_owned(), ..self }
    }

    #[doc(hidden)]
    pub fn at(self, step: Option<Step>) -> Self {
        Self { step, ..self }
    }

    pub(super) fn depending_on_seed(self) -> Self {
        Self { depends_on_seed: true, ..self }
    }
}
