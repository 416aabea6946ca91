//! Applies authorization results to a response before it is sent.
//!
//! The server adds an error for each denied item, and removes any listed resources that the client
//! is not authorized to describe.

use std::sync::Arc;

use crate::controller::image::MetadataImage;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{
    ApiKey, ConsumerGroupDescribeResponse, DescribedGroup, Response, ShareGroupDescribeResponse,
};
use tribunal_model::security::{Access, Identity, Operation, Permissions, ResourceKind};

/// The items that were removed from a request because they were denied.
#[derive(Clone, Debug)]
pub(super) struct DeniedItems {
    /// Whether each item of the original request was allowed.
    pub(super) are_allowed: Vec<bool>,
    /// A response that contains the errors for the denied items.
    pub(super) response: Response,
}

#[derive(Clone, Debug)]
pub(super) struct ResponseFilter {
    pub(super) denied: Option<DeniedItems>,
    pub(super) client: Arc<Identity>,
    pub(super) access: Access,
    /// The metadata image at the time the request arrived.
    pub(super) image: Arc<MetadataImage>,
}

/// Returns whether an API's response can mention resources that the request did not name.
pub(super) fn may_disclose(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Metadata
            | ApiKey::OffsetFetch
            | ApiKey::ListGroups
            | ApiKey::ListTransactions
            | ApiKey::DescribeTransactions
            | ApiKey::ConsumerGroupDescribe
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::ShareGroupDescribe
            | ApiKey::DescribeShareGroupOffsets
    )
}

impl ResponseFilter {
    pub(super) fn apply(&self, response: &mut Response) {
        self.hide_unauthorized(response);
        if let Some(denied) = &self.denied {
            denied.add_to(response);
        }
    }

    fn hide_unauthorized(&self, response: &mut Response) {
        let permissions =
            Permissions { client: &self.client, access: self.access, acls: self.image.acls() };
        let can_describe = |kind: ResourceKind, name: &str| {
            permissions.is_authorized(Operation::Describe, kind, name)
        };
        let can_describe_partition = |partition: &TopicPartition| {
            self.image
                .topic(partition.topic)
                .is_none_or(|topic| can_describe(ResourceKind::Topic, &topic.name))
        };
        match response {
            Response::Metadata(metadata) => {
                metadata.topics.retain(|topic| can_describe(ResourceKind::Topic, &topic.name));
            }
            Response::OffsetFetch(fetched) => {
                fetched
                    .partitions
                    .retain(|item| can_describe(ResourceKind::Topic, &item.partition.topic));
            }
            Response::ListGroups(list)
                if !permissions.is_authorized_on_cluster(Operation::Describe) =>
            {
                list.groups.retain(|(group, ..)| can_describe(ResourceKind::Group, group));
            }
            Response::ListTransactions(list) => {
                list.transactions
                    .retain(|(id, ..)| can_describe(ResourceKind::TransactionalId, id));
            }
            Response::DescribeTransactions(described) => {
                let found = described
                    .transactions
                    .iter_mut()
                    .filter_map(|(_, result)| result.as_mut().ok());
                found.for_each(|transaction| transaction.partitions.retain(can_describe_partition));
            }
            Response::DescribeShareGroupOffsets(described) => {
                described
                    .partitions
                    .retain(|(named, _)| can_describe(ResourceKind::Topic, &named.topic));
            }
            Response::ConsumerGroupDescribe(ConsumerGroupDescribeResponse { groups })
            | Response::ShareGroupDescribe(ShareGroupDescribeResponse { groups }) => {
                let has_hidden = |group: &DescribedGroup| {
                    let mut partitions = group
                        .members
                        .iter()
                        .flat_map(|member| member.assignment.iter().chain(&member.target));
                    partitions.any(|named| !can_describe(ResourceKind::Topic, &named.topic))
                };
                for (_, result) in
                    groups.iter_mut().filter(|(_, result)| result.as_ref().is_ok_and(has_hidden))
                {
                    *result = Err(ErrorCode::TopicAuthorizationFailed);
                }
            }
            // Kafka differs: Kafka's coordinator excludes unauthorized topics when it resolves a
            // subscription pattern, using the permissions of one group member.
            Response::ConsumerGroupHeartbeat(heartbeat) => {
                heartbeat
                    .assignment
                    .iter_mut()
                    .for_each(|assigned| assigned.retain(can_describe_partition));
            }
            _ => {}
        }
    }
}

impl DeniedItems {
    fn add_to(&self, response: &mut Response) {
        macro_rules! merge {
            ($($api:ident.$($field:tt).+),* $(,)?) => {
                match (response, &self.response) {
                    $(
                        (
                            Response::$api(response), Response::$api(denied)
                        ) => self.interleave(&mut response.$($field).+, &denied.$($field).+),
                    )*
                    (response, _) => unreachable!(
                        "API {} is not authorized item by item",
                        response.api() as u8
                    ),
                }
            };
        }
        merge!(
            Produce.partitions,
            Fetch.partitions,
            ListOffsets.partitions,
            OffsetForLeaderEpoch.partitions,
            DescribeProducers.partitions,
            DeleteRecords.partitions,
            OffsetCommit.partitions,
            TxnOffsetCommit.partitions,
            OffsetFetch.partitions,
            OffsetDelete.partitions,
            Metadata.topics,
            FindCoordinator.coordinators,
            DescribeGroups.groups,
            ConsumerGroupDescribe.groups,
            ShareGroupDescribe.groups,
            DescribeShareGroupOffsets.partitions,
            AlterShareGroupOffsets.partitions,
            DeleteShareGroupOffsets.topics,
            DeleteGroups.groups,
            DescribeTransactions.transactions,
            CreateTopics.topics,
            DeleteTopics.0.items,
            CreatePartitions.0.items,
            IncrementalAlterConfigs.0.items,
        );
    }

    /// Merges the results back into request order, because clients match results to items by
    /// position.
    fn interleave<T: Clone>(&self, results: &mut Vec<T>, denied: &[T]) {
        let (mut allowed, mut denied) =
            (std::mem::take(results).into_iter(), denied.iter().cloned());
        results.extend(
            self.are_allowed
                .iter()
                .filter_map(|is_allowed| if *is_allowed { allowed.next() } else { denied.next() }),
        );
        results.extend(allowed);
    }
}
