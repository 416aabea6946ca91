//! `tribunal export` writes a run as a web page, a terminal recording, an animation or a Perfetto
//! trace. It can also write a single frame as text or as an image.

use std::io::Write as _;
use std::path::PathBuf;

use clap::{ArgGroup, Args, ValueEnum};
use ratatui_core::layout::Size;
use tribunal_console::files::{self, CommandPaths, Kind, OutputKind};
use tribunal_console::fingerprint::FingerprintOption;
use tribunal_console::internal::perfetto;
use tribunal_console::internal::{reference, replay};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{self, ScenarioOptions};
use tribunal_core::time::Instant;
use tribunal_core::trace::internal::RunReference;
use tribunal_screen::clip::{key_events, render_svg};
use tribunal_screen::export::{Format, record_asciicast};
use tribunal_screen::internal::{compared_model, single_model};
use tribunal_screen::launch;
use tribunal_screen::screen::{self, ViewKind};
use tribunal_site::internal::{animation, walkthrough};

use super::watch::{self, ColorChoice, ViewChoice};

/// Export a run as a web page, an asciinema recording, an animation or a Perfetto trace, or a
/// single frame as an image or text.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("walkthrough").args(["scene", "html"]))]
pub(crate) struct Export {
    #[command(flatten)]
    options: ScenarioOptions,
    #[command(flatten)]
    fingerprint: FingerprintOption,
    /// The output format.
    #[arg(long, value_enum, default_value_t = ExportFormat::Cast)]
    format: ExportFormat,
    /// Export the walkthrough as an animated SVG image instead of the terminal UI. Records move from
    /// the producers through the partitions to the consumers, and each step has a caption.
    #[arg(
        long,
        conflicts_with_all = [
            "format",
            "from",
            "to",
            "only",
            "seconds",
            "view",
            "size",
            "ascii",
            "color"
        ]
    )]
    scene: bool,
    /// Export the run's walkthrough as one HTML file, which shows each step with its cause and
    /// works offline.
    #[arg(
        long,
        conflicts_with_all = [
            "scene",
            "format",
            "from",
            "to",
            "only",
            "seconds",
            "view",
            "size",
            "ascii",
            "color"
        ]
    )]
    html: bool,
    /// Show two outcomes side by side: the run without and with its `--set` and `--fault` options,
    /// or else without and with its fix.
    #[arg(long, conflicts_with_all = ["view", "record", "from", "to", "only"])]
    compare: bool,
    /// Follow one record, such as `orders-0@1`, in the output of `--scene` or `--html`.
    #[arg(long = "follow", value_name = "TOPIC-N@OFFSET", requires = "walkthrough")]
    record: Option<String>,
    /// The step (`412`) or time (`1.204s`) at which to start. Defaults to just before the first
    /// record or fault.
    #[arg(long, value_name = "STEP|TIME")]
    from: Option<String>,
    /// The step or time at which to stop. Defaults to the end of the run. With `--format svg`, this
    /// option produces an animation.
    #[arg(long, value_name = "STEP|TIME")]
    to: Option<String>,
    /// Export only these steps or times, such as `1.19s,1.284s,1122`.
    #[arg(
        long,
        value_name = "STEP|TIME,…",
        value_delimiter = ',',
        conflicts_with_all = ["from", "to"]
    )]
    only: Vec<String>,
    /// The length of the animation in seconds. By default, each frame is shown long enough to be
    /// read.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u16).range(1..=3600))]
    seconds: Option<u16>,
    /// The size in columns and rows.
    #[arg(long, value_name = "WxH", value_parser = launch::size, default_value = "80x24")]
    size: Size,
    /// The view to show. Defaults to the stage for a small run, and to the table for a large one.
    #[arg(long, value_enum)]
    view: Option<ViewChoice>,
    /// The partition to show, such as `orders-1`. Defaults to the first partition that receives a
    /// record.
    #[arg(long, value_name = "TOPIC-N")]
    partition: Option<String>,
    /// Use only ASCII characters.
    #[arg(long)]
    ascii: bool,
    /// The color mode.
    #[arg(long, value_enum, default_value_t = ColorChoice::Auto)]
    color: ColorChoice,
    /// The file to write. Defaults to standard output.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ExportFormat {
    /// A terminal recording with one frame per key event (asciicast v2).
    Cast,
    /// An SVG image of the first frame, or an animation if `--to` is given.
    Svg,
    /// The first frame as plain text.
    Text,
    /// The first frame as text with ANSI color codes.
    Ansi,
    /// A trace for Perfetto (<https://ui.perfetto.dev>) that shows processes, leaders, requests and
    /// faults over time. The trace covers the entire run by default.
    Perfetto,
}

impl ExportFormat {
    /// Returns the corresponding single-frame format, or `None` if this format cannot hold a single
    /// frame.
    fn frame_format(self) -> Option<Format> {
        match self {
            Self::Cast | Self::Perfetto => None,
            Self::Svg => Some(Format::Svg),
            Self::Text => Some(Format::Text),
            Self::Ansi => Some(Format::Ansi),
        }
    }
}

impl Export {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        CommandPaths::silently_reading([&self.options.scenario]).writing(
            "--output",
            &self.output,
            OutputKind::Text,
        )?;

        if self.compare {
            return self.outcomes();
        }
        if self.scene || self.html {
            let render = if self.scene { animation } else { walkthrough };
            return self.write(&render(
                &self.reference(),
                self.partition.as_deref(),
                self.record.as_deref(),
            )?);
        }
        if self.format == ExportFormat::Perfetto {
            return self.perfetto();
        }
        let is_animated =
            (self.to.is_some() || !self.only.is_empty()) && self.format == ExportFormat::Svg;
        if self.to.is_some() && !is_animated && self.format.frame_format().is_some() {
            let help = "omit --to, or export several frames with --format cast or --format svg";
            return Err(Problem::with_help(
                "--to cannot be used with this format, which contains only the frame selected by \
                 --from",
                help,
            ));
        }
        if !self.only.is_empty() && !is_animated && self.format.frame_format().is_some() {
            let help = "select a single frame with --from";
            return Err(Problem::with_help(
                "--only selects several frames, but this format contains only one frame",
                help,
            ));
        }
        if self.seconds.is_some() && !is_animated {
            let help = "export an animation with --format svg --to STEP";
            return Err(Problem::with_help("--seconds applies only to animations", help));
        }
        let recorded = replay(&self.reference())?.0;
        let step = |text: &Option<String>| {
            text.as_deref().map(|text| source::resolve_step(&recorded.trace, text)).transpose()
        };
        let (from, to) = (step(&self.from)?, step(&self.to)?);
        let only = self
            .only
            .iter()
            .map(|text| source::resolve_step(&recorded.trace, text))
            .collect::<Result<Vec<_>, _>>()?;
        let picture = self.view.map(|view| view.0);
        let mut model = match picture {
            Some(ViewKind::Futures) => compared_model(recorded, &self.reference())?,
            _ => single_model(recorded, &self.reference()),
        };
        tribunal_screen::internal::show(&mut model, picture);
        launch::choose_partition(&mut model, self.partition.as_deref())?;
        match from {
            Some(step) => model.move_to(step),
            // The model is already positioned at the first difference between the two runs.
            None if model.fork.is_some() => {}
            None => model.move_to_initial_step(),
        }
        let appearance = watch::printed_appearance(self.color, self.ascii);
        let text = match self.format.frame_format().filter(|_| !is_animated) {
            Some(format) => screen::snapshot(&model, self.size, format, appearance),
            None => {
                let steps = if only.is_empty() {
                    key_events(&model, model.cursor(), to.unwrap_or(model.recording.last()))?
                } else {
                    only
                };
                if is_animated {
                    render_svg(&mut model, &steps, self.size, appearance, self.seconds)
                } else {
                    record_asciicast(&mut model, &steps, self.size, appearance)?
                }
            }
        };
        self.write(&text)
    }

    fn reference(&self) -> RunReference {
        reference(&self.options, &self.fingerprint)
    }

    fn outcomes(&self) -> Result<ExitVerdict, Problem> {
        let mut model = compared_model(replay(&self.reference())?.0, &self.reference())?;
        model.show_outcomes().map_err(|reason| {
            Problem::with_help(reason, "choose a change with --set or --fault")
        })?;
        launch::choose_partition(&mut model, self.partition.as_deref())?;
        if self.scene || self.html {
            return self
                .write(&tribunal_site::export::outcomes(&model, self.html).unwrap_or_default());
        }
        let Some(format) = self.format.frame_format().filter(|_| self.seconds.is_none()) else {
            return Err(Problem::with_help(
                "--compare cannot write a terminal recording or a Perfetto trace",
                "add --scene or --html, or export the last frame with --format svg, text or ansi",
            ));
        };
        screen::update(&mut model, screen::ScreenMessage::End);
        self.write(&screen::snapshot(
            &model,
            self.size,
            format,
            watch::printed_appearance(self.color, self.ascii),
        ))
    }

    fn write(&self, text: &str) -> Result<ExitVerdict, Problem> {
        match &self.output {
            Some(path) => files::write(path, Kind::Generated("export"), text)?,
            None => std::io::stdout().lock().write_all(text.as_bytes())?,
        }
        Ok(ExitVerdict::Met)
    }

    /// Writes the run, or the part of it between `--from` and `--to`, as a Perfetto trace.
    fn perfetto(&self) -> Result<ExitVerdict, Problem> {
        if !self.only.is_empty() || self.seconds.is_some() {
            return Err(Problem::with_help(
                "--only and --seconds cannot be used with --format perfetto",
                "select part of the run with --from and --to",
            ));
        }
        let recorded = replay(&self.reference())?.0;
        let trace = recorded.trace;
        let time = |text: &Option<String>| -> Result<Option<Instant>, Problem> {
            let step =
                text.as_deref().map(|text| source::resolve_step(&trace, text)).transpose()?;
            Ok(step.and_then(|step| trace.event(step)).map(|event| event.at))
        };
        let (from, to) = (
            time(&self.from)?.unwrap_or(Instant::ZERO),
            time(&self.to)?.unwrap_or(Instant(u64::MAX)),
        );
        if from > to {
            return Err(Problem::new(format!(
                "the trace would end at {to}, before it begins at {from}"
            )));
        }
        self.write(&perfetto(&recorded.scenario, &trace, from, to))
    }
}
