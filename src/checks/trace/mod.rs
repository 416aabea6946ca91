//! The trace of a run. Checks, the screen, `explain`, golden tests and the book read it, and never a broker's state.
//!
//! * [`recorder`]: hashes every event as it happens, and keeps the events on request.
//! * [`trace`](mod@trace), [`file`](mod@file): a kept run in memory and on disk. [`sealed`]: the form of such files.
//! * [`narration`] turns events into English.
//! * [`view`]: the state of the cluster at one step, folded from the events; [`course`] has it for any step.
//! * [`cause`], [`find`], [`diff`]: an event's causes, the next event of a kind, the first difference of two runs.
//! * [`metrics`], [`dashboard`]: Kafka's metrics over the run, and at one step.
//! * [`stream`]: a trace that is written while its run goes on.
//! * [`fold`]: which steps a reader sees first, and which are folded into one line.
//!
//! Invariant: nothing here changes a run; the same events give the same hash, texts and views.

pub mod cause;
pub mod course;
pub mod dashboard;
pub mod diff;
pub mod file;
pub mod find;
pub mod fold;
pub mod metrics;
pub mod narration;
pub mod recorder;
mod refusals;
pub mod sealed;
pub mod stream;
#[allow(clippy::module_inception, reason = "the value a trace file holds is called a trace")]
pub mod trace;
mod trouble;
pub mod view;

pub use file::TraceError;
pub use narration::{life, line, story};
pub use recorder::Recorder;
pub use trace::{Source, Trace};
pub use tribunal_model::event::{Keys, Names, keys, names};
pub use view::View;

/// The version of the trace format, in `RunStarted` and at the head of a file.
pub const FORMAT: u32 = 1;

/// The version of this program, which trace files name.
pub const PROGRAM: &str = env!("CARGO_PKG_VERSION");
