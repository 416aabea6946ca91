//! `compaction-contract`: compaction keeps the latest value of every key and retains tombstones for `delete.retention.ms`.
//!
//! On each replica of a compacted topic, the log cleaner may remove only these records:
//!
//! * A record may be removed if the same log has a newer committed record with the same key.
//! * A tombstone may be removed if no older record with its key remains and `delete.retention.ms` has passed on the broker's clock
//!   since the tombstone was first cleaned.
//! * A transaction marker may be removed after the same delay if no record of the transaction remains.
//! * A record without a key may always be removed.
//!
//! As a result, a consumer ends up with the latest value of every key regardless of its starting offset, and this remains true
//! after a leader change. The log cleaner must not remove any record from a topic that is not compacted.
//!
//! The check fails at a `SegmentCleaned` event that removes any other record or sets a delete horizon that is too early. The check
//! also fails at a `LogRecovered` event if recovery completes a log cleaner pass that breaks these rules. The check also fails at a
//! `BecameLeader` event if the new leader has all uncompacted committed records, but its latest value for some key is outdated or
//! deleted. This happens when the newer record was compacted on all other replicas before the new leader fetched it. No other check
//! detects these compaction errors.
//!
//! The check does not model `min.compaction.lag.ms`, which protects recent records, or `max.compaction.lag.ms`, which sets a
//! deadline for cleaning.
//!
//! The check is not exercised if no segment was cleaned.

use tribunal_model::sorted::SortedMap;

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, ClaimPromise, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckResult, Claim, Place, ViolationKind};
use super::stale::Stale;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::{ComparedRecord, LogCopy, Written};
use tribunal_model::event::{BatchFacts, CleanedFacts, CleaningReason, Fact, LogFact, WorldFact};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Timestamp};

/// The cleaning history of one log.
#[derive(Clone, Debug, Default)]
struct Cleaned {
    /// The wall-clock time at which the current log cleaner pass started.
    began: Option<Timestamp>,
    /// The end offset and start time of each log cleaner pass that reached a higher offset than any earlier pass.
    passes: Vec<(Offset, Timestamp)>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct CompactionContract {
    logs: SortedMap<(ProcessId, TopicPartition), Cleaned>,
    stale: SortedMap<(ProcessId, TopicPartition), Stale>,
    /// The delete horizon of each batch that contains tombstones, keyed by partition and base offset.
    horizons: SortedMap<(TopicPartition, Offset), Timestamp>,
    finding: Finding,
}

/// The wall-clock time and topic configuration that are used to check a log cleaner pass.
#[derive(Clone, Copy)]
struct CleaningBasis {
    process: ProcessId,
    wall: Timestamp,
    delete_retention: Duration,
}

impl CleaningBasis {
    /// Reads the wall clock of the process that emitted the event and looks up the topic's configuration. Returns `None` if the
    /// configuration is unknown.
    fn of(ctx: CheckContext<'_>, shared: Shared<'_>, partition: TopicPartition) -> Option<Self> {
        let process = ctx.event.process;
        // Until the broker has applied a configuration change, it may use either the old or the new configuration. The check
        // therefore uses the smallest `delete.retention.ms` that the broker may be using.
        let rules = shared.keeping.rules.of(partition.topic, shared.live.applied(process));
        let delete_retention = rules.map(|config| config.delete_retention).min()?;
        Some(Self { process, wall: shared.keeping.clocks.wall(process, ctx.event.at), delete_retention })
    }
}

/// Returns the record at `offset` in a replica's log if that record is committed.
fn committed_of(ledger: &PartitionLedger, process: ProcessId, offset: Offset) -> Option<ComparedRecord> {
    let copy = ledger.copy(process)?;
    ledger.committed(offset).filter(|_| offset < copy.agreed())
}

/// Returns whether a replica's log has a newer committed record with the same key.
fn is_superseded(shared: Shared<'_>, process: ProcessId, place: Place) -> bool {
    let after = shared.keeping.chains(place.partition).and_then(|chains| chains.after(place.offset));
    after.is_some_and(|after| shared.ledger.of(place.partition).copy(process).is_some_and(|copy| after < copy.agreed()))
}

impl CompactionContract {
    /// Discards the state for offsets at or after `end`, because the partition's committed log was truncated to that offset.
    fn uncommit(&mut self, of: TopicPartition, end: Offset) {
        self.horizons.retain(|(partition, base), _| *partition != of || *base < end);
        self.stale.iter_mut().filter(|((_, partition), _)| *partition == of).for_each(|(_, stale)| stale.cut(end));
    }

    /// Updates the set of keys with outdated values after a replica appended a batch.
    fn write(&mut self, process: ProcessId, shared: Shared<'_>, partition: TopicPartition, batch: &BatchFacts, written: &Written) {
        let (key, ledger) = ((process, partition), shared.ledger.of(partition));
        let is_looked_at = !written.filled.is_empty() || self.stale.contains_key(&key);
        let (Some(chains), Some(copy)) = (shared.keeping.chains(partition), ledger.copy(process)) else { return };
        if is_looked_at {
            self.stale.entry(key).or_default().write(ledger, copy, chains, batch, &written.filled);
        }
    }

    /// Handles a truncation or reset of a replica's log at offset `to`.
    fn cut(&mut self, process: ProcessId, partition: TopicPartition, to: Offset) {
        if let Some(stale) = self.stale.get_mut(&(process, partition)) {
            stale.cut(to);
        }
        if let Some(log) = self.logs.get_mut(&(process, partition)) {
            log.passes.iter_mut().for_each(|(end, _)| *end = (*end).min(to));
        }
    }

    /// Notes that a log cleaner pass finished at offset `end`.
    fn end(&mut self, process: ProcessId, partition: TopicPartition, end: Offset) {
        let Some(log) = self.logs.get_mut(&(process, partition)) else { return };
        // A tombstone's retention period starts with the first cleaning that reaches the tombstone (KIP-534). Later log cleaner
        // passes do not restart the retention period.
        let is_farther = log.passes.last().is_none_or(|(last, _)| *last < end);
        if let Some(began) = log.began.take().filter(|_| is_farther) {
            log.passes.push((end, began));
        }
    }

    /// Checks a `SegmentCleaned` event.
    fn clean(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, cleaned: &CleanedFacts) {
        let Some(measure) = CleaningBasis::of(ctx, shared, cleaned.partition).filter(|_| !self.finding.is_violated()) else {
            return;
        };
        self.finding.judge();
        self.judge_run(ctx, shared, measure, cleaned);
        for (offset, why) in &cleaned.dropped {
            if !self.finding.is_violated() {
                self.judge_drop(ctx, shared, measure, Place::new(cleaned.partition, *offset), *why);
            }
        }
    }

    /// Checks a `LogRecovered` event. `gone` lists the records that the log cleaner had removed without emitting an event.
    fn recover(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, partition: TopicPartition, gone: &[Offset]) {
        let ledger = shared.ledger.of(partition);
        self.cut(ctx.event.process, partition, ledger.copy(ctx.event.process).map_or(Offset::ZERO, LogCopy::end));
        let Some(measure) = CleaningBasis::of(ctx, shared, partition) else { return };
        for offset in gone {
            if self.finding.is_violated() {
                return;
            }
            let is_superseded = is_superseded(shared, ctx.event.process, ledger.place(*offset));
            let entry = ledger.committed(*offset);
            let why = match entry {
                Some(entry) if entry.key.is_none() => CleaningReason::Keyless,
                Some(entry) if entry.is_tombstone && !is_superseded => CleaningReason::Tombstone,
                Some(_) if ledger.transactions.is_marker(*offset) => CleaningReason::Tombstone,
                Some(_) | None => CleaningReason::Superseded,
            };
            self.judge_drop(ctx, shared, measure, ledger.place(*offset), why);
        }
    }

    /// Verifies that the leader of the newest epoch has no stale value for any key.
    fn lead(&mut self, ctx: CheckContext<'_>, ledger: &PartitionLedger) {
        let process = ctx.event.process;
        let (Some(stale), Some(copy)) = (self.stale.get(&(process, ledger.partition)), ledger.copy(process)) else { return };
        let wrong = stale.first(copy.start).filter(|_| ledger.holds_all_committed(copy));
        if let Some(wrong) = wrong {
            let what = |offset| {
                if ledger.committed(offset).is_some_and(|entry| entry.is_tombstone) { "was deleted" } else { "was updated" }
            };
            let detail = format!(
                "leader {} has a stale value at {}: the key {} at offset {}, but compaction removed that record before {0} \
                 fetched it",
                ctx.names.process(process),
                ctx.names.place(ledger.partition, wrong.present),
                what(wrong.missing),
                wrong.missing,
            );
            self.finding.violate(ctx, ViolationKind("stale-value"), Some(ledger.place(wrong.present)), detail);
        }
    }

    /// Verifies that the topic is compacted and that the delete horizons in the cleaned segments allow the full
    /// `delete.retention.ms`.
    fn judge_run(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, measure: CleaningBasis, cleaned: &CleanedFacts) {
        let (partition, name) = (cleaned.partition, ctx.names.process(measure.process));
        if !shared.keeping.was_compacted(partition.topic) {
            let detail =
                format!("{name} ran the log cleaner on {}, although the topic is not compacted", ctx.names.partition(partition));
            return self.finding.violate(
                ctx,
                ViolationKind("topic-not-compacted"),
                Some(Place::new(partition, cleaned.base)),
                detail,
            );
        }
        let began = self.logs.get(&(measure.process, partition)).and_then(|log| log.began).unwrap_or(measure.wall);
        // The broker's clock may have been set back during the cleaning.
        let least = began.min(measure.wall).plus(measure.delete_retention);
        for (base, horizon) in &cleaned.horizons {
            // The clock that is reconstructed from the trace may be off by 1 ms.
            if horizon.0.saturating_add(1) < least.0 {
                let detail = format!(
                    "{name} set the delete horizon of the batch at {} to timestamp {}, but delete.retention.ms requires at least \
                     timestamp {}",
                    ctx.names.place(partition, *base),
                    horizon.0,
                    least.0,
                );
                self.finding.violate(ctx, ViolationKind("early-delete-horizon"), Some(Place::new(partition, *base)), detail);
            }
            let known = self.horizons.entry((partition, *base)).or_insert(*horizon);
            *known = (*known).min(*horizon);
        }
    }

    fn judge_drop(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, measure: CleaningBasis, place: Place, why: CleaningReason) {
        let ledger = shared.ledger.of(place.partition);
        let wrong = match (why, committed_of(ledger, measure.process, place.offset)) {
            // The log cleaner stops at the last stable offset, because later records may still be truncated
            // (`LogCleanerManager.cleanableOffsets`).
            (_, None) => Some((ViolationKind("removed-uncommitted"), "the record was not committed")),
            (CleaningReason::Keyless, Some(entry)) => entry
                .key
                .is_some()
                .then_some((ViolationKind("removed-as-keyless"), "the cleaner treated the record as keyless, but it has a key")),
            (CleaningReason::Superseded, Some(_)) => (!is_superseded(shared, measure.process, place))
                .then_some((ViolationKind("removed-latest-value"), "the log has no newer record with that key")),
            // The log cleaner may always remove aborted records. The transaction checks verify that `read_committed` consumers
            // never read aborted records.
            (CleaningReason::Aborted, Some(_)) => None,
            (CleaningReason::Tombstone, Some(entry)) => self.tombstone_wrong(shared, measure, place, entry),
        };
        if let Some((kind, what)) = wrong {
            let name = ctx.names.process(measure.process);
            let detail =
                format!("the log cleaner on {name} wrongly removed {}; {what}", ctx.names.place(place.partition, place.offset));
            self.finding.violate(ctx, kind, Some(place), detail);
        }
    }

    /// Returns the reason why a tombstone must not be removed yet, or `None` if removal is allowed.
    fn tombstone_wrong(
        &self,
        shared: Shared<'_>,
        measure: CleaningBasis,
        place: Place,
        entry: ComparedRecord,
    ) -> Option<(ViolationKind, &'static str)> {
        let (ledger, offset) = (shared.ledger.of(place.partition), place.offset);
        let copy = ledger.copy(measure.process)?;
        let is_marker = ledger.transactions.is_marker(offset);
        if !entry.is_tombstone && !is_marker {
            return Some((
                ViolationKind("removed-as-tombstone"),
                "the cleaner treated the record as a tombstone, but it is not a tombstone",
            ));
        }
        let older = shared.keeping.chains(place.partition).and_then(|chains| chains.before(offset)).filter(|_| !is_marker);
        let is_left = |older: &Offset| *older >= copy.start && !copy.gaps.contains(*older);
        let has_value = |older: &Offset| ledger.committed(*older).is_some_and(|entry| !entry.is_tombstone);
        // Without the tombstone, a consumer would treat the old value as the latest value.
        if older.filter(is_left).is_some_and(|older| has_value(&older)) {
            return Some((
                ViolationKind("removed-tombstone-before-value"),
                "the value that this tombstone deletes is still in the log",
            ));
        }
        // Without the marker, the records would appear to belong to the producer's next transaction.
        if ledger.transactions.ended_by(offset).any(|record| is_left(&record)) {
            return Some((
                ViolationKind("removed-marker-before-records"),
                "this marker ends a transaction whose records are still in the log",
            ));
        }
        let wall = Timestamp(measure.wall.0.saturating_add(1));
        let base = (0..=offset.0).rev().map(Offset).find(|at| ledger.committed(*at).is_none_or(|entry| entry.begins_batch));
        let horizon = base.and_then(|base| self.horizons.get(&(ledger.partition, base)));
        let passes = self.logs.get(&(measure.process, ledger.partition)).map_or(&[][..], |log| log.passes.as_slice());
        let first = passes.iter().find(|(end, _)| *end > offset);
        // The first log cleaner pass writes the delete horizon into the batch (KIP-534). If the batch has no delete horizon,
        // `delete.retention.ms` is measured from the first pass that reached the batch.
        let is_due = horizon.is_some_and(|horizon| *horizon <= wall)
            || first.is_some_and(|(_, began)| began.plus(measure.delete_retention) <= wall);
        (!is_due).then_some((
            ViolationKind("removed-before-horizon"),
            "delete.retention.ms had not passed since this tombstone or marker was first cleaned",
        ))
    }
}

impl Check for CompactionContract {
    const CLAIM: Claim = Claim {
        name: "compaction-contract",
        sentence: "Compaction keeps the latest value of every key and retains tombstones for delete.retention.ms.",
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
                let wall = shared.keeping.clocks.wall(process, ctx.event.at);
                self.logs.entry((process, *partition)).or_default().began = Some(wall);
            }
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => self.clean(ctx, shared, cleaned),
            Fact::Log(LogFact::CleaningFinished { partition, end, .. }) => self.end(process, *partition, *end),
            Fact::World(WorldFact::DiskReplaced { .. }) => {
                self.stale.retain(|(of, _), _| *of != process);
                self.logs.retain(|(of, _), _| *of != process);
            }
            _ => {}
        }
    }

    #[inline(always)]
    fn follow(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        let process = ctx.event.process;
        match change {
            ObservedChange::Appended { partition, batch, written } => self.write(process, shared, partition, batch, written),
            ObservedChange::Truncated { partition, to } => self.cut(process, partition, to),
            ObservedChange::StartAdvanced { partition, is_anew: true, .. } => self.cut(process, partition, Offset::ZERO),
            ObservedChange::Recovered { recovery, gone } => self.recover(ctx, shared, recovery.partition, gone),
            ObservedChange::LogDeleted { partition } => {
                self.stale.remove(&(process, partition));
                self.logs.remove(&(process, partition));
            }
            ObservedChange::GaveUp { partition, from, .. } => {
                self.uncommit(partition, from);
                self.lead(ctx, shared.ledger.of(partition));
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
