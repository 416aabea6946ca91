//! The admin commands that the shell and the control port give to a session.
//!
//! A session is saved as a scenario, so each command displays in the syntax of `[[admin]]`.

use std::fmt::{self, Display, Formatter};

use crate::ids::{BrokerId, Offset, ProducerIdentity};
use crate::time::Timestamp;

/// The owner of a set of configuration keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ConfigOwner<'a> {
    Topic(&'a str),
    /// A broker, by its name.
    Broker(&'a str),
    Cluster,
}

/// An admin command. A `partition` is a name such as `orders-0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AdminCall<'a> {
    CreateTopic {
        topic: &'a str,
        partitions: u32,
        replicas: u16,
        config: &'a [(String, String)],
    },
    DescribeTopic(&'a str),
    DeleteTopic(&'a str),
    ListTopics,
    CreatePartitions {
        topic: &'a str,
        count: u16,
    },
    ListOffsets(&'a str),
    OffsetsAt {
        topic: &'a str,
        at: Timestamp,
    },
    /// Deletes the records before an offset, or all of them.
    DeleteRecords {
        partition: &'a str,
        before: Option<Offset>,
    },
    DescribeConfigs(ConfigOwner<'a>),
    SetConfigs(ConfigOwner<'a>, &'a [(String, String)]),
    UnsetConfigs(ConfigOwner<'a>, &'a [String]),
    ListGroups,
    DescribeGroup(&'a str),
    DeleteGroup(&'a str),
    GroupOffsets(&'a str),
    ResetOffset {
        group: &'a str,
        partition: &'a str,
        to: Offset,
    },
    DeleteOffset {
        group: &'a str,
        partition: &'a str,
    },
    ListTransactions,
    DescribeTransaction(&'a str),
    TerminateTransaction(&'a str),
    DescribeProducers {
        partition: &'a str,
        replica: Option<BrokerId>,
    },
    AbortTransaction {
        partition: &'a str,
        producer: ProducerIdentity,
        coordinator_epoch: i32,
    },
}

impl Display for ConfigOwner<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(topic) => write!(f, "topic {topic}"),
            Self::Broker(broker) => write!(f, "broker {broker}"),
            Self::Cluster => f.write_str("cluster"),
        }
    }
}

fn write_pairs(f: &mut Formatter<'_>, pairs: &[(String, String)]) -> fmt::Result {
    pairs.iter().try_for_each(|(key, value)| write!(f, " {key}={value}"))
}

impl Display for AdminCall<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            Self::CreateTopic { topic, partitions, replicas, config } => {
                write!(f, "create-topic {topic} partitions={partitions}")?;
                write!(f, " replication-factor={replicas}")?;
                write_pairs(f, config)
            }
            Self::DescribeTopic(topic) => write!(f, "describe-topic {topic}"),
            Self::DeleteTopic(topic) => write!(f, "delete-topic {topic}"),
            Self::ListTopics => f.write_str("list-topics"),
            Self::CreatePartitions { topic, count } => {
                write!(f, "create-partitions {topic} {count}")
            }
            Self::ListOffsets(topic) => write!(f, "list-offsets {topic}"),
            Self::OffsetsAt { topic, at } => write!(f, "list-offsets {topic} {}", at.0),
            Self::DeleteRecords { partition, before: None } => {
                write!(f, "delete-records {partition} to end")
            }
            Self::DeleteRecords { partition, before: Some(before) } => {
                write!(f, "delete-records {partition} to {before}")
            }
            Self::DescribeConfigs(owner) => write!(f, "describe-configs {owner}"),
            Self::SetConfigs(owner, pairs) => {
                write!(f, "set {owner}")?;
                write_pairs(f, pairs)
            }
            Self::UnsetConfigs(owner, keys) => write!(f, "unset {owner} {}", keys.join(" ")),
            Self::ListGroups => f.write_str("list-groups"),
            Self::DescribeGroup(group) => write!(f, "describe-group {group}"),
            Self::DeleteGroup(group) => write!(f, "delete-group {group}"),
            Self::GroupOffsets(group) => write!(f, "group-offsets {group}"),
            Self::ResetOffset { group, partition, to } => {
                write!(f, "reset-offsets {group} {partition} to-offset {to}")
            }
            Self::DeleteOffset { group, partition } => {
                write!(f, "delete-offsets {group} {partition}")
            }
            Self::ListTransactions => f.write_str("list-transactions"),
            Self::DescribeTransaction(id) => write!(f, "describe-transaction {id}"),
            Self::TerminateTransaction(id) => write!(f, "terminate-transaction {id}"),
            Self::DescribeProducers { partition, replica } => {
                write!(f, "describe-producers {partition}")?;
                replica.map_or(Ok(()), |broker| write!(f, " b{}", broker.0))
            }
            Self::AbortTransaction { partition, producer, coordinator_epoch } => {
                let ProducerIdentity { id, epoch } = producer;
                write!(f, "abort-transaction {partition} producer={id} epoch={epoch}")?;
                write!(f, " coordinator-epoch={coordinator_epoch}")
            }
        }
    }
}
