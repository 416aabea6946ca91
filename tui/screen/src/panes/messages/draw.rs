//! Draws a sequence diagram. Lanes run from top to bottom, and messages are lines between the lanes.
//!
//! ```text
//! │            ●─fetch 1─╮  ║       b2 sends a message, which runs alongside the lane of b3
//! │            │         ┊  ║
//! │            │         ╰─▶◆ HW → 1    the message arrives
//! ```

use std::cmp::Ordering;

use ratatui_core::style::{Modifier, Style};
use tribunal::event::Mark;
use tribunal::ids::{ProcessId, TopicPartition};

use super::diagram::{Diagram, DiagramArrow, DiagramRow, Note, ProcessLane, RowContent};
use super::index::MessageIndex;
use crate::panes::put::{Pane, distinct, short_time, shortened, width};
use crate::panes::targets::ClickTarget;
use crate::screen::theme;

/// The column of the first process's vertical line. Timestamps are drawn to the left of this column.
const LEFT: i32 = 12;
/// The minimum distance between the vertical lines of two processes, in columns.
const DISTANCE_MIN: i32 = 11;
/// The distance at which most labels fit between the vertical lines of two processes.
const DISTANCE_WITH_ROOM: i32 = 14;
/// The maximum distance between the vertical lines of two processes. Longer arrows are harder to follow.
const DISTANCE_MAX: i32 = 30;
/// The symbol for a message in flight.
const WAITING: char = '┊';
/// The minimum number of columns for labels to the right of the last process.
const RIGHT: i32 = 10;

/// The horizontal positions of the processes in the diagram.
#[derive(Clone, Copy, Debug)]
struct LaneColumns {
    distance: i32,
}

impl LaneColumns {
    fn of(lane: i32, pane_width: i32) -> Self {
        let distance = (pane_width - LEFT - RIGHT) / (lane - 1).max(1);
        Self { distance: distance.clamp(DISTANCE_MIN, DISTANCE_MAX) }
    }

    fn lane(self, lane: usize) -> i32 {
        LEFT + self.distance.saturating_mul(i32::try_from(lane).unwrap_or(i32::MAX / 64))
    }
}

/// Returns the number of processes that fit side by side, and the number that fit with enough room for labels.
#[must_use]
pub fn lanes(pane_width: i32) -> (usize, usize) {
    let lanes = |distance: i32| usize::try_from((pane_width - LEFT - RIGHT) / distance + 1).unwrap_or(1).max(2);
    (lanes(DISTANCE_MIN), lanes(DISTANCE_WITH_ROOM))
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
        lifelines(ctx, pane, columns, y, row);
    }
    // Draw in-flight messages first so that horizontal lines cross over them.
    for flight in &ctx.diagram.flights {
        wait(ctx.diagram, pane, columns, flight);
    }
    for flight in &ctx.diagram.flights {
        travel(ctx.diagram, pane, columns, flight);
    }
    for (y, row) in (0..).zip(&ctx.diagram.rows) {
        match &row.content {
            RowContent::Events(notes) => {
                notes.chunk_by(|one, next| one.lane == next.lane).for_each(|notes| state(pane, columns, y, row.side, notes));
            }
            RowContent::World(words) => {
                let style = if row.side == Ordering::Greater { theme::faint() } else { theme::fault() };
                pane.put_within(LEFT, y, pane.width() - LEFT - 1, &format!("{words} "), style);
            }
            RowContent::Pause(_) => {}
        }
        pane.target(0, y, pane.width(), 1, ClickTarget::Step(row.first));
        if row.side == Ordering::Equal {
            pane.row_style(y, Style::new().bg(theme::HERE));
            pane.glyph(0, y, '▶', theme::leader().bg(theme::HERE));
        }
    }
}

fn columns(diagram: &Diagram, pane: &Pane<'_>) -> LaneColumns {
    LaneColumns::of(i32::try_from(diagram.lanes.len()).unwrap_or(i32::MAX), pane.width())
}

/// Draws a heading above each process's vertical line. `title` returns the symbol, name, status and style for a process.
pub fn names(diagram: &Diagram, pane: &mut Pane<'_>, y: i32, title: impl Fn(ProcessId) -> LaneTitle) {
    let columns = columns(diagram, pane);
    let titles: Vec<Option<LaneTitle>> = diagram
        .lanes
        .iter()
        .map(|lane| if let ProcessLane::Process(process) = lane { Some(title(*process)) } else { None })
        .collect();
    let names: Vec<&str> = titles.iter().map(|title| title.as_ref().map_or("", |title| title.name.as_str())).collect();
    let names = distinct(&names, columns.distance - 2);
    for (index, ((lane, title), name)) in diagram.lanes.iter().zip(&titles).zip(&names).enumerate() {
        let x = columns.lane(index);
        let room = (columns.distance - 2).min(pane.width() - x);
        match lane {
            ProcessLane::Process(_) => {
                let Some(LaneTitle { sign, state, style, .. }) = title else { continue };
                if *sign != ' ' {
                    pane.glyph(x - 2, y, *sign, *style);
                }
                let end = pane.put(x, y, name, *style);
                // Leave room for the next process's symbol, which is drawn before its name.
                let next = titles.get(index + 1).and_then(Option::as_ref).is_some_and(|next| next.sign != ' ');
                if width(state) < room - (end - x) - i32::from(next) {
                    pane.put(end + 1, y, state, theme::dim());
                }
            }
            ProcessLane::Others(processes) => {
                pane.put_within(x, y, room, &format!("{} others", processes.len()), theme::dim());
            }
        }
    }
}

/// The heading above a process's vertical line.
pub struct LaneTitle {
    pub sign: char,
    pub name: String,
    pub state: String,
    pub style: Style,
}

fn time(pane: &mut Pane<'_>, y: i32, row: &DiagramRow, last: &mut String) {
    let style = if row.side == Ordering::Greater { theme::faint() } else { theme::dim() };
    if let RowContent::Pause(pause) = row.content {
        return pane.put_left_of(LEFT - 3, y, &format!("+{}", short_time(pause.0)), style);
    }
    let text = row.at.to_string();
    if text != *last {
        pane.put_left_of(LEFT - 3, y, &text, style);
        *last = text;
    }
}

fn lifelines(ctx: &DrawContext<'_>, pane: &mut Pane<'_>, columns: LaneColumns, y: i32, row: &DiagramRow) {
    let is_pause = matches!(row.content, RowContent::Pause(_));
    for (index, lane) in ctx.diagram.lanes.iter().enumerate() {
        let ProcessLane::Process(process) = lane else {
            pane.glyph(columns.lane(index), y, '│', theme::faint());
            continue;
        };
        // A row that represents a time gap shows the state before the gap.
        let step = if is_pause { tribunal::Step(row.first.0.saturating_sub(1)) } else { row.last };
        if !ctx.index.is_up(*process, step) {
            continue;
        }
        let leads = ctx.partition.is_some_and(|partition| ctx.index.leads(*process, partition, step));
        let (glyph, style) = if leads { ('┃', Style::new().fg(theme::LEADER)) } else { ('│', theme::dim()) };
        let style = if row.side == Ordering::Greater { theme::faint() } else { style };
        pane.glyph(columns.lane(index), y, glyph, style);
    }
}

/// Returns the column in which an in-flight message is drawn, next to the receiver's lane. Also returns the direction from the
/// sender to that column.
fn path(columns: LaneColumns, flight: &DiagramArrow) -> (i32, i32) {
    let way = if flight.from < flight.to { 1 } else { -1 };
    (columns.lane(flight.to) - way * (2 + i32::try_from(flight.slot).unwrap_or(0)), way)
}

/// Returns the style of a message in a given row.
fn look(diagram: &Diagram, flight: &DiagramArrow, row: usize) -> Style {
    let side = diagram.rows.get(row).map_or(Ordering::Less, |row| row.side);
    let now = diagram.rows.iter().position(|row| row.side == Ordering::Equal).unwrap_or(0);
    let is_in_flight = flight.sent.is_none_or(|sent| sent <= now) && flight.end.is_none_or(|end| end > now);
    match side {
        Ordering::Greater => theme::faint(),
        _ if is_in_flight => theme::strong(),
        _ if flight.is_lost => theme::fault(),
        _ => Style::new().fg(theme::EPOCHS.first().copied().unwrap_or(theme::TEXT)),
    }
}

fn wait(diagram: &Diagram, pane: &mut Pane<'_>, columns: LaneColumns, flight: &DiagramArrow) {
    let (bend, _) = path(columns, flight);
    let first = flight.sent.map_or(0, |sent| sent + 1);
    for row in first..flight.end.unwrap_or(diagram.rows.len()).min(diagram.rows.len()) {
        pane.glyph(bend, i32::try_from(row).unwrap_or(i32::MAX), WAITING, look(diagram, flight, row));
    }
}

fn travel(diagram: &Diagram, pane: &mut Pane<'_>, columns: LaneColumns, flight: &DiagramArrow) {
    let (bend, way) = path(columns, flight);
    let y = |row: usize| i32::try_from(row).unwrap_or(i32::MAX);
    let (from, to) = (columns.lane(flight.from), columns.lane(flight.to));
    let is_lost_at_once = flight.is_lost && flight.sent.is_some() && flight.sent == flight.end;
    if let Some(sent) = flight.sent {
        let style = look(diagram, flight, sent);
        let line = if is_lost_at_once { '╌' } else { '─' };
        line_between(pane, columns, (from + way, bend), y(sent), line, style);
        let corner = match (is_lost_at_once, way > 0) {
            (true, _) => '✖',
            (false, true) => '╮',
            (false, false) => '╭',
        };
        pane.glyph(bend, y(sent), corner, style);
        pane.glyph(from, y(sent), '●', style);
        label(pane, columns, flight, y(sent), style);
    }
    if let Some(end) = flight.end.filter(|_| !is_lost_at_once) {
        let style = look(diagram, flight, end);
        if flight.is_lost {
            return pane.glyph(bend, y(end), '✖', style);
        }
        line_between(pane, columns, (bend, to), y(end), '─', style);
        pane.glyph(bend, y(end), if way > 0 { '╰' } else { '╯' }, style);
        pane.glyph(to - way, y(end), if way > 0 { '▶' } else { '◀' }, style);
        if flight.sent.is_none() {
            arriving_label(pane, flight, (bend, way), y(end), style);
        }
    }
}

/// Draws the label of a message that was sent before the first visible row. The label is drawn only if it fits before the bend in
/// the message's arrow.
fn arriving_label(pane: &mut Pane<'_>, flight: &DiagramArrow, (bend, way): (i32, i32), y: i32, style: Style) {
    let fitting = flight.words.iter().find(|words| {
        let far = bend - way * (width(words) + 2);
        pane.is_blank(far.min(bend - way), far.max(bend - way) + 1, y)
    });
    match fitting {
        Some(words) if way > 0 => pane.put_left_of(bend - 1, y, words, style),
        Some(words) => {
            pane.put(bend + 2, y, words, style);
        }
        None => {}
    }
}

/// Draws a horizontal line from `from` up to but not including `end`, with a crossing symbol wherever it meets a process's vertical
/// line.
fn line_between(pane: &mut Pane<'_>, columns: LaneColumns, (from, end): (i32, i32), y: i32, line: char, style: Style) {
    let way = if from <= end { 1 } else { -1 };
    let mut x = from;
    while x != end {
        let is_lane = (x - LEFT).rem_euclid(columns.distance) == 0;
        pane.glyph(x, y, if is_lane { '┼' } else { line }, style);
        x += way;
    }
}

/// Draws the label of a message between the sender and the neighboring process.
fn label(pane: &mut Pane<'_>, columns: LaneColumns, flight: &DiagramArrow, y: i32, style: Style) {
    let (bend, way) = path(columns, flight);
    let from = columns.lane(flight.from);
    let next = from + way * columns.distance;
    // The label ends before the bend in the arrow, or before the neighboring process if the arrow continues past that process.
    let end = if way > 0 { bend.min(next) } else { bend.max(next) };
    let room = (end - from).abs() - 2;
    let late = if flight.is_late { "◷" } else { "" };
    let words = fitting(&flight.words, room - width(late));
    let words = format!("{late}{words}");
    if way > 0 {
        pane.put(from + 2, y, &words, style);
    } else {
        pane.put_left_of(from - 1, y, &words, style);
    }
}

/// Returns the first label that fits. If no label fits, the last label is truncated.
fn fitting(words: &[String], room: i32) -> String {
    let fits = words.iter().find(|words| width(words) <= room);
    fits.cloned().unwrap_or_else(|| shortened(words.last().map_or("", String::as_str), room))
}

/// Draws the local events of a process as a labeled symbol on the process's vertical line.
fn state(pane: &mut Pane<'_>, columns: LaneColumns, y: i32, side: Ordering, notes: &[Note]) {
    let Some(mark) = notes.iter().map(|note| note.mark).max() else { return };
    let (sign, style) = match mark {
        Mark::Sent | Mark::Received | Mark::Change => ('◆', theme::text()),
        Mark::Elected => ('★', theme::leader()),
        Mark::Back => ('↺', Style::new().fg(theme::GOOD)),
        Mark::Clock => ('◷', theme::client()),
        Mark::Lost => ('!', theme::fault()),
        mark => (mark.sign(), theme::fault()),
    };
    let style = match side {
        Ordering::Greater => theme::faint(),
        Ordering::Equal => style.add_modifier(Modifier::BOLD),
        Ordering::Less => style,
    };
    let x = columns.lane(notes.first().map_or(0, |note| note.lane));
    pane.glyph(x, y, sign, style);
    // Start the label after any arrow that arrives from the right.
    let from = (x + 2..x + columns.distance).find(|from| pane.is_blank(from - 1, from + 1, y)).unwrap_or(x + 2);
    let end = (from..pane.width()).find(|x| !pane.is_blank(*x, x + 1, y)).unwrap_or(pane.width());
    let right = end - from - i32::from(end < pane.width());
    let left = (0..x - 1).rev().find(|x| !pane.is_blank(*x, x + 1, y)).map_or(0, |last| last + 2);
    let left = if x > LEFT { x - 1 - left } else { 0 };
    let fit = |words: &[String], room: i32| words.iter().find(|words| width(words) <= room).cloned();
    let all = joined(notes);
    if let Some(words) = fit(&all, right) {
        pane.put(from, y, &words, style);
    } else if let Some(words) = fit(&all, left) {
        pane.put_left_of(x - 1, y, &words, style);
    } else if let [first, .., last] = notes
        && let (Some(before), Some(after)) = (fit(&first.words, left), fit(&last.words, right))
    {
        // Put the cause to the left of the process's vertical line and the result to the right.
        pane.put_left_of(x - 1, y, &before, style);
        pane.put(from, y, &after, style);
    } else if let Some(last) = notes.last() {
        // Label only the last event in the row, because it is the result of the earlier events. The label may be drawn over the
        // lines of in-flight messages.
        let edge = pane.width();
        let mut is_free = |x: &i32| pane.is_blank(*x, x + 1, y) || pane.has(*x, y, WAITING);
        // Start one space after the process's vertical line or after a message's arrow.
        let from = (x + 1..x + columns.distance).find(&mut is_free).map_or(x + columns.distance, |free| free + 1);
        let room = i32::try_from((from..edge).take_while(is_free).count()).unwrap_or(0);
        if room >= 4 {
            pane.put(from, y, &format!("{} ", fitting(&last.words, room - 1)), style);
        }
    }
}

/// Joins the labels of all notes. Returns a long form of the combined label, followed by a short form.
fn joined(notes: &[Note]) -> Vec<String> {
    if let [note] = notes {
        return note.words.clone();
    }
    let join =
        |words: fn(&Note) -> Option<&String>| notes.iter().filter_map(words).map(String::as_str).collect::<Vec<_>>().join(", ");
    vec![join(|note| note.words.first()), join(|note| note.words.last())]
}
