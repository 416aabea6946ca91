//! Exports the walkthrough of one run.

use tribunal_console::internal::replay;
use tribunal_console::problem::Problem;
use tribunal_core::ids::Offset;
use tribunal_core::trace::internal::RunReference;
use tribunal_screen::internal::single_model;
use tribunal_screen::launch;
use tribunal_screen::screen::Model;

use crate::scene::{Focus, RecordSelector, Scene, SceneError, SceneForm, animation_model};

/// Returns the model of a run's walkthrough. It follows a record if `record` names one, such as
/// `orders-0@1`, or if the lesson does.
fn model(
    run: &RunReference,
    partition: Option<&str>,
    record: Option<&str>,
) -> Result<Model, Problem> {
    let mut model = single_model(replay(run)?.0, run);
    launch::choose_partition(&mut model, partition)?;
    let mut offset = None;
    if let Some(text) = record {
        let position =
            text.rsplit_once('@').and_then(|(name, offset)| Some((name, offset.parse().ok()?)));
        let invalid = || {
            Problem::new(format!(
                "invalid record `{text}`: expected a partition and an offset, such as orders-0@1"
            ))
        };
        let (name, number) = position.ok_or_else(invalid)?;
        launch::choose_partition(&mut model, Some(name))?;
        offset = Some(Offset(number));
    }
    let (chosen, scenario) = (model.chosen, model.recording.scenario.clone());
    let mut followed = None;
    if offset.is_some()
        || scenario.as_ref().is_some_and(|scenario| scenario.lesson().follows_record)
    {
        let selector = match (
            chosen.map(|_| model.selected_partition().and_then(|selected| selected.id)),
            offset,
        ) {
            (Some(Some(partition)), Some(offset)) => RecordSelector::Record(partition, offset),
            (Some(Some(partition)), None) => RecordSelector::Partition(partition),
            (Some(None), _) => return Err(Problem::new(SceneError::NoRecord.to_string())),
            (None, _) => RecordSelector::Any,
        };
        followed = Focus::from_trace(&model.recording.trace, selector)
            .map_err(|error| Problem::new(error.to_string()))?
            .record();
    }
    let is_as_written = run.without_fingerprint().baseline().is_none()
        && scenario.is_some_and(|scenario| scenario.settings.is_empty());
    let mut model =
        animation_model(std::sync::Arc::unwrap_or_clone(model.recording), is_as_written, followed);
    model.chosen = chosen;
    Ok(model)
}

/// Returns a run as an animated SVG image.
pub fn animation(
    run: &RunReference,
    partition: Option<&str>,
    record: Option<&str>,
) -> Result<String, Problem> {
    let scenes = Scene::from_models(&[model(run, partition, record)?], None, SceneForm::File);
    Ok(scenes.into_iter().map(|scene| scene.svg).collect())
}

/// Returns a run's walkthrough as one HTML file that needs no other file and no network connection.
pub fn walkthrough(
    run: &RunReference,
    partition: Option<&str>,
    record: Option<&str>,
) -> Result<String, Problem> {
    Ok(crate::html::exported(&[model(run, partition, record)?], &[]))
}
