//! The fault, which the resolver and the generators create and the simulator runs.
//!
//! A [`Fault`] applies an [`Effect`] to its targets for some time. `kinds` says which targets each kind
//! of fault takes and how it ends. `describe` names a fault's processes for the trace, and `entry`
//! turns that description into the keys of a `[[faults]]` table.
//!
//! Tests: `tests/runs/faults/declarations.rs`.

pub(crate) mod admin_commands;
mod describe;
mod effect;
mod entry;
pub mod kinds;

pub use self::effect::{ClockOffset, Effect, Rate, Size, User};

use std::sync::Arc;

use crate::fault::kinds::{AllowedTargets, Ending, Sides};
use crate::model::faults::{Role, When};
use tribunal_model::event::{CrashKind, DiskFault, FaultDescription};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};

/// The extra latency of a stalled disk operation, unless the fault sets `stall`.
pub const DEFAULT_STALL: Duration = Duration::from_millis(500);

/// A scripted or generated fault.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Fault {
    pub when: When,
    pub action: Action,
    /// The duration of the fault, or `None` if the fault never ends or is instantaneous.
    pub lasts: Option<Duration>,
    /// The fault as the trace and messages show it.
    pub description: Arc<FaultDescription>,
    /// The line of the fault in the scenario file, or 0 for a generated fault.
    pub line: u32,
}

impl Fault {
    /// Creates a fault for a run in progress. A trace does not describe such a fault.
    #[must_use]
    pub fn new(at: Instant, action: Action, lasts: Option<Duration>) -> Self {
        Self { when: When::At(at), action, lasts, description: Arc::default(), line: 0 }
    }
}

/// An effect with its targets.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Action {
    pub effect: Effect,
    /// The affected processes, or the sending side of the affected links.
    pub targets: Vec<Selector>,
    /// The other side of the affected links. The list is empty for any other fault.
    pub peers: Vec<Selector>,
}

impl Action {
    /// Returns the targets whose processes the action affects directly. A link fault has none.
    #[must_use]
    pub fn victims(&self) -> &[Selector] {
        if self.effect.kind().is_link() { &[] } else { &self.targets }
    }

    /// Returns the `from` and `to` targets of a link fault.
    #[must_use]
    pub fn sides(&self) -> Option<(&[Selector], &[Selector])> {
        self.effect.kind().is_link().then_some((&self.targets, &self.peers))
    }

    /// Returns the targets, followed by the peers.
    pub fn selectors(&self) -> impl Iterator<Item = &Selector> {
        self.targets.iter().chain(&self.peers)
    }
}

impl Effect {
    /// A network partition in both directions.
    pub const PARTITION: Self = Self::Cut { one_way: false, flap: None };

    /// Returns a failure of a whole disk. A stall affects `stalled_calls` operations, and any other
    /// failure ignores both `stall` and `stalled_calls`.
    #[must_use]
    pub fn disk_failure(failure: DiskFault, stall: Duration, stalled_calls: u32) -> Self {
        let is_stall = failure == DiskFault::Stalled;
        let stall = is_stall.then_some(stall);
        let times = is_stall.then_some(stalled_calls);
        Self::Disk { failure, file: None, stall, times, capacity: None }
    }

    /// Applies the effect to processes.
    #[must_use]
    pub fn on(self, targets: Vec<Selector>) -> Action {
        self.between(targets, Vec::new())
    }

    /// Applies the effect to the links from `targets` to `peers`.
    #[must_use]
    pub fn between(self, targets: Vec<Selector>, peers: Vec<Selector>) -> Action {
        Action { effect: self, targets, peers }
    }

    /// Completes an effect that has no targets, such as an admin command.
    #[must_use]
    pub fn on_cluster(self) -> Action {
        self.on(Vec::new())
    }

    /// Returns whether the effect applies to processes or links, rather than to the whole cluster.
    #[must_use]
    pub fn needs_targets(&self) -> bool {
        let kind = self.kind();
        kind.sides != Sides::None || kind.allowed == AllowedTargets::Server
    }

    #[must_use]
    pub fn ending(&self) -> Ending {
        self.kind().effective_ending(matches!(self, Self::ForgetConnections { idle: Some(_) }))
    }

    /// Returns whether the effect ends automatically after it has affected a number of calls.
    pub(crate) fn is_self_limiting(&self) -> bool {
        match self {
            Self::Disk { times, .. } => times.is_some(),
            Self::Response { response } => response.times.is_some(),
            _ => false,
        }
    }

    /// Returns whether the effect concerns permissions, passwords, tokens or certificates.
    #[must_use]
    pub fn is_security_fault(&self) -> bool {
        matches!(
            self,
            Self::Revoke { .. }
                | Self::ChangePassword { .. }
                | Self::RenewCertificates { .. }
                | Self::TokenOutage { .. }
        )
    }

    /// Returns what a process loses, if the effect kills it.
    #[must_use]
    pub fn crash_kind(&self) -> Option<CrashKind> {
        match self {
            Self::Crash => Some(CrashKind::Process),
            Self::PowerOff => Some(CrashKind::Power),
            Self::ReplaceDisk => Some(CrashKind::DiskReplaced),
            _ => None,
        }
    }
}

/// Selects the processes that a fault affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Selector {
    Process(ProcessId),
    /// The processes that have this role when the fault fires.
    Role(Role),
    /// The external applications that have joined this group. `members(GROUP)` selects them if no
    /// simulated consumer belongs to the group.
    ExternalMembers(String),
}

impl Selector {
    pub(crate) fn selects_servers(&self) -> bool {
        match self {
            Self::Process(process) => !matches!(process, ProcessId::Client(_)),
            Self::Role(role) => role.selects_servers(),
            Self::ExternalMembers(_) => false,
        }
    }

    pub(crate) fn selects_multiple(&self) -> bool {
        match self {
            Self::Process(_) => false,
            Self::Role(role) => role.selects_multiple(),
            Self::ExternalMembers(_) => true,
        }
    }
}
