//! Follows each record from its send to its processing, so that custom checks and properties can
//! read keys and values.
//!
//! Only the event of a send contains the record's value. Later events identify the record by its
//! digest. If several sends have the same key and value, an appended record belongs to the send
//! with the same timestamp that has been appended least often.

mod disturbances;
pub(crate) mod evidence;
mod progress;
mod queries;
mod record;
pub(crate) mod required;
mod visibility;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::evidence::{Evidence, Fate, PropertyNote};
pub use self::progress::{CommittedOffset, Transaction};
use self::queries::SharedQueryLog;
pub use self::record::Record;
use self::record::SendCall;
use super::list::Shared;
use tribunal_model::event::{BatchFacts, ClientFact, Event, Fact, LogFact, ReplicaFact, ShareFact};
use tribunal_model::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::record_index::TrackedSend;

#[derive(Clone, Debug, Default)]
pub(super) struct RecordHistory {
    /// The number of sends that preceded the start of the history.
    earlier_sends: usize,
    /// The sent records, indexed by their numbers.
    sent: Vec<Record>,
    acknowledged: Vec<Record>,
    failed: Vec<Record>,
    received: Vec<Record>,
    processed: Vec<Record>,
    /// The records that leaders have appended at each offset, including those that were later
    /// truncated.
    appended: SortedMap<(TopicPartition, Offset), Vec<Record>>,
    /// What happened to each send, indexed by its number.
    histories: Vec<SendHistory>,
    commits: Vec<CommittedOffset>,
    transactions: Vec<Transaction>,
    /// The index of each producer's current transaction.
    open: SortedMap<ProcessId, usize>,
    /// The log start offsets that leaders have had, each with the event since which it applied.
    deletions: Vec<(TopicPartition, Offset, (Instant, Step))>,
    /// The event at which each replica compacted each record.
    compactions: BTreeMap<(TopicPartition, Offset, ProcessId), (Instant, Step)>,
    /// The indexes in `received` of the records with each offset.
    received_at: BTreeMap<Offset, Vec<usize>>,
    disturbances: disturbances::Disturbances,
    required: Vec<required::RequiredGuarantee>,
    log: SharedQueryLog,
}

#[derive(Clone, Debug, Default)]
struct SendHistory {
    appends: Vec<Record>,
    times_processed: usize,
    transaction: Option<usize>,
}

impl RecordHistory {
    /// `is_workload` is false once the recovery phase adds its own work and its own outage.
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>, is_workload: bool) {
        if is_workload {
            self.disturbances.observe(event, state);
        }
        self.observe_progress(event, state);
        match &event.fact {
            // A leader can crash after a write but before the event of the append.
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                for batch in recovery.batches.iter().rev() {
                    let offset = batch.records.first().map_or(batch.base, |record| record.offset);
                    let mut known =
                        self.appended.get(&(recovery.partition, offset)).into_iter().flatten();
                    if known.any(|record| record.epoch == Some(batch.leader_epoch)) {
                        break;
                    }
                    self.append(event, state, recovery.partition, batch);
                }
            }
            Fact::Log(LogFact::LogStartAdvanced { partition, .. })
            | Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => {
                let leader = state
                    .ledger
                    .partition(*partition)
                    .and_then(|it| it.replica(it.newest_leader?.0));
                let start = leader.map(|it| it.start).filter(|start| *start > Offset::ZERO);
                self.deletions
                    .extend(start.map(|start| (*partition, start, (event.at, event.step))));
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => {
                for (offset, _) in &cleaned.dropped {
                    let key = (cleaned.partition, *offset, event.process);
                    self.compactions.entry(key).or_insert((event.at, event.step));
                }
            }
            Fact::Client(fact) => _ = self.observe_client(event, fact, state),
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                self.append(event, state, *partition, batch);
            }
            Fact::Share(ShareFact::ShareRecordProcessed { group, partition, offset, .. }) => {
                if let Some(record) = self.consumed(event, state, (*partition, *offset), None) {
                    self.process(Record { group: Some(group.clone()), ..record });
                }
            }
            _ => {}
        }
    }

    /// Returns `None` if the event concerns a record that no simulated client has sent.
    fn observe_client(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        state: Shared<'_>,
    ) -> Option<()> {
        let (process, at, step) = (event.process, event.at, event.step);
        match fact {
            ClientFact::SendInvoked { partition, record, .. } => {
                let number = self.sent.len();
                self.earlier_sends = state.index.sends.all().len() - number - 1;
                let transaction = self.open.get(&process).copied();
                self.histories.push(SendHistory { transaction, ..SendHistory::default() });
                let (producer, topic) = (
                    state.names.process(process).into_owned(),
                    state.names.topic(partition.topic).into_owned(),
                );
                let send =
                    Arc::new(SendCall { number, producer, topic, content: Arc::clone(record) });
                self.sent.push(Record {
                    send,
                    partition: *partition,
                    offset: None,
                    epoch: None,
                    at,
                    step,
                    timestamp: record.timestamp,
                    consumer: None,
                    group: None,
                });
                let sent = self.sent.last().filter(|it| !it.is_probe())?;
                self.transactions.get_mut(transaction?)?.records.push(sent.clone());
            }
            ClientFact::SendAcknowledged { partition, offset, .. } => {
                let number = self.number(state.index.sends.completed_at(event.step)?)?;
                self.acknowledged.push(Record {
                    partition: *partition,
                    offset: *offset,
                    at,
                    step,
                    ..self.sent.get(number)?.clone()
                });
            }
            ClientFact::SendFailed { .. } | ClientFact::SendUnknown { .. } => {
                let number = self.number(state.index.sends.completed_at(event.step)?)?;
                self.failed.push(Record { at, step, ..self.sent.get(number)?.clone() });
            }

            ClientFact::PollReturned { poll } => {
                let clients = &state.tolerances.clients;
                let only_polls =
                    clients.simulated.contains(&process) && !clients.processors.contains(&process);
                for read in &poll.records {
                    let position = (poll.partition, read.offset);
                    let Some(record) = self.consumed(event, state, position, Some(read.digest))
                    else {
                        continue;
                    };
                    if only_polls {
                        self.process(record.clone());
                    }
                    self.received_at.entry(read.offset).or_default().push(self.received.len());
                    self.received.push(record);
                }
            }
            ClientFact::RecordProcessed { partition, offset, digest } => {
                self.process(self.consumed(event, state, (*partition, *offset), Some(*digest))?);
            }
            _ => {}
        }
        Some(())
    }

    fn number(&self, send: &TrackedSend) -> Option<usize> {
        send.number.checked_sub(self.earlier_sends)
    }

    fn append(
        &mut self,
        event: &Event,
        state: Shared<'_>,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        for appended in &batch.records {
            let sends = state.index.sends.with_content(partition, appended.digest);
            let candidates = sends
                .filter_map(|send| self.number(send))
                .filter_map(|number| self.sent.get(number).zip(self.histories.get(number)));
            let best = candidates.min_by_key(|(sent, history)| {
                (sent.send.content.timestamp != appended.timestamp, history.appends.len())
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
            if let Some(history) = self.histories.get_mut(record.number()) {
                history.appends.push(record.clone());
            }
            self.appended.entry((partition, appended.offset)).or_default().push(record);
        }
    }

    fn consumed(
        &self,
        event: &Event,
        state: Shared<'_>,
        position: (TopicPartition, Offset),
        digest: Option<Digest>,
    ) -> Option<Record> {
        let record = self
            .appended
            .get(&position)?
            .iter()
            .rfind(|record| digest.is_none_or(|digest| digest == record.digest()))?;
        // A consumer that uses `assign` has a `group.id`, but never joins its group.
        let joined = state.groups.consumer(event.process).map(|consumer| &consumer.group);
        let group = joined.or(state.tolerances.clients.groups.get(&event.process)).cloned();
        Some(Record {
            at: event.at,
            step: event.step,
            consumer: Some(state.names.process(event.process).into()),
            group,
            ..record.clone()
        })
    }

    fn process(&mut self, record: Record) {
        if let Some(history) = self.histories.get_mut(record.number()) {
            history.times_processed += 1;
        }
        self.processed.push(record);
    }
}
