//! CreateTopics (API 19). A client sends the request to any broker, which forwards it to the
//! controller (KIP-590).

use super::describe::describes;
use super::rejection::error_responses;
use crate::error::ErrorCode;
use crate::event::canonical::record_fields;
use crate::ids::{BrokerId, TopicId};
use crate::time::Duration;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopicsRequest {
    pub topics: Vec<NewTopic>,
    /// The maximum time to wait for the controller to complete the request.
    pub timeout: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    pub name: String,
    /// The number of partitions, which is ignored if an explicit assignment is given.
    pub partitions: u32,
    /// The replication factor, which is ignored if an explicit assignment is given.
    pub replication_factor: u16,
    /// The replicas of each partition, starting with the preferred leader. If the list is empty,
    /// the controller places the replicas.
    pub assignment: Vec<Vec<BrokerId>>,
    /// The topic's configuration overrides, as Kafka keys and values.
    pub config: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopicsResponse {
    /// The result for each topic, in request order.
    pub topics: Vec<CreatedTopic>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    pub name: String,
    /// The id of the new topic.
    pub result: Result<TopicId, ErrorCode>,
}

describes! {
    CreateTopicsRequest: |_| {},
    CreateTopicsResponse: |response| {
        error: response.topics.iter().find_map(|topic| topic.result.as_ref().err().copied())
    },
}

error_responses! {
    CreateTopicsRequest(timeout): |request, code| {
        let refused = request.topics.iter()
            .map(|topic| CreatedTopic { name: topic.name.clone(), result: Err(code) });
        CreateTopicsResponse { topics: refused.collect() }
    },
}

record_fields!(CreateTopicsRequest { topics, timeout });
record_fields!(NewTopic { name, partitions, replication_factor, assignment, config });
