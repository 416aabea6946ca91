//! The verdict on a run of a scenario, which compares the run with the scenario's description and
//! its expected results.

use super::expectation::{self, has_predictions, prevents_prediction, unmet_counts};
use super::key::{RECORDS, SERVICE, TOPICS};
use super::{
    FailureKey, Finding, Policy, Recovery, Standing, Verdict, describe_failure, faults,
    lost_clause, test_gaps,
};
use crate::check::{
    CheckId, CheckResult, ClientSummary, Counts, Harm, OpenQuestion, Status, Violation, check_info,
};
use crate::ids::ProcessId;
use crate::scenario::internal::followed_check;
use crate::scenario::{Expectation, Scenario, Tail};
use crate::sim::host::RunSummary;
use crate::sorted::SortedSet;
use crate::trace::Names;
use crate::trial::batch::COUNTS;
use crate::trial::is_violated;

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
        let has_services = matches!(evidence.services, ServiceCode::Provided([_, ..]));
        let mut verdict = Self {
            policy: Policy::for_run(evidence, expectation, has_services),
            subject: format!("{}{alternative}", scenario.name),
            violations: evidence.violations.to_vec(),
            names: evidence.names.clone(),
            recovery: evidence.recovery.clone(),
            records: Some(evidence.recovery.records),
            run_time: evidence.recovery.is_tested().then_some(scenario.duration),
            followed_check: followed_check(scenario),
            ..Self::default()
        };
        verdict.add_services(evidence);
        verdict.add_violations(evidence);
        verdict.add_damage(client_summary, &scenario.consumers);
        verdict.add_expectation(evidence, expectation);
        for (index, fault) in faults::indexed(&scenario.faults) {
            if let Some(failure) = faults::failure(
                index,
                fault,
                &fault.description.to_string(),
                &client_summary.activity,
            ) {
                verdict.add(failure);
            }
        }
        verdict.add_admin_commands(scenario, &client_summary.activity);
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
        let is_specific = has_predictions(expectation);
        verdict.add_workload(evidence, is_specific);
        verdict.add_warnings(evidence);
        // The rules for applications cover the records of services.
        if scenario.services.is_empty() && !has_services {
            verdict.add_test_gaps(test_gaps::for_run(evidence), is_specific);
        }
        verdict.add_recovery(evidence, expectation);
        verdict.add_late_faults(&scenario.faults, client_summary);
        verdict.add_guarantees(scenario, &evidence.recovery.guarantees);

        // A search fails for any failure, so the replay of its finding does too.
        if verdict.failures().iter().any(|failure| Some(failure.check) == verdict.followed_check) {
            let failures = verdict.problems_mut().filter(|finding| !finding.is_doubt);
            failures.for_each(|failure| failure.standing = Standing::Fails);
        }
        if prevents_prediction(scenario, expectation) {
            verdict.non_fatal_reason =
                format!("the options prevent what {} predicts", verdict.subject);
        }
        verdict.confirmed.extend(verdict.describe_loss());
        verdict
    }

    /// Adds the violations of the built-in checks, the custom checks and the required guarantees.
    fn add_violations(&mut self, evidence: &RunEvidence<'_>) {
        for violation in evidence.violations {
            let debtor = super::recovery::debtor(evidence.scenario, violation);
            self.add(Finding { debtor, ..Finding::from_violation(violation) });
        }
        let others = evidence.checks.iter().filter(|check| check_info(check.name).is_none());
        for check in others.filter(|check| check.decides && is_violated(check)) {
            let mut finding = Finding::from_check(check);
            if let Some(result) = self.guarantee(check.name) {
                finding.harm = result.harm;
            }
            self.add(finding);
        }
    }

    /// Removes the failures that depend on the part of the run that a short tail omits.
    fn skip_tail(&mut self) {
        self.skips_tail = true;
        self.dismiss(|failure| matches!(failure.harm, Harm::WrongCount | Harm::FaultNotFired));
    }

    fn add_expectation(&mut self, evidence: &RunEvidence<'_>, expectation: &Expectation) {
        let RunEvidence { scenario, checks, counts, .. } = *evidence;
        let subject = self.subject.clone();
        for name in
            expectation.holds.iter().filter(|name| checks.iter().all(|check| check.name != *name))
        {
            self.add_doubt(Harm::Unmet, format!(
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
                Finding::new(name, Harm::MissingViolation, summary)
            } else if check.status == Status::NotExercised
                && (is_listed(&expectation.holds) || check_info(name).is_none())
            {
                Finding::new(
                    name,
                    Harm::NothingTested,
                    format!("the run never exercised the check {name}"),
                )
                .with_detail("no run exercised this check, so nothing was tested".to_owned())
            } else {
                continue;
            };
            self.add(failure.depending_on_seed());
        }
        self.add_counts(scenario, counts);
    }

    /// Adds a failure for each count in `[expect]` that is wrong.
    pub(super) fn add_counts(&mut self, scenario: &Scenario, counts: &Counts) {
        for (name, detail) in unmet_counts(scenario, counts) {
            let summary = format!("in {}, the count of {detail}", self.subject);
            self.add(
                Finding::new(COUNTS, FailureKey::new(Harm::WrongCount, name.to_owned()), summary)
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
                self.add(
                    Finding::new(TOPICS, Harm::UnknownTopic, summary)
                        .about(topic)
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
            let summary = match failed_sends(evidence.account).filter(|_| !is_late) {
                Some(errors) => format!("every send failed ({errors}), so nothing was tested"),
                None => format!("no record was acknowledged or read{when}, so nothing was tested"),
            };
            self.add(Finding::new(RECORDS, Harm::NothingTested, summary).depending_on_seed());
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
                self.add(
                    Finding::new(SERVICE, Harm::ServiceError, summary)
                        .about(&name)
                        .at(Some(halt.step)),
                );
            }
        }
        for service in scenario.services.iter().map(|service| &service.setup) {
            let name = service.name.as_str();
            let (kind, summary) = match services {
                ServiceCode::Provided([]) => (
                    Harm::ServiceWithoutFunction,
                    format!(
                        "service `{name}` does nothing in this run, because only a Rust test can \
                         provide a service's code"
                    ),
                ),
                ServiceCode::Provided(functions) if !functions.contains(&name) => (
                    Harm::ServiceWithoutFunction,
                    format!(
                        "the scenario declares the service `{name}`, but the test has functions \
                         only for `{}`",
                        functions.join("`, `")
                    ),
                ),
                _ if !client_summary.activity.active.contains(&service.process) => (
                    Harm::NothingTested,
                    format!(
                        "`{name}` neither produced nor consumed a record, so nothing was tested"
                    ),
                ),
                _ => continue,
            };
            self.add(Finding::new(SERVICE, kind, summary).about(name));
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
            if self.detected.iter().all(|finding| finding.about != fault.text) {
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

    /// Returns the clause that the conclusion uses if the run passes although it has lost records.
    fn describe_loss(&self) -> Option<String> {
        let (name, lost) = (&self.subject, lost_clause(self.lost_records)?);
        let mut losses = self.detected.iter().filter(|finding| finding.harm == Harm::Lost);
        if losses.any(|loss| loss.standing == Standing::Expected) {
            return Some(format!("{lost}, as {name} expects"));
        }
        self.expected_violation().is_none().then(|| format!("{lost}, which {name} allows"))
    }
}

/// Lists the errors with which sends have failed, if there are any.
fn failed_sends(summary: &ClientSummary) -> Option<String> {
    let mut codes = SortedSet::new();
    for producer in &summary.producers {
        let errors = producer.behind_timeouts.keys().chain(producer.failed.keys());
        codes.extend(errors.chain(producer.unknown.keys()).map(|code| code.name()));
    }
    (!codes.is_empty()).then(|| Vec::from_iter(codes).join(", "))
}
