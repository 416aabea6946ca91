//! `committed-kept`: nothing below the true high watermark is ever lost.
//!
//! Promises: every replica that may be elected cleanly, which is each member of the committed ISR and each eligible leader replica
//! (KIP-966), keeps every committed record at its offset. A record that a consumer has read counts as committed. A replica whose
//! disk lost data does not count from `DiskLost` until it is in neither set. In the metadata log, a record that a quorum leader
//! reported as committed is never truncated and never committed with another content.
//!
//! Violated: at a `LogTruncated` or `LogRecovered` of a member of the ISR that removes a committed record; at a `PartitionChanged`
//! that elects, or takes into the ISR or among the eligible leaders, a replica without one; at a `HighWatermarkAdvanced` over
//! another record than the committed one; and for the metadata log at a `LogTruncated` of a server whose disk is whole, or at a
//! `MetadataCommitted` over another record. A high watermark ahead of the ISR is a matter of `strong-isr` alone. Companions:
//! `strong-isr`, `leader-completeness`.
//!
//! Not promised: an unclean leader election is allowed (the metadata log has none), disks may lose `min.insync.replicas` or more
//! copies, or all eligible replicas had an unclean shutdown (KIP-966). Not exercised: no such event while something was committed.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::{CheckResult, Claim};
use tribunal_model::event::{PartitionFacts, TruncationReason};
use tribunal_model::ids::{BrokerSet, LeaderEpoch, Offset, ProcessId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct CommittedKept {
    data: Finding,
    metadata: Finding,
}

impl CommittedKept {
    fn judge_replica(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, process: ProcessId) {
        if ledger.is_candidate(process) {
            let role = if ledger.is_in_sync(process) { "is in the ISR" } else { "is an eligible leader" };
            self.require(ctx, ledger, process, role);
        }
    }

    /// Before a `LogTruncated` of the metadata log is applied.
    fn judge_metadata_cut(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, to: Offset) {
        let Some(copy) = ledger.copy(ctx.event.process).filter(|copy| !copy.is_suspect) else { return };
        self.metadata.judge();
        // A server may truncate what is not committed, and its records that differ from the committed ones.
        let kept = copy.agreed().min(ledger.committed_end());
        if to < kept {
            let name = ctx.names.process(ctx.event.process);
            let place = ctx.names.place(ledger.partition, to);
            let detail = format!("{place} was committed (up to {}), but {name} truncates it", ledger.committed_end());
            self.metadata.violate(ctx, Some(ledger.place(to)), detail);
        }
    }

    /// After `PartitionChanged`; `before` is the state until now.
    fn judge_change(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, before: Option<&PartitionFacts>) {
        let Some(now) = &ledger.facts else { return };
        let old_isr = before.map_or(BrokerSet::EMPTY, |before| before.isr);
        let old_elr = before.map_or(BrokerSet::EMPTY, |before| before.elr);
        if let Some(leader) = now.leader.filter(|leader| before.is_none_or(|before| before.leader != Some(*leader))) {
            self.require(ctx, ledger, ProcessId::Broker(leader), "was elected");
        }
        for broker in now.isr.iter().filter(|broker| !old_isr.contains(*broker)) {
            self.require(ctx, ledger, ProcessId::Broker(broker), "joined the ISR");
        }
        // An eligible leader replica may be elected without data loss, as a member of the ISR may (KIP-966).
        for broker in now.elr.iter().filter(|broker| !old_elr.contains(*broker)) {
            self.require(ctx, ledger, ProcessId::Broker(broker), "became an eligible leader");
        }
    }

    /// After a leader committed another record at a committed offset.
    fn judge_conflict(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, offset: Offset, epoch: LeaderEpoch) {
        let name = ctx.names.process(ctx.event.process);
        let detail =
            format!("{} was committed, but {name} commits another record there", ctx.names.place(ledger.partition, offset));
        if ledger.is_given_up(epoch) {
            return self.data.note_unpromised(ctx, ledger.place(offset), detail);
        }
        let finding = if ledger.is_data() { &mut self.data } else { &mut self.metadata };
        finding.violate(ctx, Some(ledger.place(offset)), detail);
    }

    fn require(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger, process: ProcessId, role: &str) {
        if self.data.is_violated() || ledger.committed_end() == Offset::ZERO {
            return;
        }
        self.data.judge();
        let copy = ledger.copy(process);
        // The controller cannot know that a disk has lost data. Such a replica is judged again once it has left the ISR and the
        // eligible leaders.
        if copy.is_some_and(|copy| copy.is_suspect || ledger.holds_all_committed(copy)) {
            return;
        }
        let offset = copy.map_or(Offset::ZERO, LogCopy::agreed);
        let end = copy.map_or(Offset::ZERO, LogCopy::end);
        let detail = format!(
            "{} was committed (the true high watermark is {}), and {} {role} and {}",
            ctx.names.place(ledger.partition, offset),
            ledger.committed_end(),
            ctx.names.process(process),
            if offset < end { "has another record there".to_owned() } else { format!("ends at {end}") },
        );
        // Every eligible replica had an unclean shutdown: Kafka elects one of them all the same, and its log may be shorter.
        if ledger.is_beyond_promise {
            return self.data.note_unpromised(ctx, ledger.place(offset), detail);
        }
        self.data.violate(ctx, Some(ledger.place(offset)), detail);
    }
}

impl Check for CommittedKept {
    const CLAIM: Claim = Claim {
        name: "committed-kept",
        sentence: "Nothing below the true high watermark is ever lost.",
        needs: "changes of the ISR or of a member's log with something committed",
        unexercised: "neither an ISR nor a member's log changed after a record was committed",
        advisory: false,
    };

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            // A log that ends before its leader's start is replaced by a snapshot, which has the committed state (KIP-630).
            ObservedChange::Truncating { partition: TopicPartition::METADATA, to, why }
                if why != TruncationReason::BehindLogStart =>
            {
                self.judge_metadata_cut(ctx, shared.ledger.of(TopicPartition::METADATA), to);
            }
            ObservedChange::Truncated { partition, .. } | ObservedChange::LogDeleted { partition } => {
                self.judge_replica(ctx, shared.ledger.of(partition), process);
            }
            ObservedChange::Recovered { recovery, .. } => self.judge_replica(ctx, shared.ledger.of(recovery.partition), process),
            ObservedChange::PartitionChanged { partition, before } => self.judge_change(ctx, shared.ledger.of(partition), before),
            ObservedChange::Committed { partition, epoch, commit, .. } => {
                if let Some(offset) = commit.differs_at {
                    self.judge_conflict(ctx, shared.ledger.of(partition), offset, epoch);
                }
            }
            ObservedChange::DiskLied { partition } => {
                self.data.forgive(ctx.event, partition);
                self.metadata.forgive(ctx.event, partition);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.data.result_with_metadata(self.metadata, &Self::CLAIM, end)
    }
}
