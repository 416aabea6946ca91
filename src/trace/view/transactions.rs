//! The view of the transactions in a partition's log. This module determines which records belong
//! to a transaction, how each transaction ended, and the last stable offset.
//!
//! Invariant: every result refers to a single replica's log. After an unclean election, a marker
//! may exist in one log but not in another, and the coordinator then writes the marker again. An
//! offset and a leader epoch together identify a record across all logs.

use tribunal_model::sorted::SortedMap;

use super::pages::PagedMap;
use super::partition::{PartitionView, RecordView, ReplicaView};
use tribunal_model::event::LogFact;
use tribunal_model::ids::{
    BrokerId, LeaderEpoch, Offset, ProducerEpoch, ProducerId, ProducerIdentity,
};

/// The first record and the marker of each transaction, indexed by offset.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TransactionBounds {
    starts: PagedMap<TransactionStart>,
    markers: PagedMap<LoggedMarker>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TransactionStart {
    producer: ProducerIdentity,
    leader_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LoggedMarker {
    producer: ProducerIdentity,
    leader_epoch: LeaderEpoch,
    is_commit: bool,
}

/// The outcome of a record's transaction, according to one replica's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionOutcome {
    Open,
    Committed,
    Aborted,
}

/// The role of a record in a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionRole {
    Record(TransactionOutcome),
    /// The control record that ends a transaction.
    Marker {
        is_commit: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TransactionSpan {
    first: Offset,
    /// The offset of the transaction's marker, and whether it is a commit marker.
    end: Option<(Offset, bool)>,
}

/// The transactions in the log of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogTransactions {
    /// Each producer's transactions, in offset order. A producer has only one open transaction at a
    /// time.
    spans: SortedMap<ProducerId, Vec<TransactionSpan>>,
    markers: SortedMap<Offset, bool>,
}

impl PartitionView {
    /// Stores the offset at which a transaction begins or ends. `leader` must have just appended
    /// the corresponding record.
    pub(super) fn apply_transaction(&mut self, leader: BrokerId, fact: &LogFact) {
        let epoch_of = |offset| {
            self.replica(leader)
                .and_then(|replica| replica.record(offset))
                .map(|record| record.epoch)
        };
        let identity = |id: ProducerId, epoch: ProducerEpoch| ProducerIdentity { id, epoch };
        match fact {
            LogFact::TransactionBegan { producer, epoch, first, .. } => {
                let leader_epoch = epoch_of(*first).unwrap_or_default();
                self.transactions.starts.set(
                    *first,
                    TransactionStart { producer: identity(*producer, *epoch), leader_epoch },
                );
            }
            LogFact::TransactionEnded { producer, epoch, marker, is_committed, .. } => {
                let leader_epoch = epoch_of(*marker).unwrap_or_default();
                let marker_facts = LoggedMarker {
                    producer: identity(*producer, *epoch),
                    leader_epoch,
                    is_commit: *is_committed,
                };
                self.transactions.markers.set(*marker, marker_facts);
            }
            _ => {}
        }
    }

    /// Returns the transactions in one replica's log.
    #[must_use]
    pub fn transactions_of(&self, replica: &ReplicaView) -> LogTransactions {
        // Treat records that were deleted by retention or compaction as part of the log.
        let is_in_log = |offset: Offset, epoch: LeaderEpoch| {
            offset < replica.end
                && replica.record(offset).is_none_or(|record| record.epoch == epoch)
        };
        let mut found = LogTransactions::default();
        for (first, start) in self
            .transactions
            .starts
            .iter()
            .filter(|(first, start)| is_in_log(*first, start.leader_epoch))
        {
            found
                .spans
                .entry(start.producer.id)
                .or_default()
                .push(TransactionSpan { first, end: None });
        }
        for (offset, marker) in self
            .transactions
            .markers
            .iter()
            .filter(|(offset, marker)| is_in_log(*offset, marker.leader_epoch))
        {
            found.markers.insert(offset, marker.is_commit);
            let spans = found.spans.get_mut(&marker.producer.id);
            // A transaction is ended by the first marker after its first record.
            let ended = spans.and_then(|spans| spans.iter_mut().rfind(|span| span.first < offset));
            if let Some(span) = ended.filter(|span| span.end.is_none()) {
                span.end = Some((offset, marker.is_commit));
            }
        }
        found
    }
}

impl LogTransactions {
    /// Returns the role of a record in a transaction, or `None` if the record is not transactional.
    #[must_use]
    pub fn role(&self, record: &RecordView<'_>) -> Option<TransactionRole> {
        if let Some(is_commit) = self.markers.get(&record.offset) {
            return Some(TransactionRole::Marker { is_commit: *is_commit });
        }
        let spans = self.spans.get(&record.producer?.id)?;
        let index = spans.partition_point(|span| span.first <= record.offset).checked_sub(1)?;
        let outcome = match spans.get(index)?.end {
            None => TransactionOutcome::Open,
            // A record that follows the marker of its producer's last transaction does not belong
            // to any transaction.
            Some((marker, _)) if marker < record.offset => return None,
            Some((_, true)) => TransactionOutcome::Committed,
            Some((_, false)) => TransactionOutcome::Aborted,
        };
        Some(TransactionRole::Record(outcome))
    }

    /// Returns the last stable offset, below which `read_committed` consumers can read. This offset
    /// is the first offset of the earliest transaction whose marker is missing or uncommitted,
    /// capped at the high watermark.
    #[must_use]
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let spans = self.spans.values().flatten();
        let unstable =
            spans.filter(|span| span.end.is_none_or(|(marker, _)| marker >= high_watermark));
        unstable.map(|span| span.first).fold(high_watermark, Offset::min)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.markers.is_empty() && self.spans.is_empty()
    }
}
