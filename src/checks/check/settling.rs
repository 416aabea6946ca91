//! Decides whether a cluster has recovered from its faults while its workload continues. A search
//! then starts its next fault.

use super::Checks;
use super::group::convergence::group_stalls;
use super::recovery::recovery_state;
use super::shared::convergence::cluster_stalls;
use super::shared::stalls::Stall;
use tribunal_model::time::Duration;

/// The kinds of stall that also occur briefly whenever a healthy cluster replicates a record.
const REPLICATING: [&str; 3] = ["unanswered-send", "stuck-high-watermark", "log-ends-differ"];

#[doc(hidden)]
impl Checks {
    /// Returns whether every ISR is complete, every group is stable, and no send has been pending
    /// for longer than `send_time`.
    pub fn has_recovered(&self, send_time: Duration) -> bool {
        let state = &self.state;
        let is_replicating = |stall: &Stall| REPLICATING.contains(&stall.detection.kind.0);
        let mut pending = state.history.sends.oldest_pending();
        pending.all(|send| state.now.since(state.sends.queued(send).at) <= send_time)
            && cluster_stalls(state, state.now).iter().all(is_replicating)
            && group_stalls(state).is_empty()
    }

    /// Returns whether the cluster has recovered, every send has completed, the replicas are
    /// identical and no transaction is open.
    pub fn is_settled(&self) -> bool {
        self.is_settled_in_skip() && !self.state.liveness.is_any_lagging()
    }

    /// Like [`Checks::is_settled`] while idle time is skipped. A skip can suspend the replication of
    /// a record that changes nothing, such as a repeated commit.
    pub fn is_settled_in_skip(&self) -> bool {
        recovery_state(self).is_cluster_drained() && self.has_recovered(Duration::ZERO)
    }
}
