//! The panes of the terminal UI. Each pane is a pure function that draws the model into part of a
//! buffer.
//!
//! `CONTRIBUTING.md` describes how to add a view.
//!
//! Invariant: a pane draws only through [`canvas::Pane`], so it never writes outside its area and
//! never panics.

pub mod canvas;
mod changes;
pub mod cluster;
pub mod comparison;
mod diagram;
pub mod events;
pub mod explanation;
pub mod flow;
pub mod groups;
pub mod guide;
pub mod help;
mod inspector;
pub mod logs;
pub mod messages;
mod outcomes;
pub(crate) mod record;
pub mod record_history;
pub mod side;
#[doc(hidden)]
pub mod stage;
pub mod symbols;
pub mod targets;
pub mod text;
pub mod timeline;
pub mod title;
mod view;
#[doc(hidden)]
pub mod why;

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;

use crate::screen::layout::{self, Areas, BodyRows};
use crate::screen::model::ScreenOverlay;
use crate::screen::{Model, theme};
use canvas::Pane;
use targets::Targets;
use view::ScreenView;

/// The width of the lists of processes and checks, and the screen width from which they fit.
const SIDE_COLUMNS: u16 = 56;
const WIDTH_FOR_SIDE: u16 = 160;

macro_rules! views {
    ($($(#[$default:ident])? $kind:ident: $view:expr,)*) => {
        /// A view of the terminal UI.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub enum ViewKind { $($(#[$default])? $kind),* }

        impl ViewKind {
            /// All views, in the order in which `--view` lists them.
            pub const ALL: [Self; [$(stringify!($kind)),*].len()] = [$(Self::$kind),*];

            pub(crate) fn view(self) -> &'static dyn ScreenView {
                match self { $(Self::$kind => &$view,)* }
            }
        }
    };
}

views! {
    #[default] Flow: flow::StageView,
    Cluster: cluster::TableView,
    Logs: logs::LogsView,
    Messages: messages::MessagesView,
    Groups: groups::GroupsView,
    Story: text::StepsView,
    Futures: flow::OutcomesView,
    Record: record::RecordDetails,
}

/// Returns the areas of the panes, or `None` if the screen is too small.
#[must_use]
pub fn areas(model: &Model, area: Rect) -> Option<Areas> {
    let all_rows = |rows: u16| BodyRows { rows, minimum: 0 };
    let mut areas = layout::areas(area, title::rows(model, area.width, area.height), all_rows)?;
    timeline::reserve_rows(model, &mut areas);
    flow::reserve_rows(model, &mut areas, area.height);
    if model.shows_causes {
        why::reserve_rows(model, &mut areas);
    } else if model.followed.is_some() {
        areas.take_rows(area.height / 4, guide::ROWS_ABOVE);
    } else if lists_events(model) && areas.events.is_empty() {
        areas.take_rows(area.height / 3, guide::ROWS_ABOVE);
    }
    if lists_events(model) && area.width >= WIDTH_FOR_SIDE && model.picture() != ViewKind::Messages
    {
        areas.logs.width -= SIDE_COLUMNS;
        areas.side = Rect { x: areas.logs.right(), width: SIDE_COLUMNS, ..areas.logs };
    }
    Some(areas)
}

/// Returns whether the user has asked for the events, processes and checks. The stage has a
/// separate inspector.
fn lists_events(model: &Model) -> bool {
    model.with_internals && model.picture() != ViewKind::Flow
}

/// Draws a frame. If `targets` is given, the panes add their click targets to it.
pub fn draw(model: &Model, area: Rect, buffer: &mut Buffer, targets: Option<&Targets>) {
    let Some(areas) = areas(model, area) else {
        return notice(area, buffer);
    };
    let mut pane = |area: Rect, draw: &dyn Fn(&mut Pane<'_>)| {
        draw(&mut Pane::new(buffer, area).with_targets(targets));
    };
    pane(areas.title, &|pane| title::draw(model, pane));
    let table = (model.picture() == ViewKind::Cluster).then(|| model.cluster_table());
    pane(areas.story, &|pane| {
        let caption = flow::frame_caption(model, table.as_ref(), (pane.width(), pane.height()));
        flow::draw_caption(model, &caption, pane);
    });
    if !areas.logs.is_empty() {
        pane(areas.logs, &|pane| match &table {
            Some(table) => cluster::painter::draw_table(table, pane),
            None => model.picture().view().draw(model, pane),
        });
    }
    pane(areas.side, &|pane| side::draw(model, pane));
    pane(areas.events, &|pane| match &model.followed {
        _ if pane.height() == 0 => {}
        _ if model.shows_causes => why::draw(model, pane),
        Some(followed) => record_history::draw(model, followed, pane),
        None if lists_events(model) && model.overlay == ScreenOverlay::None => {
            events::draw(model, pane);
        }
        None => flow::draw_conclusion(model, areas.logs.union(areas.events).height.into(), pane),
    });
    pane(areas.timeline, &|pane| timeline::draw(model, false, pane));
    pane(help::footer_area(model, areas.keys), &|pane| help::footer(model, pane));
    help::overlay(model, area, buffer, targets);
}

fn notice(area: Rect, buffer: &mut Buffer) {
    let mut pane = Pane::new(buffer, area);
    let (width, height) = layout::SIZE_MIN;
    let label = format!(
        "the terminal must be at least {width}x{height} but is {}x{}; press q to quit",
        area.width, area.height
    );
    let rows = i32::try_from(canvas::wrapped(&label, pane.width() - 1).len()).unwrap_or(1);
    let y = ((pane.height() - rows) / 2).max(0);
    let available = pane.height() - y;
    pane.put_wrapped(0, y, available, &label, theme::text());
}

#[cfg(test)]
mod tests;
