//! Finds the events that a diagnosis cites about the records and the groups of applications. The
//! run's history says what has become of each record.

use super::super::statement::{Name, never_after};
use crate::trial::claims::{Claim, Counted, Filter};
use std::ops::Range;

use super::super::run::Run;
use crate::check::client_summary::applications::Applications;
use crate::event::{
    Acks, ApiKey, BatchFacts, ClientFact, ControllerFact, Event, Fact, GroupFact, LogFact,
    NetworkFact, SentRecord, event_at, keys,
};
use crate::ids::{Digest, Offset, ProcessId, Step, TopicId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::trace::history::History;
use crate::trial::verdict::recording::{external_clients, track};

/// The maximum number of characters that are shown of a record's key or value.
const NAME_MAX: usize = 40;

/// A send of a service or a simulated client, or one attempt of an external client.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    pub event: &'a Event,
    pub acks: Acks,
    /// The acknowledgment or the error.
    pub outcome: Option<&'a Event>,
}

/// A record that a leader appended to its log.
#[derive(Clone, Copy)]
pub(super) struct Append<'a> {
    pub event: &'a Event,
    pub batch: &'a BatchFacts,
    pub partition: TopicPartition,
    pub offset: Offset,
}

/// All records of a topic that have the same key and value.
pub(super) struct Content<'a> {
    pub topic: TopicId,
    pub record: &'a SentRecord,
    pub attempts: Vec<Attempt<'a>>,
    pub appends: Vec<Append<'a>>,
}

impl<'a> Content<'a> {
    pub fn key(&self) -> Option<&'a [u8]> {
        self.record.key.as_deref().filter(|key| !key.is_empty())
    }

    /// Returns the key, or the value if there is no key. Inputs and outputs are matched by this
    /// name.
    pub fn name(&self) -> &'a [u8] {
        self.key().or(self.record.value.as_deref()).unwrap_or_default()
    }

    /// Claims that no client sent this record after an event.
    pub fn not_sent_after(&self, event: &Event) -> Claim {
        let sends = Counted::events(&["SendInvoked"]).with(Filter::Topic(self.topic));
        never_after(sends.with(Filter::Contents(vec![self.record.digest])), event)
    }

    pub fn label(&self) -> Name<'static> {
        format!("\"{}\"", keys::readable(self.name(), NAME_MAX)).into()
    }
}

/// A consumer group of applications.
#[derive(Default)]
pub(super) struct Group<'a> {
    pub name: &'a str,
    /// The `client.id` of each member, by member ID.
    pub members: SortedMap<&'a str, &'a str>,
    pub processes: SortedSet<ProcessId>,
    pub topics: SortedSet<TopicId>,
    pub commits: SortedMap<TopicPartition, Vec<(Offset, &'a Event)>>,
    /// The coordinator's other events.
    pub events: Vec<&'a Event>,
}

impl<'a> Group<'a> {
    /// Returns the first commit that covers a record.
    pub fn commit_of(&self, record: &Append<'_>) -> Option<&'a Event> {
        let mut commits = self.commits.get(&record.partition)?.iter();
        commits
            .find(|(offset, event)| *offset > record.offset && event.step > record.event.step)
            .map(|(_, event)| *event)
    }
}

pub(super) struct Traffic<'a> {
    pub run: &'a Run<'a>,
    /// The tracker that also supplies the verdict of a test, so that both agree on which records
    /// are affected.
    pub tracker: Applications,
    pub applications: SortedSet<ProcessId>,
    pub contents: SortedMap<(TopicId, Digest), Content<'a>>,
    pub groups: SortedMap<&'a str, Group<'a>>,
    fetches: SortedMap<TopicPartition, Vec<(Range<Offset>, &'a Event)>>,
    /// The first Fetch request of an application for each position. The event of a request names
    /// only one of its partitions.
    pub first_requests: SortedMap<(TopicPartition, Offset), &'a Event>,
    /// Whether a record can have been read without an event, as in a share group or in the session
    /// of an earlier release.
    pub has_unseen_reads: bool,
    /// The ends of processes, retries, error responses, and changes of transactions and partitions.
    pub changes: Vec<&'a Event>,
}

impl<'a> Traffic<'a> {
    /// Returns `None` if no application connected to the cluster.
    pub fn collect(run: &'a Run<'a>) -> Option<Self> {
        let applications = external_clients(run.scenario, &run.verdict.names);
        let is_request = |event: &Event| {
            matches!(event.fact, Fact::Network(_)) && applications.contains(&event.process)
        };
        // The checks cannot follow an excerpt, which only a run without applications produces.
        let is_complete = u64::from(run.events.last()?.step.0) + 1 == run.events.len() as u64;
        if applications.is_empty() || !is_complete || !run.events.iter().any(is_request) {
            return None;
        }
        let tracker = track(run.scenario, &run.verdict.names, run.events);
        let mut traffic = Self {
            run,
            contents: contents(&tracker, run.events),
            tracker,
            first_requests: SortedMap::new(),
            applications,
            groups: SortedMap::new(),
            fetches: SortedMap::new(),
            has_unseen_reads: false,
            changes: Vec::new(),
        };
        traffic.index();
        for spec in &run.scenario.consumers {
            traffic.groups.retain(|name, _| {
                spec.setup.config.group_id.as_ref().is_none_or(|group| group.as_str() != *name)
            });
        }
        Some(traffic)
    }

    fn index(&mut self) {
        let mut has_fetched = false;
        for event in self.run.events {
            match &event.fact {
                Fact::Client(ClientFact::SendRetried { .. }) => self.changes.push(event),
                Fact::Client(fact) => self.observe_consumer(event, fact),
                Fact::Group(fact) => self.observe_group(event, fact),
                Fact::Network(NetworkFact::MessageSent {
                    to: to @ ProcessId::Client(_),
                    message,
                }) => {
                    has_fetched |= message.api == ApiKey::Fetch
                        && message.batches > 0
                        && self.applications.contains(to);
                    self.changes.extend(message.error.map(|_| event));
                }
                Fact::Network(NetworkFact::MessageSent { message, .. })
                    if message.api == ApiKey::Fetch =>
                {
                    if let Some(position) = message
                        .partition
                        .zip(message.offset)
                        .filter(|_| self.applications.contains(&event.process))
                    {
                        self.first_requests.entry(position).or_insert(event);
                    }
                }
                Fact::World(fact) if fact.is_end_of_process() => self.changes.push(event),
                Fact::Transaction(_)
                | Fact::Log(LogFact::TransactionEnded { .. })
                | Fact::Controller(ControllerFact::PartitionChanged { .. }) => {
                    self.changes.push(event);
                }
                _ => {}
            }
        }
        self.has_unseen_reads =
            (has_fetched && self.fetches.is_empty()) || !self.run.summary.share_groups.is_empty();
    }

    fn observe_consumer(&mut self, event: &'a Event, fact: &'a ClientFact) {
        match fact {
            _ if !self.applications.contains(&event.process) => {}
            ClientFact::RecordsFetched { partition, from, to, client } => {
                self.fetches.entry(*partition).or_default().push((*from..*to, event));
                for group in self
                    .groups
                    .values_mut()
                    .filter(|group| group.members.values().any(|id| *id == client.as_str()))
                {
                    group.processes.insert(event.process);
                }
            }
            ClientFact::PollReturned { poll } => {
                if let Some((first, last)) = poll.records.first().zip(poll.records.last()) {
                    self.fetches
                        .entry(poll.partition)
                        .or_default()
                        .push((first.offset..last.offset.next(), event));
                }
            }
            ClientFact::GroupJoined { group, .. } => {
                self.group_mut(group).processes.insert(event.process);
            }
            ClientFact::PollOverdue { .. } => self.changes.push(event),
            _ => {}
        }
    }

    fn group_mut(&mut self, name: &'a str) -> &mut Group<'a> {
        self.groups.entry(name).or_insert_with(|| Group { name, ..Group::default() })
    }

    fn observe_group(&mut self, event: &'a Event, fact: &'a GroupFact) {
        let is_consumer_group =
            |name: &str| self.run.summary.share_groups.iter().all(|share| share.name != name);
        let Some(name) = fact.group().filter(|name| is_consumer_group(name)) else { return };
        let group = self.group_mut(name);
        match fact {
            GroupFact::OffsetCommitted { partition, offset, .. } => {
                group.topics.insert(partition.topic);
                return group.commits.entry(*partition).or_default().push((*offset, event));
            }
            GroupFact::MemberJoined { member, .. } => {
                group.members.insert(&member.member, &member.client);
            }
            GroupFact::AssignmentDecided { assignment, .. } => {
                group.topics.extend(
                    assignment
                        .members
                        .iter()
                        .flat_map(|(_, owned)| owned)
                        .map(|partition| partition.topic),
                );
            }
            _ => {}
        }
        group.events.push(event);
    }

    pub fn is_application(&self, name: &str) -> bool {
        self.run.process(name).is_some_and(|process| self.applications.contains(&process))
    }

    pub fn topic(&self, name: &str) -> Option<TopicId> {
        self.tracker
            .partitions()
            .map(|partition| partition.topic)
            .find(|topic| self.topic_name(*topic) == name)
    }

    pub fn topic_name(&self, topic: TopicId) -> Name<'a> {
        self.run.verdict.names.topic(topic)
    }

    pub fn contents_of(&self, topic: TopicId) -> impl Iterator<Item = &Content<'a>> {
        self.contents
            .range((topic, Digest(0))..=(topic, Digest(u64::MAX)))
            .map(|(_, content)| content)
    }

    /// Returns whether a record is in the committed log, even if its transaction was not committed.
    pub fn is_stored(&self, append: &Append<'_>) -> bool {
        let log = self.tracker.history().logs.committed(append.partition);
        log.epoch_at(append.offset) == Some(append.batch.leader_epoch)
    }

    pub fn is_visible(&self, append: &Append<'_>) -> bool {
        self.is_stored(append) && self.tracker.is_visible(append.partition, append.offset)
    }

    pub fn record_at(
        &self,
        partition: TopicPartition,
        offset: Offset,
    ) -> Option<(&Content<'a>, &Append<'a>)> {
        let digest = self.tracker.history().logs.committed_digest(partition, offset)?;
        let content = self.contents.get(&(partition.topic, digest))?;
        let is_match = |append: &&Append<'_>| {
            (append.partition, append.offset) == (partition, offset) && self.is_stored(append)
        };
        Some((content, content.appends.iter().find(is_match)?))
    }

    /// Returns a group's fetches from a partition. If the group or its members are unknown, returns
    /// those of all applications.
    pub fn fetches(
        &self,
        group: Option<&Group<'_>>,
        partition: TopicPartition,
    ) -> impl Iterator<Item = &(Range<Offset>, &'a Event)> {
        let fetches = self.fetches.get(&partition).into_iter().flatten();
        fetches.filter(move |(_, event)| {
            group.is_none_or(|group| {
                group.members.is_empty() || group.processes.contains(&event.process)
            })
        })
    }

    pub fn fetches_of(&self, group: Option<&Group<'_>>, record: &Append<'_>) -> Vec<&'a Event> {
        let fetches = self.fetches(group, record.partition);
        fetches
            .filter(|(range, event)| {
                range.contains(&record.offset) && event.step > record.event.step
            })
            .map(|it| it.1)
            .collect()
    }

    pub fn changes_after(&self, step: Step) -> impl Iterator<Item = &'a Event> {
        self.changes.iter().skip(self.changes.partition_point(|event| event.step <= step)).copied()
    }

    /// Returns the end of the process that emitted an event. The end of an external process has no
    /// event.
    pub fn exit_after(&self, event: &Event) -> Option<&'a Event> {
        self.changes_after(event.step)
            .find(|later| later.process == event.process && matches!(later.fact, Fact::World(_)))
    }
}

/// Returns the sends and the appends of the existing topics' records, with their events.
fn contents<'a>(
    tracker: &Applications,
    events: &'a [Event],
) -> SortedMap<(TopicId, Digest), Content<'a>> {
    let History { sends, logs, .. } = tracker.history();
    let mut contents = SortedMap::new();
    for send in sends.all().iter().filter(|send| logs.committed(send.partition).deleted.is_none()) {
        let Some(event) = event_at(events, send.sent.step) else { continue };
        let Fact::Client(ClientFact::SendInvoked { record, .. }) = &event.fact else { continue };
        let result = send.ended.filter(|_| send.is_acknowledged || send.has_failed);
        let outcome = result.and_then(|result| event_at(events, result.step));
        let topic = send.partition.topic;
        let new = Content { topic, record, attempts: Vec::new(), appends: Vec::new() };
        let content = contents.entry((topic, send.digest)).or_insert(new);
        content.attempts.push(Attempt { event, acks: send.acks, outcome });
    }

    for (partition, log) in logs.partitions() {
        for (offset, append, digest) in log.appends() {
            if let Some(content) = contents.get_mut(&(partition.topic, digest))
                && let Some(event) = event_at(events, append.written)
                && let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &event.fact
            {
                content.appends.push(Append { event, batch, partition, offset });
            }
        }
    }
    for content in contents.values_mut() {
        content.appends.stable_sort_by_key(|append| (append.event.step, append.offset));
    }
    contents
}
