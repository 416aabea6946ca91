//! Selects and renders the frames of an exported recording.

use ratatui_core::layout::{Position, Rect, Size};
use tribunal::ids::Step;
use tribunal::time::Duration;
use tribunal_console::problem::Problem;

use crate::export::{Shot, moving, time_of};
use crate::screen::{self, Look, Model};

/// The maximum number of frames in a recording. A longer recording would play for hours.
const BEATS_MAX: usize = 2_000;

/// Returns the key events from `from` to `to`, inclusive.
pub fn beats(model: &Model, from: Step, to: Step) -> Result<Vec<Step>, Problem> {
    if from > to {
        return Err(Problem::new(format!("the recording would end at step {}, before it begins at step {}", to.0, from.0)));
    }
    let of_flow = model.steps_through_flow().then(|| model.flow().steps().iter().map(|it| it.step).collect::<Vec<_>>());
    // If the range has no step of the Flow view, the view is recorded at the key events.
    let of_flow = of_flow.filter(|steps| steps.iter().any(|step| (from..=to).contains(step)));
    let all = of_flow.as_ref().unwrap_or(&model.recording.beats);
    let (first, end) = (all.partition_point(|beat| *beat < from), all.partition_point(|beat| *beat <= to));
    let beats = all.get(first..end).unwrap_or_default();
    if beats.is_empty() {
        let near = [first.checked_sub(1), Some(end)].into_iter().flatten().filter_map(|index| all.get(index));
        let near: Vec<String> = near.map(|beat| beat.0.to_string()).collect();
        let help = format!("the nearest key events are at these steps: {}", near.join(", "));
        return Err(Problem::with_help(
            format!("there are no key events to record between step {} and step {}", from.0, to.0),
            help,
        ));
    }
    if beats.len() > BEATS_MAX {
        let last = beats.get(BEATS_MAX - 1).map_or(to, |beat| *beat);
        let help = format!("select part of the run, for example with --from {} --to {}", from.0, last.0);
        let message = format!("the recording would have {} frames, but the maximum is {BEATS_MAX}", beats.len());
        return Err(Problem::with_help(message, help));
    }
    Ok(beats.to_vec())
}

/// Renders the steps as an SVG animation. Viewers that do not support animation show the last step, which contains the result.
pub fn picture(model: &mut Model, steps: &[Step], size: Size, look: Look, seconds: Option<u16>) -> String {
    let mut shots: Vec<Shot> = Vec::new();
    for step in steps {
        model.move_to(*step);
        let mut buffer = screen::frame(model, Rect::from((Position::ORIGIN, size)));
        look.apply(&mut buffer);
        shots.push(Shot { buffer, time: time_of(model) });
    }
    if let Some(seconds) = seconds {
        let wanted = Duration::from_secs(u64::from(seconds)).0;
        let total = shots.iter().map(|shot| shot.time.0).sum::<u64>().max(1);
        shots.iter_mut().for_each(|shot| shot.time = Duration(shot.time.0 * wanted / total));
    }
    moving(&shots, shots.len().saturating_sub(1))
}
