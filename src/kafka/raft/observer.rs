//! A broker's replica of the metadata log.
//!
//! Each broker fetches the metadata log from the quorum leader as a non-voting observer and stores
//! the log on its own disk. The observer delivers records to the broker once they are committed.
//!
//! The observer has at most one fetch in flight. A response contains record batches, the point
//! where the logs diverge, or an error that identifies the leader. If a fetch times out, the
//! observer closes the connection and sends the next fetch to a voter. If the fetch offset is below
//! the leader's log start offset, the observer first downloads a snapshot (KIP-630). As in Kafka,
//! the observer does not flush fetched records, so it fetches them again if they are lost in a
//! power failure.
//!
//! Invariant: the high watermark never decreases and never exceeds the local log end offset, and no
//! record below the high watermark is truncated. Each record is delivered to the broker in order,
//! once per broker incarnation. A record is delivered only if it is below a high watermark received
//! from a leader during the current incarnation.
//!
//! See KIP-595 (observers) and Kafka's `KafkaRaftClient`.
//!
//! Kafka differs: if the local log is unreadable, the simulated broker deletes it and fetches it
//! again. The same applies to the `quorum-state` file. A Kafka broker cannot start until an
//! operator deletes the damaged files.

use std::sync::Arc;

use bytes::Bytes;

use super::download::{DownloadStep, SnapshotDownload};
use super::metadata_log::{AppendResult, MetadataLog};
use super::or_halt;
use super::state::QuorumState;
use super::voters::VoterSet;
use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::config::{BrokerConfig, Switch};
use tribunal_model::context::{Context, Disk, IdleSkip};
use tribunal_model::error::StorageError;
use tribunal_model::event::{LogFact, Purpose};
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{
    BrokerId, CorrelationId, LeaderEpoch, LogDirectory, Offset, ProcessId, TopicPartition,
};
use tribunal_model::protocol::{
    FetchResponse, FetchSnapshotResponse, FetchedPartition, ReplicaState, Request, Response,
};
use tribunal_model::time::{Duration, Instant, Timers};

/// The backoff stops doubling after this many consecutive failures.
const MAX_BACKOFF_DOUBLINGS: u32 = 5;

/// The delay before reconnecting after a request timeout closed the connection
/// (`KafkaRaftManager.buildNetworkClient`).
const RECONNECT_BACKOFF: Duration = Duration::from_millis(50);

/// The configuration of an observer.
#[derive(Clone, Debug, PartialEq)]
pub struct ObserverSetup {
    pub me: BrokerId,
    /// The voters to contact initially. The observer later reads the voter set from its local log.
    pub voters: Vec<ProcessId>,
    pub config: BrokerConfig,
}

/// A broker's replica of the metadata log.
#[derive(Clone, Debug)]
pub struct Observer {
    setup: Arc<ObserverSetup>,
    /// The local log, or `None` before startup or if the disk failed during startup.
    log: Option<MetadataLog>,
    quorum: QuorumState,
    high_watermark: Offset,
    delivered_end: Offset,
    /// Whether a leader has sent the high watermark during the current incarnation.
    knows_high_watermark: bool,
    download: Option<SnapshotDownload>,
    in_flight: Option<InFlightFetch>,
    next_correlation: CorrelationId,
    next_voter: usize,
    failures: u32,
    timers: Timers<ObserverTimer>,
}

/// The metadata committed since the previous call to [`Observer::drain_committed`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommittedMetadata {
    /// The end offset and records of a snapshot that replaces all earlier metadata.
    pub snapshot: Option<(Offset, Vec<Bytes>)>,
    /// The committed records, in offset order. If `snapshot` is set, these records must be applied
    /// after the snapshot.
    pub records: Vec<(Offset, Bytes)>,
}

/// The fetch request that is awaiting a response.
#[derive(Clone, Copy, Debug)]
struct InFlightFetch {
    server: ProcessId,
    correlation: CorrelationId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ObserverTimer {
    /// Fires when the request times out.
    RequestTimeout,
    /// Fires when the retry backoff expires.
    Retry,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NextFetch {
    Immediately,
    AfterBackoff,
}

impl Observer {
    #[must_use]
    pub fn new(setup: ObserverSetup) -> Self {
        Self {
            setup: Arc::new(setup),
            log: None,
            quorum: QuorumState::default(),
            high_watermark: Offset::ZERO,
            delivered_end: Offset::ZERO,
            knows_high_watermark: false,
            download: None,
            in_flight: None,
            next_correlation: CorrelationId(0),
            next_voter: 0,
            failures: 0,
            timers: Timers::default(),
        }
    }

    /// Loads the log from disk and starts fetching.
    pub fn start(&mut self, cx: &mut Context<'_>) {
        let opened = Self::open(&self.setup, cx);
        let Some((quorum, log)) = or_halt(opened, cx) else { return };
        self.quorum = quorum;
        // A snapshot contains only committed records. Only a leader can confirm which of the later
        // records are committed.
        self.high_watermark = log.newest_snapshot().map_or(Offset::ZERO, |newest| newest.end);
        self.log = Some(log);
        self.fetch(cx);
    }

    /// Handles a response received on a [`Purpose::MetadataFetcher`] connection.
    pub fn handle_response(
        &mut self,
        from: ProcessId,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        let is_awaited = self.in_flight.is_some_and(|in_flight| {
            in_flight.server == from && in_flight.correlation == correlation
        });
        // Ignore a late response to a request that has already timed out.
        if !is_awaited {
            return;
        }
        // A broker that resumes from a pause may have both a response and an expired timeout
        // pending, and the timeout takes precedence. In Kafka, Java's NIO selector reports no ready
        // sockets if its timeout elapsed during the pause, so `NetworkClient` times out the request
        // and closes the connection. Until the broker reconnects, it keeps leading the partitions
        // that it led before the pause.
        if self.timers.due(&ObserverTimer::RequestTimeout).is_some_and(|at| at <= cx.mono()) {
            return self.handle_deadline(cx);
        }
        self.in_flight = None;
        self.timers.cancel(ObserverTimer::RequestTimeout);
        let result = match response {
            Response::Fetch(fetched) => {
                let result = self.handle_fetch_response(from, &fetched, cx);
                cx.reuse_fetch_response(fetched);
                result
            }
            Response::FetchSnapshot(chunk) => self.add_snapshot_chunk(from, &chunk, cx),
            other => panic!("unexpected response from {from} to a fetch: {:?}", other.api()),
        };
        match or_halt(result, cx) {
            Some(NextFetch::Immediately) => {
                self.failures = 0;
                self.fetch(cx);
            }
            Some(NextFetch::AfterBackoff) => self.back_off(cx),
            None => {}
        }
    }

    /// Handles a reset of the [`Purpose::MetadataFetcher`] connection to `from`.
    pub fn handle_disconnect(&mut self, from: ProcessId, cx: &mut Context<'_>) {
        if self.in_flight.is_some_and(|in_flight| in_flight.server == from) {
            self.in_flight = None;
            self.timers.cancel(ObserverTimer::RequestTimeout);
            self.back_off(cx);
        }
    }

    /// Handles all expired timers.
    pub fn handle_deadline(&mut self, cx: &mut Context<'_>) {
        while let Some((timer, causal_context)) = self.timers.pop_due(cx.mono()) {
            cx.resume(causal_context);
            match timer {
                ObserverTimer::RequestTimeout => {
                    let timed_out = self
                        .in_flight
                        .take()
                        .expect("the request timer runs only while a fetch is in flight");
                    cx.close(timed_out.server, Purpose::MetadataFetcher);
                    self.back_off(cx);
                    let reconnect_at = cx.mono().plus(RECONNECT_BACKOFF);
                    if self.timers.due(&ObserverTimer::Retry).is_some_and(|at| at < reconnect_at) {
                        self.timers.set(ObserverTimer::Retry, reconnect_at, cx.causal_context());
                    }
                }
                ObserverTimer::Retry => self.fetch(cx),
            }
        }
    }

    /// Returns the time at which [`Observer::handle_deadline`] must next be called.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    /// Returns the metadata committed since the previous call, in order (see
    /// `controller::records`). After a restart, this method returns nothing until a leader has sent
    /// the high watermark. It then starts from the newest snapshot, or from the start of the log if
    /// there is no snapshot.
    pub fn drain_committed(&mut self, cx: &mut Context<'_>) -> CommittedMetadata {
        let drained = self.try_drain(cx);
        or_halt(drained, cx).unwrap_or_default()
    }

    fn try_drain(&mut self, cx: &mut Context<'_>) -> Result<CommittedMetadata, StorageError> {
        let mut drained = CommittedMetadata::default();
        let Some(log) = self
            .log
            .as_ref()
            .filter(|_| self.knows_high_watermark && self.delivered_end < self.high_watermark)
        else {
            return Ok(drained);
        };
        let is_behind = log.newest_snapshot().is_some_and(|newest| newest.end > self.delivered_end);
        // The records covered by the snapshot may already have been deleted from the log.
        if is_behind && let Some((id, snapshot)) = log.load_snapshot(cx)? {
            drained.snapshot = Some((id.end, snapshot.records));
            self.delivered_end = id.end;
        }
        drained.records = log.records(self.delivered_end, self.high_watermark, cx)?;
        self.delivered_end = self.high_watermark;
        Ok(drained)
    }

    /// Returns the exclusive offset up to which [`Observer::drain_committed`] has consumed the log,
    /// including control records.
    #[must_use]
    pub fn delivered_end(&self) -> Offset {
        self.delivered_end
    }

    /// Returns the last known leader of the metadata quorum. The broker sends heartbeats,
    /// AlterPartition requests and forwarded requests to that leader.
    #[must_use]
    pub fn leader(&self) -> Option<ProcessId> {
        self.quorum.leader
    }

    /// Returns whether every record known to be committed has been delivered to the broker.
    #[must_use]
    pub fn is_up_to_date(&self) -> bool {
        self.knows_high_watermark && self.delivered_end >= self.high_watermark
    }

    /// Returns the exclusive end offset of the metadata that this broker knows to be committed.
    #[must_use]
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    fn open(
        setup: &ObserverSetup,
        cx: &mut Context<'_>,
    ) -> Result<(QuorumState, MetadataLog), StorageError> {
        let quorum = match QuorumState::read(cx) {
            // An observer has cast no vote, so it can safely forget this file.
            Err(StorageError::Corrupt { .. } | StorageError::Truncated(_)) => {
                QuorumState::default()
            }
            stored => stored?,
        };
        let voters = || VoterSet::initial(&setup.voters, true);
        let log = match MetadataLog::open(voters(), &setup.config, Switch::On, cx) {
            Err(StorageError::Corrupt { .. } | StorageError::Truncated(_)) => {
                Self::discard(cx)?;
                MetadataLog::open(voters(), &setup.config, Switch::On, cx)?
            }
            opened => opened?,
        };
        Ok((quorum, log))
    }

    /// Deletes an unreadable local log so that it can be fetched again. No other server depends on
    /// an observer's log.
    fn discard(cx: &mut Context<'_>) -> Result<(), StorageError> {
        let directory = DirectoryPath::Log(LogDirectory::FIRST, TopicPartition::METADATA);
        for name in cx.list(directory) {
            cx.delete(directory.file(name))?;
        }
        cx.sync_folder(directory)?;
        cx.emit(LogFact::LogDeleted { partition: TopicPartition::METADATA });
        Ok(())
    }

    fn fetch(&mut self, cx: &mut Context<'_>) {
        assert!(self.in_flight.is_none(), "at most one fetch may be in flight");
        let Some(log) = &self.log else { return };
        let replica = ReplicaState { broker: self.setup.me, epoch: None, directory: None };
        let request: Request = match &self.download {
            Some(download) => download
                .request(self.setup.config.quorum_fetch_snapshot_max_bytes, self.quorum.epoch)
                .into(),
            None => log.next_fetch(replica, self.quorum.epoch, &self.setup.config, cx),
        };
        let server = self.next_server();
        let correlation = self.next_correlation;
        self.next_correlation = CorrelationId(correlation.0.wrapping_add(1));
        self.in_flight = Some(InFlightFetch { server, correlation });
        self.timers.set(
            ObserverTimer::RequestTimeout,
            cx.mono().plus(self.setup.config.quorum_request_timeout),
            cx.causal_context(),
        );
        cx.request(server, Purpose::MetadataFetcher, correlation, request);
    }

    /// Chooses the server for the next fetch. The observer normally uses the leader, but rotates
    /// through the voters and the leader after a failure.
    fn next_server(&mut self) -> ProcessId {
        if let Some(leader) = self.quorum.leader.filter(|_| self.failures == 0) {
            return leader;
        }
        let mut voters: Vec<ProcessId> = match &self.log {
            Some(log) => log.voters().voters.iter().map(|key| key.voter).collect(),
            None => self.setup.voters.clone(),
        };
        // The local log may not yet list the leader as a voter.
        voters.extend(self.quorum.leader.filter(|leader| !voters.contains(leader)));
        let server =
            voters.get(self.next_voter % voters.len()).expect("a quorum has at least one voter");
        self.next_voter += 1;
        *server
    }

    /// Delays the next fetch. The delay doubles after each consecutive failure, up to 32 times
    /// `controller.quorum.retry.backoff.ms`.
    fn back_off(&mut self, cx: &mut Context<'_>) {
        self.download = None;
        let max_backoff =
            self.setup.config.quorum_retry_backoff.0 << self.failures.min(MAX_BACKOFF_DOUBLINGS);
        self.failures += 1;
        // Add jitter so that the brokers do not all retry at the same time (KIP-580).
        let distribution = Distribution::Range {
            low: max_backoff - max_backoff / 5,
            high: max_backoff,
            quiet: max_backoff,
        };
        let wait = cx.choose(
            ChoiceKind::Backoff,
            Subject::for_process(cx.process()).with_detail(Purpose::MetadataFetcher.number()),
            distribution,
        );
        self.timers.set(ObserverTimer::Retry, cx.mono().plus(Duration(wait)), cx.causal_context());
    }

    fn handle_fetch_response(
        &mut self,
        from: ProcessId,
        response: &FetchResponse,
        cx: &mut Context<'_>,
    ) -> Result<NextFetch, StorageError> {
        let item =
            response.partitions.iter().find(|item| item.partition == TopicPartition::METADATA);
        let Some(item) = item.filter(|_| response.error.is_none()) else {
            return Ok(NextFetch::AfterBackoff);
        };
        if item.error.is_some() {
            let Some(hint) = item.current_leader else { return Ok(NextFetch::AfterBackoff) };
            return self.apply_leader_hint(hint.epoch, Some(hint.leader.process()), cx);
        }
        let log = self.log.as_mut().expect("the log is opened before the first fetch");
        // A former leader appended records that were never committed.
        if let Some(diverging) = item.diverging_epoch {
            log.truncate(diverging, self.high_watermark, cx)?;
            return Ok(NextFetch::Immediately);
        }
        if let Some(id) = item.snapshot {
            self.download = Some(SnapshotDownload::new(id));
            return Ok(NextFetch::Immediately);
        }
        self.append_batches(from, item, cx)
    }

    /// Switches to the leader reported in an error response, if that information is newer than the
    /// observer's quorum state.
    fn apply_leader_hint(
        &mut self,
        epoch: LeaderEpoch,
        leader: Option<ProcessId>,
        cx: &mut Context<'_>,
    ) -> Result<NextFetch, StorageError> {
        let Some(leader) = leader else { return Ok(NextFetch::AfterBackoff) };
        // A lagging server may report a former leader.
        let is_new = epoch > self.quorum.epoch
            || (epoch == self.quorum.epoch && self.quorum.leader.is_none());
        if !is_new {
            return Ok(NextFetch::AfterBackoff);
        }
        self.quorum = QuorumState { epoch, leader: Some(leader), voted_for: None };
        self.quorum.write(Switch::On, cx)?;
        self.download = None;
        Ok(NextFetch::Immediately)
    }

    fn append_batches(
        &mut self,
        from: ProcessId,
        item: &FetchedPartition,
        cx: &mut Context<'_>,
    ) -> Result<NextFetch, StorageError> {
        let log = self.log.as_mut().expect("the log is opened before the first fetch");
        if !item.batches.is_empty()
            && log.append_fetched(&item.batches, from, cx)? == AppendResult::Rejected
        {
            return Ok(NextFetch::AfterBackoff);
        }
        // A new leader reports a high watermark of 0 until it has committed a record in its own
        // epoch.
        self.knows_high_watermark |= item.high_watermark > Offset::ZERO;
        self.high_watermark = self.high_watermark.max(item.high_watermark.min(log.end()));
        Ok(NextFetch::Immediately)
    }

    /// Adds a chunk to the snapshot download. When the download is complete, the snapshot replaces
    /// the log.
    fn add_snapshot_chunk(
        &mut self,
        from: ProcessId,
        response: &FetchSnapshotResponse,
        cx: &mut Context<'_>,
    ) -> Result<NextFetch, StorageError> {
        let Some(mut download) = self.download.take() else { return Ok(NextFetch::AfterBackoff) };
        match download.add_chunk(response) {
            DownloadStep::InProgress => self.download = Some(download),
            DownloadStep::Interrupted => {
                return self.apply_leader_hint(response.epoch, response.leader, cx);
            }
            DownloadStep::Complete(bytes) => {
                let log = self.log.as_mut().expect("the log is opened before the first fetch");
                if !log.install(download.id, bytes, from, cx)? {
                    return Ok(NextFetch::AfterBackoff);
                }
                self.high_watermark = self.high_watermark.max(download.id.end);
            }
        }
        Ok(NextFetch::Immediately)
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        skip.require(self.in_flight.is_some());
        self.timers.update_all(|_, at, renewal| skip.postpone_session(at, renewal));
    }
}
