//! Voter sets and their history in the metadata log.
//!
//! Each change to the voter set is stored as a control record that lists the complete new set. See
//! KIP-853 and Kafka's `VoterSet` and `VoterSetHistory`.
//!
//! Invariant: a voter set takes effect as soon as its record is appended, even before the record is
//! committed. If the record is truncated, the previous set takes effect again. Voter sets are
//! sorted and never empty.

use std::sync::Arc;

use tribunal_model::error::StorageError;
use tribunal_model::event::VoterSetFacts;
use tribunal_model::ids::{DirectoryId, LeaderEpoch, Offset, ProcessId, VoterKey};
use tribunal_model::record::control::{ControlRecord, ControlVoter};
use tribunal_model::sorted::StableSort;

use super::{node_id_of, server};

/// The directory ID that all initial voters have. A directory ID is derived from the incarnation
/// that formatted the disk, and every initial voter formats its disk in its first incarnation.
const FIRST_DIRECTORY: DirectoryId = DirectoryId(1);

/// A sorted set of voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoterSet(Vec<VoterKey>);

impl VoterSet {
    /// Creates the initial voter set. The voters have directory IDs only if `uses_directory_ids` is
    /// true.
    #[must_use]
    pub fn initial(voters: &[ProcessId], uses_directory_ids: bool) -> Self {
        let directory = uses_directory_ids.then_some(FIRST_DIRECTORY);
        let mut voters: Vec<VoterKey> =
            voters.iter().map(|voter| VoterKey { voter: *voter, directory }).collect();
        voters.stable_sort();
        Self(voters)
    }

    pub fn iter(&self) -> impl Iterator<Item = VoterKey> {
        self.0.iter().copied()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns whether the set is empty. The voter set of a running quorum is never empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the set contains a voter with the same node ID and directory ID as `key`.
    #[must_use]
    pub fn contains(&self, key: VoterKey) -> bool {
        self.0.binary_search(&key).is_ok()
    }

    /// Returns the voter with the given node ID, regardless of its directory ID.
    #[must_use]
    pub fn get(&self, voter: ProcessId) -> Option<VoterKey> {
        self.0.iter().find(|key| key.voter == voter).copied()
    }

    /// Returns a copy of the set with `key` added, replacing any voter with the same node ID.
    #[must_use]
    pub fn with(&self, key: VoterKey) -> Self {
        let mut voters = self.without(key.voter).0;
        voters.push(key);
        voters.stable_sort();
        Self(voters)
    }

    /// Returns a copy of the set without the given voter.
    #[must_use]
    pub fn without(&self, voter: ProcessId) -> Self {
        Self(self.iter().filter(|key| key.voter != voter).collect())
    }

    /// Encodes the set as a control record.
    #[must_use]
    pub(super) fn to_record(&self) -> ControlRecord {
        let convert = |key: &VoterKey| ControlVoter {
            id: i32::from(node_id_of(key.voter).0),
            directory: key.directory.map(|directory| directory.0),
        };
        ControlRecord::Voters { voters: self.0.iter().map(convert).collect() }
    }

    /// Decodes the voters in a control record. Returns [`StorageError::Corrupt`] if a node ID is
    /// out of range.
    pub(super) fn from_record(voters: &[ControlVoter]) -> Result<Self, StorageError> {
        let convert = |voter: &ControlVoter| {
            Ok(VoterKey { voter: server(voter.id)?, directory: voter.directory.map(DirectoryId) })
        };
        let mut voters: Vec<VoterKey> =
            voters.iter().map(convert).collect::<Result<_, StorageError>>()?;
        voters.stable_sort();
        Ok(Self(voters))
    }
}

/// A voter set and the log position at which it takes effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct VoterEntry {
    /// The offset of the voter set's record, or 0 for the initial set.
    pub offset: Offset,
    /// The leader epoch of the voter set's record.
    pub epoch: LeaderEpoch,
    pub voters: VoterSet,
}

impl VoterEntry {
    pub(super) fn initial(voters: VoterSet) -> Self {
        Self { offset: Offset::ZERO, epoch: LeaderEpoch::ZERO, voters }
    }

    /// Converts the voter set to the form used in events.
    pub(super) fn facts(&self) -> VoterSetFacts {
        VoterSetFacts { offset: self.offset, epoch: self.epoch, voters: self.voters.0.clone() }
    }
}

/// The history of voter sets, in offset order. The last set is currently in effect.
#[derive(Clone, Debug)]
pub(super) struct VoterHistory {
    entries: Vec<Arc<VoterEntry>>,
}

impl VoterHistory {
    /// Creates a history that starts with the voter set in effect at the log start offset.
    pub(super) fn new(first: VoterEntry) -> Self {
        Self { entries: vec![Arc::new(first)] }
    }

    /// Returns the voter set that is currently in effect.
    pub(super) fn latest(&self) -> &Arc<VoterEntry> {
        self.entries.last().expect("the voter history is never empty")
    }

    /// Returns the voter set that was in effect just before offset `end`.
    pub(super) fn at(&self, end: Offset) -> &Arc<VoterEntry> {
        let below = self.entries.iter().rev().find(|entry| entry.offset < end);
        below.or(self.entries.first()).expect("the voter history is never empty")
    }

    pub(super) fn push(&mut self, entry: VoterEntry) {
        assert!(entry.offset >= self.latest().offset, "voter sets must be added in offset order");
        self.entries.push(Arc::new(entry));
    }

    /// Removes the voter sets at or after `end` when the log is truncated.
    pub(super) fn truncate(&mut self, end: Offset) {
        while self.entries.len() > 1 && self.latest().offset >= end {
            self.entries.pop();
        }
    }

    /// Discards the voter sets that were superseded before `start`.
    pub(super) fn trim(&mut self, start: Offset) {
        // Keep the last voter set before `start`, because that set is still in effect at `start`.
        while self.entries.get(1).is_some_and(|next| next.offset < start) {
            self.entries.remove(0);
        }
    }
}
