//! The deterministic simulator that runs Kafka's state machines on a simulated network, disks and
//! clocks.
//!
//! The entire state of a simulation is one value, the [`World`](world::World), so cloning that
//! value forks a run. The simulator repeatedly takes the earliest entry from an event queue. In
//! each *turn*, one process handles one input, such as a message or a timer, and returns the
//! messages that it wants to send. Faults can crash or pause processes, disrupt links, corrupt
//! disks and skew clocks.
//!
//! Invariant: a run is fully determined by its scenario, seed and pinned choices. The simulator
//! takes a [`Scenario`](tribunal_scenario::Scenario) value and is independent of any file format.
//! Only `host` uses threads or madsim.
//!
//! `World` consists of parts that own their state, such as the transport, the faults and one slot
//! for each process. The parts share a `SimEnv`. Only the code in `world` can see the fields of
//! `World`, and that code passes the results of one part to another.
//!
//! | file | content |
//! |---|---|
//! | [`world`] | the simulation loop, the code that connects the parts, and the calls for hosts and services |
//! | `env`, `queue`, `event_log` | the time, the event queue, random choices and the buffered events |
//! | `setup`, `latencies` | the immutable configuration |
//! | `process`, `lifecycle`, `script` | per-process state; starts, pauses and timers; scripted commands |
//! | `startup` | the order in which brokers, topics and clients appear at the start of a run |
//! | `transport` | connections, authentication, message delivery and TCP's behavior under network faults |
//! | [`clock`], [`disk`] | the clocks and disk of each process |
//! | `faults`, `chaos` | the state of each fault, and random fault generation |
//! | `roles` | the current leaders and voters, derived from events |
//! | [`external_clients`], [`inputs`] | external clients that connect over sockets, and the recorded inputs needed to replay such a run |
//! | [`host`] | three interchangeable ways to drive a simulation |

#[doc(hidden)]
pub mod assertion;
mod chaos;
#[doc(hidden)]
pub mod clock;
#[doc(hidden)]
pub mod disk;
mod env;
mod event_log;
#[doc(hidden)]
pub mod external_clients;
mod faults;
pub mod host;
mod idle;
pub mod impact;
#[doc(hidden)]
pub mod inputs;
#[doc(hidden)]
pub mod internal;
mod latencies;
mod lifecycle;
mod process;
mod queue;
mod recovery;
pub mod report;
mod roles;
mod script;
mod setup;
mod startup;
mod transport;
#[doc(hidden)]
pub mod world;

#[doc(hidden)]
pub use setup::setup_commands;

/// Whether the simulator was compiled with any optimization.
#[doc(hidden)]
pub const IS_OPTIMIZED: bool = option_env!("TRIBUNAL_UNOPTIMIZED").is_none();
