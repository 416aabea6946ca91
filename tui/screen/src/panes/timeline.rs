//! Draws the time axis: the time, and a dot for each step. A past fault, election or loss has a
//! symbol instead of its dot.

use tribunal_core::time::Instant;
use tribunal_core::trial::point_of_no_return::PointOfNoReturn;

use super::canvas::{Pane, width};
use super::targets::ClickTarget;
use crate::flow::stage::axis_columns;
use crate::flow::{AXIS_END, StepKind};
use crate::screen::layout::Areas;
use crate::screen::update::speed_label;
use crate::screen::{Model, theme};

/// The bar glyphs for the fraction of reruns that fail, in eighths.
const LEVELS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// Returns the column of each position on the axis. The lanes of the stage use the same columns.
fn columns(pane_width: i32) -> impl Fn(u64) -> i32 {
    axis_columns(pane_width.max(66))
}

pub fn draw(model: &Model, _has_command: bool, pane: &mut Pane<'_>) {
    let (number, total) = model.step_number();
    let last = pane.height() - 1;
    if let Some(analysis) = model.doom.as_ref().filter(|_| last > 0) {
        draw_failure_rates(analysis, model, pane);
    }
    let pane = &mut pane.part(0, last, pane.width(), 1);
    slider(model, (number, total), pane);
    let speed =
        if model.is_playing { format!(" {}", speed_label(model.speed)) } else { String::new() };
    pane.put_left_of(pane.width() - 1, 0, &format!("{speed} {number} of {total}"), theme::dim());
}

struct Dot {
    index: usize,
    column: i32,
    kind: Option<StepKind>,
    target: ClickTarget,
}

fn dots(model: &Model, (number, total): (usize, usize), pane_width: i32) -> Vec<Dot> {
    let (x, flow) = (columns(pane_width), model.flow());
    if let Some(pairs) = model.paired_steps() {
        let position = |index| index as u64 * AXIS_END / total.saturating_sub(1).max(1) as u64;
        let dot = |index| Dot {
            index,
            column: x(position(index)),
            kind: None,
            target: ClickTarget::Row(index),
        };
        return (0..pairs.len()).map(dot).collect();
    }
    // A long run has many steps for each column.
    let stride = (total / usize::try_from(pane_width).unwrap_or(1).max(1)).max(1);
    let (mut dots, mut index) = (Vec::new(), 0);
    for step in flow.steps() {
        if step.matters || model.unfolds_all {
            if index % stride == 0 || index + 1 == number || index + 1 == total {
                let column = x(flow.axis_position(step.step, step.at));
                dots.push(Dot {
                    index,
                    column,
                    kind: Some(step.kind),
                    target: ClickTarget::Step(step.step),
                });
            }
            index += 1;
        }
    }
    dots
}

fn slider(model: &Model, (number, total): (usize, usize), pane: &mut Pane<'_>) {
    let x = columns(pane.width());
    let dots = dots(model, (number, total), pane.width());
    let current = match model.is_paired() {
        true => dots.get(number.saturating_sub(1)).map_or(x(0), |dot| dot.column),
        false => x(model.flow().axis_position(model.cursor(), model.now())),
    };
    // The introduction and the ending of the stage can show the moment of the problem.
    let time = if model.is_paired() { model.now() } else { model.snapshot().view.at() };
    pane.put(1, 0, &time.to_string(), theme::strong());
    pane.fill((x(0), x(AXIS_END)), 0, "─", theme::faint());
    pane.fill((x(0), current), 0, "━", theme::dim());
    // Each column belongs to its nearest dot, so that the mouse can drag time.
    let mut start = x(0);
    for (position, dot) in dots.iter().enumerate() {
        let end =
            dots.get(position + 1).map_or(dot.column, |next| dot.column.midpoint(next.column)) + 1;
        if end > start {
            let (glyph, style) = match dot.kind {
                _ if dot.index >= number => ('○', theme::faint()),
                Some(StepKind::Down | StepKind::Fault) => ('✖', theme::fault()),
                Some(StepKind::Election) => ('★', theme::leader()),
                Some(StepKind::Loss | StepKind::Violation) => ('✗', theme::fault()),
                _ => ('●', theme::dim()),
            };
            pane.glyph(dot.column, 0, glyph, style);
            pane.target(start, 0, end - start, 1, dot.target.clone());
            start = end;
        }
    }
    pane.glyph(current, 0, '◉', theme::leader());
}

/// Takes one row from the picture for the chart of the failure rate.
pub fn reserve_rows(model: &Model, areas: &mut Areas) {
    if model.doom.is_some() && model.other.is_none() {
        areas.logs.height -= 1;
        areas.timeline.y -= 1;
        areas.timeline.height += 1;
    }
}

/// Draws the fraction of reruns that still fail when the random choices are changed from each point
/// in time onward.
fn draw_failure_rates(analysis: &PointOfNoReturn, model: &Model, pane: &mut Pane<'_>) {
    let x = columns(pane.width());
    let column = |at: Instant| x(model.flow().time_position(model.recording.events(), at));
    for pair in analysis.moments.windows(2) {
        let [from, to] = pair else { continue };
        let level = usize::try_from(from.failing * 8 / analysis.futures.max(1)).unwrap_or(0);
        let glyph = LEVELS.get(level).copied().unwrap_or('█');
        let style = if level == 8 { theme::fault() } else { theme::client() };
        (column(from.at)..column(to.at)).for_each(|x| pane.glyph(x, 0, glyph, style));
    }
    let last = analysis.moments.last().map_or(x(0), |last| column(last.at));
    pane.glyph(last, 0, '█', theme::fault());
    pane.put(1, 0, "failing", theme::dim());
    let label = format!("of {} reruns", analysis.futures);
    if last + 2 + width(&label) < pane.width() {
        pane.put(last + 2, 0, &label, theme::dim());
    }
}

/// Returns the time of the step that is nearest to a column of the pane.
#[must_use]
pub fn time_at(model: &Model, pane_width: i32, column: i32) -> Instant {
    let (x, flow) = (columns(pane_width), model.flow());
    let steps = model.shown_steps().map(|(step, _)| step);
    let nearest =
        steps.min_by_key(|step| x(flow.axis_position(step.step, step.at)).abs_diff(column));
    nearest.map_or(Instant::ZERO, |step| step.at)
}
