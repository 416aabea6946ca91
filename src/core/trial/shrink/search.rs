//! The search for a smaller scenario, which runs the candidates of an edit and keeps the first one
//! that preserves the failure.

use std::ops::ControlFlow;
use std::sync::OnceLock;

use super::runner::Runner;

use super::{Size, cluster, edits};
use crate::scenario::internal::{resolve, same_values, seed_literal};
use crate::scenario::{Document, Scenario};
use crate::sim::host::RunSummary;
use crate::sorted::SortedMap;
use crate::time::Duration;
use crate::trial::Trial;
use crate::trial::verdict::RecoveryStatus;
use tribunal_sim::internal::Forks;

/// The number of alternative seeds for the edits that are many, or whose runs are long.
pub(super) const FEW_SEEDS: usize = 3;

/// The total number of events that the search may simulate. Simulating this many events takes about
/// 30 seconds on two fast cores.
pub(super) const BUDGET: u64 = 40_000_000;

/// The measurements of a run that reproduces the failure.
#[derive(Clone, Debug, Default)]
pub(super) struct Measurement {
    pub(super) events: u64,
    /// The time of the violation, if the failure has one.
    pub(super) failed_at: Option<Duration>,
    pub(super) random_faults: usize,
    /// The indexes of the scripted faults that never fired, matched no process or had no effect.
    pub(super) unused_faults: Vec<usize>,
    /// The indexes of the pinned choices that the run never reached.
    pub(super) unused_pins: Vec<usize>,
}

impl Measurement {
    pub(super) fn from_run(scenario: &Scenario, summary: &RunSummary) -> Self {
        let scripted = summary.faults.iter().filter(|fault| !fault.is_random).enumerate();
        let unused_faults =
            scripted.filter(|(_, fault)| fault.effect.is_empty() || fault.effect.was_missed);
        let unused_pins =
            scenario.pins.iter().enumerate().filter(|(_, pin)| summary.unmet_pins.contains(pin));
        Self {
            events: summary.events,
            failed_at: None,
            random_faults: summary.faults.iter().filter(|fault| fault.is_random).count(),
            unused_faults: unused_faults.map(|(index, _)| index).collect(),
            unused_pins: unused_pins.map(|(index, _)| index).collect(),
        }
    }

    fn unused_count(&self) -> usize {
        self.unused_faults.len() + self.unused_pins.len()
    }
}

/// One run of a candidate scenario.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) seed: u64,
    /// The number of events within which the run must reproduce the failure.
    pub(super) limit: u64,
    /// The forks of earlier runs, if they differ from this one only in their faults and duration.
    pub(super) forks: Option<&'a Forks>,
}

impl<'a> Attempt<'a> {
    /// Returns a run from time zero, with the scenario's own seed and without a limit.
    pub(super) fn new(scenario: &'a Scenario) -> Self {
        Self { scenario, seed: scenario.seed, limit: u64::MAX, forks: None }
    }
}

/// A function that runs a candidate, and measures the run if it reproduces the failure. The function
/// also returns the number of the run's events.
pub(super) type Evaluate<'a> = dyn Fn(Attempt<'_>) -> (Option<Measurement>, u64) + Sync + 'a;

pub(super) struct Search<'a> {
    /// The scenario from which the candidates inherit the revision of the simulator.
    original: &'a Scenario,
    evaluate: &'a Evaluate<'a>,
    pub(super) best: Document,
    pub(super) measurement: Measurement,
    /// The latest accepted scenario in which every scripted fault had an effect.
    effective: Option<(Document, Measurement)>,
    /// The forks of the runs that have the same setup as the best scenario.
    forks: Forks,
    /// The text and the seed of each rejected run, with its limit. Different edits often lead to
    /// the same scenario.
    rejected: SortedMap<(String, u64), u64>,
    pub(super) runner: Runner<'a>,
    may_grow: bool,
    /// The number of alternative seeds to try for each edit.
    other_seeds: usize,
    progress: &'a mut dyn FnMut(&Size) -> ControlFlow<()>,
}

impl<'a> Search<'a> {
    /// Creates a search that starts from a scenario that is known to reproduce the failure.
    pub(super) fn new(
        original: &'a Scenario,
        (best, measurement): (Document, Measurement),
        evaluate: &'a Evaluate<'a>,
        runner: Runner<'a>,
        progress: &'a mut dyn FnMut(&Size) -> ControlFlow<()>,
    ) -> Self {
        Self {
            evaluate,
            best,
            measurement,
            effective: None,
            forks: Forks::default(),
            rejected: SortedMap::new(),
            original,
            runner,
            may_grow: true,
            other_seeds: 0,
            progress,
        }
    }

    /// Tries each edit of `search` with `count` further seeds.
    pub(super) fn with_other_seeds(&mut self, count: usize, search: impl FnOnce(&mut Self)) {
        let before = std::mem::replace(&mut self.other_seeds, count);
        search(self);
        self.other_seeds = before;
    }

    /// Accepts an edit of `search` only if it makes the run clearly shorter.
    pub(super) fn without_growth<R>(&mut self, search: impl FnOnce(&mut Self) -> R) -> R {
        self.may_grow = false;
        let result = search(self);
        self.may_grow = true;
        result
    }

    pub(super) fn has_randomness(&self) -> bool {
        self.best.string("randomness") != Some("none")
    }

    /// Removes the scripted faults, pinned choices and `[chaos]` table if they do nothing, because
    /// `run` would report them. This step takes only a few runs, so it is done even if the search
    /// was stopped or has used up its budget.
    pub(super) fn remove_unused_faults(&mut self) {
        let has_unused_chaos =
            |search: &Self| search.best.has("chaos") && search.measurement.random_faults == 0;
        while self.measurement.unused_count() > 0 || has_unused_chaos(self) {
            let mut smaller = self.best.clone();
            if has_unused_chaos(self) {
                smaller.remove("chaos");
            }
            smaller.set_list(
                "faults",
                edits::without_indexes(&smaller.list("faults"), &self.measurement.unused_faults),
            );
            smaller.set_list(
                "choices",
                edits::without_indexes(&smaller.list("choices"), &self.measurement.unused_pins),
            );
            // Removing a fault renumbers the later faults, which changes their random choices.
            // Another seed may then be needed.
            let mut candidates = edits::with_other_seeds(smaller, FEW_SEEDS)
                .filter(|keys| !same_values(keys, &self.best));
            let found = candidates.find_map(|keys| {
                self.runner.runs += 1;
                let scenario = resolve(&keys, self.original, &[]).ok()?;
                let measurement = (self.evaluate)(Attempt::new(&scenario)).0?;
                Some((keys, measurement))
            });
            let entries = |keys: &Document| {
                keys.count("faults") + keys.count("choices") + usize::from(keys.has("chaos"))
            };
            match found.filter(|(keys, _)| entries(keys) < entries(&self.best)) {
                Some((keys, measurement)) => self.accept(keys, measurement),
                None => break,
            }
        }
        // Prefer a larger scenario in which every fault matters to a smaller one that `run` would
        // warn about. After a cancellation, the larger scenario may still be the original one.
        if let Some(effective) = self
            .effective
            .take()
            .filter(|_| !self.measurement.unused_faults.is_empty() && !(self.runner.is_canceled)())
        {
            self.set_best(effective);
        }
    }

    /// Ends the permanent faults if the failure does not need them to last. Shortening a run makes
    /// faults permanent, and neither that run nor its fix could then show that it recovers.
    pub(super) fn end_faults(&mut self) {
        let ended = edits::with_ended_faults(&self.best);
        let Ok(candidate) = resolve(&ended, self.original, &[]) else { return };
        // A process that returns can reveal further damage, which would replace the finding.
        let is_stuck = |scenario: &Scenario| {
            let verdict = Trial::new(scenario).keep_trace(false).run(scenario.seed).verdict;
            verdict.recovery.status == RecoveryStatus::Stuck
        };
        let current = resolve(&self.best, self.original, &[]);
        if is_stuck(&candidate) && current.is_ok_and(|current| !is_stuck(&current)) {
            return;
        }
        let (measurement, _) = (self.evaluate)(Attempt::new(&candidate));
        let unused = self.measurement.unused_count();
        if let Some(measurement) = measurement.filter(|it| it.unused_count() <= unused) {
            self.set_best((ended, measurement));
        }
    }

    /// Applies an edit to the whole list, then to halves, quarters and so on down to single
    /// elements.
    pub(super) fn sweep_halves(
        &mut self,
        list: &str,
        change: &dyn Fn(&Document, &str, usize) -> Vec<Document>,
    ) {
        let mut size = self.best.count(list);
        while size > 0 {
            self.sweep(&|keys| change(keys, list, size));
            size /= 2;
        }
    }

    /// Tries every edit of one kind in order. After an edit is accepted, the candidate scenarios
    /// are regenerated and the search resumes at the same index.
    pub(super) fn sweep(&mut self, changes: &dyn Fn(&Document) -> Vec<Document>) {
        let mut done = 0;
        while !self.runner.is_stopped {
            let candidates = Vec::from_iter(changes(&self.best).into_iter().skip(done));
            let Some((index, keys, measurement)) =
                self.first_reproducing(&candidates, self.other_seeds)
            else {
                break;
            };
            self.accept(keys, measurement);
            done += index;
        }
    }

    pub(super) fn accept_first(&mut self, candidates: &[Document]) -> bool {
        self.accept_first_with_seeds(candidates, 0)
    }

    pub(super) fn accept_first_with_seeds(
        &mut self,
        candidates: &[Document],
        other_seeds: usize,
    ) -> bool {
        let found = self.first_reproducing(candidates, other_seeds);
        found.map(|(_, keys, measurement)| self.accept(keys, measurement)).is_some()
    }

    pub(super) fn accept(&mut self, keys: Document, measurement: Measurement) {
        if measurement.unused_faults.is_empty() {
            self.effective = Some((keys.clone(), measurement.clone()));
        }
        self.set_best((keys, measurement));
        let size = self.size();
        self.runner.is_stopped |= (self.progress)(&size).is_break();
    }

    pub(super) fn set_best(&mut self, (keys, measurement): (Document, Measurement)) {
        if !same_values(&setup_of(&keys), &setup_of(&self.best)) {
            self.forks = Forks::default();
        }
        (self.best, self.measurement) = (keys, measurement);
    }

    pub(super) fn best_scenario(&self) -> Option<Scenario> {
        resolve(&self.best, self.original, &[]).ok()
    }

    pub(super) fn size(&self) -> Size {
        let clients = self.best.count("producers") + self.best.count("consumers");
        let Measurement { events, random_faults, .. } = self.measurement;
        let (faults, pins) =
            (self.best.count("faults") + random_faults, self.best.count("choices"));
        Size { events, faults, random_faults, pins, clients, runs: self.runner.runs }
    }

    /// Runs the candidate scenarios in parallel, each with its own seed and then with `other_seeds`
    /// more. Returns the first one that reproduces the failure within the event limit, with its
    /// index and its measurements.
    fn first_reproducing(
        &mut self,
        candidates: &[Document],
        other_seeds: usize,
    ) -> Option<(usize, Document, Measurement)> {
        // A simpler scenario is accepted even if its run has up to 5% more events than the best run
        // so far.
        let margin = self.measurement.events / 20;
        // An edit that only shortens the run must save at least 5%, so that the search does not
        // proceed in tiny steps.
        let limit = if self.may_grow {
            self.measurement.events.saturating_add(margin)
        } else {
            self.measurement.events - margin
        };
        // Without randomness, a seed has no effect, so the other brokers are tried instead.
        if other_seeds > 0 && !self.has_randomness() {
            let rotated = candidates.iter().enumerate().flat_map(|(index, keys)| {
                std::iter::once(keys.clone())
                    .chain(cluster::with_rotated_brokers(keys))
                    .map(move |it| (index, it))
            });
            let (indexes, rotated): (Vec<_>, Vec<_>) = rotated.unzip();
            let (index, keys, measurement) = self.first_reproducing(&rotated, 0)?;
            return Some((*indexes.get(index)?, keys, measurement));
        }
        let Self { original, evaluate, best, runner, forks, rejected, .. } = self;
        let setup = setup_of(best);
        let resolved = Vec::from_iter(candidates.iter().map(|keys| (keys, OnceLock::new())));
        let seeds = || std::iter::once(None).chain((1..=other_seeds as u64).map(Some));
        let runs =
            Vec::from_iter(resolved.iter().flat_map(|it| seeds().map(move |seed| (it, seed))));
        let identity =
            |it: &Scenario, seed: Option<u64>| (it.text.clone(), seed.unwrap_or(it.seed));
        let found = runner.find_first(&runs, &|((keys, scenario), seed)| {
            // An edit can change nothing, as disabling a disabled client does.
            let scenario = scenario.get_or_init(|| {
                (!same_values(keys, best)).then(|| resolve(keys, original, &[]).ok()).flatten()
            });
            let is_new = |it: &&Scenario| rejected.get(&identity(it, *seed)) < Some(&limit);
            let Some(scenario) = scenario.as_ref().filter(is_new) else { return (None, 0) };
            let forks = same_values(&setup_of(keys), &setup).then_some(&*forks);
            evaluate(Attempt { scenario, seed: seed.unwrap_or(scenario.seed), limit, forks })
        });
        // Which of the later runs have started depends on the machine, so they are not recorded.
        let count = found.as_ref().map_or(runs.len(), |(run, _)| *run);
        for ((_, scenario), seed) in runs.iter().take(count).filter(|_| !runner.is_stopped) {
            if let Some(Some(scenario)) = scenario.get() {
                let known = rejected.entry(identity(scenario, *seed)).or_default();
                *known = limit.max(*known);
            }
        }
        let (run, measurement) = found?;
        let ((keys, _), seed) = runs.get(run)?;
        Some((
            run / (other_seeds + 1),
            (*keys).clone().with_some("seed", seed.map(seed_literal)),
            measurement,
        ))
    }
}

/// Returns the keys that two scenarios must have in common to share their forks.
fn setup_of(keys: &Document) -> Document {
    let mut setup = keys.clone();
    setup.retain(|key| !["faults", "duration", "seed"].contains(&key));
    setup
}
