//! The cluster table, which has one row for each partition and one column for each broker.
//!
//! ```text
//!  partition  b1 b2 b3  writes        log       end lag  consumer  trouble
//!  orders-0   ★  ✖  ●   ▃▅▃▂▅▃▃_____  ▆▆▆▆▒▒░    31   6  ship-1    waits for b2
//!  orders-1   ●  ☆  ●   ▂▃▅▃▃▂▅_____  ▆▆▆▒▒      27   5  ship-2    no leader
//! ```
//!
//! [`Table::new`] summarizes a step. `lines` chooses the rows that fit, `columns` chooses what each
//! row has room for, and `notes` describes the groups, producers and faults below the rows. `layout`
//! turns all of that into pieces, which a terminal paints as cells and the site as pixels.
//!
//! Invariant: a partition in trouble is either drawn or counted in a note.

mod columns;
mod layout;
mod lines;
mod notes;

use tribunal_core::event::is_internal;
use tribunal_core::event::keys::one_line;
use tribunal_core::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_core::trace::internal::{
    Overview, Owner, PartitionSummary, Reading, ReplicaState, RowOrder, Trouble,
};
use tribunal_core::trace::view::{PartitionView, ProcessState};

use super::diagram::{Label, ObjectId, Snapshot};
use super::participants::SubscriberId;
use super::{FlowOptions, Tone};
pub use layout::{TableLayout, TablePiece, TableTarget};

/// The symbols of the table, which the help lists.
pub(crate) const SYMBOLS: &[(&str, &str)] = &[
    ("★ ☆", "leader; leader that is not running"),
    ("● ○", "follower in the ISR; outside the ISR"),
    ("✖ ╳", "follower that is not running; cut off from its leader"),
    ("+ !", "replica that is being added; former leader that still leads"),
    ("·", "no replica on this broker"),
    ("▁▂▃▄▅▆▇ _", "writes in each of the last seconds; none because of trouble"),
    ("▆ ▒", "committed by the group; the group's lag"),
    ("░ -", "above the high watermark; deleted"),
    ("end", "the end offset for consumers (high watermark)"),
    ("lag", "the end offset minus the committed offset"),
    ("‖", "paused consumer"),
    ("▶ ▼", "the selection; the column by which the rows are sorted"),
];

/// The filter that selects every partition in trouble.
pub const TROUBLE_FILTER: &str = "trouble";

/// The user's choices for the table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableOptions {
    pub order: RowOrder,
    /// A part of the name of a partition, a group, a consumer or a trouble, or a broker's name.
    pub filter: String,
}

impl TableOptions {
    /// The orders with their names in links.
    pub const ORDERS: [(RowOrder, &str); 3] =
        [(RowOrder::Name, "name"), (RowOrder::Lag, "lag"), (RowOrder::Trouble, "trouble")];

    /// Returns the order with a name of [`TableOptions::ORDERS`].
    pub fn order_named(name: &str) -> Result<RowOrder, String> {
        let order = Self::ORDERS.into_iter().find(|(_, own)| *own == name).map(|(order, _)| order);
        order.ok_or_else(|| {
            format!("unknown order `{}`; expected name, lag or trouble", one_line(name))
        })
    }

    pub fn next_order(&mut self) {
        self.order = match self.order {
            RowOrder::Name => RowOrder::Lag,
            RowOrder::Lag => RowOrder::Trouble,
            RowOrder::Trouble => RowOrder::Name,
        };
    }
}

/// The table of one step, without positions or sizes.
#[derive(Debug)]
pub struct Table<'a> {
    pub(crate) run: Snapshot<'a>,
    options: &'a TableOptions,
    selected: Option<ObjectId>,
    brokers: Vec<BrokerId>,
    overview: Overview,
    /// The indexes in `overview` that pass the filter, in the chosen order.
    rows: Vec<usize>,
}

fn mark(state: ReplicaState) -> (char, Tone) {
    match state {
        ReplicaState::Leader => ('★', Tone::Leader),
        ReplicaState::StoppedLeader => ('☆', Tone::Bad),
        ReplicaState::FormerLeader => ('!', Tone::Bad),
        ReplicaState::InSync => ('●', Tone::Good),
        ReplicaState::OutOfSync => ('○', Tone::Plain),
        ReplicaState::Adding => ('+', Tone::Plain),
        ReplicaState::Stopped => ('✖', Tone::Bad),
        ReplicaState::CutOff => ('╳', Tone::Bad),
    }
}

fn trouble_label(trouble: Trouble) -> Label {
    let bad = |text: &str| Label::new(text, Tone::Bad);
    match trouble {
        // Producers and consumers notice neither of these.
        Trouble::Reassigning => Label::new("reassigning", Tone::Plain),
        Trouble::OutOfSync(broker) => {
            Label::new(format!("{broker} not in ISR"), Tone::Plain).or("ISR shrunk")
        }
        Trouble::NoConsumer => bad("no consumer"),
        Trouble::TwoConsumers => bad("two consumers"),
        Trouble::WaitsFor(broker) => bad(&format!("waits for {broker}")).or("waits for ISR"),
        Trouble::BelowMinIsr => bad("below min ISR"),
        Trouble::LeaderCutOff => bad("leader cut off"),
        Trouble::TwoLeaders => bad("two leaders"),
        Trouble::NoLeader => bad("no leader"),
        Trouble::Lost(count) => bad(&format!("{count} lost")),
    }
}

impl<'a> Table<'a> {
    /// `hidden` lists the brokers that the user has removed from a playground.
    #[must_use]
    pub fn new(
        run: Snapshot<'a>,
        options: &'a TableOptions,
        selected: Option<ObjectId>,
        FlowOptions { hidden, .. }: &FlowOptions,
    ) -> Self {
        let Snapshot { flow, view, .. } = run;
        let shows_internal = options.filter.starts_with("__");
        let topics = view.topics().iter().filter(|own| shows_internal || !is_internal(&own.name));
        let mut topics = Vec::from_iter(topics.map(|topic| topic.id));
        topics.sort_unstable();
        let defaults = flow.scenario.as_ref().map(|scenario| &scenario.cluster.topic_defaults);
        let min_insync = defaults.map_or(1, |defaults| defaults.min_insync_replicas);
        let present = view.processes().iter().filter(|process| {
            process.state != ProcessState::NotStarted && !hidden.contains(&process.process)
        });
        let brokers = present.filter_map(|process| match process.process {
            ProcessId::Broker(broker) => Some(broker),
            _ => None,
        });
        let mut table = Self {
            run,
            options,
            selected,
            brokers: brokers.collect(),
            overview: Overview::new(view, &topics, min_insync),
            rows: Vec::new(),
        };
        table.add_losses();
        table.add_other_readers();
        let mut rows = table.overview.ordered(options.order);
        if !options.filter.is_empty() {
            rows.retain(|index| table.row(*index).is_some_and(|row| table.passes_filter(row)));
        }
        Self { rows, ..table }
    }

    fn row(&self, index: usize) -> Option<&PartitionSummary> {
        self.overview.partitions.get(index)
    }

    fn row_mut(&mut self, id: TopicPartition) -> Option<&mut PartitionSummary> {
        let index = self.overview.index(id)?;
        self.overview.partitions.get_mut(index)
    }

    fn add_losses(&mut self) {
        let Snapshot { flow, view, .. } = self.run;
        let step = view.step().unwrap_or_default();
        for (id, history) in flow.history.index.logs.partitions() {
            if history.losses.is_empty() {
                continue;
            }
            let lost = history.losses.iter().filter(|loss| loss.includes(step)).count();
            if let Some(row) = self.row_mut(id).filter(|_| lost > 0) {
                row.trouble = Some(Trouble::Lost(lost));
            }
        }
    }

    /// Adds the share groups and the external consumers without a group, which have no committed
    /// offsets.
    fn add_other_readers(&mut self) {
        let Snapshot { flow, view, step, .. } = self.run;
        let participants = &flow.participants;
        for (index, subscriber) in participants.subscribers.iter().enumerate() {
            let (group, owner) = match &subscriber.id {
                SubscriberId::Group(group) if subscriber.is_share_group => (Some(group), None),
                SubscriberId::External(client) => (None, Some(Owner::Member(client.clone()))),
                _ => continue,
            };
            for &row in &subscriber.partition_rows {
                let Some(id) = participants.partition_rows.get(row).map(|own| own.id) else {
                    continue;
                };
                let has_started = match flow.history.share_track(subscriber, id) {
                    Some(track) => track.start.at(step).is_some(),
                    None => {
                        let track = flow.history.tracks.get(&(index, row));
                        track.is_some_and(|track| track.position.at(step).is_some())
                    }
                };
                if let Some(summary) = self.row_mut(id).filter(|_| has_started) {
                    let lag = Some(flow.history.lag(participants, view, (index, row), step));
                    let owner = owner.clone();
                    summary.add_reading(Reading { group: group.cloned(), owner, lag });
                }
            }
        }
    }

    fn passes_filter(&self, row: &PartitionSummary) -> bool {
        let filter = self.options.filter.as_str();
        if filter == TROUBLE_FILTER {
            return row.trouble.is_some();
        }
        if let Some(broker) = self.brokers.iter().find(|broker| broker.to_string() == filter) {
            return self.replicas(row.id).contains(broker);
        }
        let group = row.reading.as_ref().and_then(|reading| reading.group.as_ref());
        self.run.flow.names.partition(row.id).contains(filter)
            || group.is_some_and(|group| group.contains(filter))
            || self.consumer(row).is_some_and(|label| label.text().contains(filter))
            || row.trouble.is_some_and(|trouble| trouble_label(trouble).text().contains(filter))
    }

    fn replicas(&self, id: TopicPartition) -> &'a [BrokerId] {
        let facts = self.run.view.partition(id).and_then(|partition| partition.committed.as_ref());
        facts.map_or(&[], |facts| &facts.replicas)
    }

    fn owner_name(&self, owner: &Owner) -> String {
        match owner {
            Owner::Process(process) => self.run.name(*process),
            Owner::Member(member) => {
                let name = self.run.flow.participants.clients.get(member).unwrap_or(member);
                one_line(name.as_str()).into_owned()
            }
            Owner::Both(first, second) => {
                format!("{}+{}", self.run.name(*first), self.run.name(*second))
            }
        }
    }

    /// Names the consumer whose lag a row shows.
    fn consumer(&self, row: &PartitionSummary) -> Option<Label> {
        let reading = row.reading.as_ref()?;
        let Some(owner) = &reading.owner else {
            let name = one_line(reading.group.as_ref()?.as_str()).into_owned();
            let group = self.run.view.group(reading.group.as_ref()?);
            return Some(match group {
                None => Label::new(name, Tone::Plain).or("shared"),
                Some(group) if group.members.is_empty() => Label::new("none", Tone::Dim),
                Some(_) => Label::new("none", Tone::Bad),
            });
        };
        let name = self.owner_name(owner);
        Some(match owner {
            Owner::Both(..) => Label::new(name, Tone::Bad).or("both"),
            Owner::Process(process) if self.run.outage(*process).is_some() => {
                Label::new(format!("‖{name}"), Tone::Bad).or("paused")
            }
            _ if row.readers > 1 => {
                Label::new(format!("{name} +{}", row.readers - 1), Tone::Plain).or(name)
            }
            _ => Label::new(name, Tone::Plain),
        })
    }

    #[must_use]
    pub fn options(&self) -> &TableOptions {
        self.options
    }

    /// Returns the filters that a menu can offer: the trouble, each topic and each group.
    #[must_use]
    pub fn suggested_filters(&self) -> Vec<String> {
        const LISTED_MAX: usize = 8;
        let names = &self.run.flow.names;
        let topics =
            self.run.view.topics().iter().filter(|own| !own.is_deleted && !is_internal(&own.name));
        let topics = topics.map(|topic| names.topic(topic.id).into_owned()).take(LISTED_MAX);
        let groups = self.group_notes().into_iter().map(|note| note.name).take(LISTED_MAX);
        [TROUBLE_FILTER.to_owned()].into_iter().chain(topics).chain(groups).collect()
    }

    #[must_use]
    pub fn first_group(&self) -> Option<ObjectId> {
        self.group_notes().first()?.object
    }

    #[must_use]
    pub fn object_name(&self, object: ObjectId) -> String {
        match object {
            ObjectId::Partition(id) => self.run.flow.names.partition(id),
            ObjectId::Process(process) => self.run.name(process),
            ObjectId::Group(index) => {
                self.run.flow.group_id(index).map(ToString::to_string).unwrap_or_default()
            }
        }
    }

    /// Says in words what the row of a partition shows, including the columns that may not fit.
    #[must_use]
    pub fn facts(&self, object: ObjectId) -> Vec<String> {
        let ObjectId::Partition(id) = object else { return Vec::new() };
        let row = self.overview.index(id).and_then(|index| self.row(index));
        let (Some(row), Some(partition)) = (row, self.run.view.partition(id)) else {
            return Vec::new();
        };
        let leader = partition.leader_id().map_or("none".to_owned(), |leader| leader.to_string());
        let isr = Vec::from_iter(partition.isr().iter().map(|broker| broker.to_string()));
        let mut facts = vec![
            format!("leader {leader}, ISR {}", isr.join(" ")),
            format!("end offset {}", row.end),
        ];
        facts.extend(row.lag().map(|lag| format!("lag {lag}")));
        facts.extend(self.consumer(row).map(|label| format!("consumer {}", label.text())));
        facts.extend(row.trouble.map(|trouble| trouble_label(trouble).text().to_owned()));
        facts
    }

    /// Returns the names of a partition's brokers, starting with its leader.
    #[must_use]
    pub fn replica_names(&self, partition: &str) -> Vec<String> {
        let names = &self.run.flow.names;
        let mut ids = self.overview.partitions.iter().map(|row| row.id);
        let Some(id) = ids.find(|id| names.partition(*id) == partition) else { return Vec::new() };
        let leader = self.run.view.partition(id).and_then(PartitionView::leader_id);
        let followers = self.replicas(id).iter().copied().filter(|broker| Some(*broker) != leader);
        leader.into_iter().chain(followers).map(|broker| broker.to_string()).collect()
    }

    /// Returns the object after or before the selected one: the rows, then the groups, and then the
    /// brokers.
    #[must_use]
    pub fn neighbor(&self, is_next: bool) -> Option<ObjectId> {
        let groups = self.group_notes().into_iter().filter_map(|note| note.object);
        let brokers = self.brokers.iter().map(|id| ObjectId::Process(ProcessId::Broker(*id)));
        let others = Vec::from_iter(groups.chain(brokers));
        let count = self.rows.len() + others.len();
        let position = self.selected_row().or_else(|| {
            Some(self.rows.len() + others.iter().position(|id| Some(*id) == self.selected)?)
        });
        let next = match position {
            Some(position) if is_next => (position + 1) % count,
            Some(position) => (position + count - 1) % count,
            None if is_next => 0,
            None => count.checked_sub(1)?,
        };
        match self.rows.get(next) {
            Some(index) => Some(ObjectId::Partition(self.row(*index)?.id)),
            None => others.get(next - self.rows.len()).copied(),
        }
    }

    /// Returns the first row of the next or the previous topic. A sorted table has no runs of
    /// topics, so the result is then a row that is a page away.
    #[must_use]
    pub fn distant_row(&self, is_next: bool) -> Option<ObjectId> {
        const PAGE: usize = 20;
        let position = self.selected_row().unwrap_or(0);
        let target = if is_next { position + PAGE } else { position.saturating_sub(PAGE) };
        let mut index = *self.rows.get(target).or(self.rows.last())?;
        if self.is_in_topic_order() {
            let mut starts = self.overview.topics().into_iter().map(|topic| topic.partitions.start);
            let start = match is_next {
                true => starts.find(|start| *start > position),
                false => starts.rfind(|start| *start < position),
            };
            index = start.unwrap_or(index);
        }
        Some(ObjectId::Partition(self.row(index)?.id))
    }

    fn is_in_topic_order(&self) -> bool {
        self.options.order == RowOrder::Name && self.options.filter.is_empty()
    }

    /// Returns the position of the selected partition in `rows`.
    fn selected_row(&self) -> Option<usize> {
        let Some(ObjectId::Partition(id)) = self.selected else { return None };
        let index = self.overview.index(id)?;
        if self.is_in_topic_order() {
            return Some(index);
        }
        self.rows.iter().position(|row| *row == index)
    }
}
