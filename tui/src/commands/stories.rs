//! `tribunal` without a command: a list of the embedded scenarios; on a terminal one can be opened.

use std::io::IsTerminal as _;

use tribunal_tui::screen::chooser::choose as choose_story;
use tribunal_tui::stories::{DOOR, first_sentence, groups};

use super::problem::Problem;
use super::watch::{self, Watch};
use super::{ExitVerdict, output};

const FIRST_STEPS: &str = "\
Try first:
  tribunal run 06-lost-ack                 an acknowledged record is lost, and why
  tribunal watch 06-lost-ack               the same, step by step, forwards and backwards
  tribunal run 06-lost-ack --set producer.p1.acks=all
  tribunal learn                           exercises, graded from runs
  tribunal museum                          famous failures, and the settings that prevent them
  tribunal explore storm --seeds 0..100    random faults: every check must hold";

/// Below the help, and below the list: what is printed last is what a terminal shows.
pub(crate) fn ways_in() -> String {
    format!("{DOOR}\n\n{FIRST_STEPS}")
}

pub(crate) fn browse() -> Result<ExitVerdict, Problem> {
    if std::io::stdout().is_terminal() && std::io::stdin().is_terminal() {
        return choose();
    }
    output::line("Tribunal: a Kafka you can put on trial.")?;
    for group in groups() {
        output::line(&format!("\n{}: {}", group.name, group.about))?;
        for choice in group.choices {
            output::line(&format!("  {:<28} {}", choice.name, first_sentence(&choice.story)))?;
        }
    }
    output::line("")?;
    output::print(&ways_in())
}

fn choose() -> Result<ExitVerdict, Problem> {
    let groups = groups();
    let choices: Vec<_> = groups.iter().flat_map(|group| &group.choices).collect();
    let mut at = choices.iter().position(|choice| choice.name == "06-lost-ack").unwrap_or(0);
    let title = format!("Tribunal: a Kafka you can put on trial\n\n{DOOR}");
    while let Some(chosen) = choose_story(&title, &groups, at, watch::terminal_look())? {
        at = chosen;
        if let Some(choice) = choices.get(chosen) {
            Watch::of(&choice.name).execute()?;
        }
    }
    // The list is gone with its screen, and the commands are typed here.
    output::print(DOOR)
}
