//! The permissions that each request requires, checked in the same order as in Kafka.
//!
//! The server first checks the permissions that apply to the whole request, such as Read on the
//! consumer group. The server then checks each topic, partition or group in the request and removes
//! the items that are denied.

use super::responses::DeniedItems;
use crate::controller::image::MetadataImage;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::is_internal;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    AddPartitionsToTxnResponse, AlterShareGroupOffsetsResponse, ConfigResource, CoordinatorType,
    CreatePartitionsResponse, DeleteShareGroupOffsetsResponse, DeleteTopicsResponse,
    DescribeShareGroupOffsetsResponse, FetchResponse, FetchedOffset, FetchedPartition,
    IncrementalAlterConfigsResponse, ItemResults, MetadataRequest, OffsetDeleteResponse,
    OffsetFetchResponse, Rejectable, Request, Response,
};
use tribunal_model::security::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs,
    IdempotentWrite, Read, Write,
};
use tribunal_model::security::ResourceKind::{self, Cluster, Group, Topic, TransactionalId};
use tribunal_model::security::{CLUSTER_NAME, Permissions};

pub(super) enum AccessDecision {
    /// The request may proceed without the denied items, if there are any.
    Allowed(Option<DeniedItems>),
    /// The whole request is denied, and the client receives this response.
    Denied(Response),
}

/// Authorizes a single request.
pub(super) struct RequestAuthorizer<'a> {
    pub(super) permissions: Permissions<'a>,
    pub(super) image: &'a MetadataImage,
    /// The value of `auto.create.topics.enable`.
    pub(super) creates_topics: bool,
    /// The required permissions that the client lacks, without duplicates.
    pub(super) missing: Vec<(Operation, ResourceKind, String)>,
}

const NO_TOPIC: ErrorCode = ErrorCode::TopicAuthorizationFailed;

/// Removes the items for which `is_authorized` returns `false`, and builds their error response
/// with `deny`.
fn split<T>(
    items: &mut Vec<T>,
    is_authorized: impl FnMut(&T) -> bool,
    deny: impl FnOnce(Vec<T>) -> Response,
) -> Option<DeniedItems> {
    let are_allowed: Vec<bool> = items.iter().map(is_authorized).collect();
    if !are_allowed.contains(&false) {
        return None;
    }
    let mut decisions = are_allowed.iter();
    let denied = items.extract_if(.., |_| decisions.next() == Some(&false)).collect();
    Some(DeniedItems { are_allowed, response: deny(denied) })
}

/// Like [`split`], but uses the request's standard error response, which already has an error code
/// for each item.
fn split_request<R: Rejectable + Clone, T>(
    request: &mut R,
    items: fn(&mut R) -> &mut Vec<T>,
    code: ErrorCode,
    is_authorized: impl FnMut(&T) -> bool,
) -> Option<DeniedItems> {
    let mut all_items = std::mem::take(items(request));
    let denied = split(&mut all_items, is_authorized, |denied| {
        let mut denied_request = request.clone();
        *items(&mut denied_request) = denied;
        denied_request.refused(code)
    });
    *items(request) = all_items;
    denied
}

fn denied_results(items: impl Iterator<Item = (String, ErrorCode)>) -> ItemResults {
    ItemResults { error: None, items: items.map(|(name, code)| (name, Some(code))).collect() }
}

fn acl_resource(resource: &ConfigResource) -> (ResourceKind, &str) {
    match resource {
        ConfigResource::Topic(name) => (Topic, name),
        ConfigResource::Group(name) => (Group, name),
        ConfigResource::Broker(_) | ConfigResource::Cluster | ConfigResource::Quota(_) => {
            (Cluster, CLUSTER_NAME)
        }
    }
}

impl RequestAuthorizer<'_> {
    /// Authorizes a request and removes its denied items.
    pub(super) fn authorize(&mut self, request: &mut Request) -> AccessDecision {
        if let Err(code) = self.authorize_request(request) {
            return AccessDecision::Denied(request.refused(code));
        }
        let denied = self
            .split_partitions(request)
            .or_else(|| self.split_names(request))
            .or_else(|| self.split_share_offsets(request));
        // For Metadata, OffsetFetch and OffsetDelete, the handler must run even if every item is
        // denied, because the response also contains other data, such as the broker list or a
        // group-level error.
        let always_runs_handler = matches!(
            request,
            Request::Metadata(_) | Request::OffsetFetch(_) | Request::OffsetDelete(_)
        );
        match denied {
            Some(denied) if !always_runs_handler && !denied.are_allowed.contains(&true) => {
                AccessDecision::Denied(denied.response)
            }
            denied => AccessDecision::Allowed(denied),
        }
    }

    fn is_permitted(&mut self, operation: Operation, kind: ResourceKind, name: &str) -> bool {
        let may = self.permissions.is_authorized(operation, kind, name);
        if !may
            && !self
                .missing
                .iter()
                .any(|entry| (entry.0, entry.1, entry.2.as_str()) == (operation, kind, name))
        {
            self.missing.push((operation, kind, name.to_owned()));
        }
        may
    }

    fn require(
        &mut self,
        operation: Operation,
        kind: ResourceKind,
        name: &str,
    ) -> Result<(), ErrorCode> {
        if self.is_permitted(operation, kind, name) {
            Ok(())
        } else {
            Err(kind.authorization_error())
        }
    }

    /// Checks a permission by topic ID. An unknown topic ID passes the check, because the response
    /// cannot reveal anything about a topic. The request handler then returns an error for the
    /// unknown topic ID.
    pub(super) fn is_permitted_by_id(
        &mut self,
        operation: Operation,
        partition: TopicPartition,
    ) -> bool {
        let image = self.image;
        image
            .topic(partition.topic)
            .is_none_or(|topic| self.is_permitted(operation, Topic, &topic.name))
    }

    fn may_create(&mut self, topic: &str) -> bool {
        self.permissions.is_authorized_on_cluster(Create) || self.is_permitted(Create, Topic, topic)
    }

    /// Checks the permissions that apply to the request as a whole. The `match` has no wildcard
    /// arm, so the compiler requires a permission check for every new API.
    fn authorize_request(&mut self, request: &Request) -> Result<(), ErrorCode> {
        match request {
            Request::Produce(produce) => produce
                .transactional_id
                .as_ref()
                .map_or(Ok(()), |id| self.require(Write, TransactionalId, id)),
            Request::Fetch(fetch) if fetch.replica.is_some() => {
                self.require(ClusterAction, Cluster, CLUSTER_NAME)
            }
            Request::DescribeConfigs(describe) => {
                let (kind, name) = acl_resource(&describe.resource);
                self.require(DescribeConfigs, kind, name)
            }
            Request::JoinGroup(_)
            | Request::SyncGroup(_)
            | Request::Heartbeat(_)
            | Request::LeaveGroup(_)
            | Request::OffsetCommit(_) => {
                self.require(Read, Group, request.group().unwrap_or_default())
            }
            Request::ConsumerGroupHeartbeat(heartbeat) => {
                self.require(Read, Group, &heartbeat.group)?;
                // The partition assignment in the response would reveal that a topic exists and how
                // many partitions it has.
                heartbeat
                    .topics
                    .iter()
                    .flatten()
                    .try_for_each(|topic| self.require(Describe, Topic, topic))
            }
            Request::ShareGroupHeartbeat(heartbeat) => {
                self.require(Read, Group, &heartbeat.group)?;
                heartbeat
                    .topics
                    .iter()
                    .flatten()
                    .try_for_each(|topic| self.require(Describe, Topic, topic))
            }
            // The handlers authorize the topics, which depend on the share session (see
            // `Authorizer::unauthorized_partitions`).
            Request::ShareFetch(_) | Request::ShareAcknowledge(_) => {
                self.require(Read, Group, request.group().unwrap_or_default())
            }
            Request::DescribeShareGroupOffsets(describe) => {
                self.require(Describe, Group, &describe.group)
            }
            Request::AlterShareGroupOffsets(alter) => self.require(Read, Group, &alter.group),
            Request::DeleteShareGroupOffsets(delete) => self.require(Delete, Group, &delete.group),
            Request::OffsetFetch(fetch) => self.require(Describe, Group, &fetch.group),
            Request::OffsetDelete(delete) => self.require(Delete, Group, &delete.group),
            Request::InitProducerId(init) => match &init.transactional_id {
                Some(id) => self.require(Write, TransactionalId, id),
                // Since KIP-679, Write permission on any topic is sufficient.
                None if self.permissions.is_authorized_on_any(Write, Topic) => Ok(()),
                None => self.require(IdempotentWrite, Cluster, CLUSTER_NAME),
            },
            Request::AddPartitionsToTxn(add) => {
                self.require(Write, TransactionalId, &add.transaction.id)
            }
            Request::EndTxn(end) => self.require(Write, TransactionalId, &end.transaction.id),
            Request::AddOffsetsToTxn(add) => {
                self.require(Write, TransactionalId, &add.transaction.id)?;
                self.require(Read, Group, &add.group)
            }
            Request::TxnOffsetCommit(commit) => {
                self.require(Write, TransactionalId, &commit.transaction.id)?;
                self.require(Read, Group, &commit.group)
            }
            // Operators use WriteTxnMarkers requests to abort hanging transactions (KIP-664).
            Request::WriteTxnMarkers(_) if self.permissions.is_authorized_on_cluster(Alter) => {
                Ok(())
            }
            Request::DescribeAcls(_) | Request::DescribeQuorum(_) => {
                self.require(Describe, Cluster, CLUSTER_NAME)
            }
            Request::CreateAcls(_)
            | Request::DeleteAcls(_)
            | Request::AlterUserScramCredentials(_)
            | Request::ElectLeaders(_)
            | Request::AlterPartitionReassignments(_)
            | Request::UpdateFeatures(_)
            | Request::AddRaftVoter(_)
            | Request::RemoveRaftVoter(_) => self.require(Alter, Cluster, CLUSTER_NAME),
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
            | Request::UpdateRaftVoter(_) => self.require(ClusterAction, Cluster, CLUSTER_NAME),
            // These requests are authorized item by item, or their responses include only the items
            // that the client may see.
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
    fn split_partitions(&mut self, request: &mut Request) -> Option<DeniedItems> {
        match request {
            Request::Produce(produce) => split_request(
                produce,
                |body| &mut body.partitions,
                NO_TOPIC,
                |item| self.is_permitted_by_id(Write, item.partition),
            ),
            Request::Fetch(fetch) if fetch.replica.is_none() => split(
                &mut fetch.partitions,
                |item| self.is_permitted_by_id(Read, item.partition),
                |denied| {
                    let partitions = denied
                        .iter()
                        .map(|item| FetchedPartition::from_error(item.partition, NO_TOPIC, None));
                    FetchResponse { error: None, partitions: partitions.collect() }.into()
                },
            ),
            Request::ListOffsets(list) => split_request(
                list,
                |body| &mut body.partitions,
                NO_TOPIC,
                |item| self.is_permitted_by_id(Describe, item.partition),
            ),
            Request::OffsetForLeaderEpoch(epoch_request)
                if !self.permissions.is_authorized_on_cluster(ClusterAction) =>
            {
                split_request(
                    epoch_request,
                    |body| &mut body.partitions,
                    NO_TOPIC,
                    |item| self.is_permitted_by_id(Describe, item.partition),
                )
            }
            Request::DescribeProducers(describe) => split_request(
                describe,
                |body| &mut body.partitions,
                NO_TOPIC,
                |partition| self.is_permitted_by_id(Read, *partition),
            ),
            Request::DeleteRecords(delete) => split_request(
                delete,
                |body| &mut body.partitions,
                NO_TOPIC,
                |(named, _)| self.is_permitted(Delete, Topic, &named.topic),
            ),
            Request::OffsetCommit(commit) => split_request(
                commit,
                |body| &mut body.partitions,
                NO_TOPIC,
                |item| self.is_permitted(Read, Topic, &item.partition.topic),
            ),
            Request::TxnOffsetCommit(commit) => split_request(
                commit,
                |body| &mut body.partitions,
                NO_TOPIC,
                |item| self.is_permitted(Read, Topic, &item.partition.topic),
            ),
            Request::AddPartitionsToTxn(add) => {
                let image = self.image;
                let is_open = |partition: TopicPartition| {
                    image.topic(partition.topic).is_none_or(|topic| !is_internal(&topic.name))
                };
                let are_allowed = add.partitions.iter().map(|partition| {
                    self.is_permitted_by_id(Write, *partition) && is_open(*partition)
                });
                let are_allowed: Vec<bool> = are_allowed.collect();
                // If the client is not authorized for one of the partitions, no partition is added
                // to the transaction.
                if !are_allowed.contains(&false) {
                    return None;
                }
                let code = |is_allowed: &bool| {
                    Some(if *is_allowed { ErrorCode::OperationNotAttempted } else { NO_TOPIC })
                };
                let partitions =
                    add.partitions.iter().copied().zip(are_allowed.iter().map(code)).collect();
                let response = AddPartitionsToTxnResponse { partitions }.into();
                Some(DeniedItems { are_allowed: vec![false; are_allowed.len()], response })
            }
            Request::OffsetFetch(fetch) => split(
                fetch.partitions.as_mut()?,
                |named| self.is_permitted(Describe, Topic, &named.topic),
                |denied| {
                    let denied_offset = |partition| FetchedOffset {
                        partition,
                        error: Some(NO_TOPIC),
                        offset: None,
                        leader_epoch: None,
                        metadata: String::new(),
                    };
                    OffsetFetchResponse {
                        error: None,
                        partitions: denied.into_iter().map(denied_offset).collect(),
                    }
                    .into()
                },
            ),
            Request::OffsetDelete(delete) => split(
                &mut delete.partitions,
                |named| self.is_permitted(Read, Topic, &named.topic),
                |denied| {
                    let partitions =
                        denied.into_iter().map(|named| (named, Some(NO_TOPIC))).collect();
                    OffsetDeleteResponse { error: None, partitions }.into()
                },
            ),
            _ => None,
        }
    }

    /// Removes the denied items from requests that list topics, groups or transactional IDs.
    fn split_names(&mut self, request: &mut Request) -> Option<DeniedItems> {
        match request {
            Request::Metadata(metadata) => self.split_metadata(metadata),
            Request::FindCoordinator(find) => {
                let kind = if find.of == CoordinatorType::Group { Group } else { TransactionalId };
                split_request(
                    find,
                    |body| &mut body.groups,
                    kind.authorization_error(),
                    |id| self.is_permitted(Describe, kind, id),
                )
            }
            Request::DescribeGroups(describe) => split_request(
                describe,
                |body| &mut body.groups,
                Group.authorization_error(),
                |group| self.is_permitted(Describe, Group, group),
            ),
            Request::ConsumerGroupDescribe(describe) => split_request(
                describe,
                |body| &mut body.groups,
                Group.authorization_error(),
                |group| self.is_permitted(Describe, Group, group),
            ),
            Request::ShareGroupDescribe(describe) => split_request(
                describe,
                |body| &mut body.groups,
                Group.authorization_error(),
                |group| self.is_permitted(Describe, Group, group),
            ),
            Request::DeleteGroups(delete) => split_request(
                delete,
                |body| &mut body.groups,
                Group.authorization_error(),
                |group| self.is_permitted(Delete, Group, group),
            ),
            Request::DescribeTransactions(describe) => split_request(
                describe,
                |body| &mut body.ids,
                TransactionalId.authorization_error(),
                |id| self.is_permitted(Describe, TransactionalId, id),
            ),
            Request::CreateTopics(create) => split_request(
                create,
                |body| &mut body.topics,
                NO_TOPIC,
                |topic| self.may_create(&topic.name),
            ),
            Request::DeleteTopics(delete) if !self.permissions.is_authorized_on_cluster(Delete) => {
                split(
                    &mut delete.topics,
                    // A client with Describe permission on a topic may learn that the topic does
                    // not exist.
                    |name| {
                        self.is_permitted(Describe, Topic, name)
                            && (self.image.topic_by_name(name).is_none()
                                || self.is_permitted(Delete, Topic, name))
                    },
                    |denied| {
                        DeleteTopicsResponse(denied_results(
                            denied.into_iter().map(|name| (name, NO_TOPIC)),
                        ))
                        .into()
                    },
                )
            }
            Request::CreatePartitions(create) => split(
                &mut create.topics,
                |increase| self.is_permitted(Alter, Topic, &increase.topic),
                |denied| {
                    CreatePartitionsResponse(denied_results(
                        denied.into_iter().map(|increase| (increase.topic, NO_TOPIC)),
                    ))
                    .into()
                },
            ),
            Request::IncrementalAlterConfigs(alter) => split(
                &mut alter.changes,
                |change| {
                    let (kind, name) = acl_resource(&change.resource);
                    self.is_permitted(AlterConfigs, kind, name)
                },
                |denied| {
                    let items = denied.iter().map(|change| {
                        (change.key.clone(), acl_resource(&change.resource).0.authorization_error())
                    });
                    IncrementalAlterConfigsResponse(denied_results(items)).into()
                },
            ),
            _ => None,
        }
    }

    /// Removes the denied items from the admin requests for the offsets of a share group.
    fn split_share_offsets(&mut self, request: &mut Request) -> Option<DeniedItems> {
        match request {
            Request::DescribeShareGroupOffsets(describe) => split(
                describe.partitions.as_mut()?,
                |named| self.is_permitted(Describe, Topic, &named.topic),
                |denied| {
                    let partitions =
                        denied.into_iter().map(|named| (named, Err(NO_TOPIC))).collect();
                    DescribeShareGroupOffsetsResponse { error: None, partitions }.into()
                },
            ),
            Request::AlterShareGroupOffsets(alter) => split(
                &mut alter.partitions,
                |(named, _)| self.is_permitted(Read, Topic, &named.topic),
                |denied| {
                    let partitions =
                        denied.into_iter().map(|(named, _)| (named, Some(NO_TOPIC))).collect();
                    AlterShareGroupOffsetsResponse { error: None, partitions }.into()
                },
            ),
            Request::DeleteShareGroupOffsets(delete) => split(
                &mut delete.topics,
                |topic| self.is_permitted(Read, Topic, topic),
                |denied| {
                    let topics = denied.into_iter().map(|topic| (topic, Some(NO_TOPIC))).collect();
                    DeleteShareGroupOffsetsResponse { error: None, topics }.into()
                },
            ),
            _ => None,
        }
    }

    fn split_metadata(&mut self, request: &mut MetadataRequest) -> Option<DeniedItems> {
        let auto_creates = request.may_create && !request.all && self.creates_topics;
        split_request(
            request,
            |body| &mut body.topics,
            NO_TOPIC,
            |name| {
                self.is_permitted(Describe, Topic, name)
                    && (!auto_creates
                        || self.image.topic_by_name(name).is_some()
                        || self.may_create(name))
            },
        )
    }
}
