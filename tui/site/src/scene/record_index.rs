//! Collects the history of every record in a run and chooses the record that an animation follows.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal::event::{ClientFact, Event, Fact, FaultFact, GroupId, LogFact, TruncationReason};
use tribunal::ids::{Digest, Offset, ProcessId, ProducerId, SendId, TopicPartition};
use tribunal::time::{Duration, Instant};
use tribunal::trace::narration::caption::Deletion;

/// The delay at which a slow acknowledgment or a slow consumer becomes worth showing.
pub(super) const NOTABLE_DELAY: Duration = Duration::from_millis(250);

/// Events identify a record by a digest of its key and value, so records with the same key and value count as one record.
pub(super) type RecordKey = (TopicPartition, Digest);

#[derive(Clone, Debug)]
pub(super) struct RecordHistory {
    pub(super) id: RecordKey,
    pub(super) producer: ProcessId,
    pub(super) send: SendId,
    pub(super) key: Option<Bytes>,
    pub(super) sent: Instant,
    /// The number of times that an application sent this key and value.
    pub(super) sends: usize,
    acknowledged: Option<Instant>,
    is_rejected: bool,
    /// One entry for each time that a leader appended this record, in order. Each entry includes the offset and the ID of the
    /// idempotent producer.
    pub(super) stored: Vec<(ProcessId, Offset, Option<ProducerId>)>,
    /// The logs that contain the record at the end of the run, or that contained it until it was deleted intentionally.
    holders: BTreeSet<(ProcessId, Offset)>,
    is_expired: bool,
    pub(super) consumers: Vec<ProcessId>,
    /// The consumer that processed the record and the time at which it did so, with one entry for each time the record was
    /// processed.
    processed: Vec<(ProcessId, Instant)>,
}

#[derive(Clone, Copy, Debug)]
struct IndexedTransaction {
    partition: TopicPartition,
    producer: ProducerId,
    first: Offset,
    /// The offset of the transaction marker, and whether the marker is a commit marker.
    end: Option<(Offset, bool)>,
}

#[derive(Debug, Default)]
pub(super) struct RecordIndex {
    /// The history of each record, in the order in which the records were sent.
    pub(super) histories: Vec<RecordHistory>,
    index: BTreeMap<RecordKey, usize>,
    /// The contents of each replica's log, as indexes into `histories`.
    logs: BTreeMap<(ProcessId, TopicPartition), BTreeMap<Offset, usize>>,
    transactions: Vec<IndexedTransaction>,
    pub(super) groups: BTreeMap<ProcessId, GroupId>,
    /// The consumers that report when they have processed a record.
    pub(super) processing_consumers: BTreeSet<ProcessId>,
    committed: BTreeMap<(GroupId, TopicPartition), Offset>,
    /// The (partition, consumer) pairs in which the consumer polls the partition, ordered by the time of the first poll.
    pub(super) polls: Vec<(TopicPartition, ProcessId)>,
    first_fault: Option<Instant>,
}

impl RecordIndex {
    pub(super) fn from_events(events: &[Event]) -> Self {
        let mut record_index = Self::default();
        for event in events {
            match &event.fact {
                Fact::Client(fact) => record_index.observe_client(event, fact),
                Fact::Log(fact) => record_index.observe_log(event.process, fact),
                Fact::Fault(FaultFact::FaultStruck { .. }) if !record_index.histories.is_empty() => {
                    record_index.first_fault.get_or_insert(event.at);
                }
                _ => {}
            }
        }
        record_index
    }

    pub(super) fn history(&self, id: RecordKey) -> Option<&RecordHistory> {
        self.histories.get(*self.index.get(&id)?)
    }

    fn change(&mut self, id: RecordKey, change: impl FnOnce(&mut RecordHistory)) {
        if let Some(history) = self.index.get(&id).and_then(|index| self.histories.get_mut(*index)) {
            change(history);
        }
    }

    fn observe_client(&mut self, event: &Event, fact: &ClientFact) {
        let (client, at) = (event.process, event.at);
        match fact {
            ClientFact::SendInvoked { partition, send, record, .. } => {
                let id = (*partition, record.digest);
                if !self.index.contains_key(&id) {
                    self.index.insert(id, self.histories.len());
                    self.histories.push(RecordHistory::new(id, event, *send, record.key.clone()));
                }
                self.change(id, |history| history.sends += 1);
            }
            ClientFact::SendAcknowledged { partition, digest, .. } => {
                self.change((*partition, *digest), |history| history.acknowledged = history.acknowledged.or(Some(at)));
            }
            ClientFact::SendFailed { partition, digest, .. } => {
                self.change((*partition, *digest), |history| history.is_rejected = true);
            }
            ClientFact::PollReturned { poll } => {
                if !self.polls.contains(&(poll.partition, client)) {
                    self.polls.push((poll.partition, client));
                }
                for id in poll.records.iter().map(|record| (poll.partition, record.digest)) {
                    self.change(id, |history| history.consumers.push(client));
                }
            }
            ClientFact::RecordProcessed { partition, digest, .. } => {
                self.processing_consumers.insert(client);
                self.change((*partition, *digest), |history| history.processed.push((client, at)));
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

    fn observe_log(&mut self, broker: ProcessId, fact: &LogFact) {
        match fact {
            LogFact::RecordsAppended { partition, batch } | LogFact::RecordsReplicated { partition, batch, .. } => {
                for record in &batch.records {
                    let id = (*partition, record.digest);
                    let Some(index) = self.index.get(&id) else { continue };
                    self.logs.entry((broker, *partition)).or_default().insert(record.offset, *index);
                    self.change(id, |history| {
                        history.holders.insert((broker, record.offset));
                        if matches!(fact, LogFact::RecordsAppended { .. }) {
                            history.stored.push((broker, record.offset, batch.producer.map(|producer| producer.id)));
                        }
                    });
                }
            }
            LogFact::TransactionBegan { partition, producer, first, .. } => {
                self.transactions.push(IndexedTransaction { partition: *partition, producer: *producer, first: *first, end: None });
            }
            LogFact::TransactionEnded { partition, producer, first: Some(first), marker, is_committed, .. } => {
                let is_match =
                    |open: &&mut IndexedTransaction| (open.partition, open.producer, open.first) == (*partition, *producer, *first);
                if let Some(open) = self.transactions.iter_mut().rev().find(is_match) {
                    open.end = Some((*marker, *is_committed));
                }
            }
            _ => {
                let Some(removal) = LogRemoval::from_fact(fact) else { return };
                let Some(log) = self.logs.get_mut(&(broker, removal.partition)) else { return };
                for (offset, index) in removal.take(log) {
                    let Some(history) = self.histories.get_mut(index) else { continue };
                    if removal.is_intended() {
                        history.is_expired = true;
                    } else {
                        history.holders.remove(&(broker, offset));
                    }
                }
            }
        }
    }

    fn transaction_at(&self, history: &RecordHistory, offset: Offset) -> Option<&IndexedTransaction> {
        let producer = history.stored.iter().find(|(_, at, _)| *at == offset)?.2?;
        self.transactions.iter().rfind(|transaction| {
            (transaction.partition, transaction.producer) == (history.id.0, producer)
                && transaction.first <= offset
                && transaction.end.is_none_or(|(marker, _)| offset < marker)
        })
    }

    /// Returns `None` if the record at `offset` is not part of a transaction. For a transactional record, returns
    /// `Some(Some(true))` if the transaction commits, `Some(Some(false))` if it aborts and `Some(None)` if it never ends.
    pub(super) fn transaction(&self, history: &RecordHistory, offset: Offset) -> Option<Option<bool>> {
        self.transaction_at(history, offset).map(|transaction| transaction.end.map(|(_, is_committed)| is_committed))
    }

    /// Returns the offset of the marker that ends a record's transaction.
    pub(super) fn marker(&self, history: &RecordHistory, offset: Offset) -> Option<Offset> {
        Some(self.transaction_at(history, offset)?.end?.0)
    }

    pub(super) fn is_aborted(&self, history: &RecordHistory) -> bool {
        !history.stored.is_empty()
            && history.stored.iter().all(|(_, offset, _)| self.transaction(history, *offset) == Some(Some(false)))
    }

    /// Returns the members of `consumer`'s consumer group that processed a record. A member is listed more than once if it processed
    /// the record more than once.
    pub(super) fn processors(&self, history: &RecordHistory, consumer: ProcessId) -> Vec<ProcessId> {
        let group = self.groups.get(&consumer);
        let is_same_group = |other: &ProcessId| *other == consumer || (group.is_some() && self.groups.get(other) == group);
        history.processed.iter().map(|(by, _)| *by).filter(is_same_group).collect()
    }

    /// Returns whether a record was skipped: a consumer read it, but the group committed a later offset without processing it.
    pub(super) fn is_skipped(&self, history: &RecordHistory, consumer: ProcessId) -> bool {
        let committed = self.groups.get(&consumer).and_then(|group| self.committed.get(&(group.clone(), history.id.0)));
        let is_passed = committed.is_some_and(|committed| history.stored.iter().all(|(_, offset, _)| offset < committed));
        is_passed
            && self.processing_consumers.contains(&consumer)
            && history.consumers.contains(&consumer)
            && self.processors(history, consumer).is_empty()
    }

    pub(super) fn is_reprocessed(&self, history: &RecordHistory, consumer: ProcessId) -> bool {
        history.sends == 1 && self.processors(history, consumer).len() > 1
    }

    /// Returns the most notable record, in this order of preference:
    ///
    /// 1. the first record with the most serious kind of problem;
    /// 2. the record with the longest delay;
    /// 3. the record sent just after the first fault, or the last record if none is sent after that fault;
    /// 4. the second record of a partition, so that the first record can show the normal case.
    pub(super) fn most_notable(&self, filter: impl Fn(TopicPartition) -> bool) -> Option<&RecordHistory> {
        let histories = || self.histories.iter().filter(|history| filter(history.id.0));
        let kinds: [&dyn Fn(&RecordHistory) -> bool; 7] = [
            &|history| history.acknowledged.is_some() && history.holders.is_empty(),
            &|history| self.is_aborted(history),
            &|history| history.consumers.iter().any(|consumer| self.is_skipped(history, *consumer)),
            &|history| history.sends == 1 && history.holders.iter().map(|(_, offset)| offset).collect::<BTreeSet<_>>().len() > 1,
            &|history| history.consumers.iter().any(|consumer| self.is_reprocessed(history, *consumer)),
            &|history| history.is_rejected,
            &|history| history.is_expired,
        ];
        let most_severe = kinds.iter().find_map(|is_of_kind| histories().find(|history| is_of_kind(history)));
        let slowest = || histories().max_by_key(|history| history.wait()).filter(|history| history.wait() >= NOTABLE_DELAY);
        let after_fault = || {
            self.first_fault.and_then(|fault| histories().find(|history| history.sent > fault).or_else(|| histories().next_back()))
        };
        let second =
            || histories().filter(|history| histories().next().is_some_and(|first| first.id.0 == history.id.0)).take(2).last();
        most_severe.or_else(slowest).or_else(after_fault).or_else(second)
    }
}

impl RecordHistory {
    fn new(id: RecordKey, event: &Event, send: SendId, key: Option<Bytes>) -> Self {
        Self {
            id,
            producer: event.process,
            send,
            key,
            sent: event.at,
            sends: 0,
            acknowledged: None,
            is_rejected: false,
            stored: Vec::new(),
            holders: BTreeSet::new(),
            is_expired: false,
            consumers: Vec::new(),
            processed: Vec::new(),
        }
    }

    /// Returns the time from the send until the record is acknowledged or first processed, whichever is later.
    fn wait(&self) -> Duration {
        self.acknowledged.max(self.processed.first().map(|(_, at)| *at)).map_or(Duration::ZERO, |at| at.since(self.sent))
    }
}

/// The removal of records from a log.
pub(super) struct LogRemoval {
    pub(super) partition: TopicPartition,
    pub(super) kind: RemovalKind,
}

pub(super) enum RemovalKind {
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
    pub(super) fn from_fact(fact: &LogFact) -> Option<Self> {
        let (partition, kind) = match fact {
            LogFact::LogTruncated { partition, to, why, .. } => (*partition, RemovalKind::Truncated(*to, *why)),
            LogFact::LogRecovered { recovery } => (recovery.partition, RemovalKind::Destroyed(recovery.end)),
            LogFact::LogCreated { partition } => (*partition, RemovalKind::Destroyed(Offset(0))),
            LogFact::LogDeleted { partition } => (*partition, RemovalKind::Dropped),
            LogFact::LogStartAdvanced { partition, new, .. } => (*partition, RemovalKind::Expired(*new)),
            LogFact::SegmentCleaned { cleaned } => {
                (cleaned.partition, RemovalKind::Compacted(cleaned.dropped.iter().map(|(offset, _)| *offset).collect()))
            }
            _ => return None,
        };
        Some(Self { partition, kind })
    }

    /// Returns whether the topic's configuration or an operator requested the removal, in which case it is not data loss.
    pub(super) fn is_intended(&self) -> bool {
        self.deletion().is_some()
    }

    /// Returns the reason for an intended removal, or `None` for a truncation or a disk failure.
    pub(super) fn deletion(&self) -> Option<Deletion> {
        match self.kind {
            RemovalKind::Expired(_) => Some(Deletion::Retention),
            RemovalKind::Compacted(_) => Some(Deletion::Compaction),
            RemovalKind::Dropped => Some(Deletion::WholeLog),
            RemovalKind::Truncated(..) | RemovalKind::Destroyed(_) => None,
        }
    }

    /// Removes the affected records from `log` and returns them.
    pub(super) fn take(&self, log: &mut BTreeMap<Offset, usize>) -> BTreeMap<Offset, usize> {
        match &self.kind {
            RemovalKind::Truncated(from, _) | RemovalKind::Destroyed(from) => log.split_off(from),
            RemovalKind::Dropped => std::mem::take(log),
            RemovalKind::Expired(below) => {
                let kept = log.split_off(below);
                std::mem::replace(log, kept)
            }
            RemovalKind::Compacted(offsets) => offsets.iter().filter_map(|offset| log.remove_entry(offset)).collect(),
        }
    }
}
