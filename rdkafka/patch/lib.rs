//! The simulated clients of `tribunal-rdkafka` under the name `rdkafka`, for use in
//! `[patch.crates-io]`.
//!
//! Cargo applies a patch only if its name and version match the dependency, so each supported
//! release of `rdkafka` has a separate package. All of the packages consist of this file.

pub use tribunal_rdkafka::*;
