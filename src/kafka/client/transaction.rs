//! The transactions of a producer: which calls of the application are allowed, and what has to be asked of the coordinator.
//!
//! ```text
//! initTransactions ──► Ready ──► InTransaction ──► Committing ──► Ready
//!                                  │    └────────► Aborting ───► Ready
//!                                  └─ an error ──► AbortableError ──► Aborting
//! in any state:  another instance has the transactional.id ──► FatalError
//! ```
//!
//! Invariant: a commit is asked for only after every record of the transaction is acknowledged.
//!
//! Source: Kafka's `TransactionManager`; KIP-98, KIP-360, KIP-447, KIP-588, KIP-890. Called by: the sender, which sends the requests.

use tribunal_model::sorted::SortedSet;

use super::queue_id::QueueId;
use tribunal_model::config::TransactionRules;
use tribunal_model::context::ConsumedOffsets;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ProducerState, TransactionCall, TransactionalId};
use tribunal_model::ids::{BrokerId, ProducerIdentity};

/// The result of a call that did not have to wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallResult {
    Done,
    /// It returns when the coordinator has answered.
    Waiting,
    Failed(ErrorCode),
    /// The producer's state does not allow it.
    Illegal(ProducerState),
}

/// A request that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransactionRequest {
    /// With the present identity the producer continues after an error (KIP-360).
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
    /// Whether the coordinator of the consumers' group has to answer it.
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
    /// The call whose operation is under way. The application may have stopped waiting for it.
    operation: Option<TransactionCall>,
    /// The partitions that the coordinator knows, and those that it has to learn of. Not with version 2, where leaders do that.
    added: SortedSet<QueueId>,
    unadded: SortedSet<QueueId>,
    /// Those that the last request has named. Records for others may come while it is in flight, and its answer says nothing of them
    /// (`pendingPartitionsInTransaction`).
    asked: SortedSet<QueueId>,
    /// Something was added to the transaction, so that it has to be ended at the coordinator.
    is_started: bool,
    offsets: Option<ConsumedOffsets>,
    are_offsets_added: bool,
    needs_new_epoch: bool,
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
            unadded: SortedSet::new(),
            asked: SortedSet::new(),
            is_started: false,
            offsets: None,
            are_offsets_added: false,
            needs_new_epoch: false,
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

    pub(super) fn unadded(&self) -> &SortedSet<QueueId> {
        &self.unadded
    }

    fn is_version_2(&self) -> bool {
        self.rules == TransactionRules::Version2
    }

    /// The application calls. `offsets` belong to `sendOffsetsToTransaction`.
    pub(super) fn call(&mut self, call: TransactionCall, offsets: Option<ConsumedOffsets>) -> CallResult {
        let may_end = call == TransactionCall::Abort && self.state == ProducerState::AbortableError;
        if let Some(code) = self.error.filter(|_| !may_end) {
            return CallResult::Failed(code);
        }
        // The application stopped waiting for this operation after `max.block.ms`, and waits again. Offsets that were not answered
        // keep nobody from ending the transaction.
        if let Some(operation) = self.operation.filter(|operation| *operation != TransactionCall::SendOffsets) {
            return if operation == call { CallResult::Waiting } else { CallResult::Illegal(self.state) };
        }
        let next = match (call, self.state) {
            (TransactionCall::Init, ProducerState::Uninitialized) => ProducerState::Initializing,
            (TransactionCall::Begin, ProducerState::Ready) => ProducerState::InTransaction,
            (TransactionCall::Send | TransactionCall::SendOffsets, ProducerState::InTransaction) => ProducerState::InTransaction,
            (TransactionCall::Commit, ProducerState::InTransaction) => ProducerState::Committing,
            (TransactionCall::Abort, ProducerState::InTransaction | ProducerState::AbortableError) => ProducerState::Aborting,
            (_, state) => return CallResult::Illegal(state),
        };
        self.state = next;
        match call {
            TransactionCall::Begin | TransactionCall::Send => return CallResult::Done,
            TransactionCall::SendOffsets => (self.offsets, self.are_offsets_added) = (offsets, self.is_version_2()),
            TransactionCall::Abort => {
                self.offsets = None;
                self.unadded.clear();
                // Without its producer id at the coordinator nothing is left to end, and only a new identity helps.
                if self.error.take() == Some(ErrorCode::InvalidProducerIdMapping) {
                    (self.is_started, self.needs_new_epoch) = (false, true);
                }
            }
            TransactionCall::Init | TransactionCall::Commit => {}
        }
        self.operation = Some(call);
        CallResult::Waiting
    }

    /// A record for this partition is part of the transaction.
    pub(super) fn note_partition(&mut self, partition: QueueId) {
        if self.is_version_2() {
            self.is_started = true;
        } else if !self.added.contains(&partition) {
            self.unadded.insert(partition);
        }
    }

    /// Whether batches for a partition may be sent now.
    pub(super) fn may_send(&self, partition: QueueId) -> bool {
        self.state != ProducerState::FatalError && (self.is_version_2() || self.added.contains(&partition))
    }

    /// The request that is due. The end of a transaction waits for its records.
    pub(super) fn next_request(&self, has_unfinished_records: bool) -> Option<TransactionRequest> {
        match self.state {
            ProducerState::Initializing => return Some(TransactionRequest::Init { is_new: true }),
            ProducerState::Uninitialized | ProducerState::Ready | ProducerState::AbortableError | ProducerState::FatalError => {
                return None;
            }
            ProducerState::InTransaction | ProducerState::Committing | ProducerState::Aborting => {}
        }
        if !self.unadded.is_empty() {
            return Some(TransactionRequest::AddPartitions);
        }
        if self.offsets.is_some() && self.state != ProducerState::Aborting {
            return Some(if self.are_offsets_added { TransactionRequest::CommitOffsets } else { TransactionRequest::AddOffsets });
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

    /// Whether the transaction can end without a request, because nothing was added to it.
    pub(super) fn ends_by_itself(&self, has_unfinished_records: bool) -> bool {
        let is_ending = matches!(self.state, ProducerState::Committing | ProducerState::Aborting);
        is_ending && !has_unfinished_records && self.next_request(false).is_none()
    }

    /// The operation is done. Returns its call.
    pub(super) fn complete(&mut self) -> Option<TransactionCall> {
        if self.state != ProducerState::InTransaction {
            self.state = ProducerState::Ready;
            (self.is_started, self.needs_new_epoch) = (false, false);
            self.added.clear();
        }
        self.offsets = None;
        self.operation.take()
    }

    /// The error after which nothing can be sent any more (`true`), or nothing of this transaction.
    pub(super) fn standing_error(&self) -> Option<(ErrorCode, bool)> {
        let is_fatal = self.state == ProducerState::FatalError;
        self.error.filter(|_| is_fatal || self.state == ProducerState::AbortableError).map(|code| (code, is_fatal))
    }

    /// The coordinator has ended the transaction. Returns whether that completes the call: before version 2, a producer with a gap in
    /// its sequences needs a new epoch as well.
    pub(super) fn note_ended(&mut self) -> bool {
        self.is_started = false;
        !self.needs_new_epoch
    }

    /// The coordinator is asked to add the partitions that it does not know.
    pub(super) fn note_partitions_asked(&mut self) {
        self.asked.clone_from(&self.unadded);
    }

    pub(super) fn note_partitions_added(&mut self) {
        self.unadded.retain(|partition| !self.asked.contains(partition));
        self.added.append(&mut self.asked);
        self.is_started = true;
    }

    pub(super) fn note_offsets_added(&mut self) {
        (self.are_offsets_added, self.is_started) = (true, true);
    }

    /// The coordinator has added something that the application no longer wants. The transaction is open there all the same.
    pub(super) fn note_started(&mut self) {
        self.is_started = true;
    }

    pub(super) fn note_offsets_sent(&mut self) {
        self.is_started = true;
    }

    /// A request was refused for good, or a record could not be sent. Returns the call that fails with it.
    pub(super) fn fail(&mut self, code: ErrorCode) -> Option<TransactionCall> {
        let is_fatal = matches!(
            code,
            ErrorCode::ProducerFenced
                | ErrorCode::InvalidTxnState
                | ErrorCode::InvalidTransactionTimeout
                | ErrorCode::InvalidRequest
                | ErrorCode::UnknownServerError
        ) || (code == ErrorCode::InvalidProducerIdMapping && self.is_version_2());
        if self.state == ProducerState::FatalError || (self.state == ProducerState::Aborting && !is_fatal) {
            return None;
        }
        let is_abortable = !is_fatal && self.state != ProducerState::Initializing;
        self.state = if is_abortable { ProducerState::AbortableError } else { ProducerState::FatalError };
        // The first error is the one that the application has to know.
        self.error = self.error.filter(|_| is_abortable).or(Some(code));
        self.offsets = None;
        self.unadded.clear();
        self.operation.take()
    }

    /// A record could not be sent. Sequences are missing now, and before version 2 only a new epoch helps.
    pub(super) fn note_failed_record(&mut self, code: ErrorCode, had_sequence: bool) -> Option<TransactionCall> {
        // A leader's answer to a late batch. Only the coordinator knows whether the producer is fenced, and the next request asks it
        // (KIP-588).
        let code = if code == ErrorCode::InvalidTxnState { ErrorCode::TransactionAbortable } else { code };
        // Not if the transaction is being ended already (`TransactionManager.maybeTransitionToErrorState`): a batch that was given
        // up then may still arrive, and its epoch is that of the next transaction, too (KAFKA-14053).
        let is_ending = matches!(self.state, ProducerState::Committing | ProducerState::Aborting);
        self.needs_new_epoch |= !self.is_version_2() && had_sequence && !is_ending;
        self.fail(code)
    }

    /// The identity for the next transaction is known: sequences begin anew.
    pub(super) fn next_identity(&self, present: Option<ProducerIdentity>, answered: ProducerIdentity) -> Option<ProducerIdentity> {
        (self.is_version_2() && present != Some(answered)).then_some(answered)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ready(rules: TransactionRules) -> TransactionManager {
        let mut manager = TransactionManager::new(TransactionalId::new("t1".to_owned()), rules);
        assert_eq!(manager.call(TransactionCall::Init, None), CallResult::Waiting);
        assert_eq!(manager.next_request(false), Some(TransactionRequest::Init { is_new: true }));
        assert_eq!(manager.complete(), Some(TransactionCall::Init));
        manager
    }

    #[test]
    fn a_commit_waits_for_the_records_and_before_version_2_for_the_partitions() {
        for rules in [TransactionRules::Kip98, TransactionRules::Version2] {
            let mut manager = ready(rules);
            assert_eq!(manager.call(TransactionCall::Begin, None), CallResult::Done);
            manager.note_partition(QueueId::from_number(0));
            assert_eq!(manager.may_send(QueueId::from_number(0)), rules == TransactionRules::Version2);
            if rules == TransactionRules::Kip98 {
                assert_eq!(manager.next_request(true), Some(TransactionRequest::AddPartitions));
                manager.note_partitions_asked();
                manager.note_partitions_added();
            }
            assert_eq!(manager.call(TransactionCall::Commit, None), CallResult::Waiting);
            assert_eq!(manager.next_request(true), None);
            assert_eq!(manager.next_request(false), Some(TransactionRequest::End { is_commit: true }));
        }
    }

    #[test]
    fn an_empty_transaction_ends_without_a_request() {
        let mut manager = ready(TransactionRules::Version2);
        manager.call(TransactionCall::Begin, None);
        manager.call(TransactionCall::Commit, None);
        assert!(manager.ends_by_itself(false));
    }

    #[test]
    fn after_an_abortable_error_only_an_abort_is_possible() {
        let mut manager = ready(TransactionRules::Version2);
        assert_eq!(manager.call(TransactionCall::Commit, None), CallResult::Illegal(ProducerState::Ready));
        manager.call(TransactionCall::Begin, None);
        manager.note_partition(QueueId::from_number(0));
        manager.note_failed_record(ErrorCode::RequestTimedOut, true);
        assert_eq!(manager.call(TransactionCall::Commit, None), CallResult::Failed(ErrorCode::RequestTimedOut));
        assert_eq!(manager.call(TransactionCall::Abort, None), CallResult::Waiting);
        assert_eq!(manager.next_request(false), Some(TransactionRequest::End { is_commit: false }));
        assert_eq!(manager.fail(ErrorCode::ProducerFenced), Some(TransactionCall::Abort));
        for call in [TransactionCall::Begin, TransactionCall::Abort, TransactionCall::Init] {
            assert_eq!(manager.call(call, None), CallResult::Failed(ErrorCode::ProducerFenced));
        }
    }

    /// With version 2 the coordinator gives the next transaction an epoch of its own.
    #[test]
    fn before_version_2_the_next_epoch_depends_on_when_a_record_failed() {
        let after_abort = |is_aborting_already| {
            let mut manager = ready(TransactionRules::Kip98);
            manager.call(TransactionCall::Begin, None);
            manager.note_partition(QueueId::from_number(0));
            manager.note_partitions_asked();
            manager.note_partitions_added();
            if is_aborting_already {
                manager.call(TransactionCall::Abort, None);
            }
            manager.note_failed_record(ErrorCode::RequestTimedOut, true);
            manager.call(TransactionCall::Abort, None);
            assert_eq!(manager.next_request(false), Some(TransactionRequest::End { is_commit: false }));
            manager.note_ended();
            manager.next_request(false)
        };
        assert_eq!(after_abort(false), Some(TransactionRequest::Init { is_new: false }));
        assert_eq!(after_abort(true), None);
    }

    #[test]
    fn a_call_that_was_given_up_can_be_repeated() {
        let mut manager = ready(TransactionRules::Version2);
        manager.call(TransactionCall::Begin, None);
        manager.note_partition(QueueId::from_number(0));
        manager.call(TransactionCall::Commit, None);
        assert_eq!(manager.call(TransactionCall::Commit, None), CallResult::Waiting);
        assert_eq!(manager.call(TransactionCall::Abort, None), CallResult::Illegal(ProducerState::Committing));
    }
}
