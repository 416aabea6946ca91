//! Replays the transactional calls recorded on Apache Kafka (`tests/as-kafka/transactions`) as
//! scenarios, and expects the same responses, records and offsets.
//!
//! Kafka's client makes its calls back to back, whereas each simulated call has a scheduled time. A
//! slow call delays the producer's later calls, as it would in a single-threaded application.
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use tribunal::event::{
    ClientFact, ControllerFact, Event, Fact, GroupFact, TRANSACTIONS_TOPIC, TopicFacts,
    TransactionCall, TransactionFact, TransactionFacts, offsets_partition,
};
use tribunal::ids::{BrokerId, Digest, Offset, PartitionIndex, ProcessId, TopicPartition};
use tribunal::replica::Partition;
use tribunal::scenario::Scenario;

use tribunal::sim::host::{RunOptions, Session};
use tribunal::time::Instant;

/// The time of the first command, in milliseconds. The cluster is up by then, and the first call
/// creates the internal topics.
const START: u64 = 5_000;
/// The interval between commands, in milliseconds.
const STEP: u64 = 250;
/// The delay before the next command after a broker is killed, in milliseconds. The broker's
/// session expires after 9 s.
const FAILOVER_DELAY: u64 = 15_000;

/// A line of a script.
struct Line {
    command: Vec<String>,
    response: Option<String>,
    at: u64,
}

impl Line {
    fn word(&self, index: usize) -> &str {
        self.command
            .get(index)
            .unwrap_or_else(|| panic!("`{}` is too short", self.command.join(" ")))
    }

    /// Returns the producer that makes the call. An admin client's `terminate` call is modeled as a
    /// new producer instance, because both end the open transaction in the same way.
    fn producer(&self) -> Option<String> {
        match (self.word(0), self.command.get(1).map(String::as_str)) {
            ("terminate", _) => Some(format!("admin-{}", self.at)),
            (name, Some("init" | "begin" | "commit" | "abort" | "send" | "offsets")) => {
                Some(name.to_owned())
            }
            _ => None,
        }
    }
}

fn lines(script: &str) -> Vec<Line> {
    let (mut at, mut is_after_kill, mut lines) = (START, false, Vec::new());
    for text in script.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (command, response) = text
            .split_once(" -> ")
            .map_or((text, None), |(command, response)| (command, Some(response)));
        let line = Line {
            command: command.split(' ').map(str::to_owned).collect(),
            response: response.map(str::to_owned),
            at,
        };
        at += match line.word(0) {
            "wait" => line.word(1).parse::<u64>().expect("the wait is a number of seconds") * 1_000,
            "kill" => 0,
            _ if is_after_kill => FAILOVER_DELAY,
            "terminate" => 4 * STEP,
            _ => match line.command.get(1).map(String::as_str) {
                Some("polls") => 10_000,
                // The first `init` call creates `__transaction_state`, so it needs extra time.
                Some("init") => 4 * STEP,
                _ => STEP,
            },
        };
        is_after_kill = line.word(0) == "kill";
        lines.push(line);
    }
    lines
}

/// Parses the broker settings from a script comment of the form
/// `# Recorded with key=value and key=value.`
fn settings(script: &str) -> Vec<(&str, &str)> {
    let comment = script.lines().find_map(|line| line.strip_prefix("# Recorded with "));
    let words = comment.into_iter().flat_map(|text| text.trim_end_matches('.').split(" and "));
    words.map(|word| word.split_once('=').expect("the setting has the form key=value")).collect()
}

/// Builds a scenario whose clients make the script's calls.
fn scenario(name: &str, script: &str, lines: &[Line]) -> Scenario {
    let end = lines.last().expect("a script has commands").at + FAILOVER_DELAY;
    let config: String =
        settings(script).iter().map(|(key, value)| format!("\"{key}\" = {value}, ")).collect();
    let mut text = format!(
        "name = \"{name}\"\nstory = \"Calls as recorded.\"\nprofile = \"kafka\"\n\
         duration = \"{end}ms\"\n[cluster]\nbrokers = 3\nconfig = {{ {config} }}\n[[topics]]\n\
         name = \"orders\"\npartitions = 2\nreplication-factor = 3\n\
         config = {{ \"min.insync.replicas\" = 2 }}\n"
    );
    for isolation in ["committed", "uncommitted"] {
        writeln!(
            text,
            "[[consumers]]\nid = \"{isolation}\"\nassign = [\"orders-0\", \"orders-1\"]\n\
             from = \"beginning\"\nconfig = {{ \"isolation.level\" = \"read_{isolation}\" }}"
        )
        .expect("writing to a string cannot fail");
    }
    for member in
        lines.iter().filter(|line| line.command.get(1).is_some_and(|word| word == "joins"))
    {
        let (id, group) = (member.word(0), member.word(2));
        writeln!(
            text,
            "[[consumers]]\nid = \"{id}\"\ngroup = \"{group}\"\ntopics = [\"orders\"]\n\
             config = {{ \"enable.auto.commit\" = false }}"
        )
        .expect("writing to a string cannot fail");
    }
    let created = lines.iter().filter(|line| line.command.get(1).is_some_and(|word| word == "="));
    let created = created.map(|line| (line.word(0).to_owned(), line.word(2), line.command.get(3)));
    let terminated = lines.iter().filter(|line| line.word(0) == "terminate");
    let terminated = terminated.map(|line| {
        (line.producer().expect("a `terminate` command has a client"), line.word(1), None)
    });
    for (id, transactional_id, timeout) in created.chain(terminated) {
        let timeout = timeout.and_then(|word| word.strip_prefix("timeout="));
        let timeout = timeout.map_or(String::new(), |seconds| {
            format!(", \"transaction.timeout.ms\" = {seconds}000")
        });
        writeln!(
            text,
            "[[producers]]\nid = \"{id}\"\ntopic = \"orders\"\n\
             config = {{ \"transactional.id\" = \"{transactional_id}\"{timeout} }}"
        )
        .expect("writing to a string cannot fail");
        let (mut calls, mut sends) = (String::new(), String::new());
        for line in lines.iter().filter(|line| line.producer().as_ref() == Some(&id)) {
            let at = line.at;
            match line.word(1) {
                "send" => write!(
                    sends,
                    "{{ at = \"{at}ms\", partition = {}, value = \"{}\" }}, ",
                    line.word(2),
                    line.word(3)
                ),
                "offsets" => {
                    let (group, partition, offset) = (line.word(2), line.word(3), line.word(4));
                    let offsets = format!(
                        "{{ group = \"{group}\", partition = \"orders-{partition}\", offset = \
                         {offset} }}"
                    );
                    write!(
                        calls,
                        "{{ at = \"{at}ms\", call = \"send-offsets\", offsets = {offsets} }}, "
                    )
                }
                call => {
                    let call = if line.word(0) == "terminate" { "init" } else { call };
                    write!(calls, "{{ at = \"{at}ms\", call = \"{call}\" }}, ")
                }
            }
            .expect("writing to a string cannot fail");
        }
        writeln!(text, "do = [{calls}]\nsend = [{sends}]")
            .expect("writing to a string cannot fail");
    }
    Scenario::read(&text, name).unwrap_or_else(|error| panic!("{name}: {error}\n{text}"))
}

/// The results that clients and coordinators have reported so far.
#[derive(Default)]
struct Observations {
    names: BTreeMap<ProcessId, String>,
    topics: BTreeMap<String, Arc<TopicFacts>>,
    /// The results of each producer's calls and sends, in order.
    responses: BTreeMap<String, Vec<String>>,
    values: BTreeMap<Digest, String>,
    read: BTreeMap<(String, TopicPartition), Vec<(Offset, String)>>,
    transactions: BTreeMap<String, Arc<TransactionFacts>>,
    committed: BTreeMap<(String, PartitionIndex), Offset>,
    assigned: BTreeMap<String, Vec<PartitionIndex>>,
}

impl Observations {
    fn observe(&mut self, event: &Event) {
        let name = || self.names.get(&event.process).cloned().unwrap_or_default();
        match &event.fact {
            Fact::World(tribunal::event::WorldFact::RunStarted { run }) => {
                self.names = run.processes.iter().cloned().collect();
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                self.topics.insert(topic.name.clone(), Arc::clone(topic));
            }
            Fact::Client(fact) => {
                let name = name();
                self.observe_client(name, fact);
            }
            Fact::Transaction(
                TransactionFact::TransactionChanged { id, now }
                | TransactionFact::TransactionLoaded { id, now },
            ) => {
                self.transactions.insert(id.to_string(), Arc::clone(now));
            }
            Fact::Transaction(TransactionFact::TransactionalIdExpired { id }) => {
                self.transactions.remove(id.as_str());
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                self.committed.insert((group.to_string(), partition.partition), *offset);
            }
            _ => {}
        }
    }

    fn observe_client(&mut self, name: String, fact: &ClientFact) {
        let response = match fact {
            // Some calls return immediately and emit no separate event.
            ClientFact::TransactionCalled { .. } => "ok".to_owned(),
            ClientFact::TransactionReturned { call, code, .. } => {
                let responses = self.responses.entry(name).or_default();
                if *call != TransactionCall::Send {
                    responses.pop();
                }
                responses.push(code.map_or("ok".to_owned(), |code| code.to_string()));
                return;
            }
            ClientFact::TransactionCallRefused { .. } => "IllegalStateException".to_owned(),
            ClientFact::SendAcknowledged { .. } => "ok".to_owned(),
            ClientFact::SendFailed { code, .. } | ClientFact::SendUnknown { code, .. } => {
                code.to_string()
            }
            ClientFact::SendInvoked { record, .. } => {
                let value = record.value.as_deref().unwrap_or_default();
                self.values.insert(record.digest, String::from_utf8_lossy(value).into_owned());
                return;
            }
            ClientFact::PollReturned { poll } => {
                let value = |digest| self.values.get(digest).cloned().unwrap_or_default();
                let records =
                    poll.records.iter().map(|record| (record.offset, value(&record.digest)));
                let records: Vec<_> = records.collect();
                self.read.entry((name, poll.partition)).or_default().extend(records);
                return;
            }
            ClientFact::PartitionsAssigned { partitions, .. } => {
                self.assigned
                    .insert(name, partitions.iter().map(|partition| partition.partition).collect());
                return;
            }
            _ => return,
        };
        self.responses.entry(name).or_default().push(response);
    }

    fn values(&self, consumer: &str, partition: TopicPartition, has_offsets: bool) -> String {
        let read = self.read.get(&(consumer.to_owned(), partition)).into_iter().flatten();
        join_items(read.map(
            |(offset, value)| if has_offsets { format!("{value}@{offset}") } else { value.clone() },
        ))
    }

    fn partition(&self, topic: &str, number: u32) -> TopicPartition {
        TopicPartition::new(
            self.topics.get(topic).expect("the topic was created").id,
            PartitionIndex(number),
        )
    }

    /// Returns the `__transaction_state` partition that stores a transactional ID.
    fn state_partition(&self, id: &str) -> TopicPartition {
        let partitions = self
            .topics
            .get(TRANSACTIONS_TOPIC)
            .expect("the transaction state topic exists")
            .partitions;
        self.partition(TRANSACTIONS_TOPIC, offsets_partition(id, partitions).0)
    }

    fn state(&self, id: &str) -> String {
        self.transactions.get(id).map_or("TRANSACTIONAL_ID_NOT_FOUND".to_owned(), |now| {
            format!(
                "{}, epoch {}, partitions {}",
                now.state.text(),
                now.producer.epoch,
                now.partitions.len()
            )
        })
    }
}

fn join_items(items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() { "none".to_owned() } else { items.join(" ") }
}

/// Returns a partition's most recent leader and that leader's replica.
fn leader(session: &Session, partition: TopicPartition) -> (ProcessId, &Partition) {
    let brokers = (1..=3).map(|number| ProcessId::Broker(BrokerId(number)));
    let replicas = brokers.filter_map(|process| {
        let broker = session.world().node(process)?.broker()?;
        Some((process, broker.partitions().get(partition).filter(|replica| replica.is_leader())?))
    });
    replicas.max_by_key(|(_, replica)| replica.epoch()).expect("the partition has a leader")
}

/// Runs a script and returns its commands together with the simulator's responses, one per line.
fn run(name: &str, script: &str, seed: u64) -> String {
    let lines = lines(script);
    let scenario = scenario(name, script, &lines);
    let mut session = Session::new(&scenario, &RunOptions::from_seed(seed));
    let (mut observed, mut seen) = (Observations::default(), BTreeMap::new());
    for (index, line) in lines.iter().enumerate() {
        session.run_to_time(Instant(line.at * 1_000), &mut |event, _| observed.observe(event));
        let response = match line.word(0) {
            "read" | "values" => {
                let partition = observed
                    .partition("orders", line.word(1).parse().expect("the partition is a number"));
                if line.word(0) == "values" {
                    observed.values("committed", partition, false)
                } else {
                    let (committed, all) = (
                        observed.values("committed", partition, true),
                        observed.values("uncommitted", partition, true),
                    );
                    let (_, replica) = leader(&session, partition);
                    let end = replica.high_watermark();
                    let stable = replica.log().last_stable_offset(end);
                    format!("committed {committed}; all {all}; stable {stable}, end {end}")
                }
            }
            "state" => observed.state(line.word(1)),
            "committed" => {
                let group_offsets =
                    observed.committed.iter().filter(|((group, _), _)| group == line.word(1));
                join_items(
                    group_offsets
                        .map(|((_, partition), offset)| format!("{}:{offset}", partition.0)),
                )
            }
            "kill" => {
                let partition = match line.word(1) {
                    "leader" => observed.partition(
                        "orders",
                        line.word(2).parse().expect("the partition is a number"),
                    ),
                    _ => observed.state_partition(line.word(2)),
                };
                let name = observed
                    .names
                    .get(&leader(&session, partition).0)
                    .expect("the leader has a name");
                let crash = format!("at = \"1s\", crash = \"{name}\"");
                let with_crash = scenario.with_fault(&crash).expect("the fault is valid");
                session.world_mut().inject(
                    with_crash.faults.last().expect("the scenario has the added fault").clone(),
                );
                continue;
            }
            _ => continue,
        };
        seen.insert(index, response);
    }
    session.run_to_end(&mut |event, _| observed.observe(event));
    let mut responses: BTreeMap<String, std::vec::IntoIter<String>> = observed
        .responses
        .into_iter()
        .map(|(name, responses)| (name, responses.into_iter()))
        .collect();
    let mut text = String::new();
    for (index, line) in lines.iter().enumerate() {
        let response = match line.producer() {
            Some(producer) => responses
                .get_mut(&producer)
                .and_then(Iterator::next)
                .or(Some("no answer".to_owned())),
            None => seen.remove(&index),
        };
        let command = line.command.join(" ");
        match response {
            Some(response) => writeln!(text, "{command} -> {response}"),
            None => writeln!(text, "{command}"),
        }
        .expect("writing to a string cannot fail");
    }
    text
}

/// Returns the recorded responses, one per line. Kafka's client wraps a previously reported error
/// in a `KafkaException`, and this function extracts the original error.
fn recorded_responses(script: &str) -> String {
    let mut text = String::new();
    for Line { command, response, .. } in lines(script) {
        let command = command.join(" ");
        match response.filter(|_| !command.ends_with("polls")) {
            Some(response) => {
                writeln!(text, "{command} -> {}", response.trim_start_matches("KafkaException: "))
            }
            None => writeln!(text, "{command}"),
        }
        .expect("writing to a string cannot fail");
    }
    text
}

fn compare(name: &str) {
    let path = format!("{}/as-kafka/transactions/{name}.script", env!("CARGO_MANIFEST_DIR"));
    let script = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    for seed in 1..=3 {
        assert_eq!(run(name, &script, seed), recorded_responses(&script), "{name}, seed {seed}");
    }
}

macro_rules! recorded_tests {
    ($($test:ident $name:literal)*) => { $(#[test] fn $test() { compare($name); })* };
}

recorded_tests! {
    committed_transaction_becomes_visible_atomically "commit"
    read_committed_consumer_skips_aborted_transaction "abort"
    new_producer_fences_old_one_with_same_transactional_id "fenced-by-newer-instance"
    coordinator_aborts_transaction_after_timeout "transaction-times-out"
    offset_commit_is_rejected_after_transaction_timeout "offsets-after-time-out"
    open_transaction_survives_coordinator_crash "coordinator-killed-before-commit"
    committed_transaction_survives_coordinator_crash "coordinator-killed-after-commit"
    open_transaction_survives_partition_leader_crash "leader-killed-in-transaction"
    terminating_transaction_of_unknown_transactional_id_creates_the_id "unknown-transactional-id"
    producer_cannot_continue_after_its_transactional_id_expires "transactional-id-expired"
    out_of_order_calls_and_excessive_timeout_are_rejected "invalid-calls"
    offset_commit_without_group_metadata_is_accepted "offsets-without-membership"
}

/// Mirrors `partition-taken-by-rebalance.script`, except that the simulated applications make their
/// own calls. Kafka's client reports the rejected offset commit as a `CommitFailedException`.
#[test]
fn transactional_offset_commit_is_rejected_after_rebalance_moves_partition() {
    let path = format!("{}/as-kafka/commit-after-rebalance.toml", env!("CARGO_MANIFEST_DIR"));
    let scenario =
        Scenario::load(std::path::Path::new(&path)).unwrap_or_else(|error| panic!("{error}"));
    for seed in 1..=3 {
        let (mut observed, mut session) =
            (Observations::default(), Session::new(&scenario, &RunOptions::from_seed(seed)));
        session.run_to_end(&mut |event, _| observed.observe(event));
        let responses = |name: &str| {
            observed.responses.get(name).expect("the client received responses").join(" ")
        };
        // The five results are for these calls, in order: initialize, begin, send, send offsets,
        // and end the transaction.
        assert_eq!(responses("c1"), "ok ok ok UNKNOWN_MEMBER_ID ok", "seed {seed}");
        assert_eq!(responses("c2"), "ok ok ok ok ok", "seed {seed}");
        let invoices = observed.partition("invoices", 0);
        assert_eq!(
            observed.read.get(&("reader".to_owned(), invoices)).map(Vec::len),
            Some(1),
            "seed {seed}"
        );
        assert_eq!(
            observed.committed.get(&("billing".to_owned(), PartitionIndex(0))),
            Some(&Offset(1)),
            "seed {seed}"
        );
    }
}
