//! The operating system processes of one instance.
//!
//! Invariant: no process outlives Tribunal. On Unix, the leader of each process group is a shell
//! that kills the group when its pipe from Tribunal closes, which also happens if Tribunal is
//! killed. That leader also reserves the group's ID, so a signal cannot reach an unrelated process.

use std::io;
use std::process::{Child, Command, ExitStatus};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Signal {
    Terminate,
    Pause,
    Resume,
}

/// A command's process and its descendants, which are killed when this value is dropped.
#[derive(Debug)]
pub struct ProcessGroup {
    child: Child,
    #[cfg(unix)]
    guardian: Child,
}

impl ProcessGroup {
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the command's exit status, or `None` if it is still running.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }
}

#[cfg(unix)]
impl ProcessGroup {
    pub fn start(command: &mut Command) -> io::Result<Self> {
        use std::os::unix::process::CommandExt as _;
        use std::process::Stdio;

        let mut shell = Command::new("/bin/sh");
        shell
            .args(["-c", "trap '' HUP INT TERM; read -r _; kill -s KILL 0"])
            .env_clear()
            .process_group(0);
        let mut guardian =
            shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        match command.process_group(guardian.id().cast_signed()).spawn() {
            Ok(child) => Ok(Self { child, guardian }),
            Err(error) => {
                // Waiting closes the pipe first.
                let _ = guardian.wait();
                Err(error)
            }
        }
    }

    /// Sends a signal to every process. Returns `false` if the platform has no such signal.
    pub(super) fn signal(&self, signal: Signal) -> bool {
        use rustix::process::{Pid, Signal as Number, kill_process, kill_process_group};

        let number = match signal {
            Signal::Terminate => Number::TERM,
            Signal::Pause => Number::STOP,
            Signal::Resume => Number::CONT,
        };
        let leader = Pid::from_child(&self.guardian);
        let _ = kill_process_group(leader, number);
        let _ = kill_process(leader, Number::CONT);
        true
    }
}

#[cfg(not(unix))]
impl ProcessGroup {
    pub fn start(command: &mut Command) -> io::Result<Self> {
        Ok(Self { child: command.spawn()? })
    }

    /// Returns `false`, because the platform has no signals.
    pub(super) fn signal(&self, _: Signal) -> bool {
        false
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        #[cfg(unix)]
        {
            let _ = rustix::process::kill_process_group(
                rustix::process::Pid::from_child(&self.guardian),
                rustix::process::Signal::KILL,
            );
            let _ = self.guardian.wait();
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns a clause such as `exited with status 1`, and whether SIGTERM explains the status.
pub(super) fn describe_exit(status: ExitStatus) -> (String, bool) {
    const SIGTERM: i32 = 15;
    #[cfg(unix)]
    if let Some(signal) = std::os::unix::process::ExitStatusExt::signal(&status) {
        return (format!("was ended by signal {signal}"), signal == SIGTERM);
    }
    let code = status.code().unwrap_or(-1);
    // Shells and the JVM report a signal as 128 plus its number.
    (format!("exited with status {code}"), code == 128 + SIGTERM)
}
