//! Chooses the columns of one block of rows. The widths come from the whole run, so that no column
//! moves between two steps.

use super::Table;
use crate::flow::participants::columns;
use crate::panes::canvas::width;

/// The seconds of writes that a row shows.
pub(super) const WRITE_SECONDS: i32 = 12;
const TROUBLE_WIDTH: i32 = 14;
const NAME_WIDTHS: (i32, i32) = (9, 32);
const CONSUMER_WIDTHS: (i32, i32) = (6, 16);
const BAR_WIDTHS: (i32, i32) = (8, 40);
/// The number of replicas that a list names.
pub(super) const LISTED_MAX: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Replicas {
    /// Each broker has a column of this width.
    Matrix(i32),
    /// Each row lists its own replicas, which are this far apart.
    List(i32),
}

/// The widths of the columns. A column that is left out has the width 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct Columns {
    pub name: i32,
    pub replicas: Replicas,
    pub replicas_width: i32,
    pub writes: i32,
    pub bar: i32,
    /// The width of the end offset, and of the lag.
    pub number: i32,
    pub consumer: i32,
    pub trouble: i32,
}

/// The first cell of each column, relative to its block.
pub(super) struct Positions {
    pub name: i32,
    pub replicas: i32,
    pub writes: i32,
    pub bar: i32,
    /// The cells after the two numbers, which are aligned to the right.
    pub end: i32,
    pub lag: i32,
    pub consumer: i32,
    pub trouble: i32,
    pub width: i32,
}

impl Columns {
    pub fn positions(self) -> Positions {
        let after =
            |start: i32, width: i32, gap: i32| start + if width > 0 { width + gap } else { 0 };
        // The first cell marks the selection.
        let replicas = 1 + self.name + 1;
        let writes = replicas + self.replicas_width;
        let bar = after(writes, self.writes, 2);
        let end = after(bar, self.bar, 1) + self.number;
        let lag = end + 1 + self.number;
        let trouble = after(lag + 2, self.consumer, 1);
        let width = after(trouble, self.trouble, 1) - 1;
        Positions { name: 1, replicas, writes, bar, end, lag, consumer: lag + 2, trouble, width }
    }

    /// Gives the cells that are left to the writes and to the bar.
    fn filling(mut self, available: i32) -> Self {
        let left = |own: Self| available - own.positions().width - 1;
        if left(self) >= WRITE_SECONDS + 2 + BAR_WIDTHS.0 + 2 {
            self.writes = WRITE_SECONDS;
        }
        if left(self) >= BAR_WIDTHS.0 {
            self.bar = left(self).min(BAR_WIDTHS.1);
        }
        self
    }
}

fn digits(number: u64) -> i32 {
    number.checked_ilog10().map_or(1, |log| log.cast_signed() + 1)
}

impl Table<'_> {
    /// Returns every way to arrange a row, starting with the best one.
    pub(super) fn arrangements(&self, is_folded: bool) -> Vec<Columns> {
        let participants = &self.run.flow.participants;
        let extent = participants.extent(self.options.filter.starts_with("__"));
        // The line of a topic has the sums of its partitions, and their number in parentheses.
        let (name, highest) = match is_folded {
            true => (extent.name + 3, extent.topic_end),
            false => (extent.name, extent.end),
        };
        let members = participants.subscribers.iter().flat_map(|own| &own.members);
        let simulated = members.map(|member| width(&self.run.flow.names.process(*member)));
        let external = participants.clients.values().map(|name| width(name));
        let groups = participants
            .subscribers
            .iter()
            .filter(|own| own.members.is_empty() || own.is_share_group);
        let consumer = simulated.chain(external).chain(groups.map(|own| width(&own.name))).max();
        let consumer = consumer.map_or(0, |own| own.clamp(CONSUMER_WIDTHS.0, CONSUMER_WIDTHS.1));

        let id_digits = digits(self.brokers.last().map_or(0, |broker| broker.0.into()));
        let brokers = columns(self.brokers.len());
        let matrix = |pitch: i32| (Replicas::Matrix(pitch), pitch * brokers);
        let listed = columns(extent.replicas.min(LISTED_MAX + 1));
        let list = (Replicas::List(id_digits + 3), ((id_digits + 3) * listed).max(9));
        let arrangement =
            |(replicas, replicas_width): (Replicas, i32), consumer, trouble| Columns {
                name: name.clamp(NAME_WIDTHS.0, NAME_WIDTHS.1),
                replicas,
                replicas_width,
                writes: 0,
                bar: 0,
                number: digits(highest).max(3),
                consumer,
                trouble,
            };
        // A wide column has room for its heading, and for the number of further consumers.
        let wide = if consumer > 0 { consumer + 3 } else { 0 };
        let narrow = matrix(id_digits + 1);
        vec![
            arrangement(matrix(id_digits + 2), wide, TROUBLE_WIDTH),
            arrangement(narrow, consumer, TROUBLE_WIDTH),
            arrangement(list, consumer, TROUBLE_WIDTH),
            arrangement(narrow, consumer, 0),
            arrangement(list, consumer, 0),
            arrangement(narrow, 0, 0),
            arrangement(list, 0, 0),
        ]
    }
}

/// Returns the best arrangement that fits a block.
pub(super) fn fitting(arrangements: &[Columns], available: i32) -> Option<Columns> {
    let best = arrangements.iter().find(|own| own.positions().width <= available)?;
    Some(best.filling(available))
}

/// Returns the narrowest arrangement, with the names shortened until it fits.
pub(super) fn squeezed(arrangements: &[Columns], available: i32) -> Option<Columns> {
    let narrowest = *arrangements.iter().min_by_key(|own| own.positions().width)?;
    let excess = narrowest.positions().width - available;
    Some(Columns { name: (narrowest.name - excess.max(0)).max(4), ..narrowest })
}
