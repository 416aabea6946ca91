//! Selects the repair that the state machines of a test have. By default, they have none.

use std::cell::Cell;

use tribunal::config::Profile;
use tribunal::context::Context;
use tribunal_model::internal::{Repair, RunSettings};

thread_local! {
    static REPAIR: Cell<Option<Repair>> = const { Cell::new(None) };
}

/// Runs a test with `repair`, if there is one.
pub fn with_repair<T>(repair: Option<Repair>, test: impl FnOnce() -> T) -> T {
    let previous = REPAIR.replace(repair);
    let result = test();
    REPAIR.set(previous);
    result
}

/// Returns the settings of the running test, for a state machine with the timeouts of `profile`.
#[must_use]
pub fn test_settings(profile: Profile) -> RunSettings<'static> {
    RunSettings { profile, repairs: REPAIR.get().into_iter().collect(), racks: &[] }
}

/// Gives the context of a server the settings of the running test. The servers of the tests have
/// the timeouts of the `fast` profile.
#[must_use]
pub fn with_server_settings(mut context: Context<'_>) -> Context<'_> {
    context.set_run_settings(test_settings(Profile::Fast));
    context
}
