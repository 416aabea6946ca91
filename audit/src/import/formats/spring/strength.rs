//! Compares values of the client settings that decide whether records are lost, skipped or
//! duplicated.

use tribunal_core::config::Owner;

use crate::import::inventory::{ClientFile, last_entry};

pub(super) struct DecidingKey {
    pub owner: Owner,
    pub name: &'static str,
    default: &'static str,
    /// The endings of custom properties that probably hold this setting, in lowercase and without
    /// separators.
    pub endings: &'static [&'static str],
}

const fn key(
    owner: Owner,
    name: &'static str,
    default: &'static str,
    endings: &'static [&'static str],
) -> DecidingKey {
    DecidingKey { owner, name, default, endings }
}

pub(super) static DECIDING_KEYS: [DecidingKey; 8] = [
    key(Owner::Producer, "acks", "all", &["acks", "ack", "acklevel", "ackslevel", "acksmode"]),
    key(
        Owner::Producer,
        "enable.idempotence",
        "true",
        &["idempotence", "idempotent", "idempotenceenabled"],
    ),
    key(Owner::Producer, "retries", "1", &["producerretries", "kafkaretries"]),
    key(Owner::Producer, "delivery.timeout.ms", "120000", &["deliverytimeoutms"]),
    key(
        Owner::Consumer,
        "enable.auto.commit",
        "false",
        &["autocommit", "autocommitenable", "autocommitenabled"],
    ),
    key(Owner::Consumer, "auto.offset.reset", "latest", &["offsetreset"]),
    key(Owner::Consumer, "isolation.level", "read_uncommitted", &["isolationlevel"]),
    key(Owner::Consumer, "session.timeout.ms", "45000", &["sessiontimeoutms"]),
];

impl DecidingKey {
    /// Returns a number that is higher for a safer value, or `None` if the value is not valid. A
    /// timeout that is safer than the default counts as the default.
    pub fn strength(&self, value: &str) -> Option<i64> {
        match (self.name, value.to_lowercase().as_str()) {
            ("acks", "all" | "-1") => Some(2),
            ("acks", "1" | "leader")
            | ("enable.idempotence", "true")
            | ("enable.auto.commit", "false")
            | ("auto.offset.reset", "earliest" | "none")
            | ("isolation.level", "read_committed") => Some(1),
            ("acks", "0")
            | ("enable.idempotence", "false")
            | ("enable.auto.commit", "true")
            | ("auto.offset.reset", "latest")
            | ("isolation.level", "read_uncommitted") => Some(0),
            ("retries" | "delivery.timeout.ms", number) => {
                Some(number.parse::<i64>().ok()?.min(self.default.parse().ok()?))
            }
            ("session.timeout.ms", number) => {
                Some(-number.parse::<i64>().ok()?.max(self.default.parse().ok()?))
            }
            _ => None,
        }
    }

    /// Returns the lowest strength among the clients. An unresolved value is the weakest.
    pub fn weakest(&self, clients: &[ClientFile]) -> Option<i64> {
        let entries = clients
            .iter()
            .filter(|client| client.owner == self.owner)
            .map(|client| last_entry(&client.config, self.name));
        let strengths =
            entries.map(|entry| self.strength(entry.map_or(self.default, |entry| &entry.value)));
        strengths.min().unwrap_or_else(|| self.strength(self.default))
    }
}
