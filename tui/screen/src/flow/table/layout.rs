//! Lays a table out as pieces on a grid of cells.

use tribunal_core::event::keys::one_line;
use tribunal_core::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_core::trace::internal::{
    PartitionSummary, ReplicaState, RowOrder, TopicSummary, Trouble, replica_state,
};

use super::columns::{self, Columns, LISTED_MAX, Positions, Replicas, WRITE_SECONDS};
use super::lines::Line;
use super::notes::Note;
use super::{Table, mark, trouble_label};
use crate::flow::diagram::{Label, ObjectId};
use crate::flow::layout::Area;
use crate::flow::participants::columns as cells;
use crate::flow::{Fill, GridPoint, Tone};
use crate::panes::canvas::{short_name, width};

const BLOCKS_MAX: i32 = 4;
/// The rows that the notes get before the partitions are split into blocks.
const NOTE_ROWS: i32 = 2;
const NOTE_GAP: i32 = 3;
const GAUGE_WIDTH: i32 = 8;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TablePiece {
    Text {
        at: GridPoint,
        text: String,
        tone: Tone,
    },
    /// A text that ends before the given cell.
    Number {
        end: GridPoint,
        text: String,
        tone: Tone,
    },
    Mark {
        at: GridPoint,
        glyph: char,
        tone: Tone,
    },
    Bar {
        area: Area,
        fill: Fill,
    },
    /// The writes of each second in eighths, with the latest last. `is_stalled` says that the
    /// seconds without a write at the end are a sign of trouble.
    Writes {
        at: GridPoint,
        levels: Vec<u8>,
        is_stalled: bool,
    },
    /// A timer's bar, of which the given thousandths have elapsed.
    Gauge {
        area: Area,
        elapsed: i32,
    },
    /// The background of the selected object.
    Selection {
        area: Area,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableTarget {
    Object(ObjectId),
    Order(RowOrder),
}

#[derive(Clone, Debug, Default)]
pub struct TableLayout {
    /// The number of rows that are used.
    pub rows: i32,
    pub pieces: Vec<TablePiece>,
    /// A later target lies on top of an earlier one.
    pub targets: Vec<(TableTarget, Area)>,
}

struct Painter<'t, 'a> {
    table: &'t Table<'a>,
    columns: Columns,
    at: Positions,
    /// The log end offset and the writes in one second that fill their columns.
    scales: (u64, u32),
    layout: TableLayout,
}

fn line_area((x, y): GridPoint, width: i32) -> Area {
    Area { x, y, width, height: 1 }
}

impl Table<'_> {
    /// Returns the number of blocks side by side, their columns, and the rows of each block.
    fn blocks(&self, (width, height): (i32, i32)) -> Option<(i32, Columns, i32)> {
        let arrangements = self.arrangements(false);
        let has_omissions = !self.options.filter.is_empty();
        for note_rows in [NOTE_ROWS, has_omissions.into()] {
            for count in 1..=BLOCKS_MAX {
                let rows = (cells(self.rows.len()) + count - 1) / count;
                let fitting = columns::fitting(&arrangements, width / count);
                if let Some(columns) = fitting.filter(|_| 1 + rows + note_rows <= height) {
                    return Some((count, columns, rows));
                }
            }
        }
        // A table that omits rows must have room to say what is wrong with the others.
        let arrangements = self.arrangements(self.is_in_topic_order());
        let rows = (height - 1 - (height / 5).clamp(1, NOTE_ROWS + 2)).max(1);
        let with_trouble = (2..=BLOCKS_MAX).rev().find_map(|count| {
            let columns = columns::fitting(&arrangements, width / count)?;
            (columns.trouble > 0).then_some((count, columns, rows))
        });
        let single =
            || columns::fitting(&arrangements, width).or(columns::squeezed(&arrangements, width));
        with_trouble.or_else(|| Some((1, single()?, rows)))
    }

    /// Lays the table out in at most the given columns and rows.
    #[must_use]
    pub fn lay_out(&self, size @ (width, height): (i32, i32)) -> TableLayout {
        let Some((count, columns, rows)) = self.blocks(size) else { return TableLayout::default() };
        let per_block = usize::try_from(rows).unwrap_or(0).max(1);
        let lines = self.lines(per_block * usize::try_from(count).unwrap_or(1));
        let drawn = lines.shown.iter().filter_map(|line| match line {
            Line::Partition(index) => Some(self.row(*index)?.id),
            Line::Topic(_) => None,
        });
        let mut scales = (1, 1);
        for id in drawn {
            let end = self.run.view.partition(id).map_or(0, |partition| partition.end().0);
            scales.0 = scales.0.max(end);
            if columns.writes > 0 {
                scales.1 = self.writes(id).into_iter().fold(scales.1, u32::max);
            }
        }
        let at = columns.positions();
        let mut painter =
            Painter { table: self, columns, at, scales, layout: TableLayout::default() };
        painter.heading(0);
        for (block, own) in (0..).zip(lines.shown.chunks(per_block)) {
            let x = block * (width / count);
            if block > 0 {
                painter.heading(x);
            }
            for (y, line) in (1..).zip(own) {
                match line {
                    Line::Partition(index) => {
                        self.row(*index).into_iter().for_each(|row| painter.partition((x, y), row));
                    }
                    Line::Topic(topic) => painter.topic((x, y), topic),
                }
            }
        }
        let top = 1 + rows.min(cells(lines.shown.len()));
        painter.layout.rows = top;
        painter.notes(
            self.omission_note(&lines),
            Area { x: 1, y: top, width: width - 2, height: height - top },
        );
        painter.layout
    }

    fn writes(&self, id: TopicPartition) -> Vec<u32> {
        self.run.flow.history.writes.recent(id, self.run.view.at(), WRITE_SECONDS.unsigned_abs())
    }

    fn state_of(&self, id: TopicPartition, broker: BrokerId) -> Option<ReplicaState> {
        let partition = self.run.view.partition(id)?;
        let is_replica = partition.committed.as_ref()?.replicas.contains(&broker);
        is_replica.then(|| replica_state(self.run.view, partition, broker))
    }
}

impl Painter<'_, '_> {
    fn add(&mut self, piece: TablePiece) {
        self.layout.pieces.push(piece);
    }

    /// Adds a text, and returns the cell after it.
    fn text(&mut self, at: GridPoint, text: impl Into<String>, tone: Tone) -> i32 {
        let text = text.into();
        let end = at.0 + width(&text);
        if end > at.0 {
            self.add(TablePiece::Text { at, text, tone });
        }
        end
    }

    /// Adds the longest wording that fits. Only a name that a user has chosen can be too long for
    /// its column, and then loses its middle.
    fn label(&mut self, at: GridPoint, available: i32, label: &Label) {
        if available == 0 {
            return;
        }
        let fitting = label.texts.iter().find(|text| width(text) <= available).cloned();
        let shortest = || short_name(label.texts.last().map_or("", String::as_str), available);
        self.text(at, fitting.unwrap_or_else(shortest), label.tone);
    }

    fn number(&mut self, end: GridPoint, text: String, tone: Tone) {
        self.add(TablePiece::Number { end, text, tone });
    }

    fn target(&mut self, object: ObjectId, area: Area) {
        self.layout.targets.push((TableTarget::Object(object), area));
    }

    /// Makes an object selectable. Call this before drawing the object.
    fn selectable(&mut self, object: ObjectId, area: Area) {
        self.target(object, area);
        if self.table.selected == Some(object) {
            self.add(TablePiece::Selection { area });
            self.add(TablePiece::Mark { at: (area.x, area.y), glyph: '▶', tone: Tone::Strong });
        }
    }

    fn heading(&mut self, x: i32) {
        let Columns { name, writes, bar, number, consumer, trouble, .. } = self.columns;
        let Positions { end, lag, .. } = self.at;
        let dim = |text: &str| Label::new(text, Tone::Dim);
        let sorted_by = self.table.options.order;
        let sortable = |text: &str, order: RowOrder| match order == sorted_by {
            true => Label::new(format!("{text}▼"), Tone::Strong),
            false => dim(text),
        };
        self.label((x + self.at.name, 0), name, &dim("partition").or(""));
        self.label((x + self.at.writes, 0), writes, &dim("writes"));
        let log = dim("log: committed by its group, and lag").or("committed, and lag").or("log");
        self.label((x + self.at.bar, 0), bar, &log);
        self.number((x + end, 0), "end".to_owned(), Tone::Dim);
        let lag_label = sortable("lag", RowOrder::Lag);
        let marked = i32::from(sorted_by == RowOrder::Lag);
        self.number((x + lag + marked, 0), lag_label.text().to_owned(), lag_label.tone);
        self.label((x + self.at.consumer, 0), consumer, &dim("consumer").or("owner"));
        self.label((x + self.at.trouble, 0), trouble, &sortable("trouble", RowOrder::Trouble));
        for (order, start, width) in [
            (RowOrder::Name, self.at.name, name),
            (RowOrder::Lag, lag - number, number),
            (RowOrder::Trouble, self.at.trouble, trouble),
        ] {
            let area = line_area((x + start, 0), width);
            self.layout.targets.extend((width > 0).then_some((TableTarget::Order(order), area)));
        }
        let Replicas::Matrix(pitch) = self.columns.replicas else {
            self.text((x + self.at.replicas, 0), "replicas", Tone::Dim);
            return;
        };
        for (index, &broker) in (0..).zip(&self.table.brokers) {
            let at = (x + self.at.replicas + index * pitch, 0);
            let object = ObjectId::Process(ProcessId::Broker(broker));
            let tone = if self.table.run.view.is_up(broker) { Tone::Dim } else { Tone::Bad };
            self.target(object, line_area(at, pitch));
            if self.table.selected == Some(object) {
                self.add(TablePiece::Selection { area: line_area(at, pitch - 1) });
            }
            let widest = self.table.brokers.last().map_or(0, |last| width(&last.to_string()));
            let text = if widest < pitch { broker.to_string() } else { broker.0.to_string() };
            self.number((at.0 + pitch - 1, 0), text, tone);
        }
    }

    fn numbers(&mut self, (x, y): GridPoint, end: u64, lag: Option<u64>) {
        self.number((x + self.at.end, y), end.to_string(), Tone::Plain);
        let tone = if lag > Some(0) { Tone::Plain } else { Tone::Dim };
        self.number((x + self.at.lag, y), lag.map_or("-".to_owned(), |lag| lag.to_string()), tone);
    }

    fn topic(&mut self, (x, y): GridPoint, topic: &TopicSummary) {
        if let Some(first) = self.table.row(topic.partitions.start) {
            self.target(ObjectId::Partition(first.id), line_area((x, y), self.at.width));
        }
        let name = one_line(self.table.run.flow.names.topic(topic.id)).into_owned();
        let label =
            Label::new(format!("{name} ({})", topic.partitions.len()), Tone::Strong).or(name);
        self.label((x + self.at.name, y), self.columns.name, &label);
        self.numbers((x, y), topic.end, topic.lag);
        if topic.troubled > 0 {
            let label = Label::new(format!("{} in trouble", topic.troubled), Tone::Bad);
            match self.columns.trouble {
                0 => self.label(
                    (x + self.at.replicas, y),
                    self.columns.replicas_width - 1,
                    &label.or(""),
                ),
                room => self.label(
                    (x + self.at.trouble, y),
                    room,
                    &label.or(topic.troubled.to_string()),
                ),
            }
        }
    }

    fn partition(&mut self, (x, y): GridPoint, row: &PartitionSummary) {
        self.selectable(ObjectId::Partition(row.id), line_area((x, y), self.at.width));
        let trouble = row.trouble.map(trouble_label);
        let name = one_line(self.table.run.flow.names.partition(row.id)).into_owned();
        // Without the last column, the name shows that the partition is in trouble.
        let tone = trouble.as_ref().filter(|_| self.columns.trouble == 0).map(|label| label.tone);
        let name = Label::new(name, tone.unwrap_or(Tone::Plain));
        self.label((x + self.at.name, y), self.columns.name, &name);
        self.replicas((x + self.at.replicas, y), row.id);
        if self.columns.writes > 0 {
            let level = |count: u32| (u64::from(count) * 7).div_ceil(self.scales.1.into());
            let levels = self.table.writes(row.id).into_iter().map(level);
            self.add(TablePiece::Writes {
                at: (x + self.at.writes, y),
                levels: levels.map(|level| u8::try_from(level).unwrap_or(7)).collect(),
                is_stalled: matches!(row.trouble, Some(own) if own > Trouble::TwoConsumers && own <= Trouble::NoLeader),
            });
        }
        self.bar((x + self.at.bar, y), row);
        self.numbers((x, y), row.end.0, row.lag());
        if let Some(consumer) = self.table.consumer(row) {
            self.label((x + self.at.consumer, y), self.columns.consumer, &consumer);
        }
        if let Some(trouble) = trouble {
            self.label((x + self.at.trouble, y), self.columns.trouble, &trouble);
        }
    }

    fn replicas(&mut self, (x, y): GridPoint, id: TopicPartition) {
        let table = self.table;
        let (pitch, brokers) = match self.columns.replicas {
            Replicas::Matrix(pitch) => (pitch, table.brokers.clone()),
            Replicas::List(pitch) => {
                let mut own = table.replicas(id).to_vec();
                if own.len() > LISTED_MAX + 1 {
                    // The replicas that are left out must be the uninteresting ones.
                    own.sort_unstable_by_key(|broker| {
                        (table.state_of(id, *broker) == Some(ReplicaState::InSync), *broker)
                    });
                    let rest = own.split_off(LISTED_MAX).len();
                    self.text((x + cells(LISTED_MAX) * pitch, y), format!("+{rest}"), Tone::Dim);
                }
                (pitch, own)
            }
        };
        for (index, broker) in (0..).zip(brokers) {
            let start = x + index * pitch;
            let state = table.state_of(id, broker);
            let (glyph, tone) = state.map_or(('·', Tone::Dim), mark);
            let object = ObjectId::Process(ProcessId::Broker(broker));
            if table.selected == Some(object) {
                self.add(TablePiece::Selection { area: line_area((start, y), pitch - 1) });
            }
            if state.is_some() {
                self.target(object, line_area((start, y), pitch - 1));
            }
            if let Replicas::Matrix(_) = self.columns.replicas {
                self.add(TablePiece::Mark { at: (start + pitch - 2, y), glyph, tone });
            } else {
                self.add(TablePiece::Mark { at: (start, y), glyph, tone });
                self.text((start + 1, y), broker.to_string(), tone);
            }
        }
    }

    fn bar(&mut self, (x, y): GridPoint, row: &PartitionSummary) {
        let Some(partition) = self.table.run.view.partition(row.id) else { return };
        let log = partition
            .leader()
            .map_or((partition.start(), partition.end()), |own| (own.start, own.end));
        let committed = row.end.0 - row.lag().unwrap_or(0).min(row.end.0);
        let bounds = [
            (log.0.0, Fill::Deleted),
            (committed, Fill::Stored),
            (row.end.0, Fill::Backlog),
            (log.1.0, Fill::Pending),
        ];
        // Each part has at least one cell, so that a small lag is visible in a long log.
        let room = u64::try_from(self.columns.bar - 3).unwrap_or(0);
        let (mut offset, mut cell) = (0, 0);
        for (end, fill) in bounds.into_iter().filter(|_| room > 0) {
            if end > offset {
                let scaled =
                    u128::from(end) * u128::from(room) / u128::from(self.scales.0.max(end));
                let next = i32::try_from(scaled).unwrap_or(0).max(cell + 1);
                self.add(TablePiece::Bar { area: line_area((x + cell, y), next - cell), fill });
                (offset, cell) = (end, next);
            }
        }
    }

    /// Adds the groups, then the faults and the producers, and then a legend if there is room.
    fn notes(&mut self, omission: Option<Note>, area: Area) {
        let groups = Vec::from_iter(omission.into_iter().chain(self.table.group_notes()));
        let states = self.table.state_notes();
        let mut y = area.y + i32::from(area.height > 4);
        if area.height == 1 {
            return self.pack(&[groups, states].concat(), area);
        }
        let left = area.bottom() - y;
        self.pack(&groups, Area { y, height: (left - left / 2).max(left - 3), ..area });
        y = y.max(self.layout.rows);
        self.pack(&states, Area { y, height: area.bottom() - y, ..area });
        let legend = Label::new(
            "★ leader  ☆ stopped leader  ● in sync  ○ out of sync  ✖ stopped  ╳ cut off",
            Tone::Dim,
        )
        .or("★ leader  ● in sync  ○ out of sync  ☆✖ stopped")
        .or("★ leader  ● in sync  ☆✖ stopped");
        // The legend keeps its row when a fault adds a line of notes.
        let row = (y + 2).min(area.bottom() - 1).max(self.layout.rows);
        if row < area.bottom() {
            self.label((area.x, row), area.width, &legend);
            self.layout.rows = row + 1;
        }
    }

    /// Adds notes in their longest wording with which all of them fit. If none does, the last notes
    /// are only counted.
    fn pack(&mut self, notes: &[Note], area: Area) {
        if notes.is_empty() || area.height < 1 {
            return;
        }
        let wordings = notes.iter().map(|note| note.label.texts.len()).max().unwrap_or(1);
        let complete = |level: &usize| place(notes, *level, area).len() == notes.len();
        let level = (0..wordings).find(complete).unwrap_or(wordings);
        let mut placed = place(notes, level, area);
        if placed.len() < notes.len() {
            let more = |shown: usize| format!("+{} more", notes.len() - shown);
            let end = |placed: &[Placed<'_>]| {
                placed
                    .last()
                    .map_or((area.x, area.y), |last| (last.area.right() + NOTE_GAP, last.area.y))
            };
            while placed.len() > 1 && end(&placed).0 + width(&more(placed.len())) > area.right() {
                placed.pop();
            }
            if end(&placed).0 + width(&more(placed.len())) <= area.right() {
                self.text(end(&placed), more(placed.len()), Tone::Dim);
            }
        }
        for Placed { note, name, text, area } in placed {
            if let Some(object) = note.object {
                self.selectable(object, Area { x: area.x - 1, width: area.width + 1, ..area });
            }
            let mut x = self.text((area.x, area.y), name, Tone::Strong);
            x += i32::from(x > area.x);
            if let Some(elapsed) = note.gauge {
                self.add(TablePiece::Gauge { area: line_area((x, area.y), GAUGE_WIDTH), elapsed });
                x += GAUGE_WIDTH + 1;
            }
            self.text((x, area.y), text, note.label.tone);
            self.layout.rows = area.y + 1;
        }
    }
}

struct Placed<'n> {
    note: &'n Note,
    name: String,
    text: &'n str,
    area: Area,
}

/// Places notes from left to right in their wording number `level`, until the area is full.
fn place(notes: &[Note], level: usize, area: Area) -> Vec<Placed<'_>> {
    let mut placed = Vec::new();
    let (mut x, mut y) = (area.x, area.y);
    for note in notes {
        let shorter = note.short_name.as_ref().filter(|_| width(&note.name) > area.width / 2);
        let name = short_name(shorter.unwrap_or(&note.name), area.width / 2);
        let gauge = if note.gauge.is_some() { GAUGE_WIDTH + 1 } else { 0 };
        let fixed = width(&name) + i32::from(!name.is_empty()) + gauge;
        let texts = &note.label.texts;
        let mut wordings = texts.iter().skip(level.min(texts.len().saturating_sub(1)));
        let Some(text) = wordings.find(|text| fixed + width(text) <= area.width) else { break };
        let length = fixed + width(text);
        if x + length > area.right() {
            (x, y) = (area.x, y + 1);
        }
        if y >= area.bottom() {
            break;
        }
        placed.push(Placed { note, name, text, area: line_area((x, y), length) });
        x += length + NOTE_GAP;
    }
    placed
}
