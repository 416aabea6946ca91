//! Kafka consumers.

use std::sync::Arc;
use std::time::Duration;

use tribunal::context::ConsumedOffsets;

use crate::client::{Client, ClientContext};
use crate::error::KafkaResult;
use crate::groups::GroupList;
use crate::message::BorrowedMessage;
use crate::metadata::Metadata;
use crate::topic_partition_list::{Offset, TopicPartitionList};
use crate::types::RDKafkaRespErr;
use crate::util::Timeout;

pub mod base_consumer;
mod inbox;
mod poll;
mod state;
pub mod stream_consumer;

pub use self::base_consumer::BaseConsumer;
pub(crate) use self::state::ConsumerState;
pub use self::stream_consumer::{MessageStream, StreamConsumer};
use crate::error::KafkaError;

/// A change to a consumer's assignment.
#[derive(Clone, Debug)]
pub enum Rebalance<'a> {
    /// These partitions are assigned to the consumer.
    Assign(&'a TopicPartitionList),
    /// These partitions are revoked from the consumer.
    Revoke(&'a TopicPartitionList),
    /// The rebalance failed.
    Error(KafkaError),
}

impl<'a> Rebalance<'a> {
    fn from_code(code: RDKafkaRespErr, list: &'a TopicPartitionList) -> Self {
        match code {
            RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS => Self::Assign(list),
            RDKafkaRespErr::RD_KAFKA_RESP_ERR__REVOKE_PARTITIONS => Self::Revoke(list),
            error => Self::Error(KafkaError::Rebalance(error.into())),
        }
    }
}

/// The consumer's callbacks, which are invoked during polls.
pub trait ConsumerContext: ClientContext + Sized {
    /// Handles a rebalance. The default implementation calls `pre_rebalance`, updates the
    /// assignment, and then calls `post_rebalance`. Any other implementation must also update the
    /// assignment, or the consumer receives no records.
    #[cfg(not(feature = "api-0-36"))]
    fn rebalance(
        &self,
        base_consumer: &BaseConsumer<Self>,
        err: RDKafkaRespErr,
        tpl: &mut TopicPartitionList,
    ) {
        let rebalance = Rebalance::from_code(err, tpl);
        self.pre_rebalance(base_consumer, &rebalance);
        base_consumer.state.apply_rebalance(err, tpl);
        self.post_rebalance(base_consumer, &rebalance);
    }

    /// Called before the assignment changes. Offsets committed here take effect before the
    /// partitions are revoked.
    #[cfg(not(feature = "api-0-36"))]
    fn pre_rebalance(&self, base_consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let _ = (base_consumer, rebalance);
    }

    /// Called after the assignment has changed.
    #[cfg(not(feature = "api-0-36"))]
    fn post_rebalance(&self, base_consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let _ = (base_consumer, rebalance);
    }

    /// Handles a rebalance. The default implementation calls `pre_rebalance`, updates the
    /// assignment, and then calls `post_rebalance`.
    #[cfg(feature = "api-0-36")]
    fn rebalance(
        &self,
        native_client: &crate::client::NativeClient,
        err: RDKafkaRespErr,
        tpl: &mut TopicPartitionList,
    ) {
        let rebalance = Rebalance::from_code(err, tpl);
        self.pre_rebalance(&rebalance);
        native_client.consumer.iter().for_each(|state| state.apply_rebalance(err, tpl));
        self.post_rebalance(&rebalance);
    }

    /// Called before the assignment changes.
    #[cfg(feature = "api-0-36")]
    fn pre_rebalance(&self, _: &Rebalance<'_>) {}

    /// Called after the assignment has changed.
    #[cfg(feature = "api-0-36")]
    fn post_rebalance(&self, _: &Rebalance<'_>) {}

    /// Called when an asynchronous commit completes.
    fn commit_callback(&self, result: KafkaResult<()>, offsets: &TopicPartitionList) {
        let _ = (result, offsets);
    }

    /// Returns the maximum interval between checks for pending callbacks.
    fn main_queue_min_poll_interval(&self) -> Timeout {
        Timeout::After(Duration::from_secs(1))
    }
}

/// A context whose callbacks do nothing.
#[derive(Clone, Debug, Default)]
pub struct DefaultConsumerContext;

impl ClientContext for DefaultConsumerContext {}
impl ConsumerContext for DefaultConsumerContext {}

/// Whether a commit blocks until the broker responds.
#[derive(Clone, Copy, Debug)]
pub enum CommitMode {
    /// The commit blocks until the broker responds.
    Sync = 0,
    /// The commit returns immediately.
    Async = 1,
}

/// A consumer's group metadata, which a producer needs to commit offsets in a transaction.
#[derive(Clone, Debug)]
pub struct ConsumerGroupMetadata(pub(crate) ConsumedOffsets);

/// The rebalance protocol that a consumer group uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RebalanceProtocol {
    /// The consumer has not joined a group yet.
    None,
    /// Members revoke all their partitions in every rebalance.
    Eager,
    /// Members revoke only the partitions that move to another member.
    Cooperative,
}

/// The operations that all consumers support.
pub trait Consumer<C = DefaultConsumerContext>
where
    C: ConsumerContext,
{
    /// Returns the underlying client.
    fn client(&self) -> &Client<C>;

    /// Returns the consumer's context.
    fn context(&self) -> &Arc<C> {
        self.client().context()
    }

    /// Returns the group metadata that is needed to commit offsets in a transaction.
    fn group_metadata(&self) -> Option<ConsumerGroupMetadata>;

    /// Subscribes to the given topics as a member of the consumer group.
    fn subscribe(&self, topics: &[&str]) -> KafkaResult<()>;

    /// Unsubscribes from all topics. The next poll revokes the partitions, after which the consumer
    /// leaves the group.
    fn unsubscribe(&self);

    /// Sets the partitions that the consumer fetches, without affecting its group membership.
    fn assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()>;

    /// Clears the current assignment.
    fn unassign(&self) -> KafkaResult<()>;

    /// Adds the given partitions to the current assignment.
    fn incremental_assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()>;

    /// Removes the given partitions from the current assignment.
    fn incremental_unassign(&self, assignment: &TopicPartitionList) -> KafkaResult<()>;

    /// Returns whether the consumer lost its partitions involuntarily in this rebalance. Other
    /// members may already own lost partitions.
    fn assignment_lost(&self) -> bool;

    /// Moves the consumer's position in a partition to `offset`.
    fn seek<T: Into<Timeout>>(
        &self,
        topic: &str,
        partition: i32,
        offset: Offset,
        timeout: T,
    ) -> KafkaResult<()>;

    /// Moves the consumer's position in several partitions.
    fn seek_partitions<T: Into<Timeout>>(
        &self,
        list: TopicPartitionList,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList>;

    /// Commits the given offsets.
    fn commit(
        &self,
        topic_partition_list: &TopicPartitionList,
        mode: CommitMode,
    ) -> KafkaResult<()>;

    /// Commits the stored offsets.
    fn commit_consumer_state(&self, mode: CommitMode) -> KafkaResult<()>;

    /// Commits the offset that follows the given record.
    fn commit_message(&self, message: &BorrowedMessage<'_>, mode: CommitMode) -> KafkaResult<()>;

    /// Stores `offset + 1` for the next commit.
    fn store_offset(&self, topic: &str, partition: i32, offset: i64) -> KafkaResult<()>;

    /// Stores the given record's offset plus one, to be included in the next commit.
    fn store_offset_from_message(&self, message: &BorrowedMessage<'_>) -> KafkaResult<()>;

    /// Stores the given offsets for the next commit. This method requires
    /// `enable.auto.offset.store=false`.
    fn store_offsets(&self, tpl: &TopicPartitionList) -> KafkaResult<()>;

    /// Returns the subscribed topics.
    fn subscription(&self) -> KafkaResult<TopicPartitionList>;

    /// Returns the assigned partitions.
    fn assignment(&self) -> KafkaResult<TopicPartitionList>;

    /// Returns the committed offsets of the assigned partitions.
    fn committed<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<TopicPartitionList>
    where
        Self: Sized;

    /// Returns the committed offsets of the given partitions.
    fn committed_offsets<T: Into<Timeout>>(
        &self,
        tpl: TopicPartitionList,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList>;

    /// Returns, for each assigned partition, the earliest offset whose timestamp is at least
    /// `timestamp`.
    fn offsets_for_timestamp<T: Into<Timeout>>(
        &self,
        timestamp: i64,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList>
    where
        Self: Sized;

    /// Looks up offsets by timestamp, taking each partition's timestamp from its offset field in
    /// `timestamps`.
    fn offsets_for_times<T: Into<Timeout>>(
        &self,
        timestamps: TopicPartitionList,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList>
    where
        Self: Sized;

    /// Returns the consumer's position in each assigned partition.
    fn position(&self) -> KafkaResult<TopicPartitionList>;

    /// Fetches metadata for the brokers and for one topic, or for all topics if `topic` is `None`.
    fn fetch_metadata<T: Into<Timeout>>(
        &self,
        topic: Option<&str>,
        timeout: T,
    ) -> KafkaResult<Metadata>
    where
        Self: Sized,
    {
        self.client().fetch_metadata(topic, timeout)
    }

    /// Returns a partition's low and high watermarks.
    fn fetch_watermarks<T: Into<Timeout>>(
        &self,
        topic: &str,
        partition: i32,
        timeout: T,
    ) -> KafkaResult<(i64, i64)>
    where
        Self: Sized,
    {
        self.client().fetch_watermarks(topic, partition, timeout)
    }

    /// Describes one consumer group, or all groups if `group` is `None`.
    fn fetch_group_list<T: Into<Timeout>>(
        &self,
        group: Option<&str>,
        timeout: T,
    ) -> KafkaResult<GroupList>
    where
        Self: Sized,
    {
        self.client().fetch_group_list(group, timeout)
    }

    /// Pauses fetching from the given partitions.
    fn pause(&self, partitions: &TopicPartitionList) -> KafkaResult<()>;

    /// Resumes fetching from the given partitions.
    fn resume(&self, partitions: &TopicPartitionList) -> KafkaResult<()>;

    /// Returns the group's rebalance protocol.
    fn rebalance_protocol(&self) -> RebalanceProtocol;
}
