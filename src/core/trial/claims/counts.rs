//! Finds the occurrences that claims count.

use super::values::records;
use super::{Checker, Counted, Filter, Occurrence};
use crate::event::{
    ClientFact, ControllerFact, Event, Fact, GroupFact, GroupState, LogFact, ReplicaFact, ShareFact,
};
use crate::ids::{Digest, Offset, ProcessId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::time::Instant;

/// A record that an event appends or returns.
type Record = (TopicPartition, Offset, Digest);

/// A broker that acts on stale metadata can become leader after the controller has replaced it.
fn leaderships(events: &[&Event]) -> Vec<Instant> {
    let (mut newest, mut times) = (SortedMap::new(), Vec::new());
    for event in events {
        match &event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { partition, now, .. }) => {
                newest.insert(*partition, now.epoch);
            }
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. })
                if newest.get(partition) <= Some(epoch) =>
            {
                times.push(event.at);
            }
            _ => {}
        }
    }
    times
}

impl<'a> Checker<'a> {
    /// Returns the time of each occurrence.
    pub(super) fn times(&self, what: &Counted) -> Vec<Instant> {
        let own = |names| self.select(names, &what.processes, &what.filters);
        let received = || own(&["PollReturned"]).into_iter().flat_map(timed_records);
        let appends = || self.select(&["RecordsAppended"], &[], &what.filters);
        let appended = || appends().into_iter().flat_map(timed_records);
        let sent = || own(&["SendInvoked"]).into_iter().filter_map(|it| Some((it, content(it)?)));
        let mut seen = SortedSet::new();
        match what.kind {
            Occurrence::Events(names) => own(names).iter().map(|event| event.at).collect(),
            Occurrence::Reads => received().map(|(at, _)| at).collect(),
            Occurrence::RepeatedReads => repeated_reads(&own(&["PositionSet", "PollReturned"])),
            Occurrence::RepeatedWork => repeated_reads(&own(&["PositionSet", "RecordProcessed"])),
            Occurrence::AbortedReads => {
                let mut aborted = self.aborted_records();
                times_of(received(), |record| aborted.remove(record))
            }
            Occurrence::Unread => {
                let read = SortedSet::from_iter(received().map(|(_, record)| record));
                times_of(appended(), |record| !read.contains(record))
            }
            Occurrence::Unprocessed => {
                let processed = own(&["RecordProcessed"]).into_iter().filter_map(position);
                let mut handled = SortedSet::from_iter(processed);
                times_of(received(), |&(partition, offset, _)| handled.insert((partition, offset)))
            }
            Occurrence::Appends => {
                let contents = what.filters.iter().find_map(|filter| match filter {
                    Filter::Contents(digests) => Some(digests),
                    _ => None,
                });
                match contents {
                    Some(digests) => times_of(appended(), |record| digests.contains(&record.2)),
                    None => appends().into_iter().flat_map(assigned_offsets).collect(),
                }
            }
            Occurrence::RepeatedAppends => {
                let contents = SortedSet::from_iter(sent().map(|(_, content)| content));
                times_of(appended(), |&(partition, _, digest)| {
                    contents.contains(&(partition, digest)) && !seen.insert((partition, digest))
                })
            }
            Occurrence::LateAppends => {
                let sends = SortedMap::from_iter(sent().map(|(it, content)| (content, it.step)));
                let mut newest = SortedMap::new();
                times_of(appended(), |&(partition, _, digest)| {
                    let Some(&step) = sends.get(&(partition, digest)) else { return false };
                    let latest = newest.entry(partition).or_insert(step);
                    *latest = step.max(*latest);
                    step < *latest
                })
            }
            Occurrence::Unstored => {
                // Content that was stored before a send is not that send's record.
                let stored = appended().map(|(at, (id, _, digest))| ((id, digest), at));
                let stored = SortedMap::from_iter(stored);
                let unstored = sent().filter(|(it, content)| stored.get(content) < Some(&it.at));
                unstored.map(|(event, _)| event.at).collect()
            }
            Occurrence::Missing => self.missing_records(&own(&["SendAcknowledged"])),
            Occurrence::ScatteredKeys => scattered_keys(&own(&["SendInvoked"])),
            Occurrence::Deletions => deletions(&own(&["SegmentDeleted", "LogStartAdvanced"])),
            Occurrence::Settlements => settlements(&own(&["SettlingStarted", "RecordsSettled"])),
            Occurrence::Leaderships => leaderships(&own(&["PartitionChanged", "BecameLeader"])),
            Occurrence::RepeatedProcessing => {
                let mut counts = SortedMap::new();
                let is_second = |event: &&Event| {
                    let count = counts.entry(position(event)).or_insert(0);
                    *count += 1;
                    *count == 2
                };
                own(&["ShareRecordProcessed"])
                    .into_iter()
                    .filter(is_second)
                    .map(|it| it.at)
                    .collect()
            }
        }
    }

    /// Returns the matching events in order.
    fn select(
        &self,
        names: &[&'static str],
        by: &[ProcessId],
        filters: &[Filter],
    ) -> Vec<&'a Event> {
        let mut found = Vec::new();
        for &event in names.iter().filter_map(|name| self.named.get(name)).flatten() {
            let is_concerned = by.is_empty() || by.contains(&event.process);
            if is_concerned && filters.iter().all(|filter| meets(event, filter)) {
                found.push(event);
            }
        }
        if names.len() > 1 {
            found.stable_sort_by_key(|event| event.step);
        }
        found
    }

    fn aborted_records(&self) -> SortedSet<Record> {
        let mut open = SortedMap::<_, Vec<Record>>::new();
        let mut aborted = SortedSet::new();
        for event in self.select(&["RecordsAppended", "TransactionEnded"], &[], &[]) {
            match &event.fact {
                Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                    let pending = open.entry((*partition, batch.producer.map(|it| it.id)));
                    pending.or_default().extend(timed_records(event).into_iter().map(|it| it.1));
                }
                Fact::Log(LogFact::TransactionEnded {
                    partition, producer, is_committed, ..
                }) => {
                    let ended = open.remove(&(*partition, Some(*producer))).unwrap_or_default();
                    aborted.extend(ended.into_iter().filter(|_| !is_committed));
                }
                _ => {}
            }
        }
        aborted
    }

    fn missing_records(&self, acknowledgments: &[&Event]) -> Vec<Instant> {
        let mut copies = SortedMap::<_, Vec<Offset>>::new();
        for read in &self.final_read.partitions {
            for record in read.records.iter() {
                copies.entry((read.partition, record.digest)).or_default().push(record.offset);
            }
        }
        let mut missing = Vec::new();
        for event in acknowledgments {
            let Fact::Client(ClientFact::SendAcknowledged { partition, offset, digest, .. }) =
                event.fact
            else {
                continue;
            };
            let offsets = copies.entry((partition, digest)).or_default();
            // With acks=0, any copy can be the record.
            match offsets.iter().position(|stored| offset.is_none_or(|it| it == *stored)) {
                Some(index) => _ = offsets.swap_remove(index),
                None => missing.push(event.at),
            }
        }
        missing
    }
}

fn times_of(
    all: impl Iterator<Item = (Instant, Record)>,
    mut is_counted: impl FnMut(&Record) -> bool,
) -> Vec<Instant> {
    all.filter(|(_, record)| is_counted(record)).map(|(at, _)| at).collect()
}

fn timed_records(event: &Event) -> Vec<(Instant, Record)> {
    let Some(partition) = partition(event) else { return Vec::new() };
    let timed = |offset, digest| (event.at, (partition, offset, digest));
    match &event.fact {
        Fact::Client(ClientFact::PollReturned { poll }) => {
            poll.records.iter().map(|it| timed(it.offset, it.digest)).collect()
        }
        _ => records(event).iter().map(|it| timed(it.offset, it.digest)).collect(),
    }
}

fn assigned_offsets(event: &Event) -> Vec<Instant> {
    let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &event.fact else { return Vec::new() };
    (batch.base.0..=batch.last.0).map(|_| event.at).collect()
}

fn repeated_reads(events: &[&Event]) -> Vec<Instant> {
    let mut seen = SortedSet::new();
    let mut has_sought = SortedMap::new();
    let mut times = Vec::new();
    for event in events {
        let reader = (event.process, partition(event));
        if let Fact::Client(ClientFact::PositionSet { why, .. }) = event.fact {
            has_sought.insert(reader, why.is_seek());
        }
        let records = match event.fact {
            Fact::Client(ClientFact::RecordProcessed { partition, offset, digest }) => {
                vec![(event.at, (partition, offset, digest))]
            }
            _ => timed_records(event),
        };
        let repeated = times_of(records.into_iter(), |record| !seen.insert(*record));
        if has_sought.get(&reader) == Some(&false) {
            times.extend(repeated);
        }
    }
    times
}

fn scattered_keys(sends: &[&Event]) -> Vec<Instant> {
    let mut homes = SortedMap::new();
    let mut scattered = SortedMap::new();
    for event in sends {
        if let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact
            && let Some(key) = &record.key
            && *homes.entry((partition.topic, key)).or_insert(partition) != partition
        {
            scattered.entry((partition.topic, key)).or_insert(event.at);
        }
    }
    scattered.into_values().collect()
}

fn deletions(events: &[&Event]) -> Vec<Instant> {
    let mut starts = SortedMap::new();
    let mut times = Vec::new();
    for event in events {
        let end = match &event.fact {
            Fact::Log(LogFact::SegmentDeleted { segment }) => segment.end,
            Fact::Log(LogFact::LogStartAdvanced { new, .. }) => *new,
            _ => continue,
        };
        let start = starts.entry(partition(event)).or_insert(Offset::ZERO);
        times.extend((start.0..end.0).map(|_| event.at));
        *start = end.max(*start);
    }
    times
}

fn settlements(events: &[&Event]) -> Vec<Instant> {
    let mut settled = SortedMap::new();
    for event in events {
        if let Fact::Share(
            ShareFact::SettlingStarted { partition, batches, .. }
            | ShareFact::RecordsSettled { partition, batches, .. },
        ) = &event.fact
        {
            let terminal = batches.iter().filter(|batch| batch.state.is_terminal());
            for offset in terminal.flat_map(|batch| batch.first.0..=batch.last.0) {
                settled.entry((partition, offset)).or_insert(event.at);
            }
        }
    }
    settled.into_values().collect()
}

fn content(send: &Event) -> Option<(TopicPartition, Digest)> {
    match &send.fact {
        Fact::Client(ClientFact::SendInvoked { partition, record, .. }) => {
            Some((*partition, record.digest))
        }
        _ => None,
    }
}

fn position(processing: &Event) -> Option<(TopicPartition, Offset)> {
    match processing.fact {
        Fact::Client(ClientFact::RecordProcessed { partition, offset, .. })
        | Fact::Share(ShareFact::ShareRecordProcessed { partition, offset, .. }) => {
            Some((partition, offset))
        }
        _ => None,
    }
}

fn partition(event: &Event) -> Option<TopicPartition> {
    match &event.fact {
        Fact::Client(
            ClientFact::SendInvoked { partition, .. }
            | ClientFact::SendAcknowledged { partition, .. }
            | ClientFact::PositionSet { partition, .. }
            | ClientFact::RecordProcessed { partition, .. },
        )
        | Fact::Log(
            LogFact::RecordsAppended { partition, .. }
            | LogFact::TransactionEnded { partition, .. }
            | LogFact::LogStartAdvanced { partition, .. }
            | LogFact::CleaningFinished { partition, .. },
        )
        | Fact::Replica(ReplicaFact::BecameLeader { partition, .. })
        | Fact::Controller(
            ControllerFact::PartitionChanged { partition, .. }
            | ControllerFact::LeaderElected { partition, .. },
        )
        | Fact::Share(ShareFact::RecordsAcquired { partition, .. }) => Some(*partition),
        Fact::Client(ClientFact::PollReturned { poll }) => Some(poll.partition),
        Fact::Log(LogFact::SegmentDeleted { segment }) => Some(segment.partition),
        _ => None,
    }
}

fn meets(event: &Event, filter: &Filter) -> bool {
    match (filter, &event.fact) {
        (Filter::Partition(wanted), _) => partition(event) == Some(*wanted),
        (Filter::Topic(wanted), _) => partition(event).is_some_and(|it| it.topic == *wanted),
        (Filter::Group(wanted), Fact::Group(fact)) => {
            fact.group().is_some_and(|it| **it == *wanted)
        }
        (Filter::Group(wanted), Fact::Share(fact)) => {
            fact.group().is_some_and(|it| **it == *wanted)
        }
        (Filter::Producer(wanted), Fact::Log(LogFact::TransactionEnded { producer, .. })) => {
            producer == wanted
        }
        (
            Filter::Send(wanted),
            Fact::Client(
                ClientFact::SendAcknowledged { send, .. }
                | ClientFact::SendFailed { send, .. }
                | ClientFact::SendUnknown { send, .. },
            ),
        ) => send == wanted,
        (
            Filter::Acks(wanted),
            Fact::Client(
                ClientFact::SendInvoked { acks, .. } | ClientFact::SendAcknowledged { acks, .. },
            ),
        ) => acks == wanted,
        (Filter::Contents(wanted), Fact::Client(ClientFact::SendInvoked { record, .. })) => {
            wanted.contains(&record.digest)
        }
        (Filter::Contents(wanted), _) => {
            records(event).iter().any(|it| wanted.contains(&it.digest))
        }
        (Filter::Record(wanted), Fact::Client(ClientFact::RecordProcessed { offset, .. })) => {
            offset == wanted
        }
        (Filter::Record(wanted), Fact::Log(LogFact::LogStartAdvanced { new, .. })) => new > wanted,
        (Filter::Record(wanted), _) => timed_records(event).iter().any(|(_, it)| it.1 == *wanted),
        (
            Filter::Error(wanted),
            Fact::Client(
                ClientFact::SendFailed { code, .. }
                | ClientFact::SendUnknown { code, .. }
                | ClientFact::SendRefused { code, .. }
                | ClientFact::CommitAnswered { code: Some(code), .. }
                | ClientFact::TransactionReturned { code: Some(code), .. },
            ),
        ) => wanted.is_none_or(|it| it == *code),
        (
            Filter::Settled(wanted),
            Fact::Group(
                GroupFact::GroupStateChanged { state, .. } | GroupFact::GroupLoaded { state, .. },
            ),
        ) => *wanted == matches!(state, GroupState::Stable | GroupState::Empty | GroupState::Dead),
        (
            Filter::InSync(broker),
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }),
        ) => now.isr.contains(*broker),
        (Filter::Unclean, Fact::Controller(ControllerFact::LeaderElected { clean, .. })) => !clean,
        _ => false,
    }
}
