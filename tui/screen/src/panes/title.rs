//! Draws the title bar, which shows the view tabs and the command that reproduces the frame. On a narrow screen, the command moves
//! to the timeline's heading. A long command is shown in its own rows.

use tribunal_console::text::wrapped;

use super::canvas::{Pane, shortened, width};
use crate::screen::{Model, ViewKind, theme};

/// The minimum screen height at which a long command gets separate rows.
const HEIGHT_FOR_COMMAND_ROWS: u16 = 28;
/// The maximum height of the title bar, in rows.
const ROWS_MAX: usize = 4;
/// The number of columns that the timeline's heading needs in addition to the command. These columns hold a counter such as
/// `key event 2398/5739` and the horizontal lines around it.
const HEADING_WIDTH: i32 = 27;

/// The screen location of the command that reproduces the frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CommandRow {
    BesideTabs,
    Timeline,
    SeparateRows,
}

/// Returns the lesson's title, which the Flow view shows instead of the command.
fn title(model: &Model) -> Option<&str> {
    (model.shows == ViewKind::Flow).then(|| model.flow().title()).filter(|title| !title.is_empty())
}

fn command_row(model: &Model, columns: i32) -> CommandRow {
    let command = width(&model.command());
    if command <= columns - tabs_width(model, columns) - 3 && title(model).is_none() {
        CommandRow::BesideTabs
    } else if command <= columns - HEADING_WIDTH {
        CommandRow::Timeline
    } else {
        CommandRow::SeparateRows
    }
}

/// Returns the command if it belongs in the timeline's heading. On a short screen the command may be truncated, but pressing `y`
/// always copies the whole command.
#[must_use]
pub fn for_timeline(model: &Model, columns: i32, has_separate_rows: bool) -> Option<String> {
    let belongs_in_timeline = command_row(model, columns) != CommandRow::BesideTabs && !has_separate_rows;
    belongs_in_timeline.then(|| shortened(&model.command(), columns - HEADING_WIDTH))
}

/// Returns the number of rows that the title bar needs on a screen of the given size.
#[must_use]
pub fn rows(model: &Model, columns: u16, height: u16) -> u16 {
    let columns = i32::from(columns);
    if height < HEIGHT_FOR_COMMAND_ROWS || command_row(model, columns) != CommandRow::SeparateRows {
        return 1;
    }
    u16::try_from((1 + wrapped(&model.command(), columns - 2).len()).min(ROWS_MAX)).unwrap_or(1)
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    for y in 0..pane.height() {
        pane.row_style(y, theme::text().bg(theme::BAR));
    }
    let mut x = pane.width() - 1 - tabs_width(model, pane.width());
    let strong = theme::strong().bg(theme::BAR);
    if command_row(model, pane.width()) == CommandRow::BesideTabs {
        pane.put_within(1, 0, x - 2, &model.command(), strong);
    } else {
        pane.put_within(1, 0, x - 2, title(model).unwrap_or(model.recording.scenario_name()), strong);
        let rows = pane.height() - 1;
        pane.put_wrapped(1, 1, rows, &model.command(), theme::text().bg(theme::BAR));
    }
    for (label, is_shown) in tabs(model, pane.width()) {
        let style = if is_shown { theme::leader() } else { theme::dim() };
        x = pane.put(x, 0, &label, style.bg(theme::BAR));
    }
}

/// Returns the view whose tab is at the given column of the first row.
#[must_use]
pub fn view_at(model: &Model, columns: i32, column: i32) -> Option<ViewKind> {
    let mut end = columns - 1 - tabs_width(model, columns);
    if column < end {
        return None;
    }
    let mut tabs = ViewKind::ALL.into_iter().zip(tabs(model, columns));
    tabs.find(|(_, (label, _))| {
        end += width(label);
        column < end
    })
    .map(|(view, _)| view)
}

fn tabs_width(model: &Model, columns: i32) -> i32 {
    tabs(model, columns).iter().map(|(label, _)| width(label)).sum()
}

/// Returns the tab labels, each with a number key and a view name. On a narrow screen, one tab named "more" replaces the last
/// inactive tabs, whose labels are then empty.
fn tabs(model: &Model, columns: i32) -> Vec<(String, bool)> {
    let tabs = |labeled_count: usize| -> Vec<(String, bool)> {
        let first_hidden = ViewKind::ALL.into_iter().skip(labeled_count).find(|view_kind| *view_kind != model.shows);
        let tab = |(index, view_kind): (usize, ViewKind)| match view_kind.name() {
            name if view_kind == model.shows => (format!("[{name}]"), true),
            name if index < labeled_count => (format!(" {name} "), false),
            _ if Some(view_kind) == first_hidden => (" v more ".to_owned(), false),
            _ => (String::new(), false),
        };
        ViewKind::ALL.into_iter().enumerate().map(tab).collect()
    };
    // Leave some columns for the name of the run.
    let available = columns - 3 - width(title(model).unwrap_or(model.recording.scenario_name())).clamp(9, 40);
    let fits = |tabs: &Vec<(String, bool)>| tabs.iter().map(|(label, _)| width(label)).sum::<i32>() <= available;
    (1..=ViewKind::ALL.len()).rev().map(tabs).find(fits).unwrap_or_else(|| tabs(0))
}
