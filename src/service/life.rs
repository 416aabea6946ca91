//! One incarnation of a service: a single-threaded tokio runtime whose clock advances only when the host moves it.
//!
//! Tokio does not expose the deadline of its next timer. However, tokio's timers fire only at millisecond boundaries, measured from
//! the start of the runtime. The host therefore drives the runtime once per millisecond, and also whenever one of the service's
//! clients returns a reply.
//!
//! Invariant: the runtime runs until no task can make progress, and its clock does not advance during that time.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use tokio::runtime::{Builder, Runtime};

#[cfg(tokio_unstable)]
use super::closures::Closures;
use super::panics::Panics;
use super::program::{Program, ProgramEnd};
use super::{Env, Service};
use crate::ids::Incarnation;
use crate::time::{Duration, Instant};

/// The resolution of tokio's timers.
const TICK: Duration = Duration::from_millis(1);

/// Detects when no task in a runtime can make progress.
#[derive(Debug, Default)]
struct Idle(Mutex<IdleState>);

#[derive(Debug, Default)]
struct IdleState {
    has_parked: bool,
    waiting: Option<Waker>,
}

impl Idle {
    fn state(&self) -> MutexGuard<'_, IdleState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Called when the runtime is about to park its thread, which means that every task is waiting.
    fn note_parked(&self) {
        let mut state = self.state();
        state.has_parked = true;
        let waiting = state.waiting.take();
        // The waker calls into the runtime, so the lock must be released first.
        drop(state);
        waiting.into_iter().for_each(Waker::wake);
    }

    async fn wait(&self) {
        self.state().has_parked = false;
        poll_fn(|task| {
            let mut state = self.state();
            if state.has_parked {
                return Poll::Ready(());
            }
            state.waiting = Some(task.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

pub(super) struct Life {
    pub(super) incarnation: Incarnation,
    runtime: Arc<Runtime>,
    idle: Arc<Idle>,
    panics: Panics,
    /// The handle that controls the blocking thread, or `None` while the service is running.
    #[cfg(tokio_unstable)]
    closures: Option<Closures>,
    /// The service's main future, or `None` while the future is running and after it has finished.
    program: Option<Program>,
    /// The process's monotonic time when the runtime was created.
    begun: Instant,
    /// The time on tokio's clock, expressed as the process's monotonic time.
    now: Instant,
    /// Whether the service has a new reply or has not run yet.
    pub(super) has_news: bool,
}

/// The state that is needed to run a service incarnation on the current thread.
pub(super) struct Runnable {
    pub(super) program: Option<Program>,
    #[cfg(tokio_unstable)]
    closures: Option<Closures>,
    runtime: Arc<Runtime>,
    idle: Arc<Idle>,
    panics: Panics,
    passed: Duration,
}

impl Life {
    pub(super) fn begin(service: &Service, env: Env, incarnation: Incarnation, now: Instant, seed: u64) -> Self {
        let idle = Arc::new(Idle::default());
        let parked = Arc::clone(&idle);
        let mut builder = Builder::new_current_thread();
        builder.enable_time().start_paused(true).on_thread_park(move || parked.note_parked());
        // The runtime starts threads only for `spawn_blocking` closures.
        let panics = Panics::default();
        let of_closures = panics.clone();
        builder.on_thread_start(move || of_closures.enter());
        #[cfg(tokio_unstable)]
        {
            builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&(seed ^ u64::from(incarnation.0) << 32).to_le_bytes()));
            builder.max_blocking_threads(1);
        }
        #[cfg(not(tokio_unstable))]
        let _ = seed;
        let runtime = Arc::new(builder.build().expect("building a runtime without I/O cannot fail"));
        // Enter the runtime first, because the service function may create timers before its future is polled.
        let program = {
            let _entered = runtime.enter();
            Program::new((service.program)(env))
        };
        Self {
            incarnation,
            #[cfg(tokio_unstable)]
            closures: Some(Closures::begin(&runtime)),
            runtime,
            idle,
            panics,
            program: Some(program),
            begun: now,
            now,
            has_news: true,
        }
    }

    /// Returns the next time on the process's clock at which a timer can fire.
    pub(super) fn next_tick(&self) -> Instant {
        let ticks = self.now.since(self.begun).0 / TICK.0 + 1;
        self.begun.plus(Duration(ticks * TICK.0))
    }

    /// Stores the current time on the process's clock and returns how far tokio's clock must advance.
    pub(super) fn pass(&mut self, now: Instant) -> Duration {
        let passed = now.since(self.now);
        self.now = now;
        passed
    }

    /// Moves the service's future into a [`Runnable`] so that the host can run it.
    pub(super) fn take_turn(&mut self, now: Instant) -> Runnable {
        self.has_news = false;
        let passed = self.pass(now);
        Runnable {
            program: self.program.take(),
            #[cfg(tokio_unstable)]
            closures: self.closures.take(),
            runtime: Arc::clone(&self.runtime),
            idle: Arc::clone(&self.idle),
            panics: self.panics.clone(),
            passed,
        }
    }

    /// Takes the service's future back from the [`Runnable`] after the service has run.
    pub(super) fn keep(&mut self, ran: Runnable) {
        self.program = ran.program;
        #[cfg(tokio_unstable)]
        {
            self.closures = ran.closures;
        }
    }

    /// Drops all of the service's tasks. The `client` module ignores any Kafka client calls from the tasks' destructors.
    pub(super) fn end(self) {
        {
            let _entered = self.runtime.enter();
            drop(self.program);
        }
        if let Ok(runtime) = Arc::try_unwrap(self.runtime) {
            // Dropping the runtime would wait for blocking closures, which may be sleeping.
            runtime.shutdown_background();
        }
    }
}

impl Runnable {
    /// Runs the service until no task can make progress. If the service finishes or panics, returns how it ended. Before each batch
    /// of `spawn_blocking` closures, `before_closures` is called with the size of the batch.
    pub(super) fn run(&mut self, before_closures: impl Fn(usize)) -> Option<ProgramEnd> {
        let mut end = None;
        let (runtime, idle) = (Arc::clone(&self.runtime), Arc::clone(&self.idle));
        self.panics.enter();
        runtime.block_on(async {
            if self.passed > Duration::ZERO {
                tokio::time::advance(std::time::Duration::from_micros(self.passed.0)).await;
            }
            loop {
                let mut waits = pin!(idle.wait());
                poll_fn(|task| {
                    if let Some(running) = &mut self.program
                        && let Poll::Ready(how) = running.poll(task.waker())
                    {
                        (self.program, end) = (None, Some(how));
                    }
                    waits.as_mut().poll(task)
                })
                .await;
                if !self.run_closures(&before_closures) {
                    break;
                }
            }
        });
        Panics::leave();
        // A panic in any task ends the incarnation, as it would in a program that is built with `panic = "abort"`.
        self.panics.take().map(ProgramEnd::Panicked).or(end)
    }

    /// Runs the queued `spawn_blocking` closures and returns whether there were any.
    #[cfg(tokio_unstable)]
    fn run_closures(&mut self, before: impl Fn(usize)) -> bool {
        let (waiting, closures) = (Closures::waiting(&self.runtime), self.closures.as_mut());
        let Some(closures) = closures.filter(|_| waiting > 0) else { return false };
        before(waiting);
        closures.run(&self.runtime);
        true
    }

    /// Always returns `false`, because queued closures cannot be counted without tokio's unstable metrics. Without those metrics,
    /// the operating system's scheduler decides when the `spawn_blocking` closures run (see `trial::missing_flags`).
    #[cfg(not(tokio_unstable))]
    #[allow(clippy::unused_self, reason = "the `tokio_unstable` version needs `self`")]
    fn run_closures(&mut self, _: impl Fn(usize)) -> bool {
        false
    }
}

/// Advances tokio's clock from inside a blocking call. Tokio's `advance` moves the clock on the first poll, so its future does not
/// need to complete.
pub(super) fn move_clock(passed: Duration) {
    let advance = pin!(tokio::time::advance(std::time::Duration::from_micros(passed.0)));
    let _ = advance.poll(&mut Context::from_waker(Waker::noop()));
}
