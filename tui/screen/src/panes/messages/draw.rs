//! Draws a sequence diagram. Lanes run from top to bottom, and messages are lines between the
//! lanes.
//!
//! ```text
//! │            ●─fetch 1─╮  ║       b2 sends a message, which runs alongside the lane of b3
//! │            │         ┊  ║
//! │            │         ╰─▶◆ HW → 1    the message arrives
//! ```

use std::cmp::Ordering;

use ratatui_core::style::{Modifier, Style};
use tribunal_core::event::Symbol;
use tribunal_core::ids::{ProcessId, TopicPartition};

use super::diagram::{Diagram, DiagramArrow, DiagramRow, Note, ProcessLifeline, RowContent};
use super::index::MessageIndex;
use crate::panes::canvas::{Pane, short_time, shorten_distinct, shortened, width};
use crate::panes::targets::ClickTarget;
use crate::screen::theme;

/// The column of the first process's vertical line. Timestamps are drawn to the left of this
/// column.
const LEFT_MARGIN: i32 = 12;
/// The minimum distance between the vertical lines of two processes, in columns.
const DISTANCE_MIN: i32 = 11;
/// The distance at which most labels fit between the vertical lines of two processes.
const DISTANCE_PREFERRED: i32 = 14;
/// The maximum distance between the vertical lines of two processes. Longer arrows are harder to
/// follow.
const DISTANCE_MAX: i32 = 30;
/// The symbol for a message in flight.
const IN_FLIGHT_GLYPH: char = '┊';
/// The minimum number of columns for labels to the right of the last process.
const RIGHT_MARGIN: i32 = 10;

/// The horizontal positions of the processes in the diagram.
#[derive(Clone, Copy, Debug)]
struct LifelineColumns {
    distance: i32,
}

impl LifelineColumns {
    fn new(lifeline: i32, pane_width: i32) -> Self {
        let distance = (pane_width - LEFT_MARGIN - RIGHT_MARGIN) / (lifeline - 1).max(1);
        Self { distance: distance.clamp(DISTANCE_MIN, DISTANCE_MAX) }
    }

    fn lifeline(self, lifeline: usize) -> i32 {
        LEFT_MARGIN + self.distance.saturating_mul(i32::try_from(lifeline).unwrap_or(i32::MAX / 64))
    }
}

/// Returns the number of processes that fit side by side, and the number that fit with enough room
/// for labels.
#[must_use]
pub fn lifeline_capacity(pane_width: i32) -> (usize, usize) {
    let lifelines = |distance: i32| {
        usize::try_from((pane_width - LEFT_MARGIN - RIGHT_MARGIN) / distance + 1)
            .unwrap_or(1)
            .max(2)
    };
    (lifelines(DISTANCE_MIN), lifelines(DISTANCE_PREFERRED))
}

pub struct DrawContext<'a> {
    pub diagram: &'a Diagram,
    pub index: &'a MessageIndex,
    /// The partition whose leader is drawn with a thick line.
    pub partition: Option<TopicPartition>,
}

/// Draws the rows, starting at the top of the pane.
pub fn rows(ctx: &DrawContext<'_>, pane: &mut Pane<'_>) {
    let columns = columns(ctx.diagram, pane);
    let mut last_time = String::new();
    for (y, row) in (0..).zip(&ctx.diagram.rows) {
        time(pane, y, row, &mut last_time);
        draw_lifelines(ctx, pane, columns, y, row);
    }
    // Draw in-flight messages first so that horizontal lines cross over them.
    for arrow in &ctx.diagram.flights {
        draw_in_flight(ctx.diagram, pane, columns, arrow);
    }
    for arrow in &ctx.diagram.flights {
        draw_arrow(ctx.diagram, pane, columns, arrow);
    }
    for (y, row) in (0..).zip(&ctx.diagram.rows) {
        match &row.content {
            RowContent::Events(notes) => {
                notes
                    .chunk_by(|previous, next| previous.lane == next.lane)
                    .for_each(|notes| draw_local_events(pane, columns, y, row.side, notes));
            }
            RowContent::World(labels) => {
                let style =
                    if row.side == Ordering::Greater { theme::faint() } else { theme::fault() };
                pane.put_within(
                    LEFT_MARGIN,
                    y,
                    pane.width() - LEFT_MARGIN - 1,
                    &format!("{labels} "),
                    style,
                );
            }
            RowContent::Pause(_) => {}
        }
        pane.target(0, y, pane.width(), 1, ClickTarget::Step(row.first));
        if row.side == Ordering::Equal {
            pane.row_style(y, Style::new().bg(theme::HIGHLIGHT));
            pane.glyph(0, y, '▶', theme::leader().bg(theme::HIGHLIGHT));
        }
    }
}

fn columns(diagram: &Diagram, pane: &Pane<'_>) -> LifelineColumns {
    LifelineColumns::new(i32::try_from(diagram.lanes.len()).unwrap_or(i32::MAX), pane.width())
}

/// Draws a heading above each process's vertical line. `title` returns the symbol, name, status and
/// style for a process.
pub fn names(
    diagram: &Diagram,
    pane: &mut Pane<'_>,
    y: i32,
    title: impl Fn(ProcessId) -> LifelineTitle,
) {
    let columns = columns(diagram, pane);
    let titles: Vec<Option<LifelineTitle>> = diagram
        .lanes
        .iter()
        .map(|lifeline| {
            if let ProcessLifeline::Process(process) = lifeline {
                Some(title(*process))
            } else {
                None
            }
        })
        .collect();
    let names: Vec<&str> =
        titles.iter().map(|title| title.as_ref().map_or("", |title| title.name.as_str())).collect();
    let names = shorten_distinct(&names, columns.distance - 2);
    for (index, ((lifeline, title), name)) in
        diagram.lanes.iter().zip(&titles).zip(&names).enumerate()
    {
        let x = columns.lifeline(index);
        let available = (columns.distance - 2).min(pane.width() - x);
        match lifeline {
            ProcessLifeline::Process(_) => {
                let Some(LifelineTitle { sign: symbol, state, style, .. }) = title else {
                    continue;
                };
                if *symbol != ' ' {
                    pane.glyph(x - 2, y, *symbol, *style);
                }
                let end = pane.put(x, y, name, *style);
                // Leave room for the next process's symbol, which is drawn before its name.
                let next = titles
                    .get(index + 1)
                    .and_then(Option::as_ref)
                    .is_some_and(|next| next.sign != ' ');
                if width(state) < available - (end - x) - i32::from(next) {
                    pane.put(end + 1, y, state, theme::dim());
                }
            }
            ProcessLifeline::Others(processes) => {
                pane.put_within(
                    x,
                    y,
                    available,
                    &format!("{} others", processes.len()),
                    theme::dim(),
                );
            }
        }
    }
}

/// The heading above a process's vertical line.
pub struct LifelineTitle {
    pub sign: char,
    pub name: String,
    pub state: String,
    pub style: Style,
}

fn time(pane: &mut Pane<'_>, y: i32, row: &DiagramRow, last: &mut String) {
    let style = if row.side == Ordering::Greater { theme::faint() } else { theme::dim() };
    if let RowContent::Pause(pause) = row.content {
        return pane.put_left_of(LEFT_MARGIN - 3, y, &format!("+{}", short_time(pause.0)), style);
    }
    let text = row.at.to_string();
    if text != *last {
        pane.put_left_of(LEFT_MARGIN - 3, y, &text, style);
        *last = text;
    }
}

fn draw_lifelines(
    ctx: &DrawContext<'_>,
    pane: &mut Pane<'_>,
    columns: LifelineColumns,
    y: i32,
    row: &DiagramRow,
) {
    let is_pause = matches!(row.content, RowContent::Pause(_));
    for (index, lifeline) in ctx.diagram.lanes.iter().enumerate() {
        let ProcessLifeline::Process(process) = lifeline else {
            pane.glyph(columns.lifeline(index), y, '│', theme::faint());
            continue;
        };
        // A row that represents a time gap shows the state before the gap.
        let step =
            if is_pause { tribunal_core::Step(row.first.0.saturating_sub(1)) } else { row.last };
        if !ctx.index.is_up(*process, step) {
            continue;
        }
        let leads =
            ctx.partition.is_some_and(|partition| ctx.index.leads(*process, partition, step));
        let (glyph, style) =
            if leads { ('┃', Style::new().fg(theme::LEADER)) } else { ('│', theme::dim()) };
        let style = if row.side == Ordering::Greater { theme::faint() } else { style };
        pane.glyph(columns.lifeline(index), y, glyph, style);
    }
}

/// Returns the column in which an in-flight message is drawn, next to the receiver's lane. Also
/// returns the direction from the sender to that column.
fn path(columns: LifelineColumns, arrow: &DiagramArrow) -> (i32, i32) {
    let direction = if arrow.from < arrow.to { 1 } else { -1 };
    (
        columns.lifeline(arrow.to) - direction * (2 + i32::try_from(arrow.slot).unwrap_or(0)),
        direction,
    )
}

/// Returns the style of a message in a given row.
fn arrow_style(diagram: &Diagram, arrow: &DiagramArrow, row: usize) -> Style {
    let side = diagram.rows.get(row).map_or(Ordering::Less, |row| row.side);
    let now = diagram.rows.iter().position(|row| row.side == Ordering::Equal).unwrap_or(0);
    let is_in_flight =
        arrow.sent.is_none_or(|sent| sent <= now) && arrow.end.is_none_or(|end| end > now);
    match side {
        Ordering::Greater => theme::faint(),
        _ if is_in_flight => theme::strong(),
        _ if arrow.is_lost => theme::fault(),
        _ => Style::new().fg(theme::EPOCHS.first().copied().unwrap_or(theme::TEXT)),
    }
}

fn draw_in_flight(
    diagram: &Diagram,
    pane: &mut Pane<'_>,
    columns: LifelineColumns,
    arrow: &DiagramArrow,
) {
    let (bend, _) = path(columns, arrow);
    let first = arrow.sent.map_or(0, |sent| sent + 1);
    for row in first..arrow.end.unwrap_or(diagram.rows.len()).min(diagram.rows.len()) {
        pane.glyph(
            bend,
            i32::try_from(row).unwrap_or(i32::MAX),
            IN_FLIGHT_GLYPH,
            arrow_style(diagram, arrow, row),
        );
    }
}

fn draw_arrow(
    diagram: &Diagram,
    pane: &mut Pane<'_>,
    columns: LifelineColumns,
    arrow: &DiagramArrow,
) {
    let (bend, direction) = path(columns, arrow);
    let y = |row: usize| i32::try_from(row).unwrap_or(i32::MAX);
    let (from, to) = (columns.lifeline(arrow.from), columns.lifeline(arrow.to));
    let is_dropped_on_send = arrow.is_lost && arrow.sent.is_some() && arrow.sent == arrow.end;
    if let Some(sent) = arrow.sent {
        let style = arrow_style(diagram, arrow, sent);
        let line = if is_dropped_on_send { '╌' } else { '─' };
        line_between(pane, columns, (from + direction, bend), y(sent), line, style);
        let corner = match (is_dropped_on_send, direction > 0) {
            (true, _) => '✖',
            (false, true) => '╮',
            (false, false) => '╭',
        };
        pane.glyph(bend, y(sent), corner, style);
        pane.glyph(from, y(sent), '●', style);
        label(pane, columns, arrow, y(sent), style);
    }
    if let Some(end) = arrow.end.filter(|_| !is_dropped_on_send) {
        let style = arrow_style(diagram, arrow, end);
        if arrow.is_lost {
            return pane.glyph(bend, y(end), '✖', style);
        }
        line_between(pane, columns, (bend, to), y(end), '─', style);
        pane.glyph(bend, y(end), if direction > 0 { '╰' } else { '╯' }, style);
        pane.glyph(to - direction, y(end), if direction > 0 { '▶' } else { '◀' }, style);
        if arrow.sent.is_none() {
            arriving_label(pane, arrow, (bend, direction), y(end), style);
        }
    }
}

/// Draws the label of a message that was sent before the first visible row. The label is drawn only
/// if it fits before the bend in the message's arrow.
fn arriving_label(
    pane: &mut Pane<'_>,
    arrow: &DiagramArrow,
    (bend, direction): (i32, i32),
    y: i32,
    style: Style,
) {
    let fitting = arrow.words.iter().find(|labels| {
        let far = bend - direction * (width(labels) + 2);
        pane.is_blank(far.min(bend - direction), far.max(bend - direction) + 1, y)
    });
    match fitting {
        Some(labels) if direction > 0 => pane.put_left_of(bend - 1, y, labels, style),
        Some(labels) => {
            pane.put(bend + 2, y, labels, style);
        }
        None => {}
    }
}

/// Draws a horizontal line from `from` up to but not including `end`, with a crossing symbol
/// wherever it meets a process's vertical line.
fn line_between(
    pane: &mut Pane<'_>,
    columns: LifelineColumns,
    (from, end): (i32, i32),
    y: i32,
    line: char,
    style: Style,
) {
    let direction = if from <= end { 1 } else { -1 };
    let mut x = from;
    while x != end {
        let is_lifeline = (x - LEFT_MARGIN).rem_euclid(columns.distance) == 0;
        pane.glyph(x, y, if is_lifeline { '┼' } else { line }, style);
        x += direction;
    }
}

/// Draws the label of a message between the sender and the neighboring process.
fn label(
    pane: &mut Pane<'_>,
    columns: LifelineColumns,
    arrow: &DiagramArrow,
    y: i32,
    style: Style,
) {
    let (bend, direction) = path(columns, arrow);
    let from = columns.lifeline(arrow.from);
    let next = from + direction * columns.distance;
    // The label ends before the bend in the arrow, or before the neighboring process if the arrow
    // continues past that process.
    let end = if direction > 0 { bend.min(next) } else { bend.max(next) };
    let available = (end - from).abs() - 2;
    let late = if arrow.is_late { "◷" } else { "" };
    let labels = first_that_fits(&arrow.words, available - width(late));
    let labels = format!("{late}{labels}");
    if direction > 0 {
        pane.put(from + 2, y, &labels, style);
    } else {
        pane.put_left_of(from - 1, y, &labels, style);
    }
}

/// Returns the first label that fits. If no label fits, the last label is truncated.
fn first_that_fits(labels: &[String], available: i32) -> String {
    let fits = labels.iter().find(|labels| width(labels) <= available);
    fits.cloned().unwrap_or_else(|| shortened(labels.last().map_or("", String::as_str), available))
}

/// Draws the local events of a process as a labeled symbol on the process's vertical line.
fn draw_local_events(
    pane: &mut Pane<'_>,
    columns: LifelineColumns,
    y: i32,
    side: Ordering,
    notes: &[Note],
) {
    let Some(marker) = notes.iter().map(|note| note.mark).max() else { return };
    let (symbol, style) = match marker {
        Symbol::Sent | Symbol::Received | Symbol::Change => ('◆', theme::text()),
        Symbol::Elected => ('★', theme::leader()),
        Symbol::Back => ('↺', Style::new().fg(theme::GOOD)),
        Symbol::Clock => ('◷', theme::client()),
        Symbol::Lost => ('!', theme::fault()),
        marker => (marker.as_char(), theme::fault()),
    };
    let style = match side {
        Ordering::Greater => theme::faint(),
        Ordering::Equal => style.add_modifier(Modifier::BOLD),
        Ordering::Less => style,
    };
    let x = columns.lifeline(notes.first().map_or(0, |note| note.lane));
    pane.glyph(x, y, symbol, style);
    // Start the label after any arrow that arrives from the right.
    let from = (x + 2..x + columns.distance)
        .find(|from| pane.is_blank(from - 1, from + 1, y))
        .unwrap_or(x + 2);
    let end = (from..pane.width()).find(|x| !pane.is_blank(*x, x + 1, y)).unwrap_or(pane.width());
    let right = end - from - i32::from(end < pane.width());
    let left = (0..x - 1).rev().find(|x| !pane.is_blank(*x, x + 1, y)).map_or(0, |last| last + 2);
    let left = if x > LEFT_MARGIN { x - 1 - left } else { 0 };
    let fit = |labels: &[String], available: i32| {
        labels.iter().find(|labels| width(labels) <= available).cloned()
    };
    let all = join_labels(notes);
    if let Some(labels) = fit(&all, right) {
        pane.put(from, y, &labels, style);
    } else if let Some(labels) = fit(&all, left) {
        pane.put_left_of(x - 1, y, &labels, style);
    } else if let [first, .., last] = notes
        && let (Some(before), Some(after)) = (fit(&first.words, left), fit(&last.words, right))
    {
        // Put the cause to the left of the process's vertical line and the result to the right.
        pane.put_left_of(x - 1, y, &before, style);
        pane.put(from, y, &after, style);
    } else if let Some(last) = notes.last() {
        // Label only the last event in the row, because it is the result of the earlier events. The
        // label may be drawn over the lines of in-flight messages.
        let edge = pane.width();
        let mut is_free = |x: &i32| pane.is_blank(*x, x + 1, y) || pane.has(*x, y, IN_FLIGHT_GLYPH);
        // Start one space after the process's vertical line or after a message's arrow.
        let from = (x + 1..x + columns.distance)
            .find(&mut is_free)
            .map_or(x + columns.distance, |free| free + 1);
        let available = i32::try_from((from..edge).take_while(is_free).count()).unwrap_or(0);
        if available >= 4 {
            pane.put(from, y, &format!("{} ", first_that_fits(&last.words, available - 1)), style);
        }
    }
}

/// Joins the labels of all notes. Returns a long form of the combined label, followed by a short
/// form.
fn join_labels(notes: &[Note]) -> Vec<String> {
    if let [note] = notes {
        return note.words.clone();
    }
    let join = |labels: fn(&Note) -> Option<&String>| {
        notes.iter().filter_map(labels).map(String::as_str).collect::<Vec<_>>().join(", ")
    };
    vec![join(|note| note.words.first()), join(|note| note.words.last())]
}
