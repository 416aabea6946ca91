//! The parts from which every figure is built, and the mapping of their axes to any width.

use tribunal_core::ids::{ProcessId, TopicPartition};
use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::SortedSet;

use crate::flow::Tone;
use crate::flow::diagram::{Label, Object, Record};

/// The actors of the stage at one step, and what they contain.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Figure {
    pub kind: FigureKind,
    /// The producers.
    pub above: Vec<Object>,
    /// The controller, the coordinators and the voters.
    pub middle: Vec<Object>,
    pub panels: Vec<Panel>,
    /// The consumers.
    pub below: Vec<Object>,
    /// The remaining processes. The box of a replica takes its broker's problems from here.
    pub strip: Vec<Object>,
    /// The servers that contain no log, if everyone is in the cast.
    pub(crate) nodes: Vec<Object>,
    pub(crate) is_whole: bool,
    /// Whether the figure is part of a chapter, whose page scrolls.
    pub(crate) is_in_chapter: bool,
    /// Whether the run is in progress, so that a process needs room for its buttons.
    pub(crate) is_live: bool,
    /// The number of partitions in the cluster, without the internal ones that are not drawn.
    pub partitions: usize,
    /// Whether each broker is an actor, even if the partition has only one replica.
    pub(crate) has_replicas: bool,
    /// Whether each partition has a separate box, instead of one box for that of each step.
    pub(crate) has_several_logs: bool,
    /// The partition that the step is about, or that the user has selected.
    pub(crate) main: Option<TopicPartition>,
    /// The regions of the replicas and of the controllers, if there are several.
    pub(crate) regions: Vec<RegionFrame>,
    /// The past of the lane, in spans that do not overlap.
    pub(crate) lane: Vec<Span>,
}

#[derive(Clone, Debug)]
pub(crate) struct RegionFrame {
    pub heading: Object,
    pub machines: Vec<ProcessId>,
    /// The dedicated controllers, each with its name and its state.
    pub controllers: Vec<(ProcessId, Label)>,
    /// The regions that this one cannot reach, if it is the first of them.
    pub cut: Option<Label>,
}

impl RegionFrame {
    pub fn contains(&self, process: Option<ProcessId>) -> bool {
        process.is_some_and(|own| self.machines.contains(&own))
    }
}

/// Where a broker keeps the records of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tier {
    Memory,
    Disk,
}

impl Tier {
    pub fn label(self) -> Label {
        match self {
            Self::Memory => Label::new("in memory", Tone::Dim).or("memory"),
            Self::Disk => Label::new("flushed to disk", Tone::Dim).or("on disk").or("disk"),
        }
    }
}

/// Rows that share a horizontal axis.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Panel {
    /// The offsets that the rows describe, starting with the most important one. If there are none,
    /// the axis is linear.
    pub columns: Vec<u64>,
    /// The number of `columns` that belong to the subject.
    pub required: usize,
    pub end: u64,
    /// The highest `end` in the run, from which a layout can choose a stable scale.
    pub extent: u64,
    pub rows: Vec<Row>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Row {
    pub name: Option<Label>,
    pub role: Option<Label>,
    pub content: Content,
    /// A remark after the content.
    pub note: Option<Label>,
    pub process: Option<ProcessId>,
    pub partition: Option<TopicPartition>,
    /// A layout that lacks room omits the highest ranks. The subject has rank 0.
    pub rank: usize,
    pub(crate) tier: Option<Tier>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Content {
    Offsets,
    /// The record in each column, and the high watermark.
    Records(Vec<Option<Record>>, Option<u64>),
    /// A remark on the record in each column.
    Marks(Vec<Option<Label>>),
    /// Labeled positions, starting with the most important one.
    Ticks(Vec<(u64, Label)>),
    Pointer {
        at: u64,
        label: Label,
        points_down: bool,
    },
    Brackets(Vec<Span>),
    Band(Vec<Span>),
    /// Stages that lead to each other, such as a key, its hash and its partition.
    Chain(Vec<Label>),
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Span {
    pub from: u64,
    pub to: u64,
    pub label: Label,
    /// The color, or `None` for a gap.
    pub color: Option<u8>,
}

impl Span {
    pub(in crate::flow) fn new((from, to): (u64, u64), label: Label, color: Option<u8>) -> Self {
        Self { from, to, label, color }
    }
}

impl Row {
    pub(super) fn new(rank: usize, content: Content) -> Self {
        let (name, role, note) = (None, None, None);
        Self { name, role, content, note, process: None, partition: None, rank, tier: None }
    }

    pub(super) fn pointer(rank: usize, at: u64, label: Label, points_down: bool) -> Self {
        Self::new(rank, Content::Pointer { at, label, points_down })
    }

    pub(super) fn named(self, name: Label) -> Self {
        Self { name: Some(name), ..self }
    }

    /// Returns whether a record of the row has a second line.
    #[must_use]
    pub fn has_notes(&self) -> bool {
        matches!(&self.content, Content::Records(records, _) if records.iter().flatten().any(|it| !it.note.is_empty()))
    }
}

impl Object {
    /// Returns whether the caption names this object.
    #[must_use]
    pub fn is_named(&self) -> bool {
        self.priority >= super::NAMED
    }

    /// Returns the rank of a process in a figure (see [`Row::rank`]).
    #[must_use]
    pub fn rank(&self) -> usize {
        usize::from(super::NAMED.saturating_sub(self.priority))
    }
}

impl Figure {
    pub fn rows(&self, rank: usize) -> impl Iterator<Item = &Row> {
        self.panels.iter().flat_map(move |panel| panel.rows(rank))
    }

    /// Returns the processes that no part up to `rank` names, starting with the most important one.
    #[must_use]
    pub fn others(&self, rank: usize) -> Vec<&Object> {
        let omitted = self.above.iter().chain(&self.below).filter(|it| it.rank() > rank);
        // Only the row of a replica shows the state of its process.
        let is_named = |object: &Object| {
            self.rows(rank).any(|row| {
                row.process == object.process
                    && (object.state.is_none() || matches!(row.process, Some(ProcessId::Broker(_))))
            })
        };
        let mut all: Vec<&Object> =
            omitted.chain(&self.strip).filter(|it| it.process.is_some() && !is_named(it)).collect();
        all.sort_unstable_by_key(|it| (it.rank() > 0, it.state.is_none(), it.process));
        all
    }

    /// Returns whether a process is an actor, or is named within one.
    pub(crate) fn draws(&self, process: ProcessId) -> bool {
        let actors = [&self.above, &self.middle, &self.below, &self.nodes];
        let controllers = self.regions.iter().flat_map(|region| &region.controllers);
        let mut drawn = (actors.into_iter().flatten().map(|actor| actor.process))
            .chain(self.rows(usize::MAX).map(|row| row.process))
            .chain(controllers.map(|(controller, _)| Some(*controller)));
        drawn.any(|own| own == Some(process))
    }

    /// Counts the partitions that no row up to `rank` shows, as in `+21 partitions`.
    #[must_use]
    pub fn omitted(&self, rank: usize) -> String {
        let shown: SortedSet<_> = self.rows(rank).filter_map(|row| row.partition).collect();
        match self.partitions.saturating_sub(shown.len()) {
            0 => String::new(),
            count => format!("+{}", tribunal_core::event::counted(count, "partition")),
        }
    }
}

/// The place of one column, or of a series of hidden offsets.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Slot {
    /// The index in [`Panel::columns`].
    pub column: Option<usize>,
    pub from: u64,
    pub to: u64,
    pub x: i64,
    pub width: i64,
}

/// The axis of a panel in the units of a layout.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Scale {
    pub slots: Vec<Slot>,
    pub width: i64,
    end: u64,
    spacing: i64,
}

impl Panel {
    pub(super) fn linear(end: u64, rows: Vec<Row>) -> Self {
        Self { columns: Vec::new(), required: 0, end, extent: end, rows }
    }

    pub fn rows(&self, rank: usize) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(move |row| row.rank <= rank)
    }

    /// Reduces the value of each record to its first word.
    pub(super) fn shorten_values(&mut self) {
        for row in &mut self.rows {
            let Content::Records(records, _) = &mut row.content else { continue };
            for record in records.iter_mut().flatten() {
                if record.state == crate::flow::RecordState::Duplicate {
                    "again".clone_into(&mut record.note);
                } else if let Some((first, _)) = record.note.split_once(' ')
                    && record.note.len() > 8
                {
                    record.note = format!("{first}…");
                }
            }
        }
    }

    /// Returns the width that each column needs for its texts.
    pub fn widths(&self, rank: usize, measure: &dyn Fn(&str) -> i64) -> Vec<i64> {
        let needed = |(index, offset): (usize, &u64)| {
            let cells = self.rows(rank).filter_map(|row| match &row.content {
                Content::Offsets => Some(measure(&offset.to_string())),
                Content::Records(all, _) => {
                    all.get(index)?.as_ref().map(|it| measure(&it.key).max(measure(&it.note)))
                }
                Content::Marks(all) => Some(measure(all.get(index)?.as_ref()?.texts.last()?)),
                _ => None,
            });
            cells.max().unwrap_or(1)
        };
        self.columns.iter().enumerate().map(needed).collect()
    }

    /// Places the whole log in as many lines as it needs. Returns no line if an offset has no column.
    #[must_use]
    pub fn lines(&self, room: i64, spacing: i64, widths: &[i64]) -> Vec<Scale> {
        let empty = Scale { slots: Vec::new(), width: spacing, end: self.end, spacing };
        let (mut lines, mut line) = (Vec::new(), empty.clone());
        for from in 0..self.end {
            let column = self.columns.iter().position(|it| *it == from);
            let Some(&width) = column.and_then(|it| widths.get(it)) else { return Vec::new() };
            if line.width + width > room && !line.slots.is_empty() {
                lines.push(std::mem::replace(&mut line, empty.clone()));
            }
            line.slots.push(Slot { column, from, to: from + 1, x: line.width, width });
            line.width += width + spacing;
        }
        lines.push(line);
        lines
    }

    /// Places as many of the columns as fit in `room`. `hidden` measures a text such as `+21`.
    pub fn scale(
        &self,
        room: i64,
        spacing: i64,
        widths: &[i64],
        hidden: &dyn Fn(&str) -> i64,
    ) -> Scale {
        let mut left = room;
        let most = widths
            .iter()
            .take_while(|width| {
                left -= *width + spacing;
                left >= 0
            })
            .count();
        let place = |count: usize| {
            let mut chosen = Vec::from_iter(self.columns.iter().zip(widths).zip(0..count));
            chosen.sort_unstable();
            let (mut slots, mut x) = (Vec::new(), spacing);
            let mut add = |column: Option<(usize, i64)>, from: u64, to: u64| {
                if from < to {
                    let width =
                        column.map_or_else(|| hidden(&format!("+{}", to - from)), |it| it.1);
                    slots.push(Slot { column: column.map(|it| it.0), from, to, x, width });
                    x += width + spacing;
                }
            };
            let mut next = 0;
            for ((offset, width), index) in chosen {
                add(None, next, *offset);
                next = offset.saturating_add(1);
                add(Some((index, *width)), *offset, next);
            }
            add(None, next, self.end);
            Scale { slots, width: x, end: self.end, spacing }
        };
        let linear = Scale { slots: Vec::new(), width: room, end: self.end, spacing };
        (1..=most).rev().map(place).find(|scale| scale.width <= room).unwrap_or(linear)
    }
}

impl Scale {
    /// Returns the number of columns that are visible.
    #[must_use]
    pub fn columns(&self) -> usize {
        self.slots.iter().filter(|slot| slot.column.is_some()).count()
    }

    /// Returns whether an offset belongs to this line of its log.
    #[must_use]
    pub fn contains(&self, at: u64) -> bool {
        self.slots.first().is_none_or(|it| it.from <= at)
            && self.slots.last().is_none_or(|it| at < it.to || it.to >= self.end)
    }

    /// Returns the position of the space in front of an offset.
    #[must_use]
    pub fn position(&self, at: u64) -> i64 {
        let margin = (self.spacing + 1) / 2;
        let share = |part: u64, whole: u64, width: i64| {
            i64::try_from(
                i128::from(part.min(whole)) * i128::from(width) / i128::from(whole.max(1)),
            )
            .unwrap_or(0)
        };
        match self.slots.iter().find(|slot| at < slot.to) {
            Some(slot) if at <= slot.from => slot.x - margin,
            Some(slot) => slot.x + share(at - slot.from, slot.to - slot.from, slot.width),
            None if self.slots.is_empty() => share(at, self.end, self.width - margin),
            None => self.width - margin,
        }
    }
}
