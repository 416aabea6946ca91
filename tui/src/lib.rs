//! The parts of the `tribunal` binary that other programs and tests can use. Each module is
//! implemented in one of the program's other crates.

pub use tribunal_console::catalog;
#[doc(hidden)]
pub use tribunal_console::files;
pub use tribunal_course::learn;
pub use tribunal_screen::{flow, narrate, panes, screen};
#[doc(hidden)]
pub use tribunal_shell::dump;
pub use tribunal_shell::prompt;
pub use tribunal_site::{page, scene, site};

/// Exports a run or a rendered frame in various formats.
pub mod export {
    #[cfg(not(target_family = "wasm"))]
    pub use tribunal_console::perfetto::perfetto;
    pub use tribunal_screen::export::*;
}
