//! Tracks the consumer groups of external applications, whose consumers report neither positions
//! nor polls.
//!
//! A group has received a record if a broker returned the record to a client with the `client.id`
//! of one of the group's members. If two groups that read the same partition share a `client.id`, a
//! record that one group skipped can therefore go unnoticed while the other group has members.

use std::sync::Arc;

use super::ConsumerSummary;
use super::lag::{LagEndpoint, LagTracker};
use super::readable::ReadableTimes;
use super::skips::{self, Gap, SkipCause};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::ranges::Ranges;
use crate::check::shared::state::SharedState;
use tribunal_model::event::{Event, GroupFact, GroupId, GroupState, is_internal};
use tribunal_model::ids::{Offset, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

#[derive(Clone, Debug, Default)]
struct PartitionProgress {
    /// The time at which the partition was first assigned to the group.
    assigned_at: Instant,
    received: Ranges,
    /// Each offset that raised the group's committed offset, with the step of the commit.
    commits: Vec<(Offset, Step)>,
    /// The group's committed offset when it expired or was deleted.
    expired_offset: Option<Offset>,
}

#[derive(Clone, Debug, Default)]
struct ExternalGroup {
    /// The `client.id` of each member that has joined since the group was last empty.
    clients: SortedSet<Arc<String>>,
    /// The time of the group's first assignment.
    started: Option<Instant>,
    /// The partitions that were ever assigned to the group.
    partitions: SortedMap<TopicPartition, PartitionProgress>,
    received: u64,
    lags: LagTracker,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ExternalGroups {
    groups: SortedMap<GroupId, ExternalGroup>,
    /// Whether the run reports the records that external consumers receive. Sessions from earlier
    /// releases do not.
    pub(super) has_fetch_events: bool,
}

impl ExternalGroups {
    /// Processes an event of a group that has no simulated member.
    pub(super) fn observe(
        &mut self,
        event: &Event,
        fact: &GroupFact,
        ledger: &Ledger,
        readable: &ReadableTimes,
    ) {
        match fact {
            GroupFact::MemberJoined { group, member } => {
                self.groups
                    .entry(group.clone())
                    .or_default()
                    .clients
                    .insert(Arc::clone(&member.client));
            }
            GroupFact::GroupStateChanged { group, state: GroupState::Empty, .. } => {
                self.groups.get_mut(group).into_iter().for_each(|group| group.clients.clear());
            }
            GroupFact::AssignmentDecided { group, assignment } => {
                let Some(group) = self.groups.get_mut(group) else { return };
                for partition in assignment.members.iter().flat_map(|(_, partitions)| partitions) {
                    group.started.get_or_insert(event.at);
                    group.partitions.entry(*partition).or_insert_with(|| PartitionProgress {
                        assigned_at: event.at,
                        ..PartitionProgress::default()
                    });
                }
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                if let Some((group, ledger)) =
                    self.groups.get_mut(group).zip(ledger.partition(*partition))
                {
                    group.commit(event, ledger, *offset, readable);
                }
            }
            GroupFact::OffsetExpired { group, partition, .. }
            | GroupFact::OffsetDeleted { group, partition } => {
                if let Some(progress) =
                    self.groups.get_mut(group).and_then(|group| group.partitions.get_mut(partition))
                {
                    progress.expired_offset = progress
                        .expired_offset
                        .or(progress.commits.last().map(|(offset, _)| *offset));
                }
            }
            _ => {}
        }
    }

    /// Notes that a client with the given `client.id` received the records at `from..to`.
    pub(super) fn receive(
        &mut self,
        client: &Arc<String>,
        partition: TopicPartition,
        from: Offset,
        to: Offset,
    ) {
        self.has_fetch_events = true;
        for group in self.groups.values_mut().filter(|group| group.clients.contains(client)) {
            let Some(progress) = group.partitions.get_mut(&partition) else { continue };
            group.received += (from.0..to.0)
                .filter(|offset| progress.received.insert(Offset(*offset)))
                .count() as u64;
            if group.lags.next(partition).is_none() {
                group.lags.skip_to(partition, from);
            }
        }
    }

    /// Notes that a partition was truncated to `end`. New records will reuse the offsets from `end`
    /// onward.
    pub(super) fn truncate(&mut self, partition: TopicPartition, end: Offset) {
        for group in self.groups.values_mut() {
            group.lags.truncate(partition, end);
            group
                .partitions
                .get_mut(&partition)
                .into_iter()
                .for_each(|progress| progress.received.truncate(end));
        }
    }

    pub(super) fn report(
        &self,
        now: Instant,
        readable: &ReadableTimes,
        state: &SharedState,
    ) -> Vec<ConsumerSummary> {
        let summarize = |(name, group): (&GroupId, &ExternalGroup)| {
            let started = group.started.filter(|_| self.has_fetch_events)?;
            let ledgers =
                group.partitions.keys().filter_map(|partition| state.ledger.partition(*partition));
            let skipped: Vec<_> = ledgers
                .filter(|ledger| !is_internal(&state.names.topic(ledger.partition.topic)))
                .flat_map(|ledger| {
                    skips::skipped_records(
                        ledger.partition,
                        group.gaps(ledger, started, readable, state),
                        state,
                    )
                })
                .collect();
            Some(ConsumerSummary {
                name: name.as_str().to_owned(),
                is_group: true,
                received: group.received,
                passed_over: skips::by_topic(&skipped),
                skipped,
                lag: group.lags.report(
                    LagEndpoint::Committed,
                    Some((started, now)),
                    readable,
                    state,
                ),
                ..ConsumerSummary::default()
            })
        };
        self.groups.iter().filter_map(summarize).collect()
    }
}

impl ExternalGroup {
    fn commit(
        &mut self,
        event: &Event,
        ledger: &PartitionLedger,
        offset: Offset,
        readable: &ReadableTimes,
    ) {
        let partition = ledger.partition;
        let Some((progress, started)) = self.partitions.get_mut(&partition).zip(self.started)
        else {
            return;
        };
        if progress.commits.last().is_none_or(|(last, _)| *last < offset) {
            progress.commits.push((offset, event.step));
        }
        // A client can commit any offset, so limit the search to the offsets that exist.
        let end = offset.min(ledger.committed_end());
        let mut covered = (self.lags.next(partition).unwrap_or(end).0..end.0).map(Offset);
        if let Some(oldest) = covered
            .find(|offset| progress.received.contains(*offset) && ledger.is_readable(*offset))
        {
            self.lags.advance(partition, oldest..end, (started, event.at), readable);
        }
        self.lags.skip_to(partition, end);
    }

    /// Returns the offsets that the group did not receive and never will, because they are
    /// committed or deleted.
    fn gaps(
        &self,
        ledger: &PartitionLedger,
        started: Instant,
        readable: &ReadableTimes,
        state: &SharedState,
    ) -> Vec<Gap> {
        let partition = ledger.partition;
        let Some(progress) = self.partitions.get(&partition) else { return Vec::new() };
        let [first_commit, committed] =
            [progress.commits.first(), progress.commits.last()].map(|commit| Some(commit?.0));
        let first_received = progress.received.first();
        // Without a commit, the records before the first received record will not be read either.
        let consumed_end = committed.max(first_received).unwrap_or_default();
        let end = consumed_end.max(ledger.highest_start).min(ledger.committed_end());
        let is_older = |(other, progress): (&TopicPartition, &PartitionProgress)| {
            other.topic == partition.topic
                && (!readable.is_created_after(*other, started)
                    || readable.is_created_after(partition, progress.assigned_at))
        };
        let is_new = readable.is_created_after(partition, started);
        let late_start = skips::cause_of_late_start(
            partition,
            is_new,
            self.partitions.iter().any(is_older),
            state,
        );
        let (start, written_before) = (
            first_commit.into_iter().chain(first_received).min(),
            readable.end_at(partition, started),
        );
        let cause = |offset: Offset| {
            let is_before_start = start.is_none_or(|start| offset < start);
            match () {
                () if is_before_start
                    && (offset < written_before || offset >= ledger.highest_start) =>
                {
                    late_start
                }
                () if offset < ledger.highest_start => SkipCause::Retention,
                () if first_commit.is_none_or(|first| offset < first) => {
                    SkipCause::NoCommittedOffset
                }
                () if progress.expired_offset.is_some_and(|expired| offset >= expired) => {
                    SkipCause::NoCommittedOffset
                }
                () => SkipCause::CommittedPast,
            }
        };
        let mut gaps: Vec<Gap> = Vec::new();
        for offset in (0..end.0).map(Offset).filter(|offset| !progress.received.contains(*offset)) {
            let cause = cause(offset);
            match gaps.last_mut().filter(|gap| gap.to == offset && gap.cause == cause) {
                Some(gap) => gap.to = offset.next(),
                None => {
                    let commit = progress.commits.get(
                        progress.commits.partition_point(|(committed, _)| *committed <= offset),
                    );
                    gaps.push(Gap {
                        from: offset,
                        to: offset.next(),
                        cause,
                        step: commit.map(|(_, step)| *step),
                    });
                }
            }
        }
        gaps
    }
}
