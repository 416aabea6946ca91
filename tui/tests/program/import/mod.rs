//! Tests `tribunal import` with a sample of each kind of file.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

mod compose;
mod connect;
mod kafka;
mod librdkafka;
mod outages;
mod spring;
mod strimzi;

use tribunal_core::config::Release;
use tribunal_core::event::Acks;
use tribunal_core::scenario::Scenario;
use tribunal_tests::{first_or_all, sample};

use crate::support::directory::Directory;

const SECRET: &str = "hunter2";

const SERVER: &str = r#"# C:\users\kafka
broker.id=1001
zookeeper.connect=zk:2181
broker.rack=/eu/a
default.replication.factor : 3
min.insync.replicas = 2
log.retention.hours=-1
auto.leader.rebalance.enable=FALSE
unclean.leader.election.enabled=true
advertised.listeners=PLAINTEXT://${KAFKA_HOST}:9092
listener.name.internal.plain.sasl.jaas.config=PlainLoginModule required \
    password="hunter2";
ssl.key.password=hunter2
plugin.secret=hunter2
hunter2
"#;

const PRODUCER: &str =
    "acks=1\nclient.id=shop\nretry.backoff.ms=0\nsasl.jaas.config=x password=\"hunter2\";\n";

const TOPICS: &str = "$ kafka-topics.sh --describe
Topic: orders\tTopicId: x\tPartitionCount: 2\tReplicationFactor: 2\tConfigs: \
                      cleanup.policy=compact,delete,min.insync.replicas=2
\tTopic: orders\tPartition: 0\tLeader: none\tReplicas: 10,12\tIsr: \tElr: N/A\tLastKnownElr: N/A
\tTopic: orders\tPartition: 1\tLeader: 12\tReplicas: 12,15,10\tIsr: 12,10\tAdding Replicas: \
                      15\tRemoving Replicas:
Topic:__consumer_offsets\tPartitionCount:50\tReplicationFactor:1\tConfigs:
";

const CONFIGS: &str = "Dynamic configs for topic orders are:
  retention.ms=5000 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=5000}
Default configs for brokers in the cluster are:
  min.insync.replicas=2 sensitive=false \
                       synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=2}
All configs for broker 1 are:
  min.insync.replicas=1 sensitive=false synonyms={DEFAULT_CONFIG:min.insync.replicas=1}
  plugin.secret=hunter2 sensitive=true synonyms={DYNAMIC_BROKER_CONFIG:plugin.secret=hunter2}
Configs for topic 'old' are flush.messages=1
Quota configs for client-id 'producer' are producer_byte_rate=1.0E7, request_percentage=5.0
SCRAM credential configs for user-principal 'anna' are SCRAM-SHA-256=salt=hunter2
";

const COMPOSE: &str = r#"x-kafka: &kafka
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@a:9093,2@b:9093,3@c:9093
  KAFKA_MIN_INSYNC_REPLICAS: ${MIN_ISR:-2}
  KAFKA_SSL_KEY_PASSWORD: ${PASSWORD:-hunter2}
services:
  a:
    image: apache/kafka:3.9.1
    environment: { <<: *kafka, KAFKA_NODE_ID: 1 }
  b:
    image: confluentinc/cp-kafka:8.0.0
    environment:
      KAFKA_NODE_ID: "2"
      <<: *kafka
  c:
    image: bitnami/kafka:3.9
    environment:
      - KAFKA_CFG_NODE_ID=3
      - KAFKA_CFG_PROCESS_ROLES=controller,broker
      - KAFKA_CFG_MIN_INSYNC_REPLICAS=2
      - KAFKA_CLIENT_PASSWORDS=hunter2
  init:
    image: apache/kafka:3.9.1
    command: |
      kafka-topics.sh --create --topic orders \
        --partitions 2 --replication-factor=3 --config flush.messages=1
  ui:
    image: provectuslabs/kafka-ui
    environment: { KAFKA_CLUSTERS_0_NAME: local }
"#;

const STRIMZI: &str = "apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata: { name: controllers }
spec: { replicas: 3, roles: [controller] }
---
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
spec:
  kafka:
    version: 4.0.0
    rack: { topologyKey: topology.kubernetes.io/zone }
    config: { min.insync.replicas: 2 }
---
kind: KafkaNodePool
metadata: { name: brokers }
spec: { replicas: 4, roles: [broker] }
---
kind: Secret
stringData: { password: hunter2 }
---
kind: KafkaTopic
metadata: { name: resource }
spec: { topicName: Orders, partitions: 100, replicas: 3, config: { cleanup.policy: [compact, \
                       delete] } }
";

const SPRING: &str = r#"spring:
  datasource.password: hunter2
  kafka:
    properties:
      "[request.timeout.ms]": 9000
      sasl.jaas.config: hunter2
    producer:
      acks: ${app.acks}
      batch-size: 32KB
    consumer:
      groupId: billing
      isolation-level: READ-COMMITTED
      heartbeat-interval: 2s
    listener.ack-mode: RECORD
app.acks: 1
---
spring.config.activate.on-profile: prod
spring.kafka.producer.acks: all
"#;

const SPRING_PROPERTIES: &str = "spring.kafka.producer.acks=1\n\
                                 spring.kafka.ssl.key-password=hunter2\n#---\n\
                                 spring.config.activate.on-profile=prod\n\
                                 spring.kafka.producer.acks=all\n";

const SAMPLES: [(&str, &str); 8] = [
    ("server.properties", SERVER),
    ("producer.properties", PRODUCER),
    ("topics.txt", TOPICS),
    ("configs.txt", CONFIGS),
    ("compose.yaml", COMPOSE),
    ("kafka.yaml", STRIMZI),
    ("application.yml", SPRING),
    ("application.properties", SPRING_PROPERTIES),
];

fn samples() -> Directory {
    let directory = Directory::empty();
    SAMPLES.iter().for_each(|(name, text)| directory.write(name, text));
    directory
}

/// Returns the imported scenario, and its notes on one line.
fn import(directory: &Directory, arguments: &str) -> (Scenario, String) {
    let (status, text) = directory.run(&format!("import {arguments}"));
    assert_eq!(status, 0, "{text}");
    assert!(!text.contains(SECRET), "{text}");
    let notes = text
        .lines()
        .map_while(|line| line.strip_prefix('#'))
        .flat_map(str::split_whitespace)
        .collect::<Vec<_>>()
        .join(" ");
    (Scenario::read(&text, "imported").expect("the scenario is valid"), notes)
}

fn ids(scenario: &Scenario) -> Vec<u16> {
    scenario.cluster.broker_ids().map(|broker| broker.0).collect()
}

#[test]
fn server_and_client_properties_become_scenario_that_runs() {
    let directory = samples();
    let (scenario, notes) = import(&directory, "server.properties producer.properties");
    let (cluster, producer) = (&scenario.cluster, &scenario.producers[0].setup);
    assert_eq!((ids(&scenario), cluster.racks[0].as_str()), (vec![1001, 1002, 1003], "-eu-a"));
    assert_eq!(
        (cluster.topic_defaults.min_insync_replicas, scenario.topics[0].replication_factor),
        (2, 3)
    );
    assert_eq!(
        cluster.topic_defaults.get("retention.ms"),
        Some(i64::MAX.to_string()),
        "-1 means no limit"
    );
    assert!(
        !cluster.config.auto_leader_rebalance && !cluster.topic_defaults.unclean_leader_election
    );
    assert_eq!((producer.name.as_str(), producer.config.acks), ("shop", Acks::Leader));
    for expected in [
        "server.properties (server configuration): auto.leader.rebalance.enable, broker.id",
        "No effect on the simulation",
        "listener.name.internal.plain.sasl.jaas.config",
        "server.properties:9: `unclean.leader.election.enabled` is ignored",
        "server.properties:10: `advertised.listeners` has an unresolved placeholder",
        "The cluster has 3 brokers",
    ] {
        assert!(notes.contains(expected), "{expected}: {notes}");
    }
    assert_eq!(
        directory.run("import server.properties producer.properties --output cluster.toml").0,
        0
    );
    let (status, printed) = directory.run("run cluster.toml --long");
    assert!(status == 0 && printed.contains("b1001") && !printed.contains("skipped"), "{printed}");
}

#[test]
fn imports_kafka_tool_output() {
    let (scenario, notes) = import(&samples(), "topics.txt");
    let topic = &scenario.topics[0];
    let assignment: Vec<Vec<u16>> = topic
        .assignment
        .iter()
        .map(|replicas| replicas.iter().map(|broker| broker.0).collect())
        .collect();
    assert_eq!((ids(&scenario), assignment), (vec![10, 12], vec![vec![10, 12], vec![12, 10]]));
    assert_eq!(
        format!("{:?}", topic.config),
        r#"[("cleanup.policy", "compact,delete"), ("min.insync.replicas", "2")]"#
    );
    assert_eq!(scenario.cluster.config.offsets_topic_replication, 1);
    assert!(
        notes.contains("2 under-replicated partitions")
            && notes.contains("topics.txt:1: the import skips 1 line"),
        "{notes}"
    );

    let (scenario, _) = import(&samples(), "configs.txt");
    let configs: Vec<String> =
        scenario.topics.iter().map(|topic| format!("{} {:?}", topic.name, topic.config)).collect();
    assert_eq!(
        configs,
        [r#"old [("flush.messages", "1")]"#, r#"orders [("retention.ms", "5000")]"#]
    );
    assert_eq!(scenario.cluster.topic_defaults.min_insync_replicas, 2);
    assert!(scenario.text.contains("set client producer producer_byte_rate=10000000"));
}

#[test]
fn imports_compose_brokers_releases_and_topics() {
    let (scenario, notes) = import(&samples(), "compose.yaml");
    let cluster = &scenario.cluster;
    assert_eq!((ids(&scenario), cluster.voters, cluster.is_combined), (vec![1, 2, 3], 3, true));
    assert_eq!(
        (cluster.release, scenario.releases.servers[0].1.to_string()),
        (Release::from_name("3.9"), "4.0".to_owned())
    );
    assert_eq!(
        (
            cluster.topic_defaults.min_insync_replicas,
            scenario.topics[0].replication_factor,
            scenario.topics[0].config.len()
        ),
        (2, 3, 1)
    );
    assert!(
        notes.contains("has the default of ${MIN_ISR}") && notes.contains("the service `ui`"),
        "{notes}"
    );
    assert_eq!(
        import(&samples(), "compose.yaml --var MIN_ISR=1")
            .0
            .cluster
            .topic_defaults
            .min_insync_replicas,
        1
    );
}

#[test]
fn imports_strimzi_pools_zones_and_topics() {
    let (scenario, _) = import(&samples(), "kafka.yaml");
    let (cluster, topic) = (&scenario.cluster, &scenario.topics[0]);
    assert_eq!((ids(&scenario), cluster.voters, cluster.is_combined), (vec![0, 1, 2, 3], 3, false));
    assert_eq!(
        (cluster.racks.join(" "), cluster.release),
        ("zone-1 zone-2 zone-3 zone-1".to_owned(), Release::from_name("4.0"))
    );
    assert_eq!(
        (topic.name.as_str(), topic.partitions, topic.config[0].1.as_str()),
        ("Orders", 12, "compact,delete")
    );
}

#[test]
fn imports_spring_properties_with_relaxed_names_units_and_profiles() {
    let directory = samples();
    let (scenario, _) = import(&directory, "application.yml");
    let (producer, consumer) =
        (&scenario.producers[0].setup.config, &scenario.consumers[0].setup.config);
    assert_eq!(
        (producer.acks, producer.batch_size, producer.request_timeout.as_millis()),
        (Acks::Leader, 32_768, 9_000)
    );
    let values = ["group.id", "isolation.level", "heartbeat.interval.ms", "enable.auto.commit"]
        .map(|key| consumer.get(key).unwrap_or_default());
    assert_eq!(values, ["billing", "read_committed", "2000", "false"]);
    assert!(scenario.text.contains(r#"commit = "each""#));
    directory.write("application-test.yml", "spring.kafka.producer.acks: 0");
    for (arguments, acks) in [
        ("application.yml --var spring.profiles.active=prod", Acks::All),
        ("application.properties", Acks::Leader),
        ("application.properties --var spring.profiles.active=prod", Acks::All),
        ("application-test.yml", Acks::None),
    ] {
        let producers = import(&directory, arguments).0.producers;
        assert_eq!(
            producers.iter().map(|it| it.setup.config.acks).collect::<Vec<_>>(),
            [acks],
            "{arguments}"
        );
    }
}

#[test]
fn file_encoding_does_not_change_scenario() {
    let directory = samples();
    for (name, text) in first_or_all(SAMPLES) {
        let expected = import(&directory, name).0;
        let utf16: Vec<u8> = format!("\u{feff}{}", text.replace('\n', "\r\n"))
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let spaced = text
            .lines()
            .map(
                |line| {
                    if line.ends_with('\\') { format!("{line}\n") } else { format!("{line}  \n") }
                },
            )
            .collect::<String>();
        let latin1 = [b"# caf\xe9\n", text.as_bytes()].concat();
        let texts = [
            text.replace('\n', "\r\n"),
            text.replace('\n', "\r"),
            format!("\u{feff}{text}"),
            text.trim_end().to_owned(),
            spaced,
            text.lines().map(|line| format!("\u{1b}[32m{line}\u{1b}[0m\n")).collect(),
            text.replace('\t', "   "),
        ];
        for variant in texts.map(String::into_bytes).into_iter().chain([utf16, latin1]) {
            directory.write(name, &variant);
            assert!(
                import(&directory, name).0.behaves_like(&expected),
                "{name}: {}",
                String::from_utf8_lossy(&variant)
            );
        }
    }
}

#[test]
fn topics_with_same_config_and_rack_placement_are_reduced_to_one() {
    let directory = Directory::empty();
    for (id, rack) in [(1, "a"), (2, "a"), (3, "b")] {
        directory.write(&format!("{id}.properties"), format!("node.id={id}\nbroker.rack={rack}\n"));
    }
    let topic = |number: u32| {
        let (config, replicas) = (
            if number.is_multiple_of(2) { "min.insync.replicas=1" } else { "flush.ms=5" },
            if number == 498 { "1,2" } else { "1,3" },
        );
        format!(
            "Topic: t{number:03} PartitionCount: 1 ReplicationFactor: 2 Configs: {config}\n \
             Topic: t{number:03} Partition: 0 Leader: 1 Replicas: {replicas} Isr: {replicas}\n"
        )
    };
    directory.write("topics.txt", (0..500).map(topic).collect::<String>());
    let (scenario, notes) = import(&directory, "1.properties 2.properties 3.properties topics.txt");
    assert_eq!(
        scenario.topics.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(),
        ["t000", "t001", "t498"]
    );
    assert!(notes.contains("The 500 topics are reduced to 3"), "{notes}");
}

#[test]
fn error_gives_location_and_fix_without_quoting_input() {
    let directory = samples();
    let aliases: String = (1..30)
        .map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}, *a{0}]\n", level - 1))
        .collect();
    let cases = [
        (
            "a.properties",
            "broker.id=1\nmin.insync.replicas=${MIN_ISR}".to_owned(),
            "a.properties:2: `min.insync.replicas` has the unresolved placeholder ${MIN_ISR} | = \
             help: pass its value with --var MIN_ISR=VALUE",
        ),
        (
            "a.properties",
            "acks={{ acks }}".to_owned(),
            "a.properties:1: `acks` has a placeholder instead of a value",
        ),
        ("a.properties", "acks=all # hunter2".to_owned(), "move the comment to a separate line"),
        ("a.properties", "acks=1\nenable.idempotence=true".to_owned(), "a.properties:"),
        (
            "a.properties",
            "broker.id=1\nmin.insync.replicas=0".to_owned(),
            "a.properties:2: `min.insync.replicas` is invalid",
        ),
        (
            "a.properties",
            "password=hunter2".to_owned(),
            "a.properties: the kind of this file is unknown",
        ),
        ("a.properties", "\0\0".to_owned(), "this is not a text file"),
        ("a.properties", "#".repeat(17 << 20), "larger than 16 MiB"),
        (
            "a.yaml",
            "services:\n  db: { image: postgres }".to_owned(),
            "this Compose file has no Kafka broker",
        ),
        (
            "a.yaml",
            "services:\n  k: { image: apache/kafka, env_file: k.env }".to_owned(),
            "a.yaml:2: the broker's `env_file` k.env does not exist",
        ),
        ("a.yaml", "password: hunter2\n  b: [".to_owned(), "a.yaml:2: invalid YAML"),
        ("a.yaml", format!("{}x", "- ".repeat(100_000)), "nested more than 64 levels"),
        ("a.yaml", format!("a0: &a0 x\n{aliases}"), "when its aliases are expanded"),
        ("a.yaml", "a: &a [*a]".to_owned(), "a.yaml:1:"),
    ];
    for (name, text, message) in sample(cases, 5) {
        directory.write(name, text);
        directory.rejects(&format!("import {name}"), message);
        assert!(!directory.run(&format!("import {name}")).1.contains(SECRET));
    }
    directory.write("other.properties", "broker.id=1001\nmin.insync.replicas=1");
    directory.rejects(
        "import server.properties other.properties",
        "other.properties:2: `min.insync.replicas` is 1 for broker 1001, but server.properties:6",
    );
    directory.rejects(
        "import compose.yaml topics.txt",
        "topics.txt:2: the topic has a replica on broker 10",
    );
    directory.rejects("import server.properties --output server.properties", "would overwrite");
}

/// Every truncation and every deleted line either imports or is rejected.
#[test]
fn damaged_file_causes_no_panic_and_reveals_no_secret() {
    let directory = Directory::empty();
    for (name, text) in SAMPLES {
        let without = |skipped: usize| {
            text.lines()
                .enumerate()
                .filter(|(index, _)| *index != skipped)
                .map(|(_, line)| format!("{line}\n"))
                .collect()
        };
        let truncated = (0..text.len()).step_by(37).map(|length| text[..length].to_owned());
        for damaged in sample((0..text.lines().count()).map(without).chain(truncated), 25) {
            directory.write(name, &damaged);
            let (status, printed) = directory.run(&format!("import {name}"));
            assert!(matches!(status, 0 | 2) && !printed.contains(SECRET), "{damaged}\n{printed}");
        }
    }
}
