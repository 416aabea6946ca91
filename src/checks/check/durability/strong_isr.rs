//! `strong-isr`: all members of the controller's ISR have identical logs below the leader's high
//! watermark.
//!
//! Any record that a leader exposes to consumers or acknowledges with acks=all must be on every
//! replica that can be elected cleanly. These replicas are the ISR members and the eligible leader
//! replicas (KIP-966). After a `DiskLost` event, the affected replica is exempt until it has left
//! both the ISR and the eligible leader replicas.
//!
//! The check fails if a member of the committed ISR lacks a record below an acting leader's high
//! watermark. The logs are compared after each `HighWatermarkAdvanced`, `BecameLeader`,
//! `PartitionChanged`, `LogTruncated` and `LogRecovered` event. `committed-kept` also fails if a
//! member loses the record or joins the ISR without it. No other check detects a high watermark
//! that has advanced past the log of an ISR member.
//!
//! The check is not exercised if no leader had a high watermark above 0.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::violation::Detection;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::ids::Offset;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct StrongIsr(Finding);

/// Describes how the log of `member`, which belongs to `set`, differs from the leader's log below
/// the high watermark.
pub(in crate::check) fn describe(
    ctx: CheckContext<'_>,
    ledger: &PartitionLedger,
    leader: &ReplicaLog,
    member: &ReplicaLog,
    offset: Offset,
    set: &str,
) -> Detection {
    let detail = format!(
        "{} is below the high watermark ({}) of leader {}, but {}, a member of {set}, has {}",
        ctx.names.location(ledger.partition, offset),
        leader.high_watermark,
        ctx.names.process(leader.process),
        ctx.names.process(member.process),
        if ledger.entry(member, offset).is_some() {
            "a different record at that offset"
        } else {
            "no record at that offset"
        }
    );
    let detection =
        Detection::new(ViolationKind("logs-differ"), Some(ledger.position(offset)), detail);
    detection.for_process(member.process).written_in(ledger.epoch_at(leader, offset))
}

impl Check for StrongIsr {
    const INFO: CheckText = CheckText {
        sentence: "All members of the controller's ISR have identical logs below the leader's \
                   high watermark.",
        needs: "comparisons of a leader with its ISR",
        unexercised: "no leader was compared with its ISR",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::IsrCompared { partition, comparison }
                if !self.0.has_failed_in(partition) =>
            {
                self.0.count_cases(comparison.pairs);
                let ledger = shared.ledger.expect_partition(partition);
                for found in &comparison.differences {
                    let Some((leader, member)) =
                        ledger.replica(found.leader).zip(ledger.replica(found.member))
                    else {
                        continue;
                    };
                    let set = format!("the {}", describe_membership(ledger, member));
                    self.0.report(ctx, describe(ctx, ledger, leader, member, found.offset, &set));
                }
            }
            ObservedChange::DiskReadCorrupted { partition } => self.0.retract(ctx.event, partition),
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}

/// Describes the set that contains `member`, which is either the ISR or the eligible leader
/// replicas.
fn describe_membership(ledger: &PartitionLedger, member: &ReplicaLog) -> String {
    if ledger.is_in_sync(member.process) {
        return format!("ISR {}", ledger.isr());
    }
    format!(
        "eligible leader replicas {}",
        ledger.facts.as_ref().map(|facts| facts.elr).unwrap_or_default()
    )
}
