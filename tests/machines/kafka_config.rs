//! Compares our configuration tables with the definitions in Apache Kafka 4.3.0. The simulator must
//! accept every Kafka configuration key, and each modeled key must have Kafka's default and range.
//! Each deliberate difference is listed in this file with its reason.

use std::collections::BTreeMap;

use tribunal::config::known;
use tribunal::config::{
    BrokerConfig, ConsumerConfig, Lookup, Owner, ProducerConfig, Profile, SYNONYMS, TopicConfig,
};

/// The modeled configuration keys whose default differs from Kafka's, grouped by reason.
const DIFFERENT_DEFAULTS: &[(&str, Owner, &[&str])] = &[(
    "null: the default of log.dir counts, which is this directory",
    Owner::Broker,
    &["log.dirs"],
)];

/// The modeled numeric configuration keys whose range differs from Kafka's, grouped by reason.
const DIFFERENT_RANGES: &[(&str, Owner, &[&str])] = &[
    (
        "Kafka takes any number, and a time below zero means nothing",
        Owner::Broker,
        &[
            "socket.connection.setup.timeout.ms",
            "socket.connection.setup.timeout.max.ms",
            "connections.max.reauth.ms",
        ],
    ),
    (
        "the same",
        Owner::Producer,
        &["socket.connection.setup.timeout.ms", "socket.connection.setup.timeout.max.ms"],
    ),
    (
        "the same",
        Owner::Consumer,
        &["socket.connection.setup.timeout.ms", "socket.connection.setup.timeout.max.ms"],
    ),
    (
        "every negative value disables the limit, so -1 is enough",
        Owner::Producer,
        &["connections.max.idle.ms"],
    ),
    ("the same", Owner::Consumer, &["connections.max.idle.ms"]),
    ("the same", Owner::Broker, &["connections.max.idle.ms"]),
    (
        "with less than 1 ms simulated time would never pass",
        Owner::Broker,
        &[
            "broker.heartbeat.interval.ms",
            "broker.session.timeout.ms",
            "controller.quorum.election.backoff.max.ms",
            "controller.quorum.election.timeout.ms",
            "controller.quorum.fetch.timeout.ms",
            "controller.quorum.request.timeout.ms",
            "controller.quorum.retry.backoff.ms",
            "controller.socket.timeout.ms",
            "group.max.session.timeout.ms",
            "group.min.session.timeout.ms",
            "log.cleaner.backoff.ms",
            "log.flush.offset.checkpoint.interval.ms",
            "log.flush.scheduler.interval.ms",
            "log.flush.start.offset.checkpoint.interval.ms",
            "replica.fetch.backoff.ms",
            "replica.fetch.wait.max.ms",
            "replica.high.watermark.checkpoint.interval.ms",
            "replica.lag.time.max.ms",
            "replica.socket.timeout.ms",
        ],
    ),
    (
        "with less than 1 ms simulated time would never pass",
        Owner::Producer,
        &["metadata.max.age.ms", "request.timeout.ms", "retry.backoff.max.ms", "retry.backoff.ms"],
    ),
    (
        "with less than 1 ms simulated time would never pass",
        Owner::Consumer,
        &[
            "auto.commit.interval.ms",
            "fetch.max.wait.ms",
            "heartbeat.interval.ms",
            "metadata.max.age.ms",
            "request.timeout.ms",
            "retry.backoff.max.ms",
            "retry.backoff.ms",
            "session.timeout.ms",
        ],
    ),
    (
        "small segments roll while one looks on",
        Owner::Broker,
        &[
            "metadata.log.segment.bytes",
            "offsets.topic.segment.bytes",
            "transaction.state.log.segment.bytes",
        ],
    ),
    ("small segments roll while one looks on", Owner::Topic, &["segment.bytes"]),
    (
        "Kafka checks no bound, and a smaller number means nothing",
        Owner::Broker,
        &[
            "group.initial.rebalance.delay.ms",
            "initial.broker.registration.timeout.ms",
            "offset.metadata.max.bytes",
            "replica.fetch.min.bytes",
            "request.timeout.ms",
        ],
    ),
    (
        "Kafka checks no bound, and a smaller number means nothing",
        Owner::Producer,
        &["transaction.timeout.ms"],
    ),
    (
        "Kafka checks no bound, and a smaller number means nothing",
        Owner::Topic,
        &["retention.bytes"],
    ),
    (
        "a rate of 1 already limits a follower to one fetch per window",
        Owner::Broker,
        &["follower.replication.throttled.rate"],
    ),
    (
        "a topic's replication factor is a short from 1 on",
        Owner::Broker,
        &["default.replication.factor"],
    ),
    (
        "a long in Kafka; an int of seconds is 68 years",
        Owner::Broker,
        &["leader.imbalance.check.interval.seconds"],
    ),
    (
        "the cleaner reads something, and its map has room for one key",
        Owner::Broker,
        &["log.cleaner.io.buffer.size"],
    ),
    (
        "the cleaner reads something, and its map has room for one key",
        Owner::Broker,
        &["log.cleaner.dedupe.buffer.size"],
    ),
];

/// Kafka's definition of a configuration key.
struct Definition {
    kind: &'static str,
    default: &'static str,
    range: &'static str,
}

impl Definition {
    /// Returns the default as a string, with null mapped to the empty string.
    fn default_text(&self) -> &'static str {
        match self.default {
            "null" | "\"\"" => "",
            text => text,
        }
    }

    /// Returns the minimum and maximum of an integer setting, or `None` for other types.
    fn bounds(&self) -> Option<(i64, i64)> {
        let (min, max) = match self.kind {
            "short" => (i64::from(i16::MIN), i64::from(i16::MAX)),
            "int" => (i64::from(i32::MIN), i64::from(i32::MAX)),
            "long" => (i64::MIN, i64::MAX),
            _ => return None,
        };
        // The range has the form `[1,...]` or `[1,...,9]`.
        let inside =
            self.range.strip_prefix('[').and_then(|range| range.strip_suffix(']')).unwrap_or("");
        let (low, high) = inside.split_once(",...").unwrap_or(("", ""));
        Some((low.parse().unwrap_or(min), high.trim_start_matches(',').parse().unwrap_or(max)))
    }
}

fn definitions() -> BTreeMap<(Owner, &'static str), Definition> {
    let mut definitions = BTreeMap::new();
    for owner in Owner::ALL {
        for known::Row { name, kind, default, range, .. } in
            known::rows(owner).filter(known::Row::is_defined)
        {
            assert!(
                definitions.insert((owner, name), Definition { kind, default, range }).is_none(),
                "{name} is defined twice"
            );
        }
    }
    definitions
}

fn is_listed(list: &[(&str, Owner, &[&str])], owner: Owner, name: &str) -> bool {
    list.iter().any(|(_, listed_owner, names)| *listed_owner == owner && names.contains(&name))
}

/// Parses and reformats a value with the simulator's own configuration type. Returns `None` if that
/// type cannot parse the value.
fn normalize(owner: Owner, key: &str, value: &str) -> Option<String> {
    match owner {
        Owner::Broker => {
            let mut config = BrokerConfig::of(Profile::Kafka);
            config.set(key, value).ok()?;
            config.get(key)
        }
        Owner::Topic => {
            let mut config = TopicConfig::of(Profile::Kafka);
            config.set(key, value).ok()?;
            config.get(key)
        }
        Owner::Producer => {
            let mut config = ProducerConfig::of(Profile::Kafka);
            config.set(key, value).ok()?;
            config.get(key)
        }
        Owner::Consumer => {
            let mut config = ConsumerConfig::of(Profile::Kafka);
            config.set(key, value).ok()?;
            config.get(key)
        }
    }
}

#[test]
fn accepted_keys_match_key_table() {
    assert_eq!(definitions().len(), 626, "Apache Kafka 4.3.0 defines 626 keys");
    for owner in Owner::ALL {
        let in_table: Vec<&str> = known::rows(owner).map(|row| row.name).collect();
        for name in &in_table {
            assert!(
                !matches!(owner.lookup(name), Lookup::Unknown(_)),
                "{name} is rejected as an unknown {} key",
                owner.as_str()
            );
        }
        let missing: Vec<&str> = owner.names().filter(|name| !in_table.contains(name)).collect();
        assert!(
            missing.is_empty(),
            "{} keys missing from the key table: {missing:?}",
            owner.as_str()
        );
    }
}

#[test]
fn modeled_keys_have_kafka_defaults() {
    let definitions = definitions();
    let mut mismatches = Vec::new();
    for owner in Owner::ALL {
        for key in owner.keys() {
            let Some(definition) = definitions.get(&(owner, key.name)) else { continue };
            let kafka_value = normalize(owner, key.name, definition.default_text());
            let is_same = kafka_value.as_deref() == Some(key.kafka);
            if is_same == is_listed(DIFFERENT_DEFAULTS, owner, key.name) {
                mismatches.push(format!(
                    "{} {}: {} here, {} in Kafka",
                    owner.as_str(),
                    key.name,
                    key.kafka,
                    definition.default
                ));
            }
        }
    }
    assert!(
        mismatches.is_empty(),
        "defaults differ but are not listed, or are listed but match:\n{}",
        mismatches.join("\n")
    );
}

#[test]
fn modeled_numbers_have_kafka_ranges() {
    let definitions = definitions();
    let mut mismatches = Vec::new();
    for owner in Owner::ALL {
        for key in owner.keys() {
            let Some(kafka_value) =
                definitions.get(&(owner, key.name)).and_then(Definition::bounds)
            else {
                continue;
            };
            let our_value = owner.range(key.name);
            if (our_value == Some(kafka_value)) == is_listed(DIFFERENT_RANGES, owner, key.name) {
                mismatches.push(format!(
                    "{} {}: {our_value:?} here, {kafka_value:?} in Kafka",
                    owner.as_str(),
                    key.name
                ));
            }
        }
    }
    assert!(
        mismatches.is_empty(),
        "ranges differ but are not listed, or are listed but match:\n{}",
        mismatches.join("\n")
    );
}

/// A broker's `log.roll.hours = 168` and a topic's `segment.ms = 604800000` express the same
/// default.
#[test]
fn broker_defaults_match_topic_defaults() {
    let definitions = definitions();
    for synonym in SYNONYMS {
        let server = definitions
            .get(&(Owner::Broker, synonym.server))
            .expect("Kafka defines the broker key");
        let topic =
            definitions.get(&(Owner::Topic, synonym.topic)).expect("Kafka defines the topic key");
        if server.default == "null" {
            continue;
        }
        let in_topics_unit =
            server.default.parse::<u64>().map(|number| (number * synonym.factor).to_string());
        assert_eq!(
            in_topics_unit.as_deref().unwrap_or(server.default),
            topic.default,
            "{}",
            synonym.server
        );
    }
}
