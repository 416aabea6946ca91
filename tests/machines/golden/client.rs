//! Runs golden scripts for a single client. The script acts as the simulator and the brokers, and
//! the output shows the client's behavior.

use std::fmt::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use goldenscript::{ArgumentConsumer, Command as Line, Runner};
use tribunal::choice::{Choices, Randomness};
use tribunal::client::admin::{Admin, AdminSetup};
use tribunal::client::application::CommitMode;
use tribunal::client::consumer::{Consumer, ConsumerSetup, StartFrom};
use tribunal::client::producer::{Producer, ProducerSetup};
use tribunal::config::{ConsumerConfig, ProducerConfig, Profile, Variants};
use tribunal::context::{Command, Effect, Input, Machine, Message, NewRecord, Payload};
use tribunal::event::{ApiKey, Fact, NetworkFact, Purpose};
use tribunal::ids::{BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId, TopicId};
use tribunal::protocol::{CreateTopicsRequest, NewTopic, Request, Response};
use tribunal::time::{Duration, Instant, Timestamp};

use crate::golden::scripts::{Outcome, parse_broker, parse_duration, run_all};
use tribunal_tests::client_harness::{self, CLIENT_ID};

#[test]
fn client_golden_scripts() {
    run_all("client", Harness::default);
}

#[path = "client_responses.rs"]
mod client_responses;
#[path = "client_group.rs"]
mod group;
#[path = "client_print.rs"]
mod print;

use print::{format_fact, format_request};

/// A request that the script has not responded to yet.
struct PendingRequest {
    to: BrokerId,
    purpose: Purpose,
    correlation: CorrelationId,
    request: Request,
}

struct Harness {
    machine: Option<Box<dyn Machine>>,
    choices: Choices,
    now: Instant,
    pending: Vec<PendingRequest>,
    topic: TopicId,
}

impl Default for Harness {
    fn default() -> Self {
        let choices = Choices::new(0, Randomness::None, &[]);
        Self { machine: None, choices, now: Instant::ZERO, pending: Vec::new(), topic: TopicId(1) }
    }
}

impl Runner for Harness {
    type Command = Line;

    fn run(&mut self, line: &Line, _: &goldenscript::Context) -> Outcome<String> {
        let mut args = line.consume_args();
        if matches!(line.name.as_str(), "producer" | "consumer" | "admin") {
            *self = Self::default();
        }
        let output = match line.name.as_str() {
            "producer" => self.start_producer(&mut args)?,
            "consumer" => self.start_consumer(&mut args)?,
            "admin" => self.start_admin(),
            "send" => self.send(&mut args)?,
            "create" | "describe" => self.command_admin(&line.name, &mut args)?,
            "wait" => self.wait(args.next_pos().ok_or("how long?")?)?,
            "lost" => {
                let to = broker(args.next_pos().ok_or("whose connection?")?)?;
                let purpose = if args.next_pos() == Some("coordinator") {
                    Purpose::Coordinator
                } else {
                    Purpose::Client
                };
                self.pending.retain(|request| (request.to, request.purpose) != (to, purpose));
                self.step(Input::Message(Message::Disconnected {
                    from: ProcessId::Broker(to),
                    purpose,
                }))?
            }
            "metadata" => self.respond(ApiKey::Metadata, &mut args, Self::metadata_response)?,
            "identity" => {
                self.respond(ApiKey::InitProducerId, &mut args, Self::init_producer_id_response)?
            }
            "produced" => self.respond(ApiKey::Produce, &mut args, Self::produce_response)?,
            "fetched" => self.respond(ApiKey::Fetch, &mut args, Self::fetch_response)?,
            "listed" => {
                self.respond(ApiKey::ListOffsets, &mut args, Self::list_offsets_response)?
            }
            "ended" => {
                self.respond(ApiKey::OffsetForLeaderEpoch, &mut args, Self::epoch_end_response)?
            }
            "created" => {
                self.respond(ApiKey::CreateTopics, &mut args, Self::create_topics_response)?
            }
            other => self.group(other, &mut args)?,
        };
        args.reject_next()?;
        Ok(output)
    }
}

/// Parses a `variant=NAME:WORD` argument, which selects a historical client behavior.
fn variants(args: &mut ArgumentConsumer<'_>) -> Outcome<Variants> {
    let mut variants = Variants::default();
    if let Some(chosen) = args.take_key("variant") {
        let (name, value) = chosen.split_once(':').ok_or("variant=NAME:WORD")?;
        variants.set(name, value)?;
    }
    Ok(variants)
}

/// Methods that start a client and send it commands.
impl Harness {
    fn start_producer(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<String> {
        let partition = args.take_key("partition").map(str::parse).transpose()?.map(PartitionIndex);
        let variants = variants(args)?;
        // Idempotence is off by default because most scripts test something else. Scripts that need
        // it enable it explicitly.
        let mut config =
            ProducerConfig { enable_idempotence: false, ..ProducerConfig::of(Profile::Kafka) };
        while let Some((key, value)) = args.next_key() {
            config.set(key, value)?;
        }
        let setup = ProducerSetup {
            process: CLIENT_ID,
            name: "p1".into(),
            bootstrap: brokers(),
            config,
            topic: "orders".into(),
            partition,
            transactions: None,
            variants,
        };
        self.machine = Some(Box::new(Producer::new(Arc::new(setup))));
        self.step(Input::Started)
    }

    fn start_consumer(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<String> {
        let from = match args.take_key("from").unwrap_or("beginning") {
            "beginning" => StartFrom::Beginning,
            "configured" => StartFrom::Configured,
            "end" => StartFrom::End,
            other => match other.strip_prefix('@') {
                Some(ms) => {
                    StartFrom::Timestamp(Timestamp(Timestamp::RUN_START.0 + ms.parse::<i64>()?))
                }
                None => StartFrom::Offset(Offset(other.parse()?)),
            },
        };
        let subscribe: Vec<String> = args
            .take_key("topics")
            .into_iter()
            .flat_map(|list| list.split(','))
            .map(str::to_owned)
            .collect();
        let pattern = args.take_key("pattern").map(str::to_owned);
        let is_alone = subscribe.is_empty() && pattern.is_none();
        let mut assign = Vec::new();
        for partition in args
            .take_key("assign")
            .or(is_alone.then_some("0"))
            .into_iter()
            .flat_map(|list| list.split(','))
        {
            assign.push(("orders".to_owned(), PartitionIndex(partition.parse()?)));
        }
        let application = group::application(args)?;
        let variants = variants(args)?;
        let mut config = ConsumerConfig::of(Profile::Kafka);
        config.enable_auto_commit = application.commit == CommitMode::Auto;
        while let Some((key, value)) = args.next_key() {
            config.set(key, value)?;
        }
        let setup = ConsumerSetup {
            fails_on: None,
            crashes_at_failure: false,
            commits_finished: false,
            share: None,
            process: CLIENT_ID,
            name: "c1".into(),
            bootstrap: brokers(),
            config,
            assign,
            from,
            subscribe,
            pattern,
            application,
            variants,
        };
        self.machine = Some(Box::new(Consumer::new(Arc::new(setup))));
        self.step(Input::Started)
    }

    fn start_admin(&mut self) -> String {
        let setup = AdminSetup {
            process: CLIENT_ID,
            name: "a1".into(),
            bootstrap: brokers(),
            request_timeout: Duration::from_secs(30),
            retry_backoff: Duration::from_millis(100),
            api_timeout: Duration::from_secs(60),
        };
        self.machine = Some(Box::new(Admin::new(Arc::new(setup))));
        self.step(Input::Started).expect("the client was just created")
    }

    fn send(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<String> {
        let count: u32 = args.take_key("count").unwrap_or("1").parse()?;
        let text = |text: &str| Bytes::copy_from_slice(text.as_bytes());
        let key = args.take_key("key").map(text);
        let value = match args.take_key("size") {
            Some(size) => Some(Bytes::from(vec![b'x'; size.parse()?])),
            None => args.take_key("value").map(text),
        };
        let partition = args.take_key("partition").map(str::parse).transpose()?.map(PartitionIndex);
        let record = NewRecord { key, value, partition, ..NewRecord::default() };
        let mut output = String::new();
        for _ in 0..count {
            output += &self.step(Input::Command(Command::Send(record.clone())))?;
        }
        Ok(output)
    }

    fn command_admin(&mut self, command: &str, args: &mut ArgumentConsumer<'_>) -> Outcome<String> {
        let name = args.next_pos().ok_or("which topic?")?.to_owned();
        if command == "describe" {
            return self.step(Input::Command(Command::DescribeTopic(name)));
        }
        let topic = NewTopic {
            name,
            partitions: 1,
            replication_factor: 3,
            assignment: Vec::new(),
            config: Vec::new(),
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout: Duration::from_secs(30) };
        self.step(Input::Command(Command::CreateTopics(request)))
    }
}

/// Methods that advance time and run the client's state machine.
impl Harness {
    fn wait(&mut self, span: &str) -> Outcome<String> {
        let until = self.now.plus(parse_duration(Some(span))?);
        let mut output = String::new();
        while let Some(due) = self
            .machine
            .as_ref()
            .and_then(|machine| machine.next_deadline())
            .filter(|due| *due <= until)
        {
            assert!(due >= self.now, "the next deadline is not in the past");
            self.now = due;
            output += &self.step(Input::Deadline)?;
        }
        self.now = until;
        Ok(output)
    }

    fn step(&mut self, input: Input) -> Outcome<String> {
        let machine = self.machine.as_mut().ok_or("make a client first")?;
        let out = client_harness::step_client(
            machine.as_mut(),
            Profile::Kafka,
            input,
            self.now,
            &mut self.choices,
        );
        let mut requests = Vec::new();
        let mut closed = String::new();
        for effect in out.effects {
            match effect {
                Effect::Send(sent) => {
                    let Payload::Request { purpose, correlation, request } = sent.payload else {
                        return Err("clients answer no requests".into());
                    };
                    let ProcessId::Broker(to) = sent.to else {
                        return Err("clients talk to brokers".into());
                    };
                    requests.push(PendingRequest { to, purpose, correlation, request });
                }
                Effect::Close { server, purpose } => {
                    self.pending.retain(|request| {
                        (ProcessId::Broker(request.to), request.purpose) != (server, purpose)
                    });
                    let suffix =
                        if purpose == Purpose::Coordinator { " as coordinator" } else { "" };
                    writeln!(closed, "{} closes its connection to {server}{suffix}", self.now)?;
                }
                Effect::Disconnect { .. }
                | Effect::RefuseLogin { .. }
                | Effect::Mute { .. }
                | Effect::Watch(_) => {
                    return Err("a client has no clients".into());
                }
                Effect::HandOver(_) => return Err("no service is tested here".into()),
                Effect::Halt { why: reason } => return Err(reason.into()),
                Effect::Exit => writeln!(closed, "{} ends", self.now)?,
            }
        }
        let mut output = closed;
        let mut sent = requests.iter();
        for (event, _) in &out.events {
            let text = match &event.fact {
                Fact::Network(NetworkFact::MessageSent { .. }) => {
                    let Some(request) = sent.next() else {
                        return Err("a message without a request".into());
                    };
                    format!("→ {} {}", request.to, format_request(&request.request))
                }
                Fact::Client(fact) => format_fact(fact),
                other => format!("{other:?}"),
            };
            writeln!(output, "{} {text}", self.now)?;
        }
        let expects_response = |request: &PendingRequest| {
            !matches!(
                &request.request,
                Request::Produce(p) if p.acks == tribunal::event::Acks::None
            )
        };
        self.pending.extend(requests.into_iter().filter(expects_response));
        Ok(output)
    }
}

/// Methods that deliver broker responses. The responses themselves are built in
/// `client_responses.rs`.
impl Harness {
    fn respond(
        &mut self,
        api: ApiKey,
        args: &mut ArgumentConsumer<'_>,
        make: fn(&mut Self, &Request, &mut ArgumentConsumer<'_>) -> Outcome<Response>,
    ) -> Outcome<String> {
        let from = args.take_key("from").map(broker).transpose()?;
        let is_match = |request: &PendingRequest| {
            request.request.api() == api && from.is_none_or(|from| from == request.to)
        };
        let index = self
            .pending
            .iter()
            .position(is_match)
            .ok_or_else(|| format!("no request {api:?} waits"))?;
        let PendingRequest { to, purpose, correlation, request } = self.pending.remove(index);
        let response = make(self, &request, args)?;
        let from = ProcessId::Broker(to);
        self.step(Input::Message(Message::Response { from, purpose, correlation, response }))
    }
}

fn brokers() -> Vec<BrokerId> {
    vec![BrokerId(1), BrokerId(2), BrokerId(3)]
}

fn broker(text: &str) -> Outcome<BrokerId> {
    parse_broker(Some(text))
}
