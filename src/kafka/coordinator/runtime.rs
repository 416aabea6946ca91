//! The shared runtime of the group, transaction and share coordinators, which manages the
//! partitions of their internal topics.
//!
//! When a broker becomes the leader of a coordinator partition, the runtime replays the log in
//! chunks to rebuild the partition's state. While serving requests, the coordinator appends records
//! and defers the follow-up work until the high watermark passes those records. When the broker
//! loses leadership, the runtime unloads the partition's state and returns the pending writes to
//! the coordinator.
//!
//! ```text
//! begin ──► load, one chunk of the log per step ──► serve: append ─► park ─► committed ─► (the coordinator responds)
//!    └───────────────────┴────────────────────────────┴──► release: another broker leads the partition
//! ```
//!
//! Each coordinator implements [`ShardState`] to define its per-partition state, how that state is
//! replayed from the log, and the work that follows a committed write.
//!
//! Invariant: a partition is served only by its leader in the current leader epoch, and only after
//! the whole log has been replayed.
//!
//! Source: Kafka's `CoordinatorRuntime` and `CoordinatorLoaderImpl`.
//!
//! Kafka differs: until the replayed records are committed, Kafka's group and share coordinators
//! delay their responses. Here they return COORDINATOR_LOAD_IN_PROGRESS, and the client retries.

use std::fmt::Debug;
use std::ops::{Deref, DerefMut};

use tribunal_model::sorted::SortedMap;

use super::context::CoordinatorContext;
use crate::replica::Partition;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::ids::{LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use tribunal_model::protocol::{Request, Response};
use tribunal_model::record::{BatchBuilder, RecordBatch};
use tribunal_model::time::{CausalContext, Duration, Timers};

/// The maximum number of bytes to load in one step, so that a long log does not block other work.
const LOAD_BYTES: u32 = 65_536;

/// A coordinator's in-memory state for one partition of its internal topic.
pub(super) trait ShardState: Clone + Debug {
    /// The action to perform when a write is committed.
    type Write: Clone + Debug;
    /// The coordinator's timer type, which includes the runtime's timers.
    type Timer: Ord + Clone + Debug + From<RuntimeTimer>;

    /// Replays one batch from the log. Returns [`StorageError::Corrupt`] or
    /// [`StorageError::Truncated`] if a record cannot be decoded.
    fn replay(&mut self, batch: &RecordBatch) -> Result<(), StorageError>;

    /// Returns whether the replayed records must be committed before the partition is served.
    fn awaits_commit(_ctx: &CoordinatorContext<'_, '_>) -> bool {
        true
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RuntimeTimer {
    /// Fires when the next chunk of this partition's log should be loaded.
    Load(PartitionIndex),
    /// Fires when the write with this ID has not been committed in time.
    Commit(u64),
}

/// A partition that this broker coordinates.
#[derive(Clone, Debug)]
pub(super) struct CoordinatedPartition<S> {
    /// The leader epoch in which this broker coordinates the partition.
    pub(super) epoch: LeaderEpoch,
    /// The loading progress, or `None` once the partition is being served.
    pub(super) loading: Option<LoadProgress>,
    shard: S,
}

/// The progress of loading a partition's log.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoadProgress {
    /// The next offset to read.
    next: Offset,
    /// The log end offset at the time this broker became leader. All earlier records must be
    /// replayed and committed before the coordinator serves requests.
    end: Offset,
}

/// A write that is waiting to be committed.
#[derive(Clone, Debug)]
pub(super) struct DelayedWrite<W> {
    pub(super) partition: TopicPartition,
    /// The offset after the written records. The write is committed when the high watermark reaches
    /// this offset.
    pub(super) end: Offset,
    /// The event that caused the write. The trace also records this event as the cause of any
    /// events emitted when the write commits.
    pub(super) causal_context: CausalContext,
    pub(super) on_commit: W,
}

/// A response that is waiting for a write to commit. If the write fails, the coordinator sends an
/// error response instead.
#[derive(Clone, Debug)]
pub(super) struct PendingReply {
    pub(super) reply_to: ReplyTo,
    pub(super) response: Response,
    pub(super) request: Request,
}

/// The result of loading one chunk of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LoadStatus {
    /// Part of the log has not been replayed or committed yet.
    InProgress,
    /// The log is fully loaded, and the coordinator now serves the partition.
    Complete,
    /// The log is unreadable, so this broker does not coordinate the partition in the current
    /// leader epoch.
    Unreadable,
}

/// The partitions that a broker coordinates and their pending writes.
#[derive(Clone, Debug)]
pub(super) struct Runtime<S: ShardState> {
    pub(super) shards: SortedMap<PartitionIndex, CoordinatedPartition<S>>,
    /// The pending writes, keyed by IDs that increase in append order.
    pub(super) writes: SortedMap<u64, DelayedWrite<S::Write>>,
    pub(super) timers: Timers<S::Timer>,
    next_write: u64,
}

impl<S: ShardState> Default for Runtime<S> {
    fn default() -> Self {
        Self {
            shards: SortedMap::new(),
            writes: SortedMap::new(),
            timers: Timers::default(),
            next_write: 0,
        }
    }
}

impl<S: ShardState> Runtime<S> {
    /// Returns whether this broker coordinates the partition in the given leader epoch, even if it
    /// is still loading.
    pub(super) fn coordinates(&self, partition: TopicPartition, epoch: LeaderEpoch) -> bool {
        self.shards.get(&partition.partition).is_some_and(|shard| shard.epoch == epoch)
    }

    /// Starts loading a partition that this broker now leads. Returns `false` if the broker has no
    /// log for the partition.
    pub(super) fn begin_load(
        &mut self,
        partition: TopicPartition,
        epoch: LeaderEpoch,
        shard: S,
        ctx: &CoordinatorContext<'_, '_>,
    ) -> bool {
        let Some(log) = ctx.partitions.get(partition).map(Partition::log) else { return false };
        // Load only up to the current log end, because this coordinator writes all later records
        // itself and does not need to replay them.
        let loading = Some(LoadProgress { next: log.start_offset(), end: log.end_offset() });
        assert!(
            !self.shards.contains_key(&partition.partition),
            "a coordinator must unload a partition before it loads the partition again"
        );
        self.shards.insert(partition.partition, CoordinatedPartition { epoch, loading, shard });
        self.timers.set(
            RuntimeTimer::Load(partition.partition).into(),
            ctx.mono(),
            ctx.causal_context(),
        );
        true
    }

    /// Releases a partition after its leader or leader epoch has changed. Returns the partition's
    /// state and its pending writes, whose outcome is unknown because the next leader may truncate
    /// them.
    pub(super) fn unload(
        &mut self,
        partition: TopicPartition,
    ) -> Option<(S, Vec<DelayedWrite<S::Write>>)> {
        let released = self.shards.remove(&partition.partition)?;
        let (abandoned, remaining): (Vec<_>, Vec<_>) = std::mem::take(&mut self.writes)
            .into_iter()
            .partition(|(_, write)| write.partition == partition);
        self.writes = remaining.into_iter().collect();
        abandoned
            .iter()
            .for_each(|(write_id, _)| self.timers.cancel(RuntimeTimer::Commit(*write_id).into()));
        self.timers.cancel(RuntimeTimer::Load(partition.partition).into());
        Some((released.shard, abandoned.into_iter().map(|(_, write)| write).collect()))
    }

    /// Returns NOT_COORDINATOR if this broker does not coordinate the partition, or
    /// COORDINATOR_LOAD_IN_PROGRESS if the partition is still loading.
    pub(super) fn ensure_active(&self, partition: PartitionIndex) -> Result<(), ErrorCode> {
        match self.shards.get(&partition) {
            None => Err(ErrorCode::NotCoordinator),
            Some(shard) if shard.loading.is_some() => Err(ErrorCode::CoordinatorLoadInProgress),
            Some(_) => Ok(()),
        }
    }

    /// Returns the fully loaded partitions and their states.
    pub(super) fn active_shards(&self) -> impl Iterator<Item = (PartitionIndex, &S)> {
        let active_shards = self.shards.iter().filter(|(_, shard)| shard.loading.is_none());
        active_shards.map(|(partition, shard)| (*partition, &shard.shard))
    }

    /// Defers the action `on_commit` until all records below `end` are committed. The caller must
    /// then check whether the records are already committed. With a single replica, records are
    /// always committed immediately.
    pub(super) fn delay_until_committed(
        &mut self,
        partition: TopicPartition,
        end: Offset,
        on_commit: S::Write,
        limit: Duration,
        ctx: &CoordinatorContext<'_, '_>,
    ) {
        self.next_write += 1;
        let write_id = self.next_write;
        self.timers.set(
            RuntimeTimer::Commit(write_id).into(),
            ctx.mono().plus(limit),
            ctx.causal_context(),
        );
        self.writes.insert(
            write_id,
            DelayedWrite { partition, end, causal_context: ctx.causal_context(), on_commit },
        );
    }

    /// Returns the IDs of the partition's pending writes that are now committed.
    pub(super) fn committed_writes(
        &self,
        partition: TopicPartition,
        high_watermark: Offset,
    ) -> Vec<u64> {
        let is_committed = |write: &DelayedWrite<S::Write>| {
            write.partition == partition && write.end <= high_watermark
        };
        self.writes
            .iter()
            .filter(|(_, write)| is_committed(write))
            .map(|(write_id, _)| *write_id)
            .collect()
    }

    /// Removes a committed write from the pending writes. The trace attributes subsequent events to
    /// the event that caused the write. Returns `None` if the write was already completed as a side
    /// effect of another write.
    pub(super) fn take_committed(
        &mut self,
        write_id: u64,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Option<DelayedWrite<S::Write>> {
        self.timers.cancel(RuntimeTimer::Commit(write_id).into());
        let write = self.writes.remove(&write_id)?;
        assert!(
            ctx.partitions
                .get(write.partition)
                .is_some_and(|replica| write.end <= replica.high_watermark()),
            "a write must be committed before it completes"
        );
        let cause = ctx.latest();
        ctx.resume(CausalContext { cause, ..write.causal_context });
        Some(write)
    }

    /// Returns whether a loading partition has been fully replayed and its records are now
    /// committed.
    pub(super) fn is_load_committed(
        &self,
        partition: TopicPartition,
        high_watermark: Offset,
    ) -> bool {
        let loading = self.shards.get(&partition.partition).and_then(|shard| shard.loading);
        loading.is_some_and(|loading| loading.next >= loading.end && high_watermark >= loading.end)
    }

    /// Replays the next chunk of a partition's log.
    pub(super) fn load(
        &mut self,
        partition: TopicPartition,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> LoadStatus {
        let Some(coordinated) = self.shards.get_mut(&partition.partition) else {
            return LoadStatus::InProgress;
        };
        let (Some(mut loading), Some(replica)) =
            (coordinated.loading, ctx.partitions.get(partition))
        else {
            return LoadStatus::InProgress;
        };
        if loading.next < loading.end {
            let read = replica.log().read(loading.next, loading.end, LOAD_BYTES, ctx.cx);
            let Some(next) =
                read.ok().and_then(|batches| replay(&mut coordinated.shard, batches, loading).ok())
            else {
                return LoadStatus::Unreadable;
            };
            loading.next = next;
            coordinated.loading = Some(loading);
            if loading.next < loading.end {
                self.timers.set(
                    RuntimeTimer::Load(partition.partition).into(),
                    ctx.mono(),
                    ctx.causal_context(),
                );
                return LoadStatus::InProgress;
            }
        }
        // The log is fully replayed but not fully committed, so loading resumes when the high
        // watermark advances.
        if replica.high_watermark() < loading.end && S::awaits_commit(ctx) {
            return LoadStatus::InProgress;
        }
        assert!(loading.next >= loading.end, "a coordinator must replay its whole log");
        coordinated.loading = None;
        LoadStatus::Complete
    }
}

/// Replays batches that were read from the log and returns the next offset to read.
fn replay<S: ShardState>(
    shard: &mut S,
    batches: Vec<bytes::Bytes>,
    loading: LoadProgress,
) -> Result<Offset, StorageError> {
    // An empty read means that compaction has removed all remaining records before the end offset.
    let mut next = if batches.is_empty() { loading.end } else { loading.next };
    for bytes in batches {
        let batch = RecordBatch::decode(bytes)?;
        next = batch.header.last_offset().next();
        shard.replay(&batch)?;
    }
    Ok(next)
}

/// Appends key-value records as one atomic batch and returns the offset after the batch.
///
/// Errors from [`CoordinatorContext::append`] are propagated.
pub(super) fn append(
    to: TopicPartition,
    records: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>,
    ctx: &mut CoordinatorContext<'_, '_>,
) -> Result<Offset, ErrorCode> {
    let now = ctx.wall();
    let mut batch = BatchBuilder::new(now);
    for (key, value) in records {
        batch.append(now, Some(&key), value.as_deref(), &[]);
    }
    ctx.append(to, &batch.build())
}

impl<S> Deref for CoordinatedPartition<S> {
    type Target = S;

    fn deref(&self) -> &S {
        &self.shard
    }
}

impl<S> DerefMut for CoordinatedPartition<S> {
    fn deref_mut(&mut self) -> &mut S {
        &mut self.shard
    }
}
