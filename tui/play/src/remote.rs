//! Shows a served cluster, which runs in real time on another thread and cannot be rewound.

use tribunal_console::remote::{Remote, RemoteCommand, RemoteUpdate};
use tribunal_core::time::{Duration, Timestamp};
use tribunal_screen::flow::LiveFlow;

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

impl ServedCluster {
    pub fn new(remote: Remote) -> Self {
        let (started, wall) = remote.started;
        let mut flow = LiveFlow::new(started);
        flow.set_correct_clock(wall.0 - Timestamp::RUN_START.plus(Duration(started.0)).0);
        Self { flow, remote, has_ended: false }
    }

    pub fn address(&self) -> &str {
        &self.remote.address
    }

    /// Takes the cluster's new events. Returns its latest message for the user, if any.
    pub fn receive(&mut self) -> Option<String> {
        let mut message = None;
        for _ in 0..UPDATES_PER_FRAME {
            match self.remote.receive() {
                Some(RemoteUpdate::Events(events, until)) => self.flow.extend(events, until),
                Some(RemoteUpdate::Client(process, name)) => self.flow.set_name(process, name),
                Some(RemoteUpdate::Message(text)) => message = Some(text),
                Some(RemoteUpdate::Ended) => self.has_ended = true,
                None => break,
            }
        }
        message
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
