//! The files that `tribunal test` reads and writes.

use std::path::Path;

use tribunal_console::files::{CommandPaths, OutputKind};
use tribunal_console::problem::Problem;

use super::Test;

impl Test {
    /// Checks the output paths in `clusters`, which holds the options of each cluster in this test.
    pub(super) fn check_paths(&self, clusters: &[Self]) -> Result<(), Problem> {
        // Any argument of the application may name a file that the application reads, also in the
        // form `--config=FILE`.
        let values = self
            .command
            .iter()
            .filter_map(|word| word.split_once('='))
            .map(|(_, value)| Path::new(value));
        let words = self.command.iter().chain(&self.scenario).chain(&self.second).map(Path::new);
        let expected = self.expect.iter().map(|expect| expect.file.as_path());
        let inputs = self
            .supervision
            .input
            .iter()
            .chain(&self.supervision.input_records)
            .filter_map(|input| input.split_once('='))
            .map(|(_, file)| Path::new(file));
        let commands =
            [&self.supervision.before, &self.supervision.verify, &self.supervision.input_command];
        let scripts = Vec::from_iter(
            commands.into_iter().flatten().filter_map(|it| shlex::split(it)).flatten(),
        );
        let inputs = inputs.chain(scripts.iter().map(Path::new));
        let paths = CommandPaths::reading(words.chain(values).chain(expected).chain(inputs));
        let paths = paths.writing("--junit", &self.supervision.junit, OutputKind::Text)?;
        let mut paths =
            paths.writing("--results", &self.supervision.results, OutputKind::Appended)?;
        for Self { record, session, .. } in clusters {
            paths = paths.writing("--trace", record, OutputKind::Recording)?.writing(
                "--session",
                session,
                OutputKind::Recording,
            )?;
        }
        Ok(())
    }
}
