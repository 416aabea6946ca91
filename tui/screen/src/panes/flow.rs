//! The Flow view of a recorded run: the caption of the step, the stage, and below it a question or
//! the ending of the walkthrough.

use ratatui_core::layout::Rect;
use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::scenario::FigureKind;

use super::canvas::Pane;
pub use super::diagram::draw;
use super::stage::Stage;
use super::view::{ScreenView, ViewText};
use crate::flow::diagram::{Arrangement, Selection};
use crate::flow::layout::SYMBOLS;
use crate::screen::layout::Areas;
use crate::screen::{Model, ViewKind, theme};

/// A width at which the diagram has room for all of its details. No caption is wider.
pub const COLUMNS_MAX: i32 = 132;
/// The number of rows that the text below the figure always gets if it needs them.
const CAPTION_ROWS: u16 = 4;

/// The column of a text that has a label.
const LABELED_COLUMN: i32 = 10;

pub(super) enum FlowView {
    Automatic,
    /// The view that `--view cluster` selects.
    ByBroker,
}

impl ScreenView for FlowView {
    fn text(&self) -> &'static ViewText {
        match self {
            Self::Automatic => &ViewText {
                name: "Flow",
                option: "flow",
                about: "The actors of the run on one stage, below the caption of each step",
                symbols: SYMBOLS,
            },
            Self::ByBroker => &ViewText {
                name: "Flow",
                option: "cluster",
                about: "The whole cluster, arranged by broker",
                symbols: SYMBOLS,
            },
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        match self {
            Self::Automatic if model.is_paired() => super::outcomes::draw(model, pane),
            Self::Automatic => draw_stage(model, model.selection, pane),
            Self::ByBroker => super::cluster::draw(model, pane),
        }
    }

    fn covers_side(&self) -> bool {
        true
    }

    fn next_pane(&self, model: &mut Model, by: isize) {
        if std::mem::take(&mut model.shows) == ViewKind::Cluster {
            model.selection.arrangement = Some(Arrangement::Brokers);
        }
        if by > 0 {
            let mut selection = model.selection;
            model.snapshot().rearrange(&model.flow_options((0, 0)), &mut selection);
            model.selection = selection;
            return;
        }
        let next = FigureKind::ALL
            .into_iter()
            .find(|it| *it > model.selection.figure.unwrap_or(FigureKind::Quorum));
        (model.selection.figure, model.selection.arrangement) = (next, None);
        model.notice =
            Some(format!("figure: {}", next.map_or("chosen by the run", FigureKind::name)));
    }

    fn select(&self, model: &mut Model, by: isize) {
        let mut selection = model.selection;
        model.snapshot().select(&model.flow_options((0, 0)), &mut selection, by > 0);
        model.select(selection.object);
    }

    fn open(&self, model: &mut Model) {
        crate::screen::update::try_change(model);
    }
}

pub(super) fn draw_stage(model: &Model, selection: Selection, pane: &mut Pane<'_>) {
    let reserved = if model.shows_whole_cluster() { 0 } else { text_rows(pane.height()) };
    let metrics = || {
        let readings = model.recording.dashboard.at(model.recording.events(), &model.view);
        let all: Vec<String> =
            readings.iter().map(|metric| format!("{} {}", metric.name, metric.value)).collect();
        vec![format!("Metrics: {}", all.join(" · "))]
    };
    Stage {
        run: model.snapshot(),
        options: model.flow_options((0, 0)),
        selection,
        progress: model.animation_progress(),
        steps: model.step_list(),
        inspector: model.with_internals.then(metrics),
    }
    .draw_above(pane, reserved);
}

/// Returns the caption if the Flow view shows one instead of the explanation of the event.
#[must_use]
pub fn caption(model: &Model) -> Option<String> {
    let is_shown = model.shows.is_flow() && !model.shows_causes && model.followed.is_none();
    if !is_shown {
        return None;
    }
    if let Some(text) = model.paired_caption().or_else(|| Some(model.guide_step()?.text.clone())) {
        return Some(text);
    }
    let index = model.flow().index_of(model.cursor())?;
    Some(model.flow().caption(model.recording.events(), &model.view, index))
}

pub(super) fn has_caption_on_top(model: &Model) -> bool {
    model.doom.is_none() && caption(model).is_some()
}

/// Returns the text above the figure. At the ending of a walkthrough, that is the problem.
fn headline(model: &Model, caption: &str) -> (String, Style) {
    match model.ending().into_iter().find(|(label, _)| *label == "Problem") {
        Some((_, problem)) => (problem, theme::fault()),
        None => (caption.to_owned(), theme::strong()),
    }
}

/// Returns the labeled paragraphs below the figure, with their heights.
fn paragraphs(model: &Model, columns: i32) -> Vec<(&'static str, String, u16)> {
    let ending = model.ending().into_iter().filter(|(label, _)| *label != "Problem");
    ending
        .map(|(label, text)| {
            let height = rows(&text, columns - LABELED_COLUMN + 1);
            (label, text, height)
        })
        .collect()
}

fn rows(text: &str, columns: i32) -> u16 {
    u16::try_from(wrapped(text, columns - 2).len()).unwrap_or(u16::MAX)
}

/// Returns the number of rows at the bottom of a stage that a question or an ending can cover.
pub(crate) fn text_rows(stage_rows: i32) -> i32 {
    (stage_rows / 3).clamp(CAPTION_ROWS.into(), 10).min(stage_rows / 2)
}

/// Divides the body. The stage has the same area at every step, and a text covers its lanes.
pub fn reserve_rows(model: &Model, areas: &mut Areas, height: u16) {
    if !model.shows.is_flow() {
        return;
    }
    if model.doom.is_none() {
        (areas.timeline.y, areas.timeline.height) = (areas.timeline.bottom() - 1, 1);
    }
    let body = Rect { y: areas.logs.y, height: areas.timeline.y - areas.logs.y, ..areas.story };
    if model.doom.is_some() || model.shows_causes || model.followed.is_some() {
        if !model.shows_causes && model.followed.is_none() {
            areas.story.height = CAPTION_ROWS;
        }
        areas.story.y = body.bottom() - areas.story.height;
        areas.logs.height = body.height - areas.story.height;
        areas.side.height = areas.logs.height;
        return;
    }
    let width = body.width.min(COLUMNS_MAX.unsigned_abs().try_into().unwrap_or(0));
    let margin = height / 30;
    let longest = model.longest_captions().iter().map(|it| rows(it, width.into())).max();
    let top = (margin + longest.unwrap_or(0).max(2)).min(body.height / 2);
    let text = Rect { x: body.x + (body.width - width) / 2, width, ..body };
    areas.story = Rect { y: body.y + margin, height: top - margin, ..text };
    areas.logs = Rect { y: body.y + top, height: body.height - top, ..body };
    let needed = match super::guide::rows_below(model, width.into()) {
        _ if caption(model).is_none() => CAPTION_ROWS,
        0 => paragraphs(model, width.into()).iter().map(|it| it.2).fold(0, u16::saturating_add),
        rows => rows,
    };
    let spare = u16::try_from(text_rows(areas.logs.height.into())).unwrap_or(0);
    let is_whole = model.shows_whole_cluster();
    let bottom = if needed > 0 && !is_whole { spare } else { needed.min(spare) };
    areas.events = Rect { y: body.bottom() - bottom, height: bottom, ..body };
    if is_whole {
        areas.logs.height -= bottom;
    }
    areas.side = Rect { width: 0, ..areas.logs };
    if caption(model).is_none() {
        // An event between two steps has its explanation in place of the lanes.
        areas.story = std::mem::take(&mut areas.events);
    }
}

pub fn draw_caption(model: &Model, caption: &str, pane: &mut Pane<'_>) {
    let (text, style) = headline(model, caption);
    pane.put_wrapped(1, 0, pane.height(), &text, style);
}

/// Draws the explanation of an event. In the Flow view, that covers the applications' output, so
/// the output gets the rows that the explanation does not need.
pub(super) fn draw_explanation(model: &Model, pane: &mut Pane<'_>) {
    const EXPLANATION_ROWS: i32 = 5;
    let (width, spare) = (pane.width(), pane.height() - EXPLANATION_ROWS);
    let has_room = model.shows.is_flow() && spare >= 3;
    let lines = if has_room { model.flow().output_until(model.cursor()) } else { &[] };
    match lines {
        [] => super::explanation::draw(model, pane),
        lines => {
            super::explanation::draw(model, &mut pane.part(0, 0, width, EXPLANATION_ROWS));
            let below = &mut pane.part(0, EXPLANATION_ROWS, width, spare);
            super::stage::output(model.snapshot(), lines, below);
        }
    }
}

/// Draws the question, its answer or the ending.
pub(super) fn draw_conclusion(model: &Model, pane: &mut Pane<'_>) {
    pane.clear();
    let margin = (pane.width() - COLUMNS_MAX).max(0) / 2;
    let pane = &mut pane.part(margin, 0, COLUMNS_MAX, pane.height());
    if super::guide::rows_below(model, pane.width()) > 0 {
        return super::guide::draw_below(model, pane);
    }
    let (mut paragraphs, mut y) = (paragraphs(model, pane.width()), 0);
    let height = |all: &[(&str, String, u16)]| all.iter().map(|it| i32::from(it.2)).sum::<i32>();
    // An exhibit ends as expected, so its cause and its fix matter more than its result.
    if height(&paragraphs) > pane.height() && model.flow().is_directed {
        paragraphs.retain(|(label, ..)| *label != "Result" || model.has_failed());
    }
    // If the paragraphs are too long, the longest one gives way. The `w` key shows all of it.
    while height(&paragraphs) > pane.height()
        && let Some(longest) = paragraphs.iter_mut().map(|it| &mut it.2).max()
    {
        *longest -= 1;
    }
    for (label, text, height) in paragraphs.into_iter().filter(|it| it.2 > 0) {
        pane.put(1, y, label, theme::client());
        y += pane.put_wrapped(
            LABELED_COLUMN,
            y,
            height.into(),
            &text,
            if label == "Fix" { theme::leader() } else { theme::text() },
        );
    }
}

crate::former_names::aliases!(panes::flow);
