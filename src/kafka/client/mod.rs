//! The clients: producer, consumer and admin, each a process of its own.
//!
//! | to understand | read |
//! |---|---|
//! | a send, from the application to its acknowledgement | [`producer`], then `accumulator`, `batch`, `sender` |
//! | the transactions of a producer | `transaction`, then `sender/transaction` |
//! | how a partition is chosen for a record | [`partitioner`] |
//! | how a consumer finds and advances its position | [`consumer`], then `position`, `lookup`, `fetcher` |
//! | what an application does with the records it polls | [`application`] |
//! | how a consumer is a member of a group | `membership`, and the group files in [`consumer`] |
//! | how partitions are assigned to members | [`assignor`] |
//! | how clients find leaders | `metadata` |
//! | requests in flight, timeouts, retries | `connection`, `backoff` |
//! | the clients of a program of the user's | [`service`] |
//! | the commands of an admin | [`admin`], then `deletion`, `group_operation`, `answer` |
//!
//! Invariant: a client knows only what brokers have answered. If an answer is missing, the outcome of the request is unknown.
//!
//! Tests: situations in `tests/machines/golden/client`; laws in `tests/machines/properties/producer.rs`,
//! `tests/machines/properties/consumer.rs`; against Apache Kafka in `tests/machines/partitioner.rs`, `tests/runs/as_kafka.rs`.

mod accumulator;
pub mod admin;
mod answer;
pub mod application;
pub mod assignor;
mod backoff;
mod batch;
pub mod calls;
mod connection;
pub mod consumer;
mod deletion;
mod fetcher;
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
pub mod transaction;
mod transaction_operation;
