//! Starts the application with the broker addresses in its environment, and terminates it together
//! with its child processes.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "this module starts and times a real process"
)]

use std::process::{Child, Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::SetupError;
use crate::WakeHandle;

/// The interval at which the application's status is polled. The cluster keeps running in the
/// meantime.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The way in which the application exited.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ApplicationExit {
    /// The application exited with this status. The status is `None` if a signal killed the
    /// application.
    Exited(Option<i32>),
    /// The application exceeded the timeout and was killed.
    TimedOut,
    /// The test was interrupted by Ctrl-C or a signal, or the terminal was closed.
    Interrupted,
}

impl ApplicationExit {
    pub(super) fn is_success(&self) -> bool {
        matches!(self, Self::Exited(Some(0)))
    }
}

/// A flag that is set on Ctrl-C, on SIGTERM or when the terminal is closed.
pub type Interrupt = Arc<AtomicBool>;

pub struct ApplicationProcess {
    id: u32,
    ended: Arc<Mutex<Option<(ApplicationExit, Duration)>>>,
}

impl ApplicationProcess {
    /// Starts the application. If `is_quiet` is set, the application's output is redirected to
    /// standard error, so that standard output contains only the verdict.
    ///
    /// Returns an error if the application cannot be started.
    pub(super) fn start(
        command: &[String],
        variables: Vec<(String, std::ffi::OsString)>,
        limit: Duration,
        is_quiet: bool,
        (caller, interrupt): (WakeHandle, &Interrupt),
    ) -> Result<Self, SetupError> {
        let Some((program, arguments)) = command.split_first() else {
            return Err(SetupError::new("no command was given"));
        };
        let mut builder = Command::new(program);
        builder.args(arguments).envs(variables);
        if is_quiet {
            builder.stdout(std::io::stderr());
        }
        // Use a separate process group, so that the application's child processes can be killed
        // with it.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut builder, 0);
        let child = builder.spawn().map_err(|error| {
            SetupError::with_help(
                format!("cannot start `{program}`: {error}"),
                "put the application's command after --, as in `tribunal test -- python3 app.py`",
            )
        })?;
        let (id, ended) = (child.id(), Arc::default());
        let application = Self { id, ended: Arc::clone(&ended) };
        let interrupt = Arc::clone(interrupt);
        std::thread::spawn(move || {
            let end = wait(child, limit, &interrupt);
            *ended.lock().unwrap_or_else(PoisonError::into_inner) = Some(end);
            caller.wake();
        });
        Ok(application)
    }

    /// Returns the process ID, which is also the ID of the application's process group.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Returns how the application exited and how long it ran, or `None` if it is still running.
    pub fn end(&mut self) -> Option<(ApplicationExit, Duration)> {
        self.ended.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for ApplicationProcess {
    /// Kills any remaining processes, even if the test itself exits early.
    fn drop(&mut self) {
        kill_process_group(self.id);
    }
}

fn wait(mut child: Child, limit: Duration, interrupt: &AtomicBool) -> (ApplicationExit, Duration) {
    let started = Instant::now();
    let end = loop {
        match child.try_wait() {
            Ok(Some(status)) if is_interrupted(status) => {
                return (ApplicationExit::Interrupted, started.elapsed());
            }
            Ok(Some(status)) => {
                return (ApplicationExit::Exited(ExitStatus::code(&status)), started.elapsed());
            }
            _ if interrupt.load(Ordering::Relaxed) => break ApplicationExit::Interrupted,
            Ok(None) if started.elapsed() < limit => std::thread::sleep(POLL_INTERVAL),
            Ok(None) | Err(_) => break ApplicationExit::TimedOut,
        }
    };
    kill_process_group(child.id());
    let _ = child.kill();
    let _ = child.wait();
    (end, started.elapsed())
}

/// Returns whether Ctrl-C killed the application. While the application is in the foreground,
/// SIGINT goes to the application and not to `tribunal test`.
#[cfg(unix)]
fn is_interrupted(status: ExitStatus) -> bool {
    use std::os::unix::process::ExitStatusExt as _;

    status.signal() == Some(rustix::process::Signal::INT.as_raw())
}

#[cfg(not(unix))]
fn is_interrupted(_: ExitStatus) -> bool {
    false
}

/// Kills the processes that remain in the application's process group.
#[cfg(unix)]
fn kill_process_group(leader: u32) {
    let group = i32::try_from(leader).ok().and_then(rustix::process::Pid::from_raw);
    // Ignore the error that occurs if no process remains.
    let _ = group
        .map(|group| rustix::process::kill_process_group(group, rustix::process::Signal::KILL));
}

#[cfg(not(unix))]
fn kill_process_group(_: u32) {}
