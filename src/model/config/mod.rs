//! Kafka's configuration keys, value types and defaults, and the two profiles of defaults.
//!
//! A key is *modeled* if it is a field of one of the structs in this module. A key is *known* if
//! Kafka defines it but it has no effect in the simulator (see [`known`]). Any other key is unknown
//! and produces an error that suggests the closest valid key.
//!
//! To model a server key, add an entry to `broker.rs`. Vary the key in
//! `scenarios/chaos/configurations.toml`, or list it in the test's `NOT_VARIED`. A timeout or a
//! setting of a background task also needs an obligation or a reason in
//! `src/checks/check/obligations/table.rs`. Then regenerate the book's tables.
//!
//! Invariant: each key's name, field, description and defaults for both profiles are declared
//! together in a single list entry.

mod broker;
mod constraints;
mod consumer;
mod declare;
mod definition;
mod group;
#[doc(hidden)]
pub mod known;
#[doc(hidden)]
pub mod librdkafka;
mod lookup;
mod nearest;
mod policy;
mod producer;
mod profile;
mod range;
mod release;
mod share;
mod spelling;
mod topic;
pub(crate) mod validation;
mod value;
mod variants;

pub use broker::BrokerConfig;
pub use consumer::ConsumerConfig;
pub use declare::{ConfigError, KafkaKey, Key};
pub use group::GroupTimings;
pub use lookup::{Hint, Lookup, Owner, SYNONYMS, Synonym};
pub use nearest::nearest;
pub use policy::{
    AutoOffsetReset, CleanupPolicy, GroupProtocol, IsolationLevel, Limit, MigrationPolicy, Names,
    Ratio, Strategies, Strategy, ThrottledReplicas, iso_duration,
};
pub use producer::ProducerConfig;
pub use profile::Profile;
pub use release::Release;
pub use share::{AcknowledgmentMode, AcquireMode, ShareGroupConfig};
pub use topic::TopicConfig;
pub use value::{LogDirs, Partitioner, Rack, ReplicaSelector, TimestampType, Value};
pub use variants::{
    BatchSplit, EpochFencing, HwIsr, IsrEligibility, IsrJoinRule, IsrShrinkEpoch, OffsetExpiry,
    ReassignmentEnd, StickyPartitioner, Switch, TombstoneClock, TransactionRules, Truncation,
    Variant, Variants,
};
