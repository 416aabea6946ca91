//! Kafka: everything that would run on its machines, as synchronous state machines that see only a
//! [`Context`](tribunal_model::context::Context).
//!
//! | modules | content |
//! |---|---|
//! | [`log`] | segments, indexes, recovery, retention and compaction of one replica |
//! | [`replica`] · [`raft`] | the replicas of one partition · the metadata quorum |
//! | [`controller`] · [`coordinator`] | registrations, leaders, ISRs · groups, their offsets, transactions |
//! | [`broker`] · [`node`] | the requests of a broker, its life cycle and its fetchers · one server process |
//! | [`client`] | producer, consumer, admin client |
//!
//! Programs import these modules from the crate `tribunal`.
//!
//! The head of each folder says where it is tested, by paths from the root of the repository. `tests/README.md` is the map of all
//! tests.

pub mod broker;
pub mod client;
pub mod controller;
pub mod coordinator;

mod handler;
pub mod log;
pub mod node;
pub mod raft;
pub mod replica;

/// The source of the functions that a student of `tribunal learn` writes, by its path in this crate.
pub const SOURCES: &[(&str, &str)] = &[
    ("client/assignor/mod.rs", include_str!("client/assignor/mod.rs")),
    ("client/assignor/round_robin.rs", include_str!("client/assignor/round_robin.rs")),
    ("log/cleaner/run.rs", include_str!("log/cleaner/run.rs")),
    ("log/epochs.rs", include_str!("log/epochs.rs")),
    ("replica/leader.rs", include_str!("replica/leader.rs")),
];
