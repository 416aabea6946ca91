//! Tests the control API through the program and through `Served`. The scripts `kits/*/check` test
//! it with public Kafka clients.

#![allow(
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a test may panic, and waits for a program"
)]

use std::io::{BufReader, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};
use tribunal_core::record::BatchBuilder;
use tribunal_serve::control::{ControlErrorKind, Outage, TopicOptions};
use tribunal_serve::{ClusterOptions, Served};
use tribunal_wire::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};

use crate::serve::protocol::{Client, batch};
use crate::support::directory::Directory;
use crate::support::environment::{PROGRAM, program, shell_script};
use crate::support::process::{PipedProcess, finish, next_line};

/// A connection to a control port.
pub(crate) struct Api(BufReader<TcpStream>);

impl Api {
    pub(crate) fn connect(address: &str) -> Self {
        Self(BufReader::new(TcpStream::connect(address).expect("the control port listens")))
    }

    pub(crate) fn send(&mut self, request: &Value) -> Value {
        self.0
            .get_mut()
            .write_all(format!("{request}\n").as_bytes())
            .expect("the connection is open");
        serde_json::from_str(&next_line(&mut self.0)).expect("the response is JSON")
    }

    pub(crate) fn ok(&mut self, request: &Value) -> Value {
        let response = self.send(request);
        assert_eq!(response["ok"], true, "{request} gave {response}");
        response
    }

    #[track_caller]
    fn rejects(&mut self, request: &Value, error: &str, part: &str) {
        let response = self.send(request);
        let has_part = response["text"].as_str().is_some_and(|text| text.contains(part));
        assert!(
            response["ok"] == false && response["error"] == error && has_part,
            "{request} gave {response}"
        );
    }

    fn command(&mut self, line: &str) {
        self.ok(&json!({ "op": "command", "line": line }));
    }

    fn wait(&mut self, until: &str) {
        self.ok(&json!({ "op": "wait", "until": until, "timeout_ms": 120_000 }));
    }

    fn fault(&mut self, fault: &Value) -> Value {
        self.ok(&json!({ "op": "fault", "fault": fault }))
    }

    fn values(&mut self, isolation: &str) -> Vec<Value> {
        let response =
            self.ok(&json!({ "op": "records", "topic": "orders", "isolation": isolation }));
        response["records"]
            .as_array()
            .expect("the records are a list")
            .iter()
            .map(|record| record["value"].clone())
            .collect()
    }

    /// Returns the checks that fail in the verdict of a fixture.
    fn failed_checks(&mut self) -> Vec<String> {
        let response = self.ok(&json!({ "op": "verdict", "fixture": true }));
        let failures = response["verdict"]["failures"].as_array().expect("the failures are a list");
        assert_eq!(response["passed"], failures.is_empty(), "{response}");
        failures
            .iter()
            .map(|failure| failure["check"].as_str().expect("the check has a name").to_owned())
            .collect()
    }

    /// Sends a batch to the current leader of `orders-0`. Returns whether it was acknowledged.
    fn produce(&mut self, acks: i16, records: Bytes) -> bool {
        self.wait("orders-0 has a leader");
        let leader =
            self.ok(&json!({ "op": "partitions", "topic": "orders" }))["partitions"][0]["leader"]
                .clone();
        let brokers = self.ok(&json!({ "op": "brokers" }))["brokers"].clone();
        let broker = brokers
            .as_array()
            .into_iter()
            .flatten()
            .find(|broker| broker["id"] == leader && broker["up"] == true);
        broker
            .and_then(|broker| broker["address"].as_str())
            .is_some_and(|address| produce(address, acks, records))
    }

    /// Resends a record until it is acknowledged, like a producer without `enable.idempotence`.
    fn deliver(&mut self, acks: i16, value: &str) {
        let records = batch(value.as_bytes());
        assert!(
            (0..1_000).any(|_| self.produce(acks, records.clone())),
            "the record was never acknowledged"
        );
    }
}

pub(crate) fn produce(address: &str, acks: i16, records: Bytes) -> bool {
    let partition_data =
        vec![PartitionProduceData { records: Some(records), ..Default::default() }];
    let topic_data =
        vec![TopicProduceData { name: "orders".to_owned(), partition_data, ..Default::default() }];
    let request = ProduceRequest { acks, timeout_ms: 10_000, topic_data, ..Default::default() };
    let response: Option<ProduceResponse> = Client::connect(address).call(0, 12, 9, &request);
    response.is_some_and(|response| response.responses[0].partition_responses[0].error_code == 0)
}

/// Starts a fixture that has the topic `orders`.
pub(crate) fn fixture(arguments: &[&str]) -> (PipedProcess, Api) {
    let mut process = PipedProcess::start_with_errors(
        program(["serve", "--fixture", "--topic", "orders"]).args(arguments),
    );
    let api = Api::connect(
        process.line().strip_prefix("control: ").expect("the first line is the control address"),
    );
    assert!(process.line().starts_with("ready: bootstrap.servers="));
    (process, api)
}

#[test]
fn options_define_cluster_and_only_two_lines_go_to_standard_output() {
    let options = "--brokers 2 --first-broker-id 0 --config num.partitions=4 --config \
                   num.io.threads=3 --topic parcels:2:1";
    let (mut process, mut api) = fixture(&options.split(' ').collect::<Vec<_>>());
    assert_eq!(
        next_line(&mut process.errors()),
        "warning: this Kafka setting has no effect in the simulator: num.io.threads"
    );
    let brokers = api.ok(&json!({ "op": "brokers" }))["brokers"].clone();
    assert_eq!(
        [&brokers[0]["id"], &brokers[1]["name"], &brokers[2]],
        [&json!(0), &json!("b1"), &Value::Null]
    );
    assert_eq!(api.ok(&json!({ "op": "topics" }))["topics"], json!(["orders", "parcels"]));
    for (topic, partitions, replicas) in [
        ("orders", 4, 2),
        ("parcels", 2, 1),
        ("__consumer_offsets", 3, 2),
        ("__transaction_state", 3, 2),
    ] {
        let found = api.ok(&json!({ "op": "partitions", "topic": topic }))["partitions"].clone();
        let counts = (found.as_array().map(Vec::len), found[0]["isr"].as_array().map(Vec::len));
        assert_eq!(counts, (Some(partitions), Some(replicas)), "{topic}");
    }
    api.0
        .get_mut()
        .write_all(b"{\"op\": \"command\", \"line\": \"quit\"}\n")
        .expect("the connection is open");
    assert_eq!(process.end(), (Some(0), String::new()));
    for (option, message) in [
        ("--brokers=0", "brokers"),
        ("--config=num.partitons=2", "num.partitions"),
        ("--topic=orders:1:4", "requires 4 brokers"),
        ("--topic=a b", "whitespace"),
        ("--topic=orders:many", "expected NAME"),
    ] {
        let (status, text) = finish(&mut program(["serve", "--fixture", option]));
        assert!(status == Some(2) && text.contains(message), "{option}: {text}");
    }
}

#[test]
fn invalid_request_gets_typed_error_and_connection_stays_open() {
    let (_process, mut api) = fixture(&[]);
    for (request, error, part) in [
        (json!({ "op": "hello", "api": 2 }), "unsupported-api", "supports version 1"),
        (json!({ "op": "recordz" }), "invalid-request", "`records`"),
        (
            json!({ "op": "verdict", "counts": { "orders": 1 } }),
            "invalid-request",
            "unknown field `counts`",
        ),
        (json!({ "op": "verdict", "allow": ["loss"] }), "invalid-request", "expected one of lost"),
        (json!({ "op": "topics", "cluster": "west" }), "invalid-request", "only one cluster"),
        (json!({ "op": "records", "topic": "order" }), "unknown-topic", "did you mean `orders`?"),
        (
            json!({ "op": "records", "topic": "orders", "partition": 1 }),
            "unknown-topic",
            "the last partition is `orders-0`",
        ),
        (json!({ "op": "group", "group": "packers" }), "unknown-group", "`packers`"),
        (json!({ "op": "create-topic", "topic": "orders" }), "rejected", "already exists"),
        (
            json!({
                "op": "create-topic",
                "topic": "t",
                "config": { "retention.ms": "1 partitions=9" }
            }),
            "rejected",
            "whitespace",
        ),
        (
            json!({ "op": "fault", "fault": { "crash": "leeder(orders-0)" } }),
            "invalid-fault",
            "did you mean `leader(orders-0)`?",
        ),
        (
            json!({ "op": "fault", "fault": { "crash": "b1", "at": "1s" } }),
            "invalid-fault",
            "remove `at`",
        ),
        (
            json!({ "op": "fault", "fault": { "crash": "b1\"\n[[faults]]", "x\ny": [1.5, {}] } }),
            "invalid-fault",
            "",
        ),
        (json!({ "op": "heal", "id": 7 }), "invalid-fault", "fault 7"),
        (json!({ "op": "outage", "name": "flood" }), "invalid-request", "leader-crash"),
        (json!({ "op": "wait", "until": "soon" }), "invalid-request", "`100 records in orders`"),
        (
            json!({ "op": "wait", "until": "b9 fenced" }),
            "invalid-request",
            "the brokers are b1, b2, b3",
        ),
        (
            json!({ "op": "wait", "until": "2 records in orders", "timeout_ms": 20 }),
            "timeout",
            "orders has 0 records",
        ),
    ] {
        api.rejects(&request, error, part);
    }
    assert_eq!(api.ok(&json!({ "op": "hello", "api": 1 }))["outages"][0], "leader-crash");
    assert!(api.failed_checks().is_empty(), "a rejected request changes nothing");
}

#[test]
fn records_have_their_exact_bytes_even_while_leader_is_down() {
    let (_process, mut api) = fixture(&[]);
    let now = tribunal_serve::now();
    let headers = [("h".to_owned(), Some(Bytes::from_static(b"\xff"))), ("h".to_owned(), None)];
    let mut builder = BatchBuilder::new(now);
    builder.append(now, Some(b"\x00\xfe"), Some(b""), &headers);
    builder.append(now, Some(b"k"), None, &[]);
    assert!(api.produce(1, builder.build()));
    let headers = json!([{ "key": "h", "value": "/w==" }, { "key": "h", "value": null }]);
    let expected = json!([
        {
            "partition": 0,
            "offset": 0,
            "timestamp": now.0,
            "key": "AP4=",
            "value": "",
            "headers": headers
        },
        {
            "partition": 0,
            "offset": 1,
            "timestamp": now.0,
            "key": "aw==",
            "value": null,
            "headers": []
        },
    ]);
    let records = json!({ "op": "records", "topic": "orders" });
    assert_eq!(api.ok(&records)["records"], expected);
    api.fault(&json!({ "crash": "leader(orders-0)" }));
    assert_eq!(api.ok(&records)["records"], expected);
    api.fault(&json!({ "crash": ["b1", "b2", "b3"] }));
    api.rejects(&records, "unavailable", "orders-0");
}

#[test]
fn record_queries_and_lag_exclude_uncommitted_records_and_txn_markers() {
    let (_process, mut api) = fixture(&[]);
    for line in ["A", "commit", "B", "abort", "C"] {
        api.command(&if line.len() == 1 {
            format!("produce orders --transactional-id tx1 {line}")
        } else {
            format!("transactions {line} tx1")
        });
    }
    assert_eq!(api.values("read_committed"), ["QQ=="]);
    assert_eq!(api.values("read_uncommitted"), ["QQ==", "Qg==", "Qw=="]);
    api.rejects(
        &json!({ "op": "wait", "until": "2 records in orders", "timeout_ms": 0 }),
        "timeout",
        "orders has 1 record.",
    );
    api.command("transactions commit tx1");
    api.wait("2 records in orders");
    api.command("start consumer c1 orders --group packers --from-beginning");
    api.wait("group packers has 1 member");
    let group = json!({ "op": "group", "group": "packers" });
    assert_eq!(
        api.ok(&group)["group"]["members"][0]["partitions"],
        json!([{ "topic": "orders", "partition": 0 }])
    );
    api.command("stop c1");
    api.wait("group packers is Empty");
    api.wait("group packers has no lag");
    api.command("produce orders --transactional-id tx1 D");
    api.command("transactions commit tx1");
    api.wait("3 records in orders");
    let described = api.ok(&group)["group"].clone();
    assert_eq!((&described["lag"], &described["members"]), (&json!(1), &json!([])), "{described}");

    // Every ID maps to some coordinator, so a misspelled ID must not crash a broker.
    for (id, help) in
        [("tx1", "use `transaction-coordinator(tx1)`"), ("packer", "did you mean `packers`?")]
    {
        api.rejects(
            &json!({ "op": "fault", "fault": { "crash": format!("coordinator({id})") } }),
            "invalid-fault",
            help,
        );
        api.rejects(&json!({ "command": format!("crash coordinator({id})") }), "rejected", help);
    }
    api.ok(&json!({ "op": "wait", "until": "cluster is healthy", "timeout_ms": 0 }));
    let crashed = api.fault(&json!({ "crash": "coordinator(packers)" }));
    assert_eq!(crashed["targets"], json!([format!("b{}", described["coordinator"])]));
}

#[test]
fn conditional_fault_fires_when_condition_is_met_and_session_replays() {
    let directory = Directory::empty();
    let session = directory.path("run.session").display().to_string();
    let (mut process, mut api) = fixture(&["--session", &session]);
    let armed = api.fault(&json!({
        "crash": "leader(orders-0)",
        "after": "2 records in orders",
        "restart-after": "100ms"
    }));
    assert_eq!(armed["targets"], json!([]));
    api.ok(&json!({ "fault": "after = \"3 records in orders\"\npause = \"follower(orders-0)\"\nresume-after = \"1ms\"" }));
    api.deliver(-1, "first");
    assert_eq!(api.failed_checks(), ["faults", "faults"], "neither fault has fired");
    let epoch = |api: &mut Api| {
        api.ok(&json!({ "op": "partitions", "topic": "orders" }))["partitions"][0]["leader_epoch"]
            .clone()
    };
    assert_eq!(epoch(&mut api), 0);
    // The crash may destroy the response, so this record is not resent.
    api.produce(-1, batch(b"second"));
    api.wait("2 records in orders");
    api.command("wait 1ms");
    api.deliver(-1, "third");
    assert_ne!(epoch(&mut api), 0);
    api.wait("cluster is healthy");
    assert!(api.failed_checks().is_empty());
    api.0.get_mut().write_all(b"{\"command\": \"quit\"}\n").expect("the connection is open");
    assert_eq!(process.end(), (Some(0), String::new()));
    let (status, text) = finish(&mut program(["replay", &session]));
    assert!(status == Some(0) && text.contains("the replay produced the same"), "{text}");
}

#[test]
fn wait_request_does_not_block_other_connections_and_heal_ends_fault() {
    let (_process, mut api) = fixture(&[]);
    let address = api.0.get_ref().peer_addr().expect("the socket is connected").to_string();
    let waiting = std::thread::spawn(move || Api::connect(&address).wait("b3 fenced"));
    let pause = api.fault(&json!({ "pause": "b3" }));
    waiting.join().expect("the broker is fenced");
    api.wait("isr of orders-0 is 1,2");
    api.ok(&json!({ "op": "heal", "id": pause["id"] }));
    api.wait("cluster is healthy");
    api.rejects(&json!({ "op": "heal", "id": pause["id"] }), "invalid-fault", "cannot be healed");
    // A test without faults may leave Kafka unused, but this test has not tested its fault.
    assert_eq!(api.failed_checks(), ["command", "faults"]);
    assert_eq!(
        api.ok(&json!({ "op": "verdict", "fixture": true, "allow": ["idle", "unused"] }))["passed"],
        true
    );
}

#[test]
fn one_record_is_enough_to_get_expected_verdict_for_each_built_in_outage() {
    let cases: [(&str, i16, &[&str]); 6] = [
        ("leader-crash", -1, &[]),
        ("isolated-leader", -1, &[]),
        ("isolated-leader", 1, &["lost"]),
        ("lost-response", -1, &["doubled"]),
        ("rejected-write", -1, &[]),
        ("rejected-commit", -1, &["faults"]),
    ];
    std::thread::scope(|scope| {
        for (outage, acks, failures) in cases {
            scope.spawn(move || {
                let (_process, mut api) = fixture(&[]);
                api.ok(&json!({ "op": "outage", "name": outage, "topic": "orders" }));
                let is_acknowledged = api.produce(acks, batch(b"order"));
                assert_eq!(
                    is_acknowledged,
                    acks == 1 || outage == "rejected-commit",
                    "{outage} with acks={acks}"
                );
                if !is_acknowledged {
                    api.deliver(acks, "order");
                }
                assert_eq!(api.failed_checks(), failures, "{outage} with acks={acks}");
            });
        }
    });
}

#[test]
fn vacuous_test_does_not_pass() {
    let (_process, mut api) = fixture(&["--topic", "parcels"]);
    let empty_verdict = api.ok(&json!({
        "op": "verdict",
        "fixture": true,
        "each": [{ "from": "orders", "to": "parcels" }]
    }));
    assert_eq!(empty_verdict["verdict"]["failures"][0]["check"], "each", "{empty_verdict}");
    api.fault(&json!({ "crash": "b2" }));
    api.fault(&json!({ "restart": "b2" }));
    api.wait("cluster is healthy");
    api.deliver(-1, "first");
    assert_eq!(
        api.failed_checks(),
        ["faults"],
        "the crash was over before the first client connected"
    );
    api.ok(&json!({ "op": "outage", "name": "leader-crash" }));
    assert!(!api.produce(-1, batch(b"never resent")));
    let dropped = api.ok(&json!({ "op": "verdict", "fixture": true, "allow": ["unused"] }));
    assert_eq!(
        dropped["verdict"]["doubts"],
        json!(["the application sent 1 record that no broker stored"]),
        "{dropped}"
    );
}

#[test]
fn records_include_transaction_whose_markers_are_delayed() {
    let (_process, mut api) = fixture(&[]);
    api.command("produce orders --transactional-id tx1 A");
    api.fault(&json!({ "delay": { "from": ["b2", "b3"], "to": "b1", "by": "20ms" } }));
    api.command("transactions commit tx1");
    assert_eq!(api.values("read_committed"), ["QQ=="]);
}

#[test]
fn failed_verdict_keeps_trace_and_its_command_opens_it() {
    let (directory, (_process, mut api)) = (Directory::empty(), fixture(&[]));
    let file = directory.path("new directory/it's.trace");
    api.deliver(-1, "first");
    let passed = api.ok(
        &json!({ "op": "verdict", "trace": file, "count": { "orders": 1 }, "within_ms": 600_000 }),
    );
    assert!(passed["passed"] == true && passed["watch"].is_null() && !file.exists(), "{passed}");
    assert_eq!(
        api.ok(&json!({ "op": "verdict", "count": { "orders": 2 } }))["verdict"]["failures"][0]["kind"],
        "wrong-count"
    );
    api.fault(&json!({ "response": "Produce=drop" }));
    api.deliver(-1, "second");
    assert_eq!(api.ok(&json!({ "op": "verdict", "allow": ["duplicates"] }))["passed"], true);
    let failed = api.ok(&json!({ "op": "verdict", "trace": file }));
    let (report, watch) = (
        failed["report"].as_str().expect("`report` is a JSON string"),
        failed["watch"].as_str().expect("`watch` is a JSON string"),
    );
    assert!(
        report.starts_with("FAILED: records were stored more than once") && report.ends_with(watch),
        "{report}"
    );
    let step = watch.rsplit_once(" --at ").and_then(|(_, step)| step.parse::<u64>().ok());
    assert!(
        step > failed["verdict"]["failures"][0]["step"].as_u64(),
        "the command opens after the duplicate was sent: {watch}"
    );
    let (status, frame) = finish(&mut shell_script(&format!("{watch} --snapshot 120x40")));
    assert!(
        status == Some(0) && frame.matches("second").count() >= 2 && !frame.contains(" ahea"),
        "{frame}"
    );
    directory.write("notes.txt", "mine");
    let unsaved = api.ok(&json!({ "op": "verdict", "trace": directory.path("notes.txt") }));
    assert!(
        unsaved["passed"] == false
            && unsaved["trace"].is_null()
            && directory.read("notes.txt") == "mine",
        "{unsaved}"
    );
}

#[test]
fn server_exits_when_its_parent_is_killed() {
    let mut parent =
        PipedProcess::start(shell_script("\"$0\" serve --fixture & wait").arg(PROGRAM));
    let control = parent.line().replace("control: ", "");
    parent.line();
    parent.child.kill().expect("the shell is running");
    // The output pipe closes only after the server has exited.
    assert_eq!(parent.end().1, "");
    assert!(TcpStream::connect(control).is_err());
}

#[test]
fn application_started_by_test_command_can_use_control_api() {
    let mut test = PipedProcess::start(&mut program([
        "test",
        "--",
        "sh",
        "-c",
        "echo $TRIBUNAL_CONTROL; cat",
    ]));
    let mut api = Api::connect(&test.line());
    api.ok(
        &json!({ "op": "create-topic", "topic": "orders", "config": { "min.insync.replicas": 2 } }),
    );
    api.ok(&json!({ "op": "outage", "name": "lost-response" }));
    api.fault(&json!({ "crash": "b1", "after": "9 records in orders" }));
    api.deliver(-1, "order");
    let (status, report) = test.end();
    let has_both = report.contains("records were stored more than once")
        && report.contains("9 records in orders\", crash = \"b1\"` never fired");
    assert!(status == Some(1) && has_both, "{report}");

    let script = "echo $TRIBUNAL_CONTROL; echo $TRIBUNAL_CONTROL_TOKEN; cat";
    let mut test =
        PipedProcess::start(&mut program(["test", "--user", "shop", "--", "sh", "-c", script]));
    let (address, token) = (test.line(), test.line());
    Api::connect(&address).rejects(&json!({ "op": "topics" }), "invalid-request", "needs a token");
    Api::connect(&address).ok(&json!({ "op": "topics", "token": token }));
    test.end();
}

#[test]
fn with_two_clusters_each_request_names_its_cluster() {
    let directory = Directory::empty();
    for name in ["west", "east"] {
        directory.write(
            &format!("{name}.toml"),
            format!(
                "name = \"{name}\"\nduration = \"1h\"\nprofile = \"fast\"\n\
                     cluster = {{ brokers = 1 }}"
            ),
        );
    }
    let mut process = PipedProcess::start(
        program(["serve", "west.toml", "east.toml", "--fixture"]).current_dir(&directory.0),
    );
    let mut api = Api::connect(&process.line().replace("control: ", ""));
    api.rejects(&json!({ "op": "topics" }), "invalid-request", "must be `west` or `east`");
    api.ok(&json!({ "op": "create-topic", "cluster": "east", "topic": "orders" }));
    api.ok(&json!({ "op": "command", "cluster": "west", "line": "topics create parcels" }));
    assert_eq!(api.ok(&json!({ "op": "topics", "cluster": "east" }))["topics"], json!(["orders"]));
    assert_eq!(api.ok(&json!({ "op": "topics", "cluster": "west" }))["topics"], json!(["parcels"]));
}

#[test]
fn rust_api_offers_same_operations_as_control_api() -> Result<(), String> {
    let cluster = Served::start_with(None, 1, ClusterOptions::fixture().brokers(2))?;
    cluster.create_topic(TopicOptions::new("orders"))?;
    let leader = cluster.partitions("orders")?[0].leader;
    let address = cluster
        .brokers()?
        .into_iter()
        .find(|broker| Some(broker.id) == leader)
        .expect("the leader is one of the brokers")
        .address;
    assert!(produce(&address, 1, batch(b"kept")));
    cluster.wait("1 record in orders", Duration::from_secs(120))?;
    cluster.outage(Outage::IsolatedLeader, None)?;
    assert!(produce(&address, 1, batch(b"lost")));
    // The verdict waits for the failover, before which the record is not lost yet.
    let verdict = cluster.verdict();
    assert_eq!((verdict.is_passed(), verdict.lost_records), (false, 1), "{verdict}");
    let values: Vec<_> =
        cluster.records("orders")?.into_iter().map(|record| record.value).collect();
    assert_eq!(values, [Some(Bytes::from_static(b"kept"))]);
    assert_eq!(
        cluster.wait("2 records in orders", Duration::ZERO).map_err(|error| error.kind),
        Err(ControlErrorKind::Timeout)
    );
    Ok(())
}

#[test]
fn trace_has_verdict_of_kit_until_more_records_arrive() {
    let (directory, (_process, mut api)) = (Directory::empty(), fixture(&[]));
    let trace = directory.path("a.trace");
    api.deliver(1, "first");
    for count in [2, 1] {
        let response = api.ok(&json!({
            "op": "verdict", "count": { "orders": count }, "trace": trace, "keep_trace": true
        }));
        let (status, text) = directory.run("check a.trace");
        let conclusion = response["report"].as_str().and_then(|report| report.lines().next());
        assert!(status == count - 1 && conclusion.is_some_and(|it| text.contains(it)), "{text}");
    }
    api.deliver(1, "second");
    api.command(&format!("save {}", trace.display()));
    let (status, text) = directory.run("check a.trace");
    assert!(status == 0 && text.contains("\nPASSED: no record was lost"), "{text}");
}
