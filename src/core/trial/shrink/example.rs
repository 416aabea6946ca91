//! Reduces a failing run, and gives the result a name, a description and its expected result.

use std::ops::ControlFlow;

use super::edits::remove_indexes;
use super::observation::{Depth, Observation, Observe, Replay};
use super::passes::Passes;
use super::reducer::{Criterion as _, Limits, Reducer};
use super::same_failure::{Evidence, SameFailure};
use super::start::FILE_NAME;
use super::start::starts;
use super::timing::Pace;
use super::{Goal, ShrinkError, Size};
use crate::check::{Harm, Status, check_info};
use crate::scenario::internal::{self};
use crate::scenario::{Expectation, Scenario, ScenarioFile};
use crate::trial::Trial;
use crate::trial::remedies::Remedy;
use crate::trial::replay::failure_named;
use crate::trial::verdict::guarantees::requires;
use crate::trial::verdict::{Finding, Standing};
use tribunal_checks::internal::Guarantee;

/// A small scenario that has the same failure as a full run.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Example {
    /// The scenario, which fails if the full run does, and expects the failure otherwise.
    pub scenario: Scenario,
    /// The number of events in the full run.
    pub before: u64,
    pub size: Size,
    /// The change that repairs both the full run and the example, if one is known.
    pub fix: Option<Remedy>,
    /// The phrase that completes `One fault is enough to`.
    pub effect: String,
    /// Whether the goal's check fails the run.
    pub fails: bool,
    /// Whether every edit was tried. Otherwise, the budget or the caller has ended the reduction.
    pub is_complete: bool,
    /// The indexes of the faults that have no measurable effect.
    pub(super) unused_faults: Vec<usize>,
}

/// A function that receives the size of each smaller scenario, and can stop the reduction.
pub type SizeProgress<'a> = dyn FnMut(&Size) -> ControlFlow<()> + 'a;

/// The run that is to be reduced.
#[derive(Clone, Copy)]
pub struct FailingRun<'a> {
    pub scenario: &'a Scenario,
    pub seed: u64,
    pub goal: &'a Goal,
    /// The way to run a scenario, if a test adds its own properties or services.
    pub replay: Option<&'a Replay<'a>>,
}

impl Example {
    /// The budget for an example that the user has not asked for, which is about ten CPU seconds.
    pub const BUDGET: u64 = 6_000_000;

    /// Reduces a run. `progress` is called whenever a smaller scenario is found.
    ///
    /// # Errors
    ///
    /// Returns an error if the run does not meet its goal or cannot be expressed as text.
    pub fn find(
        run: FailingRun<'_>,
        limits: Limits<'_>,
        progress: &mut SizeProgress<'_>,
    ) -> Result<Self, ShrinkError> {
        let FailingRun { scenario, seed, goal, replay } = run;
        let observe = |scenario: &Scenario, depth| Observation::new(goal, scenario, depth, replay);
        let reduced = Self::reduce((scenario, seed), Some(goal), &observe, limits, progress);
        let mut example = reduced.ok_or_else(|| {
            let original = Scenario { seed, ..scenario.clone() };
            if observe(&original, Depth::Verdict).signature.is_some() {
                return ShrinkError::NotInText;
            }
            let checks = Trial::new(scenario).keep_trace(false).run(seed).checks.into_iter();
            let violated = checks.filter(|check| check.status == Status::Violated);
            ShrinkError::NotShown { seed, shows: violated.map(|check| check.name).collect() }
        })?;
        if !example.fails {
            example.scenario = example.expecting(goal);
        }
        Ok(example)
    }

    /// Returns `None` unless the run can be written as a scenario that shows the failure. A test
    /// that only reports whether it fails has no goal.
    pub(super) fn reduce(
        (original, seed): (&Scenario, u64),
        goal: Option<&Goal>,
        observe: &Observe<'_>,
        limits: Limits<'_>,
        progress: &mut SizeProgress<'_>,
    ) -> Option<Self> {
        let (keys, start, full_run) = starts(original, seed, goal)?.find_map(|keys| {
            let start = standalone(&keys, original)?;
            let run = observe(&start, Depth::Diagnosis);
            run.signature.is_some().then_some((keys, start, run))
        })?;
        let (before, signature) = (full_run.events, full_run.signature.clone()?);
        // An edit such as removing a producer can itself make a client wait.
        let is_wait = matches!(goal, Some(Goal::Waited(_)));
        let (criterion, evidence) = SameFailure::new(&start, full_run, observe, is_wait);
        let mut report =
            |keys: &ScenarioFile, evidence: &Evidence, runs| progress(&size(keys, evidence, runs));
        let mut reducer = Reducer::new(&criterion, keys, evidence, limits);
        reducer.report_to(&mut report);
        let pace = Pace::new(&start, goal.is_some() && start.services.is_empty());
        let mut passes = Passes::new(reducer, pace);
        passes.run();

        let Reducer { best, evidence, runs, is_stopped, .. } = passes.reducer;
        let (mut keys, evidence) = without_unused(&criterion, best, evidence);
        let check = goal.and_then(Goal::check).unwrap_or_default();
        let (noun, effect) = harm_words(signature.harm, check);
        keys.name = example_name(&original.name, &noun);
        // A description that exceeds the limits of a scenario is omitted.
        let described = ScenarioFile {
            story: Some(evidence.run.explanation.description.clone()),
            ..keys.clone()
        };
        Some(Self {
            scenario: criterion.scenario(&described).or_else(|| criterion.scenario(&keys))?,
            before,
            size: size(&keys, &evidence, runs),
            fix: criterion.fix().cloned(),
            effect,
            fails: signature.failure.is_some(),
            is_complete: !is_stopped,
            unused_faults: evidence.run.unused_faults,
        })
    }

    /// Returns the scenario with an `[expect]` table under which its run passes for as long as it has
    /// the failure. A required guarantee cannot be expected to fail.
    pub(super) fn expecting(&self, goal: &Goal) -> Scenario {
        let scenario = &self.scenario;
        let run = |expect: &Expectation| {
            let scenario = Scenario { expect: expect.clone(), ..scenario.clone() };
            Trial::new(&scenario).keep_trace(false).run(scenario.seed)
        };
        let listed = goal.check().filter(|check| check_info(check).is_some()).map(str::to_owned);
        let listed = Expectation { may_violate: Vec::from_iter(listed), ..Expectation::default() };
        let mut expect = Expectation { is_stated: true, ..Expectation::default() };
        for check in run(&listed).checks {
            if check.status == Status::Violated && check.decides && !requires(scenario, check.name)
            {
                expect.violated.push(check.name.to_owned());
            }
        }
        let verdict = run(&expect).verdict;
        expect.allow = verdict.failures().into_iter().filter_map(Finding::allowance).collect();
        expect.allow.sort_unstable();
        expect.allow.dedup();
        expect.is_stated = !(expect.allow.is_empty() && expect.violated.is_empty());
        internal::with_expectation(scenario, &expect).unwrap_or_else(|_| scenario.clone())
    }
}

/// Returns the check or rule of the finding that a replay follows, or else of the first failure.
/// An error in the test is skipped, because a smaller scenario would test even less.
#[must_use]
pub fn failure_to_shrink(scenario: &Scenario, findings: &[Finding]) -> Option<&'static str> {
    let harmful =
        || findings.iter().filter(|finding| !finding.is_about_test() && !finding.harm.is_unmet());
    let followed = internal::followed_check(scenario)
        .filter(|check| harmful().any(|finding| finding.checks.contains(check)));
    followed.or_else(|| {
        harmful().find(|finding| finding.standing < Standing::Expected)?.checks.first().copied()
    })
}

/// Returns a scenario that follows the finding which `goal` preserves.
#[must_use]
pub fn following_goal(scenario: &Scenario, goal: &Goal) -> Scenario {
    internal::following(scenario, goal.check().and_then(failure_named))
}

/// Resolves keys as `tribunal run` would resolve their file. Only the rules and the custom functions
/// of `original` remain, and no other option of its command.
fn standalone(keys: &ScenarioFile, original: &Scenario) -> Option<Scenario> {
    let scenario = Scenario::from_value(keys, FILE_NAME).ok()?;
    Some(Scenario { functions: original.functions, ..scenario })
}

/// Removes the faults and pinned choices that do nothing, because `run` would warn about them. This
/// takes only one more test, so it is done even if the reduction was stopped.
fn without_unused(
    criterion: &SameFailure<'_>,
    keys: ScenarioFile,
    evidence: Evidence,
) -> (ScenarioFile, Evidence) {
    let Observation { unused_faults, unused_pins, .. } = &evidence.run;
    if unused_faults.is_empty() && unused_pins.is_empty() {
        return (keys, evidence);
    }
    let mut smaller = keys.clone();
    remove_indexes(&mut smaller.faults, unused_faults);
    remove_indexes(&mut smaller.choices, unused_pins);
    match criterion.test(&smaller, &evidence).evidence {
        Some(evidence) => (smaller, evidence),
        None => (keys, evidence),
    }
}

fn size(keys: &ScenarioFile, evidence: &Evidence, runs: u64) -> Size {
    let Observation { events, random_faults, .. } = evidence.run;
    Size {
        events,
        faults: keys.faults.len() + random_faults,
        random_faults,
        pins: keys.choices.len(),
        clients: keys.producers.len() + keys.consumers.len(),
        runs,
    }
}

/// Returns the end of an example's name, and the phrase that says what its faults achieve.
fn harm_words(harm: Harm, check: &str) -> (String, String) {
    let (noun, effect) = match (harm, Guarantee::from_name(check)) {
        (Harm::Lost | Harm::Dropped, _) => ("lost-record", "lose a record"),
        (Harm::Skipped | Harm::BeforeStart, _) => ("skipped-record", "skip a record"),
        (Harm::Duplicated, _) => ("duplicate-record", "store a record twice"),
        (Harm::Reordered, _) => ("reordered-records", "reorder records"),
        (Harm::Reprocessed, _) => ("reprocessed-record", "process a record twice"),
        (Harm::Diverged, _) => ("diverged-replica", "make a replica diverge"),
        (Harm::Scattered, _) => ("moved-key", "write a key to two partitions"),
        (Harm::Stalled | Harm::Leaderless | Harm::Open | Harm::Unread, _) => {
            ("stall", "stall the cluster or a client")
        }
        (Harm::ClientError, _) => ("client-error", "make a client fail"),
        (_, Some(Guarantee::CommitsNeverGoBack)) => ("rewound-commit", "lower a committed offset"),
        (_, Some(Guarantee::OutputExactlyOnce)) => ("aborted-input", "process an aborted record"),
        (_, Some(Guarantee::NoAbortedRecords)) => ("aborted-record", "process an aborted record"),
        (_, Some(_)) => ("deleted-record", "delete a record too early"),
        (_, None) if check.is_empty() => ("failure", "fail the test"),
        (_, None) => {
            let name = check.to_lowercase().replace(|ch: char| !ch.is_ascii_alphanumeric(), "-");
            return (name, format!("violate {check}"));
        }
    };
    (noun.to_owned(), effect.to_owned())
}

/// An example that is reduced again keeps its name.
fn example_name(scenario: &str, noun: &str) -> String {
    if scenario.ends_with(noun) { scenario.to_owned() } else { format!("{scenario}-{noun}") }
}
