//! Reads shell commands for a served cluster. A background thread waits for input and wakes the
//! cluster for each line.

use std::io::IsTerminal as _;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};

use crate::prompt::Completer;
use tribunal_serve::WakeHandle;

use super::console::Console;
use crate::edit::{EditResult, LineEditor};
use crate::input::{NextLine, PipedLines};

pub enum ConsoleLine {
    /// A line of input, without its line ending.
    Text(String),
    /// The reason why a line cannot be executed. Later lines are not affected.
    Refused(String),
    End,
}

pub struct ConsoleLines {
    lines: Option<Receiver<ConsoleLine>>,
    /// The channel that carries the next prompt and its tab completer, if the input is a terminal.
    /// The prompt is sent after the reply to the previous line has been printed.
    prompts: Option<SyncSender<(String, Completer)>>,
    /// The terminal settings from before the first prompt.
    #[cfg(unix)]
    terminal: Option<rustix::termios::Termios>,
}

/// Restores the terminal settings. Otherwise, terminating the program while the user edits a line
/// would leave terminal echo turned off.
#[cfg(unix)]
impl Drop for ConsoleLines {
    fn drop(&mut self) {
        if let Some(before) = &self.terminal {
            let _ = rustix::termios::tcsetattr(
                std::io::stdin(),
                rustix::termios::OptionalActions::Now,
                before,
            );
        }
    }
}

impl ConsoleLines {
    pub fn none() -> Self {
        Self {
            lines: None,
            prompts: None,
            #[cfg(unix)]
            terminal: None,
        }
    }

    /// Starts reading standard input.
    #[allow(
        clippy::disallowed_methods,
        reason = "the thread only waits for input, so runs stay deterministic"
    )]
    pub fn read(caller: &WakeHandle, session: &dyn Console) -> Self {
        let (sender, lines) = channel();
        let caller = caller.clone();
        let is_terminal = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
        if !is_terminal {
            std::thread::spawn(move || read_pipe(&sender, &caller));
            return Self {
                lines: Some(lines),
                prompts: None,
                #[cfg(unix)]
                terminal: None,
            };
        }
        #[cfg(unix)]
        let terminal = rustix::termios::tcgetattr(std::io::stdin()).ok();
        let (prompts, next_prompt) = sync_channel(1);
        std::thread::spawn(move || edit_lines(&sender, &next_prompt, &caller));
        let read = Self {
            lines: Some(lines),
            prompts: Some(prompts),
            #[cfg(unix)]
            terminal,
        };
        read.show_prompt(session);
        read
    }

    pub fn is_terminal(&self) -> bool {
        self.prompts.is_some()
    }

    pub fn next_line(&mut self) -> Option<ConsoleLine> {
        self.lines.as_ref().and_then(|lines| lines.try_recv().ok())
    }

    /// Shows the next prompt. Call this method after printing the reply to a line.
    pub fn show_prompt(&self, session: &dyn Console) {
        self.next_prompt(session)();
    }

    /// Returns a function that shows the next prompt and can be called from any thread.
    pub fn next_prompt(&self, session: &dyn Console) -> impl FnOnce() + Send + use<> {
        let prompt = self.prompts.clone().map(|prompts| (prompts, session.next_prompt()));
        move || {
            if let Some((prompts, next)) = prompt {
                // The reader thread exits at the end of the input, after which no prompt is needed.
                let _ = prompts.send(next);
            }
        }
    }
}

fn read_pipe(lines: &Sender<ConsoleLine>, caller: &WakeHandle) {
    let mut piped = PipedLines::open();
    loop {
        let line = match piped.read() {
            Ok(NextLine::Line(line)) => ConsoleLine::Text(line),
            Ok(line @ (NextLine::NotText | NextLine::TooLong)) => {
                ConsoleLine::Refused(line.error_message())
            }
            Ok(NextLine::End | NextLine::Cancelled) => break,
            Err(problem) => {
                problem.print();
                break;
            }
        };
        if lines.send(line).is_err() {
            return;
        }
        caller.wake();
    }
    // The receiver is dropped when the program exits.
    let _ = lines.send(ConsoleLine::End);
    caller.wake();
}

fn edit_lines(
    lines: &Sender<ConsoleLine>,
    prompts: &Receiver<(String, Completer)>,
    caller: &WakeHandle,
) {
    let Ok(mut editor) = LineEditor::open() else { return };
    while let Ok((prompt, completer)) = prompts.recv() {
        let line = match editor.read(&prompt, completer) {
            Ok(EditResult::Line(line)) => ConsoleLine::Text(line),
            // Both Ctrl-C and Ctrl-D exit the program, just as Ctrl-C does when there is no prompt.
            Ok(EditResult::Cancelled | EditResult::End) | Err(_) => ConsoleLine::End,
        };
        if lines.send(line).is_err() {
            return;
        }
        caller.wake();
    }
}
