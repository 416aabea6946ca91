//! The tables of faults: `[[faults]]`, `[chaos]` and `[[choices]]`.

use crate::scenario::format::shape::{Shape, TableSpec, may, must};
use crate::scenario::reader::disk_faults::{DISK_WORDS, FILE_FORM};
use crate::scenario::reader::messages::MESSAGE_WORDS;

/// The largest drift in parts per million.
pub(in crate::scenario) const DRIFT_MAX: i64 = 500_000;
pub(in crate::scenario) const TIMES_MAX: i64 = 1_000_000;

pub(in crate::scenario) const FAULT: TableSpec = TableSpec {
    title: "[[faults]]",
    doc: "A fault: when it strikes, one action, and how it ends.",
    keys: &[
        may("at", Shape::Time, "The time."),
        may("after", Shape::Text, crate::scenario::reader::trigger::FORMS),
        may("delay-after", Shape::Time, "The time between that event and the fault. Default: 0s."),
        may("crash", Shape::Side, "Kills these processes. All written data survives."),
        may("power-off", Shape::Side, "Cuts the power of these servers. Data that was not synced is lost."),
        may("replace-disk", Shape::Side, "Cuts the power of these servers and replaces their disks."),
        may("shutdown", Shape::Side, "Begins the controlled shutdown of these servers, or closes these consumers."),
        may("restart-after", Shape::Time, "The time between the end of the processes and their restart. Default: never."),
        may("rolling-restart", Shape::Truth, "Restarts all servers, one after the other, with a controlled shutdown."),
        may("pause-between", Shape::Time, "The pause between two servers of a rolling restart. Default: 0s."),
        may("restart", Shape::Side, "Starts processes that are down."),
        may("pause", Shape::Side, "Pauses these processes."),
        may("resume-after", Shape::Time, "When the paused processes continue."),
        may("cut", Shape::Pair(&Shape::Side), "Drops all messages between two sides."),
        may("one-way", Shape::Truth, "Whether only messages from the first side to the second are dropped. Default: false."),
        may("flap-every", Shape::Time, "The cut comes and goes: it lasts for so long, then the links are whole for so long."),
        may("loss", Shape::Table(&SHARE), "Loses messages."),
        may("delay", Shape::Table(&SLOW), "Delays messages."),
        may("duplicate", Shape::Table(&SHARE), "Delivers requests twice."),
        may("response", Shape::Text, crate::scenario::reader::answers::FORM).formerly("answer"),
        may("clock-jump", Shape::Table(&JUMP), "Moves a wall clock."),
        may("clock-drift", Shape::Table(&DRIFT), "Changes the rate of a process's clocks."),
        may("disk", Shape::Table(&DISK_FAULT), "Makes disks fail."),
        may("lose-file", Shape::Table(&LOSE_FILE), "Removes files from the disk of a server that is down."),
        may("revoke", Shape::Text, "Takes a right of [[users]] away: \"shop write topic orders\". At the end it is given back."),
        may(
            "change-password",
            Shape::Text,
            "Changes the password of this user in the cluster. At the end its clients get the new one.",
        ),
        may(
            "renew-certificate",
            Shape::Text,
            "Gives new certificates, valid from now on, to those that `of` of [[certificates]] can name.",
        ),
        may(
            "heal-after",
            Shape::Time,
            "When a cut, loss, delay, duplication, drift, or a fault of disks, answers, rights or passwords ends.",
        ),
        may("heal", Shape::Words(&["never"]), "The fault or the pause never ends."),
    ],
};

pub(in crate::scenario) const SHARE: TableSpec = TableSpec {
    title: "a loss or duplication",
    doc: "The messages from one side to the other, and the share that is struck.",
    keys: &[
        must("from", Shape::Side, "The senders."),
        must("to", Shape::Side, "The receivers."),
        must("percent", Shape::Percent, "The share in percent."),
        may("api", Shape::Words(MESSAGE_WORDS), "Only messages of this API. Default: all."),
        may("responses", Shape::Truth, "The responses of that API instead of the requests. Default: false."),
    ],
};

pub(in crate::scenario) const SLOW: TableSpec = TableSpec {
    title: "`delay`",
    doc: "The messages from one side to the other, and their delay.",
    keys: &[
        must("from", Shape::Side, "The senders."),
        must("to", Shape::Side, "The receivers."),
        must("by", Shape::Time, "The delay."),
        may("up-to", Shape::Time, "Each message is delayed by another time, from `by` to this. Default: all by the same."),
        may("api", Shape::Words(MESSAGE_WORDS), "Only messages of this API. Default: all."),
        may("responses", Shape::Truth, "The responses of that API instead of the requests. Default: false."),
    ],
};

pub(in crate::scenario) const JUMP: TableSpec = TableSpec {
    title: "`clock-jump`",
    doc: "A wall clock that jumps.",
    keys: &[must("process", Shape::Target, "The process."), must("by", Shape::Shift, "The jump: \"2h\", \"-2h\".")],
};

pub(in crate::scenario) const DRIFT: TableSpec = TableSpec {
    title: "`clock-drift`",
    doc: "Clocks that run too fast or too slow.",
    keys: &[
        must("process", Shape::Target, "The process."),
        must("ppm", Shape::Whole(-DRIFT_MAX, DRIFT_MAX), "How much too fast the clocks run, in parts per million."),
    ],
};

pub(in crate::scenario) const DISK_FAULT: TableSpec = TableSpec {
    title: "`disk`",
    doc: "Disks that fail.",
    keys: &[
        must("of", Shape::Side, "The servers."),
        must("fault", Shape::Words(DISK_WORDS), "The kind of failure."),
        may("file", Shape::Text, FILE_FORM),
        may("times", Shape::Whole(1, TIMES_MAX), "The number of calls that fail. Default: all until `heal-after`."),
        may("stall", Shape::Time, "The additional time of a stalled call. Default: 500ms."),
    ],
};

pub(in crate::scenario) const LOSE_FILE: TableSpec = TableSpec {
    title: "`lose-file`",
    doc: "Files that are missing when their server restarts.",
    keys: &[must("of", Shape::Target, "The server."), must("file", Shape::Text, FILE_FORM)],
};

pub(in crate::scenario) const CHAOS: TableSpec = TableSpec {
    title: "[chaos]",
    doc: "Random faults, within what Kafka promises to survive.",
    keys: &[
        may("from", Shape::Time, "The start. Default: 0s."),
        must("until", Shape::Time, "The end of the last fault."),
        must("every", Shape::Time, "The mean time between two faults."),
        must("lasts", Shape::Pair(&Shape::Time), "The shortest and the longest duration of a fault."),
        must(
            "kinds",
            Shape::List(&Shape::Words(crate::scenario::CHAOS_KINDS)),
            "The kinds to draw from. A kind that is listed twice is drawn twice as often.",
        ),
        may(
            "protect",
            Shape::Words(&["last-copy", "none"]),
            "Which disks lose nothing: that with the last in-sync copy of a partition, or with \"none\" only where the partition has several \
             replicas. Default: \"last-copy\".",
        ).formerly("spare"),
        may(
            "swarm",
            Shape::Truth,
            "Whether each seed leaves out some of the kinds, and some clients. Such runs come into more situations. Default: false.",
        ),
    ],
};

pub(in crate::scenario) const CHOICE: TableSpec = TableSpec {
    title: "[[choices]]",
    doc: "A choice with a pinned answer.",
    keys: &[must("pin", Shape::Text, "The choice in the form of --choose: \"loss b2->b3 fetch-response #17 = drop\".")],
};
