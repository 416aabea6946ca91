//! `tribunal shell` runs the shell ([`tribunal_shell::prompt`]) on a terminal or with input from a
//! pipe.
//!
//! `input` reads the lines, and `edit` contains the line editor for terminals. Piped lines are not
//! echoed.

use clap::Args;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::shutdown::{self, Draft};
use tribunal_console::{output, source};
use tribunal_shell::input::{NextLine, ShellInput};
use tribunal_shell::prompt::{NextAction, PromptSession};

/// Control three simulated brokers from a shell, using Kafka's command-line tools and fault
/// injection commands.
///
/// Input from a pipe or a file (`tribunal shell < FILE`) is run as a script. The exit status is 0
/// if every line succeeded, 1 if a line was rejected or partially failed, and 2 if the input cannot
/// be read. An interactive session exits with status 0.
#[derive(Args, Debug)]
pub(crate) struct Shell {
    /// The seed of the simulation, such as 0x2a17 or 10775.
    #[arg(long, default_value = "1", value_parser = source::seed)]
    seed: u64,
}

impl Shell {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let mut session = PromptSession::new(self.seed);
        session.protect(tribunal_console::files::CommandPaths::reading(None::<&str>));
        let mut input = ShellInput::open()?;
        let is_terminal = input.is_terminal();
        #[cfg(unix)]
        let _terminal = is_terminal.then(restore_terminal_on_exit).transpose()?;
        // A script needs no draft, because it reproduces its session.
        let draft = is_terminal.then(|| Draft::new("session")).transpose()?;
        if is_terminal {
            // While a line is being edited, the editor receives Ctrl-C as a key press instead.
            shutdown::cancel_on_ctrl_c(session.interrupt_flag());
            output::line(&greeting(self.seed))?;
        }
        let mut has_failed = false;
        loop {
            // Lines that were pasted together with a rejected producer command are skipped, but
            // lines typed afterward must run.
            if input.waits_for_user()
                && let Some(summary) = session.end_skipped_input()
            {
                print(&summary)?;
            }
            session.clear_interrupt();
            let reply = match input.read(&session)? {
                NextLine::Line(line) => session.execute(&line),
                line @ (NextLine::NotText | NextLine::TooLong) => {
                    session.reject_line(&line.error_message())
                }
                NextLine::Cancelled => {
                    print(&session.end_input().unwrap_or_default())?;
                    continue;
                }
                NextLine::End => match session.end_input() {
                    // If a console producer is active, Ctrl-D ends its input instead of exiting the
                    // shell.
                    Some(summary) if is_terminal => {
                        print(&summary)?;
                        continue;
                    }
                    summary => {
                        print(&summary.unwrap_or_default())?;
                        break;
                    }
                },
            };
            if let Some(draft) = &draft {
                draft.set(session.unsaved_text());
            }
            print(&reply.text)?;
            has_failed |= reply.is_error;
            match reply.next {
                NextAction::Continue => {}
                NextAction::Watch(scenario) => tribunal_screen::launch::show_end(
                    source::record_scenario(*scenario, self.seed),
                )?,
                NextAction::Quit => break,
            }
        }
        Ok(if has_failed && !is_terminal { ExitVerdict::NotMet } else { ExitVerdict::Met })
    }
}

fn greeting(seed: u64) -> String {
    format!(
        "Three simulated brokers (b1, b2, b3) and a controller (k1) are running in this\n\
         process with seed {seed:#x}. No time passes between commands. Press Tab to complete\n\
         a command, or try one of these:\n  produce payments --key Alice \"Made a payment of \
         $200 to Bob\"\n  consume payments --from-beginning\n  help"
    )
}

fn print(text: &str) -> Result<(), Problem> {
    if text.is_empty() { Ok(()) } else { output::line(text) }
}

/// Restores the terminal settings if the program is terminated while a line is being edited.
/// Otherwise, the terminal would stop echoing input.
#[cfg(unix)]
fn restore_terminal_on_exit() -> std::io::Result<shutdown::Hook> {
    use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};

    let before = tcgetattr(std::io::stdin())?;
    shutdown::before_exit(move || _ = tcsetattr(std::io::stdin(), OptionalActions::Now, &before))
}
