//! Tracks when the cluster last did something that was not a repetition.

use crate::clock::Clock;
use tribunal_model::context::LastActivity;
use tribunal_model::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, GroupFact, GroupId, LogFact, MessageFacts,
    NetworkFact, OFFSETS_TOPIC, Purpose, RaftFact, ReplicaFact, ShareFact, WorldFact,
};
use tribunal_model::ids::{Offset, Step, TopicId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The time that a disruption gets to spread through the cluster. The same time must then pass
/// again before a skip.
const SETTLING_TIME: Duration = Duration::from_secs(30);
/// The time without traffic before a skip, which covers two fetches with the default wait.
const QUIET_TIME: Duration = Duration::from_millis(1_100);

enum EventKind {
    /// An event that an idle cluster emits again and again.
    Repetition,
    /// An event that belongs to the normal work of a healthy cluster.
    Traffic,
    /// A fault, or a change of the metadata or of a group.
    Disruption,
}

#[derive(Clone, Debug)]
pub(crate) struct Activity {
    /// The time at which the simulator next tries to skip.
    pub next_attempt: Instant,
    /// The time and the step of the last event that was not a repetition.
    pub traffic: (Instant, Step),
    commit: Instant,
    settled: Option<(Instant, Step)>,
    offsets_topic: Option<TopicId>,
    committed: SortedMap<(GroupId, TopicPartition), Offset>,
}

impl Activity {
    pub fn new() -> Self {
        Self {
            next_attempt: Instant::ZERO,
            traffic: (Instant::ZERO, Step(0)),
            commit: Instant::ZERO,
            settled: None,
            offsets_topic: None,
            committed: SortedMap::new(),
        }
    }

    /// Starts tracking a run that has not skipped any time so far.
    pub fn starting_at(now: Instant, offsets_topic: Option<TopicId>) -> Self {
        Self {
            next_attempt: now.plus(SETTLING_TIME),
            traffic: (now, Step(0)),
            offsets_topic,
            ..Self::new()
        }
    }

    pub fn observe(&mut self, event: &Event) {
        let wait = match self.classify(event) {
            EventKind::Repetition => return,
            EventKind::Traffic => QUIET_TIME,
            EventKind::Disruption => {
                self.settled = None;
                SETTLING_TIME
            }
        };
        self.traffic = (event.at, event.step);
        self.next_attempt = self.next_attempt.max(event.at.plus(wait));
    }

    /// Treats the next commit of each offset as traffic, because a commit that a command causes is
    /// not repeated.
    pub fn expect_commits(&mut self) {
        self.committed.clear();
    }

    /// Returns whether the cluster has settled. Otherwise, it counts as settled from now, and the
    /// attempt is postponed. A timer that a backward clock jump has stopped starts again at
    /// `clocks_caught_up`, which counts as a disruption.
    pub fn settle(&mut self, next_step: Step, clocks_caught_up: Instant) -> bool {
        if self.settled.is_some_and(|(at, _)| at > clocks_caught_up) {
            return true;
        }
        self.settled = Some((self.next_attempt, next_step));
        self.next_attempt = self.next_attempt.plus(SETTLING_TIME);
        false
    }

    /// Converts the times to a process's clocks.
    pub fn in_local_time(&self, clock: &Clock) -> LastActivity {
        let (settled, settled_step) = self.settled.unwrap_or(self.traffic);
        LastActivity {
            traffic: clock.mono(self.traffic.0),
            traffic_wall: clock.wall(self.traffic.0),
            commit: clock.mono(self.commit),
            settled: clock.mono(settled),
            settled_step,
        }
    }

    fn classify(&mut self, event: &Event) -> EventKind {
        let repetition_if =
            |is_repeated| if is_repeated { EventKind::Repetition } else { EventKind::Traffic };
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                repetition_if(is_routine(message))
            }
            Fact::Network(NetworkFact::MessageDelivered { .. })
            | Fact::Raft(
                RaftFact::MetadataCommitted { .. }
                | RaftFact::MetadataApplied { .. }
                | RaftFact::SnapshotTaken { .. },
            )
            | Fact::Client(
                ClientFact::MetadataRefreshed { .. }
                | ClientFact::CommitInvoked { .. }
                | ClientFact::CommitAnswered { .. },
            )
            | Fact::Log(LogFact::HighWatermarksCheckpointed { .. }) => EventKind::Repetition,
            // A record in these two logs that changes anything also has an event of the controller
            // or the coordinator.
            Fact::Log(
                LogFact::RecordsAppended { partition, .. }
                | LogFact::RecordsReplicated { partition, .. }
                | LogFact::LogFlushed { partition, .. },
            )
            | Fact::Replica(
                ReplicaFact::HighWatermarkAdvanced { partition, .. }
                | ReplicaFact::HighWatermarkLearned { partition, .. }
                | ReplicaFact::FollowerProgressed { partition, .. }
                | ReplicaFact::ProduceCommitted { partition, .. },
            ) => {
                let is_commit = Some(partition.topic) == self.offsets_topic;
                if is_commit && matches!(event.fact, Fact::Log(LogFact::RecordsAppended { .. })) {
                    self.commit = event.at;
                }
                repetition_if(is_commit || *partition == TopicPartition::METADATA)
            }
            Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. }) => {
                repetition_if(
                    self.committed.insert((group.clone(), *partition), *offset) == Some(*offset),
                )
            }
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if topic.name == OFFSETS_TOPIC =>
            {
                self.offsets_topic = Some(topic.id);
                EventKind::Disruption
            }
            Fact::World(WorldFact::IdleTimeSkipped { .. } | WorldFact::TokenRefreshed { .. }) => {
                EventKind::Traffic
            }
            Fact::World(_)
            | Fact::Fault(_)
            | Fact::Controller(_)
            | Fact::Raft(_)
            | Fact::Group(_)
            | Fact::Network(NetworkFact::MessageDropped { .. } | NetworkFact::MessageHeld { .. })
            | Fact::Client(
                ClientFact::PollOverdue { .. }
                | ClientFact::MembershipLost { .. }
                | ClientFact::GroupLeft { .. }
                | ClientFact::Subscribed { .. },
            )
            | Fact::Share(
                ShareFact::ShareMemberJoined { .. }
                | ShareFact::ShareMemberLeft { .. }
                | ShareFact::ShareAssignmentDecided { .. }
                | ShareFact::ShareMembershipFailed { .. },
            ) => EventKind::Disruption,
            _ => EventKind::Traffic,
        }
    }
}

fn is_routine(message: &MessageFacts) -> bool {
    use ApiKey::{
        BrokerHeartbeat, ConsumerGroupHeartbeat, Fetch, Heartbeat, Metadata, OffsetCommit,
        ShareFetch, ShareGroupHeartbeat,
    };
    matches!(
        message.api,
        Fetch
            | ShareFetch
            | BrokerHeartbeat
            | Heartbeat
            | ConsumerGroupHeartbeat
            | ShareGroupHeartbeat
            | Metadata
            | OffsetCommit
    ) && message.error.is_none()
        && (message.batches == 0 || message.purpose != Purpose::Client)
}
