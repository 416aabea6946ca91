//! The tables of the scenario format and their keys. The parser rejects any key that is not defined
//! here, and the JSON Schema is generated from these definitions.

use crate::format::audit_tables::AUDIT;
use crate::format::client_tables::{CONSUMER, PRODUCER, SERVICE};
use crate::format::fault_tables::{CHAOS, CHOICE, DRIFT_MAX, FAULT};
use crate::format::region_tables::{CLUSTER_LINK, REGION};
use crate::format::security_tables::{CERTIFICATE, USER};
use crate::format::shape::{KeySpec, Shape, TableSpec, optional, required};
use crate::migration::LAST_EDITION;
use crate::parser::expect::CHECKS;
use crate::parser::guide::GUIDE;
use crate::parser::lesson::LESSON;
use tribunal_model::config::{Owner, Variants};
use tribunal_model::expect::Harm;
use tribunal_model::ids::{BrokerId, BrokerSet};
use tribunal_model::internal::Repair;

/// The maximum number of partitions in a topic.
pub(crate) const PARTITIONS_MAX: i64 = 10_000;
/// The maximum number of voters. More voters would slow the quorum down while adding little fault
/// tolerance.
const VOTERS_MAX: i64 = 7;
pub(crate) const NAME: Shape = Shape::Text;
const TIMES: Shape = Shape::Pair(&Shape::Time);
const COUNTS: &str = "The expected counts, such as { elections = \"<= 2\" }.";
const CHECK_NAMES: Shape = Shape::List(&Shape::Keywords(CHECKS));
const ALLOWANCES: Shape = Shape::List(&Shape::Keywords(&Harm::ALLOW_NAMES));
const ALLOW: &str = "The kinds of problems that do not fail the run.";
const HOLDS: &str = "The checks that must pass even though the settings do not guarantee them.";

pub(crate) const VARY: TableSpec = TableSpec {
    title: "[[vary]]",
    doc: "Settings whose values are chosen randomly for each seed.",
    keys: &[
        optional(
            "setting",
            Shape::Text,
            "The name of the setting, such as `producer.p1.acks`. Use the same names as with \
             --set.",
        ),
        optional(
            "values",
            Shape::List(&VALUE),
            "The values to choose from. The setting is skipped if the chosen value conflicts with \
             the value chosen for an earlier [[vary]] entry.",
        ),
        optional(
            "settings",
            Shape::Variations,
            "Several settings, each with a list of alternatives, instead of `setting` and \
             `values`. An alternative is a value, or a table of settings that apply together.",
        ),
        optional(
            "for",
            Shape::List(&Shape::Text),
            "The prefixes of the names in `settings`, such as `topic.orders`. The values are \
             chosen separately for each prefix.",
        ),
    ],
};

const VALUE: Shape =
    Shape::Either(&[Shape::Text, Shape::Bool, Shape::Integer(i64::MIN, i64::MAX), Shape::Percent]);

pub(crate) const SCENARIO: TableSpec = TableSpec {
    title: "the scenario",
    doc: "A Tribunal scenario, which describes a cluster, its clients, the faults to inject and \
          the expected result.",
    keys: &[
        required("name", NAME, "The scenario's name, as passed to `tribunal run`."),
        optional(
            "edition",
            Shape::Integer(1, LAST_EDITION),
            "For a file of an earlier release only. With 1 or 2, the keys that the file omits have \
             the defaults of that edition. 3 has no effect.",
        ),
        optional(
            "revision",
            Shape::Integer(1, u32::MAX as i64),
            "The simulator revision that saved the file. The keys that the file omits have the \
             defaults of that revision.",
        ),
        optional(
            "kind",
            Shape::Keywords(crate::KINDS),
            "The purpose of the scenario. Default: `story`.",
        ),
        optional("story", Shape::Text, "A description of what happens, in one or two sentences."),
        optional(
            "fixed-by",
            Shape::Text,
            "The configuration or Kafka version that prevents the failure.",
        ),
        optional(
            "sources",
            Shape::List(&Shape::Text),
            "References such as KIPs, issues and papers.",
        ),
        optional("seed", Shape::Seed, "The seed to use if `--seed` is not given. Default: 1."),
        required("duration", Shape::Time, "The simulated duration of a run."),
        optional(
            "require",
            Shape::List(&Shape::Text),
            "The guarantees that must hold whatever the configuration allows, such as \
             \"order-per-key\" or \"retained,period=7d,topic=orders\".",
        ),
        optional(
            "allow",
            ALLOWANCES,
            "The harms that do not fail any run of the scenario, such as \"lost\". The key `allow` \
             in `[expect]` or in an alternative applies only there.",
        ),
        optional(
            "profile",
            Shape::Keywords(&["fast", "kafka"]),
            "The set of default configuration values. The `fast` profile divides timeouts and \
             intervals by ten and uses tiny log segments. The `kafka` profile uses Kafka's \
             defaults. Default: `kafka`.",
        ),
        optional(
            "invalid-settings",
            Shape::Keywords(&["reject", "warn"]),
            "What happens if the settings are outside Kafka's bounds. Default: `reject`.",
        ),
        optional(
            "randomness",
            Shape::Keywords(&["seeded", "none"]),
            "The source of random choices. With `seeded`, the outcomes are derived from the seed. \
             With `none`, every choice that is not fixed in [[choices]] has its default outcome, \
             which causes no fault. Default: `seeded`.",
        ),
        optional(
            "heal-time",
            Shape::Time,
            "The time within which the cluster must converge after the last fault. Default: 15s \
             in the `fast` profile, 150s in `kafka`.",
        ),
        optional(
            "skip-idle",
            Shape::Bool,
            "Whether to skip the periods in which the cluster is idle. Default: true.",
        ),
        required("cluster", Shape::Table(&CLUSTER), "The brokers and controllers."),
        optional("servers", Shape::Tables(&SERVER), "The settings for individual servers."),
        optional(
            "variants",
            Shape::Table(&VARIANTS),
            "Switches that select the behavior of older Kafka releases, or repair a failure.",
        ),
        optional("network", Shape::Table(&NETWORK), "The network latency."),
        optional(
            "regions",
            Shape::Tables(&REGION),
            "The locations of the servers and clients, and the latencies between them.",
        ),
        optional("line", Shape::Table(&CLUSTER_LINK), "The link to another cluster."),
        optional(
            "audit",
            Shape::Table(&AUDIT),
            "The facts that `tribunal import` passes on to `tribunal audit`.",
        ),
        optional("disk", Shape::Table(&DISK), "The latency of disk operations."),
        optional(
            "topics",
            Shape::Tables(&TOPIC),
            "The topics that are created at the start of the run.",
        ),
        optional("users", Shape::Tables(&USER), "The users and their permissions."),
        optional(
            "certificates",
            Shape::Tables(&CERTIFICATE),
            "The validity periods of certificates.",
        ),
        optional(
            "producers",
            Shape::Tables(&PRODUCER),
            "The producers and the records that they send.",
        ),
        optional("consumers", Shape::Tables(&CONSUMER), "The consumers and their applications."),
        optional(
            "services",
            Shape::Tables(&SERVICE),
            "Custom programs that run in the simulation.",
        ),
        optional("admin", Shape::Tables(&ADMIN), "The admin commands that an operator runs."),
        optional(
            "clocks",
            Shape::Tables(&CLOCK),
            "The clocks that are skewed or drifting from the start of the run.",
        ),
        optional("faults", Shape::Tables(&FAULT), "Scripted faults."),
        optional("chaos", Shape::Table(&CHAOS), "Random faults."),
        optional("choices", Shape::Tables(&CHOICE), "Random choices with a fixed outcome."),
        optional(
            "vary",
            Shape::Tables(&VARY),
            "Settings whose values are chosen randomly for each seed.",
        ),
        optional(
            "expect",
            Shape::Table(&EXPECT),
            "The expected result when the scenario runs without any setting overrides.",
        ),
        optional(
            "rules",
            Shape::Tables(&RULE),
            "Alternative versions of the scenario, each with different settings and its own \
             expected result.",
        ),
        optional(
            "lesson",
            Shape::Table(&LESSON),
            "The title of a lesson and what the Flow view shows.",
        ),
        optional(
            "guide",
            Shape::Tables(&GUIDE),
            "The points at which the lesson's guide pauses the run to show an explanation or a \
             question.",
        ),
    ],
};

pub(crate) const CLUSTER: TableSpec = TableSpec {
    title: "[cluster]",
    doc: "The brokers and controllers.",
    keys: &[
        required(
            "brokers",
            Shape::Integer(1, BrokerSet::MAX as i64),
            "The number of brokers, which are named b1, b2 and so on.",
        ),
        optional(
            "first-producer-epoch",
            Shape::Integer(0, i16::MAX as i64 - 1),
            "The epoch that brokers give to a new idempotent producer or transactional ID. A \
             producer needs a new producer ID when its epoch reaches 32767. Default: 0.",
        ),
        optional(
            "first-broker-id",
            Shape::Integer(0, BrokerId::MAX as i64),
            "The ID of the first broker. With 1001, the brokers are b1001, b1002 and so on. \
             Default: 1.",
        ),
        optional(
            "broker-ids",
            Shape::List(&Shape::Integer(0, BrokerId::MAX as i64)),
            "The ID of each broker in ascending order, for a cluster whose IDs are not \
             consecutive.",
        ),
        optional(
            "spare-brokers",
            Shape::Integer(0, BrokerSet::MAX as i64 - 1),
            "The number of additional brokers that stay off until a `restart` fault starts them. \
             Default: 0.",
        ),
        optional(
            "controllers",
            Shape::Integer(1, VOTERS_MAX),
            "The number of voters in the metadata quorum, which are named k1, k2 and so on. \
             Default: 1.",
        ),
        optional(
            "standby-controllers",
            Shape::Integer(0, VOTERS_MAX),
            "The number of additional controllers that are not voters initially. Default: 0.",
        ),
        optional(
            "combined",
            Shape::Bool,
            "Whether the first brokers also act as the voting controllers (combined mode).",
        ),
        optional("racks", Shape::List(&Shape::Text), "The rack of each broker."),
        optional(
            "controller-racks",
            Shape::List(&Shape::Text),
            "The rack of each controller. List the voters first.",
        ),
        optional(
            "kafka",
            Shape::Release,
            "The Kafka release whose behavior and defaults the cluster follows. Default: the \
             latest release.",
        ),
        optional(
            "config",
            Shape::Config(Owner::Broker),
            "The Kafka configuration of all servers, including the topic defaults.",
        ),
    ],
};

pub(crate) const SERVER: TableSpec = TableSpec {
    title: "[[servers]]",
    doc: "The settings for an individual server.",
    keys: &[
        required("id", Shape::Text, "The server's name, such as b4 or k1."),
        optional("start", Shape::Time, "The time at which the server first starts. Default: 0s."),
        optional(
            "kafka",
            Shape::Release,
            "The Kafka release that the server starts with. Default: the release of the cluster.",
        ),
        optional(
            "config",
            Shape::Config(Owner::Broker),
            "The Kafka configuration of this server, which overrides the configuration in \
             [cluster].",
        ),
    ],
};

/// The key in `[variants]` that turns every repair on or off.
pub const ALL_REPAIRS: &str = "repairs";

pub(crate) const VARIANTS: TableSpec = TableSpec {
    title: "[variants]",
    doc: "Switches that select the behavior of older Kafka releases, or repair a failure.",
    keys: &VARIANT_KEYS,
};

#[allow(
    clippy::indexing_slicing,
    reason = "this is evaluated at compile time, where an out-of-bounds index is a compile error"
)]
const VARIANT_KEYS: [KeySpec; VARIANT_COUNT] = {
    let mut keys = [optional("", Shape::Text, ""); VARIANT_COUNT];
    let mut index = 0;
    while index < Variants::ALL.len() {
        let variant = Variants::ALL[index];
        keys[index] = optional(variant.name, Shape::Keywords(variant.words), variant.doc);
        index += 1;
    }
    let doc = "Turns on every repair that is not set separately. Default: off.";
    keys[index] = optional(ALL_REPAIRS, Shape::Keywords(&["off", "on"]), doc);
    index += 1;
    let mut repairs = Repair::ALL;
    while let [repair, rest @ ..] = repairs {
        let doc = "Avoids a failure of Kafka, as the manual's page on repairs describes.";
        keys[index] = optional(repair.name(), Shape::Keywords(&["off", "on"]), doc);
        index += 1;
        repairs = rest;
    }
    keys
};

const VARIANT_COUNT: usize = Variants::ALL.len() + 1 + Repair::ALL.len();

pub(crate) const NETWORK: TableSpec = TableSpec {
    title: "[network]",
    doc: "The network latency.",
    keys: &[
        optional(
            "latency",
            TIMES,
            "The minimum and maximum latency of a message. Default: [\"0.5ms\", \"10ms\"].",
        ),
        optional(
            "latency-quiet",
            Shape::Time,
            "The latency with `randomness = \"none\"`. Default: 1ms.",
        ),
        optional(
            "between",
            Shape::Tables(&BETWEEN),
            "The latency overrides between two racks or within one rack.",
        ),
    ],
};

pub(crate) const BETWEEN: TableSpec = TableSpec {
    title: "`between`",
    doc: "The latency of messages between two racks, in both directions.",
    keys: &[
        required(
            "racks",
            Shape::Pair(&Shape::Text),
            "The two racks. To set the latency within a rack, list that rack twice.",
        ),
        required("latency", TIMES, "The minimum and maximum latency of a message."),
        optional(
            "latency-quiet",
            Shape::Time,
            "The latency with `randomness = \"none\"`. Default: the minimum latency.",
        ),
    ],
};

pub(crate) const DISK: TableSpec = TableSpec {
    title: "[disk]",
    doc: "The latency of disk operations. Each kind of operation has a minimum and a maximum \
          latency, and a fixed latency that is used when `randomness = \"none\"`.",
    keys: &[
        optional(
            "write",
            TIMES,
            "The latency range of an append, truncate, rename or delete operation. Default: \
             [\"5us\", \"20us\"].",
        ),
        optional(
            "write-quiet",
            Shape::Time,
            "The write latency with `randomness = \"none\"`. Default: 10us.",
        ),
        optional("read", TIMES, "The latency range of a read. Default: [\"2us\", \"10us\"]."),
        optional(
            "read-quiet",
            Shape::Time,
            "The read latency with `randomness = \"none\"`. Default: 5us.",
        ),
        optional("sync", TIMES, "The latency range of a sync. Default: [\"200us\", \"3ms\"]."),
        optional(
            "sync-quiet",
            Shape::Time,
            "The sync latency with `randomness = \"none\"`. Default: 500us.",
        ),
    ],
};

pub(crate) const TOPIC: TableSpec = TableSpec {
    title: "[[topics]]",
    doc: "A topic that is created at the start of the run.",
    keys: &[
        required("name", NAME, "The topic's name."),
        optional(
            "partitions",
            Shape::Integer(1, PARTITIONS_MAX),
            "The number of partitions. Default: the brokers' `num.partitions`, which is 1.",
        ),
        optional(
            "replication-factor",
            Shape::Integer(1, BrokerSet::MAX as i64),
            "The number of replicas of each partition. Default: the brokers' \
             `default.replication.factor`, which is 1.",
        ),
        optional(
            "assignment",
            Shape::List(&Shape::List(&Shape::Integer(0, BrokerId::MAX as i64))),
            "The replica assignment of each partition, with the preferred leader first, such as \
             [[1, 2, 3]].",
        ),
        optional("config", Shape::Config(Owner::Topic), "The Kafka configuration of this topic."),
    ],
};

pub(crate) const ADMIN: TableSpec = TableSpec {
    title: "[[admin]]",
    doc: "An admin command that an operator runs.",
    keys: &[
        required("at", Shape::Time, "The time at which the command runs."),
        required("do", Shape::Text, crate::parser::admin::FORMS),
    ],
};

pub(crate) const CLOCK: TableSpec = TableSpec {
    title: "[[clocks]]",
    doc: "A clock that is skewed or drifting from the start of the run.",
    keys: &[
        required(
            "process",
            Shape::Text,
            "The process whose clock is affected, such as b1, k1 or a client ID.",
        ),
        optional(
            "offset",
            Shape::SignedTime,
            "The wall clock's offset from the true time, such as \"2h\" or \"-90s\".",
        ),
        optional(
            "drift-ppm",
            Shape::Integer(-DRIFT_MAX, DRIFT_MAX),
            "The drift in parts per million. A positive value makes the clocks run fast.",
        ),
    ],
};

pub(crate) const EXPECT: TableSpec = TableSpec {
    title: "[expect]",
    doc: "The expected result. Every check that affects the verdict must pass unless it is listed \
          here.",
    keys: &[
        optional("violated", CHECK_NAMES, "The checks that must be violated."),
        optional("may-violate", CHECK_NAMES, "The checks that are allowed to be violated."),
        optional("holds", CHECK_NAMES, HOLDS),
        optional("counts", Shape::Counts, COUNTS),
        optional("allow", ALLOWANCES, ALLOW),
        optional(
            "custom",
            Shape::List(&Shape::Text),
            "The checks that a Rust test defines. A run without these checks has no verdict.",
        ),
    ],
};

pub(crate) const RULE: TableSpec = TableSpec {
    title: "[[rules]]",
    doc: "An alternative version of the scenario, with different settings and its own expected \
          result.",
    keys: &[
        required("name", Shape::Text, "The alternative's name."),
        required("set", Shape::Settings, "The alternative's settings, in the syntax of --set."),
        optional("violated", CHECK_NAMES, "The checks that must be violated."),
        optional("may-violate", CHECK_NAMES, "The checks that are allowed to be violated."),
        optional("holds", CHECK_NAMES, HOLDS),
        optional("counts", Shape::Counts, COUNTS),
        optional("allow", ALLOWANCES, ALLOW),
    ],
};
