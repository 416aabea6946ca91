//! Tests the behavior and the known bugs of individual Kafka releases.

mod known_kafka_bugs;
mod mixed;
mod older;
mod older_transactions;
