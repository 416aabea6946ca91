//! Builds the model for the run that a command selects.

use std::sync::Arc;

use tribunal_console::internal::record;
use tribunal_console::problem::Problem;
use tribunal_console::source::RecordedRun;
use tribunal_core::Verdict;
use tribunal_core::trace::internal::RunReference;

use super::recording;
use crate::screen::Model;
use crate::screen::source::RecordingSource as _;

#[must_use]
pub fn single_model(recorded: RecordedRun, run: &RunReference) -> Model {
    let verdict = Verdict::from_stored(&recorded.trace);
    let mut model = Model::new(Arc::new(recording(recorded).with_run(run.clone())));
    model.notice = verdict.map(|verdict| verdict.conclusion());
    model
}

/// Like [`single_model`], but adds the run's [baseline](RunReference::baseline) for comparison.
pub fn compared_model(recorded: RecordedRun, run: &RunReference) -> Result<Model, Problem> {
    let mut model = single_model(recorded, run);
    let Some(baseline) = run.baseline() else { return Ok(model) };
    let original = recording(record(&baseline)?).with_run(baseline);
    if original.scenario.as_ref().is_some_and(|it| it.chaos.is_none()) {
        model.recording = Arc::new(Arc::unwrap_or_clone(model.recording).drawn_like(&original));
    }
    Ok(model.compared_with(Arc::new(original)))
}
