//! Replication of the metadata log on the leader.
//!
//! The leader buffers records for the linger time, writes them as one batch and flushes the batch.
//! Followers pull the batch with Fetch requests, or download a snapshot if they are too far behind.
//! Each fetch also acts as an acknowledgment: the sender has every record below the fetch offset,
//! and a voter has also flushed those records. The leader advances the high watermark when a
//! majority of the voters has acknowledged a record. If a majority stops fetching, the leader
//! resigns (check quorum, KAFKA-15489).
//!
//! Invariant: the first record of every epoch is a LeaderChange record. See [`super::leader`] for
//! the invariants of the high watermark.
//!
//! See KIP-595 and KIP-630.

use tribunal_model::sorted::SortedSet;

use bytes::Bytes;

use super::interface::RaftNotification;
use super::leader::{Commit, DelayedMetadataFetch, FollowerConnection, LeaderState};
use super::member::{QuorumMember, RaftTimer, RoleState};
use super::metadata_log::OffsetValidation;
use super::{node_id_of, quorum, snapshot};
use tribunal_model::context::{Context, Disk, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{RaftFact, ResignReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition, VoterKey};
use tribunal_model::protocol::{
    DescribeQuorumResponse, FetchPartition, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, FetchedPartition, LeaderIdAndEpoch, QuorumReplica,
};
use tribunal_model::record::BatchBuilder;
use tribunal_model::record::control::ControlRecord;
use tribunal_model::time::{Duration, Timestamp};

/// DescribeQuorum omits observers that have not fetched within this time (Kafka's
/// `OBSERVER_SESSION_TIMEOUT_MS`).
const OBSERVER_SESSION: Duration = Duration::from_secs(300);

impl QuorumMember {
    /// Starts the new epoch in the log by appending a LeaderChange record.
    pub(super) fn begin_epoch(
        &mut self,
        granted: &SortedSet<ProcessId>,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        self.log.start_epoch(self.state.epoch, cx)?;
        let number = |voter: ProcessId| i32::from(node_id_of(voter).0);
        let voters: Vec<i32> =
            self.log.voters().voters.iter().map(|key| number(key.voter)).collect();
        let granting_voters = granted.iter().copied().map(number).collect();
        // A leader cannot commit records from earlier epochs until it commits a record from its own
        // epoch (Raft, section 5.4.2). The controller may have nothing to write for a while, so
        // append a control record (`KafkaRaftClient.onBecomeLeader`).
        let change = ControlRecord::LeaderChange {
            leader: number(self.local_key.voter),
            voters,
            granting_voters,
        };
        self.log.append_as_leader(&change.batch(cx.wall()), self.state.epoch, cx)?;
        self.after_append(cx)
    }

    /// Buffers records for the next batch. The first buffered record starts the linger timer.
    pub(super) fn buffer_records(&mut self, records: Vec<Bytes>, cx: &mut Context<'_>) {
        let RoleState::Leader(leader) = &mut self.role else {
            panic!("only the leader can append records")
        };
        leader.pending.extend(records);
        // The controller handles many small events in quick succession, and lingering lets them
        // share one flush.
        if !leader.pending.is_empty() && self.timers.due(&RaftTimer::Write).is_none() {
            self.timers.set(
                RaftTimer::Write,
                cx.mono().plus(self.setup.config.quorum_append_linger),
                cx.causal_context(),
            );
        }
    }

    /// Writes the buffered records as one batch and flushes it, after which the batch counts as
    /// replicated on this voter. If the disk fails, the records stay in the buffer so that their
    /// offsets are not reused before the process halts.
    pub(super) fn write_buffered(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.timers.cancel(RaftTimer::Write);
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        if leader.pending.is_empty() {
            return Ok(());
        }
        let now = cx.wall();
        let mut batch = BatchBuilder::new(now);
        for record in &leader.pending {
            batch.append(now, None, Some(record), &[]);
        }
        self.log.append_as_leader(&batch.build(), self.state.epoch, cx)?;
        leader.pending.clear();
        self.after_append(cx)
    }

    /// Sends newly appended records to waiting fetches. If the records are already committed, the
    /// fetches keep waiting until the controller has emitted the events and sent the responses for
    /// that commit.
    pub(super) fn after_append(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if self.advance_committed_end(cx)? {
            Ok(())
        } else {
            self.complete_delayed_fetches(cx.latest(), cx)
        }
    }

    /// Advances the high watermark of the metadata log if possible, and returns whether it moved.
    /// The leader advances the high watermark only in this function.
    ///
    /// Tests: `tests/machines/golden/raft/figure_eight.script`.
    pub(super) fn advance_committed_end(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let local_end = self.log.end();
        let RoleState::Leader(leader) = &mut self.role else { return Ok(false) };
        let committed = leader.high_watermark.unwrap_or(self.high_watermark);
        // Most fetches find nothing to commit.
        if local_end <= committed {
            return Ok(false);
        }
        let Some(end) = leader.committed_end(&self.log.voters().voters, self.local_key, local_end)
        else {
            return Ok(false);
        };
        // The offset replicated to a majority can decrease if the voter set changes or a voter
        // loses its disk. Once a record has been reported as committed, it must stay committed
        // (`LeaderState.maybeUpdateHighWatermark`).
        if end <= committed {
            return Ok(false);
        }
        leader.high_watermark = Some(end);
        self.assert_commit(end);
        self.high_watermark = end;
        let step = cx.emit(RaftFact::MetadataCommitted { end, epoch: self.state.epoch });
        self.notifications.push(RaftNotification::Committed(Commit { end, step }));
        self.complete_voter_changes(end, step, cx)?;
        Ok(true)
    }

    pub(super) fn resign(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.become_resigned(ResignReason::Shutdown, cx)
    }

    /// Restarts the check-quorum timer. If a majority of the voters stops fetching, they may have
    /// elected another leader (KAFKA-15489).
    pub(super) fn arm_check_quorum(&mut self, cx: &mut Context<'_>) {
        let voters = &self.log.voters().voters;
        // A sole voter needs no followers (KAFKA-16144). A leader that is being removed does not
        // count toward the majority (KAFKA-16531).
        let is_needed = quorum::followers_needed(voters.len(), voters.contains(self.local_key)) > 0;
        if self.setup.variants.check_quorum.is_on() && is_needed {
            let fetch_timeout = self.setup.config.quorum_fetch_timeout.0;
            // Use 1.5 times the followers' fetch timeout to tolerate network and disk delays
            // (`LeaderState`).
            let span = Duration(fetch_timeout.saturating_add(fetch_timeout / 2));
            self.restart_timer(RaftTimer::CheckQuorum, span, cx);
        } else {
            self.timers.cancel(RaftTimer::CheckQuorum);
        }
    }

    /// Resigns because a majority of the voters did not fetch in time.
    ///
    /// Tests: `tests/machines/golden/raft/a_leader_without_a_majority_resigns.script`.
    pub(super) fn check_quorum(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.become_resigned(ResignReason::CheckQuorum, cx)
    }

    /// Fails all waiting requests after this server has lost leadership.
    pub(super) fn fail_waiting_requests(&mut self, leader: LeaderState, cx: &mut Context<'_>) {
        let hint = self.leader_hint();
        for fetch in leader.delayed_fetches.into_values() {
            let rejection = FetchedPartition::from_error(
                TopicPartition::METADATA,
                ErrorCode::NotLeaderOrFollower,
                hint,
            );
            cx.reply_released(
                fetch.reply_to,
                FetchResponse { error: None, partitions: vec![rejection] }.into(),
                cx.latest(),
            );
        }
        Self::fail_voter_changes(leader.joining, leader.changes, cx);
    }

    /// Responds to a fetch, or delays the response until there are new records or a new high
    /// watermark.
    pub(super) fn handle_fetch(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: &FetchRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let [item] = request.partitions.as_slice() else {
            cx.reply(
                reply_to,
                FetchResponse { error: Some(ErrorCode::InvalidRequest), partitions: Vec::new() }
                    .into(),
            );
            return Ok(());
        };
        // Validate the fetch first, because the fetch offset of a diverged log is not a valid
        // acknowledgment.
        if let Some(rejection) = self.validate_fetch(item) {
            cx.reply(reply_to, FetchResponse { error: None, partitions: vec![rejection] }.into());
            return Ok(());
        }
        if let Some(replica) = request.replica {
            let key = VoterKey { voter: replica.broker.process(), directory: replica.directory };
            if self.record_fetch(key, item.fetch_offset, cx)?
                && !matches!(self.role, RoleState::Leader(_))
            {
                // This fetch committed the record that removes the leader from the voter set.
                return Ok(());
            }
        }
        let follower = (from, reply_to.connection);
        let fetch = DelayedMetadataFetch { reply_to, item: *item, max_bytes: request.max_bytes };
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        // The controller must emit the events and send the responses for a commit before any
        // observer learns of that commit.
        let must_publish_first = self
            .notifications
            .iter()
            .any(|notification| matches!(notification, RaftNotification::Committed(_)));
        let has_update = has_update_for(leader, follower, item, self.log.end());
        if (has_update && !must_publish_first) || request.max_wait.0 == 0 {
            let response = self.build_fetch_response(follower, fetch, cx)?;
            cx.reply(reply_to, response.into());
            return Ok(());
        }
        self.timers.set(
            RaftTimer::DelayedFetch(follower),
            cx.mono().plus(request.max_wait),
            cx.causal_context(),
        );
        leader.delayed_fetches.insert(follower, fetch);
        Ok(())
    }

    /// Treats a fetch as an acknowledgment of all records below `offset`. Returns whether the high
    /// watermark moved.
    fn record_fetch(
        &mut self,
        replica: VoterKey,
        offset: Offset,
        cx: &mut Context<'_>,
    ) -> Result<bool, StorageError> {
        let end = self.log.end();
        let RoleState::Leader(leader) = &mut self.role else { return Ok(false) };
        assert!(offset <= end, "the fetch offset of a diverged log must not count as progress");
        let has_caught_up = leader.record_fetch(replica, offset, end, cx.mono());
        self.record_fetching_voter(replica, cx);
        // Add the new voter before advancing the high watermark. The voter counts toward the
        // majority as soon as the new voter set is appended to the log.
        if has_caught_up {
            self.maybe_promote(replica, cx)?;
        }
        self.advance_committed_end(cx)
    }

    /// Counts a fetch from `replica` toward the check-quorum majority.
    fn record_fetching_voter(&mut self, replica: VoterKey, cx: &mut Context<'_>) {
        let voters = &self.log.voters().voters;
        // A server with a voter's node ID but a different directory ID does not have that voter's
        // log, so it is treated as an observer (KIP-853).
        if !voters.contains(replica) {
            return;
        }
        let needed = quorum::followers_needed(voters.len(), voters.contains(self.local_key));
        let RoleState::Leader(leader) = &mut self.role else { return };
        if leader.record_fetching_voter(replica.voter, needed) {
            self.arm_check_quorum(cx);
        }
    }

    /// Responds to the waiting fetches that can now receive new records or a new high watermark.
    pub(super) fn complete_delayed_fetches(
        &mut self,
        cause: Step,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let end = self.log.end();
        let RoleState::Leader(leader) = &self.role else { return Ok(()) };
        let if_ready = |(follower, fetch): (&FollowerConnection, &DelayedMetadataFetch)| {
            has_update_for(leader, *follower, &fetch.item, end).then_some(*follower)
        };
        let ready: Vec<FollowerConnection> =
            leader.delayed_fetches.iter().filter_map(if_ready).collect();
        for follower in ready {
            self.timers.cancel(RaftTimer::DelayedFetch(follower));
            let Some(fetch) = self.take_delayed_fetch(follower) else { continue };
            let response = self.build_fetch_response(follower, fetch, cx)?;
            cx.reply_released(fetch.reply_to, response.into(), cause);
        }
        Ok(())
    }

    /// Responds to a delayed fetch whose maximum wait has expired.
    pub(super) fn expire_delayed_fetch(
        &mut self,
        follower: FollowerConnection,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let Some(fetch) = self.take_delayed_fetch(follower) else { return Ok(()) };
        let response = self.build_fetch_response(follower, fetch, cx)?;
        cx.reply(fetch.reply_to, response.into());
        Ok(())
    }

    fn take_delayed_fetch(&mut self, follower: FollowerConnection) -> Option<DelayedMetadataFetch> {
        match &mut self.role {
            RoleState::Leader(leader) => leader.delayed_fetches.remove(&follower),
            RoleState::Unattached(_)
            | RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Follower(_)
            | RoleState::Resigned(_) => None,
        }
    }

    /// Returns an error code unless this server is the leader and `epoch`, if given, is the current
    /// epoch.
    pub(super) fn check_leadership(&self, epoch: Option<LeaderEpoch>) -> Option<ErrorCode> {
        match epoch {
            Some(epoch) if epoch < self.state.epoch => Some(ErrorCode::FencedLeaderEpoch),
            // The sender knows of a newer epoch. This server will soon learn of that epoch too, so
            // the sender should retry.
            Some(epoch) if epoch > self.state.epoch => Some(ErrorCode::UnknownLeaderEpoch),
            Some(_) | None => (!matches!(self.role, RoleState::Leader(_)))
                .then_some(ErrorCode::NotLeaderOrFollower),
        }
    }

    fn leader_hint(&self) -> Option<LeaderIdAndEpoch> {
        self.leader()
            .map(|leader| LeaderIdAndEpoch { leader: node_id_of(leader), epoch: self.state.epoch })
    }

    /// Rejects a fetch if it has the wrong partition or epoch, if this server is not the leader, or
    /// if the sender's log has diverged.
    fn validate_fetch(&self, item: &FetchPartition) -> Option<FetchedPartition> {
        if item.partition != TopicPartition::METADATA {
            return Some(FetchedPartition::from_error(
                item.partition,
                ErrorCode::UnknownTopicOrPartition,
                None,
            ));
        }
        if let Some(code) = self.check_leadership(item.current_leader_epoch) {
            return Some(FetchedPartition::from_error(item.partition, code, self.leader_hint()));
        }
        // A replica with an empty log catches up faster from a snapshot than from the records
        // (`KafkaRaftClient.tryCompleteFetchRequest`).
        if item.fetch_offset == Offset::ZERO
            && let Some(id) = self.log.newest_snapshot().filter(|id| id.end > Offset::ZERO)
        {
            return Some(FetchedPartition { snapshot: Some(id), ..self.empty_response() });
        }
        match self.log.validate(item.fetch_offset, item.last_fetched_epoch) {
            OffsetValidation::Valid => None,
            // Divergence is not an error. The follower truncates its log to the given offset and
            // fetches again (KIP-595).
            OffsetValidation::Diverging(diverging) => {
                Some(FetchedPartition { diverging_epoch: Some(diverging), ..self.empty_response() })
            }
            OffsetValidation::Snapshot(id) => {
                Some(FetchedPartition { snapshot: Some(id), ..self.empty_response() })
            }
        }
    }

    fn build_fetch_response(
        &mut self,
        (replica, connection): FollowerConnection,
        fetch: DelayedMetadataFetch,
        cx: &mut Context<'_>,
    ) -> Result<FetchResponse, StorageError> {
        // A snapshot may have replaced the requested records while the fetch was waiting.
        if let Some(rejection) = self.validate_fetch(&fetch.item) {
            return Ok(FetchResponse { error: None, partitions: vec![rejection] });
        }
        let batches = if fetch.item.fetch_offset < self.log.end() {
            self.log.read(
                fetch.item.fetch_offset,
                fetch.max_bytes.min(fetch.item.partition_max_bytes),
                cx,
            )?
        } else {
            Vec::new()
        };
        if let RoleState::Leader(leader) = &mut self.role {
            // Store the connection along with the high watermark that was sent, because the
            // follower may never receive this response if the connection is lost.
            leader.sent_high_watermarks.insert(replica, (connection, leader.high_watermark));
        }
        let mut partitions = cx.fetch_response_list();
        partitions.push(FetchedPartition { batches, ..self.empty_response() });
        Ok(FetchResponse { error: None, partitions })
    }

    fn empty_response(&self) -> FetchedPartition {
        let high_watermark = match &self.role {
            RoleState::Leader(leader) => leader.high_watermark.unwrap_or_default(),
            RoleState::Unattached(_)
            | RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Follower(_)
            | RoleState::Resigned(_) => Offset::ZERO,
        };
        FetchedPartition {
            partition: TopicPartition::METADATA,
            error: None,
            high_watermark,
            log_start_offset: self.log.start(),
            diverging_epoch: None,
            // Source: `KafkaRaftClient.buildFetchResponse`.
            current_leader: self.leader_hint(),
            snapshot: None,
            preferred_read_replica: None,
            batches: Vec::new(),
            aborted: Vec::new(),
        }
    }

    /// Serves a chunk of a snapshot. A snapshot fetch counts toward the check-quorum majority, just
    /// like a regular fetch.
    pub(super) fn handle_fetch_snapshot(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: FetchSnapshotRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let FetchSnapshotRequest { snapshot: id, position, max_bytes, current_leader_epoch } =
            request;
        let file = snapshot::file(id);
        let size = if self.log.has_snapshot(id) { cx.len(file).unwrap_or(0) } else { 0 };
        let error = self.check_leadership(Some(current_leader_epoch)).or(match size {
            0 => Some(ErrorCode::SnapshotNotFound),
            size if position >= size => Some(ErrorCode::PositionOutOfRange),
            _ => None,
        });
        let bytes = match error {
            Some(_) => Bytes::new(),
            None => cx.read(file, position, u64::from(max_bytes).min(size - position))?,
        };
        // A voter fetches no records while it downloads a large snapshot. If snapshot fetches did
        // not count, the leader could fail the quorum check and resign (KAFKA-15489).
        if error.is_none()
            && let Some(key) = self.log.voters().voters.get(from)
        {
            self.record_fetching_voter(key, cx);
        }
        let (epoch, leader) = (self.state.epoch, self.leader());
        cx.reply(
            reply_to,
            FetchSnapshotResponse { error, epoch, leader, snapshot: id, size, position, bytes }
                .into(),
        );
        Ok(())
    }

    pub(super) fn handle_describe_quorum(&mut self, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let (epoch, leader, error) = (self.state.epoch, self.leader(), self.check_leadership(None));
        let replicas = self.describe_replicas(cx);
        let high_watermark = self.high_watermark;
        cx.reply(
            reply_to,
            DescribeQuorumResponse { error, epoch, leader, high_watermark, replicas }.into(),
        );
    }

    fn describe_replicas(&mut self, cx: &mut Context<'_>) -> Vec<QuorumReplica> {
        let (local_end, local, voters) =
            (self.log.end(), self.local_key, &self.log.voters().voters);
        let RoleState::Leader(leader) = &mut self.role else { return Vec::new() };
        let now = cx.mono();
        leader.replicas.retain(|key, progress| {
            voters.contains(*key) || now.since(progress.fetched_at) <= OBSERVER_SESSION
        });
        let end = |key: VoterKey| match leader.replicas.get(&key) {
            _ if key == local => local_end,
            Some(progress) => progress.end,
            None => Offset::ZERO,
        };
        let wall = cx.wall();
        let fetched_at = |key: VoterKey| {
            let ago = if key == local {
                Duration::ZERO
            } else {
                now.since(leader.replicas.get(&key)?.fetched_at)
            };
            Some(Timestamp(wall.0 - i64::try_from(ago.as_millis()).unwrap_or(0)))
        };
        let describe = |replica: VoterKey, is_voter| QuorumReplica {
            replica,
            end: end(replica),
            is_voter,
            fetched_at: fetched_at(replica),
            is_caught_up: end(replica)
                >= leader
                    .replicas
                    .get(&replica)
                    .map_or(Offset::ZERO, |progress| progress.leader_end_at_fetch),
        };
        let observers = leader.replicas.keys().copied().filter(|key| !voters.contains(*key));
        voters
            .iter()
            .map(|key| describe(key, true))
            .chain(observers.map(|key| describe(key, false)))
            .collect()
    }
}

fn has_update_for(
    leader: &LeaderState,
    follower: FollowerConnection,
    item: &FetchPartition,
    end: Offset,
) -> bool {
    let (replica, connection) = follower;
    let knows_high_watermark =
        leader.sent_high_watermarks.get(&replica) == Some(&(connection, leader.high_watermark));
    !knows_high_watermark || item.fetch_offset < end
}
