//! The tables that describe the cluster: its servers, network, topics and users.

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::values::{Config, KafkaRelease, OneOrMore, SignedTime, Time};
use tribunal_model::ids::{BrokerId, BrokerSet};

/// The maximum number of partitions in a topic.
pub(crate) const PARTITIONS_MAX: u32 = 10_000;
/// More voters would slow the quorum down while adding little fault tolerance.
const VOTERS_MAX: u16 = 7;
/// The maximum clock drift in parts per million.
pub(super) const DRIFT_MAX: i32 = 500_000;

/// The brokers and controllers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ClusterTable {
    /// The number of brokers, which are named b1, b2 and so on.
    #[schemars(range(min = 1, max = 63))]
    pub brokers: u16,
    /// The epoch that brokers give to a new idempotent producer or transactional ID. A producer
    /// needs a new producer ID when its epoch reaches 32767. Default: 0.
    #[schemars(range(min = 0, max = i16::MAX - 1))]
    pub first_producer_epoch: Option<u16>,
    /// The ID of the first broker. With 1001, the brokers are b1001, b1002 and so on. Default: 1.
    #[schemars(range(min = 0, max = BrokerId::MAX))]
    pub first_broker_id: Option<u16>,
    /// The ID of each broker in ascending order, for a cluster whose IDs are not consecutive.
    #[schemars(inner(range(min = 0, max = BrokerId::MAX)))]
    pub broker_ids: Option<Vec<u16>>,
    /// The number of additional brokers that stay off until a `restart` fault starts them. Default:
    /// 0.
    #[schemars(range(min = 0, max = BrokerSet::MAX - 1))]
    pub spare_brokers: Option<u16>,
    /// The number of voters in the metadata quorum, which are named k1, k2 and so on. Default: 1.
    #[schemars(range(min = 1, max = VOTERS_MAX))]
    pub controllers: Option<u16>,
    /// The number of additional controllers that are not voters initially. Default: 0.
    #[schemars(range(min = 0, max = VOTERS_MAX))]
    pub standby_controllers: Option<u16>,
    /// Whether the first brokers also act as the voting controllers (combined mode).
    pub combined: Option<bool>,
    /// The rack of each broker. If there are fewer racks than brokers, the list is repeated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub racks: Vec<String>,
    /// The rack of each controller, starting with the voters. With an empty list, the controllers
    /// are in no rack. Default: they are spread over `racks`.
    pub controller_racks: Option<Vec<String>>,
    /// The Kafka release whose behavior and defaults the cluster follows. Default: the latest
    /// release.
    pub kafka: Option<KafkaRelease>,
    /// The Kafka configuration of all servers, including the topic defaults.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(extend("x-kafka" = "broker"))]
    pub config: Config,
}

/// The settings for an individual server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ServerEntry {
    /// The server's name, such as b4 or k1.
    pub id: String,
    /// The time at which the server first starts. Default: 0s.
    pub start: Option<Time>,
    /// The Kafka release that the server starts with. Default: the release of the cluster.
    pub kafka: Option<KafkaRelease>,
    /// The Kafka configuration of this server, which overrides the configuration in `[cluster]`.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(extend("x-kafka" = "broker"))]
    pub config: Config,
}

/// The network latency.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct NetworkTable {
    /// The minimum and maximum latency of a message. Default: `["0.5ms", "10ms"]`.
    pub latency: Option<[Time; 2]>,
    /// The latency with `randomness = "none"`. Default: 1ms.
    pub latency_quiet: Option<Time>,
    /// The latency overrides between two racks or within one rack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub between: Vec<RackLatency>,
}

/// The latency of messages between two racks, in both directions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RackLatency {
    /// The two racks. To set the latency within a rack, list that rack twice.
    pub racks: [String; 2],
    /// The minimum and maximum latency of a message.
    pub latency: [Time; 2],
    /// The latency with `randomness = "none"`. Default: the minimum latency.
    pub latency_quiet: Option<Time>,
}

/// A group of servers and clients that are located close together. The region's name serves as
/// their rack name and can be used as a fault target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RegionEntry {
    /// The region's name, such as west.
    pub name: String,
    /// The servers and clients in the region, such as `["b1", "k1", "shop"]`.
    pub machines: Vec<String>,
    /// The round-trip (ping) time to each other region, such as { east = "70ms" }. For each pair of
    /// regions, only one region needs to specify the time.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    pub distance: IndexMap<String, Time>,
}

/// The link to another cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LineTable {
    /// The name of the other cluster.
    pub to: String,
    /// The round-trip time between the clusters. Default: the value in the other cluster's file, or
    /// 0s if unset.
    pub distance: Option<Time>,
    /// The name of this cluster. Saved sessions always include this key. Default: the scenario's
    /// name.
    pub from: Option<String>,
}

/// The latency of disk operations.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct DiskTable {
    /// The latency range of an append, truncate, rename or delete operation. Default: `["5us",
    /// "20us"]`.
    pub write: Option<[Time; 2]>,
    /// The write latency with `randomness = "none"`. Default: 10us.
    pub write_quiet: Option<Time>,
    /// The latency range of a read. Default: `["2us", "10us"]`.
    pub read: Option<[Time; 2]>,
    /// The read latency with `randomness = "none"`. Default: 5us.
    pub read_quiet: Option<Time>,
    /// The latency range of a sync. Default: `["200us", "3ms"]`.
    pub sync: Option<[Time; 2]>,
    /// The sync latency with `randomness = "none"`. Default: 500us.
    pub sync_quiet: Option<Time>,
}

/// A clock that is skewed or drifting from the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ClockEntry {
    /// The process whose clock is affected, such as b1, k1 or a client ID.
    pub process: String,
    /// The wall clock's offset from the true time, such as "2h" or "-90s".
    pub offset: Option<SignedTime>,
    /// The drift in parts per million. A positive value makes the clocks run fast.
    #[schemars(range(min = -DRIFT_MAX, max = DRIFT_MAX))]
    pub drift_ppm: Option<i32>,
}

/// A topic that is created at the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct TopicEntry {
    /// The topic's name.
    pub name: String,
    /// The number of partitions. Default: the brokers' `num.partitions`, which is 1.
    #[schemars(range(min = 1, max = PARTITIONS_MAX))]
    pub partitions: Option<u32>,
    /// The number of replicas of each partition. Default: the brokers'
    /// `default.replication.factor`, which is 1.
    #[schemars(range(min = 1, max = 63))]
    pub replication_factor: Option<u16>,
    /// The replica assignment of each partition, with the preferred leader first, such as `[[1, 2,
    /// 3]]`.
    #[schemars(extend("x-example" = "[[1, 2, 3], [2, 3, 1]]"))]
    pub assignment: Option<Vec<Vec<u16>>>,
    /// The Kafka configuration of this topic.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(extend("x-kafka" = "topic"))]
    pub config: Config,
}

/// An admin command that an operator runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct AdminEntry {
    /// The time at which the command runs.
    pub at: Time,
    /// The command to run, in one of these forms: `create-topic NAME partitions=2
    /// replication-factor=3 KEY=VALUE`, `describe-topic NAME`, `delete-topic NAME`,
    /// `create-partitions NAME COUNT`, `reassign NAME-0 to 2,3,4`, `cancel-reassignment NAME-0`,
    /// `elect-preferred NAME-0` or `all`, `elect-unclean NAME-0`, `set topic NAME KEY=VALUE`, `set
    /// broker b1 KEY=VALUE`, `set cluster KEY=VALUE`, `unset …`, `update-feature NAME=WORD`,
    /// `add-voter k4`, `remove-voter k1`, `delete-records NAME-0 to 50`, `describe-quorum`,
    /// `list-topics`, `list-offsets NAME` or `NAME 1s`, `list-groups`, `group-offsets g1`,
    /// `describe-group g1`, `delete-group g1`, `delete-offsets g1 NAME` or `NAME-0`, `reset-offsets
    /// g1 NAME to-earliest`, `to-latest`, `to-offset 5` or `to-timestamp 1s`, `list-transactions`,
    /// `describe-transaction t1`, `terminate-transaction t1`, `describe-producers NAME-0` or
    /// `NAME-0 b2`, `abort-transaction NAME-0 producer=7 epoch=3 coordinator-epoch=0`, `allow USER
    /// write topic NAME`, `deny …`, `remove-allow …`, `remove-deny …`, `list-acls`,
    /// `delete-password USER`.
    pub r#do: String,
}

/// A user and the user's permissions. Defining any user enables the cluster's authorizer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct UserEntry {
    /// The user's name, or `*` for permissions that apply to all users.
    pub name: String,
    /// The operations that the user is allowed to perform, such as "write topic orders",
    /// "read,describe group pack*", "create cluster" or "write transactional-id t1 from 10.0.0.7".
    pub acls: Option<OneOrMore>,
    /// The operations that the user is denied, in the same syntax as `acls`. A deny ACL takes
    /// precedence over any allow ACL.
    pub deny_acls: Option<OneOrMore>,
    /// Whether the user is a super user (`super.users`), who may perform any operation. Default:
    /// false.
    #[serde(rename = "super")]
    pub super_: Option<bool>,
    /// The lifetime of the user's OAuth bearer tokens, which is at least one second. A user with
    /// this key authenticates with SASL/OAUTHBEARER instead of a password.
    pub token_lifetime: Option<Time>,
    /// Whether the user's clients get a new token after 80% of `token-lifetime`. Default: true.
    pub token_refresh: Option<bool>,
}

/// The validity period of a certificate. When a connection is established, each side checks the
/// peer's certificate against its own clock.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CertificateEntry {
    /// The certificate's holder: a server, `brokers`, `controllers`, `servers` or a user. A user
    /// who has a certificate authenticates with that certificate.
    pub of: String,
    /// The start of the validity period, relative to the start of the run. Default: "-365d".
    pub from: Option<SignedTime>,
    /// The end of the validity period, relative to the start of the run. Default: "365d".
    pub until: Option<SignedTime>,
}
