//! Kafka's definitions of the broker and topic configuration keys, including types, defaults and valid values.
//!
//! The simulator models only the configuration keys that affect the simulation. External clients expect every configuration key to
//! exist, with Kafka's types and Kafka's error messages for invalid values. The definitions come from the table in [`known`].

use tribunal::config::{GroupTimings, Owner, known};

const DOCUMENTATION: &str = include_str!("../data/kafka-config/4.3.0-documentation.tsv");

/// Returns Kafka's documentation for a key.
pub(crate) fn documentation(owner: Owner, name: &str) -> Option<String> {
    documented(owner, name).map(|(_, text)| text.replace("\\n", "\n").replace("\\\\", "\\"))
}

/// Returns whether changing the key requires a broker restart.
pub(crate) fn is_fixed(owner: Owner, name: &str) -> bool {
    documented(owner, name).is_some_and(|(is_fixed, _)| is_fixed)
}

fn documented(owner: Owner, name: &str) -> Option<(bool, &'static str)> {
    DOCUMENTATION.lines().find_map(|line| {
        let mut fields = line.splitn(4, '\t');
        let is_it = fields.next() == Some(owner.word()) && fields.next() == Some(name);
        let (change, text) = (fields.next()?, fields.next()?);
        is_it.then_some((change == "fixed", text))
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
    /// The valid values as Kafka's validator prints them: `[1,...]`, `[0,...,1]`, `[compact, delete]`, or `-`.
    range: &'static str,
}

/// Returns the broker or topic configuration keys sorted by name. Internal keys are omitted, because a broker does not list them.
pub(crate) fn of(owner: Owner) -> impl Iterator<Item = Definition> {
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
    of(owner).find(|definition| definition.name == name)
}

/// The group configuration keys that take no default from a broker key. Source: `GroupConfig`.
const GROUP_ONLY: [Definition; 3] = [
    Definition { name: "share.auto.offset.reset", kind: "string", default: Some("latest"), range: "-" },
    Definition { name: "share.isolation.level", kind: "string", default: Some("read_uncommitted"), range: "-" },
    Definition { name: "share.renew.acknowledge.enable", kind: "boolean", default: Some("true"), range: "-" },
];

/// Returns the group configuration keys that a broker lists. Kafka does not list the keys for assignor offloading.
pub(crate) fn of_group() -> impl Iterator<Item = Definition> {
    let names = GroupTimings::KEYS.into_iter().chain(known::GROUP.iter().copied());
    let listed = names.filter(|name| !name.ends_with(".assignor.offload.enable"));
    listed.filter_map(|name| Some(Definition { name, ..group_default(name)? })).chain(GROUP_ONLY)
}

/// Returns the broker key that provides the default for a group configuration key.
pub(crate) fn group_default(name: &str) -> Option<Definition> {
    of(Owner::Broker).find(|definition| definition.name.strip_prefix("group.") == Some(name))
}

impl Definition {
    /// Returns the code that DescribeConfigs uses for the key's type.
    pub fn kind_number(&self) -> i8 {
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

    /// Returns Kafka's error message for an invalid value, or `None` if the value is valid. Source: `ConfigDef.parseType` and its
    /// validators.
    pub fn refusal(&self, value: &str) -> Option<String> {
        let (value, why) = match self.kind {
            "boolean" if !matches!(value.to_ascii_lowercase().as_str(), "true" | "false") => {
                (value, "Expected value to be either true or false".to_owned())
            }
            "int" | "short" | "long" | "double" => (value, self.number_refusal(value)?),
            "string" => (value, self.word_refusal(value)?),
            // For a list, the error message names the invalid item.
            "list" => value.split(',').map(str::trim).find_map(|item| Some((item, self.word_refusal(item)?)))?,
            _ => return None,
        };
        Some(format!("Invalid value {value} for configuration {}: {why}", self.name))
    }

    fn number_refusal(&self, value: &str) -> Option<String> {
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
        let is_beyond = |bound: &str, far: fn(f64, f64) -> bool| {
            value.parse().ok().zip(bound.parse().ok()).is_some_and(|(value, bound): (f64, f64)| far(value, bound))
        };
        if is_beyond(low, |value, bound| value < bound) {
            return Some(format!("Value must be at least {low}"));
        }
        is_beyond(high, |value, bound| value > bound).then(|| format!("Value must be no more than {high}"))
    }

    fn word_refusal(&self, value: &str) -> Option<String> {
        let words = self.range.strip_prefix('[')?.strip_suffix(']').filter(|words| !words.contains("]:["))?;
        let is_valid = value.is_empty() || words.split(", ").any(|word| word == value);
        (!is_valid).then(|| format!("String must be one of: {words}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_refused_in_kafkas_words() {
        let refusal = |key: &str, value: &str| find(Owner::Topic, key).expect("a key of Kafka's").refusal(value);
        for (key, value, why) in [
            ("retention.ms", "abc", "Invalid value abc for configuration retention.ms: Not a number of type LONG"),
            ("retention.ms", "-2", "Invalid value -2 for configuration retention.ms: Value must be at least -1"),
            (
                "min.cleanable.dirty.ratio",
                "2",
                "Invalid value 2 for configuration min.cleanable.dirty.ratio: Value must be no more than 1",
            ),
            (
                "cleanup.policy",
                "delete,zip",
                "Invalid value zip for configuration cleanup.policy: String must be one of: compact, delete",
            ),
            ("preallocate", "yes", "Invalid value yes for configuration preallocate: Expected value to be either true or false"),
        ] {
            assert_eq!(refusal(key, value).as_deref(), Some(why));
        }
        for (key, value) in
            [("retention.ms", "-1"), ("cleanup.policy", "compact,delete"), ("leader.replication.throttled.replicas", "0:1")]
        {
            assert_eq!(refusal(key, value), None, "{key}={value}");
        }
    }

    #[test]
    fn every_key_that_is_listed_has_its_documentation() {
        for owner in [Owner::Broker, Owner::Topic] {
            for key in of(owner) {
                assert!(documentation(owner, key.name).is_some_and(|text| !text.is_empty()), "{}", key.name);
            }
        }
    }

    #[test]
    fn every_modelled_key_of_a_topic_has_a_definition() {
        for key in Owner::Topic.keys() {
            let default = find(Owner::Topic, key.name).expect("a key of Kafka's").default;
            assert_eq!(default, Some(key.kafka), "{}", key.name);
        }
    }
}
