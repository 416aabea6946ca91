//! The simulated Kafka clients: the producer, the consumer and the admin client. Each client that a
//! scenario declares runs as a separate process.
//!
//! A client starts by requesting metadata from a bootstrap broker to discover the partition
//! leaders. A producer batches records by partition, sends the batches to the leaders, and retries
//! until they are acknowledged or expire. A consumer fetches records from its position in each
//! assigned partition. In a consumer group, the consumer also receives its assignment from the
//! group coordinator and commits its offsets there. When a request fails because a leader or
//! coordinator has moved, the client looks up the new broker and retries after a backoff.
//!
//! Invariant: a client learns about the cluster only through broker responses. If a response is
//! lost, the client cannot know whether its request took effect.
//!
//! | Topic | File |
//! |---|---|
//! | The path of a record from `send` to its acknowledgment | [`producer`], then `accumulator`, `batch`, `sender` |
//! | Producer transactions | `transaction`, then `sender/transaction` |
//! | Choosing the partition for a record | [`partitioner`] |
//! | Consumer positions and fetching | [`consumer`], then `position`, `lookup`, `fetcher` |
//! | Processing polled records | [`application`] |
//! | Consumer group membership | `membership` and the group files in [`consumer`] |
//! | Assigning partitions to group members | [`assignor`] |
//! | The share consumer and its application | [`share`] |
//! | Leader discovery | `metadata` |
//! | In-flight requests, timeouts and retries | `connection`, `backoff` |
//! | Clients used by a user program | [`service`] |
//! | Admin commands | [`admin`], then `deletion`, `group_operation`, `admin_output` |
//!
//! Tests: golden scripts in `tests/machines/golden/client`; property tests in
//! `tests/machines/properties/producer.rs` and `tests/machines/properties/consumer.rs`; comparisons
//! with Apache Kafka in `tests/machines/partitioner.rs` and `tests/runs/parity/kafka_parity.rs`.

mod accumulator;
pub mod admin;
mod admin_output;
pub mod application;
pub mod assignor;
mod backoff;
mod batch;
pub mod calls;
mod connection;
pub mod consumer;
mod deletion;
pub(crate) mod fetcher;
mod group_operation;
mod lookup;
mod membership;
mod metadata;
pub mod partitioner;
mod position;
pub mod producer;
mod queue_id;
mod sender;
mod sequences;
pub mod service;
mod setup;
pub mod share;
mod timers;
pub mod transaction;
mod transaction_operation;
