//! The asynchronous producer.

use std::error::Error;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_channel::oneshot::{self, Canceled};

use super::{
    BaseRecord, DeliveryResult, NoCustomPartitioner, Partitioner, Producer, ProducerContext,
    ThreadedProducer, delegate_producer,
};
use crate::client::{ClientContext, DefaultClientContext, OAuthToken};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext, RDKafkaLogLevel};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::message::{Message, OwnedHeaders, OwnedMessage, Timestamp, ToBytes};
use crate::statistics::Statistics;
use crate::util::{AsyncRuntime, Deadline, DefaultRuntime, Timeout};

/// The interval at which [`FutureProducer::send`] retries while the queue is full.
const QUEUE_RETRY: Duration = Duration::from_millis(100);

/// A record to send with a [`FutureProducer`].
#[derive(Debug)]
pub struct FutureRecord<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized> {
    /// The destination topic.
    pub topic: &'a str,
    /// The destination partition, or `None` to let the partitioner choose.
    pub partition: Option<i32>,
    /// The record's value, or `None` for a tombstone.
    pub payload: Option<&'a P>,
    /// The record's key.
    pub key: Option<&'a K>,
    /// The record's timestamp, or `None` to use the current time.
    pub timestamp: Option<i64>,
    /// The record's headers.
    pub headers: Option<OwnedHeaders>,
}

impl<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized> FutureRecord<'a, K, P> {
    /// Creates a record for the given topic.
    #[must_use]
    pub fn to(topic: &'a str) -> Self {
        Self { topic, partition: None, payload: None, key: None, timestamp: None, headers: None }
    }

    record_setters!();
}

/// The location and timestamp of a delivered record.
#[derive(Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The partition that the record was written to.
    pub partition: i32,
    /// The record's offset.
    pub offset: i64,
    /// The record's timestamp.
    pub timestamp: Timestamp,
}

/// The result of a send. On failure, the record is returned along with the error.
#[cfg(not(feature = "api-0-37"))]
pub type OwnedDeliveryResult = Result<Delivery, (KafkaError, OwnedMessage)>;

/// The result of a send, which is the record's partition and offset. On failure, the record is
/// returned along with the error.
#[cfg(feature = "api-0-37")]
pub type OwnedDeliveryResult = Result<(i32, i64), (KafkaError, OwnedMessage)>;

/// The context of a [`FutureProducer`], which wraps the application's context.
#[derive(Clone, Debug)]
pub struct FutureProducerContext<C: ClientContext + 'static> {
    wrapped_context: C,
}

impl<C: ClientContext + 'static> ClientContext for FutureProducerContext<C> {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = C::ENABLE_REFRESH_OAUTH_TOKEN;

    fn log(&self, level: RDKafkaLogLevel, fac: &str, log_message: &str) {
        self.wrapped_context.log(level, fac, log_message);
    }

    fn stats(&self, statistics: Statistics) {
        self.wrapped_context.stats(statistics);
    }

    fn stats_raw(&self, statistics: &[u8]) {
        self.wrapped_context.stats_raw(statistics);
    }

    fn error(&self, error: KafkaError, reason: &str) {
        self.wrapped_context.error(error, reason);
    }

    fn generate_oauth_token(
        &self,
        oauthbearer_config: Option<&str>,
    ) -> Result<OAuthToken, Box<dyn Error>> {
        self.wrapped_context.generate_oauth_token(oauthbearer_config)
    }
}

impl<C: ClientContext + 'static, Part: Partitioner> ProducerContext<Part>
    for FutureProducerContext<C>
{
    type DeliveryOpaque = Box<oneshot::Sender<OwnedDeliveryResult>>;

    fn delivery(&self, result: &DeliveryResult<'_>, future: Self::DeliveryOpaque) {
        let result = match result {
            #[cfg(not(feature = "api-0-37"))]
            Ok(message) => Ok(Delivery {
                partition: message.partition(),
                offset: message.offset(),
                timestamp: message.timestamp(),
            }),
            #[cfg(feature = "api-0-37")]
            Ok(message) => Ok((message.partition(), message.offset())),
            Err((error, message)) => Err((error.clone(), message.detach())),
        };
        // The application may have dropped the future.
        future.send(result).ok();
    }
}

/// A producer that returns a future for each record. Clones share the same underlying producer.
pub struct FutureProducer<
    C: ClientContext + 'static = DefaultClientContext,
    R = DefaultRuntime,
    Part: Partitioner = NoCustomPartitioner,
> {
    producer: Arc<ThreadedProducer<FutureProducerContext<C>, Part>>,
    runtime: PhantomData<R>,
}

impl<C: ClientContext + 'static, R> Clone for FutureProducer<C, R> {
    fn clone(&self) -> Self {
        Self { producer: Arc::clone(&self.producer), runtime: PhantomData }
    }
}

impl<R: AsyncRuntime> FromClientConfig for FutureProducer<DefaultClientContext, R> {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultClientContext)
    }
}

impl<C: ClientContext + 'static, R: AsyncRuntime> FromClientConfigAndContext<C>
    for FutureProducer<C, R>
{
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let producer = ThreadedProducer::from_config_and_context(
            config,
            FutureProducerContext { wrapped_context: context },
        )?;
        Ok(Self { producer: Arc::new(producer), runtime: PhantomData })
    }
}

/// A future that resolves to the result of a send.
#[derive(Debug)]
pub struct DeliveryFuture(oneshot::Receiver<OwnedDeliveryResult>);

// The future only receives one value, so a panic cannot leave it in an inconsistent state.
impl std::panic::UnwindSafe for DeliveryFuture {}
impl std::panic::RefUnwindSafe for DeliveryFuture {}

impl Future for DeliveryFuture {
    type Output = Result<OwnedDeliveryResult, Canceled>;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(task)
    }
}

impl<C: ClientContext + 'static, R: AsyncRuntime> FutureProducer<C, R> {
    /// Sends a record and waits for it to be delivered. If the queue is full, the method waits for
    /// room for up to `queue_timeout`.
    ///
    /// # Errors
    /// Returns an error if the record was rejected, if delivery failed, or if its outcome is
    /// unknown.
    pub async fn send<K, P, T>(
        &self,
        mut record: FutureRecord<'_, K, P>,
        queue_timeout: T,
    ) -> OwnedDeliveryResult
    where
        K: ToBytes + ?Sized,
        P: ToBytes + ?Sized,
        T: Into<Timeout>,
    {
        let deadline = Deadline::after(queue_timeout.into().to_simulated());
        let error = loop {
            let error;
            (error, record) = match self.send_result(record) {
                Ok(delivery) => {
                    return delivery
                        .await
                        .expect("the producer outlives this call, so it reports the delivery");
                }
                Err(rejected) => rejected,
            };
            if error != KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull)
                || deadline.has_passed()
            {
                break error;
            }
            R::delay_for(QUEUE_RETRY).await;
        };
        let FutureRecord { topic, partition, payload, key, timestamp, headers } = record;
        let (payload, key) = (
            payload.map(|payload| payload.to_bytes().to_vec()),
            key.map(|key| key.to_bytes().to_vec()),
        );
        let timestamp = timestamp.map_or(Timestamp::NotAvailable, Timestamp::CreateTime);
        Err((
            error,
            OwnedMessage::new(
                payload,
                key,
                topic.to_owned(),
                timestamp,
                partition.unwrap_or(-1),
                0,
                headers,
            ),
        ))
    }

    /// Enqueues a record and returns a future for its delivery.
    ///
    /// # Errors
    /// See [`BaseProducer::send`](super::BaseProducer::send).
    pub fn send_result<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        &self,
        record: FutureRecord<'a, K, P>,
    ) -> Result<DeliveryFuture, (KafkaError, FutureRecord<'a, K, P>)> {
        let (sender, receiver) = oneshot::channel();
        let FutureRecord { topic, partition, payload, key, timestamp, headers } = record;
        match self.producer.send(BaseRecord {
            topic,
            partition,
            payload,
            key,
            timestamp,
            headers,
            delivery_opaque: Box::new(sender),
        }) {
            Ok(()) => Ok(DeliveryFuture(receiver)),
            Err((error, BaseRecord { headers, .. })) => {
                Err((error, FutureRecord { topic, partition, payload, key, timestamp, headers }))
            }
        }
    }

    /// Waits for `timeout`. Calling this method is not necessary, because the producer completes
    /// its futures in the background.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) {
        self.producer.poll(timeout);
    }
}

impl<C: ClientContext + 'static, R: AsyncRuntime, Part: Partitioner>
    Producer<FutureProducerContext<C>, Part> for FutureProducer<C, R, Part>
{
    delegate_producer!(FutureProducerContext<C>);
}
