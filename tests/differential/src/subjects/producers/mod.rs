//! One partition with its producer state, retention and compaction, and the transactions on it.
//!
//! `N` has no producer ID, and `P` and `Q` are idempotent. `T` and `U` use version 2 of the
//! transaction protocol, and `V` and `W` use version 1. After `restart T`, the previous process
//! continues under the name `t`.

pub(super) mod generate;
mod state;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tribunal_core::event::ProducerFacts;
use tribunal_core::ids::{ProducerEpoch, ProducerId, Sequence};
use tribunal_core::record::{BatchBuilder, Compression, RecordBatch, encode, stamp_producer};
use tribunal_core::time::Timestamp;

use super::{Generator, Subject};
use crate::admin::{self, MovableTopic, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::cluster::Fault;
use crate::offsets::{self, Identity};
use crate::replica::{Replica, observe_produce};
use crate::script::{Script, Step};
use crate::session::{Player, Session};
use crate::transaction::Producer;

const TOPIC: &str = "t";
const TRANSACTION_TIMEOUT_MS: i32 = 4_030;
/// The time within which a broker has stopped, or has started and joined the ISRs.
const RESTART_TIME: Duration = Duration::from_secs(7);

pub(super) const fn subject(name: &'static str, generate: fn(&mut Generator)) -> Subject {
    let settings = &[
        "log.cleaner.backoff.ms=50",
        "log.initial.task.delay.ms=0",
        "log.retention.check.interval.ms=50",
        "producer.id.expiration.check.interval.ms=50",
        "replica.fetch.wait.max.ms=40",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=50",
        "transaction.remove.expired.transaction.cleanup.interval.ms=50",
    ];
    Subject { name, brokers: 2, settings, start, generate }
}

#[derive(Clone)]
struct Process {
    producer: Producer,
    /// Every batch that the process has created.
    batches: Vec<Bytes>,
}

struct Producers {
    data: MovableTopic,
    groups: MovableTopic,
    transactions: MovableTopic,
    processes: BTreeMap<String, Process>,
    /// The label of each producer ID, which is the same in every cluster.
    labels: BTreeMap<i64, String>,
}

fn start(script: &Script, session: &mut Session<'_>) -> Box<dyn Player> {
    // A broker's first producer ID takes a request to the controller, which would delay a step.
    for broker in [1, 2] {
        Producer::new(None, false, 0).init(session, broker);
    }
    Box::new(Producers {
        data: MovableTopic::create(session, &session.name(TOPIC), &script.topic_settings()),
        groups: MovableTopic::internal(session, OFFSETS_TOPIC),
        transactions: MovableTopic::internal(session, TRANSACTIONS_TOPIC),
        processes: BTreeMap::new(),
        labels: BTreeMap::new(),
    })
}

impl Player for Producers {
    fn act(&mut self, step: &Step, session: &mut Session<'_>) {
        match (step.operation.as_str(), step.word(0)) {
            ("failover", "groups") => self.groups.fail_over(session),
            ("failover", "transactions") => self.transactions.fail_over(session),
            ("failover", _) => self.data.fail_over(session),
            ("reboot", _) => self.restart_follower(session),
            ("delete", _) => self.leader().delete_records(session, step.number(0)),
            ("list-transactions", _) => {
                state::list_transactions(self.transactions.leader, step, session);
            }
            ("list", _) => state::list_offset(self.leader(), step, session),
            ("set", setting) => {
                let error = admin::configure(session, &self.data.name, setting);
                session.observe_error("IncrementalAlterConfigs", error);
            }
            ("plain-offset", _) => {
                offsets::commit(session, self.groups.leader, &Identity::NONE, TOPIC, 0);
            }
            (operation, name) => {
                let mut process = self.processes.remove(name);
                if operation == "restart" {
                    self.processes.extend(process.take().map(|old| (name.to_lowercase(), old)));
                }
                let Some(mut process) = process.or_else(|| self.launch(name, session)) else {
                    return;
                };
                if step.has("offline") {
                    self.take_offline(session);
                }
                self.act_as(&mut process, step, session);
                if step.has("offline") {
                    self.bring_online(session);
                }
                let label = format!("{name}{}", self.labels.len() + 1);
                self.labels.entry(process.producer.id).or_insert(label);
                self.processes.insert(name.to_owned(), process);
            }
        }
    }

    fn describe(&mut self, session: &mut Session<'_>) {
        state::describe_log(self.leader(), session);
        state::describe_producers(self.leader(), &self.labels, session);
        let names = self.processes.keys().map(String::as_str);
        let transactional: Vec<&str> = names.filter(|name| "TUVW".contains(name)).collect();
        if !transactional.is_empty() {
            state::describe_transactions(self.transactions.leader, &transactional, session);
            offsets::fetch(session, self.groups.leader, &Identity::NONE, Some(TOPIC));
        }
    }
}

impl Producers {
    fn leader(&self) -> Replica<'_> {
        Replica { topic: &self.data.name, broker: self.data.leader }
    }

    /// Restarts the follower, which loads its producer state and then becomes the leader.
    fn restart_follower(&mut self, session: &mut Session<'_>) {
        let follower = 3 - self.data.leader;
        for fault in [Fault::Shutdown, Fault::Restart] {
            session.cluster.inject(fault, follower);
            session.cluster.wait(RESTART_TIME);
        }
        Producer::new(None, false, 0).init(session, follower);
        self.data.fail_over(session);
    }

    /// Leaves the partition without a leader, while both coordinators run on broker 2.
    fn take_offline(&mut self, session: &mut Session<'_>) {
        for topic in [&mut self.groups, &mut self.transactions] {
            if topic.leader == 1 {
                topic.fail_over(session);
            }
        }
        assert_eq!(admin::reassign(session, &self.data.name, Some(vec![1])), 0);
        self.data.leader = 1;
        session.cluster.wait(Duration::from_millis(200));
        session.cluster.inject(Fault::Shutdown, 1);
        session.cluster.wait(Duration::from_millis(200));
    }

    fn bring_online(&self, session: &mut Session<'_>) {
        session.cluster.wait(RESTART_TIME);
        session.cluster.inject(Fault::Restart, 1);
        session.cluster.wait(RESTART_TIME);
        assert_eq!(admin::reassign(session, &self.data.name, Some(vec![1, 2])), 0);
        Producer::new(None, false, 0).init(session, 1);
        session.cluster.wait(RESTART_TIME);
    }

    fn launch(&self, name: &str, session: &mut Session<'_>) -> Option<Process> {
        if name != name.to_uppercase() {
            return None;
        }
        let transactional_id = "TUVW".contains(name).then(|| session.name(name));
        let mut producer =
            Producer::new(transactional_id, !"VW".contains(name), TRANSACTION_TIMEOUT_MS);
        if name != "N" {
            producer.init(session, self.transactions.leader);
        }
        Some(Process { producer, batches: Vec::new() })
    }

    fn act_as(&self, process: &mut Process, step: &Step, session: &mut Session<'_>) {
        let coordinator = self.transactions.leader;
        let producer = &mut process.producer;
        let is_lost = step.has("lost");
        match step.operation.as_str() {
            "restart" => {}
            // A dropped batch uses its sequence numbers, but it arrives only if it is resent.
            operation @ ("send" | "drop") => {
                if !producer.is_version_2 && !producer.has_added {
                    producer.add_partition(session, coordinator, &self.data.name);
                }
                process.batches.push(next_batch(producer, step, session));
                if operation == "send" {
                    self.produce(process, 1, session);
                }
            }
            "resend" => self.produce(process, step.number(1), session),
            "bump" if producer.transactional_id.is_none() => {
                producer.epoch += 1;
                producer.sequence = 0;
            }
            "bump" if is_lost => producer.clone().init(session, coordinator),
            "bump" => producer.init(session, coordinator),
            "offset" => {
                if !producer.is_version_2 && !step.has("late") {
                    producer.add_offsets(session, coordinator);
                }
                producer.commit_offset(session, self.groups.leader, &Identity::NONE, TOPIC, 0);
            }
            "commit" => producer.end(session, coordinator, true, is_lost),
            "abort" => producer.end(session, coordinator, false, is_lost),
            "end-again" => {
                producer.send_last_end(session, coordinator);
            }
            _ => panic!("unknown step `{step}`"),
        }
    }

    /// Sends one of the process's batches. The newest batch has the age 1.
    fn produce(&self, process: &Process, age: usize, session: &mut Session<'_>) {
        let Some(batch) = process.batches.iter().rev().nth(age - 1) else { return };
        let mut request = self.leader().produce_request(batch.clone());
        request.transactional_id.clone_from(&process.producer.transactional_id);
        let version = if process.producer.is_version_2 { 12 } else { 11 };
        let response = session.call(self.data.leader, "Produce", version, &request);
        observe_produce(session, response);
    }
}

/// Builds the batch of `send NAME RECORD… [skew=MS] [codec=NAME]`. A record is its key, or `_` for
/// none. The suffix `-` makes it a tombstone.
fn next_batch(producer: &mut Producer, step: &Step, session: &Session<'_>) -> Bytes {
    let skew: i64 = step.option("skew").map_or(0, |ms| ms.parse().expect("the skew is a number"));
    // The shift keeps the timestamps of records apart from those of markers.
    let first = session.timestamp() + skew - 10;
    let mut builder = BatchBuilder::new(Timestamp(first));
    let records = step.arguments.iter().skip(1).filter(|word| !word.contains('='));
    for (timestamp, record) in (first..).zip(records) {
        let key = Some(record.trim_end_matches('-').as_bytes()).filter(|key| *key != b"_");
        let value = (!record.ends_with('-')).then_some(b"value".as_slice());
        builder.append(Timestamp(timestamp), key, value, &[]);
    }
    let count = builder.count();
    let batch = compress(builder.build(), step.option("codec"));
    if producer.id < 0 {
        return batch;
    }
    let facts = ProducerFacts {
        id: ProducerId(producer.id.cast_unsigned()),
        epoch: ProducerEpoch(producer.epoch.cast_unsigned()),
        base_sequence: Sequence(producer.sequence),
    };
    producer.sequence += count;
    stamp_producer(&batch, facts, producer.transactional_id.is_some())
}

fn compress(batch: Bytes, codec: Option<&str>) -> Bytes {
    let compression = match codec {
        None => return batch,
        Some("gzip") => Compression::Gzip,
        Some("snappy") => Compression::Snappy,
        Some("lz4") => Compression::Lz4,
        Some("zstd") => Compression::Zstd,
        Some(other) => panic!("unknown codec `{other}`"),
    };
    let mut batch = RecordBatch::decode(batch).expect("the batch is valid");
    batch.header.attributes = batch.header.attributes.with_compression(compression);
    encode(&batch.header, &batch.records)
}
