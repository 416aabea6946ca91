//! The obligations of the log cleaner: when a pass starts, how far it reaches and what it removes.
//!
//! The *cleanable range* starts where the previous pass ended. It ends before the first segment
//! that is active, extends past the last stable offset or is younger than `min.compaction.lag.ms`.
//! `compaction-contract` verifies that a pass removes no record that must stay.

use super::log_tasks::{LogTasks, PartitionHistory};
use super::segment_list::ListedSegment;
use crate::check::obligations::monitor::{Duty, Scope, Target};
use crate::check::obligations::table::Obligation;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::config::{TombstoneClock, TopicConfig};
use tribunal_model::event::CleanedFacts;
use tribunal_model::ids::Offset;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant, Timestamp};
use tribunal_trace::history::TransactionStatus;

/// The size of an entry in the cleaner's offset map.
const BYTES_PER_KEY: u64 = 24;

#[derive(Clone, Debug, Default)]
pub(super) struct CleanerProgress {
    /// The end of the last pass. After a restart, this is only an upper bound.
    pub(super) cleaned_end: Offset,
    /// Whether the broker has read `cleaned_end` from a checkpoint, which may be outdated.
    is_from_checkpoint: bool,
    pass: Option<Pass>,
    /// An upper bound of the delete horizon of each cleaned batch that has tombstones.
    horizons: SortedMap<Offset, Timestamp>,
    /// Whether the replica has fetched from a compacted log, so that a transaction may stay open.
    pub(super) may_lack_markers: bool,
    /// Whether the cleaner skips the log until the broker restarts.
    pub(super) has_failed: bool,
}

#[derive(Clone, Copy, Debug)]
struct Pass {
    first_dirty: Offset,
    end: Offset,
    started: Instant,
    wall: Timestamp,
}

impl CleanerProgress {
    /// Returns the progress after a restart. `highest_end` is the farthest that any pass reached.
    pub(super) fn recovered(highest_end: Offset, may_lack_markers: bool) -> Self {
        Self {
            cleaned_end: highest_end,
            is_from_checkpoint: true,
            may_lack_markers,
            ..Self::default()
        }
    }

    pub(super) fn abandon_pass(&mut self) {
        self.pass = None;
    }

    pub(super) fn truncate(&mut self, to: Offset) {
        self.cleaned_end = self.cleaned_end.min(to);
        self.horizons.clear();
    }
}

impl LogTasks {
    fn closed_between(&self, from: Offset, to: Offset) -> impl Iterator<Item = &ListedSegment> {
        self.segments.closed.iter().filter(move |segment| segment.end > from && segment.base < to)
    }

    /// Returns an offset that the cleanable range from `from` certainly reaches.
    fn min_cleanable_end(
        &self,
        scope: &Scope<'_>,
        history: &PartitionHistory,
        from: Offset,
    ) -> Option<Offset> {
        let lag = self.config.as_ref()?.min_compaction_lag;
        let mut stable = self.replica(scope)?.high_watermark;
        if history.has_transactions {
            // The shared state has the transactions of the newest leader's whole log.
            let ledger = scope.shared.ledger.partition(self.partition)?;
            let has_all = ledger.replicas().iter().map(ReplicaLog::end).max() == Some(stable);
            if !has_all || self.cleaner.may_lack_markers || ledger.has_lost_committed {
                return None;
            }
            stable = ledger.transactions.open().map(|(_, first)| first).fold(stable, Offset::min);
        }
        let is_old = |segment: &ListedSegment| {
            lag == Duration::ZERO || segment.newest_header.plus(lag) <= scope.min_wall()
        };
        let cleanable =
            self.closed_between(from, stable).take_while(|it| it.end <= stable && is_old(it));
        cleanable.last().map(|segment| segment.end)
    }

    /// Compares the dirty ratio with its limit. As in Kafka, a segment that contains `first_dirty`
    /// counts as both clean and dirty.
    fn is_dirty(&self, config: &TopicConfig, first_dirty: Offset, end: Offset) -> bool {
        let clean: u64 = self.closed_between(Offset::ZERO, first_dirty).map(|it| it.size).sum();
        let dirty = self
            .closed_between(first_dirty, end)
            .filter(|it| it.is_exact || it.base >= first_dirty);
        let dirty: u64 = dirty.map(|segment| segment.size).sum();
        config.min_cleanable_dirty_ratio.is_exceeded_by(dirty, clean + dirty)
    }

    pub(super) fn scan_cleaner(
        &self,
        scope: &mut Scope<'_>,
        history: &PartitionHistory,
        duty: Duty,
    ) {
        if self.segments.active.base <= self.cleaner.cleaned_end {
            return;
        }
        let (Some(config), Some(replica)) = (&self.config, self.replica(scope)) else { return };
        let first_dirty = self.cleaner.cleaned_end.max(replica.start);
        let from = if self.cleaner.is_from_checkpoint { replica.start } else { first_dirty };
        let Some(end) =
            self.min_cleanable_end(scope, history, from).filter(|end| *end > first_dirty)
        else {
            return;
        };
        let dirty = self.segments.closed.iter().filter(|segment| segment.base >= first_dirty);
        let oldest = dirty.filter_map(ListedSegment::first_timestamp).min();
        if self.is_dirty(config, first_dirty, end) {
            scope.owe(Obligation::LateCleaningByRatio, self.at(first_dirty), duty);
        } else if oldest
            .is_some_and(|oldest| oldest.plus(config.max_compaction_lag) < scope.min_wall())
        {
            scope.owe(Obligation::LateCleaningByLag, self.at(first_dirty), duty);
        }
    }

    pub(super) fn start_pass(
        &mut self,
        scope: &mut Scope<'_>,
        history: &PartitionHistory,
        first_dirty: Offset,
        end: Offset,
    ) {
        self.segments.learn_boundary(end);
        let (Some(config), Some(replica)) = (&self.config, self.replica(scope)) else { return };
        self.cleaner.pass =
            Some(Pass { first_dirty, end, started: scope.now, wall: scope.min_wall() });
        let is_enabled = config.cleanup_policy.compact && scope.config().cleaner_enable;
        scope.require(Obligation::DisabledCleaning, Target::Partition(self.partition), is_enabled);

        let expected = self.cleaner.cleaned_end.max(replica.start);
        scope.require(Obligation::ShortCleaning, self.at(expected), first_dirty <= expected);
        scope.require(
            Obligation::ShortCleaning,
            self.at(end),
            self.min_cleanable_end(scope, history, first_dirty) <= Some(end),
        );

        let ledger = scope.shared.ledger.expect_partition(self.partition);
        let is_open = !ledger.has_lost_committed
            && ledger.transactions.open().any(|(_, first)| (first_dirty..end).contains(&first));
        let is_stable = end <= replica.high_watermark.min(self.segments.active.base) && !is_open;
        scope.require(Obligation::UnstableCleaning, self.at(end), is_stable);

        for segment in
            self.closed_between(first_dirty, end).filter(|it| it.is_exact || it.base >= first_dirty)
        {
            scope.require_age(
                Obligation::EarlyCleaningByLag,
                self.at(segment.base),
                segment.newest,
                config.min_compaction_lag,
            );
        }
        if self.segments.iter().all(|segment| segment.is_exact) {
            let from = if self.cleaner.is_from_checkpoint { first_dirty } else { expected };
            let lag = config.max_compaction_lag;
            let may_be_overdue =
                self.closed_between(from, self.segments.active.base).any(|segment| {
                    segment.first_timestamp().unwrap_or(Timestamp::NONE).plus(lag)
                        < scope.max_wall()
                });
            scope.require(
                Obligation::EarlyCleaningByRatio,
                self.at(first_dirty),
                may_be_overdue || self.is_dirty(config, from, end),
            );
        }
    }

    pub(super) fn clean(&mut self, scope: &mut Scope<'_>, cleaned: &CleanedFacts) {
        let merged = self.segments.clean(cleaned);
        let (Some(config), Some(pass)) = (&self.config, self.cleaner.pass) else { return };
        scope.require(Obligation::UnstableCleaning, self.at(cleaned.end), cleaned.end <= pass.end);
        scope.require(
            Obligation::OversizedMerge,
            self.at(cleaned.base),
            merged < 2 || cleaned.bytes_before <= config.segment_bytes,
        );
        for (base, horizon) in &cleaned.horizons {
            let latest = scope.max_wall().plus(config.delete_retention);
            scope.require(Obligation::LateHorizon, self.at(*base), *horizon <= latest);
        }
    }

    pub(super) fn finish_pass(
        &mut self,
        scope: &mut Scope<'_>,
        history: &PartitionHistory,
        end: Offset,
    ) {
        self.cleaner.cleaned_end = end;
        self.cleaner.is_from_checkpoint = false;
        let Some(pass) = self.cleaner.pass.take() else { return };
        // A pass ends early if its offset map is full.
        let broker = scope.config();
        let keys = ["log.cleaner.dedupe.buffer.size", "log.cleaner.io.buffer.load.factor"];
        let may_be_full = keys.iter().any(|key| scope.dynamic().has_changed(key))
            || broker.cleaner_load_factor.scale(broker.cleaner_dedupe_buffer / BYTES_PER_KEY)
                <= pass.end.since(self.segments.oldest().base);
        scope.require(Obligation::ShortCleaning, self.at(end), end >= pass.end || may_be_full);
        scope.require(Obligation::UnstableCleaning, self.at(end), end <= pass.end);
        self.verify_remaining(scope, history, Pass { end, ..pass });
    }

    /// Verifies that a pass has left no superseded record, aborted record or expired tombstone.
    fn verify_remaining(&mut self, scope: &mut Scope<'_>, history: &PartitionHistory, pass: Pass) {
        let replica = self.replica(scope).filter(|replica| replica.matched_end() >= pass.end);
        let (Some(config), Some(replica)) = (&self.config, replica) else { return };
        let ledger = scope.shared.ledger.expect_partition(self.partition);
        let has_horizons = scope
            .fixed_variant("tombstone-clock")
            .is_some_and(|it| it.tombstone_clock == TombstoneClock::BatchHorizon)
            && scope
                .fixed_variant("cleaner-keeps-horizons")
                .is_some_and(|it| it.cleaner_keeps_horizons.is_on())
            && !scope.has_jumped(pass.started);
        let mut newer_keys = SortedSet::new();
        let mut horizons = SortedMap::new();
        for batch in self.segments.closed.iter().flat_map(|segment| &segment.batches).rev() {
            for record in batch.records.iter().rev() {
                let offset = record.offset;
                if !(replica.start..pass.end).contains(&offset)
                    || ledger.transactions.is_marker(offset)
                {
                    continue;
                }
                let key = record.key.as_deref();
                let is_superseded = if offset >= pass.first_dirty {
                    !newer_keys.insert(key)
                } else {
                    newer_keys.contains(&key)
                };
                let is_aborted = !self.cleaner.may_lack_markers
                    && !ledger.has_lost_committed
                    && ledger.transactions.status(offset) == Some(TransactionStatus::Aborted);
                if is_superseded || is_aborted {
                    return scope.require(Obligation::IncompleteCleaning, self.at(offset), false);
                }
                if record.is_tombstone && has_horizons {
                    // The batch may have been fetched with the horizon of another replica.
                    let own = scope.max_wall().plus(config.delete_retention);
                    let first =
                        || history.horizons.get(&batch.base).map_or(own, |other| own.max(*other));
                    let horizon =
                        self.cleaner.horizons.get(&batch.base).copied().unwrap_or_else(first);
                    scope.require(
                        Obligation::LateTombstoneRemoval,
                        self.at(offset),
                        pass.wall < horizon,
                    );
                    horizons.insert(batch.base, horizon);
                }
            }
        }
        self.cleaner.horizons = horizons;
    }
}
