//! Draws the producers and the readers, with the arrows that connect them to the partitions' leaders.

use tribunal::event::Acks;
use tribunal::ids::{Offset, ProcessId};
use tribunal::scenario::Layer;
use tribunal::time::Duration;
use tribunal::trace::view::{ProcessState, TransactionOutcome, TransactionRole};

use super::legend::Symbol;
use super::logs::Shown;
use super::servers::outage;
use super::{Painter, RecordRoute};
use crate::flow::cast::{FlowProducer, Subscriber, columns};
use crate::flow::frame::{CardKind, Marker, Tone};
use crate::flow::history::SLOW;
use crate::flow::layout::{Block, Layout, ReaderPlace};
use crate::flow::scale::Cells;
use crate::flow::words::{fitting, span, tenths, width};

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
    pub(super) fn titles(&mut self, layout: &Layout, y: i32, with_readers: bool) {
        if layout.producer_width > 0 {
            self.text((1, y), if layout.producers.len() == 1 { "Producer" } else { "Producers" }, Tone::Dim);
        }
        let readers: Vec<&Subscriber> =
            layout.readers.iter().filter_map(|it| self.flow.cast.readers.get(*it)).filter(|_| with_readers).collect();
        if readers.len() > 1 && !layout.is_table {
            self.text((layout.reader_x, y), "Consumers", Tone::Dim);
            return;
        }
        let has_room = readers.iter().all(|reader| width(&reader.name) + 6 < layout.reader_width);
        for (column, reader) in (0..).zip(readers) {
            let titles = match reader.group() {
                Some(_) => [format!("{}{}", if has_room { "Group " } else { "" }, reader.name), reader.name.clone()],
                None => ["Consumer".to_owned(), String::new()],
            };
            self.text((layout.reader_x + column * layout.reader_width, y), fitting(&titles, layout.reader_width - 1), Tone::Dim);
        }
    }

    /// Returns a word or two for a client that is not working normally.
    pub(super) fn trouble(&self, process: ProcessId) -> Option<&'static str> {
        let known = self.view.process(process);
        let problem =
            self.flow.history.problems.get(&process).and_then(|problems| problems.at(self.step)).filter(|it| !it.is_empty());
        match known.map(|known| known.state) {
            Some(ProcessState::Stopped) => Some("closed"),
            _ => known.and_then(outage).or(problem.copied()),
        }
    }

    pub(super) fn producers(&mut self, layout: &Layout) {
        for (nth, (index, y)) in layout.producers.iter().copied().enumerate() {
            let Some(producer) = self.flow.cast.producers.get(index) else { continue };
            let (acks, status) = (acks(producer.acks), self.sending(producer));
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
                let mut end = self.text((1, y), fitting(&[&producer.name], layout.producer_width - 1), Tone::Client);
                if layout.producer_rows == 3 {
                    self.text((1, y + 1), acks, Tone::Dim);
                } else if end + 1 + width(acks) < layout.producer_width {
                    end = self.text((end + 1, y), acks, Tone::Dim);
                }
                self.text((1, y + layout.producer_rows - 1), fitting(&[status.0], layout.producer_width - 1), status.1);
                end + 1
            };
            let x = 1 + layout.producer_width + columns(nth % 3);
            let has_started = self.view.process(producer.process).is_none_or(|known| known.state != ProcessState::NotStarted);
            for block in layout.blocks.iter().filter(|block| has_started && producer.lanes.contains(&block.lane)) {
                self.write_arrow(layout, (producer, block), [(start, y), (x, y)]);
            }
        }
    }

    fn write_arrow(&mut self, layout: &Layout, (producer, block): (&FlowProducer, &Block), [start, corner]: [(i32, i32); 2]) {
        let Some(lane) = self.flow.cast.lanes.get(block.lane) else { return };
        let Some(partition) = self.view.partition(lane.id).filter(|it| it.committed.is_some() && !it.is_deleted) else { return };
        // A producer with outdated metadata still writes to a leader that has been replaced.
        let is_mine =
            |transfer: &&super::Transfer| (transfer.partition, transfer.route) == (lane.id, RecordRoute::Write(producer.process));
        let written = self.transfers.iter().filter(is_mine).find_map(|transfer| transfer.broker);
        let Some(leader) = written.or(partition.leader_id()) else { return };
        let row = lane.brokers.iter().position(|broker| *broker == leader).filter(|_| block.is_expanded).unwrap_or(0);
        let Some(y) = block.logs.get(row).copied() else { return };
        let path = vec![start, corner, (corner.0, y), (layout.label_x - 2, y)];
        let ends = Some([producer.process, ProcessId::Broker(leader)]);
        self.arrow(
            (lane.id, RecordRoute::Write(producer.process)),
            path,
            ends,
            (corner.0 + (start.0 - corner.0).signum(), corner.1),
        );
    }

    /// Describes the state of a producer's sends.
    fn sending(&self, producer: &FlowProducer) -> (String, Tone) {
        let sending = self.flow.history.sending.get(&producer.process).and_then(|it| it.at(self.step)).copied().unwrap_or_default();
        let waited = sending.waits_since.map(|since| self.view.at().since(since));
        match (self.trouble(producer.process), waited) {
            (Some(word), _) => (word.to_owned(), Tone::Bad),
            (None, Some(waited)) if waited >= SLOW => (format!("waits {}", tenths(waited)), Tone::Bad),
            _ if sending.failed > 0 => (format!("{} failed", sending.failed), Tone::Bad),
            _ if sending.acknowledged == 0 => (String::new(), Tone::Dim),
            _ if !self.flow.is_light => (format!("takes {}", span(sending.latency)), Tone::Plain),
            _ => (format!("{} acked", sending.acknowledged), Tone::Plain),
        }
    }

    pub(super) fn reader(&mut self, layout: &Layout, (block, shown): (&Block, &Shown<'_>), place: ReaderPlace) {
        let Some(reader) = self.flow.cast.readers.get(place.reader) else { return };
        let owner = self.owner(reader, (place.reader, block.lane), shown);
        let lag = self.flow.history.lag(&self.flow.cast, self.view, (place.reader, block.lane), self.step);
        let is_below = layout.is_narrow && !layout.is_table;
        let (at, room) = (place.label, if is_below { layout.columns - 6 - place.label.0 } else { layout.reader_width - 1 });
        let name = match (reader.group(), layout.is_table || (layout.readers.len() == 1 && !is_below)) {
            (Some(_), false) if owner.name.is_empty() => reader.name.clone(),
            (Some(_), false) => format!("{} in {}", owner.name, reader.name),
            _ => owner.name.clone(),
        };
        let name = fitting(&[name], if layout.is_table { room } else { room - 7 });
        let gap = if name.is_empty() {
            0
        } else if layout.is_table && room < 14 {
            1
        } else {
            2
        };
        let isolation =
            owner.process.filter(|_| self.focus.has(Layer::Transactions) && reader.group().is_none() && !layout.is_table);
        let (status, tone) = match isolation {
            _ if !owner.status.is_empty() => (owner.status.clone(), owner.tone),
            Some(process) if self.flow.read_committed.contains(&process) => (vec!["read_committed".to_owned()], Tone::Plain),
            Some(_) => (vec!["read_uncommitted".to_owned()], Tone::Plain),
            None => (vec![format!("lag {lag}")], if lag == 0 { Tone::Dim } else { Tone::Plain }),
        };
        let x = self.text(at, name, Tone::Client) + gap;
        let status = status.into_iter().find(|status| x + width(status) <= at.0 + room);
        let end = status.map_or(x - gap, |status| self.text((x, at.1), status, tone));
        let kind = if owner.tone == Tone::Bad { CardKind::Down } else { CardKind::Process };
        self.card(at, (if is_below { end - at.0 } else { room - i32::from(layout.is_table && !layout.is_narrow) }, 1), kind);
        owner.process.into_iter().for_each(|process| self.process_target(process, at, room));
        match place.track {
            Some(y) if reader.is_share_group => self.share_track(shown, reader, y),
            Some(y) => self.track(layout, (block, shown), place.reader, y),
            None => {}
        }
        // In a table, one arrow leads to the row's first reader.
        let is_first = block.readers.first().is_some_and(|first| first.reader == place.reader);
        if !layout.is_table || is_first {
            let after = match layout.cells {
                Cells::Bar { .. } => shown.scale.nearest(shown.partition.end()) + 3,
                _ => shown.scale.nearest(Offset(u64::MAX)) + 2,
            };
            let (x, tip) = if is_below { (layout.columns - 1, end + 1) } else { (layout.reader_x - 3, at.0 - 2) };
            let path = vec![(after.min(x), shown.y), (x, shown.y), (x, at.1), (tip, at.1)];
            let ends = owner.process.zip(shown.partition.leader_id()).map(|(client, leader)| [ProcessId::Broker(leader), client]);
            self.arrow((shown.lane.id, RecordRoute::Read(place.reader)), path, ends, (x, at.1));
        }
    }

    fn owner(&self, reader: &Subscriber, track: (usize, usize), shown: &Shown<'_>) -> PartitionOwner {
        let status = |word: Option<&str>| word.map(str::to_owned).into_iter().collect::<Vec<_>>();
        let client = |process: ProcessId| {
            let is_paused = shown.partition.reader(process).is_some_and(|reader| reader.is_paused);
            let word = self.trouble(process).or(is_paused.then_some("paused"));
            PartitionOwner {
                name: self.name(process),
                process: Some(process),
                status: status(word),
                tone: word.map_or(Tone::Plain, |_| Tone::Bad),
            }
        };
        let waiting =
            |name: &str, word| PartitionOwner { name: name.to_owned(), process: None, status: status(Some(word)), tone: Tone::Dim };
        let Some(id) = reader.group() else {
            let has_started = self.flow.history.tracks.get(&track).is_some_and(|track| track.position.at(self.step).is_some());
            return match reader.members.first() {
                _ if !has_started => {
                    PartitionOwner { status: vec!["not started".to_owned(), "waiting".to_owned()], ..waiting(&reader.name, "") }
                }
                Some(process) => client(*process),
                None => PartitionOwner { name: reader.name.clone(), process: None, status: Vec::new(), tone: Tone::Plain },
            };
        };
        if let Some(shares) = self.flow.history.share_group(reader) {
            // The arrow can only have one end, so it leads to any member that is running.
            let process = reader.members.iter().copied().find(|member| self.trouble(*member).is_none());
            let name = tribunal::event::counted(shares.size.total(self.step), "member");
            return PartitionOwner { name, process, status: Vec::new(), tone: Tone::Plain };
        }
        let group = self.view.group(id);
        if reader.members.is_empty() {
            let member = group.and_then(|group| group.target_of(shown.lane.id));
            let name = member.map(|member| self.flow.cast.clients.get(&member.member).unwrap_or(&member.member));
            let owner = |name: &str| PartitionOwner { name: name.to_owned(), process: None, status: Vec::new(), tone: Tone::Plain };
            return name.map_or_else(|| waiting("", "no owner"), |name| owner(&tribunal::event::keys::one_line(name.as_str())));
        }
        let holdings =
            group.and_then(|group| group.owned(shown.lane.id)).map(|owned| owned.holdings.as_slice()).unwrap_or_default();
        let recent = || holdings.iter().rev().take(8);
        match (recent().find(|holding| holding.end.is_none()), holdings.last()) {
            (Some(holding), _) => client(holding.process),
            (None, Some(last)) if reader.members.len() == 1 && self.trouble(last.process).is_some() => client(last.process),
            (None, Some(_)) => {
                let idle = recent().filter_map(|holding| holding.end).max().map_or(Duration::ZERO, |end| self.view.at().since(end));
                let long = (idle.as_millis() >= 100).then(|| format!("no owner {}", tenths(idle)));
                PartitionOwner {
                    name: String::new(),
                    process: None,
                    status: long.into_iter().chain(["no owner".to_owned()]).collect(),
                    tone: Tone::Bad,
                }
            }
            (None, None) => waiting("", "no owner"),
        }
    }

    /// Draws how often a reader has consumed each record, and where it would continue after a restart.
    fn track(&mut self, layout: &Layout, (block, shown): (&Block, &Shown<'_>), index: usize, y: i32) {
        let (Some(reader), Some(track)) = (self.flow.cast.readers.get(index), self.flow.history.tracks.get(&(index, block.lane)))
        else {
            return;
        };
        let floor = track.floor.at(self.step).copied().unwrap_or_default();
        for slot in &shown.scale.slots {
            let cell = shown.main.cell(slot.offset);
            let role = cell.zip(shown.transactions.as_ref()).and_then(|(cell, known)| known.role(&cell));
            let is_data = matches!(role, None | Some(TransactionRole::Record(TransactionOutcome::Committed)));
            let is_compacted = cell.is_none() && slot.offset >= shown.main.start;
            let (mark, tone, symbol) = match track.times(slot.offset, cell.map(|cell| cell.digest), self.step) {
                _ if is_compacted => continue,
                0 if slot.offset < floor && is_data => (fitting(&["skipped", "skip", "!"], slot.width), Tone::Bad, Symbol::Skipped),
                0 => continue,
                1 => ("✓".to_owned(), Tone::Good, if reader.processes { Symbol::Processed } else { Symbol::Read }),
                times => (
                    fitting(&[format!("{times}×"), times.min(9).to_string()], slot.width),
                    Tone::Bad,
                    Symbol::Repeated(slot.width > 1),
                ),
            };
            self.symbols.extend((width(&mark) < 4).then_some(symbol));
            self.note((slot.x, y), slot.width, mark, tone);
        }
        let (offset, marker) = match reader.group() {
            Some(group) => (shown.partition.committed_by(group), Marker::Committed),
            // The check marks already show the position of a consumer that has no group.
            None => (track.position.at(self.step).copied().filter(|_| matches!(layout.cells, Cells::Bar { .. })), Marker::Position),
        };
        let x = offset.and_then(|offset| shown.scale.column(offset));
        x.into_iter().for_each(|x| self.marker((x, y), marker));
        // A bar has no room for a mark below each record, so the track states the totals next to the marker.
        let totals = self.flow.history.consumption.get(index).filter(|_| shown.scale.slots.is_empty() && reader.lanes.len() == 1);
        let totals = totals.map_or([0; 2], |totals| [totals.repeated.total(self.step), totals.skipped.total(self.step)]);
        let notes = totals.into_iter().zip(["repeated", "skipped"]).filter(|(count, _)| *count > 0);
        let text = notes.map(|(count, word)| format!("{count} {word}")).collect::<Vec<_>>().join(", ");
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
