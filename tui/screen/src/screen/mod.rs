//! The terminal UI for a recorded run. Messages update a model, and each frame is a pure function
//! of the model and the screen size.
//!
//! ```text
//! key ── keys::message ──▶ Message ── update ──▶ Model ── frame ──▶ Buffer ──▶ terminal · text · ANSI · SVG
//! ```
//!
//! Invariant: the same recording, messages and size always produce the same buffer. Only
//! [`terminal`] uses a terminal or a clock.

pub mod analysis;
#[cfg(not(target_family = "wasm"))]
mod background;
mod click;
pub mod command;
pub mod compare;
pub mod flow;
pub mod follow;
pub mod fork;
mod from_run;
pub mod guide;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod input;
pub mod keys;
pub mod layout;
pub mod lines;
pub(crate) mod live;
pub mod message;
pub mod model;
pub mod outcomes;
mod overlay;
#[cfg(not(target_family = "wasm"))]
pub mod picker;
mod pictures;
pub mod problems;
pub mod record;
pub mod recording;
pub mod result;
mod search;
pub mod settings;
pub mod shortcuts;
pub(crate) mod source;
mod steps;
#[cfg(not(target_family = "wasm"))]
pub mod terminal;
pub mod theme;
pub mod update;
mod walkthrough;
pub mod what_if;

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::{Position, Rect, Size};

pub use click::click;
pub use message::ScreenMessage;
pub use model::{Model, ViewKind};
pub use recording::{CheckFinding, ExpectedPartition, Recording};
#[cfg(not(target_family = "wasm"))]
pub use terminal::run;
pub use theme::Appearance;
pub use tribunal_console::position;
pub use update::update;

use crate::export::Format;
use crate::panes;

#[must_use]
pub fn frame(model: &Model, area: Rect) -> Buffer {
    let mut blank = ratatui_core::buffer::Cell::EMPTY;
    blank.set_style(theme::text().bg(theme::BACKGROUND));
    let mut buffer = Buffer::filled(area, blank);
    panes::draw(model, area, &mut buffer, None);
    buffer
}

/// Renders a frame to a string, exactly as it would appear on a terminal of the given size.
#[must_use]
pub fn snapshot(model: &Model, size: Size, format: Format, appearance: Appearance) -> String {
    let mut buffer = frame(model, Rect::from((Position::ORIGIN, size)));
    appearance.apply(&mut buffer);
    format.print(&buffer)
}

#[cfg(test)]
mod fork_tests;
#[cfg(test)]
mod navigation_tests;
#[cfg(test)]
mod picture_tests;
#[cfg(test)]
pub(crate) mod tests;
