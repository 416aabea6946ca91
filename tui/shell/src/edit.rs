//! The line editor for terminals, with tab completion and a history that persists across sessions.

use std::path::PathBuf;

use crate::prompt::Completer;
use rustyline::completion;
use rustyline::config::Configurer as _;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::FileHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Context, Editor, Helper};

/// Adapts the shell's completer to rustyline.
#[derive(Default)]
struct LineHelper(Completer);

impl completion::Completer for LineHelper {
    type Candidate = String;

    fn complete(
        &self,
        line: &str,
        pos: usize,
        _: &Context<'_>,
    ) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.0.complete(line.get(..pos).unwrap_or(line)))
    }
}

impl Hinter for LineHelper {
    type Hint = String;
}

impl Highlighter for LineHelper {}
impl Validator for LineHelper {}
impl Helper for LineHelper {}

/// The maximum number of lines in the history.
const HISTORY_MAX: usize = 1_000;

pub struct LineEditor {
    editor: Editor<LineHelper, FileHistory>,
    history: Option<PathBuf>,
}

pub enum EditResult {
    /// One typed line, or several pasted lines.
    Line(String),
    /// The user pressed Ctrl-C.
    Cancelled,
    /// The user pressed Ctrl-D.
    End,
}

impl LineEditor {
    pub fn open() -> rustyline::Result<Self> {
        let mut editor = Editor::with_config(rustyline::Config::default())?;
        editor.set_completion_type(CompletionType::List);
        editor.set_max_history_size(HISTORY_MAX)?;
        let history = history_file();
        // Ignore errors, because the shell works without a history.
        let _ = history.as_ref().map(|file| editor.load_history(file));
        Ok(Self { editor, history })
    }

    pub fn read(&mut self, prompt: &str, completer: Completer) -> rustyline::Result<EditResult> {
        self.editor.set_helper(Some(LineHelper(completer)));
        match self.editor.readline(prompt) {
            Ok(line) => {
                if !may_contain_password(&line) {
                    self.editor.add_history_entry(line.as_str())?;
                    self.save_history();
                }
                Ok(EditResult::Line(line))
            }
            Err(ReadlineError::Interrupted) => Ok(EditResult::Cancelled),
            Err(ReadlineError::Eof) => Ok(EditResult::End),
            Err(error) => Err(error),
        }
    }

    /// Appends the new lines to the history file. Errors are ignored, because at worst some history
    /// is lost.
    fn save_history(&mut self) {
        let Some(file) = &self.history else { return };
        if file.parent().is_none_or(|directory| std::fs::create_dir_all(directory).is_ok()) {
            let _ = self.editor.append_history(file);
        }
    }
}

/// Returns whether a line must be kept out of the history file. `password=` also covers SCRAM
/// credentials.
fn may_contain_password(line: &str) -> bool {
    line.contains("password=")
        || tribunal_core::config::known::PASSWORDS.iter().any(|key| line.contains(key))
}

/// Returns the path of the history file in the user's state directory, which is `$XDG_STATE_HOME`,
/// `%LOCALAPPDATA%` on Windows, or `~/.local/state`.
#[allow(
    clippy::disallowed_methods,
    reason = "the paths of the user's directories come from the environment"
)]
fn history_file() -> Option<PathBuf> {
    let directory =
        |name: &str| std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    let state = directory("XDG_STATE_HOME").or_else(|| directory("LOCALAPPDATA"));
    let state = state.or_else(|| Some(directory("HOME")?.join(".local").join("state")))?;
    Some(state.join("tribunal").join("shell-history"))
}
