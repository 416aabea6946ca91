//! The target of a fault, before a cluster has resolved it to processes.

use std::fmt;

use crate::event::canonical::tagged_union;

/// A name or a role. `From<&str>` and `Display` use the syntax of a scenario, in which a partition
/// is written as `orders-0`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NamedTarget {
    /// A process, a table of clients, a region, or a text that is no role.
    Name(String),
    Leader(String),
    Follower(String),
    Followers(String),
    Brokers,
    Servers,
    Controller,
    Controllers,
    VotersButLeader,
    Rack(String),
    Region(String),
    Coordinator(String),
    TransactionCoordinator(String),
    Members(String),
    Owner {
        group: String,
        partition: String,
    },
}

tagged_union!(NamedTarget, "target of a fault", {
    0 Name(name),
    1 Leader(partition),
    2 Follower(partition),
    3 Followers(partition),
    4 Brokers,
    5 Servers,
    6 Controller,
    7 Controllers,
    8 VotersButLeader,
    9 Rack(rack),
    10 Region(region),
    11 Coordinator(group),
    12 TransactionCoordinator(id),
    13 Members(group),
    14 Owner { group, partition },
});

impl NamedTarget {
    fn role(text: &str) -> Option<Self> {
        let (role, argument) = text.strip_suffix(')')?.split_once('(')?;
        let name = argument.to_owned();
        Some(match role {
            "leader" => Self::Leader(name),
            "follower" => Self::Follower(name),
            "followers" => Self::Followers(name),
            "rack" => Self::Rack(name),
            "region" => Self::Region(name),
            "coordinator" => Self::Coordinator(name),
            "transaction-coordinator" => Self::TransactionCoordinator(name),
            "members" => Self::Members(name),
            "owner" => {
                let (group, partition) = argument.split_once([' ', ','])?;
                Self::Owner { group: group.to_owned(), partition: partition.trim().to_owned() }
            }
            _ => return None,
        })
    }

    /// Returns whether the target takes a plural verb.
    pub(super) fn is_plural(&self) -> bool {
        matches!(
            self,
            Self::Followers(_)
                | Self::Brokers
                | Self::Servers
                | Self::Controllers
                | Self::VotersButLeader
                | Self::Rack(_)
                | Self::Members(_)
        )
    }

    pub(super) fn phrase(&self) -> String {
        match self {
            Self::Name(name) => name.clone(),
            Self::Leader(partition) => format!("the leader of {partition}"),
            Self::Follower(partition) => format!("a follower of {partition}"),
            Self::Followers(partition) => format!("the followers of {partition}"),
            Self::Brokers | Self::Servers | Self::Controllers => format!("the {self}"),
            Self::Controller => "the active controller".to_owned(),
            Self::VotersButLeader => "the followers in the metadata quorum".to_owned(),
            Self::Rack(rack) => format!("the servers in rack {rack}"),
            Self::Region(region) => format!("the region {region}"),
            Self::Coordinator(group) => format!("the coordinator of group {group}"),
            Self::TransactionCoordinator(id) => format!("the transaction coordinator of {id}"),
            Self::Members(group) => format!("the members of group {group}"),
            Self::Owner { group, partition } => {
                format!("the consumer of {partition} in group {group}")
            }
        }
    }
}

impl From<&str> for NamedTarget {
    fn from(text: &str) -> Self {
        match text {
            "brokers" => Self::Brokers,
            "servers" => Self::Servers,
            "controller" => Self::Controller,
            "controllers" => Self::Controllers,
            "voters-but-leader" => Self::VotersButLeader,
            _ => Self::role(text).unwrap_or_else(|| Self::Name(text.to_owned())),
        }
    }
}

impl fmt::Display for NamedTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Leader(partition) => write!(f, "leader({partition})"),
            Self::Follower(partition) => write!(f, "follower({partition})"),
            Self::Followers(partition) => write!(f, "followers({partition})"),
            Self::Brokers => f.write_str("brokers"),
            Self::Servers => f.write_str("servers"),
            Self::Controller => f.write_str("controller"),
            Self::Controllers => f.write_str("controllers"),
            Self::VotersButLeader => f.write_str("voters-but-leader"),
            Self::Rack(rack) => write!(f, "rack({rack})"),
            Self::Region(region) => write!(f, "region({region})"),
            Self::Coordinator(group) => write!(f, "coordinator({group})"),
            Self::TransactionCoordinator(id) => write!(f, "transaction-coordinator({id})"),
            Self::Members(group) => write!(f, "members({group})"),
            Self::Owner { group, partition } => write!(f, "owner({group} {partition})"),
        }
    }
}
