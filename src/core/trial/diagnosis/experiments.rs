//! Tests a diagnosis by running the scenario again without some of its faults, with each remedy,
//! and with the repair.
//!
//! A remedy is measured with the seed and all faults of the run, so its printed command gives the
//! printed result. Other seeds, with only the trigger and the restarts, then show that the result
//! is no accident.
//!
//! Invariant: the budget counts events instead of time, so the result is the same on every machine.

use super::attribution::{Attribution, RepairSearch};
use super::measure::Measure;
use super::observation::{Observation, Original, Rerun, side_effect};
use super::trigger::{TriggerSearch, observe};
use crate::trial::claims::Claim;

use super::{Diagnosis, Incident, Remedy, Search};
use crate::event::{Event, Fact, FaultFact};
use crate::scenario::Scenario;
use crate::scenario::internal::{Effect, Fault};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::time::Duration;
use crate::trace::excerpt::Selection;
use crate::trace::narration::timeline;
use crate::trial::remedies::search::{Confirmed, RemedySearch, Reruns};
use crate::trial::remedies::{CONFIRMING_SEEDS, Change};
use crate::trial::verdict::Standing;
use crate::trial::{Trial, shrink};
use tribunal_sim::internal::Forks;

/// The number of runs that are kept for the cause and the fix before a trigger is searched for.
const RESERVED_RUNS: u64 = 2 * CONFIRMING_SEEDS as u64;
/// The number of seeds that are searched for the incident.
const SEEDS_MAX: u64 = 12;

/// Repeats a failed search with a remedy, and returns whether the search then passes.
pub(in crate::trial) type SearchAgain<'a> = dyn Fn(&Remedy) -> bool + 'a;

/// The experiments for the incidents of one run, which share a budget.
#[derive(Debug)]
pub struct Experiments {
    /// The scenario, or `None` if the run cannot be repeated.
    scenario: Option<Scenario>,
    /// The scenario with scripted faults in place of its random ones.
    scripted: Option<Scenario>,
    /// The small example of the run's failure, if the caller has it, with the failed check.
    example: Option<(Scenario, String)>,
    diagnosis: Diagnosis,
    cost_per_run: u64,
    budget: u64,
    /// Whether the budget has prevented a run for the current incident.
    is_exhausted: bool,
    /// The runs with only the trigger of the current incident, by seed.
    baselines: SortedMap<u64, Observation>,
    /// The claims of the current incident's measures, each with whether it holds.
    claims: Vec<(Claim, bool)>,
}

/// What the remedies of one incident are compared with.
struct Comparison<'a> {
    original: &'a Original<'a>,
    whole: &'a Scenario,
    baseline: Observation,
    /// The scenario for the other seeds, and the faults that they get.
    reduced: &'a Scenario,
    trigger: &'a [Fault],
    search: Option<&'a SearchAgain<'a>>,
}

/// The reruns of one incident. Its own run decides, and other seeds confirm.
struct IncidentReruns<'a> {
    experiments: &'a mut Experiments,
    comparison: &'a Comparison<'a>,
    /// The results so far, by the settings of their remedies.
    measured: SortedMap<Vec<String>, Option<(Remedy, Observation)>>,
    confirmed: SortedSet<Vec<String>>,
}

impl IncidentReruns<'_> {
    fn measure(&mut self, changes: &[Vec<Change>]) -> Option<(Remedy, Observation)> {
        let whole = self.comparison.whole;
        let remedy = Remedy::new(&whole.for_seed(whole.seed), changes.concat())?;
        if !self.measured.contains_key(&remedy.settings) && !self.experiments.affords(1) {
            return None;
        }
        let result = self.measured.entry(remedy.settings.clone());
        result.or_insert_with(|| self.experiments.measure(remedy, self.comparison)).clone()
    }
}

impl Reruns for IncidentReruns<'_> {
    type Change = Vec<Change>;
    type Remedy = Remedy;

    fn harm(&mut self, changes: &[Vec<Change>]) -> Option<u64> {
        self.measure(changes).map(|(_, result)| result.harm.value)
    }

    fn confirm(&mut self, changes: &[Vec<Change>]) -> Option<Confirmed<Remedy>> {
        let (remedy, result) =
            self.measure(changes).filter(|(it, _)| self.confirmed.insert(it.settings.clone()))?;
        self.experiments.confirm(remedy, result, self.comparison)
    }
}

fn with_remedy(scenario: &Scenario, remedy: &Remedy) -> Option<Scenario> {
    let changed = remedy.apply(scenario)?.for_seed(scenario.seed).into_owned();
    // The expectation enables some checks, and it applies only to the original settings.
    Some(Scenario { seed: scenario.seed, settings: scenario.settings.clone(), ..changed })
}

impl Experiments {
    /// The default number of events that all experiments may simulate together.
    pub const DEFAULT_BUDGET: u64 = 4_000_000;
    /// The budget for a lesson, which must not keep a student waiting.
    #[doc(hidden)]
    pub const LESSON_BUDGET: u64 = 200_000;

    /// Prepares the experiments for a diagnosis of `scenario`. They simulate about `budget` events
    /// at most.
    #[must_use]
    pub fn new(scenario: &Scenario, diagnosis: &Diagnosis, budget: u64) -> Self {
        let is_repeatable = scenario.services.is_empty()
            && !diagnosis.has_applications
            && !scenario.is_changed_run();
        Self {
            scenario: is_repeatable
                .then(|| Scenario { seed: diagnosis.seed, ..scenario.clone().for_new_runs() }),
            scripted: None,
            example: None,
            diagnosis: diagnosis.clone(),
            cost_per_run: diagnosis.event_count.max(1),
            budget,
            is_exhausted: false,
            baselines: SortedMap::new(),
            claims: Vec::new(),
        }
    }

    /// Limits the budget to 800 events for each millisecond of `limit`. No clock is read.
    #[doc(hidden)]
    #[must_use]
    pub fn within(self, limit: Duration, _run_time: Duration, _clock: fn() -> Duration) -> Self {
        Self { budget: self.budget.min(limit.as_millis().saturating_mul(800)), ..self }
    }

    /// Supplies the small example of a failed check, so that it is not searched for again.
    #[doc(hidden)]
    pub fn set_example(&mut self, example: &Scenario, check: &str) {
        self.example = Some((example.clone(), check.to_owned()));
    }

    /// Sets the trigger of an incident, adds the rules that an experiment proves, selects the best
    /// remedy that none refutes, and tests the repair.
    pub fn test(&mut self, incident: &mut Incident) {
        self.test_with(incident, None);
    }

    pub(crate) fn test_with(&mut self, incident: &mut Incident, search: Option<&SearchAgain<'_>>) {
        let Some(scenario) = self.scenario.clone() else { return };
        self.is_exhausted = false;
        // A run without a change proves nothing by itself.
        if self.affords(2) {
            let rerun = |it: &Scenario, seed, forks: Option<&Forks>| {
                Trial::new(it).with_forks(forks).run_with_excerpt(seed, Selection::default()).0
            };
            self.test_cause_and_fix(&scenario, incident, &rerun, search);
        }
        if incident.repair.is_some() && self.affords(1) {
            incident.repair = incident.repair.take().and_then(|repair| repair.tested(&scenario));
            self.charge(self.cost_per_run);
        }
        incident.rerun_claims = std::mem::take(&mut self.claims);
        incident.needs_budget = self.is_exhausted;
    }

    /// Tests the incident of a failed Rust test. `rerun` applies the test's properties and services.
    pub(in crate::trial) fn test_failure(
        scenario: &Scenario,
        diagnosis: &mut Diagnosis,
        check: &str,
        rerun: &Rerun<'_>,
        search: &SearchAgain<'_>,
    ) {
        let budget = diagnosis
            .event_count
            .saturating_mul(3 * SEEDS_MAX)
            .clamp(600_000, Self::DEFAULT_BUDGET);
        let mut experiments = Self::new(scenario, diagnosis, budget);
        let Some(index) = diagnosis.findings.iter().position(|it| it.checks.contains(&check))
        else {
            return;
        };
        if let Some(incident) =
            diagnosis.incidents.iter_mut().find(|it| it.findings.contains(&index))
        {
            experiments.test_cause_and_fix(scenario, incident, rerun, Some(search));
            incident.rerun_claims = experiments.claims;
        }
    }

    fn test_cause_and_fix(
        &mut self,
        whole: &Scenario,
        incident: &mut Incident,
        rerun: &Rerun<'_>,
        search: Option<&SearchAgain<'_>>,
    ) {
        self.attribute(whole, incident, rerun);
        let original =
            &Original { measure: Measure::new(incident, &self.diagnosis.incidents, whole), rerun };
        let baseline = self.run(whole, &whole.faults, whole.seed, original);
        let Some(baseline) = baseline.filter(|it| it.harm.value > 0) else { return };
        let scripted = self.scripted(whole, original, &baseline);
        let trigger = scripted
            .as_ref()
            .and_then(|scripted| self.find_trigger(scripted, incident, original, &baseline));
        let reduced = scripted.as_ref().unwrap_or(whole);
        // The harm may not need a restart, but without it a remedy would face an endless outage.
        let is_kept = |fault: &&Fault| {
            trigger.as_ref().is_none_or(|needed| needed.contains(fault))
                || fault.action.effect == Effect::Restart
        };
        let trigger = &Vec::from_iter(reduced.faults.iter().filter(is_kept).cloned());
        let comparison = Comparison { original, whole, baseline, reduced, trigger, search };
        self.baselines = SortedMap::new();
        if let Attribution::KnownBug(_) = incident.attribution {
            return;
        }
        let proof = self.prove_hypothesis(&comparison, incident);
        if let Search::Stored(_) = incident.search {
            // The lesson stores what the other seeds show.
            if let Some(stored) = &mut incident.fix
                && let Some((measured, _)) = self.measure(stored.clone(), &comparison)
            {
                stored.measurement = measured.measurement;
                stored.effects = measured.effects;
            }
            return;
        }
        incident.fix = proof.or_else(|| self.find_fix(&comparison, incident));
    }

    /// Tries the repairs before any setting, because they change far less of a run.
    fn attribute(&mut self, whole: &Scenario, incident: &mut Incident, rerun: &Rerun<'_>) {
        let Some(suspicion) = &incident.suspicion else { return };
        let mut search =
            RepairSearch { suspicion, rerun, budget: self.budget, size: self.cost_per_run };
        let example = self.example.as_ref().filter(|(_, check)| check == suspicion.check);
        let found = search.run(whole, example.map(|(example, _)| example));
        self.budget = search.budget;
        self.is_exhausted |= found.is_none();
        incident.attribution = found.unwrap_or(Attribution::NotTested);
        if let Attribution::KnownBug(bug) = incident.attribution {
            incident.attribute_to(bug);
        }
    }

    /// Returns a version of the run without random faults, if that version has the incident.
    fn scripted(
        &mut self,
        whole: &Scenario,
        original: &Original<'_>,
        baseline: &Observation,
    ) -> Option<Scenario> {
        if whole.chaos.is_none() {
            return Some(whole.clone());
        }
        if self.scripted.is_none() && self.affords(RESERVED_RUNS + 4) {
            let scripted = shrink::script_random_faults(whole, whole.seed).ok();
            self.scripted = scripted.map(|scripted| Scenario { seed: whole.seed, ..scripted });
            self.charge(self.cost_per_run);
        }
        let scripted = self.scripted.clone()?;
        self.run(&scripted, &scripted.faults, whole.seed, original)?
            .harm
            .repeats(&baseline.harm)
            .then_some(scripted)
    }

    /// Adds the first hypothesis that holds to the cause. Returns its test if that is also a fix.
    fn prove_hypothesis(
        &mut self,
        comparison: &Comparison<'_>,
        incident: &mut Incident,
    ) -> Option<Remedy> {
        let sampled = comparison.whole.for_seed(comparison.whole.seed);
        for hypothesis in &comparison.original.measure.incident.hypotheses {
            if !self.affords(1) {
                break;
            }
            let measured = Remedy::new(&sampled, hypothesis.test.clone())
                .and_then(|it| self.measure(it, comparison));
            let Some(proof) =
                measured.and_then(|(test, result)| self.confirm(test, result, comparison))
            else {
                incident.hypotheses.remove(0);
                continue;
            };
            let rule = hypothesis.mechanism.clone();
            let is_fix = rule.candidates.contains(&hypothesis.test);
            incident.mechanism = Some(rule.caused_by(incident.mechanism.take()));
            incident.hypotheses.clear();
            return is_fix.then_some(proof.remedy);
        }
        None
    }

    fn find_fix(&mut self, comparison: &Comparison<'_>, incident: &mut Incident) -> Option<Remedy> {
        let mut remedies = incident.remedies(&comparison.whole.for_seed(comparison.whole.seed));
        remedies.retain(|remedy| remedy.apply(comparison.whole).is_some());
        // Times do not contradict each other, and consecutive waits can need several of them.
        let mut keys = SortedSet::new();
        let times = remedies.iter().filter(|it| {
            it.changes.first().is_some_and(|it| {
                it.entry.key.rsplit('.').next() == Some("ms") && keys.insert(it.entry.key)
            })
        });
        let search = RemedySearch {
            alternatives: remedies.iter().map(|it| vec![it.changes.clone()]).collect(),
            combinable: times.map(|it| it.changes.clone()).collect(),
            before: comparison.baseline.harm.value,
            goal: 0,
        };
        let mut reruns = IncidentReruns {
            experiments: self,
            comparison,
            measured: SortedMap::new(),
            confirmed: SortedSet::new(),
        };
        let found = search.run(&mut reruns);
        let is_measured = |it: &Remedy| reruns.measured.contains_key(&it.settings);
        let is_complete = found.is_some() || remedies.iter().all(is_measured);
        incident.search = if is_complete { Search::Tried(remedies.len()) } else { Search::NotRun };
        found.or(incident.fix.take().filter(|it| !is_complete && !is_measured(it)))
    }

    /// Applies a remedy to the whole run. Returns `None` unless it reduces the harm.
    fn measure(
        &mut self,
        mut remedy: Remedy,
        comparison: &Comparison<'_>,
    ) -> Option<(Remedy, Observation)> {
        let Comparison { original, whole, baseline, .. } = comparison;
        let incident = &original.measure.incident;
        let changed = with_remedy(whole, &remedy)?;
        let result = self.run(&changed, &changed.faults, whole.seed, original)?;
        remedy.seeds = 1;
        remedy.only_shortens = result.harm.value > 0;
        remedy.measurement = Some(original.measure.compare(&baseline.harm, &result.harm));
        remedy.effects = result.effects(baseline, &original.measure);
        if incident.standing < Standing::Expected {
            remedy.still_fails = result.failures.iter().copied().collect();
        }
        result.is_better_than(baseline, incident).then_some((remedy, result))
    }

    /// Tries a measured remedy with other seeds that have the harm, and with the search that found
    /// it. Returns `None` if the remedy does not help with one of those seeds.
    fn confirm(
        &mut self,
        mut fix: Remedy,
        result: Observation,
        comparison: &Comparison<'_>,
    ) -> Option<Confirmed<Remedy>> {
        let Comparison { original, reduced: scenario, trigger, .. } = *comparison;
        let harm = result.harm.value;
        let incident = &original.measure.incident;
        let changed = with_remedy(scenario, &fix)?;
        let mut pairs = vec![(comparison.baseline.clone(), result)];
        for seed in (1..SEEDS_MAX).map(|offset| scenario.seed.wrapping_add(offset)) {
            let known = self.baselines.get(&seed).cloned();
            let Some(baseline) = known.or_else(|| self.run(scenario, trigger, seed, original))
            else {
                break;
            };
            self.baselines.insert(seed, baseline.clone());
            if !baseline.harm.resembles(&comparison.baseline.harm) {
                continue;
            }
            let Some(result) = self.run(&changed, trigger, seed, original) else { break };
            if !result.is_better_than(&baseline, incident) {
                return None;
            }
            fix.only_shortens |= result.harm.value > 0;
            pairs.push((baseline, result));
            fix.seeds += 1;
            if fix.is_confirmed() {
                break;
            }
        }
        let effect = side_effect(incident, &pairs);
        let is_serious =
            fix.trade_off.is_some() || effect.as_ref().is_some_and(|effect| effect.is_serious);
        fix.has_measured_trade_off =
            fix.trade_off.is_none() && effect.as_ref().is_some_and(|effect| effect.is_measured);
        fix.trade_off = fix.trade_off.or(effect.map(|effect| effect.text));
        let search = comparison.search.filter(|_| !is_serious && !fix.only_shortens);
        fix.passes_search = search.map(|search| search(&fix));
        // A remedy that swaps the harm for a smaller one is better than one that leaves some of it.
        let has_trade_off = is_serious || fix.passes_search == Some(false);
        Some(Confirmed { harm, is_fix: fix.is_fix(), has_trade_off, remedy: fix })
    }

    fn find_trigger(
        &mut self,
        scenario: &Scenario,
        incident: &mut Incident,
        original: &Original<'_>,
        baseline: &Observation,
    ) -> Option<Vec<Fault>> {
        if !scenario.faults.is_empty() && !self.affords(RESERVED_RUNS + 1) {
            return None;
        }
        let reserve = (self.budget / self.cost_per_run / 2).clamp(RESERVED_RUNS, SEEDS_MAX);
        let budget = self.budget.saturating_sub(reserve * self.cost_per_run);
        let search =
            TriggerSearch { scenario, original, baseline: &baseline.harm, forks: Forks::default() };
        let found = search.find(incident, budget);
        self.charge(found.events);
        self.is_exhausted |= found.is_stopped;
        incident.trigger = found.trigger;
        found.needed.iter().for_each(|fault| self.show_fault(scenario, fault, incident));
        Some(found.sufficient)
    }

    /// Adds the start of a fault to the steps of an incident, unless they already show that fault.
    fn show_fault(&self, scenario: &Scenario, fault: &Fault, incident: &mut Incident) {
        let Diagnosis { fault_events, names, .. } = &self.diagnosis;
        let index = scenario
            .faults
            .iter()
            .position(|it| it.description == fault.description && it.when == fault.when);
        let has_index = |it: &&Event| matches!(it.fact, Fact::Fault(FaultFact::FaultStruck { fault, .. }) if Some(fault.0.into()) == index);
        let all = || {
            fault_events
                .iter()
                .filter(|it| matches!(it.fact, Fact::Fault(FaultFact::FaultStruck { .. })))
        };
        let starts = || all().filter(|it| fault.when.time().is_none_or(|at| at == it.at));
        let Some(start) = starts().find(has_index).or_else(|| starts().next()) else { return };
        let next = all().find(|it| it.step > start.step).map(|it| it.step);
        let steps =
            incident.timeline.iter().filter(|it| it.at == start.at).filter_map(|it| it.step);
        let shown =
            steps.filter(|it| *it >= start.step && next.is_none_or(|next| *it < next)).min();
        incident.trigger_steps.push(shown.unwrap_or(start.step));
        if shown.is_none() {
            incident.timeline.extend(timeline::for_steps(fault_events, names, &[start.step], None));
            incident.timeline.stable_sort_by_key(|line| line.at);
        }
    }

    /// Runs a scenario with the given faults. Returns `None` if the budget is too small, or if the
    /// checker rejects the measure.
    fn run(
        &mut self,
        scenario: &Scenario,
        faults: &[Fault],
        seed: u64,
        original: &Original<'_>,
    ) -> Option<Observation> {
        let observation =
            self.affords(1).then(|| observe(scenario, faults, seed, None, original))?;
        self.cost_per_run = observation.events.max(1);
        self.charge(observation.events);
        self.claims.extend(observation.harm.claims.iter().cloned());
        observation.harm.claims.iter().all(|(_, holds)| *holds).then_some(observation)
    }

    fn affords(&mut self, runs: u64) -> bool {
        let is_affordable = self.budget / self.cost_per_run >= runs;
        self.is_exhausted |= !is_affordable;
        is_affordable
    }

    fn charge(&mut self, events: u64) {
        self.budget = self.budget.saturating_sub(events);
    }
}
