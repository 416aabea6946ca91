//! Follows failing seeds through every printed command and through the keys `m` and `x`, and tests
//! that the verdict and the finding stay the same.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed")]

use std::ops::ControlFlow;
use std::sync::Arc;

use serde_json::Value;
use tribunal_console::internal::record;
use tribunal_core::Verdict;
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};
use tribunal_core::trial::verdict::{Finding, Standing};
use tribunal_screen::internal::{RecordingSource as _, compared_model};
use tribunal_screen::screen::command::Command;
use tribunal_screen::screen::{Model, Recording, ScreenMessage, ViewKind, update};
use tribunal_site::page::link::FrameLink;
use tribunal_site::page::run::{ScenarioSources, open};
use tribunal_tests::generated::{Random, cases};

use crate::support::directory::Directory;

/// A short version of `safe-settings` without an `[expect]` table.
const SHOP: &str = r#"name = "shop"
profile = "fast"
duration = "12s"
cluster = { brokers = 3, config = { "offsets.topic.num.partitions" = 1, "min.insync.replicas" = 2, "replica.fetch.wait.max.ms" = 250 } }
topics = [{ name = "orders", partitions = 2, replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", load = { from = "1s", until = "7s", rate = 10, keys = 8 } }]
consumers = [{ id = "warehouse", group = "packers", topics = ["orders"], config = { "auto.offset.reset" = "earliest", "fetch.max.wait.ms" = 500 }, processing = { commit = "after" } }]
chaos = { from = "2s", until = "7s", every = "600ms", lasts = ["50ms", "4s"], kinds = ["crash", "power-off", "pause", "cut", "cut-one-way", "loss", "delay", "clock-jump"] }
"#;
const REQUIREMENTS: &str = r#"expect = { holds = ["any-ack-durable", "no-duplicates"] }"#;

const HARMFUL: [&str; 6] = [
    "producer.shop.acks=1",
    "producer.shop.enable.idempotence=false",
    "topic.orders.retention.ms=1000 --set topic.orders.segment.ms=500",
    "topic.orders.unclean.leader.election.enable=true --set min.insync.replicas=1",
    "topic.orders.replication-factor=1 --set min.insync.replicas=1",
    "truncation=high-watermark",
];
const UNRELATED: [&str; 4] = [
    "producer.shop.linger.ms=20",
    "producer.shop.compression.type=lz4",
    "consumer.warehouse.max.poll.records=3",
    "topic.orders.partitions=3",
];

fn json(directory: &Directory, line: &str) -> Value {
    let (_, printed) = directory.run(&format!("{line} --json"));
    serde_json::from_str(&printed).expect(&printed)
}

/// Searches with random settings until a seed fails, and returns one of that seed's failures.
fn random_failure(directory: &Directory, case: u64) -> Value {
    let mut random = Random(case);
    directory.write("plain.toml", SHOP);
    directory.write("required.toml", format!("{SHOP}{REQUIREMENTS}"));
    for _ in 0..100 {
        let scenario = match random.between(0, 9) {
            0 => "safe-settings",
            1..=4 => "plain.toml",
            _ => "required.toml",
        };
        let mut settings = vec![random.pick(&HARMFUL), random.pick(&UNRELATED)];
        if random.one_in(3) {
            settings.push(random.pick(&HARMFUL));
        }
        let first = random.between(0, 1 << 30);
        let search = format!(
            "explore {scenario} --seeds {first}..{} --jobs 1 --set {}",
            first + 8,
            settings.join(" --set ")
        );
        let result = json(directory, &search);
        if let failures @ [_, ..] = result["failures"].as_array().expect(&search).as_slice() {
            assert_eq!(result["verdict"]["status"], "failed", "{search}");
            return random.pick(failures);
        }
    }
    panic!("case {case} found no failing seed")
}

/// Returns the arguments of a command, none of which contains a space in these tests.
fn arguments(run: &RunReference, verb: Verb) -> String {
    run.command(verb).arguments()[1..].join(" ")
}

fn printed_run(printed: &str, verb: Verb) -> Option<RunReference> {
    let mut commands = printed.lines().filter_map(|line| line.get(line.find("tribunal ")?..));
    commands.find_map(|command| RunReference::from_command(&CommandLine::decode(command), verb))
}

fn watch(directory: &Directory, run: &RunReference) -> Model {
    let mut run = run.clone();
    if directory.path(&run.scenario).exists() {
        run.scenario = directory.path(&run.scenario).display().to_string();
    }
    let recorded = record(&run).expect("the run is valid");
    let mut model = compared_model(recorded, &run).expect("the baseline is valid");
    model.shows = ViewKind::Flow;
    model
}

fn verdict(recording: &Recording) -> Verdict {
    let scenario = recording.scenario.as_deref().expect("the run has a scenario");
    Verdict::from_trace(scenario, &recording.trace).0
}

/// Presses `End`, and returns the problem and the result on the screen.
fn ending(model: &mut Model) -> [String; 2] {
    update(model, ScreenMessage::End);
    let rows = model.ending();
    ["Problem", "Result"]
        .map(|label| rows.iter().find(|row| row.0 == label).expect(label).1.clone())
}

/// Presses `x`, which must compare the failing run with its fix or say why it cannot.
fn try_fix(mut model: Model) -> Option<Arc<Recording>> {
    let failing = Arc::clone(&model.recording);
    update(&mut model, ScreenMessage::Command(Command::TryFix));
    if Arc::ptr_eq(&failing, &model.recording) {
        let notice = model.notice.unwrap_or_default();
        assert!(notice.starts_with("no fix is known") || notice.contains("identical"), "{notice}");
        println!("x: {notice}");
        return None;
    }
    assert!(model.is_paired(), "the runs are not shown side by side");
    assert!(model.fork.is_some_and(|fork| Arc::ptr_eq(&fork.original, &failing)));
    println!("x: {}", verdict(&model.recording).conclusion());
    Some(model.recording)
}

/// Presses `m`, saves the small version and runs the command that the screen shows for it.
fn assert_small_version_fails(directory: &Directory, mut model: Model, check: &str) {
    let full = Arc::clone(&model.recording);
    update(&mut model, ScreenMessage::Shrink);
    assert!(model.effect.take().is_some(), "{:?}", model.notice);
    let message = model.shrink_run(&mut |_| ControlFlow::Continue(()));
    // The recovery phase of a small run is long if its permanent faults leave work stuck.
    let end = |run: &Recording| run.events().iter().position(|it| it.fact.name() == "RunEnded");
    let sends = |run: &Recording| {
        run.events().iter().filter(|event| event.fact.name() == "SendInvoked").count()
    };
    let small = &model.recording;
    assert!(end(small) < end(&full) || sends(small) < sends(&full), "{message}");
    let [_, result] = ending(&mut model);
    let [original, small]: [Finding; 2] =
        [&full, &model.recording].map(|it| verdict(it).findings().remove(0));
    assert_eq!((small.standing, small.harm), (Standing::Fails, original.harm), "{result}");
    assert!(small.checks.contains(&check) && result.starts_with("FAILED"), "{result}");

    let run = model.recording.run();
    let scenario = model.recording.scenario.as_ref().expect("a small version has a scenario");
    assert_eq!(Some(scenario.profile), full.scenario.as_ref().map(|it| it.profile));
    directory.write(&run.scenario, &scenario.text);
    for run in [run.without_fingerprint(), run] {
        let (status, printed) = directory.run(&(arguments(&run, Verb::Run) + " --quiet"));
        assert!(status == 1 && printed.contains(&result), "{result}\n{printed}");
        assert!(!printed.contains("original run"), "{printed}");
    }
    try_fix(model);
}

fn follow(directory: &Directory, failure: &Value) {
    let [command, check, detail] =
        ["command", "check", "detail"].map(|key| failure[key].as_str().expect(key));
    println!("{command}");
    let run = printed_run(command, Verb::Run).expect(command);
    assert_eq!(run.command(Verb::Run).to_string(), command, "the command needs no other option");

    let (status, report) = directory.run(&(arguments(&run, Verb::Run) + " --budget 0"));
    assert!(status == 1 && !report.contains("original run"), "{report}");
    let watched = printed_run(&report, Verb::Watch).expect(&report);
    // The command omits the check if the run begins with its finding anyway.
    assert!(command.starts_with(&watched.command(Verb::Run).to_string()), "{report}");

    let mut model = watch(directory, &watched);
    let shown = verdict(&model.recording);
    assert!(shown.failures().iter().any(|it| it.check == check && it.detail == detail), "{shown}");
    assert!(shown.findings()[0].checks.contains(&check), "{shown}");
    let [problem, result] = ending(&mut model);
    assert!(result.starts_with("FAILED"), "{result}");
    let (_, explanation) = directory.run(&(arguments(&run, Verb::Explain) + " --budget 0"));
    for (printed, paragraph) in [(&report, 2), (&explanation, 1)] {
        let lines = Vec::from_iter(printed.lines());
        let headline = printed.split("\n\n").nth(paragraph).and_then(|text| text.lines().next());
        assert!(
            headline.is_some_and(|line| problem.starts_with(line.trim_start_matches("Problem: "))),
            "{problem}\n{printed}"
        );
        assert!(result.starts_with(lines[lines.len() - 1]), "{result}\n{printed}");
    }

    let mut sources = ScenarioSources::new();
    if directory.path(&run.scenario).exists() {
        sources.insert(run.scenario.clone(), directory.read(&run.scenario));
    }
    let link = FrameLink::parse(&FrameLink::from(&run).to_string()).expect("the link is valid");
    assert_eq!(ending(&mut open(&link, &mut sources).expect("the link opens")), [problem, result]);

    if let Some(fixed) = try_fix(model.clone()) {
        let run = RunReference { scenario: run.scenario, ..fixed.run() };
        let printed = json(directory, &(arguments(&run, Verb::Run) + " --quiet"));
        assert_eq!(printed["verdict"]["conclusion"], verdict(&fixed).conclusion());
    }
    assert_small_version_fails(directory, model, check);
}

#[test]
fn random_failures_keep_their_verdict_and_finding() {
    let has_failed = |case: &u64| {
        println!("case {case}");
        let directory = Directory::empty();
        std::panic::catch_unwind(|| follow(&directory, &random_failure(&directory, *case))).is_err()
    };
    assert_eq!(Vec::from_iter(cases(1, 200).filter(has_failed)), [0_u64; 0]);
}

#[test]
#[ignore = "slow"]
fn failures_of_shipped_searches_keep_their_verdict_and_finding() {
    let directory = Directory::empty();
    for search in [
        "safe-settings --seeds 0x1bbf..0x1bc0 --set producer.shop.acks=1",
        "squall --seeds 0x1e79..0x1e7a --set truncation=high-watermark",
        "safe-settings --seeds 0x1e1e..0x1e1f --set topic.orders.retention.ms=3000 --set \
         topic.orders.segment.ms=1000",
    ] {
        follow(&directory, &json(&directory, &format!("explore {search}"))["failures"][0]);
    }
}

#[test]
fn small_version_recovers_if_its_run_does() {
    let directory = Directory::empty();
    directory.write("plain.toml", SHOP);
    directory.run(
        "shrink plain.toml --seed 0x3ec5cd64 --set truncation=high-watermark --set \
         producer.shop.compression.type=lz4 --fingerprint f679-7-19c005-weak-isr -o small.toml",
    );
    let (status, printed) = directory.run("run small.toml --quiet");
    assert!(status == 1 && printed.contains("Recovery  complete"), "{printed}");
    let (status, printed) = directory.run("run small.toml --quiet --set truncation=kip-101");
    assert_eq!(status, 0, "{printed}");
}

#[test]
fn fix_is_compared_with_the_failing_run_without_a_fingerprint() {
    let run = printed_run(
        "tribunal watch safe-settings --seed 0x1bbf --set producer.shop.acks=1",
        Verb::Watch,
    );
    let mut model = watch(&Directory::empty(), &run.expect("the command is valid"));

    assert!(ending(&mut model)[1].starts_with("FAILED"));
    assert!(try_fix(model).is_some_and(|fixed| verdict(&fixed).is_passed()));
}

#[test]
fn explanation_has_the_clients_and_the_result_of_its_run() {
    let directory = Directory::empty();
    let [report, explanation] =
        ["run", "explain"].map(|verb| directory.run(&format!("{verb} 06-lost-ack --budget 0")).1);
    for printed in [report, explanation] {
        assert!(printed.contains("producer shop       2 sent, all acknowledged, 1 lost\n"));
        assert!(printed.ends_with("was lost, as lost-ack expects.\n"), "{printed}");
    }
}

#[test]
fn failure_of_the_readme_search_has_an_example_and_a_remedy_that_passes() {
    let directory = Directory::empty();
    let (_, report) = directory.run("run safe-settings --seed 7 --set producer.shop.acks=1");
    assert!(report.contains("  Example  "), "{report}");
    let fixed = printed_run(&report, Verb::Run).expect(&report);
    let result = json(&directory, &(arguments(&fixed, Verb::Run) + " --quiet"));
    assert_eq!(result["verdict"]["status"], "passed");
}
