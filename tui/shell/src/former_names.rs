//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::prompt::{Completer, LineReply, PromptSession};
use tribunal_core::live::Live;
use tribunal_core::renamed_methods;

tribunal_core::renamed_items! {
    edit { Edited = EditResult }
    prompt { AfterLine = NextAction }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::input::NextLine {
    renamed_methods! {
        fn refusal(&self) -> String = error_message;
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
