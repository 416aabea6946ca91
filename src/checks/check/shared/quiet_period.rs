//! Decides when the cluster should have converged, which is `heal-time` after the last disruption.
//!
//! The controller can also change the cluster on its own initiative. For example, it moves leadership back to the preferred
//! replicas every `leader.imbalance.check.interval.seconds`. If the convergence check is due within one second of a change by the
//! controller, the check is repeated one second later, at most three times. If a group coordinator moved, consumer groups have an
//! additional `heal-time` to converge, because their members may still be waiting on dead connections.

use super::convergence::{NO_QUORUM_LEADER, first_unconverged, first_unconverged_group};
use crate::check::group::ObservedGroups;
use crate::check::group::assignment_stability::AssignmentStability;
use crate::check::guarantees::Guarantees;
use crate::check::shared::state::SharedState;
use crate::check::{KnownKafkaBug, LogPosition, ViolationKind};
use tribunal_model::event::{GroupFact, GroupId};
use tribunal_model::ids::Step;
use tribunal_model::time::{Duration, Instant};

/// The time that brokers may take to apply a metadata change.
const METADATA_APPLY_TIME: Duration = Duration::from_secs(1);
/// The maximum number of consecutive postponements. A cluster that never stops changing has not converged.
const POSTPONEMENTS_MAX: u32 = 3;

/// The kind, location and description of a convergence failure.
pub(in crate::check) type ConvergenceFailure = (ViolationKind, Option<LogPosition>, String);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct QuietPeriod {
    heal_time: Duration,
    /// The time at which convergence is evaluated next. After convergence has been evaluated, this field is `None` until the next
    /// disruption.
    due: Option<Instant>,
    /// The number of times that the convergence check was postponed because the cluster had just changed.
    postponements: u32,
    /// Whether consumer group assignments are currently required to stay unchanged.
    assignment_stability: AssignmentStability,
    /// The last time that a broker became a group coordinator.
    coordinator_since: Instant,
    failed_links: u32,
    /// Whether the cluster has failed to converge. After the first failure is reported, convergence is not evaluated again.
    has_failed: bool,
}

/// The result of evaluating whether the cluster has converged.
pub(in crate::check) struct ConvergenceResult {
    pub(in crate::check) unconverged: Option<ConvergenceFailure>,
    /// A known bug, if any, that would prevent Apache Kafka from converging in the same situation.
    pub(in crate::check) fault: Option<KnownKafkaBug>,
    /// If a consumer group has not converged, the step of the coordinator's latest decision about that group.
    pub(in crate::check) group_step: Option<Step>,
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

    /// Notes that a broker became a coordinator, either through a controller decision or because of a fault.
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

    /// Notes that a topic was created or deleted while groups existed.
    pub(in crate::check) fn change_topics(&mut self) {
        self.assignment_stability.change_topics();
    }

    /// Returns the group ID if the event `fact` gives the group a new assignment for no valid reason. Call this method before the
    /// event is applied.
    pub(in crate::check) fn unexpected_assignment<'a>(
        &mut self,
        groups: &ObservedGroups,
        fact: &'a GroupFact,
    ) -> Option<&'a GroupId> {
        let group = self.assignment_stability.evaluate(groups, fact);
        self.has_failed |= group.is_some();
        group
    }

    /// Notes that a network link failed (`is_down` is true) or was restored.
    pub(in crate::check) fn count_link_change(&mut self, is_down: bool) {
        self.failed_links = if is_down { self.failed_links + 1 } else { self.failed_links.saturating_sub(1) };
    }

    /// Returns whether it is time to evaluate convergence.
    pub(in crate::check) fn is_due(&self, at: Instant) -> bool {
        self.due.is_some_and(|due| due <= at)
    }

    /// Evaluates convergence at the end of a quiet period, before the next event is applied. Returns `None` if the convergence
    /// check is postponed or progress is not guaranteed.
    pub(in crate::check) fn evaluate(&mut self, state: &SharedState, now: Instant) -> Option<ConvergenceResult> {
        self.due = None;
        // Progress is not guaranteed while a link is down or a broker is paused. A new quiet period starts when the link is
        // restored or the broker resumes.
        if self.failed_links > 0 || state.liveness.has_paused_process() || self.has_failed {
            return None;
        }
        // A metadata record was just committed and has not reached all brokers. Wait briefly, and then treat any broker that still
        // has not applied the record as lagging.
        if state.liveness.is_any_lagging() && state.liveness.lagging_broker(now).is_none() {
            self.due = Some(now.plus(METADATA_APPLY_TIME));
            return None;
        }
        let mut unconverged = first_unconverged(state, now);
        let checks_groups = unconverged.is_none();
        let (group_failure, group_step) = checks_groups.then(|| first_unconverged_group(state)).flatten().unzip();
        unconverged = unconverged.or(group_failure);
        let groups_due = self.coordinator_since.plus(self.heal_time);
        // Members find a new coordinator only after their requests to the old coordinator have timed out.
        if checks_groups && unconverged.is_some() && self.postponements < POSTPONEMENTS_MAX && groups_due > now {
            self.postponements += 1;
            self.due = Some(groups_due);
            return None;
        }
        if unconverged.is_some()
            && self.postponements < POSTPONEMENTS_MAX
            && now.since(state.liveness.metadata_changed_at) < METADATA_APPLY_TIME
        {
            self.postponements += 1;
            self.due = Some(now.plus(METADATA_APPLY_TIME));
            return None;
        }
        let location = unconverged.as_ref().and_then(|(_, location, _)| *location).filter(|_| checks_groups);
        let is_leaderless = unconverged.as_ref().is_some_and(|(kind, ..)| *kind == NO_QUORUM_LEADER);
        let removed_leader =
            (is_leaderless && state.liveness.has_uncommitted_self_removal()).then_some(KnownKafkaBug::RemovedLeader);
        let fault = location.and_then(|location| state.groups.unassigned_bug(location.partition)).or(removed_leader);
        if unconverged.is_some() {
            self.has_failed = fault.is_none();
        } else if groups_due <= now {
            // Start requiring stable group assignments only now, because members may have needed this long to rejoin at a new
            // coordinator.
            self.assignment_stability.begin();
        } else if self.postponements < POSTPONEMENTS_MAX {
            self.postponements += 1;
            self.due = Some(groups_due);
        }
        Some(ConvergenceResult { unconverged, fault, group_step })
    }
}
