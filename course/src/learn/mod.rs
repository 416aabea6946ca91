//! The course exercises and their grader.
//!
//! An exercise is a file in a [`pack`] that contains a list of goals and a task based on a
//! scenario. A student's answer is a short TOML file with settings, a seed or faults. The grader
//! applies the answer to the scenario and runs it with one or more seeds. The grader then evaluates
//! each goal against the run's checks, counters, guide queries and client wait times.
//!
//! Some answers are instead a Rust function (see [`rust`]), a complete scenario (see [`shop`]), a
//! diagnosis (see `on_call`) or a program (see `lab`).
//!
//! [`exercise`] parses the exercises, and [`answer`] parses the student's file.
//! [`grade`](mod@grade) grades the answer, and [`text`] formats the result. [`progress`] and
//! [`answer_files`] store the student's work. A [`submission`] bundles the answers for a teacher,
//! who regrades them.
//!
//! Invariant: an exercise stores no expected result. Every answer that meets the goals passes, not
//! only the reference solution.

pub mod acls;
pub mod answer;
pub mod answer_files;
pub(crate) mod chapter;
#[doc(hidden)]
pub mod condition;
pub mod controls;
pub mod event_counter;
pub mod exercise;
mod feedback;
pub mod grade;
pub(crate) mod lab;
mod on_call;
pub mod pack;
pub mod progress;
pub(crate) mod project;
pub mod rust;
pub mod shop;
mod steps;
pub mod submission;
pub mod text;
pub(crate) mod words;

pub use answer::StudentAnswer;
pub use exercise::Exercise;
pub use grade::{Report, RunSpec, grade};
pub use on_call::{MetricChart, Symptoms};
pub use pack::Pack;
