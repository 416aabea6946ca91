//! A solution to the exercise. Read this solution after your own passes the test.

use rdkafka::Message;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{FutureProducer, FutureRecord};

pub async fn pack(servers: String) -> KafkaResult<()> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", &servers);
    let producer: FutureProducer = config.create()?;
    config
        .set("group.id", "packers")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false");
    let orders: StreamConsumer = config.set("session.timeout.ms", "6000").create()?;
    orders.subscribe(&["orders"])?;
    loop {
        let order = match orders.recv().await {
            Err(KafkaError::MessageConsumption(_)) => continue,
            order_or_fatal_error => order_or_fatal_error?,
        };
        let parcel =
            FutureRecord::to("parcels").key(order.key().unwrap_or_default()).payload("one book");
        producer
            .send(parcel, std::time::Duration::from_secs(30))
            .await
            .map_err(|(error, _)| error)?;
        // Write the parcel record before committing the offset. A crash between the two steps
        // causes the order to be packed twice, but the order is never lost.
        orders.commit_message(&order, CommitMode::Sync)?;
    }
}
