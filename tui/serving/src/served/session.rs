//! A served cluster together with its shell and its control API.

use tribunal_core::live::Live;
use tribunal_serve::control::ClusterControl;

use crate::prompt::PromptSession;

pub struct ServedSession {
    pub prompt: PromptSession,
    /// The state behind the control API, or `None` if there is no control port. Tracking the
    /// applications for a verdict costs time and memory, so a cluster without a control port does
    /// not do it.
    pub control: Option<ClusterControl>,
}

impl ServedSession {
    pub fn live(&mut self) -> &mut Live {
        self.prompt.live_mut()
    }

    /// Serves the clients until the thread is woken.
    pub fn serve_clients(&mut self) {
        self.prompt.serve();
        if let Some(control) = &mut self.control {
            control.start_outages(self.prompt.live_mut());
        }
    }
}
