//! A drop-in replacement for the [`rdkafka`](https://docs.rs/rdkafka/0.40) crate, for testing services against a simulated cluster.
//!
//! With the `simulation` feature, the clients belong to the application that is running inside the simulation (see
//! [`tribunal::service`](fn@tribunal::service)). Without the feature, this crate re-exports `rdkafka`. To use the crate, change one
//! dependency in `Cargo.toml` and enable the feature for tests:
//!
//! ```toml
//! [dependencies]
//! rdkafka = { package = "tribunal-rdkafka", version = "0.1" }
//!
//! [dev-dependencies]
//! rdkafka = { package = "tribunal-rdkafka", version = "0.1", features = ["simulation"] }
//! tribunal = { version = "0.1", features = ["service"] }
//! ```
//!
//! The defaults, configuration keys, error codes and partitioner match librdkafka. The simulation does not support `mocking`,
//! statistics, SASL, custom partitioners, `split_partition_queue`, or functions that expose librdkafka pointers.

#![allow(
    clippy::disallowed_types,
    clippy::needless_pass_by_value,
    clippy::result_large_err,
    reason = "the signatures must match rdkafka"
)]

#[cfg(all(feature = "librdkafka", not(feature = "simulation")))]
pub use rdkafka::*;

#[cfg(feature = "simulation")]
pub mod admin;
#[cfg(feature = "simulation")]
pub mod client;
#[cfg(feature = "simulation")]
pub mod config;
#[cfg(feature = "simulation")]
pub mod consumer;
#[cfg(feature = "simulation")]
pub mod error;
#[cfg(feature = "simulation")]
pub mod groups;
#[cfg(feature = "simulation")]
mod keys;
#[cfg(feature = "simulation")]
pub mod message;
#[cfg(feature = "simulation")]
pub mod metadata;
#[cfg(feature = "simulation")]
pub mod producer;
#[cfg(feature = "simulation")]
pub mod topic_partition_list;
#[cfg(feature = "simulation")]
pub mod types;
#[cfg(feature = "simulation")]
pub mod util;

#[cfg(feature = "simulation")]
pub use crate::{
    client::ClientContext,
    config::ClientConfig,
    message::{Message, Timestamp},
    topic_partition_list::{Offset, TopicPartitionList},
    util::IntoOpaque,
};
