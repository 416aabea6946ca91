//! The names of the rules, and the key that identifies a failure across runs.

use crate::check::{CheckId, Harm};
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

/// Identifies a failure of a check or a rule, without the names and numbers that vary between runs.
///
/// [`Batch::kinds`](crate::Batch::kinds) groups failures by their check and their key, and shrinking
/// preserves both. The wording of a failure affects neither.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FailureKey {
    /// The harm, which is [`Harm::Inconsistent`] for the violation of any check.
    pub harm: Harm,
    /// The [`ViolationKind`](crate::check::ViolationKind), the counter with a wrong count or the
    /// requirement that lacks evidence. The text is empty for any other harm.
    pub variety: String,
}

impl From<Harm> for FailureKey {
    fn from(harm: Harm) -> Self {
        Self::new(harm, "")
    }
}

impl FailureKey {
    #[must_use]
    pub fn new(harm: Harm, variety: impl Into<String>) -> Self {
        Self { harm, variety: variety.into() }
    }

    #[must_use]
    pub fn violation(kind: impl Into<String>) -> Self {
        Self::new(Harm::Inconsistent, kind)
    }

    #[must_use]
    pub fn is_violation(&self) -> bool {
        self.harm == Harm::Inconsistent
    }

    /// Returns the `kind` of the failure in JSON.
    #[must_use]
    pub fn name(&self) -> &'static str {
        if self.is_violation() { "violation" } else { self.harm.failure_name() }
    }

    /// Returns the key with this [`FailureKey::name`], or `None` for an unknown name.
    #[must_use]
    pub fn from_name(name: &str, variety: String) -> Option<Self> {
        let mut keys = Harm::ALL.iter().map(|harm| Self::from(*harm));
        Some(Self { variety, ..keys.find(|key| key.name() == name)? })
    }

    /// Returns whether the failing run can be repeated for tracing or shrinking. A stuck service
    /// never releases its thread, so each repetition would leak another thread.
    #[doc(hidden)]
    pub fn can_be_rerun(&self) -> bool {
        !matches!(self.harm, Harm::ServiceStuck | Harm::NothingTested)
    }
}
