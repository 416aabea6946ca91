//! Measures how long a reader went without records although some were readable.

use std::ops::Range;

use super::lag::LagTracker;
use super::{
    CommittedLog, GRACE_PERIOD, History, LagEndpoint, Logs, LongestWaits, Progress, Reader,
    ReaderKind, TopicLag,
};
use tribunal_model::event::{Event, PollFacts};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// The current wait of a reader in one partition.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct PartitionWait {
    read_at: Instant,
    /// The offset from which the reader has been waiting since `read_at`. The removal of those
    /// records does not end the wait.
    pub awaited: Offset,
    /// The member that last received records.
    member: Option<ProcessId>,
    is_paused: bool,
}

impl PartitionWait {
    pub fn new(read_at: Instant, awaited: Offset) -> Self {
        Self { read_at, awaited, member: None, is_paused: false }
    }

    pub fn pause(&mut self, is_paused: bool, at: Instant) {
        self.is_paused = is_paused;
        self.read_at = at;
    }
}

impl Progress {
    /// A reader that had finished its work was not waiting for the records that it now repeats.
    pub(super) fn restart_wait(&mut self, new_position: Offset, at: Instant, log: &CommittedLog) {
        let has_processed_all =
            self.work.as_ref().is_none_or(|work| work.last_processed.next() >= self.position);
        if has_processed_all && log.end() <= self.wait.awaited && new_position < self.position {
            self.wait.read_at = at;
        }
    }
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

/// The periods without reads, and the partition in which the longest one occurred.
#[derive(Clone, Copy, Debug, Default)]
pub struct LongestReadWait {
    pub waits: LongestWaits,
    pub partition: Option<TopicPartition>,
}

impl LongestReadWait {
    fn add(&mut self, partition: TopicPartition, period: Range<Instant>, progress: &Progress) {
        if period.end.since(period.start) > self.waits.longest().length {
            self.partition = Some(partition);
        }
        self.waits.has_progress = progress.received.first().is_some();
        self.waits.add(period.start, period.end);
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct ReadWaits {
    longest: LongestReadWait,
    members: SortedMap<ProcessId, MemberActivity>,
    /// The lag until a poll, which is tracked only until the application has processed a record.
    polled: LagTracker,
    /// The lag until a record is processed or, for real clients, committed.
    pub finished: LagTracker,
    has_processed: bool,
}

impl ReadWaits {
    /// Handles a new position. A jump to the end of the log ends the wait without a poll.
    pub fn jump(
        &mut self,
        partition: TopicPartition,
        progress: &mut Progress,
        at: Instant,
        logs: &Logs,
    ) {
        let offset = progress.position;
        self.polled.skip_to(partition, offset);
        self.finished.skip_to(partition, offset);
        let is_at_end = logs.committed(partition).end() <= offset;
        if is_at_end && progress.wait.awaited < offset && !progress.is_set_by_seek {
            let since = logs.first_readable_at(partition, progress.wait.awaited..offset);
            let from = progress.wait.read_at.max(since.unwrap_or(at));
            self.longest.add(partition, from..at, progress);
        }
        if is_at_end || progress.is_set_by_seek {
            progress.wait.awaited = offset;
        }
    }

    /// Ends a wait with a poll whose first record has the offset `first`.
    pub fn poll(
        &mut self,
        event: &Event,
        (poll, first): (&PollFacts, Offset),
        progress: &mut Progress,
        started: Instant,
        logs: &Logs,
    ) {
        let (partition, at) = (poll.partition, event.at);
        if !self.has_processed {
            self.polled.advance(partition, first..poll.position, (started, at), logs);
        }
        let wait = progress.wait;
        let readable_at = logs.first_readable_at(partition, wait.awaited..first);
        let readable_at = readable_at.or_else(|| logs.committed(partition).readable_since(first));
        let member = self.members.entry(event.process).or_default();
        let since = member.idle_since(wait.read_at.max(readable_at.unwrap_or(at)), at);
        self.longest.add(partition, since..at, progress);
        if let [_, latest] = member.polled_at
            && latest < at
        {
            member.polled_at = [latest, at];
        }
        let member = Some(event.process);
        progress.wait = PartitionWait { read_at: at, awaited: poll.position, member, ..wait };
    }

    pub fn process(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        offset: Offset,
        started: Instant,
        logs: &Logs,
    ) {
        self.has_processed = true;
        self.members.entry(event.process).or_default().processed_at = event.at;
        self.finished.advance(partition, offset..offset.next(), (started, event.at), logs);
    }

    pub fn truncate(&mut self, partition: TopicPartition, end: Offset) {
        self.polled.truncate(partition, end);
        self.finished.truncate(partition, end);
    }
}

impl Reader {
    /// Returns the lag in each topic, including that of the records which are still waiting.
    #[must_use]
    pub fn lag(&self, history: &History, now: Instant) -> Vec<TopicLag> {
        let ReadWaits { polled, finished, has_processed, .. } = &self.waits;
        let (tracker, until) = match self.kind {
            ReaderKind::External => (finished, LagEndpoint::Committed),
            _ if *has_processed => (finished, LagEndpoint::Processed),
            _ => (polled, LagEndpoint::Read),
        };
        let is_reading = self.kind == ReaderKind::External || !self.members.is_empty();
        tracker.report(until, is_reading.then_some((self.started(), now)), history)
    }

    /// Returns the number of records that are overdue, and the longest period without reads, which
    /// may not have ended yet.
    #[must_use]
    pub fn backlog(&self, history: &History, now: Instant) -> (u64, LongestReadWait) {
        let logs = &history.logs;
        let mut unread = self.blocked_records(logs);
        let mut longest = self.waits.longest;
        // A record that became readable just before the end may still be in flight.
        let cutoff = Instant(now.0.saturating_sub(GRACE_PERIOD.0));
        let unstarted = self.unstarted(history, now);
        let unstarted = unstarted.iter().map(|(partition, progress)| (*partition, progress));
        for (partition, progress) in self.all_positioned().chain(unstarted) {
            let log = logs.committed(partition);
            // The application deliberately leaves a paused partition unread.
            if progress.wait.is_paused || log.deleted.is_some() {
                continue;
            }
            let end = log.end_at(cutoff);
            let due = logs.surviving_offsets(partition, progress.max_position, end);
            unread += due.filter(|offset| log.is_readable(*offset)).count() as u64;

            // A group without members is not expected to read anything.
            let is_waiting = !self.members.is_empty()
                && logs.first_readable_at(partition, progress.max_position..end).is_some();
            let readable_at = logs.first_readable_at(partition, progress.wait.awaited..end);
            if let Some(readable_at) = readable_at.filter(|_| is_waiting) {
                let since = progress.wait.read_at.max(readable_at);
                let member = progress.wait.member.and_then(|id| self.waits.members.get(&id));
                let since = member.map_or(since, |member| member.idle_since(since, now));
                longest.add(partition, since..now, progress);
            }
        }
        (unread, longest)
    }

    /// Returns the partitions in which the reader has never had a position, each with the progress
    /// that it would have at the start of the log.
    fn unstarted(&self, history: &History, now: Instant) -> Vec<(TopicPartition, Progress)> {
        let mut unstarted = Vec::new();
        for (partition, log) in history.logs.partitions() {
            let topic = history.setting.names.topic(partition.topic);
            // A standalone consumer may be assigned only some partitions of a topic.
            let is_same = |(other, _): (TopicPartition, &Progress)| {
                if self.is_group() { other == partition } else { other.topic == partition.topic }
            };
            if self.topics.contains(&*topic) && !self.all_positioned().any(is_same) {
                let max_position = log.committed.start;
                let wait = PartitionWait::new(self.subscribed_at.unwrap_or(now), max_position);
                unstarted.push((partition, Progress { max_position, wait, ..Progress::default() }));
            }
        }
        unstarted
    }

    /// Returns the number of records that were received, but that wait behind a failing record.
    fn blocked_records(&self, logs: &Logs) -> u64 {
        let mut count = 0;
        for (partition, progress) in self.all_positioned().filter(|_| self.failing.is_some()) {
            let committed = progress.work.as_ref().map_or(Offset::ZERO, |work| work.committed.0);
            let blocked = progress.received.iter().filter(|offset| {
                *offset >= committed
                    && !progress.has_processed_offset(*offset)
                    && logs.committed(partition).is_readable(*offset)
            });
            count += blocked.count() as u64;
        }
        count
    }
}
