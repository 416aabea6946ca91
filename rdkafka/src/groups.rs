//! Descriptions of consumer groups, as reported by their coordinators.

use tribunal::event::GroupId;
use tribunal::protocol::Response;

/// Information about a member of a consumer group.
#[derive(Clone, Debug)]
pub struct GroupMemberInfo {
    id: String,
    client_id: String,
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
            Response::ListGroups(response) => Some(response.groups.iter().map(|(group, ..)| group.clone())),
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
        let Some(group) = described.filter_map(|(_, group)| group.as_ref().ok()).next_back() else { return };
        let members = group
            .members
            .iter()
            .map(|member| GroupMemberInfo { id: member.member.to_string(), client_id: member.client.to_string() });
        self.0.push(GroupInfo {
            name: name.to_string(),
            state: format!("{:?}", group.state),
            protocol: group.assignor.clone(),
            members: members.collect(),
        });
    }
}
