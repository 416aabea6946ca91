//! The corrected stock service, which commits an order's offset only after the goods for that order
//! are reserved.

use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::error::KafkaResult;
use rdkafka::producer::FutureProducer;

use super::{client, next_orders, tell};

/// Reserves the goods for each order and then commits its offset. The warehouse accepts up to ten
/// orders at a time.
pub async fn reserve(servers: String) -> KafkaResult<()> {
    let orders: StreamConsumer = client(&servers)
        .set("group.id", "stock")
        .set("auto.offset.reset", "earliest")
        .set("session.timeout.ms", "6000")
        .set("enable.auto.commit", "false")
        .create()?;
    orders.subscribe(&["orders"])?;
    let warehouse: FutureProducer = client(&servers).set("enable.idempotence", "true").create()?;
    loop {
        let batch = next_orders(&orders).await?;
        tell(&warehouse, &batch).await?;
        orders.commit_consumer_state(rdkafka::consumer::CommitMode::Sync)?;
    }
}
