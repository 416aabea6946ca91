//! Leading the metadata quorum: collecting records, writing them in batches, flushing, advancing the high watermark, and serving
//! the log and its snapshots.
//!
//! A fetch is an acknowledgement: its sender has everything below the fetch offset, and a voter has flushed it.
//!
//! Invariant: see [`super::leader`]. The first record of an epoch is its LeaderChange.
//!
//! Source: KIP-595, KIP-630, KAFKA-15489 (check quorum). Called by: [`super::member`].

use tribunal_model::sorted::SortedSet;

use bytes::Bytes;

use super::leader::{Commit, FollowerConnection, LeaderState, ParkedMetadataFetch};
use super::member::{QuorumMember, RaftTimer, RoleState};
use super::metadata_log::OffsetValidation;
use super::outside::RaftNews;
use super::{quorum, snapshot, voter_number};
use tribunal_model::context::{Context, Disk, ReplyTo};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::{RaftFact, ResignReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition, VoterKey};
use tribunal_model::protocol::{
    DescribeQuorumResponse, FetchPartition, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
    FetchedPartition, LeaderIdAndEpoch, QuorumReplica,
};
use tribunal_model::record::BatchBuilder;
use tribunal_model::record::control::ControlRecord;
use tribunal_model::time::{Duration, Timestamp};

/// An observer that has not fetched for this time is left out of DescribeQuorum (Kafka's `OBSERVER_SESSION_TIMEOUT_MS`).
const OBSERVER_SESSION: Duration = Duration::from_secs(300);

impl QuorumMember {
    /// Starts the epoch in the log, with a LeaderChange as its first record.
    pub(super) fn begin_epoch(&mut self, granted: &SortedSet<ProcessId>, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.log.start_epoch(self.state.epoch, cx)?;
        let number = |voter: ProcessId| i32::from(voter_number(voter).0);
        let voters: Vec<i32> = self.log.voters().voters.iter().map(|key| number(key.voter)).collect();
        let granting_voters = granted.iter().copied().map(number).collect();
        // Without a record of its own epoch a leader cannot commit those of earlier epochs (Raft, section 5.4.2), and its owner may
        // have nothing to write for a while (`KafkaRaftClient.onBecomeLeader`).
        let change = ControlRecord::LeaderChange { leader: number(self.me.voter), voters, granting_voters };
        self.log.append_as_leader(&change.batch(cx.wall()), self.state.epoch, cx)?;
        self.after_append(cx)
    }

    /// Collects records. The first one starts the linger time.
    pub(super) fn collect_records(&mut self, records: Vec<Bytes>, cx: &mut Context<'_>) {
        let RoleState::Leader(leader) = &mut self.role else { panic!("only a leader appends") };
        leader.pending.extend(records);
        // The controller handles many small events in a row: one flush for all of them is enough.
        if !leader.pending.is_empty() && self.timers.due(&RaftTimer::Write).is_none() {
            self.timers.set(RaftTimer::Write, cx.mono().plus(self.setup.config.quorum_append_linger), cx.trail());
        }
    }

    /// Writes the collected records as one batch, and flushes it: only then does this voter have it. If the disk fails, they stay
    /// collected, so that their offsets are not used again before the process ends.
    pub(super) fn write_collected(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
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

    /// Answers waiting fetches with the new records. If these are committed already, the fetches wait until the owner of the log
    /// has published the commit.
    pub(super) fn after_append(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        if self.advance_committed_end(cx)? { Ok(()) } else { self.release_fetches(cx.latest(), cx) }
    }

    /// The one place where the leader advances the high watermark of the metadata log. Returns whether it moved.
    ///
    /// Tests: `tests/machines/golden/raft/figure_eight.script`.
    pub(super) fn advance_committed_end(&mut self, cx: &mut Context<'_>) -> Result<bool, StorageError> {
        let own = self.log.end();
        let RoleState::Leader(leader) = &mut self.role else { return Ok(false) };
        let Some(end) = leader.committed_end(&self.log.voters().voters, self.me, own) else { return Ok(false) };
        // A change of the voters, or a voter that lost its disk, can lower the end that a majority has. What was reported as
        // committed stays committed (`LeaderState.maybeUpdateHighWatermark`).
        if end <= leader.high_watermark.unwrap_or(self.high_watermark) {
            return Ok(false);
        }
        assert!(end <= own, "no replica has more than the leader");
        leader.high_watermark = Some(end);
        self.high_watermark = end;
        let step = cx.emit(RaftFact::MetadataCommitted { end, epoch: self.state.epoch });
        self.news.push(RaftNews::Committed(Commit { end, step }));
        self.end_voter_changes(end, step, cx)?;
        Ok(true)
    }

    pub(super) fn resign(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.become_resigned(ResignReason::Shutdown, cx)
    }

    /// Restarts the check quorum timer: a majority that does not fetch may have another leader (KAFKA-15489).
    pub(super) fn arm_check_quorum(&mut self, cx: &mut Context<'_>) {
        let voters = &self.log.voters().voters;
        // A single voter needs no follower (KAFKA-16144); a leader that is being removed does not count for the majority
        // (KAFKA-16531).
        let is_needed = quorum::followers_needed(voters.len(), voters.contains(self.me)) > 0;
        if self.setup.variants.check_quorum.is_on() && is_needed {
            let fetch_timeout = self.setup.config.quorum_fetch_timeout.0;
            // Half as long again as the followers' own timeout, to tolerate delays of network and disk (`LeaderState`).
            let span = Duration(fetch_timeout.saturating_add(fetch_timeout / 2));
            self.timers.set(RaftTimer::CheckQuorum, cx.mono().plus(span), cx.trail());
        } else {
            self.timers.cancel(RaftTimer::CheckQuorum);
        }
    }

    /// No majority fetched in time: resigns.
    ///
    /// Tests: `tests/machines/golden/raft/a_leader_without_a_majority_resigns.script`.
    pub(super) fn check_quorum(&mut self, cx: &mut Context<'_>) -> Result<(), StorageError> {
        self.become_resigned(ResignReason::CheckQuorum, cx)
    }

    /// Answers the waiting requests of a leader that has stopped leading.
    pub(super) fn answer_waiting(&mut self, leader: LeaderState, cx: &mut Context<'_>) {
        let hint = self.leader_hint();
        for fetch in leader.parked.into_values() {
            let refusal = FetchedPartition::refused(TopicPartition::METADATA, ErrorCode::NotLeaderOrFollower, hint);
            cx.reply_released(fetch.reply_to, FetchResponse { error: None, partitions: vec![refusal] }.into(), cx.latest());
        }
        Self::refuse_voter_changes(leader.joining, leader.changes, cx);
    }

    /// Answers a fetch, or lets it wait for news.
    pub(super) fn handle_fetch(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: &FetchRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let [item] = request.partitions.as_slice() else {
            cx.reply(reply_to, FetchResponse { error: Some(ErrorCode::InvalidRequest), partitions: Vec::new() }.into());
            return Ok(());
        };
        // First: the fetch offset of a log that diverges acknowledges nothing.
        if let Some(refusal) = self.refuse_fetch(item) {
            cx.reply(reply_to, FetchResponse { error: None, partitions: vec![refusal] }.into());
            return Ok(());
        }
        if let Some(replica) = request.replica {
            let key = VoterKey { voter: replica.broker.process(), directory: replica.directory };
            if self.note_fetch(key, item.fetch_offset, cx)? && !matches!(self.role, RoleState::Leader(_)) {
                return Ok(()); // with this fetch its own removal was committed
            }
        }
        let follower = (from, reply_to.connection);
        let fetch = ParkedMetadataFetch { reply_to, item: *item, max_bytes: request.max_bytes };
        let RoleState::Leader(leader) = &mut self.role else { return Ok(()) };
        // The owner publishes a commit, with its events and answers, before an observer can learn of it.
        let must_publish_first = self.news.iter().any(|news| matches!(news, RaftNews::Committed(_)));
        let has_news = has_news_for(leader, follower, item, self.log.end());
        if (has_news && !must_publish_first) || request.max_wait.0 == 0 {
            let response = self.answer(follower, fetch, cx)?;
            cx.reply(reply_to, response.into());
            return Ok(());
        }
        self.timers.set(RaftTimer::Parked(follower), cx.mono().plus(request.max_wait), cx.trail());
        leader.parked.insert(follower, fetch);
        Ok(())
    }

    /// A fetch acknowledges everything below it. Returns whether the high watermark moved.
    fn note_fetch(&mut self, replica: VoterKey, offset: Offset, cx: &mut Context<'_>) -> Result<bool, StorageError> {
        let end = self.log.end();
        let RoleState::Leader(leader) = &mut self.role else { return Ok(false) };
        let has_caught_up = leader.note_fetch(replica, offset, end, cx.mono());
        self.note_follower(replica, cx);
        // In this order: once its record is appended, the new voter counts for the majority.
        if has_caught_up {
            self.admit(replica, cx)?;
        }
        self.advance_committed_end(cx)
    }

    /// Records that a voter follows.
    fn note_follower(&mut self, replica: VoterKey, cx: &mut Context<'_>) {
        let voters = &self.log.voters().voters;
        // A server with the id of a voter but another directory does not have that voter's log: it is an observer (KIP-853).
        if !voters.contains(replica) {
            return;
        }
        let needed = quorum::followers_needed(voters.len(), voters.contains(self.me));
        let RoleState::Leader(leader) = &mut self.role else { return };
        if leader.note_follower(replica.voter, needed) {
            self.arm_check_quorum(cx);
        }
    }

    /// Answers the waiting fetches for which there is news.
    pub(super) fn release_fetches(&mut self, because: Step, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let end = self.log.end();
        let RoleState::Leader(leader) = &self.role else { return Ok(()) };
        let news = |(follower, fetch): (&FollowerConnection, &ParkedMetadataFetch)| {
            has_news_for(leader, *follower, &fetch.item, end).then_some(*follower)
        };
        let with_news: Vec<FollowerConnection> = leader.parked.iter().filter_map(news).collect();
        for follower in with_news {
            self.timers.cancel(RaftTimer::Parked(follower));
            let Some(fetch) = self.unpark(follower) else { continue };
            let response = self.answer(follower, fetch, cx)?;
            cx.reply_released(fetch.reply_to, response.into(), because);
        }
        Ok(())
    }

    /// Answers a fetch that has waited long enough.
    pub(super) fn answer_parked(&mut self, follower: FollowerConnection, cx: &mut Context<'_>) -> Result<(), StorageError> {
        let Some(fetch) = self.unpark(follower) else { return Ok(()) };
        let response = self.answer(follower, fetch, cx)?;
        cx.reply(fetch.reply_to, response.into());
        Ok(())
    }

    fn unpark(&mut self, follower: FollowerConnection) -> Option<ParkedMetadataFetch> {
        match &mut self.role {
            RoleState::Leader(leader) => leader.parked.remove(&follower),
            RoleState::Unattached(_)
            | RoleState::Prospective(_)
            | RoleState::Candidate(_)
            | RoleState::Follower(_)
            | RoleState::Resigned(_) => None,
        }
    }

    /// The error for a request that only the leader of this epoch can answer.
    pub(super) fn check_leading(&self, epoch: Option<LeaderEpoch>) -> Option<ErrorCode> {
        match epoch {
            Some(epoch) if epoch < self.state.epoch => Some(ErrorCode::FencedLeaderEpoch),
            // The sender knows a newer epoch than this server, which will learn of it as well: the sender retries.
            Some(epoch) if epoch > self.state.epoch => Some(ErrorCode::UnknownLeaderEpoch),
            Some(_) | None => (!matches!(self.role, RoleState::Leader(_))).then_some(ErrorCode::NotLeaderOrFollower),
        }
    }

    fn leader_hint(&self) -> Option<LeaderIdAndEpoch> {
        self.leader().map(|leader| LeaderIdAndEpoch { leader: voter_number(leader), epoch: self.state.epoch })
    }

    /// Rejects a fetch of another partition or epoch, one to a server that does not lead, and one from a log that diverges from
    /// this one.
    fn refuse_fetch(&self, item: &FetchPartition) -> Option<FetchedPartition> {
        if item.partition != TopicPartition::METADATA {
            return Some(FetchedPartition::refused(item.partition, ErrorCode::UnknownTopicOrPartition, None));
        }
        if let Some(code) = self.check_leading(item.current_leader_epoch) {
            return Some(FetchedPartition::refused(item.partition, code, self.leader_hint()));
        }
        match self.log.validate(item.fetch_offset, item.last_fetched_epoch) {
            OffsetValidation::Valid => None,
            // Not an error: the follower truncates its log to this point, and fetches again (KIP-595).
            OffsetValidation::Diverging(part) => Some(FetchedPartition { diverging_epoch: Some(part), ..self.empty_answer() }),
            OffsetValidation::Snapshot(id) => Some(FetchedPartition { snapshot: Some(id), ..self.empty_answer() }),
        }
    }

    fn answer(
        &mut self,
        (replica, connection): FollowerConnection,
        fetch: ParkedMetadataFetch,
        cx: &mut Context<'_>,
    ) -> Result<FetchResponse, StorageError> {
        // While the fetch waited, its offset may have moved into a snapshot.
        if let Some(refusal) = self.refuse_fetch(&fetch.item) {
            return Ok(FetchResponse { error: None, partitions: vec![refusal] });
        }
        let batches = if fetch.item.fetch_offset < self.log.end() {
            self.log.read(fetch.item.fetch_offset, fetch.max_bytes.min(fetch.item.partition_max_bytes), cx)?
        } else {
            Vec::new()
        };
        if let RoleState::Leader(leader) = &mut self.role {
            // With the connection: if that is lost, the follower may not have received this answer.
            leader.sent_high_watermarks.insert(replica, (connection, leader.high_watermark));
        }
        Ok(FetchResponse { error: None, partitions: vec![FetchedPartition { batches, ..self.empty_answer() }] })
    }

    fn empty_answer(&self) -> FetchedPartition {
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
            current_leader: None,
            snapshot: None,
            preferred_read_replica: None,
            batches: Vec::new(),
            aborted: Vec::new(),
        }
    }

    /// Serves a part of a snapshot. Fetching it counts as following, like fetching records.
    pub(super) fn handle_fetch_snapshot(
        &mut self,
        from: ProcessId,
        reply_to: ReplyTo,
        request: FetchSnapshotRequest,
        cx: &mut Context<'_>,
    ) -> Result<(), StorageError> {
        let FetchSnapshotRequest { snapshot: id, position, max_bytes, current_leader_epoch } = request;
        let file = snapshot::file(id);
        let size = if self.log.has_snapshot(id) { cx.len(file).unwrap_or(0) } else { 0 };
        let error = self.check_leading(Some(current_leader_epoch)).or(match size {
            0 => Some(ErrorCode::SnapshotNotFound),
            size if position >= size => Some(ErrorCode::PositionOutOfRange),
            _ => None,
        });
        let bytes = match error {
            Some(_) => Bytes::new(),
            None => cx.read(file, position, u64::from(max_bytes).min(size - position))?,
        };
        // A large snapshot takes many requests, in which time this voter fetches no records. Without this the leader would resign
        // for lack of followers (KAFKA-15489).
        if error.is_none()
            && let Some(key) = self.log.voters().voters.get(from)
        {
            self.note_follower(key, cx);
        }
        let (epoch, leader) = (self.state.epoch, self.leader());
        cx.reply(reply_to, FetchSnapshotResponse { error, epoch, leader, snapshot: id, size, position, bytes }.into());
        Ok(())
    }

    /// Answers DescribeQuorum.
    pub(super) fn handle_describe_quorum(&mut self, reply_to: ReplyTo, cx: &mut Context<'_>) {
        let (epoch, leader, error) = (self.state.epoch, self.leader(), self.check_leading(None));
        let replicas = self.describe_replicas(cx);
        let high_watermark = self.high_watermark;
        cx.reply(reply_to, DescribeQuorumResponse { error, epoch, leader, high_watermark, replicas }.into());
    }

    fn describe_replicas(&mut self, cx: &mut Context<'_>) -> Vec<QuorumReplica> {
        let (own, me, voters) = (self.log.end(), self.me, &self.log.voters().voters);
        let RoleState::Leader(leader) = &mut self.role else { return Vec::new() };
        let now = cx.mono();
        leader.replicas.retain(|key, progress| voters.contains(*key) || now.since(progress.fetched_at) <= OBSERVER_SESSION);
        let end = |key: VoterKey| match leader.replicas.get(&key) {
            _ if key == me => own,
            Some(progress) => progress.end,
            None => Offset::ZERO,
        };
        let wall = cx.wall();
        let fetched_at = |key: VoterKey| {
            let ago = if key == me { Duration::ZERO } else { now.since(leader.replicas.get(&key)?.fetched_at) };
            Some(Timestamp(wall.0 - i64::try_from(ago.as_millis()).unwrap_or(0)))
        };
        let of = |replica: VoterKey, is_voter| QuorumReplica {
            replica,
            end: end(replica),
            is_voter,
            fetched_at: fetched_at(replica),
            is_caught_up: end(replica) >= leader.replicas.get(&replica).map_or(Offset::ZERO, |progress| progress.leader_end_then),
        };
        let observers = leader.replicas.keys().copied().filter(|key| !voters.contains(*key));
        voters.iter().map(|key| of(key, true)).chain(observers.map(|key| of(key, false))).collect()
    }
}

fn has_news_for(leader: &LeaderState, follower: FollowerConnection, item: &FetchPartition, end: Offset) -> bool {
    let (replica, connection) = follower;
    let knows_high_watermark = leader.sent_high_watermarks.get(&replica) == Some(&(connection, leader.high_watermark));
    !knows_high_watermark || item.fetch_offset < end
}
