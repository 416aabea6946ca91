//! Tests the import of librdkafka's clients. The inputs have the notation of the module `kafka`.

use tribunal_audit::import::{ImportOptions, Notes};
use tribunal_core::config::{Owner, TransactionRules};
use tribunal_core::internal::librdkafka::{Config, Property};
use tribunal_core::scenario::Scenario;

use super::SECRET;
use super::kafka::{defect_lines, gaps, try_import, value};

fn import(input: &str) -> (Scenario, Notes) {
    let variables = vec![("client.library".into(), "librdkafka".into())];
    try_import(input, &ImportOptions { variables, ..ImportOptions::default() }).expect(input)
}

#[test]
fn stating_a_default_changes_nothing() {
    const BASE: &str = "log_level=6;acks=all;group.id=g";
    let clients = |input: &str| {
        let (scenario, notes) = import(input);
        assert_eq!(notes.defects().next(), None, "{input}");
        let consumer = &scenario.consumers[0].setup;
        let hands_over = consumer.application.hands_over;
        (scenario.producers[0].setup.config.clone(), consumer.config.clone(), hands_over)
    };
    let defaults: String = Property::all()
        .filter_map(|property| Some(format!(";{}={}", property.name, property.default?)))
        .collect();
    assert_eq!(clients(&format!("{BASE}{defaults}")), clients(BASE));
}

/// A key without an equivalent would keep the Java client's default.
#[test]
fn every_simulated_key_has_an_equivalent() {
    let mut config = Config::default();
    for key in [
        "transactional.id",
        "client.rack",
        "group.id",
        "group.instance.id",
        "group.remote.assignor",
    ] {
        config.set(Property::find(key).expect(key), key, "name").expect(key);
    }
    let mut missing = Vec::new();
    for owner in [Owner::Producer, Owner::Consumer] {
        let settings = config.java_settings(owner);
        let keys = owner.keys().iter().map(|key| key.name);
        missing.extend(keys.filter(|key| settings.iter().all(|setting| setting.key != *key)));
    }
    // librdkafka has no adaptive partitioning and no batches of a poll, and its share consumer is
    // not simulated.
    assert_eq!(
        missing,
        [
            "partitioner.availability.timeout.ms",
            "max.poll.records",
            "share.acknowledgement.mode",
            "share.acquire.mode"
        ]
    );
}

#[test]
fn shorter_timeout_limits_a_produce_request() {
    for (rest, expected) in [
        ("", "30000"),
        ("socket.timeout.ms=20000", "20000"),
        ("request.timeout.ms=90000", "60000"),
        ("request.timeout.ms=90000;socket.timeout.ms=120000", "90000"),
        ("message.timeout.ms=8005", "8000"),
        ("transactional.id=t;transaction.timeout.ms=10000", "9900"),
    ] {
        let (scenario, _) = import(&format!("acks=all;{rest}"));
        assert_eq!(value(&scenario, "request.timeout.ms"), expected, "{rest}");
    }
}

#[test]
fn rejected_settings_are_defects() {
    for (input, lines) in [
        ("transactional.id=shop;transaction.timeout.ms=10000;socket.timeout.ms=60000", &[3][..]),
        ("enable.idempotence=true;acks=1;retries=0", &[2, 3]),
        ("group.id=g;group.protocol=consumer;session.timeout.ms=6000", &[3]),
        ("group.id=g;fetch.max.bytes=1000", &[2]),
        ("acks=all;compression.type=gzipp", &[2]),
        ("acks=all;socket.timeout.ms=1", &[2]),
        ("acks=all;enable.idempotance=true", &[2]),
        ("message.timeout.ms=5000;buffer.memory=1000", &[2]),
        ("group.id=g;fetch.max.wait.ms=5000", &[2]),
        ("acks=all;security.protocol=sasl_ssl;sasl.mechanism=plain", &[3]),
        // The application or its deployment can still complete these files.
        ("acks=all;schema.registry.url=http://registry", &[]),
        ("acks=all;security.protocol=sasl_ssl;sasl.mechanism=PLAIN", &[]),
        ("acks=all;security.protocol=sasl_ssl;sasl.mechanism=${MECHANISM}", &[]),
        ("acks=all;security.protocol=${PROTOCOL}", &[]),
    ] {
        assert_eq!(defect_lines(&import(input).1), lines, "{input}");
    }
}

#[test]
fn defect_does_not_quote_a_value() {
    let (scenario, notes) = import(&format!("acks={SECRET};compression.type={SECRET}"));
    assert_eq!(defect_lines(&notes), [1, 2]);
    assert!(!scenario.text.contains(SECRET));
}

#[test]
fn slow_heartbeat_is_a_gap() {
    let (_, notes) = import("group.id=g;session.timeout.ms=6000;heartbeat.interval.ms=6000");
    assert_eq!((gaps(&notes).as_str(), defect_lines(&notes)), ("heartbeat.interval.ms", vec![]));
}

#[test]
fn transactions_do_not_use_version_2() {
    for (rest, expected) in [
        ("log_level=6", TransactionRules::Verification),
        ("key.serializer=x", TransactionRules::Version2),
    ] {
        let (scenario, _) = import(&format!("transactional.id=t;{rest}"));
        assert_eq!(scenario.producers[0].setup.variants.transactions, expected, "{rest}");
    }
}
