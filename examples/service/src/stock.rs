//! A shop's stock service, which reserves the goods for each order. The book's chapter on property
//! tests finds the bug in this code.

pub mod corrected;

use std::time::Duration;

use rdkafka::Message;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{Consumer, StreamConsumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::OwnedMessage;
use rdkafka::producer::{FutureProducer, FutureRecord};
use tokio::time::timeout;

/// Reserves the goods for each order. The warehouse accepts up to ten orders at a time.
pub async fn reserve(servers: String) -> KafkaResult<()> {
    let orders: StreamConsumer = client(&servers)
        .set("group.id", "stock")
        .set("auto.offset.reset", "earliest")
        .set("session.timeout.ms", "6000")
        .create()?;
    orders.subscribe(&["orders"])?;
    let warehouse: FutureProducer = client(&servers).set("enable.idempotence", "true").create()?;
    loop {
        let batch = next_orders(&orders).await?;
        tell(&warehouse, &batch).await?;
    }
}

/// Waits for one order, then collects more until none arrives for half a second.
async fn next_orders(orders: &StreamConsumer) -> KafkaResult<Vec<OwnedMessage>> {
    let mut batch = Vec::new();
    while batch.len() < 10 {
        match timeout(Duration::from_millis(500), orders.recv()).await {
            Err(_) if !batch.is_empty() => break,
            // The consumer recovers from nonfatal errors, such as the loss of a broker,
            // automatically.
            Err(_) | Ok(Err(KafkaError::MessageConsumption(_))) => {}
            Ok(order) => batch.push(order?.detach()),
        }
    }
    Ok(batch)
}

async fn tell(warehouse: &FutureProducer, batch: &[OwnedMessage]) -> KafkaResult<()> {
    for order in batch {
        let goods =
            FutureRecord::to("reserved").key(order.key().unwrap_or_default()).payload("one book");
        warehouse.send(goods, Duration::from_secs(30)).await.map_err(|(error, _)| error)?;
    }
    Ok(())
}

fn client(servers: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    // A broker that loses power does not close its connections. By default, a client waits a minute
    // for a response.
    config.set("bootstrap.servers", servers).set("socket.timeout.ms", "6000");
    config
}
