//! The rules of a verdict that apply only if Tribunal starts the instances.

use tribunal_core::check::Harm;
use tribunal_core::ids::ProcessId;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trial::verdict::{Finding, Requirements, Verdict};

use super::{ActiveRun, ERRORS_MAX, Ending, Purpose, SupervisedTest};
use crate::control::{Outage, OutageReport, ProtocolEvent};
use crate::instances::InstanceFailure;
use crate::runner::baseline::{Hints, RunRecords};

/// The time after the last fault within which an application may keep exiting. It exceeds the
/// default session timeout and transaction timeout.
const RECOVERY_TIME: Duration = Duration::from_secs(65);

/// The changes that a supervised run makes to its verdict.
#[derive(Default)]
pub(in crate::runner) struct Amendments {
    doubts: Vec<String>,
    /// A clause about a client library that hangs, and whether that excuses unfinished work.
    hang: Option<(String, bool)>,
}

impl Amendments {
    /// Returns the doubt about a client library, which even `--strict` does not hold against the
    /// application.
    pub fn apply(self, verdict: &mut Verdict) -> Option<String> {
        self.doubts.into_iter().for_each(|doubt| verdict.add_doubt(Harm::Idle, doubt));
        let is_unfinished = |it: &Finding| {
            matches!(it.harm, Harm::MissingOutput | Harm::WrongValues)
                || matches!(it.allowance(), Some(Harm::Unread | Harm::Open))
                || it.check == "verify"
        };
        match self.hang.filter(|_| verdict.failures().into_iter().any(is_unfinished)) {
            Some((hang, true)) => {
                verdict.dismiss(is_unfinished);
                // A blocked process cannot shut down either.
                verdict.warnings.retain(|warning| !warning.contains("SIGTERM"));
                return Some(hang);
            }
            Some((hang, false)) => {
                verdict.fail_first(Finding::new("client-library", Harm::Incomplete, hang));
            }
            None => {}
        }
        None
    }
}

impl SupervisedTest {
    /// Returns the problems that the guarantee of a baseline accepts.
    pub(super) fn implied_allowances(&self) -> Vec<Harm> {
        let Some(options) = &self.baseline_options else { return Vec::new() };
        let duplicates = [Harm::Duplicated, Harm::Reprocessed]
            .into_iter()
            .filter(|_| !options.guarantee.is_exactly_once);
        let disorder = [Harm::Reordered, Harm::Scattered]
            .into_iter()
            .filter(|_| !options.guarantee.is_ordered);
        duplicates.chain(disorder).collect()
    }
}

impl ActiveRun<'_> {
    /// Returns the requirements of the options and of the baseline.
    pub(super) fn requirements(&self, records: &RunRecords) -> (Requirements, Hints) {
        let test = self.test;
        let mut allowed = test.implied_allowances();
        if test.baseline_options.is_some() {
            // Uncommitted input does no harm if its output exists. The baseline cannot show that,
            // so it may leave only as much as a filter that commits after each output does.
            let findings =
                self.control.observations().borrow().applications.findings(self.live.names());
            let is_little =
                findings.unread.values().sum::<u64>() * 4 <= records.inputs.len() as u64;
            allowed.extend((is_little || test.baseline.is_some()).then_some(Harm::Unread));
        }
        let stated = test.plan.requirements(&test.expected_values, Vec::new());
        let stated = allowed.into_iter().fold(stated, Requirements::allow);
        match &test.baseline {
            Some(baseline) => baseline.require(stated, records, self.test.plan.values),
            None => (stated, Hints::default()),
        }
    }

    pub(super) fn amendments(
        &self,
        records: &RunRecords,
        ending: Ending,
        hints: &Hints,
    ) -> Amendments {
        let test = self.test;
        let requested = test.baseline.as_ref().filter(|_| test.baseline_options.is_some());
        let mut doubts = Vec::from_iter(requested.iter().flat_map(|it| it.doubts.clone()));
        let has_output = !records.outputs.is_empty();
        // A baseline has output, so a run without any fails the comparison.
        let is_checked = (has_output || requested.is_some())
            && requested.is_none_or(|_| !test.comparisons().is_empty());
        let may_be_idle = test.plan.allow.contains(&Harm::Idle) && test.baseline_options.is_none();
        if !is_checked && test.verification.is_empty() && !may_be_idle && doubts.is_empty() {
            let reason = if has_output {
                "every topic is ignored"
            } else {
                "the application wrote no record"
            };
            doubts.push(format!(
                "no output was checked, because {reason}; to examine a database, pass --verify"
            ));
        }
        let hang = self.hanging_clients(ending).first().filter(|_| !hints.has_wrong_output).map(
            |(process, _)| {
                let text = format!(
                    "the client library of {} appears to hang in send_offsets_to_transaction",
                    self.live.name_of(*process)
                );
                (text, test.baseline_options.is_some())
            },
        );
        Amendments { doubts, hang }
    }

    /// Returns the clients that began to commit offsets in a transaction and stopped before they
    /// had a result, although they kept running.
    pub(super) fn hanging_clients(&self, ending: Ending) -> Vec<(ProcessId, Instant)> {
        let unsent = self.control.monitor.shared.outages.borrow().unsent_offsets.clone();
        unsent.into_iter().filter(|_| matches!(ending, Ending::Idle(_))).collect()
    }

    /// Lets a baseline exit twice before its first record. Some clients fail to subscribe to a topic
    /// that their own request creates.
    pub(super) fn accept_failed_starts(&self) {
        if self.test.baseline_options.is_some() && !self.live.has_active_application() {
            let failures =
                &mut self.control.monitor.shared.supervisor.borrow_mut().problems.failures;
            failures.iter_mut().take(2 * self.test.instances).for_each(|it| it.is_accepted = true);
        }
    }

    /// Returns the last exit of an application that keeps failing although the faults have ended.
    pub(super) fn crash_loop(&self) -> Option<InstanceFailure> {
        self.test.baseline_options.as_ref()?;
        let calm_from = self.control.calm_from(&self.live);
        let failures = &self.control.monitor.shared.supervisor.borrow().problems.failures;
        let last = failures
            .iter()
            .filter(|failure| failure.at >= calm_from)
            .skip(ERRORS_MAX - 1)
            .last()?;
        (last.at >= calm_from.plus(RECOVERY_TIME)).then(|| last.clone())
    }

    /// Returns the failure of a crash loop, or of a baseline that has not seen all of its input.
    pub(super) fn process_failure(&self) -> Option<Finding> {
        if let Some(failure) = self.crash_loop() {
            let InstanceFailure { instance, exit, at, step, .. } = &failure;
            let summary = format!(
                "{instance} is in a crash loop: it {exit} again at {at}, with no fault active"
            );
            let reason = Finding::new("crash-loop", Harm::ApplicationFailed, &summary);
            let reason = reason.with_detail(failure.with_last_line(&summary));
            return Some(reason.about(instance).at(Some(*step)));
        }
        let is_baseline =
            matches!(self.test.purpose, Purpose::SlowBaseline | Purpose::FastBaseline);
        let has_input = self.feeds.iter().any(|feed| !feed.is_empty());
        if has_input && self.test.duration.is_some() && self.test.baseline_options.is_some() {
            let summary = "--duration ended the run before all input was written";
            return Some(Finding::new("input", Harm::NothingTested, summary));
        }
        if !is_baseline || self.control.monitor.shared.supervisor.borrow().has_failed() {
            return None;
        }
        let is_unread = |topic: &&String| {
            !self.control.monitor.shared.outages.borrow().read_topics.contains(*topic)
        };
        let summary = if has_input {
            "the run ended before all input was written; if the application is a batch job, pass \
             --input-time 0s"
                .to_owned()
        } else {
            let topic = self.test.inputs.iter().map(|input| &input.topic).find(is_unread)?;
            format!("the application read no record from {topic}")
        };
        Some(Finding::new("input", Harm::NothingTested, summary))
    }
}

/// Returns the design that fits a failure of `--verify` after a single outage.
pub(super) fn suspect(outages: &[OutageReport]) -> Option<&'static str> {
    let [OutageReport { spec, hit: Some(_), .. }] = outages else { return None };
    match (spec.outage, spec.event()) {
        (Outage::ApplicationKilled, ProtocolEvent::AfterCommit) => Some(
            "the instance died just after a commit, so check that it stores an input's effect \
             before it commits the input",
        ),
        (_, ProtocolEvent::BeforeCommit) => Some(
            "a commit did not take effect, so check that the update is idempotent when its input \
             arrives again",
        ),
        _ => None,
    }
}
