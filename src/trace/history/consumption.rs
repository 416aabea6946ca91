//! Decides how far a reader got with a record, and counts the records of one reader.

use super::{History, Progress, Reader, ReaderKind, SkippedRecords};
use tribunal_model::ids::{Digest, Offset, TopicPartition};
use tribunal_model::time::Instant;

/// How far a reader got with a record. With several readers, the highest value applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Consumption {
    /// A consumer that does not report its processing has received the record.
    Read,
    Processed,
    Unprocessed,
    Skipped,
}

/// What a reader did with the acknowledged records that are neither lost nor aborted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadCounts {
    pub completed: u64,
    pub repeated: u64,
    pub before_start: u64,
    pub unfinished: u64,
    pub never_processed: u64,
    /// The part of `never_processed` that a member had received.
    pub abandoned: u64,
    /// The part of `never_processed` that compaction removed before any member received it.
    pub compacted: u64,
}

/// A reader in a partition whose records it is owed.
pub(super) struct Subscription<'a> {
    reader: &'a Reader,
    progress: Option<&'a Progress>,
    /// The progress of the other readers with the same `group.id`.
    peers: Vec<&'a Progress>,
    /// The committed offset in the final read.
    committed: Option<Offset>,
    /// The offsets that a share group will not receive again.
    completed: &'a [(Offset, Offset)],
}

impl<'a> Subscription<'a> {
    /// Returns `None` if the reader has nothing to do with the partition.
    pub fn new(
        reader: &'a Reader,
        partition: TopicPartition,
        history: &'a History,
    ) -> Option<Self> {
        let History { reads, setting, .. } = history;
        let topic = setting.names.topic(partition.topic);
        let progress = reader.partitions.get(&partition);
        let is_owed = match reader.kind {
            ReaderKind::External => return None,
            // A consumer that has joined a group since then owes its records to that group.
            ReaderKind::Standalone(process) => {
                let plan = setting.plan.readers.get(&process);
                plan.is_some_and(|plan| plan.reads(&topic, Some(partition.partition.0)))
                    && reads.of_process(process).is_some_and(|current| !current.is_group())
            }
            _ => reader.subscriptions.iter().any(|((member, _), (filter, _))| {
                filter.includes_for(*member, &topic, &setting.access)
            }),
        };
        if progress.is_none() && !is_owed {
            return None;
        }
        let peers = reads.team(reader).filter(|peer| peer.kind != reader.kind);
        let key = reader.group.clone().map(|group| (group, partition));
        let completed = key.as_ref().and_then(|key| reads.final_shares.get(key));
        Some(Self {
            reader,
            progress,
            peers: peers.filter_map(|peer| peer.partitions.get(&partition)).collect(),
            committed: key.and_then(|key| reads.final_offsets.get(&key)).copied(),
            completed: completed.map_or(&[], |ranges| ranges),
        })
    }

    /// Returns whether the reader is past an offset at which it had processed another record, from a
    /// log that was truncated or that has diverged. The record itself must be unprocessed.
    fn has_received_other(&self, offset: Offset) -> bool {
        self.progress.is_some_and(|own| offset < own.position && own.has_processed_offset(offset))
    }

    pub fn consumption(&self, offset: Offset, digest: Digest) -> Consumption {
        let reports_processing = self.reader.reports_processing;
        let mut team = self.progress.iter().chain(&self.peers);
        if team.any(|progress| progress.has_processed(offset, digest)) {
            return if reports_processing { Consumption::Processed } else { Consumption::Read };
        }
        let is_completed =
            self.completed.iter().any(|(first, last)| (*first..=*last).contains(&offset));
        let Some(progress) = self.progress else {
            return if is_completed { Consumption::Skipped } else { Consumption::Unprocessed };
        };
        if self.has_received_other(offset) {
            return Consumption::Skipped;
        }

        let is_committed = offset < self.committed.unwrap_or(progress.committed);
        match progress.received.contains(offset) {
            true if !reports_processing => Consumption::Read,
            // The transaction committed, but its application did not receive the result.
            true if is_committed && self.reader.is_transactional => Consumption::Processed,
            true if progress.failed_commit.is_some_and(|(_, end)| offset < end) => {
                Consumption::Skipped
            }
            false if offset < progress.position => Consumption::Skipped,
            _ if is_committed || is_completed => Consumption::Skipped,
            _ => Consumption::Unprocessed,
        }
    }
}

impl Reader {
    /// Returns how far the reader, or one with the same `group.id`, got with a record.
    #[must_use]
    pub fn consumption(
        &self,
        (partition, offset): (TopicPartition, Offset),
        digest: Digest,
        history: &History,
    ) -> Consumption {
        let team = history.reads.team(self);
        let owed = team.filter_map(|reader| Subscription::new(reader, partition, history));
        owed.map(|own| own.consumption(offset, digest)).min().unwrap_or(Consumption::Unprocessed)
    }

    /// Counts the reader's records. `skipped` is the result of [`Reader::skipped`]. While the run is
    /// `ongoing_at` some time, the application may be about to process a record.
    #[must_use]
    pub fn count(
        &self,
        skipped: &[SkippedRecords],
        ongoing_at: Option<Instant>,
        history: &History,
    ) -> ReadCounts {
        let mut counts = ReadCounts { repeated: self.repeated(), ..ReadCounts::default() };
        if self.kind == ReaderKind::External {
            // Only the brokers' responses show what a group of real clients has received.
            counts.completed = self.received;
            for skip in skipped {
                match skip.is_late_start(self.may_start_late()) {
                    true => counts.before_start += skip.records,
                    false => counts.never_processed += skip.records,
                }
            }
        }
        for (partition, _) in history.logs.partitions() {
            if let Some(subscription) = Subscription::new(self, partition, history) {
                let name = history.setting.names.partition(partition);
                let mut early = skipped.iter().filter(|skip| skip.partition == name);
                let early = early.find(|skip| skip.is_late_start(self.may_start_late()));
                let first = early.map_or(Offset::ZERO, |skip| skip.last.next());
                subscription.count(partition, first, ongoing_at, history, &mut counts);
            }
        }
        counts
    }

    /// A group that has missed every record did not merely start late.
    fn may_start_late(&self) -> bool {
        self.received > 0 || !self.is_group()
    }

    /// Returns the number of records that were processed again without a seek.
    fn repeated(&self) -> u64 {
        // An aborted transaction undoes the first processing.
        if self.is_transactional {
            return 0;
        }
        if !self.reports_processing {
            return self.read_again;
        }
        let all = self.partitions.values().flat_map(|progress| &progress.repetitions);
        all.filter(|repetition| !repetition.is_requested).count() as u64
    }
}

impl Subscription<'_> {
    /// Counts the records of the partition. Those below `first` precede the reader's start.
    fn count(
        &self,
        partition: TopicPartition,
        first: Offset,
        ongoing_at: Option<Instant>,
        history: &History,
        counts: &mut ReadCounts,
    ) {
        let (logs, reader) = (&history.logs, self.reader);
        let log = logs.committed(partition);
        let work = self.progress.and_then(|progress| progress.work.as_ref());
        let settled_end =
            ongoing_at.map(|now| work.map_or(Offset::ZERO, |work| work.settled_end(now)));
        for record in logs.acknowledged(partition) {
            let offset = record.ack.offset;
            if log.is_undecided_or_hidden(offset) || logs.is_lost(partition, record) {
                continue;
            }
            let consumption = self.consumption(offset, record.ack.digest);
            if consumption <= Consumption::Processed {
                counts.completed += 1;
                continue;
            }
            let is_received = self.progress.is_some_and(|own| own.received.contains(offset))
                && !self.has_received_other(offset);
            let is_compacted = log.cleaned.contains(offset);
            let is_removed = is_compacted || offset < log.start || log.deleted.is_some();
            let expired_early = is_removed
                && !is_compacted
                && reader.may_start_late()
                && record.ack.time.at < reader.started();
            if !is_received && (expired_early || offset < first) {
                counts.before_start += 1;
            } else if is_received && settled_end.is_some_and(|end| offset >= end) {
                continue;
            } else if consumption == Consumption::Unprocessed && !is_removed {
                counts.unfinished += 1;
            } else {
                counts.never_processed += 1;
                counts.abandoned += u64::from(is_received);
                counts.compacted += u64::from(is_compacted && !is_received);
            }
        }
    }
}
