//! The interface through which a state machine moves its timers past a period of idle time.
//!
//! A state machine passes each timer of a repeating exchange or task to an [`IdleSkip`]. Any other
//! timer keeps its deadline and therefore ends the skip.

use crate::ids::Step;
use crate::time::{CausalContext, Duration, Instant, Timestamp};

/// The cluster's recent activity, in the monotonic time of one process.
#[derive(Clone, Copy, Debug)]
pub struct LastActivity {
    /// The last event that was not a repetition, such as a send or the commit of a new offset.
    pub traffic: Instant,
    /// The wall clock time of `traffic`.
    pub traffic_wall: Timestamp,
    /// The last append to `__consumer_offsets`, which can be a repeated commit.
    pub commit: Instant,
    /// A time at which the last fault or change of membership had spread through the cluster.
    pub settled: Instant,
    /// The first step after `settled`.
    pub settled_step: Step,
}

/// A period of monotonic time that is skipped, and what a state machine has reported about it.
#[derive(Clone, Debug)]
pub struct IdleSkip {
    pub start: Instant,
    pub end: Instant,
    pub last: LastActivity,
    /// Whether the state machine is a copy that only shows how long the original has no work.
    pub is_probe: bool,
    /// Whether the state machine has unfinished work, which rules out a skip.
    pub is_busy: bool,
    /// The longest skip that the state machine allows.
    pub max_length: Duration,
    /// The next deadline and the period of each task that may find work.
    pub tasks: Vec<(Instant, Duration)>,
}

impl IdleSkip {
    /// Creates a skip from `start` to `end`.
    #[must_use]
    pub fn new(start: Instant, end: Instant, last: LastActivity, is_probe: bool) -> Self {
        Self {
            start,
            end,
            last,
            is_probe,
            is_busy: false,
            max_length: Duration::MAX,
            tasks: Vec::new(),
        }
    }

    /// Rules out the skip unless `is_idle` is true.
    pub fn require(&mut self, is_idle: bool) {
        self.is_busy |= !is_idle;
    }

    /// Moves a time that belongs to an exchange of heartbeats or fetches. The exchange continues
    /// after the skip where it stopped.
    pub fn postpone(&self, at: &mut Instant) {
        *at = at.plus(self.end.since(self.start));
    }

    /// Postpones the end of a session, which was last renewed in `renewal`. A session without a
    /// recent renewal may be about to expire, so it rules out the skip.
    pub fn postpone_session(&mut self, at: &mut Instant, renewal: CausalContext) {
        self.require(renewal.cause != Step::NONE && renewal.cause >= self.last.settled_step);
        self.postpone(at);
    }

    /// Postpones the deadline of a fetch that waits for up to `wait`. A whole fetch must have
    /// returned nothing since the last traffic.
    pub fn postpone_fetch(&mut self, at: &mut Instant, wait: Duration) {
        self.require(self.start.since(self.last.traffic) > wait.plus(wait));
        self.postpone(at);
    }

    /// Moves a periodic task to its first run after the skip. The simulator ends the skip at the
    /// first run that has work.
    pub fn periodic(&mut self, at: &mut Instant, period: Duration) {
        self.tasks.push((*at, period));
        *at = next_run(*at, period, self.end);
    }

    /// Moves a periodic action to its first run after the skip, if the action has run after `since`
    /// and would only be repeated.
    pub fn repeating(&self, at: &mut Instant, period: Duration, since: Instant) {
        if at.since(since) > period {
            // A probe runs the tasks that are due at its end, and must not mistake this action for
            // their work.
            *at = next_run(*at, period, self.end.plus(Duration(self.is_probe.into())));
        }
    }
}

fn next_run(first: Instant, period: Duration, earliest: Instant) -> Instant {
    first.plus(Duration(earliest.since(first).0.div_ceil(period.0.max(1)).saturating_mul(period.0)))
}
