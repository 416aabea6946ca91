//! `tribunal` without a command lists the built-in scenarios. On a terminal, the user can select a scenario to open it.

use std::io::IsTerminal as _;

use tribunal_console::catalog::{GETTING_STARTED, groups, summary};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_screen::screen::picker::choose as choose_story;

use super::watch::Watch;

const FIRST_STEPS: &str = "\
Commands to try first:
  tribunal play                            build a cluster by hand, break it and rewind
  tribunal run 06-lost-ack                 see why an acknowledged record is lost
  tribunal watch 06-lost-ack               step through that run, forward and backward
  tribunal run 06-lost-ack --set producer.p1.acks=all
  tribunal learn                           solve automatically graded exercises
  tribunal museum                          replay well-known failures and their fixes
  tribunal explore storm --seeds 0..100    check every guarantee under random faults";

/// Returns the getting-started text. This text is printed after the help and the scenario list, so that it stays visible in the
/// terminal.
pub(crate) fn getting_started() -> String {
    format!("{GETTING_STARTED}\n\n{FIRST_STEPS}")
}

pub(crate) fn browse() -> Result<ExitVerdict, Problem> {
    if std::io::stdout().is_terminal() && std::io::stdin().is_terminal() {
        return choose();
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

fn choose() -> Result<ExitVerdict, Problem> {
    let groups = groups();
    let choices: Vec<_> = groups.iter().flat_map(|group| &group.choices).collect();
    let mut at = choices.iter().position(|choice| choice.name == "06-lost-ack").unwrap_or(0);
    let title = format!("Tribunal: a deterministic simulator of Apache Kafka\n\n{GETTING_STARTED}");
    while let Some(chosen) = choose_story(&title, &groups, at, tribunal_screen::launch::detect_appearance())? {
        at = chosen;
        if let Some(choice) = choices.get(chosen) {
            Watch::for_scenario(&choice.name).execute()?;
        }
    }
    // Print the getting-started commands again, because they disappear with the scenario picker before the user can type them.
    output::print(GETTING_STARTED)
}
