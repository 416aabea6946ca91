//! The command that repeats one run of a search.

use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};

/// The [`RunReference`] of a search, in the form in which a results file stores it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RerunCommand {
    /// The scenario's name or path, as given on the command line.
    pub scenario: String,
    /// The command-line arguments that come after the seed in the command that reproduces a run.
    pub arguments: String,
}

impl RerunCommand {
    pub fn command(&self, seed: u64) -> String {
        self.decode().with_seed(seed).command(Verb::Run).to_string()
    }

    pub(crate) fn decode(&self) -> RunReference {
        let arguments = CommandLine::decode(&self.arguments);
        RunReference::from_arguments(&self.scenario, arguments.arguments())
    }
}
