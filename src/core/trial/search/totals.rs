//! The combined results of the runs of a search. Their size does not depend on the number of runs.

use std::collections::{BTreeMap, BTreeSet};

use crate::event::counted;
use crate::scenario::Scenario;
use crate::trial::guarantee_totals::GuaranteeTotals;
use crate::trial::simulation::checked_run::FinishedRun;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchTotals {
    pub runs: u64,
    pub events: u64,
    pub failed: u64,
    /// The number of runs that had no violation but did not settle.
    pub unsettled: u64,
    /// The number of runs that lost acknowledged records which the scenario allows.
    pub losses: u64,
    /// The number of runs with an excused, expected or advisory violation of each check.
    pub tolerated: BTreeMap<String, u64>,
    /// The failures, by the name of their check.
    pub findings: BTreeMap<String, Finding>,
    /// The required checks and properties that no run has exercised.
    pub unexercised: BTreeSet<String>,
    /// The text of a scenario that did not settle.
    #[doc(hidden)]
    pub unsettled_example: Option<String>,
    /// The entries that [`Verdict::not_tested`](crate::Verdict::not_tested) has in every run.
    pub not_tested: BTreeSet<String>,
    #[doc(hidden)]
    pub guarantees: GuaranteeTotals,
}

/// The failures of one check, with the first example that has the fewest faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    pub runs: u64,
    /// The number of faults that the search added in the example.
    pub faults: usize,
    pub detail: String,
    /// The text of a scenario that replays the example.
    pub scenario: String,
}

impl SearchTotals {
    pub(super) fn add_run(&mut self, run: &FinishedRun, base: &Scenario) {
        let FinishedRun { outcome, schedule, is_settled } = run;
        let mut failed = BTreeSet::new();
        for failure in run.violations().filter(|failure| failed.insert(failure.check)) {
            let finding = self.findings.entry(failure.check.to_owned()).or_default();
            if finding.runs == 0 || schedule.fault_count() < finding.faults {
                let scenario =
                    schedule.add_to(base).map(|scenario| scenario.text).unwrap_or_default();
                *finding = Finding {
                    faults: schedule.fault_count(),
                    detail: failure.detail.clone(),
                    scenario,
                    ..*finding
                };
            }
            finding.runs += 1;
        }
        let (has_failed, violations) = (!failed.is_empty(), &outcome.verdict.violations);
        let is_undecided = (!is_settled && violations.is_empty()) || run.undecided().is_some();
        let unexercised =
            outcome.verdict.failures().into_iter().filter(|failure| failure.depends_on_seed);
        self.add(&Self {
            runs: 1,
            events: outcome.summary.events,
            failed: has_failed.into(),
            unsettled: (!has_failed && is_undecided).into(),
            losses: (!has_failed && outcome.lost_records.max(outcome.verdict.lost_records) > 0)
                .into(),
            tolerated: violations
                .iter()
                .filter(|_| !has_failed)
                .map(|violation| (violation.check.to_owned(), 1))
                .collect(),
            findings: BTreeMap::new(),
            not_tested: outcome.verdict.not_tested.iter().cloned().collect(),
            guarantees: GuaranteeTotals {
                weaknesses: outcome.verdict.guarantees.weaknesses.clone(),
                ..GuaranteeTotals::from_run(&outcome.verdict.recovery.guarantees, true)
            },
            unsettled_example: (is_undecided && !has_failed && self.unsettled == 0)
                .then(|| Some(schedule.add_to(base)?.text))
                .flatten(),
            unexercised: unexercised.map(|failure| failure.check.to_owned()).collect(),
        });
    }

    /// Adds the totals of other runs of the same search.
    pub fn add(&mut self, other: &Self) {
        if self.runs == 0 {
            self.unexercised.clone_from(&other.unexercised);
            self.not_tested.clone_from(&other.not_tested);
        } else if other.runs > 0 {
            self.unexercised.retain(|check| other.unexercised.contains(check));
            self.not_tested.retain(|part| other.not_tested.contains(part));
        }
        self.guarantees.add(&other.guarantees);
        self.unsettled_example =
            self.unsettled_example.take().into_iter().chain(other.unsettled_example.clone()).min();
        // The totals can come from a damaged results file, so they must not overflow.
        let add = |sum: &mut u64, count: u64| *sum = sum.saturating_add(count);
        add(&mut self.runs, other.runs);
        add(&mut self.events, other.events);
        add(&mut self.failed, other.failed);
        add(&mut self.unsettled, other.unsettled);
        add(&mut self.losses, other.losses);
        for (check, runs) in &other.tolerated {
            add(self.tolerated.entry(check.clone()).or_default(), *runs);
        }
        for (check, new) in &other.findings {
            let finding = self.findings.entry(check.clone()).or_default();
            if finding.runs == 0 || new.faults < finding.faults {
                *finding = Finding { runs: finding.runs, ..new.clone() };
            }
            add(&mut finding.runs, new.runs);
        }
    }

    /// Returns the reason why a finished search does not pass although it has no failure.
    pub(super) fn gap(&self, noun: &str) -> Option<String> {
        if let Some(untested) = self.guarantees.failures().into_iter().next() {
            return Some(untested.detail);
        }
        if let Some(check) = self.unexercised.first() {
            return Some(format!(
                "no {noun} exercised {check} or met its condition, so it was not tested"
            ));
        }
        let unsettled = counted(self.unsettled, noun);
        (self.unsettled > 0).then(|| {
            format!("the cluster did not settle in {unsettled}, so its final state was not tested")
        })
    }

    /// Returns the conclusion of a search that has passed. `covered` describes its runs.
    pub(super) fn conclusion(&self, covered: &str) -> String {
        let tolerated: Vec<_> = self
            .tolerated
            .iter()
            .map(|(check, runs)| format!("{check} in {}", grouped(*runs)))
            .collect();
        let tolerated = tolerated.join(", ");
        match self.losses {
            0 if tolerated.is_empty() => format!("PASSED: no violation in {covered}"),
            0 => format!(
                "PASSED: no failure in {covered}, with violations that are allowed or excused \
                 ({tolerated})"
            ),
            losses => format!(
                "PASSED: no failure in {covered}, but {} of them lost acknowledged records, which is \
                 allowed",
                grouped(losses)
            ),
        }
    }
}

/// Formats a number with thousands separators.
#[doc(hidden)]
pub fn grouped(number: u64) -> String {
    if number < 1_000 {
        number.to_string()
    } else {
        format!("{},{:03}", grouped(number / 1_000), number % 1_000)
    }
}
