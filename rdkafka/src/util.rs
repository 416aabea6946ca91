//! Timeouts and async runtime support.

use std::future::Future;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tribunal::service::client::monotonic_clock;

/// Locks a mutex, even if a task was terminated while it held the lock.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Implements each listed method by calling the same method of the client in `$field`.
macro_rules! delegate {
    ($field:ident: $(fn $name:ident$(<$type:ident: $bound:path>)?(&self $(, $argument:ident: $of:ty)*) $(-> $result:ty)?;)*) => {
        $(fn $name$(<$type: $bound>)?(&self $(, $argument: $of)*) $(-> $result)? {
            self.$field.$name($($argument),*)
        })*
    };
}
pub(crate) use delegate;

/// The time on the service's monotonic clock at which a blocking call ends, or `None` if it never
/// times out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline(Option<tribunal::Instant>);

impl Deadline {
    pub(crate) fn after(timeout: Option<tribunal::Duration>) -> Self {
        Self(timeout.map(|timeout| monotonic_clock().unwrap_or_default().plus(timeout)))
    }

    pub(crate) fn remaining(self) -> Option<tribunal::Duration> {
        self.0
            .map(|at| at.0.saturating_sub(monotonic_clock().unwrap_or(at).0))
            .map(tribunal::Duration)
    }

    pub(crate) fn has_passed(self) -> bool {
        self.remaining() == Some(tribunal::Duration::ZERO)
    }
}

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
    pub(crate) fn to_simulated(self) -> Option<tribunal::Duration> {
        match self {
            Self::After(time) => {
                Some(tribunal::Duration(u64::try_from(time.as_micros()).unwrap_or(u64::MAX)))
            }
            Self::Never => None,
        }
    }
}

impl std::ops::SubAssign for Timeout {
    /// Subtracts a timeout. A timeout that never expires stays unchanged.
    fn sub_assign(&mut self, other: Self) {
        match (self, other) {
            (Self::After(time), Self::After(other)) => *time -= other,
            (Self::Never, Self::After(_)) => {}
            (_, Self::Never) => panic!("cannot subtract `Timeout::Never`"),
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
#[allow(
    clippy::disallowed_types,
    reason = "the rdkafka API uses SystemTime, which is simulated inside a service"
)]
pub fn millis_to_epoch(time: SystemTime) -> i64 {
    i64::try_from(time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis())
        .unwrap_or(i64::MAX)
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

/// The runtime of `rdkafka`'s `naive-runtime` feature. A simulated service always runs on tokio.
pub type NaiveRuntime = TokioRuntime;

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
