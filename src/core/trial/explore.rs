//! Distributes seeds across all cores. Each run is a separate simulation on a single thread.
//!
//! Invariant: a seed's result does not depend on other seeds, the number of threads or thread
//! scheduling. Runs start in ascending seed order, so stopping at the first failure finds the same
//! lowest failing seed with any number of threads.

use std::ops::{Bound, ControlFlow, Range, RangeBounds};
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::sync_channel;

const JOBS_MAX: usize = 512;

/// The seeds to run and the number of threads to use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    pub seeds: Range<u64>,
    /// The number of threads, which is at least one.
    pub jobs: usize,
    /// The subset of the seeds to run.
    pub shard: Shard,
}

/// A subset of a seed range. The range is divided round-robin into `of` shards, and `index` is the
/// zero-based number of this shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    pub index: u64,
    /// The total number of shards.
    pub of: u64,
}

impl Shard {
    pub const WHOLE: Self = Self::new(0, 1);

    /// Returns the shard with the zero-based number `index` out of `count` shards.
    #[must_use]
    pub const fn new(index: u64, count: u64) -> Self {
        Self { index, of: count }
    }
}

impl Plan {
    /// Creates a plan that runs every seed in `seeds`, with one thread per core.
    #[must_use]
    pub fn from_seeds(seeds: Range<u64>) -> Self {
        let jobs = std::thread::available_parallelism().map_or(1, usize::from);
        Self { seeds, jobs, shard: Shard::WHOLE }
    }

    /// Returns the number of seeds in this plan's shard.
    #[must_use]
    pub fn count(&self) -> u64 {
        let total = self.seeds.end.saturating_sub(self.seeds.start);
        total.saturating_sub(self.shard.index).div_ceil(self.shard.of.max(1))
    }

    fn seed(&self, number: u64) -> u64 {
        self.seeds.start + self.shard.index + number * self.shard.of.max(1)
    }
}

/// Converts any range of seeds to a half-open range.
///
/// # Panics
///
/// Panics if the range has no end or includes `u64::MAX`.
#[doc(hidden)]
#[track_caller]
pub fn seed_range(seeds: impl RangeBounds<u64>) -> Range<u64> {
    let start = match seeds.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let end = match seeds.end_bound() {
        Bound::Included(last) => last.checked_add(1),
        Bound::Excluded(end) => Some(*end),
        Bound::Unbounded => None,
    };
    start..end.expect("a range of seeds must end before u64::MAX, as 0..100 does")
}

/// Calls `run` in parallel for every seed in `plan`, and passes each result to `on_result` on the
/// calling thread in order of completion.
///
/// If `on_result` returns `ControlFlow::Break`, no new runs start, but the runs in progress still
/// deliver their results.
pub fn explore<R: Send>(
    plan: &Plan,
    run: impl Fn(u64) -> R + Sync,
    mut on_result: impl FnMut(u64, R) -> ControlFlow<()>,
) {
    let (next, is_stopped) = (AtomicU64::new(0), AtomicBool::new(false));
    let jobs =
        plan.jobs.clamp(1, JOBS_MAX).min(usize::try_from(plan.count()).unwrap_or(JOBS_MAX).max(1));
    if jobs == 1 {
        // Avoid spawning a thread, because threads are not available in a browser.
        for number in 0..plan.count() {
            let seed = plan.seed(number);
            if on_result(seed, run(seed)).is_break() {
                return;
            }
        }
        return;
    }
    let (results, receiver) = sync_channel(jobs * 4);
    std::thread::scope(|scope| {
        let workers = (0..jobs).map(|_| {
            let results = results.clone();
            let (next, is_stopped, run) = (&next, &is_stopped, &run);
            scope.spawn(move || {
                // Check the stop flag before taking the next seed from the shared counter. A worker
                // then runs every seed that it takes, so stopping leaves no gaps in the tested
                // seeds.
                while !is_stopped.load(Ordering::SeqCst) {
                    let number = next.fetch_add(1, Ordering::SeqCst);
                    if number >= plan.count() {
                        break;
                    }
                    let seed = plan.seed(number);
                    // The receiver is dropped only if `on_result` has panicked.
                    if results.send((seed, run(seed))).is_err() {
                        break;
                    }
                }
            })
        });
        let workers = workers.collect::<Vec<_>>();
        // The loop below ends when all senders have been dropped, and this is the only sender
        // outside the workers.
        drop(results);
        for (seed, result) in receiver {
            if on_result(seed, result).is_break() {
                is_stopped.store(true, Ordering::SeqCst);
            }
        }
        for worker in workers {
            if let Err(panic) = worker.join() {
                resume_unwind(panic);
            }
        }
    });
}
