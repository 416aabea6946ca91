//! Tests the options, output and files of the commands that run, check or export a scenario.

mod command_line;
mod fault_kinds;
mod files;
mod histories;
mod open;
mod outcomes;
mod outputs;
mod passwords;
#[cfg(unix)]
mod privacy;
mod regions;
mod run_report;
#[cfg(target_os = "linux")]
mod shutdown;
mod user_text;
