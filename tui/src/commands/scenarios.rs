//! `tribunal` without a command opens the home screen. Without a terminal, it lists the built-in
//! scenarios.

use std::io::IsTerminal as _;

use tribunal_console::catalog::{GETTING_STARTED, groups, summary};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_screen::launch;

use super::home::Application;

const FIRST_STEPS: &str = "\
Commands to try first:
  tribunal play                            build a cluster by hand, break it and rewind
  tribunal run 06-lost-ack                 see why an acknowledged record is lost
  tribunal watch 06-lost-ack               step through that run, forward and backward
  tribunal run 06-lost-ack --set producer.shop.acks=all
  tribunal learn                           solve automatically graded exercises
  tribunal museum                          replay well-known failures and their fixes
  tribunal explore storm --seeds 0..100    check every guarantee under random faults";

/// Returns the getting-started text. This text is printed after the help and the scenario list, so
/// that it stays visible in the terminal.
pub(crate) fn getting_started() -> String {
    format!("{GETTING_STARTED}\n\n{FIRST_STEPS}")
}

pub(crate) fn browse() -> Result<ExitVerdict, Problem> {
    if launch::has_terminal() && std::io::stdin().is_terminal() {
        return Application::new(launch::detect_appearance(), true).run(None);
    }
    output::line("Tribunal: a deterministic simulator of Apache Kafka")?;
    for group in groups() {
        output::line(&format!("\n{}: {}", group.name, group.about))?;
        for choice in group.choices {
            output::line(&format!("  {:<28} {}", choice.name, summary(&choice)))?;
        }
    }
    output::line("")?;
    output::print(&getting_started())
}
