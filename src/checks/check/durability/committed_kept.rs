//! `committed-kept`: no committed record is lost.
//!
//! Every replica that can be elected cleanly must keep every committed record at its offset. These
//! replicas are the members of the committed ISR and the eligible leader replicas (KIP-966). A
//! record that a consumer has read counts as committed. After a `DiskLost` event, the affected
//! replica is exempt until it has left both the ISR and the eligible leader replicas. In the
//! metadata log, a record that a quorum leader reported as committed must never be truncated or
//! replaced.
//!
//! The check fails in these cases:
//!
//! * An ISR member loses a committed record at a `LogTruncated` or `LogRecovered` event.
//! * A `PartitionChanged` event elects a replica that lacks a committed record, or adds that
//!   replica to the ISR or the eligible leader replicas.
//! * A `HighWatermarkAdvanced` or `MetadataCommitted` event commits a different record at an offset
//!   that is already committed.
//! * A node with an intact disk truncates committed metadata (`LogTruncated`), unless it is an
//!   observer that follows a superseded leader which lacked the record.
//!
//! `strong-isr` and `leader-completeness` often fail together with this check. Only `strong-isr`
//! reports a high watermark that is ahead of the ISR.
//!
//! The check is not exercised if none of the listed events occurred after a record was committed.

use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::violation::Detection;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{PartitionFacts, TruncationReason};
use tribunal_model::ids::{BrokerSet, LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedSet;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct CommittedKept {
    /// The offsets to which former quorum leaders have truncated their metadata logs, each with the
    /// epoch of that leader.
    diverged_leaders: SortedSet<(Offset, LeaderEpoch)>,
    finding: Finding,
}

impl CommittedKept {
    fn evaluate_replica(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        process: ProcessId,
    ) {
        if ledger.is_candidate(process) {
            let role = if ledger.is_in_sync(process) {
                "is in the ISR"
            } else {
                "is an eligible leader replica"
            };
            self.require_committed(ctx, ledger, process, role);
        }
    }

    /// Checks a truncation of the metadata log before the truncation is applied.
    fn evaluate_metadata_truncation(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        to: Offset,
    ) {
        let ledger = shared.ledger.expect_partition(TopicPartition::METADATA);
        let Some(replica) = ledger.replica(ctx.event.process).filter(|replica| !replica.is_suspect)
        else {
            return;
        };
        self.finding.count_case();
        // A node may truncate uncommitted records and records that diverge from the committed log.
        let required_end = replica.matched_end().min(ledger.committed_end());
        let is_voter = shared.liveness.voters().any(|voter| voter == ctx.event.process);
        if to < required_end && (is_voter || !self.superseded_leader_diverged(ledger, to)) {
            let name = ctx.names.process(ctx.event.process);
            let location = ctx.names.location(ledger.partition, to);
            let detail = format!(
                "{name} truncated the committed record at {location} (the committed log ends at \
                 offset {})",
                ledger.committed_end()
            );
            self.finding.violate(
                ctx,
                ViolationKind("truncated"),
                Some(ledger.position(to)),
                detail,
            );
        }
        self.diverged_leaders.extend(replica.last_leadership.map(|(epoch, _)| (to, epoch)));
    }

    /// Returns whether the log of a quorum leader diverged at `offset`, which only a later epoch has
    /// committed. An observer casts no vote, so it can follow such a leader. The leader's response
    /// can arrive after that leader has resigned and truncated its own log.
    fn superseded_leader_diverged(&self, ledger: &PartitionLedger, offset: Offset) -> bool {
        let current = ledger
            .replicas()
            .iter()
            .filter_map(|replica| Some((replica.matched_end(), replica.last_leadership?.0)));
        current
            .chain(self.diverged_leaders.iter().copied())
            .any(|(end, epoch)| end == offset && ledger.committed_before(epoch.next()) <= offset)
    }

    /// Checks a `PartitionChanged` event. `before` holds the previous partition state.
    fn evaluate_change(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        before: Option<&PartitionFacts>,
    ) {
        let Some(now) = &ledger.facts else { return };
        let old_isr = before.map_or(BrokerSet::EMPTY, |before| before.isr);
        let old_elr = before.map_or(BrokerSet::EMPTY, |before| before.elr);
        if let Some(leader) =
            now.leader.filter(|leader| before.is_none_or(|before| before.leader != Some(*leader)))
        {
            self.require_committed(ctx, ledger, ProcessId::Broker(leader), "was elected leader");
        }
        for broker in now.isr.iter().filter(|broker| !old_isr.contains(*broker)) {
            self.require_committed(ctx, ledger, ProcessId::Broker(broker), "joined the ISR");
        }
        // Like an ISR member, an eligible leader replica must be safe to elect without data loss
        // (KIP-966).
        for broker in
            now.elr.iter().filter(|it| !old_elr.contains(*it) && now.replicas.contains(it))
        {
            self.require_committed(
                ctx,
                ledger,
                ProcessId::Broker(broker),
                "became an eligible leader replica",
            );
        }
    }

    /// Reports that a leader committed a different record at an offset that was already committed.
    fn evaluate_conflict(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        offset: Offset,
    ) {
        let name = ctx.names.process(ctx.event.process);
        let action =
            if matches!(ctx.event.process, ProcessId::Client(_)) { "read" } else { "committed" };
        let detail = format!(
            "{name} {action} a different record at {}, although a record was already committed \
             at that offset",
            ctx.names.location(ledger.partition, offset)
        );
        // The lost record is the one that the newest leader lacks. After an unclean election, it
        // can be the more recent one.
        let kept = ledger
            .newest_leader
            .and_then(|(leader, _)| ledger.epoch_at(ledger.replica(leader)?, offset));
        let replacement =
            ledger.replica(ctx.event.process).and_then(|replica| ledger.epoch_at(replica, offset));
        let epoch = ledger
            .committed_epoch(offset)
            .into_iter()
            .chain(replacement)
            .min_by_key(|epoch| (Some(*epoch) == kept, *epoch));
        let detection =
            Detection::new(ViolationKind("overwritten"), Some(ledger.position(offset)), detail);
        self.finding.report(ctx, detection.for_process(ctx.event.process).written_in(epoch));
    }

    fn require_committed(
        &mut self,
        ctx: CheckContext<'_>,
        ledger: &PartitionLedger,
        process: ProcessId,
        role: &str,
    ) {
        if ledger.committed_end() == Offset::ZERO {
            return;
        }
        self.finding.count_case();
        let replica = ledger.replica(process);
        // The controller cannot know that a disk has lost data. The affected replica is checked
        // again after it has left the ISR and the eligible leader replicas.
        if replica.is_some_and(|replica| replica.is_suspect || ledger.has_all_committed(replica)) {
            return;
        }
        let offset = replica.map_or(Offset::ZERO, ReplicaLog::matched_end);
        let end = replica.map_or(Offset::ZERO, ReplicaLog::end);
        let detail = format!(
            "the committed record at {} is missing from a replica (the committed log ends at \
             offset {}): {} {role}, but its log {}",
            ctx.names.location(ledger.partition, offset),
            ledger.committed_end(),
            ctx.names.process(process),
            if offset < end {
                "has a different record at that offset".to_owned()
            } else {
                format!("ends at offset {end}")
            },
        );
        let detection = Detection::new(
            ViolationKind("missing-from-replica"),
            Some(ledger.position(offset)),
            detail,
        );
        self.finding
            .report(ctx, detection.for_process(process).written_in(ledger.committed_epoch(offset)));
    }
}

impl Check for CommittedKept {
    const INFO: CheckText = CheckText {
        sentence: "No committed record is lost.",
        needs: "ISR or log changes after a record was committed",
        unexercised: "no ISR or in-sync replica's log changed after a record was committed",
        advisory: false,
    };

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            // A log that ends before the leader's log start offset is replaced by a snapshot, which
            // contains the committed state (KIP-630).
            ObservedChange::Truncating { partition: TopicPartition::METADATA, to, reason }
                if reason != TruncationReason::BehindLogStart =>
            {
                self.evaluate_metadata_truncation(ctx, shared, to);
            }
            ObservedChange::Truncated { partition, .. }
            | ObservedChange::LogDeleted { partition } => {
                self.evaluate_replica(ctx, shared.ledger.expect_partition(partition), process);
            }
            ObservedChange::Recovered { recovery, .. } => {
                self.evaluate_replica(
                    ctx,
                    shared.ledger.expect_partition(recovery.partition),
                    process,
                );
            }
            ObservedChange::PartitionChanged { partition, before } => {
                self.evaluate_change(ctx, shared.ledger.expect_partition(partition), before);
            }
            ObservedChange::Committed { partition, epoch, commit, .. } => {
                // The first commit of a new quorum leader shows whether that leader has the
                // metadata that earlier leaders committed.
                if partition == TopicPartition::METADATA
                    && (Offset(1)..commit.to).contains(&commit.from)
                    && shared.ledger.expect_partition(partition).committed_before(epoch)
                        == commit.from
                {
                    self.finding.count_case();
                }
                if let Some(offset) = commit.differs_at {
                    self.evaluate_conflict(ctx, shared.ledger.expect_partition(partition), offset);
                }
            }
            ObservedChange::DiskReadCorrupted { partition } => {
                self.finding.retract(ctx.event, partition);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
