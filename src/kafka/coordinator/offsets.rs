//! A group's committed offsets and the rules for expiring them. A committed offset is the offset of
//! the next record that the group will read from a partition.
//!
//! Invariant: the in-memory offsets match the log, because only [`GroupOffsets::apply`] changes
//! them.
//!
//! Source: Kafka's `OffsetMetadataManager`; KIP-211 (offset expiry).

use tribunal_model::sorted::SortedMap;

use tribunal_model::config::OffsetExpiry;
use tribunal_model::ids::{LeaderEpoch, Offset};
use tribunal_model::protocol::{FetchedOffset, NamedPartition};
use tribunal_model::time::{Duration, Timestamp};

/// The committed offset of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredOffset {
    /// The offset of the next record to read.
    pub offset: Offset,
    /// The leader epoch of the last consumed record, which lets a consumer detect log truncation
    /// (KIP-320).
    pub leader_epoch: Option<LeaderEpoch>,
    /// The metadata string that the application committed with the offset.
    pub metadata: String,
    /// The time of the commit according to the coordinator's wall clock.
    pub committed_at: Timestamp,
}

/// The starting point of the retention period for a group's offsets (KIP-211), based on Kafka's
/// `OffsetExpirationCondition`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpirationBase {
    /// The retention period of all offsets starts at the given time, which is when the group became
    /// empty.
    Since(Timestamp),
    /// The retention period of each offset starts when that offset is committed.
    SinceCommit,
    /// The offsets do not expire.
    Never,
}

/// The committed offsets of one group, by partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupOffsets {
    pub(super) stored: SortedMap<NamedPartition, StoredOffset>,
}

impl GroupOffsets {
    /// Applies an offset record, where a value of `None` is a tombstone.
    pub fn apply(&mut self, partition: &NamedPartition, value: Option<&StoredOffset>) {
        match value {
            Some(offset) => {
                self.stored.insert(partition.clone(), offset.clone());
            }
            None => {
                self.stored.remove(partition);
            }
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.stored.is_empty()
    }

    #[must_use]
    pub fn has(&self, partition: &NamedPartition) -> bool {
        self.stored.contains_key(partition)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.stored.len()
    }

    /// Returns all committed offsets, sorted by partition.
    pub fn iter(&self) -> impl Iterator<Item = (&NamedPartition, &StoredOffset)> {
        self.stored.iter()
    }

    /// Builds the OffsetFetch result for one partition. A missing offset is not an error.
    #[must_use]
    pub fn fetch(&self, partition: &NamedPartition) -> FetchedOffset {
        let stored = self.stored.get(partition);
        FetchedOffset {
            partition: partition.clone(),
            error: None,
            offset: stored.map(|stored| stored.offset),
            leader_epoch: stored.and_then(|stored| stored.leader_epoch),
            metadata: stored.map(|stored| stored.metadata.clone()).unwrap_or_default(),
        }
    }

    /// Returns the offsets whose retention period has elapsed.
    ///
    /// Since KIP-211, offsets for subscribed topics never expire, and the retention period of other
    /// offsets starts at `expiration_base`. If a group has been empty for a long time, a newly
    /// committed offset (from an offset reset, for example) can therefore expire at the next check,
    /// as in Kafka. Before KIP-211, the retention period started at each commit, even if the group
    /// was active.
    pub fn expired(
        &self,
        rule: OffsetExpiry,
        is_subscribed: impl Fn(&str) -> bool,
        expiration_base: ExpirationBase,
        now: Timestamp,
        retention: Duration,
    ) -> Vec<(NamedPartition, Offset)> {
        let is_expired = |(partition, stored): &(&NamedPartition, &StoredOffset)| {
            let since = match (rule, expiration_base) {
                (OffsetExpiry::PerCommit, _) => stored.committed_at,
                (OffsetExpiry::GroupEmpty, _) if is_subscribed(&partition.topic) => return false,
                (OffsetExpiry::GroupEmpty, ExpirationBase::Since(empty)) => empty,
                (OffsetExpiry::GroupEmpty, ExpirationBase::SinceCommit) => stored.committed_at,
                (OffsetExpiry::GroupEmpty, ExpirationBase::Never) => return false,
            };
            since.plus(retention) <= now
        };
        self.stored
            .iter()
            .filter(is_expired)
            .map(|(partition, stored)| (partition.clone(), stored.offset))
            .collect()
    }
}
