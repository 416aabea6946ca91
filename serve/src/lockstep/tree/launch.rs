//! Prepares the environment in which a command runs in simulated time.

use std::ffi::CStr;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use nix::sys::personality::{self, Persona};
use rustix::fs::{StatVfsMountFlags, statvfs};
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use tribunal_core::sorted::SortedSet;
use tribunal_lockstep::LIBRARY;
use tribunal_lockstep::protocol::{HOSTS_VARIABLE, SOCKET_VARIABLE};

use super::super::{Lockstep, escapes, inspect};
use crate::instances::prepend_variable;

/// The JVM's performance data is a file that is named after the process ID, which parallel runs
/// share. The second compiler would use most of the processor time of a short run.
const JVM_OPTIONS: &str = "-XX:-UsePerfData -XX:TieredStopAtLevel=1";

/// The processors that the runs of this program have claimed.
static CLAIMED: Mutex<SortedSet<usize>> = Mutex::new(SortedSet::new());

/// Writes the library to `directory`, adds it to the command, and returns the listener for the
/// command's processes.
pub(super) fn prepare(
    command: &mut Command,
    (directory, socket): (&Path, &Path),
    lockstep: &Lockstep,
) -> Result<UnixListener, String> {
    let program = Path::new(command.get_program());
    if let Some(obstacle) =
        inspect::find_executable(program).and_then(|path| inspect::executable_obstacle(&path))
    {
        return Err(format!("`{}` {}", program.display(), obstacle.describe()));
    }
    let unusable = |reason: &str| {
        format!(
            "the temporary directory {} {reason}; set TMPDIR to another directory",
            directory.display()
        )
    };
    // The dynamic linker splits LD_PRELOAD at these characters.
    if directory.to_str().is_none_or(|path| path.contains([' ', ':'])) {
        return Err(unusable("has a space or a colon in its path"));
    }
    if statvfs(directory).is_ok_and(|status| status.f_flag.contains(StatVfsMountFlags::NOEXEC)) {
        return Err(unusable("is mounted with noexec"));
    }
    let library = directory.join(escapes::LIBRARY_NAME);
    if !library.exists() {
        std::fs::write(&library, LIBRARY)
            .map_err(|error| unusable(&format!("is not writable ({error})")))?;
    }
    // The socket of the previous incarnation still exists.
    let _ = std::fs::remove_file(socket);
    let listener = UnixListener::bind(socket)
        .and_then(|listener| listener.set_nonblocking(true).map(|()| listener));
    let listener =
        listener.map_err(|error| unusable(&format!("cannot hold a socket ({error})")))?;
    let hosts: Vec<&str> =
        lockstep.allowed.iter().map(|(destination, _)| destination.host.as_str()).collect();
    let name = |variable: &'static CStr| variable.to_str().unwrap_or_default();
    command.env(name(SOCKET_VARIABLE), socket).env(name(HOSTS_VARIABLE), hosts.join(","));
    prepend_variable(command, "LD_PRELOAD", &library.to_string_lossy());
    prepend_variable(command, "JAVA_TOOL_OPTIONS", JVM_OPTIONS);
    Ok(listener)
}

/// Calls `spawn` while address space randomization is disabled for new processes, because programs
/// order objects by their addresses.
pub(super) fn with_fixed_addresses<T>(lockstep: &mut Lockstep, spawn: impl FnOnce() -> T) -> T {
    let previous = personality::get()
        .and_then(|current| personality::set(current | Persona::ADDR_NO_RANDOMIZE));
    let result = spawn();
    lockstep.has_random_addresses |= previous.and_then(personality::set).is_err();
    result
}

/// Keeps the calling thread and its child processes on one processor until this value is dropped.
/// They never run at the same time, and waking a thread on another processor is slower than
/// switching to it.
pub(crate) struct SingleProcessor(Option<(usize, CpuSet)>);

impl SingleProcessor {
    pub fn claim() -> Self {
        let mut claimed = CLAIMED.lock().unwrap_or_else(PoisonError::into_inner);
        Self(sched_getaffinity(None).ok().and_then(|allowed| {
            let mut candidates = std::iter::once(sched_getcpu()).chain(0..CpuSet::MAX_CPU);
            let processor = candidates
                .find(|it| *it < CpuSet::MAX_CPU && allowed.is_set(*it) && !claimed.contains(it))?;
            let mut only = CpuSet::new();
            only.set(processor);
            sched_setaffinity(None, &only).ok()?;
            claimed.insert(processor);
            Some((processor, allowed))
        }))
    }
}

impl Drop for SingleProcessor {
    fn drop(&mut self) {
        if let Some((processor, allowed)) = &self.0 {
            let _ = sched_setaffinity(None, allowed);
            CLAIMED.lock().unwrap_or_else(PoisonError::into_inner).remove(processor);
        }
    }
}
