//! Makes idle partitions cheap to replicate.
//!
//! A follower's Fetch request lists every partition that it follows, although most partitions of a
//! large cluster have no new records. Kafka omits those partitions by using fetch sessions
//! (KIP-227). The simulator instead caches a small summary of each replica. If the summary shows
//! that a fetch would find no records and change no offsets, neither broker accesses its replica.
//!
//! Such a fetch still shows that the follower is caught up. The summary stores the time of the
//! fetch, and the leader's follower progress is updated before the replica is next modified. Until
//! then, the follower has all of the leader's records, so it counts as caught up regardless of that
//! time.
//!
//! Invariant: the summary has no effect on the events of a run.

use super::partition::{Partition, Role};
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::protocol::{FetchPartition, FetchedPartition, ReplicaState};
use tribunal_model::time::Instant;

/// The state of a replica that appears in Fetch requests and responses.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaOffsets {
    pub(crate) log_start: Offset,
    pub(crate) high_watermark: Offset,
    pub(crate) end: Offset,
    /// The epoch that a fetch at the log end offset includes (see [`Partition::fetch_position`]).
    pub(crate) last_epoch: Option<LeaderEpoch>,
    epoch: Option<LeaderEpoch>,
    is_following: bool,
}

impl ReplicaOffsets {
    /// Returns whether applying the leader's response would leave this follower unchanged.
    pub(crate) fn is_unchanged_by(&self, fetched: &FetchedPartition) -> bool {
        self.is_following
            && fetched.error.is_none()
            && fetched.diverging_epoch.is_none()
            && fetched.batches.is_empty()
            && fetched.high_watermark == self.high_watermark
            && fetched.log_start_offset <= self.log_start
    }
}

/// Returns whether this fetch and the follower's previous fetch are at the leader's log end offset.
fn is_repeated_at_end(replica: &Partition, from: ReplicaState, offset: Offset) -> bool {
    let Role::Leader(leader) = &replica.role else { return false };
    leader.followers.iter().any(|it| it.broker == from.broker && it.end == Some(offset))
        && offset == replica.log.end_offset()
}

/// The cached summary of a replica, which is computed when it is first needed.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaSummary {
    offsets: Option<ReplicaOffsets>,
    /// A leader's in-sync followers that have the same log start offset and log end offset as the
    /// leader. Each follower is listed with the time of its last fetch, if the replica does not
    /// have that time yet.
    idle: Vec<(ReplicaState, Option<Instant>)>,
}

impl ReplicaSummary {
    #[inline]
    pub(super) fn offsets(&mut self, replica: &Partition) -> ReplicaOffsets {
        self.offsets.unwrap_or_else(|| self.compute(replica))
    }

    /// See [`Partitions::fetch_idle`](super::Partitions::fetch_idle).
    #[inline]
    pub(super) fn fetch_idle(
        &mut self,
        replica: &Partition,
        from: ReplicaState,
        item: &FetchPartition,
        fetched_at: Option<Instant>,
    ) -> Option<ReplicaOffsets> {
        // Do not compute a summary that the processing of this fetch would discard.
        if self.offsets.is_none() && !is_repeated_at_end(replica, from, item.fetch_offset) {
            return None;
        }
        let offsets = self.offsets(replica);
        let sent = (
            item.current_leader_epoch,
            item.log_start_offset,
            item.fetch_offset,
            item.last_fetched_epoch,
        );
        if sent != (offsets.epoch, offsets.log_start, offsets.end, offsets.last_epoch) {
            return None;
        }
        let (_, last) = self.idle.iter_mut().find(|(follower, _)| *follower == from)?;
        *last = fetched_at.or(*last);
        Some(offsets)
    }

    /// Passes the stored fetch times to the replica and clears the summary, because the replica is
    /// about to be modified.
    pub(super) fn discard(&mut self, replica: &mut Partition) {
        let (Some(ReplicaOffsets { end, .. }), Role::Leader(leader)) =
            (self.offsets.take(), &mut replica.role)
        else {
            return;
        };
        for (from, fetched_at) in self.idle.drain(..) {
            if let Some((follower, at)) = leader.follower_mut(from.broker).zip(fetched_at) {
                follower.record_fetch(end, end, from.epoch, at);
            }
        }
    }

    fn compute(&mut self, replica: &Partition) -> ReplicaOffsets {
        let (log_start, (end, last_epoch)) = (replica.log.start_offset(), replica.fetch_position());
        let matches_log = |last| {
            replica
                .end_offset_for_epoch(last)
                .is_some_and(|(epoch, epoch_end)| epoch >= last && epoch_end >= end)
        };
        if let Role::Leader(leader) = &replica.role
            && last_epoch.is_none_or(matches_log)
        {
            let caught_up = leader
                .followers
                .iter()
                .filter(|follower| follower.end == Some(end) && follower.log_start == log_start);
            // A follower outside the ISR is never idle, because each of its fetches can cause an
            // ISR expansion.
            for follower in
                caught_up.filter(|follower| leader.isr.committed.contains(follower.broker))
            {
                self.idle.push((
                    ReplicaState {
                        broker: follower.broker,
                        epoch: follower.broker_epoch,
                        directory: None,
                    },
                    None,
                ));
            }
        }
        let (high_watermark, epoch, is_following) =
            (replica.high_watermark, replica.epoch, replica.followed_leader().is_some());
        *self.offsets.insert(ReplicaOffsets {
            log_start,
            high_watermark,
            end,
            last_epoch,
            epoch,
            is_following,
        })
    }
}
