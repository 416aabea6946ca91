//! The verdict on a run of a scenario, which compares the run with the scenario's description and
//! its expected results.

use super::Recovery;
use super::conclusion::LOSS_ALLOWED;
use super::expectation::{self, unmet_counts};
use super::reason::{RECORDS, SERVICE, TOPICS};
use super::{
    FailureKind, FailureReason, Verdict, describe_failure, faults, lost_clause, test_gaps,
};
use crate::check::CheckId;
use crate::check::{
    CheckResult, ClientSummary, Counts, Harm, OpenQuestion, Status, Violation, check_info,
};
use crate::ids::ProcessId;
use crate::scenario::{Expectation, Scenario, Tail};
use crate::sim::host::RunSummary;
use crate::sorted::SortedSet;
use crate::trace::Names;
use crate::trial::batch::COUNTS;
use crate::trial::{failures, is_violated};

/// The name of the scenario that a served cluster records.
const SESSION: &str = "session";
/// The check that reports partitions without a leader, once the cluster has had time to recover.
const CONVERGES: &str = CheckId::Converges.name();

/// Whether the code of a scenario's services took part in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServiceCode<'a> {
    /// The test provided functions for the services with these names. The test reports how the
    /// functions ended.
    Provided(&'a [&'a str]),
    /// The run is a saved trace, which shows only what the services did.
    Recorded,
}

/// The evidence for the verdict on a run of a scenario.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct RunEvidence<'a> {
    /// The scenario, with the settings that the run's seed selected.
    pub scenario: &'a Scenario,
    pub checks: &'a [CheckResult],
    pub violations: &'a [Violation],
    pub open_questions: &'a [OpenQuestion],
    pub counts: &'a Counts,
    pub account: &'a ClientSummary,
    pub names: &'a Names,
    /// The simulator's statistics, which a saved trace does not contain.
    pub summary: Option<&'a RunSummary>,
    pub services: ServiceCode<'a>,
    pub recovery: &'a Recovery,
}

impl Verdict {
    /// Evaluates a run of a scenario.
    ///
    /// If the scenario has no `[expect]` table, an error in the test is no binding failure.
    /// After a change of settings, the requirements still apply, but no prediction has to come true.
    #[must_use]
    pub fn from_run(evidence: &RunEvidence<'_>) -> Self {
        let RunEvidence { scenario, checks, account: client_summary, .. } = *evidence;
        let alternative = scenario
            .rule()
            .map(|rule| format!(" (alternative `{}`)", rule.name))
            .unwrap_or_default();
        let expectation = &expectation::for_run(scenario, checks, evidence.counts);
        let mut verdict =
            Self { subject: format!("{}{alternative}", scenario.name), ..Self::default() };
        (verdict.violations, verdict.names) =
            (evidence.violations.to_vec(), evidence.names.clone());
        verdict.listed_checks = scenario.listed_checks();
        verdict.expected_checks.clone_from(&expectation.violated);
        verdict.recovery = evidence.recovery.clone();
        verdict.add_services(evidence);
        verdict.failures.extend(failures(scenario, checks).map(FailureReason::from_check));
        verdict.add_expectation(evidence, expectation);
        verdict.failures.extend(
            faults::indexed(&scenario.faults).filter_map(|(index, fault)| {
                faults::failure(index, fault, &client_summary.activity)
            }),
        );
        verdict.add_admin_commands(scenario, &client_summary.activity);
        verdict.add_records(client_summary);
        verdict.add_manual_skips(scenario, client_summary);
        verdict.add_expired_tokens(client_summary);
        let regains_leaders = if evidence.recovery.is_tested() {
            evidence.recovery.has_all_leaders
        } else {
            scenario.strategy.tail == Tail::Skipped
        };
        if !regains_leaders
            && checks.iter().all(|check| check.name != CONVERGES || !is_violated(check))
        {
            verdict.add_leaderless(client_summary);
        }
        if scenario.strategy.tail == Tail::Skipped {
            verdict.skip_tail();
        }
        // A check in `holds` is satisfied by a single record, so only a prediction says how much of
        // the workload must succeed.
        let is_specific = !(expectation.violated.is_empty() && expectation.counts.is_empty());
        verdict.add_workload(evidence, is_specific);
        if scenario.name == SESSION && evidence.summary.is_none() {
            let untested = "duplicated, reordered and unread records of external applications, \
                            which only `tribunal test` evaluates";
            verdict.not_tested.push(untested.to_owned());
        }
        verdict.add_warnings(evidence);
        verdict.allow(&expectation.allow);
        // The rules for applications cover the records of services.
        if scenario.services.is_empty()
            && !matches!(evidence.services, ServiceCode::Provided([_, ..]))
        {
            verdict.add_test_gaps(test_gaps::for_run(evidence), &expectation.allow, is_specific);
        }
        verdict.add_recovery(evidence, expectation);
        verdict.add_late_faults(&scenario.faults, client_summary);

        verdict.bind_failures(scenario, expectation);
        verdict.add_guarantees(scenario, &evidence.recovery.guarantees);
        let loss = verdict.describe_loss(expectation);
        verdict.loss_label = loss.as_ref().map(|(label, _)| *label);
        verdict.confirmed.extend(loss.map(|(_, clause)| clause));
        verdict
    }

    /// Removes the failures that depend on the part of the run that a short tail omits.
    fn skip_tail(&mut self) {
        self.skips_tail = true;
        self.failures.retain(|it| {
            !matches!(it.kind, FailureKind::WrongCount(_) | FailureKind::FaultNotFired)
        });
    }

    fn add_expectation(&mut self, evidence: &RunEvidence<'_>, expectation: &Expectation) {
        let RunEvidence { scenario, checks, counts, .. } = *evidence;
        let subject = self.subject.clone();
        for name in
            expectation.holds.iter().filter(|name| checks.iter().all(|check| check.name != *name))
        {
            self.doubts.push(format!(
                "the check {name} was not evaluated, because only the Rust test that defines it \
                 can do that"
            ));
        }
        for check in checks.iter().filter(|it| evidence.recovery.guarantee(it.name).is_none()) {
            let is_listed = |names: &[String]| names.iter().any(|name| name == check.name);
            let name = check.name;
            let failure = if is_listed(&expectation.violated) && !is_violated(check) {
                let violation = describe_failure(name);
                let summary =
                    format!("{subject} expects that {violation}, but that did not happen");
                FailureReason::new(name, FailureKind::MissingViolation, summary)
            } else if check.status == Status::NotExercised
                && (is_listed(&expectation.holds) || check_info(name).is_none())
            {
                FailureReason::new(
                    name,
                    FailureKind::NothingTested,
                    format!("the run never exercised the check {name}"),
                )
                .with_detail("no run exercised this check, so nothing was tested".to_owned())
            } else {
                continue;
            };
            self.failures.push(failure.depending_on_seed());
        }
        self.add_counts(scenario, counts);
    }

    /// Adds a failure for each count in `[expect]` that is wrong.
    pub(super) fn add_counts(&mut self, scenario: &Scenario, counts: &Counts) {
        for (name, detail) in unmet_counts(scenario, counts) {
            let summary = format!("in {}, the count of {detail}", self.subject);
            self.failures.push(
                FailureReason::new(COUNTS, FailureKind::WrongCount(name.to_owned()), summary)
                    .with_detail(detail),
            );
        }
    }

    /// Adds a failure for each topic that was never created, and a failure if the scenario's
    /// clients achieved nothing. `is_specific` is true if a prediction says what the run must show.
    fn add_workload(&mut self, evidence: &RunEvidence<'_>, is_specific: bool) {
        let RunEvidence { scenario, counts, names, .. } = *evidence;
        let created: SortedSet<&str> = names.topics().map(|(_, name)| name).collect();
        for topic in scenario
            .topics
            .iter()
            .map(|topic| topic.name.as_str())
            .filter(|topic| !created.contains(topic))
        {
            let summary = format!(
                "topic `{topic}` was never created, because the CreateTopics request was rejected \
                 or timed out"
            );
            if is_specific {
                self.warnings.push(summary);
            } else {
                self.failures.push(
                    FailureReason::new(TOPICS, FailureKind::UnknownTopic, summary)
                        .with_subject(topic)
                        .depending_on_seed(),
                );
            }
        }
        let sends = |producer: &crate::scenario::ProducerSpec| {
            producer.load.is_some() || !producer.sends.is_empty()
        };
        if counts.acked > 0 || counts.reads > 0 {
            let idle = evidence
                .account
                .readers
                .iter()
                .filter(|it| it.received == 0 && it.unread == 0 && it.skipped.is_empty());
            let noun = |is_group: bool| if is_group { "group" } else { "consumer" };
            self.not_tested.extend(
                idle.map(|it| {
                    format!("{} {}, which received no record", noun(it.is_group), it.name)
                }),
            );
        } else if scenario.producers.iter().any(sends) && !is_specific {
            let clients = &evidence.recovery.impact.clients;
            let is_late = clients.iter().any(|client| client.completed > 0);
            let when = if is_late { " before the recovery phase" } else { "" };
            let summary =
                format!("no record was acknowledged or read{when}, so nothing was tested");
            self.failures.push(
                FailureReason::new(RECORDS, FailureKind::NothingTested, summary)
                    .depending_on_seed(),
            );
        } else {
            self.not_tested.push(
                "the guarantees for records, because no record was acknowledged or read".to_owned(),
            );
        }
    }

    fn add_services(&mut self, evidence: &RunEvidence<'_>) {
        let RunEvidence { scenario, account: client_summary, names, services, .. } = *evidence;
        if services == ServiceCode::Recorded {
            let is_simulated = |process: ProcessId| {
                scenario.producers.iter().any(|producer| producer.setup.process == process)
                    || scenario.consumers.iter().any(|consumer| consumer.setup.process == process)
            };
            for halt in
                client_summary.activity.halts.iter().filter(|halt| !is_simulated(halt.process))
            {
                let name = names.process(halt.process);
                let summary = format!("`{name}` stopped at {}, because {}", halt.at, halt.why);
                self.failures.push(
                    FailureReason::new(SERVICE, FailureKind::ServiceError, summary)
                        .with_subject(&name)
                        .at(Some(halt.step)),
                );
            }
        }
        for service in scenario.services.iter().map(|service| &service.setup) {
            let name = service.name.as_str();
            let (kind, summary) = match services {
                ServiceCode::Provided([]) => (
                    FailureKind::ServiceWithoutFunction,
                    format!(
                        "service `{name}` does nothing in this run, because only a Rust test can \
                         provide a service's code"
                    ),
                ),
                ServiceCode::Provided(functions) if !functions.contains(&name) => (
                    FailureKind::ServiceWithoutFunction,
                    format!(
                        "the scenario declares the service `{name}`, but the test has functions \
                         only for `{}`",
                        functions.join("`, `")
                    ),
                ),
                _ if !client_summary.activity.active.contains(&service.process) => (
                    FailureKind::NothingTested,
                    format!(
                        "`{name}` neither produced nor consumed a record, so nothing was tested"
                    ),
                ),
                _ => continue,
            };
            self.failures.push(FailureReason::new(SERVICE, kind, summary).with_subject(name));
        }
    }

    fn add_warnings(&mut self, evidence: &RunEvidence<'_>) {
        let RunEvidence { scenario, checks, summary, .. } = *evidence;
        // A scripted fault that fires without any effect is probably an error in the scenario. A
        // random fault needs no warning, because it can fire when no suitable target exists.
        for fault in summary
            .iter()
            .flat_map(|summary| &summary.faults)
            .filter(|fault| !fault.is_random && fault.effect.is_empty())
        {
            if self.failures.iter().all(|failure| failure.subject != fault.text) {
                self.warnings.push(format!("this fault had no effect: {}", fault.text));
            }
        }
        for pin in summary.iter().flat_map(|summary| &summary.unmet_pins) {
            self.warnings.push(format!(
                "the run never reached this pinned choice: {}",
                scenario.pin_text(pin)
            ));
        }
        for check in checks.iter().filter(|check| check.decides && check.status == Status::AtRisk) {
            self.warnings.push(format!("data is at risk at the end of the run: {}", check.detail));
        }
        self.invalid_settings = scenario.invalid_setting_warnings();
        self.warnings.extend(self.harmful_bugs().iter().map(ToString::to_string));
        self.warnings.extend(scenario.notes.iter().cloned());
        self.warnings.extend(
            scenario
                .no_effect
                .iter()
                .map(|key| format!("this Kafka setting has no effect in the simulator: {key}")),
        );
    }

    /// Returns the label and the clause that the conclusion uses if the run has no failure but has
    /// lost records.
    fn describe_loss(&self, expectation: &Expectation) -> Option<(&'static str, String)> {
        let name = &self.subject;
        let lost = lost_clause(self.lost_records)?;
        let losses = || {
            self.violations
                .iter()
                .filter(|violation| Harm::from_check(violation.check) == Harm::Lost)
        };
        let lists_loss =
            |checks: &[String]| losses().any(|loss| checks.iter().any(|check| check == loss.check));
        Some(if lists_loss(&expectation.violated) {
            ("AS EXPECTED", format!("{lost}, as {name} expects"))
        } else if lists_loss(&expectation.may_violate) {
            (LOSS_ALLOWED, format!("{lost}, which {name} allows"))
        } else if losses().any(|loss| loss.known_bug().is_some()) {
            ("KNOWN BUG", lost)
        } else {
            (LOSS_ALLOWED, format!("{lost}, and the configuration of {name} allows this loss"))
        })
    }
}
