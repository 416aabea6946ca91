//! Reading from a replica, and fencing of readers with another leader epoch.
//!
//! Invariant: a consumer never sees an offset at or above the high watermark. A reader whose log diverges from this one gets the
//! point of divergence instead of batches. With `epoch-fencing = off` no epochs are compared, neither here nor in the reader's
//! log.
//!
//! Source: KIP-101, KIP-207, KIP-279, KIP-320, KIP-392, KIP-595; Kafka's `Partition.fetchRecords`, `fetchOffsetForTimestamp`,
//! `lastOffsetForLeaderEpoch`, `checkCurrentLeaderEpoch`. Called by: `broker/fetch`, `broker/list_offsets`,
//! `broker/offset_for_leader_epoch`.

use std::cmp::Ordering;

use bytes::Bytes;

use super::leader::Leader;
use super::partition::{Partition, Role};
use tribunal_model::config::Truncation;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ReplicaFact;
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, ProducerId};
use tribunal_model::protocol::{DivergingEpoch, FetchPartition, OffsetSpec};
use tribunal_model::record::BatchHeader;
use tribunal_model::time::Timestamp;

/// The kind of reader, which decides from which replica and how far it may read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// From the leader, up to the high watermark.
    ///
    /// Kafka differs: a consumer without a rack may also read from a follower there. Only clients that do not know leader epochs
    /// ever do.
    Consumer,
    /// From any replica, up to the high watermark as it knows it (KIP-392).
    ConsumerWithRack,
    /// From the leader, up to the log end.
    Replica,
}

/// The result of a read.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Found {
    /// Whole batches in offset order.
    pub batches: Vec<Bytes>,
    /// The high watermark at the time of the read, before this fetch counts as an acknowledgement.
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
    /// Where the reader's log diverges from this one.
    pub diverging: Option<DivergingEpoch>,
    /// The replica to read from instead.
    pub preferred: Option<BrokerId>,
    /// With `read_committed`: the aborted transactions among the batches.
    pub aborted: Vec<(ProducerId, Offset)>,
}

/// An offset found by ListOffsets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Listed {
    /// The offset; `None` if no record is as new as the timestamp.
    pub offset: Option<Offset>,
    /// The timestamp of the record found by timestamp.
    pub timestamp: Option<Timestamp>,
    /// The epoch of the record, or of the end.
    pub epoch: Option<LeaderEpoch>,
}

impl Partition {
    /// The leader state, if this replica leads in `leader_epoch`, the epoch that the client knows.
    ///
    /// Errors: FENCED_LEADER_EPOCH for an older epoch, UNKNOWN_LEADER_EPOCH for a newer one (KIP-320), unless `epoch-fencing =
    /// off`; NOT_LEADER_OR_FOLLOWER; KAFKA_STORAGE_ERROR.
    pub fn leading(&self, leader_epoch: Option<LeaderEpoch>) -> Result<&Leader, ErrorCode> {
        self.check_epoch(leader_epoch)?;
        match &self.role {
            Role::Leader(leader) => Ok(leader),
            Role::Follower(_) | Role::Idle | Role::Offline => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Whether this replica may serve the reader. Errors: as [`Partition::leading`].
    pub fn check_reader(&self, leader_epoch: Option<LeaderEpoch>, reader: Reader) -> Result<(), ErrorCode> {
        match reader {
            Reader::Consumer | Reader::Replica => self.leading(leader_epoch).map(|_| ()),
            Reader::ConsumerWithRack => self.check_epoch(leader_epoch),
        }
    }

    fn check_epoch(&self, leader_epoch: Option<LeaderEpoch>) -> Result<(), ErrorCode> {
        let epoch = match (&self.role, self.epoch) {
            (Role::Offline, _) => return Err(ErrorCode::KafkaStorageError),
            // Not UNKNOWN_TOPIC_OR_PARTITION: the client should refresh its metadata and find the leader, as after a move of the
            // partition.
            (Role::Idle, _) | (_, None) => return Err(ErrorCode::NotLeaderOrFollower),
            (Role::Leader(_) | Role::Follower(_), Some(epoch)) => epoch,
        };
        // A client without an epoch is accepted: it is older than KIP-320, or has no metadata with epochs.
        let leader_epoch = leader_epoch.filter(|_| self.setup.is_fencing());
        match leader_epoch.map_or(Ordering::Equal, |leader_epoch| leader_epoch.cmp(&epoch)) {
            // The client has outdated metadata and has to refresh it.
            Ordering::Less => Err(ErrorCode::FencedLeaderEpoch),
            // This broker has outdated metadata. The client retries until the broker has read the newer epoch.
            Ordering::Greater => Err(ErrorCode::UnknownLeaderEpoch),
            Ordering::Equal => Ok(()),
        }
    }

    /// The offset (exclusive) up to which this reader may read.
    #[must_use]
    pub fn readable_end(&self, reader: Reader) -> Offset {
        match reader {
            Reader::Consumer | Reader::ConsumerWithRack => self.high_watermark,
            Reader::Replica => self.log.end_offset(),
        }
    }

    /// The end of the committed transactions: how far a consumer with `read_committed` may read.
    #[must_use]
    pub fn last_stable_offset(&self) -> Offset {
        self.log.last_stable_offset(self.high_watermark)
    }

    /// Tells where an open transaction holds back readers, when that has changed.
    pub(super) fn tell_stable_offset(&mut self, cx: &mut Context<'_>) {
        let stable = self.last_stable_offset();
        if self.is_leader() && stable != self.high_watermark && self.held_at != Some(stable) {
            self.held_at = Some(stable);
            cx.emit(ReplicaFact::StableOffsetHeld { partition: self.partition(), offset: stable });
        }
    }

    /// As [`Partition::read`], up to the last stable offset, with the aborted transactions in what was read.
    ///
    /// Source: KIP-98; `UnifiedLog.read` with `FetchIsolation.TXN_COMMITTED`.
    pub fn read_committed(
        &self,
        item: &FetchPartition,
        reader: Reader,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<Found, ErrorCode> {
        let found = self.read_below(self.last_stable_offset(), item, reader, max_bytes, cx)?;
        let last = found.batches.last().and_then(|batch| BatchHeader::parse(batch).ok()).map(|header| header.last_offset());
        let aborted = last.map(|last| self.log.aborted_transactions(item.fetch_offset, last.next())).unwrap_or_default();
        let wrong = crate::log::misreported(&found.batches, &aborted);
        assert_eq!(wrong, None, "the aborted transactions of a fetch answer are those that the log's markers abort");
        Ok(Found { aborted, ..found })
    }

    // ANCHOR: read
    /// Reads batches from `item.fetch_offset` on, at most `max_bytes`, but at least one whole batch.
    ///
    /// Errors: as [`Partition::check_reader`]; OFFSET_OUT_OF_RANGE outside the log; KAFKA_STORAGE_ERROR.
    pub fn read(&self, item: &FetchPartition, reader: Reader, max_bytes: u32, cx: &mut Context<'_>) -> Result<Found, ErrorCode> {
        self.read_below(self.readable_end(reader), item, reader, max_bytes, cx)
    }

    fn read_below(
        &self,
        end: Offset,
        item: &FetchPartition,
        reader: Reader,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<Found, ErrorCode> {
        self.check_reader(item.current_leader_epoch, reader)?;
        let found = Found { high_watermark: self.high_watermark, log_start_offset: self.log.start_offset(), ..Found::default() };
        let (from, log_end) = (item.fetch_offset, self.log.end_offset());
        // Before the epochs are compared: a position of divergence below the log start offset would be of no use to the reader
        // (KAFKA-12996).
        if from < found.log_start_offset {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        // Before the check of the log end: a reader whose log is longer has diverged, and has to learn where.
        if let Some(leader_epoch) = item.last_fetched_epoch.filter(|_| self.setup.is_fencing()) {
            let shared = self.shared_epoch(leader_epoch).ok_or(ErrorCode::OffsetOutOfRange)?;
            // The reader has records of an epoch that this log lacks, or more records of the shared epoch than this log has.
            if shared.epoch < leader_epoch || shared.end_offset < from {
                return Ok(Found { diverging: Some(shared), ..found });
            }
        }
        if from > log_end {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        // The reader may be ahead of the high watermark without an error: it has read from another replica or from the former
        // leader, whose high watermark was higher (KIP-392). It waits, and keeps its position.
        if from >= end {
            return Ok(found);
        }
        Ok(Found { batches: self.log.read(from, end, max_bytes, cx)?, ..found })
    }
    // ANCHOR_END: read

    /// Finds an offset by timestamp or position, for a consumer or a replica.
    ///
    /// Errors: as [`Partition::leading`]; OFFSET_NOT_AVAILABLE while the high watermark of a new leader is below the start of its
    /// epoch: an answer could be lower than what others have already read (KIP-207).
    pub fn list_offset(
        &self,
        leader_epoch: Option<LeaderEpoch>,
        spec: OffsetSpec,
        cx: &mut Context<'_>,
    ) -> Result<Listed, ErrorCode> {
        let is_lagging = self.leading(leader_epoch)?.epoch_start > self.high_watermark;
        match spec {
            // The log start offset needs no high watermark: the deletion that advanced it was of committed records.
            OffsetSpec::Earliest => {
                let start = self.log.start_offset();
                Ok(Listed { offset: Some(start), timestamp: None, epoch: self.log.epochs().epoch_at(start) })
            }
            OffsetSpec::LogEnd => {
                Ok(Listed { offset: Some(self.log.end_offset()), timestamp: None, epoch: self.log.latest_epoch() })
            }
            OffsetSpec::Latest | OffsetSpec::LastStable if is_lagging => Err(ErrorCode::OffsetNotAvailable),
            OffsetSpec::LastStable => Ok(Listed { offset: Some(self.last_stable_offset()), timestamp: None, epoch: self.epoch }),
            OffsetSpec::Latest => Ok(Listed { offset: Some(self.high_watermark), timestamp: None, epoch: self.epoch }),
            OffsetSpec::MaxTimestamp if self.log.largest_timestamp().is_none() => Ok(Listed::default()),
            OffsetSpec::Timestamp(_) | OffsetSpec::StableTimestamp(_) | OffsetSpec::MaxTimestamp => {
                let at = match spec {
                    OffsetSpec::Timestamp(at) | OffsetSpec::StableTimestamp(at) => at,
                    _ => self.log.largest_timestamp().unwrap_or_default(),
                };
                let is_stable = matches!(spec, OffsetSpec::StableTimestamp(_));
                let end = if is_stable { self.last_stable_offset() } else { self.high_watermark };
                let found = self.log.offset_for_timestamp(at, cx).map_err(|_| ErrorCode::KafkaStorageError)?;
                // A consumer must not learn an offset yet that it may not read.
                match found.filter(|(offset, ..)| *offset < end) {
                    Some((offset, timestamp, epoch)) => {
                        Ok(Listed { offset: Some(offset), timestamp: Some(timestamp), epoch: Some(epoch) })
                    }
                    None if is_lagging => Err(ErrorCode::OffsetNotAvailable),
                    None => Ok(Listed::default()),
                }
            }
        }
    }

    /// The answer to OffsetForLeaderEpoch: [`Partition::shared_epoch`]. Under `truncation = kip-101` it is the start of the first
    /// larger epoch, whether or not this log ever had the epoch in question.
    ///
    /// Source: KIP-101; Kafka 1.1's `LeaderEpochFileCache.endOffsetFor`.
    #[must_use]
    pub fn end_of_epoch(&self, leader_epoch: LeaderEpoch) -> Option<DivergingEpoch> {
        match self.setup.variants.truncation {
            Truncation::Kip101 => {
                let entries = self.log.epochs().entries();
                // The present epoch has not ended, so its end is that of the log.
                if self.log.latest_epoch() == Some(leader_epoch) {
                    return Some(DivergingEpoch { epoch: leader_epoch, end_offset: self.log.end_offset() });
                }
                // Then the answer is undefined, and the follower truncates to its own high watermark.
                let is_older_than_all = entries.first().is_none_or(|oldest| leader_epoch < oldest.epoch);
                let larger = entries.iter().find(|entry| entry.epoch > leader_epoch).filter(|_| !is_older_than_all);
                larger.map(|entry| DivergingEpoch { epoch: leader_epoch, end_offset: entry.start })
            }
            Truncation::HighWatermark | Truncation::Kip279 => self.shared_epoch(leader_epoch),
        }
    }

    /// The largest epoch in this log that is not larger than `leader_epoch`, and its end offset (KIP-279).
    ///
    /// An epoch older than all of this log "ends" at the log start offset: none of its records are here any more.
    fn shared_epoch(&self, leader_epoch: LeaderEpoch) -> Option<DivergingEpoch> {
        let known = self.end_offset_for_epoch(leader_epoch);
        known.map(|(epoch, end_offset)| DivergingEpoch { epoch, end_offset })
    }

    /// The end offset of an epoch in this log, by the rule in force.
    pub(super) fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        (self.setup.rules.end_offset_for)(self.log.epochs().entries(), epoch, self.log.end_offset())
    }
}
