//! The hosts that drive the simulation loop.
//!
//! A host steps the state machines of a simulation but makes no decisions, so all three hosts
//! produce the same trace.
//!
//! * `plain` is a simple loop.
//! * `inline` runs the same loop in a madsim task. madsim intercepts the system clock and random
//!   number generator. If a state machine uses the system clock or random number generator, the
//!   `inline` and `plain` hosts produce different trace hashes.
//! * `nodes` runs each process as a madsim node whose task owns the state machine. A crash kills
//!   the node.
//!
//! The `inline` and `nodes` hosts require `--cfg madsim` and the `madsim` feature. In other builds,
//! [`HostKind::available`] returns an error for those hosts.

pub(crate) mod forks;
#[cfg(all(madsim, feature = "madsim"))]
mod inline;
#[cfg(all(madsim, feature = "madsim"))]
mod mailbox;
#[cfg(all(madsim, feature = "madsim"))]
mod nodes;
mod plain;
#[doc(hidden)]
pub mod sender;
mod session;
#[cfg(all(madsim, feature = "madsim"))]
mod thread;

use std::panic::Location;
use std::sync::atomic::{AtomicBool, Ordering};

use super::report::FaultEffect;
use super::world::World;
use tribunal_model::choice::Pin;
use tribunal_model::event::Event;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::Scenario;

pub use session::Session;

static IS_ABANDONED: AtomicBool = AtomicBool::new(false);

/// Ends every current and future run of this process at its next turn. Only a program that is about
/// to save its events and exit may call this function, because such runs have no valid verdict.
#[doc(hidden)]
pub fn abandon_runs() {
    IS_ABANDONED.store(true, Ordering::Relaxed);
}

pub(crate) fn is_abandoned() -> bool {
    IS_ABANDONED.load(Ordering::Relaxed)
}

/// The host that drives a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostKind {
    /// Runs the simulation in a simple loop.
    Plain,
    /// Runs the simulation loop as a single madsim task.
    Inline,
    /// Runs each process as a separate madsim node.
    Nodes,
}

/// The parameters of a run, apart from the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunOptions {
    pub host: HostKind,
    /// The seed for the simulation's random choices.
    pub seed: u64,
    /// The random choices to pin, in addition to those that the scenario pins.
    pub pins: Vec<Pin>,
    /// The seed for madsim's scheduler. The trace must not depend on this seed.
    pub madsim_seed: u64,
}

impl RunOptions {
    /// Returns the options for running the given seed on the plain host.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        Self { host: HostKind::Plain, seed, pins: Vec::new(), madsim_seed: 0 }
    }
}

/// The result of a run, excluding its events.
#[derive(Clone, Debug, PartialEq)]
pub struct RunSummary {
    pub host: HostKind,
    pub turns: u64,
    pub events: u64,
    /// The elapsed simulated time.
    pub simulated: Duration,
    pub faults: Vec<FaultEffect>,
    /// The pinned choices that the run never used.
    pub unmet_pins: Vec<Pin>,
    /// The panic message, if a failed state machine assertion ended the run.
    pub failed_assertion: Option<String>,
}

/// A callback that receives every event in order, along with the source location that emitted it.
pub type Observer<'a> = &'a mut dyn FnMut(&Event, &'static Location<'static>);

/// Runs a scenario to completion. Falls back to the plain host if the requested host is
/// unavailable.
pub fn run(scenario: &Scenario, options: &RunOptions, observe: Observer<'_>) -> RunSummary {
    let host = options.host.available().unwrap_or(HostKind::Plain);
    match host {
        HostKind::Plain => plain::run(scenario, options, observe),
        #[cfg(all(madsim, feature = "madsim"))]
        HostKind::Inline => thread::run(scenario, options, observe, inline::run),
        #[cfg(all(madsim, feature = "madsim"))]
        HostKind::Nodes => thread::run(scenario, options, observe, nodes::run),
        #[cfg(not(all(madsim, feature = "madsim")))]
        HostKind::Inline | HostKind::Nodes => plain::run(scenario, options, observe),
    }
}

impl HostKind {
    /// Returns the name used for this host on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Inline => "inline",
            Self::Nodes => "nodes",
        }
    }

    /// Checks that this build supports this kind of host. If it does not, returns an error message
    /// that says which host to use instead.
    pub fn available(self) -> Result<Self, &'static str> {
        match self {
            Self::Inline | Self::Nodes if cfg!(not(all(madsim, feature = "madsim"))) => {
                Err("the `inline` and `nodes` hosts require a build with madsim; the `plain` host \
                     produces the same trace")
            }
            Self::Plain | Self::Inline | Self::Nodes => Ok(self),
        }
    }
}

#[doc(hidden)]
pub fn summary(world: &World, host: HostKind) -> RunSummary {
    RunSummary {
        host,
        turns: world.turns(),
        events: u64::from(world.next_step().0),
        simulated: world.now().since(Instant::ZERO),
        faults: world.fault_effects(),
        unmet_pins: world.unmet_pins(),
        failed_assertion: world.failed_assertion().map(str::to_owned),
    }
}
