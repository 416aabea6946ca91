//! Records a served cluster, which runs in real time on another thread. The user can look at its
//! past, but cannot change it.

use tribunal_console::internal::receive_notes;
use tribunal_console::remote::{Remote, RemoteCommand, RemoteUpdate};
use tribunal_core::time::{Duration, Timestamp};
use tribunal_screen::flow::LiveFlow;
use tribunal_screen::internal::{Coarseness, LiveHistory as _, RecordingLimits};

use crate::action::Action;
use crate::cluster_state::ClusterState;

/// The maximum number of updates that one frame takes, so that the keys stay responsive under a
/// heavy load.
const UPDATES_PER_FRAME: usize = 8;

#[derive(Clone)]
pub(crate) struct ServedCluster {
    remote: Remote,
    pub flow: LiveFlow,
    /// Whether the cluster has stopped.
    pub has_ended: bool,
}

/// Returns the notice about a limit that the recording has just reached.
fn coarseness_notice(before: Coarseness, now: Coarseness) -> Option<&'static str> {
    if now.has_stopped_counting && !before.has_stopped_counting {
        return Some(
            "The view has reached its limit of records, and no longer counts lost or duplicated ones.",
        );
    }
    (now.snapshots_until.is_some() && before.snapshots_until.is_none()).then_some(
        "The view has reached its memory limit. Older history now keeps only each fault and regular snapshots.",
    )
}

impl ServedCluster {
    pub fn new(remote: Remote, limits: RecordingLimits) -> Self {
        let (started, wall) = remote.started;
        let mut flow = LiveFlow::new(started);
        flow.set_correct_clock(wall.0 - Timestamp::RUN_START.plus(Duration(started.0)).0);
        flow.keep_history(limits);
        Self { flow, remote, has_ended: false }
    }

    pub fn address(&self) -> &str {
        &self.remote.address
    }

    /// Takes the cluster's new events. Returns its latest message for the user, if any.
    pub fn receive(&mut self) -> Option<String> {
        let mut message = None;
        let before = self.flow.coarseness();
        self.flow.add_notes(receive_notes(&self.remote));
        for _ in 0..UPDATES_PER_FRAME {
            match self.remote.receive() {
                Some(RemoteUpdate::Events(events, until)) => self.flow.extend(events, until),
                Some(RemoteUpdate::Client(process, name)) => self.flow.set_name(process, name),
                Some(RemoteUpdate::Message(text)) => message = Some(text),
                Some(RemoteUpdate::Ended) => self.has_ended = true,
                None => break,
            }
        }
        message.or_else(|| coarseness_notice(before, self.flow.coarseness()).map(str::to_owned))
    }

    #[cfg(not(target_family = "wasm"))]
    pub fn event_count(&self) -> u64 {
        self.flow.events().last().map_or(0, |last| last.step.0.into())
    }

    /// Saves the session so far as a trace. Returns whether the trace is complete.
    #[cfg(not(target_family = "wasm"))]
    pub fn save(&self, file: &std::path::Path) -> Result<bool, String> {
        tribunal_console::internal::save_session(&self.remote, file)
    }

    /// Injects a fault through the cluster's shell.
    pub fn perform(&self, action: &Action, cluster: &ClusterState<'_>) {
        let line = RemoteCommand::Line;
        self.remote.send(match action {
            Action::Crash(name) => line(format!("crash {name}")),
            Action::ReplaceDisk(name) => RemoteCommand::Fault(format!("replace-disk = \"{name}\"")),
            Action::Restart(name) => line(format!("restart {name}")),
            Action::Pause(name) => line(format!("pause {name}")),
            Action::Resume(name) => line(format!("resume {name}")),
            Action::Cut { process, peers } => line(format!("cut {process} {}", peers.join(","))),
            Action::Heal(name) => {
                line(format!("heal {name} {}", cluster.partitioned_from(name).join(",")))
            }
            Action::SkewClock { process, seconds } => line(format!("skew {process} {seconds}s")),
            // The menus of a served cluster offer only faults.
            _ => return,
        });
    }
}
