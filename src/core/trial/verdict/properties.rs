//! The rules for a test's own properties.

use super::{Finding, Standing, Verdict};
use crate::check::{Evidence, Harm, KnownKafkaBug, Objection, PropertyNote, Violation};

impl Verdict {
    pub(in crate::trial) fn add_property_notes(&mut self, notes: Vec<PropertyNote>) {
        for note in notes {
            match note {
                PropertyNote::Violated(evidence) => self.evidence.push(evidence),
                PropertyNote::Undecided(check, reason) => self.add_undecided(check, &reason),
                PropertyNote::Superficial(check) => self.not_tested.push(format!(
"what became of the records in `{check}`, which listed them but looked up none; \
                     if it has a filter, that filter may match no record")),
_ => {}
            }
        }
    }

    /// Replaces the result of a property that the run cannot decide.
    pub(in crate::trial) fn add_undecided(&mut self, check: &'static str, reason: &str) {
        let summary = format!("{check} cannot be decided, because {reason}");
        let failure = Finding::new(check, Harm::Undecided, summary);
        self.dismiss(|other| other.check == check);
        self.detected.push(Finding { standing: Standing::Undecided, ..failure });
    }

    pub(in crate::trial) fn evidence_for(&self, check: &str) -> Option<&Evidence> {
        self.evidence.iter().find(|evidence| evidence.check == check)
    }

    /// Returns whether some of `bugs` explain every violation of a built-in check, or every record
    /// that a property has returned.
    pub(in crate::trial) fn is_caused_by(&self, check: &str, bugs: &[KnownKafkaBug]) -> bool {
        let is_known = |it: &Violation| it.known_bug().is_some_and(|bug| bugs.contains(&bug));
        let Some(evidence) = self.evidence_for(check) else {
            let mut own = self.violations.iter().filter(|it| it.check == check).peekable();
            return own.peek().is_some() && own.all(is_known);
        };
        let known = || self.violations.iter().filter(|it| is_known(it));
        if evidence.records.is_empty() {
            return known()
                .any(|it| it.step.is_some_and(|step| evidence.steps.last() == Some(&step)));
        }
        let harms: &[Harm] = match evidence.fates.first() {
            Some(Objection::Lost) => &[Harm::Lost],
            Some(Objection::Duplicated) => &[Harm::Duplicated],
            Some(Objection::Reprocessed) => &[Harm::Reprocessed, Harm::Duplicated],
            Some(Objection::Unprocessed) => &[Harm::Skipped],
            Some(Objection::Reordered) | None => &[Harm::Reordered],
            Some(_) => &[],
        };
        let known = || known().filter(|it| harms.contains(&Harm::from_check(it.check)));
        evidence.is_complete
            && evidence.subjects().all(|record| {
                known().any(|it| it.subject.offsets.is_some() && it.subject.agrees_with(&record))
            })
    }

    /// Accepts the violations that some of `bugs` have caused, and the harm that follows from them.
    pub(in crate::trial) fn accept(&mut self, bugs: &[KnownKafkaBug]) {
        let is_accepted =
            |violation: &&Violation| violation.known_bug().is_some_and(|bug| bugs.contains(&bug));
        let mut detected = self.detected.clone();
        for finding in detected.iter_mut().filter(|finding| !finding.standing.is_accepted()) {
            let mut accepted = self.violations.iter().filter(is_accepted);
            let is_caused = match &finding.violation {
                Some(violation) => is_accepted(&violation),
                None if finding.is_violated_check => self.is_caused_by(finding.check, bugs),
                None => {
                    !finding.is_about_test()
                        && accepted.any(|violation| self.can_cause(violation, finding.harm))
                }
            };
            if is_caused {
                finding.standing = Standing::Allowed;
            }
        }
        self.detected = detected;
    }
}
