//! Gives each actor its box, from the room that it needs and the size of the grid.
//!
//! The producers stand to the left of the servers and the consumers to their right.
//! If the logs need those columns, the clients join the stack of the servers. If the rows are too
//! few, the records shrink, then the logs share one box and lose their minor rows, and finally the
//! actors go that the captions name least often.

use super::fit;
use crate::flow::diagram::Label;
use std::cmp::Reverse;

use tribunal_core::sorted::StableSort;

use super::actors::Kind;
use super::room::{Reservation, Room, Slot, SlotShape};
use super::{Area, Grid, count};
use crate::panes::canvas::width;

/// The width below which the actors form one stack.
const NARROW: i32 = 66;
/// The columns that the logs of the whole cluster need between the clients.
const WHOLE_LOGS_MIN: i32 = 24;
const LANES_MAX: i32 = 4;
const NODE_WIDTH: i32 = 13;
const NODE_WIDTH_MAX: i32 = 30;
/// The rows of a stage for each line of servers that it has room for.
const ROWS_PER_NODE_LINE: i32 = 11;
/// The number of lines into which a log can be wrapped.
const LOG_LINES_MAX: i32 = 4;
/// The columns after the name of a broker for the signs of a leader that is down.
const ROLE_WIDTH: i32 = 5;
/// The columns that a finger needs.
pub(super) const TOUCH_WIDTH: i32 = 5;
/// The columns that the wires between two servers use.
pub(super) const INNER_GUTTER: i32 = 3;

/// How generously the actors are drawn.
#[derive(Clone, Copy, Debug)]
pub(super) struct Size {
    pub record: i32,
    pub gap: i32,
    /// The number of lines for the details of a server, or 0 if it has no border.
    pub lines: i32,
    pub has_borders: bool,
    /// The highest rank of a row that is drawn.
    pub rank: usize,
}

const fn size(record: i32, gap: i32, lines: i32, has_borders: bool, rank: usize) -> Size {
    Size { record, gap, lines, has_borders, rank }
}

const ALL: usize = usize::MAX;
const SIZES: [Size; 13] = [
    size(5, 1, 4, true, ALL),
    size(3, 1, 3, true, ALL),
    size(3, 0, 2, true, ALL),
    size(1, 1, 3, true, ALL),
    size(1, 0, 2, true, ALL),
    size(1, 0, 1, true, ALL),
    size(1, 0, 0, true, ALL),
    size(1, 0, 0, true, 2),
    size(1, 0, 0, true, 1),
    size(1, 0, 0, false, ALL),
    size(1, 0, 0, false, 2),
    size(1, 0, 0, false, 1),
    size(1, 0, 0, false, 0),
];

#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    /// The index in [`Room::actors`].
    pub actor: usize,
    pub area: Area,
    pub has_border: bool,
    /// The rows that the card has below `area` for its buttons.
    pub extension: i32,
}

#[derive(Clone, Debug)]
pub(super) struct Places {
    pub boxes: Vec<Place>,
    pub size: Size,
    pub grid: Grid,
    /// Whether the producers, and whether the consumers, are in the stack instead of beside it.
    pub stacks: [bool; 2],
    /// The box that the logs share if they have no separate boxes.
    pub frame: Option<Area>,
    /// The columns of the servers and their logs, and the rows of all actors.
    pub center: Area,
    /// The first column after the producers, and the first column of the consumers.
    pub sides: (i32, i32),
    /// The columns in front of a log that hold names.
    pub names: i32,
    /// The columns for the name and the role of a log without a border.
    log_names: i32,
    /// The number of lines into which the log of a partition is wrapped.
    pub log_lines: i32,
    pub lanes: i32,
    /// The first row of the lanes and the strip.
    pub footer: i32,
    /// Whether a line lists the processes that have no box.
    pub has_strip: bool,
}

impl Size {
    pub fn height(self, slot: &Slot, kind: Kind) -> i32 {
        match slot.shape {
            _ if slot.rank > self.rank => 0,
            SlotShape::Tail => i32::from(!self.has_borders && kind != Kind::Replica),
            SlotShape::Line => 1,
            SlotShape::Band if kind == Kind::Chart => self.record.min(2),
            SlotShape::Band | SlotShape::Records => self.record,
            SlotShape::RecordsWithNotes => self.record.max(2),
        }
    }

    fn has_border(self, actor: &Reservation) -> bool {
        match actor.kind {
            Kind::Margin => false,
            Kind::Replica | Kind::Log | Kind::Chart => self.has_borders,
            _ => self.lines > 0 || (actor.has_buttons && self.has_borders),
        }
    }

    /// Returns the height of an actor in the stack.
    fn stacked_height(self, actor: &Reservation, places: &Places) -> i32 {
        let columns = places.center.width;
        let rows: i32 = actor.slots.iter().map(|slot| self.height(slot, actor.kind)).sum();
        let border = if self.has_border(actor) { 2 + extension(actor, places.grid) } else { 0 };
        match actor.kind {
            // The name of the partition needs a separate line if the records start at the edge.
            Kind::Margin => {
                let room = places.center.x + places.names_at(self) - places.gutter_start();
                let is_tight = width(actor.name.text()) > room;
                rows + i32::from(actor.key == "above" && (self.gap > 0 || is_tight))
            }
            Kind::Chart => rows + border.max((!actor.name.text().is_empty()).into()),

            // A wrapped log has its marker below the line to which it belongs.
            Kind::Log if places.log_lines > 1 => {
                let is_tail = |it: &Slot| it.shape == SlotShape::Tail && self.has_borders;
                (rows + i32::from(actor.slots.iter().any(is_tail))) * places.log_lines + border
            }
            Kind::Replica | Kind::Log => rows + border,
            _ => border + (actor.packed_width / (columns - 4).max(1) + 1).min(self.lines).max(1),
        }
    }
}

fn is_log(actor: &Reservation) -> bool {
    matches!(actor.kind, Kind::Margin | Kind::Replica | Kind::Log | Kind::Chart)
}

/// Keeps the `limit` actors that the captions name most often, in their order.
fn keep_mentioned(actors: &mut Vec<(usize, &Reservation)>, limit: usize) {
    actors.stable_sort_by_key(|(_, it)| Reverse((it.is_main, it.mentions)));
    // The clients of a crowded stage must not displace its last log.
    let log =
        actors.iter().find(|(_, it)| matches!(it.kind, Kind::Replica | Kind::Log)).map(|it| it.0);
    actors.stable_sort_by_key(|(index, _)| Some(*index) != log);
    actors.truncate(limit);
    actors.stable_sort_by_key(|(index, _)| *index);
}

/// Returns the rows that an actor's buttons need besides its bottom border.
fn extension(actor: &Reservation, grid: Grid) -> i32 {
    if actor.has_buttons { grid.record_rows - 1 } else { 0 }
}

/// Places the servers without a log in lines at the top. The strip names those that do not fit.
fn place_nodes(room: &Room, grid: Grid) -> Vec<Place> {
    let all = room.actors.iter().enumerate().filter(|(_, it)| it.kind == Kind::Node);
    let mut nodes = Vec::from_iter(all);
    let per_line = (grid.columns / NODE_WIDTH).max(1);
    let lines =
        ((count(nodes.len()) + per_line - 1) / per_line).min(grid.rows / ROWS_PER_NODE_LINE);
    keep_mentioned(&mut nodes, usize::try_from(lines * per_line).unwrap_or(0));
    let per_line = ((count(nodes.len()) + lines - 1) / lines.max(1)).max(1);
    let width = (grid.columns / per_line).min(NODE_WIDTH_MAX);
    let left = (grid.columns - width * per_line) / 2;
    let height = if grid.record_rows == 1 && grid.rows >= 3 * ROWS_PER_NODE_LINE { 4 } else { 3 };
    let place = |(ordinal, (actor, reserved)): (i32, (usize, &Reservation))| {
        let extension = extension(reserved, grid);
        let (x, y) = (ordinal % per_line * width, ordinal / per_line * (height + extension));
        Place { actor, area: Area { x: left + x, y, width, height }, has_border: true, extension }
    };
    (0..).zip(nodes).map(place).collect()
}

impl Places {
    pub fn new(room: &Room, grid: Grid) -> Self {
        let nodes = place_nodes(room, grid);
        let top = nodes.last().map_or(0, |it| it.area.bottom() + it.extension);
        let mut places = Self::below_nodes(room, Grid { rows: grid.rows - top, ..grid });
        places.boxes.iter_mut().for_each(|it| it.area.y += top);
        places.boxes.extend(nodes);
        places.center.y += top;
        places.frame.iter_mut().for_each(|frame| frame.y += top);
        Self { footer: places.footer + top, grid, ..places }
    }

    /// Puts the clients beside the stack if that leaves its logs enough columns. Otherwise they join
    /// the stack, as long as that hides nothing.
    fn below_nodes(room: &Room, grid: Grid) -> Self {
        if grid.columns < NARROW {
            return Self::arranged(room, grid, [true; 2]);
        }
        let mut best = Self::arranged(room, grid, [false; 2]);
        if room.is_whole && best.center.width < WHOLE_LOGS_MIN {
            return Self::arranged(room, grid, [true; 2]);
        }
        for stacks in [[true, false], [true; 2]] {
            if room.is_whole || best.center.width - best.names >= room.log_width() {
                break;
            }
            // Two records and the counts around them matter more than any minor row.
            let is_cramped = best.center.width - best.names < 2 * room.record_width + 10;
            let other = Self::arranged(room, grid, stacks);
            if other.boxes.len() >= best.boxes.len()
                && (is_cramped || other.size.rank >= best.size.rank)
                && other.center.bottom() <= best.center.bottom().max(grid.rows - grid.reserved)
            {
                best = other;
            }
        }
        best
    }

    pub fn is_stacked(&self, kind: Kind) -> bool {
        match kind {
            Kind::Producer => self.stacks[0],
            Kind::Consumer => self.stacks[1],
            Kind::Node => false,
            _ => true,
        }
    }

    /// Returns the first column in front of the stack that a name can use.
    pub fn gutter_start(&self) -> i32 {
        if self.stacks[0] { self.center.x - 1 } else { self.sides.0 + 1 }
    }

    fn names_at(&self, size: Size) -> i32 {
        let names = if size.has_borders { self.names } else { self.names.max(self.log_names) };
        names.min(self.center.width / 2)
    }

    fn arranged(room: &Room, grid: Grid, stacks: [bool; 2]) -> Self {
        let logs = room.actors.iter().filter(|it| matches!(it.kind, Kind::Replica | Kind::Log));
        // The longer name of a broker includes its region.
        let name = |it: &Label| {
            fit(it, grid.columns / 7).or(it.texts.last().map(String::as_str)).map_or(0, width)
        };
        let log_names = logs
            .map(|it| name(&it.name) + if it.kind == Kind::Replica { ROLE_WIDTH } else { 3 })
            .max();
        let lanes = room.lanes.min(LANES_MAX).min((grid.reserved - 1).max(grid.rows / 6));
        let available = grid.rows - grid.reserved.max(lanes + i32::from(room.has_strip));
        let mut places = Self {
            boxes: Vec::new(),
            size: SIZES[0],
            grid,
            stacks,
            frame: None,
            log_names: log_names.unwrap_or(0),
            log_lines: 1,
            center: Area::default(),
            sides: (0, grid.columns),
            names: room.row_names,
            lanes,
            footer: 0,
            has_strip: room.has_strip,
        };
        places.choose_columns(room);
        if room.wraps && grid.record_rows > 1 && grid.columns < NARROW {
            let pitch = room.record_width.max(TOUCH_WIDTH) + 1;
            let per_line = ((places.center.width - places.names - 3) / pitch).max(1);
            let lines =
                (i32::try_from(room.extent.min(1_000)).unwrap_or(0) + per_line - 1) / per_line;
            places.log_lines = if lines > LOG_LINES_MAX { 1 } else { lines.max(1) };
        }
        let mut stack = Vec::from_iter(
            room.actors.iter().enumerate().filter(|(_, it)| places.is_stacked(it.kind)),
        );
        stack.stable_sort_by_key(|(_, it)| (it.kind != Kind::Producer, it.kind == Kind::Consumer));
        // Before an actor is hidden, the stack takes the rows that a text can cover.
        let all = stack.len();
        let mut most = grid.rows - i32::from(room.has_strip);
        let mut height = places.choose_size(&mut stack, (available, most), room);
        if !room.wraps && stack.len() < all && !room.has_strip {
            (places.has_strip, most) = (true, most - 1);
            height = places.choose_size(&mut stack, (available - 1, most), room);
        }
        let has_frame =
            !places.size.has_borders && stacks == [false; 2] && height < available.min(most);
        let last_log = stack.iter().rfind(|(_, actor)| has_frame && is_log(actor)).map(|own| own.0);
        height += i32::from(last_log.is_some());
        let lanes = lanes.min(most - height).max(0);
        places.lanes = lanes;
        let side = |kind| {
            Vec::from_iter(
                room.actors
                    .iter()
                    .enumerate()
                    .filter(|(_, it)| it.kind == kind && !places.is_stacked(kind)),
            )
        };
        let columns =
            [Kind::Producer, Kind::Consumer].map(|kind| places.side_heights(side(kind), available));
        let total = |column: &[(usize, i32)]| column.iter().map(|(_, rows)| rows).sum::<i32>();
        let used = columns.iter().map(|it| total(it)).fold(height, i32::max);
        // A page scrolls, so a stage in pixels has no margin.
        let top =
            if grid.record_rows > 1 || room.is_whole { 0 } else { (available - used).max(0) / 2 };
        (places.center.y, places.center.height) = (top, used);
        places.footer = if grid.record_rows > 1 {
            used
        } else {
            grid.rows - lanes - i32::from(places.has_strip)
        };

        let mut y = top + (used - height) / 2;
        for (index, actor) in stack {
            let rows = places.size.stacked_height(actor, &places);
            let has_border = places.size.has_border(actor);
            let extension = if has_border { extension(actor, grid) } else { 0 };
            let area = Area { y, height: rows - extension, ..places.center };
            places.boxes.push(Place { actor: index, area, has_border, extension });
            if has_frame && is_log(actor) {
                let frame = places.frame.get_or_insert(area);
                frame.height = area.bottom() + 1 - frame.y;
            }
            y += rows + places.gap_after(places.size, actor) + i32::from(last_log == Some(index));
        }
        let (left, right) = (places.margin(), grid.columns - places.margin());
        for (column, (x, end)) in
            columns.iter().zip([(left, places.sides.0), (places.sides.1, right)])
        {
            let mut y = top + (used - total(column)) / 2;
            for &(actor, height) in column {
                let reserved = room.actors.get(actor).filter(|_| height > 3);
                let extension = reserved.map_or(0, |it| extension(it, grid));
                let area = Area { x, y, width: end - x, height: height - extension };
                places.boxes.push(Place { actor, area, has_border: height >= 3, extension });
                y += height;
            }
        }
        if has_frame {
            // The top of the shared box has the name of the partition.
            let rulers = room.actors.iter().filter(|actor| actor.kind == Kind::Margin);
            let ruler =
                rulers.filter_map(|actor| fit(&actor.name, grid.columns / 7)).map(width).max();
            places.log_names = places.log_names.max(ruler.unwrap_or(0) + 1) + 1;
        }
        places.names = places.names_at(places.size);
        places
    }

    /// Returns the empty columns on each side of a very wide stage.
    pub fn margin(&self) -> i32 {
        if self.grid.columns < NARROW { 0 } else { ((self.grid.columns - 170) / 2).max(1) }
    }

    fn gap_after(&self, size: Size, actor: &Reservation) -> i32 {
        // In pixels, the borders of adjacent boxes already leave a gap.
        if actor.kind == Kind::Margin || self.grid.record_rows > 1 { 0 } else { size.gap }
    }

    fn choose_columns(&mut self, room: &Room) {
        let total = self.grid.columns - 2 * self.margin();
        let extra = ((total - 78) / 8).clamp(0, 10);
        let side = |kind| {
            let actors = room.actors.iter().filter(|it| it.kind == kind);
            let needed = actors.map(|it| (width(it.name.text()) + 4).max(it.min_width + 4)).max();
            needed.map(|it| it.clamp(13 + extra, 18 + extra).min(total / 4))
        };
        let inner = if room.has_inner_wires { INNER_GUTTER } else { 0 };
        let label = 8 + extra / 2;
        let [producers, consumers] = [Kind::Producer, Kind::Consumer].map(side);
        let [stacks_producers, stacks_consumers] = self.stacks;
        let beside =
            |size: Option<i32>, is_stacked: bool| size.filter(|_| !is_stacked).unwrap_or(0);
        self.sides = (
            self.margin() + beside(producers, stacks_producers),
            self.margin() + total - beside(consumers, stacks_consumers),
        );
        let left = producers.map_or(0, |it| if stacks_producers { 3 } else { it + label + 1 });
        let right = match consumers {
            _ if stacks_consumers => inner.max(2 * i32::from(consumers.is_some())),
            Some(it) => it + label + inner.min(2),
            None if inner > 0 => inner + label,
            None => 0,
        };
        self.center =
            Area { x: self.margin() + left, y: 0, width: total - left - right, height: 0 };
    }

    /// Chooses the largest size at which the stack fits, and returns its height.
    fn choose_size(
        &mut self,
        stack: &mut Vec<(usize, &Reservation)>,
        (available, most): (i32, i32),
        room: &Room,
    ) -> i32 {
        let height = |size: Size, stack: &[(usize, &Reservation)]| {
            let rows = stack
                .iter()
                .map(|(_, it)| size.stacked_height(it, self) + self.gap_after(size, it));
            rows.sum::<i32>() - stack.last().map_or(0, |(_, it)| self.gap_after(size, it))
        };
        // A record is at most about as high as it is wide.
        let tallest =
            (self.center.width / count(usize::try_from(room.extent.clamp(4, 8)).unwrap_or(8)) / 2)
                .max(3);
        let sizes = SIZES.map(|it| Size { record: it.record.max(self.grid.record_rows), ..it });
        let is_allowed =
            |it: &&Size| it.record <= tallest && (self.grid.record_rows == 1 || it.record <= 3);
        let fitting = sizes.iter().filter(is_allowed).find(|it| height(**it, stack) <= available);
        let [.., smallest] = sizes;
        let size = fitting.copied().unwrap_or(smallest);
        while stack.len() > 1 && height(size, stack) > most {
            keep_mentioned(stack, stack.len() - 1);
            stack.stable_sort_by_key(|(_, it)| {
                (it.kind != Kind::Producer, it.kind == Kind::Consumer)
            });
        }
        let rows = height(size, stack);
        self.size = size;
        rows
    }

    /// Returns the index and the height of each actor on one side.
    fn side_heights(
        &self,
        mut actors: Vec<(usize, &Reservation)>,
        available: i32,
    ) -> Vec<(usize, i32)> {
        // A finger needs a whole box.
        let has_buttons = actors.iter().any(|(_, it)| it.has_buttons);
        let least = if self.grid.record_rows > 1 { 3 + i32::from(has_buttons) } else { 1 };
        keep_mentioned(&mut actors, usize::try_from(available / least).unwrap_or(0));
        let share = available / count(actors.len()).max(1);
        actors
            .into_iter()
            .map(|(index, it)| (index, (it.lines.clamp(1, 9) + 2).min(share)))
            .collect()
    }
}
