//! Draws a partition: its headers, the records of its leader or of every replica, and the markers between the records.

use tribunal::event::counted;
use tribunal::ids::{BrokerId, Digest, Offset, ProcessId};
use tribunal::scenario::Layer;
use tribunal::time::Duration;
use tribunal::trace::view::{LogTransactions, PartitionView, RecordView, ReplicaView, Role, TransactionOutcome, TransactionRole};

use super::legend::Symbol;
use super::servers::outage;
use super::{LinkState, Painter, RecordRoute};
use crate::flow::frame::{CardKind, Fill, Marker, RecordState, Shape, Target, Tone};
use crate::flow::layout::{Block, Layout};
use crate::flow::participants::{PartitionRow, label};
use crate::flow::phrases::{first_that_fits, format_tenths, format_time_of_day, some, wall_clock, width};
use crate::flow::scale::{Cells, Detail, RecordColumns, Scale};

/// The maximum number of lost records that are drawn or named for one partition.
const LOST_MAX: usize = 200;
/// The maximum number of transaction markers in a partition for which the outcomes of transactions are drawn. Finding the outcomes
/// takes time in proportion to the number of markers.
const MARKERS_MAX: usize = 500;

/// A partition at the step of the frame.
pub(super) struct PartitionSnapshot<'a> {
    pub partition_row: &'a PartitionRow,
    pub partition: &'a PartitionView,
    /// The leader's log, or the longest log if there is no leader.
    pub main_log: &'a ReplicaView,
    /// The row of the main log.
    pub y: i32,
    pub scale: Scale,
    pub transactions: Option<LogTransactions>,
    lost: Vec<(Offset, Digest)>,
}

impl<'a> Painter<'a> {
    pub(super) fn block(&mut self, layout: &Layout, block: &Block) {
        let Some(partition_row) = self.flow.participants.partition_rows.get(block.partition_row) else { return };
        // A partition that does not exist yet keeps its rows empty.
        let Some(partition) = self.view.partition(partition_row.id).filter(|partition| partition.committed.is_some()) else {
            return;
        };
        block.topic.into_iter().for_each(|y| self.topic(layout, block, (partition_row, partition), y));
        let Some(main_log) = partition.leader().or_else(|| partition.replicas.iter().max_by_key(|replica| replica.end)) else {
            return;
        };
        let rows: Vec<(&ReplicaView, i32)> = match block.is_expanded {
            true => partition_row
                .brokers
                .iter()
                .zip(&block.logs)
                .filter_map(|(broker, y)| Some((partition.replica(*broker)?, *y)))
                .collect(),
            false => block.logs.iter().map(|y| (main_log, *y)).collect(),
        };
        let lost: Vec<(Offset, Digest)> = self.flow.history.lost(self.view, partition_row.id).take(LOST_MAX).collect();
        let ends = rows.iter().map(|(log, _)| log.end).chain(lost.iter().map(|(offset, _)| offset.next()));
        let end = ends.max().unwrap_or_default();
        let around =
            self.options.around.filter(|_| block.partition_row == self.focus.main).map(|around| Offset(around.0.saturating_add(2)));
        let last_shown = Offset(around.unwrap_or(end).0.saturating_sub(self.options.scrolled));
        let logs: Vec<&ReplicaView> = rows.iter().map(|(log, _)| *log).collect();
        let snapshot = PartitionSnapshot {
            partition_row,
            partition,
            main_log,
            y: rows.iter().find(|(log, _)| log.broker == main_log.broker).map_or(0, |(_, y)| *y),
            scale: Scale::new(layout.cells, (layout.log_x, layout.log_width), partition_row, &logs, (end, last_shown)),
            transactions: self.transactions(partition_row, partition, main_log),
            lost,
        };
        self.header(layout, block, &snapshot);
        block.offsets.into_iter().for_each(|y| self.offsets(layout, &snapshot, y));
        for (log, y) in rows {
            if block.is_expanded {
                self.replica(layout, &snapshot, log, y);
            }
            self.log(layout, (block, &snapshot), log, y);
        }
        block.subscribers.iter().for_each(|placement| self.subscriber(layout, (block, &snapshot), *placement));
    }

    fn transactions(&self, partition_row: &PartitionRow, partition: &PartitionView, log: &ReplicaView) -> Option<LogTransactions> {
        (partition_row.has_transactions && partition_row.markers.len() <= MARKERS_MAX).then(|| partition.transactions_of(log))
    }

    fn topic(&mut self, layout: &Layout, block: &Block, (partition_row, partition): (&PartitionRow, &PartitionView), y: i32) {
        let is_first = layout.blocks.first().is_some_and(|first| first.partition_row == block.partition_row);
        let has_titles = is_first && !layout.subscribers.is_empty() && (layout.is_table || !layout.is_narrow);
        let end = if has_titles { layout.subscriber_x - 1 } else { layout.columns - 1 };
        let mut keys = Vec::new();
        for (layer, key) in
            [(Layer::Time, "retention.ms"), (Layer::Time, "message.timestamp.type"), (Layer::Keys, "cleanup.policy")]
        {
            keys.extend(self.focus.has(layer).then_some(key));
        }
        let config = |key: &str| Some(format!("{key}={}", self.flow.history.config(&partition_row.topic, key, self.step)?));
        let replicas = partition.committed.as_ref().map_or(0, |metadata| metadata.replicas.len());
        let mut notes: Vec<String> = keys.into_iter().filter_map(config).collect();
        notes.extend(partition.is_deleted.then(|| "deleted".to_owned()));
        notes.extend(config("min.insync.replicas").filter(|_| block.is_expanded));
        notes.extend(notes.is_empty().then(|| format!("replication factor {replicas}")));
        let name = first_that_fits(&[format!("Topic {}", partition_row.topic), partition_row.topic.clone()], end - layout.label_x);
        self.texts(
            (layout.label_x, y),
            (2, end),
            [(name, Tone::Strong)].into_iter().chain(notes.into_iter().map(|note| (note, Tone::Dim))),
        );
        if is_first {
            self.titles(layout, y, has_titles);
        }
    }

    fn header(&mut self, layout: &Layout, block: &Block, snapshot: &PartitionSnapshot<'_>) {
        let PartitionSnapshot { partition_row, partition, .. } = *snapshot;
        let index = partition_row.id.partition;
        let leader = match partition.leader() {
            Some(log) if log.is_up => (format!("leader {}", log.broker), Tone::Plain),
            Some(log) => (format!("leader {} down", log.broker), Tone::Bad),
            None => ("no leader".to_owned(), Tone::Bad),
        };
        let tone = if self.options.selected == Some(partition_row.id) { Tone::Leader } else { Tone::Plain };
        let Some(y) = block.header else {
            let (at, end) = ((layout.label_x, snapshot.y), layout.log_x - 1);
            let name = first_that_fits(&[format!("partition {index}"), index.to_string()], end - at.0);
            let tone = if leader.1 == Tone::Bad { Tone::Bad } else { tone };
            self.frame.targets.push(Target::Partition { partition: partition_row.id, at, width: width(&name) });
            let leader =
                partition.leader().filter(|log| !log.is_up).map_or(leader, |log| (format!("{} down", log.broker), Tone::Bad));
            self.texts(at, (2, end), [(name, tone), (leader.0, if leader.1 == Tone::Bad { Tone::Bad } else { Tone::Dim })]);
            return;
        };
        let name = format!("partition {index}");
        self.frame.targets.push(Target::Partition { partition: partition_row.id, at: (layout.label_x, y), width: width(&name) });
        let (in_sync, replica_count) =
            (partition.isr().len(), partition.committed.as_ref().map_or(0, |metadata| metadata.replicas.len()));
        // A broker that is down stays in the ISR until the controller or the leader removes it.
        let down = partition.replicas.iter().filter(|log| !log.is_up && partition.is_in_sync(log.broker)).count();
        let sync = match down {
            _ if replica_count <= 1 => String::new(),
            0 => format!("{in_sync} of {replica_count} in sync"),
            _ => format!("ISR: {} up, {down} down", in_sync.saturating_sub(down)),
        };
        let key = |(_, digest): &(Offset, Digest)| self.flow.history.sent.get(digest)?.record.key.as_ref().map(label);
        let lost = match snapshot.lost.iter().map(key).collect::<Option<Vec<_>>>() {
            _ if snapshot.lost.is_empty() => String::new(),
            Some(keys) if keys.len() <= 2 => format!("lost: {}", some(&keys, "record")),
            _ => format!(
                "{}{} lost",
                counted(snapshot.lost.len(), "record"),
                if snapshot.lost.len() == LOST_MAX { " or more" } else { "" }
            ),
        };
        let sync_tone = if in_sync < replica_count || down > 0 { Tone::Bad } else { Tone::Dim };
        let gap = if layout.is_narrow { 2 } else { 3 };
        self.texts((layout.label_x, y), (gap, layout.columns - 1), [(name, tone), leader, (lost, Tone::Bad), (sync, sync_tone)]);
    }

    fn offsets(&mut self, layout: &Layout, snapshot: &PartitionSnapshot<'_>, y: i32) {
        let mut next_free_x = layout.log_x;
        let positions: Vec<(Offset, i32, i32)> = match layout.cells {
            Cells::Bar { .. } => {
                let bases = snapshot.main_log.segments().map(|(base, _)| base).take(if layout.detail == Detail::SegmentAges {
                    64
                } else {
                    1
                });
                bases
                    .chain([snapshot.main_log.end])
                    .filter_map(|offset| Some((offset, snapshot.scale.column(offset)?, 0)))
                    .collect()
            }
            _ => snapshot.scale.slots.iter().map(|slot| (slot.offset, slot.x, slot.width)).collect(),
        };
        for (offset, x, available) in positions {
            let available = available.max(width(&offset.to_string()));
            if x >= next_free_x && x + available <= layout.columns {
                self.note((x, y), available, offset.to_string(), Tone::Dim);
                next_free_x = x + available + 1;
            }
        }
        if layout.label_width > 8 && next_free_x > layout.log_x {
            self.text((layout.log_x - 7, y), "offset", Tone::Dim);
        }
    }

    /// Draws a replica's name and role, and the link over which it fetches from the leader.
    fn replica(&mut self, layout: &Layout, snapshot: &PartitionSnapshot<'_>, log: &ReplicaView, y: i32) {
        let (process, partition) = (ProcessId::Broker(log.broker), snapshot.partition);
        let leader = partition.leader_id().filter(|leader| *leader != log.broker).map(ProcessId::Broker);
        let is_assigned = partition.committed.as_ref().is_some_and(|metadata| metadata.replicas.contains(&log.broker));
        let (role, tone) = match self.view.process(process).and_then(outage) {
            _ if !is_assigned => ("removed", Tone::Dim),
            Some(problem) => (problem, Tone::Bad),
            None if log.role == Role::Offline => ("offline", Tone::Bad),
            None if partition.leader_id() == Some(log.broker) => ("leader", Tone::Leader),
            None if log.leads() => ("old leader", Tone::Bad),
            None if !partition.is_in_sync(log.broker) => ("out of sync", Tone::Bad),
            None if leader.is_some_and(|leader| self.link(process, leader) == LinkState::Slow) => ("slow link", Tone::Bad),
            None => ("follower", Tone::Dim),
        };
        let region = self.flow.regions.iter().find(|region| !layout.is_narrow && region.machines.contains(&process));
        let region = region.map(|region| first_that_fits(&[&region.name], 8)).unwrap_or_default();
        let (at, end) = ((layout.label_x, y), layout.log_x - 3);
        self.texts(at, (1, end + 1), [(self.name(process), Tone::Strong), (region, Tone::Plain), (role.to_owned(), tone)]);
        if log.is_up {
            self.frame.targets.push(Target::Server { process, at, width: end - at.0 });
        }
        if let Some(leader) = leader.filter(|_| is_assigned) {
            let (x, from) = (layout.log_x - 2, snapshot.y);
            let path = vec![(x + 1, from), (x, from), (x, y), (x + 1, y)];
            self.arrow((snapshot.partition_row.id, RecordRoute::Replicate(log.broker)), path, Some([leader, process]), (x, y));
        }
    }

    fn log(&mut self, layout: &Layout, (block, snapshot): (&Block, &PartitionSnapshot<'_>), log: &ReplicaView, y: i32) {
        self.card((layout.log_x, y), (layout.log_width, 1), if log.is_up { CardKind::Log } else { CardKind::Down });
        let scale = &snapshot.scale;
        let replica_transactions =
            (log.broker != snapshot.main_log.broker).then(|| self.transactions(snapshot.partition_row, snapshot.partition, log));
        let transactions = replica_transactions.as_ref().unwrap_or(&snapshot.transactions).as_ref();
        if matches!(layout.cells, Cells::Bar { .. }) {
            self.bar(layout, (block, snapshot), log, y);
        }
        for slot in &scale.slots {
            match log.record(slot.offset) {
                Some(cell) => self.record(layout, (snapshot, log, transactions), (*slot, y), &cell),
                None => self.gap(layout, (snapshot, log), (*slot, y)),
            }
            if block.has_details {
                self.detail(layout, log, (*slot, y + 1));
            }
        }
        let mut markers = vec![(high_watermark(layout, snapshot, log), Marker::HighWatermark)];
        let stable = transactions.map(|log_transactions| log_transactions.last_stable_offset(log.high_watermark));
        markers.extend(stable.filter(|_| self.focus.has(Layer::Transactions)).map(|offset| (offset, Marker::StableOffset)));
        if layout.detail == Detail::SegmentAges {
            markers.extend(log.segments().take(256).map(|(base, _)| (base, Marker::Segment)));
            self.segments(scale, log, (layout.log_x + layout.log_width, y + 1));
        }
        // If markers share a column, the first one is drawn.
        let mut occupied = Vec::new();
        for (x, marker) in markers.into_iter().filter_map(|(offset, marker)| Some((scale.column(offset)?, marker))) {
            if !occupied.contains(&x) {
                occupied.push(x);
                self.marker((x, y), marker);
            }
        }
        if scale.is_cut_off() && !occupied.contains(&layout.log_x) {
            self.text((layout.log_x, y), "…", Tone::Dim);
        }
        let deleted = scale.nearest(log.start) - layout.log_x - 1;
        if deleted > 0 {
            self.add_shape((layout.log_x + 1, y), Shape::Bar { width: deleted, fill: Fill::Deleted });
            self.note((layout.log_x + 1, y), deleted, first_that_fits(&["deleted", ""], deleted), Tone::Dim);
        }
    }

    fn bar(&mut self, layout: &Layout, (block, snapshot): (&Block, &PartitionSnapshot<'_>), log: &ReplicaView, y: i32) {
        let column = |offset: Offset| snapshot.scale.nearest(offset.max(log.start));
        let high_watermark = high_watermark(layout, snapshot, log);
        let (start, stored) = (column(log.start), column(high_watermark.min(log.end)));
        let consumed = match block.subscribers.as_slice() {
            [placement] if layout.is_table => {
                let lag = self.flow.history.lag(
                    &self.flow.participants,
                    self.view,
                    (placement.subscriber, block.partition_row),
                    self.step,
                );
                column(Offset(snapshot.partition.committed_end().0.saturating_sub(lag))).min(stored)
            }
            _ => stored,
        };
        let end = if log.end > high_watermark { column(log.end).max(stored + 1) + 1 } else { 0 };
        for (from, to, fill) in
            [(start, consumed, Fill::Stored), (consumed, stored, Fill::Backlog), (stored + 1, end, Fill::Pending)]
        {
            if to > from {
                self.symbols.insert(Symbol::Bar(fill));
                self.add_shape((from, y), Shape::Bar { width: to - from, fill });
            }
        }
        let mut lost: Vec<i32> = snapshot
            .lost
            .iter()
            .map(|(offset, _)| column(*offset) + 1)
            .filter(|_| log.broker == snapshot.main_log.broker)
            .collect();
        lost.dedup();
        lost.into_iter().for_each(|x| self.cell((x, y), 1, (String::new(), 0), RecordState::Lost, false));
    }

    fn record(
        &mut self,
        layout: &Layout,
        (snapshot, log, transactions): (&PartitionSnapshot<'_>, &ReplicaView, Option<&LogTransactions>),
        (slot, y): (RecordColumns, i32),
        cell: &RecordView<'_>,
    ) {
        let (history, id) = (&self.flow.history, snapshot.partition_row.id);
        let is_duplicate = history.duplicates.get(&(id, cell.offset, cell.digest)).is_some_and(|since| *since <= self.step);
        let state = match transactions.and_then(|log_transactions| log_transactions.role(cell)) {
            Some(TransactionRole::Marker { is_commit: true }) => RecordState::CommitMarker,
            Some(TransactionRole::Marker { is_commit: false }) => RecordState::AbortMarker,
            Some(TransactionRole::Record(TransactionOutcome::Open)) => RecordState::Open,
            Some(TransactionRole::Record(TransactionOutcome::Aborted)) => RecordState::Aborted,
            _ if cell.offset >= snapshot.partition.committed_end() || snapshot.partition.is_diverged(log.broker, cell) => {
                RecordState::Pending
            }
            _ if is_duplicate => RecordState::Duplicate,
            _ if cell.is_tombstone => RecordState::Tombstone,
            _ => RecordState::Stored,
        };
        let text = match cell.key {
            _ if !self.has_labels(layout, snapshot.partition_row) => String::new(),
            _ if snapshot.partition_row.markers.contains(&cell.offset) && !history.sent.contains_key(&cell.digest) => String::new(),
            Some(key) if snapshot.partition_row.is_internal => {
                self.flow.names.keys(id).format_key(key, crate::flow::participants::LABEL_MAX)
            }
            Some(key) => label(key),
            None => history.sent.get(&cell.digest).and_then(|sent| sent.record.value.as_ref()).map(label).unwrap_or_default(),
        };
        let is_here =
            |broker: Option<BrokerId>| broker.map_or(log.broker == snapshot.main_log.broker, |broker| broker == log.broker);
        let mut is_current = false;
        for (index, transfer) in self.transfers.iter().enumerate() {
            if transfer.partition == id
                && transfer.offset == Some(cell.offset)
                && is_here(transfer.broker)
                && transfer.digest.is_none_or(|it| it == cell.digest)
            {
                is_current = true;
                self.cells.insert(index, (slot.x + slot.width / 2, y));
            }
        }
        let text = self.cell_text(layout, snapshot.partition_row, (text, state), slot.width);
        self.cell((slot.x, y), slot.width, (text, self.color(cell.key)), state, is_current);
        self.frame.targets.push(Target::Record {
            partition: id,
            offset: cell.offset,
            digest: cell.digest,
            at: (slot.x, y),
            width: slot.width,
        });
    }

    /// Draws an offset at which a replica has no record.
    fn gap(&mut self, layout: &Layout, (snapshot, log): (&PartitionSnapshot<'_>, &ReplicaView), (slot, y): (RecordColumns, i32)) {
        let is_main = log.broker == snapshot.main_log.broker;
        if let Some((_, digest)) = snapshot.lost.iter().find(|(offset, _)| *offset == slot.offset).filter(|_| is_main && log.is_up)
        {
            let key = self.flow.history.sent.get(digest).and_then(|sent| sent.record.key.as_ref());
            let text =
                self.cell_text(layout, snapshot.partition_row, (key.map(label).unwrap_or_default(), RecordState::Lost), slot.width);
            self.cell((slot.x, y), slot.width, (text, self.color(key)), RecordState::Lost, false);
        } else if (log.start..log.end).contains(&slot.offset) {
            self.cell((slot.x, y), slot.width, (String::new(), 0), RecordState::Removed, false);
        }
    }

    /// Returns whether the cells of a partition show the records' keys or initials.
    fn has_labels(&self, layout: &Layout, partition_row: &PartitionRow) -> bool {
        matches!(layout.cells, Cells::Keys { .. }) || (self.flow.is_low_traffic && partition_row.has_distinct_initials())
    }

    /// Returns the text of a cell: the key with a sign for the record's state, or an empty string if the state's glyph must do.
    fn cell_text(
        &self,
        layout: &Layout,
        partition_row: &PartitionRow,
        (key, state): (String, RecordState),
        available: i32,
    ) -> String {
        let key = match layout.cells {
            _ if !self.has_labels(layout, partition_row) => return String::new(),
            Cells::Keys { .. } => key,
            _ => key.chars().take(1).collect(),
        };
        let with_glyph = format!("{key}{}", state.glyph());
        let texts = match state {
            RecordState::CommitMarker => vec!["commit".to_owned()],
            RecordState::AbortMarker => vec!["abort".to_owned()],
            _ if key.is_empty() => Vec::new(),
            RecordState::Stored | RecordState::Removed => vec![key],
            RecordState::Pending => vec![format!("({key})"), key],
            RecordState::Tombstone if layout.detail == Detail::Values => vec![key],
            // Either all duplicates have their sign, or none has.
            RecordState::Duplicate if partition_row.key_width >= available && matches!(layout.cells, Cells::Keys { .. }) => {
                vec![key]
            }
            RecordState::Duplicate => vec![with_glyph, key],
            RecordState::Lost | RecordState::Open | RecordState::Aborted | RecordState::Tombstone => vec![with_glyph],
        };
        texts.into_iter().find(|text| width(text) <= available).unwrap_or_default()
    }

    fn cell(&mut self, at: (i32, i32), width: i32, (label, color): (String, u8), state: RecordState, is_current: bool) {
        match state {
            RecordState::Stored => {}
            RecordState::Pending if label.starts_with('(') => _ = self.symbols.insert(Symbol::Parentheses),
            _ if label.is_empty() || label.ends_with(state.glyph()) => _ = self.symbols.insert(Symbol::Record(state)),
            _ => {}
        }
        self.add_shape(at, Shape::Record { width, label, color, state, is_current });
    }

    /// Draws a record's value or timestamp below its cell.
    fn detail(&mut self, layout: &Layout, log: &ReplicaView, (slot, y): (RecordColumns, i32)) {
        let Some(cell) = log.record(slot.offset) else { return };
        let text = match (layout.detail, self.flow.history.sent.get(&cell.digest)) {
            (Detail::Values, _) if cell.is_tombstone => {
                self.symbols.insert(Symbol::Record(RecordState::Tombstone));
                RecordState::Tombstone.glyph().to_string()
            }
            (Detail::Values, Some(sent)) => sent.record.value.as_ref().map(label).unwrap_or_default(),
            (Detail::Timestamps, _) => log.timestamp(slot.offset).map(format_time_of_day).unwrap_or_default(),
            _ => return,
        };
        if width(&text) <= slot.width {
            self.note((slot.x, y), slot.width, text, Tone::Plain);
        }
    }

    /// Draws the age of each segment by the broker's own clock. Retention measures it from the segment's newest record.
    fn segments(&mut self, scale: &Scale, log: &ReplicaView, (end, y): (i32, i32)) {
        let now = wall_clock(self.view, ProcessId::Broker(log.broker));
        let mut segments = log.segments().take(256).peekable();
        while let Some((base, next)) = segments.next() {
            let (Some(x), Some(newest)) = (scale.column(base), next.previous().and_then(|last| log.timestamp(last))) else {
                continue;
            };
            let is_active = segments.peek().is_none();
            let age = now.0.saturating_sub(newest.0);
            let time = format!("{}{}", if age < 0 { "-" } else { "" }, format_tenths(Duration::from_millis(age.unsigned_abs())));
            let mut texts = vec![format!("{time} old"), time];
            if is_active {
                texts.insert(0, format!("active, {} old", texts.last().map_or("", String::as_str)));
            }
            let available = if is_active { end } else { scale.nearest(next) } - x - 1;
            if let Some(text) = texts.into_iter().find(|text| width(text) <= available) {
                self.text((x + 1, y), text, Tone::Plain);
            }
        }
    }
}

/// Returns the offset at which a replica's high watermark is drawn. A follower learns the high watermark one fetch later. A bar is too
/// coarse to show that delay, which would make the follower's log look longer than the leader's.
fn high_watermark(layout: &Layout, snapshot: &PartitionSnapshot<'_>, log: &ReplicaView) -> Offset {
    match layout.cells {
        Cells::Bar { .. } if snapshot.partition.is_in_sync(log.broker) => {
            snapshot.main_log.high_watermark.min(log.end).max(log.high_watermark)
        }
        _ => log.high_watermark,
    }
}
