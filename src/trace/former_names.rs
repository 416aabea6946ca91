//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::cursor::Cursor;
use crate::dashboard::Dashboard;
use crate::view::{
    ConsumerView, PagedMap, PartitionConsumer, PartitionView, ProcessView, RecordView, ReplicaView,
    RoleStatus,
};
use crate::{Trace, View};
use tribunal_model::event::Event;
use tribunal_model::ids::{BrokerId, Digest, Offset, ProcessId, TopicPartition};

#[doc(hidden)]
impl Cursor {
    pub fn of(events: &[Event]) -> Self {
        Self::from_events(events)
    }
}

#[doc(hidden)]
impl Dashboard {
    pub fn of(events: &[Event]) -> Self {
        Self::from_events(events)
    }
}

#[doc(hidden)]
impl Trace {
    pub fn is_whole(&self) -> bool {
        self.is_complete()
    }
}

#[doc(hidden)]
impl RoleStatus {
    pub fn is_wrong(self) -> bool {
        self.is_conflicting()
    }
}

#[doc(hidden)]
impl PartitionView {
    pub fn belief(&self, replica: &ReplicaView) -> RoleStatus {
        self.role_status(replica)
    }

    pub fn is_disputed(&self) -> bool {
        self.has_role_conflict()
    }

    pub fn untouched(partition: TopicPartition, replicas: &[BrokerId]) -> Self {
        Self::empty(partition, replicas)
    }

    pub fn authority(&self) -> Option<&ReplicaView> {
        self.live_leader()
    }

    pub fn is_forgotten(&self, offset: Offset) -> bool {
        self.is_cleaned_up(offset)
    }

    pub fn is_kept(&self, offset: Offset, digest: Digest) -> bool {
        self.is_accounted_for(offset, digest)
    }

    pub fn holders(&self, offset: Offset, digest: Digest) -> impl Iterator<Item = &ReplicaView> {
        self.replicas_with_record(offset, digest)
    }

    pub fn reader(&self, consumer: ProcessId) -> Option<&PartitionConsumer> {
        self.consumer_view(consumer)
    }
}

#[doc(hidden)]
impl ConsumerView {
    pub fn is_in(&self) -> bool {
        self.is_active()
    }
}

#[doc(hidden)]
impl View {
    pub fn of(events: &[Event]) -> Self {
        Self::from_events(events)
    }

    pub fn is_cut(&self, from: ProcessId, to: ProcessId) -> bool {
        self.is_link_down(from, to)
    }

    pub fn cut_from(&self, process: ProcessId) -> Vec<ProcessId> {
        self.partitioned_peers(process)
    }
}

#[doc(hidden)]
impl<T: Clone> PagedMap<T> {
    pub fn cut_from(&mut self, offset: Offset) {
        self.remove_from(offset);
    }

    pub fn cut_below(&mut self, offset: Offset) {
        self.remove_below(offset);
    }
}

#[doc(hidden)]
impl ReplicaView {
    pub fn cell(&self, offset: Offset) -> Option<RecordView<'_>> {
        self.record(offset)
    }

    pub fn cells(&self, from: Offset, end: Offset) -> impl Iterator<Item = RecordView<'_>> {
        self.records(from, end)
    }
}

#[doc(hidden)]
impl ProcessView {
    pub fn is_misjudged(&self) -> bool {
        self.has_stale_registration()
    }
}
