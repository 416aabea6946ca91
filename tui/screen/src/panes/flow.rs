//! The stage of a recorded run, and the texts around any picture: the caption above it, and below
//! it the ending of the walkthrough.

use ratatui_core::layout::Rect;
use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::scenario::FigureKind;

use super::ViewKind;
use super::canvas::Pane;
pub use super::diagram::draw;
use super::stage::Stage;
use super::view::{ScreenView, ViewText};
use crate::flow::layout::SYMBOLS;
use crate::flow::table::Table;
use crate::screen::layout::{self, Areas};
use crate::screen::{Model, theme};

/// A width at which the diagram has room for all of its details. No caption is wider.
pub const COLUMNS_MAX: i32 = 132;

/// The column of a text that has a label.
const LABELED_COLUMN: i32 = 10;

pub(super) struct StageView;

impl ScreenView for StageView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Stage",
            option: "flow",
            about: "A few actors with their records, and the messages between them",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        match model.is_paired() {
            true => super::outcomes::draw(model, pane),
            false => draw_stage(model, pane),
        }
    }

    fn next_pane(&self, model: &mut Model, by: isize) {
        if by > 0 {
            return model.show_base(ViewKind::Cluster);
        }
        let next = FigureKind::ALL
            .into_iter()
            .find(|it| *it > model.selection.figure.unwrap_or(FigureKind::Quorum));
        model.selection.figure = next;
        model.notice =
            Some(format!("figure: {}", next.map_or("chosen by the run", FigureKind::name)));
    }

    fn select(&self, model: &mut Model, by: isize) {
        let mut selection = model.selection;
        model.snapshot().select(&model.flow_options((0, 0)), &mut selection, by > 0);
        model.select(selection.object);
    }

    fn open(&self, model: &mut Model) {
        if !model.open_selection() {
            crate::screen::update::try_change(model);
        }
    }
}

/// The name of the stage when it shows two outcomes.
pub(super) struct OutcomesView;

impl ScreenView for OutcomesView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Stage",
            option: "futures",
            about: "The stage, with the original run next to the run with your changes",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        super::comparison::draw(model, pane);
    }

    /// Opens the what-if menu if there is no second run to compare.
    fn enter(&self, model: &mut Model) {
        if model.fork.is_none() && !model.is_future_hidden() {
            crate::screen::update::try_change(model);
        }
    }
}

pub(super) fn draw_stage(model: &Model, pane: &mut Pane<'_>) {
    let reserved =
        if model.has_fixed_cast() { text_rows(model, pane.width(), pane.height()) } else { 0 };
    let metrics = || {
        let readings = model.recording.dashboard.at(model.recording.events(), &model.view);
        let all: Vec<String> =
            readings.iter().map(|metric| format!("{} {}", metric.name, metric.value)).collect();
        vec![format!("Metrics: {}", all.join(" · "))]
    };
    Stage {
        run: model.snapshot(),
        options: model.flow_options((0, 0)),
        selection: model.selection,
        progress: model.animation_progress(),
        steps: model.step_list(),
        inspector: model.with_internals.then(metrics),
    }
    .draw_above(pane, reserved);
}

/// Returns the caption of the current step, or `None` if the cursor is between two steps.
#[must_use]
pub fn caption(model: &Model) -> Option<String> {
    if let Some(text) = model.paired_caption().or_else(|| Some(model.guide_step()?.text.clone())) {
        return Some(text);
    }
    let index = model.flow().index_of(model.cursor())?;
    Some(model.flow().caption(model.recording.events(), &model.view, index))
}

/// Returns the caption of the frame. Between two steps, the table describes its own state, and any
/// other picture describes the event at the cursor.
pub(crate) fn frame_caption(
    model: &Model,
    table: Option<&Table<'_>>,
    (columns, height): (i32, i32),
) -> String {
    match (caption(model), table) {
        (Some(caption), Some(table)) => {
            let longer = table.trouble_sentence().map(|trouble| format!("{caption} {trouble}"));
            let is_wanted = model.guide_step().is_none() && !model.is_at_ending();
            longer
                .filter(|text| is_wanted && i32::from(rows(text, columns)) <= height)
                .unwrap_or(caption)
        }
        (Some(caption), None) => caption,
        (None, Some(table)) => table.summary(),
        (None, None) => {
            let model = model.model_with_event();
            model.introduction().unwrap_or_else(|| model.story.what.clone())
        }
    }
}

/// Returns the text above the picture. At the ending of a walkthrough, that is the problem.
fn headline(model: &Model, caption: &str) -> (String, Style) {
    let violation = model.recording.violations_at(model.cursor()).next();
    match model.ending().into_iter().find(|(label, _)| *label == "Problem") {
        Some((_, problem)) => (problem, theme::fault()),
        None => match violation.filter(|_| !model.is_walkthrough()) {
            Some(check) => {
                (format!("✗ {} is violated: {}", check.name, check.detail), theme::fault())
            }
            None => (caption.to_owned(), theme::strong()),
        },
    }
}

/// Returns the labeled paragraphs below a picture of `height` rows, each with its height. While they
/// take more than a third of those rows, the longest one loses its last sentence. The `w` key shows
/// all of it.
fn paragraphs(model: &Model, columns: i32, height: i32) -> Vec<(&'static str, String, u16)> {
    let measure = |text: &str| rows(text, columns - LABELED_COLUMN + 1);
    let mut all = model.ending();
    all.retain(|(label, _)| *label != "Problem");
    while all.iter().map(|(_, text)| i32::from(measure(text))).sum::<i32>() > (height / 3).max(4) {
        let divisible = all.iter_mut().filter_map(|(_, text)| Some((text.rfind(". ")?, text)));
        let Some((end, text)) = divisible.max_by_key(|(_, text)| text.len()) else { break };
        text.truncate(end + 1);
    }
    all.into_iter().map(|(label, text)| (label, text.clone(), measure(&text))).collect()
}

fn rows(text: &str, columns: i32) -> u16 {
    u16::try_from(wrapped(text, columns - 2).len()).unwrap_or(u16::MAX)
}

/// Returns the rows of the ending, or of the rest of an answer, below a picture of the given size.
fn text_rows(model: &Model, columns: i32, height: i32) -> i32 {
    if model.shows_causes || model.followed.is_some() {
        return 0;
    }
    let columns = columns.min(COLUMNS_MAX);
    let needed = match super::guide::rows_below(model, columns) {
        0 => {
            paragraphs(model, columns, height).iter().map(|own| own.2).fold(0, u16::saturating_add)
        }
        rows => rows,
    };
    i32::from(needed).min(height - i32::from(super::guide::ROWS_ABOVE)).max(0)
}

/// Gives the caption the rows that the run's longest one needs, and an ending its rows below the
/// picture. The stage keeps its area, because that text covers its lane and its free rows.
pub fn reserve_rows(model: &Model, areas: &mut Areas, height: u16) {
    let body = areas.story.union(areas.logs);
    let width = body.width.min(COLUMNS_MAX.unsigned_abs().try_into().unwrap_or(0));
    let is_stage = model.picture() == ViewKind::Flow;
    let margin = if is_stage { height / 30 } else { 0 };
    // The table needs its rows more than the end of a long caption, unless a lesson depends on it.
    let is_brief = model.picture() == ViewKind::Cluster && model.recording.guide.moments.is_empty();
    let longest = model.longest_captions().iter().map(|caption| rows(caption, width.into())).max();
    let longest = longest.filter(|_| !is_brief);
    // The sentence about an event is often longer than a step's caption.
    let mut least = layout::CAPTION_ROWS + u16::from(!model.is_walkthrough() && width < 100);
    if model.whole_recording().guide.questions().next().is_some() {
        least = super::guide::QUESTION_ROWS;
    }
    let top = (margin + longest.unwrap_or(0).max(least)).min(body.height / 2);
    let text =
        Rect { x: body.x + if is_stage { (body.width - width) / 2 } else { 0 }, width, ..body };
    areas.story = Rect { y: body.y + margin, height: top - margin, ..text };
    areas.logs = Rect { y: body.y + top, height: body.height - top, ..body };
    let needed = text_rows(model, body.width.into(), areas.logs.height.into());
    let needed = u16::try_from(needed).unwrap_or(0);
    if model.has_fixed_cast() {
        areas.events = Rect { y: body.bottom() - needed, height: needed, ..body };
    } else {
        areas.take_rows(needed, 0);
    }
}

pub fn draw_caption(model: &Model, caption: &str, pane: &mut Pane<'_>) {
    if super::guide::draw_in_caption(model, pane) {
        return;
    }
    let (text, style) = headline(model, caption);
    pane.put_wrapped(1, 0, pane.height(), &text, style);
}

/// Draws the ending, or the lines of an answer for which the caption has no room.
pub(super) fn draw_conclusion(model: &Model, height: i32, pane: &mut Pane<'_>) {
    pane.clear();
    let is_stage = model.picture() == ViewKind::Flow;
    let margin = if is_stage { (pane.width() - COLUMNS_MAX).max(0) / 2 } else { 0 };
    let pane = &mut pane.part(margin, 0, COLUMNS_MAX, pane.height());
    if super::guide::rows_below(model, pane.width()) > 0 {
        return super::guide::draw(model, pane);
    }
    let mut y = 0;
    for (label, text, height) in paragraphs(model, pane.width(), height) {
        let height = i32::from(height).min(pane.height() - y);
        pane.put(1, y, label, theme::client());
        y += pane.put_wrapped(
            LABELED_COLUMN,
            y,
            height,
            &text,
            if label == "Fix" { theme::leader() } else { theme::text() },
        );
    }
}
