//! Everything that a property test needs: `use tribunal::prelude::*;`.

#[doc(no_inline)]
pub use std::time::Duration;

#[doc(inline)]
pub use crate::check::{Harm, Harm as Allowance};
#[doc(no_inline)]
pub use crate::check::{Record, RunState};
#[doc(inline)]
pub use crate::config::{GroupProtocol, IsolationLevel};
#[doc(no_inline)]
pub use crate::event::Acks;
#[doc(no_inline)]
pub use crate::scenario::{ChaosKind, Commit, FaultModel, Scenario};
#[doc(no_inline)]
pub use crate::trial::Trial;
#[doc(inline)]
pub use crate::trial::{Offenders, Property, TestFailure};

/// The result of a test function, in which `?` works for a scenario and for a trial.
pub type TestResult = Result<(), Box<dyn std::error::Error>>;
