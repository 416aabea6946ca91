//! Runs your own async service, together with its Kafka clients, inside the simulated cluster
//! (feature `service`).
//!
//! Pass a name and an async function to [`service`]. The resulting [`ServiceTrial`] runs the
//! function with any number of seeds and checks its records in the same way as `tribunal test`. The
//! function creates its Kafka clients with the `tribunal-rdkafka` crate, which has the same API as
//! `rdkafka` and is built on the [`client`] module.
//!
//! Each service has a separate tokio runtime whose clock follows simulated time. If the service's
//! process crashes, all of its tasks are dropped. When the process restarts, the service function
//! is called again. Pausing the process suspends the service, and a `shutdown` fault completes
//! [`Env::shutdown_signal`]. State that must survive a crash belongs in a [`Dependency`].
//!
//! # Determinism
//!
//! Two runs with the same seed are identical as long as the service does not get the time or random
//! numbers from the operating system. Building with `--cfg madsim` makes most of those calls
//! deterministic too, and `--cfg tokio_unstable` makes `select!` deterministic. Use
//! [`ServiceTrial::verify`] to test whether a service is deterministic.
//!
//! # Source layout
//!
//! | module | purpose |
//! |---|---|
//! | `host` | schedules the simulator and the services |
//! | `shared` | holds the state that service code can reach from any of its threads |
//! | `incarnation` | holds the runtime of one service incarnation |
//! | `clock` | gives each service its own system clock and random numbers |
//! | `program` | polls the service's main future |
//! | `panics` | detects panics in spawned tasks |
//! | `blocking_pool` | runs `spawn_blocking` closures |
//! | [`client`], `calls` | handle blocking and async calls to Kafka clients |
//! | `dependency` | simulates another system that a service calls |
//! | `shutdown` | delivers the shutdown signal |
//! | `logs` | captures log output |
//! | `trial` | runs seeds, reports failures and writes traces |

mod blocking_pool;
mod calls;
#[doc(hidden)]
pub mod client;
mod clock;
mod dependency;
mod host;
mod incarnation;
mod logs;
mod panics;
mod program;
mod shared;
mod shutdown;
mod trial;

use std::fmt::Display;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

pub use crate::check::client_summary::applications::StoredRecord;
pub use dependency::{Dependency, DependencyError, Topics};
pub use trial::{ServiceOutcome, ServiceTrial};

/// The environment that is passed to a service function.
#[derive(Clone, Debug)]
pub struct Env {
    name: String,
    incarnation: u32,
    bootstrap_servers: String,
    signal: Arc<shutdown::Signal>,
    dependencies: dependency::Instances,
}

impl PartialEq for Env {
    fn eq(&self, other: &Self) -> bool {
        (&self.name, self.incarnation, &self.bootstrap_servers)
            == (&other.name, other.incarnation, &other.bootstrap_servers)
    }
}

impl Eq for Env {}

impl Env {
    /// Returns the service's name in the scenario.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the service's incarnation number, which is 1 after the first start and increases by
    /// 1 with each restart.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns the value to use for `bootstrap.servers`.
    #[must_use]
    pub fn bootstrap_servers(&self) -> &str {
        &self.bootstrap_servers
    }

    /// Returns a future that completes when a `shutdown` fault asks the service to stop, like a
    /// handler for SIGTERM.
    ///
    /// The service must then return within its [grace period](ServiceTrial::grace_period), or it is
    /// killed. A service that has called neither this method nor [`Env::is_shutting_down`] has no
    /// handler, so the fault kills it immediately.
    pub fn shutdown_signal(&self) -> impl Future<Output = ()> + Send + Unpin + use<> {
        self.signal.wait()
    }

    /// Returns whether a `shutdown` fault has asked the service to stop. This method is the
    /// equivalent of [`Env::shutdown_signal`] for a loop of blocking polls.
    #[must_use]
    pub fn is_shutting_down(&self) -> bool {
        self.signal.is_requested()
    }

    /// Returns the dependency that [`ServiceTrial::dependency`] added under this name.
    ///
    /// # Panics
    ///
    /// Panics if the test has no dependency with this name and type.
    #[must_use]
    pub fn dependency<T: Send + 'static>(&self, name: &str) -> Dependency<T> {
        self.dependencies.get(name)
    }
}

/// Blocks the current thread of a service for a span of simulated time. This function replaces
/// `std::thread::sleep`, which takes real time.
///
/// # Panics
///
/// Panics if called outside a service.
pub fn sleep(duration: std::time::Duration) {
    let context = shared::ThreadContext::get()
        .expect("`tribunal::service::sleep` must be called by a simulated service");
    context.block(
        calls::WaitCondition::Timeout,
        Some(crate::time::Duration(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))),
    );
}

/// A type that a service function can return: `()`, a `Result` or `!`.
pub trait ServiceReturn: 'static {
    /// Returns the error message if the service failed.
    fn error(self) -> Option<String>;
}

impl ServiceReturn for () {
    fn error(self) -> Option<String> {
        None
    }
}

impl<T: 'static, E: Display + 'static> ServiceReturn for Result<T, E> {
    fn error(self) -> Option<String> {
        // The alternate format includes the chain of causes for error types that support it.
        self.err().map(|error| format!("{error:#}"))
    }
}

mod never {
    /// Extracts a function's return type. This trait makes it possible to name the never type `!`
    /// in stable Rust.
    pub trait Returning {
        type Output;
    }

    impl<T> Returning for fn() -> T {
        type Output = T;
    }
}

/// Allows a service function to have the return type `!`, so that it can loop forever.
impl ServiceReturn for <fn() -> ! as never::Returning>::Output {
    fn error(self) -> Option<String> {
        self
    }
}

type ProgramFunction =
    Arc<dyn Fn(Env) -> Pin<Box<dyn Future<Output = Option<String>>>> + Send + Sync>;

/// A named function that runs as a simulated process.
#[derive(Clone)]
struct Service {
    name: String,
    program: ProgramFunction,
}

impl std::fmt::Debug for Service {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Service").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Service {
    fn new<F, R>(name: &str, program: F) -> Self
    where
        F: Fn(Env) -> R + Send + Sync + 'static,
        R: Future<Output: ServiceReturn> + 'static,
    {
        let program = Arc::new(program);
        let program: ProgramFunction = Arc::new(move |env| {
            // Call the function inside the future, so that it runs as part of the service and can
            // create Kafka clients.
            let program = Arc::clone(&program);
            Box::pin(async move { program(env).await.error() })
        });
        Self { name: name.to_owned(), program }
    }
}

/// Creates a test that runs `program` as the service `name`.
///
/// The name refers to a `[[services]]` entry in the scenario. If the scenario has no such entry,
/// the service is added after the scenario's other clients.
///
/// ```
/// use tribunal::service::Env;
/// use tribunal::{Duration, Harm, Scenario};
///
/// // A real service creates its Kafka clients with the `tribunal-rdkafka` crate and connects them
/// // to `env.bootstrap_servers()`.
/// async fn clock(env: Env) {
///     tokio::time::sleep(std::time::Duration::from_secs(1)).await;
///     tracing::info!("{} has run for a second", env.name());
/// }
///
/// let scenario = Scenario::builder("calm")
///     .duration(Duration::from_secs(5))
///     .topic("orders", |topic| topic)
///     .build()?;
/// let trial = tribunal::service("clock", clock);
///
/// // This service neither produces nor consumes a record, so the test fails unless it allows an
/// // idle service.
/// assert_eq!(trial.run(&scenario, 0).failure_kinds, [Harm::NothingTested]);
/// assert_eq!(trial.allow("idle").run_seeds(&scenario, 0..3).failures, []);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
pub fn service<F, R>(name: &str, program: F) -> ServiceTrial
where
    F: Fn(Env) -> R + Send + Sync + 'static,
    R: Future<Output: ServiceReturn> + 'static,
{
    ServiceTrial::new(Service::new(name, program))
}
