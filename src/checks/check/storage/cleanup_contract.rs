//! `cleanup-contract`: a broker rolls, deletes and compacts segments when its settings require it,
//! and completes that work.
//!
//! `retention-contract` and `compaction-contract` protect the records that must stay, and need only
//! the topics' settings. This check also uses the brokers' settings to enforce the schedule of the
//! background tasks (see `obligations`). A log has no obligations while its replica is offline or
//! may be using either of two configurations.
//!
//! The check is not exercised if no segment was rolled, deleted or cleaned, or if the settings of
//! the run are unknown.

use super::cleaner_tasks::CleanerProgress;
use super::log_tasks::{LogTasks, PartitionHistory};
use super::segment_list::SegmentList;
use crate::check::CheckText;
use crate::check::change::ObservedChange;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::obligations::monitor::{Duty, Monitor, Scope, Target};
use crate::check::obligations::table::Obligation;
use crate::check::shared::stalls::Stall;
use tribunal_model::event::{
    ApiKey, DiskFault, Fact, LogFact, NetworkFact, RecoveryFacts, ReplicaFact, TruncationReason,
    WorldFact,
};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// A cleaner counts as busy for this many times the spacing of opportunities after its last event.
const BUSY_SPACINGS: u64 = 4;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct CleanupContract {
    monitor: Monitor,
    brokers: SortedMap<ProcessId, BrokerLogs>,
    partitions: SortedMap<TopicPartition, PartitionHistory>,
}

#[derive(Clone, Debug, Default)]
struct BrokerLogs {
    logs: SortedMap<TopicPartition, LogTasks>,
    /// The logs of the previous incarnation that have not been recovered yet.
    unrecovered: SortedMap<TopicPartition, LogTasks>,
    started: Instant,
    /// The time at which the broker loaded its logs. A pause can delay that step.
    loaded: Instant,
    /// The time of the cleaner's last event.
    cleaned: Instant,
    /// The farthest offset that a pass has reached in each partition.
    highest_cleaned: SortedMap<TopicPartition, Offset>,
    has_stopped_cleaning: bool,
    /// Whether the disk has ever corrupted data or lost synced data.
    has_unreliable_disk: bool,
    /// Whether a client has ever sent DeleteRecords to the broker.
    may_delete_records: bool,
}

/// Returns the partition of an event that affects the obligations of a log.
fn partition_of(fact: &LogFact) -> Option<TopicPartition> {
    let partition = match fact {
        LogFact::RecordsAppended { partition, .. }
        | LogFact::RecordsReplicated { partition, .. }
        | LogFact::LogTruncated { partition, .. }
        | LogFact::LogFlushed { partition, .. }
        | LogFact::LogStartAdvanced { partition, .. }
        | LogFact::SegmentRolled { partition, .. }
        | LogFact::LogFenced { partition, .. }
        | LogFact::LogDeleted { partition }
        | LogFact::LogCreated { partition }
        | LogFact::CleaningStarted { partition, .. }
        | LogFact::CleaningFinished { partition, .. }
        | LogFact::CleaningFailed { partition, .. }
        | LogFact::SwapRecovered { partition, .. }
        | LogFact::ProducersForgotten { partition, .. }
        | LogFact::TransactionBegan { partition, .. }
        | LogFact::TransactionEnded { partition, .. } => *partition,
        LogFact::LogRecovered { recovery } => recovery.partition,
        LogFact::IndexProbed { probe } => probe.partition,
        LogFact::SegmentDeleted { segment } => segment.partition,
        LogFact::SegmentCleaned { cleaned } => cleaned.partition,
        _ => return None,
    };
    (partition != TopicPartition::METADATA).then_some(partition)
}

impl BrokerLogs {
    fn observe(
        &mut self,
        scope: &mut Scope<'_>,
        fact: &LogFact,
        partition: TopicPartition,
        history: &mut PartitionHistory,
    ) {
        match fact {
            LogFact::RecordsAppended { batch, .. } => history.append(batch),
            LogFact::TransactionBegan { .. } | LogFact::TransactionEnded { .. } => {
                history.has_transactions = true;
            }
            LogFact::LogCreated { .. } => {
                self.logs
                    .insert(partition, LogTasks::new(partition, SegmentList::new(Offset::ZERO)));
            }
            LogFact::LogRecovered { recovery } => return self.recover(scope, recovery, history),
            LogFact::LogDeleted { .. } => _ = self.logs.remove(&partition),
            LogFact::LogFenced { .. } => self.close(partition),
            LogFact::SwapRecovered { was_completed: true, .. } => {
                _ = self.unrecovered.remove(&partition);
            }
            LogFact::CleaningStarted { .. } => self.cleaned = scope.now,
            LogFact::SegmentCleaned { cleaned } => {
                self.cleaned = scope.now;
                for (base, horizon) in &cleaned.horizons {
                    let latest = history.horizons.entry(*base).or_insert(*horizon);
                    *latest = (*latest).max(*horizon);
                }
            }
            LogFact::CleaningFinished { end, .. } => {
                self.cleaned = scope.now;
                let highest = self.highest_cleaned.entry(partition).or_default();
                *highest = (*highest).max(*end);
            }
            LogFact::CleaningFailed { .. } => {
                let variants = scope.fixed_variant("cleaner-partial-map");
                self.has_stopped_cleaning |=
                    variants.is_none_or(|it| !it.cleaner_partial_map.is_on());
            }
            _ => {}
        }
        self.update_log(scope, fact, partition, history);
        if let LogFact::LogStartAdvanced { new, .. } = fact {
            history.start = history.start.max(*new);
        }
    }

    fn update_log(
        &mut self,
        scope: &mut Scope<'_>,
        fact: &LogFact,
        partition: TopicPartition,
        history: &PartitionHistory,
    ) {
        let Some(log) = self.logs.get_mut(&partition) else { return };
        log.resolve_config(scope);
        match fact {
            LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. } => {
                log.append(scope, batch, history);
            }
            LogFact::SegmentRolled { base, .. } => log.roll(*base, scope.now),
            LogFact::LogFlushed { to, .. } => log.flush(*to),
            // A recovery ends with a probe of the active segment.
            LogFact::IndexProbed { probe } if self.loaded == scope.now => {
                log.segments.learn_boundary(probe.base);
                log.segments.active.is_exact = log.segments.active.base == probe.base;
            }
            LogFact::LogTruncated { to, why, .. } => {
                if *why == TruncationReason::BehindLogStart {
                    log.truncate(*to);
                    log.segments = SegmentList::new(*to);
                } else if log.segments.truncate(*to) {
                    log.truncate(*to);
                } else {
                    self.logs.remove(&partition);
                }
            }
            LogFact::LogStartAdvanced { old, new, .. } => {
                // A leader serves DeleteRecords until it learns that its topic was deleted.
                let ledger = scope.shared.ledger.partition(partition);
                let replica = ledger.and_then(|it| it.replica(scope.process));
                let is_leader = replica.is_some_and(|it| it.leader_epoch.is_some());
                let is_requested =
                    if is_leader { self.may_delete_records } else { *new <= history.start };
                scope.require(
                    Obligation::EarlyLogStart,
                    log.at(*new),
                    is_requested || *new <= log.segments.oldest().base,
                );
                if *new > log.segments.active.end || new < old {
                    log.truncate(*new);
                    log.segments = SegmentList::new(*new);
                }
            }
            LogFact::SegmentDeleted { segment } => {
                let delay = scope.config().initial_task_delay;
                // The cleaner deletes the segments of a compacted log, and has no initial delay.
                if !(log.may_be_compacted() && scope.config().cleaner_enable) {
                    scope.require_elapsed(
                        Obligation::EarlyFirstRetention,
                        log.at(segment.base),
                        self.started,
                        delay,
                    );
                }
                log.delete(scope, segment);
            }
            LogFact::ProducersForgotten { producers, .. } => {
                log.expire_producers(scope, *producers, history);
            }
            LogFact::CleaningStarted { first_dirty, end, .. } => {
                log.start_pass(scope, history, *first_dirty, *end);
            }
            LogFact::SegmentCleaned { cleaned } => log.clean(scope, cleaned),
            LogFact::CleaningFinished { end, .. } => log.finish_pass(scope, history, *end),
            LogFact::CleaningFailed { .. } => log.cleaner.has_failed = true,
            _ => {}
        }
    }

    /// Ends the obligations of a log until the broker recovers it.
    fn close(&mut self, partition: TopicPartition) {
        if let Some(log) = self.logs.remove(&partition) {
            self.unrecovered.insert(partition, log);
        }
    }

    fn recover(
        &mut self,
        scope: &Scope<'_>,
        recovery: &RecoveryFacts,
        history: &mut PartitionHistory,
    ) {
        let partition = recovery.partition;
        self.loaded = scope.now;
        history.start = history.start.max(recovery.start);
        let is_durable = !self.has_unreliable_disk
            && scope.fixed_variant("folder-sync").is_some_and(|it| it.folder_sync.is_on());
        let before = self.unrecovered.remove(&partition).filter(|_| is_durable);
        // The last batches may have been written without an event.
        let known_end = before.as_ref().map_or(Offset::ZERO, |log| log.segments.active.end);
        for batch in
            recovery.batches.iter().filter(|it| it.base >= known_end && !it.records.is_empty())
        {
            history.append(batch);
        }
        let segments = SegmentList::recover(
            before.as_ref().map(|log| &log.segments),
            recovery,
            history.newest,
        );
        let mut log = LogTasks::new(partition, segments);
        let highest = self.highest_cleaned.get(&partition).copied().unwrap_or_default();
        log.cleaner = CleanerProgress::recovered(
            highest,
            before.is_none_or(|log| log.cleaner.may_lack_markers),
        );
        log.has_other_producers = true;
        self.logs.insert(partition, log);
    }

    fn observe_world(&mut self, fact: &WorldFact, now: Instant) {
        match fact {
            WorldFact::ProcessStarted { .. } => {
                self.started = now;
                self.loaded = now;
                self.has_stopped_cleaning = false;
            }
            WorldFact::ProcessResumed {} if self.logs.is_empty() => self.loaded = now,
            WorldFact::DiskReplaced { .. } => {
                *self = Self { may_delete_records: self.may_delete_records, ..Self::default() }
            }
            WorldFact::DiskFaulted { fault: DiskFault::Stalled | DiskFault::Full, .. } => {}
            WorldFact::DiskFaulted { .. } | WorldFact::DiskCorrupted { .. } => {
                self.has_unreliable_disk = true;
            }
            _ if fact.is_end_of_process() => self.unrecovered.append(&mut self.logs),
            _ => {}
        }
    }

    fn scan(
        &mut self,
        scope: &mut Scope<'_>,
        partitions: &SortedMap<TopicPartition, PartitionHistory>,
    ) {
        let config = scope.config();
        if !scope.has_expired(self.loaded, config.initial_task_delay) {
            return;
        }
        let backoff =
            scope.dynamic().bounds(None, "log.cleaner.backoff.ms", config.cleaner_backoff).max;
        // The cleaner works on one log at a time.
        let is_busy = scope.now.since(self.cleaned)
            < Duration(scope.spacing().0.saturating_mul(BUSY_SPACINGS));
        let cleaner = (config.cleaner_enable && !self.has_stopped_cleaning)
            .then(|| Duty::within(backoff).blocked_if(is_busy));
        for (partition, log) in
            self.logs.iter_mut().filter(|(_, log)| log.segments.active.end > Offset::ZERO)
        {
            // The event of a disk fault follows the failure that it causes.
            if log.cleaner.has_failed && cleaner.is_some() && !self.has_unreliable_disk {
                scope.owe(Obligation::AbandonedCleaning, Target::Partition(*partition), Duty::NOW);
            }
            if let Some(history) = partitions.get(partition) {
                log.scan(scope, history, cleaner.as_ref());
            }
        }
    }
}

impl CleanupContract {
    #[inline(never)]
    fn advance(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Some(mut scope) = self.monitor.scope(ctx, shared) else { return };
        scope.advance(|scope| {
            let mut visited = 0;
            for (process, broker) in self.brokers.iter_mut() {
                scope.process = *process;
                broker.scan(scope, &self.partitions);
                visited += broker.logs.len();
            }
            visited
        });
    }
}

impl Check for CleanupContract {
    const INFO: CheckText = CheckText {
        sentence: "A broker rolls, deletes and compacts segments when its settings require it, and \
                   completes that work.",
        needs: "decisions compared with their settings",
        unexercised: "no segment was rolled, deleted or cleaned under known settings",
        advisory: false,
    };

    fn observes_before(_fact: &Fact) -> bool {
        true
    }

    #[inline(always)]
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        if self.monitor.is_due(ctx.event) {
            self.advance(ctx, shared);
        }
    }

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.api == ApiKey::DeleteRecords
            }
            Fact::Log(_)
            | Fact::World(_)
            | Fact::Controller(_)
            | Fact::Replica(ReplicaFact::ReplicaOffline { .. }) => true,
            _ => false,
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Some(mut scope) = self.monitor.scope(ctx, shared) else { return };
        let process = scope.process;
        match &ctx.event.fact {
            Fact::Log(fact) => {
                let Some(partition) = partition_of(fact) else { return };
                let history = self.partitions.entry(partition).or_default();
                self.brokers
                    .entry(process)
                    .or_default()
                    .observe(&mut scope, fact, partition, history);
            }
            Fact::Replica(ReplicaFact::ReplicaOffline { partition, .. }) => {
                self.brokers.entry(process).or_default().close(*partition);
            }
            Fact::Network(NetworkFact::MessageSent { to: to @ ProcessId::Broker(_), .. }) => {
                self.brokers.entry(*to).or_default().may_delete_records = true;
            }
            Fact::World(fact) if matches!(process, ProcessId::Broker(_)) => {
                scope.observe();
                self.brokers.entry(process).or_default().observe_world(fact, scope.now);
            }
            _ => scope.observe(),
        }
    }

    #[inline(always)]
    fn on_change(
        &mut self,
        _ctx: CheckContext<'_>,
        _shared: Shared<'_>,
        change: ObservedChange<'_>,
    ) {
        if let ObservedChange::TopicConfigured { topic }
        | ObservedChange::PartitionDeleted { partition: TopicPartition { topic, .. } } = change
        {
            let logs = self.brokers.values_mut().flat_map(|broker| broker.logs.values_mut());
            logs.filter(|log| log.partition.topic == topic).for_each(LogTasks::suspend);
        }
    }

    fn owed(&self, shared: Shared<'_>, stalls: &mut Vec<Stall>) {
        self.monitor.owed(shared, stalls);
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.monitor.finding
    }
}
