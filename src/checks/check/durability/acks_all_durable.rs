//! `acks-all-durable`: no record acknowledged with acks=all is lost.
//!
//! Every later leader must have the acknowledged record at the same offset, unless the log start
//! offset has passed the record.
//!
//! The check fails at the first of these events at which the log lacks an acknowledged record or
//! has a different record at its offset:
//!
//! * A broker becomes the leader in the newest epoch (`BecameLeader`). A broker that acts on stale
//!   metadata is ignored, because it serves no clients.
//! * The only member of the committed ISR recovers its log (`LogRecovered`).
//! * An acknowledgment arrives after a leader without the record has taken over
//!   (`SendAcknowledged`).
//! * The last replica that has the record loses its disk and does not restart before the run ends
//!   (`ProcessCrashed`).
//!
//! The result is `at-risk` if an acknowledged record of a replicated partition is on fewer than two
//! live replicas when the run ends.
//!
//! The check is not exercised if no record was acknowledged.

use crate::check::CheckText;
use crate::check::change::ObservedChange;
use crate::check::durability::acked::AckedRecords;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use tribunal_model::event::Acks;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AcksAllDurable(pub(in crate::check) AckedRecords<false>);

impl Check for AcksAllDurable {
    const INFO: CheckText = CheckText {
        sentence: "No record acknowledged with acks=all is lost.",
        needs: "records acknowledged with acks=all",
        unexercised: "no record was acknowledged with acks=all",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::Acknowledged { partition, record, .. } if record.acks == Acks::All => {
                let ledger = shared.ledger.expect_partition(partition);
                let other =
                    ledger.committed(record.offset).filter(|stored| stored.digest != record.digest);
                let is_stored = || {
                    ledger.replicas().iter().any(|replica| {
                        ledger
                            .entry(replica, record.offset)
                            .is_some_and(|entry| entry.digest == record.digest)
                    })
                };
                // A producer renumbers its batches only in a transaction that it has to abort.
                let is_aborting =
                    || shared.sends.renumbered_at(record.producer, partition).is_some();
                if other.is_some_and(|other| {
                    (shared.applications.is_aborted(partition, record.offset, other.digest)
                        || is_aborting())
                        && !is_stored()
                }) {
                    self.0.report_never_stored(ctx, ledger, &record);
                } else {
                    self.0.acknowledge(ctx, shared, ledger, &record);
                }
            }
            _ => self.0.on_change(ctx, shared, change),
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> Finding {
        self.0.evaluate_end(end);
        self.0.finding
    }
}
