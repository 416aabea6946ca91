//! The Kafka clients of a service. A service is a user program that runs inside the simulation and can open any number of
//! producers, consumers and admin clients.
//!
//! The user program runs outside the state machine that hosts its clients. The program's calls are inputs to the state machine, and
//! the replies are its outputs. If the process crashes, the clients, the program and any replies from the current step are lost.
//! Each client has separate connections, so that no request waits behind another client's long poll.
//!
//! Invariant: each call receives at most one reply, and only in the process incarnation that made the call.
//!
//! Tests: complete services, with and without faults, in `rdkafka/tests/services`.

mod consumer;
mod producer;

use std::sync::Arc;

use super::admin::{Admin, AdminSetup};
use super::setup::{ConsumerSetup, ProducerSetup, StartFrom};
use crate::client::application::ApplicationSetup;
use consumer::ServiceConsumer;
use producer::ServiceProducer;
use tribunal_model::config::{ConsumerConfig, ProducerConfig, Variants};
use tribunal_model::context::{ClientCall, ClientReply, Command, Context, Input, Machine, Message, ServiceCall, ServiceReply};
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

/// The number of send IDs reserved for each of a service's producers. The ID ranges must not overlap, because events identify each
/// send only by its process and its `SendId`.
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
}

/// Sends the reply to a service's call.
fn reply(client: u8, number: u32, reply: ClientReply, cx: &mut Context<'_>) {
    cx.hand_over(ServiceReply { client, number, reply });
}

impl Service {
    #[must_use]
    pub fn new(setup: Arc<ServiceSetup>) -> Self {
        Self { setup, clients: Vec::new() }
    }

    fn open(&mut self, number: u8, client: ServiceClient) {
        let index = usize::from(number);
        if self.clients.len() <= index {
            self.clients.resize_with(index + 1, || None);
        }
        if let Some(place) = self.clients.get_mut(index) {
            *place = Some(Box::new(client));
        }
    }

    fn producer(&self, number: u8, name: String, config: ProducerConfig) -> ServiceClient {
        let ServiceSetup { process, bootstrap, variants, .. } = &*self.setup;
        let (process, bootstrap, variants) = (*process, bootstrap.clone(), *variants);
        let (topic, partition, transactions) = (String::new(), None, None);
        let setup = ProducerSetup { process, name, bootstrap, config, topic, partition, transactions, variants };
        ServiceClient::Producer(Box::new(ServiceProducer::new(Arc::new(setup), number)))
    }

    fn consumer(&self, number: u8, name: String, config: ConsumerConfig) -> ServiceClient {
        let ServiceSetup { process, bootstrap, variants, .. } = &*self.setup;
        let setup = ConsumerSetup {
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
        ServiceClient::Admin(Box::new(Admin::of_service(Arc::new(setup), number)), Vec::new())
    }

    fn handle_call(&mut self, ServiceCall { client: number, number: call_number, call }: ServiceCall, cx: &mut Context<'_>) {
        let opened = match call {
            ClientCall::OpenProducer(name, config) => self.producer(number, name, *config),
            ClientCall::OpenConsumer(name, config) => self.consumer(number, name, *config),
            ClientCall::OpenAdmin(name) => self.admin(number, name),
            call => {
                let client = self.clients.get_mut(usize::from(number)).and_then(Option::as_mut);
                match client.map(|client| &mut **client) {
                    Some(ServiceClient::Producer(producer)) => producer.handle_call(call_number, call, cx),
                    Some(ServiceClient::Consumer(consumer)) => consumer.handle_call(call_number, call, cx),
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

    /// Forwards an input to the client specified by `only`, or to all clients if `only` is `None`.
    fn pass_on(&mut self, input: &Input, only: Option<u8>, cx: &mut Context<'_>) {
        for (number, client) in (0..).zip(&mut self.clients) {
            let Some(client) = client.as_mut().filter(|_| only.is_none_or(|only| only == number)) else { continue };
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
            let Some(known) = client else { continue };
            let is_closed = match &mut **known {
                ServiceClient::Producer(producer) => producer.make_progress(cx),
                ServiceClient::Consumer(consumer) => consumer.make_progress(cx),
                ServiceClient::Admin(admin, calls) => {
                    for (code, responses) in admin.take_answers() {
                        // An admin client runs commands sequentially, so the result belongs to the oldest call.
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
                let only = purpose(&message).and_then(Purpose::service_client);
                self.pass_on(&Input::Message(message), only, cx);
            }
            Input::Deadline => self.pass_on(&Input::Deadline, None, cx),
            Input::Heartbeat(_) => unreachable!("a client has no disk"),
            Input::Command(Command::Service(call)) => self.handle_call(*call, cx),
            Input::Command(Command::ShutDown) => return cx.exit(),
            Input::Command(command) => unreachable!("scenario validation never sends {command:?} to a service"),
        }
        self.make_progress(cx);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let deadline = |client: &ServiceClient| match client {
            ServiceClient::Producer(producer) => producer.next_deadline(),
            ServiceClient::Consumer(consumer) => consumer.next_deadline(),
            ServiceClient::Admin(admin, _) => admin.next_deadline(),
        };
        self.clients.iter().flatten().filter_map(|client| deadline(client)).min()
    }
}

fn purpose(message: &Message) -> Option<Purpose> {
    match message {
        Message::Response { purpose, .. } | Message::Disconnected { purpose, .. } | Message::Unconnected { purpose, .. } => {
            Some(*purpose)
        }
        Message::Request { .. } => None,
    }
}
