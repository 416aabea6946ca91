//! Grades an answer by applying it to each goal's scenario and evaluating the resulting runs.

mod gauge;
pub(crate) mod incident;
mod limits;
mod report;
pub(crate) mod runs;
mod stops;

pub(crate) use stops::StopRule;

use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use tribunal_core::check::{self, Status};
use tribunal_core::check::{CheckId, Harm};
use tribunal_core::choice::Randomness;
use tribunal_core::guide::Guide;
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::{Expectation, Functions, RuleBlock, Scenario, ScenarioError};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::Trace;
use tribunal_core::trial::Outcome;
use tribunal_core::trial::explore::{Plan, explore};
use tribunal_core::trial::verdict::Finding;

use super::answer::{AnswerSource, StudentAnswer};
use super::exercise::{Exercise, ExpectedValue, Goal, built_in_scenario, read_scenario};
use super::shop::Orders;
use super::{condition, on_call, rust, steps};

pub use gauge::Gauge;
use gauge::Meter;
use limits::{check_counts, check_event_counts, check_stalls};
pub use report::{GoalFailure, GoalResult, GradedEvents, GradedStep, Report, RunSpec};
use runs::Evidence;
use tribunal_core::scenario::file::{GuideEntry, Scalar, Time};

/// The first seed for goals that use many seeds. All students share this seed, so the same answer
/// always gets the same result and needs to be graded only once.
pub const FIRST_SEED: u64 = 1;

/// The number of seeds that are tried in addition to the scenario's own seed, so that an answer
/// cannot pass by coincidence.
const EXTRA_SEEDS: u64 = 3;

/// Returns the first seed for a salt. A salt is a word that gives each student different seeds. Two
/// salts rarely have the same first seed.
#[must_use]
pub fn first_seed(salt: Option<&str>) -> u64 {
    // FNV-1a gives the same hash on every platform.
    let fold = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    salt.map_or(FIRST_SEED, |salt| {
        salt.bytes().fold(0xcbf2_9ce4_8422_2325, fold) % 1_000_000 * 1_000 + 1_000
    })
}

/// Evaluates every goal of an exercise. If the answer is a seed, the seed must not be lower than
/// `first_seed`.
///
/// Returns an error if the answer's settings conflict with a goal's settings, if a Rust answer does
/// not compile, or if the exercise is a lab, which only the program can grade.
pub fn grade(
    exercise: &Exercise,
    answer: &StudentAnswer,
    first_seed: u64,
) -> Result<Report, ScenarioError> {
    collect(exercise, answer, first_seed, None)
}

/// Like [`grade`], but also appends the evidence for each evaluated goal.
pub(super) fn collect(
    exercise: &Exercise,
    answer: &StudentAnswer,
    first_seed: u64,
    mut evidence: Option<&mut Vec<Evidence>>,
) -> Result<Report, ScenarioError> {
    if exercise.is_lab() {
        return Err(AnswerSource { file: exercise.id, text: "" }.error(
            &(0..0),
            "only `tribunal learn` can grade a lab",
            "",
        ));
    }
    if let Some(task) = &exercise.on_call {
        return on_call::grade(exercise, task, answer, first_seed, evidence);
    }
    // A browser has no compiler, and this condition keeps the code out of its page.
    if !cfg!(target_family = "wasm")
        && let Some(task) = &exercise.rust
    {
        return rust::grade(exercise, task, answer, first_seed);
    }
    let mut report = Report::default();
    for goal in &exercise.goals {
        let meter =
            if evidence.is_some() { Meter::new(exercise, goal, answer) } else { Meter::default() };
        report.goals.push(match (goal.smallest_by, &goal.says) {
            (Some(by), _) => evaluate_minimality(exercise, goal, answer, by, first_seed),
            (None, Some(query)) => {
                evaluate_numeric_answer(exercise, goal, answer, query, first_seed, &meter)?
            }
            (None, None) => evaluate_fault_timings(exercise, goal, answer, first_seed, &meter)?,
        });
        if let Some(evidence) = &mut evidence {
            evidence.push(meter.finish());
        }
    }
    // The scenario's own settings can meet the goals, but the student has not chosen them.
    if answer.is_empty() && report.is_passed() {
        let why = "An answer must contain the settings, the seed or the faults that the task asks \
                   for."
            .to_owned();
        let failure = GoalFailure {
            found: "your file contains no answer".to_owned(),
            why,
            ..GoalFailure::default()
        };
        report.goals.iter_mut().for_each(|goal| goal.miss = Some(failure.clone()));
    }
    Ok(report)
}

/// Checks that the answer is minimal, meaning that reducing its settings makes at least one other
/// goal fail. The grader reruns the scenario with reduced settings, so the exercise does not need
/// to store the minimal value.
fn evaluate_minimality(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    by: u64,
    first_seed: u64,
) -> GoalResult {
    let lower = answer.reduced_by(by);
    let others = exercise.goals.iter().filter(|other| other.smallest_by.is_none());
    // If Kafka would reject the reduced settings, count the goal as failed.
    let mut results = others.map(|other| {
        evaluate_fault_timings(exercise, other, &lower, first_seed, &Meter::default())
            .is_ok_and(|goal_result| goal_result.miss.is_none())
    });
    let failure = (lower != *answer && results.all(|is_passed| is_passed)).then(|| {
        let settings: Vec<_> =
            lower.settings.iter().map(|(key, value)| format!("{key} = {value}")).collect();
        let found = format!(
            "the other goals also pass with a value that is {by} lower: {}",
            settings.join(", ")
        );
        GoalFailure { found, why: goal.why.clone(), ..GoalFailure::default() }
    });
    GoalResult { text: goal.text.clone(), miss: failure, reached_by: None }
}

/// Checks that the number in the answer equals the result of the query `query` in a run with the
/// answer's settings. The failure message does not reveal the correct number.
fn evaluate_numeric_answer(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    query: &str,
    first_seed: u64,
    meter: &Meter,
) -> Result<GoalResult, ScenarioError> {
    let key = exercise.may.say.as_deref().unwrap_or_default();
    let Some(answered) = answer.said else {
        let failure = GoalFailure {
            found: format!("your file has no line `{key} = …`"),
            why: goal.why.clone(),
            ..GoalFailure::default()
        };
        return Ok(GoalResult { text: goal.text.clone(), miss: Some(failure), reached_by: None });
    };
    let bounds = [
        format!(">= {}", answered.saturating_sub(goal.tolerance)),
        format!("<= {}", answered.saturating_add(goal.tolerance)),
    ];
    let values = bounds
        .map(|condition| ExpectedValue { ask: query.to_owned(), by: None, is: condition })
        .to_vec();
    let goal_result = measure_goal(
        exercise,
        &Goal { values, is_of_one_run: true, ..goal.clone() },
        answer,
        first_seed,
        None,
        meter,
    )?;
    let found = format!(
        "your answer sets `{key}` to {answered}, but the run with your settings gives a different \
         number"
    );
    Ok(GoalResult {
        miss: goal_result.miss.map(|failure| GoalFailure {
            found,
            steps: Vec::new(),
            why: goal.why.clone(),
            notes: Vec::new(),
            ..failure
        }),
        ..goal_result
    })
}

/// Evaluates a goal with each of its fault timings, and stops at the first failure.
fn evaluate_fault_timings(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    first_seed: u64,
    meter: &Meter,
) -> Result<GoalResult, ScenarioError> {
    let mut goal_result = measure_goal(exercise, goal, answer, first_seed, None, meter)?;
    for fault in &goal.moments {
        if goal_result.miss.is_some() {
            break;
        }
        let mut faults = goal.faults.clone();
        faults.pop();
        faults.push(fault.clone());
        goal_result = measure_goal(
            exercise,
            &Goal { faults, ..goal.clone() },
            answer,
            first_seed,
            None,
            meter,
        )?;
    }
    Ok(goal_result)
}

/// Evaluates one goal. `functions` contains the student's Rust functions, which can run only on the
/// current thread.
pub(super) fn evaluate_goal(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    first_seed: u64,
    functions: Option<Functions>,
) -> Result<GoalResult, ScenarioError> {
    measure_goal(exercise, goal, answer, first_seed, functions, &Meter::default())
}

fn measure_goal(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    first_seed: u64,
    functions: Option<Functions>,
    meter: &Meter,
) -> Result<GoalResult, ScenarioError> {
    let goal_result = |failure, passing_run| GoalResult {
        text: goal.text.clone(),
        miss: failure,
        reached_by: passing_run,
    };
    let without_run = |found, reason: &str| GoalFailure {
        found,
        why: reason.to_owned(),
        ..GoalFailure::default()
    };
    if let Some(found) = stops::violation(exercise, goal, answer) {
        return Ok(goal_result(Some(without_run(found, &goal.why)), None));
    }
    if goal.faults_at_most.is_some() || !goal.same_value.is_empty() || goal.acls.is_some() {
        return Ok(goal_result(
            check_static_goal(exercise, goal, answer)?.map(|found| without_run(found, &goal.why)),
            None,
        ));
    }
    let last_seed = exercise
        .seed_range
        .map_or(u64::MAX, |count| first_seed.saturating_add(count).saturating_sub(1));
    if answer
        .seed
        .is_some_and(|seed| !(first_seed..=last_seed).contains(&seed) && first_seed != FIRST_SEED)
    {
        let end =
            exercise.seed_range.map_or_else(String::new, |_| format!(" and end at {last_seed}"));
        let found = format!("your seeds start at {first_seed}{end}");
        return Ok(goal_result(
            Some(without_run(
                found,
                "The salt gives each student a different range of seeds to search.",
            )),
            None,
        ));
    }
    let mut run = run_spec(exercise, goal, answer);
    let mut scenario =
        Scenario { functions: functions.unwrap_or_default(), ..scenario(exercise, goal, &run)? };
    let run_trial = |scenario: &Scenario, run: &RunSpec, seed, keep_trace| {
        let outcome =
            scripted_trial(scenario).keep_trace(keep_trace).with_client_summary().run(seed);
        meter.observe(goal, scenario, run, &outcome);
        outcome
    };

    let fails = |scenario: &Scenario, run: &RunSpec, seed| {
        let outcome = run_trial(scenario, run, seed, needs_events(goal));
        first_violation(goal, scenario, &outcome).is_some()
    };
    if goal.seeds == 0 {
        run.seed = answer.seed.unwrap_or(scenario.seed);
    } else {
        let first = if exercise.may.seed { first_seed } else { FIRST_SEED };
        let mut seeds = first..first.saturating_add(goal.seeds);
        let fails = |seed| fails(&scenario, &run, seed);
        let public = if functions.is_some() {
            seeds.find(|seed| fails(*seed))
        } else {
            lowest_failing_seed(seeds, fails)
        };
        match public.or_else(|| exercise.private_seeds.iter().copied().find(|seed| fails(*seed))) {
            Some(seed) => run.seed = seed,
            None => return Ok(goal_result(None, None)),
        }
    }
    let mut outcome = run_trial(&scenario, &run, run.seed, true);
    let is_single_run =
        goal.seeds > 0 || goal.is_of_one_run || answer.seed.is_some() || functions.is_some();
    if !is_single_run && first_violation(goal, &scenario, &outcome).is_none() {
        // Most lessons disable randomness so that the run always matches the lesson's guide. Enable
        // randomness here, so that other seeds produce different runs.
        let others = RunSpec { is_lucky: scenario.luck == Randomness::None, ..run.clone() };
        let randomized = self::scenario(exercise, goal, &others)?;
        // Use the same seeds for every student. Each seed produces different latencies, so a limit
        // that works for these seeds might not work for a student's personal seeds.
        let seeds = FIRST_SEED..FIRST_SEED + EXTRA_SEEDS;
        let fails = |seed| fails(&randomized, &others, seed);
        let private = || exercise.private_seeds.iter().copied().find(|seed| fails(*seed));
        if let Some(seed) = lowest_failing_seed(seeds, fails).or_else(private) {
            (run, scenario) = (RunSpec { seed, ..others }, randomized);
            outcome = run_trial(&scenario, &run, seed, true);
        }
    }
    let (Some(found), Some(trace)) = (first_violation(goal, &scenario, &outcome), &outcome.trace)
    else {
        run.at = outcome
            .checks
            .iter()
            .find(|check| check.status == Status::Violated)
            .and_then(|check| check.step);
        return Ok(goal_result(
            None,
            (exercise.may.set.is_empty() && exercise.shop.is_none()).then_some(run),
        ));
    };
    let steps = found.steps(&scenario, &outcome, trace);
    // If a client waited too long, open the run at the start of the wait, where the student can see
    // what the client is waiting for.
    let is_wait = matches!(found.evidence, EvidenceSource::Wait(..));
    run.at = if is_wait { steps.first() } else { steps.last() }.copied();
    meter.observe_failure(goal, &scenario, &run, &outcome);
    // In a Rust exercise, the faults come from the scenario and not from the student.
    let uses_built_in_functions = functions.is_none();
    let unused = outcome
        .summary
        .faults
        .iter()
        .filter(|fault| uses_built_in_functions && !fault.is_random && fault.effect.is_empty());
    let reason = match found.check_name {
        Some(check) if check == CheckId::AssertionsHold.name() => {
            "A process halts immediately when it detects that its own state is invalid."
        }
        _ => &goal.why,
    };
    let mut failure = GoalFailure {
        run: Some(prepare_failing_run(
            exercise,
            run,
            functions.is_some() || !goal.adds.is_empty(),
            &outcome,
        )),
        rule: found.check_name.and_then(check::check_info).copied(),
        steps: steps.iter().filter_map(|step| graded_step(trace, *step)).collect(),
        notes: Vec::new(),
        found: unused.fold(found.text.clone(), |text, fault| {
            format!("{text}\nthis fault had no effect: {}", fault.text)
        }),
        why: reason.to_owned(),
    };
    // The diagnosis knows only Kafka's rules, so it would blame them for a bug in the student's
    // function.
    if uses_built_in_functions {
        incident::explain(&mut failure, &found.evidence, &scenario, &outcome);
    }
    Ok(goal_result(Some(failure), None))
}

fn needs_events(goal: &Goal) -> bool {
    !goal.values.is_empty()
        || !goal.keys_in_order.is_empty()
        || !goal.orders.is_empty()
        || !goal.tallies.is_empty()
}

/// Evaluates a goal that needs no run, and describes how the answer fails it.
fn check_static_goal(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
) -> Result<Option<String>, ScenarioError> {
    if let Some(max) = goal.faults_at_most {
        let count = answer.faults.len();
        return Ok(
            (count > max).then(|| format!("your file has {count} faults, but the limit is {max}"))
        );
    }
    if let Some(bounds) = &goal.acls {
        return bounds.violation(&exercise.scenario()?.with_settings(&answer.settings)?);
    }
    let value = |key: &String| {
        answer.settings.iter().find(|(known, _)| known == key).map(|(_, value)| value)
    };
    let is_same =
        goal.same_value.iter().all(|key| value(key) == goal.same_value.first().and_then(value));
    Ok((!is_same).then(|| {
        format!("your file does not set {} to the same value", goal.same_value.join(" and "))
    }))
}

/// Prepares a failing run for the terminal UI. The run's events are recorded if no command can
/// reproduce the run. No command can reproduce a run that uses the student's `shop.toml`, the
/// student's function or a goal's additional TOML. `uses_student_code` is set if the run uses the
/// student's function or additional TOML.
pub(super) fn prepare_failing_run(
    exercise: &Exercise,
    run: RunSpec,
    uses_student_code: bool,
    outcome: &Outcome,
) -> RunSpec {
    let Some(trace) =
        outcome.trace.as_ref().filter(|_| uses_student_code || run.scenario.is_some())
    else {
        return run;
    };
    let base_scenario = format!("{}.trace", exercise.id);
    let recorded = Some(GradedEvents(Arc::new(trace.clone())));
    RunSpec {
        story: base_scenario,
        settings: Vec::new(),
        faults: Vec::new(),
        is_lucky: false,
        scenario: None,
        recorded,
        ..run
    }
}

/// Returns the lowest failing seed, searching on all cores.
fn lowest_failing_seed(seeds: Range<u64>, fails: impl Fn(u64) -> bool + Sync) -> Option<u64> {
    let mut lowest: Option<u64> = None;
    explore(&Plan::from_seeds(seeds), fails, |seed, fails| {
        if fails {
            lowest = Some(lowest.map_or(seed, |earlier| earlier.min(seed)));
        }
        if lowest.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    lowest
}

pub(super) fn run_spec(exercise: &Exercise, goal: &Goal, answer: &StudentAnswer) -> RunSpec {
    let name = goal.story.as_ref().unwrap_or(&exercise.story);
    RunSpec {
        story: exercise.pack.path_on_disk(name).unwrap_or_else(|| name.clone()),
        seed: 0,
        is_lucky: false,
        // If a setting appears more than once, the last value wins.
        settings: exercise
            .settings()
            .chain(answer.settings.clone())
            .chain(goal.set.clone())
            .collect(),
        faults: exercise.faults.iter().chain(&answer.faults).chain(&goal.faults).cloned().collect(),
        at: None,
        scenario: answer
            .scenario
            .clone()
            .or_else(|| exercise.scenario_text(name).map(str::to_owned)),
        recorded: None,
    }
}

/// Builds the scenario for a run. The scenario's expectations come from the goal, and its guide
/// contains only the goal's queries.
pub(super) fn scenario(
    exercise: &Exercise,
    goal: &Goal,
    run: &RunSpec,
) -> Result<Scenario, ScenarioError> {
    let (name, text) = match &run.scenario {
        Some(text) if exercise.shop.is_some() => ("shop", text.as_str()),
        Some(text) => (run.story.trim_end_matches(".toml"), text.as_str()),
        None => built_in_scenario(&run.story)?,
    };
    let revision = if exercise.shop.is_some() {
        exercise.revision
    } else {
        exercise.scenario_revision(goal.story.as_ref().unwrap_or(&exercise.story))
    };
    let file = format!("{name}.toml");
    let time = |text: &str| {
        Time::try_from(Scalar::new(&text)).map_err(|reason| {
            AnswerSource { file: &file, text }.error(&(0..text.len()), reason, "correct the goal")
        })
    };
    let mut query_steps = Vec::new();
    for (index, value) in goal.values.iter().enumerate() {
        query_steps.push(GuideEntry {
            at: Some(time(goal.from.as_deref().unwrap_or("0s"))?),
            text: marker(index),
            ask: Some(value.ask.clone()),
            by: value.by.as_deref().map(time).transpose()?,
            ..GuideEntry::default()
        });
    }
    let mut scenario = read_scenario(&format!("{text}\n{}\n", goal.adds), &file, revision)?
        .edited(|keys| keys.guide.extend(query_steps))?
        .with_settings(&run.settings)?;
    for fault in &run.faults {
        scenario = scenario.with_fault(fault)?;
    }
    if run.is_lucky {
        scenario = scenario.with_randomness(Randomness::Seeded)?;
    }
    let is_query_step = |text: &str| (0..goal.values.len()).any(|index| text == marker(index));
    scenario.guide.retain(|guide_step| is_query_step(&guide_step.text));
    // The checks that are listed in the goal are evaluated even if the settings do not guarantee
    // them.
    let expect = Expectation {
        violated: goal.violated.clone(),
        holds: goal.holds.clone(),
        allow: scenario.expect.allow.clone(),
        ..Expectation::default()
    };
    scenario.rules = vec![RuleBlock {
        name: goal.text.clone(),
        set: scenario.settings.clone(),
        expect: expect.clone(),
    }];
    scenario.expect = expect;
    scenario.allowed.clear();
    Ok(scenario)
}

/// Rounds a duration down to whole milliseconds, the precision that the tasks use.
fn floor_to_ms(length: Duration) -> Duration {
    Duration::from_millis(length.as_millis())
}

/// Returns the text that identifies the guide entry for one of the goal's queries.
fn marker(index: usize) -> String {
    format!("value {index} of the goal")
}

/// A way in which a run fails a goal.
pub(super) struct GoalViolation<'a> {
    text: String,
    check_name: Option<&'a str>,
    evidence: EvidenceSource<'a>,
}

/// The source of the steps that explain a failure.
enum EvidenceSource<'a> {
    Check(&'a str),
    Count(&'a str, &'a str),
    Value(Vec<Step>),
    /// The name of a way in which orders fail, and the steps of those orders.
    Orders(&'static str, Vec<Step>),
    Wait(Option<String>, Instant, Duration),
    /// A consumer or a group, whether it has too many records, and the steps of its count.
    Consumed(String, bool, Vec<Step>),
}

impl GoalViolation<'_> {
    fn steps(&self, scenario: &Scenario, outcome: &Outcome, trace: &Trace) -> Vec<Step> {
        let steps = match &self.evidence {
            EvidenceSource::Check(name) => outcome
                .check(name)
                .map(|check| steps::for_violation(trace, check))
                .unwrap_or_default(),
            EvidenceSource::Count(name, condition) => {
                steps::for_count(scenario, &trace.events, name, condition)
            }
            EvidenceSource::Value(steps)
            | EvidenceSource::Orders(_, steps)
            | EvidenceSource::Consumed(.., steps) => {
                steps.iter().skip(steps.len().saturating_sub(2)).copied().collect()
            }
            EvidenceSource::Wait(client, from, length) => {
                let names = trace.names();
                let find = |name: &str| {
                    names.processes().find(|(_, known)| *known == name).map(|(process, _)| process)
                };
                let client: Option<ProcessId> = client.as_deref().and_then(find);
                steps::for_stall(&trace.events, client, *from, from.plus(*length))
            }
        };
        let is_count = matches!(self.evidence, EvidenceSource::Count(..));
        if steps.is_empty() && !is_count { steps::for_missing_event(trace) } else { steps }
    }
}

/// Returns the first way in which the run fails the goal, if there is one.
pub(super) fn first_violation<'a>(
    goal: &'a Goal,
    scenario: &Scenario,
    outcome: &Outcome,
) -> Option<GoalViolation<'a>> {
    let failures = outcome.verdict.failures();
    let failed = |names: &'a [String], predicate: fn(&Finding) -> bool| {
        names.iter().find(|name| {
            failures.iter().any(|failure| failure.check == *name && predicate(failure))
        })
    };
    let detail = |name: &str| outcome.check(name).map_or("", |check| &check.detail);
    let from_check = |name: &'a String, text| {
        Some(GoalViolation { text, check_name: Some(name), evidence: EvidenceSource::Check(name) })
    };
    if let Some(name) = failed(&goal.holds, Finding::is_violated_check) {
        return from_check(name, detail(name).to_owned());
    }
    // A check that was never exercised does not count as passed. For example, with acks=0 no
    // acknowledged record can be lost, but only because no record is ever acknowledged.
    if let Some(name) = failed(&goal.holds, |failure| failure.harm == Harm::NothingTested) {
        return from_check(name, format!("this run never exercised the check ({})", detail(name)));
    }
    if let Some(name) = failed(&goal.violated, |failure| failure.harm == Harm::MissingViolation) {
        return from_check(name, format!("this run did not violate the check ({})", detail(name)));
    }
    // A goal states only some of the checks and counts. However, an answer must not protect a
    // guarantee by keeping the faults from firing, by skipping records or by leaving a partition
    // without a leader.
    let evasion = || {
        let is_evasion = |failure: &&Finding| {
            failure.allowance() == Some(Harm::Unused)
                || (failure.key().harm == Harm::Skipped && !failure.is_count())
                || matches!(failure.key().harm, Harm::Leaderless | Harm::ServiceWithoutFunction)
        };
        // An answer can make an admin command unnecessary, for example by creating the partitions
        // in advance.
        let failure = failures
            .iter()
            .copied()
            .filter(|failure| failure.harm != Harm::AdminRejected)
            .find(is_evasion)
            .filter(|_| goal.violated.is_empty())?;
        Some(GoalViolation {
            text: failure.detail.clone(),
            check_name: None,
            evidence: EvidenceSource::Value(failure.step.into_iter().collect()),
        })
    };
    let reordering = || {
        let trace = outcome.trace.as_ref()?;
        let (key, steps) = goal
            .keys_in_order
            .iter()
            .find_map(|key| Some((key, steps::for_reordering(trace, key)?)))?;
        let text = format!("the records with key {key} were processed out of order");
        Some(GoalViolation { text, check_name: None, evidence: EvidenceSource::Value(steps) })
    };
    check_values(goal, scenario, outcome)
        .or_else(reordering)
        .or_else(|| check_orders(goal, outcome))
        .or_else(|| check_counts(goal, outcome))
        .or_else(|| check_event_counts(goal, outcome.trace.as_ref()?))
        .or_else(|| check_stalls(goal, outcome.account.as_ref()?))
        .or_else(evasion)
}

fn check_values<'a>(
    goal: &Goal,
    scenario: &Scenario,
    outcome: &Outcome,
) -> Option<GoalViolation<'a>> {
    if goal.values.is_empty() {
        return None;
    }
    let guide = Guide::from_run(scenario, outcome.events(), &outcome.checks);
    goal.values.iter().enumerate().find_map(|(index, value)| {
        // The text of the last stop also names the next lesson.
        let query_step =
            guide.moments.iter().find(|guide_step| guide_step.text.starts_with(&marker(index)));
        let answer = query_step.and_then(|guide_step| guide_step.question.as_ref());
        let Some(answer) = answer.map(|question| &question.answer) else {
            // With these settings, the query refers to something that does not exist, such as a
            // missing partition.
            let text = format!("the query \"{}\" has no result with these settings", value.ask);
            return Some(GoalViolation {
                text,
                check_name: None,
                evidence: EvidenceSource::Value(Vec::new()),
            });
        };
        let is_met = condition::is_met(&value.is, &answer.right);
        let consumer = ["records processed by ", "records read by "]
            .iter()
            .find_map(|it| value.ask.strip_prefix(it));
        let is_number = answer.right.parse::<u64>().is_ok();
        let found = || GoalViolation {
            text: match is_number && goal.says.is_none() {
                true => {
                    format!("{} The goal is {}.", answer.statement, condition::describe(&value.is))
                }
                false => answer.statement.clone(),
            },
            check_name: None,
            evidence: match consumer {
                Some(name) => EvidenceSource::Consumed(
                    name.to_owned(),
                    condition::is_exceeded(&value.is, &answer.right),
                    answer.because.clone(),
                ),
                None => EvidenceSource::Value(answer.because.clone()),
            },
        };
        (!is_met).then(found)
    })
}

fn check_orders<'a>(goal: &Goal, outcome: &Outcome) -> Option<GoalViolation<'a>> {
    let orders = Orders::from_trace(outcome.trace.as_ref().filter(|_| !goal.orders.is_empty())?);
    let failed_orders = orders.failures().filter_map(|(name, failed_orders, description)| {
        Some((name, goal.orders.get(name)?, failed_orders, description))
    });
    let mut unmet = failed_orders.filter(|(_, condition, failed_orders, _)| {
        !condition::is_met(condition, &failed_orders.count.to_string())
    });
    unmet.next().map(|(name, condition, failed_orders, description)| {
        let text = format!(
            "{} of {} orders {description}, but the goal is {}",
            failed_orders.count,
            orders.taken,
            condition::describe(condition)
        );
        GoalViolation {
            text,
            check_name: None,
            evidence: EvidenceSource::Orders(name, failed_orders.steps),
        }
    })
}

pub(crate) fn graded_step(trace: &Trace, step: Step) -> Option<GradedStep> {
    let event = trace.event(step)?;
    let names = trace.names();
    let words = event.text(&names, &trace.events).words;
    let text = if event.process == ProcessId::World {
        words
    } else {
        format!("{} {words}", names.process(event.process))
    };
    Some(GradedStep { step, time: event.at.to_string(), text })
}
