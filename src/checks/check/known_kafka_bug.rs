//! Known bugs and pitfalls in Apache Kafka that the simulator reproduces because it follows Kafka's
//! behavior. Each of them was observed on Apache Kafka 4.3.0 and has a scenario in
//! `scenarios/found`. A pitfall contradicts no documentation of Kafka.
//!
//! A violation that a known bug causes does not fail the run, unless the scenario's expectation
//! names the check. The `excuse` module attributes a violation to a bug only if the events show the
//! bug's preconditions for the same subject. If a bug in replication loses a committed record, the
//! run still fails.

use std::fmt::{self, Display, Formatter};

/// A known bug or pitfall in Apache Kafka 4.3.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum KnownKafkaBug {
    /// A static member rejoined a Stable group between the two rebalances of a cooperative
    /// assignment.
    HalfAssigned,
    /// A topic was recreated, and a partition has two owners because the coordinator identifies
    /// topics by ID while the members use names.
    TwoOwners,
    /// A topic was recreated, and the group's offset from the deleted topic was committed for the
    /// new topic.
    SkippedAtFirst,
    /// A leader with no state for a producer accepts a first batch with any sequence number
    /// (KAFKA-14359).
    AnyFirstSequence,
    /// A leader remembers only a producer's last five batches. The producer resends earlier batches
    /// in a new epoch, so they are stored twice.
    StoredTwice,
    /// A leader never responds to a WriteTxnMarkers request for several transactions if the last
    /// transaction wrote to a deleted topic.
    UnansweredMarkers,
    /// Changing `min.insync.replicas` cleared both the eligible leader replicas and the last known
    /// leader of an offline partition, so the controller has no replica to elect.
    NoEligibleLeader,
    /// A transactional producer reused the sequence numbers of a failed batch, and that batch
    /// reached the broker late. A record is then stored twice. Before transaction version 2, a
    /// record of the next transaction can also be acknowledged but not stored.
    ReusedSequence,
    /// A JoinGroup request from an earlier rebalance arrived late, so the coordinator did not wait
    /// for the member to revoke its partitions.
    LateJoin,
    /// A commit arrived after its partition had moved to another member. The member had kept its
    /// epoch because it still had other partitions to revoke (KIP-848).
    CommitAfterHandover,
    /// A transaction coordinator that had been replaced rejected a producer's current epoch.
    FormerCoordinator,
    /// The coordinator moved after a group was downgraded to the classic protocol, so the pending
    /// rebalance never happened.
    LostDowngradeRebalance,
    /// The quorum leader resigned before it had replicated its own removal from the voters. It no
    /// longer stands for election, and it rejects the other candidates because their logs are
    /// shorter.
    RemovedLeader,
    /// A retried write moved the stored start offset of a share partition backward. The share
    /// coordinator had already discarded the state of the records in between, so the next partition
    /// leader delivered them again.
    StaleShareWrite,
    /// A request to initialize a share partition arrived after a repeated request had succeeded,
    /// and discarded the group's stored state. The next partition leader applied
    /// `share.auto.offset.reset` again.
    LateShareInitialization,
    /// The controller applied a delayed AlterPartition request after it had rejected the retry. The
    /// leader had already stopped waiting for the replica that the request adds to the ISR.
    LateIsrChange,
    /// A group coordinator that had been replaced returned an outdated committed offset, so an
    /// application with exactly-once processing wrote a second output for the same input.
    StaleOffset,
    /// A request timed out after the delivery timeout of its batch, so the producer started a new
    /// epoch and resent later batches that the leader had already received (KAFKA-14397).
    ResentInNewEpoch,
    /// A restarted broker remembers only a producer's last batch. The producer resends the earlier
    /// unacknowledged batches in a new epoch, so they are stored twice.
    ForgottenBatches,
    /// A leader discarded its pending ISR expansion when the metadata of its previous change
    /// arrived, and stopped waiting for a replica that the controller then added to the ISR.
    DiscardedIsrProposal,
    /// A KIP-848 member retried the commit before a revocation with the positions of a later poll,
    /// and crashed before it had processed that poll.
    EarlyAutoCommit,
    /// A KIP-848 member took a partition while a heartbeat that omitted it was in flight, so the
    /// coordinator treated the partition as revoked.
    RetriedHeartbeat,
    /// A KIP-848 group has only classic members, whose heartbeats start no new assignment.
    OnlyClassicMembers,
    /// A leader missed another broker's epoch, and still counted records that a follower had
    /// truncated in that epoch.
    StaleFollowerProgress,
    /// A reassignment removed every eligible leader replica, and the controller still waits for them.
    RemovedEligibleReplica,
    /// A new transaction coordinator wrote markers for a decision that the next coordinator lacked.
    PartialCommit,
    /// A transaction coordinator skipped the marker of a partition that had no leader (KAFKA-20734).
    SkippedMarker,
}

impl KnownKafkaBug {
    /// All known bugs.
    pub const ALL: &[Self] = &[
        Self::HalfAssigned,
        Self::TwoOwners,
        Self::SkippedAtFirst,
        Self::AnyFirstSequence,
        Self::StoredTwice,
        Self::UnansweredMarkers,
        Self::NoEligibleLeader,
        Self::ReusedSequence,
        Self::LateJoin,
        Self::CommitAfterHandover,
        Self::FormerCoordinator,
        Self::LostDowngradeRebalance,
        Self::RemovedLeader,
        Self::StaleShareWrite,
        Self::LateShareInitialization,
        Self::LateIsrChange,
        Self::StaleOffset,
        Self::ResentInNewEpoch,
        Self::ForgottenBatches,
        Self::DiscardedIsrProposal,
        Self::EarlyAutoCommit,
        Self::RetriedHeartbeat,
        Self::OnlyClassicMembers,
        Self::StaleFollowerProgress,
        Self::RemovedEligibleReplica,
        Self::PartialCommit,
        Self::SkippedMarker,
    ];

    /// Returns the bug that a results file names. Earlier releases stored the former names of six
    /// scenarios.
    #[must_use]
    pub fn from_stored_name(name: &str) -> Option<Self> {
        match name {
            "found/static-half-way" => Some(Self::HalfAssigned),
            "found/made-again-two-owners" => Some(Self::TwoOwners),
            "found/made-again-skipped" => Some(Self::SkippedAtFirst),
            "found/sixth-first" => Some(Self::AnyFirstSequence),
            "found/stored-twice" => Some(Self::StoredTwice),
            "found/downgrade-loses-one" => Some(Self::LostDowngradeRebalance),
            _ => Self::ALL.iter().copied().find(|bug| bug.scenario_name() == name),
        }
    }

    /// Returns the name of the scenario that demonstrates the bug, in the form that `tribunal run`
    /// accepts. The name also identifies the bug in JSON and in results files.
    #[must_use]
    pub fn scenario_name(self) -> &'static str {
        match self {
            Self::HalfAssigned => "found/static-member-crash",
            Self::TwoOwners => "found/recreated-topic-two-owners",
            Self::SkippedAtFirst => "found/recreated-topic-skipped",
            Self::AnyFirstSequence => "found/sixth-batch-first",
            Self::StoredTwice => "found/idempotent-duplicates",
            Self::UnansweredMarkers => "found/unanswered-markers",
            Self::NoEligibleLeader => "found/min-isr-lowered",
            Self::ReusedSequence => "found/reused-sequence",
            Self::LateJoin => "found/late-join",
            Self::CommitAfterHandover => "found/commit-after-handover",
            Self::FormerCoordinator => "found/former-coordinator",
            Self::LostDowngradeRebalance => "found/group-downgrade",
            Self::RemovedLeader => "found/removed-leader",
            Self::StaleShareWrite => "found/stale-share-write",
            Self::LateShareInitialization => "found/late-share-initialization",
            Self::LateIsrChange => "found/late-isr-change",
            Self::StaleOffset => "found/stale-offset",
            Self::ResentInNewEpoch => "found/resent-in-new-epoch",
            Self::ForgottenBatches => "found/forgotten-batches",
            Self::DiscardedIsrProposal => "found/discarded-isr-proposal",
            Self::EarlyAutoCommit => "found/early-auto-commit",
            Self::RetriedHeartbeat => "found/retried-heartbeat",
            Self::OnlyClassicMembers => "found/only-classic-members",
            Self::StaleFollowerProgress => "found/stale-follower-progress",
            Self::RemovedEligibleReplica => "found/removed-eligible-replica",
            Self::PartialCommit => "found/partial-commit",
            Self::SkippedMarker => "found/skipped-marker",
        }
    }

    fn description(self) -> &'static str {
        match self {
            Self::HalfAssigned => {
                "a static member rejoined during a rebalance, which left a partition without an \
                 owner"
            }
            Self::ResentInNewEpoch => {
                "a batch timed out, so the producer resent later batches in a new epoch, in which \
                 the leader could not recognize them"
            }
            Self::ForgottenBatches => {
                "a restarted broker recognized only a producer's last batch, so the earlier ones \
                 were stored twice"
            }
            Self::DiscardedIsrProposal => {
                "a leader discarded its pending request to add a replica to the ISR, and the \
                 controller still applied it"
            }
            Self::EarlyAutoCommit => {
                "a retried auto-commit included records that were never processed"
            }
            Self::RetriedHeartbeat => {
                "a member took a partition during a heartbeat, and the partition got a second owner"
            }
            Self::OnlyClassicMembers => {
                "a KIP-848 group with only classic members got no new assignment after a change"
            }
            Self::StaleFollowerProgress => {
                "a reelected leader committed records that an in-sync follower had truncated"
            }
            Self::RemovedEligibleReplica => {
                "a broker stayed eligible for election after its replica had been removed"
            }
            Self::SkippedMarker => {
                "a transaction completed without the marker of a partition that had no leader"
            }
            Self::PartialCommit => {
                "a transaction coordinator acted on an uncommitted decision, which was then lost"
            }
            Self::RemovedLeader => {
                "the quorum leader resigned while it was being removed from the voters, and no new \
                 leader was elected"
            }
            Self::StaleShareWrite => {
                "a retried write moved a share group's start offset backward, so records were \
                 delivered again"
            }
            Self::LateShareInitialization => {
                "a request to initialize a share partition arrived late and discarded its stored \
                 state"
            }
            Self::LateIsrChange => {
                "a late request added a replica to the ISR after the leader had stopped waiting \
                 for that replica"
            }
            Self::StaleOffset => {
                "a former group coordinator returned a stale offset in its OffsetFetch response"
            }
            Self::TwoOwners => {
                "a topic was recreated, and two members temporarily read the same partition"
            }
            Self::SkippedAtFirst => {
                "a topic was recreated, and a consumer group skipped its first records"
            }
            Self::AnyFirstSequence => {
                "a new leader accepted a producer's later batch before the earlier batches"
            }
            Self::StoredTwice => {
                "a producer started a new epoch, and its records were stored twice"
            }
            Self::UnansweredMarkers => {
                "a topic was deleted, and other transactions stalled until a request timed out"
            }
            Self::NoEligibleLeader => {
                "min.insync.replicas was changed while a partition was offline, which left it \
                 without a leader"
            }
            Self::ReusedSequence => {
                "a producer reused the sequence numbers of a batch that had timed out and was \
                 stored late"
            }
            Self::LateJoin => {
                "a JoinGroup request arrived late, and two members temporarily owned the same \
                 partition"
            }
            Self::CommitAfterHandover => {
                "a commit arrived late and was stored after its partition had moved to another \
                 member"
            }
            Self::FormerCoordinator => {
                "a former transaction coordinator fenced a producer because of its outdated state"
            }
            Self::LostDowngradeRebalance => {
                "a coordinator moved after a group downgrade, which left a partition without an \
                 owner"
            }
        }
    }
}

impl Display for KnownKafkaBug {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let is_pitfall =
            matches!(self, Self::LateJoin | Self::CommitAfterHandover | Self::FormerCoordinator);
        let noun = if is_pitfall { "pitfall" } else { "bug" };
        write!(
            f,
            "known {noun} in Apache Kafka: {} (tribunal run {})",
            self.description(),
            self.scenario_name()
        )
    }
}
