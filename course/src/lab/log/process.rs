//! Runs a broker program in child processes and enforces its limits.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the limits for a student's program use real time"
)]

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Map, Value};
use tempfile::NamedTempFile;
use tribunal_core::ids::BrokerId;
use tribunal_core::sorted::SortedMap;
use tribunal_serve::instances::ProcessGroup;

use super::violation::ViolationKind;
use crate::lab::launcher::{Launcher, last_lines, shortened};

const REPLY_TIME_MAX: Duration = Duration::from_secs(5);
/// The time limit for the first reply of a process, which includes starting the language's runtime.
const FIRST_REPLY_TIME_MAX: Duration = Duration::from_secs(15);
const GOAL_TIME_MAX: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const LINE_BYTES_MAX: u64 = 1 << 20;
/// The maximum debug output for one input.
const DEBUG_BYTES_MAX: u64 = 64 << 10;

/// An action in a program's reply.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase", deny_unknown_fields)]
pub(super) enum Action {
    Send { to: String, body: Map<String, Value> },
    Timer { name: String, after: u32 },
    Append { records: Vec<Map<String, Value>> },
    Truncate { offset: u64 },
    Delete { offset: u64 },
    Write { name: String, value: Value },
    Sync {},
}

pub(super) struct Reply {
    /// The list of actions.
    pub actions: Value,
    /// The lines that the program has printed to standard error.
    pub debug: String,
    /// The size of the reply and of the debug output.
    pub bytes: usize,
}

/// A failure of a program, with the predicate of a sentence about the broker.
pub(super) struct ProgramError(pub ViolationKind, pub String);

/// The real time by which all runs of a goal must have ended.
#[derive(Clone, Copy)]
pub(super) struct Deadline(Instant);

impl Default for Deadline {
    fn default() -> Self {
        Self(Instant::now() + GOAL_TIME_MAX)
    }
}

/// The processes of one run at a time.
pub(super) struct Programs<'a> {
    launcher: &'a Launcher,
    /// Whether a process also serves the later starts of its broker.
    reuses_processes: bool,
    processes: SortedMap<BrokerId, BrokerProcess>,
}

impl<'a> Programs<'a> {
    pub fn reusing(launcher: &'a Launcher) -> Self {
        Self { launcher, reuses_processes: true, processes: SortedMap::new() }
    }

    pub fn restarting(launcher: &'a Launcher) -> Self {
        Self { reuses_processes: false, ..Self::reusing(launcher) }
    }

    /// Makes sure that a broker has a process that can receive a `start` input.
    pub fn prepare(&mut self, broker: BrokerId) -> Result<(), ProgramError> {
        if !self.reuses_processes || !self.processes.contains_key(&broker) {
            let failed = |error| {
                ProgramError(
                    ViolationKind::Program,
                    format!("cannot be started with `{}`: {error}.", self.launcher.run.join(" ")),
                )
            };
            self.processes.insert(broker, BrokerProcess::start(self.launcher).map_err(failed)?);
        }
        Ok(())
    }

    /// Sends an input with the given `id` to a prepared broker, and returns the reply.
    pub fn call(
        &mut self,
        broker: BrokerId,
        id: u64,
        input: &str,
        deadline: Deadline,
    ) -> Result<Reply, ProgramError> {
        if Instant::now() > deadline.0 {
            return Err(ProgramError(
                ViolationKind::Limit,
                "is too slow: the runs of this goal took more than 5 minutes.".to_owned(),
            ));
        }
        let process =
            self.processes.get_mut(&broker).expect("a broker is prepared before it starts");
        let line = process.exchange(input);
        let debug = process.debug_output();
        let reply = line.and_then(|line| {
            check_debug_size(debug.len() as u64)?;
            Ok(Reply {
                actions: parse_reply(&line, id)?,
                bytes: line.len() + debug.len(),
                debug: debug.clone(),
            })
        });
        reply.map_err(|ProgramError(kind, text)| {
            let output = if debug.is_empty() {
                String::new()
            } else {
                format!("Its last output was:\n{}", last_lines(&debug, 12))
            };
            ProgramError(
                kind,
                format!("{text}\nIts last input was:\n {}\n{output}", shortened(input, 300)),
            )
        })
    }
}

fn check_debug_size(bytes: u64) -> Result<(), ProgramError> {
    if bytes > DEBUG_BYTES_MAX {
        return Err(ProgramError(
            ViolationKind::Limit,
            "printed more than 64 KB of debug output for one input.".to_owned(),
        ));
    }
    Ok(())
}

fn parse_reply(line: &[u8], id: u64) -> Result<Value, ProgramError> {
    let invalid = |problem: String| {
        let line = shortened(String::from_utf8_lossy(line).trim_end(), 300);
        ProgramError(
            ViolationKind::Program,
            format!(
                "printed {problem}. Debug output belongs on standard error. The line was:\n {line}"
            ),
        )
    };
    let mut reply: Value =
        serde_json::from_slice(line).map_err(|error| invalid(format!("invalid JSON ({error})")))?;
    if reply.get("id").and_then(Value::as_u64) != Some(id) {
        return Err(invalid(format!(
            "a line that does not have the `id` of its input, which is {id}"
        )));
    }
    let actions = reply.get_mut("actions").filter(|actions| actions.is_array());
    actions
        .map(Value::take)
        .ok_or_else(|| invalid("a reply that has no list named `actions`".to_owned()))
}

struct BrokerProcess {
    group: ProcessGroup,
    inputs: Sender<String>,
    lines: Receiver<Vec<u8>>,
    /// The process's standard error. A file never blocks the process, and is complete when the
    /// reply arrives.
    debug: NamedTempFile,
    debug_position: u64,
    time_max: Duration,
}

impl BrokerProcess {
    fn start(launcher: &Launcher) -> io::Result<Self> {
        let debug = NamedTempFile::new()?;
        let ((stdin, mut writer), (reader, stdout)) = (io::pipe()?, io::pipe()?);
        let group = ProcessGroup::start(
            launcher
                .command(&launcher.run)
                .stdin(stdin)
                .stdout(stdout)
                .stderr(Stdio::from(debug.reopen()?)),
        )?;
        let ((inputs, pending), (replies, lines)) = (channel::<String>(), channel());
        // A pipe has no timeout, and a program can block a write as well as a read.
        std::thread::spawn(move || {
            let mut reader = BufReader::new(reader);
            for input in pending {
                let mut line = Vec::new();
                // If the process has exited, its last line can still be read.
                let _ = writer.write_all(input.as_bytes());
                let _ = reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
                let _ = replies.send(line);
            }
        });
        Ok(Self { group, inputs, lines, debug, debug_position: 0, time_max: FIRST_REPLY_TIME_MAX })
    }

    fn exchange(&mut self, input: &str) -> Result<Vec<u8>, ProgramError> {
        let (start, time_max) =
            (Instant::now(), std::mem::replace(&mut self.time_max, REPLY_TIME_MAX));
        let _ = self.inputs.send(format!("{input}\n"));
        let line = loop {
            match self.lines.recv_timeout(POLL_INTERVAL) {
                Ok(line) => break line,
                Err(RecvTimeoutError::Disconnected) => break Vec::new(),
                Err(RecvTimeoutError::Timeout) => {}
            }
            check_debug_size(
                self.debug
                    .as_file()
                    .metadata()
                    .map_or(0, |file| file.len().saturating_sub(self.debug_position)),
            )?;
            if start.elapsed() > time_max {
                return Err(ProgramError(
                    ViolationKind::Limit,
                    format!("did not reply within {} s.", time_max.as_secs()),
                ));
            }
        };
        match line.len() as u64 {
            0 => Err(ProgramError(ViolationKind::Program, self.describe_exit())),
            LINE_BYTES_MAX => Err(ProgramError(
                ViolationKind::Limit,
                "printed a line of more than 1 MB.".to_owned(),
            )),
            _ => Ok(line),
        }
    }

    fn describe_exit(&mut self) -> String {
        let start = Instant::now();
        while start.elapsed() < Duration::from_secs(1) {
            if let Some(status) = self.group.exit_status() {
                return format!("exited instead of replying ({status}).");
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        "closed its standard output instead of replying.".to_owned()
    }

    /// Returns what the process has printed to standard error since the last call.
    fn debug_output(&mut self) -> String {
        let mut bytes = Vec::new();
        let _ = self.debug.as_file().take(DEBUG_BYTES_MAX + 1).read_to_end(&mut bytes);
        self.debug_position += bytes.len() as u64;
        String::from_utf8_lossy(&bytes).into_owned()
    }
}
