//! The edits that turn a load into single records, and that give those records names.

use super::faults::round_signed;
use super::{edited, with_consumer, with_producer};
use crate::check::PROBE_KEY;
use crate::event::{ClientFact, Event, Fact};
use crate::scenario::file::{self, LoadTable, RecordRate, SendEntry, SignedTime, Time};
use crate::scenario::{Scenario, ScenarioFile};
use crate::sorted::{SortedSet, StableSort};
use crate::time::{Duration, Timestamp};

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

pub(in crate::trial::shrink) fn has_load(keys: &ScenarioFile) -> bool {
    keys.producers.iter().any(|producer| producer.load.is_some())
}

/// Returns the number of listed records.
pub(in crate::trial::shrink) fn count(keys: &ScenarioFile) -> usize {
    all_sends(keys).count()
}

/// Replaces the loads with `sends`, which are events of a run of `scenario`. The records that the
/// scenario lists itself stay. Returns `None` if the records are too many or too large to list.
pub(in crate::trial::shrink) fn listed(
    keys: &ScenarioFile,
    scenario: &Scenario,
    sends: &[&Event],
    values: Values,
) -> Option<ScenarioFile> {
    if sends.len() > SENDS_MAX {
        return None;
    }
    let mut listed = keys.clone();
    for producer in &mut listed.producers {
        let id = producer.id.as_str();
        let mut members =
            scenario.producers.iter().map(|spec| &spec.setup).filter(|setup| {
                setup.name == id || scenario.producer_table(&setup.name) == Some(id)
            });
        // A list would make every producer of a table send the same records.
        let (Some(setup), None) = (members.next(), members.next()) else { continue };
        let own_values = Vec::from_iter(producer.send.iter().filter_map(|send| send.value.clone()));
        let load = producer.load.take();
        let has_timestamps = load.as_ref().is_some_and(|load| load.timestamps.is_some());
        for event in sends.iter().filter(|event| event.process == setup.process) {
            let entry = send_entry(event, values, has_timestamps)?;
            let is_own = entry.value.as_ref().is_some_and(|value| own_values.contains(value));
            if !is_own && (load.is_some() || entry.key.as_deref() == Some(UNNAMED_KEY)) {
                producer.send.push(entry);
            }
        }
        producer.send.stable_sort_by_key(|entry| entry.at);
    }
    Some(listed)
}

fn send_entry(event: &Event, values: Values, has_timestamp: bool) -> Option<SendEntry> {
    let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact else {
        return None;
    };
    let mut entry = SendEntry { at: event.at.into(), ..SendEntry::default() };
    if let Some(key) = &record.key {
        let key = str::from_utf8(key).ok()?;
        entry.partition = (key == PROBE_KEY).then_some(partition.partition.0);
        entry.key = Some(if key == PROBE_KEY { UNNAMED_KEY } else { key }.to_owned());
    }
    if let Some(value) = &record.value {
        let text = str::from_utf8(value).ok()?;
        let text = if values == Values::Short { text.trim_end_matches(PADDING) } else { text };
        entry.value = Some((text.len() <= VALUE_BYTES_MAX).then_some(text)?.to_owned());
    }
    if has_timestamp {
        let micros = (record.timestamp.0 - Timestamp::RUN_START.0).checked_mul(1_000)?;
        entry.timestamp = Some(file::Timestamp::SinceStart(SignedTime(micros)));
    }
    Some(entry)
}

/// Returns the scenarios in which one load is shorter or slower.
pub(in crate::trial::shrink) fn with_smaller_load(keys: &ScenarioFile) -> Vec<ScenarioFile> {
    let mut candidates = Vec::new();
    for (index, producer) in keys.producers.iter().enumerate() {
        let Some(load) = &producer.load else { continue };
        let from = load.from.unwrap_or_default().0;
        let until = load.until.unwrap_or(keys.duration).0;
        let mut smaller = Vec::new();
        for part in [2, 4] {
            let removed =
                Duration::from_millis(until.0.saturating_sub(from.0) / part / 100_000 * 100);
            smaller.push(LoadTable {
                until: Some(Time(Duration(until.0 - removed.0))),
                ..load.clone()
            });
            smaller.push(LoadTable { from: Some(Time(from.plus(removed))), ..load.clone() });
        }
        if let Ok(rate @ 2..) = u32::try_from(load.rate.0 / RecordRate::per_second(1).0) {
            smaller.push(LoadTable { rate: RecordRate::per_second(rate / 2), ..load.clone() });
        }
        let with_load = |load| with_producer(keys, index, |producer| producer.load = Some(load));
        candidates.extend(smaller.into_iter().map(with_load));
    }
    candidates
}

/// The keys and values that the user has written, which keep their text.
pub(in crate::trial::shrink) struct OwnTexts(SortedSet<String>);

impl OwnTexts {
    pub fn new(keys: &ScenarioFile) -> Self {
        let sends = all_sends(keys).filter(|send| send.key.as_deref() != Some(PROBE_KEY));
        Self(sends.flat_map(|send| send.key.iter().chain(&send.value)).cloned().collect())
    }

    fn is_generated(&self, text: &str) -> bool {
        !self.0.contains(text)
    }

    /// Returns the generated keys that have no name yet, in the order of their first use.
    pub fn unnamed_keys(&self, keys: &ScenarioFile) -> Vec<String> {
        let mut unnamed = all_keys(keys);
        unnamed.retain(|key| self.is_generated(key) && !NAMES.contains(&key.as_str()));
        unnamed
    }

    /// Numbers the generated values. Reports identify a record without a key by its value, so such a
    /// value is a name.
    pub fn with_named_values(&self, keys: &ScenarioFile, values: Values) -> ScenarioFile {
        let mut names = NAMES.iter().filter(|name| self.is_generated(name));
        let mut number = 0;
        edit_sends(keys, |send| {
            let Some(old) = send.value.as_deref().filter(|old| self.is_generated(old)) else {
                return;
            };
            number += 1;
            let name = if send.key.is_some() { None } else { names.next() };
            let mut value =
                name.map_or_else(|| format!("record {number}"), |name| (*name).to_owned());
            if values == Values::Padded {
                value.extend(std::iter::repeat_n(PADDING, old.len().saturating_sub(value.len())));
            }
            send.value = Some(value);
        })
    }
}

fn all_keys(keys: &ScenarioFile) -> Vec<String> {
    let mut found = Vec::new();
    for key in all_sends(keys).flat_map(|send| &send.key) {
        if !found.contains(key) {
            found.push(key.clone());
        }
    }
    found
}

pub(super) fn all_sends(keys: &ScenarioFile) -> impl Iterator<Item = &SendEntry> {
    keys.producers.iter().flat_map(|producer| &producer.send)
}

/// Returns the scenario with each unused name in place of a key. The partitioner then places the
/// records, so only some of the names lead to the partition that the failure needs.
pub(in crate::trial::shrink) fn with_named_key(
    keys: &ScenarioFile,
    old: &str,
) -> Vec<ScenarioFile> {
    let used = all_keys(keys);
    let unused = NAMES.iter().filter(|name| !used.iter().any(|key| key == *name));
    let rename = |name: &&str| {
        edit_sends(keys, |send| {
            if send.key.as_deref() == Some(old) {
                send.key = Some((*name).to_owned());
                send.partition = None;
            }
        })
    };
    unused.map(rename).collect()
}

/// Returns the scenario in which each record's timestamp has only `digits` significant digits.
pub(in crate::trial::shrink) fn with_round_timestamps(
    keys: &ScenarioFile,
    digits: u32,
) -> ScenarioFile {
    edit_sends(keys, |send| {
        if let Some(file::Timestamp::SinceStart(time)) = &mut send.timestamp {
            round_signed(time, digits);
        }
    })
}

/// Returns the scenarios in which one application takes longer for each record. Fewer records then
/// build up the same backlog.
pub(in crate::trial::shrink) fn with_slower_processing(keys: &ScenarioFile) -> Vec<ScenarioFile> {
    let mut candidates = Vec::new();
    for (index, consumer) in keys.consumers.iter().enumerate() {
        let Some(current) =
            consumer.processing.as_ref().and_then(|processing| processing.per_record)
        else {
            continue;
        };
        for slower in [10, 1].map(Duration::from_secs).into_iter().filter(|time| *time > current.0)
        {
            candidates.push(with_consumer(keys, index, |consumer| {
                consumer.processing.get_or_insert_default().per_record = Some(Time(slower));
            }));
        }
    }
    candidates
}

fn edit_sends(keys: &ScenarioFile, edit: impl FnMut(&mut SendEntry)) -> ScenarioFile {
    edited(keys, |keys| {
        keys.producers.iter_mut().flat_map(|producer| &mut producer.send).for_each(edit);
    })
}
