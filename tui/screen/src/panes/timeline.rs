//! Draws the timeline. The past is a solid line and the future is dashed, with markers for faults
//! and important events.

use super::targets::ClickTarget;
use crate::flow::AXIS_END;
use std::collections::BTreeSet;

use tribunal_core::time::Instant;
use tribunal_core::trial::point_of_no_return::PointOfNoReturn;

use super::canvas::{Pane, width};
use super::title;
use crate::screen::layout::Areas;
use crate::screen::recording::MarkKind;
use crate::screen::update::speed_label;
use crate::screen::{Model, theme};

/// The bar glyphs for the fraction of reruns that fail, in eighths.
const LEVELS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/// The minimum height at which the explanation pane is still useful.
const EXPLANATION_ROWS_MIN: u16 = 4;

/// The margin on each side of the bar, in columns.
const MARGIN: i32 = 2;

/// Draws the timeline. `has_command` is true if the title bar already has dedicated rows for the
/// command that reproduces the frame.
pub fn draw(model: &Model, has_command: bool, pane: &mut Pane<'_>) {
    let playing = if model.is_playing { "playing" } else { "paused" };
    let (number, total) = model.step_number();
    let position = format!("{number} of {total}");
    if pane.height() == 1 {
        let status = if model.is_playing {
            format!("{} {position}", speed_label(model.speed))
        } else {
            position
        };
        slider(model, (number, total), pane);
        pane.put_left_of(pane.width() - 1, 0, &format!(" {status}"), theme::dim());
        return;
    }
    let counts = format!("{position} · {playing} {}", speed_label(model.speed));
    let command = title::for_timeline(model, pane.width(), has_command);
    match (model.recording.violation_by(model.cursor()), command) {
        (Some(finding), command) => {
            let label = format!("✗ {} violated", finding.name);
            pane.heading_styled(0, &label, &command.unwrap_or(counts), theme::fault());
        }
        (None, Some(command)) => {
            let fits = width(&command) + width(&counts) + 8 <= pane.width();
            pane.heading(0, &command, if fits { &counts } else { &position });
        }
        (None, None) => pane.heading(0, "Timeline", &counts),
    }
    let cells = pane.width() - 2 * MARGIN;
    if cells < 1 {
        return;
    }
    let end = end(model);
    let current = column(model.now(), end, cells);
    match &model.other {
        // Both runs share one time axis, with the original run on top. Labels are omitted, because
        // the second run's bar takes their row.
        Some(other) => {
            bar(other, end, pane, 1);
            bar(model, end, pane, 2);
            pane.put(0, 1, "·", theme::dim());
            pane.put(0, 2, "▸", theme::leader());
        }
        None => {
            bar(model, end, pane, 1);
            labels(model, pane, current, cells);
            if let Some(analysis) = &model.doom {
                draw_failure_rates(analysis, model, pane, 3);
            }
        }
    }
}

/// Draws the slider: the time, and a dot for each step on the axis of the lanes.
fn slider(model: &Model, (number, total): (usize, usize), pane: &mut Pane<'_>) {
    let x = crate::flow::stage::axis_columns(pane.width().max(66));
    let flow = model.flow();
    // Each dot has the index of its step, its column and its target.
    let mut dots = Vec::new();
    if let Some(pairs) = model.paired_steps() {
        let position = |index| index as u64 * AXIS_END / total.saturating_sub(1).max(1) as u64;
        dots.extend((0..pairs.len()).map(|it| (it, x(position(it)), ClickTarget::Row(it))));
    } else {
        // A long run has many steps for each column.
        let stride = (total / usize::try_from(pane.width()).unwrap_or(1).max(1)).max(1);
        let mut index = 0;
        for it in flow.steps() {
            if it.matters || model.unfolds_all {
                if index % stride == 0 || index + 1 == number || index + 1 == total {
                    let column = x(flow.axis_position(it.step, it.at));
                    dots.push((index, column, ClickTarget::Step(it.step)));
                }
                index += 1;
            }
        }
    }
    let current = dots.iter().find(|dot| dot.0 + 1 == number).map_or(x(0), |dot| dot.1);
    // The introduction and the ending can show the moment of the problem.
    let shown = model.snapshot();
    let is_elsewhere = shown.step != model.cursor() && !model.is_paired();
    let time = if is_elsewhere { shown.view.at() } else { model.now() };
    pane.put(1, 0, &time.to_string(), theme::strong());
    pane.fill((x(0), x(AXIS_END)), 0, "─", theme::faint());
    pane.fill((x(0), current), 0, "━", theme::dim());
    // Each column belongs to its nearest dot, so that the mouse can drag time.
    let mut start = x(0);
    for (position, (index, column, target)) in dots.iter().enumerate() {
        let end = dots.get(position + 1).map_or(*column, |next| column.midpoint(next.1)) + 1;
        if end > start {
            let (glyph, style) =
                if *index < number { ('●', theme::dim()) } else { ('○', theme::faint()) };
            pane.glyph(*column, 0, glyph, style);
            pane.target(start, 0, end - start, 1, target.clone());
            start = end;
        }
    }
    pane.glyph(current, 0, '◉', theme::leader());
}

/// Takes one row from the explanation pane for the failure probability chart.
pub fn reserve_rows(model: &Model, areas: &mut Areas) {
    if model.doom.is_some() && model.other.is_none() && areas.story.height > EXPLANATION_ROWS_MIN {
        areas.story.height -= 1;
        areas.timeline.y -= 1;
        areas.timeline.height += 1;
    }
}

/// Draws the fraction of reruns that still fail when the random choices are changed from each point
/// in time onward.
fn draw_failure_rates(analysis: &PointOfNoReturn, model: &Model, pane: &mut Pane<'_>, y: i32) {
    let cells = pane.width() - 2 * MARGIN;
    let end = end(model);
    for pair in analysis.moments.windows(2) {
        let [from, to] = pair else { continue };
        let level = usize::try_from(from.failing * 8 / analysis.futures.max(1)).unwrap_or(0);
        let glyph = LEVELS.get(level).copied().unwrap_or('█');
        for x in column(from.at, end, cells)..column(to.at, end, cells) {
            pane.glyph(
                MARGIN + x,
                y,
                glyph,
                if level == 8 { theme::fault() } else { theme::client() },
            );
        }
    }
    let last = analysis.moments.last().map_or(0, |last| column(last.at, end, cells));
    pane.glyph(MARGIN + last, y, '█', theme::fault());
    let label = format!("failure rate in {} reruns", analysis.futures);
    if MARGIN + last + 2 + width(&label) < pane.width() {
        pane.put(MARGIN + last + 2, y, &label, theme::dim());
    }
}

/// Returns the time at the right end of the timeline, which is the end of the longer run.
fn end(model: &Model) -> Instant {
    let other = model.other.as_ref().map_or(Instant::ZERO, |other| other.recording.end());
    model.recording.end().max(other)
}

/// Draws the bar of one run with its markers.
fn bar(model: &Model, end: Instant, pane: &mut Pane<'_>, y: i32) {
    let cells = pane.width() - 2 * MARGIN;
    let current = column(model.now(), end, cells);
    for x in 0..=column(model.recording.end(), end, cells) {
        let (glyph, style) =
            if x < current { ('━', theme::dim()) } else { ('╌', theme::faint()) };
        pane.glyph(MARGIN + x, y, glyph, style);
    }
    // The markers are sorted by time. If several markers share a column, the most important marker
    // is shown. A long run has tens of thousands of markers, so process them one column at a time.
    let mut markers = model.recording.marks.as_slice();
    while let Some(first) = markers.first() {
        let x = column(first.at, end, cells);
        let (current, later) =
            markers.split_at(markers.partition_point(|marker| column(marker.at, end, cells) <= x));
        markers = later;
        let (Some(marker_kind), Some(last)) =
            (current.iter().map(|marker| marker.sign).max(), current.last())
        else {
            break;
        };
        let (glyph, _, style) = marker_appearance(marker_kind);
        let style = if last.at > model.now() { theme::dim() } else { style };
        pane.glyph(MARGIN + x, y, glyph, style);
    }
    pane.glyph(MARGIN + current, y, '█', theme::strong());
}

fn labels(model: &Model, pane: &mut Pane<'_>, current: i32, cells: i32) {
    let (now, end) = (format!("▲ {}", model.now()), model.recording.end().to_string());
    pane.put(MARGIN, 2, "0s", theme::dim());
    let is_end = model.now() >= model.recording.end();
    if !is_end {
        pane.put_left_of(MARGIN + cells, 2, &end, theme::dim());
    }
    let last = if is_end { cells - width(&now) } else { cells - width(&end) - width(&now) - 2 };
    let x = if current > last {
        (MARGIN + current - width(&now) + 1).min(MARGIN + last)
    } else {
        MARGIN + current
    };
    let text = if current > last { format!("{} ▲", model.now()) } else { now };
    let x = x.max(MARGIN + if current < 4 { 0 } else { 3 });
    pane.put(x, 2, &text, theme::strong());
    let (mut left, right) = (x + width(&text) + 3, MARGIN + cells - width(&end) - 1);
    let before = x - 1;
    // Put the legend on the side of the cursor that has more room.
    let mut limit = right;
    if before - (MARGIN + 4) > right - left {
        (left, limit) = (MARGIN + 4, before);
    }
    let mut marker_kinds = BTreeSet::new();
    marker_kinds.extend(model.recording.marks.iter().map(|marker| marker.sign));
    for marker_kind in marker_kinds.into_iter().rev() {
        let (glyph, label, style) = marker_appearance(marker_kind);
        let entry = width(label) + 4;
        if left + entry > limit {
            break;
        }
        pane.glyph(left, 2, glyph, style);
        pane.put(left + 2, 2, label, theme::dim());
        left += entry;
    }
}

/// Returns the column for a time on a bar that is `cells` columns wide.
fn column(at: Instant, end: Instant, cells: i32) -> i32 {
    let (last, end) = (u64::try_from(cells - 1).unwrap_or(0), end.0.max(1));
    let cell = u128::from(at.0) * u128::from(last) / u128::from(end);
    i32::try_from(cell).unwrap_or(i32::MAX).min(cells - 1)
}

/// Returns the time that corresponds to a column of the pane.
#[must_use]
pub fn time_at(model: &Model, pane_width: i32, column: i32) -> Instant {
    let cells = (pane_width - 2 * MARGIN).max(2);
    let cell = u128::try_from((column - MARGIN).clamp(0, cells - 1)).unwrap_or(0);
    let time = u128::from(end(model).0) * cell / u128::try_from(cells - 1).unwrap_or(1);
    Instant(u64::try_from(time).unwrap_or(u64::MAX))
}

fn marker_appearance(marker_kind: MarkKind) -> (char, &'static str, ratatui_core::style::Style) {
    match marker_kind {
        MarkKind::Violation => ('✗', "violated", theme::fault()),
        MarkKind::Crash => ('✖', "crash", theme::fault()),
        MarkKind::Elected => ('★', "elected", theme::leader()),
        MarkKind::Fault => ('≠', "fault", theme::fault()),
        MarkKind::Truncation => ('⇤', "truncated", theme::fault()),
        MarkKind::Clock => ('◷', "clock", theme::client()),
        MarkKind::Deletion => ('▽', "deleted", theme::text()),
        MarkKind::Rebalance => ('◆', "rebalance", theme::client()),
        MarkKind::Recovery => ('↺', "recovery", theme::text().fg(theme::GOOD)),
    }
}

crate::former_names::aliases!(panes::timeline);
