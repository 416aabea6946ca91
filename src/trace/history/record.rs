//! A record as a property sees it.

use std::fmt;
use std::sync::Arc;

use tribunal_model::event::{GroupId, SentRecord};
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, Step, TopicPartition};
use tribunal_model::plan::PROBE_KEY;
use tribunal_model::time::{Instant, Timestamp};

/// One call of a producer's `send`.
#[derive(Debug)]
pub(super) struct SendCall {
    pub(super) number: usize,
    pub(super) producer: String,
    pub(super) topic: String,
    pub(super) content: Arc<SentRecord>,
}

/// A record at one of four stages: sent, acknowledged, stored or processed.
///
/// [`Record::number`] identifies the send that created the record, so it is the same at every stage
/// and in every duplicate.
#[derive(Clone)]
pub struct Record {
    pub(super) send: Arc<SendCall>,
    #[doc(hidden)]
    pub partition: TopicPartition,
    #[doc(hidden)]
    pub offset: Option<Offset>,
    #[doc(hidden)]
    pub epoch: Option<LeaderEpoch>,
    #[doc(hidden)]
    pub at: Instant,
    #[doc(hidden)]
    pub step: Step,
    pub(super) timestamp: Timestamp,
    pub(super) consumer: Option<Arc<str>>,
    pub(super) group: Option<GroupId>,
}

impl Record {
    /// Returns a number that identifies the send. A later send has a higher number.
    pub fn number(&self) -> usize {
        self.send.number
    }

    /// Returns the key as text, or an empty string if the record has no key.
    ///
    /// # Panics
    ///
    /// Panics if the key is not UTF-8. Use [`Record::key_bytes`] for such keys.
    #[track_caller]
    pub fn key(&self) -> &str {
        str::from_utf8(self.key_bytes().unwrap_or_default())
            .expect("the key is not UTF-8, so use `key_bytes`")
    }

    /// Returns the value as text, or an empty string for a tombstone.
    ///
    /// # Panics
    ///
    /// Panics if the value is not UTF-8. Use [`Record::value_bytes`] for such values.
    #[track_caller]
    pub fn value(&self) -> &str {
        str::from_utf8(self.value_bytes().unwrap_or_default())
            .expect("the value is not UTF-8, so use `value_bytes`")
    }

    pub fn key_bytes(&self) -> Option<&[u8]> {
        self.send.content.key.as_deref()
    }

    /// Returns the value, or `None` for a tombstone.
    pub fn value_bytes(&self) -> Option<&[u8]> {
        self.send.content.value.as_deref()
    }

    /// Returns the name of the client that sent the record.
    pub fn producer(&self) -> &str {
        &self.send.producer
    }

    pub fn topic(&self) -> &str {
        &self.send.topic
    }

    pub fn partition(&self) -> u32 {
        self.partition.partition.0
    }

    /// Returns the offset, or `None` at a stage at which the producer does not know it.
    pub fn offset(&self) -> Option<u64> {
        self.offset.map(|offset| offset.0)
    }

    /// Returns the simulated time from the start of the run until the record reached this stage.
    pub fn time(&self) -> std::time::Duration {
        self.at.since(Instant::ZERO).into()
    }

    /// Returns the record's timestamp in milliseconds since the start of the run. A wrong clock can
    /// make it negative. From the log onward, `LogAppendTime` replaces the producer's timestamp.
    pub fn timestamp(&self) -> i64 {
        self.timestamp.0.saturating_sub(Timestamp::RUN_START.0)
    }

    /// Returns the name of the consumer, if this is a received or processed record.
    pub fn consumer(&self) -> Option<&str> {
        self.consumer.as_deref()
    }

    /// Returns the consumer's group, if this is a record that a group member received or processed.
    pub fn group(&self) -> Option<&str> {
        self.group.as_ref().map(|group| group.as_str())
    }

    /// Returns the group, or the name of a consumer without a group.
    #[doc(hidden)]
    pub fn reader(&self) -> Option<&str> {
        self.group().or(self.consumer())
    }

    #[doc(hidden)]
    pub fn is_probe(&self) -> bool {
        self.key_bytes() == Some(PROBE_KEY.as_bytes())
    }

    #[doc(hidden)]
    pub fn digest(&self) -> Digest {
        self.send.content.digest
    }
}

impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [key, value] = [self.key_bytes(), self.value_bytes()]
            .map(|bytes| String::from_utf8_lossy(bytes.unwrap_or_default()));
        write!(
            f,
            "send {} of {} (key {key:?}, value {value:?}) in {}-{}",
            self.number(),
            self.producer(),
            self.topic(),
            self.partition()
        )?;
        self.offset.map_or(Ok(()), |offset| write!(f, " at offset {offset}"))
    }
}
