//! The stored notation of each fault and trigger, and its English form.
//!
//! The first matching row applies. The letter of a placeholder gives its type:
//!
//! * `{t}` and `{u}` are lists of targets, and `[is|are]` agrees with `{t}`.
//! * `{d}` and `{e}` are durations.
//! * `{m}` is an optional message type. `{r}` is like `{m}`, for a fault that affects only
//!   requests.
//! * `{k}` is a kind of disk fault, and `{n}` is displayed as an ordinal number.
//! * `{x}`, `{y}` and `{z}` are copied.

pub(super) type Table = &'static [(&'static str, &'static str)];

/// The kinds of random fault that differ from another kind only in how their targets or durations
/// are chosen.
pub(super) const SYNONYMS: Table = &[
    ("client-crash", "crash"),
    ("producer-crash", "crash"),
    ("power-off", "power off"),
    ("replace-disk", "replace the disk of"),
    ("shutdown", "shut down"),
    ("client-close", "shut down"),
    ("client-pause", "pause"),
    ("cut-one-way", "cut"),
    ("cut-brokers", "cut"),
    ("glitch", "cut"),
    ("slow", "jitter"),
    ("late", "delay"),
    ("delay-message", "delay"),
    ("reset-connections", "reset the connections"),
    ("switch-protocol", "switch the group protocol of"),
];

/// The faults that end with a restart.
pub(super) const STOPS: Table = &[
    ("crash {t}", "{t} [crashes|crash]"),
    ("power off {t}", "{t} [loses|lose] power"),
    ("replace the disk of {t}", "{t} [loses its disk|lose their disks]"),
    ("shut down {t}", "{t} [shuts|shut] down"),
];

pub(super) const FLAPS: Table = &[
    (
        "cut {t} | {u}, on and off every {d}",
        "the links that connect {t} to {u} alternate between down and up every {d}",
    ),
    (
        "cut {t} -> {u}, on and off every {d}",
        "the links from {t} to {u} alternate between down and up every {d}",
    ),
    (
        "flap every {d} {t} | {u}",
        "the links that connect {t} to {u} alternate between down and up every {d}",
    ),
];

pub(super) const OTHERS: Table = &[
    ("pause {t}", "{t} [is|are] paused"),
    (
        "restart all servers in turn with Kafka {x}",
        "all servers restart one at a time with Kafka {x}",
    ),
    ("restart all servers in turn", "all servers restart one at a time"),
    ("restart {t} in turn with Kafka {x}", "{t} [restarts|restart one at a time] with Kafka {x}"),
    ("restart {t}", "{t} [restarts|restart]"),
    ("switch the group protocol of {t}", "{t} [is|are] configured with the other group.protocol"),
    ("cut {t} | {u}", "{t} [is|are] partitioned from {u}"),
    ("isolate member {t} | {u}", "{t} [is|are] partitioned from {u}"),
    ("cut {t} -> {u}", "messages from {t} to {u} are dropped"),
    ("lose 100%{m} of {t} -> {u}", "all {m} from {t} to {u} are dropped"),
    ("lose {x}%{m} of {t} -> {u}", "{x}% of the {m} from {t} to {u} are dropped"),
    ("loss {x}% {t} -> {u}", "{x}% of the messages from {t} to {u} are dropped"),
    ("duplicate {x}%{r} of {t} -> {u}", "{x}% of the {r} from {t} to {u} are delivered twice"),
    ("duplicate {x}% {t} -> {u}", "{x}% of the requests from {t} to {u} are delivered twice"),
    ("delay{m} {t} -> {u} by 0s to {d}", "{m} from {t} to {u} are delayed by up to {d}"),
    ("delay{m} {t} -> {u} by {d} to {e}", "{m} from {t} to {u} are delayed by {d} to {e}"),
    ("delay{m} {t} -> {u} by {d}", "{m} from {t} to {u} are delayed by {d}"),
    ("delay{m} {d} {t} -> {u}", "{m} from {t} to {u} are delayed by {d}"),
    ("jitter{m} up to {d} {t} -> {u}", "{m} from {t} to {u} are delayed by up to {d}"),
    (
        "forget the connections {t} | {u} after {d} without traffic",
        "the network forgets connections of {t} to {u} after {d} without traffic",
    ),
    ("forget the connections {t} | {u}", "the network forgets the open connections of {t} to {u}"),
    ("reset the connections {t} | {u}", "the connections of {t} to {u} are reset"),
    ("jump the clock of {t} by -{d}", "the clock of {t} is set back by {d}"),
    ("jump the clock of {t} by {d}", "the clock of {t} is set forward by {d}"),
    ("clock-jump {t} by -{d}", "the clock of {t} is set back by {d}"),
    ("clock-jump {t} by {d}", "the clock of {t} is set forward by {d}"),
    ("drift the clocks of {t} by -{x} ppm", "the clock of {t} runs {x} ppm slow"),
    ("drift the clocks of {t} by {x} ppm", "the clock of {t} runs {x} ppm fast"),
    ("clock-drift {t} by -{x}ppm", "the clock of {t} runs {x} ppm slow"),
    ("clock-drift {t} by {x}ppm", "the clock of {t} runs {x} ppm fast"),
    ("disk of {t}: full at {x} bytes", "[the|each] disk of {t} is limited to {x} bytes"),
    ("disk of {t}: {k} on {x} once", "[the|each] disk of {t} {k} (once, in {x})"),
    ("disk of {t}: {k} on {x} {y} times", "[the|each] disk of {t} {k} ({y} times, in {x})"),
    ("disk of {t}: {k} on {x}", "[the|each] disk of {t} {k} (in {x})"),
    ("disk of {t}: {k} {x}", "[the|each] disk of {t} {k} ({x})"),
    ("disk of {t}: {k}", "[the|each] disk of {t} {k}"),
    ("{k} {t}", "the disk of {t} {k}"),
    ("lose {x} of {t}", "{x} is deleted from the disk of {t}"),
    (
        "change the password of {x}",
        "the password of {x} changes, and its clients keep the old password",
    ),
    ("stop issuing tokens to {x}", "the identity provider issues no tokens to {x}"),
    ("renew the certificate of {t}", "{t} [receives a new certificate|receive new certificates]"),
    ("revoke the right of {x} to {y}", "the user {x} loses the permission to {y}"),
    ("revoke {x} {y}", "the user {x} loses the permission to {y}"),
    // The cluster can reject an admin command, so these sentences describe only the request.
    ("reassign {x} to {y}", "the operator asks to reassign {x} to brokers {y}"),
    ("reassign {x} back", "the operator asks to cancel the reassignment of {x}"),
    ("cancel-reassignment {x}", "the operator asks to cancel the reassignment of {x}"),
    ("elect", "the operator asks to elect the preferred leaders"),
    ("elect-preferred all", "the operator asks to elect the preferred leaders"),
    ("elect-preferred {x}", "the operator asks to elect the preferred leader of {x}"),
    ("elect-unclean {x}", "the operator asks for an unclean leader election for {x}"),
    ("voter {x} joins", "the operator asks to add {x} to the metadata quorum"),
    ("add-voter {x} directory={y}", "the operator asks to add {x} to the metadata quorum"),
    ("add-voter {x}", "the operator asks to add {x} to the metadata quorum"),
    ("voter {x} leaves", "the operator asks to remove {x} from the metadata quorum"),
    ("remove-voter {x} directory={y}", "the operator asks to remove {x} from the metadata quorum"),
    ("remove-voter {x}", "the operator asks to remove {x} from the metadata quorum"),
    ("create-topic {x} {y}", "the operator asks to create the topic {x}"),
    ("create-topic {x}", "the operator asks to create the topic {x}"),
    ("delete-topic {x}", "the operator asks to delete the topic {x}"),
    ("create-partitions {x} {y}", "the operator asks to expand {x} to {y} partitions"),
    ("set topic {x} {y}", "the operator asks to set {y} on the topic {x}"),
    ("delete-records {x} to end", "the operator asks to delete all records of {x}"),
    (
        "delete-records {x} to {y}",
        "the operator asks to delete the records of {x} before offset {y}",
    ),
    (
        "reset-offsets {x} {y} to-{z}",
        "the operator asks to reset the offsets of group {x} for {y} to {z}",
    ),
];

pub(super) const DISK_FAULTS: Table = &[
    ("write-fails", "fails to write"),
    ("read-fails", "fails to read"),
    ("sync-fails", "fails to sync"),
    ("sync-lies", "acknowledges syncs without persisting the data"),
    ("short-read", "returns incomplete reads"),
    ("bit-rot", "returns corrupted data"),
    ("misdirected-write", "writes to the wrong location"),
    ("full", "is full"),
    ("stalls", "is slow"),
];

/// The roles that take a singular verb.
pub(super) const SINGULAR_ROLES: Table = &[
    ("leader({x})", "the leader of {x}"),
    ("follower({x})", "a follower of {x}"),
    ("controller", "the active controller"),
    ("coordinator({x})", "the coordinator of group {x}"),
    ("transaction-coordinator({x})", "the transaction coordinator of {x}"),
    ("owner({x},{y})", "the consumer of {y} in group {x}"),
    ("owner({x} {y})", "the consumer of {y} in group {x}"),
    ("region({x})", "the region {x}"),
];

pub(super) const PLURAL_ROLES: Table = &[
    ("followers({x})", "the followers of {x}"),
    ("controllers", "the controllers"),
    ("brokers", "the brokers"),
    ("servers", "the servers"),
    ("voters-but-leader", "the followers in the metadata quorum"),
    ("rack({x})", "the servers in rack {x}"),
    ("members({x})", "the members of group {x}"),
];

/// The triggers that are not already a clause, as `b2 leads orders-0` is.
pub(super) const TRIGGERS: Table = &[
    // These rows come first, because a group or a topic can have a name such as `ack` or `stable`.
    ("group {x} is {y}", "group {x} enters the state {y}"),
    ("{x} in {y}", "{y} contains {x}"),
    ("{x} ack {n}", "{x} receives its {n} acknowledgment"),
    ("{x} poll {n}", "{x} receives records for the {n} time"),
    ("{x} processed {n}", "{x} processes its {n} record"),
    ("{x} commit {n}", "{x} commits offsets for the {n} time"),
    ("{x} assigned {y}", "{x} is assigned {y}"),
    ("{x} revoked {y}", "{y} is revoked from {x}"),
    ("{x} stable", "group {x} becomes stable"),
    ("{x} generation {y}", "group {x} reaches generation {y}"),
    ("isr of {x} is {y}", "the ISR of {x} becomes {y}"),
    ("{x} fenced", "{x} is fenced"),
    ("{x} unfenced", "{x} is unfenced"),
];
