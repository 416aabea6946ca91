//! The record representation that the checks use to compare logs.
//!
//! Invariant: two entries are equal if they hold the same record and are preceded by the same log.

use std::num::NonZeroU64;

use tribunal_model::event::{BatchFacts, RecordFacts};
use tribunal_model::ids::{Digest, LeaderEpoch, Offset};
use tribunal_model::record::digest;

/// The attributes of a record that the checks need in order to compare logs.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct ComparedRecord {
    /// The epoch of the leader that wrote the record.
    pub(in crate::check) epoch: LeaderEpoch,
    /// The digest of the record's key and value.
    pub(in crate::check) digest: Digest,
    /// The digest of the whole log up to and including this record.
    pub(in crate::check) log_digest: u64,
    /// The digest of the record's key, or `None` if the record has no key.
    pub(in crate::check) key: Option<NonZeroU64>,
    /// Whether the record has no value.
    pub(in crate::check) is_tombstone: bool,
    /// Whether this is the first record in its batch.
    pub(in crate::check) begins_batch: bool,
}

/// Two entries are equal if they hold the same record and are preceded by the same log. The other
/// fields are either covered by the digest or irrelevant to the record's identity.
impl PartialEq for ComparedRecord {
    fn eq(&self, other: &Self) -> bool {
        (self.epoch, self.digest, self.log_digest) == (other.epoch, other.digest, other.log_digest)
    }
}

impl Eq for ComparedRecord {}

/// Returns the digest that represents a record's key in comparisons.
pub(in crate::check) fn key_digest(record: &RecordFacts) -> Option<NonZeroU64> {
    record
        .key
        .as_deref()
        .map(|key| NonZeroU64::new(digest(Some(key), None).0).unwrap_or(NonZeroU64::MIN))
}

impl ComparedRecord {
    /// Creates the entry for a record that is appended to a log whose digest is `log_digest`. The
    /// digest of an empty log is 0.
    pub(super) fn new(log_digest: u64, batch: &BatchFacts, record: &RecordFacts) -> Self {
        Self {
            key: key_digest(record),
            is_tombstone: record.is_tombstone,
            begins_batch: record.offset == batch.base,
            ..Self::from_digest(log_digest, batch.leader_epoch, record.digest)
        }
    }

    /// Returns a copy of this entry with a recomputed log digest. `log_digest` is the digest of the
    /// preceding log.
    pub(super) fn with_previous_digest(self, log_digest: u64) -> Self {
        let new = Self::from_digest(log_digest, self.epoch, self.digest);
        Self { log_digest: new.log_digest, ..self }
    }

    /// Creates an entry when only a record's epoch and digest are known.
    pub(super) fn from_digest(log_digest: u64, epoch: LeaderEpoch, digest: Digest) -> Self {
        let hash = log_digest.rotate_left(23)
            ^ digest.0
            ^ u64::from(epoch.0).wrapping_mul(0xD6E8_FEB8_6659_FD93);
        let hash = (hash ^ (hash >> 32)).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        let log_digest = (hash ^ (hash >> 29)) | 1;
        Self { epoch, digest, log_digest, key: None, is_tombstone: false, begins_batch: false }
    }
}

/// Returns the entry at `offset` in the committed log.
pub(in crate::check) fn entry_at(
    committed_log: &[ComparedRecord],
    offset: Offset,
) -> Option<ComparedRecord> {
    usize::try_from(offset.0).ok().and_then(|index| committed_log.get(index)).copied()
}

/// Returns the end offset of the committed log.
pub(in crate::check) fn end_offset(committed_log: &[ComparedRecord]) -> Offset {
    Offset(committed_log.len() as u64)
}
