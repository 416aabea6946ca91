//! Tests the import of Kafka Connect. The inputs have the notation of the module `kafka`.

use tribunal_core::event::Acks;

use super::kafka::{defect_lines, gaps, import};

const WORKER: &str = "offset.storage.topic=o";
const STANDALONE: &str = "offset.storage.file.filename=o";
const SOURCE: &str = "connector.class=FileStreamSource";
const SINK: &str = "connector.class=FileStreamSink;topics=t";
const POLICY: &str = "connector.client.config.override.policy";
const EXACTLY_ONCE: &str = "exactly.once.source.support=enabled";

#[test]
fn policy_decides_which_overrides_are_rejected() {
    let connector = format!(
        "{SOURCE};producer.override.acks=all;producer.override.sasl.mechanism=PLAIN;\
         admin.override.retries=1;consumer.override.max.poll.records=1"
    );
    for (policy, lines) in [
        ("All", &[][..]),
        ("None", &[2, 3]),
        ("NoneConnectorClientConfigOverridePolicy", &[2, 3]),
        ("Principal", &[2]),
        (
            "org.apache.kafka.connect.connector.policy.PrincipalConnectorClientConfigOverridePolicy",
            &[2],
        ),
        ("Allowlist", &[2, 3]),
        ("Allowlist;connector.client.config.override.allowlist=linger.ms, acks", &[3]),
        // This worker also gives the connector an admin client and a consumer.
        (&format!("Principal;{EXACTLY_ONCE}"), &[2, 4, 5]),
    ] {
        let worker = format!("{WORKER};{POLICY}={policy}");
        for input in [format!("{worker} | {connector}"), format!("{connector} | {worker}")] {
            assert_eq!(defect_lines(&import(&input).1), lines, "{input}");
        }
    }
}

#[test]
fn custom_policy_is_a_gap() {
    let worker = format!("{WORKER};{POLICY}=com.example.Policy");
    assert_eq!(gaps(&import(&format!("{worker} | {SOURCE}")).1), "");
    assert_eq!(gaps(&import(&format!("{worker} | {SOURCE};producer.override.acks=1")).1), POLICY);
}

#[test]
fn rejected_files_are_defects() {
    let queue = "errors.deadletterqueue.topic.name";
    for (input, lines) in [
        (format!("{WORKER};{POLICY}=all"), &[2][..]),
        (format!("{SINK};topics.regex=t.*"), &[3]),
        ("connector.class=FileStreamSink".to_owned(), &[1]),
        (format!("{SINK};{queue}=t"), &[3]),
        (format!("{WORKER} | {SOURCE};exactly.once.support=required"), &[2]),
        (format!("{WORKER};{EXACTLY_ONCE} | {SOURCE};exactly.once.support=required"), &[]),
        (format!("{WORKER};{POLICY}=None | {SINK};producer.override.acks=1"), &[]),
        (format!("{WORKER};{POLICY}=None | {SINK};producer.override.acks=1;{queue}=d"), &[3]),
    ] {
        assert_eq!(defect_lines(&import(&input).1), lines, "{input}");
    }
}

#[test]
fn only_distributed_worker_is_transactional() {
    for (worker, expected) in [(WORKER, true), (STANDALONE, false)] {
        let (scenario, _) = import(&format!(
            "{worker};{EXACTLY_ONCE} | {SOURCE};producer.override.enable.idempotence=false"
        ));
        let producer = &scenario.producers[0].setup.config;
        assert_eq!(producer.transactional_id.is_some(), expected, "{worker}");
        assert_eq!(producer.enable_idempotence, expected, "{worker}");
    }
}

#[test]
fn unused_override_does_not_replace_worker_setting() {
    let (scenario, _) =
        import(&format!("{WORKER};producer.acks=1 | {SINK};producer.override.acks=all"));
    assert_eq!(scenario.producers[0].setup.config.acks, Acks::Leader);
}

#[test]
fn dead_letter_queue_is_a_topic() {
    for (rest, expected) in [("", 3), ("errors.deadletterqueue.topic.replication.factor=1", 1)] {
        let (scenario, _) = import(&format!("{SINK};errors.deadletterqueue.topic.name=d;{rest}"));
        let queue = scenario.topics.iter().find(|topic| topic.name == "d");
        assert_eq!(queue.map(|topic| topic.replication_factor), Some(expected));
    }
}
