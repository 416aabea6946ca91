//! Collects the history of every record in a run and chooses the record that an animation follows.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal::event::{ClientFact, Event, Fact, FaultFact, GroupId, LogFact, TruncationReason};
use tribunal::ids::{Digest, Offset, ProcessId, ProducerId, SendId, TopicPartition};
use tribunal::time::{Duration, Instant};
use tribunal::trace::narration::caption::Deletion;

/// The delay at which a slow acknowledgment or a slow consumer becomes worth showing.
pub(super) const LONG: Duration = Duration::from_millis(250);

/// Events identify a record by a digest of its key and value, so records with the same key and value count as one record.
pub(super) type RecordKey = (TopicPartition, Digest);

#[derive(Clone, Debug)]
pub(super) struct RecordLife {
    pub(super) id: RecordKey,
    pub(super) producer: ProcessId,
    pub(super) send: SendId,
    pub(super) key: Option<Bytes>,
    pub(super) sent: Instant,
    /// The number of times that an application sent this key and value.
    pub(super) sends: usize,
    answered: Option<Instant>,
    is_refused: bool,
    /// One entry for each time that a leader appended this record, in order. Each entry includes the offset and the ID of the
    /// idempotent producer.
    pub(super) stored: Vec<(ProcessId, Offset, Option<ProducerId>)>,
    /// The logs that contain the record at the end of the run, or that contained it until it was deleted intentionally.
    holders: BTreeSet<(ProcessId, Offset)>,
    is_expired: bool,
    pub(super) readers: Vec<ProcessId>,
    /// The consumer that processed the record and the time at which it did so, with one entry for each time the record was
    /// processed.
    handled: Vec<(ProcessId, Instant)>,
}

#[derive(Clone, Copy, Debug)]
struct SurveyedTransaction {
    partition: TopicPartition,
    producer: ProducerId,
    first: Offset,
    /// The offset of the transaction marker, and whether the marker is a commit marker.
    end: Option<(Offset, bool)>,
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// The history of each record, in the order in which the records were sent.
    pub(super) lives: Vec<RecordLife>,
    index: BTreeMap<RecordKey, usize>,
    /// The contents of each replica's log, as indexes into `lives`.
    logs: BTreeMap<(ProcessId, TopicPartition), BTreeMap<Offset, usize>>,
    transactions: Vec<SurveyedTransaction>,
    pub(super) groups: BTreeMap<ProcessId, GroupId>,
    /// The consumers that report when they have processed a record.
    pub(super) workers: BTreeSet<ProcessId>,
    committed: BTreeMap<(GroupId, TopicPartition), Offset>,
    /// The (partition, consumer) pairs in which the consumer polls the partition, ordered by the time of the first poll.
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

    pub(super) fn life(&self, id: RecordKey) -> Option<&RecordLife> {
        self.lives.get(*self.index.get(&id)?)
    }

    fn change(&mut self, id: RecordKey, change: impl FnOnce(&mut RecordLife)) {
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
                    self.lives.push(RecordLife::new(id, event, *send, record.key.clone()));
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
                self.transactions.push(SurveyedTransaction {
                    partition: *partition,
                    producer: *producer,
                    first: *first,
                    end: None,
                });
            }
            LogFact::TransactionEnded { partition, producer, first: Some(first), marker, is_committed, .. } => {
                let is_it = |open: &&mut SurveyedTransaction| {
                    (open.partition, open.producer, open.first) == (*partition, *producer, *first)
                };
                if let Some(open) = self.transactions.iter_mut().rev().find(is_it) {
                    open.end = Some((*marker, *is_committed));
                }
            }
            _ => {
                let Some(removal) = LogRemoval::of(fact) else { return };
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

    fn transaction_at(&self, life: &RecordLife, offset: Offset) -> Option<&SurveyedTransaction> {
        let producer = life.stored.iter().find(|(_, at, _)| *at == offset)?.2?;
        self.transactions.iter().rfind(|transaction| {
            (transaction.partition, transaction.producer) == (life.id.0, producer)
                && transaction.first <= offset
                && transaction.end.is_none_or(|(marker, _)| offset < marker)
        })
    }

    /// Returns `None` if the record at `offset` is not part of a transaction. For a transactional record, returns
    /// `Some(Some(true))` if the transaction commits, `Some(Some(false))` if it aborts and `Some(None)` if it never ends.
    pub(super) fn transaction(&self, life: &RecordLife, offset: Offset) -> Option<Option<bool>> {
        self.transaction_at(life, offset).map(|transaction| transaction.end.map(|(_, is_committed)| is_committed))
    }

    /// Returns the offset of the marker that ends a record's transaction.
    pub(super) fn marker(&self, life: &RecordLife, offset: Offset) -> Option<Offset> {
        Some(self.transaction_at(life, offset)?.end?.0)
    }

    pub(super) fn is_aborted(&self, life: &RecordLife) -> bool {
        !life.stored.is_empty() && life.stored.iter().all(|(_, offset, _)| self.transaction(life, *offset) == Some(Some(false)))
    }

    /// Returns the members of `reader`'s consumer group that processed a record. A member is listed more than once if it processed
    /// the record more than once.
    pub(super) fn handlers(&self, life: &RecordLife, reader: ProcessId) -> Vec<ProcessId> {
        let group = self.groups.get(&reader);
        let is_fellow = |other: &ProcessId| *other == reader || (group.is_some() && self.groups.get(other) == group);
        life.handled.iter().map(|(by, _)| *by).filter(is_fellow).collect()
    }

    /// Returns whether a record was skipped: a consumer read it, but the group committed a later offset without processing it.
    pub(super) fn is_skipped(&self, life: &RecordLife, reader: ProcessId) -> bool {
        let committed = self.groups.get(&reader).and_then(|group| self.committed.get(&(group.clone(), life.id.0)));
        let is_passed = committed.is_some_and(|committed| life.stored.iter().all(|(_, offset, _)| offset < committed));
        is_passed && self.workers.contains(&reader) && life.readers.contains(&reader) && self.handlers(life, reader).is_empty()
    }

    pub(super) fn is_repeated(&self, life: &RecordLife, reader: ProcessId) -> bool {
        life.sends == 1 && self.handlers(life, reader).len() > 1
    }

    /// Returns the most notable record, in this order of preference:
    ///
    /// 1. the first record with the most serious kind of problem;
    /// 2. the record with the longest delay;
    /// 3. the record sent just after the first fault, or the last record if none is sent after that fault;
    /// 4. the second record of a partition, so that the first record can show the normal case.
    pub(super) fn notable(&self, is_wanted: impl Fn(TopicPartition) -> bool) -> Option<&RecordLife> {
        let lives = || self.lives.iter().filter(|life| is_wanted(life.id.0));
        let kinds: [&dyn Fn(&RecordLife) -> bool; 7] = [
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

impl RecordLife {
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

    /// Returns the time from the send until the record is acknowledged or first processed, whichever is later.
    fn wait(&self) -> Duration {
        self.answered.max(self.handled.first().map(|(_, at)| *at)).map_or(Duration::ZERO, |at| at.since(self.sent))
    }
}

/// The removal of records from a log.
pub(super) struct LogRemoval {
    pub(super) partition: TopicPartition,
    pub(super) how: Removed,
}

pub(super) enum Removed {
    /// The log is truncated to this offset.
    Truncated(Offset, TruncationReason),
    /// The records from this offset onward are lost because all or part of the disk is lost.
    Destroyed(Offset),
    /// The log start offset advances to this offset.
    Expired(Offset),
    Compacted(Vec<Offset>),
    /// The whole log is deleted because the topic was deleted or the replica was reassigned to another broker.
    Dropped,
}

impl LogRemoval {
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

    /// Returns whether the topic's configuration or an operator requested the removal, in which case it is not data loss.
    pub(super) fn is_intended(&self) -> bool {
        self.deletion().is_some()
    }

    /// Returns the reason for an intended removal, or `None` for a truncation or a disk failure.
    pub(super) fn deletion(&self) -> Option<Deletion> {
        match self.how {
            Removed::Expired(_) => Some(Deletion::Retention),
            Removed::Compacted(_) => Some(Deletion::Compaction),
            Removed::Dropped => Some(Deletion::WholeLog),
            Removed::Truncated(..) | Removed::Destroyed(_) => None,
        }
    }

    /// Removes the affected records from `log` and returns them.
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
