//! Tests the state machines and their components directly, using recorded Apache Kafka responses,
//! golden scripts and property tests.
//!
//! All of these tests share one binary, because cargo links each test binary separately and runs
//! the binaries sequentially.

mod assignors;
mod authorizer;
mod broker_cleanup;
mod checks;
mod cleaning_vectors;
mod cluster;
mod golden;
mod kafka_config;
mod log_cleanup;
mod partitioner;
mod properties;
mod simulator;
mod units;
mod vectors;
mod whole_runs;
