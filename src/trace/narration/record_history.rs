//! The history of one record. A history shows how the record was sent, appended, replicated,
//! committed, acknowledged, consumed and removed. The [`History`] determines when the record
//! was committed and how a replica lost it.
//!
//! Invariant: a record is identified by both its offset and its content. If an offset is truncated
//! and rewritten, the new record has a separate history.

use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::history::{History, Removal, RemovalKind, TrackedSend};
use tribunal_model::event::keys::one_line;
use tribunal_model::event::{
    BatchFacts, CleaningReason, ClientFact, Event, Fact, GroupFact, GroupId, LogFact, Names,
    ReplicaFact,
};
use tribunal_model::ids::{
    Digest, LeaderEpoch, Offset, ProcessId, ProducerEpoch, ProducerId, SendId, Step, TopicPartition,
};

/// Identifies a record that a leader has appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordId {
    pub partition: TopicPartition,
    pub offset: Offset,
    /// The epoch of the leader that appended the record.
    pub epoch: LeaderEpoch,
    /// A digest of the key and the value.
    pub digest: Digest,
}

/// One step in a record's history, described in one sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryEntry {
    pub step: Step,
    pub text: String,
}

/// The reason why a record reference matches no record in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    #[error(
        "invalid record reference: expected a partition and an offset (orders-0@1) or a key \
         (key=E)"
    )]
    Form,
    #[error("no leader appended a matching record in this run")]
    Missing,
}

/// Returns the records that match a reference, oldest first. The reference can be an offset
/// (`orders-0@4`), an offset written in a specific epoch (`orders-0@4/e1`) or a key (`key=E`).
///
/// Several records can match, because an offset can be rewritten after a truncation and a key can
/// be reused. Returns an error if the reference is invalid or matches no record.
pub fn find(events: &[Event], names: &Names, text: &str) -> Result<Vec<RecordId>, RecordError> {
    let found: Vec<RecordId> = if let Some(key) = text.strip_prefix("key=") {
        with_key(events, key.as_bytes())
    } else {
        let (partition, offset_and_epoch) = text.rsplit_once('@').ok_or(RecordError::Form)?;
        let (offset, epoch) = offset_and_epoch
            .split_once("/e")
            .map_or((offset_and_epoch, None), |(offset, epoch)| (offset, Some(epoch)));
        let offset = Offset(offset.parse().map_err(|_| RecordError::Form)?);
        let epoch =
            epoch.map(str::parse).transpose().map_err(|_| RecordError::Form)?.map(LeaderEpoch);
        // Match partitions by name, because a recreated topic has a different ID.
        let is_match = |record: &RecordId| {
            record.offset == offset && epoch.is_none_or(|epoch| record.epoch == epoch)
        };
        let at_offset = appended_records(events).map(|(record, _)| record).filter(is_match);
        at_offset.filter(|record| names.partition(record.partition) == partition).collect()
    };
    if found.is_empty() { Err(RecordError::Missing) } else { Ok(found) }
}

/// Returns all records that were ever appended at an offset, oldest first.
#[must_use]
pub fn at_offset(events: &[Event], partition: TopicPartition, offset: Offset) -> Vec<RecordId> {
    appended_records(events)
        .filter(|(record, _)| (record.partition, record.offset) == (partition, offset))
        .map(|(record, _)| record)
        .collect()
}

/// Returns the records with the given key, in the order in which they were appended.
#[must_use]
pub fn with_key(events: &[Event], key: &[u8]) -> Vec<RecordId> {
    appended_records(events)
        .filter(|(_, candidate)| candidate.is_some_and(|candidate| candidate == key))
        .map(|(record, _)| record)
        .collect()
}

fn appended_records(events: &[Event]) -> impl Iterator<Item = (RecordId, Option<&[u8]>)> {
    let batches = events.iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { partition, batch }) => Some((*partition, batch)),
        _ => None,
    });
    batches.flat_map(|(partition, batch)| {
        batch.records.iter().map(move |record| {
            let (offset, epoch, digest) = (record.offset, batch.leader_epoch, record.digest);
            (RecordId { partition, offset, epoch, digest }, record.key.as_deref())
        })
    })
}

/// Returns a record's history in chronological order. `events` must contain all events of the run.
#[must_use]
pub fn record_history(events: &[Event], record: RecordId, names: &Names) -> Vec<HistoryEntry> {
    let index = History::for_partition(events, record.partition);
    let stored = index.logs.stored(record.partition, record.offset, record.epoch);
    let mut builder = HistoryBuilder {
        record,
        names,
        replicas_with_record: SortedSet::new(),
        committed_by: SortedMap::new(),
        commit: index
            .logs
            .partition(record.partition)
            .and_then(|history| history.commit(record.offset, &stored))
            .map(|(step, _)| step),
        removals: stored.iter().filter_map(|stored| stored.removal).collect(),
        open_transactions: SortedMap::new(),
        transaction: None,
        entries: Vec::new(),
    };
    let send = find_send(&index, record, stored.first().map(|append| append.written));
    for event in events {
        builder.observe(event, send);
    }
    builder.entries
}

/// Returns the `send` call that produced a record. An acknowledged send is matched by its offset.
/// For an unacknowledged record, the function returns the last send that had the same content and
/// preceded the append.
fn find_send(index: &History, record: RecordId, append: Option<Step>) -> Option<&TrackedSend> {
    let RecordId { partition, offset, digest, .. } = record;
    let mut acks = index.logs.acknowledged(partition).iter().map(|record| record.ack);
    let ack = acks.find(|ack| (ack.offset, ack.digest) == (offset, digest));
    ack.and_then(|ack| index.sends.completed_at(ack.time.step)).or_else(|| {
        let mut sends = index.sends.with_content(partition, digest);
        sends.rfind(|send| append.is_none_or(|append| send.sent.step < append))
    })
}

fn contains_record(batch: &BatchFacts, record: RecordId) -> bool {
    batch.leader_epoch == record.epoch
        && batch
            .records
            .iter()
            .any(|candidate| (candidate.offset, candidate.digest) == (record.offset, record.digest))
}

struct HistoryBuilder<'a> {
    record: RecordId,
    names: &'a Names,
    /// The servers whose logs contain the record.
    replicas_with_record: SortedSet<ProcessId>,
    /// For each consumer group, whether the group has committed an offset beyond this record.
    committed_by: SortedMap<GroupId, bool>,
    commit: Option<Step>,
    removals: Vec<Removal>,
    /// The producers that have an open transaction in the partition, each with its epoch.
    open_transactions: SortedMap<ProducerId, ProducerEpoch>,
    /// The producer whose open transaction contains the record, if any.
    transaction: Option<ProducerId>,
    entries: Vec<HistoryEntry>,
}

impl HistoryBuilder<'_> {
    fn observe(&mut self, event: &Event, send: Option<&TrackedSend>) {
        if let Some(removal) = self.removals.iter().find(|removal| removal.step == event.step)
            && self.replicas_with_record.contains(&event.process)
        {
            let action: &str = match removal.kind {
                RemovalKind::Truncated { to, .. } => {
                    &format!("truncates its log to offset {to}, which removes the record")
                }
                RemovalKind::Recovered { .. } => {
                    "restarts without the record, which was not on its disk"
                }
                RemovalKind::Deleted => "deletes the entire log",
                RemovalKind::DiskLost | RemovalKind::DiskReplaced => {
                    "loses the disk that contains the record"
                }
                RemovalKind::Overwritten => "overwrites the record",
            };
            self.remove(event, action);
        }
        match &event.fact {
            Fact::Client(fact) => self.observe_client(event, fact, send),
            Fact::Log(fact) => self.observe_log(event, fact),
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { new, .. })
                if self.commit == Some(event.step) =>
            {
                let effect = if self.transaction.is_some() {
                    "the record is replicated, but read_committed consumers must wait until its \
                     transaction ends"
                } else {
                    "the record is committed and visible to consumers"
                };
                self.add(event, &format!("advances the high watermark to {new}, so {effect}"));
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. })
                if *partition == self.record.partition =>
            {
                let is_after = *offset > self.record.offset;
                // A group's offset can be rewound and then committed past the record again, which
                // adds another entry to the record's history.
                if self.committed_by.insert(group.clone(), is_after) != Some(is_after) && is_after {
                    self.add(
                        event,
                        &format!(
                            "commits offset {offset} for group {group}, so the group will resume \
                             after the record"
                        ),
                    );
                }
            }
            _ => {}
        }
    }

    fn observe_client(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        tracked_send: Option<&TrackedSend>,
    ) {
        let RecordId { partition, offset, digest, .. } = self.record;
        // A restarted producer reuses the IDs of its sends.
        let pending = tracked_send.filter(|send| {
            send.producer == event.process
                && send.sent.step <= event.step
                && send.ended.is_none_or(|ended| event.step <= ended.step)
        });
        let is_send = |id: SendId| pending.is_some_and(|send| send.id == id);
        let name = self.names.partition(partition);
        let text = match fact {
            ClientFact::SendInvoked { send, record, acks, .. } if is_send(*send) => {
                let text = |bytes: &Option<bytes::Bytes>, fallback: &str| {
                    bytes.as_ref().map_or_else(
                        || fallback.to_owned(),
                        |bytes| format!("\"{}\"", String::from_utf8_lossy(bytes).escape_debug()),
                    )
                };
                let (key, value) =
                    (text(&record.key, "none"), text(&record.value, "none (a tombstone)"));
                format!(
                    "sends the record to {name} with {} (key {key}, value {value})",
                    acks.text()
                )
            }
            ClientFact::SendRetried { partition: batch_partition, first, records, code }
                if *batch_partition == partition =>
            {
                // A retry resends a whole batch, and the retry event identifies the batch by the
                // send ID of its first record.
                let Some(send) = pending else { return };
                if !(first.0..first.0.saturating_add(*records)).contains(&send.id.0) {
                    return;
                }
                format!("resends the record after {}", code.name())
            }
            ClientFact::SendAcknowledged { send, .. } if is_send(*send) => {
                "receives the acknowledgment for the record".to_owned()
            }
            ClientFact::SendUnknown { send, code, .. } if is_send(*send) => {
                format!(
                    "stops retrying ({}) without knowing whether the record was written",
                    code.name()
                )
            }
            ClientFact::SendFailed { send, code, .. } if is_send(*send) => {
                format!("reports that the send failed: {}", code.name())
            }
            ClientFact::PollReturned { poll }
                if poll.partition == partition
                    && poll
                        .records
                        .iter()
                        .any(|read| (read.offset, read.digest) == (offset, digest)) =>
            {
                "reads the record".to_owned()
            }
            ClientFact::RecordProcessed { partition: tracked_send, offset: at, digest: read }
                if (*tracked_send, *at, *read) == (partition, offset, digest) =>
            {
                "finishes processing the record".to_owned()
            }
            ClientFact::RecordGivenUp { partition: tracked_send, offset: at, digest: read }
                if (*tracked_send, *at, *read) == (partition, offset, digest) =>
            {
                "skips the record, because the corresponding output record was not acknowledged"
                    .to_owned()
            }
            _ => return,
        };
        self.add(event, &text);
    }

    fn observe_log(&mut self, event: &Event, fact: &LogFact) {
        let RecordId { partition, offset, epoch, .. } = self.record;
        let is_holder = self.replicas_with_record.contains(&event.process);
        match fact {
            LogFact::RecordsAppended { partition: log_partition, batch }
                if *log_partition == partition && contains_record(batch, self.record) =>
            {
                self.replicas_with_record.insert(event.process);
                let producer = batch.producer.map(|producer| producer.id);
                let open_transaction =
                    producer.and_then(|id| Some((id, self.open_transactions.get(&id)?)));
                let transaction_text = open_transaction.map(|(id, epoch)| {
                    format!(", as part of a transaction by producer {id} (epoch {epoch})")
                });
                self.transaction = open_transaction.map(|(id, _)| id);
                let transaction_text = transaction_text.unwrap_or_default();
                self.add(
                    event,
                    &format!(
                        "appends the record at offset {offset} in epoch {epoch}{transaction_text}",
                        epoch = epoch.0
                    ),
                );
            }
            LogFact::TransactionBegan { partition: log_partition, producer, epoch, first }
                if *log_partition == partition =>
            {
                self.open_transactions.insert(*producer, *epoch);
                // The record is the first in the transaction only if the leader has just appended
                // the record's batch.
                let is_first = is_holder && *first <= offset && self.is_just_appended(event);
                if is_first {
                    self.transaction = Some(*producer);
                    self.add(
                        event,
                        &format!(
                            "opens a transaction for producer {producer} (epoch {epoch}), \
                             starting with this record"
                        ),
                    );
                }
            }
            LogFact::TransactionEnded {
                partition: log_partition,
                producer,
                epoch,
                marker,
                is_committed,
                ..
            } if *log_partition == partition => {
                self.open_transactions.remove(producer);
                if is_holder && self.transaction == Some(*producer) {
                    self.transaction = None;
                    let (action, effect) = if *is_committed {
                        (
                            "commits",
                            "read_committed consumers can read the record once the marker is \
                             committed",
                        )
                    } else {
                        ("aborts", "read_committed consumers will skip the record")
                    };
                    let transaction =
                        format!("the record's transaction (producer {producer}, epoch {epoch})");
                    self.add(
                        event,
                        &format!(
                            "{action} {transaction} with a marker at offset {marker}, so {effect}"
                        ),
                    );
                }
            }
            LogFact::RecordsReplicated { partition: log_partition, from, batch }
                if *log_partition == partition && contains_record(batch, self.record) =>
            {
                self.replicas_with_record.insert(event.process);
                self.add(event, &format!("replicates the record from {from}"));
            }
            // The process may have written the record but crashed before it could emit the
            // corresponding event.
            LogFact::LogRecovered { recovery } if recovery.partition == partition => {
                if recovery.batches.iter().any(|batch| contains_record(batch, self.record)) {
                    self.replicas_with_record.insert(event.process);
                } else if is_holder {
                    self.remove(
                        event,
                        "restarts without the record, which retention or compaction had deleted",
                    );
                }
            }
            LogFact::SegmentCleaned { cleaned } if is_holder && cleaned.partition == partition => {
                let reason = match cleaned.dropped.iter().find(|(dropped, _)| *dropped == offset) {
                    Some((_, CleaningReason::Superseded)) => "a newer record has the same key",
                    Some((_, CleaningReason::Tombstone)) => {
                        "the tombstone is past its delete horizon"
                    }
                    Some((_, CleaningReason::Keyless)) => "the record has no key",
                    Some((_, CleaningReason::Aborted)) => "its transaction was aborted",
                    None => return,
                };
                self.remove(
                    event,
                    &format!("removes the record during compaction, because {reason}"),
                );
            }
            LogFact::SegmentDeleted { segment }
                if is_holder
                    && segment.partition == partition
                    && (segment.base.0..segment.end.0).contains(&offset.0) =>
            {
                self.remove(event, "deletes the record's segment because of the retention policy");
            }
            LogFact::LogStartAdvanced { partition: log_partition, new, .. }
                if is_holder && *log_partition == partition && *new > offset =>
            {
                self.remove(
                    event,
                    &format!("advances its log start offset to {new}, which is past the record"),
                );
            }
            _ => {}
        }
    }

    /// Returns whether the previous step appended the record.
    fn is_just_appended(&self, event: &Event) -> bool {
        self.entries.last().is_some_and(|last| last.step.0 + 1 == event.step.0)
    }

    fn remove(&mut self, event: &Event, action: &str) {
        self.replicas_with_record.remove(&event.process);
        let last = if self.replicas_with_record.is_empty() {
            ". No replica has the record anymore"
        } else {
            ""
        };
        self.add(event, &format!("{action}{last}"));
    }

    fn add(&mut self, event: &Event, text: &str) {
        let process = self.names.process(event.process);
        self.entries.push(HistoryEntry {
            step: event.step,
            text: one_line(format!("{process} {text}")).into_owned(),
        });
    }
}
