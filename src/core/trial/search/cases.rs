//! Runs the systematic and the random cases of a fault model.

use std::sync::Arc;

use super::baseline::Baseline;
use super::generator::{Generator, has_running_target};
use super::menu::FaultMenu;
use super::{SearchError, SearchTotals};
use crate::scenario::{ChaosKind, FaultModel, Scenario};
use crate::sorted::SortedSet;
use crate::time::Instant;
use crate::trial::options::CheckSource;
use crate::trial::simulation::checked_run::CheckedRun;
use crate::trial::simulation::driver::PlannedFault;
use crate::trial::simulation::saved;
use crate::trial::simulation::setup::RunSetup;
use tribunal_scenario::internal::Effect;

/// The maximum number of bursts of faults in a case.
const BURSTS_MAX: usize = 4;

/// The cases of a fault model in one scenario.
#[doc(hidden)]
pub struct RandomCases {
    pub(super) baseline: Baseline,
    pub(super) model: FaultModel,
}

pub(super) enum CaseFaults {
    /// The seed decides both the faults and the random choices of the run.
    Random(u64),
    Single(ChaosKind, Box<PlannedFault>),
}

#[derive(Default)]
pub(super) struct CaseResults {
    pub totals: SearchTotals,
    /// The kinds of fault that had an effect.
    pub injected: SortedSet<ChaosKind>,
    /// Like `injected`, without the disk faults that hit no file of the scenario's topics.
    pub relevant: SortedSet<ChaosKind>,
}

impl CaseResults {
    /// Runs a scenario that includes its faults.
    pub fn from_scenario(scenario: &Scenario, source: Option<&dyn CheckSource>) -> Self {
        let mut results = Self::default();
        results.totals.add_run(&saved::run(scenario, source), scenario);
        results
    }

    pub fn add(&mut self, other: &Self) {
        self.totals.add(&other.totals);
        self.injected.extend(other.injected.iter().copied());
        self.relevant.extend(other.relevant.iter().copied());
    }
}

impl RandomCases {
    pub fn new(scenario: &Scenario, model: &FaultModel) -> Result<Self, SearchError> {
        Ok(Self { baseline: Baseline::new(scenario, model, None)?, model: model.clone() })
    }

    /// Returns the scenario with one burst of faults, of which it keeps those that `is_kept`
    /// selects by their index. A second burst could overlap the first one if the scenario runs with
    /// another seed.
    pub fn scenario(&self, case: u64, is_kept: &dyn Fn(usize) -> bool) -> Option<Scenario> {
        self.burst(&CaseFaults::Random(case), is_kept).map(|(scenario, _)| scenario)
    }

    fn burst(
        &self,
        faults: &CaseFaults,
        is_kept: &dyn Fn(usize) -> bool,
    ) -> Option<(Scenario, SortedSet<ChaosKind>)> {
        let setup = &self.baseline.setup;
        let mut run = CheckedRun::new(Arc::clone(setup), None);
        let injected = self.inject(&mut run, faults, 1);
        let mut schedule = run.driver.schedule.clone();
        schedule.end = run.driver.now().max(setup.planned_end()).plus(setup.timeouts.longest());
        let mut indexes = 0..;
        schedule.faults.retain(|fault| fault.is_follow_up || indexes.next().is_some_and(is_kept));
        Some((schedule.add_to(&setup.original)?, injected))
    }

    pub(super) fn overlap(&self) -> u32 {
        self.model.stated_overlap().unwrap_or(FaultModel::DEFAULT_OVERLAP)
    }

    fn inject(
        &self,
        run: &mut CheckedRun<'_>,
        faults: &CaseFaults,
        bursts: usize,
    ) -> SortedSet<ChaosKind> {
        match faults {
            CaseFaults::Random(seed) => {
                // `[[vary]]` can give each seed different timeouts.
                let menu = FaultMenu::new(&run.driver.setup.scenario, &self.model);
                let menu = menu.as_ref().unwrap_or(&self.baseline.menu);
                let mut generator =
                    Generator::new(menu, &self.baseline.steps, self.overlap(), *seed);
                generator.inject(run, bursts);
                generator.injected
            }
            CaseFaults::Single(kind, fault) => {
                run.advance(Instant(fault.at.0 - 1));
                if !has_running_target(&run.driver, fault) {
                    return SortedSet::new();
                }
                run.driver.inject(PlannedFault::clone(fault));
                run.recover();
                SortedSet::from_iter([*kind])
            }
        }
    }

    /// A service cannot be forked, so the faults are planned in a run without it.
    pub(super) fn run_with_services(
        &self,
        faults: &CaseFaults,
        source: Option<&dyn CheckSource>,
    ) -> CaseResults {
        let (scenario, injected) =
            self.burst(faults, &|_| true).expect("the generated faults are valid");
        CaseResults {
            relevant: injected.clone(),
            injected,
            ..CaseResults::from_scenario(&scenario, source)
        }
    }

    fn simulate<'a>(
        &self,
        faults: &CaseFaults,
        source: Option<&'a dyn CheckSource>,
    ) -> (CheckedRun<'a>, SortedSet<ChaosKind>) {
        let setup = match faults {
            CaseFaults::Random(seed) => {
                Arc::new(RunSetup::new(&self.baseline.setup.original, *seed))
            }
            CaseFaults::Single(..) => Arc::clone(&self.baseline.setup),
        };
        let mut run = CheckedRun::new(Arc::clone(&setup), source);
        let injected = self.inject(&mut run, faults, BURSTS_MAX);
        run.complete(setup.planned_end());
        (run, injected)
    }

    /// Returns the scenario that repeats a case.
    pub(super) fn replay(&self, faults: &CaseFaults) -> Option<Scenario> {
        let (run, _) = self.simulate(faults, None);
        let setup = Arc::clone(&run.driver.setup);
        run.finish().schedule.add_to(&setup.original)
    }

    pub(super) fn run(&self, faults: &CaseFaults, source: Option<&dyn CheckSource>) -> CaseResults {
        let (run, mut injected) = self.simulate(faults, source);
        let setup = Arc::clone(&run.driver.setup);
        let mut relevant = injected.clone();
        relevant.retain(|kind| {
            kind.disk_fault().is_none_or(|it| run.driver.topic_disk_faults().contains(&it))
        });
        let run = run.finish();
        let mut totals = SearchTotals::default();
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
        injected.retain(|kind| kind.disk_fault().is_none_or(|fault| disks.contains(&fault)));
        CaseResults { totals, injected, relevant }
    }
}
