//! What became of every record of a run, and so which of them a picture follows.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal::event::{ClientFact, Event, Fact, FaultFact, GroupId, LogFact, TruncationReason};
use tribunal::ids::{Digest, Offset, ProcessId, ProducerId, SendId, TopicPartition};
use tribunal::time::{Duration, Instant};

/// A record that waits longer, for its answer or its reader, is worth a picture.
pub(super) const LONG: Duration = Duration::from_millis(250);

/// Events name a record by its key and value, so records that are equal in both are one here.
pub(super) type RecordKey = (TopicPartition, Digest);

#[derive(Clone, Debug)]
pub(super) struct Life {
    pub(super) id: RecordKey,
    pub(super) producer: ProcessId,
    pub(super) send: SendId,
    pub(super) key: Option<Bytes>,
    pub(super) sent: Instant,
    /// How often an application has sent this key and value.
    pub(super) sends: usize,
    answered: Option<Instant>,
    is_refused: bool,
    /// Where leaders have put it, in that order, and the idempotent producer that it came from.
    pub(super) stored: Vec<(ProcessId, Offset, Option<ProducerId>)>,
    /// The logs that have it at the end, or had it until retention or the cleaner took it.
    holders: BTreeSet<(ProcessId, Offset)>,
    is_expired: bool,
    pub(super) readers: Vec<ProcessId>,
    /// Who has processed it, and when.
    handled: Vec<(ProcessId, Instant)>,
}

#[derive(Clone, Copy, Debug)]
struct Transaction {
    partition: TopicPartition,
    producer: ProducerId,
    first: Offset,
    /// Its marker, and whether that commits it.
    end: Option<(Offset, bool)>,
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// In the order in which they were sent.
    pub(super) lives: Vec<Life>,
    index: BTreeMap<RecordKey, usize>,
    /// The records in each log.
    logs: BTreeMap<(ProcessId, TopicPartition), BTreeMap<Offset, usize>>,
    transactions: Vec<Transaction>,
    pub(super) groups: BTreeMap<ProcessId, GroupId>,
    /// The consumers that report when they have processed a record.
    pub(super) workers: BTreeSet<ProcessId>,
    committed: BTreeMap<(GroupId, TopicPartition), Offset>,
    /// Who polls which partition, in the order of their first polls.
    pub(super) polls: Vec<(TopicPartition, ProcessId)>,
    first_fault: Option<Instant>,
}

impl Survey {
    pub(super) fn of(events: &[Event]) -> Self {
        let mut survey = Self::default();
        for event in events {
            match &event.fact {
                Fact::Client(fact) => survey.read_client(event, fact),
                Fact::Log(fact) => survey.read_log(event.process, fact),
                Fact::Fault(FaultFact::FaultStruck { .. }) if !survey.lives.is_empty() => {
                    survey.first_fault.get_or_insert(event.at);
                }
                _ => {}
            }
        }
        survey
    }

    pub(super) fn life(&self, id: RecordKey) -> Option<&Life> {
        self.lives.get(*self.index.get(&id)?)
    }

    fn change(&mut self, id: RecordKey, change: impl FnOnce(&mut Life)) {
        if let Some(life) = self.index.get(&id).and_then(|index| self.lives.get_mut(*index)) {
            change(life);
        }
    }

    fn read_client(&mut self, event: &Event, fact: &ClientFact) {
        let (client, at) = (event.process, event.at);
        match fact {
            ClientFact::SendInvoked { partition, send, record, .. } => {
                let id = (*partition, record.digest);
                if !self.index.contains_key(&id) {
                    self.index.insert(id, self.lives.len());
                    self.lives.push(Life::new(id, event, *send, record.key.clone()));
                }
                self.change(id, |life| life.sends += 1);
            }
            ClientFact::SendAcknowledged { partition, digest, .. } => {
                self.change((*partition, *digest), |life| life.answered = life.answered.or(Some(at)));
            }
            ClientFact::SendFailed { partition, digest, .. } => self.change((*partition, *digest), |life| life.is_refused = true),
            ClientFact::PollReturned { poll } => {
                if !self.polls.contains(&(poll.partition, client)) {
                    self.polls.push((poll.partition, client));
                }
                for id in poll.records.iter().map(|record| (poll.partition, record.digest)) {
                    self.change(id, |life| life.readers.push(client));
                }
            }
            ClientFact::RecordProcessed { partition, digest, .. } => {
                self.workers.insert(client);
                self.change((*partition, *digest), |life| life.handled.push((client, at)));
            }
            ClientFact::Subscribed { group, .. } => {
                self.groups.insert(client, group.clone());
            }
            ClientFact::CommitAnswered { commit, code: None } => {
                self.committed
                    .extend(commit.offsets.iter().map(|(partition, offset)| ((commit.group.clone(), *partition), *offset)));
            }
            _ => {}
        }
    }

    fn read_log(&mut self, broker: ProcessId, fact: &LogFact) {
        match fact {
            LogFact::RecordsAppended { partition, batch } | LogFact::RecordsReplicated { partition, batch, .. } => {
                for record in &batch.records {
                    let id = (*partition, record.digest);
                    let Some(index) = self.index.get(&id) else { continue };
                    self.logs.entry((broker, *partition)).or_default().insert(record.offset, *index);
                    self.change(id, |life| {
                        life.holders.insert((broker, record.offset));
                        if matches!(fact, LogFact::RecordsAppended { .. }) {
                            life.stored.push((broker, record.offset, batch.producer.map(|producer| producer.id)));
                        }
                    });
                }
            }
            LogFact::TransactionBegan { partition, producer, first, .. } => {
                self.transactions.push(Transaction { partition: *partition, producer: *producer, first: *first, end: None });
            }
            LogFact::TransactionEnded { partition, producer, first: Some(first), marker, is_committed, .. } => {
                let is_it =
                    |open: &&mut Transaction| (open.partition, open.producer, open.first) == (*partition, *producer, *first);
                if let Some(open) = self.transactions.iter_mut().rev().find(is_it) {
                    open.end = Some((*marker, *is_committed));
                }
            }
            _ => {
                let Some(removal) = Removal::of(fact) else { return };
                let Some(log) = self.logs.get_mut(&(broker, removal.partition)) else { return };
                for (offset, index) in removal.take(log) {
                    let Some(life) = self.lives.get_mut(index) else { continue };
                    if removal.is_intended() {
                        life.is_expired = true;
                    } else {
                        life.holders.remove(&(broker, offset));
                    }
                }
            }
        }
    }

    fn transaction_at(&self, life: &Life, offset: Offset) -> Option<&Transaction> {
        let producer = life.stored.iter().find(|(_, at, _)| *at == offset)?.2?;
        self.transactions.iter().rfind(|transaction| {
            (transaction.partition, transaction.producer) == (life.id.0, producer)
                && transaction.first <= offset
                && transaction.end.is_none_or(|(marker, _)| offset < marker)
        })
    }

    /// `None`: the record at this offset is in no transaction. Else whether that is committed, if it ends.
    pub(super) fn transaction(&self, life: &Life, offset: Offset) -> Option<Option<bool>> {
        self.transaction_at(life, offset).map(|transaction| transaction.end.map(|(_, is_committed)| is_committed))
    }

    /// The offset of the marker that ends the transaction of a record.
    pub(super) fn marker(&self, life: &Life, offset: Offset) -> Option<Offset> {
        Some(self.transaction_at(life, offset)?.end?.0)
    }

    pub(super) fn is_aborted(&self, life: &Life) -> bool {
        !life.stored.is_empty() && life.stored.iter().all(|(_, offset, _)| self.transaction(life, *offset) == Some(Some(false)))
    }

    /// Those who have processed a record in the group of a reader, once for each time.
    pub(super) fn handlers(&self, life: &Life, reader: ProcessId) -> Vec<ProcessId> {
        let group = self.groups.get(&reader);
        let is_fellow = |other: &ProcessId| *other == reader || (group.is_some() && self.groups.get(other) == group);
        life.handled.iter().map(|(by, _)| *by).filter(is_fellow).collect()
    }

    /// Whether a reader has got a record, and its group has committed past it without the work.
    pub(super) fn is_skipped(&self, life: &Life, reader: ProcessId) -> bool {
        let committed = self.groups.get(&reader).and_then(|group| self.committed.get(&(group.clone(), life.id.0)));
        let is_passed = committed.is_some_and(|committed| life.stored.iter().all(|(_, offset, _)| offset < committed));
        is_passed && self.workers.contains(&reader) && life.readers.contains(&reader) && self.handlers(life, reader).is_empty()
    }

    pub(super) fn is_repeated(&self, life: &Life, reader: ProcessId) -> bool {
        life.sends == 1 && self.handlers(life, reader).len() > 1
    }

    /// The record with most to tell: the first of the gravest kind, else the one that waits longest, else the one next to the first
    /// fault, else the second, so that the first can show what is usual.
    pub(super) fn notable(&self, is_wanted: impl Fn(TopicPartition) -> bool) -> Option<&Life> {
        let lives = || self.lives.iter().filter(|life| is_wanted(life.id.0));
        let kinds: [&dyn Fn(&Life) -> bool; 7] = [
            &|life| life.answered.is_some() && life.holders.is_empty(),
            &|life| self.is_aborted(life),
            &|life| life.readers.iter().any(|reader| self.is_skipped(life, *reader)),
            &|life| life.sends == 1 && life.holders.iter().map(|(_, offset)| offset).collect::<BTreeSet<_>>().len() > 1,
            &|life| life.readers.iter().any(|reader| self.is_repeated(life, *reader)),
            &|life| life.is_refused,
            &|life| life.is_expired,
        ];
        let grave = kinds.iter().find_map(|is_of_kind| lives().find(|life| is_of_kind(life)));
        let slowest = || lives().max_by_key(|life| life.wait()).filter(|life| life.wait() >= LONG);
        let after_fault =
            || self.first_fault.and_then(|fault| lives().find(|life| life.sent > fault).or_else(|| lives().next_back()));
        let second = || lives().filter(|life| lives().next().is_some_and(|first| first.id.0 == life.id.0)).take(2).last();
        grave.or_else(slowest).or_else(after_fault).or_else(second)
    }
}

impl Life {
    fn new(id: RecordKey, event: &Event, send: SendId, key: Option<Bytes>) -> Self {
        Self {
            id,
            producer: event.process,
            send,
            key,
            sent: event.at,
            sends: 0,
            answered: None,
            is_refused: false,
            stored: Vec::new(),
            holders: BTreeSet::new(),
            is_expired: false,
            readers: Vec::new(),
            handled: Vec::new(),
        }
    }

    /// From its send until it is answered, and processed if anybody does so.
    fn wait(&self) -> Duration {
        self.answered.max(self.handled.first().map(|(_, at)| *at)).map_or(Duration::ZERO, |at| at.since(self.sent))
    }
}

/// Records leave a log.
pub(super) struct Removal {
    pub(super) partition: TopicPartition,
    pub(super) how: Removed,
}

pub(super) enum Removed {
    /// From this offset on.
    Truncated(Offset, TruncationReason),
    /// From this offset on, with the disk or a part of it.
    Destroyed(Offset),
    /// Below this offset.
    Expired(Offset),
    Compacted(Vec<Offset>),
    /// The whole log: its topic is deleted, or the partition has moved to another broker.
    Dropped,
}

impl Removal {
    pub(super) fn of(fact: &LogFact) -> Option<Self> {
        let (partition, how) = match fact {
            LogFact::LogTruncated { partition, to, why, .. } => (*partition, Removed::Truncated(*to, *why)),
            LogFact::LogRecovered { recovery } => (recovery.partition, Removed::Destroyed(recovery.end)),
            LogFact::LogCreated { partition } => (*partition, Removed::Destroyed(Offset(0))),
            LogFact::LogDeleted { partition } => (*partition, Removed::Dropped),
            LogFact::LogStartAdvanced { partition, new, .. } => (*partition, Removed::Expired(*new)),
            LogFact::SegmentCleaned { cleaned } => {
                (cleaned.partition, Removed::Compacted(cleaned.dropped.iter().map(|(offset, _)| *offset).collect()))
            }
            _ => return None,
        };
        Some(Self { partition, how })
    }

    /// Whether the settings of the topic or an operator ask for it: then nothing is lost.
    pub(super) fn is_intended(&self) -> bool {
        matches!(self.how, Removed::Expired(_) | Removed::Compacted(_) | Removed::Dropped)
    }

    /// Takes the records out of a log.
    pub(super) fn take(&self, log: &mut BTreeMap<Offset, usize>) -> BTreeMap<Offset, usize> {
        match &self.how {
            Removed::Truncated(from, _) | Removed::Destroyed(from) => log.split_off(from),
            Removed::Dropped => std::mem::take(log),
            Removed::Expired(below) => {
                let kept = log.split_off(below);
                std::mem::replace(log, kept)
            }
            Removed::Compacted(offsets) => offsets.iter().filter_map(|offset| log.remove_entry(offset)).collect(),
        }
    }
}
