//! Tests properties in the saved, the systematic and the random cases of a fault model.

use std::ops::ControlFlow;
use std::panic::Location;

use super::baseline::Baseline;
use super::cases::{CaseFaults, CaseResults, RandomCases};
use super::guarantee_cases::{CaseReport, attacks};
use super::regressions::{Regressions, number_from_env};
use super::{SearchError, SearchSummary, systematic};
use crate::event::counted;
use crate::scenario::{FaultModel, Scenario};
use crate::sorted::{SortedMap, SortedSet};
use crate::trial::explore::{Plan, explore};
use crate::trial::verdict::guarantees::{unattacked, with_workload};
use crate::trial::{TestFailure, Trial};

const DEFAULT_CASES: u64 = 200;
/// The distance between the first cases of two values of `PROPTEST_RNG_SEED`.
const CASES_MAX: u64 = 1 << 24;

/// The cases of one test, in the order in which they run.
struct CasePlan {
    /// The seed of each saved case, and the scenario with its faults.
    saved: Vec<(u64, Option<Scenario>)>,
    systematic: Vec<CaseFaults>,
    /// The number of systematic cases for which the test has too few cases.
    omitted: usize,
    seeds: Vec<u64>,
    /// Whether the test has asked for fewer cases than the default.
    is_limited: bool,
}

impl CasePlan {
    fn new(
        baseline: &Baseline,
        stated: Option<u32>,
        regressions: Option<&Regressions>,
    ) -> Result<Self, SearchError> {
        let stated = number_from_env("PROPTEST_CASES")?.or(stated.map(u64::from));
        let count = stated.unwrap_or(DEFAULT_CASES);
        if !(1..=CASES_MAX).contains(&count) {
            return Err(SearchError::InvalidCases(count));
        }
        let mut saved = Vec::new();
        if let Some(file) = regressions {
            for case in file.cases() {
                saved.push((case.seed, file.scenario(&case, &baseline.setup)?));
            }
        }
        let known = SortedSet::from_iter(saved.iter().map(|(seed, _)| *seed));
        // A scenario file stores its seed as a signed integer.
        let first = number_from_env("PROPTEST_RNG_SEED")?.unwrap_or(0) % (1 << 38) * CASES_MAX;
        let seeds = (first..first + count).filter(|seed| !known.contains(seed)).collect();
        let mut faults = systematic::faults(baseline).into_iter();
        let kept =
            faults.by_ref().take(stated.and_then(|it| it.try_into().ok()).unwrap_or(usize::MAX));
        let systematic = kept.map(|(kind, fault)| CaseFaults::Single(kind, fault.into())).collect();
        Ok(Self {
            saved,
            systematic,
            omitted: faults.len(),
            seeds,
            is_limited: count < DEFAULT_CASES,
        })
    }

    fn random_cases(&self) -> usize {
        self.saved.len() + self.seeds.len()
    }

    fn systematic_case(&self, index: usize) -> Option<&CaseFaults> {
        self.systematic.get(index.checked_sub(self.saved.len())?)
    }

    /// Returns the seed of a saved or a random case.
    fn seed(&self, index: usize) -> Option<u64> {
        let random =
            || self.seeds.get(index.checked_sub(self.saved.len() + self.systematic.len())?);
        self.saved.get(index).map(|(seed, _)| seed).or_else(random).copied()
    }

    fn saved_scenario(&self, index: usize) -> Option<&Scenario> {
        self.saved.get(index)?.1.as_ref()
    }

    fn describe_failure(&self, index: usize) -> String {
        let systematic = self.systematic.len();
        if self.systematic_case(index).is_some() {
            return format!(
                "Case {} of {systematic} with a single fault failed",
                index - self.saved.len() + 1
            );
        }
        let earlier = if index < self.saved.len() { index } else { index - systematic };
        format!("Case {} of {} failed", earlier + 1, self.random_cases())
    }
}

impl Trial<'_> {
    /// Tests the properties and Kafka's guarantees under the faults of a model. The *systematic* cases
    /// inject each kind of fault into each role, such as a leader or a consumer. Random cases with
    /// several faults follow. If a setting such as `min.insync.replicas=1` can break a required
    /// guarantee, further cases attack it, unless [`Trial::cases`] has shortened the search.
    ///
    /// The cases are the same in every run of the test. As in proptest, the environment variable
    /// `PROPTEST_RNG_SEED` selects other cases, `PROPTEST_CASES` overrides their number, and the
    /// faults of a failed case are saved in the directory `proptest-regressions`.
    ///
    /// # Errors
    ///
    /// Returns the first violation with a shrunk scenario and a replay command. Also returns an
    /// error if the model cannot be generated or if no case exercised one of the properties.
    #[track_caller]
    pub fn check_random(&self, model: &FaultModel) -> Result<SearchSummary, TestFailure> {
        crate::trial::test_output::note_slow_build();
        let (source, invalid) =
            (self.check_source(), |error: SearchError| self.untested(error.to_string()));
        let regressions = Regressions::new(Location::caller(), self.scenario, model)
            .filter(|_| self.search.saves_regressions);
        let baseline = Baseline::new(self.scenario, model, source)
            .and_then(Baseline::verified)
            .map_err(invalid)?;
        let plan =
            CasePlan::new(&baseline, self.search.cases, regressions.as_ref()).map_err(invalid)?;
        let passes = &|changed: &Scenario| self.passes_random(changed, model).unwrap_or(false);
        if let Some(finding) = self.main_finding(&baseline.totals) {
            return Err(self.refutation(
                finding,
                "The test failed without any generated fault".to_owned(),
                passes,
            ));
        }
        let cases = RandomCases { baseline, model: model.clone() };
        let (results, failed) = self.run_cases(&cases, &plan);
        let first =
            failed.iter().find_map(|(index, case)| Some((*index, self.main_finding(case)?)));
        let Some((index, finding)) = first else {
            self.attack(model, &plan, &results, passes)?;
            return self.summarize(&cases, &plan, results);
        };
        let mut runs = plan.describe_failure(index);
        // The cases for services all run with the seed of the scenario.
        let seed =
            plan.seed(index).filter(|_| self.services.is_none()).unwrap_or(self.scenario.seed);
        if let Some(Err(error)) =
            regressions.map(|it| it.save(seed, self.scenario, &finding.1.scenario))
        {
            runs += &format!(" and could not be saved ({error})");
        }
        Err(self.refutation(finding, runs, passes))
    }

    /// Returns whether the test has limited its search, so that a known weakness may go unattacked.
    fn is_limited(&self, model: &FaultModel, plan: &CasePlan) -> bool {
        model.is_restricted() || plan.is_limited || self.services.is_some()
    }

    /// Attacks the settings that can break a guarantee although all cases have passed.
    #[track_caller]
    fn attack(
        &self,
        model: &FaultModel,
        plan: &CasePlan,
        CaseResults { totals, .. }: &CaseResults,
        passes: &dyn Fn(&Scenario) -> bool,
    ) -> Result<(), TestFailure> {
        let weaknesses = Vec::from_iter(totals.guarantees.weaknesses.values().cloned());
        let Some(first) =
            weaknesses.first().filter(|_| !plan.is_limited && self.services.is_none())
        else {
            return Ok(());
        };
        let stages = attacks(self.scenario, model, &weaknesses, plan.seeds.len() as u64);
        let jobs = Plan::from_seeds(0..0).jobs;
        let report = self.run_stages(stages, jobs, &mut |_| ControlFlow::Continue(()));
        if let Some(CaseReport { runs, failure: Some((check, finding)), workload, .. }) = report {
            let runs = format!(
                "Case {runs} of the attack on {}{} failed",
                first.setting,
                with_workload(&workload)
            );
            return Err(self.refutation((&check.to_owned(), &finding), runs, passes));
        }
        if model.is_restricted() {
            return Ok(());
        }
        Err(self.untested(format!("{} was not tested: {}", first.requirement, unattacked(first))))
    }

    /// Returns the result of a search without a violation, which passes only if it has evidence.
    #[track_caller]
    fn summarize(
        &self,
        cases: &RandomCases,
        plan: &CasePlan,
        results: CaseResults,
    ) -> Result<SearchSummary, TestFailure> {
        let CaseResults { mut totals, injected, relevant } = results;
        let kinds = &cases.baseline.menu.kinds;
        // A few cases cannot be expected to contain every kind, so the summary lists only the kinds
        // that occurred.
        let missing = kinds
            .iter()
            .find(|(kind, _)| !injected.contains(kind))
            .filter(|_| injected.is_empty() || plan.random_cases() >= 16 * kinds.len());
        let mut reason = missing.map(|(kind, _)| SearchError::NeverGenerated(*kind).to_string());
        let misplaced =
            Vec::from_iter(injected.iter().filter(|it| !relevant.contains(it)).map(|it| it.word()));
        if !misplaced.is_empty() {
            let limit = format!(
                "{} in the records, because only other files were hit; a broker reads a topic's files \
                 for a consumer that starts late, and syncs them with flush.messages=1",
                misplaced.join(", ")
            );
            if relevant.is_empty() && totals.guarantees.counts.required().next().is_some() {
                reason.get_or_insert(format!("not tested: {limit}"));
            }
            totals.not_tested.insert(limit);
        }
        if let Some(reason) = reason.or(totals.gap("case")) {
            return Err(self.unfinished(reason, &totals));
        }
        if plan.omitted > 0 {
            let all = plan.systematic.len() + plan.omitted;
            totals.not_tested.insert(format!("{} of the {all} single faults, because the test has too few cases; use `cases({all})`", plan.omitted));
        }
        let names = injected.iter().map(|kind| kind.word()).collect::<Vec<_>>().join(", ");
        let covered = format!(
            "{} with up to {} of these faults at a time ({names}) and {}",
            counted(plan.random_cases(), "random case"),
            cases.overlap(),
            counted(plan.systematic.len(), "systematic case")
        );
        Ok(SearchSummary::print(format!("{}.", totals.conclusion(&covered)), totals))
    }

    /// Runs the cases until one fails. Also returns the failed cases by their index.
    fn run_cases(
        &self,
        cases: &RandomCases,
        plan: &CasePlan,
    ) -> (CaseResults, SortedMap<usize, super::SearchTotals>) {
        let mut results =
            CaseResults { totals: cases.baseline.totals.clone(), ..CaseResults::default() };

        let mut failed = SortedMap::new();
        let position = |index: u64| usize::try_from(index).unwrap_or_default();
        explore(
            &Plan::from_seeds(0..(plan.random_cases() + plan.systematic.len()) as u64),
            |index| self.run_case(cases, plan, position(index)),
            |index, case| {
                results.add(&case);
                failed.extend((case.totals.failed > 0).then_some((position(index), case.totals)));
                if failed.is_empty() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            },
        );
        (results, failed)
    }

    /// Repeats the generated cases with a changed scenario, and returns whether all of them pass.
    fn passes_random(&self, changed: &Scenario, model: &FaultModel) -> Result<bool, SearchError> {
        let baseline = Baseline::new(changed, model, self.check_source())?.verified()?;
        let plan = CasePlan::new(&baseline, self.search.cases, None)?;
        let totals =
            self.run_cases(&RandomCases { baseline, model: model.clone() }, &plan).0.totals;
        let is_safe = totals.guarantees.weaknesses.is_empty() || self.is_limited(model, &plan);
        Ok(totals.failed == 0 && totals.gap("case").is_none() && is_safe)
    }

    fn run_case(&self, cases: &RandomCases, plan: &CasePlan, index: usize) -> CaseResults {
        let source = self.check_source();
        let saved = plan.saved_scenario(index).map(|it| CaseResults::from_scenario(it, source));
        if let Some(results) = saved.filter(|it| it.totals.failed + it.totals.unsettled > 0) {
            return results;
        }
        let random = CaseFaults::Random(plan.seed(index).unwrap_or_default());
        let faults = plan.systematic_case(index).unwrap_or(&random);
        match self.services {
            Some(_) => cases.run_with_services(faults, source),
            None => cases.run(faults, source),
        }
    }
}
