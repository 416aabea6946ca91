//! Kafka producers.

use std::sync::Arc;

use tribunal::context::{ClientCall, ClientReply, ConsumedOffsets};
use tribunal::event::TransactionCall;
use tribunal::service::client::KafkaClient;

use crate::client::{Client, ClientContext};
use crate::consumer::ConsumerGroupMetadata;
use crate::error::{KafkaError, KafkaResult, RDKafkaError, RDKafkaErrorCode};
use crate::topic_partition_list::TopicPartitionList;
use crate::util::{IntoOpaque, Timeout};

pub mod base_producer;
pub mod future_producer;

pub use self::base_producer::{BaseProducer, BaseRecord, DeliveryResult, ThreadedProducer};
pub use self::future_producer::{DeliveryFuture, FutureProducer, FutureRecord};

/// The producer's callbacks.
pub trait ProducerContext: ClientContext {
    /// The type of the application value that accompanies a record until it is delivered.
    type DeliveryOpaque: IntoOpaque;

    /// Called when a record has been delivered or has failed permanently.
    fn delivery(&self, delivery_result: &DeliveryResult<'_>, delivery_opaque: Self::DeliveryOpaque);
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
#[allow(clippy::missing_errors_doc, reason = "each method returns the error from its request")]
pub trait Producer<C: ClientContext = DefaultProducerContext> {
    /// Returns the underlying client.
    fn client(&self) -> &Client<C>;

    /// Returns the producer's context.
    fn context(&self) -> &Arc<C> {
        self.client().context()
    }

    /// Returns the number of records that have not been delivered yet.
    fn in_flight_count(&self) -> i32 {
        match self.client().kafka.call(ClientCall::CountUnsent).wait(None) {
            Some(ClientReply::Count(count)) => i32::try_from(count).unwrap_or(i32::MAX),
            _ => 0,
        }
    }

    /// Waits until every record has been delivered or has failed.
    fn flush<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        let is_done = self.client().kafka.call(ClientCall::Flush).wait(timeout.into().simulated()).is_some();
        if is_done { Ok(()) } else { Err(KafkaError::Flush(RDKafkaErrorCode::OperationTimedOut)) }
    }

    /// Fences earlier producers with the same `transactional.id` and completes any transaction that they left open.
    fn init_transactions<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        transact(&self.client().kafka, TransactionCall::Init, None, timeout.into())
    }

    /// Begins a transaction.
    fn begin_transaction(&self) -> KafkaResult<()> {
        transact(&self.client().kafka, TransactionCall::Begin, None, Timeout::Never)
    }

    /// Adds consumer offsets to the transaction, so that they are committed with it.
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
        transact(&self.client().kafka, TransactionCall::SendOffsets, Some(Box::new(consumed)), timeout.into())
    }

    /// Flushes all outstanding records and commits the transaction.
    fn commit_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        let timeout = timeout.into();
        self.flush(timeout)?;
        transact(&self.client().kafka, TransactionCall::Commit, None, timeout)
    }

    /// Aborts the transaction.
    fn abort_transaction<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<()> {
        transact(&self.client().kafka, TransactionCall::Abort, None, timeout.into())
    }
}

fn transact(
    kafka: &KafkaClient,
    call: TransactionCall,
    offsets: Option<Box<ConsumedOffsets>>,
    timeout: Timeout,
) -> KafkaResult<()> {
    let code = match kafka.call(ClientCall::Transact(call, offsets)).wait(timeout.simulated()) {
        Some(ClientReply::Done(None)) => return Ok(()),
        Some(ClientReply::Done(Some(code))) => match RDKafkaErrorCode::of(code) {
            RDKafkaErrorCode::RequestTimedOut => RDKafkaErrorCode::OperationTimedOut,
            RDKafkaErrorCode::ProducerFenced | RDKafkaErrorCode::InvalidProducerEpoch => RDKafkaErrorCode::Fenced,
            // The call is not allowed in the current transaction state.
            RDKafkaErrorCode::InvalidTransactionalState => RDKafkaErrorCode::State,
            code => code,
        },
        _ => RDKafkaErrorCode::OperationTimedOut,
    };
    Err(KafkaError::Transaction(RDKafkaError::new(code)))
}
