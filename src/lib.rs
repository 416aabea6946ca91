//! # Tribunal: a Kafka you can put on trial
//!
//! The broker, replication, controller and group logic of Kafka runs in a simulated world in which machines crash, networks split,
//! clocks drift and disks fail. All random choices come from a seed, so a run can be repeated exactly. After a run the checks
//! report which of Kafka's promises were tested, and which were broken.
//!
//! ## A first test
//!
//! ```
//! use tribunal::{ClientFact, Duration, Fact, Scenario, Status};
//!
//! // Three brokers, and a producer that waits for all in-sync replicas. The leader has a power failure.
//! let scenario = Scenario::builder("orders")
//!     .duration(Duration::from_secs(5))
//!     .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
//!     .producer("p1", "orders", |producer| producer.config("acks", "all").records_per_second(100))
//!     .fault(|fault| fault.at(Duration::from_secs(2)).power_off("leader(orders-0)").restart_after(Duration::from_secs(1)))
//!     .build()?;
//!
//! // One seed. Every check has a name, and a violated one an explanation.
//! let outcome = tribunal::run(&scenario, 7);
//! let durable = outcome.check("acks-all-durable").expect("a check of this name");
//! assert_eq!(durable.status, Status::Ok, "{}", outcome.verdict(durable));
//!
//! // All events of the run.
//! let is_ack = |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
//! assert!(outcome.events().iter().filter(|event| is_ack(&event.fact)).count() > 100);
//!
//! // Many seeds, on all cores.
//! assert_eq!(tribunal::run_seeds(&scenario, 0..20).failures, []);
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! ## A check of your own
//!
//! A property of your application can be checked on the events. Here [proptest](https://docs.rs/proptest) draws the time at which a
//! service crashes, and simplifies a case that fails:
//!
//! ```
//! use std::collections::BTreeSet;
//!
//! use proptest::prelude::*;
//! use tribunal::{ClientFact, Duration, Fact, Scenario, Status};
//!
//! proptest!(ProptestConfig::with_cases(10), |(crash_ms in 1_000..4_000_u64, seed in 0..1_000_u64)| {
//!     let scenario = Scenario::builder("billing")
//!         .topic("orders", |topic| topic.replication_factor(3))
//!         .producer("shop", "orders", |producer| producer.records_per_second(50))
//!         .consumer("service", |consumer| {
//!             consumer.group("billing").subscribe(["orders"]).toml("processing = { commit = \"before\" }")
//!         })
//!         .fault(|fault| fault.at(Duration::from_millis(crash_ms)).crash("service").restart_after(Duration::from_millis(500)))
//!         .build()?;
//!     let outcome = tribunal::run(&scenario, seed);
//!
//!     let mut billed = BTreeSet::new();
//!     let result = outcome.check_events("billed-once", |event| match &event.fact {
//!         Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) if !billed.insert((*partition, *offset)) => {
//!             Err(format!("order {offset} is billed twice"))
//!         }
//!         _ => Ok(()),
//!     });
//!     prop_assert!(result.status == Status::Ok, "{}", outcome.verdict(&result));
//!     prop_assert!(!billed.is_empty(), "nothing was billed, so nothing was tested");
//! });
//! ```
//!
//! [`Trial::with_check`] runs a check over many seeds. It judges each run while it goes on, and sees more than the events: what is committed,
//! and which replicas have it.
//!
//! ## Three ways to run
//!
//! | | |
//! |---|---|
//! | [`run`] | one seed, with all events |
//! | [`run_seeds`] | many seeds on all cores, and their failures |
//! | [`Trial`] | either with options: a check of your own, an account of each client, another host, a share of the seeds |
//!
//! ## A cluster for real clients
//!
//! `tribunal_serve::Served` (crate `tribunal-serve`) is a cluster in the process of your test that any Kafka client reaches over
//! sockets. The test crashes, cuts and pauses its brokers, and gets a verdict on the records of its clients. The page "Test your
//! application" of the book has an example.
//!
//! ## A service of your own
//!
//! With the feature `service`, `tribunal::service` runs an async function with its Kafka clients in the simulated cluster. The clients
//! have the API of the crate `rdkafka`. The page "Your service, a thousand times" of the book begins with an example.
//!
//! ## Property tests
//!
//! With the feature `testing`, `tribunal::testing` has proptest strategies for clusters, loads and faults, and an assertion that makes a
//! failing run small and prints it as a scenario with its command. The page "Property tests" of the book finds a mistake with them.
//!
//! ## Next steps
//!
//! * `examples/` has two programs: `lost_records` finds a seed that loses a record, `own_check` a crash that makes a service
//!   process an order twice.
//! * [`ScenarioBuilder`] has the most important parts of a scenario. `book/src/scenario-format.md` describes all others by example.
//!   [`Scenario::load`] reads a file, [`Scenario::embedded`] one of the scenarios in the program.
//! * [`CLAIMS`] lists the checks, [`Fact`] the events.
//! * [`sim::host::Session`] can stop a run at any time, fork it and continue; [`trace`] has views of the cluster, causes and
//!   explanations.
//! * The program `tribunal` (crate `tribunal-tui`) also runs the `text` of a scenario, and shows the run step by step.
//!
//! ## What is promised, and what is internal
//!
//! **Promised:** all that this page re-exports at the root, with its methods and fields; the examples above; `service`, `testing` and
//! `Served`; and [`trial`], [`scenario`], [`check`], [`trace`], [`event`], [`history`] and [`sim::host`] as far as they run, judge and
//! read. That keeps working in later releases: what moves keeps its old path, deprecated. New events, checks and fields are added, so
//! match with `_` and `..`.
//!
//! **Internal:** the machines and the world ([`broker`], [`controller`], [`coordinator`], [`replica`], [`raft`], [`log`], [`client`],
//! [`node`], [`context`], [`protocol`], [`sim::world`]). They are public to be read, and for the program, the exercises and the tests.
//! They follow Apache Kafka, and change with it.
//!
//! ## The modules
//!
//! They stand in four crates, which this one re-exports. Cargo holds the order of the crates, `tests/runs/house.rs` that of the modules
//! within them.
//!
//! | crate | modules | content |
//! |---|---|---|
//! | here | [`trial`] · [`live`] · [`guide`] | a run recorded, checked and judged; many seeds · a cluster that takes commands while it runs · moments of a run with questions |
//! | | `service` | programs of your own in the simulated world (feature `service`) |
//! | | `testing` | property tests: drawn scenarios, and an assertion that prints a small one (feature `testing`) |
//! | | [`sim`] | the world: queue, network, clocks, disks, processes, faults, hosts |
//! | | [`history`] | what clients were answered, as Jepsen's tests of Kafka write and judge it |
//! | | [`scenario`] · [`book`] | what a run is made of: the model, the TOML reader, the builder · the pages of the book |
//! | `src/checks` | [`check`] · [`marks`] | the checks · rare situations by name, and whether a run came into them |
//! | | [`trace`] | recorded events, their text, views and causes |
//! | `src/kafka` | [`node`] · [`broker`] | one server process · the requests of a broker, its life cycle and its fetchers |
//! | | [`controller`] · [`coordinator`] | cluster metadata: registrations, leaders, ISRs · consumer groups, their offsets, transactions |
//! | | [`replica`] · [`raft`] | the replica of one partition · the metadata quorum |
//! | | [`log`] · [`client`] | segments and indexes · producer, consumer, admin client |
//! | `src/model` | [`context`] · [`event`] | the interface between a state machine and its world · all kinds of events |
//! | | [`ids`] [`time`] [`files`] [`error`] [`choice`] [`config`] [`pattern`] [`record`] [`protocol`] | basic types |
//!
//! ## Reading the source
//!
//! `book/src/architecture.md` follows one record through the code. Each fact has one writer: [`replica::leader`] has
//! `fn advance_high_watermark`, `grep -rn "fn become_" src` lists the changes of role, and `grep -rn "Kafka differs:" src` the deliberate
//! differences from Kafka.

pub mod book;
mod compat;
pub mod guide;
pub mod history;
pub mod live;
pub mod scenario;
#[cfg(feature = "service")]
pub mod service;
pub mod sim;
#[cfg(feature = "testing")]
pub mod testing;
pub mod trial;

#[doc(inline)]
pub use tribunal_checks::{check, marks, trace};
#[doc(inline)]
pub use tribunal_kafka::{broker, client, controller, coordinator, log, node, raft, replica};
#[doc(inline)]
pub use tribunal_model::{choice, config, context, error, event, files, ids, pattern, protocol, record, security, time};

#[doc(inline)]
pub use check::{CLAIMS, CheckResult, Claim, CustomCheck, RunState, Status};
#[doc(inline)]
pub use event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, LogFact, NetworkFact, RaftFact, ReplicaFact, WorldFact,
};
#[doc(inline)]
pub use ids::{BrokerId, Offset, ProcessId, Step, TopicPartition};
#[doc(inline)]
pub use scenario::{ConsumerBuilder, FaultBuilder, ProducerBuilder, Scenario, ScenarioBuilder, ScenarioError, TopicBuilder};
#[cfg(feature = "service")]
#[doc(inline)]
pub use service::service;
#[doc(inline)]
pub use time::{Duration, Instant};
#[doc(inline)]
pub use trace::{Names, Trace};
#[doc(inline)]
pub use trial::batch::{Batch, Failure, FailureKind, run_seeds};
#[doc(inline)]
pub use trial::explore::Plan;
#[doc(inline)]
pub use trial::{Outcome, Trial, run};
#[allow(deprecated, reason = "the old names stay")]
pub use trial::{batch::run_seeds_with, run_with};
#[doc(hidden)]
pub use {check::OwnCheck, scenario::Mistake};
