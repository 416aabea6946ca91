//! `tribunal shell` runs the shell ([`tribunal_shell::prompt`]) on a terminal or with input from a
//! pipe.
//!
//! `input` reads the lines, and `edit` contains the line editor for terminals. Piped lines are not
//! echoed.

use clap::Args;
use tribunal_console::problem::{ExitVerdict, Problem};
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
        if is_terminal {
            handle_interrupts(&session)?;
            restore_terminal_on_signal()?;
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
                line @ (NextLine::NotText(_) | NextLine::TooLong) => {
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

/// Makes Ctrl-C interrupt the current command instead of the program. A second Ctrl-C exits the
/// program, in case the command does not respond. While a line is being edited, the editor receives
/// Ctrl-C as a key press.
#[cfg(unix)]
fn handle_interrupts(session: &PromptSession) -> Result<(), Problem> {
    use signal_hook::consts::SIGINT;
    use signal_hook::flag::{register, register_conditional_shutdown};

    let flag = session.interrupt_flag();
    let to_problem =
        |error: std::io::Error| Problem::new(format!("cannot install the Ctrl-C handler: {error}"));
    // Register the conditional handler first, because it must check the flag before the other
    // handler sets it on the first signal.
    register_conditional_shutdown(SIGINT, 130, std::sync::Arc::clone(&flag)).map_err(to_problem)?;
    register(SIGINT, flag).map_err(to_problem)?;
    Ok(())
}

/// Restores the terminal settings if the program is terminated while a line is being edited.
/// Otherwise, the terminal would stop echoing input.
#[cfg(unix)]
#[allow(
    clippy::disallowed_methods,
    reason = "the thread only waits for signals, so runs stay deterministic"
)]
fn restore_terminal_on_signal() -> Result<(), Problem> {
    use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};
    use signal_hook::consts::{SIGHUP, SIGQUIT, SIGTERM};

    // If standard input is not a terminal, there are no settings to restore.
    let Ok(before) = tcgetattr(std::io::stdin()) else { return Ok(()) };
    let mut signals = signal_hook::iterator::Signals::new([SIGTERM, SIGHUP, SIGQUIT])?;
    std::thread::spawn(move || {
        for signal in &mut signals {
            let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, &before);
            let _ = signal_hook::low_level::emulate_default_handler(signal);
        }
    });
    Ok(())
}

#[cfg(not(unix))]
fn restore_terminal_on_signal() -> Result<(), Problem> {
    Ok(())
}

#[cfg(not(unix))]
fn handle_interrupts(_: &PromptSession) -> Result<(), Problem> {
    Ok(())
}
