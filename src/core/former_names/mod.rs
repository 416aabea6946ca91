//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

pub(crate) mod replaced;

#[allow(deprecated, reason = "the crate's root exports these functions too")]
pub use replaced::{batch::run_seeds_with, trial::run_with};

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
use tribunal_model::renamed_methods;
use tribunal_model::time::{Duration, Timestamp};
use tribunal_scenario::{Scenario, ScenarioError};
use tribunal_trace::Trace;

tribunal_model::renamed_items! {
    crate {
        Claim = CheckInfo,
        Mistake = ScenarioError,
        OwnCheck = CustomCheck,
        marks = coverage,
        run_seeds_with,
        run_with,
    }
    guide { Moment = GuideStep }
    history {
        JudgeOptions = CheckerOptions,
        Judgement = CheckerResult,
        Moment = HistoryPoint,
        ReadHistory = ParsedHistory,
        Standing = Severity,
        Unpromised = AllowedAnomaly,
        judge = evaluate,
    }
    live {
        Answer = AdminResult,
        ClusterText = ClusterDefinition,
        ReaderText = ConsumerOptions,
        RecordText = RecordOptions,
        Recorded = RecordingExtent,
        Sent = SendOutcome,
        ShareConsumerText = ShareConsumerOptions,
        Struck = InjectionResult,
        Transacted = TransactionCallOutcome,
        outside = external_clients,
    }
    live::external_clients { Gate = Gateway, Pace = ExchangeStatus }
    trial {
        doom = point_of_no_return,
        judge = evaluate,
        miscounts = count_mismatches,
        remedy = fixes,
    }
    trial::batch { Distinct = CheckFailures, Repeats = Duplicates, Spared = ProtectedDisks }
    trial::point_of_no_return {
        Doom = PointOfNoReturn,
        DoomedMoment = ForkPoint,
        doom = point_of_no_return,
        doom_until = point_of_no_return_until,
        doom_with_jobs = point_of_no_return_with_jobs,
    }
    trial::shrink { Tested = TestOutcome }
}

#[doc(hidden)]
impl Guide {
    renamed_methods! {
        fn of(scenario: &Scenario, events: &[Event], checks: &[CheckResult]) -> Self = from_run;
    }
}

#[doc(hidden)]
impl Question {
    renamed_methods! {
        fn judge(&self, reply: &str) -> Option<Reply> = grade;
        fn lettered(&self) -> impl Iterator<Item = (char, &str)> = lettered_choices;
    }
}

#[doc(hidden)]
impl ClusterDefinition {
    renamed_methods! {
        fn with_later_faults(self, delay: Duration) -> Self = with_fault_delay;
    }
}

#[doc(hidden)]
impl Live {
    renamed_methods! {
        fn stop_by(&mut self, stop: Arc<AtomicBool>) = set_interrupt_flag;
        fn wall(&self) -> Timestamp = wall_time;
        fn order(
            &mut self, command: &str
        ) -> Result<AdminResult, ScenarioError> = run_admin_command;
        fn start_reader(
            &mut self, consumer: &ConsumerOptions
        ) -> Result<(String, ProcessId), ScenarioError> = start_consumer;
        fn take_news(&mut self) -> Vec<Event> = take_notifications;
        fn stop_reader(
            &mut self, id: &str, process: ProcessId, has_group: bool
        ) -> Result<(), ScenarioError> = stop_consumer;
    }
}

#[doc(hidden)]
impl Batch {
    renamed_methods! {
        fn distinct(&self) -> Vec<CheckFailures<'_>> = failures_by_check;
    }
}

#[doc(hidden)]
impl Plan {
    renamed_methods! {
        fn of(seeds: Range<u64>) -> Self = from_seeds;
    }
}

#[doc(hidden)]
impl<'a> Trial<'a> {
    renamed_methods! {
        fn of(scenario: &'a Scenario) -> Self = new;
        fn with_account(self) -> Self = with_client_summary;
    }
}

#[doc(hidden)]
impl Verdict {
    renamed_methods! {
        fn of_applications(
            evidence: &ApplicationEvidence<'_>, requirements: &Requirements
        ) -> Self = from_applications;
        fn of_batch(batch: &Batch) -> Self = from_batch;
        fn of_history(evaluation: &CheckerResult) -> Self = from_history;
        fn of_trace(
            scenario: &Scenario, trace: &Trace
        ) -> (Self, Vec<CheckResult>, ClientSummary) = from_trace;
        fn of_run(evidence: &RunEvidence<'_>) -> Self = from_run;
    }

    pub fn of_clusters<'a>(clusters: impl Iterator<Item = (&'a str, &'a Self)>) -> Self {
        Self::from_clusters(clusters)
    }
}

#[doc(hidden)]
impl VerdictStatus {
    renamed_methods! {
        fn word(self) -> &'static str = as_str;
    }
}

#[doc(hidden)]
impl crate::Outcome {
    renamed_methods! {
        #[must_use]
        fn verdict(&self, check: &CheckResult) -> crate::check::loss::Explanation = explain;
    }
}

#[doc(hidden)]
impl crate::Outcome {
    renamed_methods! {
        #[must_use]
        fn verdict_with_command(
            &self, check: &CheckResult, rerun_command: Option<&str>
        ) -> crate::check::loss::Explanation = explain_with_command;
    }
}
