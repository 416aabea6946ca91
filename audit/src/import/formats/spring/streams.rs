//! Derives the producer and the main consumer of Kafka Streams from `spring.kafka.streams`.

use super::Findings;
use super::binding::Config;
use crate::import::formats::properties::frameworks::{streams_clients, streams_gaps};
use crate::import::inventory::{ClientFile, Entry, Location};
use crate::import::variables::placeholder_in;

pub(super) fn clients(
    streams: &Config,
    origin: &Location,
    findings: &mut Findings,
) -> [ClientFile; 2] {
    findings.assume(
        origin,
        "Kafka Streams is simulated as a producer and a separate consumer that commits after each \
         poll.",
    );
    for key in [
        "replication.factor",
        "topic.min.insync.replicas",
        "topic.unclean.leader.election.enable",
        "processing.guarantee",
    ] {
        let Some(Entry { value, location, .. }) = streams.get(key) else { continue };
        if placeholder_in(value).is_some() {
            findings.add_gap(
                location,
                key,
                "The value has an unresolved placeholder. Pass its value with --var NAME=VALUE.",
            );
        } else if value == "1" || value == "true" {
            let reason = "With this value, the internal topics of Kafka Streams can lose records. \
                          They are simulated only if you pass the output of `kafka-topics.sh \
                          --describe`.";
            findings.add_gap(location, key, reason);
        }
    }
    let config: Vec<Entry> = streams.iter().map(|(key, entry)| entry.with_key(key)).collect();
    for (entry, reason) in streams_gaps(&config) {
        findings.add_gap(&entry.location, &entry.key, reason);
    }
    streams_clients(&config, origin)
}
