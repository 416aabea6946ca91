//! Tracks what consumer groups and standalone consumers have read, and how long they went without reading.
//!
//! A group's *frontier* is the offset up to which it has read a partition. A *gap* is a range of records below the frontier that no
//! member ever read. For each gap, the tracker stores the reason why the consumer skipped the records.

use std::collections::{BTreeMap, BTreeSet};

use super::super::Place;
use super::super::promises::Begin;
use super::losses::Losses;
use super::{Missing, ON_ITS_WAY, ReaderAccount, Span, keep_longest};
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::ranges::Ranges;
use crate::trace::Names;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, GroupId, PollFacts, PositionReason, ReadRecord};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::Instant;

#[derive(Clone, Copy, Debug)]
struct Gap {
    from: Offset,
    to: Offset,
    why: PositionReason,
}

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
    members: BTreeSet<ProcessId>,
    topics: BTreeSet<String>,
    /// The time at which the group or consumer first subscribed, or its scheduled start time.
    subscribed_at: Option<Instant>,
    partitions: BTreeMap<TopicPartition, ReadProgress>,
    read_again: u64,
    read_and_lost: u64,
    failed_commits: BTreeMap<ErrorCode, u64>,
    longest: ReadWait,
    work: BTreeMap<TopicPartition, Work>,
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
    of_process: BTreeMap<ProcessId, usize>,
    of_group: BTreeMap<GroupId, usize>,
    /// The times at which each partition's records became readable, as pairs of an exclusive end offset and a time.
    readable: BTreeMap<TopicPartition, Vec<(Offset, Instant)>>,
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

    /// Processes a client event.
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact, ledger: &Ledger) {
        let process = event.process;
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
                let start = ledger.partition(*partition).map_or(Offset::ZERO, |ledger| ledger.highest_start);
                self.reader_mut(process).set_position(process, Place::new(*partition, *offset), *why, event.at, start);
            }
            ClientFact::PollReturned { poll } if !poll.records.is_empty() => {
                // Any record that a consumer has read counts as committed, even if the leader has not reported a high watermark
                // above the record.
                self.commit(event.at, ledger.partition(poll.partition));
                let first = poll.records.first().map_or(poll.position, |record| record.offset);
                let readable_at = self.readable_at(poll.partition, first).unwrap_or(event.at);
                self.reader_mut(process).read(poll, event.at, readable_at);
            }
            ClientFact::RecordProcessed { partition, offset, .. } => {
                let work = self.reader_mut(process).work.entry(*partition).or_default();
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
        let readable = self.readable.entry(ledger.partition).or_default();
        let mut since = at;
        let mut was_cut = false;
        // The committed log shrinks when a new leader lacks records. For the surviving records, preserve the time at which they
        // first became readable.
        while let Some((_, earlier)) = readable.pop_if(|(known, _)| *known > end) {
            (since, was_cut) = (earlier, true);
        }
        if readable.last().map_or(Offset::ZERO, |(known, _)| *known) < end {
            readable.push((end, since));
        }
        // New records will reuse the offsets from `end` onward, and no consumer has read those records.
        if was_cut {
            for reader in &mut self.readers {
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

    pub(super) fn report(&self, now: Instant, names: &Names, ledger: &Ledger, losses: &Losses) -> Vec<ReaderAccount> {
        let mut order: Vec<(ProcessId, usize)> = self.of_process.iter().map(|(process, index)| (*process, *index)).collect();
        let mut seen = BTreeSet::new();
        order.retain(|(_, index)| seen.insert(*index));
        let account = |(process, index): (ProcessId, usize)| {
            let reader = self.readers.get(index)?;
            let mut account = ReaderAccount {
                name: reader.group.as_ref().map_or_else(|| names.process(process).into_owned(), |group| group.as_str().to_owned()),
                is_group: reader.group.is_some(),
                passed_over: reader.passed_over(ledger, losses, names),
                unread: 0,
                read_again: reader.read_again,
                read_and_lost: reader.read_and_lost,
                never_processed: reader.never_processed(now, ledger),
                failed_commits: reader.failed_commits.clone(),
                without_reads: Span::default(),
                longest_partition: String::new(),
            };
            let mut longest = reader.longest;
            // A group without members is not expected to read anything.
            if !reader.members.is_empty() {
                (account.unread, longest) = self.look_at_rest(reader, now, ledger, losses, names);
            }
            account.without_reads = longest.span;
            account.longest_partition = longest.partition.map_or_else(String::new, |partition| names.partition(partition));
            Some(account)
        };
        order.into_iter().filter_map(account).collect()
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
            let topics: BTreeSet<_> = topics.collect();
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
            let Some(readable_at) = self.readable_at(partition, frontier) else { continue };
            let times = self.readable.get(&partition).map(Vec::as_slice).unwrap_or_default();
            // A record that became readable just before the run ended may still be in flight in a fetch response.
            let known = times.partition_point(|(_, since)| *since <= late);
            let end = known.checked_sub(1).and_then(|index| times.get(index)).map_or(Offset::ZERO, |(end, _)| *end);
            let unread = losses.count(partition, frontier, end, |offset| ledger.is_readable(offset));
            if unread > 0 {
                all_unread += unread;
                longest.keep_longest(partition, read_at.max(readable_at), now);
            }
        }
        (all_unread, longest)
    }

    /// Returns the time at which the record at an offset became readable.
    fn readable_at(&self, partition: TopicPartition, offset: Offset) -> Option<Instant> {
        let times = self.readable.get(&partition)?;
        times.get(times.partition_point(|(end, _)| *end <= offset)).map(|(_, since)| *since)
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
        let next = self.readers.len();
        let index = *self.of_process.entry(process).or_insert(next);
        if index == next {
            self.readers.push(ReaderProgress::default());
        }
        self.readers.get_mut(index).expect("every index in `of_process` refers to an entry in `readers`")
    }
}

impl ReaderProgress {
    fn never_processed(&self, now: Instant, ledger: &Ledger) -> u64 {
        let live = self.work.iter().filter_map(|(partition, work)| Some((ledger.partition(*partition)?, work)));
        live.filter(|(ledger, _)| !ledger.is_deleted).map(|(ledger, work)| work.left_out(ledger, now)).sum()
    }

    fn set_position(
        &mut self,
        process: ProcessId,
        Place { partition, offset }: Place,
        why: PositionReason,
        at: Instant,
        start: Offset,
    ) {
        self.members.insert(process);
        let is_first = !self.partitions.contains_key(&partition);
        let since = self.subscribed_at.unwrap_or(at);
        let progress = self.partitions.entry(partition).or_insert_with(|| ReadProgress {
            frontier: Offset::ZERO,
            position: offset,
            gaps: Vec::new(),
            // The period without reads starts when the consumer subscribes, not when its position is first set.
            read_at: since,
            is_paused: false,
            is_sought: false,
        });
        progress.position = offset;
        // Records that the application skips by seeking do not count as missed. Records that are skipped by an automatic offset
        // reset (`auto.offset.reset`) do count as missed.
        let was_chosen = match why {
            PositionReason::Beginning | PositionReason::End | PositionReason::Seek | PositionReason::Timestamp => true,
            PositionReason::Reset | PositionReason::Truncation | PositionReason::Committed | PositionReason::NoCommit => false,
        };
        progress.is_sought = was_chosen;
        if offset > progress.frontier {
            // Records that were deleted before a consumer started do not count as missed.
            let was_deleted = is_first && offset <= start;
            if !was_chosen && !was_deleted {
                progress.gaps.push(Gap { from: progress.frontier, to: offset, why });
            }
            progress.frontier = offset;
        }
    }

    fn read(&mut self, poll: &PollFacts, at: Instant, readable_at: Instant) {
        let Some(progress) = self.partitions.get_mut(&poll.partition) else { return };
        self.longest.keep_longest(poll.partition, progress.read_at.max(readable_at), at);
        progress.read_at = at;
        let (from, to) = (progress.position, poll.position);
        if !progress.is_sought {
            let is_known = |record: &&ReadRecord| record.offset < progress.frontier;
            self.read_again += poll.records.iter().filter(is_known).count() as u64;
        }
        // The consumer's position can be ahead of the highest offset read only after a log truncation. Without KIP-320, the
        // consumer continues from its old position and misses the new records below that position.
        if from > progress.frontier {
            progress.gaps.push(Gap { from: progress.frontier, to: from, why: PositionReason::Truncation });
        }
        // Skipped records may still be read later, either by another member or after a rewind.
        if !progress.gaps.is_empty() {
            progress.gaps = progress.gaps.iter().flat_map(|gap| gap.without(from, to)).collect();
        }
        progress.position = to;
        progress.frontier = progress.frontier.max(to);
    }

    fn passed_over(&self, ledger: &Ledger, losses: &Losses, names: &Names) -> Vec<Missing> {
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for (partition, progress) in self.partitions.iter().filter(|(_, progress)| !progress.gaps.is_empty()) {
            let Some(ledger) = ledger.partition(*partition).filter(|ledger| !ledger.is_deleted) else { continue };
            for gap in &progress.gaps {
                // Consumers do not need to read a record that compaction removed, because a newer record has the same key.
                let records = losses.count(*partition, gap.from, gap.to, |offset| !ledger.cleaned.contains(offset));
                let why = match gap.why {
                    PositionReason::Reset => "the position was out of range, so auto.offset.reset applied",
                    PositionReason::NoCommit => "the group had no committed offset, so auto.offset.reset applied",
                    PositionReason::Committed => "the group's committed offset was already past those records",
                    _ => "the log was truncated below the consumer's position and then rewritten",
                };
                if records > 0 {
                    *counts.entry(format!("in {}: {why}", names.topic(partition.topic))).or_default() += records;
                }
            }
        }
        counts.into_iter().map(|(why, records)| Missing { records, why }).collect()
    }
}

impl Gap {
    /// Returns the parts of the gap that lie outside the range `from..to`.
    fn without(self, from: Offset, to: Offset) -> impl Iterator<Item = Self> {
        let before = Self { to: self.to.min(from), ..self };
        let after = Self { from: self.from.max(to), ..self };
        let is_apart = to <= self.from || from >= self.to;
        let parts = if is_apart { [Some(self), None] } else { [Some(before), Some(after)] };
        parts.into_iter().flatten().filter(|gap| gap.from < gap.to)
    }
}
