//! One incarnation of a service: a single-threaded tokio runtime whose clock advances only when the
//! host moves it.
//!
//! Tokio does not expose the deadline of its next timer. However, tokio's timers fire only at
//! millisecond boundaries, measured from the start of the runtime. The host therefore drives the
//! runtime once per millisecond, and also whenever one of the service's clients returns a reply.
//!
//! Invariant: the runtime runs until no task can make progress, and its clock does not advance
//! during that time.

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use tokio::runtime::{Builder, Runtime};

use super::blocking_pool::{self, BlockingPool};
use super::clock::SystemClock;
use super::panics::Panics;
use super::program::{Program, ProgramExit};
use super::shared::{ServiceInstance, locked};
use super::shutdown::Signal;
use super::{Env, Service};
use crate::ids::Incarnation;
use crate::time::{Duration, Instant};

/// The resolution of tokio's timers.
const TICK: Duration = Duration::from_millis(1);

/// Detects when no task in a runtime can make progress.
#[derive(Debug, Default)]
struct IdleDetector(Mutex<IdleState>);

#[derive(Debug, Default)]
struct IdleState {
    has_parked: bool,
    waker: Option<Waker>,
}

impl IdleDetector {
    /// Called when the runtime is about to park its thread, which means that every task is waiting.
    fn on_park(&self) {
        let mut state = locked(&self.0);
        state.has_parked = true;
        let waker = state.waker.take();
        // The waker calls into the runtime, so the lock must be released first.
        drop(state);
        waker.into_iter().for_each(Waker::wake);
    }

    async fn wait(&self) {
        locked(&self.0).has_parked = false;
        poll_fn(|task| {
            let mut state = locked(&self.0);
            if state.has_parked {
                return Poll::Ready(());
            }
            state.waker = Some(task.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

pub(super) struct ServiceIncarnation {
    pub(super) incarnation: Incarnation,
    /// The service's tasks, or `None` while they are running.
    pub(super) tasks: Option<Tasks>,
    pub(super) signal: Arc<Signal>,
    /// The process's monotonic time when the runtime was created.
    started_at: Instant,
    /// The time on tokio's clock, expressed as the process's monotonic time.
    now: Instant,
    /// Whether the service has a new reply or has not run yet.
    pub(super) has_work: bool,
    /// The simulated time at which the grace period ends, if the service has been asked to shut
    /// down.
    pub(super) kill_deadline: Option<Instant>,
}

/// The runtime of a service incarnation and everything that runs on it.
pub(super) struct Tasks {
    instance: ServiceInstance,
    /// The service's main future, or `None` after it has finished.
    program: Option<Program>,
    closures: BlockingPool,
    runtime: Runtime,
    idle: Arc<IdleDetector>,
    pub(super) panics: Panics,
}

impl ServiceIncarnation {
    pub(super) fn start(
        service: &Service,
        env: Env,
        instance: ServiceInstance,
        clock: &SystemClock,
        now: Instant,
        seed: u64,
    ) -> Self {
        let (idle, incarnation, signal) =
            (Arc::new(IdleDetector::default()), instance.incarnation, Arc::clone(&env.signal));
        let parked = Arc::clone(&idle);
        let mut builder = Builder::new_current_thread();
        builder.enable_time().start_paused(true).on_thread_park(move || parked.on_park());
        // The runtime starts threads only for `spawn_blocking` closures.
        let panics = Panics::default();
        let closure_panics = panics.clone();
        builder
            .on_thread_start(move || closure_panics.enter())
            .max_blocking_threads(blocking_pool::THREADS);
        #[cfg(tokio_unstable)]
        // The seed decides the polling order of `select!`, which should differ between incarnations
        // as it does after a real restart.
        builder.rng_seed(tokio::runtime::RngSeed::from_bytes(
            &(seed ^ u64::from(incarnation.0) << 32).to_le_bytes(),
        ));
        #[cfg(not(tokio_unstable))]
        let _ = seed;
        let runtime = builder.build().expect("building a runtime without I/O cannot fail");
        let closures = BlockingPool::start(runtime.handle(), &instance, clock);
        let program = Some(Program::new((service.program)(env)));
        let tasks = Some(Tasks { instance, program, closures, runtime, idle, panics });
        Self {
            incarnation,
            tasks,
            signal,
            started_at: now,
            now,
            has_work: true,
            kill_deadline: None,
        }
    }

    /// Returns the next time on the process's clock at which a timer can fire.
    pub(super) fn next_tick(&self) -> Instant {
        let ticks = self.now.since(self.started_at).0 / TICK.0 + 1;
        self.started_at.plus(Duration(ticks * TICK.0))
    }

    /// Stores the current time on the process's clock and returns how far tokio's clock must
    /// advance.
    pub(super) fn advance_to(&mut self, now: Instant) -> Duration {
        let elapsed = now.since(self.now);
        self.now = now;
        elapsed
    }
}

impl Tasks {
    /// Advances tokio's clock by `elapsed`, and runs the service until no task can make progress.
    /// If the service finishes or panics, returns how it ended. Before `spawn_blocking` closures
    /// run, `before_closures` is called with their number.
    pub(super) fn run(
        &mut self,
        elapsed: Duration,
        before_closures: impl Fn(usize),
    ) -> Option<ProgramExit> {
        let Self { instance, program, closures, runtime, idle, panics } = self;
        let mut end = None;
        panics.enter();
        // The panic hook records a panic in a callback.
        let run_listeners =
            || catch_unwind(AssertUnwindSafe(|| instance.run_listeners())).unwrap_or(false);
        runtime.block_on(async {
            if elapsed > Duration::ZERO {
                tokio::time::advance(std::time::Duration::from_micros(elapsed.0)).await;
            }
            // Most ticks fire no timer. Waiting for the runtime to park would double their cost.
            let has_work = run_listeners()
                || program.as_ref().is_some_and(Program::is_woken)
                || may_have_tasks(runtime);
            if !(has_work || instance.is_alive() && closures.run(&before_closures)) {
                return;
            }
            loop {
                // The main future is polled by hand, because it need not be `Send` and must outlive
                // this call of `block_on`.
                let mut idle_future = pin!(idle.wait());
                poll_fn(|task| {
                    if let Some(main) = program.as_mut().filter(|_| instance.is_alive())
                        && let Poll::Ready(exit) = main.poll(task.waker())
                    {
                        (*program, end) = (None, Some(exit));
                    }
                    idle_future.as_mut().poll(task)
                })
                .await;
                // A callback or a closure may have woken a task, so the runtime is idle only when
                // neither has run.
                if !instance.is_alive() || !(run_listeners() || closures.run(&before_closures)) {
                    break;
                }
            }
        });
        Panics::leave();
        // A panic in any task ends the incarnation, as it would in a program that is built with
        // `panic = "abort"`.
        panics.take().map(ProgramExit::Panicked).or(end)
    }

    /// Drops all of the service's tasks. The `client` module ignores any Kafka client calls from
    /// the tasks' destructors.
    pub(super) fn end(mut self) {
        self.closures.terminate();
        {
            // A destructor may use tokio's API, which panics outside a runtime.
            let _entered = self.runtime.enter();
            drop(self.program);
        }
        // Dropping the runtime would wait for its blocking threads, which are released only
        // afterward.
        self.runtime.shutdown_background();
    }
}

/// Returns `false` if no spawned task is ready to run.
fn may_have_tasks(runtime: &Runtime) -> bool {
    let metrics = runtime.metrics();
    #[cfg(tokio_unstable)]
    return metrics.global_queue_depth() + metrics.worker_local_queue_depth(0) > 0;
    #[cfg(not(tokio_unstable))]
    return metrics.num_alive_tasks() > 0;
}

/// Advances tokio's clock from inside a blocking call. Tokio's `advance` moves the clock on the
/// first poll, so its future does not need to complete.
pub(super) fn advance_clock(elapsed: Duration) {
    let advance = pin!(tokio::time::advance(std::time::Duration::from_micros(elapsed.0)));
    let _ = advance.poll(&mut Context::from_waker(Waker::noop()));
}
