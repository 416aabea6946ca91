//! The controller as a machine: dispatches requests and timers.
//!
//! Invariant: only the active controller decides; the others follow the log and answer NOT_CONTROLLER.
//!
//! Called by: [`crate::node`]. Source: Kafka's `QuorumController`, `ControllerApis`.
//!
//! Not modelled: timeouts of requests that wait for a commit.

use std::collections::VecDeque;
use std::sync::Arc;

use super::activation::{Activation, PendingDecision};
use super::facts::AppliedChange;
use super::guard::Guard;
use super::image::MetadataImage;
use super::rebalance::ControllerTask;
use super::records::MetadataRecord;
use super::sessions::Sessions;
use super::setup::ControllerSetup;
use crate::handler::Handler;
use crate::raft::{RaftNode, RaftSetup};
use tribunal_model::context::{Command, Context, Input, Machine, Message, ReplyTo};
use tribunal_model::dispatch;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::protocol::{Request, Responder};
use tribunal_model::time::{Instant, Timers};

/// A controller.
#[derive(Clone, Debug)]
pub struct Controller {
    pub(super) setup: Arc<ControllerSetup>,
    pub(super) raft: RaftNode,
    pub(super) role: Activation,
    /// The metadata as committed, as far as this controller knows.
    pub(super) committed: Arc<MetadataImage>,
    /// The end (exclusive) of the log that is in the committed image, control records included.
    pub(super) applied: Offset,
    /// The end (exclusive) of the log whose events were emitted, by this controller or another.
    pub(super) emitted_end: Offset,
    /// Committed changes beyond that, from the time when this controller was not active.
    pub(super) unemitted: Vec<AppliedChange>,
    /// The metadata as written, committed or not: on the active controller the basis of decisions.
    pub(super) written: Arc<MetadataImage>,
    pub(super) sessions: Sessions,
    pub(super) tasks: Timers<ControllerTask>,
    pub(super) pending: VecDeque<PendingDecision>,
    pub(super) guard: Guard,
    /// What a new cluster's log begins with, besides the features (`kafka-storage.sh format --add-scram`).
    pub(crate) first_records: Arc<Vec<MetadataRecord>>,
}

impl Machine for Controller {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Started => self.start(cx),
            Input::Message(Message::Request { from, reply_to, request }) => self.route(from, reply_to, request, cx),
            Input::Message(Message::Response { from, purpose: Purpose::Quorum, correlation, response }) => {
                self.raft.handle_response(from, correlation, response, cx);
                self.handle_raft_news(cx);
            }
            Input::Message(
                Message::Disconnected { from, purpose: Purpose::Quorum } | Message::Unconnected { from, purpose: Purpose::Quorum },
            ) => {
                self.raft.handle_disconnect(from, cx);
                self.handle_raft_news(cx);
            }
            Input::Deadline => {
                // The quorum first: if this controller has stopped leading, it must neither fence brokers nor elect leaders.
                self.raft.handle_deadline(cx);
                self.handle_raft_news(cx);
                self.fence_silent_brokers(cx);
                self.run_due_tasks(cx);
            }
            Input::Heartbeat(_) => unreachable!("only brokers send heartbeats"),
            // A quorum leader resigns before it stops, so that the others need not wait for an election timeout.
            Input::Command(Command::ShutDown) => {
                self.raft.resign(cx);
                self.handle_raft_news(cx);
                cx.exit();
            }
            // A controller sends no requests to brokers and clients, and other commands are for them.
            Input::Message(Message::Response { .. } | Message::Disconnected { .. } | Message::Unconnected { .. }) => {}
            Input::Command(_) => {}
        }
        self.guard.amend_replies(cx);
    }

    fn next_deadline(&self) -> Option<Instant> {
        [self.raft.next_deadline(), self.sessions.next_deadline(), self.next_task()].into_iter().flatten().min()
    }
}

impl Controller {
    /// A controller before its first turn, in which it reads its disk.
    #[must_use]
    pub fn new(setup: Arc<ControllerSetup>) -> Self {
        let raft = RaftSetup { me: setup.me, voters: setup.voters.clone(), config: setup.config.clone(), variants: setup.variants };
        let sessions = Sessions::new(setup.config.broker_session_timeout);
        Self {
            setup,
            raft: RaftNode::new(raft),
            role: Activation::default(),
            committed: Arc::default(),
            applied: Offset::ZERO,
            emitted_end: Offset::ZERO,
            unemitted: Vec::new(),
            written: Arc::default(),
            sessions,
            tasks: Timers::default(),
            pending: VecDeque::new(),
            guard: Guard::default(),
            first_records: Arc::default(),
        }
    }

    pub(super) fn route(&mut self, from: ProcessId, reply_to: ReplyTo, request: Request, cx: &mut Context<'_>) {
        match request.responder() {
            // Also for the quorum, which answers although this controller is not active.
            Responder::Controller if matches!(request, Request::Envelope(_)) => {
                dispatch!(Controller: request => self.handle(request, reply_to, cx));
            }
            Responder::Controller if !self.is_active() => cx.reply(reply_to, request.refused(ErrorCode::NotController)),
            Responder::Controller => dispatch!(Controller: request => self.handle(request, reply_to, cx)),
            // Fetch: followers and brokers read the metadata log.
            responder if responder == Responder::Quorum || matches!(request, Request::Fetch(_)) => {
                self.raft.handle_request(from, reply_to, request, cx);
                self.handle_raft_news(cx);
            }
            // These are for brokers: a controller closes the connection.
            _ => {}
        }
    }
}
