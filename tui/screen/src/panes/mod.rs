//! The panes of the terminal UI. Each pane is a pure function that draws the model into part of a
//! buffer.
//!
//! `CONTRIBUTING.md` describes how to add a view.
//!
//! Invariant: a pane draws only through [`canvas::Pane`], so it never writes outside its area and
//! never panics.

pub mod canvas;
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
pub mod record_history;
pub mod side;
#[doc(hidden)]
pub mod stage;
pub mod symbols;
mod table;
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
use crate::screen::{Model, theme};
use canvas::Pane;
use targets::Targets;
use view::ScreenView;

macro_rules! views {
    (
        $($(#[$default:ident])? $kind:ident: $view:expr,)*
        [$($added:ident as $nearest:ident: $added_view:expr,)*]
    ) => {
        /// A view of the terminal UI.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub enum ViewKind { $($(#[$default])? $kind),* }

        impl ViewKind {
            /// All views, in the order of their number keys.
            pub const ALL: [Self; [$(stringify!($kind)),*].len()] = [$(Self::$kind),*];
        }

        pub(crate) mod picture {
            use super::*;

            /// A view of the terminal UI. Unlike [`ViewKind`], this type can grow.
            #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
            #[non_exhaustive]
            pub enum Picture { $($(#[$default])? $kind,)* $($added,)* }

            impl Picture {
                pub const ALL: &[Self] = &[$(Self::$kind,)* $(Self::$added,)*];

                /// Returns the kind as which programs see this view, and whose tab and steps it has.
                #[must_use]
                pub fn kind(self) -> ViewKind {
                    match self {
                        $(Self::$kind => ViewKind::$kind,)*
                        $(Self::$added => ViewKind::$nearest,)*
                    }
                }

                pub(crate) fn view(self) -> &'static dyn ScreenView {
                    match self { $(Self::$kind => &$view,)* $(Self::$added => &$added_view,)* }
                }
            }

            impl From<ViewKind> for Picture {
                fn from(kind: ViewKind) -> Self {
                    match kind { $(ViewKind::$kind => Self::$kind),* }
                }
            }
        }
    };
}

// `ViewKind` is exhaustive and public, so a new view goes into the brackets.
// The order determines the number in each label, which must match the key in `screen/keys.rs`.
views! {
    #[default] Flow: flow::FlowView::Automatic,
    Cluster: flow::FlowView::ByBroker,
    Logs: logs::LogsView,
    Messages: messages::MessagesView,
    Groups: groups::GroupsView,
    Story: text::StepsView,
    Futures: comparison::ComparisonView,
    []
}

/// Returns the areas of the panes, or `None` if the screen is too small.
#[must_use]
pub fn areas(model: &Model, area: Rect) -> Option<Areas> {
    let rows = |rows: i32| u16::try_from(rows).unwrap_or(u16::MAX);
    let view = model.picture().view();
    let mut areas =
        layout::areas(area, title::rows(model, area.width, area.height), |body| BodyRows {
            rows: rows(view.preferred_rows(model, i32::from(body))),
            minimum: rows(view.minimum_rows(model)),
        })?;
    flow::reserve_rows(model, &mut areas, area.height);
    if flow::has_caption_on_top(model) {
        return Some(areas);
    }
    guide::reserve_rows(model, &mut areas);
    timeline::reserve_rows(model, &mut areas);
    why::reserve_rows(model, &mut areas);
    Some(areas)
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
    let view = model.picture().view();
    let body = if view.covers_side() { areas.logs.union(areas.side) } else { areas.logs };
    if !body.is_empty() {
        pane(body, &|pane| view.draw(model, pane));
    }
    let is_on_top = flow::has_caption_on_top(model);
    pane(areas.events, &|pane| {
        if is_on_top {
            flow::draw_conclusion(model, pane);
        } else {
            events::draw(model, pane);
        }
    });
    if !view.covers_side() {
        pane(areas.side, &|pane| side::draw(model, pane));
    }
    pane(areas.story, &|pane| match &model.followed {
        _ if model.shows_causes => why::draw(model, pane),
        Some(followed) => record_history::draw(model, followed, pane),
        None if guide::is_shown(model) && !is_on_top => guide::draw(model, pane),
        None => match flow::caption(model) {
            Some(caption) => flow::draw_caption(model, &caption, pane),
            None => {
                pane.clear();
                flow::draw_explanation(model, pane);
            }
        },
    });
    pane(areas.timeline, &|pane| timeline::draw(model, areas.title.height > 1, pane));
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

crate::former_names::aliases!(panes);
