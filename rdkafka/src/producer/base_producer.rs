//! The low-level producer, whose callbacks are invoked when the application polls.

use std::ffi::CString;
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, Mutex, MutexGuard};

use tribunal::Duration;
use tribunal::context::{ClientCall, ClientReply, ConsumedOffsets, NewRecord};
use tribunal::event::{ProducerState, TransactionCall};
use tribunal::service::client::Reply;

use super::queue::{Event, Leaders, Queue, UnpartitionedRecord, partition_index, transaction_code};
pub use super::threaded_producer::ThreadedProducer;
use super::{
    DefaultProducerContext, NoCustomPartitioner, PARTITION_UA, Partitioner, Producer,
    ProducerContext, PurgeConfig,
};
use crate::client::{Client, Link};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext, Role, simulated};
use crate::consumer::ConsumerGroupMetadata;
use crate::error::{KafkaError, KafkaResult, RDKafkaError, RDKafkaErrorCode, RequiredAction};
pub use crate::message::DeliveryResult;
use crate::message::{BorrowedMessage, OwnedHeaders, ToBytes};
use crate::topic_partition_list::TopicPartitionList;
use crate::util::{Deadline, IntoOpaque, Timeout, current_time_millis, locked};

/// The timeout of each poll that `rdkafka` makes in `flush` and in the thread of a
/// [`ThreadedProducer`].
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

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
        Self {
            topic,
            partition: None,
            payload: None,
            key: None,
            timestamp: None,
            headers: None,
            delivery_opaque,
        }
    }

    record_setters!();

    /// Sets the destination topic.
    #[must_use]
    pub fn topic(self, topic: &'a str) -> Self {
        Self { topic, ..self }
    }

    /// Sets the value to pass to the delivery callback.
    #[must_use]
    pub fn delivery_opaque(self, delivery_opaque: D) -> Self {
        Self { delivery_opaque, ..self }
    }

    fn to_record(&self) -> NewRecord {
        let bytes = |part: &[u8]| bytes::Bytes::copy_from_slice(part);
        // librdkafka treats the timestamp 0 as "not set".
        let timestamp =
            self.timestamp.filter(|timestamp| *timestamp != 0).unwrap_or_else(current_time_millis);
        NewRecord {
            key: self.key.map(|key| bytes(key.to_bytes())),
            value: self.payload.map(|payload| bytes(payload.to_bytes())),
            headers: self.headers.as_ref().map(OwnedHeaders::to_record).unwrap_or_default(),
            partition: self
                .partition
                .filter(|partition| *partition != PARTITION_UA)
                .map(partition_index),
            timestamp: Some(tribunal::time::Timestamp(timestamp)),
        }
    }
}

/// A producer whose delivery callbacks are invoked by [`BaseProducer::poll`].
pub struct BaseProducer<
    C: ProducerContext<Part> = DefaultProducerContext,
    Part: Partitioner = NoCustomPartitioner,
> {
    client: Client<C>,
    queue: Mutex<Queue<C::DeliveryOpaque>>,
    /// Whether records without a key go to a sticky partition instead of to the custom partitioner.
    is_sticky: bool,
    /// A transactional call that has timed out. The call continues in the background, and repeating
    /// it resumes the wait.
    pending_call: Mutex<Option<(TransactionCall, Reply)>>,
    partitioner: PhantomData<Part>,
}

impl<C: ProducerContext<Part>, Part: Partitioner> fmt::Debug for BaseProducer<C, Part> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BaseProducer").finish_non_exhaustive()
    }
}

impl FromClientConfig for BaseProducer {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultProducerContext)
    }
}

impl<C: ProducerContext<Part>, Part: Partitioner> FromClientConfigAndContext<C>
    for BaseProducer<C, Part>
{
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let config = config.parse()?;
        Ok(Self {
            client: Client::new(Arc::new(Link::open(&config, Role::Producer)?), None, context),
            queue: Mutex::new(Queue::new(&config)),
            is_sticky: simulated::settings(&config).sticky_linger > Duration::ZERO,
            pending_call: Mutex::default(),
            partitioner: PhantomData,
        })
    }
}

impl<C: ProducerContext<Part>, Part: Partitioner> BaseProducer<C, Part> {
    pub(super) fn link(&self) -> &Link {
        self.client.link()
    }

    /// Collects the simulated producer's replies and returns the queue.
    fn queue(&self) -> MutexGuard<'_, Queue<C::DeliveryOpaque>> {
        let unpartitioned = locked(&self.queue).drain_replies(self.link());
        for UnpartitionedRecord { topic, key, leaders } in unpartitioned {
            let partition =
                partition_index(self.choose_partition(&topic, key.as_deref(), &leaders));
            self.link().kafka.call_one_way(ClientCall::SetPartition(topic, partition));
        }
        locked(&self.queue)
    }

    fn choose_partition(&self, topic: &str, key: Option<&[u8]>, leaders: &Leaders) -> i32 {
        let has_leader = |partition: i32| {
            usize::try_from(partition)
                .ok()
                .and_then(|index| leaders.get(index))
                .is_some_and(Option::is_some)
        };
        let count = i32::try_from(leaders.len()).unwrap_or(i32::MAX);
        self.client
            .context()
            .get_custom_partitioner()
            .map_or(PARTITION_UA, |custom| custom.partition(topic, key, count, has_leader))
    }

    /// Enqueues a record for sending.
    ///
    /// # Errors
    /// Returns the record if the queue is full, the record is too large, its partition or topic is
    /// known not to exist, no transaction is open, or the producer has had a fatal error.
    #[allow(clippy::type_complexity, reason = "the signature must match rdkafka")]
    pub fn send<'a, K: ToBytes + ?Sized, P: ToBytes + ?Sized>(
        &self,
        record: BaseRecord<'a, K, P, C::DeliveryOpaque>,
    ) -> Result<(), (KafkaError, BaseRecord<'a, K, P, C::DeliveryOpaque>)> {
        if let Err(error) = CString::new(record.topic) {
            return Err((error.into(), record));
        }
        let mut new = record.to_record();
        let mut needs_partitioner = new.partition.is_none()
            && (new.key.is_some() || !self.is_sticky)
            && self.client.context().get_custom_partitioner().is_some();
        if let Some(leaders) =
            needs_partitioner.then(|| self.queue().leaders(record.topic).cloned()).flatten()
        {
            new.partition = Some(partition_index(self.choose_partition(
                record.topic,
                new.key.as_deref(),
                &leaders,
            )));
            needs_partitioner = false;
        }
        let mut queue = self.queue();
        match self
            .link()
            .fatal_error()
            .map(|_| RDKafkaErrorCode::Fatal)
            .or_else(|| queue.rejection(record.topic, &new))
        {
            Some(code) => Err((KafkaError::MessageProduction(code), record)),
            None => {
                queue.push(
                    self.link(),
                    record.topic,
                    new,
                    record.delivery_opaque,
                    needs_partitioner,
                );
                Ok(())
            }
        }
    }

    /// Invokes callbacks until `timeout` has elapsed. As in `rdkafka`, the method does not return
    /// early.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) {
        self.serve_until(Deadline::after(timeout.into().to_simulated()));
    }

    pub(super) fn serve_until(&self, deadline: Deadline) {
        self.serve();
        loop {
            self.link().kafka.wait_for_mailbox(deadline.remaining());
            self.serve();
            if deadline.has_passed() || !self.link().can_block() {
                return;
            }
        }
    }

    /// Invokes the callbacks that are ready.
    pub(super) fn serve(&self) {
        for event in std::iter::from_fn(|| self.queue().pop()) {
            match event {
                Event::Report(report) => self.client.report(report),
                Event::Delivery(error, message, opaque) => {
                    let message = BorrowedMessage::for_delivery_report(message);
                    let result = match error {
                        Some(code) => Err((KafkaError::MessageProduction(code), message)),
                        None => Ok(message),
                    };
                    self.client.context().delivery(&result, opaque);
                }
            }
        }
    }

    fn transact(
        &self,
        call: TransactionCall,
        offsets: Option<ConsumedOffsets>,
        deadline: Deadline,
    ) -> KafkaResult<()> {
        let error = |code, action| Err(KafkaError::Transaction(RDKafkaError::new(code, action)));
        if self.queue().transaction.is_none() {
            return error(RDKafkaErrorCode::NotConfigured, RequiredAction::None);
        }
        let mut pending_call = locked(&self.pending_call);
        let mut reply = match pending_call.take() {
            Some((earlier, reply)) if earlier == call => reply,
            // A transaction can end while its offsets are still being sent.
            Some(earlier) if earlier.0 != TransactionCall::SendOffsets => {
                *pending_call = Some(earlier);
                return error(RDKafkaErrorCode::Conflict, RequiredAction::Retry);
            }
            _ => self.link().kafka.call(ClientCall::Transact(call, offsets.map(Box::new))),
        };
        drop(pending_call);
        let Some(ClientReply::Done(code)) = reply.wait(deadline.remaining()) else {
            *locked(&self.pending_call) = Some((call, reply));
            return error(RDKafkaErrorCode::OperationTimedOut, RequiredAction::Retry);
        };
        let Some(code) = code.map(transaction_code) else { return Ok(()) };
        match self.queue().transaction {
            Some((ProducerState::FatalError, cause)) => {
                error(cause.unwrap_or(code), RequiredAction::Replace)
            }
            Some((ProducerState::AbortableError, cause)) => {
                error(cause.unwrap_or(code), RequiredAction::Abort)
            }
            _ if code == RDKafkaErrorCode::OperationTimedOut => error(code, RequiredAction::Retry),
            _ => error(code, RequiredAction::None),
        }
    }
}

impl<C: ProducerContext<Part>, Part: Partitioner> Producer<C, Part> for BaseProducer<C, Part> {
    fn client(&self) -> &Client<C> {
        &self.client
    }

    fn in_flight_count(&self) -> i32 {
        i32::try_from(self.queue().len()).unwrap_or(i32::MAX)
    }

    fn flush<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        let deadline = Deadline::after(timeout.into().to_simulated());
        if self.queue().len() > 0 {
            self.link().kafka.call_one_way(ClientCall::Flush);
        }
        while self.queue().len() > 0 {
            if deadline.has_passed() || !self.link().can_block() {
                return Err(KafkaError::Flush(RDKafkaErrorCode::OperationTimedOut));
            }
            self.serve_until(Deadline::after(Some(
                deadline.remaining().unwrap_or(POLL_INTERVAL).min(POLL_INTERVAL),
            )));
        }
        Ok(())
    }

    fn purge(&self, PurgeConfig { queue, inflight, non_blocking }: PurgeConfig) {
        let mut reply =
            self.link().kafka.call(ClientCall::Purge { queued: queue, in_flight: inflight });
        if !non_blocking {
            reply.wait(None);
        }
    }

    fn init_transactions<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        self.transact(TransactionCall::Init, None, Deadline::after(timeout.into().to_simulated()))
    }

    fn begin_transaction(&self) -> KafkaResult<()> {
        self.transact(TransactionCall::Begin, None, Deadline::after(None))
    }

    fn send_offsets_to_transaction<T: Into<Timeout>>(
        &self,
        offsets: &TopicPartitionList,
        cgm: &ConsumerGroupMetadata,
        timeout: T,
    ) -> KafkaResult<()> {
        let consumed = ConsumedOffsets { partitions: offsets.to_commit(), ..cgm.0.clone() };
        if consumed.partitions.is_empty() {
            return Ok(());
        }
        self.transact(
            TransactionCall::SendOffsets,
            Some(consumed),
            Deadline::after(timeout.into().to_simulated()),
        )
    }

    fn commit_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        let timeout = timeout.into();
        self.flush(timeout)?;
        self.transact(TransactionCall::Commit, None, Deadline::after(timeout.to_simulated()))
    }

    fn abort_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        let deadline = Deadline::after(timeout.into().to_simulated());
        if matches!(
            self.queue().transaction,
            Some((ProducerState::InTransaction | ProducerState::AbortableError, _))
        ) {
            self.purge(PurgeConfig::default().queue());
        }
        // librdkafka waits until all delivery reports have been served, but does not serve them.
        // Unless the producer has a polling thread, the application must flush first.
        while self.queue().len() > 0 && self.link().can_block() {
            if deadline.has_passed() {
                return Err(KafkaError::Transaction(RDKafkaError::new(
                    RDKafkaErrorCode::OperationTimedOut,
                    RequiredAction::Retry,
                )));
            }
            self.link().kafka.wait_for_mailbox(Some(
                deadline.remaining().unwrap_or(POLL_INTERVAL).min(Duration::from_millis(10)),
            ));
        }
        self.transact(TransactionCall::Abort, None, deadline)
    }
}

impl<C: ProducerContext<Part>, Part: Partitioner> Drop for BaseProducer<C, Part> {
    /// Purges the outstanding records, as `rdkafka` does. Call [`Producer::flush`] first to avoid
    /// losing records.
    fn drop(&mut self) {
        if self.link().can_block() && self.queue().len() > 0 {
            self.purge(PurgeConfig::default().queue().inflight());
            self.serve();
        }
        self.link().kafka.call_one_way(ClientCall::Close);
    }
}
