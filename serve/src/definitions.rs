//! Kafka's definitions of the broker and topic configuration keys, including types, defaults and
//! valid values.
//!
//! The simulator models only the configuration keys that affect the simulation. External clients
//! expect every configuration key to exist, with Kafka's types and Kafka's error messages for
//! invalid values. The definitions come from the table in [`known`].

use tribunal_core::config::{GroupTimings, Owner, known};

const DOCUMENTATION: &str = include_str!("../data/kafka-config/4.3.0-documentation.tsv");

/// Returns Kafka's documentation for a key.
pub(crate) fn documentation(owner: Owner, name: &str) -> Option<String> {
    find_documentation(owner, name).map(|(_, text)| text.replace("\\n", "\n").replace("\\\\", "\\"))
}

/// Returns whether changing the key requires a broker restart.
pub(crate) fn is_read_only(owner: Owner, name: &str) -> bool {
    find_documentation(owner, name).is_some_and(|(is_read_only, _)| is_read_only)
}

fn find_documentation(owner: Owner, name: &str) -> Option<(bool, &'static str)> {
    DOCUMENTATION.lines().find_map(|line| {
        let mut fields = line.splitn(4, '\t');
        let is_match = fields.next() == Some(owner.as_str()) && fields.next() == Some(name);
        let (update_mode, text) = (fields.next()?, fields.next()?);
        is_match.then_some((update_mode == "fixed", text))
    })
}

/// Kafka's definition of a configuration key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Definition {
    pub name: &'static str,
    /// The name of the key's type in lowercase, such as `long` or `list`.
    kind: &'static str,
    /// The default value. `None` represents Kafka's null.
    pub default: Option<&'static str>,
    /// The valid values as Kafka's validator prints them: `[1,...]`, `[0,...,1]`,
    /// `[compact, delete]`, or `-`.
    range: &'static str,
}

/// Returns the broker or topic configuration keys sorted by name. Internal keys are omitted,
/// because a broker does not list them.
pub(crate) fn for_owner(owner: Owner) -> impl Iterator<Item = Definition> {
    known::rows(owner).filter(|row| row.is_defined() && !row.is_internal).map(
        |known::Row { name, kind, default, range, .. }| {
            let default = match default {
                "null" | "required" => None,
                "\"\"" => Some(""),
                text => Some(text),
            };
            Definition { name, kind, default, range }
        },
    )
}

pub(crate) fn find(owner: Owner, name: &str) -> Option<Definition> {
    for_owner(owner).find(|definition| definition.name == name)
}

/// The group configuration keys that take no default from a broker key. Source: `GroupConfig`.
const GROUP_ONLY: [Definition; 3] = [
    Definition {
        name: "share.auto.offset.reset",
        kind: "string",
        default: Some("latest"),
        range: "-",
    },
    Definition {
        name: "share.isolation.level",
        kind: "string",
        default: Some("read_uncommitted"),
        range: "-",
    },
    Definition {
        name: "share.renew.acknowledge.enable",
        kind: "boolean",
        default: Some("true"),
        range: "-",
    },
];

/// Returns the group configuration keys that a broker lists. Kafka does not list the keys for
/// assignor offloading.
pub(crate) fn for_group() -> impl Iterator<Item = Definition> {
    let names = GroupTimings::KEYS.into_iter().chain(known::GROUP.iter().copied());
    let listed = names.filter(|name| !name.ends_with(".assignor.offload.enable"));
    listed.filter_map(|name| Some(Definition { name, ..group_default(name)? })).chain(GROUP_ONLY)
}

/// Returns the broker key that provides the default for a group configuration key.
pub(crate) fn group_default(name: &str) -> Option<Definition> {
    for_owner(Owner::Broker).find(|definition| definition.name.strip_prefix("group.") == Some(name))
}

impl Definition {
    /// Returns the code that DescribeConfigs uses for the key's type.
    pub fn type_code(&self) -> i8 {
        match self.kind {
            "boolean" => 1,
            "string" => 2,
            "int" => 3,
            "short" => 4,
            "long" => 5,
            "double" => 6,
            "list" => 7,
            "class" => 8,
            "password" => 9,
            _ => 0,
        }
    }

    /// Returns whether the key's value must be hidden from clients.
    pub fn is_sensitive(&self) -> bool {
        self.kind == "password"
    }

    /// Returns Kafka's error message for an invalid value, or `None` if the value is valid. Source:
    /// `ConfigDef.parseType` and its validators.
    pub fn validation_error(&self, value: &str) -> Option<String> {
        let (value, reason) = match self.kind {
            "boolean" if !matches!(value.to_ascii_lowercase().as_str(), "true" | "false") => {
                (value, "Expected value to be either true or false".to_owned())
            }
            "int" | "short" | "long" | "double" => (value, self.number_error(value)?),
            "string" => (value, self.enum_error(value)?),
            // For a list, the error message names the invalid item.
            "list" => value
                .split(',')
                .map(str::trim)
                .find_map(|item| Some((item, self.enum_error(item)?)))?,
            _ => return None,
        };
        Some(format!("Invalid value {value} for configuration {}: {reason}", self.name))
    }

    fn number_error(&self, value: &str) -> Option<String> {
        let fits = match self.kind {
            "short" => value.parse::<i16>().is_ok(),
            "int" => value.parse::<i32>().is_ok(),
            "long" => value.parse::<i64>().is_ok(),
            _ => value.parse::<f64>().is_ok(),
        };
        if !fits {
            return Some(format!("Not a number of type {}", self.kind.to_ascii_uppercase()));
        }
        let (low, high) = self.range.strip_prefix('[')?.strip_suffix(']')?.split_once(",...")?;
        let high = high.trim_start_matches(',');
        let is_beyond = |bound: &str, exceeds: fn(f64, f64) -> bool| {
            value
                .parse()
                .ok()
                .zip(bound.parse().ok())
                .is_some_and(|(value, bound): (f64, f64)| exceeds(value, bound))
        };
        if is_beyond(low, |value, bound| value < bound) {
            return Some(format!("Value must be at least {low}"));
        }
        is_beyond(high, |value, bound| value > bound)
            .then(|| format!("Value must be no more than {high}"))
    }

    fn enum_error(&self, value: &str) -> Option<String> {
        let allowed = self
            .range
            .strip_prefix('[')?
            .strip_suffix(']')
            .filter(|allowed| !allowed.contains("]:["))?;
        let is_valid = value.is_empty() || allowed.split(", ").any(|candidate| candidate == value);
        (!is_valid).then(|| format!("String must be one of: {allowed}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_values_get_kafka_messages() {
        let validation_error = |key: &str, value: &str| {
            find(Owner::Topic, key).expect("Kafka defines the topic key").validation_error(value)
        };
        for (key, value, reason) in [
            (
                "retention.ms",
                "abc",
                "Invalid value abc for configuration retention.ms: Not a number of type LONG",
            ),
            (
                "retention.ms",
                "-2",
                "Invalid value -2 for configuration retention.ms: Value must be at least -1",
            ),
            (
                "min.cleanable.dirty.ratio",
                "2",
                "Invalid value 2 for configuration min.cleanable.dirty.ratio: Value must be no \
                 more than 1",
            ),
            (
                "cleanup.policy",
                "delete,zip",
                "Invalid value zip for configuration cleanup.policy: String must be one of: \
                 compact, delete",
            ),
            (
                "preallocate",
                "yes",
                "Invalid value yes for configuration preallocate: Expected value to be either \
                 true or false",
            ),
        ] {
            assert_eq!(validation_error(key, value).as_deref(), Some(reason));
        }
        for (key, value) in [
            ("retention.ms", "-1"),
            ("cleanup.policy", "compact,delete"),
            ("leader.replication.throttled.replicas", "0:1"),
        ] {
            assert_eq!(validation_error(key, value), None, "{key}={value}");
        }
    }

    #[test]
    fn every_key_is_documented() {
        for owner in [Owner::Broker, Owner::Topic] {
            for key in for_owner(owner) {
                assert!(
                    documentation(owner, key.name).is_some_and(|text| !text.is_empty()),
                    "{}",
                    key.name
                );
            }
        }
    }

    #[test]
    fn every_topic_key_has_definition() {
        for key in Owner::Topic.keys() {
            let default =
                find(Owner::Topic, key.name).expect("Kafka defines the topic key").default;
            assert_eq!(default, Some(key.kafka), "{}", key.name);
        }
    }
}
