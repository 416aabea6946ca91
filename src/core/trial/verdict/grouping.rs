//! Combines the findings that show the same damage, and orders them for a report.
//!
//! Invariant: one loss is one finding, however many checks see it. A violation joins a finding only
//! if their subjects agree.
//!
//! Tests: `tests/runs/verdicts/findings.rs`.

use super::{Finding, Standing, Verdict};
use crate::check::{Harm, Subject, Violation};
use crate::ids::ProcessId;
use crate::sorted::StableSort;
use tribunal_checks::internal::{GuaranteeResult, GuaranteeStatus};

impl Finding {
    /// Returns whether the finding counts records or stuck work, so that checks can join it.
    fn is_measurement(&self) -> bool {
        !self.is_violated_check && (self.records > 0 || self.violation.is_some())
    }

    fn is_failed_check(&self) -> bool {
        self.is_violation() && self.standing == Standing::Fails
    }

    /// Returns whether a violation shows the same damage as this finding.
    fn covers(&self, violation: &Violation) -> bool {
        let subject = &violation.subject;
        let is_about_replicas = !matches!(subject.process, Some(ProcessId::Client(_)));
        match (self.harm, Harm::from_check(violation.check)) {
            _ if self.violation.as_ref() == Some(violation) => true,
            // A replica's check names only the first offset that a new leader lacks.
            (Harm::Lost | Harm::Diverged, Harm::Lost | Harm::Diverged) if is_about_replicas => {
                let is_same_event =
                    (self.step, self.subject.partition) == (violation.step, subject.partition);
                !self.is_uncommitted
                    && (!self.is_unclean || violation.excuse.is_some())
                    && (is_same_event || self.subject.agrees_with(subject))
            }
            (own, harm @ (Harm::Lost | Harm::Skipped | Harm::Reprocessed)) => {
                own == harm && self.subject.agrees_with(subject)
            }
            // These harms are counted for each producer.
            (own, harm @ (Harm::Duplicated | Harm::Reordered)) => {
                let is_of_producer = is_about_replicas || self.subject.process == subject.process;
                own == harm && self.subject.partition.is_none() && is_of_producer
            }
            _ => false,
        }
    }

    /// Adds another report of the same damage. The stronger standing applies, and a check says more
    /// than a count with the same standing.
    fn absorb(&mut self, other: &Self) {
        let says_more = self.is_count || (other.is_violated_check && !self.is_violated_check);
        let is_stronger =
            other.standing < self.standing || (other.standing == self.standing && says_more);
        if is_stronger {
            self.standing = other.standing;
            self.check = other.check;
            self.variety.clone_from(&other.variety);
            self.is_count = other.is_count;
            self.summary.clone_from(&other.summary);
            self.detail.clone_from(&other.detail);
            self.is_violated_check = other.is_violated_check;
            self.checks.retain(|check| *check != other.check);
            self.checks.insert(0, other.check);
        } else if !self.checks.contains(&other.check) {
            self.checks.push(other.check);
        }
        if other.violation.is_some() && (is_stronger || self.violation.is_none()) {
            self.violation.clone_from(&other.violation);
        }
        self.step = self.step.or(other.step);
    }
}

impl Verdict {
    /// Returns everything that went wrong, ordered by standing and then by harm. The first finding
    /// decides the verdict. A [`Diagnosis`](crate::trial::diagnosis::Diagnosis) adds the waits.
    ///
    /// The finding that a replay command names precedes the others with its standing.
    #[must_use]
    pub fn findings(&self) -> Vec<Finding> {
        self.findings_following(self.followed_check)
    }

    fn findings_following(&self, followed: Option<&'static str>) -> Vec<Finding> {
        let mut findings = self.ranked_findings();
        // Without a fingerprint, a report still begins with a finding that a search would report.
        let first = findings.first().filter(|first| first.standing == Standing::Fails);
        let check = followed.or(first.map(|first| first.check));
        if let Some(index) = check.and_then(|check| self.position_of(check, &findings)) {
            let followed = findings.remove(index);
            let position = findings.partition_point(|other| other.standing < followed.standing);
            findings.insert(position, followed);
        }
        findings
    }

    /// Returns whether a report would begin with the same finding if no command named a check.
    #[doc(hidden)]
    #[must_use]
    pub fn is_led_by_first_finding(&self) -> bool {
        self.deciding_check_following(None) == self.deciding_check()
    }

    /// Returns the name under which a replay command follows the first finding, if that finding
    /// fails the run.
    pub(crate) fn deciding_check(&self) -> Option<&'static str> {
        self.deciding_check_following(self.followed_check)
    }

    fn deciding_check_following(&self, followed: Option<&'static str>) -> Option<&'static str> {
        let first = self.findings_following(followed).into_iter().next()?;
        let followed = followed.filter(|check| first.checks.contains(check));
        (first.standing == Standing::Fails).then_some(followed.unwrap_or(first.check))
    }

    /// Finds the finding that a search reports for a check, which can have several.
    fn position_of(&self, check: &str, findings: &[Finding]) -> Option<usize> {
        let reported = self.failures().into_iter().find(|failure| failure.check == check);
        let violation = reported.and_then(|failure| failure.violation.as_ref());
        let is_reported = |finding: &Finding| violation.is_some_and(|main| finding.covers(main));
        let candidates =
            findings.iter().enumerate().filter(|(_, finding)| finding.checks.contains(&check));
        let best = candidates.min_by_key(|(_, finding)| (finding.standing, !is_reported(finding)));
        best.map(|(index, _)| index)
    }

    /// Returns the findings in an order that does not depend on the command.
    pub(super) fn ranked_findings(&self) -> Vec<Finding> {
        let (measured, others): (Vec<_>, Vec<_>) =
            self.detected.iter().partition(|finding| finding.is_measurement());
        let mut findings = Vec::from_iter(measured.into_iter().cloned());
        for finding in others {
            let guarantee = self.guarantee(finding.check).filter(|result| {
                result.status == GuaranteeStatus::Violated && !finding.is_about_test()
            });
            if let Some(violation) = &finding.violation {
                merge(&mut findings, finding.clone(), &|known| known.covers(violation));
            } else if let Some(result) = guarantee {
                self.merge_guarantee(&mut findings, finding, result);
            } else if !finding.is_doubt {
                self.merge_rule(&mut findings, finding);
            } else if !finding.standing.is_accepted() {
                findings.push(finding.clone());
            }
        }
        // A violation says more than damage that the settings explain, and `allow` cannot accept it.
        let has_violation = findings.iter().any(Finding::is_failed_check);
        findings.stable_sort_by_key(|finding| {
            let is_secondary =
                has_violation && finding.standing == Standing::Fails && finding.is_count;
            let harm = if finding.harm.is_unmet() { Harm::Unmet } else { finding.harm };
            (finding.standing, finding.is_doubt, is_secondary, harm)
        });
        findings
    }

    /// Adds a violated guarantee to the findings that show the damage to its records.
    fn merge_guarantee(
        &self,
        findings: &mut Vec<Finding>,
        own: &Finding,
        result: &GuaranteeResult,
    ) {
        let records = Vec::from_iter(result.evidence.subjects());
        let new = Finding {
            harm: result.harm,
            step: result.step.or(result.evidence.steps.last().copied()),
            subject: records.first().cloned().unwrap_or_default(),
            records: records.len() as u64,
            ..own.clone()
        };
        let is_same = |known: &Finding| match (result.harm, known.harm) {
            (Harm::Skipped, Harm::Skipped | Harm::BeforeStart)
            | (Harm::Reprocessed, Harm::Reprocessed) => {
                result.reader.as_ref().is_none_or(|reader| self.is_about(&known.subject, reader))
            }
            (Harm::Lost, Harm::Lost | Harm::Dropped)
            | (Harm::Duplicated, Harm::Duplicated)
            | (Harm::Reordered, Harm::Reordered | Harm::Scattered) => {
                known.subject.partition.is_none()
                    || records.iter().any(|record| record.agrees_with(&known.subject))
            }
            _ => false,
        };
        merge(findings, new, &is_same);
    }

    fn is_about(&self, Subject { group, process, .. }: &Subject, name: &str) -> bool {
        group.as_deref().is_some_and(|group| group == name)
            || process.is_some_and(|process| self.names.process(process) == name)
    }

    /// Adds the result of a custom check, or of a rule that counts no records.
    fn merge_rule(&self, findings: &mut Vec<Finding>, own: &Finding) {
        let mut new = own.clone();
        if own.harm.is_unmet() && own.about.is_empty() {
            new.detail.clone_from(&own.summary);
        }
        if let Some(record) = self.evidence_for(own.check).and_then(|found| found.subjects().next())
        {
            new.subject = record;
        }
        let is_same = |known: &Finding| {
            let is_named = own.about.is_empty() || self.is_about(&known.subject, &own.about);
            known.harm == own.harm && known.records > 0 && is_named
        };
        merge(findings, new, &is_same);
    }
}

/// Adds `new` to each finding that shows the same damage, or else to the list.
fn merge(findings: &mut Vec<Finding>, new: Finding, is_same: &dyn Fn(&Finding) -> bool) {
    let mut is_new = true;
    for known in findings.iter_mut().filter(|known| is_same(known)) {
        known.absorb(&new);
        is_new = false;
    }
    findings.extend(is_new.then_some(new));
}
