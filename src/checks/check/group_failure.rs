//! Explains the failure of a consumer group through the group's own events.
//!
//! Following messages backward rarely explains such a failure. The coordinator responds only after
//! its log has been replicated, so the messages lead into replica fetches. A group that is stuck
//! exchanges only heartbeats, and the joins, protocol conversions and coordinator changes that left
//! it stuck are not connected to those heartbeats.

use super::CheckId;
use super::CheckResult;
use tribunal_model::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, GroupFact, GroupId, OFFSETS_TOPIC,
    WorldFact, event_at, offsets_partition,
};
use tribunal_model::ids::{ProcessId, Step, TopicId, TopicPartition};
use tribunal_model::sorted::SortedSet;
use tribunal_trace::cause::causal_chain;
use tribunal_trace::groups::is_replication;

/// A violation that concerns a consumer group.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupFailure {
    pub group: GroupId,
    /// The violating event and its causes, up to the first replica fetch. The list is empty if the
    /// check failed because a deadline passed, since the event at the step of such a violation is
    /// unrelated.
    pub causes: Vec<Step>,
    /// The events that shaped the group up to the violation, latest first. These include the events
    /// of the coordinator and of the members, the changes of coordinator, and the faults that
    /// affected those processes.
    pub history: Vec<Step>,
}

impl GroupFailure {
    /// Explains the violation in `check`. Returns `None` if there is no violation or if it does not
    /// concern a consumer group.
    #[must_use]
    pub fn from_events(events: &[Event], check: &CheckResult) -> Option<Self> {
        let step = check.step?;
        let group_at = |step: &Step| group_of(events, event_at(events, *step)?);
        let (group, chain) = match CheckId::from_name(check.name)? {
            CheckId::Converges => (group_at(&check.earlier_step?)?, Vec::new()),
            CheckId::Healthy
            | CheckId::OneOwnerPerPartition
            | CheckId::NoStaleCommit
            | CheckId::FetchedOffset
            | CheckId::ProcessedAtLeastOnce
            | CheckId::ProcessedAtMostOnce => (group_at(&step)?, causal_chain(events, step)),
            // This check fails when a broker appends a transaction marker, so only the causes of
            // that event lead to a consumer.
            CheckId::ExactlyOnce => {
                let chain = causal_chain(events, step);
                (chain.iter().find_map(group_at)?, chain)
            }
            _ => return None,
        };
        let is_replication = |step: &Step| {
            event_at(events, *step).is_some_and(|event| is_replication(events, event))
        };
        let causes = chain
            .into_iter()
            .take_while(|cause| *cause == step || !is_replication(cause))
            .collect();
        let preceding = events.get(..=usize::try_from(step.0).ok()?)?;
        let history = history(preceding, &group, check.place.map(|location| location.partition));
        Some(Self { group, causes, history })
    }
}

/// Returns the group that an event names, or the group of the consumer that emitted the event.
fn group_of(events: &[Event], event: &Event) -> Option<GroupId> {
    if let Fact::Group(fact) = &event.fact {
        return fact.group().cloned();
    }
    let preceding = events.get(..=usize::try_from(event.step.0).ok()?)?;
    preceding
        .iter()
        .rev()
        .filter(|earlier| earlier.process == event.process)
        .find_map(|earlier| used_group(earlier).cloned())
}

/// Returns the group that a consumer subscribes with or commits offsets for in this event.
fn used_group(event: &Event) -> Option<&GroupId> {
    match &event.fact {
        Fact::Client(
            ClientFact::Subscribed { group, .. } | ClientFact::ResultSent { group, .. },
        ) => Some(group),
        Fact::Client(ClientFact::CommitInvoked { commit }) => Some(&commit.group),
        _ => None,
    }
}

/// Returns the steps of a group's events, latest first. Committed offsets are included only for
/// `partition`.
fn history(events: &[Event], group: &GroupId, partition: Option<TopicPartition>) -> Vec<Step> {
    let mut dependencies = GroupDependencies::default();
    let mut history: Vec<&Event> = Vec::new();
    for event in events {
        dependencies.observe(event, group);
        if !dependencies.is_affected_by(event, group, partition) {
            continue;
        }
        if history.last().is_some_and(|last| is_repetition(last, event)) {
            history.pop();
        }
        history.push(event);
    }
    history.iter().rev().map(|event| event.step).collect()
}

/// Returns whether `next` supersedes `last`. Consumers commit periodically, so only the last of a
/// series of commits is of interest.
fn is_repetition(last: &Event, next: &Event) -> bool {
    match (&last.fact, &next.fact) {
        (
            Fact::Group(GroupFact::OffsetCommitted { member, .. }),
            Fact::Group(GroupFact::OffsetCommitted { member: other, .. }),
        )
        | (
            Fact::Group(GroupFact::CommitRefused { member, .. }),
            Fact::Group(GroupFact::CommitRefused { member: other, .. }),
        ) => member == other,
        _ => false,
    }
}

/// The processes and topics that a group depends on.
#[derive(Default)]
struct GroupDependencies {
    consumers: SortedSet<ProcessId>,
    coordinator: Option<ProcessId>,
    /// The partition of `__consumer_offsets` that stores the group.
    log: Option<TopicPartition>,
    subscribed: SortedSet<String>,
    topics: Vec<(TopicId, String)>,
}

impl GroupDependencies {
    fn observe(&mut self, event: &Event, group: &GroupId) {
        if used_group(event) == Some(group) {
            self.consumers.insert(event.process);
        }
        match &event.fact {
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if topic.name == OFFSETS_TOPIC =>
            {
                self.log = Some(TopicPartition {
                    topic: topic.id,
                    partition: offsets_partition(group, topic.partitions),
                });
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                self.topics.push((topic.id, topic.name.clone()));
            }
            Fact::Client(ClientFact::Subscribed { group: event_group, topics })
                if event_group == group =>
            {
                self.subscribed.extend(topics.iter().cloned());
            }
            Fact::Group(GroupFact::CoordinatorLoaded { partition, .. })
                if self.log == Some(*partition) =>
            {
                self.coordinator = Some(event.process);
            }
            _ => {}
        }
    }

    fn is_affected_by(
        &self,
        event: &Event,
        group: &GroupId,
        consumed_partition: Option<TopicPartition>,
    ) -> bool {
        let is_involved = |process: ProcessId| {
            self.consumers.contains(&process) || self.coordinator == Some(process)
        };
        match &event.fact {
            Fact::Group(
                GroupFact::CoordinatorLoaded { partition, .. }
                | GroupFact::CoordinatorUnloaded { partition },
            ) => self.log == Some(*partition),
            Fact::Group(
                GroupFact::OffsetCommitted { group: event_group, partition, .. }
                | GroupFact::OffsetExpired { group: event_group, partition, .. }
                | GroupFact::OffsetDeleted { group: event_group, partition },
            ) => event_group == group && consumed_partition == Some(*partition),
            Fact::Group(fact) => fact.group() == Some(group),
            Fact::Client(
                ClientFact::GroupJoined { group: event_group, .. }
                | ClientFact::GroupLeft { group: event_group, .. }
                | ClientFact::MembershipLost { group: event_group, .. }
                | ClientFact::PartitionsAssigned { group: event_group, .. }
                | ClientFact::PartitionsRevoked { group: event_group, .. }
                | ClientFact::PartitionsLost { group: event_group, .. }
                | ClientFact::PollOverdue { group: event_group },
            ) => event_group == group,
            Fact::Controller(
                ControllerFact::TopicDeleted { topic }
                | ControllerFact::PartitionsAdded { topic, .. },
            ) => self.topics.iter().any(|(id, name)| id == topic && self.subscribed.contains(name)),
            Fact::World(fact) => {
                let is_pause =
                    matches!(fact, WorldFact::ProcessPaused {} | WorldFact::ProcessResumed {});
                (is_pause || fact.is_end_of_process()) && is_involved(event.process)
            }
            Fact::Fault(FaultFact::LinkCut { from, to, .. }) => {
                is_involved(*from) && is_involved(*to)
            }
            _ => false,
        }
    }
}
