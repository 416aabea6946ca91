//! The tables that define faults: `[[faults]]`, `[chaos]` and `[[choices]]`.

use crate::format::shape::{Shape, TableSpec, may, must};
use crate::reader::disk_faults::{DISK_WORDS, FILE_FORM};
use crate::reader::messages::MESSAGE_WORDS;

/// The maximum clock drift in parts per million.
pub(crate) const DRIFT_MAX: i64 = 500_000;
pub(crate) const SPEEDUP_MAX: i64 = 64;
pub(crate) const TIMES_MAX: i64 = 1_000_000;

pub(crate) const FAULT: TableSpec = TableSpec {
    title: "[[faults]]",
    doc: "A fault, which consists of a trigger, exactly one action and an optional duration.",
    keys: &[
        may("at", Shape::Time, "The time at which the fault fires."),
        may("after", Shape::Text, crate::reader::trigger::FORMS),
        may("delay-after", Shape::Time, "The delay between the `after` event and the fault. Default: 0s."),
        may("crash", Shape::Side, "Kills these processes. Data already written to disk is not lost."),
        may("power-off", Shape::Side, "Powers off these servers. Data that was not synced is lost."),
        may("replace-disk", Shape::Side, "Powers off these servers and replaces their disks."),
        may("shutdown", Shape::Side, "Starts a controlled shutdown of these servers, or closes these consumers."),
        may(
            "restart-after",
            Shape::Time,
            "The time to wait before restarting a stopped process. Default: the process is never restarted.",
        ),
        may("rolling-restart", Shape::Truth, "Restarts all servers one at a time, using controlled shutdowns."),
        may("rolling-upgrade", Shape::Table(&UPGRADE), "Restarts servers one at a time, each with a newer or older Kafka release."),
        may("pause-between", Shape::Time, "The delay between servers in a rolling restart or upgrade. Default: 0s."),
        may(
            "forget-connections",
            Shape::Pair(&Shape::Side),
            "Silently drops all traffic of the open connections between two sets of processes. New connections work.",
        ),
        may(
            "idle-timeout",
            Shape::Time,
            "With `forget-connections`, forgets each connection after it has been idle for this long.",
        ),
        may("restart", Shape::Side, "Restarts these processes if they are down."),
        may("pause", Shape::Side, "Pauses these processes."),
        may("resume-after", Shape::Time, "The time after which the paused processes resume."),
        may("cut", Shape::Pair(&Shape::Side), "Creates a network partition that drops all messages between two sets of processes."),
        may(
            "one-way",
            Shape::Truth,
            "Whether `cut` drops only the messages from the first set of processes to the second set. Default: false.",
        ),
        may(
            "flap-every",
            Shape::Time,
            "Makes the network partition intermittent: the links go down and come back up at this interval.",
        ),
        may("loss", Shape::Table(&SHARE), "Drops a percentage of messages."),
        may("delay", Shape::Table(&SLOW), "Delays messages."),
        may("duplicate", Shape::Table(&SHARE), "Delivers a percentage of requests twice."),
        may("response", Shape::Text, crate::reader::answers::FORM).formerly("answer"),
        may("clock-jump", Shape::Table(&JUMP), "Moves a process's wall clock forward or backward."),
        may("clock-drift", Shape::Table(&DRIFT), "Changes the rate of a process's clocks."),
        may("disk", Shape::Table(&DISK_FAULT), "Injects disk failures."),
        may("lose-file", Shape::Table(&LOSE_FILE), "Deletes files from the disk of a server that is down."),
        may(
            "revoke",
            Shape::Text,
            "Revokes a permission granted in [[users]], such as \"shop write topic orders\". The permission is restored \
             when the fault ends.",
        ),
        may(
            "change-password",
            Shape::Text,
            "Changes this user's password in the cluster. The user's clients receive the new password when the fault \
             ends.",
        ),
        may(
            "renew-certificate",
            Shape::Text,
            "Issues new certificates that are valid from the time of the fault. The value names the certificate holders, \
             in the same syntax as the `of` key in [[certificates]].",
        ),
        may(
            "token-outage",
            Shape::Text,
            "Prevents this user's clients from refreshing their token until the fault ends. The user must have a \
             `token-lifetime`.",
        ),
        may("admin", Shape::Text, "Sends an admin command, in the syntax of `do` in [[admin]]."),
        may(
            "switch-protocol",
            Shape::Side,
            "Changes the `group.protocol` of these consumers to the other protocol, starting with their next restart.",
        ),
        may(
            "bounded",
            Shape::Truth,
            "Whether the limits of random faults apply. The fault is then skipped if it would exceed what Kafka tolerates, and \
             a server that lost data restarts only when that is safe. Default: false.",
        ),
        may(
            "heal-after",
            Shape::Time,
            "The duration of the fault. This key applies to network partitions, message loss, delay and duplication, and \
             clock jumps and drift, and to disk, response, permission, password and token faults.",
        ),
        may("heal", Shape::Words(&["never"]), "Declares that the fault or pause never ends."),
    ],
};

pub(crate) const SHARE: TableSpec = TableSpec {
    title: "`loss` or `duplicate`",
    doc: "The messages that the fault affects, selected by sender, receiver and percentage.",
    keys: &[
        must("from", Shape::Side, "The processes that send the messages."),
        must("to", Shape::Side, "The processes that receive the messages."),
        must("percent", Shape::Percent, "The percentage of messages to affect."),
        may("api", Shape::Words(MESSAGE_WORDS), "Restricts the fault to the messages of this API. Default: all APIs."),
        may("responses", Shape::Truth, "Whether to affect the responses of `api` instead of its requests. Default: false."),
    ],
};

pub(crate) const SLOW: TableSpec = TableSpec {
    title: "`delay`",
    doc: "A delay for messages, which are selected by sender and receiver.",
    keys: &[
        must("from", Shape::Side, "The processes that send the messages."),
        must("to", Shape::Side, "The processes that receive the messages."),
        must("by", Shape::Time, "The delay to add to each message."),
        may(
            "up-to",
            Shape::Time,
            "Delays each message by a random time between `by` and this value. Default: every message is delayed by `by`.",
        ),
        may("api", Shape::Words(MESSAGE_WORDS), "Restricts the fault to the messages of this API. Default: all APIs."),
        may("responses", Shape::Truth, "Whether to affect the responses of `api` instead of its requests. Default: false."),
    ],
};

pub(crate) const JUMP: TableSpec = TableSpec {
    title: "`clock-jump`",
    doc: "A sudden change of a process's wall clock.",
    keys: &[
        must("process", Shape::Target, "The process whose clock jumps."),
        must("by", Shape::Shift, "The amount by which the clock jumps, such as \"2h\" or \"-2h\"."),
    ],
};

pub(crate) const DRIFT: TableSpec = TableSpec {
    title: "`clock-drift`",
    doc: "Makes a process's clocks run too fast or too slow.",
    keys: &[
        must("process", Shape::Target, "The process whose clocks drift."),
        must(
            "ppm",
            Shape::Whole(-DRIFT_MAX, DRIFT_MAX),
            "The drift in parts per million. A positive value makes the clocks run fast.",
        ),
    ],
};

pub(crate) const DISK_FAULT: TableSpec = TableSpec {
    title: "`disk`",
    doc: "A disk failure on one or more servers.",
    keys: &[
        must("of", Shape::Side, "The servers whose disks fail."),
        must("fault", Shape::Words(DISK_WORDS), "The kind of failure."),
        may("file", Shape::Text, FILE_FORM),
        may(
            "times",
            Shape::Whole(1, TIMES_MAX),
            "The number of disk operations that fail. Default: all operations until `heal-after`.",
        ),
        may("stall", Shape::Time, "The extra latency of a stalled disk operation. Default: 500ms."),
        may("capacity", Shape::Size, "With `fault = \"full\"`, the total size of the files at which the disk is full. Default: 0."),
    ],
};

pub(crate) const UPGRADE: TableSpec = TableSpec {
    title: "`rolling-upgrade`",
    doc: "The release to install, and the servers that get it.",
    keys: &[
        must("to", Shape::Release, "The Kafka release that each server restarts with."),
        may("of", Shape::Side, "The servers, in the order in which they restart. Default: all brokers, then all controllers."),
    ],
};

pub(crate) const LOSE_FILE: TableSpec = TableSpec {
    title: "`lose-file`",
    doc: "The files to delete from a server's disk before the server restarts.",
    keys: &[must("of", Shape::Target, "The server that loses the files."), must("file", Shape::Text, FILE_FORM)],
};

pub(crate) const CHAOS: TableSpec = TableSpec {
    title: "[chaos]",
    doc: "Random faults, limited to those that Kafka is designed to tolerate.",
    keys: &[
        may("from", Shape::Time, "The time at which random faults start. Default: 0s."),
        must("until", Shape::Time, "The time by which all random faults have ended."),
        must("every", Shape::Time, "The mean interval between faults."),
        must("lasts", Shape::Pair(&Shape::Time), "The minimum and maximum duration of a fault."),
        must(
            "kinds",
            Shape::List(&Shape::Words(crate::CHAOS_KINDS)),
            "The kinds of fault to choose from. A kind that is listed twice is chosen twice as often.",
        ),
        may(
            "protect",
            Shape::Words(&["last-copy", "none"]),
            "The disks to protect from data loss. With \"last-copy\", random faults never destroy a disk that holds the \
             last in-sync replica of a partition. With \"none\", that protection applies only to partitions that have \
             several replicas. Default: \"last-copy\".",
        )
        .formerly("spare"),
        may(
            "swarm",
            Shape::Truth,
            "Whether to disable a different random subset of the fault kinds and clients for each seed (swarm testing). \
             Swarm testing reaches a wider range of states. Default: false.",
        ),
        may(
            "slow-messages",
            Shape::Truth,
            "Whether to also delay one kind of message on all links about once a second. Each seed picks six kinds. Default: \
             false.",
        ),
        may(
            "tail",
            Shape::Words(&["full", "short"]),
            "How a run ends. With \"short\", only seeds that are divisible by 5 run until `duration`, and the other runs end one \
             second after the faults. Default: \"full\".",
        ),
        may(
            "aim",
            Shape::List(&Shape::Words(crate::CriticalEvent::WORDS)),
            "The classes of event that two thirds of the faults follow within 20ms. Such a fault hits the process of the event \
             or its last peer. Default: no fault is aimed.",
        ),
        may(
            "speedup",
            Shape::Whole(1, SPEEDUP_MAX),
            "The largest factor by which a seed divides `every` and `lasts`. The factor is a power of two. Default: 1.",
        ),
    ],
};

pub(crate) const CHOICE: TableSpec = TableSpec {
    title: "[[choices]]",
    doc: "A random choice with a fixed outcome.",
    keys: &[must(
        "pin",
        Shape::Text,
        "A random choice and its fixed outcome, such as \"loss b2->b3 fetch-response #17 = drop\". The syntax is the \
         same as for --choose.",
    )],
};
