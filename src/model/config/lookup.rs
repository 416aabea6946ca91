//! Classifies a configuration key as modeled, known or unknown. A known key is valid in Kafka but
//! has no effect in the simulator.

use super::declare::Key;
use super::nearest::nearest;
use super::{BrokerConfig, ConsumerConfig, ProducerConfig, TopicConfig, known};

/// The kind of component that a configuration belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    /// A broker or a controller.
    Broker,
    Topic,
    Producer,
    Consumer,
}

/// The result of looking up a configuration key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// A configuration key that the simulator models.
    Modelled(&'static Key),
    /// A server configuration key that sets the default for a topic configuration key.
    TopicDefault(&'static Synonym),
    /// A Kafka configuration key that has no effect in the simulator.
    Known,
    /// A configuration key that Kafka does not define.
    Unknown(Hint),
}

/// A suggestion for correcting an unknown configuration key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hint {
    /// A configuration key with a similar name.
    Nearest(&'static str),
    /// The user wrote the topic-level name of a setting. The hint contains the setting's
    /// server-level name.
    ServerName(&'static str),
    /// The user wrote the server-level name of a setting. The hint contains the setting's
    /// topic-level name.
    TopicName(&'static str),
    /// The configuration key is valid, but belongs to a different kind of component.
    BelongsTo(Owner),
    Nothing,
}

/// A server configuration key that sets the default for a topic configuration key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Synonym {
    pub server: &'static str,
    pub topic: &'static str,
    /// The factor that converts a value from the unit of the server setting to the unit of the
    /// topic setting. For example, the factor from hours to milliseconds is 3,600,000.
    pub factor: u64,
}

macro_rules! synonyms {
    ($($server:literal => $topic:literal $(x $factor:literal)?),* $(,)?) => {
        /// The server keys that set topic defaults. If several keys map to the same topic key,
        /// later entries take precedence (`log.roll.ms` overrides `log.roll.hours`). Source:
        /// Kafka's `ServerTopicConfigSynonyms`.
        #[doc(hidden)]
        pub const SYNONYMS: &[Synonym] = &[$(Synonym { server: $server, topic: $topic, factor: 1 $(* $factor)? }),*];
    };
}

synonyms! {
    "log.segment.bytes" => "segment.bytes",
    "log.roll.hours" => "segment.ms" x 3_600_000,
    "log.roll.ms" => "segment.ms",
    "log.cleanup.policy" => "cleanup.policy",
    "log.retention.hours" => "retention.ms" x 3_600_000,
    "log.retention.minutes" => "retention.ms" x 60_000,
    "log.retention.ms" => "retention.ms",
    "log.retention.bytes" => "retention.bytes",
    "log.cleaner.delete.retention.ms" => "delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms" => "min.compaction.lag.ms",
    "log.cleaner.max.compaction.lag.ms" => "max.compaction.lag.ms",
    "log.cleaner.min.cleanable.ratio" => "min.cleanable.dirty.ratio",
    "log.segment.delete.delay.ms" => "file.delete.delay.ms",
    "log.index.size.max.bytes" => "segment.index.bytes",
    "log.index.interval.bytes" => "index.interval.bytes",
    "message.max.bytes" => "max.message.bytes",
    "log.message.timestamp.type" => "message.timestamp.type",
    "log.message.timestamp.before.max.ms" => "message.timestamp.before.max.ms",
    "log.message.timestamp.after.max.ms" => "message.timestamp.after.max.ms",
    "log.flush.interval.messages" => "flush.messages",
    "log.flush.interval.ms" => "flush.ms",
    "min.insync.replicas" => "min.insync.replicas",
    "unclean.leader.election.enable" => "unclean.leader.election.enable",
}

impl Owner {
    pub const ALL: [Self; 4] = [Self::Broker, Self::Topic, Self::Producer, Self::Consumer];

    /// Returns the name used in scenario files.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Broker => "broker",
            Self::Topic => "topic",
            Self::Producer => "producer",
            Self::Consumer => "consumer",
        }
    }

    /// Returns the configuration keys that the simulator models.
    #[must_use]
    pub fn keys(self) -> &'static [Key] {
        match self {
            Self::Broker => BrokerConfig::KEYS,
            Self::Topic => TopicConfig::KEYS,
            Self::Producer => ProducerConfig::KEYS,
            Self::Consumer => ConsumerConfig::KEYS,
        }
    }

    /// Returns the configuration keys that have no effect in the simulator.
    #[must_use]
    pub fn ignored_keys(self) -> &'static [&'static str] {
        match self {
            Self::Broker => &known::BROKER,
            Self::Topic => &known::TOPIC,
            Self::Producer => &known::PRODUCER,
            Self::Consumer => &known::CONSUMER,
        }
    }

    /// Returns the server configuration keys that set topic defaults.
    #[must_use]
    pub fn synonyms(self) -> &'static [Synonym] {
        if self == Self::Broker { SYNONYMS } else { &[] }
    }

    /// Returns the names of all configuration keys, starting with those that the simulator models.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        let modeled = self.keys().iter().map(|key| key.name);
        modeled
            .chain(self.synonyms().iter().map(|synonym| synonym.server))
            .chain(self.ignored_keys().iter().copied())
    }

    #[must_use]
    pub fn lookup(self, name: &str) -> Lookup {
        if let Some(key) = self.keys().iter().find(|key| key.name == name) {
            return Lookup::Modelled(key);
        }
        if let Some(synonym) = self.synonyms().iter().find(|synonym| synonym.server == name) {
            return Lookup::TopicDefault(synonym);
        }
        if self.ignored_keys().contains(&name) {
            Lookup::Known
        } else {
            Lookup::Unknown(self.hint(name))
        }
    }

    fn hint(self, name: &str) -> Hint {
        // Search backward, because the last synonym takes precedence over the others.
        if let Some(synonym) =
            SYNONYMS.iter().rev().find(|synonym| self == Self::Broker && synonym.topic == name)
        {
            return Hint::ServerName(synonym.server);
        }
        // `log.roll.ms` is an exception to Kafka's naming scheme. All other server configuration
        // keys for segments start with `log.segment.`.
        if self == Self::Broker && name == "log.segment.ms" {
            return Hint::ServerName("log.roll.ms");
        }
        if let Some(synonym) =
            SYNONYMS.iter().find(|synonym| self == Self::Topic && synonym.server == name)
        {
            return Hint::TopicName(synonym.topic);
        }
        // Check the other components before looking for similar names, because the configuration
        // key may be spelled correctly but placed in the wrong table of the scenario file.
        if let Some(owner) =
            Self::ALL.into_iter().find(|owner| owner.names().any(|other| other == name))
        {
            return Hint::BelongsTo(owner);
        }
        nearest(name, self.names()).map_or(Hint::Nothing, Hint::Nearest)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::config::{Profile, Value};

    #[test]
    fn no_config_key_is_listed_twice() {
        for owner in Owner::ALL {
            let mut seen = BTreeSet::new();
            for name in owner.names() {
                assert!(
                    seen.insert(name),
                    "{name} is listed twice among the {} keys",
                    owner.as_str()
                );
            }
            assert!(
                owner.ignored_keys().is_sorted(),
                "the ignored {} keys are not sorted",
                owner.as_str()
            );
        }
    }

    #[test]
    fn defaults_are_valid_with_kafka_timing_and_fast_timing() {
        for profile in [Profile::Kafka, Profile::Fast] {
            BrokerConfig::of(profile).check().expect("the broker defaults are consistent");
            let mut producer = ProducerConfig::of(profile);
            producer.resolve_delivery_timeout(true).expect("the producer defaults are consistent");
            assert_eq!(producer, ProducerConfig::of(profile));
            let _ = (TopicConfig::of(profile), ConsumerConfig::of(profile));
        }
        for owner in Owner::ALL {
            for key in owner.keys() {
                for value in [key.kafka, key.fast] {
                    assert_eq!(owner.check_range(key.name, value), Ok(()), "{}", key.name);
                }
            }
        }
        let topics = TopicConfig::of(Profile::Fast);
        for key in TopicConfig::KEYS {
            assert_eq!(
                topics.get(key.name).as_deref(),
                Some(key.fast),
                "the value of {} round-trips",
                key.name
            );
        }
        let brokers = BrokerConfig::of(Profile::Kafka);
        for key in BrokerConfig::KEYS {
            assert_eq!(
                brokers.get(key.name).as_deref(),
                Some(key.kafka),
                "the value of {} round-trips",
                key.name
            );
        }
        assert_eq!(Profile::parse("fast"), Ok(Profile::Fast));
    }

    #[test]
    fn synonyms_map_to_topic_keys() {
        for synonym in SYNONYMS {
            assert!(
                matches!(Owner::Topic.lookup(synonym.topic), Lookup::Modelled(_)),
                "{}",
                synonym.topic
            );
            assert!(
                matches!(Owner::Broker.lookup(synonym.server), Lookup::TopicDefault(_)),
                "{}",
                synonym.server
            );
        }
        // Throttled replicas can be listed only per topic, so that key has no server default.
        let with_default = TopicConfig::KEYS
            .iter()
            .filter(|key| key.name != "follower.replication.throttled.replicas");
        for key in with_default {
            assert!(SYNONYMS.iter().any(|synonym| synonym.topic == key.name), "{}", key.name);
        }
    }

    #[test]
    fn unknown_key_gets_hint() {
        let hint = |owner: Owner, name| match owner.lookup(name) {
            Lookup::Unknown(hint) => hint,
            found => panic!("{name} is {found:?}"),
        };
        assert_eq!(hint(Owner::Producer, "ack"), Hint::Nearest("acks"));
        assert_eq!(hint(Owner::Broker, "segment.bytes"), Hint::ServerName("log.segment.bytes"));
        assert_eq!(hint(Owner::Broker, "log.segment.ms"), Hint::ServerName("log.roll.ms"));
        assert_eq!(hint(Owner::Broker, "segment.ms"), Hint::ServerName("log.roll.ms"));
        assert_eq!(hint(Owner::Topic, "message.max.bytes"), Hint::TopicName("max.message.bytes"));
        assert_eq!(hint(Owner::Topic, "acks"), Hint::BelongsTo(Owner::Producer));
        assert_eq!(hint(Owner::Topic, "quite.another.thing"), Hint::Nothing);
        assert_eq!(Owner::Topic.lookup("remote.storage.enable"), Lookup::Known);
    }

    /// This test deliberately duplicates the defaults in section 5 of KAFKA.md. For any key that
    /// the test does not list, the `fast` default must equal Kafka's default or one tenth of it.
    #[test]
    fn fast_timing_profile_has_expected_config_values() {
        let fast: &[(Owner, &str, &str)] = &[
            (Owner::Broker, "broker.heartbeat.interval.ms", "200"),
            (Owner::Broker, "broker.session.timeout.ms", "900"),
            (Owner::Broker, "replica.lag.time.max.ms", "3000"),
            (Owner::Broker, "replica.fetch.wait.max.ms", "50"),
            (Owner::Broker, "replica.fetch.backoff.ms", "100"),
            (Owner::Broker, "replica.socket.timeout.ms", "3000"),
            (Owner::Broker, "replica.high.watermark.checkpoint.interval.ms", "500"),
            (Owner::Broker, "controller.quorum.fetch.timeout.ms", "200"),
            (Owner::Broker, "controller.quorum.request.timeout.ms", "200"),
            (Owner::Broker, "controller.quorum.retry.backoff.ms", "2"),
            (Owner::Broker, "controller.quorum.append.linger.ms", "2"),
            (Owner::Broker, "controller.quorum.fetch.snapshot.max.bytes", "4096"),
            (Owner::Broker, "metadata.log.segment.bytes", "16384"),
            (Owner::Broker, "metadata.log.max.record.bytes.between.snapshots", "16384"),
            (Owner::Broker, "log.cleaner.backoff.ms", "1000"),
            (Owner::Broker, "offsets.topic.num.partitions", "4"),
            (Owner::Broker, "offsets.topic.segment.bytes", "16384"),
            (Owner::Broker, "transaction.state.log.num.partitions", "4"),
            (Owner::Broker, "transaction.state.log.segment.bytes", "16384"),
            (Owner::Broker, "share.coordinator.state.topic.num.partitions", "4"),
            (Owner::Broker, "share.coordinator.state.topic.segment.bytes", "16384"),
            (Owner::Topic, "segment.bytes", "4096"),
            (Owner::Topic, "retention.ms", "60000"),
            (Owner::Topic, "segment.ms", "60480000"),
            (Owner::Topic, "index.interval.bytes", "512"),
            (Owner::Producer, "delivery.timeout.ms", "12000"),
            (Owner::Producer, "request.timeout.ms", "3000"),
            (Owner::Producer, "retry.backoff.ms", "10"),
            (Owner::Producer, "retry.backoff.max.ms", "100"),
            (Owner::Producer, "max.block.ms", "6000"),
            (Owner::Producer, "metadata.max.age.ms", "30000"),
            (Owner::Consumer, "fetch.max.wait.ms", "50"),
            (Owner::Consumer, "request.timeout.ms", "3000"),
            (Owner::Consumer, "retry.backoff.ms", "10"),
            (Owner::Consumer, "retry.backoff.max.ms", "100"),
            (Owner::Consumer, "metadata.max.age.ms", "30000"),
        ];
        for owner in Owner::ALL {
            for key in owner.keys() {
                let listed = fast
                    .iter()
                    .find(|(key_owner, name, _)| *key_owner == owner && *name == key.name)
                    .map(|(_, _, value)| *value);
                let tenth = key.kafka.parse::<i64>().map(|value| (value / 10).to_string());
                let is_expected = match listed {
                    Some(value) => key.fast == value,
                    None => key.fast == key.kafka || tenth.as_deref() == Ok(key.fast),
                };
                assert!(
                    is_expected,
                    "{} of a {} has the unexpected fast default {}",
                    key.name,
                    owner.as_str(),
                    key.fast
                );
            }
        }
        let names: Vec<_> = fast
            .iter()
            .filter(|(owner, name, _)| !owner.keys().iter().any(|key| key.name == *name))
            .collect();
        assert!(names.is_empty(), "not modelled: {names:?}");
    }
}
