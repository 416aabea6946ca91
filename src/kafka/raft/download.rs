//! Downloads a snapshot from the leader (KIP-630).
//!
//! A replica that needs records from before the leader's log start offset downloads a snapshot
//! instead. The replica sends one FetchSnapshot request per chunk, and each request gives the
//! number of bytes received so far.
//!
//! Invariant: the chunks belong to one snapshot and are contiguous. If a new leader, an error or a
//! lost connection interrupts a download, the download is discarded and restarts with the next
//! fetch.
//!
//! Kafka differs: Kafka stores the chunks in a file and resumes from that file. The simulator keeps
//! the chunks in memory until the snapshot is complete.

use bytes::{Bytes, BytesMut};

use tribunal_model::ids::LeaderEpoch;
use tribunal_model::protocol::{FetchSnapshotRequest, FetchSnapshotResponse, SnapshotId};

/// A partially downloaded snapshot.
#[derive(Clone, Debug)]
pub(super) struct SnapshotDownload {
    pub id: SnapshotId,
    bytes: BytesMut,
}

/// The result of adding a chunk to a snapshot download.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DownloadStep {
    /// More chunks remain to be fetched.
    InProgress,
    /// The download is complete, and this variant holds the bytes of the whole snapshot.
    Complete(Bytes),
    /// The response contains an error or is not the expected next chunk, so the download must
    /// restart.
    Interrupted,
}

impl SnapshotDownload {
    pub(super) fn new(id: SnapshotId) -> Self {
        Self { id, bytes: BytesMut::new() }
    }

    /// Builds the request for the next chunk.
    pub(super) fn request(
        &self,
        max_bytes: u32,
        current_leader_epoch: LeaderEpoch,
    ) -> FetchSnapshotRequest {
        FetchSnapshotRequest {
            snapshot: self.id,
            position: self.bytes.len() as u64,
            max_bytes,
            current_leader_epoch,
        }
    }

    pub(super) fn add_chunk(&mut self, response: &FetchSnapshotResponse) -> DownloadStep {
        // A chunk at the wrong position, such as the response to a retried request, would corrupt
        // the file.
        let is_expected = response.snapshot == self.id
            && response.position == self.bytes.len() as u64
            && !response.bytes.is_empty();
        if response.error.is_some() || !is_expected {
            return DownloadStep::Interrupted;
        }
        self.bytes.extend_from_slice(&response.bytes);
        let length = self.bytes.len() as u64;
        if length < response.size {
            DownloadStep::InProgress
        } else {
            DownloadStep::Complete(self.bytes.split().freeze())
        }
    }
}
