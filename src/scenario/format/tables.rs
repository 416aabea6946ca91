//! The tables of the format and their keys. The reader refuses all other keys, and the JSON Schema is made from this list.

use crate::config::{Owner, Release, Variants};
use crate::ids::BrokerSet;
use crate::scenario::format::client_tables::{CONSUMER, PRODUCER, SERVICE};
use crate::scenario::format::fault_tables::{CHAOS, CHOICE, DRIFT_MAX, FAULT};
use crate::scenario::format::region_tables::{LINE, REGION};
use crate::scenario::format::security_tables::{CERTIFICATE, USER};
use crate::scenario::format::shape::{KeySpec, Shape, TableSpec, may, must};
use crate::scenario::reader::expect::CHECKS;
use crate::scenario::reader::guide::GUIDE;

/// The largest number of partitions of a topic.
pub(in crate::scenario) const PARTITIONS_MAX: i64 = 10_000;
/// More voters make a quorum slower and hardly safer.
const VOTERS_MAX: i64 = 7;
pub(in crate::scenario) const NAME: Shape = Shape::Text;
const TIMES: Shape = Shape::Pair(&Shape::Time);
/// The newest edition of the format.
pub(in crate::scenario) const EDITION_MAX: i64 = 2;
const COUNTS: &str = "Expected counts: { elections = \"<= 2\" }.";
const CHECK_NAMES: Shape = Shape::List(&Shape::Words(CHECKS));
const HOLDS: &str = "Checks that must hold although the settings do not promise them.";

pub(in crate::scenario) const VARY: TableSpec = TableSpec {
    title: "[[vary]]",
    doc: "A setting that is drawn for each seed.",
    keys: &[
        must("setting", Shape::Text, "The setting in the form of --set: `producer.p1.acks`."),
        must("values", Shape::List(&VALUE), "The values to draw from. One that excludes an earlier draw is left out."),
    ],
};

const VALUE: Shape = Shape::Either(&[Shape::Text, Shape::Truth, Shape::Whole(i64::MIN, i64::MAX), Shape::Percent]);

pub(in crate::scenario) const SCENARIO: TableSpec = TableSpec {
    title: "the scenario",
    doc: "A scenario of Tribunal: a cluster, its clients, faults and the expected result.",
    keys: &[
        must("name", NAME, "The name for `run`."),
        may(
            "edition",
            Shape::Whole(1, EDITION_MAX),
            "2: producers are idempotent, Kafka's default. 1 (the default, for older files): only if they say so.",
        ),
        may("kind", Shape::Words(crate::scenario::KINDS), "The purpose. Default: `story`."),
        may("story", Shape::Text, "One or two sentences about what happens."),
        may("fixed-by", Shape::Text, "The configuration or the version that prevents it."),
        may("sources", Shape::List(&Shape::Text), "References: KIPs, issues, papers."),
        may("seed", Shape::Seed, "The seed of a run without `--seed`. Default: 1."),
        must("duration", Shape::Time, "The simulated time of a run."),
        may(
            "profile",
            Shape::Words(&["fast", "kafka"]),
            "`fast` (times divided by ten, tiny segments; the default) or `kafka` (Kafka's defaults).",
        ),
        may(
            "randomness",
            Shape::Words(&["seeded", "none"]),
            "`none` gives every choice that is not pinned its quiet answer. Default: `seeded`.",
        )
        .formerly("luck"),
        may(
            "heal-time",
            Shape::Time,
            "The time without faults in which the cluster must converge. Default: 15s in `fast`, 150s in `kafka`.",
        ),
        must("cluster", Shape::Table(&CLUSTER), "The servers."),
        may("servers", Shape::Tables(&SERVER), "Servers with settings of their own."),
        may("variants", Shape::Table(&VARIANTS), "Rules of older releases."),
        may("network", Shape::Table(&NETWORK), "The latency of messages."),
        may("regions", Shape::Tables(&REGION), "Where the machines are, and how far apart."),
        may("line", Shape::Table(&LINE), "The line to another cluster."),
        may("disk", Shape::Table(&DISK), "The latency of disk calls."),
        may("topics", Shape::Tables(&TOPIC), "The topics that are created at the start."),
        may("users", Shape::Tables(&USER), "Users and their rights."),
        may("certificates", Shape::Tables(&CERTIFICATE), "When certificates are valid."),
        may("producers", Shape::Tables(&PRODUCER), "Producers and their records."),
        may("consumers", Shape::Tables(&CONSUMER), "Consumers and their applications."),
        may("services", Shape::Tables(&SERVICE), "Programs of your own."),
        may("admin", Shape::Tables(&ADMIN), "Commands of an operator."),
        may("clocks", Shape::Tables(&CLOCK), "Clocks that are wrong from the start."),
        may("faults", Shape::Tables(&FAULT), "Scripted faults."),
        may("chaos", Shape::Table(&CHAOS), "Random faults."),
        may("choices", Shape::Tables(&CHOICE), "Choices with a pinned answer."),
        may("vary", Shape::Tables(&VARY), "Settings that are drawn for each seed."),
        may("expect", Shape::Table(&EXPECT), "The expected result with the settings in the file."),
        may("rules", Shape::Tables(&RULE), "The expected results of the same scenario with other settings."),
        may("guide", Shape::Tables(&GUIDE), "The moments of a guided story."),
    ],
};

pub(in crate::scenario) const CLUSTER: TableSpec = TableSpec {
    title: "[cluster]",
    doc: "The servers.",
    keys: &[
        must("brokers", Shape::Whole(1, BrokerSet::MAX as i64), "The number of brokers: b1, b2 and so on."),
        may(
            "controllers",
            Shape::Whole(1, VOTERS_MAX),
            "The number of voters in the metadata quorum: k1, k2 and so on. Default: 1.",
        ),
        may(
            "standby-controllers",
            Shape::Whole(0, VOTERS_MAX),
            "The number of further controllers that do not vote at the start. Default: 0.",
        ),
        may("combined", Shape::Truth, "Whether the first brokers are the voting controllers as well."),
        may("racks", Shape::List(&Shape::Text), "The brokers' racks, one each."),
        may("controller-racks", Shape::List(&Shape::Text), "The controllers' racks, one each, the voters first."),
        may(
            "kafka",
            Shape::Words(Release::WORDS),
            "The release whose rules and defaults the cluster follows. Default: the newest.",
        ),
        may("config", Shape::Config(Owner::Broker), "Kafka's keys for all servers, including the defaults of topics."),
    ],
};

pub(in crate::scenario) const SERVER: TableSpec = TableSpec {
    title: "[[servers]]",
    doc: "A server with settings of its own.",
    keys: &[
        must("id", Shape::Text, "The name of the server: b4, k1."),
        may("start", Shape::Time, "When it first starts. Default: 0s."),
        may("config", Shape::Config(Owner::Broker), "Kafka's keys for this server. They override those of [cluster]."),
    ],
};

pub(in crate::scenario) const VARIANTS: TableSpec =
    TableSpec { title: "[variants]", doc: "Rules of older releases.", keys: &VARIANT_KEYS };

#[allow(clippy::indexing_slicing, reason = "it runs in the compiler, which finds an index out of bounds")]
const VARIANT_KEYS: [KeySpec; Variants::ALL.len()] = {
    let mut keys = [may("", Shape::Text, ""); Variants::ALL.len()];
    let mut index = 0;
    while index < keys.len() {
        let variant = Variants::ALL[index];
        keys[index] = may(variant.name, Shape::Words(variant.words), variant.doc);
        index += 1;
    }
    keys
};

pub(in crate::scenario) const NETWORK: TableSpec = TableSpec {
    title: "[network]",
    doc: "The latency of messages.",
    keys: &[
        may("latency", TIMES, "The shortest and the longest latency. Default: [\"0.5ms\", \"10ms\"]."),
        may("latency-quiet", Shape::Time, "The latency with `randomness = \"none\"`. Default: 1ms."),
        may("between", Shape::Tables(&BETWEEN), "Other latencies between two racks, or within one."),
    ],
};

pub(in crate::scenario) const BETWEEN: TableSpec = TableSpec {
    title: "`between`",
    doc: "The latency of messages between two racks, in both directions.",
    keys: &[
        must("racks", Shape::Pair(&Shape::Text), "The two racks; the same one twice for messages within it."),
        must("latency", TIMES, "The shortest and the longest latency."),
        may("latency-quiet", Shape::Time, "The latency with `randomness = \"none\"`. Default: the shortest."),
    ],
};

pub(in crate::scenario) const DISK: TableSpec = TableSpec {
    title: "[disk]",
    doc: "The latency of disk calls: the shortest and the longest, and the one with `randomness = \"none\"`.",
    keys: &[
        may("write", TIMES, "An append, truncate, rename or delete. Default: [\"5us\", \"20us\"]."),
        may("write-quiet", Shape::Time, "The same with `randomness = \"none\"`. Default: 10us."),
        may("read", TIMES, "A read. Default: [\"2us\", \"10us\"]."),
        may("read-quiet", Shape::Time, "The same with `randomness = \"none\"`. Default: 5us."),
        may("sync", TIMES, "A sync. Default: [\"200us\", \"3ms\"]."),
        may("sync-quiet", Shape::Time, "The same with `randomness = \"none\"`. Default: 500us."),
    ],
};

pub(in crate::scenario) const TOPIC: TableSpec = TableSpec {
    title: "[[topics]]",
    doc: "A topic that is created at the start.",
    keys: &[
        must("name", NAME, "Its name."),
        may("partitions", Shape::Whole(1, PARTITIONS_MAX), "The number of partitions. Default: 1."),
        may("replication-factor", Shape::Whole(1, BrokerSet::MAX as i64), "The number of replicas of each partition. Default: 1."),
        may(
            "assignment",
            Shape::List(&Shape::List(&Shape::Whole(1, BrokerSet::MAX as i64))),
            "The brokers of each partition, the preferred leader first: [[1, 2, 3]].",
        ),
        may("config", Shape::Config(Owner::Topic), "Kafka's keys for this topic."),
    ],
};

pub(in crate::scenario) const ADMIN: TableSpec = TableSpec {
    title: "[[admin]]",
    doc: "Commands of an operator.",
    keys: &[must("at", Shape::Time, "The time."), must("do", Shape::Text, crate::scenario::reader::admin::FORMS)],
};

pub(in crate::scenario) const CLOCK: TableSpec = TableSpec {
    title: "[[clocks]]",
    doc: "A clock that is wrong from the start.",
    keys: &[
        must("process", Shape::Text, "The process: b1, k1 or the id of a client."),
        may("offset", Shape::Shift, "How far the wall clock is ahead: \"2h\", \"-90s\"."),
        may("drift-ppm", Shape::Whole(-DRIFT_MAX, DRIFT_MAX), "How much too fast the clocks run, in parts per million."),
    ],
};

pub(in crate::scenario) const EXPECT: TableSpec = TableSpec {
    title: "[expect]",
    doc: "The expected result. All checks that decide and are not named must hold.",
    keys: &[
        may("violated", CHECK_NAMES, "Checks that must be violated."),
        may("may-violate", CHECK_NAMES, "Checks that may be violated."),
        may("holds", CHECK_NAMES, HOLDS),
        may("counts", Shape::Counts, COUNTS),
    ],
};

pub(in crate::scenario) const RULE: TableSpec = TableSpec {
    title: "[[rules]]",
    doc: "The expected results of the same scenario with other settings.",
    keys: &[
        must("name", Shape::Text, "The name of the rule."),
        must("set", Shape::Settings, "Settings as for --set."),
        may("violated", CHECK_NAMES, "Checks that must be violated."),
        may("may-violate", CHECK_NAMES, "Checks that may be violated."),
        may("holds", CHECK_NAMES, HOLDS),
        may("counts", Shape::Counts, COUNTS),
    ],
};
