//! Chooses what the playground shows: the stage of a small cluster, or the table.
//!
//! Invariant: the picture changes only when the user asks for another one, or makes the cluster too
//! large for the stage. A failure never changes it.

use tribunal_core::event::is_internal;
use tribunal_core::ids::TopicPartition;
use tribunal_core::scenario::Layer;
use tribunal_screen::flow::FlowOptions;
use tribunal_screen::flow::diagram::ObjectId;
use tribunal_screen::internal::{Table, TableOptions, fits_stage};

use crate::display::Severity;
use crate::playground::Playground;

/// The length of a filter, in characters.
pub(crate) const FILTER_MAX: usize = 60;

#[derive(Clone, Debug, Default)]
pub(crate) struct PictureState {
    pub is_table: bool,
    /// Whether the cluster was small enough for the stage at the previous message.
    was_small: bool,
    /// Whether the stage shows replicas, or `None` to show them if there is one partition.
    pub shows_replicas: Option<bool>,
    /// The partition whose replicas the stage shows.
    pub partition: Option<TopicPartition>,
    pub table: TableOptions,
}

impl Playground {
    fn visible_partitions(&self) -> impl Iterator<Item = TopicPartition> {
        let existing =
            self.cursor.view.partitions().filter(|own| own.committed.is_some() && !own.is_deleted);
        existing.map(|own| own.partition).filter(|id| {
            *id != TopicPartition::METADATA && !is_internal(&self.flow().names().topic(id.topic))
        })
    }

    /// Selects the picture in which the playground opens. The topics of a served cluster are up to
    /// its applications, so it opens in the table.
    pub(crate) fn choose_picture(&mut self) {
        let declared = self.cluster_state().plan.map(|plan| {
            let topics = plan.scenario.topics.iter();
            topics.map(|topic| topic.assignment.len().max(topic.partitions as usize)).sum::<usize>()
        });
        self.picture.was_small = fits_stage(self.snapshot(), declared.unwrap_or(usize::MAX));
        self.picture.is_table = !self.picture.was_small;
    }

    /// Changes to the table when the user's actions have made the cluster too large for the stage.
    pub(crate) fn follow_size(&mut self) {
        let is_small = self.session().is_some() && fits_stage(self.snapshot(), 0);
        let has_outgrown = std::mem::replace(&mut self.picture.was_small, is_small) && !is_small;
        let has_acted = self.session().is_some_and(|own| !own.actions_until(self.now()).is_empty());
        if has_outgrown && has_acted && !std::mem::replace(&mut self.picture.is_table, true) {
            let text = "The cluster is now too large for the stage, so the table shows it.";
            match &mut self.notice {
                Some((_, notice)) => *notice = format!("{notice} {text}"),
                None => self.notify(Severity::Plain, text),
            }
        }
    }

    pub(crate) fn select(&mut self, is_next: bool) {
        let mut all = Vec::from_iter(self.visible_partitions());
        if !is_next {
            all.reverse();
        }
        let position = all.iter().position(|id| Some(*id) == self.picture.partition);
        let next = position.and_then(|position| all.get(position + 1));
        self.picture.partition = next.or(all.first()).copied();
    }

    /// Shows the replicas of a partition on the stage.
    pub(crate) fn show_partition(&mut self, name: &str) -> Result<(), String> {
        let mut all = self.cursor.view.partitions().map(|own| own.partition);
        let id = all.find(|id| self.flow().names().partition(*id) == name);
        self.picture.partition =
            Some(id.ok_or("That partition does not exist at this point of the run.")?);
        (self.picture.shows_replicas, self.picture.is_table) = (Some(true), false);
        Ok(())
    }

    pub(crate) fn has_replicas(&self) -> bool {
        self.picture.shows_replicas.unwrap_or_else(|| self.visible_partitions().nth(1).is_none())
    }

    /// Returns the partition and the layers that the stage must show.
    #[must_use]
    pub fn flow_options(&self) -> FlowOptions {
        FlowOptions {
            selected: self.picture.partition.or_else(|| self.visible_partitions().next()),
            toggled: self.has_replicas().then_some(Layer::Replicas).into_iter().collect(),
            hidden: self.cluster_state().hidden(),
            ..FlowOptions::default()
        }
    }

    pub(crate) fn table(&self, selected: Option<ObjectId>) -> Table<'_> {
        let options =
            FlowOptions { hidden: self.cluster_state().hidden(), ..FlowOptions::default() };
        Table::new(self.snapshot(), &self.picture.table, selected, &options)
    }
}
