//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

use std::ops::ControlFlow;

use crate::screen::Recording;

#[cfg(not(target_family = "wasm"))]
pub use crate::launch::models::{compared_model, single_model};
pub use crate::panes::picture::Picture;
pub use crate::screen::source::{RecordingSource, frame_options};

/// Returns whether a run has a failure that is worth reducing. A lesson is already small.
#[must_use]
pub fn has_small_version(recording: &Recording) -> bool {
    let has_guide = recording.scenario.as_ref().is_none_or(|scenario| !scenario.guide.is_empty());
    !has_guide && recording.goal().is_some()
}

/// Returns the small version of a failing run, or the reason why there is none.
pub fn small_version(recording: &Recording) -> Result<Recording, String> {
    recording.small_version(&|| false, &mut |_| ControlFlow::Continue(()))
}
