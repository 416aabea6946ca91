//! Tests shell commands whose results depend on the broker IDs or the wall clock of a served
//! cluster.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use tribunal_core::Trace;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_wire::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest, CreateTopicsResponse,
};
use tribunal_wire::messages::metadata::{MetadataRequest, MetadataResponse};

use crate::serve::protocol::{ServeProcess, send_control};
use crate::support::directory::Directory;
use crate::support::environment::program;
use crate::support::process::finish;

fn command(control: &str, line: &str) -> String {
    let reply = send_control(control, &serde_json::json!({ "command": line }).to_string());
    assert_eq!(reply["ok"], true, "{line}: {reply}");
    reply["text"].as_str().expect("`text` is a JSON string").to_owned()
}

#[test]
fn durations_are_measured_with_wall_clock_of_served_cluster() {
    let (_served, control) = ServeProcess::with_control(&["--no-prompt"]);
    command(&control, "produce t --transactional-id tx1 v");
    command(&control, "consume t --group g");
    let described = command(&control, "transactions describe tx1");
    let duration =
        described.lines().nth(1).and_then(|row| row.split_whitespace().nth(7)?.parse::<i64>().ok());
    assert!(duration.is_some_and(|ms| (0..3_600_000).contains(&ms)), "{described}");
    assert!(command(&control, "kafka-transactions.sh list --duration-filter 0").contains("tx1"));
    assert!(
        !command(&control, "kafka-transactions.sh list --duration-filter 3600000").contains("tx1")
    );

    command(&control, "produce plain v");
    let reset = |duration: &str| {
        let line = format!(
            "kafka-consumer-groups.sh --reset-offsets --group g --topic plain --by-duration \
             {duration} --dry-run"
        );
        command(&control, &line).split_whitespace().last().map(str::to_owned)
    };
    assert_eq!((reset("PT1H").as_deref(), reset("PT0S").as_deref()), (Some("0"), Some("1")));
}

#[test]
fn cluster_with_broker_0_is_served_saved_and_replayed() {
    let directory = Directory::empty();
    let [scenario, session, trace] = ["zero.toml", "a.session", "a.trace"]
        .map(|name| directory.path(name).display().to_string());
    let text = "name = \"zero\"\nduration = \"1min\"\nprofile = \"fast\"\n\
                cluster = { brokers = 3, first-broker-id = 0 }";
    std::fs::write(&scenario, text).expect("the directory is writable");
    let (mut served, control) = ServeProcess::with_control(&[&scenario, "--session", &session]);
    let mut client = served.connect(0);
    let metadata: MetadataResponse =
        client.call(3, 12, 9, &MetadataRequest::default()).expect("b0 responds");
    assert_eq!(metadata.brokers.iter().map(|broker| broker.node_id).collect::<Vec<_>>(), [0, 1, 2]);
    let mut create = |name: &str, broker_ids: Vec<i32>| {
        let assignments = vec![CreatableReplicaAssignment { broker_ids, ..Default::default() }];
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: -1,
            replication_factor: -1,
            assignments,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        client.call::<CreateTopicsResponse>(19, 7, 5, &request).expect("b0 responds").topics[0]
            .error_code
    };
    assert_eq!(
        (create("orders", vec![0, 1, 2]), create("negative", vec![-1])),
        (0, 39),
        "-1 must not become broker 0"
    );
    command(&control, "produce orders --acks all v");
    assert!(command(&control, "crash leader(orders-0)").contains("b0: down"));
    command(&control, "restart b0");
    command(&control, &format!("save {trace}"));
    served.stop();

    let saved = Trace::read(trace.as_ref()).expect("the file is a trace");
    assert!(saved.events.iter().any(|event| event.process == ProcessId::Broker(BrokerId(0))));
    for arguments in [["check", &trace], ["replay", &session]] {
        let (status, output) = finish(&mut program(arguments));
        assert!(status == Some(0) && output.contains("PASSED"), "{output}");
    }
}
