//! `no-duplicates`: a record is stored only once, unless it was retried without idempotence.
//!
//! The committed log must not contain a record more often than the application sent it. The guarantee covers records from
//! idempotent producers (KIP-98) and records that were never resent by the producer or the network. If an application sends the
//! same key and value several times, each send is counted.
//!
//! The following duplicates are reported as `not-promised` and never fail a run:
//!
//! * A producer without idempotence retries a batch.
//! * An idempotent producer expires a batch and then resends the later batches in a new epoch (KIP-360). The broker also stores any
//!   attempt from the old epoch that arrives late.
//! * A batch of a transaction fails, and the later batches take over its sequence numbers. The broker also stores their earlier
//!   attempts if those arrive late. Such a transaction is always aborted.
//! * Retention or compaction removed the first copy of the record before the retry arrived.
//!
//! The check fails at the `HighWatermarkAdvanced` or `ProduceCommitted` event that commits the duplicate.
//!
//! The guarantee does not apply if every committed record was resent. The check is not exercised if no record was committed.

use crate::check::change::ObservedChange;
use crate::check::clients::sends::Duplicate;
use crate::check::finding::{CheckContext, CheckGuarantee, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckInfo, CheckResult, KnownKafkaBug, LogPosition, ViolationKind};
use tribunal_model::event::counted;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoDuplicates {
    finding: Finding,
    guaranteed: u64,
    unguaranteed: u64,
    /// The number of duplicates, including those that the configuration allows.
    pub(in crate::check) duplicates: u64,
}

impl Check for NoDuplicates {
    const INFO: CheckInfo = CheckInfo {
        name: "no-duplicates",
        sentence: "A record that is sent once is stored once, unless it is retried without idempotence.",
        needs: "committed records covered by the guarantee",
        unexercised: "no committed record was covered by the guarantee",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let ObservedChange::Committed { partition, stored: Some(stored), .. } = change else { return };
        self.guaranteed += stored.guaranteed;
        self.unguaranteed += stored.retried;
        self.duplicates += stored.duplicates;
        self.finding.count_cases(stored.guaranteed);
        let kind = ViolationKind("duplicate");
        let location = |offset| LogPosition::new(partition, offset);
        let detail = |duplicate: Duplicate| {
            let location_text = ctx.names.location(partition, duplicate.offset);
            format!(
                "a duplicate was stored at {location_text}: the record was stored {} but sent {}",
                counted(duplicate.stored, "time"),
                counted(duplicate.sent, "time")
            )
        };
        match stored.first_allowed {
            Some(duplicate) if shared.sends.has_restarted(partition) => {
                let fault = Some(KnownKafkaBug::StoredTwice);
                self.finding.violate_unless_known_bug(ctx, fault, kind, Some(location(duplicate.offset)), detail(duplicate));
            }
            Some(duplicate) if shared.sends.has_renumbered(partition) => {
                self.finding.violate_unless_known_bug(
                    ctx,
                    Some(KnownKafkaBug::ReusedSequence),
                    kind,
                    Some(location(duplicate.offset)),
                    detail(duplicate),
                );
            }
            Some(duplicate) => self.finding.note_allowed(ctx, kind, location(duplicate.offset), detail(duplicate)),
            None => {}
        }
        if let Some(duplicate) = stored.first_violation {
            self.finding.violate(ctx, kind, Some(location(duplicate.offset)), detail(duplicate));
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let applies = self.guaranteed > 0 || self.unguaranteed == 0;
        let guarantee = CheckGuarantee::when(applies, "every committed record was retried by a producer without idempotence");
        self.finding.result(&Self::INFO, guarantee, end)
    }
}
