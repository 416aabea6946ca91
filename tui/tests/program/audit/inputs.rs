//! Tests that the verdict of `tribunal audit` rests only on the files that it was given.

use crate::support::directory::Directory;

const SAFE: &str = "node.id=1\ndefault.replication.factor=3\nmin.insync.replicas=2\n";

/// Runs a command on these files, and returns its status and its output on one line.
fn run(command: &str, files: &[(&str, &str)]) -> String {
    let (directory, mut line) = (Directory::empty(), command.to_owned());
    for (name, text) in files {
        directory.write(name, text);
        line += &format!(" {name}");
    }
    let (status, printed) = directory.run(&line);
    let words: Vec<&str> = printed.split_whitespace().filter(|word| *word != "#").collect();
    format!("status {status}: {}", words.join(" "))
}

fn audit(failure: &str, files: &[(&str, &str)]) -> String {
    run(&format!("audit --runs 3 --no-fixes --fail-on loss --only {failure}"), files)
}

/// Checks that the output contains each part. A part that starts with `!` must be absent.
#[track_caller]
fn expect(printed: &str, parts: &[&str]) {
    for part in parts {
        let is_present = printed.contains(part.trim_start_matches('!'));
        assert!(is_present != part.starts_with('!'), "{part}: {printed}");
    }
}

#[test]
fn reports_no_fix_without_a_search() {
    let printed = audit("disk-loss", &[("s", SAFE), ("p", "acks=1")]);
    expect(&printed, &["FAILED", "Replay", "! Fix "]);
}

#[test]
fn spring_listener_commits_on_assignment() {
    for (client, verdict) in [
        ("spring.kafka.consumer.group-id=g", "PASSED"),
        ("spring.kafka.listener.ack-mode=record", "PASSED"),
        ("spring.kafka.consumer.enable-auto-commit=true", "FAILED"),
        ("group.id=g\nenable.auto.commit=false", "FAILED"),
    ] {
        expect(&audit("new-consumer-crash", &[("s", SAFE), ("c.properties", client)]), &[verdict]);
    }
}

#[test]
fn cluster_that_loses_every_disk_restarts_empty() {
    let node = "node.id=1\nprocess.roles=broker,controller\ncontroller.quorum.voters=1@a:1\n\
                offsets.topic.replication.factor=1";
    for (server, failure) in [
        (node, "disk-loss"),
        (node, "rolling-restart --set storage=ephemeral"),
        (SAFE, "power-loss --set storage=ephemeral"),
        (SAFE, "rack-loss --set racks=1"),
    ] {
        expect(
            &audit(failure, &[("s", server)]),
            &["FAILED: This configuration can lose data", "restarts empty"],
        );
    }
    expect(&audit("disk-loss --brokers 2", &[("s", node)]), &["not recover", "!restarts empty"]);
}

#[test]
fn problem_of_invented_topic_is_incomplete() {
    let manual = "node.id=1\nauto.create.topics.enable=false\n";
    let strict = format!("{manual}min.insync.replicas=2");
    let unknown = ["status 3", "INCOMPLETE: The topics are unknown.", "!Cannot work"];
    expect(&audit("broker-crash", &[("s", &strict)]), &unknown);
    expect(&audit("disk-loss", &[("s", manual)]), &unknown);
    expect(&audit("disk-loss", &[("s", &format!("{manual}{SAFE}"))]), &unknown);
    let accepted = audit("disk-loss --accept topics", &[("s", &format!("{manual}{SAFE}"))]);
    expect(&accepted, &["status 0", "PASSED"]);
    expect(&audit("disk-loss", &[("s", manual), ("p", "acks=1")]), &["FAILED"]);
    for server in [manual, &strict] {
        expect(&audit("disk-loss", &[("s", &server.replace("false", "true"))]), &["FAILED"]);
    }
}

#[test]
fn problem_of_invented_cluster_is_incomplete() {
    let unknown = ["status 3", "INCOMPLETE: The brokers' settings are unknown."];
    expect(&audit("disk-loss,power-loss", &[("p", "acks=all")]), &unknown);
    expect(&audit("disk-loss", &[("c", "group.id=g\nsession.timeout.ms=4000")]), &unknown);
    expect(&audit("disk-loss", &[("p", "acks=1")]), &["FAILED"]);
    expect(&audit("disk-loss --set min.insync.replicas=1", &[("p", "acks=all")]), &["FAILED"]);
    let directory = Directory::empty();
    directory.write("p", "acks=all");
    expect(&audit("disk-loss", &[("saved.toml", &directory.run("import p").1)]), &unknown);
}

#[test]
fn pass_needs_a_file_that_describes_the_brokers() {
    let producer = [("p", "acks=all")];
    expect(&audit("broker-crash", &producer), &["status 3", "INCOMPLETE", "!A problem rests"]);
    expect(&audit("broker-crash --strict", &producer), &["status 1", "FAILED"]);
    let accepted = audit("broker-crash --accept cluster --accept topics", &producer);
    expect(&accepted, &["status 0", "PASSED"]);
}

#[test]
fn topic_that_overrides_a_setting_hides_the_value_of_the_brokers() {
    let audit_topic = |configs: &str| {
        let topics = format!(
            "Topic: t\tPartitionCount: 1\tReplicationFactor: 3\tConfigs: {configs}\n\
             \tTopic: t\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3\n"
        );
        run("audit --no-fixes --only disk-loss", &[("topics.txt", &topics)])
    };
    // With Kafka's default, the loss of a coordinator's disk would lose committed offsets.
    expect(
        &audit_topic("min.insync.replicas=2"),
        &["status 3", "A problem rests on `min.insync.replicas`, which no file states."],
    );
    expect(&audit_topic(""), &["status 1", "FAILED: This configuration can lose data"]);
}

#[test]
fn hides_variable_that_feeds_a_secret() {
    let compose = "services: { kafka: { image: apache/kafka, environment: { \
                   KAFKA_SSL_KEY_PASSWORD: '${A}', KAFKA_NUM_PARTITIONS: '${B}', \
                   KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1 } } }";
    for file in [
        ("compose.yml", compose),
        ("s", "node.id=1\nssl.key.password=${A}\nnum.partitions=${B}"),
        ("a.yml", "spring.kafka.producer: { ssl.key-password: '${A}', retries: '${B}' }"),
    ] {
        let printed = audit("disk-loss --var A=hunter2 --var B=2", &[file]);
        expect(&printed, &["!hunter2", "A=[hidden]", "--var B=2"]);
    }
}

const LOG: &str = "12:00:01 INFO o.a.k.c.c.ConsumerConfig : ConsumerConfig values:
\tauto.offset.reset = earliest
\tbootstrap.servers = [a:9092, b:9092]
\tenable.auto.commit = false
\tgroup.id = billing
\tgroup.instance.id = null
\tgroup.protocol = classic
\tpartition.assignment.strategy = [class org.apache.kafka.clients.consumer.RangeAssignor]
\tsession.timeout.ms = 45000
\tvalue.deserializer = class a.B

12:00:02 INFO ProducerConfig values:
\tacks = 1
\tenable.idempotence = false
\tretries = 7
\ttransactional.id = null
12:00:03 INFO AdminClientConfig values:
\tretries = 99
";

#[test]
fn reads_logged_configurations() {
    for log in [
        LOG.to_owned(),
        LOG.replace('\n', "\napp-1  | "),
        LOG.replace("ConsumerConfig values:", ""),
        LOG.replace("classic", "consumer"),
        serde_json::json!({ "message": LOG }).to_string(),
    ] {
        let printed = run("import", &[("app.log", &log)]);
        expect(&printed, &["\"billing\"", "retries = 7", "!null", "!Not understood"]);
    }
    let truncated = LOG.replace("\tacks = 1\n", "");
    expect(&audit("broker-crash", &[("s", SAFE), ("app.log", &truncated)]), &["INCOMPLETE"]);
    expect(&run("import", &[("c", "group.id = g\ngroup.instance.id = null")]), &["\"null\""]);
}

#[test]
fn skips_only_irrelevant_files() {
    for file in [
        ("log4j.properties", "log4j.logger.kafka=INFO"),
        ("README.md", "Our Kafka cluster"),
        ("prometheus.yml", "global: { scrape_interval: 5s }"),
        ("application.yml", "spring.datasource.url: x"),
        ("sink.json", r#"{"config": {"connector.class": "Sink", "topics": "a"}}"#),
    ] {
        expect(&run("import", &[("s", SAFE), file]), &["status 0", "is skipped"]);
        expect(&run("import", &[file]), &["status 2"]);
    }
    let connector = ("c.json", r#"{"connector.class": "Source", "producer.override.acks": 1}"#);
    expect(
        &run("import", &[("s", SAFE), connector]),
        &["not-understood", "overrides client settings"],
    );
    for file in [
        ("a.py", "connect(acks=1)"),
        ("values.yaml", "size: 1"),
        ("a.properties", "app.kafka.mode=fast"),
        ("out.txt", "Error: timed out"),
    ] {
        expect(&run("import", &[("s", SAFE), file]), &["status 2"]);
    }
}

fn deployment(container: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{ name: billing }}\n\
         spec: {{ template: {{ spec: {{ containers: [{{ {container} }}] }} }} }}\n"
    )
}

#[test]
fn audits_variables_of_a_workload() {
    let namespace = ("n.yaml", "apiVersion: v1\nkind: Namespace");
    for (acks, verdict) in [("1", "FAILED"), ("all", "PASSED")] {
        let text =
            deployment(&format!("env: [{{ name: SPRING_KAFKA_PRODUCER_ACKS, value: {acks} }}]"));
        let printed = audit("disk-loss", &[("s", SAFE), ("d.yaml", &text), namespace]);
        expect(&printed, &[verdict, "are skipped: Namespace."]);
    }
    expect(&run("import", &[namespace]), &["status 2"]);
}

#[test]
fn resolves_references_of_a_workload() {
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: m }\ndata: { KAFKA_ACKS: '1' }";
    for (container, acks) in [
        ("envFrom: [configMapRef: { name: m }]", 1),
        ("envFrom: [configMapRef: { name: m }], env: [{ name: KAFKA_ACKS, value: '0' }]", 0),
        ("envFrom: [configMapRef: { name: m }], args: [--spring.kafka.producer.acks=0]", 0),
        ("env: [{ name: ACKS, valueFrom: { configMapKeyRef: { name: m, key: KAFKA_ACKS } } }]", 1),
    ] {
        let printed = run("import", &[("d.yaml", &deployment(container)), ("m.yaml", map)]);
        expect(&printed, &[&format!("acks = {acks}"), "!Not understood"]);
    }
    let text = deployment("env: [{ name: A, value: '1' }, { name: KAFKA_ACKS, value: $(A) }]");
    expect(&run("import", &[("d.yaml", &text)]), &["acks = 1"]);
}

#[test]
fn unread_part_of_a_workload_is_a_gap() {
    for container in [
        "envFrom: [configMapRef: { name: missing }]",
        "env: [{ name: KAFKA_ACKS, valueFrom: { secretKeyRef: { name: s, key: k } } }]",
        "env: [{ name: SETTINGS, value: acks=1 }]",
        "command: [kafka-topics.sh, --create, --topic, t]",
        "image: apache/kafka",
    ] {
        let printed = run("import", &[("s", SAFE), ("d.yaml", &deployment(container))]);
        expect(&printed, &["Not understood - d.yaml:4"]);
    }
    let mixed = "apiVersion: v1\nkind: Namespace\n---\nspring.kafka.producer.acks: 1";
    expect(&run("import", &[("s", SAFE), ("d.yaml", mixed)]), &["Not understood"]);
}

#[test]
fn passing_report_fits_on_one_screen() {
    let directory = Directory::empty();
    directory.write("s", SAFE);
    let (_, printed) =
        directory.run("audit s --runs 3 --no-fixes --skip power-loss --fail-on loss");
    let lines = printed.lines().skip_while(|line| !line.starts_with("Audit of"));
    assert!(lines.count() <= 24, "{printed}");
    expect(&printed, &["PASSED", "acks=all", "more assumptions"]);
    expect(&audit("broker-crash --long", &[("s", SAFE)]), &["PASSED", "Files read"]);
    expect(&audit("power-loss", &[("s", SAFE)]), &["FAILED", "Files read"]);
}

#[test]
#[ignore = "slow"]
fn higher_minimum_isr_comes_with_a_third_broker() {
    let scenario = "name = 'two'
        duration = '60s'
        cluster = { brokers = 2, config = { 'offsets.topic.replication.factor' = 2 } }
        topics = [{ name = 't', replication-factor = 2 }]";
    let printed = run("audit --only disk-loss", &[("two.toml", scenario)]);
    expect(&printed, &["min.insync.replicas=2", "replication-factor=3", "--set brokers=3"]);
}
