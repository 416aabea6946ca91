//! The builder for the faults of a [`ScenarioBuilder`](crate::ScenarioBuilder).

use crate::builder::table_builders::TableKeys;
use crate::error::ScenarioError;
use crate::value::Document;
use tribunal_model::time::Duration;

/// Configures a fault in a [`ScenarioBuilder`](crate::ScenarioBuilder): when it fires, what it does
/// and how it ends.
///
/// A target is either a process name (`b1`, `p1`) or a role, such as `leader(orders-0)`,
/// `controller` or `coordinator(billing)`. Roles are resolved when the fault fires. The functions
/// in [`target`](crate::target) build these names. To hit several processes at once, repeat the
/// action, as in `fault.crash("b1").crash("b2")`.
#[derive(Clone, Debug)]
#[must_use]
pub struct FaultBuilder(pub(crate) TableKeys);

impl FaultBuilder {
    /// Returns the keys of the fault that `define` describes.
    #[doc(hidden)]
    pub fn document(define: impl FnOnce(Self) -> Self) -> Result<Document, ScenarioError> {
        define(Self(TableKeys::default())).0.into_document()
    }

    /// Fires the fault at `time`, measured from the start of the run.
    pub fn at(self, time: impl Into<Duration>) -> Self {
        Self(self.0.set("at", time.into()))
    }

    /// Fires the fault immediately after an event such as `p1 ack 2`.
    pub fn after(self, event: &str) -> Self {
        Self(self.0.set("after", event))
    }

    /// Kills a process. All data that the process has written survives, even if the data was not
    /// synced.
    pub fn crash(self, target: &str) -> Self {
        Self(self.0.add_target("crash", target))
    }

    /// Powers off a server. Data that was not synced is lost.
    pub fn power_off(self, target: &str) -> Self {
        Self(self.0.add_target("power-off", target))
    }

    /// Starts a controlled shutdown of a server, or closes a consumer.
    pub fn shutdown(self, target: &str) -> Self {
        Self(self.0.add_target("shutdown", target))
    }

    /// Sets the delay after which a crashed, powered-off or shut-down process restarts. By default,
    /// the process never restarts.
    pub fn restart_after(self, time: impl Into<Duration>) -> Self {
        Self(self.0.set("restart-after", time.into()))
    }

    /// Pauses a process.
    pub fn pause(self, target: &str) -> Self {
        Self(self.0.add_target("pause", target))
    }

    /// Resumes a paused process after `time`.
    pub fn resume_after(self, time: impl Into<Duration>) -> Self {
        Self(self.0.set("resume-after", time.into()))
    }

    /// Drops all messages between two processes or roles, such as `leader(orders-0)` and
    /// `followers(orders-0)`.
    pub fn cut(self, side_a: &str, side_b: &str) -> Self {
        Self(self.0.set_once("cut", vec![side_a, side_b]))
    }

    /// Makes [`FaultBuilder::cut`] drop only the messages from its first side to its second side.
    pub fn one_way(self) -> Self {
        Self(self.0.set("one-way", true))
    }

    /// Resets the open connections between two processes or roles.
    pub fn reset_connections(self, side_a: &str, side_b: &str) -> Self {
        Self(self.0.set_once("reset-connections", vec![side_a, side_b]))
    }

    /// Delays the messages from one process or role to another.
    pub fn delay(self, from: &str, to: &str, delay: impl Into<Duration>) -> Self {
        Self(self.0.set_once(
            "delay",
            Document::from_entry("from", from).with("to", to).with("by", delay.into()),
        ))
    }

    /// Drops a percentage of the packets from one process or role to another.
    pub fn loss(self, from: &str, to: &str, percent: u32) -> Self {
        Self(self.0.set_once(
            "loss",
            Document::from_entry("from", from).with("to", to).with("percent", percent),
        ))
    }

    /// Powers off a server, which then restarts with an empty disk.
    pub fn replace_disk(self, target: &str) -> Self {
        Self(self.0.add_target("replace-disk", target))
    }

    /// Restarts a process that is down.
    pub fn restart(self, target: &str) -> Self {
        Self(self.0.add_target("restart", target))
    }

    /// Moves a process's wall clock forward.
    pub fn clock_forward(self, target: &str, time: impl Into<Duration>) -> Self {
        Self(self.0.set_once(
            "clock-jump",
            Document::from_entry("process", target).with("by", time.into()),
        ))
    }

    /// Moves a process's wall clock backward.
    pub fn clock_backward(self, target: &str, time: impl Into<Duration>) -> Self {
        let jump = format!("-{}", crate::format_time(time.into()));
        Self(
            self.0.set_once("clock-jump", Document::from_entry("process", target).with("by", jump)),
        )
    }

    /// Makes a server's disk fail.
    pub fn disk_fault(self, target: &str, fault: tribunal_model::event::DiskFault) -> Self {
        Self(self.0.set_once(
            "disk",
            Document::from_entry("of", target).with("fault", crate::disk_fault_name(fault)),
        ))
    }

    /// Ends a network, clock or disk fault after the given duration.
    pub fn heal_after(self, time: impl Into<Duration>) -> Self {
        Self(self.0.set("heal-after", time.into()))
    }

    /// Adds other `[[faults]]` keys in TOML, such as
    /// `loss = { from = "b1", to = "b2", percent = 5 }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml("FaultBuilder::toml", text))
    }
}
