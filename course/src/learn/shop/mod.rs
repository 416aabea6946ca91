//! The student's shop, which is a single scenario file (`shop.toml`) that grows from chapter to
//! chapter.
//!
//! Each exercise in `exercises/shop` either adds a section to the file or exposes a flaw in the
//! existing configuration. An exercise's goals apply to the whole file. A student can start with
//! any shop exercise. The student's file never contains a solution that the student has not
//! written, so the grader applies the solutions of skipped exercises to its own copy.
//!
//! [`mod@file`] reads the student's file, and [`orders`] determines the outcome of each order in a
//! run.
//!
//! Invariant: the solution to each shop exercise also meets the goals of all earlier shop
//! exercises.

mod file;
mod orders;
mod skipped;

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
    /// The section that is appended to the shop file when the exercise starts. The first exercise's
    /// section is the entire initial file.
    pub adds: String,
    /// The sections that this exercise and all earlier exercises add, in order.
    #[serde(skip)]
    pub parts: Vec<String>,
    /// The solution as written in the exercise file, with one `OLD => NEW` line per change.
    #[serde(skip)]
    pub changes: String,
}

/// Generates the starters and solutions of the shop exercises. Each exercise starts from the
/// previous exercise's solution.
pub(super) fn build_stages(mut exercises: Vec<Exercise>) -> Result<Vec<Exercise>, String> {
    let (mut file, mut parts, mut earlier_stages) = (String::new(), Vec::new(), Vec::new());
    for exercise in &mut exercises {
        let id = exercise.id;
        let stage = exercise.shop.as_mut().ok_or_else(|| format!("{id} has no [shop] table"))?;
        if !stage.adds.is_empty() {
            file = append_section(&file, &stage.adds);
            parts.push(stage.adds.clone());
        }
        stage.parts.clone_from(&parts);
        stage.changes = exercise.solution.trim_start().to_owned();
        exercise.earlier_stages.clone_from(&earlier_stages);
        exercise.starter.clone_from(&file);
        let wrong = exercise.wrong.iter_mut().map(|wrong| &mut wrong.answer);
        for answer in wrong.chain(&mut exercise.reasoned).chain([&mut exercise.solution]) {
            *answer = apply_changes(&file, answer).map_err(|error| format!("{id}: {error}"))?;
        }
        earlier_stages.push((
            std::mem::replace(&mut file, exercise.solution.clone()),
            exercise.solution.clone(),
        ));
    }
    Ok(exercises)
}

/// Returns `file` with `part` appended.
fn append_section(file: &str, part: &str) -> String {
    let above = if file.is_empty() { String::new() } else { format!("{}\n\n", file.trim_end()) };
    format!("{above}{}\n", part.trim())
}

/// Applies `changes`, which has one `OLD => NEW` line per change, to `file`. Returns an error
/// unless each `OLD` occurs exactly once.
pub(crate) fn apply_changes(file: &str, changes: &str) -> Result<String, String> {
    changes.trim_start_matches('\n').lines().try_fold(file.to_owned(), |file, line| {
        let (old, new) = split_change(line)?;
        match file.matches(&old).count() {
            1 => Ok(file.replace(&old, &new)),
            count => {
                Err(format!("`{old}` must occur once in the file, but it occurs {count} times"))
            }
        }
    })
}

/// Splits a change into its old text and its new text, and converts each `\n` escape into a
/// newline.
fn split_change(change: &str) -> Result<(String, String), String> {
    let (old, new) = change
        .split_once(CHANGE_SEPARATOR)
        .ok_or_else(|| format!("`{change}` does not contain `{CHANGE_SEPARATOR}`"))?;
    Ok((old.replace("\\n", "\n"), new.replace("\\n", "\n")))
}

impl ShopStage {
    /// Formats the solution as a list of replacements for the student to make.
    #[must_use]
    pub fn solution(&self) -> String {
        let changes = self.changes.lines().filter_map(|line| split_change(line).ok());
        changes.map(|(old, new)| format!("# Replace\n{old}\n# with\n{new}\n")).collect()
    }

    /// Returns the file of a student who starts with this exercise. The file contains no solution.
    #[must_use]
    pub fn initial_file(&self) -> String {
        self.parts.iter().fold(String::new(), |file, part| append_section(&file, part))
    }
}
