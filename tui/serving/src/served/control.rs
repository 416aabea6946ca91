//! Connects the control port to the shell, which executes the port's commands.

use std::ops::ControlFlow;

use serde_json::json;
use tribunal_console::problem::Problem;
use tribunal_serve::WakeHandle;
use tribunal_serve::control::ControlErrorKind;
use tribunal_serve::control::api::{ApiRequest, ApiResult};
use tribunal_serve::control::port::{self, ControlHandler};
use tribunal_serve::security::ControlToken;

use super::console::Console;
use crate::prompt::{LineReply, NextAction};

/// A control port that passes its requests to a [`Console`].
pub struct Control {
    port: port::Control,
    /// The TCP address or socket path on which the control port listens.
    pub address: String,
}

impl From<port::Control> for Control {
    fn from(port: port::Control) -> Self {
        Self { address: port.address.clone(), port }
    }
}

impl Control {
    /// Listens on a port of 127.0.0.1 or on a new Unix socket. If `token` is set, every request
    /// must contain that token.
    pub fn open(
        address: &str,
        token: Option<ControlToken>,
        caller: &WakeHandle,
    ) -> Result<Self, Problem> {
        Ok(port::Control::open(address, token, caller)?.into())
    }

    /// Executes the pending control commands. Returns `false` if the program should exit.
    pub fn execute_pending(&self, session: &mut dyn Console) -> bool {
        self.port.execute_pending(&mut ShellHandler(session))
    }
}

struct ShellHandler<'a>(&'a mut dyn Console);

impl ControlHandler for ShellHandler<'_> {
    fn run_command(&mut self, line: &str) -> (ApiResult, ControlFlow<()>) {
        let reply = self.0.execute(line);
        let next = if matches!(reply.next, NextAction::Quit) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        };
        (to_api_result(reply, ControlErrorKind::Rejected), next)
    }

    fn inject_fault(&mut self, keys: &str) -> ApiResult {
        to_api_result(self.0.strike(keys), ControlErrorKind::InvalidFault)
    }

    fn handle_request(&mut self, cluster: Option<&str>, request: ApiRequest) -> ApiResult {
        self.0.request(cluster, request)
    }
}

fn to_api_result(
    LineReply { text, is_error, next }: LineReply,
    kind: ControlErrorKind,
) -> ApiResult {
    match next {
        NextAction::Watch(_) => {
            Err(kind.error("`watch` requires a terminal; use `save FILE` to save the run instead"))
        }
        NextAction::Continue | NextAction::Quit if is_error => Err(kind.error(text)),
        NextAction::Continue | NextAction::Quit => Ok(json!({ "text": text })),
    }
}
