//! Runs a plan and its later versions, and goes back in time by restoring a checkpoint.
//!
//! The simulation runs slightly ahead of the cursor, because a caption depends on what happens
//! next. An action discards that future: the session restores the last checkpoint before the action
//! and runs on from there.
//!
//! Invariant: the state at a time depends only on the actions up to that time, whichever way the
//! session has reached it.

use std::panic::Location;
use std::sync::Arc;

use tribunal_core::check::{CheckResult, Checks};
use tribunal_core::event::{Event, WorldFact};
use tribunal_core::internal::{note_timers, take_notes};
use tribunal_core::scenario::Scenario;
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::Recorder;
use tribunal_core::trial::checks_for;
use tribunal_screen::flow::LiveFlow;

use crate::action::Action;
use crate::plan::{BUSY_TIME_MAX, Plan};

/// The simulated time in one batch of events. Checkpoints are taken between batches.
const BATCH: Duration = Duration::from_millis(250);
/// The time after the cursor for which the steps must be known, so that playback can slow down
/// before them.
pub(crate) const LOOKAHEAD: Duration = Duration::from_millis(500);
/// The time before the cursor for which events must be available to explain a step.
const LOOKBEHIND: Duration = Duration::from_secs(2);
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(2);
/// The number of checkpoints in a small and in a large session. The checks keep about 700 bytes for
/// each record in every checkpoint.
const CHECKPOINTS_MAX: (usize, usize) = (16, 5);
/// The number of acknowledged records from which a session is large.
const MANY_RECORDS: u64 = 15_000;

/// An action that the session contains.
#[derive(Debug)]
pub(crate) struct AppliedAction {
    pub at: Instant,
    pub action: Action,
    pub kafka_equivalent: String,
    pub note: String,
    /// The plan that includes this action and all earlier ones.
    pub plan: Plan,
}

#[derive(Clone)]
struct SimulationState {
    at: Instant,
    /// The part of the time up to `at` that was not skipped.
    busy: Duration,
    world: World,
    checks: Checks,
    flow: LiveFlow,
    /// The hash of the events (see [`record`]).
    recorder: Recorder,
    /// The number of actions that the simulation has adopted.
    applied_actions: usize,
}

#[derive(Clone)]
pub(crate) struct Session {
    base: Plan,
    actions: Vec<Arc<AppliedAction>>,
    head: SimulationState,
    /// The checkpoints in time order. The first one is at the start of the run.
    checkpoints: Vec<SimulationState>,
    /// The time of the last change, and the time of the checkpoint before it. That checkpoint is
    /// kept so that undo is fast.
    changed: (Instant, Instant),
    /// The results of the checks, and the time up to which they have seen the run.
    results: (Vec<CheckResult>, Option<Instant>),
}

/// Hashes an event. The first event contains the scenario's text, which every action changes, so a
/// placeholder stands for it.
fn record(recorder: &mut Recorder, event: &Event) {
    match event.step.0 {
        0 => recorder.observe(
            &Event { fact: WorldFact::RunEnded { turns: 0 }.into(), ..event.clone() },
            Location::caller(),
        ),
        _ => recorder.observe(event, Location::caller()),
    }
}

fn run(world: &mut World, until: Instant, observe: &mut dyn FnMut(&Event)) {
    loop {
        let turn = world.begin_by(until);
        let is_done = turn.is_none();
        if let Some(mut turn) = turn {
            world.step(&mut turn);
            world.end(turn);
        }
        world.drain(&mut |event, _| observe(event));
        if is_done {
            return;
        }
    }
}

impl SimulationState {
    fn run(&mut self, until: Instant, batch: &mut Vec<Event>) {
        run(&mut self.world, until, &mut |event| {
            self.checks.observe(event);
            record(&mut self.recorder, event);
            batch.push(event.clone());
        });
    }

    /// Simulates one batch. While idle time is skipped, the batch extends to the next event, but
    /// not beyond `target`.
    fn advance(&mut self, actions: &[Arc<AppliedAction>], target: Instant) {
        let (mut end, mut batch) = (self.at.plus(BATCH), Vec::new());
        let limit = actions.get(self.applied_actions).map_or(target, |next| next.at.min(target));
        while end < limit
            && self.world.idle_since().is_some_and(|since| end.since(since) > LOOKBEHIND)
        {
            self.run(end, &mut batch);
            if !batch.is_empty() {
                break;
            }
            end = end.plus(BATCH);
        }
        while let Some(AppliedAction { at, plan, .. }) =
            actions.get(self.applied_actions).map(Arc::as_ref).filter(|next| next.at <= end)
        {
            self.run(Instant(at.0 - 1), &mut batch);
            self.world.adopt(&plan.scenario, plan.seed);
            let mut names = self.checks.names().clone();
            plan.instances
                .iter()
                .for_each(|instance| names.set_process(instance.process, instance.name.clone()));
            self.checks.reconfigure(plan.scenario.guarantees(), names);
            self.checks.set_tolerances(plan.scenario.tolerances());
            self.flow.set_scenario(Arc::clone(&plan.scenario), plan.aliases());
            self.applied_actions += 1;
        }
        self.run(end, &mut batch);
        if self.world.idle_since().is_none() {
            self.busy = self.busy.plus(BATCH);
        }
        self.flow.add_notes(take_notes(&mut self.world));
        self.flow.extend(batch, end);
        self.at = end;
    }
}

impl Session {
    pub fn new(base: Plan) -> Self {
        let mut flow = LiveFlow::new(base.start_time());
        flow.set_scenario(Arc::clone(&base.scenario), base.aliases());
        let mut world = World::new(&base.scenario, base.seed, &[], true);
        note_timers(&mut world);
        let checks = checks_for(&base.scenario);
        let head = SimulationState {
            at: Instant::ZERO,
            busy: Duration::ZERO,
            world,
            checks,
            flow,
            recorder: Recorder::new(false),
            applied_actions: 0,
        };
        Self {
            base,
            actions: Vec::new(),
            checkpoints: vec![head.clone()],
            head,
            changed: Default::default(),
            results: (Vec::new(), None),
        }
    }

    pub fn flow(&self) -> &LiveFlow {
        &self.head.flow
    }

    pub fn actions(&self) -> &[Arc<AppliedAction>] {
        &self.actions
    }

    pub fn actions_until(&self, time: Instant) -> &[Arc<AppliedAction>] {
        self.actions
            .get(..self.actions.partition_point(|action| action.at <= time))
            .unwrap_or_default()
    }

    pub fn plan_at(&self, time: Instant) -> &Plan {
        self.actions_until(time).last().map_or(&self.base, |last| &last.plan)
    }

    pub fn results(&self) -> &[CheckResult] {
        &self.results.0
    }

    /// Returns the message of the failed assertion that has ended the simulation, if any.
    pub fn failure(&self) -> Option<&str> {
        self.head.world.failed_assertion()
    }

    /// Replaces the actions, and discards everything that was simulated after the first difference.
    pub fn set_actions(&mut self, actions: Vec<Arc<AppliedAction>>) {
        let common_prefix = self
            .actions
            .iter()
            .zip(&actions)
            .take_while(|(old, new)| Arc::ptr_eq(old, new))
            .count();
        let changed = [&self.actions, &actions]
            .into_iter()
            .filter_map(|list| Some(list.get(common_prefix)?.at))
            .min();
        self.actions = actions;
        let Some(changed) = changed else { return };
        self.checkpoints.retain(|checkpoint| checkpoint.at < changed);
        self.results.1 = None;
        if let Some(last) = self.checkpoints.last().filter(|_| self.head.at >= changed) {
            self.head = last.clone();
            self.changed = (changed, last.at);
        }
    }

    /// Simulates or restores whatever is needed to show the run at `time`. Returns an earlier time
    /// if the session ends first, or if more than `budget` would have to be simulated without
    /// skipping.
    pub fn simulate_to(&mut self, time: Instant, budget: Duration) -> Instant {
        let time = time.min(self.base.time_max());
        let target = time.plus(LOOKAHEAD).plus(LiveFlow::DELAY);
        let retained_from = self.head.flow.retained_from();
        let is_evicted = retained_from > Instant::ZERO && time < retained_from.plus(LOOKBEHIND);
        if let Some(nearest) = self
            .checkpoints
            .iter()
            .rfind(|it| it.at <= time)
            .filter(|it| is_evicted || it.at > self.head.at)
        {
            self.head = nearest.clone();
        }
        let margin = target.since(time);
        let busy_max = self.head.busy.plus(budget).min(BUSY_TIME_MAX).plus(margin);
        while self.head.at < target && self.head.busy < busy_max {
            self.head.advance(&self.actions, target);
            // A long jump needs only a few checkpoints on its way, and the frame after an action
            // should not wait for one.
            let is_fast_forward = self.head.at.since(self.changed.0)
                < LOOKAHEAD.plus(LiveFlow::DELAY).plus(LOOKAHEAD);
            let interval = Duration(CHECKPOINT_INTERVAL.0 * if is_fast_forward { 3 } else { 1 });
            self.maybe_checkpoint(interval.max(Duration(target.since(self.head.at).0 / 2)));
        }
        if self.results.1.is_none_or(|until| until < time) {
            self.results = (self.head.checks.results(), Some(self.head.at));
        }
        time.min(Instant(self.head.at.0.saturating_sub(margin.0)))
    }

    /// Returns whether the session has ended by `time`.
    pub fn is_over(&self, time: Instant) -> bool {
        time >= self.base.time_max()
            || self.head.busy >= BUSY_TIME_MAX.plus(self.head.at.since(time))
    }

    /// Takes a checkpoint if the previous one is at least `interval` old. Checkpoints get sparser
    /// with their distance from it.
    fn maybe_checkpoint(&mut self, interval: Duration) {
        let now = self.head.at;
        let Some(previous) =
            self.checkpoints.iter().map(|checkpoint| checkpoint.at).rfind(|at| *at <= now)
        else {
            return;
        };
        if now.since(previous) < interval {
            return;
        }
        let max = if self.head.checks.counts().acked < MANY_RECORDS {
            CHECKPOINTS_MAX.0
        } else {
            CHECKPOINTS_MAX.1
        };
        while self.checkpoints.len() >= max {
            // Removing a checkpoint leaves a gap, which matters less the further it is from the
            // current time.
            let score = |(index, window): (usize, &[SimulationState])| {
                let [earlier, this, later] = window else { return None };
                let gap = later.at.since(earlier.at).0 * 1_000 / this.at.0.abs_diff(now.0).max(1);
                (this.at != previous && this.at != self.changed.1).then_some((gap, index + 1))
            };
            let Some((_, index)) = self.checkpoints.windows(3).enumerate().filter_map(score).min()
            else {
                break;
            };
            self.checkpoints.remove(index);
        }
        self.checkpoints.insert(
            self.checkpoints.partition_point(|checkpoint| checkpoint.at <= now),
            self.head.clone(),
        );
    }

    /// Returns the session as a scenario that includes everything that was simulated, and some time
    /// after the last action.
    pub fn to_saved_scenario(&self) -> Result<Scenario, String> {
        let end = self
            .actions
            .last()
            .map_or(Instant::ZERO, |last| last.at.plus(Duration::from_secs(5)))
            .max(self.head.at);
        self.plan_at(end).to_saved_scenario(Instant((end.0 / 1_000_000 + 1) * 1_000_000))
    }

    /// Runs a scenario from the start, and returns whether it produces the events that the session
    /// has simulated.
    pub fn is_reproduced_by(&self, scenario: &Scenario) -> bool {
        let mut recorder = Recorder::new(false);
        run(&mut World::new(scenario, scenario.seed, &[], true), self.head.at, &mut |event| {
            record(&mut recorder, event);
        });
        recorder.hash() == self.head.recorder.hash()
    }
}
