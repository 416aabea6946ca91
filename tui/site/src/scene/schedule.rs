//! Schedules the steps of the animation on its timeline. The resulting [`Schedule`] gives the start and end time of every visible
//! element.

use std::collections::BTreeMap;

use tribunal::time::{Duration, Instant};
use tribunal_console::text::reading_time;

use super::step::{
    Anchor, Effect, LinkEnds, MOVE_MS, MovingItem, Overlay, OverlaySlot, PAUSE_AFTER_MS, PAUSE_BEFORE_MS, Participant, SceneStep,
    SceneStepKind,
};

/// When two runs are compared, their faults or elections are treated as the same step if they are at most this far apart in time.
const SYNC_TOLERANCE: Duration = Duration::from_millis(100);
/// The end time of an element that is never hidden.
const NEVER: i64 = i64::MAX;

/// An element and the interval during which it is visible.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Appearance {
    pub(super) overlay: Overlay,
    pub(super) from: i64,
    pub(super) until: i64,
    /// Whether the record is animated as dropping out of its log when the interval ends.
    pub(super) falls: bool,
}

impl Appearance {
    pub(super) fn is_at(&self, time: i64) -> bool {
        (self.from..self.until).contains(&time)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Movement {
    pub(super) item: MovingItem,
    pub(super) from: Anchor,
    pub(super) to: Anchor,
    pub(super) is_lost: bool,
    pub(super) at: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sentence {
    pub(super) text: String,
    pub(super) from: i64,
    /// The time at which this animation step is complete. If two runs are being compared, the animation then waits for the other
    /// run to finish its step.
    pub(super) settled_at: i64,
    pub(super) until: i64,
    /// The simulated time of the step.
    pub(super) at: Instant,
    pub(super) label: &'static str,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Schedule {
    pub(super) spans: Vec<Appearance>,
    pub(super) movements: Vec<Movement>,
    pub(super) sentences: Vec<Sentence>,
    pub(super) length: i64,
    /// Maps each [`OverlaySlot`] to the index of the span that is visible after the most recently scheduled step.
    visible: BTreeMap<OverlaySlot, usize>,
}

impl Schedule {
    pub(super) fn from_steps(scene_steps: &[SceneStep]) -> Self {
        let mut schedule = Self::default();
        scene_steps.iter().for_each(|scene_step| schedule.add(scene_step));
        schedule
    }

    /// Returns two schedules of equal length in which corresponding animation steps start at the same time.
    pub(super) fn synchronized(mut a: &[SceneStep], mut b: &[SceneStep]) -> [Self; 2] {
        let mut schedules = [Self::default(), Self::default()];
        loop {
            let next_match = a.iter().enumerate().find_map(|(index, scene_step)| {
                b.iter().position(|counterpart| is_same_step(scene_step, counterpart)).map(|counterpart| (index, counterpart))
            });
            let (indexes, matched_steps) = (next_match.unwrap_or((a.len(), b.len())), usize::from(next_match.is_some()));
            let sequences = [a.split_at(indexes.0), b.split_at(indexes.1)];
            for (schedule, (before, _)) in schedules.iter_mut().zip(sequences) {
                before.iter().for_each(|scene_step| schedule.add(scene_step));
            }
            let length = schedules.iter().map(|schedule| schedule.length).max().unwrap_or(0);
            for (schedule, (_, after)) in schedules.iter_mut().zip(sequences) {
                schedule.wait_until(length);
                after.iter().take(matched_steps).for_each(|scene_step| schedule.add(scene_step));
            }
            if next_match.is_none() {
                return schedules;
            }
            (a, b) = (a.split_at(indexes.0 + 1).1, b.split_at(indexes.1 + 1).1);
        }
    }

    fn wait_until(&mut self, time: i64) {
        self.length = time;
        if let Some(last) = self.sentences.last_mut() {
            last.until = time;
        }
    }

    fn add(&mut self, scene_step: &SceneStep) {
        // Elements that are added before the first caption are visible from the first frame.
        let is_initial = self.length == 0 && scene_step.is_silent();
        let start_time = |delay: i64, length: i64| if is_initial { -1 } else { length + PAUSE_BEFORE_MS + delay };
        for effect in &scene_step.effects {
            match *effect {
                Effect::Show(ref overlay, after) => self.show(overlay.clone(), start_time(after, self.length)),
                Effect::Hide { subject: slot, falls, after } => {
                    self.hide(slot, start_time(after, self.length), falls && !is_initial);
                }
                Effect::Move { item, from, to, is_lost, after } => {
                    self.movements.push(Movement { item, from, to, is_lost, at: start_time(after, self.length) });
                }
            }
        }
        let Some(text) = scene_step.caption.as_ref().map(ToString::to_string) else { return };
        let from = self.length;
        self.length += reading_time(&text).max(PAUSE_BEFORE_MS + scene_step.last_move() + MOVE_MS + PAUSE_AFTER_MS);
        let label = match scene_step.kind {
            SceneStepKind::LinkFailure => "network",
            SceneStepKind::Crash => "down",
            SceneStepKind::Elect => "leader",
            SceneStepKind::Recover => "up",
            _ => "",
        };
        self.sentences.push(Sentence { text, from, settled_at: self.length, until: self.length, at: scene_step.at, label });
    }

    /// Shows an element, replacing any element that occupies the same part of the drawing.
    fn show(&mut self, overlay: Overlay, at: i64) {
        let slot = overlay.subject();
        if self.visible.get(&slot).and_then(|index| self.spans.get(*index)).is_some_and(|span| span.overlay == overlay) {
            return;
        }
        self.hide(slot, at, false);
        self.visible.insert(slot, self.spans.len());
        self.spans.push(Appearance { overlay, from: at, until: NEVER, falls: false });
    }

    fn hide(&mut self, slot: OverlaySlot, at: i64, falls: bool) {
        if let Some(span) = self.visible.remove(&slot).and_then(|index| self.spans.get_mut(index)) {
            (span.until, span.falls) = (at, falls && at > span.from);
        }
    }

    pub(super) fn overlay_at(&self, slot: OverlaySlot, time: i64) -> Option<&Overlay> {
        self.spans.iter().find(|span| span.is_at(time) && span.overlay.subject() == slot).map(|span| &span.overlay)
    }

    pub(super) fn is_down(&self, node: Participant, time: i64) -> bool {
        self.overlay_at(OverlaySlot::Down(node), time).is_some()
    }

    pub(super) fn leads(&self, broker: usize, time: i64) -> bool {
        self.overlay_at(OverlaySlot::Leader, time) == Some(&Overlay::Leader(broker))
    }

    /// Returns whether one end of a link is the leader. Clients and followers send their requests only to the leader.
    pub(super) fn is_used(&self, link: LinkEnds, time: i64) -> bool {
        [link.0, link.1].into_iter().any(|end| matches!(end, Participant::Broker(broker) if self.leads(broker, time)))
    }

    pub(super) fn is_link_failed(&self, link: LinkEnds, time: i64) -> bool {
        self.overlay_at(OverlaySlot::LinkFailure(link), time).is_some()
    }

    pub(super) fn is_link_up(&self, link: LinkEnds, time: i64) -> bool {
        !self.is_link_failed(link, time) && !self.is_down(link.0, time) && !self.is_down(link.1, time)
    }

    /// Returns the intervals during which `predicate` is true.
    pub(super) fn intervals(&self, predicate: impl Fn(i64) -> bool) -> Vec<(i64, i64)> {
        let change_times = self.change_times();
        let mut times: Vec<(i64, i64)> = Vec::new();
        for (from, until) in change_times.iter().copied().zip(change_times.iter().copied().skip(1).chain([self.length + 1])) {
            match times.last_mut() {
                _ if !predicate(from) => {}
                Some(last) if last.1 == from => last.1 = until,
                _ => times.push((from, until)),
            }
        }
        times
    }

    /// Returns the sorted times at which any element appears or disappears.
    pub(super) fn change_times(&self) -> Vec<i64> {
        let times = self.spans.iter().flat_map(|span| [span.from, span.until]).filter(|time| (0..self.length).contains(time));
        let mut change_times: Vec<i64> = times.chain([0]).collect();
        change_times.sort_unstable();
        change_times.dedup();
        change_times
    }
}

fn is_same_step(a: &SceneStep, b: &SceneStep) -> bool {
    let distance = a.at.since(b.at).max(b.at.since(a.at));
    let is_match = match a.kind {
        SceneStepKind::End => a.records == b.records,
        SceneStepKind::LinkFailure | SceneStepKind::Crash | SceneStepKind::Elect | SceneStepKind::Recover => {
            distance <= SYNC_TOLERANCE
        }
        _ => distance == Duration::ZERO,
    };
    a.kind == b.kind && is_match && !a.is_silent() && !b.is_silent()
}
