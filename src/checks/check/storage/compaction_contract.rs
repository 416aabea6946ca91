//! `compaction-contract`: compaction keeps the latest value of every key and retains tombstones for
//! `delete.retention.ms`.
//!
//! On each replica of a compacted topic, the log cleaner may remove only these records:
//!
//! * A record may be removed if the same log has a newer committed record with the same key. A
//!   record of an open or aborted transaction does not count as newer.
//! * A record of an aborted transaction may always be removed.
//! * A tombstone may be removed if no older record with its key remains and `delete.retention.ms`
//!   has passed on the broker's clock since the tombstone was first cleaned.
//! * A transaction marker may be removed after the same delay if no record of the transaction
//!   remains.
//! * A record without a key may always be removed.
//!
//! As a result, a consumer ends up with the latest value of every key regardless of its starting
//! offset, and this remains true after a leader change. The log cleaner must not remove any record
//! from a topic that is not compacted.
//!
//! The check fails at a `SegmentCleaned` event that removes any other record or sets a delete
//! horizon that is too early. The check also fails at a `LogRecovered` event if recovery completes
//! a log cleaner pass that breaks these rules. The check also fails at a `BecameLeader` event if
//! the new leader has all uncompacted committed records, but its latest value for some key is
//! outdated or deleted. This happens when the newer record was compacted on all other replicas
//! before the new leader fetched it. No other check detects these compaction errors.
//!
//! `cleanup-contract` verifies when a pass runs and that it removes everything that it must.
//!
//! The check is not exercised if no segment was cleaned.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use super::stale_keys::StaleKeys;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::{AppendResult, ComparedRecord, ReplicaLog};
use crate::check::violation::Particulars;
use tribunal_model::event::{
    BatchFacts, CleanedFacts, CleaningReason, Fact, LogFact, OFFSETS_TOPIC, WorldFact,
};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::time::{Duration, Timestamp};
use tribunal_trace::history::TransactionStatus;

/// The cleaning history of one log.
#[derive(Clone, Debug, Default)]
struct CleaningHistory {
    /// The wall-clock time at which the current log cleaner pass started.
    started_at: Option<Timestamp>,
    /// The end offset and start time of each log cleaner pass that reached a higher offset than any
    /// earlier pass.
    passes: Vec<(Offset, Timestamp)>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct CompactionContract {
    /// The step at which a replica skipped a transaction marker that its leader had removed.
    missed_markers: SortedMap<(ProcessId, TopicPartition, Offset), Step>,
    logs: SortedMap<(ProcessId, TopicPartition), CleaningHistory>,
    stale: SortedMap<(ProcessId, TopicPartition), StaleKeys>,
    /// The delete horizon of each batch that contains tombstones, keyed by partition and base
    /// offset.
    horizons: SortedMap<(TopicPartition, Offset), Timestamp>,
    finding: Finding,
}

/// The wall-clock time and topic configuration that are used to check a log cleaner pass.
#[derive(Clone, Copy)]
struct CleaningContext {
    process: ProcessId,
    wall: Timestamp,
    delete_retention: Duration,
}

impl CleaningContext {
    /// Reads the wall clock of the process that emitted the event and looks up the topic's
    /// configuration. Returns `None` if the configuration is unknown.
    fn new(ctx: CheckContext<'_>, shared: Shared<'_>, partition: TopicPartition) -> Option<Self> {
        let process = ctx.event.process;
        // Until the broker has applied a configuration change, it may use either the old or the new
        // configuration. The check therefore uses the smallest `delete.retention.ms` that the
        // broker may be using.
        let configs = shared.retention_state.configs.possible_versions(
            process,
            partition.topic,
            shared.liveness.applied(process),
        );
        let delete_retention = configs.map(|config| config.delete_retention).min()?;
        Some(Self {
            process,
            wall: shared.retention_state.clocks.wall_time(process, ctx.event.at),
            delete_retention,
        })
    }
}

/// Returns the record at `offset` in a replica's log if that record is committed.
fn committed_record(
    ledger: &PartitionLedger,
    process: ProcessId,
    offset: Offset,
) -> Option<ComparedRecord> {
    let replica = ledger.replica(process)?;
    ledger.committed(offset).filter(|_| offset < replica.matched_end())
}

/// Returns whether a replica's log has a newer committed record with the same key.
fn is_superseded(shared: Shared<'_>, process: ProcessId, location: LogPosition) -> bool {
    let ledger = shared.ledger.expect_partition(location.partition);
    let (Some(chains), Some(replica)) =
        (shared.retention_state.chains(location.partition), ledger.replica(process))
    else {
        return false;
    };
    let newer =
        std::iter::successors(chains.after(location.offset), |offset| chains.after(*offset));
    newer.take_while(|offset| *offset < replica.matched_end()).any(|offset| {
        ledger
            .transactions
            .status(offset)
            .is_none_or(|status| status == TransactionStatus::Committed)
    })
}

fn is_aborted(shared: Shared<'_>, ledger: &PartitionLedger, offset: Offset) -> bool {
    match ledger.transactions.status(offset) {
        Some(status) => status == TransactionStatus::Aborted,
        // Transactional offset commits have no sequence numbers, so the events name the producer of
        // only the first one.
        None => {
            shared.names.topic(ledger.partition.topic) == OFFSETS_TOPIC
                && ledger.transactions.is_within_aborted(offset)
        }
    }
}

impl CompactionContract {
    /// Discards the state for offsets at or after `end`, because the partition's committed log was
    /// truncated to that offset.
    fn truncate_committed(&mut self, truncated: TopicPartition, end: Offset) {
        self.horizons.retain(|(partition, base), _| *partition != truncated || *base < end);
        self.stale
            .iter_mut()
            .filter(|((_, partition), _)| *partition == truncated)
            .for_each(|(_, stale)| stale.truncate(end));
    }

    /// Updates the set of keys with outdated values after a replica appended a batch.
    fn write(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        batch: &BatchFacts,
        append_result: &AppendResult,
    ) {
        let process = ctx.event.process;
        let (key, ledger) = ((process, partition), shared.ledger.expect_partition(partition));
        let is_tracked = !append_result.filled.is_empty() || self.stale.contains_key(&key);
        let (Some(chains), Some(replica)) =
            (shared.retention_state.chains(partition), ledger.replica(process))
        else {
            return;
        };
        if is_tracked {
            for marker in
                append_result.filled.iter().filter(|it| ledger.transactions.is_marker(**it))
            {
                self.missed_markers.insert((process, partition, *marker), ctx.event.step);
            }
            let mut missing = append_result.filled.clone();
            missing.retain(|offset| !is_aborted(shared, ledger, *offset));
            self.stale.entry(key).or_default().write(ledger, replica, chains, batch, &missing);
        }
    }

    /// Handles a truncation or reset of a replica's log at offset `to`.
    fn truncate(&mut self, process: ProcessId, partition: TopicPartition, to: Offset) {
        if let Some(stale) = self.stale.get_mut(&(process, partition)) {
            stale.truncate(to);
        }
        if let Some(log) = self.logs.get_mut(&(process, partition)) {
            log.passes.iter_mut().for_each(|(end, _)| *end = (*end).min(to));
        }
    }

    /// Notes that a log cleaner pass finished at offset `end`.
    fn end(&mut self, process: ProcessId, partition: TopicPartition, end: Offset) {
        let Some(log) = self.logs.get_mut(&(process, partition)) else { return };
        // A tombstone's retention period starts with the first cleaning that reaches the tombstone
        // (KIP-534). Later log cleaner passes do not restart the retention period.
        let is_farther = log.passes.last().is_none_or(|(last, _)| *last < end);
        if let Some(started_at) = log.started_at.take().filter(|_| is_farther) {
            log.passes.push((end, started_at));
        }
    }

    /// Checks a `SegmentCleaned` event.
    fn clean(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, cleaned: &CleanedFacts) {
        let Some(cleaning) = CleaningContext::new(ctx, shared, cleaned.partition) else {
            return;
        };
        self.finding.count_case();
        self.evaluate_pass(ctx, shared, cleaning, cleaned);
        for (offset, reason) in &cleaned.dropped {
            self.evaluate_drop(
                ctx,
                shared,
                cleaning,
                LogPosition::new(cleaned.partition, *offset),
                *reason,
            );
        }
    }

    /// Checks a `LogRecovered` event. `removed` lists the records that the log cleaner had removed
    /// without emitting an event.
    fn recover(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        removed: &[Offset],
    ) {
        let ledger = shared.ledger.expect_partition(partition);
        self.truncate(
            ctx.event.process,
            partition,
            ledger.replica(ctx.event.process).map_or(Offset::ZERO, ReplicaLog::end),
        );
        let Some(cleaning) = CleaningContext::new(ctx, shared, partition) else { return };
        for offset in removed {
            let is_superseded = is_superseded(shared, ctx.event.process, ledger.position(*offset));
            let entry = ledger.committed(*offset);
            let reason = match entry {
                Some(_) if is_aborted(shared, ledger, *offset) => CleaningReason::Aborted,
                Some(entry) if entry.key.is_none() => CleaningReason::Keyless,
                Some(entry) if entry.is_tombstone && !is_superseded => CleaningReason::Tombstone,
                Some(_) if ledger.transactions.is_marker(*offset) => CleaningReason::Tombstone,
                Some(_) | None => CleaningReason::Superseded,
            };
            self.evaluate_drop(ctx, shared, cleaning, ledger.position(*offset), reason);
        }
    }

    /// Verifies that the leader of the newest epoch has no stale value for any key.
    fn evaluate_leader(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        let process = ctx.event.process;
        let (Some(stale), Some(replica)) =
            (self.stale.get(&(process, ledger.partition)), ledger.replica(process))
        else {
            return;
        };
        let stale_key =
            stale.first(ledger, replica.start).filter(|_| ledger.has_all_committed(replica));
        if let Some(stale_key) = stale_key {
            let describe = |offset| {
                if ledger.committed(offset).is_some_and(|entry| entry.is_tombstone) {
                    "was deleted"
                } else {
                    "was updated"
                }
            };
            let detail = format!(
                "leader {} has a stale value at {}: the key {} at offset {}, but compaction \
                 removed that record before {0} fetched it",
                ctx.names.process(process),
                ctx.names.location(ledger.partition, stale_key.stale_offset),
                describe(stale_key.missing),
                stale_key.missing,
            );
            let position = ledger.position(stale_key.stale_offset);
            let mut detection = ctx.detection(ViolationKind("stale-value"), Some(position), detail);
            if stale_key.lacks_tombstone(ledger) {
                detection = detection.with(Particulars::MissedTombstone);
            }
            self.finding.report(ctx, detection);
        }
    }

    /// Verifies that the topic is compacted and that the delete horizons in the cleaned segments
    /// allow the full `delete.retention.ms`.
    fn evaluate_pass(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        cleaning: CleaningContext,
        cleaned: &CleanedFacts,
    ) {
        let (partition, name) = (cleaned.partition, ctx.names.process(cleaning.process));
        if !shared.retention_state.was_compacted(partition.topic) {
            let detail = format!(
                "{name} ran the log cleaner on {}, although the topic is not compacted",
                ctx.names.partition(partition)
            );
            return self.finding.violate(
                ctx,
                ViolationKind("topic-not-compacted"),
                Some(LogPosition::new(partition, cleaned.base)),
                detail,
            );
        }
        let started_at = self
            .logs
            .get(&(cleaning.process, partition))
            .and_then(|log| log.started_at)
            .unwrap_or(cleaning.wall);
        // The broker's clock may have been set back during the cleaning.
        let min_horizon = started_at.min(cleaning.wall).plus(cleaning.delete_retention);
        for (base, horizon) in &cleaned.horizons {
            // The clock that is reconstructed from the trace may be off by 1 ms.
            if horizon.0.saturating_add(1) < min_horizon.0 {
                let detail = format!(
                    "{name} set the delete horizon of the batch at {} to timestamp {}, but \
                     delete.retention.ms requires at least timestamp {}",
                    ctx.names.location(partition, *base),
                    horizon.0,
                    min_horizon.0,
                );
                self.finding.violate(
                    ctx,
                    ViolationKind("early-delete-horizon"),
                    Some(LogPosition::new(partition, *base)),
                    detail,
                );
            }
            let existing = self.horizons.entry((partition, *base)).or_insert(*horizon);
            *existing = (*existing).min(*horizon);
        }
    }

    fn evaluate_drop(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        cleaning: CleaningContext,
        location: LogPosition,
        reason: CleaningReason,
    ) {
        let ledger = shared.ledger.expect_partition(location.partition);
        let violation = match (reason, committed_record(ledger, cleaning.process, location.offset))
        {
            // The log cleaner stops at the last stable offset, because later records may still be
            // truncated (`LogCleanerManager.cleanableOffsets`).
            (_, None) => {
                Some((ViolationKind("removed-uncommitted"), "the record was not committed"))
            }
            (CleaningReason::Keyless, Some(entry)) => entry.key.is_some().then_some((
                ViolationKind("removed-as-keyless"),
                "the cleaner treated the record as keyless, but it has a key",
            )),
            (CleaningReason::Superseded, Some(_)) => {
                (!is_superseded(shared, cleaning.process, location)
                    && !is_aborted(shared, ledger, location.offset))
                .then_some((
                    ViolationKind("removed-latest-value"),
                    "the log has no newer record with that key",
                ))
            }
            (CleaningReason::Aborted, Some(_)) => (!is_aborted(shared, ledger, location.offset))
                .then_some((
                    ViolationKind("removed-as-aborted"),
                    "the record is not part of an aborted transaction",
                )),
            (CleaningReason::Tombstone, Some(entry)) => {
                self.tombstone_violation(shared, cleaning, location, entry)
            }
        };
        if let Some((kind, description)) = violation {
            let name = ctx.names.process(cleaning.process);
            let detail = format!(
                "the log cleaner on {name} wrongly removed {}; {description}",
                ctx.names.location(location.partition, location.offset)
            );
            let mut detection = ctx.detection(kind, Some(location), detail);
            if let Some(skipped) = self.missed_commit(ledger, cleaning.process, location.offset) {
                detection = detection.with(Particulars::MissedCommit(skipped));
            }
            self.finding.report(ctx, detection);
        }
    }

    /// Returns the step at which a replica skipped the commit marker of the record at `offset`, if
    /// the producer's next marker in that replica's log is an abort marker. Kafka applies that
    /// marker to the transaction that is still open (`ProducerAppendInfo.appendEndTxnMarker`).
    fn missed_commit(
        &self,
        ledger: &PartitionLedger,
        process: ProcessId,
        offset: Offset,
    ) -> Option<Step> {
        let replica = ledger.replica(process)?;
        let mut markers = ledger.transactions.markers_after(offset)?;
        let (own, _) = markers.next().filter(|(marker, _)| replica.gaps.contains(*marker))?;
        let (next, is_commit) = markers.find(|(marker, _)| !replica.gaps.contains(*marker))?;
        let skipped = self.missed_markers.get(&(process, ledger.partition, own))?;
        (!is_commit && next < replica.end()).then_some(*skipped)
    }

    /// Returns the reason why a tombstone must not be removed yet, or `None` if removal is allowed.
    fn tombstone_violation(
        &self,
        shared: Shared<'_>,
        cleaning: CleaningContext,
        location: LogPosition,
        entry: ComparedRecord,
    ) -> Option<(ViolationKind, &'static str)> {
        let (ledger, offset) =
            (shared.ledger.expect_partition(location.partition), location.offset);
        let replica = ledger.replica(cleaning.process)?;
        let is_marker = ledger.transactions.is_marker(offset);
        if !entry.is_tombstone && !is_marker {
            return Some((
                ViolationKind("removed-as-tombstone"),
                "the cleaner treated the record as a tombstone, but it is not a tombstone",
            ));
        }
        let older = shared
            .retention_state
            .chains(location.partition)
            .and_then(|chains| chains.before(offset))
            .filter(|_| !is_marker);
        let is_retained =
            |older: &Offset| *older >= replica.start && !replica.gaps.contains(*older);
        let has_value =
            |older: &Offset| ledger.committed(*older).is_some_and(|entry| !entry.is_tombstone);
        // Without the tombstone, a consumer would treat the old value as the latest value.
        if older.filter(is_retained).is_some_and(|older| has_value(&older)) {
            return Some((
                ViolationKind("removed-tombstone-before-value"),
                "the value that this tombstone deletes is still in the log",
            ));
        }
        // Without the marker, the records would appear to belong to the producer's next
        // transaction.
        if ledger.transactions.ended_by(offset).any(|record| is_retained(&record)) {
            return Some((
                ViolationKind("removed-marker-before-records"),
                "this marker ends a transaction whose records are still in the log",
            ));
        }
        let wall = Timestamp(cleaning.wall.0.saturating_add(1));
        let base = (0..=offset.0)
            .rev()
            .map(Offset)
            .find(|at| ledger.committed(*at).is_none_or(|entry| entry.begins_batch));
        let horizon = base.and_then(|base| self.horizons.get(&(ledger.partition, base)));
        let passes = self
            .logs
            .get(&(cleaning.process, ledger.partition))
            .map_or(&[][..], |log| log.passes.as_slice());
        let first = passes.iter().find(|(end, _)| *end > offset);
        // The first log cleaner pass writes the delete horizon into the batch (KIP-534). If the
        // batch has no delete horizon, `delete.retention.ms` is measured from the first pass that
        // reached the batch.
        let is_due = horizon.is_some_and(|horizon| *horizon <= wall)
            || first
                .is_some_and(|(_, started_at)| started_at.plus(cleaning.delete_retention) <= wall);
        (!is_due).then_some((
            ViolationKind("removed-before-horizon"),
            "delete.retention.ms had not passed since this tombstone or marker was first cleaned",
        ))
    }
}

impl Check for CompactionContract {
    const INFO: CheckText = CheckText {
        sentence: "Compaction keeps the latest value of every key and retains tombstones for \
                   delete.retention.ms.",
        needs: "groups of segments cleaned",
        unexercised: "no segment was cleaned",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Log(_) | Fact::World(WorldFact::DiskReplaced { .. }))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Log(LogFact::CleaningStarted { partition, .. }) => {
                let wall = shared.retention_state.clocks.wall_time(process, ctx.event.at);
                self.logs.entry((process, *partition)).or_default().started_at = Some(wall);
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => self.clean(ctx, shared, cleaned),
            Fact::Log(LogFact::CleaningFinished { partition, end, .. }) => {
                self.end(process, *partition, *end);
            }
            Fact::World(WorldFact::DiskReplaced { .. }) => {
                self.stale.retain(|(owner, _), _| *owner != process);
                self.logs.retain(|(owner, _), _| *owner != process);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Appended { partition, batch, append_result } => {
                self.write(ctx, shared, partition, batch, append_result);
            }
            ObservedChange::Truncated { partition, to } => self.truncate(process, partition, to),
            ObservedChange::StartAdvanced { partition, is_reset: true, .. } => {
                self.truncate(process, partition, Offset::ZERO);
            }
            ObservedChange::Recovered { recovery, removed } => {
                self.recover(ctx, shared, recovery.partition, removed);
            }
            ObservedChange::LogDeleted { partition } => {
                self.stale.remove(&(process, partition));
                self.logs.remove(&(process, partition));
            }
            ObservedChange::CommittedLogTruncated { partition, from, .. } => {
                self.truncate_committed(partition, from);
                self.evaluate_leader(ctx, shared.ledger.expect_partition(partition));
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
