//! librdkafka's configuration properties, and the rules by which it parses their values.

use std::sync::LazyLock;

use crate::config::Owner;
use crate::sorted::SortedMap;

/// A configuration property of librdkafka.
#[derive(Debug)]
pub struct Property {
    /// The canonical name. The name of a topic-level property starts with `topic.`.
    pub name: &'static str,
    /// The only kind of client that uses the property, or `None` if all clients use it.
    owner: Option<Owner>,
    /// The type of the value, followed by its bounds or its allowed words.
    kind: Vec<&'static str>,
    /// The value before librdkafka adjusts it to the other properties.
    pub default: Option<&'static str>,
    /// Whether the `rdkafka` model applies the property.
    pub is_simulated: bool,
    /// The keys of the simulated Java clients that the property sets.
    java_keys: Vec<&'static str>,
}

/// The reason why librdkafka rejects a value. The message completes a sentence that starts with the
/// name of the property, and does not quote the value, which may be a secret.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum InvalidValue {
    #[error("expects true or false")]
    NotBoolean,
    #[error("expects a number")]
    NotNumber,
    #[error("expects a number from {low} to {high}")]
    OutOfRange { number: f64, low: &'static str, high: &'static str },
    #[error("expects one of {}", .0.join(", "))]
    NotOneOf(Vec<&'static str>),
    #[error("cannot be set from a string in librdkafka")]
    Unavailable,
}

static PROPERTIES: LazyLock<SortedMap<&'static str, Property>> = LazyLock::new(|| {
    let rows = include_str!("librdkafka.tsv").lines().filter(|line| !line.starts_with('#'));
    rows.map(Property::from_row).map(|property| (property.name, property)).collect()
});

impl Property {
    fn from_row(row: &'static str) -> Self {
        let [name, owner, kind, default, simulated] = row.split('\t').collect::<Vec<_>>()[..]
        else {
            panic!("a row of librdkafka.tsv must have five columns: {row}")
        };
        Self {
            name,
            owner: Owner::ALL.into_iter().find(|candidate| candidate.as_str() == owner),
            kind: kind.split(' ').collect(),
            default: Some(default).filter(|default| *default != "-"),
            is_simulated: simulated != "-",
            java_keys: simulated.split(' ').filter(|key| !["-", "model"].contains(key)).collect(),
        }
    }

    /// Returns every property and every alias.
    pub fn all() -> impl Iterator<Item = &'static Self> {
        PROPERTIES.values()
    }

    /// Looks up a property by any of its names. A global property takes precedence over a
    /// topic-level property.
    #[must_use]
    pub fn find(key: &str) -> Option<&'static Self> {
        let found = PROPERTIES.get(key).or_else(|| {
            PROPERTIES.get(format!("topic.{key}").as_str()).filter(|found| found.is_topic_level())
        })?;
        match found.kind[..] {
            ["alias", name] => PROPERTIES.get(name),
            _ => Some(found),
        }
    }

    /// Returns librdkafka's name for a key of the Java client, which is the same name if that is an
    /// alias. Returns `None` if no property sets the key.
    #[must_use]
    pub fn name_for(java_key: &str) -> Option<&str> {
        let property = Self::all().find(|property| property.java_keys.contains(&java_key))?;
        let is_alias = Self::find(java_key).is_some_and(|found| found.name == property.name);
        Some(if is_alias { java_key } else { property.short_name() })
    }

    /// Returns whether this is a topic-level property. Some global properties also start with
    /// `topic.`.
    #[must_use]
    pub fn is_topic_level(&self) -> bool {
        self.name.starts_with("topic.")
            && !self.name.starts_with("topic.metadata.")
            && self.name != "topic.blacklist"
    }

    /// Returns the name without the prefix of a topic-level property.
    #[must_use]
    pub fn short_name(&self) -> &'static str {
        self.name.strip_prefix("topic.").filter(|_| self.is_topic_level()).unwrap_or(self.name)
    }

    /// Returns whether a text can set the property, which is not the case for a callback.
    #[must_use]
    pub fn is_available(&self) -> bool {
        self.kind != ["unavailable"]
    }

    /// Returns whether a producer or a consumer reads the property. An admin client has no `owner`.
    #[must_use]
    pub fn is_read_by(&self, owner: Option<Owner>) -> bool {
        self.owner.is_none() || self.owner == owner
    }

    /// Returns the keys of the simulated Java producer or consumer that the property sets.
    pub fn java_keys(&self, owner: Owner) -> impl Iterator<Item = &'static str> {
        self.java_keys.iter().copied().filter(move |key| {
            self.is_read_by(Some(owner)) && owner.keys().iter().any(|known| known.name == *key)
        })
    }

    /// Returns the canonical form of a value.
    pub fn parse(&self, value: &str) -> Result<String, InvalidValue> {
        let is_any =
            |choices: &[&str]| choices.iter().any(|choice| choice.eq_ignore_ascii_case(value));
        let find = |choices: &[&'static str], value: &str| {
            let choice = choices.iter().find(|choice| choice.eq_ignore_ascii_case(value.trim()));
            choice
                .map(|choice| (*choice).to_owned())
                .ok_or_else(|| InvalidValue::NotOneOf(choices.to_vec()))
        };
        match &self.kind[..] {
            ["bool"] if is_any(&["true", "t", "1"]) => Ok("true".to_owned()),
            ["bool"] if is_any(&["false", "f", "0"]) => Ok("false".to_owned()),
            ["bool"] => Err(InvalidValue::NotBoolean),
            ["int", ..] if self.name == "topic.request.required.acks" && is_any(&["all"]) => {
                Ok("-1".to_owned())
            }
            [kind @ ("int" | "float"), low, high] => {
                let number = if *kind == "int" {
                    leading_integer(value).map(f64::from)
                } else {
                    leading_float(value)
                };
                let number = number.ok_or(InvalidValue::NotNumber)?;
                let bound = |text: &str| {
                    text.parse::<f64>().expect("the bounds in librdkafka.tsv are numbers")
                };
                if !(bound(low)..=bound(high)).contains(&number) {
                    return Err(InvalidValue::OutOfRange { number, low, high });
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
            ["unavailable"] => Err(InvalidValue::Unavailable),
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
