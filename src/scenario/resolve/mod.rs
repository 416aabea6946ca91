//! Resolves a [`ScenarioFile`] to a [`Scenario`], with one module for each table of the format.
//!
//! The value has passed the check against the schema, so each key is valid on its own. This module
//! fills in the defaults, and validates whatever depends on several keys.

pub(crate) mod admin;
pub(crate) mod applications;
pub(crate) mod assemble;
pub(crate) mod chaos;
pub(crate) mod client_names;
pub(crate) mod clients;
pub(crate) mod cluster;
pub(crate) mod config;
pub(crate) mod consumers;
pub(crate) mod counts;
pub(crate) mod disk_faults;
pub(crate) mod effects;
pub(crate) mod expect;
pub(crate) mod faults;
pub(crate) mod guide;
pub(crate) mod kafka_rules;
pub(crate) mod lesson;
pub(crate) mod limits;
pub(crate) mod locations;
pub(crate) mod measure;
pub(crate) mod members;
pub(crate) mod named_list;
pub(crate) mod pins;
pub(crate) mod regions;
pub(crate) mod releases;
pub(crate) mod require;
pub(crate) mod response_faults;
pub(crate) mod scope;
pub(crate) mod security;
pub(crate) mod share_consumers;
pub(crate) mod swarm;
pub(crate) mod target;
pub(crate) mod timing;
pub(crate) mod topics;
pub(crate) mod trigger;
pub(crate) mod units;
pub(crate) mod variations;
pub(crate) mod vary;

use self::assemble::assemble;
use self::expect::pairs;
use self::variations::Variations;
use crate::change::{apply, parse_all};
use crate::file::{ScenarioFile, Settings};
use crate::model::types::Scenario;
use crate::problem::{At, Checked, Location, Problem, Problems, key};
use crate::text::locate::Lines;

/// The parts of a scenario that are validated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Validation {
    /// Everything, including the limits and the alternative settings that this run does not use.
    Full,
    /// Only what this run uses, because the value has been validated before.
    Run,
}

/// Applies settings to a value and resolves it. The paths of the problems refer to `file`.
pub(crate) fn resolve(
    file: &ScenarioFile,
    settings: &[(String, String)],
    lines: &Lines,
    validation: Validation,
) -> Result<Scenario, Vec<Problem>> {
    let result = resolve_run(file, settings, lines);
    if validation == Validation::Run {
        return result;
    }
    let scenario =
        result.and_then(|it| limits::check(&it).map(|()| it).map_err(|problem| vec![problem]));
    let mut problems = scenario.as_ref().err().cloned().unwrap_or_default();
    // An error in an alternative is reported for every run, and not only for the run that uses it.
    let is_valid = scenario.is_ok();
    let is_own = |problem: &Problem| {
        is_valid || ["rules", "guide", "vary"].iter().any(|key| problem.is_under(key))
    };
    let alternatives = check_alternatives(At::root(file), lines).into_iter().filter(is_own);
    let is_new = |problem: &Problem| problems.iter().all(|cause| !problem.follows_from(cause));
    let mut alternatives = Vec::from_iter(alternatives.filter(is_new));
    problems.append(&mut alternatives);
    if problems.is_empty() { scenario } else { Err(problems) }
}

fn resolve_run(
    file: &ScenarioFile,
    settings: &[(String, String)],
    lines: &Lines,
) -> Result<Scenario, Vec<Problem>> {
    if settings.is_empty() {
        return collect(file, lines, false);
    }
    let changes = parse_all(file, settings).map_err(|problem| vec![problem])?;
    let mut changed = file.clone();
    let applied = apply(&mut changed, &changes).map_err(|problem| vec![problem])?;
    let faults =
        applied.kept_faults.iter().filter_map(|index| lines.faults.get(*index)).copied().collect();
    collect(&changed, &Lines { faults, guide: lines.guide.clone() }, true)
        .map_err(|problems| problems.into_iter().map(|problem| applied.blame(problem)).collect())
}

/// Resolves a value, and omits each problem that may follow from another one.
fn collect(file: &ScenarioFile, lines: &Lines, is_changed: bool) -> Result<Scenario, Vec<Problem>> {
    let mut problems = Problems::default();
    let scenario = assemble(At::root(file), lines, is_changed, &mut problems);
    if let Some(scenario) = problems.keep(scenario).filter(|_| problems.0.is_empty()) {
        return Ok(scenario);
    }
    let mut causes: Vec<Problem> = Vec::new();
    for problem in problems.0.into_iter().take(crate::text::read::ERRORS_MAX) {
        if causes.iter().all(|cause| !problem.follows_from(cause)) {
            causes.push(problem);
        }
    }
    Err(causes)
}

/// Validates the settings in `[[rules]]`, in `[[vary]]` and in the `try` keys of `[[guide]]`.
fn check_alternatives(file: At<'_, ScenarioFile>, lines: &Lines) -> Vec<Problem> {
    // `origin` returns the location of the key or the value of the setting with an index.
    let check = |settings: &[(String, String)],
                 origin: &dyn Fn(usize, bool) -> Option<crate::problem::KeyPath>|
     -> Checked<()> {
        let Err(mut problems) = resolve_run(&file, settings, lines) else { return Ok(()) };
        let index = problems.iter().position(|problem| problem.setting.is_some()).unwrap_or(0);
        let problem = problems.swap_remove(index);
        let path = problem.setting.and_then(|index| origin(index.into(), problem.is_in_key));
        Err(Problem { path: path.unwrap_or(problem.path), setting: None, ..problem })
    };
    let mut problems = Problems::default();
    let rules = key!(file.rules).items().map(|rule| key!(rule.set));
    let trials = key!(file.guide).items().filter_map(|stop| key!(stop.r#try?));
    problems.each(rules.chain(trials), |settings: At<'_, Settings>| {
        check(&pairs(&settings), &|index, _| Some(settings.entries().nth(index)?.1.location.path()))
    });
    let varied =
        key!(file.vary).items().filter_map(|entry| key!(entry.setting?).zip(key!(entry.values?)));
    for (setting, values) in varied.clone() {
        // An entry with one value applies to every run, so another entry may depend on it.
        let fixed =
            varied.clone().filter(|(other, values)| **other != *setting && values.len() == 1);
        let fixed = fixed
            .flat_map(|(other, values)| Some((other.to_string(), values.first()?.to_string())));
        let fixed = Vec::from_iter(fixed);
        problems.keep(values.items().try_for_each(|value| {
            let own = [(setting.to_string(), value.to_string())];
            let origin = |_, is_in_key| {
                Some(Location::path(if is_in_key { setting.location } else { value.location }))
            };
            let result =
                check(&own, &origin).map_err(|problem| Problem { is_in_key: false, ..problem });
            result.or_else(|problem| {
                check(&[fixed.as_slice(), &own].concat(), &origin).map_err(|_| problem)
            })
        }));
    }
    if file.vary.iter().any(|entry| entry.settings.is_some()) {
        problems.keep(Variations::of(&file, lines).and_then(|variations| variations.validate()));
    }
    problems.0
}
