//! The Kafka clients of a service. A service is a user program that runs inside the simulation and
//! can open any number of producers, consumers and admin clients.
//!
//! The user program runs outside the state machine that hosts its clients. The program's calls are
//! inputs to the state machine, and the replies are its outputs. If the process crashes, the
//! clients, the program and any replies from the current step are lost. Each client has separate
//! connections, so that no request waits behind another client's long poll.
//!
//! Invariant: each call to a client receives at most one reply, and only in the process incarnation
//! that made the call.
//!
//! Tests: complete services, with and without faults, in `rdkafka/tests/services`.

mod consumer;
mod producer;
mod topic;

use std::sync::Arc;

use super::admin::{Admin, AdminSetup};
use super::setup::{ConsumerSetup, ProducerSetup, StartFrom};
use crate::client::application::ApplicationSetup;
use consumer::ServiceConsumer;
use producer::ServiceProducer;
use tribunal_model::config::{ConsumerConfig, ProducerConfig, TransactionRules, Variants};
use tribunal_model::context::{
    ClientCall, ClientNotice, ClientReply, Command, Context, Input, LibrdkafkaSettings, Machine,
    Message, ServiceCall, ServiceReply,
};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, ProcessId};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, PartialEq)]
pub struct ServiceSetup {
    pub process: ProcessId,
    /// The service's name in the scenario.
    pub name: String,
    /// The bootstrap brokers for the service's clients.
    pub bootstrap: Vec<BrokerId>,
    /// The flags that select between current and historical Kafka behavior.
    pub variants: Variants,
}

/// The number of send IDs reserved for each of a service's producers. The ID ranges must not
/// overlap, because events identify each send only by its process and its `SendId`.
pub const SENDS_PER_CLIENT: u32 = 1_000_000;

#[derive(Clone, Debug)]
enum ServiceClient {
    Producer(Box<ServiceProducer>),
    Consumer(Box<ServiceConsumer>),
    /// An admin client and the IDs of its pending calls, oldest first.
    Admin(Box<Admin>, Vec<u32>),
}

/// The process that runs a service's clients.
#[derive(Clone, Debug)]
pub struct Service {
    setup: Arc<ServiceSetup>,
    clients: Vec<Option<Box<ServiceClient>>>,
    /// The timers of the clients that report statistics.
    statistics: Vec<StatisticsTimer>,
    /// The ID of the call that is waiting for a shutdown request.
    shutdown: Option<u32>,
}

#[derive(Clone, Copy, Debug)]
struct StatisticsTimer {
    client: u8,
    interval: Duration,
    due: Instant,
}

/// Sends the reply to a service's call.
fn reply(client: u8, number: u32, reply: ClientReply, cx: &mut Context<'_>) {
    cx.reply_to_service(ServiceReply { client, number, reply });
}

/// Sends a notice to a service.
pub(super) fn notify(client: u8, notification: ClientNotice, cx: &mut Context<'_>) {
    reply(client, ServiceReply::NOTICE, ClientReply::Notice(Box::new(notification)), cx);
}

impl Service {
    #[must_use]
    pub fn new(setup: Arc<ServiceSetup>) -> Self {
        Self { setup, clients: Vec::new(), statistics: Vec::new(), shutdown: None }
    }

    fn open(&mut self, number: u8, client: ServiceClient) {
        let index = usize::from(number);
        if self.clients.len() <= index {
            self.clients.resize_with(index + 1, || None);
        }
        if let Some(slot) = self.clients.get_mut(index) {
            *slot = Some(Box::new(client));
        }
    }

    fn producer(&self, number: u8, name: String, config: ProducerConfig) -> ServiceClient {
        let ServiceSetup { process, bootstrap, variants, .. } = &*self.setup;
        let (process, bootstrap, mut variants) = (*process, bootstrap.clone(), *variants);
        // librdkafka does not implement transaction version 2 (KIP-890). It adds partitions to a
        // transaction itself and keeps its epoch, so a delayed write can end up in its next
        // transaction.
        if variants.transactions == TransactionRules::Version2 {
            variants.transactions = TransactionRules::Verification;
        }
        let (topic, partition, transactions) = (String::new(), None, None);
        let setup = ProducerSetup {
            process,
            name,
            bootstrap,
            config,
            topic,
            partition,
            transactions,
            variants,
        };
        ServiceClient::Producer(Box::new(ServiceProducer::new(Arc::new(setup), number)))
    }

    fn consumer(&self, number: u8, name: String, config: ConsumerConfig) -> ServiceClient {
        let ServiceSetup { process, bootstrap, variants, .. } = &*self.setup;
        let setup = ConsumerSetup {
            fails_on: None,
            crashes_at_failure: false,
            commits_finished: false,
            share: None,
            process: *process,
            name,
            bootstrap: bootstrap.clone(),
            config,
            assign: Vec::new(),
            from: StartFrom::Configured,
            subscribe: Vec::new(),
            pattern: None,
            application: ApplicationSetup::default(),
            variants: *variants,
        };
        ServiceClient::Consumer(Box::new(ServiceConsumer::new(Arc::new(setup), number)))
    }

    fn admin(&self, number: u8, name: String) -> ServiceClient {
        // Use librdkafka's defaults for `socket.timeout.ms` and `retry.backoff.ms`.
        let setup = AdminSetup {
            process: self.setup.process,
            name,
            bootstrap: self.setup.bootstrap.clone(),
            request_timeout: Duration::from_secs(60),
            retry_backoff: Duration::from_millis(100),
            api_timeout: Duration::from_secs(60),
        };
        ServiceClient::Admin(Box::new(Admin::for_service(Arc::new(setup), number)), Vec::new())
    }

    fn handle_call(
        &mut self,
        ServiceCall { client: number, number: call_number, call }: ServiceCall,
        cx: &mut Context<'_>,
    ) {
        let opened = match call {
            ClientCall::OpenProducer(name, config) => self.producer(number, name, *config),
            ClientCall::OpenConsumer(name, config) => self.consumer(number, name, *config),
            ClientCall::OpenAdmin(name) => self.admin(number, name),
            ClientCall::AwaitShutdown => {
                self.shutdown = Some(call_number);
                return;
            }
            ClientCall::Configure(settings) => return self.configure(number, &settings, cx),
            call => {
                let client = self.clients.get_mut(usize::from(number)).and_then(Option::as_mut);
                match client.map(|client| &mut **client) {
                    Some(ServiceClient::Producer(producer)) => {
                        producer.handle_call(call_number, call, cx);
                    }
                    Some(ServiceClient::Consumer(consumer)) => {
                        consumer.handle_call(call_number, call, cx);
                    }
                    Some(ServiceClient::Admin(admin, calls)) => {
                        if let ClientCall::Administer(command) = call {
                            calls.push(call_number);
                            admin.step(Input::Command(*command), cx);
                        }
                    }
                    None => {}
                }
                return;
            }
        };
        self.open(number, opened);
    }

    fn configure(&mut self, number: u8, settings: &LibrdkafkaSettings, cx: &Context<'_>) {
        match self.clients.get_mut(usize::from(number)).and_then(Option::as_deref_mut) {
            Some(ServiceClient::Producer(producer)) => producer.configure(settings),
            Some(ServiceClient::Consumer(consumer)) => consumer.configure(settings),
            Some(ServiceClient::Admin(..)) | None => {}
        }
        let timer =
            |interval| StatisticsTimer { client: number, interval, due: cx.mono().plus(interval) };
        self.statistics.extend(settings.statistics_interval.map(timer));
    }

    fn report_statistics(&mut self, cx: &mut Context<'_>) {
        let clients = &self.clients;
        self.statistics.retain_mut(|timer| {
            let Some(client) = clients.get(usize::from(timer.client)).and_then(Option::as_deref)
            else {
                return false;
            };
            if timer.due <= cx.mono() {
                timer.due = cx.mono().plus(timer.interval);
                let partitions = if let ServiceClient::Consumer(consumer) = client {
                    consumer.statistics()
                } else {
                    Vec::new()
                };
                notify(timer.client, ClientNotice::Statistics(partitions), cx);
            }
            true
        });
    }

    /// Forwards an input to the client specified by `target_client`, or to all clients if
    /// `target_client` is `None`.
    fn forward_input(&mut self, input: &Input, target_client: Option<u8>, cx: &mut Context<'_>) {
        for (number, client) in (0..).zip(&mut self.clients) {
            let Some(client) = client
                .as_mut()
                .filter(|_| target_client.is_none_or(|target_client| target_client == number))
            else {
                continue;
            };
            match &mut **client {
                ServiceClient::Producer(producer) => producer.step(input.clone(), cx),
                ServiceClient::Consumer(consumer) => consumer.step(input.clone(), cx),
                ServiceClient::Admin(admin, _) => admin.step(input.clone(), cx),
            }
        }
    }

    /// Lets every client perform its pending work and deliver its replies.
    fn make_progress(&mut self, cx: &mut Context<'_>) {
        for (number, client) in (0..).zip(&mut self.clients) {
            let Some(open_client) = client else { continue };
            let is_closed = match &mut **open_client {
                ServiceClient::Producer(producer) => producer.make_progress(cx),
                ServiceClient::Consumer(consumer) => consumer.make_progress(cx),
                ServiceClient::Admin(admin, calls) => {
                    for (code, responses) in admin.take_results() {
                        // An admin client runs commands sequentially, so the result belongs to the
                        // oldest call.
                        reply(number, calls.remove(0), ClientReply::Answered(code, responses), cx);
                    }
                    false
                }
            };
            if is_closed {
                *client = None;
            }
        }
    }
}

impl Machine for Service {
    fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        match input {
            Input::Started => {}
            Input::Message(message) => {
                let target_client = purpose(&message).and_then(Purpose::service_client);
                self.forward_input(&Input::Message(message), target_client, cx);
            }
            Input::Deadline => {
                self.forward_input(&Input::Deadline, None, cx);
                self.report_statistics(cx);
            }
            Input::Heartbeat(_) => unreachable!("a client has no disk"),
            Input::Command(Command::Service(call)) => self.handle_call(*call, cx),
            Input::Command(Command::ShutDown) => match self.shutdown {
                Some(number) => reply(0, number, ClientReply::Done(None), cx),
                // No user program is running in this process.
                None => return cx.exit(),
            },
            Input::Command(command) => {
                unreachable!("scenario validation never sends {command:?} to a service")
            }
        }
        self.make_progress(cx);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let deadline = |client: &ServiceClient| match client {
            ServiceClient::Producer(producer) => producer.next_deadline(),
            ServiceClient::Consumer(consumer) => consumer.next_deadline(),
            ServiceClient::Admin(admin, _) => admin.next_deadline(),
        };
        let statistics = self.statistics.iter().map(|timer| timer.due);
        self.clients.iter().flatten().filter_map(|client| deadline(client)).chain(statistics).min()
    }
}

fn purpose(message: &Message) -> Option<Purpose> {
    match message {
        Message::Response { purpose, .. }
        | Message::Disconnected { purpose, .. }
        | Message::Unconnected { purpose, .. } => Some(*purpose),
        Message::Request { .. } => None,
    }
}
