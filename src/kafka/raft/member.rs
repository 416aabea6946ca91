//! The state shared by all quorum roles, and the transitions between roles.
//!
//! A server is always in one of the roles listed in [`super::node`]. Each transition persists the
//! epoch, leader and vote, discards the requests and timers of the old role, and starts the timers
//! of the new role. This module corresponds to Kafka's `QuorumState` and `KafkaRaftClient`.
//!
//! Invariant: only `transition_to` changes the role and the quorum state. If the state has changed,
//! `transition_to` writes it to disk before emitting an event. The epoch never decreases.

use std::mem;
use std::sync::Arc;
use tribunal_model::context::JumpDetector;
use tribunal_model::internal::Timer;
use tribunal_model::sorted::SortedSet;

use bytes::Bytes;

use super::download::SnapshotDownload;
use super::interface::{RaftNotification, RaftSetup};
use super::leader::{Commit, FollowerConnection, LeaderState};
use super::metadata_log::MetadataLog;
use super::peers::QuorumPeers;
use super::state::{QuorumState, directory_id};
use super::voters::VoterSet;
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::{QuorumRole, RaftFact, ResignReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, VoterKey};
use tribunal_model::time::{Duration, Instant, Timers};

/// A running server in the metadata quorum.
#[derive(Clone, Debug)]
pub(super) struct QuorumMember {
    pub setup: Arc<RaftSetup>,
    /// This server's node ID, plus its directory ID if the quorum uses directory IDs to identify
    /// voters.
    pub local_key: VoterKey,
    /// The quorum state, which matches the copy on disk.
    pub state: QuorumState,
    pub role: RoleState,
    pub log: MetadataLog,
    /// The exclusive end offset of the records that this server knows to be committed. The value
    /// survives role changes.
    pub high_watermark: Offset,
    pub peers: QuorumPeers,
    pub timers: Timers<RaftTimer>,
    pub notifications: Vec<RaftNotification>,
    pub is_snapshot_due: bool,
    pub jumps: JumpDetector,
    /// The time at which a server that is shutting down exits, even if no leader is known.
    pub shutdown_deadline: Option<Instant>,
}

/// A server's role in the quorum, together with the state specific to that role.
#[derive(Clone, Debug)]
pub(super) enum RoleState {
    Unattached(UnattachedState),
    /// The server is requesting pre-votes (KIP-996).
    Prospective(VoteTally),
    /// The server is requesting votes.
    Candidate(VoteTally),
    Leader(Box<LeaderState>),
    Follower(FollowerState),
    /// The server has resigned as leader.
    Resigned(ResignedState),
}

/// The state of a server that does not know the current leader, and therefore queries each voter in
/// turn.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct UnattachedState {
    pub next_voter: usize,
}

/// The votes or pre-votes received so far.
#[derive(Clone, Debug)]
pub(super) struct VoteTally {
    pub granted: SortedSet<ProcessId>,
    pub rejected: SortedSet<ProcessId>,
}

/// The state of a follower. The leader's ID is also stored in the quorum state.
#[derive(Clone, Debug)]
pub(super) struct FollowerState {
    pub leader: ProcessId,
    /// Whether the leader has responded to a fetch in this epoch. While
    /// this flag is set, the follower rejects pre-votes.
    pub has_fetched: bool,
    pub download: Option<SnapshotDownload>,
    /// The index of the next voter that the follower asks when it cannot reach the leader.
    pub next_voter: usize,
}

/// The state of a former leader between its resignation and the next election.
#[derive(Clone, Debug)]
pub(super) struct ResignedState {
    /// The preferred successors, in descending order of log end offset.
    pub successors: Vec<ProcessId>,
    /// The voters that have not yet acknowledged the EndQuorumEpoch request.
    pub unacknowledged: SortedSet<ProcessId>,
}

/// The timers of a quorum server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RaftTimer {
    /// The election timeout.
    Election,
    /// Fires when the leader has not responded within the fetch timeout.
    Fetch,
    /// Fires when a majority of the voters has not fetched from this leader in time.
    CheckQuorum,
    /// Fires when the linger time of the buffered records expires.
    Write,
    /// Fires when the maximum wait of a delayed fetch expires.
    DelayedFetch(FollowerConnection),
    /// Fires when a voter change times out.
    VoterChange,
    /// Fires when the snapshot interval elapses.
    Snapshot,
    /// Fires when a request to a peer times out.
    RequestTimeout(ProcessId),
    /// Fires when the retry backoff for a peer expires.
    Retry(ProcessId),
}

impl RoleState {
    pub(super) fn kind(&self) -> QuorumRole {
        match self {
            Self::Unattached(_) => QuorumRole::Unattached,
            Self::Prospective(_) => QuorumRole::Prospective,
            Self::Candidate(_) => QuorumRole::Candidate,
            Self::Leader(_) => QuorumRole::Leader,
            Self::Follower(_) => QuorumRole::Follower,
            Self::Resigned(_) => QuorumRole::Resigned,
        }
    }
}

impl VoteTally {
    /// Creates a ballot that contains only this server's own vote.
    fn with_self_vote(local: ProcessId) -> Self {
        Self { granted: SortedSet::from([local]), rejected: SortedSet::new() }
    }
}

impl QuorumMember {
    /// Reads the log and the quorum state from disk. Returns an error if the disk fails.
    pub(super) fn open(setup: Arc<RaftSetup>, cx: &mut Context<'_>) -> Result<Self, StorageError> {
        let uses_directory_ids = setup.variants.voter_uuid.is_on();
        let directory = directory_id(setup.variants.folder_sync, cx)?;
        let local =
            VoterKey { voter: setup.me, directory: uses_directory_ids.then_some(directory) };
        let mut state = QuorumState::read(cx)?;
        let initial = VoterSet::initial(&setup.voters, uses_directory_ids);
        let mut log = MetadataLog::open(initial, &setup.config, setup.variants.folder_sync, cx)?;
        // Persist unflushed records from the previous incarnation before other servers see them.
        log.flush(cx)?;
        let last_epoch = log.last_epoch_and_end().0.unwrap_or_default();
        // The quorum state file was lost or is older than the log. A leader was already elected for
        // the log's last epoch, so another vote in that epoch cannot change the outcome
        // (`QuorumState.initialize`).
        if state.epoch < last_epoch {
            state = QuorumState { epoch: last_epoch, leader: None, voted_for: None };
        }
        let committed = log.newest_snapshot().map_or(Offset::ZERO, |newest| newest.end);
        Ok(Self {
            setup,
            local_key: local,
            state,
            role: RoleState::Unattached(UnattachedState::default()),
            log,
            high_watermark: committed,
            peers: QuorumPeers::default(),
            timers: Timers::default(),
            notifications: Vec::new(),
            is_snapshot_due: false,
            jumps: JumpDetector::default(),
            shutdown_deadline: None,
        })
    }

    /// Enters the initial role, which is determined by the persisted state.
    pub(super) fn begin(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        cx.emit(RaftFact::VotersChanged { voters: Arc::new(self.log.voters().facts()) });
        if let Some(newest) = self.log.newest_snapshot() {
            self.notifications.push(RaftNotification::SnapshotLoaded { end: newest.end });
        }
        self.arm_snapshot_timer(cx);
        let QuorumState { epoch, leader, voted_for } = self.state;
        // A sole voter need not wait, because no other server can be the leader or request its
        // vote.
        if self.is_voter() && self.log.voters().voters.len() == 1 {
            return self.start_election(cx);
        }
        match leader {
            // This server was the leader of the current epoch when it stopped. The server starts in
            // the Resigned role so that it cannot vote or append in that epoch. Otherwise, if
            // unflushed records were lost, the same offset and epoch could identify two different
            // records (`QuorumState.initialize`).
            Some(leader) if leader == self.local_key.voter && self.is_voter() => {
                self.transition_to(
                    RoleState::Resigned(ResignedState {
                        successors: Vec::new(),
                        unacknowledged: self.other_voters(),
                    }),
                    self.state,
                    cx,
                )?;
                self.arm_election_timer(cx);
                Ok(())
            }
            Some(leader) if leader != self.local_key.voter => {
                self.become_follower(epoch, leader, cx)
            }
            // Resume the interrupted election. Voters that already voted for this server will grant
            // their votes again.
            Some(_) | None if voted_for == Some(self.local_key) && self.is_voter() => {
                self.transition_to(
                    RoleState::Candidate(VoteTally::with_self_vote(self.local_key.voter)),
                    self.state,
                    cx,
                )?;
                self.arm_election_timer(cx);
                Ok(())
            }
            Some(_) | None => self.become_unattached(epoch, cx),
        }
    }

    /// Returns whether this server is a voter according to its local log.
    pub(super) fn is_voter(&self) -> bool {
        self.log.voters().voters.contains(self.local_key)
    }

    pub(super) fn other_voters(&self) -> SortedSet<ProcessId> {
        self.log
            .voters()
            .voters
            .iter()
            .map(|key| key.voter)
            .filter(|voter| *voter != self.local_key.voter)
            .collect()
    }

    /// Returns the leader of the current epoch, if known.
    pub(super) fn leader(&self) -> Option<ProcessId> {
        match self.role {
            // The quorum state still lists this server as the leader, but clients must not be
            // directed to a server that no longer accepts records.
            RoleState::Resigned(_) => None,
            RoleState::Unattached(_)
            | RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Leader(_)
            | RoleState::Follower(_) => self.state.leader,
        }
    }

    /// Returns the offset that the next appended record will receive.
    pub(super) fn next_offset(&self) -> Offset {
        match &self.role {
            RoleState::Leader(leader) => self.log.end().plus(leader.pending.len() as u64),
            RoleState::Unattached(_)
            | RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Follower(_)
            | RoleState::Resigned(_) => self.log.end(),
        }
    }

    /// Persists the new state, applies it and emits an event, in that order. Every role change goes
    /// through this function.
    fn transition_to(
        &mut self,
        role: RoleState,
        state: QuorumState,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.assert_transition(&role, state);
        if state != self.state {
            state.write(self.setup.variants.folder_sync, cx)?;
        }
        let before = (self.role.kind(), self.state.epoch, self.leader());
        let old_epoch = mem::replace(&mut self.state, state).epoch;
        let old_role = mem::replace(&mut self.role, role);
        // Ignore responses to requests that were sent in the old role. For example, a granted
        // pre-vote must not count as a vote.
        self.peers.clear_requests();
        self.timers = Timers::default();
        self.arm_snapshot_timer(cx);
        let now = (self.role.kind(), self.state.epoch, self.leader());
        if now != before {
            cx.emit(RaftFact::QuorumRoleChanged { role: now.0, epoch: now.1, leader: now.2 });
        }
        // Respond to waiting fetches immediately, so that the followers can look for the next
        // leader without waiting for a timeout (KAFKA-10677).
        if let RoleState::Leader(leader) = old_role {
            self.notifications.push(RaftNotification::StoppedLeading { epoch: old_epoch });
            self.fail_waiting_requests(*leader, cx);
        }
        Ok(())
    }

    /// Transitions to Unattached. A running election timer keeps its deadline when the epoch
    /// increases.
    pub(super) fn become_unattached(
        &mut self,
        epoch: LeaderEpoch,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        // A higher epoch does not reset the election timeout. Otherwise, a candidate with a stale
        // log could keep incrementing the epoch and prevent the other voters from ever starting an
        // election (`QuorumState.transitionToUnattached`).
        let left = self.timers.due(&RaftTimer::Election).filter(|_| epoch > self.state.epoch);
        let same_epoch_state = QuorumState { leader: None, ..self.state };
        let state = if epoch > self.state.epoch {
            QuorumState { epoch, leader: None, voted_for: None }
        } else {
            same_epoch_state
        };
        self.transition_to(RoleState::Unattached(UnattachedState::default()), state, cx)?;
        match left {
            Some(due) if self.is_voter() => {
                self.timers.set(RaftTimer::Election, due, cx.causal_context());
            }
            Some(_) | None => self.arm_election_timer(cx),
        }
        Ok(())
    }

    pub(super) fn become_follower(
        &mut self,
        epoch: LeaderEpoch,
        leader: ProcessId,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        assert!(leader != self.local_key.voter, "a server cannot follow itself");
        // Keep the vote if the epoch is unchanged, so that this server cannot vote twice after
        // losing the leader.
        let voted_for = self.state.voted_for.filter(|_| epoch == self.state.epoch);
        let role = FollowerState { leader, has_fetched: false, download: None, next_voter: 0 };
        self.transition_to(
            RoleState::Follower(role),
            QuorumState { epoch, leader: Some(leader), voted_for },
            cx,
        )?;
        self.arm_fetch_timer(self.setup.config.quorum_fetch_timeout, cx);
        Ok(())
    }

    /// Starts an election by requesting pre-votes. With `prevote = off`, the server requests real
    /// votes immediately.
    pub(super) fn start_election(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        assert!(self.is_voter(), "only a voter can start an election");
        if self.setup.variants.prevote.is_on() {
            self.become_prospective(cx)
        } else {
            self.become_candidate(cx)
        }
    }

    fn become_prospective(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        // Do not increment the epoch yet. Otherwise, a partitioned server would rejoin with a
        // higher epoch and force a healthy leader to step down (KIP-996).
        self.transition_to(
            RoleState::Prospective(VoteTally::with_self_vote(self.local_key.voter)),
            self.state,
            cx,
        )?;
        self.arm_election_timer(cx);
        // A sole voter already has a majority.
        self.count_votes(cx)
    }

    /// Transitions to Candidate, which increments the epoch and casts this server's vote for
    /// itself.
    pub(super) fn become_candidate(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let epoch = self.state.epoch.next();
        let state = QuorumState { epoch, leader: None, voted_for: Some(self.local_key) };
        self.transition_to(
            RoleState::Candidate(VoteTally::with_self_vote(self.local_key.voter)),
            state,
            cx,
        )?;
        cx.emit(RaftFact::VoteCast { epoch, candidate: self.local_key });
        self.arm_election_timer(cx);
        self.count_votes(cx)
    }

    /// Transitions to Leader and starts the new epoch in the log.
    pub(super) fn become_leader(
        &mut self,
        granted: &SortedSet<ProcessId>,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        assert!(
            matches!(self.role, RoleState::Candidate(_)),
            "only a candidate can become the leader"
        );
        let voters = &self.log.voters().voters;
        let votes = voters.iter().filter(|key| granted.contains(&key.voter)).count();
        assert!(votes * 2 > voters.len(), "a leader needs the votes of a majority");
        let epoch = self.state.epoch;
        let leader = LeaderState::new(self.log.end(), self.other_voters());
        let state = QuorumState { leader: Some(self.local_key.voter), ..self.state };
        self.transition_to(RoleState::Leader(Box::new(leader)), state, cx)?;
        cx.emit(RaftFact::QuorumLeaderElected { epoch });
        // Queue this notification before appending the epoch's first record. A sole voter commits
        // that record immediately, and the controller must see the election before the commit.
        self.notifications
            .push(RaftNotification::BecameLeader { epoch, epoch_start: self.log.end() });
        self.arm_check_quorum(cx);
        self.begin_epoch(granted, cx)
    }

    pub(super) fn become_resigned(
        &mut self,
        reason: ResignReason,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let RoleState::Leader(leader) = &self.role else { return Ok(()) };
        // The voter with the longest log starts the next election first, because every other voter
        // can vote for it (KIP-595).
        let successors = leader.successors(&self.log.voters().voters, self.local_key.voter);
        cx.emit(RaftFact::QuorumLeaderResigned { epoch: self.state.epoch, why: reason });
        // The resignation is not persisted, because a former leader always restarts as Resigned
        // (`QuorumState.transitionToResigned`).
        self.transition_to(
            RoleState::Resigned(ResignedState { successors, unacknowledged: self.other_voters() }),
            self.state,
            cx,
        )?;
        self.arm_election_timer(cx);
        Ok(())
    }

    /// Applies an epoch and optional leader reported by another server. Returns whether the role
    /// changed.
    pub(super) fn maybe_transition(
        &mut self,
        epoch: LeaderEpoch,
        leader: Option<ProcessId>,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        // After this server resigns, other servers may still report it as the leader.
        let leader = leader.filter(|leader| *leader != self.local_key.voter);
        match leader {
            Some(leader) if epoch > self.state.epoch => self.become_follower(epoch, leader, cx)?,
            None if epoch > self.state.epoch => self.become_unattached(epoch, cx)?,
            Some(leader) if epoch == self.state.epoch && self.state.leader.is_none() => {
                self.become_follower(epoch, leader, cx)?;
            }
            Some(_) | None => return Ok(false),
        }
        Ok(true)
    }

    /// Starts the election timer with a random duration between one and two times the configured
    /// timeout. If the simulation runs without randomness, the first voter gets the shortest
    /// timeout.
    pub(super) fn arm_election_timer(&mut self, cx: &mut Context<'_>) {
        // Observers never start elections. However, a leader that was removed from the voter set
        // can leave the Resigned role only when this timeout expires.
        if !self.is_voter() && !matches!(self.role, RoleState::Resigned(_)) {
            return;
        }
        let low = self.setup.config.quorum_election_timeout.0;
        let voters = &self.log.voters().voters;
        let rank = voters.iter().take_while(|key| key.voter != self.local_key.voter).count() as u64;
        let default_timeout = low + low * rank / (voters.len() as u64 + 1);
        // Randomize the timeout so that the voters do not start elections simultaneously and split
        // the vote (Raft, section 5.2).
        let distribution = Distribution::Range {
            low,
            high: (low * 2).saturating_sub(1).max(low),
            quiet: default_timeout,
        };
        let wait = cx.choose(
            ChoiceKind::QuorumJitter,
            Subject::for_process(self.local_key.voter),
            distribution,
        );
        self.timers.set(RaftTimer::Election, cx.mono().plus(Duration(wait)), cx.causal_context());
        cx.note_timer(|| Timer::Election, Some(Duration(wait)));
    }

    /// Starts or restarts the fetch timer.
    pub(super) fn arm_fetch_timer(&mut self, timeout: Duration, cx: &mut Context<'_>) {
        self.restart_timer(RaftTimer::Fetch, timeout, cx);
        cx.note_timer(|| Timer::QuorumFetch, Some(timeout));
    }

    fn arm_snapshot_timer(&mut self, cx: &mut Context<'_>) {
        let interval = self.setup.config.snapshot_interval;
        if interval > Duration::ZERO && self.timers.due(&RaftTimer::Snapshot).is_none() {
            self.timers.set(RaftTimer::Snapshot, cx.mono().plus(interval), cx.causal_context());
        }
    }

    /// Handles a change to the voter set.
    pub(super) fn on_voters_changed(&mut self, cx: &mut Context<'_>) {
        cx.emit(RaftFact::VotersChanged { voters: Arc::new(self.log.voters().facts()) });
        // An observer that has just become a voter must be able to start an election.
        if matches!(self.role, RoleState::Follower(_)) {
            self.arm_fetch_timer(self.setup.config.quorum_fetch_timeout, cx);
        }
    }

    /// Applies the high watermark received from the leader.
    pub(super) fn update_high_watermark(&mut self, end: Offset, cx: &mut Context<'_>) {
        assert!(end <= self.log.end(), "a follower must not commit records that it does not have");
        if end > self.high_watermark {
            self.high_watermark = end;
            self.notifications
                .push(RaftNotification::Committed(Commit { end, step: cx.causal_context().cause }));
        }
    }

    pub(super) fn needs_snapshot(&self) -> bool {
        let covered = self.log.newest_snapshot().map_or(Offset::ZERO, |newest| newest.end);
        let is_large = self.log.new_bytes() >= self.setup.config.snapshot_record_bytes;
        // The size threshold limits how much of the log a server must replay after a restart
        // (KIP-630). The time threshold ensures that an idle cluster also gets snapshots (KIP-876).
        self.high_watermark > covered && (is_large || self.is_snapshot_due)
    }

    pub(super) fn write_snapshot(
        &mut self,
        end: Offset,
        records: Vec<Bytes>,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        assert!(end <= self.high_watermark, "a snapshot must contain only committed records");
        self.is_snapshot_due = false;
        self.timers.cancel(RaftTimer::Snapshot);
        self.arm_snapshot_timer(cx);
        self.log.write_snapshot(end, records, cx)
    }
}
