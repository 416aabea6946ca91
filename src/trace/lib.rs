//! The trace of a run. The checks, the terminal UI, `explain`, the golden tests and the book all
//! read the trace and never inspect a broker's state.
//!
//! * [`recorder`] hashes every event as it occurs and optionally retains the events.
//! * [`trace`](mod@trace) holds a recorded run in memory, and [`file`](mod@file) stores it on disk
//!   in the format that [`container`] defines.
//! * [`history`] follows every record from its send to its fate.
//! * [`narration`] turns events into English.
//! * [`view`] reconstructs the state of the cluster at one step, and [`cursor`] provides that state
//!   for any step.
//! * [`cause`] finds an event's causes, [`find`] finds the next event of a given kind, and [`diff`]
//!   finds the first difference between two runs.
//! * [`metrics`] computes Kafka's metrics over the whole run, and [`dashboard`] computes them at
//!   one step.
//! * [`stream`] writes a trace while the run is still in progress.
//! * [`fold`] decides which events are shown and which are collapsed into summary lines.
//! * [`excerpt`] retains only the events that a short report needs, and [`fingerprint`] identifies
//!   a run in a replay command.
//!
//! Invariant: nothing in this module affects a run, and the same events always produce the same
//! hash, texts and views.

mod attachments;
pub mod cause;
#[doc(hidden)]
pub mod container;
pub mod cursor;
#[doc(hidden)]
pub mod dashboard;
mod denials;
pub mod diff;
#[doc(hidden)]
pub mod excerpt;
mod failure_cause;
#[doc(hidden)]
pub mod file;
pub mod find;
#[doc(hidden)]
pub mod fingerprint;
#[doc(hidden)]
pub mod fold;
#[doc(hidden)]
pub mod groups;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod internal;
#[doc(hidden)]
pub mod metrics;
pub mod narration;
#[doc(hidden)]
pub mod privacy;
#[doc(hidden)]
pub mod recorder;
#[doc(hidden)]
pub mod revision;
#[doc(hidden)]
pub mod stream;
#[allow(
    clippy::module_inception,
    reason = "the module is named after the `Trace` type that it defines"
)]
#[doc(hidden)]
pub mod trace;
pub mod view;

pub use file::TraceError;
pub use narration::{explanation, line, record_history};
pub use recorder::Recorder;
pub use revision::REVISION;
pub use trace::{Source, Trace};
pub use tribunal_model::event::{KeyEncoding, Names, keys, names};
pub use view::View;

/// The version of the trace format, which is stored in the `RunStarted` event and in the file
/// header.
pub const FORMAT: u32 = 1;

/// The version of this program, which is recorded in trace files.
pub const PROGRAM: &str = env!("CARGO_PKG_VERSION");
