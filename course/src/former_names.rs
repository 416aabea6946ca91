//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::learn::grade::{GoalFailure, GoalResult};
use crate::learn::progress::CourseProgress;
use crate::learn::shop::Orders;
use crate::learn::submission::Submission;
use crate::learn::{Exercise, Report};
use std::collections::BTreeMap;
use std::path::Path;
use tribunal_core::trace::Trace;

#[doc(hidden)]
impl Exercise {
    pub fn earlier(&self) -> Vec<(u32, Self)> {
        self.earlier_versions()
    }
}

#[doc(hidden)]
impl Report {
    pub fn first_miss(&self) -> Option<(&GoalResult, &GoalFailure)> {
        self.first_failure()
    }

    pub fn misses(&self) -> impl Iterator<Item = (&GoalResult, &GoalFailure)> {
        self.failures()
    }
}

#[doc(hidden)]
impl CourseProgress {
    pub fn is_missed(&self, id: &str) -> bool {
        self.has_regressed(id)
    }

    pub fn miss(&mut self, id: &str, date: &str) -> bool {
        self.mark_failed(id, date)
    }
}

#[doc(hidden)]
impl Submission {
    pub fn with(salt: Option<String>, answers: BTreeMap<String, String>) -> Self {
        Self::new(salt, answers)
    }

    pub fn of(directory: &Path, exercises: &[Exercise], progress: &CourseProgress) -> Self {
        Self::from_directory(directory, exercises, progress)
    }
}

#[doc(hidden)]
impl Orders {
    pub fn of(trace: &Trace) -> Self {
        Self::from_trace(trace)
    }

    pub fn sentence(&self) -> String {
        self.summary()
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::student::StudentCourse {
    pub fn upcoming(&self) -> Option<&Exercise> {
        self.next_exercise()
    }

    pub fn receipt(
        &self,
        name: Option<&str>,
    ) -> Result<tribunal_console::problem::ExitVerdict, tribunal_console::problem::Problem> {
        self.write_submission(name)
    }

    pub fn graded(
        &self,
        exercise: &Exercise,
        file: &Path,
        text: &str,
    ) -> Result<Report, tribunal_console::problem::Problem> {
        self.grade_file(exercise, file, text)
    }

    pub fn look_again(&mut self) -> Result<(), tribunal_console::problem::Problem> {
        self.regrade_changed()
    }
}
