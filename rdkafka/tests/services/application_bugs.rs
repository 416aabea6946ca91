//! The twelve application bugs from `examples/application/pairs`, each with a buggy (`careless`)
//! and a fixed variant.

use std::collections::BTreeMap;
use std::time::Duration;

use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, StreamConsumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::{BorrowedMessage, Message};
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use rdkafka::{Offset, TopicPartitionList};
use tribunal::Scenario;
use tribunal::service::{ServiceTrial, service};

const FOREVER: Duration = Duration::from_secs(300);

pub fn producer(settings: &[(&str, &str)]) -> FutureProducer {
    let mut config = ClientConfig::new();
    for (key, value) in settings {
        config.set(*key, *value);
    }
    config.create().expect("the configuration is valid")
}

fn safe_producer() -> FutureProducer {
    producer(&[("enable.idempotence", "true")])
}

pub async fn deliver(
    producer: &FutureProducer,
    topic: &str,
    key: &str,
    value: &str,
) -> KafkaResult<()> {
    let record = FutureRecord::to(topic).key(key).payload(value);
    producer.send(record, FOREVER).await.map(drop).map_err(|(error, _)| error)
}

pub async fn write_orders() {
    let producer = safe_producer();
    for number in 0..20 {
        deliver(&producer, "orders", &format!("order {number}"), "one book")
            .await
            .expect("no fault affects the orders topic");
    }
}

pub fn consumer(settings: &[(&str, &str)]) -> StreamConsumer {
    let mut config = ClientConfig::new();
    config
        .set("group.id", "packers")
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false");
    for (key, value) in settings {
        config.set(*key, *value);
    }
    config.create().expect("the configuration is valid")
}

/// Consumes until no record arrives for five seconds. After an error, the consumer restarts from
/// the last committed offset.
async fn read<F>(topic: &str, settings: &[(&str, &str)], mut handle: F)
where
    F: AsyncFnMut(&StreamConsumer, &BorrowedMessage<'_>) -> KafkaResult<()>,
{
    loop {
        let consumer = consumer(settings);
        consumer.subscribe(&[topic]).expect("the consumer has a group");
        let result = loop {
            match tokio::time::timeout(Duration::from_secs(5), consumer.recv()).await {
                Err(_) => break Ok(()),
                Ok(Ok(message)) => match handle(&consumer, &message).await {
                    Ok(()) => {}
                    Err(error) => break Err(error),
                },
                Ok(Err(error)) => break Err(error),
            }
        };
        match result {
            Ok(()) => return,
            Err(error) => tracing::info!("started again after: {error}"),
        }
    }
}

/// With `acks=1`, the leader acknowledges a record and crashes before the followers have replicated
/// it.
async fn acks_one(buggy: bool) {
    let producer = if buggy { producer(&[("acks", "1")]) } else { safe_producer() };
    for number in 0..400 {
        let key = format!("order {number}");
        // Dropping the future does not cancel the send.
        drop(producer.send_result(FutureRecord::to("orders").key(&key).payload("one book")));
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    producer.flush(Duration::from_secs(30)).expect("the cluster recovers");
}

/// `enable.idempotence` defaults to false, so retrying after a lost response creates a duplicate.
async fn lost_response(buggy: bool) {
    let producer = if buggy { producer(&[]) } else { safe_producer() };
    for number in 0..20 {
        deliver(&producer, "orders", &format!("order {number}"), "one book")
            .await
            .expect("the producer retries the send");
    }
}

/// Without idempotence, a failed batch is retried after the other in-flight batches, so the records
/// are reordered.
async fn in_flight(buggy: bool) {
    let producer = producer(&[
        ("enable.idempotence", if buggy { "false" } else { "true" }),
        ("batch.size", "1"),
        ("linger.ms", "0"),
    ]);
    for number in 0..100 {
        drop(producer.send_result(
            FutureRecord::to("orders").key(&format!("order {number}")).payload("one book"),
        ));
    }
    producer.flush(Duration::from_secs(30)).expect("the cluster is available");
}

/// If an order's offset is committed before the order is processed, a failure during processing
/// loses the order.
async fn commit_first(buggy: bool) {
    write_orders().await;
    let producer = safe_producer();
    read("orders", &[], async |consumer, order| {
        if buggy {
            consumer.commit_message(order, CommitMode::Sync)?;
        }
        deliver(
            &producer,
            "parcels",
            order.key_view::<str>().expect("orders have keys").expect("the key is valid UTF-8"),
            "packed",
        )
        .await?;
        if buggy { Ok(()) } else { consumer.commit_message(order, CommitMode::Sync) }
    })
    .await;
}

/// `enable.auto.commit` is false and the service never commits, so a restart reprocesses
/// everything.
async fn no_commit(buggy: bool) {
    write_orders().await;
    read(
        "orders",
        &[("enable.auto.commit", if buggy { "false" } else { "true" })],
        async |_, _| Ok(()),
    )
    .await;
}

/// A commit during a rebalance returns an error, but the error is harmless because a later commit
/// covers the same offsets.
async fn rebalance(buggy: bool) -> KafkaResult<()> {
    write_orders().await;
    let consumer = consumer(&[]);
    consumer.subscribe(&["orders"])?;
    while let Ok(order) = tokio::time::timeout(Duration::from_secs(5), consumer.recv()).await {
        match consumer.commit_message(&order?, CommitMode::Sync) {
            Err(error) if buggy => {
                tracing::info!("ends after: {error}");
                return Ok(());
            }
            Err(error) => tracing::info!("not committed: {error}"),
            Ok(()) => {}
        }
    }
    Ok(())
}

/// A failed send is reported only through the record's delivery future, and `flush` succeeds even
/// if a send has failed.
async fn ignored_error(buggy: bool) {
    let producer = safe_producer();
    for number in 0..20 {
        let key = format!("order {number}");
        if buggy {
            drop(producer.send_result(FutureRecord::to("orders").key(&key).payload("one book")));
            producer.flush(Duration::from_secs(30)).expect("the flush completes in time");
        } else if let Err(error) = deliver(&producer, "orders", &key, "one book").await {
            tracing::info!("sent again: {error}");
            deliver(&producer, "orders", &key, "one book").await.expect("the retry succeeds");
        }
    }
}

fn billing(id: &str) -> KafkaResult<FutureProducer> {
    let producer = producer(&[("transactional.id", id)]);
    producer.init_transactions(Duration::from_secs(30))?;
    Ok(producer)
}

/// A producer that uses a new `transactional.id` on every start cannot abort its predecessor's open
/// transaction.
async fn new_transactional_id(buggy: bool) {
    let (mut starts, mut number) = (0, 0);
    while number < 20 {
        let id = if buggy { format!("billing-{starts}") } else { "billing".to_owned() };
        starts += 1;
        let run = async {
            let producer = billing(&id)?;
            while number < 20 {
                producer.begin_transaction()?;
                deliver(&producer, "invoices", &format!("invoice {number}"), "one book").await?;
                producer.commit_transaction(Duration::from_secs(30))?;
                number += 1;
            }
            Ok::<(), KafkaError>(())
        };
        if let Err(error) = run.await {
            tracing::info!("started again after: {error}");
        }
    }
}

/// A `read_uncommitted` consumer mails every invoice to the customer, including invoices from
/// aborted transactions.
async fn read_uncommitted(buggy: bool) -> KafkaResult<()> {
    let producer = billing("billing")?;
    for number in 0..20 {
        producer.begin_transaction()?;
        deliver(&producer, "invoices", &format!("invoice {number}"), "one book").await?;
        if number % 5 == 4 {
            producer.abort_transaction(Duration::from_secs(30))?; // the card was declined
        } else {
            producer.commit_transaction(Duration::from_secs(30))?;
        }
    }
    let writer = safe_producer();
    let isolation = if buggy { "read_uncommitted" } else { "read_committed" };
    read("invoices", &[("isolation.level", isolation)], async |consumer, invoice| {
        deliver(
            &writer,
            "letters",
            invoice.key_view::<str>().expect("invoices have keys").expect("the key is valid UTF-8"),
            "dear customer",
        )
        .await?;
        consumer.commit_message(invoice, CommitMode::Sync)
    })
    .await;
    Ok(())
}

/// The producer's `message.timeout.ms` expires before a new leader is elected.
async fn short_timeout(buggy: bool) {
    let timeout = if buggy { "1000" } else { "300000" };
    let producer = producer(&[("enable.idempotence", "true"), ("message.timeout.ms", timeout)]);
    for number in 0..40 {
        if let Err(error) =
            deliver(&producer, "orders", &format!("order {number}"), "one book").await
        {
            tracing::info!("not written: {error}");
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// An in-memory counter restarts from zero when another process takes over the partition. The
/// counter belongs to the partition, so its value must be committed together with the partition's
/// offset.
async fn in_memory_state(buggy: bool) -> KafkaResult<()> {
    let producer = safe_producer();
    for incarnation in 0..2 {
        for number in 1..=10 {
            deliver(&producer, "orders", "", &format!("book {}", incarnation * 10 + number))
                .await?;
        }
        let mut counts = BTreeMap::<i32, u32>::new();
        read("orders", &[], async |consumer, order| {
            // The offset equals the number of earlier records in the partition.
            let before = if buggy { 0 } else { u32::try_from(order.offset()).unwrap_or(0) };
            let count = counts.entry(order.partition()).or_insert(before);
            *count += 1;
            deliver(&producer, "numbered", "", &format!("book {count}")).await?;
            consumer.commit_message(order, CommitMode::Sync)
        })
        .await;
    }
    Ok(())
}

/// A record from a non-transactional producer is visible immediately and remains even if the
/// transaction aborts.
async fn outside_transaction(buggy: bool) -> KafkaResult<()> {
    let producer = billing("billing")?;
    let invoices = if buggy { safe_producer() } else { producer.clone() };
    let mut number = 0;
    while number < 20 {
        producer.begin_transaction()?;
        let sale = format!("sale {number}");
        let run = async {
            deliver(&invoices, "invoices", &sale, "one book").await?;
            deliver(&producer, "ledger", &sale, "20").await?;
            producer.commit_transaction(Duration::from_secs(30))
        };
        if let Err(error) = run.await {
            tracing::info!("aborted: {error}");
            producer.abort_transaction(Duration::from_secs(30))?;
        } else {
            number += 1;
        }
    }
    Ok(())
}

/// An application bug, the fault that exposes it, and the expected records.
pub struct ApplicationBug {
    pub name: &'static str,
    fault: &'static str,
    trial: fn(bool) -> ServiceTrial,
}

pub const BUGS: [ApplicationBug; 12] = [
    ApplicationBug {
        name: "acks-one",
        fault: "at = \"2s\"\ncut = [\"leader(orders-0)\", \"followers(orders-0)\"]\n\
                heal-after = \"2s\"\n[[faults]]\nat = \"3s\"\ncrash = \"leader(orders-0)\"\n\
                restart-after = \"5s\"",
        trial: |buggy| service("shop", move |_| acks_one(buggy)),
    },
    ApplicationBug {
        name: "lost-answer",
        fault: "at = \"1ms\"\nanswer = \"Produce=drop,from=3\"",
        trial: |buggy| service("shop", move |_| lost_response(buggy)),
    },
    ApplicationBug {
        name: "in-flight",
        fault: "at = \"1ms\"\nanswer = \"Produce=NOT_ENOUGH_REPLICAS,from=3\"",
        trial: |buggy| service("shop", move |_| in_flight(buggy)),
    },
    ApplicationBug {
        name: "commit-first",
        fault: "at = \"1ms\"\nanswer = \"Produce=INVALID_RECORD,topic=parcels,from=5\"",
        trial: |buggy| service("shop", move |_| commit_first(buggy)).each("orders", "parcels"),
    },
    ApplicationBug {
        name: "no-commit",
        fault: "",
        trial: |buggy| service("shop", move |_| no_commit(buggy)),
    },
    ApplicationBug {
        name: "rebalance",
        fault: "at = \"1ms\"\nanswer = \"OffsetCommit=REBALANCE_IN_PROGRESS,from=3\"",
        trial: |buggy| service("shop", move |_| rebalance(buggy)),
    },
    ApplicationBug {
        name: "ignored-error",
        fault: "at = \"1ms\"\nanswer = \"Produce=INVALID_RECORD,from=5\"",
        trial: |buggy| service("shop", move |_| ignored_error(buggy)).count("orders", 20),
    },
    ApplicationBug {
        name: "new-id",
        fault: "at = \"1ms\"\nanswer = \"EndTxn=INVALID_PRODUCER_EPOCH,from=5\"",
        trial: |buggy| service("shop", move |_| new_transactional_id(buggy)).count("invoices", 20),
    },
    ApplicationBug {
        name: "read-uncommitted",
        fault: "",
        trial: |buggy| {
            service("shop", move |_| read_uncommitted(buggy)).each("invoices", "letters")
        },
    },
    ApplicationBug {
        name: "impatient",
        fault: "at = \"2s\"\ncrash = \"leader(orders-0)\"\nrestart-after = \"5s\"",
        trial: |buggy| service("shop", move |_| short_timeout(buggy)).count("orders", 40),
    },
    ApplicationBug {
        name: "own-memory",
        fault: "",
        trial: |buggy| service("shop", move |_| in_memory_state(buggy)).each("orders", "numbered"),
    },
    ApplicationBug {
        name: "outside-transaction",
        fault: "at = \"1ms\"\nanswer = \"Produce=INVALID_RECORD,topic=ledger,from=5\"",
        trial: |buggy| {
            service("shop", move |_| outside_transaction(buggy)).each("ledger", "invoices")
        },
    },
];

impl ApplicationBug {
    pub fn scenario(&self) -> Scenario {
        let topics = ["orders", "parcels", "invoices", "letters", "ledger", "numbered"];
        let topics: String = topics
            .iter()
            .map(|topic| {
                format!(
                    "[[topics]]\nname = \"{topic}\"\nreplication-factor = 3\n\
                     config = {{ \"min.insync.replicas\" = 2 }}\n"
                )
            })
            .collect();
        let fault = if self.fault.is_empty() {
            String::new()
        } else {
            format!("[[faults]]\n{}\n", self.fault)
        };
        let text = format!(
            "name = \"{}\"\nduration = \"30s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 3\n\
             {topics}[[services]]\nid = \"shop\"\n{fault}",
            self.name
        );
        Scenario::read(&text, "mistake.toml").unwrap_or_else(|error| panic!("{error}"))
    }

    pub fn trial(&self, buggy: bool) -> ServiceTrial {
        (self.trial)(buggy)
    }
}

/// Verifies at compile time that the blocking consumer has the same methods. No test calls this
/// function.
#[allow(dead_code, reason = "it shows that they compile")]
fn blocking(consumer: &BaseConsumer) -> KafkaResult<()> {
    let mut list = TopicPartitionList::new();
    list.add_partition_offset("orders", 0, Offset::Beginning)?;
    consumer.assign(&list)
}
