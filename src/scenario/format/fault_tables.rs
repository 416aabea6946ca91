//! The tables that define faults: `[[faults]]`, `[chaos]` and `[[choices]]`.
//! The keys of each kind of fault come from its declaration.

use crate::fault::effect::ACTION_KEYS;
use crate::format::shape::{KeySpec, Shape, TableSpec, optional, required};

/// The maximum clock drift in parts per million.
pub(crate) const DRIFT_MAX: i64 = 500_000;
pub(crate) const SPEEDUP_MAX: i64 = 64;
pub(crate) const TIMES_MAX: i64 = 1_000_000;

pub(crate) const FAULT: TableSpec = TableSpec {
    title: "[[faults]]",
    doc: "A fault, which consists of a time or a condition, exactly one action and an optional duration.",
    keys: FAULT_KEYS.keys.split_at(FAULT_KEYS.len).0,
};

const FAULT_KEYS: &KeyList = &KeyList::EMPTY.with(&[START]).with(ACTION_KEYS).with(&[END]);

const START: &[KeySpec] = &[
    optional("at", Shape::Time, "The time at which the fault fires."),
    optional("after", Shape::Text, crate::parser::trigger::FORMS),
    optional(
        "delay-after",
        Shape::Time,
        "The delay between the `after` event and the fault. Default: 0s.",
    ),
    optional(
        "bounded",
        Shape::Bool,
        "Whether the limits of random faults apply. The fault is then skipped if it would exceed \
         what Kafka tolerates, and a server that lost data restarts only when that is safe. \
         Default: false.",
    ),
];

const END: &[KeySpec] = &[
    optional(
        "restart-after",
        Shape::Time,
        "The time to wait before restarting a stopped process. Default: the process is never \
         restarted.",
    ),
    optional("resume-after", Shape::Time, "The time after which the paused processes resume."),
    optional(
        "heal-after",
        Shape::Time,
        "The duration of the fault. This key applies to network partitions, message loss, delay \
         and duplication, and clock jumps and drift, and to disk, response, permission, password \
         and token faults.",
    ),
    optional("heal", Shape::Keywords(&["never"]), "Declares that the fault or pause never ends."),
];

/// A list of distinct keys that is assembled at compile time.
struct KeyList {
    /// The capacity is the number of keys that a `ValidatedTable` can track.
    keys: [KeySpec; 64],
    len: usize,
}

#[allow(clippy::indexing_slicing, reason = "an invalid index fails at compile time")]
impl KeyList {
    const EMPTY: Self = Self { keys: [optional("", Shape::Bool, ""); 64], len: 0 };

    const fn with(mut self, mut groups: &[&[KeySpec]]) -> Self {
        while let [group, rest @ ..] = groups {
            let mut index = 0;
            while index < group.len() {
                self.insert(group[index]);
                index += 1;
            }
            groups = rest;
        }
        self
    }

    const fn insert(&mut self, key: KeySpec) {
        let mut index = 0;
        while index < self.len {
            // `==` cannot compare strings in a constant.
            if self.keys[index].name.eq_ignore_ascii_case(key.name) {
                return;
            }
            index += 1;
        }
        self.keys[self.len] = key;
        self.len += 1;
    }
}

pub(crate) const CHAOS: TableSpec = TableSpec {
    title: "[chaos]",
    doc: "Random faults. Without `overlap`, they are limited to those that Kafka is designed to \
          tolerate.",
    keys: &[
        optional("from", Shape::Time, "The time at which random faults start. Default: 0s."),
        optional(
            "until",
            Shape::Time,
            "The time by which all random faults have ended. Default: the duration.",
        ),
        optional(
            "every",
            Shape::Time,
            "The mean interval between faults. With `overlap`, the default is the broker session \
             timeout.",
        ),
        optional(
            "lasts",
            Shape::Pair(&Shape::Time),
            "The minimum and maximum duration of a fault. With `overlap`, the default follows the \
             timeouts in force.",
        ),
        optional(
            "overlap",
            Shape::Integer(1, crate::FaultModel::OVERLAP_MAX as i64),
            "The number of faults that can occur before the cluster has recovered. This limit \
             replaces the protection of disks and of the quorum, and `aim` then defaults to all \
             events. Default: 1, unless `every`, `lasts` or `protect` is set.",
        ),
        optional(
            "kinds",
            Shape::List(&Shape::Keywords(crate::CHAOS_KINDS)),
            "The kinds of fault to choose from. A kind that is listed twice is chosen twice as \
             often. Default: crashes, power failures, pauses, network faults and clock faults.",
        ),
        optional(
            "protect",
            Shape::Keywords(&["last-copy", "none"]),
            "The disks to protect from data loss. With \"last-copy\", random faults never destroy \
             a disk that holds the last in-sync replica of a partition. With \"none\", that \
             protection applies only to partitions that have several replicas. Default: \
             \"last-copy\".",
        ),
        optional(
            "swarm",
            Shape::Bool,
            "Whether to disable a different random subset of the fault kinds and clients for each \
             seed (swarm testing). Swarm testing reaches a wider range of states. Default: false.",
        ),
        optional(
            "slow-messages",
            Shape::Bool,
            "Whether to also delay one kind of message on all links about once a second. Each \
             seed picks six kinds. Default: false.",
        ),
        optional(
            "late-requests",
            Shape::Bool,
            "Whether to also delay some requests of brokers by one to three request timeouts. \
             Default: false.",
        ),
        optional(
            "stale-members",
            Shape::Bool,
            "Whether to also make group members miss rebalances, so that they rejoin with \
             outdated ownership. Default: false.",
        ),
        optional(
            "tail",
            Shape::Keywords(&["full", "short"]),
            "How a run ends. With \"short\", only seeds that are divisible by 5 run until \
             `duration`, and the other runs end one second after the faults. Default: \"full\".",
        ),
        optional(
            "aim",
            Shape::List(&Shape::Keywords(crate::CriticalEvent::WORDS)),
            "The classes of event that two thirds of the faults follow within 20ms. Such a fault \
             hits the process of the event or its last peer. Default: no fault is aimed.",
        ),
        optional(
            "speedup",
            Shape::Integer(1, SPEEDUP_MAX),
            "The largest factor by which a seed divides `every` and `lasts`. The factor is a \
             power of two. Default: 1.",
        ),
    ],
};

pub(crate) const CHOICE: TableSpec = TableSpec {
    title: "[[choices]]",
    doc: "A random choice with a fixed outcome.",
    keys: &[required(
        "pin",
        Shape::Text,
        "A random choice and its fixed outcome, such as \"loss b2->b3 fetch-response #17 = \
         drop\". The syntax is the same as for --choose.",
    )],
};
