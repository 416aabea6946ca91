//! Draws one outcome above the other, each below a heading with the values that differ and its harm.

use super::canvas::{Pane, width};
use super::diagram;

use crate::flow::FlowOptions;
use crate::flow::plan::common_plans;
use crate::flow::stage::{self, Grid};
use crate::screen::{Model, theme};

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let (Some(fork), Some(original)) = (&model.fork, model.other.as_deref()) else { return };
    let (columns, height, runs) = (pane.width(), pane.height() / 2, [original, model]);
    let Some(results) = model.paired_results() else { return };
    let results = results.each_ref().map(|result| {
        (result.texts.last().map_or("", String::as_str), diagram::style(result.tone))
    });
    let is_long =
        |(name, (result, _)): (&String, (&str, _))| width(name) + width(result) + 5 > columns;
    let top = 1 + i32::from(fork.names.iter().zip(results).any(is_long));

    let plans = fork
        .plans
        .get_or_init(|| common_plans(runs.map(|run| (run.flow(), run.recording.events()))));
    let options = model.flow_options((columns, height - top));
    let options =
        FlowOptions { selected: options.selected.or(model.paired_partition()), ..options };
    let grid = Grid { columns, rows: options.rows, reserved: 0, record_rows: 1 };
    let progress = model.animation_progress();
    for ((((run, plan), name), (result, style)), y) in
        runs.into_iter().zip(plans).zip(&fork.names).zip(results).zip([0, height])
    {
        let mut half = pane.part(0, y, columns, height);
        half.put_within(1, 0, columns - 2, name, theme::leader());
        let x = (columns - 1 - width(result)).max(1);
        half.put_within(x, top - 1, columns - 1 - x, result, style);
        let diagram = run.snapshot_at_cursor().staged(&options, model.selection, plan);
        let cells = stage::to_cells(stage::lay_out(&diagram, grid), grid.rows, progress.is_some());
        diagram::draw(&cells.frame, progress, &mut half.part(0, top, columns, grid.rows));
    }
}
