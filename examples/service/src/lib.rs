//! A shop's billing service, which writes an invoice for each order. The book's chapter on testing
//! your own service walks through this code.

use std::time::Duration;

use rdkafka::config::ClientConfig;
use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::BorrowedMessage;
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use rdkafka::{Message, Offset, TopicPartitionList};

pub mod exercise;
pub mod points;
pub mod stock;

const PATIENCE: Duration = Duration::from_secs(30);

/// Creates a consumer that reads `orders` from the group's committed offsets.
fn orders(servers: &str, group: &str) -> KafkaResult<StreamConsumer> {
    let consumer: StreamConsumer = ClientConfig::new()
        .set("bootstrap.servers", servers)
        .set("group.id", group)
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .set("session.timeout.ms", "6000")
        .create()?;
    consumer.subscribe(&["orders"])?;
    Ok(consumer)
}

/// Waits for the next order. The consumer recovers from nonfatal errors automatically, so they are
/// only logged.
async fn next(orders: &StreamConsumer) -> KafkaResult<BorrowedMessage<'_>> {
    loop {
        match orders.recv().await {
            Err(KafkaError::MessageConsumption(code)) => tracing::warn!("nonfatal error: {code}"),
            order_or_fatal_error => return order_or_fatal_error,
        }
    }
}

/// Writes the result of processing an order to `topic`, with the same record key as the order.
async fn write(
    producer: &FutureProducer,
    topic: &str,
    order: &BorrowedMessage<'_>,
) -> KafkaResult<()> {
    let record = FutureRecord::to(topic).key(order.key().unwrap_or_default()).payload("one book");
    producer.send(record, PATIENCE).await.map(drop).map_err(|(error, _)| error)
}

/// Writes an invoice and then commits the order's offset. What could go wrong?
///
/// # Errors
///
/// Returns an error if a Kafka operation fails permanently.
// ANCHOR: careless
pub async fn careless(servers: String) -> KafkaResult<()> {
    let orders = orders(&servers, "billing")?;
    let producer: FutureProducer =
        ClientConfig::new().set("bootstrap.servers", &servers).create()?;
    loop {
        let order = next(&orders).await?;
        write(&producer, "invoices", &order).await?;
        orders.commit_message(&order, CommitMode::Sync)?;
    }
}
// ANCHOR_END: careless

/// Writes the invoice and commits the order's offset in a single transaction.
///
/// # Errors
///
/// Returns an error if a Kafka operation fails permanently.
pub async fn careful(servers: String) -> KafkaResult<()> {
    let orders = orders(&servers, "billing")?;
    let producer: FutureProducer = ClientConfig::new()
        .set("bootstrap.servers", &servers)
        .set("transactional.id", "billing")
        .create()?;
    producer.init_transactions(PATIENCE)?;
    // ANCHOR: careful
    loop {
        let order = next(&orders).await?;
        producer.begin_transaction()?;
        write(&producer, "invoices", &order).await?;
        let mut offsets = TopicPartitionList::new();
        offsets.add_partition_offset(
            order.topic(),
            order.partition(),
            Offset::Offset(order.offset() + 1),
        )?;
        let group = orders.group_metadata().expect("the consumer has a group.id");
        producer.send_offsets_to_transaction(&offsets, &group, PATIENCE)?;
        producer.commit_transaction(PATIENCE)?;
    }
    // ANCHOR_END: careful
}
