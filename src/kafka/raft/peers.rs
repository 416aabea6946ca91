//! Tracks the in-flight request and the retry backoff for each quorum peer.
//!
//! A server has at most one request in flight to each peer, and backs off after a failure. This
//! module corresponds to Kafka's `RequestManager` and `ConnectionCache`.
//!
//! Invariant: a response is accepted only while its request is in flight. A role change discards
//! all in-flight requests, so the new role never receives responses meant for the old role.
//!
//! Kafka differs: the simulated backoff doubles after each consecutive failure, up to 32 times
//! `controller.quorum.retry.backoff.ms`. In Kafka, the network client adds an exponential backoff
//! before reconnecting.

use tribunal_model::sorted::SortedMap;

use tribunal_model::ids::{CorrelationId, ProcessId};
use tribunal_model::time::{Duration, Instant};

/// The backoff stops doubling after this many consecutive failures.
const MAX_BACKOFF_DOUBLINGS: u32 = 5;

/// The state of this server's requests to the other servers in the quorum.
#[derive(Clone, Debug, Default)]
pub(super) struct QuorumPeers {
    busy: SortedMap<ProcessId, PeerState>,
    failures: SortedMap<ProcessId, u32>,
    /// The send time of the oldest unanswered request on each connection, including requests sent
    /// in earlier roles.
    pub(super) awaiting_since: SortedMap<ProcessId, Instant>,
    next_correlation: CorrelationId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PeerState {
    Awaiting(CorrelationId),
    BackingOff,
}

impl QuorumPeers {
    pub(super) fn is_ready(&self, peer: ProcessId) -> bool {
        !self.busy.contains_key(&peer)
    }

    /// Returns whether a request to `peer` is in flight.
    pub(super) fn is_awaiting(&self, peer: ProcessId) -> bool {
        matches!(self.busy.get(&peer), Some(PeerState::Awaiting(_)))
    }

    /// Marks a request as in flight and returns its correlation ID.
    pub(super) fn begin(&mut self, peer: ProcessId, now: Instant) -> CorrelationId {
        // Keep the time of the oldest unanswered request, so that later requests do not extend the
        // timeout.
        self.awaiting_since.entry(peer).or_insert(now);
        let correlation = self.next_correlation;
        self.next_correlation = CorrelationId(correlation.0.wrapping_add(1));
        self.busy.insert(peer, PeerState::Awaiting(correlation));
        correlation
    }

    /// Returns whether a request to `peer` has timed out, even if it was sent in an earlier role.
    /// Kafka's `NetworkClient` closes a connection after a timeout, because later requests on that
    /// connection would also be lost.
    pub(super) fn is_unresponsive(&self, peer: ProcessId, now: Instant, timeout: Duration) -> bool {
        self.awaiting_since.get(&peer).is_some_and(|since| since.plus(timeout) <= now)
    }

    /// Notes that the connection to `peer` was closed and any request on it was lost.
    pub(super) fn disconnect(&mut self, peer: ProcessId) {
        self.awaiting_since.remove(&peer);
    }

    /// Marks a request as complete when its response arrives. Returns `false` if that request is
    /// not in flight.
    pub(super) fn complete_request(&mut self, peer: ProcessId, correlation: CorrelationId) -> bool {
        self.awaiting_since.remove(&peer);
        let is_awaited = self.busy.get(&peer) == Some(&PeerState::Awaiting(correlation));
        if is_awaited {
            self.busy.remove(&peer);
        }
        is_awaited
    }

    /// Resets the failure count of `peer` after a successful response.
    pub(super) fn record_success(&mut self, peer: ProcessId) {
        self.failures.remove(&peer);
    }

    /// Counts a failed request to `peer` and returns the backoff, which starts at
    /// `initial_backoff`.
    pub(super) fn record_failure(
        &mut self,
        peer: ProcessId,
        initial_backoff: Duration,
    ) -> Duration {
        self.busy.insert(peer, PeerState::BackingOff);
        let failures = self.failures.entry(peer).or_insert(0);
        let wait = Duration(initial_backoff.0 << (*failures).min(MAX_BACKOFF_DOUBLINGS));
        *failures = failures.saturating_add(1);
        wait
    }

    pub(super) fn end_back_off(&mut self, peer: ProcessId) {
        if self.busy.get(&peer) == Some(&PeerState::BackingOff) {
            self.busy.remove(&peer);
        }
    }

    pub(super) fn is_awaiting_any(&self) -> bool {
        self.busy.values().any(|state| matches!(state, PeerState::Awaiting(_)))
    }

    /// Discards all in-flight requests and backoffs.
    pub(super) fn clear_requests(&mut self) {
        self.busy.clear();
    }
}
