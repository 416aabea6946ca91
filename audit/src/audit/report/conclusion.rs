//! Writes the last line of an audit's report.

use tribunal_core::VerdictStatus;
use tribunal_core::event::counted;
use tribunal_core::sorted::SortedSet;

use super::{Report, abridged};
use crate::audit::{Audit, Failure};
use crate::import::Gap;
use tribunal_core::check::Harm;

impl Report<'_> {
    /// Returns the last line of the report.
    #[must_use]
    pub fn conclusion(&self) -> String {
        let audit = self.audit;
        let (damage, gaps) = (audit.damage_sentences(), audit.gap_sentences());
        let label = match audit.status() {
            VerdictStatus::Passed if damage.is_empty() => "PASSED:",
            VerdictStatus::Passed => "PASSED: --fail-on does not name loss.",
            VerdictStatus::Failed if !audit.has_failed() => {
                "FAILED: --strict does not accept an incomplete audit."
            }
            VerdictStatus::Failed if damage.is_empty() => {
                "FAILED: The audit found a problem that --fail-on names."
            }
            VerdictStatus::Failed => "FAILED:",
            _ => "INCOMPLETE:",
        };
        let mut sentences = [damage, gaps].concat();
        if sentences.is_empty() {
            sentences.push(audit.no_loss_sentence());
        }
        sentences.extend(audit.skipped_sentence());
        format!("{label} {}", sentences.join(" "))
    }
}

impl Audit {
    /// Lists the failures that affect the verdict and have confirmed damage of these kinds.
    fn failures_with(&self, kinds: &[Harm]) -> Option<String> {
        let findings = self.findings.iter().filter(|finding| {
            kinds.contains(&finding.damage)
                && !finding.is_unconfirmed
                && self.policy.counts(finding)
        });
        let mut names: Vec<&str> = findings.map(|finding| finding.failure.name()).collect();
        names.dedup();
        (!names.is_empty()).then(|| names.join(", "))
    }

    fn damage_sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if !self.defects.is_empty() {
            sentences.push("This configuration cannot work.".to_owned());
        }
        if let Some(names) = self.failures_with(&[Harm::Stalled]) {
            sentences.push(format!("The cluster does not recover from {names}."));
        }
        if let Some(names) = self.failures_with(&[Harm::Lost, Harm::Skipped]) {
            sentences.push(format!("This configuration can lose data: {names}."));
        }
        sentences
    }

    /// Says why the audit is incomplete.
    fn gap_sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        let mut items = SortedSet::new();
        for gap in &self.gaps {
            match gap.item.as_str() {
                Gap::TOPICS => sentences.push("The topics are unknown.".to_owned()),
                Gap::CLUSTER => sentences.push("The brokers' settings are unknown.".to_owned()),
                item => _ = items.insert(format!("`{item}`")),
            }
        }
        if self.findings.iter().any(|found| found.is_unconfirmed && self.policy.counts(found)) {
            let keys = Vec::from_iter(self.unstated.iter().map(|key| format!("`{key}`")));
            sentences
                .push(format!("A problem rests on {}, which no file states.", keys.join(" or ")));
        }
        if !items.is_empty() {
            sentences.push(format!(
                "The audit did not apply {}, which could change the result.",
                abridged(&Vec::from_iter(items), 3)
            ));
        }
        if !self.is_tested() && self.defects.is_empty() {
            sentences.push("A failure could not be tested.".to_owned());
        }
        sentences
    }

    fn no_loss_sentence(&self) -> String {
        let rows = self.rows.iter();
        let rows =
            rows.filter(|row| row.failure != Failure::None && self.policy.covers(row.failure));
        let runs = Vec::from_iter(rows.flat_map(|row| &row.runs));
        let records: u64 = runs.iter().map(|run| run.acknowledged).sum();
        let evidence = format!(
            "{} with {}",
            counted(runs.len(), "run"),
            counted(records, "acknowledged record")
        );
        if self.findings.iter().any(|finding| matches!(finding.damage, Harm::Lost | Harm::Skipped))
        {
            format!(
                "Only a power failure of all machines lost data, which --fail-on loss forbids too. \
                 The other failures lost nothing in {evidence}."
            )
        } else {
            format!("No data was lost in {evidence}.")
        }
    }
}
