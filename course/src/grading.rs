//! `tribunal learn receipt` writes a student's answers to a submission file, which is called a
//! receipt. A teacher runs `tribunal learn grade` to grade the submission files.
//!
//! Invariant: the version that a receipt states never affects a grade, because a student can edit
//! it.

pub(crate) mod marks;
pub(crate) mod names;
mod table;

use std::cell::LazyCell;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_core::sorted::{SortedMap, StableSort};
use tribunal_core::trial::explore::{Plan, explore};

use crate::learn::submission::{SUFFIX, Submission, Submissions, is_full_name};
use crate::learn::{Exercise, Pack, answer_files, rust};
use marks::{Grader, Mark, Status};
use names::is_same_student;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum GradeFormat {
    #[default]
    Text,
    Csv,
    /// One JSON object per student, on one line.
    Json,
}

/// The teacher's choices for grading a class.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct GradingOptions {
    /// The pack to grade. The default is the built-in course.
    pub pack: Option<Pack>,
    pub assignment: Option<String>,
    /// The oldest version of the pack whose tasks count. The default is the current version.
    pub course_version: Option<u32>,
    /// Whether the students' lab programs may be built and run.
    pub runs_programs: bool,
    /// Whether the name of a receipt's file replaces a salt that does not match that name.
    pub uses_name_as_salt: bool,
    pub format: GradeFormat,
}

/// A student's submitted answers and their marks.
struct Student {
    name: String,
    /// The salt with which the answers were graded.
    salt: Option<String>,
    submission: Submission,
    marks: Vec<(Exercise, Mark)>,
    /// The exercises that passed only with the numbers of a student without a salt.
    unsalted: Vec<&'static str>,
    /// The exercises that would pass if the salt in the receipt had been accepted.
    forfeited: Vec<&'static str>,
}

impl GradingOptions {
    /// Grades every submission file in a directory and prints one line per student. The exit status
    /// is 1 if a submission file or an answer cannot be read or cannot be graded.
    pub fn grade(&self, directory: &Path) -> Result<ExitVerdict, Problem> {
        let pack = self.pack.clone().unwrap_or_else(Pack::built_in);
        let version = self.course_version.unwrap_or(pack.version());
        if !(1..=pack.version()).contains(&version) {
            return Err(Problem::new(format!(
                "there is no course version {version}; the current version is {}",
                pack.version()
            )));
        }
        let columns = self.exercises(&pack, None)?;
        let files = find_receipts(directory)?;
        let shared_salts = shared_salts(&files);
        if self.format == GradeFormat::Csv {
            output::line(&table::csv_header(&columns))?;
        }
        let grader = Grader::new(pack.clone(), version, rust::is_available(), self.runs_programs);
        // Grading a class takes thousands of runs, so students are graded in parallel. The results
        // are printed in name order.
        let grade_one = |index| {
            let file = usize::try_from(index).ok().and_then(|index| files.get(index));
            file.map(|(name, file)| self.grade_student(name, file, &shared_salts, &grader))
        };
        let (mut buffered, mut next, mut printed, mut is_complete) =
            (SortedMap::new(), 0, Ok(()), true);
        explore(&Plan::from_seeds(0..files.len() as u64), grade_one, |index, student| {
            buffered.extend(student.map(|student| (index, student)));
            while let Some(student) = buffered.remove(&next).filter(|_| printed.is_ok()) {
                next += 1;
                is_complete &= student.as_ref().is_ok_and(Student::is_fully_graded);
                match student {
                    Ok(student) => printed = table::print(&student, self.format, &pack, version),
                    Err(error) => output::note(&error),
                }
            }
            if printed.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        printed.map(|()| if is_complete { ExitVerdict::Met } else { ExitVerdict::NotMet })
    }

    /// Returns the exercises to grade, in the order of the table's columns.
    fn exercises(&self, pack: &Pack, salt: Option<&str>) -> Result<Vec<Exercise>, Problem> {
        let mut exercises = pack.exercises(salt)?;
        if let Some(name) = &self.assignment {
            let names: Vec<&str> =
                pack.assignments().iter().map(|assignment| assignment.name.as_str()).collect();
            let help = if names.is_empty() {
                "the pack has no assignments".to_owned()
            } else {
                format!("use {}", names.join(", "))
            };
            let assignment = pack.assignments().iter().find(|assignment| assignment.name == *name);
            let unknown = || {
                Problem::with_help(
                    format!("unknown assignment `{}`", output::shown(name)),
                    output::shown(&help),
                )
            };
            let ids = &assignment.ok_or_else(unknown)?.exercises;
            exercises.retain(|exercise| ids.iter().any(|id| id == exercise.id));
        }
        // The exercises of the shop project follow the others, and newer exercises come last, so
        // that all columns keep their positions in teachers' existing spreadsheets.
        // The first built-in assignment only selects from the others, which are older.
        let course = Pack::built_in();
        let older = || course.assignments().iter().skip(1).flat_map(|it| &it.exercises);
        let position = |id| older().position(|it| it == id).filter(|_| pack.is_same(&course));
        exercises.stable_sort_by_key(|it| (it.since, it.shop.is_some(), position(it.id)));
        Ok(exercises)
    }

    /// Reads and grades a submission file. Returns an error message if the file cannot be read.
    fn grade_student(
        &self,
        name: &str,
        file: &Path,
        shared_salts: &[String],
        grader: &Grader,
    ) -> Result<Student, String> {
        let submission = Submission::read(file)?;
        let is_own = submission.salt.as_ref().is_some_and(|salt| is_same_student(name, salt));
        // A copied receipt has the salt of its author.
        let is_shared = submission.salt.as_ref().is_some_and(|salt| shared_salts.contains(salt));
        let salt = if !is_own && (self.uses_name_as_salt || is_shared) {
            Some(name.to_owned())
        } else {
            submission.salt.clone()
        };
        let exercises = self
            .exercises(&grader.pack, salt.as_deref())
            .map_err(|_| format!("the pack is invalid for the salt of {name}"))?;
        let mark = |exercise: Exercise| {
            let mark = submission.answer(&exercise).map_or_else(Mark::default, |answer| {
                grader.mark(&exercise, answer, submission.course())
            });
            (exercise, mark)
        };
        let all = if self.assignment.is_some() {
            &grader.pack.exercises(None).unwrap_or_default()
        } else {
            &exercises
        };
        let is_known = |key: &&String| all.iter().any(|it| it.id == *key || it.file() == **key);
        let unknown =
            Vec::from_iter(submission.answer_keys().filter(|key| !is_known(key)).take(5).cloned());
        if !unknown.is_empty() {
            output::note(&output::escape_line(&format!(
                "{name} has answers to exercises of another pack, such as {}; to grade them, pass --pack",
                unknown.join(", ")
            )));
        }
        let is_graded =
            |key: &&String| exercises.iter().any(|it| it.id == *key || it.file() == **key);
        let ignored = submission.answer_keys().filter(|key| is_known(key) && !is_graded(key));
        let ignored = Vec::from_iter(ignored.cloned());
        if let Some(assignment) = self.assignment.as_ref().filter(|_| !ignored.is_empty()) {
            output::note(&output::escape_line(&format!(
                "{name} has {} outside the assignment `{assignment}`, which earned no points: {}",
                tribunal_core::event::counted(ignored.len(), "answer"),
                ignored.join(", ")
            )));
        }
        let marks = exercises.into_iter().map(mark).collect();
        let (unsalted, forfeited) = (Vec::new(), Vec::new());
        let mut student =
            Student { name: name.to_owned(), salt, submission, marks, unsalted, forfeited };
        student.try_other_salts(grader);
        Ok(student)
    }
}

impl Student {
    /// Accepts the answers from before the student chose a salt, and finds those that fail only
    /// because the salt in the receipt was replaced.
    fn try_other_salts(&mut self, grader: &Grader) {
        let Self { salt: Some(salt), submission, marks, unsalted, forfeited, .. } = self else {
            return;
        };
        let load = |salt: Option<&str>| grader.pack.exercises(salt).unwrap_or_default();
        let rejected = submission.salt.as_deref().filter(|own| own != salt);
        let (plain, claimed) = (LazyCell::new(|| load(None)), rejected.map(|own| load(Some(own))));
        let pass = |exercises: &[Exercise], id: &str| {
            let exercise = exercises.iter().find(|exercise| exercise.id == id)?;
            let mark = grader.mark(exercise, submission.answer(exercise)?, submission.course());
            (mark.status == Status::Passed).then_some(mark)
        };
        for (exercise, mark) in marks.iter_mut().filter(|(_, mark)| mark.status != Status::Passed) {
            let id = exercise.id;
            if submission.is_unsalted(id)
                && let Some(passed) = pass(&plain, id)
            {
                *mark = passed;
                unsalted.push(id);
            } else if claimed.as_ref().is_some_and(|claimed| pass(claimed, id).is_some()) {
                forfeited.push(id);
            }
        }
    }

    fn is_fully_graded(&self) -> bool {
        self.marks
            .iter()
            .all(|(_, mark)| !matches!(mark.status, Status::Unreadable | Status::Ungraded))
    }
}

fn find_receipts(directory: &Path) -> Result<Vec<(String, PathBuf)>, Problem> {
    let unreadable = |error| {
        Problem::new(output::shown(&format!("cannot read {}: {error}", directory.display())))
    };
    let Submissions { found, left_out } = Submissions::find(directory).map_err(unreadable)?;
    if found.is_empty() {
        let help = "students create a receipt with: tribunal learn receipt NAME";
        return Err(Problem::with_help(
            output::shown(&format!("{} contains no *{SUFFIX} files", directory.display())),
            help,
        ));
    }
    if !left_out.is_empty() {
        let names: Vec<_> = left_out
            .iter()
            .map(|file| file.strip_prefix(directory).unwrap_or(file).display().to_string())
            .collect();
        output::note(&format!(
            "skipped files that are not receipts: {}",
            output::escape_line(&names.join(", "))
        ));
    }
    Ok(found)
}

/// Returns the salts that appear in a receipt of the same name and also in another receipt.
fn shared_salts(files: &[(String, PathBuf)]) -> Vec<String> {
    let mut names: SortedMap<String, Vec<&str>> = SortedMap::new();
    for (name, file) in files {
        let salt = Submission::read(file).ok().and_then(|submission| submission.salt);
        salt.into_iter().for_each(|salt| names.entry(salt).or_default().push(name));
    }
    for (salt, names) in names.iter().filter(|(_, names)| names.len() > 1) {
        output::note(&output::escape_line(&format!(
            "several receipts have the salt `{salt}`: {}",
            names.join(", ")
        )));
    }
    names.retain(|salt, names| {
        names.len() > 1 && names.iter().any(|name| name.eq_ignore_ascii_case(salt))
    });
    names.into_keys().collect()
}

/// Returns `name` if it is safe to use in a file name, or an error otherwise.
pub fn checked_name(name: &str) -> Result<&str, Problem> {
    if is_full_name(name) {
        return Ok(name);
    }
    let help = "use only words of letters, digits, `-`, `_` and `.`";
    Err(Problem::with_help(format!("`{}` is not valid in a file name", output::shown(name)), help))
}

/// Writes a submission file. An existing file is overwritten only if it is also a submission file.
pub fn write(file: &Path, submission: &Submission) -> Result<(), Problem> {
    let is_submission =
        matches!(answer_files::read(file), Err(answer_files::UnreadableFile::Missing(_)))
            || Submission::read(file).is_ok();
    if !is_submission {
        return Err(Problem::new(format!(
            "{} already exists and is not a receipt; choose another name",
            file.display()
        )));
    }
    let failed = |error| Problem::cannot_write(file, error);
    tribunal_console::files::update(file, &submission.text()).map_err(failed)
}
