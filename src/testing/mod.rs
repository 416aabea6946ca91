//! Property tests: scenarios that [proptest](https://docs.rs/proptest) draws and makes small, and an assertion that prints the failure
//! as a scenario with its command (feature `testing`).
//!
//! Most tests have a scenario of their own, and let proptest look for the faults that break it. [`faults_for`] draws them, aimed at the
//! processes and roles that the scenario has. [`check_seeds`] runs a few seeds and returns an error that `?` passes on to proptest:
//!
//! ```
//! use proptest::prelude::*;
//! use tribunal::{Scenario, testing};
//!
//! let shop = Scenario::builder("shop")
//!     .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
//!     .producer("till", "orders", |producer| producer.records_per_second(20))
//!     .consumer("packer", |consumer| consumer.group("packers").subscribe(["orders"]))
//!     .build()?;
//! proptest!(testing::config(10), |(scenario in testing::faults_for(&shop))| {
//!     testing::check_seeds(&scenario, 0..2)?;
//! });
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! A scenario that has its faults already needs no proptest. [`assert_passed`] runs many seeds, and makes a failing run small by itself:
//!
//! ```
//! use tribunal::{Duration, Scenario, testing};
//!
//! let scenario = Scenario::builder("orders")
//!     .topic("orders", |topic| topic.replication_factor(3).config("min.insync.replicas", 2))
//!     .producer("p1", "orders", |producer| producer.records_per_second(50))
//!     .fault(|fault| fault.at(Duration::from_secs(2)).power_off("leader(orders-0)").restart_after(Duration::from_secs(2)))
//!     .build()?;
//! testing::assert_passed(&scenario, 0..20);
//! # Ok::<(), tribunal::ScenarioError>(())
//! ```
//!
//! | what is tested | returns an error | panics |
//! |---|---|---|
//! | the promises of Kafka | [`check_seeds`] | [`assert_passed`] |
//! | a check of your own as well | [`check_seeds_with`] | [`assert_passed_with`] |
//! | a service (feature `service`) | `ServiceTrial::check_seeds`, `ServiceTrial::check_seeds_with` | `ServiceTrial::assert_passed`, `ServiceTrial::assert_passed_with` |
//!
//! Runs in which nothing was tested are a failure of each of them.
//!
//! | to understand | read |
//! |---|---|
//! | which faults are drawn, when and for whom | `faults` |
//! | the clusters and clients of [`scenarios`] | `clusters`, `loads` |
//! | the assertion and its message | `assertion` |

mod assertion;
mod clusters;
mod drawn;
mod faults;
mod loads;
mod runner;
#[cfg(feature = "service")]
mod services;

pub use assertion::{TestFailure, assert_passed, assert_passed_with, check_seeds, check_seeds_with};
// The former names of these items.
#[doc(hidden)]
pub use assertion::{
    TestFailure as NotKept, assert_passed as assert_kept, assert_passed_with as assert_kept_with, check_seeds as kept,
    check_seeds_with as kept_with,
};
pub use clusters::{clusters, scenarios};
pub use drawn::DrawnScenario;
pub use faults::{faults_for, faults_of};
pub use loads::loads_for;
pub use runner::config;
