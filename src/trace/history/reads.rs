//! The readers of a run, and the events that concern each of them.
//!
//! Invariant: nothing else decides whether a group has processed a record, or has processed it again.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use super::{Group, Logs, OffsetRanges, Ranges, Reader, ReaderKind, Repetition, Setting};
use tribunal_model::event::{
    ClientFact, Event, GroupFact, GroupId, PollFacts, ShareFact, TransactionCall,
};
use tribunal_model::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::internal::FinalRead;
use tribunal_model::plan::{ClientStart, TopicFilter};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Timestamp;

/// The first poll that returned a record.
#[derive(Clone, Copy, Debug)]
pub struct FirstPoll {
    pub offset: Offset,
    pub digest: Digest,
    pub timestamp: Timestamp,
    pub consumer: ProcessId,
    pub step: Step,
}

#[derive(Clone, Debug, Default)]
pub struct Reads {
    pub all: Vec<Reader>,
    /// The index of each consumer's current reader.
    by_process: SortedMap<ProcessId, usize>,
    /// The distinct records that polls have returned, in offset order.
    polled: SortedMap<TopicPartition, Vec<FirstPoll>>,
    /// The offsets that any real client has fetched, with or without a group.
    pub(super) fetched: SortedMap<TopicPartition, Ranges>,
    /// Whether events show what real clients receive, which they do not in some stored sessions.
    pub(super) has_fetch_events: bool,
    /// The committed offsets in the final read.
    pub(super) final_offsets: SortedMap<(GroupId, TopicPartition), Offset>,
    /// The offsets that the final read shows a share group will not receive again.
    pub(super) final_shares: SortedMap<(GroupId, TopicPartition), OffsetRanges>,
}

impl Reads {
    pub(super) fn new(starts: &BTreeMap<ProcessId, ClientStart>) -> Self {
        let mut reads = Self::default();
        for (process, start) in starts.iter().filter(|(_, start)| !start.reads.is_empty()) {
            let mut reader = Reader::new(ReaderKind::Standalone(*process), None);
            reader.topics.clone_from(&start.reads);
            reader.subscribed_at = Some(start.at);
            reader.members.insert(*process);
            reads.by_process.insert(*process, reads.all.len());
            reads.all.push(reader);
        }
        reads
    }

    pub(super) fn observe(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        logs: &Logs,
        setting: &Setting,
    ) {
        let process = event.process;
        match fact {
            ClientFact::Subscribed { group, topics } => {
                let index = self.group_index(ReaderKind::Group, group);
                self.by_process.insert(process, index);
                let filter = setting.plan.topic_filter(process, topics);
                self.reader(process, setting).subscribe(event, topics, filter);
            }
            ClientFact::GroupJoined { .. } => {
                let reader = self.reader(process, setting);
                reader.members.insert(process);
                reader.joined_at.get_or_insert(event.at);
            }
            ClientFact::GroupLeft { .. } => {
                _ = self.reader(process, setting).members.remove(&process);
            }
            ClientFact::PositionSet { partition, offset, why, .. } => {
                let reader = self.reader(process, setting);
                reader.set_position(event, (*partition, *offset), *why, logs, setting);
            }
            ClientFact::PollReturned { poll } if !poll.records.is_empty() => {
                let reader = self.reader(process, setting);
                reader.poll(event, poll, logs);
                if !reader.reports_processing && setting.plan.simulated.contains(&process) {
                    for record in &poll.records {
                        self.process(event, poll.partition, record.offset, record.digest);
                    }
                }
                self.note_first_polls(event, poll);
            }
            ClientFact::RecordProcessed { partition, offset, digest } => {
                self.reader(process, setting).finish(event, *partition, *offset, logs);
                self.process(event, *partition, *offset, *digest);
            }
            ClientFact::RecordFailed { partition, offset } => {
                let reader = self.reader(process, setting);
                reader.reports_processing = true;
                reader.failing = Some((*partition, *offset));
            }
            ClientFact::CommitAnswered { commit, code: None } => {
                let reader = self.reader(process, setting);
                for (partition, offset) in &commit.offsets {
                    reader.commit(event, *partition, *offset);
                }
            }
            ClientFact::CommitAnswered { commit, code: Some(code) } => {
                self.reader(process, setting).fail_commit(process, commit, *code);
            }
            ClientFact::TransactionCalled { call: TransactionCall::SendOffsets, .. } => {
                if let Some(reader) = self.of_process_mut(process) {
                    reader.is_transactional = true;
                }
            }
            ClientFact::PartitionsPaused { partitions }
            | ClientFact::PartitionsResumed { partitions } => {
                let is_paused = matches!(fact, ClientFact::PartitionsPaused { .. });
                let reader = self.reader(process, setting);
                for partition in partitions.iter() {
                    if let Some(progress) = reader.partitions.get_mut(partition) {
                        progress.wait.pause(is_paused, event.at);
                    }
                }
            }
            _ => {}
        }
    }

    /// Notes that the consumer of an event has processed a record.
    fn process(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
    ) {
        let Some(&index) = self.by_process.get(&event.process) else { return };
        let mut by_peers = None;
        if let Some(reader) = self.all.get(index).filter(|reader| reader.has_peers) {
            let all = self.team(reader).filter_map(|peer| peer.partitions.get(&partition));
            by_peers = all.filter_map(|own| own.processed.get(&(offset, digest))).max().copied();
        }
        let Some(reader) = self.all.get_mut(index) else { return };
        let progress = reader.partitions.entry(partition).or_default();
        let step = event.step;
        if let Some(previous) = progress.processed.insert((offset, digest), step).max(by_peers) {
            let is_requested = progress.is_set_by_seek;
            progress.repetitions.push(Repetition { offset, step, previous, is_requested });
        }
    }

    fn note_first_polls(&mut self, event: &Event, poll: &PollFacts) {
        let polled = self.polled.entry(poll.partition).or_default();
        for record in &poll.records {
            let (offset, digest) = (record.offset, record.digest);
            let index = match polled.last() {
                Some(last) if last.offset >= offset => polled
                    .binary_search_by_key(&(offset, digest), |known| (known.offset, known.digest)),
                _ => Err(polled.len()),
            };
            if let Err(index) = index {
                let Event { process: consumer, step, .. } = *event;
                let timestamp = record.timestamp;
                polled.insert(index, FirstPoll { offset, digest, timestamp, consumer, step });
            }
        }
    }

    pub(super) fn observe_share(&mut self, event: &Event, fact: &ShareFact, logs: &Logs) {
        let (ProcessId::Client(_), Some(group)) = (event.process, fact.group()) else { return };
        let index = self.group_index(ReaderKind::ShareGroup, group);
        self.by_process.insert(event.process, index);
        let Some(reader) = self.all.get_mut(index) else { return };
        match fact {
            ShareFact::ShareSubscribed { topics, .. } => {
                let topics = Arc::new(topics.to_vec());
                reader.subscribe(event, &topics, TopicFilter::Names(Arc::clone(&topics)));
            }
            ShareFact::ShareRecordProcessed { partition, offset, .. } => {
                if let Some(digest) = logs.committed_digest(*partition, *offset) {
                    self.process(event, *partition, *offset, digest);
                }
            }
            ShareFact::ShareAcknowledgmentSucceeded { partition, ranges, .. } => {
                let progress = reader.partitions.entry(*partition).or_default();
                progress.acknowledged.push((event.step, Arc::clone(ranges)));
            }
            _ => {}
        }
    }

    /// Follows the groups that have no simulated member through the events of their coordinators.
    pub(super) fn observe_group(&mut self, event: &Event, fact: &GroupFact, logs: &Logs) {
        match fact {
            GroupFact::MemberJoined { group, .. }
                if self.position_of(ReaderKind::Group, group).is_none() =>
            {
                self.group_index(ReaderKind::External, group);
            }
            GroupFact::AssignmentDecided { group, assignment } => {
                if assignment.members.iter().any(|(_, partitions)| !partitions.is_empty())
                    && let Some(reader) = self.external_mut(group)
                {
                    reader.subscribed_at.get_or_insert(event.at);
                }
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                if let Some(reader) = self.external_mut(group) {
                    reader.commit_fetched(*partition, *offset, event.at, logs);
                }
            }
            _ => {}
        }
    }

    /// Notes that a real client has received records. `groups` have a member with its `client.id`.
    pub(super) fn fetch<'a>(
        &mut self,
        groups: impl Iterator<Item = (&'a GroupId, &'a Group)>,
        partition: TopicPartition,
        offsets: Range<Offset>,
    ) {
        self.has_fetch_events = true;
        self.fetched.entry(partition).or_default().insert_range(offsets.clone());
        for (name, group) in groups {
            let is_assigned = group.assigned().any(|own| own == partition);
            if let Some(reader) = self.external_mut(name).filter(|_| is_assigned) {
                reader.fetch(partition, offsets.clone());
            }
        }
    }

    /// Adopts the offsets of the final read, which include commits that no client saw succeed.
    pub fn observe_final_read(&mut self, read: &FinalRead) {
        for group in &read.groups {
            for (partition, offset) in group.offsets.iter().flat_map(|offsets| offsets.iter()) {
                self.final_offsets.insert((group.group.clone(), *partition), *offset);
            }
        }
        for share in &read.shares {
            let completed = Arc::clone(&share.completed);
            self.final_shares.insert((share.group.clone(), share.partition), completed);
        }
    }

    pub(super) fn truncate(&mut self, partition: TopicPartition, end: Offset) {
        self.all.iter_mut().for_each(|reader| reader.truncate(partition, end));
    }

    pub(super) fn end_process(&mut self, process: ProcessId, is_clean: bool) {
        if let Some(reader) = self.of_process_mut(process) {
            reader.end_process(process, is_clean);
        }
    }

    fn position_of(&self, kind: ReaderKind, group: &GroupId) -> Option<usize> {
        let is_match =
            |reader: &Reader| reader.kind == kind && reader.group.as_ref() == Some(group);
        self.all.iter().position(is_match)
    }

    /// Returns the index of a group's reader, which is added if necessary.
    fn group_index(&mut self, kind: ReaderKind, group: &GroupId) -> usize {
        self.position_of(kind, group).unwrap_or_else(|| {
            self.all.push(Reader::new(kind, Some(group.clone())));
            self.link_peers(group);
            self.all.len() - 1
        })
    }

    fn link_peers(&mut self, group: &GroupId) {
        let is_peer = |reader: &&mut Reader| {
            reader.group.as_ref() == Some(group) && reader.kind != ReaderKind::External
        };
        let has_peers = self.all.iter_mut().filter(is_peer).count() > 1;
        self.all.iter_mut().filter(is_peer).for_each(|reader| reader.has_peers = has_peers);
    }

    /// Returns a consumer's reader, which is added if necessary.
    fn reader(&mut self, process: ProcessId, setting: &Setting) -> &mut Reader {
        let index = *self.by_process.entry(process).or_insert(self.all.len());
        if index == self.all.len() {
            self.all.push(Reader::new(ReaderKind::Standalone(process), None));
        }
        if let Some(reader) = self.all.get_mut(index).filter(|reader| reader.group.is_none())
            && let Some(group) = setting.plan.groups.get(&process)
        {
            reader.group = Some(group.clone());
            self.link_peers(group);
        }
        let reader = self.all.get_mut(index).expect("every index refers to a reader");
        reader.reports_processing =
            reader.reports_processing || setting.plan.processors.contains(&process);
        reader
    }

    fn external_mut(&mut self, group: &GroupId) -> Option<&mut Reader> {
        let index = self.position_of(ReaderKind::External, group)?;
        self.all.get_mut(index)
    }

    fn of_process_mut(&mut self, consumer: ProcessId) -> Option<&mut Reader> {
        self.all.get_mut(*self.by_process.get(&consumer)?)
    }

    #[must_use]
    pub fn of_process(&self, consumer: ProcessId) -> Option<&Reader> {
        self.all.get(*self.by_process.get(&consumer)?)
    }

    /// Returns a reader and the others that have its `group.id`.
    pub fn team<'a>(&'a self, reader: &'a Reader) -> impl Iterator<Item = &'a Reader> {
        let all = if reader.has_peers { self.all.as_slice() } else { std::slice::from_ref(reader) };
        all.iter().filter(|other| other.group == reader.group)
    }

    /// Returns the readers that a report lists, in the order of their consumers. The groups of real
    /// clients come last. Share groups have no positions, and are omitted.
    #[must_use]
    pub fn listed(&self) -> Vec<&Reader> {
        let mut indexes = Vec::new();
        for index in self.by_process.values() {
            if !indexes.contains(index) {
                indexes.push(*index);
            }
        }
        let mut listed =
            Vec::from_iter(indexes.into_iter().filter_map(|index| self.all.get(index)));
        listed.retain(|reader| reader.kind != ReaderKind::ShareGroup);

        let external = self.all.iter().filter(|reader| {
            reader.kind == ReaderKind::External
                && reader.subscribed_at.is_some()
                && self.has_fetch_events
        });
        let by_name = SortedMap::from_iter(external.map(|reader| (&reader.group, reader)));
        listed.extend(by_name.into_values());
        listed
    }

    /// Returns whether a consumer, or another one with its `group.id`, has processed a record.
    #[must_use]
    pub fn has_processed(
        &self,
        consumer: ProcessId,
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
    ) -> bool {
        let Some(reader) = self.of_process(consumer) else { return false };
        let mut all = self.team(reader).filter_map(|peer| peer.partitions.get(&partition));
        all.any(|progress| progress.has_processed(offset, digest))
    }

    #[must_use]
    pub fn polled(&self, partition: TopicPartition) -> &[FirstPoll] {
        self.polled.get(&partition).map_or(&[], Vec::as_slice)
    }
}
