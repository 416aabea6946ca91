//! Known bugs in Apache Kafka that the simulator reproduces because it follows Kafka's behavior. Each bug was observed on Apache
//! Kafka 4.3.0 and has a scenario in `scenarios/found`.
//!
//! A check that encounters a known bug reports the bug without failing the run. The check's status is `not-promised`, unless the
//! scenario's expectation names the check. Before a check attributes a violation to a known bug, it must verify all preconditions
//! of that bug, so that other bugs are not masked.

use std::fmt::{self, Display, Formatter};

/// A known bug in Apache Kafka 4.3.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum KafkaFault {
    /// A static member rejoined a Stable group between the two rebalances of a cooperative assignment.
    HalfAssigned,
    /// A topic was recreated, and a partition has two owners because the coordinator identifies topics by ID while the members use
    /// names.
    TwoOwners,
    /// A topic was recreated, and the group's offset from the deleted topic was committed for the new topic.
    SkippedAtFirst,
    /// A leader with no state for a producer accepts a first batch with any sequence number (KAFKA-14359).
    AnyFirstSequence,
    /// A leader remembers only a producer's last five batches. The producer resends earlier batches in a new epoch, so they are
    /// stored twice.
    StoredTwice,
    /// A leader never responds to a WriteTxnMarkers request for several transactions if the last transaction wrote to a deleted
    /// topic.
    UnansweredMarkers,
    /// Changing `min.insync.replicas` cleared both the eligible leader replicas and the last known leader of an offline partition,
    /// so the controller has no replica to elect.
    NoEligibleLeader,
}

impl KafkaFault {
    /// All known bugs.
    pub const ALL: &[Self] = &[
        Self::HalfAssigned,
        Self::TwoOwners,
        Self::SkippedAtFirst,
        Self::AnyFirstSequence,
        Self::StoredTwice,
        Self::UnansweredMarkers,
        Self::NoEligibleLeader,
    ];

    /// Returns the name of the scenario that demonstrates the bug, in the form that `tribunal run` accepts.
    #[must_use]
    pub fn story(self) -> &'static str {
        match self {
            Self::HalfAssigned => "found/static-half-way",
            Self::TwoOwners => "found/made-again-two-owners",
            Self::SkippedAtFirst => "found/made-again-skipped",
            Self::AnyFirstSequence => "found/sixth-first",
            Self::StoredTwice => "found/stored-twice",
            Self::UnansweredMarkers => "found/unanswered-markers",
            Self::NoEligibleLeader => "found/min-isr-lowered",
        }
    }

    fn sentence(self) -> &'static str {
        match self {
            Self::HalfAssigned => "a static member rejoined during a rebalance, which left a partition without an owner",
            Self::TwoOwners => "a topic was recreated, and two members temporarily read the same partition",
            Self::SkippedAtFirst => "a topic was recreated, and a consumer group skipped its first records",
            Self::AnyFirstSequence => "a new leader accepted a producer's later batch before the earlier batches",
            Self::StoredTwice => "a producer started a new epoch, and its records were stored twice",
            Self::UnansweredMarkers => "a topic was deleted, and other transactions stalled until a request timed out",
            Self::NoEligibleLeader => {
                "min.insync.replicas was changed while a partition was offline, which left it without a leader"
            }
        }
    }
}

impl Display for KafkaFault {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "known bug in Apache Kafka: {} (tribunal run {})", self.sentence(), self.story())
    }
}
