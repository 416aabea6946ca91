//! Draws one moment of a run, as the picture of an exercise.

use std::sync::Arc;

use serde::Serialize;
use tribunal_core::ids::Step;
use tribunal_core::trace::internal::RunReference;
use tribunal_screen::screen::Model;

use super::PageError;
use super::link::FrameLink;
use super::pictures::{Picture, PictureTable};
use super::run::{ScenarioSources, replay, scenario};
use crate::scene::drawing::Viewport;
use crate::scene::layout::{self, Purpose};
use crate::scene::storyboard::with_quotes;

#[derive(Debug, Serialize)]
pub(crate) struct MomentView {
    #[serde(flatten)]
    table: PictureTable,
    picture: Picture,
    /// The time and what has just happened, or an empty string at the start of the run.
    caption: String,
}

/// Opens a run at the step of its link, or else at its end. Unless `is_graded`, it opens at its start.
pub(super) fn open(
    link: &FrameLink,
    is_graded: bool,
    sources: &mut ScenarioSources,
) -> Result<Model, PageError> {
    let (name, base) = scenario(link, sources)?;
    let mut model =
        Model::new(Arc::new(replay(RunReference { scenario: name, ..link.run()? }, base)?));
    let (steps, last) = (model.flow().steps(), model.recording.last());
    let step = match link.get("at").and_then(|at| at.parse().ok()) {
        _ if !is_graded => steps.first().map(|it| it.step),
        Some(at) => Some(Step(at).min(last)),
        None => steps.last().map(|it| it.step),
    };
    model.move_to(step.unwrap_or(last));
    Ok(model)
}

pub(super) fn draw(model: &Model, is_graded: bool, width: i64) -> MomentView {
    let viewport = Viewport { width, height: 900 }.bounded();
    let options = layout::flow_options(viewport, model.flow_options((0, 0)));
    let snapshot = model.flow().snapshot(model.recording.events(), &model.view, model.cursor());
    let mut drawing =
        layout::draw(&snapshot.diagram(&options, model.selection), viewport, Purpose::Chapter);
    drawing.hotspots.clear();
    let caption = is_graded
        .then(|| format!("Your run at {}: {}", model.now(), with_quotes(&model.story.what)));
    let mut table = PictureTable::default();
    MomentView { picture: table.add(&drawing), table, caption: caption.unwrap_or_default() }
}
