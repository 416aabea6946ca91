//! Kafka producers.

use std::sync::Arc;

use crate::client::{Client, ClientContext};
use crate::consumer::ConsumerGroupMetadata;
use crate::error::KafkaResult;
use crate::topic_partition_list::TopicPartitionList;
use crate::util::{IntoOpaque, Timeout};

/// Defines the setters that [`BaseRecord`] and [`FutureRecord`] have in common.
macro_rules! record_setters {
    () => {
        /// Sets the destination partition.
        #[must_use]
        pub fn partition(self, partition: i32) -> Self {
            Self { partition: Some(partition), ..self }
        }

        /// Sets the value.
        #[must_use]
        pub fn payload(self, payload: &'a P) -> Self {
            Self { payload: Some(payload), ..self }
        }

        /// Sets the key.
        #[must_use]
        pub fn key(self, key: &'a K) -> Self {
            Self { key: Some(key), ..self }
        }

        /// Sets the timestamp, in milliseconds since the Unix epoch.
        #[must_use]
        pub fn timestamp(self, timestamp: i64) -> Self {
            Self { timestamp: Some(timestamp), ..self }
        }

        /// Sets the headers.
        #[must_use]
        pub fn headers(self, headers: OwnedHeaders) -> Self {
            Self { headers: Some(headers), ..self }
        }
    };
}

pub mod base_producer;
pub mod future_producer;
mod queue;
mod threaded_producer;

pub use self::base_producer::{BaseProducer, BaseRecord, DeliveryResult, ThreadedProducer};
pub use self::future_producer::{DeliveryFuture, FutureProducer, FutureRecord};

/// The partition number that means "not assigned".
pub const PARTITION_UA: i32 = -1;

/// The producer's callbacks.
pub trait ProducerContext<Part: Partitioner = NoCustomPartitioner>: ClientContext {
    /// The type of the application value that accompanies a record until it is delivered.
    type DeliveryOpaque: IntoOpaque;

    /// Called when a record has been delivered or has failed permanently.
    fn delivery(&self, delivery_result: &DeliveryResult<'_>, delivery_opaque: Self::DeliveryOpaque);

    /// Returns the partitioner that replaces the `partitioner` setting, if any.
    fn get_custom_partitioner(&self) -> Option<&Part> {
        None
    }
}

/// Chooses the partition of each record that does not specify one. A record without a key reaches
/// the partitioner only if `sticky.partitioning.linger.ms` is 0.
pub trait Partitioner {
    /// Returns a partition between 0 and `partition_cnt - 1`. `is_partition_available` tests
    /// whether a partition has a leader.
    fn partition(
        &self,
        topic_name: &str,
        key: Option<&[u8]>,
        partition_cnt: i32,
        is_partition_available: impl Fn(i32) -> bool,
    ) -> i32;
}

/// The partitioner type of a context that has no custom partitioner.
#[derive(Clone, Debug)]
pub struct NoCustomPartitioner {}

impl Partitioner for NoCustomPartitioner {
    fn partition(&self, _: &str, _: Option<&[u8]>, _: i32, _: impl Fn(i32) -> bool) -> i32 {
        PARTITION_UA
    }
}

/// Selects the records that [`Producer::purge`] fails.
#[derive(Clone, Copy, Debug, Default)]
pub struct PurgeConfig {
    queue: bool,
    inflight: bool,
    non_blocking: bool,
}

macro_rules! purge_flags {
    ($($(#[doc = $doc:literal])+ $field:ident, $unset:ident;)*) => {
        impl PurgeConfig {$(
            $(#[doc = $doc])+
            #[must_use]
            pub fn $field(self) -> Self {
                Self { $field: true, ..self }
            }

            #[doc = concat!("Reverts [`PurgeConfig::", stringify!($field), "`].")]
            #[must_use]
            pub fn $unset(self) -> Self {
                Self { $field: false, ..self }
            }
        )*}
    };
}

purge_flags! {
    /// Purges the records that are waiting to be sent.
    queue, no_queue;
    /// Purges the records that are waiting for a response. The broker may still store them.
    inflight, no_inflight;
    /// Returns without waiting for the purge.
    non_blocking, blocking;
}

/// A context whose callbacks do nothing.
#[derive(Clone, Debug, Default)]
pub struct DefaultProducerContext;

impl ClientContext for DefaultProducerContext {}

impl ProducerContext for DefaultProducerContext {
    type DeliveryOpaque = ();

    fn delivery(&self, _: &DeliveryResult<'_>, (): ()) {}
}

/// The operations that all producers support.
pub trait Producer<
    C: ProducerContext<Part> = DefaultProducerContext,
    Part: Partitioner = NoCustomPartitioner,
>
{
    /// Returns the underlying client.
    fn client(&self) -> &Client<C>;

    /// Returns the producer's context.
    fn context(&self) -> &Arc<C> {
        self.client().context()
    }

    /// Returns the number of records whose delivery callbacks have not been invoked yet.
    fn in_flight_count(&self) -> i32;

    /// Waits until every record has been delivered or has failed. As in `rdkafka`, the wait is a
    /// multiple of 100 ms.
    fn flush<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;

    /// Fails outstanding records with `PurgeQueue` or `PurgeInflight`.
    fn purge(&self, flags: PurgeConfig);

    /// Fences earlier producers with the same `transactional.id` and completes any transaction that
    /// they left open.
    fn init_transactions<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;

    /// Begins a transaction.
    fn begin_transaction(&self) -> KafkaResult<()>;

    /// Adds consumer offsets to the transaction, so that they are committed with it.
    fn send_offsets_to_transaction<T: Into<Timeout>>(
        &self,
        offsets: &TopicPartitionList,
        cgm: &ConsumerGroupMetadata,
        timeout: T,
    ) -> KafkaResult<()>;

    /// Flushes all outstanding records and commits the transaction.
    fn commit_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;

    /// Purges the queued records and aborts the transaction.
    fn abort_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;
}

/// Implements the methods of [`Producer`] for a type that wraps another producer in its field
/// `producer`.
macro_rules! delegate_producer {
    ($context:ty) => {
        $crate::util::delegate! {
            producer:
            fn client(&self) -> &$crate::client::Client<$context>;
            fn in_flight_count(&self) -> i32;
            fn flush<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;
            fn purge(&self, flags: $crate::producer::PurgeConfig);
            fn init_transactions<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;
            fn begin_transaction(&self) -> KafkaResult<()>;
            fn send_offsets_to_transaction<T: Into<Timeout>>(
                &self, offsets: &$crate::TopicPartitionList, cgm: &$crate::consumer::ConsumerGroupMetadata, timeout: T
            ) -> KafkaResult<()>;
            fn commit_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;
            fn abort_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()>;
        }
    };
}
use delegate_producer;
