//! The student's shop, which is a single scenario file (`shop.toml`) that grows from chapter to chapter.
//!
//! Each exercise in `exercises/shop` either adds a section to the file or exposes a flaw in the existing configuration. An
//! exercise's goals apply to the whole file. A student can start with any shop exercise. The starter file then contains the
//! solutions to all earlier shop exercises.
//!
//! [`mod@file`] reads the student's file, and [`orders`] determines the outcome of each order in a run.
//!
//! Invariant: the solution to each shop exercise also meets the goals of all earlier shop exercises.

mod file;
mod orders;

use serde::Deserialize;

use super::exercise::Exercise;

pub(super) use file::read;
pub use file::{append_missing_sections, run_summary};
pub use orders::Orders;

/// The name of the student's shop file.
pub const FILE: &str = "shop.toml";

/// The separator between the old text and the new text in a shop exercise's solution.
const CHANGE_SEPARATOR: &str = " => ";

/// The fields that are specific to a shop exercise.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct ShopStage {
    /// The section that is appended to the shop file when the exercise starts. The first exercise's section is the entire initial
    /// file.
    pub adds: String,
    /// The sections that this exercise and all earlier exercises add, in order.
    #[serde(skip)]
    pub parts: Vec<String>,
    /// The solution as written in the exercise file, with one `OLD => NEW` line per change.
    #[serde(skip)]
    pub changes: String,
}

/// Generates the starters and solutions of the shop exercises. Each exercise starts from the previous exercise's solution.
pub(super) fn build_stages(exercises: impl Iterator<Item = Exercise>) -> Vec<Exercise> {
    let (mut file, mut parts) = (String::new(), Vec::new());
    let complete = |mut exercise: Exercise| {
        let mut stage = exercise.shop.take().unwrap_or_else(|| panic!("{} has no [shop] table", exercise.id));
        if !stage.adds.is_empty() {
            file = append_section(&file, &stage.adds);
            parts.push(stage.adds.clone());
        }
        stage.parts.clone_from(&parts);
        stage.changes = exercise.solution.trim_start().to_owned();
        exercise.starter.clone_from(&file);
        exercise.solution = apply_changes(exercise.id, &file, &stage.changes);
        for wrong_answer in &mut exercise.wrong {
            wrong_answer.answer = apply_changes(exercise.id, &file, &wrong_answer.answer);
        }
        for alternative_answer in &mut exercise.reasoned {
            *alternative_answer = apply_changes(exercise.id, &file, alternative_answer);
        }
        file.clone_from(&exercise.solution);
        exercise.shop = Some(stage);
        exercise
    };
    exercises.map(complete).collect()
}

/// Returns `file` with `part` appended.
fn append_section(file: &str, part: &str) -> String {
    let above = if file.is_empty() { String::new() } else { format!("{}\n\n", file.trim_end()) };
    format!("{above}{}\n", part.trim())
}

/// Applies `changes`, which has one `OLD => NEW` line per change, to `file`.
///
/// Panics unless each `OLD` string occurs exactly once. The changes come from the built-in exercises, and a test loads all of them.
fn apply_changes(id: &str, file: &str, changes: &str) -> String {
    let change = |file: String, line: &str| {
        let (old, new) = split_change(line);
        assert_eq!(file.matches(&old).count(), 1, "{id}: `{old}` must occur exactly once in the file:\n{file}");
        file.replace(&old, &new)
    };
    changes.trim_start().lines().fold(file.to_owned(), change)
}

/// Splits a change into its old text and its new text, and converts each `\n` escape into a newline.
fn split_change(change: &str) -> (String, String) {
    let (old, new) =
        change.split_once(CHANGE_SEPARATOR).unwrap_or_else(|| panic!("`{change}` does not contain `{CHANGE_SEPARATOR}`"));
    (old.replace("\\n", "\n"), new.replace("\\n", "\n"))
}

impl ShopStage {
    /// Formats the solution as a list of replacements for the student to make.
    #[must_use]
    pub fn solution(&self) -> String {
        let change = |line: &str| {
            let (old, new) = split_change(line);
            format!("# Replace\n{old}\n# with\n{new}\n")
        };
        self.changes.lines().map(change).collect()
    }
}

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::{ShopStage as ShopPiece, append_missing_sections as grown, run_summary as today};
