//! Compares the simulator with behavior that was measured on Apache Kafka.

mod adaptive_partitioning;
mod clock_jumps;
mod kafka_parity;
mod network_parity;
mod server_behavior;
mod setting_validity;
mod transaction_parity;
