//! `tribunal watch` shows a run in the terminal UI or prints a single frame of it.

use std::io::{IsTerminal as _, Write as _};
use std::sync::{Arc, LazyLock};

use clap::builder::PossibleValue;
use clap::{Args, ValueEnum};
use ratatui_core::layout::Size;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{self, Changes, Fortune, RecordedRun, ScenarioOptions};
use tribunal_course::learn::RunSpec;
use tribunal_screen::export::Format;
use tribunal_screen::narrate::narrate;
use tribunal_screen::screen::layout::SIZE_MIN;
use tribunal_screen::screen::result::Judgement;
use tribunal_screen::screen::theme::{Colours, TerminalEnvironment};
use tribunal_screen::screen::{self, Look, Model, Recording, ViewKind};

/// The maximum number of columns or rows in a printed frame.
const SIDE_MAX: u16 = 1_000;

/// Step forward and backward through a run, or print a single frame of it.
#[derive(Args, Debug)]
pub(crate) struct Watch {
    #[command(flatten)]
    options: ScenarioOptions,
    #[command(flatten)]
    frame: FrameOptions,
    /// Print the lesson's guide as plain text, and read your answers from standard input. If the scenario has no guide, print its
    /// key events.
    #[arg(long, conflicts_with_all = ["at", "snapshot"])]
    narrate: bool,
    /// Print a single frame of this size instead of opening the terminal UI.
    #[arg(long, value_name = "WxH", value_parser = size)]
    snapshot: Option<Size>,
    /// The format of the frame.
    #[arg(long, value_enum, default_value_t = FrameForm::Text, requires = "snapshot")]
    format: FrameForm,
    /// Use only ASCII characters.
    #[arg(long)]
    ascii: bool,
    /// The color mode.
    #[arg(long, value_enum, default_value_t = ColourChoice::Auto)]
    color: ColourChoice,
    /// Do not capture the mouse, so that you can select text in the terminal.
    #[arg(long)]
    no_mouse: bool,
}

/// The options that select which frame of a run to show.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FrameOptions {
    /// The step (`412`) or time (`1.284s`) to show first. By default, the UI opens at the first record or just before the first
    /// problem. A snapshot of any view except `flow` shows the start of the run.
    #[arg(long, value_name = "STEP|TIME")]
    pub(crate) at: Option<String>,
    /// The view to show.
    #[arg(long, value_enum, default_value_t = ViewChoice::default())]
    pub(crate) view: ViewChoice,
    /// The partition to show, such as `orders-1`. Defaults to the first partition that receives a record.
    #[arg(long, value_name = "TOPIC-N")]
    pub(crate) partition: Option<String>,
    /// Follow a record, identified by its offset (`orders-0@1`) or its key (`key=E`). The arrow keys then step through the record's
    /// history.
    #[arg(long, value_name = "RECORD")]
    pub(crate) follow: Option<String>,
}

/// A view of the terminal UI that is selected on the command line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ViewChoice(ViewKind);

impl ValueEnum for ViewChoice {
    fn value_variants<'a>() -> &'a [Self] {
        static VIEWS: LazyLock<Vec<ViewChoice>> = LazyLock::new(|| ViewKind::ALL.map(ViewChoice).to_vec());
        &VIEWS
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.0.option()).help(self.0.about()))
    }
}

impl From<ViewChoice> for ViewKind {
    fn from(view: ViewChoice) -> Self {
        view.0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FrameForm {
    /// Plain text.
    Text,
    /// Text with ANSI color codes.
    Ansi,
    /// An SVG image.
    Svg,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColourChoice {
    /// Use as many colors as the terminal supports, or no colors if NO_COLOR is set.
    Auto,
    /// 24-bit colors.
    Always,
    /// 24-bit colors with higher contrast.
    Contrast,
    /// No colors.
    Never,
    /// The 256 xterm colors.
    #[value(name = "256")]
    Ansi256,
    /// The 16 basic colors.
    #[value(name = "16")]
    Ansi16,
}

impl Watch {
    /// Returns the command that shows a built-in scenario.
    pub(crate) fn of(name: &str) -> Self {
        Self {
            options: ScenarioOptions { scenario: name.to_owned(), seed: None, changes: Changes::default() },
            frame: FrameOptions::default(),
            narrate: false,
            snapshot: None,
            format: FrameForm::Text,
            ascii: false,
            color: ColourChoice::Auto,
            no_mouse: false,
        }
    }

    /// Returns the command that shows a run from an exercise.
    pub(crate) fn of_run(run: &RunSpec) -> Self {
        let luck = run.is_lucky.then_some(Fortune::Seeded);
        let changes = Changes { settings: run.settings.clone(), faults: run.faults.clone(), luck, ..Changes::default() };
        // A recorded trace already contains its seed.
        let seed = run.recorded.is_none().then_some(run.seed);
        let options = ScenarioOptions { scenario: run.story.clone(), seed, changes };
        let frame = FrameOptions { at: run.at.map(|step| step.0.to_string()), ..FrameOptions::default() };
        Self { options, frame, ..Self::of("") }
    }

    /// Shows a session at its last step. If there is no terminal, the last step is printed as a single frame.
    pub(crate) fn show_end(recorded: RecordedRun) -> Result<(), Problem> {
        let last = recorded.trace.last();
        let name = format!("{}.toml", recorded.scenario.name);
        let mut model = Model::new(Arc::new(recording(recorded).shown_by(format!("tribunal watch {name}"))));
        last.into_iter().for_each(|step| model.move_to(step));
        model.shows = ViewKind::default();
        let watch = Self::of("");
        if std::io::stdout().is_terminal() && std::io::stdin().is_terminal() {
            // The command that the frame displays works only after the session has been saved to this file.
            model.notice = Some(format!("enter `save {name}` in the shell to save this run"));
            return watch.open(model);
        }
        let frame = screen::snapshot(&model, Size::new(80, 24), FrameForm::Text.into(), watch.printed_look());
        Ok(std::io::stdout().lock().write_all(frame.as_bytes())?)
    }

    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let recorded = source::record(&self.options)?;
        let at = self.frame.at.as_deref().map(|text| source::step_of(&recorded.trace, text)).transpose()?;
        if self.narrate {
            let ascii = self.ascii || terminal_look().ascii;
            narrate(&recording(recorded), std::io::stdin().lock(), std::io::stdout().lock(), ascii)?;
            return Ok(ExitVerdict::Met);
        }
        let mut model = compared(recorded, &self.options)?;
        model.shows = self.frame.view.into();
        choose_partition(&mut model, self.frame.partition.as_deref())?;
        if let Some(text) = &self.frame.follow {
            let records = source::records(&model.recording.trace, &model.recording.names, text)?;
            records.first().into_iter().for_each(|record| model.follow(*record));
        }
        match at {
            Some(step) => model.move_to(step),
            // The model is already positioned at the first step of the followed record's history, or at the first difference
            // between the two compared runs.
            None if model.followed.is_some() || model.fork.is_some() => {}
            // A snapshot of any view except Flow shows the start of the run unless `--at` is given.
            None if self.snapshot.is_some() && model.shows != ViewKind::Flow => {}
            None => {
                model.move_to_opening();
                model.open_at_first_record();
            }
        }
        match self.snapshot {
            Some(size) => {
                let frame = screen::snapshot(&model, size, self.format.into(), self.printed_look());
                std::io::stdout().lock().write_all(frame.as_bytes())?;
            }
            None => self.open(model)?,
        }
        Ok(ExitVerdict::Met)
    }

    fn open(&self, model: Model) -> Result<(), Problem> {
        if !std::io::stdout().is_terminal() || variable("TERM").as_deref() == Some("dumb") {
            let help = "print a single frame instead: tribunal watch … --snapshot 80x24";
            return Err(Problem::with_help("an interactive terminal is required to show the run", help));
        }
        Ok(screen::run(model, self.terminal_look(), !self.no_mouse)?)
    }

    fn printed_look(&self) -> Look {
        printed_look(self.color, self.ascii)
    }

    fn terminal_look(&self) -> Look {
        let terminal = terminal_look();
        let colours = if self.color == ColourChoice::Auto { terminal.colours } else { self.printed_look().colours };
        Look { colours, ascii: self.ascii || terminal.ascii }
    }
}

/// Returns the color and character settings for a printed frame. By default, these settings do not depend on the terminal's
/// capabilities.
pub(crate) fn printed_look(color: ColourChoice, ascii: bool) -> Look {
    let colours = match color {
        ColourChoice::Auto if variable("NO_COLOR").is_some_and(|value| !value.is_empty()) => Colours::Mono,
        ColourChoice::Auto | ColourChoice::Always => Colours::True,
        ColourChoice::Contrast => Colours::Contrast,
        ColourChoice::Never => Colours::Mono,
        ColourChoice::Ansi256 => Colours::Ansi256,
        ColourChoice::Ansi16 => Colours::Ansi16,
    };
    Look { colours, ascii }
}

/// Selects the partition `name`, if a name is given. Returns an error if the partition does not exist.
pub(crate) fn choose_partition(model: &mut Model, name: Option<&str>) -> Result<(), Problem> {
    let Some(name) = name else { return Ok(()) };
    let names = || model.recording.partitions.iter().map(|partition| partition.name.as_str());
    let index = names().position(|known| known == name);
    let help = || format!("available partitions: {}", names().collect::<Vec<_>>().join(", "));
    model.chosen = Some(index.ok_or_else(|| Problem::with_help(format!("unknown partition `{name}`"), help()))?);
    Ok(())
}

/// Detects the terminal's capabilities from the environment.
pub(crate) fn terminal_look() -> Look {
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().filter_map(variable).find(|value| !value.is_empty());
    let (no_color, colorterm, term) = (variable("NO_COLOR"), variable("COLORTERM"), variable("TERM"));
    Look::of(TerminalEnvironment {
        no_color: no_color.as_deref(),
        colorterm: colorterm.as_deref(),
        term: term.as_deref(),
        locale: locale.as_deref(),
    })
}

impl From<FrameForm> for Format {
    fn from(form: FrameForm) -> Self {
        match form {
            FrameForm::Text => Self::Text,
            FrameForm::Ansi => Self::Ansi,
            FrameForm::Svg => Self::Svg,
        }
    }
}

/// Builds the model for a run. If the command line changes the scenario, the model also contains the unchanged run for comparison.
pub(crate) fn compared(recorded: RecordedRun, options: &ScenarioOptions) -> Result<Model, Problem> {
    let model = Model::new(Arc::new(recording(recorded).shown_by(options.watch_command())));
    let Some(without) = source::without_additions(options) else { return Ok(model) };
    let original = recording(source::record(&without)?).shown_by(without.watch_command());
    Ok(model.compared_with(Arc::new(original)))
}

pub(crate) fn recording(recorded: RecordedRun) -> Recording {
    Recording::of_run(recorded.trace, recorded.scenario, recorded.outcome.map(Judgement::of))
}

#[allow(clippy::disallowed_methods, reason = "the terminal affects a frame's appearance but not its content")]
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Parses a size such as `80x24`.
pub(crate) fn size(text: &str) -> Result<Size, String> {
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
