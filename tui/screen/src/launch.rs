//! Builds a model from a command's options, and opens the model in the user's terminal.

pub(crate) mod models;

use std::io::{IsTerminal as _, Write as _};
use std::sync::Arc;

use ratatui_core::layout::Size;
use tribunal_console::problem::Problem;
use tribunal_console::source::{RecordedRun, ScenarioOptions};
use tribunal_core::trace::internal::RunReference;

use crate::export::Format;
use crate::screen::layout::SIZE_MIN;
use crate::screen::source::RecordingSource as _;
use crate::screen::terminal::Playground;
use crate::screen::theme::{Colors, TerminalEnvironment};
use crate::screen::{self, Appearance, Model, Recording};

/// The maximum number of columns or rows in a printed frame.
const SIDE_MAX: u16 = 1_000;

/// Returns whether standard output is a terminal that can show the UI.
#[must_use]
pub fn has_terminal() -> bool {
    std::io::stdout().is_terminal() && variable("TERM").as_deref() != Some("dumb")
}

/// Shows a model until the user quits. Returns an error if standard output is not an interactive
/// terminal.
pub fn open(
    model: Model,
    appearance: Appearance,
    has_mouse: bool,
    playground: Playground,
) -> Result<(), Problem> {
    require_terminal()?;
    Ok(screen::terminal::run_with(model, appearance, has_mouse, playground)?)
}

/// Returns an error if standard output is not an interactive terminal.
pub fn require_terminal() -> Result<(), Problem> {
    if !has_terminal() {
        let help = "print a single frame instead: tribunal watch … --snapshot 80x24";
        return Err(Problem::with_help(
            "an interactive terminal is required to show the run",
            help,
        ));
    }
    Ok(())
}

/// Shows a session at its last step. If there is no terminal, the last step is printed as a single
/// frame.
pub fn show_end(recorded: RecordedRun) -> Result<(), Problem> {
    let last = recorded.trace.last();
    let name = format!("{}.toml", recorded.scenario.name);
    let mut model = Model::new(Arc::new(recording(recorded).with_run(RunReference::new(&name))));
    last.into_iter().for_each(|step| model.move_to(step));
    model.set_picture(model.fitting_picture());
    if std::io::stdout().is_terminal() && std::io::stdin().is_terminal() {
        // The command that the frame displays works only after the session has been saved to this
        // file.
        model.notice = Some(format!("enter `save {name}` in the shell to save this run"));
        return open(model, detect_appearance(), true, |_, _| {
            "a session cannot continue in the playground".to_owned()
        });
    }
    let frame = screen::snapshot(
        &model,
        Size::new(80, 24),
        Format::Text,
        Appearance { colours: printed_colors(), ascii: false },
    );
    Ok(std::io::stdout().lock().write_all(frame.as_bytes())?)
}

/// Returns the default colors of a printed frame, which depend only on `NO_COLOR`.
pub fn printed_colors() -> Colors {
    if variable("NO_COLOR").is_some_and(|value| !value.is_empty()) {
        Colors::Mono
    } else {
        Colors::True
    }
}

/// Selects the partition `name`, if a name is given. Returns an error if the partition does not
/// exist.
pub fn choose_partition(model: &mut Model, name: Option<&str>) -> Result<(), Problem> {
    let Some(name) = name else { return Ok(()) };
    let names = || model.recording.partitions.iter().map(|partition| partition.name.as_str());
    let index = names().position(|candidate| candidate == name);
    let help = || format!("available partitions: {}", names().collect::<Vec<_>>().join(", "));
    model.chosen = Some(
        index.ok_or_else(|| Problem::with_help(format!("unknown partition `{name}`"), help()))?,
    );
    Ok(())
}

/// Detects the terminal's capabilities from the environment.
pub fn detect_appearance() -> Appearance {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"]
        .into_iter()
        .filter_map(variable)
        .find(|value| !value.is_empty());
    let (no_color, colorterm, term) =
        (variable("NO_COLOR"), variable("COLORTERM"), variable("TERM"));
    Appearance::from_environment(TerminalEnvironment {
        no_color: no_color.as_deref(),
        colorterm: colorterm.as_deref(),
        term: term.as_deref(),
        locale: locale.as_deref(),
    })
}

/// Builds the model for a run that `options` selected.
pub fn model(recorded: RecordedRun, options: &ScenarioOptions) -> Model {
    models::single_model(recorded, &options.into())
}

pub fn recording(recorded: RecordedRun) -> Recording {
    match recorded.outcome {
        Some(outcome) => Recording::from_outcome(recorded.trace, recorded.scenario, outcome),
        None => Recording::from_run(recorded.trace, recorded.scenario, None),
    }
}

#[allow(
    clippy::disallowed_methods,
    reason = "the terminal affects a frame's appearance but not its content"
)]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Parses a size such as `80x24`.
pub fn size(text: &str) -> Result<Size, String> {
    let (min, max) = (format!("{}x{}", SIZE_MIN.0, SIZE_MIN.1), format!("{SIDE_MAX}x{SIDE_MAX}"));
    let is_number =
        |side: &str| !side.is_empty() && side.bytes().all(|digit| digit.is_ascii_digit());
    let Some((width, height)) =
        text.split_once('x').filter(|(width, height)| is_number(width) && is_number(height))
    else {
        return Err(format!(
            "invalid size `{text}`: expected WIDTHxHEIGHT between {min} and {max}, such as 80x24"
        ));
    };
    // If the width or height overflows, use `u16::MAX` so that the size is rejected as too large.
    let side = |digits: &str| digits.parse().unwrap_or(u16::MAX);
    let size = Size { width: side(width), height: side(height) };
    if size.width < SIZE_MIN.0 || size.height < SIZE_MIN.1 {
        Err(format!("{text} is too small: the size must be between {min} and {max}"))
    } else if size.width > SIDE_MAX || size.height > SIDE_MAX {
        Err(format!("{text} is too large: the size must be between {min} and {max}"))
    } else {
        Ok(size)
    }
}
