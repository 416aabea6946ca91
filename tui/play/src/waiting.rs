//! Finds the times at which the cluster only waits for a timer, so that playback can pass them
//! quickly.
//!
//! Playback keeps its speed while the user races against a timer: before an automatic offset
//! commit, during an open transaction, and while a follower that is cut off is still in the ISR.

use tribunal_core::event::GroupState;
use tribunal_core::ids::ProcessId;
use tribunal_core::time::Duration;
use tribunal_core::trace::View;
use tribunal_core::trace::view::{GroupView, ProcessState, ProcessView};
use tribunal_screen::flow::StepKind;

use crate::playground::Playground;

/// The time after a disruption for which playback keeps its speed.
const WAIT_MIN: Duration = Duration::from_millis(500);
/// The time after which a wait is longer than a broker's session.
const LONG_WAIT: Duration = Duration::from_secs(10);
/// The time after which even `delivery.timeout.ms` has expired, so that only the user can repair
/// the cluster.
const WAIT_MAX: Duration = Duration::from_secs(125);
/// The factors by which playback is faster at the start of a wait, and after [`LONG_WAIT`].
const SPEEDUPS: (u64, u64) = (4, 16);

/// Returns whether the controller has yet to fence a broker that has failed, or to unfence a broker
/// that has returned.
fn awaits_controller(view: &View, broker: &ProcessView) -> bool {
    let Some((controller, _)) = view.quorum_leader().filter(|_| broker.registration.is_some())
    else {
        return false;
    };
    let sends_heartbeats =
        broker.state == ProcessState::Up && !view.is_link_down(broker.process, controller);
    if sends_heartbeats {
        broker.is_fenced() || broker.has_stale_registration()
    } else {
        !broker.is_fenced()
    }
}

/// Returns whether a group is rebalancing or has a member whose session is running out.
fn awaits_members(view: &View, group: &GroupView) -> bool {
    let sends_heartbeats = |process: ProcessId| {
        view.process(process).is_some_and(|it| it.state == ProcessState::Up)
            && group.coordinator.is_none_or(|coordinator| !view.is_link_down(process, coordinator))
    };
    let live_members = group
        .consumers
        .iter()
        .filter(|it| it.member.is_some() && sends_heartbeats(it.process))
        .count();
    live_members < group.members.len()
        || !matches!(
            group.state,
            None | Some(GroupState::Stable | GroupState::Empty | GroupState::Dead)
        )
}

impl Playground {
    /// Returns the factor by which playback is faster because a crash, a rebalance or a retry is
    /// waiting for a timer.
    pub(crate) fn speedup(&self) -> Option<u64> {
        let (view, now) = (&self.cursor.view, self.cursor.now);
        let action = self.session()?.actions_until(now).last().map(|action| action.at);
        let mut recent = self
            .past_steps()
            .map(|(step, _)| step)
            .take_while(|step| now.since(step.at) < WAIT_MAX);
        let disruption = recent.find(|it| {
            matches!(
                it.kind,
                StepKind::Down | StepKind::Up | StepKind::Fault | StepKind::Heal | StepKind::Join
            )
        });
        let waited = now.since(action.max(disruption.map(|step| step.at))?);
        if !(WAIT_MIN..WAIT_MAX).contains(&waited) || self.slowdown().is_some() {
            return None;
        }
        let is_waiting = view.processes().iter().any(|process| awaits_controller(view, process))
            || view.groups().any(|group| awaits_members(view, group))
            || self.flow().totals(view).waited >= Duration::from_secs(1);
        is_waiting.then_some(if waited < LONG_WAIT { SPEEDUPS.0 } else { SPEEDUPS.1 })
    }

    /// Returns whether playback is passing quickly over a wait.
    pub(crate) fn is_fast_forwarding(&self) -> bool {
        self.is_running() && self.speedup().is_some()
    }
}
