//! Schedules a broker's periodic tasks.
//!
//! These tasks remove lagging followers from the ISR, write checkpoints, flush closed segments,
//! expire idle producers, and run retention and compaction.
//!
//! Source: Kafka's `ReplicaManager.startup` (`isr-expiration`, which runs twice per
//! `replica.lag.time.max.ms`), `checkpointHighWatermarks`, `LogManager.startup` and
//! `UnifiedLog.roll` (`flush-log`).

use tribunal_model::config::BrokerConfig;
use tribunal_model::internal::Repair;
use tribunal_model::sorted::SortedSet;

use super::Broker;
use super::cleaner::CleanerOutcome;
use super::core::BrokerCore;
use super::logs::CheckpointFile;
use crate::replica::recorded::LeaderInput;
use tribunal_model::context::{Context, IdleSkip};
use tribunal_model::ids::TopicPartition;
use tribunal_model::time::{Duration, Instant, Timers};

#[derive(Clone, Debug, Default)]
pub struct PeriodicTasks {
    timers: Timers<PeriodicTask>,
    /// The logs that have an unflushed closed segment.
    rolled: SortedSet<TopicPartition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PeriodicTask {
    IsrCheck,
    HighWatermarkCheckpoint,
    RecoveryPointCheckpoint,
    LogStartCheckpoint,
    /// Flushes logs according to `flush.ms`. This task runs only if
    /// `log.flush.scheduler.interval.ms` is set.
    FlushOverdue,
    /// Flushes closed segments. This task runs once after each segment roll, in the next call to
    /// `step`. Kafka uses a background thread for this task.
    FlushRolled,
    /// Removes segments that have exceeded a retention limit.
    Retention,
    /// Performs one cleaner step or searches for the next log to clean.
    Cleaner,
    /// Deletes the files of removed segments.
    Removal,
    /// Removes the state of idle producers.
    ProducerExpiry,
}

impl PeriodicTask {
    /// Returns the fixed interval between two runs, or `Duration::MAX` if the task has none.
    fn period(self, config: &BrokerConfig) -> Duration {
        match self {
            // Check twice per period, so that a lagging follower leaves the ISR within 1.5 times
            // `replica.lag.time.max.ms` (`ReplicaManager.startup`).
            Self::IsrCheck => Duration(config.replica_lag_time_max.0 / 2),
            Self::HighWatermarkCheckpoint => config.high_watermark_checkpoint_interval,
            Self::RecoveryPointCheckpoint => config.flush_offset_checkpoint_interval,
            Self::LogStartCheckpoint => config.flush_start_offset_checkpoint_interval,
            Self::FlushOverdue => config.flush_scheduler_interval,
            Self::Retention => config.retention_check_interval,
            Self::ProducerExpiry => config.producer_expiration_check_interval,
            Self::FlushRolled | Self::Cleaner | Self::Removal => Duration::MAX,
        }
    }
}

impl PeriodicTasks {
    /// Returns the time at which the next task is due.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    pub(super) fn begin(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        let tasks = [
            PeriodicTask::IsrCheck,
            PeriodicTask::HighWatermarkCheckpoint,
            PeriodicTask::RecoveryPointCheckpoint,
            PeriodicTask::LogStartCheckpoint,
            PeriodicTask::FlushOverdue,
            PeriodicTask::ProducerExpiry,
        ];
        for task in tasks {
            self.schedule(task, core, cx);
        }
        self.apply_initial_delay(core, cx);
    }

    /// Postpones the work on the logs, so that it does not compete with the broker's startup.
    fn apply_initial_delay(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        // Kafka differs: Kafka also applies `log.initial.task.delay.ms` to checkpoints, checks
        // `flush.ms` once even without a scheduler interval, and runs the cleaner once more, right
        // at the start.
        let BrokerConfig { initial_task_delay: delay, cleaner_backoff, .. } = core.setup.config;
        let flusher = PeriodicTask::FlushOverdue;
        if !cx.is_repaired(Repair::FlushFromStartup) && self.timers.due(&flusher).is_some() {
            self.timers.set(flusher, cx.mono().plus(delay), cx.causal_context());
        }
        // The cleaner does not wait for the initial delay
        // (`LogManager.startupWithConfigOverrides`).
        let cleaner_delay = delay.min(cleaner_backoff);
        for (task, delay) in
            [(PeriodicTask::Retention, delay), (PeriodicTask::Cleaner, cleaner_delay)]
        {
            self.timers.set(task, cx.mono().plus(delay), cx.causal_context());
        }
    }

    /// Schedules a flush of the closed segments if an append has rolled the log.
    pub(super) fn flush_rolled_soon(
        &mut self,
        partition: TopicPartition,
        core: &BrokerCore,
        cx: &Context<'_>,
    ) {
        let has_rolled = core
            .partitions
            .get(partition)
            .is_some_and(|replica| replica.log().has_unflushed_closed());
        if has_rolled && self.rolled.insert(partition) {
            self.timers.set(PeriodicTask::FlushRolled, cx.mono(), cx.causal_context());
        }
    }

    fn flush_rolled(&mut self, core: &mut BrokerCore, cx: &mut Context<'_>) {
        for partition in std::mem::take(&mut self.rolled) {
            if let Some(replica) = core.partitions.get_mut(partition) {
                replica.flush_closed(cx);
            }
        }
    }

    /// Schedules the next deletion of removed segment files.
    fn schedule_removal(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        if let Some(at) = core.next_removal() {
            self.timers.set(PeriodicTask::Removal, at, cx.causal_context());
        }
    }

    fn schedule(&mut self, task: PeriodicTask, core: &BrokerCore, cx: &Context<'_>) {
        let period = task.period(&core.setup.config);
        if period == Duration::MAX {
            return;
        }
        self.timers.set(task, cx.mono().plus(period), cx.causal_context());
    }

    pub(crate) fn skip_idle(&mut self, config: &BrokerConfig, skip: &mut IdleSkip) {
        let period = |task: &PeriodicTask| task.period(config);
        self.timers.update_all(|task, at, _| match task {
            PeriodicTask::FlushRolled | PeriodicTask::Removal => {}
            PeriodicTask::HighWatermarkCheckpoint => {
                skip.repeating(at, period(task), skip.last.traffic);
            }
            PeriodicTask::Cleaner => skip.periodic(at, config.cleaner_backoff),
            _ => skip.periodic(at, period(task)),
        });
    }
}

impl Broker {
    pub(super) fn run_periodic_tasks(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        while let Some((task, causal_context)) = self.periodic_tasks.timers.pop_due(now) {
            cx.resume(causal_context);
            if task == PeriodicTask::IsrCheck {
                self.check_isrs(cx);
            }
            let Self { core, periodic_tasks: upkeep, cleaner, .. } = self;
            match task {
                PeriodicTask::IsrCheck => {}
                PeriodicTask::HighWatermarkCheckpoint => {
                    core.write_checkpoint(CheckpointFile::HighWatermarks, cx);
                }
                PeriodicTask::RecoveryPointCheckpoint => {
                    core.write_checkpoint(CheckpointFile::RecoveryPoints, cx);
                }
                PeriodicTask::LogStartCheckpoint => {
                    core.write_checkpoint(CheckpointFile::LogStarts, cx);
                }
                PeriodicTask::FlushOverdue => core.flush_overdue_logs(cx),
                PeriodicTask::FlushRolled => upkeep.flush_rolled(core, cx),
                PeriodicTask::Retention => {
                    core.delete_expired_segments(cx);
                    upkeep.schedule_removal(core, cx);
                }
                // Source: `UnifiedLog.removeExpiredProducers`.
                PeriodicTask::ProducerExpiry => core.expire_producers(cx),
                PeriodicTask::Cleaner => {
                    let outcome = cleaner.clean(core, cx);
                    if let CleanerOutcome::Idle | CleanerOutcome::Cleaned = outcome {
                        upkeep.schedule_removal(core, cx);
                    }
                    if let CleanerOutcome::Started | CleanerOutcome::Cleaned = outcome {
                        upkeep.timers.set(PeriodicTask::Cleaner, now, cx.causal_context());
                        return; // Let the broker handle other input before the next cleaner step.
                    }
                    upkeep.timers.set(
                        PeriodicTask::Cleaner,
                        now.plus(core.setup.config.cleaner_backoff),
                        cx.causal_context(),
                    );
                }
                PeriodicTask::Removal => {
                    core.delete_removed_segments(cx);
                    upkeep.schedule_removal(core, cx);
                }
            }
            upkeep.schedule(task, core, cx);
        }
    }

    fn check_isrs(&mut self, cx: &mut Context<'_>) {
        let mut lagging = Vec::new();
        for replica in self.core.partitions.iter() {
            if replica.has_lagging_member(cx.mono()) {
                lagging.push(replica.partition());
            } else {
                replica.record_input(|| LeaderInput::LagCheck, &self.core.members, cx);
            }
        }
        for partition in lagging {
            let replica =
                self.core.partitions.get_mut(partition).expect("the replica was just found");
            let proposal = replica.propose_shrink(&self.core.members, cx);
            replica.record_input(|| LeaderInput::LagCheck, &self.core.members, cx);
            if let Some(proposal) = proposal {
                self.submit_proposal(proposal, cx);
            }
        }
    }
}
