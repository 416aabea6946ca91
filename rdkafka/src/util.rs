//! Timeouts and async runtime support.

use std::future::Future;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Returns the librdkafka version that the simulated clients emulate.
#[must_use]
pub fn get_rdkafka_version() -> (i32, String) {
    (0x0210_00ff, "2.16.0".to_owned())
}

/// The timeout for a blocking call.
#[derive(Clone, Copy, Debug, Eq, PartialEq, Ord, PartialOrd)]
pub enum Timeout {
    /// The call times out after this duration.
    After(Duration),
    /// The call never times out.
    Never,
}

impl Timeout {
    /// Converts the timeout to a simulated duration.
    pub(crate) fn simulated(self) -> Option<tribunal::Duration> {
        match self {
            Self::After(time) => Some(tribunal::Duration(u64::try_from(time.as_micros()).unwrap_or(u64::MAX))),
            Self::Never => None,
        }
    }
}

impl From<Duration> for Timeout {
    fn from(time: Duration) -> Self {
        Self::After(time)
    }
}

impl From<Option<Duration>> for Timeout {
    fn from(time: Option<Duration>) -> Self {
        time.map_or(Self::Never, Self::After)
    }
}

/// Converts a time to milliseconds since the Unix epoch.
#[must_use]
#[allow(clippy::disallowed_types, reason = "the rdkafka API uses SystemTime, which is simulated inside a service")]
pub fn millis_to_epoch(time: SystemTime) -> i64 {
    i64::try_from(time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis()).unwrap_or(i64::MAX)
}

/// Returns the current time in milliseconds since the Unix epoch.
#[must_use]
pub fn current_time_millis() -> i64 {
    tribunal::service::client::wall_clock().map_or(0, |now| now.0)
}

/// A value that a producer can keep with a record until the record is delivered.
pub trait IntoOpaque: Send + Sync + Sized {}

impl<T: Send + Sync> IntoOpaque for T {}

/// An asynchronous runtime.
pub trait AsyncRuntime: Send + Sync + 'static {
    /// The future that [`AsyncRuntime::delay_for`] returns.
    type Delay: Future<Output = ()> + Send;

    /// Spawns a task.
    fn spawn<T>(task: T)
    where
        T: Future<Output = ()> + Send + 'static;

    /// Returns a future that completes after `duration`.
    fn delay_for(duration: Duration) -> Self::Delay;
}

/// The runtime that clients use by default.
pub type DefaultRuntime = TokioRuntime;

/// The Tokio runtime, which simulated services run on.
pub struct TokioRuntime;

impl AsyncRuntime for TokioRuntime {
    type Delay = tokio::time::Sleep;

    fn spawn<T>(task: T)
    where
        T: Future<Output = ()> + Send + 'static,
    {
        tokio::spawn(task);
    }

    fn delay_for(duration: Duration) -> Self::Delay {
        tokio::time::sleep(duration)
    }
}
