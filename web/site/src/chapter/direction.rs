//! Finds the steps that the author of a figure has chosen, in each of its outcomes.

use tribunal_core::scenario::read_time;
use tribunal_core::trace::View;
use tribunal_core::{Duration, Instant};
use tribunal_screen::flow::FlowStep;

use super::run::Side;

/// The distance within which the other outcome shows its own step of the same kind.
const TOLERANCE: Duration = Duration::from_millis(100);

impl Side {
    /// Returns the generated steps after the question, with their captions.
    pub(super) fn candidates(&self) -> impl Iterator<Item = (&FlowStep, String)> {
        let steps = self.flow.steps().iter().enumerate();
        let later = steps.filter(|(_, it)| it.step > self.question && it.stop.is_none());
        later.map(|(index, it)| (it, self.flow.caption(self.outcome.events(), &View::new(), index)))
    }

    /// Returns a step that only shows the state at a time.
    fn pause(&self, at: Instant) -> Option<FlowStep> {
        let events = self.outcome.events();
        let event = events.get(events.partition_point(|it| it.at <= at).checked_sub(1)?)?;
        let mut step = self.steps.first()?.clone();
        (step.step, step.shown, step.at, step.stop) = (event.step, event.step, at, None);
        Some(step)
    }

    /// Returns what this outcome shows while another one is at `step`.
    fn counterpart(&self, step: &FlowStep, after: &FlowStep) -> Option<FlowStep> {
        let is_same = |it: &&FlowStep| {
            it.step > after.step
                && it.kind == step.kind
                && it.at.0.abs_diff(step.at.0) <= TOLERANCE.0
        };
        let same = self.flow.steps().iter().find(is_same).cloned();
        same.or_else(|| self.pause(step.at.max(after.at)))
    }
}

/// Replaces the steps between the question and the result with the given moments.
pub(super) fn direct<'a>(
    sides: &mut [Side],
    moments: impl Iterator<Item = &'a String>,
) -> Result<(), String> {
    let mut chosen =
        Vec::from_iter(sides.iter().map(|it| Vec::from_iter(it.steps.first().cloned())));
    for moment in moments {
        let time = read_time(moment).ok().map(|it| Instant(it.0));
        // The question is about the last outcome, so its events have precedence.
        let find = |(index, (side, steps)): (usize, (&Side, &Vec<FlowStep>))| {
            let after = steps.last()?;
            let step = match time {
                Some(at) => side.pause(at).filter(|_| at >= after.at)?,
                None => {
                    let mut later = side.candidates().filter(|(it, _)| it.step > after.step);
                    later.find(|(_, caption)| caption.contains(moment.as_str()))?.0.clone()
                }
            };
            Some((index, step))
        };
        let found = sides.iter().zip(&chosen).enumerate().rev().find_map(find);
        let (owner, step) =
            found.ok_or_else(|| format!("no step matches `{moment}` after the previous one"))?;
        for (index, (side, steps)) in sides.iter().zip(&mut chosen).enumerate() {
            let own = match steps.last() {
                _ if index == owner => Some(step.clone()),
                _ if time.is_some() => side.pause(step.at),
                after => after.and_then(|after| side.counterpart(&step, after)),
            };
            steps.extend(own);
        }
    }
    for (side, mut steps) in sides.iter_mut().zip(chosen) {
        steps.extend(side.steps.pop());
        side.steps = steps;
    }
    Ok(())
}
