//! `leader-completeness`: a new leader has every record that earlier leaders committed.
//!
//! This is Raft's Leader Completeness property. For partitions, Kafka achieves the property by electing only ISR members. The check
//! also covers the metadata log and the leaders of the metadata quorum.
//!
//! The check fails at a `BecameLeader` or `QuorumLeaderElected` event if the new leader's log lacks a record that was committed in
//! an earlier epoch. The check also fails at a `HighWatermarkAdvanced` or `MetadataCommitted` event if an old leader commits
//! records that the newest leader lacks. `committed-kept` and `strong-isr` often fail at the same time. If the record was
//! acknowledged, `acks-all-durable` and `any-ack-durable` also fail.
//!
//! The guarantee does not apply if unclean leader election is enabled (the metadata quorum has no unclean elections), if
//! `min.insync.replicas` or more replicas may lose data on disk, or if all eligible replicas shut down uncleanly (KIP-966). The
//! check is not exercised if leadership never changed.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckInfo, CheckResult, ViolationKind};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LeaderCompleteness {
    data: Finding,
    metadata: Finding,
}

impl LeaderCompleteness {
    fn evaluate(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, leader: ProcessId, epoch: LeaderEpoch) {
        // The first leader has no predecessor.
        if epoch == LeaderEpoch::ZERO || (!ledger.is_data() && ledger.committed_end() == Offset::ZERO) {
            return;
        }
        self.finding(ledger).count_case();
        self.require_committed(ctx, ledger, leader, epoch, ledger.committed_before(epoch));
    }

    /// Verifies that any newer leader has the records that the leader of `epoch` committed below `end`.
    fn evaluate_commit(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, epoch: LeaderEpoch, end: Offset) {
        if let Some((leader, _)) = ledger.newest_leader.filter(|(_, newest)| *newest > epoch) {
            self.require_committed(ctx, ledger, leader, epoch, end);
        }
    }

    fn finding(&mut self, ledger: &PartitionLedger) -> &mut Finding {
        if ledger.is_data() { &mut self.data } else { &mut self.metadata }
    }

    fn require_committed(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        leader: ProcessId,
        epoch: LeaderEpoch,
        end: Offset,
    ) {
        let Some(replica) = ledger.replica(leader) else { return };
        if replica.matched_end() >= end || self.finding(ledger).is_violated() {
            return;
        }
        let offset = replica.matched_end();
        let detail = format!(
            "a new leader lacks the committed record at {}: an earlier leader committed up to offset {end}, but the log \
             of {} {}",
            ctx.names.location(ledger.partition, offset),
            ctx.names.process(leader),
            if offset < replica.end() { "has a different record there".to_owned() } else { format!("ends at offset {offset}") },
        );
        let kind = ViolationKind("missing-from-leader");
        if ledger.is_loss_allowed_in(epoch) {
            return self.data.note_allowed(ctx, kind, ledger.position(offset), detail);
        }
        self.finding(ledger).violate(ctx, kind, Some(ledger.position(offset)), detail);
    }
}

impl Check for LeaderCompleteness {
    const INFO: CheckInfo = CheckInfo {
        name: "leader-completeness",
        sentence: "A new leader has every record that earlier leaders committed.",
        needs: "leader changes",
        unexercised: "leadership never changed",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::BecameLeader { partition, epoch } => {
                self.evaluate(ctx, shared.ledger.expect_partition(partition), ctx.event.process, epoch);
            }
            ObservedChange::Committed { partition, epoch, end, .. } => {
                self.evaluate_commit(ctx, shared.ledger.expect_partition(partition), epoch, end);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.data.result_with_metadata(self.metadata, &Self::INFO, end)
    }
}
