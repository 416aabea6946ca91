//! The files that `tribunal run` writes.

use std::path::PathBuf;

use tribunal::scenario::Scenario;
use tribunal_tui::files::{CommandPaths, OutputKind};

use super::Run;
use crate::commands::pair::file_of;
use crate::commands::problem::Problem;

impl Run {
    /// Checks the output paths of the run and, with `--rules`, of each alternative.
    pub(super) fn check_paths(&self, scenario: &Scenario) -> Result<(), Problem> {
        let alternatives = (0..scenario.rules.len()).filter(|_| self.rules).map(|index| self.for_alternative(index));
        let mut paths = CommandPaths::reading([&self.options.scenario]);
        for run in [self.clone()].into_iter().chain(alternatives) {
            paths = paths
                .writing("--trace", &run.trace, OutputKind::Recording)?
                .writing("--metrics", &run.metrics, OutputKind::Text)?
                .writing("--history", &run.history, OutputKind::Text)?;
        }
        Ok(())
    }

    /// Returns the options for the alternative with the zero-based `index`. Each alternative has separate output files, so the
    /// first alternative writes `run-1.trace` for `--trace run.trace`. Devices and pipes are shared.
    pub(super) fn for_alternative(&self, index: usize) -> Self {
        let numbered = |file: &Option<PathBuf>| match file {
            Some(file) if file.is_file() || !file.exists() => Some(file_of(file, &(index + 1).to_string())),
            other => other.clone(),
        };
        Self { trace: numbered(&self.trace), metrics: numbered(&self.metrics), history: numbered(&self.history), ..self.clone() }
    }
}
