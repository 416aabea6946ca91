//! Applies log events: appends, truncations, flushes and recoveries.

use super::{Listeners, SharedState};
use crate::check::change::ObservedChange;
use tribunal_model::event::{BatchFacts, LogFact, RecoveryFacts, TruncationReason};
use tribunal_model::ids::{Offset, TopicPartition};

impl SharedState {
    pub(super) fn apply_log(&mut self, checks: &mut Listeners<'_>, fact: &LogFact) {
        let event = checks.event;
        self.apply_log_transaction(checks, fact);
        match fact {
            LogFact::RecordsAppended { partition, batch } => {
                self.ledger.partition_mut(*partition).recent_ends.on_append(event.at, batch.base);
                self.append(checks, *partition, batch);
            }
            LogFact::RecordsReplicated { partition, from, batch } => {
                self.ledger.partition_mut(*partition).apply_leader_start(event.process, *from);
                self.append(checks, *partition, batch);
            }
            LogFact::LogTruncated { partition, to, why: reason, .. } => {
                self.truncate(checks, *partition, *to, *reason);
            }
            LogFact::LogFlushed { partition, to } => {
                let replica = self.ledger.partition_mut(*partition).replica_mut(event.process);
                replica.before_sync = replica
                    .before_sync
                    .filter(|(at, _)| *at == event.at)
                    .or(Some((event.at, replica.flushed)));
                replica.flushed = replica.flushed.max(*to);
            }
            LogFact::LogStartAdvanced { partition, new, .. } => {
                let ledger = self.ledger.partition_mut(*partition);
                // A follower whose log ends below the leader's log start offset discards its log
                // and restarts at that offset (`UnifiedLog.truncateFullyAndStartAt`).
                let is_reset =
                    ledger.replica(event.process).is_some_and(|replica| *new > replica.end());
                ledger.advance_start(event.process, *new);
                checks.notify(
                    self,
                    ObservedChange::StartAdvanced { partition: *partition, start: *new, is_reset },
                );
            }
            LogFact::SegmentRolled { partition, base } => {
                self.sends.snapshots.take((event.process, *partition), *base);
            }
            LogFact::LogRecovered { recovery } => self.recover(checks, recovery),
            LogFact::EpochStarted { partition, epoch, start } => {
                self.detect_recreated_log(checks, *partition, *start);
                checks.notify(
                    self,
                    ObservedChange::EpochStarting {
                        partition: *partition,
                        epoch: *epoch,
                        start: *start,
                    },
                );
                self.ledger
                    .partition_mut(*partition)
                    .replica_mut(event.process)
                    .epoch_cache
                    .start(*epoch, *start);
            }
            // Deleting a replica is not data loss if the controller has removed the replica from
            // the partition.
            LogFact::LogDeleted { partition } => {
                self.ledger.partition_mut(*partition).delete_replica(event.process);
                checks.notify(self, ObservedChange::LogDeleted { partition: *partition });
                self.compare_isr(checks, *partition);
            }
            // If a new log replaces an existing log, all records were lost, as if an empty log had
            // been recovered. A stray log on an intact disk counts as deleted instead.
            LogFact::LogCreated { partition } => {
                let ledger = self.ledger.partition_mut(*partition);
                match ledger.replica(event.process).filter(|old| old.end() > Offset::ZERO) {
                    Some(old) if old.is_stray && !old.is_suspect => {
                        ledger.delete_replica(event.process);
                        checks.notify(self, ObservedChange::LogDeleted { partition: *partition });
                    }
                    Some(_) => self.recover(checks, &RecoveryFacts::empty(*partition)),
                    None => {}
                }
            }
            LogFact::LogRefused { partition, .. } => {
                self.ledger.partition_mut(*partition).replica_mut(event.process).is_offline = true;
            }
            _ => self.apply_cleaner(event, fact),
        }
    }

    /// Detects a log that was recreated instead of recovered because its directory was lost. No
    /// event reports a recreated log, so the loss is inferred when the restarted broker reports a
    /// lower log end offset than before.
    pub(super) fn detect_recreated_log(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        end: Offset,
    ) {
        let replica = self.ledger.partition_mut(partition).replica_mut(checks.event.process);
        if !std::mem::take(&mut replica.awaits_recovery) || end >= replica.end() {
            return;
        }
        let empty_recovery = RecoveryFacts {
            start: end,
            end,
            high_watermark: end,
            ..RecoveryFacts::empty(partition)
        };
        self.recover(checks, &empty_recovery);
    }

    fn append(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        batch: &BatchFacts,
    ) {
        self.detect_recreated_log(checks, partition, batch.base);
        checks.notify_inline(self, ObservedChange::Appending { partition });
        let append_result =
            self.ledger.partition_mut(partition).append(checks.event.process, batch);
        checks.notify_inline(
            self,
            ObservedChange::Appended { partition, batch, append_result: &append_result },
        );
    }

    fn truncate(
        &mut self,
        checks: &mut Listeners<'_>,
        partition: TopicPartition,
        to: Offset,
        reason: TruncationReason,
    ) {
        self.ledger.partition_mut(partition);
        checks.notify(self, ObservedChange::Truncating { partition, to, reason });
        self.ledger.partition_mut(partition).truncate(checks.event.process, to);
        self.sends.snapshots.load((checks.event.process, partition), to, checks.event.step);
        checks.notify(self, ObservedChange::Truncated { partition, to });
        self.compare_isr(checks, partition);
    }

    fn recover(&mut self, checks: &mut Listeners<'_>, recovery: &RecoveryFacts) {
        self.ledger.partition_mut(recovery.partition);
        let replica = (checks.event.process, recovery.partition);
        self.sends.snapshots.take(replica, recovery.end);
        self.sends.snapshots.load(replica, recovery.end, checks.event.step);
        checks.notify(self, ObservedChange::Recovering { recovery });
        let removed =
            self.ledger.partition_mut(recovery.partition).recover(checks.event.process, recovery);
        checks.notify(self, ObservedChange::Recovered { recovery, removed: &removed });
        self.compare_isr(checks, recovery.partition);
    }
}
