//! The simulator: the world as a value, and the hosts that run it.
//!
//! * [`world`]: [`World`](world::World) advances by turns; `setup` is its constant part, `event_log` has its new events, `growth`
//!   adds to it.
//! * `queue`: the order of all that happens.
//! * `process`: the machines and the state that the world keeps for each; `lifecycle` starts, crashes and pauses them; `script` has
//!   their commands.
//! * `network`: connections; `carry` moves the messages, `retransmission` and `connecting` do what TCP does about a fault. [`clock`] and [`disk`]: the clocks and disks of processes.
//! * `faults`: the faults of a run, what they wait for, whom they strike and what they do; `chaos` draws the random ones.
//!   `roles` knows leaders and voters as committed, and `follow` keeps it up to date.
//! * [`outside`]: clients that are connected from outside, over sockets. [`inputs`]: what such a run depends on besides its seed.
//! * `service`: programs of the user's, which call their clients and take their replies out.
//! * [`host`]: three ways to run the same world.
//!
//! Invariant: a run is (scenario, seed, pins). The world takes a [`Scenario`](crate::scenario::Scenario) as a value and knows no
//! file format. Only `host` knows threads and madsim.

pub(crate) mod assertion;
mod carry;
mod chaos;
pub mod clock;
mod connecting;
pub mod disk;
mod distances;
pub mod effect;
mod event_log;
mod faults;
mod follow;
mod growth;
mod handshakes;
pub mod host;
pub mod inputs;
mod lifecycle;
mod network;
pub mod outside;
mod process;
mod queue;
pub mod report;
mod retransmission;
mod roles;
mod script;
mod service;
mod setup;
pub mod world;

pub use crate::compat::sim::*;
