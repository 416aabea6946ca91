//! Property tests for the consumer under errors, connection failures and leader changes. As long as
//! no leader loses records that it has exposed, the application receives every record from its
//! starting offset exactly once and in order.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use tribunal::choice::{Choices, Randomness};
use tribunal::client::application::ApplicationSetup;
use tribunal::client::consumer::{Consumer, ConsumerSetup, StartFrom};
use tribunal::config::{ConsumerConfig, Profile, Variants};
use tribunal::context::{Input, Machine, Message};
use tribunal::error::ErrorCode;
use tribunal::event::{ClientFact, Fact, Purpose};
use tribunal::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProcessId};
use tribunal::protocol::{
    EndOffset, FetchPartition, FetchResponse, FetchedPartition, ListOffsetsResponse, ListedOffset,
    OffsetForLeaderEpochResponse, Request, Response,
};
use tribunal::record::{BatchBuilder, restamp};
use tribunal::time::{Duration, Instant, Timestamp};

use tribunal_tests::client_harness::{self, CLIENT_ID};
use tribunal_tests::quick_or;

use super::brokers::{PendingRequest, metadata};

const PARTITIONS: u32 = 2;

/// The next action of the simulated environment.
#[derive(Clone, Debug)]
enum Action {
    /// The leader appends a batch with this many records.
    Append { partition: u32, records: u32 },
    /// Another broker becomes the partition's leader.
    Elect { partition: u32 },
    /// The oldest pending request gets a correct response.
    Respond,
    /// The oldest pending request fails with this error.
    Reject(ErrorCode),
    /// The response to the oldest pending Fetch request contains a corrupt batch.
    Corrupt,
    /// A connection is reset.
    Reset { broker: u16 },
    /// Time passes.
    Wait { ms: u64 },
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let codes = prop_oneof![
        Just(ErrorCode::NotLeaderOrFollower),
        Just(ErrorCode::FencedLeaderEpoch),
        Just(ErrorCode::UnknownLeaderEpoch),
        Just(ErrorCode::OffsetNotAvailable),
        Just(ErrorCode::UnknownTopicOrPartition),
        Just(ErrorCode::KafkaStorageError),
        Just(ErrorCode::UnknownServerError),
    ];
    let action = prop_oneof![
        4 => (0..PARTITIONS, 1_u32..6)
            .prop_map(|(partition, records)| Action::Append { partition, records }),
        1 => (0..PARTITIONS).prop_map(|partition| Action::Elect { partition }),
        8 => Just(Action::Respond),
        2 => codes.prop_map(Action::Reject),
        1 => Just(Action::Corrupt),
        1 => (1_u16..4).prop_map(|broker| Action::Reset { broker }),
        3 => (0_u64..200).prop_map(|ms| Action::Wait { ms }),
    ];
    proptest::collection::vec(action, 1..150)
}

/// A partition's authoritative log and its current leader.
#[derive(Clone, Debug, Default)]
struct Log {
    batches: Vec<(Offset, Offset, LeaderEpoch, Bytes)>,
    end: u64,
    epoch: u32,
}

impl Log {
    fn leader(&self, partition: u32) -> BrokerId {
        BrokerId(
            u16::try_from((partition + self.epoch) % 3 + 1).expect("the broker ID fits in a u16"),
        )
    }

    fn append(&mut self, records: u32) {
        let mut builder = BatchBuilder::new(Timestamp::RUN_START);
        for _ in 0..records {
            builder.append(Timestamp::RUN_START, None, Some(b"v"), &[]);
        }
        let (base, epoch) = (Offset(self.end), LeaderEpoch(self.epoch));
        self.end += u64::from(records);
        self.batches.push((
            base,
            Offset(self.end - 1),
            epoch,
            restamp(&builder.build(), base, epoch, None),
        ));
    }

    fn epoch_end(&self, requested: LeaderEpoch) -> (LeaderEpoch, Offset) {
        let last = self.batches.iter().rfind(|(_, _, epoch, _)| *epoch <= requested);
        last.map_or((requested, Offset::ZERO), |(_, last, epoch, _)| (*epoch, last.next()))
    }
}

struct World {
    consumer: Consumer,
    choices: Choices,
    now: Instant,
    pending: Vec<PendingRequest>,
    logs: Vec<Log>,
    consumed: Vec<Vec<u64>>,
}

impl World {
    fn new(seed: u64, max_poll_records: u32) -> Self {
        let config = ConsumerConfig {
            request_timeout: Duration::from_millis(150),
            max_poll_records,
            ..ConsumerConfig::of(Profile::Fast)
        };
        let bootstrap = vec![BrokerId(1), BrokerId(2), BrokerId(3)];
        let assign = (0..PARTITIONS)
            .map(|partition| ("orders".to_owned(), PartitionIndex(partition)))
            .collect();
        let setup = ConsumerSetup {
            fails_on: None,
            crashes_at_failure: false,
            commits_finished: false,
            share: None,
            process: CLIENT_ID,
            name: "c1".into(),
            bootstrap,
            config,
            assign,
            from: StartFrom::Beginning,
            subscribe: Vec::new(),
            pattern: None,
            application: ApplicationSetup::default(),
            variants: Variants::default(),
        };
        let count = usize::try_from(PARTITIONS).expect("the partition count fits in a usize");
        let mut world = Self {
            consumer: Consumer::new(Arc::new(setup)),
            choices: Choices::new(seed, Randomness::Seeded, &[]),
            now: Instant::ZERO,
            pending: Vec::new(),
            logs: vec![Log::default(); count],
            consumed: vec![Vec::new(); count],
        };
        world.step(Input::Started);
        world
    }

    fn apply(&mut self, action: &Action) {
        match action {
            Action::Append { partition, records } => self.log(*partition).append(*records),
            Action::Elect { partition } => self.log(*partition).epoch += 1,
            Action::Respond => self.respond(None, false),
            Action::Reject(code) => self.respond(Some(*code), false),
            Action::Corrupt => self.respond(None, true),
            Action::Reset { broker } => {
                let broker = BrokerId(*broker);
                self.pending.retain(|pending| pending.to != broker);
                self.step(Input::Message(Message::Disconnected {
                    from: ProcessId::Broker(broker),
                    purpose: Purpose::Client,
                }));
            }
            Action::Wait { ms } => self.wait(Duration::from_millis(*ms)),
        }
    }

    fn log(&mut self, partition: u32) -> &mut Log {
        self.logs
            .get_mut(usize::try_from(partition).expect("the partition index fits in a usize"))
            .expect("the partition exists")
    }

    fn wait(&mut self, span: Duration) {
        let until = self.now.plus(span);
        while let Some(due) = self.consumer.next_deadline().filter(|due| *due <= until) {
            assert!(due >= self.now, "the next deadline is not in the past");
            self.now = due;
            self.step(Input::Deadline);
        }
        self.now = until;
    }

    fn respond(&mut self, rejection: Option<ErrorCode>, is_corrupt: bool) {
        if self.pending.is_empty() {
            return;
        }
        let pending = self.pending.remove(0);
        let response: Response = match &pending.request {
            Request::Metadata(_) => {
                metadata((0..).zip(&self.logs).map(|(number, log)| (log.leader(number), log.epoch)))
            }
            Request::Fetch(request) => {
                let partitions = request
                    .partitions
                    .iter()
                    .map(|item| self.serve_fetch(pending.to, item, rejection, is_corrupt))
                    .collect();
                FetchResponse { error: None, partitions }.into()
            }
            Request::ListOffsets(request) => {
                let listed = |item: &tribunal::protocol::ListOffsetsPartition| ListedOffset {
                    partition: item.partition,
                    error: rejection,
                    offset: rejection.is_none().then_some(Offset::ZERO),
                    timestamp: None,
                    leader_epoch: None,
                };
                ListOffsetsResponse { partitions: request.partitions.iter().map(listed).collect() }
                    .into()
            }
            Request::OffsetForLeaderEpoch(request) => {
                let mut partitions = Vec::new();
                for item in &request.partitions {
                    let (epoch, end) =
                        self.log(item.partition.partition.0).epoch_end(item.leader_epoch);
                    let is_ok = rejection.is_none();
                    partitions.push(EndOffset {
                        partition: item.partition,
                        error: rejection,
                        leader_epoch: is_ok.then_some(epoch),
                        end_offset: is_ok.then_some(end),
                    });
                }
                OffsetForLeaderEpochResponse { partitions }.into()
            }
            other => unreachable!("unexpected consumer request: {other:?}"),
        };
        self.step(pending.respond(response));
    }

    /// Serves a fetch with at most one batch, applying leader epoch fencing as a real leader would.
    fn serve_fetch(
        &mut self,
        to: BrokerId,
        item: &FetchPartition,
        rejection: Option<ErrorCode>,
        is_corrupt: bool,
    ) -> FetchedPartition {
        let partition = item.partition.partition.0;
        let log = self.log(partition);
        let is_fenced = log.leader(partition) != to
            || item.current_leader_epoch != Some(LeaderEpoch(log.epoch));
        if let Some(code) = rejection.or(is_fenced.then_some(ErrorCode::FencedLeaderEpoch)) {
            return FetchedPartition::from_error(item.partition, code, None);
        }
        let mut fetched =
            FetchedPartition::from_error(item.partition, ErrorCode::InvalidRequest, None);
        fetched.error = None;
        fetched.high_watermark = Offset(log.end);
        if let Some((_, _, _, batch)) =
            log.batches.iter().find(|(_, last, _, _)| *last >= item.fetch_offset)
        {
            let mut bytes = batch.to_vec();
            if let Some(last) = bytes.last_mut().filter(|_| is_corrupt) {
                *last ^= 1;
            }
            fetched.batches.push(Bytes::from(bytes));
        }
        fetched
    }

    fn step(&mut self, input: Input) {
        let out = client_harness::step_client(
            &mut self.consumer,
            Profile::Kafka,
            input,
            self.now,
            &mut self.choices,
        );
        for (event, _) in out.events {
            if let Fact::Client(ClientFact::PollReturned { poll }) = event.fact {
                let index = usize::try_from(poll.partition.partition.0)
                    .expect("the partition index fits in a usize");
                let consumed = self.consumed.get_mut(index).expect("the partition exists");
                consumed.extend(poll.records.iter().map(|record| record.offset.0));
                assert_eq!(
                    Some(poll.position.0),
                    consumed.last().map(|last| last + 1),
                    "the position is after the last record"
                );
            }
        }
        for effect in out.effects {
            match PendingRequest::from_effect(effect) {
                Ok(pending) => self.pending.push(pending),
                Err(closed) => {
                    self.pending.retain(|pending| ProcessId::Broker(pending.to) != closed);
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(
        ProptestConfig {
            cases: quick_or(40, 300),
            failure_persistence: None,
            ..ProptestConfig::default()
        }
    )]

    #[test]
    fn every_record_is_read_once_and_in_order(
        actions in actions(), seed in any::<u64>(), most in 1_u32..5
    ) {
        let mut world = World::new(seed, most);
        for action in &actions {
            world.apply(action);
        }
        // Finish with a fault-free period so that the consumer reads all remaining records.
        for _ in 0..400 {
            world.apply(&Action::Respond);
            world.wait(Duration::from_millis(5));
        }
        for (log, consumed) in world.logs.iter().zip(&world.consumed) {
            prop_assert_eq!(consumed, &(0..log.end).collect::<Vec<_>>());
        }
    }
}
