//! What was offered once is still there: a program that uses the library as commit ce751cb
//! documented it, and traces, a scenario and a saved session that it wrote. They are never edited:
//! when one of them fails, the library is wrong.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read as _;
use std::ops::ControlFlow;
use std::path::Path;

use flate2::read::GzDecoder;
use tribunal::check::{CLAIMS, CheckResult, Checks, Status, claim};
use tribunal::config::{
    ConsumerConfig, ProducerConfig, Profile, TopicConfig, Truncation, Variants,
};
use tribunal::event::{ClientFact, Event, Fact, WorldFact};
use tribunal::ids::{BrokerId, Offset, PartitionIndex, ProcessId, Step};
use tribunal::sim::explore::{Plan, explore};
use tribunal::sim::host::{self, HostKind, RunOptions, Session};
use tribunal::sim::scenario::{Scenario, ScenarioKind};
use tribunal::sim::trial::{self, TrialOptions};
use tribunal::time::{Duration, Instant};
use tribunal::trace::course::Course;
use tribunal::trace::{Names, Recorder, Trace, cause, find, line};

/// The statuses that a program gave to the checks of a trace: `acks-all-durable violated 1122`.
fn statuses(checks: &[CheckResult]) -> BTreeSet<String> {
    let row = |check: &CheckResult| {
        let step = check.step.map(|step| format!(" {}", step.0)).unwrap_or_default();
        format!("{} {}{step}", check.name, check.status.word())
    };
    checks.iter().map(row).collect()
}

fn kept(name: &str) -> Trace {
    let file = fs::File::open(format!("tests/compatibility/{name}.trace.gz"))
        .expect("the trace file exists");
    let mut bytes = Vec::new();
    GzDecoder::new(file).read_to_end(&mut bytes).expect("the trace file is valid gzip");
    Trace::from_bytes(&bytes, name).expect("format 1 traces remain readable")
}

#[test]
fn old_traces_open_and_are_judged_as_they_were() {
    for name in ["lost-ack", "groups"] {
        let trace = kept(name);
        assert!(trace.is_whole(), "{name}");
        let run = trace.run().expect("the trace starts with its run header");
        let scenario =
            Scenario::read(&run.text, &run.scenario).expect("the trace contains a valid scenario");
        let mut checks = Checks::new(scenario.promises());
        trace.events.iter().for_each(|event| checks.observe(event));
        let now = statuses(&checks.finish());
        let then = fs::read_to_string(format!("tests/compatibility/{name}.checks"))
            .expect("the expected verdict file exists");
        // A later release may have more checks.
        let missing: Vec<&str> = then.lines().filter(|row| !now.contains(*row)).collect();
        assert!(missing.is_empty(), "{name}: {missing:?} in {now:?}");
    }
}

#[test]
fn old_scenarios_and_sessions_run_and_are_met() {
    for name in ["groups", "session"] {
        let scenario = Scenario::load(Path::new(&format!("tests/compatibility/{name}.toml")))
            .expect("a previously valid scenario still loads");
        let outcome = trial::hold(
            &scenario,
            &TrialOptions { host: HostKind::Plain, seed: scenario.seed, keep_trace: false },
        );
        assert_ne!(outcome.met, Some(false), "{name}: {:?}", outcome.checks);
        assert!(outcome.counts.by_name("acked").is_some_and(|acked| acked > 0), "{name}");
    }
}

#[test]
fn a_program_that_runs_scenarios_still_works() {
    let (name, text) = Scenario::embedded("06-lost-ack")
        .map(|scenario| ("06-lost-ack", scenario))
        .expect("the lesson is built in");
    let scenario: Scenario = text.expect("the scenario is valid");
    assert_eq!((name, scenario.kind), ("06-lost-ack", ScenarioKind::Story));
    let safe = scenario
        .with_settings(&[("producer.p1.acks".into(), "all".into())])
        .expect("the setting is valid");
    let hold = |scenario: &Scenario, keep_trace| {
        trial::hold(
            scenario,
            &TrialOptions { host: HostKind::Plain, seed: scenario.seed, keep_trace },
        )
    };
    let (lost, kept) = (hold(&scenario, true), hold(&safe, false));
    let is_violated =
        |check: &CheckResult| check.name == "any-ack-durable" && check.status == Status::Violated;
    assert!(lost.checks.iter().any(is_violated) && !kept.checks.iter().any(is_violated));
    assert_eq!((lost.met, lost.miscounts.len(), kept.trace.is_none()), (Some(true), 0, true));

    let trace = lost.trace.expect("the run kept its trace");
    assert_eq!((trace.hash, trace.events.len() as u64), (lost.hash, lost.summary.events));
    let crash = find::next(&trace.events, Step(0), |event| {
        matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. }))
    });
    let crash = crash.expect("a leader crashes");
    assert!(!cause::why(&trace.events, crash).is_empty());
    let names: Names = trace.names();
    assert_eq!(names.process(ProcessId::Broker(BrokerId(1))), "b1");
    let event = trace.event(crash).expect("the trace contains the crash event");
    assert!(line::line(event, &names, &trace.events).contains("crashes"));
    assert!(trace.source(crash).is_some_and(|source| source.file.starts_with("src")));
    let course = Course::of(&trace.events);
    let _ = course.view_at(&trace.events, crash);
}

#[test]
fn a_program_that_follows_a_run_still_works() {
    let scenario =
        Scenario::load(Path::new("tests/compatibility/groups.toml")).expect("the scenario loads");
    let mut recorder = Recorder::new(false);
    let mut acked = 0;
    let summary = host::run(&scenario, &RunOptions::of(3), &mut |event: &Event, source| {
        recorder.observe(event, source);
        acked += u64::from(matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. })));
    });
    assert_eq!((summary.events, acked > 0), (recorder.count(), true));

    let mut session = Session::new(&scenario, &RunOptions { seed: 3, ..RunOptions::of(0) });
    session.run_to_time(Instant(2_000_000), &mut |_, _| {});
    let mut fork = session.clone();
    let mut rest: Vec<Event> = Vec::new();
    let _ = fork.run_to_end(&mut |event, _| rest.push(event.clone()));
    let mut ahead = rest.iter();
    let _ = session.run_to_end(&mut |event, _| {
        assert_eq!(ahead.next(), Some(event), "a fork emits the same events as the original");
    });
    assert_eq!(fork.summary(), session.summary());

    let mut hashes = BTreeSet::new();
    let one = |seed| {
        trial::hold(&scenario, &TrialOptions { host: HostKind::Plain, seed, keep_trace: false })
            .hash
    };
    explore(&Plan::of(0..4), one, |_, hash| {
        hashes.insert(hash);
        ControlFlow::Continue(())
    });
    assert_eq!(hashes.len(), 4);
}

#[test]
fn words_times_and_settings_are_where_they_were() {
    assert!(CLAIMS.len() >= 35 && claim("acks-all-durable").is_some_and(|claim| !claim.advisory));
    assert_eq!(Instant(1_284_000).to_string(), "1.284s");
    assert_eq!(Instant(5).plus(Duration::from_millis(2)).since(Instant(5)), Duration(2_000));
    assert_eq!(
        (Offset(7).to_string(), PartitionIndex(0).to_string()),
        ("7".to_owned(), "0".to_owned())
    );
    let mut variants = Variants::default();
    variants.set("truncation", "high-watermark").expect("the historical variant is supported");
    assert_eq!(variants.truncation, Truncation::HighWatermark);
    let _: (ProducerConfig, ConsumerConfig, TopicConfig);
    let _ = Profile::Fast;
}
