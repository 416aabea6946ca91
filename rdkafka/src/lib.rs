//! A drop-in replacement for the [`rdkafka`](https://docs.rs/rdkafka/0.40) crate, for testing
//! services against a simulated cluster.
//!
//! With the `simulation` feature, the clients belong to the application that is running inside the
//! simulation (see [`tribunal::service`](fn@tribunal::service)). Without the feature, this crate
//! re-exports `rdkafka`. A test normally does not depend on this crate directly. Instead, it
//! replaces `rdkafka` for all of its dependencies with one of the packages in the `patch`
//! directory:
//!
//! ```toml
//! [patch.crates-io]
//! rdkafka = { path = "../../tribunal/rdkafka/patch/0.40" }
//! ```
//!
//! The simulated clients are a model of librdkafka, and do not contain the library itself. The
//! tests in `tests/conformance` run on both the model and the library. The book's page "The
//! simulated `rdkafka` crate" lists the known differences and the parts of the API that are
//! missing.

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
pub mod bindings;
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
pub mod message;
#[cfg(feature = "simulation")]
pub mod metadata;
#[cfg(feature = "simulation")]
pub mod producer;
#[cfg(feature = "simulation")]
pub mod statistics;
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
    statistics::Statistics,
    topic_partition_list::{Offset, TopicPartitionList},
    util::IntoOpaque,
};
