//! The producer's transaction state machine, which validates the application's calls and decides
//! which request to send next.
//!
//! The producer first obtains a producer ID and epoch from the transaction coordinator. Before
//! transaction version 2, the producer must add each partition to the transaction before it writes
//! to that partition. To commit or abort, the producer waits for its outstanding records and then
//! sends EndTxn. After an abortable error the application must abort the transaction, and after a
//! fatal error it must replace the producer.
//!
//! ```text
//! initTransactions ──► Ready ──► InTransaction ──► Committing ──► Ready
//!                                  │    └────────► Aborting ───► Ready
//!                                  └─ an error ──► AbortableError ──► Aborting
//! in any state:  another instance takes over the transactional.id ──► FatalError
//! ```
//!
//! Invariant: the producer requests a commit only after every record in the transaction has been
//! acknowledged.
//!
//! Source: Kafka's `TransactionManager`; KIP-98, KIP-360, KIP-447, KIP-588, KIP-890.

use tribunal_model::sorted::SortedSet;

use super::queue_id::QueueId;
use tribunal_model::config::TransactionRules;
use tribunal_model::context::ConsumedOffsets;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ProducerState, TransactionCall, TransactionalId};
use tribunal_model::ids::{BrokerId, ProducerIdentity};

/// The immediate result of a transactional call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallResult {
    Done,
    /// The call blocks until the coordinator responds.
    Waiting,
    Failed(ErrorCode),
    /// The call is not allowed in the producer's current state.
    Illegal(ProducerState),
}

/// A transactional request that the producer needs to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransactionRequest {
    /// An InitProducerId request. To recover from an error, the producer includes its current ID
    /// and epoch (KIP-360).
    Init {
        is_new: bool,
    },
    AddPartitions,
    AddOffsets,
    CommitOffsets,
    End {
        is_commit: bool,
    },
}

impl TransactionRequest {
    /// Returns whether the request goes to the group coordinator rather than the transaction
    /// coordinator.
    pub(super) fn is_for_group(self) -> bool {
        self == Self::CommitOffsets
    }
}

#[derive(Clone, Debug)]
pub(super) struct TransactionManager {
    pub(super) id: TransactionalId,
    rules: TransactionRules,
    state: ProducerState,
    error: Option<ErrorCode>,
    /// The call that started the current operation. The operation continues even if the call times
    /// out.
    operation: Option<TransactionCall>,
    /// The partitions that the coordinator has added to the transaction. The field `new_partitions`
    /// holds the partitions that still need to be added. Neither `added` nor `new_partitions` is
    /// used in transaction version 2, where partition leaders add the partitions.
    added: SortedSet<QueueId>,
    new_partitions: SortedSet<QueueId>,
    /// The partitions in the last AddPartitionsToTxn request (`pendingPartitionsInTransaction`).
    /// The response does not cover partitions that receive their first record while the request is
    /// in flight.
    pending_partitions: SortedSet<QueueId>,
    /// Whether any partitions or offsets were added to the transaction, in which case the producer
    /// must send EndTxn.
    is_started: bool,
    offsets: Option<ConsumedOffsets>,
    are_offsets_added: bool,
    needs_new_epoch: bool,
    /// Whether the producer becomes unusable when its abort completes.
    has_missed_epoch: bool,
    pub(super) coordinator: Option<BrokerId>,
    pub(super) group_coordinator: Option<BrokerId>,
}

impl TransactionManager {
    pub(super) fn new(id: TransactionalId, rules: TransactionRules) -> Self {
        Self {
            id,
            rules,
            state: ProducerState::Uninitialized,
            error: None,
            operation: None,
            added: SortedSet::new(),
            new_partitions: SortedSet::new(),
            pending_partitions: SortedSet::new(),
            is_started: false,
            offsets: None,
            are_offsets_added: false,
            needs_new_epoch: false,
            has_missed_epoch: false,
            coordinator: None,
            group_coordinator: None,
        }
    }

    pub(super) fn state(&self) -> ProducerState {
        self.state
    }

    pub(super) fn offsets(&self) -> Option<&ConsumedOffsets> {
        self.offsets.as_ref()
    }

    pub(super) fn new_partitions(&self) -> &SortedSet<QueueId> {
        &self.new_partitions
    }

    fn is_version_2(&self) -> bool {
        self.rules == TransactionRules::Version2
    }

    /// Updates the transaction state for a call from the application, such as `commitTransaction`.
    /// `offsets` is the argument of `sendOffsetsToTransaction`.
    pub(super) fn call(
        &mut self,
        call: TransactionCall,
        offsets: Option<ConsumedOffsets>,
    ) -> CallResult {
        let may_end = call == TransactionCall::Abort && self.state == ProducerState::AbortableError;
        if let Some(code) = self.error.filter(|_| !may_end) {
            return CallResult::Failed(code);
        }
        // After a call exceeds `max.block.ms`, the application may only repeat the same call.
        // However, a pending `sendOffsetsToTransaction` call does not prevent the transaction from
        // ending.
        if let Some(operation) =
            self.operation.filter(|operation| *operation != TransactionCall::SendOffsets)
        {
            return if operation == call {
                CallResult::Waiting
            } else {
                CallResult::Illegal(self.state)
            };
        }
        let next = match (call, self.state) {
            (TransactionCall::Init, ProducerState::Uninitialized) => ProducerState::Initializing,
            (TransactionCall::Begin, ProducerState::Ready) => ProducerState::InTransaction,
            (
                TransactionCall::Send | TransactionCall::SendOffsets,
                ProducerState::InTransaction,
            ) => ProducerState::InTransaction,
            (TransactionCall::Commit, ProducerState::InTransaction) => ProducerState::Committing,
            (
                TransactionCall::Abort,
                ProducerState::InTransaction | ProducerState::AbortableError,
            ) => ProducerState::Aborting,
            (_, state) => return CallResult::Illegal(state),
        };
        self.state = next;
        match call {
            TransactionCall::Begin | TransactionCall::Send => return CallResult::Done,
            TransactionCall::SendOffsets => {
                (self.offsets, self.are_offsets_added) = (offsets, self.is_version_2());
            }
            TransactionCall::Abort => {
                self.offsets = None;
                self.new_partitions.clear();
                // If the coordinator no longer knows the producer ID, there is no transaction to
                // abort, and the producer must reinitialize.
                if self.error.take() == Some(ErrorCode::InvalidProducerIdMapping) {
                    (self.is_started, self.needs_new_epoch) = (false, true);
                }
            }
            TransactionCall::Init | TransactionCall::Commit => {}
        }
        self.operation = Some(call);
        CallResult::Waiting
    }

    /// Notes that the transaction contains a record for the given partition.
    pub(super) fn add_partition(&mut self, partition: QueueId) {
        if self.is_version_2() {
            self.is_started = true;
        } else if !self.added.contains(&partition) {
            self.new_partitions.insert(partition);
        }
    }

    /// Returns whether batches for the given partition may be sent now.
    pub(super) fn may_send(&self, partition: QueueId) -> bool {
        self.state != ProducerState::FatalError
            && (self.is_version_2() || self.added.contains(&partition))
    }

    /// Returns the next request to send, if any. EndTxn is held back until all of the transaction's
    /// records have completed.
    pub(super) fn next_request(&self, has_unfinished_records: bool) -> Option<TransactionRequest> {
        match self.state {
            ProducerState::Initializing => return Some(TransactionRequest::Init { is_new: true }),
            ProducerState::Uninitialized
            | ProducerState::Ready
            | ProducerState::AbortableError
            | ProducerState::FatalError => {
                return None;
            }
            ProducerState::InTransaction | ProducerState::Committing | ProducerState::Aborting => {}
        }
        if !self.new_partitions.is_empty() {
            return Some(TransactionRequest::AddPartitions);
        }
        if self.offsets.is_some() && self.state != ProducerState::Aborting {
            return Some(if self.are_offsets_added {
                TransactionRequest::CommitOffsets
            } else {
                TransactionRequest::AddOffsets
            });
        }
        let is_commit = match self.state {
            ProducerState::Committing => true,
            ProducerState::Aborting => false,
            _ => return None,
        };
        if has_unfinished_records {
            None
        } else if self.is_started {
            Some(TransactionRequest::End { is_commit })
        } else {
            self.needs_new_epoch.then_some(TransactionRequest::Init { is_new: false })
        }
    }

    /// Returns whether the transaction is empty and can therefore end without an EndTxn request.
    pub(super) fn can_skip_end_txn(&self, has_unfinished_records: bool) -> bool {
        let is_ending = matches!(self.state, ProducerState::Committing | ProducerState::Aborting);
        is_ending && !has_unfinished_records && self.next_request(false).is_none()
    }

    /// Completes the current operation and returns the call that started it.
    pub(super) fn complete(&mut self) -> Option<TransactionCall> {
        if self.state != ProducerState::InTransaction {
            self.state = ProducerState::Ready;
            (self.is_started, self.needs_new_epoch) = (false, false);
            self.added.clear();
        }
        if self.has_missed_epoch {
            self.state = ProducerState::FatalError;
            self.error = Some(ErrorCode::InvalidTxnState);
        }
        self.offsets = None;
        self.operation.take()
    }

    /// Returns the error that currently prevents sending, and whether that error is fatal. A
    /// non-fatal error affects only the current transaction.
    pub(super) fn current_error(&self) -> Option<(ErrorCode, bool)> {
        let is_fatal = self.state == ProducerState::FatalError;
        self.error
            .filter(|_| is_fatal || self.state == ProducerState::AbortableError)
            .map(|code| (code, is_fatal))
    }

    /// Notes that the coordinator has ended the transaction, and returns whether the call is
    /// complete. Before transaction version 2, a producer with a sequence gap must also obtain a
    /// new epoch.
    pub(super) fn on_ended(&mut self) -> bool {
        self.is_started = false;
        !self.needs_new_epoch
    }

    /// Remembers which partitions are in the outgoing AddPartitionsToTxn request.
    pub(super) fn on_partitions_requested(&mut self) {
        self.pending_partitions.clone_from(&self.new_partitions);
    }

    pub(super) fn on_partitions_added(&mut self) {
        self.new_partitions.retain(|partition| !self.pending_partitions.contains(partition));
        self.added.append(&mut self.pending_partitions);
        self.is_started = true;
    }

    pub(super) fn on_offsets_added(&mut self) {
        (self.are_offsets_added, self.is_started) = (true, true);
    }

    /// Notes that the coordinator has opened the transaction, even though the producer no longer
    /// needs the result of the request that opened it.
    pub(super) fn on_started(&mut self) {
        self.is_started = true;
    }

    pub(super) fn on_offsets_sent(&mut self) {
        self.is_started = true;
    }

    /// Moves the producer to an error state after a non-retriable request error or a failed send.
    /// Returns the pending transactional call that fails because of the error, if any.
    pub(super) fn fail(&mut self, code: ErrorCode) -> Option<TransactionCall> {
        let is_fatal = matches!(
            code,
            ErrorCode::ProducerFenced
                | ErrorCode::InvalidTxnState
                | ErrorCode::InvalidTransactionTimeout
                | ErrorCode::InvalidRequest
                | ErrorCode::SaslAuthenticationFailed
                | ErrorCode::UnknownServerError
        ) || (code == ErrorCode::InvalidProducerIdMapping && self.is_version_2());
        if self.state == ProducerState::FatalError
            || (self.state == ProducerState::Aborting && !is_fatal)
        {
            return None;
        }
        let is_abortable = !is_fatal && self.state != ProducerState::Initializing;
        self.state =
            if is_abortable { ProducerState::AbortableError } else { ProducerState::FatalError };
        // Keep the first abortable error, because the application needs to see the original
        // failure.
        self.error = self.error.filter(|_| is_abortable).or(Some(code));
        self.offsets = None;
        self.new_partitions.clear();
        self.operation.take()
    }

    /// Handles a failed send, which can leave a sequence gap. Before transaction version 2, the
    /// producer must request a new epoch to recover from the gap.
    pub(super) fn on_send_failed(
        &mut self,
        code: ErrorCode,
        had_sequence: bool,
    ) -> Option<TransactionCall> {
        // A leader returns INVALID_TXN_STATE for a late batch. Treat the error as abortable,
        // because only the coordinator knows whether the producer is fenced. The producer learns
        // whether it is fenced from its next request to the coordinator (KIP-588).
        let code =
            if code == ErrorCode::InvalidTxnState { ErrorCode::TransactionAbortable } else { code };
        // Kafka does not bump the epoch if the transaction is already ending
        // (`TransactionManager.maybeTransitionToErrorState`). An expired batch can then still
        // arrive with the same epoch as the next transaction (KAFKA-14053).
        let is_ending = matches!(self.state, ProducerState::Committing | ProducerState::Aborting);
        self.needs_new_epoch |= !self.is_version_2() && had_sequence && !is_ending;
        self.fail(code)
    }

    /// Handles a sequence gap that the producer has detected after a batch expired. Before
    /// transaction version 2, the producer needs a new epoch even if the transaction is already
    /// ending (`TransactionManager.maybeResolveSequences`).
    ///
    /// If the abort has already begun, the Java producer never requests that epoch, and the
    /// application must replace it. `can_miss_epoch` selects that behavior.
    pub(super) fn on_sequence_gap(&mut self, can_miss_epoch: bool) {
        if self.is_version_2() || self.needs_new_epoch {
            return;
        }
        self.has_missed_epoch = can_miss_epoch && self.state == ProducerState::Aborting;
        self.needs_new_epoch = !self.has_missed_epoch;
    }

    /// Returns the new producer ID and epoch from an EndTxn response under transaction version 2. A
    /// new epoch restarts the sequence numbers.
    pub(super) fn next_identity(
        &self,
        current: Option<ProducerIdentity>,
        received: ProducerIdentity,
    ) -> Option<ProducerIdentity> {
        (self.is_version_2() && current != Some(received)).then_some(received)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ready_manager(rules: TransactionRules) -> TransactionManager {
        let mut manager = TransactionManager::new(TransactionalId::new("t1".to_owned()), rules);
        assert_eq!(manager.call(TransactionCall::Init, None), CallResult::Waiting);
        assert_eq!(manager.next_request(false), Some(TransactionRequest::Init { is_new: true }));
        assert_eq!(manager.complete(), Some(TransactionCall::Init));
        manager
    }

    #[test]
    fn commit_waits_for_sends_and_for_add_partitions_before_v2() {
        for rules in [TransactionRules::Kip98, TransactionRules::Version2] {
            let mut manager = ready_manager(rules);
            assert_eq!(manager.call(TransactionCall::Begin, None), CallResult::Done);
            manager.add_partition(QueueId::from_number(0));
            assert_eq!(
                manager.may_send(QueueId::from_number(0)),
                rules == TransactionRules::Version2
            );
            if rules == TransactionRules::Kip98 {
                assert_eq!(manager.next_request(true), Some(TransactionRequest::AddPartitions));
                manager.on_partitions_requested();
                manager.on_partitions_added();
            }
            assert_eq!(manager.call(TransactionCall::Commit, None), CallResult::Waiting);
            assert_eq!(manager.next_request(true), None);
            assert_eq!(
                manager.next_request(false),
                Some(TransactionRequest::End { is_commit: true })
            );
        }
    }

    #[test]
    fn empty_transaction_skips_end_txn() {
        let mut manager = ready_manager(TransactionRules::Version2);
        manager.call(TransactionCall::Begin, None);
        manager.call(TransactionCall::Commit, None);
        assert!(manager.can_skip_end_txn(false));
    }

    #[test]
    fn abortable_error_allows_only_abort() {
        let mut manager = ready_manager(TransactionRules::Version2);
        assert_eq!(
            manager.call(TransactionCall::Commit, None),
            CallResult::Illegal(ProducerState::Ready)
        );
        manager.call(TransactionCall::Begin, None);
        manager.add_partition(QueueId::from_number(0));
        manager.on_send_failed(ErrorCode::RequestTimedOut, true);
        assert_eq!(
            manager.call(TransactionCall::Commit, None),
            CallResult::Failed(ErrorCode::RequestTimedOut)
        );
        assert_eq!(manager.call(TransactionCall::Abort, None), CallResult::Waiting);
        assert_eq!(manager.next_request(false), Some(TransactionRequest::End { is_commit: false }));
        assert_eq!(manager.fail(ErrorCode::ProducerFenced), Some(TransactionCall::Abort));
        for call in [TransactionCall::Begin, TransactionCall::Abort, TransactionCall::Init] {
            assert_eq!(manager.call(call, None), CallResult::Failed(ErrorCode::ProducerFenced));
        }
    }

    /// This test covers only the original transaction protocol, because in transaction version 2
    /// the coordinator gives every transaction a new epoch.
    #[test]
    fn failed_send_bumps_epoch_before_v2_unless_abort_has_started() {
        let after_abort = |is_aborting_already| {
            let mut manager = ready_manager(TransactionRules::Kip98);
            manager.call(TransactionCall::Begin, None);
            manager.add_partition(QueueId::from_number(0));
            manager.on_partitions_requested();
            manager.on_partitions_added();
            if is_aborting_already {
                manager.call(TransactionCall::Abort, None);
            }
            manager.on_send_failed(ErrorCode::RequestTimedOut, true);
            manager.call(TransactionCall::Abort, None);
            assert_eq!(
                manager.next_request(false),
                Some(TransactionRequest::End { is_commit: false })
            );
            manager.on_ended();
            manager.next_request(false)
        };
        assert_eq!(after_abort(false), Some(TransactionRequest::Init { is_new: false }));
        assert_eq!(after_abort(true), None);
    }

    #[test]
    fn timed_out_call_can_be_retried() {
        let mut manager = ready_manager(TransactionRules::Version2);
        manager.call(TransactionCall::Begin, None);
        manager.add_partition(QueueId::from_number(0));
        manager.call(TransactionCall::Commit, None);
        assert_eq!(manager.call(TransactionCall::Commit, None), CallResult::Waiting);
        assert_eq!(
            manager.call(TransactionCall::Abort, None),
            CallResult::Illegal(ProducerState::Committing)
        );
    }
}
