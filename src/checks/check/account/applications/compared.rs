//! What applications have made of the records of a topic: `--each`, `--count` and `--expect`.

use std::collections::BTreeMap;

use super::Applications;
use crate::check::account::history::SentContent;
use crate::trace::Names;
use tribunal_model::ids::TopicPartition;

/// How many records a comparison names.
const NAMED: usize = 3;

/// The last value of each key.
pub type Contents = BTreeMap<Vec<u8>, Vec<u8>>;

/// What an application has made of the records of a topic, record by record, in the order in which they were sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Compared {
    /// The records of the first topic.
    pub read: u64,
    /// Those without one in the second topic.
    pub missing: Vec<String>,
    /// Those with more than one there.
    pub repeated: Vec<String>,
    /// Records of the second topic that belong to none of the first.
    pub unknown: Vec<String>,
}

/// The records of a topic, by what tells them from others. They can be compared with those of another cluster.
#[derive(Clone, Debug, Default)]
pub struct TopicRecords(BTreeMap<Vec<u8>, Named>);

/// The records with one name.
#[derive(Clone, Copy, Debug)]
struct Named {
    count: u64,
    /// The place of the first among all that were sent.
    number: u64,
}

impl Applications {
    fn partitions_of(&self, names: &Names, topic: &str) -> impl Iterator<Item = TopicPartition> {
        self.partitions().filter(move |partition| names.topic(partition.topic) == topic)
    }

    #[must_use]
    pub fn records(&self, names: &Names, topic: &str) -> TopicRecords {
        let mut records = BTreeMap::new();
        for sent in self.partitions_of(names, topic).flat_map(|partition| self.stored(partition)) {
            let (name, number) = (sent.name(), sent.number());
            let named: &mut Named = records.entry(name.to_vec()).or_insert(Named { count: 0, number });
            named.count += 1;
            named.number = named.number.min(number);
        }
        TopicRecords(records)
    }

    /// How many records of applications the readers of a topic get.
    #[must_use]
    pub fn count(&self, names: &Names, topic: &str) -> u64 {
        self.partitions_of(names, topic).map(|partition| self.stored(partition).count() as u64).sum()
    }

    /// Whether each record of one topic has become one of another: both have the same key, or the same value where they have no key.
    #[must_use]
    pub fn compare(&self, names: &Names, from: &str, to: &str) -> Compared {
        self.records(names, from).compare(&self.records(names, to))
    }

    /// The last value of each key of a topic. A key whose last record is a tombstone has none.
    #[must_use]
    pub fn contents(&self, names: &Names, topic: &str) -> Contents {
        let mut contents = Contents::new();
        for sent in self.partitions_of(names, topic).flat_map(|partition| self.stored(partition)) {
            let Some(key) = sent.key().map(<[u8]>::to_vec) else { continue };
            match &sent.record.value {
                Some(value) => drop(contents.insert(key, value.to_vec())),
                None => drop(contents.remove(&key)),
            }
        }
        contents
    }

    /// How many records of a topic have no key.
    #[must_use]
    pub fn without_key(&self, names: &Names, topic: &str) -> usize {
        let sent = self.partitions_of(names, topic).flat_map(|partition| self.stored(partition));
        sent.filter(|sent: &&SentContent| sent.key().is_none()).count()
    }
}

impl TopicRecords {
    /// As [`Applications::compare`].
    #[must_use]
    pub fn compare(&self, Self(written): &Self) -> Compared {
        let Self(read) = self;
        let mut compared = Compared { read: read.values().map(|named| named.count).sum(), ..Compared::default() };
        let repeat = |name: &[u8], times: u64| {
            std::iter::repeat_n(String::from_utf8_lossy(name).into_owned(), usize::try_from(times).unwrap_or(usize::MAX))
        };
        for (name, record) in in_order(read.iter()) {
            let found = written.get(name).map_or(0, |found| found.count);
            compared.missing.extend(repeat(name, record.count.saturating_sub(found)));
            compared.repeated.extend(repeat(name, found.saturating_sub(record.count)));
        }
        let unknown = in_order(written.iter().filter(|(name, _)| !read.contains_key(*name)));
        compared.unknown = unknown.into_iter().flat_map(|(name, record)| repeat(name, record.count)).collect();
        compared
    }
}

fn in_order<'a>(records: impl Iterator<Item = (&'a Vec<u8>, &'a Named)>) -> Vec<(&'a Vec<u8>, &'a Named)> {
    let mut records: Vec<_> = records.collect();
    records.sort_by_key(|(_, record)| record.number);
    records
}

impl Compared {
    /// Whether each record has become exactly one, or at least one if it `may_repeat`.
    #[must_use]
    pub fn is_one_each(&self, may_repeat: bool) -> bool {
        self.missing.is_empty() && self.unknown.is_empty() && (may_repeat || self.repeated.is_empty())
    }

    /// What differs, with the first of each kind. `may_repeat`: a second result is no difference.
    #[must_use]
    pub fn differences(&self, may_repeat: bool) -> Vec<String> {
        let repeated = if may_repeat { &[][..] } else { self.repeated.as_slice() };
        let kinds = [("missing", self.missing.as_slice()), ("there again", repeated), ("of no such record", &self.unknown)];
        let named = kinds.into_iter().filter(|(_, records)| !records.is_empty()).map(|(kind, records)| {
            let shown = records.iter().take(NAMED).map(String::as_str).collect::<Vec<_>>().join(", ");
            let more = if records.len() > NAMED { ", …" } else { "" };
            format!("{} {kind} ({shown}{more})", records.len())
        });
        named.collect()
    }
}
