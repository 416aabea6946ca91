//! librdkafka's configuration properties, and the rules by which it parses their values.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tribunal::config::nearest;

use crate::error::RDKafkaConfRes;

/// The kind of client that a property applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Producer,
    Consumer,
    Admin,
}

#[derive(Debug)]
pub(super) struct Property {
    pub(super) name: &'static str,
    /// The only kind of client that uses the property, or `None` if all clients use it.
    pub(super) role: Option<Role>,
    /// The type of the value, followed by its bounds or its allowed words.
    kind: Vec<&'static str>,
    pub(super) default: Option<&'static str>,
    pub(super) is_simulated: bool,
}

static PROPERTIES: LazyLock<BTreeMap<&'static str, Property>> = LazyLock::new(|| {
    let property = |line: &'static str| {
        let [name, role, kind, default, simulated] = line.split('\t').collect::<Vec<_>>()[..]
        else {
            panic!("a row of properties.tsv must have five columns: {line}")
        };
        let role = [("producer", Role::Producer), ("consumer", Role::Consumer)]
            .into_iter()
            .find(|(choice, _)| *choice == role);
        let (kind, default) =
            (kind.split(' ').collect(), Some(default).filter(|default| *default != "-"));
        (
            name,
            Property {
                name,
                role: role.map(|(_, role)| role),
                kind,
                default,
                is_simulated: simulated == "yes",
            },
        )
    };
    include_str!("properties.tsv")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .map(property)
        .collect()
});

impl Property {
    /// Looks up a property by any of its names. A global property takes precedence over a
    /// topic-level property.
    pub(super) fn find(key: &str) -> Option<&'static Self> {
        let found = PROPERTIES.get(key).or_else(|| {
            PROPERTIES.get(format!("topic.{key}").as_str()).filter(|found| found.is_topic_level())
        })?;
        match found.kind[..] {
            ["alias", name] => PROPERTIES.get(name),
            _ => Some(found),
        }
    }

    /// Returns whether this is a topic-level property. Some global properties also start with
    /// `topic.`.
    fn is_topic_level(&self) -> bool {
        self.name.starts_with("topic.")
            && !self.name.starts_with("topic.metadata.")
            && self.name != "topic.blacklist"
    }

    /// Returns the property for a key and the canonical form of a value, or the reason why
    /// librdkafka rejects them.
    pub(super) fn parse(
        key: &str,
        value: &str,
    ) -> Result<(&'static Self, String), (RDKafkaConfRes, String)> {
        let Some(property) = Self::find(key) else {
            let names = PROPERTIES.values().map(|candidate| {
                candidate
                    .name
                    .strip_prefix("topic.")
                    .filter(|_| candidate.is_topic_level())
                    .unwrap_or(candidate.name)
            });
            let suggestion = nearest(key, names)
                .map(|suggestion| format!(" (`{suggestion}`?)"))
                .unwrap_or_default();
            return Err((
                RDKafkaConfRes::RD_KAFKA_CONF_UNKNOWN,
                format!("No such configuration property{suggestion}:"),
            ));
        };
        let value = property
            .canonical(value)
            .map_err(|reason| format!("Configuration property \"{key}\" {reason}"));
        Ok((property, value.map_err(|reason| (RDKafkaConfRes::RD_KAFKA_CONF_INVALID, reason))?))
    }

    fn canonical(&self, value: &str) -> Result<String, String> {
        let is_any =
            |choices: &[&str]| choices.iter().any(|choice| choice.eq_ignore_ascii_case(value));
        let find = |choices: &[&str], value: &str| {
            let choice = choices.iter().find(|choice| choice.eq_ignore_ascii_case(value.trim()));
            choice
                .map(|choice| (*choice).to_owned())
                .ok_or_else(|| format!("expects one of {}:", choices.join(", ")))
        };
        match &self.kind[..] {
            ["bool"] if is_any(&["true", "t", "1"]) => Ok("true".to_owned()),
            ["bool"] if is_any(&["false", "f", "0"]) => Ok("false".to_owned()),
            ["bool"] => Err("expects true or false:".to_owned()),
            ["int", ..] if self.name == "topic.request.required.acks" && is_any(&["all"]) => {
                Ok("-1".to_owned())
            }
            [kind @ ("int" | "float"), low, high] => {
                let number = if *kind == "int" {
                    leading_integer(value).map(f64::from)
                } else {
                    leading_float(value)
                };
                let number = number.ok_or("expects a number:")?;
                let bound = |text: &str| {
                    text.parse::<f64>().expect("the bounds in properties.tsv are numbers")
                };
                if !(bound(low)..=bound(high)).contains(&number) {
                    return Err(format!("value {number} is outside allowed range {low}..{high}\n"));
                }
                Ok(number.to_string())
            }
            // An empty value leaves the default in place.
            ["enum", ..] if value.trim().is_empty() && self.name != "topic.partitioner" => {
                Ok(self.default.unwrap_or_default().to_owned())
            }
            ["enum", choices @ ..] => find(choices, value),
            ["flags", choices @ ..] => {
                let flags = value
                    .split(',')
                    .map(|flag| flag.trim().trim_start_matches(['+', '-']))
                    .filter(|flag| !flag.is_empty());
                Ok(flags.map(|flag| find(choices, flag)).collect::<Result<Vec<_>, _>>()?.join(","))
            }
            ["unavailable"] => Err("cannot be set from a string in librdkafka:".to_owned()),
            _ => Ok(value.trim_start().to_owned()),
        }
    }
}

/// Parses the integer at the start of a text as C's `strtol` does with base 0, so `10s` is 10 and
/// `010` is 8. As in librdkafka, the result is truncated to 32 bits.
#[allow(clippy::cast_possible_truncation, reason = "librdkafka truncates too")]
fn leading_integer(text: &str) -> Option<i32> {
    let text = text.trim_start();
    let (sign, text) = text
        .strip_prefix('-')
        .map_or((1, text.strip_prefix('+').unwrap_or(text)), |rest| (-1, rest));
    let hexadecimal = text
        .strip_prefix("0x")
        .or(text.strip_prefix("0X"))
        .filter(|rest| rest.starts_with(|c: char| c.is_ascii_hexdigit()));
    let (radix, text) =
        hexadecimal.map_or((if text.starts_with('0') { 8 } else { 10 }, text), |rest| (16, rest));
    let digits = text.chars().map_while(|digit| digit.to_digit(radix)).map(i64::from);
    let number =
        digits.reduce(|number, digit| number.saturating_mul(radix.into()).saturating_add(digit))?;
    Some((sign * number) as i32)
}

/// Parses the longest number at the start of a text, as C's `strtod` does.
fn leading_float(text: &str) -> Option<f64> {
    let text = text.trim_start();
    (1..=text.len().min(64)).rev().find_map(|end| text.get(..end)?.parse().ok())
}
