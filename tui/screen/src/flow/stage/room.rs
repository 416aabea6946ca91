//! What each actor needs at any step of a run, in lines and characters.

use super::actors::{self, Actor, Kind, is_replica};
use super::{count, details};
use crate::flow::diagram::Diagram;
use crate::flow::diagram::figure::{Content, Figure, Row};
use crate::flow::diagram::{Detail, Label};
use crate::panes::canvas::width;
use std::sync::Arc;

/// The number of records, and the widths, for which the clients join the stack.
const LOG_RECORDS: u64 = 10;
const BAND_WIDTH: i32 = 40;
const VOTER_WIDTH: i32 = 60;
/// The lines and the columns for the details of a client in the whole cluster.
const WHOLE_LINES: i32 = 7;
const WHOLE_WIDTH: i32 = 11;
/// The number of records for which a log has room before they become narrower.
const WHOLE_RECORDS: u64 = 6;
/// The number of servers or clients that fit in any terminal, so that no strip must name them.
const WHOLE_ACTORS: usize = 6;

#[derive(Clone, Debug, Default)]
pub struct Room {
    /// The actors in the order in which they stand.
    pub(super) actors: Vec<Reservation>,
    pub(super) lanes: i32,
    pub(super) has_strip: bool,
    /// Whether a caption names a process or a partition that is not an actor.
    pub(super) names_others: bool,
    /// The widest text of a record, and the largest number of offsets in a log.
    pub(super) record_width: i32,
    pub(super) extent: u64,
    /// The widest name of a row within a box.
    pub(super) row_names: i32,
    /// The widest remark after a band.
    pub(super) notes: i32,
    /// Whether two actors in the middle are ever connected.
    pub(super) has_inner_wires: bool,
    /// Whether a short log is wrapped if it does not fit, because a text can name any record.
    pub(super) wraps: bool,
    pub(super) is_whole: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Reservation {
    pub key: String,
    pub kind: Kind,
    pub name: Label,
    pub slots: Vec<Slot>,
    /// The number of lines that the details need in a narrow box, and their width side by side.
    pub lines: i32,
    pub packed_width: i32,
    /// The width of the widest detail that cannot be wrapped.
    pub min_width: i32,
    /// The number of steps whose caption names the actor.
    pub mentions: usize,
    /// Whether the actor is the log of the main partition in the whole cluster.
    pub is_main: bool,
    pub has_buttons: bool,
}

/// The place of one row within an actor.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub key: String,
    pub shape: SlotShape,
    /// The best rank that the row ever has.
    pub rank: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SlotShape {
    Line,
    /// A marker that fits in the bottom border.
    Tail,
    Band,
    Records,
    RecordsWithNotes,
}

/// Returns the name that a row shows in front of its content, unless its box already says it.
pub(super) fn row_name<'r>(actor: &Actor<'_>, row: &'r Row) -> Option<&'r Label> {
    let is_marks = |row: &Row| matches!(row.content, Content::Marks(_));
    let is_needed = match row.content {
        _ if is_replica(row) => false,
        Content::Band(_) => true,
        Content::Records(..) => actor.kind == Kind::Log,
        Content::Marks(_) => actor.rows.iter().filter(|(_, it)| is_marks(it)).count() > 1,
        _ => false,
    };
    row.name.as_ref().filter(|_| is_needed)
}

/// Inserts the items that a list lacks, each after its predecessor, and returns their indexes.
fn merge<T>(list: &mut Vec<T>, new: Vec<T>, key: fn(&T) -> &str, absorb: fn(&mut T, T)) {
    let mut next = 0;
    for item in new {
        match list.iter_mut().enumerate().find(|(_, it)| key(it) == key(&item)) {
            Some((index, known)) => {
                absorb(known, item);
                next = index + 1;
            }
            None => {
                list.insert(next, item);
                next += 1;
            }
        }
    }
}

impl Reservation {
    fn new(actor: &Actor<'_>) -> Self {
        let slot = |(key, row): &(String, &Row)| {
            let shape = match row.content {
                Content::Records(..) if row.has_notes() => SlotShape::RecordsWithNotes,
                Content::Records(..) => SlotShape::Records,
                Content::Band(_) => SlotShape::Band,
                _ if key == "marker 0" && actor.kind != Kind::Margin => SlotShape::Tail,
                _ => SlotShape::Line,
            };
            // An actor is drawn with its log or not at all.
            let is_essential = is_replica(row) || matches!(row.content, Content::Offsets);
            Slot { key: key.clone(), shape, rank: if is_essential { 0 } else { row.rank } }
        };
        let lines = |detail| if matches!(detail, &Detail::Timer(_)) { 2 } else { 1 };
        Self {
            key: actor.key.clone(),
            kind: actor.kind,
            name: actor.name.clone(),
            slots: actor.rows.iter().map(slot).collect(),
            lines: actor.details.iter().map(lines).sum(),
            packed_width: actor.details.iter().map(|it| details::full_width(it) + 2).sum(),
            min_width: actor.details.iter().map(details::min_width).max().unwrap_or(0),
            mentions: actor.is_named.into(),
            is_main: false,
            has_buttons: false,
        }
    }

    fn absorb(&mut self, other: Self) {
        // A coordinator becomes a chart when its group has a partition.
        if other.kind == Kind::Chart {
            self.kind = Kind::Chart;
        }
        // One log can show different partitions.
        if self.kind == Kind::Log && width(other.name.text()) > width(self.name.text()) {
            self.name = other.name;
        }
        self.lines = self.lines.max(other.lines);
        self.packed_width = self.packed_width.max(other.packed_width);
        self.min_width = self.min_width.max(other.min_width);
        self.mentions += other.mentions;
        merge(
            &mut self.slots,
            other.slots,
            |it| &it.key,
            |known, new| {
                known.shape = known.shape.max(new.shape);
                known.rank = known.rank.min(new.rank);
            },
        );
    }
}

/// Gives the diagrams of a chapter's figure one room, so that their actors stand still.
pub fn share_room<'a>(diagrams: impl Iterator<Item = &'a mut Diagram>) {
    let mut diagrams = Vec::from_iter(diagrams);
    let mut room = Room { wraps: true, ..Room::default() };
    diagrams.iter().filter_map(|it| it.figure.as_ref()).for_each(|it| room.include(Room::of(it)));
    let room = Arc::new(Room { has_strip: false, ..room });
    diagrams.iter_mut().for_each(|it| it.room = Some(Arc::clone(&room)));
}

impl Room {
    pub(crate) fn of(figure: &Figure) -> Self {
        let actors = actors::divide(figure);
        let mut named = figure.strip.iter().filter(|other| other.is_named());
        let names_process =
            named.any(|other| actors.iter().all(|actor| actor.process != other.process));
        let rows = || actors.iter().flat_map(|actor| &actor.rows);
        let is_absent = |(id, _): &(_, _)| rows().all(|(_, row)| row.partition != Some(*id));
        let mut room = Self {
            actors: actors.iter().map(Reservation::new).collect(),
            lanes: count(figure.lanes.len()),
            has_strip: figure.partitions > 0 || !figure.strip.is_empty(),
            names_others: names_process || figure.named_partitions.iter().any(is_absent),
            has_inner_wires: actors
                .iter()
                .filter(|it| {
                    !matches!(it.kind, Kind::Node | Kind::Producer | Kind::Consumer | Kind::Chart)
                })
                .count()
                > 1,
            ..Self::default()
        };
        for actor in &actors {
            for (_, row) in &actor.rows {
                let name = row_name(actor, row).and_then(|it| it.texts.last());
                let role = row
                    .role
                    .as_ref()
                    .filter(|_| actor.kind == Kind::Chart)
                    .and_then(|it| it.texts.get(1).or(it.texts.first()));
                let needed =
                    name.map_or(0, |it| width(it) + 1 + role.map_or(0, |it| width(it) + 1));
                room.row_names = room.row_names.max(needed);
                let note = row.note.as_ref().filter(|_| {
                    actor.kind == Kind::Chart && matches!(row.content, Content::Band(_))
                });
                room.notes = room
                    .notes
                    .max(note.and_then(|it| it.texts.last()).map_or(0, |it| width(it) + 1));
            }
        }
        for panel in figure.panels.iter().filter(|it| !it.columns.is_empty()) {
            let widest = panel.widths(usize::MAX, &|text| width(text).into()).into_iter().max();
            room.record_width =
                room.record_width.max(widest.and_then(|it| it.try_into().ok()).unwrap_or(0));
            room.extent = room.extent.max(panel.extent);
        }
        if figure.is_whole {
            room.settle(figure, &actors);
        }
        room
    }

    /// Makes the room of the whole cluster independent of what its actors currently say, because a
    /// run in progress has no later steps to measure.
    fn settle(&mut self, figure: &Figure, actors: &[Actor<'_>]) {
        for (reserved, actor) in self.actors.iter_mut().zip(actors) {
            (reserved.lines, reserved.min_width) = (WHOLE_LINES, WHOLE_WIDTH);
            reserved.packed_width = if actor.process.is_some() { VOTER_WIDTH } else { 0 };
            reserved.mentions += usize::from(actor.is_down);
            reserved.is_main = actor.kind == Kind::Log && actor.partition == figure.main;
            reserved.has_buttons =
                figure.is_live && actor.process.is_some() && actor.kind != Kind::Log;
        }
        let count = |kind| actors.iter().filter(|it| it.kind == kind).count();
        let crowd = [Kind::Node, Kind::Producer, Kind::Consumer].map(count).into_iter().max();
        self.has_strip =
            figure.partitions > figure.shown_partitions(&|_| true) || crowd > Some(WHOLE_ACTORS);
        (self.is_whole, self.extent) = (true, WHOLE_RECORDS);
    }

    /// Returns the columns in which the longest log shows enough of its records or segments, and a
    /// voter enough of its state.
    pub(super) fn log_width(&self) -> i32 {
        let slots =
            self.actors.iter().filter(|it| it.kind != Kind::Margin).flat_map(|it| &it.slots);
        let has_band = slots.into_iter().any(|it| it.shape == SlotShape::Band);
        let has_voters = self.actors.iter().filter(|it| it.kind == Kind::Server).count() > 2;
        let records = i32::try_from(self.extent.min(LOG_RECORDS)).unwrap_or(0);
        (records * (self.record_width + 1) + 3)
            .max(if has_band { BAND_WIDTH } else { 0 })
            .max(if has_voters { VOTER_WIDTH } else { 0 })
    }

    /// Returns the room of one of two outcomes, which has half of the rows. The position of a consumer
    /// is also in its box, so it can give way, and so can the notes below the records of each replica.
    /// If the room is only that of some steps, any other step can name a process without a box.
    pub(crate) fn for_comparison(mut self, is_sampled: bool) -> Self {
        for Reservation { kind, slots, .. } in &mut self.actors {
            for slot in slots {
                slot.rank = slot.rank.max(slot.key.starts_with("position").into());
                if *kind == Kind::Replica {
                    slot.shape = slot.shape.min(SlotShape::Records);
                }
            }
        }
        Self { lanes: 0, has_strip: self.names_others || is_sampled, ..self }
    }

    /// Makes room for another step or another run.
    pub(crate) fn include(&mut self, other: Self) {
        merge(&mut self.actors, other.actors, |it| &it.key, Reservation::absorb);
        self.lanes = self.lanes.max(other.lanes);
        self.has_strip |= other.has_strip;
        self.names_others |= other.names_others;
        self.record_width = self.record_width.max(other.record_width);
        self.extent = self.extent.max(other.extent);
        self.row_names = self.row_names.max(other.row_names);
        self.notes = self.notes.max(other.notes);
        self.has_inner_wires |= other.has_inner_wires;
    }
}
