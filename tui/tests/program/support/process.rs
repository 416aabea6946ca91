//! Starts the program with pipes or in a pseudo-terminal.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a thread reads a terminal, which responds in real time"
)]

use std::io::{BufRead, BufReader, Read as _, Write};
use std::process::{Child, ChildStderr, ChildStdout, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use portable_pty::{CommandBuilder, MasterPty, PtySize, native_pty_system};
use tribunal_tests::TIMEOUT;

/// Runs a command to its end, with `input` on its standard input.
pub(crate) fn run_with_stdin(command: &mut Command, input: impl AsRef<[u8]>) -> Output {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program starts");
    // The write can fail, because the program may exit before it has read all of its input.
    let _ = child.stdin.take().expect("the input is a pipe").write_all(input.as_ref());
    child.wait_with_output().expect("the program exits")
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("the output is UTF-8")
}

/// Returns standard output followed by standard error.
pub(crate) fn combined_output(output: &Output) -> String {
    stdout(output) + str::from_utf8(&output.stderr).expect("the errors are UTF-8")
}

/// Runs a command without input. Returns the exit status and everything that the command printed.
pub(crate) fn finish(command: &mut Command) -> (Option<i32>, String) {
    let output = command.output().expect("the program starts");
    (output.status.code(), combined_output(&output))
}

pub(crate) fn next_line(output: &mut impl BufRead) -> String {
    let mut line = String::new();
    output.read_line(&mut line).expect("the output is UTF-8");
    line.trim_end().to_owned()
}

/// Sends a signal to a process that the test has started.
#[cfg(unix)]
pub(crate) fn send_signal(id: u32, signal: rustix::process::Signal) {
    let id = i32::try_from(id).ok().and_then(rustix::process::Pid::from_raw);
    rustix::process::kill_process(id.expect("the process ID is valid"), signal)
        .expect("the process exists");
}

/// Kills a process unless the result is dropped within [`TIMEOUT`]. That ends any wait for the
/// process's output.
fn start_watchdog(id: u32) -> Sender<()> {
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        if receiver.recv_timeout(TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            eprintln!("process {id} is still running after {TIMEOUT:?}");
            #[cfg(unix)]
            send_signal(id, rustix::process::Signal::KILL);
        }
    });
    sender
}

/// A process whose standard input and output are pipes. The process is killed on drop.
pub(crate) struct PipedProcess {
    pub child: Child,
    pub output: BufReader<ChildStdout>,
    _watchdog: Sender<()>,
}

impl PipedProcess {
    /// Starts a process whose standard error is shown only if the test fails.
    pub fn start(command: &mut Command) -> Self {
        let mut process = Self::start_with_errors(command);
        let errors = process.child.stderr.take().expect("standard error is a pipe");
        std::thread::spawn(move || {
            for line in BufReader::new(errors).lines().map_while(Result::ok) {
                eprintln!("{line}");
            }
        });
        process
    }

    /// Starts a process whose standard error the test reads with [`PipedProcess::errors`].
    pub fn start_with_errors(command: &mut Command) -> Self {
        let mut child = command
            .stderr(Stdio::piped())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the program starts");
        let output = BufReader::new(child.stdout.take().expect("the output is a pipe"));
        Self { output, _watchdog: start_watchdog(child.id()), child }
    }

    pub fn line(&mut self) -> String {
        next_line(&mut self.output)
    }

    /// Returns the standard error of a process from [`PipedProcess::start_with_errors`].
    pub fn errors(&mut self) -> BufReader<&mut ChildStderr> {
        BufReader::new(self.child.stderr.as_mut().expect("standard error is a pipe"))
    }

    /// Closes standard input. Returns the exit status and the rest of standard output.
    pub fn end(&mut self) -> (Option<i32>, String) {
        drop(self.child.stdin.take());
        let rest = std::io::read_to_string(&mut self.output).expect("the output is UTF-8");
        (self.child.wait().expect("the program exits").code(), rest)
    }
}

impl Drop for PipedProcess {
    fn drop(&mut self) {
        // Ignore errors, because the process may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// A process in a pseudo-terminal that starts with 80 columns and 24 rows.
pub(crate) struct Terminal {
    pub child: Box<dyn portable_pty::Child + Send + Sync>,
    pub parser: vt100::Parser,
    /// The output so far, including its escape sequences.
    pub raw_output: String,
    master: Box<dyn MasterPty + Send>,
    keys: Box<dyn Write + Send>,
    output: Receiver<Vec<u8>>,
}

impl Terminal {
    pub fn start(mut command: CommandBuilder) -> Self {
        if command.get_cwd().is_some() {
            command.env("TRIBUNAL_PROGRESS", "progress.txt");
        }
        let pair = native_pty_system()
            .openpty(PtySize { rows: 24, cols: 80, ..PtySize::default() })
            .expect("a pseudo-terminal opens");
        let child = pair.slave.spawn_command(command).expect("the program starts");
        let mut reader = pair.master.try_clone_reader().expect("the terminal is readable");
        let keys = pair.master.take_writer().expect("the terminal is writable");
        let (sender, output) = channel();
        std::thread::spawn(move || {
            let mut chunk = [0_u8; 4_096];
            while let Ok(count @ 1..) = reader.read(&mut chunk) {
                if sender.send(chunk.iter().take(count).copied().collect()).is_err() {
                    break;
                }
            }
        });
        Self {
            child,
            parser: vt100::Parser::new(24, 80, 0),
            raw_output: String::new(),
            master: pair.master,
            keys,
            output,
        }
    }

    pub fn press(&mut self, keys: &str) {
        self.keys
            .write_all(keys.as_bytes())
            .and_then(|()| self.keys.flush())
            .expect("the program reads its keys");
    }

    pub fn resize(&mut self, rows: u16, cols: u16) {
        self.parser.screen_mut().set_size(rows, cols);
        self.master
            .resize(PtySize { rows, cols, ..PtySize::default() })
            .expect("the terminal can be resized");
    }

    /// Reads output until none has arrived for 20 ms.
    pub fn read(&mut self) {
        self.read_until_silent(Duration::from_millis(20));
    }

    /// Reads output until the terminal is closed or no output has arrived for the duration of
    /// `silence`.
    fn read_until_silent(&mut self, silence: Duration) {
        let started = Instant::now();
        while let Ok(bytes) = self.output.recv_timeout(silence) {
            assert!(started.elapsed() < TIMEOUT, "the program never stops printing");
            self.parser.process(&bytes);
            self.raw_output += &String::from_utf8_lossy(&bytes);
        }
    }

    /// Reads output until `is_done` returns true, and returns the screen. A fixed delay would be
    /// too short on a busy machine.
    pub fn wait(
        &mut self,
        description: &str,
        mut is_done: impl FnMut(&mut Self) -> bool,
    ) -> String {
        let started = Instant::now();
        loop {
            self.read();
            let screen = self.parser.screen().contents();
            if is_done(self) {
                return screen;
            }
            assert!(started.elapsed() < TIMEOUT, "waited for {description}, saw:\n{screen}");
        }
    }

    pub fn wait_for(&mut self, description: &str, is_shown: impl Fn(&str) -> bool) -> String {
        self.wait(description, |terminal| is_shown(&terminal.parser.screen().contents()))
    }

    /// Waits until the process exits, and returns its exit status.
    pub fn wait_for_exit(&mut self) -> u32 {
        self.wait("the program to exit", |terminal| {
            terminal.child.try_wait().expect("the process has a status").is_some()
        });
        // On a busy machine, the last output can arrive well after the exit. The wait ends as soon
        // as the terminal is closed.
        self.read_until_silent(Duration::from_secs(5));
        self.child.wait().expect("the program has exited").exit_code()
    }

    pub fn is_restored(&self) -> bool {
        let screen = self.parser.screen();
        !screen.alternate_screen()
            && !screen.hide_cursor()
            && screen.mouse_protocol_mode() == vt100::MouseProtocolMode::None
    }
}
