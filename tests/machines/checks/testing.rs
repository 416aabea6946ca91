//! A small fake cluster that emits the events of a correct cluster, for building test histories.
//!
//! The cluster has one partition, `orders-0`, on b1, b2 and b3, as well as a producer p1 and a
//! consumer c1. Every method produces valid behavior, and tests create anomalies by pushing events
//! directly.

mod lifecycle;

use std::sync::Arc;

use bytes::Bytes;

use super::testing_storage::CompactionState;
use tribunal::check::{CheckResult, Checks, Counts, Guarantees, ProcessingGuarantees, Status};
use tribunal::event::{
    Acks, BatchFacts, ClientFact, ControllerFact, Event, Fact, LogFact, PollFacts, PositionReason,
    ReadRecord, RecordFacts, ReplicaFact, RunFacts, SentRecord, TopicFacts, TruncationReason,
    WorldFact,
};
use tribunal::files::{FileName, FilePath};
use tribunal::ids::{
    BrokerId, BrokerSet, Digest, DirectoryId, Incarnation, LeaderEpoch, Offset, PartitionIndex,
    ProcessId, SendId, Step, TopicId, TopicPartition, VoterKey,
};
use tribunal::time::{CausalContext, Duration, Instant, Timestamp};

pub(super) const ORDERS: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
pub(super) const PRODUCER: ProcessId = ProcessId::Client(1);
pub(super) const CONSUMER: ProcessId = ProcessId::Client(2);
/// A second consumer, which starts without partitions.
pub(super) const SECOND_CONSUMER: ProcessId = ProcessId::Client(3);

/// Returns a broker's process ID.
pub(super) fn b(number: u16) -> ProcessId {
    ProcessId::Broker(BrokerId(number))
}

/// Returns a controller's process ID.
pub(super) fn k(number: u16) -> ProcessId {
    ProcessId::Controller(number)
}

/// Returns the voter key for a controller and the incarnation that formatted its disk.
pub(super) fn voter(number: u16, directory: u32) -> VoterKey {
    VoterKey { voter: k(number), directory: Some(DirectoryId(directory)) }
}

/// Builds a broker set from broker IDs.
pub(super) fn set(numbers: &[u16]) -> BrokerSet {
    numbers.iter().map(|number| BrokerId(*number)).collect()
}

/// The result of [`Cluster::violated`] when no check is violated.
pub(super) const NO_VIOLATIONS: [&str; 0] = [];

/// Returns the result of the named check.
pub(super) fn find_result<'a>(results: &'a [CheckResult], name: &str) -> &'a CheckResult {
    results.iter().find(|result| result.name == name).expect("the check has a result")
}

/// Returns the path of a log's first segment.
pub(super) fn segment(partition: TopicPartition) -> FilePath {
    FilePath::log(partition, FileName::Segment(Offset(0)))
}

/// A record that p1 sends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sent {
    pub(super) send: SendId,
    pub(super) digest: Digest,
}

/// The history so far and the resulting cluster state.
#[derive(Clone, Debug, Default)]
pub(super) struct Cluster {
    pub(super) events: Vec<Event>,
    pub(super) logs: [Vec<(LeaderEpoch, Digest)>; 3],
    pub(super) isr: Vec<u16>,
    pub(super) leader: u16,
    pub(super) epoch: LeaderEpoch,
    pub(super) high_watermark: u64,
    pub(super) partition_epoch: u32,
    epochs: [Vec<(LeaderEpoch, Offset)>; 3],
    pub(super) metadata_end: Offset,
    /// The offsets that the cleaners have removed.
    pub(super) compaction: CompactionState,
    incarnations: [u32; 3],
    sends: u32,
    position: u64,
    now: Instant,
}

impl Cluster {
    /// Creates three brokers, with b1 as the leader in epoch 0.
    pub(super) fn new() -> Self {
        let mut cluster =
            Self { isr: vec![1, 2, 3], leader: 1, incarnations: [1, 1, 1], ..Self::default() };
        let names = [
            (b(1), "b1"),
            (b(2), "b2"),
            (b(3), "b3"),
            (PRODUCER, "p1"),
            (CONSUMER, "c1"),
            (SECOND_CONSUMER, "c2"),
        ];
        let run = RunFacts {
            format: 1,
            version: "0".into(),
            scenario: "lost-ack".into(),
            seed: 0x2A17,
            processes: names.map(|(id, name)| (id, name.to_owned())).into(),
            ..RunFacts::default()
        };
        cluster.push(ProcessId::World, WorldFact::RunStarted { run: Arc::new(run) });
        for (process, _) in names {
            cluster.push(process, WorldFact::ProcessStarted { incarnation: Incarnation(1) });
        }
        cluster.begin_quorum();
        for broker in 1..=3 {
            cluster.register(broker, u64::from(broker));
        }
        let topic = TopicFacts {
            id: TopicId(1),
            name: "orders".into(),
            partitions: 1,
            replication_factor: 3,
            config: Self::config(),
        };
        cluster.push(
            ProcessId::Controller(1),
            ControllerFact::TopicCreated { topic: Arc::new(topic) },
        );
        cluster.change_partition(Some(1));
        cluster.apply_roles();
        cluster.push(
            CONSUMER,
            ClientFact::PositionSet {
                partition: ORDERS,
                offset: Offset(0),
                epoch: None,
                why: PositionReason::Beginning,
            },
        );
        cluster
    }

    pub(super) fn push(&mut self, process: ProcessId, fact: impl Into<Fact>) -> Step {
        self.now = self.now.plus(Duration::from_millis(1));
        let step = Step(u32::try_from(self.events.len()).expect("the event count fits in a u32"));
        self.events.push(Event {
            step,
            at: self.now,
            process,
            trail: CausalContext::NONE,
            fact: fact.into(),
        });
        step
    }

    /// Appends an event as if the same state machine call had emitted both this event and the
    /// previous event.
    pub(super) fn push_in_same_call(&mut self, process: ProcessId, fact: impl Into<Fact>) {
        let at = self.now;
        self.push(process, fact);
        if let Some(event) = self.events.last_mut() {
            event.at = at;
        }
    }

    /// Returns the counters computed from the events recorded so far.
    pub(super) fn counts(&self) -> Counts {
        *self.run_checks(Guarantees::default()).counts()
    }

    pub(super) fn wait(&mut self, duration: Duration) {
        self.now = self.now.plus(duration);
    }

    /// Makes the application pass a new record to producer p1.
    pub(super) fn start_send(&mut self, acks: Acks) -> Sent {
        self.sends += 1;
        let (send, digest) =
            (SendId(self.sends), Digest(u64::from(self.sends).wrapping_mul(0x9E37_79B9_97F4_A7C5)));
        let text = Bytes::from(self.sends.to_string());
        let record = SentRecord {
            key: Some(text.clone()),
            value: Some(text),
            timestamp: Timestamp(0),
            digest,
        };
        self.push(
            PRODUCER,
            ClientFact::SendInvoked { partition: ORDERS, send, acks, record: Arc::new(record) },
        );
        Sent { send, digest }
    }

    /// Builds a batch with the given base offset, leader epoch and records.
    pub(super) fn batch(base: u64, epoch: LeaderEpoch, digests: &[Digest]) -> Arc<BatchFacts> {
        let records: Vec<RecordFacts> = (base..)
            .zip(digests)
            .map(|(offset, digest)| RecordFacts {
                offset: Offset(offset),
                timestamp: Timestamp::RUN_START,
                key: Some(Self::key(*digest)),
                is_tombstone: Self::is_tombstone(*digest),
                digest: *digest,
            })
            .collect();
        let last = Offset(base + digests.len() as u64 - 1);
        Arc::new(BatchFacts {
            base: Offset(base),
            last,
            leader_epoch: epoch,
            crc: 0,
            size: 100,
            producer: None,
            records,
        })
    }

    pub(super) fn end(&self, broker: u16) -> u64 {
        self.log(broker).len() as u64
    }

    /// Appends records on the leader and returns the first offset.
    pub(super) fn append(&mut self, digests: &[Digest]) -> u64 {
        let (leader, epoch) = (self.leader, self.epoch);
        let base = self.end(leader);
        self.begin_epoch(leader, epoch);
        self.log_mut(leader).extend(digests.iter().map(|digest| (epoch, *digest)));
        self.begin_batch(base, digests.len());
        self.push(
            b(leader),
            LogFact::RecordsAppended {
                partition: ORDERS,
                batch: Self::batch(base, epoch, digests),
            },
        );
        base
    }

    /// Makes a follower append all records that it is missing, one record per batch.
    pub(super) fn replicate(&mut self, follower: u16) {
        let (leader, from) = (self.leader, self.end(follower));
        let missing: Vec<_> = self
            .log(leader)
            .iter()
            .skip(usize::try_from(from).expect("the offset fits in a usize"))
            .copied()
            .collect();
        for (epoch, digest) in missing {
            if self.replicate_gap(leader, follower, epoch, digest) {
                continue;
            }
            let batch = Self::batch(self.end(follower), epoch, &[digest]);
            self.begin_epoch(follower, epoch);
            self.log_mut(follower).push((epoch, digest));
            self.push(
                b(follower),
                LogFact::RecordsReplicated { partition: ORDERS, from: BrokerId(leader), batch },
            );
        }
    }

    /// Makes every ISR member catch up with the leader.
    pub(super) fn replicate_all(&mut self) {
        for member in self.isr.clone() {
            self.replicate(member);
        }
    }

    /// Advances the leader's high watermark to `new`.
    pub(super) fn advance(&mut self, new: u64) {
        let (old, epoch) = (Offset(self.high_watermark), self.epoch);
        let fact =
            ReplicaFact::HighWatermarkAdvanced { partition: ORDERS, old, new: Offset(new), epoch };
        self.push(b(self.leader), fact);
        self.high_watermark = new;
    }

    pub(super) fn acknowledge(
        &mut self,
        Sent { send, digest }: Sent,
        acks: Acks,
        offset: u64,
    ) -> Step {
        let by = Some(BrokerId(self.leader));
        let fact = ClientFact::SendAcknowledged {
            partition: ORDERS,
            send,
            acks,
            offset: Some(Offset(offset)),
            by,
            digest,
        };
        self.push(PRODUCER, fact)
    }

    pub(super) fn commit_produce(&mut self, base: u64, last: u64) {
        let isr = set(&self.isr);
        let fact = ReplicaFact::ProduceCommitted {
            partition: ORDERS,
            base: Offset(base),
            last: Offset(last),
            isr,
            min_insync: 1,
        };
        self.push(b(self.leader), fact);
    }

    /// Sends `count` records from p1, replicates them to the whole ISR, and acknowledges them.
    pub(super) fn produce(&mut self, count: usize, acks: Acks) {
        let sent: Vec<_> = (0..count).map(|_| self.start_send(acks)).collect();
        let digests: Vec<Digest> = sent.iter().map(|sent| sent.digest).collect();
        let base = self.append(&digests);
        if acks == Acks::Leader {
            for (offset, send) in (base..).zip(&sent) {
                self.acknowledge(*send, acks, offset);
            }
        }
        self.replicate_all();
        self.advance(base + count as u64);
        if acks == Acks::All {
            self.commit_produce(base, base + count as u64 - 1);
            for (offset, send) in (base..).zip(&sent) {
                self.acknowledge(*send, acks, offset);
            }
        }
    }

    /// Makes c1 consume all committed records.
    pub(super) fn poll(&mut self) {
        let end = usize::try_from(self.high_watermark).expect("the offset fits in a usize");
        let from = usize::try_from(self.position).expect("the offset fits in a usize");
        let digests: Vec<_> = self.log(self.leader).iter().take(end).skip(from).copied().collect();
        let records =
            (self.position..).zip(digests).filter(|(offset, _)| !self.is_gap(self.leader, *offset));
        let records =
            records.map(|(offset, (epoch, digest))| Self::read(offset, epoch, digest)).collect();
        self.position = self.high_watermark;
        self.push_poll(records);
    }

    pub(super) fn read(offset: u64, leader_epoch: LeaderEpoch, digest: Digest) -> ReadRecord {
        ReadRecord {
            offset: Offset(offset),
            leader_epoch,
            timestamp: Timestamp(0),
            key: None,
            digest,
        }
    }

    pub(super) fn push_poll(&mut self, records: Vec<ReadRecord>) {
        let position = Offset(records.last().map_or(self.position, |record| record.offset.0 + 1));
        let poll = PollFacts {
            partition: ORDERS,
            records,
            position,
            high_watermark: Offset(self.high_watermark),
        };
        self.push(CONSUMER, ClientFact::PollReturned { poll: Arc::new(poll) });
    }

    /// Marks the start of a new leader epoch on a replica.
    pub(super) fn begin_epoch(&mut self, broker: u16, epoch: LeaderEpoch) {
        let start = Offset(self.end(broker));
        let epochs =
            self.epochs.get_mut(usize::from(broker - 1)).expect("the broker ID is between 1 and 3");
        if epochs.last().is_none_or(|(latest, _)| *latest != epoch) {
            epochs.push((epoch, start));
            self.push(b(broker), LogFact::EpochStarted { partition: ORDERS, epoch, start });
        }
    }

    /// Returns a broker's leader epoch cache, truncated to the broker's log end offset.
    pub(super) fn epochs_of(&mut self, broker: u16) -> Vec<(LeaderEpoch, Offset)> {
        let end = Offset(self.end(broker));
        let epochs =
            self.epochs.get_mut(usize::from(broker - 1)).expect("the broker ID is between 1 and 3");
        epochs.retain(|(_, start)| *start < end);
        epochs.clone()
    }

    /// Makes the elected broker the leader and the other ISR members its followers.
    pub(super) fn apply_roles(&mut self) {
        self.high_watermark = self.high_watermark.min(self.end(self.leader));
        let (leader, epoch, high_watermark) =
            (self.leader, self.epoch, Offset(self.high_watermark));
        let end = Offset(self.end(leader));
        let isr = set(&self.isr);
        self.push(
            b(leader),
            ReplicaFact::BecameLeader { partition: ORDERS, epoch, end, high_watermark, isr },
        );
        for follower in self.isr.clone().into_iter().filter(|broker| *broker != leader) {
            self.follow(follower);
        }
    }

    /// Makes a broker follow the leader, truncate any divergent records, and learn the high
    /// watermark.
    pub(super) fn follow(&mut self, follower: u16) {
        let (leader, epoch) = (self.leader, self.epoch);
        let (end, high_watermark) =
            (Offset(self.end(follower)), Offset(self.end(follower).min(self.high_watermark)));
        let leader_id = Some(BrokerId(leader));
        self.push(
            b(follower),
            ReplicaFact::BecameFollower {
                partition: ORDERS,
                epoch,
                leader: leader_id,
                end,
                high_watermark,
            },
        );
        let (follower_log, leader_log) = (self.log(follower), self.log(leader));
        let common_prefix =
            follower_log.iter().zip(leader_log).take_while(|(left, right)| left == right).count();
        if common_prefix < follower_log.len() {
            self.truncate(follower, common_prefix as u64, TruncationReason::DivergingEpoch);
        }
    }

    pub(super) fn truncate(&mut self, broker: u16, to: u64, reason: TruncationReason) -> Step {
        let from = Offset(self.end(broker));
        self.log_mut(broker).truncate(usize::try_from(to).expect("the offset fits in a usize"));
        self.truncate_gaps(broker, to);
        self.epochs_of(broker);
        self.push(
            b(broker),
            LogFact::LogTruncated { partition: ORDERS, from, to: Offset(to), why: reason },
        )
    }

    /// Elects another ISR member as leader.
    pub(super) fn elect(&mut self, leader: u16) {
        self.leader = leader;
        self.epoch = self.epoch.next();
        self.change_partition(Some(leader));
        self.apply_roles();
    }

    pub(super) fn finish(&mut self) {
        self.push(ProcessId::World, WorldFact::RunEnded { turns: 0 });
    }

    /// Runs all checks and returns their results.
    pub(super) fn evaluate(&self, mut guarantees: Guarantees) -> Vec<CheckResult> {
        for consumer in [CONSUMER, SECOND_CONSUMER] {
            let processing =
                ProcessingGuarantees { group: 0, at_least_once: true, at_most_once: true };
            guarantees.processing.entry(consumer).or_insert(processing);
        }
        self.run_checks(guarantees).finish()
    }

    /// Returns the checks after they have observed the whole history.
    fn run_checks(&self, guarantees: Guarantees) -> Checks {
        let mut checks = Checks::new(guarantees);
        self.events.iter().for_each(|event| checks.observe(event));
        checks
    }

    /// Returns the names of the violated checks, in the order in which the report lists the checks.
    pub(super) fn violated(&self) -> Vec<&'static str> {
        let results = self.evaluate(Guarantees::default());
        results
            .iter()
            .filter(|result| result.status == Status::Violated)
            .map(|result| result.name)
            .collect()
    }

    pub(super) fn log(&self, broker: u16) -> &Vec<(LeaderEpoch, Digest)> {
        self.logs.get(usize::from(broker - 1)).expect("the broker ID is between 1 and 3")
    }

    pub(super) fn log_mut(&mut self, broker: u16) -> &mut Vec<(LeaderEpoch, Digest)> {
        self.logs.get_mut(usize::from(broker - 1)).expect("the broker ID is between 1 and 3")
    }

    pub(super) fn incarnation(&self, broker: u16) -> u32 {
        *self.incarnations.get(usize::from(broker - 1)).expect("the broker ID is between 1 and 3")
    }
}
