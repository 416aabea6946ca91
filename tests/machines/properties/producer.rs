//! Property tests for the producer under arbitrary broker responses and timing.
//!
//! * Every send completes exactly once, within the sum of `max.block.ms` and `delivery.timeout.ms`.
//! * If a send fails, its record is not in the log. If a send is acknowledged, its record is in the
//!   log.
//! * With `max.in.flight.requests.per.connection=1`, records are never reordered within a
//!   partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use tribunal::choice::{Choices, Randomness};
use tribunal::client::producer::{Producer, ProducerSetup};
use tribunal::config::{Partitioner, ProducerConfig, Profile, Variants};
use tribunal::context::{Command, Input, Machine, Message, NewRecord};
use tribunal::error::ErrorCode;
use tribunal::event::{Acks, ClientFact, Fact, Purpose};
use tribunal::ids::{BrokerId, Offset, PartitionIndex, ProcessId};
use tribunal::protocol::{ProduceRequest, ProduceResponse, ProducedPartition, Request, Response};
use tribunal::record::RecordBatch;
use tribunal::time::{Duration, Instant};

use tribunal_tests::client_harness::{self, CLIENT_ID};
use tribunal_tests::quick_or;

use super::brokers::{PendingRequest, metadata};

const PARTITIONS: u32 = 3;

/// The next action of the simulated environment.
#[derive(Clone, Debug)]
enum Action {
    /// The application sends a record of this size, with an optional key.
    Send { size: usize, key: Option<u8> },
    /// Time passes.
    Wait { ms: u64 },
    /// The oldest pending request gets a response. For a Produce request, the `Answer` determines
    /// how the broker handles the request.
    Respond(BrokerBehavior),
    /// The connection to a broker is reset. Its pending requests may or may not have been
    /// processed.
    Reset { broker: u16, were_served: bool },
    /// The partition leaders change.
    Elect,
}

#[derive(Clone, Copy, Debug)]
enum BrokerBehavior {
    Append,
    Reject(ErrorCode),
    AppendAndReject(ErrorCode),
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let rejections = prop_oneof![
        Just(ErrorCode::NotEnoughReplicas),
        Just(ErrorCode::NotLeaderOrFollower),
        Just(ErrorCode::MessageTooLarge),
        Just(ErrorCode::InvalidTimestamp),
        Just(ErrorCode::CorruptMessage),
        Just(ErrorCode::UnknownTopicOrPartition),
    ];
    // With acks=all, a deposed leader returns NOT_LEADER_OR_FOLLOWER for records that it has
    // already appended.
    let after_append = prop_oneof![
        Just(ErrorCode::NotEnoughReplicasAfterAppend),
        Just(ErrorCode::RequestTimedOut),
        Just(ErrorCode::NotLeaderOrFollower),
        Just(ErrorCode::KafkaStorageError),
        Just(ErrorCode::UnknownServerError),
    ];
    let behavior = prop_oneof![
        3 => Just(BrokerBehavior::Append),
        2 => rejections.prop_map(BrokerBehavior::Reject),
        1 => after_append.prop_map(BrokerBehavior::AppendAndReject),
    ];
    let action = prop_oneof![
        6 => (1_usize..150, proptest::option::of(0_u8..4))
            .prop_map(|(size, key)| Action::Send { size, key }),
        3 => (0_u64..400).prop_map(|ms| Action::Wait { ms }),
        6 => behavior.prop_map(Action::Respond),
        1 => (1_u16..4, any::<bool>())
            .prop_map(|(broker, were_served)| Action::Reset { broker, were_served }),
        1 => Just(Action::Elect),
    ];
    proptest::collection::vec(action, 1..120)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendOutcome {
    Acknowledged,
    Unknown,
    Failed,
    Rejected,
}

struct World {
    producer: Producer,
    /// The profile whose rules the producer follows.
    profile: Profile,
    choices: Choices,
    now: Instant,
    pending: Vec<PendingRequest>,
    leader_epoch: u32,
    sends: u32,
    outcomes: BTreeMap<u32, Vec<SendOutcome>>,
    /// The records in each partition's log, identified by send number, in log order and including
    /// duplicates.
    logs: BTreeMap<PartitionIndex, Vec<u32>>,
    acks: Acks,
}

impl World {
    fn new(config: ProducerConfig, seed: u64) -> Self {
        let acks = config.acks;
        let bootstrap = vec![BrokerId(1), BrokerId(2), BrokerId(3)];
        let setup = ProducerSetup {
            process: CLIENT_ID,
            name: "p1".into(),
            bootstrap,
            config,
            topic: "orders".into(),
            partition: None,
            transactions: None,
            variants: Variants::default(),
        };
        let mut world = Self {
            producer: Producer::new(Arc::new(setup)),
            profile: if seed.is_multiple_of(2) { Profile::Kafka } else { Profile::Fast },
            choices: Choices::new(seed, Randomness::Seeded, &[]),
            now: Instant::ZERO,
            pending: Vec::new(),
            leader_epoch: 0,
            sends: 0,
            outcomes: BTreeMap::new(),
            logs: BTreeMap::new(),
            acks,
        };
        world.step(Input::Started);
        world
    }

    fn apply(&mut self, action: &Action) {
        match action {
            Action::Send { size, key } => {
                self.sends += 1;
                let mut value = self.sends.to_be_bytes().to_vec();
                value.resize(4 + size, 0);
                let key = key.map(|key| Bytes::copy_from_slice(&[key]));
                self.step(Input::Command(Command::Send(NewRecord {
                    key,
                    value: Some(Bytes::from(value)),
                    ..NewRecord::default()
                })));
            }
            Action::Wait { ms } => self.wait(Duration::from_millis(*ms)),
            Action::Respond(behavior) => self.respond(*behavior),
            Action::Reset { broker, were_served } => {
                let broker = BrokerId(*broker);
                let (dropped, remaining) = std::mem::take(&mut self.pending)
                    .into_iter()
                    .partition(|pending: &PendingRequest| pending.to == broker);
                self.pending = remaining;
                let served: Vec<PendingRequest> = dropped;
                for pending in served.iter().filter(|_| *were_served) {
                    self.append(&pending.request);
                }
                self.step(Input::Message(Message::Disconnected {
                    from: ProcessId::Broker(broker),
                    purpose: Purpose::Client,
                }));
            }
            Action::Elect => self.leader_epoch += 1,
        }
    }

    fn wait(&mut self, span: Duration) {
        let until = self.now.plus(span);
        while let Some(due) = self.producer.next_deadline().filter(|due| *due <= until) {
            assert!(due >= self.now, "the next deadline is not in the past");
            self.now = due;
            self.step(Input::Deadline);
        }
        self.now = until;
    }

    fn append(&mut self, request: &Request) {
        if let Request::Produce(request) = request {
            for item in &request.partitions {
                let batch = RecordBatch::decode(item.batch.clone())
                    .expect("the producer builds valid batches");
                let log = self.logs.entry(item.partition.partition).or_default();
                for record in batch.records {
                    let value = record.value.expect("every record here has a value");
                    log.push(u32::from_be_bytes(
                        value
                            .get(..4)
                            .and_then(|head| head.try_into().ok())
                            .expect("the value starts with a 4-byte number"),
                    ));
                }
            }
        }
    }

    fn respond(&mut self, behavior: BrokerBehavior) {
        if self.pending.is_empty() {
            return;
        }
        let pending = self.pending.remove(0);
        let response: Response = match &pending.request {
            Request::Metadata(_) => {
                let leader = |partition| {
                    BrokerId(
                        u16::try_from((partition + self.leader_epoch) % 3 + 1)
                            .expect("the broker ID fits in a u16"),
                    )
                };
                metadata((0..PARTITIONS).map(|partition| (leader(partition), self.leader_epoch)))
            }
            Request::Produce(produce) => {
                if !matches!(behavior, BrokerBehavior::Reject(_)) {
                    self.append(&pending.request);
                }
                produce_response(produce, behavior).into()
            }
            other => unreachable!("unexpected producer request: {other:?}"),
        };
        self.step(pending.respond(response));
    }

    fn step(&mut self, input: Input) {
        let can_wake_sender = self.profile == Profile::Kafka && !matches!(input, Input::Deadline);
        let out = client_harness::step_client(
            &mut self.producer,
            self.profile,
            input,
            self.now,
            &mut self.choices,
        );
        for (event, _) in out.events {
            let Fact::Client(fact) = event.fact else { continue };
            let (send, outcome) = match fact {
                ClientFact::SendAcknowledged { send, .. } => (send, SendOutcome::Acknowledged),
                ClientFact::SendUnknown { send, .. } => (send, SendOutcome::Unknown),
                ClientFact::SendFailed { send, .. } => (send, SendOutcome::Failed),
                ClientFact::SendRefused { send, .. } => (send, SendOutcome::Rejected),
                _ => continue,
            };
            self.outcomes.entry(send.0).or_default().push(outcome);
        }
        for effect in out.effects {
            match PendingRequest::from_effect(effect) {
                Ok(pending)
                    if self.acks != Acks::None
                        || matches!(pending.request, Request::Metadata(_)) =>
                {
                    self.pending.push(pending);
                }
                Ok(_) => {}
                Err(closed) => self.close(closed),
            }
        }
        // A sender that sleeps in `poll` finds its overdue requests when an input wakes it. One step
        // must then handle all of them.
        if can_wake_sender && self.producer.next_deadline().is_some_and(|due| due < self.now) {
            self.step(Input::Deadline);
        }
    }

    /// Processes the requests that were pending when the producer closed a connection. The producer
    /// must assume that the broker may have processed those requests.
    fn close(&mut self, server: ProcessId) {
        let mut remaining = Vec::new();
        for pending in std::mem::take(&mut self.pending) {
            if ProcessId::Broker(pending.to) == server {
                self.append(&pending.request);
            } else {
                remaining.push(pending);
            }
        }
        self.pending = remaining;
    }
}

fn produce_response(request: &ProduceRequest, behavior: BrokerBehavior) -> ProduceResponse {
    let result = match behavior {
        BrokerBehavior::Append => Ok(Offset::ZERO),
        BrokerBehavior::Reject(code) | BrokerBehavior::AppendAndReject(code) => Err(code),
    };
    let part = |partition| ProducedPartition {
        partition,
        result,
        log_append_time: None,
        log_start_offset: Offset::ZERO,
        current_leader: None,
    };
    ProduceResponse {
        partitions: request.partitions.iter().map(|item| part(item.partition)).collect(),
    }
}

fn config(max_in_flight: u32, acks: Acks, partitioner: Partitioner) -> ProducerConfig {
    ProducerConfig {
        acks,
        max_in_flight,
        partitioner,
        batch_size: 300,
        buffer_memory: 2_000,
        linger: Duration::from_millis(5),
        request_timeout: Duration::from_millis(300),
        delivery_timeout: Duration::from_millis(2_000),
        max_block: Duration::from_millis(1_000),
        enable_idempotence: false,
        ..ProducerConfig::of(Profile::Fast)
    }
}

proptest! {
    #![proptest_config(
        ProptestConfig {
            cases: quick_or(60, 400),
            failure_persistence: None,
            ..ProptestConfig::default()
        }
    )]

    #[test]
    fn every_send_completes_once_with_correct_result(
        actions in actions(), max_in_flight in 1_u32..4, all in any::<bool>(), turns in any::<bool>(), seed in any::<u64>(),
    ) {
        let acks = if all { Acks::All } else { Acks::Leader };
        let partitioner = if turns { Partitioner::RoundRobin } else { Partitioner::Default };
        let mut world = World::new(config(max_in_flight, acks, partitioner), seed);
        for action in &actions {
            // Only an acks=all request can fail with NOT_LEADER_OR_FOLLOWER after the leader has
            // appended its records.
            let is_impossible = !all && matches!(
                action,
                Action::Respond(BrokerBehavior::AppendAndReject(ErrorCode::NotLeaderOrFollower))
            );
            if !is_impossible {
                world.apply(action);
            }
        }
        world.wait(Duration::from_millis(3_000));
        let stored: std::collections::BTreeSet<u32> = world.logs.values()
            .flatten()
            .copied()
            .collect();
        for send in 1..=world.sends {
            let outcomes = world.outcomes.get(&send).cloned().unwrap_or_default();
            prop_assert_eq!(outcomes.len(), 1, "send {} ended {:?}", send, outcomes);
            match outcomes.first() {
                Some(SendOutcome::Acknowledged) => prop_assert!(
                    stored.contains(&send), "acknowledged send {} is not in the log", send
                ),
                Some(SendOutcome::Failed | SendOutcome::Rejected) => prop_assert!(
                    !stored.contains(&send), "failed send {} is in the log", send
                ),
                Some(SendOutcome::Unknown) | None => {}
            }
        }
        if max_in_flight == 1 {
            for log in world.logs.values() {
                let mut newest = 0;
                let mut seen = std::collections::BTreeSet::new();
                for send in log.iter().filter(|send| seen.insert(**send)) {
                    prop_assert!(*send > newest, "send {} came after {}", send, newest);
                    newest = *send;
                }
            }
        }
    }

    #[test]
    fn acks_0_send_is_acknowledged_or_never_sent(actions in actions(), seed in any::<u64>()) {
        let mut world = World::new(config(5, Acks::None, Partitioner::Default), seed);
        for action in &actions {
            world.apply(action);
        }
        world.wait(Duration::from_millis(3_000));
        for send in 1..=world.sends {
            let outcomes = world.outcomes.get(&send).cloned().unwrap_or_default();
            prop_assert_eq!(outcomes.len(), 1, "send {} ended {:?}", send, outcomes);
            prop_assert!(
                outcomes.first() != Some(&SendOutcome::Unknown),
                "an acks=0 send never has an unknown outcome"
            );
        }
    }
}
