//! The explanation of the event at the cursor, which the `w` key opens.

use super::canvas::Pane;
use crate::screen::Model;

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    super::why::draw(model, pane);
}
