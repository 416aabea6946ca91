//! The life of one record: sent, appended, copied, committed, acknowledged, read, its offset committed, and removed.
//!
//! Invariant: a record is identified by its offset and its content. An offset that was truncated and written again has another
//! record, whose life is another one.
//!
//! Called by: the screen, `explain --follow`.

use tribunal_model::sorted::{SortedMap, SortedSet};

use tribunal_model::event::{
    BatchFacts, CleaningReason, ClientFact, Event, Fact, GroupFact, GroupId, LogFact, Names, ReplicaFact, WorldFact,
};
use tribunal_model::ids::{
    Digest, Incarnation, LeaderEpoch, Offset, ProcessId, ProducerEpoch, ProducerId, SendId, Step, TopicPartition,
};

/// A record that a leader has appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordId {
    pub partition: TopicPartition,
    pub offset: Offset,
    /// The epoch of the leader that appended it.
    pub epoch: LeaderEpoch,
    /// Of key and value.
    pub digest: Digest,
}

/// A step of a record's life, in one sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    pub step: Step,
    pub text: String,
}

/// Why a text names no record of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    #[error("this is not a record: write a partition and an offset, orders-0@1, or a key, key=E")]
    Form,
    #[error("no leader appended this record in this run")]
    Missing,
}

/// The records that a text names: `orders-0@4`, `orders-0@4/e1` for the one written in that epoch, or `key=E`. At least one, the oldest
/// first: an offset can be written again after a truncation, and a key can return.
pub fn find(events: &[Event], names: &Names, text: &str) -> Result<Vec<RecordId>, RecordError> {
    let found: Vec<RecordId> = if let Some(key) = text.strip_prefix("key=") {
        with_key(events, key.as_bytes())
    } else {
        let (partition, offset_and_epoch) = text.rsplit_once('@').ok_or(RecordError::Form)?;
        let (offset, epoch) =
            offset_and_epoch.split_once("/e").map_or((offset_and_epoch, None), |(offset, epoch)| (offset, Some(epoch)));
        let offset = Offset(offset.parse().map_err(|_| RecordError::Form)?);
        let epoch = epoch.map(str::parse).transpose().map_err(|_| RecordError::Form)?.map(LeaderEpoch);
        // By name: a topic that is deleted and created again has another id.
        let is_meant = |record: &RecordId| record.offset == offset && epoch.is_none_or(|epoch| record.epoch == epoch);
        let at_offset = appended(events).map(|(record, _)| record).filter(is_meant);
        at_offset.filter(|record| names.partition(record.partition) == partition).collect()
    };
    if found.is_empty() { Err(RecordError::Missing) } else { Ok(found) }
}

/// The records that were ever appended at an offset, the oldest first.
#[must_use]
pub fn at_offset(events: &[Event], partition: TopicPartition, offset: Offset) -> Vec<RecordId> {
    appended(events)
        .filter(|(record, _)| (record.partition, record.offset) == (partition, offset))
        .map(|(record, _)| record)
        .collect()
}

/// The records with this key, in the order in which they were appended.
#[must_use]
pub fn with_key(events: &[Event], key: &[u8]) -> Vec<RecordId> {
    appended(events).filter(|(_, known)| known.is_some_and(|known| known == key)).map(|(record, _)| record).collect()
}

fn appended(events: &[Event]) -> impl Iterator<Item = (RecordId, Option<&[u8]>)> {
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

/// The life of a record, in order. `events` are all events of the run.
#[must_use]
pub fn life(events: &[Event], record: RecordId, names: &Names) -> Vec<Moment> {
    let mut life = Life {
        record,
        names,
        holders: SortedSet::new(),
        committed_by: SortedMap::new(),
        is_committed: false,
        open: SortedMap::new(),
        transaction: None,
        lives: Lives::default(),
        moments: Vec::new(),
    };
    let send = send_of(events, record);
    for event in events {
        life.observe(event, send);
    }
    life.moments
}

/// A send. A producer that starts again counts anew, so its life is part of the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Sent {
    producer: ProcessId,
    life: Incarnation,
    send: SendId,
}

/// The present life of each process.
#[derive(Default)]
struct Lives(SortedMap<ProcessId, Incarnation>);

impl Lives {
    fn observe(&mut self, event: &Event) {
        if let Fact::World(WorldFact::ProcessStarted { incarnation }) = &event.fact {
            self.0.insert(event.process, *incarnation);
        }
    }

    fn sent(&self, event: &Event, send: SendId) -> Sent {
        Sent { producer: event.process, life: self.0.get(&event.process).copied().unwrap_or_default(), send }
    }
}

/// The send that the record comes from. Its acknowledgement names the offset; without one it is the last send of this content before
/// the record was appended.
fn send_of(events: &[Event], record: RecordId) -> Option<Sent> {
    let mut last = None;
    let mut is_appended = false;
    let mut lives = Lives::default();
    for event in events {
        lives.observe(event);
        match &event.fact {
            Fact::Client(ClientFact::SendInvoked { partition, send, record: sent, .. })
                if !is_appended && *partition == record.partition && sent.digest == record.digest =>
            {
                last = Some(lives.sent(event, *send));
            }
            Fact::Log(LogFact::RecordsAppended { partition, batch }) if *partition == record.partition => {
                is_appended |= has(batch, record);
            }
            Fact::Client(ClientFact::SendAcknowledged { partition, send, offset: Some(offset), digest, .. })
                if (*partition, *offset, *digest) == (record.partition, record.offset, record.digest) =>
            {
                return Some(lives.sent(event, *send));
            }
            _ => {}
        }
    }
    last
}

fn has(batch: &BatchFacts, record: RecordId) -> bool {
    batch.leader_epoch == record.epoch
        && batch.records.iter().any(|known| (known.offset, known.digest) == (record.offset, record.digest))
}

struct Life<'a> {
    record: RecordId,
    names: &'a Names,
    /// The servers whose log has it.
    holders: SortedSet<ProcessId>,
    /// The groups that have committed an offset after it.
    committed_by: SortedMap<GroupId, bool>,
    is_committed: bool,
    /// The producers with an open transaction in the partition, each with its epoch.
    open: SortedMap<ProducerId, ProducerEpoch>,
    /// The producer whose transaction has the record, until it ends.
    transaction: Option<ProducerId>,
    lives: Lives,
    moments: Vec<Moment>,
}

impl Life<'_> {
    fn observe(&mut self, event: &Event, send: Option<Sent>) {
        self.lives.observe(event);
        match &event.fact {
            Fact::Client(fact) => self.observe_client(event, fact, send),
            Fact::Log(fact) => self.observe_log(event, fact),
            // Only a leader that has the record: another one may commit another record at its offset.
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, old, new, .. })
                if *partition == self.record.partition
                    && self.holders.contains(&event.process)
                    && (old.0..new.0).contains(&self.record.offset.0)
                    && !self.is_committed =>
            {
                self.is_committed = true;
                let effect = if self.transaction.is_some() {
                    "the record is replicated, and consumers with read_committed wait for the end of its transaction"
                } else {
                    "the record is committed, and consumers may read it"
                };
                self.add(event, &format!("advances the high watermark to {new}: {effect}"));
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) if *partition == self.record.partition => {
                let is_after = *offset > self.record.offset;
                // A group can be rewound and pass the record again, which is shown again.
                if self.committed_by.insert(group.clone(), is_after) != Some(is_after) && is_after {
                    self.add(event, &format!("stores offset {offset} for group {group}: it continues after the record"));
                }
            }
            _ => {}
        }
    }

    fn observe_client(&mut self, event: &Event, fact: &ClientFact, of: Option<Sent>) {
        let RecordId { partition, offset, digest, .. } = self.record;
        let is_send = |send: SendId| of == Some(self.lives.sent(event, send));
        let name = self.names.partition(partition);
        let text = match fact {
            ClientFact::SendInvoked { send, record, acks, .. } if is_send(*send) => {
                let text = |bytes: &Option<bytes::Bytes>, none: &str| {
                    bytes
                        .as_ref()
                        .map_or_else(|| none.to_owned(), |bytes| format!("\"{}\"", String::from_utf8_lossy(bytes).escape_debug()))
                };
                let (key, value) = (text(&record.key, "none"), text(&record.value, "none (a tombstone)"));
                format!("sends it to {name} with {}: key {key}, value {value}", acks.text())
            }
            ClientFact::SendRetried { partition: of_batch, first, records, code } if *of_batch == partition => {
                // A retry repeats a whole batch, which its first send identifies.
                let Some(Sent { send, .. }) = of.filter(|of| *of == self.lives.sent(event, of.send)) else { return };
                if !(first.0..first.0.saturating_add(*records)).contains(&send.0) {
                    return;
                }
                format!("sends it again after {}", code.name())
            }
            ClientFact::SendAcknowledged { send, .. } if is_send(*send) => {
                "learns that it is stored: it is acknowledged".to_owned()
            }
            ClientFact::SendUnknown { send, code, .. } if is_send(*send) => {
                format!("gives up ({}) and cannot know whether it is stored", code.name())
            }
            ClientFact::SendFailed { send, code, .. } if is_send(*send) => format!("reports it as failed: {}", code.name()),
            ClientFact::PollReturned { poll }
                if poll.partition == partition
                    && poll.records.iter().any(|read| (read.offset, read.digest) == (offset, digest)) =>
            {
                "reads it".to_owned()
            }
            ClientFact::RecordProcessed { partition: of, offset: at, digest: read }
                if (*of, *at, *read) == (partition, offset, digest) =>
            {
                "has processed it".to_owned()
            }
            ClientFact::RecordGivenUp { partition: of, offset: at, digest: read }
                if (*of, *at, *read) == (partition, offset, digest) =>
            {
                "skips it: the write that it made of it was not acknowledged".to_owned()
            }
            _ => return,
        };
        self.add(event, &text);
    }

    fn observe_log(&mut self, event: &Event, fact: &LogFact) {
        let RecordId { partition, offset, epoch, .. } = self.record;
        let is_holder = self.holders.contains(&event.process);
        match fact {
            LogFact::RecordsAppended { partition: of, batch } if *of == partition && has(batch, self.record) => {
                self.holders.insert(event.process);
                let producer = batch.producer.map(|producer| producer.id);
                let open = producer.and_then(|id| Some((id, self.open.get(&id)?)));
                let of_transaction = open.map(|(id, epoch)| format!(", in the transaction of producer {id} (epoch {epoch})"));
                self.transaction = open.map(|(id, _)| id);
                let of_transaction = of_transaction.unwrap_or_default();
                self.add(event, &format!("appends it at offset {offset}, in epoch {epoch}{of_transaction}"));
            }
            LogFact::TransactionBegan { partition: of, producer, epoch, first } if *of == partition => {
                self.open.insert(*producer, *epoch);
                // The batch with the record was the last that this leader has appended.
                let is_first = is_holder && *first <= offset && self.is_just_appended(event);
                if is_first {
                    self.transaction = Some(*producer);
                    self.add(event, &format!("begins the transaction of producer {producer} (epoch {epoch}) with it"));
                }
            }
            LogFact::TransactionEnded { partition: of, producer, epoch, marker, is_committed, .. } if *of == partition => {
                self.open.remove(producer);
                if is_holder && self.transaction == Some(*producer) {
                    self.transaction = None;
                    let (how, effect) = if *is_committed {
                        ("commits", "consumers with read_committed get it once the marker is committed")
                    } else {
                        ("aborts", "consumers with read_committed skip it")
                    };
                    let transaction = format!("its transaction (producer {producer}, epoch {epoch})");
                    self.add(event, &format!("{how} {transaction} with the marker at {marker}: {effect}"));
                }
            }
            LogFact::RecordsReplicated { partition: of, from, batch } if *of == partition && has(batch, self.record) => {
                self.holders.insert(event.process);
                self.add(event, &format!("copies it from {from}"));
            }
            LogFact::LogRecovered { recovery } if recovery.partition == partition => {
                match (is_holder, recovery.batches.iter().any(|batch| has(batch, self.record))) {
                    (true, false) => self.remove(event, "restarts without it: it was not on the disk"),
                    // Written, and lost from view with a process that died before it could say so.
                    (false, true) => drop(self.holders.insert(event.process)),
                    (true, true) | (false, false) => {}
                }
            }
            LogFact::LogTruncated { partition: of, to, .. } if is_holder && *of == partition && *to <= offset => {
                self.remove(event, &format!("truncates its log to {to}, which removes it"));
            }
            LogFact::SegmentCleaned { cleaned } if is_holder && cleaned.partition == partition => {
                let why = match cleaned.dropped.iter().find(|(dropped, _)| *dropped == offset) {
                    Some((_, CleaningReason::Superseded)) => "a newer record has its key",
                    Some((_, CleaningReason::Tombstone)) => "the time for its tombstone is over",
                    Some((_, CleaningReason::Keyless)) => "it has no key",
                    Some((_, CleaningReason::Aborted)) => "its transaction was aborted",
                    None => return,
                };
                self.remove(event, &format!("compacts it away: {why}"));
            }
            LogFact::SegmentDeleted { segment }
                if is_holder && segment.partition == partition && (segment.base.0..segment.end.0).contains(&offset.0) =>
            {
                self.remove(event, "deletes its segment: retention is over");
            }
            LogFact::LogStartAdvanced { partition: of, new, .. } if is_holder && *of == partition && *new > offset => {
                self.remove(event, &format!("moves its log start offset to {new}, after it"));
            }
            LogFact::LogDeleted { partition: of } if is_holder && *of == partition => self.remove(event, "deletes the whole log"),
            _ => {}
        }
    }

    /// Whether the step before appended the record.
    fn is_just_appended(&self, event: &Event) -> bool {
        self.moments.last().is_some_and(|last| last.step.0 + 1 == event.step.0)
    }

    fn remove(&mut self, event: &Event, how: &str) {
        self.holders.remove(&event.process);
        let last = if self.holders.is_empty() { ". No replica has it any more" } else { "" };
        self.add(event, &format!("{how}{last}"));
    }

    fn add(&mut self, event: &Event, text: &str) {
        let process = self.names.process(event.process);
        self.moments.push(Moment { step: event.step, text: format!("{process} {text}") });
    }
}
