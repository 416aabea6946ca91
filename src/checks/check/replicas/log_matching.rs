//! `log-matching`: if two logs have the same epoch at an offset, they are identical up to that
//! offset.
//!
//! Each epoch has one leader, and a leader writes each offset once. An offset and an epoch
//! therefore identify a record and all records before it. `metadata-log-matching` checks the same
//! property for the metadata log.
//!
//! The check fails at a `RecordsAppended`, `RecordsReplicated` or `LogRecovered` event if two
//! replicas have the same epoch at an offset but differ at or below that offset. The check also
//! fails if a batch leaves a gap or repeats an offset. If ISR members differ below the high
//! watermark, `strong-isr` and `committed-kept` also fail.
//!
//! The check is not exercised if no two replicas wrote the same offset.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::replica_log::{Discontinuity, ReplicaLog};
use crate::check::{CheckText, ViolationKind};
use tribunal_model::ids::{Offset, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LogMatching(Finding);

impl LogMatching {
    /// Checks an append to a log or the recovery of a log.
    #[inline(always)]
    pub(in crate::check) fn evaluate_change(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &Ledger,
        change: ObservedChange<'_>,
    ) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Appended { partition, batch, append_result: written } => {
                let ledger = ledger.expect_partition(partition);
                if let Some(discontinuity) = written.discontinuity {
                    self.evaluate_discontinuity(ctx, ledger, process, discontinuity);
                }
                self.evaluate(ctx, ledger, process, batch.base);
            }
            ObservedChange::Recovered { recovery, .. } => {
                self.evaluate(
                    ctx,
                    ledger.expect_partition(recovery.partition),
                    process,
                    recovery.start,
                );
            }
            _ => {}
        }
    }

    /// Compares a replica with the other replicas after it wrote the offsets from `base` to its log
    /// end offset.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        process: ProcessId,
        base: Offset,
    ) {
        if self.0.has_failed_in(ledger.partition) {
            return;
        }
        let Some(replica) = ledger.replica(process) else { return };
        for other in
            ledger.replicas().iter().filter(|other| other.process != process && other.end() > base)
        {
            self.0.count_case();
            self.compare(ctx, ledger, replica, other, base);
        }
    }

    /// Reports an append that did not start at the log end offset.
    fn evaluate_discontinuity(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        process: ProcessId,
        discontinuity: Discontinuity,
    ) {
        let name = ctx.names.process(process);
        let (kind, offset, description) = match discontinuity {
            Discontinuity::Gap(offset) => (
                ViolationKind("gap"),
                offset,
                format!("{name} left a gap in its log at offset {offset}"),
            ),
            Discontinuity::Overlap(offset) => (
                ViolationKind("overlap"),
                offset,
                format!("{name} wrote offset {offset} again without truncating its log first"),
            ),
        };
        let detail = format!("{}: {description}", ctx.names.partition(ledger.partition));
        self.0.violate(ctx, kind, Some(ledger.position(offset)), detail);
    }

    /// Returns the finding so that another check can report it under its own name.
    pub(in crate::check) fn into_finding(self) -> Finding {
        self.0
    }

    /// Compares two logs at their last common offset, and examines earlier offsets only if the logs
    /// differ there.
    fn compare(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        replica: &ReplicaLog,
        other: &ReplicaLog,
        base: Offset,
    ) {
        let end = replica.end().min(other.end());
        let first = base.max(replica.start).max(other.start);
        let pair = |offset| Some((ledger.entry(replica, offset)?, ledger.entry(other, offset)?));
        let Some((entry, other_entry)) = end.previous().and_then(pair) else { return };
        if entry.log_digest == other_entry.log_digest {
            return;
        }
        // Records from different epochs may differ, because the follower will truncate the
        // divergent part (KIP-101). Records from the same epoch must match, because an epoch has
        // only one writer.
        let divergence_from = |from: Offset| {
            (from.0..end.0).map(Offset).find(|offset| {
                pair(*offset).is_some_and(|(entry, other_entry)| {
                    entry.epoch == other_entry.epoch && entry.log_digest != other_entry.log_digest
                })
            })
        };
        let mut diverged_at = divergence_from(first);
        // A log digest takes the records below the log start offset from the committed log. If those
        // records were replaced after a loss, equal logs can have different digests.
        if diverged_at.is_some() && ledger.has_lost_committed {
            let mut common = (replica.start.max(other.start).0..end.0).map(Offset);
            let different = common.find(|offset| {
                pair(*offset).is_some_and(|(entry, other_entry)| {
                    (entry.epoch, entry.digest) != (other_entry.epoch, other_entry.digest)
                })
            });
            diverged_at = different.and_then(|offset| divergence_from(offset.max(first)));
        }
        let Some(offset) = diverged_at else { return };
        let below = ledger.first_difference(replica, other, offset.next()).unwrap_or(offset);
        let detail = format!(
            "{}: {} and {} have the same epoch at offset {offset}, but their logs differ at \
             offset {below}",
            ctx.names.partition(ledger.partition),
            ctx.names.process(replica.process),
            ctx.names.process(other.process),
        );
        self.0.violate(ctx, ViolationKind("logs-differ"), Some(ledger.position(below)), detail);
    }
}

impl Check for LogMatching {
    const INFO: CheckText = CheckText {
        sentence: "If two logs have the same epoch at an offset, they are identical up to that \
                   offset.",
        needs: "batches written by a second replica",
        unexercised: "no batch was written by a second replica",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if !change.is_metadata_change() {
            self.evaluate_change(ctx, &shared.ledger, change);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
