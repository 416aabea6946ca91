//! `leader-completeness`: a new leader holds everything committed before.
//!
//! Promises: what a leader of an earlier epoch committed is in the log of every leader of a later one (Raft's property of that
//! name; in Kafka it follows from electing only members of the ISR). The same holds for the metadata log and the leaders of its
//! quorum.
//!
//! Violated: at a `BecameLeader` or `QuorumLeaderElected` whose log differs from the committed log below the end that leaders of
//! earlier epochs committed; or at a `HighWatermarkAdvanced` or `MetadataCommitted` of an old leader beyond the log of the newest
//! one. Companions: `acks-all-durable` and `any-ack-durable`, when the record was acknowledged; `committed-kept` and `strong-isr`.
//!
//! Not promised: an unclean leader election is allowed (the quorum has none), disks may lose `min.insync.replicas` or more copies,
//! or all eligible replicas had an unclean shutdown (KIP-966). Not exercised: no leader followed another.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::{CheckResult, Claim};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct LeaderCompleteness {
    data: Finding,
    metadata: Finding,
}

impl LeaderCompleteness {
    fn judge(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, leader: ProcessId, epoch: LeaderEpoch) {
        // The first leader follows no other.
        if epoch == LeaderEpoch::ZERO || (!ledger.is_data() && ledger.committed_end() == Offset::ZERO) {
            return;
        }
        self.finding(ledger).judge();
        self.require(ctx, ledger, leader, epoch, ledger.committed_before(epoch));
    }

    /// After the leader of `epoch` committed all below `end`: if there is a later leader already, it must have that.
    fn judge_commit(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, epoch: LeaderEpoch, end: Offset) {
        if let Some((leader, _)) = ledger.newest_leader.filter(|(_, newest)| *newest > epoch) {
            self.require(ctx, ledger, leader, epoch, end);
        }
    }

    fn finding(&mut self, ledger: &PartitionLedger) -> &mut Finding {
        if ledger.is_data() { &mut self.data } else { &mut self.metadata }
    }

    fn require(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, leader: ProcessId, epoch: LeaderEpoch, end: Offset) {
        let Some(copy) = ledger.copy(leader) else { return };
        if copy.agreed() >= end || self.finding(ledger).is_violated() {
            return;
        }
        let offset = copy.agreed();
        let detail = format!(
            "{} was committed (up to {end}) before {} led, whose log {}",
            ctx.names.place(ledger.partition, offset),
            ctx.names.process(leader),
            if offset < copy.end() { "has another record there".to_owned() } else { format!("ends at {offset}") },
        );
        if ledger.is_given_up(epoch) {
            return self.data.note_unpromised(ctx, ledger.place(offset), detail);
        }
        self.finding(ledger).violate(ctx, Some(ledger.place(offset)), detail);
    }
}

impl Check for LeaderCompleteness {
    const CLAIM: Claim = Claim {
        name: "leader-completeness",
        sentence: "A new leader holds everything committed before.",
        needs: "leaders that followed another",
        unexercised: "no leader followed another",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::BecameLeader { partition, epoch } => {
                self.judge(ctx, shared.ledger.of(partition), ctx.event.process, epoch);
            }
            ObservedChange::Committed { partition, epoch, end, .. } => {
                self.judge_commit(ctx, shared.ledger.of(partition), epoch, end);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.data.result_with_metadata(self.metadata, &Self::CLAIM, end)
    }
}
