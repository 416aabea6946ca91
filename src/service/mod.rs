//! Your own service in the simulated world: an async function with its Kafka clients, on the replicated cluster, under any seed.
//!
//! [`service`] names it, [`ServiceTrial`] runs it and judges its records as `tribunal test` judges a program. Its clients are those of the
//! crate `tribunal-rdkafka`, which has the API of `rdkafka`; [`client`] is what that crate is built on.
//!
//! A service has a tokio runtime of its own, whose clock only the world moves. A crash of its process drops all its tasks, a restart calls
//! the function again, a pause keeps it from running.
//!
//! | to understand | read |
//! |---|---|
//! | a run with services: who runs when | `host` |
//! | one life of a service: its runtime and its clock | `life` |
//! | the function that runs | `program` |
//! | what it gives to `spawn_blocking` | `closures` |
//! | calls of its Kafka clients, with and without waiting | [`client`] |
//! | what it logs | `logs` |
//! | many seeds, verdicts, traces | `trial` |
//!
//! Two runs of one seed are equal if the service does not ask the machine for time or random numbers. With `--cfg madsim` most of such
//! questions get equal answers, too, and with `--cfg tokio_unstable` so does `select!`: see [`ServiceTrial::verify`].

pub mod client;
#[cfg(tokio_unstable)]
mod closures;
mod host;
mod life;
mod logs;
mod program;
mod trial;

use std::fmt::Display;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

pub use trial::{ServiceOutcome, ServiceTrial};

/// What a service knows of its place in the world.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Env {
    name: String,
    life: u32,
    bootstrap_servers: String,
}

impl Env {
    /// Its name in the scenario.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the incarnation of the service: 1 after the first start, 2 after the first restart, and so on.
    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.life
    }

    /// The former name of [`Env::incarnation`].
    #[doc(hidden)]
    #[must_use]
    pub fn life(&self) -> u32 {
        self.incarnation()
    }

    /// For `bootstrap.servers`.
    #[must_use]
    pub fn bootstrap_servers(&self) -> &str {
        &self.bootstrap_servers
    }
}

/// How a service may end: with nothing, or with a result.
pub trait Ending: 'static {
    /// The error, as text.
    fn error(self) -> Option<String>;
}

impl Ending for () {
    fn error(self) -> Option<String> {
        None
    }
}

impl<T: 'static, E: Display + 'static> Ending for Result<T, E> {
    fn error(self) -> Option<String> {
        // With the causes, if the error prints them so.
        self.err().map(|error| format!("{error:#}"))
    }
}

mod never {
    /// What a function returns. It gives a name to the type of `loop {}`, which stable Rust cannot write alone.
    pub trait Returning {
        type Output;
    }

    impl<T> Returning for fn() -> T {
        type Output = T;
    }
}

/// A service that goes on for ever.
impl Ending for <fn() -> ! as never::Returning>::Output {
    fn error(self) -> Option<String> {
        self
    }
}

type ProgramFunction = Arc<dyn Fn(Env) -> Pin<Box<dyn Future<Output = Option<String>>>> + Send + Sync>;

/// A function that runs as a process of the world.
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
        R: Future<Output: Ending> + 'static,
    {
        let program: ProgramFunction = Arc::new(move |env| {
            let running = program(env);
            Box::pin(async move { running.await.error() })
        });
        Self { name: name.to_owned(), program }
    }
}

/// A service under its name in the scenario (`[[services]]`). A scenario that does not name it gets it at the end.
///
/// ```
/// use tribunal::{Duration, Scenario};
/// use tribunal::service::Env;
///
/// async fn clock(env: Env) {
///     tokio::time::sleep(std::time::Duration::from_secs(1)).await;
///     tracing::info!("{} has run for a second", env.name());
///     std::future::pending::<()>().await;
/// }
///
/// let scenario = Scenario::builder("calm").duration(Duration::from_secs(5)).topic("orders", |topic| topic).build()?;
/// let batch = tribunal::service("clock", clock).run_seeds(&scenario, 0..3);
/// assert_eq!(batch.failures, []);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
pub fn service<F, R>(name: &str, program: F) -> ServiceTrial
where
    F: Fn(Env) -> R + Send + Sync + 'static,
    R: Future<Output: Ending> + 'static,
{
    ServiceTrial::new(Service::new(name, program))
}
