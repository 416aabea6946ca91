//! Runs the recovery phase, which continues a run after its scripted part until nothing is owed.
//!
//! 1. The load stops, the temporary faults end, and the outstanding work drains. After random
//!    faults, a consumer that has stopped for a temporary reason is restarted if its group needs it.
//!    A test's own properties see this step, and then examine the end of the run.
//! 2. In some runs of a search, a process that Kafka must do without then fails for good, so that no
//!    restart can hide a stall. TigerBeetle's simulator calls this its liveness mode.
//! 3. Each producer gets new work, which is repeated a few times if it fails.
//! 4. The run skips ahead until each required guarantee has its evidence.
//! 5. The background work that is due happens, and every partition is read once more.
//!
//! A [`Monitor`] knows what is owed and decides when it is stuck.
//!
//! Invariant: the phase emits no event before the scripted part's `RunEnded`, so it changes no hash.

use std::sync::Arc;

use crate::host::{Observer, RunOptions, RunSummary, Session, is_abandoned};
use crate::world::waits::WaitRecorder;
use crate::world::{LocatedEvent, World};
use tribunal_model::context::NewRecord;
use tribunal_model::event::{Event, Fact, WorldFact};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::internal::{Note, NoteContent};
use tribunal_model::plan::{EvidenceWait, PROBE_KEY};
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::internal::{Effect, Selector};
use tribunal_scenario::{FailureTimeouts, Scenario};

/// The simulated time after which the phase ends without a decision.
pub const RECOVERY_TIME_MAX: Duration = Duration::from_secs(86_400);
/// The number of events after which the phase ends without a decision. A longer run may have as
/// many again as its scripted part.
pub const RECOVERY_EVENTS_MAX: u32 = 2_000_000;

/// The shortest interval at which the phase asks what is owed.
const INTERVAL_MIN: Duration = Duration::from_millis(20);
/// One in this many runs of a search has an outage.
const OUTAGE_ODDS: u64 = 8;
/// The number of times that new work is tried. The pause between two attempts doubles, so the last
/// attempt follows every timeout.
const ATTEMPTS: u32 = 6;
/// The number of times that a stopped consumer is restarted.
const RESTARTS: u32 = 2;

/// Follows the events of a run, and tells its recovery phase what work is still owed.
pub trait Monitor {
    fn observe(&mut self, event: &Event);

    fn observe_note(&mut self, note: &Note);

    /// Returns whether all outstanding work is done or stuck.
    fn is_drained(&self) -> bool;

    /// Returns whether the new work and the background work are done or stuck too.
    fn is_finished(&self) -> bool;

    fn has_stuck_work(&self) -> bool;

    /// Returns the time without progress after which work is stuck.
    fn patience(&self) -> Duration;

    /// Returns the time at which the owed work is stuck unless it makes progress.
    fn deadline(&self) -> Instant;

    /// Returns the consumers that have stopped for a reason that a restart can remove.
    fn stopped_consumers(&self) -> Vec<ProcessId>;

    /// Returns whether all clients must keep working without a process.
    fn tolerates_loss(&self, process: ProcessId) -> bool;

    /// Returns the producers and partitions that need a probe.
    fn missing_probes(&self) -> Vec<(ProcessId, TopicPartition)>;

    /// Returns the earliest wait that would supply evidence for a guarantee.
    fn evidence_wait(&self) -> Option<EvidenceWait>;

    /// If a test has its own checks, returns the time after which no retry or commit is pending.
    fn quiet_time(&self) -> Option<Duration>;

    /// Lets those checks examine the end of the run, before the phase adds work of its own.
    fn examine_end(&mut self);
}

struct Recovery<'a, 'w> {
    session: Session,
    monitor: &'a mut dyn Monitor,
    kept: Option<&'a mut Vec<LocatedEvent>>,
    waits: Option<&'a mut WaitRecorder<'w>>,
    /// A step whose state is wanted, and that state once the phase has reached the step.
    snapshot: Option<(Step, Option<World>)>,
    timeouts: FailureTimeouts,
    last_time: Instant,
    last_step: u32,
    probes: u32,
    notes: Vec<Note>,
}

#[derive(Clone, Debug, Default)]
pub struct RecoveredRun {
    /// The number of events in the recovery phase.
    pub events: u64,
    /// The notes of the whole run, which the monitor has seen.
    pub notes: Vec<Note>,
}

/// Continues a run that has ended. `monitor` must have seen all of its events. The new events are
/// appended to `kept`.
pub fn recover(
    session: Session,
    scenario: &Scenario,
    seed: u64,
    monitor: &mut dyn Monitor,
    kept: Option<&mut Vec<LocatedEvent>>,
) -> RecoveredRun {
    recover_with(session, scenario, seed, monitor, kept, None)
}

/// Like [`recover`], but can also record the waits.
pub(crate) fn recover_with(
    session: Session,
    scenario: &Scenario,
    seed: u64,
    monitor: &mut dyn Monitor,
    kept: Option<&mut Vec<LocatedEvent>>,
    waits: Option<&mut WaitRecorder<'_>>,
) -> RecoveredRun {
    let events = u64::from(session.world().next_step().0);
    let Some(recovery) = Recovery::new(session, scenario, monitor) else {
        return RecoveredRun::default();
    };
    let mut recovery = Recovery { kept, waits, ..recovery };
    recovery.run(seed);
    let (summary, notes) = recovery.stop();
    RecoveredRun { events: summary.events - events, notes }
}

/// Repeats a run, and returns its state after the turn that emits a step of its recovery phase.
#[must_use]
pub fn world_in_recovery(
    scenario: &Scenario,
    seed: u64,
    step: Step,
    monitor: &mut dyn Monitor,
) -> Option<World> {
    let sampled = &*scenario.for_seed(seed);
    let mut session = Session::new(scenario, &RunOptions::from_seed(seed));
    session.run_to_end(&mut |event, _| monitor.observe(event));
    let mut recovery = Recovery::new(session, sampled, monitor)?;
    recovery.snapshot = Some((step, None));
    recovery.run(seed);
    recovery.snapshot?.1.or_else(|| Some(recovery.session.world().clone()))
}

impl<'a> Recovery<'a, '_> {
    /// Begins the phase, unless the run cannot continue.
    fn new(
        mut session: Session,
        scenario: &Scenario,
        monitor: &'a mut dyn Monitor,
    ) -> Option<Self> {
        let world = session.world_mut();
        if world.failed_assertion().is_some() || is_abandoned() {
            return None;
        }
        world.begin_recovery();
        let events = world.next_step().0;
        Some(Self {
            last_time: world.now().plus(RECOVERY_TIME_MAX),
            last_step: events.saturating_add(events.max(RECOVERY_EVENTS_MAX)),
            timeouts: scenario.failure_timeouts(),
            probes: 0,
            notes: Vec::new(),
            session,
            monitor,
            kept: None,
            waits: None,
            snapshot: None,
        })
    }

    fn run(&mut self, seed: u64) {
        self.drain();
        self.examine_end();
        self.begin_outage(seed);
        self.give_new_work();
        self.await_evidence();
        self.await_background_work();
    }

    fn now(&self) -> Instant {
        self.session.world().now()
    }

    fn is_over(&self) -> bool {
        let world = self.session.world();
        world.is_over()
            || world.now() >= self.last_time
            || world.next_step().0 >= self.last_step
            || is_abandoned()
    }

    fn observe_notes(&mut self) {
        for note in self.session.world_mut().take_notes() {
            self.monitor.observe_note(&note);
            self.notes.push(note);
        }
    }

    fn advance(&mut self, time: Duration) {
        self.observe_notes();
        let end = self.now().plus(time);
        let Self { session, monitor, kept, waits, snapshot, .. } = self;
        let world = session.world_mut();
        loop {
            let next = match waits {
                Some(waits) => waits.begin_by(world, end),
                None => world.begin_by(end),
            };
            if let Some((step, state @ None)) = snapshot
                && world.next_step() > *step
            {
                *state = Some(world.clone());
            }
            let is_last = next.is_none();
            if let Some(mut turn) = next {
                world.step(&mut turn);
                world.end(turn);
            }
            let observe: Observer<'_> = &mut |event, source| {
                if let Some(kept) = kept {
                    kept.push((event.clone(), source));
                }
                monitor.observe(event);
            };
            match waits {
                Some(waits) => waits.drain(world, observe),
                None => world.drain(observe),
            }
            if is_last || world.next_step().0 >= self.last_step {
                return;
            }
        }
    }

    /// Advances until a condition is true or the phase reaches its limit.
    fn wait(&mut self, is_done: &dyn Fn(&Self) -> bool) {
        let start = self.now();
        while !self.is_over() && !is_done(self) {
            // The checks see the time pass only when an event occurs. A skip can also suspend the
            // replication of a repeated commit.
            let skipped = self.session.world().idle_since().map(|start| self.now().since(start));
            if skipped.is_some_and(|time| time.0 > self.monitor.patience().0 / 8) {
                self.session.world_mut().interrupt_skip();
                self.advance(Duration::from_secs(1));
                continue;
            }
            self.advance(Duration(self.now().since(start).0 / 16).max(INTERVAL_MIN));
        }
    }

    fn drain(&mut self) {
        let is_healed =
            |it: &Self| !it.session.world().is_healing() || it.now() > it.monitor.deadline();
        let restarts = if self.session.world().has_bounded_faults() { RESTARTS } else { 0 };
        for _ in 0..restarts {
            self.wait(&|it| {
                is_healed(it)
                    && (it.monitor.is_drained() || !it.monitor.stopped_consumers().is_empty())
            });
            // The session of the previous incarnation must expire first.
            let expired = self.now().plus(self.timeouts.member_session);
            self.wait(&|it| it.now() > expired || it.monitor.is_drained());
            if self.is_over() || self.monitor.is_drained() {
                return;
            }
            for consumer in self.monitor.stopped_consumers() {
                self.session.world_mut().restart_application(consumer);
            }
            self.advance(INTERVAL_MIN);
        }
        self.wait(&|it| is_healed(it) && it.monitor.is_drained());
    }

    fn examine_end(&mut self) {
        if let Some(quiet_time) = self.monitor.quiet_time() {
            let quiet_at = self.now().plus(quiet_time);
            self.wait(&|it| it.now() >= quiet_at && it.monitor.is_drained());
            self.monitor.examine_end();
        }
    }

    fn begin_outage(&mut self, seed: u64) {
        let draw = seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let world = self.session.world();
        if self.is_over() || !world.has_bounded_faults() || !draw.is_multiple_of(OUTAGE_ODDS) {
            return;
        }
        let running =
            Vec::from_iter(world.processes().filter(|(_, is_up)| *is_up).map(|(id, _)| id));
        let mut outages = Vec::new();
        for &victim in running.iter().filter(|it| self.monitor.tolerates_loss(**it)) {
            let target = vec![Selector::Process(victim)];
            if !matches!(victim, ProcessId::Client(_)) {
                let others = running.iter().copied().filter(|other| *other != victim);
                outages.push(
                    Effect::PARTITION
                        .between(target.clone(), others.map(Selector::Process).collect()),
                );
            }
            outages.push(Effect::Crash.on(target));
        }
        let index = usize::try_from(draw / OUTAGE_ODDS).unwrap_or(0).checked_rem(outages.len());
        let Some(index) = index else { return };
        self.session.world_mut().begin_outage(outages.swap_remove(index));
        self.advance(self.timeouts.broker_session.plus(self.timeouts.broker_session));
        self.wait(&|it| it.monitor.is_drained());
    }

    /// A send may fail once although the cluster has recovered, for example on a stale connection
    /// with `retries=0`.
    fn give_new_work(&mut self) {
        for attempt in 0..ATTEMPTS {
            let missing = self.monitor.missing_probes();
            if missing.is_empty() || self.is_over() {
                return;
            }
            self.send_probes(missing);
            let pause = Duration((self.monitor.patience().0 / 8 * 7) >> (ATTEMPTS - 1 - attempt));
            let retry_at = self.now().plus(pause);
            self.wait(&|it| {
                (it.now() >= retry_at || it.monitor.missing_probes().is_empty())
                    && it.monitor.is_drained()
            });
        }
    }

    fn send_probes(&mut self, targets: Vec<(ProcessId, TopicPartition)>) {
        for (producer, partition) in targets {
            self.probes += 1;
            let record = NewRecord {
                key: Some(PROBE_KEY.into()),
                value: Some(format!("recovery-{}", self.probes).into()),
                partition: Some(partition.partition),
                ..NewRecord::default()
            };
            self.session.world_mut().send_now(producer, record);
        }
        self.advance(INTERVAL_MIN);
    }

    /// The time for which a guarantee waits does not count toward the limit of the phase. Stuck work
    /// would keep the cluster from becoming idle, so such a run does not wait.
    fn await_evidence(&mut self) {
        let start = self.now();
        let mut writes_left = ATTEMPTS;
        while !self.is_over()
            && !self.monitor.has_stuck_work()
            && let Some(EvidenceWait { until, writes }) = self.monitor.evidence_wait()
        {
            if until > self.now() {
                // The steps grow, so that a violation ends the wait soon after it has occurred.
                let step = self
                    .now()
                    .since(start)
                    .max(Duration::from_secs(10))
                    .min(until.since(self.now()));
                self.last_time = self.last_time.plus(step);
                self.advance(step);
                continue;
            }
            // The checks see the time pass only when an event occurs.
            self.session.world_mut().interrupt_skip();
            self.advance(Duration::from_secs(1));
            if let Some(writes) = writes {
                if writes_left == 0 {
                    return;
                }
                writes_left -= 1;
                self.send_probes(writes);
                self.wait(&|it| it.monitor.is_drained());
            }
        }
    }

    fn await_background_work(&mut self) {
        loop {
            self.wait(&|it| it.monitor.is_finished());
            if self.is_over() || self.session.world().idle_since().is_none() {
                break;
            }
            // More work can fall due in the time that was being skipped.
            self.session.world_mut().interrupt_skip();
            self.advance(INTERVAL_MIN);
        }
    }

    fn stop(mut self) -> (RunSummary, Vec<Note>) {
        self.observe_notes();
        let mut read = self.session.world_mut().final_read();
        let Self { session, monitor, mut kept, mut notes, .. } = self;
        let summary = session.stop(&mut |event, source| {
            if let Some(kept) = &mut kept {
                kept.push((event.clone(), source));
            }
            // The final read belongs to the end of the run, at which the checks need it.
            if let Fact::World(WorldFact::RunEnded { .. }) = event.fact
                && let Some(read) = read.take()
            {
                let content = NoteContent::FinalRead(Arc::new(read));
                let note = Note::for_run(event.step, event.at, content);
                monitor.observe_note(&note);
                notes.push(note);
            }
            monitor.observe(event);
        });
        (summary, notes)
    }
}
