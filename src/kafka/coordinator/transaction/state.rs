//! The state of a transactional ID and the transition that each request causes.
//!
//! In the original transaction protocol, a producer keeps the same epoch across transactions. In
//! transaction version 2, the coordinator bumps the epoch at the end of every transaction, so that
//! a late request cannot affect the next transaction.
//!
//! ```text
//! producer ID and epoch         kip-98, verification     version-2
//! after initTransactions        ID 7, epoch 3            ID 7, epoch 3
//! first transaction             epoch 3                  epoch 3, markers with epoch 4
//! next transaction              epoch 3                  epoch 4, markers with epoch 5
//! ```
//!
//! Invariant: the epoch never decreases unless the producer ID changes. A producer with an older
//! epoch is fenced.
//!
//! Source: Kafka's `TransactionMetadata` and `TransactionCoordinator.endTransaction`; KIP-360,
//! KIP-890.

use tribunal_model::config::TransactionRules;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{TransactionFacts, TransactionState};
use tribunal_model::ids::{ProducerEpoch, ProducerId, ProducerIdentity, TopicPartition};
use tribunal_model::protocol::InitProducerIdRequest;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::{Duration, Timestamp};

/// The persistent state of a transactional ID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub facts: TransactionFacts,
    /// The epoch before the last bump, which is used to recognize a retried request. This field is
    /// `None` if the previous epoch belonged to another producer instance.
    pub previous_epoch: Option<ProducerEpoch>,
    /// The previous producer ID, if that ID ran out of epochs.
    pub previous_id: Option<ProducerId>,
    /// The producer ID for the next transaction, if the current ID has run out of epochs.
    pub next_id: Option<ProducerId>,
    pub updated: Timestamp,
    /// Whether the transaction's markers have a higher epoch than its records (`version-2`).
    pub has_newer_markers: bool,
}

/// The outcome of a request to end a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndDecision {
    /// The coordinator must write the given PrepareCommit or PrepareAbort state to its log.
    Prepare(Box<Transaction>),
    /// The request is a retry, and the transaction has already ended with the same outcome. This
    /// variant holds the producer ID and epoch for the next transaction.
    AlreadyEnded(ProducerIdentity),
}

/// Returns whether a producer ID has run out of epochs. A producer epoch is a non-negative 16-bit
/// signed integer, and the highest epoch is reserved for transaction markers.
fn is_exhausted(epoch: ProducerEpoch) -> bool {
    epoch.0 >= i16::MAX.cast_unsigned() - 1
}

/// Returns whether the state `to` may follow `from` (Kafka's `TransactionState.validPreviousStates`).
/// `None` means that the transactional ID does not exist.
pub(super) fn is_valid_transition(from: Option<&Transaction>, to: Option<&Transaction>) -> bool {
    use TransactionState::{
        CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareAbort, PrepareCommit,
    };
    let is_idle = |state| matches!(state, Empty | CompleteCommit | CompleteAbort);
    let (from, to) = match (from, to) {
        (Some(from), Some(to)) => (&from.facts, &to.facts),
        (from, to) => return from.or(to).is_some_and(|it| is_idle(it.facts.state)),
    };
    let is_allowed = match (from.state, to.state) {
        (Ongoing, Ongoing | PrepareCommit | PrepareAbort) => {
            (from.producer.id, from.started) == (to.producer.id, to.started)
                && from.partitions.iter().all(|it| to.partitions.binary_search(it).is_ok())
        }
        (PrepareCommit, CompleteCommit) | (PrepareAbort, CompleteAbort) => to.partitions.is_empty(),
        (state, Empty | Ongoing | PrepareAbort) => is_idle(state),
        _ => false,
    };
    is_allowed && (from.producer.id != to.producer.id || from.producer.epoch <= to.producer.epoch)
}

impl Transaction {
    /// Verifies that the fields agree with the state, before the coordinator stores them.
    pub(super) fn assert_invariants(&self) {
        let TransactionFacts { state, partitions, started, .. } = &self.facts;
        if *state == TransactionState::Ongoing || state.is_prepared() {
            assert!(started.is_some(), "an unfinished transaction must have a start time");
            assert!(partitions.is_sorted(), "a transaction's partitions must be sorted");
        } else {
            assert!(partitions.is_empty(), "only an unfinished transaction has partitions");
        }
        assert!(
            self.next_id.is_none() || state.is_prepared(),
            "the next producer ID must take effect when the transaction completes"
        );
    }

    /// Creates the state for a new transactional ID.
    #[must_use]
    pub fn new(id: ProducerId, timeout: Duration, now: Timestamp) -> Self {
        let producer = ProducerIdentity { id, epoch: ProducerEpoch::default() };
        let facts = TransactionFacts {
            producer,
            state: TransactionState::Empty,
            partitions: Vec::new(),
            timeout,
            started: None,
        };
        Self {
            facts,
            previous_epoch: None,
            previous_id: None,
            next_id: None,
            updated: now,
            has_newer_markers: false,
        }
    }

    #[must_use]
    pub fn producer(&self) -> ProducerIdentity {
        self.facts.producer
    }

    /// Returns the new state for an InitProducerId request that arrives while no transaction is
    /// open. Calls `new_id` to allocate a producer ID if the current ID has run out of epochs.
    ///
    /// Returns PRODUCER_FENCED if the request has a stale epoch, and propagates errors from
    /// `new_id`.
    pub fn init(
        &self,
        request: &InitProducerIdRequest,
        new_id: impl FnOnce() -> Result<ProducerId, ErrorCode>,
        now: Timestamp,
    ) -> Result<Self, ErrorCode> {
        let Self { facts: TransactionFacts { producer, .. }, .. } = *self;
        let facts = |producer| TransactionFacts {
            producer,
            state: TransactionState::Empty,
            partitions: Vec::new(),
            timeout: request.timeout,
            started: None,
        };
        let fresh = Self {
            facts: facts(producer),
            next_id: None,
            updated: now,
            has_newer_markers: false,
            ..self.clone()
        };
        let expected = request.present.map(|expected| expected.epoch);
        if is_exhausted(producer.epoch) && expected.is_none_or(|epoch| epoch == producer.epoch) {
            let facts = facts(ProducerIdentity { id: new_id()?, epoch: ProducerEpoch::default() });
            return Ok(Self {
                facts,
                previous_epoch: expected,
                previous_id: Some(producer.id),
                ..fresh
            });
        }
        let previous_epoch = match expected {
            // A new producer instance bumps the epoch, which fences the previous instance.
            None => None,
            Some(epoch) if epoch == producer.epoch => Some(epoch),
            // The producer is retrying after a lost response. Do not bump the epoch again, because
            // a second bump would fence the producer that sent the request.
            Some(epoch) if Some(epoch) == self.previous_epoch => return Ok(fresh),
            Some(_) => return Err(ErrorCode::ProducerFenced),
        };
        Ok(Self { facts: facts(producer.bumped()), previous_epoch, ..fresh })
    }

    /// Returns whether a recovering producer has sent either the current producer ID or a previous
    /// ID that ran out of epochs.
    #[must_use]
    pub fn is_valid_producer_id(&self, expected: ProducerIdentity) -> bool {
        expected.id == self.producer().id
            || (Some(expected.id) == self.previous_id && is_exhausted(expected.epoch))
    }

    /// Returns the state after adding partitions, starting a transaction if none is open. Returns
    /// `None` if the open transaction already contains all of the partitions.
    #[must_use]
    pub fn with_partitions(&self, added: &[TopicPartition], now: Timestamp) -> Option<Self> {
        let is_open = self.facts.state == TransactionState::Ongoing;
        let mut facts = self.facts.clone();
        facts
            .partitions
            .extend(added.iter().filter(|partition| !self.facts.partitions.contains(partition)));
        if is_open && facts.partitions.len() == self.facts.partitions.len() {
            return None;
        }
        facts.partitions.stable_sort();
        facts.started = facts.started.filter(|_| is_open).or(Some(now));
        facts.state = TransactionState::Ongoing;
        Some(Self { facts, updated: now, ..self.clone() })
    }

    /// Decides how to handle a producer's commit or abort. Under transaction version 2, the caller
    /// must first ensure that the previous transaction's markers are written (see
    /// `TransactionCoordinator::ensure_no_pending_transition`).
    ///
    /// Fails with INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED, CONCURRENT_TRANSACTIONS,
    /// INVALID_TXN_STATE or an error from `new_id`.
    pub fn end(
        &self,
        producer: ProducerIdentity,
        is_commit: bool,
        rules: TransactionRules,
        new_id: impl FnOnce() -> Result<ProducerId, ErrorCode>,
        now: Timestamp,
    ) -> Result<EndDecision, ErrorCode> {
        let (current, state) = (self.producer(), self.facts.state);
        let is_version_2 = rules == TransactionRules::Version2;
        // Check whether the producer is retrying after a lost response, in which case the
        // coordinator has already bumped the producer's epoch.
        let is_next_id = Some(producer.id) == self.previous_id
            && is_exhausted(producer.epoch)
            && current.epoch.0 == 0;
        let is_repeated = is_version_2 && (is_next_id || current.epoch.0 == producer.epoch.0 + 1);
        if current.id != producer.id && !is_next_id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        let is_current = current.epoch == producer.epoch;
        let is_valid = match state {
            TransactionState::Empty | TransactionState::Ongoing => is_current,
            _ => is_current || is_repeated,
        };
        if !is_valid {
            return Err(ErrorCode::ProducerFenced);
        }
        let has_same_result = state.is_commit() == Some(is_commit);
        match state {
            TransactionState::Ongoing => {}
            TransactionState::PrepareCommit | TransactionState::PrepareAbort if has_same_result => {
                return Err(ErrorCode::ConcurrentTransactions);
            }
            // In transaction version 2, the producer epoch shows whether a request is a retry or
            // ends an empty transaction. In earlier transaction versions, the epoch does not
            // change, so the coordinator treats a late request from an earlier transaction as a
            // retry.
            _ if has_same_result && (is_repeated || !is_version_2) => {
                return Ok(EndDecision::AlreadyEnded(current));
            }
            // A producer may abort an empty transaction, because after a failed send it cannot know
            // whether the partition leader has added the partition to the transaction.
            _ if is_version_2 && !is_commit && !is_repeated && !state.is_prepared() => {}
            _ => return Err(ErrorCode::InvalidTxnState),
        }
        let next_id =
            if is_version_2 && is_exhausted(current.epoch) { Some(new_id()?) } else { None };
        Ok(EndDecision::Prepare(Box::new(Self {
            next_id,
            ..self.prepared(is_commit, is_version_2, now)
        })))
    }

    fn prepared(&self, is_commit: bool, is_version_2: bool, now: Timestamp) -> Self {
        let current = self.producer();
        let (producer, previous_epoch) = if is_version_2 {
            (current.bumped(), Some(current.epoch))
        } else {
            (current, self.previous_epoch)
        };
        let state = if is_commit {
            TransactionState::PrepareCommit
        } else {
            TransactionState::PrepareAbort
        };
        let started = self.facts.started.or(Some(now));
        let facts = TransactionFacts { producer, state, started, ..self.facts.clone() };
        Self {
            facts,
            previous_epoch,
            updated: now,
            has_newer_markers: is_version_2,
            ..self.clone()
        }
    }

    /// Returns the state after the coordinator aborts an open transaction because of a timeout or a
    /// new producer instance. The abort bumps the epoch, which fences the producer.
    ///
    /// In transaction version 2, every transaction ends with an epoch bump. If the producer tries
    /// to abort a transaction that has already timed out, the coordinator therefore treats the
    /// request as a retry.
    ///
    /// This method keeps the producer ID even if the ID has run out of epochs. The coordinator uses
    /// [`Self::fence`].
    #[must_use]
    pub fn fenced(&self, rules: TransactionRules, now: Timestamp) -> Self {
        if rules == TransactionRules::Version2 {
            return self.prepared(false, true, now);
        }
        let facts = TransactionFacts { producer: self.producer().bumped(), ..self.facts.clone() };
        Self { facts, previous_epoch: None, ..self.clone() }.prepared(false, false, now)
    }

    /// Like [`Self::fenced`], but calls `new_id` if the abort uses the last epoch in transaction
    /// version 2. The response to the producer's own abort would otherwise contain the epoch that
    /// is reserved for markers, and the producer's next transaction could never end (KAFKA-20090).
    ///
    /// Propagates errors from `new_id`.
    pub fn fence(
        &self,
        rules: TransactionRules,
        new_id: impl FnOnce() -> Result<ProducerId, ErrorCode>,
        now: Timestamp,
    ) -> Result<Self, ErrorCode> {
        let is_last = rules == TransactionRules::Version2 && is_exhausted(self.producer().epoch);
        Ok(Self { next_id: is_last.then(new_id).transpose()?, ..self.fenced(rules, now) })
    }

    /// Returns the state after all of the transaction's markers have been written.
    #[must_use]
    pub fn completed(&self, now: Timestamp) -> Self {
        let is_commit = self.facts.state == TransactionState::PrepareCommit;
        let state = if is_commit {
            TransactionState::CompleteCommit
        } else {
            TransactionState::CompleteAbort
        };
        let producer = self.next_producer();
        let facts =
            TransactionFacts { producer, state, partitions: Vec::new(), ..self.facts.clone() };
        let previous_id = self.next_id.map(|_| self.producer().id).or(self.previous_id);
        Self { facts, previous_id, next_id: None, updated: now, ..self.clone() }
    }

    /// Returns the producer ID and epoch for the next transaction.
    #[must_use]
    pub fn next_producer(&self) -> ProducerIdentity {
        self.next_id
            .map_or(self.producer(), |id| ProducerIdentity { id, epoch: ProducerEpoch::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use TransactionState::{CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareCommit};

    #[test]
    fn transition_must_keep_the_outcome_and_must_not_lower_the_epoch() {
        let at = |state, epoch| {
            let mut it = Transaction::new(ProducerId(7), Duration::from_secs(60), Timestamp(0));
            (it.facts.state, it.facts.producer.epoch) = (state, ProducerEpoch(epoch));
            Some(it)
        };
        for (from, valid, invalid) in [
            (None, at(Empty, 0), at(Ongoing, 0)),
            (at(Empty, 1), at(Ongoing, 1), at(Ongoing, 0)),
            (at(Ongoing, 1), at(PrepareCommit, 2), at(CompleteCommit, 2)),
            (at(Ongoing, 1), at(Ongoing, 1), None),
            (at(PrepareCommit, 1), at(CompleteCommit, 1), at(CompleteAbort, 1)),
            (at(CompleteCommit, 1), None, at(PrepareCommit, 1)),
        ] {
            assert!(is_valid_transition(from.as_ref(), valid.as_ref()), "{from:?} to {valid:?}");
            assert!(
                !is_valid_transition(from.as_ref(), invalid.as_ref()),
                "{from:?} to {invalid:?}"
            );
        }
    }
}
