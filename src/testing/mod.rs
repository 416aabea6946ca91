//! Property testing with [proptest](https://docs.rs/proptest) (feature `testing`).
//!
//! This module provides strategies that generate and shrink scenarios, and assertions that report
//! each failure with a command that replays it.
//!
//! To test a property of one scenario, [`Trial::check_random`](crate::Trial::check_random) is
//! simpler. Use this module to generate the scenario as well. [`faults_in`]
//! generates the faults of a model, and [`faults_for`] generates server faults that do not overlap.
//! [`check_seeds`] runs a few seeds and returns an error, which `?` passes to proptest:
//!
//! ```
//! use proptest::prelude::*;
//! use tribunal::{Scenario, testing};
//!
//! let shop = Scenario::builder("shop")
//!     .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
//!     .producer("checkout", "orders", |producer| producer.records_per_second(20))
//!     .consumer("shipping", |consumer| {
//!         consumer.group("shippers").subscribe(["orders"]).config("auto.offset.reset", "earliest")
//!     })
//!     .build()?;
//! proptest!(testing::config(10), |(scenario in testing::faults_for(&shop))| {
//!     testing::check_seeds(&scenario, 0..2)?;
//! });
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! A scenario that already defines its faults does not need proptest. [`assert_passed`] runs many
//! seeds and shrinks a failing run automatically:
//!
//! ```
//! use tribunal::{Duration, Scenario, testing};
//!
//! let scenario = Scenario::builder("orders")
//!     .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
//!     .producer("p1", "orders", |producer| producer.records_per_second(50))
//!     .fault(|fault| {
//!         fault
//!             .at(Duration::from_secs(2))
//!             .power_off("leader(orders-0)")
//!             .restart_after(Duration::from_secs(2))
//!     })
//!     .build()?;
//! testing::assert_passed(&scenario, 0..20);
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! # Choosing an assertion
//!
//! | to test | returns an error | panics |
//! |---|---|---|
//! | Kafka's guarantees | [`check_seeds`] | [`assert_passed`] |
//! | Kafka's guarantees and a custom check | [`check_seeds_with`] | [`assert_passed_with`] |
//! | the properties of a [`Trial`](crate::Trial) | [`Trial::check`](crate::Trial::check) | |
//! | a service (feature `service`) | `ServiceTrial::check_seeds`, `ServiceTrial::check_seeds_with` | `ServiceTrial::assert_passed`, `ServiceTrial::assert_passed_with` |
//!
//! Every assertion also fails if the runs tested nothing, for example because no record was
//! acknowledged or read.
//!
//! # Source layout
//!
//! | module | purpose |
//! |---|---|
//! | `faults`, `model` | generate the kinds, times and targets of faults |
//! | `clusters`, `workloads` | generate the clusters and clients for [`scenarios`] |
//! | `operations` | generates sequences of sends, waits and faults |
//! | `assertion` | implements the assertions and their failure reports |

mod assertion;
mod clusters;
mod faults;
mod generated;
mod model;
mod operations;
mod runner;
#[cfg(feature = "service")]
mod services;
mod whole_test;
mod workloads;

#[doc(inline)]
pub use crate::trial::TestFailure;
pub use assertion::{assert_passed, assert_passed_with, check_seeds, check_seeds_with};
pub use clusters::{clusters, current_scenarios, scenarios};
pub use faults::{faults_for, faults_of};
pub use generated::GeneratedScenario;
pub use model::faults_in;
pub use operations::operations;
pub use runner::config;
pub use whole_test::whole_test;
pub use workloads::loads_for;
