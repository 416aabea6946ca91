//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::prompt::{Completer, LineReply, PromptSession};
use tribunal_core::live::Live;
use tribunal_core::renamed_methods;

tribunal_core::renamed_items! {
    edit { Edited = EditResult }
    pair { file_of = file_for_cluster }
    pair::thread { Hosted = ClusterState, LineEnd = LinkEnd, rest = park }
    prompt { AfterLine = NextAction }
    served { print_refusals = print_rejections, two = two_clusters }
    served::security { described = summary }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::input::NextLine {
    renamed_methods! {
        fn refusal(&self) -> String = error_message;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl<S> crate::pair::thread::ClusterThread<S> {
    renamed_methods! {
        fn is_over(&self) -> bool = is_stopped;
        fn is_line_crossed(&self) -> bool = was_link_used;
    }

    pub fn ask<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut S) -> R + Send + 'static,
    ) -> Result<R, tribunal_console::problem::Problem> {
        self.call(job)
    }
}

#[doc(hidden)]
impl Completer {
    renamed_methods! {
        fn of_clusters(clusters: impl Iterator<Item = (String, Self)>) -> Self = from_clusters;
    }
}

#[doc(hidden)]
impl PromptSession {
    renamed_methods! {
        fn of(live: Live) -> Self = from_live;
        fn ending(&self) -> String = stop_reason;
        fn strike(&mut self, keys: &str) -> LineReply = inject;
        fn forget_interrupt(&self) = clear_interrupt;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::served::control::Control {
    renamed_methods! {
        fn obey(&self, session: &mut dyn crate::served::console::Console) -> bool = execute_pending;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::served::lines::ConsoleLines {
    renamed_methods! {
        fn answered(&self, session: &dyn crate::served::console::Console) = show_prompt;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::served::security::SecurityOptions {
    renamed_methods! {
        fn of_cluster(&self, name: &str) -> Self = for_cluster;
        fn folder(&self) -> Option<&std::path::PathBuf> = directory;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl<S: crate::pair::thread::ClusterState> crate::served::two_clusters::TwoClusters<S> {
    renamed_methods! {
        fn of(clusters: [crate::pair::thread::ClusterThread<S>; 2]) -> Self = new;
    }
}
