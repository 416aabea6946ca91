//! The tables that define faults: `[[faults]]`, `[chaos]` and `[[choices]]`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cluster::DRIFT_MAX;
use super::values::{KafkaRelease, OneOrMore, Percent, SignedTime, Size, Time};
use super::words::Word;
use super::words::{Never, Protection};
use crate::model::fault_model::FaultModel;
use crate::model::faults::ChaosKind;
use crate::model::strategy::{CriticalEvent, Tail};
use tribunal_model::event::{ApiKey, DiskFault};

/// A fault, which consists of a time or a condition, exactly one action and an optional duration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct FaultEntry {
    /// The time at which the fault fires.
    pub at: Option<Time>,
    /// The condition after which the fault fires, in one of these forms: "p1 ack 2", "c1 poll 3",
    /// "c1 processed 10", "c1 commit 2", "c1 assigned orders-0", "c1 revoked orders-0", "g1
    /// stable", "g1 generation 3", "b2 leads orders-0", "isr of orders-0 is 1,2", "k2 leads the
    /// quorum", "b1 fenced" or "b1 unfenced". The forms "100 records in orders" and "group packers
    /// is Stable" also work with external clients.
    pub after: Option<String>,
    /// The delay between the `after` event and the fault. Default: 0s.
    pub delay_after: Option<Time>,
    /// Kills these processes. Data already written to disk is not lost.
    #[schemars(extend("x-example" = r#""leader(orders-0)""#))]
    pub crash: Option<OneOrMore>,
    /// Powers off these servers. Data that was not synced is lost.
    pub power_off: Option<OneOrMore>,
    /// Powers off these servers and replaces their disks.
    #[schemars(extend("x-example" = r#""b1""#))]
    pub replace_disk: Option<OneOrMore>,
    /// Starts a controlled shutdown of these servers, or closes these consumers.
    #[schemars(extend("x-example" = r#""b1""#))]
    pub shutdown: Option<OneOrMore>,
    /// Restarts these servers one at a time, using controlled shutdowns. `true` selects all
    /// brokers, and then all controllers.
    #[schemars(extend("x-example" = r#""brokers""#))]
    pub rolling_restart: Option<RollingRestart>,
    /// Restarts these processes if they are down.
    pub restart: Option<OneOrMore>,
    /// Pauses these processes.
    #[schemars(extend("x-example" = r#""b1""#))]
    pub pause: Option<OneOrMore>,
    /// Creates a network partition that drops all messages between two sets of processes.
    #[schemars(extend("x-example" = r#"["b1", ["b2", "b3"]]"#))]
    pub cut: Option<[OneOrMore; 2]>,
    /// Whether `cut` drops only the messages from the first set of processes to the second set.
    /// Default: false.
    pub one_way: Option<bool>,
    /// Makes the network partition intermittent: the links go down and come back up at this
    /// interval.
    pub flap_every: Option<Time>,
    /// Drops a percentage of messages.
    #[schemars(extend("x-example" = r#"{ from = "b1", to = "b2", percent = 10 }"#))]
    pub loss: Option<LinkShare>,
    /// Delays messages.
    #[schemars(extend("x-example" = r#"{ from = "b1", to = "b2", by = "200ms" }"#))]
    pub delay: Option<LinkDelay>,
    /// Delivers a percentage of requests twice.
    #[schemars(extend("x-example" = r#"{ from = "p1", to = "b1", percent = 10 }"#))]
    pub duplicate: Option<LinkShare>,
    /// Injects a fault into the responses that brokers send to clients. "OffsetCommit=drop"
    /// processes the request and then closes the connection, "Produce=2s" delays the response, and
    /// "Produce=NOT_ENOUGH_REPLICAS" rejects the request. You can append these options, separated
    /// by commas: from=2 (start at the second request), times=3 or times=always (default: once),
    /// client=ID, topic=orders or orders-0, and group=ID.
    pub response: Option<String>,
    /// Moves a process's wall clock forward or backward.
    #[schemars(extend("x-example" = r#"{ process = "b1", by = "-2min" }"#))]
    pub clock_jump: Option<ClockJump>,
    /// Changes the rate of a process's clocks.
    #[schemars(extend("x-example" = r#"{ process = "b1", ppm = 100 }"#))]
    pub clock_drift: Option<ClockDrift>,
    /// Injects disk failures.
    #[schemars(extend("x-example" = r#"{ of = "b1", fault = "full" }"#))]
    pub disk: Option<DiskFailure>,
    /// Deletes files from the disk of a server that is down.
    pub lose_file: Option<LostFile>,
    /// Revokes a permission granted in `[[users]]`, such as "shop write topic orders". The
    /// permission is restored when the fault ends.
    pub revoke: Option<String>,
    /// Changes this user's password in the cluster. The user's clients receive the new password
    /// when the fault ends.
    pub change_password: Option<String>,
    /// Issues new certificates that are valid from the time of the fault. The value names the
    /// certificate holders, in the same syntax as the `of` key in `[[certificates]]`.
    pub renew_certificate: Option<String>,
    /// Prevents this user's clients from refreshing their token until the fault ends. The user must
    /// have a `token-lifetime`.
    pub token_outage: Option<String>,
    /// Sends an admin command, in the syntax of `do` in `[[admin]]`.
    #[schemars(extend("x-example" = r#""create-partitions orders 6""#))]
    pub admin: Option<String>,
    /// Changes the `group.protocol` of these consumers to the other protocol, starting with their
    /// next restart.
    pub switch_protocol: Option<OneOrMore>,
    /// Restarts servers one at a time, each with a newer or older Kafka release.
    #[schemars(extend("x-example" = r#"{ to = "4.0" }"#))]
    pub rolling_upgrade: Option<RollingUpgrade>,
    /// Silently drops all traffic of the open connections between two sets of processes. New
    /// connections work.
    pub forget_connections: Option<[OneOrMore; 2]>,
    /// With `forget-connections`, forgets each connection after it has been idle for this long.
    pub idle_timeout: Option<Time>,
    /// Resets the open connections between two sets of processes.
    pub reset_connections: Option<[OneOrMore; 2]>,
    /// The delay between servers in a rolling restart or upgrade. Default: 0s.
    pub pause_between: Option<Time>,
    /// Whether the limits of random faults apply. The fault is then skipped if it would exceed what
    /// Kafka tolerates, and a server that lost data restarts only when that is safe. Default:
    /// false.
    pub bounded: Option<bool>,
    /// The time to wait before restarting a stopped process. Default: the process is never
    /// restarted.
    pub restart_after: Option<Time>,
    /// The time after which the paused processes resume.
    pub resume_after: Option<Time>,
    /// The duration of the fault. This key applies to network partitions, message loss, delay and
    /// duplication, and clock jumps and drift, and to disk, response, permission, password and
    /// token faults.
    pub heal_after: Option<Time>,
    /// Declares that the fault or pause never ends.
    pub heal: Option<Word<Never>>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum RollingRestart {
    All(bool),
    Of(OneOrMore),
}

/// The messages that a fault affects, selected by sender, receiver and percentage.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LinkShare {
    /// The processes that send the messages.
    pub from: OneOrMore,
    /// The processes that receive the messages.
    pub to: OneOrMore,
    /// The percentage of messages to affect.
    pub percent: Percent,
    /// Restricts the fault to the messages of this API. Default: all APIs.
    pub api: Option<Word<ApiKey>>,
    /// Whether to affect the responses of `api` instead of its requests. Default: false.
    pub responses: Option<bool>,
}

/// Delays messages.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LinkDelay {
    /// The processes that send the messages.
    pub from: OneOrMore,
    /// The processes that receive the messages.
    pub to: OneOrMore,
    /// The delay to add to each message.
    pub by: Time,
    /// Delays each message by a random time between `by` and this value. Default: every message is
    /// delayed by `by`.
    pub up_to: Option<Time>,
    /// Restricts the fault to the messages of this API. Default: all APIs.
    pub api: Option<Word<ApiKey>>,
    /// Whether to affect the responses of `api` instead of its requests. Default: false.
    pub responses: Option<bool>,
}

/// Moves a process's wall clock forward or backward.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ClockJump {
    /// The process whose clock jumps.
    #[schemars(with = "String")]
    pub process: OneOrMore,
    /// The amount by which the clock jumps, such as "2h" or "-2h".
    pub by: SignedTime,
}

/// Changes the rate of a process's clocks.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ClockDrift {
    /// The process whose clocks drift.
    #[schemars(with = "String")]
    pub process: OneOrMore,
    /// The drift in parts per million. A positive value makes the clocks run fast.
    #[schemars(range(min = -DRIFT_MAX, max = DRIFT_MAX))]
    pub ppm: i32,
}

/// Injects disk failures.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct DiskFailure {
    /// The servers whose disks fail.
    pub of: OneOrMore,
    /// The kind of failure.
    pub fault: Word<DiskFault>,
    /// The affected files, given as a partition (orders-0), a file name (quorum-state) or a log
    /// directory (d1). `lose-file` also accepts one kind of file in a partition (orders-0/index).
    pub file: Option<String>,
    /// The number of disk operations that fail. Default: all operations until `heal-after`.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub times: Option<u32>,
    /// The extra latency of a stalled disk operation. Default: 500ms.
    pub stall: Option<Time>,
    /// With `fault = "full"`, the total size of the files at which the disk is full. Default: 0.
    pub capacity: Option<Size>,
}

/// Deletes files from the disk of a server that is down.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LostFile {
    /// The server that loses the files.
    #[schemars(with = "String")]
    pub of: OneOrMore,
    /// The affected files, given as a partition (orders-0), a file name (quorum-state) or a log
    /// directory (d1). `lose-file` also accepts one kind of file in a partition (orders-0/index).
    pub file: String,
}

/// Restarts servers one at a time, each with a newer or older Kafka release.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RollingUpgrade {
    /// The Kafka release that each server restarts with.
    pub to: KafkaRelease,
    /// The servers, in the order in which they restart. Default: all brokers, then all controllers.
    pub of: Option<OneOrMore>,
}

/// Random faults. Without `overlap`, they are limited to those that Kafka is designed to tolerate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ChaosTable {
    /// The time at which random faults start. Default: 0s.
    pub from: Option<Time>,
    /// The time by which all random faults have ended. Default: the duration.
    pub until: Option<Time>,
    /// The mean interval between faults. With `overlap`, the default is the broker session timeout.
    pub every: Option<Time>,
    /// The minimum and maximum duration of a fault. With `overlap`, the default follows the
    /// timeouts in force.
    pub lasts: Option<[Time; 2]>,
    /// The number of faults that can occur before the cluster has recovered. This limit replaces
    /// the protection of disks and of the quorum, and `aim` then defaults to all events. Default:
    /// 1, unless `every`, `lasts` or `protect` is set.
    #[schemars(range(min = 1, max = FaultModel::OVERLAP_MAX))]
    pub overlap: Option<u32>,
    /// The kinds of fault to choose from. A kind that is listed twice is chosen twice as often.
    /// Default: crashes, power failures, pauses, network faults and clock faults.
    pub kinds: Option<Vec<Word<ChaosKind>>>,
    /// The disks to protect from data loss. With "last-copy", random faults never destroy a disk
    /// that holds the last in-sync replica of a partition. With "none", that protection applies
    /// only to partitions that have several replicas. Default: "last-copy".
    pub protect: Option<Word<Protection>>,
    /// Whether to disable a different random subset of the fault kinds and clients for each seed
    /// (swarm testing). Swarm testing reaches a wider range of states. Default: false.
    pub swarm: Option<bool>,
    /// Whether to also delay one kind of message on all links about once a second. Each seed picks
    /// six kinds. Default: false.
    pub slow_messages: Option<bool>,
    /// Whether to also delay some requests of brokers by one to three request timeouts. Default:
    /// false.
    pub late_requests: Option<bool>,
    /// Whether to also make group members miss rebalances, so that they rejoin with outdated
    /// ownership. Default: false.
    pub stale_members: Option<bool>,
    /// How a run ends. With "short", only seeds that are divisible by 5 run until `duration`, and
    /// the other runs end one second after the faults. Default: "full".
    pub tail: Option<Word<Tail>>,
    /// The classes of event that two thirds of the faults follow within 20ms. Such a fault hits the
    /// process of the event or its last peer. Default: no fault is aimed.
    #[schemars(extend("items" = { "type": "string", "enum": CriticalEvent::WORDS }))]
    pub aim: Option<Vec<String>>,
    /// The largest factor by which a seed divides `every` and `lasts`. The factor is a power of
    /// two. Default: 1.
    #[schemars(range(min = 1, max = 64))]
    pub speedup: Option<u32>,
}

/// A random choice with a fixed outcome.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ChoiceEntry {
    /// A random choice and its fixed outcome, such as "loss b2->b3 fetch-response #17 = drop". The
    /// syntax is the same as for --choose.
    pub pin: String,
}
