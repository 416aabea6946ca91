//! Forks of a run. A fork repeats the run with a different setting, or with an extra fault after
//! the cursor, and is shown next to the original run.

use std::sync::Arc;

use tribunal_core::event::Event;
use tribunal_core::ids::Step;
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::{following, with_added_faults};
use tribunal_core::sim::host::RunSummary;
use tribunal_core::time::Instant;
use tribunal_core::trace::diff::first_difference;
use tribunal_core::trace::internal::Verb;
use tribunal_core::trial::what_if::{Argument, Change};

use super::compare::RunComparison;
use super::guide::GuideState;
use super::record::{self, TooLong};
use super::{Model, Recording, settings};
use crate::panes::ViewKind;

/// A run with the user's changes, paired with the original run.
#[derive(Clone, Debug)]
pub struct Fork {
    /// The run without any of the changes.
    pub original: Arc<Recording>,
    /// The first step at which the runs differ.
    pub difference: Step,
    pub comparison: RunComparison,
    /// A short label for each run, such as `p1 acks=1` and `p1 acks=all`.
    pub names: [String; 2],
    /// The steps of both runs, or `None` if the Flow view shows only the changed run.
    pub(super) pairs: Option<std::sync::OnceLock<Vec<super::outcomes::PairedStep>>>,
    /// The stage that both runs share.
    pub(crate) plan: std::sync::OnceLock<crate::flow::plan::Plan>,
    pub(crate) results: std::sync::OnceLock<[crate::flow::diagram::Label; 2]>,
    /// The state to restore if the user undoes the most recent change.
    undo: Undo,
}

#[derive(Clone, Debug)]
struct Undo {
    recording: Arc<Recording>,
    fork: Option<Arc<Fork>>,
    /// The cursor position to restore, or `None` if the user has not yet viewed the run that is
    /// being restored.
    cursor: Option<Step>,
}

impl Model {
    /// Returns the scenario with which the run can be repeated, or the reason why there is none.
    pub(crate) fn repeatable_scenario(&self) -> Result<&Scenario, &'static str> {
        match self.recording.scenario.as_deref() {
            None => Err("this run cannot be repeated because its scenario is not available"),
            Some(_) if self.whole_recording().has_applications() => Err(
                "this run cannot be repeated because real applications took part; press w for advice",
            ),
            Some(scenario) if scenario.is_changed_run() => {
                Err("this run cannot be repeated because another simulator revision recorded it")
            }
            Some(scenario) => Ok(scenario),
        }
    }

    pub(crate) fn is_repeatable(&self) -> bool {
        self.repeatable_scenario().is_ok()
    }

    /// Returns the scenario, the seed and the time from which a playground continues this run.
    pub fn playground_start(&self) -> Result<(&Scenario, u64, Instant), String> {
        let scenario = self.repeatable_scenario()?;
        Ok((
            scenario,
            self.recording.trace.run().map_or(scenario.seed, |run| run.seed),
            self.view.at(),
        ))
    }

    /// Reruns the scenario with a change and shows both runs at their first difference. If no
    /// different run can be produced, the method returns the reason as an error and leaves the
    /// model unchanged.
    pub fn fork(&mut self, change: &Change) -> Result<(), String> {
        let original = self.fork.as_ref().map_or(&self.recording, |fork| &fork.original);
        self.fork_against(Arc::clone(original), change)
    }

    /// Like [`Model::fork`], but compares the changed run with `original`.
    pub(super) fn fork_against(
        &mut self,
        original: Arc<Recording>,
        change: &Change,
    ) -> Result<(), String> {
        let scenario = self.repeatable_scenario()?;
        let seed = self.recording.trace.run().map_or(scenario.seed, |run| run.seed);
        // Write the seed into the scenario text so that a saved scenario reproduces the run without
        // options.
        let seeded =
            if seed == scenario.seed { Ok(scenario.clone()) } else { scenario.with_seed(seed) };
        let forked =
            seeded.and_then(|scenario| change.argument.apply(&scenario)).map_err(|error| {
                match error.help {
                    Some(help) => format!("{} ({help})", error.message),
                    None => error.message,
                }
            })?;
        if let Some(key) = forked.no_effect.iter().find(|key| !scenario.no_effect.contains(key)) {
            return Err(format!(
                "{key} is a valid Kafka setting, but it has no effect in this simulation"
            ));
        }
        // The changed run is evaluated as its command would evaluate it.
        let mut forked = following(&forked, None);
        let mut source = self.recording.source();
        source.run = match &change.argument {
            Argument::Fault(fault) => {
                forked = with_added_faults(&forked);
                source.run.with_fault(fault)
            }
            Argument::Choice(choice) => source.run.with_choice(choice),
            Argument::Settings(settings) => source.run.with_settings(settings),
        };
        let events = u64::from(self.recording.last().0) + 1;
        let max_events = record::event_budget();
        let too_long = |TooLong { most: max_events }| {
            let run = source.run.command(Verb::Run);
            format!(
                "there is not enough free memory for a second run of more than {max_events} \
                 events; to see that run's result, use {run}"
            )
        };
        if events > max_events {
            return Err(too_long(TooLong { most: max_events }));
        }
        let (recording, summary) = record::record(forked, seed, max_events).map_err(too_long)?;
        if first_difference(after_start(self.recording.events()), after_start(recording.events()))
            .is_none()
        {
            return Err(explain_identical_run(
                recording.scenario.as_deref(),
                &summary,
                &change.argument,
            ));
        }
        let recording = Arc::new(recording.with_source(source).drawn_like(&original));
        let cursor = Some(self.cursor());
        self.small = self.small.take().filter(|_| self.is_shrunk());
        let undo = Undo {
            recording: std::mem::replace(&mut self.recording, recording),
            fork: self.fork.take(),
            cursor,
        };
        self.guide = GuideState::default();
        self.compare(original, undo, true);
        if self.picture() == ViewKind::Flow {
            self.with_internals = false;
            self.move_to_difference();
        }
        Ok(())
    }

    /// Shows this run next to `original`, which is the same run with fewer changes applied.
    #[must_use]
    pub fn compared_with(mut self, original: Arc<Recording>) -> Self {
        let undo = Undo { recording: Arc::clone(&original), fork: None, cursor: None };
        // Another setting also changes the random faults, so such runs have little in common.
        let is_paired = self.recording.scenario.as_ref().is_some_and(|it| it.chaos.is_none());
        self.compare(original, undo, is_paired);
        self
    }

    /// Starts a comparison with `original` and moves the cursor to the first visible difference. If
    /// no difference is visible, the cursor stays at the step where the runs diverge.
    fn compare(&mut self, original: Arc<Recording>, undo: Undo, is_paired: bool) {
        let difference =
            first_difference(after_start(original.events()), after_start(self.recording.events()));
        let difference = difference.map_or(self.recording.last(), |difference| difference.step);
        let comparison = RunComparison::new(&original, &self.recording);
        let names = names(&original, &self.recording);
        let first = comparison.has_difference().then_some(comparison.first);
        self.fork = Some(Arc::new(Fork {
            original,
            difference,
            comparison,
            names,
            pairs: is_paired.then(Default::default),
            plan: Default::default(),
            results: Default::default(),
            undo,
        }));
        self.reset_after_swap(difference);
        first.into_iter().for_each(|first| {
            self.move_to_row(first);
        });
    }

    /// Undoes the most recent change. Returns `false` if there is no change to undo.
    pub fn undo_fork(&mut self) -> bool {
        let Some(fork) = self.fork.take() else { return false };
        self.small = self.small.take().filter(|_| self.is_shrunk());
        self.guide = GuideState::default();
        self.recording = Arc::clone(&fork.undo.recording);
        self.fork.clone_from(&fork.undo.fork);
        self.reset_after_swap(fork.undo.cursor.unwrap_or_default());
        if fork.undo.cursor.is_none() {
            self.move_to_initial_step();
        }
        true
    }

    /// Ends the comparison and keeps only the modified run. Returns `false` if the run has extra
    /// faults or pinned random choices, because the lesson's guide does not cover such a run.
    pub(super) fn keep_settings(&mut self) -> bool {
        let Some(fork) = &self.fork else { return true };
        let parts = |recording: &Recording| {
            recording.scenario.as_ref().map(|existing| (existing.faults.len(), existing.pins.len()))
        };
        if parts(&fork.original) != parts(&self.recording) {
            return false;
        }
        self.fork = None;
        self.reset_after_swap(self.cursor());
        true
    }

    /// Resets the views and the followed record, which belong to the previous recording.
    pub(super) fn reset_after_swap(&mut self, step: Step) {
        (self.view, self.before) =
            (tribunal_core::trace::View::new(), tribunal_core::trace::View::new());
        (self.followed, self.is_playing, self.doom) = (None, false, None);
        self.chosen = self.chosen.filter(|index| *index < self.recording.partitions.len());
        self.unfolded.clear();
        self.other = self.fork.as_ref().map(|fork| Box::new(Self::new(Arc::clone(&fork.original))));
        self.move_to(step);
    }
}

/// Explains why a change produced an identical run.
fn explain_identical_run(
    scenario: Option<&Scenario>,
    summary: &RunSummary,
    argument: &Argument,
) -> String {
    if let Argument::Settings(settings) = argument {
        let all: Vec<String> =
            settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
        return format!("the run is identical with {}", all.join(" and "));
    }
    let fault = summary.faults.iter().find(|fault| !fault.is_random && fault.effect.is_empty());
    let pin = summary.unmet_pins.first().zip(scenario);
    match (fault, pin) {
        (Some(fault), _) => format!("this fault had no effect: {}", fault.text),
        (None, Some((pin, scenario))) => {
            format!("this random choice never occurred: {}", scenario.pin_text(pin))
        }
        (None, None) => "the change has no effect on this run".to_owned(),
    }
}

/// Returns all events except the first, which contains the scenario text.
fn after_start(events: &[Event]) -> &[Event] {
    events.get(1..).unwrap_or(&[])
}

/// Returns labels that distinguish two runs. Each label lists that run's values for the changed
/// settings. The second label also lists the added faults and pinned random choices.
#[must_use]
pub fn names(original: &Recording, forked: &Recording) -> [String; 2] {
    let original_label = || "original".to_owned();
    let seed = original.trace.run().map(|run| run.seed);
    let (Some(original), Some(forked)) = (&original.scenario, &forked.scenario) else {
        return [original_label(), String::new()];
    };
    // A value can come from `[[vary]]`, which is also where a small version has its settings.
    let sampled = original.for_seed(seed.unwrap_or(original.seed));
    let mut before = Vec::new();
    let mut after = Vec::new();
    let mut keys: Vec<&str> = Vec::new();
    for (key, _) in forked.settings.iter().skip(original.settings.len()).rev() {
        // If a setting is given twice, the last value wins.
        if keys.contains(&key.as_str()) {
            continue;
        }
        keys.push(key);
        // The largest number is Kafka's way to turn a limit off.
        let former = settings::value(&sampled, key).filter(|value| *value != i64::MAX.to_string());
        before.extend(former.map(|value| settings::abbreviate(key, &value)));
        let value = settings::value(forked, key).or_else(|| settings::override_value(forked, key));
        after.extend(value.map(|value| settings::abbreviate(key, &value)));
    }
    // List the settings in the order in which the user tried them.
    before.reverse();
    after.reverse();
    after.extend(
        forked.faults.iter().skip(original.faults.len()).map(|fault| fault.description.to_string()),
    );
    after.extend(forked.pins.iter().skip(original.pins.len()).map(|pin| forked.pin_text(pin)));
    [if before.is_empty() { original_label() } else { before.join("; ") }, after.join("; ")]
}
