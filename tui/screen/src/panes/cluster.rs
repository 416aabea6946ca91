//! The former Cluster view, which is now the Flow view arranged by broker. Old links and programs
//! still use this name.

use tribunal_core::ids::ProcessId;
use tribunal_core::trace::View;

use super::canvas::Pane;
use crate::flow::diagram::{Arrangement, ObjectId, Selection};
use crate::screen::Model;

/// Returns the number of rows that the view can fill, which is any number.
#[must_use]
pub fn preferred_rows(_model: &Model) -> i32 {
    i32::from(u16::MAX)
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    super::flow::draw_stage(
        model,
        Selection { arrangement: Some(Arrangement::Brokers), ..model.selection },
        pane,
    );
}

#[must_use]
pub fn selected_server(model: &Model) -> Option<ProcessId> {
    if let ObjectId::Process(process) = model.selection.object? { Some(process) } else { None }
}

#[must_use]
pub fn server_count(view: &View) -> usize {
    view.processes().iter().filter(|it| it.process != ProcessId::World).count()
}
