//! Finds the next or previous event of a given kind. The terminal UI uses these searches for the
//! `[` and `]` keys and for the markers on its timeline.

use tribunal_model::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, LogFact, NetworkFact, RaftFact,
    ReplicaFact, WorldFact,
};
use tribunal_model::ids::{Step, TopicPartition};

macro_rules! kinds {
    ($($(#[doc = $doc:literal])+ $kind:ident $name:literal,)*) => {
        /// A kind of event to search for.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind { $($(#[doc = $doc])+ $kind),* }

        impl Kind {
            /// All kinds, in menu order.
            pub const ALL: [Self; 17] = [$(Self::$kind),*];

            /// Returns the name that menus show for this kind.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$kind => $name),* }
            }
        }
    };
}

kinds! {
    /// A partition leader was elected.
    Election "election",
    /// A process crashed, halted or restarted.
    Crash "crash or restart",
    /// A fault began or ended.
    Fault "fault start or end",
    /// A high watermark advanced.
    HighWatermark "high watermark",
    /// A log was truncated.
    Truncation "truncation",
    /// An ISR was proposed or adopted.
    Isr "ISR change",
    /// A record was acknowledged.
    Acknowledgement "acknowledgment",
    /// A batch was appended to a log.
    Append "append",
    /// A message was lost.
    Loss "lost message",
    /// A request was rejected.
    Refusal "rejected request",
    /// A poll returned records.
    Poll "poll with records",
    /// A send failed or had an unknown outcome.
    Unknown "unsuccessful send",
    /// The metadata quorum's leader or voter set changed.
    Quorum "quorum change",
    /// A disk failed or lost data, or a log or log directory went offline as a result.
    Disk "disk fault or loss",
    /// A broker registered, was fenced or unfenced, or began shutting down.
    Membership "fencing or registration",
    /// A group's state, assignment or membership changed, or a commit was rejected.
    Group "rebalance",
    /// Retention or compaction removed records.
    LetGo "retention or compaction",
}

impl Kind {
    /// Returns whether an event is of this kind. Appends, truncations and high watermark changes in
    /// the metadata log never match.
    #[must_use]
    pub fn matches(self, event: &Event) -> bool {
        let is_data = |partition: &TopicPartition| *partition != TopicPartition::METADATA;
        match (self, &event.fact) {
            (Self::Election, Fact::Controller(ControllerFact::LeaderElected { .. }))
            | (
                Self::Crash,
                Fact::World(
                    WorldFact::ProcessCrashed { .. }
                    | WorldFact::ProcessHalted { .. }
                    | WorldFact::AssertionFailed { .. },
                ),
            )
            | (
                Self::Fault,
                Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultHealed { .. }),
            )
            | (Self::Acknowledgement, Fact::Client(ClientFact::SendAcknowledged { .. }))
            | (
                Self::Loss,
                Fact::Network(NetworkFact::MessageDropped { .. } | NetworkFact::MessageHeld { .. }),
            )
            | (Self::Refusal, Fact::Replica(ReplicaFact::RequestRefused { .. }))
            | (
                Self::Unknown,
                Fact::Client(
                    ClientFact::SendUnknown { .. }
                    | ClientFact::SendFailed { .. }
                    | ClientFact::SendRefused { .. },
                ),
            ) => true,
            (
                Self::Quorum,
                Fact::Raft(
                    RaftFact::QuorumLeaderElected { .. }
                    | RaftFact::QuorumLeaderResigned { .. }
                    | RaftFact::VotersChanged { .. }
                    | RaftFact::SnapshotInstalled { .. },
                ),
            )
            | (
                Self::Disk,
                Fact::World(
                    WorldFact::DiskLost { .. }
                    | WorldFact::DiskReplaced { .. }
                    | WorldFact::DiskCorrupted { .. }
                    | WorldFact::DiskFaulted { .. },
                )
                | Fact::Log(
                    LogFact::LogFenced { .. }
                    | LogFact::LogRefused { .. }
                    | LogFact::LogDirectoryFailed { .. },
                ),
            )
            | (
                Self::Membership,
                Fact::Controller(
                    ControllerFact::BrokerFenced { .. }
                    | ControllerFact::BrokerUnfenced { .. }
                    | ControllerFact::BrokerRegistered { .. }
                    | ControllerFact::BrokerShuttingDown { .. }
                    | ControllerFact::UncleanShutdownFound { .. },
                ),
            ) => true,
            (
                Self::Group,
                Fact::Group(
                    GroupFact::GroupStateChanged { .. }
                    | GroupFact::AssignmentDecided { .. }
                    | GroupFact::MemberJoined { .. }
                    | GroupFact::MemberLeft { .. }
                    | GroupFact::MemberFenced { .. }
                    | GroupFact::CommitRefused { .. }
                    | GroupFact::CoordinatorLoaded { .. },
                ),
            )
            | (
                Self::LetGo,
                Fact::Log(LogFact::SegmentDeleted { .. } | LogFact::SegmentCleaned { .. }),
            ) => true,
            // The first start of a process is not a restart.
            (Self::Crash, Fact::World(WorldFact::ProcessStarted { incarnation })) => {
                incarnation.0 > 1
            }
            (
                Self::HighWatermark,
                Fact::Replica(
                    ReplicaFact::HighWatermarkAdvanced { partition, .. }
                    | ReplicaFact::HighWatermarkLearned { partition, .. },
                ),
            )
            | (Self::Truncation, Fact::Log(LogFact::LogTruncated { partition, .. }))
            | (
                Self::Isr,
                Fact::Replica(
                    ReplicaFact::IsrAdopted { partition, .. }
                    | ReplicaFact::IsrProposed { partition, .. },
                ),
            )
            | (
                Self::Append,
                Fact::Log(
                    LogFact::RecordsAppended { partition, .. }
                    | LogFact::RecordsReplicated { partition, .. },
                ),
            ) => is_data(partition),
            (Self::Poll, Fact::Client(ClientFact::PollReturned { poll })) => {
                !poll.records.is_empty()
            }
            _ => false,
        }
    }
}

/// Returns the step of the first event after `from` that satisfies `predicate`.
pub fn next(events: &[Event], from: Step, predicate: impl Fn(&Event) -> bool) -> Option<Step> {
    let after = usize::try_from(from.0).ok()?.checked_add(1)?;
    events.get(after..)?.iter().find(|event| predicate(event)).map(|event| event.step)
}

/// Returns the step of the last event before `from` that satisfies `predicate`.
pub fn previous(events: &[Event], from: Step, predicate: impl Fn(&Event) -> bool) -> Option<Step> {
    let before = usize::try_from(from.0).ok()?.min(events.len());
    events.get(..before)?.iter().rev().find(|event| predicate(event)).map(|event| event.step)
}

/// Returns the steps of all key events, in order.
#[must_use]
pub fn key_events(events: &[Event]) -> Vec<Step> {
    events.iter().filter(|event| event.is_key_event()).map(|event| event.step).collect()
}
