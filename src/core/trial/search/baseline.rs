//! The run without generated faults, from which every search starts.

use std::sync::Arc;

use super::menu::FaultMenu;
use super::{SearchError, SearchTotals};
use crate::check::Harm;
use crate::scenario::internal::matches_text_with_any_seed;
use crate::scenario::{FaultModel, Scenario};
use crate::trial::options::CheckSource;
use crate::trial::simulation::checked_run::CheckedRun;
use crate::trial::simulation::setup::RunSetup;
use crate::trial::simulation::steps::ProtocolStep;

pub(super) struct Baseline {
    pub setup: Arc<RunSetup>,
    pub menu: FaultMenu,
    pub steps: Vec<ProtocolStep>,
    pub totals: SearchTotals,
    /// The reason why no search of this scenario can pass, such as a scripted fault that never
    /// fires.
    flaw: Option<String>,
}

impl Baseline {
    pub fn new(
        scenario: &Scenario,
        model: &FaultModel,
        source: Option<&dyn CheckSource>,
    ) -> Result<Self, SearchError> {
        if scenario.chaos.is_some() && scenario.fault_model().is_none() {
            return Err(SearchError::RandomFaults);
        }
        if !matches_text_with_any_seed(scenario) {
            return Err(SearchError::NotInText);
        }
        let setup =
            Arc::new(RunSetup::new(&Scenario { chaos: None, ..scenario.clone() }, scenario.seed));
        let menu = FaultMenu::new(&setup.scenario, model)?;
        // Only the steps of this run matter if the services are missing from it.
        let with_services =
            source.and_then(|it| it.run_services(&setup.original, scenario.seed, false));
        let mut run =
            CheckedRun::new(Arc::clone(&setup), source.filter(|_| with_services.is_none()))
                .with_details();
        run.driver.record_steps();
        run.settle(setup.planned_end());
        let (steps, mut run) = (run.driver.take_steps(), run.finish());
        if let Some(outcome) = with_services {
            run.outcome = outcome;
        }
        let mut totals = SearchTotals::default();
        totals.add_run(&run, &setup.original);
        if steps.is_empty() {
            return Err(SearchError::NothingTested(
                "no client sends a record or joins a group".to_owned(),
            ));
        }
        let verdict = &run.outcome.verdict;
        let is_flaw =
            |kind: Harm, depends_on_seed: bool| kind.is_error_in_test() && !depends_on_seed;
        let flaws = verdict
            .failures()
            .into_iter()
            .filter(|failure| is_flaw(failure.harm, failure.depends_on_seed));
        let flaws = flaws.map(|failure| failure.summary.as_str());
        let flaw = flaws.chain(verdict.doubts()).next().map(str::to_owned);
        let flaw = flaw
            .or((run.outcome.counts.acked == 0).then(|| "no record was acknowledged".to_owned()));
        Ok(Self { setup, menu, steps, totals, flaw })
    }

    /// Returns an error if the run has no violation but does not test what its scenario describes.
    pub fn verified(self) -> Result<Self, SearchError> {
        match &self.flaw {
            Some(flaw) if self.totals.failed == 0 => Err(SearchError::NothingTested(flaw.clone())),
            _ => Ok(self),
        }
    }
}
