//! The schedule of a process (its *script*), which defines its start time, its commands and its
//! generated workload.
//!
//! Every generated record value is unique. For example, `p1-000123` is the 123rd value from
//! producer p1. Random choices determine each record's key, send time and timestamp, and whether
//! the record is a tombstone.

use std::sync::Arc;

use bytes::Bytes;

use tribunal_model::choice::{ChoiceKind, Choices, Distribution, Subject};
use tribunal_model::context::{Command, ConsumerCommand, NewRecord};
use tribunal_model::decimal::push_decimal;
use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::{Duration, Instant, Timestamp};
use tribunal_scenario::Load;

/// The immutable part of a process's schedule.
#[derive(Clone, Debug)]
pub(super) struct ScriptPlan {
    /// The time at which the process first starts.
    pub start: Instant,
    /// The process name, which is used as the prefix of every generated value.
    pub name: String,
    /// The commands, sorted by time.
    pub commands: Vec<(Instant, Command)>,
    pub load: Option<Load>,
    /// The keys that the workload chooses from.
    pub keys: Vec<Bytes>,
}

/// A process's schedule of commands and generated records, and the progress through that schedule.
#[derive(Clone, Debug)]
pub(super) struct Script {
    plan: Arc<ScriptPlan>,
    is_started: bool,
    next_command: usize,
    next_load: Option<Instant>,
    generated: u32,
}

#[derive(Clone, Debug)]
pub(super) enum ScriptStep {
    Start,
    Command(Command),
}

impl ScriptPlan {
    /// Creates a schedule that starts the process and contains no commands.
    pub(super) fn idle(name: String) -> Self {
        Self { start: Instant::ZERO, name, commands: Vec::new(), load: None, keys: Vec::new() }
    }

    pub(super) fn with_commands(
        name: String,
        mut commands: Vec<(Instant, Command)>,
        load: Option<Load>,
    ) -> Self {
        // The sort is stable, so commands scheduled for the same instant stay in file order.
        commands.stable_sort_by_key(|(at, _)| *at);
        let keys = (0..load.map_or(0, |load| load.keys))
            .map(|key| Bytes::from(format!("k{key}")))
            .collect();
        Self { start: Instant::ZERO, name, commands, load, keys }
    }
}

impl Script {
    pub(super) fn new(plan: Arc<ScriptPlan>) -> Self {
        let next_load = plan
            .load
            .map(|load| load.from)
            .filter(|from| plan.load.is_some_and(|load| *from < load.until));
        Self { plan, is_started: false, next_command: 0, next_load, generated: 0 }
    }

    /// Appends the commands that `other` schedules at or after `from`. All commands that are
    /// already in the schedule must have run by `from`. Returns `false` if there are no new
    /// commands.
    pub(super) fn extend_from(&mut self, other: &Self, from: Instant) -> bool {
        let new: Vec<_> =
            other.plan.commands.iter().filter(|(at, _)| *at >= from).cloned().collect();
        let has_new = !new.is_empty();
        if has_new {
            Arc::make_mut(&mut self.plan).commands.extend(new);
        }
        has_new
    }

    /// Adds a future command, which runs after any other command with the same time.
    pub(super) fn insert(&mut self, at: Instant, command: Command) {
        let commands = &mut Arc::make_mut(&mut self.plan).commands;
        commands.insert(commands.partition_point(|(other, _)| *other <= at), (at, command));
    }

    /// Switches to the schedule of `other`, which must agree with this schedule about everything
    /// that has already happened. Returns whether the time of the next action has changed.
    pub(super) fn adopt(&mut self, other: Self) -> bool {
        let before = self.next_time();
        self.plan = other.plan;
        self.next_load =
            self.next_load.filter(|at| self.plan.load.is_some_and(|load| *at < load.until));
        self.next_time() != before
    }

    pub(super) fn is_before_start(&self) -> bool {
        !self.is_started
    }

    pub(super) fn is_before_first_command(&self) -> bool {
        self.is_started && self.next_command == 0
    }

    /// Returns whether the time at which the scenario closes the consumer has passed.
    pub(super) fn has_closed(&self) -> bool {
        let mut past = self.plan.commands.iter().take(self.next_command);
        past.any(|(_, command)| matches!(command, Command::Consume(ConsumerCommand::Close)))
    }

    /// Returns the time of the next scheduled action.
    pub(super) fn next_time(&self) -> Option<Instant> {
        if !self.is_started {
            return Some(self.plan.start);
        }
        [self.command_time(), self.next_load].into_iter().flatten().min()
    }

    /// Returns the scheduled action that is due now, and advances to the next action.
    pub(super) fn next(
        &mut self,
        now: Instant,
        process: ProcessId,
        choices: &mut Choices,
    ) -> Option<ScriptStep> {
        if !self.is_started {
            self.is_started = true;
            return Some(ScriptStep::Start);
        }
        if self.command_time().is_some_and(|at| at <= now) {
            let (_, command) = self.plan.commands.get(self.next_command)?;
            self.next_command += 1;
            return Some(ScriptStep::Command(command.clone()));
        }
        let load = self.plan.load.filter(|_| self.next_load.is_some_and(|at| at <= now))?;
        let gap = self.gap(load);
        // Keep the random range symmetric around the mean interval. For intervals below 100 µs, the
        // rounding error in `gap / 2` would otherwise change the send rate by more than 1%.
        let low = if gap < 100 { gap - gap / 2 } else { gap / 2 };
        let distribution = Distribution::Range { low, high: gap + gap / 2, quiet: gap };
        // Wait at least 1 µs, so that time always advances between records.
        let wait = choices
            .choose(ChoiceKind::WorkloadTime, Subject::for_process(process), distribution)
            .max(1);
        self.next_load = Some(now.plus(Duration(wait))).filter(|at| *at < load.until);
        Some(ScriptStep::Command(Command::Send(self.generate(load, now, process, choices))))
    }

    /// Returns the mean interval before the next record, in microseconds. Intervals below 100 µs
    /// are computed from the start of the workload, so that rounding errors do not accumulate.
    fn gap(&self, load: Load) -> u64 {
        let at = |number: u64| {
            let us = u128::from(number) * 1_000_000_000_000 / u128::from(load.rate_ppm.max(1));
            u64::try_from(us).unwrap_or(u64::MAX)
        };
        let mean = at(1);
        let sent = u64::from(self.generated);
        if mean < 100 { at(sent + 1) - at(sent) } else { mean }
    }

    fn command_time(&self) -> Option<Instant> {
        self.plan.commands.get(self.next_command).map(|(at, _)| *at)
    }

    fn generate(
        &mut self,
        load: Load,
        now: Instant,
        process: ProcessId,
        choices: &mut Choices,
    ) -> NewRecord {
        self.generated += 1;
        let key = match self.plan.keys.len() {
            0 => None,
            count => {
                let sample = choices.choose(
                    ChoiceKind::WorkloadKey,
                    Subject::for_process(process),
                    Distribution::one_of(count),
                );
                usize::try_from(sample).ok().and_then(|index| self.plan.keys.get(index)).cloned()
            }
        };
        let width = usize::try_from(load.value_bytes).unwrap_or(usize::MAX);
        let mut value = Vec::with_capacity(width);
        value.extend_from_slice(self.plan.name.as_bytes());
        value.push(b'-');
        push_decimal(&mut value, self.generated.into(), 6);
        // Never truncate the unique prefix, because no two records may have the same value.
        value.resize(width.max(value.len()), b'.');
        let value = Bytes::from(value);
        let is_tombstone = load.tombstones > 0 && {
            let distribution = Distribution::Range { low: 1, high: 1_000, quiet: 1_000 };
            choices.choose(
                ChoiceKind::WorkloadTombstone,
                Subject::for_process(process),
                distribution,
            ) <= u64::from(load.tombstones)
        };
        let timestamp = load.timestamps.map(|(min, max)| {
            let spread = max.abs_diff(min);
            let distribution = Distribution::Range { low: 0, high: spread, quiet: spread / 2 };
            let sample = choices.choose(
                ChoiceKind::WorkloadTimestamp,
                Subject::for_process(process),
                distribution,
            );
            timestamp_at(now, min.saturating_add_unsigned(sample))
        });
        NewRecord {
            key,
            value: (!is_tombstone).then_some(value),
            timestamp,
            ..NewRecord::default()
        }
    }
}

/// Converts a simulated time to a wall clock timestamp, shifted by `shift_us` microseconds.
fn timestamp_at(now: Instant, shift_us: i64) -> Timestamp {
    let us = i64::try_from(now.0).unwrap_or(i64::MAX).saturating_add(shift_us);
    Timestamp(Timestamp::RUN_START.0.saturating_add(us.div_euclid(1_000)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::choice::Randomness;

    fn simple_load(until: Instant, value_bytes: u32) -> Load {
        Load {
            from: Instant(0),
            until,
            rate: 200,
            rate_ppm: 200_000_000,
            keys: 4,
            value_bytes,
            tombstones: 0,
            timestamps: None,
        }
    }

    #[test]
    fn generated_load_has_configured_tombstone_ratio_and_timestamps() {
        let load = Load {
            tombstones: 250,
            timestamps: Some((-7_200_000_000, -3_600_000_000)),
            ..simple_load(Instant(10_000_000), 0)
        };
        let mut script = Script::new(Arc::new(ScriptPlan::with_commands(
            "p1".to_owned(),
            Vec::new(),
            Some(load),
        )));
        let mut choices = Choices::new(1, Randomness::Seeded, &[]);
        let (mut records, mut tombstones) = (0_u32, 0_u32);
        while let Some(at) = script.next_time() {
            if let Some(ScriptStep::Command(Command::Send(record))) =
                script.next(at, ProcessId::Client(1), &mut choices)
            {
                records += 1;
                tombstones += u32::from(record.value.is_none());
                let age =
                    timestamp_at(at, 0).0 - record.timestamp.map_or(0, |timestamp| timestamp.0);
                assert!((3_600_000..=7_200_001).contains(&age), "{age} ms old");
            }
        }
        assert!((380..620).contains(&tombstones) && records > 1_800, "{tombstones} of {records}");
    }

    #[test]
    fn load_sustains_extreme_rates() {
        for (rate_ppm, seconds) in [
            (300_000_000_000, 1),
            (200_000_000_000, 1),
            (1_000_000_000_000, 1),
            (70_000_000_000, 1),
            (500_000, 4_000),
        ] {
            let load = Load { rate_ppm, ..simple_load(Instant(seconds * 1_000_000), 0) };
            let mut script = Script::new(Arc::new(ScriptPlan::with_commands(
                "p1".to_owned(),
                Vec::new(),
                Some(load),
            )));
            let mut choices = Choices::new(1, Randomness::Seeded, &[]);
            while let Some(at) = script.next_time() {
                script.next(at, ProcessId::Client(1), &mut choices);
            }
            let expected = rate_ppm * seconds / 1_000_000;
            let sent = u64::from(script.generated);
            assert!(sent.abs_diff(expected) * 50 <= expected, "{sent} of {expected}");
        }
    }

    #[test]
    fn generated_load_sends_unique_values_at_configured_rate() {
        let load = simple_load(Instant(1_000_000), 12);
        let mut script = Script::new(Arc::new(ScriptPlan::with_commands(
            "p1".to_owned(),
            Vec::new(),
            Some(load),
        )));
        let mut choices = Choices::new(1, Randomness::Seeded, &[]);
        let mut values = tribunal_model::sorted::SortedSet::new();
        while let Some(at) = script.next_time() {
            match script.next(at, ProcessId::Client(1), &mut choices) {
                Some(ScriptStep::Command(Command::Send(record))) => {
                    assert!(record.value.as_ref().is_some_and(|value| value.len() == 12));
                    assert!(values.insert(record.value), "values are unique");
                }
                step => assert!(matches!(step, Some(ScriptStep::Start))),
            }
        }
        assert!(
            (180..220).contains(&values.len()),
            "unexpected rate: {} sends per second",
            values.len()
        );
        assert!(values.contains(&Some(Bytes::from_static(b"p1-000001..."))));
    }
}
