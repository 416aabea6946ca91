//! The items that this crate shares with Tribunal's other crates. They are not an API, and may change
//! in any release.

use std::ops::ControlFlow;

use crate::screen::{Model, Recording};

pub use crate::flow::live::archive::{Explanation, is_problem};
pub use crate::flow::live::retention::{Coarseness, LiveHistory, RecordingLimits};
pub use crate::flow::table::{Table, TableLayout, TableOptions, TablePiece, TableTarget};
#[cfg(not(target_family = "wasm"))]
pub use crate::launch::models::{compared_model, single_model};
use crate::panes::ViewKind;
pub use crate::panes::cluster::painter::draw_table;
pub use crate::panes::help::pages::{FILTER_EXAMPLES, HelpPage};
#[cfg(not(target_family = "wasm"))]
pub use crate::screen::input::has_pending_input;
pub use crate::screen::live::LiveDetail;
pub use crate::screen::source::{RecordingSource, frame_options};

/// Selects a picture, or without one the picture that fits the run.
pub fn show(model: &mut Model, picture: Option<ViewKind>) {
    model.set_picture(picture.unwrap_or_else(|| model.fitting_picture()));
}

/// Returns the table at the cursor, if the model shows the table.
#[must_use]
pub fn shown_table(model: &Model) -> Option<Table<'_>> {
    (model.picture() == ViewKind::Cluster).then(|| model.cluster_table())
}

pub fn table_options(model: &mut Model) -> &mut TableOptions {
    &mut model.table
}

/// Returns whether the stage has room for every partition and broker of a run that is going to have
/// at least `declared` partitions.
#[must_use]
pub fn fits_stage(run: crate::flow::diagram::Snapshot<'_>, declared: usize) -> bool {
    run.has_room_for(declared)
}

/// Returns whether a run has a failure that is worth reducing. A lesson is already small.
#[must_use]
pub fn has_small_version(recording: &Recording) -> bool {
    let has_guide = recording.scenario.as_ref().is_none_or(|scenario| !scenario.guide.is_empty());
    !has_guide && recording.goal().is_some()
}

/// Replaces a failing seed with its small version, if it has one. `progress` gets the state of the
/// search for it.
pub fn prefer_small_version(model: &mut Model, progress: &mut dyn FnMut(&str)) {
    if model.is_failing_seed() {
        let notice = model.shrink_run(&mut |text| {
            progress(&text);
            ControlFlow::Continue(())
        });
        model.notice = (!model.is_shrunk()).then_some(notice);
    }
}

/// Returns the small version of a failing run, or the reason why there is none.
pub fn small_version(recording: &Recording) -> Result<Recording, String> {
    recording.small_version(&|| false, &mut |_| ControlFlow::Continue(()))
}
