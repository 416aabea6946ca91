//! Tests the import of Compose files.

use serde_json::Value;
use tribunal_audit::import::{ImportOptions, import};
use tribunal_core::event::Acks;
use tribunal_core::scenario::Scenario;

use super::SECRET;
use crate::support::directory::Directory;

const BROKER: &str = "services:\n  k: { image: apache/kafka }\n";

/// Returns the scenario and the items of the gaps.
fn try_import(
    files: &[(&str, &str)],
    arguments: &[&str],
    variables: &[(&str, &str)],
) -> Option<(Scenario, Vec<String>)> {
    let directory = Directory::empty();
    std::fs::create_dir(directory.path("s")).expect("the directory is writable");
    files.iter().for_each(|(name, text)| directory.write(name, text));
    let paths: Vec<_> = arguments.iter().map(|name| directory.path(name)).collect();
    let variables =
        variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let imported = import(&paths, &ImportOptions { variables, ..ImportOptions::default() }).ok()?;
    assert!(!imported.text.contains(SECRET), "{}", imported.text);
    let gaps = imported.notes.gaps().map(|gap| gap.item.clone()).collect();
    Some((Scenario::read(&imported.text, "imported").expect("the scenario is valid"), gaps))
}

fn project(compose: &str, others: &[(&str, &str)]) -> (Scenario, Vec<String>) {
    try_import(&[&[("compose.yml", compose)], others].concat(), &["compose.yml"], &[])
        .expect(compose)
}

fn script(text: &str) -> (Scenario, Vec<String>) {
    let compose = format!(
        "{BROKER}  init: {{ image: apache/kafka, command: sh /s/init.sh, volumes: ['./s:/s'] }}"
    );
    project(&compose, &[("s/init.sh", text)])
}

fn retention(scenario: &Scenario) -> String {
    scenario.cluster.topic_defaults.get("retention.ms").expect("the key is simulated")
}

fn pairs(object: &Value) -> Vec<(&str, &str)> {
    object
        .as_object()
        .into_iter()
        .flatten()
        .filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
        .collect()
}

#[test]
fn agrees_with_compose_and_bash() {
    let mut differences = Vec::new();
    for (number, line) in
        (1..).zip(include_str!("../../data/import/compose/projects.jsonl").lines())
    {
        let case: Value = serde_json::from_str(line).expect("the line is JSON");
        let arguments: Vec<&str> =
            case["args"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        let actual = match try_import(&pairs(&case["files"]), &arguments, &pairs(&case["vars"])) {
            None => "error".to_owned(),
            Some((scenario, _)) if case["name"] == "shell" || case["name"] == "command" => {
                let topics = scenario.topics.iter().filter(|topic| topic.name != "example");
                topics
                    .map(|topic| format!("{}:{}", topic.name, topic.partitions))
                    .collect::<Vec<_>>()
                    .join(" ")
            }
            Some((scenario, _)) => {
                format!("{} {}", scenario.cluster.broker_ids().count(), retention(&scenario))
            }
        };
        if case["expected"] != actual {
            differences.push(format!("line {number}: {actual} instead of {}", case["expected"]));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn agrees_with_docker_wrapper() {
    for line in include_str!("../../data/import/compose/wrapper.txt").lines() {
        let columns: Vec<&str> = line.split(' ').collect();
        let mount = if columns[1] == "mounted" { "./s:/mnt/shared/config" } else { "/data" };
        let volumes = format!("['./default:/etc/kafka/docker/server.properties', '{mount}']");
        let compose = format!(
            "services:\n  k: {{ image: apache/kafka, environment: [{}=3], volumes: {volumes} }}",
            columns[0]
        );
        let (scenario, _) = project(
            &compose,
            &[("default", "log.retention.ms=1"), ("s/server.properties", "log.retention.ms=2")],
        );
        assert_eq!(retention(&scenario), columns[2], "{line}");
    }
}

#[test]
fn applies_image_rules() {
    let environment =
        "[KAFKA_PROCESS_ROLES=broker, KAFKA_LOG_RETENTION_MS=1, KAFKA_CFG_LOG_RETENTION_MS=2]";
    for (service, expected) in [
        ("bitnami/kafka", "2"),
        ("bitnami/kafka, volumes: ['data:/bitnami']", "2"),
        ("bitnami/kafka, volumes: ['./p:/bitnami/kafka/config/server.properties']", "3"),
        ("confluentinc/cp-kafka, volumes: ['./p:/etc/kafka/server.properties']", "1"),
        ("confluentinc/cp-kafka, volumes: ['./p:/p'], command: kafka-server-start /p", "3"),
        (
            "strimzi/kafka, command: bin/kafka-server-start.sh config/server.properties \
             --override log.retention.ms=4",
            "4",
        ),
        (
            "apache/kafka, command: sh -c 'export KAFKA_LOG_RETENTION_MS=5; exec \
             /etc/kafka/docker/run'",
            "5",
        ),
    ] {
        let compose = format!("services:\n  k: {{ image: {service}, environment: {environment} }}");
        let (scenario, gaps) = project(&compose, &[("p", "node.id=1\nlog.retention.ms=3")]);
        assert_eq!((retention(&scenario).as_str(), gaps), (expected, vec![]), "{service}");
    }
}

#[test]
fn applies_commands_in_order() {
    let (scenario, gaps) = script(
        "kafka-topics --create --topic a --replica-assignment 1,1 --config flush.ms=5 --config \
         retention.ms=1
         kafka-topics --create --if-not-exists --topic a --partitions 7
         kafka-topics --create --topic b && kafka-topics --delete --topic b
         kafka-configs --alter --topic a --add-config \
         'cleanup.policy=[compact,delete],retention.ms=2' --delete-config flush.ms
         kafka-configs --alter --entity-type brokers --entity-default --add-config \
         log.retention.ms=9
         kafka-configs --alter --user u --add-config 'SCRAM-SHA-256=[password=hunter2]'",
    );
    assert_eq!(
        (
            scenario.topics.len(),
            scenario.topics[0].assignment.len(),
            retention(&scenario).as_str(),
            gaps
        ),
        (1, 2, "9", vec![])
    );
    assert_eq!(
        format!("{:?}", scenario.topics[0].config),
        r#"[("cleanup.policy", "compact,delete"), ("retention.ms", "2")]"#
    );
}

#[test]
fn unapplied_commands_are_gaps() {
    for text in [
        "kafka-topics --create --topic a --replication-factor $(cat hunter2)",
        "kafka-topics --create --topic a\n--config flush.ms=1",
        "while read t; do kafka-topics --create --topic $t; done < list",
        "cat list | xargs -n1 kafka-topics --create --topic",
        "R=1; if probe; then R=3; fi; kafka-topics --create --topic a --replication-factor $R",
        "kafka-topics --create --topic a; probe || kafka-configs --alter --topic a --add-config \
         flush.ms=1",
        "kafka-reassign-partitions --execute",
        "echo 'hunter2",
        "f() { f; f; }; f",
        "a=x; for i in {1..99}; do a=$a$a; done",
        &"( ".repeat(10_000),
    ] {
        assert_eq!(script(text).1, ["init"], "{text}");
    }
}

#[test]
fn command_substitution_is_a_gap() {
    let create = "kafka-topics --create --topic a --config retention.ms=$$(expr 60 + 60)";
    for service in [
        format!("apache/kafka, command: '{create}'"),
        format!("apache/kafka, command: [sh, -c, '{create}']"),
        "wurstmeister/kafka, environment: ['KAFKA_CREATE_TOPICS=a:1:1:$$(policy)']".to_owned(),
    ] {
        assert_eq!(project(&format!("{BROKER}  init: {{ image: {service} }}"), &[]).1, ["init"]);
    }
}

#[test]
fn application_variables_can_configure_librdkafka() {
    let compose = format!("{BROKER}  app: {{ image: shop, environment: [Kafka__Acks=all] }}");
    for (library, is_idempotent) in [("java", true), ("librdkafka", false)] {
        let variables = [("client.library", library)];
        let (scenario, _) =
            try_import(&[("compose.yml", &compose)], &["compose.yml"], &variables).expect(library);
        assert_eq!(scenario.producers[0].setup.config.enable_idempotence, is_idempotent);
    }
}

#[test]
fn unread_images_and_files_are_gaps() {
    for (service, item) in [
        ("acme/kafka", "acme/kafka"),
        ("apache/kafka, stop_signal: SIGKILL, stop_grace_period: 1m30s", "stop_signal"),
        ("apache/kafka, stop_signal: SIGTERM, stop_grace_period: 1s", "stop_grace_period"),
        ("apache/kafka, volumes: ['./missing:/mnt/shared/config']", "server.properties"),
        ("apache/kafka, extends: { file: base.yml, service: k }", "base.yml"),
        (
            "apache/kafka, command: sh -c 'echo min.insync.replicas=1 >> server.properties; \
             /etc/kafka/docker/run'",
            "k",
        ),
    ] {
        assert_eq!(project(&format!("services:\n  k: {{ image: {service} }}"), &[]).1, [item]);
    }
}

#[test]
fn application_variables_become_clients_or_gaps() {
    let application = |variables: &str| {
        project(&format!("{BROKER}  app: {{ image: shop, environment: [{variables}] }}"), &[])
    };
    for variable in [
        "KAFKA_PRODUCER_ACKS=1",
        "Kafka__Acks=1",
        "JAVA_OPTS=-Dkafka.acks=1",
        "CONNECT_PRODUCER_ACKS=1",
    ] {
        assert_eq!(
            application(variable).0.producers[0].setup.config.acks,
            Acks::Leader,
            "{variable}"
        );
    }
    let (_, gaps) =
        application("KAFKA_ACKS=hunter2, KAFKA_COMMIT_MODE=early, DB_RETRIES=x, CALLBACKS=x");
    assert_eq!(gaps, ["KAFKA_ACKS", "KAFKA_COMMIT_MODE"]);
}

#[test]
fn data_directory_on_tmpfs_is_ephemeral() {
    let in_data_volume = "tmpfs: /var/lib/kafka, environment: [KAFKA_PROCESS_ROLES=broker, \
                          KAFKA_LOG_DIRS=/var/lib/kafka/data]";
    for (service, is_ephemeral) in [
        ("apache/kafka", false),
        ("apache/kafka, tmpfs: '/tmp:size=1g'", true),
        ("apache/kafka, tmpfs: /tmp, volumes: ['disk:/tmp/kraft-combined-logs']", false),
        (&format!("apache/kafka, {in_data_volume}"), false),
        (&format!("apache/kafka-native, {in_data_volume}"), true),
        ("bitnami/kafka, tmpfs: /tmp", false),
        ("bitnami/kafka, volumes: ['ram:/bitnami']", true),
        ("confluentinc/cp-kafka, volumes: [{ type: tmpfs, target: /var/lib/kafka/data/ }]", true),
    ] {
        let compose = format!(
            "services:\n  k: {{ image: {service} }}\n\
             volumes:\n  ram: {{ driver_opts: {{ type: tmpfs }} }}"
        );
        assert_eq!(project(&compose, &[]).0.text.contains("memory,"), is_ephemeral, "{service}");
    }
}
