//! The names of the built-in checks. `src/checks/check/list.rs` lists their implementations.

use super::Harm;

macro_rules! check_ids {
    ($($check:ident $name:literal $harm:ident $failure:literal,)*) => {
        /// Identifies a built-in check.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[doc(hidden)]
        pub enum CheckId {
            $($check),*
        }

        impl CheckId {
            pub const NAMES: &[&str] = &[$($name),*];

            /// Returns `None` for a custom check or a rule of the verdict.
            pub fn from_name(name: &str) -> Option<Self> {
                match name {
                    $($name => Some(Self::$check),)*
                    _ => None,
                }
            }

            pub const fn name(self) -> &'static str {
                match self { $(Self::$check => $name),* }
            }

            /// Returns the harm that a violation shows.
            pub fn harm(self) -> Harm {
                match self { $(Self::$check => Harm::$harm),* }
            }

            /// Returns a clause that says what a violation means, without naming the check.
            pub fn failure(self) -> &'static str {
                match self { $(Self::$check => $failure),* }
            }
        }
    };
}

check_ids! {
    AcksAllDurable "acks-all-durable" Lost
        "a record that was acknowledged with acks=all was lost",
    AnyAckDurable "any-ack-durable" Lost
        "an acknowledged record was lost",
    CommittedKept "committed-kept" Lost
        "a committed record was lost",
    LogMatching "log-matching" Inconsistent
        "two replicas have different records at the same offset",
    StrongIsr "strong-isr" Diverged
        "an in-sync replica lacks a committed record",
    WeakIsr "weak-isr" Diverged
        "a replica in the leader's ISR lacks a committed record",
    HighWatermarkMonotone "high-watermark-monotone" Inconsistent
        "a leader's high watermark moved back",
    OffsetBounds "offset-bounds" Inconsistent
        "a replica's offsets contradict each other",
    ReplicationQuorumSuperset "replication-quorum-superset" Inconsistent
        "a leader did not wait for a replica that can succeed it",
    AckOnMinIsr "ack-on-min-isr" Inconsistent
        "a record was acknowledged with too few replicas",
    SingleLeaderPerEpoch "single-leader-per-epoch" Inconsistent
        "a partition had two leaders in one epoch",
    LeaderCompleteness "leader-completeness" Lost
        "a new leader lacks a committed record",
    EpochCache "epoch-cache" Inconsistent
        "a replica's leader epochs do not match its log",
    EpochsMonotone "epochs-monotone" Inconsistent
        "an epoch moved back",
    FencedNotInIsr "fenced-not-in-isr" Inconsistent
        "a fenced or restarted broker was in an ISR",
    OffsetOrder "offset-order" Reordered
        "records were stored out of order",
    NoDuplicates "no-duplicates" Duplicated
        "a record was stored twice",
    ProducerSequences "producer-sequences" Inconsistent
        "an idempotent producer's sequence numbers have a gap",
    ReadCommitted "read-committed" Inconsistent
        "a read_committed consumer received an uncommitted record",
    AtomicTransactions "atomic-transactions" Inconsistent
        "only a part of a transaction took effect",
    TransactionsComplete "transactions-complete" Stalled
        "a decided transaction never completed",
    StableOffsetAdvances "stable-offset-advances" Stalled
        "an open transaction blocks read_committed consumers",
    ExactlyOnce "exactly-once" Inconsistent
        "an input record does not have exactly one output record",
    JustifiedFencing "fenced-for-a-reason" Inconsistent
        "a producer was fenced without a reason",
    NoForeignValues "no-foreign-values" Inconsistent
        "a consumer received a record that no producer had sent",
    PollOrder "poll-order" Inconsistent
        "a consumer received records out of order",
    NoPollSkip "no-poll-skip" Skipped
        "a consumer skipped a record",
    NoStaleCommit "no-stale-commit" Inconsistent
        "a consumer committed an offset for a partition that it did not own",
    FetchedOffset "fetched-offset" Reprocessed
        "a group's committed offset moved back",
    LatestOffset "latest-offset" Inconsistent
        "a partition's end offset moved back",
    OneOwnerPerPartition "one-owner-per-partition" Inconsistent
        "two members of a group worked on one partition at the same time",
    ProcessedAtLeastOnce "processed-at-least-once" Skipped
        "a group never processed a record",
    ProcessedAtMostOnce "processed-at-most-once" Reprocessed
        "a group processed a record twice",
    ShareOneHolder "share-one-holder" Inconsistent
        "a share group's record was locked or counted wrongly",
    ShareNoRedelivery "share-no-redelivery" Reprocessed
        "a share group received an acknowledged record again",
    ShareStartOffset "share-start-offset" Inconsistent
        "a share group moved past an unfinished record",
    ShareCompletes "share-completes" Stalled
        "a share group never finished a record",
    ElectionSafety "election-safety" Inconsistent
        "the controller quorum had two leaders in one epoch",
    SingleVotePerEpoch "single-vote-per-epoch" Inconsistent
        "a controller voted twice in one epoch",
    OneVoterChange "one-voter-change" Inconsistent
        "the controller quorum changed several voters in one step",
    MetadataLogMatching "metadata-log-matching" Inconsistent
        "two controllers have different metadata at the same offset",
    RetentionContract "retention-contract" Inconsistent
        "retention deleted a segment too early or too late",
    CompactionContract "compaction-contract" Inconsistent
        "compaction removed a record that it must keep",
    TombstoneHorizon "tombstone-horizon" Inconsistent
        "the time for the removal of a tombstone changed",
    ConsumerUpToDate "reader-up-to-date" Inconsistent
        "a consumer has an outdated value for a key",
    RecoveryPrefix "recovery-prefix" Inconsistent
        "a broker lost flushed records when it restarted",
    IndexMatchesScan "index-matches-scan" Inconsistent
        "a segment's index does not match its records",
    NoUnauthorizedRead "no-read-without-right" Inconsistent
        "a client read records without permission",
    RejectedWriteNotStored "refused-write-not-stored" Inconsistent
        "a broker stored a record although the client lacked the permission",
    AssertionsHold "assertions-hold" Inconsistent
        "an assertion in Tribunal failed",
    Healthy "healthy" ClientError
        "a client failed or stalled without any fault",
    Converges "converges" Stalled
        "the cluster did not recover after the last fault",
    TransactionBoundaries "transaction-boundaries" Inconsistent
        "a record or a marker ended up in another transaction",
    CoordinatorCommits "coordinator-commits" Inconsistent
        "a coordinator confirmed a change before it was committed",
    ExposedGroupState "group-state" Inconsistent
        "a group's state does not match its members",
    ValidAssignment "valid-assignment" Inconsistent
        "a group did not assign a partition to exactly one member",
    LateResponses "late-responses" Inconsistent
        "an outdated response took effect",
    QuorumCommits "quorum-commits" Inconsistent
        "the controller quorum committed a record without a majority",
    TimeoutContract "timeout-contract" Stalled
        "a timeout expired too early or too late",
    CleanupContract "cleanup-contract" Inconsistent
        "a broker did not clean up a log as its settings require",
    BoundedDamage "bounded-damage" Inconsistent
        "the damage exceeded what the settings permit",
    CallResults "call-results" Inconsistent
        "a client returned a wrong result to its application",
    RecoveryCompletes "recovery-completes" Stalled
        "a client could not finish its work after the faults had ended",
    FinalRead "final-read" Inconsistent
        "the final state of the cluster contradicts the results that clients received",
}
