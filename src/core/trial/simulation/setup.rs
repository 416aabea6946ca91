//! Prepares a scenario for a run whose end is not known in advance.

use crate::check::Harm;
use crate::ids::ProcessId;
use crate::scenario::internal::{Effect, Fault};
use crate::scenario::{DURATION_MAX, FailureTimeouts, ProducerSpec, Scenario};
use crate::time::{Duration, Instant};

/// The time by which the liveness checks can postpone their evaluation.
const POSTPONEMENT: Duration = Duration::from_secs(4);

/// A longer interval disables the cleanup in practice.
const CLEANUP_WAIT_MAX: Duration = Duration::from_secs(600);

/// The values that all forks of a run share.
pub(in crate::trial) struct RunSetup {
    pub original: Scenario,
    /// The scenario with the seed's settings and without an end. The workload still ends at the
    /// original duration.
    pub scenario: Scenario,
    pub seed: u64,
    pub timeouts: FailureTimeouts,
    /// The time of the last send, command, start or fault that the scenario schedules.
    pub last_scheduled: Instant,
    pub quiet_time: Duration,
    /// The producers that can send additional records. Producers with scripted transactions and
    /// tables with `count` cannot.
    senders: Vec<ProcessId>,
}

impl RunSetup {
    pub fn new(original: &Scenario, seed: u64) -> Self {
        let mut scenario = Scenario { vary: Vec::new(), ..original.for_seed(seed).into_owned() };
        scenario.chaos = scenario.chaos.filter(|_| original.chaos.is_some());
        let (end, never) = (Instant(scenario.duration.0), Instant(DURATION_MAX.0));
        let last_scheduled = last_scheduled(&scenario);
        scenario.duration = DURATION_MAX;
        // A disabled client starts at the end of the run.
        let producers = scenario.producers.iter_mut().map(|producer| &mut producer.start);
        for start in producers
            .chain(scenario.consumers.iter_mut().map(|consumer| &mut consumer.start))
            .filter(|start| **start >= end)
        {
            *start = never;
        }
        let timeouts = scenario.failure_timeouts();
        let quiet_time = quiet_time(&scenario);
        let has_table = |name: &str| original.producer_table(name).is_none();
        let senders = scenario
            .producers
            .iter()
            .filter(|it| it.calls.is_empty())
            .map(|producer| &producer.setup);
        let senders =
            senders.filter(|setup| has_table(&setup.name)).map(|setup| setup.process).collect();
        Self {
            original: original.clone(),
            scenario,
            seed,
            timeouts,
            last_scheduled,
            quiet_time,
            senders,
        }
    }

    /// Returns the end of the scenario's own duration.
    pub fn planned_end(&self) -> Instant {
        Instant(self.original.duration.0)
    }

    pub fn senders(&self) -> impl Iterator<Item = &ProducerSpec> {
        self.scenario
            .producers
            .iter()
            .filter(|producer| self.senders.contains(&producer.setup.process))
    }
}

/// Returns the time without a protocol step after which no retry or commit is still pending.
pub(in crate::trial) fn quiet_time(scenario: &Scenario) -> Duration {
    let consumers = scenario.consumers.iter().map(|consumer| &consumer.setup).map(|setup| {
        let commit = if setup.config.enable_auto_commit {
            setup.config.auto_commit_interval
        } else {
            Duration::ZERO
        };
        commit.plus(setup.config.retry_backoff_max).plus(setup.application.per_poll)
    });
    let needs_quiet_period =
        scenario.listed_checks().iter().any(|check| Harm::from_check(check) == Harm::Stalled);
    let quiet_period = needs_quiet_period.then_some(scenario.heal_time.plus(POSTPONEMENT));
    consumers.chain(quiet_period).fold(scenario.failure_timeouts().brief(), Duration::max)
}

fn last_scheduled(scenario: &Scenario) -> Instant {
    let mut times: Vec<Instant> = scenario.admin_commands.iter().map(|(at, _)| *at).collect();
    let end = Instant(scenario.duration.0);
    for producer in scenario.producers.iter().filter(|producer| producer.start < end) {
        times.extend(
            producer
                .commands()
                .iter()
                .map(|(at, _)| *at)
                .chain([producer.start])
                .chain(producer.load.map(|load| load.until)),
        );
    }
    for consumer in scenario.consumers.iter().filter(|consumer| consumer.start < end) {
        times.extend(consumer.commands.iter().map(|(at, _)| *at).chain([consumer.start]));
    }
    times.extend(
        scenario.cluster.servers.iter().map(|server| server.start).filter(|start| *start < end),
    );
    times.extend(
        scenario
            .faults
            .iter()
            .filter_map(|fault| Some(fault.when.time()?.plus(fault.lasts.unwrap_or_default()))),
    );
    times.extend(scenario.faults.iter().filter_map(|fault| clock_effects_end(scenario, fault)));
    times.extend(scenario.chaos.iter().map(|chaos| chaos.until));
    times.into_iter().max().unwrap_or_default()
}

/// Returns the time by which the timers have recovered from a clock jump, and by which the brokers
/// have applied retention with the wrong time.
pub(super) fn clock_effects_end(scenario: &Scenario, fault: &Fault) -> Option<Instant> {
    let Effect::ClockJump { by } = fault.action.effect else { return None };
    let (size, config) = (Duration(by.us.unsigned_abs()), &scenario.cluster.config);
    let mut wait = Duration::ZERO;
    // The last move of the clock postpones the timers if it goes backward.
    if (by.us < 0) == fault.lasts.is_none() {
        wait = size.min(scenario.failure_timeouts().longest());
    }
    if scenario.retention_periods().iter().any(|period| period.0 / 2 <= size.0) {
        let interval = config
            .retention_check_interval
            .max(config.cleaner_backoff)
            .max(config.initial_task_delay);
        wait = wait.max(interval.min(CLEANUP_WAIT_MAX));
    }
    Some(fault.when.time()?.plus(fault.lasts.unwrap_or_default()).plus(wait))
}
