//! Evaluates the output topics of external applications, for the options `--each`, `--count` and
//! `--expect`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::Applications;
use tribunal_model::ids::{Step, TopicPartition};
use tribunal_model::sorted::StableSort;
use tribunal_trace::Names;
use tribunal_trace::history::SentContent;

/// The maximum number of records that a comparison lists for each kind of difference.
const LISTED_MAX: usize = 3;

/// The latest value for each key.
pub type Contents = BTreeMap<Vec<u8>, Vec<u8>>;

/// A committed record in a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredRecord {
    pub partition: u32,
    pub offset: u64,
    pub key: Option<Vec<u8>>,
    /// The record's value, or `None` for a tombstone.
    pub value: Option<Vec<u8>>,
}

/// The result of comparing an input topic with an output topic. Each list holds record names in
/// send order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicComparison {
    /// The number of records in the input topic.
    pub read: u64,
    /// The input records that have no matching output record.
    pub missing: Vec<String>,
    /// The input records that have more than one matching output record.
    pub repeated: Vec<String>,
    /// The output records that match no input record.
    pub unknown: Vec<String>,
}

/// The records in a topic, indexed by key, or by value for records without a key. The records can
/// be compared with a topic in another cluster.
#[derive(Clone, Debug, Default)]
pub struct TopicRecords(BTreeMap<Vec<u8>, KeyRecords>);

/// The records that have the same key, or the keyless records that have the same value.
#[derive(Clone, Copy, Debug)]
struct KeyRecords {
    count: u64,
    /// The position of the first such record in the order in which all records were sent.
    number: u64,
    has_key: bool,
}

/// A key whose record count differs between an input topic and its output topic. For records
/// without a key, the value is used instead.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Mismatch {
    /// The key, or the value if `is_key` is false.
    pub name: String,
    pub is_key: bool,
    /// The number of matching records in the input topic.
    pub inputs: u64,
    /// The number of matching records in the output topic.
    pub outputs: u64,
}

impl Applications {
    fn partitions_of(&self, names: &Names, topic: &str) -> impl Iterator<Item = TopicPartition> {
        self.partitions().filter(move |partition| names.topic(partition.topic) == topic)
    }

    /// Returns the key of a record, or its value if it has no key.
    pub(super) fn name<'a>(&self, sent: &'a SentContent) -> Cow<'a, [u8]> {
        sent.key().map_or_else(|| self.values.apply(sent.name()), Cow::Borrowed)
    }

    #[must_use]
    pub fn records(&self, names: &Names, topic: &str) -> TopicRecords {
        let mut records = BTreeMap::new();
        for sent in
            self.partitions_of(names, topic).flat_map(|partition| self.stored_contents(partition))
        {
            let (name, number) = (self.name(sent), sent.number());
            let key_records: &mut KeyRecords = records.entry(name.to_vec()).or_insert(KeyRecords {
                count: 0,
                number,
                has_key: sent.key().is_some(),
            });
            key_records.count += 1;
            key_records.number = key_records.number.min(number);
        }
        TopicRecords(records)
    }

    /// Returns the step at which the record named by a [`Mismatch`] was last sent to a topic.
    #[must_use]
    pub fn last_sent(&self, names: &Names, topic: &str, mismatch: &Mismatch) -> Option<Step> {
        let stored =
            self.partitions_of(names, topic).flat_map(|partition| self.stored_contents(partition));
        stored
            .filter(|sent| String::from_utf8_lossy(&self.name(sent)) == mismatch.name)
            .map(SentContent::last_step)
            .max()
    }

    /// Returns the number of application records that are visible to consumers of a topic.
    #[must_use]
    pub fn count(&self, names: &Names, topic: &str) -> u64 {
        self.partitions_of(names, topic)
            .map(|partition| self.stored_contents(partition).count() as u64)
            .sum()
    }

    /// Compares the records in topic `from` with the records in topic `to`. Two records match if
    /// they have the same key, or if they have no key and the same value.
    #[must_use]
    pub fn compare(&self, names: &Names, from: &str, to: &str) -> TopicComparison {
        self.records(names, from).compare(&self.records(names, to))
    }

    /// Returns the latest value for each key in a topic. A key is omitted if its latest record is a
    /// tombstone.
    #[must_use]
    pub fn contents(&self, names: &Names, topic: &str) -> Contents {
        let mut contents = Contents::new();
        for sent in
            self.partitions_of(names, topic).flat_map(|partition| self.stored_contents(partition))
        {
            let Some(key) = sent.key().map(<[u8]>::to_vec) else { continue };
            match &sent.record.value {
                Some(value) => drop(contents.insert(key, value.to_vec())),
                None => drop(contents.remove(&key)),
            }
        }
        contents
    }

    /// Returns the records that are visible to consumers of a topic, ordered by partition and
    /// offset.
    #[must_use]
    pub fn stored_records(&self, names: &Names, topic: &str) -> Vec<StoredRecord> {
        let stored = |partition: TopicPartition| {
            self.stored_with_offsets(partition).map(move |(offset, sent)| StoredRecord {
                partition: partition.partition.0,
                offset: offset.0,
                key: sent.key().map(<[u8]>::to_vec),
                value: sent.record.value.as_deref().map(<[u8]>::to_vec),
            })
        };
        self.partitions_of(names, topic).flat_map(stored).collect()
    }

    /// Returns the number of records in a topic that have no key.
    #[must_use]
    pub fn without_key(&self, names: &Names, topic: &str) -> usize {
        let sent =
            self.partitions_of(names, topic).flat_map(|partition| self.stored_contents(partition));
        sent.filter(|sent: &&SentContent| sent.key().is_none()).count()
    }
}

impl TopicRecords {
    /// Compares these input records with the given output records, like [`Applications::compare`].
    #[must_use]
    pub fn compare(&self, Self(outputs): &Self) -> TopicComparison {
        let Self(inputs) = self;
        let mut comparison = TopicComparison {
            read: inputs.values().map(|key_records| key_records.count).sum(),
            ..TopicComparison::default()
        };
        let repeat = |name: &[u8], times: u64| {
            std::iter::repeat_n(
                String::from_utf8_lossy(name).into_owned(),
                usize::try_from(times).unwrap_or(usize::MAX),
            )
        };
        for (name, record) in in_send_order(inputs.iter()) {
            let found = outputs.get(name).map_or(0, |found| found.count);
            comparison.missing.extend(repeat(name, record.count.saturating_sub(found)));
            comparison.repeated.extend(repeat(name, found.saturating_sub(record.count)));
        }
        let unknown = in_send_order(outputs.iter().filter(|(name, _)| !inputs.contains_key(*name)));
        comparison.unknown =
            unknown.into_iter().flat_map(|(name, record)| repeat(name, record.count)).collect();
        comparison
    }

    /// Returns the first mismatch between these input records and `output`. Missing records are
    /// reported first, then duplicates, then unexpected records. If `allow_duplicates` is true,
    /// duplicates are not a mismatch.
    #[must_use]
    pub fn first_mismatch(&self, output: &Self, allow_duplicates: bool) -> Option<Mismatch> {
        let count = |records: &Self, name: &[u8]| {
            records.0.get(name).map_or(0, |key_records| key_records.count)
        };
        let find = |records: &Self, is_mismatch: fn(u64, u64) -> bool| {
            let mismatches = records
                .0
                .iter()
                .filter(|(name, _)| is_mismatch(count(self, name), count(output, name)));
            mismatches.min_by_key(|(_, key_records)| key_records.number).map(
                |(name, key_records)| Mismatch {
                    name: String::from_utf8_lossy(name).into_owned(),
                    is_key: key_records.has_key,
                    inputs: count(self, name),
                    outputs: count(output, name),
                },
            )
        };
        find(self, |inputs, outputs| outputs < inputs)
            .or_else(|| {
                find(self, |inputs, outputs| outputs > inputs).filter(|_| !allow_duplicates)
            })
            .or_else(|| find(output, |inputs, _| inputs == 0))
    }
}

fn in_send_order<'a>(
    records: impl Iterator<Item = (&'a Vec<u8>, &'a KeyRecords)>,
) -> Vec<(&'a Vec<u8>, &'a KeyRecords)> {
    let mut records: Vec<_> = records.collect();
    records.stable_sort_by_key(|(_, record)| record.number);
    records
}

impl TopicComparison {
    /// Describes each kind of difference and lists the first few affected records. If
    /// `allow_duplicates` is true, duplicate output records are not reported.
    #[must_use]
    pub fn differences(&self, allow_duplicates: bool) -> Vec<String> {
        let duplicates = if allow_duplicates { &[][..] } else { self.repeated.as_slice() };
        let kinds = [
            ("missing", self.missing.as_slice()),
            ("duplicated", duplicates),
            ("unexpected", &self.unknown),
        ];
        let descriptions =
            kinds.into_iter().filter(|(_, records)| !records.is_empty()).map(|(kind, records)| {
                let listed = records
                    .iter()
                    .take(LISTED_MAX)
                    .map(String::as_str)
                    .collect::<Vec<_>>()
                    .join(", ");
                let ellipsis = if records.len() > LISTED_MAX { ", …" } else { "" };
                format!("{} {kind} ({listed}{ellipsis})", records.len())
            });
        descriptions.collect()
    }
}
