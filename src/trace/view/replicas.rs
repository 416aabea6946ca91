//! Applies replica and log events to the view.

use std::sync::Arc;

use super::partition::{AckedRecord, PartitionConsumer, PartitionView, ReplicaView, Role};
use super::{GroupView, View};
use tribunal_model::event::{
    LogFact, PartitionFacts, RecoveryFacts, ReplicaFact, TruncationReason,
};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::StableSort;

impl View {
    pub(super) fn apply_log(&mut self, process: ProcessId, fact: &LogFact) {
        match fact {
            LogFact::RecordsAppended { partition, batch }
            | LogFact::RecordsReplicated { partition, batch, .. } => {
                let end = batch.last.next();
                self.change_log(
                    process,
                    *partition,
                    |replica| replica.append(batch),
                    |(start, _)| (start, end),
                );
            }
            LogFact::LogTruncated { partition, to, why: reason, .. } => {
                // A log that is behind the leader's log start offset is deleted entirely and
                // restarted at that offset.
                let is_new = *reason == TruncationReason::BehindLogStart;
                let truncate = |replica: &mut ReplicaView| replica.truncate(*to, is_new);
                self.change_log(process, *partition, truncate, |(start, _)| {
                    (if is_new { *to } else { start.min(*to) }, *to)
                });
            }
            LogFact::LogStartAdvanced { partition, new, .. } => {
                // An empty log ends at its start offset, even if the start offset is now lower than
                // before.
                let end_of = |(start, end): (Offset, Offset)| {
                    if start == end { *new } else { end.max(*new) }
                };
                let advance = |replica: &mut ReplicaView| {
                    replica.log.remove_below(*new);
                    replica.retain_segments(|base| base > *new);
                    (replica.start, replica.end) = (*new, end_of((replica.start, replica.end)));
                };
                self.change_log(process, *partition, advance, |log| (*new, end_of(log)));
            }
            LogFact::SegmentRolled { partition, base } => {
                let roll = |replica: &mut ReplicaView| {
                    replica.retain_segments(|entry| entry < *base);
                    Arc::make_mut(&mut replica.segment_bases).push(*base);
                };
                self.change_log(process, *partition, roll, |log| log);
            }
            LogFact::LogRecovered { recovery } => {
                let recover = |replica: &mut ReplicaView| replica.recover(recovery);
                self.change_log(process, recovery.partition, recover, |_| {
                    (recovery.start, recovery.end)
                });
            }
            LogFact::LogFenced { partition, why: reason, .. } => {
                let reason = Arc::clone(reason);
                self.change_log(
                    process,
                    *partition,
                    |replica| replica.trouble = Some(reason),
                    |log| log,
                );
            }
            LogFact::LogRefused { partition, why: reason } => {
                self.change_log(
                    process,
                    *partition,
                    |replica| replica.go_offline(reason),
                    |log| log,
                );
            }
            LogFact::LogDirectoryFailed { directory, .. } => {
                Arc::make_mut(&mut self.process_mut(process).disk.failed).push(*directory);
            }
            LogFact::LogCreated { partition } => {
                let begin = |replica: &mut ReplicaView| {
                    replica.truncate(Offset::ZERO, true);
                    replica.high_watermark = Offset::ZERO;
                };
                self.change_log(process, *partition, begin, |_| (Offset::ZERO, Offset::ZERO));
            }
            LogFact::LogDeleted { partition } => {
                let delete = |replica: &mut ReplicaView| {
                    replica.truncate(Offset::ZERO, true);
                    (replica.role, replica.isr, replica.high_watermark) =
                        (Role::None, None, Offset::ZERO);
                    replica.is_deleted = true;
                };
                self.change_log(process, *partition, delete, |_| (Offset::ZERO, Offset::ZERO));
            }
            LogFact::SegmentCleaned { cleaned } => {
                let clean = |replica: &mut ReplicaView| {
                    cleaned.dropped.iter().for_each(|(offset, _)| replica.log.remove(*offset));
                    replica.cleaned = replica.cleaned.max(Some(cleaned.end));
                    replica.retain_segments(|base| base <= cleaned.base || base >= cleaned.end);
                };
                self.change_log(process, cleaned.partition, clean, |log| log);
            }
            LogFact::CleaningFinished { partition, end, .. } => {
                self.change_log(
                    process,
                    *partition,
                    |replica| replica.cleaned = replica.cleaned.max(Some(*end)),
                    |log| log,
                );
            }
            LogFact::CleaningFailed { partition, .. } => {
                self.change_log(
                    process,
                    *partition,
                    |replica| replica.is_uncleanable = true,
                    |log| log,
                );
            }
            LogFact::TransactionBegan { partition, .. }
            | LogFact::TransactionEnded { partition, .. } => {
                if let (ProcessId::Broker(leader), Some(view)) =
                    (process, self.partition_mut(*partition))
                {
                    view.apply_transaction(leader, fact);
                }
            }
            // When retention deletes a segment, the accompanying `LogStartAdvanced` event removes
            // the records.
            _ => {}
        }
    }

    /// Applies `change` to a broker's replica. For the metadata log, the view tracks only the start
    /// and end offsets, which the `update_bounds` closure updates.
    fn change_log(
        &mut self,
        process: ProcessId,
        partition: TopicPartition,
        change: impl FnOnce(&mut ReplicaView),
        update_bounds: impl FnOnce((Offset, Offset)) -> (Offset, Offset),
    ) {
        if partition == TopicPartition::METADATA {
            let entry = self.process_mut(process);
            entry.metadata_log = update_bounds(entry.metadata_log);
        } else if let ProcessId::Broker(broker) = process
            && let Some(replica) = self.replica_mut(partition, broker)
        {
            change(replica);
        }
    }

    pub(super) fn apply_replica(&mut self, broker: BrokerId, fact: &ReplicaFact) {
        match fact {
            ReplicaFact::BecameLeader { partition, epoch, high_watermark, isr, .. } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    (replica.role, replica.has_led) = (Role::Leader { epoch: *epoch }, true);
                    (replica.high_watermark, replica.isr) = (*high_watermark, Some((*isr, *isr)));
                    replica.is_deleted = false;
                }
            }
            ReplicaFact::BecameFollower { partition, epoch, leader, high_watermark, .. } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    (replica.role, replica.isr) =
                        (Role::Follower { epoch: *epoch, leader: *leader }, None);
                    (replica.high_watermark, replica.is_deleted) = (*high_watermark, false);
                }
            }
            ReplicaFact::HighWatermarkAdvanced { partition, new, .. }
            | ReplicaFact::HighWatermarkLearned { partition, new, .. } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    replica.high_watermark = *new;
                }
            }
            ReplicaFact::IsrProposed { partition, maximal, .. } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    replica.isr = Some((replica.isr.map_or(*maximal, |(isr, _)| isr), *maximal));
                }
            }
            ReplicaFact::IsrAdopted { partition, isr, maximal, .. } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    replica.isr = Some((*isr, *maximal));
                }
            }
            ReplicaFact::ReplicaOffline { partition, why: reason } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    replica.go_offline(reason);
                }
            }
            ReplicaFact::ReplicaResigned { partition, .. } => {
                if let Some(replica) = self.replica_mut(*partition, broker) {
                    (replica.role, replica.isr) = (Role::None, None);
                }
            }
            // The view shows the followers' actual logs rather than the leader's knowledge of them.
            _ => {}
        }
    }

    pub(super) fn advance_consumer(
        &mut self,
        consumer: ProcessId,
        id: TopicPartition,
        position: Offset,
        high_watermark: Option<Offset>,
    ) {
        let Some(partition) = self.partition_mut(id) else { return };
        if let Some(consumer_view) =
            partition.readers.iter_mut().find(|consumer_view| consumer_view.consumer == consumer)
        {
            (consumer_view.position, consumer_view.high_watermark) =
                (position, high_watermark.or(consumer_view.high_watermark));
            // Setting the position explicitly resets the processing progress.
            consumer_view.processed = consumer_view.processed.filter(|_| high_watermark.is_some());
            return;
        }
        let is_member = |group: &&GroupView| {
            group.consumer(consumer).is_some_and(|entry| entry.owns.contains(&id))
        };
        let group = self.groups().find(is_member).map(|group| Arc::clone(&group.group));
        if let Some(partition) = self.partition_mut(id) {
            partition.readers.push(PartitionConsumer {
                consumer,
                position,
                high_watermark,
                group,
                processed: None,
                is_paused: false,
            });
        }
    }
}

impl PartitionView {
    pub(super) fn replica_mut(&mut self, broker: BrokerId) -> &mut ReplicaView {
        let index =
            self.replicas.iter().position(|replica| replica.broker == broker).unwrap_or_else(
                || {
                    self.replicas.push(ReplicaView::new(broker));
                    self.replicas.len() - 1
                },
            );
        self.replicas.get_mut(index).expect("the entry was just found or inserted")
    }

    /// Applies the committed metadata. `dead` lists the replicas whose processes are down.
    pub(super) fn commit(&mut self, metadata: &Arc<PartitionFacts>, dead: &[BrokerId]) {
        for broker in &metadata.replicas {
            self.replica_mut(*broker).is_up = !dead.contains(broker);
        }
        let index_of = |broker: BrokerId| {
            metadata.replicas.iter().position(|replica| *replica == broker).unwrap_or(usize::MAX)
        };
        self.replicas.stable_sort_by_key(|replica| index_of(replica.broker));
        self.committed = Some(Arc::clone(metadata));
    }

    pub(super) fn acknowledge(&mut self, offset: Offset, mut acked: AckedRecord) {
        let stored = self
            .replicas_with_record(offset, acked.digest)
            .find_map(|replica| replica.record(offset));
        acked.key = stored.and_then(|record| record.key.cloned());
        // Two records can be acknowledged at the same offset only if the first record was lost.
        if let Some(earlier) =
            self.acked.get(offset).cloned().filter(|earlier| earlier.digest != acked.digest)
        {
            Arc::make_mut(&mut self.overwritten).push((offset, earlier));
        }
        self.acked.set(offset, acked);
    }

    /// Marks the partition's records below `end` as processed by the application.
    pub(super) fn process(&mut self, consumer: ProcessId, end: Offset) {
        if let Some(consumer_view) =
            self.readers.iter_mut().find(|consumer_view| consumer_view.consumer == consumer)
        {
            consumer_view.processed = Some(end);
        }
    }
}

impl ReplicaView {
    /// Forgets the segments whose base offset does not satisfy `keep`. The list is copied only if
    /// it changes.
    fn retain_segments(&mut self, keep: impl Fn(Offset) -> bool) {
        if !self.segment_bases.iter().all(|base| keep(*base)) {
            Arc::make_mut(&mut self.segment_bases).retain(|base| keep(*base));
        }
    }

    fn truncate(&mut self, to: Offset, is_reset: bool) {
        self.retain_segments(|base| base <= to && !is_reset);
        self.log.remove_from(to);
        self.end = to;
        self.cleaned = self.cleaned.map(|cleaned| cleaned.min(to));
        if is_reset {
            self.log.clear();
            self.cleaned = None;
            self.start = to;
        }
    }

    fn recover(&mut self, recovery: &RecoveryFacts) {
        self.log.clear();
        for batch in &recovery.batches {
            self.append(batch);
        }
        (self.start, self.end, self.high_watermark) =
            (recovery.start, recovery.end, recovery.high_watermark);
        (self.is_deleted, self.is_uncleanable) = (false, false);
        self.retain_segments(|base| base <= recovery.end);
    }

    fn go_offline(&mut self, reason: &Arc<String>) {
        (self.role, self.isr, self.trouble) = (Role::Offline, None, Some(Arc::clone(reason)));
    }
}
