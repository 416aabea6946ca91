//! Finds the admin commands of a scenario that did not take effect.
//!
//! A run whose command was rejected did not test what its scenario describes, so the rejection is a
//! failure. However, a fault can make a valid command fail. For example, a retry after a lost
//! response finds that its topic already exists. An error that a fault may have caused is therefore
//! only a warning.

use super::key::FAULTS;
use super::{Finding, Verdict, faults};
use crate::check::Harm;
use crate::check::client_summary::Activity;
use crate::client::admin::Admin;
use crate::config::nearest;
use crate::context::Command;
use crate::error::ErrorCode;
use crate::event::ApiKey;
use crate::ids::ProcessId;
use crate::protocol::{ConfigResource, QuotaName, Request};
use crate::scenario::internal::{Effect, Fault, nearest_expectation};
use crate::scenario::{Scenario, When};
use crate::security::ANONYMOUS;
use crate::sim::setup_commands;
use crate::sorted::StableSort;
use crate::time::Instant;

/// The name of a scenario that records an interactive session, in which the user has already seen
/// the result of each command.
const SESSION: &str = "session";
/// The counters that include rejected commands. A scenario that expects a value for one of them
/// states how many are rejected.
const REJECTION_COUNTS: [&str; 2] = ["refusals", "failed-calls"];

/// A command that the scenario's admin client received.
struct Submission<'a> {
    at: Instant,
    command: &'a Command,
    /// The phrase that identifies the command, or `None` if the simulator generated the command.
    name: Option<String>,
}

impl Verdict {
    /// Evaluates the commands in `[[admin]]` and in `admin` faults.
    pub(super) fn add_admin_commands(&mut self, scenario: &Scenario, activity: &Activity) {
        if scenario.name == SESSION {
            return;
        }
        let setup = setup_commands(scenario);
        let mut submissions = fault_submissions(&scenario.faults, activity);
        submissions.extend(setup.iter().map(|(at, command)| Submission {
            at: *at,
            command,
            name: None,
        }));
        for (at, command) in &scenario.admin_commands {
            let name = Admin::api_for(command)
                .map(|api| format!("the admin command at {at} ({})", api.text()));
            submissions.push(Submission { at: *at, command, name });
        }
        for Submission { command, name, .. } in &submissions {
            if let Some((name, reason)) = name.as_ref().zip(unknown_quota_entity(command, scenario))
            {
                self.add(Finding::new(FAULTS, Harm::UnknownClient, format!("{name} {reason}")));
            }
        }
        self.add_rejections(submissions, Some(scenario), &scenario.faults, activity);
    }

    /// Evaluates the `admin` faults of a test with external applications, which can use any
    /// `client.id`.
    pub(super) fn add_admin_faults(
        &mut self,
        scenario: Option<&Scenario>,
        faults: &[Fault],
        activity: &Activity,
    ) {
        self.add_rejections(fault_submissions(faults, activity), scenario, faults, activity);
    }

    fn add_rejections(
        &mut self,
        mut submissions: Vec<Submission<'_>>,
        scenario: Option<&Scenario>,
        faults: &[Fault],
        activity: &Activity,
    ) {
        let mut counts = scenario.iter().flat_map(|scenario| &nearest_expectation(scenario).counts);
        if counts.any(|count| REJECTION_COUNTS.contains(&count.count.as_str())) {
            return;
        }
        let is_service = |client| {
            scenario
                .is_some_and(|it| it.services.iter().any(|service| service.setup.process == client))
        };
        // A scenario that expects a violation breaks the cluster on purpose, so commands may time
        // out or never complete.
        let expects_violation = scenario.is_some_and(|it| !it.expect.violated.is_empty());
        submissions.stable_sort_by_key(|submission| submission.at);
        let mut results: Vec<_> =
            activity.admin_results.iter().filter(|result| !is_service(result.client)).collect();
        for Submission { at, command, name } in submissions {
            // The admin client completes its commands in order, but the results also include those
            // of random commands.
            let api = Admin::api_for(command);
            let position = results.iter().position(|result| {
                Some(result.api) == api && (result.started_at..=result.at).contains(&at)
            });
            let result = position.map(|position| results.remove(position));
            let Some(name) = name else { continue };
            let Some(result) = result else {
                self.not_tested.extend(
                    (!expects_violation).then(|| format!("{name}, which did not complete")),
                );
                continue;
            };
            // Kafka's tools also report success if the preferred replica is already the leader.
            let Some(code) = result.error.filter(|code| *code != ErrorCode::ElectionNotNeeded)
            else {
                continue;
            };
            if is_invalid_command(code) || !may_be_disturbed(at, result.at, faults, activity) {
                let reason = rejecting_setting(result.api, code).unwrap_or_default();
                let summary = format!("{name} was rejected with {code}{reason}");
                self.add(Finding::new(FAULTS, Harm::AdminRejected, summary).at(Some(result.step)));
            } else if !expects_violation {
                self.warnings
                    .push(format!("{name} failed with {code}, possibly because of a fault"));
            }
        }
    }
}

/// Returns the commands of the `admin` faults that fired.
fn fault_submissions<'a>(faults: &'a [Fault], activity: &Activity) -> Vec<Submission<'a>> {
    let mut submissions = Vec::new();
    for (index, fault) in faults::indexed(faults) {
        if let (Effect::Admin { command }, Some((at, _))) =
            (&fault.action.effect, activity.fault_periods.get(&index))
        {
            // A bounded fault stands for a random command, which may be rejected.
            let name = (!matches!(fault.when, When::Bounded(_)))
                .then(|| format!("the fault ({})", fault.description));
            submissions.push(Submission { at: *at, command, name });
        }
    }
    submissions
}

/// Returns the end of a sentence that names the setting for which Kafka rejects a command.
fn rejecting_setting(api: ApiKey, code: ErrorCode) -> Option<&'static str> {
    match (api, code) {
        (ApiKey::DeleteRecords, ErrorCode::PolicyViolation) => {
            Some(", because the topic has cleanup.policy=compact")
        }
        (ApiKey::CreateTopics, ErrorCode::InvalidReplicationFactor) => {
            Some(", because the replication factor must be between 1 and the number of brokers")
        }
        _ => None,
    }
}

/// Returns whether a healthy cluster would return this error too.
fn is_invalid_command(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::InvalidRequest | ErrorCode::InvalidConfig)
}

/// Returns whether a fault may have affected a command that was pending between `from` and `until`.
fn may_be_disturbed(from: Instant, until: Instant, faults: &[Fault], activity: &Activity) -> bool {
    let mut earlier = activity.fault_periods.iter().filter(|(_, (start, _))| *start <= until);
    earlier.any(|(index, (_, end))| match faults.get(usize::from(index.0)) {
        // The scenario's author cannot know in which state random faults leave the cluster.
        None | Some(Fault { when: When::Bounded(_), .. }) => true,
        Some(fault) if matches!(fault.action.effect, Effect::Admin { .. }) => false,
        Some(_) => end.is_none_or(|end| end >= from),
    })
}

/// Returns a clause that describes a quota for an unknown client or user. Kafka accepts such a
/// quota, but it has no effect.
fn unknown_quota_entity(command: &Command, scenario: &Scenario) -> Option<String> {
    let Command::Ask(Request::IncrementalAlterConfigs(request)) = command else { return None };
    let ConfigResource::Quota(entity) = &request.changes.first()?.resource else { return None };
    let processes = scenario.processes();
    let clients = processes
        .iter()
        .filter(|(id, _)| matches!(id, ProcessId::Client(_)))
        .map(|(_, name)| name.as_str());
    let users = scenario.security.users.iter().map(|user| user.name.as_str()).chain([ANONYMOUS]);
    let parts: [(_, _, Vec<&str>); 2] =
        [("client", &entity.client, clients.collect()), ("user", &entity.user, users.collect())];
    for (noun, name, known) in parts {
        if let QuotaName::Named(name) = name
            && !known.contains(&name.as_str())
        {
            let hint = nearest(name, known)
                .map(|other| format!(" (did you mean `{other}`?)"))
                .unwrap_or_default();
            return Some(format!(
                "names the {noun} `{name}`, which the scenario does not have{hint}"
            ));
        }
    }
    None
}
