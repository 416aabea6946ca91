//! Tests the import of Kafka's own files. In an input, `;` ends a line and ` | ` separates two
//! files.

use tribunal_audit::import::{ImportOptions, Notes};
use tribunal_core::config::Release;
use tribunal_core::scenario::Scenario;

use super::SECRET;
use crate::support::directory::Directory;

const BROKER: &str = "node.id=1;process.roles=broker;controller.quorum.voters=7@a:1,8@b:1,9@c:1";
const CONTROLLER: &str =
    "node.id=7;process.roles=controller;controller.quorum.voters=7@a:1,8@b:1,9@c:1";
const SAFE: &str = "default.replication.factor=3;min.insync.replicas=2";

pub(super) fn try_import(
    input: &str,
    options: &ImportOptions,
) -> Result<(Scenario, Notes), String> {
    let directory = Directory::empty();
    let mut paths = Vec::new();
    for (index, text) in input.split(" | ").enumerate() {
        let name = format!("{index}.properties");
        directory.write(&name, text.replace(';', "\n"));
        paths.push(directory.path(&name));
    }
    let imported = tribunal_audit::import::import(&paths, options)
        .map_err(|problem| format!("{problem:?}"))?;
    Ok((Scenario::read(&imported.text, "imported").expect("the scenario is valid"), imported.notes))
}

pub(super) fn import(input: &str) -> (Scenario, Notes) {
    try_import(input, &ImportOptions::default()).expect("the files are valid")
}

pub(super) fn gaps(notes: &Notes) -> String {
    notes.gaps().map(|gap| gap.item.as_str()).collect::<Vec<_>>().join(" ")
}

/// Returns the line of each defect.
pub(super) fn defect_lines(notes: &Notes) -> Vec<usize> {
    let line = |location: &str| location.rsplit(':').next()?.parse().ok();
    notes.defects().map(|defect| line(&defect.location).expect("the defect has a line")).collect()
}

/// Returns a setting of the cluster, the first producer or the first consumer.
pub(super) fn value(scenario: &Scenario, key: &str) -> String {
    let client =
        scenario.producers[0].setup.config.get(key).or(scenario.consumers[0].setup.config.get(key));
    client
        .or(scenario.cluster.config.get(key))
        .or(scenario.cluster.topic_defaults.get(key))
        .expect("the key is simulated")
}

#[test]
fn agrees_with_real_loaders() {
    let mut differences = Vec::new();
    for row in include_str!("../../data/import/kafka/answers.tsv").lines() {
        let columns: Vec<&str> = row.split('\t').collect();
        let (input, answer) = (columns[1], columns[2]);
        let result = try_import(input, &ImportOptions::default());
        let clean = result
            .as_ref()
            .ok()
            .filter(|(_, notes)| notes.defects().count() + notes.gaps().count() == 0);
        if clean.is_none() != (answer == "rejected") {
            differences.push(format!("{input}: {:?}, expected {answer}", result.as_ref().err()));
        }
        let Some((scenario, _)) = clean else { continue };
        for (key, expected) in answer.split(' ').filter_map(|pair| pair.split_once('=')) {
            if value(scenario, key) != expected {
                differences.push(format!(
                    "{input}: {key} is {}, expected {expected}",
                    value(scenario, key)
                ));
            }
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn controllers_decide_their_settings() {
    for (key, on_broker, on_controller, release, expected) in [
        ("min.insync.replicas", "2", "1", "4.1", "1"),
        ("min.insync.replicas", "1", "2", "4.1", "2"),
        ("min.insync.replicas", "1", "2", "4.0", "1"),
        ("default.replication.factor", "3", "1", "3.9", "1"),
        ("unclean.leader.election.enable", "false", "true", "4.3", "true"),
        ("broker.session.timeout.ms", "3000", "9000", "4.3", "9000"),
    ] {
        let options =
            ImportOptions { kafka: Release::from_name(release), ..ImportOptions::default() };
        let (scenario, _) = try_import(
            &format!("{BROKER};{key}={on_broker} | {CONTROLLER};{key}={on_controller}"),
            &options,
        )
        .expect(key);
        assert_eq!(value(&scenario, key), expected, "{key} in {release}");
    }
    let (scenario, notes) = import(&format!("{BROKER} | {CONTROLLER};{SAFE}"));
    assert_eq!((scenario.topics[0].replication_factor, gaps(&notes).as_str()), (3, ""));
    let (scenario, _) = import(&format!("{CONTROLLER};{SAFE} | {CONTROLLER};node.id=8"));
    assert_eq!(
        (
            scenario.topics[0].replication_factor,
            scenario.cluster.topic_defaults.min_insync_replicas
        ),
        (1, 1)
    );
}

#[test]
fn dynamic_settings_override_static_settings() {
    let all =
        "Default configs for brokers in the cluster are:;min.insync.replicas=2 sensitive=false";
    let one = |count| {
        format!("Dynamic configs for broker 2 are:;min.insync.replicas={count} sensitive=false")
    };
    for (input, expected) in [
        (format!("{BROKER} | {CONTROLLER} | {all}"), "2"),
        (format!("broker.id=1 | {all};{}", one(1)), "1"),
        (format!("broker.id=2 | {}", one(2)), "1"),
        (
            format!(
                "broker.id=1;{SAFE} | Dynamic configs for broker 2 are:;log.retention.ms=5 \
                 sensitive=false"
            ),
            "2",
        ),
    ] {
        assert_eq!(value(&import(&input).0, "min.insync.replicas"), expected, "{input}");
    }
}

#[test]
fn reads_dynamic_quorum() {
    for (roles, is_combined) in
        [("broker,controller", true), ("broker", false), ("controller", false)]
    {
        let input = format!(
            "node.id=2;process.roles={roles};controller.quorum.bootstrap.servers=a.x:1,\\;b.x:1,\\\
             ;c.x:1,d:1,e:1"
        );
        let cluster = import(&input).0.cluster;
        assert_eq!((cluster.voters, cluster.is_combined), (5, is_combined));
    }
}

#[test]
fn quorum_is_static_unless_files_show_a_dynamic_one() {
    let dynamic = "node.id=2;process.roles=broker;controller.quorum.bootstrap.servers=a:1";
    for (input, is_dynamic) in [
        (dynamic, true),
        (BROKER, false),
        (&format!("{dynamic} | {CONTROLLER}"), false),
        ("node.id=1", false),
        ("broker.id=1;zookeeper.connect=zk:2181", false),
    ] {
        let variants = import(input).0.variants;
        let actual = [variants.voter_uuid.is_on(), variants.voter_changes.is_on()];
        assert_eq!(actual, [is_dynamic; 2], "{input}");
    }
}

#[test]
fn applies_java_partitioners() {
    let class = "partitioner.class=org.apache.kafka.clients.producer";
    for (input, expected) in [
        (format!("{class}.RoundRobinPartitioner"), "round-robin"),
        (format!("{class}.UniformStickyPartitioner"), "random"),
        ("partitioner.ignore.keys=true".to_owned(), "random"),
        (
            "partitioner.ignore.keys=true;partitioner.class=com.example.ByRegion".to_owned(),
            "default",
        ),
    ] {
        assert_eq!(value(&import(&input).0, "partitioner"), expected, "{input}");
    }
}

#[test]
fn lists_assumptions_that_protect_records() {
    for (input, counterpart, subject) in [
        ("node.id=1;log.dirs=/tmp/kafka-logs", "node.id=1;log.dirs=/var/kafka", "/tmp"),
        ("node.id=1", "broker.id=1;zookeeper.connect=zk:2181", "Eligible leader replicas"),
        ("log_level=6;buffer.memory=99999", "log_level=6;key.serializer=x", "client.library"),
        ("linger.ms=1", "acks=all;enable.idempotence=true", "Kafka 3.0"),
        ("log_level=6;acks=all", "socket.timeout.ms=9000;acks=all", "`socket.timeout.ms`"),
    ] {
        let is_listed = |input| {
            import(input).1.assumptions().iter().any(|assumption| assumption.contains(subject))
        };
        assert_eq!([is_listed(input), is_listed(counterpart)], [true, false], "{input}");
    }
}

#[test]
fn reports_gaps() {
    let topic = |name, config| {
        format!("Topic: {name} PartitionCount: 1 ReplicationFactor: 3 Configs: {config}")
    };
    let racks = "node.id=1;broker.rack=a | node.id=2;broker.rack=a | node.id=3;broker.rack=b";
    let offsets = "Topic: __consumer_offsets PartitionCount: 1 ReplicationFactor: 2 \
                   Configs:;Topic: __consumer_offsets Partition: 0";
    for (input, expected) in [
        ("node.id=1;controlled.shutdown.enable=false;connections.max.idle.ms=1000", ""),
        ("node.id=1;log.dir.failure.timeout.ms=600000", "log.dir.failure.timeout.ms"),
        (
            "spring.kafka.streams.properties.production.exception.handler=com.example.Skip",
            "production.exception.handler",
        ),
        ("node.id=1;max.connections=1", "max.connections"),
        ("node.id=1;max.connections=1;max.connections=1000;num.io.threads=1;min.isr=2", ""),
        ("node.id=1;broker.rack=a", "broker.rack"),
        ("node.id=1 | node.id=2", "brokers"),
        ("node.id=1;controller.quorum.voters=${VOTERS}", "controller.quorum.voters"),
        ("group.id=g;consumer.auto.offset.reset=earliest", "consumer.auto.offset.reset"),
        ("linger.ms=1;orders.acks=1", "orders.acks"),
        ("buffer.memory=1000000;request.required.acks=1", "request.required.acks"),
        (
            "group.id=g;partition.assignment.strategy=com.example.Assignor",
            "partition.assignment.strategy",
        ),
        ("group.id=g;offset.store.method=file", "offset.store.method"),
        (&format!("{BROKER};{SAFE}"), ""),
        (&format!("{BROKER};{SAFE} | {}", topic("t", "min.insync.replicas=2")), ""),
        (&format!("{BROKER};{SAFE} | {CONTROLLER}"), "default.replication.factor"),
        (&topic("t", "remote.storage.enable=true"), "remote.storage.enable"),
        (
            &format!("node.id=1;{SAFE} | {}", topic("__consumer_offsets", "min.insync.replicas=1")),
            "__consumer_offsets",
        ),
        (&format!("{racks} | {offsets} Replicas: 1,2 Isr: 1,2"), "__consumer_offsets"),
        (&format!("{racks} | {offsets} Replicas: 1,3 Isr: 1,3"), ""),
    ] {
        assert_eq!(gaps(&import(input).1), expected, "{input}");
    }
}

#[test]
fn reports_defects() {
    let options = ImportOptions { brokers: Some(1), ..ImportOptions::default() };
    let (scenario, notes) = try_import("node.id=1", &options).expect("the file is valid");
    assert_eq!(
        (scenario.cluster.config.offsets_topic_replication, notes.defects().count()),
        (3, 1)
    );
    for (rest, expected) in [
        (";default.replication.factor=2", "`default.replication.factor` is 2"),
        (";min.insync.replicas=2", "can never be met"),
        (" | transactional.id=t", "no transaction can start"),
        (" | session.timeout.ms=4000", "INVALID_SESSION_TIMEOUT"),
        (" | offset.storage.topic=o", "Topic o cannot be created"),
        (
            " | connector.class=FileStreamSink;topics=t;errors.deadletterqueue.topic.name=d",
            "Topic d cannot be created",
        ),
    ] {
        let (_, notes) =
            try_import(&format!("node.id=1;offsets.topic.replication.factor=1{rest}"), &options)
                .expect(rest);
        let defects: Vec<_> = notes.defects().collect();
        assert!(defects.len() == 1 && defects[0].description.contains(expected), "{defects:?}");
    }
}

#[test]
fn librdkafka_commits_in_background() {
    let options = ImportOptions {
        variables: vec![("client.library".into(), "librdkafka".into())],
        ..ImportOptions::default()
    };
    for (rest, expected) in [
        ("", true),
        ("enable.auto.offset.store=false", false),
        ("enable.auto.commit=0", false),
        ("key.deserializer=x", false),
    ] {
        let (scenario, _) = try_import(&format!("group.id=g;{rest}"), &options).expect(rest);
        assert_eq!(scenario.consumers[0].setup.application.hands_over, expected, "{rest}");
    }
    assert!(!import("group.id=g").0.consumers[0].setup.application.hands_over);
}

#[test]
fn shared_librdkafka_file_configures_both_clients() {
    let (scenario, _) = import("sasl.mechanisms=PLAIN;session.timeout.ms=30000");
    assert_eq!(
        ["enable.idempotence", "session.timeout.ms"].map(|key| value(&scenario, key)),
        ["false", "30000"]
    );
}

#[test]
fn records_sources() {
    let (_, notes) = import(
        "node.id=1;min.insync.replicas=1 | application.id=a;replication.factor=2;producer.acks=1",
    );
    for (key, source) in [
        ("min.insync.replicas", "0.properties:2"),
        ("topic.a-changelog.replication-factor", "1.properties:2"),
        ("producer.producer-example.acks", "1.properties:3"),
        ("consumer.consumer.auto.offset.reset", "Kafka Streams"),
        ("kafka", "assumed"),
    ] {
        assert!(
            notes.sources().any(|found| found.key == key && found.source.ends_with(source)),
            "{key}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn reduction_keeps_weakest_settings() {
    let topic = |number: u32| {
        let (min_isr, retention) = (if number == 2_500 { 1 } else { 2 }, 9_000 - number);
        format!(
            "Topic: t{number} PartitionCount: 12 ReplicationFactor: 3 Configs: \
             min.insync.replicas={min_isr},retention.ms={retention},flush.ms={number};"
        )
    };
    let topics = import(&(1..=5_000).map(topic).collect::<String>()).0.topics;
    assert_eq!((topics.len(), topics[1].name.as_str()), (2, "t2500"));
    assert_eq!(
        format!("{:?}", topics[0].config),
        r#"[("flush.ms", "5000"), ("min.insync.replicas", "2"), ("retention.ms", "4000")]"#
    );
}

#[test]
fn hides_joined_password() {
    let starts = "group.id=g client.id=c transactional.id=t application.id=a \
                  offset.storage.topic=o linger.ms=5 acks=${A node.id=1;broker.rack=a \
                  node.id=1;group.consumer.assignors=range, node.id=1;broker.rack=b;node.id=1 \
                  acks=1;a.b";
    for start in starts.split(' ') {
        for joined in [
            "\\;ssl.key.password=",
            "\\;  sasl.password: ",
            "\\;db.pw ",
            "\\;#old=",
            "\\;a=\\;",
            "\\nssl.key.password=",
        ] {
            let result =
                try_import(&format!("{start}{joined}{SECRET};"), &ImportOptions::default());
            let output = result.map_or_else(
                |error| error,
                |(scenario, notes)| format!("{} {notes:?}", scenario.text),
            );
            assert!(!output.contains(SECRET), "{output}");
        }
    }
}
