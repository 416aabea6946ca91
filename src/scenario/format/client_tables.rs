//! The tables of clients: `[[producers]]`, `[[consumers]]` and `[[services]]`.

use crate::config::Owner;
use crate::scenario::format::security_tables::CLIENT_USER;
use crate::scenario::format::shape::{Shape, TableSpec, may, must};
use crate::scenario::format::tables::{NAME, PARTITIONS_MAX};
use crate::scenario::reader::applications::{COMMITS, PROMISES};
use crate::scenario::reader::client_names::COUNT_MAX;
use crate::scenario::reader::clients::CALL_WORDS;

const KEYS_MAX: i64 = 1_000_000;

const NUMBER: Shape = Shape::Whole(1, COUNT_MAX);
const NUMBER_DOC: &str = "The number of the client; saved sessions have it. Default: the lowest free number.";

const TIMESTAMP: Shape = Shape::Either(&[Shape::Whole(0, i64::MAX), Shape::Shift]);

pub(in crate::scenario) const PRODUCER: TableSpec = TableSpec {
    title: "[[producers]]",
    doc: "A producer and its records.",
    keys: &[
        must("id", NAME, "The name."),
        must("topic", Shape::Text, "A topic or one of its partitions: orders-0."),
        may("start", Shape::Time, "The time of the start. Default: 0s."),
        may("number", NUMBER, NUMBER_DOC),
        CLIENT_USER,
        may("config", Shape::Config(Owner::Producer), "Kafka's keys for this producer."),
        may("send", Shape::Tables(&SEND), "Single records."),
        may("load", Shape::Table(&LOAD), "Generated records."),
        may(
            "transactions",
            Shape::Table(&TRANSACTIONS),
            "How the application of a producer with a `transactional.id` makes transactions by itself. Default: without `do`, it \
             commits every 100ms.",
        ),
        may("do", Shape::Tables(&TRANSACTION_COMMAND), "The application's calls about its transactions."),
    ],
};

pub(in crate::scenario) const TRANSACTIONS: TableSpec = TableSpec {
    title: "`transactions`",
    doc: "How an application makes transactions. After an error it aborts, and a producer that was fenced is replaced.",
    keys: &[
        may("every", Shape::Time, "The time after which a transaction is committed. Default: 100ms."),
        may(
            "records",
            Shape::Whole(1, u32::MAX as i64),
            "The number of records after which it is committed earlier. Default: no limit.",
        ),
        may("abort-every", Shape::Whole(1, u32::MAX as i64), "Each so many-th transaction is aborted. Default: none."),
    ],
};

pub(in crate::scenario) const TRANSACTION_COMMAND: TableSpec = TableSpec {
    title: "`do` of a producer",
    doc: "One call about a transaction. Calls and sends wait for the ones before. Of the same time, `init` and `begin` come before the \
          sends, the others after them.",
    keys: &[
        must("at", Shape::Time, "The time."),
        must(
            "call",
            Shape::Words(CALL_WORDS),
            "initTransactions, beginTransaction, commitTransaction, abortTransaction or sendOffsetsToTransaction.",
        ),
        may("offsets", Shape::Table(&CONSUMED_OFFSETS), "What `send-offsets` commits with the transaction."),
    ],
};

pub(in crate::scenario) const CONSUMED_OFFSETS: TableSpec = TableSpec {
    title: "`offsets`",
    doc: "A group's offset.",
    keys: &[
        must("group", Shape::Text, "The group."),
        must("partition", Shape::Text, "The partition: orders-0."),
        must("offset", Shape::Whole(0, i64::MAX), "The next record to read."),
    ],
};

pub(in crate::scenario) const SEND: TableSpec = TableSpec {
    title: "a send",
    doc: "One record to send.",
    keys: &[
        must("at", Shape::Time, "The time."),
        may("key", Shape::Text, "The key. Default: none."),
        may("value", Shape::Text, "The value. Without one the record is a tombstone."),
        may("partition", Shape::Whole(0, PARTITIONS_MAX), "The partition. Default: the partitioner decides."),
        may(
            "timestamp",
            TIMESTAMP,
            "The CreateTime in ms since 1970, or as a time since the start of the run. Default: the producer's clock.",
        ),
        may("headers", Shape::Tables(&HEADER), "The headers in order."),
    ],
};

pub(in crate::scenario) const HEADER: TableSpec = TableSpec {
    title: "a header",
    doc: "A header of a record.",
    keys: &[must("key", Shape::Text, "The key."), may("value", Shape::Text, "The value. Default: null.")],
};

pub(in crate::scenario) const LOAD: TableSpec = TableSpec {
    title: "a load",
    doc: "Generated records with unique values.",
    keys: &[
        may("from", Shape::Time, "The start. Default: 0s."),
        may("until", Shape::Time, "The end. Default: the end of the run."),
        must("rate", Shape::Rate, "Records per second on average; may be below one."),
        may("keys", Shape::Whole(0, KEYS_MAX), "The number of different keys. Default: 0 sends keyless records. 16."),
        may("value-bytes", Shape::Whole(0, 1_048_576), "The smallest size of a value. Default: 0."),
        may("tombstones", Shape::Whole(0, 1_000), "Tombstones per thousand records. Default: 0."),
        may(
            "timestamps",
            Shape::Either(&[Shape::Shift, Shape::Pair(&Shape::Shift)]),
            "The shift of CreateTimes against the time of sending: \"-2h\", or a range. Default: the producer's clock.",
        ),
    ],
};

pub(in crate::scenario) const CONSUMER: TableSpec = TableSpec {
    title: "[[consumers]]",
    doc: "A consumer, or several of one kind.",
    keys: &[
        must("id", NAME, "The name."),
        may("count", Shape::Whole(1, COUNT_MAX), "The number of consumers: c1-1, c1-2 and so on. Default: one with the name `id`."),
        may("number", NUMBER, NUMBER_DOC),
        CLIENT_USER,
        may("group", Shape::Text, "The group (`group.id`)."),
        may("instance", Shape::Text, "The static name (`group.instance.id`). With `count`, each consumer adds its number."),
        may("topics", Shape::List(&Shape::Text), "The topics to subscribe to as a member of the group."),
        may("pattern", Shape::Text, "The pattern of topics to subscribe to: \"orders.*\"."),
        may("assign", Shape::List(&Shape::Text), "The partitions to read without a group: [\"orders-0\"]."),
        may(
            "from",
            BEGINNING,
            "Where it begins in what it is assigned. Default: where its group has committed, else as auto.offset.reset says.",
        ),
        may("start", Shape::Time, "The time of the start. Default: 0s."),
        may("start-every", Shape::Time, "With `count`, the time between two starts. Default: 0s."),
        may("stop", Shape::Time, "When the consumer is closed. Default: never."),
        may("config", Shape::Config(Owner::Consumer), "Kafka's keys for this consumer."),
        may("processing", Shape::Table(&PROCESSING), "How the application processes records."),
        may("do", Shape::Tables(&APPLICATION_COMMAND), "Other calls of the application."),
    ],
};

pub(in crate::scenario) const SERVICE: TableSpec = TableSpec {
    title: "[[services]]",
    doc: "A program of your own. A test in Rust runs it in this cluster, see `tribunal::service`; without one the process does nothing.",
    keys: &[
        must("id", NAME, "The name. Faults strike it as any process."),
        CLIENT_USER,
        may("start", Shape::Time, "The time of the start. Default: 0s."),
    ],
};

const BEGINNING: Shape = Shape::Either(&[Shape::Words(&["beginning", "end"]), Shape::Table(&FROM)]);

pub(in crate::scenario) const PROCESSING: TableSpec = TableSpec {
    title: "`processing`",
    doc: "How an application processes records.",
    keys: &[
        may("per-record", Shape::Time, "The time for one record. Default: 0s."),
        may("per-poll", Shape::Time, "The additional time between two polls. Default: 0s."),
        may(
            "commit",
            Shape::Words(COMMITS),
            "When it commits: `auto` (by the consumer, every auto.commit.interval.ms), `before` or `after` processing the \
             records of a poll, `after-async` without waiting for the response, after `each` record, `never`, or with the results of a poll in one `transaction`. Default: `auto`.",
        ),
        may("writes", Shape::Table(&WRITES), "Records that it writes. Default: none."),
        may(
            "hands-over",
            Shape::Truth,
            "Whether a worker processes the records while the application polls again. Default: false.",
        ),
        may("promise", Shape::Words(PROMISES), "What the application promises. Default: what follows from `commit`."),
    ],
};

pub(in crate::scenario) const WRITES: TableSpec = TableSpec {
    title: "`writes`",
    doc: "The records that an application writes: the key that it has read, and the value with its partition and offset.",
    keys: &[
        must("topic", Shape::Text, "A topic or one of its partitions: too-hot-0."),
        may("above", Shape::Whole(i64::MIN, i64::MAX), "Only for records whose value is a number greater than this."),
        may("config", Shape::Config(Owner::Producer), "Kafka's keys for its producer."),
    ],
};

pub(in crate::scenario) const APPLICATION_COMMAND: TableSpec = TableSpec {
    title: "`do`",
    doc: "One call of an application, with its time.",
    keys: &[
        must("at", Shape::Time, "The time."),
        may("pause", SOME_OR_ALL, "Pauses these partitions, or all that are assigned (true)."),
        may("resume", SOME_OR_ALL, "Resumes them."),
        may("seek", Shape::Table(&SEEK), "Changes the position."),
        may("subscribe", Shape::List(&Shape::Text), "Subscribes to these topics."),
        may("subscribe-pattern", Shape::Text, "Subscribes to the topics that match this pattern."),
        may("assign", Shape::List(&Shape::Text), "Assigns these partitions without a group."),
        may("unsubscribe", Shape::Truth, "Unsubscribes and leaves the group."),
        may("commit", Shape::Truth, "Commits the positions."),
        may("close", Shape::Truth, "Closes the consumer."),
    ],
};

const SOME_OR_ALL: Shape = Shape::Either(&[Shape::Truth, Shape::List(&Shape::Text)]);

pub(in crate::scenario) const SEEK: TableSpec = TableSpec {
    title: "`seek`",
    doc: "A new position.",
    keys: &[
        may("partition", Shape::Text, "The partition. Default: all that are assigned."),
        must("to", BEGINNING, "The position: \"beginning\", \"end\", { offset = 5 } or { timestamp = \"1s\" }."),
    ],
};

pub(in crate::scenario) const FROM: TableSpec = TableSpec {
    title: "`from`",
    doc: "A position: one of the two.",
    keys: &[
        may("offset", Shape::Whole(0, i64::MAX), "This offset."),
        may(
            "timestamp",
            TIMESTAMP,
            "The first record that is not older, in ms since 1970 or as a time since the start of the run.",
        ),
    ],
};
