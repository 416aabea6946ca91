//! Schedules the steps of the animation on its timeline. The resulting [`Schedule`] gives the start and end time of every visible
//! element.

use std::collections::BTreeMap;

use tribunal::time::{Duration, Instant};
use tribunal_console::text::reading_time;

use super::moment::{Act, BREATH, FLIGHT, Flying, LinkEnds, MomentKind, Overlay, OverlaySlot, Participant, REST, SceneStep, Spot};

/// When two runs are compared, their faults or elections are treated as the same step if they are at most this far apart in time.
const SAME: Duration = Duration::from_millis(100);
/// The end time of an element that is never hidden.
const ALWAYS: i64 = i64::MAX;

/// An element and the interval during which it is visible.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Appearance {
    pub(super) seen: Overlay,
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
    pub(super) what: Flying,
    pub(super) from: Spot,
    pub(super) to: Spot,
    pub(super) is_lost: bool,
    pub(super) at: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sentence {
    pub(super) text: String,
    pub(super) from: i64,
    /// The time at which this animation step is complete. If two runs are being compared, the animation then waits for the other
    /// run to finish its step.
    pub(super) rests: i64,
    pub(super) until: i64,
    /// The simulated time of the step.
    pub(super) at: Instant,
    pub(super) word: &'static str,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Schedule {
    pub(super) spans: Vec<Appearance>,
    pub(super) flights: Vec<Movement>,
    pub(super) sentences: Vec<Sentence>,
    pub(super) length: i64,
    /// Maps each [`OverlaySlot`] to the index of the span that is visible after the most recently scheduled step.
    open: BTreeMap<OverlaySlot, usize>,
}

impl Schedule {
    pub(super) fn of(moments: &[SceneStep]) -> Self {
        let mut plan = Self::default();
        moments.iter().for_each(|moment| plan.add(moment));
        plan
    }

    /// Returns two schedules of equal length in which corresponding animation steps start at the same time.
    pub(super) fn together(mut one: &[SceneStep], mut other: &[SceneStep]) -> [Self; 2] {
        let mut plans = [Self::default(), Self::default()];
        loop {
            let shared = one
                .iter()
                .enumerate()
                .find_map(|(index, moment)| other.iter().position(|fellow| is_same(moment, fellow)).map(|fellow| (index, fellow)));
            let (ends, rest) = (shared.unwrap_or((one.len(), other.len())), usize::from(shared.is_some()));
            let stories = [one.split_at(ends.0), other.split_at(ends.1)];
            for (plan, (before, _)) in plans.iter_mut().zip(stories) {
                before.iter().for_each(|moment| plan.add(moment));
            }
            let length = plans.iter().map(|plan| plan.length).max().unwrap_or(0);
            for (plan, (_, after)) in plans.iter_mut().zip(stories) {
                plan.wait_until(length);
                after.iter().take(rest).for_each(|moment| plan.add(moment));
            }
            if shared.is_none() {
                return plans;
            }
            (one, other) = (one.split_at(ends.0 + 1).1, other.split_at(ends.1 + 1).1);
        }
    }

    fn wait_until(&mut self, time: i64) {
        self.length = time;
        if let Some(last) = self.sentences.last_mut() {
            last.until = time;
        }
    }

    fn add(&mut self, moment: &SceneStep) {
        // Elements that are added before the first caption are visible from the first frame.
        let is_given = self.length == 0 && moment.is_silent();
        let at = |after: i64, length: i64| if is_given { -1 } else { length + BREATH + after };
        for act in &moment.acts {
            match *act {
                Act::See(ref seen, after) => self.see(seen.clone(), at(after, self.length)),
                Act::Hide { subject, falls, after } => self.hide(subject, at(after, self.length), falls && !is_given),
                Act::Fly { what, from, to, is_lost, after } => {
                    self.flights.push(Movement { what, from, to, is_lost, at: at(after, self.length) });
                }
            }
        }
        let Some(text) = moment.caption.as_ref().map(ToString::to_string) else { return };
        let from = self.length;
        self.length += reading_time(&text).max(BREATH + moment.last_move() + FLIGHT + REST);
        let word = match moment.kind {
            MomentKind::Cut => "network",
            MomentKind::Crash => "down",
            MomentKind::Elect => "leader",
            MomentKind::Return => "up",
            _ => "",
        };
        self.sentences.push(Sentence { text, from, rests: self.length, until: self.length, at: moment.at, word });
    }

    /// Shows an element, replacing any element that occupies the same part of the drawing.
    fn see(&mut self, seen: Overlay, at: i64) {
        let subject = seen.subject();
        if self.open.get(&subject).and_then(|index| self.spans.get(*index)).is_some_and(|span| span.seen == seen) {
            return;
        }
        self.hide(subject, at, false);
        self.open.insert(subject, self.spans.len());
        self.spans.push(Appearance { seen, from: at, until: ALWAYS, falls: false });
    }

    fn hide(&mut self, subject: OverlaySlot, at: i64, falls: bool) {
        if let Some(span) = self.open.remove(&subject).and_then(|index| self.spans.get_mut(index)) {
            (span.until, span.falls) = (at, falls && at > span.from);
        }
    }

    pub(super) fn seen(&self, subject: OverlaySlot, time: i64) -> Option<&Overlay> {
        self.spans.iter().find(|span| span.is_at(time) && span.seen.subject() == subject).map(|span| &span.seen)
    }

    pub(super) fn is_down(&self, node: Participant, time: i64) -> bool {
        self.seen(OverlaySlot::Down(node), time).is_some()
    }

    pub(super) fn leads(&self, broker: usize, time: i64) -> bool {
        self.seen(OverlaySlot::Leader, time) == Some(&Overlay::Leader(broker))
    }

    /// Returns whether one end of a link is the leader. Clients and followers send their requests only to the leader.
    pub(super) fn is_used(&self, link: LinkEnds, time: i64) -> bool {
        [link.0, link.1].into_iter().any(|end| matches!(end, Participant::Broker(broker) if self.leads(broker, time)))
    }

    pub(super) fn is_cut(&self, link: LinkEnds, time: i64) -> bool {
        self.seen(OverlaySlot::Cut(link), time).is_some()
    }

    pub(super) fn works(&self, link: LinkEnds, time: i64) -> bool {
        !self.is_cut(link, time) && !self.is_down(link.0, time) && !self.is_down(link.1, time)
    }

    /// Returns the intervals during which `holds` is true.
    pub(super) fn times(&self, holds: impl Fn(i64) -> bool) -> Vec<(i64, i64)> {
        let turns = self.turns();
        let mut times: Vec<(i64, i64)> = Vec::new();
        for (from, until) in turns.iter().copied().zip(turns.iter().copied().skip(1).chain([self.length + 1])) {
            match times.last_mut() {
                _ if !holds(from) => {}
                Some(last) if last.1 == from => last.1 = until,
                _ => times.push((from, until)),
            }
        }
        times
    }

    /// Returns the sorted times at which any element appears or disappears.
    pub(super) fn turns(&self) -> Vec<i64> {
        let times = self.spans.iter().flat_map(|span| [span.from, span.until]).filter(|time| (0..self.length).contains(time));
        let mut turns: Vec<i64> = times.chain([0]).collect();
        turns.sort_unstable();
        turns.dedup();
        turns
    }
}

fn is_same(one: &SceneStep, other: &SceneStep) -> bool {
    let apart = one.at.since(other.at).max(other.at.since(one.at));
    let is_near = match one.kind {
        MomentKind::End => one.records == other.records,
        MomentKind::Cut | MomentKind::Crash | MomentKind::Elect | MomentKind::Return => apart <= SAME,
        _ => apart == Duration::ZERO,
    };
    one.kind == other.kind && is_near && !one.is_silent() && !other.is_silent()
}
