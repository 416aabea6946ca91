//! Tribunal is a deterministic simulator for testing Apache Kafka and the applications that use it.
//!
//! Tribunal runs a Rust implementation of Kafka's broker, replication, controller and consumer
//! group logic in a simulation where processes crash, networks partition, clocks drift and disks
//! fail. Every random choice comes from a seed, so any run can be reproduced exactly. After each
//! run, checks report which of Kafka's guarantees were exercised and which were violated.
//!
//! # Getting started
//!
//! A [`Scenario`] describes a cluster, its clients and the faults to inject. [`run`] simulates the
//! scenario with one seed and returns an [`Outcome`], which contains the run's events, the result
//! of every check and the [`Verdict`].
//!
//! ```
//! use tribunal::{ClientFact, Duration, Fact, Scenario, Status};
//!
//! // A producer writes to three replicas with acks=all. After two seconds, the leader loses power.
//! let scenario = Scenario::builder("orders")
//!     .duration(Duration::from_secs(15))
//!     .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
//!     .producer("p1", "orders", |producer| producer.config("acks", "all").records_per_second(100))
//!     .fault(|fault| {
//!         fault
//!             .at(Duration::from_secs(2))
//!             .power_off("leader(orders-0)")
//!             .restart_after(Duration::from_secs(1))
//!     })
//!     .build()?;
//!
//! // Run seed 7 and look up a check by name. If the check fails, `explain` says why.
//! let outcome = tribunal::run(&scenario, 7);
//! let durable = outcome.check("acks-all-durable").expect("this is a built-in check");
//! assert_eq!(durable.status, Status::Ok, "{}", outcome.explain(durable));
//!
//! // The verdict also fails if the run tested nothing, for example because the fault never fired.
//! assert!(outcome.verdict.is_passed(), "{}", outcome.verdict);
//!
//! // Inspect the events of the run.
//! let is_ack = |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
//! assert!(outcome.events().iter().filter(|event| is_ack(&event.fact)).count() > 100);
//!
//! // Run 20 seeds in parallel.
//! assert_eq!(tribunal::run_seeds(&scenario, 0..20).failures, []);
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! # Choosing an API
//!
//! | to do this | use |
//! |---|---|
//! | run one seed and inspect its events | [`run`] |
//! | run many seeds on all cores and collect the failures | [`run_seeds`] |
//! | test a property under random faults, or under every combination of a few faults | [`Trial::check_random`], [`Trial::check_exhaustive`] |
//! | inject faults, advance the time and fork a run step by step | [`Simulation`] |
//! | add a custom check, collect a client summary, select a host or shard the seeds | [`Trial`] |
//! | test your async Rust service inside the simulation | the [`service`](mod@service) module (feature `service`) |
//! | generate scenarios with proptest and shrink failures | the [`testing`] module (feature `testing`) |
//! | test any Kafka client over real sockets | `Served` in the `tribunal-serve` crate |
//!
//! # Custom checks
//!
//! [`Outcome::check_events`] checks a property of your application against the events of a run. The
//! next example verifies that no order is billed twice. It uses
//! [proptest](https://docs.rs/proptest) to choose when the billing service crashes and to shrink
//! any failing case.
//!
//! ```
//! use std::collections::BTreeSet;
//!
//! use proptest::prelude::*;
//! use tribunal::{ClientFact, Duration, Fact, Scenario, Status};
//!
//! let config = ProptestConfig::with_cases(10);
//! proptest!(config, |(crash_ms in 1_000..4_000_u64, seed in 0..1_000_u64)| {
//!     let scenario = Scenario::builder("billing")
//!         .topic("orders", |topic| topic.replication_factor(3))
//!         .producer("shop", "orders", |producer| producer.records_per_second(50))
//!         .consumer("service", |consumer| {
//!             consumer
//!                 .group("billing")
//!                 .subscribe(["orders"])
//!                 .toml("processing = { commit = \"before\" }")
//!         })
//!         .fault(|fault| {
//!             fault
//!                 .at(Duration::from_millis(crash_ms))
//!                 .crash("service")
//!                 .restart_after(Duration::from_millis(500))
//!         })
//!         .build()?;
//!     let outcome = tribunal::run(&scenario, seed);
//!
//!     let mut billed = BTreeSet::new();
//!     let result = outcome.check_events("billed-once", |event| match &event.fact {
//!         Fact::Client(ClientFact::RecordProcessed { partition, offset, .. })
//!             if !billed.insert((*partition, *offset)) =>
//!         {
//!             Err(format!("the order at offset {offset} was billed twice"))
//!         }
//!         _ => Ok(()),
//!     });
//!     prop_assert!(result.status == Status::Ok, "{}", outcome.explain(&result));
//!     prop_assert!(!billed.is_empty(), "nothing was billed, so nothing was tested");
//! });
//! ```
//!
//! To run a check with many seeds, implement [`CustomCheck`] and pass it to [`Trial::with_check`].
//! A `CustomCheck` observes each run while it is in progress. In addition to the events, a
//! `CustomCheck` can see which records are committed and which replicas have them.
//!
//! # Testing your application
//!
//! There are two ways to run your own code against a simulated cluster:
//!
//! * **Inside the simulation.** The [`service`](mod@service) module runs an async Rust function as
//!   a simulated process, so its runs are reproducible. The function's Kafka clients have the same
//!   API as the `rdkafka` crate. For a tutorial, run `tribunal book rust-services`.
//! * **Over real sockets.** `tribunal_serve::Served` starts a cluster inside your test process that
//!   accepts connections from any Kafka client. The test can crash, pause and partition the
//!   brokers, and then get a verdict on the clients' records. For a tutorial, run
//!   `tribunal book test-your-app`.
//!
//! # Feature flags
//!
//! | feature | default | description |
//! |---|---|---|
//! | `service` | no | Enables the [`service`](mod@service) module, which runs your async services in the simulation. |
//! | `testing` | no | Enables the [`testing`] module, which has proptest strategies for clusters, workloads and faults, and assertions that shrink a failing run. For a tutorial, run `tribunal book property-tests`. |
//! | `madsim` | yes | Enables the madsim-based [hosts](sim::host), which also require `--cfg madsim`. All hosts produce the same events. |
//!
//! # Next steps
//!
//! * The `examples/` directory has complete programs. The `lost_records` example finds a seed that
//!   loses a record. The `own_check` example finds a crash that makes a service process an order
//!   twice.
//! * [`ScenarioBuilder`] covers the most common scenario settings, and
//!   `tribunal book scenario-format` documents all of them. [`Scenario::load`] reads a scenario
//!   file, and [`Scenario::embedded`] returns a built-in scenario.
//! * [`CLAIMS`] lists the built-in checks, and [`Fact`] lists the event types.
//! * [`sim::host::Session`] can pause, fork and resume a run. The [`trace`] module reconstructs the
//!   cluster's state at any step and explains what caused an event.
//! * The `tribunal` command (crate `tribunal-tui`) shows a run step by step. To watch a scenario
//!   that you built in code, save its `text` to a file and pass the file to `tribunal watch`.
//!
//! # Compatibility
//!
//! **The stable API** is everything that this documentation and the documentation of
//! `tribunal-serve` show. The file `tests/stable-api.txt` in the repository lists each stable item
//! with its signature.
//!
//! Code that uses the stable API keeps working in later releases. If an item moves, its old path
//! remains available as a hidden alias. Later releases can add events, checks and fields, so use
//! `_` and `..` in patterns. For the same reason, create structs with their constructors or with
//! `Default` rather than by listing every field:
//!
//! ```
//! use tribunal::trial::explore::Shard;
//! use tribunal::{CheckResult, Failure, Plan, Status, Step};
//!
//! let result = CheckResult::new("paid-once", Status::Violated, "order 7 was paid twice")
//!     .with_step(Step(120));
//! assert!(result.decides && result.kind.is_some());
//! assert_eq!(Failure::new(3, result.name, result.detail).check, "paid-once");
//!
//! let plan = Plan { shard: Shard::new(1, 4), ..Plan::of(0..100) };
//! assert_eq!(plan.count(), 25);
//! ```
//!
//! **The internal API** is hidden from this documentation. It includes the state machines, such as
//! `broker` and `controller`, and most of the simulator. These items are public because the
//! `tribunal` command, the exercises and the tests use them. They mirror Apache Kafka, so they
//! change when Kafka changes. To read about the state machines, run
//! `cargo doc --open -p tribunal-kafka`.
//!
//! # Reading the source
//!
//! The library consists of several crates, which `tribunal` re-exports. Start with
//! `book/src/architecture.md`, which lists the layers of the modules and follows one record through
//! the code. Each piece of state is modified by only one part of the code. For example, a leader's
//! high watermark advances only in `fn advance_high_watermark` in `replica::leader`. To list the
//! role transitions, run `grep -rn "fn become_" src`. To list the deliberate differences from
//! Kafka, run `grep -rn "Kafka differs:" src`.

mod former_names;
#[cfg(feature = "service")]
pub mod service;
#[cfg(feature = "testing")]
pub mod testing;

/// The book's pages, pictures and example files.
pub mod book {
    #[doc(inline)]
    pub use tribunal_book::*;
    #[doc(hidden)]
    pub use tribunal_core::KAFKA_SOURCES as SOURCES;
    pub use tribunal_core::scenario::BOOK_FILES as FILES;
}

/// Runs your own async service inside the simulated cluster (feature `service`).
///
/// This page is a placeholder, because the documentation was built without the `service` feature.
/// For the full documentation, run `cargo docs --open` in the Tribunal repository.
#[cfg(all(doc, not(feature = "service")))]
pub mod service {}

/// Property testing with proptest (feature `testing`).
///
/// This page is a placeholder, because the documentation was built without the `testing` feature.
/// For the full documentation, run `cargo docs --open` in the Tribunal repository.
#[cfg(all(doc, not(feature = "testing")))]
pub mod testing {}

#[cfg(feature = "service")]
#[doc(inline)]
pub use service::service;
#[doc(inline)]
pub use tribunal_core::*;
