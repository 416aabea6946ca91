//! Runs golden scripts against the transaction coordinator in a cluster of three brokers. The
//! script acts as the producers. To stop a transaction in an intermediate state, a script holds
//! back the requests between servers, and later releases them or supplies their responses.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use goldenscript::{ArgumentConsumer, Command, Context as ScriptContext};
use tribunal::context::{Context, Input, Message};
use tribunal::controller::image::MetadataImage;
use tribunal::coordinator::transaction::records;
use tribunal::event::{ConnectionNumber, Purpose, TRANSACTIONS_TOPIC};
use tribunal::ids::{BrokerId, CorrelationId, Offset, PartitionIndex, ProcessId, TopicPartition};
use tribunal::node::Node;
use tribunal::protocol::{InitProducerIdRequest, Request};
use tribunal::record::{BatchHeader, RecordBatch, encode};
use tribunal::replica::Partition;
use tribunal::time::{Duration, Instant};
use tribunal_tests::fixtures::batch_of_one;
use tribunal_tests::{Cluster, Envelope};

use crate::golden::commands::ClusterCommand;
use crate::golden::controller_requests::{self, ControllerView};
use crate::golden::scripts::{Outcome, parse_duration, parse_process, remaining_args, run_all};
use crate::golden::transactions_print::{format_record, format_request, format_response};
use crate::golden::transactions_requests::{self as requests, TIMEOUT};

const B1: ProcessId = ProcessId::Broker(BrokerId(1));
const K1: ProcessId = ProcessId::Controller(1);

/// The interval at which the runner inspects the network. The interval equals the latency, so the
/// runner sees each message exactly once.
const TICK: Duration = Duration::from_millis(1);

/// The time that passes after each request, which is enough to complete a transaction.
const REQUEST_WAIT: Duration = Duration::from_millis(20);

/// The kinds of requests that a script can hold back.
const KINDS: [&str; 4] = ["markers", "replication", "verification", "producer-ids"];

#[test]
fn transaction_golden_scripts() {
    run_all("transactions", Runner::new);
}

struct Runner {
    cluster: Cluster,
    lines: Vec<String>,
    /// The command that sent each request.
    labels: BTreeMap<CorrelationId, String>,
    held_kinds: BTreeSet<String>,
    held: Vec<Envelope>,
    /// The next offset to print in each partition of `__transaction_state`.
    printed: BTreeMap<TopicPartition, Offset>,
    shows_times: bool,
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(&mut self, command: &Command, script: &ScriptContext) -> Outcome<String> {
        let mut args = command.consume_args();
        match command.name.as_str() {
            "cluster" => self.start(&mut args)?,
            "wait" => self.wait(parse_duration(args.next_pos())?)?,
            "rewind_clock" => self.rewind_clock(parse_duration(args.next_pos())?)?,
            "show_times" => self.shows_times = true,
            "hold" => drop(self.held_kinds.insert(parse_kind(args.next_pos())?.to_owned())),
            "release" => self.release(parse_kind(args.next_pos())?)?,
            "respond" => self.respond(&mut args)?,
            "append_empty_batch" => self.append_empty_batch()?,
            "key" | "decode_empty" => {
                let (key, _) = records::encode(&requests::parse_id(&mut args)?, None);
                self.lines.push(if command.name == "key" {
                    format!("{key:02x?}")
                } else {
                    let decoded = records::decode(&key, Some(&Bytes::new()));
                    decoded.map_or_else(|error| format!("rejected: {error}"), |_| "accepted".into())
                });
            }
            _ if ClusterCommand::run(command, &mut self.cluster)?.is_none() => {
                remaining_args(&mut args);
            }
            _ => {
                self.send(command, &mut args)?;
                if !script.tags.contains("concurrent") {
                    self.wait(REQUEST_WAIT)?;
                }
            }
        }
        args.reject_next()?;
        Ok(self.lines.drain(..).map(|line| line + "\n").collect())
    }
}

impl Runner {
    fn new() -> Self {
        Self {
            cluster: Cluster::new(),
            lines: Vec::new(),
            labels: BTreeMap::new(),
            held_kinds: BTreeSet::new(),
            held: Vec::new(),
            printed: BTreeMap::new(),
            shows_times: false,
        }
    }

    fn start(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let assignment = args.take_key("assignment").unwrap_or("1,2");
        let topics = requests::create_topics(assignment)?;
        let settings = &mut self.cluster.settings;
        settings.config.first_producer_epoch = args.take_key("epoch").unwrap_or("0").parse()?;
        while let Some((key, value)) = args.next_key() {
            if settings.variants.set(key, value).is_err() {
                settings.config.set(key, value)?;
            }
        }
        self.cluster.start_all(3);
        self.cluster.run(Duration::from_millis(500));
        self.cluster.send_request(K1, topics);
        // A broker requests its first block of producer IDs only when a producer needs an ID.
        let init =
            InitProducerIdRequest { transactional_id: None, timeout: TIMEOUT, present: None };
        self.cluster.send_request(B1, init);
        self.wait(Duration::from_millis(500))
    }

    fn image(&self) -> Outcome<&MetadataImage> {
        Ok(self.cluster.node(K1).and_then(Node::controller).ok_or("k1 is not running")?.image())
    }

    fn send(&mut self, command: &Command, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let (name, image) = (command.name.as_str(), self.image()?);
        let view = ControllerView { epochs: &BTreeMap::new(), image };
        let (server, request) = match controller_requests::request(name, args, &view)? {
            Some((_, request)) => (K1, request),
            None => (
                parse_process(args.take_key("to").or(Some("b1")))?,
                requests::request(name, args, image)?,
            ),
        };
        let correlation = self.cluster.send_request(server, request);
        // Each request has a separate connection, so that it does not wait for earlier requests.
        if let Some(Envelope { message: Message::Request { reply_to, .. }, .. }) =
            self.cluster.in_flight.last_mut()
        {
            reply_to.connection = ConnectionNumber(correlation.0);
        }
        let label = command.args.iter().fold(name.to_owned(), |text, arg| format!("{text} {arg}"));
        self.labels.insert(correlation, label);
        Ok(())
    }

    fn wait(&mut self, duration: Duration) -> Outcome<()> {
        let until = self.cluster.now.plus(duration);
        while self.cluster.now < until {
            self.inspect_network();
            self.cluster.run(TICK);
            self.print_records()?;
            for received in std::mem::take(&mut self.cluster.responses) {
                if let Some(label) = self.labels.get(&received.correlation) {
                    self.lines.push(format!("{label}: {}", format_response(&received.response)));
                }
            }
        }
        Ok(())
    }

    /// Prints the requests between servers, and removes those of a held kind from the network.
    fn inspect_network(&mut self) {
        for envelope in std::mem::take(&mut self.cluster.in_flight) {
            let Some((kind, request)) = classify(&envelope) else {
                self.cluster.in_flight.push(envelope);
                continue;
            };
            if let Some(text) = format_request(request) {
                self.lines.push(format!("{} -> {}: {text}", envelope.from, envelope.to));
            }
            if self.held_kinds.contains(kind) {
                self.held.push(envelope);
            } else {
                self.cluster.in_flight.push(envelope);
            }
        }
    }

    fn release(&mut self, kind: &str) -> Outcome<()> {
        self.held_kinds.remove(kind);
        for envelope in self.held.extract_if(.., |envelope| has_kind(envelope, kind)) {
            self.cluster.deliver(envelope);
        }
        self.wait(REQUEST_WAIT)
    }

    /// Responds to the oldest held request of one kind in place of its recipient.
    fn respond(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let kind = parse_kind(args.next_pos())?;
        let oldest = self.held.extract_if(.., |envelope| has_kind(envelope, kind)).next();
        let Some(Envelope {
            to: from, message: Message::Request { reply_to, request, .. }, ..
        }) = oldest
        else {
            return Err(format!("no request of the kind `{kind}` is held").into());
        };
        let (purpose, correlation) = (reply_to.purpose, reply_to.correlation);
        let message = match args.next_pos().ok_or("expected a result, such as NONE")? {
            "disconnect" => Message::Disconnected { from, purpose },
            result => {
                let response = requests::response(&request, result, args)?;
                Message::Response { from, purpose, correlation, response }
            }
        };
        self.cluster.deliver_input(reply_to.client, Input::Message(message));
        self.wait(REQUEST_WAIT)
    }

    /// Moves the wall clock backward, and leaves the servers' monotonic clocks unchanged.
    fn rewind_clock(&mut self, duration: Duration) -> Outcome<()> {
        let earlier = self.cluster.now.0.checked_sub(duration.0);
        self.cluster.now = Instant(earlier.ok_or("the clock cannot precede the start of the run")?);
        for process in Vec::from_iter(self.cluster.nodes().map(|(process, _)| process)) {
            self.cluster.elapse(process, duration);
        }
        Ok(())
    }

    /// Prints the records that the leaders of `__transaction_state` appended since the last call.
    fn print_records(&mut self) -> Outcome<()> {
        let image = self.image()?;
        let Some(topic) = image.topic_by_name(TRANSACTIONS_TOPIC) else { return Ok(()) };
        let partitions = image.partitions().filter(|(partition, _)| partition.topic == topic.id);
        let leaders = partitions.filter_map(|(partition, facts)| Some((partition, facts.leader?)));
        for (partition, leader) in Vec::from_iter(leaders) {
            let start = self.printed.get(&partition).copied().unwrap_or(Offset::ZERO);
            let batches = self.with_replica(ProcessId::Broker(leader), partition, |replica, cx| {
                let end = replica.log().end_offset();
                (start < end).then(|| replica.log().read(start, end, 1 << 20, cx))
            });
            for bytes in batches.flatten().transpose()?.unwrap_or_default() {
                let batch = RecordBatch::decode(bytes)?;
                self.printed.insert(partition, batch.header.last_offset().next());
                if batch.records.is_empty() {
                    self.lines.push("log: empty batch".to_owned());
                }
                for record in &batch.records {
                    self.lines.push(format!("log: {}", format_record(record, self.shows_times)?));
                }
            }
        }
        Ok(())
    }

    /// Writes a batch without records to b1's disk, as the log cleaner can, and restarts b1 so that
    /// the broker finds the batch.
    fn append_empty_batch(&mut self) -> Outcome<()> {
        let topic =
            self.image()?.topic_by_name(TRANSACTIONS_TOPIC).ok_or("the topic is missing")?;
        let partition = TopicPartition::new(topic.id, PartitionIndex(0));
        let mut header = BatchHeader { count: 0, ..BatchHeader::parse(&batch_of_one(""))? };
        let appended = self.with_replica(B1, partition, |replica, cx| {
            let mut log = replica.log().clone();
            (header.base_offset, header.leader_epoch) = (log.end_offset(), replica.epoch());
            log.append_as_follower(&[encode(&header, &[])], BrokerId(2), cx)
        });
        appended.ok_or("b1 has no replica of the partition")??;
        self.cluster.crash(B1);
        self.cluster.start(B1);
        Ok(())
    }

    fn with_replica<T>(
        &mut self,
        broker: ProcessId,
        partition: TopicPartition,
        action: impl FnOnce(&Partition, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let mut result = None;
        self.cluster.with_node(broker, |node, cx| {
            let replica = node.broker().and_then(|broker| broker.partitions().get(partition));
            result = replica.map(|replica| action(replica, cx));
        });
        result
    }
}

fn parse_kind(token: Option<&str>) -> Outcome<&'static str> {
    let kind = KINDS.into_iter().find(|kind| Some(*kind) == token);
    Ok(kind.ok_or_else(|| format!("expected one of {}", KINDS.join(", ")))?)
}

/// Returns a request and its kind, if a script can hold the request back.
fn classify(envelope: &Envelope) -> Option<(&'static str, &Request)> {
    let Message::Request { reply_to, request, .. } = &envelope.message else { return None };
    let kind = match (reply_to.purpose, request) {
        (Purpose::Markers, _) => "markers",
        (Purpose::Fetcher, _) => "replication",
        (Purpose::Transactions, _) => "verification",
        (_, Request::AllocateProducerIds(_)) => "producer-ids",
        _ => return None,
    };
    Some((kind, request))
}

fn has_kind(envelope: &Envelope, kind: &str) -> bool {
    classify(envelope).is_some_and(|(found, _)| found == kind)
}
