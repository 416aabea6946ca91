//! `epoch-cache`: a replica's leader epoch cache matches its log.
//!
//! Log truncation relies entirely on this cache (KIP-101, KIP-279). An epoch may start at the log
//! end offset before it has any records. Offsets that the log cleaner removed are not compared.
//!
//! The check fails in these cases:
//!
//! * At an `EpochStarted` event, the record at the start offset has a different epoch, or the
//!   preceding record has the same or a newer epoch.
//! * Before an append or a truncation, the cache has the wrong epoch for the last record in the
//!   log.
//! * At a `LogRecovered` event, the cache has the wrong epoch for a batch.
//!
//! No other check detects these errors. The check is not exercised if no epoch started.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct EpochCache(Finding);

impl EpochCache {
    fn evaluate_start(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        epoch: LeaderEpoch,
        start: Offset,
    ) {
        let Some(replica) =
            ledger.replica(ctx.event.process).filter(|_| !self.0.has_failed_in(ledger.partition))
        else {
            return;
        };
        self.0.count_case();
        let epoch_at = |offset: Offset| ledger.entry(replica, offset).map(|entry| entry.epoch);
        let mismatch_at_start =
            epoch_at(start).filter(|actual| *actual != epoch).map(|actual| (start, actual));
        // The log cleaner may have removed the immediately preceding records, so use the last
        // record that remains.
        let last_present = replica.gaps.range_start_before(start).previous();
        let mismatch_before = || {
            last_present
                .and_then(|before| Some((before, epoch_at(before)?)))
                .filter(|(_, before)| *before >= epoch)
        };
        if let Some((offset, found)) = mismatch_at_start.or_else(mismatch_before) {
            self.report(
                ctx,
                ViolationKind("wrong-epoch-start"),
                ledger,
                offset,
                &format!(
                    "starts epoch {epoch} at offset {start}, but offset {offset} was written in \
                     epoch {found}",
                    epoch = epoch.0,
                    found = found.0
                ),
            );
        }
    }

    /// Verifies that the cache has the correct epoch for the log's last record. This method runs
    /// before each append or truncation.
    fn evaluate_end(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        let Some(replica) =
            ledger.replica(ctx.event.process).filter(|_| !self.0.has_failed_in(ledger.partition))
        else {
            return;
        };
        let Some(last) = replica.end().previous() else { return };
        let (Some(entry), Some(cached)) =
            (ledger.entry(replica, last), replica.epoch_cache.epoch_at(last))
        else {
            return;
        };
        if cached != Some(entry.epoch) {
            let (kind, description) = Self::describe_mismatch(last, entry.epoch, cached);
            self.report(ctx, kind, ledger, last, &description);
        }
    }

    fn evaluate_recovery(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        recovery: &RecoveryFacts,
    ) {
        let Some(replica) =
            ledger.replica(ctx.event.process).filter(|_| !self.0.has_failed_in(ledger.partition))
        else {
            return;
        };
        self.0.count_case();
        let cached = |replica: &ReplicaLog, offset| replica.epoch_cache.epoch_at(offset).flatten();
        // A segment may begin below the log start offset (DeleteRecords, KIP-107), and the cache
        // has no epochs for those offsets.
        let retained = recovery.batches.iter().filter(|batch| batch.base >= recovery.start);
        let mismatch =
            retained.map(|batch| (batch.base, batch.leader_epoch, cached(replica, batch.base)));
        if let Some((offset, epoch, cached)) =
            mismatch.into_iter().find(|(_, epoch, cached)| *cached != Some(*epoch))
        {
            let (kind, description) = Self::describe_mismatch(offset, epoch, cached);
            self.report(ctx, kind, ledger, offset, &description);
        }
    }

    fn describe_mismatch(
        offset: Offset,
        epoch: LeaderEpoch,
        cached: Option<LeaderEpoch>,
    ) -> (ViolationKind, String) {
        match cached {
            Some(cached) => (
                ViolationKind("wrong-epoch"),
                format!(
                    "has epoch {cached} for offset {offset}, which was written in epoch {epoch}",
                    cached = cached.0,
                    epoch = epoch.0
                ),
            ),
            None => (
                ViolationKind("missing-epoch"),
                format!(
                    "has no epoch for offset {offset}, which was written in epoch {epoch}",
                    epoch = epoch.0
                ),
            ),
        }
    }

    fn report(
        &mut self,
        ctx: CheckContext<'_>,
        kind: ViolationKind,
        ledger: &PartitionLedger,
        offset: Offset,
        description: &str,
    ) {
        let name = ctx.names.process(ctx.event.process);
        let detail = format!(
            "the leader epoch cache of {} on {name} {description}",
            ctx.names.partition(ledger.partition)
        );
        self.0.violate(ctx, kind, Some(ledger.position(offset)), detail);
    }
}

impl Check for EpochCache {
    const INFO: CheckText = CheckText {
        sentence: "A replica's leader epoch cache matches its log.",
        needs: "leader epochs started or recovered",
        unexercised: "no replica started or recovered a leader epoch",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::EpochStarting { partition, epoch, start } => {
                self.evaluate_start(ctx, shared.ledger.expect_partition(partition), epoch, start);
            }
            ObservedChange::Appending { partition }
            | ObservedChange::Truncating { partition, .. } => {
                self.evaluate_end(ctx, shared.ledger.expect_partition(partition));
            }
            ObservedChange::Recovered { recovery, .. } => {
                self.evaluate_recovery(
                    ctx,
                    shared.ledger.expect_partition(recovery.partition),
                    recovery,
                );
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
