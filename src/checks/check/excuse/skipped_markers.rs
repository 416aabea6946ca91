//! Excuses the effects of a marker that a coordinator skipped because its partition had no leader.
//! The transaction stays open in that partition until the producer's next marker decides it.

use super::{Case, Excuse};
use crate::check::KnownKafkaBug;
use crate::check::list::Shared;
use crate::check::violation::Particulars;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, Event, Fact, OFFSETS_TOPIC, ReplicaFact, TransactionalId};
use tribunal_model::expect::CheckId;
use tribunal_model::ids::{Offset, Step, TopicPartition};
use tribunal_trace::history::TransactionStatus;

#[derive(Clone, Debug)]
struct SkippedMarker {
    step: Step,
    id: TransactionalId,
    partition: TopicPartition,
    /// The first offset of the transaction that has stayed open.
    first: Offset,
    is_commit: bool,
    /// All partitions of the transaction.
    partitions: Vec<TopicPartition>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct MarkerEvidence(Vec<SkippedMarker>);

impl MarkerEvidence {
    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        let Fact::Replica(ReplicaFact::RequestRefused {
            api: ApiKey::WriteTxnMarkers,
            code: ErrorCode::LeaderNotAvailable,
            partition,
        }) = event.fact
        else {
            return;
        };
        let Some(ledger) = state.ledger.partition(partition) else { return };
        for (_, _, id, facts) in state.coordinator_transactions.prepared() {
            // The latest transaction counts even if it has a marker, which the next leader may lack.
            if facts.partitions.contains(&partition)
                && let Some(first) = ledger.transactions.latest_start(facts.producer.id)
            {
                self.0.push(SkippedMarker {
                    step: event.step,
                    id: id.clone(),
                    partition,
                    first,
                    is_commit: facts.state.is_commit() == Some(true),
                    partitions: facts.partitions.clone(),
                });
            }
        }
    }

    pub(super) fn skipped_marker(&self, case: Case<'_>) -> Option<Excuse> {
        let marker = self.0.iter().rev().find(|marker| marker.explains(case))?;
        Excuse::citing(KnownKafkaBug::SkippedMarker, &[marker.step])
    }
}

impl SkippedMarker {
    fn explains(&self, case: Case<'_>) -> bool {
        let Case { subject, state, detection, .. } = case;
        let Some(ledger) = state.ledger.partition(self.partition) else { return false };
        let status = ledger.transactions.status(self.first);
        let is_open = status == Some(TransactionStatus::Open);
        let opposite =
            if self.is_commit { TransactionStatus::Aborted } else { TransactionStatus::Committed };
        let is_reversed = status == Some(opposite);
        let is_in_partition = subject.partition == Some(self.partition);
        let offset = subject.position().filter(|_| is_in_partition).map(|it| it.offset);
        let has_record = offset.and_then(|it| ledger.transactions.start_of(it)) == Some(self.first);
        let is_same_id = subject.transactional_id.as_ref() == Some(&self.id);
        let group_log =
            subject.group.as_ref().and_then(|group| state.coordinator_log(OFFSETS_TOPIC, group));
        let has_offsets = group_log.is_some_and(|log| self.partitions.contains(&log));
        match (case.check, detection.kind.0) {
            (_, "hanging-transaction" | "mixed-transactions") => has_record,
            (_, "aborted-by-application" | "uncommitted-record") => has_record && is_reversed,
            (CheckId::AtomicTransactions, _) => is_same_id && is_reversed,
            (_, "missing-record") => {
                (has_record && is_reversed) || (is_open && offset >= Some(self.first))
            }
            (_, "missing-output" | "wrong-offset") => has_offsets && (is_open || is_reversed),
            (_, "duplicate-output") => {
                is_reversed
                    && (has_offsets || is_in_partition)
                    && detection.earlier_step.is_some_and(|written| written < self.step)
            }
            // The transaction blocks the consumers of its partition, and its own producer.
            (CheckId::RecoveryCompletes | CheckId::Converges, _) if is_open => {
                let is_needed = is_in_partition
                    || matches!(&detection.particulars, Particulars::Stalled(needs) if needs.partitions.contains(&self.partition));
                let is_reader = state.guarantees.read_committed.iter().any(|reader| {
                    subject.process == Some(*reader)
                        || subject
                            .group
                            .as_ref()
                            .is_some_and(|it| state.groups.is_member(*reader, it))
                });
                let is_sender = ledger.committed(self.first).is_some_and(|record| {
                    let mut sends = state.history.sends.with_content(self.partition, record.digest);
                    sends.any(|send| Some(send.producer) == subject.process)
                });
                (is_reader && is_needed) || is_sender || group_log == Some(self.partition)
            }
            _ => false,
        }
    }
}
