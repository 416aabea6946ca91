//! The file that records the finished lessons and where to continue.
//!
//! ```text
//! finished 00-tour
//! continue 01-one-log 412
//! ```
//!
//! Invariant: a file that cannot be read completely is never replaced.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::learn::answer_files::{self, UnreadableFile};
use tribunal_console::{files, output};
use tribunal_core::ids::Step;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub finished: BTreeSet<String>,
    /// The latest lesson, and the step at which the user left it. A lesson that was left at its end
    /// has no step.
    pub latest: Option<(String, Option<Step>)>,
}

#[allow(clippy::disallowed_methods, reason = "the environment selects the user's directory")]
fn path() -> io::Result<PathBuf> {
    let variable =
        |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let default = if cfg!(windows) {
        variable("LOCALAPPDATA")
    } else {
        variable("HOME").map(|home| home.join(".local/state"))
    };
    let directory =
        variable("XDG_STATE_HOME").filter(|directory| directory.is_absolute()).or(default);
    let path = variable("TRIBUNAL_PROGRESS")
        .or(directory.map(|directory| directory.join("tribunal").join("progress.txt")));
    path.ok_or_else(|| io::Error::other("there is no home directory"))
}

/// Describes an error of [`Progress::load`] or [`Progress::record`] for the user.
pub fn warning(error: &io::Error) -> String {
    output::shown(&format!(
        "Progress is not saved: {error}. Repair or remove the file, or set TRIBUNAL_PROGRESS to \
         another file."
    ))
    .into_owned()
}

impl Progress {
    pub fn load() -> io::Result<Self> {
        let path = path()?;
        let text = match answer_files::read(&path) {
            Ok(text) => text,
            Err(UnreadableFile::Missing(_)) => String::new(),
            Err(error) => return Err(io::Error::other(error.to_string())),
        };
        let mut progress = Self::default();
        for (index, line) in answer_files::lines(&text).enumerate() {
            let invalid =
                || io::Error::other(format!("line {} of {} is invalid", index + 1, path.display()));
            match *line.split_whitespace().collect::<Vec<_>>() {
                [] => {}
                ["finished", lesson] => _ = progress.finished.insert(lesson.to_owned()),
                ["continue", lesson, "end"] => progress.latest = Some((lesson.to_owned(), None)),
                ["continue", lesson, step] => {
                    progress.latest =
                        Some((lesson.to_owned(), Some(Step(step.parse().map_err(|_| invalid())?))));
                }
                _ => return Err(invalid()),
            }
        }
        Ok(progress)
    }

    /// Records that the user is at a step of a lesson, or at its end. After an error, only this
    /// process knows the new progress.
    pub fn record(&mut self, lesson: &str, step: Option<Step>) -> io::Result<()> {
        self.finished.extend(step.is_none().then(|| lesson.to_owned()));
        self.latest = Some((lesson.to_owned(), step));
        // The user may have finished lessons in another terminal in the meantime.
        self.finished.extend(Self::load()?.finished);
        self.save()
    }

    /// Marks lessons as finished, and keeps the place at which to continue.
    pub fn finish(&mut self, lessons: impl Iterator<Item = String>) -> io::Result<()> {
        self.finished.extend(lessons);
        self.save()
    }

    fn save(&self) -> io::Result<()> {
        let mut lines: Vec<String> =
            self.finished.iter().map(|lesson| format!("finished {lesson}\n")).collect();
        lines.extend(self.latest.iter().map(|(lesson, step)| {
            format!(
                "continue {lesson} {}\n",
                step.map_or_else(|| "end".to_owned(), |step| step.0.to_string())
            )
        }));
        let path = path()?;
        write(&path, &lines.concat())
            .map_err(|error| io::Error::other(format!("cannot write {}: {error}", path.display())))
    }
}

fn write(path: &Path, text: &str) -> io::Result<()> {
    // Renaming a new file over the old one would ignore the old file's permissions.
    if fs::metadata(path).is_ok_and(|file| file.permissions().readonly()) {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    files::update(path, text)
}
