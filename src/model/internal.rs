//! The items that this crate shares with Tribunal's other crates. They are not part of any API, and
//! can change in any release.

use crate::event::{Event, Fact};
use crate::ids::ProcessId;

pub use crate::context::rules::RuleSetup;
pub use crate::event::fault_notation::{FaultNotation, mask_names};
pub use crate::event::source_path::source_path;
pub use crate::rules::{Rule, RuleInfo, Rules};

/// Returns whether an event reports a result of the final read. The simulator emits such an event
/// in the form of a client's event, but no client has taken part.
#[inline]
#[must_use]
pub fn is_final_read(event: &Event) -> bool {
    matches!((event.process, &event.fact), (ProcessId::World, Fact::Client(_) | Fact::Share(_)))
}
