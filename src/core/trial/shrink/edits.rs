//! The edits that shrinking tries. Each function returns candidate scenarios with one change each.
//! The search runs the candidates to see which ones still fail.

use crate::scenario::fault_kinds::{Bounds, Ending, FaultKind};
use crate::scenario::internal::{as_integer, with_setting};
use crate::scenario::{Document, Literal, read_time};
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

/// The largest number that is also reduced in steps of one.
const SMALL_NUMBER: i64 = 8;

/// Returns candidate scenarios that each omit `size` consecutive elements of `list`, along with
/// everything that refers to those elements.
pub(super) fn without_chunks(keys: &Document, list: &str, size: usize) -> Vec<Document> {
    let starts = (0..keys.count(list)).step_by(size.max(1));
    let candidates = starts.map(|start| {
        let mut items = keys.list(list);
        let dropped: Vec<_> = items.drain(start..(start + size).min(items.len())).collect();
        let mut smaller = keys.clone();
        smaller.set_list(list, items);
        for name in dropped.iter().filter_map(name_of) {
            remove_dependents(&mut smaller, &name);
        }
        smaller
    });
    candidates.collect()
}

pub(super) fn without_indexes<T: Clone>(items: &[T], removed: &[usize]) -> Vec<T> {
    let kept = items.iter().enumerate().filter(|(index, _)| !removed.contains(index));
    kept.map(|(_, item)| item.clone()).collect()
}

/// Removes the elements of a list for which `keep` returns `false`, and the list if it becomes
/// empty.
fn retain(keys: &mut Document, list: &str, keep: impl Fn(&Literal) -> bool) {
    if let Some(mut items) = keys.get(list).and_then(|list| list.to_list()) {
        items.retain(keep);
        keys.set_list(list, items);
    }
}

/// Returns candidate scenarios that each disable `size` consecutive clients. Removing a client
/// would renumber the later clients and change their random choices, but disabling a client does
/// not.
pub(super) fn with_disabled_clients(keys: &Document, list: &str, size: usize) -> Vec<Document> {
    let starts = (0..keys.count(list)).step_by(size.max(1));
    let candidates = starts.map(|start| {
        let mut smaller = keys.clone();
        for index in start..start + size {
            smaller.edit_table_at(list, index, disable_client);
        }
        smaller
    });
    candidates.collect()
}

/// Disables a client, and removes the keys that no longer matter.
pub(super) fn disable_client(client: &mut Document) {
    client.retain(|key| {
        ["id", "number", "count", "topic", "topics", "pattern", "assign", "group"].contains(&key)
    });
    client.set("disabled", true);
}

/// Removes `bounded` from the faults for which it only decides the order of simultaneous events.
pub(super) fn without_bounds(keys: &Document) -> Document {
    let mut plain = keys.clone();
    plain.edit_tables("faults", |fault| {
        if FaultKind::from_document(fault).is_none_or(|kind| kind.bounds != Bounds::Limited) {
            fault.remove("bounded");
        }
    });
    plain
}

/// Returns candidate scenarios that each move a `[[vary]]` entry with a single value into the table
/// that it sets, where a reader expects it.
pub(super) fn with_settings_in_tables(keys: &Document) -> Vec<Document> {
    let moved = keys.tables("vary").enumerate().filter_map(|(index, entry)| {
        let [value]: [Literal; 1] = entry.list("values").try_into().ok()?;
        let mut moved = with_setting(keys, entry.string("setting")?, &value)?;
        moved.set_list("vary", without_indexes(&keys.list("vary"), &[index]));
        Some(moved)
    });
    moved.collect()
}

/// Returns a topic's name or a client's ID.
fn name_of(table: &Literal) -> Option<String> {
    let table = table.to_document()?;
    table.string("name").or_else(|| table.string("id")).map(str::to_owned)
}

/// Removes everything that depends on `name`, such as a topic's producers or any fault that has no
/// other target. If a region lists the removed client, the region is kept and only the client's
/// name is deleted.
fn remove_dependents(keys: &mut Document, name: &str) {
    keys.edit_tables("regions", |region| {
        region.retain_items("machines", |member| member.as_str() != Some(name));
    });
    for list in LISTS {
        retain(keys, list, |table| !mentions(table, name));
    }
}

fn mentions(value: &Literal, name: &str) -> bool {
    if let Some(text) = value.as_str() {
        let is_name_char = |ch: char| ch.is_alphanumeric() || ch == '_';
        return text.split(|ch| !is_name_char(ch)).any(|word| word == name) || text == name;
    }
    if let Some(table) = value.to_document() {
        return table.entries().any(|(_, value)| mentions(&value, name));
    }
    // If a list contains other names, this name can be removed without removing the whole table.
    matches!(value.to_list().as_deref(), Some([only]) if mentions(only, name))
}

/// Returns candidate scenarios that each omit one value.
pub(super) fn without_values(keys: &Document) -> Vec<Document> {
    variations(keys, true, &|_, _| Vec::new())
}

/// Returns candidate scenarios in which one time is rounded or one number is reduced.
pub(super) fn with_simpler_values(keys: &Document) -> Vec<Document> {
    variations(keys, false, &|key, value| {
        let mut simpler = simpler_values(value);
        // A setting such as a timeout of 1 ms would cause a different failure.
        if key.ends_with(".ms") {
            simpler.retain(|it| as_integer(it) != Some(1));
        }
        simpler
    })
}

/// A function that returns the simpler versions of a number or a string under a key.
type Simplify = dyn Fn(&str, &Literal) -> Vec<Literal>;

/// Returns copies of `table` that each contain one change at some nesting level.
pub(super) fn variations(table: &Document, removes: bool, simplify: &Simplify) -> Vec<Document> {
    let mut candidates = Vec::new();
    for (key, value) in table.entries() {
        // Keep the seed and the randomness mode. Removing these keys would only restore their
        // default values and would not make the run easier to understand.
        if ["seed", "name", "randomness", "luck"].contains(&key) {
            continue;
        }
        // A record without its key or its value would be a special case.
        if key == "send" && removes {
            continue;
        }
        // `with_shorter_duration` already chooses a round time.
        if key == "duration" && !removes {
            continue;
        }
        if removes {
            let mut rest = table.clone();
            rest.remove(key);
            candidates.push(rest);
        }
        for changed in value_variations(key, &value, removes, simplify) {
            candidates.push(table.clone().with(key, changed));
        }
    }
    candidates
}

fn value_variations(
    key: &str,
    value: &Literal,
    removes: bool,
    simplify: &Simplify,
) -> Vec<Literal> {
    if let Some(table) = value.to_document() {
        return variations(&table, removes, simplify).into_iter().map(Literal::from).collect();
    }
    let Some(items) = value.to_list() else { return simplify(key, value) };
    let mut candidates = Vec::new();
    for (index, item) in items.iter().enumerate() {
        if removes && items.len() > 1 {
            let mut rest = without_indexes(&items, &[index]);
            candidates.push(if rest.len() == 1 && !item.is_table() {
                rest.remove(0)
            } else {
                rest.into()
            });
        }
        for changed in value_variations(key, item, removes, simplify) {
            let mut items = items.clone();
            items.splice(index..=index, [changed]);
            candidates.push(items.into());
        }
    }
    candidates
}

pub(super) fn simpler_values(value: &Literal) -> Vec<Literal> {
    if let Some(number @ 2..) = as_integer(value) {
        // Steps of one would take a run for each of a setting's bytes or milliseconds.
        let mut smaller = vec![1, number / 2];
        smaller.extend((number <= SMALL_NUMBER).then_some(number - 1));
        smaller.dedup();
        return smaller.into_iter().map(Literal::from).collect();
    }
    let Some(Duration(time)) = as_time(value) else { return Vec::new() };
    let rounded = ROUNDING_UNITS
        .into_iter()
        .filter(|unit| time % unit != 0)
        .map(|unit| (time + unit / 2) / unit * unit);
    let mut times: Vec<u64> = rounded.filter(|rounded| *rounded > 0).collect();
    times.dedup();
    times.into_iter().map(|time| Duration(time).into()).collect()
}

/// Returns candidate scenarios that end sooner, shortest first. Faults and admin commands that
/// would start after the new end are removed. No candidate ends before `failed_at`, because its run
/// would be the same up to its end.
pub(super) fn with_shorter_duration(keys: &Document, failed_at: Option<Duration>) -> Vec<Document> {
    let Some(duration) = time_of(keys, "duration") else { return Vec::new() };
    let mut ends = Vec::from([1, 2, 4, 6, 8, 9].map(|tenths| duration.0 * tenths / 10));
    if let Some(Duration(first)) = failed_at.map(end_after) {
        ends.retain(|end| *end > first);
        ends.splice(..0, (first <= duration.0 / 20 * 19).then_some(first));
    }
    ends.into_iter().map(|end| truncate_at(keys, Duration(end))).collect()
}

/// Returns the end of a run that fails at `failed_at`. After another edit, the failure may come a
/// little later.
pub(super) fn end_after(failed_at: Duration) -> Duration {
    Duration((failed_at.0 + failed_at.0 / 32).next_multiple_of(100_000))
}

/// Returns candidate scenarios that each omit `size` consecutive sends of a producer.
pub(super) fn without_sends(keys: &Document, size: usize) -> Vec<Document> {
    let mut candidates = Vec::new();
    for (index, producer) in keys.tables("producers").enumerate() {
        for fewer in without_chunks(&producer, "send", size) {
            let mut candidate = keys.clone();
            candidate.edit_table_at("producers", index, |producer| *producer = fewer);
            candidates.push(candidate);
        }
    }
    candidates
}

/// Returns a scenario with only the faults of the last `window` of the run. They begin when the first
/// fault did, so that the cluster has as much time to start.
pub(super) fn with_last_faults(keys: &Document, window: Duration) -> Option<Document> {
    let start = Duration(time_of(keys, "duration")?.0.checked_sub(window.0)?);
    let times = Vec::from_iter(keys.tables("faults").filter_map(|fault| time_of(&fault, "at")));
    let first = *times.iter().min()?;
    let first_kept = times.into_iter().filter(|at| *at >= start).min()?;
    let shift = (first_kept.0 - first.0) / 100_000 * 100_000;
    let mut later = keys.clone();
    later.retain_tables("faults", |fault| time_of(fault, "at").is_none_or(|at| at >= start));
    shift_after(&mut later, first, Duration(shift));
    (shift > 0).then_some(later)
}

pub(super) fn time_of(table: &Document, key: &str) -> Option<Duration> {
    as_time(&table.get(key)?)
}

fn as_time(value: &Literal) -> Option<Duration> {
    read_time(value.as_str()?).ok()
}

/// Shortens the run, and removes everything that would start after its new end.
pub(super) fn truncate_at(keys: &Document, end: Duration) -> Document {
    let mut shortened = keys.clone().with("duration", end);
    for list in ["faults", "admin"] {
        let in_time =
            keys.tables(list).filter(|table| time_of(table, "at").is_none_or(|at| at < end));
        shortened.set_list(list, in_time.collect());
    }
    shortened.edit_tables("faults", |fault| remove_late_ending(fault, end));
    for list in ["producers", "consumers"] {
        shortened.edit_tables(list, |client| end_client_at(client, end));
    }
    let clamp = |table: &mut Document| {
        if time_of(table, "until").is_some_and(|until| until > end) {
            table.set("until", end);
        }
    };
    shortened.edit_existing_table("chaos", clamp);
    shortened.edit_tables("producers", |producer| producer.edit_existing_table("load", clamp));
    shortened
}

/// Makes a fault permanent if it would end at or after `end`.
fn remove_late_ending(fault: &mut Document, end: Duration) {
    let start = time_of(fault, "at").unwrap_or_default();
    for key in Ending::KEYS {
        if time_of(fault, key).is_some_and(|after| start.plus(after) >= end) {
            fault.remove(key);
            // Except for a crash or a clock jump, a fault that never ends requires `heal =
            // "never"`.
            let ending = FaultKind::from_document(fault).map(|kind| kind.ending);
            if !matches!(ending, Some(Ending::Restart | Ending::Undo)) {
                fault.set("heal", "never");
            }
        }
    }
}

/// Ends every permanent outage when the run ends, so that the recovery phase can complete.
pub(super) fn with_ended_faults(keys: &Document) -> Document {
    let end = time_of(keys, "duration").unwrap_or_default();
    let mut ended = keys.clone();
    ended.edit_tables("faults", |fault| {
        let ending = FaultKind::from_document(fault).map(|kind| kind.ending);
        let key = ending.filter(|ending| *ending != Ending::Undo).and_then(Ending::key);
        if let Some(key) = key.filter(|key| !fault.has(key)) {
            let start = time_of(fault, "at").unwrap_or_default();
            fault.remove("heal");
            fault.set(key, Duration(end.0.saturating_sub(start.0)));
        }
    });
    ended
}

/// Removes the parts of a client's table that would start at or after `end`.
fn end_client_at(client: &mut Document, end: Duration) {
    let is_late = |table: &Document, key| time_of(table, key).is_some_and(|at| at >= end);
    if is_late(client, "start") {
        return disable_client(client);
    }
    if is_late(client, "stop") {
        client.remove("stop");
    }
    if client.table("load").is_some_and(|load| is_late(&load, "from")) {
        client.remove("load");
    }
    for list in ["send", "do"] {
        client.retain_tables(list, |entry| !is_late(entry, "at"));
    }
}

pub(super) fn without_randomness(keys: &Document) -> Document {
    let mut plain = keys.clone();
    plain.retain(|key| key != "luck" && key != "seed");
    plain.with("randomness", "none")
}

/// Returns candidate scenarios in which everything happens earlier, starting with the largest
/// shift. Removing idle time reduces the number of heartbeat and fetch events.
pub(super) fn with_earlier_times(keys: &Document) -> Vec<Document> {
    let Some(duration) = time_of(keys, "duration") else { return Vec::new() };
    // Shift by multiples of 100 ms, so that round times stay round.
    let parts = [8, 6, 5, 4, 3, 2, 1].map(|tenths| duration.0 * tenths / 10 / 100_000 * 100_000);
    let shifted = parts.into_iter().filter(|shift| *shift > 0).map(|shift| {
        let mut shifted = keys.clone();
        shift_after(&mut shifted, Duration::ZERO, Duration(shift));
        shifted
    });
    shifted.collect()
}

/// Returns candidate scenarios that each shorten one gap between scheduled actions, starting with
/// the longest gap. Shorter gaps help because even an idle cluster generates heartbeat and fetch
/// events.
pub(super) fn with_shorter_gaps(keys: &Document) -> Vec<Document> {
    let tables = ["faults", "admin"].into_iter().flat_map(|list| keys.tables(list));
    let mut times: Vec<Duration> = tables.filter_map(|table| time_of(&table, "at")).collect();
    times.extend(time_of(keys, "duration"));
    times.sort_unstable();
    let mut pauses: Vec<(Duration, Duration)> = times
        .windows(2)
        .filter_map(|pair| Some((Duration(pair.get(1)?.0 - pair.first()?.0), *pair.first()?)))
        .collect();
    pauses.sort_unstable_by(|a, other| other.cmp(a));
    let shorter =
        pauses.into_iter().filter(|(pause, _)| pause.0 >= 400_000).flat_map(|(pause, from)| {
            [4, 2].map(|part| {
                let mut candidate = keys.clone();
                shift_after(
                    &mut candidate,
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
fn shift_after(table: &mut Document, from: Duration, shift: Duration) {
    for (key, value) in table.clone().entries() {
        table.edit_existing_table(key, |inner| shift_after(inner, from, shift));
        table.edit_tables(key, |inner| shift_after(inner, from, shift));
        if TIME_KEYS.contains(&key)
            && let Some(time) = as_time(&value).filter(|time| *time > from)
        {
            table.set(key, Duration(time.0.saturating_sub(shift.0).max(from.0)));
        }
    }
}

/// Returns candidate scenarios that each halve one duration or scheduled time.
pub(super) fn with_half_times(keys: &Document) -> Vec<Document> {
    let half = |_: &str, value: &Literal| match as_time(value) {
        Some(Duration(time @ 20_000..)) => vec![Duration(time / 20_000 * 10_000).into()],
        _ => Vec::new(),
    };
    variations(keys, false, &half)
}

/// Returns the candidate scenario itself, followed by `count` copies with different seeds.
pub(super) fn with_other_seeds(keys: Document, count: usize) -> impl Iterator<Item = Document> {
    std::iter::once(keys.clone())
        .chain((1..=count).map(move |seed| keys.clone().with("seed", seed)))
}
