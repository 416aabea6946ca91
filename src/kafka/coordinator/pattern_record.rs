//! The record of `__consumer_offsets` that stores the topics of a pattern subscription.
//!
//! Source: Kafka's `ConsumerGroupRegularExpressionValue`.

use bytes::Bytes;

use super::records::{decode_value, encode_value};
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::record_fields;
use tribunal_model::internal::PatternKey;
use tribunal_model::time::Timestamp;

/// A group's pattern and its topics. A value of `None` is a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatternRecord {
    pub key: PatternKey,
    pub value: Option<ResolvedPattern>,
}

/// The result of matching a pattern against the names of the topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedPattern {
    /// The matching names, in sorted order.
    pub topics: Vec<String>,
    pub resolved_at: Timestamp,
}

record_fields!(ResolvedPattern { topics, resolved_at });

impl PatternRecord {
    pub(super) fn encode(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        (self.key.encode(), encode_value(self.value.as_ref()))
    }

    /// Decodes a record, or returns `None` if the key belongs to another type of record. Returns a
    /// [`StorageError`] if the value is invalid.
    pub fn decode(key: &[u8], value: Option<&Bytes>) -> Result<Option<Self>, StorageError> {
        let Some(key) = PatternKey::decode(key) else { return Ok(None) };
        Ok(Some(Self { key, value: decode_value(value)? }))
    }
}
