//! Tests `tribunal serve` and `tribunal test` with two clusters. `.ci/clients` runs MirrorMaker 2
//! between two such clusters.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a test may panic, and waits for a program"
)]

use serde_json::{Value, json};
use tribunal_core::Trace;
use tribunal_core::event::{ClientFact, Fact, FaultFact};
use tribunal_core::time::Instant;

use crate::serve::protocol::Client;
use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::PipedProcess;
use tribunal_core::event::keys::escaped;
use tribunal_core::trace::privacy::Values;

/// The program, running in a directory that contains `west.toml` and `east.toml`. On drop, the
/// process is killed and the directory is removed.
struct TwoClusters {
    process: PipedProcess,
    directory: Directory,
}

impl TwoClusters {
    /// Starts the program. The lines in `west` are appended to `west.toml`.
    fn start(west: &str, arguments: &[&str]) -> Self {
        let directory = Directory::empty();
        for (name, extra) in [("west", west), ("east", "")] {
            let head = "duration = \"1h\"\nprofile = \"kafka\"\ncluster = { brokers = 2 }\n\
                        topics = [{ name = \"orders\" }]";
            directory.write(&format!("{name}.toml"), format!("name = \"{name}\"\n{head}\n{extra}"));
        }
        Self {
            process: PipedProcess::start_with_errors(program(arguments).current_dir(&directory.0)),
            directory,
        }
    }

    /// Reads the next line, which must start with `prefix`, and returns the rest of the line.
    fn line(&mut self, prefix: &str) -> String {
        let line = self.process.line();
        line.strip_prefix(prefix).unwrap_or_else(|| panic!("`{line}` is no `{prefix}`")).to_owned()
    }

    /// Closes the program's input, and returns its exit status and its remaining output.
    fn end(&mut self) -> (Option<i32>, String) {
        let (status, output_text) = self.process.end();
        (
            status,
            output_text
                + &std::io::read_to_string(self.process.errors()).expect("the errors are UTF-8"),
        )
    }

    /// Returns the times of the matching events in a saved trace.
    fn times(&self, file: &str, predicate: fn(&Fact) -> bool) -> Vec<Instant> {
        let trace = Trace::read(&self.directory.path(file)).expect("the file is a trace");
        trace.events.iter().filter(|event| predicate(&event.fact)).map(|event| event.at).collect()
    }
}

/// Sends a control command. Returns whether the command succeeded, and the text of the response.
fn send_control(control: &str, request: &Value) -> (bool, String) {
    let response = crate::serve::protocol::send_control(control, &request.to_string());
    (response["ok"] == true, response["text"].as_str().expect("`text` is a JSON string").to_owned())
}

/// Connects to the leader of `orders`. Returns a closure that writes a record and waits for its
/// acknowledgment.
fn producer(brokers: &str, id: &'static str) -> impl FnMut(&str) + use<> {
    let brokers: Vec<&str> = brokers.split(',').collect();
    let (topic, leader) = Client::connect(brokers[0]).leader("orders");
    let mut client = Client::connect(brokers[leader]).with_client_id(id);
    move |value| {
        // Retry, because the leader may receive the new metadata slightly later than the broker
        // that served the Metadata request.
        let is_stored = |_: &u32| {
            client.produce(topic, value.as_bytes()).expect("the broker responds").responses[0]
                .partition_responses[0]
                .error_code
                == 0
        };
        (0..10_000).find(is_stored).expect("the record is eventually stored");
    }
}

fn is_acknowledgment(fact: &Fact) -> bool {
    matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }))
}

#[test]
fn one_control_port_manages_both_clusters_and_can_partition_them() {
    let arguments = [
        "serve",
        "west.toml",
        "east.toml",
        "--port",
        "0",
        "--control",
        "0",
        "--session",
        "run.session",
    ];
    let mut clusters =
        TwoClusters::start("line = { to = \"east\", distance = \"100ms\" }", &arguments);
    let (control, west, east) = (
        clusters.line("control: "),
        clusters.line("ready: west.bootstrap.servers="),
        clusters.line("ready: east.bootstrap.servers="),
    );
    let command = |line: &str| send_control(&control, &json!({ "command": line }));
    let id = |brokers: &str| {
        Client::connect(brokers.split(',').next().expect("the broker list is not empty"))
            .cluster_id()
    };
    assert_ne!(id(&west), id(&east));

    let (is_ok, text) = command("cut west east");
    assert!(
        is_ok
            && text.contains("east: ")
            && text.contains("no application has used the link between the clusters yet"),
        "{text}"
    );
    // The network partition blocks a remote client that connects after the partition starts, but
    // does not affect a local client.
    let mut remote_producer = producer(&west, "east-shop");
    let waiting = std::thread::spawn(move || remote_producer("far"));
    producer(&west, "shop")("near");
    assert!(command("wait 300ms").0 && !waiting.is_finished());
    assert!(command("heal").0);
    waiting.join().expect("the remote record is acknowledged");
    producer(&east, "west-shop")("back");

    assert!(command("crash east/b2").1.starts_with("east: "));
    assert!(send_control(&control, &json!({ "fault": "crash = \"west/b1\"" })).0);
    let status = command("status").1;
    assert!(
        ["west: b1  down", "west: b2  in", "east: b1  in", "east: b2  down"]
            .iter()
            .all(|row| status.contains(row)),
        "{status}"
    );
    let (is_ok, text) = command("crash b1");
    assert!(!is_ok && text.contains("`crash west/b1` or `crash east/b1`"), "{text}");
    assert!(
        command("power-off west").0
            && command("east wait 1s").0
            && command("restart west").1.contains("in service")
    );
    assert!(command("save run.trace").0 && command("quit").0);
    assert_eq!(clusters.end().0, Some(0));

    let healed = clusters
        .times("run-west.trace", |fact| matches!(fact, Fact::Fault(FaultFact::FaultHealed { .. })));
    let acknowledged = clusters.times("run-west.trace", is_acknowledgment);
    assert!(
        acknowledged[0] < healed[0] && healed[0] < acknowledged[1],
        "{acknowledged:?} {healed:?}"
    );
    // The clusters share one clock, so waiting one second in `east` also advances time in `west`,
    // where all processes were down.
    let injected = clusters
        .times("run-west.trace", |fact| matches!(fact, Fact::Fault(FaultFact::FaultStruck { .. })));
    assert!(
        matches!(injected[..], [.., off, on] if on.since(off).as_millis() >= 500),
        "{injected:?}"
    );
    // The distance between the clusters applies to both, even if only one file specifies it.
    let sent = clusters.times("run-east.trace", |fact| {
        matches!(fact, Fact::Client(ClientFact::SendInvoked { .. }))
    });
    assert!(
        clusters.times("run-east.trace", is_acknowledgment)[0].since(sent[0]).as_millis() >= 100
    );
    for session in ["run-west.session", "run-east.session"] {
        let replayed = program(["replay"])
            .arg(clusters.directory.path(session))
            .output()
            .expect("the program runs");
        let text = String::from_utf8_lossy(&replayed.stdout);
        assert!(text.contains("the replay produced the same"), "{replayed:?}");
    }
}

#[test]
fn duplicate_port_or_name_is_rejected_with_fix() {
    let cases: [(&[&str], &[&str]); 5] = [
        (
            &["serve", "west.toml", "east.toml", "--port", "9092,9093"],
            &["would both use port 9093", "try --port 9092,9192"],
        ),
        (
            &["test", "west.toml", "east.toml", "--port", "9092,9092", "--", "true"],
            &["would both use port 9092"],
        ),
        (&["serve", "west.toml", "west.toml"], &["west.toml:1:8", "is also named `west`"]),
        (&["serve", "west.toml", "--port", "9092,9192"], &["there is only one cluster"]),
        (
            &["test", "west.toml", "east.toml", "--count", "orders=1", "--", "true"],
            &["use west/orders or east/orders"],
        ),
    ];
    for (arguments, phrase) in cases {
        let (status, output_text) = TwoClusters::start("", arguments).end();
        assert!(
            status == Some(2) && phrase.iter().all(|phrase| output_text.contains(phrase)),
            "{arguments:?}: {output_text}"
        );
    }
}

/// Writes two records to `west`, then writes `mirrored` to `east` with `id` as the `client.id`. The
/// first record triggers a brief network partition between the clusters.
fn mirror(id: &'static str, mirrored: &[&str]) -> (Option<i32>, String, TwoClusters) {
    let link_fault = "faults = [{ after = \"1 records in orders\", cut = [\"west\", \"east\"], \
                      heal-after = \"100ms\" }]";
    let script = "echo $WEST_BOOTSTRAP_SERVERS; echo $EAST_BOOTSTRAP_SERVERS; cat";
    let topic_mapping = "west/orders=east/orders";
    let mut clusters = TwoClusters::start(
        link_fault,
        &[
            "test",
            "west.toml",
            "east.toml",
            "--each",
            topic_mapping,
            "--trace",
            "run.trace",
            "--",
            "sh",
            "-c",
            script,
        ],
    );
    let (west, east) = (clusters.line(""), clusters.line(""));
    ["one", "two"].into_iter().for_each(producer(&west, "shop"));
    mirrored.iter().copied().for_each(producer(&east, id));
    let (status, output_text) = clusters.end();
    (status, output_text, clusters)
}

#[test]
fn test_command_checks_both_clusters_and_detects_unmirrored_records() {
    let (status, output_text, clusters) = mirror("west-copier", &["one", "two"]);
    assert!(
        status == Some(0) && output_text.contains("PASSED: the test passed in both clusters"),
        "{output_text}"
    );
    let link_failures = clusters
        .times("run-east.trace", |fact| matches!(fact, Fact::Fault(FaultFact::LinkCut { .. })));
    assert!(!link_failures.is_empty(), "a link fault in one scenario fires in both clusters");
    drop(clusters);
    let (status, output_text, _) = mirror("west-copier", &["one"]);
    assert!(
        status == Some(1)
            && output_text
                .contains(&format!("1 missing ({})", escaped(&Values::Hidden.apply(b"two"))))
            && output_text.contains("FAILED: the test failed in cluster east"),
        "{output_text}"
    );
    let (status, output_text, _) = mirror("copier", &["one", "two"]);
    assert!(
        status == Some(1)
            && output_text.contains("FAILED: no application used the link between the clusters"),
        "{output_text}"
    );
}

#[test]
fn whole_cluster_stops_and_restarts() {
    let mut clusters = TwoClusters::start(
        "",
        &["serve", "west.toml", "east.toml", "--port", "0", "--control", "0"],
    );
    let (control, _, east) = (
        clusters.line("control: "),
        clusters.line("ready: west."),
        clusters.line("ready: east.bootstrap.servers="),
    );
    for (line, result) in [
        ("restart east", "already up"),
        ("stop east", "down (controlled shutdown complete)"),
        ("stop east", "already down"),
        ("restart east", "restarted and in service"),
    ] {
        let (is_ok, text) = send_control(&control, &json!({ "command": line }));
        assert!(is_ok && text.contains(result), "{line}: {text}");
    }
    producer(&east, "shop")("after the restart");
}
