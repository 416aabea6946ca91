//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::Playground;
use tribunal_console::remote::Remote;
use tribunal_core::renamed_methods;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;

tribunal_core::renamed_items! {
    crate { Mood = Severity, Saved = SavedSession, TimelineSign = TimelineMarker }
}

#[doc(hidden)]
impl Playground {
    renamed_methods! {
        fn of(
            scenario: &Scenario, seed: u64, at: Option<Instant>
        ) -> Result<Self, String> = from_scenario;
        fn of_served(remote: Remote) -> Self = from_remote;
    }
}
