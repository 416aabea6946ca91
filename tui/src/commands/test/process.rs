//! The process of the application: started with the brokers' address, and ended with all its children.

#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it starts and times a real program")]

use std::process::{Child, Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tribunal_serve::Caller;

use super::foreground::Foreground;
use crate::commands::problem::Problem;

/// How often the command is looked at. The cluster goes on meanwhile.
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// With this status; `None`: a signal ended it.
    Exited(Option<i32>),
    /// It took longer than it may, and was ended.
    TimedOut,
    /// By Ctrl-C, by a signal to the test, or because the terminal was closed.
    Interrupted,
}

/// Set by Ctrl-C, by SIGTERM, and when the terminal is closed.
pub(super) type Interrupt = Arc<AtomicBool>;

/// Returns the flag that these signals set from now on. A second signal ends the program at once.
pub(super) fn catch_signals() -> Result<Interrupt, Problem> {
    let flag = Interrupt::default();
    #[cfg(unix)]
    for signal in [signal_hook::consts::SIGINT, signal_hook::consts::SIGTERM, signal_hook::consts::SIGHUP] {
        // In this order: the first signal finds the flag unset.
        signal_hook::flag::register_conditional_shutdown(signal, 130, Arc::clone(&flag))?;
        signal_hook::flag::register(signal, Arc::clone(&flag))?;
    }
    Ok(flag)
}

pub(super) struct Application {
    id: u32,
    ended: Arc<Mutex<Option<(End, Duration)>>>,
    /// Given back when the command has ended.
    _foreground: Option<Foreground>,
}

impl Application {
    /// `is_quiet`: standard output belongs to the verdict, so the command writes to standard error.
    ///
    /// Errors: the command cannot be started.
    pub(super) fn start(
        command: &[String],
        variables: Vec<(String, std::ffi::OsString)>,
        limit: Duration,
        is_quiet: bool,
        (caller, interrupt): (Caller, &Interrupt),
    ) -> Result<Self, Problem> {
        let Some((program, arguments)) = command.split_first() else { return Err(Problem::new("there is no command")) };
        let mut starting = Command::new(program);
        starting.args(arguments).envs(variables);
        if is_quiet {
            starting.stdout(std::io::stderr());
        }
        // A group of its own, so that what it has started can be ended with it.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut starting, 0);
        let child = starting.spawn().map_err(|error| {
            Problem::with_help(
                format!("`{program}` cannot be started: {error}"),
                "the command follows --, as in: tribunal test -- python3 app.py",
            )
        })?;
        let (id, ended) = (child.id(), Arc::default());
        let application = Self { id, ended: Arc::clone(&ended), _foreground: Foreground::give_to(id) };
        let interrupt = Arc::clone(interrupt);
        std::thread::spawn(move || {
            let end = wait(child, limit, &interrupt);
            *ended.lock().unwrap_or_else(PoisonError::into_inner) = Some(end);
            caller.call();
        });
        Ok(application)
    }

    /// How it ended, and how long it took; `None` while it runs.
    pub(super) fn end(&mut self) -> Option<(End, Duration)> {
        self.ended.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Drop for Application {
    /// No process is left behind, also if the test itself ends early.
    fn drop(&mut self) {
        end_group(self.id);
    }
}

fn wait(mut child: Child, limit: Duration, interrupt: &AtomicBool) -> (End, Duration) {
    let began = Instant::now();
    let end = loop {
        match child.try_wait() {
            Ok(Some(status)) if is_interrupted(status) => return (End::Interrupted, began.elapsed()),
            Ok(Some(status)) => return (End::Exited(ExitStatus::code(&status)), began.elapsed()),
            _ if interrupt.load(Ordering::Relaxed) => break End::Interrupted,
            Ok(None) if began.elapsed() < limit => std::thread::sleep(LOOK_EVERY),
            Ok(None) | Err(_) => break End::TimedOut,
        }
    };
    end_group(child.id());
    let _ = child.kill();
    let _ = child.wait();
    (end, began.elapsed())
}

/// Whether Ctrl-C has ended a command. With the terminal it gets that signal, and the test does not.
#[cfg(unix)]
fn is_interrupted(status: ExitStatus) -> bool {
    use std::os::unix::process::ExitStatusExt as _;

    status.signal() == Some(signal_hook::consts::SIGINT)
}

#[cfg(not(unix))]
fn is_interrupted(_: ExitStatus) -> bool {
    false
}

/// Ends the processes that a command has left.
#[cfg(unix)]
fn end_group(leader: u32) {
    let group = i32::try_from(leader).ok().and_then(rustix::process::Pid::from_raw);
    // Without any left there is nothing to end.
    let _ = group.map(|group| rustix::process::kill_process_group(group, rustix::process::Signal::KILL));
}

#[cfg(not(unix))]
fn end_group(_: u32) {}
