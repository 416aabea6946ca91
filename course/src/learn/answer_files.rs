//! Reads, creates and backs up the answer files in the student's directory.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;
use tribunal_console::files;
use tribunal_files::create_new;
use tribunal_files::read_text;

use super::exercise::Exercise;
use super::project::Project;
use super::{rust, shop, text};

/// The maximum size of an answer file. Answers are short, so a larger file is almost certainly the
/// wrong file.
const BYTES_MAX: u64 = 1 << 20;

/// The reason why a student's file cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum UnreadableFile {
    #[error("{0} does not exist")]
    Missing(String),
    #[error("{0} is a directory or a device, not a regular file")]
    NotAFile(String),
    #[error("{0} is larger than 1 MB, which is too large for an answer")]
    TooLarge(String),
    #[error("{0} is not valid UTF-8 text")]
    NotText(String),
    #[error("cannot read {0}: {1}")]
    Other(String, String),
}

pub fn read(path: &Path) -> Result<String, UnreadableFile> {
    let name = || path.display().to_string();
    let other = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => UnreadableFile::Missing(name()),
        _ => UnreadableFile::Other(name(), error.to_string()),
    };
    // Check the file type before opening the file, because opening a named pipe blocks until
    // another process writes to it.
    if !fs::metadata(path).map_err(other)?.is_file() {
        return Err(UnreadableFile::NotAFile(name()));
    }
    read_text(File::open(path).map_err(other)?, BYTES_MAX).map_err(|error| match error.kind() {
        io::ErrorKind::FileTooLarge => UnreadableFile::TooLarge(name()),
        io::ErrorKind::InvalidData => UnreadableFile::NotText(name()),
        _ => other(error),
    })
}

/// Reads the answer to an exercise from the student's directory. The answer to a lab contains all
/// files of its project.
pub fn read_answer(directory: &Path, exercise: &Exercise) -> Result<String, UnreadableFile> {
    let path = directory.join(exercise.file());
    if exercise.is_lab() { Project::read(&path).map(|project| project.text()) } else { read(&path) }
}

/// Writes the starter project of a lab unless its directory exists. Returns whether anything was
/// written.
pub(crate) fn write_project(
    directory: &Path,
    exercise: &Exercise,
    language: Option<&str>,
) -> io::Result<bool> {
    let Some(lab) = &exercise.lab else { return Ok(false) };
    let (starter, path) = (
        lab.starter(exercise, language).map_err(io::Error::other)?,
        directory.join(exercise.file()),
    );
    if fs::symlink_metadata(&path).is_ok() {
        Ok(false)
    } else {
        // A project that lacks a file would count as the student's own from then on.
        starter.write(&path).inspect_err(|_| _ = fs::remove_dir_all(&path)).map(|()| true)
    }
}

/// Returns the lines of a file that was edited on any system.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

/// Writes an exercise's starter file if the file does not exist. If the shop file already exists,
/// any missing sections are appended to it. Returns whether anything was written.
pub fn write_starter(directory: &Path, exercise: &Exercise) -> io::Result<bool> {
    if !directory.as_os_str().is_empty() {
        fs::create_dir_all(directory)?;
    }
    if exercise.is_lab() {
        return write_project(directory, exercise, None);
    }
    if exercise.rust.is_some() {
        rust::add_to_project(directory, exercise)?;
    }
    if let Some((path, scenario)) = scenario_copy(&directory.join(exercise.file()), exercise)
        && fs::symlink_metadata(&path).is_err()
    {
        fs::create_dir_all(path.parent().unwrap_or(directory))?;
        create_new(&path, scenario)?;
    }
    match create_new(&directory.join(exercise.file()), text::starter(exercise)) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let file = directory.join(exercise.file());
            // Leave an unreadable file unchanged. The read error is reported when the answer is
            // graded.
            let extended = exercise
                .shop
                .as_ref()
                .and_then(|stage| shop::append_missing_sections(&read(&file).ok()?, stage));
            extended.map_or(Ok(false), |text| files::update(&file, &text).map(|()| true))
        }
        Err(error) => Err(error),
    }
}

/// Returns the path and the text of the student's copy of an exercise's scenario. Returns `None` if
/// `tribunal watch` needs no copy, or if the task does not show the scenario.
pub(crate) fn scenario_copy<'a>(
    answer_file: &Path,
    exercise: &'a Exercise,
) -> Option<(PathBuf, &'a str)> {
    let is_hidden = exercise.is_lab() || exercise.is_on_call();
    if is_hidden || exercise.pack.path_on_disk(&exercise.story).is_some() {
        return None;
    }
    Some((answer_file.parent()?.join(&exercise.story), exercise.pack.file(&exercise.story)?))
}

/// Renames the student's file to a backup with the first unused number, such as
/// `06-durable.toml.1`. Returns the backup's path, or `None` if the file does not exist.
pub fn back_up(directory: &Path, exercise: &Exercise) -> io::Result<Option<PathBuf>> {
    let file = directory.join(exercise.file());
    if fs::symlink_metadata(&file).is_err() {
        return Ok(None);
    }
    for number in 1..10_000_u32 {
        let backup = directory.join(format!("{}.{number}", exercise.file()));
        // Renaming a directory fails instead of replacing a file or a directory that has contents.
        if file.is_dir() && fs::symlink_metadata(&backup).is_err() {
            return fs::rename(&file, &backup).map(|()| Some(backup));
        }
        // Reserve the backup name first, so that a concurrently created file is not overwritten.
        match File::create_new(&backup) {
            Ok(_) => {
                let renamed = fs::rename(&file, &backup);
                return match renamed {
                    Ok(()) => Ok(Some(backup)),
                    Err(error) => fs::remove_file(&backup).and(Err(error)),
                };
            }
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::from(io::ErrorKind::AlreadyExists))
}
