//! The deterministic simulator that runs Kafka's state machines on a simulated network, disks and clocks.
//!
//! The entire state of a simulation is one value, the [`World`](world::World), so cloning that value forks a run. The simulator
//! repeatedly takes the earliest entry from an event queue. In each *turn*, one process handles one input, such as a message or a
//! timer, and returns the messages that it wants to send. Faults can crash or pause processes, disrupt links, corrupt disks and
//! skew clocks.
//!
//! Invariant: a run is fully determined by its scenario, seed and pinned choices. The simulator takes a
//! [`Scenario`](crate::scenario::Scenario) value and is independent of any file format. Only `host` uses threads or madsim.
//!
//! | file | content |
//! |---|---|
//! | [`world`], `queue` | the simulation loop and the event queue |
//! | `setup`, `event_log`, `growth` | the immutable configuration, the buffered events, and additions to a running simulation |
//! | `process`, `lifecycle`, `script` | per-process state; starts, crashes and pauses; scripted commands |
//! | `startup` | the order in which brokers, topics and clients appear at the start of a run |
//! | `network`, `carry` | connections and message delivery |
//! | `retransmission`, `connecting` | TCP's behavior under network faults |
//! | [`clock`], [`disk`] | the clocks and disk of each process |
//! | `faults`, `chaos` | fault injection and random fault generation |
//! | `roles`, `follow` | the current leaders and voters, derived from events |
//! | [`outside`], [`inputs`] | external clients that connect over sockets, and the recorded inputs needed to replay such a run |
//! | `service` | user programs that call simulated clients |
//! | [`host`] | three interchangeable ways to drive a simulation |

pub(crate) mod assertion;
#[path = "transport/delivery.rs"]
mod carry;
mod chaos;
pub mod clock;
#[path = "transport/connecting.rs"]
mod connecting;
pub mod disk;
mod distances;
pub mod effect;
mod event_log;
mod faults;
#[path = "world/follow.rs"]
mod follow;
#[path = "world/growth.rs"]
mod growth;
#[path = "transport/handshakes.rs"]
mod handshakes;
pub mod host;
pub mod inputs;
mod lifecycle;
#[path = "transport/network.rs"]
mod network;
#[path = "world/outside.rs"]
pub mod outside;
mod process;
mod queue;
#[path = "world/report.rs"]
pub mod report;
#[path = "transport/retransmission.rs"]
mod retransmission;
mod roles;
mod script;
#[path = "world/service.rs"]
mod service;
mod setup;
mod startup;
#[path = "transport/tokens.rs"]
mod tokens;
pub mod world;

pub use crate::compat::sim::*;
