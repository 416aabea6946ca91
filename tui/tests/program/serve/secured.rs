//! Tests what a secured cluster discloses to a client without permission. The expected responses
//! are those of Apache Kafka 4.3.0.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::path::Path;

use serde_json::json;
use tempfile::TempDir;
use tribunal_core::event::ProducerFacts;
use tribunal_core::ids::{ProducerEpoch, ProducerId, Sequence};
use tribunal_core::record::stamp_producer;
use tribunal_wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
};
use tribunal_wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResponse,
};
use tribunal_wire::messages::describe_quorum::{DescribeQuorumRequest, DescribeQuorumResponse};
use tribunal_wire::messages::fetch::{FetchPartition, FetchRequest, FetchResponse, FetchTopic};
use tribunal_wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
};
use tribunal_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use tribunal_wire::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};

use crate::serve::protocol::{Client, ServeProcess, authenticate, batch, send_control};

const TOPIC_AUTHORIZATION_FAILED: i16 = 29;
const CLUSTER_AUTHORIZATION_FAILED: i16 = 31;
const INVALID_REQUEST: i16 = 42;
const TRANSACTIONAL_ID_AUTHORIZATION_FAILED: i16 = 53;
const INVALID_RECORD: i16 = 87;

const SCENARIO: &str = r#"
name = "secured"
duration = "1min"
profile = "fast"
cluster = { brokers = 1 }
topics = [{ name = "orders" }, { name = "salaries" }]
users = [
    { name = "shop", acls = ["read,write topic orders"] },
    { name = "ops", acls = ["alter-configs cluster"] },
]
"#;

struct SecuredCluster {
    served: ServeProcess,
    directory: TempDir,
}

impl SecuredCluster {
    fn start() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory can be created");
        let [scenario, files, session] = ["s.toml", "files", "session"]
            .map(|name| directory.path().join(name).display().to_string());
        std::fs::write(&scenario, SCENARIO).expect("the directory is writable");
        Self {
            served: ServeProcess::start_with(&[
                &scenario,
                "--passwords",
                &files,
                "--session",
                &session,
            ]),
            directory,
        }
    }

    fn client(&self, user: &str) -> Client {
        let password =
            std::fs::read_to_string(self.directory.path().join(format!("files/{user}.password")))
                .expect("the file exists");
        let mut client = self.served.connect(0);
        assert_eq!(authenticate(&mut client, user, &password), 0);
        client
    }
}

fn produce(
    client: &mut Client,
    topic: &str,
    records: bytes::Bytes,
    request: ProduceRequest,
) -> i16 {
    let partition_data =
        vec![PartitionProduceData { records: Some(records), ..Default::default() }];
    let topic_data =
        vec![TopicProduceData { name: topic.to_owned(), partition_data, ..Default::default() }];
    let response: ProduceResponse = client
        .call(0, 9, 9, &ProduceRequest { topic_data, timeout_ms: 10_000, ..request })
        .expect("the broker responds");
    response.responses[0].partition_responses[0].error_code
}

fn with_acks(acks: i16) -> ProduceRequest {
    ProduceRequest { acks, ..Default::default() }
}

#[test]
fn invalid_request_does_not_reveal_whether_topic_exists() {
    let cluster = SecuredCluster::start();
    let mut shop = cluster.client("shop");
    for topic in ["salaries", "absent"] {
        assert_eq!(
            produce(&mut shop, topic, bytes::Bytes::new(), with_acks(-1)),
            TOPIC_AUTHORIZATION_FAILED,
            "{topic}"
        );
        assert_eq!(
            produce(&mut shop, topic, batch(b"value"), with_acks(5)),
            TOPIC_AUTHORIZATION_FAILED,
            "{topic}"
        );
        for timestamp in [-5, -9] {
            let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
            let topics =
                vec![ListOffsetsTopic { name: topic.to_owned(), partitions, ..Default::default() }];
            let listed: ListOffsetsResponse = shop
                .call(2, 9, 6, &ListOffsetsRequest { topics, ..Default::default() })
                .expect("the broker responds");
            assert_eq!(
                listed.topics[0].partitions[0].error_code, TOPIC_AUTHORIZATION_FAILED,
                "{topic} at {timestamp}"
            );
        }
    }
    assert_eq!(produce(&mut shop, "orders", bytes::Bytes::new(), with_acks(-1)), INVALID_RECORD);
}

#[test]
fn only_transactional_batch_requires_transactional_id_authorization() {
    let cluster = SecuredCluster::start();
    let mut shop = cluster.client("shop");
    shop.leader("orders");
    let producer =
        ProducerFacts { id: ProducerId(77), epoch: ProducerEpoch(0), base_sequence: Sequence(0) };
    let transactional = stamp_producer(&batch(b"value"), producer, true);
    assert_eq!(
        produce(&mut shop, "orders", transactional, with_acks(-1)),
        TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    );
    let foreign = ProduceRequest { transactional_id: Some("secret".to_owned()), ..with_acks(-1) };
    assert_eq!(produce(&mut shop, "orders", batch(b"value"), foreign), 0);
    // A sequence number of -1 means that the batch has none.
    let no_sequence = stamp_producer(
        &batch(b"value"),
        ProducerFacts { base_sequence: Sequence(u32::MAX), ..producer },
        false,
    );
    assert_eq!(produce(&mut shop, "orders", no_sequence, with_acks(-1)), INVALID_RECORD);
}

#[test]
fn client_is_not_authorized_to_send_inter_broker_requests() {
    let cluster = SecuredCluster::start();
    let mut shop = cluster.client("shop");
    shop.leader("orders");
    let mut fetch = |replica_id| {
        let partitions = vec![FetchPartition { partition_max_bytes: 99, ..Default::default() }];
        let topics =
            vec![FetchTopic { topic: "orders".to_owned(), partitions, ..Default::default() }];
        let fetched: FetchResponse = shop
            .call(1, 12, 12, &FetchRequest { replica_id, topics, ..Default::default() })
            .expect("the broker responds");
        fetched.responses[0].partitions[0].error_code
    };
    assert_eq!([fetch(-1), fetch(2)], [0, TOPIC_AUTHORIZATION_FAILED]);
    let added: AddPartitionsToTxnResponse =
        shop.call(24, 4, 3, &AddPartitionsToTxnRequest::default()).expect("the broker responds");
    assert_eq!(added.error_code, CLUSTER_AUTHORIZATION_FAILED);
    let quorum: DescribeQuorumResponse =
        shop.call(55, 2, 0, &DescribeQuorumRequest::default()).expect("the broker responds");
    assert_eq!((quorum.error_code, quorum.topics.len()), (CLUSTER_AUTHORIZATION_FAILED, 0));
}

#[test]
fn value_of_password_setting_appears_nowhere() {
    const SECRET: &str = "MARKER-4711";
    const KEYS: [&str; 3] =
        ["sasl.jaas.config", "listener.name.internal.ssl.key.password", "my.plugin.password"];
    let mut cluster = SecuredCluster::start();
    let mut ops = cluster.client("ops");
    let mut set = |name: &str| {
        let configs = vec![AlterableConfig {
            name: name.to_owned(),
            value: Some(SECRET.to_owned()),
            ..Default::default()
        }];
        let resources = vec![AlterConfigsResource {
            resource_type: 4,
            resource_name: "1".to_owned(),
            configs,
            ..Default::default()
        }];
        let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
        ops.call::<IncrementalAlterConfigsResponse>(44, 1, 1, &request)
            .expect("the broker responds")
            .responses[0]
            .error_code
    };
    assert_eq!(KEYS.map(&mut set), [0; 3]);
    assert_eq!(set("ssl.keystore.password"), INVALID_REQUEST, "this key needs a listener prefix");
    let command_line =
        format!("kafka-configs.sh --alter --broker 1 --add-config sasl.jaas.config={SECRET}");
    assert_eq!(
        cluster.served.command(&command_line),
        "note: sasl.jaas.config has no effect in the simulator"
    );

    let resource = DescribeConfigsResource {
        resource_type: 4,
        resource_name: "1".to_owned(),
        configuration_keys: None,
        ..Default::default()
    };
    let request = DescribeConfigsRequest {
        resources: vec![resource],
        include_synonyms: true,
        ..Default::default()
    };
    let described: DescribeConfigsResponse =
        ops.call(32, 4, 4, &request).expect("the broker responds");
    for key in KEYS {
        let config = described.results[0]
            .configs
            .iter()
            .find(|config| config.name == key)
            .expect("the key is listed");
        let synonyms: Vec<_> =
            config.synonyms.iter().map(|synonym| synonym.value.as_deref()).collect();
        assert_eq!(
            (config.is_sensitive, config.value.as_deref(), synonyms),
            (true, None, vec![None]),
            "{key}"
        );
    }
    assert!(!format!("{described:?}").contains(SECRET));

    cluster.served.stop();
    let session =
        std::fs::read(cluster.directory.path().join("session")).expect("the session was saved");
    let contains = |text: &str| session.windows(text.len()).any(|bytes| bytes == text.as_bytes());
    assert!(contains("my.plugin.password") && contains(" sasl.jaas.config=") && !contains(SECRET));
}

#[test]
fn change_to_authorizer_is_accepted_and_ignored() {
    let cluster = SecuredCluster::start();
    let mut ops = cluster.client("ops");
    for (name, value) in [("super.users", "User:ops"), ("allow.everyone.if.no.acl.found", "true")] {
        let configs = vec![AlterableConfig {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            ..Default::default()
        }];
        let resources =
            vec![AlterConfigsResource { resource_type: 4, configs, ..Default::default() }];
        let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
        let response: IncrementalAlterConfigsResponse =
            ops.call(44, 1, 1, &request).expect("the broker responds");
        assert_eq!(response.responses[0].error_code, 0, "{name}");
    }
    assert_eq!(
        produce(&mut ops, "salaries", batch(b"value"), with_acks(-1)),
        TOPIC_AUTHORIZATION_FAILED
    );
}

#[test]
fn requests_during_sasl_exchange_get_same_error_responses_as_in_kafka() {
    let decode = |hex: &str| -> Vec<u8> {
        (0..hex.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("the string is hexadecimal"))
            .collect()
    };
    let cluster = SecuredCluster::start();
    let rows: Vec<Vec<&str>> = include_str!("../../data/illegal-sasl-state.tsv")
        .lines()
        .map(|row| row.split('\t').collect())
        .collect();
    let differs = |row: &&Vec<&str>| {
        let mut client = cluster.served.connect(0);
        assert_eq!(client.select_mechanism("PLAIN"), 0);
        client.send_last(&decode(row[2])).get(4..) != Some(&decode(row[3])[..])
    };
    let different: Vec<&[&str]> = rows.iter().filter(differs).map(|row| &row[..2]).collect();
    assert!(rows.len() == 240 && different.is_empty(), "{different:?}");
}

/// Returns whether a file contains `text`. Traces and sessions are not compressed.
pub(crate) fn file_contains(file: impl AsRef<Path>, text: &str) -> bool {
    std::fs::read(file)
        .expect("the file exists")
        .windows(text.len())
        .any(|bytes| bytes == text.as_bytes())
}

#[test]
fn control_port_of_secured_cluster_requires_its_token() {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let [files, session, trace] =
        ["files", "session", "trace"].map(|name| directory.path().join(name).display().to_string());
    let (mut served, control) = ServeProcess::with_control(&[
        "--passwords",
        &files,
        "--user",
        "shop",
        "--session",
        &session,
    ]);
    let token =
        std::fs::read_to_string(format!("{files}/control.token")).expect("the token was saved");
    let send = |request: serde_json::Value| send_control(&control, &request.to_string());
    for request in [
        json!({ "command": "crash b1" }),
        json!({ "fault": "crash = \"b1\"" }),
        json!({ "command": "crash b1", "token": "" }),
        json!({ "command": "crash b1", "token": &token[1..] }),
        json!({ "command": "crash b1", "token": true }),
    ] {
        let response = send(request);
        assert!(
            response["ok"] == false && response["text"].to_string().contains("control.token"),
            "{response}"
        );
    }
    assert_eq!(send(json!({ "token": token, "fault": "crash = \"b2\"" }))["ok"], true);
    let status = send(json!({ "command": "status", "token": token }))["text"].to_string();
    assert!(status.contains("b1  in service") && status.contains("b2  down"), "{status}");
    assert_eq!(send(json!({ "token": token, "command": format!("save {trace}") }))["ok"], true);
    served.stop();
    assert!(
        [session, trace]
            .iter()
            .all(|file| file_contains(file, "crash = \"b2\"") && !file_contains(file, &token))
    );
    #[cfg(unix)]
    {
        let permissions = std::fs::metadata(format!("{files}/control.token"))
            .expect("the file exists")
            .permissions();
        assert_eq!(std::os::unix::fs::PermissionsExt::mode(&permissions) & 0o777, 0o600);
    }
}
