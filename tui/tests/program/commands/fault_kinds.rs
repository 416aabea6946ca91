//! Sends every fault in the table of faults through every front end.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use serde_json::{Value, json};
use tribunal_core::Scenario;
use tribunal_core::scenario::ScenarioText;
use tribunal_core::scenario::fault_kinds::{FAULT_KINDS, FaultKind, Sides};
use tribunal_serve::{ClusterOptions, Served};

use crate::serve::control_api::Api;
use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::PipedProcess;
use tribunal_core::scenario::file::FaultEntry;
use tribunal_core::time::Duration;

const CLUSTER: &str = r#"name = "west"
duration = "3s"
profile = "fast"
cluster = { brokers = 3 }
topics = [{ name = "orders" }]
users = [{ name = "alice", acls = "write topic orders" }, { name = "bob", token-lifetime = "1h" }]
consumers = [{ id = "packer", group = "packers", topics = ["orders"] }]
"#;

/// Returns an example of a fault, without its timing. If the fault can affect an external
/// application, its target is `client`.
fn example(kind: &FaultKind, client: &str) -> FaultEntry {
    let value = match kind.key {
        "crash" | "restart" | "switch-protocol" => "'CLIENT'",
        "power-off" | "replace-disk" | "shutdown" => "'b3'",
        "pause" | "renew-certificate" => "'b2'",
        "rolling-restart" => "true",
        "cut" | "forget-connections" | "reset-connections" => "['CLIENT', ['b1']]",
        "loss" | "duplicate" => "{ from = 'CLIENT', to = 'b1', percent = 5 }",
        "delay" => "{ to = 'CLIENT', from = 'b1', by = '5ms' }",
        "response" => "'Produce=drop,times=always,client=CLIENT'",
        "clock-jump" => "{ process = 'b1', by = '1s' }",
        "clock-drift" => "{ process = 'b1', ppm = 100 }",
        "disk" => "{ of = 'b2', fault = 'stalls' }",
        "lose-file" => "{ of = 'b3', file = 'orders-0' }",
        "revoke" => "'alice write topic orders'",
        "change-password" => "'alice'",
        "token-outage" => "'bob'",
        "admin" => "'list-acls'",
        "rolling-upgrade" => "{ to = '4.3', of = 'b3' }",
        key => panic!("add an example of `{key}`"),
    };
    FaultEntry::parse(&format!("{} = {}", kind.key, value.replace("CLIENT", client)), "example")
        .expect("the example is TOML")
}

fn lasting(kind: &FaultKind, client: &str) -> FaultEntry {
    example(kind, client).lasting(Duration::from_millis(100))
}

fn targets(fault: &mut FaultEntry) -> impl Iterator<Item = &mut String> {
    fault.sides_mut().into_iter().flatten()
}

fn scheduled(kind: &FaultKind, client: &str) -> FaultEntry {
    lasting(kind, client).at(Duration::from_secs(1))
}

/// Returns the faults of a served cluster, which cannot switch the protocol of an external
/// consumer.
fn served_kinds() -> impl Iterator<Item = &'static FaultKind> {
    FAULT_KINDS.iter().filter(|kind| kind.key != "switch-protocol")
}

/// Returns a `client.id` that is not a valid name in a scenario. Each fault gets a new client,
/// except that `restart` needs the client that crashed.
fn client_id(kind: &FaultKind) -> String {
    format!("shop.{}", if kind.key == "restart" { "crash" } else { kind.key })
}

/// A running `tribunal serve` with a connection to its control port.
struct Server {
    api: Api,
    token: String,
    _process: PipedProcess,
    directory: Directory,
}

impl Server {
    fn start(files: &[&str], token_file: &str) -> Self {
        let directory = Directory::empty();
        directory.write("west.toml", CLUSTER);
        directory.write("east.toml", CLUSTER.replace("west", "east"));
        let mut command = program(["serve", "--fixture", "--passwords", "secrets"]);
        let mut process = PipedProcess::start(command.args(files).current_dir(&directory.0));
        let api = Api::connect(
            process
                .line()
                .strip_prefix("control: ")
                .expect("the first line is the control address"),
        );
        Self {
            api,
            token: directory.read(token_file).trim().to_owned(),
            _process: process,
            directory,
        }
    }

    #[track_caller]
    fn ok(&mut self, mut request: Value) -> Value {
        request["token"] = self.token.clone().into();
        let response = self.api.send(&request);
        assert_eq!(response["ok"], true, "{request} gave {response}");
        response
    }
}

#[test]
fn scenarios_accept_every_fault() {
    let base = Scenario::read(CLUSTER, "west").expect("the scenario is valid");
    for kind in FAULT_KINDS {
        let fault = scheduled(kind, "packer");
        let from_file =
            Scenario::read(&format!("{CLUSTER}[[faults]]\n{}", fault.to_toml()), "west")
                .expect(kind.key);
        let from_option = base.with_fault(&fault.one_line()).expect(kind.key);
        assert_eq!(from_file.faults[0].action, from_option.faults[0].action);
        let count = if kind.is_link() { 2 } else { usize::from(kind.sides != Sides::None) };
        assert_eq!(fault.sides().len(), count, "{}", kind.key);
    }
}

#[cfg(unix)]
#[test]
fn test_command_accepts_every_fault() {
    let (directory, mut scenario) = (Directory::empty(), CLUSTER.to_owned());
    // Each fault gets a separate service, because a service that one fault names would be known to
    // all other faults.
    for kind in served_kinds() {
        let service = format!("shop-{}", kind.key);
        scenario += &format!(
            "[[services]]\nid = '{service}'\n[[faults]]\n{}",
            scheduled(kind, &service).to_toml()
        );
    }
    directory.write("west.toml", scenario);
    let (status, output) = directory.run("test west.toml --user alice -- true");
    assert!(status < 2 && output.contains("exited with status 0"), "{output}");

    directory.write(
        "west.toml",
        format!("{CLUSTER}faults = [{{ at = '1s', switch-protocol = 'packer' }}]"),
    );
    let (status, output) = directory.run("test west.toml --user alice -- true");
    assert!(status == 2 && output.contains("set `group.protocol` in the application"), "{output}");
}

#[test]
fn control_api_injects_and_heals_every_fault() {
    let mut server = Server::start(&["west.toml"], "secrets/control.token");
    let idle = json!({ "forget-connections": ["shop.idle", "b1"], "idle-timeout": "1s" });
    let mut faults = vec![(idle, true), (json!({ "response": "Produce=drop,times=always" }), true)];
    for kind in served_kinds() {
        let fault = json!(example(kind, &client_id(kind)));
        faults.push((fault, kind.ending.is_required()));
    }
    for (fault, needs_healing) in faults {
        let injected = server.ok(json!({ "op": "fault", "fault": fault }));
        if needs_healing {
            server.ok(json!({ "op": "heal", "id": injected["id"] }));
        }
    }
}

#[test]
fn rust_api_injects_every_fault_into_served_cluster() {
    let scenario = Scenario::read(CLUSTER, "west").expect("the scenario is valid");
    let served = Served::start_with(Some(&scenario), 1, ClusterOptions::fixture())
        .expect("the cluster starts");
    for kind in served_kinds() {
        served.fault(&lasting(kind, &client_id(kind)).to_toml()).expect(kind.key);
    }
    assert!(served.fault("restart = 'misspelled'").is_err());
}

#[test]
fn two_clusters_route_every_fault() {
    let mut server = Server::start(&["west.toml", "east.toml"], "secrets/west/control.token");
    for kind in served_kinds() {
        let mut fault = lasting(kind, &client_id(kind));
        if kind.sides == Sides::None {
            server.ok(json!({ "op": "fault", "cluster": "east", "fault": fault }));
        } else {
            targets(&mut fault).for_each(|target| target.insert_str(0, "east/"));
            server.ok(json!({ "fault": fault.to_toml() }));
        }
    }
    for kind in FAULT_KINDS.iter().filter(|kind| kind.is_link()) {
        let mut fault = lasting(kind, "east");
        targets(&mut fault).filter(|target| *target == "b1").for_each(|it| "west".clone_into(it));
        server.ok(json!({ "fault": fault.to_toml() }));

        let west = ScenarioText::new(
            "west",
            format!("{CLUSTER}[[faults]]\nat = '1s'\n{}", fault.to_toml()),
        );
        let east = ScenarioText::new("east", server.directory.read("east.toml"));
        let [west, _] = Scenario::read_pair(&[west, east]).expect(kind.key);
        assert_eq!(west.link_faults().len(), 1, "{}", kind.key);
    }
}

#[test]
fn shell_injects_every_fault_that_has_a_command() {
    let mut server = Server::start(&["west.toml"], "secrets/control.token");
    let lines = "crash my.shop; restart my.shop; stop b3; pause b2; resume b2; power-off b2; cut \
                 shop.cut b1; loss shop.loss b1 5%; delay b1 shop.delay 5ms; response \
                 Produce=drop,times=always,client=my.shop; skew b1 +1s; drift b1 100; heal";
    for line in lines.split("; ") {
        server.ok(json!({ "op": "command", "line": line }));
    }
}
