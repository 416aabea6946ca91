//! Selects the animation that `tribunal export --scene` writes.

use std::sync::Arc;

use tribunal::ids::Offset;
use tribunal_console::problem::Problem;
use tribunal_console::source::{self, ScenarioOptions};
use tribunal_screen::launch;

use crate::scene::{FlowRun, Focus, RecordSelector, Scene, SceneError, SceneForm};

/// Returns a run as an animated SVG image. The image shows the Flow view, unless `record` names a record such as `orders-0@1` or
/// the lesson follows one record.
pub fn animation(options: &ScenarioOptions, partition: Option<&str>, record: Option<&str>) -> Result<String, Problem> {
    let recorded = source::record(options)?;
    let mut model = launch::model(recorded, options);
    launch::choose_partition(&mut model, partition)?;
    let recording = Arc::clone(&model.recording);
    let record_position = match record {
        None => None,
        Some(text) => {
            let position = text.rsplit_once('@').and_then(|(name, offset)| Some((name, offset.parse().ok()?)));
            let (name, offset) = position.ok_or_else(|| {
                Problem::new(format!("invalid record `{text}`: expected a partition and an offset, such as orders-0@1"))
            })?;
            launch::choose_partition(&mut model, Some(name))?;
            Some(Offset(offset))
        }
    };
    let chosen =
        model.selected_partition().and_then(|selected| selected.id).filter(|_| partition.is_some() || record_position.is_some());
    if let Some(scenario) =
        recording.scenario.as_deref().filter(|scenario| record_position.is_none() && !scenario.lesson().follows_record)
    {
        let is_unmodified = source::without_overrides(options).is_none() && scenario.settings.is_empty();
        let run = FlowRun { trace: &recording.trace, scenario, is_as_written: is_unmodified, selected: chosen };
        return Ok(Scene::from_flows(&[run], SceneForm::File).pop().map(|scene| scene.svg).unwrap_or_default());
    }
    let selector = match (chosen, record_position) {
        (Some(partition), Some(offset)) => RecordSelector::Record(partition, offset),
        (Some(partition), None) => RecordSelector::Partition(partition),
        (None, _) if partition.is_some() || record_position.is_some() => {
            return Err(Problem::new(SceneError::NoRecord.to_string()));
        }
        (None, _) => RecordSelector::Any,
    };
    let scene = Focus::from_trace(&recording.trace, selector)
        .and_then(|focus| Scene::from_trace(&recording.trace, &focus, SceneForm::File));
    Ok(scene.map_err(|why| Problem::new(why.to_string()))?.svg)
}
