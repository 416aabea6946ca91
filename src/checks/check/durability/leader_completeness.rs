//! `leader-completeness`: a new leader has every record that earlier leaders committed.
//!
//! This is Raft's Leader Completeness property. For partitions, Kafka achieves the property by
//! electing only ISR members. The check also covers the metadata log and the leaders of the
//! metadata quorum.
//!
//! The check fails at a `BecameLeader` or `QuorumLeaderElected` event if the new leader's log lacks
//! a record that was committed in an earlier epoch. The check also fails at a
//! `HighWatermarkAdvanced` or `MetadataCommitted` event if an old leader commits records that the
//! newest leader lacks. `committed-kept` and `strong-isr` often fail at the same time. If the
//! record was acknowledged, `acks-all-durable` and `any-ack-durable` also fail.
//!
//! The check is not exercised if leadership never changed.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::violation::Detection;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LeaderCompleteness {
    finding: Finding,
}

impl LeaderCompleteness {
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        leader: ProcessId,
        epoch: LeaderEpoch,
    ) {
        // The first leader has no predecessor.
        if epoch == LeaderEpoch::ZERO
            || (!ledger.is_data() && ledger.committed_end() == Offset::ZERO)
        {
            return;
        }
        self.finding.count_case();
        self.require_committed(ctx, ledger, leader, ledger.committed_before(epoch));
    }

    /// Verifies that any newer leader has the records that the leader of `epoch` committed below
    /// `end`.
    fn evaluate_commit(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        epoch: LeaderEpoch,
        end: Offset,
    ) {
        if let Some((leader, _)) = ledger.newest_leader.filter(|(_, newest)| *newest > epoch) {
            self.require_committed(ctx, ledger, leader, end);
        }
    }

    fn require_committed(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        leader: ProcessId,
        end: Offset,
    ) {
        let Some(replica) = ledger.replica(leader) else { return };
        if replica.matched_end() >= end {
            return;
        }
        let offset = replica.matched_end();
        // If the committed log has not adopted the record, only the earlier leader that is
        // committing it has it.
        let earlier = ledger.replica(ctx.event.process).filter(|earlier| earlier.process != leader);
        let epoch = earlier
            .and_then(|earlier| ledger.epoch_at(earlier, offset))
            .or(ledger.committed_epoch(offset));
        let detail = format!(
            "a new leader lacks the committed record at {}: an earlier leader committed up to \
             offset {end}, but the log of {} {}",
            ctx.names.location(ledger.partition, offset),
            ctx.names.process(leader),
            if offset < replica.end() {
                "has a different record there".to_owned()
            } else {
                format!("ends at offset {offset}")
            },
        );
        let detection = Detection::new(
            ViolationKind("missing-from-leader"),
            Some(ledger.position(offset)),
            detail,
        );
        self.finding.report(ctx, detection.for_process(leader).written_in(epoch));
    }
}

impl Check for LeaderCompleteness {
    const INFO: CheckText = CheckText {
        sentence: "A new leader has every record that earlier leaders committed.",
        needs: "leader changes",
        unexercised: "leadership never changed",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::BecameLeader { partition, epoch } => {
                self.evaluate(
                    ctx,
                    shared.ledger.expect_partition(partition),
                    ctx.event.process,
                    epoch,
                );
            }
            ObservedChange::Committed { partition, epoch, end, .. } => {
                self.evaluate_commit(ctx, shared.ledger.expect_partition(partition), epoch, end);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
