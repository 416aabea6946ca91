//! Delivers committed metadata to a broker that runs in the same process as the controller.
//!
//! In combined mode, the broker reads directly from the controller's log instead of fetching its
//! own copy. Kafka's `SharedServer` likewise uses one `RaftManager` for both roles.
//!
//! Invariant: the broker receives only committed records, starting at the first offset that it has
//! not yet received. If the log no longer contains the required records, the broker receives a
//! snapshot instead.

use super::server::Controller;
use crate::raft::CommittedMetadata;
use tribunal_model::context::Context;
use tribunal_model::ids::{Offset, ProcessId};

impl Controller {
    /// Returns the exclusive end offset of the metadata that this controller knows to be committed.
    #[must_use]
    pub fn committed_end(&self) -> Offset {
        self.raft.committed()
    }

    /// Returns the leader of the metadata quorum, if known.
    #[must_use]
    pub fn quorum_leader(&self) -> Option<ProcessId> {
        self.raft.leader()
    }

    /// Returns the committed metadata starting at `from`. If the disk fails, halts the process and
    /// returns `None`.
    pub fn read_committed_metadata(
        &mut self,
        from: Offset,
        cx: &mut Context<'_>,
    ) -> Option<CommittedMetadata> {
        let end = self.raft.committed();
        if from >= self.raft.start_offset()
            && let Some(records) = self.raft.read(from, end, cx)
        {
            return Some(CommittedMetadata { snapshot: None, records });
        }
        let (snapshot, records) = self.raft.snapshot(cx)?;
        let rest = self.raft.read(snapshot.end, end, cx)?;
        Some(CommittedMetadata { snapshot: Some((snapshot.end, records)), records: rest })
    }
}
