//! The low-level producers. `BaseProducer` must be polled manually, whereas `ThreadedProducer` invokes its callbacks from
//! background tasks.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use tribunal::context::{ClientCall, ClientReply, NewRecord, SentReply};
use tribunal::ids::PartitionIndex;
use tribunal::service::client::{KafkaClient, Reply};
use tribunal::time::Timestamp as Millis;

use super::{DefaultProducerContext, Producer, ProducerContext};
use crate::client::{Client, index, raw};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
pub use crate::message::DeliveryResult;
use crate::message::{BorrowedMessage, OwnedHeaders, OwnedMessage, Timestamp, ToBytes};
use crate::util::{IntoOpaque, Timeout};

/// A record to send with a [`BaseProducer`] or a [`ThreadedProducer`].
#[derive(Debug)]
pub struct BaseRecord<'a, K: ToBytes + ?Sized = (), P: ToBytes + ?Sized = (), D: IntoOpaque = ()> {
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
    /// A value that is passed to the delivery callback along with the result.
    pub delivery_opaque: D,
}

impl<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized> BaseRecord<'a, K, P, ()> {
    /// Creates a record for the given topic.
    #[must_use]
    pub fn to(topic: &'a str) -> Self {
        Self::with_opaque_to(topic, ())
    }
}

impl<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized, D: IntoOpaque> BaseRecord<'a, K, P, D> {
    /// Creates a record for the given topic, with a value to pass to the delivery callback.
    #[must_use]
    pub fn with_opaque_to(topic: &'a str, delivery_opaque: D) -> Self {
        Self { topic, partition: None, payload: None, key: None, timestamp: None, headers: None, delivery_opaque }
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

/// A copy of a sent record, kept for its delivery report.
#[derive(Clone, Debug)]
pub(super) struct SentMessage {
    topic: String,
    record: NewRecord,
    headers: Option<OwnedHeaders>,
}

impl SentMessage {
    pub(super) fn new<K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        topic: &str,
        partition: Option<i32>,
        (key, payload): (Option<&K>, Option<&P>),
        timestamp: Option<i64>,
        headers: Option<OwnedHeaders>,
    ) -> Self {
        let bytes = |part: &[u8]| bytes::Bytes::copy_from_slice(part);
        let record = NewRecord {
            key: key.map(|key| bytes(key.to_bytes())),
            value: payload.map(|payload| bytes(payload.to_bytes())),
            headers: headers.clone().map(OwnedHeaders::into_record).unwrap_or_default(),
            partition: partition.and_then(|partition| u32::try_from(partition).ok()).map(PartitionIndex),
            timestamp: timestamp.map(Millis),
        };
        Self { topic: topic.to_owned(), record, headers }
    }

    pub(super) fn send(&self, kafka: &KafkaClient) -> Reply {
        kafka.call(ClientCall::Send { topic: self.topic.clone(), record: self.record.clone() })
    }

    /// Converts the simulated producer's reply for this record into a delivery result.
    pub(super) fn report(self, reply: ClientReply) -> Result<OwnedMessage, (KafkaError, OwnedMessage)> {
        let ClientReply::Sent(SentReply { partition, result, timestamp }) = reply else {
            unreachable!("unexpected reply to a send: {reply:?}")
        };
        // There is no offset if the producer uses `acks=0` or if the send failed.
        let offset = result.ok().flatten().map_or(-1_001, raw);
        let message = OwnedMessage::new(
            self.record.value.map(|value| value.to_vec()),
            self.record.key.map(|key| key.to_vec()),
            self.topic,
            Timestamp::CreateTime(timestamp.0),
            partition.map_or(-1, index),
            offset,
            self.headers,
        );
        match result {
            Ok(_) => Ok(message),
            Err(code) => {
                let code = match RDKafkaErrorCode::of(code) {
                    // The producer stopped retrying after `message.timeout.ms`.
                    RDKafkaErrorCode::RequestTimedOut | RDKafkaErrorCode::NetworkException => RDKafkaErrorCode::MessageTimedOut,
                    code => code,
                };
                Err((KafkaError::MessageProduction(code), message))
            }
        }
    }
}

/// A record that has not been delivered yet.
struct Outstanding<D> {
    reply: Reply,
    message: SentMessage,
    opaque: D,
}

/// A producer whose delivery callbacks are invoked by [`BaseProducer::poll`].
pub struct BaseProducer<C: ProducerContext = DefaultProducerContext> {
    client: Client<C>,
    outstanding: Mutex<VecDeque<Outstanding<C::DeliveryOpaque>>>,
}

impl<C: ProducerContext> fmt::Debug for BaseProducer<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BaseProducer").finish_non_exhaustive()
    }
}

impl FromClientConfig for BaseProducer {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultProducerContext)
    }
}

impl<C: ProducerContext> FromClientConfigAndContext<C> for BaseProducer<C> {
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let kafka = KafkaClient::producer(config.client_id(), config.producer()?);
        Ok(Self { client: Client::new(config, context, kafka)?, outstanding: Mutex::default() })
    }
}

impl<C: ProducerContext> BaseProducer<C> {
    /// Enqueues a record for sending.
    ///
    /// # Errors
    /// This method never fails in the simulation. librdkafka returns an error when its queue is full.
    #[allow(clippy::type_complexity, clippy::result_large_err, reason = "the signature must match rdkafka")]
    pub fn send<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        &self,
        record: BaseRecord<'a, K, P, C::DeliveryOpaque>,
    ) -> Result<(), (KafkaError, BaseRecord<'a, K, P, C::DeliveryOpaque>)> {
        let BaseRecord { topic, partition, payload, key, timestamp, headers, delivery_opaque } = record;
        let message = SentMessage::new(topic, partition, (key, payload), timestamp, headers);
        let reply = message.send(&self.client.kafka);
        let mut outstanding = self.outstanding.lock().unwrap_or_else(PoisonError::into_inner);
        outstanding.push_back(Outstanding { reply, message, opaque: delivery_opaque });
        Ok(())
    }

    /// Invokes the callbacks of completed sends. If no send has completed, waits up to `timeout` for the oldest pending send to
    /// complete.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) {
        if self.call_back() {
            return;
        }
        let first = self.outstanding.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        let Some(mut first) = first else { return };
        match first.reply.wait(timeout.into().simulated()) {
            Some(reply) => self.report(first, reply),
            None => self.outstanding.lock().unwrap_or_else(PoisonError::into_inner).push_front(first),
        }
        self.call_back();
    }

    /// Invokes the callbacks of completed sends, and returns whether there were any.
    fn call_back(&self) -> bool {
        let mut ended = Vec::new();
        let mut outstanding = self.outstanding.lock().unwrap_or_else(PoisonError::into_inner);
        for mut record in std::mem::take(&mut *outstanding) {
            match record.reply.try_take() {
                Some(reply) => ended.push((record, reply)),
                None => outstanding.push_back(record),
            }
        }
        drop(outstanding);
        let has_ended = !ended.is_empty();
        ended.into_iter().for_each(|(record, reply)| self.report(record, reply));
        has_ended
    }

    fn report(&self, Outstanding { message, opaque, .. }: Outstanding<C::DeliveryOpaque>, reply: ClientReply) {
        report(&**self.client.context(), message, reply, opaque);
    }
}

fn report<C: ProducerContext>(context: &C, message: SentMessage, reply: ClientReply, opaque: C::DeliveryOpaque) {
    let result = message.report(reply);
    let result = result.map(BorrowedMessage::reported).map_err(|(error, message)| (error, BorrowedMessage::reported(message)));
    context.delivery(&result, opaque);
}

impl<C: ProducerContext> Producer<C> for BaseProducer<C> {
    fn client(&self) -> &Client<C> {
        &self.client
    }

    fn flush<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        let is_done = self.client.kafka.call(ClientCall::Flush).wait(timeout.into().simulated()).is_some();
        self.call_back();
        if is_done { Ok(()) } else { Err(KafkaError::Flush(RDKafkaErrorCode::OperationTimedOut)) }
    }
}

impl<C: ProducerContext> Drop for BaseProducer<C> {
    /// Discards unsent records, as librdkafka does. Call [`Producer::flush`] first to avoid losing records.
    fn drop(&mut self) {
        self.client.kafka.tell(ClientCall::Close);
    }
}

/// A producer that invokes its delivery callbacks as soon as records are delivered.
pub struct ThreadedProducer<C: ProducerContext + 'static> {
    producer: Arc<BaseProducer<C>>,
}

impl FromClientConfig for ThreadedProducer<DefaultProducerContext> {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultProducerContext)
    }
}

impl<C: ProducerContext + 'static> FromClientConfigAndContext<C> for ThreadedProducer<C> {
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        Ok(Self { producer: Arc::new(BaseProducer::from_config_and_context(config, context)?) })
    }
}

impl<C: ProducerContext + 'static> Clone for ThreadedProducer<C> {
    fn clone(&self) -> Self {
        Self { producer: Arc::clone(&self.producer) }
    }
}

impl<C: ProducerContext + 'static> ThreadedProducer<C> {
    /// Enqueues a record for sending.
    ///
    /// # Errors
    /// See [`BaseProducer::send`].
    #[allow(clippy::type_complexity, clippy::result_large_err, reason = "the signature must match rdkafka")]
    pub fn send<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        &self,
        record: BaseRecord<'a, K, P, C::DeliveryOpaque>,
    ) -> Result<(), (KafkaError, BaseRecord<'a, K, P, C::DeliveryOpaque>)> {
        let BaseRecord { topic, partition, payload, key, timestamp, headers, delivery_opaque } = record;
        let message = SentMessage::new(topic, partition, (key, payload), timestamp, headers);
        let reply = message.send(&self.producer.client.kafka);
        let context = Arc::clone(self.producer.client.context());
        tokio::spawn(async move { report(&*context, message, reply.await, delivery_opaque) });
        Ok(())
    }

    /// Does nothing, because this producer invokes its callbacks automatically.
    pub fn poll<T: Into<Timeout>>(&self, _: T) {}
}

impl<C: ProducerContext + 'static> Producer<C> for ThreadedProducer<C> {
    fn client(&self) -> &Client<C> {
        &self.producer.client
    }
}
