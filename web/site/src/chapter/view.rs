//! Draws a figure for `web/site/page/figure.js`.

use super::actions::{Action, Actions};
use serde::{Deserialize, Serialize};
use tribunal_screen::flow::FlowOptions;
use tribunal_screen::flow::diagram::Diagram;
use tribunal_screen::flow::stage::share_room;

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
    /// What the reader has done on the stage. The default is the figure's own start.
    actions: Option<Vec<Action>>,
}

#[derive(Debug, Serialize)]
pub(crate) struct FigureView {
    #[serde(flatten)]
    table: PictureTable,
    panels: Vec<FigurePanel>,
    /// The author's caption of the step, if it has one.
    caption: String,
    choices: Vec<(String, bool)>,
    explanations: Vec<String>,
    actions: Option<Actions>,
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
        let spec = FigureSpec::read(&self.toml)?;
        let run = match &self.actions {
            Some(actions) => FigureRun::with_actions(&spec, (self.value, actions), sources)?,
            None => FigureRun::new(&spec, self.value, sources)?,
        };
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
            caption: run.caption(step).unwrap_or_default().to_owned(),
            choices: run.choices(),
            explanations: run.explanations().into_iter().map(str::to_owned).collect(),
            actions: spec.actions,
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
    /// Returns the diagram and the generated caption of each outcome in some rows. All of them have
    /// the same places.
    pub(super) fn diagrams(
        &self,
        rows: &[usize],
        options: &FlowOptions,
    ) -> Vec<Vec<(Diagram, String)>> {
        let of_row = |row: &usize| {
            self.row(*row).map(|(side, step)| side.diagram(&self.spec, step, options)).collect()
        };
        let mut all: Vec<Vec<_>> = rows.iter().map(of_row).collect();
        share_room(all.iter_mut().flatten().map(|(diagram, _)| diagram));
        all
    }

    /// Draws each outcome with its text. Two outcomes share the width if their logs are short.
    pub(super) fn draw(&self, row: usize, width: i64) -> Vec<(Drawing, String)> {
        let whole = Viewport { width, height: 900 }.bounded();
        let options = layout::flow_options(whole, FlowOptions::default());
        let last = self.rows.len().saturating_sub(1);
        let row = row.min(last);
        let is_short = self.is_directed || self.spec.actions.is_some();
        let mut rows = if is_short { Vec::from_iter(0..=last) } else { vec![0, last] };
        rows.retain(|it| *it != row);
        rows.push(row);
        let diagrams = self.diagrams(&rows, &options).pop().unwrap_or_default();
        let is_short = diagrams.iter().all(|(diagram, _)| {
            diagram.figure.as_ref().is_some_and(|figure| {
                figure.panels.iter().all(|it| !it.columns.is_empty() && it.extent <= HALF_OFFSETS)
            })
        });
        let is_pair = diagrams.len() > 1 && is_short && whole.width >= PAIR_WIDTH;
        let width = if is_pair { (whole.width - GAP) / 2 } else { whole.width };
        let mut drawings = Vec::new();
        for (side, (diagram, caption)) in self.sides.iter().zip(diagrams) {
            let mut drawing = layout::draw(&diagram, Viewport { width, ..whole }, Purpose::Chapter);
            drawing.hotspots.clear();
            let text = match self.is_directed {
                _ if row == last => side.result.clone(),
                true => String::new(),
                false => with_quotes(&caption),
            };
            drawings.push((drawing, text));
        }
        drawings
    }
}
