//! The lanes below the stage: who leads, who owns a partition, which fault is active, and why a
//! client waits.
//!
//! The shown steps are equally far apart on the axis, so that a brief rebalance is as visible as a
//! long outage.

use tribunal_core::event::{ControllerFact, CrashKind, Event, Fact, FaultFact, WorldFact};
use tribunal_core::ids::{ProcessId, Step, TopicPartition};
use tribunal_core::internal::WaitPeriod;
use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::Instant;
use tribunal_core::trace::View;

use super::cast::Cast;
use super::diagram::Label;
use super::diagram::figure::Span;
use super::frame::COLORS;
use super::history::FaultScope;
use super::{Flow, Tone};

/// The position of the last step.
pub const AXIS_END: u64 = 100_000;
const OWNER_LANES_MAX: usize = 2;
const SPANS_MAX: usize = 200;

#[derive(Clone, Debug)]
pub struct Lane {
    pub name: String,
    /// The spans in the order of their starts. A later span covers an earlier one.
    pub spans: Vec<Span>,
}

pub(super) const WAITS: &str = "waits";

impl Lane {
    fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), spans: Vec::new() }
    }

    /// Ends the open span, and starts another one unless `next` is `None`.
    fn change(&mut self, at: u64, next: Option<(Label, Option<u8>)>) {
        let open = self.spans.last_mut().filter(|it| it.to > AXIS_END);
        if open.as_ref().map(|it| it.label.text()) == next.as_ref().map(|it| it.0.text()) {
            return;
        }
        open.into_iter().for_each(|span| span.to = at);
        self.spans.pop_if(|it| it.from == it.to);
        self.spans.extend(next.map(|(label, color)| Span::new((at, u64::MAX), label, color)));
    }

    /// Returns the lane without its future.
    pub(super) fn until(&self, now: u64) -> Self {
        let past = self.spans.iter().filter(|span| span.from <= now);
        let spans = past.map(|span| Span { to: span.to.min(now), ..span.clone() });
        Self { name: self.name.clone(), spans: spans.collect() }
    }
}

fn color(index: usize) -> Option<u8> {
    u8::try_from(index % usize::from(COLORS)).ok()
}

impl Flow {
    /// Returns the position of a moment on the axis of the lanes and of the slider.
    pub(crate) fn axis_position(&self, step: Step, at: Instant) -> u64 {
        let passed = self.axis.partition_point(|(own, _)| *own <= step);
        let Some(index) = passed.checked_sub(1) else { return 0 };
        let intervals = self.axis.len().saturating_sub(1).max(1) as u128;
        let Some(&[(_, start), (_, end)]) = self.axis.get(index..=passed) else { return AXIS_END };
        let elapsed = u128::from(at.since(start).0.min(end.since(start).0));
        let part = elapsed * u128::from(AXIS_END) / u128::from(end.since(start).0.max(1));
        u64::try_from((index as u128 * u128::from(AXIS_END) + part) / intervals).unwrap_or(AXIS_END)
    }

    pub(crate) fn time_position(&self, events: &[Event], at: Instant) -> u64 {
        let latest = events.get(events.partition_point(|event| event.at <= at).saturating_sub(1));
        self.axis_position(latest.map_or(Step(0), |event| event.step), at)
    }

    fn position(&self, event: &Event) -> u64 {
        self.axis_position(event.step, event.at)
    }

    /// Returns the lanes of the whole run that show a change, starting with the most important one.
    /// `end` is the state of the cluster at the last shown step.
    pub(super) fn lanes(&self, events: &[Event], end: &View, cast: &Cast) -> Vec<Lane> {
        let is_change =
            |it: &&Event| matches!(it.fact, Fact::World(_) | Fact::Fault(_) | Fact::Controller(_));
        let last = self.axis.last().map_or(Step(0), |(step, _)| *step);
        let changes =
            Vec::from_iter(events.iter().take_while(|it| it.step <= last).filter(is_change));
        let mut lanes = Vec::new();
        if cast.figure == FigureKind::Quorum {
            lanes.push(self.controller_lane(&changes));
        }
        lanes.extend(cast.partitions.first().map(|id| self.leader_lane(&changes, *id)));
        if cast.figure != FigureKind::Ownership {
            let owned = cast.partitions.iter().take(OWNER_LANES_MAX);
            lanes.extend(owned.map(|id| self.owner_lane(events, end, *id, cast)));
        }
        lanes.retain(|lane| lane.spans.len() > 1);
        lanes.insert(lanes.len().min(1), self.fault_lane(&changes));
        lanes.insert(lanes.len().min(2), self.wait_lane(events));
        lanes.retain(|lane| (1..=SPANS_MAX).contains(&lane.spans.len()));
        lanes
    }

    fn controller_lane(&self, changes: &[&Event]) -> Lane {
        let mut lane = Lane::new("active");
        let mut active = None;
        for event in changes {
            match &event.fact {
                Fact::Controller(ControllerFact::ControllerActivated { .. }) => {
                    active = Some(event.process);
                }
                Fact::Controller(ControllerFact::ControllerDeactivated { .. }) => {
                    _ = active.take_if(|it| *it == event.process);
                }
                Fact::World(fact) if fact.is_end_of_process() => {
                    _ = active.take_if(|it| *it == event.process);
                }
                _ => continue,
            }
            let state = match active {
                Some(process) => (Label::new(self.names.process(process), Tone::Plain), Some(0)),
                None => (Label::new("no active controller", Tone::Bad).or("none"), None),
            };
            lane.change(self.position(event), Some(state));
        }
        lane
    }

    fn leader_lane(&self, changes: &[&Event], id: TopicPartition) -> Lane {
        let mut lane = Lane::new("leader");
        let mut leader = None;
        let mut stopped = SortedSet::new();
        for event in changes {
            match &event.fact {
                Fact::Controller(ControllerFact::PartitionChanged { partition, now })
                    if *partition == id =>
                {
                    leader = Some(now.leader);
                }
                Fact::World(WorldFact::ProcessStarted { .. }) => _ = stopped.remove(&event.process),
                Fact::World(fact) if fact.is_end_of_process() => _ = stopped.insert(event.process),
                _ => continue,
            }
            let state = leader.map(|leader| match leader {
                Some(broker) if stopped.contains(&ProcessId::Broker(broker)) => {
                    (Label::new(format!("{broker} is down"), Tone::Bad).or("down"), None)
                }
                Some(broker) => {
                    (Label::new(broker.to_string(), Tone::Plain), color(broker.0 as usize))
                }
                None => (Label::new("no leader", Tone::Bad).or("none"), None),
            });
            lane.change(self.position(event), state);
        }
        lane
    }

    fn owner_lane(&self, events: &[Event], end: &View, id: TopicPartition, cast: &Cast) -> Lane {
        let name = if cast.partitions.len() > 1 {
            format!("owner #{}", id.partition)
        } else {
            "owner".to_owned()
        };
        let mut lane = Lane::new(name);
        let mut groups = cast.subscribers.iter().filter_map(|name| {
            self.participants.subscribers.iter().find(|it| it.name == *name && it.group().is_some())
        });
        let Some(group) = groups.next() else { return lane };
        let owned = group.group().and_then(|name| end.group(name)?.owned(id));
        let periods = owned.map_or(&[][..], |owned| &owned.holdings);
        let bounds = periods.iter().flat_map(|period| [Some(period.from), period.end]).flatten();
        for at in SortedSet::from_iter(bounds) {
            let mut current =
                periods.iter().filter(|period| period.overlaps(at, Instant(at.0 + 1)));
            let owner = current.next_back().map(|period| period.process);
            let state = match group.members.iter().enumerate().find(|(_, own)| Some(**own) == owner)
            {
                Some((index, member)) => {
                    (Label::new(self.names.process(*member), Tone::Plain), color(index))
                }
                None => (Label::new("no owner", Tone::Bad).or("none"), None),
            };
            lane.change(self.time_position(events, at), Some(state));
        }
        lane
    }

    fn fault_lane(&self, changes: &[&Event]) -> Lane {
        let mut lane = Lane::new("faults");
        let shown = self.steps.iter().filter(|it| it.matters).flat_map(|it| &it.events);
        let shown = SortedSet::from_iter(shown.copied());
        for (index, event) in changes.iter().enumerate() {
            // Most random faults are unrelated to the incident.
            if (self.is_random() && !shown.contains(&event.step)) || lane.spans.len() > SPANS_MAX {
                continue;
            }
            let Some(label) = self.fault_label(event) else { continue };
            let end = changes.iter().skip(index + 1).find(|later| ends_fault(event, later));
            let period = (self.position(event), end.map_or(u64::MAX, |it| self.position(it)));
            lane.spans.push(Span::new(period, label, None));
        }
        lane
    }

    fn fault_label(&self, event: &Event) -> Option<Label> {
        let name = self.names.process(event.process);
        let state = match &event.fact {
            Fact::World(WorldFact::ProcessCrashed { kind: CrashKind::Power, .. }) => "lost power",
            Fact::World(WorldFact::ProcessCrashed { .. } | WorldFact::ProcessHalted { .. }) => {
                "is down"
            }
            Fact::World(WorldFact::ProcessStopped { .. })
                if !matches!(event.process, ProcessId::Client(_)) =>
            {
                "is shut down"
            }
            Fact::World(WorldFact::ProcessPaused {}) => "is paused",
            Fact::World(WorldFact::ClockJumped { .. }) => "has a wrong clock",
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
                return self.scope_label(self.history.faults.get(fault)?);
            }
            _ => return None,
        };
        let word = state.rsplit(' ').next().unwrap_or(state);
        let label = Label::new(format!("{name} {state}"), Tone::Bad).or(format!("{name} {word}"));
        Some(label.or(format!("✗{name}")))
    }

    pub(super) fn scope_label(&self, scope: &FaultScope) -> Option<Label> {
        let effects =
            [(&scope.cut, "cut off"), (&scope.lossy, "packet loss"), (&scope.slow, "slow link")];
        let (process, effect) = match effects.into_iter().find(|(links, _)| !links.is_empty()) {
            Some((links, effect)) => {
                let ends = || links.iter().flat_map(|(from, to)| [*from, *to]);
                let busiest = ends().max_by_key(|end| ends().filter(|it| it == end).count())?;
                let is_alone = links.iter().all(|(from, to)| [from, to].contains(&&busiest));
                if !is_alone && !scope.cut.is_empty() {
                    return Some(Label::new("network partition", Tone::Bad).or("split"));
                }
                (busiest, effect)
            }
            None => (scope.disk?.0, "disk fault"),
        };
        let name = self.names.process(process);
        Some(Label::new(format!("{name} {effect}"), Tone::Bad).or(effect).or(format!("✗{name}")))
    }

    fn wait_lane(&self, events: &[Event]) -> Lane {
        let position = |at: Instant| self.time_position(events, at);
        let span = |WaitPeriod { from, to, reason, brief, .. }: &WaitPeriod| {
            let label = Label::new(reason, Tone::Leader).or(brief.as_ref().unwrap_or(reason));
            Span::new((position(*from), position(*to)), label, None)
        };
        Lane { name: WAITS.to_owned(), spans: self.waits.iter().map(span).collect() }
    }
}

fn ends_fault(start: &Event, later: &Event) -> bool {
    match (&start.fact, &later.fact) {
        (
            Fact::Fault(FaultFact::FaultStruck { fault, .. }),
            Fact::Fault(FaultFact::FaultHealed { fault: healed, .. }),
        ) => fault == healed,
        _ if start.process != later.process => false,
        (Fact::World(WorldFact::ClockJumped { .. }), fact) => {
            matches!(fact, Fact::World(WorldFact::ClockJumped { .. }))
        }
        (Fact::World(_), fact) => {
            matches!(
                fact,
                Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {})
            )
        }
        _ => false,
    }
}
