//! Draws two outcomes side by side, each between the values that differ and its result.

use super::canvas::{Pane, wrapped};
use super::diagram;

use crate::flow::plan::common_plans;
use crate::flow::stage::{self, Grid};
use crate::screen::{Model, theme};

/// The maximum number of rows for a heading, and for a result.
const TEXT_ROWS_MAX: i32 = 3;

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let (Some(fork), Some(original)) = (&model.fork, model.other.as_deref()) else { return };
    let (width, height, runs) = ((pane.width() - 1) / 2, pane.height(), [original, model]);
    let results = fork.results.get_or_init(|| original.recording.outcomes(&model.recording));
    let rows = |texts: [&str; 2]| {
        let lines = texts.map(|text| wrapped(text, width - 2).len()).into_iter().max();
        i32::try_from(lines.unwrap_or(0)).unwrap_or(0).min(TEXT_ROWS_MAX.min(height / 5))
    };
    let (top, bottom) = (
        rows(fork.names.each_ref().map(String::as_str)),
        rows(results.each_ref().map(crate::flow::diagram::Label::text)),
    );

    let plans = fork
        .plans
        .get_or_init(|| common_plans(runs.map(|run| (run.flow(), run.recording.events()))));
    let options = model.flow_options((width, height - top - bottom));
    let grid = Grid { columns: width, rows: options.rows, reserved: 0, record_rows: 1 };
    let progress = model.animation_progress();
    for ((((run, plan), name), result), x) in
        runs.into_iter().zip(plans).zip(&fork.names).zip(results).zip([0, width + 1])
    {
        let mut half = pane.part(x, 0, width, height);
        half.put_wrapped(1, 0, top, name, theme::leader());
        let diagram = run.snapshot_at_cursor().staged(&options, model.selection, plan);
        let cells = stage::to_cells(stage::lay_out(&diagram, grid), grid.rows, progress.is_some());
        diagram::draw(&cells.frame, progress, &mut half.part(0, top, width, grid.rows));
        half.put_wrapped(1, height - bottom, bottom, result.text(), diagram::style(result.tone));
    }
    (0..height).for_each(|y| pane.glyph(width, y, '│', theme::faint()));
}
