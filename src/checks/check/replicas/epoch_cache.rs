//! `epoch-cache`: the epoch cache matches the log.
//!
//! Promises: a replica's leader epoch cache agrees with its records. Truncation relies on it alone (KIP-101, KIP-279). An epoch may
//! start at the log end without a record yet. Offsets that the cleaner removed are not compared.
//!
//! Violated: at an `EpochStarted` if the log has a record of another epoch there, or of this or a newer epoch before; at an append
//! or a truncation before which the cache has another epoch for the log's last record; or at a `LogRecovered` whose cache has
//! another epoch for one of its batches. Companions: none.
//!
//! Not exercised: no epoch started.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::{LeaderEpoch, Offset};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct EpochCache(Finding);

impl EpochCache {
    fn judge_start(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, epoch: LeaderEpoch, start: Offset) {
        let Some(copy) = ledger.copy(ctx.event.process).filter(|_| !self.0.is_violated()) else { return };
        self.0.judge();
        let epoch_at = |offset: Offset| ledger.entry(copy, offset).map(|entry| entry.epoch);
        let wrong_there = epoch_at(start).filter(|there| *there != epoch).map(|there| (start, there));
        // The cleaner may have removed the records just before: the last one that is left decides.
        let last_held = copy.gaps.before(start).previous();
        let wrong_before = || last_held.and_then(|before| Some((before, epoch_at(before)?))).filter(|(_, before)| *before >= epoch);
        if let Some((offset, found)) = wrong_there.or_else(wrong_before) {
            self.report(ctx, ledger, offset, &format!("has the start {start} for {epoch}, but offset {offset} is of {found}"));
        }
    }

    /// The replica appends or truncates: by now its cache must have the epoch of its last record.
    fn judge_end(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        let Some(copy) = ledger.copy(ctx.event.process).filter(|_| !self.0.is_violated()) else { return };
        let Some(last) = copy.end().previous() else { return };
        let (Some(entry), Some(cached)) = (ledger.entry(copy, last), copy.cache.epoch_at(last)) else { return };
        if cached != Some(entry.epoch) {
            self.report(ctx, ledger, last, &Self::differs(last, entry.epoch, cached));
        }
    }

    fn judge_recovery(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, recovery: &RecoveryFacts) {
        let Some(copy) = ledger.copy(ctx.event.process).filter(|_| !self.0.is_violated()) else { return };
        self.0.judge();
        let cached = |copy: &LogCopy, offset| copy.cache.epoch_at(offset).flatten();
        // A segment may begin below the log start (DeleteRecords, KIP-107), for which the cache has no epochs.
        let kept = recovery.batches.iter().filter(|batch| batch.base >= recovery.start);
        let wrong = kept.map(|batch| (batch.base, batch.leader_epoch, cached(copy, batch.base)));
        if let Some((offset, epoch, cached)) = wrong.into_iter().find(|(_, epoch, cached)| *cached != Some(*epoch)) {
            self.report(ctx, ledger, offset, &Self::differs(offset, epoch, cached));
        }
    }

    fn differs(offset: Offset, epoch: LeaderEpoch, cached: Option<LeaderEpoch>) -> String {
        match cached {
            Some(cached) => format!("has {cached} for offset {offset}, which is of {epoch}"),
            None => format!("has no epoch for offset {offset}, which is of {epoch}"),
        }
    }

    fn report(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, offset: Offset, what: &str) {
        let name = ctx.names.process(ctx.event.process);
        let detail = format!("{}: the epoch cache of {name} {what}", ctx.names.partition(ledger.partition));
        self.0.violate(ctx, Some(ledger.place(offset)), detail);
    }
}

impl Check for EpochCache {
    const CLAIM: Claim = Claim {
        name: "epoch-cache",
        sentence: "The epoch cache matches the log.",
        needs: "epochs started or recovered",
        unexercised: "no epoch was started or recovered",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::EpochStarting { partition, epoch, start } => {
                self.judge_start(ctx, shared.ledger.of(partition), epoch, start);
            }
            ObservedChange::Appending { partition } | ObservedChange::Truncating { partition, .. } => {
                self.judge_end(ctx, shared.ledger.of(partition));
            }
            ObservedChange::Recovered { recovery, .. } => self.judge_recovery(ctx, shared.ledger.of(recovery.partition), recovery),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
