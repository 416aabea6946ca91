//! Validates the TOML of a fault that is injected into a running cluster, and resolves the fault's targets.

use super::Live;
use crate::ids::ProcessId;
use crate::scenario::{DURATION_MAX, Scenario};

impl Live {
    /// Returns the processes that each target of a fault matches now, without injecting the fault. `action` has the same form as in
    /// [`Live::fault`]. Returns `None` if the fault is invalid.
    pub fn matched_by(&mut self, action: &str) -> Option<Vec<Vec<ProcessId>>> {
        self.note_topics();
        let session = self.script.since(self.next_command_time(), DURATION_MAX);
        let scenario = Scenario::read(&format!("{session}\n[[faults]]\nat = \"0s\"\n{action}\n"), "session").ok()?;
        Some(self.world.targets().matched_by(&scenario.faults.last()?.action).into_iter().collect())
    }
}

/// Returns whether a TOML fragment contains a table header.
pub(super) fn has_table_header(keys: &str) -> bool {
    let mut before = 0;
    keys.split_inclusive('\n').any(|line| {
        let start = before;
        before += line.len();
        // A line that starts with `[` is a table header only if the preceding text is valid TOML. Otherwise, it may be in an array.
        line.trim_start().starts_with('[') && keys.get(..start).is_some_and(|keys| keys.parse::<toml::Table>().is_ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_brings_no_further_table() {
        assert!(has_table_header("crash = \"b1\"\n[[faults]]\ncrash = \"b2\""));
        assert!(has_table_header("[cluster]"));
        assert!(!has_table_header("cut = [\n[\"b1\"],\n\"b2\"]\nheal-after = \"1s\""));
    }
}
