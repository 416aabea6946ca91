//! The view model of the Messages view, which selects the rows, lanes and messages in a window
//! around the cursor.
//!
//! A row holds one event and the related events in the same process, such as a message delivery
//! with its effects or several consecutive sends. A row never spans the cursor.
//!
//! Invariant: the diagram is a pure function of the run, the cursor and the window size. The time
//! needed to compute the diagram depends on the window size, not on the length of the run.

use std::cmp::Ordering;

use tribunal_core::event::{Event, Fact, FaultFact, NetworkFact, ReplicaFact, Symbol, event_at};
use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::sorted::{SortedMap, StableSort};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::Names;

use super::index::{MessageIndex, message_at};
use tribunal_core::trace::narration::label::{self, LabelContext};

/// The minimum time between two rows for the gap to be shown as a separate pause row.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The maximum number of events in one diagram row. A row with more events is split.
const EVENTS_PER_ROW: usize = 16;
/// The number of steps before the visible window that are searched for messages that are in flight
/// during the whole window.
const LOOKBACK_STEPS: usize = 256;
/// The maximum number of columns for in-flight messages on one side of a process's vertical line.
/// If more messages are in flight, the extra messages share the last column.
const SLOTS_MAX: usize = 4;

/// The part of a run that a diagram shows.
#[derive(Clone, Copy)]
pub struct DiagramWindow<'a> {
    pub events: &'a [Event],
    pub names: &'a Names,
    pub index: &'a MessageIndex,
    pub cursor: Step,
    /// The last step that may be shown.
    pub horizon: Step,
    /// Whether routine messages are included.
    pub with_routine: bool,
    pub rows: usize,
    /// The maximum number of lanes (the vertical lines that represent processes).
    pub lanes: usize,
    /// The maximum number of process lanes that leaves enough room for labels. The diagram has more
    /// lanes only if the visible events involve more processes.
    pub lanes_with_room: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diagram {
    pub lanes: Vec<ProcessLifeline>,
    pub rows: Vec<DiagramRow>,
    pub flights: Vec<DiagramArrow>,
}

/// A vertical line in the sequence diagram. The line represents either one process or all processes
/// that have no dedicated line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessLifeline {
    Process(ProcessId),
    Others(Vec<ProcessId>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiagramRow {
    /// The first and last events of the row (inclusive). A row that represents a time gap uses the
    /// steps of the next row.
    pub first: Step,
    pub last: Step,
    pub at: Instant,
    /// Whether the row is before, at or after the cursor.
    pub side: Ordering,
    pub content: RowContent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowContent {
    /// The time that passes between two rows.
    Pause(Duration),
    /// Messages are sent or delivered, or a process changes state.
    Events(Vec<Note>),
    /// A simulator event, such as an injected fault.
    World(String),
}

/// An event that is local to one process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    pub lane: usize,
    pub mark: Symbol,
    /// Alternative labels, longest first.
    pub words: Vec<String>,
}

/// A message between two processes in the diagram. The `sent` and `end` fields are row indexes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiagramArrow {
    pub from: usize,
    pub to: usize,
    /// The row in which the message was sent, or `None` if it was sent before the window.
    pub sent: Option<usize>,
    /// The row in which the message was delivered or lost, or `None` if that happens after the
    /// window or never.
    pub end: Option<usize>,
    pub is_lost: bool,
    /// Whether a fault delays the message.
    pub is_late: bool,
    /// The column in which the message is drawn while it is in flight, counted outward from the
    /// receiver's vertical line.
    pub slot: usize,
    /// Alternative labels, longest first.
    pub words: Vec<String>,
}

/// Events that share a row.
#[derive(Clone, Debug)]
struct EventGroup<'a> {
    events: Vec<&'a Event>,
    side: Ordering,
}

impl EventGroup<'_> {
    fn first(&self) -> Option<&Event> {
        self.events.first().copied()
    }

    /// Returns whether the next event in the window belongs in this row.
    fn accepts(&self, next: &Event, side: Ordering) -> bool {
        let (Some(first), Some(last)) = (self.events.first(), self.events.last()) else {
            return true;
        };
        if side != self.side {
            return false;
        }
        if let Fact::Network(fact) = &next.fact {
            // A message that is dropped immediately shares the row in which it was sent.
            return matches!(
                fact,
                NetworkFact::MessageDropped { sent, .. }
                    if *sent == first.step && next.step == sent.next()
            );
        }
        let is_effect = next.trail.cause == first.step
            && match &first.fact {
                Fact::Network(NetworkFact::MessageDelivered { .. }) => {
                    next.process == first.process
                }
                Fact::Fault(_) => true,
                _ => false,
            };
        let is_repeated =
            next.process == last.process && next.fact.tag() == last.fact.tag() && self.is_local();
        is_effect || is_repeated
    }

    fn is_local(&self) -> bool {
        self.events.iter().all(|event| !matches!(event.fact, Fact::Network(_) | Fact::Fault(_)))
    }
}

impl<'a> DiagramWindow<'a> {
    #[must_use]
    pub fn diagram(self) -> Diagram {
        let groups = self.groups();
        let lifelines = self.choose_lifelines(&groups);
        let mut rows: Vec<DiagramRow> = Vec::new();
        let mut row_of = SortedMap::new();
        for group in &groups {
            let (Some(first), Some(last)) = (group.events.first(), group.events.last()) else {
                continue;
            };
            let row = |content| DiagramRow {
                first: first.step,
                last: last.step,
                at: first.at,
                side: group.side,
                content,
            };
            if let Some(pause) = rows
                .last()
                .map(|before| first.at.since(before.at))
                .filter(|pause| *pause >= PAUSE_MIN)
            {
                let side = if group.side == Ordering::Greater {
                    Ordering::Greater
                } else {
                    Ordering::Less
                };
                rows.push(DiagramRow { side, ..row(RowContent::Pause(pause)) });
            }
            row_of.extend(group.events.iter().map(|event| (event.step, rows.len())));
            rows.push(row(self.content(group, &lifelines)));
        }
        let arrows = self.arrows(&groups, &lifelines, &row_of);
        Diagram { lanes: lifelines, rows, flights: arrows }
    }

    fn label_context(self) -> LabelContext<'a> {
        LabelContext {
            events: self.events,
            names: self.names,
            names_partition: self.index.has_many_partitions(),
        }
    }

    /// Returns the event groups that fit in the window, with the cursor in the lower half.
    fn groups(self) -> Vec<EventGroup<'a>> {
        let steps = self.index.steps(self.with_routine);
        let current = steps.partition_point(|step| *step < self.cursor);
        let next = steps.partition_point(|step| *step <= self.cursor);
        let is_shown = |step: &&Step| {
            event_at(self.events, **step).is_some_and(|event| {
                event.step <= self.horizon
                    && (self.with_routine || self.index.is_important_at(event, self.horizon))
            })
        };
        let scan_limit = self.rows * EVENTS_PER_ROW;
        let mut past: Vec<Step> = steps
            .get(..current)
            .unwrap_or(&[])
            .iter()
            .rev()
            .take(scan_limit)
            .filter(is_shown)
            .copied()
            .collect();
        past.reverse();
        let later =
            steps.get(next..).unwrap_or(&[]).iter().take(scan_limit).filter(is_shown).copied();
        // The event at the cursor always gets a row, even if it is routine.
        let all = past.into_iter().chain([self.cursor]).chain(later);
        let mut groups: Vec<EventGroup<'a>> = Vec::new();
        for event in all.filter_map(|step| event_at(self.events, step)) {
            let side = if event.step > self.cursor { Ordering::Greater } else { Ordering::Less };
            match groups.last_mut().filter(|group| group.accepts(event, side)) {
                Some(group) => group.events.push(event),
                None => groups.push(EventGroup { events: vec![event], side }),
            }
        }
        let Some(now) = groups.iter().rposition(|group| group.side == Ordering::Less) else {
            return groups;
        };
        if let Some(group) = groups.get_mut(now) {
            group.side = Ordering::Equal;
        }
        self.fit_to_window(&groups, now)
    }

    /// Returns the event groups around `now` that fit in the window, allowing one row for each time
    /// gap between groups.
    fn fit_to_window(self, groups: &[EventGroup<'a>], now: usize) -> Vec<EventGroup<'a>> {
        let at = |index: usize| {
            groups.get(index).and_then(EventGroup::first).map_or(Instant::ZERO, |event| event.at)
        };
        // Counts the rows that an event group needs, including the row for any preceding time gap.
        let rows = |index: usize| {
            1 + usize::from(index > 0 && at(index).since(at(index - 1)) >= PAUSE_MIN)
        };
        let (mut first, mut end, mut occupied) = (now, now + 1, 1);
        // Fill up to three fifths of the rows with events before the cursor, and the rest with
        // events after it. If there are too few later events, use the spare rows for earlier
        // events.
        for (max_rows, is_past) in
            [(self.rows * 3 / 5, true), (self.rows, false), (self.rows, true)]
        {
            loop {
                let (has_more, cost) = if is_past {
                    (first > 0, rows(first))
                } else {
                    (end < groups.len(), rows(end))
                };
                if !has_more || occupied + cost > max_rows {
                    break;
                }
                occupied += cost;
                if is_past {
                    first -= 1;
                } else {
                    end += 1;
                }
            }
        }
        groups.get(first..end).map(<[_]>::to_vec).unwrap_or_default()
    }

    /// Assigns lanes to the processes in the window, starting with the processes closest to the
    /// cursor. If there is room, the other processes get lanes too.
    fn choose_lifelines(self, groups: &[EventGroup<'a>]) -> Vec<ProcessLifeline> {
        let now = groups.iter().position(|group| group.side == Ordering::Equal).unwrap_or(0);
        let mut nearest: Vec<usize> = (0..groups.len()).collect();
        // Treat rows after the cursor as twice as far away, because past events matter more.
        nearest
            .stable_sort_by_key(|index| if *index > now { (index - now) * 2 } else { now - index });
        let mut participants: Vec<ProcessId> = Vec::new();
        for event in nearest
            .into_iter()
            .filter_map(|index| groups.get(index))
            .flat_map(|group| &group.events)
        {
            for process in [Some(event.process), self.peer(event)].into_iter().flatten() {
                if process != ProcessId::World && !participants.contains(&process) {
                    participants.push(process);
                }
            }
        }
        let mut others: Vec<ProcessId> =
            self.names.processes().map(|(process, _)| process).collect();
        others.retain(|process| *process != ProcessId::World && !participants.contains(process));
        let mut folded = Vec::new();
        if participants.len() > self.lanes {
            folded = participants.split_off(self.lanes.saturating_sub(1));
            folded.sort_unstable();
        } else {
            others.truncate(self.lanes_with_room.saturating_sub(participants.len()));
            participants.append(&mut others);
        }
        participants.stable_sort_by_key(|process| (self.column(*process), *process));
        let lifelines = participants.into_iter().map(ProcessLifeline::Process);
        lifelines.chain((!folded.is_empty()).then_some(ProcessLifeline::Others(folded))).collect()
    }

    /// Returns the left-to-right position of a process in the diagram. Producers are to the left of
    /// the servers, and other clients are to the right.
    fn column(self, process: ProcessId) -> u8 {
        match process {
            ProcessId::Client(_) if self.index.is_producer(process) => 0,
            ProcessId::World => 0,
            ProcessId::Broker(_) => 1,
            ProcessId::Controller(_) => 2,
            ProcessId::Client(_) => 3,
        }
    }

    /// Returns the process at the other end of a message.
    fn peer(self, event: &Event) -> Option<ProcessId> {
        match &event.fact {
            Fact::Network(
                NetworkFact::MessageSent { to, .. }
                | NetworkFact::MessageDropped { to, .. }
                | NetworkFact::MessageDuplicated { to, .. },
            ) => Some(*to),
            Fact::Network(NetworkFact::MessageDelivered { from, .. }) => Some(*from),
            _ => None,
        }
    }

    fn content(self, group: &EventGroup<'a>, lifelines: &[ProcessLifeline]) -> RowContent {
        let advances = group.events.iter().any(|event| {
            matches!(event.fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }))
        });
        let is_local = |event: &&&Event| match &event.fact {
            // The arrows already show the other network events.
            Fact::Network(fact) => matches!(fact, NetworkFact::RequestRefused { .. }),
            // Omit `ProduceCommitted` if the row has a high watermark update, which conveys the
            // same information.
            Fact::Replica(ReplicaFact::ProduceCommitted { .. }) => !advances,
            _ => event.process != ProcessId::World,
        };
        let local: Vec<&Event> = group.events.iter().filter(is_local).copied().collect();
        // Format only the last event of each kind, because a row may hold hundreds of events.
        let kinds = local.chunk_by(|previous, next| {
            (previous.process, previous.fact.tag()) == (next.process, next.fact.tag())
        });
        let notes: Vec<Note> = kinds.filter_map(|events| self.note(events, lifelines)).collect();
        let world = group.events.iter().find(|event| event.process == ProcessId::World);
        if let (Some(world), true) = (world, notes.is_empty()) {
            let labels = match &world.fact {
                // The full text of a fault starts with its time, which the row already shows.
                Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
                    self.names.fault_summary(*fault)
                }
                _ => {
                    label::event(world, self.label_context()).into_iter().next().unwrap_or_default()
                }
            };
            return RowContent::World(format!(
                "{} {labels}",
                label::symbol(world, self.label_context()).as_char()
            ));
        }
        RowContent::Events(notes)
    }

    /// Returns a single annotation that summarizes a series of events of the same kind in one
    /// process.
    fn note(self, events: &[&Event], lifelines: &[ProcessLifeline]) -> Option<Note> {
        let last = events.last()?;
        let lifeline = index_of(lifelines, last.process)?;
        let mut labels = label::event(last, self.label_context());
        if events.len() > 1 {
            labels = label::repeated(events.len(), &labels);
        }
        if matches!(lifelines.get(lifeline), Some(ProcessLifeline::Others(_))) {
            let name = self.names.process(last.process);
            labels.iter_mut().for_each(|labels| *labels = format!("{name} {labels}"));
        }
        Some(Note {
            lane: lifeline,
            mark: label::symbol(last, self.label_context()),
            words: labels,
        })
    }

    fn arrows(
        self,
        groups: &[EventGroup<'a>],
        lifelines: &[ProcessLifeline],
        row_of: &SortedMap<Step, usize>,
    ) -> Vec<DiagramArrow> {
        let mut departures: Vec<Step> = Vec::new();
        let steps = self.index.steps(self.with_routine);
        let first =
            groups.first().and_then(EventGroup::first).map_or(self.cursor, |event| event.step);
        let last = groups
            .last()
            .and_then(|group| group.events.last())
            .map_or(self.cursor, |event| event.step);
        let earlier = steps.get(..steps.partition_point(|step| *step < first)).unwrap_or(&[]);
        let is_in_flight = |step: &Step| {
            event_at(self.events, *step).is_some_and(|event| {
                matches!(event.fact, Fact::Network(NetworkFact::MessageSent { .. }))
                    && (self.with_routine || self.index.is_important_at(event, self.horizon))
                    && self.index.end(*step).is_none_or(|end| end > last)
            })
        };
        departures.extend(earlier.iter().rev().take(LOOKBACK_STEPS).copied().filter(is_in_flight));
        for event in groups.iter().flat_map(|group| &group.events) {
            let departure = match &event.fact {
                Fact::Network(
                    NetworkFact::MessageSent { .. } | NetworkFact::MessageDuplicated { .. },
                ) => Some(event.step),
                _ => self.index.departure(event),
            };
            departures.extend(departure);
        }
        departures.sort_unstable();
        departures.dedup();
        let mut arrows: Vec<DiagramArrow> =
            departures.into_iter().filter_map(|step| self.arrow(step, lifelines, row_of)).collect();
        assign_slots(&mut arrows);
        arrows
    }

    fn arrow(
        self,
        departure: Step,
        lifelines: &[ProcessLifeline],
        row_of: &SortedMap<Step, usize>,
    ) -> Option<DiagramArrow> {
        let event = event_at(self.events, departure)?;
        let send_step = match &event.fact {
            Fact::Network(NetworkFact::MessageDuplicated { sent, .. }) => *sent,
            _ => departure,
        };
        let (sent, message) = message_at(self.events, send_step)?;
        let to = self.peer(event)?;
        let end = self.index.end(departure).filter(|end| *end <= self.horizon);
        let is_lost = end.and_then(|end| event_at(self.events, end)).is_some_and(|event| {
            matches!(event.fact, Fact::Network(NetworkFact::MessageDropped { .. }))
        });
        let mut labels = label::message(sent, message, self.label_context());
        if send_step != departure {
            labels.iter_mut().for_each(|labels| *labels = format!("duplicate {labels}"));
        }
        let (from_lifeline, to_lifeline) =
            (index_of(lifelines, event.process)?, index_of(lifelines, to)?);
        let name = |lifeline: usize, process: ProcessId| {
            matches!(lifelines.get(lifeline), Some(ProcessLifeline::Others(_)))
                .then(|| self.names.process(process).into_owned())
        };
        if let Some(name) = name(from_lifeline, event.process) {
            labels.iter_mut().for_each(|labels| *labels = format!("{name}: {labels}"));
        }
        if let Some(name) = name(to_lifeline, to) {
            labels.iter_mut().for_each(|labels| *labels = format!("{labels} to {name}"));
        }
        Some(DiagramArrow {
            from: from_lifeline,
            to: to_lifeline,
            sent: row_of.get(&departure).copied(),
            end: end.and_then(|end| row_of.get(&end).copied()),
            is_lost,
            is_late: self.index.is_late(send_step, self.horizon),
            slot: 0,
            words: labels,
        })
    }
}

fn index_of(lifelines: &[ProcessLifeline], process: ProcessId) -> Option<usize> {
    lifelines.iter().position(|lifeline| match lifeline {
        ProcessLifeline::Process(candidate) => *candidate == process,
        ProcessLifeline::Others(folded) => folded.contains(&process),
    })
}

/// Assigns each in-flight message to the free column that is closest to the receiver's vertical
/// line.
fn assign_slots(arrows: &mut [DiagramArrow]) {
    let mut occupied: SortedMap<(usize, bool, usize), Vec<(usize, usize)>> = SortedMap::new();
    for arrow in arrows {
        let rows = (arrow.sent.unwrap_or(0), arrow.end.unwrap_or(usize::MAX));
        let from_left = arrow.from < arrow.to;
        let is_free = |slot: &usize| {
            let used = occupied.get(&(arrow.to, from_left, *slot));
            used.is_none_or(|used| {
                used.iter().all(|(first, last)| rows.0 > *last || rows.1 < *first)
            })
        };
        arrow.slot = (0..SLOTS_MAX).find(is_free).unwrap_or(SLOTS_MAX - 1);
        occupied.entry((arrow.to, from_left, arrow.slot)).or_default().push(rows);
    }
}
