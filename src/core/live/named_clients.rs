//! Adapts the faults of a scenario to a served cluster, in which external applications replace the
//! scenario's clients.
//!
//! A fault that names a producer, a consumer or a service affects the application that uses that
//! name as its `client.id`.

use crate::ids::ProcessId;
use crate::scenario::fault_kinds::ClientIds;
use crate::scenario::file::FaultEntry;
use crate::scenario::{Role, Scenario, ScenarioError, Trigger, When};
use crate::sorted::SortedSet;
use tribunal_scenario::internal::{Effect, Fault, Selector};

/// The name of the first instance that `tribunal test` starts.
const FIRST_INSTANCE: &str = "app1";

/// Returns the client names that the faults target. A target that selects several consumers is
/// replaced with their names, because the session does not contain the scenario's `[[consumers]]`
/// tables.
pub(super) fn resolve(faults: &mut [FaultEntry], scenario: &Scenario) -> SortedSet<String> {
    let declared: SortedSet<String> = names(scenario).collect();
    let mut targeted = SortedSet::new();
    let mut expand = |original: &mut Vec<String>| {
        let mut targets: Vec<String> = Vec::new();
        for target in original.iter().flat_map(|target| expand_target(target, scenario)) {
            if !targets.contains(&target) {
                targets.push(target);
            }
        }
        targeted.extend(targets.iter().filter(|target| declared.contains(*target)).cloned());
        *original = targets;
    };
    for fault in faults {
        if fault.kind().is_some_and(|kind| kind.client_ids != ClientIds::Never) {
            fault.sides_mut().into_iter().for_each(&mut expand);
        }
    }
    // These faults are accepted only for instances.
    let has_process_fault = |process: ProcessId| {
        scenario.faults.iter().any(|fault| match fault.action.effect {
            Effect::ClockJump { .. }
            | Effect::ClockDrift { .. }
            | Effect::ShutDown
            | Effect::Pause => fault.action.targets.contains(&Selector::Process(process)),
            _ => false,
        })
    };
    let processes = scenario.processes().into_iter();
    targeted.extend(
        processes
            .filter(|(process, name)| declared.contains(name) && has_process_fault(*process))
            .map(|(_, name)| name),
    );
    targeted
}

/// Returns the names of the scenario's producers, consumers and services.
fn names(scenario: &Scenario) -> impl Iterator<Item = String> {
    let is_declared = |process: &ProcessId| is_application(*process, scenario);
    scenario
        .processes()
        .into_iter()
        .filter(move |(process, _)| is_declared(process))
        .map(|(_, name)| name)
}

fn is_application(process: ProcessId, scenario: &Scenario) -> bool {
    matches!(process, ProcessId::Client(_)) && process != scenario.admin.process
}

/// Expands `members(GROUP)`, or the ID of a table with `count`, into consumer names.
/// `members(GROUP)` is kept too, because it also selects the applications that join the group. Any
/// other target is returned unchanged.
fn expand_target(target: &str, scenario: &Scenario) -> Vec<String> {
    let group = target.strip_prefix("members(").and_then(|rest| rest.strip_suffix(')'));
    let selected = scenario.consumers.iter().filter(|consumer| match group {
        Some(group) => {
            consumer.setup.config.group_id.as_deref().is_some_and(|group_id| group_id == group)
        }
        None => consumer.crew.as_deref() == Some(target),
    });
    let mut names: Vec<String> = selected.map(|consumer| consumer.setup.name.clone()).collect();
    if names.is_empty() || group.is_some() {
        names.push(target.to_owned());
    }
    names
}

/// Returns an error if a fault needs access to the inside of a client, which the cluster does not
/// have for an external application. Tribunal can signal the processes that it starts itself, for
/// which `is_instance` returns true.
pub(super) fn check(
    scenario: &Scenario,
    is_instance: &dyn Fn(&str) -> bool,
) -> Result<(), ScenarioError> {
    let Some(((problem, help), fault)) = scenario
        .faults
        .iter()
        .find_map(|fault| Some((unsupported_reason(fault, scenario, is_instance)?, fault)))
    else {
        return Ok(());
    };
    let message = format!("the fault on line {} ({}) {problem}", fault.line, fault.description);
    Err(ScenarioError {
        file: scenario.file.clone(),
        ..super::limits::session_error(message, Some(help.to_owned()))
    })
}

/// Returns the reason why a fault cannot work with external applications, and an alternative.
fn unsupported_reason(
    fault: &Fault,
    scenario: &Scenario,
    is_instance: &dyn Fn(&str) -> bool,
) -> Option<(&'static str, &'static str)> {
    let is_external = |process: &ProcessId| {
        is_application(*process, scenario)
            && !scenario.processes().iter().any(|(id, name)| id == process && is_instance(name))
    };
    let is_client = |target: &Selector| match target {
        Selector::Process(process) => is_external(process),
        Selector::Role(Role::Clients(clients)) => clients.iter().any(is_external),
        Selector::Role(_) => false,
        Selector::ExternalMembers(_) => !is_instance(FIRST_INSTANCE),
    };
    let has_client = fault.action.targets.iter().any(is_client);
    match (&fault.when, &fault.action.effect) {
        (When::After(Trigger::Done { .. } | Trigger::Given { .. }, _), _) => Some((
            "waits for an event inside a client, which the cluster cannot observe in an external \
             application",
            "use a condition such as \"100 records in orders\" or \"group packers is Stable\", or \
             an outage such as `--inject application-killed,at=after-commit`",
        )),
        (_, Effect::ClockJump { .. } | Effect::ClockDrift { .. }) if has_client => Some((
            "cannot change the clock of an external application",
            "use --simulated-time, or change the clock of a broker instead",
        )),
        (_, Effect::ShutDown) if has_client => Some((
            "cannot shut down an external application",
            "use --instances and name an instance such as app1, or use `crash` to close the \
             application's connections",
        )),
        (_, Effect::Pause) if has_client => Some((
            "cannot pause an external application",
            "use --instances and name an instance such as app1, or use `cut` to block the \
             application's traffic",
        )),
        (_, Effect::SwitchProtocol) if has_client => Some((
            "cannot switch the group protocol of an external application",
            "set `group.protocol` in the application",
        )),
        _ => None,
    }
}
