//! An index of a whole run for the Messages view. The index records where each message was
//! delivered or lost, and which events are important.
//!
//! A message is important if it carries records or an error, if it is the first loss after a
//! successful delivery, or if its delivery causes a key event. A key event on an internal topic
//! does not make a message important. All other messages, such as heartbeats, empty fetches and
//! metadata requests, are routine.
//!
//! Invariant: the index is built once per recording, so drawing a frame never searches the whole
//! run.

use tribunal_core::event::{
    ApiKey, ClientFact, Event, Fact, LogFact, MessageFacts, NetworkFact, ReplicaFact, WorldFact,
    event_at, is_internal,
};
use tribunal_core::ids::{ProcessId, Step, TopicId, TopicPartition};
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::time::Duration;
use tribunal_core::trace::{Names, fold};

/// The maximum time between a delivery and its direct effect. A later effect must come from a timer
/// that was set when the message was delivered. For example, the trace records a broker's last
/// heartbeat as the cause of its fencing, which happens only when the session expires.
const EFFECT_MAX: Duration = Duration::from_millis(100);

/// The categories of routine messages that are counted in the heading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routine {
    Heartbeat,
    Fetch,
    Other,
}

#[derive(Clone, Debug, Default)]
pub struct MessageIndex {
    /// The step at which each message was delivered or lost, indexed by the step at which it was
    /// sent.
    ends: Vec<Step>,
    /// Maps each message's send step to the first step at which the message is known to be
    /// important.
    important_since: Vec<Step>,
    /// Maps the delivery step of a duplicate message to the step at which the message was
    /// duplicated.
    duplicates: SortedMap<Step, Step>,
    /// The messages that a fault delays or that must be retransmitted.
    late: SortedMap<Step, Step>,
    /// The steps that the view shows by default, in order.
    default_steps: Vec<Step>,
    /// The steps that the view shows when routine messages are included.
    all_steps: Vec<Step>,
    /// The steps at which routine messages were sent, in order.
    routine: [Vec<Step>; 3],
    /// The steps at which each process started (`true`) or stopped (`false`).
    up_changes: SortedMap<ProcessId, Vec<(Step, bool)>>,
    /// The steps at which each broker started (`true`) or stopped (`false`) leading a partition,
    /// according to its local state.
    leadership_changes: SortedMap<(ProcessId, TopicPartition), Vec<(Step, bool)>>,
    producers: SortedSet<ProcessId>,
    has_many_partitions: bool,
}

impl MessageIndex {
    #[must_use]
    pub fn from_events(events: &[Event], names: &Names) -> Self {
        let internal =
            names.topics().filter(|(_, name)| is_internal(name)).map(|(topic, _)| topic).collect();
        let mut builder = IndexBuilder {
            events,
            internal,
            index: Self {
                ends: vec![Step::NONE; events.len()],
                important_since: vec![Step::NONE; events.len()],
                ..Self::default()
            },
            duplicates: SortedMap::new(),
            lost: SortedMap::new(),
            partitions: SortedSet::new(),
        };
        for event in events {
            builder.observe(event);
        }
        builder.finish()
    }

    /// Returns the step at which the message sent at `sent` was delivered or lost, or `None` if
    /// neither happened.
    #[must_use]
    pub fn end(&self, sent: Step) -> Option<Step> {
        get(&self.ends, sent)
    }

    /// Returns the step at which a delivered or lost message was sent. For a duplicate, the result
    /// is the step at which the message was duplicated.
    #[must_use]
    pub fn departure(&self, event: &Event) -> Option<Step> {
        match &event.fact {
            Fact::Network(
                NetworkFact::MessageDelivered { sent, .. }
                | NetworkFact::MessageDropped { sent, .. },
            ) => Some(self.duplicates.get(&event.step).copied().unwrap_or(*sent)),
            _ => None,
        }
    }

    #[must_use]
    pub fn is_late(&self, sent: Step, horizon: Step) -> bool {
        self.late.get(&sent).is_some_and(|late_since| *late_since <= horizon)
    }

    #[must_use]
    pub fn is_producer(&self, process: ProcessId) -> bool {
        self.producers.contains(&process)
    }

    /// Returns whether clients write to more than one partition, in which case labels must name the
    /// partition.
    #[must_use]
    pub fn has_many_partitions(&self) -> bool {
        self.has_many_partitions
    }

    /// Returns all steps of the run that the view shows.
    #[must_use]
    pub fn steps(&self, with_routine: bool) -> &[Step] {
        if with_routine { &self.all_steps } else { &self.default_steps }
    }

    /// Returns whether the event is known to be important as of step `horizon`.
    #[must_use]
    pub fn is_important_at(&self, event: &Event, horizon: Step) -> bool {
        let sent = match &event.fact {
            Fact::Network(NetworkFact::MessageSent { .. }) => event.step,
            Fact::Network(
                NetworkFact::MessageDelivered { sent, .. }
                | NetworkFact::MessageDropped { sent, .. }
                | NetworkFact::MessageDuplicated { sent, .. },
            ) => *sent,
            _ => return event.step <= horizon,
        };
        event.step <= horizon
            && get(&self.important_since, sent)
                .is_some_and(|important_since| important_since <= horizon)
    }

    /// Returns the number of routine messages sent between `first` and `last` (inclusive).
    #[must_use]
    pub fn routine(&self, kind: Routine, first: Step, last: Step) -> usize {
        let Some(sent) = self.routine.get(kind as usize) else { return 0 };
        sent.partition_point(|step| *step <= last)
            .saturating_sub(sent.partition_point(|step| *step < first))
    }

    /// Returns whether a process is running after the given step. A process without any start or
    /// stop events is treated as always running.
    #[must_use]
    pub fn is_up(&self, process: ProcessId, step: Step) -> bool {
        self.up_changes.get(&process).is_none_or(|up_changes| latest(up_changes, step))
    }

    /// Returns whether a broker acts as the leader of a partition after the given step.
    #[must_use]
    pub fn leads(&self, process: ProcessId, partition: TopicPartition, step: Step) -> bool {
        self.leadership_changes.get(&(process, partition)).is_some_and(|leads| latest(leads, step))
            && self.is_up(process, step)
    }
}

fn get(steps: &[Step], at: Step) -> Option<Step> {
    steps.get(usize::try_from(at.0).ok()?).and_then(|step| step.to_option())
}

fn latest(changes: &[(Step, bool)], step: Step) -> bool {
    let after = changes.partition_point(|(at, _)| *at <= step);
    after.checked_sub(1).and_then(|last| changes.get(last)).is_some_and(|(_, value)| *value)
}

/// A sender, a receiver and a message type.
type Direction = (ProcessId, ProcessId, ApiKey, bool);

struct IndexBuilder<'a> {
    events: &'a [Event],
    internal: SortedSet<TopicId>,
    index: MessageIndex,
    /// The duplicates that have not been delivered yet. Each entry maps the original send step and
    /// the connection to the step of the duplication.
    duplicates: SortedMap<(Step, u32), Step>,
    /// Whether the last message in each direction was lost.
    lost: SortedMap<Direction, bool>,
    partitions: SortedSet<TopicPartition>,
}

impl IndexBuilder<'_> {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Network(fact) => self.observe_network(event, fact),
            fact => {
                self.observe_state(event, fact);
                if event.is_key_event() {
                    self.observe_key_event(event);
                }
            }
        }
    }

    fn observe_network(&mut self, event: &Event, fact: &NetworkFact) {
        match fact {
            NetworkFact::MessageSent { message, .. } => {
                if self.is_important_message(event, message) {
                    self.mark_important(event.step, event.step);
                }
            }
            NetworkFact::MessageDelivered { sent, connection, .. } => {
                match self.duplicates.remove(&(*sent, connection.0)) {
                    Some(duplicate) => {
                        self.index.duplicates.insert(event.step, duplicate);
                        self.end(duplicate, event.step);
                    }
                    None => self.end(*sent, event.step),
                }
                if let Some((direction, _)) = self.direction(*sent) {
                    self.lost.insert(direction, false);
                }
            }
            NetworkFact::MessageDropped { sent, .. } => {
                self.end(*sent, event.step);
                self.observe_loss(*sent, event.step);
            }
            NetworkFact::MessageHeld { sent, .. } => {
                self.index.late.entry(*sent).or_insert(event.step);
                self.observe_loss(*sent, event.step);
            }
            NetworkFact::MessageDuplicated { sent, connection, .. } => {
                self.duplicates.insert((*sent, connection.0), event.step);
                self.mark_important(*sent, event.step);
            }
            NetworkFact::RequestRefused { sent, .. } => self.mark_important(*sent, event.step),
            NetworkFact::MessageDelayed { sent, .. } => {
                self.index.late.entry(*sent).or_insert(event.step);
            }
            NetworkFact::ConnectionOpened { .. }
            | NetworkFact::ConnectionClosed { .. }
            | NetworkFact::ClientAuthenticated { .. }
            | NetworkFact::LoginRefused { .. }
            | NetworkFact::TokenRefused { .. }
            | NetworkFact::ConnectionForgotten { .. }
            | NetworkFact::ClientThrottled { .. }
            | NetworkFact::AccessDenied { .. }
            | NetworkFact::CertificateRefused { .. } => {}
        }
    }

    fn observe_loss(&mut self, sent: Step, at: Step) {
        let Some((direction, message)) = self.direction(sent) else { return };
        // A failed link drops every message, so showing the first loss is enough.
        let was_lost = self.lost.insert(direction, true).unwrap_or(false);
        let is_important = message.partition != Some(TopicPartition::METADATA)
            && !self.is_internal(message.partition);
        if !was_lost && is_important {
            self.mark_important(sent, at);
        }
    }

    fn end(&mut self, sent: Step, at: Step) {
        if let Some(end) =
            usize::try_from(sent.0).ok().and_then(|sent| self.index.ends.get_mut(sent))
        {
            *end = at;
        }
    }

    fn mark_important(&mut self, sent: Step, by: Step) {
        if let Some(important_since) =
            usize::try_from(sent.0).ok().and_then(|sent| self.index.important_since.get_mut(sent))
        {
            *important_since = (*important_since).min(by);
        }
    }

    /// Returns whether a message is important, based on its contents or on the request that it
    /// responds to.
    fn is_important_message(&mut self, event: &Event, message: &MessageFacts) -> bool {
        let request = event.trail.origin;
        if self.is_internal(message.partition) {
            return false;
        }
        match (message.api, message.is_response) {
            (ApiKey::Fetch, _) if message.partition == Some(TopicPartition::METADATA) => false,
            (ApiKey::Fetch, true) => {
                let has_changes =
                    message.batches > 0 || message.diverging.is_some() || message.error.is_some();
                if has_changes {
                    self.mark_important(request, event.step);
                }
                has_changes
            }
            // A fetch request acknowledges the records that the previous fetch returned.
            (ApiKey::Fetch, false) => match event_at(self.events, event.trail.cause)
                .map(|cause| &cause.fact)
            {
                Some(Fact::Network(NetworkFact::MessageDelivered { sent, .. })) => {
                    message_at(self.events, *sent).is_some_and(|(_, response)| {
                        response.api == ApiKey::Fetch
                            && (response.batches > 0 || response.diverging.is_some())
                    })
                }
                Some(Fact::Client(ClientFact::PollReturned { poll })) => !poll.records.is_empty(),
                _ => false,
            },
            (ApiKey::Produce, _) => true,
            (_, true) if message.error.is_some() => true,
            (
                ApiKey::BrokerHeartbeat
                | ApiKey::Heartbeat
                | ApiKey::ConsumerGroupHeartbeat
                | ApiKey::Metadata,
                _,
            ) => false,
            (_, true) => get(&self.index.important_since, request).is_some(),
            (_, false) => false,
        }
    }

    fn observe_key_event(&mut self, event: &Event) {
        if self.is_internal(fold::partition(&event.fact)) {
            return;
        }
        self.index.default_steps.push(event.step);
        let Some(arrival) = event_at(self.events, event.trail.cause) else { return };
        let Fact::Network(NetworkFact::MessageDelivered { sent, .. }) = &arrival.fact else {
            return;
        };
        let Some((origin, message)) = message_at(self.events, *sent) else { return };
        // A fetch covers several partitions, but the message names only the first partition.
        let is_about_data =
            !self.is_internal(message.partition) || fold::partition(&event.fact).is_some();
        if event.at.since(arrival.at) > EFFECT_MAX || !is_about_data {
            return;
        }
        self.mark_important(*sent, event.step);
        if message.is_response && message.api != ApiKey::Fetch {
            self.mark_important(origin.trail.origin, event.step);
        }
    }

    fn observe_state(&mut self, event: &Event, fact: &Fact) {
        let process = event.process;
        let up_change = match fact {
            Fact::World(WorldFact::ProcessStarted { .. }) => Some(true),
            Fact::World(fact) if fact.is_end_of_process() => Some(false),
            _ => None,
        };
        if let Some(is_up) = up_change {
            self.index.up_changes.entry(process).or_default().push((event.step, is_up));
            // A restarted broker leads no partitions until the metadata makes it a leader again.
            let led = self
                .index
                .leadership_changes
                .iter_mut()
                .filter(|((broker, _), _)| *broker == process);
            led.for_each(|(_, leads)| leads.push((event.step, false)));
        }
        let leadership_change = match fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => Some((*partition, true)),
            Fact::Replica(
                ReplicaFact::BecameFollower { partition, .. }
                | ReplicaFact::ReplicaResigned { partition, .. },
            ) => Some((*partition, false)),
            _ => None,
        };
        if let Some((partition, leads)) = leadership_change {
            self.index
                .leadership_changes
                .entry((process, partition))
                .or_default()
                .push((event.step, leads));
        }
        match fact {
            Fact::Client(ClientFact::SendInvoked { .. }) => {
                self.index.producers.insert(process);
            }
            Fact::Log(LogFact::RecordsAppended { partition, .. })
                if *partition != TopicPartition::METADATA
                    && !self.is_internal(Some(*partition)) =>
            {
                self.partitions.insert(*partition);
            }
            _ => {}
        }
    }

    fn direction(&self, sent: Step) -> Option<(Direction, MessageFacts)> {
        let event = event_at(self.events, sent)?;
        let Fact::Network(NetworkFact::MessageSent { to, message }) = &event.fact else {
            return None;
        };
        Some(((event.process, *to, message.api, message.is_response), *message))
    }

    fn is_internal(&self, partition: Option<TopicPartition>) -> bool {
        partition.is_some_and(|partition| self.internal.contains(&partition.topic))
    }

    fn finish(mut self) -> MessageIndex {
        let index = &mut self.index;
        let key_events = std::mem::take(&mut index.default_steps);
        let mut key_events = key_events.into_iter().peekable();
        for event in self.events {
            let is_key_event = key_events.next_if_eq(&event.step).is_some();
            let sent = match &event.fact {
                Fact::Network(NetworkFact::MessageSent { .. }) => event.step,
                Fact::Network(
                    NetworkFact::MessageDelivered { sent, .. }
                    | NetworkFact::MessageDropped { sent, .. }
                    | NetworkFact::MessageDuplicated { sent, .. },
                ) => *sent,
                _ if is_key_event => {
                    index.default_steps.push(event.step);
                    index.all_steps.push(event.step);
                    continue;
                }
                _ => continue,
            };
            index.all_steps.push(event.step);
            if get(&index.important_since, sent).is_some() {
                index.default_steps.push(event.step);
            } else if let Fact::Network(NetworkFact::MessageSent { message, .. }) = &event.fact
                && let Some(routine) = index.routine.get_mut(kind(message.api) as usize)
            {
                routine.push(event.step);
            }
        }
        index.has_many_partitions = self.partitions.len() > 1;
        self.index
    }
}

fn kind(api: ApiKey) -> Routine {
    match api {
        ApiKey::BrokerHeartbeat | ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat => {
            Routine::Heartbeat
        }
        ApiKey::Fetch => Routine::Fetch,
        _ => Routine::Other,
    }
}

/// Returns the send event and the message for the given step.
#[must_use]
pub fn message_at(events: &[Event], sent: Step) -> Option<(&Event, &MessageFacts)> {
    let event = event_at(events, sent)?;
    match &event.fact {
        Fact::Network(NetworkFact::MessageSent { message, .. }) => Some((event, message)),
        _ => None,
    }
}
