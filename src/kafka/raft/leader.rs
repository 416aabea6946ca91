//! The quorum leader's in-memory state, including replica progress and waiting fetches.
//!
//! The leader tracks the fetch offset of each replica and derives the high watermark from the
//! voters' offsets. If no new records are available, the leader holds a fetch until the fetch's
//! maximum wait expires. However, the leader responds immediately if the replica does not know the
//! current high watermark (KIP-1166).
//!
//! Invariant: `high_watermark` never decreases, and a majority of the voters has flushed every
//! record below it. The high watermark is unknown until a majority has flushed the first record of
//! the leader's own epoch.
//!
//! See KIP-595 and Kafka's `LeaderState` and `BatchAccumulator`.
//!
//! Kafka differs: KIP-1166 adds the follower's high watermark to the fetch request, whereas the
//! simulated leader tracks that value per connection. The simulated leader also advances the high
//! watermark only after flushing, whereas a Kafka leader that is the only voter advances it before
//! flushing.

use tribunal_model::sorted::{SortedMap, SortedSet, StableSort};

use bytes::Bytes;

use super::quorum;
use super::voters::VoterSet;
use tribunal_model::context::ReplyTo;
use tribunal_model::event::ConnectionNumber;
use tribunal_model::ids::{Offset, ProcessId, Step, VoterKey};
use tribunal_model::protocol::FetchPartition;
use tribunal_model::time::{CausalContext, Instant};

/// The state of a server in the Leader role.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderState {
    /// The offset of the epoch's first record.
    pub epoch_start: Offset,
    /// Buffered records that will be written as one batch.
    pub pending: Vec<Bytes>,
    /// The progress of every voter and observer that has fetched from this leader.
    pub replicas: SortedMap<VoterKey, ReplicaProgress>,
    /// The exclusive end offset of the committed log, or `None` until a record is committed in this
    /// epoch.
    pub high_watermark: Option<Offset>,
    /// The voters that have not yet acknowledged this leader.
    pub unacknowledged: SortedSet<ProcessId>,
    /// The voters that have fetched since the check-quorum timer was last reset. The timer is reset
    /// whenever a majority has fetched.
    pub fetchers: SortedSet<ProcessId>,
    pub delayed_fetches: SortedMap<FollowerConnection, DelayedMetadataFetch>,
    /// The high watermark most recently sent to each follower, and the connection on which it was
    /// sent.
    pub sent_high_watermarks: SortedMap<ProcessId, (ConnectionNumber, Option<Offset>)>,
    /// The replica that will be added as a voter once it catches up.
    pub joining: Option<JoiningVoter>,
    /// The voter changes that have been appended but not yet committed.
    pub changes: Vec<VoterChange>,
}

/// A notification that the high watermark has advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The new high watermark. All records below this offset are committed.
    pub end: Offset,
    /// The event that caused the notification. The leader uses the event for the commit, and other
    /// servers use the event for the arrival of the leader's message.
    pub step: Step,
}

/// Identifies a follower and its connection to the leader.
pub(super) type FollowerConnection = (ProcessId, ConnectionNumber);

/// The leader's view of a replica's progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplicaProgress {
    /// The replica's log end offset. If the replica is a voter, it has flushed all records below
    /// this offset.
    pub end: Offset,
    /// The time of the replica's last fetch.
    pub fetched_at: Instant,
    /// The leader's log end offset at the time of the replica's last fetch.
    pub leader_end_at_fetch: Offset,
    /// Whether the replica has ever caught up. A replica catches up when it fetches from at least
    /// the log end offset that the leader had at the previous fetch.
    pub is_caught_up: bool,
}

/// A fetch request that is waiting for new records.
#[derive(Clone, Copy, Debug)]
pub(super) struct DelayedMetadataFetch {
    pub reply_to: ReplyTo,
    pub item: FetchPartition,
    pub max_bytes: u32,
}

/// A replica that is waiting to be added as a voter.
#[derive(Clone, Copy, Debug)]
pub(super) struct JoiningVoter {
    pub voter: VoterKey,
    pub reply_to: ReplyTo,
    pub causal_context: CausalContext,
}

/// An uncommitted change to the voter set.
#[derive(Clone, Copy, Debug)]
pub(super) struct VoterChange {
    /// The change is committed when the high watermark reaches this offset.
    pub end: Offset,
    pub kind: ChangeKind,
    pub reply_to: ReplyTo,
}

/// The type of request that changed the voter set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChangeKind {
    Add,
    Remove,
    Update,
}

impl LeaderState {
    /// Creates the leader state for a new epoch that starts at `epoch_start`. The epoch must
    /// already be persisted.
    pub(super) fn new(epoch_start: Offset, others: SortedSet<ProcessId>) -> Self {
        Self { epoch_start, unacknowledged: others, ..Self::default() }
    }

    /// Updates a replica's progress after a fetch at `offset`, which acknowledges all earlier
    /// records. Returns `true` if the replica has just caught up for the first time.
    pub(super) fn record_fetch(
        &mut self,
        replica: VoterKey,
        offset: Offset,
        log_end: Offset,
        now: Instant,
    ) -> bool {
        let fresh = ReplicaProgress {
            end: Offset::ZERO,
            fetched_at: now,
            leader_end_at_fetch: log_end,
            is_caught_up: false,
        };
        let progress = self.replicas.entry(replica).or_insert(fresh);
        let had_caught_up = progress.is_caught_up;
        // Compare against the leader's log end offset at the previous fetch, because under
        // continuous appends no replica ever reaches the current log end offset.
        progress.is_caught_up |= offset >= progress.leader_end_at_fetch;
        progress.end = offset;
        progress.fetched_at = now;
        progress.leader_end_at_fetch = log_end;
        progress.is_caught_up && !had_caught_up
    }

    /// Notes that `voter` is following this leader. Once a majority of the voters has fetched,
    /// clears `fetchers` and returns `true`.
    pub(super) fn record_fetching_voter(&mut self, voter: ProcessId, needed: usize) -> bool {
        self.unacknowledged.remove(&voter);
        self.fetchers.insert(voter);
        let is_majority = self.fetchers.len() >= needed;
        if is_majority {
            self.fetchers.clear();
        }
        is_majority
    }

    /// Computes the high watermark from the voters' progress. `local_end` is the end offset that
    /// the leader has flushed.
    pub(super) fn committed_end(
        &self,
        voters: &VoterSet,
        local: VoterKey,
        local_end: Offset,
    ) -> Option<Offset> {
        let voter_end = |voter: VoterKey| match self.replicas.get(&voter) {
            // A leader that is being removed is no longer in the voter set, so its own log does not
            // count (Raft, section 6).
            _ if voter == local => local_end,
            Some(progress) => progress.end,
            None => Offset::ZERO,
        };
        quorum::committed_end(voters.iter().map(voter_end).collect(), self.epoch_start)
    }

    /// Returns the other voters in descending order of log end offset.
    pub(super) fn successors(&self, voters: &VoterSet, local: ProcessId) -> Vec<ProcessId> {
        let end = |voter: &VoterKey| {
            self.replicas.get(voter).map(|progress| progress.end).unwrap_or_default()
        };
        let mut others: Vec<VoterKey> =
            voters.iter().filter(|voter| voter.voter != local).collect();
        others.stable_sort_by_key(|voter| (std::cmp::Reverse(end(voter)), voter.voter));
        others.into_iter().map(|voter| voter.voter).collect()
    }
}
