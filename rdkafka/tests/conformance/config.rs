//! The settings that clients accept and reject.

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::producer::BaseProducer;
use rdkafka::{ClientConfig, Offset};

use crate::support::{Kafka, Settings, format_result, list, read};

fn producers(kafka: &Kafka, cases: &[Settings<'_>]) {
    cases.iter().for_each(|settings| {
        kafka.log_line(format_result(kafka.config(settings).create::<BaseProducer>()));
    });
}

fn consumers(kafka: &Kafka, cases: &[Settings<'_>]) {
    cases.iter().for_each(|settings| {
        kafka.log_line(format_result(
            kafka.config(settings).set("group.id", "g").create::<BaseConsumer>(),
        ));
    });
}

case! { idempotence_conflicts_are_rejected(kafka) {
    let on = ("enable.idempotence", "true");
    producers(&kafka, &[
        &[on, ("acks", "1")],
        &[on, ("max.in.flight", "10")],
        &[on, ("retries", "0")],
        &[on, ("queuing.strategy", "lifo")],
        &[on, ("queue.buffering.backpressure.threshold", "2")],
        &[("enable.gapless.guarantee", "true")],
    ]);
} => ["ClientCreation"; 6] }

case! { transaction_conflicts_are_rejected(kafka) {
    let id = ("transactional.id", "x");
    producers(&kafka, &[
        &[id, ("enable.idempotence", "false")],
        &[id, ("message.timeout.ms", "90000")],
        &[id, ("socket.timeout.ms", "90000")],
        &[id, ("acks", "0")],
    ]);
} => ["ClientCreation"; 4] }

case! { conflicting_times_are_rejected(kafka) {
    producers(&kafka, &[
        &[("linger.ms", "100"), ("message.timeout.ms", "100")],
        &[("reconnect.backoff.ms", "20000")],
        &[("message.timeout.ms", "1")],
    ]);
} => ["ClientCreation", "ClientCreation", "ok"] }

case! { consumer_conflicts_are_rejected(kafka) {
    consumers(&kafka, &[
        &[("max.poll.interval.ms", "10000")],
        &[("group.protocol", "consumer"), ("session.timeout.ms", "6000")],
        &[("group.protocol", "consumer"), ("partition.assignment.strategy", "range")],
        &[("fetch.max.bytes", "1000")],
        &[("receive.message.max.bytes", "1000000")],
        &[("fetch.min.bytes", "0")],
        &[("partition.assignment.strategy", "sticky")],
        &[("partition.assignment.strategy", "range,cooperative-sticky")],
        &[("partition.assignment.strategy", "roundrobin ,range")],
    ]);
} => ["ClientCreation"; 9] }

case! { producers_check_shared_settings(kafka) {
    let sasl = ("security.protocol", "sasl_plaintext");
    producers(&kafka, &[
        &[("partition.assignment.strategy", "sticky")],
        &[sasl, ("sasl.mechanism", "plain")],
        &[sasl, ("sasl.mechanism", "PLAIN"), ("sasl.username", "anna")],
        &[("transactional.id", "x"), ("acks", "all"), ("linger.ms", "70000")],
    ]);
} => ["ClientCreation"; 4] }

case! { invalid_values_are_rejected(kafka) {
    producers(&kafka, &[
        &[("enable.idempotence", "yes")],
        &[("compression.type", "gzipp")],
        &[("security.protocol", "TLS")],
        &[("linger.ms", "soon")],
        &[("debug", "broker,everything")],
        &[("partitioner", "default")],
        &[("sasl.jaas.config", "x")],
    ]);
} => [
    "enable.idempotence",
    "compression.type",
    "security.protocol",
    "linger.ms",
    "debug",
    "partitioner",
    "sasl.jaas.config"
]
    .map(|key| format!("RD_KAFKA_CONF_INVALID {key}")) }

case! { unknown_keys_are_rejected(kafka) {
    producers(
        &kafka,
        &[
            &[("key.serializer", "x")],
            &[("topic.linger.ms", "1")],
            &[("metadata.refresh.sparse", "true")]
        ]
    );
} => [
    "key.serializer", "topic.linger.ms", "metadata.refresh.sparse"
].map(|key| format!("RD_KAFKA_CONF_UNKNOWN {key}")) }

case! { a_value_out_of_range_names_the_range(kafka) {
    kafka.log_line(
        kafka.config(&[("message.max.bytes", "999")]).create::<BaseProducer>().unwrap_err()
    );
} => ["Client config error: Configuration property \"message.max.bytes\" value 999 is outside allowed range 1000..1000000000\n message.max.bytes 999"] }

case! { unusual_values_are_accepted(kafka) {
    producers(&kafka, &[
        &[("linger.ms", "0.5")],
        &[("topic.metadata.refresh.interval.ms", "-1")],
        &[("topic.acks", "1")],
        &[("enable.idempotence", "True"), ("acks", "ALL")],
        &[("queue.buffering.max.messages", "0"), ("message.timeout.ms", "0")],
        &[("group.id", "g"), ("max.poll.interval.ms", "1")],
        &[("client.software.name", "shop")],
    ]);
    consumers(&kafka, &[
        &[("topic.auto.offset.reset", "Beginning")],
        &[("auto.commit.interval.ms", "0"), ("fetch.wait.max.ms", "0")],
        &[("partition.assignment.strategy", "roundrobin, range")],
    ]);
} => ["ok"; 10] }

case! { values_are_normalized(kafka) {
    for (key, value) in [
        ("enable.auto.commit", "F"),
        ("retries", "0x10"),
        ("retries", "010"),
        ("linger.ms", "1.5ms"),
        ("acks", "all")
    ] {
        kafka.log_line(
            ClientConfig::new().set(key, value).create_native_config().unwrap().get(key).unwrap()
        );
    }
    kafka.log_line(
        ClientConfig::new()
            .create_native_config()
            .unwrap()
            .get("max.partition.fetch.bytes")
            .unwrap()
    );
} => ["false", "16", "8", "1.5", "-1", "1048576"] }

case! { passwords_are_hidden(kafka) {
    let config = kafka.config(&[("sasl.password", "hunter2")]);
    kafka.log_value(
        (
            format!("{config:?}").contains("hunter2"),
            config.config_map()["sasl.password"],
            config.get("sasl.password")
        )
    );
} => ["(false, [sanitized for safety], Some(hunter2))"] }

case! {
    /// `auto.commit.enable` belongs to the legacy consumer.
    only_enable_auto_commit_controls_the_commits(kafka) {
        kafka.fill("orders", 0, 3).await;
        let consumer = kafka.consumer(
            &[
                ("enable.auto.commit", "True"),
                ("auto.commit.enable", "false"),
                ("auto.commit.interval.ms", "200")
            ]
        );
        consumer.assign(&list(&[("orders", 0, Offset::Beginning)])).unwrap();
        read(&consumer, 2_500).await;
        kafka.log_line(kafka.committed());
    } => ["[Offset(3)]"]
}
