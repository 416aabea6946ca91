//! The edits that remove faults, or that make one simpler.

use super::{edited, remove_indexes};
use crate::scenario::fault_kinds::Ending;
use crate::scenario::file::{FaultEntry, ScenarioFile, SignedTime};
use crate::time::Duration;

/// Removes the faults that `is_removed` selects by their index and their start. A restart stays for
/// as long as an earlier fault needs it. A disk fault stays for as long as that disk is replaced,
/// because a fault model may replace only damaged disks.
pub(in crate::trial::shrink) fn without(
    keys: &ScenarioFile,
    is_removed: &dyn Fn(usize, Option<Duration>) -> bool,
) -> ScenarioFile {
    let (selected, kept): (Vec<_>, Vec<_>) = keys
        .faults
        .iter()
        .enumerate()
        .partition(|(index, fault)| is_removed(*index, fault.at.map(|at| at.0)));
    let mut removed = Vec::new();
    for (index, fault) in selected {
        let is_needed =
            fault.restart.is_some() && kept.iter().any(|(_, stop)| is_ended_by(stop, fault));
        let is_replaced = fault.disk.is_some()
            && kept
                .iter()
                .any(|(_, later)| later.replace_disk.is_some() && is_ended_by(fault, later));
        if !is_needed && !is_replaced {
            removed.push(index);
        }
    }
    edited(keys, |keys| remove_indexes(&mut keys.faults, &removed))
}

/// Returns whether `fault` can leave a process down until `restart` starts that process again.
fn is_ended_by(fault: &FaultEntry, restart: &FaultEntry) -> bool {
    let stops = fault.disk.is_some()
        || (fault.ending() == Ending::Restart && fault.restart_after.is_none());
    let is_later = fault.at.zip(restart.at).is_some_and(|(at, end)| at > end);
    let restarted = Vec::from_iter(restart.sides().into_iter().flatten());
    // A role such as `leader(orders-0)` can be any of the restarted processes.
    let is_same = |target: &String| restarted.contains(&target) || !is_server_name(target);
    stops && !is_later && fault.sides().into_iter().flatten().any(is_same)
}

fn is_server_name(target: &str) -> bool {
    target.strip_prefix(['b', 'k']).is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Returns the scenarios in which one fault has one target fewer.
pub(in crate::trial::shrink) fn with_fewer_targets(keys: &ScenarioFile) -> Vec<ScenarioFile> {
    let mut candidates = Vec::new();
    for (index, fault) in
        keys.faults.iter().enumerate().filter(|(_, fault)| fault.restart.is_none())
    {
        for spared in fault.sides().into_iter().filter(|side| side.len() > 1).flatten() {
            candidates.push(edited(keys, |keys| {
                let sides = keys.faults.get_mut(index).into_iter().flat_map(FaultEntry::sides_mut);
                sides
                    .filter(|side| side.len() > 1)
                    .for_each(|side| side.retain(|target| target != spared));
            }));
        }
    }
    candidates
}

/// Returns the scenario in which the size of each clock jump, delay and similar fault has only
/// `digits` significant digits. The size never grows, so it stays within the limits of a fault model.
pub(in crate::trial::shrink) fn with_round_severity(
    keys: &ScenarioFile,
    digits: u32,
) -> ScenarioFile {
    let mut rounded = keys.clone();
    for fault in &mut rounded.faults {
        let delays =
            fault.delay.iter_mut().flat_map(|delay| delay.up_to.iter_mut().chain([&mut delay.by]));
        for time in delays.chain(fault.disk.iter_mut().flat_map(|disk| &mut disk.stall)) {
            time.0 = round_time(time.0, digits);
        }
        if let Some(jump) = &mut fault.clock_jump {
            round_signed(&mut jump.by, digits);
        }
        if let Some(drift) = &mut fault.clock_drift {
            let size = i32::try_from(truncate(drift.ppm.unsigned_abs().into(), digits));
            drift.ppm = size.map_or(drift.ppm, |size| size * drift.ppm.signum());
        }
        for link in [&mut fault.loss, &mut fault.duplicate].into_iter().flatten() {
            let whole = truncate((link.percent.0 / 10_000).into(), digits);
            if let Ok(ppm @ 1..) = u32::try_from(whole * 10_000) {
                link.percent.0 = ppm;
            }
        }
    }
    rounded
}

fn truncate(number: u64, digits: u32) -> u64 {
    let unit = 10_u64.pow((number.max(1).ilog10() + 1).saturating_sub(digits));
    number / unit * unit
}

/// Rounds a time toward zero. A long time becomes a number of minutes, hours or days.
fn round_time(time: Duration, digits: u32) -> Duration {
    let units = [86_400, 3_600, 60].map(Duration::from_secs);
    let unit = units.into_iter().find(|unit| time.0 >= unit.0 * 10_u64.pow(digits - 1) * 2);
    Duration(unit.map_or_else(|| truncate(time.0, digits), |unit| time.0 / unit.0 * unit.0))
}

pub(super) fn round_signed(time: &mut SignedTime, digits: u32) {
    let size = round_time(Duration(time.0.unsigned_abs()), digits);
    time.0 = i64::try_from(size.0).map_or(time.0, |size| size * time.0.signum());
}

pub(in crate::trial::shrink) fn without_bounds(keys: &ScenarioFile) -> ScenarioFile {
    edited(keys, |keys| keys.faults.iter_mut().for_each(|fault| fault.bounded = None))
}
