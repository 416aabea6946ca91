//! `tribunal watch` shows a run in the terminal UI or prints a single frame of it.

use std::io::Write as _;
use std::sync::LazyLock;

use clap::builder::PossibleValue;
use clap::{Args, ValueEnum};
use ratatui_core::layout::Size;
use tribunal_console::fingerprint::FingerprintOption;
use tribunal_console::internal::{reference, replay};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{self, Changes, RandomnessArg, ScenarioOptions};
use tribunal_course::learn::RunSpec;
use tribunal_screen::export::Format;
use tribunal_screen::internal::{compared_model, prefer_small_version, show};
use tribunal_screen::launch::{self, choose_partition, detect_appearance, recording, size};
use tribunal_screen::narrate::narrate;
use tribunal_screen::screen::theme::Colors;
use tribunal_screen::screen::{self, Appearance, ViewKind};

use super::home::Application;

/// Step forward and backward through a run, or print a single frame of it.
#[derive(Args, Debug)]
pub(crate) struct Watch {
    #[command(flatten)]
    options: ScenarioOptions,
    #[command(flatten)]
    fingerprint: FingerprintOption,
    #[command(flatten)]
    frame: FrameOptions,
    /// Print the lesson's guide as plain text, and read your answers from standard input. If the
    /// scenario has no guide, print its key events.
    #[arg(long, conflicts_with_all = ["at", "snapshot"])]
    narrate: bool,
    /// Print a single frame of this size instead of opening the terminal UI.
    #[arg(long, value_name = "WxH", value_parser = size)]
    snapshot: Option<Size>,
    /// The format of the frame.
    #[arg(long, value_enum, default_value_t = FrameFormat::Text, requires = "snapshot")]
    format: FrameFormat,
    /// Use only ASCII characters.
    #[arg(long)]
    ascii: bool,
    /// The color mode.
    #[arg(long, value_enum, default_value_t = ColorChoice::Auto)]
    color: ColorChoice,
    /// Do not capture the mouse, so that you can select text in the terminal.
    #[arg(long)]
    no_mouse: bool,
}

/// The options that select which frame of a run to show.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct FrameOptions {
    /// The step (`412`) or time (`1.284s`) to show first. By default, the UI opens at the first
    /// record or just before the first problem. A snapshot of any view except `flow` and `cluster`
    /// shows the start of the run.
    #[arg(long, value_name = "STEP|TIME")]
    pub(crate) at: Option<String>,
    /// The view to show. By default, a small run opens on the stage (`flow`) and a large one in the
    /// table (`cluster`). A failing seed opens on its small example, unless you select a step or a
    /// view.
    #[arg(long, value_enum)]
    pub(crate) view: Option<ViewChoice>,
    /// The partition to show, such as `orders-1`. Defaults to the first partition that receives a
    /// record.
    #[arg(long, value_name = "TOPIC-N")]
    pub(crate) partition: Option<String>,
    /// Follow a record, identified by its offset (`orders-0@1`) or its key (`key=Bob`). The arrow
    /// keys then step through the record's history.
    #[arg(long, value_name = "RECORD")]
    pub(crate) follow: Option<String>,
}

/// A view of the terminal UI that is selected on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ViewChoice(pub(crate) ViewKind);

impl ValueEnum for ViewChoice {
    fn value_variants<'a>() -> &'a [Self] {
        static VIEWS: LazyLock<Vec<ViewChoice>> =
            LazyLock::new(|| ViewKind::ALL.into_iter().map(ViewChoice).collect());
        &VIEWS
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.0.option()).help(self.0.about()))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum FrameFormat {
    /// Plain text.
    Text,
    /// Text with ANSI color codes.
    Ansi,
    /// An SVG image.
    Svg,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorChoice {
    /// Use as many colors as the terminal supports, or no colors if NO_COLOR is set.
    Auto,
    /// 24-bit colors.
    Always,
    /// 24-bit colors with higher contrast.
    Contrast,
    /// 24-bit colors on a light background.
    Light,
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
    fn for_scenario(name: &str) -> Self {
        Self {
            options: ScenarioOptions {
                scenario: name.to_owned(),
                seed: None,
                changes: Changes::default(),
            },
            fingerprint: FingerprintOption::default(),
            frame: FrameOptions::default(),
            narrate: false,
            snapshot: None,
            format: FrameFormat::Text,
            ascii: false,
            color: ColorChoice::Auto,
            no_mouse: false,
        }
    }

    /// Returns the command that shows a run from an exercise.
    pub(crate) fn for_run(run: &RunSpec) -> Self {
        let randomness = run.is_lucky.then_some(RandomnessArg::Seeded);
        let changes = Changes {
            settings: run.settings.clone(),
            faults: run.faults.clone(),
            luck: randomness,
            ..Changes::default()
        };
        // A recorded trace already contains its seed.
        let seed = run.recorded.is_none().then_some(run.seed);
        let options = ScenarioOptions { scenario: run.story.clone(), seed, changes };
        let frame =
            FrameOptions { at: run.at.map(|step| step.0.to_string()), ..FrameOptions::default() };
        Self { options, frame, ..Self::for_scenario("") }
    }

    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let run = reference(&self.options, &self.fingerprint);
        let (recorded, notice) = replay(&run)?;
        let at = match self
            .frame
            .at
            .as_deref()
            .map(|text| source::resolve_step(&recorded.trace, text))
            .transpose()
        {
            // A changed run can end before the step that its replay command names.
            Err(_) if notice.is_some() => None,
            at => at?,
        };
        if self.narrate {
            let ascii = self.ascii || detect_appearance().ascii;
            narrate(
                &recording(recorded),
                std::io::stdin().lock(),
                std::io::stdout().lock(),
                ascii,
            )?;
            return Ok(ExitVerdict::Met);
        }
        let mut model = compared_model(recorded, &run)?;
        choose_partition(&mut model, self.frame.partition.as_deref())?;
        if let Some(text) = &self.frame.follow {
            let records = source::records(&model.recording.trace, &model.recording.names, text)?;
            records.first().into_iter().for_each(|record| model.follow(*record));
        }
        show(&mut model, self.frame.view.map(|view| view.0));
        match at {
            Some(step) => model.move_to(step),
            // The model is already positioned at the first step of the followed record's history,
            // or at the first difference between the two compared runs.
            None if model.followed.is_some()
                || (model.fork.is_some() && !model.shows.is_flow()) => {}
            None if model.is_paired() => model.move_to_difference(),
            // A snapshot of a detail view shows the start of the run unless `--at` is given.
            None if self.snapshot.is_some()
                && !matches!(model.shows, ViewKind::Flow | ViewKind::Cluster) => {}
            None => {
                model.move_to_initial_step();
                model.open_at_first_record();
            }
        }
        if self.snapshot.is_none() {
            launch::require_terminal()?;
        }
        // A step, a view, a partition or a record belongs to the full run.
        if matches!(
            self.frame,
            FrameOptions { at: None, view: None, partition: None, follow: None }
        ) {
            let mut is_announced = self.snapshot.is_some();
            prefer_small_version(&mut model, &mut |_| {
                if !std::mem::replace(&mut is_announced, true) {
                    eprintln!(
                        "Looking for a small example. To see the full run, add --view cluster."
                    );
                }
            });
        }
        // The terminal UI hides standard error until the user quits.
        if let Some(notice) = notice {
            model.notice = Some(notice.summary());
        }
        match self.snapshot {
            Some(size) => {
                let frame =
                    screen::snapshot(&model, size, self.format.into(), self.printed_appearance());
                std::io::stdout().lock().write_all(frame.as_bytes())?;
            }
            None => {
                let is_unchanged = self.options.seed.is_none() && self.options.changes.is_empty();
                return Application::new(chosen_appearance(self.color, self.ascii), !self.no_mouse)
                    .run(Some((model, is_unchanged)));
            }
        }
        Ok(ExitVerdict::Met)
    }

    fn printed_appearance(&self) -> Appearance {
        printed_appearance(self.color, self.ascii)
    }
}

/// Returns the color and character settings for this terminal, unless the user has chosen others.
pub(crate) fn chosen_appearance(color: ColorChoice, ascii: bool) -> Appearance {
    let terminal = detect_appearance();
    let colors = if color == ColorChoice::Auto {
        terminal.colours
    } else {
        printed_appearance(color, ascii).colours
    };
    Appearance { colours: colors, ascii: ascii || terminal.ascii }
}

/// Returns the color and character settings for a printed frame. By default, these settings do not
/// depend on the terminal's capabilities.
pub(crate) fn printed_appearance(color: ColorChoice, ascii: bool) -> Appearance {
    let colors = match color {
        ColorChoice::Auto => launch::printed_colors(),
        ColorChoice::Always => Colors::True,
        ColorChoice::Contrast => Colors::Contrast,
        ColorChoice::Never => Colors::Mono,
        ColorChoice::Light => Colors::Light,
        ColorChoice::Ansi256 => Colors::Ansi256,
        ColorChoice::Ansi16 => Colors::Ansi16,
    };
    Appearance { colours: colors, ascii }
}

impl From<FrameFormat> for Format {
    fn from(form: FrameFormat) -> Self {
        match form {
            FrameFormat::Text => Self::Text,
            FrameFormat::Ansi => Self::Ansi,
            FrameFormat::Svg => Self::Svg,
        }
    }
}
