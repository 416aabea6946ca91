//! Lets any Kafka client connect to a simulated cluster.
//!
//! * [`Served`] runs a cluster inside a test process.
//! * [`control`] inspects a running cluster, injects faults and evaluates the clients, for `Served` and for the control port.
//! * `runner` runs an application against a cluster for `tribunal test`, and `json` converts its results to JSON.
//! * [`open()`] opens the brokers' ports and makes a session run in real time.
//! * [`host`] owns the sockets and the wall clock, and passes requests between clients and the simulator.
//! * `port` manages a broker's listener, and `caller` lets other threads wake the server thread.
//! * `connection` holds one socket's buffers and its in-flight request.
//! * `call` maps a client request to simulated requests, and maps their responses back to a client response.
//! * `apis` translates between Kafka's messages and the simulator's internal messages, with one file per API family.
//! * `cluster` exposes the broker state that the translation needs, such as topic names, topic IDs and broker addresses.
//! * [`security`] implements SASL and TLS, including passwords and certificates. `rights` checks a client's permissions.
//! * `line` models the link to a second simulated cluster and decides which applications use that link.
//! * [`limits`] holds the settings of Kafka's socket server.
//! * `definitions` holds Kafka's types, defaults and valid values for configuration keys.
//! * `sessions` implements incremental fetch sessions (KIP-227), which the simulated brokers do not support.
//! * `recording` records a session's trace, and [`application`] tracks what happened to the clients' records.
//! * [`answers`] and [`compat`] keep programs working that were written for an earlier release.
//!
//! Invariant: a single thread does all the work of a cluster. The cluster's state machines know nothing about sockets, and the
//! translation layer never makes a decision that belongs to a state machine.

#[deprecated(note = "inject a `response` fault with `Served::inject` or `Live::fault`")]
#[doc(hidden)]
pub mod answers;
mod apis;
pub mod application;
mod call;
mod caller;
mod cluster;
#[doc(hidden)]
pub mod compat;
mod connection;
pub mod control;
mod definitions;
mod endpoints;
mod error;
#[doc(hidden)]
pub mod host;
#[doc(hidden)]
pub mod json;
#[doc(hidden)]
pub mod limits;
mod line;
mod open;
mod options;
mod port;
mod recording;
mod rights;
#[doc(hidden)]
pub mod runner;
#[doc(hidden)]
pub mod security;
mod served;
mod sessions;

pub use caller::Caller;
pub use endpoints::{AddressError, Advertised, Endpoints};
#[doc(hidden)]
pub use error::SetupError;
pub use host::Host;
pub use line::OtherCluster;
pub use open::{Listen, OpenError, Opened, now, open, open_at, open_protected};
pub use options::ClusterOptions;
pub use served::Served;
