//! The broker lifecycle: registration, heartbeats and controlled shutdown.
//!
//! At startup, a broker registers with the controller and receives a broker epoch. The broker is
//! initially fenced, so it cannot be elected leader. After catching up with the metadata log, the
//! broker becomes the leader or a follower of each assigned partition and asks to be unfenced. From
//! then on, regular heartbeats keep the broker's session alive.
//!
//! A broker starts replicating from leaders as soon as it has read the metadata, even if it is not
//! registered yet. If registration does not succeed within
//! `initial.broker.registration.timeout.ms`, the process exits.
//!
//! ```text
//!   Starting ──registered──► CatchingUp ──caught up: takes its roles──► Recovered ──unfenced──► Running
//!      └─ DUPLICATE_BROKER_REGISTRATION: retry until the previous incarnation's session has expired
//!   Running ──shutdown──► ShuttingDown ──leaderships moved by the controller, or timeout──► the process exits
//!   Starting, CatchingUp, Recovered ──shutdown──► the process exits
//! ```
//!
//! Invariant: a broker registers once per incarnation and has at most one registration or heartbeat
//! request in flight. A broker leads no partition until it has read the metadata log up to its own
//! registration.
//!
//! Source: KIP-631, KIP-966; Kafka's `BrokerLifecycleManager`, `NodeToControllerChannelManager`.

use super::core::BrokerCore;
use tribunal_model::context::{Context, IdleSkip};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerEpoch, CorrelationId, ProcessId};
use tribunal_model::protocol::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest, Request, Response,
};
use tribunal_model::time::{CausalContext, Duration, Instant};

/// The reason with which a broker halts if its first registration times out.
pub const REGISTRATION_TIMED_OUT: &str = "the broker could not register with the controller \
                                          quorum in time (initial.broker.registration.timeout.ms)";

/// The heartbeat interval while the broker is catching up. Kafka also hard-codes this value.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(10);

/// The timeout for a controlled shutdown, in heartbeat intervals. Kafka uses a fixed timeout of 5
/// minutes, which is 150 times the default heartbeat interval of 2 seconds.
const SHUTDOWN_INTERVALS: u64 = 150;

/// The lifecycle state of a broker, modeled on Kafka's `BrokerState`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LifecycleState {
    #[default]
    Starting,
    /// The broker is registered but has not yet read the metadata log up to its own registration.
    CatchingUp,
    /// The broker has become the leader or a follower of each assigned partition and is asking to
    /// be unfenced.
    Recovered,
    /// The broker has been unfenced at least once since it started.
    Running,
    /// The broker is in controlled shutdown and remains the leader of its partitions until the
    /// controller has moved the leadership to other brokers.
    ShuttingDown,
}

/// A broker's registration and heartbeat state.
#[derive(Clone, Debug, Default)]
pub struct Lifecycle {
    state: LifecycleState,
    epoch: Option<BrokerEpoch>,
    /// The broker epoch of the previous incarnation, if that incarnation shut down cleanly.
    previous_epoch: Option<BrokerEpoch>,
    /// The time at which the controlled shutdown times out.
    shutdown_deadline: Option<(Instant, CausalContext)>,
    /// Whether the last heartbeat requested a controlled shutdown.
    has_requested_shutdown: bool,
    /// Whether the broker has reached the end of the metadata log and started replicating from
    /// leaders.
    is_following: bool,
    /// The time at which the registration times out.
    registration_deadline: Option<(Instant, CausalContext)>,
    correlation: u32,
    next: NextRequest,
}

/// The action that the rest of the broker must take after a lifecycle transition.
#[must_use]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LifecycleAction {
    None,
    /// The broker has caught up with the metadata log, so it must become the leader or a follower
    /// of each assigned partition and then ask to be unfenced.
    ApplyRoles,
    /// The broker must close its logs and exit.
    ShutDown,
}

#[derive(Clone, Copy, Debug, Default)]
enum NextRequest {
    #[default]
    Idle,
    /// The broker will send a request at the given time.
    Send(Instant, CausalContext),
    FindController,
    /// The broker is waiting for a response.
    Await {
        server: ProcessId,
        correlation: CorrelationId,
        deadline: Instant,
        causal_context: CausalContext,
    },
}

impl Lifecycle {
    #[must_use]
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        self.epoch
    }

    #[must_use]
    pub fn is_caught_up(&self) -> bool {
        matches!(
            self.state,
            LifecycleState::Recovered | LifecycleState::Running | LifecycleState::ShuttingDown
        )
    }

    pub(super) fn is_shutting_down(&self) -> bool {
        self.state == LifecycleState::ShuttingDown
    }

    /// Returns whether the broker accepts connections.
    pub(super) fn is_port_open(&self) -> bool {
        matches!(self.state, LifecycleState::Running | LifecycleState::ShuttingDown)
    }

    pub(super) fn may_follow(&self) -> bool {
        self.is_following || self.is_caught_up()
    }

    /// Allows the broker to start replicating from partition leaders once it has reached the end of
    /// the metadata log. Returns `true` only the first time that replication is allowed.
    pub(super) fn begin_following(&mut self, is_up_to_date: bool) -> bool {
        let should_start = is_up_to_date && !self.may_follow();
        self.is_following |= is_up_to_date;
        should_start
    }

    /// Returns the next heartbeat deadline if the broker is running. In all other states,
    /// heartbeats depend on the disk.
    pub(super) fn next_heartbeat(&self) -> Option<Instant> {
        if self.state == LifecycleState::Running { self.next_deadline() } else { None }
    }

    /// Returns the time of the next request or timeout.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let next = match self.next {
            NextRequest::Idle | NextRequest::FindController => None,
            NextRequest::Send(at, _) => Some(at),
            NextRequest::Await { deadline, .. } => Some(deadline),
        };
        let shutdown = self.shutdown_deadline.map(|(at, _)| at);
        super::earlier(super::earlier(next, shutdown), self.registration_deadline.map(|(at, _)| at))
    }

    /// Starts the registration after the logs have been loaded.
    pub(super) fn begin(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        self.previous_epoch = core.logs.previous_epoch();
        self.registration_deadline = Some((
            cx.mono().plus(core.setup.config.initial_registration_timeout),
            cx.causal_context(),
        ));
        self.send(core, cx);
    }

    /// Starts a shutdown. A running broker first asks the controller to move the leadership of its
    /// partitions to other brokers.
    pub(super) fn begin_shutdown(
        &mut self,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) -> LifecycleAction {
        match self.state {
            // A broker that has never been unfenced leads no partitions, so there is no leadership
            // to transfer.
            LifecycleState::Starting | LifecycleState::CatchingUp | LifecycleState::Recovered => {
                return LifecycleAction::ShutDown;
            }
            LifecycleState::ShuttingDown => {}
            // The broker still closes its logs cleanly, but its partitions have no leader until its
            // session expires (`BrokerServer.shutdown`).
            LifecycleState::Running if !core.setup.config.controlled_shutdown => {
                return LifecycleAction::ShutDown;
            }
            LifecycleState::Running => {
                self.state = LifecycleState::ShuttingDown;
                let timeout = Duration(
                    core.setup
                        .config
                        .broker_heartbeat_interval
                        .0
                        .saturating_mul(SHUTDOWN_INTERVALS),
                );
                self.shutdown_deadline = Some((cx.mono().plus(timeout), cx.causal_context()));
                // If a request is in flight, the next heartbeat will request the shutdown.
                let is_waiting = matches!(self.next, NextRequest::Await { .. });
                if !is_waiting {
                    self.send(core, cx);
                }
            }
        }
        LifecycleAction::None
    }

    /// Sends the next request if the broker was waiting to discover the active controller.
    pub(super) fn resume_after_discovery(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        if let NextRequest::FindController = self.next {
            self.send(core, cx);
        }
    }

    pub(super) fn handle_deadline(
        &mut self,
        core: &BrokerCore,
        cx: &mut Context<'_>,
    ) -> LifecycleAction {
        let now = cx.mono();
        // Exit even though the broker may still lead partitions. Clients will notice the closed
        // connections, and the controller will notice the missing heartbeats.
        if let Some((_, causal_context)) = self.shutdown_deadline.take_if(|(at, _)| *at <= now) {
            cx.resume(causal_context);
            return LifecycleAction::ShutDown;
        }
        if let Some((_, causal_context)) = self.registration_deadline.take_if(|(at, _)| *at <= now)
        {
            cx.resume(causal_context);
            cx.halt(REGISTRATION_TIMED_OUT.to_owned());
            return LifecycleAction::None;
        }
        match self.next {
            NextRequest::Send(at, causal_context) if at <= now => {
                cx.resume(causal_context);
                self.send(core, cx);
            }
            NextRequest::Await { server, deadline, causal_context, .. } if deadline <= now => {
                cx.resume(causal_context);
                cx.close(server, Purpose::Heartbeat);
                self.send_after_interval(core, cx);
            }
            NextRequest::Idle
            | NextRequest::FindController
            | NextRequest::Send(..)
            | NextRequest::Await { .. } => {}
        }
        LifecycleAction::None
    }

    pub(super) fn handle_disconnect(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        if let NextRequest::Await { .. } = self.next {
            self.send_after_interval(core, cx);
        }
    }

    pub(super) fn handle_response(
        &mut self,
        core: &BrokerCore,
        correlation: CorrelationId,
        response: &Response,
        cx: &mut Context<'_>,
    ) -> LifecycleAction {
        // Ignore a response that arrives after its timeout, because the request has been resent.
        let is_awaited = matches!(
            self.next,
            NextRequest::Await { correlation: awaited, .. } if awaited == correlation
        );
        if !is_awaited {
            return LifecycleAction::None;
        }
        match response {
            Response::BrokerRegistration(body) => {
                self.handle_registration(core, body.result, cx);
                LifecycleAction::None
            }
            Response::BrokerHeartbeat(body) => self.handle_heartbeat(core, *body, cx),
            other => panic!("unexpected {:?} response on the heartbeat connection", other.api()),
        }
    }

    fn handle_registration(
        &mut self,
        core: &BrokerCore,
        result: Result<BrokerEpoch, ErrorCode>,
        cx: &mut Context<'_>,
    ) {
        match result {
            Ok(epoch) => {
                assert!(self.epoch.is_none(), "a broker registers once per incarnation");
                self.epoch = Some(epoch);
                self.registration_deadline = None;
                self.state = LifecycleState::CatchingUp;
                self.send(core, cx);
            }
            // An error response shows that the controller is reachable, so do not increase the
            // backoff (`scheduleNextCommunicationAfterFailure`).
            Err(_) => self.send_after_interval(core, cx),
        }
    }

    fn handle_heartbeat(
        &mut self,
        core: &BrokerCore,
        response: BrokerHeartbeatResponse,
        cx: &mut Context<'_>,
    ) -> LifecycleAction {
        if response.error.is_some() {
            self.send_after_interval(core, cx);
            return LifecycleAction::None;
        }
        match self.state {
            LifecycleState::CatchingUp if response.is_caught_up => {
                self.state = LifecycleState::Recovered;
                // Apply the leader and follower roles before asking to be unfenced, because an
                // unfenced broker can be elected immediately and must be ready to serve requests.
                return LifecycleAction::ApplyRoles;
            }
            LifecycleState::CatchingUp => self.send_after(CATCH_UP_INTERVAL, cx),
            LifecycleState::Recovered if !response.is_fenced => {
                self.state = LifecycleState::Running;
                self.send_after_interval(core, cx);
            }
            LifecycleState::Recovered | LifecycleState::Running => {
                self.send_after_interval(core, cx);
            }
            LifecycleState::ShuttingDown if response.should_shut_down => {
                self.shutdown_deadline = None;
                return LifecycleAction::ShutDown;
            }
            // This response is for a heartbeat that was sent before the shutdown began.
            LifecycleState::ShuttingDown if !self.has_requested_shutdown => self.send(core, cx),
            // Kafka differs: Kafka sends the second heartbeat of a shutdown after 50 ms and uses
            // the normal interval only for later heartbeats.
            LifecycleState::ShuttingDown => self.send_after_interval(core, cx),
            LifecycleState::Starting => panic!("an unregistered broker must not send heartbeats"),
        }
        LifecycleAction::None
    }

    /// Sends a registration or a heartbeat, depending on the state. Defers the request until the
    /// broker knows which controller is active.
    pub(super) fn send(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        let Some(server) = core.metadata.leader() else {
            self.next = NextRequest::FindController;
            return;
        };
        assert!(
            self.epoch.is_none() == (self.state == LifecycleState::Starting),
            "a broker must be registered before it leaves the Starting state"
        );
        assert!(
            self.epoch.is_none() || self.registration_deadline.is_none(),
            "a registration must cancel the registration timeout"
        );
        self.correlation += 1;
        self.has_requested_shutdown = self.state == LifecycleState::ShuttingDown;
        let correlation = CorrelationId(self.correlation);
        cx.request(server, Purpose::Heartbeat, correlation, self.request(core, cx));
        let config = &core.setup.config;
        // The timeout must leave time to retry a lost heartbeat before the session expires.
        let timeout =
            config.controller_socket_timeout.min(Duration(config.broker_session_timeout.0 / 2));
        self.next = NextRequest::Await {
            server,
            correlation,
            deadline: cx.mono().plus(timeout),
            causal_context: cx.causal_context(),
        };
    }

    fn request(&self, core: &BrokerCore, cx: &Context<'_>) -> Request {
        let broker = core.setup.me;
        match self.epoch {
            None => BrokerRegistrationRequest {
                broker,
                incarnation: cx.incarnation(),
                // The previous broker epoch proves that the broker shut down cleanly and lost no
                // records, so it can remain an eligible leader replica (KIP-966).
                previous_broker_epoch: self.previous_epoch,
                rack: core.setup.config.broker_rack.clone(),
            }
            .into(),
            Some(epoch) => BrokerHeartbeatRequest {
                broker,
                epoch,
                // The controller uses this offset to decide whether the broker has caught up.
                current_metadata_offset: core.metadata.end(),
                want_fence: !self.is_caught_up(),
                want_shut_down: self.state == LifecycleState::ShuttingDown,
                offline_replicas: core.offline_replicas(),
            }
            .into(),
        }
    }

    /// Sends the next heartbeat early to report an urgent change to the controller.
    pub(super) fn send_soon(&mut self, cx: &Context<'_>) {
        if let NextRequest::Send(..) = self.next {
            self.send_after(Duration::ZERO, cx);
        }
    }

    fn send_after_interval(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        self.send_after(core.setup.config.broker_heartbeat_interval, cx);
    }

    fn send_after(&mut self, wait: Duration, cx: &Context<'_>) {
        self.next = NextRequest::Send(cx.mono().plus(wait), cx.causal_context());
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        skip.require(matches!(self.state, LifecycleState::Running));
        if let NextRequest::Send(at, _) | NextRequest::Await { deadline: at, .. } = &mut self.next {
            skip.postpone(at);
        }
    }
}
