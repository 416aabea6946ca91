//! Builds a model from a command's options, and opens the model in the user's terminal.

use std::io::{IsTerminal as _, Write as _};
use std::sync::Arc;

use ratatui_core::layout::Size;
use tribunal_console::problem::Problem;
use tribunal_console::source::{self, RecordedRun, ScenarioOptions};

use crate::export::Format;
use crate::screen::layout::SIZE_MIN;
use crate::screen::result::Judgement;
use crate::screen::terminal::Playground;
use crate::screen::theme::{Colours, TerminalEnvironment};
use crate::screen::{self, Look, Model, Recording, ViewKind};

/// The maximum number of columns or rows in a printed frame.
const SIDE_MAX: u16 = 1_000;

/// Returns whether standard output is a terminal that can show the UI.
#[must_use]
pub fn has_terminal() -> bool {
    std::io::stdout().is_terminal() && variable("TERM").as_deref() != Some("dumb")
}

/// Shows a model until the user quits. Returns an error if standard output is not an interactive terminal.
pub fn open(model: Model, look: Look, has_mouse: bool, playground: Playground) -> Result<(), Problem> {
    if !has_terminal() {
        let help = "print a single frame instead: tribunal watch … --snapshot 80x24";
        return Err(Problem::with_help("an interactive terminal is required to show the run", help));
    }
    Ok(screen::terminal::run_with(model, look, has_mouse, playground)?)
}

/// Shows a session at its last step. If there is no terminal, the last step is printed as a single frame.
pub fn show_end(recorded: RecordedRun) -> Result<(), Problem> {
    let last = recorded.trace.last();
    let name = format!("{}.toml", recorded.scenario.name);
    let mut model = Model::new(Arc::new(recording(recorded).shown_by(format!("tribunal watch {name}"))));
    last.into_iter().for_each(|step| model.move_to(step));
    model.shows = ViewKind::default();
    if std::io::stdout().is_terminal() && std::io::stdin().is_terminal() {
        // The command that the frame displays works only after the session has been saved to this file.
        model.notice = Some(format!("enter `save {name}` in the shell to save this run"));
        return open(model, terminal_look(), true, |_, _| "a session cannot continue in the playground".to_owned());
    }
    let frame = screen::snapshot(&model, Size::new(80, 24), Format::Text, Look { colours: printed_colours(), ascii: false });
    Ok(std::io::stdout().lock().write_all(frame.as_bytes())?)
}

/// Returns the default colors of a printed frame, which depend only on `NO_COLOR`.
pub fn printed_colours() -> Colours {
    if variable("NO_COLOR").is_some_and(|value| !value.is_empty()) { Colours::Mono } else { Colours::True }
}

/// Selects the partition `name`, if a name is given. Returns an error if the partition does not exist.
pub fn choose_partition(model: &mut Model, name: Option<&str>) -> Result<(), Problem> {
    let Some(name) = name else { return Ok(()) };
    let names = || model.recording.partitions.iter().map(|partition| partition.name.as_str());
    let index = names().position(|known| known == name);
    let help = || format!("available partitions: {}", names().collect::<Vec<_>>().join(", "));
    model.chosen = Some(index.ok_or_else(|| Problem::with_help(format!("unknown partition `{name}`"), help()))?);
    Ok(())
}

/// Detects the terminal's capabilities from the environment.
pub fn terminal_look() -> Look {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().filter_map(variable).find(|value| !value.is_empty());
    let (no_color, colorterm, term) = (variable("NO_COLOR"), variable("COLORTERM"), variable("TERM"));
    Look::of(TerminalEnvironment {
        no_color: no_color.as_deref(),
        colorterm: colorterm.as_deref(),
        term: term.as_deref(),
        locale: locale.as_deref(),
    })
}

/// Builds the model for a run that `options` selected.
pub fn model(recorded: RecordedRun, options: &ScenarioOptions) -> Model {
    Model::new(Arc::new(recording(recorded).shown_by(options.watch_command())))
}

/// Like [`model`], but if the command line changes the scenario, the model also contains the unchanged run for comparison.
pub fn compared(recorded: RecordedRun, options: &ScenarioOptions) -> Result<Model, Problem> {
    let model = model(recorded, options);
    let Some(without) = source::without_additions(options) else { return Ok(model) };
    let original = recording(source::record(&without)?).shown_by(without.watch_command());
    Ok(model.compared_with(Arc::new(original)))
}

pub fn recording(recorded: RecordedRun) -> Recording {
    Recording::of_run(recorded.trace, recorded.scenario, recorded.outcome.map(Judgement::of))
}

#[allow(clippy::disallowed_methods, reason = "the terminal affects a frame's appearance but not its content")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Parses a size such as `80x24`.
pub fn size(text: &str) -> Result<Size, String> {
    let (least, most) = (format!("{}x{}", SIZE_MIN.0, SIZE_MIN.1), format!("{SIDE_MAX}x{SIDE_MAX}"));
    let is_number = |side: &str| !side.is_empty() && side.bytes().all(|digit| digit.is_ascii_digit());
    let Some((width, height)) = text.split_once('x').filter(|(width, height)| is_number(width) && is_number(height)) else {
        return Err(format!("invalid size `{text}`: expected WIDTHxHEIGHT between {least} and {most}, such as 80x24"));
    };
    // If the width or height overflows, use `u16::MAX` so that the size is rejected as too large.
    let side = |digits: &str| digits.parse().unwrap_or(u16::MAX);
    let size = Size { width: side(width), height: side(height) };
    if size.width < SIZE_MIN.0 || size.height < SIZE_MIN.1 {
        Err(format!("{text} is too small: the size must be between {least} and {most}"))
    } else if size.width > SIDE_MAX || size.height > SIDE_MAX {
        Err(format!("{text} is too large: the size must be between {least} and {most}"))
    } else {
        Ok(size)
    }
}
