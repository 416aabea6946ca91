//! Member data in the classic group protocol: the subscription that a member sends in JoinGroup,
//! and the assignment that the group leader sends in SyncGroup.
//!
//! Kafka's coordinator treats subscriptions and assignments as opaque bytes. The simulated
//! coordinator uses structs, so this module parses the bytes that consumers send. These structs
//! cannot represent payloads from Kafka Connect or from an assignor with custom user data. Such a
//! payload is encoded as a fake topic name and stored in the struct. The payload is therefore
//! persisted with the group's metadata and survives a coordinator crash.
//!
//! Source: Kafka's `ConsumerProtocol`.

use bytes::Bytes;
use tribunal_core::ids::PartitionIndex;
use tribunal_core::protocol::{NamedPartition, Subscription};
use tribunal_wire::{Reader, Version, Wire as _, WireError};

/// The prefix that marks a fake topic name, which is used to store an opaque payload. No real topic
/// name can contain this character.
const PAYLOAD_PREFIX: char = '\0';
const PLAIN: Version = Version { number: 0, is_flexible: false };

/// Parses a member's subscription.
pub(super) fn parse_subscription(bytes: &Bytes) -> Subscription {
    let mut parsed = read_subscription(bytes).unwrap_or_default();
    if subscription_bytes(&parsed) != *bytes {
        parsed.owned.push(wrap_payload(bytes));
    }
    parsed
}

/// Returns the subscription bytes that the client originally sent, or the bytes that a simulated
/// consumer would send.
pub(super) fn subscription_bytes(subscription: &Subscription) -> Bytes {
    if let Some(payload) = unwrap_payload(&subscription.owned) {
        return payload;
    }
    let mut out = Vec::new();
    3_i16.write(&mut out, PLAIN);
    subscription.topics.write(&mut out, PLAIN);
    None::<Bytes>.write(&mut out, PLAIN);
    write_partitions(&subscription.owned, &mut out);
    subscription.generation.write(&mut out, PLAIN);
    subscription.rack.write(&mut out, PLAIN);
    out.into()
}

/// Parses the partitions that the group leader assigned to a member.
pub(super) fn parse_assignment(bytes: &Bytes) -> Vec<NamedPartition> {
    let mut partitions = read_assignment(bytes).unwrap_or_default();
    if assignment_bytes(&partitions) != *bytes {
        partitions.push(wrap_payload(bytes));
    }
    partitions
}

pub(super) fn assignment_bytes(partitions: &[NamedPartition]) -> Bytes {
    if let Some(payload) = unwrap_payload(partitions) {
        return payload;
    }
    let mut out = Vec::new();
    3_i16.write(&mut out, PLAIN);
    write_partitions(partitions, &mut out);
    None::<Bytes>.write(&mut out, PLAIN);
    out.into()
}

fn read_subscription(bytes: &Bytes) -> Result<Subscription, WireError> {
    let mut input = Reader::new(bytes.clone());
    let version = i16::read(&mut input, PLAIN)?;
    let topics = Vec::<String>::read(&mut input, PLAIN)?;
    Option::<Bytes>::read(&mut input, PLAIN)?;
    let mut parsed = Subscription { topics, generation: -1, ..Subscription::default() };
    if version >= 1 {
        parsed.owned = read_partitions(&mut input)?;
    }
    if version >= 2 {
        parsed.generation = i32::read(&mut input, PLAIN)?;
    }
    if version >= 3 {
        parsed.rack = Option::<String>::read(&mut input, PLAIN)?;
    }
    Ok(parsed)
}

fn read_assignment(bytes: &Bytes) -> Result<Vec<NamedPartition>, WireError> {
    let mut input = Reader::new(bytes.clone());
    i16::read(&mut input, PLAIN)?;
    read_partitions(&mut input)
}

fn read_partitions(input: &mut Reader) -> Result<Vec<NamedPartition>, WireError> {
    let mut partitions = Vec::new();
    for _ in 0..i32::read(input, PLAIN)? {
        let topic = String::read(input, PLAIN)?;
        for partition in Vec::<i32>::read(input, PLAIN)? {
            let partition = PartitionIndex(u32::try_from(partition).unwrap_or(u32::MAX));
            partitions.push(NamedPartition { topic: topic.clone(), partition });
        }
    }
    Ok(partitions)
}

fn write_partitions(partitions: &[NamedPartition], out: &mut Vec<u8>) {
    let topics =
        super::by_topic(partitions.iter().map(|item| (item.topic.clone(), item.partition)));
    i32::try_from(topics.len()).unwrap_or(i32::MAX).write(out, PLAIN);
    for (topic, partitions) in topics {
        topic.write(out, PLAIN);
        let partitions: Vec<i32> = partitions
            .iter()
            .map(|partition| i32::try_from(partition.0).unwrap_or(i32::MAX))
            .collect();
        partitions.write(out, PLAIN);
    }
}

fn wrap_payload(bytes: &[u8]) -> NamedPartition {
    let topic =
        std::iter::once(PAYLOAD_PREFIX).chain(bytes.iter().map(|byte| char::from(*byte))).collect();
    NamedPartition { topic, partition: PartitionIndex(0) }
}

fn unwrap_payload(partitions: &[NamedPartition]) -> Option<Bytes> {
    let name = partitions.iter().rev().find_map(|item| item.topic.strip_prefix(PAYLOAD_PREFIX))?;
    name.chars()
        .map(|ch| u8::try_from(u32::from(ch)).ok())
        .collect::<Option<Vec<u8>>>()
        .map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscription_bytes_round_trip() {
        let kafka_python_bytes = Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\0\0\0\0");
        let librdkafka_bytes =
            Bytes::from_static(b"\0\x03\0\0\0\x01\0\x01t\0\0\0\0\0\0\0\0\xff\xff\xff\xff\0\0");
        let java_bytes = Bytes::from_static(
            b"\0\x03\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\0\xff\xff\xff\xff\xff\xff",
        );
        for bytes in [&kafka_python_bytes, &librdkafka_bytes, &java_bytes] {
            let parsed = parse_subscription(bytes);
            assert_eq!(parsed.topics, ["t"]);
            assert_eq!(subscription_bytes(&parsed), *bytes);
        }
        assert_eq!(
            parse_subscription(&java_bytes).owned,
            [],
            "the subscription has no owned partitions"
        );
        let connect_bytes = Bytes::from_static(b"\0\x02anything\xfe\xff");
        assert_eq!(subscription_bytes(&parse_subscription(&connect_bytes)), connect_bytes);
        assert_eq!(assignment_bytes(&parse_assignment(&connect_bytes)), connect_bytes);
    }

    #[test]
    fn parses_assigned_partitions() {
        let bytes =
            Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\0\0\0\0\x01\0\0\0\0");
        let parsed = parse_assignment(&bytes);
        assert_eq!(
            parsed.iter().take(2).map(ToString::to_string).collect::<Vec<_>>(),
            ["t-0", "t-1"]
        );
        assert_eq!(assignment_bytes(&parsed), bytes);
    }
}
