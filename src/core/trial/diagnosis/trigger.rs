//! Finds the faults without which the user's own run lacks an incident.
//!
//! The reducer first finds a few faults that are enough for the harm. That alone proves nothing about
//! the user's run, whose other faults may cause the same harm. Each candidate is therefore removed
//! from the whole run.

use super::Incident;
use super::Trigger;
use super::measure::Reading;
use super::observation::{Observation, Original};
use crate::choice::Randomness;
use crate::scenario::Scenario;
use crate::scenario::internal::Fault;
use crate::time::Instant;
use crate::trial::shrink::reducer::{Criterion, Limits, Reducer, Tested};
use tribunal_sim::internal::Forks;

/// The largest number of faults in a trigger. A longer list explains nothing.
pub(super) const FAULTS_MAX: usize = 4;

/// Runs a scenario with only the given faults.
pub(super) fn observe(
    scenario: &Scenario,
    faults: &[Fault],
    seed: u64,
    forks: Option<&Forks>,
    of: &Original<'_>,
) -> Observation {
    // Without randomness, every seed would produce the same run.
    let luck = if seed == scenario.seed { scenario.luck } else { Randomness::Seeded };
    let drawn = scenario.for_seed(scenario.seed).into_owned();
    Observation::new(&Scenario { faults: faults.to_vec(), luck, ..drawn }, seed, forks, of)
}

/// The search in a run whose faults are all scripted. A case lists the indexes of the faults that
/// remain.
pub(super) struct TriggerSearch<'a> {
    pub scenario: &'a Scenario,
    pub original: &'a Original<'a>,
    /// The harm of the user's run.
    pub baseline: &'a Reading,
    pub forks: Forks,
}

pub(super) struct FoundTrigger {
    pub trigger: Trigger,
    /// The faults of the trigger.
    pub needed: Vec<Fault>,
    /// The fewest faults that are known to be enough for the harm.
    pub sufficient: Vec<Fault>,
    pub events: u64,
    /// Whether the budget ended the search.
    pub is_stopped: bool,
}

impl Criterion for TriggerSearch<'_> {
    type Case = Vec<usize>;
    type Evidence = ();

    fn identity(case: &Self::Case) -> String {
        format!("{case:?}")
    }

    fn test(&self, case: &Self::Case, (): &()) -> Tested<()> {
        let run = self.run(case);
        Tested { evidence: run.harm.repeats(self.baseline).then_some(()), cost: run.events }
    }
}

impl TriggerSearch<'_> {
    fn faults(&self, case: &[usize]) -> Vec<Fault> {
        case.iter().filter_map(|index| self.scenario.faults.get(*index).cloned()).collect()
    }

    fn run(&self, case: &[usize]) -> Observation {
        let Self { scenario, original, forks, .. } = self;
        observe(scenario, &self.faults(case), scenario.seed, Some(forks), original)
    }

    fn without(&self, is_removed: &dyn Fn(usize, &Fault) -> bool) -> Vec<usize> {
        let faults = self.scenario.faults.iter().enumerate();
        faults.filter(|(index, fault)| !is_removed(*index, fault)).map(|(index, _)| index).collect()
    }

    /// Searches within about `budget` events.
    pub fn find(&self, incident: &Incident, budget: u64) -> FoundTrigger {
        let all = self.without(&|_, _| false);
        let mut found = FoundTrigger {
            trigger: Trigger::Minimal(Vec::new()),
            needed: Vec::new(),
            sufficient: Vec::new(),
            events: 0,
            is_stopped: false,
        };
        if all.is_empty() {
            return found;
        }
        let is_shown =
            |at: Instant| incident.timeline.iter().any(|line| line.at == at && line.mark.is_some());
        let suspects = self.without(&|_, fault| fault.when.time().is_some_and(|at| !is_shown(at)));
        let calm = self.run(&[]);
        found.events = calm.events;
        // If no fault is among its steps, the faults only decide when the incident occurs.
        let is_similar = suspects.is_empty() && calm.harm.value * 2 >= self.baseline.value;
        if calm.harm.repeats(self.baseline) || is_similar {
            return found;
        }

        let earlier =
            self.without(&|_, fault| fault.when.time().is_some_and(|at| at > incident.period.to));
        let mut reducer = Reducer::new(self, all.clone(), (), Limits::new(budget));
        reducer.accept_first([suspects, earlier.clone()]);
        // Removing one fault can make an earlier one unnecessary.
        while reducer.thin(&Vec::len, &|case, chunk| {
            let mut rest = case.clone();
            rest.drain(chunk);
            vec![rest]
        }) {}
        let Reducer { best: sufficient, spent, is_stopped, .. } = reducer;
        found.events += spent;
        found.is_stopped = is_stopped;
        found.sufficient = self.faults(&sufficient);
        found.trigger = Trigger::NotConfirmed;
        if sufficient.len() > FAULTS_MAX {
            return found;
        }

        let mut is_gone_without = |removed: &[usize]| {
            let rest = self.without(&|index, _| removed.contains(&index));
            if rest.is_empty() {
                return calm.harm.lacks(self.baseline);
            }
            let run = self.run(&rest);
            found.events += run.events;
            run.harm.lacks(self.baseline)
        };
        let mut needed = sufficient.clone();
        needed.retain(|index| is_gone_without(&[*index]));
        // The harm can return if two faults go, and several faults can each cause a part of it.
        let sets = [needed, sufficient.clone(), earlier];
        let is_minimal = sets[0] == sufficient && !is_stopped;
        let mut sets = sets.into_iter().enumerate();
        let chosen = sets.find(|(rank, set)| {
            let is_known = *rank == 0 && set.len() == 1;
            (1..=FAULTS_MAX).contains(&set.len()) && (is_known || is_gone_without(set))
        });
        if let Some((rank, set)) = chosen {
            found.needed = self.faults(&set);
            let texts = found.needed.iter().map(|fault| fault.description.sentence()).collect();
            let is_minimal = is_minimal && rank == 0;
            found.trigger =
                if is_minimal { Trigger::Minimal(texts) } else { Trigger::Necessary(texts) };
        }
        found
    }
}
