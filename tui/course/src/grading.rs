//! `tribunal learn receipt` writes a student's answers to a submission file, which is called a receipt. A teacher runs
//! `tribunal learn grade` to grade the submission files.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::learn::grade::first_seed;
use crate::learn::submission::{SUFFIX, Submission, Submissions, csv_field, is_name};
use crate::learn::{Exercise, StudentAnswer, answer_files, rust};
use tribunal::trial::explore::{Plan, explore};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};

use crate::student::grade_file;

/// Grades every submission file in a directory and prints one line per student. The exit status is 1 if an answer or a submission
/// file cannot be read, or if a Rust answer cannot be graded because no compiler is available.
pub fn grade_all(directory: &Path, is_csv: bool) -> Result<ExitVerdict, Problem> {
    let unreadable = |error| Problem::new(output::shown(&format!("cannot read {}: {error}", directory.display())));
    let Submissions { found: files, left_out: omitted } = Submissions::find(directory).map_err(unreadable)?;
    if files.is_empty() {
        let help = "students create a receipt with: tribunal learn receipt NAME";
        return Err(Problem::with_help(output::shown(&format!("{} contains no *{SUFFIX} files", directory.display())), help));
    }
    if !omitted.is_empty() {
        let names: Vec<_> = omitted.iter().map(|file| file.strip_prefix(directory).unwrap_or(file).display().to_string()).collect();
        output::note(&format!("skipped files that are not receipts: {}", output::escape_line(&names.join(", "))));
    }
    if is_csv {
        let ids: Vec<_> = columns(None).iter().map(|exercise| exercise.id).collect();
        output::line(&format!("name,salt,passed,{}", ids.join(",")))?;
    }
    let mut verdict = ExitVerdict::Met;
    let (has_compiler, cache) = (rust::is_available(), ResultCache::default());
    // Grading a class takes thousands of runs, so students are graded in parallel. The results are printed in name order.
    let count = u64::try_from(files.len()).unwrap_or(u64::MAX);
    let grade_one = |index| {
        let file = usize::try_from(index).ok().and_then(|index| files.get(index));
        file.map(|(name, file)| Student::grade(name, file, has_compiler, &cache))
    };
    let (mut buffered, mut next, mut failed) = (BTreeMap::new(), 0, Ok(()));
    explore(&Plan::from_seeds(0..count), grade_one, |index, student| {
        buffered.insert(index, student);
        while let Some(student) = buffered.remove(&next) {
            next += 1;
            match student {
                Some(Ok(student)) => {
                    if !student.is_fully_graded() {
                        verdict = ExitVerdict::NotMet;
                    }
                    failed = student.print(is_csv);
                }
                Some(Err(error)) => {
                    output::note(&error);
                    verdict = ExitVerdict::NotMet;
                }
                None => {}
            }
            if failed.is_err() {
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    });
    failed.map(|()| verdict)
}

/// A cache of grading results. Many answers in a class differ only in their explanations and comments, and grading one answer can
/// take hundreds of runs.
#[derive(Default)]
struct ResultCache(Mutex<BTreeMap<String, Arc<GradeResult>>>);

/// Whether an answer passes. The value is set by the first thread that grades the answer.
type GradeResult = OnceLock<Result<bool, UnreadableAnswer>>;

/// The answer is invalid or has conflicting settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct UnreadableAnswer;

impl ResultCache {
    /// Returns whether an answer passes, using the cached result if there is one.
    fn passes(&self, exercise: &Exercise, file: &Path, text: &str, first_seed: u64) -> Result<bool, UnreadableAnswer> {
        let base_scenario = exercise.scenario().map_err(|_| UnreadableAnswer)?;
        let answer = StudentAnswer::read(exercise, &base_scenario, "", text).map_err(|_| UnreadableAnswer)?;
        // Normalize `shop.toml`, because comments and blank lines do not affect the result.
        let scenario = answer.scenario.and_then(|text| Some(format!("{:?}", toml::from_str::<toml::Table>(&text).ok()?)));
        let answer = StudentAnswer { because: None, scenario, ..answer };
        // The goals already contain the numbers that were chosen for this student. The student's seed range matters only if the
        // answer is a seed or Rust code.
        let seed = (exercise.may.seed || exercise.rust.is_some()).then_some(first_seed);
        let key = format!("{} {seed:?} {answer:?} {:?}", exercise.id, exercise.goals);
        let result = Arc::clone(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default());
        // If another thread is already grading an identical answer, wait for its result.
        *result.get_or_init(|| {
            grade_file(exercise, file, text, first_seed).map(|report| report.is_passed()).map_err(|_| UnreadableAnswer)
        })
    }
}

/// A student's submitted answers and their grading results.
struct Student {
    name: String,
    submission: Submission,
    exercises: Vec<Exercise>,
    /// The status of each exercise, as printed in the table.
    states: Vec<&'static str>,
}

impl Student {
    /// Reads and grades a submission file. Returns an error message if the file cannot be read.
    fn grade(name: &str, file: &Path, has_compiler: bool, cache: &ResultCache) -> Result<Self, String> {
        let submission = Submission::read(file)?;
        let exercises = columns(submission.salt.as_deref());
        let seed = first_seed(submission.salt.as_deref());
        let state = |exercise: &Exercise| match submission.answers.get(exercise.id) {
            None => "",
            Some(_) if exercise.rust.is_some() && !has_compiler => "ungraded",
            Some(answer) => match cache.passes(exercise, file, answer, seed) {
                Ok(true) => "passed",
                result => {
                    let passes = |(_, earlier): &(u32, Exercise)| cache.passes(earlier, file, answer, seed) == Ok(true);
                    match exercise.earlier_versions().into_iter().filter(passes).map(|(course, _)| course).max() {
                        Some(last) if submission.course() <= last => "passed",
                        Some(_) => "earlier",
                        None if result == Err(UnreadableAnswer) => "unreadable",
                        None => "missed",
                    }
                }
            },
        };
        let states = exercises.iter().map(state).collect();
        Ok(Self { name: name.to_owned(), submission, exercises, states })
    }

    /// Returns whether every answer could be graded.
    fn is_fully_graded(&self) -> bool {
        !self.states.iter().any(|state| matches!(*state, "unreadable" | "ungraded"))
    }

    fn print(&self, is_csv: bool) -> Result<(), Problem> {
        let Self { name, submission, exercises, states } = self;
        if states.contains(&"ungraded") {
            output::note(&format!(
                "{}: Rust answers were not graded because the compiler `rustc` was not found",
                output::shown(name)
            ));
        }
        let passed = states.iter().filter(|state| **state == "passed").count();
        let salt = submission.salt.as_deref().unwrap_or_default();
        if is_csv {
            return output::line(&format!("{},{},{passed},{}", csv_field(name), csv_field(salt), states.join(",")));
        }
        let missing = exercises.iter().zip(states).filter(|(_, state)| **state != "passed").map(|(exercise, _)| exercise.id);
        let missing: Vec<_> = missing.collect();
        let rest = if missing.is_empty() { String::new() } else { format!("; not passed: {}", missing.join(", ")) };
        output::line(&format!("{name}: {passed} of {} passed{rest}", exercises.len()))?;
        for (exercise, reason) in explanations(exercises, submission) {
            output::line(&format!("  {:<20} because {reason}", exercise.id))?;
        }
        Ok(())
    }
}

/// Returns a student's exercises in the order of the table's columns.
fn columns(salt: Option<&str>) -> Vec<Exercise> {
    // The exercises of the shop project follow the others, and newer exercises come last, so that all columns keep their positions
    // in teachers' existing spreadsheets.
    let mut exercises = Exercise::all_for(salt);
    exercises.sort_by_key(|exercise| (exercise.since, exercise.shop.is_some()));
    exercises
}

/// Returns the student's `because` explanations, in exercise order.
fn explanations<'a>(exercises: &'a [Exercise], submission: &Submission) -> Vec<(&'a Exercise, String)> {
    let reason = |exercise: &'a Exercise| {
        let text = submission.answers.get(exercise.id)?;
        let read = |exercise: &Exercise| StudentAnswer::read(exercise, &exercise.scenario().ok()?, "", text).ok();
        let answer = read(exercise).or_else(|| exercise.earlier_versions().iter().find_map(|(_, earlier)| read(earlier)))?;
        Some((exercise, answer.because?))
    };
    exercises.iter().filter_map(reason).collect()
}

/// Returns `name` if it is safe to use in a file name, or an error otherwise.
pub fn checked_name(name: &str) -> Result<&str, Problem> {
    if is_name(name) {
        return Ok(name);
    }
    let help = "use only letters, digits, `-`, `_` and `.`";
    Err(Problem::with_help(format!("`{}` is not valid in a file name", output::shown(name)), help))
}

/// Writes a submission file. An existing file is overwritten only if it is also a submission file.
pub fn write(file: &Path, submission: &Submission) -> Result<(), Problem> {
    let is_submission =
        matches!(answer_files::read(file), Err(answer_files::UnreadableFile::Missing(_))) || Submission::read(file).is_ok();
    if !is_submission {
        return Err(Problem::new(format!("{} already exists and is not a receipt; choose another name", file.display())));
    }
    let failed = |error| Problem::new(format!("cannot write {}: {error}", file.display()));
    tribunal_console::files::replace(file, &submission.text()).map_err(failed)
}
