//! Converts the records and consumers of a live session to scenario keys.

use crate::scenario::file::{
    ConsumerEntry, HeaderEntry, Position, ProcessingTable, SendEntry, Time, config,
};
use crate::time::Duration;

/// A record to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct RecordOptions {
    pub key: Option<String>,
    /// The record value, or `None` for a tombstone.
    pub value: Option<String>,
    /// The target partition, or `None` to let the partitioner choose.
    pub partition: Option<u32>,
    /// The record headers, in order.
    pub headers: Vec<(String, String)>,
}

/// The settings of a consumer to start.
#[derive(Clone, Debug, Default, PartialEq)]
#[doc(hidden)]
pub struct ConsumerOptions {
    /// The consumer group to join when subscribing to the topic, or `None` to assign partitions
    /// manually.
    pub group: Option<String>,
    pub topic: String,
    /// The partitions to assign if the consumer has no group.
    pub partitions: Vec<u32>,
    /// The start position, or `None` to use `auto.offset.reset`.
    pub from: Option<Position>,
    /// The consumer's Kafka configuration.
    pub config: Vec<(String, String)>,
    /// Whether the application takes 1 ms to process each record. This processing time allows the
    /// session to stop the consumer between two records.
    pub is_slow: bool,
}

/// The settings of a share consumer to start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[doc(hidden)]
pub struct ShareConsumerOptions {
    pub group: String,
    pub topic: String,
    /// The key or value of the records that the application releases instead of accepting them.
    pub fails_on: Option<String>,
}

impl ShareConsumerOptions {
    #[must_use]
    pub fn new(group: &str, topic: &str) -> Self {
        Self { group: group.to_owned(), topic: topic.to_owned(), fails_on: None }
    }

    pub(super) fn to_entry(&self) -> ConsumerEntry {
        let fails_on =
            |text| ProcessingTable { fails_on: Some(text), ..ProcessingTable::default() };
        ConsumerEntry {
            share_group: Some(self.group.clone()),
            topics: Some(vec![self.topic.clone()]),
            processing: self.fails_on.clone().map(fails_on),
            config: config([("share.acknowledgement.mode", "explicit")]),
            ..ConsumerEntry::default()
        }
    }
}

impl RecordOptions {
    pub(super) fn to_entry(&self) -> SendEntry {
        let Self { key, value, partition, headers } = self.clone();
        let headers =
            headers.into_iter().map(|(key, value)| HeaderEntry { key, value: Some(value) });
        SendEntry { key, value, partition, headers: headers.collect(), ..SendEntry::default() }
    }
}

impl ConsumerOptions {
    pub(super) fn to_entry(&self) -> ConsumerEntry {
        let partitions = self.partitions.iter().map(|number| format!("{}-{number}", self.topic));
        let per_record = Some(Time(Duration::from_millis(1)));
        ConsumerEntry {
            group: self.group.clone(),
            topics: self.group.is_some().then(|| vec![self.topic.clone()]),
            assign: self.group.is_none().then(|| partitions.collect()),
            from: self.from.clone(),
            processing: self
                .is_slow
                .then(|| ProcessingTable { per_record, ..ProcessingTable::default() }),
            config: config(self.config.iter().cloned()),
            ..ConsumerEntry::default()
        }
    }
}
