//! The edits that turn a load into single records, and that give those records names.

use super::faults::round;
use super::timeline::{time_of, written};
use super::with_table;
use crate::check::PROBE_KEY;
use crate::event::{ClientFact, Event, Fact};
use crate::scenario::internal::as_integer;
use crate::scenario::{Document, Scenario};
use crate::sorted::{SortedSet, StableSort};
use crate::time::{Duration, Instant, Timestamp};

/// The most records that become entries of `send`.
const SENDS_MAX: usize = 1_000;
/// The size of the largest value that becomes part of a scenario's text.
const VALUE_BYTES_MAX: usize = 256;
/// The character with which a load pads its values.
const PADDING: char = '.';
/// The key of a record that the recovery phase has sent, until the record gets its name.
const UNNAMED_KEY: &str = "unnamed";

const NAMES: [&str; 26] = [
    "Alice", "Bob", "Carol", "Dave", "Erin", "Frank", "Grace", "Heidi", "Ivan", "Judy", "Ken",
    "Laura", "Mike", "Nina", "Oscar", "Peggy", "Quinn", "Rupert", "Sybil", "Trent", "Uma",
    "Victor", "Wendy", "Xavier", "Yvonne", "Zoe",
];

/// Whether values keep their size, which matters to a failure that depends on a number of bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::trial::shrink) enum Values {
    Short,
    Padded,
}

pub(in crate::trial::shrink) fn has_load(keys: &Document) -> bool {
    keys.tables("producers").any(|producer| producer.has("load"))
}

/// Returns the number of listed records.
pub(in crate::trial::shrink) fn count(keys: &Document) -> usize {
    keys.tables("producers").map(|producer| producer.count("send")).sum()
}

/// Replaces the loads with `sends`, which are events of a run of `scenario`. The records that the
/// scenario lists itself stay. Returns `None` if the records are too many or too large to list.
pub(in crate::trial::shrink) fn listed(
    keys: &Document,
    scenario: &Scenario,
    sends: &[&Event],
    values: Values,
) -> Option<Document> {
    if sends.len() > SENDS_MAX {
        return None;
    }
    let mut listed = keys.clone();
    for (index, producer) in keys.tables("producers").enumerate() {
        let id = producer.string("id")?;
        let mut members =
            scenario.producers.iter().map(|spec| &spec.setup).filter(|setup| {
                setup.name == id || scenario.producer_table(&setup.name) == Some(id)
            });
        // A list would make every producer of a table send the same records.
        let (Some(setup), None) = (members.next(), members.next()) else { continue };
        let mut entries = Vec::from_iter(producer.tables("send"));
        let own_values = producer.names("send", "value");
        let load = producer.table("load");
        let has_timestamps = load.as_ref().is_some_and(|load| load.has("timestamps"));
        for event in sends.iter().filter(|event| event.process == setup.process) {
            let entry = send_entry(event, values, has_timestamps)?;
            let is_own = own_values.iter().any(|value| entry.string("value") == Some(value));
            if !is_own && (load.is_some() || entry.string("key") == Some(UNNAMED_KEY)) {
                entries.push(entry);
            }
        }
        entries.stable_sort_by_key(|entry| time_of(entry, "at"));
        listed.edit_table_at("producers", index, |producer| {
            producer.remove("load");
            producer.set_list("send", entries);
        });
    }
    Some(listed)
}

fn send_entry(event: &Event, values: Values, has_timestamp: bool) -> Option<Document> {
    let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact else {
        return None;
    };
    let mut entry = Document::from_entry("at", written(event.at.since(Instant::ZERO)));
    if let Some(key) = &record.key {
        match str::from_utf8(key).ok()? {
            PROBE_KEY => {
                entry = entry.with("key", UNNAMED_KEY).with("partition", partition.partition.0);
            }
            key => entry.set("key", key),
        }
    }
    if let Some(value) = &record.value {
        let text = str::from_utf8(value).ok()?;
        let text = if values == Values::Short { text.trim_end_matches(PADDING) } else { text };
        entry.set("value", Some(text).filter(|text| text.len() <= VALUE_BYTES_MAX)?);
    }
    if has_timestamp {
        let millis = record.timestamp.0 - Timestamp::RUN_START.0;
        let sign = if millis < 0 { "-" } else { "" };
        let size = written(Duration::from_millis(millis.unsigned_abs()));
        entry.set("timestamp", format!("{sign}{size}"));
    }
    Some(entry)
}

/// Returns the scenarios in which one load is shorter or slower.
pub(in crate::trial::shrink) fn with_smaller_load(keys: &Document) -> Vec<Document> {
    let mut candidates = Vec::new();
    for (index, producer) in keys.tables("producers").enumerate() {
        let Some(load) = producer.table("load") else { continue };
        let from = time_of(&load, "from").unwrap_or_default();
        let until = time_of(&load, "until").or(time_of(keys, "duration")).unwrap_or_default();
        let mut smaller = Vec::new();
        for part in [2, 4] {
            let removed =
                Duration::from_millis(until.0.saturating_sub(from.0) / part / 100_000 * 100);
            smaller.push(load.clone().with("until", written(Duration(until.0 - removed.0))));
            smaller.push(load.clone().with("from", written(from.plus(removed))));
        }
        if let Some(rate @ 2..) = load.get("rate").as_ref().and_then(as_integer) {
            smaller.push(load.with("rate", rate / 2));
        }
        let place = ("producers", index);
        let edited = smaller
            .into_iter()
            .map(|load| with_table(keys, place, |table| table.set("load", load)));
        candidates.extend(edited);
    }
    candidates
}

/// The keys and values that the user has written, which keep their text.
pub(in crate::trial::shrink) struct OwnTexts(SortedSet<String>);

impl OwnTexts {
    pub fn new(keys: &Document) -> Self {
        let mut texts = SortedSet::new();
        for send in all_sends(keys).iter().filter(|send| send.string("key") != Some(PROBE_KEY)) {
            texts.extend(
                send.string("key").into_iter().chain(send.string("value")).map(str::to_owned),
            );
        }
        Self(texts)
    }

    fn is_generated(&self, text: &str) -> bool {
        !self.0.contains(text)
    }

    /// Returns the generated keys that have no name yet, in the order of their first use.
    pub fn unnamed_keys(&self, keys: &Document) -> Vec<String> {
        let mut unnamed = all_keys(keys);
        unnamed.retain(|key| self.is_generated(key) && !NAMES.contains(&key.as_str()));
        unnamed
    }

    /// Numbers the generated values. Reports identify a record without a key by its value, so such a
    /// value is a name.
    pub fn with_named_values(&self, keys: &Document, values: Values) -> Document {
        let mut names = NAMES.iter().filter(|name| self.is_generated(name));
        let mut number = 0;
        edit_sends(keys, |send| {
            let Some(old) = send.string("value").filter(|old| self.is_generated(old)) else {
                return;
            };
            number += 1;
            let name = if send.has("key") { None } else { names.next() };
            let mut value =
                name.map_or_else(|| format!("record {number}"), |name| (*name).to_owned());
            if values == Values::Padded {
                value.extend(std::iter::repeat_n(PADDING, old.len().saturating_sub(value.len())));
            }
            send.set("value", value);
        })
    }
}

fn all_keys(keys: &Document) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    for send in all_sends(keys) {
        if let Some(key) = send.string("key").filter(|key| !found.iter().any(|known| known == key))
        {
            found.push(key.to_owned());
        }
    }
    found
}

pub(super) fn all_sends(keys: &Document) -> Vec<Document> {
    keys.tables("producers").flat_map(|producer| Vec::from_iter(producer.tables("send"))).collect()
}

/// Returns the scenario with each unused name in place of a key. The partitioner then places the
/// records, so only some of the names lead to the partition that the failure needs.
pub(in crate::trial::shrink) fn with_named_key(keys: &Document, old: &str) -> Vec<Document> {
    let used = all_keys(keys);
    let unused = NAMES.iter().filter(|name| !used.iter().any(|key| key == *name));
    let rename = |name: &&str| {
        edit_sends(keys, |send| {
            if send.string("key") == Some(old) {
                send.set("key", *name);
                send.remove("partition");
            }
        })
    };
    unused.map(rename).collect()
}

/// Returns the scenario in which each record's timestamp has only `digits` significant digits.
pub(in crate::trial::shrink) fn with_round_timestamps(keys: &Document, digits: u32) -> Document {
    edit_sends(keys, |send| {
        let relative = send.get("timestamp").filter(|time| time.as_str().is_some());
        if let Some(time) = relative.and_then(|time| round(&time, digits)) {
            send.set("timestamp", time);
        }
    })
}

/// Returns the scenarios in which one application takes longer for each record. Fewer records then
/// build up the same backlog.
pub(in crate::trial::shrink) fn with_slower_processing(keys: &Document) -> Vec<Document> {
    let mut candidates = Vec::new();
    for (index, consumer) in keys.tables("consumers").enumerate() {
        let processing = consumer.table("processing").unwrap_or_default();
        let Some(current) = time_of(&processing, "per-record") else { continue };
        for slower in [10, 1].map(Duration::from_secs).into_iter().filter(|time| *time > current) {
            let processing = processing.clone().with("per-record", slower);
            candidates.push(with_table(keys, ("consumers", index), |table| {
                table.set("processing", processing);
            }));
        }
    }
    candidates
}

fn edit_sends(keys: &Document, mut edit: impl FnMut(&mut Document)) -> Document {
    let mut edited = keys.clone();
    edited.edit_tables("producers", |producer| producer.edit_tables("send", &mut edit));
    edited
}
