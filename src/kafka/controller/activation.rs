//! Handles controller failover, and defers each response until the corresponding metadata records
//! are committed.
//!
//! The controller that leads the metadata quorum becomes the active controller once it has applied
//! every record written by earlier leaders. The controller returns to standby as soon as it loses
//! the quorum leadership.
//!
//! ```text
//!   Following ──wins the election──► Claiming ──applies all earlier records──► Active
//!       ▲                               │                                        │
//!       └───────────── loses leadership ┴────────────────────────────────────────┘
//! ```
//!
//! A controller keeps two metadata images. Every controller has a *committed* image, which reflects
//! only the committed records. The *written* image exists only on the active controller and also
//! includes uncommitted decisions. The active controller bases each new decision on the written
//! image. When a controller is deactivated, it discards the written image and the uncommitted
//! changes in it. The discarded records may still be committed if the next leader has them.
//!
//! Invariant: a response is sent, or an event is emitted, only after every record that it depends
//! on is committed. The controller first emits the events, then sends the responses, and only then
//! exposes the commit to observers. Each event is emitted once per cluster, by the active
//! controller. The quorum leader emits the trace events for a commit before any standby controller
//! learns of that commit. If a newly active controller cannot confirm that an event was emitted,
//! the controller emits that event itself.
//!
//! See Kafka's `QuorumController` (`claim`, `renounce` and `ControllerWriteEvent`).

use std::mem;
use std::sync::Arc;

use bytes::Bytes;

use super::context::DecisionContext;
use super::facts::{AppliedChange, facts_for_changes, latest_facts};
use super::image::MetadataImage;
use super::recorded::{ControllerInput, ControllerWrite};
use super::records::MetadataRecord;
use super::server::Controller;
use super::sessions::Sessions;
use super::{emitted_offset, features};
use crate::raft::{Commit, RaftNotification};
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::ControllerFact;
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::protocol::{Rejectable, Response};
use tribunal_model::time::{CausalContext, Timers};

/// The role of a controller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Activation {
    #[default]
    Standby,
    /// The controller leads the quorum but has not yet applied all records from earlier leaders.
    Activating {
        epoch: LeaderEpoch,
        /// The offset of the epoch's first record.
        epoch_start: Offset,
    },
    /// This controller is the active controller.
    Active { epoch: LeaderEpoch },
}

/// An uncommitted decision, with its metadata records and its deferred response (compare Kafka's
/// `DeferredEventQueue`).
#[derive(Clone, Debug)]
pub(super) struct PendingDecision {
    /// The decision is committed when the high watermark reaches this offset.
    end: Offset,
    causal_context: CausalContext,
    /// The offset of the decision's first record.
    first: Offset,
    records: Vec<MetadataRecord>,
    reply: Option<DeferredReply>,
}

/// A response that is held back until the corresponding decision is committed.
#[derive(Clone, Debug)]
pub(super) struct DeferredReply {
    reply_to: ReplyTo,
    response: Response,
    /// The error response to send instead if this controller is deactivated before the commit.
    error_response: Response,
}

impl DeferredReply {
    pub(super) fn new(
        request: &impl Rejectable,
        reply_to: ReplyTo,
        response: impl Into<Response>,
    ) -> Self {
        Self {
            reply_to,
            response: response.into(),
            error_response: request.refused(ErrorCode::NotController),
        }
    }
}

impl Controller {
    #[must_use]
    pub fn is_active(&self) -> bool {
        matches!(self.role, Activation::Active { .. })
    }

    /// Returns the latest metadata. The active controller includes uncommitted changes, whereas a
    /// standby controller returns only the metadata that it knows to be committed.
    #[must_use]
    pub fn image(&self) -> &MetadataImage {
        if self.is_active() { &self.written } else { &self.committed }
    }

    pub(super) fn decision_context(&self) -> DecisionContext<'_> {
        DecisionContext {
            image: &self.written,
            setup: &self.setup,
            repairs: self.repairs,
            has_kafka_timing: self.has_kafka_timing,
        }
    }

    pub(super) fn start(&mut self, cx: &mut Context<'_>) {
        let emitted_end = emitted_offset::read(cx)
            .and_then(|end| emitted_offset::recreate(end, cx).map(|()| end));
        self.emitted_end = self.or_halt(emitted_end, cx).unwrap_or_default();
        self.raft.start(cx);
        self.handle_raft_notifications(cx);
    }

    /// Processes the pending notifications from the Raft layer. This method must run after every
    /// call into the Raft layer.
    pub(super) fn handle_raft_notifications(&mut self, cx: &mut Context<'_>) {
        // Write at most one snapshot. If the write fails, the process halts after this step, and
        // retrying would loop forever.
        let mut has_written = false;
        loop {
            while let Some(notification) = self.raft.take_notification() {
                match notification {
                    RaftNotification::BecameLeader { epoch, epoch_start } => {
                        self.role = Activation::Activating { epoch, epoch_start }
                    }
                    RaftNotification::StoppedLeading { epoch } => self.become_standby(epoch, cx),
                    RaftNotification::SnapshotLoaded { end } => self.load_snapshot(end, cx),
                    RaftNotification::Committed(commit) => self.publish(commit, cx),
                }
            }
            // A snapshot can replace the committed records only if the image includes all of them.
            if has_written || !self.raft.needs_snapshot() || self.applied < self.raft.committed() {
                return;
            }
            has_written = true;
            let records = self.committed.to_records().iter().map(MetadataRecord::encode).collect();
            self.raft.write_snapshot(self.applied, records, cx);
        }
    }

    /// Activates this controller. Start a new session for every unfenced broker, because a new
    /// controller does not know when each broker last sent a heartbeat.
    fn become_active(&mut self, epoch: LeaderEpoch, cx: &mut Context<'_>) {
        assert!(self.pending.is_empty(), "a standby controller must not have pending decisions");
        self.role = Activation::Active { epoch };
        cx.emit(ControllerFact::ControllerActivated { epoch });
        // The previous controller may have stopped before emitting the events for these changes.
        let unemitted = mem::take(&mut self.unemitted);
        emit_facts(latest_facts(&unemitted, &self.committed), cx.causal_context(), cx);
        self.mark_emitted(self.applied, cx);
        // All records from earlier epochs are now committed, so no new decision can depend on a
        // record that is later lost.
        self.written = Arc::new(MetadataImage::clone(&self.committed));
        cx.record(|| {
            ControllerInput::Activation(Arc::clone(&self.setup), Arc::clone(&self.written))
        });
        for (broker, registration) in self.committed.brokers() {
            // The session of a fenced broker starts with its next heartbeat
            // (`ClusterControlManager.activate`).
            if !registration.fenced {
                self.sessions.begin(broker, cx);
            }
        }
        // Source: `QuorumController.maybeFenceStaleBrokerPeriodNs`.
        if cx.has_kafka_timing() {
            self.sessions.start_checks(cx.mono());
        }
        self.schedule_tasks(cx);
        // Bootstrap a new cluster. The log starts with the feature levels, so that servers do not
        // need them in their configuration (KIP-778).
        if self.committed.features().next().is_none() {
            let mut records = features::bootstrap(&self.setup.variants);
            records.extend(self.bootstrap_records.iter().cloned());
            self.write(records, None, cx);
        }
    }

    /// Discards uncommitted state and fails the waiting requests with NOT_CONTROLLER.
    fn become_standby(&mut self, epoch: LeaderEpoch, cx: &mut Context<'_>) {
        let was_active = self.is_active();
        self.role = Activation::Standby;
        if !was_active {
            return;
        }
        let deactivated = cx.emit(ControllerFact::ControllerDeactivated { epoch });
        // Uncommitted records may be lost. If the next leader commits those records, this
        // controller applies them again from the log.
        self.written = Arc::default();
        self.sessions = Sessions::new(self.setup.config.broker_session_timeout);
        self.tasks = Timers::default();
        // The controller cannot know whether the pending requests will take effect. Each sender
        // retries its request on the next active controller, whose log determines the outcome
        // (`QuorumController.renounce`).
        for reply in mem::take(&mut self.pending).into_iter().filter_map(|pending| pending.reply) {
            cx.reply_released(reply.reply_to, reply.error_response, deactivated);
        }
    }

    /// Appends a decision's records to the log and applies them to the `written` metadata image.
    /// The events and the response are deferred until the records are committed. Even a decision
    /// that produces no records may depend on earlier records, so its response waits until those
    /// records are committed.
    pub(super) fn write(
        &mut self,
        records: Vec<MetadataRecord>,
        reply: Option<DeferredReply>,
        cx: &mut Context<'_>,
    ) {
        // The offsets are known in advance, because only the active controller appends records.
        let first = self.raft.next_offset();
        cx.record(|| {
            let response = reply.as_ref().map(|reply| reply.response.clone());
            ControllerWrite { first, records: records.clone(), response }
        });
        if !records.is_empty() {
            let image = Arc::make_mut(&mut self.written);
            for (offset, record) in (first.0..).map(Offset).zip(&records) {
                image.apply(offset, record);
            }
            self.raft.append(records.iter().map(MetadataRecord::encode), cx);
        }
        let end = self.raft.next_offset();
        match reply {
            // The decision depends only on committed records, so respond immediately.
            Some(DeferredReply { reply_to, response, .. }) if end <= self.raft.committed() => {
                cx.reply(reply_to, response);
            }
            None if records.is_empty() => {}
            reply => self.pending.push_back(PendingDecision {
                end,
                causal_context: cx.causal_context(),
                first,
                records,
                reply,
            }),
        }
    }

    /// Handles an increase in the high watermark. The active controller first emits the trace
    /// events for its decisions and persists the offset up to which events have been emitted. The
    /// controller then sends the deferred responses and notifies the observers. A standby
    /// controller just applies the newly committed records to its image.
    fn publish(&mut self, commit: Commit, cx: &mut Context<'_>) {
        match self.role {
            Activation::Standby => {
                self.catch_up(commit.end, cx);
                // The quorum leader emits the trace events for a commit before it reveals that
                // commit to other servers.
                self.unemitted.clear();
                self.mark_emitted(self.applied, cx);
            }
            Activation::Activating { epoch, epoch_start } => {
                self.catch_up(commit.end, cx);
                // A controller that cannot read the records halts without emitting their events. It
                // must not expose the commit, or its successor would not emit them either.
                if self.applied < commit.end {
                    return;
                }
                // Wait until the records from all earlier leaders are applied, because a new
                // decision could otherwise contradict an earlier decision.
                if self.applied > epoch_start {
                    self.become_active(epoch, cx);
                }
                // Respond to the waiting fetches only after emitting the events for this
                // controller's activation, because the fetch responses expose the commit to brokers
                // and other controllers.
                self.raft.complete_delayed_fetches(commit.step, cx);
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
            emit_facts(facts_for_changes(&changes, &self.committed), done.causal_context, cx);
            replies.extend(done.reply);
            self.applied = done.end;
        }
        // Any records after the last decision are quorum control records.
        if self.pending.is_empty() {
            self.applied = commit.end;
        }
        // Before responding, persist the offset up to which events have been emitted. Once other
        // processes act on a decision, the trace must contain that decision's events even if the
        // controller crashes (see the `emitted_offset` module).
        self.mark_emitted(self.applied, cx);
        for DeferredReply { reply_to, response, .. } in replies {
            cx.reply_released(reply_to, response, commit.step);
        }
        self.raft.complete_delayed_fetches(commit.step, cx);
    }

    /// Applies the records written by other controllers, up to `end`.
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

    /// Replaces the committed image with a snapshot, which was either written before a restart or
    /// fetched from the leader. In both cases, the events for the snapshot's records have already
    /// been emitted.
    fn load_snapshot(&mut self, end: Offset, cx: &mut Context<'_>) {
        let Some((_, records)) = self.raft.snapshot(cx) else { return };
        let image = MetadataImage::from_snapshot(end, &records);
        if let Some(image) = self.or_halt(image, cx) {
            self.committed = Arc::new(image);
            self.applied = end;
            self.unemitted.clear();
            self.mark_emitted(end, cx);
        }
    }

    /// Notes that the trace events for all offsets below `end` have been emitted.
    fn mark_emitted(&mut self, end: Offset, cx: &mut Context<'_>) {
        if end > self.emitted_end {
            self.emitted_end = end;
            let written = emitted_offset::write(end, cx);
            self.or_halt(written, cx);
        }
    }

    fn or_halt<T>(&self, result: Result<T, StorageError>, cx: &mut Context<'_>) -> Option<T> {
        result.map_err(|fault| cx.halt(format!("the controller failed: {fault}"))).ok()
    }
}

/// Emits the events of one decision and links each event to its cause. In the trace, a broker or
/// topic event is the cause of a partition change, and the partition change is the cause of a
/// leader election.
fn emit_facts(facts: Vec<ControllerFact>, causal_context: CausalContext, cx: &mut Context<'_>) {
    let (mut root, mut change) = (causal_context.cause, causal_context.cause);
    for fact in facts {
        let is_root = !matches!(
            fact,
            ControllerFact::PartitionChanged { .. } | ControllerFact::LeaderElected { .. }
        );
        let is_election = matches!(fact, ControllerFact::LeaderElected { .. });
        let cause = match (is_root, is_election) {
            (true, _) => causal_context.cause,
            (false, true) => change,
            (false, false) => root,
        };
        cx.resume(CausalContext { cause, origin: causal_context.origin });
        change = cx.emit(fact);
        if is_root {
            root = change;
        }
    }
    cx.resume(causal_context);
}
