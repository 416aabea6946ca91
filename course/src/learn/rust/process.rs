//! Runs a compiled answer in a child process and enforces its limits.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the timeout for a student's program uses real time, which does not affect any run"
)]

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use tribunal_core::trace::keys::is_printable;

use super::compiler::Program;

/// The total time limit for all calls, which normally take at most a second even on a slow machine.
/// The child process separately enforces a limit of 2 s per call.
const TIME_MAX: Duration = Duration::from_secs(60);

/// A child process that runs a student's answer. The process is killed on drop.
pub(super) struct AnswerProcess {
    child: Child,
    requests: ChildStdin,
    replies: Receiver<String>,
    /// The remaining time budget.
    time_left: Duration,
    /// The compiled program, which is deleted after the process has exited.
    _program: Program,
}

/// A response from the child process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ProcessReply {
    pub(super) status: String,
    pub(super) fields: Vec<String>,
    /// The output that the student's code printed.
    pub(super) output: String,
}

/// A call to the student's function that did not return a result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ProcessFailure {
    /// A complete sentence that describes the failure.
    pub(super) found: String,
    pub(super) explanation: &'static str,
    pub(super) output: String,
}

impl Drop for AnswerProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl AnswerProcess {
    pub(super) fn start(program: Program) -> io::Result<Self> {
        let mut child = Command::new(program.executable())
            .current_dir(program.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // Only the runtime writes to standard error, to report a stack overflow.
            .stderr(Stdio::null())
            .spawn()?;
        let missing = || io::Error::other("cannot open the pipes to the child process");
        let requests = child.stdin.take().ok_or_else(missing)?;
        let output = child.stdout.take().ok_or_else(missing)?;
        let (sender, replies) = channel();
        // Read on a separate thread, because a pipe read has no timeout.
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        Ok(Self { child, requests, replies, time_left: TIME_MAX, _program: program })
    }

    /// Sends a one-line request and returns the response. Returns an error if the student's
    /// function fails, after which the process accepts no more requests.
    pub(super) fn call(&mut self, request: &str) -> Result<ProcessReply, ProcessFailure> {
        let sent_at = Instant::now();
        // Ignore write errors. If the process has exited, waiting for its response below will fail.
        let _ = self
            .requests
            .write_all(format!("{request}\n").as_bytes())
            .and_then(|()| self.requests.flush());
        let reply = self.replies.recv_timeout(self.time_left);
        self.time_left = self.time_left.saturating_sub(sent_at.elapsed());
        let line = match reply {
            Ok(line) => line,
            Err(RecvTimeoutError::Disconnected) => return Err(ProcessFailure::exited()),
            Err(RecvTimeoutError::Timeout) => {
                let _ = self.child.kill();
                return Err(ProcessFailure::total_time_exceeded());
            }
        };
        let mut parts = line.split('\t');
        let mut next = || unescape(parts.next().unwrap_or_default());
        let (status, text, output) = (next(), next(), next());
        let mut fields = text.split('\u{1f}').map(str::to_owned).collect::<Vec<_>>();
        let mut field =
            |index: usize| fields.get_mut(index).map(std::mem::take).unwrap_or_default();
        match status.as_str() {
            "panic" => Err(ProcessFailure::panic(&field(0), &field(1), &field(2), output)),
            "memory" => Err(ProcessFailure::out_of_memory(&field(1), output)),
            "slow" => Err(ProcessFailure::timed_out(&field(1), output)),
            _ => Ok(ProcessReply { status, fields, output }),
        }
    }
}

impl ProcessFailure {
    fn panic(location: &str, message: &str, request: &str, output: String) -> Self {
        Self {
            found: format!(
                "Your function panicked at {location}: {message}{}",
                describe_input(request)
            ),
            explanation: "In a real broker, a panic would end the process, and each of its \
                          partitions would lose a replica.",
            output,
        }
    }

    fn out_of_memory(request: &str, output: String) -> Self {
        Self {
            found: format!(
                "Your function tried to allocate more than 256 MB of memory{}",
                describe_input(request)
            ),
            explanation: "A collection probably grows without bound. Check any loop that adds \
                          elements to a collection.",
            output,
        }
    }

    fn timed_out(request: &str, output: String) -> Self {
        Self {
            found: format!("Your function did not return within 2 s{}", describe_input(request)),
            explanation: "Your function probably has an infinite loop. Check that every loop \
                          makes progress toward its exit condition.",
            output,
        }
    }

    fn total_time_exceeded() -> Self {
        Self {
            found: format!(
                "The calls to your function took more than {} s in total.",
                TIME_MAX.as_secs()
            ),
            explanation: "A broker calls this function for almost every request, so it must \
                          return within microseconds.",
            output: String::new(),
        }
    }

    fn exited() -> Self {
        Self {
            found: "Your function crashed its process without returning a result.".to_owned(),
            explanation: "The usual cause is infinite recursion, which overflows the stack.",
            output: String::new(),
        }
    }
}

fn describe_input(request: &str) -> String {
    if request.is_empty() { ".".to_owned() } else { format!(". Input: {request}.") }
}

fn unescape(text: &str) -> String {
    let mut plain = String::new();
    let mut chars = text.chars();
    while let Some(ch) = chars.next() {
        plain.push(match ch {
            '\\' if chars.next() == Some('n') => '\n',
            // Replace control characters, which a terminal would interpret as commands.
            ch if is_printable(ch) || ch == '\u{1f}' => ch,
            _ => '?',
        });
    }
    plain
}
