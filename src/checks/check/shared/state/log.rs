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
                self.ledger.partition_mut(*partition).pace.note(event.at, batch.base);
                self.append(checks, *partition, batch);
            }
            LogFact::RecordsReplicated { partition, from, batch } => {
                self.ledger.partition_mut(*partition).follow_start(event.process, *from);
                self.append(checks, *partition, batch);
            }
            LogFact::LogTruncated { partition, to, why, .. } => self.truncate(checks, *partition, *to, *why),
            LogFact::LogFlushed { partition, to } => {
                let copy = self.ledger.partition_mut(*partition).copy_mut(event.process);
                copy.flushed = copy.flushed.max(*to);
            }
            LogFact::LogStartAdvanced { partition, new, .. } => {
                let ledger = self.ledger.partition_mut(*partition);
                // A follower whose log ends below the leader's log start offset discards its log and restarts at that offset
                // (`UnifiedLog.truncateFullyAndStartAt`).
                let is_anew = ledger.copy(event.process).is_some_and(|copy| *new > copy.end());
                ledger.advance_start(event.process, *new);
                checks.notify(self, ObservedChange::StartAdvanced { partition: *partition, start: *new, is_anew });
            }
            LogFact::LogRecovered { recovery } => self.recover(checks, recovery),
            LogFact::EpochStarted { partition, epoch, start } => {
                self.note_begun_empty(checks, *partition, *start);
                checks.notify(self, ObservedChange::EpochStarting { partition: *partition, epoch: *epoch, start: *start });
                self.ledger.partition_mut(*partition).copy_mut(event.process).cache.start(*epoch, *start);
            }
            // Deleting a replica is not data loss if the controller has removed the replica from the partition.
            LogFact::LogDeleted { partition } => {
                self.ledger.partition_mut(*partition).delete_copy(event.process);
                checks.notify(self, ObservedChange::LogDeleted { partition: *partition });
                self.compare_isr(checks, *partition);
            }
            // If a new log replaces an existing log, all records were lost, as if an empty log had been recovered.
            LogFact::LogCreated { partition } => {
                let copy = self.ledger.partition_mut(*partition).copy(event.process);
                if copy.is_some_and(|copy| copy.end() > Offset::ZERO) {
                    self.recover(checks, &RecoveryFacts::of_nothing(*partition));
                }
            }
            LogFact::LogRefused { partition, .. } => {
                self.ledger.partition_mut(*partition).copy_mut(event.process).is_offline = true;
            }
            _ => self.apply_upkeep(event, fact),
        }
    }

    /// Detects a log that was recreated instead of recovered because its directory was lost. No event reports a recreated log, so
    /// the loss is inferred when the restarted broker reports a lower log end offset than before.
    pub(super) fn note_begun_empty(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition, end: Offset) {
        let copy = self.ledger.partition_mut(partition).copy_mut(checks.event.process);
        if !std::mem::take(&mut copy.is_unread) || end >= copy.end() {
            return;
        }
        let nothing = RecoveryFacts { start: end, end, high_watermark: end, ..RecoveryFacts::of_nothing(partition) };
        self.recover(checks, &nothing);
    }

    fn append(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition, batch: &BatchFacts) {
        self.note_begun_empty(checks, partition, batch.base);
        checks.notify(self, ObservedChange::Appending { partition });
        let written = self.ledger.partition_mut(partition).append(checks.event.process, batch);
        checks.notify(self, ObservedChange::Appended { partition, batch, written: &written });
    }

    fn truncate(&mut self, checks: &mut Listeners<'_>, partition: TopicPartition, to: Offset, why: TruncationReason) {
        self.ledger.partition_mut(partition);
        checks.notify(self, ObservedChange::Truncating { partition, to, why });
        self.ledger.partition_mut(partition).truncate(checks.event.process, to);
        checks.notify(self, ObservedChange::Truncated { partition, to });
        self.compare_isr(checks, partition);
    }

    fn recover(&mut self, checks: &mut Listeners<'_>, recovery: &RecoveryFacts) {
        self.ledger.partition_mut(recovery.partition);
        checks.notify(self, ObservedChange::Recovering { recovery });
        let gone = self.ledger.partition_mut(recovery.partition).recover(checks.event.process, recovery);
        checks.notify(self, ObservedChange::Recovered { recovery, gone: &gone });
        self.compare_isr(checks, recovery.partition);
    }
}
