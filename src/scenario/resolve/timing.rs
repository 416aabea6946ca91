//! Resolves `[network]`, `[disk]` and `[[clocks]]`, which configure network latency, disk latency and
//! clock skew.

use crate::file::{ClockEntry, DiskTable, NetworkTable, Time};
use crate::problem::{At, Checked, Problems, key};
use std::collections::BTreeSet;

use crate::model::types::{ClockSpec, DiskSpec, NetworkSpec};
use crate::resolve::scope::NamesInScope;
use tribunal_model::choice::Distribution;
use tribunal_model::time::Duration;

/// A latency range in microseconds.
#[derive(Clone, Copy)]
struct Latency {
    low: u64,
    high: u64,
    /// The latency with `randomness = "none"`.
    fixed: u64,
}

impl Latency {
    const MESSAGE: Self = Self { low: 500, high: 10_000, fixed: 1_000 };
    const WRITE: Self = Self { low: 5, high: 20, fixed: 10 };
    const READ: Self = Self { low: 2, high: 10, fixed: 5 };
    const SYNC: Self = Self { low: 200, high: 3_000, fixed: 500 };

    /// Applies a stated range, and a stated latency for `randomness = "none"`, which must lie
    /// within the range.
    fn with(
        self,
        range: Option<At<'_, [Time; 2]>>,
        quiet: Option<At<'_, Time>>,
    ) -> Checked<Distribution> {
        let stated = range.map(time_range).transpose()?;
        let (low, high) = stated.map_or((self.low, self.high), |(low, high)| (low.0, high.0));
        if let Some(quiet) = quiet.filter(|quiet| !(low..=high).contains(&quiet.0.0)) {
            let (key, low, high) = (quiet.key(), Duration(low), Duration(high));
            return Err(quiet.error(format!("`{key}` must be between {low} and {high}")));
        }
        let quiet = quiet.map_or(self.fixed.clamp(low, high), |quiet| quiet.0.0);
        Ok(Distribution::Range { low, high, quiet })
    }

    /// With zero latency, two processes could exchange messages forever without advancing simulated
    /// time.
    fn of_message(
        self,
        range: Option<At<'_, [Time; 2]>>,
        quiet: Option<At<'_, Time>>,
    ) -> Checked<Distribution> {
        match range.filter(|range| range.first() == Some(&Time::default())) {
            Some(range) => Err(range.error("`latency` must be at least 1us")),
            None => self.with(range, quiet),
        }
    }
}

pub(crate) fn network(table: At<'_, NetworkTable>, scope: &NamesInScope) -> Checked<NetworkSpec> {
    let latency = Latency::MESSAGE.of_message(key!(table.latency?), key!(table.latency_quiet?))?;
    let mut between: Vec<(String, String, Distribution)> = Vec::new();
    for entry in key!(table.between).items() {
        if let Some(rack) = key!(entry.racks).items().find(|rack| !scope.racks.contains(rack)) {
            let error = rack
                .error(format!("unknown rack `{}`", rack.value))
                .defined_in(&["servers", "regions"]);
            return Err(error.help(
                "define the brokers' racks in [cluster], as in racks = [\"A\", \"B\", \"C\"]",
            ));
        }
        let [first, second] = entry.racks.clone();
        // An entry applies in both directions, so the order of its two racks does not matter.
        let is_same = |(a, b, _): &(String, String, Distribution)| {
            (*a == first && *b == second) || (*a == second && *b == first)
        };
        if between.iter().any(is_same) {
            let message = format!("`between` contains two entries for {first} and {second}");
            return Err(key!(entry.racks).error(message));
        }
        // The default of `latency-quiet` is the lower bound of the range.
        let lowest = Latency { fixed: 0, ..Latency::MESSAGE };
        let latency = lowest.of_message(Some(key!(entry.latency)), key!(entry.latency_quiet?))?;
        between.push((first, second, latency));
    }
    Ok(NetworkSpec { latency, between })
}

pub(crate) fn disk(table: At<'_, DiskTable>) -> Checked<DiskSpec> {
    Ok(DiskSpec {
        write: Latency::WRITE.with(key!(table.write?), key!(table.write_quiet?))?,
        read: Latency::READ.with(key!(table.read?), key!(table.read_quiet?))?,
        sync: Latency::SYNC.with(key!(table.sync?), key!(table.sync_quiet?))?,
    })
}

/// Returns two times in ascending order.
pub(crate) fn time_range(range: At<'_, [Time; 2]>) -> Checked<(Duration, Duration)> {
    let [low, high] = *range;
    if low <= high {
        return Ok((low.0, high.0));
    }
    Err(range
        .error(format!("the first value of `{}` must not be greater than the second", range.key())))
}

pub(crate) fn clocks(
    entries: At<'_, Vec<ClockEntry>>,
    scope: &NamesInScope,
    problems: &mut Problems,
) -> Vec<ClockSpec> {
    let mut processes = BTreeSet::new();
    problems.each(entries.items(), |entry| {
        let name = key!(entry.process);
        let process = scope.process(&name)?;
        if !processes.insert(process) {
            return Err(name.error(format!("the clock of `{}` is set twice", name.value)));
        }
        if entry.offset.is_none() && entry.drift_ppm.is_none() {
            return Err(entry.error("a [[clocks]] entry requires `offset`, `drift-ppm` or both"));
        }
        let offset_us = entry.offset.unwrap_or_default().0;
        Ok(ClockSpec { process, offset_us, drift_ppm: entry.drift_ppm.unwrap_or(0) })
    })
}
