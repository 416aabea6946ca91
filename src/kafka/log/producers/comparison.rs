//! Compares the producer state that a log has maintained with a rebuild from the log's batches.
//!
//! A replica that fails to update its state goes unnoticed until it accepts a duplicate or exposes
//! an aborted record. No event contains the state, so a replica verifies it with an assertion
//! (see the `assertions-hold` check). The open and the completed transactions determine the first
//! unstable offset and the list of aborted transactions.
//!
//! The two states may differ in three ways. Retention and compaction remove batches that the
//! maintained state still describes, and expiry removes producers whose batches are still in the
//! log.

use super::{BatchMetadata, CompletedTransaction, ProducerEntry, ProducerStates};
use tribunal_model::ids::{Offset, ProducerId};

/// The offsets for which a log has batches.
#[derive(Clone, Copy, Debug)]
pub(in crate::log) struct LogExtent {
    /// The base offset of the first segment.
    pub base: Offset,
    pub end: Offset,
    /// Whether compaction may have removed batches.
    pub is_sparse: bool,
}

impl LogExtent {
    fn may_have_removed(self, offset: Offset) -> bool {
        offset < self.base || (self.is_sparse && offset < self.end)
    }

    /// Returns whether a transaction that began at `first` can have `first_in_log` as its first
    /// remaining offset.
    fn allows_start(self, first: Offset, first_in_log: Option<Offset>) -> bool {
        first_in_log == Some(first)
            || (self.may_have_removed(first) && first_in_log.is_none_or(|later| later > first))
    }
}

/// The part of a producer's state that contradicts the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::log) enum Mismatch {
    MissingProducer,
    Epoch,
    Sequences,
    OpenTransaction,
    CompletedTransaction,
}

impl ProducerEntry {
    /// Returns whether this state is possible if `batch` is the producer's last batch.
    pub(in crate::log) fn ends_with(&self, batch: &BatchMetadata) -> bool {
        (self.epoch, self.timestamp) == (batch.epoch, batch.timestamp)
            && (batch.first.is_none() || self.batches.back() == Some(batch))
            && (!batch.is_transactional || self.open_since.is_some())
            && batch.marker.is_none_or(|marker| {
                (self.coordinator_epoch, self.open_since) == (marker.coordinator_epoch, None)
            })
    }
}

impl ProducerStates {
    /// Returns the first difference from `rebuilt` that retention, compaction and expiry do not
    /// explain.
    pub(in crate::log) fn find_mismatch(
        &self,
        rebuilt: &Self,
        log: LogExtent,
    ) -> Option<(ProducerId, Mismatch)> {
        for (id, expected) in &rebuilt.states {
            if let Some(mismatch) = self.compare_producer(*id, expected, log) {
                return Some((*id, mismatch));
            }
        }
        for (id, state) in &self.states {
            let first_in_log = rebuilt.state(*id).and_then(|expected| expected.open_since);
            if !state
                .open_since
                .map_or(first_in_log.is_none(), |first| log.allows_start(first, first_in_log))
            {
                return Some((*id, Mismatch::OpenTransaction));
            }
        }
        let is_wrong = |transaction: &&CompletedTransaction| {
            let first_in_log = rebuilt.with_same_marker(transaction).map(|expected| expected.first);
            transaction.marker >= log.end || !log.allows_start(transaction.first, first_in_log)
        };
        let missing =
            rebuilt.completed.iter().find(|expected| self.with_same_marker(expected).is_none());
        let transaction = missing.or_else(|| self.completed.iter().find(is_wrong))?;
        Some((transaction.id, Mismatch::CompletedTransaction))
    }

    fn compare_producer(
        &self,
        id: ProducerId,
        expected: &ProducerEntry,
        log: LogExtent,
    ) -> Option<Mismatch> {
        let Some(state) = self.state(id) else {
            return (!self.has_expired || expected.open_since.is_some())
                .then_some(Mismatch::MissingProducer);
        };
        if state.epoch != expected.epoch {
            return Some(Mismatch::Epoch);
        }
        let position = |batch: &BatchMetadata| (batch.base, batch.last, batch.first);
        let mut pairs = state.batches.iter().rev().zip(expected.batches.iter().rev());
        let is_consistent = pairs.all(|(batch, in_log)| {
            position(batch) == position(in_log)
                || (batch.base > in_log.base && log.may_have_removed(batch.base))
        });
        // A producer that writes again after it has expired starts without its earlier batches.
        let is_complete = state.batches.len() >= expected.batches.len() || self.has_expired;
        (!is_consistent || !is_complete).then_some(Mismatch::Sequences)
    }

    /// Returns the completed transaction that has the same marker offset, producer and outcome as
    /// `other`.
    fn with_same_marker(&self, other: &CompletedTransaction) -> Option<&CompletedTransaction> {
        let index = self
            .completed
            .binary_search_by_key(&other.marker, |completed| completed.marker)
            .ok()?;
        self.completed.get(index).filter(|completed| {
            (completed.id, completed.is_aborted) == (other.id, other.is_aborted)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::EndMarker;
    use super::*;
    use tribunal_model::ids::{ProducerEpoch, Sequence};
    use tribunal_model::time::Timestamp;

    const ID: ProducerId = ProducerId(7);
    const WHOLE: LogExtent = LogExtent { base: Offset(0), end: Offset(4), is_sparse: false };

    /// Builds the state from some offsets of a log. The log has a transaction at 0 and 1, its abort
    /// marker at 2, and an open transaction at 3.
    fn state(offsets: &[u32]) -> ProducerStates {
        let mut state = ProducerStates::default();
        for &offset in offsets {
            let marker =
                (offset == 2).then_some(EndMarker { is_commit: false, coordinator_epoch: 0 });
            let (base, first) =
                (Offset(offset.into()), marker.is_none().then_some(Sequence(offset.min(2))));
            let (epoch, timestamp) = (ProducerEpoch(0), Timestamp(0));
            state.update(BatchMetadata {
                id: ID,
                epoch,
                first,
                is_transactional: marker.is_none(),
                marker,
                base,
                last: base,
                timestamp,
            });
        }
        state
    }

    fn entry(state: &mut ProducerStates) -> &mut ProducerEntry {
        state.states.get_mut(&ID).expect("the producer has written")
    }

    #[test]
    fn detects_corrupted_state() {
        let check = |corrupt: fn(&mut ProducerStates), expected| {
            let rebuilt = state(&[0, 1, 2, 3]);
            let mut corrupted = rebuilt.clone();
            corrupt(&mut corrupted);
            for log in [WHOLE, LogExtent { is_sparse: true, ..WHOLE }] {
                assert_eq!(corrupted.find_mismatch(&rebuilt, log), Some((ID, expected)));
            }
        };
        check(|state| state.states.clear(), Mismatch::MissingProducer);
        check(|state| entry(state).epoch = ProducerEpoch(1), Mismatch::Epoch);
        check(|state| _ = entry(state).batches.pop_back(), Mismatch::Sequences);
        check(|state| _ = entry(state).batches.pop_front(), Mismatch::Sequences);
        check(|state| entry(state).open_since = None, Mismatch::OpenTransaction);
        check(|state| state.completed.clear(), Mismatch::CompletedTransaction);
        check(
            |state| state.completed.iter_mut().for_each(|it| it.is_aborted = false),
            Mismatch::CompletedTransaction,
        );
        check(
            |state| state.completed.iter_mut().for_each(|it| it.first = Offset(1)),
            Mismatch::CompletedTransaction,
        );
    }

    #[test]
    fn detects_state_that_contradicts_the_last_batch() {
        let mut whole = state(&[0, 1, 2, 3]);
        let last = *entry(&mut whole).batches.back().expect("the producer has written");
        assert!(entry(&mut whole).ends_with(&last));
        let corruptions: [fn(&mut ProducerEntry); 4] = [
            |it| it.epoch = ProducerEpoch(1),
            |it| it.timestamp = Timestamp(1),
            |it| _ = it.batches.pop_back(),
            |it| it.open_since = None,
        ];
        for corrupt in corruptions {
            let mut corrupted = whole.clone();
            corrupt(entry(&mut corrupted));
            assert!(!entry(&mut corrupted).ends_with(&last));
        }
    }

    #[test]
    fn detects_state_that_survived_truncation() {
        for remaining in [&[0, 1, 2][..], &[0, 1], &[0], &[]] {
            let log = LogExtent { end: Offset(remaining.len() as u64), ..WHOLE };
            assert!(
                state(&[0, 1, 2, 3]).find_mismatch(&state(remaining), log).is_some(),
                "{remaining:?}"
            );
        }
    }

    #[test]
    fn accepts_retention_compaction_and_expiry() {
        let whole = state(&[0, 1, 2, 3]);
        for base in 0..=4 {
            let rebuilt = state(&(base..4).collect::<Vec<_>>());
            assert_eq!(
                whole.find_mismatch(&rebuilt, LogExtent { base: Offset(base.into()), ..WHOLE }),
                None
            );
            assert_eq!(whole.find_mismatch(&rebuilt, LogExtent { is_sparse: true, ..WHOLE }), None);
        }
        let mut expired = state(&[0, 1, 2]);
        expired.expire(Timestamp(0));
        assert_eq!(expired.find_mismatch(&state(&[0, 1, 2]), WHOLE), None);
    }
}
