//! The transaction coordinator: the state of each transactional id, and the markers that end its transactions.
//!
//! ```text
//! Empty ──► Ongoing ──► PrepareCommit ──► CompleteCommit ──► Ongoing …
//!              └──────► PrepareAbort  ──► CompleteAbort  ──► Ongoing …
//!           partitions   the decision      every partition
//!           are added    is committed      has its marker
//! ```
//!
//! | to understand | read |
//! |---|---|
//! | which request leads to which state | [`state`] |
//! | how a change is written, and when its request is answered | `writes` |
//! | each request | `requests` |
//! | how a decision reaches the partitions | `markers` |
//! | time-outs, and ids that are not used any more | `timers` |
//! | what is stored | [`records`] |
//!
//! Invariant: the decision is made by its record in `__transaction_state`. From then on it is carried out, by this coordinator or the
//! next one, and never changed.
//!
//! Source: KIP-98, KIP-360, KIP-890; Kafka's `TransactionCoordinator`, `TransactionStateManager`, `TransactionMarkerChannelManager`.
//!
//! Called by: `broker/transactions`. Not modelled: two-phase commit of other systems (KIP-939).
//!
//! Tests: states in `tests/machines/units/coordinator_transaction_state.rs`; situations that were recorded on Apache Kafka in
//! `tests/runs/transactions_as_kafka.rs`. Its laws are the checks, under `scenarios/chaos/transactions.toml`.

mod markers;
pub mod records;
mod requests;
pub mod state;
mod timers;
mod writes;

use tribunal_model::sorted::SortedMap;

use tribunal_model::event::TransactionalId;
use tribunal_model::ids::{LeaderEpoch, TopicPartition};
use tribunal_model::protocol::TransactionMarker;

use super::runtime::Runtime;
use markers::AwaitedMarkers;
use writes::TransactionShard;

/// The transactions that one broker coordinates.
#[derive(Clone, Debug, Default)]
pub struct TransactionCoordinator {
    /// The partitions of `__transaction_state` that this broker leads.
    runtime: Runtime<TransactionShard>,
    /// The transactions whose end is decided, until every partition has its marker.
    awaited: SortedMap<TransactionalId, AwaitedMarkers>,
}

/// The marker of a transaction for the partitions that one broker leads.
#[derive(Clone, Debug)]
pub struct MarkerToSend {
    pub id: TransactionalId,
    /// The partition of `__transaction_state` that stores the transaction.
    pub shard: TopicPartition,
    /// The leader epoch in which this broker coordinates the transaction.
    pub epoch: LeaderEpoch,
    pub marker: TransactionMarker,
}
