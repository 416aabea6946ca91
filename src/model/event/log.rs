//! Events that concern a replica's log.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use bytes::Bytes;

use super::Names;
use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::text::{NamedDisplay, TextContext, counted, records, records_below};
use crate::ids::{
    BrokerId, Digest, LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, TopicPartition,
};
use crate::time::Timestamp;

facts! {
    /// Operations on a replica's log.
    "log" LogFact |event, ctx| {
        /// A leader appended a batch to its log.
        [200] RecordsAppended { partition: TopicPartition, batch: Arc<BatchFacts> }
            Change "appends {offsets} to {partition} {details}"
            (offsets = records(batch.base, batch.last), details = batch_text(batch, *partition, ctx))
            key_event(is_data(partition))
            protocol_step(*partition)
        /// A follower appended a fetched batch to its log.
        [201] RecordsReplicated { partition: TopicPartition, from: BrokerId, batch: Arc<BatchFacts> }
            Change "replicates {offsets} of {partition} from {from} {details}"
            (offsets = records(batch.base, batch.last), details = batch_text(batch, *partition, ctx))
            key_event(is_data(partition))
            protocol_step(*partition)
        /// A replica truncated its log, removing the offsets from `to` (inclusive) to `from`
        /// (exclusive).
        [202] LogTruncated { partition: TopicPartition, from: Offset, to: Offset, why: TruncationReason }
            Cut "truncates {partition} to offset {to} (LEO was {from}) {why}"
            protocol_step(*partition)
        /// A replica flushed its log. All offsets below `to` are on disk and will survive a power
        /// failure.
        [203] LogFlushed { partition: TopicPartition, to: Offset }
            Change "flushes {partition} to disk below offset {to}"
            key_event(false)
        /// A replica's log start offset advanced.
        [204] LogStartAdvanced { partition: TopicPartition, old: Offset, new: Offset }
            Change "advances the log start offset of {partition} from {old} to {new}"
            key_event(is_data(partition))
        /// A replica rolled a new log segment, which starts at offset `base`.
        [205] SegmentRolled { partition: TopicPartition, base: Offset }
            Change "rolls a new segment of {partition} at offset {base}"
            key_event(false)
        /// A restarted replica loaded its log from disk.
        [206] LogRecovered { recovery: Arc<RecoveryFacts> }
            Back "recovers {recovery}"
            key_event(is_data(&recovery.partition))
        /// A replica recorded an epoch's start offset in its leader epoch cache.
        [207] EpochStarted { partition: TopicPartition, epoch: LeaderEpoch, start: Offset }
            Change "records that {epoch} of {partition} starts at offset {start}"
            key_event(false)
        /// A broker wrote its high watermark checkpoint.
        [208] HighWatermarksCheckpointed { partitions: u32 }
            Change "checkpoints {marks}" (marks = counted(*partitions, "high watermark"))
            key_event(false)
        /// A broker blocked writes to a log because an update to the log's files failed partway
        /// through. The log accepts no appends until the broker restarts (KAFKA-10778).
        [209] LogFenced { partition: TopicPartition, end: Offset, why: Arc<String> }
            Fault "fences its log of {partition} at offset {end}: {why}" (why = ctx.names.message(why))
        /// A replica's log files are damaged beyond recovery. The broker leaves the files untouched
        /// and takes the replica offline.
        [210] LogRefused { partition: TopicPartition, why: Arc<String> }
            Fault "cannot load its log of {partition}: {why}" (why = ctx.names.message(why))
        /// A log directory failed, and the replicas in that directory went offline.
        [211] LogDirectoryFailed { directory: u8, why: Arc<String> }
            Fault "takes log directory {directory} offline: {why}" (why = ctx.names.message(why))
        /// A broker wrote its recovery point checkpoint, which records how far each log has been
        /// flushed to disk.
        [212] RecoveryPointsCheckpointed { partitions: u32 }
            Change "checkpoints {points}" (points = counted(*partitions, "recovery point"))
            key_event(false)
        /// A broker wrote its log start offset checkpoint.
        [213] LogStartsCheckpointed { partitions: u32 }
            Change "checkpoints {starts}" (starts = counted(*partitions, "log start offset"))
            key_event(false)
        /// A replica rebuilt the indexes of the segment at offset `base` from the segment's
        /// batches.
        [214] IndexesRebuilt { partition: TopicPartition, base: Offset }
            Back "rebuilds the indexes of the {partition} segment at offset {base}"
            key_event(false)
        /// A replica's log was deleted because the topic was deleted or the partition was
        /// reassigned.
        [215] LogDeleted { partition: TopicPartition }
            Cut "deletes its log of {partition}"
        /// A replica looked up an offset twice, once with a segment's index and once with a scan,
        /// so that a check can compare the results.
        [216] IndexProbed { probe: Arc<IndexProbe> }
            Change "looks up offset {offset} of {partition} by index and by scan"
            (offset = probe.offset, partition = ctx.names.partition(probe.partition))
            key_event(false)
        /// A replica created an empty log because its disk had no log for the partition.
        [217] LogCreated { partition: TopicPartition }
            Change "creates an empty log for {partition}"
            key_event(false)
        /// A replica deleted a segment to enforce the retention policy.
        [218] SegmentDeleted { segment: Arc<RetentionFacts> }
            Cut "deletes a segment of {partition} ({offsets}): {why}"
            (
                partition = ctx.names.partition(segment.partition),
                offsets = records_below(segment.base, segment.end),
                why = segment.why.text(),
            )
            protocol_step(segment.partition)
        /// The log cleaner started compacting a log. The offsets from `first_dirty` (inclusive) to
        /// `end` (exclusive) have not been compacted yet.
        [219] CleaningStarted { partition: TopicPartition, first_dirty: Offset, end: Offset }
            Change "starts compacting {partition} (dirty range: {dirty})" (dirty = records_below(*first_dirty, *end))
            key_event(false)
        /// The log cleaner replaced adjacent segments with a single segment that omits superseded
        /// records.
        [220] SegmentCleaned { cleaned: Arc<CleanedFacts> }
            Cut "compacts {cleaned}"
            protocol_step(cleaned.partition)
        /// The log cleaner finished compacting a log below offset `end`.
        [221] CleaningFinished { partition: TopicPartition, end: Offset, bytes_before: u64, bytes_after: u64 }
            Change "finishes compacting {partition} below offset {end}, from {bytes_before} to {bytes_after} bytes"
        /// The log cleaner failed to compact a log and will skip that log until the broker
        /// restarts.
        [222] CleaningFailed { partition: TopicPartition, why: Arc<String> }
            Refused "cannot compact {partition}: {why}" (why = ctx.names.message(why))
        /// A broker wrote its cleaner offset checkpoint, which records how far each log has been
        /// compacted.
        [223] CleanerCheckpointed { partitions: u32 }
            Change "checkpoints {offsets}" (offsets = counted(*partitions, "cleaner offset"))
            key_event(false)
        /// A restarted broker found an interrupted swap of cleaned segments and either completed or
        /// reverted the swap.
        [224] SwapRecovered { partition: TopicPartition, base: Offset, was_completed: bool }
            Change "{how} an interrupted segment swap at offset {base} of {partition}"
            (how = if *was_completed { "completes" } else { "reverts" })
        /// A leader received a duplicate batch from an idempotent producer and responded with the
        /// offsets of the original batch.
        [225] BatchRecognised { partition: TopicPartition, base: Offset, last: Offset, producer: ProducerId }
            Refused "detects a duplicate of the batch at {stored} of {partition}" (stored = records(*base, *last))
        /// A replica expired the state of idempotent producers that had written nothing for
        /// `producer.id.expiration.ms`.
        [226] ProducersForgotten { partition: TopicPartition, producers: u32 }
            Change "expires the state of {count} in {partition}" (count = counted(*producers, "idle producer"))
            key_event(false)
        /// A leader appended the first record of a transaction. Consumers that use `read_committed`
        /// cannot read that record or any later record until the transaction ends.
        [227] TransactionBegan { partition: TopicPartition, producer: ProducerId, epoch: ProducerEpoch, first: Offset }
            Change "opens a transaction for producer {producer} (epoch {epoch}) at offset {first} of {partition}"
        /// A leader appended the marker that ends a transaction. `first` is the offset of the
        /// transaction's first record in the partition.
        [228] TransactionEnded { partition: TopicPartition, producer: ProducerId, epoch: ProducerEpoch, first: Option<Offset>, marker: Offset, is_committed: bool }
            Change "appends {how} marker for producer {producer} at offset {marker} of {partition}"
            (how = if *is_committed { "a commit" } else { "an abort" })
    }
}

/// Returns whether the partition holds data rather than cluster metadata. Changes to the metadata
/// log are not key events, because every cluster change has a separate event.
fn is_data(partition: &TopicPartition) -> bool {
    *partition != TopicPartition::METADATA
}

fn batch_text(batch: &BatchFacts, partition: TopicPartition, ctx: TextContext<'_>) -> String {
    let keys = ctx.keys(partition, batch.records.iter().map(|record| record.key.as_ref()));
    format!("in epoch {} ({keys})", batch.leader_epoch.0)
}

/// The properties of a record batch that are needed by checks and views.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchFacts {
    /// The offset of the first record in the batch.
    pub base: Offset,
    /// The offset of the last record in the batch.
    pub last: Offset,
    /// The epoch of the leader that wrote the batch.
    pub leader_epoch: LeaderEpoch,
    /// The CRC32C checksum of the batch body.
    pub crc: u32,
    /// The size of the batch on disk, in bytes.
    pub size: u32,
    /// The producer fields, if an idempotent producer wrote the batch.
    pub producer: Option<ProducerFacts>,
    /// The records, in offset order.
    pub records: Vec<RecordFacts>,
}

record_fields!(BatchFacts { base, last, leader_epoch, crc, size, producer, records });

/// The producer fields of a batch (KIP-98).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerFacts {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
    /// The sequence number of the first record in the batch.
    pub base_sequence: Sequence,
}

record_fields!(ProducerFacts { id, epoch, base_sequence });

/// One record in a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordFacts {
    pub offset: Offset,
    /// The timestamp stored in the log, which is either `CreateTime` or `LogAppendTime`.
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    /// Whether the record is a tombstone. A tombstone has no value and causes compaction to remove
    /// its key.
    pub is_tombstone: bool,
    /// A digest of the key and the value.
    pub digest: Digest,
}

record_fields!(RecordFacts { offset, timestamp, key, is_tombstone, digest });

/// The state of a log after a restarted replica has loaded it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryFacts {
    pub partition: TopicPartition,
    /// The log start offset.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The high watermark, as restored from the checkpoint.
    pub high_watermark: Offset,
    /// Whether the last shutdown was clean, so that no segment had to be scanned.
    pub was_clean: bool,
    /// The size in bytes of the incomplete batch that recovery removed from the end of the log.
    pub torn_bytes: u64,
    /// The leader epoch cache, which lists each epoch with its start offset.
    pub epochs: Vec<(LeaderEpoch, Offset)>,
    /// Every batch in the log.
    pub batches: Vec<Arc<BatchFacts>>,
}

record_fields!(RecoveryFacts {
    partition,
    start,
    end,
    high_watermark,
    was_clean,
    torn_bytes,
    epochs,
    batches
});

impl NamedDisplay for RecoveryFacts {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { start, end, high_watermark, .. } = self;
        let (partition, offsets) = (names.partition(self.partition), records_below(*start, *end));
        let shutdown_text =
            if self.was_clean { "after a clean shutdown" } else { "by scanning its log" };
        let torn = if self.torn_bytes > 0 {
            format!(", {} removed", counted(self.torn_bytes, "torn byte"))
        } else {
            String::new()
        };
        write!(f, "{partition} {shutdown_text} ({offsets}, checkpointed HW {high_watermark}{torn})")
    }
}

/// The results of an index lookup and of the equivalent scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexProbe {
    pub partition: TopicPartition,
    /// The segment's base offset.
    pub base: Offset,
    /// The offset that was looked up.
    pub offset: Offset,
    /// The timestamp that was looked up, if the lookup was by timestamp rather than by offset.
    pub timestamp: Option<Timestamp>,
    /// The base offset of the batch found with the index.
    pub indexed: Option<Offset>,
    /// The base offset of the batch found by the scan.
    pub scanned: Option<Offset>,
}

record_fields!(IndexProbe { partition, base, offset, timestamp, indexed, scanned });

impl RecoveryFacts {
    /// Returns the recovery result for an empty log.
    #[must_use]
    pub fn empty(partition: TopicPartition) -> Self {
        Self {
            partition,
            start: Offset::ZERO,
            end: Offset::ZERO,
            high_watermark: Offset::ZERO,
            was_clean: false,
            torn_bytes: 0,
            epochs: Vec::new(),
            batches: Vec::new(),
        }
    }
}

/// The reason why retention deletes a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetentionReason {
    /// The segment's largest timestamp is older than `retention.ms`.
    Time,
    /// The log would still hold at least `retention.bytes` without the segment.
    Size,
    /// The entire segment is below the log start offset.
    BelowLogStart,
}

tagged_enum!(RetentionReason {
    0 Time "older than retention.ms",
    1 Size "the log exceeds retention.bytes",
    2 BelowLogStart "below the log start offset",
});

/// A segment that retention deleted, together with the values that led to the decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetentionFacts {
    pub partition: TopicPartition,
    /// The segment's base offset (inclusive).
    pub base: Offset,
    /// The segment's end offset (exclusive).
    pub end: Offset,
    /// The segment's size in bytes.
    pub size: u64,
    /// The segment's largest timestamp, or the file's modification time if no record has a
    /// timestamp.
    pub largest_timestamp: Timestamp,
    /// The broker's wall-clock time.
    pub wall: Timestamp,
    /// The size of the whole log before the deletion, in bytes.
    pub log_size: u64,
    pub high_watermark: Offset,
    pub why: RetentionReason,
}

record_fields!(RetentionFacts {
    partition,
    base,
    end,
    size,
    largest_timestamp,
    wall,
    log_size,
    high_watermark,
    why
});

/// The reason why the log cleaner removes a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleaningReason {
    /// A newer record has the same key.
    Superseded,
    /// The record is a tombstone past its delete horizon, or the marker of a transaction that has
    /// no remaining records.
    Tombstone,
    /// A compacted log cannot keep a record without a key.
    Keyless,
    /// The record belongs to an aborted transaction.
    Aborted,
}

tagged_enum!(CleaningReason { 0 Superseded, 1 Tombstone, 2 Keyless, 3 Aborted });

/// A cleaned segment, which replaced a group of adjacent segments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CleanedFacts {
    pub partition: TopicPartition,
    /// The base offset of the replaced segments (inclusive).
    pub base: Offset,
    /// The end offset of the replaced segments (exclusive).
    pub end: Offset,
    /// The broker's wall-clock time.
    pub wall: Timestamp,
    /// The number of records kept.
    pub kept: u32,
    /// The records that were removed, in offset order.
    pub dropped: Vec<(Offset, CleaningReason)>,
    /// The delete horizons that were set in this pass, each with the base offset of its batch
    /// (KIP-534).
    pub horizons: Vec<(Offset, Timestamp)>,
    pub bytes_before: u64,
    pub bytes_after: u64,
}

record_fields!(CleanedFacts {
    partition,
    base,
    end,
    wall,
    kept,
    dropped,
    horizons,
    bytes_before,
    bytes_after
});

impl NamedDisplay for CleanedFacts {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { base, end, kept, .. } = self;
        let (partition, dropped) = (names.partition(self.partition), self.dropped.len());
        let offsets = records_below(*base, *end);
        write!(f, "{offsets} of {partition}: {kept} kept, {dropped} removed")
    }
}

/// The reason why a log was truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TruncationReason {
    /// The follower's log diverges from the leader's log at the truncation offset (KIP-101,
    /// KIP-279, KIP-595).
    DivergingEpoch,
    /// A new follower truncated its log to its own high watermark, as Kafka did before KIP-101.
    HighWatermark,
    /// The leader's log starts after the end of the follower's log, so the follower restarts its
    /// log at the leader's log start offset.
    BehindLogStart,
}

tagged_enum!(TruncationReason {
    0 DivergingEpoch "to match the leader",
    1 HighWatermark "to match its own HW, as before KIP-101",
    2 BehindLogStart "because the leader's log starts later",
});
