//! Runs an admin operation on a consumer group as a sequence of requests.
//!
//! The admin client looks up the group coordinator with FindCoordinator. If that broker turns out
//! not to be the coordinator, the client repeats the lookup. To reset offsets, the client finds the
//! target offsets with Metadata and ListOffsets requests and clamps them to the log's range. The
//! client then commits the offsets with generation -1 and no member ID, which the coordinator
//! accepts only while the group is empty. To list groups, the client queries every broker.
//!
//! Source: Kafka's `CoordinatorStrategy`, `DescribeConsumerGroupsHandler` (which tries the KIP-848
//! API first), `AlterConsumerGroupOffsets` and `kafka-consumer-groups --reset-offsets`.

use std::collections::VecDeque;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use tribunal_model::context::{GroupAdminCommand, SeekTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, GroupId};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use tribunal_model::protocol::{
    ConsumerGroupDescribeRequest, CoordinatorType, DeleteGroupsRequest, DescribeGroupsRequest,
    DescribedGroup, FindCoordinatorRequest, ListGroupsRequest, ListGroupsResponse,
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, MetadataRequest,
    MetadataResponse, NamedPartition, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    OffsetFetchResponse, OffsetSpec, OffsetToCommit, Request, Response,
};

/// A group operation and its progress.
#[derive(Clone, Debug)]
pub(super) struct GroupOperation {
    command: GroupAdminCommand,
    coordinator: Option<BrokerId>,
    /// Whether the group uses the classic protocol.
    is_classic: bool,
    /// The partitions that the operation affects, or `None` until they have been looked up.
    partitions: Option<Vec<PartitionOffsets>>,
    /// The ListOffsets requests that have not been sent yet.
    lookups: VecDeque<LeaderLookup>,
    /// The brokers that have not listed their groups yet, or `None` until the brokers have been
    /// looked up.
    brokers: Option<VecDeque<BrokerId>>,
}

/// The action that the admin client takes after a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Send the next request.
    Continue,
    /// Retry the operation after a backoff.
    Retry(ErrorCode),
    /// The operation has completed, possibly with an error.
    Done(Option<ErrorCode>),
}

/// A partition and the offsets that have been looked up for it.
#[derive(Clone, Debug)]
struct PartitionOffsets {
    named_partition: NamedPartition,
    partition: TopicPartition,
    leader: BrokerId,
    epoch: LeaderEpoch,
    /// The offsets found so far, each paired with the query that returned it.
    found: Vec<(OffsetSpec, Option<Offset>)>,
}

/// A ListOffsets request for one leader.
#[derive(Clone, Debug)]
struct LeaderLookup {
    leader: BrokerId,
    spec: OffsetSpec,
    partitions: Vec<TopicPartition>,
}

impl GroupOperation {
    pub(super) fn new(command: GroupAdminCommand) -> Self {
        let partitions = None;
        Self {
            command,
            coordinator: None,
            is_classic: false,
            partitions,
            lookups: VecDeque::new(),
            brokers: None,
        }
    }

    /// Returns the API key that identifies this operation in events.
    pub(super) fn api(&self) -> ApiKey {
        match &self.command {
            GroupAdminCommand::List => ApiKey::ListGroups,
            GroupAdminCommand::Describe(_) => ApiKey::DescribeGroups,
            GroupAdminCommand::FetchOffsets(_) => ApiKey::OffsetFetch,
            GroupAdminCommand::ListOffsets(..) => ApiKey::ListOffsets,
            GroupAdminCommand::Delete(_) => ApiKey::DeleteGroups,
            GroupAdminCommand::DeleteOffsets(..) => ApiKey::OffsetDelete,
            GroupAdminCommand::Reset { .. } => ApiKey::OffsetCommit,
        }
    }

    /// Returns the next request and the broker to send it to. The broker is `None` if any broker
    /// can handle the request.
    pub(super) fn next_request(&self) -> (Option<BrokerId>, Request) {
        if self.command.topic().is_some() && self.partitions.is_none() {
            let topics = self.command.topic().map(str::to_owned).into_iter().collect();
            return (None, MetadataRequest { topics, ..MetadataRequest::default() }.into());
        }
        if let Some(lookup) = self.lookups.front() {
            return (Some(lookup.leader), self.list_offsets(lookup).into());
        }
        let Some(group) = self.command.group() else {
            return match self.brokers.as_ref().and_then(VecDeque::front) {
                Some(broker) => (Some(*broker), ListGroupsRequest.into()),
                None => (None, MetadataRequest::default().into()),
            };
        };
        let request = match self.coordinator {
            Some(_) => self.coordinator_request(group),
            None => {
                FindCoordinatorRequest { of: CoordinatorType::Group, groups: vec![group.clone()] }
                    .into()
            }
        };
        (self.coordinator, request)
    }

    /// Returns the output rows for a query response. Responses to preliminary requests, such as
    /// FindCoordinator, produce no output rows.
    pub(super) fn rows(&self, response: &Response) -> Vec<String> {
        match (&self.command, response) {
            (GroupAdminCommand::ListOffsets(..), Response::ListOffsets(response)) => {
                let name = |partition| {
                    self.partitions.iter().flatten().find(|entry| entry.partition == partition)
                };
                let spec = self.lookups.front().map(|lookup| lookup.spec);
                let listed = response.partitions.iter().filter(|listed| listed.error.is_none());
                let rows = listed.filter_map(|listed| {
                    let named_partition = &name(listed.partition)?.named_partition;
                    let offset = listed
                        .offset
                        .map_or_else(|| "none".to_owned(), |offset| offset.to_string());
                    Some(format!(
                        "{}-{} {:?}: {offset}",
                        named_partition.topic, named_partition.partition, spec?
                    ))
                });
                rows.collect()
            }
            (_, response) => rows(response),
        }
    }

    /// Handles a response and returns the next action.
    pub(super) fn apply(&mut self, response: &Response) -> NextStep {
        match response {
            Response::Metadata(response) => self.apply_metadata(response),
            Response::ListOffsets(response) => self.apply_list_offsets(response),
            Response::FindCoordinator(response) => {
                match response.coordinators.first().map(|(_, result)| *result) {
                    Some(Ok(broker)) => {
                        self.coordinator = Some(broker);
                        NextStep::Continue
                    }
                    Some(Err(code)) => Self::on_error(code),
                    None => NextStep::Retry(ErrorCode::CoordinatorNotAvailable),
                }
            }
            Response::ConsumerGroupDescribe(response) => {
                match response.groups.first().and_then(|(_, result)| result.as_ref().err()) {
                    // The group does not use the consumer protocol, so fall back to DescribeGroups,
                    // which also shows whether the group exists.
                    Some(ErrorCode::GroupIdNotFound) => {
                        self.is_classic = true;
                        NextStep::Continue
                    }
                    code => self.finish(code.copied()),
                }
            }
            Response::ListGroups(response) => match response.error {
                None => {
                    let rest = self.brokers.as_mut();
                    let is_last =
                        rest.is_none_or(|rest| rest.pop_front().is_none() || rest.is_empty());
                    if is_last { NextStep::Done(None) } else { NextStep::Continue }
                }
                Some(code) => Self::on_error(code),
            },
            other => self.finish(other.facts().error),
        }
    }

    /// Clears all lookup results after a disconnection or after a request reached the wrong broker.
    pub(super) fn reset(&mut self) {
        self.coordinator = None;
        self.lookups.clear();
        self.partitions = None;
        self.brokers = None;
    }

    /// Completes the operation, unless the error is retriable.
    fn finish(&mut self, code: Option<ErrorCode>) -> NextStep {
        match code {
            Some(code) => Self::on_error(code),
            None => NextStep::Done(None),
        }
    }

    fn on_error(code: ErrorCode) -> NextStep {
        // A producer or consumer would wait for an unknown topic to be created, but an operator
        // wants to know immediately that the topic does not exist.
        let is_final = !code.is_retriable() || code == ErrorCode::UnknownTopicOrPartition;
        if is_final { NextStep::Done(Some(code)) } else { NextStep::Retry(code) }
    }

    fn apply_metadata(&mut self, response: &MetadataResponse) -> NextStep {
        let Some(topic) = self.command.topic() else {
            self.brokers = Some(response.brokers.iter().collect());
            return if response.brokers.is_empty() {
                NextStep::Retry(ErrorCode::CoordinatorNotAvailable)
            } else {
                NextStep::Continue
            };
        };
        let Some(metadata) = response
            .topics
            .iter()
            .find(|metadata| metadata.name == topic && metadata.error.is_none())
        else {
            return NextStep::Done(Some(ErrorCode::UnknownTopicOrPartition));
        };
        let requested_partition = self.command.partition();
        let mut all_partitions = Vec::new();
        for entry in metadata.partitions.iter().filter(|entry| {
            requested_partition
                .is_none_or(|requested_partition| requested_partition == entry.partition)
        }) {
            // Only the leader can list offsets, so retry until a leader has been elected.
            let Some(leader) = entry.leader else {
                return NextStep::Retry(ErrorCode::LeaderNotAvailable);
            };
            let named_partition =
                NamedPartition { topic: metadata.name.clone(), partition: entry.partition };
            let partition = TopicPartition::new(metadata.id, entry.partition);
            all_partitions.push(PartitionOffsets {
                named_partition,
                partition,
                leader,
                epoch: entry.leader_epoch,
                found: Vec::new(),
            });
        }
        if all_partitions.is_empty() {
            return NextStep::Done(Some(ErrorCode::UnknownTopicOrPartition));
        }
        let mut leaders: SortedMap<BrokerId, Vec<TopicPartition>> = SortedMap::new();
        for entry in &all_partitions {
            leaders.entry(entry.leader).or_default().push(entry.partition);
        }
        for spec in specs(&self.command) {
            for (leader, partitions) in &leaders {
                self.lookups.push_back(LeaderLookup {
                    leader: *leader,
                    spec,
                    partitions: partitions.clone(),
                });
            }
        }
        self.partitions = Some(all_partitions);
        NextStep::Continue
    }

    fn list_offsets(&self, lookup: &LeaderLookup) -> ListOffsetsRequest {
        let entry = self
            .partitions
            .iter()
            .flatten()
            .filter(|entry| lookup.partitions.contains(&entry.partition));
        let partitions = entry.map(|entry| ListOffsetsPartition {
            partition: entry.partition,
            current_leader_epoch: Some(entry.epoch),
            spec: lookup.spec,
        });
        ListOffsetsRequest { partitions: partitions.collect() }
    }

    fn apply_list_offsets(&mut self, response: &ListOffsetsResponse) -> NextStep {
        if let Some(code) = response.partitions.iter().find_map(|listed| listed.error) {
            // The leader has changed since the Metadata request, so look up the leaders again.
            return if code.is_retriable() || code == ErrorCode::FencedLeaderEpoch {
                NextStep::Retry(code)
            } else {
                NextStep::Done(Some(code))
            };
        }
        let Some(lookup) = self.lookups.pop_front() else { return NextStep::Continue };
        for entry in self.partitions.iter_mut().flatten() {
            if let Some(listed) =
                response.partitions.iter().find(|listed| listed.partition == entry.partition)
            {
                entry.found.push((lookup.spec, listed.offset));
            }
        }
        let is_complete =
            matches!(self.command, GroupAdminCommand::ListOffsets(..)) && self.lookups.is_empty();
        if is_complete { NextStep::Done(None) } else { NextStep::Continue }
    }

    /// Builds the request to send to the group coordinator.
    fn coordinator_request(&self, group: &GroupId) -> Request {
        let groups = vec![Arc::clone(group)];
        let entry = self.partitions.iter().flatten();
        match &self.command {
            GroupAdminCommand::Describe(_) if self.is_classic => {
                DescribeGroupsRequest { groups }.into()
            }
            GroupAdminCommand::Describe(_)
            | GroupAdminCommand::List
            | GroupAdminCommand::ListOffsets(..) => ConsumerGroupDescribeRequest { groups }.into(),
            GroupAdminCommand::FetchOffsets(_) => {
                let group = Arc::clone(group);
                // An operator wants the currently committed offsets, even while a transaction is
                // open (`ListConsumerGroupOffsetsOptions`).
                OffsetFetchRequest { group, member: None, partitions: None, require_stable: false }
                    .into()
            }
            GroupAdminCommand::Delete(_) => DeleteGroupsRequest { groups }.into(),
            GroupAdminCommand::DeleteOffsets(..) => OffsetDeleteRequest {
                group: Arc::clone(group),
                partitions: entry.map(|entry| entry.named_partition.clone()).collect(),
            }
            .into(),
            GroupAdminCommand::Reset { to, .. } => {
                let partitions = entry.map(|entry| OffsetToCommit {
                    partition: entry.named_partition.clone(),
                    offset: entry.target(*to),
                    // The offset comes from an operator rather than from a consumed record, so it
                    // has no leader epoch for validation.
                    leader_epoch: None,
                    metadata: String::new(),
                });
                let partitions = partitions.collect();
                let (member, instance) = (Arc::default(), None);
                OffsetCommitRequest {
                    group: Arc::clone(group),
                    epoch: -1,
                    member,
                    instance,
                    partitions,
                }
                .into()
            }
        }
    }
}

impl PartitionOffsets {
    fn offset_for(&self, requested_spec: OffsetSpec) -> Option<Offset> {
        self.found.iter().find(|(spec, _)| *spec == requested_spec).and_then(|(_, offset)| *offset)
    }

    /// Returns the offset to commit, clamped to the log's range. If no record is at or after the
    /// target timestamp, returns the log end offset.
    fn target(&self, to: SeekTo) -> Offset {
        let log_end = self.offset_for(OffsetSpec::Latest).unwrap_or(Offset::ZERO);
        match to {
            SeekTo::Beginning => self.offset_for(OffsetSpec::Earliest).unwrap_or(Offset::ZERO),
            SeekTo::End => log_end,
            SeekTo::Timestamp(timestamp) => {
                self.offset_for(OffsetSpec::Timestamp(timestamp)).unwrap_or(log_end)
            }
            SeekTo::Offset(offset) => offset
                .min(log_end)
                .max(self.offset_for(OffsetSpec::Earliest).unwrap_or(Offset::ZERO)),
        }
    }
}

/// Returns the ListOffsets queries that the operation needs.
fn specs(command: &GroupAdminCommand) -> Vec<OffsetSpec> {
    match command {
        GroupAdminCommand::Reset { to: SeekTo::Beginning, .. } => vec![OffsetSpec::Earliest],
        GroupAdminCommand::Reset { to: SeekTo::End, .. } => vec![OffsetSpec::Latest],
        GroupAdminCommand::ListOffsets(_, None)
        | GroupAdminCommand::Reset { to: SeekTo::Offset(_), .. } => {
            vec![OffsetSpec::Earliest, OffsetSpec::Latest]
        }
        GroupAdminCommand::ListOffsets(_, Some(timestamp)) => {
            vec![OffsetSpec::Earliest, OffsetSpec::Latest, OffsetSpec::Timestamp(*timestamp)]
        }
        GroupAdminCommand::Reset { to: SeekTo::Timestamp(timestamp), .. } => {
            vec![OffsetSpec::Timestamp(*timestamp), OffsetSpec::Latest]
        }
        GroupAdminCommand::List
        | GroupAdminCommand::FetchOffsets(_)
        | GroupAdminCommand::Describe(_)
        | GroupAdminCommand::Delete(_)
        | GroupAdminCommand::DeleteOffsets(..) => Vec::new(),
    }
}

/// Formats a response like the output of `kafka-consumer-groups.sh`. Returns no rows for an
/// internal lookup, for a request that modifies the group, or for an error.
fn rows(response: &Response) -> Vec<String> {
    match response {
        Response::ListGroups(response) if response.error.is_none() => groups(response),
        Response::DescribeGroups(response) => response
            .groups
            .iter()
            .flat_map(|(name, group)| members(name, group.as_ref().ok()))
            .collect(),
        Response::ConsumerGroupDescribe(response) => response
            .groups
            .iter()
            .flat_map(|(name, group)| members(name, group.as_ref().ok()))
            .collect(),
        Response::OffsetFetch(response) if response.error.is_none() => offsets(response),
        _ => Vec::new(),
    }
}

fn groups(response: &ListGroupsResponse) -> Vec<String> {
    if response.groups.is_empty() {
        return vec!["there are none".to_owned()];
    }
    response
        .groups
        .iter()
        .map(|(group, kind, state)| format!("{group} Protocol: {kind:?} State: {state:?}"))
        .collect()
}

fn members(name: &str, group: Option<&DescribedGroup>) -> Vec<String> {
    let Some(group) = group else { return Vec::new() };
    let header = format!(
        "{name} State: {:?} Epoch: {} Assignor: {} Members: {}",
        group.state,
        group.epoch,
        group.assignor,
        group.members.len()
    );
    let rows = group.members.iter().map(|member| {
        let assigned = member.assignment.iter().map(|named_partition| {
            format!("{}-{}", named_partition.topic, named_partition.partition)
        });
        format!("{name} {} Assignment: {}", member.client, assigned.collect::<Vec<_>>().join(","))
    });
    std::iter::once(header).chain(rows).collect()
}

fn offsets(response: &OffsetFetchResponse) -> Vec<String> {
    let committed = response
        .partitions
        .iter()
        .filter_map(|fetched| Some((&fetched.partition, fetched.offset?)));
    committed
        .map(|(named_partition, offset)| {
            format!(
                "{}-{} CurrentOffset: {offset}",
                named_partition.topic, named_partition.partition
            )
        })
        .collect()
}
