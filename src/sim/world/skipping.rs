//! Starts and ends a skip of idle time (see the `idle` module).
//!
//! A host may own the state machines, so each process is probed and resumed in a [`Turn`]. Such a
//! turn takes no time and has no events.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

use super::{Turn, TurnState, World};
use crate::idle::Probe;
use crate::process::{Process, ProcessIndex, Slot};
use tribunal_model::context::{IdleSkip, Machine, StepInfo};
use tribunal_model::event::WorldFact;
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::{CausalContext, Duration, Instant};

/// A skip starts only if no process has work for this long.
const MIN_IDLE_TIME: Duration = Duration::from_secs(10);
/// The time between two attempts, which is not a divisor of the usual heartbeat and commit
/// intervals.
const RETRY_INTERVAL: Duration = Duration::from_millis(230);

/// A skip that has started, or that starts if all probes succeed.
#[derive(Clone, Debug)]
pub(super) struct Skip {
    start: Instant,
    first_step: Step,
    /// The time up to which the processes are probed.
    horizon: Instant,
    /// Whether a process has work at `horizon`.
    has_work: bool,
    is_ending: bool,
    /// The processes that have yet to be probed, or to be resumed if the skip is ending.
    remaining: Vec<ProcessIndex>,
}

impl World {
    /// Returns the time at which the current skip of idle time began, or `None` if the simulation
    /// is not skipping.
    #[must_use]
    pub fn idle_since(&self) -> Option<Instant> {
        self.skip.as_ref().map(|skip| skip.start)
    }

    /// Skips idle time up to `end`. Breaks with the result of [`World::begin_by`], unless the next
    /// entry of the queue should run.
    #[inline]
    pub(super) fn skip_idle_time(&mut self, end: Instant) -> ControlFlow<Option<Turn>> {
        while let Some(activity) = &self.env.events.activity {
            let at = activity.next_attempt;
            if self.skip.is_some() {
                self.continue_skip(end)?;
            } else if at <= end && self.env.queue.next_time().is_none_or(|next| at < next) {
                self.env.now = self.env.now.max(at);
                self.try_skip(end);
            } else {
                break;
            }
        }
        Continue(())
    }

    #[inline(never)]
    fn try_skip(&mut self, end: Instant) {
        let (now, first_step) = (self.env.now, self.env.events.next_step());
        let Some(activity) = &mut self.env.events.activity else { return };
        let caught_up = self
            .slots
            .iter()
            .filter(|slot| slot.is_up && self.env.setup.has_stoppable_timers(slot.index))
            .map(|slot| slot.clock.true_time(slot.clock_jumps.caught_up_at()));
        if !activity.settle(first_step, caught_up.max().unwrap_or_default()) {
            return;
        }
        activity.next_attempt = now.plus(RETRY_INTERVAL);
        let is_idle = |slot: &Slot| {
            slot.is_ready() && slot.pending_crash.is_none() && !slot.disk.has_faults()
        };
        if self.transport.is_idle()
            && !self.faults.awaits_commit()
            && self.slots.iter().filter(|slot| slot.is_up).all(is_idle)
            && self.env.queue.in_flight().all(|(_, message)| message.sent > activity.traffic.1)
        {
            let horizon = self.env.queue.next_scripted().min(end).max(now.plus(MIN_IDLE_TIME));
            self.skip = Some(Skip {
                start: now,
                first_step,
                horizon,
                has_work: false,
                is_ending: false,
                remaining: running(self.slots.iter()),
            });
        }
    }

    #[inline(never)]
    fn continue_skip(&mut self, end: Instant) -> ControlFlow<Option<Turn>> {
        let Some(skip) = &mut self.skip else { return Continue(()) };
        if let Some(index) = skip.remaining.pop() {
            return Break(Some(self.skip_turn(index)));
        }
        if skip.is_ending {
            self.end_skip();
            return Continue(());
        }
        // An event during a skip comes from an external client.
        let mut wakeup = if self.env.events.next_step() == skip.first_step {
            self.env.queue.next_scripted()
        } else {
            self.env.now
        };
        if skip.has_work {
            wakeup = wakeup.min(skip.horizon);
        }
        if wakeup.min(end) > skip.horizon {
            skip.horizon = wakeup.min(end).max(skip.horizon.plus(skip.horizon.since(skip.start)));
        } else if wakeup <= end {
            self.env.now = self.env.now.max(wakeup);
            skip.is_ending = true;
        } else {
            self.env.now = self.env.now.max(end);
            return Break(None);
        }
        skip.remaining = running(self.slots.iter());
        Continue(())
    }

    pub(super) fn end_skip(&mut self) {
        let Some(Skip { start, first_step, .. }) = self.skip.take() else { return };
        let length = self.env.now.since(start);
        self.env.queue.postpone_messages(first_step, length);
        self.transport.skip_idle(start, length);
        self.env.emit(
            ProcessId::World,
            CausalContext::NONE,
            WorldFact::IdleTimeSkipped { length_us: length.0 },
        );
    }

    /// Ends the current skip now, if there is one. The simulation must own its state machines.
    pub(crate) fn interrupt_skip(&mut self) {
        if let Some(start) = self.idle_since() {
            self.resume_processes(start);
            self.end_skip();
        }
    }

    pub(super) fn resume_processes(&mut self, start: Instant) {
        for index in running(self.slots.iter()) {
            if let Some(mut process) = self.slots[index].process.take() {
                self.resume_process(Arc::make_mut(&mut process), index, start);
                self.slots[index].process = Some(process);
            }
        }
    }

    /// Moves the timers of a process past the time that was skipped since `start`.
    fn resume_process(&mut self, process: &mut Process, index: ProcessIndex, start: Instant) {
        let Some(activity) = &self.env.events.activity else { return };
        let slot = &mut self.slots[index];
        let clock = slot.clock;
        let last = activity.in_local_time(&clock);
        process.skip_idle(&mut IdleSkip::new(
            clock.mono(start),
            clock.mono(self.env.now),
            last,
            false,
        ));
        slot.deadline = process.next_deadline();
        slot.set_deadline_timer(self.env.now, &mut self.env);
    }

    /// Probes or resumes a process.
    #[inline(never)]
    pub(super) fn step_skip(&mut self, process: &mut Process, index: ProcessIndex) {
        if let Some(Skip { start, is_ending: true, .. }) = self.skip {
            return self.resume_process(process, index, start);
        }
        let (Some(skip), Some(activity)) = (&mut self.skip, &mut self.env.events.activity) else {
            return;
        };
        let (slot, now) = (&mut self.slots[index], self.env.now);
        let clock = slot.clock;
        let (start, last) = (clock.mono(skip.start), activity.in_local_time(&clock));
        let min_end = clock.mono(skip.start.plus(MIN_IDLE_TIME));
        let mut probe = Probe { process, slot, setup: &self.env.setup, start, last };
        match probe.next_work(min_end, clock.mono(skip.horizon)) {
            Some(work) if work < min_end && now == skip.start => {
                activity.next_attempt = clock.true_time(work).max(now).plus(RETRY_INTERVAL);
                self.skip = None;
            }
            Some(work) => (skip.horizon, skip.has_work) = (clock.true_time(work), true),
            None => {}
        }
    }

    fn skip_turn(&self, index: ProcessIndex) -> Turn {
        let (Slot { id, incarnation, clock, .. }, at) = (&self.slots[index], self.env.now);
        let step_info = StepInfo {
            at,
            process: *id,
            incarnation: *incarnation,
            mono: clock.mono(at),
            wall: clock.wall(at),
            trail: CausalContext::NONE,
        };
        let mut state = TurnState::new(index, step_info);
        state.is_for_skip = true;
        Turn(state)
    }
}

fn running<'a>(slots: impl Iterator<Item = &'a Slot>) -> Vec<ProcessIndex> {
    slots.filter(|slot| slot.is_up).map(|slot| slot.index).collect()
}
