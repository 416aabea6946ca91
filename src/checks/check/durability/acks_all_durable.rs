//! `acks-all-durable`: no record acknowledged with acks=all is lost.
//!
//! Every later leader must have the acknowledged record at the same offset, unless the log start offset has passed the record.
//!
//! The check fails at the first of these events at which the log lacks an acknowledged record or has a different record at its
//! offset:
//!
//! * A broker becomes the leader in the newest epoch (`BecameLeader`). A broker that acts on stale metadata is ignored, because it
//!   serves no clients.
//! * The only member of the committed ISR recovers its log (`LogRecovered`).
//! * An acknowledgment arrives after a leader without the record has taken over (`SendAcknowledged`).
//! * The last replica that has the record loses its disk and does not restart before the run ends (`ProcessCrashed`).
//!
//! The result is `at-risk` if an acknowledged record of a replicated partition is on fewer than two live replicas when the run
//! ends.
//!
//! The guarantee does not apply if no producer uses acks=all, if unclean leader election is enabled, if `min.insync.replicas` or
//! more replicas may lose data on disk, or if all eligible replicas shut down uncleanly (KIP-966). The check is not exercised if no
//! record was acknowledged.

use crate::check::change::ObservedChange;
use crate::check::durability::acked::{AckedRecords, never_stored};
use crate::check::finding::{CheckContext, CheckGuarantee};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckInfo, CheckResult};
use tribunal_model::event::Acks;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AcksAllDurable(pub(in crate::check) AckedRecords);

impl Check for AcksAllDurable {
    const INFO: CheckInfo = CheckInfo {
        name: "acks-all-durable",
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
                match shared.reused_sequence_bug(partition, record) {
                    None => self.0.acknowledge(ctx, ledger, record),
                    fault => self.0.finding.add_unless_known_bug(fault, never_stored(ctx, ledger, record)),
                }
            }
            _ => self.0.on_change(ctx, &shared.ledger, change),
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> CheckResult {
        self.0.evaluate_end(end.ledger, end.liveness, end.names);
        let guarantee = if end.guarantees.acks.contains(&Acks::All) {
            self.0.finding.effective_guarantee(end.guarantees.isr_durability())
        } else {
            CheckGuarantee::when(false, "no producer uses acks=all")
        };
        self.0.finding.result(&Self::INFO, guarantee, end)
    }
}
