//! Finds the protocol steps of a run.
//!
//! Each event declares whether it is a step. This module applies the context, and omits the steps
//! before the first client has done anything, the replication of internal topics, and commits that
//! repeat an offset. An idle cluster therefore has no steps.

use std::sync::Arc;

use crate::event::{
    ApiKey, ClientFact, CommitFacts, ControllerFact, Event, Fact, GroupFact, GroupId, MessageFacts,
    NetworkFact,
};
use crate::event::{DiskFault, WorldFact};
use crate::event::{OFFSETS_TOPIC, offsets_partition};
use crate::event::{PartitionFacts, Purpose, StepScope, TopicFacts, is_internal};
use crate::files::DirectoryPath;
use crate::ids::PartitionIndex;
use crate::ids::{Offset, ProcessId, TopicId, TopicPartition};
use crate::scenario::MessageSpec;
use crate::sorted::SortedMap;
use crate::time::Instant;

#[derive(Clone, Debug)]
pub(in crate::trial) struct ProtocolStep {
    pub at: Instant,
    /// The process that took the step, or [`ProcessId::World`] for a point at which a fault can hit
    /// any process.
    pub process: ProcessId,
    /// The receiver of the step's message, or else the sender of the message that caused the step.
    pub peer: Option<ProcessId>,
    pub message: Option<MessageSpec>,
    /// The metadata of the step's partition at that time. For a successful commit, this is the
    /// partition that stores the offsets.
    pub partition: Option<Arc<PartitionFacts>>,
    /// Whether a client learns that its record or its commit is stored.
    pub is_acknowledgment: bool,
    pub is_commit: bool,
    tag: u16,
}

impl ProtocolStep {
    pub fn anywhere(at: Instant) -> Self {
        Self {
            at,
            process: ProcessId::World,
            peer: None,
            message: None,
            partition: None,
            is_acknowledgment: false,
            is_commit: false,
            tag: 0,
        }
    }

    /// Returns a value that is equal for steps of the same type.
    pub fn class(&self) -> (u16, Option<(u8, bool)>) {
        (self.tag, self.message.map(|message| (message.api as u8, message.is_response)))
    }
}

#[derive(Clone, Default)]
pub(super) struct StepTracker {
    /// The steps so far, if they are being recorded.
    pub recorded: Option<Vec<ProtocolStep>>,
    /// The time and the process of the latest step.
    pub latest: Option<(Instant, ProcessId)>,
    /// The topics, except for Kafka's internal topics.
    pub topics: SortedMap<TopicId, Arc<TopicFacts>>,
    pub partitions: SortedMap<TopicPartition, Arc<PartitionFacts>>,
    /// The disk faults that have hit a file of one of `topics`.
    pub topic_disk_faults: Vec<DiskFault>,
    offsets_topic: Option<Arc<TopicFacts>>,
    offsets_partitions: SortedMap<PartitionIndex, Arc<PartitionFacts>>,
    /// The time, the receiver and the sender of the latest delivery.
    delivery: Option<(Instant, ProcessId, ProcessId)>,
    /// The latest commit of each consumer, and whether it differs from the previous commit.
    commits: SortedMap<ProcessId, (Arc<CommitFacts>, bool)>,
    offsets: SortedMap<(GroupId, TopicPartition), Offset>,
}

impl StepTracker {
    pub fn observe(&mut self, event: &Event) {
        let mut scope = match &event.fact {
            Fact::Network(NetworkFact::MessageDelivered { from, .. }) => {
                return self.delivery = Some((event.at, event.process, *from));
            }
            fact => fact.step_scope(),
        };
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message }) => {
                scope = self.message_scope(event, *to, message).unwrap_or(scope);
            }
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if !is_internal(&topic.name) =>
            {
                self.topics.insert(topic.id, Arc::clone(topic));
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now })
                if self.topics.contains_key(&partition.topic) =>
            {
                self.partitions.insert(*partition, Arc::clone(now));
            }
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if topic.name == OFFSETS_TOPIC =>
            {
                self.offsets_topic = Some(Arc::clone(topic));
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now })
                if self.offsets_topic.as_ref().is_some_and(|topic| topic.id == partition.topic) =>
            {
                self.offsets_partitions.insert(partition.partition, Arc::clone(now));
            }
            Fact::World(WorldFact::DiskFaulted { file, fault }) => {
                if let DirectoryPath::Log(_, partition) = file.folder
                    && self.topics.contains_key(&partition.topic)
                    && !self.topic_disk_faults.contains(fault)
                {
                    self.topic_disk_faults.push(*fault);
                }
            }
            Fact::Client(ClientFact::CommitInvoked { commit }) => {
                let is_new = self
                    .commits
                    .get(&event.process)
                    .is_none_or(|(previous, _)| previous.offsets != commit.offsets);
                self.commits.insert(event.process, (Arc::clone(commit), is_new));
            }
            Fact::Client(ClientFact::CommitAnswered { code: None, .. }) => {
                scope = self.commits.get(&event.process).is_some_and(|(_, is_new)| *is_new).into();
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                scope = (self.offsets.insert((group.clone(), *partition), *offset)
                    != Some(*offset))
                .into();
            }
            _ => {}
        }
        match scope {
            StepScope::Cluster => self.add(event, None),
            StepScope::Partition(partition) if self.topics.contains_key(&partition.topic) => {
                self.add(event, Some(partition));
            }
            _ => {}
        }
    }

    /// Returns the scope of a message for which earlier events decide whether it is a step.
    fn message_scope(
        &self,
        event: &Event,
        to: ProcessId,
        message: &MessageFacts,
    ) -> Option<StepScope> {
        match (message.api, message.purpose, message.is_response) {
            (ApiKey::OffsetCommit, _, is_response) => {
                let (_, is_new) =
                    self.commits.get(if is_response { &to } else { &event.process })?;
                (!is_new).then_some(StepScope::NoStep)
            }
            // A follower's next fetch acknowledges the records that it has just appended.
            (ApiKey::Fetch, Purpose::Fetcher, false)
                if self.latest == Some((event.at, event.process)) =>
            {
                Some(StepScope::Cluster)
            }
            _ => None,
        }
    }

    fn add(&mut self, event: &Event, partition: Option<TopicPartition>) {
        let (at, process) = (event.at, event.process);
        if self.latest.is_none() && !matches!(process, ProcessId::Client(_)) {
            return;
        }
        self.latest = Some((at, process));
        let Some(steps) = &mut self.recorded else { return };
        let (peer, message) = match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message }) => (
                Some(*to),
                Some(MessageSpec { api: message.api, is_response: message.is_response }),
            ),
            _ => (
                self.delivery
                    .filter(|(time, receiver, _)| (*time, *receiver) == (at, process))
                    .map(|(_, _, sender)| sender),
                None,
            ),
        };
        let (partition, is_commit) = match (&event.fact, &self.offsets_topic) {
            (Fact::Client(ClientFact::CommitAnswered { commit, .. }), Some(topic)) => (
                self.offsets_partitions.get(&offsets_partition(&commit.group, topic.partitions)),
                true,
            ),
            _ => (partition.and_then(|partition| self.partitions.get(&partition)), false),
        };
        let is_acknowledgment =
            is_commit || matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
        steps.push(ProtocolStep {
            at,
            process,
            peer,
            message,
            partition: partition.cloned(),
            is_acknowledgment,
            is_commit,
            tag: event.fact.tag(),
        });
    }
}
