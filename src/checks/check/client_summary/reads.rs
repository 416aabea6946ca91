//! Tracks what consumer groups and standalone consumers have read, and how long they went without
//! reading.
//!
//! A group's *frontier* is the offset up to which it has read a partition. A *gap* is a range of
//! records below the frontier that no member ever read. For each gap, the tracker stores the reason
//! why the consumer skipped the records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use super::super::LogPosition;
use super::external::ExternalGroups;
use super::lag::{LagEndpoint, LagTracker};
use super::readable::ReadableTimes;
use super::skips::{self, Gap, SkipCause, SkippedRecords};
use super::waits::Waits;
use super::{ConsumerSummary, GRACE_PERIOD, Span};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::ranges::Ranges;
use crate::check::shared::state::SharedState;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, GroupFact, GroupId, PollFacts, PositionReason};
use tribunal_model::ids::{Offset, ProcessId, TopicId, TopicPartition};
use tribunal_model::plan::ClientStart;
use tribunal_model::plan::TopicFilter;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

#[derive(Clone, Debug)]
struct ReadProgress {
    /// The highest position that any member has reached. Seeking backward does not lower this
    /// offset, but a log truncation does.
    max_position: Offset,
    position: Offset,
    /// The offsets that any member has received. Compaction can remove a record before one member
    /// fetches it and after another has buffered it.
    received: Ranges,
    gaps: Vec<Gap>,
    read_at: Instant,
    /// The offset from which the group has been waiting for records since `read_at`. The removal of
    /// those records does not end the wait.
    awaited: Offset,
    /// The member that last received records.
    reader: Option<ProcessId>,
    is_paused: bool,
    /// Whether the application chose the position with a seek.
    is_set_by_seek: bool,
}

#[derive(Clone, Debug, Default)]
struct ConsumerProgress {
    group: Option<GroupId>,
    /// The consumers that read on behalf of the group. A crashed consumer is still expected to
    /// read, but a consumer that left the group is not.
    members: SortedSet<ProcessId>,
    topics: BTreeSet<String>,
    /// The time at which the group or consumer first subscribed, or its scheduled start time.
    subscribed_at: Option<Instant>,
    /// Each subscription, with the time at which a member first had it.
    subscriptions: BTreeMap<Arc<Vec<String>>, (TopicFilter, Instant)>,
    /// The time at which the first member joined the group.
    joined_at: Option<Instant>,
    /// The time at which the group or consumer first had a position in any partition.
    positioned_at: Option<Instant>,
    partitions: SortedMap<TopicPartition, ReadProgress>,
    received: u64,
    /// The progress of polls, which is tracked only until the application processes its first
    /// record.
    polled: LagTracker,
    processed: LagTracker,
    has_processed: bool,
    /// The record that the application last failed to process, until it has moved past the record.
    failing: Option<LogPosition>,
    reread: u64,
    read_and_lost: u64,
    failed_commits: BTreeMap<ErrorCode, u64>,
    longest: ReadWait,
    /// The time of each member's latest poll with records, and of its latest processed record.
    activity: SortedMap<ProcessId, MemberActivity>,
    processing: SortedMap<TopicPartition, ProcessingProgress>,
}

#[derive(Clone, Copy, Debug, Default)]
struct MemberActivity {
    /// The two latest times at which polls returned records, the older one first.
    polled_at: [Instant; 2],
    processed_at: Instant,
}

impl MemberActivity {
    /// Returns the time from which a wait that began at `since` and ends now lacked any progress. A
    /// member that works through the records of one poll is not waiting.
    fn idle_since(self, since: Instant, now: Instant) -> Instant {
        let [older, latest] = self.polled_at;
        let previous_poll = if latest < now { latest } else { older };
        if previous_poll <= since { since.max(self.processed_at) } else { since }
    }
}

/// An application's progress in processing a partition.
#[derive(Clone, Debug, Default)]
struct ProcessingProgress {
    processed: Ranges,
    /// The committed offset and the time of the commit.
    committed: (Offset, Instant),
    /// Two earlier commits that are at least the grace period apart, the older one first.
    earlier_commits: [(Offset, Instant); 2],
    /// The offset of the last record that was processed.
    last_processed: Offset,
    processed_at: Instant,
    /// The consumer that committed last.
    committer: Option<ProcessId>,
    /// The offset that a consumer had committed when it terminated.
    abandoned: Offset,
}

impl ProcessingProgress {
    fn commit(&mut self, offset: Offset, now: Instant) {
        self.committed = (offset, now);
        let [_, newer] = self.earlier_commits;
        if now.since(newer.1) >= GRACE_PERIOD {
            self.earlier_commits = [newer, self.committed];
        }
    }

    /// Returns the offset below which the application will process no further record.
    fn settled_end(&self, now: Instant) -> Offset {
        let (committed, since) = self.committed;
        // An application that commits first may still be processing the records of a recent commit.
        // With auto-commit, the last commit is always recent, so the records of an older commit
        // count if the application has moved past them.
        let [(older, _), _] = self.earlier_commits;
        let older = if now.since(since) >= GRACE_PERIOD { committed } else { older };
        if now.since(since.max(self.processed_at)) >= GRACE_PERIOD {
            committed
        } else {
            committed.min(older).min(self.last_processed).max(self.abandoned.min(committed))
        }
    }
}

/// The periods without reads, and the partition in which the longest one occurred.
#[derive(Clone, Copy, Debug, Default)]
struct ReadWait {
    waits: Waits,
    partition: Option<TopicPartition>,
}

impl ReadWait {
    /// Adds a period. `is_start` says that the group had not read from the partition before.
    fn add(&mut self, partition: TopicPartition, from: Instant, to: Instant, is_start: bool) {
        if to.since(from) > self.waits.longest().length {
            self.partition = Some(partition);
        }
        self.waits.has_progress = !is_start;
        self.waits.add(from, to);
    }
}

/// Returns the first offset in a range whose record a consumer needs, even if it has been removed.
fn first_record(
    state: &SharedState,
    partition: TopicPartition,
    offsets: Range<Offset>,
) -> Option<Offset> {
    let transactions = &state.ledger.partition(partition)?.transactions;
    let mut records = state.index.surviving_offsets(partition, offsets.start, offsets.end);
    records.find(|offset| !transactions.is_hidden(*offset))
}

#[derive(Clone, Debug, Default)]
pub(super) struct ReadTracker {
    consumers: Vec<ConsumerProgress>,
    index_by_process: SortedMap<ProcessId, usize>,
    index_by_group: SortedMap<GroupId, usize>,
    readable: ReadableTimes,
    external: ExternalGroups,
}

impl ReadTracker {
    pub(super) fn new(client_starts: &BTreeMap<ProcessId, ClientStart>) -> Self {
        let mut tracker = Self::default();
        for (process, client_start) in
            client_starts.iter().filter(|(_, client_start)| !client_start.reads.is_empty())
        {
            let consumer = tracker.consumer_mut(*process);
            (consumer.topics, consumer.subscribed_at) =
                (client_start.reads.clone(), Some(client_start.at));
            consumer.members.insert(*process);
        }
        tracker
    }

    /// Creates a tracker for a run in which external applications or services take part.
    pub(super) fn for_applications() -> Self {
        let mut tracker = Self::default();
        tracker.external.has_fetch_events = true;
        tracker
    }

    /// Processes a coordinator's event. Only the groups of external applications are tracked
    /// through these events.
    pub(super) fn observe_group(&mut self, event: &Event, fact: &GroupFact, ledger: &Ledger) {
        if !matches!(
            fact,
            GroupFact::MemberJoined { group, .. } if self.index_by_group.contains_key(group)
        ) {
            self.external.observe(event, fact, ledger, &self.readable);
        }
    }

    /// Processes a client event.
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact, state: &SharedState) {
        let (process, ledger) = (event.process, &state.ledger);
        match fact {
            ClientFact::Subscribed { group, topics } => {
                let index = self.join(process, group);
                if let Some(consumer) = self.consumers.get_mut(index) {
                    consumer.members.insert(process);
                    consumer.topics.extend(topics.iter().cloned());
                    consumer.subscribed_at.get_or_insert(event.at);
                    let filter = state.tolerances.clients.topic_filter(process, topics);
                    consumer.subscriptions.entry(Arc::clone(topics)).or_insert((filter, event.at));
                }
            }
            ClientFact::GroupLeft { .. } => {
                self.consumer_mut(process).members.remove(&process);
            }
            ClientFact::GroupJoined { .. } => {
                let consumer = self.consumer_mut(process);
                consumer.members.insert(process);
                consumer.joined_at.get_or_insert(event.at);
            }
            ClientFact::PositionSet { partition, offset, why: reason, .. } => {
                let (consumer, readable) = self.consumer_and_readable(process);
                consumer.set_position(
                    event,
                    LogPosition::new(*partition, *offset),
                    *reason,
                    readable,
                    state,
                );
            }
            ClientFact::RecordsFetched { partition, from, to, client } => {
                self.external.receive(client, *partition, *from, *to);
            }
            ClientFact::PollReturned { poll } if !poll.records.is_empty() => {
                // Any record that a consumer has read counts as committed, even if the leader has
                // not reported a high watermark above the record.
                self.commit(event.at, ledger.partition(poll.partition));
                let (consumer, readable) = self.consumer_and_readable(process);
                consumer.read(event, poll, readable, state);
            }
            ClientFact::RecordFailed { partition, offset } => {
                self.consumer_mut(process).failing = Some(LogPosition::new(*partition, *offset));
            }
            ClientFact::RecordProcessed { partition, offset, .. } => {
                let (consumer, readable) = self.consumer_and_readable(process);
                consumer.has_processed = true;
                consumer.activity.entry(process).or_default().processed_at = event.at;
                consumer.move_to(*partition, offset.next());
                consumer.processed.advance(
                    *partition,
                    *offset..offset.next(),
                    (consumer.started(), event.at),
                    readable,
                );
                let processing = consumer.processing.entry(*partition).or_default();
                processing.processed.insert(*offset);
                (processing.last_processed, processing.processed_at) = (*offset, event.at);
            }
            ClientFact::CommitAnswered { commit, code: None } => {
                let consumer = self.consumer_mut(process);
                for (partition, next) in &commit.offsets {
                    let processing = consumer.processing.entry(*partition).or_default();
                    processing.commit(*next, event.at);
                    processing.committer = Some(process);
                }
            }
            ClientFact::CommitAnswered { code: Some(code), .. } => {
                *self.consumer_mut(process).failed_commits.entry(*code).or_default() += 1;
            }
            ClientFact::PartitionsPaused { partitions } => self.pause(event, partitions, true),
            ClientFact::PartitionsResumed { partitions } => self.pause(event, partitions, false),
            _ => {}
        }
    }

    /// Updates the readable range of a partition after its committed log has changed.
    pub(super) fn commit(&mut self, at: Instant, ledger: Option<&PartitionLedger>) {
        let Some(ledger) = ledger.filter(|ledger| ledger.is_data()) else { return };
        let end = ledger.committed_end();
        // New records will reuse the offsets from `end` onward, and no consumer has read those
        // records.
        if self.readable.update(at, ledger) {
            self.external.truncate(ledger.partition, end);
            for consumer in &mut self.consumers {
                consumer.polled.truncate(ledger.partition, end);
                consumer.processed.truncate(ledger.partition, end);
                if let Some(progress) = consumer.partitions.get_mut(&ledger.partition) {
                    consumer.read_and_lost +=
                        progress.max_position.since(end.min(progress.max_position));
                    progress.max_position = progress.max_position.min(end);
                    progress.awaited = progress.awaited.min(end);
                    progress.received.truncate(end);
                }
            }
        }
    }

    /// Handles the termination of a process. A consumer that shut down cleanly is no longer
    /// expected to read, but a crashed consumer is.
    pub(super) fn end_incarnation(&mut self, process: ProcessId, is_clean_shutdown: bool) {
        let index = self.index_by_process.get(&process);
        let Some(consumer) = index.and_then(|index| self.consumers.get_mut(*index)) else { return };
        for processing in
            consumer.processing.values_mut().filter(|it| it.committer == Some(process))
        {
            processing.abandoned = processing.committed.0;
        }
        if is_clean_shutdown {
            consumer.members.remove(&process);
        }
    }

    pub(super) fn report(&self, now: Instant, state: &SharedState) -> Vec<ConsumerSummary> {
        let names = &state.names;
        let mut order: Vec<(ProcessId, usize)> =
            self.index_by_process.iter().map(|(process, index)| (*process, *index)).collect();
        let mut seen = SortedSet::new();
        order.retain(|(_, index)| seen.insert(*index));
        let summarize = |(process, index): (ProcessId, usize)| {
            let consumer = self.consumers.get(index)?;
            let skipped = consumer.skipped(&self.readable, state);
            let (lags, until) = if consumer.has_processed {
                (&consumer.processed, LagEndpoint::Processed)
            } else {
                (&consumer.polled, LagEndpoint::Read)
            };
            let waiting = (!consumer.members.is_empty()).then_some((consumer.started(), now));
            let mut summarize = ConsumerSummary {
                name: consumer.group.as_ref().map_or_else(
                    || names.process(process).into_owned(),
                    |group| group.as_str().to_owned(),
                ),
                is_group: consumer.group.is_some(),
                received: consumer.received,
                passed_over: skips::by_topic(&skipped),
                skipped,
                lag: lags.report(until, waiting, &self.readable, state),
                unread: 0,
                unread_after_stop: 0,
                read_again: consumer.reread,
                read_and_lost: consumer.read_and_lost,
                never_processed: 0,
                failed_commits: consumer.failed_commits.clone(),
                without_reads: Span::default(),
                longest_partition: String::new(),
            };
            let (unread, longest) = self.unread_and_longest_wait(consumer, now, state);
            if consumer.members.is_empty() {
                summarize.unread_after_stop = unread;
            } else {
                summarize.unread = unread;
            }
            summarize.without_reads = longest.waits.longest();
            summarize.longest_partition =
                longest.partition.map_or_else(String::new, |partition| names.partition(partition));
            Some(summarize)
        };
        order
            .into_iter()
            .filter_map(summarize)
            .chain(self.external.report(now, &self.readable, state))
            .collect()
    }

    /// Returns a standalone consumer or, without one, the group with this name.
    fn find(&self, name: &str, standalone: Option<ProcessId>) -> Option<&ConsumerProgress> {
        let index = match standalone {
            Some(process) => self.index_by_process.get(&process),
            None => self.index_by_group.get(&GroupId::from(name.to_owned())),
        };
        self.consumers.get(*index?)
    }

    pub(super) fn settled_end(
        &self,
        name: &str,
        standalone: Option<ProcessId>,
        partition: TopicPartition,
        now: Instant,
    ) -> Option<Offset> {
        Some(self.find(name, standalone)?.processing.get(&partition)?.settled_end(now))
    }

    pub(super) fn waits(
        &self,
        name: &str,
        standalone: Option<ProcessId>,
        now: Instant,
        state: &SharedState,
    ) -> Waits {
        let consumer = self.find(name, standalone);
        let longest = consumer.map(|consumer| self.unread_and_longest_wait(consumer, now, state).1);
        longest.unwrap_or_default().waits
    }

    /// Returns the number of records that a group or consumer has not read yet, and its longest
    /// period without reads. The longest period may be one that has not ended yet.
    fn unread_and_longest_wait(
        &self,
        consumer: &ConsumerProgress,
        now: Instant,
        state: &SharedState,
    ) -> (u64, ReadWait) {
        let SharedState { ledger, index, names, .. } = state;
        let mut total_unread = consumer.blocked_records(ledger);
        let mut longest = consumer.longest;
        let never_started = || {
            let topics = names
                .topics()
                .filter(|(_, name)| consumer.topics.contains(*name))
                .map(|(topic, _)| topic);
            // A standalone consumer may be assigned only some partitions of a topic.
            let is_started = |topic: &TopicId| {
                consumer.partitions.keys().any(|partition| partition.topic == *topic)
            };
            let topics: SortedSet<_> =
                topics.filter(|topic| consumer.group.is_some() || !is_started(topic)).collect();
            let subscribed = ledger
                .data_partitions()
                .filter(move |ledger| topics.contains(&ledger.partition.topic));
            let unread =
                subscribed.filter(|ledger| !consumer.partitions.contains_key(&ledger.partition));
            unread.map(|ledger| {
                (ledger.partition, ledger.highest_start, consumer.subscribed_at.unwrap_or(now))
            })
        };
        // The application deliberately leaves paused partitions unread.
        let started = consumer.partitions.iter().filter(|(_, progress)| !progress.is_paused);
        let started = started
            .map(|(partition, progress)| (*partition, progress.max_position, progress.read_at));
        let cutoff = Instant(now.0.saturating_sub(GRACE_PERIOD.0));
        for (partition, max_position, read_at) in started.chain(never_started()) {
            let Some(ledger) = ledger.partition(partition).filter(|ledger| !ledger.is_deleted)
            else {
                continue;
            };
            // A record that became readable just before the run ended may still be in flight in a
            // fetch response.
            let end = self.readable.end_at(partition, cutoff);
            let unread = index
                .surviving_offsets(partition, max_position, end)
                .filter(|offset| ledger.is_readable(*offset))
                .count() as u64;
            total_unread += unread;
            let progress = consumer.partitions.get(&partition);
            let awaited = progress.map_or(max_position, |progress| progress.awaited);
            let readable_at = first_record(state, partition, awaited..end)
                .and_then(|first| self.readable.readable_since(partition, first));
            // A group without members is not expected to read anything.
            let is_waiting = !consumer.members.is_empty()
                && first_record(state, partition, max_position..end).is_some();
            if let Some(readable_at) = readable_at.filter(|_| is_waiting) {
                let is_start = progress.is_none_or(|progress| progress.received.first().is_none());
                let member = progress.and_then(|progress| consumer.activity.get(&progress.reader?));
                let since = read_at.max(readable_at);
                let since = member.map_or(since, |member| member.idle_since(since, now));
                longest.add(partition, since, now, is_start);
            }
        }
        (total_unread, longest)
    }

    fn pause(&mut self, event: &Event, partitions: &[TopicPartition], is_paused: bool) {
        let consumer = self.consumer_mut(event.process);
        for partition in partitions {
            if let Some(progress) = consumer.partitions.get_mut(partition) {
                (progress.is_paused, progress.read_at) = (is_paused, event.at);
            }
        }
    }

    fn join(&mut self, process: ProcessId, group: &GroupId) -> usize {
        let next = self.consumers.len();
        let index = *self.index_by_group.entry(group.clone()).or_insert(next);
        if index == next {
            self.consumers.push(ConsumerProgress {
                group: Some(group.clone()),
                ..ConsumerProgress::default()
            });
        }
        self.index_by_process.insert(process, index);
        index
    }

    fn consumer_mut(&mut self, process: ProcessId) -> &mut ConsumerProgress {
        self.consumer_and_readable(process).0
    }

    fn consumer_and_readable(
        &mut self,
        process: ProcessId,
    ) -> (&mut ConsumerProgress, &ReadableTimes) {
        let next = self.consumers.len();
        let index = *self.index_by_process.entry(process).or_insert(next);
        if index == next {
            self.consumers.push(ConsumerProgress::default());
        }
        (
            self.consumers
                .get_mut(index)
                .expect("every index in `of_process` refers to an entry in `readers`"),
            &self.readable,
        )
    }
}

impl ConsumerProgress {
    fn move_to(&mut self, partition: TopicPartition, next: Offset) {
        self.failing.take_if(|record| record.partition == partition && record.offset < next);
    }

    /// Returns the number of records that were fetched, but that wait behind a failing record.
    fn blocked_records(&self, ledger: &Ledger) -> u64 {
        let mut count = 0;
        for (partition, progress) in self.partitions.iter().filter(|_| self.failing.is_some()) {
            let processing = self.processing.get(partition);
            let waiting = progress.received.iter().filter(|offset| {
                processing
                    .is_none_or(|it| *offset >= it.committed.0 && !it.processed.contains(*offset))
            });
            count +=
                waiting.filter(|offset| ledger.is_readable(*partition, *offset)).count() as u64;
        }
        count
    }

    /// Returns the time from which the group or consumer is expected to read.
    fn started(&self) -> Instant {
        self.subscribed_at.or(self.positioned_at).unwrap_or_default()
    }

    /// Returns whether the group was running, with a subscription that covers the partition, when
    /// the partition was created.
    fn was_subscribed_at_creation(
        &self,
        partition: TopicPartition,
        readable: &ReadableTimes,
        names: &Names,
    ) -> bool {
        let Some(joined_at) = self.joined_at else { return false };
        let topic = names.topic(partition.topic);
        self.subscriptions.values().any(|(filter, since)| {
            readable.is_created_after(partition, joined_at.max(*since)) && filter.includes(&topic)
        })
    }

    fn set_position(
        &mut self,
        event: &Event,
        location: LogPosition,
        reason: PositionReason,
        readable: &ReadableTimes,
        state: &SharedState,
    ) {
        let LogPosition { partition, offset } = location;
        self.members.insert(event.process);
        self.move_to(partition, offset);
        self.polled.skip_to(partition, offset);
        self.processed.skip_to(partition, offset);
        let is_new =
            readable.is_created_after(partition, *self.positioned_at.get_or_insert(event.at));
        let late_start = (!self.partitions.contains_key(&partition)).then(|| {
            let is_older = |other: &TopicPartition| {
                other.topic == partition.topic
                    && self.positioned_at.is_some_and(|at| !readable.is_created_after(*other, at))
            };
            let was_subscribed = self.was_subscribed_at_creation(partition, readable, &state.names);
            skips::cause_of_late_start(
                partition,
                is_new || was_subscribed,
                was_subscribed || self.partitions.keys().any(is_older),
                state,
            )
        });
        let started = self.started();
        let progress = self.partitions.entry(partition).or_insert_with(|| ReadProgress {
            max_position: Offset::ZERO,
            received: Ranges::default(),
            position: offset,
            gaps: Vec::new(),
            // The period without reads starts when the consumer subscribes, not when its position
            // is first set.
            read_at: self.subscribed_at.unwrap_or(event.at),
            awaited: offset,
            reader: None,
            is_paused: false,
            is_set_by_seek: false,
        });
        // A group that had finished its work was not waiting for the records that it now repeats.
        let processing = self.processing.get(&partition);
        let is_finished = processing
            .is_none_or(|processing| processing.last_processed.next() >= progress.position)
            && readable.end(partition) <= progress.awaited;
        if is_finished && offset < progress.position {
            progress.read_at = event.at;
        }
        progress.position = offset;
        // Records that the application skips by seeking do not count as missed. Records that are
        // skipped by an automatic offset reset (`auto.offset.reset`) do count as missed.
        let cause = match reason {
            PositionReason::Beginning
            | PositionReason::End
            | PositionReason::Seek
            | PositionReason::Timestamp => None,
            PositionReason::Reset => Some(SkipCause::OutOfRange),
            PositionReason::Truncation => Some(SkipCause::Truncation),
            PositionReason::Committed => Some(SkipCause::CommittedPast),
            PositionReason::NoCommit => Some(SkipCause::NoCommittedOffset),
        };
        progress.is_set_by_seek = cause.is_none();
        // Without a group, `auto.offset.reset=latest` appears as a first position at the end.
        let starts_at_end =
            reason == PositionReason::End && late_start.is_some() && self.group.is_none();
        let late_start = if starts_at_end { Some(SkipCause::BeforeStart) } else { late_start };
        let cause = if starts_at_end { late_start } else { cause };
        if let Some(cause) = cause.filter(|_| offset > progress.max_position) {
            let log_start = state
                .ledger
                .partition(partition)
                .map_or(Offset::ZERO, |ledger| ledger.highest_start);
            let (retained_start, step) =
                (log_start.clamp(progress.max_position, offset), Some(event.step));
            // Deleted records do not count as missed if they were written before the consumer
            // started.
            let from = if late_start.is_some() {
                readable.end_at(partition, started)
            } else {
                progress.max_position
            };
            if from < retained_start {
                progress.awaited = progress.awaited.min(from);
            }
            let deleted = Gap { from, to: retained_start, cause: SkipCause::Retention, step };
            let skipped =
                Gap { from: retained_start, to: offset, cause: late_start.unwrap_or(cause), step };
            progress.gaps.extend([deleted, skipped].into_iter().filter(|gap| gap.from < gap.to));
        }
        progress.max_position = progress.max_position.max(offset);
        // A jump to the end of the log ends the wait without a poll.
        if progress.awaited < offset
            && !progress.is_set_by_seek
            && readable.end(partition) <= offset
        {
            let since = first_record(state, partition, progress.awaited..offset)
                .and_then(|oldest| readable.readable_since(partition, oldest));
            let is_start = progress.received.first().is_none();
            let from = progress.read_at.max(since.unwrap_or(event.at));
            self.longest.add(partition, from, event.at, is_start);
        }
        if progress.is_set_by_seek || readable.end(partition) <= offset {
            progress.awaited = offset;
        }
    }

    fn read(
        &mut self,
        event: &Event,
        poll: &PollFacts,
        readable: &ReadableTimes,
        state: &SharedState,
    ) {
        let (at, first) =
            (event.at, poll.records.first().map_or(poll.position, |record| record.offset));
        self.received += poll.records.len() as u64;
        if !self.has_processed {
            self.polled.advance(
                poll.partition,
                first..poll.position,
                (self.started(), at),
                readable,
            );
        }
        // A consumer keeps its position when a topic is recreated, so no event sets a new one.
        let progress = self.partitions.entry(poll.partition).or_insert_with(|| ReadProgress {
            max_position: first,
            received: Ranges::default(),
            position: first,
            gaps: Vec::new(),
            read_at: at,
            awaited: first,
            reader: None,
            is_paused: false,
            is_set_by_seek: false,
        });
        let awaited = Some(progress.awaited..first).filter(|offsets| !offsets.is_empty());
        let oldest = awaited.and_then(|offsets| first_record(state, poll.partition, offsets));
        let since = readable.readable_since(poll.partition, oldest.unwrap_or(first)).unwrap_or(at);
        let is_start = progress.received.first().is_none();
        let member = self.activity.entry(event.process).or_default();
        let since = member.idle_since(progress.read_at.max(since), at);
        self.longest.add(poll.partition, since, at, is_start);
        if let [_, latest] = member.polled_at
            && latest < at
        {
            member.polled_at = [latest, at];
        }
        progress.reader = Some(event.process);
        progress.read_at = at;
        progress.awaited = poll.position;
        let (from, to) = (progress.position, poll.position);
        for record in &poll.records {
            let is_known = !progress.received.insert(record.offset);
            self.reread += u64::from(is_known && !progress.is_set_by_seek);
        }
        // The consumer's position can be ahead of the highest offset read only after a log
        // truncation. Without KIP-320, the consumer continues from its old position and misses the
        // new records below that position.
        if from > progress.max_position {
            progress.gaps.push(Gap {
                from: progress.max_position,
                to: from,
                cause: SkipCause::Truncation,
                step: Some(event.step),
            });
        }
        // Skipped records may still be read later, either by another member or after a rewind.
        if !progress.gaps.is_empty() {
            progress.gaps = progress.gaps.iter().flat_map(|gap| gap.without(from, to)).collect();
        }
        progress.position = to;
        progress.max_position = progress.max_position.max(to);
    }

    fn skipped(&self, readable: &ReadableTimes, state: &SharedState) -> Vec<SkippedRecords> {
        let is_subscribed =
            |partition: TopicPartition| self.topics.contains(&*state.names.topic(partition.topic));
        let skipped_in = |ledger: &PartitionLedger| {
            let (partition, progress) = (ledger.partition, self.partitions.get(&ledger.partition));
            // A consumer that is down or stuck at the end of the run has not noticed yet that its
            // next records were deleted.
            let not_started = || {
                (self.group.is_some() && is_subscribed(partition))
                    .then(|| readable.end_at(partition, self.started()))
            };
            let next = progress
                .map(|progress| progress.max_position)
                .or_else(not_started)
                .filter(|_| !self.members.is_empty());
            let deleted = next.map(|from| Gap {
                from,
                to: ledger.highest_start,
                cause: SkipCause::Retention,
                step: None,
            });
            // A group may start after the oldest records have expired, but not after all of them.
            let expired = not_started().filter(|_| self.received == 0).map(|end| Gap {
                from: Offset::ZERO,
                to: end.min(ledger.highest_start),
                cause: SkipCause::Retention,
                step: None,
            });
            let gaps = progress.into_iter().flat_map(|progress| progress.gaps.iter().copied());
            // A record that the group had skipped before it expired is counted once.
            let expired = gaps
                .clone()
                .chain(deleted)
                .filter(|gap| gap.from < gap.to)
                .fold(Vec::from_iter(expired), |rest, gap| {
                    rest.iter().flat_map(|it| it.without(gap.from, gap.to)).collect()
                });
            skips::skipped_records(partition, gaps.chain(deleted).chain(expired), state)
        };
        let ledgers = state.ledger.data_partitions();
        let has_gaps = |partition| {
            self.partitions.get(&partition).is_some_and(|progress| !progress.gaps.is_empty())
        };
        ledgers
            .filter(|ledger| ledger.highest_start > Offset::ZERO || has_gaps(ledger.partition))
            .flat_map(skipped_in)
            .collect()
    }
}
