//! The edits that shrinking tries. Each function returns candidate scenarios with one change each. The search runs the candidates
//! to see which ones still fail.

use super::draft::Draft;
use crate::scenario::fault_kinds::{Bounds, Ending, FaultKind};
use crate::scenario::{Document, Literal, read_time};
use crate::time::Duration;

/// The lists in a scenario that the shrinker can shorten. The lists are ordered by how many events their elements generate, highest
/// first.
pub(super) const LISTS: [&str; 10] =
    ["faults", "admin", "consumers", "producers", "topics", "servers", "clocks", "vary", "choices", "network"];

/// The units to which times are rounded, in microseconds, largest first.
const ROUNDING_UNITS: [u64; 4] = [1_000_000, 100_000, 10_000, 1_000];

/// Returns candidate scenarios that each omit `size` consecutive elements of `list`, along with everything that refers to those
/// elements.
pub(super) fn without_chunks(draft: &Draft, list: &str, size: usize) -> Vec<Draft> {
    let items = draft.0.list(list);
    let count = items.len();
    let starts = (0..count).step_by(size.max(1));
    let removed = starts.map(|start| {
        let mut smaller = draft.clone();
        let end = (start + size).min(count);
        let mut kept = items.clone();
        let dropped: Vec<Literal> = kept.drain(start..end).collect();
        smaller.0.set_list(list, kept);
        for name in dropped.iter().filter_map(name_of) {
            remove_dependents(&mut smaller, &name);
        }
        smaller
    });
    removed.collect()
}

/// Returns candidate scenarios that each disable `size` consecutive clients. Removing a client would renumber the later clients and
/// change their random choices, but disabling a client does not.
pub(super) fn with_disabled_clients(draft: &Draft, list: &str, size: usize) -> Vec<Draft> {
    let starts = (0..draft.count(list)).step_by(size.max(1));
    let candidates = starts.map(|start| {
        let mut smaller = draft.clone();
        let mut index = 0;
        smaller.0.edit_tables(list, |client| {
            if (start..start + size).contains(&index) {
                disable_client(client);
            }
            index += 1;
        });
        smaller
    });
    candidates.collect()
}

/// Disables a client, and removes the keys that no longer matter.
pub(super) fn disable_client(client: &mut Document) {
    client.retain(|key| ["id", "number", "count", "topic", "topics", "pattern", "assign", "group"].contains(&key));
    client.set("disabled", true);
}

/// Removes `bounded` from the faults for which it only decides the order of simultaneous events.
pub(super) fn without_bounds(draft: &Draft) -> Draft {
    let mut plain = draft.clone();
    plain.0.edit_tables("faults", |fault| {
        if FaultKind::from_document(fault).is_none_or(|kind| kind.bounds != Bounds::Limited) {
            fault.remove("bounded");
        }
    });
    plain
}

/// Returns a topic's name or a client's ID.
fn name_of(table: &Literal) -> Option<String> {
    let table = table.to_document()?;
    table.string("name").or_else(|| table.string("id")).map(str::to_owned)
}

/// Removes everything that depends on `name`, such as a topic's producers or any fault that has no other target. If a region lists
/// the removed client, the region is kept and only the client's name is deleted.
fn remove_dependents(draft: &mut Draft, name: &str) {
    draft.0.edit_tables("regions", |region| region.retain_items("machines", |member| member.as_str() != Some(name)));
    for list in LISTS {
        if let Some(mut tables) = draft.0.get(list).and_then(|value| value.to_list()) {
            tables.retain(|table| !mentions(table, name));
            draft.0.set_list(list, tables);
        }
    }
}

fn mentions(value: &Literal, name: &str) -> bool {
    let is_name_char = |ch: char| ch.is_alphanumeric() || ch == '_';
    if let Some(text) = value.as_str() {
        text.split(|ch| !is_name_char(ch)).any(|word| word == name) || text == name
    } else if let Some(items) = value.to_list() {
        // If the list contains other names, this name can be removed without removing the whole table.
        items.len() == 1 && items.iter().any(|item| mentions(item, name))
    } else {
        value.to_document().is_some_and(|table| table.entries().any(|(_, value)| mentions(&value, name)))
    }
}

/// Returns candidate scenarios that each omit one TOML value.
pub(super) fn without_values(draft: &Draft) -> Vec<Draft> {
    table_variations(&draft.0, true, &|_| Vec::new()).into_iter().map(Draft).collect()
}

/// Returns candidate scenarios in which one time is rounded or one number is reduced.
pub(super) fn with_simpler_values(draft: &Draft) -> Vec<Draft> {
    table_variations(&draft.0, false, &simpler_values).into_iter().map(Draft).collect()
}

/// Returns variants of `table` that each contain one change at some nesting level.
fn table_variations(table: &Document, removes: bool, simplify: &dyn Fn(&Literal) -> Vec<Literal>) -> Vec<Document> {
    let mut candidates = Vec::new();
    // Keep the seed and the randomness mode. Removing these keys would only restore their default values and would not make the run
    // easier to understand.
    for (key, inner) in table.entries().filter(|(key, _)| !["seed", "name", "randomness", "luck"].contains(key)) {
        let changes = variations(&inner, removes, simplify);
        if !removes && changes.is_empty() {
            continue;
        }
        let mut rest = table.clone();
        rest.remove(key);
        if removes {
            candidates.push(rest.clone());
        }
        candidates.extend(changes.into_iter().map(|changed| rest.clone().with(key, changed)));
    }
    candidates
}

/// Like [`table_variations`], but accepts any value.
fn variations(value: &Literal, removes: bool, simplify: &dyn Fn(&Literal) -> Vec<Literal>) -> Vec<Literal> {
    if let Some(table) = value.to_document() {
        return table_variations(&table, removes, simplify).into_iter().map(Literal::from).collect();
    }
    let Some(items) = value.to_list() else { return simplify(value) };
    let mut candidates = Vec::new();
    for (index, inner) in items.iter().enumerate() {
        if removes && items.len() > 1 {
            let mut rest = items.clone();
            rest.remove(index);
            candidates.push(if rest.len() == 1 && !inner.is_table() { rest.remove(0) } else { rest.into() });
        }
        for changed in variations(inner, removes, simplify) {
            let mut items = items.clone();
            if let Some(slot) = items.get_mut(index) {
                *slot = changed;
            }
            candidates.push(items.into());
        }
    }
    candidates
}

fn simpler_values(value: &Literal) -> Vec<Literal> {
    if let Some(number) = value.to_integer().filter(|number| *number > 1) {
        let mut smaller = vec![1, number / 2, number - 1];
        smaller.retain(|smaller| (1..number).contains(smaller));
        smaller.dedup();
        return smaller.into_iter().map(Literal::from).collect();
    }
    let Some(Ok(Duration(time))) = value.as_str().map(read_time) else { return Vec::new() };
    let rounded = ROUNDING_UNITS.into_iter().filter(|unit| time % unit != 0).map(|unit| (time + unit / 2) / unit * unit);
    let mut times: Vec<u64> = rounded.filter(|rounded| *rounded > 0).collect();
    times.dedup();
    times.into_iter().map(|time| Duration(time).into()).collect()
}

/// Returns candidate scenarios that end sooner, shortest first. Faults and admin commands that would start after the new end are
/// removed.
pub(super) fn with_shorter_duration(draft: &Draft) -> Vec<Draft> {
    let Some(duration) = time_of(&draft.0, "duration") else { return Vec::new() };
    let parts = [1, 2, 4, 6, 8, 9].map(|tenths| Duration(duration.0 * tenths / 10));
    parts.into_iter().map(|end| truncate_at(draft, end)).collect()
}

fn time_of(table: &Document, key: &str) -> Option<Duration> {
    read_time(table.string(key)?).ok()
}

/// Shortens the run, and removes everything that would start after its new end.
pub(super) fn truncate_at(draft: &Draft, end: Duration) -> Draft {
    let mut shortened = draft.clone();
    shortened.0.set("duration", end);
    for list in ["faults", "admin"] {
        let mut tables: Vec<Document> =
            draft.0.tables(list).filter(|table| time_of(table, "at").is_none_or(|at| at < end)).collect();
        for table in &mut tables {
            let start_time = time_of(table, "at").unwrap_or_default();
            for key in Ending::KEYS {
                if time_of(table, key).is_some_and(|after| start_time.plus(after) >= end) {
                    table.remove(key);
                    // Except for a crash or a clock jump, a fault that never ends requires `heal = "never"`.
                    if !FaultKind::from_document(table).is_some_and(|kind| matches!(kind.ending, Ending::Restart | Ending::Undo)) {
                        table.set("heal", "never");
                    }
                }
            }
        }
        shortened.0.set_list(list, tables);
    }
    let clamp = |table: &mut Document| {
        if time_of(table, "until").is_some_and(|until| until > end) {
            table.set("until", end);
        }
    };
    shortened.0.edit_existing_table("chaos", clamp);
    shortened.0.edit_tables("consumers", |consumer| end_client_at(consumer, end));
    shortened.0.edit_tables("producers", |producer| {
        end_client_at(producer, end);
        producer.edit_existing_table("load", clamp);
    });
    shortened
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

/// The amounts by which faults are moved, in microseconds, smallest first.
const SHIFTS: [i64; 12] = [1_000, -1_000, 5_000, -5_000, 20_000, -20_000, 50_000, -50_000, 100_000, -100_000, 200_000, -200_000];

/// Returns candidate scenarios in which one fault fires slightly earlier or later. Disabling randomness shifts the timing of the
/// run, and moving a fault can compensate for the shift.
pub(super) fn with_moved_fault(draft: &Draft) -> Vec<Draft> {
    let times: Vec<Option<Duration>> = draft.0.tables("faults").map(|fault| time_of(&fault, "at")).collect();
    let moves = SHIFTS.into_iter().flat_map(|shift| times.iter().enumerate().map(move |(index, at)| (index, *at, shift)));
    let moved = moves.filter_map(|(index, at, shift)| {
        let at = Duration(at?.0.checked_add_signed(shift)?);
        let mut moved = draft.clone();
        moved.0.edit_table_at("faults", index, |fault| fault.set("at", at));
        Some(moved)
    });
    moved.collect()
}

/// Returns candidate scenarios in which everything happens earlier, starting with the largest shift. Removing idle time reduces the
/// number of heartbeat and fetch events.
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

/// Returns candidate scenarios that each shorten one gap between scheduled actions, starting with the longest gap. Shorter gaps
/// help because even an idle cluster generates heartbeat and fetch events.
pub(super) fn with_shorter_gaps(draft: &Draft) -> Vec<Draft> {
    let tables = ["faults", "admin"].into_iter().flat_map(|list| draft.0.tables(list));
    let mut times: Vec<Duration> = tables.filter_map(|table| time_of(&table, "at")).collect();
    times.extend(time_of(&draft.0, "duration"));
    times.sort_unstable();
    let mut pauses: Vec<(Duration, Duration)> =
        times.windows(2).filter_map(|pair| Some((Duration(pair.get(1)?.0 - pair.first()?.0), *pair.first()?))).collect();
    pauses.sort_unstable_by(|a, other| other.cmp(a));
    let shorter = pauses.into_iter().filter(|(pause, _)| pause.0 >= 400_000).flat_map(|(pause, from)| {
        [4, 2].map(|part| {
            let mut candidate = draft.clone();
            shift_after(&mut candidate.0, from, Duration((pause.0 - pause.0 / part) / 100_000 * 100_000));
            candidate
        })
    });
    shorter.collect()
}

/// The scenario keys whose values are points in time. Under any other key, a time is a duration.
const TIME_KEYS: [&str; 6] = ["at", "from", "until", "start", "stop", "duration"];

/// Subtracts `shift` from every scheduled time after `from`. The adjusted times are never earlier than `from`.
fn shift_after(table: &mut Document, from: Duration, shift: Duration) {
    for key in TIME_KEYS {
        if let Some(time) = time_of(table, key).filter(|time| *time > from) {
            table.set(key, Duration(time.0.saturating_sub(shift.0).max(from.0)));
        }
    }
    let keys: Vec<String> = table.keys().map(str::to_owned).collect();
    for key in &keys {
        table.edit_existing_table(key, |inner| shift_after(inner, from, shift));
        table.edit_tables(key, |inner| shift_after(inner, from, shift));
    }
}

/// Returns candidate scenarios that each halve one duration or scheduled time.
pub(super) fn with_half_times(draft: &Draft) -> Vec<Draft> {
    let half = |value: &Literal| {
        let time = value.as_str().and_then(|text| read_time(text).ok()).filter(|time| time.0 >= 20_000);
        time.map(|time| Literal::from(Duration(time.0 / 20_000 * 10_000))).into_iter().collect()
    };
    table_variations(&draft.0, false, &half).into_iter().map(Draft).collect()
}

/// Returns the candidate scenario itself, followed by `count` copies with different seeds.
pub(super) fn with_other_seeds(draft: Draft, count: usize) -> impl Iterator<Item = Draft> {
    // Appending a key is cheaper than replacing one, which moves all later values.
    let mut unseeded = if count > 0 { draft.0.clone() } else { Document::default() };
    unseeded.remove("seed");
    let others = (1..=count).map(move |seed| Draft(unseeded.clone().with("seed", seed)));
    std::iter::once(draft).chain(others)
}
