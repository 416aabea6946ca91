//! Tests that each option of a run selects the same run and verdict on every route.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed")]

use std::process::Command;

use serde_json::Value;
use tribunal_core::Verdict;
use tribunal_core::trace::fingerprint::{Fingerprint, RunDigest};
use tribunal_core::trace::internal::run_options;
use tribunal_site::page::link::FrameLink;
use tribunal_site::page::run::{ScenarioSources, open};

use crate::support::directory::Directory;
use crate::support::process::{PipedProcess, finish};

/// A scenario whose only record is stored twice.
const SCENARIO: &str = r#"name = "twice"
duration = "6s"
profile = "fast"
cluster = { brokers = 1 }
topics = [{ name = "o" }]
producers = [{ id = "p1", topic = "o", config = { acks = "all", "enable.idempotence" = false }, send = [{ at = "1s", value = "1" }] }]
faults = [{ at = "0.5s", response = "Produce=drop" }]
"#;

/// The commands that replay a run, with the arguments that each of them needs.
const COMMANDS: [&str; 5] = [
    "explain test.toml --budget 0",
    "watch test.toml --snapshot 80x24",
    "export test.toml --output run.html",
    "dump test.toml --at 5s --log o-0@b1",
    "shrink test.toml --script-only",
];

/// Returns a value with which an option changes the run or its verdict.
fn value_of(option: &str) -> &'static str {
    match option {
        "seed" => "0x2a",
        "require" => "stored-once",
        "allow" => "duplicates",
        "set" => "producer.p1.enable.idempotence=true",
        "fault" => "at = \"2s\", pause = \"b1\", resume-after = \"1s\"",
        "choose" => "loss p1->b1 produce #1 = drop",
        "randomness" => "none",
        other => panic!("the test has no value for --{other}"),
    }
}

fn command(directory: &Directory, line: &str, options: &[&str]) -> Command {
    let mut command = directory.command(line);
    command.args(options);
    command
}

/// Returns the fingerprint and the conclusion of a run.
fn result(directory: &Directory, options: &[&str]) -> (String, String) {
    let (_, printed) = finish(&mut command(directory, "run test.toml --json", options));
    let run: Value = serde_json::from_str(&printed).expect(&printed);
    let text = |value: &Value| value.as_str().expect(&printed).to_owned();
    (text(&run["fingerprint"]), text(&run["verdict"]["conclusion"]))
}

/// Follows the link that `open` prints, and returns the events and the conclusion on the page.
fn result_on_page(directory: &Directory, options: &[&str]) -> (RunDigest, String) {
    let mut server =
        PipedProcess::start(&mut command(directory, "open test.toml --no-browser", options));
    let address = server.line();
    let (_, fragment) = address.split_once('#').expect("the address has a link");
    let link = FrameLink::parse(fragment).expect("the page accepts the link");
    let mut sources = ScenarioSources::new();
    sources.insert(link.story.clone(), SCENARIO.to_owned());
    let recording = open(&link, &mut sources).expect("the link opens").recording;
    let scenario = recording.scenario.as_deref().expect("the run has a scenario");
    let (verdict, ..) = Verdict::from_trace(scenario, &recording.trace);
    (RunDigest::from_events(recording.events()), verdict.conclusion())
}

#[test]
fn every_option_selects_the_same_run_on_every_route() {
    let directory = Directory::empty();
    directory.write("test.toml", SCENARIO);
    let (plain, plain_conclusion) = result(&directory, &[]);
    let events_of = |fingerprint: &str| fingerprint.split('-').nth(2).map(str::to_owned);

    for name in run_options::ALL.map(|option| option.name) {
        let flag = format!("--{name}");
        let option = if name == "fingerprint" { [&flag, &*plain] } else { [&flag, value_of(name)] };
        let (fingerprint, conclusion) = result(&directory, &option);
        let changes_events = events_of(&fingerprint) != events_of(&plain);
        assert!(
            changes_events || conclusion != plain_conclusion || name == "fingerprint",
            "{name}"
        );

        let (events, on_page) = result_on_page(&directory, &option);
        let expected: Fingerprint = fingerprint.parse().expect("the fingerprint is valid");
        assert_eq!((expected.run.matches(events), &on_page), (Some(true), &conclusion), "{name}");

        let verified = ["--fingerprint", &fingerprint];
        let both = [option, verified].concat();
        for line in COMMANDS {
            let options = if name == "fingerprint" { &verified[..] } else { &both };
            let (status, printed) = finish(&mut command(&directory, line, options));
            assert!(status != Some(2) && !printed.contains("Changed run"), "{line}: {printed}");
            if line.starts_with("explain") {
                assert!(printed.contains(&conclusion), "{printed}");
            }
            let (_, printed) = finish(&mut command(&directory, line, &verified));
            assert_eq!(printed.contains("Changed run"), changes_events, "{line} {flag}: {printed}");
        }
    }
}
