//! Turns one answer into a status and points.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use crate::lab;
use crate::learn::grade::first_seed;
use crate::learn::project::Project;
use crate::learn::{Exercise, Pack, Report, StudentAnswer, grade, text};
use tribunal_core::sorted::{SortedMap, StableSort};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Status {
    #[default]
    Absent,
    Passed,
    Missed,
    /// The answer solves only a version of the task that is older than the teacher accepts.
    Earlier,
    Unreadable,
    Ungraded,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Mark {
    pub status: Status,
    pub points: u64,
    /// The text of each goal, and whether the answer meets it.
    pub goals: Vec<(String, bool)>,
    /// The reason why the answer has not passed.
    pub feedback: String,
}

pub(crate) struct Grader {
    pub pack: Pack,
    oldest_version: u32,
    has_compiler: bool,
    runs_programs: bool,
    /// Many answers in a class differ only in their explanations and comments, and grading one
    /// answer can take hundreds of runs.
    cache: Mutex<SortedMap<String, Arc<OnceLock<Mark>>>>,
}

impl Status {
    pub fn name(self) -> &'static str {
        match self {
            Self::Absent => "",
            Self::Passed => "passed",
            Self::Missed => "missed",
            Self::Earlier => "earlier",
            Self::Unreadable => "unreadable",
            Self::Ungraded => "ungraded",
        }
    }
}

impl Mark {
    fn without_report(status: Status, feedback: impl Into<String>) -> Self {
        Self { status, feedback: feedback.into(), ..Self::default() }
    }

    fn from_report(exercise: &Exercise, report: &Report) -> Self {
        Self {
            status: if report.is_passed() { Status::Passed } else { Status::Missed },
            points: exercise.points(report),
            goals: report
                .goals
                .iter()
                .map(|goal| (goal.text.clone(), goal.miss.is_none()))
                .collect(),
            feedback: report
                .first_failure()
                .map(|(goal, failure)| format!("{}\n{}", goal.text, failure.found))
                .unwrap_or_default(),
        }
    }
}

impl Grader {
    pub fn new(pack: Pack, oldest_version: u32, has_compiler: bool, runs_programs: bool) -> Self {
        Self { pack, oldest_version, has_compiler, runs_programs, cache: Mutex::default() }
    }

    /// Marks an answer from a receipt of the pack's version `receipt_version`.
    pub fn mark(&self, exercise: &Exercise, answer: &str, receipt_version: u32) -> Mark {
        if exercise.rust.is_some() && !self.has_compiler {
            return Mark::without_report(
                Status::Ungraded,
                "Rust answers were not graded because the compiler `rustc` was not found",
            );
        }
        if exercise.is_lab() && !self.runs_programs {
            return Mark::without_report(
                Status::Ungraded,
                "labs were not graded; to run the students' programs, pass --run-programs",
            );
        }
        let mut earlier = exercise.earlier_versions();
        earlier.stable_sort_by_key(|(version, _)| std::cmp::Reverse(*version));
        // The versions of the built-in course are unrelated to those of a pack that includes its
        // exercises.
        let is_accepted =
            |version| version >= self.oldest_version && exercise.pack.is_same(&self.pack);
        // A wrong answer can happen to solve a task that is newer than its receipt.
        let is_recent = |version| is_accepted(version) && version >= receipt_version;
        let (recent, older) = earlier.split_at(earlier.partition_point(|it| is_recent(it.0)));
        let answered = recent.last().map_or(exercise, |(_, task)| task);
        let mark = self.mark_version(answered, answer);
        if mark.status == Status::Passed {
            return Mark { points: exercise.max_points(), ..mark };
        }
        let mut marks =
            older.iter().map(|(version, task)| (*version, self.mark_version(task, answer)));
        match marks.find(|(_, mark)| mark.status == Status::Passed) {
            Some((version, passed)) if is_accepted(version) => {
                Mark { points: exercise.max_points(), ..passed }
            }
            Some(_) => Mark { status: Status::Earlier, ..mark },
            None => mark,
        }
    }

    fn mark_version(&self, exercise: &Exercise, text: &str) -> Mark {
        let seed = first_seed(exercise.salt.as_deref());
        if exercise.is_lab() {
            let report =
                Project::parse(text).map(|project| lab::grade_project(exercise, &project, seed));
            return match report {
                Ok(Ok(report)) => Mark::from_report(exercise, &report),
                Ok(Err(problem)) => {
                    Mark::without_report(Status::Ungraded, crate::student::message(&problem))
                }
                Err(error) => Mark::without_report(Status::Unreadable, error),
            };
        }
        let read = |text: &str| {
            exercise.scenario().and_then(|scenario| {
                StudentAnswer::read(exercise, &scenario, &exercise.file(), text)
            })
        };
        let answer = match read(text) {
            Ok(answer) => answer,
            Err(error) => return Mark::without_report(Status::Unreadable, error.message),
        };
        // The student's seed range matters only if the answer is a seed or Rust code.
        let own_seed = (exercise.may.seed || exercise.rust.is_some()).then_some(seed);
        let Exercise { id, story, set, faults, on_call, seed_range, goals, revision, .. } =
            exercise;
        let key = format!(
            "{id} {story} {set:?} {faults:?} {on_call:?} {goals:?} {own_seed:?} {seed_range:?} \
             {revision:?} {}",
            normalized(&answer)
        );
        let cell = Arc::clone(
            self.cache.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default(),
        );
        let evaluate = || match grade(exercise, &answer, seed) {
            Ok(report) => {
                // An answer that the student has not written can meet some goals, but earns
                // nothing.
                let is_starter = read(&text::starter(exercise))
                    .is_ok_and(|starter| normalized(&starter) == normalized(&answer));
                let mark = Mark::from_report(exercise, &report);
                if (is_starter || answer.is_empty()) && !report.is_passed() {
                    Mark { points: 0, ..mark }
                } else {
                    mark
                }
            }
            Err(error) => Mark::without_report(Status::Unreadable, error.message),
        };
        // If another thread is already grading an identical answer, wait for its result.
        cell.get_or_init(evaluate).clone()
    }
}

/// Returns a text that is equal for two answers that differ only in their explanations, comments
/// and layout.
fn normalized(answer: &StudentAnswer) -> String {
    let scenario = answer
        .scenario
        .as_ref()
        .and_then(|text| Some(format!("{:?}", toml::from_str::<toml::Table>(text).ok()?)));
    format!("{:?}", StudentAnswer { because: None, scenario, ..answer.clone() })
}
