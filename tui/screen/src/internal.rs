//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

#[cfg(not(target_family = "wasm"))]
pub use crate::launch::models::{compared_model, single_model};
pub use crate::screen::source::{RecordingSource, frame_options};
