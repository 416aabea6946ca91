//! Assigns a unique number to each record that is sent, and looks up the number of each record that
//! is read.
//!
//! Jepsen requires unique values, but a simulated application can send identical records. A
//! consumed record is therefore matched to the send that was acknowledged at the same offset.

use crate::event::{ClientFact, Event, Fact};
use crate::ids::{Digest, Offset, ProcessId, SendId, TopicPartition};
use crate::sorted::SortedMap;

#[derive(Default)]
pub(super) struct RecordNumbers {
    /// The final destination partition of each sent record, indexed by record number.
    sent: Vec<TopicPartition>,
    /// The record numbers for each producer and `SendId`. One `SendId` can map to several records,
    /// because send IDs start again at 1 after the producer restarts.
    by_send: SortedMap<(ProcessId, SendId), Vec<usize>>,
    /// The number of entries in `by_send` that have already been looked up, per producer and
    /// `SendId`.
    lookups: SortedMap<(ProcessId, SendId), usize>,
    /// The groups of identical records in each partition.
    identical: SortedMap<(TopicPartition, Digest), IdenticalRecords>,
    /// The number of the record that is known or assumed to be at each offset.
    by_offset: SortedMap<(TopicPartition, Offset, Digest), usize>,
    has_offset: Vec<bool>,
    /// The number to assign to the next record that a consumer reads but no producer sent.
    next_foreign: usize,
}

#[derive(Default)]
struct IdenticalRecords {
    numbers: Vec<usize>,
    /// An index into `numbers`. Every record before this index has been matched to an offset.
    next: usize,
}

impl RecordNumbers {
    pub(super) fn from_events(events: &[Event]) -> Self {
        let mut values = Self::default();
        for event in events {
            let Fact::Client(fact) = &event.fact else { continue };
            match fact {
                ClientFact::SendInvoked { partition, send, record, .. } => {
                    let number = values.sent.len();
                    values.sent.push(*partition);
                    values.by_send.entry((event.process, *send)).or_default().push(number);
                    values
                        .identical
                        .entry((*partition, record.digest))
                        .or_default()
                        .numbers
                        .push(number);
                }
                ClientFact::SendMoved { to, send, digest, .. } => {
                    if let Some(number) = values.last_number(event.process, *send) {
                        if let Some(partition) = values.sent.get_mut(number) {
                            *partition = *to;
                        }
                        values.identical.entry((*to, *digest)).or_default().numbers.push(number);
                    }
                }
                ClientFact::SendAcknowledged {
                    partition,
                    send,
                    offset: Some(offset),
                    digest,
                    ..
                } => {
                    if let Some(number) = values.last_number(event.process, *send) {
                        values.by_offset.insert((*partition, *offset, *digest), number);
                    }
                }
                _ => {}
            }
        }
        values.next_foreign = values.sent.len();
        values.has_offset = vec![false; values.sent.len()];
        for number in values.by_offset.values() {
            if let Some(has_offset) = values.has_offset.get_mut(*number) {
                *has_offset = true;
            }
        }
        values
    }

    fn last_number(&self, producer: ProcessId, send: SendId) -> Option<usize> {
        self.by_send.get(&(producer, send))?.last().copied()
    }

    /// Returns the partition and value of the next send with the given id, in event order.
    pub(super) fn next_send(
        &mut self,
        producer: ProcessId,
        send: SendId,
    ) -> Option<(TopicPartition, i64)> {
        let lookups = self.lookups.entry((producer, send)).or_default();
        let number = *self.by_send.get(&(producer, send))?.get(*lookups)?;
        *lookups += 1;
        Some((*self.sent.get(number)?, value_of(number)))
    }

    /// Returns the value that identifies a consumed record in the history.
    pub(super) fn read(
        &mut self,
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
    ) -> i64 {
        let location = (partition, offset, digest);
        if let Some(number) = self.by_offset.get(&location) {
            return value_of(*number);
        }
        let identical = self.identical.entry((partition, digest)).or_default();
        while identical
            .numbers
            .get(identical.next)
            .is_some_and(|number| self.has_offset.get(*number) == Some(&true))
        {
            identical.next += 1;
        }
        // If all identical records have already been matched to other offsets, the consumed record
        // is a duplicate.
        let number = identical
            .numbers
            .get(identical.next)
            .or(identical.numbers.last())
            .copied()
            .unwrap_or_else(|| {
                self.next_foreign += 1;
                self.next_foreign - 1
            });
        if let Some(has_offset) = self.has_offset.get_mut(number) {
            *has_offset = true;
        }
        self.by_offset.insert(location, number);
        value_of(number)
    }
}

fn value_of(number: usize) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
