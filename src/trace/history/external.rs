//! Infers the progress of a group of real clients from its fetches and its commits.
//!
//! A group has received a record if a broker returned the record to a client with the `client.id` of
//! one of the group's members. If two groups that read the same partition share a `client.id`, a
//! record that one group skipped can therefore go unnoticed while the other group has members.

use std::ops::Range;

use super::skips::{Gap, SkipCause};
use super::{Group, History, Logs, Ranges, Reader};
use tribunal_model::event::is_internal;
use tribunal_model::ids::{Offset, TopicPartition};
use tribunal_model::time::Instant;

impl Reader {
    pub(super) fn fetch(&mut self, partition: TopicPartition, offsets: Range<Offset>) {
        let received = &mut self.partitions.entry(partition).or_default().received;
        for offset in (offsets.start.0..offsets.end.0).map(Offset) {
            self.received += u64::from(received.insert(offset));
        }
        if self.waits.finished.next(partition).is_none() {
            self.waits.finished.skip_to(partition, offsets.start);
        }
    }

    /// Ends the lag of the received records that a commit covers.
    pub(super) fn commit_fetched(
        &mut self,
        partition: TopicPartition,
        offset: Offset,
        at: Instant,
        logs: &Logs,
    ) {
        let Some(started) = self.subscribed_at else { return };
        let (log, lag) = (logs.committed(partition), &mut self.waits.finished);
        // A client can commit any offset, so limit the search to the offsets that exist.
        let end = offset.min(log.end());
        let mut covered = (lag.next(partition).unwrap_or(end).0..end.0).map(Offset);
        if let Some(progress) = self.partitions.get(&partition)
            && let Some(oldest) =
                covered.find(|own| progress.received.contains(*own) && log.is_readable(*own))
        {
            lag.advance(partition, oldest..end, (started, at), logs);
        }
        lag.skip_to(partition, end);
    }

    /// Returns the offsets that the group did not receive and never will, because they are
    /// committed or deleted.
    pub(super) fn inferred_gaps(&self, partition: TopicPartition, history: &History) -> Vec<Gap> {
        let group = self.group.as_ref().and_then(|name| history.groups.all.get(name));
        let state = group.and_then(|group| group.partitions.get(&partition));
        let Some((group, state)) = group.zip(state.filter(|state| state.assigned_at.is_some()))
        else {
            return Vec::new();
        };
        if is_internal(&history.setting.names.topic(partition.topic)) {
            return Vec::new();
        }
        let log = history.logs.committed(partition);
        let nothing = Ranges::default();
        let received = self.partitions.get(&partition).map_or(&nothing, |own| &own.received);
        let first_commit = state.commits.first().map(|(offset, _)| *offset);
        let committed = state.commits.last().map(|(offset, _)| *offset);
        // Without a commit, the records before the first received record will not be read either.
        let end = committed.max(received.first()).unwrap_or_default().max(log.start).min(log.end());

        let late_start = late_start(group, partition, self.started(), history);
        let start = first_commit.into_iter().chain(received.first()).min();
        let written_before = log.end_at(self.started());
        let cause = |offset: Offset| {
            let is_before_start = start.is_none_or(|start| offset < start);
            let is_uncommitted = first_commit.is_none_or(|first| offset < first)
                || state.expired.is_some_and(|expired| offset >= expired);
            if is_before_start && (offset < written_before || offset >= log.start) {
                late_start
            } else if offset < log.start {
                SkipCause::Retention
            } else if is_uncommitted {
                SkipCause::NoCommittedOffset
            } else {
                SkipCause::CommittedPast
            }
        };

        let mut gaps: Vec<Gap> = Vec::new();
        for offset in (0..end.0).map(Offset).filter(|offset| !received.contains(*offset)) {
            let cause = cause(offset);
            if let Some(gap) = gaps.last_mut().filter(|gap| gap.to == offset && gap.cause == cause)
            {
                gap.to = offset.next();
            } else {
                let index = state.commits.partition_point(|(committed, _)| *committed <= offset);
                let step = state.commits.get(index).map(|(_, step)| *step);
                gaps.push(Gap { from: offset, to: offset.next(), cause, step });
            }
        }
        gaps
    }
}

fn late_start(
    group: &Group,
    partition: TopicPartition,
    started: Instant,
    history: &History,
) -> SkipCause {
    let log = history.logs.committed(partition);
    let mut siblings = group.partitions.iter().filter(|(other, _)| other.topic == partition.topic);
    let reads_older = siblings.any(|(other, state)| {
        let is_older = !history.logs.committed(*other).is_created_after(started);
        state.assigned_at.is_some_and(|assigned_at| is_older || log.is_created_after(assigned_at))
    });
    SkipCause::for_late_start(
        partition,
        log.is_created_after(started),
        reads_older,
        &history.setting,
    )
}
