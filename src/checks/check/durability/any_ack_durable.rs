//! `any-ack-durable`: no acknowledged record is lost, whether it was sent with acks=1 or acks=all.
//!
//! Kafka does not guarantee this property, because acks=1 confirms only that the leader appended
//! the record. The check is therefore advisory. This check shows the cost of acks=1 and affects the
//! verdict only if the scenario's expectation names it. Records sent with acks=0 are never
//! acknowledged.
//!
//! The check fails, or reports `at-risk`, under the same conditions as `acks-all-durable`. If the
//! lost record was acknowledged with acks=all, both checks fail. This check also fails if the only
//! replica of a partition restarts with an empty disk.
//!
//! The check is not exercised if no record was acknowledged.

use crate::check::CheckText;
use crate::check::change::ObservedChange;
use crate::check::durability::acked::AckedRecords;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use tribunal_model::event::Acks;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AnyAckDurable(pub(in crate::check) AckedRecords<true>);

impl Check for AnyAckDurable {
    const INFO: CheckText = CheckText {
        sentence: "No acknowledged record is lost (advisory: only safe settings guarantee this).",
        needs: "acknowledged records",
        unexercised: "no record was acknowledged",
        advisory: true,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::Acknowledged { partition, record, .. } if record.acks != Acks::None => {
                self.0.acknowledge(ctx, shared, shared.ledger.expect_partition(partition), &record);
            }
            ObservedChange::DiskReplaced => self.0.evaluate_new_disk(ctx, shared),
            _ => self.0.on_change(ctx, shared, change),
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> Finding {
        self.0.evaluate_end(end);
        self.0.finding
    }
}
