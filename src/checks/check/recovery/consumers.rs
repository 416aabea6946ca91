//! The work that consumers owe: every readable record of their partitions, and a commit.
//!
//! A fetched record is still owed until the application has processed it.

use std::sync::Arc;

use super::cluster::{live_partitions, partitions_of};
use super::{Debtor, FAILING_RECORD, Owed};
use crate::check::group::convergence::NO_OWNER;
use crate::check::group::rejoins_after;
use crate::check::list::Shared;
use crate::check::share::completes::unfinished_records;
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::stalls::Stall;
use crate::check::violation::Detection;
use crate::check::{LogPosition, PROBE_KEY, ViolationKind};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ClientFact, Event, Fact, GroupId, OFFSETS_TOPIC, ShareFact, TransactionCall, WorldFact,
    is_internal,
};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::plan::ConsumerPlan;
use tribunal_model::plan::TopicFilter;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_trace::history::Ranges;

const UNPROCESSED: ViolationKind = ViolationKind("unprocessed-records");
const NO_COMMIT: ViolationKind = ViolationKind("cannot-commit");

#[derive(Clone, Debug, Default)]
pub(super) struct ConsumerWork {
    /// The consumers that are running or that are about to restart.
    consumers: SortedMap<ProcessId, Consumer>,
    /// The records that each consumer has finished during the recovery phase.
    finished: SortedMap<(ProcessId, TopicPartition), Ranges>,
}

#[derive(Clone, Debug)]
struct Subscription {
    group: GroupId,
    topics: Arc<Vec<String>>,
    filter: TopicFilter,
}

#[derive(Clone, Debug, Default)]
struct Consumer {
    subscription: Option<Subscription>,
    /// Whether a subscription has replaced the manual assignment.
    has_subscribed: bool,
    /// The position in each assigned partition, once the consumer has one.
    positions: SortedMap<TopicPartition, Option<Offset>>,
    paused: SortedSet<TopicPartition>,
    /// The number of polled records that the application has not finished.
    unprocessed: usize,
    /// The first record of the poll that the application is working on.
    current: Option<LogPosition>,
    /// The record at which the application last failed, if it has processed no later one.
    failed_at: Option<LogPosition>,
    /// Whether the consumer has exceeded `max.poll.interval.ms` and has not rejoined.
    is_overdue: bool,
    /// Whether a fatal error has ended the consumer's membership.
    is_excluded: bool,
    /// Whether that error has a temporary cause, so that a restart can help.
    needs_restart: bool,
    has_polled_probe: bool,
    has_committed_probe: bool,
    last_error: Option<ErrorCode>,
}

impl ConsumerWork {
    /// Applies an event of a client, and returns whether it is progress.
    pub(super) fn observe(&mut self, event: &Event, shared: Shared<'_>) -> bool {
        let process = event.process;
        let plan = shared.tolerances.plan.consumers.get(&process);
        if let Some(plan) = plan {
            self.update(event, plan, shared);
        }
        let (partition, offset) = match &event.fact {
            _ if shared.phase.is_scripted() => return false,
            Fact::Client(
                ClientFact::RecordProcessed { partition, offset, .. }
                | ClientFact::RecordGivenUp { partition, offset, .. },
            )
            | Fact::Share(ShareFact::ShareRecordProcessed { partition, offset, .. }) => {
                (*partition, *offset)
            }
            Fact::Client(ClientFact::PollReturned { poll })
                if plan.is_some_and(|it| !it.reports_records) =>
            {
                let Some(last) = poll.records.last() else { return false };
                (poll.partition, last.offset)
            }
            _ => return false,
        };
        // An application in a loop writes aborted records forever, and an idle group writes commits.
        self.finished.entry((process, partition)).or_default().insert(offset)
            && shared.ledger.partition(partition).is_some_and(|ledger| {
                ledger.is_readable(offset)
                    && ledger.transactions.open().all(|(_, first)| offset < first)
                    && !is_internal(&shared.names.topic(partition.topic))
            })
    }

    fn update(&mut self, event: &Event, plan: &ConsumerPlan, shared: Shared<'_>) {
        match &event.fact {
            Fact::Client(fact) => {
                if let Some(consumer) = self.consumers.get_mut(&event.process) {
                    if let ClientFact::Subscribed { group, topics } = fact {
                        let filter = shared.tolerances.clients.topic_filter(event.process, topics);
                        let (group, topics) = (group.clone(), Arc::clone(topics));
                        consumer.subscription = Some(Subscription { group, topics, filter });
                    }
                    consumer.observe(fact, plan, !shared.phase.is_scripted());
                }
            }
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.consumers.entry(event.process).or_default();
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                let restarts = plan.restarts && matches!(fact, WorldFact::ProcessHalted { .. });
                if let Some(Consumer { subscription, failed_at, .. }) =
                    self.consumers.remove(&event.process).filter(|_| restarts)
                {
                    let restarting = Consumer { subscription, failed_at, ..Consumer::default() };
                    self.consumers.insert(event.process, restarting);
                }
            }
            _ => {}
        }
    }

    /// Returns the consumers that no fault keeps paused.
    fn surviving<'a>(
        &'a self,
        shared: Shared<'a>,
    ) -> impl Iterator<Item = (ProcessId, &'a Consumer)> {
        let all = self.consumers.iter().map(|(process, consumer)| (*process, consumer));
        all.filter(|(process, _)| !shared.liveness.is_suspended(*process, shared.now))
    }

    pub(super) fn outstanding(&self, shared: Shared<'_>) -> Vec<Owed> {
        let mut owed = Vec::new();
        let mut owned = SortedSet::new();
        let mut subscriptions = SortedMap::new();
        for (process, consumer) in self.surviving(shared) {
            if !consumer.is_excluded {
                owed.extend(consumer.outstanding(shared, process));
            }
            if let Some(it) = &consumer.subscription {
                owned.extend(consumer.positions.keys().map(|partition| (&it.group, *partition)));
                let members: &mut Vec<_> =
                    subscriptions.entry((&it.group, &it.topics)).or_default();
                members.push((process, consumer, it));
            }
        }
        for (&(group, _), members) in &subscriptions {
            for partition in live_partitions(shared).map(|ledger| ledger.partition) {
                let is_owned = |partition| owned.contains(&(group, partition));
                let wants = |(process, _, subscription): &&(ProcessId, _, &Subscription)| {
                    let topic = shared.names.topic(partition.topic);
                    subscription.filter.includes_for(
                        *process,
                        &topic,
                        &shared.history.setting.access,
                    )
                };
                if !is_owned(partition)
                    && let Some(&(process, consumer, _)) = members.iter().find(wants)
                    && !shared.deleted_namesakes(partition).any(is_owned)
                {
                    let detail = format!(
                        "no member of group {group} reads {}",
                        shared.names.partition(partition)
                    );
                    let detection = Detection::new(NO_OWNER, None, detail).in_partition(partition);
                    owed.push(consumer.owed(shared, process, detection));
                }
            }
        }
        // The finding of a group is its first entry, and a failing record explains the others.
        if let Some(index) = owed.iter().position(|it| it.stall.detection.kind == FAILING_RECORD) {
            owed.swap(0, index);
        }
        let shares = unfinished_records(shared).into_iter();
        owed.extend(shares.map(|stall| Owed { debtor: Debtor::Consumer, stall }));
        owed
    }

    pub(super) fn new_work(&self, shared: Shared<'_>) -> Vec<Owed> {
        let uncommitted = self.surviving(shared).filter(|(_, it)| {
            it.has_polled_probe && !it.has_committed_probe && !it.positions.is_empty()
        });
        let owed = |(process, consumer): (ProcessId, &Consumer)| {
            let detail = format!("{} cannot commit its offsets", shared.names.process(process));
            consumer.owed(
                shared,
                process,
                Detection::new(NO_COMMIT, None, detail).for_process(process),
            )
        };
        uncommitted.map(owed).collect()
    }

    pub(super) fn needing_restart(&self) -> Vec<ProcessId> {
        let stopped = self.consumers.iter().filter(|(_, it)| it.is_excluded && it.needs_restart);
        stopped.map(|(process, _)| *process).collect()
    }

    /// Returns whether another member of a consumer's group can take over its partitions.
    pub(super) fn has_substitute(&self, shared: Shared<'_>, process: ProcessId) -> bool {
        let subscription = |consumer: &Consumer| {
            consumer.subscription.as_ref().map(|it| (it.group.clone(), Arc::clone(&it.topics)))
        };
        let Some(own) = self.consumers.get(&process).and_then(subscription) else { return false };
        self.surviving(shared).any(|(other, consumer)| {
            other != process
                && shared.groups.is_member(other, &own.0)
                && subscription(consumer).as_ref() == Some(&own)
        })
    }
}

impl Consumer {
    fn observe(&mut self, fact: &ClientFact, plan: &ConsumerPlan, is_recovering: bool) {
        match fact {
            ClientFact::Subscribed { .. } if !self.has_subscribed => {
                self.has_subscribed = true;
                self.positions.clear();
            }
            ClientFact::GroupLeft { .. } => self.subscription = None,
            // The application stops after a fatal error, so another member must take over.
            ClientFact::MembershipLost { code, .. } if !rejoins_after(*code) => {
                self.positions.clear();
                self.is_excluded = true;
                self.needs_restart = matches!(
                    code,
                    ErrorCode::TopicAuthorizationFailed
                        | ErrorCode::GroupAuthorizationFailed
                        | ErrorCode::UnreleasedInstanceId
                );
                self.last_error = Some(*code);
            }
            ClientFact::PollOverdue { .. } => self.is_overdue = true,
            ClientFact::GroupJoined { .. } => {
                self.is_overdue = false;
                self.is_excluded = false;
            }
            ClientFact::PartitionsAssigned { partitions, .. } => {
                self.is_overdue = false;
                for partition in partitions.iter() {
                    self.positions.entry(*partition).or_default();
                }
            }
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => {
                for partition in partitions.iter() {
                    self.positions.remove(partition);
                    self.paused.remove(partition);
                }
            }
            ClientFact::PartitionsPaused { partitions } => {
                self.paused.extend(partitions.iter().copied());
            }
            ClientFact::PartitionsResumed { partitions } => {
                self.paused.retain(|it| !partitions.contains(it));
            }
            ClientFact::PositionSet { partition, offset, .. } => {
                self.positions.insert(*partition, Some(*offset));
                self.pass(*partition, offset.previous());
            }
            ClientFact::PollReturned { poll } => {
                self.positions.insert(poll.partition, Some(poll.position));
                if let Some(first) = poll.records.first().filter(|_| plan.reports_records) {
                    if self.unprocessed == 0 {
                        self.current = Some(LogPosition::new(poll.partition, first.offset));
                    }
                    self.unprocessed += poll.records.len();
                }
                self.has_polled_probe |= is_recovering
                    && plan.commits
                    && poll
                        .records
                        .iter()
                        .any(|it| it.key.as_deref() == Some(PROBE_KEY.as_bytes()));
            }
            ClientFact::RecordProcessed { partition, offset, .. }
            | ClientFact::RecordGivenUp { partition, offset, .. } => {
                self.unprocessed = self.unprocessed.saturating_sub(1);
                self.pass(*partition, Some(*offset));
            }
            ClientFact::RecordFailed { partition, offset } => {
                self.failed_at = Some(LogPosition::new(*partition, *offset));
            }
            ClientFact::CommitAnswered { code: None, .. }
            | ClientFact::TransactionReturned {
                call: TransactionCall::Commit, code: None, ..
            } => {
                self.has_committed_probe = self.has_polled_probe;
                self.last_error = None;
            }
            // The application rewinds to its committed offsets.
            ClientFact::TransactionReturned {
                call: TransactionCall::Init | TransactionCall::Abort,
                code: None,
                ..
            } => {
                self.unprocessed = 0;
                self.positions.values_mut().for_each(|position| *position = None);
            }
            ClientFact::CommitAnswered { code, .. } => {
                self.last_error = *code;
                if plan.commits_first {
                    self.unprocessed = 0;
                }
            }
            ClientFact::TransactionReturned { code: Some(code), .. }
            | ClientFact::MembershipLost { code, .. }
            | ClientFact::ReadFailed { code, .. } => self.last_error = Some(*code),
            _ => {}
        }
    }

    /// Notes that the consumer has moved past the records up to `last`.
    fn pass(&mut self, partition: TopicPartition, last: Option<Offset>) {
        self.failed_at
            .take_if(|failed| failed.partition == partition && Some(failed.offset) <= last);
    }

    fn outstanding(&self, shared: Shared<'_>, process: ProcessId) -> Option<Owed> {
        let names = &shared.names;
        let location = |it: LogPosition| names.location(it.partition, it.offset);
        let unread = self.first_unread(shared, process);
        let is_done = self.unprocessed == 0 && unread.is_none();
        // A consumer that is restarting has no position yet.
        let is_restarting = self.positions.is_empty()
            && self
                .subscription
                .as_ref()
                .is_some_and(|it| !shared.groups.is_member(process, &it.group));
        let (kind, position, problem) = match (self.failed_at, self.current) {
            (Some(failed), _) if !is_done || is_restarting => {
                (FAILING_RECORD, failed, format!("keeps failing to process {}", location(failed)))
            }
            (_, Some(current))
                if self.unprocessed > 0 || (self.is_overdue && self.subscription.is_some()) =>
            {
                (
                    UNPROCESSED,
                    current,
                    format!("has not finished the records from {}", location(current)),
                )
            }
            _ => match unread? {
                (partition, Some(offset)) => {
                    let next = LogPosition::new(partition, offset);
                    (UNPROCESSED, next, format!("has not read {}", location(next)))
                }
                (partition, None) => {
                    let problem = format!("has no position in {}", names.partition(partition));
                    (UNPROCESSED, LogPosition::new(partition, Offset::ZERO), problem)
                }
            },
        };
        let detail = format!("{} {problem}", names.process(process));
        Some(self.owed(
            shared,
            process,
            Detection::new(kind, Some(position), detail).for_process(process),
        ))
    }

    /// Returns a partition with the next record that the consumer must read, or without an offset if
    /// the consumer has no position there.
    fn first_unread(
        &self,
        shared: Shared<'_>,
        process: ProcessId,
    ) -> Option<(TopicPartition, Option<Offset>)> {
        let plan = shared.tolerances.plan.consumers.get(&process)?;
        let manual = plan.assigned.iter().filter(|_| !self.has_subscribed);
        let manual = manual.filter_map(|(topic, index)| {
            partitions_of(shared, topic).find(|it| it.partition == *index)
        });
        let mut assigned =
            self.positions.keys().copied().chain(manual).filter(|it| !self.paused.contains(it));
        assigned.find_map(|partition| {
            let ledger = shared.ledger.partition(partition).filter(|it| !it.is_deleted)?;
            // A consumer keeps its position when a topic is recreated.
            let inherited = || {
                shared
                    .deleted_namesakes(partition)
                    .filter_map(|old| self.positions.get(&old))
                    .last()
            };
            let Some(position) =
                self.positions.get(&partition).or_else(inherited).copied().flatten()
            else {
                return Some((partition, None));
            };
            // After an unclean election, the leader can lack committed records.
            let leader = ledger.newest_leader.and_then(|(leader, _)| ledger.replica(leader));
            let end =
                leader.map_or(ledger.committed_end(), |log| log.end().min(ledger.committed_end()));
            let mut later = (position.0..end.0).map(Offset);
            Some((partition, Some(later.find(|offset| ledger.is_readable(*offset))?)))
        })
    }

    fn owed(&self, shared: Shared<'_>, process: ProcessId, mut detection: Detection) -> Owed {
        detection.detail.extend(self.last_error.map(|code| format!(" ({code})")));
        let mut partitions = Vec::from_iter(detection.subject.partition);
        if let Some(Subscription { group, .. }) = &self.subscription {
            partitions.extend(shared.coordinator_log(OFFSETS_TOPIC, group));
            detection = detection.in_group(group);
        }
        let plan = shared.tolerances.plan.consumers.get(&process);
        if let Some(output) = plan.and_then(|plan| plan.output.as_ref()) {
            partitions.extend(partitions_of(shared, output));
        }
        let dependencies = Dependencies::new(shared, &partitions, &[process]);
        Owed { debtor: Debtor::Consumer, stall: Stall::new(shared, detection, dependencies, 0) }
    }
}
