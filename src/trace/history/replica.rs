//! The history of one replica's log.

use super::{Crash, DiskFailure, EventTime, Removal, RemovalKind};
use tribunal_model::event::{
    BatchFacts, CrashKind, DiskFault, Event, Fact, LogFact, RecoveryFacts, ReplicaFact, WorldFact,
};
use tribunal_model::files::{FileName, FilePath};
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, ProcessId, Step};

/// A period during which one replica stored a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredRecord {
    pub server: ProcessId,
    pub epoch: LeaderEpoch,
    pub written: Step,
    pub removal: Option<Removal>,
}

impl StoredRecord {
    /// Returns whether the replica's log contained the record after the given step.
    #[must_use]
    pub fn exists_at(&self, step: Step) -> bool {
        self.written <= step && self.removal.is_none_or(|removal| step < removal.step)
    }
}

/// Batches of one leader epoch that a replica wrote with no removal in between.
#[derive(Clone, Debug)]
struct Extent {
    epoch: LeaderEpoch,
    base: Offset,
    /// The end of the part that the log still contains.
    end: Offset,
    /// The end offset of each batch, and the step of its write.
    writes: Vec<(Offset, Step)>,
    /// The records that were not fetched from a leader.
    digests: Vec<(Offset, Digest)>,
    /// The removals in order, each with the offset at which it started.
    removals: Vec<(Offset, Removal)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaHistory {
    extents: Vec<Extent>,
    /// The offset below which retention or compaction has removed records.
    pub(super) start: Offset,
    /// The log start offset that the replica last reported.
    pub(super) log_start: Offset,
    /// Whether the log cleaner has started work that it has not reported as finished.
    pub(super) is_cleaning: bool,
    pub(super) end: Offset,
    flushed: Offset,
    /// The step at which the log was last loaded from disk.
    loaded: Step,
    /// The step at which the server last started.
    started: Step,
    /// The latest fault that damaged the log on the current disk.
    damage: Option<(DiskFailure, EventTime)>,
    /// The first loss of a segment's bytes since the log was last loaded.
    lost_bytes: Option<EventTime>,
}

impl ReplicaHistory {
    pub(super) fn observe(&mut self, event: &Event, crashes: &[Crash]) {
        let is_segment = |file: &FilePath| matches!(file.name, FileName::Segment(_));
        match &event.fact {
            Fact::Log(
                LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. },
            ) => {
                self.remove(batch.base, Removal::new(event, RemovalKind::Overwritten));
                self.write(event, batch);
            }
            Fact::Log(LogFact::LogTruncated { from, to, why: reason, .. }) => {
                self.remove(
                    *to,
                    Removal::new(
                        event,
                        RemovalKind::Truncated { from: *from, to: *to, reason: *reason },
                    ),
                );
            }
            Fact::Log(LogFact::LogStartAdvanced { new, .. }) => {
                self.start = *new;
                self.log_start = *new;
            }
            Fact::Log(
                LogFact::CleaningStarted { .. }
                | LogFact::SwapRecovered { was_completed: true, .. },
            ) => self.is_cleaning = true,
            Fact::Log(LogFact::CleaningFinished { .. } | LogFact::CleaningFailed { .. }) => {
                self.is_cleaning = false;
            }
            Fact::Log(LogFact::LogFlushed { to, .. }) => self.flushed = *to,
            Fact::Log(LogFact::LogDeleted { .. }) => {
                self.remove(Offset::ZERO, Removal::new(event, RemovalKind::Deleted));
            }
            Fact::Log(LogFact::LogRecovered { recovery }) => self.recover(event, recovery, crashes),
            // If the replica already had a log, that log's directory was lost.
            Fact::Log(LogFact::LogCreated { .. }) => self.load(event, Offset::ZERO, crashes),
            Fact::Replica(ReplicaFact::BecameLeader { end, .. }) if *end < self.end => {
                self.load(event, *end, crashes);
            }
            Fact::World(WorldFact::DiskLost { file, .. }) if is_segment(file) => {
                self.lost_bytes.get_or_insert(event.into());
            }
            Fact::World(WorldFact::DiskCorrupted { file, .. }) if is_segment(file) => {
                self.damage = Some((DiskFailure::Corrupted, event.into()));
            }
            Fact::World(WorldFact::DiskFaulted { file, fault }) if is_segment(file) => {
                let failure = match fault {
                    DiskFault::SyncLied => DiskFailure::FalseSync,
                    DiskFault::SyncFailed => DiskFailure::FailedSync,
                    DiskFault::BitRot | DiskFault::MisdirectedWrite | DiskFault::ShortRead => {
                        DiskFailure::Corrupted
                    }
                    DiskFault::WriteFailed
                    | DiskFault::ReadFailed
                    | DiskFault::Full
                    | DiskFault::Stalled => return,
                };
                self.damage = Some((failure, event.into()));
            }
            _ => {}
        }
    }

    /// Handles a restart. A power failure takes effect at the restart, so bytes that disappeared
    /// earlier were deleted by a fault.
    pub(super) fn start(&mut self, now: EventTime) {
        if let Some(time) =
            self.lost_bytes.filter(|time| time.at < now.at && self.started < time.step)
        {
            self.damage = Some((DiskFailure::DeletedFile, time));
        }
        self.started = now.step;
    }

    pub(super) fn replace_disk(&mut self, removal: Removal) {
        self.remove(Offset::ZERO, removal);
        (self.damage, self.lost_bytes) = (None, None);
    }

    fn write(&mut self, event: &Event, batch: &BatchFacts) {
        let (epoch, base, end) = (batch.leader_epoch, batch.base, batch.last.next());
        if self.extents.last().is_none_or(|last| last.epoch != epoch || !last.removals.is_empty()) {
            self.extents.push(Extent {
                epoch,
                base,
                end,
                writes: Vec::new(),
                digests: Vec::new(),
                removals: Vec::new(),
            });
        }
        let Some(extent) = self.extents.last_mut() else { return };
        if base > self.end {
            self.start = base;
        }
        (self.end, extent.end) = (end, end);
        extent.writes.push((end, event.step));
        if !matches!(event.fact, Fact::Log(LogFact::RecordsReplicated { .. })) {
            extent
                .digests
                .extend(batch.records.iter().map(|record| (record.offset, record.digest)));
        }
    }

    fn remove(&mut self, from: Offset, removal: Removal) {
        self.start = self.start.min(from);
        self.log_start = self.log_start.min(from);
        if from >= self.end {
            return;
        }
        (self.end, self.flushed) = (from, self.flushed.min(from));
        for extent in self.extents.iter_mut().filter(|extent| extent.end > from.max(extent.base)) {
            extent.end = from;
            extent.removals.push((from, removal));
        }
    }

    /// Applies a recovered log, which can also contain batches that were truncated or whose write
    /// was never reported.
    fn recover(&mut self, event: &Event, recovery: &RecoveryFacts, crashes: &[Crash]) {
        let mut known = 0;
        for batches in
            recovery.batches.chunk_by(|batch, next| batch.leader_epoch == next.leader_epoch)
        {
            let epoch = batches.first().map(|batch| batch.leader_epoch);
            let extent = self
                .extents
                .iter()
                .rfind(|extent| Some(extent.epoch) == epoch && extent.end > extent.base);
            let count =
                extent.map_or(0, |extent| batches.partition_point(|batch| batch.last < extent.end));
            known += count;
            if count < batches.len() {
                break;
            }
        }
        self.load(
            event,
            recovery.batches.get(known).map_or(recovery.end, |batch| batch.base),
            crashes,
        );
        recovery.batches.iter().skip(known).for_each(|batch| self.write(event, batch));
        self.start = recovery.start;
        self.log_start = recovery.start;
    }

    /// Removes the records that a loaded log lacks, and attributes their loss to a failure of the
    /// disk.
    fn load(&mut self, event: &Event, end: Offset, crashes: &[Crash]) {
        let is_recent = |time: EventTime| time.step > self.loaded;
        let crash = crashes.iter().find(|it| {
            it.server == event.process && it.kind == CrashKind::Power && is_recent(it.time)
        });
        let power_failure = crash.map(|crash| crash.time).or(self.lost_bytes);
        let was_flushed = end < self.flushed;
        let (disk, origin) = match (self.damage, power_failure) {
            // Damage can go unnoticed until a later recovery scans the segment.
            (Some(damage), None) => damage,
            (Some(damage), Some(_))
                if was_flushed || (is_recent(damage.1) && damage.0 != DiskFailure::FalseSync) =>
            {
                damage
            }
            (_, Some(time)) if was_flushed => (DiskFailure::UnsyncedDirectory, time),
            (_, Some(time)) => (DiskFailure::LostUnsynced, time),
            (None, None) => (DiskFailure::Unknown, event.into()),
        };
        self.remove(
            end,
            Removal { origin, ..Removal::new(event, RemovalKind::Recovered { end, disk }) },
        );
        (self.loaded, self.lost_bytes) = (event.step, None);
    }

    /// Returns the end offset and the epoch of each part of the current log, in order.
    pub(super) fn epochs(&self) -> impl Iterator<Item = (Offset, LeaderEpoch)> {
        self.extents.iter().filter(|it| it.end > it.base).map(|it| (it.end, it.epoch))
    }

    /// Like [`ReplicaHistory::epochs`], with the whole range of each part.
    pub(super) fn extents(&self) -> impl Iterator<Item = (std::ops::Range<Offset>, LeaderEpoch)> {
        let current = self.extents.iter().filter(|extent| extent.end > extent.base);
        current.map(|extent| (extent.base..extent.end, extent.epoch))
    }

    /// Returns the epoch of the current record at an offset and, unless the record was replicated,
    /// its digest.
    pub(super) fn current(&self, offset: Offset) -> Option<(LeaderEpoch, Option<Digest>)> {
        let extent = self.extents.iter().rfind(|it| (it.base..it.end).contains(&offset))?;
        Some((extent.epoch, extent.digest(offset)))
    }

    /// Returns whether an offset is below the log start offset, or in a gap between two batches.
    pub(super) fn is_cleaned_up(&self, offset: Offset) -> bool {
        offset < self.start || (offset < self.end && self.current(offset).is_none())
    }

    /// Returns every record that the log has ever had at an offset.
    pub(super) fn records_at(
        &self,
        server: ProcessId,
        offset: Offset,
    ) -> impl Iterator<Item = StoredRecord> {
        self.extents.iter().filter_map(move |extent| extent.record(server, offset))
    }

    /// Like [`ReplicaHistory::records_at`], but omits replicated records and adds the digest.
    pub(super) fn appends_at(
        &self,
        server: ProcessId,
        offset: Offset,
    ) -> impl Iterator<Item = (StoredRecord, Digest)> {
        self.extents.iter().filter_map(move |extent| {
            Some((extent.record(server, offset)?, extent.digest(offset)?))
        })
    }

    /// Like [`ReplicaHistory::appends_at`], for all offsets.
    pub(super) fn appends(
        &self,
        server: ProcessId,
    ) -> impl Iterator<Item = (Offset, StoredRecord, Digest)> {
        self.extents.iter().flat_map(move |extent| {
            let digests = extent.digests.iter();
            digests.filter_map(move |&(at, digest)| Some((at, extent.record(server, at)?, digest)))
        })
    }

    /// Returns the log end offset after a step.
    pub(super) fn end_at(&self, step: Step) -> Offset {
        let end = |extent: &Extent| {
            let (written, _) = extent.writes.iter().rfind(|(_, written)| *written <= step)?;
            let removal = extent.removals.iter().rfind(|(_, removal)| removal.step <= step);
            Some(removal.map_or(*written, |(from, _)| *from)).filter(|end| *end > extent.base)
        };
        self.extents.iter().rev().find_map(end).unwrap_or_default()
    }
}

impl Extent {
    fn digest(&self, offset: Offset) -> Option<Digest> {
        // A leader's offsets are consecutive, which usually saves the search.
        let guess = self.digests.get(usize::try_from(offset.since(self.base)).ok()?);
        let search = || self.digests.get(self.digests.partition_point(|(at, _)| *at < offset));
        let (at, digest) = guess.filter(|(at, _)| *at == offset).or_else(search)?;
        (*at == offset).then_some(*digest)
    }

    fn record(&self, server: ProcessId, offset: Offset) -> Option<StoredRecord> {
        if offset < self.base || offset >= self.writes.last()?.0 {
            return None;
        }
        let (_, written) =
            *self.writes.get(self.writes.partition_point(|(end, _)| *end <= offset))?;
        let removal =
            self.removals.iter().find(|(from, _)| *from <= offset).map(|(_, removal)| *removal);
        Some(StoredRecord { server, epoch: self.epoch, written, removal })
    }
}
