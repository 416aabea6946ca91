//! The asynchronous producer.

use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_channel::oneshot::Canceled;
use tribunal::context::ClientCall;
use tribunal::service::client::{KafkaClient, Reply};

use super::Producer;
use super::base_producer::SentMessage;
use crate::client::{Client, ClientContext, DefaultClientContext};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext, RDKafkaLogLevel};
use crate::error::{KafkaError, KafkaResult};
use crate::message::{Message, OwnedHeaders, OwnedMessage, Timestamp, ToBytes};
use crate::util::{AsyncRuntime, DefaultRuntime, Timeout};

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
pub type OwnedDeliveryResult = Result<Delivery, (KafkaError, OwnedMessage)>;

/// The context of a [`FutureProducer`], which wraps the application's context.
#[derive(Clone, Debug)]
pub struct FutureProducerContext<C: ClientContext + 'static> {
    wrapped_context: C,
}

impl<C: ClientContext + 'static> ClientContext for FutureProducerContext<C> {
    fn log(&self, level: RDKafkaLogLevel, fac: &str, log_message: &str) {
        self.wrapped_context.log(level, fac, log_message);
    }

    fn error(&self, error: KafkaError, reason: &str) {
        self.wrapped_context.error(error, reason);
    }
}

struct Inner<C: ClientContext + 'static>(Client<FutureProducerContext<C>>);

impl<C: ClientContext + 'static> Drop for Inner<C> {
    /// Discards unsent records, as librdkafka does. Call [`Producer::flush`] first to avoid losing records.
    fn drop(&mut self) {
        self.0.kafka.tell(ClientCall::Close);
    }
}

/// A producer that returns a future for each record. Clones share the same underlying producer.
pub struct FutureProducer<C: ClientContext + 'static = DefaultClientContext, R = DefaultRuntime> {
    inner: Arc<Inner<C>>,
    runtime: PhantomData<R>,
}

impl<C: ClientContext + 'static, R> Clone for FutureProducer<C, R> {
    fn clone(&self) -> Self {
        Self { inner: Arc::clone(&self.inner), runtime: PhantomData }
    }
}

impl<R: AsyncRuntime> FromClientConfig for FutureProducer<DefaultClientContext, R> {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultClientContext)
    }
}

impl<C: ClientContext + 'static, R: AsyncRuntime> FromClientConfigAndContext<C> for FutureProducer<C, R> {
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let kafka = KafkaClient::producer(config.client_id(), config.producer()?);
        let client = Client::new(config, FutureProducerContext { wrapped_context: context }, kafka)?;
        Ok(Self { inner: Arc::new(Inner(client)), runtime: PhantomData })
    }
}

/// A future that resolves to the result of a send.
#[derive(Debug)]
pub struct DeliveryFuture {
    reply: Reply,
    message: Option<SentMessage>,
}

impl Future for DeliveryFuture {
    type Output = Result<OwnedDeliveryResult, Canceled>;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Self::Output> {
        let reply = ready!(Pin::new(&mut self.reply).poll(task));
        let Some(message) = self.message.take() else { return Poll::Ready(Err(Canceled)) };
        let delivered = message.report(reply).map(|message| Delivery {
            partition: message.partition(),
            offset: message.offset(),
            timestamp: message.timestamp(),
        });
        Poll::Ready(Ok(delivered))
    }
}

impl<C: ClientContext + 'static, R: AsyncRuntime> FutureProducer<C, R> {
    /// Sends a record and waits for it to be delivered.
    ///
    /// # Errors
    /// Returns an error if delivery failed or its outcome is unknown.
    pub async fn send<K, P, T>(&self, record: FutureRecord<'_, K, P>, _queue_timeout: T) -> OwnedDeliveryResult
    where
        K: ToBytes + ?Sized,
        P: ToBytes + ?Sized,
        T: Into<Timeout>,
    {
        let delivery = send(&self.inner.0.kafka, record);
        delivery.await.unwrap_or_else(|Canceled| unreachable!("the future is only awaited once, so it still holds its message"))
    }

    /// Enqueues a record and returns a future for its delivery.
    ///
    /// # Errors
    /// This method never fails in the simulation. librdkafka returns an error when its queue is full.
    #[allow(clippy::result_large_err, reason = "the signature must match rdkafka")]
    pub fn send_result<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        &self,
        record: FutureRecord<'a, K, P>,
    ) -> Result<DeliveryFuture, (KafkaError, FutureRecord<'a, K, P>)> {
        Ok(send(&self.inner.0.kafka, record))
    }

    /// Does nothing, because this producer sends records automatically.
    pub fn poll<T: Into<Timeout>>(&self, _: T) {}
}

fn send<K: ToBytes + ?Sized, P: ToBytes + ?Sized>(kafka: &KafkaClient, record: FutureRecord<'_, K, P>) -> DeliveryFuture {
    let FutureRecord { topic, partition, payload, key, timestamp, headers } = record;
    let message = SentMessage::new(topic, partition, (key, payload), timestamp, headers);
    DeliveryFuture { reply: message.send(kafka), message: Some(message) }
}

impl<C: ClientContext + 'static, R: AsyncRuntime> Producer<FutureProducerContext<C>> for FutureProducer<C, R> {
    fn client(&self) -> &Client<FutureProducerContext<C>> {
        &self.inner.0
    }
}
