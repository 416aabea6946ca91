//! The edits that remove faults, or that make one simpler.

use super::timeline::{time_of, written};
use super::{with_table, without_indexes};
use crate::scenario::fault_kinds::{Ending, FaultKind, change_sides, sides};
use crate::scenario::internal::{as_integer, signed_time};
use crate::scenario::{Document, Literal};
use crate::time::Duration;

/// The keys of an action that say how severe a fault is.
const SEVERITY_KEYS: [&str; 5] = ["by", "up-to", "stall", "ppm", "percent"];

/// Removes the faults that `is_removed` selects by their index and their start. A restart stays for
/// as long as an earlier fault needs it. A disk fault stays for as long as that disk is replaced,
/// because a fault model may replace only damaged disks.
pub(in crate::trial::shrink) fn without(
    keys: &Document,
    is_removed: &dyn Fn(usize, Option<Duration>) -> bool,
) -> Document {
    let faults = Vec::from_iter(keys.tables("faults"));
    let selected =
        faults.iter().enumerate().map(|(index, fault)| is_removed(index, time_of(fault, "at")));
    let selected = Vec::from_iter(selected);
    let kept = || faults.iter().zip(&selected).filter(|(_, is_selected)| !**is_selected);
    let mut removed = Vec::new();
    for (index, (fault, is_selected)) in faults.iter().zip(&selected).enumerate() {
        let is_needed = fault.has("restart") && kept().any(|(stop, _)| is_ended_by(stop, fault));
        let is_replaced = fault.has("disk")
            && kept().any(|(later, _)| later.has("replace-disk") && is_ended_by(fault, later));
        if *is_selected && !is_needed && !is_replaced {
            removed.push(index);
        }
    }
    without_indexes(keys, "faults", &removed)
}

/// Returns whether `fault` can leave a process down until `restart` starts that process again.
fn is_ended_by(fault: &Document, restart: &Document) -> bool {
    let ending = FaultKind::from_document(fault).map(|kind| kind.ending);
    let stops =
        fault.has("disk") || (ending == Some(Ending::Restart) && !fault.has("restart-after"));
    let is_later =
        time_of(fault, "at").zip(time_of(restart, "at")).is_some_and(|(at, end)| at > end);
    let restarted = sides(restart).concat();
    // A role such as `leader(orders-0)` can be any of the restarted processes.
    let is_same = |target: &&str| restarted.contains(target) || !is_server_name(target);
    stops && !is_later && sides(fault).concat().iter().any(is_same)
}

fn is_server_name(target: &str) -> bool {
    target.strip_prefix(['b', 'k']).is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Returns the scenarios in which one fault has one target fewer.
pub(in crate::trial::shrink) fn with_fewer_targets(keys: &Document) -> Vec<Document> {
    let mut candidates = Vec::new();
    for (index, fault) in
        keys.tables("faults").enumerate().filter(|(_, fault)| !fault.has("restart"))
    {
        for spared in sides(&fault).into_iter().filter(|side| side.len() > 1).flatten() {
            let spare = |side: &[&str]| {
                let kept = side.iter().filter(|target| side.len() == 1 || **target != spared);
                kept.map(|target| (*target).to_owned()).collect()
            };
            candidates
                .push(with_table(keys, ("faults", index), |fault| change_sides(fault, spare)));
        }
    }
    candidates
}

/// Returns the scenario in which the size of each clock jump, delay and similar fault has only
/// `digits` significant digits. The size never grows, so it stays within the limits of a fault model.
pub(in crate::trial::shrink) fn with_round_severity(keys: &Document, digits: u32) -> Document {
    let mut rounded = keys.clone();
    rounded.edit_tables("faults", |fault| {
        let Some(kind) = FaultKind::from_document(fault) else { return };
        fault.edit_existing_table(kind.key, |action| {
            for key in SEVERITY_KEYS {
                if let Some(value) = action.get(key).and_then(|value| round(&value, digits)) {
                    action.set(key, value);
                }
            }
        });
    });
    rounded
}

/// Rounds a number or a signed time toward zero.
pub(super) fn round(value: &Literal, digits: u32) -> Option<Literal> {
    let truncated = |number: u64| {
        let unit = 10_u64.pow((number.max(1).ilog10() + 1).saturating_sub(digits));
        number / unit * unit
    };
    let Some(text) = value.as_str() else {
        let number =
            as_integer(value).or_else(|| value.sorted_text().split('.').next()?.parse().ok())?;
        let size = i64::try_from(truncated(number.unsigned_abs())).ok().filter(|size| *size > 0)?;
        return Some((size * number.signum()).into());
    };
    let micros = signed_time(text).ok()?;
    let size = micros.unsigned_abs();
    let units = [86_400, 3_600, 60].map(Duration::from_secs);
    let unit = units.into_iter().find(|unit| size >= unit.0 * 10_u64.pow(digits - 1) * 2);
    let size = unit.map_or_else(|| truncated(size), |unit| size / unit.0 * unit.0);
    Some(format!("{}{}", if micros < 0 { "-" } else { "" }, written(Duration(size))).into())
}

pub(in crate::trial::shrink) fn without_bounds(keys: &Document) -> Document {
    let mut plain = keys.clone();
    plain.edit_tables("faults", |fault| fault.remove("bounded"));
    plain
}
