//! Tests `tribunal serve` and `tribunal test` with two clusters. `.ci/clients` runs MirrorMaker 2 between two such clusters.

#![allow(clippy::indexing_slicing, clippy::disallowed_methods, reason = "a test may panic, and waits for a program")]

use std::process::Stdio;

use serde_json::{Value, json};
use tribunal::Trace;
use tribunal::event::{ClientFact, Fact, FaultFact};
use tribunal::time::Instant;

use super::serve::Client;
use crate::files::Directory;
use crate::process::{Piped, program};

/// The program, running in a directory that contains `west.toml` and `east.toml`. On drop, the process is killed and the directory
/// is removed.
struct Two {
    process: Piped,
    folder: Directory,
}

impl Two {
    /// Starts the program. The lines in `west` are appended to `west.toml`.
    fn start(west: &str, arguments: &[&str]) -> Self {
        let folder = Directory::empty();
        for (name, more) in [("west", west), ("east", "")] {
            let head = "duration = \"1h\"\nprofile = \"kafka\"\ncluster = { brokers = 2 }\ntopics = [{ name = \"orders\" }]";
            folder.write(&format!("{name}.toml"), format!("name = \"{name}\"\n{head}\n{more}"));
        }
        Self { process: Piped::start(program(arguments).current_dir(&folder.0).stderr(Stdio::piped())), folder }
    }

    /// Reads the next line, which must start with `beginning`, and returns the rest of the line.
    fn line(&mut self, beginning: &str) -> String {
        let line = self.process.line();
        line.strip_prefix(beginning).unwrap_or_else(|| panic!("`{line}` is no `{beginning}`")).to_owned()
    }

    /// Closes the program's input, and returns its exit status and its remaining output.
    fn end(&mut self) -> (Option<i32>, String) {
        let (status, said) = self.process.end();
        (status, said + &std::io::read_to_string(self.process.errors()).expect("the errors are UTF-8"))
    }

    /// Returns the times of the matching events in a saved trace.
    fn times(&self, file: &str, is_meant: fn(&Fact) -> bool) -> Vec<Instant> {
        let trace = Trace::read(&self.folder.path(file)).expect("it is a trace");
        trace.events.iter().filter(|event| is_meant(&event.fact)).map(|event| event.at).collect()
    }
}

/// Sends a control command. Returns whether the command succeeded, and the text of the response.
fn order(control: &str, order: &Value) -> (bool, String) {
    let answer = crate::serve::order(control, &order.to_string());
    (answer["ok"] == true, answer["text"].as_str().expect("it has a text").to_owned())
}

/// Connects to the leader of `orders`. Returns a closure that writes a record and waits for its acknowledgment.
fn writer(brokers: &str, id: &'static str) -> impl FnMut(&str) + use<> {
    let brokers: Vec<&str> = brokers.split(',').collect();
    let (topic, leader) = Client::connect(brokers[0]).leader("orders");
    let mut client = Client::connect(brokers[leader]).named(id);
    move |value| {
        // Retry, because the leader may receive the new metadata slightly later than the broker that served the Metadata request.
        let is_stored = |_: &u32| {
            client.produce(topic, value.as_bytes()).expect("it answers").responses[0].partition_responses[0].error_code == 0
        };
        (0..10_000).find(is_stored).expect("it is stored");
    }
}

fn is_acknowledgement(fact: &Fact) -> bool {
    matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }))
}

#[test]
fn two_clusters_have_one_prompt_and_a_line_that_can_be_cut() {
    let arguments = ["serve", "west.toml", "east.toml", "--port", "0", "--control", "0", "--session", "run.session"];
    let mut two = Two::start("line = { to = \"east\", distance = \"100ms\" }", &arguments);
    let (control, west, east) =
        (two.line("control: "), two.line("ready: west.bootstrap.servers="), two.line("ready: east.bootstrap.servers="));
    let command = |line: &str| order(&control, &json!({ "command": line }));
    let id = |brokers: &str| Client::connect(brokers.split(',').next().expect("it has brokers")).cluster_id();
    assert_ne!(id(&west), id(&east));

    let (is_ok, text) = command("cut west east");
    assert!(
        is_ok && text.contains("east: ") && text.contains("no application has used the link between the clusters yet"),
        "{text}"
    );
    // The network partition blocks a remote client that connects after the partition starts, but does not affect a local client.
    let mut far = writer(&west, "east-shop");
    let waiting = std::thread::spawn(move || far("far"));
    writer(&west, "shop")("near");
    assert!(command("wait 300ms").0 && !waiting.is_finished());
    assert!(command("heal").0);
    waiting.join().expect("it is acknowledged");
    writer(&east, "west-shop")("back");

    assert!(command("crash east/b2").1.starts_with("east: "));
    assert!(order(&control, &json!({ "fault": "crash = \"west/b1\"" })).0);
    let status = command("status").1;
    assert!(
        ["west: b1  down", "west: b2  in", "east: b1  in", "east: b2  down"].iter().all(|row| status.contains(row)),
        "{status}"
    );
    let (is_ok, text) = command("crash b1");
    assert!(!is_ok && text.contains("`crash west/b1` or `crash east/b1`"), "{text}");
    assert!(command("power-off west").0 && command("east wait 1s").0 && command("restart west").1.contains("in service"));
    assert!(command("save run.trace").0 && command("quit").0);
    assert_eq!(two.end().0, Some(0));

    let healed = two.times("run-west.trace", |fact| matches!(fact, Fact::Fault(FaultFact::FaultHealed { .. })));
    let acknowledged = two.times("run-west.trace", is_acknowledgement);
    assert!(acknowledged[0] < healed[0] && healed[0] < acknowledged[1], "{acknowledged:?} {healed:?}");
    // The clusters share one clock, so waiting one second in `east` also advances time in `west`, where all processes were
    // down.
    let struck = two.times("run-west.trace", |fact| matches!(fact, Fact::Fault(FaultFact::FaultStruck { .. })));
    assert!(matches!(struck[..], [.., off, on] if on.since(off).as_millis() >= 500), "{struck:?}");
    // The distance between the clusters applies to both, even if only one file specifies it.
    let sent = two.times("run-east.trace", |fact| matches!(fact, Fact::Client(ClientFact::SendInvoked { .. })));
    assert!(two.times("run-east.trace", is_acknowledgement)[0].since(sent[0]).as_millis() >= 100);
    for session in ["run-west.session", "run-east.session"] {
        let replayed = program(["replay"]).arg(two.folder.path(session)).output().expect("it runs");
        assert!(replayed.status.success(), "{replayed:?}");
    }
}

#[test]
fn two_clusters_with_one_port_or_one_name_are_told_what_to_write() {
    let cases: [(&[&str], &[&str]); 5] = [
        (&["serve", "west.toml", "east.toml", "--port", "9092,9093"], &["would both use port 9093", "try --port 9092,9192"]),
        (&["test", "west.toml", "east.toml", "--port", "9092,9092", "--", "true"], &["would both use port 9092"]),
        (&["serve", "west.toml", "west.toml"], &["west.toml:1:8", "is also named `west`"]),
        (&["serve", "west.toml", "--port", "9092,9192"], &["there is only one cluster"]),
        (&["test", "west.toml", "east.toml", "--count", "orders=1", "--", "true"], &["use west/orders or east/orders"]),
    ];
    for (arguments, words) in cases {
        let (status, said) = Two::start("", arguments).end();
        assert!(status == Some(2) && words.iter().all(|words| said.contains(words)), "{arguments:?}: {said}");
    }
}

/// Writes two records to `west`, then writes `copied` to `east` with `id` as the `client.id`. The first record triggers a brief
/// network partition between the clusters.
fn copy(id: &'static str, copied: &[&str]) -> (Option<i32>, String, Two) {
    let cut = "faults = [{ after = \"1 records in orders\", cut = [\"west\", \"east\"], heal-after = \"100ms\" }]";
    let script = "echo $WEST_BOOTSTRAP_SERVERS; echo $EAST_BOOTSTRAP_SERVERS; cat";
    let each = "west/orders=east/orders";
    let mut two =
        Two::start(cut, &["test", "west.toml", "east.toml", "--each", each, "--record", "run.trace", "--", "sh", "-c", script]);
    let (west, east) = (two.line(""), two.line(""));
    ["one", "two"].into_iter().for_each(writer(&west, "shop"));
    copied.iter().copied().for_each(writer(&east, id));
    let (status, said) = two.end();
    (status, said, two)
}

#[test]
fn a_test_judges_both_clusters_and_what_is_copied_between_them() {
    let (status, said, two) = copy("west-copier", &["one", "two"]);
    assert!(status == Some(0) && said.contains("PASSED: the test passed in both clusters"), "{said}");
    let cuts = two.times("run-east.trace", |fact| matches!(fact, Fact::Fault(FaultFact::LinkCut { .. })));
    assert!(!cuts.is_empty(), "a fault of the line in one file strikes both clusters");
    drop(two);
    let (status, said, _) = copy("west-copier", &["one"]);
    assert!(
        status == Some(1) && said.contains("1 missing (two)") && said.contains("FAILED: the test failed in cluster east"),
        "{said}"
    );
    let (status, said, _) = copy("copier", &["one", "two"]);
    assert!(status == Some(1) && said.contains("FAILED: no application used the link between the clusters"), "{said}");
}

#[test]
fn a_whole_cluster_stops_and_restarts() {
    let mut two = Two::start("", &["serve", "west.toml", "east.toml", "--port", "0", "--control", "0"]);
    let (control, _, east) = (two.line("control: "), two.line("ready: west."), two.line("ready: east.bootstrap.servers="));
    for (line, result) in [
        ("restart east", "already up"),
        ("stop east", "down (controlled shutdown complete)"),
        ("stop east", "already down"),
        ("restart east", "restarted and in service"),
    ] {
        let (is_ok, text) = order(&control, &json!({ "command": line }));
        assert!(is_ok && text.contains(result), "{line}: {text}");
    }
    writer(&east, "shop")("after the restart");
}
