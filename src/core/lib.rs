//! The `tribunal` library without the book and the optional modules. `tribunal` re-exports
//! everything in this crate. A project that only tests properties can depend on this crate instead.
//!
//! The crates of the program depend on this crate directly, so editing the book does not recompile
//! them.

#[doc(hidden)]
pub mod escape;
#[doc(hidden)]
pub mod guide;
pub mod history;
#[doc(hidden)]
pub mod internal;
mod librdkafka;
pub mod live;
pub mod prelude;
pub mod trial;

/// The deterministic simulator that runs Kafka's state machines on a simulated network, disks and
/// clocks.
#[doc(inline)]
pub use tribunal_sim as sim;

#[doc(inline)]
pub use tribunal_checks::{check, coverage};
#[doc(hidden)]
pub use tribunal_kafka::SOURCES as KAFKA_SOURCES;
#[doc(hidden)]
pub use tribunal_kafka::{broker, client, controller, coordinator, log, node, raft, replica};
#[doc(inline)]
pub use tribunal_model::{choice, config, error, event, files, ids, security, time};
#[doc(hidden)]
pub use tribunal_model::{context, pattern, protocol, record, sorted};
#[doc(inline)]
pub use tribunal_scenario as scenario;
#[doc(inline)]
pub use tribunal_trace as trace;

#[doc(inline)]
pub use check::{
    CLAIMS, CheckInfo, CheckResult, CommittedOffset, CustomCheck, Harm, Record, RunState, Status,
    Transaction,
};
#[doc(inline)]
pub use event::{
    Acks, ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, LogFact, NetworkFact,
    RaftFact, ReplicaFact, WorldFact,
};
#[doc(inline)]
pub use ids::{BrokerId, Offset, ProcessId, Step, TopicPartition};
#[doc(inline)]
pub use scenario::{
    ChaosKind, Commit, ConsumerBuilder, FaultBuilder, FaultModel, ProducerBuilder, Scenario,
    ScenarioBuilder, ScenarioError, TopicBuilder, target,
};
#[doc(inline)]
pub use time::{Duration, Instant};
#[doc(inline)]
pub use trace::{Names, Trace};
#[doc(inline)]
pub use trial::batch::{Batch, Failure, FailureKey, run_seeds};
#[doc(inline)]
pub use trial::explore::Plan;
#[doc(inline)]
pub use trial::verdict::{Finding, Verdict, VerdictStatus};
#[doc(inline)]
pub use trial::{Outcome, Simulation, Trial, run};
