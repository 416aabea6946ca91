//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::guide::{Guide, Question, Reply};
use crate::history::CheckerResult;
use crate::live::{AdminResult, ClusterDefinition, ConsumerOptions, Live};
use crate::trial::batch::CheckFailures;
use crate::trial::verdict::{ApplicationEvidence, Requirements, RunEvidence};
use crate::{Batch, Plan, Trial, Verdict, VerdictStatus};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tribunal_checks::check::{CheckResult, ClientSummary};
use tribunal_model::event::Event;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Timestamp};
use tribunal_scenario::{Scenario, ScenarioError};
use tribunal_trace::Trace;

#[doc(hidden)]
impl Guide {
    pub fn of(scenario: &Scenario, events: &[Event], checks: &[CheckResult]) -> Self {
        Self::from_run(scenario, events, checks)
    }
}

#[doc(hidden)]
impl Question {
    pub fn judge(&self, reply: &str) -> Option<Reply> {
        self.grade(reply)
    }

    pub fn lettered(&self) -> impl Iterator<Item = (char, &str)> {
        self.lettered_choices()
    }
}

#[doc(hidden)]
impl ClusterDefinition {
    pub fn with_later_faults(self, delay: Duration) -> Self {
        self.with_fault_delay(delay)
    }
}

#[doc(hidden)]
impl Live {
    pub fn stop_by(&mut self, stop: Arc<AtomicBool>) {
        self.set_interrupt_flag(stop);
    }

    pub fn wall(&self) -> Timestamp {
        self.wall_time()
    }

    pub fn order(&mut self, command: &str) -> Result<AdminResult, ScenarioError> {
        self.run_admin_command(command)
    }

    pub fn start_reader(
        &mut self,
        consumer: &ConsumerOptions,
    ) -> Result<(String, ProcessId), ScenarioError> {
        self.start_consumer(consumer)
    }

    pub fn take_news(&mut self) -> Vec<Event> {
        self.take_notifications()
    }

    pub fn stop_reader(
        &mut self,
        id: &str,
        process: ProcessId,
        has_group: bool,
    ) -> Result<(), ScenarioError> {
        self.stop_consumer(id, process, has_group)
    }
}

#[doc(hidden)]
impl Batch {
    pub fn distinct(&self) -> Vec<CheckFailures<'_>> {
        self.failures_by_check()
    }
}

#[doc(hidden)]
impl Plan {
    pub fn of(seeds: Range<u64>) -> Self {
        Self::from_seeds(seeds)
    }
}

#[doc(hidden)]
impl<'a> Trial<'a> {
    pub fn of(scenario: &'a Scenario) -> Self {
        Self::new(scenario)
    }
}

#[doc(hidden)]
impl Verdict {
    pub fn of_applications(
        evidence: &ApplicationEvidence<'_>,
        requirements: &Requirements,
    ) -> Self {
        Self::from_applications(evidence, requirements)
    }

    pub fn of_batch(batch: &Batch) -> Self {
        Self::from_batch(batch)
    }

    pub fn of_clusters<'a>(clusters: impl Iterator<Item = (&'a str, &'a Self)>) -> Self {
        Self::from_clusters(clusters)
    }

    pub fn of_history(evaluation: &CheckerResult) -> Self {
        Self::from_history(evaluation)
    }

    pub fn of_trace(scenario: &Scenario, trace: &Trace) -> (Self, Vec<CheckResult>, ClientSummary) {
        Self::from_trace(scenario, trace)
    }

    pub fn of_run(evidence: &RunEvidence<'_>) -> Self {
        Self::from_run(evidence)
    }
}

#[doc(hidden)]
impl VerdictStatus {
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}
