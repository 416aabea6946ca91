//! Tests that the small example of a generated failure is the same failure, and that it is small.
//!
//! The test shares no comparison with the reducer. It reads the example from its text, and takes the
//! cause and the fix from the report of the full run.

use std::ops::ControlFlow;

use toml::{Table, Value};
use tribunal::trial::batch::FailureKey;
use tribunal::trial::diagnosis::{Diagnosis, Experiments, Incident, Remedy};
use tribunal::trial::explore::{Plan, explore};
use tribunal::trial::shrink::{Goal, script_random_faults};
use tribunal::{Scenario, Trial};
use tribunal_core::internal::{Example, FailingRun, Limits, following_goal};
use tribunal_tests::generated::cases;
use tribunal_tests::parse_valid;

use tribunal_tests::generated::failures::{GeneratedFailure, failure, violation};

/// What a run says about a guarantee.
#[derive(Debug, PartialEq)]
struct Violation {
    kind: FailureKey,
    cause: Option<&'static str>,
}

/// What the report of a failing run shows.
struct Report {
    violation: Violation,
    /// The checks that fail the run.
    failures: Vec<&'static str>,
    /// Whether the steps of the harm include events of the recovery phase.
    shows_recovery: bool,
}

/// The failure of a full run, and the changes that remove it.
struct Original {
    guarantee: &'static str,
    /// The reports of the run and of the same run with its faults written out. They can differ,
    /// because a check excuses some losses only under `[chaos]`.
    reports: [Report; 2],
    fix: Option<Remedy>,
    needs_faults: bool,
}

fn is_violated(scenario: &Scenario, guarantee: &str) -> bool {
    violation(&Trial::new(scenario).keep_trace(false).run(scenario.seed), guarantee).is_some()
}

fn needs_faults(scenario: &Scenario, guarantee: &str) -> bool {
    !is_violated(&Scenario { faults: Vec::new(), chaos: None, ..scenario.clone() }, guarantee)
}

/// Returns `None` unless the run violates the guarantee.
fn report(scenario: &Scenario, guarantee: &str) -> Option<Report> {
    let outcome = tribunal::run(scenario, scenario.seed);
    let kind = violation(&outcome, guarantee)?;
    let diagnosis = Diagnosis::from_outcome(scenario, &outcome);
    let incident = diagnosis.for_check(guarantee);
    let cause = incident.and_then(|incident| Some(incident.mechanism.as_ref()?.rule));
    let failures = &outcome.verdict.failures();
    let mut steps = incident.map(Incident::steps).unwrap_or_default();
    steps.extend(failures.iter().filter(|it| it.check == guarantee).filter_map(|it| it.step));
    Some(Report {
        violation: Violation { kind, cause },
        failures: failures.iter().map(|failure| failure.check).collect(),
        shows_recovery: steps.iter().any(|step| u64::from(step.0) >= outcome.summary.events),
    })
}

/// Returns the fix that the report of a run prints.
fn printed_fix(scenario: &Scenario, guarantee: &str) -> Option<Remedy> {
    let diagnosis = Diagnosis::from_seed(scenario, scenario.seed);
    let mut incident = diagnosis.for_check(guarantee)?.clone();
    Experiments::new(scenario, &diagnosis, Experiments::DEFAULT_BUDGET).test(&mut incident);
    let repairs = |fix: &Remedy| fix.apply(scenario).is_some_and(|it| !is_violated(&it, guarantee));
    incident.fix.filter(|fix| fix.is_fix() && repairs(fix))
}

impl Original {
    fn new(scenario: &Scenario, guarantee: &'static str) -> Self {
        let scripted = script_random_faults(scenario, scenario.seed).expect("the run is text");
        Self {
            guarantee,
            reports: [scenario, &scripted]
                .map(|run| report(run, guarantee).expect("the run fails")),
            fix: printed_fix(scenario, guarantee),
            needs_faults: needs_faults(scenario, guarantee),
        }
    }

    /// Returns how the run of a smaller scenario differs from the full run.
    fn difference(&self, small: &Scenario, reducers_fix: Option<&Remedy>) -> Option<String> {
        let Some(Report { violation, failures, .. }) = report(small, self.guarantee) else {
            return Some("it does not fail".to_owned());
        };
        if self.reports.iter().all(|full| full.violation != violation) {
            return Some(format!("it has another failure: {violation:?}"));
        }
        let is_new = |check: &&&str| self.reports.iter().all(|full| !full.failures.contains(check));
        if let Some(other) = failures.iter().find(is_new) {
            return Some(format!("it also fails {other}"));
        }
        for fix in self.fix.iter().chain(reducers_fix) {
            // An example may lack some of the clients that a fix changes.
            let settings = fix.changes.iter().map(|change| [change.setting()]);
            let fixed = settings.fold(small.clone(), |scenario, setting| {
                scenario.with_settings(&setting).unwrap_or(scenario)
            });
            let outcome = Trial::new(&fixed).keep_trace(false).run(fixed.seed);
            if !outcome.verdict.is_passed() {
                return Some(format!("with {:?}: {}", fix.settings, outcome.verdict.conclusion()));
            }
        }
        let has_fix = self.fix.is_some() || reducers_fix.is_some();
        let is_faultless = !has_fix && self.needs_faults && !needs_faults(small, self.guarantee);
        is_faultless.then(|| "it fails without its faults".to_owned())
    }
}

fn keeps_settings(small: &Scenario, full: &Scenario) -> bool {
    let keeps_topics = small.topics.iter().all(|topic| full.topics.contains(topic));
    let keeps_producers = small
        .producers
        .iter()
        .all(|producer| full.producers.iter().any(|own| own.setup.config == producer.setup.config));
    let keeps_consumers = small
        .consumers
        .iter()
        .all(|consumer| full.consumers.iter().any(|own| own.setup.config == consumer.setup.config));
    keeps_topics
        && keeps_producers
        && keeps_consumers
        && small.cluster.config == full.cluster.config
}

/// Returns the faults of a scenario, or the records of its only producer.
fn entries<'a>(tables: &'a mut Table, list: &str) -> Option<&'a mut Vec<Value>> {
    match list {
        "send" => tables.get_mut("producers")?.get_mut(0)?.get_mut(list)?.as_array_mut(),
        _ => tables.get_mut(list)?.as_array_mut(),
    }
}

/// Returns the scenarios that lack one entry of a list. Without its restart, a fault would not end.
fn without_one(text: &str, list: &str) -> Vec<Scenario> {
    let tables: Table = text.parse().expect("the example is valid TOML");
    let count = entries(&mut tables.clone(), list).map_or(0, |entries| entries.len());
    let without = |index| {
        let mut smaller = tables.clone();
        let removed = entries(&mut smaller, list)?.remove(index);
        removed.get("restart").is_none().then(|| parse_valid(&smaller.to_string()))
    };
    (0..count).filter_map(without).collect()
}

struct Measurement {
    problems: Vec<String>,
    is_readable: bool,
    summary: String,
}

fn measure(number: u64) -> Measurement {
    let GeneratedFailure { scenario, guarantee } = failure(number);
    let goal = &Goal::Violated(guarantee.to_owned());
    let scenario = &following_goal(&scenario, goal);
    let run = FailingRun { scenario, seed: scenario.seed, goal, replay: None };
    let mut limits = Limits::new(Example::BUDGET);
    limits.jobs = 1;
    let example = Example::find(run, limits, &mut |_| ControlFlow::Continue(()));
    let Example { scenario: small, fix, size, is_complete, .. } =
        example.expect("the run can be reduced");
    let text = &small.text;
    let small = parse_valid(text);

    let original = Original::new(scenario, guarantee);
    let mut problems = Vec::from_iter(original.difference(&small, fix.as_ref()));
    if !keeps_settings(&small, scenario) {
        problems.push("a setting has changed".to_owned());
    }
    let shows_recovery =
        |run: &Scenario| report(run, guarantee).is_some_and(|it| it.shows_recovery);
    // An example whose budget has run out reports that, and does not count as small.
    for list in ["faults", "send"].into_iter().filter(|_| is_complete) {
        // A record that the recovery phase sends in its place has not been saved.
        let mut smaller = without_one(text, list);
        smaller.retain(|smaller| shows_recovery(&small) || !shows_recovery(smaller));
        if smaller.iter().any(|smaller| original.difference(smaller, fix.as_ref()).is_none()) {
            problems.push(format!("an entry of `{list}` can be removed"));
        }
    }
    let has_load = small.producers.iter().any(|producer| producer.load.is_some());
    let records: usize = small.producers.iter().map(|producer| producer.sends.len()).sum();
    let summary = format!(
        "case {number}, {guarantee}, {} brokers, {:?}: {} faults, {records} records, {} runs{}",
        scenario.cluster.brokers,
        scenario.settings,
        size.faults,
        size.runs,
        if is_complete { "" } else { ", stopped" }
    );
    let full = format!("seed {} of\n{}", scenario.seed, scenario.text);
    let problems = problems.iter().map(|it| format!("{summary}: {it}\n{text}\n{full}")).collect();
    Measurement {
        problems,
        is_readable: size.faults <= 3 && records <= 12 && !has_load && is_complete,
        summary,
    }
}

#[test]
fn examples_of_generated_failures_are_small_and_the_same_failure() {
    let numbers = cases(3, 300);
    let count = numbers.end - numbers.start;
    let (mut problems, mut readable) = (Vec::new(), 0);
    explore(&Plan::from_seeds(numbers), measure, |_, measurement| {
        println!("{}", measurement.summary);
        problems.extend(measurement.problems);
        readable += u64::from(measurement.is_readable);
        ControlFlow::Continue(())
    });
    println!(
        "{readable} of {count} have at most 3 faults and 12 records; {} problems",
        problems.len()
    );
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(readable * 10 >= count * 9, "only {readable} of {count} examples are small");
}
