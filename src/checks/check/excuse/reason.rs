//! The reasons for which a violation can be excused.

use std::fmt::{self, Display, Formatter};

use crate::check::KnownKafkaBug;
use tribunal_model::ids::Step;

/// The reason why a violation does not fail a run, and the events that justify it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Excuse {
    pub reason: ExcuseReason,
    /// The steps of the justifying events. The list is never empty.
    pub evidence: Vec<Step>,
}

impl Excuse {
    /// Returns an excuse, or `None` if there is no evidence for it.
    pub(super) fn citing(reason: impl Into<ExcuseReason>, evidence: &[Step]) -> Option<Self> {
        (!evidence.is_empty()).then(|| Self { reason: reason.into(), evidence: evidence.to_vec() })
    }
}

macro_rules! reasons {
    ($($variant:ident $name:literal $text:literal,)*) => {
        /// A situation in which Apache Kafka does not provide a property.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum ExcuseReason {
            /// Apache Kafka has the same bug.
            KnownBug(KnownKafkaBug),
            $(#[doc = concat!("The property is not guaranteed, because ", $text, ".")] $variant,)*
        }

        impl ExcuseReason {
            /// Every reason that is not a known bug.
            #[doc(hidden)]
            pub const WITHOUT_BUG: &[Self] = &[$(Self::$variant),*];

            /// Returns the reason as it appears in JSON and in a run's conclusion. A known bug has
            /// the name of its scenario.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    Self::KnownBug(bug) => bug.scenario_name(),
                    $(Self::$variant => $name,)*
                }
            }
        }

        impl Display for ExcuseReason {
            fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
                match self {
                    Self::KnownBug(bug) => bug.fmt(f),
                    $(Self::$variant => f.write_str($text),)*
                }
            }
        }
    };
}

reasons! {
    UncleanElection "unclean-election" "unclean.leader.election.enable=true allowed the election of a replica outside the ISR",
    UncleanShutdowns "unclean-shutdowns" "every eligible replica had an unclean shutdown (KIP-966)",
    LostDisks "lost-disks" "min.insync.replicas or more replicas lost data on disk at the same time",
    LostVoterDisks "lost-voter-disks" "at least half of the quorum voters lost data on disk",
    LostState "lost-state" "a log that the subject depends on lost committed records",
    Retry "retry-without-idempotence" "a request of a producer without idempotence was resent",
    NewProducerEpoch "new-producer-epoch" "the producer resent a batch in a new epoch after an earlier batch had expired (KIP-360)",
    RemovedProducerState "removed-producer-state" "retention or compaction removed the first copy before the retry arrived",
    RecreatedTopic "recreated-topic" "the record was queued for a topic that was then deleted and recreated",
    SharedEpoch "shared-producer-epoch" "consecutive transactions share a producer epoch before transaction.version 2 (KIP-890)",
    LateCommit "late-commit" "a commit arrived after a later commit and moved the group's offset backward",
    RepeatedReset "repeated-offset-reset" "share.auto.offset.reset applies again until the group has acknowledged a record",
    ActiveFault "active-fault" "a fault still affects a link that is needed for the recovery",
    DeniedAccess "denied-access" "authentication or authorization failed for a process that is needed for the recovery",
    DelayedRequest "delayed-request" "a request of a producer without idempotence was delayed while another broker was the leader",
    LateHeartbeat "late-heartbeat" "a delayed heartbeat made the coordinator release a partition that the member had since received (KIP-848)",
    StaleRejection "stale-rejection" "a former leader rejected a batch as out of order, so the producer resent its batches in a new epoch (KIP-360)",
    MissedMarker "missed-marker" "a replica lagged for longer than delete.retention.ms, so compaction removed a commit marker before the replica fetched it",
    RestartedGroupLeader "restarted-group-leader" "the static group leader restarted after the partition was added, and kept the old assignment (KIP-814)",
    ReconvertedGroup "reconverted-group" "the group was converted to the classic protocol and back before a member had revoked the partition (KIP-848)",
    OffsetReset "offset-reset" "auto.offset.reset replaced a missing or out-of-range position",
    ExpiredOffset "expired-offset" "the group's committed offset expired after offsets.retention.minutes",
    MissedTombstone "missed-tombstone" "a replica lagged for longer than delete.retention.ms, so compaction removed a tombstone before the replica fetched it",
    MissedDeletion "missed-deletion" "a later leader was fenced during DeleteRecords, or restarted without a checkpoint of the new log start offset (KIP-107)",
    CorruptSegment "corrupt-segment" "the leader's disk corrupted a segment, and a broker does not verify the batches that it serves",
    InheritedEpoch "inherited-leader-epoch" "the consumer has a higher leader epoch from a deleted topic with the same name, so it ignores the new topic's leader (KIP-320)",
    ForgottenBatch "forgotten-batch" "a leader remembers only five batches of a producer, or one after a restart, so it rejects the retry of an earlier batch until delivery.timeout.ms expires",
}

impl ExcuseReason {
    #[must_use]
    pub fn known_bug(self) -> Option<KnownKafkaBug> {
        if let Self::KnownBug(bug) = self { Some(bug) } else { None }
    }
}

impl From<KnownKafkaBug> for ExcuseReason {
    fn from(bug: KnownKafkaBug) -> Self {
        Self::KnownBug(bug)
    }
}
