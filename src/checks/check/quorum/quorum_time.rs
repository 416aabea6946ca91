//! Measures how long the metadata quorum had no leader or several leaders, and counts voter set
//! changes.
//!
//! Two simultaneous leaders are not a safety violation, because they have different epochs and only
//! one of them can commit. The overlap is still measured, because KAFKA-15489 is about how long a
//! former leader keeps serving requests.
//!
//! Invariant: the counters always include all time up to the latest leadership change.

use tribunal_model::sorted::SortedSet;

use tribunal_model::event::{QuorumRole, VoterSetFacts};
use tribunal_model::expect::Counts;
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId};
use tribunal_model::time::Instant;

/// The nodes that currently act as the quorum leader, and the time of the latest leadership change.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct QuorumTime {
    leaders: SortedSet<ProcessId>,
    since: Instant,
    /// The duration of the first election, in microseconds. Cluster startup does not count as an
    /// outage.
    pub(in crate::check) first_election_us: u64,
    had_leader: bool,
    voter_sets: SortedSet<(Offset, LeaderEpoch)>,
}

impl QuorumTime {
    /// Stores a node's new role.
    pub(in crate::check) fn change_role(
        &mut self,
        at: Instant,
        process: ProcessId,
        role: QuorumRole,
        counts: &mut Counts,
    ) {
        if role == QuorumRole::Leader {
            self.begin(at, process, counts);
        } else {
            self.end(at, process, counts);
        }
    }

    /// Notes that a node has started acting as the leader.
    pub(in crate::check) fn begin(&mut self, at: Instant, process: ProcessId, counts: &mut Counts) {
        if !self.leaders.contains(&process) {
            self.count_until(at, counts);
            self.had_leader = true;
            self.leaders.insert(process);
        }
    }

    /// Notes that a node is not acting as the leader, because it learned of another leader or
    /// terminated.
    pub(in crate::check) fn end(&mut self, at: Instant, process: ProcessId, counts: &mut Counts) {
        if self.leaders.contains(&process) {
            self.count_until(at, counts);
            self.leaders.remove(&process);
        }
    }

    /// Returns whether any live node acts as the leader.
    pub(in crate::check) fn has_leader(&self) -> bool {
        !self.leaders.is_empty()
    }

    /// Adds the time since the latest leadership change to the counters.
    pub(in crate::check) fn count_until(&mut self, at: Instant, counts: &mut Counts) {
        let span = at.0.saturating_sub(self.since.0);
        match self.leaders.len() {
            0 => {
                counts.leaderless_us += span;
                self.first_election_us += if self.had_leader { 0 } else { span };
            }
            1 => {}
            _ => counts.rival_leader_us += span,
        }
        self.since = at;
    }

    /// Notes that a node uses this voter set. Each set is counted once, when the first node uses
    /// it.
    pub(in crate::check) fn change_voters(&mut self, voters: &VoterSetFacts, counts: &mut Counts) {
        if voters.offset > Offset::ZERO && self.voter_sets.insert((voters.offset, voters.epoch)) {
            counts.voter_changes += 1;
        }
    }
}
