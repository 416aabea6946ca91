//! Recognizes the trace of a run in which a student's program was the broker.
//!
//! Such a run cannot be simulated again, and Tribunal's checks do not apply to it. The trace
//! instead ends with the lab's own finding.

use tribunal_core::event::{Fact, WorldFact};
use tribunal_core::ids::Step;
use tribunal_core::trace::{PROGRAM, Trace};

const MARKER: &str = "+lab";

/// Returns the program version that marks a run as that of a lab.
#[must_use]
pub fn version() -> String {
    format!("{PROGRAM}{MARKER}")
}

/// Returns the step and the description of a lab's finding, or `None` if the trace is not that of a
/// lab.
#[must_use]
pub fn finding(trace: &Trace) -> Option<(Step, &str)> {
    trace.run().filter(|run| run.version.ends_with(MARKER))?;
    trace.events.iter().rev().find_map(|event| match &event.fact {
        Fact::World(WorldFact::AssertionFailed { message }) => Some((event.step, message.as_str())),
        _ => None,
    })
}
