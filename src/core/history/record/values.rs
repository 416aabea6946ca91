//! Assigns a unique number to each record that is sent, and looks up the number of each record that is read.
//!
//! Jepsen requires unique values, but a simulated application can send identical records. A consumed record is therefore matched to
//! the send that was acknowledged at the same offset.

use std::collections::BTreeMap;

use crate::event::{ClientFact, Event, Fact};
use crate::ids::{Digest, Offset, ProcessId, SendId, TopicPartition};

#[derive(Default)]
pub(super) struct Values {
    /// The final destination partition of each sent record, indexed by record number.
    sent: Vec<TopicPartition>,
    /// The record numbers for each producer and `SendId`. One `SendId` can map to several records, because send IDs start again at
    /// 1 after the producer restarts.
    by_send: BTreeMap<(ProcessId, SendId), Vec<usize>>,
    /// The number of entries in `by_send` that have already been looked up, per producer and `SendId`.
    asked: BTreeMap<(ProcessId, SendId), usize>,
    /// The groups of identical records in each partition.
    equal: BTreeMap<(TopicPartition, Digest), Equal>,
    /// The number of the record that is known or assumed to be at each offset.
    placed: BTreeMap<(TopicPartition, Offset, Digest), usize>,
    is_placed: Vec<bool>,
    /// The number to assign to the next record that a consumer reads but no producer sent.
    foreign: usize,
}

#[derive(Default)]
struct Equal {
    numbers: Vec<usize>,
    /// An index into `numbers`. Every record before this index has been matched to an offset.
    next: usize,
}

impl Values {
    pub(super) fn of(events: &[Event]) -> Self {
        let mut values = Self::default();
        for event in events {
            let Fact::Client(fact) = &event.fact else { continue };
            match fact {
                ClientFact::SendInvoked { partition, send, record, .. } => {
                    let number = values.sent.len();
                    values.sent.push(*partition);
                    values.by_send.entry((event.process, *send)).or_default().push(number);
                    values.equal.entry((*partition, record.digest)).or_default().numbers.push(number);
                }
                ClientFact::SendMoved { to, send, digest, .. } => {
                    if let Some(number) = values.last_of(event.process, *send) {
                        if let Some(partition) = values.sent.get_mut(number) {
                            *partition = *to;
                        }
                        values.equal.entry((*to, *digest)).or_default().numbers.push(number);
                    }
                }
                ClientFact::SendAcknowledged { partition, send, offset: Some(offset), digest, .. } => {
                    if let Some(number) = values.last_of(event.process, *send) {
                        values.placed.insert((*partition, *offset, *digest), number);
                    }
                }
                _ => {}
            }
        }
        values.foreign = values.sent.len();
        values.is_placed = vec![false; values.sent.len()];
        for number in values.placed.values() {
            if let Some(is_placed) = values.is_placed.get_mut(*number) {
                *is_placed = true;
            }
        }
        values
    }

    fn last_of(&self, producer: ProcessId, send: SendId) -> Option<usize> {
        self.by_send.get(&(producer, send))?.last().copied()
    }

    /// Returns the partition and value of the next send with the given id, in event order.
    pub(super) fn invoked(&mut self, producer: ProcessId, send: SendId) -> Option<(TopicPartition, i64)> {
        let asked = self.asked.entry((producer, send)).or_default();
        let number = *self.by_send.get(&(producer, send))?.get(*asked)?;
        *asked += 1;
        Some((*self.sent.get(number)?, value_of(number)))
    }

    /// Returns the value that identifies a consumed record in the history.
    pub(super) fn read(&mut self, partition: TopicPartition, offset: Offset, digest: Digest) -> i64 {
        let place = (partition, offset, digest);
        if let Some(number) = self.placed.get(&place) {
            return value_of(*number);
        }
        let equal = self.equal.entry((partition, digest)).or_default();
        while equal.numbers.get(equal.next).is_some_and(|number| self.is_placed.get(*number) == Some(&true)) {
            equal.next += 1;
        }
        // If all identical records have already been matched to other offsets, the consumed record is a duplicate.
        let number = equal.numbers.get(equal.next).or(equal.numbers.last()).copied().unwrap_or_else(|| {
            self.foreign += 1;
            self.foreign - 1
        });
        if let Some(is_placed) = self.is_placed.get_mut(number) {
            *is_placed = true;
        }
        self.placed.insert(place, number);
        value_of(number)
    }
}

fn value_of(number: usize) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
