//! Connects the shell and the control port to a served cluster.

pub mod api;
mod cluster_flags;
pub mod console;
pub mod control;
pub mod lines;
mod main_loop;
mod parent;
mod routing;
pub mod security;
pub mod session;
pub mod start;
pub mod two;
pub mod watch;

use std::io::Write as _;

use tribunal::scenario::Scenario;
use tribunal_console::output;
use tribunal_serve::Caller;
use tribunal_serve::limits::HOST_KEYS;
use tribunal_serve::security::MECHANISMS_KEY;

/// Prints the pending notes to standard error. With two clusters, `label` identifies the cluster.
pub fn print_notes(caller: &Caller, label: &str) {
    caller.take_notes().iter().for_each(|note| output::note(&format!("{label}note: {}", output::in_line(note))));
}

/// Returns the scenario's configuration keys that have no effect on external clients.
pub fn without_effect(scenario: &Scenario) -> impl Iterator<Item = &String> {
    // The scenario's clients are not started, so their configuration keys are irrelevant.
    let is_of_client = |key: &str| key.starts_with("producer.") || key.starts_with("consumer.");
    scenario.no_effect.iter().filter(move |key| !HOST_KEYS.contains(&key.as_str()) && *key != MECHANISMS_KEY && !is_of_client(key))
}

/// Prints the rejected client requests to standard error, because the clients' own error messages rarely explain the rejection.
pub fn print_refusals(caller: &Caller) {
    for refusal in caller.take_refusals() {
        // The cluster keeps running even if standard error is closed.
        let _ = writeln!(std::io::stderr(), "{}", output::shown(&refusal.replace('\n', " ")));
    }
}
