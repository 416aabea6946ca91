//! Transaction coordinator events, which track the state of each transaction.
//!
//! A transaction's first record and its marker in each partition are reported as log events
//! instead.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use super::ApiKey;
use super::Names;
use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::text::{NamedDisplay, api_phrase, counted};
use crate::error::ErrorCode;
use crate::ids::{LeaderEpoch, ProducerIdentity, TopicPartition};
use crate::time::{Duration, Timestamp};

/// The ID that identifies a transactional producer across restarts (`transactional.id`).
pub type TransactionalId = Arc<String>;

/// The internal topic in which transaction coordinators store their records.
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";

facts! {
    /// The transaction coordinator's decisions about transactions.
    "transaction" TransactionFact |event, ctx| {
        /// A broker loaded the transactions in a `__transaction_state` partition and became their
        /// coordinator.
        [900] TransactionsLoaded { partition: TopicPartition, epoch: LeaderEpoch, transactions: u32 }
            Change "becomes the transaction coordinator for {partition} ({transactions})"
            (transactions = counted(*transactions, "transactional ID"))
        /// A broker lost the leadership of a `__transaction_state` partition and unloaded the
        /// transactions stored in that partition.
        [901] TransactionsUnloaded { partition: TopicPartition }
            Change "is no longer the transaction coordinator for {partition}"
        /// A change to a transaction's state was committed to the transaction log.
        [902] TransactionChanged { id: TransactionalId, now: Arc<TransactionFacts> }
            Change "moves transaction {id} to {now}"
            protocol_step(true)
        /// A coordinator aborted a transaction that had been open for longer than
        /// `transaction.timeout.ms`.
        [903] TransactionTimedOut { id: TransactionalId, producer: ProducerIdentity }
            Refused "aborts transaction {id}, which exceeded transaction.timeout.ms"
        /// A transaction coordinator rejected a producer's request.
        [904] TransactionRefused { id: TransactionalId, api: ApiKey, code: ErrorCode }
            Refused "rejects {request} for {id}: {code}" (request = api_phrase(*api, "request"))
            key_event(!code.is_retriable())
        /// A coordinator removed a transactional ID that had been unused for
        /// `transactional.id.expiration.ms`.
        [905] TransactionalIdExpired { id: TransactionalId }
            Cut "expires transactional ID {id}"
        /// A coordinator loaded a transaction's latest state from the transaction log. A previous
        /// coordinator may have written that state without learning that the write was committed.
        [906] TransactionLoaded { id: TransactionalId, now: Arc<TransactionFacts> }
            Change "loads transaction {id} in state {now}"
    }
}

/// The state of a transaction, named as in Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionState {
    /// The producer has a producer ID but no open transaction.
    Empty,
    /// Partitions have been added to the transaction, and its outcome is not yet decided.
    Ongoing,
    /// The transaction will be committed, and the commit markers are being written.
    PrepareCommit,
    /// The transaction will be aborted, and the abort markers are being written.
    PrepareAbort,
    /// The transaction is committed in every partition.
    CompleteCommit,
    /// The transaction is aborted in every partition.
    CompleteAbort,
}

tagged_enum!(TransactionState {
    0 Empty "Empty",
    1 Ongoing "Ongoing",
    2 PrepareCommit "PrepareCommit",
    3 PrepareAbort "PrepareAbort",
    4 CompleteCommit "CompleteCommit",
    5 CompleteAbort "CompleteAbort",
});

impl TransactionState {
    /// Returns `Some(true)` for a commit, `Some(false)` for an abort, and `None` if the outcome is
    /// not yet decided.
    #[must_use]
    pub fn is_commit(self) -> Option<bool> {
        match self {
            Self::Empty | Self::Ongoing => None,
            Self::PrepareCommit | Self::CompleteCommit => Some(true),
            Self::PrepareAbort | Self::CompleteAbort => Some(false),
        }
    }

    /// Returns whether the outcome is decided but some markers have not been written yet.
    #[must_use]
    pub fn is_prepared(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }
}

/// The state of a transaction after a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionFacts {
    pub producer: ProducerIdentity,
    pub state: TransactionState,
    /// The partitions in the transaction, in sorted order.
    pub partitions: Vec<TopicPartition>,
    /// The transaction timeout. The coordinator aborts the transaction once this much time has
    /// passed since `started`.
    pub timeout: Duration,
    /// The time at which the first partition was added, according to the coordinator's clock.
    pub started: Option<Timestamp>,
}

record_fields!(TransactionFacts { producer, state, partitions, timeout, started });

/// Formats the transaction as `Ongoing with orders-0, orders-1 (producer 7, epoch 3)`.
impl NamedDisplay for TransactionFacts {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(self.state.text())?;
        if !self.partitions.is_empty() {
            f.write_str(" with ")?;
            NamedDisplay::fmt(&self.partitions, names, f)?;
        }
        write!(f, " (producer {}, epoch {})", self.producer.id, self.producer.epoch)
    }
}
