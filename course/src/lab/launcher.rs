//! Builds a student's project, and creates the commands that run it.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the limits for a student's program use real time"
)]

use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use serde::Deserialize;
use tribunal_core::event::keys::one_line;
use tribunal_serve::instances::ProcessGroup;

use crate::learn::answer_files;
use crate::learn::project::MANIFEST;

const BUILD_TIME_MAX: Duration = Duration::from_secs(300);
/// The maximum output of a build or a test, in bytes.
const OUTPUT_MAX: u64 = 16 << 20;
const SHOWN_LINES: usize = 60;
const SHOWN_BYTES: u64 = 16 << 10;
const LINE_CHARACTERS_MAX: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Manifest {
    #[serde(default)]
    build: Vec<String>,
    run: Vec<String>,
}

pub(super) struct Launcher {
    /// The absolute path of the project.
    pub directory: PathBuf,
    /// The program and its arguments.
    pub run: Vec<String>,
}

impl Launcher {
    /// Reads the project's manifest and runs its build command. An error is a complete sentence.
    pub fn build(directory: &Path) -> Result<Self, String> {
        let file = directory.join(MANIFEST);
        let text = answer_files::read(&file)
            .map_err(|error| format!("The project needs a {MANIFEST}, but {error}."))?;
        let manifest: Manifest = toml::from_str(&text)
            .map_err(|error| format!("{MANIFEST} is invalid: {}.", error.message()))?;
        if manifest.run.is_empty() {
            return Err(format!(
                "Set `run` in {MANIFEST} to the command that starts your program."
            ));
        }
        let launcher = Self {
            directory: std::path::absolute(directory).map_err(|error| error.to_string())?,
            run: manifest.run,
        };
        if manifest.build.is_empty() {
            return Ok(launcher);
        }
        let name = manifest.build.join(" ");
        match finish(&mut launcher.command(&manifest.build), BUILD_TIME_MAX) {
            Ok((Some(status), _)) if status.success() => Ok(launcher),
            Ok((Some(_), output)) => Err(format!("The build command `{name}` failed:\n{output}")),
            Ok((None, _)) => Err(format!(
                "The build command `{name}` took more than 5 minutes or printed more than 16 MB."
            )),
            Err(error) => Err(format!("The build command `{name}` cannot be started: {error}.")),
        }
    }

    /// Returns a command that runs in the project's directory.
    pub fn command(&self, words: &[String]) -> Command {
        let program = words.first().map_or("", String::as_str);
        // Whether a relative path is resolved before or after the change of directory depends on
        // the platform.
        let mut command = Command::new(if program.contains('/') {
            self.directory.join(program)
        } else {
            program.into()
        });
        // Without a fixed hash seed, Python iterates over a set of strings in a different order in
        // each process.
        command.args(words.iter().skip(1)).current_dir(&self.directory).env("PYTHONHASHSEED", "0");
        command
    }
}

/// Runs a command, and returns its status and the end of its output. The status is `None` if the
/// command exceeded a limit.
pub(super) fn finish(
    command: &mut Command,
    time_max: Duration,
) -> io::Result<(Option<ExitStatus>, String)> {
    let (mut output, start) = (tempfile::tempfile()?, Instant::now());
    let mut group = ProcessGroup::start(
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?),
    )?;
    let status = loop {
        let status = group.exit_status();
        if status.is_some() || start.elapsed() > time_max || output.metadata()?.len() > OUTPUT_MAX {
            break status;
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    drop(group);
    let mut bytes = Vec::new();
    output.seek(SeekFrom::Start(output.metadata()?.len().saturating_sub(SHOWN_BYTES)))?;
    output.take(SHOWN_BYTES).read_to_end(&mut bytes)?;
    Ok((status, last_lines(&String::from_utf8_lossy(&bytes), SHOWN_LINES)))
}

/// Returns the last lines of a program's output. They are indented, so that a report does not wrap
/// them.
pub(super) fn last_lines(text: &str, count: usize) -> String {
    let lines: Vec<&str> = text.trim_end().lines().collect();
    let shown = lines.iter().skip(lines.len().saturating_sub(count));
    shown.map(|line| format!(" {}\n", shortened(line, LINE_CHARACTERS_MAX))).collect()
}

/// Returns at most `max` characters of a program's text, without control characters.
pub(super) fn shortened(text: &str, max: usize) -> String {
    let start: String = text.chars().take(max).collect();
    format!("{}{}", one_line(start.as_str()), if start.len() < text.len() { "…" } else { "" })
}
