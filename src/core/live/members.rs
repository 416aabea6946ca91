//! Collects notifications about background consumers and about cluster changes that can delay a
//! command. A background consumer keeps running between commands.

use crate::event::{ClientFact, ControllerFact, Event, Fact, GroupFact, ReplicaFact, ShareFact};
use crate::ids::{Offset, ProcessId, TopicPartition};
use crate::protocol::Response;
use crate::record::{Record, RecordBatch};
use crate::sorted::SortedMap;

/// The maximum number of pending notifications. Further notifications are dropped, because
/// thousands of lines after one command would not be useful.
const NOTIFICATIONS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct BackgroundConsumers {
    processes: Vec<ProcessId>,
    notifications: Vec<Event>,
    /// The records that brokers have sent to the background consumers. Keeping these records in
    /// memory is acceptable, because a session already retains every record that it produces.
    fetched: SortedMap<(TopicPartition, Offset), Record>,
}

impl BackgroundConsumers {
    pub(super) fn add(&mut self, process: ProcessId) {
        self.processes.push(process);
    }

    pub(super) fn fetched(&self, partition: TopicPartition, offset: Offset) -> Option<&Record> {
        self.fetched.get(&(partition, offset))
    }

    /// Returns the record store for a process, or `None` if the process is not a background
    /// consumer.
    pub(super) fn records_mut(
        &mut self,
        process: ProcessId,
    ) -> Option<&mut SortedMap<(TopicPartition, Offset), Record>> {
        self.processes.contains(&process).then_some(&mut self.fetched)
    }

    pub(super) fn observe(&mut self, event: &Event, is_external: impl Fn(ProcessId) -> bool) {
        let is_notification = match &event.fact {
            Fact::Client(ClientFact::SendInvoked { .. }) => !is_external(event.process),
            Fact::Client(
                ClientFact::PollReturned { .. }
                | ClientFact::PartitionsAssigned { .. }
                | ClientFact::PartitionsRevoked { .. }
                | ClientFact::PartitionsLost { .. }
                | ClientFact::MembershipLost { .. }
                | ClientFact::ReadFailed { .. },
            )
            | Fact::Share(
                ShareFact::ShareRecordProcessed { .. }
                | ShareFact::ShareRecordFailed { .. }
                | ShareFact::ShareAcknowledgmentFailed { .. }
                | ShareFact::ShareMembershipFailed { .. },
            ) => self.processes.contains(&event.process),
            Fact::Replica(ReplicaFact::BecameLeader { .. } | ReplicaFact::IsrAdopted { .. })
            | Fact::Controller(ControllerFact::LeaderElected { .. })
            | Fact::Group(GroupFact::MemberLeft { .. }) => true,
            _ => false,
        };
        if is_notification && self.notifications.len() < NOTIFICATIONS_MAX {
            self.notifications.push(event.clone());
        }
    }

    pub(super) fn take_notifications(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.notifications)
    }
}

pub(super) fn store_records(
    response: &Response,
    fetched: &mut SortedMap<(TopicPartition, Offset), Record>,
) {
    let partitions: Vec<_> = match response {
        Response::Fetch(response) => {
            response.partitions.iter().map(|it| (it.partition, it.batches.as_slice())).collect()
        }
        Response::ShareFetch(response) => {
            response.partitions.iter().map(|it| (it.partition, it.batches.as_slice())).collect()
        }
        _ => return,
    };
    for (partition, batches) in partitions {
        let batches = batches.iter().filter_map(|bytes| RecordBatch::decode(bytes.clone()).ok());
        fetched.extend(
            batches
                .flat_map(|batch| batch.records)
                .map(|record| ((partition, record.offset), record)),
        );
    }
}
