//! The controller: elects leaders and makes all other decisions about the cluster, writes them to the metadata log, and answers
//! when they are committed.
//!
//! All decisions follow one pattern. A `decide` function turns the image and a request into records and an answer. The records
//! are appended to the log and applied to the image at once; events are emitted and answers sent when the log has committed them.
//! So each decision builds on all earlier ones, and no client learns of one that may still be lost.
//!
//! * [`server`]: the machine, and the dispatch of requests. `activation`: the change of the active controller, and what waits for
//!   a commit. `setup`: the configuration. `basis`: the inputs of decisions.
//! * `brokers`: registration, heartbeats, fencing. `sessions`: the brokers' sessions. `departures`: the changes of partitions
//!   when a broker is fenced or returns.
//! * `elections`: leader election. `elr`: eligible leader replicas. `partitions`: AlterPartition. `rebalance`: requested and
//!   periodic elections. `reassignment`: changes of the replicas.
//! * `topics`, `placement`: creation of topics. `configs`, `features`, `producer_ids`, `security`: other decisions. `admin`: requests with
//!   several items. `preview`: the answer to a request that is only to be validated.
//! * `guard`: judges passwords and rights by an image, here and on the brokers.
//! * [`image`]: the metadata as a value. [`records`]: the records of the metadata log.
//! * `facts`: the events of committed changes. `emitted`: up to which offset they were emitted, stored across a crash.
//!
//! Source: KIP-500, KIP-631; Kafka's `QuorumController`.
//!
//! Called by: [`crate::node`].
//!
//! Tests: situations in `tests/machines/golden/controller`, `tests/machines/golden/controller_quorum`; laws in
//! `tests/machines/properties/controller.rs`.

mod activation;
mod admin;
mod basis;
mod brokers;
mod configs;
mod departures;
mod elections;
mod elr;
mod emitted;
mod facts;
mod features;
pub(crate) mod guard;
mod hand_out;
pub mod image;
mod partitions;
mod placement;
mod preview;
mod producer_ids;
mod reassignment;
mod rebalance;
pub mod records;
mod security;
pub mod server;
mod sessions;
mod setup;
mod topics;

pub use preview::Preview;
pub use server::Controller;
pub use setup::ControllerSetup;
pub use topics::{CLUSTER_PARTITIONS_MAX, is_legal_topic_name};
