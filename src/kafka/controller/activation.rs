//! How a controller becomes active and stops being it; and what it holds back until it is committed.
//!
//! ```text
//!   Following ──leads the quorum──► Claiming ──has applied all below its epoch──► Active
//!       ▲                              │                                             │
//!       └───────────── stops leading ──┴─────────────────────────────────────────────┘
//! ```
//!
//! There are two images. The *committed* one follows the log, on every controller. The *written* one, which only the active
//! controller has, also contains the decisions that are not committed yet. New decisions are based on the written one. When a
//! controller stops being active it drops that image, and with it what was not committed. (Such records may still be committed if
//! the next leader has them.)
//!
//! Invariant: an answer is sent, and a fact is emitted, when everything it builds on is committed: facts before answers, and
//! answers before observers learn of the commit. A fact is emitted once per cluster, by the active controller. If a commit is
//! learned from another leader, its facts were emitted; a new active controller emits those of which it does not know that.
//!
//! Called by: [`super::server`]. Source: Kafka's `QuorumController` (`claim`, `renounce`, `ControllerWriteEvent`).

use std::mem;
use std::sync::Arc;

use bytes::Bytes;

use super::basis::Basis;
use super::facts::{AppliedChange, facts_of, latest_facts_of};
use super::image::MetadataImage;
use super::records::MetadataRecord;
use super::server::Controller;
use super::sessions::Sessions;
use super::{emitted, features};
use crate::raft::{Commit, RaftNews};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::ControllerFact;
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::protocol::{Refusable, Response};
use tribunal_model::time::{Timers, Trail};

/// The role of a controller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Activation {
    #[default]
    Following,
    /// It leads the quorum, and still has to apply the records of earlier leaders.
    Claiming {
        epoch: LeaderEpoch,
        /// The offset of the epoch's first record.
        epoch_start: Offset,
    },
    /// It is the active controller.
    Active { epoch: LeaderEpoch },
}

/// The answer and the records of a decision that is not committed yet. Source: Kafka's `DeferredEventQueue`.
#[derive(Clone, Debug)]
pub(super) struct PendingDecision {
    /// The decision is committed when everything below this offset is.
    end: Offset,
    trail: Trail,
    /// The offset of its first record.
    first: Offset,
    records: Vec<MetadataRecord>,
    reply: Option<DeferredReply>,
}

/// The answer to the request that a decision was made for.
#[derive(Clone, Debug)]
pub(super) struct DeferredReply {
    reply_to: ReplyTo,
    response: Response,
    /// Replaces it if this controller stops being active before the commit.
    refusal: Response,
}

impl DeferredReply {
    pub(super) fn new(request: &impl Refusable, reply_to: ReplyTo, response: impl Into<Response>) -> Self {
        Self { reply_to, response: response.into(), refusal: request.refused(ErrorCode::NotController) }
    }
}

impl Controller {
    #[must_use]
    pub fn is_active(&self) -> bool {
        matches!(self.role, Activation::Active { .. })
    }

    /// The metadata as written so far, committed or not; on a controller that is not active, the committed metadata as far as it
    /// knows.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        if self.is_active() { &self.written } else { &self.committed }
    }

    pub(super) fn basis(&self) -> Basis<'_> {
        Basis { image: &self.written, setup: &self.setup }
    }

    pub(super) fn start(&mut self, cx: &mut Context<'_>) {
        let emitted_end = emitted::read(cx).and_then(|end| emitted::restart(end, cx).map(|()| end));
        self.emitted_end = self.or_halt(emitted_end, cx).unwrap_or_default();
        self.raft.start(cx);
        self.handle_raft_news(cx);
    }

    /// Handles the news of the Raft layer. To be called after every call to it.
    pub(super) fn handle_raft_news(&mut self, cx: &mut Context<'_>) {
        // If the disk fails to store the snapshot, the process ends after this turn: trying again would not end.
        let mut has_written = false;
        loop {
            while let Some(news) = self.raft.take_news() {
                match news {
                    RaftNews::BecameLeader { epoch, epoch_start } => self.role = Activation::Claiming { epoch, epoch_start },
                    RaftNews::StoppedLeading { epoch } => self.become_following(epoch, cx),
                    RaftNews::SnapshotLoaded { end } => self.load_snapshot(end, cx),
                    RaftNews::Committed(commit) => self.publish(commit, cx),
                }
            }
            // Only an image with every committed record may replace these records.
            if has_written || !self.raft.wants_snapshot() || self.applied < self.raft.committed() {
                return;
            }
            has_written = true;
            let records = self.committed.to_records().iter().map(MetadataRecord::encode).collect();
            self.raft.write_snapshot(self.applied, records, cx);
        }
    }

    /// Starts a session for every broker, because this controller does not know when they last sent a heartbeat.
    fn become_active(&mut self, epoch: LeaderEpoch, cx: &mut Context<'_>) {
        assert!(self.pending.is_empty(), "a controller that was not active has no pending decisions");
        self.role = Activation::Active { epoch };
        cx.emit(ControllerFact::ControllerActivated { epoch });
        // The controller that decided these may have stopped before it emitted their facts.
        let unemitted = mem::take(&mut self.unemitted);
        emit_facts(latest_facts_of(&unemitted, &self.committed), cx.trail(), cx);
        self.note_emitted(self.applied, cx);
        // Everything below this epoch is committed by now, so no decision can build on a record that is lost.
        self.written = Arc::new(MetadataImage::clone(&self.committed));
        for (broker, _) in self.committed.brokers() {
            self.sessions.begin(broker, cx);
        }
        self.schedule_tasks(cx);
        // A new cluster. Its log begins with the levels of the features, so that no server needs them in its configuration
        // (KIP-778).
        if self.committed.features().next().is_none() {
            let mut records = features::bootstrap(&self.setup.variants);
            records.extend(self.first_records.iter().cloned());
            self.write(records, None, cx);
        }
    }

    /// Drops what was not committed, and answers waiting requests with NOT_CONTROLLER.
    fn become_following(&mut self, epoch: LeaderEpoch, cx: &mut Context<'_>) {
        let was_active = self.is_active();
        self.role = Activation::Following;
        if !was_active {
            return;
        }
        let because = cx.emit(ControllerFact::ControllerDeactivated { epoch });
        // What is not committed may be lost. If the next leader has it, it returns with the log.
        self.written = Arc::default();
        self.sessions = Sessions::new(self.setup.config.broker_session_timeout);
        self.tasks = Timers::default();
        // The outcome is unknown: the sender repeats the request to the next controller, which knows it by then
        // (`QuorumController.renounce`).
        for reply in mem::take(&mut self.pending).into_iter().filter_map(|pending| pending.reply) {
            cx.reply_released(reply.reply_to, reply.refusal, because);
        }
    }

    /// Appends a decision's records to the log and applies them to the written image. Its facts and its answer wait for the
    /// commit. A decision without records waits for the commit of those that it was based on.
    pub(super) fn write(&mut self, records: Vec<MetadataRecord>, reply: Option<DeferredReply>, cx: &mut Context<'_>) {
        // The offsets are known in advance, because only the active controller appends.
        let first = self.raft.next_offset();
        if !records.is_empty() {
            let image = Arc::make_mut(&mut self.written);
            for (offset, record) in (first.0..).map(Offset).zip(&records) {
                image.apply(offset, record);
            }
            self.raft.append(records.iter().map(MetadataRecord::encode), cx);
        }
        let end = self.raft.next_offset();
        match reply {
            // Everything that this decision was based on is committed, so it can be answered at once.
            Some(DeferredReply { reply_to, response, .. }) if end <= self.raft.committed() => cx.reply(reply_to, response),
            None if records.is_empty() => {}
            reply => self.pending.push_back(PendingDecision { end, trail: cx.trail(), first, records, reply }),
        }
    }

    /// Handles a commit. The active controller emits the facts of its decisions, notes that it did, answers, and then lets the
    /// observers know; the others only apply the records.
    fn publish(&mut self, commit: Commit, cx: &mut Context<'_>) {
        match self.role {
            Activation::Following => {
                self.catch_up(commit.end, cx);
                // The leader lets others learn of a commit only after it has emitted the facts.
                self.unemitted.clear();
                self.note_emitted(self.applied, cx);
            }
            Activation::Claiming { epoch, epoch_start } => {
                self.catch_up(commit.end, cx);
                // Not before it has applied the records of all earlier leaders: a decision without them could contradict theirs.
                if self.applied > epoch_start {
                    self.become_active(epoch, cx);
                }
                // After the facts of the activation: brokers and other controllers learn of the commit by these answers.
                self.raft.release_fetches(commit.step, cx);
            }
            Activation::Active { .. } => self.publish_decisions(commit, cx),
        }
    }

    fn publish_decisions(&mut self, commit: Commit, cx: &mut Context<'_>) {
        let mut replies = Vec::new();
        while let Some(done) = self.pending.pop_front_if(|pending| pending.end <= commit.end) {
            let image = Arc::make_mut(&mut self.committed);
            let offsets = (done.first.0..).map(Offset);
            let apply = |(offset, record)| AppliedChange::new(image.apply(offset, record), record);
            let changes: Vec<AppliedChange> = offsets.zip(&done.records).map(apply).collect();
            emit_facts(facts_of(&changes, &self.committed), done.trail, cx);
            replies.extend(done.reply);
            self.applied = done.end;
        }
        // What follows the last decision are control records of the quorum.
        if self.pending.is_empty() {
            self.applied = commit.end;
        }
        // Before the answers: once other processes act on a decision, its facts must not be missing after a crash (see
        // `emitted`).
        self.note_emitted(self.applied, cx);
        for DeferredReply { reply_to, response, .. } in replies {
            cx.reply_released(reply_to, response, commit.step);
        }
        self.raft.release_fetches(commit.step, cx);
    }

    /// Applies the decisions of other controllers, up to `end`.
    fn catch_up(&mut self, end: Offset, cx: &mut Context<'_>) {
        if self.applied >= end {
            return;
        }
        let Some(records) = self.raft.read(self.applied, end, cx) else { return };
        let applied = self.apply_all(&records);
        if self.or_halt(applied, cx).is_some() {
            self.applied = end;
        }
    }

    fn apply_all(&mut self, records: &[(Offset, Bytes)]) -> Result<(), StorageError> {
        let image = Arc::make_mut(&mut self.committed);
        for (offset, bytes) in records {
            let record = MetadataRecord::decode(bytes)?;
            let change = image.apply(*offset, &record);
            if *offset >= self.emitted_end {
                self.unemitted.push(AppliedChange::new(change, &record));
            }
        }
        Ok(())
    }

    /// Replaces the committed image by a snapshot, its own from before a restart or the leader's. The facts of either were
    /// emitted.
    fn load_snapshot(&mut self, end: Offset, cx: &mut Context<'_>) {
        let Some((_, records)) = self.raft.snapshot(cx) else { return };
        let image = MetadataImage::from_snapshot(end, &records);
        if let Some(image) = self.or_halt(image, cx) {
            self.committed = Arc::new(image);
            self.applied = end;
            self.unemitted.clear();
            self.note_emitted(end, cx);
        }
    }

    /// The facts below `end` were emitted.
    fn note_emitted(&mut self, end: Offset, cx: &mut Context<'_>) {
        if end > self.emitted_end {
            self.emitted_end = end;
            let written = emitted::write(end, cx);
            self.or_halt(written, cx);
        }
    }

    fn or_halt<T>(&self, result: Result<T, StorageError>, cx: &mut Context<'_>) -> Option<T> {
        result.map_err(|fault| cx.halt(format!("the controller failed: {fault}"))).ok()
    }
}

/// Emits the facts of one decision, in their order of cause: the change of a broker or topic causes that of a partition, and that
/// causes its election.
fn emit_facts(facts: Vec<ControllerFact>, trail: Trail, cx: &mut Context<'_>) {
    let (mut root, mut change) = (trail.cause, trail.cause);
    for fact in facts {
        let is_root = !matches!(fact, ControllerFact::PartitionChanged { .. } | ControllerFact::LeaderElected { .. });
        let is_election = matches!(fact, ControllerFact::LeaderElected { .. });
        let cause = match (is_root, is_election) {
            (true, _) => trail.cause,
            (false, true) => change,
            (false, false) => root,
        };
        cx.resume(Trail { cause, origin: trail.origin });
        change = cx.emit(fact);
        if is_root {
            root = change;
        }
    }
    cx.resume(trail);
}
