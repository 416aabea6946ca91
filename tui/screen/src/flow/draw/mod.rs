//! Fills the layout with the state of the cluster at one step.

mod clients;
mod legend;
mod logs;
pub(super) mod panels;
mod servers;
mod shares;

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::{ClientFact, Event, Fact, LogFact, ShareFact, event_at};
use tribunal::ids::{BrokerId, Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal::trace::View;
use tribunal::trace::view::ProcessView;

use super::focus::{FlowOptions, Focus};
use super::frame::{ArrowState, CardKind, FlowFrame, GridPoint, Item, Marker, Move, Shape, Target, Tone};
use super::layout::Layout;
use super::participants::label;
use super::phrases::{first_that_fits, width};
use super::{Flow, FlowStep, StepKind};
use legend::Symbol;

/// The maximum number of records that are highlighted at one step.
const CURRENT_MAX: usize = 32;
/// The maximum number of records that travel at one step.
const MOVES_MAX: usize = 6;

/// The arrow along which a record travels. The partition is given separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RecordRoute {
    Write(ProcessId),
    Replicate(BrokerId),
    /// The arrow to the reader with this index.
    Read(usize),
}

/// A record that the current step concerns.
#[derive(Clone, Copy, Debug)]
struct Transfer {
    partition: TopicPartition,
    route: RecordRoute,
    /// The record's offset, or `None` if the record has not reached a log.
    offset: Option<Offset>,
    digest: Option<Digest>,
    /// The broker that stores or acknowledges the record.
    broker: Option<BrokerId>,
    /// The process that reports the transfer.
    process: ProcessId,
    is_acknowledgment: bool,
}

/// The state of a network link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum LinkState {
    Healthy,
    Slow,
    Failed,
}

struct Painter<'a> {
    flow: &'a Flow,
    events: &'a [Event],
    view: &'a View,
    step: Step,
    focus: &'a Focus,
    options: &'a FlowOptions,
    frame: FlowFrame,
    /// The symbols that the frame contains, for the legend.
    symbols: BTreeSet<Symbol>,
    transfers: Vec<Transfer>,
    /// The paths of the arrows along which records travel.
    paths: BTreeMap<(TopicPartition, RecordRoute), Vec<GridPoint>>,
    /// The cell of each record that travels, by the index of its transfer.
    cells: BTreeMap<usize, GridPoint>,
}

pub(super) fn frame(flow: &Flow, events: &[Event], view: &View, step: Step, options: &FlowOptions) -> FlowFrame {
    let focus = flow.focus(step, options);
    let current = flow.index_of(step).and_then(|index| flow.steps.get(index));
    let mut painter = Painter {
        flow,
        events,
        view,
        step,
        focus: &focus,
        options,
        frame: FlowFrame { columns: options.columns, ..FlowFrame::default() },
        symbols: BTreeSet::new(),
        transfers: current.map(|current| transfers(flow, events, current)).unwrap_or_default(),
        paths: BTreeMap::new(),
        cells: BTreeMap::new(),
    };
    let top = painter.servers();
    if focus.partition_rows.is_empty() {
        let sentence = match flow.is_live {
            true => ["The cluster has no topic yet.", "No topic yet."],
            false => ["This run has no topic, so there are no records to show.", "This run has no topic."],
        };
        painter.text((1, top + 1), first_that_fits(&sentence, options.columns - 2), Tone::Plain);
        return FlowFrame { rows: top + 2, ..painter.frame };
    }
    let layout = Layout::new(flow, &focus, options, top, current.and_then(|current| current.subscriber));
    layout.blocks.iter().for_each(|block| painter.block(&layout, block));
    painter.producers(&layout);
    painter.omissions(&layout);
    painter.panels(&layout);
    painter.legend(&layout);
    let moves = painter.moves();
    painter.frame.items.sort_by_key(|item| item.shape.depth());
    FlowFrame { rows: layout.rows, moves, ..painter.frame }
}

fn transfers(flow: &Flow, events: &[Event], current: &FlowStep) -> Vec<Transfer> {
    let mut all = Vec::new();
    for event in current.events.iter().take(CURRENT_MAX).filter_map(|step| event_at(events, *step)) {
        let broker = match (event.process, &event.fact) {
            (ProcessId::Broker(broker), _) => Some(broker),
            (_, Fact::Client(ClientFact::SendAcknowledged { by, .. })) => *by,
            _ => None,
        };
        let (write, read) = (RecordRoute::Write(event.process), flow.participants.subscriber_of(event).map(RecordRoute::Read));
        let mut add = |partition: &TopicPartition, route: Option<RecordRoute>, offset, digest| {
            let (process, is_acknowledgment) = (event.process, current.kind == StepKind::Acknowledge);
            all.extend(route.map(|route| Transfer {
                partition: *partition,
                route,
                offset,
                digest,
                broker,
                process,
                is_acknowledgment,
            }));
        };
        match &event.fact {
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                for record in batch.records.iter().take(CURRENT_MAX) {
                    let producer = flow.history.batch_producers.get(&event.step).copied().map(RecordRoute::Write);
                    add(partition, producer, Some(record.offset), Some(record.digest));
                }
            }
            Fact::Log(LogFact::RecordsReplicated { partition, batch, .. }) => {
                let records = batch.records.iter().take(CURRENT_MAX);
                records.for_each(|record| {
                    add(partition, broker.map(RecordRoute::Replicate), Some(record.offset), Some(record.digest));
                });
            }
            Fact::Client(ClientFact::SendInvoked { partition, record, .. }) => {
                add(partition, Some(write), None, Some(record.digest));
            }
            Fact::Client(ClientFact::SendRetried { partition, .. }) => {
                add(partition, Some(write), None, flow.history.outcomes.get(&event.step).map(|(digest, _)| *digest));
            }
            Fact::Client(ClientFact::SendAcknowledged { partition, offset: offset @ Some(_), digest, .. }) => {
                add(partition, Some(write), *offset, Some(*digest));
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                poll.records.iter().take(CURRENT_MAX).for_each(|it| add(&poll.partition, read, Some(it.offset), Some(it.digest)));
            }
            Fact::Client(ClientFact::RecordProcessed { partition, offset, digest }) => {
                add(partition, read, Some(*offset), Some(*digest));
            }
            Fact::Client(ClientFact::RecordsFetched { partition, from, to, .. }) => {
                (from.0..to.0).take(CURRENT_MAX).for_each(|offset| add(partition, read, Some(Offset(offset)), None));
            }
            Fact::Share(ShareFact::RecordsAcquired { partition, records, .. }) => {
                let offsets = records.iter().flat_map(|range| range.first.0..=range.last.0);
                offsets.take(CURRENT_MAX).for_each(|offset| add(partition, read, Some(Offset(offset)), None));
            }
            _ => {}
        }
    }
    all.truncate(CURRENT_MAX);
    all
}

impl Painter<'_> {
    fn add_shape(&mut self, at: GridPoint, shape: Shape) {
        self.frame.items.push(Item { shape, at });
    }

    /// Adds a text, and returns the column after it.
    fn text(&mut self, at: GridPoint, text: impl Into<String>, tone: Tone) -> i32 {
        let text: String = text.into();
        let end = at.0 + width(&text);
        if !text.is_empty() {
            self.add_shape(at, Shape::Text { text, tone });
        }
        end
    }

    /// Adds texts from left to right, `gap` columns apart. The first text is truncated if necessary, and any other text is omitted
    /// unless it ends before the column `end`.
    fn texts(&mut self, (mut x, y): GridPoint, (gap, end): (i32, i32), texts: impl IntoIterator<Item = (String, Tone)>) -> i32 {
        for (index, (text, tone)) in texts.into_iter().filter(|(text, _)| !text.is_empty()).enumerate() {
            if index == 0 || x + width(&text) <= end {
                x = self.text((x, y), first_that_fits(&[text], end - x), tone) + gap;
            }
        }
        x - gap
    }

    /// Adds a text that is centered in `width` columns.
    fn note(&mut self, at: GridPoint, width: i32, text: String, tone: Tone) {
        if !text.is_empty() {
            self.add_shape(at, Shape::Note { text, tone, width });
        }
    }

    fn marker(&mut self, at: GridPoint, marker: Marker) {
        self.symbols.insert(Symbol::Marker(marker));
        self.add_shape(at, Shape::Marker(marker));
    }

    fn card(&mut self, at: GridPoint, (width, height): (i32, i32), kind: CardKind) {
        self.add_shape(at, Shape::Card { width, height, kind });
    }

    /// Makes a process clickable in a live run.
    fn process_target(&mut self, process: ProcessId, at: GridPoint, width: i32) {
        self.frame.targets.extend(self.flow.is_live.then_some(Target::Process { process, at, width }));
    }

    fn name(&self, process: ProcessId) -> String {
        tribunal::event::keys::one_line(self.flow.names.process(process)).into_owned()
    }

    /// Returns the worse state of the two directions of a link.
    fn link(&self, from: ProcessId, to: ProcessId) -> LinkState {
        let effects = || self.view.faults().iter().filter_map(|fault| self.flow.history.faults.get(fault));
        let direction = |link: (ProcessId, ProcessId)| match () {
            () if self.view.is_link_down(link.0, link.1) || effects().any(|effect| effect.lossy.contains(&link)) => {
                LinkState::Failed
            }
            () if effects().any(|effect| effect.slow.contains(&link)) => LinkState::Slow,
            () => LinkState::Healthy,
        };
        direction((from, to)).max(direction((to, from)))
    }

    /// Adds the arrow of a route. `endpoints` are the processes that it connects, if both exist. If their link has failed, a marker is
    /// drawn at `failure`.
    fn arrow(
        &mut self,
        route: (TopicPartition, RecordRoute),
        mut path: Vec<GridPoint>,
        endpoints: Option<[ProcessId; 2]>,
        failure: GridPoint,
    ) {
        path.dedup();
        let link = endpoints.map(|[from, to]| self.link(from, to));
        let is_up =
            endpoints.is_some_and(|endpoints| endpoints.iter().all(|end| self.view.process(*end).is_none_or(ProcessView::is_up)));
        // A consumer that has lost its partition may still process records, but the arrow leads to the new owner.
        let is_end =
            |process| !matches!(process, ProcessId::Client(_)) || endpoints.is_none_or(|endpoints| endpoints.contains(&process));
        let is_active = self.transfers.iter().any(|it| (it.partition, it.route) == route && is_end(it.process));
        let state = match link {
            _ if is_active => ArrowState::Active,
            Some(LinkState::Healthy) if is_up => ArrowState::Idle,
            _ => ArrowState::Broken,
        };
        match (link, endpoints) {
            (Some(LinkState::Failed), _) => self.marker(failure, Marker::FailedLink),
            (_, Some(endpoints)) if is_up => self.frame.targets.push(Target::Link { ends: endpoints, path: path.clone() }),
            _ => {}
        }
        if is_active {
            self.paths.insert(route, path.clone());
        }
        self.add_shape((0, 0), Shape::Arrow { path, state });
    }

    fn color(&self, key: Option<&bytes::Bytes>) -> u8 {
        key.and_then(|key| self.flow.history.keys.get(key)).map_or(0, |key| key.color)
    }

    fn moves(&self) -> Vec<Move> {
        let to_move = |(index, transfer): (usize, &Transfer)| {
            let mut path = self.paths.get(&(transfer.partition, transfer.route))?.clone();
            match (self.cells.get(&index), transfer.route) {
                (Some(cell), RecordRoute::Read(_)) => path.insert(0, *cell),
                (Some(cell), _) => path.push(*cell),
                (None, _) => {}
            }
            if transfer.is_acknowledgment {
                path.reverse();
                return Some(Move { label: "ack".to_owned(), color: None, path });
            }
            let record = transfer.digest.and_then(|digest| self.flow.history.sent.get(&digest)).map(|sent| &sent.record);
            let key = record.and_then(|record| record.key.as_ref());
            Some(Move { label: key.map(label).unwrap_or_default(), color: Some(self.color(key)), path })
        };
        self.transfers.iter().enumerate().filter_map(to_move).take(MOVES_MAX).collect()
    }
}
