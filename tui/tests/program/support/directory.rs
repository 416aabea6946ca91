//! Runs the program in a temporary working directory.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;

use crate::support::environment::program;
use crate::support::process::finish;

pub(crate) const TINY: &str = r#"name = "tiny"
duration = "1s"
profile = "fast"
cluster = { brokers = 1 }
topics = [{ name = "o" }]
producers = [{ id = "p1", topic = "o", config = { "enable.idempotence" = false }, send = [{ at = "0.5s", value = "1" }] }]
"#;

/// A scenario that fails, because it creates a duplicate and expects no violation of that check.
pub(crate) const FAILING: &str = r#"name = "twice"
duration = "6s"
profile = "fast"
randomness = "none"
cluster = { brokers = 1 }
topics = [{ name = "o" }]
producers = [{ id = "p1", topic = "o", config = { acks = "all", "enable.idempotence" = false }, send = [{ at = "1s", value = "1" }] }]
faults = [{ at = "0.5s", response = "Produce=drop" }]
expect = { holds = ["no-duplicates"] }
"#;

/// A temporary working directory, which is removed on drop.
pub(crate) struct Directory(pub(crate) TempDir);

impl Directory {
    pub(crate) fn empty() -> Self {
        Self(TempDir::new().expect("a temporary directory can be created"))
    }

    /// Creates a directory that contains `tiny.toml`.
    pub(crate) fn new() -> Self {
        let directory = Self::empty();
        directory.write("tiny.toml", TINY);
        directory
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.path(name), contents).expect("the directory is writable");
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("the file is text")
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = program(line.split(' '));
        command.current_dir(&self.0).env("NO_COLOR", "1");
        command
    }

    /// Runs a command line. Returns the exit status, and standard output followed by standard
    /// error.
    pub(crate) fn run(&self, line: &str) -> (i32, String) {
        self.run_with_input(line, "quit\n")
    }

    pub(crate) fn run_with_input(&self, line: &str, input: &str) -> (i32, String) {
        self.write("input", input);
        let input = fs::File::open(self.path("input")).expect("the file was written");
        let (status, printed) = finish(self.command(line).stdin(input));
        (status.expect("the program exits"), printed)
    }

    /// Checks that a command line is rejected with `message` before it prints anything else.
    pub(crate) fn rejects(&self, line: &str, message: &str) {
        let (status, printed) = self.run(line);
        let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            status == 2 && printed.starts_with("error: ") && printed.contains(message),
            "{line}: {printed}"
        );
    }

    /// Returns the exit status of a command line whose output goes to a pipe without a reader.
    pub(crate) fn status_with_closed_pipe(&self, line: &str) -> Option<i32> {
        let (reader, writer) = std::io::pipe().expect("a pipe can be created");
        drop(reader);
        self.write("input", "status\n");
        let input = fs::File::open(self.path("input")).expect("the file was written");
        let errors = writer.try_clone().expect("the pipe can be cloned");
        self.command(line)
            .stdin(input)
            .stdout(writer)
            .stderr(errors)
            .status()
            .expect("the program starts")
            .code()
    }
}
