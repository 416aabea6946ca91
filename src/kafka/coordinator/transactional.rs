//! Transactional offset commits (KIP-98, KIP-447). The coordinator appends the offsets immediately
//! but keeps them pending until the transaction's marker is committed. A commit marker makes the
//! offsets visible, and an abort marker discards them.
//!
//! Invariant: while an open transaction has a pending offset for a partition, a consumer that
//! fetches that offset with `require_stable` must wait.
//!
//! Source: Kafka's `OffsetMetadataManager.commitTransactionalOffset` and `completeTransaction`.

use super::shard::CoordinatorShard;
use tribunal_model::sorted::{SortedMap, SortedSet};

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
    /// The offset after the record's batch in `__consumer_offsets`.
    end: Offset,
    /// Whether a later record for the same partition has taken effect.
    is_overridden: bool,
}

/// The pending offsets of open transactions, keyed by producer ID.
pub(super) type PendingOffsets = SortedMap<ProducerId, Vec<PendingOffset>>;

impl CoordinatorShard {
    pub(super) fn add_pending(
        &mut self,
        producer: ProducerId,
        record: GroupRecord,
        committer: Option<(MemberId, i32, Step)>,
        end: Offset,
    ) {
        let id = record.group();
        if !self.groups.contains_key(id) {
            self.offsets.entry(id.clone()).or_default();
        }
        let pending = PendingOffset { record, committer, end, is_overridden: false };
        self.pending_offsets.entry(producer).or_default().push(pending);
    }

    /// Keeps the pending offsets that precede `record` in the log from taking effect. Compaction
    /// retains only the later record, so every coordinator must prefer that one.
    pub(super) fn override_pending(&mut self, record: &GroupRecord, end: Offset) {
        let GroupRecord::Offset(group, partition, value) = record else { return };
        // Source: `OffsetMetadataManager.replayEndTransactionMarker`.
        for offsets in self.pending_offsets.values_mut() {
            offsets.retain_mut(|pending| {
                let is_earlier =
                    pending.end < end && pending.partition_in(group) == Some(partition);
                pending.is_overridden |= is_earlier;
                // After a deletion, consumers no longer wait for the transaction.
                !is_earlier || value.is_some()
            });
        }
    }

    /// Ends a transaction, and returns its offsets that have taken effect.
    pub(super) fn end_transaction(
        &mut self,
        producer: ProducerId,
        is_commit: bool,
    ) -> Vec<PendingOffset> {
        let mut offsets = self.pending_offsets.remove(&producer).unwrap_or_default();
        offsets.retain(|pending| is_commit && !pending.is_overridden);
        for pending in &offsets {
            self.override_pending(&pending.record, pending.end);
            self.apply_offset(&pending.record);
        }
        offsets
    }

    /// Returns the partitions of a group whose pending offsets a deletion or an expiry considers.
    pub(super) fn pending_partitions(&self, group: &GroupId) -> SortedSet<&NamedPartition> {
        // Source: `OffsetMetadataManager.deleteAllOffsets`.
        self.pending_offsets.values().flatten().filter_map(|it| it.partition_in(group)).collect()
    }

    /// Returns the partitions for which a group has a committed or pending offset.
    pub(super) fn partitions_with_offset(&self, group: &GroupId) -> SortedSet<&NamedPartition> {
        let mut partitions = self.pending_partitions(group);
        partitions.extend(self.offsets.get(group).into_iter().flat_map(|it| it.stored.keys()));
        partitions
    }
}

impl PendingOffset {
    fn partition_in(&self, group: &GroupId) -> Option<&NamedPartition> {
        match &self.record {
            GroupRecord::Offset(id, partition, _) if id == group => Some(partition),
            _ => None,
        }
    }
}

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
            // Unlike a plain commit, this one does not extend the member's session.
            match self
                .check_committer(shard_id, &as_plain_commit(request), false, ctx)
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
                pending.push(commit_record(&request.group, item, ctx.wall()));
            }
            results.push((item.partition.clone(), checked.err()));
        }
        let response = TxnOffsetCommitResponse { partitions: results }.into();
        if pending.is_empty() {
            ctx.reply(reply_to, response);
            return Ok(());
        }
        let committer = (request.member.clone(), request.epoch, ctx.latest());
        let now = ctx.wall();
        let mut batch = BatchBuilder::new(now);
        for (key, value) in pending.iter().map(GroupRecord::encode) {
            batch.append(now, Some(&key), value.as_deref(), &[]);
        }
        let end = ctx
            .append(shard_id, &stamp_transactional(&batch.build(), request.transaction.producer))?;
        // Mark the offsets as pending before the batch is committed, so that a consumer that takes
        // over the partition waits for the transaction's outcome instead of fetching a stale
        // offset.
        let producer = request.transaction.producer.id;
        for record in pending {
            self.shard_mut(shard_id).add_pending(producer, record, Some(committer.clone()), end);
        }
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
        let applied = self.shard_mut(shard_id).end_transaction(producer, is_commit);
        for PendingOffset { record, committer, .. } in applied {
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
    pending.values().flatten().any(|pending| pending.partition_in(group) == Some(partition))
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
