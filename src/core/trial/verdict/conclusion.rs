//! Writes the last line of a result.
//!
//! Invariant: the line is true when it is read alone. It begins with what decides the verdict, it
//! never starts with `PASSED` if records were lost, and it names all allowed damage.

use super::findings::damage_phrase;
use super::{Allowance, FailureKind, FailureReason, Finding, Standing, Verdict, VerdictStatus};
use crate::check::{ExcuseReason, Harm, Violation};
use crate::event::counted;
use crate::event::keys::escaped;
use crate::trace::narration::join_names;

impl Verdict {
    /// Returns the result in one line. The line starts with `PASSED`, `FAILED` or `NO VERDICT`. If
    /// a run passed although it lost records, the line starts with `AS EXPECTED`, `LOSS ALLOWED` or
    /// `KNOWN BUG` instead. If its work is stuck, it starts with `AS EXPECTED` or `STALL ALLOWED`.
    #[must_use]
    pub fn conclusion(&self) -> String {
        let (label, text) = self.conclusion_parts();
        format!("{label}: {text}")
    }

    pub(crate) fn conclusion_parts(&self) -> (&'static str, String) {
        let (status, mut findings) = (self.status(), self.ranked_findings());
        findings.retain(|finding| finding.records > 0 || !self.is_stored);
        // Unless something else fails the run, a loss is its most important result.
        let (leading, tolerated): (Vec<_>, Vec<_>) = findings.into_iter().partition(|it| {
            let is_loss = it.harm == Harm::Lost && it.records > 0;
            it.standing < Standing::Expected || (is_loss && self.failures.is_empty())
        });
        let problems = self.problems(&leading);
        let mut clauses = vec![match status {
            VerdictStatus::Passed => self.confirmed.join(", "),
            VerdictStatus::Failed => problems.join("; "),
            VerdictStatus::NoVerdict if self.failures.is_empty() && !self.doubts.is_empty() => {
                [problems.as_slice(), &self.doubts].concat().join("; ")
            }
            VerdictStatus::NoVerdict => {
                let found = if problems.is_empty() { &self.confirmed } else { &problems };
                format!("{}, and {}", found.join("; "), self.non_fatal_reason)
            }
        }];
        clauses.extend(self.causes.iter().filter(|_| status != VerdictStatus::Passed).cloned());
        let mut named = Vec::from_iter(self.failures.iter().map(|failure| failure.check));
        if status == VerdictStatus::Passed && self.loss_label.is_none() {
            named.extend(self.expected_checks.iter().map(String::as_str));
        }
        for standing in [Standing::Expected, Standing::Allowed] {
            let also = if leading.is_empty() { "" } else { "also " };
            let clause = tolerated_clause(&tolerated, standing, &named);
            clauses.extend(clause.map(|clause| format!("{also}{clause}")));
        }
        let bugs = self.excused().into_iter().filter_map(|(reason, _)| reason.known_bug());
        clauses.extend(bugs.map(|bug| format!("known in Kafka: {}", bug.example())));
        if status == VerdictStatus::Passed && self.stall_label.is_some() {
            clauses.push("some work stays stuck".to_owned());
        }
        let is_scenario = !self.subject.is_empty() && self.expected_records.is_none();
        let names_loss =
            self.listed_checks.iter().any(|check| Harm::from_check(check) == Harm::Lost);
        if self.is_strict
            && is_scenario
            && !names_loss
            && status == VerdictStatus::Passed
            && self.lost_records > 0
        {
            clauses.push(REQUIRE_DURABILITY.to_owned());
        }
        let label = self
            .loss_label
            .or((self.lost_records > 0).then_some(LOSS_ALLOWED))
            .or(self.stall_label)
            .filter(|_| status == VerdictStatus::Passed);
        (label.unwrap_or(status.label()), escaped(clauses.join("; ").as_bytes()))
    }

    /// Returns the verdict under `--strict`, which fails a run for any failure, doubt or warning.
    #[must_use]
    pub fn strict(mut self) -> Self {
        let fail = |summary: String| FailureReason::new("strict", FailureKind::Incomplete, summary);
        self.failures.extend(self.doubts.iter().cloned().map(fail));
        if self.failures.is_empty() && self.is_replayed_loss {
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
        self.is_strict = true;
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

    /// Returns one clause for each failure. Violated checks share a clause, and a data loss comes
    /// first.
    fn problems(&self, findings: &[Finding]) -> Vec<String> {
        let is_reported = |failure: &FailureReason| failure.allowance() == Some(Allowance::Lost);
        let lost = findings.iter().filter(|it| it.harm == Harm::Lost).map(|it| it.records).sum();
        let lost = lost_clause(lost).filter(|_| !self.failures.iter().any(is_reported));
        let (violations, others): (Vec<_>, Vec<_>) =
            self.failures.iter().partition(|failure| failure.is_violated_check);
        let deciding = findings.iter().filter(|it| it.standing < Standing::Expected);
        let deciding = deciding.filter_map(|it| {
            Some(it.violation.as_ref()?.check).filter(|check| it.checks.first() == Some(check))
        });
        let checks = distinct(deciding.chain(violations.iter().map(|failure| failure.check)));
        let names = if checks.iter().all(|check| self.guarantee(check).is_some()) {
            join_names(&checks)
        } else {
            check_names(&checks)
        };
        let violated = (!checks.is_empty()).then(|| format!("{} violated {names}", self.subject));
        distinct(lost.into_iter().chain(violated).chain(others.iter().map(|it| it.summary.clone())))
    }
}

/// Returns a clause such as `allowed: 1 lost record, 23 duplicates`, without the checks that the
/// conclusion has already `named`.
fn tolerated_clause(findings: &[Finding], standing: Standing, named: &[&str]) -> Option<String> {
    let findings: Vec<_> = findings.iter().filter(|it| it.standing == standing).collect();
    let (mut items, mut checks) = (Vec::new(), Vec::new());
    for similar in findings.chunk_by(|a, b| a.harm == b.harm) {
        match similar.iter().map(|finding| finding.records).sum() {
            0 if similar.first()?.harm == Harm::Reordered => {
                items.push(counted(similar.len(), "reordering"));
            }
            0 => checks.extend(similar.iter().filter_map(|it| Some(it.violation.as_ref()?.check))),
            records => items.push(damage_phrase(similar.first()?.harm, records)),
        }
    }
    checks.retain(|check| !named.contains(check));
    if !checks.is_empty() {
        items.push(format!("the violation of {}", check_names(&distinct(checks.into_iter()))));
    }
    (!items.is_empty()).then(|| format!("{}: {}", standing.name(), items.join(", ")))
}

fn distinct<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut found = Vec::new();
    for item in items {
        if !found.contains(&item) {
            found.push(item);
        }
    }
    found
}

const REQUIRE_DURABILITY: &str =
    "to require durability, add holds = [\"any-ack-durable\"] to [expect]";

pub(super) const STALL_ALLOWED: &str = "STALL ALLOWED";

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
