//! Ends the program early, after a signal or when memory runs short.
//!
//! A command that has something to save registers with [`on_request`] or [`set_on_request`]. The
//! first SIGINT, SIGTERM or SIGHUP then only asks that command to finish. Without such a command,
//! or after a second signal, the program runs the [`before_exit`] hooks and exits.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the threads wait for the operating system, outside the simulation"
)]

use std::io::{self, IsTerminal as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use crate::problem::Problem;
use crate::{files, memory, output};

const TERMINAL_INTERVAL: Duration = Duration::from_millis(200);
/// The status that a shell reports for a program that SIGHUP has ended.
const HANGUP_STATUS: i32 = 129;

type Action = dyn Fn() + Send + Sync;
type Hooks = Mutex<Vec<Weak<Action>>>;

static ON_REQUEST: Hooks = Mutex::new(Vec::new());
static BEFORE_EXIT: Hooks = Mutex::new(Vec::new());
static IS_REQUESTED: AtomicBool = AtomicBool::new(false);
static IGNORES_CTRL_C: AtomicBool = AtomicBool::new(false);
/// The flag of [`cancel_on_ctrl_c`].
static CANCEL: OnceLock<Arc<AtomicBool>> = OnceLock::new();
/// The bytes that were in use when memory ran short.
static SHORTAGE: OnceLock<u64> = OnceLock::new();

/// Keeps an action registered until it is dropped.
#[must_use]
pub struct Hook(Arc<Action>);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn register(hooks: &Hooks, action: Arc<Action>) -> io::Result<Hook> {
    lock(hooks).push(Arc::downgrade(&action));
    #[cfg(unix)]
    signals::listen()?;
    Ok(Hook(action))
}

/// Runs the hooks, starting with the newest. Returns whether there were any.
fn run(hooks: &Hooks) -> bool {
    let actions: Vec<_> = lock(hooks).iter().rev().filter_map(Weak::upgrade).collect();
    actions.iter().for_each(|action| action());
    !actions.is_empty()
}

/// Calls `action` instead of exiting when the program is asked to stop, or now if it has been.
pub fn on_request(action: impl Fn() + Send + Sync + 'static) -> io::Result<Hook> {
    let hook = register(&ON_REQUEST, Arc::new(action))?;
    if is_requested() {
        hook.0();
    }
    Ok(hook)
}

/// Like [`on_request`], but sets `flag` and stays registered. Returns the flag.
pub fn set_on_request(flag: Arc<AtomicBool>) -> io::Result<Arc<AtomicBool>> {
    let shared = Arc::clone(&flag);
    std::mem::forget(on_request(move || shared.store(true, Ordering::SeqCst))?);
    Ok(flag)
}

/// Calls `action` if the program exits while the hook exists.
pub fn before_exit(action: impl Fn() + Send + Sync + 'static) -> io::Result<Hook> {
    register(&BEFORE_EXIT, Arc::new(action))
}

/// Makes SIGINT only set `flag`, unless it is still set. A hook must be registered as well.
pub fn cancel_on_ctrl_c(flag: Arc<AtomicBool>) {
    CANCEL.get_or_init(|| flag);
}

/// Runs an action during which SIGINT is left to a child process, such as a pager.
#[doc(hidden)]
pub fn ignoring_ctrl_c<T>(action: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    #[cfg(unix)]
    signals::listen()?;
    IGNORES_CTRL_C.store(true, Ordering::SeqCst);
    let result = action();
    IGNORES_CTRL_C.store(false, Ordering::SeqCst);
    result
}

/// Asks the command to save its files and finish. Returns whether the command supports that.
pub fn request() -> bool {
    IS_REQUESTED.store(true, Ordering::SeqCst);
    run(&ON_REQUEST)
}

pub fn is_requested() -> bool {
    IS_REQUESTED.load(Ordering::SeqCst)
}

/// Runs the [`before_exit`] hooks. If memory has run short, also prints advice and exits with
/// status 2.
pub fn finish() {
    run(&BEFORE_EXIT);
    if let Some(used) = SHORTAGE.get() {
        let message = format!("stopped at {} MiB, because the memory may run out", used >> 20);
        let help = "shorten the run, lower its load, use fewer --jobs, or provide more memory (see \
                    `ulimit -v` and the container's limit); `run` needs the least memory with \
                    --quiet and without output files";
        Problem::with_help(message, help).print();
        std::process::exit(2);
    }
}

/// Starts a thread that ends the program when its terminal closes.
///
/// SIGHUP arrives only if the leader of the terminal's session passes it on or exits. Until then,
/// crossterm would retry its read forever (crossterm's issue 793).
pub fn watch_terminal() {
    static IS_WATCHING: AtomicBool = AtomicBool::new(false);
    let watch = || {
        while io::stdout().is_terminal() {
            std::thread::sleep(TERMINAL_INTERVAL);
        }
        if !request() {
            finish();
            std::process::exit(HANGUP_STATUS);
        }
    };
    if io::stdout().is_terminal() && !IS_WATCHING.swap(true, Ordering::SeqCst) {
        drop(std::thread::Builder::new().spawn(watch));
    }
}

/// Starts a thread that stops the program before it runs out of memory.
pub fn watch_memory() {
    let watch = || {
        let space = memory::address_space().unwrap_or(u64::MAX);
        while let Some((used, free)) = memory::used().zip(memory::available()) {
            // A list that grows needs address space for three times its contents.
            let stop_at = ((used + free) / 4 * 3).min(space / 3);
            let exit_at = ((used + free) / 16 * 15).min(space / 2);
            let is_new = used > stop_at && SHORTAGE.set(used).is_ok();
            if (is_new && !request()) || used > exit_at {
                finish();
            }
            // A run fills less than 2 MiB per millisecond.
            let pause = (stop_at.saturating_sub(used) >> 21).clamp(5, 1_000);
            std::thread::sleep(Duration::from_millis(pause));
        }
    };
    // The program also works without this thread.
    drop(std::thread::Builder::new().spawn(watch));
}

/// The unsaved scenario of an interactive session, which is saved in a new file if a signal ends
/// the program or the terminal is closed. The session's own thread cannot do that, because it may
/// be waiting for a key.
pub struct Draft {
    text: Arc<Mutex<Option<String>>>,
    save: Hook,
}

impl Draft {
    /// Creates an empty draft of the file `NAME.toml`.
    pub fn new(name: &'static str) -> io::Result<Self> {
        let text = Arc::new(Mutex::new(None::<String>));
        let shared = Arc::clone(&text);
        let save =
            before_exit(move || match lock(&shared).take().map(|it| files::create(name, &it)) {
                Some(Ok(file)) => output::note(&format!("Saved the session to {file}.")),
                Some(Err(error)) => output::note(&format!("cannot write {name}.toml: {error}")),
                None => {}
            })?;
        // Save last, so that the message appears on the restored terminal.
        lock(&BEFORE_EXIT).rotate_right(1);
        Ok(Self { text, save })
    }

    pub fn set(&self, text: Option<String>) {
        *lock(&self.text) = text;
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // A closed terminal can end the session before SIGHUP arrives.
        if !io::stdout().is_terminal() {
            self.save.0();
        }
    }
}

#[cfg(unix)]
mod signals {
    use std::time::Instant;

    use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGXCPU};

    use super::{AtomicBool, CANCEL, Duration, OnceLock, Ordering, finish, io, request};

    /// `timeout` sends its signal twice, so signals within this time count as one.
    const ECHO: Duration = Duration::from_millis(250);

    pub(super) fn listen() -> io::Result<()> {
        static IS_LISTENING: AtomicBool = AtomicBool::new(false);
        if !IS_LISTENING.swap(true, Ordering::SeqCst) {
            let mut signals =
                signal_hook::iterator::Signals::new([SIGINT, SIGTERM, SIGQUIT, SIGXCPU])?;
            if !is_under_nohup() {
                signals.add_signal(SIGHUP)?;
            }
            std::thread::Builder::new().spawn(move || signals.forever().for_each(handle))?;
        }
        Ok(())
    }

    /// Returns whether SIGHUP is ignored. Safe Rust cannot query that, but a child inherits it.
    fn is_under_nohup() -> bool {
        let child = std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).output();
        child.is_ok_and(|child| child.status.success())
    }

    fn handle(signal: i32) {
        static FIRST: OnceLock<Instant> = OnceLock::new();
        if signal == SIGINT && super::IGNORES_CTRL_C.load(Ordering::SeqCst) {
            return;
        }
        if signal == SIGINT && CANCEL.get().is_some_and(|it| !it.swap(true, Ordering::SeqCst)) {
            return;
        }
        let is_second =
            matches!(signal, SIGINT | SIGTERM) && FIRST.get_or_init(Instant::now).elapsed() > ECHO;
        if is_second || signal == SIGQUIT || !request() {
            finish();
            // A shell ends its loop only if the signal itself ends the program. No signal can end
            // the first process of a container.
            if std::process::id() != 1 {
                drop(signal_hook::low_level::emulate_default_handler(signal));
            }
            std::process::exit(128 + signal);
        }
    }
}
