//! Draws the producers and the readers, with the arrows that connect them to the partitions' leaders.

use tribunal::event::Acks;
use tribunal::ids::{Offset, ProcessId};
use tribunal::scenario::Layer;
use tribunal::time::Duration;
use tribunal::trace::view::{ProcessState, TransactionOutcome, TransactionRole};

use super::legend::Symbol;
use super::logs::PartitionSnapshot;
use super::servers::outage;
use super::{Painter, RecordRoute};
use crate::flow::frame::{CardKind, Marker, Tone};
use crate::flow::history::SLOW_ACK;
use crate::flow::layout::{Block, Layout, SubscriberPlacement};
use crate::flow::participants::{FlowProducer, Subscriber, columns};
use crate::flow::phrases::{first_that_fits, format_duration, format_tenths, width};
use crate::flow::scale::Cells;

/// The client that consumes a partition for a reader, and what it is doing.
struct PartitionOwner {
    name: String,
    process: Option<ProcessId>,
    /// A description of the client's state in several lengths, or nothing if it is consuming.
    status: Vec<String>,
    tone: Tone,
}

impl Painter<'_> {
    /// Draws the headings of the producers' and the readers' columns.
    pub(super) fn titles(&mut self, layout: &Layout, y: i32, with_subscribers: bool) {
        if layout.producer_width > 0 {
            self.text((1, y), if layout.producers.len() == 1 { "Producer" } else { "Producers" }, Tone::Dim);
        }
        let subscribers: Vec<&Subscriber> = layout
            .subscribers
            .iter()
            .filter_map(|it| self.flow.participants.subscribers.get(*it))
            .filter(|_| with_subscribers)
            .collect();
        if subscribers.len() > 1 && !layout.is_table {
            self.text((layout.subscriber_x, y), "Consumers", Tone::Dim);
            return;
        }
        let has_room = subscribers.iter().all(|subscriber| width(&subscriber.name) + 6 < layout.subscriber_width);
        for (column, subscriber) in (0..).zip(subscribers) {
            let titles = match subscriber.group() {
                Some(_) => [format!("{}{}", if has_room { "Group " } else { "" }, subscriber.name), subscriber.name.clone()],
                None => ["Consumer".to_owned(), String::new()],
            };
            self.text(
                (layout.subscriber_x + column * layout.subscriber_width, y),
                first_that_fits(&titles, layout.subscriber_width - 1),
                Tone::Dim,
            );
        }
    }

    /// Returns a word or two for a client that is not working normally.
    pub(super) fn problem_label(&self, process: ProcessId) -> Option<&'static str> {
        let process_view = self.view.process(process);
        let problem =
            self.flow.history.problems.get(&process).and_then(|problems| problems.at(self.step)).filter(|it| !it.is_empty());
        match process_view.map(|process_view| process_view.state) {
            Some(ProcessState::Stopped) => Some("closed"),
            _ => process_view.and_then(outage).or(problem.copied()),
        }
    }

    pub(super) fn producers(&mut self, layout: &Layout) {
        for (ordinal, (index, y)) in layout.producers.iter().copied().enumerate() {
            let Some(producer) = self.flow.participants.producers.get(index) else { continue };
            let (acks, status) = (acks(producer.acks), self.send_state(producer));
            let is_down = self.view.process(producer.process).and_then(outage).is_some();
            let kind = if is_down { CardKind::Down } else { CardKind::Process };
            let start = if layout.producer_width == 0 {
                let texts = [
                    ("Producer".to_owned(), Tone::Dim),
                    (producer.name.clone(), Tone::Client),
                    (acks.to_owned(), Tone::Dim),
                    status,
                ];
                let end = self.texts((layout.label_x, y), (2, layout.columns - 1), texts);
                self.card((layout.label_x, y), (end - layout.label_x, 1), kind);
                self.process_target(producer.process, (layout.label_x, y), end - layout.label_x);
                layout.label_x - 2
            } else {
                self.card((1, y), (layout.producer_width - 1, layout.producer_rows), kind);
                self.process_target(producer.process, (1, y), layout.producer_width - 1);
                let mut end = self.text((1, y), first_that_fits(&[&producer.name], layout.producer_width - 1), Tone::Client);
                if layout.producer_rows == 3 {
                    self.text((1, y + 1), acks, Tone::Dim);
                } else if end + 1 + width(acks) < layout.producer_width {
                    end = self.text((end + 1, y), acks, Tone::Dim);
                }
                self.text((1, y + layout.producer_rows - 1), first_that_fits(&[status.0], layout.producer_width - 1), status.1);
                end + 1
            };
            let x = 1 + layout.producer_width + columns(ordinal % 3);
            let has_started =
                self.view.process(producer.process).is_none_or(|process_view| process_view.state != ProcessState::NotStarted);
            for block in layout.blocks.iter().filter(|block| has_started && producer.partition_rows.contains(&block.partition_row))
            {
                self.write_arrow(layout, (producer, block), [(start, y), (x, y)]);
            }
        }
    }

    fn write_arrow(&mut self, layout: &Layout, (producer, block): (&FlowProducer, &Block), [start, corner]: [(i32, i32); 2]) {
        let Some(partition_row) = self.flow.participants.partition_rows.get(block.partition_row) else { return };
        let Some(partition) = self.view.partition(partition_row.id).filter(|it| it.committed.is_some() && !it.is_deleted) else {
            return;
        };
        // A producer with outdated metadata still writes to a leader that has been replaced.
        let is_from_producer = |transfer: &&super::Transfer| {
            (transfer.partition, transfer.route) == (partition_row.id, RecordRoute::Write(producer.process))
        };
        let written = self.transfers.iter().filter(is_from_producer).find_map(|transfer| transfer.broker);
        let Some(leader) = written.or(partition.leader_id()) else { return };
        let row = partition_row.brokers.iter().position(|broker| *broker == leader).filter(|_| block.is_expanded).unwrap_or(0);
        let Some(y) = block.logs.get(row).copied() else { return };
        let path = vec![start, corner, (corner.0, y), (layout.label_x - 2, y)];
        let endpoints = Some([producer.process, ProcessId::Broker(leader)]);
        self.arrow(
            (partition_row.id, RecordRoute::Write(producer.process)),
            path,
            endpoints,
            (corner.0 + (start.0 - corner.0).signum(), corner.1),
        );
    }

    /// Describes the state of a producer's sends.
    fn send_state(&self, producer: &FlowProducer) -> (String, Tone) {
        let send_state =
            self.flow.history.send_state.get(&producer.process).and_then(|it| it.at(self.step)).copied().unwrap_or_default();
        let waited = send_state.pending_since.map(|since| self.view.at().since(since));
        match (self.problem_label(producer.process), waited) {
            (Some(note), _) => (note.to_owned(), Tone::Bad),
            (None, Some(waited)) if waited >= SLOW_ACK => (format!("waits {}", format_tenths(waited)), Tone::Bad),
            _ if send_state.failed > 0 => (format!("{} failed", send_state.failed), Tone::Bad),
            _ if send_state.acknowledged == 0 => (String::new(), Tone::Dim),
            _ if !self.flow.is_low_traffic => (format!("takes {}", format_duration(send_state.latency)), Tone::Plain),
            _ => (format!("{} acked", send_state.acknowledged), Tone::Plain),
        }
    }

    pub(super) fn subscriber(
        &mut self,
        layout: &Layout,
        (block, snapshot): (&Block, &PartitionSnapshot<'_>),
        placement: SubscriberPlacement,
    ) {
        let Some(subscriber) = self.flow.participants.subscribers.get(placement.subscriber) else { return };
        let owner = self.owner(subscriber, (placement.subscriber, block.partition_row), snapshot);
        let lag = self.flow.history.lag(&self.flow.participants, self.view, (placement.subscriber, block.partition_row), self.step);
        let is_below = layout.is_narrow && !layout.is_table;
        let (at, available) =
            (placement.label, if is_below { layout.columns - 6 - placement.label.0 } else { layout.subscriber_width - 1 });
        let name = match (subscriber.group(), layout.is_table || (layout.subscribers.len() == 1 && !is_below)) {
            (Some(_), false) if owner.name.is_empty() => subscriber.name.clone(),
            (Some(_), false) => format!("{} in {}", owner.name, subscriber.name),
            _ => owner.name.clone(),
        };
        let name = first_that_fits(&[name], if layout.is_table { available } else { available - 7 });
        let gap = if name.is_empty() {
            0
        } else if layout.is_table && available < 14 {
            1
        } else {
            2
        };
        let isolation =
            owner.process.filter(|_| self.focus.has(Layer::Transactions) && subscriber.group().is_none() && !layout.is_table);
        let (status, tone) = match isolation {
            _ if !owner.status.is_empty() => (owner.status.clone(), owner.tone),
            Some(process) if self.flow.read_committed.contains(&process) => (vec!["read_committed".to_owned()], Tone::Plain),
            Some(_) => (vec!["read_uncommitted".to_owned()], Tone::Plain),
            None => (vec![format!("lag {lag}")], if lag == 0 { Tone::Dim } else { Tone::Plain }),
        };
        let x = self.text(at, name, Tone::Client) + gap;
        let status = status.into_iter().find(|status| x + width(status) <= at.0 + available);
        let end = status.map_or(x - gap, |status| self.text((x, at.1), status, tone));
        let kind = if owner.tone == Tone::Bad { CardKind::Down } else { CardKind::Process };
        self.card(at, (if is_below { end - at.0 } else { available - i32::from(layout.is_table && !layout.is_narrow) }, 1), kind);
        owner.process.into_iter().for_each(|process| self.process_target(process, at, available));
        match placement.track {
            Some(y) if subscriber.is_share_group => self.share_track(snapshot, subscriber, y),
            Some(y) => self.track(layout, (block, snapshot), placement.subscriber, y),
            None => {}
        }
        // In a table, one arrow leads to the row's first reader.
        let is_first = block.subscribers.first().is_some_and(|first| first.subscriber == placement.subscriber);
        if !layout.is_table || is_first {
            let after = match layout.cells {
                Cells::Bar { .. } => snapshot.scale.nearest(snapshot.partition.end()) + 3,
                _ => snapshot.scale.nearest(Offset(u64::MAX)) + 2,
            };
            let (x, tip) = if is_below { (layout.columns - 1, end + 1) } else { (layout.subscriber_x - 3, at.0 - 2) };
            let path = vec![(after.min(x), snapshot.y), (x, snapshot.y), (x, at.1), (tip, at.1)];
            let endpoints =
                owner.process.zip(snapshot.partition.leader_id()).map(|(client, leader)| [ProcessId::Broker(leader), client]);
            self.arrow((snapshot.partition_row.id, RecordRoute::Read(placement.subscriber)), path, endpoints, (x, at.1));
        }
    }

    fn owner(&self, subscriber: &Subscriber, track: (usize, usize), snapshot: &PartitionSnapshot<'_>) -> PartitionOwner {
        let status = |note: Option<&str>| note.map(str::to_owned).into_iter().collect::<Vec<_>>();
        let client = |process: ProcessId| {
            let is_paused = snapshot.partition.consumer_view(process).is_some_and(|subscriber| subscriber.is_paused);
            let note = self.problem_label(process).or(is_paused.then_some("paused"));
            PartitionOwner {
                name: self.name(process),
                process: Some(process),
                status: status(note),
                tone: note.map_or(Tone::Plain, |_| Tone::Bad),
            }
        };
        let waiting =
            |name: &str, note| PartitionOwner { name: name.to_owned(), process: None, status: status(Some(note)), tone: Tone::Dim };
        let Some(id) = subscriber.group() else {
            let has_started = self.flow.history.tracks.get(&track).is_some_and(|track| track.position.at(self.step).is_some());
            return match subscriber.members.first() {
                _ if !has_started => {
                    PartitionOwner { status: vec!["not started".to_owned(), "waiting".to_owned()], ..waiting(&subscriber.name, "") }
                }
                Some(process) => client(*process),
                None => PartitionOwner { name: subscriber.name.clone(), process: None, status: Vec::new(), tone: Tone::Plain },
            };
        };
        if let Some(shares) = self.flow.history.share_group(subscriber) {
            // The arrow can only have one end, so it leads to any member that is running.
            let process = subscriber.members.iter().copied().find(|member| self.problem_label(*member).is_none());
            let name = tribunal::event::counted(shares.size.total(self.step), "member");
            return PartitionOwner { name, process, status: Vec::new(), tone: Tone::Plain };
        }
        let group = self.view.group(id);
        if subscriber.members.is_empty() {
            let member = group.and_then(|group| group.target_of(snapshot.partition_row.id));
            let name = member.map(|member| self.flow.participants.clients.get(&member.member).unwrap_or(&member.member));
            let owner = |name: &str| PartitionOwner { name: name.to_owned(), process: None, status: Vec::new(), tone: Tone::Plain };
            return name.map_or_else(|| waiting("", "no owner"), |name| owner(&tribunal::event::keys::one_line(name.as_str())));
        }
        let ownerships = group
            .and_then(|group| group.owned(snapshot.partition_row.id))
            .map(|owned| owned.holdings.as_slice())
            .unwrap_or_default();
        let recent = || ownerships.iter().rev().take(8);
        match (recent().find(|ownership| ownership.end.is_none()), ownerships.last()) {
            (Some(ownership), _) => client(ownership.process),
            (None, Some(last)) if subscriber.members.len() == 1 && self.problem_label(last.process).is_some() => {
                client(last.process)
            }
            (None, Some(_)) => {
                let idle =
                    recent().filter_map(|ownership| ownership.end).max().map_or(Duration::ZERO, |end| self.view.at().since(end));
                let idle_label = (idle.as_millis() >= 100).then(|| format!("no owner {}", format_tenths(idle)));
                PartitionOwner {
                    name: String::new(),
                    process: None,
                    status: idle_label.into_iter().chain(["no owner".to_owned()]).collect(),
                    tone: Tone::Bad,
                }
            }
            (None, None) => waiting("", "no owner"),
        }
    }

    /// Draws how often a reader has consumed each record, and where it would continue after a restart.
    fn track(&mut self, layout: &Layout, (block, snapshot): (&Block, &PartitionSnapshot<'_>), index: usize, y: i32) {
        let (Some(subscriber), Some(track)) =
            (self.flow.participants.subscribers.get(index), self.flow.history.tracks.get(&(index, block.partition_row)))
        else {
            return;
        };
        let floor = track.floor.at(self.step).copied().unwrap_or_default();
        for slot in &snapshot.scale.slots {
            let cell = snapshot.main_log.record(slot.offset);
            let role = cell.zip(snapshot.transactions.as_ref()).and_then(|(cell, transactions)| transactions.role(&cell));
            let is_data = matches!(role, None | Some(TransactionRole::Record(TransactionOutcome::Committed)));
            let is_compacted = cell.is_none() && slot.offset >= snapshot.main_log.start;
            let (glyph, tone, symbol) = match track.times_consumed(slot.offset, cell.map(|cell| cell.digest), self.step) {
                _ if is_compacted => continue,
                0 if slot.offset < floor && is_data => {
                    (first_that_fits(&["skipped", "skip", "!"], slot.width), Tone::Bad, Symbol::Skipped)
                }
                0 => continue,
                1 => ("✓".to_owned(), Tone::Good, if subscriber.reports_processing { Symbol::Processed } else { Symbol::Read }),
                times => (
                    first_that_fits(&[format!("{times}×"), times.min(9).to_string()], slot.width),
                    Tone::Bad,
                    Symbol::Repeated(slot.width > 1),
                ),
            };
            self.symbols.extend((width(&glyph) < 4).then_some(symbol));
            self.note((slot.x, y), slot.width, glyph, tone);
        }
        let (offset, marker) = match subscriber.group() {
            Some(group) => (snapshot.partition.committed_by(group), Marker::Committed),
            // The check marks already show the position of a consumer that has no group.
            None => (track.position.at(self.step).copied().filter(|_| matches!(layout.cells, Cells::Bar { .. })), Marker::Position),
        };
        let x = offset.and_then(|offset| snapshot.scale.column(offset));
        x.into_iter().for_each(|x| self.marker((x, y), marker));
        // A bar has no room for a mark below each record, so the track states the totals next to the marker.
        let totals = self
            .flow
            .history
            .consumption
            .get(index)
            .filter(|_| snapshot.scale.slots.is_empty() && subscriber.partition_rows.len() == 1);
        let totals = totals.map_or([0; 2], |totals| [totals.repeated.total(self.step), totals.skipped.total(self.step)]);
        let notes = totals.into_iter().zip(["repeated", "skipped"]).filter(|(count, _)| *count > 0);
        let text = notes.map(|(count, note)| format!("{count} {note}")).collect::<Vec<_>>().join(", ");
        let start = x.filter(|x| *x <= layout.log_x + width(&text)).map_or(layout.log_x, |x| x + 2);
        if start + width(&text) <= layout.log_x + layout.log_width {
            self.text((start, y), text, Tone::Bad);
        }
    }
}

fn acks(acks: Acks) -> &'static str {
    match acks {
        Acks::None => "acks=0",
        Acks::Leader => "acks=1",
        Acks::All => "acks=all",
    }
}
