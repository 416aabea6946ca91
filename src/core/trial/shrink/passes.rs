//! The order in which the edits are tried.
//!
//! Each round first removes whatever the failure does not need, and then makes the rest readable. One
//! accepted edit can make an earlier one possible, so the rounds repeat until nothing changes. The
//! edits that save the most events come first, because they make every later run cheaper.

use super::edits::List;
use super::edits::records::{self, OwnTexts, Values};
use super::edits::{self, cluster, faults, timeline};
use super::reducer::Reducer;
use super::same_failure::SameFailure;
use super::scripted::with_scripted_faults;
use super::timing::Pace;
use crate::event::Event;
use crate::scenario::file::{ExpectTable, Seed};
use crate::scenario::{Scenario, ScenarioFile};
use crate::time::{Duration, Instant};

pub(super) type ScenarioReducer<'a> = Reducer<'a, SameFailure<'a>>;

/// The maximum number of rounds.
const ROUNDS_MAX: usize = 6;
/// The number of faults that are cheaper to test one by one than to select by their time.
const FEW_FAULTS: usize = 6;
/// The number of remaining faults that justify one more seed for a shorter run, and the most seeds.
const FAULTS_PER_SEED: usize = 4;
const SEEDS_MAX: usize = 40;
/// The number of faults and records that a user can follow. A larger scenario is worth the runs
/// with other seeds.
const READABLE: usize = 4;
const OTHER_SEEDS: usize = 6;

pub(super) struct Passes<'a> {
    pub reducer: ScenarioReducer<'a>,
    pace: Pace,
    own_texts: OwnTexts,
}

impl<'a> Passes<'a> {
    pub fn new(reducer: ScenarioReducer<'a>, pace: Pace) -> Self {
        Self { own_texts: OwnTexts::new(&reducer.best), reducer, pace }
    }

    pub fn run(&mut self) {
        self.guess();
        for _ in 0..ROUNDS_MAX {
            let previous = self.keys();
            self.remove();
            self.make_readable();
            if self.reducer.is_stopped || self.reducer.best == previous {
                return;
            }
        }
    }

    fn keys(&self) -> ScenarioFile {
        self.reducer.best.clone()
    }

    fn scenario(&self) -> Scenario {
        let scenario = self.reducer.criterion.scenario(&self.reducer.best);
        scenario.expect("the best scenario has already been resolved and run")
    }

    fn accept(&mut self, candidates: impl IntoIterator<Item = ScenarioFile>) -> bool {
        self.reducer.accept_first(candidates).is_some()
    }

    /// Applies an edit for as long as one of its candidates is accepted.
    fn repeat(&mut self, edit: &dyn Fn(&Self) -> Vec<ScenarioFile>) {
        while self.accept(edit(self)) {}
    }

    /// Tries only the faults and the records that the diagnosis names. This often replaces dozens of
    /// runs.
    fn guess(&mut self) {
        let explanation = self.reducer.evidence.run.explanation.clone();
        let is_named = |at: Instant| explanation.times.contains(&at);
        let shorter = self.pace.until_harm(&self.reducer).unwrap_or_else(|| self.keys());
        let suspects =
            faults::without(&shorter, &|_, at| at.is_some_and(|at| !is_named(Instant(at.0))));
        let sends = Vec::from_iter(explanation.sends.iter().filter(|send| is_named(send.at)));
        let scenario = self.scenario();
        if let Some(listed) = records::listed(&suspects, &scenario, &sends, Values::Short)
            && self.accept(plain_versions(&listed, &scenario))
        {
            return;
        }
        self.accept([suspects, shorter]);
    }

    fn remove(&mut self) {
        self.script_faults();
        self.remove_early_faults();
        self.remove_entries(0);
        self.repeat(&|passes| edits::with_fewer_clients(&passes.reducer.best));
        // Without randomness, an edit is less likely to hide the failure by chance. While the load
        // still runs, some record is likely to coincide with the fault again.
        self.disable_randomness();
        self.list_records();
        self.remove_records(0);
        self.slow_down_applications();
        self.repeat(&|passes| {
            cluster::with_fewer_brokers(&passes.reducer.best, &passes.scenario())
        });
        self.repeat(&|passes| faults::with_fewer_targets(&passes.reducer.best));
        self.disable_randomness();
        let best = &self.reducer.best;
        if edits::has_randomness(best) && best.faults.len() + records::count(best) > READABLE {
            // What is needed with one seed may be unnecessary with another.
            self.remove_entries(OTHER_SEEDS);
            self.remove_records(OTHER_SEEDS);
        }
    }

    /// Replaces the run's random faults with equivalent scripted faults.
    fn script_faults(&mut self) {
        if self.reducer.best.chaos.is_some() && !self.reducer.is_stopped {
            self.accept(with_scripted_faults(&self.reducer.best, &self.scenario()));
        }
    }

    /// Keeps only the faults shortly before the failure. The shorter run makes other random choices,
    /// so it is also tried with other seeds.
    fn remove_early_faults(&mut self) {
        while self.reducer.best.faults.len() > FEW_FAULTS {
            self.accept(self.pace.until_harm(&self.reducer));
            let keys = self.keys();
            let duration = keys.duration.0;
            let windows = [16, 8, 4, 2].map(|part| Duration(duration.0 / part));
            let later =
                windows.iter().filter_map(|window| timeline::with_last_faults(&keys, *window));
            let later = Vec::from_iter(later);
            // The more faults remain, the more runs it would take to remove them one by one.
            let seeds = (keys.faults.len() / FAULTS_PER_SEED).min(SEEDS_MAX);
            let reseeded = later.iter().flat_map(|keys| with_other_seeds(keys.clone(), seeds));
            if !self.accept(later.clone()) && !self.accept(reseeded) {
                return;
            }
        }
    }

    fn remove_entries(&mut self, other_seeds: usize) {
        self.reducer.thin(&|keys| keys.faults.len(), &|keys, chunk| {
            with_other_seeds(faults::without(keys, &|index, _| chunk.contains(&index)), other_seeds)
        });
        self.thin(&List::TOP_LEVEL, other_seeds);
    }

    fn thin(&mut self, lists: &[List], other_seeds: usize) {
        for list in lists {
            self.reducer.thin(&|keys| list.len(keys), &|keys, chunk| {
                with_other_seeds(list.without(keys, chunk), other_seeds)
            });
        }
    }

    /// Removes the records and the other calls that each client's table lists.
    fn remove_records(&mut self, other_seeds: usize) {
        self.thin(&List::of_clients(&self.reducer.best), other_seeds);
    }

    fn disable_randomness(&mut self) {
        self.accept_without_randomness(&self.keys());
    }

    fn accept_without_randomness(&mut self, keys: &ScenarioFile) -> bool {
        if !edits::has_randomness(keys) {
            return false;
        }
        let plain = plain_versions(keys, &self.scenario());
        self.accept(plain.clone()) || self.accept(plain.iter().flat_map(timeline::with_closer_send))
    }

    /// Replaces each load with a list of its records. A load that is too large for that is reduced
    /// until it fits.
    fn list_records(&mut self) {
        while records::has_load(&self.reducer.best) {
            let (keys, scenario) = (self.keys(), self.scenario());
            let explanation = self.reducer.evidence.run.explanation.clone();
            let end = Instant(scenario.duration.0);
            let all = Vec::from_iter(explanation.sends.iter().filter(|send| send.at < end));
            let mut named: Vec<&Event> = all.clone();
            named.retain(|send| explanation.times.contains(&send.at));
            let listed = |sends, values| records::listed(&keys, &scenario, sends, values);
            let few = listed(&named, Values::Short);
            let is_smaller = self.accept(few.clone())
                || few.is_some_and(|few| self.accept_without_randomness(&few))
                || self.accept(
                    [Values::Short, Values::Padded]
                        .iter()
                        .filter_map(|values| listed(&all, *values)),
                )
                || self.accept(records::with_smaller_load(&keys));
            if !is_smaller {
                return;
            }
        }
    }

    /// Gives an application more time per record, if that removes records. Only a fix can show that
    /// the slower application has not failed for a new reason.
    fn slow_down_applications(&mut self) {
        let before = records::count(&self.reducer.best);
        if before <= 1 || self.reducer.criterion.fix().is_none() {
            return;
        }
        for slower in records::with_slower_processing(&self.reducer.best) {
            let unchanged = self.reducer.snapshot();
            if self.accept([slower]) {
                self.remove_records(0);
                if records::count(&self.reducer.best) < before {
                    return;
                }
                self.reducer.restore(unchanged);
            }
        }
    }

    fn make_readable(&mut self) {
        self.pace.include_harm(&mut self.reducer);
        self.pace.round_times(&mut self.reducer);
        let keys = self.keys();
        self.accept([1, 2].map(|digits| faults::with_round_severity(&keys, digits)));
        let keys = self.keys();
        self.accept([1, 2].map(|digits| records::with_round_timestamps(&keys, digits)));
        self.name_records();
        self.remove_bounds();
        self.remove_expectations();
    }

    fn name_records(&mut self) {
        let keys = self.keys();
        for values in [Values::Short, Values::Padded] {
            let named = self.own_texts.with_named_values(&keys, values);
            if named == keys || self.accept([named]) {
                break;
            }
        }
        for key in self.own_texts.unnamed_keys(&keys) {
            // The first name may belong to a partition that another broker leads.
            let named = records::with_named_key(&self.reducer.best, &key);
            let brokers = self.scenario().cluster.brokers.into();
            let moved = named.first().map(|first| cluster::with_rotated_brokers(first, brokers));
            self.accept(moved.into_iter().flatten().chain(named));
        }
    }

    /// Removes `bounded` if it has not affected the run. Otherwise, the faults could exceed what Kafka
    /// tolerates.
    fn remove_bounds(&mut self) {
        let (bounded, events) = (self.reducer.snapshot(), self.reducer.evidence.run.events);
        if self.accept([faults::without_bounds(&self.reducer.best)])
            && self.reducer.evidence.run.events != events
            && self.reducer.criterion.fix().is_none()
        {
            self.reducer.restore(bounded);
        }
    }

    /// Removes the parts of `[expect]` that concern problems which the small run does not have.
    fn remove_expectations(&mut self) {
        self.repeat(&|passes| {
            let keys = &passes.reducer.best;
            let Some(expect) = &keys.expect else { return Vec::new() };
            let mut smaller = Vec::new();
            for index in 0..expect.allow.len() {
                smaller
                    .push(ExpectTable { allow: without(&expect.allow, index), ..expect.clone() });
            }
            for index in 0..expect.may_violate.len() {
                smaller.push(ExpectTable {
                    may_violate: without(&expect.may_violate, index),
                    ..expect.clone()
                });
            }
            for index in 0..expect.holds.len() {
                smaller
                    .push(ExpectTable { holds: without(&expect.holds, index), ..expect.clone() });
            }
            let tables = smaller
                .into_iter()
                .map(|table| Some(table).filter(|it| *it != ExpectTable::default()));
            tables.map(|expect| ScenarioFile { expect, ..keys.clone() }).collect()
        });
    }
}

/// Returns the scenario without randomness. The replicas are then placed differently, so the faults
/// are also tried on the other brokers.
fn plain_versions(keys: &ScenarioFile, scenario: &Scenario) -> Vec<ScenarioFile> {
    let plain = edits::without_randomness(keys);
    let rotated = cluster::with_rotated_brokers(&plain, scenario.cluster.brokers.into());
    let is_placed_at_random = edits::has_randomness(keys);
    [plain].into_iter().chain(rotated.into_iter().filter(|_| is_placed_at_random)).collect()
}

/// Returns the scenario itself, followed by `count` versions with other seeds if it has randomness.
fn with_other_seeds(keys: ScenarioFile, count: usize) -> Vec<ScenarioFile> {
    let seeds = (1..=count as u64).filter(|_| edits::has_randomness(&keys));
    let others =
        Vec::from_iter(seeds.map(|seed| ScenarioFile { seed: Some(Seed(seed)), ..keys.clone() }));
    [vec![keys], others].concat()
}

fn without<T: Clone>(list: &[T], index: usize) -> Vec<T> {
    let mut rest = list.to_vec();
    rest.remove(index);
    rest
}
