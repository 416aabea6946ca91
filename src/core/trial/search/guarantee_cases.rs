//! The aimed cases with which `explore` follows its seeds if the scenario requires a guarantee, and
//! the attacks with which every search follows its cases if a setting can break a guarantee.
//!
//! The cases are those of [`Trial::check_random`](crate::Trial::check_random). An attack has more
//! cases, a third fault, or the workload that the weakness needs.
//!
//! Invariant: no case has a fault that the scenario's `[chaos]` table or the test's model excludes.
//!
//! Tests: `tui/tests/program/search/designs.rs`.

use std::ops::{ControlFlow, Range};

use super::baseline::Baseline;
use super::cases::{CaseFaults, RandomCases};
use super::{Finding, systematic};
use crate::scenario::internal::{Weakness, weakness};
use crate::scenario::{ChaosKind, FaultModel, Scenario};
use crate::sorted::SortedMap;
use crate::trial::Trial;
use crate::trial::explore::{Plan, explore};
use crate::trial::options::CheckSource as _;
use crate::trial::replay::failure_named;

/// The number of cases with several faults, without and with a known weakness.
const COMBINED_CASES: u64 = 8;
const ATTACK_CASES: u64 = 150;
/// The kinds that destroy no data, so that a safe design survives any three of them.
const OUTAGES: [ChaosKind; 4] =
    [ChaosKind::Crash, ChaosKind::Pause, ChaosKind::Cut, ChaosKind::BrokerCut];

#[must_use]
pub fn weaknesses(scenario: &Scenario) -> Vec<Weakness> {
    let required = scenario.required.iter();
    required.filter_map(|required| weakness(scenario, required)).collect()
}

/// Returns the default fault model with the limits that the scenario's `[chaos]` table states.
pub fn search_model(scenario: &Scenario) -> FaultModel {
    let mut model = FaultModel::default();
    let Some(chaos) = &scenario.chaos else { return model };
    let stated =
        scenario.value_with_settings().ok().and_then(|file| file.chaos).unwrap_or_default();
    if stated.kinds.is_some() {
        model = FaultModel::new(chaos.kinds.iter().copied());
        if chaos.kinds.contains(&ChaosKind::ClockJump) {
            model = model.clock_error_up_to(FaultModel::DEFAULT_CLOCK_ERROR);
        }
    }
    if stated.lasts.is_some() {
        model = model.lasting_up_to(chaos.lasts_max);
    }
    match scenario.strategy.overlap.filter(|_| stated.overlap.is_some()) {
        Some(overlap) => model.overlap(overlap),
        None => model,
    }
}

/// The results of the aimed cases, up to the first that failed.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct CaseReport {
    /// The number of cases, which is also the number of the case that failed.
    pub runs: u64,
    pub events: u64,
    /// The largest number of faults at a time.
    pub overlap: u32,
    /// The check or the guarantee that failed, with the scenario that repeats the case.
    pub failure: Option<(&'static str, Finding)>,
    /// The settings with which the failed case has changed the workload.
    pub workload: Vec<(String, String)>,
    pub unsettled: u64,
    pub is_interrupted: bool,
    /// Whether the user has limited the kinds of fault, their overlap or their duration.
    pub is_restricted: bool,
}

/// Some of the cases of one fault model.
pub(super) struct Stage {
    model: FaultModel,
    has_single_faults: bool,
    /// The seeds of the cases with several faults.
    combined: Range<u64>,
    workload: Vec<(String, String)>,
}

/// Returns the attacks on some weaknesses. The first `done` random cases of the model have run.
pub(super) fn attacks(
    scenario: &Scenario,
    model: &FaultModel,
    weaknesses: &[Weakness],
    done: u64,
) -> Vec<Stage> {
    let stage = |model: FaultModel, combined| Stage {
        model,
        has_single_faults: false,
        combined,
        workload: Vec::new(),
    };
    let mut stages = Vec::new();
    if weaknesses.is_empty() {
        return stages;
    }
    for Weakness { workload, .. } in weaknesses.iter().filter(|weak| !weak.workload.is_empty()) {
        let usual = stage(model.clone(), 0..COMBINED_CASES);
        stages.push(Stage { has_single_faults: true, workload: workload.clone(), ..usual });
    }
    stages.push(stage(model.clone(), done..ATTACK_CASES));
    let mut kinds = model.kinds_for(scenario).unwrap_or_default();
    // Among all kinds, a power failure rarely meets another one.
    if kinds.contains(&ChaosKind::Power) && model.stated_overlap() != Some(1) {
        stages.push(stage(model.only([ChaosKind::Power]), 0..ATTACK_CASES));
    }
    kinds.retain(|kind| OUTAGES.contains(kind));
    if model.stated_overlap().is_none() && !kinds.is_empty() {
        // Three faults of one kind hit all replicas far more often than a mixture does.
        let alike = Vec::from_iter(kinds.iter().map(|kind| vec![*kind]));
        let mixed = (kinds.len() > 1).then_some(kinds);
        for kinds in alike.into_iter().chain(mixed) {
            let three = model.only(kinds).overlap(FaultModel::DEFAULT_OVERLAP + 1);
            stages.push(stage(three, 0..ATTACK_CASES));
        }
    }
    stages
}

/// Returns `None` if the scenario has no random faults, or limits them in a way that an aimed fault
/// cannot respect: by their times, or by protecting a record's last replica.
fn stages(scenario: &Scenario, model: &FaultModel) -> Option<Vec<Stage>> {
    let stated =
        scenario.value_with_settings().ok().and_then(|file| file.chaos).unwrap_or_default();
    let is_timed = stated.from.is_some() || stated.until.is_some();
    if is_timed || scenario.fault_model().is_none() {
        return None;
    }
    let first = Stage {
        model: model.clone(),
        has_single_faults: true,
        combined: 0..COMBINED_CASES,
        workload: Vec::new(),
    };
    let attacks = attacks(scenario, model, &weaknesses(scenario), COMBINED_CASES);
    Some([first].into_iter().chain(attacks).collect())
}

/// Runs the cases of a scenario until one fails. `after_case` receives their number, and can stop
/// them. Returns `None` if no fault can be aimed at the scenario's run.
pub fn search_cases(
    scenario: &Scenario,
    jobs: usize,
    after_case: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Option<CaseReport> {
    let model = search_model(scenario);
    let report = Trial::new(scenario).run_stages(stages(scenario, &model)?, jobs, after_case)?;
    Some(CaseReport { is_restricted: model.is_restricted(), ..report })
}

/// Returns the scenario that repeats a case of [`search_cases`], or else the number of cases. The
/// first case has the number 1.
pub fn case_scenario(scenario: &Scenario, number: u64) -> Result<Scenario, u64> {
    let trial = Trial::new(scenario);
    let mut earlier = 0;
    for stage in stages(scenario, &search_model(scenario)).unwrap_or_default() {
        let (cases, faults) = trial.prepare(&stage).ok_or(earlier)?;
        let index = number.checked_sub(earlier + 1).and_then(|index| usize::try_from(index).ok());
        if let Some(faults) = index.and_then(|index| faults.get(index)) {
            return cases.replay(faults).ok_or(earlier);
        }
        earlier += faults.len() as u64;
    }
    Err(earlier)
}

impl Trial<'_> {
    fn prepare(&self, stage: &Stage) -> Option<(RandomCases, Vec<CaseFaults>)> {
        let changed =
            (!stage.workload.is_empty()).then(|| self.scenario.with_settings(&stage.workload));
        let changed = changed.transpose().ok()?;
        let scenario = changed.as_ref().unwrap_or(self.scenario);
        let baseline = Baseline::new(scenario, &stage.model, self.check_source()).ok()?;
        let singles =
            if stage.has_single_faults { systematic::faults(&baseline) } else { Vec::new() };
        let singles =
            singles.into_iter().map(|(kind, fault)| CaseFaults::Single(kind, fault.into()));
        let faults = singles.chain(stage.combined.clone().map(CaseFaults::Random)).collect();
        Some((RandomCases { baseline, model: stage.model.clone() }, faults))
    }

    pub(super) fn run_stages(
        &self,
        stages: Vec<Stage>,
        jobs: usize,
        after_case: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Option<CaseReport> {
        let mut report = CaseReport::default();
        for stage in stages {
            self.run_stage(&stage, jobs, &mut report, after_case)?;
            if report.failure.is_some() || report.is_interrupted {
                report.workload = stage.workload;
                break;
            }
        }
        Some(report)
    }

    fn run_stage(
        &self,
        stage: &Stage,
        jobs: usize,
        report: &mut CaseReport,
        after_case: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Option<()> {
        let (cases, faults) = self.prepare(stage)?;
        let source = self.check_source();
        let run_case = |index: u64| {
            let faults = faults.get(usize::try_from(index).ok()?)?;
            Some(cases.run(faults, source).totals)
        };
        report.overlap = report.overlap.max(cases.overlap());
        let mut finished = SortedMap::new();
        let mut has_failed = false;
        explore(
            &Plan { jobs, ..Plan::from_seeds(0..faults.len() as u64) },
            run_case,
            |index, case| {
                let Some(case) = case else { return ControlFlow::Continue(()) };
                has_failed |= case.failed > 0;
                finished.insert(index, case);
                report.is_interrupted |= after_case(report.runs + finished.len() as u64).is_break();
                let should_stop = report.is_interrupted || has_failed;
                if should_stop { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            },
        );
        // The cases start in order, so those up to the first failure are the same for any `jobs`.
        for case in finished.into_values() {
            report.runs += 1;
            report.events += case.events;
            report.unsettled += case.unsettled;
            if let Some((check, finding)) = self.main_finding(&case) {
                let own = self.new_checks().names().into_iter().find(|name| name == check);
                let name = own.or(failure_named(check)).unwrap_or("search");
                report.failure = Some((name, finding.clone()));
                break;
            }
        }
        Some(())
    }
}
