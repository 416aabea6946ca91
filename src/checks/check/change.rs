//! What an event changes in the shared state.
//!
//! One event can change several things, one after the other: a new leader first counts as one, then what its log lacks is given up.
//! Each check is told of each change at the moment at which the state is so, and ignores what does not concern it.
//!
//! Called by: `state`, which tells; [`Check::follow`](super::list::Check::follow), which listens.

use super::KafkaFault;
use super::clients::sends::{Disorder, Foreign, Stored};
use super::durability::acked::AckedRecord;
use crate::check::shared::comparison::IsrComparison;
use crate::check::shared::ledger::CommitAdvance;
use crate::check::shared::log_copy::{ComparedRecord, Written};
use crate::check::shared::quiet::Unsettled;
use tribunal_model::event::{BatchFacts, GroupId, PartitionFacts, RecoveryFacts, TruncationReason};
use tribunal_model::ids::{LeaderEpoch, Offset, TopicId, TopicPartition};

#[derive(Clone, Copy)]
pub(super) enum ObservedChange<'a> {
    /// The process waited for its disk until now.
    DiskAnswered,
    /// The disk returned other bytes than were written, which explains what was found at this moment.
    DiskLied {
        partition: TopicPartition,
    },

    /// The process is about to append.
    Appending {
        partition: TopicPartition,
    },
    Appended {
        partition: TopicPartition,
        batch: &'a BatchFacts,
        written: &'a Written,
    },
    Truncating {
        partition: TopicPartition,
        to: Offset,
        why: TruncationReason,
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
    /// `is_anew`: the log begins there, since it ended before.
    StartAdvanced {
        partition: TopicPartition,
        start: Offset,
        is_anew: bool,
    },
    /// The log that was read from the disk is not in the state yet.
    Recovering {
        recovery: &'a RecoveryFacts,
    },
    /// `gone`: the offsets that an unreported cleaning had removed.
    Recovered {
        recovery: &'a RecoveryFacts,
        gone: &'a [Offset],
    },
    LogDeleted {
        partition: TopicPartition,
    },

    BecameLeader {
        partition: TopicPartition,
        epoch: LeaderEpoch,
    },
    /// It leads in the newest epoch, so its log decides what there is. What it lacks is not given up yet.
    Leads {
        partition: TopicPartition,
    },
    /// The committed log ends at `from` now, since the leader of `epoch` lacks the rest. Mostly `lost` is empty.
    GaveUp {
        partition: TopicPartition,
        epoch: LeaderEpoch,
        from: Offset,
        lost: &'a [ComparedRecord],
    },
    HighWatermarkAdvancing {
        partition: TopicPartition,
    },
    /// The leader of `epoch` has committed its log below `end`. `stored`: the records that nobody had committed before.
    Committed {
        partition: TopicPartition,
        epoch: LeaderEpoch,
        end: Offset,
        commit: &'a CommitAdvance,
        stored: Option<&'a Stored>,
    },
    /// A high watermark, an ISR or a leader has changed, or records were removed.
    IsrCompared {
        partition: TopicPartition,
        comparison: &'a IsrComparison,
    },

    /// The controller's decision; `before` is the one until now.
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

    /// A record was acknowledged with its offset. `order`: the number of neighbours that stand in the order of their sends, or two
    /// that do not.
    Acknowledged {
        partition: TopicPartition,
        record: AckedRecord,
        order: Result<usize, Disorder>,
    },
    /// A poll has returned records; `foreign` is the first one that should not be there.
    Read {
        foreign: Option<Foreign>,
    },

    /// Batches of a transaction were committed or aborted. `records` are those whose application is known, with its transaction.
    TransactionEnded {
        partition: TopicPartition,
        is_committed: bool,
        batches: &'a [(Offset, Offset)],
        records: &'a [(usize, Offset)],
    },
    /// An application knows how its transaction ended.
    TransactionAnswered {
        transaction: usize,
    },

    /// A quiet time has passed. `unsettled`: what should have come to rest by now.
    QuietTimeEnded {
        unsettled: Option<&'a Unsettled>,
        /// Apache Kafka would not have come to rest either.
        fault: Option<KafkaFault>,
    },
    /// A group has another assignment, although nothing has changed since it was stable.
    AssignmentChanged {
        group: &'a GroupId,
    },
}

impl ObservedChange<'_> {
    /// Whether a log of metadata was appended to or recovered.
    pub(super) fn is_of_metadata(self) -> bool {
        match self {
            ObservedChange::Appended { partition, .. } => partition == TopicPartition::METADATA,
            ObservedChange::Recovered { recovery, .. } => recovery.partition == TopicPartition::METADATA,
            _ => false,
        }
    }
}
