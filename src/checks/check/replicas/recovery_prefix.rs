//! `recovery-prefix`: a recovered log is the old one minus an unsynced suffix.
//!
//! Promises: a recovered log has the records that were written, with none missing in the middle or below the last sync, and none
//! missing at all unless the disk lost data. This also holds for the metadata log.
//!
//! What may differ:
//!
//! * An append is reported when it is done, a truncation before it is done. A crash in between leaves more than was reported: the
//!   log may go on with the records of its last truncation, if nothing was appended since. A deletion is reported before it is
//!   durable: the log may come back, until another is created.
//! * A write that failed half-way is not reported, and a part of it may be there. After a sync that lied, only later syncs count. A
//!   finding is taken back if the disk reports a failed read in the same turn.
//! * An empty log may come back empty at another offset: a crash between the removal of its last segment and the creation of the
//!   next leaves no file with its start, and it starts at the last checkpoint (as Kafka's `LogLoader` does).
//! * Records that a cleaner has removed, or was removing, may be missing, at the end too.
//! * A batch's checksum does not cover its leader epoch, so a disk that flips bits may return the same record with another epoch.
//!
//! Violated: at the `LogRecovered` with another record than the old log, with a missing one in the middle, with more records than
//! excused above, or with too early an end. (A disk that returned other bytes than were written excuses any earlier end.)
//! Companions: `committed-kept` and `strong-isr`, when the replica is in the ISR.
//!
//! Not exercised: no log was recovered.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::{DiskState, LogCopy};
use crate::check::{CheckResult, Claim};
use tribunal_model::event::RecoveryFacts;
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct RecoveryPrefix(Finding);

impl RecoveryPrefix {
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, recovery: &RecoveryFacts) {
        if self.0.is_violated() {
            return;
        }
        self.0.judge();
        let unknown = LogCopy::new(ctx.event.process);
        let old = ledger.copy(ctx.event.process).unwrap_or(&unknown);
        if let Some((offset, what)) = Self::first_wrong(ledger, old, recovery) {
            let name = ctx.names.process(ctx.event.process);
            let detail = format!("{} on {name}: {what}", ctx.names.partition(ledger.partition));
            self.0.violate(ctx, Some(ledger.place(offset)), detail);
        }
    }

    fn first_wrong(ledger: &PartitionLedger, old: &LogCopy, recovery: &RecoveryFacts) -> Option<(Offset, String)> {
        let records = recovery.batches.iter().flat_map(|batch| batch.records.iter().map(|record| (batch.leader_epoch, record)));
        // A snapshot may have replaced the beginning of the metadata log (KIP-630), so a later first record leaves no hole there.
        let mut expected = if ledger.is_data() { old.known_from().max(recovery.start) } else { recovery.end };
        for (epoch, record) in records.filter(|(_, record)| record.offset >= old.known_from()) {
            let offset = record.offset;
            if let Some(missing) = (expected.0..offset.0).map(Offset).find(|missing| !old.may_lack(*missing)) {
                return Some((missing, format!("offset {missing} is missing, but later offsets are there")));
            }
            expected = offset.next();
            match ledger.entry(old, offset).or_else(|| old.entry_cut_off(offset)) {
                Some(entry) if entry.digest == record.digest && entry.epoch == epoch => {}
                // The checksum of a batch does not cover its leader epoch, so a flipped bit there goes unnoticed.
                Some(entry) if entry.digest == record.digest && old.disk == DiskState::Corrupted => {}
                Some(_) => return Some((offset, format!("offset {offset} has another record"))),
                None if old.may_hold_more && offset >= old.end() => {}
                None => return Some((offset, format!("offset {offset} is there, but the log ended at {}", old.end()))),
            }
        }
        if old.end() == old.start {
            return None; // there was nothing to bring back
        }
        let (least, why) = match old.disk {
            DiskState::Whole => (old.gaps.before(old.end()), "its disk lost nothing"),
            // If nothing above the log start was synced, the log's folder may be missing as well.
            DiskState::LostUnsynced if old.flushed == old.start => (Offset::ZERO, ""),
            DiskState::LostUnsynced => (old.gaps.before(old.flushed), "all below was synced"),
            DiskState::Corrupted => (old.start, ""),
        };
        (recovery.end < least)
            .then(|| (recovery.end, format!("the log ends at {} instead of {least}, although {why}", recovery.end)))
    }
}

impl Check for RecoveryPrefix {
    const CLAIM: Claim = Claim {
        name: "recovery-prefix",
        sentence: "A recovered log is the old one minus an unsynced suffix.",
        needs: "logs recovered",
        unexercised: "no log was recovered",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::Recovering { recovery } => self.judge(ctx, shared.ledger.of(recovery.partition), recovery),
            ObservedChange::DiskLied { partition } => self.0.forgive(ctx.event, partition),
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
