//! What each consumer group, share group and standalone consumer has received and processed.
//!
//! Invariant: nothing else decides whether a group has processed a record, or has processed it
//! again. The built-in checks, the required guarantees and the impact all ask this module.

use std::sync::Arc;

use super::ledger::Ledger;
use super::ranges::Ranges;
use tribunal_model::event::{
    ClientFact, Event, GroupId, PollFacts, PositionReason, ShareFact, TransactionCall,
};
use tribunal_model::ids::{Digest, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::plan::TopicAccess;
use tribunal_model::plan::{ClientPlan, TopicFilter};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Instant, Timestamp};

/// Ranges of offsets, each with its first and its last offset.
pub(in crate::check) type OffsetRanges = Arc<Vec<(Offset, Offset)>>;

/// The first poll that returned a record.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct FirstPoll {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) digest: Digest,
    pub(in crate::check) timestamp: Timestamp,
    pub(in crate::check) consumer: ProcessId,
    pub(in crate::check) step: Step,
}

/// A record that a group has processed although it had done so before.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct Repetition {
    pub(in crate::check) offset: Offset,
    pub(in crate::check) member: ProcessId,
    pub(in crate::check) step: Step,
    pub(in crate::check) previous: Step,
    /// Whether the application has chosen the position, and so expects to see records again.
    is_requested: bool,
}

/// The progress of a group or a standalone consumer in one partition.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ReaderProgress {
    pub(in crate::check) received: Ranges,
    /// The records that the application has moved past with a seek.
    pub(in crate::check) bypassed: Ranges,
    /// The step at which each record was last processed. After a truncation, an offset can belong
    /// to another record. A built-in consumer without an application processes what it polls.
    processed: SortedMap<(Offset, Digest), Step>,
    pub(in crate::check) repetitions: Vec<Repetition>,
    is_set_by_seek: bool,
    pub(in crate::check) position: Offset,
    pub(in crate::check) committed: Offset,
    /// The successful acknowledgments of a share group.
    pub(in crate::check) acknowledged: Vec<(Step, OffsetRanges)>,
}

impl ReaderProgress {
    pub(in crate::check) fn has_processed(&self, offset: Offset, digest: Digest) -> bool {
        self.processed.contains_key(&(offset, digest))
    }

    /// Returns whether the record that was processed at an offset was not this one.
    pub(in crate::check) fn has_processed_other(&self, offset: Offset, digest: Digest) -> bool {
        let mut at_offset = self.processed.range((offset, Digest(0))..=(offset, Digest(u64::MAX)));
        !self.has_processed(offset, digest) && at_offset.next().is_some()
    }

    fn process(&mut self, event: &Event, offset: Offset, digest: Digest) {
        let Event { process: member, step, .. } = *event;
        if let Some(previous) = self.processed.insert((offset, digest), step) {
            let is_requested = self.is_set_by_seek;
            self.repetitions.push(Repetition { offset, member, step, previous, is_requested });
        }
    }
}

/// A group or a standalone consumer.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Reader {
    pub(in crate::check) group: Option<GroupId>,
    /// Every subscription that each member has had.
    subscriptions: SortedMap<(ProcessId, Arc<Vec<String>>), TopicFilter>,
    /// Whether events show which records the application processes.
    pub(in crate::check) reports_processing: bool,
    /// Whether the application commits its offsets together with its output.
    pub(in crate::check) is_transactional: bool,
    pub(in crate::check) partitions: SortedMap<TopicPartition, ReaderProgress>,
    /// The time of the first event of any member.
    pub(in crate::check) started: Instant,
}

impl Reader {
    /// Returns the unrequested repetitions of one member, or of all members.
    pub(in crate::check) fn reprocessed(&self, only: Option<ProcessId>) -> u64 {
        let all = self.partitions.values().flat_map(|progress| &progress.repetitions);
        let unrequested = all.filter(|repetition| !repetition.is_requested);
        unrequested.filter(|repetition| only.is_none_or(|only| only == repetition.member)).count()
            as u64
    }

    pub(in crate::check) fn has_subscribed_to(&self, topic: &str, access: &TopicAccess) -> bool {
        self.subscriptions
            .iter()
            .any(|((member, _), filter)| filter.includes_for(*member, topic, access))
    }

    fn subscribe(&mut self, member: ProcessId, topics: &Arc<Vec<String>>, plan: &ClientPlan) {
        let subscription = self.subscriptions.entry((member, Arc::clone(topics)));
        subscription.or_insert_with(|| plan.topic_filter(member, topics));
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Readers {
    pub(in crate::check) all: Vec<Reader>,
    by_process: SortedMap<ProcessId, usize>,
    /// The distinct records that polls have returned, in offset order.
    polled: SortedMap<TopicPartition, Vec<FirstPoll>>,
    /// The offsets that any external consumer has fetched. Events do not name its group.
    pub(in crate::check) fetched: SortedMap<TopicPartition, Ranges>,
}

impl Readers {
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact, plan: &ClientPlan) {
        let client = event.process;
        match fact {
            ClientFact::Subscribed { group, topics } => {
                self.join(client, Some(group), event.at);
                self.reader(event, plan).subscribe(client, topics, plan);
            }
            ClientFact::PositionSet { partition, offset, why, .. } => {
                let progress = self.reader(event, plan).partitions.entry(*partition).or_default();
                progress.is_set_by_seek = why.is_seek();
                if why.is_seek() && progress.position < *offset {
                    progress.bypassed.insert_range(progress.position..*offset);
                }
                progress.position = *offset;
                if *why == PositionReason::Committed {
                    progress.committed = *offset;
                }
            }
            ClientFact::PollReturned { poll } => self.observe_poll(event, poll, plan),
            ClientFact::RecordProcessed { partition, offset, digest } => {
                let reader = self.reader(event, plan);
                reader.reports_processing = true;
                reader.partitions.entry(*partition).or_default().process(event, *offset, *digest);
            }
            ClientFact::RecordFailed { .. } => self.reader(event, plan).reports_processing = true,
            ClientFact::CommitAnswered { commit, code: None } => {
                let reader = self.reader(event, plan);
                for (partition, offset) in &commit.offsets {
                    reader.partitions.entry(*partition).or_default().committed = *offset;
                }
            }
            ClientFact::TransactionCalled { call: TransactionCall::SendOffsets, .. } => {
                self.reader(event, plan).is_transactional = true;
            }
            ClientFact::RecordsFetched { partition, from, to, .. } => {
                self.fetched.entry(*partition).or_default().insert_range(*from..*to);
            }
            _ => {}
        }
    }

    fn observe_poll(&mut self, event: &Event, poll: &PollFacts, plan: &ClientPlan) {
        let consumer = event.process;
        let reader = self.reader(event, plan);
        let only_polls = !reader.reports_processing && plan.simulated.contains(&consumer);
        let progress = reader.partitions.entry(poll.partition).or_default();
        progress.position = poll.position;
        for record in &poll.records {
            progress.received.insert(record.offset);
            if only_polls {
                progress.process(event, record.offset, record.digest);
            }
        }
        let polled = self.polled.entry(poll.partition).or_default();
        for record in &poll.records {
            let key = (record.offset, record.digest);
            let index = match polled.last() {
                Some(last) if last.offset >= record.offset => {
                    polled.binary_search_by_key(&key, |it| (it.offset, it.digest))
                }
                _ => Err(polled.len()),
            };
            if let Err(index) = index {
                let (offset, digest) = key;
                let (timestamp, step) = (record.timestamp, event.step);
                polled.insert(index, FirstPoll { offset, digest, timestamp, consumer, step });
            }
        }
    }

    pub(super) fn observe_share(&mut self, event: &Event, fact: &ShareFact, ledger: &Ledger) {
        let (ProcessId::Client(_), Some(group)) = (event.process, fact.group()) else { return };
        let index = self.join(event.process, Some(group), event.at);
        let Some(reader) = self.all.get_mut(index) else { return };
        reader.reports_processing = true;
        match fact {
            ShareFact::ShareSubscribed { topics, .. } => {
                let topics = Arc::new(topics.to_vec());
                reader
                    .subscriptions
                    .insert((event.process, Arc::clone(&topics)), TopicFilter::Names(topics));
            }
            ShareFact::ShareRecordProcessed { partition, offset, .. } => {
                let progress = reader.partitions.entry(*partition).or_default();
                if let Some(record) =
                    ledger.partition(*partition).and_then(|log| log.committed(*offset))
                {
                    progress.process(event, *offset, record.digest);
                }
            }
            ShareFact::ShareAcknowledgmentSucceeded { partition, ranges, .. } => {
                let progress = reader.partitions.entry(*partition).or_default();
                progress.acknowledged.push((event.step, Arc::clone(ranges)));
            }
            _ => {}
        }
    }

    fn join(&mut self, client: ProcessId, group: Option<&GroupId>, now: Instant) -> usize {
        let existing = self.all.iter().position(|it| group.is_some() && it.group.as_ref() == group);
        let index = existing.unwrap_or(self.all.len());
        if existing.is_none() {
            self.all.push(Reader { group: group.cloned(), started: now, ..Reader::default() });
        }
        self.by_process.insert(client, index);
        index
    }

    fn reader(&mut self, event: &Event, plan: &ClientPlan) -> &mut Reader {
        let client = event.process;
        let known = self.by_process.get(&client).copied();
        let index = known.unwrap_or_else(|| self.join(client, plan.groups.get(&client), event.at));
        let reader = self.all.get_mut(index).expect("every index refers to a reader");
        reader.reports_processing = reader.reports_processing || plan.processors.contains(&client);
        reader
    }

    /// Returns the progress of a consumer's group.
    pub(in crate::check) fn progress(
        &self,
        consumer: ProcessId,
        partition: TopicPartition,
    ) -> Option<&ReaderProgress> {
        self.find("", Some(consumer))?.partitions.get(&partition)
    }

    pub(in crate::check) fn polled(&self, partition: TopicPartition) -> &[FirstPoll] {
        self.polled.get(&partition).map_or(&[], Vec::as_slice)
    }

    /// Returns the reader of a standalone consumer or, without one, of the group with this name.
    pub(in crate::check) fn find(
        &self,
        name: &str,
        standalone: Option<ProcessId>,
    ) -> Option<&Reader> {
        match standalone {
            Some(consumer) => self.all.get(*self.by_process.get(&consumer)?),
            None => {
                self.all.iter().find(|reader| reader.group.as_deref().is_some_and(|id| id == name))
            }
        }
    }

    pub(in crate::check) fn has_started(&self, consumer: ProcessId) -> bool {
        self.by_process.contains_key(&consumer)
    }
}
