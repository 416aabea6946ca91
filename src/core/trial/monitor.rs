//! Connects the simulator to the checks, which decide what a recovery phase waits for.

use tribunal_checks::internal::{evidence_wait, observe_note, recovery_state, require};
use tribunal_model::internal::Note;
use tribunal_model::plan::EvidenceWait;
use tribunal_sim::internal::Monitor;

use super::simulation::setup::quiet_time;
use crate::check::{CheckResult, Checks, CustomCheckSet, Harm};
use crate::event::Event;
use crate::ids::{ProcessId, TopicPartition};
use crate::scenario::Scenario;
use crate::scenario::internal::allowed_harms;
use crate::time::{Duration, Instant};

/// Creates the checks for a run of a scenario.
#[must_use]
pub fn checks_for(scenario: &Scenario) -> Checks {
    let mut checks = Checks::new(scenario.guarantees());
    checks.set_tolerances(scenario.tolerances());
    if allowed_harms(scenario).contains(&Harm::Skipped) {
        checks.accept_offset_resets();
    }
    for required in &scenario.required {
        require(&mut checks, required);
    }
    checks
}

pub struct CheckMonitor<'a> {
    checks: &'a mut Checks,
    /// A test's own checks, until they have examined the end of the run.
    custom: Option<CustomCheckSet<'a>>,
    results: Vec<CheckResult>,
    quiet_time: Duration,
}

impl<'a> CheckMonitor<'a> {
    pub fn new(checks: &'a mut Checks) -> Self {
        Self { checks, custom: None, results: Vec::new(), quiet_time: Duration::ZERO }
    }

    /// Also passes the events to a test's own checks until the outstanding work is done.
    pub(super) fn with_custom(self, custom: CustomCheckSet<'a>, scenario: &Scenario) -> Self {
        if custom.names().is_empty() {
            return self;
        }
        Self { custom: Some(custom), quiet_time: quiet_time(scenario), ..self }
    }

    pub(super) fn into_custom_results(mut self) -> Vec<CheckResult> {
        self.examine_end();
        self.results
    }
}

impl Monitor for CheckMonitor<'_> {
    fn observe(&mut self, event: &Event) {
        match &mut self.custom {
            Some(custom) => custom.observe(event, self.checks),
            None => self.checks.observe(event),
        }
    }

    fn observe_note(&mut self, note: &Note) {
        observe_note(self.checks, note);
    }

    fn is_drained(&self) -> bool {
        recovery_state(self.checks).is_drained()
    }

    fn is_finished(&self) -> bool {
        recovery_state(self.checks).first_owed().is_none()
    }

    fn has_stuck_work(&self) -> bool {
        !recovery_state(self.checks).stuck().is_empty()
    }

    fn patience(&self) -> Duration {
        recovery_state(self.checks).patience()
    }

    fn deadline(&self) -> Instant {
        recovery_state(self.checks).deadline()
    }

    fn stopped_consumers(&self) -> Vec<ProcessId> {
        recovery_state(self.checks).stopped_consumers()
    }

    fn tolerates_loss(&self, process: ProcessId) -> bool {
        recovery_state(self.checks).tolerates_loss(process)
    }

    fn missing_probes(&self) -> Vec<(ProcessId, TopicPartition)> {
        recovery_state(self.checks).missing_probes()
    }

    fn evidence_wait(&self) -> Option<EvidenceWait> {
        evidence_wait(self.checks)
    }

    fn quiet_time(&self) -> Option<Duration> {
        self.custom.is_some().then_some(self.quiet_time)
    }

    fn examine_end(&mut self) {
        if let Some(custom) = self.custom.take() {
            self.results = custom.finish(self.checks);
        }
    }
}
