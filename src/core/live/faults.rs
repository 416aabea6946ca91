//! Injects faults into a running cluster, and resolves their targets.

use super::script::ScriptEntry;
use super::{InjectionResult, Live, limits};
use crate::config::nearest;
use crate::event::{Fact, FaultFact};
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::scenario::file::FaultEntry;
use crate::scenario::internal::{Action, Fault, Selector};
use crate::scenario::{DURATION_MAX, Role, ScenarioError};
use crate::time::Duration;

impl Live {
    /// Injects a fault immediately. `action` contains the keys of a `[[faults]]` table, without
    /// `at`. If `is_open` is set, the fault lasts until
    /// [`Live::end_fault`] is called. Returns the same errors as [`Live::run_admin_command`].
    ///
    /// In a session with external clients, the fault can have the key `after`. It then waits for
    /// that event, and its targets are resolved when it fires.
    pub fn inject(
        &mut self,
        mut action: FaultEntry,
        is_open: bool,
    ) -> Result<InjectionResult, ScenarioError> {
        check(&action, is_open)?;
        // In the saved scenario, the fault would also react to an event that occurred before the
        // fault was injected.
        if action.after.is_some() && !self.is_served() {
            let (message, help) = (
                "`after` requires a cluster with external clients",
                "wait for the event, then inject the fault",
            );
            return Err(fault_error(message.to_owned(), help.to_owned()));
        }
        self.use_application_names(&mut action);
        let number = self.script.fault_count();
        let Some(matched) =
            self.execute(vec![ScriptEntry::Fault { action: Box::new(action), is_open }])?
        else {
            return Ok(InjectionResult { number, was_missed: true, matched: Vec::new() });
        };
        let mut was_missed = false;
        self.run_for(Duration::ZERO, |event| {
            was_missed |= matches!(event.fact, Fact::Fault(FaultFact::FaultMissed { .. }));
            false
        });
        Ok(InjectionResult { number, was_missed, matched })
    }

    /// Like [`Live::inject`], but `action` is TOML with one key on each line.
    pub fn fault(&mut self, action: &str, is_open: bool) -> Result<InjectionResult, ScenarioError> {
        self.inject(FaultEntry::parse(action, "fault")?, is_open)
    }

    /// Returns the processes that each target of the faults matches now, or `None` if a fault
    /// matches no process. Faults that wait for an event are skipped. Returns an error if a target
    /// is invalid in a way that the scenario reader cannot detect.
    pub(super) fn resolve_targets(
        &self,
        faults: &[Fault],
    ) -> Result<Option<Vec<Vec<ProcessId>>>, ScenarioError> {
        let actions =
            || faults.iter().filter(|fault| fault.when.time().is_some()).map(|fault| &fault.action);
        let targets = self.world.targets();
        if self.is_served() {
            actions().try_for_each(|action| self.check_groups(action))?;
        }
        if actions().any(|action| targets.has_no_target(action)) {
            return Ok(None);
        }
        // The parser rejects a fault that names one process at both ends of a link, but it cannot
        // resolve roles.
        if let Some(process) = actions().find_map(|action| targets.on_both_sides(action)) {
            return Err(limits::session_error(
                format!("`{}` is on both sides of the fault", self.name_of(process)),
                None,
            ));
        }
        Ok(Some(actions().flat_map(|action| targets.matched_by(action)).collect()))
    }

    /// Returns an error if a fault targets the coordinator of a group that no client has used.
    /// Every group ID maps to some broker, so a misspelled ID would otherwise hit an unrelated
    /// broker.
    fn check_groups(&self, action: &Action) -> Result<(), ScenarioError> {
        let groups = &self.observed.groups;
        let unknown = action.selectors().find_map(|target| match target {
            Selector::Role(Role::Coordinator(group)) if !groups.contains(group) => Some(group),
            _ => None,
        });
        let Some(group) = unknown else { return Ok(()) };
        let help = match nearest(group, groups.iter().map(|group| group.as_str())) {
            _ if self.world.targets().is_transactional_id(group) => {
                format!("`{group}` is a transactional ID; use `transaction-coordinator({group})`")
            }
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "inject the fault after a consumer has joined the group".to_owned(),
        };
        Err(fault_error(format!("no client has used a consumer group named `{group}`"), help))
    }

    /// Returns the processes that each target of a fault matches now, without injecting the fault.
    /// Returns `None` if the fault is invalid.
    pub fn targets_of(&mut self, action: FaultEntry) -> Option<Vec<Vec<ProcessId>>> {
        check(&action, false).ok()?;
        self.record_external_topics();
        let mut session = self.script.value_since(self.next_command_time(), DURATION_MAX);
        session.faults.push(action.at(Duration::ZERO));
        let scenario = Scenario::from_value(&session, "session").ok()?;
        Some(self.world.targets().matched_by(&scenario.faults.last()?.action).into_iter().collect())
    }

    /// Like [`Live::targets_of`], but `action` is TOML with one key on each line.
    pub fn matched_by(&mut self, action: &str) -> Option<Vec<Vec<ProcessId>>> {
        self.targets_of(FaultEntry::parse(action, "fault").ok()?)
    }
}

/// Returns an error if a fault has a key that the session sets.
fn check(action: &FaultEntry, is_open: bool) -> Result<(), ScenarioError> {
    let stated = [
        ("at", action.at.is_some()),
        (action.ending().key().unwrap_or_default(), is_open && action.duration().is_some()),
        ("heal", is_open && action.heal.is_some()),
    ];
    let Some((key, _)) = stated.into_iter().find(|(_, is_stated)| *is_stated) else {
        return Ok(());
    };
    let message = format!("`{key}` cannot be set, because the session determines this time");
    Err(fault_error(message, format!("remove `{key}`")))
}

fn fault_error(message: String, help: String) -> ScenarioError {
    ScenarioError { file: "fault".to_owned(), ..limits::session_error(message, Some(help)) }
}
