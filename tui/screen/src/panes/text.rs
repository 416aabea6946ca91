//! The list of steps on its own, for a terminal that is too small to show it next to the diagram.
//! `--view story` selects it.

use super::canvas::Pane;
use super::view::{ScreenView, ViewText};
use crate::screen::{Model, ScreenMessage, update};

pub(super) struct StepsView;

impl ScreenView for StepsView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Steps",
            option: "story",
            about: "The list of steps",
            symbols: &[("▶", "the current step")],
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn select(&self, model: &mut Model, by: isize) {
        update(model, if by > 0 { ScreenMessage::BeatForward } else { ScreenMessage::BeatBack });
    }

    fn open(&self, model: &mut Model) {
        model.close_picture();
    }
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    model.step_list().draw(pane);
}
