//! The typed reasons why a run did not pass.

use super::Allowance;
use crate::check::CheckResult;
use crate::ids::Step;
use crate::trial::batch::COUNTS;

pub(super) const FAULTS: &str = "faults";
pub(super) const SKIPPED: &str = "skipped";
pub(super) const LEADERLESS: &str = "leaderless";
pub(super) const TOPICS: &str = "topics";
pub(super) const RECORDS: &str = "records";
pub(super) const SERVICE: &str = "service";

/// The names that [`FailureReason::check`] can have in the verdict on a scenario, in addition to
/// the names of the checks.
pub const RULES: [&str; 7] = [COUNTS, FAULTS, SKIPPED, LEADERLESS, TOPICS, RECORDS, SERVICE];

macro_rules! failure_kinds {
    ($($(#[doc = $doc:literal])+ $variant:ident $name:literal,)*) => {
        /// Classifies a failure without the names and numbers that vary between runs.
        ///
        /// Two failures count as the same problem if they have the same check and the same kind.
        /// [`Batch::kinds`](crate::Batch::kinds) groups failures by this rule, and shrinking
        /// preserves both values. The wording of a failure affects neither grouping nor shrinking.
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum FailureKind {
            /// A check was violated. This variant holds the
            /// [`ViolationKind`](crate::check::ViolationKind), or the check's name if the check has
            /// only one kind of violation.
            Violation(String),
            /// A counter or a topic's record count differs from its expected value. This variant
            /// holds the name of the counter or the topic.
            WrongCount(String),
            /// A run lacks the evidence for the requirement that this variant holds. Only
            /// [`Batch::unexercised`](crate::Batch::unexercised) has this kind.
            MissingEvidence(String),
            $($(#[doc = $doc])+ $variant,)*
        }

        impl FailureKind {
            /// Returns the name of the kind, as it appears in JSON.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self {
                    Self::Violation(_) => "violation",
                    Self::WrongCount(_) => "wrong-count",
                    Self::MissingEvidence(_) => "missing-evidence",
                    $(Self::$variant => $name,)*
                }
            }

            /// Returns the kind with this name. Returns `None` for the kinds that hold a value.
            #[must_use]
            pub fn from_name(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$variant),)*
                    _ => None,
                }
            }
        }
    };
}

failure_kinds! {
    /// An input record has no output record.
    MissingOutput "missing-output",
    /// An input record has more than one output record.
    DuplicateOutput "duplicate-output",
    /// An output record matches no input record.
    UnexpectedOutput "unexpected-output",
    /// A topic that the scenario or the test names does not exist.
    UnknownTopic "unknown-topic",
    /// A service blocked its thread without yielding to the simulator.
    ServiceStuck "service-stuck",
    /// A service or one of its tasks panicked.
    ServicePanicked "service-panicked",
    /// A service returned an error.
    ServiceError "service-error",
    /// The run did not exercise the property under test, or a client neither produced nor consumed
    /// a record.
    NothingTested "nothing-tested",
    /// A violation that the scenario expects did not occur.
    MissingViolation "missing-violation",
    /// A fault never fired, or it fired when it could not affect the application.
    FaultNotFired "fault-not-fired",
    /// The target of a fault matched no process.
    FaultMissed "fault-missed",
    /// A fault names a consumer group that no client used.
    UnknownGroup "unknown-group",
    /// The scenario declares a service for which the test provides no function.
    ServiceWithoutFunction "service-without-function",
    /// The test provides a function for a service that the scenario does not declare, while faults
    /// target another service.
    UndeclaredService "undeclared-service",
    /// A consumer group moved past acknowledged records without receiving them.
    SkippedRecords "skipped-records",
    /// A partition has no leader at the end of the run although its replicas are up.
    NoLeader "no-leader",
    /// The last values of a topic's keys differ from the expected values.
    WrongValues "wrong-values",
    /// The final state of a service's dependency, such as a fake database, failed the test's check.
    WrongState "wrong-state",
    /// A write or a record waited longer than the test allows.
    TooSlow "too-slow",
    /// The application under test exited with an error, timed out or was interrupted.
    ApplicationFailed "application-failed",
    /// Only a part of the run or of the search could be evaluated.
    Incomplete "incomplete",
    /// A replayed session produced different events than its recording.
    ReplayDiverged "replay-diverged",
    /// The cluster rejected an admin command of the scenario.
    AdminRejected "admin-rejected",
    /// A quota names a client or a user that the scenario does not have.
    UnknownClient "unknown-client",
    /// The run cannot decide a property, for example because a partition has no live replica.
    Undecided "undecided",
}

impl FailureKind {
    /// Returns whether the failing run can be repeated for tracing or shrinking. A stuck service
    /// never releases its thread, so each repetition would leak another thread.
    #[doc(hidden)]
    pub fn can_be_rerun(&self) -> bool {
        !matches!(self, Self::ServiceStuck | Self::NothingTested)
    }

    /// Returns whether the failure is an error in the test rather than in the system under test.
    /// Shrinking such a failure would only produce a scenario that tests even less.
    #[must_use]
    pub fn is_error_in_test(&self) -> bool {
        matches!(
            self,
            Self::Undecided
                | Self::NothingTested
                | Self::MissingViolation
                | Self::FaultNotFired
                | Self::FaultMissed
                | Self::UnknownGroup
                | Self::AdminRejected
                | Self::UnknownClient
                | Self::ServiceWithoutFunction
                | Self::UndeclaredService
        )
    }
}

/// One reason why a run did not pass.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FailureReason {
    /// The name of the violated check, or of the rule that failed, such as `faults` or `skipped`.
    pub check: &'static str,
    pub kind: FailureKind,
    /// A clause for the result line.
    pub summary: String,
    /// A full description, which names the records involved.
    pub detail: String,
    /// The fault, group, service or topic that the failure concerns. The text is empty if the
    /// failure concerns the whole run.
    pub subject: String,
    /// The step at which to start looking for the cause.
    pub step: Option<Step>,
    /// Whether the failure contradicts a stated expectation. If no failure is binding, the result
    /// is `NO VERDICT`.
    pub is_binding: bool,
    /// Whether another seed may exercise what this run did not. A batch reports such a failure only
    /// if it occurs in every run.
    #[doc(hidden)]
    pub depends_on_seed: bool,
    pub(super) is_violated_check: bool,
}

impl FailureReason {
    /// Creates a binding failure whose summary is also its detail.
    #[must_use]
    pub fn new(check: &'static str, kind: FailureKind, summary: impl Into<String>) -> Self {
        let summary = summary.into();
        Self {
            check,
            kind,
            detail: summary.clone(),
            summary,
            subject: String::new(),
            step: None,
            is_binding: true,
            depends_on_seed: false,
            is_violated_check: false,
        }
    }

    pub(super) fn from_check(check: &CheckResult) -> Self {
        let kind = FailureKind::Violation(check.kind.map_or(check.name, |kind| kind.0).to_owned());
        let reason = Self::new(check.name, kind, super::describe_failure(check.name));
        Self { is_violated_check: true, ..reason.with_detail(check.detail.clone()).at(check.step) }
    }

    /// Returns whether the failure is the violation of a built-in or custom check.
    #[must_use]
    pub fn is_violated_check(&self) -> bool {
        self.is_violated_check
    }

    #[doc(hidden)]
    pub fn with_detail(self, detail: String) -> Self {
        Self { detail, ..self }
    }

    #[doc(hidden)]
    pub fn with_subject(self, subject: &str) -> Self {
        Self { subject: subject.to_owned(), ..self }
    }

    #[doc(hidden)]
    pub fn at(self, step: Option<Step>) -> Self {
        Self { step, ..self }
    }

    pub(super) fn depending_on_seed(self) -> Self {
        Self { depends_on_seed: true, ..self }
    }

    /// Returns the kind of problem that a test must allow to accept this failure, or `None` if the
    /// failure cannot be allowed.
    #[must_use]
    pub fn allowance(&self) -> Option<Allowance> {
        match (self.check, &self.kind) {
            _ if self.is_violated_check => None,
            (FAULTS, _) => Some(Allowance::Unused),
            (SERVICE | RECORDS, FailureKind::NothingTested) => Some(Allowance::Idle),
            (
                check,
                FailureKind::Violation(_) | FailureKind::SkippedRecords | FailureKind::NoLeader,
            ) => Allowance::from_stored_name(check),
            _ => None,
        }
    }
}
