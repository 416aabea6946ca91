//! Runs the candidates of a search in parallel, within a budget of events.
//!
//! Invariant: the result does not depend on the number of threads.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::sorted::SortedMap;
use crate::trial::explore::{Plan, explore};

pub(super) struct Runner<'a> {
    /// The number of candidates to run in parallel.
    jobs: usize,
    /// The number of runs so far, including the original run.
    pub runs: u64,
    /// The number of events that the search may simulate in total.
    budget: u64,
    /// The total number of events simulated so far.
    pub spent: u64,
    pub is_stopped: bool,
    /// Returns whether the caller needs the result now. The function is called after each
    /// candidate.
    pub is_canceled: &'a dyn Fn() -> bool,
}

impl Runner<'_> {
    pub(super) fn new(jobs: usize, budget: u64) -> Self {
        Self { jobs, runs: 1, budget, spent: 0, is_stopped: false, is_canceled: &|| false }
    }

    pub(super) fn with_all_cores(budget: u64) -> Self {
        Self::new(Plan::from_seeds(0..0).jobs, budget)
    }

    /// Returns the index and the result of the first candidate for which `run` has a result. `run`
    /// also returns the number of events that it simulated.
    pub(super) fn find_first<C: Sync, R: Send>(
        &mut self,
        candidates: &[C],
        run: &(dyn Fn(&C) -> (Option<R>, u64) + Sync),
    ) -> Option<(usize, R)> {
        if (self.is_canceled)() {
            self.is_stopped = true;
            return None;
        }
        // A thread does not wait for the results of the others, so it must not run further ahead.
        let first_found = AtomicU64::new(u64::MAX);
        let run_candidate = |index: u64| {
            let is_needed = index < first_found.load(Ordering::Relaxed);
            let candidate = usize::try_from(index).ok().and_then(|index| candidates.get(index));
            let (result, cost) = candidate.filter(|_| is_needed).map_or((None, 0), run);
            if result.is_some() {
                first_found.fetch_min(index, Ordering::Relaxed);
            }
            (result, cost)
        };
        let plan = Plan { jobs: self.jobs, ..Plan::from_seeds(0..candidates.len() as u64) };
        let mut results = SortedMap::new();
        let mut spent = self.spent;
        explore(&plan, run_candidate, |index, (result, cost)| {
            spent = spent.saturating_add(cost);
            let is_over = result.is_some() || spent > self.budget || (self.is_canceled)();
            results.insert(index, (result, cost));
            if is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        // Ignore the candidates after the first one that has a result, because the number of later
        // candidates that have already started depends on the machine.
        for (index, (result, cost)) in results {
            self.runs += u64::from(cost > 0);
            self.spent = self.spent.saturating_add(cost);
            self.is_stopped |= self.spent > self.budget;
            if result.is_some() || self.is_stopped {
                return usize::try_from(index).ok().zip(result);
            }
        }
        None
    }
}
