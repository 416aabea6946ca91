//! The admin client, which changes or describes a running cluster one command at a time.
//!
//! The admin client can send most commands to any broker, which forwards them to the controller
//! (KIP-590). The client sends DeleteRecords to the partition leaders, group operations to the
//! group coordinator, and requests about a broker's configuration to that broker. A command is
//! retried until it succeeds, fails with a non-retriable error, or exceeds
//! `default.api.timeout.ms`.
//!
//! Invariant: every command produces exactly one AdminAnswered event, and commands complete in
//! submission order. If a CreateTopics response is lost, the retry can fail with
//! TOPIC_ALREADY_EXISTS because the first attempt succeeded. As in Kafka, the application then
//! receives TOPIC_ALREADY_EXISTS.
//!
//! Source: Kafka's `KafkaAdminClient`.

use std::collections::VecDeque;
use std::sync::Arc;

use super::admin_output;
use super::backoff::{Backoff, RetryKind};
use super::connection::{ClientTimer, Connections, broker};
use super::deletion::{DeletionErrors, RecordDeletion};
use super::group_operation::{GroupOperation, NextStep};
use super::metadata::{Metadata, MetadataSetup};
use super::timers;
use super::transaction_operation::{self, TransactionOperation};
use tribunal_model::context::{Command, Context, IdleSkip, Input, JumpDetector, Machine, Message};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ClientFact};
use tribunal_model::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal_model::protocol::{
    ConfigResource, CreateTopicsRequest, CreateTopicsResponse, DeleteRecordsResponse,
    MetadataRequest, MetadataResponse, Request, Response,
};
use tribunal_model::time::{CausalContext, Duration, Instant, Timers};

#[derive(Clone, Debug, PartialEq)]
pub struct AdminSetup {
    pub process: ProcessId,
    /// The admin client's name in the scenario.
    pub name: String,
    /// The value of `bootstrap.servers`.
    pub bootstrap: Vec<BrokerId>,
    /// The value of `request.timeout.ms`.
    pub request_timeout: Duration,
    /// The value of `retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// The time after which a command fails (`default.api.timeout.ms`).
    pub api_timeout: Duration,
}

/// An admin command and its progress.
#[derive(Clone, Debug)]
enum AdminCommand {
    Create(CreateTopicsRequest),
    Describe(String),
    Other(Request),
    Delete(RecordDeletion),
    Group(GroupOperation),
    Transactions(TransactionOperation),
}

impl AdminCommand {
    fn api(&self) -> ApiKey {
        match self {
            Self::Create(_) => ApiKey::CreateTopics,
            Self::Describe(_) => ApiKey::Metadata,
            Self::Other(request) => request.api(),
            Self::Delete(_) => ApiKey::DeleteRecords,
            Self::Group(operation) => operation.api(),
            Self::Transactions(operation) => operation.api(),
        }
    }

    /// Returns the next request and the broker to send it to. The broker is `None` if any broker
    /// can handle the request.
    fn request(&self) -> (Option<BrokerId>, Request) {
        match self {
            Self::Create(request) => (None, request.clone().into()),
            Self::Describe(topic) => (
                None,
                MetadataRequest { topics: vec![topic.clone()], ..MetadataRequest::default() }
                    .into(),
            ),
            Self::Other(request) => (configured_broker(request), request.clone()),
            Self::Delete(deletion) => deletion.next_request(),
            Self::Group(operation) => operation.next_request(),
            Self::Transactions(operation) => operation.next_request(),
        }
    }
}

/// Returns the broker whose configuration the request reads or changes. Only that broker can
/// describe its configuration or validate a change to it.
fn configured_broker(request: &Request) -> Option<BrokerId> {
    let resource = match request {
        Request::DescribeConfigs(request) => &request.resource,
        Request::IncrementalAlterConfigs(request) => &request.changes.first()?.resource,
        _ => return None,
    };
    match resource {
        ConfigResource::Broker(broker) => Some(*broker),
        ConfigResource::Topic(_)
        | ConfigResource::Cluster
        | ConfigResource::Group(_)
        | ConfigResource::Quota(_) => None,
    }
}

/// An admin command that has not completed yet.
#[derive(Clone, Debug)]
struct PendingCommand {
    command: AdminCommand,
    deadline: Instant,
    causal_context: CausalContext,
    attempts: u32,
    /// The first non-retriable error returned for any of the command's topics or partitions.
    fatal_error: Option<ErrorCode>,
    /// The error from the last attempt, if that error is being retried.
    last_error: Option<ErrorCode>,
}

/// An in-flight request from the admin client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AdminRequest {
    Metadata,
    /// A request for the command with the given ID. A response with an older ID belongs to a
    /// command that has timed out.
    Command(u32),
}

#[derive(Clone, Debug)]
pub struct Admin {
    setup: Arc<AdminSetup>,
    backoff: Backoff,
    metadata: Metadata,
    connections: Connections<AdminRequest>,
    timers: Timers<ClientTimer>,
    commands: VecDeque<PendingCommand>,
    /// The ID of the command at the head of the queue. Command IDs start at 0.
    current: u32,
    jumps: JumpDetector,
    is_in_flight: bool,
    /// The completed commands with their errors and responses. Results are collected only if the
    /// admin client belongs to a service (a user program in the simulation).
    results: Option<ServiceResults>,
}

#[derive(Clone, Debug, Default)]
struct ServiceResults {
    responses: Vec<Response>,
    completed: Vec<(Option<ErrorCode>, Vec<Response>)>,
}

impl Admin {
    #[must_use]
    pub fn new(setup: Arc<AdminSetup>) -> Self {
        // In both configuration profiles (Kafka's defaults and `fast`), `retry.backoff.max.ms`
        // defaults to ten times `retry.backoff.ms`.
        let backoff = Backoff {
            initial: setup.retry_backoff,
            max: Duration(setup.retry_backoff.0.saturating_mul(10)),
        };
        let metadata = MetadataSetup {
            bootstrap: setup.bootstrap.clone(),
            topics: Vec::new(),
            // Kafka differs: Kafka's admin client also refreshes metadata after
            // `metadata.max.age.ms`. The simulated admin client refreshes metadata only when a
            // request needs it.
            max_age: Duration::MAX,
            backoff,
            allows_auto_create: false,
            tracks_topic_ids: true,
            is_busy_without_topic: false,
        };
        Self {
            backoff,
            metadata: Metadata::new(metadata),
            connections: Connections::new(setup.request_timeout, backoff),
            timers: Timers::default(),
            commands: VecDeque::new(),
            current: 0,
            jumps: JumpDetector::default(),
            is_in_flight: false,
            results: None,
            setup,
        }
    }

    /// Returns the API under which the result of a command is reported, or `None` if the command is
    /// not an admin command.
    #[must_use]
    pub fn api_for(command: &Command) -> Option<ApiKey> {
        Some(match command {
            Command::CreateTopics(_) => ApiKey::CreateTopics,
            Command::DescribeTopic(_) => ApiKey::Metadata,
            Command::Ask(request) => request.api(),
            Command::Group(command) => GroupOperation::new(command.clone()).api(),
            Command::Transactions(command) => TransactionOperation::new(command.clone()).api(),
            _ => return None,
        })
    }

    /// Creates an admin client for a service. `client` is the client's index within the service.
    pub(super) fn for_service(setup: Arc<AdminSetup>, client: u8) -> Self {
        let admin = Self::new(setup);
        Self {
            connections: admin.connections.for_service(client),
            results: Some(ServiceResults::default()),
            ..admin
        }
    }

    /// Returns the commands that have completed since the last call, in order.
    pub(super) fn take_results(&mut self) -> Vec<(Option<ErrorCode>, Vec<Response>)> {
        self.results
            .as_mut()
            .map(|results| std::mem::take(&mut results.completed))
            .unwrap_or_default()
    }

    fn enqueue(&mut self, command: AdminCommand, cx: &Context<'_>) {
        let deadline = cx.mono().plus(self.setup.api_timeout);
        self.commands.push_back(PendingCommand {
            command,
            deadline,
            causal_context: cx.causal_context(),
            attempts: 0,
            fatal_error: None,
            last_error: None,
        });
        self.update_timeout();
    }

    /// Sends the next request for the current command. Does nothing if a request is in flight, the
    /// command is backing off, or no broker is known yet.
    fn send_due(&mut self, cx: &mut Context<'_>) {
        // Kafka differs: Kafka's admin client runs calls concurrently. The simulated admin client
        // runs commands sequentially, so that a scenario's commands take effect in the order in
        // which they are written.
        let may_send = !self.is_in_flight
            && self.timers.due(&ClientTimer::Retry).is_none()
            && self.metadata.has_metadata();
        if let Some(first) = self.commands.front_mut().filter(|_| may_send) {
            first.attempts += 1;
            let (target, request) = first.command.request();
            cx.resume(first.causal_context);
            // If the target broker is not in the cluster metadata, Kafka's admin client waits for
            // it to appear ("waiting for a node assignment").
            if configured_broker(&request).is_some_and(|broker| !self.metadata.has_broker(broker)) {
                self.metadata.request_update();
                self.retry_later(cx);
                return self.metadata.refresh_if_due(
                    AdminRequest::Metadata,
                    &mut self.connections,
                    &mut self.timers,
                    cx,
                );
            }
            self.is_in_flight = true;
            let broker =
                target.unwrap_or_else(|| self.metadata.least_loaded_broker(&self.connections, cx));
            self.connections.send(
                broker,
                request,
                AdminRequest::Command(self.current),
                &mut self.timers,
                cx,
            );
        }
        self.metadata.refresh_if_due(
            AdminRequest::Metadata,
            &mut self.connections,
            &mut self.timers,
            cx,
        );
    }

    fn handle_response(
        &mut self,
        from: BrokerId,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        let sent = self.connections.complete_request(from, correlation, &mut self.timers, cx);
        match (sent, response) {
            (None, _) => {}
            (Some(AdminRequest::Metadata), Response::Metadata(response)) => {
                self.metadata.apply(from, &response, cx);
            }
            (Some(AdminRequest::Command(number)), response) => {
                // Ignore the response to a command that has timed out, so that it cannot complete
                // the next command.
                if number != self.current || !self.is_in_flight {
                    return;
                }
                self.is_in_flight = false;
                self.results
                    .iter_mut()
                    .for_each(|results| results.responses.push(response.clone()));
                self.emit_rows(&response, cx);
                let step = match self.commands.front_mut().map(|first| &mut first.command) {
                    Some(AdminCommand::Group(operation)) => Some(operation.apply(&response)),
                    Some(AdminCommand::Transactions(operation)) => Some(operation.apply(&response)),
                    _ => None,
                };
                if let Some(step) = step {
                    return self.continue_operation(step, cx);
                }
                match response {
                    Response::CreateTopics(response) => {
                        self.handle_create_topics_response(response, cx);
                    }
                    Response::Metadata(response) => self.apply_metadata(&response, cx),
                    Response::DeleteRecords(response) => {
                        self.handle_delete_records_response(&response, cx);
                    }
                    other => self.retry_or_complete(other.facts().error, cx),
                }
            }
            (Some(AdminRequest::Metadata), other) => {
                unreachable!("{from} responded to Metadata with API {}", other.api() as u8)
            }
        }
    }

    /// Handles a CreateTopics response and retries only the topics that failed with a retriable
    /// error.
    ///
    /// Kafka differs: Kafka's admin client does not retry INVALID_REPLICATION_FACTOR or
    /// INVALID_REPLICA_ASSIGNMENT. A scenario creates its topics while the brokers are still
    /// registering, so the simulated admin client retries these errors until the command times out.
    /// A service's admin client reports them immediately.
    fn handle_create_topics_response(
        &mut self,
        response: CreateTopicsResponse,
        cx: &mut Context<'_>,
    ) {
        let waits_for_brokers = self.results.is_none();
        let Some(PendingCommand {
            command: AdminCommand::Create(request),
            fatal_error,
            last_error,
            ..
        }) = self.commands.front_mut()
        else {
            unreachable!("only a command that creates topics receives a CreateTopics response")
        };
        *last_error = None;
        for created in response.topics {
            match created.result {
                // A retry includes only the remaining topics, because a topic that was already
                // created would fail with TOPIC_ALREADY_EXISTS.
                Ok(_) => request.topics.retain(|topic| topic.name != created.name),
                Err(code)
                    if code.is_retriable() || (waits_for_brokers && needs_more_brokers(code)) =>
                {
                    *last_error = Some(code);
                }
                Err(code) => {
                    *fatal_error = fatal_error.or(Some(code));
                    request.topics.retain(|topic| topic.name != created.name);
                }
            }
        }
        let fatal_error = *fatal_error;
        if last_error.is_some() {
            self.retry_later(cx);
        } else {
            self.complete_command(fatal_error, cx);
        }
    }

    fn apply_metadata(&mut self, response: &MetadataResponse, cx: &mut Context<'_>) {
        match self.commands.front_mut().map(|first| &mut first.command) {
            Some(AdminCommand::Delete(deletion)) => {
                let errors = deletion.apply_leaders(response);
                self.continue_deletion(errors, cx);
            }
            _ => {
                self.complete_command(response.topics.iter().find_map(|topic| topic.error), cx);
            }
        }
    }

    fn handle_delete_records_response(
        &mut self,
        response: &DeleteRecordsResponse,
        cx: &mut Context<'_>,
    ) {
        let Some(AdminCommand::Delete(deletion)) =
            self.commands.front_mut().map(|first| &mut first.command)
        else {
            unreachable!("only a command that deletes records receives a DeleteRecords response")
        };
        let errors = deletion.apply_deleted(response);
        self.continue_deletion(errors, cx);
    }

    fn continue_operation(&mut self, step: NextStep, cx: &mut Context<'_>) {
        match step {
            NextStep::Continue => {}
            NextStep::Done(code) => self.complete_command(code, cx),
            NextStep::Retry(code) => {
                if let Some(first) = self.commands.front_mut() {
                    first.last_error = Some(code);
                }
                self.retry_later(cx);
            }
        }
    }

    fn continue_deletion(&mut self, errors: DeletionErrors, cx: &mut Context<'_>) {
        let Some(PendingCommand {
            command: AdminCommand::Delete(deletion),
            fatal_error,
            last_error,
            ..
        }) = self.commands.front_mut()
        else {
            return;
        };
        *fatal_error = fatal_error.or(errors.fatal);
        *last_error = errors.retriable;
        let (fatal_error, has_leaders, is_done) =
            (*fatal_error, deletion.has_leaders(), deletion.is_done());
        if is_done {
            self.complete_command(fatal_error, cx);
        } else if !has_leaders {
            // All leaders have responded, but some partitions must be retried. The retry starts
            // with a new leader lookup.
            self.retry_later(cx);
        }
    }

    /// Retries the command if the error means that the request reached the wrong node or a node
    /// that was not ready. Any other error completes the command, as in `KafkaAdminClient`. Unlike
    /// a producer or consumer, the admin client does not retry stale-metadata errors, because the
    /// controller's metadata is never stale.
    fn retry_or_complete(&mut self, error: Option<ErrorCode>, cx: &mut Context<'_>) {
        let should_retry = |code: &ErrorCode| {
            matches!(
                code,
                ErrorCode::NotController
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::RequestTimedOut
                    | ErrorCode::NetworkException
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::NotCoordinator
            )
        };
        match error.filter(should_retry) {
            None => self.complete_command(error, cx),
            Some(code) => {
                if let Some(first) = self.commands.front_mut() {
                    first.last_error = Some(code);
                }
                self.retry_later(cx);
            }
        }
    }

    fn retry_later(&mut self, cx: &mut Context<'_>) {
        let attempts = self.commands.front().map_or(0, |first| first.attempts);
        // A stale lookup result may have caused the failure, so the next attempt repeats the lookup
        // (Kafka's `AdminApiDriver`).
        match self.commands.front_mut().map(|first| &mut first.command) {
            Some(AdminCommand::Delete(deletion)) => deletion.clear_leaders(),
            Some(AdminCommand::Group(operation)) => operation.reset(),
            Some(AdminCommand::Transactions(operation)) => operation.reset(),
            Some(AdminCommand::Create(_) | AdminCommand::Describe(_) | AdminCommand::Other(_))
            | None => {}
        }
        let at = cx.mono().plus(self.backoff.delay_after(attempts, RetryKind::Command, cx));
        self.timers.set(ClientTimer::Retry, at, cx.causal_context());
    }

    /// Emits an event for each row of the response if the current command is a query.
    fn emit_rows(&self, response: &Response, cx: &mut Context<'_>) {
        let Some(first) = self.commands.front() else { return };
        let rows = match &first.command {
            AdminCommand::Describe(_) | AdminCommand::Other(_) => admin_output::rows(response),
            AdminCommand::Transactions(_) => transaction_operation::rows(response),
            AdminCommand::Group(operation) => operation.rows(response),
            AdminCommand::Create(_) | AdminCommand::Delete(_) => Vec::new(),
        };
        let api = first.command.api();
        for row in rows {
            cx.emit(ClientFact::AdminInformed { api, row: Arc::new(row) });
        }
    }

    /// Completes the current command. Every command completes through this method.
    fn complete_command(&mut self, code: Option<ErrorCode>, cx: &mut Context<'_>) {
        let first = self.commands.pop_front().expect("only a queued command can complete");
        let api = first.command.api();
        self.current += 1;
        self.is_in_flight = false;
        self.timers.cancel(ClientTimer::Retry);
        self.update_timeout();
        if let Some(results) = &mut self.results {
            results.completed.push((code, std::mem::take(&mut results.responses)));
        }
        cx.emit(ClientFact::AdminAnswered { api, code });
    }

    fn update_timeout(&mut self) {
        match self.commands.front() {
            None => self.timers.cancel(ClientTimer::Blocked),
            Some(first) => {
                self.timers.set(ClientTimer::Blocked, first.deadline, first.causal_context);
            }
        }
    }

    fn handle_disconnect(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        // The broker may be down, and its partitions may have new leaders.
        self.metadata.request_update();
        for sent in self.connections.disconnected(broker, &mut self.timers, cx) {
            match sent {
                AdminRequest::Metadata => self.metadata.handle_lost_request(cx),
                AdminRequest::Command(number) if number == self.current && self.is_in_flight => {
                    // As in Kafka, the command is resent even though the broker may already have
                    // executed it.
                    self.is_in_flight = false;
                    self.retry_later(cx);
                }
                AdminRequest::Command(_) => {}
            }
        }
    }

    fn handle_deadlines(&mut self, cx: &mut Context<'_>) {
        while let Some((timer, causal_context)) = self.timers.pop_due(cx.mono()) {
            cx.resume(causal_context);
            match timer {
                ClientTimer::Request(broker) => {
                    cx.close(ProcessId::Broker(broker), self.connections.purpose());
                    self.handle_disconnect(broker, cx);
                }
                ClientTimer::Reconnect(broker) => self.connections.reconnect(broker),
                ClientTimer::Blocked => {
                    // Report the error from the last attempt, which is more informative than a
                    // timeout. Kafka's admin client reports the last error as the cause of a
                    // TimeoutException.
                    let last = self.commands.front().and_then(|first| first.last_error);
                    self.complete_command(last.or(Some(ErrorCode::RequestTimedOut)), cx);
                }
                // The next request is sent at the end of `step`. The admin client uses no other
                // timers.
                _ => {}
            }
        }
    }
}

/// Returns whether this topic creation error may go away after additional brokers register.
fn needs_more_brokers(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::InvalidReplicationFactor | ErrorCode::InvalidReplicaAssignment)
}

impl Machine for Admin {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        if let Some(jump) = self.jumps.detect(cx) {
            timers::apply_jump(&mut self.timers, jump);
            self.metadata.apply_jump(jump);
            self.connections.apply_jump(jump);
            self.commands.iter_mut().for_each(|command| jump.apply(&mut command.deadline));
        }
        match input {
            Input::Started => {}
            Input::Message(Message::Response { from, correlation, response, .. }) => {
                self.handle_response(broker(from), correlation, response, cx);
            }
            Input::Message(
                Message::Disconnected { from, .. } | Message::Unconnected { from, .. },
            ) => {
                self.handle_disconnect(broker(from), cx);
            }
            Input::Message(Message::Request { from, .. }) => {
                unreachable!("{from} sent a request to an admin client")
            }
            Input::Deadline => self.handle_deadlines(cx),
            Input::Heartbeat(_) => unreachable!("a client has no disk"),
            Input::Command(Command::CreateTopics(request)) => {
                self.enqueue(AdminCommand::Create(request), cx);
            }
            Input::Command(Command::DescribeTopic(topic)) => {
                self.enqueue(AdminCommand::Describe(topic), cx);
            }
            Input::Command(Command::Ask(Request::DeleteRecords(request))) => {
                self.enqueue(AdminCommand::Delete(RecordDeletion::new(request)), cx);
            }
            Input::Command(Command::Group(admin_command)) => {
                self.enqueue(AdminCommand::Group(GroupOperation::new(admin_command)), cx);
            }
            Input::Command(Command::Transactions(admin_command)) => {
                self.enqueue(
                    AdminCommand::Transactions(TransactionOperation::new(admin_command)),
                    cx,
                );
            }
            Input::Command(Command::Ask(request)) => self.enqueue(AdminCommand::Other(request), cx),
            Input::Command(
                Command::Send(_)
                | Command::Transact(..)
                | Command::Consume(_)
                | Command::Service(_)
                | Command::RemoveMember(..)
                | Command::ConnectionClosed(_)
                | Command::ShutDown,
            ) => {
                unreachable!("scenario validation sends only admin commands to an admin client")
            }
        }
        self.send_due(cx);
    }

    fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        skip.require(self.commands.is_empty());
        self.metadata.skip_idle(&mut self.timers, skip);
        self.connections.skip_idle(|_| false, skip);
    }
}
