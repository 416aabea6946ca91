//! Grades an answer by applying it to each goal's scenario and evaluating the resulting runs.

use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::Arc;

use tribunal::check::{self, Account, Claim, Status};
use tribunal::choice::Luck;
use tribunal::guide::Guide;
use tribunal::ids::{ProcessId, Step};
use tribunal::scenario::{Document, Expectation, Functions, RuleBlock, Scenario, ScenarioError, embedded};
use tribunal::time::{Duration, Instant};
use tribunal::trace::{Trace, TraceError};
use tribunal::trial::explore::{Plan, explore};
use tribunal::trial::verdict::{Allowance, FailureKind, FailureReason};
use tribunal::trial::{Outcome, Trial};
use tribunal_console::files::quoted;

use super::answer::StudentAnswer;
use super::exercise::{Exercise, ExpectedValue, Goal};
use super::shop::Orders;
use super::{rust, steps, wanted};

/// The first seed for goals that use many seeds. All students share this seed, so the same answer always gets the same result and
/// needs to be graded only once.
pub const FIRST_SEED: u64 = 1;

/// The number of seeds that are tried in addition to the scenario's own seed, so that an answer cannot pass by coincidence.
const OTHER_SEEDS: u64 = 3;

/// Returns the first seed for a salt. A salt is a word that gives each student different seeds. Two salts rarely have the same
/// first seed.
#[must_use]
pub fn first_seed(salt: Option<&str>) -> u64 {
    // FNV-1a gives the same hash on every platform.
    let fold = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    salt.map_or(FIRST_SEED, |salt| salt.bytes().fold(0xcbf2_9ce4_8422_2325, fold) % 1_000_000 * 1_000 + 1_000)
}

/// The result of grading an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The result of each goal, in the order that the exercise defines.
    pub goals: Vec<Judged>,
    /// Whether the answer passed an earlier release's version of the exercise instead of the current version.
    pub is_of_earlier: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judged {
    pub text: String,
    /// The failure, or `None` if the goal passed.
    pub miss: Option<Miss>,
    /// The run that met the goal, if the exercise asks the student to provoke a particular outcome. The student can then watch that
    /// run.
    pub reached_by: Option<RunSpec>,
}

/// The reason why a goal failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Miss {
    /// The failing run, or `None` if the failure was detected without a run.
    pub run: Option<RunSpec>,
    /// The check that the goal refers to.
    pub rule: Option<Claim>,
    /// A description of the failure, such as the message of a violated check.
    pub found: String,
    /// Up to two steps that explain the failure.
    pub steps: Vec<GradedStep>,
    /// A short explanation of the cause.
    pub why: String,
    /// Additional notes, such as faults in the answer that had no effect.
    pub notes: Vec<String>,
}

/// A step, formatted for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GradedStep {
    pub step: Step,
    /// The simulated time, such as `1.204s`.
    pub time: String,
    pub text: String,
}

/// The parameters of a run that the terminal UI can open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunSpec {
    pub story: String,
    pub seed: u64,
    /// Whether to enable seeded randomness, even though the scenario itself makes no random choices.
    pub is_lucky: bool,
    pub settings: Vec<(String, String)>,
    pub faults: Vec<String>,
    /// The step at which to open the run.
    pub at: Option<Step>,
    /// The complete scenario text, if the scenario is the student's `shop.toml` instead of a built-in scenario.
    pub scenario: Option<String>,
    /// The recorded events of a run that depends on the student's code or shop file. If events were recorded, the `story` field
    /// holds the name of the trace file.
    pub recorded: Option<GradedEvents>,
}

/// The events of a run. Equality compares pointers, not contents.
#[derive(Clone, Debug)]
pub struct GradedEvents(pub Arc<Trace>);

impl PartialEq for GradedEvents {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for GradedEvents {}

impl Report {
    #[must_use]
    pub fn is_passed(&self) -> bool {
        self.goals.iter().all(|goal| goal.miss.is_none())
    }

    /// Returns the most useful run to watch: the first failing run or, if the answer passed, a run that met its goal.
    #[must_use]
    pub fn run(&self) -> Option<&RunSpec> {
        if self.is_passed() {
            return self.goals.iter().find_map(|goal| goal.reached_by.as_ref());
        }
        // Comparing the student's function with the built-in function produces no run to watch. If that comparison fails, use the
        // next failed goal, whose run shows how the bug affects a cluster.
        self.misses().find_map(|(_, miss)| miss.run.as_ref())
    }

    /// Returns the first failed goal.
    #[must_use]
    pub fn first_miss(&self) -> Option<(&Judged, &Miss)> {
        self.misses().next()
    }

    /// Returns the failed goals.
    pub fn misses(&self) -> impl Iterator<Item = (&Judged, &Miss)> {
        self.goals.iter().filter_map(|goal| Some((goal, goal.miss.as_ref()?)))
    }

    /// Writes a trace file to `folder` for each failing run that cannot be reproduced with a command.
    pub fn save_traces(&mut self, folder: &Path) -> Result<(), TraceError> {
        let runs = self.goals.iter_mut().filter_map(|goal| goal.miss.as_mut()?.run.as_mut());
        for (index, run) in runs.enumerate() {
            let Some(GradedEvents(trace)) = &run.recorded else { continue };
            let name = if index == 0 { run.story.clone() } else { format!("{index}-{}", run.story) };
            let file = folder.join(name);
            trace.write(&file)?;
            run.story = file.display().to_string();
        }
        Ok(())
    }
}

impl RunSpec {
    /// Returns the command that opens the run.
    #[must_use]
    pub fn command(&self) -> String {
        let mut command = format!("tribunal watch {}", quoted(&self.story));
        if self.recorded.is_none() {
            command += &format!(" --seed {:#x}", self.seed);
        }
        for (key, value) in &self.settings {
            command += &format!(" --set {}", quoted(&format!("{key}={value}")));
        }
        for fault in &self.faults {
            command += &format!(" --fault {}", quoted(fault));
        }
        if self.is_lucky {
            command += " --randomness seeded";
        }
        self.at.map_or(command.clone(), |at| format!("{command} --at {}", at.0))
    }
}

/// Evaluates every goal of an exercise. If the answer is a seed, the seed must not be lower than `first_seed`.
///
/// Returns an error if the answer's settings conflict with a goal's settings, or if a Rust answer does not compile.
pub fn grade(exercise: &Exercise, answer: &StudentAnswer, first_seed: u64) -> Result<Report, ScenarioError> {
    if let Some(task) = &exercise.rust {
        return rust::grade(exercise, task, answer, first_seed);
    }
    let judged = |goal: &Goal| match (goal.smallest_by, &goal.says) {
        (Some(by), _) => Ok(judge_smallest(exercise, goal, answer, by, first_seed)),
        (None, Some(ask)) => judge_said(exercise, goal, answer, ask, first_seed),
        (None, None) => judge_moments(exercise, goal, answer, first_seed),
    };
    Ok(Report { goals: exercise.goals.iter().map(judged).collect::<Result<_, ScenarioError>>()?, ..Report::default() })
}

/// Checks that the answer is minimal, meaning that reducing its settings makes at least one other goal fail. The grader reruns the
/// scenario with reduced settings, so the exercise does not need to store the minimal value.
fn judge_smallest(exercise: &Exercise, goal: &Goal, answer: &StudentAnswer, by: u64, first_seed: u64) -> Judged {
    let lower = answer.lowered(by);
    let others = exercise.goals.iter().filter(|other| other.smallest_by.is_none());
    // If Kafka would reject the reduced settings, count the goal as failed.
    let mut reached =
        others.map(|other| judge_moments(exercise, other, &lower, first_seed).is_ok_and(|judged| judged.miss.is_none()));
    let miss = (lower != *answer && reached.all(|is_reached| is_reached)).then(|| {
        let settings: Vec<_> = lower.settings.iter().map(|(key, value)| format!("{key} = {value}")).collect();
        let found = format!("the other goals also pass with a value that is {by} lower: {}", settings.join(", "));
        Miss { found, why: goal.why.clone(), ..Miss::default() }
    });
    Judged { text: goal.text.clone(), miss, reached_by: None }
}

/// Checks that the number in the answer equals the result of the query `ask` in a run with the answer's settings. The failure
/// message does not reveal the correct number.
fn judge_said(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    ask: &str,
    first_seed: u64,
) -> Result<Judged, ScenarioError> {
    let key = exercise.may.say.as_deref().unwrap_or_default();
    let Some(said) = answer.said else {
        let miss = Miss { found: format!("your file has no line `{key} = …`"), why: goal.why.clone(), ..Miss::default() };
        return Ok(Judged { text: goal.text.clone(), miss: Some(miss), reached_by: None });
    };
    let bounds = [format!(">= {}", said.saturating_sub(goal.tolerance)), format!("<= {}", said.saturating_add(goal.tolerance))];
    let values = bounds.map(|is| ExpectedValue { ask: ask.to_owned(), by: None, is }).to_vec();
    let judged = judge(exercise, &Goal { values, is_of_one_run: true, ..goal.clone() }, answer, first_seed, None)?;
    let found = format!("your answer sets `{key}` to {said}, but the run with your settings gives a different number");
    Ok(Judged { miss: judged.miss.map(|miss| Miss { found, steps: Vec::new(), ..miss }), ..judged })
}

/// Evaluates a goal with each of its fault timings, and stops at the first failure.
fn judge_moments(exercise: &Exercise, goal: &Goal, answer: &StudentAnswer, first_seed: u64) -> Result<Judged, ScenarioError> {
    let mut judged = judge(exercise, goal, answer, first_seed, None)?;
    for fault in &goal.moments {
        if judged.miss.is_some() {
            break;
        }
        let mut faults = goal.faults.clone();
        faults.pop();
        faults.push(fault.clone());
        judged = judge(exercise, &Goal { faults, ..goal.clone() }, answer, first_seed, None)?;
    }
    Ok(judged)
}

/// Evaluates one goal. `functions` contains the student's Rust functions, which can run only on the current thread.
pub(super) fn judge(
    exercise: &Exercise,
    goal: &Goal,
    answer: &StudentAnswer,
    first_seed: u64,
    functions: Option<Functions>,
) -> Result<Judged, ScenarioError> {
    let judged = |miss, reached_by| Judged { text: goal.text.clone(), miss, reached_by };
    let without_run =
        |found, why: &str| Miss { run: None, rule: None, found, steps: Vec::new(), why: why.to_owned(), notes: Vec::new() };
    if goal.faults_at_most.is_some() || !goal.same_value.is_empty() || goal.acls.is_some() {
        return Ok(judged(found_in_answer(exercise, goal, answer)?.map(|found| without_run(found, &goal.why)), None));
    }
    if answer.seed.is_some_and(|seed| seed < first_seed && first_seed != FIRST_SEED) {
        let found = format!("your seeds start at {first_seed}");
        return Ok(judged(Some(without_run(found, "The salt gives each student a different range of seeds to search.")), None));
    }
    let mut run = run_of(exercise, goal, answer);
    let mut scenario = Scenario { functions: functions.unwrap_or_default(), ..scenario(goal, &run)? };
    let hold = |scenario: &Scenario, seed, keep_trace| Trial::of(scenario).keep_trace(keep_trace).with_client_summary().run(seed);
    let needs_events =
        !goal.values.is_empty() || !goal.keys_in_order.is_empty() || !goal.orders.is_empty() || !goal.tallies.is_empty();
    let is_missed = |scenario: &Scenario, seed| found(goal, scenario, &hold(scenario, seed, needs_events)).is_some();
    if goal.seeds == 0 {
        run.seed = answer.seed.unwrap_or(scenario.seed);
    } else {
        let first = if exercise.may.seed { first_seed } else { FIRST_SEED };
        let mut seeds = first..first.saturating_add(goal.seeds);
        let is_missed = |seed| is_missed(&scenario, seed);
        match if functions.is_some() { seeds.find(|seed| is_missed(*seed)) } else { lowest(seeds, is_missed) } {
            Some(seed) => run.seed = seed,
            None => return Ok(judged(None, None)),
        }
    }
    let mut outcome = hold(&scenario, run.seed, true);
    let is_of_one_run = goal.seeds > 0 || goal.is_of_one_run || answer.seed.is_some() || functions.is_some();
    if !is_of_one_run && found(goal, &scenario, &outcome).is_none() {
        // Most lessons disable randomness so that the run always matches the lesson's guide. Enable randomness here, so that other
        // seeds produce different runs.
        let others = RunSpec { is_lucky: scenario.luck == Luck::None, ..run.clone() };
        let lucky = self::scenario(goal, &others)?;
        // Use the same seeds for every student. Each seed produces different latencies, so a limit that works for these seeds might
        // not work for a student's personal seeds.
        let seeds = FIRST_SEED..FIRST_SEED + OTHER_SEEDS;
        if let Some(seed) = lowest(seeds, |seed| is_missed(&lucky, seed)) {
            (run, scenario) = (RunSpec { seed, ..others }, lucky);
            outcome = hold(&scenario, seed, true);
        }
    }
    let (Some(found), Some(trace)) = (found(goal, &scenario, &outcome), &outcome.trace) else {
        run.at = outcome.checks.iter().find(|check| check.status == Status::Violated).and_then(|check| check.step);
        return Ok(judged(None, (exercise.may.set.is_empty() && exercise.shop.is_none()).then_some(run)));
    };
    let steps = found.steps(&scenario, &outcome, trace);
    // If a client waited too long, open the run at the start of the wait, where the student can see what the client is waiting for.
    let is_wait = matches!(found.where_from, EvidenceSource::Wait(..));
    run.at = if is_wait { steps.first() } else { steps.last() }.copied();
    // In a Rust exercise, the faults come from the scenario and not from the student.
    let is_theirs = functions.is_none();
    let notes = outcome.summary.faults.iter().filter(|fault| is_theirs && !fault.is_random && fault.effect.is_nothing());
    let why = match found.rule {
        Some("assertions-hold") => "A process halts immediately when it detects that its own state is invalid.",
        _ => &goal.why,
    };
    let miss = Miss {
        run: Some(recorded(exercise, run, functions.is_some() || !goal.adds.is_empty(), &outcome)),
        rule: found.rule.and_then(check::claim).copied(),
        steps: steps.iter().filter_map(|step| moment(trace, *step)).collect(),
        notes: notes.map(|fault| format!("this fault had no effect: {}", fault.text)).collect(),
        found: found.text,
        why: why.to_owned(),
    };
    Ok(judged(Some(miss), None))
}

/// Evaluates a goal that needs no run, and describes how the answer fails it.
fn found_in_answer(exercise: &Exercise, goal: &Goal, answer: &StudentAnswer) -> Result<Option<String>, ScenarioError> {
    if let Some(most) = goal.faults_at_most {
        let count = answer.faults.len();
        return Ok((count > most).then(|| format!("your file has {count} faults, but the limit is {most}")));
    }
    if let Some(bounds) = &goal.acls {
        return bounds.violation(&exercise.scenario()?.with_settings(&answer.settings)?);
    }
    let value = |key: &String| answer.settings.iter().find(|(known, _)| known == key).map(|(_, value)| value);
    let is_same = goal.same_value.iter().all(|key| value(key) == goal.same_value.first().and_then(value));
    Ok((!is_same).then(|| format!("your file does not set {} to the same value", goal.same_value.join(" and "))))
}

/// Prepares a failing run for the terminal UI. The run's events are recorded if no command can reproduce the run. No command can
/// reproduce a run that uses the student's `shop.toml`, the student's function or a goal's additional TOML. `is_own` is set if the
/// run uses the student's function or additional TOML.
pub(super) fn recorded(exercise: &Exercise, run: RunSpec, is_own: bool, outcome: &Outcome) -> RunSpec {
    let Some(trace) = outcome.trace.as_ref().filter(|_| is_own || run.scenario.is_some()) else { return run };
    let story = format!("{}.trace", exercise.id);
    let recorded = Some(GradedEvents(Arc::new(trace.clone())));
    RunSpec { story, settings: Vec::new(), faults: Vec::new(), is_lucky: false, scenario: None, recorded, ..run }
}

/// Returns the lowest failing seed, searching on all cores.
fn lowest(seeds: Range<u64>, is_missed: impl Fn(u64) -> bool + Sync) -> Option<u64> {
    let mut lowest: Option<u64> = None;
    explore(&Plan::of(seeds), is_missed, |seed, is_missed| {
        if is_missed {
            lowest = Some(lowest.map_or(seed, |earlier| earlier.min(seed)));
        }
        if lowest.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    lowest
}

pub(super) fn run_of(exercise: &Exercise, goal: &Goal, answer: &StudentAnswer) -> RunSpec {
    let own = goal.set.iter().map(|(key, value)| (key.clone(), value.clone()));
    RunSpec {
        story: goal.story.as_ref().unwrap_or(&exercise.story).clone(),
        seed: 0,
        is_lucky: false,
        // If a setting appears more than once, the last value wins.
        settings: answer.settings.iter().cloned().chain(own).collect(),
        faults: answer.faults.iter().chain(&goal.faults).cloned().collect(),
        at: None,
        scenario: answer.scenario.clone(),
        recorded: None,
    }
}

/// Builds the scenario for a run. The scenario's expectations come from the goal, and its guide contains only the goal's queries.
pub(super) fn scenario(goal: &Goal, run: &RunSpec) -> Result<Scenario, ScenarioError> {
    let (name, text) =
        run.scenario.as_ref().map(|text| ("shop", text.as_str())).or_else(|| embedded(&run.story)).unwrap_or_else(|| {
            panic!("an exercise refers to `{}`, which is not a built-in scenario", run.story);
        });
    let mut text = format!("{text}\n{}\n", goal.adds);
    for (index, value) in goal.values.iter().enumerate() {
        let stop = Document::of("at", goal.from.as_deref().unwrap_or("0s")).with("text", marker(index)).with("ask", &value.ask);
        text += &format!("[[guide]]\n{}", stop.with_some("by", value.by.as_ref()).text());
    }
    let mut scenario = Scenario::read(&text, &format!("{name}.toml"))?.with_settings(&run.settings)?;
    for fault in &run.faults {
        scenario = scenario.with_fault(fault)?;
    }
    if run.is_lucky {
        scenario = scenario.with_randomness(Luck::Seeded)?;
    }
    let is_ours = |text: &str| (0..goal.values.len()).any(|index| text == marker(index));
    scenario.guide.retain(|moment| is_ours(&moment.text));
    // The checks that are listed in the goal are evaluated even if the settings do not guarantee them.
    let expect = Expectation {
        violated: goal.violated.clone(),
        holds: goal.holds.clone(),
        allow: scenario.expect.allow.clone(),
        ..Expectation::default()
    };
    scenario.rules = vec![RuleBlock { name: goal.text.clone(), set: scenario.settings.clone(), expect: expect.clone() }];
    scenario.expect = expect;
    Ok(scenario)
}

/// Rounds a duration down to whole milliseconds, the precision that the tasks use.
fn in_ms(length: Duration) -> Duration {
    Duration::from_millis(length.as_millis())
}

/// Returns the text that identifies the guide entry for one of the goal's queries.
fn marker(index: usize) -> String {
    format!("value {index} of the goal")
}

/// A way in which a run fails a goal.
pub(super) struct FoundFault<'a> {
    text: String,
    rule: Option<&'a str>,
    where_from: EvidenceSource<'a>,
}

/// The source of the steps that explain a failure.
enum EvidenceSource<'a> {
    Check(&'a str),
    Count(&'a str, &'a str),
    Value(Vec<Step>),
    Wait(Option<String>, Instant, Duration),
}

impl FoundFault<'_> {
    fn steps(&self, scenario: &Scenario, outcome: &Outcome, trace: &Trace) -> Vec<Step> {
        let steps = match &self.where_from {
            EvidenceSource::Check(name) => outcome.check(name).map(|check| steps::of_violation(trace, check)).unwrap_or_default(),
            EvidenceSource::Count(name, wanted) => steps::of_count(scenario, &trace.events, name, wanted),
            EvidenceSource::Value(steps) => steps.iter().skip(steps.len().saturating_sub(2)).copied().collect(),
            EvidenceSource::Wait(client, from, length) => {
                let names = trace.names();
                let find = |name: &str| names.processes().find(|(_, known)| *known == name).map(|(process, _)| process);
                let client: Option<ProcessId> = client.as_deref().and_then(find);
                steps::of_wait(&trace.events, client, *from, from.plus(*length))
            }
        };
        let is_count = matches!(self.where_from, EvidenceSource::Count(..));
        if steps.is_empty() && !is_count { steps::of_nothing(trace) } else { steps }
    }
}

/// Returns the first way in which the run fails the goal, if there is one.
pub(super) fn found<'a>(goal: &'a Goal, scenario: &Scenario, outcome: &Outcome) -> Option<FoundFault<'a>> {
    let failures = &outcome.verdict.failures;
    let failed = |names: &'a [String], is_it: fn(&FailureReason) -> bool| {
        names.iter().find(|name| failures.iter().any(|failure| failure.check == *name && is_it(failure)))
    };
    let detail = |name: &str| outcome.check(name).map_or("", |check| &check.detail);
    let of_check = |name: &'a String, text| Some(FoundFault { text, rule: Some(name), where_from: EvidenceSource::Check(name) });
    if let Some(name) = failed(&goal.holds, FailureReason::is_violated_check) {
        return of_check(name, detail(name).to_owned());
    }
    // A check that was never exercised does not count as passed. For example, with acks=0 no acknowledged record can be lost, but
    // only because no record is ever acknowledged.
    if let Some(name) = failed(&goal.holds, |failure| failure.kind == FailureKind::NothingTested) {
        return of_check(name, format!("this run never exercised the check ({})", detail(name)));
    }
    if let Some(name) = failed(&goal.violated, |failure| failure.kind == FailureKind::MissingViolation) {
        return of_check(name, format!("this run did not violate the check ({})", detail(name)));
    }
    // A goal states only some of the checks and counts. However, an answer must not protect a guarantee by keeping the faults from
    // firing, by skipping records or by leaving a partition without a leader.
    let evasion = || {
        let is_evasion = |failure: &&FailureReason| {
            matches!(failure.allowance(), Some(Allowance::Unused | Allowance::Skipped | Allowance::Leaderless))
                || failure.kind == FailureKind::ServiceWithoutFunction
        };
        let failure = failures.iter().find(is_evasion).filter(|_| goal.violated.is_empty())?;
        Some(FoundFault {
            text: failure.detail.clone(),
            rule: None,
            where_from: EvidenceSource::Value(failure.step.into_iter().collect()),
        })
    };
    let disorder = || {
        let trace = outcome.trace.as_ref()?;
        let (key, steps) = goal.keys_in_order.iter().find_map(|key| Some((key, steps::of_disorder(trace, key)?)))?;
        let text = format!("the records with key {key} were processed out of order");
        Some(FoundFault { text, rule: None, where_from: EvidenceSource::Value(steps) })
    };
    value(goal, scenario, outcome)
        .or_else(disorder)
        .or_else(|| orders(goal, outcome))
        .or_else(|| count(goal, outcome))
        .or_else(|| tally(goal, outcome.trace.as_ref()?))
        .or_else(|| wait(goal, outcome.account.as_ref()?))
        .or_else(evasion)
}

fn value<'a>(goal: &Goal, scenario: &Scenario, outcome: &Outcome) -> Option<FoundFault<'a>> {
    if goal.values.is_empty() {
        return None;
    }
    let guide = Guide::of(scenario, outcome.events(), &outcome.checks);
    goal.values.iter().enumerate().find_map(|(index, value)| {
        // The text of the last stop also names the next lesson.
        let stop = guide.moments.iter().find(|moment| moment.text.starts_with(&marker(index)));
        let answer = stop.and_then(|moment| moment.question.as_ref());
        let Some(answer) = answer.map(|question| &question.answer) else {
            // With these settings, the query refers to something that does not exist, such as a missing partition.
            let text = format!("the query \"{}\" has no result with these settings", value.ask);
            return Some(FoundFault { text, rule: None, where_from: EvidenceSource::Value(Vec::new()) });
        };
        let is_met = wanted::is_met(&value.is, &answer.right);
        let found =
            || FoundFault { text: answer.statement.clone(), rule: None, where_from: EvidenceSource::Value(answer.because.clone()) };
        (!is_met).then(found)
    })
}

fn orders<'a>(goal: &Goal, outcome: &Outcome) -> Option<FoundFault<'a>> {
    let orders = Orders::of(outcome.trace.as_ref().filter(|_| !goal.orders.is_empty())?);
    let mishaps = orders.mishaps().filter_map(|(name, mishaps, what)| Some((goal.orders.get(name)?, mishaps, what)));
    let mut missed = mishaps.filter(|(wanted, mishaps, _)| !wanted::is_met(wanted, &mishaps.count.to_string()));
    missed.next().map(|(wanted, mishaps, what)| {
        let text = format!("{} of {} orders {what}, but the goal is {}", mishaps.count, orders.taken, wanted::words(wanted));
        FoundFault { text, rule: None, where_from: EvidenceSource::Value(mishaps.steps) }
    })
}

fn count<'a>(goal: &'a Goal, outcome: &Outcome) -> Option<FoundFault<'a>> {
    goal.counts.iter().find_map(|(name, wanted)| {
        let count = outcome.counts.by_name(name)?;
        let text = format!("{}: {count}, but the goal is {}", name.replace('-', " "), wanted::words(wanted));
        let is_met = wanted::is_met(wanted, &count.to_string());
        (!is_met).then(|| FoundFault { text, rule: None, where_from: EvidenceSource::Count(name, wanted) })
    })
}

fn tally<'a>(goal: &Goal, trace: &Trace) -> Option<FoundFault<'a>> {
    goal.tallies.iter().find_map(|(tally, wanted)| {
        let steps = tally.steps(trace);
        let text = format!("{}: {}, but the goal is {}", tally.label(), steps.len(), wanted::words(wanted));
        let is_met = wanted::is_met(wanted, &steps.len().to_string());
        (!is_met).then_some(FoundFault { text, rule: None, where_from: EvidenceSource::Value(steps) })
    })
}

fn wait<'a>(goal: &Goal, account: &Account) -> Option<FoundFault<'a>> {
    let too_long =
        |span: check::account::Span, most: Option<u64>| most.is_some_and(|most| span.length > Duration::from_millis(most));
    let writes = account.producers.iter().find(|producer| too_long(producer.without_writes, goal.writes_wait_ms)).map(|producer| {
        let (span, name) = (producer.without_writes, &producer.client);
        let text = format!("{name} had records to send but received no acknowledgment for {}", in_ms(span.length));
        FoundFault { text, rule: None, where_from: EvidenceSource::Wait(Some(name.clone()), span.from, span.length) }
    });
    let reads = || {
        let reader = account.readers.iter().find(|reader| too_long(reader.without_reads, goal.reads_wait_ms))?;
        let span = reader.without_reads;
        let text = format!(
            "{} had unread records in {} but consumed none for {}",
            reader.name,
            reader.longest_partition,
            in_ms(span.length)
        );
        Some(FoundFault { text, rule: None, where_from: EvidenceSource::Wait(None, span.from, span.length) })
    };
    writes.or_else(reads)
}

pub(super) fn moment(trace: &Trace, step: Step) -> Option<GradedStep> {
    let event = trace.event(step)?;
    let names = trace.names();
    let text = format!("{} {}", names.process(event.process), event.text(&names, &trace.events).words);
    Some(GradedStep { step, time: event.at.to_string(), text })
}
