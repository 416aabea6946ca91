//! The clients that the tests use, which write their callbacks to the test's log.

use std::fmt::{Debug, Display};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rdkafka::admin::AdminClient;
use rdkafka::client::DefaultClientContext;
use rdkafka::config::{FromClientConfig, FromClientConfigAndContext};
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext, Rebalance, StreamConsumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::{BorrowedMessage, DeliveryResult};
use rdkafka::producer::{BaseProducer, FutureProducer, FutureRecord, ProducerContext};
use rdkafka::topic_partition_list::TopicPartitionListElem;
use rdkafka::{ClientConfig, ClientContext, Message, Offset, TopicPartitionList};
use tokio::time::{Instant, sleep_until, timeout_at};

/// A timeout that no passing test reaches.
pub const TIMEOUT: Duration = Duration::from_secs(20);

pub type Settings<'a> = &'a [(&'a str, &'a str)];

pub fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[derive(Clone, Default)]
pub struct Log(Arc<Mutex<Vec<String>>>);

impl Log {
    pub fn add(&self, line: impl Display) {
        self.0.lock().unwrap().push(line.to_string());
    }

    pub fn lines(&self) -> Vec<String> {
        self.0.lock().unwrap().clone()
    }
}

/// A context that logs rebalances, commits, deliveries and errors.
#[derive(Clone, Default)]
pub struct LoggingContext(pub Log);

impl ClientContext for LoggingContext {
    fn error(&self, error: KafkaError, _: &str) {
        self.0.add(format!("callback {}", format_error(&error)));
    }
}

impl ConsumerContext for LoggingContext {
    fn pre_rebalance(&self, consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        self.0.add(match rebalance {
            Rebalance::Assign(list) => format!("assign {}", list.count()),
            Rebalance::Revoke(list) => format!(
                "{} {}",
                if consumer.assignment_lost() { "lost" } else { "revoke" },
                list.count()
            ),
            Rebalance::Error(error) => format_error(error),
        });
    }

    fn commit_callback(&self, result: KafkaResult<()>, offsets: &TopicPartitionList) {
        // librdkafka lists the assigned partitions that have nothing to commit as well.
        let committed = offsets
            .elements()
            .into_iter()
            .filter(|element| matches!(element.offset(), Offset::Offset(_)));
        let committed: Vec<_> =
            committed.map(|element| element.offset().to_raw().unwrap()).collect();
        if result.is_ok() || !committed.is_empty() {
            self.0.add(format!("committed {committed:?} {}", format_result(result)));
        }
    }
}

impl ProducerContext for LoggingContext {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        self.0.add(match result {
            Ok(message) => format!("delivered {}", format_position(message)),
            Err((error, _)) => format!("undelivered {}", format_error(error)),
        });
    }
}

/// Describes an error by its variant and its code.
pub fn format_error(error: &KafkaError) -> String {
    match error {
        KafkaError::Transaction(error) => {
            let flags = [
                (error.is_fatal(), " fatal"),
                (error.is_retriable(), " retriable"),
                (error.txn_requires_abort(), " abortable"),
            ];
            format!(
                "{:?}{}",
                error.code(),
                flags
                    .iter()
                    .filter(|(is_set, _)| *is_set)
                    .map(|(_, flag)| *flag)
                    .collect::<String>()
            )
        }
        KafkaError::MessageConsumptionFatal(code) => format!("fatal {code:?}"),
        KafkaError::AdminOp(code) => format!("{code:?}"),
        KafkaError::ClientConfig(kind, _, key, _) => format!("{kind:?} {key}"),
        KafkaError::ClientCreation(_) => "ClientCreation".to_owned(),
        KafkaError::AdminOpCreation(_) => "AdminOpCreation".to_owned(),
        error => {
            error.rdkafka_error_code().map_or_else(|| error.to_string(), |code| format!("{code:?}"))
        }
    }
}

pub fn format_result<T>(result: KafkaResult<T>) -> String {
    result.map_or_else(|error| format_error(&error), |_| "ok".to_owned())
}

pub fn format_position(message: &impl Message) -> String {
    format!("{}-{}@{}", message.topic(), message.partition(), message.offset())
}

pub fn format_poll(result: KafkaResult<BorrowedMessage<'_>>) -> String {
    result.map_or_else(|error| format_error(&error), |message| format_position(&message))
}

pub fn list(partitions: &[(&str, i32, Offset)]) -> TopicPartitionList {
    partitions
        .iter()
        .map(|(topic, partition, offset)| ((*topic).to_owned(), *partition, *offset))
        .collect()
}

pub fn offsets(list: KafkaResult<TopicPartitionList>) -> String {
    let describe = |list: TopicPartitionList| {
        format!(
            "{:?}",
            list.elements().iter().map(TopicPartitionListElem::offset).collect::<Vec<_>>()
        )
    };
    list.map_or_else(|error| format_error(&error), describe)
}

/// Returns what a consumer receives within a time span.
pub async fn read<C: ConsumerContext + 'static>(
    consumer: &StreamConsumer<C>,
    millis: u64,
) -> Vec<String> {
    let (until, mut received) = (Instant::now() + ms(millis), Vec::new());
    while let Ok(next) = timeout_at(until, consumer.recv()).await {
        received.push(format_poll(next));
    }
    received
}

/// Returns the next `count` records or errors.
pub async fn take<C: ConsumerContext + 'static>(
    consumer: &StreamConsumer<C>,
    count: usize,
) -> Vec<String> {
    let mut received = Vec::new();
    while received.len() < count {
        received.push(format_poll(tokio::time::timeout(TIMEOUT, consumer.recv()).await.unwrap()));
    }
    received
}

pub struct Kafka {
    servers: String,
    started: Instant,
    pub log: Log,
}

impl Kafka {
    pub fn new(servers: &str, log: Log) -> Self {
        Self { servers: servers.to_owned(), started: Instant::now(), log }
    }

    pub fn log_line(&self, line: impl Display) {
        self.log.add(line);
    }

    pub fn log_value(&self, value: impl Debug) {
        self.log.add(format!("{value:?}").replace('"', ""));
    }

    /// Waits until the cluster has run for this long.
    pub async fn wait_until(&self, millis: u64) {
        sleep_until(self.started + ms(millis)).await;
    }

    pub fn config(&self, settings: Settings<'_>) -> ClientConfig {
        let merged = [("bootstrap.servers", self.servers.as_str())]
            .into_iter()
            .chain(settings.iter().copied());
        merged.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    pub fn client<T: FromClientConfig>(&self, settings: Settings<'_>) -> T {
        self.config(settings).create().unwrap()
    }

    pub fn admin(&self) -> AdminClient<DefaultClientContext> {
        self.client(&[])
    }

    pub fn producer(&self, settings: Settings<'_>) -> BaseProducer<LoggingContext> {
        self.config(settings).create_with_context(LoggingContext(self.log.clone())).unwrap()
    }

    /// Creates a member of the group `g` that starts at the earliest offset and does not commit
    /// automatically.
    pub fn consumer_with<C: ClientContext, T: FromClientConfigAndContext<C>>(
        &self,
        context: C,
        settings: Settings<'_>,
    ) -> T {
        let mut merged = vec![
            ("group.id", "g"),
            ("auto.offset.reset", "earliest"),
            ("enable.auto.commit", "false"),
        ];
        merged.push(("fetch.wait.max.ms", "100"));
        if !settings.contains(&("group.protocol", "consumer")) {
            merged.extend([("session.timeout.ms", "3000"), ("heartbeat.interval.ms", "300")]);
        }
        self.config(&[&merged, settings].concat()).create_with_context(context).unwrap()
    }

    /// Creates a consumer whose callbacks are not logged.
    pub fn consumer(&self, settings: Settings<'_>) -> StreamConsumer<LoggingContext> {
        self.consumer_with(LoggingContext::default(), settings)
    }

    /// Creates a consumer that has subscribed to a topic and that logs its callbacks.
    pub fn member(&self, topic: &str, settings: Settings<'_>) -> StreamConsumer<LoggingContext> {
        let consumer: StreamConsumer<LoggingContext> =
            self.consumer_with(LoggingContext(self.log.clone()), settings);
        consumer.subscribe(&[topic]).unwrap();
        consumer
    }

    /// Creates a consumer that reads `orders` from an offset, without joining its group.
    pub fn assigned_consumer(
        &self,
        offset: Offset,
        settings: Settings<'_>,
    ) -> StreamConsumer<LoggingContext> {
        let consumer = self.consumer(settings);
        consumer.assign(&list(&[("orders", 0, offset)])).unwrap();
        consumer
    }

    /// Writes `count` records to a partition.
    pub async fn fill(&self, topic: &str, partition: i32, count: usize) {
        let producer: FutureProducer = self.client(&[]);
        for number in 0..count {
            let record = FutureRecord::to(topic).partition(partition).key("k");
            producer.send(record.payload(&number.to_string()), TIMEOUT).await.unwrap();
        }
    }

    /// Returns the offset that the group `g` has committed for `orders`.
    pub fn committed(&self) -> String {
        offsets(
            self.consumer(&[]).committed_offsets(list(&[("orders", 0, Offset::Invalid)]), TIMEOUT),
        )
    }
}
