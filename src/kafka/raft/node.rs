//! A server in the metadata quorum, which is either a voter or an observer (a standby controller).
//!
//! A server is always in exactly one role, and changes role when a timeout expires or a message
//! reveals a newer epoch or leader. The following table lists every transition. Each transition is
//! implemented by a `become_…` function in [`super::member`]. A voter that becomes Unattached because
//! its election timeout has expired moves on to Prospective in the same step.
//!
//! | from | to | when |
//! |---|---|---|
//! | Unattached | Unattached | the server discovers a higher epoch |
//! | Unattached | Prospective | the election timeout expires (Candidate with `prevote = off`) |
//! | Unattached | Follower | the server discovers the leader of the current or a higher epoch |
//! | Prospective | Unattached | the server discovers a higher epoch, or the pre-vote fails or times out with no known leader |
//! | Prospective | Follower | the server discovers a leader, or the pre-vote fails or times out with a known leader |
//! | Prospective | Candidate | a majority grants the pre-vote |
//! | Candidate | Unattached | the server discovers a higher epoch |
//! | Candidate | Follower | the server discovers the leader of the current or a higher epoch |
//! | Candidate | Prospective | the election timeout expires (Candidate again with `prevote = off`) |
//! | Candidate | Leader | a majority grants the vote |
//! | Leader | Unattached, Follower | the server discovers a higher epoch (Follower if that epoch's leader is known) |
//! | Leader | Resigned | a majority stops fetching, the server shuts down cleanly, or its removal as a voter is committed |
//! | Follower | Unattached | the server discovers a higher epoch |
//! | Follower | Prospective | the fetch timeout expires (Candidate with `prevote = off`) |
//! | Follower | Follower | the server discovers the leader of a higher epoch |
//! | Resigned | Unattached | the server discovers a higher epoch, or the election timeout expires and increments the epoch |
//! | Resigned | Follower | the server discovers the leader of a higher epoch |
//!
//! A server starts as Resigned if it was the leader when it stopped, as Follower if it knew another
//! leader, as Candidate if it had voted for itself, and as Unattached otherwise. An observer is
//! always Unattached or Follower. A sole voter moves from Unattached through Prospective and
//! Candidate to Leader immediately at startup.
//!
//! Invariant: a server persists its epoch and vote before revealing them to any other server. A
//! voter therefore votes at most once per epoch and never leads the same epoch twice.
//!
//! See KIP-595, KIP-853, KIP-996 and Kafka's `QuorumState`.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::interface::{RaftNotification, RaftSetup};
use super::member::QuorumMember;
use super::or_halt;
use tribunal_model::context::{Context, IdleSkip, ReplyTo};
use tribunal_model::error::StorageError;
use tribunal_model::event::QuorumRole;
use tribunal_model::ids::{CorrelationId, LeaderEpoch, Offset, ProcessId, Step};
use tribunal_model::protocol::{Request, Response, SnapshotId};
use tribunal_model::time::Instant;

#[derive(Clone, Debug)]
pub struct RaftNode {
    setup: Arc<RaftSetup>,
    /// The running server, or `None` before startup or if the disk failed during startup.
    member: Option<Box<QuorumMember>>,
    notifications: VecDeque<RaftNotification>,
    /// Whether a storage error has interrupted an operation. The process halts after this step.
    has_failed: bool,
}

impl RaftNode {
    #[must_use]
    pub fn new(setup: RaftSetup) -> Self {
        assert!(!setup.voters.is_empty(), "a quorum must have at least one voter");
        Self {
            setup: Arc::new(setup),
            member: None,
            notifications: VecDeque::new(),
            has_failed: false,
        }
    }

    /// Loads the persisted state from disk and enters the corresponding role.
    pub fn start(&mut self, cx: &mut Context<'_>) {
        let opened = QuorumMember::open(Arc::clone(&self.setup), cx);
        self.member = or_halt(opened, cx).map(Box::new);
        self.act(cx, QuorumMember::begin);
    }

    /// Handles a quorum request. Requests of other types are ignored.
    pub fn handle_request(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: Request,
        cx: &mut Context<'_>,
    ) {
        self.act(cx, |member, cx| member.handle_request(from, reply_to, request, cx));
    }

    /// Handles a response received on a [`tribunal_model::event::Purpose::Quorum`] connection.
    pub fn handle_response(
        &mut self,
        from: ProcessId,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        self.act(cx, |member, cx| member.handle_response(from, correlation, response, cx));
    }

    /// Handles a reset of the [`tribunal_model::event::Purpose::Quorum`] connection to `from`.
    pub fn handle_disconnect(&mut self, from: ProcessId, cx: &mut Context<'_>) {
        self.act(cx, |member, cx| member.handle_disconnect(from, cx));
    }

    /// Handles all expired timers.
    pub fn handle_deadline(&mut self, cx: &mut Context<'_>) {
        self.act(cx, QuorumMember::handle_deadline);
    }

    /// Returns the time at which [`RaftNode::handle_deadline`] must next be called.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let member = self.member.as_ref()?;
        member.timers.next_deadline().into_iter().chain(member.shutdown_deadline).min()
    }

    /// Returns the next notification for the controller. After calling any other method of
    /// [`RaftNode`], call this method repeatedly until it returns `None`.
    pub fn take_notification(&mut self) -> Option<RaftNotification> {
        self.notifications.pop_front()
    }

    #[must_use]
    pub fn role(&self) -> QuorumRole {
        self.member.as_ref().map_or(QuorumRole::Unattached, |member| member.role.kind())
    }

    #[must_use]
    pub fn epoch(&self) -> LeaderEpoch {
        self.member.as_ref().map_or(LeaderEpoch::ZERO, |member| member.state.epoch)
    }

    /// Returns the leader of the current epoch, if known.
    #[must_use]
    pub fn leader(&self) -> Option<ProcessId> {
        self.member.as_ref().and_then(|member| member.leader())
    }

    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.role() == QuorumRole::Leader
    }

    /// Returns the voters according to the local log.
    #[must_use]
    pub fn voters(&self) -> Vec<ProcessId> {
        let Some(member) = &self.member else { return self.setup.voters.clone() };
        member.log.voters().voters.iter().map(|key| key.voter).collect()
    }

    /// Returns the offset that the next appended record will receive.
    #[must_use]
    pub fn next_offset(&self) -> Offset {
        self.member.as_ref().map_or(Offset::ZERO, |member| member.next_offset())
    }

    #[must_use]
    pub fn start_offset(&self) -> Offset {
        self.member.as_ref().map_or(Offset::ZERO, |member| member.log.start())
    }

    /// Returns the log end offset, excluding buffered records that have not yet been written.
    #[must_use]
    pub fn end_offset(&self) -> Offset {
        self.member.as_ref().map_or(Offset::ZERO, |member| member.log.end())
    }

    /// Returns the high watermark, which is the exclusive end offset of the records known to be
    /// committed.
    #[must_use]
    pub fn committed(&self) -> Offset {
        self.member.as_ref().map_or(Offset::ZERO, |member| member.high_watermark)
    }

    /// Adds records to a buffer, which is written as one batch after
    /// `controller.quorum.append.linger.ms`. The records receive consecutive offsets starting at
    /// [`RaftNode::next_offset`]. Only the leader may call this method.
    pub fn append(&mut self, records: impl IntoIterator<Item = Bytes>, cx: &mut Context<'_>) {
        let records: Vec<Bytes> = records.into_iter().collect();
        self.member
            .as_mut()
            .expect("only the leader can append records")
            .buffer_records(records, cx);
    }

    /// Responds to the waiting fetches that can now receive new records or a new high watermark.
    /// The `cause` argument is the event to record as the cause.
    pub fn complete_delayed_fetches(&mut self, cause: Step, cx: &mut Context<'_>) {
        self.act(cx, |member, cx| member.complete_delayed_fetches(cause, cx));
    }

    /// Resigns as leader and sends the voters the list of preferred successors. Does nothing if
    /// this server is not the leader.
    pub fn resign(&mut self, cx: &mut Context<'_>) {
        self.act(cx, QuorumMember::resign);
    }

    /// Begins an orderly shutdown, which ends when [`RaftNode::has_shut_down`] returns `true`.
    pub fn shut_down(&mut self, cx: &mut Context<'_>) {
        self.act(cx, |member, cx| {
            member.begin_shutdown(cx);
            Ok(())
        });
    }

    /// Returns whether the process may exit after [`RaftNode::shut_down`].
    #[must_use]
    pub fn has_shut_down(&self, cx: &Context<'_>) -> bool {
        self.member.as_ref().is_some_and(|member| member.has_shut_down(cx))
    }

    /// Reads the metadata records in `from..to`, skipping the quorum's control records. The range
    /// must be within the log. Returns `None` if the disk fails.
    pub fn read(
        &mut self,
        from: Offset,
        to: Offset,
        cx: &mut Context<'_>,
    ) -> Option<Vec<(Offset, Bytes)>> {
        let read = self.member.as_ref()?.log.records(from, to, cx);
        or_halt(read, cx)
    }

    /// Loads the newest snapshot from disk. Returns `None` if no snapshot exists or the disk fails.
    pub fn snapshot(&mut self, cx: &mut Context<'_>) -> Option<(SnapshotId, Vec<Bytes>)> {
        let loaded = self.member.as_ref()?.log.load_snapshot(cx);
        or_halt(loaded, cx)?.map(|(id, snapshot)| (id, snapshot.records))
    }

    /// Returns whether a new snapshot is due, based on the bytes appended or the time elapsed since
    /// the last snapshot.
    #[must_use]
    pub fn needs_snapshot(&self) -> bool {
        self.member.as_ref().is_some_and(|member| member.needs_snapshot())
    }

    /// Writes `records` as a snapshot of the committed log up to `end` (exclusive), and trims the
    /// log.
    pub fn write_snapshot(&mut self, end: Offset, records: Vec<Bytes>, cx: &mut Context<'_>) {
        self.act(cx, |member, cx| member.write_snapshot(end, records, cx));
    }

    /// Calls the `act` closure, then sends any resulting requests and collects any notifications.
    fn act(
        &mut self,
        cx: &mut Context<'_>,
        act: impl FnOnce(&mut QuorumMember, &mut Context<'_>) -> Result<(), StorageError>,
    ) {
        let Some(member) = &mut self.member else { return };
        member.follow_wall_clock(cx);
        let result = act(member, cx)
            .and_then(|()| member.resign_for_shutdown(cx))
            .and_then(|()| member.send_requests(cx));
        self.has_failed |= or_halt(result, cx).is_none();
        if !self.has_failed {
            member.assert_invariants();
        }
        self.notifications.extend(member.notifications.drain(..));
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        if let Some(member) = &mut self.member {
            member.skip_idle(skip);
        }
    }
}
