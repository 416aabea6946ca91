//! Compares a replica's own view of its role with the committed metadata. Most failures of a
//! replicated log begin when a replica and the metadata disagree.

use super::partition::{PartitionView, ReplicaView, Role};
use tribunal_model::ids::{BrokerId, BrokerSet, LeaderEpoch};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RoleStatus {
    /// The replica agrees with the metadata.
    True,
    /// The replica's process is down.
    Dead,
    /// The replica acts as leader, although the metadata has a different leader, no leader or a
    /// newer epoch.
    StillLeads {
        /// The epoch in which the replica acts as leader.
        epoch: LeaderEpoch,
    },
    /// The metadata names the replica as leader, but the replica does not act as leader yet.
    NotYetLeader,
    /// The replica follows a broker that is not the leader, or follows the leader in an older
    /// epoch.
    FollowsOther { leader: Option<BrokerId>, epoch: LeaderEpoch },
    /// The replica is the leader, but uses an ISR that differs from the committed ISR.
    OtherIsr {
        /// The ISR that the leader uses.
        isr: BrokerSet,
    },
    /// The metadata assigns the partition to the broker, but the replica has no role yet.
    Idle,
    /// The replica's log is unreadable or cannot be trusted.
    Offline,
    /// The replica has a role, but the metadata does not assign the partition to the broker.
    Stray,
}

impl RoleStatus {
    /// Returns whether the replica contradicts the committed metadata.
    #[must_use]
    pub fn is_conflicting(self) -> bool {
        !matches!(self, Self::True | Self::Dead | Self::Idle)
    }
}

impl PartitionView {
    /// Compares a replica with the committed metadata.
    #[must_use]
    pub fn role_status(&self, replica: &ReplicaView) -> RoleStatus {
        let Some(metadata) = &self.committed else { return RoleStatus::True };
        if !replica.is_up {
            return RoleStatus::Dead;
        }
        let is_elected = metadata.leader == Some(replica.broker);
        let is_assigned = !self.is_deleted && metadata.replicas.contains(&replica.broker);
        match replica.role {
            Role::Offline => RoleStatus::Offline,
            Role::None if is_elected => RoleStatus::NotYetLeader,
            Role::None if is_assigned => RoleStatus::Idle,
            Role::None => RoleStatus::True,
            // This arm also matches an elected leader that is still acting in an older leader
            // epoch. That broker rejects requests for the new epoch with UNKNOWN_LEADER_EPOCH
            // (KIP-320).
            Role::Leader { epoch } if !is_elected || epoch != metadata.epoch => {
                RoleStatus::StillLeads { epoch }
            }
            Role::Leader { .. } => match replica.isr {
                Some((isr, _)) if isr != metadata.isr => RoleStatus::OtherIsr { isr },
                Some(_) | None => RoleStatus::True,
            },
            Role::Follower { .. } if is_elected => RoleStatus::NotYetLeader,
            Role::Follower { .. } if !is_assigned => RoleStatus::Stray,
            Role::Follower { epoch, leader }
                if leader != metadata.leader || epoch != metadata.epoch =>
            {
                RoleStatus::FollowsOther { leader, epoch }
            }
            Role::Follower { .. } => RoleStatus::True,
        }
    }

    /// Returns whether any live replica contradicts the committed metadata.
    #[must_use]
    pub fn has_role_conflict(&self) -> bool {
        self.replicas.iter().any(|replica| self.role_status(replica).is_conflicting())
    }
}
