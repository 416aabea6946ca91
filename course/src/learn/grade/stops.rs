//! Evaluates the goals about which servers an operator stops.

use serde::Deserialize;

use crate::learn::answer::StudentAnswer;
use crate::learn::exercise::{Exercise, Goal};

/// A further condition of one goal.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct StopRule {
    /// The goal's 1-based position.
    goal: usize,
    server: String,
    /// Whether the answer must shut down or crash the server.
    #[serde(default)]
    required: bool,
    /// Whether the answer must leave all other servers running.
    #[serde(default)]
    only: bool,
}

/// Returns each server that the answer shuts down or crashes.
fn stopped(answer: &StudentAnswer) -> Vec<String> {
    let read = |fault: &String| {
        let table: toml::Table = format!("fault = {{ {fault} }}").parse().ok()?;
        let fault = table.get("fault")?;
        let target = fault.get("shutdown").or(fault.get("crash"))?;
        let targets = target.as_array().cloned().unwrap_or_else(|| vec![target.clone()]);
        Some(targets.into_iter().filter_map(|it| Some(it.as_str()?.to_owned())))
    };
    answer.faults.iter().filter_map(read).flatten().collect()
}

pub(super) fn violation(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
) -> Option<String> {
    let position = exercise.goals.iter().position(|it| it.text == goal.text)? + 1;
    exercise.stops.iter().filter(|rule| rule.goal == position).find_map(|rule| {
        let stopped = stopped(answer);
        if rule.required && !stopped.contains(&rule.server) {
            return Some(format!("{} is still running", rule.server));
        }
        let other = stopped.iter().find(|name| rule.only && **name != rule.server)?;
        Some(format!("you stop {other}, which is healthy"))
    })
}
