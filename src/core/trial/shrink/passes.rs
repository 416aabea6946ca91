//! The order in which the search tries its edits. The edits that save the most events come first,
//! because they make every later candidate cheaper to test.

use super::scripted::{RandomEvents, with_scripted_faults, with_scripted_sends};
use super::search::{FEW_SEEDS, Search};
use super::{cluster, edits};
use crate::choice::{ChoiceKind, Pin};
use crate::scenario::Document;
use crate::scenario::internal::same_values;
use crate::time::Duration;

/// The maximum number of passes over all edits. One successful edit can make another edit possible.
const ROUNDS: usize = 5;
/// The maximum number of pinned choices in the shrunk scenario. If reproducing the failure takes
/// more pinned choices than this, the scenario keeps its seed and leaves randomness enabled. A long
/// list of choices would not make the failure easier to understand.
const PINS_MAX: usize = 8;
/// The number of alternative seeds to try for each removal. A fault that is needed with one seed may
/// be unnecessary with another seed.
const OTHER_SEEDS: usize = 12;
/// The number of faults that are cheaper to test one by one than to select by their time.
const FEW_FAULTS: usize = 6;
/// The number of remaining faults that justify one more seed for a shorter run, and the most seeds.
const FAULTS_PER_SEED: usize = 4;
const SEEDS_MAX: usize = 40;
/// The number of events above which a run has probably not shrunk as far as it can.
const MANY_EVENTS: u64 = 4_000;

impl Search<'_> {
    pub(super) fn run(&mut self) {
        self.accept(self.best.clone(), self.measurement.clone());
        self.script_faults();
        self.end_sooner();
        while self.best.count("faults") > FEW_FAULTS && self.start_later() {
            self.end_sooner();
        }
        self.sweep(&edits::with_settings_in_tables);
        for round in 0..ROUNDS {
            let previous = self.best.clone();
            self.remove();
            if self.measurement.events > MANY_EVENTS {
                // A failure that depends on random choices can usually be reproduced with fewer
                // clients, but only with a different seed.
                self.with_other_seeds(FEW_SEEDS, Self::remove);
            }
            // The scripted faults may reproduce the failure of a smaller run even if they did not
            // reproduce the original failure.
            self.script_faults();
            if (round > 0 && same_values(&self.best, &previous)) || self.runner.is_stopped {
                break;
            }
            // Without randomness, an edit is less likely to hide the failure by chance.
            if self.disable_randomness() {
                self.remove();
            }
            self.script_sends();
            self.simplify();
        }
        self.try_other_seeds();
        self.remove();
        self.script_sends();
        if self.disable_randomness() || self.pin_choices() {
            self.remove();
            self.simplify();
        }
        self.remove_unused_faults();
    }

    /// Tries the edits again with more seeds, once the scenario is small and fast to run.
    fn try_other_seeds(&mut self) {
        self.with_other_seeds(OTHER_SEEDS, |search| {
            for list in edits::LISTS {
                search.sweep(&|keys| edits::without_chunks(keys, list, 1));
            }
        });
        self.with_other_seeds(FEW_SEEDS, |search| {
            search.without_growth(|search| {
                search.sweep(&edits::with_earlier_times);
                search.sweep(&edits::with_shorter_gaps);
            });
            search.sweep(&cluster::with_smaller_sizes);
            search.with_other_seeds(0, Self::remove);
            search.sweep(&edits::without_values);
        });
    }

    fn remove(&mut self) {
        self.end_sooner();
        let clients = ["producers", "consumers"];
        for list in clients {
            if self.best.count("faults") > FEW_FAULTS {
                self.sweep_halves(list, &edits::with_disabled_clients);
            }
        }
        for list in edits::LISTS {
            // Remove large chunks first, because most of a chaos scenario is irrelevant to the
            // failure.
            self.sweep_halves(list, &edits::without_chunks);
            if clients.contains(&list) {
                self.sweep_halves(list, &edits::with_disabled_clients);
            }
        }
        self.sweep(&cluster::with_fewer_brokers);
        self.sweep(&cluster::with_smaller_sizes);
        while !self.runner.is_stopped && self.end_sooner() {}
        self.without_growth(Self::shorten);
    }

    fn end_sooner(&mut self) -> bool {
        self.accept_first(&edits::with_shorter_duration(&self.best, self.measurement.failed_at))
    }

    /// Keeps only the faults shortly before the failure. The shorter run makes other random choices,
    /// so it is also tried with other seeds.
    fn start_later(&mut self) -> bool {
        let duration = edits::time_of(&self.best, "duration").unwrap_or_default();
        let windows = [16, 8, 4, 2].map(|part| Duration(duration.0 / part));
        let later = windows.into_iter().filter_map(|it| edits::with_last_faults(&self.best, it));
        let later = Vec::from_iter(later);
        // The more faults remain, the more runs it would take to remove them one by one.
        let seeds = (self.best.count("faults") / FAULTS_PER_SEED).clamp(1, SEEDS_MAX);
        self.without_growth(|search| {
            search.accept_first_with_seeds(&later, 1)
                || search.accept_first_with_seeds(&later, seeds)
        })
    }

    /// Tries the edits whose only purpose is to reduce the number of events.
    fn shorten(&mut self) {
        for edit in [edits::with_earlier_times, edits::with_shorter_gaps] {
            while !self.runner.is_stopped && self.accept_first(&edit(&self.best)) {}
        }
        self.sweep(&edits::with_half_times);
    }

    fn simplify(&mut self) {
        self.accept_first(&[edits::without_bounds(&self.best)]);
        self.sweep(&edits::without_values);
        self.sweep(&edits::with_simpler_values);
    }

    /// Replaces the run's random faults with equivalent scripted faults.
    fn script_faults(&mut self) {
        let scenario =
            self.best_scenario().filter(|it| it.chaos.is_some() && !self.runner.is_stopped);
        let scripted = scenario.and_then(|it| with_scripted_faults(&self.best, &it, None));
        self.accept_first(scripted.as_slice());
    }

    /// Replaces the generated records with a list, and removes those that the failure does not need.
    fn script_sends(&mut self) {
        let scenario = self.best_scenario().filter(|_| !self.runner.is_stopped);
        let scripted = scenario.and_then(|it| with_scripted_sends(&self.best, &it));
        self.accept_first(scripted.as_slice());
        let most = self.best.tables("producers").map(|producer| producer.count("send")).max();
        let mut size = most.unwrap_or(0).div_ceil(2);
        while size > 0 {
            self.sweep(&|keys| edits::without_sends(keys, size));
            size /= 2;
        }
    }

    /// Tries to disable randomness, which makes the run easier to understand. Returns whether it
    /// did.
    fn disable_randomness(&mut self) -> bool {
        let plain = edits::without_randomness(&self.best);
        let rotated = cluster::with_rotated_brokers(&plain);
        self.has_randomness() && (self.accept_first(&[plain]) || self.accept_first(&rotated))
    }

    /// Disables randomness if the failure depends on only a few random choices, and pins those.
    /// Returns whether it did.
    fn pin_choices(&mut self) -> bool {
        let is_needed = self.has_randomness() && !(self.runner.is_canceled)();
        let Some(scenario) = self.best_scenario().filter(|_| is_needed) else { return false };
        let with_randomness = (self.best.clone(), self.measurement.clone());
        let choices = RandomEvents::collect(&scenario, None).choices;
        let with_pins = |is_kept: fn(&&Pin) -> bool| {
            let mut keys = edits::without_randomness(&with_randomness.0);
            let pins = choices.iter().filter(is_kept).map(|pin| scenario.pin_text(pin));
            keys.append("choices", pins.map(|pin| Document::from_entry("pin", pin)));
            [keys]
        };
        // The placement of the replicas is often the only choice that matters.
        if !self.accept_first(&with_pins(|pin| pin.kind == ChoiceKind::Placement))
            && !self.accept_first(&with_pins(|_| true))
        {
            return false;
        }
        let mut size = self.best.count("choices") / 2;
        while size > 0 {
            self.sweep(&|keys| edits::without_chunks(keys, "choices", size));
            // Each remaining chunk contains a choice that the failure needs.
            let is_hopeless = self.best.count("choices").div_ceil(size) > PINS_MAX;
            size = if is_hopeless { 0 } else { size / 2 };
        }
        let has_few = self.best.count("choices") <= PINS_MAX;
        if !has_few {
            self.set_best(with_randomness);
        }
        has_few
    }
}
