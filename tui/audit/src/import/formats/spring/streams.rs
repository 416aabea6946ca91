//! Derives the producer and the main consumer of Kafka Streams from `spring.kafka.streams`.

use tribunal::config::Owner;

use super::Findings;
use super::binding::{Config, client_file};
use crate::import::inventory::{ClientFile, Entry, Location};
use crate::import::variables::placeholder_in;

pub(super) fn clients(streams: &Config, origin: &Location, findings: &mut Findings) -> [ClientFile; 2] {
    let (mut producer, mut consumer) = (Config::new(), Config::new());
    let default = Location::outside_files("the default of Kafka Streams");
    set(&mut producer, "linger.ms", "100", &default);
    set(&mut consumer, "max.poll.records", "1000", &default);
    set(&mut consumer, "auto.offset.reset", "earliest", &default);
    let exactly_once = streams.get("processing.guarantee").filter(|entry| entry.value.starts_with("exactly_once"));
    if let Some(Entry { location, .. }) = exactly_once {
        set(&mut producer, "delivery.timeout.ms", "2147483647", location);
        set(&mut producer, "transaction.timeout.ms", "10000", location);
    }
    copy(streams, Owner::Producer, &["", "producer."], &mut producer);
    copy(streams, Owner::Consumer, &["", "consumer.", "main.consumer."], &mut consumer);
    set(&mut consumer, "enable.auto.commit", "false", &default);
    if let Some(Entry { value, location, .. }) = streams.get("application.id") {
        set(&mut consumer, "group.id", value, location);
    }
    if let Some(Entry { location, .. }) = exactly_once {
        set(&mut producer, "enable.idempotence", "true", location);
        set(&mut producer, "transactional.id", "streams", location);
        set(&mut consumer, "isolation.level", "read_committed", location);
    }
    findings.assume(origin, "Kafka Streams is simulated as a producer and a separate consumer that commits after each poll.");
    for key in ["replication.factor", "topic.min.insync.replicas", "topic.unclean.leader.election.enable", "processing.guarantee"] {
        let Some(Entry { value, location, .. }) = streams.get(key) else { continue };
        if placeholder_in(value).is_some() {
            findings.add_gap(location, key, "The value has an unresolved placeholder. Pass its value with --var NAME=VALUE.");
        } else if value == "1" || value == "true" {
            let reason = "With this value, the internal topics of Kafka Streams can lose records. They are simulated only if you \
                          pass the output of `kafka-topics.sh --describe`.";
            findings.add_gap(location, key, reason);
        }
    }
    [client_file(Owner::Producer, origin, producer, None), client_file(Owner::Consumer, origin, consumer, Some("after"))]
}

fn set(config: &mut Config, key: &str, value: &str, location: &Location) {
    config.insert(key.to_owned(), Entry::new(key, value, location.clone()));
}

/// Copies the keys of a client. A later prefix overrides an earlier one.
fn copy(streams: &Config, owner: Owner, prefixes: &[&str], config: &mut Config) {
    for prefix in prefixes {
        for key in owner.names() {
            if let Some(entry) = streams.get(&format!("{prefix}{key}")) {
                config.insert(key.to_owned(), entry.with_key(key));
            }
        }
    }
}
