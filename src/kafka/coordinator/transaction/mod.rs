//! The transaction coordinator, which tracks the state of each transactional ID and commits or
//! aborts its transactions.
//!
//! Each transactional ID hashes to one partition of `__transaction_state`, and the leader of that
//! partition is its coordinator. InitProducerId gives a producer its ID and epoch and fences
//! earlier instances of the producer. While a transaction is ongoing, the coordinator tracks the
//! partitions that the producer writes to.
//!
//! A transaction ends with a two-phase commit. The coordinator first writes a PrepareCommit or
//! PrepareAbort record to its log. Once that record is replicated, the coordinator sends a marker
//! to every partition in the transaction and then writes a CompleteCommit or CompleteAbort record.
//!
//! ```text
//! Empty ──► Ongoing ──► PrepareCommit ──► CompleteCommit ──► Ongoing …
//!              └──────► PrepareAbort  ──► CompleteAbort  ──► Ongoing …
//!           partitions   the decision      every partition
//!           are added    is committed      has its marker
//! ```
//!
//! Invariant: the outcome of a transaction is final once its prepare record is committed in
//! `__transaction_state`. If the coordinator fails after that point, the next coordinator completes
//! the transaction with the same outcome.
//!
//! Source: Kafka's `TransactionCoordinator`, `TransactionStateManager` and
//! `TransactionMarkerChannelManager`; KIP-98, KIP-360, KIP-890.
//!
//! This module does not model participation in an external two-phase commit (KIP-939).
//!
//! | Topic | File |
//! |---|---|
//! | State transitions | [`state`] |
//! | Writing a state change and responding after it commits | `writes` |
//! | Request handlers | `requests` |
//! | Sending markers to the partitions | `markers` |
//! | Transaction timeouts and transactional ID expiry | `timers` |
//! | Stored records | [`records`] |
//!
//! Tests: state transitions in `tests/machines/units/coordinator_transaction_state.rs`; behavior
//! recorded from Apache Kafka in `tests/runs/parity/transaction_parity.rs`. The simulator also
//! checks the invariants when `scenarios/chaos/transactions.toml` runs.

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
use markers::PendingMarkers;
use writes::TransactionShard;

/// The transaction coordinator of one broker.
#[derive(Clone, Debug, Default)]
pub struct TransactionCoordinator {
    /// The partitions of `__transaction_state` that this broker leads.
    runtime: Runtime<TransactionShard>,
    /// The prepared transactions that are still waiting for markers.
    pending_markers: SortedMap<TransactionalId, PendingMarkers>,
}

/// A transaction marker to send to one broker, covering the partitions that the broker leads.
#[derive(Clone, Debug)]
pub struct MarkerToSend {
    pub id: TransactionalId,
    /// The partition of `__transaction_state` that stores the transaction.
    pub shard: TopicPartition,
    /// The leader epoch in which this broker coordinates the transaction.
    pub epoch: LeaderEpoch,
    pub marker: TransactionMarker,
}
