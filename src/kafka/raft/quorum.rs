//! Pure functions for quorum decisions.
//!
//! These functions compute the offset replicated to a majority, decide elections, compare logs and
//! stagger the elections that follow a leader's resignation. Raft's safety relies on the fact that
//! any two majorities of the same voter set have at least one voter in common.
//!
//! Invariant: the committed end offset is the largest offset that more than half of the voters have
//! reached. The computed offset can decrease if a voter's log shrinks, so the caller must keep its
//! high watermark from decreasing (see [`super::leader`]).
//!
//! See KIP-595, sections 5.4.1 (log comparison) and 5.4.2 (committing records from earlier epochs)
//! of the Raft paper, and Kafka's `EpochElection` and
//! `KafkaRaftClient.strictExponentialElectionBackoffMs`.

use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Duration;

/// Returns the smallest number of votes that forms a majority of `voters`.
#[must_use]
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// Returns the largest end offset that a majority of the voters has reached, or `None` if there are
/// no voters. `ends` contains each voter's flushed end offset, in any order.
#[must_use]
pub fn majority_end_offset(mut ends: Vec<Offset>) -> Option<Offset> {
    let majority = majority(ends.len());
    ends.stable_sort_by(|left, right| right.cmp(left));
    // The end offsets are sorted in descending order, so the first `majority` entries belong to a
    // majority of the voters. The smallest of those entries is the highest offset that a majority
    // has reached.
    ends.get(majority - 1).copied()
}

// ANCHOR: committed-end
/// Returns the exclusive end offset of the committed log. Returns `None` until a majority has the
/// record at `epoch_start`, which is the first record of the leader's own epoch. Until then, a
/// record from an earlier leader can still be overwritten even if a majority has it (Raft, figure
/// 8).
#[must_use]
pub fn committed_end(ends: Vec<Offset>, epoch_start: Offset) -> Option<Offset> {
    majority_end_offset(ends).filter(|end| *end > epoch_start)
}
// ANCHOR_END: committed-end

/// The state of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    Won,
    /// The candidate can no longer win a majority.
    Lost,
    /// The election is still undecided.
    Open,
}

/// Returns the state of an election among `voters`, given the number of granted and rejected votes.
#[must_use]
pub fn election(voters: usize, granted: usize, rejected: usize) -> Election {
    if granted >= majority(voters) {
        Election::Won
    } else if voters.saturating_sub(rejected) < majority(voters) {
        Election::Lost
    } else {
        Election::Open
    }
}

/// Returns the number of other voters that must fetch within the check-quorum timeout for the
/// leader to keep its majority.
#[must_use]
pub fn followers_needed(voters: usize, leader_is_voter: bool) -> usize {
    majority(voters) - usize::from(leader_is_voter)
}

/// A pair that holds the epoch of a log's last record and the log end offset. Elections compare
/// logs by these two values, in that order.
pub type EpochAndOffset = (Option<LeaderEpoch>, Offset);

/// Returns whether the candidate's log is at least as up to date as the voter's log. If so, the
/// candidate has every record that the voter may have helped commit.
#[must_use]
pub fn is_up_to_date(candidate: EpochAndOffset, voter: EpochAndOffset) -> bool {
    candidate >= voter
}

/// Returns the delay before the successor at zero-based `index` starts an election after the leader
/// resigns. The first successor does not wait. The delay then doubles with each position in the
/// successor list, up to `max_backoff`.
#[must_use]
pub fn successor_backoff(index: usize, successors: usize, max_backoff: Duration) -> Duration {
    let Some(doublings) = index.checked_sub(1) else { return Duration::ZERO };
    let min_backoff = max_backoff.0 >> successors.saturating_sub(1).min(63);
    let factor =
        1_u64.checked_shl(u32::try_from(doublings).unwrap_or(u32::MAX)).unwrap_or(u64::MAX);
    Duration(min_backoff.saturating_mul(factor).min(max_backoff.0))
}
