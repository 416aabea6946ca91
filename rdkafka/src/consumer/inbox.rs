//! A consumer's queues, which hold records, errors and callbacks until the application polls.
//!
//! The records stay in the simulated consumer until a poll asks for one, so that the trace shows
//! when the application received each record. A poll is pending there only while the application is
//! waiting, because a pending poll suspends `max.poll.interval.ms`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::Waker;

use tribunal::context::{
    ClientCall, ClientNotice, ClientReply, ConsumerQueue, PartitionStatistics,
};
use tribunal::protocol::NamedPartition;
use tribunal::service::client::KafkaClient;

use crate::client::{Link, Report};

pub(super) type NonEmptyCallback = Arc<dyn Fn() + Send + Sync>;

pub(super) enum Entry {
    Reply(ClientReply),
    Report(Report),
    Statistics(Vec<PartitionStatistics>),
}

impl Entry {
    /// Returns the partition of a record or of the end of a partition, and its offset.
    fn position(&self) -> Option<(&NamedPartition, tribunal::Offset)> {
        let Self::Reply(reply) = self else { return None };
        match if let ClientReply::LogAppendTime(inner) = reply { inner } else { reply } {
            ClientReply::Record(record) => Some((&record.partition, record.offset)),
            ClientReply::EndOfPartition(partition, offset) => Some((partition, *offset)),
            _ => None,
        }
    }
}

#[derive(Default)]
struct Queue {
    entries: VecDeque<Entry>,
    /// The number of the poll that is pending in the simulated consumer.
    poll: Option<u32>,
    wakers: Vec<Waker>,
    on_nonempty: Option<NonEmptyCallback>,
}

#[derive(Default)]
pub(super) struct Inbox {
    queues: BTreeMap<ConsumerQueue, Queue>,
    /// The wakers and callbacks that are due. They are called once the inbox is unlocked.
    wakeups: Wakeups,
    /// The number of the call that closes the consumer, and whether it has completed.
    pub(super) closing: Option<(u32, bool)>,
    /// Whether the consumer has lost its partitions and the revoke callback has not yet returned.
    pub(super) is_lost: bool,
}

#[derive(Default)]
pub(super) struct Wakeups(Vec<Waker>, Vec<NonEmptyCallback>);

impl Wakeups {
    pub(super) fn call(self) {
        self.0.into_iter().for_each(Waker::wake);
        self.1.into_iter().for_each(|callback| callback());
    }
}

impl Inbox {
    fn queue(&mut self, name: &ConsumerQueue) -> &mut Queue {
        self.queues.entry(name.clone()).or_default()
    }

    pub(super) fn split(&mut self, partition: NamedPartition, kafka: &KafkaClient) {
        self.queue(&Some(partition.clone()));
        kafka.call_one_way(ClientCall::SplitQueue(partition));
    }

    pub(super) fn set_callback(
        &mut self,
        name: &ConsumerQueue,
        callback: Option<NonEmptyCallback>,
    ) {
        self.queue(name).on_nonempty = callback;
    }

    /// Moves the simulated consumer's replies and notices into the queues.
    pub(super) fn drain_replies(&mut self, link: &Link) -> Wakeups {
        while let Some((number, reply)) = link.kafka.pop_mailbox() {
            let notice = match reply {
                ClientReply::Notice(notice) => *notice,
                ClientReply::Done(_) => {
                    self.closing.iter_mut().for_each(|(call, is_done)| *is_done |= *call == number);
                    continue;
                }
                reply => {
                    self.queues
                        .values_mut()
                        .for_each(|queue| _ = queue.poll.take_if(|poll| *poll == number));
                    self.push(Entry::Reply(reply));
                    continue;
                }
            };
            match notice {
                ClientNotice::Disconnected(disconnection) => {
                    link.on_disconnect(disconnection)
                        .into_iter()
                        .for_each(|report| self.push(Entry::Report(report)));
                }
                ClientNotice::Statistics(partitions) => self.push(Entry::Statistics(partitions)),
                ClientNotice::QueueNonEmpty(name) => {
                    let callback = self.queue(&name).on_nonempty.clone();
                    self.wakeups.1.extend(callback);
                }
                ClientNotice::AssignmentLost => self.is_lost = true,
                _ => {}
            }
        }
        std::mem::take(&mut self.wakeups)
    }

    fn push(&mut self, entry: Entry) {
        let is_split = |name: &ConsumerQueue| self.queues.contains_key(name);
        let name = entry
            .position()
            .filter(|_| self.queues.len() > 1)
            .map(|(partition, _)| Some(partition.clone()))
            .filter(is_split);
        let queue = self.queues.entry(name.flatten()).or_default();
        // The simulated consumer sends a separate notice when it has a reply for an idle queue.
        if queue.entries.is_empty() && !matches!(entry, Entry::Reply(_)) {
            self.wakeups.1.extend(queue.on_nonempty.clone());
        }
        queue.entries.push_back(entry);
        self.wakeups.0.append(&mut queue.wakers);
    }

    pub(super) fn pop(&mut self, name: &ConsumerQueue) -> Option<Entry> {
        self.queue(name).entries.pop_front()
    }

    /// Asks the simulated consumer for the next entry of a queue, unless a poll is already pending.
    pub(super) fn request(
        &mut self,
        name: &ConsumerQueue,
        waker: Option<&Waker>,
        kafka: &KafkaClient,
    ) {
        let queue = self.queue(name);
        queue.poll.get_or_insert_with(|| kafka.post(ClientCall::PollQueue(name.clone())));
        if let Some(waker) =
            waker.filter(|waker| !queue.wakers.iter().any(|other| other.will_wake(waker)))
        {
            queue.wakers.push(waker.clone());
        }
    }

    /// Forgets the pending poll of a queue, and returns whether there was one. Any other task that
    /// is waiting for the queue is woken by the next [`Inbox::drain_replies`], and then polls
    /// again.
    pub(super) fn cancel_poll(&mut self, name: &ConsumerQueue, caller: Option<&Waker>) -> bool {
        let queue = self.queues.entry(name.clone()).or_default();
        self.wakeups.0.extend(
            queue
                .wakers
                .drain(..)
                .filter(|waker| caller.is_none_or(|caller| !caller.will_wake(waker))),
        );
        queue.poll.take().is_some()
    }

    /// Discards the records of a partition that were polled but not yet returned. Returns the first
    /// offset that was discarded.
    pub(super) fn discard(&mut self, partition: &NamedPartition) -> Option<tribunal::Offset> {
        let mut first = None;
        for queue in self.queues.values_mut() {
            queue.entries.retain(|entry| {
                let offset = entry
                    .position()
                    .filter(|(entry_partition, _)| *entry_partition == partition)
                    .map(|(_, offset)| offset);
                first = first.or(offset);
                offset.is_none()
            });
        }
        first
    }
}
