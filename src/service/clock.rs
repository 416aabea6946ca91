//! Gives each service its own system clock and its own random numbers.
//!
//! madsim replaces the C library's clock and random number functions on any thread that is inside
//! one of its runtimes. Each service has a separate madsim runtime, whose clock the host keeps at
//! the service's wall-clock time. Without madsim, a service sees the real clock.
//!
//! madsim derives `std::time::Instant` and `SystemTime` from one counter that only moves forward.
//! If a fault sets a service's wall clock forward, both therefore jump. If a fault sets it back,
//! both stop until the wall clock has caught up. Tokio's clock and the timestamps of records are
//! not affected by this limit.

#[cfg(not(all(madsim, feature = "madsim")))]
pub(super) use real::SystemClock;
#[cfg(all(madsim, feature = "madsim"))]
pub(super) use simulated::SystemClock;

#[cfg(all(madsim, feature = "madsim"))]
mod simulated {
    use std::sync::Arc;

    use corosensei::{Coroutine, Yielder};
    use madsim::runtime::Runtime;

    use crate::time::Timestamp;

    #[derive(Clone)]
    pub struct SystemClock(Arc<Runtime>);

    /// A guard that keeps its thread inside a madsim runtime.
    pub struct AttachGuard(Coroutine<(), (), ()>);

    impl SystemClock {
        pub fn new(seed: u64) -> Self {
            let mut runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
            // `spawn_blocking` needs real operating system threads.
            runtime.set_allow_system_thread(true);
            Self(Arc::new(runtime))
        }

        /// Calls `run` with this clock as the system clock.
        pub fn enter<T>(&self, run: impl FnOnce() -> T) -> T {
            self.0.block_on(async { run() })
        }

        /// Makes this clock the current thread's system clock until the guard is dropped.
        ///
        /// madsim offers no guard, and tokio does not let the host wrap the closures that its
        /// blocking threads run. The thread therefore calls [`SystemClock::enter`] in a coroutine,
        /// and leaves that coroutine suspended.
        pub fn attach(&self) -> impl Sized + use<> {
            let clock = self.clone();
            let mut coroutine = Coroutine::new(move |yielder: &Yielder<(), ()>, ()| {
                clock.enter(|| yielder.suspend(()));
            });
            coroutine.resume(());
            AttachGuard(coroutine)
        }

        /// Advances the current thread's system clock to `wall`. The clock never moves backward.
        #[allow(
            clippy::disallowed_types,
            clippy::disallowed_methods,
            reason = "services read this clock"
        )]
        pub fn set_current(wall: Timestamp) {
            let wall = std::time::Duration::from_millis(u64::try_from(wall.0).unwrap_or(0));
            let system_time = std::time::SystemTime::now()
                .duration_since(std::time::SystemTime::UNIX_EPOCH)
                .unwrap_or_default();
            if let Some(lag) = wall.checked_sub(system_time).filter(|lag| !lag.is_zero()) {
                madsim::time::advance(lag);
            }
        }
    }

    impl Drop for AttachGuard {
        fn drop(&mut self) {
            self.0.resume(());
        }
    }
}

#[cfg(not(all(madsim, feature = "madsim")))]
mod real {
    #[derive(Clone)]
    pub struct SystemClock;

    impl SystemClock {
        pub fn new(_: u64) -> Self {
            Self
        }

        pub fn enter<T>(&self, run: impl FnOnce() -> T) -> T {
            run()
        }

        pub fn attach(&self) -> impl Sized + use<> {}

        pub fn set_current(_: crate::time::Timestamp) {}
    }
}
