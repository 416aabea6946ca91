//! Writes the last line of a result.
//!
//! Invariant: the line is true when it is read alone. It reports lost records first, it never
//! starts with `PASSED` if records were lost, and it names every check with an excused violation.

use super::{Allowance, FailureKind, FailureReason, Verdict, VerdictStatus};
use crate::check::{ExcuseReason, Violation};
use crate::event::counted;
use crate::event::keys::escaped;
use crate::trace::narration::join_names;

impl Verdict {
    /// Returns the result in one line. The line starts with `PASSED`, `FAILED` or `NO VERDICT`. If
    /// a run passed although it lost records, the line starts with `AS EXPECTED`, `LOSS ALLOWED` or
    /// `KNOWN BUG` instead.
    #[must_use]
    pub fn conclusion(&self) -> String {
        let (status, problems) = (self.status(), self.problems());
        let mut clauses = vec![match status {
            VerdictStatus::Passed => self.confirmed.join(", "),
            VerdictStatus::Failed => problems.join("; "),
            VerdictStatus::NoVerdict if self.failures.is_empty() && !self.doubts.is_empty() => {
                format!(
                    "nothing failed, but {}",
                    [problems.as_slice(), &self.doubts].concat().join("; ")
                )
            }
            VerdictStatus::NoVerdict => {
                let found = if problems.is_empty() { &self.confirmed } else { &problems };
                format!("{}, and {}", found.join("; "), self.non_fatal_reason)
            }
        }];
        clauses.extend(self.causes.iter().filter(|_| status != VerdictStatus::Passed).cloned());
        clauses.extend(self.excused_clause());
        let label = self
            .loss_label
            .or((self.lost_records > 0).then_some(LOSS_ALLOWED))
            .filter(|_| status == VerdictStatus::Passed);
        format!("{}: {}", label.unwrap_or(status.label()), escaped(clauses.join("; ").as_bytes()))
    }

    /// Returns the verdict under `--strict`, which fails a run for any failure, doubt or warning.
    #[must_use]
    pub fn strict(mut self) -> Self {
        let fail = |summary: String| FailureReason::new("strict", FailureKind::Incomplete, summary);
        self.failures.extend(self.doubts.iter().cloned().map(fail));
        // An unprotected loss and the violation of an advisory check are not failures, but no
        // expectation accepts them here.
        if self.failures.is_empty() && self.lacks_expectation && !self.problems().is_empty() {
            self.failures.push(fail(format!(
                "--strict does not accept this, because {}",
                self.non_fatal_reason
            )));
        }
        if self.failures.is_empty() && !self.warnings.is_empty() {
            self.failures.push(fail(format!(
                "the run has {}, which --strict does not accept",
                counted(self.warnings.len(), "warning")
            )));
        }
        self.failures.iter_mut().for_each(|failure| failure.is_binding = true);
        self
    }

    /// Returns the excused violations for each reason, starting with the known Kafka bugs.
    #[must_use]
    pub fn excused(&self) -> Vec<(ExcuseReason, Vec<&Violation>)> {
        let mut by_reason = std::collections::BTreeMap::<_, Vec<_>>::new();
        for violation in
            self.violations.iter().filter(|violation| !self.listed_checks.contains(violation.check))
        {
            if let Some(excuse) = &violation.excuse {
                by_reason.entry(excuse.reason).or_default().push(violation);
            }
        }
        by_reason.into_iter().collect()
    }

    /// Returns a clause such as
    /// `2 violations were excused: no-duplicates (retry-without-idempotence)`.
    fn excused_clause(&self) -> Option<String> {
        let (mut count, mut groups) = (0, Vec::new());
        for (reason, violations) in self.excused() {
            count += violations.len();
            let mut checks: Vec<&str> =
                violations.iter().map(|violation| violation.check).collect();
            checks.dedup();
            let prefix = if reason.known_bug().is_some() { "known in Kafka: " } else { "" };
            groups.push(format!("{} ({prefix}{})", join_names(&checks), reason.name()));
        }
        let verb = if count == 1 { "was" } else { "were" };
        (count > 0).then(|| {
            format!("{} {verb} excused: {}", counted(count, "violation"), groups.join(", "))
        })
    }

    /// Returns one clause for each failure. Violated checks share a clause, and a data loss comes
    /// first.
    fn problems(&self) -> Vec<String> {
        let is_reported = |failure: &FailureReason| failure.allowance() == Some(Allowance::Lost);
        let lost =
            lost_clause(self.lost_records).filter(|_| !self.failures.iter().any(is_reported));
        let (violations, others): (Vec<_>, Vec<_>) =
            self.failures.iter().partition(|failure| failure.is_violated_check);
        let mut checks: Vec<&str> = violations.iter().map(|failure| failure.check).collect();
        // Without an expectation, nothing says that the violation of an advisory check is
        // acceptable.
        for violation in self
            .violations
            .iter()
            .filter(|violation| self.lacks_expectation && violation.excuse.is_none())
        {
            if !checks.contains(&violation.check) {
                checks.push(violation.check);
            }
        }
        let violated = (!checks.is_empty())
            .then(|| format!("{} violated {}", self.subject, check_names(&checks)));
        let mut clauses: Vec<String> = lost
            .into_iter()
            .chain(violated)
            .chain(others.iter().map(|it| it.summary.clone()))
            .collect();
        clauses.dedup();
        clauses
    }
}

/// The label of a passing result whose configuration does not guarantee the lost records.
pub(super) const LOSS_ALLOWED: &str = "LOSS ALLOWED";

/// Returns a phrase such as `the check converges` or `the checks converges and healthy`.
pub(super) fn check_names<T: AsRef<str>>(names: &[T]) -> String {
    format!("the {} {}", if names.len() == 1 { "check" } else { "checks" }, join_names(names))
}

pub(super) fn lost_clause(records: u64) -> Option<String> {
    match records {
        0 => None,
        1 => Some("1 acknowledged record was lost".to_owned()),
        count => Some(format!("{count} acknowledged records were lost")),
    }
}
