//! Transactional offset commits (KIP-98, KIP-447). The coordinator appends the offsets immediately
//! but keeps them pending until the transaction's marker is committed. A commit marker makes the
//! offsets visible, and an abort marker discards them.
//!
//! Invariant: while an open transaction has a pending offset for a partition, a consumer that
//! fetches that offset with `require_stable` must wait.
//!
//! Source: Kafka's `OffsetMetadataManager.commitTransactionalOffset` and `completeTransaction`.

use tribunal_model::sorted::SortedMap;

use super::GroupCoordinator;
use super::commits::{check_offset_to_commit, commit_fact, commit_record};
use super::context::CoordinatorContext;
use super::records::GroupRecord;
use super::runtime::PendingReply;
use super::writes::OnCommit;
use tribunal_model::context::ReplyTo;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupId, MemberId};
use tribunal_model::ids::{Offset, ProducerId, Step, TopicPartition};
use tribunal_model::protocol::{
    NamedPartition, OffsetCommitRequest, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};
use tribunal_model::record::{BatchBuilder, stamp_transactional};

/// An offset that takes effect when its transaction commits.
#[derive(Clone, Debug)]
pub(super) struct PendingOffset {
    pub(super) record: GroupRecord,
    /// The committing member, the member's epoch and the simulation step of the request, or `None`
    /// if the offset was loaded from the log.
    pub(super) committer: Option<(MemberId, i32, Step)>,
}

/// The pending offsets of open transactions, keyed by producer ID.
pub(super) type PendingOffsets = SortedMap<ProducerId, Vec<PendingOffset>>;

impl GroupCoordinator {
    /// Handles a TxnOffsetCommit request by writing the offsets as part of the producer's
    /// transaction.
    ///
    /// Returns the same errors as a non-transactional commit, and `INVALID_PRODUCER_EPOCH` if the
    /// producer has been fenced.
    pub fn commit_in_transaction(
        &mut self,
        request: &TxnOffsetCommitRequest,
        reply_to: ReplyTo,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) -> Result<(), ErrorCode> {
        super::errors::require_id(&request.group)?;
        let shard_id = self.shard_of(&request.group, ctx)?;
        // Since KIP-447, a producer cannot commit offsets on behalf of a consumer that has lost its
        // partitions. Earlier versions relied on producer fencing alone, which required a separate
        // `transactional.id` for each input partition.
        let is_member =
            request.epoch >= 0 || !request.member.is_empty() || request.instance.is_some();
        if is_member && ctx.variants.txn_offset_fencing.is_on() {
            // Producers cannot handle errors about member epochs or missing groups, so report
            // ILLEGAL_GENERATION. That error makes the producer abort the transaction and continue.
            let to_producer_error = |code| match code {
                ErrorCode::StaleMemberEpoch | ErrorCode::GroupIdNotFound => {
                    ErrorCode::IllegalGeneration
                }
                code => code,
            };
            match self
                .check_committer(shard_id, &as_plain_commit(request), ctx)
                .map_err(to_producer_error)
            {
                // An unfinished rebalance does not block a transactional commit
                // (`ClassicGroup.validateOffsetCommit`).
                Ok(()) | Err(ErrorCode::RebalanceInProgress) => {}
                Err(code) => return Err(code),
            }
        }
        let (mut pending, mut results) = (Vec::new(), Vec::new());
        for item in &request.partitions {
            let checked = check_offset_to_commit(item, ctx);
            if checked.is_ok() {
                let record = commit_record(&request.group, item, ctx.wall());
                pending.push(PendingOffset {
                    record,
                    committer: Some((request.member.clone(), request.epoch, ctx.latest())),
                });
            }
            results.push((item.partition.clone(), checked.err()));
        }
        let response = TxnOffsetCommitResponse { partitions: results }.into();
        if pending.is_empty() {
            ctx.reply(reply_to, response);
            return Ok(());
        }
        let now = ctx.wall();
        let mut batch = BatchBuilder::new(now);
        for (key, value) in pending.iter().map(|pending| pending.record.encode()) {
            batch.append(now, Some(&key), value.as_deref(), &[]);
        }
        let end = ctx
            .append(shard_id, &stamp_transactional(&batch.build(), request.transaction.producer))?;
        // Mark the offsets as pending before the batch is committed, so that a consumer that takes
        // over the partition waits for the transaction's outcome instead of fetching a stale
        // offset.
        self.shard_mut(shard_id)
            .pending_offsets
            .entry(request.transaction.producer.id)
            .or_default()
            .extend(pending);
        let reply = PendingReply { reply_to, response, request: request.clone().into() };
        self.delay_until_committed(
            shard_id,
            end,
            OnCommit::Reply { reply, other_writes: Vec::new() },
            ctx,
        );
        Ok(())
    }

    /// Called when a transaction marker has been appended to a loaded partition of
    /// `__consumer_offsets`. `end` is the offset after the marker.
    pub fn end_transaction(
        &mut self,
        shard_id: TopicPartition,
        producer: ProducerId,
        is_commit: bool,
        end: Offset,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        self.delay_until_committed(
            shard_id,
            end,
            OnCommit::Transaction { producer, is_commit },
            ctx,
        );
    }

    /// Applies or discards a transaction's pending offsets once its marker is committed.
    pub(super) fn complete_pending_offsets(
        &mut self,
        shard_id: TopicPartition,
        producer: ProducerId,
        is_commit: bool,
        ctx: &mut CoordinatorContext<'_, '_>,
    ) {
        let pending =
            self.shard_mut(shard_id).pending_offsets.remove(&producer).unwrap_or_default();
        for PendingOffset { record, committer } in pending.into_iter().filter(|_| is_commit) {
            self.shard_mut(shard_id).apply_offset(&record);
            let GroupRecord::Offset(_, NamedPartition { topic, partition }, _) = &record else {
                continue;
            };
            let Some(partition) = ctx.topics.partition(topic, *partition) else { continue };
            // The member is unknown if a previous coordinator accepted the commit, because the log
            // does not record the member.
            let committer = committer.unwrap_or((MemberId::default(), -1, Step::NONE));
            ctx.emit(commit_fact(&record, partition, committer));
        }
    }
}

/// Returns whether an open transaction has a pending offset for the given group and partition.
pub(super) fn is_pending(
    pending: &PendingOffsets,
    group: &GroupId,
    partition: &NamedPartition,
) -> bool {
    let is_match = |record: &GroupRecord| {
        matches!(
            record, GroupRecord::Offset(of, at, _) if of == group && at == partition
        )
    };
    pending.values().flatten().any(|pending| is_match(&pending.record))
}

/// Converts a transactional commit to a plain commit, so that both kinds can share the same
/// validation.
fn as_plain_commit(request: &TxnOffsetCommitRequest) -> OffsetCommitRequest {
    OffsetCommitRequest {
        group: request.group.clone(),
        epoch: request.epoch,
        member: request.member.clone(),
        instance: request.instance.clone(),
        partitions: request.partitions.clone(),
    }
}
