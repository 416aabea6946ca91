//! The configuration that the controller passes to its quorum server, and the notifications that
//! the controller receives in return.

use super::leader::Commit;
use tribunal_model::config::{BrokerConfig, Variants};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId};

/// The configuration of a quorum server.
#[derive(Clone, Debug, PartialEq)]
pub struct RaftSetup {
    pub me: ProcessId,
    /// The initial voters. If the list does not include `me`, the server starts as an observer.
    pub voters: Vec<ProcessId>,
    pub config: BrokerConfig,
    /// Selects between current and historical versions of Kafka's behavior.
    pub variants: Variants,
}

/// A notification from a quorum server to its controller. Notifications are delivered in the order
/// in which they occur.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftNotification {
    /// This server has become the leader. The records of earlier leaders are committed as soon as a
    /// record at or after `epoch_start` is committed.
    BecameLeader {
        epoch: LeaderEpoch,
        /// The offset of the epoch's first record.
        epoch_start: Offset,
    },
    /// This server is no longer the leader. Any uncommitted records that this server appended may
    /// be lost, or may be committed later.
    StoppedLeading {
        /// The epoch in which this server was the leader.
        epoch: LeaderEpoch,
    },
    /// The high watermark advanced. The controller emits the events and sends the responses that
    /// were waiting for the commit, and then calls [`super::RaftNode::complete_delayed_fetches`].
    Committed(Commit),
    /// The records below `end` are available only from [`super::RaftNode::snapshot`]. The snapshot
    /// replaces all previously applied metadata.
    SnapshotLoaded {
        /// The offset of the first record after the snapshot.
        end: Offset,
    },
}
