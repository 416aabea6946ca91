//! The builder for the faults of a [`ScenarioBuilder`](crate::ScenarioBuilder).

use super::draft::Draft;
use crate::error::ScenarioError;
use crate::error::SourceText;
use crate::file::{
    ClockJump, DiskFailure, FaultEntry, LinkDelay, LinkShare, OneOrMore, Percent, SignedTime, Time,
    Word,
};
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
pub struct FaultBuilder(pub(crate) Draft<FaultEntry>);

impl FaultBuilder {
    /// Returns the keys of the fault that `define` describes.
    #[doc(hidden)]
    pub fn entry(define: impl FnOnce(Self) -> Self) -> Result<FaultEntry, ScenarioError> {
        let draft = define(Self(Draft::default())).0;
        draft.error.map_or(Ok(draft.value), Err)
    }

    /// Fires the fault at `time`, measured from the start of the run.
    pub fn at(self, time: impl Into<Duration>) -> Self {
        Self(self.0.with(|fault| fault.at = Some(Time(time.into()))))
    }

    /// Fires the fault immediately after an event such as `p1 ack 2`.
    pub fn after(self, event: &str) -> Self {
        Self(self.0.with(|fault| fault.after = Some(event.to_owned())))
    }

    /// Kills a process. All data that the process has written survives, even if the data was not
    /// synced.
    pub fn crash(self, target: &str) -> Self {
        self.add_target(|fault| &mut fault.crash, target)
    }

    /// Powers off a server. Data that was not synced is lost.
    pub fn power_off(self, target: &str) -> Self {
        self.add_target(|fault| &mut fault.power_off, target)
    }

    /// Starts a controlled shutdown of a server, or closes a consumer.
    pub fn shutdown(self, target: &str) -> Self {
        self.add_target(|fault| &mut fault.shutdown, target)
    }

    /// Sets the delay after which a crashed, powered-off or shut-down process restarts. By default,
    /// the process never restarts.
    pub fn restart_after(self, time: impl Into<Duration>) -> Self {
        Self(self.0.with(|fault| fault.restart_after = Some(Time(time.into()))))
    }

    /// Pauses a process.
    pub fn pause(self, target: &str) -> Self {
        self.add_target(|fault| &mut fault.pause, target)
    }

    /// Resumes a paused process after `time`.
    pub fn resume_after(self, time: impl Into<Duration>) -> Self {
        Self(self.0.with(|fault| fault.resume_after = Some(Time(time.into()))))
    }

    /// Drops all messages between two processes or roles, such as `leader(orders-0)` and
    /// `followers(orders-0)`.
    pub fn cut(self, side_a: &str, side_b: &str) -> Self {
        self.set_once("cut", |fault| &mut fault.cut, [side_a.into(), side_b.into()])
    }

    /// Makes [`FaultBuilder::cut`] drop only the messages from its first side to its second side.
    pub fn one_way(self) -> Self {
        Self(self.0.with(|fault| fault.one_way = Some(true)))
    }

    /// Resets the open connections between two processes or roles.
    pub fn reset_connections(self, side_a: &str, side_b: &str) -> Self {
        self.set_once(
            "reset-connections",
            |fault| &mut fault.reset_connections,
            [side_a.into(), side_b.into()],
        )
    }

    /// Delays the messages from one process or role to another.
    pub fn delay(self, from: &str, to: &str, delay: impl Into<Duration>) -> Self {
        let link = LinkDelay {
            from: from.into(),
            to: to.into(),
            by: Time(delay.into()),
            ..LinkDelay::default()
        };
        self.set_once("delay", |fault| &mut fault.delay, link)
    }

    /// Drops a percentage of the packets from one process or role to another.
    pub fn loss(self, from: &str, to: &str, percent: u32) -> Self {
        let percent = Percent(percent.saturating_mul(10_000));
        self.set_once(
            "loss",
            |fault| &mut fault.loss,
            LinkShare { from: from.into(), to: to.into(), percent, ..LinkShare::default() },
        )
    }

    /// Powers off a server, which then restarts with an empty disk.
    pub fn replace_disk(self, target: &str) -> Self {
        self.add_target(|fault| &mut fault.replace_disk, target)
    }

    /// Restarts a process that is down.
    pub fn restart(self, target: &str) -> Self {
        self.add_target(|fault| &mut fault.restart, target)
    }

    /// Moves a process's wall clock forward.
    pub fn clock_forward(self, target: &str, time: impl Into<Duration>) -> Self {
        self.clock_jump(target, time.into(), 1)
    }

    /// Moves a process's wall clock backward.
    pub fn clock_backward(self, target: &str, time: impl Into<Duration>) -> Self {
        self.clock_jump(target, time.into(), -1)
    }

    /// Makes a server's disk fail.
    pub fn disk_fault(self, target: &str, fault: tribunal_model::event::DiskFault) -> Self {
        let disk = DiskFailure {
            of: target.into(),
            fault: Word(fault),
            file: None,
            times: None,
            stall: None,
            capacity: None,
        };
        self.set_once("disk", |fault| &mut fault.disk, disk)
    }

    /// Ends a network, clock or disk fault after the given duration.
    pub fn heal_after(self, time: impl Into<Duration>) -> Self {
        Self(self.0.with(|fault| fault.heal_after = Some(Time(time.into()))))
    }

    /// Adds other `[[faults]]` keys in TOML, such as
    /// `loss = { from = "b1", to = "b2", percent = 5 }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml(Some("faults"), "FaultBuilder::toml", text))
    }

    fn clock_jump(self, target: &str, time: Duration, sign: i64) -> Self {
        let by = SignedTime(sign * i64::try_from(time.0).unwrap_or(i64::MAX));
        self.set_once(
            "clock-jump",
            |fault| &mut fault.clock_jump,
            ClockJump { process: target.into(), by },
        )
    }

    fn add_target(self, key: fn(&mut FaultEntry) -> &mut Option<OneOrMore>, target: &str) -> Self {
        Self(self.0.with(|fault| key(fault).get_or_insert_default().0.push(target.to_owned())))
    }

    /// A second call is an error, because it would drop the first action.
    fn set_once<T>(
        mut self,
        name: &str,
        key: fn(&mut FaultEntry) -> &mut Option<T>,
        value: T,
    ) -> Self {
        if key(&mut self.0.value).replace(value).is_none() {
            return self;
        }
        let error = SourceText::new("FaultBuilder", name)
            .error(&(0..name.len()), format!("this fault already has `{name}`"));
        Self(self.0.fail(error.help("call `fault` once for each action")))
    }
}
