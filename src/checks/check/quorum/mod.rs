//! The checks that cover the metadata quorum's votes, leaders, voter changes and log.

pub(super) mod election_safety;
pub(super) mod metadata_log_matching;
pub(super) mod one_voter_change;
pub(super) mod quorum_commits;
pub(super) mod quorum_time;
pub(super) mod replication_quorum_superset;
pub(super) mod single_vote_per_epoch;

use tribunal_model::event::{DiskFault, WorldFact};
use tribunal_model::files::{DirectoryPath, FileName, FilePath};

/// Returns whether a disk fault may have silently changed a voter's stored epoch or vote.
pub(super) fn is_quorum_state_unreliable(fact: &WorldFact) -> bool {
    let is_unreliable = |fault: DiskFault| {
        matches!(
            fault,
            DiskFault::SyncLied
                | DiskFault::MisdirectedWrite
                | DiskFault::BitRot
                | DiskFault::ShortRead
        )
    };
    match fact {
        WorldFact::DiskCorrupted { file, .. } => is_quorum_state(*file),
        WorldFact::DiskFaulted { file, fault } => is_unreliable(*fault) && is_quorum_state(*file),
        _ => false,
    }
}

/// Returns whether this file stores a voter's epoch and vote. The temporary file that is written
/// before the rename also counts.
pub(super) fn is_quorum_state(file: FilePath) -> bool {
    let state = FilePath { name: FileName::QuorumState, ..file };
    matches!(file.folder, DirectoryPath::Root(_)) && (file == state || file == state.temporary())
}
