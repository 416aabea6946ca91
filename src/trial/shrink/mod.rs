//! Shrinks a failing scenario to a small example that fails in the same way.
//!
//! The search removes faults, clients, topics and settings, rounds times, and disables any randomness that the failure does not
//! need.
//!
//! Invariant: a candidate scenario is accepted only after it has been run and has failed in the same way as the original.
//!
//! | module | purpose |
//! |---|---|
//! | `draft` | represents a scenario as an editable TOML table |
//! | `scripted` | converts random faults into scripted faults |
//! | `edits` | generates the candidate changes |
//! | `own` | shrinks scenarios that fail a custom test |

mod draft;
mod edits;
mod own;
mod scripted;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::ControlFlow;

use toml::Value;

use self::draft::Draft;
pub use self::own::{Test, Tested, shrink_by};
use self::scripted::{Scripted, scripted};
use super::batch::{COUNTS, Failure};
use super::explore::{Plan, explore};
use crate::check::{Account, CheckResult, Checks, Status};
use crate::choice::{ChoiceKind, Pin};
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::sim::world::World;
use crate::time::Duration;

/// The maximum number of passes over all edits. One successful edit can make another edit possible.
const ROUNDS: usize = 5;
/// The maximum number of pinned choices in the shrunk scenario. If reproducing the failure takes more pinned choices than this, the
/// scenario keeps its seed and leaves randomness enabled. A long list of choices would not make the failure easier to understand.
const PINS_MAX: usize = 8;
/// The number of alternative seeds to try for each edit. A fault that is needed with one seed may be unnecessary with another seed.
const OTHER_SEEDS: usize = 12;
/// The total number of events that the search may simulate. Simulating this many events takes about 30 seconds on two fast cores.
const BUDGET: u64 = 40_000_000;
/// The maximum number of simulator inputs that a run may process for each event in its budget. The shrinker abandons a run that
/// exceeds this limit, because such a run is mostly idle.
const TURNS_PER_EVENT: u64 = 50;

/// The behavior that the shrunk scenario must still reproduce.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The named check is violated, with the same [`ViolationKind`](crate::check::ViolationKind) as in the original run.
    Violated(String),
    /// Records are stored or consumed more than once.
    Twice,
    /// A client makes no progress for at least this long.
    Waited(Duration),
}

impl Goal {
    /// Returns the goal of losing an acknowledged record, whether or not the configuration guarantees durability.
    #[must_use]
    pub fn lost() -> Self {
        Self::Violated("any-ack-durable".to_owned())
    }
}

/// The size of the smallest run found so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    pub events: u64,
    pub faults: usize,
    /// The number of producers and consumers.
    pub clients: usize,
    /// The number of runs that the search has tried.
    pub runs: u64,
}

/// The result of shrinking a scenario.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The shrunk scenario, including its name, description, seed and expected result.
    pub scenario: Scenario,
    /// The number of events in the original run.
    pub before: u64,
    pub size: Size,
}

/// The reason why a scenario could not be shrunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShrinkError {
    /// The run does not show the behavior that [`Goal`] requires. `shows` lists the checks that the run does violate.
    NotShown { seed: u64, shows: Vec<&'static str> },
    /// Parts of the scenario cannot be expressed as text, so no scenario file can reproduce the run.
    NotInText,
}

impl fmt::Display for ShrinkError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotShown { seed, shows } if shows.is_empty() => write!(f, "seed {seed:#x} violates no check"),
            Self::NotShown { seed, shows } => {
                write!(f, "seed {seed:#x} does not reproduce the requested failure; it violates {}", shows.join(", "))
            }
            Self::NotInText => {
                write!(f, "parts of this scenario cannot be written as TOML, so no scenario file can reproduce the run")
            }
        }
    }
}

impl std::error::Error for ShrinkError {}

impl Failure {
    /// Searches for the smallest scenario that reproduces this failure. `scenario` must be the scenario that produced the failure.
    ///
    /// # Errors
    ///
    /// Returns an error if the run does not reproduce the failure or if the scenario cannot be expressed as text.
    pub fn shrink(&self, scenario: &Scenario) -> Result<Shrunk, ShrinkError> {
        if self.check == COUNTS {
            return Err(ShrinkError::NotShown { seed: self.seed, shows: Vec::new() });
        }
        shrink(scenario, self.seed, &Goal::Violated(self.check.to_owned()), &mut |_| ControlFlow::Continue(()))
    }
}

/// Shrinks the run of `scenario` with `seed` while preserving `goal`.
///
/// `progress` is called whenever a smaller run is found. If `progress` returns `ControlFlow::Break`, the search stops and returns
/// the best result so far.
///
/// # Errors
///
/// Returns an error if the run does not reproduce the goal or if the scenario cannot be expressed as text.
pub fn shrink(
    scenario: &Scenario,
    seed: u64,
    goal: &Goal,
    progress: &mut dyn FnMut(&Size) -> ControlFlow<()>,
) -> Result<Shrunk, ShrinkError> {
    let given = run(scenario, seed, goal, u64::MAX).expect("no run can exceed u64::MAX events");
    let Some(witness) = shown(&given, goal) else {
        let shows = given.checks.iter().filter(|check| check.status == Status::Violated).map(|check| check.name);
        return Err(ShrinkError::NotShown { seed, shows: shows.collect() });
    };
    let draft = Draft::of(scenario, seed).ok_or(ShrinkError::NotInText)?;
    let before = given.events;
    let mut search = Search {
        goal,
        test: None,
        witness,
        best: draft.clone(),
        events: u64::MAX,
        runs: 1,
        spent: 0,
        may_grow: true,
        other_seeds: 0,
        is_stopped: false,
        progress,
    };
    if !search.keep_first(&[draft]) {
        return Err(ShrinkError::NotInText);
    }
    search.go();
    Ok(search.finish(before))
}

/// The results of a run that are needed to evaluate a [`Goal`].
struct Ran {
    checks: Vec<CheckResult>,
    events: u64,
    stored_again: u64,
    account: Option<Account>,
}

/// Runs a scenario on the current thread. Returns `None` if the run exceeds `limit` events and is therefore not an improvement.
fn run(scenario: &Scenario, seed: u64, goal: &Goal, limit: u64) -> Option<Ran> {
    let mut checks = Checks::new(scenario.drawn(seed).promises());
    if !matches!(goal, Goal::Violated(_)) {
        checks.keep_account();
    }
    let mut world = World::new(scenario, seed, &[], true);
    let mut events = Vec::new();
    let is_within = |world: &World| {
        let most_turns = limit.saturating_mul(TURNS_PER_EVENT);
        u64::from(world.next_step().0) <= limit && world.turns() <= most_turns
    };
    while let Some(mut turn) = world.begin() {
        world.step(&mut turn);
        world.end(turn);
        world.take_events(&mut events);
        events.drain(..).for_each(|(event, _)| checks.observe(&event));
        if !is_within(&world) {
            return None;
        }
    }
    world.take_events(&mut events);
    events.iter().for_each(|(event, _)| checks.observe(event));
    let (stored_again, account) = (checks.stored_again(), checks.account());
    is_within(&world).then(|| Ran { checks: checks.finish(), events: u64::from(world.next_step().0), stored_again, account })
}

/// Returns the kind of violation if the run shows the behavior that `goal` requires. Returns an empty string if the run meets a
/// goal that does not involve a check.
fn shown(ran: &Ran, goal: &Goal) -> Option<String> {
    match goal {
        Goal::Violated(name) => ran
            .checks
            .iter()
            .find(|check| check.name == name && check.status == Status::Violated)
            .map(|check| check.kind.map_or(check.name, |kind| kind.0).to_owned()),
        Goal::Twice => {
            let read = ran.account.as_ref().map_or(0, Account::read_again);
            (ran.stored_again + read > 0).then(String::new)
        }
        Goal::Waited(length) => {
            let longest = ran.account.as_ref().and_then(Account::longest_wait);
            longest.filter(|(waited, _)| waited >= length).map(|_| String::new())
        }
    }
}

struct Search<'a> {
    goal: &'a Goal,
    /// A custom test that evaluates the runs in place of `goal`.
    test: Option<&'a Test<'a>>,
    witness: String,
    best: Draft,
    events: u64,
    runs: u64,
    /// The total number of events simulated so far.
    spent: u64,
    may_grow: bool,
    /// The number of alternative seeds to try for each edit.
    other_seeds: usize,
    is_stopped: bool,
    progress: &'a mut dyn FnMut(&Size) -> ControlFlow<()>,
}

impl Search<'_> {
    fn go(&mut self) {
        self.script_faults();
        let given = self.events;
        for _ in 0..ROUNDS {
            let former = self.best.clone();
            self.remove();
            if self.events > given / 4 {
                // A failure that depends on random choices can usually be reproduced with fewer clients, but only with a different
                // seed.
                self.other_seeds = OTHER_SEEDS / 4;
                self.remove();
                self.other_seeds = 0;
            }
            self.simplify();
            if self.best == former || self.is_stopped {
                break;
            }
        }
        // The scenario is now small and fast to run, so try each edit with more seeds.
        self.other_seeds = OTHER_SEEDS;
        self.remove();
        self.sweep(&edits::without_values);
        self.other_seeds = 0;
        self.leave_luck_out();
    }

    fn remove(&mut self) {
        self.keep_first(&edits::sooner(&self.best));
        for list in edits::LISTS {
            // Remove large chunks first, because most of a chaos scenario is irrelevant to the failure.
            self.sweep_halves(list, &edits::without_neighbours);
            if ["producers", "consumers"].contains(&list) {
                self.sweep_halves(list, &edits::with_silent_neighbours);
            }
        }
        while !self.is_stopped && self.keep_first(&edits::sooner(&self.best)) {}
        self.shorten();
    }

    /// Applies an edit to the whole list, then to halves, quarters and so on down to single elements.
    fn sweep_halves(&mut self, list: &str, change: &dyn Fn(&Draft, &str, usize) -> Vec<Draft>) {
        let mut size = self.best.count(list);
        while size > 0 {
            self.sweep(&|draft| change(draft, list, size));
            size /= 2;
        }
    }

    /// Tries the edits whose only purpose is to reduce the number of events.
    fn shorten(&mut self) {
        self.may_grow = false;
        while !self.is_stopped && self.keep_first(&edits::earlier(&self.best)) {}
        while !self.is_stopped && self.keep_first(&edits::closer(&self.best)) {}
        self.sweep(&edits::with_half_times);
        self.may_grow = true;
    }

    fn simplify(&mut self) {
        self.sweep(&edits::without_values);
        self.sweep(&edits::with_simpler_values);
    }

    /// Tries every edit of one kind in order. After an edit is accepted, the candidate scenarios are regenerated and the search
    /// resumes at the same index.
    fn sweep(&mut self, changes: &dyn Fn(&Draft) -> Vec<Draft>) {
        let mut done = 0;
        while !self.is_stopped {
            let changed = changes(&self.best).into_iter().skip(done);
            let changed: Vec<Draft> = changed.flat_map(|draft| edits::with_other_seeds(draft, self.other_seeds)).collect();
            match self.first(&changed) {
                Some((index, draft, events)) => {
                    self.keep(draft, events);
                    done += index / (self.other_seeds + 1);
                }
                None => break,
            }
        }
    }

    fn keep_first(&mut self, changed: &[Draft]) -> bool {
        let found = self.first(changed);
        found.map(|(_, draft, events)| self.keep(draft, events)).is_some()
    }

    fn keep(&mut self, draft: Draft, events: u64) {
        (self.best, self.events) = (draft, events);
        let size = self.size();
        self.is_stopped |= (self.progress)(&size).is_break();
    }

    fn size(&self) -> Size {
        let clients = self.best.count("producers") + self.best.count("consumers");
        Size { events: self.events, faults: self.best.count("faults"), clients, runs: self.runs }
    }

    /// Runs the candidate scenarios on all cores, and returns the first one that reproduces the failure within the event limit. The
    /// result also includes that candidate's index and event count.
    fn first(&mut self, changed: &[Draft]) -> Option<(usize, Draft, u64)> {
        // A simpler scenario is accepted even if its run has up to 5% more events than the best run so far.
        let twentieth = self.events / 20;
        let limit = if self.may_grow { self.events.saturating_add(twentieth) } else { self.events - twentieth };
        let (goal, test, witness, best) = (self.goal, self.test, &self.witness, &self.best);
        let is_first = self.events == u64::MAX;
        // Runs one candidate scenario. Returns the candidate's event count if the failure is reproduced. Also returns the number of
        // events that were simulated.
        let one = |index: u64| {
            let draft = usize::try_from(index).ok().and_then(|index| changed.get(index)).filter(|draft| is_first || *draft != best);
            let Some(scenario) = draft.and_then(Draft::read) else { return (None, 0) };
            if let Some(test) = test {
                let Tested { kind, events, .. } = test(&scenario);
                return ((kind.as_ref() == Some(witness) && events <= limit).then_some(events), events);
            }
            let Some(ran) = run(&scenario, scenario.seed, goal, limit) else { return (None, limit) };
            ((shown(&ran, goal).as_ref() == Some(witness)).then_some(ran.events), ran.events)
        };
        let mut results: BTreeMap<u64, (Option<u64>, u64)> = BTreeMap::new();
        let mut spent = self.spent;
        explore(&Plan::of(0..changed.len() as u64), one, |index, (events, cost)| {
            spent = spent.saturating_add(cost);
            results.insert(index, (events, cost));
            if events.is_some() || spent > BUDGET { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        // Ignore the candidates after the first one that reproduced the failure. The result must be deterministic, but the number
        // of later candidates that have already started depends on the machine.
        let mut found = None;
        for (index, (events, cost)) in results {
            self.runs += u64::from(cost > 0);
            self.spent = self.spent.saturating_add(cost);
            self.is_stopped |= self.spent > BUDGET;
            found = events.map(|events| (index, events));
            if found.is_some() || self.is_stopped {
                break;
            }
        }
        let (index, events) = found?;
        let index = usize::try_from(index).ok()?;
        Some((index, changed.get(index)?.clone(), events))
    }

    /// Replaces the run's random faults with equivalent scripted faults.
    fn script_faults(&mut self) {
        let Some(scenario) = self.best.read().filter(|scenario| scenario.chaos.is_some()) else { return };
        let seen = Seen::of(&scenario);
        let mut draft = self.best.clone();
        draft.0.remove("chaos");
        let names: BTreeMap<ProcessId, String> = scenario.processes().into_iter().collect();
        let name = |process: ProcessId| names.get(&process).cloned().unwrap_or_else(|| process.to_string());
        for fault in seen.faults.iter().filter_map(|fault| scripted(fault, &name)) {
            match fault {
                Scripted::Fault(table) => draft.list("faults").push(Value::Table(table)),
                Scripted::Admin(table) => draft.list("admin").push(Value::Table(table)),
            }
        }
        let is_crash_point = |pin: &&Pin| pin.kind == ChoiceKind::CrashPoint;
        add_choices(&mut draft, &scenario, seen.choices.iter().filter(is_crash_point));
        // Drop any fault that would outlast the run or that a scenario file cannot express.
        let mut last = draft.count("faults");
        while draft.read().is_none() && last > 0 {
            last -= 1;
            let fault = draft.list("faults").remove(last);
            if draft.read().is_none() {
                draft.list("faults").insert(last, fault);
            }
        }
        self.keep_first(&[draft]);
    }

    /// Tries to disable randomness, which makes the run easier to understand. If the failure depends on a few random choices, those
    /// choices are pinned.
    fn leave_luck_out(&mut self) {
        let with_luck = (self.best.clone(), self.events);
        let mut without = self.best.clone();
        without.0.remove("luck");
        without.0.insert("randomness".to_owned(), Value::String("none".to_owned()));
        if self.keep_first(std::slice::from_ref(&without)) || self.keep_first(&edits::with_moved_fault(&without)) {
            self.best.0.remove("seed");
            self.remove();
            return self.simplify();
        }
        let Some(scenario) = self.best.read() else { return };
        add_choices(&mut without, &scenario, Seen::of(&scenario).choices.iter());
        if !self.keep_first(&[without]) {
            return;
        }
        let mut size = self.best.count("choices");
        while size > 0 {
            self.sweep(&|draft| edits::without_neighbours(draft, "choices", size));
            size /= 2;
        }
        if self.best.count("choices") > PINS_MAX {
            (self.best, self.events) = with_luck;
        } else {
            self.best.0.remove("seed");
            self.simplify();
        }
    }

    fn finish(self, before: u64) -> Shrunk {
        let size = self.size();
        let mut draft = self.best;
        let scenario = draft.read().expect("the smallest failing scenario has already been parsed and run");
        let ran = run(&scenario, scenario.seed, self.goal, u64::MAX).expect("no run can exceed u64::MAX events");
        let story = match self.goal {
            Goal::Violated(name) => ran.checks.iter().find(|check| check.name == name).map(|check| check.detail.clone()),
            Goal::Twice => Some("Records are stored or consumed more than once.".to_owned()),
            Goal::Waited(_) => ran.account.as_ref().and_then(Account::longest_wait).map(|(_, detail)| detail),
        };
        let violated = ran.checks.iter().filter(|check| check.status == Status::Violated && check.decides);
        let violated: Vec<Value> = violated.map(|check| Value::String(check.name.to_owned())).collect();
        let title = match self.goal {
            Goal::Violated(name) => name.clone(),
            Goal::Twice => "duplicates".to_owned(),
            Goal::Waited(_) => "a-long-wait".to_owned(),
        };
        draft.0.insert("name".to_owned(), Value::String(title));
        let told = Draft(draft.0.clone());
        draft.0.extend(story.map(|story| ("story".to_owned(), Value::String(story))));
        if !violated.is_empty() {
            let expected = [("violated".to_owned(), Value::Array(violated))].into_iter().collect();
            draft.0.insert("expect".to_owned(), Value::Table(expected));
        }
        let scenario = draft.read().or_else(|| told.read()).unwrap_or(scenario);
        Shrunk { scenario, before, size }
    }
}

fn add_choices<'a>(draft: &mut Draft, scenario: &Scenario, pins: impl Iterator<Item = &'a Pin>) {
    let choices = pins.map(|pin| Value::Table([("pin".to_owned(), Value::String(scenario.pin_text(pin)))].into_iter().collect()));
    let choices: Vec<Value> = choices.collect();
    if !choices.is_empty() {
        draft.list("choices").extend(choices);
    }
}

/// The random faults and choices that occurred in a run.
struct Seen {
    faults: Vec<crate::scenario::FaultSpec>,
    choices: Vec<Pin>,
}

impl Seen {
    fn of(scenario: &Scenario) -> Self {
        let mut world = World::new(scenario, scenario.seed, &[], true);
        world.note_choices();
        let mut events = Vec::new();
        while let Some(mut turn) = world.begin() {
            world.step(&mut turn);
            world.end(turn);
            world.take_events(&mut events);
            events.clear();
        }
        Self { faults: world.random_faults(), choices: world.noted_choices() }
    }
}
