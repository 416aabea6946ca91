//! Connects the shell and the control port to a served cluster.

pub(crate) mod cluster_flags;
pub mod console;
pub mod control;
pub mod lines;
mod main_loop;
mod parent;
mod routing;
pub mod security;
pub mod session;
pub mod start;
pub mod two_clusters;
pub mod watch;

use std::io::Write as _;

use tribunal_console::output;
use tribunal_serve::WakeHandle;
#[doc(hidden)]
pub use tribunal_serve::{control::api, runner::without_effect};

/// Prints the pending notes to standard error. With two clusters, `label` identifies the cluster.
pub fn print_notes(caller: &WakeHandle, label: &str) {
    caller
        .take_diagnostics()
        .iter()
        .for_each(|note| output::note(&format!("{label}note: {}", output::escape_line(note))));
}

/// Prints the rejected client requests to standard error, because the clients' own error messages
/// rarely explain the rejection.
pub fn print_rejections(caller: &WakeHandle) {
    for rejection in caller.take_rejections() {
        // The cluster keeps running even if standard error is closed.
        let _ = writeln!(std::io::stderr(), "{}", output::shown(&rejection.replace('\n', " ")));
    }
}
