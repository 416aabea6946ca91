//! Tests that calls other than produce and consume behave as they do in librdkafka.

use std::sync::Mutex;
use std::time::Duration;

use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, ResourceSpecifier, TopicReplication};
use rdkafka::client::{ClientContext, DefaultClientContext};
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext, Rebalance};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::DeliveryResult;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer, ProducerContext};
use rdkafka::{Message, Offset, TopicPartitionList};
use tribunal::Scenario;
use tribunal::service::service;

const TIMEOUT: Duration = Duration::from_secs(10);

fn healthy_scenario() -> Scenario {
    Scenario::read(
        "name = \"calls\"\nduration = \"30s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 3\n",
        "calls.toml",
    )
    .expect("the scenario is valid")
}

/// Runs a service and asserts that it completes successfully.
fn assert_succeeds<F: Future<Output = KafkaResult<()>> + 'static>(program: fn() -> F) {
    let batch =
        service("shop", move |_| program()).allow("unread").run_seeds(&healthy_scenario(), 0..3);
    assert_eq!(batch.failures, []);
}

#[derive(Default)]
struct DeliveryRecorder(Mutex<Vec<(u64, i64)>>);

impl ClientContext for DeliveryRecorder {}

impl ProducerContext for DeliveryRecorder {
    type DeliveryOpaque = Box<u64>;

    fn delivery(&self, result: &DeliveryResult<'_>, number: Box<u64>) {
        let offset = result.as_ref().map_or(-1, Message::offset);
        self.0.lock().expect("the lock is not poisoned").push((*number, offset));
    }
}

/// Creates the `orders` topic and writes ten records to its second partition.
async fn write_ten() -> KafkaResult<()> {
    let admin: AdminClient<DefaultClientContext> = ClientConfig::new().create()?;
    let topic =
        NewTopic::new("orders", 2, TopicReplication::Fixed(3)).set("min.insync.replicas", "2");
    let created = admin.create_topics([&topic], &AdminOptions::new()).await?;
    assert_eq!(created, [Ok("orders".to_owned())]);
    let duplicate = admin.create_topics([&topic], &AdminOptions::new()).await?;
    assert_eq!(duplicate, [Err(("orders".to_owned(), RDKafkaErrorCode::TopicAlreadyExists))]);
    let configs =
        admin.describe_configs([&ResourceSpecifier::Topic("orders")], &AdminOptions::new()).await?;
    let min_isr = configs
        .first()
        .and_then(|config| config.as_ref().ok()?.get("min.insync.replicas")?.value.clone());
    assert_eq!(min_isr.as_deref(), Some("2"));

    let producer: BaseProducer<DeliveryRecorder> =
        ClientConfig::new().create_with_context(DeliveryRecorder::default())?;
    for number in 0..10 {
        let record = BaseRecord::with_opaque_to("orders", Box::new(number))
            .partition(1)
            .key("k")
            .payload("one book");
        producer.send(record).map_err(|(error, _)| error)?;
    }
    producer.flush(TIMEOUT)?;
    let delivered = producer.context().0.lock().expect("the lock is not poisoned").clone();
    assert_eq!(
        delivered,
        (0..10)
            .map(|number| (number, i64::try_from(number).expect("the number fits in an i64")))
            .collect::<Vec<_>>()
    );
    Ok(())
}

#[test]
fn returns_topics_metadata_and_offsets() {
    assert_succeeds(|| async {
        write_ten().await?;
        let consumer: BaseConsumer = ClientConfig::new().set("group.id", "packers").create()?;
        assert_eq!(consumer.fetch_watermarks("orders", 1, TIMEOUT)?, (0, 10));
        let metadata = consumer.fetch_metadata(Some("orders"), TIMEOUT)?;
        assert_eq!((metadata.brokers().len(), metadata.topics().len()), (3, 1));
        let partitions: Vec<usize> = metadata
            .topics()
            .iter()
            .flat_map(rdkafka::metadata::MetadataTopic::partitions)
            .map(|partition| partition.isr().len())
            .collect();
        assert_eq!(partitions, [3, 3]);

        let mut times = TopicPartitionList::new();
        times.add_partition_offset("orders", 1, Offset::Offset(0))?;
        let found = consumer.offsets_for_times(times, TIMEOUT)?;
        assert_eq!(
            found.find_partition("orders", 1).map(|element| element.offset()),
            Some(Offset::Offset(0))
        );
        Ok(())
    });
}

#[derive(Default)]
struct RebalanceRecorder(Mutex<Vec<String>>);

impl ClientContext for RebalanceRecorder {}

impl ConsumerContext for RebalanceRecorder {
    fn post_rebalance(&self, _: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let description = match rebalance {
            Rebalance::Assign(list) => format!("assigned {}", list.count()),
            Rebalance::Revoke(list) => format!("revoked {}", list.count()),
            Rebalance::Error(error) => error.to_string(),
        };
        self.0.lock().expect("the lock is not poisoned").push(description);
    }
}

#[test]
fn blocking_consumer_reads_seeks_and_commits() {
    assert_succeeds(|| async {
        write_ten().await?;
        let mut config = ClientConfig::new();
        config
            .set("group.id", "packers")
            .set("auto.offset.reset", "earliest")
            .set("enable.auto.commit", "false");
        let consumer: BaseConsumer<RebalanceRecorder> =
            config.create_with_context(RebalanceRecorder::default())?;
        consumer.subscribe(&["orders"])?;
        assert!(
            consumer.poll(TIMEOUT).is_none(),
            "the first poll returns after the rebalance callback"
        );
        let next = || {
            consumer.poll(TIMEOUT).unwrap_or(Err(KafkaError::Canceled)).map(|order| order.offset())
        };
        let read: Vec<i64> = (0..4).map(|_| next()).collect::<KafkaResult<_>>()?;
        assert_eq!(read, [0, 1, 2, 3]);
        assert_eq!(*consumer.context().0.lock().expect("the lock is not poisoned"), ["assigned 2"]);
        consumer.seek("orders", 1, Offset::Offset(8), TIMEOUT)?;
        assert_eq!((next()?, next()?), (8, 9));
        consumer.commit_consumer_state(CommitMode::Sync)?;
        let committed = consumer.committed(TIMEOUT)?;
        assert_eq!(
            committed.find_partition("orders", 1).map(|element| element.offset()),
            Some(Offset::Offset(10))
        );
        assert!(
            consumer.poll(Duration::from_secs(1)).is_none(),
            "the consumer has read every record"
        );
        Ok(())
    });
}
