//! The interface through which the shell and the control port send commands to one or two clusters.

use std::path::Path;

use tribunal_console::problem::Problem;

use crate::prompt::{Completer, LineReply, PromptSession};

pub trait Console {
    /// Runs the clusters for a while, returning early if the thread is woken.
    fn serve(&mut self) -> Result<(), Problem>;
    /// Returns the reason why the clusters cannot continue, or `None` if they are still running.
    fn ending(&self) -> Option<String>;
    fn execute(&mut self, line: &str) -> LineReply;
    /// Injects a fault, given as the keys of a `[[faults]]` table.
    fn strike(&mut self, keys: &str) -> LineReply;
    fn reject_line(&mut self, why: &str) -> LineReply;
    /// Returns the next terminal prompt and its tab completer.
    fn next_prompt(&self) -> (String, Completer);
    /// Saves the trace of the cluster that received the last command.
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
