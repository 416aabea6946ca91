//! The edits that move things in time.
//!
//! Everything that a scenario schedules, including the end of each fault, is a *point* on one
//! timeline. An edit maps the points to other times and keeps their order, so faults that did not
//! overlap still do not.

use super::records::all_sends;
use super::{CLIENT_LISTS, faults};
use crate::scenario::fault_kinds::Ending;
use crate::scenario::{Document, format_time, read_time};
use crate::sorted::SortedSet;
use crate::time::Duration;

/// The keys whose values are points in time. Under any other key, a time is a length.
const POINT_KEYS: [&str; 6] = ["at", "from", "until", "start", "stop", "duration"];

/// The time from which a number of seconds is hard to read.
const LONG: Duration = Duration::from_secs(600);

/// The longest time for which a record can still be on its way when a fault starts.
const IN_FLIGHT: Duration = Duration::from_millis(200);
/// The time in which a record is sent, replicated and consumed in a run without randomness.
const LEAD_MAX_MS: u64 = 12;

pub(in crate::trial::shrink) fn time_of(table: &Document, key: &str) -> Option<Duration> {
    read_time(table.string(key)?).ok()
}

/// Formats a time as a person would, as in `1.5s` or `7d10s`.
pub(in crate::trial::shrink) fn written(time: Duration) -> String {
    if time < LONG {
        return format_time(time);
    }
    let (mut text, mut rest) = (String::new(), time.0);
    for (name, seconds) in [("d", 86_400), ("h", 3_600), ("min", 60)] {
        let unit = Duration::from_secs(seconds).0;
        if rest >= unit {
            text += &format!("{}{name}", rest / unit);
            rest %= unit;
        }
    }
    if rest > 0 {
        text += &format_time(Duration(rest));
    }
    text
}

/// Returns the scenario in which `map` has moved every point.
pub(in crate::trial::shrink) fn moved(
    keys: &Document,
    map: &mut dyn FnMut(Duration) -> Duration,
) -> Document {
    let mut changed = keys.clone();
    move_points(&mut changed, map);
    changed
}

fn move_points(table: &mut Document, map: &mut dyn FnMut(Duration) -> Duration) {
    let start = time_of(table, "at");
    for (key, value) in table.clone().entries().filter(|(key, _)| *key != "config") {
        let Some(text) = value.as_str() else {
            table.edit_existing_table(key, |inner| move_points(inner, map));
            table.edit_tables(key, |inner| move_points(inner, map));
            continue;
        };
        let Ok(old) = read_time(text) else { continue };
        let new = match start {
            Some(start) if Ending::KEYS.contains(&key) => {
                Duration(map(start.plus(old)).0.saturating_sub(map(start).0))
            }
            _ if POINT_KEYS.contains(&key) && old > Duration::ZERO => map(old),
            _ => old,
        };
        if new != old {
            table.set(key, written(new));
        }
    }
}

/// Returns the points after time zero in order. The last one is the end of the run.
pub(in crate::trial::shrink) fn points(keys: &Document) -> Vec<Duration> {
    let mut points = SortedSet::new();
    move_points(&mut keys.clone(), &mut |point| {
        points.insert(point);
        point
    });
    let end = time_of(keys, "duration").unwrap_or_default();
    points.into_iter().filter(|point| *point > Duration::ZERO && *point <= end).collect()
}

/// Moves the point `old` to the time `new`, and all later points by the same distance.
pub(in crate::trial::shrink) fn with_point(
    keys: &Document,
    old: Duration,
    new: Duration,
) -> Document {
    moved(keys, &mut |point| if point >= old { new.plus(Duration(point.0 - old.0)) } else { point })
}

/// Lengthens each gap between two points to a multiple of `unit`.
pub(in crate::trial::shrink) fn with_round_gaps(keys: &Document, unit: Duration) -> Document {
    let old = points(keys);
    let mut new = Vec::new();
    let (mut previous, mut sum) = (0, 0);
    for point in &old {
        sum += (point.0 - previous).next_multiple_of(unit.0);
        new.push(Duration(sum));
        previous = point.0;
    }
    moved(keys, &mut |point| {
        old.binary_search(&point).ok().and_then(|index| new.get(index).copied()).unwrap_or(point)
    })
}

/// Moves each point to the next multiple of `unit`.
pub(in crate::trial::shrink) fn with_round_points(keys: &Document, unit: Duration) -> Document {
    moved(keys, &mut |point| Duration(point.0.next_multiple_of(unit.0)))
}

/// Returns the scenarios in which the last record before a fault is sent a few milliseconds before
/// that fault. Many failures need a request to be in flight, and without randomness that takes a
/// different time.
pub(in crate::trial::shrink) fn with_closer_send(keys: &Document) -> Vec<Document> {
    let starts = Vec::from_iter(keys.tables("faults").filter_map(|fault| time_of(&fault, "at")));
    let times = Vec::from_iter(all_sends(keys).iter().filter_map(|send| time_of(send, "at")));
    let pairs = starts.iter().flat_map(|start| times.iter().map(move |time| (*time, *start)));
    let closest =
        pairs.filter(|(time, start)| time < start).min_by_key(|(time, start)| start.0 - time.0);
    let Some((time, start)) = closest.filter(|(time, start)| start.0 - time.0 < IN_FLIGHT.0) else {
        return Vec::new();
    };
    // Without randomness, the record reaches the same stage a little sooner than it did.
    let longest = (start.0 - time.0).div_ceil(1_000);
    let sooner = (longest.saturating_sub(2 * LEAD_MAX_MS)..longest).rev().step_by(2);
    let leads = (1..=LEAD_MAX_MS).chain(sooner.filter(|lead| *lead > LEAD_MAX_MS));
    leads.map(|lead| with_point(keys, start, time.plus(Duration::from_millis(lead)))).collect()
}

/// Removes what would start at or after `cut`, ends every fault and load by then, and lets the run
/// continue for `tail`.
pub(in crate::trial::shrink) fn ending_at(
    keys: &Document,
    cut: Duration,
    tail: Duration,
) -> Document {
    let is_late = |table: &Document, key| time_of(table, key).is_some_and(|time| time >= cut);
    let mut shorter = faults::without(keys, &|_, start| start.is_some_and(|start| start >= cut));
    shorter.retain_tables("admin", |command| !is_late(command, "at"));
    for list in CLIENT_LISTS {
        shorter.edit_tables(list, |client| {
            if is_late(client, "stop") {
                client.remove("stop");
            }
            if client.table("load").is_some_and(|load| is_late(&load, "from")) {
                client.remove("load");
            }
            for calls in ["send", "do"] {
                client.retain_tables(calls, |call| !is_late(call, "at"));
            }
        });
    }
    moved(&shorter, &mut |point| point.min(cut)).with("duration", written(cut.plus(tail)))
}

/// Removes the faults that start before the last `window` of the run. The remaining faults then begin
/// when the first one did.
pub(in crate::trial::shrink) fn with_last_faults(
    keys: &Document,
    window: Duration,
) -> Option<Document> {
    let from = Duration(time_of(keys, "duration")?.0.checked_sub(window.0)?);
    let starts = Vec::from_iter(keys.tables("faults").filter_map(|fault| time_of(&fault, "at")));
    let first = *starts.iter().min()?;
    let first_kept = starts.into_iter().filter(|start| *start >= from).min()?;
    let later = faults::without(keys, &|_, start| start.is_some_and(|start| start < from));
    let distance = Some(first_kept.0 - first.0).filter(|distance| *distance > 0)?;
    Some(moved(&later, &mut |point| {
        Duration(point.0.saturating_sub(distance)).max(first.min(point))
    }))
}
