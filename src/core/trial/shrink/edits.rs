//! The edits that shrinking tries. Each function returns candidate scenarios with one change each.
//! The search runs the candidates to see which ones still fail.

use toml::{Table, Value};

use super::draft::Draft;
use crate::scenario::fault_kinds::{Bounds, Ending, FaultKind};
use crate::scenario::{format_time, read_time};
use crate::time::Duration;

/// The lists in a scenario that the shrinker can shorten. The lists are ordered by how many events
/// their elements generate, highest first.
pub(super) const LISTS: [&str; 10] = [
    "faults",
    "admin",
    "consumers",
    "producers",
    "topics",
    "servers",
    "clocks",
    "vary",
    "choices",
    "network",
];

/// The units to which times are rounded, in microseconds, largest first.
const ROUNDING_UNITS: [u64; 4] = [1_000_000, 100_000, 10_000, 1_000];

/// Returns candidate scenarios that each omit `size` consecutive elements of `list`, along with
/// everything that refers to those elements.
pub(super) fn without_chunks(draft: &Draft, list: &str, size: usize) -> Vec<Draft> {
    let count = draft.count(list);
    let starts = (0..count).step_by(size.max(1));
    let removed = starts.map(|start| {
        let mut smaller = draft.clone();
        let end = (start + size).min(count);
        let dropped: Vec<Value> = smaller.list(list).drain(start..end).collect();
        if smaller.list(list).is_empty() {
            smaller.0.remove(list);
        }
        for name in dropped.iter().filter_map(name_of) {
            remove_dependents(&mut smaller, &name);
        }
        smaller
    });
    removed.collect()
}

/// Returns candidate scenarios that each disable `size` consecutive clients. Removing a client
/// would renumber the later clients and change their random choices, but disabling a client does
/// not.
pub(super) fn with_disabled_clients(draft: &Draft, list: &str, size: usize) -> Vec<Draft> {
    let starts = (0..draft.count(list)).step_by(size.max(1));
    let candidates = starts.map(|start| {
        let mut smaller = draft.clone();
        let tables =
            smaller.list(list).iter_mut().skip(start).take(size).filter_map(Value::as_table_mut);
        tables.for_each(disable_client);
        smaller
    });
    candidates.collect()
}

/// Disables a client, and removes the keys that no longer matter.
pub(super) fn disable_client(client: &mut Table) {
    client.retain(|key, _| {
        ["id", "number", "count", "topic", "topics", "pattern", "assign", "group"].contains(&key)
    });
    client.insert("disabled".to_owned(), Value::Boolean(true));
}

/// Removes `bounded` from the faults for which it only decides the order of simultaneous events.
pub(super) fn without_bounds(draft: &Draft) -> Draft {
    let mut plain = draft.clone();
    let faults = plain
        .0
        .get_mut("faults")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
        .filter_map(Value::as_table_mut);
    let has_limits =
        |fault: &Table| fault_kind(fault).is_some_and(|kind| kind.bounds == Bounds::Limited);
    faults.filter(|fault| !has_limits(fault)).for_each(|fault| _ = fault.remove("bounded"));
    plain
}

fn fault_kind(fault: &Table) -> Option<FaultKind> {
    fault.keys().find_map(|key| FaultKind::from_key(key))
}

/// Returns a topic's name or a client's ID.
fn name_of(table: &Value) -> Option<String> {
    let table = table.as_table()?;
    table.get("name").or_else(|| table.get("id")).and_then(Value::as_str).map(str::to_owned)
}

/// Removes everything that depends on `name`, such as a topic's producers or any fault that has no
/// other target. If a region lists the removed client, the region is kept and only the client's
/// name is deleted.
fn remove_dependents(draft: &mut Draft, name: &str) {
    let regions = draft.0.get_mut("regions").and_then(Value::as_array_mut).into_iter().flatten();
    for members in regions.filter_map(|region| region.get_mut("machines")?.as_array_mut()) {
        members.retain(|member| member.as_str() != Some(name));
    }
    for list in LISTS {
        if let Some(Value::Array(tables)) = draft.0.get_mut(list) {
            tables.retain(|table| !mentions(table, name));
            if tables.is_empty() {
                draft.0.remove(list);
            }
        }
    }
}

fn mentions(value: &Value, name: &str) -> bool {
    let is_name_char = |ch: char| ch.is_alphanumeric() || ch == '_';
    match value {
        Value::String(text) => {
            text.split(|ch| !is_name_char(ch)).any(|word| word == name) || text == name
        }
        // If the list contains other names, this name can be removed without removing the whole
        // table.
        Value::Array(items) => items.len() == 1 && items.iter().any(|item| mentions(item, name)),
        Value::Table(table) => table.values().any(|value| mentions(value, name)),
        _ => false,
    }
}

/// Returns candidate scenarios that each omit one TOML value.
pub(super) fn without_values(draft: &Draft) -> Vec<Draft> {
    variations(&Value::Table(draft.0.clone()), true, &|_| Vec::new())
        .into_iter()
        .filter_map(to_draft)
        .collect()
}

/// Returns candidate scenarios in which one time is rounded or one number is reduced.
pub(super) fn with_simpler_values(draft: &Draft) -> Vec<Draft> {
    variations(&Value::Table(draft.0.clone()), false, &simpler_values)
        .into_iter()
        .filter_map(to_draft)
        .collect()
}

fn to_draft(value: Value) -> Option<Draft> {
    if let Value::Table(table) = value { Some(Draft(table)) } else { None }
}

/// Returns copies of `value` that each contain one change at some nesting level.
pub(super) fn variations(
    value: &Value,
    removes: bool,
    simplify: &dyn Fn(&Value) -> Vec<Value>,
) -> Vec<Value> {
    let mut candidates = Vec::new();
    match value {
        Value::Table(table) => {
            for (key, inner) in table {
                // Keep the seed and the randomness mode. Removing these keys would only restore
                // their default values and would not make the run easier to understand.
                let is_kept = ["seed", "name", "randomness", "luck"].contains(&key.as_str());
                if removes && !is_kept {
                    let rest: Table = table
                        .iter()
                        .filter(|(other, _)| *other != key)
                        .map(|(key, value)| (key.clone(), value.clone()))
                        .collect();
                    candidates.push(Value::Table(rest));
                }
                if is_kept {
                    continue;
                }
                for changed in variations(inner, removes, simplify) {
                    let mut table = table.clone();
                    table.insert(key.clone(), changed);
                    candidates.push(Value::Table(table));
                }
            }
        }
        Value::Array(items) => {
            for (index, inner) in items.iter().enumerate() {
                if removes && items.len() > 1 {
                    let mut rest = items.clone();
                    rest.remove(index);
                    candidates.push(if rest.len() == 1 && !inner.is_table() {
                        rest.remove(0)
                    } else {
                        Value::Array(rest)
                    });
                }
                for changed in variations(inner, removes, simplify) {
                    let mut items = items.clone();
                    if let Some(slot) = items.get_mut(index) {
                        *slot = changed;
                    }
                    candidates.push(Value::Array(items));
                }
            }
        }
        _ => candidates.extend(simplify(value)),
    }
    candidates
}

pub(super) fn simpler_values(value: &Value) -> Vec<Value> {
    match value {
        Value::Integer(number) if *number > 1 => {
            let mut smaller = vec![1, number / 2, number - 1];
            smaller.retain(|smaller| (1..*number).contains(smaller));
            smaller.dedup();
            smaller.into_iter().map(Value::Integer).collect()
        }
        Value::String(text) => {
            let Ok(Duration(time)) = read_time(text) else { return Vec::new() };
            let rounded = ROUNDING_UNITS
                .into_iter()
                .filter(|unit| time % unit != 0)
                .map(|unit| (time + unit / 2) / unit * unit);
            let mut times: Vec<u64> = rounded.filter(|rounded| *rounded > 0).collect();
            times.dedup();
            times.into_iter().map(|time| Value::String(format_time(Duration(time)))).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns candidate scenarios that end sooner, shortest first. Faults and admin commands that
/// would start after the new end are removed.
pub(super) fn with_shorter_duration(draft: &Draft) -> Vec<Draft> {
    let Some(duration) = time_of(&draft.0, "duration") else { return Vec::new() };
    let parts = [1, 2, 4, 6, 8, 9].map(|tenths| Duration(duration.0 * tenths / 10));
    parts.into_iter().map(|end| truncate_at(draft, end)).collect()
}

pub(super) fn time_of(table: &Table, key: &str) -> Option<Duration> {
    read_time(table.get(key)?.as_str()?).ok()
}

/// Shortens the run, and removes everything that would start after its new end.
pub(super) fn truncate_at(draft: &Draft, end: Duration) -> Draft {
    let mut shortened = draft.clone();
    let end_text = || Value::String(format_time(end));
    shortened.0.insert("duration".to_owned(), end_text());
    for list in ["faults", "admin"] {
        let tables = shortened.list(list);
        tables.retain(|table| {
            table.as_table().and_then(|table| time_of(table, "at")).is_none_or(|at| at < end)
        });
        for table in tables.iter_mut().filter_map(Value::as_table_mut) {
            let start_time = time_of(table, "at").unwrap_or_default();
            for key in Ending::KEYS {
                if time_of(table, key).is_some_and(|after| start_time.plus(after) >= end) {
                    table.remove(key);
                    // Except for a crash or a clock jump, a fault that never ends requires
                    // `heal = "never"`.
                    if !fault_kind(table)
                        .is_some_and(|kind| matches!(kind.ending, Ending::Restart | Ending::Undo))
                    {
                        table.insert("heal".to_owned(), Value::String("never".to_owned()));
                    }
                }
            }
        }
        if tables.is_empty() {
            shortened.0.remove(list);
        }
    }
    for list in ["producers", "consumers"] {
        let clients = shortened.0.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        clients.filter_map(Value::as_table_mut).for_each(|client| end_client_at(client, end));
    }
    let mut clamp = |table: &mut Table| {
        if time_of(table, "until").is_some_and(|until| until > end) {
            table.insert("until".to_owned(), end_text());
        }
    };
    if let Some(chaos) = shortened.0.get_mut("chaos").and_then(Value::as_table_mut) {
        clamp(chaos);
    }
    let producers = shortened.0.get_mut("producers").and_then(Value::as_array_mut);
    let loads = producers
        .into_iter()
        .flatten()
        .filter_map(|producer| producer.get_mut("load").and_then(Value::as_table_mut));
    loads.for_each(&mut clamp);
    shortened
}

/// Removes the parts of a client's table that would start at or after `end`.
fn end_client_at(client: &mut Table, end: Duration) {
    let is_late = |table: &Table, key| time_of(table, key).is_some_and(|at| at >= end);
    if is_late(client, "start") {
        return disable_client(client);
    }
    if is_late(client, "stop") {
        client.remove("stop");
    }
    if client.get("load").and_then(Value::as_table).is_some_and(|load| is_late(load, "from")) {
        client.remove("load");
    }
    for list in ["send", "do"] {
        if let Some(entries) = client.get_mut(list).and_then(Value::as_array_mut) {
            entries.retain(|entry| entry.as_table().is_none_or(|entry| !is_late(entry, "at")));
        }
    }
}

/// The amounts by which faults are moved, in microseconds, smallest first.
const SHIFTS: [i64; 12] = [
    1_000, -1_000, 5_000, -5_000, 20_000, -20_000, 50_000, -50_000, 100_000, -100_000, 200_000,
    -200_000,
];

/// Returns candidate scenarios in which one fault fires slightly earlier or later. Disabling
/// randomness shifts the timing of the run, and moving a fault can compensate for the shift.
pub(super) fn with_moved_fault(draft: &Draft) -> Vec<Draft> {
    let moves = SHIFTS
        .into_iter()
        .flat_map(|shift| (0..draft.count("faults")).map(move |fault| (fault, shift)));
    let moved = moves.filter_map(|(fault, shift)| {
        let mut moved = draft.clone();
        let table = moved.list("faults").get_mut(fault)?.as_table_mut()?;
        let at = time_of(table, "at")?.0.checked_add_signed(shift)?;
        table.insert("at".to_owned(), Value::String(format_time(Duration(at))));
        Some(moved)
    });
    moved.collect()
}

/// Returns candidate scenarios in which everything happens earlier, starting with the largest
/// shift. Removing idle time reduces the number of heartbeat and fetch events.
pub(super) fn with_earlier_times(draft: &Draft) -> Vec<Draft> {
    let Some(duration) = time_of(&draft.0, "duration") else { return Vec::new() };
    // Shift by multiples of 100 ms, so that round times stay round.
    let parts = [8, 6, 5, 4, 3, 2, 1].map(|tenths| duration.0 * tenths / 10 / 100_000 * 100_000);
    let shifted = parts.into_iter().filter(|shift| *shift > 0).map(|shift| {
        let mut shifted = draft.clone();
        shift_after(&mut shifted.0, Duration::ZERO, Duration(shift));
        shifted
    });
    shifted.collect()
}

/// Returns candidate scenarios that each shorten one gap between scheduled actions, starting with
/// the longest gap. Shorter gaps help because even an idle cluster generates heartbeat and fetch
/// events.
pub(super) fn with_shorter_gaps(draft: &Draft) -> Vec<Draft> {
    let tables =
        ["faults", "admin"].into_iter().filter_map(|list| draft.0.get(list)?.as_array()).flatten();
    let mut times: Vec<Duration> =
        tables.filter_map(|table| time_of(table.as_table()?, "at")).collect();
    times.extend(time_of(&draft.0, "duration"));
    times.sort_unstable();
    let mut pauses: Vec<(Duration, Duration)> = times
        .windows(2)
        .filter_map(|pair| Some((Duration(pair.get(1)?.0 - pair.first()?.0), *pair.first()?)))
        .collect();
    pauses.sort_unstable_by(|a, other| other.cmp(a));
    let shorter =
        pauses.into_iter().filter(|(pause, _)| pause.0 >= 400_000).flat_map(|(pause, from)| {
            [4, 2].map(|part| {
                let mut candidate = draft.clone();
                shift_after(
                    &mut candidate.0,
                    from,
                    Duration((pause.0 - pause.0 / part) / 100_000 * 100_000),
                );
                candidate
            })
        });
    shorter.collect()
}

/// The scenario keys whose values are points in time. Under any other key, a time is a duration.
const TIME_KEYS: [&str; 6] = ["at", "from", "until", "start", "stop", "duration"];

/// Subtracts `shift` from every scheduled time after `from`. The adjusted times are never earlier
/// than `from`.
fn shift_after(table: &mut Table, from: Duration, shift: Duration) {
    for (key, value) in table.iter_mut() {
        match value {
            Value::String(text) if TIME_KEYS.contains(&key.as_str()) => {
                if let Some(time) = read_time(text).ok().filter(|time| *time > from) {
                    *text = format_time(Duration(time.0.saturating_sub(shift.0).max(from.0)));
                }
            }
            Value::Table(inner) => shift_after(inner, from, shift),
            Value::Array(items) => {
                items
                    .iter_mut()
                    .filter_map(Value::as_table_mut)
                    .for_each(|inner| shift_after(inner, from, shift));
            }
            _ => {}
        }
    }
}

/// Returns candidate scenarios that each halve one duration or scheduled time.
pub(super) fn with_half_times(draft: &Draft) -> Vec<Draft> {
    let half = |value: &Value| {
        let time =
            value.as_str().and_then(|text| read_time(text).ok()).filter(|time| time.0 >= 20_000);
        time.map(|time| Value::String(format_time(Duration(time.0 / 20_000 * 10_000))))
            .into_iter()
            .collect()
    };
    variations(&Value::Table(draft.0.clone()), false, &half)
        .into_iter()
        .filter_map(to_draft)
        .collect()
}

/// Returns the candidate scenario itself, followed by `count` copies with different seeds.
pub(super) fn with_other_seeds(draft: Draft, count: usize) -> impl Iterator<Item = Draft> {
    let others = (1..=count).map({
        let draft = draft.clone();
        move |seed| {
            let mut other = draft.clone();
            other.0.insert("seed".to_owned(), Value::Integer(i64::try_from(seed).unwrap_or(1)));
            other
        }
    });
    std::iter::once(draft).chain(others)
}
