//! Compares the settings that a scenario accepts with those that the configuration classes of Apache
//! Kafka 4.3.0 accept.

use tribunal::config::{Lookup, Owner};
use tribunal::scenario::{Scenario, ScenarioError};
use tribunal::time::Duration;

const BASE: &str = include_str!("../../data/differences/base.toml");

fn with(text: &str, settings: &str) -> Result<Scenario, ScenarioError> {
    let pairs = settings.split(' ').filter_map(|setting| setting.split_once('='));
    Scenario::read(text, "base")?.with_settings(
        &pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect::<Vec<_>>(),
    )
}

/// Returns whether `book/src/manual/scenario-format.md` lists the difference.
fn is_deliberate(owner: Owner, key: &str, value: &str, kafka_accepts: bool) -> bool {
    if key.ends_with("segment.bytes") {
        return value
            .parse::<i32>()
            .is_ok_and(|bytes| bytes > 0 && kafka_accepts == (bytes < 1024));
    }
    // `tests/machines/kafka_config.rs` lists each range that is narrower than Kafka's.
    let is_outside_range =
        matches!(owner.lookup(key), Lookup::Modelled(_)) && owner.check_range(key, value).is_err();
    let is_conflict = matches!(
        (owner, key, value),
        (Owner::Broker, "log.cleaner.io.buffer.load.factor", "1.5" | "-0.1")
            | (Owner::Broker, "broker.heartbeat.interval.ms", "2147483647")
            | (Owner::Broker, "broker.session.timeout.ms", "1")
            // Kafka rejects the remaining values too, but only in the client's constructor.
            | (Owner::Producer, "delivery.timeout.ms", "0" | "1")
            | (Owner::Consumer, "heartbeat.interval.ms", "2147483647")
            | (Owner::Consumer, "session.timeout.ms", "1")
    );
    kafka_accepts && (is_outside_range || is_conflict)
}

#[test]
fn single_values_are_valid_as_in_kafka() {
    let mut mismatches = Vec::new();
    for row in include_str!("../../data/kafka-settings/validity.tsv").lines() {
        let [owner, key, accepted, rejected] = row.split('\t').collect::<Vec<_>>()[..] else {
            panic!("invalid row: {row}")
        };
        let anchors = ["brokers = 3", "partitions = 2", "id = \"p1\"", "id = \"c1\""];
        let (owner, anchor) = Owner::ALL
            .into_iter()
            .zip(anchors)
            .find(|(it, _)| it.as_str() == owner)
            .expect("the owner exists");
        for (values, kafka_accepts) in [(accepted, true), (rejected, false)] {
            for value in
                values.trim_matches(['[', ']']).split('|').filter(|value| !value.is_empty())
            {
                let text =
                    BASE.replace(anchor, &format!("{anchor}, config = {{ {key:?} = {value:?} }}"));
                let error = Scenario::read(&text, "base").err().map(|error| error.message);
                if error.is_none() != kafka_accepts
                    && !is_deliberate(owner, key, value, kafka_accepts)
                {
                    mismatches.push(format!("{owner:?} {key}={value}: {error:?}"));
                }
            }
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn only_kafka_profile_enforces_constraints() {
    for settings in [
        "group.consumer.session.timeout.ms=10000",
        "group.consumer.heartbeat.interval.ms=1000",
        "group.consumer.heartbeat.interval.ms=45000 group.consumer.max.heartbeat.interval.ms=45000",
        "group.share.record.lock.duration.ms=5000",
        "group.share.session.timeout.ms=10000",
        "group.share.partition.max.record.locks=10000",
        "log.retention.ms=0",
        "log.cleaner.max.compaction.lag.ms=5 topic.t.min.compaction.lag.ms=6",
        "consumer.c1.group.remote.assignor=range",
        "consumer.c1.share.acknowledgement.mode=explicit",
    ] {
        assert!(with(BASE, settings).is_err(), "{settings}");
        with(&BASE.replace("\"kafka\"", "\"fast\""), settings).expect(settings);
    }
}

#[test]
fn accepted_values_take_effect() {
    let valid = |settings| {
        let scenario = with(BASE, settings).expect(settings);
        assert!(scenario.no_effect.is_empty(), "{settings}");
        scenario
    };
    valid("group.consumer.session.timeout.ms=10000 group.consumer.min.session.timeout.ms=10000");
    assert_eq!(valid("log.retention.hours=-1").cluster.topic_defaults.retention_ms, Duration::MAX);
    let defaults = valid(
        "kafka=3.6 log.message.timestamp.difference.max.ms=7 log.message.timestamp.after.max.ms=9",
    )
    .cluster
    .topic_defaults;
    assert_eq!(
        [defaults.message_timestamp_before_max, defaults.message_timestamp_after_max],
        [7, 9].map(Duration::from_millis)
    );
    assert!(
        valid("kafka=3.6 topic.t.message.timestamp.difference.max.ms=1000")
            .topics
            .iter()
            .all(|topic| topic.config.len() == 2)
    );
    assert!(with(BASE, "topic.t.message.timestamp.difference.max.ms=1000").is_err());
}

#[test]
fn six_requests_in_flight_need_idempotence_to_be_disabled_explicitly() {
    let text = "name = 'n'\nduration = '1s'\ntopics = [{ name = 't' }]\n\
                cluster = { brokers = 1 }\nproducers = [{ id = 'p', topic = 't' }]";
    let six = "producer.p.acks=1 producer.p.max.in.flight.requests.per.connection=6";
    assert!(with(text, six).is_err_and(|error| error.to_string().contains("at most 5")));
    assert!(with(text, &format!("{six} producer.p.enable.idempotence=false")).is_ok());
}
