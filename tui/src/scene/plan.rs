//! Gives the moments their time in the picture. The result says what is seen from when until when, and nothing else is needed to draw it.

use std::collections::BTreeMap;

use tribunal::time::{Duration, Instant};

use super::moment::{Act, BREATH, FLIGHT, Flying, Link, Moment, MomentKind, Node, REST, Seen, Spot, Subject};

/// How long a sentence stays at least, in milliseconds: a pause, and so much for each letter.
const PAUSE: i64 = 500;
const LETTER: i64 = 50;
/// Faults and elections of two futures that are so near in time are the same.
const SAME: Duration = Duration::from_millis(100);
/// What is never hidden.
const ALWAYS: i64 = i64::MAX;

/// Something is seen from one time until another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) seen: Seen,
    pub(super) from: i64,
    pub(super) until: i64,
    /// It falls out of its log in the end.
    pub(super) falls: bool,
}

impl Span {
    pub(super) fn is_at(&self, time: i64) -> bool {
        (self.from..self.until).contains(&time)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Flight {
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
    /// From here on it only waits for another future.
    pub(super) rests: i64,
    pub(super) until: i64,
    /// When it happened in the run.
    pub(super) at: Instant,
    pub(super) word: &'static str,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) spans: Vec<Span>,
    pub(super) flights: Vec<Flight>,
    pub(super) sentences: Vec<Sentence>,
    pub(super) length: i64,
    /// The span that is seen of each subject at the end.
    open: BTreeMap<Subject, usize>,
}

impl Plan {
    pub(super) fn of(moments: &[Moment]) -> Self {
        let mut plan = Self::default();
        moments.iter().for_each(|moment| plan.add(moment));
        plan
    }

    /// Plans of equal length, in which the same moment of both begins at the same time.
    pub(super) fn together(mut one: &[Moment], mut other: &[Moment]) -> [Self; 2] {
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

    fn add(&mut self, moment: &Moment) {
        // What is so before the first sentence is there from the first frame on.
        let is_given = self.length == 0 && moment.say.is_empty();
        let at = |after: i64, length: i64| if is_given { -1 } else { length + BREATH + after };
        for act in &moment.acts {
            match *act {
                Act::See(ref seen, after) => self.see(seen.clone(), at(after, self.length)),
                Act::Hide { subject, falls, after } => self.hide(subject, at(after, self.length), falls && !is_given),
                Act::Fly { what, from, to, is_lost, after } => {
                    self.flights.push(Flight { what, from, to, is_lost, at: at(after, self.length) });
                }
            }
        }
        if moment.say.is_empty() {
            return;
        }
        let letters = i64::try_from(moment.say.chars().count()).unwrap_or(0);
        let from = self.length;
        self.length += (PAUSE + LETTER * letters).max(BREATH + moment.last_move() + FLIGHT + REST);
        let word = match moment.kind {
            MomentKind::Cut => "cut",
            MomentKind::Crash => "down",
            MomentKind::Elect => "leader",
            MomentKind::Return => "back",
            _ => "",
        };
        self.sentences.push(Sentence {
            text: moment.say.clone(),
            from,
            rests: self.length,
            until: self.length,
            at: moment.at,
            word,
        });
    }

    /// Of one subject one thing is seen at a time.
    fn see(&mut self, seen: Seen, at: i64) {
        let subject = seen.subject();
        if self.open.get(&subject).and_then(|index| self.spans.get(*index)).is_some_and(|span| span.seen == seen) {
            return;
        }
        self.hide(subject, at, false);
        self.open.insert(subject, self.spans.len());
        self.spans.push(Span { seen, from: at, until: ALWAYS, falls: false });
    }

    fn hide(&mut self, subject: Subject, at: i64, falls: bool) {
        if let Some(span) = self.open.remove(&subject).and_then(|index| self.spans.get_mut(index)) {
            (span.until, span.falls) = (at, falls && at > span.from);
        }
    }

    pub(super) fn seen(&self, subject: Subject, time: i64) -> Option<&Seen> {
        self.spans.iter().find(|span| span.is_at(time) && span.seen.subject() == subject).map(|span| &span.seen)
    }

    pub(super) fn is_down(&self, node: Node, time: i64) -> bool {
        self.seen(Subject::Down(node), time).is_some()
    }

    pub(super) fn leads(&self, broker: usize, time: i64) -> bool {
        self.seen(Subject::Leader, time) == Some(&Seen::Leader(broker))
    }

    /// Clients and followers talk to the leader.
    pub(super) fn is_used(&self, link: Link, time: i64) -> bool {
        [link.0, link.1].into_iter().any(|end| matches!(end, Node::Broker(broker) if self.leads(broker, time)))
    }

    pub(super) fn is_cut(&self, link: Link, time: i64) -> bool {
        self.seen(Subject::Cut(link), time).is_some()
    }

    pub(super) fn works(&self, link: Link, time: i64) -> bool {
        !self.is_cut(link, time) && !self.is_down(link.0, time) && !self.is_down(link.1, time)
    }

    /// From when until when something holds.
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

    /// All times at which something is seen or hidden, in order.
    pub(super) fn turns(&self) -> Vec<i64> {
        let times = self.spans.iter().flat_map(|span| [span.from, span.until]).filter(|time| (0..self.length).contains(time));
        let mut turns: Vec<i64> = times.chain([0]).collect();
        turns.sort_unstable();
        turns.dedup();
        turns
    }
}

fn is_same(one: &Moment, other: &Moment) -> bool {
    let apart = one.at.since(other.at).max(other.at.since(one.at));
    let is_near = match one.kind {
        MomentKind::End => one.records == other.records,
        MomentKind::Cut | MomentKind::Crash | MomentKind::Elect | MomentKind::Return => apart <= SAME,
        _ => apart == Duration::ZERO,
    };
    one.kind == other.kind && is_near && !one.say.is_empty() && !other.say.is_empty()
}
