//! Draws a figure for `web/site/page/figure.js`.

use serde::{Deserialize, Serialize};
use tribunal_screen::flow::FlowOptions;

use super::{FigureRun, FigureSpec};
use crate::page::PageError;
use crate::page::link::FrameLink;
use crate::page::pictures::{Picture, PictureTable};
use crate::page::run::ScenarioSources;
use crate::scene::drawing::{Drawing, Viewport};
use crate::scene::layout::{self, Purpose};
use crate::scene::storyboard::with_quotes;

/// The distance between two outcomes, and the width that they need to stand side by side.
pub(super) const GAP: i64 = 28;
const PAIR_WIDTH: i64 = 760;
/// The number of offsets that half of a figure can show.
const HALF_OFFSETS: u64 = 6;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FigureRequest {
    toml: String,
    /// The index of the control's value. The default is the value of the question.
    value: Option<usize>,
    /// The number of steps after the question. The default is the result.
    step: Option<usize>,
    width: i64,
}

#[derive(Debug, Serialize)]
pub(crate) struct FigureView {
    #[serde(flatten)]
    table: PictureTable,
    panels: Vec<FigurePanel>,
    choices: Vec<(String, bool)>,
    label: String,
    values: Vec<String>,
    value: usize,
    step: usize,
    steps: usize,
    /// The URL fragment of the last outcome's walkthrough.
    link: String,
}

#[derive(Debug, Serialize)]
struct FigurePanel {
    name: String,
    /// The caption of the step, or the result.
    text: String,
    picture: Picture,
}

impl FigureRequest {
    pub fn handle(&self, sources: &ScenarioSources) -> Result<FigureView, PageError> {
        let run = FigureRun::new(&FigureSpec::read(&self.toml)?, self.value, sources)?;
        let last = run.rows.len().saturating_sub(1);
        let (step, mut table) =
            (self.step.map_or(last, |step| step.min(last)), PictureTable::default());
        let panels =
            run.sides.iter().zip(run.draw(step, self.width)).map(|(side, (drawing, text))| {
                FigurePanel { name: side.name.clone(), text, picture: table.add(&drawing) }
            });
        let link = run
            .sides
            .last()
            .map(|side| FrameLink::from(&side.run).with("at", side.question.0.to_string()));
        Ok(FigureView {
            panels: panels.collect(),
            table,
            choices: run.choices(),
            label: run.spec.control.label.clone(),
            values: run.spec.values(),
            value: run.value,
            step,
            steps: run.rows.len(),
            link: link.unwrap_or_default().to_string(),
        })
    }
}

impl FigureRun {
    /// Draws each outcome with its text. Two outcomes share the width if their logs are short.
    pub(super) fn draw(&self, row: usize, width: i64) -> Vec<(Drawing, String)> {
        let whole = Viewport { width, height: 900 }.bounded();
        let options = layout::flow_options(whole, FlowOptions::default());
        let diagrams = Vec::from_iter(
            self.row(row).map(|(side, step)| side.diagram(&self.spec, step, &options)),
        );
        let is_short = diagrams.iter().all(|(diagram, _)| {
            diagram.figure.as_ref().is_some_and(|figure| {
                figure.panels.iter().all(|it| !it.columns.is_empty() && it.extent <= HALF_OFFSETS)
            })
        });
        let is_pair = diagrams.len() > 1 && is_short && whole.width >= PAIR_WIDTH;
        let width = if is_pair { (whole.width - GAP) / 2 } else { whole.width };
        let mut drawings = Vec::new();
        for (side, (diagram, caption)) in self.sides.iter().zip(diagrams) {
            // The figure of the cluster fills its viewport.
            let height = if diagram.figure.is_some() { whole.height } else { 440 };
            let mut drawing = layout::draw(&diagram, Viewport { width, height }, Purpose::Chapter);
            drawing.hotspots.clear();
            let is_result = row >= self.rows.len().saturating_sub(1);
            drawings.push((
                drawing,
                if is_result { side.result.clone() } else { with_quotes(&caption) },
            ));
        }
        drawings
    }
}
