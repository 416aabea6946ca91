//! The asynchronous consumer.

use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use futures_core::Stream;
use tribunal::context::ConsumerQueue;

use super::base_consumer::PartitionQueue;
use super::{
    BaseConsumer, CommitMode, Consumer, ConsumerContext, ConsumerGroupMetadata,
    DefaultConsumerContext, RebalanceProtocol,
};
use crate::client::Client;
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext};
use crate::error::{KafkaError, KafkaResult};
use crate::message::BorrowedMessage;
use crate::topic_partition_list::{Offset, TopicPartitionList};
use crate::util::delegate;
use crate::util::{AsyncRuntime, DefaultRuntime, Timeout};

/// A stream of a consumer's records. Dropping the stream does not lose any records.
pub struct MessageStream<'a, C: ConsumerContext> {
    consumer: &'a BaseConsumer<C>,
    queue: &'a ConsumerQueue,
    /// The waker of the task that is waiting for the next record, if any.
    waiting: Option<Waker>,
}

impl<'a, C: ConsumerContext> MessageStream<'a, C> {
    fn poll_message(&mut self, task: &Context<'_>) -> Poll<KafkaResult<BorrowedMessage<'a>>> {
        let polled = self.consumer.poll_next(self.queue, task);
        self.waiting = polled.is_pending().then(|| task.waker().clone());
        polled
    }

    async fn next_message(mut self) -> KafkaResult<BorrowedMessage<'a>> {
        std::future::poll_fn(|task| self.poll_message(task)).await
    }
}

impl<'a, C: ConsumerContext> Stream for MessageStream<'a, C> {
    type Item = KafkaResult<BorrowedMessage<'a>>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_message(task).map(Some)
    }
}

impl<C: ConsumerContext> Drop for MessageStream<'_, C> {
    fn drop(&mut self) {
        self.waiting.iter().for_each(|waker| self.consumer.stop_waiting(self.queue, waker));
    }
}

/// The records of one partition, which [`StreamConsumer::split_partition_queue`] has separated from
/// the consumer's other records.
pub struct StreamPartitionQueue<C: ConsumerContext, R = DefaultRuntime> {
    queue: PartitionQueue<C>,
    runtime: PhantomData<R>,
}

impl<C: ConsumerContext, R> StreamPartitionQueue<C, R> {
    /// Returns a stream of the partition's records.
    #[must_use]
    pub fn stream(&self) -> MessageStream<'_, C> {
        MessageStream { consumer: &self.queue.consumer, queue: &self.queue.queue, waiting: None }
    }

    /// Waits for the partition's next record.
    ///
    /// # Errors
    /// Returns an error if consumption fails.
    pub async fn recv(&self) -> Result<BorrowedMessage<'_>, KafkaError> {
        self.stream().next_message().await
    }
}

/// A consumer that delivers records as an asynchronous stream.
pub struct StreamConsumer<C: ConsumerContext = DefaultConsumerContext, R = DefaultRuntime> {
    base: Arc<BaseConsumer<C>>,
    runtime: PhantomData<R>,
}

impl<R: AsyncRuntime> FromClientConfig for StreamConsumer<DefaultConsumerContext, R> {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultConsumerContext)
    }
}

impl<C: ConsumerContext + 'static, R: AsyncRuntime> FromClientConfigAndContext<C>
    for StreamConsumer<C, R>
{
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        Ok(Self {
            base: Arc::new(BaseConsumer::from_config_and_context(config, context)?),
            runtime: PhantomData,
        })
    }
}

impl<C: ConsumerContext + 'static, R> StreamConsumer<C, R> {
    /// Returns a stream of the consumed records.
    #[must_use]
    pub fn stream(&self) -> MessageStream<'_, C> {
        MessageStream { consumer: &self.base, queue: &None, waiting: None }
    }

    /// Waits for the next record.
    ///
    /// # Errors
    /// Returns an error if consumption fails, and also if a connection fails. The consumer recovers
    /// automatically from every error except [`KafkaError::MessageConsumptionFatal`].
    pub async fn recv(&self) -> Result<BorrowedMessage<'_>, KafkaError> {
        self.stream().next_message().await
    }

    /// Moves a partition's records to a separate queue. Returns `None` if the topic name or the
    /// partition number is invalid.
    #[must_use]
    pub fn split_partition_queue(
        self: &Arc<Self>,
        topic: &str,
        partition: i32,
    ) -> Option<StreamPartitionQueue<C, R>> {
        Some(StreamPartitionQueue {
            queue: self.base.split_partition_queue(topic, partition)?,
            runtime: PhantomData,
        })
    }
}

impl<C: ConsumerContext, R> Consumer<C> for StreamConsumer<C, R> {
    delegate! {
        base:
        fn client(&self) -> &Client<C>;
        fn group_metadata(&self) -> Option<ConsumerGroupMetadata>;
        fn subscribe(&self, topics: &[&str]) -> KafkaResult<()>;
        fn unsubscribe(&self);
        fn assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()>;
        fn unassign(&self) -> KafkaResult<()>;
        fn incremental_assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()>;
        fn incremental_unassign(&self, assignment: &TopicPartitionList) -> KafkaResult<()>;
        fn assignment_lost(&self) -> bool;
        fn seek<T: Into<Timeout>>(
            &self, topic: &str, partition: i32, offset: Offset, timeout: T
        ) -> KafkaResult<()>;
        fn seek_partitions<T: Into<Timeout>>(
            &self, list: TopicPartitionList, timeout: T
        ) -> KafkaResult<TopicPartitionList>;
        fn commit(
            &self, topic_partition_list: &TopicPartitionList, mode: CommitMode
        ) -> KafkaResult<()>;
        fn commit_consumer_state(&self, mode: CommitMode) -> KafkaResult<()>;
        fn commit_message(
            &self, message: &BorrowedMessage<'_>, mode: CommitMode
        ) -> KafkaResult<()>;
        fn store_offset(&self, topic: &str, partition: i32, offset: i64) -> KafkaResult<()>;
        fn store_offset_from_message(&self, message: &BorrowedMessage<'_>) -> KafkaResult<()>;
        fn store_offsets(&self, tpl: &TopicPartitionList) -> KafkaResult<()>;
        fn subscription(&self) -> KafkaResult<TopicPartitionList>;
        fn assignment(&self) -> KafkaResult<TopicPartitionList>;
        fn committed<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<TopicPartitionList>;
        fn committed_offsets<T: Into<Timeout>>(
            &self, tpl: TopicPartitionList, timeout: T
        ) -> KafkaResult<TopicPartitionList>;
        fn offsets_for_timestamp<T: Into<Timeout>>(
            &self, timestamp: i64, timeout: T
        ) -> KafkaResult<TopicPartitionList>;
        fn offsets_for_times<T: Into<Timeout>>(
            &self, timestamps: TopicPartitionList, timeout: T
        ) -> KafkaResult<TopicPartitionList>;
        fn position(&self) -> KafkaResult<TopicPartitionList>;
        fn pause(&self, partitions: &TopicPartitionList) -> KafkaResult<()>;
        fn resume(&self, partitions: &TopicPartitionList) -> KafkaResult<()>;
        fn rebalance_protocol(&self) -> RebalanceProtocol;
    }
}
