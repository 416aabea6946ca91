//! What one group or standalone consumer has received, processed and committed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::read_waits::{PartitionWait, ReadWaits};
use super::skips::{Gap, SkipCause};
use super::{GRACE_PERIOD, Logs, Ranges, Setting};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::CommitFacts;
use tribunal_model::event::{Event, GroupId, PollFacts, PositionReason};
use tribunal_model::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::plan::TopicFilter;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;

/// The topics or the pattern of a subscription.
type Topics = Arc<Vec<String>>;

/// Ranges of offsets, each with its first and its last offset.
pub type OffsetRanges = Arc<Vec<(Offset, Offset)>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReaderKind {
    /// A consumer that has joined no group, although it can have a `group.id`.
    Standalone(ProcessId),
    /// A group of simulated consumers or services.
    Group,
    ShareGroup,
    /// A group of real clients, of which only the fetches and the commits are known.
    External,
}

/// A record that a reader has processed although it had done so before.
#[derive(Clone, Copy, Debug)]
pub struct Repetition {
    pub offset: Offset,
    pub step: Step,
    pub previous: Step,
    /// Whether the application has chosen the position, and so expects to see records again.
    pub(super) is_requested: bool,
}

/// The progress of a reader in one partition.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    pub(super) has_position: bool,
    pub(super) position: Offset,
    /// The highest position so far. A seek does not lower it, but a truncation does.
    pub(super) max_position: Offset,
    pub(super) is_set_by_seek: bool,
    pub(super) received: Ranges,
    /// The ranges below `max_position` that a reset or a late start has passed over.
    pub(super) gaps: Vec<Gap>,
    /// The step at which each record was last processed. After a truncation, an offset can belong to
    /// another record. A built-in consumer without an application processes what it polls.
    pub(super) processed: SortedMap<(Offset, Digest), Step>,
    pub repetitions: Vec<Repetition>,
    /// The committed offset that the reader last stored or fetched.
    pub(super) committed: Offset,
    /// The consumer whose commit has failed since the position was set, and the offset of that commit.
    /// An application that commits first does not process the records of such a commit.
    pub(super) failed_commit: Option<(ProcessId, Offset)>,
    pub(super) work: Option<Work>,
    pub(super) wait: PartitionWait,
    /// The successful acknowledgments of a share group.
    pub acknowledged: Vec<(Step, OffsetRanges)>,
}

impl Progress {
    pub(super) fn has_processed(&self, offset: Offset, digest: Digest) -> bool {
        self.processed.contains_key(&(offset, digest))
    }

    pub(super) fn has_processed_offset(&self, offset: Offset) -> bool {
        self.processed.range((offset, Digest(0))..=(offset, Digest(u64::MAX))).next().is_some()
    }
}

/// When an application last processed and committed the records of a partition.
#[derive(Clone, Debug, Default)]
pub(super) struct Work {
    /// The committed offset and the time of the commit.
    pub committed: (Offset, Instant),
    /// Two earlier commits that are at least the grace period apart, the older one first.
    earlier_commits: [(Offset, Instant); 2],
    pub last_processed: Offset,
    processed_at: Instant,
    /// The consumer that committed last.
    committer: Option<ProcessId>,
    /// The offset that a consumer had committed when it terminated.
    abandoned: Offset,
}

impl Work {
    /// Returns the offset below which the application will process no further record.
    pub fn settled_end(&self, now: Instant) -> Offset {
        let (committed, since) = self.committed;
        if now.since(since.max(self.processed_at)) >= GRACE_PERIOD {
            return committed;
        }
        // An application that commits first may still be processing the records of a recent commit.
        // With auto-commit, the last commit is always recent, so the records of an older commit
        // count if the application has moved past them.
        let [(older, _), _] = self.earlier_commits;
        let older = if now.since(since) >= GRACE_PERIOD { committed } else { older };
        committed.min(older).min(self.last_processed).max(self.abandoned.min(committed))
    }
}

/// A group, or a consumer that has joined none.
#[derive(Clone, Debug)]
pub struct Reader {
    pub kind: ReaderKind,
    pub group: Option<GroupId>,
    /// The consumers that are expected to read. A crashed consumer is one, but a consumer that has
    /// left or shut down is not.
    pub members: SortedSet<ProcessId>,
    /// Every subscription that each member has had, with the time at which it began.
    pub(super) subscriptions: SortedMap<(ProcessId, Topics), (TopicFilter, Instant)>,
    /// The topics that the subscriptions or the scenario name.
    pub(super) topics: BTreeSet<String>,
    /// The time of the first subscription, or the scheduled start.
    pub(super) subscribed_at: Option<Instant>,
    pub(super) joined_at: Option<Instant>,
    positioned_at: Option<Instant>,
    /// Whether events show which records the application processes.
    pub reports_processing: bool,
    /// Whether the application commits its offsets together with its output.
    pub(super) is_transactional: bool,
    /// Whether another reader has the same `group.id`, and so can do a part of the work.
    pub(super) has_peers: bool,
    pub partitions: SortedMap<TopicPartition, Progress>,
    /// The record that the application last failed to process, until it has moved past the record.
    pub(super) failing: Option<(TopicPartition, Offset)>,
    pub(super) waits: ReadWaits,
    pub received: u64,
    /// The number of records that were received again although the application did not seek.
    pub read_again: u64,
    /// The number of records that were lost after they had been received.
    pub read_and_lost: u64,
    pub failed_commits: BTreeMap<ErrorCode, u64>,
}

impl Reader {
    pub(super) fn new(kind: ReaderKind, group: Option<GroupId>) -> Self {
        Self {
            kind,
            group,
            members: SortedSet::new(),
            subscriptions: SortedMap::new(),
            topics: BTreeSet::new(),
            subscribed_at: None,
            joined_at: None,
            positioned_at: None,
            reports_processing: kind == ReaderKind::ShareGroup,
            is_transactional: false,
            has_peers: false,
            partitions: SortedMap::new(),
            failing: None,
            waits: ReadWaits::default(),
            received: 0,
            read_again: 0,
            read_and_lost: 0,
            failed_commits: BTreeMap::new(),
        }
    }

    #[must_use]
    pub fn is_group(&self) -> bool {
        !matches!(self.kind, ReaderKind::Standalone(_))
    }

    /// Returns the time from which the reader is expected to read.
    #[must_use]
    pub fn started(&self) -> Instant {
        self.subscribed_at.or(self.positioned_at).unwrap_or_default()
    }

    /// Returns the progress in a partition in which the reader has had a position.
    pub(super) fn positioned(&self, partition: TopicPartition) -> Option<&Progress> {
        self.partitions.get(&partition).filter(|progress| progress.has_position)
    }

    pub(super) fn all_positioned(&self) -> impl Iterator<Item = (TopicPartition, &Progress)> {
        let all = self.partitions.iter().map(|(partition, progress)| (*partition, progress));
        all.filter(|(_, progress)| progress.has_position)
    }

    pub(super) fn subscribe(
        &mut self,
        event: &Event,
        topics: &Arc<Vec<String>>,
        filter: TopicFilter,
    ) {
        self.members.insert(event.process);
        self.topics.extend(topics.iter().cloned());
        self.subscribed_at.get_or_insert(event.at);
        self.subscriptions.entry((event.process, Arc::clone(topics))).or_insert((filter, event.at));
    }

    /// Returns why the first position in a partition can be after its first record.
    fn cause_of_late_start(
        &self,
        partition: TopicPartition,
        logs: &Logs,
        setting: &Setting,
    ) -> SkipCause {
        let log = logs.committed(partition);
        let positioned_at = self.positioned_at.unwrap_or_default();
        let topic = setting.names.topic(partition.topic);
        let was_subscribed = self.joined_at.is_some_and(|joined_at| {
            self.subscriptions.values().any(|(filter, since)| {
                log.is_created_after(joined_at.max(*since)) && filter.includes(&topic)
            })
        });
        let reads_older = self.all_positioned().any(|(other, _)| {
            other.topic == partition.topic && !logs.committed(other).is_created_after(positioned_at)
        });
        let is_new = was_subscribed || log.is_created_after(positioned_at);
        SkipCause::for_late_start(partition, is_new, was_subscribed || reads_older, setting)
    }

    pub(super) fn set_position(
        &mut self,
        event: &Event,
        (partition, offset): (TopicPartition, Offset),
        reason: PositionReason,
        logs: &Logs,
        setting: &Setting,
    ) {
        let log = logs.committed(partition);
        self.members.insert(event.process);
        self.pass(partition, offset);
        self.positioned_at.get_or_insert(event.at);
        let is_first = self.positioned(partition).is_none();
        let cause = match reason {
            _ if is_first && reason.is_seek() => Some(SkipCause::BeforeStart),
            _ if is_first => Some(self.cause_of_late_start(partition, logs, setting)),
            PositionReason::Reset => Some(SkipCause::OutOfRange),
            PositionReason::Truncation => Some(SkipCause::Truncation),
            PositionReason::Committed => Some(SkipCause::CommittedPast),
            PositionReason::NoCommit => Some(SkipCause::NoCommittedOffset),
            // The records that a seek skips need no explanation, but they still count as skipped.
            _ => None,
        };
        let started = self.started();
        let progress = self.partitions.entry(partition).or_default();
        if is_first {
            progress.has_position = true;
            progress.position = offset;
            // The wait starts with the subscription, not with the first position.
            progress.wait = PartitionWait::new(self.subscribed_at.unwrap_or(event.at), offset);
        }
        progress.restart_wait(offset, event.at, log);
        progress.position = offset;
        progress.is_set_by_seek = reason.is_seek();
        progress.failed_commit = None;
        if reason == PositionReason::Committed {
            progress.committed = offset;
        }
        if let Some(cause) = cause.filter(|_| offset > progress.max_position) {
            let retained = log.start.clamp(progress.max_position, offset);
            // A reader has not missed the deleted records that were written before its start.
            let from = if is_first { log.end_at(started) } else { progress.max_position };
            if from < retained {
                progress.wait.awaited = progress.wait.awaited.min(from);
            }
            let step = Some(event.step);
            let deleted = Gap { from, to: retained, cause: SkipCause::Retention, step };
            let skipped = Gap { from: retained, to: offset, cause, step };
            progress.gaps.extend([deleted, skipped].into_iter().filter(|gap| gap.from < gap.to));
        }
        progress.max_position = progress.max_position.max(offset);
        self.waits.jump(partition, progress, event.at, logs);
    }

    pub(super) fn poll(&mut self, event: &Event, poll: &PollFacts, logs: &Logs) {
        let Some(first) = poll.records.first().map(|record| record.offset) else { return };
        self.received += poll.records.len() as u64;
        let started = self.started();
        let progress = self.partitions.entry(poll.partition).or_default();
        // A consumer keeps its position when a topic is recreated, so no event sets a new one.
        if !progress.has_position {
            progress.has_position = true;
            progress.position = first;
            progress.max_position = first;
            progress.wait = PartitionWait::new(event.at, first);
        }
        self.waits.poll(event, (poll, first), progress, started, logs);
        for record in &poll.records {
            let is_known = !progress.received.insert(record.offset);
            self.read_again += u64::from(is_known && !progress.is_set_by_seek);
        }
        let (from, to) = (progress.position, poll.position);
        // Only a truncation puts the position ahead of the highest one. Without KIP-320, the
        // consumer continues from its old position, and misses the new records below it.
        if from > progress.max_position {
            let (cause, step) = (SkipCause::Truncation, Some(event.step));
            progress.gaps.push(Gap { from: progress.max_position, to: from, cause, step });
        }
        // Skipped records may still be read later, either by another member or after a rewind.
        if !progress.gaps.is_empty() {
            progress.gaps = progress.gaps.iter().flat_map(|gap| gap.without(from, to)).collect();
        }
        progress.position = to;
        progress.max_position = progress.max_position.max(to);
    }

    /// Notes that the application has reported its work on a record.
    pub(super) fn finish(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        offset: Offset,
        logs: &Logs,
    ) {
        self.reports_processing = true;
        self.pass(partition, offset.next());
        let started = self.started();
        self.waits.process(event, partition, offset, started, logs);
        let work = self.partitions.entry(partition).or_default().work.get_or_insert_default();
        work.last_processed = offset;
        work.processed_at = event.at;
    }

    fn pass(&mut self, partition: TopicPartition, next: Offset) {
        self.failing.take_if(|(failed, offset)| *failed == partition && *offset < next);
    }

    pub(super) fn commit(&mut self, event: &Event, partition: TopicPartition, offset: Offset) {
        let progress = self.partitions.entry(partition).or_default();
        progress.committed = offset;
        let work = progress.work.get_or_insert_default();
        work.committed = (offset, event.at);
        work.committer = Some(event.process);
        let [_, newer] = work.earlier_commits;
        if event.at.since(newer.1) >= GRACE_PERIOD {
            work.earlier_commits = [newer, work.committed];
        }
    }

    pub(super) fn fail_commit(
        &mut self,
        process: ProcessId,
        commit: &CommitFacts,
        code: ErrorCode,
    ) {
        *self.failed_commits.entry(code).or_default() += 1;
        for (partition, offset) in &commit.offsets {
            if let Some(progress) = self.partitions.get_mut(partition) {
                progress.failed_commit = Some((process, *offset));
            }
        }
    }

    /// Forgets the offsets from `end` onward, which new records will reuse.
    pub(super) fn truncate(&mut self, partition: TopicPartition, end: Offset) {
        self.waits.truncate(partition, end);
        if let Some(progress) = self.partitions.get_mut(&partition) {
            self.read_and_lost += progress.max_position.since(end.min(progress.max_position));
            progress.max_position = progress.max_position.min(end);
            progress.wait.awaited = progress.wait.awaited.min(end);
            progress.received.truncate(end);
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId, is_clean: bool) {
        let works = self.partitions.values_mut().filter_map(|progress| progress.work.as_mut());
        for work in works.filter(|work| work.committer == Some(process)) {
            work.abandoned = work.committed.0;
        }
        for progress in self.partitions.values_mut() {
            progress.failed_commit.take_if(|(committer, _)| *committer == process);
        }
        if is_clean {
            self.members.remove(&process);
        }
    }
}
