//! The tables that define faults: `[[faults]]`, `[chaos]` and `[[choices]]`.

use crate::format::shape::{Shape, TableSpec, optional, required};
use crate::parser::disk_faults::{DISK_FAULT_NAMES, FILE_SYNTAX};
use crate::parser::messages::MESSAGE_WORDS;

/// The maximum clock drift in parts per million.
pub(crate) const DRIFT_MAX: i64 = 500_000;
pub(crate) const SPEEDUP_MAX: i64 = 64;
pub(crate) const TIMES_MAX: i64 = 1_000_000;

pub(crate) const FAULT: TableSpec = TableSpec {
    title: "[[faults]]",
    doc: "A fault, which consists of a trigger, exactly one action and an optional duration.",
    keys: &[
        optional("at", Shape::Time, "The time at which the fault fires."),
        optional("after", Shape::Text, crate::parser::trigger::FORMS),
        optional(
            "delay-after",
            Shape::Time,
            "The delay between the `after` event and the fault. Default: 0s.",
        ),
        optional(
            "crash",
            Shape::Targets,
            "Kills these processes. Data already written to disk is not lost.",
        ),
        optional(
            "power-off",
            Shape::Targets,
            "Powers off these servers. Data that was not synced is lost.",
        ),
        optional(
            "replace-disk",
            Shape::Targets,
            "Powers off these servers and replaces their disks.",
        ),
        optional(
            "shutdown",
            Shape::Targets,
            "Starts a controlled shutdown of these servers, or closes these consumers.",
        ),
        optional(
            "restart-after",
            Shape::Time,
            "The time to wait before restarting a stopped process. Default: the process is never \
             restarted.",
        ),
        optional(
            "rolling-restart",
            Shape::Bool,
            "Restarts all servers one at a time, using controlled shutdowns.",
        ),
        optional(
            "rolling-upgrade",
            Shape::Table(&UPGRADE),
            "Restarts servers one at a time, each with a newer or older Kafka release.",
        ),
        optional(
            "pause-between",
            Shape::Time,
            "The delay between servers in a rolling restart or upgrade. Default: 0s.",
        ),
        optional(
            "forget-connections",
            Shape::Pair(&Shape::Targets),
            "Silently drops all traffic of the open connections between two sets of processes. \
             New connections work.",
        ),
        optional(
            "idle-timeout",
            Shape::Time,
            "With `forget-connections`, forgets each connection after it has been idle for this \
             long.",
        ),
        optional(
            "reset-connections",
            Shape::Pair(&Shape::Targets),
            "Resets the open connections between two sets of processes.",
        ),
        optional("restart", Shape::Targets, "Restarts these processes if they are down."),
        optional("pause", Shape::Targets, "Pauses these processes."),
        optional("resume-after", Shape::Time, "The time after which the paused processes resume."),
        optional(
            "cut",
            Shape::Pair(&Shape::Targets),
            "Creates a network partition that drops all messages between two sets of processes.",
        ),
        optional(
            "one-way",
            Shape::Bool,
            "Whether `cut` drops only the messages from the first set of processes to the second \
             set. Default: false.",
        ),
        optional(
            "flap-every",
            Shape::Time,
            "Makes the network partition intermittent: the links go down and come back up at this \
             interval.",
        ),
        optional("loss", Shape::Table(&LINK_PERCENT), "Drops a percentage of messages."),
        optional("delay", Shape::Table(&LINK_DELAY), "Delays messages."),
        optional(
            "duplicate",
            Shape::Table(&LINK_PERCENT),
            "Delivers a percentage of requests twice.",
        ),
        optional("response", Shape::Text, crate::parser::response_faults::SYNTAX)
            .formerly("answer"),
        optional(
            "clock-jump",
            Shape::Table(&CLOCK_JUMP),
            "Moves a process's wall clock forward or backward.",
        ),
        optional("clock-drift", Shape::Table(&DRIFT), "Changes the rate of a process's clocks."),
        optional("disk", Shape::Table(&DISK_FAULT), "Injects disk failures."),
        optional(
            "lose-file",
            Shape::Table(&LOSE_FILE),
            "Deletes files from the disk of a server that is down.",
        ),
        optional(
            "revoke",
            Shape::Text,
            "Revokes a permission granted in [[users]], such as \"shop write topic orders\". The \
             permission is restored when the fault ends.",
        ),
        optional(
            "change-password",
            Shape::Text,
            "Changes this user's password in the cluster. The user's clients receive the new \
             password when the fault ends.",
        ),
        optional(
            "renew-certificate",
            Shape::Text,
            "Issues new certificates that are valid from the time of the fault. The value names \
             the certificate holders, in the same syntax as the `of` key in [[certificates]].",
        ),
        optional(
            "token-outage",
            Shape::Text,
            "Prevents this user's clients from refreshing their token until the fault ends. The \
             user must have a `token-lifetime`.",
        ),
        optional(
            "admin",
            Shape::Text,
            "Sends an admin command, in the syntax of `do` in [[admin]].",
        ),
        optional(
            "switch-protocol",
            Shape::Targets,
            "Changes the `group.protocol` of these consumers to the other protocol, starting with \
             their next restart.",
        ),
        optional(
            "bounded",
            Shape::Bool,
            "Whether the limits of random faults apply. The fault is then skipped if it would \
             exceed what Kafka tolerates, and a server that lost data restarts only when that is \
             safe. Default: false.",
        ),
        optional(
            "heal-after",
            Shape::Time,
            "The duration of the fault. This key applies to network partitions, message loss, \
             delay and duplication, and clock jumps and drift, and to disk, response, permission, \
             password and token faults.",
        ),
        optional(
            "heal",
            Shape::Keywords(&["never"]),
            "Declares that the fault or pause never ends.",
        ),
    ],
};

pub(crate) const LINK_PERCENT: TableSpec = TableSpec {
    title: "`loss` or `duplicate`",
    doc: "The messages that the fault affects, selected by sender, receiver and percentage.",
    keys: &[
        required("from", Shape::Targets, "The processes that send the messages."),
        required("to", Shape::Targets, "The processes that receive the messages."),
        required("percent", Shape::Percent, "The percentage of messages to affect."),
        optional(
            "api",
            Shape::Keywords(MESSAGE_WORDS),
            "Restricts the fault to the messages of this API. Default: all APIs.",
        ),
        optional(
            "responses",
            Shape::Bool,
            "Whether to affect the responses of `api` instead of its requests. Default: false.",
        ),
    ],
};

pub(crate) const LINK_DELAY: TableSpec = TableSpec {
    title: "`delay`",
    doc: "A delay for messages, which are selected by sender and receiver.",
    keys: &[
        required("from", Shape::Targets, "The processes that send the messages."),
        required("to", Shape::Targets, "The processes that receive the messages."),
        required("by", Shape::Time, "The delay to add to each message."),
        optional(
            "up-to",
            Shape::Time,
            "Delays each message by a random time between `by` and this value. Default: every \
             message is delayed by `by`.",
        ),
        optional(
            "api",
            Shape::Keywords(MESSAGE_WORDS),
            "Restricts the fault to the messages of this API. Default: all APIs.",
        ),
        optional(
            "responses",
            Shape::Bool,
            "Whether to affect the responses of `api` instead of its requests. Default: false.",
        ),
    ],
};

pub(crate) const CLOCK_JUMP: TableSpec = TableSpec {
    title: "`clock-jump`",
    doc: "A sudden change of a process's wall clock.",
    keys: &[
        required("process", Shape::Target, "The process whose clock jumps."),
        required(
            "by",
            Shape::SignedTime,
            "The amount by which the clock jumps, such as \"2h\" or \"-2h\".",
        ),
    ],
};

pub(crate) const DRIFT: TableSpec = TableSpec {
    title: "`clock-drift`",
    doc: "Makes a process's clocks run too fast or too slow.",
    keys: &[
        required("process", Shape::Target, "The process whose clocks drift."),
        required(
            "ppm",
            Shape::Integer(-DRIFT_MAX, DRIFT_MAX),
            "The drift in parts per million. A positive value makes the clocks run fast.",
        ),
    ],
};

pub(crate) const DISK_FAULT: TableSpec = TableSpec {
    title: "`disk`",
    doc: "A disk failure on one or more servers.",
    keys: &[
        required("of", Shape::Targets, "The servers whose disks fail."),
        required("fault", Shape::Keywords(DISK_FAULT_NAMES), "The kind of failure."),
        optional("file", Shape::Text, FILE_SYNTAX),
        optional(
            "times",
            Shape::Integer(1, TIMES_MAX),
            "The number of disk operations that fail. Default: all operations until `heal-after`.",
        ),
        optional(
            "stall",
            Shape::Time,
            "The extra latency of a stalled disk operation. Default: 500ms.",
        ),
        optional(
            "capacity",
            Shape::Size,
            "With `fault = \"full\"`, the total size of the files at which the disk is full. \
             Default: 0.",
        ),
    ],
};

pub(crate) const UPGRADE: TableSpec = TableSpec {
    title: "`rolling-upgrade`",
    doc: "The release to install, and the servers that get it.",
    keys: &[
        required("to", Shape::Release, "The Kafka release that each server restarts with."),
        optional(
            "of",
            Shape::Targets,
            "The servers, in the order in which they restart. Default: all brokers, then all \
             controllers.",
        ),
    ],
};

pub(crate) const LOSE_FILE: TableSpec = TableSpec {
    title: "`lose-file`",
    doc: "The files to delete from a server's disk before the server restarts.",
    keys: &[
        required("of", Shape::Target, "The server that loses the files."),
        required("file", Shape::Text, FILE_SYNTAX),
    ],
};

pub(crate) const CHAOS: TableSpec = TableSpec {
    title: "[chaos]",
    doc: "Random faults. Without `overlap`, they are limited to those that Kafka is designed to \
          tolerate.",
    keys: &[
        optional("from", Shape::Time, "The time at which random faults start. Default: 0s."),
        required("until", Shape::Time, "The time by which all random faults have ended."),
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
             events.",
        ),
        required(
            "kinds",
            Shape::List(&Shape::Keywords(crate::CHAOS_KINDS)),
            "The kinds of fault to choose from. A kind that is listed twice is chosen twice as \
             often.",
        ),
        optional(
            "protect",
            Shape::Keywords(&["last-copy", "none"]),
            "The disks to protect from data loss. With \"last-copy\", random faults never destroy \
             a disk that holds the last in-sync replica of a partition. With \"none\", that \
             protection applies only to partitions that have several replicas. Default: \
             \"last-copy\".",
        )
        .formerly("spare"),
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
