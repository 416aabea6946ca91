//! State machines and the parts below them, called directly: against recorded answers of Apache Kafka, golden scripts and laws.
//!
//! One program, because cargo links each on its own and runs them one after another.

mod assignors;
mod authorizer;
mod broker_keeping;
mod checks;
mod cleaning_vectors;
mod cluster;
mod golden;
mod kafka_config;
mod log_keeping;
mod partitioner;
mod properties;
mod simulator;
mod units;
mod vectors;
