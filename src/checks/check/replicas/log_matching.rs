//! `log-matching`: two logs that agree on an offset's epoch agree on everything below it.
//!
//! Promises: an epoch has one leader and a leader writes an offset once, so (offset, epoch) identifies a record and all before it.
//! `metadata-log-matching` claims the same for the metadata log.
//!
//! Violated: at `RecordsAppended`, `RecordsReplicated` or `LogRecovered` with a record whose epoch another replica has at the same
//! offset, while the logs differ there or below; and where a batch leaves a hole or repeats an offset. Companions: `strong-isr` and
//! `committed-kept`, when the difference is below the high watermark and in the ISR.
//!
//! Not exercised: no replica wrote at an offset that another has.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::log_copy::{LogCopy, Misfit};
use crate::check::{CheckResult, Claim};
use tribunal_model::ids::{Offset, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LogMatching(Finding);

impl LogMatching {
    /// A change of a log that this check is about.
    pub(in crate::check) fn judge_change(&mut self, ctx: CheckContext<'_>, ledger: &Ledger, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Appended { partition, batch, written } => {
                let ledger = ledger.of(partition);
                if let Some(misfit) = written.misfit {
                    self.judge_misfit(ctx, ledger, process, misfit);
                }
                self.judge(ctx, ledger, process, batch.base);
            }
            ObservedChange::Recovered { recovery, .. } => self.judge(ctx, ledger.of(recovery.partition), process, recovery.start),
            _ => {}
        }
    }

    /// After a replica wrote the offsets from `base` to the end of its log.
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, process: ProcessId, base: Offset) {
        if self.0.is_violated() {
            return;
        }
        let Some(copy) = ledger.copy(process) else { return };
        for other in ledger.copies().iter().filter(|other| other.process != process && other.end() > base) {
            self.0.judge();
            self.compare(ctx, ledger, copy, other, base);
        }
    }

    /// After an append that does not continue the log.
    fn judge_misfit(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, process: ProcessId, misfit: Misfit) {
        let name = ctx.names.process(process);
        let (offset, what) = match misfit {
            Misfit::Hole(offset) => (offset, format!("{name} skipped the offsets from {offset} on")),
            Misfit::Overlap(offset) => (offset, format!("{name} wrote offset {offset} again without a truncation")),
        };
        let detail = format!("{}: {what}", ctx.names.partition(ledger.partition));
        self.0.violate(ctx, Some(ledger.place(offset)), detail);
    }

    /// The finding, for a claim of another name.
    pub(in crate::check) fn into_finding(self) -> Finding {
        self.0
    }

    /// Compares the last offset that both logs have, and only if they differ there the offsets below.
    fn compare(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, copy: &LogCopy, other: &LogCopy, base: Offset) {
        let end = copy.end().min(other.end());
        let first = base.max(copy.start).max(other.start);
        let pair = |offset| Some((ledger.entry(copy, offset)?, ledger.entry(other, offset)?));
        let Some((mine, theirs)) = end.previous().and_then(pair) else { return };
        if mine.chain == theirs.chain {
            return;
        }
        // Records of different epochs may differ: that is a divergence which the follower will truncate (KIP-101). Within one epoch
        // there was one writer.
        let forked = (first.0..end.0)
            .map(Offset)
            .find(|offset| pair(*offset).is_some_and(|(mine, theirs)| mine.epoch == theirs.epoch && mine.chain != theirs.chain));
        let Some(offset) = forked else { return };
        let below = ledger.first_difference(copy, other, offset.next()).unwrap_or(offset);
        let detail = format!(
            "{}: {} and {} both have offset {offset} of the same epoch, but differ at offset {below}",
            ctx.names.partition(ledger.partition),
            ctx.names.process(copy.process),
            ctx.names.process(other.process),
        );
        self.0.violate(ctx, Some(ledger.place(below)), detail);
    }
}

impl Check for LogMatching {
    const CLAIM: Claim = Claim {
        name: "log-matching",
        sentence: "Two logs that agree on an offset's epoch agree on everything below it.",
        needs: "batches written by a second replica",
        unexercised: "no second replica wrote a batch",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if !change.is_of_metadata() {
            self.judge_change(ctx, &shared.ledger, change);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
