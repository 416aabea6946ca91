//! The two protocols that a group coordinator uses to divide partitions among the members of a
//! consumer group.
//!
//! In the [`classic`] protocol, all members rejoin during a rebalance and one member, the group
//! leader, computes the assignment. In the [`consumer`] protocol (KIP-848), the coordinator
//! computes the assignment and reconciles each member incrementally through heartbeats. The two
//! implementations decide how to handle a request but perform no I/O. The caller writes the
//! resulting records and sends the responses.
//!
//! Tests: golden scripts in `tests/machines/golden/groups` and
//! `tests/machines/golden/consumer_group`; property tests in `tests/machines/properties/groups.rs`
//! and `tests/machines/properties/consumer_group.rs`.

pub mod classic;
pub mod consumer;
pub mod share;
