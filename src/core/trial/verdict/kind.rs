//! The names of the rules, and the ways in which a check or a rule can fail.

use crate::check::CheckId;
use crate::trial::batch::COUNTS;

pub(super) const FAULTS: &str = "faults";
pub(super) const SKIPPED: &str = "skipped";
pub(super) const LEADERLESS: &str = "leaderless";
pub(super) const STUCK: &str = "stuck";
pub(super) const TOPICS: &str = "topics";
pub(super) const RECORDS: &str = "records";
pub(super) const SERVICE: &str = "service";
pub(super) const DOUBTS: &str = "doubts";
pub(super) const RECOVERY_COMPLETES: &str = CheckId::RecoveryCompletes.name();

/// The names that [`Finding::check`](super::Finding::check) can have in a failure of a scenario, in
/// addition to the names of the checks. A rule about a harm has the name that allows that harm.
pub const RULES: [&str; 12] = [
    COUNTS,
    FAULTS,
    "lost",
    SKIPPED,
    "duplicates",
    "reordered",
    "scattered",
    STUCK,
    LEADERLESS,
    TOPICS,
    RECORDS,
    SERVICE,
];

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
    /// Records have suffered the harm that the rule names.
    Damage "damage",
    /// Unread records were compacted, or expired while the recovery phase waited for stuck work.
    Removed "removed",
    /// Work is stuck, as it would be in Kafka.
    Stuck "stuck",
    /// The run has tested less than intended, which may be deliberate.
    Doubt "doubt",
    /// A fault that never ends blocks some work, so the run cannot show that it would recover.
    Blocked "blocked",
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
    /// Returns whether the system under test has misbehaved in the way that the check or rule names.
    pub(super) fn is_harm(&self) -> bool {
        matches!(
            self,
            Self::Violation(_)
                | Self::Damage
                | Self::Removed
                | Self::Stuck
                | Self::SkippedRecords
                | Self::NoLeader
        )
    }

    /// Returns whether such a finding leaves a run without a verdict instead of failing it.
    pub(super) fn is_doubt(&self) -> bool {
        matches!(self, Self::Doubt | Self::Blocked)
    }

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
