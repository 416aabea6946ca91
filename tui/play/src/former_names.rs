//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::Playground;
use tribunal_console::remote::Remote;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;

#[doc(hidden)]
impl Playground {
    pub fn of(scenario: &Scenario, seed: u64, at: Option<Instant>) -> Result<Self, String> {
        Self::from_scenario(scenario, seed, at)
    }

    pub fn of_served(remote: Remote) -> Self {
        Self::from_remote(remote)
    }
}
