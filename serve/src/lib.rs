//! Lets any Kafka client connect to a simulated cluster.
//!
//! * [`Served`] runs a cluster inside a test process.
//! * [`control`] inspects a running cluster, injects faults and evaluates the clients, for `Served`
//!   and for the control port.
//! * `runner` runs an application against a cluster for `tribunal test`, and `json` converts its
//!   results to JSON.
//! * [`open()`] opens the brokers' ports and makes a session run in real time.
//! * [`host`] owns the sockets and the wall clock, and passes requests between clients and the
//!   simulator.
//! * `instances` starts an application's processes and applies faults to them, and `lockstep` runs
//!   them in simulated time.
//! * `port` manages a broker's listeners, `socket` is the end of a connection, and `wake_handle`
//!   lets other threads wake the server thread.
//! * `connection` holds one socket's buffers and its in-flight request.
//! * `call` maps a client request to simulated requests, and maps their responses back to a client
//!   response.
//! * `apis` translates between Kafka's messages and the simulator's internal messages, with one
//!   file per API family.
//! * `cluster` exposes the broker state that the translation needs, such as topic names, topic IDs
//!   and broker addresses.
//! * [`security`] implements SASL and TLS, including passwords and certificates. `authorization`
//!   checks a client's permissions.
//! * `cluster_link` models the link to a second simulated cluster and decides which applications
//!   use that link.
//! * [`limits`] holds the settings of Kafka's socket server.
//! * `definitions` holds Kafka's types, defaults and valid values for configuration keys.
//! * `sessions` implements incremental fetch sessions (KIP-227), which the simulated brokers do not
//!   support.
//! * `recording` records a session's trace, and [`application`] tracks what happened to the
//!   clients' records.
//!
//! Invariant: a single thread does all the work of a cluster. The cluster's state machines know
//! nothing about sockets, and the translation layer never makes a decision that belongs to a state
//! machine.

mod apis;
pub mod application;
mod authorization;
mod call;
mod cluster;
mod cluster_link;
mod connection;
pub mod control;
mod definitions;
mod endpoints;
mod error;
#[doc(hidden)]
pub mod host;
#[doc(hidden)]
pub mod instances;
#[doc(hidden)]
pub mod internal;
#[doc(hidden)]
pub mod json;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod lockstep;
mod open;
mod options;
mod port;
mod recording;
#[doc(hidden)]
pub mod runner;
#[doc(hidden)]
pub mod security;
mod served;
mod sessions;
mod socket;
mod wake_handle;

pub use cluster_link::RemoteCluster;
pub use endpoints::{AddressError, Advertised, Endpoints};
#[doc(hidden)]
pub use error::SetupError;
pub use host::Host;
pub use open::{Listen, OpenCluster, OpenError, now, open, open_at, open_secured};
pub use options::ClusterOptions;
pub use served::Served;
pub use wake_handle::WakeHandle;
