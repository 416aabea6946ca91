//! A server's local replica of the metadata log, including its snapshots and voter sets.
//!
//! A snapshot replaces a prefix of the log. Each server keeps its two newest snapshots and all
//! records after the older snapshot. A replica that lags slightly can therefore still fetch
//! records, while a replica that lags far behind downloads a snapshot.
//!
//! Invariant: the log starts either at offset 0 or at the end offset of a snapshot on the same
//! disk. The voter sets are derived from the snapshot and the log. A record that has been reported
//! as committed is never truncated.
//!
//! See KIP-595, KIP-630 and KIP-853, and Kafka's `KafkaMetadataLog` and
//! `ReplicatedLog.validateOffsetAndEpoch`.
//!
//! Kafka differs: Kafka deletes snapshots by size and age, long after they are superseded, whereas
//! the simulator deletes old snapshots when it writes a new snapshot. Kafka also stores a fetched
//! snapshot without validating it, and exits if the snapshot cannot be loaded. The simulator does
//! not install a corrupt snapshot, so a disk fault on the leader does not halt the followers.

use std::sync::Arc;

use bytes::Bytes;

use super::quorum::EpochAndOffset;
use super::reading::metadata_records;
use super::snapshot::{self, Snapshot};
use super::voters::{VoterEntry, VoterHistory, VoterSet};
use super::{log_config, node_id_of, to_storage_error};
use crate::log::PartitionLog;
use tribunal_model::config::{BrokerConfig, IsolationLevel, Switch};
use tribunal_model::context::{Context, Disk};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{LogFact, RaftFact, TruncationReason};
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{LeaderEpoch, LogDirectory, Offset, ProcessId, TopicPartition};
use tribunal_model::protocol::{
    DivergingEpoch, FetchPartition, FetchRequest, ReplicaState, Request, SnapshotId,
};
use tribunal_model::record::control::ControlRecord;
use tribunal_model::record::{BatchHeader, RecordBatch};
use tribunal_model::time::Duration;

/// The number of snapshots to retain.
const RETAINED_SNAPSHOTS: usize = 2;
/// The number of bytes per read when scanning the log for voter records.
const READ_BYTES: u32 = 1 << 20;

/// A local replica of the metadata log.
#[derive(Clone, Debug)]
pub(super) struct MetadataLog {
    log: Arc<PartitionLog>,
    /// The log start offset. The first segment may begin before this offset.
    start: Offset,
    snapshots: Vec<SnapshotId>,
    voters: VoterHistory,
    /// The number of bytes appended since the newest snapshot, or the size of the log if no
    /// snapshot has been taken since startup.
    new_bytes: u64,
    directory_sync: Switch,
}

/// The result of validating a follower's fetch offset and epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OffsetValidation {
    Valid,
    /// The follower's log diverges from the leader's log before the fetch offset.
    Diverging(DivergingEpoch),
    /// The requested records are available only in a snapshot.
    Snapshot(SnapshotId),
}

/// The result of appending fetched batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AppendResult {
    /// All batches were appended, and the voter set changed.
    VotersChanged,
    /// All batches were appended.
    Appended,
    /// At least one batch was rejected.
    Rejected,
}

impl MetadataLog {
    /// Opens the metadata log on this disk, or creates an empty log. Returns an error if the disk
    /// fails, or [`StorageError::Corrupt`] if the log starts after offset 0 without a matching
    /// snapshot.
    pub(super) fn open(
        initial: VoterSet,
        config: &BrokerConfig,
        directory_sync: Switch,
        cx: &mut Context<'_>,
    ) -> Result<Self, StorageError> {
        let partition = TopicPartition::METADATA;
        let mut log = if cx.list(DirectoryPath::Log(LogDirectory::FIRST, partition)).is_empty() {
            PartitionLog::create(partition, log_config(config), cx)?
        } else {
            PartitionLog::recover(partition, log_config(config), Offset::ZERO, false, cx)?
        };
        let mut snapshots = snapshot::list(cx);
        // The process stopped after storing a fetched snapshot but before replacing the log
        // (`KafkaMetadataLog.truncateToLatestSnapshot`).
        if let Some(newest) = snapshots.last().copied()
            && (log.latest_epoch(), log.end_offset()) < (Some(newest.epoch), newest.end)
        {
            log.restart_at(newest.end, cx)?;
        }
        let first = log.start_offset();
        snapshots.retain(|id| id.end >= first);
        let oldest = snapshots.first().copied();
        if first > Offset::ZERO && oldest.is_none() {
            return Err(StorageError::Corrupt {
                what: "metadata log",
                why: format!(
                    "the log starts at offset {first}, but no snapshot ends at that offset"
                ),
            });
        }
        // The log start offset is derived from the snapshots rather than stored. While only one
        // snapshot exists, the whole log is kept. Once a second snapshot exists, the log starts at
        // the end offset of the older snapshot.
        let is_trimmed = first > Offset::ZERO || snapshots.len() >= RETAINED_SNAPSHOTS;
        let start = oldest.filter(|_| is_trimmed).map_or(first, |id| id.end);
        if start > first {
            cx.emit(LogFact::LogStartAdvanced { partition, old: first, new: start });
        }
        let voters = match oldest.filter(|_| is_trimmed) {
            Some(id) => snapshot::decode(snapshot::read(id, cx)?)?.voters,
            None => VoterEntry::initial(initial),
        };
        let new_bytes = log.size_bytes();
        let mut opened = Self {
            log: Arc::new(log),
            start,
            snapshots,
            voters: VoterHistory::new(voters),
            new_bytes,
            directory_sync,
        };
        opened.find_voters(cx)?;
        Ok(opened)
    }

    /// Rebuilds the history of voter sets from the control records in the log.
    fn find_voters(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let mut next = self.start;
        while next < self.end() {
            let batches = self
                .log
                .read(next, self.end(), READ_BYTES, cx)
                .map_err(|code| to_storage_error(&self.log, code))?;
            let Some(last) = batches.last() else {
                return Err(StorageError::Truncated("metadata log"));
            };
            next = BatchHeader::parse(last)?.last_offset().next();
            for batch in &batches {
                self.apply_voter_records(batch)?;
            }
        }
        Ok(())
    }

    pub(super) fn start(&self) -> Offset {
        self.start
    }

    /// Returns the log end offset.
    pub(super) fn end(&self) -> Offset {
        self.log.end_offset()
    }

    pub(super) fn is_flushed(&self) -> bool {
        self.log.flushed_offset() == self.end()
    }

    /// Returns the epoch of the last record and the log end offset, which elections use to compare
    /// logs.
    pub(super) fn last_epoch_and_end(&self) -> EpochAndOffset {
        // If the log is empty after a snapshot, use the epoch of the last record in the snapshot.
        let snapshot_epoch =
            self.snapshots.last().filter(|id| id.end == self.end()).map(|id| id.epoch);
        (self.log.latest_epoch().or(snapshot_epoch), self.end())
    }

    pub(super) fn voters(&self) -> &Arc<VoterEntry> {
        self.voters.latest()
    }

    pub(super) fn newest_snapshot(&self) -> Option<SnapshotId> {
        self.snapshots.last().copied()
    }

    pub(super) fn has_snapshot(&self, id: SnapshotId) -> bool {
        self.snapshots.contains(&id)
    }

    /// Returns the number of bytes appended since the newest snapshot.
    pub(super) fn new_bytes(&self) -> u64 {
        self.new_bytes
    }

    /// Builds the next Fetch request, which starts at the local log end offset.
    pub(super) fn next_fetch(
        &self,
        replica: ReplicaState,
        epoch: LeaderEpoch,
        config: &BrokerConfig,
        cx: &mut Context<'_>,
    ) -> Request {
        let (last_fetched_epoch, fetch_offset) = self.last_epoch_and_end();
        let max_bytes = config.quorum_fetch_max_bytes;
        let mut partitions = cx.fetch_request_list();
        partitions.push(FetchPartition {
            partition: TopicPartition::METADATA,
            current_leader_epoch: Some(epoch),
            fetch_offset,
            last_fetched_epoch,
            log_start_offset: self.start,
            partition_max_bytes: max_bytes,
        });
        // Kafka's wait is fixed (`KafkaRaftClient.MAX_FETCH_WAIT_MS`), which is too long for the
        // timeouts of the `fast` profile.
        let max_wait = if cx.has_kafka_timing() {
            Duration::from_millis(500)
        } else {
            Duration(config.quorum_fetch_timeout.0 / 4)
        };
        let isolation = IsolationLevel::ReadUncommitted;
        FetchRequest {
            replica: Some(replica),
            rack: None,
            isolation,
            max_wait,
            min_bytes: 1,
            max_bytes,
            partitions,
        }
        .into()
    }

    /// Persists the start offset of a new leader epoch. Returns an error if the disk fails.
    pub(super) fn start_epoch(
        &mut self,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        Arc::make_mut(&mut self.log).start_epoch(epoch, cx)
    }

    /// Appends and flushes a batch as the leader of `epoch`. Returns an error if the disk fails.
    pub(super) fn append_as_leader(
        &mut self,
        batch: &Bytes,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let log = Arc::make_mut(&mut self.log);
        log.append_as_leader(batch, epoch, cx).map_err(|code| to_storage_error(log, code))?;
        self.new_bytes += batch.len() as u64;
        log.flush(cx)
    }

    /// Appends a voter set as the leader of `epoch`. The new set takes effect immediately. Returns
    /// an error if the disk fails.
    pub(super) fn append_voters(
        &mut self,
        voters: VoterSet,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let offset = self.end();
        let batch = voters.to_record().batch(cx.wall());
        self.append_as_leader(&batch, epoch, cx)?;
        assert!(
            voters.len().abs_diff(self.voters().voters.len()) <= 1,
            "the quorum must grow or shrink by one voter at a time"
        );
        self.voters.push(VoterEntry { offset, epoch, voters });
        Ok(())
    }

    /// Appends fetched batches, stopping at the first invalid batch. The remaining batches are
    /// fetched again, because the corruption may be limited to the leader's disk (KAFKA-18723).
    /// Returns an error if the local disk fails.
    pub(super) fn append_fetched(
        &mut self,
        batches: &[Bytes],
        from: ProcessId,
        cx: &mut Context<'_>,
    ) -> Result<AppendResult, StorageError> {
        let before = self.voters.latest().offset;
        let mut next = self.end();
        let appended =
            Arc::make_mut(&mut self.log).append_as_follower(batches, node_id_of(from), cx);
        for batch in batches {
            if next >= self.end() {
                break; // The log rejected this batch, so its header cannot be trusted.
            }
            next = BatchHeader::parse(batch)?.last_offset().next();
            self.new_bytes += batch.len() as u64;
            self.apply_voter_records(batch)?;
        }
        match appended {
            Err(ErrorCode::KafkaStorageError) => {
                Err(to_storage_error(&self.log, ErrorCode::KafkaStorageError))
            }
            Err(_) => Ok(AppendResult::Rejected),
            Ok(()) if self.voters.latest().offset > before => Ok(AppendResult::VotersChanged),
            Ok(()) => Ok(AppendResult::Appended),
        }
    }

    fn apply_voter_records(&mut self, batch: &Bytes) -> Result<(), StorageError> {
        if !BatchHeader::parse(batch)?.attributes.is_control() {
            return Ok(());
        }
        let batch = RecordBatch::decode(batch.clone())?;
        for record in &batch.records {
            if let ControlRecord::Voters { voters } = ControlRecord::decode(record)? {
                let epoch = batch.header.leader_epoch.unwrap_or_default();
                let entry = VoterEntry {
                    offset: record.offset,
                    epoch,
                    voters: VoterSet::from_record(&voters)?,
                };
                // The voter set that was loaded from the snapshot may also appear in the log.
                if entry.offset > self.voters.latest().offset
                    || self.voters.latest().offset == Offset::ZERO
                {
                    self.voters.push(entry);
                }
            }
        }
        Ok(())
    }

    /// Flushes the whole log. Returns an error if the disk fails.
    pub(super) fn flush(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        Arc::make_mut(&mut self.log).flush(cx)
    }

    /// Uses a follower's fetch offset and epoch to check whether the follower's log is a prefix of
    /// this log.
    pub(super) fn validate(&self, offset: Offset, epoch: Option<LeaderEpoch>) -> OffsetValidation {
        // An empty log is a prefix of every log that begins at 0.
        if self.start == Offset::ZERO && offset == Offset::ZERO && epoch.is_none() {
            return OffsetValidation::Valid;
        }
        let requested = epoch.unwrap_or(LeaderEpoch::ZERO);
        if let (Some(oldest), Some(newest)) = (self.snapshots.first(), self.snapshots.last()) {
            // The records before the oldest snapshot have been deleted. The leader therefore cannot
            // check a follower's log for divergence at the log start offset or in an epoch older
            // than that snapshot (`ReplicatedLog.validateOffsetAndEpoch`).
            let needs_snapshot = offset < self.start
                || (offset == self.start && requested != oldest.epoch)
                || requested < oldest.epoch;
            if needs_snapshot {
                return OffsetValidation::Snapshot(*newest);
            }
        }
        let (epoch, end_offset) = self.end_offset_for_epoch(requested);
        if epoch != requested || end_offset < offset {
            return OffsetValidation::Diverging(DivergingEpoch { epoch, end_offset });
        }
        OffsetValidation::Valid
    }

    /// Returns the largest epoch that is less than or equal to `requested`, together with that
    /// epoch's end offset.
    fn end_offset_for_epoch(&self, requested: LeaderEpoch) -> (LeaderEpoch, Offset) {
        match (self.log.end_offset_for_epoch(requested), self.snapshots.first()) {
            // The requested epoch predates the whole log, so use the epoch and end offset of the
            // oldest snapshot.
            (Some((epoch, end)), Some(oldest)) if end == oldest.end && epoch == requested => {
                (oldest.epoch, oldest.end)
            }
            (Some(found), _) => found,
            (None, _) => (self.last_epoch_and_end().0.unwrap_or_default(), self.end()),
        }
    }

    /// Truncates the local log to the point where it diverges from the leader's log. That point is
    /// the end of the latest epoch that both logs contain. Returns whether the voter set changed.
    ///
    /// Returns an error if the disk fails, or [`StorageError::Corrupt`] if the truncation would
    /// remove records that were reported as committed.
    pub(super) fn truncate(
        &mut self,
        diverging: DivergingEpoch,
        committed: Offset,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let to = match self.log.end_offset_for_epoch(diverging.epoch) {
            Some((epoch, end)) if epoch == diverging.epoch => end.min(diverging.end_offset),
            Some((_, end)) => end,
            None => self.start,
        };
        // Committed records were replicated to a majority of the voters, so every elected leader
        // must have them. Truncating these committed records would spread the data loss to this
        // server (`KafkaMetadataLog.truncateTo`).
        if to < committed {
            let reason = format!(
                "the leader requires a truncation to offset {to}, but the log is committed up to \
                 offset {committed}"
            );
            return Err(StorageError::Corrupt { what: "metadata log", why: reason });
        }
        // This truncation would remove nothing, so the follower would repeat the same fetch
        // forever.
        if to >= self.end() && self.log.latest_epoch() <= Some(diverging.epoch) {
            return Err(to_storage_error(&self.log, ErrorCode::InvalidRequest));
        }
        Arc::make_mut(&mut self.log).truncate_to(to, TruncationReason::DivergingEpoch, cx)?;
        let before = self.voters.latest().offset;
        self.voters.truncate(self.end());
        Ok(self.voters.latest().offset != before)
    }

    /// Reads whole batches starting at `from`. Returns an error if the disk fails.
    pub(super) fn read(
        &self,
        from: Offset,
        max_bytes: u32,
        cx: &mut Context<'_>,
    ) -> Result<Vec<Bytes>, StorageError> {
        self.log
            .read(from, self.end(), max_bytes, cx)
            .map_err(|code| to_storage_error(&self.log, code))
    }

    /// Returns the metadata records in `from..to`, or an error if the disk fails.
    pub(super) fn records(
        &self,
        from: Offset,
        to: Offset,
        cx: &mut Context<'_>,
    ) -> Result<Vec<(Offset, Bytes)>, StorageError> {
        assert!(
            from >= self.start,
            "records below the log start offset must be read from a snapshot"
        );
        metadata_records(&self.log, from, to, cx)
    }

    /// Loads the newest snapshot. Returns an error if the disk fails or the snapshot is corrupt.
    pub(super) fn load_snapshot(
        &self,
        cx: &mut Context<'_>,
    ) -> Result<Option<(SnapshotId, Snapshot)>, StorageError> {
        let Some(id) = self.newest_snapshot() else { return Ok(None) };
        Ok(Some((id, snapshot::decode(snapshot::read(id, cx)?)?)))
    }

    /// Writes a snapshot of the log up to `end` (exclusive), and deletes the records covered by the
    /// previous snapshot. Returns an error if the disk fails.
    pub(super) fn write_snapshot(
        &mut self,
        end: Offset,
        records: Vec<Bytes>,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        assert!(end <= self.end(), "a snapshot must not extend beyond the log end offset");
        if end <= self.newest_snapshot().map_or(self.start, |newest| newest.end) {
            return Ok(());
        }
        let last = end.previous().and_then(|last| self.log.epochs().epoch_at(last));
        let id = SnapshotId { end, epoch: last.unwrap_or_default() };
        let bytes = snapshot::encode(self.voters.at(end), records, cx.wall());
        let size = bytes.len() as u64;
        snapshot::write(id, bytes, self.directory_sync, cx)?;
        cx.emit(RaftFact::SnapshotTaken { end, epoch: id.epoch, bytes: size });
        assert!(
            self.newest_snapshot().is_none_or(|newest| newest.end < end),
            "snapshots must be in offset order"
        );
        self.snapshots.push(id);
        self.new_bytes = 0;
        // Keep the whole log after the first snapshot, so that slightly lagging followers can still
        // fetch records.
        if self.snapshots.len() >= RETAINED_SNAPSHOTS { self.trim(cx) } else { Ok(()) }
    }

    /// Deletes all but the newest snapshots, along with the records covered by the oldest remaining
    /// snapshot.
    fn trim(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        while self.snapshots.len() > RETAINED_SNAPSHOTS {
            cx.delete(snapshot::file(self.snapshots.remove(0)))?;
        }
        let Some(oldest) = self.snapshots.first().copied() else { return Ok(()) };
        if oldest.end > self.start {
            let old = self.start;
            self.start = oldest.end;
            self.voters.trim(oldest.end);
            cx.emit(LogFact::LogStartAdvanced {
                partition: TopicPartition::METADATA,
                old,
                new: oldest.end,
            });
        }
        // Only whole segments are deleted, so the first segment may begin before the log start
        // offset.
        Arc::make_mut(&mut self.log).drop_segments_below(self.start, cx)?;
        Ok(())
    }

    /// Replaces the local log with a snapshot fetched from `from`. Returns `false` and changes
    /// nothing if the snapshot is corrupt. Returns an error if the disk fails.
    pub(super) fn install(
        &mut self,
        id: SnapshotId,
        bytes: Bytes,
        from: ProcessId,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let Ok(Snapshot { voters, .. }) = snapshot::decode(bytes.clone()) else { return Ok(false) };
        // Write the snapshot before replacing the log. If the process stops between the two steps,
        // `open` completes the replacement.
        snapshot::write(id, bytes, self.directory_sync, cx)?;
        for old in std::mem::replace(&mut self.snapshots, vec![id]) {
            if old != id {
                cx.delete(snapshot::file(old))?;
            }
        }
        Arc::make_mut(&mut self.log).restart_at(id.end, cx)?;
        self.start = id.end;
        self.voters = VoterHistory::new(voters);
        self.new_bytes = 0;
        cx.emit(RaftFact::SnapshotInstalled { end: id.end, epoch: id.epoch, from });
        Ok(true)
    }
}
