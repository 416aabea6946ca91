//! The methods of [`RunState`] that look up records and partitions by the names of their topics.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::vec::IntoIter;

use super::{PropertyNote, Record, RecordQueries};
use crate::check::RunState;
use tribunal_model::event::{PartitionFacts, is_internal};
use tribunal_model::ids::{BrokerId, PartitionIndex, TopicPartition};
use tribunal_model::internal::named_input;
use tribunal_model::plan::ReaderPlan;
use tribunal_model::time::Instant;
use tribunal_trace::history::{SendStages, Stages};

const NOT_ENABLED: &str = "`Checks::enable_records` must be called before the run starts";

pub(super) const FOUND: u8 = 1;
pub(super) const EMPTY: u8 = 2;
const UNKNOWN_NAME: u8 = 4;
// These flags say what a property has asked about.
pub(super) const SENDS: u8 = 8;
pub(super) const CONSUMPTION: u8 = 16;
pub(super) const REPLICAS: u8 = 32;

/// Summarizes the latest queries, so that a property that saw no record does not count as
/// exercised, and so that one that returns only `false` can be explained.
#[derive(Clone, Debug, Default)]
pub(super) struct QueryLog {
    pub flags: u8,
    pub last_record: Option<usize>,
    /// The number of queries, and of those that only list the sent or the acknowledged records.
    pub queries: u64,
    pub lists: u64,
    /// The reason why the results say nothing about the end of a run.
    pub obstacle: Option<String>,
    /// The notes of all properties so far.
    pub notes: Vec<PropertyNote>,
}

#[derive(Debug, Default)]
pub(super) struct SharedQueryLog(Mutex<QueryLog>);

impl SharedQueryLog {
    pub fn lock(&self) -> MutexGuard<'_, QueryLog> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Clone for SharedQueryLog {
    fn clone(&self) -> Self {
        Self(Mutex::new(self.lock().clone()))
    }
}

/// The records of the run. These methods are available in a property, a custom check and a
/// simulation. Elsewhere, they panic unless `Checks::enable_records` was called.
impl<'a> RunState<'a> {
    /// Returns the records that producers have sent to a topic, in that order.
    pub fn sent(self, topic: &str) -> IntoIter<&'a Record> {
        self.queries().log.lock().lists += 1;
        self.select(topic, self.stages().sent.iter())
    }

    /// Returns the records whose sends have succeeded, in that order. With `acks=0`, a send
    /// succeeds without a response.
    pub fn acknowledged(self, topic: &str) -> IntoIter<&'a Record> {
        self.queries().log.lock().lists += 1;
        self.select(topic, self.stages().acknowledged.iter())
    }

    /// Returns the sent records for which the producer has reported an error. Such a record may
    /// have been stored anyway.
    pub fn failed(self, topic: &str) -> IntoIter<&'a Record> {
        // A topic without failed sends is a meaningful result if anything was sent to the topic.
        _ = self.sent(topic);
        self.note(SENDS);
        self.select(topic, self.stages().failed.iter())
    }

    /// Returns the records that a new `read_committed` consumer would read now, ordered by
    /// partition and offset. A record that was stored twice appears twice.
    ///
    /// During an election, these are the committed records that a replica still has. A property has
    /// no verdict if a partition of its topic has no live replica at the end of the run.
    pub fn stored(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(
            topic,
            self.stages().appended.values().flatten().filter(|record| self.is_visible(record)),
        )
    }

    /// Like [`RunState::stored`], but also returns the records of open and aborted transactions,
    /// and the records that retention or compaction has removed.
    pub fn written(self, topic: &str) -> IntoIter<&'a Record> {
        self.select(
            topic,
            self.stages().appended.values().flatten().filter(|record| self.is_committed(record)),
        )
    }

    /// Returns the records that the polls of consumers have returned, in that order. Share
    /// consumers are not included.
    pub fn received(self, topic: &str) -> IntoIter<&'a Record> {
        self.note(CONSUMPTION);
        self.select(topic, self.stages().received.iter())
    }

    /// Returns the records that simulated consumers have processed, in that order. A reprocessed
    /// record appears again.
    pub fn processed(self, topic: &str) -> IntoIter<&'a Record> {
        self.note(CONSUMPTION);
        self.select(topic, self.stages().processed.iter())
    }

    /// Like [`RunState::processed`], for one group or for one consumer without a group.
    pub fn processed_by(self, topic: &str, group: &str) -> IntoIter<&'a Record> {
        self.note(CONSUMPTION);
        let processed = self.stages().processed.iter();
        self.select(topic, processed.filter(|it| it.reader() == Some(group)))
    }

    pub fn is_acknowledged(self, record: &Record) -> bool {
        self.note_record(record, SENDS);
        let number = self.stages().earlier_sends + record.number();
        self.0.state.history.sends.all().get(number).is_some_and(|send| send.is_acknowledged)
    }

    /// Returns how often a record appears in [`RunState::stored`].
    pub fn times_stored(self, record: &Record) -> usize {
        self.note_record(record, 0);
        self.appends(record).iter().filter(|record| self.is_visible(record)).count()
    }

    /// Returns how often a record appears in [`RunState::processed`], in all groups together.
    pub fn times_processed(self, record: &Record) -> usize {
        self.note_record(record, CONSUMPTION);
        self.send_stages(record).map_or(0, |stages| stages.times_processed)
    }

    /// Returns the number of replicas whose logs contain a record. A broker that is down counts
    /// with the log that it last had.
    pub fn replicas_with(self, record: &Record) -> usize {
        self.note_record(record, REPLICAS);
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
        let (source, offset) = named_input(output.value_bytes()?)?;
        let stages = self.stages();
        let indexes = stages.received_at.get(&offset)?;
        let polled = indexes.iter().filter_map(|index| stages.received.get(*index));
        let mut polled = polled.filter(|input| input.consumer() == Some(output.producer()));
        let sent_at = self.stages().sent.get(output.number())?.at;
        polled.rfind(|input| {
            input.at <= sent_at && source == format!("{}-{}", input.topic(), input.partition())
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
        let mut log = self.queries().log.lock();
        (log.last_record, log.obstacle) = (None, None);
        log.queries = 0;
        log.lists = 0;
        let flags = std::mem::take(&mut log.flags);
        flags & UNKNOWN_NAME != 0 || flags & (FOUND | EMPTY) == EMPTY
    }

    pub(super) fn readers(self) -> impl Iterator<Item = &'a ReaderPlan> {
        self.0.state.tolerances.clients.readers.values()
    }

    pub(super) fn stages(self) -> &'a Stages {
        self.0.state.history.stages.as_deref().expect(NOT_ENABLED)
    }

    pub(super) fn queries(self) -> &'a RecordQueries {
        self.0.records.as_deref().expect(NOT_ENABLED)
    }

    pub(super) fn note(self, flag: u8) {
        let mut log = self.queries().log.lock();
        log.flags |= flag;
        log.queries += 1;
    }

    fn note_record(self, record: &Record, flag: u8) {
        self.note(flag);
        self.queries().log.lock().last_record = Some(record.number());
    }

    /// Notes a topic that does not exist or cannot be read, and returns whether it exists.
    fn note_topic(self, topic: &str) -> bool {
        let names = self.names();
        let exists = names.topics().any(|(_, name)| name == topic);
        let obstacle = if exists {
            let dead = self.dead_partitions().find(|it| names.topic(it.topic) == topic);
            dead.map(|it| format!("{} has no live replica", names.partition(it)))
        } else {
            let known = names.topics().map(|(_, name)| name).filter(|name| !is_internal(name));
            Some(format!(
                "the topic `{topic}` does not exist (the topics are: {})",
                Vec::from_iter(known).join(", ")
            ))
        };
        if obstacle.is_some() {
            self.queries().log.lock().obstacle = obstacle;
        }
        exists
    }

    fn select(
        self,
        topic: &str,
        records: impl Iterator<Item = &'a Record>,
    ) -> IntoIter<&'a Record> {
        let selected: Vec<&Record> =
            records.filter(|record| record.topic() == topic && !record.is_probe()).collect();
        self.note(match (self.note_topic(topic), selected.is_empty()) {
            (false, _) => UNKNOWN_NAME,
            (true, true) => EMPTY,
            (true, false) => FOUND,
        });
        selected.into_iter()
    }

    fn metadata_by_name(self, topic: &str, partition: u32) -> Option<&'a PartitionFacts> {
        let is_match = |it: &TopicPartition| {
            it.partition == PartitionIndex(partition) && self.names().topic(it.topic) == topic
        };
        let metadata =
            self.partitions().filter(is_match).find_map(|partition| self.metadata(partition));
        if metadata.is_none() {
            self.note_topic(topic);
        }
        self.note(if metadata.is_some() { FOUND } else { UNKNOWN_NAME });
        metadata
    }

    pub(super) fn send_stages(self, record: &Record) -> Option<&'a SendStages> {
        self.stages().by_send.get(record.number())
    }

    pub(super) fn appends(self, record: &Record) -> &'a [Record] {
        self.send_stages(record).map_or(&[], |stages| &stages.appends)
    }
}
