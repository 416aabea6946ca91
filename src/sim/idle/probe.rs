//! Finds the time at which an idle process next has work, by running its periodic tasks on a copy.
//!
//! A task that has work at some time also has work at every later time, because segments, offsets
//! and transactions only get older. A binary search therefore finds the first run with work,
//! without a second implementation of the rules for retention and expiry.

use crate::assertion::catch_assertion;
use crate::process::{Process, Slot};
use crate::setup::Setup;
use std::sync::Arc;
use tribunal_model::choice::{Choices, Randomness};
use tribunal_model::context::{Context, IdleSkip, Input, LastActivity, Machine, Outbox, StepInfo};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::{CausalContext, Duration, Instant};

/// A search for the next work of one process. All times are on the process's monotonic clock.
pub(crate) struct Probe<'a> {
    pub process: &'a Process,
    pub slot: &'a mut Slot,
    pub setup: &'a Setup,
    pub start: Instant,
    pub last: LastActivity,
}

impl Probe<'_> {
    /// Returns the time of the first work, or `None` if there is none up to `horizon`. Work before
    /// `min_end` need not be the first.
    pub fn next_work(&mut self, min_end: Instant, horizon: Instant) -> Option<Instant> {
        let (mut copy, mut skip) = (
            self.process.clone(),
            IdleSkip::new(self.start, horizon.plus(Duration(1)), self.last, true),
        );
        copy.skip_idle(&mut skip);
        if skip.is_busy {
            return Some(self.start);
        }
        let deadline = copy
            .next_deadline()
            .into_iter()
            .chain([self.start.plus(skip.max_length)])
            .min()
            .filter(|at| *at <= horizon);
        if deadline.is_some_and(|at| at < min_end) {
            return deadline;
        }
        let before = |at: Instant| Instant(at.0.saturating_sub(1));
        let Some(mut work) = self.find_work(&skip.tasks, deadline.map_or(horizon, before)) else {
            return deadline;
        };
        let mut idle = self.start;
        while let Some(earlier) = self.find_work(&skip.tasks, before(work)) {
            work = earlier;
            let middle = Instant(idle.0.midpoint(work.0)).min(work);
            match self.find_work(&skip.tasks, middle) {
                Some(earlier) => work = earlier,
                None => idle = middle,
            }
        }
        Some(work)
    }

    /// Tries the first run of each task and its last run up to `until`, and returns the time of a
    /// run that has work.
    fn find_work(&mut self, tasks: &[(Instant, Duration)], until: Instant) -> Option<Instant> {
        let due = tasks.iter().filter(|(first, _)| *first <= until);
        let runs: SortedSet<Instant> = due
            .flat_map(|(first, period)| {
                [*first, Instant(until.0 - until.since(*first).0 % period.0.max(1))]
            })
            .collect();
        let (mut copy, mut now) = (None, self.start);
        runs.into_iter().find(|at| {
            let copy = copy.get_or_insert_with(|| self.process.clone());
            copy.skip_idle(&mut IdleSkip::new(
                std::mem::replace(&mut now, *at),
                *at,
                self.last,
                true,
            ));
            self.has_work(copy, *at)
        })
    }

    fn has_work(&mut self, copy: &mut Process, mono: Instant) -> bool {
        let Slot { id, incarnation, clock, clock_jumps, disk, .. } = self.slot;
        let (at, disk) = (clock.true_time(mono), Arc::make_mut(disk));
        let info = StepInfo {
            at,
            process: *id,
            incarnation: *incarnation,
            mono,
            wall: clock.wall(at),
            trail: CausalContext::NONE,
        };
        // The copy crashes at its first side effect, so it cannot modify the disk.
        let mut out = Outbox { last_effect: Some(0), ..Outbox::default() };
        let mut choices = Choices::new(0, Randomness::None, &[]);
        let mut context = Context::new(info, disk, &mut choices, &mut out);
        context.set_run_settings(self.setup.run_settings());
        context.set_clock_jumps(*clock_jumps);
        let outcome = catch_assertion(|| copy.step(Input::Deadline, &mut context));
        disk.take_calls();
        outcome.is_err() || out.is_dead || !out.events.is_empty()
    }
}
