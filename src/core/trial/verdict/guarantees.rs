//! The rules for the guarantees that a scenario or a test requires.
//!
//! Invariant: a requirement that was not tested fails the run, whatever the scenario expects.

use super::{FailureKey, Finding, Selector, Standing, Verdict, VerdictStatus, describe_failure};
use crate::check::Harm;
use crate::event::counted;
use crate::scenario::Scenario;
use crate::scenario::internal::{Weakness, weakness};
use crate::trial::guarantee_totals::{
    GuaranteeLine, GuaranteeTotals, missing_fault, stress_noun, untested_failure,
};
use crate::trial::search::guarantee_cases::{CaseReport, weaknesses};
use tribunal_checks::internal::{
    Guarantee, GuaranteeResult, GuaranteeStatus, Parameter, RequiredGuarantee,
};

/// Returns the reason why a guarantee whose weakness has survived all attacks was not tested.
pub(in crate::trial) fn unattacked(weakness: &Weakness) -> String {
    format!("{} can break it, but no run had the records or the faults for that", weakness.setting)
}

/// Returns a phrase such as ` with producer.shop.load.keys=16`, or nothing.
pub(in crate::trial) fn with_workload(settings: &[(String, String)]) -> String {
    let settings = Vec::from_iter(settings.iter().map(|(key, value)| format!("{key}={value}")));
    if settings.is_empty() { String::new() } else { format!(" with {}", settings.join(" and ")) }
}

#[must_use]
pub fn guarantee_lines(verdict: &Verdict) -> Vec<GuaranteeLine> {
    let mut lines = verdict.guarantees.lines();
    // What held in a run that tested too little is no evidence.
    if verdict.status() == VerdictStatus::NoVerdict {
        for line in &mut lines {
            line.status = line.status.min(GuaranteeStatus::NotTested);
        }
    }
    lines
}

/// Returns whether aimed cases can add to the verdict on a search's seeds. They can violate a
/// guarantee that no seed has tested.
#[must_use]
pub fn needs_cases(verdict: &Verdict) -> bool {
    verdict.failures().into_iter().all(|failure| failure.harm == Harm::NothingTested)
}

/// Completes the verdict on a search's seeds with its aimed cases, if it has any. A guarantee with
/// a known weakness passes only if the user has limited the faults, and its line then names the setting.
pub fn add_cases(verdict: &mut Verdict, scenario: &Scenario, cases: Option<&CaseReport>) {
    if let Some((check, finding)) = cases.and_then(|cases| cases.failure.as_ref()) {
        let kind = FailureKey::violation((*check).to_owned());
        let failure = Finding::new(check, kind, describe_failure(check));
        verdict.dismiss(|untested| untested.check == *check);
        verdict.fail_first(failure.with_detail(finding.detail.clone()));
        let CaseReport { runs, workload, .. } = cases.cloned().unwrap_or_default();
        let text = format!("violated in aimed case {runs}{}", with_workload(&workload));
        let amendment = (GuaranteeStatus::Violated, text);
        verdict.guarantees.amendments.extend(Guarantee::from_name(check).zip(Some(amendment)));
    } else if let Some(cases) = cases.filter(|cases| cases.is_interrupted) {
        let runs = counted(cases.runs, "run");
        verdict
            .add_missing_runs(format!("the search was interrupted after {runs} with aimed faults"));
    } else if let Some(count @ 1..) = cases.map(|cases| cases.unsettled) {
        let runs = counted(count, "run");
        verdict.add_doubt(
            Harm::Unmet,
            format!("the cluster did not settle in {runs} with aimed faults"),
        );
    } else if let Some(cases) = cases {
        let clause = format!("nor did {} with aimed faults", counted(cases.runs, "run"));
        verdict.confirmed.insert(verdict.confirmed.len().min(1), clause);
    }
    let has_failed = !verdict.failures().is_empty();
    for weakness in weaknesses(scenario) {
        let Weakness { guarantee, ref requirement, ref setting, .. } = weakness;
        let amendment = if has_failed {
            let text = format!("not decided before the search stopped; {setting} can break it");
            (GuaranteeStatus::Undecided, text)
        } else if cases.is_none_or(|cases| cases.is_restricted) {
            verdict.guarantees.weaknesses.entry(guarantee).or_insert(weakness);
            continue;
        } else {
            let reason = unattacked(&weakness);
            verdict.add(untested_failure(guarantee.name(), requirement, &reason));
            (GuaranteeStatus::NotTested, format!("not tested: {reason}"))
        };
        verdict.guarantees.amendments.entry(guarantee).or_insert(amendment);
    }
}

pub(in crate::trial) fn requires(scenario: &Scenario, name: &str) -> bool {
    scenario.required.iter().any(|required| required.name == name)
}

impl Verdict {
    pub(in crate::trial) fn guarantee(&self, name: &str) -> Option<&GuaranteeResult> {
        self.recovery.guarantee(name)
    }

    pub(super) fn add_guarantees(&mut self, scenario: &Scenario, results: &[GuaranteeResult]) {
        self.guarantees = GuaranteeTotals::from_run(results, false);
        // The records of the other producers say nothing about those that were never accepted.
        let clients = if results.is_empty() { Vec::new() } else { self.impact().clients.clone() };
        for client in clients.iter().filter(|client| client.completed == 0) {
            if client.sent > 0 && client.amount(Harm::FailedSends) == client.sent {
                self.add_doubt(Harm::Unmet, format!("every send of {} failed", client.name));
            }
        }
        for result in results {
            let failure = || untested_failure(result.name(), &result.requirement, &result.detail);
            match result.status {
                GuaranteeStatus::Violated => self.evidence.push(result.evidence.clone()),
                GuaranteeStatus::Undecided => {
                    self.detected.push(Finding { harm: Harm::Undecided, ..failure() });
                }
                GuaranteeStatus::NotTested => self.detected.push(failure().depending_on_seed()),
                GuaranteeStatus::Holds => self.add_limits(scenario, result),
            }
        }
    }

    fn add_limits(&mut self, scenario: &Scenario, result: &GuaranteeResult) {
        let requirement = &result.requirement;
        let [topic, group] = [Parameter::Topic, Parameter::Group]
            .map(|parameter| result.parameter(parameter).map(str::to_owned));
        let required =
            RequiredGuarantee { topic, group, ..RequiredGuarantee::new(result.guarantee) };
        self.guarantees
            .weaknesses
            .extend(weakness(scenario, &required).map(|weak| (weak.guarantee, weak)));
        let shares = scenario.consumers.iter().filter_map(|spec| spec.setup.share.as_ref());
        for share in shares.filter(|_| result.guarantee == Guarantee::OrderPerKey) {
            let limit = format!(
                "the order in share group {}, which does not process in order",
                share.group
            );
            if !self.not_tested.contains(&limit) {
                self.not_tested.push(limit);
            }
        }
        if result.lacks_fault {
            self.not_tested.push(format!("{requirement} under faults: {}", missing_fault(result)));
        }
        if let Some(noun) = stress_noun(result.guarantee).filter(|_| result.stress == 0) {
            self.not_tested.push(format!("{requirement} through a {noun}, because none occurred"));
        }
        for limit in &result.limits {
            if !self.not_tested.contains(limit) {
                self.not_tested.push(limit.clone());
            }
        }
    }

    /// Forbids the harms that a test of applications requires to be absent, and fails the test for
    /// each requirement that its rules cannot enforce.
    pub(super) fn enforce_guarantees(&mut self, scenario: &Scenario) {
        for required in &scenario.required {
            let harms: &[Harm] = match required.guarantee {
                _ if *required != RequiredGuarantee::new(required.guarantee) => &[],
                Guarantee::AcknowledgedRecordsSurvive => &[Harm::Lost],
                Guarantee::StoredOnce => &[Harm::Duplicated],
                Guarantee::OrderPerKey => &[Harm::Reordered, Harm::Scattered],
                Guarantee::AtLeastOnce => &[Harm::Unread, Harm::Skipped],
                _ => &[],
            };
            for harm in harms {
                self.apply(Selector::Harm(*harm), Standing::Fails);
            }
            if harms.is_empty() {
                let reason =
                    "it applies only to simulated clients; use --guarantee, --expect or --verify";
                self.add(untested_failure(required.name, &required.to_string(), reason));
            }
        }
    }
}
