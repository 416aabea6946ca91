//! Sorts the events of a run by their subject, so that a rule reads only the events that concern
//! it.
//!
//! Invariant: the index uses only events that an excerpt retains, so an excerpt and a complete
//! trace have the same diagnosis.

use crate::event::{
    ClientFact, ControllerFact, DropReason, Event, Fact, FaultFact, FaultIndex, GroupFact, LogFact,
    NetworkFact, RaftFact, ReplicaFact, ShareFact, TransactionFact, event_at,
};
use crate::ids::{ProcessId, TopicPartition};
use crate::sorted::SortedMap;
use crate::trace::excerpt::NOTABLE_DELAY;
use crate::trace::fold;

/// The events of each subject, in order.
pub(super) struct Lists<'a, K>(SortedMap<K, Vec<&'a Event>>);

impl<K> Default for Lists<'_, K> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<'a, K: Ord + Copy> Lists<'a, K> {
    pub fn get(&self, key: K) -> &[&'a Event] {
        self.0.get(&key).map_or(&[], Vec::as_slice)
    }

    pub fn iter(&self) -> impl Iterator<Item = (K, &[&'a Event])> {
        self.0.iter().map(|(key, events)| (*key, events.as_slice()))
    }

    fn add(&mut self, key: K, event: &'a Event) {
        self.0.entry(key).or_default().push(event);
    }
}

#[derive(Default)]
pub(super) struct Index<'a> {
    /// The starts, stops, clock changes and disk faults of each process.
    pub processes: Lists<'a, ProcessId>,
    /// The events of each client, apart from its sends.
    pub clients: Lists<'a, ProcessId>,
    /// The faults and rejections between two processes. The key has the smaller ID first.
    pub links: Lists<'a, (ProcessId, ProcessId)>,
    /// The committed changes to each partition's leader and ISR.
    pub metadata: Lists<'a, TopicPartition>,
    /// The role changes, ISR changes and failures of each partition's replicas.
    pub replicas: Lists<'a, TopicPartition>,
    /// The appends, commits, deletions and transaction boundaries in each log.
    pub logs: Lists<'a, TopicPartition>,
    pub sends: Lists<'a, TopicPartition>,
    /// The assignments, positions, polls and committed offsets of each partition's consumers.
    pub reads: Lists<'a, TopicPartition>,
    pub groups: Lists<'a, &'a str>,
    pub transactions: Lists<'a, &'a str>,
    pub faults: Lists<'a, FaultIndex>,
    /// The quorum's elections, and the controller's decisions about brokers and topics.
    pub control: Vec<&'a Event>,
}

impl<'a> Index<'a> {
    pub fn new(events: &'a [Event]) -> Self {
        let mut index = Self::default();
        for event in events {
            match &event.fact {
                Fact::Network(fact) => index.add_network(events, event, fact),
                Fact::Client(fact) => index.add_client(event, fact),
                _ => index.add_server(event),
            }
        }
        index
    }

    pub fn link(&self, one: ProcessId, other: ProcessId) -> &[&'a Event] {
        self.links.get((one.min(other), one.max(other)))
    }

    fn add_link(&mut self, one: ProcessId, other: ProcessId, event: &'a Event) {
        self.links.add((one.min(other), one.max(other)), event);
    }

    fn add_network(&mut self, events: &[Event], event: &'a Event, fact: &NetworkFact) {
        match *fact {
            NetworkFact::MessageDropped { to: peer, why: DropReason::Disconnected, .. }
            | NetworkFact::MessageDuplicated { to: peer, .. }
            | NetworkFact::RequestRefused { from: peer, .. }
            | NetworkFact::CertificateRefused { peer, .. }
            | NetworkFact::LoginRefused { client: peer, .. }
            | NetworkFact::TokenRefused { client: peer, .. }
            | NetworkFact::AccessDenied { client: peer, .. }
            | NetworkFact::ClientThrottled { client: peer, .. } => {
                self.add_link(event.process, peer, event);
            }

            NetworkFact::MessageDelayed { sent, by_us, .. } if by_us >= NOTABLE_DELAY.0 => {
                if let Some(Event {
                    process,
                    fact: Fact::Network(NetworkFact::MessageSent { to, .. }),
                    ..
                }) = event_at(events, sent)
                {
                    self.add_link(*process, *to, event);
                }
            }
            _ => {}
        }
    }

    fn add_client(&mut self, event: &'a Event, fact: &'a ClientFact) {
        match fact {
            ClientFact::SendInvoked { partition, .. }
            | ClientFact::SendAcknowledged { partition, .. }
            | ClientFact::SendRetried { partition, .. }
            | ClientFact::SendFailed { partition, .. }
            | ClientFact::SendUnknown { partition, .. }
            | ClientFact::SendMoved { from: partition, .. } => {
                return self.sends.add(*partition, event);
            }
            ClientFact::PollReturned { poll } if !poll.records.is_empty() => {
                self.reads.add(poll.partition, event);
            }
            ClientFact::PollReturned { .. } | ClientFact::MetadataRefreshed { .. } => return,
            ClientFact::PositionSet { partition, .. }
            | ClientFact::ReadFailed { partition, .. }
            | ClientFact::TruncationDetected { partition, .. } => self.reads.add(*partition, event),
            ClientFact::PartitionsAssigned { partitions, .. }
            | ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. }
            | ClientFact::PartitionsResumed { partitions }
            | ClientFact::PartitionsPaused { partitions } => {
                partitions.iter().for_each(|partition| self.reads.add(*partition, event));
            }
            ClientFact::Subscribed { group, .. }
            | ClientFact::GroupJoined { group, .. }
            | ClientFact::MembershipLost { group, .. }
            | ClientFact::PollOverdue { group } => self.groups.add(group, event),
            ClientFact::TransactionCalled { id, .. }
            | ClientFact::TransactionReturned { id, .. } => {
                self.transactions.add(id, event);
            }
            _ => {}
        }
        self.clients.add(event.process, event);
    }

    fn add_server(&mut self, event: &'a Event) {
        match &event.fact {
            Fact::World(_)
            | Fact::Log(LogFact::LogDirectoryFailed { .. })
            | Fact::Log(LogFact::CleaningFailed { .. }) => {
                self.processes.add(event.process, event);
            }
            Fact::Fault(FaultFact::LinkCut { from, to, .. })
            | Fact::Fault(FaultFact::LinkHealed { from, to, .. }) => {
                self.add_link(*from, *to, event);
            }
            Fact::Fault(FaultFact::FaultStruck { fault, .. })
            | Fact::Fault(FaultFact::FaultHealed { fault, .. }) => {
                self.faults.add(*fault, event);
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, .. }) => {
                self.metadata.add(*partition, event);
            }
            Fact::Controller(ControllerFact::LeaderElected { partition, .. })
            | Fact::Replica(ReplicaFact::ReplicaOffline { partition, .. }) => {
                self.replicas.add(*partition, event);
            }
            Fact::Controller(_)
            | Fact::Raft(RaftFact::QuorumLeaderElected { .. })
            | Fact::Raft(RaftFact::QuorumLeaderResigned { .. })
            | Fact::Raft(RaftFact::QuorumRoleChanged { .. }) => self.control.push(event),
            Fact::Group(GroupFact::OffsetCommitted { partition, .. })
            | Fact::Group(GroupFact::OffsetExpired { partition, .. })
            | Fact::Group(GroupFact::OffsetDeleted { partition, .. }) => {
                self.reads.add(*partition, event);
            }
            Fact::Group(fact) => {
                fact.group().into_iter().for_each(|group| self.groups.add(group, event));
            }
            Fact::Share(ShareFact::ShareRecordsPolled { .. })
            | Fact::Replica(ReplicaFact::FollowerProgressed { .. })
            | Fact::Replica(ReplicaFact::HighWatermarkLearned { .. })
            | Fact::Replica(ReplicaFact::ProduceCommitted { .. })
            | Fact::Replica(ReplicaFact::RequestRefused { .. })
            | Fact::Log(LogFact::RecordsReplicated { .. }) => {}
            Fact::Share(fact) => {
                fact.group().into_iter().for_each(|group| self.groups.add(group, event));
            }
            Fact::Transaction(TransactionFact::TransactionChanged { id, .. })
            | Fact::Transaction(TransactionFact::TransactionLoaded { id, .. })
            | Fact::Transaction(TransactionFact::TransactionTimedOut { id, .. })
            | Fact::Transaction(TransactionFact::TransactionalIdExpired { id, .. }) => {
                self.transactions.add(id, event);
            }
            Fact::Log(LogFact::TransactionBegan { partition, .. })
            | Fact::Log(LogFact::TransactionEnded { partition, .. })
            | Fact::Log(LogFact::SegmentRolled { partition, .. })
            | Fact::Log(LogFact::ProducersForgotten { partition, .. })
            | Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, .. })
                if *partition != TopicPartition::METADATA =>
            {
                self.logs.add(*partition, event);
            }
            fact => match fold::partition(fact) {
                None | Some(TopicPartition::METADATA) => {}
                Some(partition) if matches!(fact, Fact::Log(_)) => self.logs.add(partition, event),
                Some(partition) => self.replicas.add(partition, event),
            },
        }
    }
}
