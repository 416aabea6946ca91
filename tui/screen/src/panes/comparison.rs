//! The former Futures view. The stage now shows a changed run next to the original one.

use super::canvas::Pane;
use crate::screen::Model;

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    match model.fork {
        Some(_) => super::outcomes::draw(model, pane),
        None => super::flow::draw_stage(model, pane),
    }
}
