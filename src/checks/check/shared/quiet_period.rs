//! Decides when the whole cluster is quiet, which is `heal-time` after the last disruption.
//!
//! The controller can also change the cluster on its own initiative. For example, it moves
//! leadership back to the preferred replicas every `leader.imbalance.check.interval.seconds`. If
//! the convergence check is due within one second of a change by the controller, the check is
//! repeated one second later, at most three times. If a group coordinator moved, consumer groups
//! have an additional `heal-time` to converge, because their members may still be waiting on dead
//! connections.

use super::convergence::owed_work;

use crate::check::group::assignment_stability::AssignmentStability;
use crate::check::shared::state::SharedState;
use tribunal_model::plan::Guarantees;

use tribunal_model::time::{Duration, Instant};

/// The time that brokers may take to apply a metadata change.
const METADATA_APPLY_TIME: Duration = Duration::from_secs(1);
/// The maximum number of consecutive postponements. A cluster that never stops changing has not
/// converged.
const POSTPONEMENTS_MAX: u32 = 3;

/// The shortest interval at which the checks look for stalls.
const SAMPLE_INTERVAL_MIN: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct QuietPeriod {
    heal_time: Duration,
    /// The time at which convergence is evaluated next. After convergence has been evaluated, this
    /// field is `None` until the next disruption.
    due: Option<Instant>,
    /// The number of times that the convergence check was postponed because the cluster had just
    /// changed.
    postponements: u32,
    /// Whether consumer group assignments are currently required to stay unchanged.
    pub(in crate::check) assignment_stability: AssignmentStability,
    /// The last time that a broker became a group coordinator.
    coordinator_since: Instant,
    failed_links: u32,
    /// The time at which the checks next look for stalls, even if the cluster is not quiet.
    next_sample: Instant,
}

impl QuietPeriod {
    pub(in crate::check) fn new(guarantees: &Guarantees) -> Self {
        let heal_time = guarantees.heal_time;
        Self { heal_time, due: Some(Instant::ZERO.plus(heal_time)), ..Self::default() }
    }

    /// Restarts the `heal-time` countdown after a disruption.
    pub(in crate::check) fn on_disruption(&mut self, at: Instant) {
        self.due = Some(at.plus(self.heal_time));
        self.postponements = 0;
        self.assignment_stability.end();
    }

    /// Notes that a broker became a coordinator, either through a controller decision or because of
    /// a fault.
    pub(in crate::check) fn change_coordinator(&mut self, at: Instant) {
        self.coordinator_since = at;
        if self.assignment_stability.is_enforced() {
            self.assignment_stability.end();
            self.due = Some(at.plus(self.heal_time));
        }
    }

    /// Allows new group assignments after an admin operation.
    pub(in crate::check) fn expect_assignments(&mut self) {
        self.assignment_stability.end();
    }

    /// Notes that a network link failed (`is_down` is true) or was restored.
    pub(in crate::check) fn count_link_change(&mut self, is_down: bool) {
        self.failed_links =
            if is_down { self.failed_links + 1 } else { self.failed_links.saturating_sub(1) };
    }

    /// Returns whether it is time to evaluate convergence.
    pub(in crate::check) fn is_due(&self, at: Instant) -> bool {
        self.next_sample <= at || self.due.is_some_and(|due| due <= at)
    }

    /// Schedules the next search for stalls. Returns whether a quiet period has just ended.
    pub(in crate::check) fn advance(&mut self, state: &SharedState, now: Instant) -> bool {
        let interval = (self.heal_time.0 / 10).min(state.guarantees.notable_stall().0 / 3);
        self.next_sample = now.plus(Duration(interval).max(SAMPLE_INTERVAL_MIN));
        // A new quiet period starts when a failed link is restored or a paused process resumes.
        if self.due.take_if(|due| *due <= now).is_none()
            || self.failed_links > 0
            || state.liveness.has_paused_process()
        {
            return false;
        }
        let clocks_due = state.disruptions.clocks_caught_up_at().plus(self.heal_time);
        if now < clocks_due {
            self.due = Some(clocks_due);
            return false;
        }
        // A metadata record was just committed and has not reached all brokers. Wait briefly, and
        // then treat any broker that still has not applied the record as lagging.
        if state.liveness.is_any_lagging() && state.liveness.lagging_brokers(now).is_empty() {
            self.due = Some(now.plus(METADATA_APPLY_TIME));
            return false;
        }
        let has_converged = owed_work(state, now).is_empty();
        let is_changing = now.since(state.liveness.metadata_changed_at) < METADATA_APPLY_TIME;
        if !has_converged && is_changing && self.postpone(now.plus(METADATA_APPLY_TIME)) {
            return false;
        }
        // Members find a new coordinator only after their requests to the old coordinator have
        // timed out.
        let groups_due = self.coordinator_since.plus(self.heal_time);
        if groups_due > now {
            self.postpone(groups_due);
        } else if has_converged {
            self.assignment_stability.begin();
        }
        true
    }

    /// Schedules another evaluation. Returns false if the evaluation has been postponed too often.
    fn postpone(&mut self, until: Instant) -> bool {
        self.postponements += 1;
        self.due = Some(until).filter(|_| self.postponements <= POSTPONEMENTS_MAX);
        self.due.is_some()
    }
}
