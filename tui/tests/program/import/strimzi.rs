//! Tests the import of Strimzi resources and of the output of Kafka's tools, and the rejection of
//! unsupported files.

use tribunal_audit::import::ImportOptions;
use tribunal_core::event::Acks;
use tribunal_core::scenario::Scenario;

use super::ids;
use crate::support::directory::Directory;

const KAFKA: &str = "kind: Kafka
metadata: { name: shop, namespace: prod }
spec:
  entityOperator: { topicOperator: {} }
  kafka:
    version: 4.1.0
    config: { default.replication.factor: 3, min.insync.replicas: 2 }
";
const RACK: &str = "    rack: { topologyKey: topology.kubernetes.io/zone }\n";
const TOPIC: &str = "kind: KafkaTopic
metadata: { name: orders, labels: { strimzi.io/cluster: shop } }
spec: { partitions: 1, replicas: 2 }
";
const SERVER: &str = "node.id=1\ndefault.replication.factor=3\nmin.insync.replicas=2\n";
const SUMMARY: &str = "Topic: t PartitionCount: 1 ReplicationFactor: 3 Configs: \
                       retention.ms=50000,min.insync.replicas=2\n";
const PARTITION: &str = " Topic: t Partition: 0 Leader: 1 Replicas: 1,2,3 Isr: 1,2,3\n";

/// Imports files named `0`, `1` and so on. Returns the scenario and the items of its gaps.
fn import(texts: &[&str]) -> (Scenario, String) {
    let directory = Directory::empty();
    let mut paths = Vec::new();
    for (index, text) in texts.iter().enumerate() {
        directory.write(&index.to_string(), text);
        paths.push(directory.path(&index.to_string()));
    }
    let imported = tribunal_audit::import::import(&paths, &ImportOptions::default())
        .expect("the files are valid");
    assert!(!imported.text.contains(super::SECRET));
    let gaps: Vec<&str> = imported.notes.gaps().map(|gap| gap.item.as_str()).collect();
    (Scenario::read(&imported.text, "imported").expect("the scenario is valid"), gaps.join(" "))
}

fn pool(name: &str, replicas: u32, pod: &str) -> String {
    format!(
        "---\nkind: KafkaNodePool\nmetadata: {{ name: {name}, labels: {{ strimzi.io/cluster: shop \
         }} }}\nspec:
          replicas: {replicas}
          roles: [broker, controller]
          storage: {{ type: persistent-claim, size: 100Gi }}
          template: {{ pod: {{ {pod} }} }}\n"
    )
}

fn affinity(operator: &str, zones: &str) -> String {
    format!(
        "affinity: {{ nodeAffinity: {{ requiredDuringSchedulingIgnoredDuringExecution: {{ \
         nodeSelectorTerms: [{{ matchExpressions: [{{ key: topology.kubernetes.io/zone, operator: \
         {operator}, values: [{zones}] }}] }}] }} }} }}"
    )
}

#[test]
fn scheduling_rules_decide_racks() {
    let per_zone =
        |replicas| ["a", "b", "c"].map(|zone| pool(zone, replicas, &affinity("In", zone))).concat();
    let spread =
        "topologySpreadConstraints: [{ topologyKey: topology.kubernetes.io/zone, maxSkew: 1 }]";
    for (rack, pools, racks, gaps) in [
        (RACK, per_zone(2), "a a b b c c", ""),
        (RACK, pool("p", 3, &affinity("In", "a")), "a a a", ""),
        (RACK, pool("p", 3, &affinity("In", "a, b")), "a b a", ""),
        (RACK, pool("p", 3, &affinity("NotIn", "a")), "zone-1 zone-2 zone-1", ""),
        (RACK, pool("p", 1, "") + &pool("q", 2, ""), "zone-1 zone-2 zone-3", ""),
        (RACK, pool("p", 3, &spread.replace('1', "3")), "zone-1 zone-2 zone-3", "maxSkew"),
        (
            RACK,
            pool("p", 3, "nodeSelector: { topology.kubernetes.io/zone: a }"),
            "zone-1 zone-2 zone-3",
            "nodeSelector",
        ),
        ("", pool("p", 3, ""), "", ""),
        ("", pool("p", 3, spread), "zone-1 zone-2 zone-3", ""),
        ("", per_zone(1), "a b c", ""),
        ("", per_zone(2), "a a b b c c", "spec.kafka.rack"),
        (
            "    rack: { topologyKey: kubernetes.io/hostname }",
            per_zone(2),
            "a a b b c c",
            "spec.kafka.rack",
        ),
        (
            "    rack: { type: environment-variable, envVarName: RACK }",
            pool("p", 3, "env: [{ name: RACK, value: r }]").replace("pod:", "kafkaContainer:"),
            "r r r",
            "",
        ),
    ] {
        let (scenario, actual_gaps) = import(&[&format!("{KAFKA}{rack}"), &pools]);
        assert_eq!(
            (&*scenario.cluster.racks.join(" "), &*actual_gaps),
            (racks, gaps),
            "{rack}{pools}"
        );
    }
}

#[test]
fn ignores_resources_of_other_clusters() {
    for (from, to) in [("cluster: shop", "cluster: other"), ("labels:", "namespace: test, labels:")]
    {
        let (scenario, gaps) = import(&[
            KAFKA,
            &pool("a", 3, ""),
            &pool("b", 2, "").replace(from, to),
            &TOPIC.replace(from, to),
        ]);
        assert_eq!((ids(&scenario).len(), &*scenario.topics[0].name, &*gaps), (3, "example", ""));
    }
}

#[test]
fn kafka_3_needs_node_pool_annotation() {
    let nodes = "    replicas: 3\n    storage: { type: persistent-claim }\n";
    let kafka = format!("{KAFKA}{nodes}  zookeeper:\n{nodes}").replace("4.1.0", "3.8.0");
    let annotated =
        kafka.replace("namespace: prod", "annotations: { strimzi.io/node-pools: enabled }");
    for (kafka, brokers) in [(kafka, 3), (annotated, 5)] {
        let (scenario, _) = import(&[&kafka, &pool("a", 5, "").replace(", controller", "")]);
        assert_eq!((ids(&scenario).len(), scenario.cluster.voters), (brokers, 3));
        assert_eq!(
            scenario.cluster.config.get("broker.session.timeout.ms").as_deref(),
            Some("18000")
        );
    }
}

#[test]
fn allows_controller_socket_timeout_since_strimzi_0_48() {
    let kafka = KAFKA.replace("config: {", "config: { controller.socket.timeout.ms: 5000,");
    for (version, expected) in [("4.1.0", 5_000), ("3.9.0", 30_000)] {
        let (scenario, _) = import(&[&kafka.replace("4.1.0", version), &pool("a", 3, "")]);
        assert_eq!(scenario.cluster.config.controller_socket_timeout.as_millis(), expected);
        assert!(!scenario.variants.voter_uuid.is_on(), "Strimzi formats a static quorum");
    }
}

#[test]
fn unapplied_resources_are_gaps() {
    let text = format!("{KAFKA}{}---\n{TOPIC}# end", pool("a", 3, ""));
    for (from, to, gaps) in [
        ("persistent-claim", "local", "storage"),
        ("topicOperator: {}", "userOperator: {}", "topicOperator"),
        ("name: orders", "name: orders, annotations: { strimzi.io/managed: 'false' }", "orders"),
        ("orders, labels: { strimzi.io/cluster: shop }", "orders", "strimzi.io/cluster"),
        ("partitions: 1", "min.insync.replicas: 1", "min.insync.replicas"),
        ("version: 4.1.0", "image: example/kafka:1", "spec.kafka.image"),
        ("version: 4.1.0", "image: strimzi/kafka:0.48.0-kafka-4.1.0", ""),
        ("[broker, controller]", "[controller]", "KafkaNodePool"),
        ("[broker, controller]", "[broker]", "KafkaNodePool"),
        ("# end", "---\nkind: KafkaMirrorMaker2", "KafkaMirrorMaker2"),
        (
            "# end",
            "---\nkind: ConfigMap\nmetadata: { name: app }\ndata: { KAFKA_ACKS: hunter2 }",
            "app",
        ),
        ("# end", "---\nkind: ConfigMap\ndata: { racks: hunter2 }", ""),
    ] {
        assert_eq!(import(&[&text.replace(from, to)]).1, gaps, "{to}");
    }
    assert_eq!([import(&[KAFKA]).1, import(&[&pool("a", 3, "")]).1], ["KafkaNodePool", "Kafka"]);
}

#[test]
fn converts_scalars_like_kubectl() {
    let topic = TOPIC.replace(
        "partitions: 1",
        "config: { retention.ms: 8.64e+07, unclean.leader.election.enable: yes }",
    );
    let config = format!("{:?}", import(&[&topic]).0.topics[0].config);
    assert_eq!(
        config,
        r#"[("retention.ms", "86400000"), ("unclean.leader.election.enable", "true")]"#
    );
}

#[test]
fn applies_bridge_and_connect_settings() {
    for (client, acks) in [
        ("kind: KafkaBridge\nspec: { producer: { config: { acks: 1 } } }", Acks::Leader),
        (
            "kind: KafkaConnect\n\
             spec: { bootstrapServers: shop-kafka-bootstrap, config: { producer.acks: 1 } }",
            Acks::Leader,
        ),
        (
            "kind: KafkaConnect\n\
             spec: { bootstrapServers: test-kafka-bootstrap, config: { producer.acks: 1 } }",
            Acks::All,
        ),
        (
            "kind: KafkaConnector\n\
             spec: { class: Source, config: { producer.override.acks: 0, password: hunter2 } }",
            Acks::None,
        ),
    ] {
        let (scenario, gaps) = import(&[KAFKA, &pool("a", 3, ""), client]);
        assert_eq!((scenario.producers[0].setup.config.acks, &*gaps), (acks, ""), "{client}");
    }
}

#[test]
fn topic_name_can_be_any_word() {
    for name in ["area-events", "are", "ARE.x", "topic", "default", "configs"] {
        for text in [
            format!(
                "Dynamic configs for topic {name} are:\n  min.insync.replicas=1 sensitive=false \
                 synonyms={{}}"
            ),
            format!("Configs for topic '{name}' are min.insync.replicas=1"),
            format!("Configs for topics:{name} are min.insync.replicas=1"),
        ] {
            let (scenario, gaps) = import(&[SERVER, &text]);
            assert_eq!(
                (&*scenario.topics[0].name, &*scenario.topics[0].config[0].1, &*gaps),
                (name, "1", ""),
                "{text}"
            );
        }
    }
}

#[test]
fn damaged_output_is_gap() {
    for column in SUMMARY.find("Configs").expect("the label exists")..SUMMARY.len() - 1 {
        let (start, end) = SUMMARY.split_at(column);
        assert_eq!(import(&[&format!("{start}\n{end}{PARTITION}")]).1, "0", "{start}");
    }
    for (text, gaps) in [
        (
            format!(
                "$ kafka-topics.sh --describe\n# min.insync.replicas=2 is intended\n\
                 {SUMMARY}{PARTITION}$"
            ),
            "",
        ),
        (format!("{SUMMARY}{PARTITION}..."), "0"),
        (format!("{SUMMARY}{PARTITION}Topic: u Partit"), "0"),
        (format!("{SUMMARY}{PARTITION}flush.ms=1 sensitive=false"), "0"),
        (SUMMARY.replace("Count: 1", "Count: 2") + PARTITION, "t"),
        (PARTITION.to_owned(), "t"),
    ] {
        assert_eq!(import(&[&text]).1, gaps, "{text}");
    }
}

#[test]
fn first_synonym_decides_source() {
    let line = |setting: &str, source: &str| {
        format!("  {setting} sensitive=false synonyms={{{source}_CONFIG:{setting}}}\n")
    };
    let default = line("min.insync.replicas=1", "DEFAULT");
    let topic = format!(
        "All configs for topic t are:\n\
         {default}  retention.ms=3600000 sensitive=false synonyms={{}}"
    );
    let config = format!("{:?}", import(&[SERVER, &topic]).0.topics[0].config);
    assert_eq!(config, r#"[("min.insync.replicas", "1"), ("retention.ms", "3600000")]"#);

    let mut broker = "All configs for broker 1 are:\n".to_owned();
    assert_eq!(import(&[SERVER, &format!("{broker}{default}")]).1, "min.insync.replicas");
    broker += &line("process.roles=broker,controller", "STATIC_BROKER");
    broker += &line("controller.quorum.voters=1@a:9093", "STATIC_BROKER");
    broker += &line("min.insync.replicas=2", "DYNAMIC_DEFAULT_BROKER");
    let cluster = import(&[&broker]).0.cluster;
    assert_eq!(
        (cluster.voters, cluster.is_combined, cluster.topic_defaults.min_insync_replicas),
        (1, true, 2)
    );
}

#[test]
fn reassignment_keeps_smaller_replica_set() {
    for (adding, removing, expected) in
        [("3", "", vec![1, 2]), ("", "2,3", vec![1]), ("1", "3", vec![1, 2])]
    {
        let text = format!(
            "{SUMMARY}{} Adding Replicas: {adding} Removing Replicas: {removing}",
            PARTITION.trim_end()
        );
        let replicas: Vec<u16> =
            import(&[&text]).0.topics[0].assignment[0].iter().map(|broker| broker.0).collect();
        assert_eq!(replicas, expected);
    }
}

#[test]
fn rejects_unsupported_files_by_name() {
    let directory = Directory::empty();
    for (name, text, kind) in [
        ("msk.tf", SERVER, "Terraform files are not supported"),
        ("unnamed", "resource \"aws_msk_cluster\" \"a\" {\nmin.insync.replicas=2\n}", "Terraform"),
        (
            "unnamed",
            "controller:\n  replicaCount: 3\n  config: |\n    min.insync.replicas=2",
            "Helm",
        ),
        ("values-prod.yaml", "kafka: {}", "Helm"),
        ("kustomization.yaml", "resources: [kafka.yaml]", "Kustomize"),
        ("site.yml", "- hosts: all", "Ansible"),
        ("stack.yml", "Resources: { Cluster: !Ref Other }", "CloudFormation"),
        (
            "a.yml",
            "apiVersion: platform.confluent.io/v1beta1\nkind: Kafka",
            "Confluent for Kubernetes",
        ),
        ("a.yml", "apiVersion: apps/v1\nkind: StatefulSet", "StatefulSets"),
        ("application.properties", "acks=all\nmp.messaging.outgoing.a.acks=1", "Quarkus"),
        ("application.yml", "micronaut: {}", "Micronaut"),
        ("Dockerfile", SERVER, "Dockerfiles"),
        ("unnamed", "#!/bin/sh\nacks=1", "shell scripts"),
        ("producer.py", "acks=1", "source code"),
        ("server.properties.j2", "{% if prod %}\nmin.insync.replicas=2\n{% endif %}", "templates"),
    ] {
        directory.write(name, text);
        directory.rejects(&format!("import {name}"), kind);
    }
}

#[cfg(unix)]
#[test]
fn reads_pipe_but_rejects_device() {
    let directory = Directory::empty();
    directory.rejects("import /dev/null", "is a device");
    let (reader, mut writer) = std::io::pipe().expect("a pipe can be created");
    std::io::Write::write_all(&mut writer, SERVER.as_bytes()).expect("the pipe is open");
    drop(writer);
    let path = format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&reader));
    assert!(tribunal_audit::import::import(&[path.into()], &ImportOptions::default()).is_ok());
}
