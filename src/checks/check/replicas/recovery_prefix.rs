//! `recovery-prefix`: log recovery loses at most the unsynced records at the end of the log.
//!
//! A recovered log must contain the records that were written, with no gaps and with no loss of
//! synced records. If the disk lost no data, no record may be missing. The check also covers the
//! metadata log.
//!
//! The following differences are allowed:
//!
//! * An append is reported after it completes, and a truncation is reported before it starts. A
//!   crash can therefore leave more records on disk than were reported. If nothing was appended
//!   since the last truncation, the truncated records may reappear.
//! * A deletion is reported before it is durable, so a deleted log may reappear until a new log is
//!   created.
//! * A new log may replace one that was not loaded when its partition moved to other brokers.
//! * A partially failed write is not reported, but some of its data may be on disk.
//! * After a sync falsely reports success, only data covered by a later sync is considered durable.
//! * A violation is withdrawn if the disk reports a faulty read at the same instant.
//! * An empty log may be recovered as an empty log at a different offset. A crash between deleting
//!   the last segment and creating the next segment leaves no file that records the start offset.
//!   The log then starts at the last checkpoint, as in Kafka's `LogLoader`.
//! * Records that the log cleaner has removed or was removing may be missing, even at the end of
//!   the log.
//! * A log with no synced record may be missing entirely after a power failure, because its
//!   directory entry may be unsynced.
//! * A batch's checksum does not cover the leader epoch, so bit rot can change a record's epoch
//!   without being detected.
//!
//! The check fails at a `LogRecovered` event if the log has a changed record, a gap, unexplained
//! extra records or an end offset that is too low. If the disk returned corrupted data, the log may
//! end at any offset from its start offset onward. If the replica is in the ISR, `committed-kept`
//! and `strong-isr` may also fail.
//!
//! The check is not exercised if no log was recovered.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::{DiskState, ReplicaLog};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct RecoveryPrefix(Finding);

impl RecoveryPrefix {
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        recovery: &RecoveryFacts,
    ) {
        if self.0.has_failed_in(ledger.partition) {
            return;
        }
        self.0.count_case();
        let unknown = ReplicaLog::new(ctx.event.process);
        let old = ledger.replica(ctx.event.process).unwrap_or(&unknown);
        if let Some((kind, offset, description)) = Self::first_violation(ledger, old, recovery) {
            let name = ctx.names.process(ctx.event.process);
            let detail = format!(
                "{} on {name}: after recovery, {description}",
                ctx.names.partition(ledger.partition)
            );
            self.0.violate(ctx, kind, Some(ledger.position(offset)), detail);
        }
    }

    fn first_violation(
        ledger: &PartitionLedger,
        old: &ReplicaLog,
        recovery: &RecoveryFacts,
    ) -> Option<(ViolationKind, Offset, String)> {
        let records = recovery
            .batches
            .iter()
            .flat_map(|batch| batch.records.iter().map(|record| (batch.leader_epoch, record)));
        // A snapshot may have replaced the beginning of the metadata log (KIP-630), so a higher
        // first offset is not a gap in that log.
        let mut expected = if ledger.is_data() {
            old.first_tracked_offset().max(recovery.start)
        } else {
            recovery.end
        };
        for (epoch, record) in
            records.filter(|(_, record)| record.offset >= old.first_tracked_offset())
        {
            let offset = record.offset;
            if let Some(missing) =
                (expected.0..offset.0).map(Offset).find(|missing| !old.may_be_missing(*missing))
            {
                return Some((
                    ViolationKind("gap"),
                    missing,
                    format!("offset {missing} is missing although later offsets are present"),
                ));
            }
            expected = offset.next();
            match ledger.entry(old, offset).or_else(|| old.removed_entry(offset)) {
                Some(entry) if entry.digest == record.digest && entry.epoch == epoch => {}
                // A batch's checksum does not cover the leader epoch, so a flipped bit in the epoch
                // goes undetected.
                Some(entry)
                    if entry.digest == record.digest && old.disk == DiskState::Corrupted => {}
                Some(_) => {
                    return Some((
                        ViolationKind("changed-record"),
                        offset,
                        format!("offset {offset} contains a different record"),
                    ));
                }
                None if old.has_partial_write && offset >= old.end() => {}
                None => {
                    return Some((
                        ViolationKind("extra-record"),
                        offset,
                        format!(
                            "offset {offset} is present although the log previously ended at \
                             offset {}",
                            old.end()
                        ),
                    ));
                }
            }
        }
        let batches_end = recovery.batches.last().map_or(recovery.end, |batch| batch.last.next());
        let mut skipped = (batches_end.0..recovery.end.0).map(Offset);
        if let Some(missing) = skipped.find(|offset| !old.may_be_missing(*offset)) {
            let description = format!("offset {missing} is missing although the log ends later");
            return Some((ViolationKind("gap"), missing, description));
        }
        if old.end() == old.start {
            return None; // The log was empty, so there was nothing to recover.
        }
        // If nothing above the log start offset was synced, a power failure may remove the log's
        // whole directory.
        if old.has_lost_unsynced && old.flushed <= old.start {
            return None;
        }
        let (min_end, reason) = match old.disk {
            DiskState::Intact => (old.gaps.range_start_before(old.end()), "the disk lost no data"),
            DiskState::LostUnsynced => {
                (old.gaps.range_start_before(old.flushed), "the missing records had been synced")
            }
            DiskState::Corrupted => (old.start, "corruption cannot remove the log start offset"),
        };
        (recovery.end < min_end).then(|| {
            (
                ViolationKind("log-too-short"),
                recovery.end,
                format!(
                    "the log ends at offset {} instead of offset {min_end}, although {reason}",
                    recovery.end
                ),
            )
        })
    }
}

impl Check for RecoveryPrefix {
    const INFO: CheckText = CheckText {
        sentence: "Log recovery loses at most the unsynced records at the end of the log.",
        needs: "logs recovered",
        unexercised: "no log was recovered",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::Recovering { recovery } => {
                self.evaluate(ctx, shared.ledger.expect_partition(recovery.partition), recovery);
            }
            ObservedChange::DiskReadCorrupted { partition } => self.0.retract(ctx.event, partition),
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
