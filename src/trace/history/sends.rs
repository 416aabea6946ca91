//! The sends of all producers, and the outcome of each send.
//!
//! Only a producer's own events name a send. Brokers and consumers identify a record by the digest
//! of its key and value, so the sends are also grouped by their [`Content`].

use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;

use bytes::Bytes;

use super::{
    Attempts, ClientTransaction, DuplicateRecord, EventTime, Logs, SendResults, TransactionResult,
};
use tribunal_model::event::{Acks, ClientFact, ConnectionNumber, Event, NetworkFact, RecordFacts};
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, ProcessId, SendId, Step, TopicPartition};
use tribunal_model::plan::{ClientPlan, PROBE_KEY};
use tribunal_model::record::digest;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Instant, Timestamp};

/// The largest number of identical sends that are told apart by their timestamps.
const IDENTICAL_MAX: usize = 64;

/// One call of a producer's `send`, or one attempt of a real client.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct TrackedSend {
    /// The position among all sends of the run. A restarted producer reuses only the `id`.
    pub number: usize,
    pub id: SendId,
    pub producer: ProcessId,
    pub partition: TopicPartition,
    pub acks: Acks,
    pub digest: Digest,
    /// The digest of the key alone, if the record has one.
    pub key: Option<Digest>,
    pub sent: EventTime,
    /// The event at which the send succeeded or failed, or its producer terminated.
    pub ended: Option<EventTime>,
    pub is_acknowledged: bool,
    /// Whether the producer reported an error for the send. The record may still be stored.
    pub has_failed: bool,
    /// Whether that error says that the record was not written.
    pub is_rejected: bool,
    /// The offset in the acknowledgment.
    pub offset: Option<Offset>,
    pub timestamp: Timestamp,
    /// The size of the key and the value, in bytes.
    pub size: usize,
    pub is_tombstone: bool,
    /// The index in [`SendResults::transactions`].
    pub transaction: Option<usize>,
    /// The number of times that the producer or the network may have resent the record.
    pub resends: u32,
    /// Whether the network may have delivered a request with the record twice. The producer sees
    /// only one of the responses.
    pub is_duplicated: bool,
    /// The step of the first attempt to send the record, and the time since which it has waited.
    pub first_attempt: EventTime,
    /// The latest append of a record with this send's key, value and timestamp.
    appended: Option<(Offset, LeaderEpoch, Step)>,
}

/// A send with its key and its transaction.
#[derive(Clone, Copy)]
pub struct ClientSend<'a> {
    pub call: &'a TrackedSend,
    pub key: Option<&'a Bytes>,
    pub transaction: Option<&'a ClientTransaction>,
}

impl ClientSend<'_> {
    /// Returns whether the record is a probe, or an output that has inherited the key of one.
    #[must_use]
    pub fn is_probe(self) -> bool {
        self.key.is_some_and(|key| key == PROBE_KEY.as_bytes())
    }

    /// Returns whether the results allow a `read_committed` consumer to receive the record.
    #[must_use]
    pub fn may_be_visible(self) -> bool {
        let is_uncommitted = self.transaction.is_some_and(|transaction| {
            transaction.has_known_sends
                && matches!(
                    transaction.result,
                    TransactionResult::Open | TransactionResult::Aborted
                )
        });
        !is_uncommitted && (!self.call.is_rejected || self.call.is_duplicated)
    }

    /// Returns the step at which the application received the result.
    #[must_use]
    pub fn ended(self) -> Step {
        self.call.ended.unwrap_or(self.call.sent).step
    }
}

/// The sends of one key and value to one partition.
#[derive(Clone, Debug)]
pub struct Content {
    /// The position among all contents of the run.
    pub number: usize,
    key: (TopicPartition, Digest),
    latest: usize,
    earlier: Vec<usize>,
    /// The number of sends that no append accounts for yet.
    pub(super) unwritten: u32,
    /// A range that includes every offset at which a leader has appended the content.
    pub(super) offsets: Range<Offset>,
}

impl Content {
    /// Returns the numbers of the sends, in order.
    pub fn sends(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.earlier.iter().copied().chain([self.latest])
    }

    #[must_use]
    pub fn times_sent(&self) -> u32 {
        u32::try_from(self.earlier.len() + 1).unwrap_or(u32::MAX)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Sends {
    all: Vec<TrackedSend>,
    /// The key of each send. Values are not kept, because they can be large.
    keys: Vec<Option<Bytes>>,
    pub results: SendResults,
    /// The attempts that belong to one record, if real clients or services take part.
    pub attempts: Option<Box<Attempts>>,
    pending: SortedMap<(ProcessId, TopicPartition, SendId), usize>,
    /// The sends that have succeeded or failed, in that order.
    completed: Vec<(Step, usize)>,
    contents: Vec<Content>,
    /// A hash table of indexes into `contents`, with open addressing. The number of slots is a
    /// power of two, and at most half of the slots are occupied.
    slots: Vec<usize>,
}

impl Sends {
    pub(super) fn observe(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        sender: ConnectionNumber,
        logs: &Logs,
        plan: &ClientPlan,
    ) -> Option<()> {
        let producer = event.process;
        self.results.observe(event, fact, logs, plan);
        let first_attempt =
            self.attempts.as_mut().and_then(|attempts| attempts.observe(event, fact, sender, logs));
        match *fact {
            ClientFact::SendInvoked { partition, send, acks, ref record } => {
                let send = TrackedSend {
                    number: self.all.len(),
                    id: send,
                    producer,
                    partition,
                    acks,
                    digest: record.digest,
                    key: record.key.as_deref().map(|key| digest(Some(key), None)),
                    sent: event.into(),
                    ended: None,
                    is_acknowledged: false,
                    has_failed: false,
                    is_rejected: false,
                    offset: None,
                    timestamp: record.timestamp,
                    size: record.key.iter().chain(&record.value).map(Bytes::len).sum(),
                    is_tombstone: record.value.is_none(),
                    transaction: self.results.current.get(&producer).copied(),
                    resends: 0,
                    is_duplicated: false,
                    first_attempt: first_attempt.unwrap_or(event.into()),
                    appended: None,
                };
                self.all.push(send);
                self.keys.push(record.key.clone());
                self.enqueue(&send)
            }
            ClientFact::SendMoved { from, to, send, .. } => {
                let number = self.pending.remove(&(producer, from, send))?;
                self.all.get_mut(number)?.partition = to;
                self.enqueue(&self.all.get(number).copied()?)
            }
            ClientFact::SendAcknowledged { partition, send, .. }
            | ClientFact::SendUnknown { partition, send, .. }
            | ClientFact::SendFailed { partition, send, .. } => {
                let send = self.all.get_mut(self.pending.remove(&(producer, partition, send))?)?;
                send.ended = Some(event.into());
                send.is_acknowledged = matches!(fact, ClientFact::SendAcknowledged { .. });
                send.has_failed = !send.is_acknowledged;
                send.is_rejected = matches!(fact, ClientFact::SendFailed { .. });
                if let ClientFact::SendAcknowledged { offset, .. } = fact {
                    send.offset = *offset;
                }
                self.completed.push((event.step, send.number));
                Some(())
            }
            ClientFact::SendRetried { partition, first, records, .. } => {
                let ids = (producer, partition, first)..=(producer, partition, SendId(u32::MAX));
                for (_, number) in self.pending.range(ids).take(records as usize) {
                    self.all.get_mut(*number)?.resends += 1;
                }
                Some(())
            }
            _ => None,
        }
    }

    pub(super) fn observe_network(&mut self, client: ProcessId, fact: &NetworkFact) {
        if let Some(attempts) = &mut self.attempts {
            attempts.observe_request(client, fact);
        }
        // A duplicated request may have contained any send that was pending when it was sent.
        if let NetworkFact::MessageDuplicated { sent, .. } = *fact {
            let completed = self.completed.iter().rev().take_while(|(ended, _)| *ended >= sent);
            for number in self.pending.values().chain(completed.map(|(_, number)| number)) {
                if let Some(send) = self.all.get_mut(*number).filter(|send| send.producer == client)
                {
                    send.is_duplicated = true;
                    send.resends += 1;
                }
            }
        }
    }

    fn enqueue(&mut self, send: &TrackedSend) -> Option<()> {
        self.pending.insert((send.producer, send.partition, send.id), send.number);
        let (key, number) = ((send.partition, send.digest), self.contents.len());
        if number * 2 >= self.slots.len() {
            self.slots = vec![usize::MAX; (self.slots.len() * 4).max(64)];
            for content in &self.contents {
                let slot = self.slot(content.key)?;
                *self.slots.get_mut(slot)? = content.number;
            }
        }
        let slot = self.slot(key).and_then(|slot| self.slots.get_mut(slot))?;
        if let Some(content) = self.contents.get_mut(*slot) {
            content.earlier.push(std::mem::replace(&mut content.latest, send.number));
            content.unwritten += 1;
        } else {
            *slot = number;
            let (latest, earlier) = (send.number, Vec::new());
            let offsets = Offset(u64::MAX)..Offset::ZERO;
            self.contents.push(Content { number, key, latest, earlier, unwritten: 1, offsets });
        }
        Some(())
    }

    /// Returns the slot that holds a content, or the free slot where the content belongs.
    fn slot(&self, key: (TopicPartition, Digest)) -> Option<usize> {
        let (mask, (partition, digest)) = (self.slots.len().checked_sub(1)?, key);
        let salt = u64::from(partition.partition.0) << 16 ^ u64::from(partition.topic.0);
        let hash = (digest.0 ^ salt).wrapping_mul(0xD6E8_FEB8_6659_FD93) >> 32;
        let mut slot = usize::try_from(hash).ok()? & mask;
        while self.contents.get(*self.slots.get(slot)?).is_some_and(|other| other.key != key) {
            slot = (slot + 1) & mask;
        }
        Some(slot)
    }

    /// Ends the pending sends of a process that has terminated.
    pub(super) fn abandon(&mut self, event: &Event) {
        self.results.abandon(event.process);
        if let Some(attempts) = &mut self.attempts {
            attempts.end_process(event.process);
        }
        self.pending.retain(|(producer, ..), number| {
            if let Some(send) = self.all.get_mut(*number).filter(|_| *producer == event.process) {
                send.ended = Some(event.into());
            }
            *producer != event.process
        });
    }

    /// Returns all sends, indexed by their numbers.
    #[must_use]
    pub fn all(&self) -> &[TrackedSend] {
        &self.all
    }

    /// Returns all sends with their keys and transactions, in order.
    pub fn iter(&self) -> impl Iterator<Item = ClientSend<'_>> {
        self.all.iter().map(|call| self.details(call))
    }

    #[must_use]
    pub fn details<'a>(&'a self, call: &'a TrackedSend) -> ClientSend<'a> {
        let key = self.keys.get(call.number).and_then(Option::as_ref);
        let transaction = call.transaction.and_then(|index| self.results.transactions.get(index));
        ClientSend { call, key, transaction }
    }

    /// Returns the sends that have succeeded, in the order in which they began.
    pub fn acknowledged(&self) -> impl Iterator<Item = &TrackedSend> {
        self.all.iter().filter(|send| send.is_acknowledged)
    }

    #[must_use]
    pub fn content(&self, partition: TopicPartition, digest: Digest) -> Option<&Content> {
        self.contents.get(*self.slots.get(self.slot((partition, digest))?)?)
    }

    /// Attributes an appended record to a send with its timestamp. Returns a duplicate if the log
    /// already has all such sends, although an identical send has not been appended.
    pub(super) fn attribute(
        &mut self,
        event: &Event,
        partition: TopicPartition,
        (record, epoch): (&RecordFacts, LeaderEpoch),
        is_stored: &dyn Fn(Offset, LeaderEpoch) -> bool,
    ) -> Option<DuplicateRecord> {
        let content = self.content(partition, record.digest)?;
        let mut duplicate = None;
        let mut unstored = None;
        for (index, number) in content.sends().rev().enumerate() {
            let send = self.all.get(number)?;
            match send.appended {
                _ if index == IDENTICAL_MAX => return None,
                _ if send.timestamp != record.timestamp => {}
                Some((offset, epoch, original))
                    if offset < record.offset && is_stored(offset, epoch) =>
                {
                    // The records of one batch are separate sends, whatever their timestamps.
                    let (send, written) = (*send, event.step);
                    duplicate = (original != written).then_some(DuplicateRecord {
                        send,
                        written,
                        original,
                        committed: None,
                    });
                }
                _ => unstored = Some(number),
            }
        }
        let Some(number) = unstored else { return duplicate.filter(|_| content.unwritten > 0) };
        self.all.get_mut(number)?.appended = Some((record.offset, epoch, event.step));
        None
    }

    /// Returns a content and its latest send.
    pub(super) fn content_mut(
        &mut self,
        key: (TopicPartition, Digest),
    ) -> Option<(&mut Content, &TrackedSend)> {
        let number = *self.slots.get(self.slot(key)?)?;
        let content = self.contents.get_mut(number)?;
        self.all.get(content.latest).map(|send| (content, send))
    }

    /// Returns the sends of a key and value to a partition, in order.
    pub fn with_content(
        &self,
        partition: TopicPartition,
        digest: Digest,
    ) -> impl DoubleEndedIterator<Item = &TrackedSend> {
        let numbers = self.content(partition, digest).into_iter().flat_map(Content::sends);
        numbers.filter_map(|number| self.all.get(number))
    }

    /// Returns whether a leader has appended the record of a send. Identical records are attributed
    /// to their sends in order.
    #[must_use]
    pub fn is_written(&self, send: &TrackedSend) -> bool {
        self.content(send.partition, send.digest).is_some_and(|content| {
            content.sends().nth_back(content.unwritten as usize) >= Some(send.number)
        })
    }

    /// Returns the sends that have succeeded or failed at or after a step, with the latest first.
    pub fn completed_since(&self, step: Step) -> impl Iterator<Item = &TrackedSend> {
        let recent = self.completed.iter().rev().take_while(move |(ended, _)| *ended >= step);
        recent.filter_map(|(_, number)| self.all.get(*number))
    }

    /// Returns the send that succeeded or failed at a step.
    #[must_use]
    pub fn completed_at(&self, step: Step) -> Option<&TrackedSend> {
        self.completed_since(step).find(|send| send.ended.is_some_and(|ended| ended.step == step))
    }

    /// Returns a producer's pending sends to a partition, in order.
    pub fn pending(
        &self,
        producer: ProcessId,
        partition: TopicPartition,
    ) -> impl Iterator<Item = &TrackedSend> {
        let ids = (producer, partition, SendId(0))..=(producer, partition, SendId(u32::MAX));
        self.pending.range(ids).filter_map(|(_, number)| self.all.get(*number))
    }

    /// Returns the time of a producer's oldest pending send.
    #[must_use]
    pub fn pending_since(&self, producer: ProcessId) -> Option<Instant> {
        self.oldest_pending().filter(|it| it.producer == producer).map(|it| it.sent.at).min()
    }

    /// Returns the oldest pending send of each producer and partition.
    pub fn oldest_pending(&self) -> impl Iterator<Item = &TrackedSend> {
        let oldest = std::iter::successors(self.pending.first_key_value(), |(key, _)| {
            self.pending.range((Excluded((key.0, key.1, SendId(u32::MAX))), Unbounded)).next()
        });
        oldest.filter_map(|(_, number)| self.all.get(*number))
    }
}
