//! Selects and renders the frames of an exported recording.

use ratatui_core::layout::{Position, Rect, Size};
use tribunal_console::problem::Problem;
use tribunal_core::ids::Step;
use tribunal_core::time::Duration;

use crate::export::{TimedFrame, animated_svg, display_time};
use crate::screen::{self, Appearance, Model};

/// The maximum number of frames in a recording. A longer recording would play for hours.
const KEY_EVENTS_MAX: usize = 2_000;

/// Returns the key events from `from` to `to`, inclusive.
pub fn key_events(model: &Model, from: Step, to: Step) -> Result<Vec<Step>, Problem> {
    if from > to {
        return Err(Problem::new(format!(
            "the recording would end at step {}, before it begins at step {}",
            to.0, from.0
        )));
    }
    let flow_steps = model
        .steps_through_flow()
        .then(|| model.shown_steps().map(|(it, _)| it.step).collect::<Vec<_>>());
    // If the range has no step of the Flow view, the view is recorded at the key events.
    let flow_steps = flow_steps.filter(|steps| steps.iter().any(|step| (from..=to).contains(step)));
    let all = flow_steps.as_ref().unwrap_or(&model.recording.beats);
    let (first, end) = (
        all.partition_point(|key_event| *key_event < from),
        all.partition_point(|key_event| *key_event <= to),
    );
    let key_events = all.get(first..end).unwrap_or_default();
    if key_events.is_empty() {
        let nearest = [first.checked_sub(1), Some(end)]
            .into_iter()
            .flatten()
            .filter_map(|index| all.get(index));
        let nearest: Vec<String> = nearest.map(|key_event| key_event.0.to_string()).collect();
        let help = format!("the nearest key events are at these steps: {}", nearest.join(", "));
        return Err(Problem::with_help(
            format!("there are no key events to record between step {} and step {}", from.0, to.0),
            help,
        ));
    }
    if key_events.len() > KEY_EVENTS_MAX {
        let last = key_events.get(KEY_EVENTS_MAX - 1).map_or(to, |key_event| *key_event);
        let help =
            format!("select part of the run, for example with --from {} --to {}", from.0, last.0);
        let message = format!(
            "the recording would have {} frames, but the maximum is {KEY_EVENTS_MAX}",
            key_events.len()
        );
        return Err(Problem::with_help(message, help));
    }
    Ok(key_events.to_vec())
}

/// Renders the steps as an SVG animation. Viewers that do not support animation show the last step,
/// which contains the result.
pub fn render_svg(
    model: &mut Model,
    steps: &[Step],
    size: Size,
    appearance: Appearance,
    seconds: Option<u16>,
) -> String {
    let mut frames: Vec<TimedFrame> = Vec::new();
    for step in steps {
        model.move_to(*step);
        let mut buffer = screen::frame(model, Rect::from((Position::ORIGIN, size)));
        appearance.apply(&mut buffer);
        frames.push(TimedFrame { buffer, time: display_time(model) });
    }
    if let Some(seconds) = seconds {
        let requested = Duration::from_secs(u64::from(seconds)).0;
        let total = frames.iter().map(|frame| frame.time.0).sum::<u64>().max(1);
        frames.iter_mut().for_each(|frame| frame.time = Duration(frame.time.0 * requested / total));
    }
    animated_svg(&frames, frames.len().saturating_sub(1))
}
