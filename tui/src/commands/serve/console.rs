//! What the lines of the prompt and of the control port are for: one cluster, or two.

use std::path::Path;

use tribunal_tui::prompt::{Completer, LineReply, PromptSession};

use crate::commands::problem::Problem;

pub(super) trait Console {
    /// Lets the clusters run, at most until the next call.
    fn serve(&mut self) -> Result<(), Problem>;
    /// Why they cannot run on.
    fn ending(&self) -> Option<String>;
    fn execute(&mut self, line: &str) -> LineReply;
    /// `keys`: those of a `[[faults]]` table.
    fn strike(&mut self, keys: &str) -> LineReply;
    fn reject_line(&mut self, why: &str) -> LineReply;
    /// The text before the next line on a terminal, and its completions.
    fn next_prompt(&self) -> (String, Completer);
    /// Writes the trace of the cluster that the last line was for.
    fn save_trace(&mut self, file: &Path) -> Result<bool, String>;
}

impl Console for PromptSession {
    fn serve(&mut self) -> Result<(), Problem> {
        Self::serve(self);
        Ok(())
    }

    fn ending(&self) -> Option<String> {
        self.is_over().then(|| Self::ending(self))
    }

    fn execute(&mut self, line: &str) -> LineReply {
        Self::execute(self, line)
    }

    fn strike(&mut self, keys: &str) -> LineReply {
        Self::strike(self, keys)
    }

    fn reject_line(&mut self, why: &str) -> LineReply {
        Self::reject_line(self, why)
    }

    fn next_prompt(&self) -> (String, Completer) {
        (self.prompt(), self.completer())
    }

    fn save_trace(&mut self, file: &Path) -> Result<bool, String> {
        Self::save_trace(self, file).unwrap_or(Ok(true))
    }
}
