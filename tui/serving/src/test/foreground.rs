//! Makes the application the terminal's foreground process while it runs, as a shell would. The
//! application can then prompt for input and receive Ctrl-C.
//!
//! The application runs in a separate process group, and the operating system stops a background
//! process group that reads from the terminal.

/// A guard that restores the previous foreground process group when it is dropped.
#[derive(Debug)]
pub(super) struct Foreground {
    #[cfg(unix)]
    before: rustix::process::Pid,
}

#[cfg(unix)]
impl Foreground {
    /// Moves the process group of `leader` to the foreground. Returns `None` if there is no
    /// terminal or if this program is not in the foreground.
    pub(super) fn give_to(leader: u32) -> Option<Self> {
        use rustix::process::{Pid, Signal, getpgrp, kill_process_group};
        use rustix::termios::{tcgetpgrp, tcsetpgrp};

        let (terminal, own_group) = (std::io::stdin(), getpgrp());
        if tcgetpgrp(&terminal).ok()? != own_group {
            return None;
        }
        let group = Pid::from_raw(i32::try_from(leader).ok()?)?;
        tcsetpgrp(&terminal, group).ok()?;
        // Resume the process group, which may already have been stopped for reading from the
        // terminal.
        let _ = kill_process_group(group, Signal::CONT);
        Some(Self { before: own_group })
    }
}

#[cfg(unix)]
impl Drop for Foreground {
    fn drop(&mut self) {
        use nix::sys::signal::{SigSet, Signal};

        // The operating system stops a background process group that takes over the terminal,
        // unless SIGTTOU is blocked.
        let mut stop_signals = SigSet::empty();
        stop_signals.add(Signal::SIGTTOU);
        if stop_signals.thread_block().is_ok() {
            let _ = rustix::termios::tcsetpgrp(std::io::stdin(), self.before);
            let _ = stop_signals.thread_unblock();
        }
    }
}

#[cfg(not(unix))]
impl Foreground {
    pub(super) fn give_to(_: u32) -> Option<Self> {
        None
    }
}
