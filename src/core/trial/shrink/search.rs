//! The search for a smaller scenario, which tries edits in a fixed order and keeps each edit that preserves the failure.
//!
//! Invariant: the result does not depend on the number of threads.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use toml::Value;

use super::draft::Draft;
use super::scripted::with_scripted_faults;
use super::{Size, edits};
use crate::choice::Pin;
use crate::scenario::Scenario;
use crate::sim::host::RunSummary;
use crate::sim::world::World;
use crate::trial::explore::{Plan, explore};

/// The maximum number of passes over all edits. One successful edit can make another edit possible.
const ROUNDS: usize = 5;
/// The maximum number of pinned choices in the shrunk scenario. If reproducing the failure takes more pinned choices than this, the
/// scenario keeps its seed and leaves randomness enabled. A long list of choices would not make the failure easier to understand.
const PINS_MAX: usize = 8;
/// The number of alternative seeds to try for each edit. A fault that is needed with one seed may be unnecessary with another seed.
const OTHER_SEEDS: usize = 12;
/// The total number of events that the search may simulate. Simulating this many events takes about 30 seconds on two fast cores.
pub(super) const BUDGET: u64 = 40_000_000;

/// The measurements of a run that reproduces the failure.
#[derive(Clone, Debug, Default)]
pub(super) struct Measured {
    pub(super) events: u64,
    pub(super) random_faults: usize,
    /// The indexes of the scripted faults that never fired, matched no process or had no effect.
    pub(super) idle_faults: Vec<usize>,
    /// The indexes of the pinned choices that the run never reached.
    pub(super) idle_pins: Vec<usize>,
}

impl Measured {
    pub(super) fn of(scenario: &Scenario, summary: &RunSummary) -> Self {
        let scripted = summary.faults.iter().filter(|fault| !fault.is_random).enumerate();
        let idle_faults = scripted.filter(|(_, fault)| fault.effect.is_nothing() || fault.effect.was_missed);
        let idle_pins = scenario.pins.iter().enumerate().filter(|(_, pin)| summary.unmet_pins.contains(pin));
        Self {
            events: summary.events,
            random_faults: summary.faults.iter().filter(|fault| fault.is_random).count(),
            idle_faults: idle_faults.map(|(index, _)| index).collect(),
            idle_pins: idle_pins.map(|(index, _)| index).collect(),
        }
    }

    fn idle(&self) -> usize {
        self.idle_faults.len() + self.idle_pins.len()
    }
}

/// A function that runs a candidate scenario, and measures the run if it reproduces the failure within the given number of events.
/// The function also returns the number of events that it simulated.
pub(super) type Evaluate<'a> = dyn Fn(&Scenario, u64) -> (Option<Measured>, u64) + Sync + 'a;

pub(super) struct Search<'a> {
    evaluate: &'a Evaluate<'a>,
    pub(super) best: Draft,
    pub(super) measured: Measured,
    /// The latest accepted scenario in which every scripted fault had an effect.
    effective: Option<(Draft, Measured)>,
    /// The number of candidate scenarios to run in parallel.
    jobs: usize,
    runs: u64,
    /// The number of events that the search may simulate in total.
    budget: u64,
    /// The total number of events simulated so far.
    spent: u64,
    may_grow: bool,
    /// The number of alternative seeds to try for each edit.
    other_seeds: usize,
    is_stopped: bool,
    progress: &'a mut dyn FnMut(&Size) -> ControlFlow<()>,
}

impl<'a> Search<'a> {
    /// Creates a search that starts from a scenario that is known to reproduce the failure.
    pub(super) fn new(
        (best, measured): (Draft, Measured),
        evaluate: &'a Evaluate<'a>,
        jobs: usize,
        budget: u64,
        progress: &'a mut dyn FnMut(&Size) -> ControlFlow<()>,
    ) -> Self {
        Self {
            evaluate,
            best,
            measured,
            effective: None,
            jobs,
            runs: 1,
            budget,
            spent: 0,
            may_grow: true,
            other_seeds: 0,
            is_stopped: false,
            progress,
        }
    }

    pub(super) fn go(&mut self) {
        self.keep(self.best.clone(), self.measured.clone());
        self.script_faults();
        let given = self.measured.events;
        for _ in 0..ROUNDS {
            let former = self.best.clone();
            self.remove();
            if self.measured.events > given / 4 {
                // A failure that depends on random choices can usually be reproduced with fewer clients, but only with a different
                // seed.
                self.other_seeds = OTHER_SEEDS / 4;
                self.remove();
                self.other_seeds = 0;
            }
            self.simplify();
            // The scripted faults may reproduce the failure of a smaller run even if they did not reproduce the original failure.
            self.script_faults();
            if self.best == former || self.is_stopped {
                break;
            }
        }
        // The scenario is now small and fast to run, so try each edit with more seeds.
        self.other_seeds = OTHER_SEEDS;
        self.remove();
        self.sweep(&edits::without_values);
        self.other_seeds = 0;
        self.leave_luck_out();
        self.remove_idle_faults();
    }

    /// Removes the scripted faults, pinned choices and `[chaos]` table if they do nothing, because `run` would report them. This
    /// step takes only a few runs, so it is done even if the search was stopped or has used up its budget.
    fn remove_idle_faults(&mut self) {
        let has_idle_chaos = |search: &Self| search.best.0.contains_key("chaos") && search.measured.random_faults == 0;
        while self.measured.idle() > 0 || has_idle_chaos(self) {
            let mut smaller = self.best.clone();
            if has_idle_chaos(self) {
                smaller.0.remove("chaos");
            }
            smaller.remove_entries("faults", &self.measured.idle_faults);
            smaller.remove_entries("choices", &self.measured.idle_pins);
            // Removing a fault renumbers the later faults, which changes their random choices. Another seed may then be needed.
            let mut candidates = edits::with_other_seeds(smaller, OTHER_SEEDS / 4).filter(|draft| *draft != self.best);
            let found = candidates.find_map(|draft| {
                self.runs += 1;
                let measured = (self.evaluate)(&draft.read()?, u64::MAX).0?;
                Some((draft, measured))
            });
            let entries =
                |draft: &Draft| draft.count("faults") + draft.count("choices") + usize::from(draft.0.contains_key("chaos"));
            match found.filter(|(draft, _)| entries(draft) < entries(&self.best)) {
                Some((draft, measured)) => self.keep(draft, measured),
                None => break,
            }
        }
        // Prefer a larger scenario in which every fault matters to a smaller one that `run` would warn about.
        if let Some(effective) = self.effective.take().filter(|_| !self.measured.idle_faults.is_empty()) {
            (self.best, self.measured) = effective;
        }
    }

    fn remove(&mut self) {
        // Shorten the run first, because that makes every later candidate cheaper to test.
        self.keep_first(&edits::sooner(&self.best));
        for list in edits::LISTS {
            // Remove large chunks first, because most of a chaos scenario is irrelevant to the failure.
            self.sweep_halves(list, &edits::without_neighbours);
            if ["producers", "consumers"].contains(&list) {
                self.sweep_halves(list, &edits::with_silent_neighbours);
            }
        }
        while !self.is_stopped && self.keep_first(&edits::sooner(&self.best)) {}
        self.shorten();
    }

    /// Applies an edit to the whole list, then to halves, quarters and so on down to single elements.
    fn sweep_halves(&mut self, list: &str, change: &dyn Fn(&Draft, &str, usize) -> Vec<Draft>) {
        let mut size = self.best.count(list);
        while size > 0 {
            self.sweep(&|draft| change(draft, list, size));
            size /= 2;
        }
    }

    /// Tries the edits whose only purpose is to reduce the number of events.
    fn shorten(&mut self) {
        self.may_grow = false;
        while !self.is_stopped && self.keep_first(&edits::earlier(&self.best)) {}
        while !self.is_stopped && self.keep_first(&edits::closer(&self.best)) {}
        self.sweep(&edits::with_half_times);
        self.may_grow = true;
    }

    fn simplify(&mut self) {
        self.keep_first(&[edits::without_bounds(&self.best)]);
        self.sweep(&edits::without_values);
        self.sweep(&edits::with_simpler_values);
    }

    /// Tries every edit of one kind in order. After an edit is accepted, the candidate scenarios are regenerated and the search
    /// resumes at the same index.
    fn sweep(&mut self, changes: &dyn Fn(&Draft) -> Vec<Draft>) {
        let mut done = 0;
        while !self.is_stopped {
            let changed = changes(&self.best).into_iter().skip(done);
            let changed: Vec<Draft> = changed.flat_map(|draft| edits::with_other_seeds(draft, self.other_seeds)).collect();
            match self.first(&changed) {
                Some((index, draft, measured)) => {
                    self.keep(draft, measured);
                    // Each edit appears once for each seed, so convert the candidate's index back to the edit's index.
                    done += index / (self.other_seeds + 1);
                }
                None => break,
            }
        }
    }

    fn keep_first(&mut self, changed: &[Draft]) -> bool {
        let found = self.first(changed);
        found.map(|(_, draft, measured)| self.keep(draft, measured)).is_some()
    }

    fn keep(&mut self, draft: Draft, measured: Measured) {
        if measured.idle_faults.is_empty() {
            self.effective = Some((draft.clone(), measured.clone()));
        }
        (self.best, self.measured) = (draft, measured);
        let size = self.size();
        self.is_stopped |= (self.progress)(&size).is_break();
    }

    pub(super) fn size(&self) -> Size {
        let clients = self.best.count("producers") + self.best.count("consumers");
        let Measured { events, random_faults, .. } = self.measured;
        let (faults, pins) = (self.best.count("faults") + random_faults, self.best.count("choices"));
        Size { events, faults, random_faults, pins, clients, runs: self.runs }
    }

    /// Runs the candidate scenarios in parallel, and returns the first one that reproduces the failure within the event limit. The
    /// result also includes that candidate's index and measurements.
    fn first(&mut self, changed: &[Draft]) -> Option<(usize, Draft, Measured)> {
        // A simpler scenario is accepted even if its run has up to 5% more events than the best run so far.
        let twentieth = self.measured.events / 20;
        // An edit that only shortens the run must save at least 5%, so that the search does not proceed in tiny steps.
        let limit = if self.may_grow { self.measured.events.saturating_add(twentieth) } else { self.measured.events - twentieth };
        let (evaluate, best, budget) = (self.evaluate, &self.best, self.budget);
        let one = |index: u64| {
            let draft = usize::try_from(index).ok().and_then(|index| changed.get(index)).filter(|draft| *draft != best);
            draft.and_then(Draft::read).map_or((None, 0), |scenario| evaluate(&scenario, limit))
        };
        let mut results: BTreeMap<u64, (Option<Measured>, u64)> = BTreeMap::new();
        let mut spent = self.spent;
        explore(&Plan { jobs: self.jobs, ..Plan::of(0..changed.len() as u64) }, one, |index, (measured, cost)| {
            spent = spent.saturating_add(cost);
            let is_over = measured.is_some() || spent > budget;
            results.insert(index, (measured, cost));
            if is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        // Ignore the candidates after the first one that reproduced the failure. The result must be deterministic, but the number
        // of later candidates that have already started depends on the machine.
        let mut found = None;
        for (index, (measured, cost)) in results {
            self.runs += u64::from(cost > 0);
            self.spent = self.spent.saturating_add(cost);
            self.is_stopped |= self.spent > self.budget;
            found = measured.map(|measured| (index, measured));
            if found.is_some() || self.is_stopped {
                break;
            }
        }
        let (index, measured) = found?;
        let index = usize::try_from(index).ok()?;
        Some((index, changed.get(index)?.clone(), measured))
    }

    /// Replaces the run's random faults with equivalent scripted faults.
    fn script_faults(&mut self) {
        let Some(scenario) = self.best.read().filter(|scenario| scenario.chaos.is_some() && !self.is_stopped) else { return };
        self.keep_first(with_scripted_faults(&self.best, &scenario).as_slice());
    }

    /// Tries to disable randomness, which makes the run easier to understand. If the failure depends on a few random choices, those
    /// choices are pinned.
    fn leave_luck_out(&mut self) {
        let with_luck = (self.best.clone(), self.measured.clone());
        let mut without = self.best.clone();
        without.0.remove("luck");
        without.0.insert("randomness".to_owned(), Value::String("none".to_owned()));
        if self.keep_first(std::slice::from_ref(&without)) || self.keep_first(&edits::with_moved_fault(&without)) {
            self.best.0.remove("seed");
            self.remove();
            return self.simplify();
        }
        let Some(scenario) = self.best.read() else { return };
        add_choices(&mut without, &scenario, RandomEvents::of(&scenario).choices.iter());
        if !self.keep_first(&[without]) {
            return;
        }
        self.sweep_halves("choices", &edits::without_neighbours);
        if self.best.count("choices") > PINS_MAX {
            (self.best, self.measured) = with_luck;
        } else {
            self.best.0.remove("seed");
            self.simplify();
        }
    }
}

fn add_choices<'a>(draft: &mut Draft, scenario: &Scenario, pins: impl Iterator<Item = &'a Pin>) {
    let choices = pins.map(|pin| Value::Table([("pin".to_owned(), Value::String(scenario.pin_text(pin)))].into_iter().collect()));
    let choices: Vec<Value> = choices.collect();
    if !choices.is_empty() {
        draft.list("choices").extend(choices);
    }
}

/// The random faults and choices that occurred in a run.
pub(super) struct RandomEvents {
    pub(super) faults: Vec<crate::scenario::FaultSpec>,
    choices: Vec<Pin>,
}

impl RandomEvents {
    pub(super) fn of(scenario: &Scenario) -> Self {
        let mut world = World::new(scenario, scenario.seed, &[], true);
        world.note_choices();
        let mut events = Vec::new();
        while let Some(mut turn) = world.begin() {
            world.step(&mut turn);
            world.end(turn);
            world.take_events(&mut events);
            events.clear();
        }
        Self { faults: world.random_faults(), choices: world.noted_choices() }
    }
}
