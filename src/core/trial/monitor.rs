//! Connects the simulator to the checks, which decide what a recovery phase waits for.

use tribunal_checks::internal::{evidence_wait, observe_note, recovery_state, require};
use tribunal_model::internal::Note;
use tribunal_model::plan::EvidenceWait;
use tribunal_sim::internal::Monitor;

use crate::check::Checks;
use crate::event::Event;
use crate::ids::{ProcessId, TopicPartition};
use crate::scenario::Scenario;
use crate::time::{Duration, Instant};

/// Creates the checks for a run of a scenario.
#[must_use]
pub fn checks_for(scenario: &Scenario) -> Checks {
    let mut checks = Checks::new(scenario.guarantees());
    checks.set_tolerances(scenario.tolerances());
    for required in &scenario.required {
        require(&mut checks, required);
    }
    checks
}

pub struct CheckMonitor<'a>(pub &'a mut Checks);

impl Monitor for CheckMonitor<'_> {
    fn observe(&mut self, event: &Event) {
        self.0.observe(event);
    }

    fn observe_note(&mut self, note: &Note) {
        observe_note(self.0, note);
    }

    fn is_drained(&self) -> bool {
        recovery_state(self.0).is_drained()
    }

    fn is_finished(&self) -> bool {
        recovery_state(self.0).first_owed().is_none()
    }

    fn has_stuck_work(&self) -> bool {
        !recovery_state(self.0).stuck().is_empty()
    }

    fn patience(&self) -> Duration {
        recovery_state(self.0).patience()
    }

    fn deadline(&self) -> Instant {
        recovery_state(self.0).deadline()
    }

    fn stopped_consumers(&self) -> Vec<ProcessId> {
        recovery_state(self.0).stopped_consumers()
    }

    fn tolerates_loss(&self, process: ProcessId) -> bool {
        recovery_state(self.0).tolerates_loss(process)
    }

    fn missing_probes(&self) -> Vec<(ProcessId, TopicPartition)> {
        recovery_state(self.0).missing_probes()
    }

    fn evidence_wait(&self) -> Option<EvidenceWait> {
        evidence_wait(self.0)
    }
}
