//! The partition, record and group views of a run in progress. They draw a [`Model`] whose recording
//! has no events, and whose state is replaced for every frame.

use std::sync::Arc;

use tribunal_core::event::is_internal;
use tribunal_core::ids::{Offset, TopicPartition};
use tribunal_core::sorted::StableSort as _;
use tribunal_core::trace::{Recorder, View};

use super::recording::{ConsumerSpace, RecordedPartition};
use super::{Model, Recording, ScreenMessage, update};
use crate::flow::LiveFlow;
use crate::flow::diagram::ObjectId;
use crate::panes::ViewKind;
use crate::panes::canvas::Pane;
use crate::panes::record::opened_record;

/// The number of a log's last records whose values a frame can show in its cells.
const VALUES_SHOWN: u64 = 32;

#[derive(Clone, Debug)]
pub struct LiveDetail {
    model: Model,
    /// The partition that the model has chosen, whose index changes when topics are created.
    partition: Option<TopicPartition>,
}

impl LiveDetail {
    /// Opens a partition or a group. Returns `None` for any other object, and for a share group,
    /// whose view needs the events of the whole run.
    #[must_use]
    pub fn open(flow: &LiveFlow, view: &View, object: ObjectId) -> Option<Self> {
        let mut model =
            Model::new(Arc::new(Recording::new(Recorder::new(true).into_trace(), &[], Vec::new())));
        model.show_base(ViewKind::Cluster);
        let mut detail = Self { model, partition: None };
        match object {
            ObjectId::Partition(id) => {
                detail.partition = Some(id);
                detail.model.open_picture(ViewKind::Logs);
            }
            ObjectId::Group(index) => {
                let group =
                    view.group(flow.snapshot(view, Default::default()).flow.group_id(index)?)?;
                detail.refresh(flow, view);
                detail.model.open_group(&group.group);
            }
            ObjectId::Process(_) => return None,
        }
        Some(detail)
    }

    /// Makes the detail show a state of the run.
    pub fn refresh(&mut self, flow: &LiveFlow, view: &View) {
        let names = flow.names();
        let mut partitions = Vec::new();
        for partition in view.partitions() {
            let Some(facts) = partition.committed.as_ref() else { continue };
            let mut recorded = RecordedPartition {
                id: Some(partition.partition),
                name: names.partition(partition.partition),
                replicas: facts.replicas.clone(),
                readers: ConsumerSpace::default(),
                key_prefix: String::new(),
            };
            if recorded.id == self.partition {
                recorded.reserve_consumer_space(view, names);
            }
            partitions.push(recorded);
        }
        partitions.stable_sort_by_key(|recorded| is_internal(&recorded.name));
        let model = &mut self.model;
        model.chosen = partitions.iter().position(|recorded| recorded.id == self.partition);
        (model.view, model.before) = (view.clone(), view.clone());
        let recording = Arc::make_mut(&mut model.recording);
        recording.partitions = partitions;
        recording.names = names.clone();
        recording.groups = view.groups().cloned().collect();
        recording.transactional_ids = view.transactions().map(|(id, _)| id.clone()).collect();
        recording.end = view.at();

        let logs = self
            .partition
            .and_then(|id| view.partition(id))
            .into_iter()
            .flat_map(|own| &own.replicas);
        let last = logs
            .flat_map(|log| log.records(Offset(log.end.0.saturating_sub(VALUES_SHOWN)), log.end));
        let opened = opened_record(model).map(|(_, record)| record.digest);
        let digests = last.map(|record| record.digest).chain(opened);
        let values = digests.filter_map(|digest| Some((digest, flow.value(digest)?))).collect();
        let recording = Arc::make_mut(&mut model.recording);
        recording.values = values;
        recording.flow.0.headers =
            Vec::from_iter(opened.and_then(|own| flow.headers(own)).cloned()).into();
    }

    /// Returns whether a key acts on the detail rather than on the run.
    #[must_use]
    pub fn handles(message: &ScreenMessage) -> bool {
        use ScreenMessage as Key;
        matches!(
            message,
            Key::SelectNext
                | Key::SelectPrevious
                | Key::NextPane
                | Key::PreviousPane
                | Key::Open
                | Key::Close
                | Key::Zoom
                | Key::ScrollLeft
                | Key::ScrollRight
        )
    }

    /// Handles a key. Returns `false` if the user has left the detail.
    pub fn update(&mut self, message: ScreenMessage) -> bool {
        update(&mut self.model, message);
        if self.model.chosen.is_some() {
            self.partition = self.model.selected_partition().and_then(|recorded| recorded.id);
        }
        !self.model.picture().is_base()
    }

    /// Opens the record at an offset of the partition.
    pub fn open_record(&mut self, offset: Offset) {
        self.model.open_picture(ViewKind::Record);
        self.model.record.offset = Some(offset);
    }

    #[must_use]
    pub fn picture(&self) -> ViewKind {
        self.model.picture()
    }

    #[must_use]
    pub fn partition(&self) -> Option<TopicPartition> {
        self.partition
    }

    /// Returns the end of the title, such as ` › orders-5`.
    #[must_use]
    pub fn title_suffix(&self) -> String {
        self.model.title_suffix()
    }

    pub fn draw(&self, pane: &mut Pane<'_>) {
        self.model.picture().view().draw(&self.model, pane);
    }
}
