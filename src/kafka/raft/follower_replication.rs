//! Replication of the metadata log on a follower.
//!
//! A follower sends Fetch requests that contain its log end offset and the epoch of its last
//! record. The leader responds with new records, with a diverging epoch that makes the follower
//! truncate its log, or with the ID of a snapshot to download. If the leader does not respond
//! within the fetch timeout, a voter starts an election. A server that does not know or cannot reach
//! the leader fetches from each other voter in turn, whose error names the leader that it knows.
//!
//! Invariant: fetched records are flushed before the next fetch acknowledges them. Observers flush
//! too, because the leader may already have added an observer to the voter set without the
//! observer's knowledge.
//!
//! See KIP-595, KIP-630 and Kafka's `KafkaRaftClient.handleFetchResponse`.
//!
//! Kafka differs: in the `fast` profile, the leader holds a fetch for up to a
//! quarter of `controller.quorum.fetch.timeout.ms` instead of 500 ms. Kafka asks the voters in a
//! random order, also asks itself, and does not back off after a response that names no new leader.

use super::download::{DownloadStep, SnapshotDownload};
use super::interface::RaftNotification;
use super::member::{QuorumMember, RoleState};
use super::metadata_log::AppendResult;
use super::node_id_of;
use tribunal_model::context::Context;
use tribunal_model::error::StorageError;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{
    FetchResponse, FetchSnapshotResponse, FetchedPartition, ReplicaState, Request,
};

impl QuorumMember {
    /// Builds the next fetch request, which normally goes to the leader
    /// (`KafkaRaftClient.maybeSendFetchToBestNode`).
    pub(super) fn fetch_request(&self, cx: &mut Context<'_>) -> Option<(ProcessId, Request)> {
        // A server has at most one fetch in flight.
        if self.peers.is_awaiting_any() {
            return None;
        }
        let (server, download) = match &self.role {
            RoleState::Follower(follower) if self.peers.is_ready(follower.leader) => {
                (follower.leader, follower.download.as_ref())
            }
            // The leader is in backoff, and another voter may know its successor.
            RoleState::Follower(follower) => (self.next_ready_voter(follower.next_voter)?, None),
            RoleState::Unattached(unattached) if !self.is_shutting_down() => {
                (self.next_ready_voter(unattached.next_voter)?, None)
            }
            RoleState::Unattached(_)
            | RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Leader(_)
            | RoleState::Resigned(_) => return None,
        };
        if let Some(download) = download {
            let max_bytes = self.setup.config.quorum_fetch_snapshot_max_bytes;
            return Some((server, download.request(max_bytes, self.state.epoch).into()));
        }
        let replica = ReplicaState {
            broker: node_id_of(self.local_key.voter),
            epoch: None,
            directory: self.local_key.directory,
        };
        Some((server, self.log.next_fetch(replica, self.state.epoch, &self.setup.config, cx)))
    }

    /// Returns the next other voter that is not in backoff.
    fn next_ready_voter(&self, start_index: usize) -> Option<ProcessId> {
        let mut voters = Vec::from_iter(self.other_voters());
        let start = start_index.checked_rem(voters.len())?;
        voters.rotate_left(start);
        voters.into_iter().find(|voter| self.peers.is_ready(*voter))
    }

    /// Handles the expiry of the fetch timeout. A voter starts an election. An observer keeps
    /// rejecting pre-votes, even if a record that it has not fetched has made it a voter.
    pub(super) fn handle_fetch_timeout(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let is_voter = self.is_voter();
        let RoleState::Follower(follower) = &mut self.role else { return Ok(()) };
        if !is_voter {
            follower.has_fetched &= !cx.is_repaired(Repair::ObserverGrantsPreVotes);
            return Ok(());
        }
        // Close the connection. Otherwise, if the leader comes back, a new request would be stuck
        // behind the lost request.
        if self.peers.is_awaiting(follower.leader) {
            cx.close(follower.leader, Purpose::Quorum);
            self.peers.disconnect(follower.leader);
        }
        self.start_election(cx)
    }

    pub(super) fn handle_fetch_response(
        &mut self,
        from: ProcessId,
        response: &FetchResponse,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let item =
            response.partitions.iter().find(|item| item.partition == TopicPartition::METADATA);
        let Some(item) = item.filter(|_| response.error.is_none()) else {
            self.back_off(from, cx);
            return Ok(());
        };
        if item.error.is_some() {
            return self.handle_error(from, item, cx);
        }
        if let RoleState::Unattached(_) = self.role {
            // Only the leader of this epoch responds without an error.
            self.become_follower(self.state.epoch, from, cx)?;
        }
        // After lost disks, another set of voters can elect a second leader in the same epoch.
        if !self.record_leader_response(from, cx) {
            self.back_off(from, cx);
            return Ok(());
        }
        // After the truncation, the next fetch checks whether the logs match. If the logs still
        // diverge, the leader returns an earlier epoch (KIP-595).
        if let Some(diverging) = item.diverging_epoch {
            if self.log.truncate(diverging, self.high_watermark, cx)? {
                self.on_voters_changed(cx);
            }
            return Ok(());
        }
        // The leader has replaced the requested records with a snapshot (KIP-630).
        if let (Some(id), RoleState::Follower(follower)) = (item.snapshot, &mut self.role) {
            follower.download = Some(SnapshotDownload::new(id));
            return Ok(());
        }
        self.append_batches(from, item, cx)
    }

    /// Handles an error in a fetch response, which may identify the current leader and epoch.
    fn handle_error(
        &mut self,
        from: ProcessId,
        item: &FetchedPartition,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        if let Some(hint) = item.current_leader
            && self.maybe_transition(hint.epoch, Some(hint.leader.process()), cx)?
        {
            self.peers.record_success(from);
            self.peers.record_success(hint.leader.process());
            return Ok(());
        }
        self.back_off(from, cx);
        Ok(())
    }

    /// Records a response from the leader. Returns `false` if this server is not following `from`.
    fn record_leader_response(&mut self, from: ProcessId, cx: &mut Context<'_>) -> bool {
        let RoleState::Follower(follower) = &mut self.role else { return false };
        if follower.leader != from {
            return false;
        }
        follower.has_fetched = true;
        self.peers.record_success(from);
        // Even an empty response shows that the leader is alive.
        self.arm_fetch_timer(self.setup.config.quorum_fetch_timeout, cx);
        true
    }

    fn append_batches(
        &mut self,
        from: ProcessId,
        item: &FetchedPartition,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        if !item.batches.is_empty() {
            let append_result = self.log.append_fetched(&item.batches, from, cx)?;
            // Flush now, because the next fetch acknowledges these records.
            self.log.flush(cx)?;
            match append_result {
                AppendResult::VotersChanged => self.on_voters_changed(cx),
                AppendResult::Appended => {}
                AppendResult::Rejected => {
                    self.back_off(from, cx);
                    return Ok(());
                }
            }
        }
        // The response may contain only some of the committed records.
        self.update_high_watermark(item.high_watermark.min(self.log.end()), cx);
        Ok(())
    }

    /// Adds a chunk to the snapshot download. When the download is complete, the snapshot replaces
    /// the log.
    pub(super) fn handle_snapshot_response(
        &mut self,
        from: ProcessId,
        response: &FetchSnapshotResponse,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        if self.maybe_transition(response.epoch, response.leader, cx)?
            || !self.record_leader_response(from, cx)
        {
            return Ok(());
        }
        let RoleState::Follower(follower) = &mut self.role else { return Ok(()) };
        let Some(download) = &mut follower.download else { return Ok(()) };
        let id = download.id;
        match download.add_chunk(response) {
            DownloadStep::InProgress => {}
            DownloadStep::Interrupted => self.back_off(from, cx),
            DownloadStep::Complete(bytes) => {
                follower.download = None;
                let before = self.log.voters().clone();
                if !self.log.install(id, bytes, from, cx)? {
                    self.back_off(from, cx);
                    return Ok(());
                }
                if *self.log.voters() != before {
                    self.on_voters_changed(cx);
                }
                // A snapshot contains only committed records.
                self.high_watermark = self.high_watermark.max(id.end);
                self.notifications.push(RaftNotification::SnapshotLoaded { end: id.end });
            }
        }
        Ok(())
    }
}
