//! Paints the cluster table in a terminal.

use ratatui_core::style::{Modifier, Style};
use tribunal_core::ids::ProcessId;

use super::ViewKind;
use super::canvas::Pane;
use super::diagram::{bar, style};
use super::targets::ClickTarget;
use super::view::{ScreenView, ViewText};
use crate::flow::Tone;
use crate::flow::diagram::ObjectId;
use crate::flow::table::{SYMBOLS, Table, TablePiece, TableTarget};
use crate::screen::command::Command;
use crate::screen::update::try_change;
use crate::screen::{Model, ScreenMessage, theme};

/// The number of free rows below the table from which the applications' output is shown.
const OUTPUT_ROWS_MIN: i32 = 4;

pub(super) struct TableView;

impl ScreenView for TableView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Table",
            option: "cluster",
            about: "Every partition of the cluster, with its replicas, offsets and consumer",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn zoom(&self, model: &mut Model) {
        model.table.next_order();
    }

    fn next_pane(&self, model: &mut Model, _: isize) {
        model.show_base(ViewKind::Flow);
    }

    fn select(&self, model: &mut Model, delta: isize) {
        let next = model.cluster_table().neighbor(delta > 0);
        model.select(next);
    }

    fn scroll(&self, model: &mut Model, delta: i64) {
        let next = model.cluster_table().distant_row(delta > 0);
        model.select(next);
    }

    fn open(&self, model: &mut Model) {
        if !model.open_selection() {
            match model.selection.object {
                Some(_) => try_change(model),
                None => self.select(model, 1),
            }
        }
    }
}

/// Returns the number of rows that the view can fill, which is any number.
#[must_use]
pub fn preferred_rows(_model: &Model) -> i32 {
    i32::from(u16::MAX)
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    painter::draw_table(&model.cluster_table(), pane);
}

pub(crate) mod painter {
    use super::*;

    pub fn draw_table(table: &Table<'_>, pane: &mut Pane<'_>) {
        let layout = table.lay_out((pane.width(), pane.height()));
        for piece in &layout.pieces {
            draw_piece(piece, pane);
        }
        let (top, output) = (layout.rows + 1, table.run.flow.output_until(table.run.step));
        let (width, free) = (pane.width(), pane.height() - top);
        if free >= OUTPUT_ROWS_MIN && !output.is_empty() {
            crate::panes::stage::output(table.run, output, &mut pane.part(0, top, width, free));
        }
        for (target, area) in layout.targets {
            let command = match target {
                TableTarget::Object(object) => Command::Select(object),
                TableTarget::Order(order) => Command::Sort(order),
            };
            let target = ClickTarget::Key(ScreenMessage::Command(command));
            pane.target(area.x, area.y, area.width, area.height, target);
        }
    }
}

fn draw_piece(piece: &TablePiece, pane: &mut Pane<'_>) {
    const LEVELS: [char; 8] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇'];
    match piece {
        TablePiece::Text { at, text, tone } => _ = pane.put(at.0, at.1, text, style(*tone)),
        TablePiece::Number { end, text, tone } => {
            pane.put_left_of(end.0, end.1, text, style(*tone));
        }
        TablePiece::Mark { at, glyph, tone: Tone::Dim } => {
            pane.glyph(at.0, at.1, *glyph, theme::faint());
        }
        TablePiece::Mark { at, glyph, tone } => pane.glyph(at.0, at.1, *glyph, style(*tone)),
        TablePiece::Bar { area, fill } => {
            let (glyph, style) = bar(*fill);
            (area.x..area.right()).for_each(|x| pane.glyph(x, area.y, glyph, style));
        }
        TablePiece::Writes { at, levels, is_stalled } => {
            let last = levels.iter().rposition(|level| *level > 0).filter(|_| *is_stalled);
            let written = Style::new().fg(theme::EPOCHS[0]);
            for (x, (index, level)) in (at.0..).zip(levels.iter().enumerate()) {
                match LEVELS.get(usize::from(*level)) {
                    _ if last.is_some_and(|last| index > last) => {
                        pane.glyph(x, at.1, '_', theme::fault());
                    }
                    glyph => pane.glyph(x, at.1, *glyph.unwrap_or(&'█'), written),
                }
            }
        }
        TablePiece::Gauge { area, elapsed } => {
            let end = area.x + (elapsed * area.width + 500) / 1_000;
            pane.fill((area.x, end), area.y, "█", theme::fault());
            pane.fill((end, area.right()), area.y, "░", theme::dim());
        }
        TablePiece::Selection { area } => {
            // A broker has no room for a marker, so it must stand out without colors too.
            let is_heading = area.y == 0;
            let modifier = if is_heading { Modifier::REVERSED } else { Modifier::empty() };
            let selected = Style::new().bg(theme::HIGHLIGHT).add_modifier(modifier);
            pane.part(area.x, area.y, area.width, 1).row_style(0, selected);
        }
    }
}

#[must_use]
pub fn selected_server(model: &Model) -> Option<ProcessId> {
    if let ObjectId::Process(process) = model.selection.object? { Some(process) } else { None }
}
