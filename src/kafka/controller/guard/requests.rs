//! The permissions that each request requires, checked in the same order as in Kafka.
//!
//! The server first checks the permissions that apply to the whole request, such as Read on the consumer group. The server then
//! checks each topic, partition or group in the request and removes the items that are denied.

use super::replies::RefusedItems;
use crate::controller::image::MetadataImage;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::is_internal;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    AddPartitionsToTxnResponse, AlterShareGroupOffsetsResponse, ConfigResource, CoordinatorType, CreatePartitionsResponse,
    DeleteShareGroupOffsetsResponse, DeleteTopicsResponse, DescribeShareGroupOffsetsResponse, FetchResponse, FetchedOffset,
    FetchedPartition, IncrementalAlterConfigsResponse, ItemsDone, MetadataRequest, OffsetDeleteResponse, OffsetFetchResponse,
    Refusable, Request, Response,
};
use tribunal_model::security::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs, IdempotentWrite, Read, Write,
};
use tribunal_model::security::ResourceKind::{self, Cluster, Group, Topic, TransactionalId};
use tribunal_model::security::{CLUSTER_NAME, Rights};

pub(super) enum AccessDecision {
    /// The request may proceed without the denied items, if there are any.
    Allowed(Option<RefusedItems>),
    /// The whole request is denied, and the client receives this response.
    Refused(Response),
}

/// Authorizes a single request.
pub(super) struct RequestAuthorizer<'a> {
    pub(super) rights: Rights<'a>,
    pub(super) image: &'a MetadataImage,
    /// The value of `auto.create.topics.enable`.
    pub(super) creates_topics: bool,
    /// The required permissions that the client lacks, without duplicates.
    pub(super) missing: Vec<(Operation, ResourceKind, String)>,
}

const NO_TOPIC: ErrorCode = ErrorCode::TopicAuthorizationFailed;

/// Removes the items for which `allows` returns `false`, and builds their error response with `refuse`.
fn split<T>(items: &mut Vec<T>, allows: impl FnMut(&T) -> bool, refuse: impl FnOnce(Vec<T>) -> Response) -> Option<RefusedItems> {
    let are_allowed: Vec<bool> = items.iter().map(allows).collect();
    if !are_allowed.contains(&false) {
        return None;
    }
    let mut verdicts = are_allowed.iter();
    let refused = items.extract_if(.., |_| verdicts.next() == Some(&false)).collect();
    Some(RefusedItems { are_allowed, answer: refuse(refused) })
}

/// Like [`split`], but uses the request's standard error response, which already has an error code for each item.
fn split_request<R: Refusable + Clone, T>(
    request: &mut R,
    items: fn(&mut R) -> &mut Vec<T>,
    code: ErrorCode,
    allows: impl FnMut(&T) -> bool,
) -> Option<RefusedItems> {
    let mut all = std::mem::take(items(request));
    let refused = split(&mut all, allows, |refused| {
        let mut part = request.clone();
        *items(&mut part) = refused;
        part.refused(code)
    });
    *items(request) = all;
    refused
}

fn items_refused(items: impl Iterator<Item = (String, ErrorCode)>) -> ItemsDone {
    ItemsDone { error: None, items: items.map(|(name, code)| (name, Some(code))).collect() }
}

fn owner_of(resource: &ConfigResource) -> (ResourceKind, &str) {
    match resource {
        ConfigResource::Topic(name) => (Topic, name),
        ConfigResource::Group(name) => (Group, name),
        ConfigResource::Broker(_) | ConfigResource::Cluster | ConfigResource::Quota(_) => (Cluster, CLUSTER_NAME),
    }
}

impl RequestAuthorizer<'_> {
    /// Authorizes a request and removes its denied items.
    pub(super) fn judge(&mut self, request: &mut Request) -> AccessDecision {
        if let Err(code) = self.judge_whole(request) {
            return AccessDecision::Refused(request.refused(code));
        }
        let refused =
            self.split_partitions(request).or_else(|| self.split_names(request)).or_else(|| self.split_share_offsets(request));
        // For Metadata, OffsetFetch and OffsetDelete, the handler must run even if every item is denied, because the response also
        // contains other data, such as the broker list or a group-level error.
        let is_asked_anyway = matches!(request, Request::Metadata(_) | Request::OffsetFetch(_) | Request::OffsetDelete(_));
        match refused {
            Some(refused) if !is_asked_anyway && !refused.are_allowed.contains(&true) => AccessDecision::Refused(refused.answer),
            refused => AccessDecision::Allowed(refused),
        }
    }

    fn may(&mut self, operation: Operation, kind: ResourceKind, name: &str) -> bool {
        let may = self.rights.may(operation, kind, name);
        if !may && !self.missing.iter().any(|known| (known.0, known.1, known.2.as_str()) == (operation, kind, name)) {
            self.missing.push((operation, kind, name.to_owned()));
        }
        may
    }

    fn need(&mut self, operation: Operation, kind: ResourceKind, name: &str) -> Result<(), ErrorCode> {
        if self.may(operation, kind, name) { Ok(()) } else { Err(kind.refusal()) }
    }

    /// Checks a permission by topic ID. An unknown topic ID passes the check, because the response cannot reveal anything about a
    /// topic. The request handler then returns an error for the unknown topic ID.
    pub(super) fn may_by_id(&mut self, operation: Operation, partition: TopicPartition) -> bool {
        let image = self.image;
        image.topic(partition.topic).is_none_or(|topic| self.may(operation, Topic, &topic.name))
    }

    fn may_create(&mut self, topic: &str) -> bool {
        self.rights.may_on_cluster(Create) || self.may(Create, Topic, topic)
    }

    /// Checks the permissions that apply to the request as a whole. The `match` has no wildcard arm, so the compiler requires a
    /// permission check for every new API.
    fn judge_whole(&mut self, request: &Request) -> Result<(), ErrorCode> {
        match request {
            Request::Produce(produce) => {
                produce.transactional_id.as_ref().map_or(Ok(()), |id| self.need(Write, TransactionalId, id))
            }
            Request::Fetch(fetch) if fetch.replica.is_some() => self.need(ClusterAction, Cluster, CLUSTER_NAME),
            Request::DescribeConfigs(describe) => {
                let (kind, name) = owner_of(&describe.resource);
                self.need(DescribeConfigs, kind, name)
            }
            Request::JoinGroup(_)
            | Request::SyncGroup(_)
            | Request::Heartbeat(_)
            | Request::LeaveGroup(_)
            | Request::OffsetCommit(_) => self.need(Read, Group, request.group().unwrap_or_default()),
            Request::ConsumerGroupHeartbeat(heartbeat) => {
                self.need(Read, Group, &heartbeat.group)?;
                // The partition assignment in the response would reveal that a topic exists and how many partitions it has.
                heartbeat.topics.iter().flatten().try_for_each(|topic| self.need(Describe, Topic, topic))
            }
            Request::ShareGroupHeartbeat(heartbeat) => {
                self.need(Read, Group, &heartbeat.group)?;
                heartbeat.topics.iter().flatten().try_for_each(|topic| self.need(Describe, Topic, topic))
            }
            // The handlers authorize the topics, which depend on the share session (see `Guard::unreadable`).
            Request::ShareFetch(_) | Request::ShareAcknowledge(_) => self.need(Read, Group, request.group().unwrap_or_default()),
            Request::DescribeShareGroupOffsets(describe) => self.need(Describe, Group, &describe.group),
            Request::AlterShareGroupOffsets(alter) => self.need(Read, Group, &alter.group),
            Request::DeleteShareGroupOffsets(delete) => self.need(Delete, Group, &delete.group),
            Request::OffsetFetch(fetch) => self.need(Describe, Group, &fetch.group),
            Request::OffsetDelete(delete) => self.need(Delete, Group, &delete.group),
            Request::InitProducerId(init) => match &init.transactional_id {
                Some(id) => self.need(Write, TransactionalId, id),
                // Since KIP-679, Write permission on any topic is sufficient.
                None if self.rights.may_on_some(Write, Topic) => Ok(()),
                None => self.need(IdempotentWrite, Cluster, CLUSTER_NAME),
            },
            Request::AddPartitionsToTxn(add) => self.need(Write, TransactionalId, &add.transaction.id),
            Request::EndTxn(end) => self.need(Write, TransactionalId, &end.transaction.id),
            Request::AddOffsetsToTxn(add) => {
                self.need(Write, TransactionalId, &add.transaction.id)?;
                self.need(Read, Group, &add.group)
            }
            Request::TxnOffsetCommit(commit) => {
                self.need(Write, TransactionalId, &commit.transaction.id)?;
                self.need(Read, Group, &commit.group)
            }
            // Operators use WriteTxnMarkers requests to abort hanging transactions (KIP-664).
            Request::WriteTxnMarkers(_) if self.rights.may_on_cluster(Alter) => Ok(()),
            Request::DescribeAcls(_) | Request::DescribeQuorum(_) => self.need(Describe, Cluster, CLUSTER_NAME),
            Request::CreateAcls(_)
            | Request::DeleteAcls(_)
            | Request::AlterUserScramCredentials(_)
            | Request::ElectLeaders(_)
            | Request::AlterPartitionReassignments(_)
            | Request::UpdateFeatures(_)
            | Request::AddRaftVoter(_)
            | Request::RemoveRaftVoter(_) => self.need(Alter, Cluster, CLUSTER_NAME),
            Request::WriteTxnMarkers(_)
            | Request::AlterPartition(_)
            | Request::BrokerRegistration(_)
            | Request::BrokerHeartbeat(_)
            | Request::AllocateProducerIds(_)
            | Request::Envelope(_)
            | Request::InitializeShareGroupState(_)
            | Request::ReadShareGroupState(_)
            | Request::WriteShareGroupState(_)
            | Request::DeleteShareGroupState(_)
            | Request::ReadShareGroupStateSummary(_)
            | Request::Vote(_)
            | Request::BeginQuorumEpoch(_)
            | Request::EndQuorumEpoch(_)
            | Request::FetchSnapshot(_)
            | Request::UpdateRaftVoter(_) => self.need(ClusterAction, Cluster, CLUSTER_NAME),
            // These requests are authorized item by item, or their responses include only the items that the client may see.
            Request::Fetch(_)
            | Request::ListOffsets(_)
            | Request::Metadata(_)
            | Request::DeleteRecords(_)
            | Request::OffsetForLeaderEpoch(_)
            | Request::FindCoordinator(_)
            | Request::DescribeProducers(_)
            | Request::CreateTopics(_)
            | Request::DeleteTopics(_)
            | Request::CreatePartitions(_)
            | Request::IncrementalAlterConfigs(_)
            | Request::DescribeGroups(_)
            | Request::ConsumerGroupDescribe(_)
            | Request::ShareGroupDescribe(_)
            | Request::ListGroups(_)
            | Request::DeleteGroups(_)
            | Request::DescribeTransactions(_)
            | Request::ListTransactions(_) => Ok(()),
        }
    }

    /// Removes the denied items from requests that list partitions.
    fn split_partitions(&mut self, request: &mut Request) -> Option<RefusedItems> {
        match request {
            Request::Produce(produce) => {
                split_request(produce, |all| &mut all.partitions, NO_TOPIC, |item| self.may_by_id(Write, item.partition))
            }
            Request::Fetch(fetch) if fetch.replica.is_none() => split(
                &mut fetch.partitions,
                |item| self.may_by_id(Read, item.partition),
                |refused| {
                    let partitions = refused.iter().map(|item| FetchedPartition::refused(item.partition, NO_TOPIC, None));
                    FetchResponse { error: None, partitions: partitions.collect() }.into()
                },
            ),
            Request::ListOffsets(list) => {
                split_request(list, |all| &mut all.partitions, NO_TOPIC, |item| self.may_by_id(Describe, item.partition))
            }
            Request::OffsetForLeaderEpoch(ends) if !self.rights.may_on_cluster(ClusterAction) => {
                split_request(ends, |all| &mut all.partitions, NO_TOPIC, |item| self.may_by_id(Describe, item.partition))
            }
            Request::DescribeProducers(describe) => {
                split_request(describe, |all| &mut all.partitions, NO_TOPIC, |partition| self.may_by_id(Read, *partition))
            }
            Request::DeleteRecords(delete) => {
                split_request(delete, |all| &mut all.partitions, NO_TOPIC, |(named, _)| self.may(Delete, Topic, &named.topic))
            }
            Request::OffsetCommit(commit) => {
                split_request(commit, |all| &mut all.partitions, NO_TOPIC, |item| self.may(Read, Topic, &item.partition.topic))
            }
            Request::TxnOffsetCommit(commit) => {
                split_request(commit, |all| &mut all.partitions, NO_TOPIC, |item| self.may(Read, Topic, &item.partition.topic))
            }
            Request::AddPartitionsToTxn(add) => {
                let image = self.image;
                let is_open =
                    |partition: TopicPartition| image.topic(partition.topic).is_none_or(|topic| !is_internal(&topic.name));
                let are_allowed = add.partitions.iter().map(|partition| self.may_by_id(Write, *partition) && is_open(*partition));
                let are_allowed: Vec<bool> = are_allowed.collect();
                // If the client is not authorized for one of the partitions, no partition is added to the transaction.
                if !are_allowed.contains(&false) {
                    return None;
                }
                let code = |is_allowed: &bool| Some(if *is_allowed { ErrorCode::OperationNotAttempted } else { NO_TOPIC });
                let partitions = add.partitions.iter().copied().zip(are_allowed.iter().map(code)).collect();
                let answer = AddPartitionsToTxnResponse { partitions }.into();
                Some(RefusedItems { are_allowed: vec![false; are_allowed.len()], answer })
            }
            Request::OffsetFetch(fetch) => split(
                fetch.partitions.as_mut()?,
                |named| self.may(Describe, Topic, &named.topic),
                |refused| {
                    let none = |partition| FetchedOffset {
                        partition,
                        error: Some(NO_TOPIC),
                        offset: None,
                        leader_epoch: None,
                        metadata: String::new(),
                    };
                    OffsetFetchResponse { error: None, partitions: refused.into_iter().map(none).collect() }.into()
                },
            ),
            Request::OffsetDelete(delete) => split(
                &mut delete.partitions,
                |named| self.may(Read, Topic, &named.topic),
                |refused| {
                    let partitions = refused.into_iter().map(|named| (named, Some(NO_TOPIC))).collect();
                    OffsetDeleteResponse { error: None, partitions }.into()
                },
            ),
            _ => None,
        }
    }

    /// Removes the denied items from requests that list topics, groups or transactional IDs.
    fn split_names(&mut self, request: &mut Request) -> Option<RefusedItems> {
        match request {
            Request::Metadata(metadata) => self.split_metadata(metadata),
            Request::FindCoordinator(find) => {
                let kind = if find.of == CoordinatorType::Group { Group } else { TransactionalId };
                split_request(find, |all| &mut all.groups, kind.refusal(), |id| self.may(Describe, kind, id))
            }
            Request::DescribeGroups(describe) => {
                split_request(describe, |all| &mut all.groups, Group.refusal(), |group| self.may(Describe, Group, group))
            }
            Request::ConsumerGroupDescribe(describe) => {
                split_request(describe, |all| &mut all.groups, Group.refusal(), |group| self.may(Describe, Group, group))
            }
            Request::ShareGroupDescribe(describe) => {
                split_request(describe, |all| &mut all.groups, Group.refusal(), |group| self.may(Describe, Group, group))
            }
            Request::DeleteGroups(delete) => {
                split_request(delete, |all| &mut all.groups, Group.refusal(), |group| self.may(Delete, Group, group))
            }
            Request::DescribeTransactions(describe) => {
                split_request(describe, |all| &mut all.ids, TransactionalId.refusal(), |id| self.may(Describe, TransactionalId, id))
            }
            Request::CreateTopics(create) => {
                split_request(create, |all| &mut all.topics, NO_TOPIC, |topic| self.may_create(&topic.name))
            }
            Request::DeleteTopics(delete) if !self.rights.may_on_cluster(Delete) => split(
                &mut delete.topics,
                // A client with Describe permission on a topic may learn that the topic does not exist.
                |name| {
                    self.may(Describe, Topic, name) && (self.image.topic_by_name(name).is_none() || self.may(Delete, Topic, name))
                },
                |refused| DeleteTopicsResponse(items_refused(refused.into_iter().map(|name| (name, NO_TOPIC)))).into(),
            ),
            Request::CreatePartitions(create) => split(
                &mut create.topics,
                |more| self.may(Alter, Topic, &more.topic),
                |refused| CreatePartitionsResponse(items_refused(refused.into_iter().map(|more| (more.topic, NO_TOPIC)))).into(),
            ),
            Request::IncrementalAlterConfigs(alter) => split(
                &mut alter.changes,
                |change| {
                    let (kind, name) = owner_of(&change.resource);
                    self.may(AlterConfigs, kind, name)
                },
                |refused| {
                    let items = refused.iter().map(|change| (change.key.clone(), owner_of(&change.resource).0.refusal()));
                    IncrementalAlterConfigsResponse(items_refused(items)).into()
                },
            ),
            _ => None,
        }
    }

    /// Removes the denied items from the admin requests for the offsets of a share group.
    fn split_share_offsets(&mut self, request: &mut Request) -> Option<RefusedItems> {
        match request {
            Request::DescribeShareGroupOffsets(describe) => split(
                describe.partitions.as_mut()?,
                |named| self.may(Describe, Topic, &named.topic),
                |refused| {
                    let partitions = refused.into_iter().map(|named| (named, Err(NO_TOPIC))).collect();
                    DescribeShareGroupOffsetsResponse { error: None, partitions }.into()
                },
            ),
            Request::AlterShareGroupOffsets(alter) => split(
                &mut alter.partitions,
                |(named, _)| self.may(Read, Topic, &named.topic),
                |refused| {
                    let partitions = refused.into_iter().map(|(named, _)| (named, Some(NO_TOPIC))).collect();
                    AlterShareGroupOffsetsResponse { error: None, partitions }.into()
                },
            ),
            Request::DeleteShareGroupOffsets(delete) => split(
                &mut delete.topics,
                |topic| self.may(Read, Topic, topic),
                |refused| {
                    let topics = refused.into_iter().map(|topic| (topic, Some(NO_TOPIC))).collect();
                    DeleteShareGroupOffsetsResponse { error: None, topics }.into()
                },
            ),
            _ => None,
        }
    }

    fn split_metadata(&mut self, request: &mut MetadataRequest) -> Option<RefusedItems> {
        let creates = request.may_create && !request.all && self.creates_topics;
        split_request(
            request,
            |all| &mut all.topics,
            NO_TOPIC,
            |name| {
                self.may(Describe, Topic, name) && (!creates || self.image.topic_by_name(name).is_some() || self.may_create(name))
            },
        )
    }
}
