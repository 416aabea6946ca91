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
pub use file::{grown, today};
pub use orders::Orders;

/// The name of the student's shop file.
pub const FILE: &str = "shop.toml";

/// The separator between the old text and the new text in a shop exercise's solution.
const BECOMES: &str = " => ";

/// The fields that are specific to a shop exercise.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct ShopPiece {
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
pub(super) fn pieces(exercises: impl Iterator<Item = Exercise>) -> Vec<Exercise> {
    let (mut file, mut parts) = (String::new(), Vec::new());
    let complete = |mut exercise: Exercise| {
        let mut piece = exercise.shop.take().unwrap_or_else(|| panic!("{} has no [shop] table", exercise.id));
        if !piece.adds.is_empty() {
            file = joined(&file, &piece.adds);
            parts.push(piece.adds.clone());
        }
        piece.parts.clone_from(&parts);
        piece.changes = exercise.solution.trim_start().to_owned();
        exercise.starter.clone_from(&file);
        exercise.solution = changed(exercise.id, &file, &piece.changes);
        for wrong in &mut exercise.wrong {
            wrong.answer = changed(exercise.id, &file, &wrong.answer);
        }
        for reasoned in &mut exercise.reasoned {
            *reasoned = changed(exercise.id, &file, reasoned);
        }
        file.clone_from(&exercise.solution);
        exercise.shop = Some(piece);
        exercise
    };
    exercises.map(complete).collect()
}

/// Returns `file` with `part` appended.
fn joined(file: &str, part: &str) -> String {
    let above = if file.is_empty() { String::new() } else { format!("{}\n\n", file.trim_end()) };
    format!("{above}{}\n", part.trim())
}

/// Applies `changes`, which has one `OLD => NEW` line per change, to `file`.
///
/// Panics unless each `OLD` string occurs exactly once. The changes come from the built-in exercises, and a test loads all of them.
fn changed(id: &str, file: &str, changes: &str) -> String {
    let change = |file: String, line: &str| {
        let (old, new) = sides(line);
        assert_eq!(file.matches(&old).count(), 1, "{id}: `{old}` must occur exactly once in the file:\n{file}");
        file.replace(&old, &new)
    };
    changes.trim_start().lines().fold(file.to_owned(), change)
}

/// Splits a change into its old text and its new text, and converts each `\n` escape into a newline.
fn sides(change: &str) -> (String, String) {
    let (old, new) = change.split_once(BECOMES).unwrap_or_else(|| panic!("`{change}` does not contain `{BECOMES}`"));
    (old.replace("\\n", "\n"), new.replace("\\n", "\n"))
}

impl ShopPiece {
    /// Formats the solution as a list of replacements for the student to make.
    #[must_use]
    pub fn solution(&self) -> String {
        let change = |line: &str| {
            let (old, new) = sides(line);
            format!("# Replace\n{old}\n# with\n{new}\n")
        };
        self.changes.lines().map(change).collect()
    }
}
