//! The interface through which the shell and the control port send commands to one or two clusters.

use std::path::Path;

use tribunal_console::problem::Problem;
use tribunal_serve::control::ControlErrorKind;
use tribunal_serve::control::api::{ApiRequest, ApiResult};

use super::session::ServedSession;
use crate::prompt::{Completer, LineReply};

pub trait Console {
    /// Runs the clusters for a while, returning early if the thread is woken.
    fn serve(&mut self) -> Result<(), Problem>;
    /// Returns the reason why the clusters cannot continue, or `None` if they are still running.
    fn ending(&self) -> Option<String>;
    fn execute(&mut self, line: &str) -> LineReply;
    /// Injects a fault, given as the keys of a `[[faults]]` table.
    fn strike(&mut self, keys: &str) -> LineReply;
    /// Executes an operation of the control API. With two clusters, `cluster` must name one of
    /// them.
    fn request(&mut self, cluster: Option<&str>, request: ApiRequest) -> ApiResult;
    fn reject_line(&mut self, reason: &str) -> LineReply;
    /// Returns the next terminal prompt and its tab completer.
    fn next_prompt(&self) -> (String, Completer);
    /// Saves the trace of the cluster that received the last command.
    fn save_trace(&mut self, file: &Path) -> Result<bool, String>;
}

impl Console for ServedSession {
    fn serve(&mut self) -> Result<(), Problem> {
        self.serve_clients();
        Ok(())
    }

    fn ending(&self) -> Option<String> {
        self.prompt.is_over().then(|| self.prompt.stop_reason())
    }

    fn execute(&mut self, line: &str) -> LineReply {
        self.prompt.execute(line)
    }

    fn strike(&mut self, keys: &str) -> LineReply {
        self.prompt.inject(keys)
    }

    fn request(&mut self, cluster: Option<&str>, request: ApiRequest) -> ApiResult {
        match (cluster, &mut self.control) {
            (Some(_), _) => Err(ControlErrorKind::InvalidRequest
                .error("there is only one cluster, so remove the key `cluster`")),
            (None, Some(control)) => request.execute(control, self.prompt.live_mut()),
            (None, None) => {
                Err(ControlErrorKind::Unavailable
                    .error("the cluster was started without --control"))
            }
        }
    }

    fn reject_line(&mut self, reason: &str) -> LineReply {
        self.prompt.reject_line(reason)
    }

    fn next_prompt(&self) -> (String, Completer) {
        (self.prompt.prompt(), self.prompt.completer())
    }

    fn save_trace(&mut self, file: &Path) -> Result<bool, String> {
        self.prompt.save_trace(file).unwrap_or(Ok(true))
    }
}
