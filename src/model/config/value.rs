//! Configuration value types and their text representations.

use std::sync::Arc;

use crate::event::Acks;
use crate::time::Duration;

/// A configuration value that can be converted to and from Kafka's text representation.
#[doc(hidden)]
pub trait Value: Sized {
    /// Parses a value. On failure, the error describes the valid values.
    fn parse(text: &str) -> Result<Self, String>;
    /// Formats the value so that [`Value::parse`] can read it back.
    fn text(&self) -> String;
}

impl Value for u32 {
    fn parse(text: &str) -> Result<Self, String> {
        text.parse().map_err(|_| "expected a non-negative integer".to_owned())
    }
    fn text(&self) -> String {
        self.to_string()
    }
}

impl Value for u64 {
    fn parse(text: &str) -> Result<Self, String> {
        text.parse().map_err(|_| "expected a non-negative integer".to_owned())
    }
    fn text(&self) -> String {
        self.to_string()
    }
}

/// Kafka's durations are whole milliseconds. Both -1 and `Long.MAX_VALUE` mean "never".
impl Value for Duration {
    fn parse(text: &str) -> Result<Self, String> {
        match text.parse::<i64>() {
            // Kafka writes "never" as -1 for retention and as `Long.MAX_VALUE` for intervals.
            Ok(-1 | i64::MAX) => Ok(Self::MAX),
            Ok(ms) => u64::try_from(ms)
                .map(Self::from_millis)
                .map_err(|_| "expected a duration in milliseconds, or -1 for no limit".to_owned()),
            Err(_) => Err("expected a whole number of milliseconds".to_owned()),
        }
    }
    fn text(&self) -> String {
        if *self == Self::MAX {
            i64::MAX.to_string()
        } else {
            (self.0 / Self::from_millis(1).0).to_string()
        }
    }
}

impl Value for bool {
    fn parse(text: &str) -> Result<Self, String> {
        match text {
            "true" => Ok(true),
            "false" => Ok(false),
            _ => Err("expected `true` or `false`".to_owned()),
        }
    }
    fn text(&self) -> String {
        self.to_string()
    }
}

/// An empty string represents Kafka's `null`.
impl Value for String {
    fn parse(text: &str) -> Result<Self, String> {
        Ok(text.to_owned())
    }
    fn text(&self) -> String {
        self.clone()
    }
}

/// The value of `broker.rack` or `client.rack`.
pub type Rack = Arc<String>;

/// An empty string represents Kafka's `null` and parses as `None`.
impl Value for Option<Rack> {
    fn parse(text: &str) -> Result<Self, String> {
        Ok((!text.is_empty()).then(|| Arc::new(text.to_owned())))
    }
    fn text(&self) -> String {
        self.as_deref().cloned().unwrap_or_default()
    }
}

/// The policy that a leader uses to select a consumer's preferred read replica (KIP-392).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaSelector {
    /// Always selects the leader.
    Leader,
    /// Selects a follower in the consumer's rack.
    RackAware,
}

/// Accepts Kafka's selector class names, with or without the package.
impl Value for ReplicaSelector {
    fn parse(text: &str) -> Result<Self, String> {
        match text.strip_prefix("org.apache.kafka.common.replica.").unwrap_or(text) {
            // Kafka's default is `null`, which means that the leader serves every consumer
            // (KIP-392).
            "LeaderSelector" | "" => Ok(Self::Leader),
            "RackAwareReplicaSelector" => Ok(Self::RackAware),
            _ => Err("expected `LeaderSelector` or `RackAwareReplicaSelector`".to_owned()),
        }
    }
    fn text(&self) -> String {
        match self {
            Self::Leader => "LeaderSelector",
            Self::RackAware => "RackAwareReplicaSelector",
        }
        .to_owned()
    }
}

/// The number of directories in `log.dirs`. The simulator ignores their names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogDirs(pub u8);

impl Value for LogDirs {
    fn parse(text: &str) -> Result<Self, String> {
        let mut names: Vec<&str> = text.split(',').map(str::trim).collect();
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        if names.len() < count || names.contains(&"") {
            return Err("expected a comma-separated list of distinct directories".to_owned());
        }
        u8::try_from(count).map(Self).map_err(|_| "expected at most 255 directories".to_owned())
    }
    fn text(&self) -> String {
        match self.0 {
            1 => "/tmp/kafka-logs".to_owned(),
            count => (0..count).map(|number| format!("/d{number}")).collect::<Vec<_>>().join(","),
        }
    }
}

impl Value for Acks {
    fn parse(text: &str) -> Result<Self, String> {
        match text {
            "0" => Ok(Self::None),
            "1" => Ok(Self::Leader),
            "all" | "-1" => Ok(Self::All),
            _ => Err("expected `0`, `1` or `all`".to_owned()),
        }
    }
    fn text(&self) -> String {
        match self {
            Self::None => "0",
            Self::Leader => "1",
            Self::All => "all",
        }
        .to_owned()
    }
}

macro_rules! string_enum {
    ($(#[doc = $doc:literal])+ $name:ident { $($(#[doc = $word_doc:literal])+ $word:literal $variant:ident),* $(,)? }) => {
        $(#[doc = $doc])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $name { $($(#[doc = $word_doc])+ $variant),* }

        impl $name {
            /// The names of all values, in declaration order.
            pub const WORDS: &'static [&'static str] = &[$($word),*];

            /// Returns the name of this value.
            #[must_use]
            pub fn word(self) -> &'static str {
                self.as_word()
            }

            pub(crate) const fn as_word(self) -> &'static str {
                match self { $(Self::$variant => $word),* }
            }
        }

        impl $crate::config::Value for $name {
            fn parse(text: &str) -> Result<Self, String> {
                match text {
                    $($word => Ok(Self::$variant),)*
                    _ => Err(format!("expected one of {}", [$(concat!("`", $word, "`")),*].join(", "))),
                }
            }
            fn text(&self) -> String {
                self.as_word().to_owned()
            }
        }
    };
}

pub(super) use string_enum;

string_enum! {
    /// The source of a record's timestamp (KIP-32).
    TimestampType {
        /// The producer sets the timestamp.
        "CreateTime" CreateTime,
        /// The leader sets the timestamp when it appends the record.
        "LogAppendTime" LogAppendTime,
    }
}

string_enum! {
    /// The strategy that a producer uses to select a partition for a record that does not specify
    /// one.
    Partitioner {
        /// Uses the murmur2 hash of the key. Records without a key stick to one partition until a
        /// batch is full (KIP-480, KIP-794).
        "default" Default,
        /// Cycles through all partitions and ignores the key.
        "round-robin" RoundRobin,
        /// Uses the CRC32 of the key, and sends records with a null or empty key to a random
        /// partition. This is librdkafka's default.
        "consistent_random" ConsistentRandom,
        /// Uses the CRC32 of the key, even if the key is null (librdkafka).
        "consistent" Consistent,
        /// The name that librdkafka uses for the `default` partitioner.
        "murmur2_random" Murmur2Random,
        /// Uses the murmur2 hash of the key, even if the key is null (librdkafka).
        "murmur2" Murmur2,
        /// Uses the FNV-1a hash of the key, and sends records without a key to a random partition
        /// (librdkafka, Sarama).
        "fnv1a_random" Fnv1aRandom,
        /// Uses the FNV-1a hash of the key, even if the key is null (librdkafka).
        "fnv1a" Fnv1a,
        /// Selects a random partition and ignores the key (librdkafka).
        "random" Random,
    }
}
