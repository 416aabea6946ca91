//! Exercise: the packing service should create a parcel for each order, but it sometimes misses an
//! order.
//!
//! Change [`pack`] until `cargo test -p shop-service --test exercise -- --ignored` passes.
//! Duplicate parcels are allowed.

use rdkafka::config::ClientConfig;
use rdkafka::consumer::{CommitMode, Consumer};
use rdkafka::error::KafkaResult;
use rdkafka::producer::FutureProducer;

use crate::{next, orders, write};

/// Creates a parcel for each order.
///
/// # Errors
///
/// Returns an error if a Kafka operation fails permanently.
pub async fn pack(servers: String) -> KafkaResult<()> {
    let orders = orders(&servers, "packers")?;
    let producer: FutureProducer =
        ClientConfig::new().set("bootstrap.servers", &servers).create()?;
    loop {
        let order = next(&orders).await?;
        orders.commit_message(&order, CommitMode::Sync)?;
        write(&producer, "parcels", &order).await?;
    }
}
