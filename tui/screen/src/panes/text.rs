//! The Story view, which lists all key events as text. On a wide screen, the logs appear next to the text.

use tribunal::ids::{ProcessId, Step};
use tribunal_console::text::wrapped;

use super::canvas::Pane;
use super::logs;
use super::targets::ClickTarget;
use super::view::{ScreenView, ViewText};
use crate::screen::lines::NarrativeLine;
use crate::screen::{Model, Recording, ViewKind, theme};

/// The minimum width at which the logs are shown next to the text.
const WIDTH_WITH_LOGS: i32 = 120;
/// The number of columns to the left of the text, which hold the time and a symbol.
const LEFT_MARGIN: i32 = 14;
/// The maximum number of rows for one key event.
const EVENT_ROWS_MAX: i32 = 3;

pub(super) struct NarrativeView;

impl ScreenView for NarrativeView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Story",
            option: "story",
            about: "The key events of the run as text",
            key: "Story: key events as text",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn zoom(&self, model: &mut Model) {
        model.unfolds_all = !model.unfolds_all;
        let label = if model.unfolds_all { "showing all key events" } else { "setup and routine events are collapsed" };
        model.notice = Some(label.to_owned());
    }

    /// Moves the cursor to the next or previous line.
    fn select(&self, model: &mut Model, by: isize) {
        let next = |line| if by > 0 { model.line_after(line) } else { model.line_before(line) };
        let step = model.line_at(model.cursor()).and_then(next).map(NarrativeLine::step);
        model.is_playing = false;
        match step {
            Some(step) => model.move_to(step),
            None => model.notice = Some(format!("this is {} of the run", if by > 0 { "the end" } else { "the beginning" })),
        }
    }

    /// Expands a collapsed line, or switches to the Logs view if the line is not collapsed.
    fn open(&self, model: &mut Model) {
        match model.line_at(model.cursor()) {
            Some(NarrativeLine::Folded(folded)) => {
                let first = folded.first;
                model.unfolded.insert(first);
            }
            _ => model.shows = ViewKind::Logs,
        }
    }
}

const SYMBOLS: &[(&str, &str)] = &[
    ("▶", "the cursor"),
    ("⋯", "collapsed steps (Enter expands them, z expands all)"),
    ("⇒ ⇐", "sent; received"),
    ("╳ !", "lost; rejected"),
    ("★ ✖ ≠", "election; crash; fault"),
];

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    let width = if pane.width() >= WIDTH_WITH_LOGS { pane.width() * 2 / 5 } else { pane.width() };
    text(model, &mut pane.part(0, 0, width, pane.height()));
    if width < pane.width() {
        logs::draw(model, &mut pane.part(width + 1, 0, pane.width() - width - 1, pane.height()));
    }
}

/// A line of the Story view, with its text formatted once per frame.
struct TextRow<'a> {
    line: NarrativeLine<'a>,
    symbol: char,
    label: String,
    rows: i32,
}

impl<'a> TextRow<'a> {
    fn new(model: &Model, line: NarrativeLine<'a>, width: i32) -> Self {
        let (symbol, label) = line_text(model, line);
        let rows = i32::try_from(wrapped(&label, width - LEFT_MARGIN - 1).len()).unwrap_or(EVENT_ROWS_MAX).clamp(1, EVENT_ROWS_MAX);
        Self { line, symbol, label, rows }
    }
}

fn text(model: &Model, pane: &mut Pane<'_>) {
    pane.heading(0, "Story", "↑↓ move · Enter open");
    let Some(current) = model.line_at(model.cursor()) else { return };
    let rows = pane.height() - 1;
    let row = TextRow::new(model, current, pane.width());
    // Use half of the pane for the lines above the cursor, plus any rows that the lines below the cursor do not need.
    let below = lines(model, current, rows, pane.width(), Model::line_after);
    let used = below.iter().map(|row| row.rows).sum::<i32>() + row.rows;
    let mut lines = lines(model, current, (rows - used).max(rows / 2 - row.rows), pane.width(), Model::line_before);
    lines.reverse();
    lines.push(row);
    lines.extend(below);
    let mut y = 1;
    for row in &lines {
        if y > rows {
            break;
        }
        y += draw_line(model, pane, y, rows + 1 - y, row, row.line == current);
    }
}

/// Returns the lines that follow or precede `from`, stopping when `rows` rows are full.
fn lines<'a>(
    model: &'a Model,
    from: NarrativeLine<'a>,
    rows: i32,
    width: i32,
    next: fn(&'a Model, NarrativeLine<'_>) -> Option<NarrativeLine<'a>>,
) -> Vec<TextRow<'a>> {
    let mut lines = Vec::new();
    let mut left = rows;
    let mut at = from;
    while left > 0
        && let Some(line) = next(model, at).filter(|line| line.step() <= model.horizon())
    {
        let row = TextRow::new(model, line, width);
        left -= row.rows;
        if left < 0 {
            break;
        }
        lines.push(row);
        at = line;
    }
    lines
}

/// Returns the symbol and text for a line of the Story view.
fn line_text(model: &Model, line: NarrativeLine<'_>) -> (char, String) {
    match line {
        NarrativeLine::Folded(folded) => ('⋯', folded.text.clone()),
        NarrativeLine::Beat(step) => event_text(&model.recording, step),
    }
}

/// Returns the symbol and text of an event, prefixed with the name of its process.
pub(super) fn event_text(recording: &Recording, step: Step) -> (char, String) {
    let Some(event) = recording.trace.event(step) else { return (' ', String::new()) };
    let text = event.text(&recording.names, recording.events());
    let process = recording.names.process(event.process);
    let label = if event.process == ProcessId::World { text.words } else { format!("{process} {}", text.words) };
    (text.mark.as_char(), label)
}

/// Draws a line and returns the number of rows used.
fn draw_line(model: &Model, pane: &mut Pane<'_>, y: i32, available: i32, row: &TextRow<'_>, is_current: bool) -> i32 {
    let line = row.line;
    let is_later = line.step() > model.cursor();
    let (style, muted) = match (is_current, is_later) {
        (true, _) => (theme::strong(), theme::text()),
        (false, true) => (theme::dim(), theme::faint()),
        (false, false) => (theme::text(), theme::dim()),
    };
    pane.target(0, y, pane.width(), row.rows.min(available), ClickTarget::Step(line.step()));
    let at = model.recording.trace.event(line.step()).map_or_else(String::new, |event| event.at.to_string());
    let rows = pane.put_wrapped(LEFT_MARGIN, y, available.min(EVENT_ROWS_MAX), &row.label, style).max(1);
    pane.put_left_of(LEFT_MARGIN - 3, y, &at, muted);
    pane.glyph(LEFT_MARGIN - 2, y, row.symbol, muted);
    if is_current {
        for row in y..y + rows {
            pane.row_style(row, ratatui_core::style::Style::new().bg(theme::HIGHLIGHT));
        }
        pane.glyph(0, y, '▶', theme::leader().bg(theme::HIGHLIGHT));
    }
    rows
}
