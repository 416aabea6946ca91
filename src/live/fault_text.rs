//! Injects faults into a running cluster, and resolves their targets.

use super::script::ScriptEntry;
use super::{Live, Struck, limits};
use crate::event::{Fact, FaultFact};
use crate::ids::ProcessId;
use crate::scenario::{DURATION_MAX, Document, ScenarioError};
use crate::time::Duration;

impl Live {
    /// Injects a fault immediately. `action` contains the keys of a `[[faults]]` table, without any times. If `ends_by` names the
    /// fault's duration key, the fault lasts until [`Live::end_fault`] is called. Returns the same errors as [`Live::order`].
    pub fn inject(&mut self, mut action: Document, ends_by: Option<&'static str>) -> Result<Struck, ScenarioError> {
        check(&action, ends_by)?;
        self.use_application_names(&mut action);
        let number = self.script.fault_count();
        let Some(matched) = self.execute(vec![ScriptEntry::Fault { action, ends_by }])? else {
            return Ok(Struck { number, was_missed: true, matched: Vec::new() });
        };
        let mut was_missed = false;
        self.run_for(Duration::ZERO, |event| {
            was_missed |= matches!(event.fact, Fact::Fault(FaultFact::FaultMissed { .. }));
            false
        });
        Ok(Struck { number, was_missed, matched })
    }

    /// Like [`Live::inject`], but `action` is TOML with one key on each line.
    pub fn fault(&mut self, action: &str, ends_by: Option<&'static str>) -> Result<Struck, ScenarioError> {
        self.inject(Document::parse(action, "fault")?, ends_by)
    }

    /// Returns the processes that each target of a fault matches now, without injecting the fault. Returns `None` if the fault is
    /// invalid.
    pub fn targets_of(&mut self, action: Document) -> Option<Vec<Vec<ProcessId>>> {
        check(&action, None).ok()?;
        self.note_topics();
        let mut session = self.script.since(self.next_command_time(), DURATION_MAX);
        session.push("faults", Document::of("at", Duration::ZERO).and(action));
        let scenario = session.read_generated("session").ok()?;
        Some(self.world.targets().matched_by(&scenario.faults.last()?.action).into_iter().collect())
    }

    /// Like [`Live::targets_of`], but `action` is TOML with one key on each line.
    pub fn matched_by(&mut self, action: &str) -> Option<Vec<Vec<ProcessId>>> {
        self.targets_of(Document::parse(action, "fault").ok()?)
    }
}

/// Returns an error if a fault has a table header or a key that the session sets.
fn check(action: &Document, ends_by: Option<&str>) -> Result<(), ScenarioError> {
    let mut reserved = ["at"].into_iter().chain(ends_by.into_iter().flat_map(|key| [key, "heal"]));
    let (message, help) = match reserved.find(|key| action.has(key)) {
        Some(key) => (format!("`{key}` cannot be set, because the session determines this time"), format!("remove `{key}`")),
        None if !action.has_header() => return Ok(()),
        None => {
            ("a fault can contain only keys, not a table header such as [[faults]]".into(), "inject each fault separately".into())
        }
    };
    Err(ScenarioError { file: "fault".to_owned(), ..limits::mistake(message, Some(help)) })
}
