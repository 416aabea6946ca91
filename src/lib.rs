//! Tribunal is a deterministic simulator for testing Apache Kafka and the applications that use it.
//!
//! Tribunal runs a Rust implementation of Kafka's broker, replication, controller and consumer
//! group logic in a simulation where processes crash, networks partition, clocks drift and disks
//! fail. Every random choice comes from a seed, so any run can be reproduced exactly. After each
//! run, checks report which of Kafka's guarantees were exercised and which were violated.
//!
//! # Testing a property
//!
//! Describe a cluster and its clients in a [`Scenario`], state what must hold in a [`Trial`], and
//! search the faults of a [`FaultModel`]. The [`prelude`] has every name that such a test needs.
//!
//! ```
//! use tribunal::prelude::*;
//!
//! # fn main() -> TestResult {
//! let shop = Scenario::builder("shop")
//!     .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
//!     .producer("till", "orders", |till| till.acks(Acks::All).records_per_second(10))
//!     .build()?;
//! Trial::new(&shop)
//!     .require(Property::acknowledged_records_survive("orders"))
//!     .require(Property::order_per_key("orders"))
//!     .cases(10)
//!     .check_random(&FaultModel::default())?;
//! # Ok(())
//! # }
//! ```
//!
//! With `Acks::Leader`, the test fails. Its report has the cause, a fix that was tested, a shrunk
//! scenario and a command that replays it. A test also fails if it has tested nothing.
//!
//! # Your own properties and faults
//!
//! If no ready-made [`Property`](prelude::Property) fits, write a closure that inspects the
//! [`RunState`] and returns the [`Offenders`](prelude::Offenders). This one needs clock faults,
//! which the default model lacks:
//!
//! ```
//! use tribunal::prelude::*;
//!
//! # fn main() -> TestResult {
//! let shop = Scenario::builder("shop")
//!     .topic("orders", |topic| topic.replication_factor(3).log_append_time())
//!     .producer("till", "orders", |till| till.records_per_second(10))
//!     .build()?;
//! let clocks = FaultModel::new(FaultModel::CLOCKS).clock_error_up_to(Duration::from_secs(5));
//! Trial::new(&shop)
//!     .at_end("accurate", |run| {
//!         let error = |record: &Record| record.timestamp() - record.time().as_millis() as i64;
//!         let wrong = run.stored("orders").filter(|record| error(record).abs() > 10_000);
//!         Offenders::records("has a wrong timestamp", wrong)
//!     })
//!     .cases(10)
//!     .check_random(&clocks)?;
//! # Ok(())
//! # }
//! ```
//!
//! | to do this | use |
//! |---|---|
//! | add consumers, settings or fixed faults | [`ScenarioBuilder`] |
//! | try every combination of a few faults | [`Trial::check_exhaustive`] |
//! | inject faults and fork a run step by step | [`Trial::start`] |
//! | inspect the [events](Fact) of one run | [`Trial::run`] |
//! | test your async Rust service | [`Trial::with_services`] and the [`service`](mod@service) module |
//!
//! `tribunal book property-tests` is the tutorial. `tribunal book installation` shows the lines of
//! `Cargo.toml` that make these tests fast.
//!
//! # Feature flags
//!
//! | feature | default | description |
//! |---|---|---|
//! | `service` | no | Runs your async services in the simulation. |
//! | `testing` | no | Adds proptest strategies that generate whole scenarios. |
//! | `madsim` | yes | Adds the madsim-based hosts, which also require `--cfg madsim`. All hosts produce the same events. |
//!
//! # Compatibility
//!
//! These pages show what a test needs. In the repository, `cargo docs-full --open` also shows the
//! modules for traces, histories, batches, shrinking and proptest. That documentation and that of
//! `tribunal-serve`, which serves real clients, are **the stable API**, and `tests/stable-api.txt`
//! lists it.
//!
//! A program that follows the manual keeps working in later releases. Other items can change. Later
//! releases can add events, checks and fields, so use `_` and `..` in patterns, and create structs
//! with their constructors or with `Default`.
//!
//! The state machines, such as `broker` and `controller`, are internal, because they change when
//! Kafka changes. To read them, start with `book/src/manual/architecture.md` and
//! `cargo doc --open -p tribunal-kafka`. `grep -rn "fn become_" src` lists their role transitions, and
//! `grep -rn "Kafka differs:" src` lists the deliberate differences from Kafka. Each piece of state
//! has one writer. For example, a leader's high watermark advances only in
//! `fn advance_high_watermark` in `replica::leader`.

#[cfg(feature = "service")]
pub mod service;
#[cfg(feature = "testing")]
#[cfg_attr(not(full_docs), doc(hidden))]
pub mod testing;

/// The book's pages, pictures and example files.
#[cfg_attr(not(full_docs), doc(hidden))]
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

#[cfg(feature = "service")]
#[doc(inline)]
pub use service::service;
/// The other types that the methods of a [`Trial`] take or return.
#[cfg(all(doc, not(full_docs)))]
pub mod trial {
    #[doc(inline)]
    pub use tribunal_core::trial::search;
    #[doc(hidden)]
    pub use tribunal_core::trial::*;
    #[doc(inline)]
    pub use tribunal_core::trial::{InjectedFault, PropertyResult, Services, diagnosis};
}

#[allow(
    hidden_glob_reexports,
    reason = "this hides the module of `tribunal_core`, which is not an API"
)]
mod internal {}

#[cfg_attr(full_docs, doc(inline))]
#[cfg_attr(not(full_docs), doc(hidden))]
pub use tribunal_core::*;
#[cfg(not(full_docs))]
#[doc(inline)]
pub use tribunal_core::{
    Acks, Batch, BrokerId, ChaosKind, CheckResult, Commit, CommittedOffset, ConsumerBuilder,
    CustomCheck, Duration, Event, Fact, Failure, FaultBuilder, FaultModel, Instant, Outcome,
    ProducerBuilder, Record, RunState, Scenario, ScenarioBuilder, ScenarioError, Simulation,
    Status, Step, TopicBuilder, Transaction, Trial, Verdict, VerdictStatus, event, ids, prelude,
    target,
};
