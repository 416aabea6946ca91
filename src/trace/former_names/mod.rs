//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

pub mod caption;

use crate::cursor::Cursor;
use crate::dashboard::Dashboard;
use crate::view::{
    ConsumerView, PagedMap, PartitionConsumer, PartitionView, ProcessView, RecordView, ReplicaView,
    RoleStatus,
};
use crate::{Trace, View};
use tribunal_model::event::{Event, EventText, Names};
use tribunal_model::ids::{BrokerId, Digest, Offset, ProcessId, TopicPartition};
use tribunal_model::renamed_methods;

tribunal_model::renamed_items! {
    crate {
        Keys = KeyEncoding,
        course = cursor,
        life = record_history,
        sealed = container,
        story = explanation,
    }
    cause { why = causal_chain }
    container { SealedFile = ContainerWriter, Unsealed = ContainerError }
    cursor { Course = Cursor }
    dashboard { Reading = MetricReading }
    find { beats = key_events }
    fold {
        Folded = CollapsedEvents,
        before_opening = before_first_activity,
        opening = first_activity,
    }
    narration { life = record_history, listed = join_names, story = explanation }
    narration::caption { Fate = RecordOutcome }
    narration::explanation { Story = EventExplanation, story = explain }
    narration::label { mark = symbol, several = repeated }
    narration::line { Mark = Symbol, Told, is_beat, told }
    narration::record_history { Moment = HistoryEntry, life = record_history }
    narration::timeline { of_record = for_record, of_run = for_run }
    stream { ends = boundary_events }
    view {
        Acked = AckedRecord,
        Belief = RoleStatus,
        Cell = RecordView,
        Holding = OwnershipPeriod,
        OwnedView = OwnershipView,
        Pages = PagedMap,
        Reader = PartitionConsumer,
        Standing = FencingState,
    }
}

#[doc(hidden)]
impl Cursor {
    renamed_methods! {
        fn of(events: &[Event]) -> Self = from_events;
    }
}

#[doc(hidden)]
impl Dashboard {
    renamed_methods! {
        fn of(events: &[Event]) -> Self = from_events;
    }
}

#[doc(hidden)]
impl Trace {
    renamed_methods! {
        fn is_whole(&self) -> bool = is_complete;
    }
}

#[doc(hidden)]
impl RoleStatus {
    renamed_methods! {
        fn is_wrong(self) -> bool = is_conflicting;
    }
}

#[doc(hidden)]
impl PartitionView {
    renamed_methods! {
        fn belief(&self, replica: &ReplicaView) -> RoleStatus = role_status;
        fn is_disputed(&self) -> bool = has_role_conflict;
        fn untouched(partition: TopicPartition, replicas: &[BrokerId]) -> Self = empty;
        fn authority(&self) -> Option<&ReplicaView> = live_leader;
        fn is_forgotten(&self, offset: Offset) -> bool = is_cleaned_up;
        fn is_kept(&self, offset: Offset, digest: Digest) -> bool = is_accounted_for;
        fn holders(
            &self, offset: Offset, digest: Digest
        ) -> impl Iterator<Item = &ReplicaView> = replicas_with_record;
        fn reader(&self, consumer: ProcessId) -> Option<&PartitionConsumer> = consumer_view;
    }
}

#[doc(hidden)]
impl ConsumerView {
    renamed_methods! {
        fn is_in(&self) -> bool = is_active;
    }
}

#[doc(hidden)]
impl View {
    renamed_methods! {
        fn of(events: &[Event]) -> Self = from_events;
        fn is_cut(&self, from: ProcessId, to: ProcessId) -> bool = is_link_down;
        fn cut_from(&self, process: ProcessId) -> Vec<ProcessId> = partitioned_peers;
    }
}

#[doc(hidden)]
impl<T: Clone> PagedMap<T> {
    renamed_methods! {
        fn cut_from(&mut self, offset: Offset) = remove_from;
        fn cut_below(&mut self, offset: Offset) = remove_below;
    }
}

#[doc(hidden)]
impl ReplicaView {
    renamed_methods! {
        fn cell(&self, offset: Offset) -> Option<RecordView<'_>> = record;
        fn cells(
            &self, from: Offset, end: Offset
        ) -> impl Iterator<Item = RecordView<'_>> = records;
    }
}

#[doc(hidden)]
impl ProcessView {
    renamed_methods! {
        fn is_misjudged(&self) -> bool = has_stale_registration;
    }
}

#[deprecated(note = "renamed to `event::EventText`")]
#[doc(hidden)]
pub type Told = EventText;

#[deprecated(note = "renamed to `Event::text`")]
#[doc(hidden)]
#[must_use]
pub fn told(event: &Event, names: &Names, events: &[Event]) -> EventText {
    event.text(names, events)
}

#[deprecated(note = "renamed to `Event::is_key_event`")]
#[doc(hidden)]
#[must_use]
pub fn is_beat(event: &Event) -> bool {
    event.is_key_event()
}
