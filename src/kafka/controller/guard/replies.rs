//! Applies authorization results to a response before it is sent.
//!
//! The server adds an error for each denied item, and removes any listed resources that the client is not authorized to describe.

use std::sync::Arc;

use crate::controller::image::MetadataImage;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::TopicPartition;
use tribunal_model::protocol::{ApiKey, ConsumerGroupDescribeResponse, DescribedGroup, Response, ShareGroupDescribeResponse};
use tribunal_model::security::{Access, Identity, Operation, ResourceKind, Rights};

/// The items that were removed from a request because they were denied.
#[derive(Clone, Debug)]
pub(super) struct RefusedItems {
    /// Whether each item of the original request was allowed.
    pub(super) are_allowed: Vec<bool>,
    /// A response that contains the errors for the denied items.
    pub(super) answer: Response,
}

#[derive(Clone, Debug)]
pub(super) struct Amendment {
    pub(super) refused: Option<RefusedItems>,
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

impl Amendment {
    pub(super) fn apply(&self, response: &mut Response) {
        self.hide(response);
        if let Some(refused) = &self.refused {
            refused.add_to(response);
        }
    }

    fn hide(&self, response: &mut Response) {
        let rights = Rights { client: &self.client, access: self.access, acls: self.image.acls() };
        let sees = |kind: ResourceKind, name: &str| rights.may(Operation::Describe, kind, name);
        let sees_partition = |partition: &TopicPartition| {
            self.image.topic(partition.topic).is_none_or(|topic| sees(ResourceKind::Topic, &topic.name))
        };
        match response {
            Response::Metadata(metadata) => metadata.topics.retain(|topic| sees(ResourceKind::Topic, &topic.name)),
            Response::OffsetFetch(fetched) => fetched.partitions.retain(|item| sees(ResourceKind::Topic, &item.partition.topic)),
            Response::ListGroups(list) if !rights.may_on_cluster(Operation::Describe) => {
                list.groups.retain(|(group, ..)| sees(ResourceKind::Group, group));
            }
            Response::ListTransactions(list) => list.transactions.retain(|(id, ..)| sees(ResourceKind::TransactionalId, id)),
            Response::DescribeTransactions(described) => {
                let found = described.transactions.iter_mut().filter_map(|(_, result)| result.as_mut().ok());
                found.for_each(|transaction| transaction.partitions.retain(sees_partition));
            }
            Response::DescribeShareGroupOffsets(described) => {
                described.partitions.retain(|(named, _)| sees(ResourceKind::Topic, &named.topic));
            }
            Response::ConsumerGroupDescribe(ConsumerGroupDescribeResponse { groups })
            | Response::ShareGroupDescribe(ShareGroupDescribeResponse { groups }) => {
                let has_hidden = |group: &DescribedGroup| {
                    let mut partitions = group.members.iter().flat_map(|member| member.assignment.iter().chain(&member.target));
                    partitions.any(|named| !sees(ResourceKind::Topic, &named.topic))
                };
                for (_, result) in groups.iter_mut().filter(|(_, result)| result.as_ref().is_ok_and(has_hidden)) {
                    *result = Err(ErrorCode::TopicAuthorizationFailed);
                }
            }
            // Kafka differs: Kafka's coordinator excludes unauthorized topics when it resolves a subscription pattern, using the
            // permissions of one group member.
            Response::ConsumerGroupHeartbeat(heartbeat) => {
                heartbeat.assignment.iter_mut().for_each(|all| all.retain(sees_partition));
            }
            _ => {}
        }
    }
}

impl RefusedItems {
    fn add_to(&self, response: &mut Response) {
        macro_rules! merge {
            ($($api:ident.$($field:tt).+),* $(,)?) => {
                match (response, &self.answer) {
                    $((Response::$api(answer), Response::$api(refused)) => self.interleave(&mut answer.$($field).+, &refused.$($field).+),)*
                    (answer, _) => unreachable!("API {} is not authorized item by item", answer.api() as u8),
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

    /// Merges the results back into request order, because clients match results to items by position.
    fn interleave<T: Clone>(&self, answered: &mut Vec<T>, refused: &[T]) {
        let (mut allowed, mut refused) = (std::mem::take(answered).into_iter(), refused.iter().cloned());
        answered.extend(self.are_allowed.iter().filter_map(|is_allowed| if *is_allowed { allowed.next() } else { refused.next() }));
        answered.extend(allowed);
    }
}
