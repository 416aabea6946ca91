//! Where a scenario came from: the keys that it was read from, and what a command attached to it.
//!
//! Tests: `tests/runs/scenarios/changes_in_code.rs`.

pub(crate) mod context;
pub(crate) mod definition;

use std::fmt;
use std::sync::Arc;

use self::context::RunContext;
use self::definition::Definition;

/// The values from which a changed copy of a [`Scenario`](crate::Scenario) is derived. They are
/// ignored when scenarios are compared.
#[derive(Clone, Default)]
pub struct Origin {
    pub(crate) context: RunContext,
    /// The keys and settings that were resolved, or `None` until the scenario has been resolved.
    pub(crate) definition: Option<Arc<Definition>>,
}

impl PartialEq for Origin {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl fmt::Debug for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Origin").finish_non_exhaustive()
    }
}
