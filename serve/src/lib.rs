//! Lets any Kafka client connect to a simulated cluster.
//!
//! * [`Served`]: a cluster in the process of a test.
//! * [`open()`]: the beginning of each: brokers listen, and the session runs by the clock of the wall.
//! * [`host`]: the sockets, the clock of the wall, and the way of requests into the world and back.
//! * `port`, `caller`: the ports of the brokers, and the way from other threads.
//! * `connection`: one socket: its buffers, and the request that it waits for.
//! * `call`: what a request of a client asks the simulated brokers for, and how their answers become its answer.
//! * `apis`: one file for each family of APIs. They translate between Kafka's messages and those of the model.
//! * `cluster`: what a broker knows that a translation needs: names and ids of topics, the addresses of brokers.
//! * [`security`]: SASL and TLS, with the passwords and certificates for them. `rights`: those of a call's client.
//! * `line`: the line to another served cluster, and which applications cross it.
//! * [`limits`]: the settings of Kafka's socket server.
//! * `definitions`: Kafka's own types, defaults and valid values of configuration keys.
//! * `sessions`: incremental fetch sessions (KIP-227), which the model does not have.
//! * `recording`: the trace of a session. [`application`]: what became of the clients' records.
//!
//! Invariant: one thread does it all. A machine of the cluster learns nothing of sockets, and no translation decides what only a machine
//! may decide.

mod apis;
pub mod application;
mod call;
mod caller;
mod cluster;
mod connection;
mod definitions;
mod endpoints;
pub mod host;
pub mod limits;
mod line;
mod open;
mod port;
mod recording;
mod rights;
pub mod security;
mod served;
mod sessions;

pub use caller::Caller;
pub use endpoints::{AddressError, Advertised, Endpoints};
pub use host::Host;
pub use line::OtherCluster;
pub use open::{Listen, OpenError, Opened, now, open, open_at, open_protected};
pub use served::Served;
