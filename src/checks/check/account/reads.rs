//! Tracks what consumer groups and standalone consumers have read, and how long they went without reading.
//!
//! A group's *frontier* is the offset up to which it has read a partition. A *gap* is a range of records below the frontier that no
//! member ever read. For each gap, the tracker stores the reason why the consumer skipped the records.

use std::collections::{BTreeMap, BTreeSet};

use super::super::Place;
use super::super::promises::Begin;
use super::external::ExternalGroups;
use super::lag::{Handled, Lags};
use super::losses::Losses;
use super::readable::Readable;
use super::skips::{self, Gap, SkipCause, Skipped};
use super::{ON_ITS_WAY, ReaderAccount, Span, keep_longest};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::ranges::Ranges;
use crate::check::shared::state::SharedState;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, GroupFact, GroupId, PollFacts, PositionReason, ReadRecord};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

#[derive(Clone, Debug)]
struct ReadProgress {
    /// The highest position that any member has reached. Seeking backward does not lower this offset, but a log truncation does.
    frontier: Offset,
    position: Offset,
    gaps: Vec<Gap>,
    read_at: Instant,
    is_paused: bool,
    /// Whether the application chose the position with a seek.
    is_sought: bool,
}

#[derive(Clone, Debug, Default)]
struct ReaderProgress {
    group: Option<GroupId>,
    /// The consumers that read on behalf of the group. A crashed consumer is still expected to read, but a consumer that left the
    /// group is not.
    members: SortedSet<ProcessId>,
    topics: BTreeSet<String>,
    /// The time at which the group or consumer first subscribed, or its scheduled start time.
    subscribed_at: Option<Instant>,
    /// The time at which the group or consumer first had a position in any partition.
    positioned_at: Option<Instant>,
    partitions: SortedMap<TopicPartition, ReadProgress>,
    received: u64,
    /// The progress of polls, which is tracked only until the application processes its first record.
    polled: Lags,
    processed: Lags,
    has_processed: bool,
    read_again: u64,
    read_and_lost: u64,
    failed_commits: BTreeMap<ErrorCode, u64>,
    longest: ReadWait,
    work: SortedMap<TopicPartition, Work>,
}

/// An application's progress in processing a partition.
#[derive(Clone, Debug, Default)]
struct Work {
    processed: Ranges,
    /// The offset of the first record that was processed or committed.
    from: Option<Offset>,
    /// The committed offset and the time of the commit.
    committed: (Offset, Instant),
}

impl Work {
    /// Returns the number of unprocessed records below the group's committed offset. The group will never read those records again.
    fn left_out(&self, ledger: &PartitionLedger, now: Instant) -> u64 {
        let (committed, since) = self.committed;
        // Ignore a recent commit, because an application that commits first may still be processing the records.
        let Some(from) = self.from.filter(|_| now.since(since) >= ON_ITS_WAY) else { return 0 };
        let left_out = |offset: &Offset| ledger.is_readable(*offset) && !self.processed.contains(*offset);
        (from.0..committed.0).map(Offset).filter(left_out).count() as u64
    }
}

/// The longest period without reads, and the partition in which it occurred.
#[derive(Clone, Copy, Debug, Default)]
struct ReadWait {
    span: Span,
    partition: Option<TopicPartition>,
}

impl ReadWait {
    fn keep_longest(&mut self, partition: TopicPartition, from: Instant, to: Instant) {
        if to.since(from) > self.span.length {
            self.partition = Some(partition);
        }
        keep_longest(&mut self.span, from, to);
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct ReadAccount {
    readers: Vec<ReaderProgress>,
    of_process: SortedMap<ProcessId, usize>,
    of_group: SortedMap<GroupId, usize>,
    readable: Readable,
    external: ExternalGroups,
}

impl ReadAccount {
    pub(super) fn new(begins: &BTreeMap<ProcessId, Begin>) -> Self {
        let mut all = Self::default();
        for (process, begin) in begins.iter().filter(|(_, begin)| !begin.reads.is_empty()) {
            let reader = all.reader_mut(*process);
            (reader.topics, reader.subscribed_at) = (begin.reads.clone(), Some(begin.at));
            reader.members.insert(*process);
        }
        all
    }

    /// Creates a tracker for a run in which external applications or services take part.
    pub(super) fn of_applications() -> Self {
        let mut all = Self::default();
        all.external.has_fetch_events = true;
        all
    }

    /// Processes a coordinator's event. Only the groups of external applications are tracked through these events.
    pub(super) fn observe_group(&mut self, event: &Event, fact: &GroupFact, ledger: &Ledger) {
        if !matches!(fact, GroupFact::MemberJoined { group, .. } if self.of_group.contains_key(group)) {
            self.external.observe(event, fact, ledger, &self.readable);
        }
    }

    /// Processes a client event.
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact, state: &SharedState) {
        let (process, ledger) = (event.process, &state.ledger);
        match fact {
            ClientFact::Subscribed { group, topics } => {
                let index = self.join(process, group);
                if let Some(reader) = self.readers.get_mut(index) {
                    reader.members.insert(process);
                    reader.topics.extend(topics.iter().cloned());
                    reader.subscribed_at.get_or_insert(event.at);
                }
            }
            ClientFact::GroupLeft { .. } => {
                self.reader_mut(process).members.remove(&process);
            }
            ClientFact::GroupJoined { .. } => {
                self.reader_mut(process).members.insert(process);
            }
            ClientFact::PositionSet { partition, offset, why, .. } => {
                let (reader, readable) = self.reader_and_readable(process);
                reader.set_position(event, Place::new(*partition, *offset), *why, readable, state);
            }
            ClientFact::RecordsFetched { partition, from, to, client } => self.external.receive(client, *partition, *from, *to),
            ClientFact::PollReturned { poll } if !poll.records.is_empty() => {
                // Any record that a consumer has read counts as committed, even if the leader has not reported a high watermark
                // above the record.
                self.commit(event.at, ledger.partition(poll.partition));
                let (reader, readable) = self.reader_and_readable(process);
                reader.read(event, poll, readable);
            }
            ClientFact::RecordProcessed { partition, offset, .. } => {
                let (reader, readable) = self.reader_and_readable(process);
                reader.has_processed = true;
                reader.processed.advance(*partition, *offset..offset.next(), (reader.started(), event.at), readable);
                let work = reader.work.entry(*partition).or_default();
                work.processed.insert(*offset);
                work.from = Some(work.from.map_or(*offset, |from| from.min(*offset)));
            }
            ClientFact::CommitAnswered { commit, code: None } => {
                let reader = self.reader_mut(process);
                for (partition, next) in &commit.offsets {
                    reader.work.entry(*partition).or_default().committed = (*next, event.at);
                }
            }
            ClientFact::CommitAnswered { code: Some(code), .. } => {
                *self.reader_mut(process).failed_commits.entry(*code).or_default() += 1;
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
        // New records will reuse the offsets from `end` onward, and no consumer has read those records.
        if self.readable.update(at, ledger) {
            self.external.truncate(ledger.partition, end);
            for reader in &mut self.readers {
                reader.polled.truncate(ledger.partition, end);
                reader.processed.truncate(ledger.partition, end);
                if let Some(progress) = reader.partitions.get_mut(&ledger.partition) {
                    reader.read_and_lost += progress.frontier.since(end.min(progress.frontier));
                    progress.frontier = progress.frontier.min(end);
                }
            }
        }
    }

    /// Handles the termination of a process. A consumer that shut down cleanly is no longer expected to read, but a crashed
    /// consumer is.
    pub(super) fn end_life(&mut self, process: ProcessId, was_orderly: bool) {
        if was_orderly && let Some(reader) = self.of_process.get(&process).and_then(|index| self.readers.get_mut(*index)) {
            reader.members.remove(&process);
        }
    }

    pub(super) fn report(&self, now: Instant, losses: &Losses, state: &SharedState) -> Vec<ReaderAccount> {
        let SharedState { ledger, names, .. } = state;
        let mut order: Vec<(ProcessId, usize)> = self.of_process.iter().map(|(process, index)| (*process, *index)).collect();
        let mut seen = SortedSet::new();
        order.retain(|(_, index)| seen.insert(*index));
        let account = |(process, index): (ProcessId, usize)| {
            let reader = self.readers.get(index)?;
            let skipped = reader.skipped(&self.readable, losses, state);
            let (lags, until) =
                if reader.has_processed { (&reader.processed, Handled::Processed) } else { (&reader.polled, Handled::Read) };
            let waiting = (!reader.members.is_empty()).then_some((reader.started(), now));
            let mut account = ReaderAccount {
                name: reader.group.as_ref().map_or_else(|| names.process(process).into_owned(), |group| group.as_str().to_owned()),
                is_group: reader.group.is_some(),
                received: reader.received,
                passed_over: skips::by_topic(&skipped),
                skipped,
                lag: lags.report(until, waiting, &self.readable, state),
                unread: 0,
                unread_after_stop: 0,
                read_again: reader.read_again,
                read_and_lost: reader.read_and_lost,
                never_processed: reader.never_processed(now, ledger),
                failed_commits: reader.failed_commits.clone(),
                without_reads: Span::default(),
                longest_partition: String::new(),
            };
            let mut longest = reader.longest;
            // A group without members is not expected to read anything, so it has no period without reads.
            if !reader.members.is_empty() {
                (account.unread, longest) = self.look_at_rest(reader, now, ledger, losses, names);
            } else {
                account.unread_after_stop = self.look_at_rest(reader, now, ledger, losses, names).0;
            }
            account.without_reads = longest.span;
            account.longest_partition = longest.partition.map_or_else(String::new, |partition| names.partition(partition));
            Some(account)
        };
        order.into_iter().filter_map(account).chain(self.external.report(now, losses, &self.readable, state)).collect()
    }

    /// Returns the number of records that a group or consumer has not read yet, and its longest period without reads. The longest
    /// period may be one that has not ended yet.
    fn look_at_rest(
        &self,
        reader: &ReaderProgress,
        now: Instant,
        ledger: &Ledger,
        losses: &Losses,
        names: &Names,
    ) -> (u64, ReadWait) {
        let (mut all_unread, mut longest) = (0, reader.longest);
        let never_begun = || {
            let topics = names.topics().filter(|(_, name)| reader.topics.contains(*name)).map(|(topic, _)| topic);
            let topics: SortedSet<_> = topics.collect();
            let of_topics = ledger.data_partitions().filter(move |ledger| topics.contains(&ledger.partition.topic));
            let unread = of_topics.filter(|ledger| !reader.partitions.contains_key(&ledger.partition));
            unread.map(|ledger| (ledger.partition, ledger.highest_start, reader.subscribed_at.unwrap_or(now)))
        };
        // The application deliberately leaves paused partitions unread.
        let begun = reader.partitions.iter().filter(|(_, progress)| !progress.is_paused);
        let begun = begun.map(|(partition, progress)| (*partition, progress.frontier, progress.read_at));
        let late = Instant(now.0.saturating_sub(ON_ITS_WAY.0));
        for (partition, frontier, read_at) in begun.chain(never_begun()) {
            let Some(ledger) = ledger.partition(partition).filter(|ledger| !ledger.is_deleted) else { continue };
            let Some(readable_at) = self.readable.since(partition, frontier) else { continue };
            // A record that became readable just before the run ended may still be in flight in a fetch response.
            let end = self.readable.end_at(partition, late);
            let unread = losses.offsets(partition, frontier, end).filter(|offset| ledger.is_readable(*offset)).count() as u64;
            if unread > 0 {
                all_unread += unread;
                longest.keep_longest(partition, read_at.max(readable_at), now);
            }
        }
        (all_unread, longest)
    }

    fn pause(&mut self, event: &Event, partitions: &[TopicPartition], is_paused: bool) {
        let reader = self.reader_mut(event.process);
        for partition in partitions {
            if let Some(progress) = reader.partitions.get_mut(partition) {
                (progress.is_paused, progress.read_at) = (is_paused, event.at);
            }
        }
    }

    fn join(&mut self, process: ProcessId, group: &GroupId) -> usize {
        let next = self.readers.len();
        let index = *self.of_group.entry(group.clone()).or_insert(next);
        if index == next {
            self.readers.push(ReaderProgress { group: Some(group.clone()), ..ReaderProgress::default() });
        }
        self.of_process.insert(process, index);
        index
    }

    fn reader_mut(&mut self, process: ProcessId) -> &mut ReaderProgress {
        self.reader_and_readable(process).0
    }

    fn reader_and_readable(&mut self, process: ProcessId) -> (&mut ReaderProgress, &Readable) {
        let next = self.readers.len();
        let index = *self.of_process.entry(process).or_insert(next);
        if index == next {
            self.readers.push(ReaderProgress::default());
        }
        (self.readers.get_mut(index).expect("every index in `of_process` refers to an entry in `readers`"), &self.readable)
    }
}

impl ReaderProgress {
    fn never_processed(&self, now: Instant, ledger: &Ledger) -> u64 {
        let live = self.work.iter().filter_map(|(partition, work)| Some((ledger.partition(*partition)?, work)));
        live.filter(|(ledger, _)| !ledger.is_deleted).map(|(ledger, work)| work.left_out(ledger, now)).sum()
    }

    /// Returns the time from which the group or consumer is expected to read.
    fn started(&self) -> Instant {
        self.subscribed_at.or(self.positioned_at).unwrap_or_default()
    }

    fn set_position(&mut self, event: &Event, place: Place, why: PositionReason, readable: &Readable, state: &SharedState) {
        let Place { partition, offset } = place;
        self.members.insert(event.process);
        self.polled.skip_to(partition, offset);
        self.processed.skip_to(partition, offset);
        let is_new = readable.is_created_after(partition, *self.positioned_at.get_or_insert(event.at));
        let late_start = (!self.partitions.contains_key(&partition)).then(|| {
            let is_older = |other: &TopicPartition| {
                other.topic == partition.topic && self.positioned_at.is_some_and(|at| !readable.is_created_after(*other, at))
            };
            skips::cause_of_late_start(partition, is_new, self.partitions.keys().any(is_older), state)
        });
        let started = self.started();
        let progress = self.partitions.entry(partition).or_insert_with(|| ReadProgress {
            frontier: Offset::ZERO,
            position: offset,
            gaps: Vec::new(),
            // The period without reads starts when the consumer subscribes, not when its position is first set.
            read_at: self.subscribed_at.unwrap_or(event.at),
            is_paused: false,
            is_sought: false,
        });
        progress.position = offset;
        // Records that the application skips by seeking do not count as missed. Records that are skipped by an automatic offset
        // reset (`auto.offset.reset`) do count as missed.
        let cause = match why {
            PositionReason::Beginning | PositionReason::End | PositionReason::Seek | PositionReason::Timestamp => None,
            PositionReason::Reset => Some(SkipCause::OutOfRange),
            PositionReason::Truncation => Some(SkipCause::Truncation),
            PositionReason::Committed => Some(SkipCause::CommittedPast),
            PositionReason::NoCommit => Some(SkipCause::NoCommittedOffset),
        };
        progress.is_sought = cause.is_none();
        if let Some(cause) = cause.filter(|_| offset > progress.frontier) {
            let log_start = state.ledger.partition(partition).map_or(Offset::ZERO, |ledger| ledger.highest_start);
            let (kept, step) = (log_start.clamp(progress.frontier, offset), Some(event.step));
            // Deleted records do not count as missed if they were written before the consumer started.
            let from = if late_start.is_some() { readable.end_at(partition, started) } else { progress.frontier };
            let deleted = Gap { from, to: kept, cause: SkipCause::Retention, step };
            let passed = Gap { from: kept, to: offset, cause: late_start.unwrap_or(cause), step };
            progress.gaps.extend([deleted, passed].into_iter().filter(|gap| gap.from < gap.to));
        }
        progress.frontier = progress.frontier.max(offset);
    }

    fn read(&mut self, event: &Event, poll: &PollFacts, readable: &Readable) {
        let (at, first) = (event.at, poll.records.first().map_or(poll.position, |record| record.offset));
        self.received += poll.records.len() as u64;
        if !self.has_processed {
            self.polled.advance(poll.partition, first..poll.position, (self.started(), at), readable);
        }
        let Some(progress) = self.partitions.get_mut(&poll.partition) else { return };
        self.longest.keep_longest(poll.partition, progress.read_at.max(readable.since(poll.partition, first).unwrap_or(at)), at);
        progress.read_at = at;
        let (from, to) = (progress.position, poll.position);
        if !progress.is_sought {
            let is_known = |record: &&ReadRecord| record.offset < progress.frontier;
            self.read_again += poll.records.iter().filter(is_known).count() as u64;
        }
        // The consumer's position can be ahead of the highest offset read only after a log truncation. Without KIP-320, the
        // consumer continues from its old position and misses the new records below that position.
        if from > progress.frontier {
            progress.gaps.push(Gap { from: progress.frontier, to: from, cause: SkipCause::Truncation, step: Some(event.step) });
        }
        // Skipped records may still be read later, either by another member or after a rewind.
        if !progress.gaps.is_empty() {
            progress.gaps = progress.gaps.iter().flat_map(|gap| gap.without(from, to)).collect();
        }
        progress.position = to;
        progress.frontier = progress.frontier.max(to);
    }

    fn skipped(&self, readable: &Readable, losses: &Losses, state: &SharedState) -> Vec<Skipped> {
        let is_subscribed = |partition: TopicPartition| self.topics.contains(&*state.names.topic(partition.topic));
        let of_partition = |ledger: &PartitionLedger| {
            let (partition, progress) = (ledger.partition, self.partitions.get(&ledger.partition));
            // A consumer that is down or stuck at the end of the run has not noticed yet that its next records were deleted.
            let not_begun =
                || (self.group.is_some() && is_subscribed(partition)).then(|| readable.end_at(partition, self.started()));
            let next = progress.map(|progress| progress.frontier).or_else(not_begun).filter(|_| !self.members.is_empty());
            let deleted = next.map(|from| Gap { from, to: ledger.highest_start, cause: SkipCause::Retention, step: None });
            let gaps = progress.into_iter().flat_map(|progress| progress.gaps.iter().copied());
            skips::skipped(partition, gaps.chain(deleted), losses, state)
        };
        let ledgers = state.ledger.data_partitions();
        let has_gaps = |partition| self.partitions.get(&partition).is_some_and(|progress| !progress.gaps.is_empty());
        ledgers.filter(|ledger| ledger.highest_start > Offset::ZERO || has_gaps(ledger.partition)).flat_map(of_partition).collect()
    }
}
