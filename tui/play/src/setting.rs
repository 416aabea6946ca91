//! The settings that the playground can change, with the values that its menus offer.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setting {
    Acks,
    ReplicationFactor,
    MinInsyncReplicas,
    UncleanElection,
    Retention,
    Assignor,
    /// The time that a consumer's application needs for one record.
    ProcessingTime,
    CleanupPolicy,
    IsolationLevel,
}

/// The value of [`Setting::Assignor`] that selects the consumer rebalance protocol.
pub(crate) const KIP_848: &str = "KIP-848";
/// The value of [`Setting::CleanupPolicy`] that enables compaction.
pub(crate) const COMPACT: &str = "compact";

impl Setting {
    /// The settings in the order of the menu.
    pub const OFFERED: &[Self] = &[
        Self::Acks,
        Self::ReplicationFactor,
        Self::MinInsyncReplicas,
        Self::UncleanElection,
        Self::Retention,
        Self::Assignor,
        Self::ProcessingTime,
        Self::CleanupPolicy,
        Self::IsolationLevel,
    ];

    /// Returns the setting's name, which is its configuration key if it has one.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Acks => "acks",
            Self::ReplicationFactor => "replication factor",
            Self::MinInsyncReplicas => "min.insync.replicas",
            Self::UncleanElection => "unclean.leader.election.enable",
            Self::Retention => "retention.ms",
            Self::Assignor => "assignor",
            Self::ProcessingTime => "consumer's time per record",
            Self::CleanupPolicy => "cleanup.policy",
            Self::IsolationLevel => "isolation.level",
        }
    }

    /// Returns the values that the menus offer, each with a short explanation.
    pub(crate) fn values(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Acks => &[
                ("1", "wait for the leader"),
                ("all", "wait for all in-sync replicas"),
                ("0", "wait for no replica"),
            ],
            Self::ReplicationFactor => &[("1", ""), ("2", ""), ("3", ""), ("4", ""), ("5", "")],
            Self::MinInsyncReplicas => &[("1", ""), ("2", ""), ("3", "")],
            Self::UncleanElection => {
                &[("false", "elect only in-sync replicas"), ("true", "elect any replica")]
            }
            Self::Retention => {
                &[("10000", "10 seconds"), ("60000", "1 minute"), ("604800000", "7 days")]
            }
            Self::Assignor => &[
                ("range", "eager"),
                ("roundrobin", "eager"),
                ("cooperative-sticky", ""),
                (KIP_848, "assigned by the broker"),
            ],
            Self::ProcessingTime => &[("1ms", "fast"), ("200ms", "slow"), ("1s", "very slow")],
            Self::CleanupPolicy => {
                &[("delete", "delete old segments"), (COMPACT, "keep each key's latest record")]
            }
            Self::IsolationLevel => &[
                ("read_uncommitted", "read every record"),
                ("read_committed", "only committed transactions"),
            ],
        }
    }
}
