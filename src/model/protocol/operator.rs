//! Admin APIs: DeleteTopics (API 20), DeleteRecords (21), DescribeConfigs (32), CreatePartitions
//! (37), ElectLeaders (43), IncrementalAlterConfigs (44), AlterPartitionReassignments (45) and
//! UpdateFeatures (57). This module also defines AllocateProducerIds (67), which brokers send.
//! Brokers forward all admin requests except DeleteRecords and DescribeConfigs to the controller
//! (KIP-590).

use super::describe::describes;
use super::quota::QuotaEntity;
use super::rejection::error_responses;
use crate::event::canonical::{record_fields, tagged_enum};
use std::fmt;

use crate::error::ErrorCode;
use crate::event::{GroupId, MessageFacts};
use crate::ids::{BrokerEpoch, BrokerId, Offset, PartitionIndex, ProducerId};
use crate::time::Duration;

/// A partition identified by topic name rather than topic id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NamedPartition {
    pub topic: String,
    pub partition: PartitionIndex,
}

impl fmt::Display for NamedPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// The resource that a configuration belongs to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigResource {
    /// A topic, identified by name.
    Topic(String),
    Broker(BrokerId),
    /// All brokers, which Kafka represents as a broker resource with an empty name.
    Cluster,
    /// A consumer group, which does not have to exist yet (KIP-848).
    Group(GroupId),
    /// The clients that a quota applies to. Kafka changes quotas with a separate API,
    /// AlterClientQuotas (KIP-546).
    Quota(Box<QuotaEntity>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionType {
    /// Elects the first replica in the assignment.
    Preferred,
    /// Elects any active replica if no in-sync replica is available.
    Unclean,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTopicsRequest {
    /// The names of the topics to delete.
    pub topics: Vec<String>,
    /// The maximum time to wait for the controller to complete the request.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatePartitionsRequest {
    pub topics: Vec<MorePartitions>,
    /// The maximum time to wait for the controller to complete the request.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MorePartitions {
    pub topic: String,
    /// The new partition count, which must be greater than the current count.
    pub count: u32,
    /// The replicas of each new partition, starting with the preferred leader. If the list is
    /// empty, the controller places the replicas.
    pub assignment: Vec<Vec<BrokerId>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IncrementalAlterConfigsRequest {
    pub changes: Vec<ConfigChange>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigChange {
    pub resource: ConfigResource,
    /// The name of the configuration key.
    pub key: String,
    /// The new value, or `None` to remove the override and fall back to the next configuration
    /// source.
    pub value: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeConfigsRequest {
    pub resource: ConfigResource,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribeConfigsResponse {
    /// The effective value of each key.
    pub result: Result<Vec<DescribedConfig>, ErrorCode>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConfig {
    /// The name of the configuration key.
    pub key: String,
    /// The effective value.
    pub value: String,
    /// The source of the effective value.
    pub source: ConfigSource,
}

/// The sources of configuration values, in order of precedence (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigSource {
    /// A topic-level override.
    Topic,
    /// A group-level override.
    Group,
    /// A dynamic setting for one broker.
    DynamicBroker,
    /// A dynamic default for all brokers.
    DynamicDefault,
    /// A static setting from the server's configuration file.
    Static,
    /// Kafka's default.
    Default,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionReassignmentsRequest {
    pub partitions: Vec<Reassignment>,
    /// The maximum time to wait for the controller to complete the request.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    pub partition: NamedPartition,
    /// The new replicas, starting with the preferred leader. `None` cancels the reassignment in
    /// progress.
    pub replicas: Option<Vec<BrokerId>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectLeadersRequest {
    pub kind: ElectionType,
    /// The partitions that need an election, or `None` for all partitions.
    pub partitions: Option<Vec<NamedPartition>>,
    /// The maximum time to wait for the controller to complete the request.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateFeaturesRequest {
    /// The features to update, each with its new level.
    pub updates: Vec<(String, u16)>,
}

/// A request to advance the log start offsets of partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteRecordsRequest {
    /// The partitions, each with the first offset to keep. `None` deletes all records below the
    /// high watermark.
    pub partitions: Vec<(NamedPartition, Option<Offset>)>,
    /// The maximum time that each leader waits for its followers.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteRecordsResponse {
    /// The low watermark of each partition, in request order.
    pub partitions: Vec<(NamedPartition, Result<Offset, ErrorCode>)>,
}

/// A broker's request for a block of producer ids (KIP-730).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AllocateProducerIdsRequest {
    pub broker: BrokerId,
    /// The broker epoch of the sender's registration.
    pub broker_epoch: BrokerEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AllocateProducerIdsResponse {
    /// The first producer id in the block and the size of the block.
    pub result: Result<(ProducerId, u32), ErrorCode>,
}

/// The result for each item in a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemResults {
    /// The top-level error, if any.
    pub error: Option<ErrorCode>,
    /// The name and error of each item, in request order. Example names are `orders`, `orders-0`
    /// and `min.insync.replicas`.
    pub items: Vec<(String, Option<ErrorCode>)>,
}

impl ItemResults {
    /// Creates a result with a top-level error and no items.
    #[must_use]
    pub fn from_error(code: ErrorCode) -> Self {
        Self { error: Some(code), items: Vec::new() }
    }

    #[must_use]
    pub fn first_error(&self) -> Option<ErrorCode> {
        self.error.or_else(|| self.items.iter().find_map(|(_, error)| *error))
    }
}

macro_rules! per_item_responses {
    ($($(#[doc = $doc:literal])+ $response:ident),* $(,)?) => {
        $($(#[doc = $doc])+
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $response(pub ItemResults);

        impl $response {
            pub(super) fn describe(&self, facts: &mut MessageFacts) {
                facts.error = self.0.first_error();
            }
        })*
    };
}

per_item_responses! {
    /// The response to a DeleteTopics request.
    DeleteTopicsResponse,
    /// The response to a CreatePartitions request.
    CreatePartitionsResponse,
    /// The response to an IncrementalAlterConfigs request.
    IncrementalAlterConfigsResponse,
    /// The response to an AlterPartitionReassignments request.
    AlterPartitionReassignmentsResponse,
    /// The response to an ElectLeaders request.
    ElectLeadersResponse,
    /// The response to an UpdateFeatures request.
    UpdateFeaturesResponse,
}

describes! {
    DescribeConfigsResponse: |response| { error: response.result.as_ref().err().copied() },
    DeleteRecordsResponse: |response| {
        error: response.partitions.iter().find_map(|(_, result)| result.err())
    },
    AllocateProducerIdsResponse: |response| { error: response.result.err() },
    DeleteTopicsRequest: |_| {},
    CreatePartitionsRequest: |_| {},
    IncrementalAlterConfigsRequest: |_| {},
    DescribeConfigsRequest: |_| {},
    AlterPartitionReassignmentsRequest: |_| {},
    ElectLeadersRequest: |_| {},
    UpdateFeaturesRequest: |_| {},
    DeleteRecordsRequest: |_| {},
    AllocateProducerIdsRequest: |_| {},
}

error_responses! {
    DeleteTopicsRequest(timeout): |_, code| DeleteTopicsResponse(ItemResults::from_error(code)),
    DeleteRecordsRequest(timeout): |request, code| {
        let from_error = request.partitions.iter().map(|(named, _)| (named.clone(), Err(code)));
        DeleteRecordsResponse { partitions: from_error.collect() }
    },
    DescribeConfigsRequest: |_, code| DescribeConfigsResponse { result: Err(code) },
    CreatePartitionsRequest(timeout): |_, code| CreatePartitionsResponse(
        ItemResults::from_error(code)
    ),
    ElectLeadersRequest(timeout): |_, code| ElectLeadersResponse(ItemResults::from_error(code)),
    IncrementalAlterConfigsRequest: |_, code| IncrementalAlterConfigsResponse(
        ItemResults::from_error(code)
    ),
    AlterPartitionReassignmentsRequest(timeout): |_, code| AlterPartitionReassignmentsResponse(
        ItemResults::from_error(code)
    ),
    UpdateFeaturesRequest: |_, code| UpdateFeaturesResponse(ItemResults::from_error(code)),
    AllocateProducerIdsRequest: |_, code| AllocateProducerIdsResponse { result: Err(code) },
}

record_fields!(DeleteTopicsRequest { topics, timeout });
record_fields!(DeleteRecordsRequest { partitions, timeout });
record_fields!(DescribeConfigsRequest { resource });
record_fields!(CreatePartitionsRequest { topics, timeout });
record_fields!(MorePartitions { topic, count, assignment });
record_fields!(ElectLeadersRequest { kind, partitions, timeout });
tagged_enum!(ElectionType { 0 Preferred, 1 Unclean });
record_fields!(IncrementalAlterConfigsRequest { changes });
record_fields!(ConfigChange { resource, key, value });
record_fields!(AlterPartitionReassignmentsRequest { partitions, timeout });
record_fields!(Reassignment { partition, replicas });
record_fields!(UpdateFeaturesRequest { updates });
record_fields!(AllocateProducerIdsRequest { broker, broker_epoch });
