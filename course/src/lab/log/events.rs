//! Describes a lab run with the simulator's events, so that the terminal UI can show it.

use std::panic::Location;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Map, Value};
use tribunal_console::lab_trace;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::{
    ApiKey, BatchFacts, ControllerFact, Event, Fact, FaultFact, FaultIndex, MessageFacts,
    PartitionFacts, ProducerFacts, Purpose, RecordFacts, RecoveryFacts, ReplicaFact, RunFacts,
    TopicFacts, WorldFact,
};
use tribunal_core::ids::{
    BrokerId, CorrelationId, Digest, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex,
    ProcessId, ProducerEpoch, ProducerId, Sequence, Step, TopicId, TopicPartition,
};
use tribunal_core::record::digest;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::{CausalContext, Instant, Timestamp};
use tribunal_core::trace::{FORMAT, Recorder, Trace};

use super::cluster::Case;
use super::disk::{Contents, Record};
use super::network::message_type;
use super::state::{AUDITOR, CONSUMER, CONTROLLER, Metadata, PRODUCERS, name};
use super::violation::Violation;
use crate::learn::lab::LogStage;
use tribunal_core::event::FaultDescription;

pub(super) const PARTITION: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
const TOPIC: &str = "orders";
/// The maximum number of faults and elections that a report lists.
const LANDMARKS_MAX: usize = 10;

pub(super) struct EventLog {
    events: Vec<Event>,
    /// The causes of the events that are emitted next.
    trail: CausalContext,
    faults: Vec<Arc<FaultDescription>>,
    brokers: u16,
    /// The high watermark that each broker has reported most recently.
    high_watermarks: SortedMap<BrokerId, u64>,
}

impl EventLog {
    pub fn new(stage: &LogStage) -> Self {
        let mut log = Self {
            events: Vec::new(),
            trail: CausalContext::NONE,
            faults: Vec::new(),
            brokers: stage.brokers,
            high_watermarks: SortedMap::new(),
        };
        // The first event is completed when the run's faults are known.
        log.emit(0, ProcessId::World, WorldFact::RunStarted { run: Arc::default() }.into());
        log
    }

    /// Makes the event at `step` the cause of the following events.
    pub fn begin_turn(&mut self, step: Step) {
        self.trail = CausalContext { cause: step, origin: step };
    }

    pub fn emit(&mut self, now: u64, process: ProcessId, fact: Fact) -> Step {
        let step = Step(
            u32::try_from(self.events.len()).expect("the number of inputs and actions is limited"),
        );
        self.events.push(Event {
            step,
            at: Instant(now * 1_000),
            process,
            trail: self.trail,
            fact,
        });
        step
    }

    pub fn last_step(&self) -> Step {
        self.events.last().map_or(Step(0), |event| event.step)
    }

    pub fn add_fault(&mut self, fault: FaultDescription) -> FaultIndex {
        self.faults.push(Arc::new(fault));
        FaultIndex(u16::try_from(self.faults.len() - 1).expect("the number of faults is limited"))
    }

    pub fn observe_high_watermark(
        &mut self,
        now: u64,
        broker: BrokerId,
        metadata: Option<Metadata>,
        new: u64,
    ) {
        let known = self.high_watermarks.entry(broker).or_default();
        let (old, partition, new) = (Offset(std::mem::replace(known, new)), PARTITION, Offset(new));
        let fact = match metadata {
            _ if old == new => return,
            Some(Metadata { leader, epoch, .. }) if leader == Some(broker) && new > old => {
                ReplicaFact::HighWatermarkAdvanced {
                    partition,
                    old,
                    new,
                    epoch: LeaderEpoch(epoch),
                }
            }
            _ => ReplicaFact::HighWatermarkLearned { partition, old, new },
        };
        self.emit(now, broker.process(), fact.into());
    }

    /// Returns the event for a broker that receives new metadata, if its role or its ISR changes.
    pub fn role_change(
        &self,
        broker: BrokerId,
        old: Option<Metadata>,
        new: Metadata,
        end: u64,
    ) -> Option<ReplicaFact> {
        let Metadata { leader, isr, version, .. } = new;
        let (partition, epoch, end) = (PARTITION, LeaderEpoch(new.epoch), Offset(end));
        let high_watermark = Offset(self.high_watermarks.get(&broker).copied().unwrap_or(0));
        match old.filter(|old| old.epoch == new.epoch) {
            None if leader == Some(broker) => {
                Some(ReplicaFact::BecameLeader { partition, epoch, end, high_watermark, isr })
            }
            None => {
                Some(ReplicaFact::BecameFollower { partition, epoch, leader, end, high_watermark })
            }
            Some(old) => {
                (leader == Some(broker) && old.isr != isr).then_some(ReplicaFact::IsrAdopted {
                    partition,
                    isr,
                    maximal: isr,
                    partition_epoch: PartitionEpoch(version),
                    epoch,
                })
            }
        }
    }

    /// Returns the state of a broker's log after its restart.
    pub fn recovery(&mut self, broker: BrokerId, log: &Contents) -> Arc<RecoveryFacts> {
        self.high_watermarks.insert(broker, log.start);
        Arc::new(RecoveryFacts {
            start: Offset(log.start),
            end: Offset(log.intact_end()),
            high_watermark: Offset(log.start),
            batches: log
                .records
                .iter()
                .take_while(|record| !record.is_damaged)
                .map(batch)
                .collect(),
            ..RecoveryFacts::empty(PARTITION)
        })
    }

    /// Returns the last faults, elections and ISR changes up to a step.
    pub fn landmarks(&self, last: Step) -> Vec<Step> {
        let is_landmark = |event: &&Event| {
            let is_role_change = matches!(
                event.fact,
                Fact::Controller(ControllerFact::LeaderElected { .. })
                    | Fact::Replica(ReplicaFact::IsrAdopted { .. })
            );
            event.step <= last
                && (is_role_change
                    || matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. })))
        };
        self.events
            .iter()
            .rev()
            .filter(is_landmark)
            .take(LANDMARKS_MAX)
            .map(|event| event.step)
            .collect()
    }

    /// Returns the trace of the run up to its violation.
    pub fn into_trace(mut self, id: &str, case: &Case, violation: &Violation) -> Trace {
        self.events.retain(|event| event.step <= violation.step);
        let now = self.events.last().map_or(0, |event| event.at.0 / 1_000);
        self.begin_turn(violation.step);
        let message = Arc::new(
            violation
                .text
                .lines()
                .next()
                .unwrap_or_default()
                .trim_end_matches(['.', ':'])
                .to_owned(),
        );
        self.emit(now, ProcessId::World, WorldFact::AssertionFailed { message }.into());
        self.emit(now, ProcessId::World, WorldFact::RunEnded { turns: 0 }.into());
        let brokers = (1..=self.brokers).map(|id| BrokerId(id).process());
        let processes = brokers.chain([CONTROLLER]).chain(PRODUCERS).chain([CONSUMER, AUDITOR]);
        let run = Arc::new(RunFacts {
            format: FORMAT,
            version: lab_trace::version(),
            scenario: id.to_owned(),
            text: format!(
                "name = {id:?}\nduration = \"60s\"\n[cluster]\nbrokers = {0}\n[[topics]]\n\
                 name = {TOPIC:?}\nreplication-factor = {0}\n",
                self.brokers
            ),
            seed: case.seed,
            processes: processes.map(|process| (process, name(process))).collect(),
            faults: self.faults,
            ..RunFacts::default()
        });
        self.events
            .iter_mut()
            .take(1)
            .for_each(|first| first.fact = WorldFact::RunStarted { run: Arc::clone(&run) }.into());
        let mut recorder = Recorder::new(true);
        self.events.iter().for_each(|event| recorder.observe(event, Location::caller()));
        recorder.into_trace()
    }
}

pub(super) fn topic_created(brokers: u16, min_insync_replicas: usize) -> ControllerFact {
    let config = vec![("min.insync.replicas".to_owned(), min_insync_replicas.to_string())];
    let topic = TopicFacts {
        id: PARTITION.topic,
        name: TOPIC.to_owned(),
        partitions: 1,
        replication_factor: brokers,
        config,
    };
    ControllerFact::TopicCreated { topic: Arc::new(topic) }
}

pub(super) fn partition_changed(metadata: Metadata, replicas: Vec<BrokerId>) -> ControllerFact {
    let Metadata { leader, epoch, isr, version } = metadata;
    let now = PartitionFacts {
        leader,
        epoch: LeaderEpoch(epoch),
        partition_epoch: PartitionEpoch(version),
        isr,
        ..PartitionFacts::new(replicas)
    };
    ControllerFact::PartitionChanged { partition: PARTITION, now: Arc::new(now) }
}

/// Returns the key and the digest of a record. The value serves as the key, because the views
/// identify a record by its key.
pub(super) fn identify(value: &str) -> (Option<Bytes>, Digest) {
    (Some(Bytes::copy_from_slice(value.as_bytes())), digest(Some(value.as_bytes()), Some(&[])))
}

fn number(fields: &Map<String, Value>, key: &str) -> Option<u32> {
    u32::try_from(fields.get(key)?.as_u64()?).ok()
}

pub(super) fn batch(record: &Record) -> Arc<BatchFacts> {
    let (offset, (key, digest)) = (Offset(record.offset), identify(&record.value));
    let producer = number(&record.fields, "sequence").map(|sequence| ProducerFacts {
        id: ProducerId(
            record.value.bytes().next().map_or(0, |letter| letter.saturating_sub(b'A')).into(),
        ),
        epoch: ProducerEpoch(0),
        base_sequence: Sequence(sequence),
    });
    Arc::new(BatchFacts {
        base: offset,
        last: offset,
        leader_epoch: LeaderEpoch(number(&record.fields, "epoch").unwrap_or(0)),
        crc: 0,
        size: 0,
        producer,
        records: vec![RecordFacts {
            offset,
            timestamp: Timestamp::NONE,
            key,
            is_tombstone: false,
            digest,
        }],
    })
}

/// Returns the error that a message's body names.
pub(super) fn error_code(body: &Map<String, Value>) -> Option<ErrorCode> {
    let name = body.get("error")?.as_str()?;
    Some(
        ErrorCode::ALL
            .iter()
            .copied()
            .find(|code| code.name() == name)
            .unwrap_or(ErrorCode::UnknownServerError),
    )
}

/// Describes a message as the closest request or response of Kafka. Every message between brokers
/// appears as a fetch.
pub(super) fn message_facts(
    from: ProcessId,
    to: ProcessId,
    body: &Map<String, Value>,
) -> MessageFacts {
    let kind = message_type(body);
    let (api, purpose) = match (from, to) {
        (CONTROLLER, _) => (ApiKey::Metadata, Purpose::MetadataFetcher),
        (_, CONTROLLER) => (ApiKey::AlterPartition, Purpose::ToController),
        (ProcessId::Broker(_), ProcessId::Broker(_)) => (ApiKey::Fetch, Purpose::Fetcher),
        _ => (
            if kind.starts_with("produce") { ApiKey::Produce } else { ApiKey::Fetch },
            Purpose::Client,
        ),
    };
    let records = body.get("records").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    MessageFacts {
        api,
        is_response: from == CONTROLLER || kind.ends_with("response"),
        purpose,
        correlation: CorrelationId(number(body, "id").unwrap_or(0)),
        partition: Some(PARTITION),
        offset: number(records.first().and_then(Value::as_object).unwrap_or(body), "offset")
            .map(|offset| Offset(offset.into())),
        diverging: None,
        batches: u16::try_from(records.len()).unwrap_or(u16::MAX),
        error: error_code(body),
    }
}
