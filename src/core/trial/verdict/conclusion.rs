//! Writes the last line of a result.
//!
//! Invariant: the line is true when it is read alone. It begins with what decides the verdict, and
//! states every kind of damage to data. It names no built-in check.

use super::{Finding, RecoveryStatus, Standing, Verdict, VerdictStatus};
use crate::check::{ExcuseReason, Harm, ImpactEntry, KnownKafkaBug, Violation, check_info};
use crate::event::counted;
use crate::event::keys::escaped;
use crate::trace::narration::capitalized;
use tribunal_checks::internal::describe_violation;

/// The number of kinds of harm that the line states, unless more of them have damaged data.
const HARMS_MAX: usize = 2;
/// The number of different violations that the line states.
const VIOLATIONS_MAX: usize = 3;

impl Verdict {
    /// Returns the result in one line. The line starts with `PASSED`, `FAILED` or `NO VERDICT`, or with
    /// `AS EXPECTED` if the run passed and its scenario predicts its harm.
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
        if status == VerdictStatus::NoVerdict && self.failures().is_empty() {
            clauses.extend(self.doubts().into_iter().map(str::to_owned));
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
        if others.first().is_some_and(|entry| entry.kind == Harm::Lost) {
            // Several producers can have lost records.
            others.remove(0);
            sentences.extend(lost_clause(self.lost_records));
        }
        sentences.extend(harm_sentences(&others));
        if others.iter().any(|entry| self.outlasts_run(entry)) {
            sentences.push("That time includes the recovery phase".to_owned());
        }
        sentences.extend(self.notes(status));
        let is_expected = status == VerdictStatus::Passed && self.is_predicted();
        let label = if is_expected { "AS EXPECTED" } else { status.label() };
        (label, escaped(sentences.join(". ").as_bytes()))
    }

    /// Returns whether the scenario predicts a finding, or what the run achieves despite its stuck work.
    fn is_predicted(&self) -> bool {
        self.detected.iter().any(|finding| finding.standing == Standing::Expected)
            || (self.recovery.status == RecoveryStatus::Stuck && self.policy.has_predictions)
    }

    /// Returns the largest harms of the kinds that the line has not stated yet.
    fn unstated_harm(&self, stated: &[Harm]) -> Vec<ImpactEntry<'_>> {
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
            count <= HARMS_MAX || entry.kind <= Harm::Duplicated
        });
        entries
    }

    fn outlasts_run(&self, entry: &ImpactEntry<'_>) -> bool {
        let is_time = matches!(entry.kind, Harm::Wait | Harm::Lag);
        is_time && self.run_time.is_some_and(|run_time| entry.amount > run_time.0)
    }

    /// Returns the sentences that end the line.
    fn notes(&self, status: VerdictStatus) -> Vec<String> {
        let mut notes = Vec::new();
        if status == VerdictStatus::NoVerdict {
            notes.extend(self.reason_without_verdict());
        }
        let bugs =
            Vec::from_iter(self.harmful_bugs().into_iter().map(KnownKafkaBug::scenario_name));
        match bugs.as_slice() {
            [] => {}
            [bug] => notes.push(format!("A known Kafka bug harmed a client ({bug})")),
            bugs => notes.push(format!("Known Kafka bugs harmed clients ({})", bugs.join(", "))),
        }
        if status == VerdictStatus::Failed {
            notes.extend(self.allowance_advice());
        }
        if status == VerdictStatus::Passed && self.recovery.status == RecoveryStatus::Stuck {
            notes.push("Some work stays stuck".to_owned());
        }
        notes
    }

    /// Says what a run must add to get a verdict, or else why its failure does not count.
    fn reason_without_verdict(&self) -> Option<String> {
        let is_scenario = self.non_fatal_reason.is_empty() && self.recovery.is_tested();
        let advice = self.missing_test_advice().filter(|_| is_scenario);
        let reason = format!("This is no failure, because {}", self.why_not_binding());
        advice.or((!self.failures().is_empty()).then_some(reason))
    }

    /// Returns a clause that says why the flaws of a test do not fail its run.
    pub(in crate::trial) fn why_not_binding(&self) -> String {
        match self.non_fatal_reason.as_str() {
            "" => format!("{} has no [expect] table", self.subject),
            reason => reason.to_owned(),
        }
    }

    /// Says how to allow the harm of a failure, if that would be enough. The report of an
    /// application's test has a separate line for that.
    fn allowance_advice(&self) -> Option<String> {
        let mut options = Vec::new();
        for failure in self.failures() {
            let harm = failure.allowance().filter(|_| !failure.is_about_test())?;
            options.push(format!("--allow {}", harm.allow_name()?));
        }
        let options = distinct(options.into_iter()).join(" ");
        self.expected_records.is_none().then(|| format!("If this is intended, add {options}"))
    }

    /// Returns the clauses of a pass, and adds the kinds of harm that they state to `stated`.
    fn confirmed_clauses(&self, stated: &mut Vec<Harm>) -> Vec<String> {
        if !self.confirmed.is_empty() {
            stated.extend((self.lost_records > 0).then_some(Harm::Lost));
            return vec![self.confirmed.join(", ")];
        }
        if let Some(finding) = self.expected_violation() {
            let violation = self.describe_harm(finding.harm, finding.check, stated);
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
            Some(largest) if largest.kind < Harm::Wait => {
                stated.push(largest.kind);
                let is_compacted =
                    largest.kind == Harm::Skipped && largest.amount == largest.client.compacted;
                let reason = if is_compacted { ", which compaction had removed" } else { "" };
                format!("{result}, but {largest}{reason}")
            }
            _ if impact.total(Harm::Dropped) == 0
                && impact.clients.iter().any(|client| client.completed > 0) =>
            {
                "no record was lost".to_owned()
            }
            _ => result.to_owned(),
        }]
    }

    pub(super) fn expected_violation(&self) -> Option<&Finding> {
        let mut violations = self.detected.iter().filter(|finding| finding.is_violated_check);
        violations.find(|finding| finding.standing == Standing::Expected)
    }

    /// Describes a violation by its harm to the clients, or else by what the check has seen.
    fn describe_harm(&self, harm: Harm, check: &str, stated: &mut Vec<Harm>) -> String {
        if let Some(clause) = lost_clause(self.lost_records).filter(|_| harm == Harm::Lost) {
            stated.push(harm);
            return clause;
        }
        // With several harmed clients, the largest harm need not be the one that a check reports.
        let entries = self.impact().entries();
        let mut similar = entries.iter().filter(|entry| entry.kind == harm);
        match (similar.next(), similar.next()) {
            (Some(only), None) => {
                stated.push(harm);
                only.to_string()
            }
            _ => describe_failure(check),
        }
    }

    /// Returns the verdict under `--strict`, which fails a run for any failure, doubt or warning,
    /// and for a known Kafka bug that has harmed a client.
    #[must_use]
    pub fn strict(mut self) -> Self {
        self.problems_mut().for_each(|finding| finding.standing = Standing::Fails);
        let warnings = counted(self.warnings.len(), "warning");
        let summary = match () {
            () if !self.is_passed() => return self,
            () if !self.harmful_bugs().is_empty() => {
                "--strict accepts no harm from a known bug".to_owned()
            }
            () if self.warnings.is_empty() => return self,
            () => format!("the run has {warnings}, which --strict does not accept"),
        };
        self.fail_first(Finding::new("strict", Harm::Incomplete, summary));
        self
    }

    /// Returns the excused violations for each reason, starting with the known Kafka bugs.
    #[must_use]
    pub fn excused(&self) -> Vec<(ExcuseReason, Vec<&Violation>)> {
        let mut by_reason = std::collections::BTreeMap::<_, Vec<_>>::new();
        // A test of applications accepts only what it allows, so no excuse applies.
        let violations = self.violations.iter().filter(|_| !self.is_stored);
        for violation in violations.filter(|violation| !self.policy.names(violation.check)) {
            if let Some(excuse) = &violation.excuse {
                by_reason.entry(excuse.reason).or_default().push(violation);
            }
        }
        by_reason.into_iter().collect()
    }

    /// Returns the clauses for the failures, starting with a data loss, and adds the kinds of harm
    /// that they state to `stated`.
    fn problems(&self, stated: &mut Vec<Harm>) -> Vec<String> {
        let mut findings = self.ranked_findings();
        findings.retain(|finding| finding.records > 0 || !self.is_stored);
        findings.retain(|finding| finding.standing < Standing::Expected);
        let failures = self.failures();
        let (violations, others): (Vec<&Finding>, Vec<_>) =
            failures.iter().copied().partition(|failure| failure.is_violated_check);
        let mut clauses = Vec::new();
        // Unless something else fails the run, a loss is its most important result.
        if failures.is_empty() {
            stated.extend((self.lost_records > 0).then_some(Harm::Lost));
            clauses.extend(lost_clause(self.lost_records));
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
            let is_counted = other.allowance().is_some() && other.harm.is_damage();
            if is_counted && other.harm == Harm::Skipped && stated.contains(&other.harm) {
                continue;
            }
            // Several losses are stated together.
            let total = match other.harm {
                _ if !other.is_count => None,
                Harm::Lost => lost_clause(self.lost_records),
                Harm::Dropped => self.impact().find("dropped").map(|entry| entry.to_string()),
                _ => None,
            };
            stated.extend(is_counted.then_some(other.harm));
            clauses.push(total.unwrap_or_else(|| other.summary.clone()));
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
    let clause = match Harm::from_allow_name(check) {
        Some(Harm::Lost) => "records were lost",
        Some(Harm::Skipped) => "a group skipped records",
        Some(Harm::Duplicated) => "records were stored twice",
        Some(Harm::Reordered) => "records were stored out of order",
        Some(Harm::Scattered) => "one key was written to several partitions",
        Some(Harm::Stalled) => "work is stuck",
        Some(Harm::Leaderless) => "a partition has no leader",
        _ => return describe_violation(check),
    };
    clause.to_owned()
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

pub(super) fn lost_clause(records: u64) -> Option<String> {
    match records {
        0 => None,
        1 => Some("1 acknowledged record was lost".to_owned()),
        count => Some(format!("{count} acknowledged records were lost")),
    }
}
