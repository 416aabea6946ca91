//! Tests a diagnosis by running the scenario again without some of its faults, and with the
//! suggested settings.
//!
//! The budget counts events instead of time, so the result is the same on every machine.

use super::run::Run;
use super::waits::MIN_WAIT;
use super::{Diagnosis, Incident, IncidentKind, Remedy, Trigger, symptoms};
use crate::check::Harm;
use crate::choice::Randomness;
use crate::scenario::{FaultSpec, Scenario};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use crate::trace::excerpt::Selection;
use crate::trial::fixes::{apply_settings, is_already_set};
use crate::trial::verdict::Standing;
use crate::trial::{Trial, shrink};

/// The number of seeds with which a fix must work, because a changed setting can avoid an incident
/// by chance.
pub(super) const CONFIRMING_SEEDS: usize = 3;
/// The number of runs below which no experiment starts: the original, one without a fault, and one
/// with a fix.
const RUNS_MIN: u64 = 3;
/// The number of seeds that are searched for the incident.
const SEEDS_MAX: u64 = 12;

/// The largest number of faults for which the search for a trigger also tries other seeds.
const RESEEDED_MAX: usize = 12;

/// The experiments for the incidents of one run, which share a budget.
#[derive(Debug)]
pub struct Experiments {
    /// The scenario with scripted faults only, or `None` if the run cannot be repeated.
    scenario: Option<Scenario>,
    events_per_run: u64,
    budget: u64,
    /// The runs without a fix for the current incident, by seed.
    baselines: SortedMap<u64, Observation>,
}

/// What one run shows about the incident that is being tested.
#[derive(Clone, Copy, Debug)]
struct Observation {
    is_reproduced: bool,
    /// Whether the incident was reproduced at about its original time.
    is_simultaneous: bool,
    /// The length of the longest similar wait, or the number of records in all similar incidents.
    size: u64,
    missing_records: u64,
    /// The numbers of acknowledged and of received records.
    progress: [u64; 2],
    events: u64,
}

fn observe(
    scenario: &Scenario,
    faults: &[FaultSpec],
    seed: u64,
    original: &Incident,
) -> Observation {
    // Without randomness, every seed would produce the same run.
    let randomness = if seed == scenario.seed { scenario.luck } else { Randomness::Seeded };
    let scenario = &Scenario {
        faults: faults.to_vec(),
        luck: randomness,
        ..scenario.for_seed(scenario.seed).into_owned()
    };
    let (mut outcome, _) = Trial::new(scenario).run_with_excerpt(seed, Selection::default());
    let summary = outcome.account.take().unwrap_or_default();
    let mut similar = symptoms::incidents(
        &Run::new(scenario, outcome.events(), (&outcome.verdict, &outcome.checks, &summary)),
        Some(original.kind),
    );
    let is_wait = original.kind.is_measured_in_time();
    let is_partition =
        matches!(original.kind, IncidentKind::NoLeader | IncidentKind::HangingTransaction);
    similar.retain(|other| {
        other.kind == original.kind
            && (is_partition || other.subject == original.subject)
            && (original.is_minor || !other.is_minor)
    });
    let window = original.period.widened(Duration(MIN_WAIT.0.max(original.at.0 / 20)));
    let is_same = |other: &Incident| {
        let has_rule = match (&original.mechanism, &other.mechanism) {
            (Some(expected), Some(found)) => {
                found.rules().any(|rule| rule == expected.rule)
                    || expected.rules().any(|rule| rule == found.rule)
            }
            (expected, _) => expected.is_none() || original.kind == IncidentKind::Violation,
        };
        // Allowed damage of the same kind does not reproduce a failure.
        let is_failure = |incident: &Incident| incident.standing < Standing::Expected;
        has_rule
            && (is_failure(other) || !is_failure(original))
            && (!is_wait || other.size * 2 >= original.size)
    };
    let sizes = similar.iter().map(|other| other.size);
    Observation {
        is_reproduced: similar.iter().any(is_same),
        is_simultaneous: similar.iter().any(|other| {
            is_same(other) && other.period.widened(Duration(1)).intersection(window).is_some()
        }),
        size: if is_wait { sizes.max().unwrap_or(0) } else { sizes.sum() },
        missing_records: outcome.verdict.lost_records + outcome.verdict.skipped_records,
        progress: [
            outcome.counts.acked,
            summary.readers.iter().map(|reader| reader.received).sum(),
        ],
        events: outcome.summary.events,
    }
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
        let (seed, events_per_run) = (diagnosis.seed, diagnosis.event_count);
        let scenario = match () {
            () if !scenario.services.is_empty()
                || diagnosis.has_applications
                || budget < events_per_run * RUNS_MIN
                || diagnosis.incidents.is_empty() =>
            {
                None
            }
            () if scenario.chaos.is_some() => shrink::script_random_faults(scenario, seed).ok(),
            () => Some(scenario.clone()),
        };
        Self {
            scenario: scenario.map(|scenario| Scenario { seed, ..scenario }),
            events_per_run,
            budget,
            baselines: SortedMap::new(),
        }
    }

    /// Sets the trigger of an incident, adds the rules that an experiment proves, and selects the
    /// first fix that none refutes.
    pub fn test(&mut self, incident: &mut Incident) {
        let Some(scenario) = self.scenario.clone() else { return };
        let original = incident.clone();
        let Some(first) = self
            .run(&scenario, &scenario.faults, scenario.seed, &original)
            .filter(|first| first.is_simultaneous)
        else {
            return;
        };
        let faults = self.find_trigger(&scenario, incident);
        self.baselines = (faults.len() == scenario.faults.len())
            .then_some((scenario.seed, first))
            .into_iter()
            .collect();
        for hypothesis in &original.hypotheses {
            let Some(proof) = self
                .try_fix(hypothesis.test.clone(), (&scenario, &faults), &original)
                .filter(|proof| proof.seeds > 0)
            else {
                continue;
            };
            incident.mechanism =
                Some(hypothesis.mechanism.clone().caused_by(incident.mechanism.take()));
            if hypothesis.mechanism.candidates.iter().any(|fix| fix.settings == proof.settings) {
                incident.fix = Some(proof);
                return;
            }
            break;
        }
        let mut candidates: Vec<Remedy> =
            incident.mechanism.iter().flat_map(|mechanism| mechanism.candidates.clone()).collect();
        // Two consecutive waits may shrink enough only if both of their timeouts do.
        let timeouts: Vec<&Remedy> = candidates
            .iter()
            .filter(|fix| fix.settings.iter().any(|setting| setting.contains(".timeout.ms=")))
            .collect();
        if timeouts.len() > 1
            && matches!(original.kind, IncidentKind::StalledWrites | IncidentKind::StalledReads)
        {
            let settings = timeouts.iter().flat_map(|fix| fix.settings.clone()).collect();
            candidates.push(Remedy {
                settings,
                cost: "Shorter timeouts treat a brief delay as a failure.",
                seeds: 0,
                only_shortens: false,
            });
        }
        incident.fix = candidates
            .into_iter()
            .find_map(|fix| self.try_fix(fix, (&scenario, &faults), &original));
    }

    fn find_trigger(&mut self, scenario: &Scenario, incident: &mut Incident) -> Vec<FaultSpec> {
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
        // Keep enough of the budget to confirm a fix.
        let reserve = (self.budget / 2).min(self.events_per_run * SEEDS_MAX);
        let test = |faults: &[FaultSpec]| {
            let observation = observe(scenario, faults, scenario.seed, incident);
            let has_suspects = scenario
                .faults
                .iter()
                .filter(|fault| fault.when.time().is_none_or(is_shown))
                .all(|suspect| faults.iter().any(|fault| fault.text == suspect.text));
            if observation.is_simultaneous
                || !has_suspects
                || faults.is_empty()
                || scenario.faults.len() > RESEEDED_MAX
            {
                return (observation.is_simultaneous, observation.events);
            }
            // A fault that only shifts the timing of this seed is no cause, and other seeds do not
            // need it.
            let recurrences = (1..=2)
                .take_while(|offset| {
                    observe(scenario, faults, scenario.seed.wrapping_add(*offset), incident)
                        .is_simultaneous
                })
                .count();
            (recurrences == 2, observation.events * if recurrences == 0 { 2 } else { 3 })
        };
        let Some(shrunk) = shrink::shrink_faults(scenario, &guesses, self.budget - reserve, test)
        else {
            return scenario.faults.clone();
        };
        self.budget = self.budget.saturating_sub(shrunk.spent);
        let texts = shrunk.faults.iter().map(|fault| scenario.describe_fault(fault)).collect();
        incident.trigger = if shrunk.is_minimal || shrunk.faults.is_empty() {
            Trigger::Minimal(texts)
        } else {
            Trigger::Sufficient(texts)
        };
        shrunk.faults
    }

    /// Tries a fix with the seeds that have the incident. Returns `None` if the fix is invalid or
    /// fails with one of those seeds.
    fn try_fix(
        &mut self,
        fix: Remedy,
        (scenario, faults): (&Scenario, &[FaultSpec]),
        incident: &Incident,
    ) -> Option<Remedy> {
        let mut fix = applicable(fix, scenario)?;
        let changed = apply_settings(scenario, &fix.settings)?;
        // The expectation enables some checks, and it applies only to the original settings.
        let changed = Scenario {
            seed: scenario.seed,
            settings: scenario.settings.clone(),
            ..changed.for_seed(scenario.seed).into_owned()
        };
        for seed in (0..SEEDS_MAX).map(|offset| scenario.seed.wrapping_add(offset)) {
            let Some(baseline) = self
                .baselines
                .get(&seed)
                .copied()
                .or_else(|| self.run(scenario, faults, seed, incident))
            else {
                break;
            };
            self.baselines.insert(seed, baseline);
            if !baseline.is_reproduced {
                continue;
            }
            let Some(result) = self.run(&changed, faults, seed, incident) else { break };
            let may_remain = incident.kind.is_measured_in_time()
                || incident.kind == IncidentKind::Reprocessed
                || incident.mechanism.as_ref().is_some_and(|found| found.rule == "delivery-limit");
            let is_about_loss = incident.kind == IncidentKind::Lost
                || incident.check.map(Harm::from_check) == Some(Harm::Lost);
            // A change that loses more records or stops the clients is no fix.
            let has_stopped = result
                .progress
                .iter()
                .zip(baseline.progress)
                .any(|(now, earlier)| *now == 0 && earlier > baseline.missing_records);
            if result.size > (if may_remain { baseline.size / 2 } else { 0 })
                || has_stopped
                || (result.missing_records > baseline.missing_records && !is_about_loss)
            {
                return None;
            }
            fix.only_shortens |= result.size > 0;
            fix.seeds += 1;
            if fix.is_confirmed() {
                break;
            }
        }
        Some(fix)
    }

    /// Runs a scenario with the given faults, unless the budget is too small.
    fn run(
        &mut self,
        scenario: &Scenario,
        faults: &[FaultSpec],
        seed: u64,
        incident: &Incident,
    ) -> Option<Observation> {
        let observation = (self.budget >= self.events_per_run)
            .then(|| observe(scenario, faults, seed, incident))?;
        self.budget = self.budget.saturating_sub(observation.events);
        Some(observation)
    }
}

/// Removes the settings that are already in effect. Returns `None` if none remains.
pub(super) fn applicable(mut fix: Remedy, scenario: &Scenario) -> Option<Remedy> {
    // Each comparison parses the scenario, which is too slow for a setting on each of many
    // consumers.
    if fix.settings.len() <= 4 {
        fix.settings.retain(|setting| !is_already_set(scenario, setting));
    }
    (!fix.settings.is_empty()).then_some(fix)
}
