//! The admin requests that several subjects use. Most of them concern a topic's first partition.

use tribunal_wire::Uuid;
use tribunal_wire::messages::{
    alter_partition_reassignments as reassign, create_topics as create,
    describe_topic_partitions as describe, elect_leaders as elect,
    incremental_alter_configs as configs,
};

use crate::session::{Session, only};

pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
pub const TRANSACTIONS_TOPIC: &str = "__transaction_state";
pub const TIMEOUT_MS: i32 = 9_000;
const TOPIC_RESOURCE: i8 = 2;
const TOPIC_ALREADY_EXISTS: i16 = 36;

pub fn create_topic(
    session: &mut Session<'_>,
    name: &str,
    partitions: i32,
    replicas: &[i32],
    settings: &[(&str, &str)],
) -> Uuid {
    if let Some(id) = session.preferred.topic_ids.get(session.transcript.choices.topic_ids.len()) {
        session.cluster.prefer_topic_id(name, *id);
    }
    let assignments = (0..partitions).map(|partition_index| {
        let broker_ids = replicas.to_vec();
        message!(create::CreatableReplicaAssignment { partition_index, broker_ids })
    });
    let configs = settings.iter().map(|&(key, value)| {
        message!(create::CreatableTopicConfig { name: key.into(), value: Some(value.into()) })
    });
    let topic = message!(create::CreatableTopic {
        name: name.to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: assignments.collect(),
        configs: configs.collect(),
    });
    let request = message!(create::CreateTopicsRequest { topics: vec![topic] });
    let response: create::CreateTopicsResponse =
        session.call(session.admin, "CreateTopics", 7, &request);
    let created = only(response.topics);
    assert!([0, TOPIC_ALREADY_EXISTS].contains(&created.error_code), "{created:?}");
    session.transcript.choices.topic_ids.push(created.topic_id);
    created.topic_id
}

/// A topic with one partition, whose leader can move between brokers 1 and 2.
pub struct MovableTopic {
    pub name: String,
    pub leader: i32,
}

impl MovableTopic {
    pub fn create(session: &mut Session<'_>, name: &str, settings: &[(&str, &str)]) -> Self {
        let id = create_topic(session, name, 1, &[1, 2], settings);
        // A real cluster still has the internal topics of earlier sequences.
        let is_new = id != Uuid::default();
        let leader = if is_new { 1 } else { describe_partition(session, name).leader_id };
        Self { name: name.to_owned(), leader }
    }

    pub fn internal(session: &mut Session<'_>, name: &str) -> Self {
        Self::create(session, name, &[("cleanup.policy", "compact")])
    }

    pub fn fail_over(&mut self, session: &mut Session<'_>) {
        let follower = 3 - self.leader;
        assert_eq!(reassign(session, &self.name, Some(vec![follower, self.leader])), 0);
        let error = elect(session, &self.name, false);
        if session.observe_error("ElectLeaders", error) {
            self.leader = follower;
        }
    }
}

pub fn describe_partition(
    session: &mut Session<'_>,
    topic: &str,
) -> describe::DescribeTopicPartitionsResponsePartition {
    let topics = vec![message!(describe::TopicRequest { name: topic.to_owned() })];
    let request = message!(describe::DescribeTopicPartitionsRequest { topics });
    let response: describe::DescribeTopicPartitionsResponse =
        session.call(session.admin, "DescribeTopicPartitions", 0, &request);
    only(only(response.topics).partitions)
}

/// Starts a reassignment, or cancels it if `replicas` is `None`. Returns the error code.
pub fn reassign(session: &mut Session<'_>, topic: &str, replicas: Option<Vec<i32>>) -> i16 {
    let partitions = vec![message!(reassign::ReassignablePartition { replicas })];
    let topics = vec![message!(reassign::ReassignableTopic { name: topic.into(), partitions })];
    let request = message!(reassign::AlterPartitionReassignmentsRequest { topics });
    let response: reassign::AlterPartitionReassignmentsResponse =
        session.call(session.admin, "AlterPartitionReassignments", 0, &request);
    only(only(response.responses).partitions).error_code
}

pub fn elect(session: &mut Session<'_>, topic: &str, is_unclean: bool) -> i16 {
    let partitions = message!(elect::TopicPartitions { topic: topic.into(), partitions: vec![0] });
    let request = message!(elect::ElectLeadersRequest {
        election_type: is_unclean.into(),
        topic_partitions: Some(vec![partitions]),
    });
    let response: elect::ElectLeadersResponse =
        session.call(session.admin, "ElectLeaders", 2, &request);
    only(only(response.replica_election_results).partition_result).error_code
}

/// Applies a setting of the form `key=value`, and returns the error code.
pub fn configure(session: &mut Session<'_>, topic: &str, setting: &str) -> i16 {
    let (key, value) = setting.split_once('=').expect("a setting has a value");
    let change = message!(configs::AlterableConfig { name: key.into(), value: Some(value.into()) });
    let resources = vec![message!(configs::AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.to_owned(),
        configs: vec![change],
    })];
    let request = message!(configs::IncrementalAlterConfigsRequest { resources });
    let response: configs::IncrementalAlterConfigsResponse =
        session.call(session.admin, "IncrementalAlterConfigs", 1, &request);
    only(response.responses).error_code
}
