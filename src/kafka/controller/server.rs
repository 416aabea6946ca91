//! The controller's state machine, which dispatches requests and timers.
//!
//! Every controller passes quorum requests to its Raft layer. See Kafka's `QuorumController` and
//! `ControllerApis`.
//!
//! Invariant: only the active controller makes decisions. Standby controllers replicate the log and
//! reject controller requests with NOT_CONTROLLER.
//!
//! The simulator does not model timeouts for requests that are waiting for a commit.

use std::collections::VecDeque;
use std::sync::Arc;

use super::activation::{Activation, PendingDecision};
use super::authorization::Authorizer;
use super::facts::AppliedChange;
use super::image::MetadataImage;
use super::rebalance::ControllerTask;
use super::recorded::ControllerInput;
use super::records::MetadataRecord;
use super::sessions::Sessions;
use super::setup::ControllerSetup;
use crate::handler::Handler;
use crate::raft::{RaftNode, RaftSetup};
use tribunal_model::context::{Command, Context, IdleSkip, Input, Machine, Message, ReplyTo};
use tribunal_model::dispatch;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerEpoch, BrokerId, CorrelationId, LeaderEpoch, Offset, ProcessId};
use tribunal_model::internal::Repairs;
use tribunal_model::protocol::{Request, Responder};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Instant, Timers};

/// A KRaft controller, which is either active or on standby.
#[derive(Clone, Debug)]
pub struct Controller {
    pub(super) setup: Arc<ControllerSetup>,
    pub(super) raft: RaftNode,
    pub(super) role: Activation,
    /// The metadata that this controller knows to be committed.
    pub(super) committed: Arc<MetadataImage>,
    /// The exclusive end offset of the records applied to the committed image, including control
    /// records.
    pub(super) applied: Offset,
    /// All events below this offset have been emitted, either by this controller or by another
    /// controller.
    pub(super) emitted_end: Offset,
    /// The committed changes at or after `emitted_end` that were applied while this controller was
    /// not active.
    pub(super) unemitted: Vec<AppliedChange>,
    /// The latest metadata, including uncommitted changes. The active controller bases its
    /// decisions on this image.
    pub(super) written: Arc<MetadataImage>,
    pub(super) sessions: Sessions,
    /// Each broker's latest AlterPartition request, which only a repair keeps.
    pub(super) latest_isr_requests: SortedMap<BrokerId, (BrokerEpoch, CorrelationId)>,
    pub(super) tasks: Timers<ControllerTask>,
    pub(super) pending: VecDeque<PendingDecision>,
    pub(super) authorizer: Authorizer,
    /// The repairs of the run, for the decisions that are made without a `Context`.
    pub(super) repairs: Repairs,
    /// The value of [`Context::has_kafka_timing`], for the same decisions.
    pub(super) has_kafka_timing: bool,
    /// The records to write after the feature levels when bootstrapping a new cluster (compare
    /// `kafka-storage.sh format --add-scram`).
    pub(crate) bootstrap_records: Arc<Vec<MetadataRecord>>,
}

impl Machine for Controller {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        self.repairs = cx.repairs();
        self.has_kafka_timing = cx.has_kafka_timing();
        match input {
            Input::Started => self.start(cx),
            Input::Message(Message::Request { from, reply_to, request }) => {
                self.route(from, reply_to, request, cx);
            }
            Input::Message(Message::Response {
                from,
                purpose: Purpose::Quorum,
                correlation,
                response,
            }) => {
                self.raft.handle_response(from, correlation, response, cx);
                self.handle_raft_notifications(cx);
            }
            Input::Message(
                Message::Disconnected { from, purpose: Purpose::Quorum }
                | Message::Unconnected { from, purpose: Purpose::Quorum },
            ) => {
                self.raft.handle_disconnect(from, cx);
                self.handle_raft_notifications(cx);
            }
            Input::Deadline => {
                // Run the quorum timers first, because a controller that has lost leadership must
                // not fence brokers or elect leaders.
                self.raft.handle_deadline(cx);
                self.handle_raft_notifications(cx);
                self.fence_expired_brokers(cx);
                self.run_due_tasks(cx);
            }
            Input::Heartbeat(_) => unreachable!("only brokers send heartbeats"),
            Input::Command(Command::ShutDown) => {
                self.raft.shut_down(cx);
                self.handle_raft_notifications(cx);
            }
            // A controller sends no requests to brokers or clients, so it has no responses to
            // handle here. The remaining commands apply only to brokers and clients.
            Input::Message(
                Message::Response { .. }
                | Message::Disconnected { .. }
                | Message::Unconnected { .. },
            ) => {}
            Input::Command(_) => {}
        }
        self.authorizer.filter_responses(cx);
        if self.raft.has_shut_down(cx) {
            cx.exit();
        }
    }

    fn next_deadline(&self) -> Option<Instant> {
        [self.raft.next_deadline(), self.sessions.next_deadline(), self.next_task()]
            .into_iter()
            .flatten()
            .min()
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        self.raft.skip_idle(skip);
        self.sessions.skip_idle(skip);
        self.tasks.update_all(|task, at, _| {
            match task.interval(&self.setup.config, &self.setup.variants) {
                // An election depends only on the metadata, so a round that elected no leader would
                // be repeated.
                Some(interval) if *task != ControllerTask::WriteNoOp => {
                    skip.repeating(at, interval, skip.last.settled);
                }
                _ => skip.postpone(at),
            }
        });
    }
}

impl Controller {
    /// Creates a controller, which reads its disk when it starts.
    #[must_use]
    pub fn new(setup: Arc<ControllerSetup>) -> Self {
        let raft = RaftSetup {
            me: setup.me,
            voters: setup.voters.clone(),
            config: setup.config.clone(),
            variants: setup.variants,
        };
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
            latest_isr_requests: SortedMap::new(),
            tasks: Timers::default(),
            pending: VecDeque::new(),
            authorizer: Authorizer::default(),
            repairs: Repairs::default(),
            has_kafka_timing: false,
            bootstrap_records: Arc::default(),
        }
    }

    pub(super) fn route(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: Request,
        cx: &mut Context<'_>,
    ) {
        match request.responder() {
            // Even a standby controller must unwrap an Envelope request, because the forwarded
            // request may be meant for the Raft layer.
            Responder::Controller if matches!(request, Request::Envelope(_)) => {
                dispatch!(Controller: request => self.handle(request, reply_to, cx));
            }
            Responder::Controller if !self.is_active() => {
                cx.reply(reply_to, request.refused(ErrorCode::NotController));
            }
            Responder::Controller => {
                cx.record(|| ControllerInput::Request(request.clone()));
                dispatch!(Controller: request => self.handle(request, reply_to, cx));
            }
            // Followers and brokers use Fetch requests to read the metadata log.
            responder if responder == Responder::Quorum || matches!(request, Request::Fetch(_)) => {
                self.raft.handle_request(from, reply_to, request, cx);
                self.handle_raft_notifications(cx);
            }
            // The remaining requests are meant for brokers, and a controller does not serve them.
            _ => {}
        }
    }
}

impl Controller {
    /// Returns the epoch and the committed metadata of an active controller.
    pub(crate) fn active_image(&self) -> Option<(LeaderEpoch, &MetadataImage)> {
        let Activation::Active { epoch } = self.role else { return None };
        Some((epoch, &self.committed))
    }
}
