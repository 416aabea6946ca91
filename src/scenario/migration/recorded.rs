//! What the checks must know about the simulator that recorded a trace.
//!
//! A trace keeps its events, and opening it runs today's checks on them. These checks would report
//! false violations if they expected behavior that the recording simulator lacked.

use super::{LAST_EDITION, Writer, edition};
use crate::embedded::embedded;
use crate::error::ScenarioError;
use crate::model::types::Scenario;
use tribunal_model::event::RunFacts;

/// A behavior of Kafka that the checks expect, and that some stored traces lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behavior {
    /// A jump of the wall clock moves session and request timeouts.
    WallClockTimeouts,
    RackAwareAssignment,
    /// `flush.messages` applies to transaction markers.
    FlushAfterMarker,
    TransactionalCommitIsNoHeartbeat,
    /// A timer expires idle producer IDs.
    ProducerExpiryTimer,
    /// A pattern matches only the topics that the member may describe.
    PatternNeedsDescribe,
    /// The controller looks for expired broker sessions periodically.
    PeriodicSessionChecks,
    /// `enable.auto.commit=true` applies even if the application also commits.
    AutoCommitInEveryMode,
}

impl Behavior {
    /// Returns the first simulator revision with the behavior. Editions 1 and 2 never had it.
    fn first_revision(self) -> u32 {
        match self {
            Self::WallClockTimeouts => 3,
            Self::RackAwareAssignment => 3,
            Self::FlushAfterMarker => 6,
            Self::TransactionalCommitIsNoHeartbeat => 7,
            Self::ProducerExpiryTimer => 14,
            Self::PatternNeedsDescribe => 14,
            Self::PeriodicSessionChecks => 14,
            Self::AutoCommitInEveryMode => 15,
        }
    }
}

/// The simulator of an earlier release that recorded a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Recorder {
    edition: i64,
    revision: u32,
    /// Whether this release gives the trace's scenario and seed other events.
    pub has_changed: bool,
}

impl Scenario {
    /// Parses the scenario of a run that `revision` has recorded. Traces omit the lesson guide, so
    /// this function restores it for built-in scenarios.
    ///
    /// Returns an error if the scenario is invalid.
    pub fn from_run(run: &RunFacts, revision: Option<u32>) -> Result<Self, ScenarioError> {
        let builtin = embedded(&run.scenario);
        let file = format!("{}.toml", builtin.map_or(run.scenario.as_str(), |(name, _)| name));
        let stored = Self::read_stored_with(&run.text, &file, revision, &run.settings)?;
        let with_guide = builtin.and_then(|(_, text)| {
            Self::read(text, &file).ok()?.with_settings(&stored.settings).ok()
        });
        let mut scenario = with_guide.filter(|own| own.behaves_like(&stored)).unwrap_or(stored);
        let writer = Writer::from_revision(revision);
        if writer == Writer::Earlier {
            let edition = edition(&super::tree(&run.text, &file)?, writer);
            scenario.origin.context.recorder = Some(Recorder {
                edition: edition.unwrap_or(LAST_EDITION),
                revision: revision.unwrap_or(0),
                has_changed: false,
            });
        }
        Ok(scenario)
    }

    /// Returns whether the checks can expect a behavior in the events of this scenario.
    #[must_use]
    pub fn has_behavior(&self, behavior: Behavior) -> bool {
        self.origin.context.recorder.is_none_or(|recorder| {
            recorder.edition == LAST_EDITION && recorder.revision >= behavior.first_revision()
        })
    }

    /// Returns whether the scenario belongs to a trace whose events this release cannot repeat. A
    /// rerun would then be another run, and would show nothing about the trace.
    #[must_use]
    pub fn is_changed_run(&self) -> bool {
        self.origin.context.recorder.is_some_and(|recorder| recorder.has_changed)
    }

    /// Records that a rerun differs from the trace that this scenario belongs to.
    pub fn mark_changed_run(&mut self) {
        if let Some(recorder) = &mut self.origin.context.recorder {
            recorder.has_changed = true;
        }
    }

    /// Returns the scenario for new runs, which do not depend on the simulator of its trace.
    #[must_use]
    pub fn for_new_runs(mut self) -> Self {
        self.origin.context.recorder = None;
        self
    }
}
