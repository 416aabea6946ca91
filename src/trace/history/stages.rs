//! The keys and the values of the records at each stage, which properties and guarantees read.
//!
//! Only the event of a send contains the record's value. Later events identify the record by its
//! digest. If several sends have the same key and value, an appended record belongs to the send with
//! the same timestamp that has been appended least often.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::record::SendCall;
use super::{EventTime, Logs, PartitionHistory, Reads, Record, Sends, Setting, TransactionResult};
use tribunal_model::event::{
    BatchFacts, ClientFact, Event, Fact, GroupFact, LogFact, ReplicaFact, SentRecord, ShareFact,
};
use tribunal_model::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// An offset that a group coordinator has stored.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommittedOffset {
    pub group: String,
    pub topic: String,
    pub partition: u32,
    /// The offset of the next record that the group will read.
    pub offset: u64,
    /// The simulated time since the start of the run.
    pub time: Duration,
    /// The event of the commit.
    pub step: Step,
    /// Distinguishes a recreated topic from its predecessor.
    #[doc(hidden)]
    pub id: TopicPartition,
}

/// A transaction as its application sees it. If it is neither committed nor aborted, it is open, or
/// the application does not know its outcome.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Transaction {
    /// The `transactional.id`.
    pub id: String,
    /// The records that were sent in the transaction.
    pub records: Vec<Record>,
    /// Whether `commitTransaction` has succeeded.
    pub is_committed: bool,
    /// Whether `abortTransaction` has succeeded.
    pub is_aborted: bool,
    /// The event at which the transaction ended, or else at which it began.
    pub step: Step,
}

/// What happened to one send.
#[derive(Clone, Debug, Default)]
pub struct SendStages {
    pub appends: Vec<Record>,
    pub times_processed: usize,
    /// The index in [`Stages::transactions`].
    pub transaction: Option<usize>,
}

#[derive(Clone, Debug, Default)]
pub struct Stages {
    /// The number of sends that preceded the first of these stages.
    pub earlier_sends: usize,
    /// The sent records, indexed by their numbers.
    pub sent: Vec<Record>,
    /// What happened to each send, indexed by its number.
    pub by_send: Vec<SendStages>,
    pub acknowledged: Vec<Record>,
    pub failed: Vec<Record>,
    /// The records that leaders have appended at each offset, including those that were truncated.
    pub appended: SortedMap<(TopicPartition, Offset), Vec<Record>>,
    pub received: Vec<Record>,
    /// The indexes in `received` of the records with each offset.
    pub received_at: BTreeMap<Offset, Vec<usize>>,
    pub processed: Vec<Record>,
    pub commits: Vec<CommittedOffset>,
    pub transactions: Vec<Transaction>,
    /// The log start offsets that leaders have had, each with the event since which it applied.
    pub deletions: Vec<(TopicPartition, Offset, EventTime)>,
    /// The event at which each replica compacted each record.
    pub compactions: BTreeMap<(TopicPartition, Offset, ProcessId), EventTime>,
}

impl Stages {
    /// Adds the stage that an event shows. The other parts of the history have seen the event.
    pub(super) fn observe(
        &mut self,
        event: &Event,
        sends: &Sends,
        logs: &Logs,
        reads: &Reads,
        setting: &Setting,
    ) {
        match &event.fact {
            Fact::Client(fact) => {
                self.observe_producer(event, fact, sends, setting);
                self.observe_consumer(event, fact, reads, setting);
            }
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                self.append(event, sends, *partition, batch);
            }
            // A leader can crash after a write but before the event of the append.
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                for batch in recovery.batches.iter().rev() {
                    let offset = batch.records.first().map_or(batch.base, |record| record.offset);
                    let known = self.appended.get(&(recovery.partition, offset));
                    let epoch = Some(batch.leader_epoch);
                    if known.into_iter().flatten().any(|record| record.epoch == epoch) {
                        break;
                    }
                    self.append(event, sends, recovery.partition, batch);
                }
            }
            Fact::Log(LogFact::LogStartAdvanced { partition, .. })
            | Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => {
                let start = logs.partition(*partition).and_then(PartitionHistory::leader_start);
                if let Some(start) = start.filter(|start| *start > Offset::ZERO) {
                    self.deletions.push((*partition, start, event.into()));
                }
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                for (offset, _) in &cleaned.dropped {
                    let key = (cleaned.partition, *offset, event.process);
                    self.compactions.entry(key).or_insert(event.into());
                }
            }
            Fact::Share(ShareFact::ShareRecordProcessed { partition, offset, .. }) => {
                self.process(self.consumed(event, (*partition, *offset), None, reads, setting));
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                self.commits.push(CommittedOffset {
                    group: group.to_string(),
                    topic: setting.names.topic(partition.topic).into_owned(),
                    partition: partition.partition.0,
                    offset: offset.0,
                    time: event.at.since(Instant::ZERO).into(),
                    step: event.step,
                    id: *partition,
                });
            }
            _ => {}
        }
    }

    fn observe_producer(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        sends: &Sends,
        setting: &Setting,
    ) {
        match fact {
            ClientFact::SendInvoked { record, .. } => self.send(event, record, sends, setting),
            ClientFact::SendAcknowledged { partition, offset, .. } => {
                let ended = self.ended(event, sends);
                let (partition, offset) = (*partition, *offset);
                self.acknowledged.extend(ended.map(|record| Record {
                    partition,
                    offset,
                    ..record
                }));
            }
            ClientFact::SendFailed { .. } | ClientFact::SendUnknown { .. } => {
                self.failed.extend(self.ended(event, sends));
            }
            ClientFact::TransactionCalled { .. } | ClientFact::TransactionReturned { .. } => {
                self.update_transactions(event, sends);
            }
            _ => {}
        }
    }

    fn send(&mut self, event: &Event, content: &Arc<SentRecord>, sends: &Sends, setting: &Setting) {
        let Some(tracked) = sends.all().last() else { return };
        let number = self.sent.len();
        self.earlier_sends = tracked.number - number;
        let producer = setting.names.process(event.process).into_owned();
        let topic = setting.names.topic(tracked.partition.topic).into_owned();
        let record = Record {
            send: Arc::new(SendCall { number, producer, topic, content: Arc::clone(content) }),
            partition: tracked.partition,
            offset: None,
            epoch: None,
            at: event.at,
            step: event.step,
            timestamp: content.timestamp,
            consumer: None,
            group: None,
        };
        let transaction = tracked.transaction.and_then(|index| self.transactions.get_mut(index));
        if let Some(transaction) = transaction.filter(|_| !record.is_probe()) {
            transaction.records.push(record.clone());
        }
        self.by_send.push(SendStages { transaction: tracked.transaction, ..SendStages::default() });
        self.sent.push(record);
    }

    /// Returns the record whose send has succeeded or failed at an event.
    fn ended(&self, event: &Event, sends: &Sends) -> Option<Record> {
        let number = sends.completed_at(event.step)?.number.checked_sub(self.earlier_sends)?;
        Some(Record { at: event.at, step: event.step, ..self.sent.get(number)?.clone() })
    }

    fn update_transactions(&mut self, event: &Event, sends: &Sends) {
        let all = &sends.results.transactions;
        for new in all.iter().skip(self.transactions.len()) {
            self.transactions.push(Transaction {
                id: new.id.to_string(),
                records: Vec::new(),
                is_committed: false,
                is_aborted: false,
                step: new.began,
            });
        }
        if let Some((index, result)) = sends.results.ended_at(event.step)
            && let Some(ended) = self.transactions.get_mut(index)
        {
            ended.is_committed = result == TransactionResult::Committed;
            ended.is_aborted = !ended.is_committed;
            ended.step = event.step;
        }
    }

    fn append(
        &mut self,
        event: &Event,
        sends: &Sends,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        for appended in &batch.records {
            let candidates = sends
                .with_content(partition, appended.digest)
                .filter_map(|send| send.number.checked_sub(self.earlier_sends))
                .filter_map(|number| self.sent.get(number).zip(self.by_send.get(number)));
            let best = candidates.min_by_key(|(sent, stages)| {
                (sent.timestamp != appended.timestamp, stages.appends.len())
            });
            let Some((sent, _)) = best else { continue };
            let record = Record {
                partition,
                offset: Some(appended.offset),
                epoch: Some(batch.leader_epoch),
                at: event.at,
                step: event.step,
                timestamp: appended.timestamp,
                ..sent.clone()
            };
            if let Some(stages) = self.by_send.get_mut(record.number()) {
                stages.appends.push(record.clone());
            }
            self.appended.entry((partition, appended.offset)).or_default().push(record);
        }
    }

    fn observe_consumer(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        reads: &Reads,
        setting: &Setting,
    ) {
        match fact {
            ClientFact::PollReturned { poll } => {
                let plan = &setting.plan;
                let only_polls = plan.simulated.contains(&event.process)
                    && !plan.processors.contains(&event.process);
                for read in &poll.records {
                    let position = (poll.partition, read.offset);
                    let record = self.consumed(event, position, Some(read.digest), reads, setting);
                    let Some(record) = record else { continue };
                    self.process(only_polls.then(|| record.clone()));
                    self.received_at.entry(read.offset).or_default().push(self.received.len());
                    self.received.push(record);
                }
            }
            ClientFact::RecordProcessed { partition, offset, digest } => {
                let position = (*partition, *offset);
                self.process(self.consumed(event, position, Some(*digest), reads, setting));
            }
            _ => {}
        }
    }

    /// Returns `None` for a record that no known client has sent.
    fn consumed(
        &self,
        event: &Event,
        position: (TopicPartition, Offset),
        digest: Option<Digest>,
        reads: &Reads,
        setting: &Setting,
    ) -> Option<Record> {
        let mut appended = self.appended.get(&position)?.iter();
        let record = appended.rfind(|record| digest.is_none_or(|own| own == record.digest()))?;
        Some(Record {
            at: event.at,
            step: event.step,
            consumer: Some(setting.names.process(event.process).into()),
            group: reads.of_process(event.process).and_then(|reader| reader.group.clone()),
            ..record.clone()
        })
    }

    fn process(&mut self, record: Option<Record>) {
        let Some(record) = record else { return };
        if let Some(stages) = self.by_send.get_mut(record.number()) {
            stages.times_processed += 1;
        }
        self.processed.push(record);
    }
}
