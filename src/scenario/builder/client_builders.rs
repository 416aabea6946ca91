//! The builders for the producers and consumers of a [`ScenarioBuilder`](crate::ScenarioBuilder).

use super::draft::Draft;
use crate::file::{
    ConsumerEntry, LoadTable, ProcessingTable, ProducerEntry, RecordRate, Scalar, SendEntry, Time,
    Word, WritesTable,
};
use tribunal_kafka::client::application::CommitMode;
use tribunal_model::config::{GroupProtocol, IsolationLevel};
use tribunal_model::event::Acks;
use tribunal_model::time::Duration;

/// Configures a producer in a [`ScenarioBuilder`](crate::ScenarioBuilder).
#[derive(Clone, Debug)]
#[must_use]
pub struct ProducerBuilder(pub(crate) Draft<ProducerEntry>);

impl ProducerBuilder {
    /// Sets a Kafka producer configuration key, such as `acks`.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "callers should be able to write `2` instead of `&2`"
    )]
    pub fn config(self, key: &str, value: impl ToString) -> Self {
        let value = Scalar::new(&value);
        Self(self.0.with(|producer| drop(producer.config.insert(key.to_owned(), value))))
    }

    /// Sets `acks`.
    pub fn acks(self, acks: Acks) -> Self {
        let value = match acks {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        };
        self.config("acks", value)
    }

    /// Sets `enable.idempotence`.
    pub fn idempotence(self, is_enabled: bool) -> Self {
        self.config("enable.idempotence", is_enabled)
    }

    /// Sets `max.in.flight.requests.per.connection`.
    pub fn max_in_flight(self, count: u32) -> Self {
        self.config("max.in.flight.requests.per.connection", count)
    }

    /// Sets `retries`.
    pub fn retries(self, count: u32) -> Self {
        self.config("retries", count)
    }

    /// Sets `linger.ms`.
    pub fn linger(self, time: impl Into<Duration>) -> Self {
        self.config("linger.ms", time.into().as_millis())
    }

    /// Sets `request.timeout.ms`.
    pub fn request_timeout(self, time: impl Into<Duration>) -> Self {
        self.config("request.timeout.ms", time.into().as_millis())
    }

    /// Sets `delivery.timeout.ms`.
    pub fn delivery_timeout(self, time: impl Into<Duration>) -> Self {
        self.config("delivery.timeout.ms", time.into().as_millis())
    }

    /// Sends the records in transactions with this `transactional.id`, and commits a transaction
    /// after each `interval`.
    pub fn transactions(self, id: &str, interval: impl Into<Duration>) -> Self {
        let every = Some(Time(interval.into()));
        Self(self.0.with(|producer| producer.transactions.get_or_insert_default().every = every))
            .config("transactional.id", id)
    }

    /// Aborts every `nth` transaction instead of committing it.
    pub fn abort_every(self, nth: u32) -> Self {
        Self(self.0.with(|producer| {
            producer.transactions.get_or_insert_default().abort_every = Some(nth);
        }))
    }

    /// Sends one record at the time `at`, measured from the start of the run.
    pub fn send(self, at: impl Into<Duration>, key: &str, value: &str) -> Self {
        let (key, value) = (Some(key.to_owned()), Some(value.to_owned()));
        let record = SendEntry { at: Time(at.into()), key, value, ..SendEntry::default() };
        Self(self.0.with(|producer| producer.send.push(record)))
    }

    /// Sends generated records throughout the run, at an average of `rate` per second. The records
    /// have 16 distinct keys and unique values.
    pub fn records_per_second(self, rate: u32) -> Self {
        self.load(|load| load.rate = RecordRate::per_second(rate))
    }

    /// Sets the number of distinct keys of the generated records. With 0, the records have no key.
    pub fn keys(self, count: u32) -> Self {
        self.load(|load| load.keys = Some(count))
    }

    /// Sends generated records only during this period, measured from the start of the run.
    pub fn during(self, period: std::ops::Range<impl Into<Duration>>) -> Self {
        self.load(|load| {
            load.from = Some(Time(period.start.into()));
            load.until = Some(Time(period.end.into()));
        })
    }

    /// Adds other `[[producers]]` keys in TOML, such as `load = { until = "2s", keys = 4 }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml(Some("producers"), "ProducerBuilder::toml", text))
    }

    fn load(self, edit: impl FnOnce(&mut LoadTable)) -> Self {
        Self(self.0.with(|producer| edit(producer.load.get_or_insert_default())))
    }
}

/// The point at which a consumer commits its offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Commit {
    /// The consumer commits during a poll, once every `auto.commit.interval.ms`.
    Auto,
    /// The consumer commits the records of a poll and then processes them.
    BeforeProcessing,
    /// The consumer processes the records of a poll and then commits them.
    AfterProcessing,
    /// Like [`Commit::AfterProcessing`], but the consumer does not wait for the response.
    AfterProcessingAsync,
    AfterEachRecord,
    /// The consumer commits in the transaction that contains its output (see
    /// [`ConsumerBuilder::writes_to`]). The `transactional.id` is set automatically.
    InTransaction,
    Never,
}

/// Configures a consumer in a [`ScenarioBuilder`](crate::ScenarioBuilder).
#[derive(Clone, Debug)]
#[must_use]
pub struct ConsumerBuilder(pub(crate) Draft<ConsumerEntry>);

impl ConsumerBuilder {
    /// Sets the consumer group (`group.id`).
    pub fn group(self, id: &str) -> Self {
        Self(self.0.with(|consumer| consumer.group = Some(id.to_owned())))
    }

    /// Subscribes to topics as a member of the consumer group.
    pub fn subscribe(self, topics: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let topics = topics.into_iter().map(Into::into);
        Self(self.0.with(|consumer| consumer.topics.get_or_insert_default().extend(topics)))
    }

    /// Manually assigns partitions, such as `orders-0`, without joining a consumer group.
    pub fn assign(self, partitions: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let partitions = partitions.into_iter().map(Into::into);
        Self(self.0.with(|consumer| consumer.assign.get_or_insert_default().extend(partitions)))
    }

    /// Sets `auto.offset.reset` to `earliest`, so that a group without a committed offset reads all
    /// records.
    pub fn read_from_earliest(self) -> Self {
        self.config("auto.offset.reset", "earliest")
    }

    /// Sets `isolation.level`.
    pub fn isolation_level(self, level: IsolationLevel) -> Self {
        self.config("isolation.level", level.word())
    }

    /// Sets `group.protocol`.
    pub fn protocol(self, protocol: GroupProtocol) -> Self {
        self.config("group.protocol", protocol.word())
    }

    /// Sets `session.timeout.ms`.
    pub fn session_timeout(self, time: impl Into<Duration>) -> Self {
        self.config("session.timeout.ms", time.into().as_millis())
    }

    /// Sets `max.poll.interval.ms`.
    pub fn max_poll_interval(self, time: impl Into<Duration>) -> Self {
        self.config("max.poll.interval.ms", time.into().as_millis())
    }

    /// Sets `max.poll.records`.
    pub fn max_poll_records(self, count: u32) -> Self {
        self.config("max.poll.records", count)
    }

    /// Starts the consumer at `time`, measured from the start of the run.
    pub fn start_at(self, time: impl Into<Duration>) -> Self {
        Self(self.0.with(|consumer| consumer.start = Some(Time(time.into()))))
    }

    /// Sets the time that the application needs for each record.
    pub fn processing_time(self, time: impl Into<Duration>) -> Self {
        self.processing(|processing| processing.per_record = Some(Time(time.into())))
    }

    /// Sets whether a worker thread processes the records while the consumer keeps polling.
    pub fn worker_thread(self, is_used: bool) -> Self {
        self.processing(|processing| processing.hands_over = Some(is_used))
    }

    /// Sets when the consumer commits its offsets.
    pub fn commit(self, commit: Commit) -> Self {
        let mode = match commit {
            Commit::Auto => CommitMode::Auto,
            Commit::BeforeProcessing => CommitMode::BeforeProcessing,
            Commit::AfterProcessing => CommitMode::AfterProcessing,
            Commit::AfterProcessingAsync => CommitMode::AfterProcessingAsync,
            Commit::AfterEachRecord => CommitMode::EachRecord,
            Commit::InTransaction => CommitMode::Transaction,
            Commit::Never => CommitMode::Never,
        };
        self.processing(|processing| processing.commit = Some(Word(mode)))
    }

    /// Sends one record to `topic` for each processed record. `define` sets the configuration of
    /// the application's producer.
    pub fn writes_to(
        self,
        topic: &str,
        define: impl FnOnce(ProducerBuilder) -> ProducerBuilder,
    ) -> Self {
        let mut producer = define(ProducerBuilder(Draft::default())).0;
        let config = std::mem::take(&mut producer.value.config);
        if producer.value != ProducerEntry::default() {
            let message =
                "the producer of an application accepts only configuration keys".to_owned();
            producer = producer
                .fail(crate::ScenarioError::without_text("ConsumerBuilder::writes_to", message));
        }
        let writes = Some(WritesTable { topic: topic.to_owned(), above: None, config });
        Self(self.0.add(producer, |consumer, _| {
            consumer.processing.get_or_insert_default().writes = writes;
        }))
    }

    /// Sets a Kafka consumer configuration key, such as `auto.offset.reset`.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "callers should be able to write `2` instead of `&2`"
    )]
    pub fn config(self, key: &str, value: impl ToString) -> Self {
        let value = Scalar::new(&value);
        Self(self.0.with(|consumer| drop(consumer.config.insert(key.to_owned(), value))))
    }

    /// Adds other `[[consumers]]` keys in TOML, such as `processing = { commit = "after" }`.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml(Some("consumers"), "ConsumerBuilder::toml", text))
    }

    fn processing(self, edit: impl FnOnce(&mut ProcessingTable)) -> Self {
        Self(self.0.with(|consumer| edit(consumer.processing.get_or_insert_default())))
    }
}
