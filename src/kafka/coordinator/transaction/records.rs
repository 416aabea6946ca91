//! The records of `__transaction_state`, each of which holds the state of one transactional ID. The
//! topic is compacted, and a record without a value deletes the ID.
//!
//! Invariant: [`decode`] is the inverse of [`encode`]. Decoding returns a [`StorageError`] for any
//! other input and never panics.
//!
//! Kafka differs: Kafka's coordinator encodes the record value as a generated protocol message.
//!
//! Source: Kafka's `TransactionLog`.

use bytes::Bytes;

use super::state::Transaction;
use tribunal_model::error::StorageError;
use tribunal_model::event::TransactionalId;
use tribunal_model::event::canonical::{Field, record_fields};
use tribunal_model::event::keys::{transaction_key, transactional_id_of};

record_fields!(Transaction {
    facts,
    previous_epoch,
    previous_id,
    next_id,
    updated,
    has_newer_markers
});

/// Encodes a transaction's state as key bytes and value bytes. A `state` of `None` produces a
/// tombstone.
#[must_use]
pub fn encode(id: &TransactionalId, state: Option<&Transaction>) -> (Vec<u8>, Option<Vec<u8>>) {
    let value = state.map(|state| {
        let mut value = Vec::new();
        state.put(&mut value);
        value
    });
    (transaction_key(id), value)
}

/// Decodes a transactional ID and its state. Returns [`StorageError::Truncated`] or
/// [`StorageError::Corrupt`] if the bytes are invalid.
pub fn decode(
    key: &[u8],
    value: Option<&Bytes>,
) -> Result<(TransactionalId, Option<Transaction>), StorageError> {
    let id = transactional_id_of(key)?;
    let Some(mut value) = value.map(|value| &**value) else { return Ok((id, None)) };
    let state = Transaction::take(&mut value)?;
    if value.is_empty() {
        Ok((id, Some(state)))
    } else {
        Err(StorageError::Corrupt {
            what: "transaction record",
            why: "unexpected bytes follow the last field".to_owned(),
        })
    }
}
