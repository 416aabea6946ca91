//! The command, the environment and the directories of an application that Tribunal starts.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "an application runs outside the simulation"
)]

use std::ffi::OsString;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

use super::process_group::{ProcessGroup, describe_exit};

const VERIFICATION_TIME_MAX: Duration = Duration::from_secs(60);
const VERIFICATION_OUTPUT_MAX: u64 = 16 << 20;

/// The variable that holds the secret for the control API's `run`.
pub(crate) const RUN_TOKEN_VARIABLE: &str = "TRIBUNAL_RUN_TOKEN";

/// An application whose instances Tribunal starts and signals.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ApplicationOptions {
    /// The prefix of the instances' names, such as `app` for `app1` and `app2`.
    pub name: String,
    /// The program and its arguments.
    pub command: Vec<String>,
    pub variables: Vec<(String, OsString)>,
    /// The working directory. The default is Tribunal's own.
    pub directory: Option<PathBuf>,
    /// Whether an instance that exits with an error is started again instead of failing the test.
    pub restarts_on_failure: bool,
    /// Whether an instance whose error fails the test is started again too, so that the test shows
    /// the outcome of the records.
    pub continues_after_failure: bool,
    /// Whether the files that the application creates in its working directory and its temporary
    /// directory are private to the run.
    pub has_private_files: bool,
    /// Whether the output is also printed to standard error.
    pub prints_output: bool,
    /// Whether an error after SIGTERM is accepted.
    pub(crate) accepts_any_stop: bool,
    /// The number of instances that are skipped when the application starts.
    pub(crate) first_instance: usize,
    /// The command that resets the application's state before it starts, or an empty list.
    pub(crate) preparation: Vec<String>,
    /// The command that examines the application's state, or an empty list.
    pub(crate) verification: Vec<String>,
}

/// An application and its files, which are removed when this value is dropped.
#[derive(Debug)]
pub(super) struct Application {
    pub options: ApplicationOptions,
    root: TempDir,
}

impl Application {
    pub fn new(options: ApplicationOptions) -> io::Result<Self> {
        let application =
            Self { options, root: tempfile::Builder::new().prefix("tribunal-").tempdir()? };
        std::fs::create_dir(application.file("state"))?;
        application.prepare()?;
        if application.has_private_working_directory() {
            link_entries(&std::env::current_dir()?, &application.file("work"))?;
        }
        Ok(application)
    }

    /// Resets the state, and makes sure that it does not already satisfy the verification.
    fn prepare(&self) -> io::Result<()> {
        let ApplicationOptions { preparation, verification, .. } = &self.options;
        if let Some(problem) = self.run_command(preparation) {
            return Err(io::Error::other(format!("the --before command {problem}")));
        }
        if verification.is_empty() {
            return Ok(());
        }
        let files = || -> io::Result<Vec<PathBuf>> {
            std::fs::read_dir(self.file("state"))?.map(|entry| Ok(entry?.path())).collect()
        };
        let prepared = files()?;
        if self.run_command(verification).is_none() {
            return Err(io::Error::other(
                "the --verify command succeeds before the application has run, so it proves \
                 nothing; make it fail if results are missing, and reset the state with --before",
            ));
        }
        // Opening a SQLite database creates its file.
        let mut created = files()?.into_iter().filter(|file| !prepared.contains(file));
        created.try_for_each(|file| {
            std::fs::remove_file(&file).or_else(|_| std::fs::remove_dir_all(file))
        })
    }

    /// Returns the path of a file in the application's temporary directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn has_private_working_directory(&self) -> bool {
        self.options.has_private_files && cfg!(unix)
    }

    /// Returns the command that starts an instance.
    pub fn command(&self, instance: &str, bootstrap: &str) -> io::Result<Command> {
        let mut words = self.options.command.iter().map(|word| self.resolve(word));
        let mut command =
            Command::new(words.next().ok_or_else(|| io::Error::other("the command is empty"))?);
        command.args(words).stdin(Stdio::null()).env_remove(RUN_TOKEN_VARIABLE);
        // Python would buffer its output in a file, and lose the buffer when the instance is
        // killed.
        command
            .env("PYTHONUNBUFFERED", "1")
            .envs(self.options.variables.iter().map(|(name, value)| (name, value)));
        command.env("KAFKA_BOOTSTRAP_SERVERS", bootstrap).env("BOOTSTRAP_SERVERS", bootstrap);
        command.env("TRIBUNAL_INSTANCE", instance).env("TRIBUNAL_STATE_DIR", self.file("state"));
        if let Some(directory) = &self.options.directory {
            command.current_dir(directory);
        }
        if self.has_private_working_directory() {
            let (work, temporary) = (self.file("work"), self.file(&format!("{instance}.tmp")));
            std::fs::create_dir_all(&temporary)?;
            command.current_dir(&work).env("PWD", work).env("TMPDIR", &temporary);
            // Kafka Streams keeps its state in this directory and locks it.
            prepend_variable(
                &mut command,
                "JAVA_TOOL_OPTIONS",
                &format!("\"-Djava.io.tmpdir={}\"", temporary.display()),
            );
        }
        Ok(command)
    }

    /// Runs a command on the application's state, in real time. If it fails, returns a clause that
    /// ends with its last line of output.
    pub fn run_command(&self, words: &[String]) -> Option<String> {
        words.first()?;
        self.execute(words).unwrap_or_else(|error| Some(format!("cannot be started: {error}")))
    }

    fn execute(&self, words: &[String]) -> io::Result<Option<String>> {
        let (mut output, start) = (tempfile::tempfile()?, Instant::now());
        let mut command = Command::new(words.first().map_or("", String::as_str));
        command.args(words.iter().skip(1)).env("TRIBUNAL_STATE_DIR", self.file("state"));
        let mut group = ProcessGroup::start(
            command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?),
        )?;
        let status = loop {
            match group.exit_status() {
                Some(status) if status.success() => return Ok(None),
                Some(status) => break status,
                None if start.elapsed() > VERIFICATION_TIME_MAX
                    || output.metadata()?.len() > VERIFICATION_OUTPUT_MAX =>
                {
                    return Ok(Some("took more than 60 s or printed more than 16 MB".to_owned()));
                }
                None => std::thread::sleep(Duration::from_millis(2)),
            }
        };
        drop(group);
        let mut bytes = Vec::new();
        output.seek(SeekFrom::Start(output.metadata()?.len().saturating_sub(500)))?;
        output.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let last_line = text
            .trim_end()
            .lines()
            .next_back()
            .map(|line| format!(": {}", tribunal_core::event::keys::one_line(line)));
        Ok(Some(format!("{}{}", describe_exit(status).0, last_line.unwrap_or_default())))
    }

    /// Makes a path absolute if it leads out of the private working directory.
    fn resolve(&self, word: &str) -> OsString {
        let is_outside = self.has_private_working_directory()
            && word.starts_with("../")
            && Path::new(word).exists();
        std::path::absolute(word)
            .ok()
            .filter(|_| is_outside)
            .map_or_else(|| word.into(), PathBuf::into_os_string)
    }
}

/// Puts `value` and a space before the value that a command would otherwise get for a variable.
pub(crate) fn prepend_variable(command: &mut Command, name: &str, value: &str) {
    let own = command
        .get_envs()
        .find(|(key, _)| *key == name)
        .and_then(|(_, value)| value.map(ToOwned::to_owned));
    let mut combined = OsString::from(value);
    if let Some(rest) = own.or_else(|| std::env::var_os(name)) {
        combined.extend([" ".into(), rest]);
    }
    command.env(name, combined);
}

/// Creates the directory `copy` with a symbolic link to each entry of `original`.
fn link_entries(original: &Path, copy: &Path) -> io::Result<()> {
    std::fs::create_dir(copy)?;
    #[cfg(unix)]
    for entry in std::fs::read_dir(original)? {
        let entry = entry?;
        std::os::unix::fs::symlink(entry.path(), copy.join(entry.file_name()))?;
    }
    #[cfg(not(unix))]
    let _ = original;
    Ok(())
}
