//! Tests that the simulated clients return the same records, errors and callbacks as `rdkafka` with
//! librdkafka.
//!
//! `cargo test` runs each test as a simulated service. `.ci/librdkafka` compiles the same files
//! with the real crate and runs each test against `tribunal serve`. A test writes what it observes
//! to a log, and the expected log is the one that the real library produces.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic fails the test")]

#[cfg(feature = "simulation")]
extern crate tribunal_rdkafka as rdkafka;

/// Declares a test. `with` adds text to the scenario, and the block is the body of an async
/// function.
macro_rules! case {
    (
        $(#[doc = $doc:literal])* $name:ident(
            $kafka:ident $(, with $more:expr)?
        ) $body:block => $expected:expr
    ) => {
        $(#[doc = $doc])*
        #[test]
        fn $name() {
            let log = crate::cluster::run(
                concat!("", $($more)?),
                |$kafka: crate::support::Kafka| async move { $body }
            );
            assert_eq!(log, $expected);
        }
    };
}

mod admin;
mod cluster;
mod config;
mod consumers;
mod errors;
mod groups;
mod producers;
mod support;
mod transactions;
