//! Decides whether an audit passes.
//!
//! Invariant: an audit fails only for damage that follows from the user's files, and it passes only
//! if those files were understood and every failure was tested.

use tribunal_core::VerdictStatus;

use super::{Audit, Failure, Finding};
use crate::audit::damage::is_severe;
use tribunal_core::check::Harm;

/// What fails an audit, apart from a cluster that cannot work or does not recover. The default
/// forbids the loss of data in every failure that Kafka is designed to survive.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    /// The damage that the user forbids instead of the loss of data.
    pub fail_on: Vec<Harm>,
    /// The failures that the user has named, for which all forbidden damage counts.
    pub named: Vec<Failure>,
    /// Whether an incomplete audit fails.
    pub is_strict: bool,
}

impl Policy {
    /// Returns whether a failure affects the verdict.
    pub(super) fn covers(&self, failure: Failure) -> bool {
        // Kafka does not guarantee durability if all machines lose power.
        failure != Failure::PowerLoss || !self.fail_on.is_empty() || self.named.contains(&failure)
    }

    /// Returns whether a finding can affect the verdict.
    pub(super) fn counts(&self, finding: &Finding) -> bool {
        // Two crashes may stop a cluster with three replicas, but must not destroy its records.
        let is_expected = finding.failure == Failure::Overlapping
            && !self.named.contains(&Failure::Overlapping)
            && !(is_severe(finding.damage));
        self.covers(finding.failure) && !is_expected
    }

    fn forbids(&self, finding: &Finding) -> bool {
        let is_forbidden = match finding.damage {
            Harm::Stalled => true,
            damage if self.fail_on.is_empty() => matches!(damage, Harm::Lost | Harm::Skipped),
            damage => self.fail_on.contains(&damage),
        };
        is_forbidden && self.counts(finding)
    }

    /// Returns whether a finding gets a number and a fix. Damage that a fully replicated cluster
    /// has too is a problem only if it is forbidden.
    pub(super) fn is_problem(&self, finding: &Finding) -> bool {
        !finding.is_normal || self.forbids(finding)
    }
}

impl Audit {
    #[must_use]
    pub fn status(&self) -> VerdictStatus {
        if self.has_failed() || (self.policy.is_strict && !self.is_complete()) {
            VerdictStatus::Failed
        } else if self.is_complete() {
            VerdictStatus::Passed
        } else {
            VerdictStatus::NoVerdict
        }
    }

    /// Returns whether the configuration cannot work, or has caused forbidden damage.
    pub(super) fn has_failed(&self) -> bool {
        let fails = |finding: &Finding| self.policy.forbids(finding) && !finding.is_unconfirmed;
        !self.defects.is_empty() || self.findings.iter().any(fails)
    }

    /// Returns whether a run that affects the verdict has lost or skipped a record.
    pub(super) fn can_lose_data(&self) -> bool {
        self.findings.iter().any(|finding| {
            matches!(finding.damage, Harm::Lost | Harm::Skipped) && self.policy.counts(finding)
        })
    }

    /// Returns whether the audit tested at least one failure, and whether every run tested its
    /// failure.
    pub(super) fn is_tested(&self) -> bool {
        let rows = || self.rows.iter().filter(|row| self.policy.covers(row.failure));
        rows().any(|row| row.failure != Failure::None && row.tested() > 0)
            && rows().all(|row| row.tested() == row.runs.len())
    }

    /// Returns whether the files describe the cluster, all of them were understood, and every
    /// failure was tested.
    pub(super) fn is_complete(&self) -> bool {
        self.gaps.is_empty() && self.is_tested()
    }
}
