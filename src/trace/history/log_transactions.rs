//! Tracks the transactions in a partition's log, including the records and outcome of each
//! transaction.
//!
//! Invariant: the state reflects the log of the newest leader.

use tribunal_model::sorted::SortedMap;

use tribunal_model::event::BatchFacts;
use tribunal_model::ids::{LeaderEpoch, Offset, ProducerId};

/// The state of the transaction that a record belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatus {
    Open,
    Committed,
    Aborted,
}

/// The first and last offsets of a batch.
type BatchOffsets = (Offset, Offset);

#[derive(Clone, Copy, Debug)]
struct LoggedTransaction {
    status: TransactionStatus,
    first: Offset,
    producer: ProducerId,
}

/// A completed transaction and its batches.
#[derive(Clone, Debug)]
pub struct EndedTransaction {
    pub is_committed: bool,
    pub batches: Vec<BatchOffsets>,
}

/// A batch or marker that a leader wrote.
#[derive(Clone, Copy, Debug)]
enum LogWrite {
    /// A batch that has a producer ID. The batch belongs to the producer's open transaction, if
    /// there is one.
    Batch {
        last: Offset,
        producer: ProducerId,
        begins_transaction: bool,
    },
    Marker {
        producer: ProducerId,
        is_committed: bool,
    },
}

#[derive(Clone, Debug, Default)]
pub struct PartitionTransactions {
    epoch: LeaderEpoch,
    /// The most recently appended batch and its leader epoch.
    last: Option<(BatchOffsets, LeaderEpoch)>,
    /// All batches and markers that any leader has written since the first transaction. The map
    /// includes writes by a replaced leader that has not stepped down yet, because a later leader
    /// may have replicated them.
    writes: SortedMap<(Offset, LeaderEpoch), LogWrite>,
    /// The transactions in the newest leader's log. This list and the indexes into it are computed
    /// from `writes`.
    transactions: Vec<LoggedTransaction>,
    /// The last offset of each batch and the index of its transaction in `transactions`, keyed by
    /// base offset.
    batches: SortedMap<Offset, (Offset, usize)>,
    /// For each marker offset, the index in `transactions` of the transaction that the marker
    /// ended, if any.
    markers: SortedMap<Offset, Option<usize>>,
    open: SortedMap<ProducerId, usize>,
}

impl PartitionTransactions {
    /// Rebuilds the state for a new leader and returns the completed transactions in its log.
    ///
    /// The predicate `is_in_log` returns whether the new leader's log contains the batch with a
    /// given base offset and epoch. A marker written by a former leader may not take effect until
    /// the new leader takes over.
    pub fn rebuild_for_leader(
        &mut self,
        epoch: LeaderEpoch,
        is_in_log: impl Fn(Offset, LeaderEpoch) -> bool,
    ) -> Vec<EndedTransaction> {
        if epoch <= self.epoch {
            return Vec::new();
        }
        self.epoch = epoch;
        self.transactions.clear();
        self.batches.clear();
        self.markers.clear();
        self.open.clear();
        let retained =
            self.writes.iter().filter(|((base, write_epoch), _)| is_in_log(*base, *write_epoch));
        let retained: Vec<_> = retained.map(|((base, _), write)| (*base, *write)).collect();
        retained.into_iter().filter_map(|(base, write)| self.apply(base, write)).collect()
    }

    /// Notes that a leader appended a batch.
    pub fn append(&mut self, batch: &BatchFacts) {
        self.epoch = self.epoch.max(batch.leader_epoch);
        self.last = Some(((batch.base, batch.last), batch.leader_epoch));
        if let Some(producer) =
            batch.producer.map(|producer| producer.id).filter(|_| !self.writes.is_empty())
        {
            self.write(LogWrite::Batch { last: batch.last, producer, begins_transaction: false });
        }
    }

    /// Marks the most recently appended batch as the start of a transaction.
    pub fn begin(&mut self, producer: ProducerId) {
        if let Some(((_, last), _)) = self.last {
            self.write(LogWrite::Batch { last, producer, begins_transaction: true });
        }
    }

    /// Marks the most recently appended batch as a transaction marker. Returns the transaction that
    /// the marker ended, if any.
    pub fn end(&mut self, producer: ProducerId, is_committed: bool) -> Option<EndedTransaction> {
        self.write(LogWrite::Marker { producer, is_committed })
    }

    /// Stores the most recently written batch or marker, and updates the transactions if the newest
    /// leader wrote it.
    fn write(&mut self, write: LogWrite) -> Option<EndedTransaction> {
        let ((base, _), write_epoch) = self.last?;
        self.writes.insert((base, write_epoch), write);
        if write_epoch < self.epoch {
            return None;
        }
        self.apply(base, write)
    }

    fn apply(&mut self, base: Offset, write: LogWrite) -> Option<EndedTransaction> {
        match write {
            LogWrite::Batch { last, producer, begins_transaction } => {
                if begins_transaction {
                    self.open.insert(producer, self.transactions.len());
                    self.transactions.push(LoggedTransaction {
                        status: TransactionStatus::Open,
                        first: base,
                        producer,
                    });
                }
                if let Some(index) = self.open.get(&producer) {
                    self.batches.insert(base, (last, *index));
                }
                None
            }
            LogWrite::Marker { producer, is_committed } => {
                let ended = self.open.remove(&producer);
                self.markers.insert(base, ended);
                let index = ended?;
                let transaction = self.transactions.get_mut(index)?;
                transaction.status = if is_committed {
                    TransactionStatus::Committed
                } else {
                    TransactionStatus::Aborted
                };
                let transaction_batches = self
                    .batches
                    .range(transaction.first..base)
                    .filter(|(_, (_, other))| *other == index);
                Some(EndedTransaction {
                    is_committed,
                    batches: transaction_batches.map(|(base, (last, _))| (*base, *last)).collect(),
                })
            }
        }
    }

    /// Returns the state of the record's transaction, or `None` if the record is not transactional.
    pub fn status(&self, offset: Offset) -> Option<TransactionStatus> {
        let (_, (last, index)) = self.batches.range(..=offset).next_back()?;
        self.transactions
            .get(*index)
            .filter(|_| offset <= *last)
            .map(|transaction| transaction.status)
    }

    /// Returns the first offset of the record's transaction.
    pub fn start_of(&self, offset: Offset) -> Option<Offset> {
        let (_, (last, index)) = self.batches.range(..=offset).next_back()?;
        Some(self.transactions.get(*index).filter(|_| offset <= *last)?.first)
    }

    /// Returns the first offset of a producer's latest transaction.
    pub fn latest_start(&self, producer: ProducerId) -> Option<Offset> {
        Some(self.transactions.iter().rfind(|it| it.producer == producer)?.first)
    }

    /// Returns whether `offset` lies between the first record and the marker of an aborted
    /// transaction.
    pub fn is_within_aborted(&self, offset: Offset) -> bool {
        let mut ended_later =
            self.markers.range(offset..).filter_map(|(_, index)| self.transactions.get((*index)?));
        ended_later.any(|transaction| {
            transaction.status == TransactionStatus::Aborted && transaction.first <= offset
        })
    }

    /// Returns the offsets of the later markers of a transactional record's producer, and whether
    /// each is a commit marker.
    pub fn markers_after(&self, offset: Offset) -> Option<impl Iterator<Item = (Offset, bool)>> {
        let (_, (last, index)) = self.batches.range(..=offset).next_back()?;
        let owner = self.transactions.get(*index).filter(|_| offset <= *last)?.producer;
        let later = self.writes.range((offset, LeaderEpoch::ZERO)..);
        Some(later.filter_map(move |((base, _), write)| match *write {
            LogWrite::Marker { producer, is_committed }
                if producer == owner && self.is_marker(*base) =>
            {
                Some((*base, is_committed))
            }
            _ => None,
        }))
    }

    pub fn is_marker(&self, offset: Offset) -> bool {
        self.markers.contains_key(&offset)
    }

    /// Returns the offsets of the records in the transaction that this marker ended.
    pub fn ended_by(&self, marker: Offset) -> impl Iterator<Item = Offset> {
        let ended = self.markers.get(&marker).copied().flatten();
        let first = ended
            .and_then(|index| self.transactions.get(index))
            .map_or(marker, |transaction| transaction.first);
        let transaction_batches =
            self.batches.range(first..marker).filter(move |(_, (_, index))| Some(*index) == ended);
        transaction_batches.flat_map(|(base, (last, _))| base.0..=last.0).map(Offset)
    }

    /// Returns whether a record is a transaction marker or was aborted, so that an application does
    /// not need to see it.
    pub fn is_hidden(&self, offset: Offset) -> bool {
        self.is_marker(offset) || self.status(offset) == Some(TransactionStatus::Aborted)
    }

    /// Returns each producer that has an open transaction, together with the transaction's first
    /// offset.
    pub fn open(&self) -> impl Iterator<Item = (ProducerId, Offset)> {
        self.open
            .iter()
            .filter_map(|(producer, index)| Some((*producer, self.transactions.get(*index)?.first)))
    }
}
