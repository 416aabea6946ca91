//! The verdict on external applications and services.
//!
//! The settings of an application are unknown, so its records are held to what applications usually
//! need. Every acknowledged record must be stored exactly once and in order, and must be consumed.
//! Every transaction must complete.

use super::key::{RECORDS, TOPICS};
use super::{FailureKey, Finding, Requirements, Standing, Verdict, faults, test_gaps};
use crate::check::client_summary::applications::{Applications, Findings};
use crate::check::{ClientSummary, Counts, Harm};
use crate::event::{FaultIndex, counted};
use crate::scenario::Scenario;
use crate::scenario::internal::{Effect, Fault, allowed_harms};
use crate::sim::report::FaultEffect;
use crate::trace::Names;

/// The evidence for the verdict on external applications that connected to a cluster over sockets.
#[derive(Clone, Copy, Debug)]
pub struct ApplicationEvidence<'a> {
    pub applications: &'a Applications,
    /// The names of the whole session, including the time before any client connected.
    pub names: &'a Names,
    /// The scenario that defines the cluster, if there is one.
    pub scenario: Option<&'a Scenario>,
    /// The scenario's faults, followed by the faults that were injected during the session.
    pub faults: &'a [Fault],
    /// The text by which a message names each fault, in the same order.
    pub fault_names: &'a [String],
    /// The impact of each fault, in the same order.
    pub effects: &'a [FaultEffect],
    /// The ACL, password and token faults that affected no request and no authentication.
    pub untried: &'a [FaultIndex],
    /// Whether the trace reached its size limit, after which the records of applications are no
    /// longer tracked.
    pub is_cut_short: bool,
    /// The name of the address that applications should connect to, such as
    /// `KAFKA_BOOTSTRAP_SERVERS`.
    pub address: &'a str,
}

impl<'a> ApplicationEvidence<'a> {
    /// Creates the evidence for a complete session that has no scenario and no faults. Set the
    /// other fields to add them.
    #[must_use]
    pub fn new(applications: &'a Applications, names: &'a Names, address: &'a str) -> Self {
        Self {
            applications,
            names,
            scenario: None,
            faults: &[],
            fault_names: &[],
            effects: &[],
            untried: &[],
            is_cut_short: false,
            address,
        }
    }
}

impl Verdict {
    /// Evaluates what external applications have done so far.
    #[must_use]
    pub fn from_applications(
        evidence: &ApplicationEvidence<'_>,
        requirements: &Requirements,
    ) -> Self {
        let ApplicationEvidence { applications, names, scenario, .. } = *evidence;
        let (findings, client_summary) = (applications.findings(names), applications.summary());
        let mut verdict = Self {
            subject: scenario.map(|scenario| scenario.name.clone()).unwrap_or_default(),
            names: names.clone(),
            ..Self::default()
        };
        if findings.clients == 0 {
            // The application probably used other broker addresses.
            let summary = format!(
                "the application never connected to {}, so nothing was tested",
                evidence.address
            );
            verdict.add(Finding::new("command", Harm::NothingTested, summary));
        } else if !client_summary
            .activity
            .active
            .iter()
            .any(|process| applications.is_client(*process))
        {
            let summary =
                "the application neither produced nor consumed a record, so nothing was tested";
            verdict.add(Finding::new(RECORDS, Harm::NothingTested, summary));
        }
        if evidence.is_cut_short {
            let summary = "the run was too long to be checked completely, because its trace \
                           reached the size limit";
            verdict.add(Finding::new(RECORDS, Harm::Incomplete, summary));
        }
        verdict.recovery.impact = applications.impact();
        verdict.add_damage(&client_summary, &[]);
        verdict.add_expired_tokens(&client_summary);
        verdict.add_leaderless(&client_summary);
        let mut allowed = scenario.map(allowed_harms).unwrap_or_default();
        allowed.extend(&requirements.allowed);
        verdict.allow(&allowed);
        verdict.add_findings(&findings);
        verdict.add_admin_faults(scenario, evidence.faults, &client_summary.activity);
        verdict.add_unused_faults(evidence, &findings, &client_summary);
        if let Some(scenario) = scenario {
            verdict.add_scenario(scenario, applications.checks().counts(), names);
            verdict.enforce_guarantees(scenario);
        }
        verdict.add_requirements(requirements, (applications, names, &findings), &allowed);
        verdict.add_test_gaps(
            test_gaps::for_applications(scenario, &findings, &client_summary),
            requirements.is_specific(),
        );
        if findings.never_stored > 0 {
            // Only a requirement for the same topic shows whether the application had to store the
            // records.
            let is_covered = applications
                .missing_from_logs()
                .keys()
                .all(|topic| requirements.covers(&names.topic(*topic)));
            let gap = format!(
                "the application sent {} that no broker stored",
                counted(findings.never_stored, "record")
            );
            verdict.add_test_gaps(vec![(Harm::Lost, gap)], is_covered);
        }
        // The requirements describe the records, so they cannot show that a fault was useful.
        verdict.add_test_gaps(test_gaps::for_late_faults(&client_summary.activity), false);
        verdict.add_test_gaps(
            scenario
                .map(|it| test_gaps::for_faults(it, &client_summary.activity))
                .unwrap_or_default(),
            false,
        );
        verdict.add_confirmations(&findings, &client_summary);
        verdict
    }

    /// Adds a failure for a fault that a session rejected because its target matched no process.
    pub fn add_missed_fault(&mut self, fault: &str) {
        self.add(faults::unused_fault_failure(fault, Harm::FaultMissed, "matched no process"));
    }

    /// Adds a failure for a fault that a session never injected because its condition did not
    /// occur. The clause `reason` has the fault as its subject.
    pub fn add_unfired_fault(&mut self, fault: &str, reason: &str) {
        self.add(faults::unused_fault_failure(fault, Harm::FaultNotFired, reason));
    }

    /// Adds the rules for the records of services to the verdict on their run.
    #[doc(hidden)]
    pub fn add_service_records(
        &mut self,
        scenario: &Scenario,
        (applications, names, findings): (&Applications, &Names, &Findings),
        requirements: &Requirements,
    ) {
        let mut allowed = allowed_harms(scenario);
        allowed.extend(&requirements.allowed);
        self.allow(&requirements.allowed);
        // An error in the test explains the other failures, so it stays first. The records come
        // next, and then the checks.
        let is_later =
            |finding: &mut Finding| !finding.is_error_in_test() || finding.depends_on_seed;
        let later = Vec::from_iter(self.detected.extract_if(.., is_later));
        self.add_findings(findings);
        self.add_requirements(requirements, (applications, names, findings), &allowed);
        self.detected.extend(later);

        let client_summary = applications.summary();
        self.add_test_gaps(
            test_gaps::for_topics(&client_summary.activity),
            requirements.is_specific(),
        );
        self.add_test_gaps(test_gaps::for_faults(scenario, &client_summary.activity), false);
        let empty = scenario
            .topics
            .iter()
            .filter(|topic| !client_summary.topics_with_records.contains(&topic.name));
        self.not_tested
            .extend(empty.map(|topic| format!("topic {}, which has no record", topic.name)));
        self.add_confirmations(findings, &client_summary);
    }

    pub(super) fn add_findings(&mut self, findings: &Findings) {
        for (check, summary) in findings.problems() {
            let examples = findings.examples.get(check).map(Vec::as_slice).unwrap_or_default();
            let records: Vec<&str> =
                examples.iter().map(|record| record.description.as_str()).collect();
            let records = if records.is_empty() {
                String::new()
            } else {
                format!(", starting with {}", records.join(", "))
            };
            let detail = format!("{summary} ({}){records}", findings.details(check).join("; "));
            let failure = Finding::new(check, FailureKey::violation(check.to_owned()), summary)
                .with_detail(detail);
            self.add(failure.at(examples.first().and_then(|record| record.step)));
        }
        self.not_tested.extend(
            findings.unjudged.iter().map(|(group, reason)| format!("group {group}: {reason}")),
        );
    }

    fn add_requirements(
        &mut self,
        requirements: &Requirements,
        (applications, names, findings): (&Applications, &Names, &Findings),
        allowed: &[Harm],
    ) {
        self.expected_records = Some(requirements.expected_records(allowed));
        for difference in &requirements.accepted {
            self.detected.push(Finding { standing: Standing::Allowed, ..difference.clone() });
        }
        self.requirements = requirements.evaluate(applications, names, findings, allowed);
        let failures =
            self.requirements.iter().filter_map(|requirement| requirement.failure.clone());
        self.detected.extend(failures);
    }

    /// Adds a failure for each fault that could not affect the application. Unlike a simulated
    /// client, an external application can start after a fault has ended or exit before a fault
    /// fires.
    fn add_unused_faults(
        &mut self,
        evidence: &ApplicationEvidence<'_>,
        findings: &Findings,
        client_summary: &ClientSummary,
    ) {
        const NOT_FIRED: &str = "never fired while the application was connected";
        const NOT_EXERCISED: &str = "had no effect, because no later request needed the affected \
                                     permission and no client reauthenticated. Open connections \
                                     stay authenticated unless connections.max.reauth.ms expires \
                                     their sessions";
        const NO_REFRESH: &str = "had no effect, because no refresh was due during the outage or \
                                  no client used the token file";
        let is_in_time = |fault: &FaultIndex| {
            findings.struck.contains(fault) && !findings.too_early.contains(fault)
        };
        let between_clusters = evidence.scenario.map(Scenario::link_faults).unwrap_or_default();
        for ((index, fault), name) in faults::indexed(evidence.faults).zip(evidence.fault_names) {
            // A fault on the link between two clusters may affect only the other cluster's
            // messages, so the test of both decides.
            if between_clusters.contains_key(&index) && is_in_time(&index) {
                continue;
            }
            let effect = evidence
                .effects
                .get(usize::from(index.0))
                .map(|fault| fault.effect)
                .unwrap_or_default();
            let reason = match fault.action.effect {
                Effect::Response { .. } => None,
                _ if !is_in_time(&index) && !effect.was_missed => Some(NOT_FIRED),
                Effect::TokenOutage { .. } if evidence.untried.contains(&index) => Some(NO_REFRESH),
                _ if evidence.untried.contains(&index) => Some(NOT_EXERCISED),
                _ if fault.action.sides().is_some() && effect.is_empty() => {
                    Some("affected no message")
                }
                _ => None,
            };
            let unused = reason
                .map(|reason| faults::unused_fault_failure(name, Harm::FaultNotFired, reason));
            // A misspelled name or a missing target is more specific than the other reasons.
            let general = faults::failure(index, fault, name, &client_summary.activity);
            let specific = general.clone().filter(|own| own.harm != Harm::FaultNotFired);
            if let Some(failure) = specific.or(unused).or(general) {
                self.add(failure);
            }
        }
        let has_random = findings
            .struck
            .iter()
            .any(|fault| *fault >= FaultIndex::FIRST_RANDOM && is_in_time(fault));
        if evidence.scenario.is_some_and(|scenario| scenario.chaos.is_some()) && !has_random {
            self.add(faults::unused_fault_failure("[chaos]", Harm::FaultNotFired, NOT_FIRED));
        }
    }

    /// Applies the parts of a scenario that do not depend on its simulated clients, which are not
    /// started.
    fn add_scenario(&mut self, scenario: &Scenario, counts: &Counts, names: &Names) {
        for topic in scenario
            .topics
            .iter()
            .filter(|topic| names.topics().all(|(_, name)| name != topic.name))
        {
            let summary = format!("topic `{}` was never created", topic.name);
            self.add(Finding::new(TOPICS, Harm::UnknownTopic, summary).about(&topic.name));
        }
        if !scenario.admin_commands.is_empty() {
            self.not_tested.push(
                "the commands in [[admin]], because the scenario's admin client is not started"
                    .to_owned(),
            );
        }
        let expect = &scenario.expect;
        if scenario.producers.is_empty() && scenario.consumers.is_empty() {
            self.add_counts(scenario, counts);
        } else if !expect.counts.is_empty() {
            self.not_tested.push(
                "the counts in [expect], because they describe the scenario's simulated clients"
                    .to_owned(),
            );
        }
        if !expect.violated.is_empty() || !expect.holds.is_empty() {
            self.not_tested.push(
                "the checks in [expect], because they apply only to simulated clients".to_owned(),
            );
        }
    }

    /// Lists what the run has shown. A property is listed only if records exercised it and no
    /// allowed problem contradicts it.
    fn add_confirmations(&mut self, findings: &Findings, client_summary: &ClientSummary) {
        let allowed = self.allowed();
        let holds = |harm: Harm| allowed.iter().all(|problem| problem.allowance() != Some(harm));
        let has_written = findings.written > 0;
        let has_read = client_summary.readers.iter().any(|consumer| consumer.received > 0)
            && findings.groups > findings.unjudged.len();
        let clauses = [
            (
                has_written && holds(Harm::Lost),
                format!("{} acknowledged and none lost", counted(findings.written, "record")),
            ),
            (has_written && holds(Harm::Duplicated), "no send was stored twice".to_owned()),
            (has_written && holds(Harm::Reordered), "no record was reordered".to_owned()),
            (
                has_read && holds(Harm::Unread) && holds(Harm::Skipped),
                "the consumer groups read every record".to_owned(),
            ),
            (
                client_summary.share_groups.iter().any(|group| group.accepted > 0)
                    && holds(Harm::Unread)
                    && holds(Harm::Skipped),
                "the share groups acknowledged every record after their start offsets".to_owned(),
            ),
        ];
        let met = self.requirements.iter().map(|requirement| requirement.description.clone());
        let mut confirmed: Vec<String> = clauses
            .into_iter()
            .filter_map(|(holds, clause)| holds.then_some(clause))
            .chain(met)
            .collect();
        if let Some(lost) = super::lost_clause(self.lost_records) {
            confirmed.insert(0, format!("{lost}, which the test allows"));
        }
        if confirmed.is_empty() {
            confirmed.push("no check failed, but no record could be checked".to_owned());
        }
        if findings.stored > findings.written && !has_written {
            self.not_tested.push(
                "durability, because records that are sent with acks=0 are never acknowledged"
                    .to_owned(),
            );
        }
        self.confirmed = confirmed;
    }
}
