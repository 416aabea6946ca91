//! The English forms of the values in a fault's notation: admin commands, disk failures, roles and
//! triggers. The first matching row applies.

pub(super) type Table = &'static [(&'static str, &'static str)];

/// The cluster can reject an admin command, so these sentences describe only the request.
pub(super) const ADMIN_COMMANDS: Table = &[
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
    ("{x} ack {n}", "{x} receives its {n:ordinal} acknowledgment"),
    ("{x} poll {n}", "{x} receives records for the {n:ordinal} time"),
    ("{x} processed {n}", "{x} processes its {n:ordinal} record"),
    ("{x} commit {n}", "{x} commits offsets for the {n:ordinal} time"),
    ("{x} assigned {y}", "{x} is assigned {y}"),
    ("{x} revoked {y}", "{y} is revoked from {x}"),
    ("{x} stable", "group {x} becomes stable"),
    ("{x} generation {y}", "group {x} reaches generation {y}"),
    ("isr of {x} is {y}", "the ISR of {x} becomes {y}"),
    ("{x} fenced", "{x} is fenced"),
    ("{x} unfenced", "{x} is unfenced"),
];
