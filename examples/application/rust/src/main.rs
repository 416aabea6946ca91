//! Processes ("packs") 200 orders and commits offsets after every ten orders. If the program is
//! started with the argument `careless`, it exits when a commit fails.

use std::collections::HashSet;
use std::error::Error;
use std::time::Duration;

use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

fn write_orders(servers: &str) -> Result<(), Box<dyn Error>> {
    let producer: BaseProducer = ClientConfig::new()
        .set("bootstrap.servers", servers)
        .set("enable.idempotence", "true")
        .create()?;
    for number in 0..200 {
        let order = format!("order {number}");
        producer.send(BaseRecord::<(), _>::to("orders").payload(&order))
            .map_err(|(error, _)| error)?;
    }
    Ok(producer.flush(Duration::from_secs(30))?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let is_careless = std::env::args().any(|argument| argument == "careless");
    let servers = std::env::var("KAFKA_BOOTSTRAP_SERVERS")?;
    write_orders(&servers)?;
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", &servers)
        .set("group.id", "packers")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .create()?;
    consumer.subscribe(&["orders"])?;
    // Track the packed orders, because packing an order twice would be a separate bug.
    let mut packed = HashSet::new();
    let mut since_commit = 0;
    while packed.len() < 200 || since_commit > 0 {
        if let Some(order) = consumer.poll(Duration::from_millis(500)) {
            packed.insert(order?.payload().unwrap_or_default().to_vec());
            since_commit += 1;
        }
        if since_commit == 0 || (since_commit < 10 && packed.len() < 200) {
            continue;
        }
        match consumer.commit_consumer_state(CommitMode::Sync) {
            Ok(()) => since_commit = 0,
            Err(error) if is_careless => return Err(error.into()),
            // The group is rebalancing. Either commits will succeed again after a few polls, or
            // another member will resume from the last commit.
            Err(error) => eprintln!("commit failed: {error}"),
        }
    }
    Ok(())
}
