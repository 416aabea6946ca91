//! Tests that printed commands replay their runs, and that a changed run is reported.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed")]

use serde_json::Value;
use tribunal_core::event::{Fact, NetworkFact};
use tribunal_core::live::replay::SessionFile;
use tribunal_core::sim::inputs::WorldInput;
use tribunal_core::trace::REVISION;
use tribunal_tests::first_or_all;

use crate::support::directory::{Directory, FAILING};

fn with_failing_scenario() -> Directory {
    let directory = Directory::new();
    directory.write("twice.toml", FAILING);
    directory
}

/// Returns the arguments of the first printed command that contains `part`.
fn command<'a>(printed: &'a str, part: &str) -> &'a str {
    let mut commands = printed.lines().filter_map(|line| Some(line.split_once("tribunal ")?.1));
    commands
        .find(|command| command.contains(part))
        .unwrap_or_else(|| panic!("no command contains {part}: {printed}"))
}

fn assert_replays(directory: &Directory, command: &str) {
    let snapshot = if command.starts_with("watch") { " --snapshot 80x24" } else { "" };
    let (status, printed) = directory.run(&format!("{command}{snapshot}"));
    assert!(status < 2 && !printed.contains("original run"), "{command}: {printed}");
}

#[test]
fn printed_commands_match_their_fingerprints() {
    let directory = with_failing_scenario();
    for line in first_or_all([
        "run twice.toml --long",
        "explore twice.toml --seeds 0..3 --randomness seeded --results results --shrink",
        "explore twice.toml --seeds 0..4 --randomness seeded --results results",
        "merge results",
        "explore twice.toml --find no-duplicates --set producer.p1.linger.ms=1",
        "shrink twice.toml --check no-duplicates --set producer.p1.linger.ms=1 --seed 5 -o \
         small.toml",
        "shrink twice.toml --script-only --set producer.p1.linger.ms=1 --seed 5 -o scripted.toml",
    ]) {
        let (_, printed) = directory.run(line);
        assert!(
            printed.contains("--fingerprint") && !printed.contains("-saved"),
            "{line}: {printed}"
        );
        // The command for a fix produces another run, so it has no fingerprint.
        for row in printed
            .lines()
            .filter(|row| row.contains("tribunal ") && !row.ends_with("enable.idempotence=true"))
        {
            assert_replays(&directory, command(row, "--fingerprint"));
        }
    }
}

#[test]
#[ignore = "slow"]
fn changed_scenario_is_reported_first_with_working_search() {
    let directory = with_failing_scenario();
    let (_, printed) = directory.run("explore twice.toml --seeds 0..1 --results results");
    let replay = command(&printed, "-no-duplicates");
    directory.write("twice.toml", format!("# A comment.\n{FAILING}"));
    assert_replays(&directory, replay);

    directory.write("twice.toml", FAILING.replace("\"1s\"", "\"1.1s\""));
    let (_, changed) = directory.run(replay);
    assert!(
        changed.starts_with("Changed run:") && changed.contains("The scenario, its options"),
        "{changed}"
    );
    assert!(
        changed.contains("still fails no-duplicates") && !changed.contains("revision"),
        "{changed}"
    );
    let (status, found) = directory.run(command(&changed, "--find"));
    assert_eq!(status, 1, "{found}");
    assert_replays(&directory, command(&found, "--fingerprint"));
    for other in ["watch --snapshot 80x24 --at 999999", "explain --step 5", "shrink --script-only"]
    {
        let (status, printed) = directory.run(&replay.replacen("run", other, 1));
        assert!(status == 0 && printed.contains("Changed run:"), "{other}: {printed}");
    }

    directory.write("twice-saved.toml", "another file");
    for _ in 0..2 {
        assert_replays(
            &directory,
            command(&directory.run("merge results").1, "twice-saved-2.toml"),
        );
    }
}

#[test]
fn other_revision_is_reported_only_if_run_differs() {
    let directory = Directory::new();
    let json = |line: &str| {
        serde_json::from_str::<Value>(&directory.run(line).1).expect("the output is JSON")
    };
    let fingerprint = json("run tiny.toml --json")["fingerprint"]
        .as_str()
        .expect("`fingerprint` is a JSON string")
        .to_owned();
    let (scenario, digest) = fingerprint.split_once(&format!("-{REVISION}-")).expect(&fingerprint);
    assert_replays(&directory, &format!("run tiny.toml --fingerprint {scenario}-1-{digest}"));

    let changed = &format!("run tiny.toml --fingerprint {scenario}-1-000000");
    let (status, printed) = directory.run(changed);
    assert!(
        status == 0
            && printed.contains("Simulator revision 1 produced")
            && !printed.contains("its options"),
        "{printed}"
    );
    assert_eq!(directory.run(&format!("{changed} --strict")).0, 1);
    assert_eq!(json(&format!("{changed} --json"))["changed_run"]["original_revision"], 1);
    for invalid in ["5c1c", "5c1c-1-00", "5c1c-1-000000-", "éé-1-x", "5c1c-99999999999-x"] {
        directory
            .rejects(&format!("run tiny.toml --fingerprint {invalid}"), "expected a fingerprint");
    }
}

#[test]
fn merge_reports_changed_runs_of_old_results() {
    let directory = Directory::new();
    directory.write("old", include_bytes!("../../data/squall-results-53c3ee21.jsonl"));
    let (status, printed) = directory.run("merge old --long");
    assert!(status == 1 && printed.starts_with("Changed run:"), "{printed}");
    let replay = command(&printed, "-x-n37770-epoch-cache");
    assert!(
        replay.starts_with("run squall-saved.toml --seed 0x2 --set truncation=high-watermark"),
        "{replay}"
    );
    let (_, replayed) = directory.run(&format!("{replay} --quiet"));
    assert!(
        replayed.contains("An earlier simulator revision") && !replayed.contains("its options"),
        "{replayed}"
    );
}

#[test]
fn diverging_session_keeps_everything_that_clients_sent() {
    for name in ["app", "group"] {
        let path = format!("{}/tests/data/{name}-503e6174.session", env!("CARGO_MANIFEST_DIR"));
        let session = SessionFile::read(path.as_ref()).expect("the session opens");
        let replay = session.replay().expect("the session is not corrupt");
        assert!(replay.difference.is_some());
        let (mut events, mut clients) = (replay.trace.events.iter(), Vec::new());
        for input in session.inputs() {
            match input {
                WorldInput::Connect { client, .. } => clients.push(client),
                WorldInput::Tell { client, fact } => {
                    assert!(events.any(|event| event.process == client && event.fact == fact));
                }
                WorldInput::Send { correlation, request, .. } => {
                    let is_request = |fact: &Fact| match fact {
                        Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                            (message.api, message.correlation) == (request.facts().api, correlation)
                        }
                        _ => false,
                    };
                    assert!(
                        events.any(
                            |event| clients.contains(&event.process) && is_request(&event.fact)
                        ),
                        "{request:?}"
                    );
                }
                _ => {}
            }
        }
    }
}

#[test]
fn changed_run_names_the_release_that_repeats_it() {
    for (revision, release) in [(14, "dc5075f9"), (REVISION + 1, "Upgrade Tribunal")] {
        let line = format!("run tiny.toml --fingerprint 3f9a-{revision}-7c01be");
        let (status, printed) = Directory::new().run(&line);
        assert!(status == 0 && printed.contains(release), "{printed}");
    }
}

#[test]
fn released_fingerprint_of_an_unchanged_run_gives_no_warning() {
    assert_replays(&Directory::empty(), "run 06-lost-ack --quiet --fingerprint 5d4c-14-ae7c6b");
}
