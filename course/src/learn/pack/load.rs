//! Loads one exercise of a pack, and rejects anything that the grader could not evaluate.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use serde::Deserialize;
use tribunal_core::check::{self, Counts};
use tribunal_core::scenario::embedded;

use super::{Pack, variables};
use crate::learn::event_counter::EventCounter;
use crate::learn::exercise::{Exercise, Goal, GoalOptions, WrongAnswer};
use crate::learn::shop::Orders;
use crate::learn::submission::is_name;
use crate::learn::{condition, controls, on_call};

const SEEDS_MAX: u64 = 10_000;

/// The keys that a teacher can move to `private/ID.toml`, so that students do not receive them.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct PrivateAnswers {
    solution: Option<String>,
    reasoned: Vec<String>,
    wrong: Vec<WrongAnswer>,
}

pub(super) fn exercise(
    pack: &Pack,
    id: &str,
    path: &str,
    revision: Option<u32>,
    salt: Option<&str>,
) -> Result<Exercise, String> {
    if !is_name(id) || id.contains('.') || id.starts_with('-') {
        return Err(
            "the name of an exercise can contain only letters, digits, `-` and `_`".to_owned()
        );
    }
    let text = pack.file(path).unwrap_or_default();
    let values = variables::choose(id, text, salt)?;
    let mut exercise = Exercise::read(intern(id), &variables::fill(text, &values))
        .map_err(|error| error.to_string())?;
    (exercise.pack, exercise.salt) = (pack.clone(), salt.map(str::to_owned));
    exercise.revision = revision;
    if let Some(text) =
        pack.file(&format!("private/{id}.toml")).filter(|_| !path.starts_with("earlier/"))
    {
        let private: PrivateAnswers = toml::from_str(&variables::fill(text, &values))
            .map_err(|error| format!("in private/{id}.toml: {error}"))?;
        exercise.solution = private.solution.unwrap_or(exercise.solution);
        exercise.reasoned.extend(private.reasoned);
        exercise.wrong.extend(private.wrong);
    }
    if exercise.numbers.is_empty() && !values.is_empty() {
        exercise.numbers = vec![values];
    }
    validate(&exercise)?;
    controls::validate(&exercise)?;
    if !cfg!(target_family = "wasm")
        && let Some(mut task) = exercise.rust.take()
    {
        let harness = pack.file(&format!("rust/{id}.rs")).filter(|_| task.is_supported());
        task.harness = intern(harness.ok_or(
            "a Rust exercise needs a function of the built-in course and a harness in `rust`",
        )?);
        task.fill_starter_and_solution(&mut exercise);
        exercise.rust = Some(task);
    }
    on_call::complete(exercise)
}

/// Returns a static copy of `text`. Each distinct text is allocated once, because a pack is loaded
/// for every student.
fn intern(text: &str) -> &'static str {
    static TEXTS: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut texts = TEXTS.lock().unwrap_or_else(PoisonError::into_inner);
    let interned = texts.get(text).copied().unwrap_or_else(|| text.to_owned().leak());
    texts.insert(interned);
    interned
}

fn validate(exercise: &Exercise) -> Result<(), String> {
    if exercise.goals.is_empty() {
        return Err("an exercise needs at least one [[goals]] table".to_owned());
    }
    let kinds = [
        exercise.rust.is_some(),
        exercise.shop.is_some(),
        exercise.on_call.is_some(),
        exercise.lab.is_some(),
    ];
    if kinds.into_iter().filter(|is_kind| *is_kind).count() > 1 {
        return Err(
            "an exercise can have only one of [rust], [shop], [on-call] and [lab]".to_owned()
        );
    }
    match &exercise.lab {
        Some(lab) => lab.validate(exercise)?,
        None => validate_scenario(exercise, &exercise.story)?,
    }
    for (index, (goal, options)) in exercise.goals_with_options().enumerate() {
        validate_goal(exercise, goal, options)
            .map_err(|error| format!("in goal {}: {error}", index + 1))?;
    }
    Ok(())
}

fn validate_scenario(exercise: &Exercise, name: &str) -> Result<(), String> {
    if exercise.pack.file(name).is_some() || embedded(name).is_some() {
        return Ok(());
    }
    Err(format!(
        "`scenario` must name a built-in scenario or a file of the pack, such as \
         scenarios/a.toml, but it is `{name}`"
    ))
}

fn validate_goal(exercise: &Exercise, goal: &Goal, options: &GoalOptions) -> Result<(), String> {
    goal.story.iter().try_for_each(|name| validate_scenario(exercise, name))?;
    if goal.seeds > SEEDS_MAX {
        return Err(format!("a goal can use at most {SEEDS_MAX} seeds"));
    }
    let conditions = goal.counts.values().chain(goal.tallies.values()).chain(goal.orders.values());
    conditions
        .chain(goal.values.iter().map(|value| &value.is))
        .try_for_each(|condition| condition::validate(condition))?;
    if let Some(name) =
        goal.holds.iter().chain(&goal.violated).find(|name| check::check_info(name).is_none())
    {
        return Err(format!(
            "there is no check named `{name}`; `tribunal book checks` lists the checks"
        ));
    }
    if goal.tallies.contains_key(&EventCounter::Rebalances)
        && goal.from.as_deref().is_some_and(|from| controls::milliseconds(from).is_none())
    {
        return Err("`from` must be a time such as 9.3s or 300ms".to_owned());
    }
    if let Some(name) = goal.counts.keys().find(|name| Counts::default().by_name(name).is_none()) {
        return Err(format!(
            "there is no counter named `{name}`; `tribunal book scenario-format` lists the \
             counters"
        ));
    }
    if let Some(name) = goal
        .orders
        .keys()
        .find(|name| Orders::default().failures().all(|(known, ..)| known != name.as_str()))
    {
        return Err(format!("`{name}` is not an outcome of an order"));
    }
    let lists = [&goal.holds, &goal.violated, &goal.keys_in_order, &goal.same_value];
    let has_condition = lists.iter().any(|list| !list.is_empty())
        || goal.counts.len() + goal.tallies.len() + goal.values.len() + goal.orders.len() > 0
        || [goal.writes_wait_ms, goal.reads_wait_ms, goal.smallest_by].iter().any(Option::is_some)
        || (goal.says.is_some() || goal.faults_at_most.is_some() || goal.acls.is_some());
    match exercise.lab {
        Some(_) if has_condition || !goal.faults.is_empty() || !goal.set.is_empty() => {
            Err("the goal of a lab cannot have the conditions, settings or faults of a scenario"
                .to_owned())
        }
        None if options.is_for_lab() => {
            Err("only the goal of a lab can have `arguments`, `schedule` or `random`".to_owned())
        }
        None if !has_condition && exercise.rust.is_none() => {
            Err("the goal has no condition, such as `holds` or `values`".to_owned())
        }
        _ => Ok(()),
    }
}
