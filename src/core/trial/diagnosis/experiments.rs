//! Tests a diagnosis by running the scenario again without some of its faults, with each remedy,
//! and with the repair.
//!
//! The budget counts events instead of time, so the result is the same on every machine, unless the
//! caller also sets a time limit.

use std::sync::atomic::{AtomicU64, Ordering};

use super::observation::{Observation, Original, Rerun, side_effect};
use super::suggestions::combined_timeouts;
use super::{Diagnosis, Incident, Remedy, Search, Trigger};
use crate::choice::Randomness;
use crate::scenario::{FaultSpec, Scenario};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use crate::trace::excerpt::Selection;
use crate::trial::options::scripted_trial;
use crate::trial::remedies::{CONFIRMING_SEEDS, Target};
use crate::trial::verdict::Standing;
use crate::trial::{Trial, shrink};

/// The number of runs that are kept for the cause and the fix before a trigger is searched for.
const RESERVED_RUNS: u64 = 2 * CONFIRMING_SEEDS as u64;
/// The number of seeds that are searched for the incident.
const SEEDS_MAX: u64 = 12;
/// The largest number of faults for which the search for a trigger also tries other seeds.
const RESEEDED_MAX: usize = 12;

/// The experiments for the incidents of one run, which share a budget.
#[derive(Debug)]
pub struct Experiments {
    /// The scenario, or `None` if the run cannot be repeated.
    scenario: Option<Scenario>,
    /// The scenario with scripted faults in place of its random ones.
    scripted: Option<Scenario>,
    cost_per_run: u64,
    budget: u64,
    time_limit: Option<TimeLimit>,
    /// Whether the budget has prevented a run for the current incident.
    is_exhausted: bool,
    /// Whether a rerun has a recovery phase.
    recovers: bool,
    /// The runs without a fix for the current incident, by seed.
    baselines: SortedMap<u64, Observation>,
}

/// Converts real time into a share of the budget.
#[derive(Debug)]
struct TimeLimit {
    clock: fn() -> Duration,
    events_per_second: u64,
    /// The time up to which the budget has been charged.
    charged: AtomicU64,
}

fn observe(scenario: &Scenario, faults: &[FaultSpec], seed: u64, of: &Original<'_>) -> Observation {
    // Without randomness, every seed would produce the same run.
    let luck = if seed == scenario.seed { scenario.luck } else { Randomness::Seeded };
    let drawn = scenario.for_seed(scenario.seed).into_owned();
    Observation::new(&Scenario { faults: faults.to_vec(), luck, ..drawn }, seed, of)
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
        let is_repeatable = scenario.services.is_empty() && !diagnosis.has_applications;
        Self {
            scenario: is_repeatable.then(|| Scenario { seed: diagnosis.seed, ..scenario.clone() }),
            scripted: None,
            cost_per_run: diagnosis.event_count.max(1),
            budget,
            time_limit: None,
            is_exhausted: false,
            recovers: diagnosis.has_recovery
                || diagnosis.incidents.iter().any(Incident::is_property),
            baselines: SortedMap::new(),
        }
    }

    /// Also ends the experiments before `clock` has advanced by `limit`. `run_time` is the expected
    /// time of one run.
    #[doc(hidden)]
    #[must_use]
    pub fn within(self, limit: Duration, run_time: Duration, clock: fn() -> Duration) -> Self {
        let events_per_second = self.budget.saturating_mul(1_000) / limit.as_millis().max(1);
        let expected = run_time.as_millis().saturating_mul(events_per_second) / 1_000;
        Self {
            time_limit: Some(TimeLimit { clock, events_per_second, charged: clock().0.into() }),
            cost_per_run: self.cost_per_run.max(expected),
            ..self
        }
    }

    /// Sets the trigger of an incident, adds the rules that an experiment proves, selects the best
    /// remedy that none refutes, and tests the repair.
    pub fn test(&mut self, incident: &mut Incident) {
        let Some(scenario) = self.scenario.clone() else { return };
        self.is_exhausted = false;
        // A run without a change proves nothing by itself.
        if self.affords(2) {
            let recovers = self.recovers;
            self.test_cause_and_fix(&scenario, incident, &|scenario, seed| {
                let trial = if recovers { Trial::new(scenario) } else { scripted_trial(scenario) };
                trial.run_with_excerpt(seed, Selection::default()).0
            });
        }
        if incident.repair.is_some() && self.affords(1) {
            incident.repair = incident.repair.take().and_then(|repair| repair.tested(&scenario));
            self.charge(self.cost_per_run);
        }
        incident.needs_budget = self.is_exhausted;
    }

    /// Tests the incident of a failed Rust test. `rerun` applies the test's properties and services.
    pub(in crate::trial) fn test_failure(
        scenario: &Scenario,
        diagnosis: &mut Diagnosis,
        check: &str,
        rerun: &Rerun<'_>,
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
            experiments.test_cause_and_fix(scenario, incident, rerun);
        }
    }

    fn test_cause_and_fix(&mut self, whole: &Scenario, incident: &mut Incident, rerun: &Rerun<'_>) {
        let original = Original { incident: incident.clone(), rerun };
        if whole.chaos.is_some() && self.scripted.is_none() && self.affords(RESERVED_RUNS + 4) {
            let scripted = shrink::script_random_faults(whole, whole.seed).ok();
            self.scripted = scripted.map(|scripted| Scenario { seed: whole.seed, ..scripted });
            self.charge(self.cost_per_run);
        }
        let scripted = self.scripted.clone().map(|scenario| (scenario, true));
        let mut versions = scripted.into_iter().chain([(whole.clone(), whole.chaos.is_none())]);
        let Some((first, scenario, is_scripted)) = versions.find_map(|(scenario, is_scripted)| {
            let first = self.run(&scenario, &scenario.faults, scenario.seed, &original)?;
            first.is_simultaneous.then_some((first, scenario, is_scripted))
        }) else {
            return;
        };
        let trigger =
            is_scripted.then(|| self.find_trigger(&scenario, incident, &original)).flatten();
        let faults = trigger.unwrap_or_else(|| scenario.faults.clone());
        let is_whole = faults.len() == scenario.faults.len();
        self.baselines = is_whole.then_some((scenario.seed, first)).into_iter().collect();
        let setup = (&scenario, faults.as_slice());
        let proof = self.prove_hypothesis(setup, incident, &original);
        if matches!(incident.search, Search::Stored(_)) {
            return;
        }
        incident.fix = proof.or_else(|| self.find_fix(setup, incident, &original));
        if let Some(fix) = incident.fix.as_mut().filter(|fix| fix.seeds > 0)
            && original.incident.standing < Standing::Expected
            && !is_whole
            && let Some(changed) = with_remedy(whole, fix)
            && let Some(result) = self.run(&changed, &changed.faults, whole.seed, &original)
        {
            fix.still_fails = result.failures().into_iter().collect();
        }
    }

    /// Adds the first hypothesis that holds to the cause. Returns its test if that is also a fix.
    fn prove_hypothesis(
        &mut self,
        setup: (&Scenario, &[FaultSpec]),
        incident: &mut Incident,
        original: &Original<'_>,
    ) -> Option<Remedy> {
        for hypothesis in &original.incident.hypotheses {
            let test = Remedy::new(&setup.0.for_seed(setup.0.seed), hypothesis.test.clone());
            match test.and_then(|test| self.try_fix(test, setup, original)) {
                Some(proof) if proof.seeds == 0 => break,
                Some(proof) => {
                    let rule = hypothesis.mechanism.clone();
                    let is_fix = rule.candidates.contains(&hypothesis.test);
                    incident.mechanism = Some(rule.caused_by(incident.mechanism.take()));
                    incident.hypotheses.clear();
                    return is_fix.then_some(proof);
                }
                None => _ = incident.hypotheses.remove(0),
            }
        }
        None
    }

    /// Returns the first remedy that does no harm, or else the first trade-off.
    fn find_fix(
        &mut self,
        setup: (&Scenario, &[FaultSpec]),
        incident: &mut Incident,
        original: &Original<'_>,
    ) -> Option<Remedy> {
        // A remedy starts from the current values, and the scripted version of a run has the values
        // of `--set` in `[[vary]]`.
        let sampled = setup.0.for_seed(setup.0.seed);
        let mut remedies = incident.remedies(&sampled);
        remedies.extend(combined_timeouts(&sampled, incident, &remedies));
        remedies.retain(|remedy| remedy.apply(setup.0).is_some());
        incident.search = Search::Tried(remedies.len());
        let mut trade_off = None;
        for remedy in remedies {
            match self.try_fix(remedy, setup, original) {
                Some(untested) if untested.seeds == 0 => return trade_off.or(Some(untested)),
                Some(fix) if fix.trade_off.is_none() => return Some(fix),
                other => trade_off = trade_off.or(other),
            }
        }
        trade_off
    }

    fn find_trigger(
        &mut self,
        scenario: &Scenario,
        incident: &mut Incident,
        original: &Original<'_>,
    ) -> Option<Vec<FaultSpec>> {
        if !scenario.faults.is_empty() && !self.affords(RESERVED_RUNS + 1) {
            return None;
        }
        let unrelated = |is_unrelated: &dyn Fn(Instant) -> bool| {
            (0..)
                .zip(&scenario.faults)
                .filter(|(_, fault)| fault.when.time().is_some_and(is_unrelated))
                .map(|(index, _)| index)
                .collect()
        };
        let is_shown =
            |at| incident.timeline.iter().any(|line| line.at == at && line.mark.is_some());
        let guesses = [unrelated(&|at| !is_shown(at)), unrelated(&|at| at > incident.period.to)];
        let suspects = scenario.faults.iter().filter(|it| it.when.time().is_none_or(is_shown));
        let suspects = Vec::from_iter(suspects.map(|fault| &fault.text));
        let test = |faults: &[FaultSpec]| {
            let first = observe(scenario, faults, scenario.seed, original);
            let has_suspects = suspects.iter().all(|it| faults.iter().any(|f| f.text == **it));
            // If no fault is among its steps, the faults only decide when the incident occurs.
            let is_found = first.is_simultaneous
                || (first.is_reproduced && faults.is_empty() && suspects.is_empty());
            if is_found
                || !has_suspects
                || faults.is_empty()
                || scenario.faults.len() > RESEEDED_MAX
            {
                return (is_found, self.cost(first.events));
            }
            // A fault that only shifts the timing of this seed is no cause, and other seeds do not
            // need it.
            let seeds = (1..=2).map(|offset| scenario.seed.wrapping_add(offset));
            let recurs = |seed: &u64| observe(scenario, faults, *seed, original).is_simultaneous;
            let recurrences = seeds.take_while(recurs).count();
            (recurrences == 2, self.cost(first.events * if recurrences == 0 { 2 } else { 3 }))
        };
        let reserve = (self.budget / self.cost_per_run / 2).clamp(RESERVED_RUNS, SEEDS_MAX);
        let budget = self.budget.saturating_sub(reserve * self.cost_per_run);
        let shrunk = shrink::shrink_faults(&scenario.faults, &guesses, budget, test);
        self.budget = self.budget.saturating_sub(shrunk.spent);
        let texts = shrunk.faults.iter().map(|fault| scenario.describe_fault(fault)).collect();
        let is_minimal = shrunk.is_minimal || shrunk.faults.is_empty();
        self.is_exhausted |= !is_minimal;
        incident.trigger =
            if is_minimal { Trigger::Minimal(texts) } else { Trigger::Sufficient(texts) };
        Some(shrunk.faults)
    }

    /// Tries a remedy with the seeds that have the incident. Returns `None` if the remedy is
    /// invalid or fails with one of those seeds.
    fn try_fix(
        &mut self,
        mut fix: Remedy,
        (scenario, faults): (&Scenario, &[FaultSpec]),
        original: &Original<'_>,
    ) -> Option<Remedy> {
        let incident = &original.incident;
        let (changed, mut pairs) = (with_remedy(scenario, &fix)?, Vec::new());
        for seed in (0..SEEDS_MAX).map(|offset| scenario.seed.wrapping_add(offset)) {
            let known = self.baselines.get(&seed).cloned();
            let Some(baseline) = known.or_else(|| self.run(scenario, faults, seed, original))
            else {
                break;
            };
            self.baselines.insert(seed, baseline.clone());
            if !baseline.is_reproduced {
                continue;
            }
            let Some(result) = self.run(&changed, faults, seed, original) else { break };
            fix.only_shortens |= result.remainder(&baseline, incident)? > 0;
            if seed == scenario.seed && incident.standing < Standing::Expected {
                fix.still_fails = result.failures().into_iter().collect();
            }
            pairs.push((baseline, result));
            fix.seeds += 1;
            if fix.is_confirmed() {
                break;
            }
        }
        let spares = |producer: &str| {
            fix.changes.iter().all(|change| match &change.target {
                Target::Producer(name) => name != producer,
                target => matches!(target, Target::Consumer(_)),
            })
        };
        let bystanders = scenario.producers.iter().filter(|it| spares(&it.setup.name));
        let bystanders = Vec::from_iter(bystanders.map(|it| it.setup.process));
        fix.trade_off = side_effect(incident, &pairs, &bystanders).or(fix.trade_off);
        Some(fix)
    }

    /// Runs a scenario with the given faults, unless the budget is too small.
    fn run(
        &mut self,
        scenario: &Scenario,
        faults: &[FaultSpec],
        seed: u64,
        original: &Original<'_>,
    ) -> Option<Observation> {
        let observation = self.affords(1).then(|| observe(scenario, faults, seed, original))?;
        self.cost_per_run = self.charge(observation.events).max(1);
        Some(observation)
    }

    fn affords(&mut self, runs: u64) -> bool {
        let is_affordable = self.budget / self.cost_per_run >= runs;
        self.is_exhausted |= !is_affordable;
        is_affordable
    }

    /// Returns the share of the budget that the work since the previous call has used.
    fn cost(&self, events: u64) -> u64 {
        let Some(TimeLimit { clock, events_per_second, charged }) = &self.time_limit else {
            return events;
        };
        let now = clock().0;
        let elapsed = now.saturating_sub(charged.fetch_max(now, Ordering::Relaxed));
        events.max(elapsed.saturating_mul(*events_per_second) / 1_000_000)
    }

    fn charge(&mut self, events: u64) -> u64 {
        let cost = self.cost(events);
        self.budget = self.budget.saturating_sub(cost);
        cost
    }
}
