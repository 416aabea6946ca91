//! The group coordinator: the members of consumer groups, their partitions, and their committed offsets.
//!
//! | to understand | read |
//! |---|---|
//! | what it has access to | [`context`] |
//! | how any coordinator loads, writes and hands over a partition | [`runtime`] |
//! | when a request about a group is answered | `writes` |
//! | each request | `requests`, `commits`, `admin` |
//! | the classic protocol | [`group::classic`] |
//! | the consumer protocol (KIP-848) | [`group::consumer`], [`assignor`] |
//! | offsets that are committed with a transaction | `transactional` |
//! | how a group changes its protocol | `handover`, [`group::consumer`] |
//! | what is stored, and loaded after a fail-over | [`records`], `shard` |
//! | timeouts and the expiry of offsets | `timers`, [`offsets`] |
//!
//! Invariant: a group is stored in one partition of `__consumer_offsets`, and coordinated by the leader of that partition.
//!
//! Called by: `broker/groups`. Source: KIP-848; Kafka's `GroupCoordinatorService`.
//!
//! Transactions have a coordinator of their own: [`transaction`].
//!
//! Not modelled: share groups, streams groups, quotas.
//!
//! Tests: situations in `tests/machines/golden/groups`, `tests/machines/golden/consumer_group`; laws in
//! `tests/machines/properties/groups.rs`.

mod admin;
pub mod assignor;
mod commits;
pub mod context;
pub mod group;
mod handover;
pub mod offsets;
pub mod producer_ids;
pub mod records;
mod requests;
pub mod runtime;
mod shard;
mod timers;
pub mod topics;
pub mod transaction;
mod transactional;
mod writes;

use runtime::Runtime;
use shard::CoordinatorShard;

/// The groups that one broker coordinates.
#[derive(Clone, Debug, Default)]
pub struct GroupCoordinator {
    /// The partitions of `__consumer_offsets` that this broker leads.
    runtime: Runtime<CoordinatorShard>,
    /// Part of the member ids that this coordinator gives out.
    next_member: u32,
}
