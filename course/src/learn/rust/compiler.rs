//! Compiles a student's file directly with `rustc`. The file is first built as a module of a
//! `no_std` crate, and then the harness that calls it is built.
//!
//! Invariant: an answer is a single file of safe Rust without `std`. It therefore cannot access
//! clocks, threads, files or sockets, and its results are deterministic.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the compiler's timeout uses real time, which does not affect any run"
)]

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use serde_json::Value;
use tribunal_core::scenario::ScenarioError;

use super::forbidden_keywords::find_forbidden;
use super::source::library;
use crate::learn::answer::AnswerSource;
use crate::learn::exercise::{Exercise, RustTask};

const HARNESS: &str = include_str!("../../../exercises/rust/harness.rs");
/// The harness code that all property exercises share.
const PROPERTY: &str = include_str!("../../../exercises/rust/property.rs");

/// The time limit for compilation. A small file compiles in a second, or a few seconds on a busy
/// machine, but a pathological type or constant can keep the compiler running forever.
const TIME_MAX: Duration = Duration::from_secs(60);

/// The maximum number of bytes of compiler output to read. This limit is generous, because only the
/// first error is shown.
const MESSAGES_MAX: u64 = 1 << 20;

/// A compiled answer in a temporary directory, which is removed on drop.
pub(super) struct Program {
    directory: PathBuf,
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.directory);
    }
}

/// Returns whether `rustc` is available.
#[must_use]
pub fn is_available() -> bool {
    let version = Command::new("rustc")
        .arg("--version")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    version.is_ok_and(|status| status.success())
}

impl Program {
    /// Compiles the answer. Returns the first compiler error on failure, with a course-specific
    /// explanation if the answer uses a forbidden feature.
    pub(super) fn compile(
        exercise: &Exercise,
        task: &RustTask,
        source: AnswerSource<'_>,
    ) -> Result<Self, ScenarioError> {
        if let Some((span, message, help)) = find_forbidden(source.text) {
            return Err(source.error(&span, message, help));
        }
        let failed = |error: io::Error| {
            source.error(&(0..0), format!("cannot compile the answer: {error}"), "")
        };
        let program = Self::create_temp_dir().map_err(failed)?;
        let write =
            |name: &str, text: &str| fs::write(program.directory.join(name), text).map_err(failed);
        write(&exercise.file(), source.text)?;
        write(
            "kafka.rs",
            &format!("{}\n#[path = {:?}]\npub mod answer;\n", library(), exercise.file()),
        )?;
        write("harness.rs", HARNESS)?;
        let property = if task.source.is_none() { PROPERTY } else { "" };
        write("task.rs", &format!("{}{property}", task.harness))?;
        let crates = [
            &["--crate-type=rlib", "--crate-name=kafka", "kafka.rs"][..],
            &["--extern=kafka=libkafka.rlib", "-Cstrip=symbols", "harness.rs"],
        ];
        for arguments in crates {
            let messages = program.rustc(arguments).map_err(failed)?;
            if let Some(messages) = messages {
                return Err(to_scenario_error(exercise, task, source, &messages));
            }
        }
        Ok(program)
    }

    /// Creates a new temporary directory for this program's exclusive use.
    fn create_temp_dir() -> io::Result<Self> {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        loop {
            let number = NEXT.fetch_add(1, Ordering::Relaxed);
            let directory = std::env::temp_dir()
                .join(format!("tribunal-answer-{}-{number}", std::process::id()));
            // Never reuse an existing directory, because it may belong to another user.
            match fs::create_dir(&directory) {
                Ok(()) => return Ok(Self { directory }),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Runs the compiler, and returns its diagnostics if compilation fails.
    fn rustc(&self, arguments: &[&str]) -> io::Result<Option<String>> {
        // Write the diagnostics to a file, because a full pipe would deadlock both processes.
        let messages = self.directory.join("messages");
        let mut compiler = Command::new("rustc")
            .args(["--edition=2024", "--error-format=json", "--cap-lints=warn", "-Awarnings"])
            .args(["-Copt-level=0", "-Cdebug-assertions=on", "-Cdebuginfo=0"])
            .args(arguments)
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&messages)?)
            .spawn()?;
        let started = Instant::now();
        let status = loop {
            if let Some(status) = compiler.try_wait()? {
                break status;
            }
            if started.elapsed() > TIME_MAX {
                compiler.kill()?;
                compiler.wait()?;
                return Err(io::Error::other(format!(
                    "the compiler timed out after {} s",
                    TIME_MAX.as_secs()
                )));
            }
            std::thread::sleep(Duration::from_millis(5));
        };
        if status.success() {
            return Ok(None);
        }
        let mut text = Vec::new();
        File::open(&messages)?.take(MESSAGES_MAX).read_to_end(&mut text)?;
        Ok(Some(String::from_utf8_lossy(&text).into_owned()))
    }

    pub(super) fn executable(&self) -> PathBuf {
        self.directory.join(if cfg!(windows) { "harness.exe" } else { "harness" })
    }

    pub(super) fn path(&self) -> &Path {
        &self.directory
    }
}

/// Converts the first compiler error into an error with a location in the student's file.
fn to_scenario_error(
    exercise: &Exercise,
    task: &RustTask,
    source: AnswerSource<'_>,
    messages: &str,
) -> ScenarioError {
    let errors = messages.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let errors: Vec<Value> =
        errors.filter(|message| text_of(message, "level") == "error").collect();
    let in_file =
        |error: &&Value| spans(error).any(|span| text_of(span, "file_name") == exercise.file());
    let Some(error) = errors.iter().find(in_file) else {
        // The error is in the test harness, which expects the function to keep the signature from
        // the starter file.
        let is_about_call =
            errors.iter().any(|error| text_of(&error["code"], "code").starts_with('E'));
        let message = errors.first().map_or(messages.trim(), |error| text_of(error, "message"));
        return if is_about_call {
            let help =
                format!("use the signature from the starter file: {}", task.signature(exercise));
            source.error(
                &(0..0),
                format!(
                    "your file must define `{}` with its original parameters and return type",
                    task.function
                ),
                help,
            )
        } else {
            source.error(
                &(0..0),
                format!("cannot compile the answer: {message}"),
                "the Rust exercises require `rustc` and a linker",
            )
        };
    };
    let in_file = |span: &&Value| text_of(span, "file_name") == exercise.file();
    let primary = spans(error)
        .filter(in_file)
        .max_by_key(|span| span["is_primary"].as_bool())
        .unwrap_or(&Value::Null);
    let at =
        |key: &str| primary[key].as_u64().and_then(|byte| usize::try_from(byte).ok()).unwrap_or(0);
    let label = text_of(primary, "label");
    let help =
        error["children"].as_array().into_iter().flatten().map(|child| text_of(child, "message"));
    let mut help: Vec<&str> =
        std::iter::once(label).chain(help).filter(|help| !help.is_empty()).take(3).collect();
    let message = text_of(error, "message");
    if message.contains("`std`") || label.contains("`std`") {
        help = vec![NO_STD];
    }
    source.error(
        &(at("byte_start")..at("byte_end")),
        format!("compilation failed: {message}"),
        help.join("\n"),
    )
}

pub(super) const NO_STD: &str = "an answer must be deterministic, so it cannot use `std`, clocks, \
                                 threads or files. Import collections from `kafka` and everything \
                                 else from `core`";

fn spans(message: &Value) -> impl Iterator<Item = &Value> {
    message["spans"].as_array().into_iter().flatten()
}

fn text_of<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}
