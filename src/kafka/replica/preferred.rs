//! Selects the preferred read replica for a consumer (KIP-392).
//!
//! If a consumer and the leader are in different racks, the leader redirects the consumer to a
//! follower in the consumer's rack. The leader bases this choice on the progress that the followers
//! have reported in their fetches.
//!
//! Invariant: the selected follower is alive, is in the ISR and has the requested offset.
//!
//! Source: KIP-392, KAFKA-14372, KAFKA-15390; Kafka's `ReplicaManager.findPreferredReadReplica`,
//! `RackAwareReplicaSelector`.

use super::Membership;
use super::leader::FollowerProgress;
use super::partition::{Partition, Role};
use tribunal_model::config::Rack;
use tribunal_model::ids::{BrokerId, Offset};

impl Partition {
    /// Returns the follower from which a consumer in `rack` should fetch `offset`, or `None` if the
    /// consumer should fetch from the leader.
    #[must_use]
    pub fn preferred_read_replica(
        &self,
        rack: &Rack,
        offset: Offset,
        members: &Membership,
    ) -> Option<BrokerId> {
        let Role::Leader(leader) = &self.role else { return None };
        // Prefer the leader if it is in the consumer's rack, because the leader has the latest
        // records (`RackAwareReplicaSelector`).
        if members.rack(self.setup.me) == Some(rack) {
            return None;
        }
        let is_same_rack =
            |follower: &&FollowerProgress| members.rack(follower.broker) == Some(rack);
        // Exclude followers outside the ISR. A consumer reading from a lagging follower would also
        // fall behind. The leader would also keep selecting that follower, because the consumer's
        // offset stays within that follower's log (KAFKA-14372).
        let may_serve = |follower: &&FollowerProgress| {
            let has_offset =
                follower.log_start <= offset && follower.end.is_some_and(|end| end >= offset);
            has_offset
                && leader.isr.committed.contains(follower.broker)
                && members.is_alive(follower.broker)
        };
        let same_rack = leader.followers.iter().filter(is_same_rack).filter(may_serve);
        // Use the same ordering as `ReplicaView.comparator`, with the broker ID as the tiebreaker.
        let best =
            same_rack.max_by_key(|follower| (follower.end, follower.caught_up_at, follower.broker));
        best.map(|follower| follower.broker)
    }
}
