//! Writes the last line of a result.
//!
//! Invariant: the line is true when it is read alone. It begins with what decides the verdict, it
//! never starts with `PASSED` if records were lost, and it states every kind of damage to data. It
//! names no built-in check.

use super::reason::{LEADERLESS, SKIPPED};
use super::{Allowance, FailureKind, FailureReason, Standing, Verdict, VerdictStatus};
use crate::check::{
    ExcuseReason, Harm, ImpactEntry, ImpactKind, KnownKafkaBug, Violation, check_info,
};
use crate::event::counted;
use crate::event::keys::escaped;
use crate::trace::narration::capitalized;
use tribunal_checks::internal::describe_violation;

/// The number of kinds of harm that the line states, unless more of them have damaged data.
const HARMS_MAX: usize = 2;
/// The number of different violations that the line states.
const VIOLATIONS_MAX: usize = 3;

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
        let status = self.status();
        let mut stated = Vec::new();
        let mut clauses = match status {
            VerdictStatus::Passed => self.confirmed_clauses(&mut stated),
            _ => self.problems(&mut stated),
        };
        if status == VerdictStatus::NoVerdict && self.failures.is_empty() {
            clauses.extend(self.doubts.iter().cloned());
        }
        if clauses.is_empty() {
            clauses.clone_from(&self.confirmed);
        }
        // A name must keep its case, so no clause can start a sentence.
        let mut sentences = vec![clauses.join(". Also, ")];
        if status != VerdictStatus::Passed {
            sentences.extend(self.causes.iter().map(|cause| format!("Also, {cause}")));
        }
        let mut others = self.unstated_harm(&stated);
        if others.first().is_some_and(|entry| entry.kind == ImpactKind::Lost) {
            // Several producers can have lost records.
            others.remove(0);
            sentences.extend(lost_clause(self.lost_records));
        }
        sentences.extend(harm_sentences(&others));
        sentences.extend(self.notes(status));
        let label = self
            .loss_label
            .or((self.lost_records > 0).then_some(LOSS_ALLOWED))
            .or(self.stall_label)
            .filter(|_| status == VerdictStatus::Passed);
        (label.unwrap_or(status.label()), escaped(sentences.join(". ").as_bytes()))
    }

    /// Returns the largest harms of the kinds that the line has not stated yet.
    fn unstated_harm(&self, stated: &[ImpactKind]) -> Vec<ImpactEntry<'_>> {
        let mut kinds = stated.to_vec();
        let mut entries = self.impact().entries();
        entries.retain(|entry| {
            let is_new = !entry.kind.is_minor() && !kinds.contains(&entry.kind);
            kinds.push(entry.kind);
            is_new
        });
        // Damaged data is always stated, and the lines for the clients have the rest.
        let mut count = stated.len();
        entries.retain(|entry| {
            count += 1;
            count <= HARMS_MAX || entry.kind <= ImpactKind::Duplicated
        });
        entries
    }

    /// Returns the sentences that end the line.
    fn notes(&self, status: VerdictStatus) -> Vec<String> {
        let mut notes = Vec::new();
        if status == VerdictStatus::NoVerdict {
            let has_reason = !self.failures.is_empty() || self.doubts.is_empty();
            let reason = format!("This is no failure, because {}", self.non_fatal_reason);
            notes.extend(self.advice.clone().or(has_reason.then_some(reason)));
        }
        let bugs =
            Vec::from_iter(self.harmful_bugs().into_iter().map(KnownKafkaBug::scenario_name));
        match bugs.as_slice() {
            [] => {}
            [bug] => notes.push(format!("A known Kafka bug harmed a client ({bug})")),
            bugs => notes.push(format!("Known Kafka bugs harmed clients ({})", bugs.join(", "))),
        }
        if status != VerdictStatus::Passed {
            return notes;
        }
        if self.stall_label.is_some() {
            notes.push("Some work stays stuck".to_owned());
        }
        let is_scenario = !self.subject.is_empty() && self.expected_records.is_none();
        let names_loss =
            self.listed_checks.iter().any(|check| Harm::from_check(check) == Harm::Lost);
        if self.is_strict && is_scenario && !names_loss && self.lost_records > 0 {
            notes.push(REQUIRE_DURABILITY.to_owned());
        }
        notes
    }

    /// Returns the clauses of a pass, and adds the kinds of harm that they state to `stated`.
    fn confirmed_clauses(&self, stated: &mut Vec<ImpactKind>) -> Vec<String> {
        if self.lost_records > 0 {
            stated.push(ImpactKind::Lost);
        }
        if !self.confirmed.is_empty() {
            return vec![self.confirmed.join(", ")];
        }
        if let Some(check) = self.expected_checks.first() {
            let violation = self.describe_harm(Harm::from_check(check), check, stated);
            return vec![format!("{violation}, as {} expects", self.subject)];
        }
        let is_broken =
            |violation: &Violation| check_info(violation.check).is_some_and(|info| !info.advisory);
        let result = match self.violations.iter().any(is_broken) {
            true => "nothing that the scenario requires was violated",
            false => "Kafka kept its guarantees",
        };
        let impact = self.impact();
        vec![match impact.entries().first() {
            Some(largest) if largest.kind < ImpactKind::Wait => {
                stated.push(largest.kind);
                format!("{result}, but {largest}")
            }
            _ if impact.total(ImpactKind::Dropped) == 0
                && impact.clients.iter().any(|client| client.completed > 0) =>
            {
                "no record was lost".to_owned()
            }
            _ => result.to_owned(),
        }]
    }

    /// Describes a violation by its harm to the clients, or else by what the check has seen.
    fn describe_harm(&self, harm: Harm, check: &str, stated: &mut Vec<ImpactKind>) -> String {
        let Some(kind) = ImpactKind::from_harm(harm) else { return describe_failure(check) };
        if let Some(clause) = lost_clause(self.lost_records).filter(|_| harm == Harm::Lost) {
            stated.push(kind);
            return clause;
        }
        // With several harmed clients, the largest harm need not be the one that a check reports.
        let entries = self.impact().entries();
        let mut similar = entries.iter().filter(|entry| entry.kind == kind);
        match (similar.next(), similar.next()) {
            (Some(only), None) => {
                stated.push(kind);
                only.to_string()
            }
            _ => describe_failure(check),
        }
    }

    /// Returns the verdict under `--strict`, which fails a run for any failure, doubt or warning,
    /// and for a known Kafka bug that has harmed a client.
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
        if self.failures.is_empty() && !self.harmful_bugs().is_empty() {
            self.failures.push(fail("--strict accepts no harm from a known bug".to_owned()));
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

    /// Returns the clauses for the failures, starting with a data loss, and adds the kinds of harm
    /// that they state to `stated`.
    fn problems(&self, stated: &mut Vec<ImpactKind>) -> Vec<String> {
        let mut findings = self.ranked_findings();
        findings.retain(|finding| finding.records > 0 || !self.is_stored);
        findings.retain(|finding| finding.standing < Standing::Expected);
        let (violations, others): (Vec<_>, Vec<_>) =
            self.failures.iter().partition(|failure| failure.is_violated_check);
        let mut clauses = Vec::new();
        let is_loss_reported =
            others.iter().any(|other| other.allowance() == Some(Allowance::Lost));
        // Unless something else fails the run, a loss is its most important result.
        if self.failures.is_empty() || is_loss_reported {
            stated.extend((self.lost_records > 0).then_some(ImpactKind::Lost));
            clauses.extend(lost_clause(self.lost_records).filter(|_| !is_loss_reported));
        }
        // Several checks often see one finding, which is described once.
        let is_violated = |check: &&str| violations.iter().any(|failure| failure.check == *check);
        for finding in &findings {
            if let Some(check) = finding.checks.iter().copied().find(is_violated) {
                clauses.push(self.describe_harm(finding.harm, check, stated));
            }
        }
        for failure in violations {
            if findings.iter().all(|finding| !finding.checks.contains(&failure.check)) {
                clauses.push(describe_failure(failure.check));
            }
        }
        let mut clauses = distinct(clauses.into_iter());
        clauses.truncate(VIOLATIONS_MAX);
        for other in others {
            match other.allowance() {
                Some(Allowance::Skipped) if stated.contains(&ImpactKind::NeverProcessed) => {
                    continue;
                }
                Some(Allowance::Skipped) => stated.push(ImpactKind::NeverProcessed),
                Some(Allowance::Duplicates) => stated.push(ImpactKind::Duplicated),
                Some(Allowance::Reordered) => stated.push(ImpactKind::Reordered),
                _ => {}
            }
            clauses.push(other.summary.clone());
        }
        distinct(clauses.into_iter())
    }
}

/// Returns a sentence for each entry, or one for two entries that begin with the same client.
fn harm_sentences(entries: &[ImpactEntry<'_>]) -> Vec<String> {
    let mut sentences = Vec::from_iter(entries.iter().map(ToString::to_string));
    if let ([entry, _], [first, second]) = (entries, sentences.as_slice()) {
        let subject = format!("the {} ", entry.client.label());
        if let Some(rest) = second.strip_prefix(&subject).filter(|_| first.starts_with(&subject)) {
            sentences = vec![format!("{first}, and {rest}")];
        }
    }
    sentences.iter().map(|sentence| capitalized(sentence)).collect()
}

/// Returns a clause that says what it means to fail a check, a guarantee or a rule.
#[must_use]
pub fn describe_failure(check: &str) -> String {
    match check {
        SKIPPED => "a group skipped records".to_owned(),
        LEADERLESS => "a partition has no leader".to_owned(),
        _ => describe_violation(check),
    }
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
    "To fail for such a loss, add --require acknowledged-records-survive";

pub(super) const STALL_ALLOWED: &str = "STALL ALLOWED";

/// The label of a passing result whose configuration does not guarantee the lost records.
pub(super) const LOSS_ALLOWED: &str = "LOSS ALLOWED";

pub(super) fn lost_clause(records: u64) -> Option<String> {
    match records {
        0 => None,
        1 => Some("1 acknowledged record was lost".to_owned()),
        count => Some(format!("{count} acknowledged records were lost")),
    }
}
