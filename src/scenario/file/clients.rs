//! The tables that define clients: `[[producers]]`, `[[consumers]]` and `[[services]]`.

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::values::{Config, KafkaRelease, RecordRate, Settings, SignedTime, Time, Timestamp};
use super::words::LogEnd;
use super::words::Word;
use crate::model::types::ProcessingGuarantee;
use tribunal_kafka::client::application::CommitMode;
use tribunal_model::event::{FailureAction, TransactionCall};

/// The maximum number of clients that one table can define with `count`.
pub(crate) const COUNT_MAX: u16 = 10_000;

/// A producer and the records that it sends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ProducerEntry {
    /// The producer's name.
    pub id: String,
    /// The topic to write to, or a single partition such as orders-0.
    pub topic: String,
    /// The time at which the producer starts. Default: 0s.
    pub start: Option<Time>,
    /// The number of producers to create, which are named p1-1, p1-2 and so on. Each producer sends
    /// all records of `send` and `load`. Default: one producer, named by `id`.
    #[schemars(range(min = 1, max = COUNT_MAX))]
    pub count: Option<u16>,
    /// The Kafka release of the client. Default: the release of the cluster.
    pub kafka: Option<KafkaRelease>,
    /// Whether the client never starts. Unlike removing the client, this keeps the random choices
    /// of the other clients. Default: false.
    pub disabled: Option<bool>,
    /// The sequence number of an idempotent producer's first record in each partition. Sequence
    /// numbers wrap around to 0 after 2147483647. Default: 0.
    #[schemars(range(min = 0, max = i32::MAX))]
    pub first_sequence: Option<u32>,
    /// The client's numeric ID. Saved sessions set it explicitly. Default: the lowest unused
    /// number.
    #[schemars(range(min = 1, max = COUNT_MAX))]
    pub number: Option<u16>,
    /// The client's user name, which must be defined in `[[users]]`. Default: ANONYMOUS.
    pub user: Option<String>,
    /// The Kafka configuration of this producer.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(extend("x-kafka" = "producer"))]
    pub config: Config,
    /// Individual records to send at specific times.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub send: Vec<SendEntry>,
    /// A stream of generated records.
    #[schemars(extend("x-example" = "{ rate = 10 }"))]
    pub load: Option<LoadTable>,
    /// Controls how a producer with a `transactional.id` groups its records into transactions
    /// automatically. Default: commit every 100ms, unless `do` is given.
    pub transactions: Option<TransactionsTable>,
    /// Explicit calls to the producer's transaction API.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub r#do: Vec<ProducerCall>,
    /// The settings for single clients of a table with `count`, such as `{ p1-2 = { acks = "1" }
    /// }`. A key is written as for --set, without the prefix that names the client.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub except: IndexMap<String, Settings>,
}

/// Controls how a producer with a `transactional.id` groups its records into transactions
/// automatically. Default: commit every 100ms, unless `do` is given.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct TransactionsTable {
    /// How long a transaction stays open before it is committed. Default: 100ms.
    pub every: Option<Time>,
    /// The number of records after which a transaction is committed early. Default: no limit.
    #[schemars(range(min = 1, max = u32::MAX))]
    pub records: Option<u32>,
    /// Abort every Nth transaction. Default: none are aborted.
    #[schemars(range(min = 1, max = u32::MAX))]
    pub abort_every: Option<u32>,
}

/// One call to the transaction API. Calls and sends execute sequentially. If calls and sends are
/// scheduled for the same time, `init` and `begin` run before the sends, and the other calls run
/// after the sends.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ProducerCall {
    /// The time of the call.
    pub at: Time,
    /// The method to call: initTransactions, beginTransaction, commitTransaction, abortTransaction
    /// or sendOffsetsToTransaction.
    pub call: Word<TransactionCall>,
    /// The offset that `send-offsets` commits as part of the transaction.
    pub offsets: Option<OffsetsTable>,
}

/// The offset that `send-offsets` commits as part of the transaction.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct OffsetsTable {
    /// The ID of the consumer group.
    pub group: String,
    /// The partition, such as orders-0.
    pub partition: String,
    /// The offset of the next record to read.
    #[schemars(range(min = 0))]
    pub offset: i64,
}

/// One record to send.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SendEntry {
    /// The time at which the record is sent.
    pub at: Time,
    /// The record key. Default: none.
    pub key: Option<String>,
    /// The record value. A record without a value is a tombstone.
    pub value: Option<String>,
    /// The partition to write to. Default: chosen by the partitioner.
    #[schemars(range(min = 0, max = 10_000))]
    pub partition: Option<u32>,
    /// The record's CreateTime, in milliseconds since the Unix epoch or as a time relative to the
    /// start of the run. Default: the producer's clock.
    pub timestamp: Option<Timestamp>,
    /// The record headers, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<HeaderEntry>,
}

/// A record header.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct HeaderEntry {
    /// The header key.
    pub key: String,
    /// The header value. Default: null.
    pub value: Option<String>,
}

/// A stream of generated records.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LoadTable {
    /// The time at which the load starts. Default: 0s.
    pub from: Option<Time>,
    /// The time at which the load ends. Default: the end of the run.
    pub until: Option<Time>,
    /// The average number of records per second, which may be less than 1.
    pub rate: RecordRate,
    /// The number of distinct record keys, or 0 to send records without keys. Default: 16.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub keys: Option<u32>,
    /// The minimum size of a value in bytes. Default: 0.
    #[schemars(range(min = 0, max = 64 << 20))]
    pub value_bytes: Option<u32>,
    /// The number of tombstones per thousand records. Default: 0.
    #[schemars(range(min = 0, max = 1000))]
    pub tombstones: Option<u32>,
    /// The time difference between each record's CreateTime and its send time, given as one value
    /// such as "-2h" or as a range. Default: CreateTime comes from the producer's clock.
    pub timestamps: Option<TimeOffsets>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum TimeOffsets {
    Fixed(SignedTime),
    Range([SignedTime; 2]),
}

/// A consumer, or several identically configured consumers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ConsumerEntry {
    /// The consumer's name.
    pub id: String,
    /// The number of consumers to create, which are named c1-1, c1-2 and so on. Default: one
    /// consumer, named by `id`.
    #[schemars(range(min = 1, max = COUNT_MAX))]
    pub count: Option<u16>,
    /// The client's numeric ID. Saved sessions set it explicitly. Default: the lowest unused
    /// number.
    #[schemars(range(min = 1, max = COUNT_MAX))]
    pub number: Option<u16>,
    /// The client's user name, which must be defined in `[[users]]`. Default: ANONYMOUS.
    pub user: Option<String>,
    /// The consumer group (`group.id`).
    pub group: Option<String>,
    /// The share group, which makes this consumer a share consumer. Requires `topics`.
    pub share_group: Option<String>,
    /// The configuration of the share group.
    pub group_config: Option<ShareGroupTable>,
    /// The static member ID (`group.instance.id`). With `count`, each consumer appends its index to
    /// the ID.
    pub instance: Option<String>,
    /// The topics to subscribe to as a member of the consumer group or share group.
    pub topics: Option<Vec<String>>,
    /// A regular expression for the topics to subscribe to, such as "orders.*".
    pub pattern: Option<String>,
    /// The partitions to assign manually, such as `["orders-0"]`. The consumer does not join a
    /// group.
    pub assign: Option<Vec<String>>,
    /// The initial position in the manually assigned partitions. Default: the group's committed
    /// offset if there is one, and otherwise the position given by auto.offset.reset.
    pub from: Option<Position>,
    /// The time at which the consumer starts. Default: 0s.
    pub start: Option<Time>,
    /// Whether the client never starts. Unlike removing the client, this keeps the random choices
    /// of the other clients. Default: false.
    pub disabled: Option<bool>,
    /// With `count`, the delay between starting one consumer and the next. Default: 0s.
    pub start_every: Option<Time>,
    /// The time at which the consumer is closed. Default: never.
    pub stop: Option<Time>,
    /// The Kafka release of the client. Default: the release of the cluster.
    pub kafka: Option<KafkaRelease>,
    /// The Kafka configuration of this consumer.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(extend("x-kafka" = "consumer"))]
    pub config: Config,
    /// The application's record processing settings.
    pub processing: Option<ProcessingTable>,
    /// Additional calls that the application makes to the consumer.
    pub r#do: Option<Vec<ConsumerCall>>,
    /// The settings for single clients of a table with `count`, such as `{ c1-2 = { start = "5s" }
    /// }`. A key is written as for --set, without the prefix that names the client.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub except: IndexMap<String, Settings>,
}

/// The application's record processing settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ProcessingTable {
    /// The time needed to process one record. Default: 0s.
    pub per_record: Option<Time>,
    /// An additional delay between polls. Default: 0s.
    pub per_poll: Option<Time>,
    /// The offset commit strategy. With `auto`, the consumer commits every auto.commit.interval.ms.
    /// With `before` or `after`, the application commits before or after processing the records of
    /// each poll. `after-async` is like `after` but does not wait for the response. `each` commits
    /// after every record, and `never` does not commit. `transaction` commits the offsets and
    /// output records of each poll in one transaction. Default: `transaction` if `writes` has a
    /// `transactional.id`, and otherwise `auto`.
    pub commit: Option<Word<CommitMode>>,
    /// The output records that the application produces. Default: none.
    pub writes: Option<WritesTable>,
    /// Whether the application hands records to a worker and continues polling while they are
    /// processed. Default: false.
    pub hands_over: Option<bool>,
    /// Whether the worker of `hands-over` commits the records that it has finished, instead of the
    /// consumer committing all that it has polled. Default: false.
    pub commits_finished: Option<bool>,
    /// The processing guarantee that the application is expected to provide. Default: derived from
    /// `commit`.
    pub promise: Option<Word<ProcessingGuarantee>>,
    /// The application cannot process a record that has this key or value. Default: none.
    pub fails_on: Option<String>,
    /// What the application does with a record that it cannot process. A member of a consumer group
    /// accepts only `restart`: its process crashes and restarts after 1s. By default, it retries
    /// the record every second without polling. For a share consumer, `restart` discards the poll
    /// and closes the connections, and `release` and `reject` require
    /// share.acknowledgement.mode=explicit. Its default is `release` in that mode, and otherwise
    /// `restart`.
    pub on_failure: Option<Word<FailureAction>>,
    /// The interval at which a share consumer renews the locks on the rest of its poll. Requires
    /// share.acknowledgement.mode=explicit. Default: never.
    pub renew_every: Option<Time>,
}

/// The output records that the application produces. Default: none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct WritesTable {
    /// The output topic, or a single partition such as too-hot-0.
    pub topic: String,
    /// Produce output only for records whose value is a number greater than this threshold.
    pub above: Option<i64>,
    /// The Kafka configuration of the application's producer.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(extend("x-kafka" = "producer"))]
    pub config: Config,
}

/// The configuration of the share group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ShareGroupTable {
    /// The initial start offset: earliest, latest or a duration such as by_duration:PT1H. Default:
    /// latest.
    #[serde(rename = "share.auto.offset.reset")]
    pub auto_offset_reset: Option<String>,
    /// Whether the group receives records from open and aborted transactions. Default:
    /// read_uncommitted.
    #[serde(rename = "share.isolation.level")]
    #[schemars(extend("enum" = ["read_uncommitted", "read_committed"]))]
    pub isolation_level: Option<String>,
    /// The time for which a member holds the records that it acquires.
    #[serde(rename = "share.record.lock.duration.ms")]
    #[schemars(range(min = 0, max = i32::MAX))]
    pub record_lock_duration_ms: Option<u32>,
    /// The number of deliveries after which a record is archived.
    #[serde(rename = "share.delivery.count.limit")]
    #[schemars(range(min = 0, max = 25))]
    pub delivery_count_limit: Option<u32>,
    /// The maximum number of offsets in flight in a partition.
    #[serde(rename = "share.partition.max.record.locks")]
    #[schemars(range(min = 0, max = 10_000))]
    pub partition_max_record_locks: Option<u32>,
    /// Whether members may renew their locks. Default: true.
    #[serde(rename = "share.renew.acknowledge.enable")]
    pub renew_acknowledge_enable: Option<bool>,
    /// The time without a heartbeat after which a member is removed.
    #[serde(rename = "share.session.timeout.ms")]
    #[schemars(range(min = 0, max = i32::MAX))]
    pub session_timeout_ms: Option<u32>,
    /// The interval between a member's heartbeats.
    #[serde(rename = "share.heartbeat.interval.ms")]
    #[schemars(range(min = 0, max = i32::MAX))]
    pub heartbeat_interval_ms: Option<u32>,
    /// The minimum interval between assignment updates.
    #[serde(rename = "share.assignment.interval.ms")]
    #[schemars(range(min = 0, max = i32::MAX))]
    pub assignment_interval_ms: Option<u32>,
}

/// One call that the application makes to the consumer at a given time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ConsumerCall {
    /// The time of the call.
    pub at: Time,
    /// Pauses these partitions, or all assigned partitions if the value is true.
    pub pause: Option<Partitions>,
    /// Resumes these partitions, or all assigned partitions if the value is true.
    pub resume: Option<Partitions>,
    /// Changes the consumer's position.
    pub seek: Option<SeekTable>,
    /// Subscribes to these topics.
    pub subscribe: Option<Vec<String>>,
    /// Subscribes to the topics that match this pattern.
    pub subscribe_pattern: Option<String>,
    /// Assigns these partitions manually, without joining a consumer group.
    pub assign: Option<Vec<String>>,
    /// Unsubscribes and leaves the consumer group.
    pub unsubscribe: Option<bool>,
    /// Commits the consumer's current positions.
    pub commit: Option<bool>,
    /// Closes the consumer.
    pub close: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Partitions {
    All(bool),
    Listed(Vec<String>),
}

/// Changes the consumer's position.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SeekTable {
    /// The partition that the seek applies to. Default: all assigned partitions.
    pub partition: Option<String>,
    /// The new position: "beginning", "end", { offset = 5 } or { timestamp = "1s" }.
    pub to: Position,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Position {
    End(Word<LogEnd>),
    At(PositionTable),
}

/// A position in a partition, given as either an offset or a timestamp.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct PositionTable {
    /// The offset of the next record to read.
    #[schemars(range(min = 0))]
    pub offset: Option<i64>,
    /// Selects the first record at or after this timestamp, given in milliseconds since the Unix
    /// epoch or as a time relative to the start of the run.
    pub timestamp: Option<Timestamp>,
}

/// A custom program that a Rust test runs in this cluster (see `tribunal::service`). Outside such a
/// test, the service does nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ServiceEntry {
    /// The service's name. Faults can target a service like any other process.
    pub id: String,
    /// The client's user name, which must be defined in `[[users]]`. Default: ANONYMOUS.
    pub user: Option<String>,
    /// The time at which the service starts. Default: 0s.
    pub start: Option<Time>,
}
