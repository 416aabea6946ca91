//! `converges`: the cluster recovers within `heal-time` after the last fault ends.
//!
//! A *quiet period* is a span of `heal-time` in which no fault starts, continues or ends, no
//! process starts or terminates, and no application sends a new record. After a quiet period, all
//! of these conditions must be true:
//!
//! * The metadata quorum has a leader if a majority of the voters is running.
//! * Every partition with a live ISR member, eligible leader replica or last known leader has a
//!   leader.
//! * Each ISR consists of all live replicas with readable logs, and those logs are identical.
//! * The high watermark equals the log end offset, unless the ISR is smaller than
//!   `min.insync.replicas`, in which case nothing is committed (KIP-966).
//! * Every send has completed, and every live broker has applied the committed metadata.
//! * No standalone consumer is stalled at a readable record (see `clients::stall`).
//! * Every group with a live consumer and a coordinator is stable and remains stable until the next
//!   disruption.
//!
//! The check fails if a condition is false at its deadline (see `shared::stalls`). Each partition,
//! group and client has a separate deadline, so activity elsewhere cannot hide a violation. The
//! check also fails if a stable group receives a new assignment without a valid reason (see
//! `group::assignment_stability`).
//!
//! A partition that has a live replica but no replica that the controller can elect fails the check
//! at the end of the run. No quiet period is needed in that case, because waiting does not help.
//!
//! The end of a complete recovery phase also counts as a quiet period.

use super::change::ObservedChange;
use super::clients::stall::StallDetector;
use super::finding::{CheckContext, Finding};
use super::group::convergence::dependencies;
use super::list::{Check, RunEnd, Shared};
use super::shared::convergence::{owed_work, unelectable};
use super::{CheckText, ViolationKind};
use crate::check::shared::stalls::StallTracker;
use crate::check::violation::{Detection, Particulars};
use tribunal_model::event::{Fact, WorldFact};

#[derive(Clone, Debug, Default)]
pub(super) struct Converges {
    stalls: StallDetector,
    finding: Finding,
    tracker: StallTracker,
    /// Whether a quiet period has passed since a process last started.
    is_quiet: bool,
}

fn is_start(fact: &Fact) -> bool {
    matches!(fact, Fact::World(WorldFact::ProcessStarted { .. }))
}

impl Converges {
    fn evaluate(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, is_quiet: bool) {
        self.is_quiet |= is_quiet;
        self.finding.count_cases(is_quiet.into());
        let mut stalls = owed_work(shared, ctx.event.at);
        stalls.extend(self.stalls.stalled(ctx, shared, is_quiet));
        self.tracker.evaluate(ctx, shared, stalls, is_quiet, &mut self.finding);
    }
}

impl Check for Converges {
    const INFO: CheckText = CheckText {
        sentence: "The cluster and its clients recover within `heal-time` after the last fault \
                   ends.",
        needs: "evaluations after a quiet period",
        unexercised: "the run ended before the cluster had been free of disruptions for \
                      `heal-time`",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        StallDetector::observes(fact) || is_start(fact)
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        self.is_quiet &= !is_start(&ctx.event.fact);
        self.stalls.observe(ctx.event, shared);
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::ProgressDue { is_quiet } => self.evaluate(ctx, shared, is_quiet),
            ObservedChange::AssignmentChanged { group } => {
                let detail = format!(
                    "group {group} received a new assignment, although no fault or action had \
                     occurred since the group became stable"
                );
                let detection = Detection::new(ViolationKind("needless-rebalance"), None, detail)
                    .in_group(group);
                let decided = shared.groups.group(group).map(|group| group.decided_at);
                self.finding.report(
                    ctx,
                    detection
                        .after(decided)
                        .with(Particulars::Stalled(dependencies(shared, group))),
                );
            }
            _ => {}
        }
    }

    fn finish(mut self, end: &RunEnd<'_>) -> Finding {
        let state = end.state;
        for ledger in state.ledger.data_partitions().filter(|_| !state.guarantees.skips_tail) {
            // With unclean leader election, the controller may be about to elect a replica that has
            // only just restarted.
            let may_recover = || {
                !self.is_quiet
                    && state.retention_state.allows_unclean_election(ledger.partition.topic)
            };
            if let Some(detection) = unelectable(state, ledger).filter(|_| !may_recover()) {
                self.finding.report_at_end(end, detection);
            }
        }
        self.finding
    }
}
