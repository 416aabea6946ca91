//! Converts the alternative spellings that Kafka accepts for a value into the spelling that the
//! simulator parses.
//!
//! Source: Kafka's `ConfigDef.parseType` and `KafkaConfig.logRetentionTimeMillis`.

use super::{Owner, Ratio, Value, known};

/// The keys for which every negative number means that there is no limit.
const UNLIMITED_IF_NEGATIVE: [&str; 6] = [
    "connections.max.idle.ms",
    "log.retention.bytes",
    "log.retention.hours",
    "log.retention.minutes",
    "log.retention.ms",
    "retention.bytes",
];

impl Owner {
    /// Returns the standard spelling of a value. A value that the simulator can parse is returned
    /// unchanged, because a topic's values are part of the trace.
    #[must_use]
    #[doc(hidden)]
    pub fn standard_spelling(self, key: &str, value: &str) -> String {
        if value.bytes().all(|byte| byte.is_ascii_digit()) {
            return value.to_owned();
        }
        let trimmed = value.trim();
        let kind = known::rows(self).find(|row| row.name == key).map_or("", |row| row.kind);
        match (kind, key) {
            _ if UNLIMITED_IF_NEGATIVE.contains(&key)
                && trimmed.parse::<i64>().is_ok_and(i64::is_negative) =>
            {
                "-1".to_owned()
            }
            ("boolean", _)
            | (
                _,
                "group.protocol"
                | "group.consumer.migration.policy"
                | "allow.everyone.if.no.acl.found",
            ) => trimmed.to_ascii_lowercase(),
            ("double", _) if Ratio::parse(value).is_err() => {
                let ratio = trimmed.parse::<f64>().ok().filter(|ratio| (0.0..=1.0).contains(ratio));
                ratio.map_or_else(|| value.to_owned(), |ratio| format!("{ratio:.6}"))
            }
            (_, "auto.offset.reset") => match trimmed.split_once(':') {
                Some((policy, duration)) => format!("{policy}:{}", duration.to_ascii_uppercase()),
                None => trimmed.to_owned(),
            },
            (_, "log.dirs" | "partition.assignment.strategy") => without_duplicates(value),
            ("short" | "int" | "long", _)
            | (
                _,
                "acks"
                | "isolation.level"
                | "replica.selector.class"
                | "share.acknowledgement.mode"
                | "share.acquire.mode",
            ) => trimmed.to_owned(),
            _ if key.ends_with("message.timestamp.type") => trimmed.to_owned(),
            _ => value.to_owned(),
        }
    }
}

fn without_duplicates(list: &str) -> String {
    let mut seen = std::collections::BTreeSet::new();
    list.split(',').filter(|item| seen.insert(item.trim())).collect::<Vec<_>>().join(",")
}
