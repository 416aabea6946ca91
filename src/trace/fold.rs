//! Keeps the output of a run short by collapsing some key events into summary lines.
//!
//! Setup events are always collapsed, as is routine activity on internal topics. All other key
//! events are shown if they fit within the line limit. If there are too many events, routine events
//! are collapsed first, followed by more important events. For each kind of routine event, the
//! first occurrences stay visible. For each kind of non-routine event, the first and last
//! occurrences stay visible, and those in between are collapsed.
//!
//! Invariant: every key event belongs to exactly one [`Part`], and the parts are in chronological
//! order.

use tribunal_model::error::ErrorCode;
use tribunal_model::sorted::{SortedMap, SortedSet};

use crate::find;
use crate::narration::timeline::representative_event;
use tribunal_model::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, GroupState, LogFact, Names,
    RaftFact, ReplicaFact, SettleReason, ShareFact, TransactionFact, WorldFact,
};
use tribunal_model::event::{counted, event_at, is_internal};
use tribunal_model::ids::{Step, TopicId, TopicPartition};
use tribunal_model::time::Duration;

/// The default number of event lines. A user is unlikely to scroll through more lines than this.
pub const LINES: usize = 200;

/// The maximum number of event categories that a summary line lists.
const CATEGORIES_MAX: usize = 3;

/// Either a single event to show or a summary of several collapsed events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    Shown(Step),
    Folded(CollapsedEvents),
}

/// Two or more consecutive key events that are collapsed into one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CollapsedEvents {
    pub first: Step,
    pub last: Step,
    /// The number of key events from `first` to `last`.
    pub count: usize,
    /// The summary line, such as `setup: 3 brokers register, k1 is elected, orders is created`.
    pub text: String,
}

/// Returns the step of the first send or the first fault, whichever is earlier. All earlier events
/// belong to the setup of the cluster.
#[must_use]
pub fn first_activity(events: &[Event]) -> Option<Step> {
    let is_activity = |event: &&Event| {
        matches!(
            event.fact,
            Fact::Client(ClientFact::SendInvoked { .. })
                | Fact::Fault(FaultFact::FaultStruck { .. })
        )
    };
    events.iter().find(is_activity).map(|event| event.step)
}

/// Returns the last key event before the first send or fault (see [`first_activity`]).
#[must_use]
pub fn before_first_activity(events: &[Event]) -> Option<Step> {
    find::previous(events, first_activity(events)?, Event::is_key_event)
}

/// Divides a run's key events into individual events and summaries, and tries to fit them into
/// `lines` lines. The steps in `violations` are always shown, even if they are not key events.
#[must_use]
pub fn fold(events: &[Event], names: &Names, violations: &[Step], lines: usize) -> Vec<Part> {
    split_into_parts(
        &classify(events, names, violations, first_activity(events)),
        events,
        names,
        lines,
    )
}

/// Like [`fold`], but covers only the key events between the steps `after` (exclusive) and `until`.
/// The summary lines do not include any events after `until`.
#[must_use]
pub fn fold_between(
    events: &[Event],
    names: &Names,
    violations: &[Step],
    lines: usize,
    after: Option<Step>,
    until: Step,
) -> Vec<Part> {
    let prefix =
        events.get(..events.partition_point(|event| event.step <= until)).unwrap_or(events);
    let mut key_events = classify(prefix, names, violations, first_activity(events));
    key_events.retain(|key_event| after.is_none_or(|after| key_event.step > after));
    split_into_parts(&key_events, prefix, names, lines)
}

fn split_into_parts(
    key_events: &[KeyEvent],
    events: &[Event],
    names: &Names,
    lines: usize,
) -> Vec<Part> {
    let fitting =
        (0..=LIMITS.len()).map(Limits::after).find(|limits| limits.parts(key_events) <= lines);
    let limits = fitting.unwrap_or_else(|| Limits::after(LIMITS.len()));
    let mut parts = Vec::new();
    for run in key_events.chunk_by(|current, next| !limits.shows(current) && !limits.shows(next)) {
        match run {
            [] => {}
            // A summary of a single event would take as much space as the event itself.
            [key_event] => parts.push(Part::Shown(key_event.step)),
            [first, .., last] => {
                let text = describe(run, events, names);
                parts.push(Part::Folded(CollapsedEvents {
                    first: first.step,
                    last: last.step,
                    count: run.len(),
                    text,
                }));
            }
        }
    }
    parts
}

/// The category of an event. A summary line lists the categories in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum EventCategory {
    Fault,
    Recovery,
    Election,
    Isr,
    Truncation,
    /// A client's request failed.
    Failure,
    /// A server rejected a request.
    Rejection,
    /// An application could not process a record, or did not finish before its lock expired.
    Unprocessed,
    /// A share group archived records.
    Archiving,
    /// A consumer group completed a rebalance.
    Stable,
    /// Any other step of a rebalance.
    Rebalance,
    Idle,
    Sent,
    Read,
    Acknowledged,
    Processed,
    Commit,
    Replication,
    Internal,
    Other,
    Setup,
}

impl EventCategory {
    /// Returns this category's wording for a summary line, as a singular noun and a suffix.
    fn nouns(self) -> (&'static str, &'static str) {
        match self {
            Self::Fault => ("fault", ""),
            Self::Recovery => ("recovery", ""),
            Self::Election => ("election", ""),
            Self::Isr => ("ISR change", ""),
            Self::Truncation => ("truncation", ""),
            Self::Failure => ("failed request", ""),
            Self::Rejection => ("rejected request", ""),
            Self::Unprocessed => ("processing failure", ""),
            Self::Archiving => ("archiving step", ""),
            Self::Sent => ("record", " sent"),
            Self::Acknowledged => ("acknowledgment", ""),
            Self::Read => ("record", " read"),
            Self::Processed => ("record", " processed"),
            Self::Commit => ("offset commit step", ""),
            Self::Stable => ("completed rebalance", ""),
            Self::Rebalance => ("rebalance step", ""),
            Self::Replication => ("replication step", ""),
            Self::Idle => ("idle period", ""),
            Self::Internal => ("step", " on internal topics"),
            Self::Other => ("other step", ""),
            Self::Setup => ("setup step", ""),
        }
    }

    fn importance(self) -> Importance {
        match self {
            Self::Setup | Self::Internal => Importance::None,
            Self::Sent
            | Self::Acknowledged
            | Self::Read
            | Self::Processed
            | Self::Commit
            | Self::Rebalance
            | Self::Replication => Importance::Routine,
            Self::Stable | Self::Other | Self::Idle => Importance::Other,
            Self::Unprocessed | Self::Archiving => Importance::Key,
            Self::Fault
            | Self::Recovery
            | Self::Election
            | Self::Isr
            | Self::Truncation
            | Self::Failure
            | Self::Rejection => Importance::Key,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Importance {
    /// The event is never shown.
    None,
    Routine,
    Other,
    /// The event is collapsed only if the run has too many events of the same kind.
    Key,
    /// The event is always shown.
    Pinned,
}

struct KeyEvent {
    step: Step,
    category: EventCategory,
    importance: Importance,
    /// The number of events of the same kind that occur before or after this event, whichever is
    /// smaller. For a routine event, this field counts only the earlier events of the same kind. As
    /// a result, the output shows just one example of a record's path from producer to consumer.
    from_end: usize,
}

/// The number of events of each kind to show at the start of the run. For events that are not
/// routine, the same number of events is also shown at the end of the run.
#[derive(Clone, Copy)]
struct Limits {
    routine: usize,
    other: usize,
    key: usize,
}

/// The limits on the number of events shown, ordered from least to most restrictive.
const LIMITS: [(Importance, usize); 21] = [
    (Importance::Routine, 32),
    (Importance::Routine, 16),
    (Importance::Routine, 8),
    (Importance::Routine, 4),
    (Importance::Routine, 2),
    (Importance::Routine, 1),
    (Importance::Routine, 0),
    (Importance::Other, 32),
    (Importance::Other, 16),
    (Importance::Other, 8),
    (Importance::Other, 4),
    (Importance::Other, 2),
    (Importance::Other, 1),
    (Importance::Other, 0),
    (Importance::Key, 64),
    (Importance::Key, 32),
    (Importance::Key, 16),
    (Importance::Key, 8),
    (Importance::Key, 4),
    (Importance::Key, 2),
    (Importance::Key, 1),
];

impl Limits {
    /// Returns the limits that result from applying the first `count` entries of [`LIMITS`].
    fn after(count: usize) -> Self {
        let mut limits = Self { routine: usize::MAX, other: usize::MAX, key: usize::MAX };
        for (importance, limit) in LIMITS.into_iter().take(count) {
            match importance {
                Importance::Routine => limits.routine = limit,
                Importance::Other => limits.other = limit,
                Importance::Key => limits.key = limit,
                Importance::None | Importance::Pinned => {}
            }
        }
        limits
    }

    fn shows(self, key_event: &KeyEvent) -> bool {
        match key_event.importance {
            Importance::None => false,
            Importance::Routine => key_event.from_end < self.routine,
            Importance::Other => key_event.from_end < self.other,
            Importance::Key => key_event.from_end < self.key,
            Importance::Pinned => true,
        }
    }

    fn parts(self, key_events: &[KeyEvent]) -> usize {
        key_events.chunk_by(|current, next| !self.shows(current) && !self.shows(next)).count()
    }
}

fn classify(
    events: &[Event],
    names: &Names,
    violations: &[Step],
    first_activity: Option<Step>,
) -> Vec<KeyEvent> {
    let internal: SortedSet<TopicId> =
        names.topics().filter(|(_, name)| is_internal(name)).map(|(topic, _)| topic).collect();
    let violations: SortedSet<Step> = violations.iter().copied().collect();
    let first_activity = first_activity.unwrap_or(Step(0));
    let mut totals: SortedMap<u16, usize> = SortedMap::new();
    let mut key_events = Vec::new();
    let mut first_records = SortedSet::new();
    for event in
        events.iter().filter(|event| event.is_key_event() || violations.contains(&event.step))
    {
        let mut category = category(&event.fact);
        let is_internal =
            partition(&event.fact).is_some_and(|partition| internal.contains(&partition.topic));
        // Elections and truncations matter even for internal topics, because an election moves the
        // group coordinator and a truncation loses offset commits.
        if is_internal && !matches!(category, EventCategory::Election | EventCategory::Truncation) {
            category = EventCategory::Internal;
        }
        // Unfencing a broker before the first fault is part of setup, not a recovery.
        if event.step < first_activity
            && !matches!(
                category,
                EventCategory::Fault | EventCategory::Truncation | EventCategory::Failure
            )
        {
            category = EventCategory::Setup;
        }
        let is_first_record = matches!(
            category,
            EventCategory::Sent | EventCategory::Acknowledged | EventCategory::Read
        ) && first_records.insert(category);
        let is_pinned = is_first_record || violations.contains(&event.step);
        let importance = if is_pinned { Importance::Pinned } else { category.importance() };
        let earlier = totals.entry(event.fact.tag()).or_default();
        key_events.push(KeyEvent { step: event.step, category, importance, from_end: *earlier });
        *earlier += 1;
    }
    for key_event in
        key_events.iter_mut().filter(|key_event| key_event.importance != Importance::Routine)
    {
        let total = event_at(events, key_event.step)
            .and_then(|event| totals.get(&event.fact.tag()))
            .copied()
            .unwrap_or_default();
        key_event.from_end = key_event.from_end.min(total.saturating_sub(key_event.from_end + 1));
    }
    key_events
}

fn category(fact: &Fact) -> EventCategory {
    match fact {
        Fact::Client(fact) => client_category(fact),
        Fact::Group(fact) => match fact {
            GroupFact::CommitRefused { .. } | GroupFact::MemberFenced { .. } => {
                EventCategory::Rejection
            }
            GroupFact::OffsetCommitted { .. } => EventCategory::Commit,
            // Show one line per rebalance, when the group becomes stable.
            GroupFact::GroupStateChanged { state: GroupState::Stable, .. } => EventCategory::Stable,
            _ => EventCategory::Rebalance,
        },
        Fact::Share(fact) => share_category(fact),
        Fact::Transaction(fact) => match fact {
            TransactionFact::TransactionRefused { .. }
            | TransactionFact::TransactionTimedOut { .. } => EventCategory::Rejection,
            _ => EventCategory::Other,
        },
        Fact::Replica(fact) => match fact {
            // The initial leader of a new partition does not count as an election.
            ReplicaFact::BecameLeader { epoch, .. } if epoch.0 > 0 => EventCategory::Election,
            ReplicaFact::IsrProposed { .. } | ReplicaFact::IsrAdopted { .. } => EventCategory::Isr,
            ReplicaFact::IsrProposalRefused { .. }
            | ReplicaFact::RequestRefused { .. }
            | ReplicaFact::MarkersUnanswered { .. } => EventCategory::Rejection,
            ReplicaFact::ReplicaOffline { .. } => EventCategory::Fault,
            ReplicaFact::HighWatermarkAdvanced { .. }
            | ReplicaFact::HighWatermarkLearned { .. }
            | ReplicaFact::FollowerProgressed { .. }
            | ReplicaFact::ProduceCommitted { .. } => EventCategory::Replication,
            _ => EventCategory::Other,
        },
        Fact::Log(fact) => match fact {
            LogFact::RecordsAppended { .. } | LogFact::RecordsReplicated { .. } => {
                EventCategory::Replication
            }
            LogFact::LogTruncated { .. } => EventCategory::Truncation,
            LogFact::LogRecovered { .. } => EventCategory::Recovery,
            LogFact::LogFenced { .. }
            | LogFact::LogRefused { .. }
            | LogFact::LogDirectoryFailed { .. } => EventCategory::Fault,
            _ => EventCategory::Other,
        },
        Fact::Controller(fact) => {
            match fact {
                ControllerFact::LeaderElected { .. }
                | ControllerFact::ControllerActivated { .. } => EventCategory::Election,
                ControllerFact::BrokerFenced { .. }
                | ControllerFact::UncleanShutdownFound { .. } => EventCategory::Fault,
                ControllerFact::BrokerUnfenced { .. } => EventCategory::Recovery,
                // Brokers race to create an internal topic. An operator's error has its own event.
                ControllerFact::AdminRefused { code: ErrorCode::TopicAlreadyExists } => {
                    EventCategory::Internal
                }
                ControllerFact::RegistrationRefused { .. }
                | ControllerFact::AlterPartitionRefused { .. }
                | ControllerFact::AdminRefused { .. } => EventCategory::Rejection,
                _ => EventCategory::Other,
            }
        }
        Fact::Raft(
            RaftFact::QuorumLeaderElected { .. } | RaftFact::QuorumLeaderResigned { .. },
        ) => EventCategory::Election,
        Fact::Fault(FaultFact::FaultHealed { .. })
        | Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {}) => {
            EventCategory::Recovery
        }
        Fact::World(WorldFact::RunStarted { .. } | WorldFact::RunEnded { .. })
        | Fact::Raft(_)
        | Fact::Network(_) => EventCategory::Other,
        Fact::World(WorldFact::IdleTimeSkipped { .. }) => EventCategory::Idle,
        Fact::Fault(_) | Fact::World(_) => EventCategory::Fault,
    }
}

fn share_category(fact: &ShareFact) -> EventCategory {
    match fact {
        ShareFact::AcknowledgmentRefused { .. }
        | ShareFact::ShareStateTopicUnavailable { .. }
        | ShareFact::ShareMembershipFailed { .. } => EventCategory::Rejection,
        ShareFact::ShareAcknowledgmentFailed { .. }
        | ShareFact::ShareStartOffsetMovedBack { .. } => EventCategory::Failure,
        ShareFact::RecordsAcquired { .. } => EventCategory::Read,
        ShareFact::ShareRecordProcessed { .. } => EventCategory::Processed,
        ShareFact::ShareRecordFailed { .. }
        | ShareFact::RecordsSettled { why: SettleReason::LockExpired, .. } => {
            EventCategory::Unprocessed
        }
        ShareFact::SettlingStarted { .. } => EventCategory::Archiving,
        _ => EventCategory::Other,
    }
}

fn client_category(fact: &ClientFact) -> EventCategory {
    match fact {
        ClientFact::SendInvoked { .. } => EventCategory::Sent,
        ClientFact::SendAcknowledged { .. } => EventCategory::Acknowledged,
        ClientFact::PollReturned { .. } => EventCategory::Read,
        ClientFact::RecordProcessed { .. } => EventCategory::Processed,
        ClientFact::RecordFailed { .. } => EventCategory::Unprocessed,
        ClientFact::TruncationDetected { .. } => EventCategory::Truncation,
        ClientFact::CommitInvoked { .. } | ClientFact::CommitAnswered { code: None, .. } => {
            EventCategory::Commit
        }
        ClientFact::PositionSet { .. }
        | ClientFact::Subscribed { .. }
        | ClientFact::GroupJoined { .. }
        | ClientFact::GroupLeft { .. }
        | ClientFact::PartitionsAssigned { .. }
        | ClientFact::PartitionsRevoked { .. } => EventCategory::Rebalance,
        ClientFact::SendUnknown { .. }
        | ClientFact::SendFailed { .. }
        | ClientFact::SendRetried { .. }
        | ClientFact::SendRefused { .. }
        | ClientFact::ReadFailed { .. }
        | ClientFact::MembershipLost { .. }
        | ClientFact::PartitionsLost { .. }
        | ClientFact::PollOverdue { .. }
        | ClientFact::RecordGivenUp { .. }
        | ClientFact::AdminAnswered { code: Some(_), .. }
        | ClientFact::CommitAnswered { code: Some(_), .. } => EventCategory::Failure,
        _ => EventCategory::Other,
    }
}

/// Returns the partition of a broker event that can occur on both internal and regular topics.
#[must_use]
pub fn partition(fact: &Fact) -> Option<TopicPartition> {
    match fact {
        Fact::Log(
            LogFact::RecordsAppended { partition, .. }
            | LogFact::RecordsReplicated { partition, .. }
            | LogFact::LogTruncated { partition, .. }
            | LogFact::LogStartAdvanced { partition, .. }
            | LogFact::CleaningFinished { partition, .. },
        )
        | Fact::Replica(
            ReplicaFact::BecameLeader { partition, .. }
            | ReplicaFact::BecameFollower { partition, .. }
            | ReplicaFact::HighWatermarkAdvanced { partition, .. }
            | ReplicaFact::HighWatermarkLearned { partition, .. }
            | ReplicaFact::FollowerProgressed { partition, .. }
            | ReplicaFact::IsrProposed { partition, .. }
            | ReplicaFact::IsrAdopted { partition, .. }
            | ReplicaFact::RequestRefused { partition, .. }
            | ReplicaFact::ProduceCommitted { partition, .. }
            | ReplicaFact::ReplicaResigned { partition, .. },
        )
        | Fact::Controller(ControllerFact::LeaderElected { partition, .. })
        | Fact::Group(
            GroupFact::CoordinatorLoading { partition, .. }
            | GroupFact::CoordinatorLoaded { partition, .. }
            | GroupFact::CoordinatorUnloaded { partition, .. },
        ) => Some(*partition),
        Fact::Log(LogFact::LogRecovered { recovery }) => Some(recovery.partition),
        Fact::Log(LogFact::SegmentDeleted { segment }) => Some(segment.partition),
        Fact::Log(LogFact::SegmentCleaned { cleaned }) => Some(cleaned.partition),
        _ => None,
    }
}

fn describe(key_events: &[KeyEvent], events: &[Event], names: &Names) -> String {
    let folded = || key_events.iter().filter_map(|key_event| event_at(events, key_event.step));
    if key_events.iter().all(|key_event| key_event.category == EventCategory::Setup) {
        let contents = describe_setup(folded(), names);
        if !contents.is_empty() {
            return format!("setup: {contents}");
        }
    }
    if key_events.iter().all(|key_event| key_event.category == EventCategory::Internal) {
        let topics: SortedSet<TopicId> = folded()
            .filter_map(|event| partition(&event.fact))
            .map(|partition| partition.topic)
            .collect();
        let topics: Vec<_> = topics.into_iter().map(|topic| names.topic(topic)).collect();
        return format!(
            "{} on {}",
            counted(thousands(key_events.len()), "step"),
            topics.join(" and ")
        );
    }
    let mut counts: SortedMap<EventCategory, usize> = SortedMap::new();
    for (key_event, event) in key_events.iter().zip(folded()) {
        // A fault emits several events, but it counts once, and only if the event that represents
        // it is collapsed too.
        let is_collapsed = |step| key_events.last().is_some_and(|last| step <= last.step);
        let category = match (key_event.category, &event.fact) {
            (_, Fact::Fault(FaultFact::FaultStruck { .. }))
                if is_collapsed(representative_event(events, event).step) =>
            {
                EventCategory::Fault
            }
            (EventCategory::Fault, _) => EventCategory::Other,
            (category, _) => category,
        };
        *counts.entry(category).or_default() += match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => poll.records.len(),
            Fact::Share(ShareFact::RecordsAcquired { records, .. }) => {
                records.iter().map(|range| (range.first.0..=range.last.0).count()).sum()
            }
            _ => 1,
        };
    }
    let rest = if counts.len() > CATEGORIES_MAX { " and more" } else { "" };
    let contents = counts.into_iter().take(CATEGORIES_MAX).map(|(category, count)| {
        let (noun, suffix) = category.nouns();
        format!("{}{suffix}", counted(thousands(count), noun))
    });
    format!("{}{rest}", contents.collect::<Vec<_>>().join(", "))
}

fn describe_setup<'e>(events: impl Iterator<Item = &'e Event>, names: &Names) -> String {
    let (mut brokers, mut leader, mut topics) = (SortedSet::new(), None, Vec::new());
    for event in events {
        match &event.fact {
            Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) => {
                brokers.insert(*broker);
            }
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if !is_internal(&topic.name) =>
            {
                topics.push(topic.name.as_str());
            }
            Fact::Raft(RaftFact::QuorumLeaderElected { .. }) => {
                leader = Some(names.process(event.process));
            }
            _ => {}
        }
    }
    let brokers = match brokers.len() {
        0 => None,
        1 => Some("1 broker registers".to_owned()),
        count => Some(format!("{count} brokers register")),
    };
    let leader = leader.map(|leader| format!("{leader} is elected"));
    let topics = match topics.as_slice() {
        [] => None,
        [topic] => Some(format!("{topic} is created")),
        [first, second] => Some(format!("{first} and {second} are created")),
        topics => Some(format!("{} topics are created", topics.len())),
    };
    [brokers, leader, topics].into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Formats a time as `350ms` or `7.2s`. The value is rounded down.
#[doc(hidden)]
#[must_use]
pub fn format_seconds(length: Duration) -> String {
    let tenths = length.0 / 100_000;
    if tenths == 0 {
        return if length.0 < 1_000 {
            length.to_string()
        } else {
            Duration::from_millis(length.as_millis()).to_string()
        };
    }
    format!("{}.{}s", tenths / 10, tenths % 10)
}

/// Formats a number with thousands separators, as in `1,204`.
#[doc(hidden)]
pub fn thousands(count: impl std::fmt::Display) -> String {
    let digits = count.to_string();
    let groups: Vec<&str> = digits
        .as_bytes()
        .rchunks(3)
        .rev()
        .filter_map(|group| std::str::from_utf8(group).ok())
        .collect();
    groups.join(",")
}
