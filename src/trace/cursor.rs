//! Provides the [`View`] at any step of a run, so that a user can move forward and backward. Moving
//! backward loads a checkpoint and replays the events after it.
//!
//! Invariant: `view_at(k)` equals the result of applying all events up to and including step `k`.

use super::trace::event_at;
use super::view::View;
use tribunal_model::event::Event;
use tribunal_model::ids::Step;

/// The minimum number of events between two checkpoints.
const CHECKPOINT_EVENTS: usize = 1_000;

/// The maximum number of checkpoints. In a longer run, the checkpoints are further apart.
const CHECKPOINTS: usize = 256;

/// Periodic checkpoints of the [`View`] over a run.
#[derive(Clone, Debug)]
pub struct Cursor {
    interval: usize,
    checkpoints: Vec<View>,
}

impl Cursor {
    /// Builds the checkpoints by applying every event once.
    #[must_use]
    pub fn from_events(events: &[Event]) -> Self {
        let interval = CHECKPOINT_EVENTS.max(events.len().div_ceil(CHECKPOINTS));
        let mut checkpoints = Vec::with_capacity(events.len() / interval + 1);
        let mut view = View::new();
        for (index, event) in events.iter().enumerate() {
            if index.is_multiple_of(interval) {
                checkpoints.push(view.clone());
            }
            view.apply(event);
        }
        Self { interval, checkpoints }
    }

    /// Returns the checkpoints, which are evenly spaced and start at the beginning of the run.
    #[must_use]
    pub fn checkpoints(&self) -> &[View] {
        &self.checkpoints
    }

    /// Returns the view after the event at `step`, or after the last event if `step` is past the
    /// end.
    #[must_use]
    pub fn view_at(&self, events: &[Event], step: Step) -> View {
        let end = usize::try_from(step.0).unwrap_or(usize::MAX).saturating_add(1).min(events.len());
        let nearest =
            (end.saturating_sub(1) / self.interval).min(self.checkpoints.len().saturating_sub(1));
        let mut view = self.checkpoints.get(nearest).cloned().unwrap_or_default();
        for event in events.get(nearest * self.interval..end).unwrap_or(&[]) {
            view.apply(event);
        }
        view
    }

    /// Returns the view at `step`. If the view `from` is at a slightly earlier step, events are
    /// replayed from that view instead of from a checkpoint.
    #[must_use]
    pub fn view_from(&self, events: &[Event], from: &View, step: Step) -> View {
        match from.step() {
            Some(at)
                if at <= step
                    && usize::try_from(step.0 - at.0).is_ok_and(|steps| steps < self.interval) =>
            {
                let mut view = from.clone();
                let mut next = at.next();
                while let Some(event) = event_at(events, next).filter(|_| next <= step) {
                    view.apply(event);
                    next = next.next();
                }
                view
            }
            _ => self.view_at(events, step),
        }
    }
}
