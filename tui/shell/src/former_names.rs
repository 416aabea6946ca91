//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::prompt::{Completer, LineReply, PromptSession};
use tribunal_core::live::Live;

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::input::NextLine {
    pub fn refusal(&self) -> String {
        self.error_message()
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl<S> crate::pair::thread::ClusterThread<S> {
    pub fn ask<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut S) -> R + Send + 'static,
    ) -> Result<R, tribunal_console::problem::Problem> {
        self.call(job)
    }

    pub fn is_over(&self) -> bool {
        self.is_stopped()
    }

    pub fn is_line_crossed(&self) -> bool {
        self.was_link_used()
    }
}

#[doc(hidden)]
impl Completer {
    pub fn of_clusters(clusters: impl Iterator<Item = (String, Self)>) -> Self {
        Self::from_clusters(clusters)
    }
}

#[doc(hidden)]
impl PromptSession {
    pub fn of(live: Live) -> Self {
        Self::from_live(live)
    }

    pub fn ending(&self) -> String {
        self.stop_reason()
    }

    pub fn strike(&mut self, keys: &str) -> LineReply {
        self.inject(keys)
    }

    pub fn forget_interrupt(&self) {
        self.clear_interrupt();
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::served::control::Control {
    pub fn obey(&self, session: &mut dyn crate::served::console::Console) -> bool {
        self.execute_pending(session)
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::served::lines::ConsoleLines {
    pub fn answered(&self, session: &dyn crate::served::console::Console) {
        self.show_prompt(session);
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::served::security::SecurityOptions {
    pub fn of_cluster(&self, name: &str) -> Self {
        self.for_cluster(name)
    }

    pub fn folder(&self) -> Option<&std::path::PathBuf> {
        self.directory()
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl<S: crate::pair::thread::ClusterState> crate::served::two_clusters::TwoClusters<S> {
    pub fn of(clusters: [crate::pair::thread::ClusterThread<S>; 2]) -> Self {
        Self::new(clusters)
    }
}
