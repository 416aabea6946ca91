//! The changes that an event makes to the state that all checks share.
//!
//! One event can cause several changes in sequence. For example, after an election, the shared
//! state first registers the new leader and then removes any records that the leader lacks from the
//! committed log. The shared state calls [`Check::on_change`](super::list::Check::on_change) on
//! every check at each change. A check ignores the changes that are irrelevant to it.

use super::clients::sends::{ForeignRecord, Reordering, StoredCounts};
use crate::check::shared::comparison::IsrComparison;
use crate::check::shared::ledger::CommitAdvance;
use tribunal_trace::history::Acknowledgment;

use crate::check::shared::replica_log::{AppendResult, ComparedRecord};
use tribunal_model::event::{BatchFacts, GroupId, PartitionFacts, RecoveryFacts, TruncationReason};
use tribunal_model::ids::{LeaderEpoch, Offset, TopicId, TopicPartition};

#[derive(Clone, Copy)]
pub(super) enum ObservedChange<'a> {
    /// The process has resumed after a disk stall.
    DiskResumed,
    /// The process is about to restart with an empty disk, and its logs have been cleared.
    DiskReplaced,
    /// A disk read returned corrupted data. Any violation found at the same simulated time is
    /// attributed to the corruption.
    DiskReadCorrupted {
        partition: TopicPartition,
    },

    /// The process is about to append a batch.
    Appending {
        partition: TopicPartition,
    },
    Appended {
        partition: TopicPartition,
        batch: &'a BatchFacts,
        append_result: &'a AppendResult,
    },
    Truncating {
        partition: TopicPartition,
        to: Offset,
        reason: TruncationReason,
    },
    Truncated {
        partition: TopicPartition,
        to: Offset,
    },
    EpochStarting {
        partition: TopicPartition,
        epoch: LeaderEpoch,
        start: Offset,
    },
    /// The log start offset advanced. `is_reset` is true if `start` was beyond the log end offset,
    /// so that the log was reset to an empty log at `start`.
    StartAdvanced {
        partition: TopicPartition,
        start: Offset,
        is_reset: bool,
    },
    /// A log has been read from disk, but the shared state does not include the recovered log yet.
    Recovering {
        recovery: &'a RecoveryFacts,
    },
    /// A log was recovered. `removed` lists the offsets that the log cleaner had removed without
    /// emitting an event.
    Recovered {
        recovery: &'a RecoveryFacts,
        removed: &'a [Offset],
    },
    LogDeleted {
        partition: TopicPartition,
    },

    BecameLeader {
        partition: TopicPartition,
        epoch: LeaderEpoch,
    },
    /// The process is the leader of the newest epoch, so its log is authoritative. The committed
    /// log may still contain records that this leader lacks.
    BecameNewestLeader {
        partition: TopicPartition,
    },
    /// The committed log was truncated to `from` because the leader of `epoch` lacks the later
    /// records. `lost` is usually empty.
    CommittedLogTruncated {
        partition: TopicPartition,
        epoch: LeaderEpoch,
        from: Offset,
        lost: &'a [ComparedRecord],
    },
    HighWatermarkAdvancing {
        partition: TopicPartition,
    },
    /// The leader of `epoch` committed the records below offset `end`. `stored` describes the
    /// records that were committed for the first time.
    Committed {
        partition: TopicPartition,
        epoch: LeaderEpoch,
        end: Offset,
        commit: &'a CommitAdvance,
        stored: Option<&'a StoredCounts>,
    },
    /// The leaders' logs were compared with the logs of the ISR members. The comparison runs when a
    /// high watermark, an ISR or a leader changes, and when records are removed.
    IsrCompared {
        partition: TopicPartition,
        comparison: &'a IsrComparison,
    },

    /// The controller changed the partition's metadata. `before` holds the previous metadata.
    PartitionChanged {
        partition: TopicPartition,
        before: Option<&'a PartitionFacts>,
    },
    PartitionDeleted {
        partition: TopicPartition,
    },
    TopicConfigured {
        topic: TopicId,
    },

    /// A producer received an acknowledgment that includes the record's offset. `order` is the
    /// result of comparing the send with the adjacent sends. It holds either the number of
    /// correctly ordered neighbors or a pair of reordered sends.
    Acknowledged {
        partition: TopicPartition,
        record: Acknowledgment,
        order: Result<usize, Reordering>,
    },
    /// A poll returned records. `foreign` is the first record that was never sent, or that was read
    /// more often than it was sent.
    Read {
        foreign: Option<ForeignRecord>,
    },

    /// The batches of a transaction were committed or aborted. `records` lists the records whose
    /// sending application is known, each paired with its transaction's index.
    TransactionEnded {
        partition: TopicPartition,
        is_committed: bool,
        batches: &'a [(Offset, Offset)],
        records: &'a [(usize, Offset)],
    },
    /// An application learned the outcome of its transaction.
    TransactionOutcomeReported {
        transaction: usize,
    },

    /// The liveness checks must look for stalls. `is_quiet` is true if `heal-time` has passed
    /// without a disruption anywhere in the cluster.
    ProgressDue {
        is_quiet: bool,
    },
    /// A stable group received a new assignment without a fault or an action.
    AssignmentChanged {
        group: &'a GroupId,
    },
}

impl ObservedChange<'_> {
    /// Returns whether this change is an append to the metadata log or a recovery of that log.
    pub(super) fn is_metadata_change(self) -> bool {
        match self {
            ObservedChange::Appended { partition, .. } => partition == TopicPartition::METADATA,
            ObservedChange::Recovered { recovery, .. } => {
                recovery.partition == TopicPartition::METADATA
            }
            _ => false,
        }
    }
}
