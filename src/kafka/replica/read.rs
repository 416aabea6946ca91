//! Serves reads and offset lookups from a replica.
//!
//! A request can include the leader epoch that the client expects. The replica rejects the request
//! if its own leader epoch is different (KIP-320). A fetch can also include the epoch of the last
//! fetched record. If that epoch shows that the client's log has diverged, the replica returns the
//! divergence point instead of records. With `epoch-fencing = off`, the replica skips both checks.
//!
//! Invariant: a consumer never receives an offset at or above the high watermark.
//!
//! Source: KIP-101, KIP-207, KIP-279, KIP-320, KIP-392, KIP-595; Kafka's `Partition.fetchRecords`,
//! `fetchOffsetForTimestamp`, `lastOffsetForLeaderEpoch`, `checkCurrentLeaderEpoch`.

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

/// The kind of client that is fetching. The kind of client determines which replicas it may read
/// from and how far it may read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchOrigin {
    /// A consumer that reads from the leader, up to the high watermark.
    ///
    /// Kafka differs: Kafka also lets a consumer without a rack read from a follower. In practice,
    /// a consumer without a rack reads from a follower only if it does not support leader epochs.
    Consumer,
    /// A consumer that may read from any replica, up to that replica's high watermark (KIP-392).
    ConsumerWithRack,
    /// A follower, which reads from the leader up to the log end offset.
    Replica,
}

/// The result of a read.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReadResult {
    /// Whole batches in offset order.
    pub batches: Vec<Bytes>,
    /// The high watermark at the time of the read, before this fetch is counted as an
    /// acknowledgment.
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
    /// The point at which the client's log diverges from this log, if any.
    pub diverging: Option<DivergingEpoch>,
    /// The replica that the consumer should fetch from instead, if any.
    pub preferred: Option<BrokerId>,
    /// The aborted transactions that overlap the returned batches. The list is filled only for
    /// `read_committed` consumers.
    pub aborted: Vec<(ProducerId, Offset)>,
}

/// The result of a ListOffsets lookup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OffsetLookup {
    /// The offset that was found, or `None` if no record is at or after the requested timestamp.
    pub offset: Option<Offset>,
    /// The timestamp of the matching record, for a lookup by timestamp.
    pub timestamp: Option<Timestamp>,
    /// The leader epoch of the matching record, or the latest epoch for a lookup of an end offset.
    pub epoch: Option<LeaderEpoch>,
}

impl Partition {
    /// Returns the leader state if this replica is the leader in `leader_epoch`, which is the epoch
    /// that the client expects.
    ///
    /// Unless `epoch-fencing = off`, returns FENCED_LEADER_EPOCH if the client's epoch is older and
    /// UNKNOWN_LEADER_EPOCH if it is newer (KIP-320). Returns NOT_LEADER_OR_FOLLOWER if this
    /// replica is not the leader, and KAFKA_STORAGE_ERROR if it is offline.
    pub fn leader_state(&self, leader_epoch: Option<LeaderEpoch>) -> Result<&Leader, ErrorCode> {
        self.check_epoch(leader_epoch)?;
        match &self.role {
            Role::Leader(leader) => Ok(leader),
            Role::Follower(_) | Role::Idle | Role::Offline => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Checks whether this replica may serve the given kind of client. Returns the same errors as
    /// [`Partition::leader_state`].
    pub fn check_fetch_origin(
        &self,
        leader_epoch: Option<LeaderEpoch>,
        origin: FetchOrigin,
    ) -> Result<(), ErrorCode> {
        match origin {
            FetchOrigin::Consumer | FetchOrigin::Replica => {
                self.leader_state(leader_epoch).map(|_| ())
            }
            FetchOrigin::ConsumerWithRack => self.check_epoch(leader_epoch),
        }
    }

    fn check_epoch(&self, leader_epoch: Option<LeaderEpoch>) -> Result<(), ErrorCode> {
        let epoch = match (&self.role, self.epoch) {
            (Role::Offline, _) => return Err(ErrorCode::KafkaStorageError),
            // Return NOT_LEADER_OR_FOLLOWER rather than UNKNOWN_TOPIC_OR_PARTITION. The client then
            // refreshes its metadata and finds the leader, as it would after a reassignment.
            (Role::Idle, _) | (_, None) => return Err(ErrorCode::NotLeaderOrFollower),
            (Role::Leader(_) | Role::Follower(_), Some(epoch)) => epoch,
        };
        // Accept requests without an epoch, which come from clients that predate KIP-320 or have no
        // epochs in their metadata.
        let leader_epoch = leader_epoch.filter(|_| self.setup.validates_leader_epoch());
        match leader_epoch.map_or(Ordering::Equal, |leader_epoch| leader_epoch.cmp(&epoch)) {
            // The client has stale metadata and must refresh it.
            Ordering::Less => Err(ErrorCode::FencedLeaderEpoch),
            // This broker has stale metadata. The client retries until the broker has learned the
            // newer epoch.
            Ordering::Greater => Err(ErrorCode::UnknownLeaderEpoch),
            Ordering::Equal => Ok(()),
        }
    }

    /// Returns the offset (exclusive) up to which the given kind of client may read.
    #[must_use]
    pub fn readable_end(&self, origin: FetchOrigin) -> Offset {
        match origin {
            FetchOrigin::Consumer | FetchOrigin::ConsumerWithRack => self.high_watermark,
            FetchOrigin::Replica => self.log.end_offset(),
        }
    }

    /// Returns the last stable offset, which is the offset (exclusive) up to which a
    /// `read_committed` consumer may read.
    #[must_use]
    pub fn last_stable_offset(&self) -> Offset {
        self.log.last_stable_offset(self.high_watermark)
    }

    /// Emits an event if an open transaction keeps the last stable offset below the high watermark.
    /// The event is not repeated for the same offset.
    pub(super) fn emit_stable_offset(&mut self, cx: &mut Context<'_>) {
        let stable = self.last_stable_offset();
        if self.is_leader() && stable != self.high_watermark && self.reported_lso != Some(stable) {
            self.reported_lso = Some(stable);
            cx.emit(ReplicaFact::StableOffsetHeld { partition: self.partition(), offset: stable });
        }
    }

    /// Like [`Partition::read`], but stops at the last stable offset and also returns the aborted
    /// transactions that overlap the batches.
    ///
    /// Source: KIP-98; `UnifiedLog.read` with `FetchIsolation.TXN_COMMITTED`.
    pub fn read_committed(
        &self,
        item: &FetchPartition,
        origin: FetchOrigin,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<ReadResult, ErrorCode> {
        let found = self.read_below(self.last_stable_offset(), item, origin, max_bytes, cx)?;
        let last = found
            .batches
            .last()
            .and_then(|batch| BatchHeader::parse(batch).ok())
            .map(|header| header.last_offset());
        let aborted = last
            .map(|last| self.log.aborted_transactions(item.fetch_offset, last.next()))
            .unwrap_or_default();
        let misreported_offset = crate::log::find_misreported_batch(&found.batches, &aborted);
        assert_eq!(
            misreported_offset, None,
            "the aborted transactions in a fetch response must match the abort markers in the log"
        );
        Ok(ReadResult { aborted, ..found })
    }

    // ANCHOR: read
    /// Reads batches starting at `item.fetch_offset`. Returns at most `max_bytes` bytes, except
    /// that the first batch is returned regardless of its size.
    ///
    /// Returns OFFSET_OUT_OF_RANGE if the fetch offset is outside the log, KAFKA_STORAGE_ERROR if
    /// the disk fails, or any error from [`Partition::check_fetch_origin`].
    pub fn read(
        &self,
        item: &FetchPartition,
        origin: FetchOrigin,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<ReadResult, ErrorCode> {
        self.read_below(self.readable_end(origin), item, origin, max_bytes, cx)
    }

    fn read_below(
        &self,
        end: Offset,
        item: &FetchPartition,
        origin: FetchOrigin,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<ReadResult, ErrorCode> {
        self.check_fetch_origin(item.current_leader_epoch, origin)?;
        let found = ReadResult {
            high_watermark: self.high_watermark,
            log_start_offset: self.log.start_offset(),
            ..ReadResult::default()
        };
        let (from, log_end) = (item.fetch_offset, self.log.end_offset());
        // Check the log start offset before comparing epochs, because a divergence point below that
        // offset would be useless to the client (KAFKA-12996).
        if from < found.log_start_offset {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        // Compare epochs before checking the log end offset, because a client with a longer log has
        // diverged and needs the divergence point.
        if let Some(leader_epoch) =
            item.last_fetched_epoch.filter(|_| self.setup.validates_leader_epoch())
        {
            let epoch_end =
                self.last_common_epoch(leader_epoch).ok_or(ErrorCode::OffsetOutOfRange)?;
            // The client has records from an epoch that this log lacks, or has more records in the
            // shared epoch than this log has.
            if epoch_end.epoch < leader_epoch || epoch_end.end_offset < from {
                return Ok(ReadResult { diverging: Some(epoch_end), ..found });
            }
        }
        if from > log_end {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        // A consumer can legitimately be ahead of the high watermark if it last read from another
        // replica or a former leader whose high watermark was further ahead (KIP-392). Return no
        // records, so that the consumer keeps its position and waits.
        if from >= end {
            return Ok(found);
        }
        Ok(ReadResult { batches: self.log.read(from, end, max_bytes, cx)?, ..found })
    }
    // ANCHOR_END: read

    /// Looks up an offset by timestamp or by a special value such as earliest or latest, for a
    /// consumer or a follower.
    ///
    /// Returns OFFSET_NOT_AVAILABLE while a new leader's high watermark is below the start of its
    /// epoch. The result could otherwise be lower than an offset that consumers have already read
    /// (KIP-207). Also returns the errors of [`Partition::leader_state`].
    pub fn list_offset(
        &self,
        leader_epoch: Option<LeaderEpoch>,
        spec: OffsetSpec,
        cx: &mut Context<'_>,
    ) -> Result<OffsetLookup, ErrorCode> {
        let is_lagging = self.leader_state(leader_epoch)?.epoch_start > self.high_watermark;
        match spec {
            // The log start offset is safe to return even if the high watermark lags, because only
            // committed records are ever deleted.
            OffsetSpec::Earliest => {
                let start = self.log.start_offset();
                Ok(OffsetLookup {
                    offset: Some(start),
                    timestamp: None,
                    epoch: self.log.epochs().epoch_at(start),
                })
            }
            OffsetSpec::LogEnd => Ok(OffsetLookup {
                offset: Some(self.log.end_offset()),
                timestamp: None,
                epoch: self.log.latest_epoch(),
            }),
            OffsetSpec::Latest | OffsetSpec::LastStable if is_lagging => {
                Err(ErrorCode::OffsetNotAvailable)
            }
            OffsetSpec::LastStable => {
                let mut stable = self.last_stable_offset();
                // If a deletion ends inside a batch of an open transaction, Kafka reports the start
                // of that batch, although it is out of range
                // (`UnifiedLog.maybeIncrementFirstUnstableOffset`).
                if stable < self.high_watermark {
                    stable = self.log.batch_start(stable);
                }
                Ok(OffsetLookup { offset: Some(stable), timestamp: None, epoch: self.epoch })
            }
            OffsetSpec::Latest => Ok(OffsetLookup {
                offset: Some(self.high_watermark),
                timestamp: None,
                epoch: self.epoch,
            }),
            OffsetSpec::MaxTimestamp if self.log.largest_timestamp().is_none() => {
                Ok(OffsetLookup::default())
            }
            OffsetSpec::Timestamp(_)
            | OffsetSpec::StableTimestamp(_)
            | OffsetSpec::MaxTimestamp => {
                let at = match spec {
                    OffsetSpec::Timestamp(at) | OffsetSpec::StableTimestamp(at) => at,
                    _ => self.log.largest_timestamp().unwrap_or_default(),
                };
                let is_stable = matches!(spec, OffsetSpec::StableTimestamp(_));
                let end = if is_stable { self.last_stable_offset() } else { self.high_watermark };
                // Source: `UnifiedLog.fetchOffsetByTimestamp`.
                let includes_deleted = spec == OffsetSpec::MaxTimestamp;
                let start = if includes_deleted { Offset::ZERO } else { self.log.start_offset() };
                let found = self
                    .log
                    .find_timestamp(at, start, cx)
                    .map_err(|_| ErrorCode::KafkaStorageError)?;
                // Do not reveal an offset that the consumer is not yet allowed to read.
                match found.filter(|(offset, ..)| *offset < end) {
                    Some((offset, timestamp, epoch)) => Ok(OffsetLookup {
                        offset: Some(offset),
                        timestamp: Some(timestamp),
                        epoch: Some(epoch),
                    }),
                    None if is_lagging => Err(ErrorCode::OffsetNotAvailable),
                    None => Ok(OffsetLookup::default()),
                }
            }
        }
    }

    /// Computes the result of an OffsetForLeaderEpoch request, normally with
    /// [`Partition::last_common_epoch`]. With `truncation = kip-101`, returns the start offset of
    /// the first epoch after the requested epoch, even if this log never contained the requested
    /// epoch.
    ///
    /// Source: KIP-101; Kafka 1.1's `LeaderEpochFileCache.endOffsetFor`.
    #[must_use]
    pub fn end_of_epoch(&self, leader_epoch: LeaderEpoch) -> Option<DivergingEpoch> {
        match self.setup.variants.truncation {
            Truncation::Kip101 => {
                let entries = self.log.epochs().entries();
                // The current epoch is still open, so it ends at the log end offset.
                if self.log.latest_epoch() == Some(leader_epoch) {
                    return Some(DivergingEpoch {
                        epoch: leader_epoch,
                        end_offset: self.log.end_offset(),
                    });
                }
                // If the requested epoch is older than every epoch in the log, the leader returns
                // no end offset, so the follower truncates to its own high watermark.
                let is_older_than_all =
                    entries.first().is_none_or(|oldest| leader_epoch < oldest.epoch);
                let larger = entries
                    .iter()
                    .find(|entry| entry.epoch > leader_epoch)
                    .filter(|_| !is_older_than_all);
                larger.map(|entry| DivergingEpoch { epoch: leader_epoch, end_offset: entry.start })
            }
            Truncation::HighWatermark | Truncation::Kip279 => self.last_common_epoch(leader_epoch),
        }
    }

    /// Returns the largest epoch in this log that does not exceed `leader_epoch`, together with its
    /// end offset (KIP-279).
    ///
    /// An epoch that is older than every epoch in this log is reported as ending at the log start
    /// offset, because none of its records remain.
    fn last_common_epoch(&self, leader_epoch: LeaderEpoch) -> Option<DivergingEpoch> {
        let epoch_end = self.end_offset_for_epoch(leader_epoch);
        epoch_end.map(|(epoch, end_offset)| DivergingEpoch { epoch, end_offset })
    }

    /// Looks up the end offset of an epoch in this log, using the configured rule.
    pub(super) fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        (self.setup.rules.end_offset_for)(self.log.epochs().entries(), epoch, self.log.end_offset())
    }
}
