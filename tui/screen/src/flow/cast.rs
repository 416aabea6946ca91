//! Lists the partitions, producers and consumers of a whole run, so that each keeps its place from the first step to the last.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tribunal::event::keys::{one_line, readable};
use tribunal::event::{Acks, ClientFact, ControllerFact, Event, Fact, GroupFact, GroupId, LogFact, Names, ShareFact, is_internal};
use tribunal::ids::{BrokerId, Offset, ProcessId, TopicPartition};

/// The maximum number of characters of a key or a value in a cell.
pub(super) const LABEL_MAX: usize = 9;
/// The maximum number of distinct keys that are tracked for each partition.
const KEYS_MAX: usize = 32;

/// A partition and the space that its records need.
#[derive(Clone, Debug, Default)]
pub(super) struct Lane {
    pub id: TopicPartition,
    pub topic: String,
    pub is_internal: bool,
    /// Every broker that ever hosts a replica, sorted by ID.
    pub brokers: BTreeSet<BrokerId>,
    /// The highest log end offset that any replica reaches.
    pub end: u64,
    /// The number of records that leaders append.
    pub records: u64,
    /// The first few distinct keys, as text.
    pub keys: BTreeSet<String>,
    pub key_width: i32,
    pub value_width: i32,
    /// The offsets of the transaction markers.
    pub markers: BTreeSet<Offset>,
    pub has_transactions: bool,
    pub has_deletions: bool,
    pub is_compacted: bool,
}

impl Lane {
    /// Returns whether the first character of a key is enough to identify it.
    pub fn has_distinct_initials(&self) -> bool {
        let initials: BTreeSet<char> =
            self.keys.iter().filter_map(|key| key.chars().next()).filter(|it| it.is_alphanumeric()).collect();
        self.keys.len() < KEYS_MAX && initials.len() == self.keys.len()
    }
}

#[derive(Clone, Debug)]
pub(super) struct FlowProducer {
    pub process: ProcessId,
    pub name: String,
    pub acks: Acks,
    /// The indexes of the partitions that the producer writes to.
    pub lanes: BTreeSet<usize>,
}

/// The identity under which records are consumed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ReaderId {
    Group(GroupId),
    /// A simulated consumer that assigns partitions to itself.
    Consumer(ProcessId),
    /// An external consumer that belongs to no group, identified by its `client.id`.
    External(Arc<String>),
}

/// A consumer group, a share group, or a consumer that belongs to no group.
#[derive(Clone, Debug)]
pub(super) struct Subscriber {
    pub id: ReaderId,
    pub name: String,
    /// The simulated consumers, in the order of the scenario file. A group of external consumers has none.
    pub members: Vec<ProcessId>,
    /// The indexes of the partitions that the reader consumes.
    pub lanes: BTreeSet<usize>,
    /// The number of characters in the longest name of a member.
    pub member_width: i32,
    /// Whether the application reports each record that it has processed. Otherwise, a record counts as consumed when it is read.
    pub processes: bool,
    pub is_share_group: bool,
}

impl Subscriber {
    pub fn group(&self) -> Option<&GroupId> {
        if let ReaderId::Group(group) = &self.id { Some(group) } else { None }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Cast {
    /// The partitions, sorted by topic ID and index.
    pub lanes: Vec<Lane>,
    pub producers: Vec<FlowProducer>,
    pub readers: Vec<Subscriber>,
    /// Whether the partitions belong to more than one topic, not counting internal topics.
    pub has_several_topics: bool,
    by_id: BTreeMap<ReaderId, usize>,
    /// The reader of each simulated consumer and of each `client.id`.
    by_process: BTreeMap<ProcessId, usize>,
    by_client: BTreeMap<Arc<String>, usize>,
    /// The `client.id` of each member ID.
    pub clients: BTreeMap<Arc<String>, Arc<String>>,
}

impl Cast {
    pub fn of(events: &[Event], names: &Names) -> Self {
        let mut cast = Self::default();
        cast.add_lanes(events, names);
        cast.observe(events, names);
        cast
    }

    /// Adds the partitions and replicas that `events` mention. If existing partitions move, returns the new index of each of them.
    pub fn add_lanes(&mut self, events: &[Event], names: &Names) -> Option<Vec<usize>> {
        let mut lanes: BTreeMap<TopicPartition, BTreeSet<BrokerId>> = BTreeMap::new();
        for event in events {
            if let Fact::Controller(ControllerFact::PartitionChanged { partition, now }) = &event.fact
                && *partition != TopicPartition::METADATA
            {
                lanes.entry(*partition).or_default().extend(&now.replicas);
            }
        }
        self.lanes.iter_mut().for_each(|lane| lane.brokers.extend(lanes.remove(&lane.id).into_iter().flatten()));
        if lanes.is_empty() {
            return None;
        }
        let lane = |(id, brokers): (TopicPartition, _)| {
            let topic = names.topic(id.topic).into_owned();
            Lane { id, is_internal: is_internal(&topic), topic, brokers, key_width: 1, ..Lane::default() }
        };
        let known: Vec<TopicPartition> = self.lanes.iter().map(|lane| lane.id).collect();
        self.lanes.extend(lanes.into_iter().map(lane));
        self.lanes.sort_by_key(|lane| lane.id);
        let topics: BTreeSet<&str> = self.lanes.iter().filter(|lane| !lane.is_internal).map(|lane| lane.topic.as_str()).collect();
        self.has_several_topics = topics.len() > 1;
        let moved: Vec<usize> = known.into_iter().filter_map(|id| self.lane_index(id)).collect();
        for lanes in self.producers.iter_mut().map(|it| &mut it.lanes).chain(self.readers.iter_mut().map(|it| &mut it.lanes)) {
            *lanes = lanes.iter().filter_map(|lane| moved.get(*lane).copied()).collect();
        }
        Some(moved)
    }

    /// Adds the clients and records of `events`, whose partitions must have been added.
    pub fn observe(&mut self, events: &[Event], names: &Names) {
        for event in events {
            match &event.fact {
                Fact::Log(fact) => self.observe_log(fact, names),
                Fact::Client(fact) => self.observe_client(event.process, fact, names),
                Fact::Group(fact) => self.observe_group(fact),
                Fact::Share(fact) => self.observe_share(event.process, fact, names),
                _ => {}
            }
        }
    }

    pub fn lane_index(&self, partition: TopicPartition) -> Option<usize> {
        self.lanes.binary_search_by_key(&partition, |lane| lane.id).ok()
    }

    pub fn lane(&self, partition: TopicPartition) -> Option<&Lane> {
        self.lanes.get(self.lane_index(partition)?)
    }

    pub fn reader_of_group(&self, group: &GroupId) -> Option<usize> {
        self.by_id.get(&ReaderId::Group(Arc::clone(group))).copied()
    }

    /// Returns the index of the consumer or group that an event concerns.
    pub fn reader_of(&self, event: &Event) -> Option<usize> {
        match &event.fact {
            Fact::Client(ClientFact::RecordsFetched { client, .. }) => self.by_client.get(client).copied(),
            Fact::Group(fact) => self.reader_of_group(fact.group()?),
            Fact::Share(fact) => self.reader_of_group(fact.group()?),
            _ => self.by_process.get(&event.process).copied(),
        }
    }

    fn lane_mut(&mut self, partition: TopicPartition) -> Option<&mut Lane> {
        let index = self.lane_index(partition)?;
        self.lanes.get_mut(index)
    }

    fn observe_log(&mut self, fact: &LogFact, names: &Names) {
        match fact {
            LogFact::RecordsAppended { partition, batch } => {
                let Some(lane) = self.lane_mut(*partition) else { return };
                lane.end = lane.end.max(batch.last.0.saturating_add(1));
                lane.records += batch.records.len() as u64;
                // The keys of other topics are measured when they are sent, which excludes transaction markers.
                if lane.is_internal {
                    lane.key_width = columns(names.keys(*partition).longest().min(LABEL_MAX));
                }
            }
            LogFact::TransactionBegan { partition, .. } => {
                self.lane_mut(*partition).into_iter().for_each(|lane| lane.has_transactions = true);
            }
            LogFact::TransactionEnded { partition, marker, .. } => {
                self.lane_mut(*partition).into_iter().for_each(|lane| _ = lane.markers.insert(*marker));
            }
            LogFact::LogStartAdvanced { partition, .. } => {
                self.lane_mut(*partition).into_iter().for_each(|lane| lane.has_deletions = true);
            }
            LogFact::SegmentCleaned { cleaned } => {
                self.lane_mut(cleaned.partition).into_iter().for_each(|lane| lane.is_compacted = true);
            }
            _ => {}
        }
    }

    fn observe_client(&mut self, process: ProcessId, fact: &ClientFact, names: &Names) {
        match fact {
            ClientFact::SendInvoked { partition, acks, record, .. } => {
                let Some(index) = self.lane_index(*partition) else { return };
                if !self.producers.iter().any(|producer| producer.process == process) {
                    let name = one_line(names.process(process)).into_owned();
                    self.producers.push(FlowProducer { process, name, acks: *acks, lanes: BTreeSet::new() });
                }
                self.producers.iter_mut().filter(|it| it.process == process).for_each(|it| _ = it.lanes.insert(index));
                let Some(lane) = self.lanes.get_mut(index) else { return };
                let width = |bytes: &Bytes| columns(label(bytes).chars().count());
                if let Some(key) = record.key.as_ref().or(record.value.as_ref()) {
                    lane.key_width = lane.key_width.max(width(key));
                    if lane.keys.len() < KEYS_MAX {
                        lane.keys.insert(label(key));
                    }
                }
                lane.value_width = lane.value_width.max(record.value.as_ref().map_or(1, width));
            }
            ClientFact::Subscribed { group, .. } | ClientFact::GroupJoined { group, .. } => {
                let reader = self.add(ReaderId::Group(Arc::clone(group)), group);
                self.add_member(reader, process, names);
            }
            ClientFact::PartitionsAssigned { partitions, .. } => {
                partitions.iter().for_each(|partition| self.consume(process, *partition, names));
            }
            ClientFact::PositionSet { partition, .. } | ClientFact::ReadFailed { partition, .. } => {
                self.consume(process, *partition, names);
            }
            ClientFact::RecordProcessed { .. } => {
                let reader = self.by_process.get(&process).and_then(|reader| self.readers.get_mut(*reader));
                reader.into_iter().for_each(|reader| reader.processes = true);
            }
            ClientFact::RecordsFetched { partition, client, .. } => {
                let known = self.by_client.get(client).copied();
                let reader = known.unwrap_or_else(|| self.add(ReaderId::External(Arc::clone(client)), client));
                self.by_client.insert(Arc::clone(client), reader);
                self.add_lane(reader, *partition);
            }
            _ => {}
        }
    }

    fn observe_group(&mut self, fact: &GroupFact) {
        match fact {
            GroupFact::MemberJoined { group, member } => {
                let index = self.add(ReaderId::Group(Arc::clone(group)), group);
                self.by_client.entry(Arc::clone(&member.client)).or_insert(index);
                self.clients.insert(Arc::clone(&member.member), Arc::clone(&member.client));
                if let Some(reader) = self.readers.get_mut(index).filter(|reader| reader.members.is_empty()) {
                    reader.member_width = reader.member_width.max(columns(member.client.chars().count()));
                }
            }
            GroupFact::AssignmentDecided { group, assignment } => {
                let reader = self.add(ReaderId::Group(Arc::clone(group)), group);
                assignment.members.iter().flat_map(|(_, owned)| owned).for_each(|partition| self.add_lane(reader, *partition));
            }
            _ => {}
        }
    }

    fn observe_share(&mut self, process: ProcessId, fact: &ShareFact, names: &Names) {
        let (ShareFact::ShareSubscribed { group, .. }
        | ShareFact::ShareMemberJoined { group, .. }
        | ShareFact::ShareAssignmentDecided { group, .. }) = fact
        else {
            return;
        };
        let index = self.add(ReaderId::Group(Arc::clone(group)), group);
        match fact {
            ShareFact::ShareMemberJoined { member, .. } => {
                self.clients.insert(Arc::clone(&member.member), Arc::clone(&member.client));
            }
            ShareFact::ShareAssignmentDecided { assignment, .. } => {
                assignment.members.iter().flat_map(|(_, assigned)| assigned).for_each(|partition| self.add_lane(index, *partition));
            }
            _ => self.add_member(index, process, names),
        }
        // A share group is labeled with the number of its members instead of a member's name.
        if let Some(reader) = self.readers.get_mut(index) {
            (reader.is_share_group, reader.processes, reader.member_width) = (true, true, columns("99 members".len()));
        }
    }

    fn add(&mut self, id: ReaderId, name: &str) -> usize {
        *self.by_id.entry(id.clone()).or_insert_with(|| {
            let name = one_line(name).into_owned();
            self.readers.push(Subscriber {
                id,
                name,
                members: Vec::new(),
                lanes: BTreeSet::new(),
                member_width: 0,
                processes: false,
                is_share_group: false,
            });
            self.readers.len() - 1
        })
    }

    fn add_member(&mut self, index: usize, process: ProcessId, names: &Names) {
        self.by_process.insert(process, index);
        if let Some(reader) = self.readers.get_mut(index).filter(|reader| !reader.members.contains(&process)) {
            reader.members.insert(reader.members.partition_point(|member| *member < process), process);
            reader.member_width = reader.member_width.max(columns(names.process(process).chars().count()));
        }
    }

    fn add_lane(&mut self, reader: usize, partition: TopicPartition) {
        if let (Some(lane), Some(reader)) = (self.lane_index(partition), self.readers.get_mut(reader)) {
            reader.lanes.insert(lane);
        }
    }

    fn consume(&mut self, process: ProcessId, partition: TopicPartition, names: &Names) {
        let known = self.by_process.get(&process).copied();
        let reader = known.unwrap_or_else(|| {
            let reader = self.add(ReaderId::Consumer(process), &names.process(process));
            self.add_member(reader, process, names);
            reader
        });
        self.add_lane(reader, partition);
    }
}

/// Formats a key or a value for a cell.
pub(super) fn label(bytes: &Bytes) -> String {
    shown(bytes, LABEL_MAX)
}

/// Formats a key or a value with at most `most` characters. Only the start of a large value is examined.
pub(super) fn shown(bytes: &[u8], most: usize) -> String {
    // A character has at most four bytes, and the cut must not split one.
    let is_boundary = |end: &usize| bytes.get(*end).is_none_or(|byte| byte & 0xC0 != 0x80);
    let end = (4 * most + 4..4 * most + 8).find(is_boundary).unwrap_or(4 * most + 4);
    readable(bytes.get(..end).unwrap_or(bytes), most)
}

/// Converts a count to a number of columns or rows.
pub(super) fn columns(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX / 4)
}
