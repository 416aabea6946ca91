//! Encodes the records of `__consumer_offsets` in Kafka's format, for tools that read the topic.
//!
//! The simulated coordinator writes records in a custom compact format, which this module translates into Kafka's format. Records
//! of share groups and records that cannot be decoded are left unchanged.
//!
//! Source: Kafka's `GroupCoordinatorRecordHelpers`.

use bytes::Bytes;
use tribunal::coordinator::group::classic::{GroupMetadataMember, GroupMetadataValue};
use tribunal::coordinator::offsets::StoredOffset;
use tribunal::coordinator::records::GroupRecord;
use tribunal::ids::LeaderEpoch;
use tribunal::protocol::{NamedPartition, Subscription};
use tribunal::record::{Record, RecordBatch, encode};
use tribunal::time::Duration;
use tribunal_wire::messages::group_records::{
    GroupMetadataKey, GroupMetadataValue as WireGroup, MemberMetadata, OffsetCommitKey, OffsetCommitValue,
};
use tribunal_wire::{Version, Wire};

use super::consumer_group_records;
use super::groups::untyped;
use super::member_data::{assignment_bytes, subscription_bytes};
use crate::cluster::{BrokerCluster, OnWire as _, uuid_of};

/// The record type IDs that prefix each key.
const OFFSET_COMMIT: i16 = 1;
const GROUP_METADATA: i16 = 2;
pub(super) const KEY: Version = Version { number: 0, is_flexible: false };
const OFFSET_VALUE: Version = Version { number: 4, is_flexible: true };
const GROUP_VALUE: Version = Version { number: 3, is_flexible: false };

/// Translates a `__consumer_offsets` batch into Kafka's format, preserving its offsets.
pub(super) fn translated(batch: Bytes, cluster: &BrokerCluster<'_>) -> Bytes {
    let Ok(RecordBatch { header, records, .. }) = RecordBatch::decode(batch.clone()) else { return batch };
    // Transaction markers already use Kafka's format.
    if header.attributes.is_control() {
        return batch;
    }
    let records: Vec<Record> = records.into_iter().map(|record| translated_record(record, cluster)).collect();
    encode(&header, &records)
}

fn translated_record(record: Record, cluster: &BrokerCluster<'_>) -> Record {
    let read = GroupRecord::decode(record.key.as_deref().unwrap_or_default(), record.value.as_ref());
    let (key, value) = match read {
        Ok(GroupRecord::Offset(group, partition, value)) => {
            let key = OffsetCommitKey {
                group: group.to_string(),
                topic: partition.topic.clone(),
                partition: partition.partition.on_wire(),
                ..Default::default()
            };
            let value = value.map(|value| bytes_of(OFFSET_VALUE.number, &of_offset(value, &partition, cluster), OFFSET_VALUE));
            (bytes_of(OFFSET_COMMIT, &key, KEY), value)
        }
        Ok(GroupRecord::Classic(group, value)) => {
            let key = GroupMetadataKey { group: group.to_string(), ..Default::default() };
            let value = value.map(|value| bytes_of(GROUP_VALUE.number, &of_group(&value), GROUP_VALUE));
            (bytes_of(GROUP_METADATA, &key, KEY), value)
        }
        Ok(GroupRecord::Consumer(group, consumer)) => consumer_group_records::translated(&group, &consumer),
        Ok(GroupRecord::Share(..)) | Err(_) => return record,
    };
    Record { key: Some(key), value, ..record }
}

/// Serializes a message, prefixed with its record type or version number.
pub(super) fn bytes_of(number: i16, message: &impl Wire, at: Version) -> Bytes {
    let mut out = number.to_be_bytes().to_vec();
    message.write(&mut out, at);
    out.into()
}

fn of_offset(value: StoredOffset, partition: &NamedPartition, cluster: &BrokerCluster<'_>) -> OffsetCommitValue {
    OffsetCommitValue {
        offset: value.offset.on_wire(),
        leader_epoch: value.leader_epoch.map_or(-1, LeaderEpoch::on_wire),
        metadata: value.metadata,
        commit_timestamp: value.committed_at.0,
        topic_id: cluster.image.topic_by_name(&partition.topic).map(|topic| uuid_of(topic.id)).unwrap_or_default(),
        ..Default::default()
    }
}

fn of_group(group: &GroupMetadataValue) -> WireGroup {
    let (protocol_type, _) = untyped(group.protocol.as_deref().unwrap_or_default());
    WireGroup {
        protocol_type: protocol_type.to_owned(),
        generation: group.generation,
        protocol: group.protocol.as_deref().map(|name| untyped(name).1),
        leader: group.leader.as_deref().cloned(),
        current_state_timestamp: group.changed_at.0,
        members: group.members.iter().map(of_member).collect(),
        ..Default::default()
    }
}

fn of_member(member: &GroupMetadataMember) -> MemberMetadata {
    let millis = |time: Duration| i32::try_from(time.as_millis()).unwrap_or(i32::MAX);
    // The group's selected protocol is first in the list.
    let subscription = member.protocols.first().map_or_else(Subscription::default, |(_, subscription)| subscription.clone());
    MemberMetadata {
        member_id: member.member.to_string(),
        group_instance_id: member.instance.as_deref().cloned(),
        client_id: member.client.to_string(),
        client_host: "/127.0.0.1".to_owned(),
        rebalance_timeout: millis(member.rebalance_timeout),
        session_timeout: millis(member.session_timeout),
        subscription: subscription_bytes(&subscription),
        assignment: assignment_bytes(&member.assignment),
        ..Default::default()
    }
}
