//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::learn::grade::{GoalFailure, GoalResult};
use crate::learn::progress::CourseProgress;
use crate::learn::shop::Orders;
use crate::learn::submission::Submission;
use crate::learn::{Exercise, Report};
use std::collections::BTreeMap;
use std::path::Path;
use tribunal_core::renamed_methods;
use tribunal_core::trace::Trace;

tribunal_core::renamed_items! {
    learn { folder = answer_files, receipt = submission, tally = event_counter }
    learn::answer_files { set_aside = back_up, start = write_starter }
    learn::event_counter { Tally = EventCounter }
    learn::exercise { LazyAnswer = WrongAnswer }
    learn::grade { Judged = GoalResult, Miss = GoalFailure }
    learn::shop { ShopPiece = ShopStage, grown = append_missing_sections, today = run_summary }
    learn::submission {
        ENDING = SUFFIX,
        Receipt = Submission,
        Receipts = Submissions,
        field = csv_field,
    }
    learn::text { after = passed_message, explained = failure_rows }
    student { graded = grade_file }
}

#[doc(hidden)]
impl Exercise {
    renamed_methods! {
        fn earlier(&self) -> Vec<(u32, Self)> = earlier_versions;
    }
}

#[doc(hidden)]
impl Report {
    renamed_methods! {
        fn first_miss(&self) -> Option<(&GoalResult, &GoalFailure)> = first_failure;
        fn misses(&self) -> impl Iterator<Item = (&GoalResult, &GoalFailure)> = failures;
    }
}

#[doc(hidden)]
impl CourseProgress {
    renamed_methods! {
        fn is_missed(&self, id: &str) -> bool = has_regressed;
        fn miss(&mut self, id: &str, date: &str) -> bool = mark_failed;
    }
}

#[doc(hidden)]
impl Submission {
    renamed_methods! {
        fn with(salt: Option<String>, answers: BTreeMap<String, String>) -> Self = new;
        fn of(
            directory: &Path, exercises: &[Exercise], progress: &CourseProgress
        ) -> Self = from_directory;
    }
}

#[doc(hidden)]
impl Orders {
    renamed_methods! {
        fn of(trace: &Trace) -> Self = from_trace;
        fn sentence(&self) -> String = summary;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::student::StudentCourse {
    renamed_methods! {
        fn upcoming(&self) -> Option<&Exercise> = next_exercise;
        fn receipt(
            &self, name: Option<&str>
        ) -> Result<tribunal_console::problem::ExitVerdict, tribunal_console::problem::Problem> = write_submission;
        fn graded(
            &self, exercise: &Exercise, file: &Path, text: &str
        ) -> Result<Report, tribunal_console::problem::Problem> = grade_file;
        fn look_again(
            &mut self
        ) -> Result<(), tribunal_console::problem::Problem> = regrade_changed;
    }
}
