//! Inspects executables and processes, to explain why a process takes no step.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The number of bytes at the start of an executable that hold its program headers, its interpreter
/// and its notes.
const HEADER_BYTES: u64 = 1 << 14;
/// The name and the type of the note in which the Go linker stores a build ID.
const GO_NOTE: &[u8] = b"\x04\0\0\0Go\0\0";
const PT_INTERP: u32 = 3;
/// The unit of the times in `/proc` (`USER_HZ`).
pub(super) const TICKS_PER_SECOND: u64 = 100;

/// The reason why the library cannot control a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    Go,
    Static,
    OtherLibc,
    ClearedEnvironment,
}

impl Obstacle {
    /// Returns a clause whose subject is the program.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Go => "is a Go program, which bypasses libc",
            Self::Static => "is statically linked, so no library can be preloaded into it",
            Self::OtherLibc => "does not use the 64-bit glibc",
            Self::ClearedEnvironment => {
                "was started without the variables LD_PRELOAD and TRIBUNAL_LOCKSTEP"
            }
        }
    }
}

/// Examines an executable. Returns `None` if the library can control it, or if it is not a readable
/// ELF file.
pub(super) fn executable_obstacle(path: &Path) -> Option<Obstacle> {
    let mut bytes = Vec::new();
    fs::File::open(path).ok()?.take(HEADER_BYTES).read_to_end(&mut bytes).ok()?;
    let contains = |part: &[u8]| bytes.windows(part.len()).any(|window| window == part);
    if !bytes.starts_with(b"\x7fELF") {
        return None;
    }
    if contains(GO_NOTE) {
        return Some(Obstacle::Go);
    }
    if bytes.get(4) != Some(&2) || contains(b"/ld-musl-") {
        return Some(Obstacle::OtherLibc);
    }
    let first = usize::try_from(u64::from_le_bytes(*bytes.get(32..)?.first_chunk()?)).ok()?;
    let count = usize::from(u16::from_le_bytes(*bytes.get(56..)?.first_chunk()?));
    let has_interpreter = bytes
        .get(first..)?
        .chunks(56)
        .take(count)
        .any(|header| header.starts_with(&PT_INTERP.to_le_bytes()));
    (!has_interpreter).then_some(Obstacle::Static)
}

/// Returns the file that a command name stands for.
pub(super) fn find_executable(program: &Path) -> Option<PathBuf> {
    if program.components().count() > 1 {
        return Some(program.to_owned());
    }
    std::env::split_paths(&std::env::var_os("PATH")?)
        .map(|directory| directory.join(program))
        .find(|path| path.is_file())
}

pub(super) fn process_file(pid: u32, name: &str) -> PathBuf {
    format!("/proc/{pid}/{name}").into()
}

/// Examines the program that a process is running. `has_started` says that the process has had time
/// to load its program.
pub(super) fn process_obstacle(pid: u32, has_started: bool) -> Option<Obstacle> {
    executable_obstacle(&process_file(pid, "exe")).or_else(|| {
        // The environment also appears empty while the process starts or exits, when it does not
        // sleep.
        let environment = fs::read(process_file(pid, "environ"))
            .ok()
            .filter(|bytes| !bytes.is_empty() || (has_started && is_sleeping(pid)))?;
        let has = |name: &[u8]| {
            environment.split(|byte| *byte == 0).any(|variable| variable.starts_with(name))
        };
        (!has(b"LD_PRELOAD=") || !has(b"TRIBUNAL_LOCKSTEP="))
            .then_some(Obstacle::ClearedEnvironment)
    })
}

pub(super) fn is_sleeping(pid: u32) -> bool {
    status_fields(pid).first().is_some_and(|state| state == "S")
}

pub(super) fn program_name(pid: u32) -> String {
    fs::read_to_string(process_file(pid, "comm"))
        .map_or_else(|_| "a process".to_owned(), |name| format!("`{}`", name.trim_end()))
}

/// The fields of `/proc/PID/stat`, starting with the state.
fn status_fields(pid: u32) -> Vec<String> {
    let text = fs::read(process_file(pid, "stat"))
        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        .unwrap_or_default();
    text.rsplit_once(") ")
        .map(|(_, fields)| fields.split(' ').map(str::to_owned).collect())
        .unwrap_or_default()
}

/// Returns whether every thread of a process has exited, so that its files are closed and its
/// parent can collect its status.
pub(super) fn has_exited(pid: u32) -> bool {
    let fields = status_fields(pid);
    fields.first().is_none_or(|state| {
        ["Z", "X"].contains(&state.as_str()) && fields.get(17).is_some_and(|threads| threads == "1")
    })
}

/// Returns the processor time that a process has used, in ticks.
pub(super) fn processor_time(pid: u32) -> u64 {
    status_fields(pid).iter().skip(11).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn obstacle_of(program_header_type: u32, extra: &[u8]) -> Option<Obstacle> {
        let mut bytes = b"\x7fELF\x02".to_vec();
        bytes.resize(32, 0);
        bytes.extend(64_u64.to_le_bytes());
        bytes.resize(56, 0);
        bytes.extend(1_u16.to_le_bytes());
        bytes.resize(64, 0);
        bytes.extend(program_header_type.to_le_bytes());
        bytes.resize(120, 0);
        bytes.extend(extra);
        let file = tempfile::NamedTempFile::new().expect("a temporary file can be created");
        fs::write(&file, bytes).expect("the file is writable");
        executable_obstacle(file.path())
    }

    #[test]
    fn classifies_executables() {
        assert_eq!(obstacle_of(PT_INTERP, b"/lib64/ld-linux-x86-64.so.2"), None);
        assert_eq!(obstacle_of(1, b""), Some(Obstacle::Static));
        assert_eq!(obstacle_of(PT_INTERP, GO_NOTE), Some(Obstacle::Go));
        assert_eq!(obstacle_of(PT_INTERP, b"/lib/ld-musl-x86_64.so.1"), Some(Obstacle::OtherLibc));
        assert_eq!(process_obstacle(std::process::id(), false), Some(Obstacle::ClearedEnvironment));
    }
}
