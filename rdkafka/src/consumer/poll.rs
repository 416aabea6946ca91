//! Polls a consumer's queues, and invokes the callbacks of its context.

use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use tribunal::context::{ClientCall, ClientReply, ConsumerQueue, PartitionChange};
use tribunal::protocol::NamedPartition;

use super::inbox::Entry;
use super::{BaseConsumer, ConsumerContext, DefaultConsumerContext};
use crate::client::{Report, index, raw};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::message::{BorrowedMessage, Message};
use crate::topic_partition_list::{Offset, TopicPartitionList, named_partition};
use crate::types::RDKafkaRespErr;
use crate::util::{Deadline, Timeout, locked};

/// The result of processing one entry of a queue.
enum PollResult {
    Message(KafkaResult<BorrowedMessage<'static>>),
    /// A rebalance or commit callback was invoked, after which a poll with a timeout returns.
    Callback,
    Statistics,
}

/// Converts the result of a commit. The simulated consumer reports an empty list if it had nothing
/// to commit.
pub(super) fn commit_result(
    offsets: &[(NamedPartition, tribunal::Offset)],
    code: Option<tribunal::error::ErrorCode>,
) -> KafkaResult<()> {
    let code = code.map(|code| {
        if offsets.is_empty() {
            RDKafkaErrorCode::NoOffset
        } else {
            RDKafkaErrorCode::from_simulated(code)
        }
    });
    code.map_or(Ok(()), |code| Err(KafkaError::ConsumerCommit(code)))
}

impl<C: ConsumerContext> BaseConsumer<C> {
    fn next_entry(&self, queue: &ConsumerQueue) -> Option<Entry> {
        self.state.drain_replies();
        locked(&self.state.inbox).pop(queue)
    }

    /// Waits for the next entry of a queue. Returns `None` if the deadline passes or the consumer
    /// finishes closing.
    fn wait_for_entry(&self, queue: &ConsumerQueue, deadline: Deadline) -> Option<Entry> {
        let (kafka, was_closed) = (&self.state.link.kafka, self.closed());
        let mut entry = self.next_entry(queue);
        while entry.is_none() {
            locked(&self.state.inbox).request(queue, None, kafka);
            kafka.wait_for_mailbox(deadline.remaining());
            entry = self.next_entry(queue);
            if deadline.has_passed() || self.closed() != was_closed || !self.state.link.can_block()
            {
                break;
            }
        }
        if locked(&self.state.inbox).cancel_poll(queue, None) {
            self.state.perform(ClientCall::CancelPoll(queue.clone()));
        }
        entry.or_else(|| self.next_entry(queue))
    }

    pub(super) fn poll_queue(
        &self,
        queue: &ConsumerQueue,
        timeout: Timeout,
    ) -> Option<KafkaResult<BorrowedMessage<'_>>> {
        let deadline = Deadline::after(timeout.to_simulated());
        loop {
            match self.process(self.wait_for_entry(queue, deadline)?) {
                PollResult::Message(message) => return Some(message),
                PollResult::Callback if timeout != Timeout::Never => return None,
                PollResult::Callback | PollResult::Statistics if deadline.has_passed() => {
                    return None;
                }
                PollResult::Callback | PollResult::Statistics => {}
            }
        }
    }

    /// The asynchronous equivalent of [`Self::poll_queue`], used by streams.
    pub(super) fn poll_next(
        &self,
        queue: &ConsumerQueue,
        task: &Context<'_>,
    ) -> Poll<KafkaResult<BorrowedMessage<'static>>> {
        while let Some(entry) = self.next_entry(queue) {
            if let PollResult::Message(message) = self.process(entry) {
                self.stop_waiting(queue, task.waker());
                return Poll::Ready(message);
            }
        }
        locked(&self.state.inbox).request(queue, Some(task.waker()), &self.state.link.kafka);
        Poll::Pending
    }

    /// Ends the pending poll of a queue, because the task with this waker no longer waits for it.
    pub(super) fn stop_waiting(&self, queue: &ConsumerQueue, waker: &Waker) {
        if locked(&self.state.inbox).cancel_poll(queue, Some(waker)) {
            self.state.link.kafka.call_one_way(ClientCall::CancelPoll(queue.clone()));
        }
        self.state.drain_replies();
    }

    fn process(&self, entry: Entry) -> PollResult {
        let reply = match entry {
            Entry::Reply(reply) => reply,
            Entry::Report(report) => return self.report(report),
            Entry::Statistics(partitions) => {
                return self.report(Report::Statistics(self.state.statistics(partitions)));
            }
        };
        let (reply, is_appended) = if let ClientReply::LogAppendTime(inner) = reply {
            (*inner, true)
        } else {
            (reply, false)
        };
        match reply {
            ClientReply::Record(record) => PollResult::Message(Ok(
                self.receive(BorrowedMessage::from_consumed(*record, is_appended))
            )),
            ClientReply::EndOfPartition(partition, offset) => {
                self.client.report(Report::Error(
                    RDKafkaErrorCode::PartitionEOF,
                    format!("{partition} ends at offset {offset}"),
                ));
                PollResult::Message(Err(KafkaError::PartitionEOF(index(partition.partition))))
            }
            ClientReply::Partitions(change, partitions) => {
                self.rebalance(change, &partitions);
                PollResult::Callback
            }
            ClientReply::Committed(offsets, code) => {
                let result = commit_result(&offsets, code);
                let offsets = offsets.into_iter().map(|(topic_partition, offset)| {
                    (
                        topic_partition.topic,
                        index(topic_partition.partition),
                        Offset::Offset(raw(offset)),
                    )
                });
                self.client.context().commit_callback(result, &offsets.collect());
                PollResult::Callback
            }
            ClientReply::PollOverdue => self.report(Report::Error(
                RDKafkaErrorCode::PollExceeded,
                "the application exceeded max.poll.interval.ms".to_owned(),
            )),
            ClientReply::Failed(code, subject) => {
                let code = match RDKafkaErrorCode::from_simulated(code) {
                    // This error occurs with `auto.offset.reset=error`.
                    RDKafkaErrorCode::OffsetOutOfRange => RDKafkaErrorCode::AutoOffsetReset,
                    code => code,
                };
                let is_fatal = matches!(
                    code,
                    RDKafkaErrorCode::FencedInstanceId | RDKafkaErrorCode::UnreleasedInstanceId
                );
                let reason = subject.map_or_else(
                    || code.message(),
                    |subject| format!("{subject}: {}", code.message()),
                );
                self.report(
                    is_fatal
                        .then(|| self.state.link.fail(code))
                        .flatten()
                        .unwrap_or(Report::Error(code, reason)),
                )
            }
            other => unreachable!("unexpected reply to a poll: {other:?}"),
        }
    }

    /// Passes a report to the context. A consumer also returns each error from its poll.
    fn report(&self, report: Report) -> PollResult {
        let polled = match &report {
            Report::Error(code, _) => {
                PollResult::Message(Err(KafkaError::MessageConsumption(*code)))
            }
            Report::Fatal(code, _) => {
                PollResult::Message(Err(KafkaError::MessageConsumptionFatal(*code)))
            }
            Report::Statistics(_) => PollResult::Statistics,
        };
        self.client.report(report);
        polled
    }

    /// Advances the position past a record that a poll is about to return.
    fn receive(&self, message: BorrowedMessage<'static>) -> BorrowedMessage<'static> {
        let mut partitions = self.state.partitions();
        if let Some(assigned) =
            partitions.assigned.get_mut(&named_partition(message.topic(), message.partition()))
        {
            assigned.position = Some(message.offset() + 1);
        }
        partitions.received.0 += 1;
        partitions.received.1 +=
            i64::try_from(message.key_len() + message.payload_len()).unwrap_or(0);
        drop(partitions);
        if self.stores_offsets {
            self.state.link.kafka.call_one_way(ClientCall::Store(vec![message.next_offset()]));
        }
        message
    }

    fn rebalance(&self, change: PartitionChange, partitions: &[NamedPartition]) {
        let mut partitions = partitions.to_vec();
        partitions.sort();
        let mut list: TopicPartitionList = partitions
            .into_iter()
            .map(|topic_partition| {
                (topic_partition.topic, index(topic_partition.partition), Offset::Invalid)
            })
            .collect();
        let code = match change {
            PartitionChange::Assigned => RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS,
            PartitionChange::Revoking | PartitionChange::Lost => {
                RDKafkaRespErr::RD_KAFKA_RESP_ERR__REVOKE_PARTITIONS
            }
        };
        self.state.partitions().rebalances += 1;
        locked(&self.state.inbox).is_lost |= change == PartitionChange::Lost;
        #[cfg(not(feature = "api-0-36"))]
        self.client.context().rebalance(self, code, &mut list);
        #[cfg(feature = "api-0-36")]
        self.client.context().rebalance(self.client.native_client(), code, &mut list);
        locked(&self.state.inbox).is_lost = false;
        if change == PartitionChange::Revoking {
            self.state.link.kafka.call_one_way(ClientCall::ListenerReturned);
        }
    }

    pub(super) fn set_queue_callback(
        &self,
        queue: &ConsumerQueue,
        callback: impl Fn() + Send + Sync + 'static,
    ) {
        locked(&self.state.inbox).set_callback(queue, Some(Arc::new(callback)));
        self.state.link.kafka.call_one_way(ClientCall::WatchQueue(queue.clone()));
    }
}

/// The records of one partition, which [`BaseConsumer::split_partition_queue`] has separated from
/// the consumer's other records.
pub struct PartitionQueue<C: ConsumerContext = DefaultConsumerContext> {
    pub(super) consumer: Arc<BaseConsumer<C>>,
    pub(super) queue: ConsumerQueue,
}

impl<C: ConsumerContext> PartitionQueue<C> {
    /// Returns the partition's next record, or `None` if `timeout` elapses first. The consumer
    /// itself must still be polled, because only its polls invoke callbacks.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) -> Option<KafkaResult<BorrowedMessage<'_>>> {
        self.consumer.poll_queue(&self.queue, timeout.into())
    }

    /// Sets a function that is called each time that this queue stops being empty.
    pub fn set_nonempty_callback<F: Fn() + Send + Sync + 'static>(&mut self, f: F) {
        self.consumer.set_queue_callback(&self.queue, f);
    }
}

impl<C: ConsumerContext> Drop for PartitionQueue<C> {
    fn drop(&mut self) {
        locked(&self.consumer.state.inbox).set_callback(&self.queue, None);
    }
}
