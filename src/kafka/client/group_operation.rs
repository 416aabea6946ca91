//! Runs an admin operation on a consumer group as a sequence of requests.
//!
//! The admin client looks up the group coordinator with FindCoordinator. If that broker turns out not to be the coordinator, the
//! client repeats the lookup. To reset offsets, the client finds the target offsets with Metadata and ListOffsets requests and
//! clamps them to the log's range. The client then commits the offsets with generation -1 and no member ID, which the coordinator
//! accepts only while the group is empty. To list groups, the client queries every broker.
//!
//! Source: Kafka's `CoordinatorStrategy`, `DescribeConsumerGroupsHandler` (which tries the KIP-848 API first),
//! `AlterConsumerGroupOffsets` and `kafka-consumer-groups --reset-offsets`.

use std::collections::VecDeque;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use tribunal_model::context::{GroupOrder, SeekTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, GroupId};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use tribunal_model::protocol::{
    ConsumerGroupDescribeRequest, CoordinatorType, DeleteGroupsRequest, DescribeGroupsRequest, DescribedGroup,
    FindCoordinatorRequest, ListGroupsRequest, ListGroupsResponse, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse,
    MetadataRequest, MetadataResponse, NamedPartition, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
    OffsetFetchResponse, OffsetSpec, OffsetToCommit, Request, Response,
};

/// A group operation and its progress.
#[derive(Clone, Debug)]
pub(super) struct GroupOperation {
    order: GroupOrder,
    coordinator: Option<BrokerId>,
    /// Whether the group uses the classic protocol.
    is_classic: bool,
    /// The partitions that the operation affects, or `None` until they have been looked up.
    partitions: Option<Vec<PartitionOffsets>>,
    /// The ListOffsets requests that have not been sent yet.
    look_ups: VecDeque<LookUp>,
    /// The brokers that have not listed their groups yet, or `None` until the brokers have been looked up.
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
    named: NamedPartition,
    partition: TopicPartition,
    leader: BrokerId,
    epoch: LeaderEpoch,
    /// The offsets found so far, each paired with the query that returned it.
    found: Vec<(OffsetSpec, Option<Offset>)>,
}

/// A ListOffsets request for one leader.
#[derive(Clone, Debug)]
struct LookUp {
    leader: BrokerId,
    spec: OffsetSpec,
    partitions: Vec<TopicPartition>,
}

impl GroupOperation {
    pub(super) fn new(order: GroupOrder) -> Self {
        let partitions = None;
        Self { order, coordinator: None, is_classic: false, partitions, look_ups: VecDeque::new(), brokers: None }
    }

    /// Returns the API key that identifies this operation in events.
    pub(super) fn api(&self) -> ApiKey {
        match &self.order {
            GroupOrder::List => ApiKey::ListGroups,
            GroupOrder::Describe(_) => ApiKey::DescribeGroups,
            GroupOrder::FetchOffsets(_) => ApiKey::OffsetFetch,
            GroupOrder::ListOffsets(..) => ApiKey::ListOffsets,
            GroupOrder::Delete(_) => ApiKey::DeleteGroups,
            GroupOrder::DeleteOffsets(..) => ApiKey::OffsetDelete,
            GroupOrder::Reset { .. } => ApiKey::OffsetCommit,
        }
    }

    /// Returns the next request and the broker to send it to. The broker is `None` if any broker can handle the request.
    pub(super) fn next(&self) -> (Option<BrokerId>, Request) {
        if self.order.topic().is_some() && self.partitions.is_none() {
            let topics = self.order.topic().map(str::to_owned).into_iter().collect();
            return (None, MetadataRequest { topics, ..MetadataRequest::default() }.into());
        }
        if let Some(look_up) = self.look_ups.front() {
            return (Some(look_up.leader), self.list_offsets(look_up).into());
        }
        let Some(group) = self.order.group() else {
            return match self.brokers.as_ref().and_then(VecDeque::front) {
                Some(broker) => (Some(*broker), ListGroupsRequest.into()),
                None => (None, MetadataRequest::default().into()),
            };
        };
        let request = match self.coordinator {
            Some(_) => self.coordinator_request(group),
            None => FindCoordinatorRequest { of: CoordinatorType::Group, groups: vec![group.clone()] }.into(),
        };
        (self.coordinator, request)
    }

    /// Returns the output rows for a query response. Responses to preliminary requests, such as FindCoordinator, produce no output
    /// rows.
    pub(super) fn rows(&self, response: &Response) -> Vec<String> {
        match (&self.order, response) {
            (GroupOrder::ListOffsets(..), Response::ListOffsets(response)) => {
                let name = |partition| self.partitions.iter().flatten().find(|known| known.partition == partition);
                let spec = self.look_ups.front().map(|look_up| look_up.spec);
                let listed = response.partitions.iter().filter(|listed| listed.error.is_none());
                let rows = listed.filter_map(|listed| {
                    let named = &name(listed.partition)?.named;
                    let offset = listed.offset.map_or_else(|| "none".to_owned(), |offset| offset.to_string());
                    Some(format!("{}-{} {:?}: {offset}", named.topic, named.partition, spec?))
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
            Response::ListOffsets(response) => self.apply_listed(response),
            Response::FindCoordinator(response) => match response.coordinators.first().map(|(_, result)| *result) {
                Some(Ok(broker)) => {
                    self.coordinator = Some(broker);
                    NextStep::Continue
                }
                Some(Err(code)) => Self::on_error(code),
                None => NextStep::Retry(ErrorCode::CoordinatorNotAvailable),
            },
            Response::ConsumerGroupDescribe(response) => {
                match response.groups.first().and_then(|(_, result)| result.as_ref().err()) {
                    // The group does not use the consumer protocol, so fall back to DescribeGroups, which also shows whether the
                    // group exists.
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
                    let is_last = rest.is_none_or(|rest| rest.pop_front().is_none() || rest.is_empty());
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
        self.look_ups.clear();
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
        // A producer or consumer would wait for an unknown topic to be created, but an operator wants to know immediately that the
        // topic does not exist.
        let is_answer = !code.is_retriable() || code == ErrorCode::UnknownTopicOrPartition;
        if is_answer { NextStep::Done(Some(code)) } else { NextStep::Retry(code) }
    }

    fn apply_metadata(&mut self, response: &MetadataResponse) -> NextStep {
        let Some(topic) = self.order.topic() else {
            self.brokers = Some(response.brokers.iter().collect());
            return if response.brokers.is_empty() {
                NextStep::Retry(ErrorCode::CoordinatorNotAvailable)
            } else {
                NextStep::Continue
            };
        };
        let Some(metadata) = response.topics.iter().find(|metadata| metadata.name == topic && metadata.error.is_none()) else {
            return NextStep::Done(Some(ErrorCode::UnknownTopicOrPartition));
        };
        let partition_wanted = self.order.partition();
        let mut all = Vec::new();
        for known in metadata
            .partitions
            .iter()
            .filter(|known| partition_wanted.is_none_or(|partition_wanted| partition_wanted == known.partition))
        {
            // Only the leader can list offsets, so retry until a leader has been elected.
            let Some(leader) = known.leader else { return NextStep::Retry(ErrorCode::LeaderNotAvailable) };
            let named = NamedPartition { topic: metadata.name.clone(), partition: known.partition };
            let partition = TopicPartition::new(metadata.id, known.partition);
            all.push(PartitionOffsets { named, partition, leader, epoch: known.leader_epoch, found: Vec::new() });
        }
        if all.is_empty() {
            return NextStep::Done(Some(ErrorCode::UnknownTopicOrPartition));
        }
        let mut leaders: SortedMap<BrokerId, Vec<TopicPartition>> = SortedMap::new();
        for known in &all {
            leaders.entry(known.leader).or_default().push(known.partition);
        }
        for spec in specs(&self.order) {
            for (leader, partitions) in &leaders {
                self.look_ups.push_back(LookUp { leader: *leader, spec, partitions: partitions.clone() });
            }
        }
        self.partitions = Some(all);
        NextStep::Continue
    }

    fn list_offsets(&self, look_up: &LookUp) -> ListOffsetsRequest {
        let known = self.partitions.iter().flatten().filter(|known| look_up.partitions.contains(&known.partition));
        let partitions = known.map(|known| ListOffsetsPartition {
            partition: known.partition,
            current_leader_epoch: Some(known.epoch),
            spec: look_up.spec,
        });
        ListOffsetsRequest { partitions: partitions.collect() }
    }

    fn apply_listed(&mut self, response: &ListOffsetsResponse) -> NextStep {
        if let Some(code) = response.partitions.iter().find_map(|listed| listed.error) {
            // The leader has changed since the Metadata request, so look up the leaders again.
            return if code.is_retriable() || code == ErrorCode::FencedLeaderEpoch {
                NextStep::Retry(code)
            } else {
                NextStep::Done(Some(code))
            };
        }
        let Some(look_up) = self.look_ups.pop_front() else { return NextStep::Continue };
        for known in self.partitions.iter_mut().flatten() {
            if let Some(listed) = response.partitions.iter().find(|listed| listed.partition == known.partition) {
                known.found.push((look_up.spec, listed.offset));
            }
        }
        let is_complete = matches!(self.order, GroupOrder::ListOffsets(..)) && self.look_ups.is_empty();
        if is_complete { NextStep::Done(None) } else { NextStep::Continue }
    }

    /// Builds the request to send to the group coordinator.
    fn coordinator_request(&self, group: &GroupId) -> Request {
        let groups = vec![Arc::clone(group)];
        let known = self.partitions.iter().flatten();
        match &self.order {
            GroupOrder::Describe(_) if self.is_classic => DescribeGroupsRequest { groups }.into(),
            GroupOrder::Describe(_) | GroupOrder::List | GroupOrder::ListOffsets(..) => {
                ConsumerGroupDescribeRequest { groups }.into()
            }
            GroupOrder::FetchOffsets(_) => {
                let group = Arc::clone(group);
                // An operator wants the currently committed offsets, even while a transaction is open
                // (`ListConsumerGroupOffsetsOptions`).
                OffsetFetchRequest { group, member: None, partitions: None, require_stable: false }.into()
            }
            GroupOrder::Delete(_) => DeleteGroupsRequest { groups }.into(),
            GroupOrder::DeleteOffsets(..) => {
                OffsetDeleteRequest { group: Arc::clone(group), partitions: known.map(|known| known.named.clone()).collect() }
                    .into()
            }
            GroupOrder::Reset { to, .. } => {
                let partitions = known.map(|known| OffsetToCommit {
                    partition: known.named.clone(),
                    offset: known.target(*to),
                    // The offset comes from an operator rather than from a consumed record, so it has no leader epoch for
                    // validation.
                    leader_epoch: None,
                    metadata: String::new(),
                });
                let partitions = partitions.collect();
                let (member, instance) = (Arc::default(), None);
                OffsetCommitRequest { group: Arc::clone(group), epoch: -1, member, instance, partitions }.into()
            }
        }
    }
}

impl PartitionOffsets {
    fn found(&self, partition_wanted: OffsetSpec) -> Option<Offset> {
        self.found.iter().find(|(spec, _)| *spec == partition_wanted).and_then(|(_, offset)| *offset)
    }

    /// Returns the offset to commit, clamped to the log's range. If no record is at or after the target timestamp, returns the log
    /// end offset.
    fn target(&self, to: SeekTo) -> Offset {
        let finish = self.found(OffsetSpec::Latest).unwrap_or(Offset::ZERO);
        match to {
            SeekTo::Beginning => self.found(OffsetSpec::Earliest).unwrap_or(Offset::ZERO),
            SeekTo::End => finish,
            SeekTo::Timestamp(timestamp) => self.found(OffsetSpec::Timestamp(timestamp)).unwrap_or(finish),
            SeekTo::Offset(offset) => offset.min(finish).max(self.found(OffsetSpec::Earliest).unwrap_or(Offset::ZERO)),
        }
    }
}

/// Returns the ListOffsets queries that the operation needs.
fn specs(order: &GroupOrder) -> Vec<OffsetSpec> {
    match order {
        GroupOrder::Reset { to: SeekTo::Beginning, .. } => vec![OffsetSpec::Earliest],
        GroupOrder::Reset { to: SeekTo::End, .. } => vec![OffsetSpec::Latest],
        GroupOrder::ListOffsets(_, None) | GroupOrder::Reset { to: SeekTo::Offset(_), .. } => {
            vec![OffsetSpec::Earliest, OffsetSpec::Latest]
        }
        GroupOrder::ListOffsets(_, Some(timestamp)) => {
            vec![OffsetSpec::Earliest, OffsetSpec::Latest, OffsetSpec::Timestamp(*timestamp)]
        }
        GroupOrder::Reset { to: SeekTo::Timestamp(timestamp), .. } => vec![OffsetSpec::Timestamp(*timestamp), OffsetSpec::Latest],
        GroupOrder::List
        | GroupOrder::FetchOffsets(_)
        | GroupOrder::Describe(_)
        | GroupOrder::Delete(_)
        | GroupOrder::DeleteOffsets(..) => Vec::new(),
    }
}

/// Formats a response like the output of `kafka-consumer-groups.sh`. Returns no rows for an internal lookup, for a request that
/// modifies the group, or for an error.
fn rows(response: &Response) -> Vec<String> {
    match response {
        Response::ListGroups(response) if response.error.is_none() => groups(response),
        Response::DescribeGroups(response) => {
            response.groups.iter().flat_map(|(name, group)| members(name, group.as_ref().ok())).collect()
        }
        Response::ConsumerGroupDescribe(response) => {
            response.groups.iter().flat_map(|(name, group)| members(name, group.as_ref().ok())).collect()
        }
        Response::OffsetFetch(response) if response.error.is_none() => offsets(response),
        _ => Vec::new(),
    }
}

fn groups(response: &ListGroupsResponse) -> Vec<String> {
    if response.groups.is_empty() {
        return vec!["there are none".to_owned()];
    }
    response.groups.iter().map(|(group, kind, state)| format!("{group} Protocol: {kind:?} State: {state:?}")).collect()
}

fn members(name: &str, group: Option<&DescribedGroup>) -> Vec<String> {
    let Some(group) = group else { return Vec::new() };
    let head = format!(
        "{name} State: {:?} Epoch: {} Assignor: {} Members: {}",
        group.state,
        group.epoch,
        group.assignor,
        group.members.len()
    );
    let rows = group.members.iter().map(|member| {
        let assigned = member.assignment.iter().map(|named| format!("{}-{}", named.topic, named.partition));
        format!("{name} {} Assignment: {}", member.client, assigned.collect::<Vec<_>>().join(","))
    });
    std::iter::once(head).chain(rows).collect()
}

fn offsets(response: &OffsetFetchResponse) -> Vec<String> {
    let committed = response.partitions.iter().filter_map(|fetched| Some((&fetched.partition, fetched.offset?)));
    committed.map(|(named, offset)| format!("{}-{} CurrentOffset: {offset}", named.topic, named.partition)).collect()
}
