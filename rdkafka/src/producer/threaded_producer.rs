//! The producer that serves its callbacks in the background.

use std::sync::Arc;

use tribunal::service::client::monotonic_clock;

use super::base_producer::{BaseProducer, BaseRecord, POLL_INTERVAL};
use super::{
    DefaultProducerContext, NoCustomPartitioner, Partitioner, Producer, ProducerContext,
    delegate_producer,
};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext};
use crate::error::{KafkaError, KafkaResult};
use crate::message::ToBytes;
use crate::util::{Deadline, Timeout};

/// A producer that invokes its callbacks without being polled. Clones share the same underlying
/// producer.
pub struct ThreadedProducer<
    C: ProducerContext<Part> + 'static,
    Part: Partitioner = NoCustomPartitioner,
> {
    producer: Arc<BaseProducer<C, Part>>,
}

impl FromClientConfig for ThreadedProducer<DefaultProducerContext> {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultProducerContext)
    }
}

impl<C: ProducerContext<Part> + 'static, Part: Partitioner + Send + Sync + 'static>
    FromClientConfigAndContext<C> for ThreadedProducer<C, Part>
{
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let producer = Arc::new(BaseProducer::from_config_and_context(config, context)?);
        let weak = Arc::downgrade(&producer);
        producer
            .link()
            .kafka
            .set_listener(move || weak.upgrade().iter().for_each(|producer| producer.serve()));
        Ok(Self { producer })
    }
}

impl<C: ProducerContext + 'static> Clone for ThreadedProducer<C> {
    fn clone(&self) -> Self {
        Self { producer: Arc::clone(&self.producer) }
    }
}

impl<C: ProducerContext<Part> + 'static, Part: Partitioner> ThreadedProducer<C, Part> {
    /// Enqueues a record for sending.
    ///
    /// # Errors
    /// See [`BaseProducer::send`].
    #[allow(clippy::type_complexity, reason = "the signature must match rdkafka")]
    pub fn send<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        &self,
        record: BaseRecord<'a, K, P, C::DeliveryOpaque>,
    ) -> Result<(), (KafkaError, BaseRecord<'a, K, P, C::DeliveryOpaque>)> {
        self.producer.send(record)
    }

    /// Waits for `timeout`. Calling this method is not necessary, because the producer invokes its
    /// callbacks in the background.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) {
        self.producer.poll(timeout);
    }
}

impl<C: ProducerContext<Part> + 'static, Part: Partitioner> Producer<C, Part>
    for ThreadedProducer<C, Part>
{
    delegate_producer!(C);
}

impl<C: ProducerContext<Part> + 'static, Part: Partitioner> Drop for ThreadedProducer<C, Part> {
    /// Waits for the current iteration of the polling thread, as `rdkafka` does. Records can still
    /// be delivered during that time.
    fn drop(&mut self) {
        let link = self.producer.link();
        if Arc::strong_count(&self.producer) == 1
            && link.can_block()
            && self.producer.in_flight_count() > 0
        {
            let age = monotonic_clock().unwrap_or_default().since(link.created);
            self.producer.serve_until(Deadline::after(Some(tribunal::Duration(
                POLL_INTERVAL.0 - age.0 % POLL_INTERVAL.0,
            ))));
        }
    }
}
