//! The Futures view, which shows the original run and the modified run on a shared time axis. An
//! event that occurs in both runs is drawn as one dim line. An event that occurs in only one run is
//! drawn on that run's side.
//!
//! ```text
//! ─ Futures ── p1 acks=1 ────────────────┬ p1 acks=all ────────────────
//!             ✗ 1 acknowledged record …  │ ✓ no acknowledged record lost
//!      1.190s ⇒ p1 sends E to orders-0
//! ≠    1.204s ⇐ p1 gets the acknowledg…  │
//! ```

use ratatui_core::style::Style;
use tribunal_console::text::wrapped;
use tribunal_core::ids::ProcessId;

use super::canvas::{Pane, short_name, shortened};
use super::targets::ClickTarget;
use super::text::event_text;
use super::view::{ScreenView, ViewText};
use crate::screen::compare::{ComparedRow, normalized_text};
use crate::screen::fork::Fork;
use crate::screen::result::RunResult;
use crate::screen::update::try_change;
use crate::screen::{Model, Recording, ViewKind, theme};

/// The number of columns to the left of the text, which hold a marker and the time.
const LEFT_MARGIN: i32 = 12;
/// The maximum number of screen rows used to describe one step.
const STEP_ROWS_MAX: i32 = 3;

pub(super) struct ComparisonView;

impl ScreenView for ComparisonView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Futures",
            option: "futures",
            about: "The run with your changes, side by side with the original run",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    /// Opens the what-if menu if there is no second run to compare.
    fn enter(&self, model: &mut Model) {
        if model.fork.is_none() && !model.is_future_hidden() {
            try_change(model);
        }
    }

    fn open(&self, model: &mut Model) {
        match model.fork {
            Some(_) => model.set_picture(ViewKind::Logs),
            None => try_change(model),
        }
    }
}

const SYMBOLS: &[(&str, &str)] = &[
    ("· ▸", "timeline of the original run; timeline of the modified run"),
    ("▶", "the cursor's position in both runs"),
    ("≠", "the first step that occurs in only one of the runs"),
    ("✓ ✗", "no data loss or violated check; data loss or a violated check"),
    ("⋯", "collapsed steps"),
    ("⇒ ⇐", "sent; received"),
    ("╳ !", "lost; rejected"),
];

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    let Some(fork) = &model.fork else { return draw_suggestion(model, pane) };
    let middle = LEFT_MARGIN + (pane.width() - LEFT_MARGIN) / 2;
    let sides = [(LEFT_MARGIN, middle - 1), (middle + 1, pane.width() - 1)];
    let recordings = [fork.original.as_ref(), model.recording.as_ref()];
    pane.heading(0, "Futures", "");
    for (((from, end), recording), name) in sides.into_iter().zip(recordings).zip(&fork.names) {
        let style =
            if recording.result.is_good() { theme::text().fg(theme::GOOD) } else { theme::fault() };
        // Keep the most informative part of the name: a setting ends with its value, whereas a
        // fault starts with its action.
        let shorten = if name.contains('=') { short_name } else { shortened };
        pane.put(from, 0, &format!(" {} ", shorten(name, end - from - 2)), style);
    }
    pane.glyph(middle, 0, '┬', theme::faint());
    let mut top = 1;
    for ((from, end), recording) in sides.into_iter().zip(recordings) {
        top = top.max(
            1 + result(&recording.result, &mut pane.part(from, 1, end - from, pane.height() / 2)),
        );
    }
    for y in 1..top {
        pane.glyph(middle, y, '│', theme::faint());
    }
    for x in 0..pane.width() {
        pane.glyph(x, top, if x == middle { '┼' } else { '─' }, theme::faint());
    }
    top += 1;
    if !fork.comparison.has_difference() {
        let from =
            model.recording.trace.event(fork.difference).map_or(model.now(), |event| event.at);
        let label = format!(
            "Every step below occurs in both runs. Only timing and routine messages differ, \
             starting at {from}."
        );
        top += pane.put_wrapped(2, top, 2, &label, theme::strong()) + 1;
    }
    rows(model, fork, sides, &mut pane.part(0, top, pane.width(), pane.height() - top));
}

/// Draws a summary of a run's lost records, duplicates and client wait times. Returns the number of
/// rows used.
fn result(result: &RunResult, pane: &mut Pane<'_>) -> i32 {
    let (marker, style) = if result.is_good() {
        ('✓', theme::text().fg(theme::GOOD))
    } else {
        ('✗', theme::fault())
    };
    pane.glyph(0, 0, marker, style);
    let mut y = 0;
    for (index, line) in result.lines().iter().enumerate() {
        let available = (pane.height() - y).min(if index == 0 { 2 } else { 1 });
        y += pane.put_wrapped(2, y, available, line, if index == 0 { style } else { theme::dim() });
    }
    y
}

/// The position and wrapped text of one row of the comparison.
struct ComparisonRow {
    from: i32,
    symbol: char,
    lines: Vec<String>,
}

impl ComparisonRow {
    fn new(
        row: &ComparedRow,
        recordings: [&Recording; 2],
        sides: [(i32, i32); 2],
        width: i32,
        is_current: bool,
    ) -> Self {
        let index = usize::from(row.steps[0].is_none());
        let (recording, step, side) = match (recordings, row.steps, sides) {
            ([original, _], [Some(step), _], [side, _]) => (original, step, side),
            ([_, changed], [None, step], [_, side]) => (changed, step.unwrap_or_default(), side),
        };
        let (symbol, mut label) = event_text(recording, step);
        if let Some(event) = recording.trace.event(step).filter(|_| row.is_in_both()) {
            let process = if event.process == ProcessId::World {
                String::new()
            } else {
                format!("{} ", recording.names.process(event.process))
            };
            label = process + &normalized_text(recording, event);
        }
        let end = if row.is_in_both() { width - 1 } else { side.1 };
        let from = if index == 0 { sides[0].0 } else { side.0 };
        let mut lines = wrapped(&label, end - from - 2);
        // If a step occurs in both runs, give it only one line, because the user is looking for
        // differences.
        let max_rows = if row.is_in_both() && !is_current {
            1
        } else {
            usize::try_from(STEP_ROWS_MAX).unwrap_or(1)
        };
        if lines.len() > max_rows {
            lines.truncate(max_rows);
            lines
                .last_mut()
                .into_iter()
                .for_each(|line| *line = shortened(&format!("{line} …"), end - from - 2));
        }
        Self { from, symbol, lines }
    }
}

fn rows(model: &Model, fork: &Fork, sides: [(i32, i32); 2], pane: &mut Pane<'_>) {
    let rows = &fork.comparison.rows;
    let recordings = [fork.original.as_ref(), model.recording.as_ref()];
    let width = pane.width();
    let drawn = |index: usize| {
        let row = rows.get(index)?;
        Some((row, ComparisonRow::new(row, recordings, sides, width, index == model.compared)))
    };
    // Keep the cursor in the upper part of the pane so that the following steps are visible.
    let mut first = model.compared;
    let mut above = 0;
    while let Some((_, before)) = first.checked_sub(1).and_then(drawn) {
        above += i32::try_from(before.lines.len()).unwrap_or(1);
        if above > pane.height() / 3 {
            break;
        }
        first -= 1;
    }
    let mut y = 0;
    for index in first..rows.len() {
        let Some((row, text)) = drawn(index).filter(|_| y < pane.height()) else { break };
        let (is_current, is_later) = (index == model.compared, index > model.compared);
        let style = match (is_current, row.is_in_both(), is_later) {
            (true, ..) => theme::strong(),
            (false, true, true) => theme::faint(),
            (false, true, false) => theme::dim(),
            (false, false, _) => theme::text(),
        };
        pane.put_left_of(LEFT_MARGIN - 2, y, &row.at.to_string(), style);
        pane.glyph(text.from, y, text.symbol, style);
        let begin = y;
        for line in &text.lines {
            pane.put(text.from + 2, y, line, style);
            if !row.is_in_both() {
                pane.glyph(sides[1].0 - 1, y, '│', theme::faint());
            }
            y += 1;
        }
        if index == fork.comparison.first && !row.is_in_both() {
            pane.glyph(0, begin, '≠', theme::fault());
        }
        pane.target(0, begin, width, y - begin, ClickTarget::Row(index));
        if is_current {
            (begin..y).for_each(|y| pane.row_style(y, Style::new().bg(theme::HIGHLIGHT)));
            pane.glyph(
                if index == fork.comparison.first { 1 } else { 0 },
                begin,
                '▶',
                theme::leader().bg(theme::HIGHLIGHT),
            );
        }
    }
}

/// Draws a suggested what-if change, which is shown until there is a second run to compare.
fn draw_suggestion(model: &Model, pane: &mut Pane<'_>) {
    pane.heading(0, "Futures", "f what if");
    let mut y = 2;
    let result = &model.recording.result;
    let lines = result.lines();
    if model.recording.scenario.is_some() && !model.is_future_hidden() {
        let style = if result.is_good() { theme::text() } else { theme::fault() };
        y += pane.put_wrapped(2, y, 3, &format!("This run: {}.", lines.join("; ")), style) + 1;
        if let Some(fix) = model.recording.remedies.all.first() {
            let question = format!("What happens with {}?", fix.settings.join(" and "));
            y += pane.put_wrapped(2, y, 3, &question, theme::strong()) + 1;
        }
    }
    let label = "Press f to rerun the scenario with a different setting, or with a fault injected \
                 after this step. This view then compares the two runs. It shows their data loss, \
                 duplicates and waits, and every step that occurs in only one run.";
    pane.put_wrapped(2, y, pane.height() - y, label, theme::dim());
}
