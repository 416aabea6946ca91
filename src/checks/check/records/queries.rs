//! The methods of [`RunState`] that look up records and partitions by the names of their topics.

use std::sync::atomic::{AtomicU8, Ordering};
use std::vec::IntoIter;

use super::{Record, RecordHistory, SendHistory};
use crate::check::RunState;
use tribunal_model::event::PartitionFacts;
use tribunal_model::ids::{BrokerId, Offset, PartitionIndex, TopicPartition};
use tribunal_model::time::Instant;

const FOUND: u8 = 1;
const EMPTY: u8 = 2;
const UNKNOWN_NAME: u8 = 4;

/// Summarizes the results of the latest queries, so that a property that saw no record does not
/// count as exercised.
#[derive(Debug, Default)]
pub(super) struct QueryFlags(AtomicU8);

impl Clone for QueryFlags {
    fn clone(&self) -> Self {
        Self::default()
    }
}

/// The records of the run. These methods panic unless
/// [`Checks::enable_records`](crate::check::Checks::enable_records) was called, which is always the
/// case in a custom check, a property or a simulation.
impl<'a> RunState<'a> {
    /// Returns the records that producers have sent to a topic, in that order.
    pub fn sent(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(topic, self.history().sent.iter())
    }

    /// Returns the records whose sends have succeeded, in that order. With `acks=0`, a send
    /// succeeds without a response.
    pub fn acknowledged(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(topic, self.history().acknowledged.iter())
    }

    /// Returns the sent records for which the producer has reported an error. Such a record may
    /// have been stored anyway.
    pub fn failed(self, topic: &str) -> IntoIter<&'a Record> {
        // A topic without failed sends is a meaningful result if anything was sent to the topic.
        _ = self.sent(topic);
        self.select(topic, self.history().failed.iter())
    }

    /// Returns the records that a new `read_committed` consumer would read now, ordered by
    /// partition and offset. A record that was stored twice appears twice.
    pub fn stored(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(
            topic,
            self.history().appended.values().flatten().filter(|record| self.is_visible(record)),
        )
    }

    /// Like [`RunState::stored`], but also returns the records of open and aborted transactions,
    /// and the records that retention or compaction has removed.
    pub fn written(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(
            topic,
            self.history().appended.values().flatten().filter(|record| self.is_committed(record)),
        )
    }

    /// Returns the records that the polls of consumers have returned, in that order. Share
    /// consumers are not included.
    pub fn received(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(topic, self.history().received.iter())
    }

    /// Returns the records that simulated consumers have processed, in that order. A reprocessed
    /// record appears again.
    pub fn processed(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(topic, self.history().processed.iter())
    }

    pub fn is_acknowledged(self, record: &Record) -> bool {
        let number = self.history().earlier_sends + record.number();
        self.0.state.index.sends.all().get(number).is_some_and(|send| send.is_acknowledged)
    }

    /// Returns how often a record appears in [`RunState::stored`].
    pub fn times_stored(self, record: &Record) -> usize {
        self.appends(record).iter().filter(|record| self.is_visible(record)).count()
    }

    /// Returns how often a record appears in [`RunState::processed`], in all groups together.
    pub fn times_processed(self, record: &Record) -> usize {
        self.send_history(record).map_or(0, |history| history.times_processed)
    }

    /// Returns the number of replicas whose logs contain a record. A broker that is down counts
    /// with the log that it last had.
    pub fn replicas_with(self, record: &Record) -> usize {
        let Some(ledger) = self.0.state.ledger.partition(record.partition) else { return 0 };
        let offsets = || self.appends(record).iter().filter_map(|append| append.offset);
        let replicas = ledger.replicas().iter();
        replicas
            .filter(|replica| {
                offsets().any(|offset| {
                    offset >= replica.start && ledger.has_record(replica, offset, record.digest())
                })
            })
            .count()
    }

    /// Returns the record that a simulated consumer was processing when it sent `output`, unless
    /// `output` is a tombstone.
    pub fn input_of(self, output: &Record) -> Option<&'a Record> {
        // Only transactions have an event that links the two records, but every output value ends
        // with the position of its input.
        let value = str::from_utf8(output.value_bytes()?).ok()?;
        let (source, offset) = value.rsplit_once(" record ")?;
        let offset = Some(offset.parse().ok()?);
        let mut polled = self.history().received.iter().filter(|input| {
            input.offset() == offset && input.consumer() == Some(output.producer())
        });
        let sent_at = self.history().sent.get(output.number())?.at;
        polled.rfind(|input| {
            input.at <= sent_at
                && source.ends_with(&format!("from {}-{}", input.topic(), input.partition()))
        })
    }

    /// Returns a partition's leader according to the committed metadata.
    pub fn leader(self, topic: &str, partition: u32) -> Option<BrokerId> {
        self.metadata_by_name(topic, partition)?.leader
    }

    /// Returns a partition's in-sync replicas according to the committed metadata, or `None` if the
    /// partition does not exist yet.
    pub fn isr(self, topic: &str, partition: u32) -> Option<Vec<BrokerId>> {
        Some(self.metadata_by_name(topic, partition)?.isr.iter().collect())
    }

    /// Returns the simulated time from the start of the run until its latest event.
    pub fn elapsed(self) -> std::time::Duration {
        self.0.state.now.since(Instant::ZERO).into()
    }

    /// Returns whether the queries since the previous call named something that does not exist, or
    /// all returned no record.
    #[doc(hidden)]
    pub fn take_is_vacuous(self) -> bool {
        let flags = self.history().flags.0.swap(0, Ordering::Relaxed);
        flags & UNKNOWN_NAME != 0 || flags == EMPTY
    }

    fn history(self) -> &'a RecordHistory {
        self.0
            .records
            .as_deref()
            .expect("`Checks::enable_records` must be called before the run starts")
    }

    fn note(self, flag: u8) {
        self.history().flags.0.fetch_or(flag, Ordering::Relaxed);
    }

    fn select(
        self,
        topic: &str,
        records: impl Iterator<Item = &'a Record>,
    ) -> IntoIter<&'a Record> {
        let selected: Vec<&Record> = records.filter(|record| record.topic() == topic).collect();
        self.note(match () {
            () if !selected.is_empty() => FOUND,
            () if self.names().topics().any(|(_, name)| name == topic) => EMPTY,
            () => UNKNOWN_NAME,
        });
        selected.into_iter()
    }

    fn metadata_by_name(self, topic: &str, partition: u32) -> Option<&'a PartitionFacts> {
        let is_match = |it: &TopicPartition| {
            it.partition == PartitionIndex(partition) && self.names().topic(it.topic) == topic
        };
        let metadata =
            self.partitions().filter(is_match).find_map(|partition| self.metadata(partition));
        self.note(if metadata.is_some() { FOUND } else { UNKNOWN_NAME });
        metadata
    }

    fn send_history(self, record: &Record) -> Option<&'a SendHistory> {
        self.history().histories.get(record.number())
    }

    fn appends(self, record: &Record) -> &'a [Record] {
        self.send_history(record).map_or(&[], |history| &history.appends)
    }

    fn is_committed(self, append: &Record) -> bool {
        let committed = append.offset.and_then(|offset| self.committed(append.partition, offset));
        committed.is_some_and(|committed| {
            Some(committed.epoch) == append.epoch && committed.digest == append.digest()
        })
    }

    fn is_visible(self, append: &Record) -> bool {
        let Some((ledger, offset)) =
            self.0.state.ledger.partition(append.partition).zip(append.offset)
        else {
            return false;
        };
        let is_stable = ledger.transactions.open().all(|(_, first): (_, Offset)| offset < first);
        is_stable && ledger.is_readable(offset) && self.is_committed(append)
    }
}
