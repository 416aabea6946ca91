//! An implementation of Kafka's brokers, controllers and clients as synchronous state machines.
//! Each state machine interacts with the outside world only through a
//! [`Context`](tribunal_model::context::Context).
//!
//! Kafka stores records in topics, and each topic is split into partitions. A partition is an
//! append-only log that is replicated on several brokers. One replica is the leader, which appends
//! the records that producers send. The other replicas are followers, which fetch those records
//! from the leader. A record is committed once all in-sync replicas (the ISR) have it, and
//! consumers read only committed records.
//!
//! The controllers manage the cluster metadata, which they replicate in a log with the Raft
//! protocol (KRaft). The active controller tracks which brokers are alive and elects a new leader
//! when a partition's leader fails. Brokers learn about these decisions by fetching the metadata
//! log. Brokers also host the coordinators, which manage consumer groups, committed offsets and
//! transactions.
//!
//! | module | content |
//! |---|---|
//! | [`log`] | segments, indexes, recovery, retention and compaction of one replica |
//! | [`replica`] | replication of one partition |
//! | [`raft`] | the metadata quorum |
//! | [`controller`] | broker registration, leader election and ISR changes |
//! | [`coordinator`] | consumer groups, committed offsets and transactions |
//! | [`broker`] | a broker's request handlers, lifecycle and replica fetchers |
//! | [`node`] | one server process |
//! | [`client`] | the producer, the consumer and the admin client |
//!
//! Applications import these modules from the `tribunal` crate.
//!
//! The documentation of each module lists its tests, with paths relative to the repository root.
//! `tests/README.md` gives an overview of all tests.

pub mod broker;
pub mod client;
pub mod controller;
pub mod coordinator;

mod handler;
#[doc(hidden)]
pub mod internal;
pub mod log;
pub mod node;
pub mod raft;
pub mod replica;
mod waits;

/// The source files for the `tribunal learn` exercises, keyed by their path in this crate. These
/// files contain the functions that students implement.
pub const SOURCES: &[(&str, &str)] = &[
    ("client/assignor/mod.rs", include_str!("client/assignor/mod.rs")),
    ("client/assignor/round_robin.rs", include_str!("client/assignor/round_robin.rs")),
    ("log/cleaner/run.rs", include_str!("log/cleaner/run.rs")),
    ("log/epochs.rs", include_str!("log/epochs.rs")),
    ("replica/leader.rs", include_str!("replica/leader.rs")),
];
