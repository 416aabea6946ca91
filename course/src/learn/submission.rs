//! A receipt is a single file that contains all of a student's answers, for submission to a
//! teacher. Receipts contain no grades, because the teacher regrades the answers.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_core::trace::PROGRAM;

use super::answer_files;
use super::exercise::Exercise;
use super::pack::Pack;
use super::progress::CourseProgress;

/// The file name suffix of a submission file.
pub const SUFFIX: &str = ".receipt.toml";

/// A submission file stores both the program version and the version of the pack, because the
/// program version alone does not identify the course.
const COURSE_VERSION_PREFIX: &str = "+course.";

/// The key of the entry in [`Submission::answers`] that lists the exercises which passed before the
/// student chose a salt. Earlier releases would reject a new field, and no exercise ID has spaces.
/// `web/site/page/grades.js` writes this entry too.
pub(crate) const UNSALTED_KEY: &str = "passed without a name";

const NAME_CHARS_MAX: usize = 100;
/// A file name has at most 255 bytes, including its suffix.
const NAME_BYTES_MAX: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Submission {
    /// The version of the program that wrote the submission file.
    pub version: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub salt: Option<String>,
    /// The text of each answer, keyed by exercise ID or by the name of a lab's directory. The
    /// key `passed without a name` lists the exercises that passed before the salt was chosen.
    pub answers: BTreeMap<String, String>,
}

/// Returns whether `name` is a valid student name, which must be safe to use in a file name.
#[must_use]
pub fn is_name(name: &str) -> bool {
    !name.is_empty() && is_short(name) && !name.starts_with('.') && name.chars().all(is_name_char)
}

fn is_short(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && name.chars().count() <= NAME_CHARS_MAX
}

/// Many scripts need more than letters, such as combining marks, joiners and middle dots. Outside
/// ASCII, a name therefore excludes only the characters that hide or reorder text.
fn is_name_char(ch: char) -> bool {
    match ch {
        '-' | '_' | '.' => true,
        '\0'..='\x7f' => ch.is_ascii_alphanumeric(),
        '\u{ad}'
        | '\u{61c}'
        | '\u{200b}'
        | '\u{200e}'
        | '\u{200f}'
        | '\u{feff}'
        | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}' => false,
        _ => !ch.is_control() && !ch.is_whitespace(),
    }
}

/// Returns whether `name` can be a student's name. Unlike in [`is_name`], it can have several words.
#[must_use]
pub fn is_full_name(name: &str) -> bool {
    is_short(name) && name.split([' ', '\u{3000}', '\'', '’']).all(is_name)
}

fn answer_key(exercise: &Exercise) -> String {
    if exercise.is_lab() { exercise.file() } else { exercise.id.to_owned() }
}

impl Submission {
    /// Creates a [`Submission`] that contains these answers and the current version.
    #[must_use]
    pub fn new(salt: Option<String>, answers: BTreeMap<String, String>) -> Self {
        Self { version: String::new(), salt, answers }.for_pack(&Pack::built_in())
    }

    /// Returns the submission with the version of `pack`.
    #[must_use]
    pub fn for_pack(self, pack: &Pack) -> Self {
        Self { version: format!("{PROGRAM}{COURSE_VERSION_PREFIX}{}", pack.version()), ..self }
    }

    /// Returns the answer to an exercise. All stages of a lab share one answer.
    #[must_use]
    pub fn answer(&self, exercise: &Exercise) -> Option<&str> {
        self.answers.get(&answer_key(exercise)).map(String::as_str)
    }

    /// Returns the keys of the answers.
    pub(crate) fn answer_keys(&self) -> impl Iterator<Item = &String> {
        self.answers.keys().filter(|key| *key != UNSALTED_KEY)
    }

    /// Returns whether the student claims to have answered an exercise's task without a salt.
    pub(crate) fn is_unsalted(&self, id: &str) -> bool {
        let listed = self.answers.get(UNSALTED_KEY).map_or("", String::as_str);
        self.salt.is_none() || listed.split_whitespace().any(|other| other == id)
    }

    /// Creates a [`Submission`] from the answers that have passed, and else from the readable
    /// answers in a directory.
    #[must_use]
    pub fn from_directory(
        directory: &Path,
        exercises: &[Exercise],
        progress: &CourseProgress,
    ) -> Self {
        let answer = |exercise: &Exercise| {
            let best = progress.best(exercise.id);
            let text = best.or_else(|| answer_files::read_answer(directory, exercise).ok())?;
            Some((answer_key(exercise), text))
        };
        // All exercises of the shop project share one file, so the file's existence does not show
        // which exercises the student has started.
        let is_answered =
            |exercise: &&Exercise| exercise.shop.is_none() || progress.is_passed(exercise.id);
        let mut answers: BTreeMap<_, _> =
            exercises.iter().filter(is_answered).filter_map(answer).collect();
        let ids = exercises.iter().map(|exercise| exercise.id);
        let unsalted = Vec::from_iter(ids.filter(|id| progress.is_unsalted(id)));
        if !unsalted.is_empty() {
            answers.insert(UNSALTED_KEY.to_owned(), unsalted.join(" "));
        }
        Self::new(progress.salt().map(str::to_owned), answers)
    }

    /// Returns the course version that the answers belong to. Submission files from the first
    /// version of the course do not store a course version, so the default is 1.
    #[must_use]
    pub fn course(&self) -> u32 {
        self.version
            .split_once(COURSE_VERSION_PREFIX)
            .and_then(|(_, course)| course.parse().ok())
            .unwrap_or(1)
    }

    /// Returns the contents of the submission file.
    #[must_use]
    pub fn text(&self) -> String {
        let values = toml::to_string(self).expect("a map of strings should always serialize");
        format!(
            "# Answers for `tribunal learn`. To grade them, run: tribunal learn grade DIRECTORY\n\
             {values}"
        )
    }

    /// Reads a submission file. Returns an error message if the file is invalid.
    pub fn read(path: &Path) -> Result<Self, String> {
        let text = answer_files::read(path).map_err(|error| error.to_string())?;
        toml::from_str(&text)
            .map_err(|error| format!("{} is not a receipt: {}", path.display(), error.message()))
    }
}

/// The submission files found in a directory. The search accepts the names and layouts that
/// browsers, email clients and learning management systems produce. Examples are
/// `ben.receipt (1).toml`, `carla.receipt.toml.txt` and one directory per student.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Submissions {
    /// The student name and path of each submission file, sorted by name.
    pub found: Vec<(String, PathBuf)>,
    /// The files that are not student submissions.
    pub left_out: Vec<PathBuf>,
}

/// The maximum directory depth to search. Learning management systems create one or two levels of
/// subdirectories.
const DEPTH_MAX: usize = 4;
/// The maximum number of files to examine. No class submits this many files.
const FILES_MAX: usize = 10_000;

impl Submissions {
    /// Finds the submission files in a directory, or accepts one file. Returns an error if the
    /// directory cannot be read or contains more than 10,000 files.
    pub fn find(directory: &Path) -> io::Result<Self> {
        let (mut submissions, mut count) = (Self::default(), 0);
        if directory.is_file() {
            submissions.found.push((String::new(), directory.to_owned()));
        } else {
            submissions.scan(directory, 0, &mut count)?;
        }
        let name_for = |path: &Path| student_name(path).unwrap_or_default();
        let mut names: BTreeMap<String, usize> = BTreeMap::new();
        submissions
            .found
            .iter()
            .for_each(|(_, path)| *names.entry(name_for(path)).or_default() += 1);
        for (name, path) in &mut submissions.found {
            *name = name_for(path);
            // If each student has a separate directory, the submission files may all have the same
            // name.
            if names.get(name).is_some_and(|count| *count > 1) {
                let relative = path.strip_prefix(directory).unwrap_or(path).with_extension("");
                *name = relative.to_string_lossy().into_owned();
            }
        }
        submissions.found.sort();
        submissions.left_out.sort();
        Ok(submissions)
    }

    fn scan(&mut self, directory: &Path, depth: usize, count: &mut usize) -> io::Result<()> {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if entry.file_name().to_string_lossy().starts_with('.') {
                continue;
            }
            // Do not follow symbolic links to directories, because they can form a cycle.
            if kind.is_dir() {
                if depth < DEPTH_MAX {
                    self.scan(&path, depth + 1, count)?;
                }
                continue;
            }
            *count += 1;
            if *count > FILES_MAX {
                return Err(io::Error::other(format!(
                    "the directory contains more than {FILES_MAX} files"
                )));
            }
            let has_name = path
                .file_name()
                .is_some_and(|name| name.to_string_lossy().to_lowercase().contains(".receipt"));
            if has_name || Submission::read(&path).is_ok() {
                self.found.push((String::new(), path));
            } else {
                self.left_out.push(path);
            }
        }
        Ok(())
    }
}

/// Extracts the student's name from the name of a submission file, preserving case. For example,
/// `Ben.receipt (1).toml` gives `Ben`.
fn student_name(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_string_lossy().into_owned();
    let end = name.to_ascii_lowercase().find(".receipt").or_else(|| name.find('.'));
    name.get(..end.unwrap_or(name.len())).map(str::to_owned)
}

/// Escapes a CSV field, and prevents spreadsheets from interpreting text that starts with `=` as a
/// formula.
#[must_use]
pub fn csv_field(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@', '\t', '\r']) { "'" } else { "" };
    if guard.is_empty() && !text.contains(['"', ',', '\n', '\r']) {
        return text.to_owned();
    }
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}
