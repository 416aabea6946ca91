//! The Flow view of a recorded run: the stage, and below it the caption of the step or the ending
//! of the walkthrough.

use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::scenario::Layer;

use super::canvas::Pane;
pub use super::diagram::draw;
use super::stage::Stage;
use super::view::{ScreenView, ViewText};
use crate::flow::diagram::{Arrangement, Selection};
use crate::flow::layout::SYMBOLS;
use crate::screen::layout::Areas;
use crate::screen::{Model, ViewKind, theme};

/// A width at which the diagram has room for all of its details.
pub const COLUMNS_MAX: i32 = 132;
/// The number of rows for the caption and the line above it, unless a caption needs more.
const CAPTION_ROWS: u16 = 4;
/// The number of rows that a long caption leaves for the diagram.
const DIAGRAM_ROWS_MIN: u16 = 9;
/// The minimum screen height at which the timeline has a heading and a row of labels.
const HEIGHT_FOR_LABELS: u16 = 40;
/// The column of a text that has a label.
const LABELED_COLUMN: i32 = 10;
/// The layers that `⇧Tab` cycles through.
const EXTRA_LAYERS: [Layer; 6] =
    [Layer::Group, Layer::Backlog, Layer::Time, Layer::Keys, Layer::Transactions, Layer::Share];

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
                about: "The brokers, controllers and clients as objects, with a caption for each \
                        step",
                symbols: SYMBOLS,
            },
            Self::ByBroker => &ViewText {
                name: "Flow",
                option: "cluster",
                about: "The Flow view, arranged by broker",
                symbols: SYMBOLS,
            },
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        match self {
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
        let next = EXTRA_LAYERS
            .iter()
            .position(|layer| model.layers.contains(layer))
            .map_or(0, |index| index + 1);
        model.layers = EXTRA_LAYERS.get(next).copied().into_iter().collect();
        let visible = model.flow().layers(model.cursor(), &model.flow_options((0, 0)));
        let names: Vec<&str> = [Layer::Base]
            .into_iter()
            .chain(visible.into_iter().filter(|it| *it != Layer::Base))
            .map(Layer::name)
            .collect();
        model.notice = Some(format!("layers: {}", names.join(", ")));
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
    .draw(pane);
}

/// Returns the caption if the Flow view shows one instead of the explanation of the event.
#[must_use]
pub fn caption(model: &Model) -> Option<String> {
    let is_shown = model.shows.is_flow() && !model.shows_causes && model.followed.is_none();
    let index = is_shown.then(|| model.flow().index_of(model.cursor()))??;
    Some(model.flow().caption(model.recording.events(), &model.view, index))
}

/// Returns the paragraphs below the diagram, each with its label, which may be empty.
fn paragraphs(model: &Model, caption: &str) -> Vec<(&'static str, String, Style)> {
    let ending = model.ending();
    let caption = ending
        .iter()
        .all(|(label, _)| *label != "Problem")
        .then(|| ("", caption.to_owned(), theme::text()));
    let style = |label| match label {
        "Problem" => theme::fault(),
        "Fix" => theme::leader(),
        _ => theme::text(),
    };
    caption
        .into_iter()
        .chain(ending.into_iter().map(|(label, text)| (label, text, style(label))))
        .collect()
}

fn rows((label, text, _): &(&str, String, Style), columns: i32) -> i32 {
    i32::try_from(
        wrapped(text, columns - if label.is_empty() { 2 } else { LABELED_COLUMN + 1 }).len(),
    )
    .unwrap_or(0)
}

/// Gives the diagram the rows that the caption and the timeline can spare.
pub fn reserve_rows(model: &Model, areas: &mut Areas, height: u16) {
    if !model.shows.is_flow() {
        return;
    }
    let needed = match caption(model) {
        _ if super::guide::is_shown(model) => CAPTION_ROWS,
        Some(caption) => u16::try_from(
            1 + paragraphs(model, &caption)
                .iter()
                .map(|it| rows(it, areas.story.width.into()))
                .sum::<i32>(),
        )
        .unwrap_or(u16::MAX),
        None if model.shows_causes || model.followed.is_some() => areas.story.height,
        None => CAPTION_ROWS,
    };
    if height < HEIGHT_FOR_LABELS && model.doom.is_none() && model.other.is_none() {
        (areas.timeline.y, areas.timeline.height) = (areas.timeline.bottom() - 1, 1);
    }
    let available = areas.timeline.y - areas.logs.y;
    areas.story.height = needed.min(available.saturating_sub(DIAGRAM_ROWS_MIN)).max(CAPTION_ROWS);
    areas.story.y = areas.timeline.y - areas.story.height;
    areas.logs.height = available - areas.story.height;
    areas.side.height = areas.logs.height;
}

pub fn draw_caption(model: &Model, caption: &str, pane: &mut Pane<'_>) {
    pane.fill((0, pane.width()), 0, "─", theme::faint());
    if model.flow().index_of(model.cursor()) == Some(0) {
        let guide_hint = if model.recording.guide.moments.is_empty() {
            ""
        } else {
            " · n guide with questions"
        };
        pane.put_left_of(pane.width() - 1, 0, &format!(" → next step{guide_hint} "), theme::dim());
    }
    let paragraphs = paragraphs(model, caption);
    // If the paragraphs are too long, the longest one gives way. The `w` key shows all of it.
    let mut heights: Vec<i32> = paragraphs.iter().map(|it| rows(it, pane.width())).collect();
    while heights.iter().sum::<i32>() >= pane.height()
        && let Some(longest) = heights.iter_mut().max().filter(|rows| **rows > 0)
    {
        *longest -= 1;
    }
    let mut y = 1;
    for ((label, text, style), height) in
        paragraphs.iter().zip(heights).filter(|(_, height)| *height > 0)
    {
        pane.put(1, y, label, theme::client());
        y += pane.put_wrapped(
            if label.is_empty() { 1 } else { LABELED_COLUMN },
            y,
            height,
            text,
            *style,
        );
    }
}

crate::former_names::aliases!(panes::flow);
