//! Declares every kind of fault, with its keys, its stored notation and its sentence.
//!
//! Two crates expand the declarations. The scenario crate derives the typed `Effect`, its parser,
//! its schema and its writers (`src/scenario/fault/effect.rs`, which also imports the types that
//! are named here). This crate derives the sentences, because a saved trace contains only the
//! notation. The writer and the decoder of a notation therefore use the same pattern.
//!
//! | clause | content |
//! |---|---|
//! | `keys` | The key of the action in `[[faults]]`, followed by any keys that only modify it. |
//! | `fields` | The typed values, each with its key. `fault/values.rs` lists the types. |
//! | `targets` | The fields of `FaultKind`, which every front end reads. |
//! | `reject`, `check` | A key with a condition that makes it invalid, or a validation function. |
//! | `random` | The values of `{kind}`, if several kinds of random fault have this effect. |
//! | `notation` | The patterns of the stored notation, each with its sentence. |
//!
//! # Notation
//!
//! **The notation is part of the trace hash, so an existing pattern must never change.** A fault is
//! stored with the first `Scripted` or `Random` pattern whose condition holds and whose
//! placeholders all have a value. A placeholder is `{targets}`, `{peers}` or a field. It keeps the
//! spelling of the scenario file, unless it begins with `=`.
//!
//! The decoder uses the matching pattern that has the most literal text. A `Special` pattern is
//! never written, and gives some values of another pattern a better sentence.
//!
//! # Sentences
//!
//! Sentences can be reworded. `[is|are]` agrees with the targets, and `{by:time}` applies one of
//! the formats in `narration/fault/sentence.rs`.

/// Passes all declarations to the macro `$expand`, in the order in which error messages list them.
/// This macro is not part of any API.
#[doc(hidden)]
#[macro_export]
macro_rules! internal_fault_declarations { ($expand:ident) => { $expand! {

// Several kinds of fault have these keys.
shared {
    const FROM: KeySpec =
        required("from", Shape::Targets, "The processes that send the messages.");
    const TO: KeySpec =
        required("to", Shape::Targets, "The processes that receive the messages.");
    const API: KeySpec =
        optional("api", Shape::Keywords(MESSAGE_WORDS),
            "Restricts the fault to the messages of this API. Default: all APIs.");
    const RESPONSES: KeySpec =
        optional("responses", Shape::Bool,
            "Whether to affect the responses of `api` instead of its requests. Default: false.");
    const PAUSE_BETWEEN: KeySpec =
        optional("pause-between", Shape::Time,
            "The delay between servers in a rolling restart or upgrade. Default: 0s.");
    const LINK_PERCENT: TableSpec = TableSpec {
        title: "`loss` or `duplicate`",
        doc: "The messages that the fault affects, selected by sender, receiver and percentage.",
        keys: &[
            FROM,
            TO,
            required("percent", Shape::Percent, "The percentage of messages to affect."),
            API,
            RESPONSES,
        ],
    };
}

Crash {
    keys [
        optional("crash", Shape::Targets,
            "Kills these processes. Data already written to disk is not lost."),
    ];
    targets Value, allowed Any, client_ids Any, ending Restart, bounds Limited;
    random ["crash", "client-crash", "producer-crash"];
    notation {
        Scripted "crash {targets}" | Random "{kind} {targets}" => "{targets} [crashes|crash]";
    }
}

PowerOff {
    keys [
        optional("power-off", Shape::Targets,
            "Powers off these servers. Data that was not synced is lost."),
    ];
    targets Value, allowed Server, client_ids Never, ending Restart, bounds Limited;
    notation {
        Scripted "power off {targets}" | Random "power-off {targets}"
            => "{targets} [loses|lose] power";
    }
}

ReplaceDisk {
    keys [
        optional("replace-disk", Shape::Targets,
            "Powers off these servers and replaces their disks."),
    ];
    targets Value, allowed Server, client_ids Never, ending Restart, bounds Limited;
    notation {
        Scripted "replace the disk of {targets}" | Random "replace-disk {targets}"
            => "{targets} [loses its disk|lose their disks]";
    }
}

ShutDown {
    keys [
        optional("shutdown", Shape::Targets,
            "Starts a controlled shutdown of these servers, or closes these consumers."),
    ];
    targets Value, allowed Closable, client_ids Never, ending Restart, bounds Limited;
    random ["shutdown", "client-close"];
    notation {
        Scripted "shut down {targets}" | Random "{kind} {targets}" => "{targets} [shuts|shut] down";
    }
}

RollingRestart {
    keys [
        optional("rolling-restart", Shape::Bool,
            "Restarts all servers one at a time, using controlled shutdowns."),
        PAUSE_BETWEEN,
    ];
    fields { between: Duration = "pause-between" }
    targets None, allowed Server, client_ids Never, ending None, bounds Rejected;
    notation {
        Scripted "restart all servers in turn" if between == Duration::ZERO
            => "all servers restart one at a time";
        Scripted "restart all servers in turn, pause {=between} between two"
            => "all servers restart one at a time, {between:time} apart";
    }
}

Restart {
    keys [optional("restart", Shape::Targets, "Restarts these processes if they are down.")];
    targets Value, allowed Down, client_ids Known, ending None, bounds Rejected;
    notation { Scripted "restart {targets}" => "{targets} [restarts|restart]"; }
}

Pause {
    keys [optional("pause", Shape::Targets, "Pauses these processes.")];
    targets Value, allowed Any, client_ids Any, ending Resume, bounds Limited;
    random ["pause", "client-pause"];
    notation {
        Scripted "pause {targets}" | Random "{kind} {targets}" => "{targets} [is|are] paused";
    }
}

Cut {
    keys [
        optional("cut", Shape::Pair(&Shape::Targets),
            "Creates a network partition that drops all messages between two sets of processes."),
        optional("one-way", Shape::Bool,
            "Whether `cut` drops only the messages from the first set of processes to the second \
             set. Default: false."),
        optional("flap-every", Shape::Time,
            "Makes the network partition intermittent: the links go down and come back up at this \
             interval."),
    ];
    fields { one_way: bool = "one-way", flap: Option<Duration> = "flap-every" }
    targets Pair, allowed Any, client_ids Any, ending Heal, bounds Ordered;
    reject "flap-every" if flap.is_some_and(|every| every < Duration::from_millis(1))
        => "`flap-every` must be at least 1ms";
    random ["cut", "cut-one-way", "cut-brokers", "glitch", "isolate member"];
    notation {
        Scripted "cut {targets} -> {peers}, on and off every {flap}" if one_way
            => "the links from {targets} to {peers} alternate between down and up every \
                {flap:time}";
        Scripted "cut {targets} | {peers}, on and off every {flap}"
        | Random "flap every {flap} {targets} | {peers}"
            => "the links that connect {targets} to {peers} alternate between down and up every \
                {flap:time}";
        Scripted "cut {targets} -> {peers}" | Random "{kind} {targets} -> {peers}" if one_way
            => "messages from {targets} to {peers} are dropped";
        Scripted "cut {targets} | {peers}" | Random "{kind} {targets} | {peers}"
            => "{targets} [is|are] partitioned from {peers}";
    }
}

Loss {
    keys [optional("loss", Shape::Table(&LINK_PERCENT), "Drops a percentage of messages.")];
    fields { rate: Rate = "percent", only: Option<MessageSpec> = "api" }
    targets FromTo, allowed Any, client_ids Any, ending Heal, bounds Ordered;
    reject "percent" if rate.ppm == 0 => "`percent` of `loss` must be greater than zero";
    notation {
        Scripted "lose {rate}%{only} of {targets} -> {peers}"
        | Random "loss {rate}% {targets} -> {peers}"
            => "{rate}% of the {only:messages} from {targets} to {peers} are dropped";
        Special "lose 100%{only} of {targets} -> {peers}"
            => "all {only:messages} from {targets} to {peers} are dropped";
    }
}

Delay {
    keys [
        optional("delay", Shape::Table(&TableSpec {
            title: "`delay`",
            doc: "A delay for messages, which are selected by sender and receiver.",
            keys: &[
                FROM,
                TO,
                required("by", Shape::Time, "The delay to add to each message."),
                optional("up-to", Shape::Time,
                    "Delays each message by a random time between `by` and this value. Default: \
                     every message is delayed by `by`."),
                API,
                RESPONSES,
            ],
        }), "Delays messages."),
    ];
    fields {
        only: Option<MessageSpec> = "api",
        by: Duration = "by",
        up_to: Option<Duration> = "up-to"
    }
    targets FromTo, allowed Any, client_ids Any, ending Heal, bounds Ordered;
    reject "up-to" if up_to.is_some_and(|max| max <= by) => "`up-to` must be longer than `by`";
    reject "delay" if up_to.is_none() && by == Duration::ZERO => "`by` must be greater than zero";
    random ["delay", "delay-message", "late", "jitter", "slow"];
    notation {
        Scripted "delay{only} {targets} -> {peers} by {by} to {up_to}"
            => "{only:messages} from {targets} to {peers} are delayed by {by:time} to {up_to:time}";
        Special "delay{only} {targets} -> {peers} by 0s to {up_to}"
        | Random "{kind}{only} up to {up_to} {targets} -> {peers}"
            => "{only:messages} from {targets} to {peers} are delayed by up to {up_to:time}";
        Scripted "delay{only} {targets} -> {peers} by {by}"
        | Random "{kind}{only} {by} {targets} -> {peers}"
            => "{only:messages} from {targets} to {peers} are delayed by {by:time}";
    }
}

Duplicate {
    keys [
        optional("duplicate", Shape::Table(&LINK_PERCENT),
            "Delivers a percentage of requests twice."),
    ];
    fields { rate: Rate = "percent", only: Option<MessageSpec> = "api" }
    targets FromTo, allowed Any, client_ids Any, ending Heal, bounds Ordered;
    reject "percent" if rate.ppm == 0 => "`percent` of `duplicate` must be greater than zero";
    // A request can arrive twice if the client resends it on another connection, but a server sends
    // each response only once.
    reject "duplicate" if only.is_some_and(|only| only.is_response)
        => "only requests can be duplicated";
    notation {
        Scripted "duplicate {rate}%{only} of {targets} -> {peers}"
        | Random "duplicate {rate}% {targets} -> {peers}"
            => "{rate}% of the {only:requests} from {targets} to {peers} are delivered twice";
    }
}

Response {
    keys [optional("response", Shape::Text, RESPONSE_SYNTAX)];
    fields { response: ResponseFault = "response" }
    targets None, allowed Any, client_ids Never, ending Heal, bounds Rejected;
    notation { Scripted "answer {response}" => "{response:response}"; }
}

ClockJump {
    keys [
        optional("clock-jump", Shape::Table(&TableSpec {
            title: "`clock-jump`",
            doc: "A sudden change of a process's wall clock.",
            keys: &[
                required("process", Shape::Target, "The process whose clock jumps."),
                required("by", Shape::SignedTime,
                    "The amount by which the clock jumps, such as \"2h\" or \"-2h\"."),
            ],
        }), "Moves a process's wall clock forward or backward."),
    ];
    fields { by: ClockOffset = "by" }
    targets Field("process"), allowed One, client_ids Never, ending Undo, bounds Ordered;
    notation {
        Scripted "jump the clock of {targets} by {by}" | Random "clock-jump {targets} by {by}"
            => "the clock of {targets} is set forward by {by:time}";
        Special "jump the clock of {targets} by -{by}" | Special "clock-jump {targets} by -{by}"
            => "the clock of {targets} is set back by {by:time}";
    }
}

ClockDrift {
    keys [
        optional("clock-drift", Shape::Table(&TableSpec {
            title: "`clock-drift`",
            doc: "Makes a process's clocks run too fast or too slow.",
            keys: &[
                required("process", Shape::Target, "The process whose clocks drift."),
                required("ppm", Shape::Integer(-DRIFT_MAX, DRIFT_MAX),
                    "The drift in parts per million. A positive value makes the clocks run fast."),
            ],
        }), "Changes the rate of a process's clocks."),
    ];
    fields { ppm: i32 = "ppm" }
    targets Field("process"), allowed One, client_ids Never, ending Heal, bounds Ordered;
    notation {
        Scripted "drift the clocks of {targets} by {ppm} ppm"
        | Random "clock-drift {targets} by {ppm}ppm"
            => "the clock of {targets} runs {ppm} ppm fast";
        Special "drift the clocks of {targets} by -{ppm} ppm"
        | Special "clock-drift {targets} by -{ppm}ppm"
            => "the clock of {targets} runs {ppm} ppm slow";
    }
}

Disk {
    keys [
        optional("disk", Shape::Table(&TableSpec {
            title: "`disk`",
            doc: "A disk failure on one or more servers.",
            keys: &[
                required("of", Shape::Targets, "The servers whose disks fail."),
                required("fault", Shape::Keywords(DISK_FAULT_NAMES), "The kind of failure."),
                optional("file", Shape::Text, FILE_SYNTAX),
                optional("times", Shape::Integer(1, TIMES_MAX),
                    "The number of disk operations that fail. Default: all operations until \
                     `heal-after`."),
                optional("stall", Shape::Time,
                    "The extra latency of a stalled disk operation. Default: 500ms."),
                optional("capacity", Shape::Size,
                    "With `fault = \"full\"`, the total size of the files at which the disk is \
                     full. Default: 0."),
            ],
        }), "Injects disk failures."),
    ];
    fields {
        failure: DiskFault = "fault",
        file: Option<FileSpec> = "file",
        stall: Option<Duration> = "stall",
        times: Option<u32> = "times",
        capacity: Option<Size> = "capacity"
    }
    targets Field("of"), allowed Server, client_ids Never, ending Heal, bounds Limited;
    check check_disk_fault;
    notation {
        Scripted "disk of {targets}: full at {=capacity} bytes"
            => "[the|each] disk of {targets} is limited to {capacity} bytes";
        Scripted "disk of {targets}: {failure} on {file} once" if times == Some(1)
            => "[the|each] disk of {targets} {failure:disk} (once, in {file})";
        Scripted "disk of {targets}: {failure} on {file} {=times} times"
            => "[the|each] disk of {targets} {failure:disk} ({times} times, in {file})";
        Scripted "disk of {targets}: {failure} on {file}"
            => "[the|each] disk of {targets} {failure:disk} (in {file})";
        Scripted "disk of {targets}: {failure} once" if times == Some(1)
            => "[the|each] disk of {targets} {failure:disk} (once)";
        Scripted "disk of {targets}: {failure} {=times} times"
            => "[the|each] disk of {targets} {failure:disk} ({times} times)";
        Scripted "disk of {targets}: {failure}" | Random "{failure} {targets}"
            => "[the|each] disk of {targets} {failure:disk}";
    }
}

LoseFile {
    keys [
        optional("lose-file", Shape::Table(&TableSpec {
            title: "`lose-file`",
            doc: "The files to delete from a server's disk before the server restarts.",
            keys: &[
                required("of", Shape::Target, "The server that loses the files."),
                required("file", Shape::Text, FILE_SYNTAX),
            ],
        }), "Deletes files from the disk of a server that is down."),
    ];
    fields { file: FileSpec = "file" }
    targets Field("of"), allowed Named, client_ids Never, ending None, bounds Rejected;
    notation {
        Scripted "lose {file} of {targets}" => "{file} is deleted from the disk of {targets}";
    }
}

Revoke {
    keys [
        optional("revoke", Shape::Text,
            "Revokes a permission granted in [[users]], such as \"shop write topic orders\". The \
             permission is restored when the fault ends."),
    ];
    fields { acls: Vec<Acl> = "revoke" }
    targets None, allowed Any, client_ids Never, ending Heal, bounds Ordered;
    notation {
        Scripted "revoke the right of {acls.user} to {acls.permission}"
        | Random "revoke {acls.user} {acls.permission}"
            => "the user {acls.user} loses the permission to {acls.permission}";
    }
}

ChangePassword {
    keys [
        optional("change-password", Shape::Text,
            "Changes this user's password in the cluster. The user's clients receive the new \
             password when the fault ends."),
    ];
    fields { user: User = "change-password" }
    targets None, allowed Any, client_ids Never, ending Heal, bounds Rejected;
    notation {
        Scripted "change the password of {user}"
            => "the password of {user} changes, and its clients keep the old password";
    }
}

RenewCertificates {
    keys [
        optional("renew-certificate", Shape::Text,
            "Issues new certificates that are valid from the time of the fault. The value names \
             the certificate holders, in the same syntax as the `of` key in [[certificates]]."),
    ];
    fields { holders: Vec<Holder> = "renew-certificate" }
    targets None, allowed Any, client_ids Never, ending None, bounds Rejected;
    notation {
        Scripted "renew the certificate of {holders}"
            => "{holders} [receives a new certificate|receive new certificates]";
    }
}

TokenOutage {
    keys [
        optional("token-outage", Shape::Text,
            "Prevents this user's clients from refreshing their token until the fault ends. The \
             user must have a `token-lifetime`."),
    ];
    fields { user: User = "token-outage" }
    targets None, allowed Any, client_ids Never, ending Heal, bounds Rejected;
    check check_token_outage;
    notation {
        Scripted "stop issuing tokens to {user}"
            => "the identity provider issues no tokens to {user}";
    }
}

Admin {
    keys [
        optional("admin", Shape::Text,
            "Sends an admin command, in the syntax of `do` in [[admin]]."),
    ];
    fields { command: Command = "admin" }
    targets None, allowed Any, client_ids Never, ending None, bounds Ordered;
    notation { Scripted "{command}" | Random "{command}" => "{command:command}"; }
}

SwitchProtocol {
    keys [
        optional("switch-protocol", Shape::Targets,
            "Changes the `group.protocol` of these consumers to the other protocol, starting with \
             their next restart."),
    ];
    targets Value, allowed Closable, client_ids Never, ending None, bounds Ordered;
    check check_protocol_switch;
    notation {
        Scripted "switch the group protocol of {targets}" | Random "switch-protocol {targets}"
            => "{targets} [is|are] configured with the other group.protocol";
    }
}

RollingUpgrade {
    keys [
        optional("rolling-upgrade", Shape::Table(&TableSpec {
            title: "`rolling-upgrade`",
            doc: "The release to install, and the servers that get it.",
            keys: &[
                required("to", Shape::Release, "The Kafka release that each server restarts with."),
                optional("of", Shape::Targets,
                    "The servers, in the order in which they restart. Default: all brokers, then \
                     all controllers."),
            ],
        }), "Restarts servers one at a time, each with a newer or older Kafka release."),
        PAUSE_BETWEEN,
    ];
    fields { release: Release = "to", between: Duration = "pause-between" }
    targets Field("of"), allowed Server, client_ids Never, ending None, bounds Rejected;
    notation {
        Scripted "restart {targets} in turn with Kafka {release}" if between == Duration::ZERO
            => "{targets} [restarts|restart one at a time] with Kafka {release}";
        Scripted "restart {targets} in turn with Kafka {release}, pause {=between} between two"
            => "{targets} [restarts|restart one at a time] with Kafka {release}, {between:time} \
                apart";
        Scripted "restart all servers in turn with Kafka {release}" if between == Duration::ZERO
            => "all servers restart one at a time with Kafka {release}";
        Scripted "restart all servers in turn with Kafka {release}, pause {=between} between two"
            => "all servers restart one at a time with Kafka {release}, {between:time} apart";
    }
}

ForgetConnections {
    keys [
        optional("forget-connections", Shape::Pair(&Shape::Targets),
            "Silently drops all traffic of the open connections between two sets of processes. \
             New connections work."),
        optional("idle-timeout", Shape::Time,
            "With `forget-connections`, forgets each connection after it has been idle for this \
             long."),
    ];
    fields { idle: Option<Duration> = "idle-timeout" }
    targets Pair, allowed Any, client_ids Any, ending None, bounds Rejected;
    notation {
        Scripted "forget the connections {targets} | {peers} after {idle} without traffic"
            => "the network forgets connections of {targets} to {peers} after {idle:time} without \
                traffic";
        Scripted "forget the connections {targets} | {peers}"
            => "the network forgets the open connections of {targets} to {peers}";
    }
}

ResetConnections {
    keys [
        optional("reset-connections", Shape::Pair(&Shape::Targets),
            "Resets the open connections between two sets of processes."),
    ];
    targets Pair, allowed Any, client_ids Any, ending None, bounds Ordered;
    notation {
        Scripted "reset the connections {targets} | {peers}"
        | Random "reset-connections {targets} | {peers}"
            => "the connections of {targets} to {peers} are reset";
    }
}

} } }
