//! Stores what a student does on the locally served site in the files of `tribunal learn`.
//!
//! The page sends only what has changed, and receives the whole state. Two tabs and a terminal
//! therefore never overwrite each other's work.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_console::files;

use crate::learn::Exercise;
use crate::learn::answer_files::{self, UnreadableFile};
use crate::learn::grade::first_seed;
use crate::learn::progress::{CourseProgress, FILE};
use crate::learn::submission::{is_full_name, is_name};
use crate::lesson_progress::Progress;
use crate::student::salt::change_salt;
use crate::student::{grade_file, record_pass};

const ANSWER_BYTES_MAX: usize = 64 << 10;
const QUESTIONS_MAX: usize = 1_000;
const DAMAGED_BYTES_MAX: u64 = 4 << 20;

/// A student's work, or a change of it.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Work {
    name: Option<String>,
    /// The current text of each answer file. In a change, `None` starts its exercises over.
    answers: BTreeMap<String, Option<String>>,
    /// The answer with which each exercise has passed.
    best: BTreeMap<String, String>,
    /// The name with which the answers in `best` have passed, if it is not `name`.
    #[serde(skip_serializing)]
    graded_for: Option<String>,
    /// The exercises in `best` that have passed before the student gave a name.
    unsalted: Vec<String>,
    hints: BTreeMap<String, usize>,
    /// The questions of the chapters, and the lessons.
    answered: Vec<String>,
    finished: Vec<String>,
    /// Whether a change is what a browser held before, so that it must replace nothing.
    is_import: bool,
    /// What the student must be told.
    notices: Vec<String>,
}

/// Applies a change, and returns the whole work. `exercises` returns the page's exercises for a name.
///
/// # Errors
///
/// Returns an error if a file cannot be written.
pub fn synchronize(
    directory: &Path,
    change: &Work,
    exercises: &dyn Fn(&str) -> Vec<Exercise>,
) -> io::Result<Work> {
    let mut notices = Vec::new();
    let mut progress = match CourseProgress::read(directory) {
        Err(UnreadableFile::NotText(_) | UnreadableFile::TooLarge(_)) => {
            notices.push(recover(directory, exercises)?);
            CourseProgress::read(directory)
        }
        result => result,
    }
    .map_err(io::Error::other)?;
    let name = change.name.as_deref().filter(|it| it.is_empty() || is_full_name(it));
    let is_new = progress == CourseProgress::default();
    if let Some(name) = name.filter(|it| *it != progress.salt().unwrap_or_default())
        && (is_new || !change.is_import)
    {
        let before = exercises(progress.salt().unwrap_or_default());
        change_salt(directory, &mut progress, name, (&before, &exercises(name)))?;
    }
    let all = exercises(progress.salt().unwrap_or_default());
    apply(directory, change, &all, &mut progress)?;
    progress.save(directory)?;
    let finished = finish_lessons(&change.finished).unwrap_or_else(|error| {
        notices.push(crate::lesson_progress::warning(&error));
        change.finished.clone()
    });
    let answer = |it: &Exercise| answer_files::read_answer(directory, it).ok();
    // An earlier release stored no passing answer, only the fact that the file had passed.
    let best = |it: &Exercise| {
        progress.best(it.id).or_else(|| answer(it).filter(|_| progress.is_passed(it.id)))
    };
    Ok(Work {
        name: progress.salt().map(str::to_owned),
        answers: all.iter().filter_map(|it| Some((it.file(), Some(answer(it)?)))).collect(),
        best: all.iter().filter_map(|it| Some((it.id.to_owned(), best(it)?))).collect(),
        unsalted: all
            .iter()
            .filter(|exercise| progress.is_unsalted(exercise.id))
            .map(|exercise| exercise.id.to_owned())
            .collect(),
        hints: all
            .iter()
            .map(|it| (it.id.to_owned(), progress.hints(it.id)))
            .filter(|it| it.1 > 0)
            .collect(),
        answered: progress.answered().map(str::to_owned).collect(),
        finished,
        notices,
        ..Work::default()
    })
}

/// Only the files of `exercises` can be written, whatever names a change has.
fn apply(
    directory: &Path,
    change: &Work,
    exercises: &[Exercise],
    progress: &mut CourseProgress,
) -> io::Result<()> {
    let name = change.graded_for.as_deref().or(change.name.as_deref());
    let is_own = name == Some(progress.salt().unwrap_or_default());
    for exercise in exercises {
        let (id, file) = (exercise.id, directory.join(exercise.file()));
        match change.answers.get(&exercise.file()) {
            _ if change.is_import && file.exists() => {}
            Some(Some(text)) if text.len() > ANSWER_BYTES_MAX => {
                return Err(io::Error::other(format!("{} is larger than 64 KiB", exercise.file())));
            }
            Some(Some(text)) => {
                std::fs::create_dir_all(directory)?;
                // The page has not seen a file that cannot be read.
                if answer_files::read(&file).is_err() {
                    answer_files::back_up(directory, exercise)?;
                }
                files::update(&file, text)?;
            }
            Some(None) => _ = answer_files::back_up(directory, exercise)?,
            None => {}
        }
        if let Some(text) = change.best.get(id).filter(|it| it.len() <= ANSWER_BYTES_MAX)
            && !(change.is_import && progress.is_passed(id))
        {
            let is_unsalted = name == Some("") || change.unsalted.iter().any(|other| other == id);
            if is_unsalted && progress.salt().is_some() {
                if !progress.is_passed(id) {
                    record_pass(progress, exercise, text);
                    progress.set_unsalted_best(id, text);
                }
            } else if is_own || passes(exercise, text, progress) {
                record_pass(progress, exercise, text);
            }
        }
        if let Some(seen) = change.hints.get(id).filter(|it| **it > progress.hints(id)) {
            progress.set_hints(id, *seen);
        }
    }
    let room = QUESTIONS_MAX.saturating_sub(progress.answered().count());
    let questions =
        change.answered.iter().filter(|it| it.split('/').take(3).all(is_name) && it.len() < 100);
    questions
        .filter(|it| it.split('/').count() == 2)
        .take(room)
        .for_each(|it| progress.set_answered(it));
    Ok(())
}

fn passes(exercise: &Exercise, text: &str, progress: &CourseProgress) -> bool {
    let report =
        grade_file(exercise, Path::new(&exercise.file()), text, first_seed(progress.salt()));
    report.is_ok_and(|it| it.is_passed())
}

fn finish_lessons(lessons: &[String]) -> io::Result<Vec<String>> {
    let mut progress = Progress::load()?;
    let is_new = |name: &&String| {
        !progress.finished.contains(*name)
            && crate::lessons::LESSONS.iter().any(|it| it.name == *name)
    };
    let new = Vec::from_iter(lessons.iter().filter(is_new).cloned());
    if !new.is_empty() {
        progress.finish(new.into_iter())?;
    }
    Ok(progress.finished.into_iter().collect())
}

/// Sets a damaged progress file aside. The new file has its intact lines, and the passes of the
/// answers in the directory. Returns the notice for the student.
fn recover(directory: &Path, exercises: &dyn Fn(&str) -> Vec<Exercise>) -> io::Result<String> {
    let file = directory.join(FILE);
    let mut bytes = Vec::new();
    io::Read::read_to_end(
        &mut io::Read::take(std::fs::File::open(&file)?, DAMAGED_BYTES_MAX),
        &mut bytes,
    )?;
    let mut copies = (1..10_000).map(|number| directory.join(format!("{FILE}.damaged-{number}")));
    let copy = copies.find(|it| !it.exists()).ok_or(io::ErrorKind::AlreadyExists)?;
    std::fs::rename(&file, &copy)?;
    let lines = bytes.split(|byte| *byte == b'\n').filter_map(|line| str::from_utf8(line).ok());
    let intact = lines.filter(|line| line.len() <= 2 * ANSWER_BYTES_MAX && !line.contains('\0'));
    let mut progress =
        CourseProgress::parse(&Vec::from_iter(intact.take(2 * QUESTIONS_MAX)).join("\n"));
    for exercise in exercises(progress.salt().unwrap_or_default()) {
        if let Ok(text) = answer_files::read_answer(directory, &exercise)
            && !progress.is_passed(exercise.id)
            && passes(&exercise, &text, &progress)
        {
            record_pass(&mut progress, &exercise, &text);
        }
    }
    progress.write(directory)?;
    Ok(format!(
        "The progress file was damaged. It was kept as {}, and your answers were graded again.",
        copy.display()
    ))
}
