//! The lines of the prompt beside a served cluster. A thread waits for them, and wakes the cluster for each.

use std::io::IsTerminal as _;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};

use tribunal_serve::Caller;
use tribunal_tui::prompt::Completer;

use super::super::shell::edit::{Edited, LineEditor};
use super::super::shell::input::{NextLine, PipedLines};
use super::console::Console;

pub(super) enum ConsoleLine {
    /// Without its line end.
    Text(String),
    /// A line that cannot be carried out, with the reason. The next ones can.
    Refused(String),
    End,
}

pub(super) struct ConsoleLines {
    lines: Option<Receiver<ConsoleLine>>,
    /// On a terminal: the text and the completions of the next prompt, which comes after the reply to the last line.
    prompts: Option<SyncSender<(String, Completer)>>,
    /// How the terminal was before the first prompt.
    #[cfg(unix)]
    terminal: Option<rustix::termios::Termios>,
}

/// The program may be told to end while a line is edited, and the terminal would then not show what is typed next.
#[cfg(unix)]
impl Drop for ConsoleLines {
    fn drop(&mut self) {
        if let Some(before) = &self.terminal {
            let _ = rustix::termios::tcsetattr(std::io::stdin(), rustix::termios::OptionalActions::Now, before);
        }
    }
}

impl ConsoleLines {
    pub(super) fn none() -> Self {
        Self {
            lines: None,
            prompts: None,
            #[cfg(unix)]
            terminal: None,
        }
    }

    /// Begins to read standard input.
    #[allow(clippy::disallowed_methods, reason = "it waits for input, and no run depends on it")]
    pub(super) fn read(caller: &Caller, session: &dyn Console) -> Self {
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
        read.answered(session);
        read
    }

    pub(super) fn is_terminal(&self) -> bool {
        self.prompts.is_some()
    }

    pub(super) fn next(&mut self) -> Option<ConsoleLine> {
        self.lines.as_ref().and_then(|lines| lines.try_recv().ok())
    }

    /// The reply to a line is printed: the next one may be typed.
    pub(super) fn answered(&self, session: &dyn Console) {
        self.next_prompt(session)();
    }

    /// Lets the next line be typed when it is called, from any thread.
    pub(super) fn next_prompt(&self, session: &dyn Console) -> impl FnOnce() + Send + use<> {
        let prompt = self.prompts.clone().map(|prompts| (prompts, session.next_prompt()));
        move || {
            if let Some((prompts, next)) = prompt {
                // The thread ends with the input, and then there is no next line.
                let _ = prompts.send(next);
            }
        }
    }
}

fn read_pipe(lines: &Sender<ConsoleLine>, caller: &Caller) {
    let mut piped = PipedLines::open();
    loop {
        let line = match piped.read() {
            Ok(NextLine::Line(line)) => ConsoleLine::Text(line),
            Ok(line @ (NextLine::NotText(_) | NextLine::TooLong)) => ConsoleLine::Refused(line.refusal()),
            Ok(NextLine::End | NextLine::Cancelled) => break,
            Err(problem) => {
                problem.print();
                break;
            }
        };
        if lines.send(line).is_err() {
            return;
        }
        caller.call();
    }
    // The receiver is gone when the program ends.
    let _ = lines.send(ConsoleLine::End);
    caller.call();
}

fn edit_lines(lines: &Sender<ConsoleLine>, prompts: &Receiver<(String, Completer)>, caller: &Caller) {
    let Ok(mut editor) = LineEditor::open() else { return };
    while let Ok((prompt, completer)) = prompts.recv() {
        let line = match editor.read(&prompt, completer) {
            Ok(Edited::Line(line)) => ConsoleLine::Text(line),
            // Ctrl-C and Ctrl-D both end the program, as Ctrl-C does without a prompt.
            Ok(Edited::Cancelled | Edited::End) | Err(_) => ConsoleLine::End,
        };
        if lines.send(line).is_err() {
            return;
        }
        caller.call();
    }
}
