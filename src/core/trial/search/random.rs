//! Tests properties in random cases of a fault model.

use std::ops::ControlFlow;
use std::panic::Location;
use std::sync::Arc;

use super::baseline::Baseline;
use super::generator::Generator;
use super::menu::FaultMenu;
use super::regressions::{Case, Regressions, number_from_env};
use super::{Finding, SearchError, SearchSummary, SearchTotals};
use crate::event::counted;
use crate::revisions::later::LaterCorrections;
use crate::revisions::run_revision;
use crate::scenario::{ChaosKind, FaultModel, Scenario};
use crate::sorted::{SortedMap, SortedSet};
use crate::trial::explore::{Plan, explore};
use crate::trial::options::CheckSource;
use crate::trial::simulation::checked_run::CheckedRun;
use crate::trial::simulation::settled;
use crate::trial::simulation::setup::RunSetup;
use crate::trial::{TestFailure, Trial};
use tribunal_scenario::internal::{Effect, revision};

/// The maximum number of bursts of faults in a case.
const BURSTS_MAX: usize = 4;
/// The distance between the first cases of two values of `PROPTEST_RNG_SEED`.
const CASES_MAX: u64 = 1 << 24;

/// The random cases of a fault model in one scenario.
#[doc(hidden)]
pub struct RandomCases {
    baseline: Baseline,
    model: FaultModel,
}

impl RandomCases {
    pub fn new(scenario: &Scenario, model: &FaultModel) -> Result<Self, SearchError> {
        Ok(Self { baseline: Baseline::new(scenario, model, None)?, model: model.clone() })
    }

    /// Returns the scenario with one burst of faults, of which it keeps those that `is_kept`
    /// selects by their index. A second burst could overlap the first one if the scenario runs with
    /// another seed.
    pub fn scenario(&self, case: u64, is_kept: &dyn Fn(usize) -> bool) -> Option<Scenario> {
        self.burst(case, is_kept).map(|(scenario, _)| scenario)
    }

    fn burst(
        &self,
        case: u64,
        is_kept: &dyn Fn(usize) -> bool,
    ) -> Option<(Scenario, SortedSet<ChaosKind>)> {
        let Baseline { setup, menu, steps, .. } = &self.baseline;
        let mut run = CheckedRun::new(Arc::clone(setup), None);
        let mut generator = Generator::new(menu, steps, self.overlap(), case);
        generator.inject(&mut run, 1);
        let mut schedule = run.driver.schedule.clone();
        schedule.end = run.driver.now().max(setup.planned_end()).plus(setup.timeouts.longest());
        let mut indexes = 0..;
        schedule.faults.retain(|fault| fault.is_follow_up || indexes.next().is_some_and(is_kept));
        Some((schedule.add_to(&setup.original)?, generator.injected))
    }

    fn overlap(&self) -> u32 {
        self.model.stated_overlap().unwrap_or(FaultModel::DEFAULT_OVERLAP)
    }

    /// Runs the case with this seed, which decides both the faults and the random choices of the
    /// run.
    fn run(
        &self,
        seed: u64,
        source: Option<&dyn CheckSource>,
    ) -> (SearchTotals, SortedSet<ChaosKind>) {
        let setup = Arc::new(RunSetup::new(&self.baseline.setup.original, seed));
        // `[[vary]]` can give each seed different timeouts.
        let menu = FaultMenu::new(&setup.scenario, &self.model);
        let mut generator = Generator::new(
            menu.as_ref().unwrap_or(&self.baseline.menu),
            &self.baseline.steps,
            self.overlap(),
            seed,
        );
        let (mut run, mut totals) =
            (CheckedRun::new(Arc::clone(&setup), source), SearchTotals::default());
        generator.inject(&mut run, BURSTS_MAX);
        run.settle(setup.planned_end());
        let run = run.finish();
        totals.add_run(&run, &setup.original);
        // For example, bit rot tests nothing unless the broker reads its disk.
        let effects = run.outcome.summary.faults.iter().skip(setup.scenario.faults.len());
        let effective =
            run.schedule.faults.iter().zip(effects).filter(|(_, it)| it.effect.disk_calls > 0);
        let disks =
            Vec::from_iter(effective.filter_map(|(added, _)| match added.spec.action.effect {
                Effect::Disk { failure, capacity: None, .. } => Some(failure),
                _ => None,
            }));
        generator
            .injected
            .retain(|kind| kind.disk_fault().is_none_or(|fault| disks.contains(&fault)));
        (totals, generator.injected)
    }
}

impl Trial<'_> {
    /// Tests the properties and Kafka's guarantees in random cases, each with different faults of
    /// the model.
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
        let seeds = self.case_seeds(regressions.as_ref()).map_err(invalid)?;
        let baseline = Baseline::new(self.scenario, model, source)
            .and_then(Baseline::verified)
            .map_err(invalid)?;
        let (mut totals, mut injected) = (baseline.totals.clone(), SortedSet::new());
        if let Some(finding) = self.main_finding(&totals) {
            return Err(
                self.refutation(finding, "The test failed without any generated fault".to_owned())
            );
        }
        let mut saved = SortedMap::new();
        for ((index, case), file) in (0_u64..).zip(&seeds).zip(regressions.iter().cycle()) {
            saved.extend(
                file.scenario(case, &baseline.setup).map_err(invalid)?.map(|it| (index, it)),
            );
        }
        let (cases, mut failed) =
            (RandomCases { baseline, model: model.clone() }, SortedMap::new());
        let seed = |index: u64| {
            usize::try_from(index)
                .ok()
                .and_then(|index| seeds.get(index))
                .map_or(0, |case| case.seed)
        };
        explore(
            &Plan::from_seeds(0..seeds.len() as u64),
            |index| self.run_case(&cases, seed(index), saved.get(&index)),
            |index, (case, kinds)| {
                totals.add(&case);
                injected.extend(kinds);
                failed.extend((case.failed > 0).then_some((index, case)));
                if failed.is_empty() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            },
        );
        if let Some((index, finding)) =
            failed.iter().find_map(|(index, case)| Some((*index, self.main_finding(case)?)))
        {
            // The cases for services all run with the seed of the scenario.
            let seed = if self.services.is_some() { self.scenario.seed } else { seed(index) };
            let replayed = saved.get(&index).filter(|it| revision(it).is_some() && self.fails(it));
            if let Some(replayed) = replayed {
                let runs = format!("Case {} of {} failed", index + 1, seeds.len());
                return Err(self.replayed_refutation(finding, runs, replayed));
            }
            let error = regressions.and_then(|regressions| {
                regressions.save(seed, self.scenario, &finding.1.scenario).err()
            });
            let note =
                error.map(|error| format!(" and could not be saved ({error})")).unwrap_or_default();
            return Err(self.refutation(
                finding,
                format!("Case {} of {} failed{note}", index + 1, seeds.len()),
            ));
        }
        // A few cases cannot be expected to contain every kind, so the summary lists only the kinds
        // that occurred.
        let kinds = &cases.baseline.menu.kinds;
        let missing = kinds
            .iter()
            .find(|(kind, _)| !injected.contains(kind))
            .filter(|_| injected.is_empty() || seeds.len() >= 16 * kinds.len());
        if let Some(reason) = missing
            .map(|(kind, _)| SearchError::NeverGenerated(*kind).to_string())
            .or(totals.gap("case"))
        {
            return Err(self.unfinished(reason, &totals));
        }
        let names = injected.iter().map(|kind| kind.word()).collect::<Vec<_>>().join(", ");
        let covered = format!(
            "{} with up to {} of these faults at a time ({names})",
            counted(seeds.len(), "random case"),
            cases.overlap()
        );
        Ok(SearchSummary::print(format!("{}.", totals.conclusion(&covered)), totals))
    }

    fn fails(&self, scenario: &Scenario) -> bool {
        settled::run(scenario, true, self.check_source()).violations().next().is_some()
    }

    /// Returns the error for a saved case that failed with the rules of an earlier revision.
    #[track_caller]
    fn replayed_refutation(
        &self,
        finding: (&String, &Finding),
        mut runs: String,
        replayed: &Scenario,
    ) -> TestFailure {
        runs += &format!(" with the rules of simulator revision {}", run_revision(replayed));
        if let Some(later) = LaterCorrections::find(replayed, |scenario| self.fails(scenario)) {
            let names: Vec<_> = later.rules.iter().map(|rule| rule.name()).collect();
            runs += &format!(
                " (it passes with the correction {}, so you can delete its line in \
                 proptest-regressions)",
                names.join(" and ")
            );
        }
        self.refutation_with_rules(finding, runs, replayed)
    }

    fn run_case(
        &self,
        cases: &RandomCases,
        seed: u64,
        saved: Option<&Scenario>,
    ) -> (SearchTotals, SortedSet<ChaosKind>) {
        let run = |scenario: &Scenario| {
            let mut totals = SearchTotals::default();
            totals.add_run(&settled::run(scenario, true, self.check_source()), scenario);
            totals
        };
        if let Some(totals) = saved.map(run).filter(|totals| totals.failed + totals.unsettled > 0) {
            return (totals, SortedSet::new());
        }
        if self.services.is_none() {
            return cases.run(seed, self.check_source());
        }
        let (scenario, kinds) =
            cases.burst(seed, &|_| true).expect("the generated faults are valid");
        (run(&scenario), kinds)
    }

    fn case_seeds(&self, regressions: Option<&Regressions>) -> Result<Vec<Case>, SearchError> {
        let count = number_from_env("PROPTEST_CASES")?.unwrap_or(self.search.cases.into());
        if !(1..=CASES_MAX).contains(&count) {
            return Err(SearchError::InvalidCases(count));
        }
        // A scenario file stores its seed as a signed integer.
        let first = number_from_env("PROPTEST_RNG_SEED")?.unwrap_or(0) % (1 << 38) * CASES_MAX;
        let mut cases = regressions.map(Regressions::cases).unwrap_or_default();
        let saved = SortedSet::from_iter(cases.iter().map(|case| case.seed));
        let new = (first..first + count).filter(|seed| !saved.contains(seed));
        cases.extend(new.map(|seed| Case { seed, revision: None, faults: None }));
        Ok(cases)
    }
}
