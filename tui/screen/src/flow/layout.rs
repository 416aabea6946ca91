//! Gives every part of the diagram its rows and columns.
//!
//! ```text
//! Brokers   b1 up    b2 up    b3 up                              servers
//! Producer      Topic orders                  Group packers      topic header
//!               partition 0   leader b3                          block: header
//!                0     1                                                offsets
//! shop ───────▶  Alice Bob  ┃ ──────────────▶ c1  lag 1                 one row per log
//! acks=all       ✓    ▲                                                 one track per reader
//! Group packers   stable   c1 owns 0                             panels
//! ┃ high watermark   ▲ committed offset                          legend
//! ```
//!
//! If the blocks do not fit, the layout drops their optional rows, then gives each partition a single row with the readers in table
//! columns, and finally shows only one page of partitions.
//!
//! Invariant: the layout depends on the whole run, the focus and the size, but not on the state of the cluster at the step. Rows
//! therefore keep their places while the user steps through a run.

use tribunal::scenario::Layer;

use super::Flow;
use super::focus::{FlowOptions, Focus};
use super::participants::{PartitionRow, Subscriber, columns};
use super::phrases::width;
use super::scale::{Cells, Detail};

/// The width below which producers are listed above the partitions and consumers below them.
const NARROW_WIDTH: i32 = 64;
/// The maximum number of readers that have a track below a partition.
const TRACKS_MAX: usize = 4;
/// The maximum number of producers that are shown.
const PRODUCERS_MAX: usize = 4;
/// The maximum number of columns for the name of a client or a group.
const NAME_MAX: i32 = 16;
/// The number of columns for a producer's status, such as `takes 141 ms`.
const STATUS_WIDTH: i32 = 13;
/// The number of columns between a log and its readers, which hold the arrow.
const ARROW_WIDTH: i32 = 4;
/// The minimum width of a reader's column in a table.
const COLUMN_MIN: i32 = 12;
/// The minimum number of columns for a log.
const LOG_MIN: i32 = 14;

/// The rows of one partition.
#[derive(Clone, Debug)]
pub(super) struct Block {
    pub partition_row: usize,
    /// The row of the topic's header, if the block is the first of its topic.
    pub topic: Option<i32>,
    pub header: Option<i32>,
    pub offsets: Option<i32>,
    /// The row of each replica, or a single row for the leader's log.
    pub logs: Vec<i32>,
    pub is_expanded: bool,
    /// Whether every log is followed by a row of values, timestamps or ages.
    pub has_details: bool,
    pub subscribers: Vec<SubscriberPlacement>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct SubscriberPlacement {
    pub subscriber: usize,
    pub track: Option<i32>,
    /// The position of the reader's name and lag.
    pub label: (i32, i32),
}

/// The amount of detail in the blocks, from the most to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Density {
    Spacious,
    /// No blank rows.
    Plain,
    /// No blank rows and no offsets.
    Tight,
    /// One row per partition, with a blank row between partitions.
    SpaciousTable,
    Table,
}

#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub columns: i32,
    pub rows: i32,
    pub is_narrow: bool,
    pub is_table: bool,
    /// Each producer's index and first row.
    pub producers: Vec<(usize, i32)>,
    /// The number of rows of a producer, or 0 if the producers are listed in one row each above the partitions.
    pub producer_rows: i32,
    pub producer_width: i32,
    /// The first column of the headers and of the replicas' names.
    pub label_x: i32,
    pub label_width: i32,
    pub log_x: i32,
    pub log_width: i32,
    pub subscriber_x: i32,
    pub subscriber_width: i32,
    /// The indexes of the readers that are shown.
    pub subscribers: Vec<usize>,
    pub cells: Cells,
    pub detail: Detail,
    pub blocks: Vec<Block>,
    /// The row that lists what is not shown, with the number of omitted partitions, producers and readers.
    pub omitted: Option<(i32, [usize; 3])>,
    /// Each panel's layer, reader, first row and number of rows.
    pub panels: Vec<(Layer, usize, i32, i32)>,
    /// The first row and the number of rows of the legend.
    pub legend: (i32, i32),
}

/// The choices that are fixed before the rows are assigned.
struct LayoutChoices<'a> {
    flow: &'a Flow,
    focus: &'a Focus,
    options: &'a FlowOptions,
    partition_rows: Vec<&'a PartitionRow>,
    producers: Vec<usize>,
    subscribers: Vec<usize>,
    detail: Detail,
    /// The number of rows above the diagram, which show the servers.
    top: i32,
}

/// One attempt to fit the diagram.
#[derive(Clone, Copy, Debug)]
struct FitAttempt {
    density: Density,
    /// The number of rows for a group's panel. If this is 0, no panel is shown.
    panel_rows: i32,
    /// Whether every partition shows its replicas if that layer is on. Otherwise, only the main partition does.
    expands_all: bool,
}

impl Layout {
    /// Lays out the diagram below `top` rows of servers. `current` is the reader that must be visible.
    pub fn new(flow: &Flow, focus: &Focus, options: &FlowOptions, top: i32, current: Option<usize>) -> Self {
        let participants = &flow.participants;
        let touches = |partition_rows: &std::collections::BTreeSet<usize>| {
            partition_rows.iter().any(|partition_row| focus.partition_rows.binary_search(partition_row).is_ok())
        };
        let is_visible = |process: &tribunal::ids::ProcessId| !options.hidden.contains(process);
        let producers =
            participants.producers.iter().enumerate().filter(|(_, it)| touches(&it.partition_rows) && is_visible(&it.process));
        let producers = producers.map(|(index, _)| index).collect();
        let has_members = |subscriber: &Subscriber| subscriber.members.is_empty() || subscriber.members.iter().any(is_visible);
        let subscribers =
            participants.subscribers.iter().enumerate().filter(|(_, it)| touches(&it.partition_rows) && has_members(it));
        let mut subscribers: Vec<usize> = subscribers.map(|(index, _)| index).collect();
        subscribers.sort_by_key(|subscriber| {
            participants.subscribers.get(*subscriber).and_then(|subscriber| subscriber.members.first().copied())
        });
        if let Some(position) =
            subscribers.iter().position(|subscriber| Some(*subscriber) == current).filter(|_| subscribers.len() > TRACKS_MAX)
        {
            subscribers.swap(0, position);
        }
        let partition_rows: Vec<&PartitionRow> =
            focus.partition_rows.iter().filter_map(|partition_row| participants.partition_rows.get(*partition_row)).collect();
        let inputs = LayoutChoices {
            flow,
            focus,
            options,
            detail: Detail::choose(flow, focus, &partition_rows),
            partition_rows,
            producers,
            subscribers,
            top,
        };
        // A table puts the owners of all partitions side by side, which is what a rebalance or a backlog needs.
        let is_overview = focus.has(Layer::Group) || focus.has(Layer::Backlog);
        let prefers_table =
            inputs.partition_rows.len() > 1 && is_overview && (!flow.is_low_traffic || inputs.subscribers.len() > 1);
        let densities = [Density::Spacious, Density::Plain, Density::Tight, Density::SpaciousTable, Density::Table];
        let attempts =
            densities.into_iter().filter(|density| *density >= Density::SpaciousTable || !prefers_table).flat_map(|density| {
                let choices: &[(i32, bool)] = match density {
                    Density::Spacious | Density::SpaciousTable => &[(2, true)],
                    Density::Plain | Density::Tight => &[(2, true), (1, true)],
                    Density::Table => &[(2, true), (1, true), (1, false), (0, false)],
                };
                choices.iter().map(move |(panel_rows, expands_all)| FitAttempt {
                    density,
                    panel_rows: *panel_rows,
                    expands_all: *expands_all,
                })
            });
        let mut fitting = attempts
            .filter(|_| columns(inputs.partition_rows.len()) <= options.rows)
            .map(|it| inputs.arrange(inputs.columns(it.density >= Density::SpaciousTable), it, &focus.partition_rows, false));
        fitting.find(|layout| layout.rows <= options.rows).unwrap_or_else(|| inputs.page())
    }
}

impl LayoutChoices<'_> {
    fn subscriber(&self, index: usize) -> Option<&Subscriber> {
        self.flow.participants.subscribers.get(index)
    }

    /// Returns a table with as many partitions as fit, including the main partition.
    fn page(&self) -> Layout {
        let attempt = FitAttempt { density: Density::Table, panel_rows: i32::from(self.options.rows >= 20), expands_all: false };
        let (partition_rows, main) =
            (&self.focus.partition_rows, self.focus.partition_rows.binary_search(&self.focus.main).unwrap_or(0));
        let mut count = usize::try_from(self.options.rows).unwrap_or(1).min(partition_rows.len()).max(1);
        let empty = self.columns(true);
        loop {
            let page = partition_rows.chunks(count).nth(main / count).unwrap_or_default();
            let layout = self.arrange(empty.clone(), attempt, page, true);
            let excess = usize::try_from(layout.rows - self.options.rows).unwrap_or(0);
            if excess == 0 || count == 1 {
                return layout;
            }
            count = page.len().saturating_sub(excess.div_ceil(2)).max(1);
        }
    }

    /// Assigns the columns. The rows are still empty.
    fn columns(&self, is_table: bool) -> Layout {
        let (total, participants) = (self.options.columns, &self.flow.participants);
        let is_narrow = total < NARROW_WIDTH;
        let has_replicas = self.focus.has(Layer::Replicas);
        let mut subscribers: Vec<usize> = self.subscribers.iter().copied().take(TRACKS_MAX).collect();
        let names =
            self.producers.iter().take(PRODUCERS_MAX).filter_map(|it| participants.producers.get(*it)).map(|it| width(&it.name));
        let producer_width =
            names.max().map_or(0, |longest| (longest + 1).clamp(STATUS_WIDTH - i32::from(self.flow.is_low_traffic), NAME_MAX));
        let arrows = if self.producers.is_empty() { 0 } else { 3 + columns(self.producers.len().min(3)) };
        let digits =
            self.partition_rows.iter().map(|row| row.id.partition.0).max().map_or(1, |index| columns(index.to_string().len()));
        let region =
            self.flow.regions.iter().map(|region| width(&region.name).min(8) + 1).max().filter(|_| !is_narrow).unwrap_or(0);
        let mut label_width = match (has_replicas, is_table) {
            (true, _) => 17 + region,
            (false, true) if is_narrow && subscribers.len() > 1 => digits + 1,
            (false, true) => 11 + digits,
            (false, false) => 0,
        };
        let mut subscriber_width = subscribers
            .iter()
            .filter_map(|it| self.subscriber(*it))
            .map(|it| self.subscriber_width(it, is_table))
            .max()
            .unwrap_or(0);
        if is_table {
            // The columns get narrower and omit the lag before any reader is omitted.
            let available = total - 1 - arrows - label_width - ARROW_WIDTH - if is_narrow { 4 } else { LOG_MIN };
            subscriber_width = subscriber_width.min((available / columns(subscribers.len().max(1))).max(COLUMN_MIN));
            subscribers.truncate(usize::try_from(available / subscriber_width.max(1)).unwrap_or(0).max(1));
        }
        let right = match (subscribers.len(), is_table) {
            (0, _) => 1,
            (count, true) => ARROW_WIDTH + subscriber_width * columns(count),
            (_, false) if is_narrow => 2,
            (_, false) => ARROW_WIDTH + subscriber_width,
        };
        let has_losses = self.partition_rows.iter().any(|partition_row| self.flow.history.losses.contains_key(&partition_row.id));
        let detail = if is_table { Detail::None } else { self.detail };
        let cells = |available| match self.flow.is_live {
            true => Cells::for_live_run(&self.partition_rows),
            false => Cells::choose(&self.partition_rows, detail, (self.options.cells, has_losses), available),
        };
        let needed = |cells: Cells| {
            i32::try_from(self.partition_rows.iter().map(|partition_row| cells.length(partition_row)).max().unwrap_or(0))
                .unwrap_or(i32::MAX)
        };
        let available = total - 1 - arrows - label_width - right;
        // The producers lose their column if the records would otherwise be unreadable.
        let (beside, is_bar) = (cells(available - producer_width), |cells| matches!(cells, Cells::Bar { .. }));
        let is_cramped = available - producer_width < LOG_MIN
            || match detail {
                _ if self.flow.is_live => false,
                Detail::Values | Detail::Timestamps => needed(beside) > available - producer_width,
                Detail::SegmentAges => is_bar(beside) && total < 100,
                Detail::None => self.flow.is_low_traffic && is_bar(beside) && !is_bar(cells(available)),
            };
        let producer_width = if is_narrow || is_cramped { 0 } else { producer_width };
        let mut available = available - producer_width;
        if is_table && !has_replicas && available >= 3 * LOG_MIN {
            (label_width, available) = (label_width + 11, available - 11);
        }
        let (cells, label_x) = (cells(available), 1 + producer_width + arrows);
        // A short log does not push its readers to the far edge of a wide screen.
        let log_width = if is_narrow || self.flow.is_live {
            available
        } else {
            available.min(needed(cells).saturating_add(6).max(60 - label_width))
        };
        Layout {
            columns: total,
            rows: 0,
            is_narrow,
            is_table,
            producers: Vec::new(),
            producer_rows: 0,
            producer_width,
            label_x,
            label_width,
            log_x: label_x + label_width,
            log_width,
            subscriber_x: label_x + label_width + log_width + ARROW_WIDTH,
            subscriber_width,
            subscribers,
            cells,
            detail,
            blocks: Vec::new(),
            omitted: None,
            panels: Vec::new(),
            legend: (0, 0),
        }
    }

    /// Returns the number of columns for a reader's label, such as `c1 in packers  lag 10`.
    fn subscriber_width(&self, subscriber: &Subscriber, is_table: bool) -> i32 {
        let (name, member) = (width(&subscriber.name).min(NAME_MAX), subscriber.member_width.min(NAME_MAX));
        let digits =
            columns(self.partition_rows.iter().map(|partition_row| partition_row.end).max().unwrap_or(0).to_string().len());
        let is_isolated = self.focus.has(Layer::Transactions) && subscriber.group().is_none() && !is_table;
        let status = if is_isolated { 18 } else { (6 + digits).max(if is_table { 8 } else { 10 }) };
        1 + match subscriber.group() {
            Some(_) if is_table => (member + status).max(if self.subscribers.len() > 1 { name } else { name + 6 }).max(14),
            Some(_) if self.subscribers.len() > 1 => member + 4 + name + status,
            Some(_) => (member + status).max(name + 6).max(14),
            None => member.max(name) + status,
        }
    }

    /// Assigns the rows for the partitions in `partition_rows`. If `is_page` is set, producers that do not fit are omitted.
    fn arrange(&self, mut layout: Layout, attempt: FitAttempt, partition_rows: &[usize], is_page: bool) -> Layout {
        let FitAttempt { density, .. } = attempt;
        let gap = i32::from(matches!(density, Density::Spacious | Density::SpaciousTable));
        let mut y = self.top + gap;
        let visible = self.producers.iter().copied().take(if is_page && layout.producer_width == 0 { 2 } else { PRODUCERS_MAX });
        if layout.producer_width == 0 {
            layout.producers = visible.clone().zip(y..).collect();
            y += columns(layout.producers.len());
        }
        let (first, mut topic) = (y, None);
        for (index, partition_row) in
            partition_rows.iter().filter_map(|index| Some((*index, self.flow.participants.partition_rows.get(*index)?)))
        {
            let is_new = topic.replace(partition_row.id.topic) != Some(partition_row.id.topic);
            layout.blocks.push(self.block(&layout, attempt, (index, partition_row), is_new, &mut y));
            y += gap;
        }
        if layout.producer_width > 0 {
            y = y.max(self.place_producers(&mut layout, visible.collect(), (first + 1, y), is_page));
        }
        let omitted = [
            self.partition_rows.len() - partition_rows.len(),
            self.producers.len() - layout.producers.len(),
            self.subscribers.len() - layout.subscribers.len(),
        ];
        if omitted != [0; 3] {
            layout.omitted = Some((y, omitted));
            y += 1;
        }
        let legend_min = if layout.is_narrow { 2 } else { 1 };
        for (layer, subscriber) in self.panels(&layout.subscribers).into_iter().filter(|_| attempt.panel_rows > 0) {
            let rows = match layer {
                Layer::Group => attempt.panel_rows + i32::from(layout.is_narrow && attempt.panel_rows > 1),
                Layer::Share => attempt.panel_rows + 1,
                _ => 1 + i32::from(layout.is_narrow),
            };
            layout.panels.push((layer, subscriber, y, rows));
            y += rows;
        }
        y += if layout.panels.is_empty() { 0 } else { gap };
        let legend = (self.options.rows - y).clamp(legend_min, if layout.columns >= 120 { 1 } else { legend_min + 1 });
        (layout.legend, layout.rows) = ((y, legend), y + legend);
        layout
    }

    fn block(
        &self,
        layout: &Layout,
        attempt: FitAttempt,
        (index, partition_row): (usize, &PartitionRow),
        is_new_topic: bool,
        y: &mut i32,
    ) -> Block {
        let mut row = |is_needed: bool| {
            *y += i32::from(is_needed);
            is_needed.then_some(*y - 1)
        };
        let is_expanded = self.focus.has(Layer::Replicas) && (attempt.expands_all || index == self.focus.main);
        let has_details = match layout.detail {
            Detail::None => false,
            Detail::Values | Detail::Timestamps => matches!(layout.cells, Cells::Keys { .. }),
            Detail::SegmentAges => true,
        };
        let (topic, header) = (row(is_new_topic), row(!layout.is_table || is_expanded));
        let offsets = row(attempt.density <= Density::Plain);
        let mut logs = Vec::new();
        for _ in 0..if is_expanded { partition_row.brokers.len().max(1) } else { 1 } {
            logs.extend(row(true));
            row(has_details);
        }
        let first = logs.first().copied().unwrap_or(0);
        let reads =
            |subscriber: &usize| self.subscriber(*subscriber).is_some_and(|subscriber| subscriber.partition_rows.contains(&index));
        let is_alone = layout.subscribers.iter().filter(|subscriber| reads(subscriber)).count() == 1 && !is_expanded;
        let mut subscribers = Vec::new();
        for (column, subscriber) in (0..).zip(layout.subscribers.iter().copied()).filter(|(_, subscriber)| reads(subscriber)) {
            let track = row(!layout.is_table);
            let label = match track {
                None => (layout.subscriber_x + column * layout.subscriber_width, first),
                Some(_) if layout.is_narrow => (layout.label_x + 1, row(true).unwrap_or(first)),
                Some(track) => (layout.subscriber_x, if is_alone { first } else { track }),
            };
            subscribers.push(SubscriberPlacement { subscriber, track, label });
        }
        Block { partition_row: index, topic, header, offsets, logs, is_expanded, has_details, subscribers }
    }

    /// Puts each producer next to the first partition that it writes to, if there is room. Returns the row after the last producer.
    fn place_producers(&self, layout: &mut Layout, mut producers: Vec<usize>, (top, bottom): (i32, i32), is_page: bool) -> i32 {
        let available = bottom - top;
        layout.producer_rows = if available >= 3 * columns(producers.len()) { 3 } else { 2 };
        if is_page {
            producers.truncate(usize::try_from(available / 2).unwrap_or(0).max(1));
        }
        let preferred_row = |producer: usize| {
            let partition_rows = &self.flow.participants.producers.get(producer)?.partition_rows;
            layout.blocks.iter().find(|block| partition_rows.contains(&block.partition_row))?.logs.first().copied()
        };
        let mut positions: Vec<(usize, i32)> =
            producers.iter().map(|producer| (*producer, preferred_row(*producer).unwrap_or(top))).collect();
        positions.sort_by_key(|(_, y)| *y);
        let mut next = top;
        for (later, (_, y)) in (1..=columns(positions.len())).rev().zip(&mut positions) {
            *y = (*y).min(bottom - later * layout.producer_rows).max(next);
            next = *y + layout.producer_rows;
        }
        layout.producers = positions;
        next
    }

    fn panels(&self, subscribers: &[usize]) -> Vec<(Layer, usize)> {
        let layers = [Layer::Group, Layer::Share, Layer::Backlog, Layer::Keys].into_iter().filter(|layer| self.focus.has(*layer));
        let applies = |(layer, subscriber): &(Layer, usize)| {
            self.subscriber(*subscriber).is_some_and(|subscriber| match layer {
                Layer::Group => subscriber.group().is_some() && !subscriber.is_share_group,
                Layer::Share => subscriber.is_share_group,
                Layer::Keys => !subscriber.is_share_group,
                _ => true,
            })
        };
        layers.flat_map(|layer| subscribers.iter().map(move |subscriber| (layer, *subscriber))).filter(applies).collect()
    }
}
