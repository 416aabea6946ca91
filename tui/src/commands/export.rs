//! `tribunal export`: writes a part of a run as a recording of a terminal, a moving picture or a trace for Perfetto, or one frame as text or a
//! picture.

use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, ValueEnum};
use ratatui_core::layout::{Position, Rect, Size};
use tribunal::ids::{Offset, Step};
use tribunal::time::{Duration, Instant};
use tribunal_tui::export::{Format, Shot, cast, moving, perfetto, time_of};
use tribunal_tui::files;
use tribunal_tui::scene::{Focus, NoScene, Scene, SceneForm, Wanted};
use tribunal_tui::screen::{self, Look, Model, ViewKind};

use super::ExitVerdict;
use super::problem::Problem;
use super::source::{self, ScenarioOptions};
use super::watch::{self, ColourChoice, ViewChoice};

/// A longer recording would run for hours.
const BEATS_MAX: usize = 2_000;

/// Write a part of a run as a recording for asciinema's players, as a moving picture or for Perfetto, or one frame as a picture or text.
#[derive(Args, Debug)]
pub(crate) struct Export {
    #[command(flatten)]
    options: ScenarioOptions,
    #[arg(long, value_enum, default_value_t = ExportForm::Cast)]
    format: ExportForm,
    /// A moving picture for everybody, without the screen: records move between a shop, the machines and a warehouse, with a sentence for
    /// each step. Follows a record that is lost, aborted, skipped, repeated or slow, else one of the first.
    #[arg(long, conflicts_with_all = ["format", "from", "to", "only", "seconds", "view", "size", "ascii", "color"])]
    scene: bool,
    /// The record that the picture follows, such as `orders-0@1`.
    #[arg(long, value_name = "TOPIC-N@OFFSET", requires = "scene")]
    record: Option<String>,
    /// The first step: a step (`412`) or a time (`1.204s`). Default: just before the first record or fault.
    #[arg(long, value_name = "STEP|TIME")]
    from: Option<String>,
    /// The last step of a recording; default: the end of the run. A picture with it moves.
    #[arg(long, value_name = "STEP|TIME")]
    to: Option<String>,
    /// Show only these steps, each as for `--from`: `1.19s,1.284s,1122`.
    #[arg(long, value_name = "STEP|TIME,…", value_delimiter = ',', conflicts_with_all = ["from", "to"])]
    only: Vec<String>,
    /// How long a moving picture takes, in seconds. Default: long enough to read it.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u16).range(1..=3600))]
    seconds: Option<u16>,
    /// The size in columns and rows.
    #[arg(long, value_name = "WxH", value_parser = watch::size, default_value = "80x24")]
    size: Size,
    /// The view to show.
    #[arg(long, value_enum, default_value_t = ViewChoice::default())]
    view: ViewChoice,
    /// The partition to show, such as `orders-1`. Default: the first that is written to.
    #[arg(long, value_name = "TOPIC-N")]
    partition: Option<String>,
    /// Use only ASCII characters.
    #[arg(long)]
    ascii: bool,
    /// Whether to use colours.
    #[arg(long, value_enum, default_value_t = ColourChoice::Auto)]
    color: ColourChoice,
    /// The file to write. Default: standard output.
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ExportForm {
    /// A recording of a terminal, one frame per beat (asciicast v2).
    Cast,
    /// An image: with `--to` a moving one, else the first frame.
    Svg,
    /// The first frame as plain text.
    Text,
    /// The first frame as text with escape sequences for colours.
    Ansi,
    /// A trace for Perfetto (<https://ui.perfetto.dev>): processes, leaders, requests and faults over time. Default: the whole run.
    Perfetto,
}

impl ExportForm {
    /// The format of a single frame.
    fn still(self) -> Option<Format> {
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
        if self.scene {
            return self.scene();
        }
        if self.format == ExportForm::Perfetto {
            return self.perfetto();
        }
        let moves = (self.to.is_some() || !self.only.is_empty()) && self.format == ExportForm::Svg;
        if self.to.is_some() && !moves && self.format.still().is_some() {
            let help = "leave out --to, or write a recording: --format cast, or svg";
            return Err(Problem::with_help("--to ends a recording, and this format has one frame, that of --from", help));
        }
        if !self.only.is_empty() && !moves && self.format.still().is_some() {
            let help = "choose the one with --from";
            return Err(Problem::with_help("--only chooses several frames, and this format has one", help));
        }
        if self.seconds.is_some() && !moves {
            let help = "write one with --format svg --to STEP";
            return Err(Problem::with_help("--seconds is the length of a moving picture", help));
        }
        let recorded = source::record(&self.options)?;
        let step = |text: &Option<String>| text.as_deref().map(|text| source::step_of(&recorded.trace, text)).transpose();
        let (from, to) = (step(&self.from)?, step(&self.to)?);
        let only = self.only.iter().map(|text| source::step_of(&recorded.trace, text)).collect::<Result<Vec<_>, _>>()?;
        let mut model = match self.view.into() {
            ViewKind::Futures => watch::compared(recorded, &self.options)?,
            _ => Model::new(Arc::new(watch::recording(recorded).shown_by(self.options.watch_command()))),
        };
        model.shows = self.view.into();
        watch::choose_partition(&mut model, self.partition.as_deref())?;
        match from {
            Some(step) => model.move_to(step),
            // It stands at the first difference.
            None if model.fork.is_some() => {}
            None => model.move_to_opening(),
        }
        let look = watch::printed_look(self.color, self.ascii);
        let text = match self.format.still().filter(|_| !moves) {
            Some(format) => screen::snapshot(&model, self.size, format, look),
            None => {
                let steps =
                    if only.is_empty() { beats(&model, model.cursor(), to.unwrap_or(model.recording.last()))? } else { only };
                if moves { self.picture(&mut model, &steps, look) } else { cast(&mut model, &steps, self.size, look)? }
            }
        };
        self.write(&text)
    }

    fn write(&self, text: &str) -> Result<ExitVerdict, Problem> {
        match &self.output {
            Some(path) => {
                files::replace(path, text).map_err(|error| Problem::new(format!("cannot write {}: {error}", path.display())))?;
            }
            None => std::io::stdout().lock().write_all(text.as_bytes())?,
        }
        Ok(ExitVerdict::Met)
    }
}

impl Export {
    fn scene(&self) -> Result<ExitVerdict, Problem> {
        let recorded = source::record(&self.options)?;
        let mut model = Model::new(Arc::new(watch::recording(recorded).shown_by(self.options.watch_command())));
        watch::choose_partition(&mut model, self.partition.as_deref())?;
        let recording = Arc::clone(&model.recording);
        let named = match &self.record {
            None => None,
            Some(text) => {
                let place = text.rsplit_once('@').and_then(|(name, offset)| Some((name, offset.parse().ok()?)));
                let (name, offset) = place.ok_or_else(|| Problem::new(format!("`{text}` is no record: write orders-0@1")))?;
                watch::choose_partition(&mut model, Some(name))?;
                Some(Offset(offset))
            }
        };
        let chosen = model.shown().and_then(|shown| shown.id).filter(|_| self.partition.is_some() || named.is_some());
        let wanted = match (chosen, named) {
            (Some(partition), Some(offset)) => Wanted::Record(partition, offset),
            (Some(partition), None) => Wanted::Partition(partition),
            (None, _) if self.partition.is_some() || named.is_some() => return Err(Problem::new(NoScene::NoRecord.to_string())),
            (None, _) => Wanted::Any,
        };
        let scene = Focus::of(&recording.trace, wanted).and_then(|focus| Scene::of(&recording.trace, &focus, SceneForm::File));
        let scene = scene.map_err(|why| Problem::new(why.to_string()))?;
        self.write(&scene.svg)
    }

    /// The run, or the part between `--from` and `--to`, as a trace.
    fn perfetto(&self) -> Result<ExitVerdict, Problem> {
        if !self.only.is_empty() || self.seconds.is_some() {
            return Err(Problem::with_help(
                "--only and --seconds are for pictures",
                "choose a part of the run with --from and --to",
            ));
        }
        let trace = source::record(&self.options)?.trace;
        let time = |text: &Option<String>| -> Result<Option<Instant>, Problem> {
            let step = text.as_deref().map(|text| source::step_of(&trace, text)).transpose()?;
            Ok(step.and_then(|step| trace.event(step)).map(|event| event.at))
        };
        let (from, to) = (time(&self.from)?.unwrap_or(Instant::ZERO), time(&self.to)?.unwrap_or(Instant(u64::MAX)));
        if from > to {
            return Err(Problem::new(format!("the trace would end at {to}, before it begins at {from}")));
        }
        self.write(&perfetto(&trace.events, &trace.names(), from, to))
    }

    /// A moving picture of these steps. Where nothing moves, the last of them stands: it has the result.
    fn picture(&self, model: &mut Model, steps: &[Step], look: Look) -> String {
        let mut shots: Vec<Shot> = Vec::new();
        for step in steps {
            model.move_to(*step);
            let mut buffer = screen::frame(model, Rect::from((Position::ORIGIN, self.size)));
            look.apply(&mut buffer);
            shots.push(Shot { buffer, time: time_of(model) });
        }
        if let Some(seconds) = self.seconds {
            let wanted = Duration::from_secs(u64::from(seconds)).0;
            let total = shots.iter().map(|shot| shot.time.0).sum::<u64>().max(1);
            shots.iter_mut().for_each(|shot| shot.time = Duration(shot.time.0 * wanted / total));
        }
        moving(&shots, shots.len().saturating_sub(1))
    }
}

/// The beats from one step to another, both included.
fn beats(model: &Model, from: Step, to: Step) -> Result<Vec<Step>, Problem> {
    if from > to {
        return Err(Problem::new(format!("the recording would end at step {}, before it begins at step {}", to.0, from.0)));
    }
    let all = &model.recording.beats;
    let (first, end) = (all.partition_point(|beat| *beat < from), all.partition_point(|beat| *beat <= to));
    let beats = all.get(first..end).unwrap_or_default();
    if beats.is_empty() {
        let near = [first.checked_sub(1), Some(end)].into_iter().flatten().filter_map(|index| all.get(index));
        let near: Vec<String> = near.map(|beat| beat.0.to_string()).collect();
        let help = format!("the nearest steps that `watch` stops at: {}", near.join(", "));
        return Err(Problem::with_help(format!("there is nothing to record from step {} to step {}", from.0, to.0), help));
    }
    if beats.len() > BEATS_MAX {
        let last = beats.get(BEATS_MAX - 1).map_or(to, |beat| *beat);
        let help = format!("choose a part of the run, such as --from {} --to {}", from.0, last.0);
        let message = format!("the recording would have {} frames, and the most are {BEATS_MAX}", beats.len());
        return Err(Problem::with_help(message, help));
    }
    Ok(beats.to_vec())
}
