//! Draws one outcome above the other, each below a heading with the values that differ and its harm.
//! Outcomes that are too large for half of the stage are tables.

use super::canvas::{Pane, width};
use super::cluster::painter::draw_table;
use super::{ViewKind, diagram};

use crate::flow::FlowOptions;
use crate::flow::plan::common_plan;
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
        |(name, (result, _)): (&str, (&str, _))| width(name) + width(result) + 4 > columns;
    let mut names = fork.names.each_ref().map(String::as_str);
    if names.into_iter().zip(results).any(is_long) {
        // The first caption states the change.
        names = ["original", "changed"];
    }
    let top = 1 + i32::from(names.into_iter().zip(results).any(is_long));

    let plan =
        fork.plan.get_or_init(|| common_plan(runs.map(|run| (run.flow(), run.recording.events()))));
    let options = model.flow_options((columns, height - top));
    let options =
        FlowOptions { selected: options.selected.or(model.paired_partition()), ..options };
    let grid = Grid { columns, rows: options.rows, reserved: 0, record_rows: 1 };
    let progress = model.animation_progress();
    for (((run, name), (result, style)), y) in
        runs.into_iter().zip(names).zip(results).zip([0, height])
    {
        let mut half = pane.part(0, y, columns, height);
        half.put_within(1, 0, columns - 2, name, theme::leader());
        let x = (columns - 1 - width(result)).max(1);
        half.put_within(x, top - 1, columns - 1 - x, result, style);
        if !plan.fits((columns, grid.rows)) || original.fitting_picture() != ViewKind::Flow {
            draw_table(&run.cluster_table(), &mut half.part(0, top, columns, grid.rows));
            continue;
        }
        let diagram = run.snapshot_at_cursor().staged(&options, model.selection, plan);
        let cells = stage::to_cells(stage::lay_out(&diagram, grid), grid.rows, progress.is_some());
        diagram::draw(&cells.frame, progress, &mut half.part(0, top, columns, grid.rows));
    }
}
