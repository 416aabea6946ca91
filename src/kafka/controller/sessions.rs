//! Tracks broker sessions on the active controller.
//!
//! Each heartbeat extends the broker's session. The controller looks for expired sessions eight
//! times per timeout, and fences their brokers. Sessions are not stored in the metadata log. A
//! newly active controller starts a fresh session for every unfenced broker, so fencing never
//! depends on which heartbeats the previous controller received. Any other broker's session starts
//! with its first heartbeat.
//!
//! Invariant: a session expires `broker.session.timeout.ms` after the last heartbeat, as measured
//! by the controller's monotonic clock.
//!
//! See KIP-631 and Kafka's `BrokerHeartbeatManager` and `BrokerHeartbeatTracker`.

use tribunal_model::sorted::SortedMap;

use tribunal_model::context::{Context, IdleSkip};
use tribunal_model::ids::{BrokerId, BrokerSet, Offset};
use tribunal_model::internal::{Timer, session_check_interval};
use tribunal_model::time::{Duration, Instant, Timers};

/// The time after a fencing at which the controller looks for the next expired session
/// (`PeriodicTask.DEFAULT_IMMEDIATE_PERIOD_NS`).
const NEXT_FENCING_DELAY: Duration = Duration::from_millis(10);

/// The sessions of the registered brokers.
#[derive(Clone, Debug)]
pub(super) struct Sessions {
    timeout: Duration,
    expirations: Timers<BrokerId>,
    progress: SortedMap<BrokerId, BrokerProgress>,
    /// The time of a check for expired sessions, which then repeats. The checks that would find
    /// nothing need no timer. `None` means that the controller notices an expiry at once.
    first_check: Option<Instant>,
}

/// Tracks how much metadata a broker has applied during its current session.
#[derive(Clone, Copy, Debug, Default)]
struct BrokerProgress {
    /// The end offset of the metadata that the broker has applied.
    metadata_end: Option<Offset>,
    /// The offset after the last metadata record written for the broker's controlled shutdown. The
    /// broker may stop only after the other brokers have applied those records.
    shutdown_end: Option<Offset>,
}

impl Sessions {
    pub(super) fn new(timeout: Duration) -> Self {
        let (expirations, progress) = (Timers::default(), SortedMap::new());
        Self { timeout, expirations, progress, first_check: None }
    }

    /// Starts the periodic check for expired sessions.
    pub(super) fn start_checks(&mut self, now: Instant) {
        self.first_check = Some(now);
    }

    /// Starts a session without a heartbeat, as a controller does when it becomes active.
    pub(super) fn begin(&mut self, broker: BrokerId, cx: &Context<'_>) {
        self.progress.insert(broker, BrokerProgress::default());
        self.renew(broker, cx);
    }

    fn renew(&mut self, broker: BrokerId, cx: &Context<'_>) {
        self.expirations.set(broker, cx.mono().plus(self.timeout), cx.causal_context());
        cx.note_timer(|| Timer::BrokerSession(broker), Some(self.timeout));
    }

    /// Forgets the previous incarnation of a broker that has registered again.
    pub(super) fn end(&mut self, broker: BrokerId) {
        self.progress.remove(&broker);
        self.expirations.cancel(broker);
    }

    /// Returns whether this controller has begun the broker's controlled shutdown.
    pub(super) fn is_shutting_down(&self, broker: BrokerId) -> bool {
        self.progress.get(&broker).is_some_and(|progress| progress.shutdown_end.is_some())
    }

    /// Applies the result of a heartbeat. Fencing ends a shutdown, and any change of a registration
    /// discards the broker's metadata offset (`BrokerHeartbeatManager.register`).
    pub(super) fn apply_state(&mut self, broker: BrokerId, is_fenced: bool, has_changed: bool) {
        let progress = self.progress.entry(broker).or_default();
        if is_fenced {
            progress.shutdown_end = None;
        }
        if has_changed {
            progress.metadata_end = None;
        }
    }

    /// Extends a broker's session and records its metadata offset.
    pub(super) fn record_heartbeat(
        &mut self,
        broker: BrokerId,
        metadata_end: Offset,
        cx: &Context<'_>,
    ) {
        self.progress.entry(broker).or_default().metadata_end = Some(metadata_end);
        self.renew(broker, cx);
    }

    /// Makes a broker in controlled shutdown wait until the other brokers have applied the metadata
    /// up to `end`. `has_new_changes` is true if the current heartbeat produced new records.
    pub(super) fn await_metadata(&mut self, broker: BrokerId, end: Offset, has_new_changes: bool) {
        let progress = self.progress.entry(broker).or_default();
        // Ignore metadata records that are unrelated to the shutdown. Otherwise, a broker in a busy
        // cluster could wait forever.
        if has_new_changes || progress.shutdown_end.is_none() {
            progress.shutdown_end = Some(end);
        }
    }

    /// Returns whether the broker has an unexpired session.
    pub(super) fn is_valid(&self, broker: BrokerId, now: Instant) -> bool {
        self.expirations.due(&broker).is_some_and(|end| end > now)
    }

    /// Returns whether every broker in `others` has applied the controlled shutdown records of
    /// `broker`.
    pub(super) fn can_shut_down(&self, broker: BrokerId, others: BrokerSet) -> bool {
        let Some(shutdown_end) =
            self.progress.get(&broker).and_then(|progress| progress.shutdown_end)
        else {
            return false;
        };
        // A broker that has not yet sent a heartbeat to this controller may still be directing
        // clients to the old leaders.
        others.iter().all(|other| {
            self.progress
                .get(&other)
                .and_then(|progress| progress.metadata_end)
                .is_some_and(|end| end >= shutdown_end)
        })
    }

    /// Removes and returns a broker whose session has expired. The trace records the broker's last
    /// heartbeat as the cause of the events that follow.
    pub(super) fn pop_expired(&mut self, cx: &mut Context<'_>) -> Option<BrokerId> {
        let now = cx.mono();
        self.next_deadline().filter(|check| *check <= now)?;
        let (broker, causal_context) = self.expirations.pop_due(now)?;
        self.first_check = self.first_check.map(|_| now.plus(NEXT_FENCING_DELAY));
        cx.resume(causal_context);
        Some(broker)
    }

    /// Returns the time at which the controller notices the next expiry.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        let expiry = self.expirations.next_deadline()?;
        let Some(first) = self.first_check else { return Some(expiry) };
        let interval = session_check_interval(self.timeout).0;
        Some(first.plus(Duration(expiry.since(first).0.next_multiple_of(interval))))
    }

    pub(crate) fn skip_idle(&mut self, skip: &mut IdleSkip) {
        self.expirations.update_all(|_, at, renewal| skip.postpone_session(at, renewal));
    }
}
