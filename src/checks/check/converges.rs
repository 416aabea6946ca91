//! `converges`: the cluster recovers within `heal-time` after the last fault ends.
//!
//! A *quiet period* is a span of `heal-time` in which no fault starts, continues or ends, no process starts or terminates, and no
//! application sends a new record. After a quiet period, all of these conditions must be true:
//!
//! * The metadata quorum has a leader if a majority of the voters is running.
//! * Every partition with a live ISR member, eligible leader replica or last known leader has a leader.
//! * Each ISR consists of all live replicas with readable logs, and those logs are identical.
//! * The high watermark equals the log end offset, unless the ISR is smaller than `min.insync.replicas`, in which case nothing is
//!   committed (KIP-966).
//! * Every send has completed, and every live broker has applied the committed metadata.
//! * No standalone consumer is stalled at a readable record (see `clients::stall`).
//! * Every group with a live consumer and a coordinator is stable and remains stable until the next disruption.
//!
//! The check fails if a condition is false at the first event after a quiet period, or at the end of the run. The check also fails
//! if a stable group receives a new assignment without a valid reason (see `group::assignment_stability`). The module `shared::quiet_period` decides when
//! to evaluate the conditions and when to postpone the evaluation.
//!
//! A partition that has a live replica but no replica that the controller can elect fails the check at the end of the run. No
//! quiet period is needed in that case, because waiting does not help. A run that skips its tail is exempt.
//!
//! The guarantee does not apply if a fault other than a crash never ends, or if authentication or authorization failed. The check
//! is not exercised if the run ends before a quiet period has passed.

use super::change::ObservedChange;
use super::clients::stall::StallDetector;
use super::finding::{CheckContext, CheckGuarantee, Finding, Violation};
use super::list::{Check, RunEnd, Shared};
use super::shared::convergence::first_unelectable;
use super::{CheckInfo, CheckResult, ViolationKind};
use tribunal_model::event::{Fact, NetworkFact, WorldFact};

#[derive(Clone, Debug, Default)]
pub(super) struct Converges {
    stalls: StallDetector,
    finding: Finding,
    /// Whether an ACL, a password, a token or a certificate caused a rejection. Such errors are permanent and may have
    /// terminated a client.
    has_rejections: bool,
    /// Whether a quiet period has passed since a process last started.
    is_quiet: bool,
}

fn is_rejection(fact: &Fact) -> bool {
    use NetworkFact::{AccessDenied, CertificateRefused, LoginRefused, TokenRefused};
    matches!(fact, Fact::Network(AccessDenied { .. } | CertificateRefused { .. } | LoginRefused { .. } | TokenRefused { .. }))
}

fn is_start(fact: &Fact) -> bool {
    matches!(fact, Fact::World(WorldFact::ProcessStarted { .. }))
}

impl Check for Converges {
    const INFO: CheckInfo = CheckInfo {
        name: "converges",
        sentence: "The cluster and its clients recover within `heal-time` after the last fault ends.",
        needs: "evaluations after a quiet period",
        unexercised: "the run ended before the cluster had been free of disruptions for `heal-time`",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        StallDetector::observes(fact) || is_rejection(fact) || is_start(fact)
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        self.has_rejections |= is_rejection(&ctx.event.fact);
        self.is_quiet &= !is_start(&ctx.event.fact);
        if shared.guarantees.steady_readers.contains(&ctx.event.process) {
            self.stalls.observe(ctx.event);
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        self.is_quiet |= matches!(change, ObservedChange::QuietPeriodEnded { .. });
        match change {
            ObservedChange::QuietPeriodEnded { unconverged: None, .. } => {
                self.finding.count_case();
                if let Some((location, detail)) = self.stalls.first_stalled(ctx, shared) {
                    self.finding.violate(ctx, ViolationKind("stalled-consumer"), Some(location), detail);
                }
            }
            ObservedChange::QuietPeriodEnded { unconverged: Some((kind, location, detail)), fault, group_step } => {
                self.finding.count_case();
                let violation = Violation::at(ctx.event, *kind, *location, detail.clone()).after(group_step);
                self.finding.add_unless_known_bug(fault, violation);
            }
            ObservedChange::AssignmentChanged { group } => {
                let detail =
                    format!("group {group} received a new assignment, although nothing had changed since the group became stable");
                let violation = Violation::at(ctx.event, ViolationKind("needless-rebalance"), None, detail);
                self.finding.add_violation(violation.after(shared.groups.group(group).map(|group| group.decided_at)));
            }
            _ => {}
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> CheckResult {
        // With unclean leader election, the controller may be about to elect a replica that has only just restarted.
        let may_recover = end.guarantees.skips_tail || (end.guarantees.unclean_leader_election && !self.is_quiet);
        if let Some(((kind, location, detail), fault)) =
            first_unelectable(end.ledger, end.liveness, end.names).filter(|_| !may_recover)
        {
            self.finding.add_unless_known_bug(fault, Violation::at_end(kind, location, detail));
        }
        let reason = if end.guarantees.never_healed { "a fault never ends" } else { "authentication or authorization failed" };
        let guarantee = CheckGuarantee::when(!end.guarantees.never_healed && !self.has_rejections, reason);
        self.finding.result(&Self::INFO, guarantee, end)
    }
}
