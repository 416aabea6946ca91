//! The requests that commit and fetch a group's offsets.

use tribunal_wire::messages::{offset_commit as commit, offset_fetch as fetch};

use crate::session::{Session, error_name, only, sorted};

pub const GROUP: &str = "group";

/// The member on whose behalf a request is sent.
#[derive(Clone)]
pub struct Identity {
    pub member_id: String,
    pub instance_id: Option<String>,
    /// The generation or the member epoch.
    pub epoch: i32,
}

impl Identity {
    /// The identity of an admin client, or of a consumer that uses `assign`.
    pub const NONE: Self = Self { member_id: String::new(), instance_id: None, epoch: -1 };
}

/// Commits the number of the step as the offset of a partition.
pub fn commit(session: &mut Session<'_>, broker: i32, member: &Identity, topic: &str, index: i32) {
    let partitions = vec![message!(commit::OffsetCommitRequestPartition {
        partition_index: index,
        committed_offset: session.step_number(),
    })];
    let name = session.name(topic);
    let request = message!(commit::OffsetCommitRequest {
        group_id: session.name(GROUP),
        generation_id_or_member_epoch: member.epoch,
        member_id: member.member_id.clone(),
        group_instance_id: member.instance_id.clone(),
        topics: vec![message!(commit::OffsetCommitRequestTopic { name, partitions })],
    });
    let response: commit::OffsetCommitResponse = session.call(broker, "OffsetCommit", 9, &request);
    session.observe_error("OffsetCommit", only(only(response.topics).partitions).error_code);
}

/// Observes the stable offsets of the first partition of `topic`, or of all partitions.
pub fn fetch(session: &mut Session<'_>, broker: i32, member: &Identity, topic: Option<&str>) {
    let is_member = !member.member_id.is_empty();
    let topics = topic.map(|topic| {
        let name = session.name(topic);
        vec![message!(fetch::OffsetFetchRequestTopics { name, partition_indexes: vec![0] })]
    });
    let groups = vec![message!(fetch::OffsetFetchRequestGroup {
        group_id: session.name(GROUP),
        member_id: is_member.then(|| member.member_id.clone()),
        member_epoch: member.epoch,
        topics,
    })];
    let request = message!(fetch::OffsetFetchRequest { groups, require_stable: true });
    let response: fetch::OffsetFetchResponse = session.call(broker, "OffsetFetch", 9, &request);
    let group = only(response.groups);
    let mut offsets = Vec::new();
    for topic in &group.topics {
        let name = topic.name.trim_start_matches(&session.name(""));
        for partition in &topic.partitions {
            let index = partition.partition_index;
            offsets.push(match partition.error_code {
                0 => format!("{name}{index}={}", partition.committed_offset),
                code => {
                    session.observe("offset in an OffsetFetch error", partition.committed_offset);
                    format!("{name}{index}={}", error_name(code))
                }
            });
        }
    }
    let value = if group.error_code == 0 { sorted(offsets) } else { error_name(group.error_code) };
    session.observe(if is_member { "OffsetFetch" } else { "committed offsets" }, value);
}
