//! Descriptions of consumer groups, as reported by their coordinators.

use tribunal::event::GroupId;
use tribunal::protocol::{NamedPartition, Response};

/// Information about a member of a consumer group.
#[derive(Clone, Debug)]
pub struct GroupMemberInfo {
    id: String,
    client_id: String,
    metadata: Vec<u8>,
    assignment: Vec<u8>,
}

impl GroupMemberInfo {
    /// Returns the member ID.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the member's `client.id`.
    #[must_use]
    pub fn client_id(&self) -> &str {
        &self.client_id
    }

    /// Returns an empty string, because client hosts are not simulated.
    #[must_use]
    pub fn client_host(&self) -> &str {
        ""
    }

    /// Returns the member's subscription in version 0 of Kafka's consumer protocol.
    #[must_use]
    pub fn metadata(&self) -> Option<&[u8]> {
        Some(&self.metadata)
    }

    /// Returns the member's assignment in version 0 of Kafka's consumer protocol.
    #[must_use]
    pub fn assignment(&self) -> Option<&[u8]> {
        Some(&self.assignment)
    }
}

/// Encodes a subscription or an assignment: a version, an array of topics, and null user data. In
/// an assignment, each topic is followed by its partitions.
fn encode(topics: &[(&str, Option<&[NamedPartition]>)]) -> Vec<u8> {
    let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes();
    let mut bytes = [&[0, 0], &count(topics.len())[..]].concat();
    for (topic, partitions) in topics {
        bytes.extend(u16::try_from(topic.len()).unwrap_or(u16::MAX).to_be_bytes());
        bytes.extend(topic.as_bytes());
        if let Some(partitions) = partitions {
            bytes.extend(count(partitions.len()));
            bytes.extend(
                partitions
                    .iter()
                    .flat_map(|topic_partition| topic_partition.partition.0.to_be_bytes()),
            );
        }
    }
    bytes.extend((-1_i32).to_be_bytes());
    bytes
}

/// Information about a consumer group.
#[derive(Clone, Debug)]
pub struct GroupInfo {
    name: String,
    state: String,
    protocol: String,
    members: Vec<GroupMemberInfo>,
}

impl GroupInfo {
    /// Returns the group's `group.id`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the group's members.
    #[must_use]
    pub fn members(&self) -> &[GroupMemberInfo] {
        &self.members
    }

    /// Returns the group's state, such as `Stable`.
    #[must_use]
    pub fn state(&self) -> &str {
        &self.state
    }

    /// Returns the name of the group's assignor.
    #[must_use]
    pub fn protocol(&self) -> &str {
        &self.protocol
    }

    /// Returns the protocol type, which is always `consumer`.
    #[must_use]
    pub fn protocol_type(&self) -> &str {
        "consumer"
    }
}

/// A list of consumer groups.
#[derive(Clone, Debug, Default)]
pub struct GroupList(Vec<GroupInfo>);

impl GroupList {
    /// Returns all groups in the list.
    #[must_use]
    pub fn groups(&self) -> &[GroupInfo] {
        &self.0
    }

    /// Extracts the group IDs from ListGroups responses.
    pub(crate) fn names(responses: &[Response]) -> Vec<GroupId> {
        let listed = responses.iter().filter_map(|response| match response {
            Response::ListGroups(response) => {
                Some(response.groups.iter().map(|(group, ..)| group.clone()))
            }
            _ => None,
        });
        listed.flatten().collect()
    }

    /// Adds the group that the given responses describe.
    pub(crate) fn add(&mut self, name: &GroupId, responses: &[Response]) {
        let described = responses.iter().filter_map(|response| match response {
            Response::DescribeGroups(response) => response.groups.first(),
            Response::ConsumerGroupDescribe(response) => response.groups.first(),
            _ => None,
        });
        let Some(group) = described.filter_map(|(_, group)| group.as_ref().ok()).next_back() else {
            return;
        };
        let members = group.members.iter().map(|member| {
            let mut assigned = member.assignment.clone();
            assigned.sort();
            let by_topic = assigned.chunk_by(|left, right| left.topic == right.topic);
            GroupMemberInfo {
                id: member.member.to_string(),
                client_id: member.client.to_string(),
                metadata: encode(
                    &member.topics.iter().map(|topic| (topic.as_str(), None)).collect::<Vec<_>>(),
                ),
                assignment: encode(
                    &by_topic
                        .filter_map(|chunk| Some((chunk.first()?.topic.as_str(), Some(chunk))))
                        .collect::<Vec<_>>(),
                ),
            }
        });
        self.0.push(GroupInfo {
            name: name.to_string(),
            state: format!("{:?}", group.state),
            protocol: group.assignor.clone(),
            members: members.collect(),
        });
    }
}
