//! A recorded run, which consists of its events and the source location that emitted each event.
//!
//! Invariant: `events[k].step` is `k`, unless the trace holds an [excerpt](crate::excerpt) for a
//! report.

use std::fmt;
use std::sync::Arc;

use crate::attachments::Attachment;
pub use tribunal_model::event::event_at;
use tribunal_model::event::{Event, Fact, Names, RunFacts, WorldFact};
use tribunal_model::ids::Step;
use tribunal_model::time::Instant;

/// A location in the source code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The file path, relative to Tribunal's repository. If Tribunal was built from packaged
    /// crates, the path begins with the package's directory.
    pub file: String,
    /// The line number, starting at 1.
    pub line: u32,
}

impl Source {
    /// Creates the attachment that holds an encoded verdict.
    #[doc(hidden)]
    #[must_use]
    pub fn from_verdict(bytes: &[u8]) -> Self {
        Attachment::Verdict.to_source(bytes)
    }

    /// Returns the bytes that were passed to [`Source::from_verdict`].
    #[doc(hidden)]
    #[must_use]
    pub fn verdict(&self) -> Option<Vec<u8>> {
        Attachment::Verdict.content(self)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Trace {
    /// All events, in order. Any events after the first `RunEnded` belong to the recovery phase.
    pub events: Vec<Event>,
    /// The distinct source locations that emitted the events. The entries to which no event refers
    /// hold other data, such as the verdict of a test.
    pub sources: Vec<Source>,
    /// The index into `sources` for each event.
    pub source_of: Vec<u16>,
    /// The hash after every 1,000 events.
    pub checkpoints: Vec<u64>,
    /// The hash of all events, except those of the recovery phase.
    pub hash: u64,
    /// The version of the program that recorded the trace, with its simulator revision as build
    /// metadata (`0.1.0+sim.2`).
    pub written_by: String,
}

#[inline]
pub(crate) fn is_run_end(event: &Event) -> bool {
    matches!(event.fact, Fact::World(WorldFact::RunEnded { .. }))
}

impl Trace {
    /// Returns the version of the program that recorded the trace, such as `0.1.0`.
    #[must_use]
    pub fn version(&self) -> &str {
        super::revision::split(&self.written_by).0
    }

    /// Returns the [simulator revision](crate::REVISION) that recorded the trace, or `None` if the
    /// trace predates revisions.
    #[must_use]
    pub fn revision(&self) -> Option<u32> {
        super::revision::split(&self.written_by).1
    }

    #[must_use]
    pub fn event(&self, step: Step) -> Option<&Event> {
        event_at(&self.events, step)
    }

    /// Returns the source location that emitted the event at `step`.
    #[must_use]
    pub fn source(&self, step: Step) -> Option<&Source> {
        let index = *self.source_of.get(usize::try_from(step.0).ok()?)?;
        self.sources.get(usize::from(index))
    }

    /// Returns the information needed to reproduce the run.
    #[must_use]
    pub fn run(&self) -> Option<&Arc<RunFacts>> {
        match &self.events.first()?.fact {
            Fact::World(WorldFact::RunStarted { run }) => Some(run),
            _ => None,
        }
    }

    /// Returns the names of the run's processes and topics.
    #[must_use]
    pub fn names(&self) -> Names {
        Names::from_events(&self.events)
    }

    /// Returns whether the run was recorded to its end.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.events.last().is_some_and(is_run_end)
    }

    /// Returns the step at which the scripted part ends, if the trace also has the recovery phase.
    #[must_use]
    pub fn recovery_start(&self) -> Option<Step> {
        let (_, earlier) = self.events.split_last()?;
        earlier.iter().find(|event| is_run_end(event)).map(|event| event.step)
    }

    /// Returns the last step, or `None` if no events were retained.
    #[must_use]
    pub fn last(&self) -> Option<Step> {
        self.events.last().map(|event| event.step)
    }

    /// Returns the last step at or before `time`, or the first step if every event is later.
    #[must_use]
    pub fn step_at(&self, time: Instant) -> Step {
        let later = self.events.partition_point(|event| event.at <= time);
        self.events.get(later.saturating_sub(1)).map_or(Step(0), |event| event.step)
    }
}
