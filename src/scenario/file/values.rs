//! The values of keys that are more than a plain string or integer, such as times and percentages.

use std::borrow::Cow;
use std::fmt;

use indexmap::IndexMap;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::resolve::units;
use tribunal_model::config::Release;
use tribunal_model::time::{Duration, Instant};
use tribunal_model::units::{TIME_SYNTAX, signed_time, time};

/// Kafka's configuration keys and their values.
pub type Config = IndexMap<String, Scalar>;
/// The keys of `--set` and their values.
pub type Settings = IndexMap<String, Scalar>;

/// Collects configuration keys. If a key is repeated, its last value wins.
pub fn config<K: ToString, V: ToString>(pairs: impl IntoIterator<Item = (K, V)>) -> Config {
    pairs.into_iter().map(|(key, value)| (key.to_string(), Scalar::new(&value))).collect()
}

/// The value of a setting. `Display` writes the string that Kafka parses.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Scalar {
    Text(String),
    Integer(i64),
    Float(f64),
    Bool(bool),
}

impl Scalar {
    /// Returns the value that needs the fewest quotes and is displayed as `value` is.
    pub fn new(value: &impl ToString) -> Self {
        let text = value.to_string();
        let bare = text.parse().map(Self::Integer).or_else(|_| text.parse().map(Self::Bool));
        bare.ok().filter(|bare| bare.to_string() == text).unwrap_or(Self::Text(text))
    }

    /// Returns a number of parts per `10^places`, without an exponent or a needless fraction.
    fn decimal(parts: u64, places: u32) -> Self {
        let scale = 10_u64.pow(places);
        match i64::try_from(parts / scale) {
            Ok(whole) if parts.is_multiple_of(scale) => Self::Integer(whole),
            _ => Self::Float(format!("{parts}e-{places}").parse().expect("the text is a number")),
        }
    }
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Integer(number) => write!(f, "{number}"),
            Self::Float(number) if number.fract() == 0.0 => write!(f, "{number:.1}"),
            Self::Float(number) => write!(f, "{number}"),
            Self::Bool(boolean) => write!(f, "{boolean}"),
        }
    }
}

/// A type with its own syntax, which the schema names with `format`.
pub(crate) struct Format {
    pub name: &'static str,
    /// Completes the sentence "The value must be …".
    pub expected: &'static str,
    pub example: &'static str,
    pub check: fn(&str) -> Result<(), String>,
}

macro_rules! formats {
    ($($(#[$meta:meta])* $type:ident($inner:ty), $name:literal, $expected:expr, $example:literal {
        schema: $schema:tt,
        read: $read:expr,
        write: $write:expr,
    })+) => {
        pub(crate) const FORMATS: &[Format] = &[$(Format {
            name: $name,
            expected: $expected,
            example: $example,
            check: |text| $read(text).map(|_: $inner| ()),
        }),+];

        $(
            $(#[$meta])*
            #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
            #[serde(try_from = "Scalar", into = "Scalar")]
            pub struct $type(pub $inner);

            impl TryFrom<Scalar> for $type {
                type Error = String;

                fn try_from(value: Scalar) -> Result<Self, String> {
                    $read(&value.to_string()).map(Self)
                }
            }

            impl From<$type> for Scalar {
                fn from(value: $type) -> Self {
                    $write(value.0)
                }
            }

            impl fmt::Display for $type {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    Scalar::from(*self).fmt(f)
                }
            }

            impl JsonSchema for $type {
                fn schema_name() -> Cow<'static, str> {
                    $name.into()
                }

                fn json_schema(_: &mut SchemaGenerator) -> Schema {
                    let mut schema = json_schema!($schema);
                    schema.insert("format".to_owned(), $name.into());
                    schema
                }
            }
        )+
    };
}

formats! {
    /// A duration, or a time since the start of the run.
    #[derive(Default)]
    Time(Duration), "span", TIME_SYNTAX, "\"1s\"" {
        schema: { "type": "string", "pattern": r"^([0-9]+(\.[0-9]+)? *(us|ms|s|min|m|h|d) *)+$" },
        read: time,
        write: |span| Scalar::Text(units::readable_time(span)),
    }

    /// A time in microseconds that may be negative.
    #[derive(Default)]
    SignedTime(i64), "signed-span", "a time such as \"400ms\" or \"-2h\"", "\"1s\"" {
        schema: {
            "type": "string",
            "pattern": r"^[-+]?([0-9]+(\.[0-9]+)? *(us|ms|s|min|m|h|d) *)+$",
        },
        read: signed_time,
        write: |us: i64| {
            let sign = if us < 0 { "-" } else { "" };
            Scalar::Text(format!("{sign}{}", Time(Duration(us.unsigned_abs()))))
        },
    }

    /// A percentage, in parts per million.
    #[derive(Default)]
    Percent(u32), "percent", "a percentage such as 5 or 0.25", "1" {
        schema: { "type": "number", "minimum": 0, "maximum": 100 },
        read: units::percent,
        write: |ppm: u32| Scalar::decimal(ppm.into(), 4),
    }

    /// A number of records per million seconds. A file states the records per second.
    #[derive(Default)]
    RecordRate(u64), "rate", units::RATE_SYNTAX, "1" {
        schema: { "type": "number", "exclusiveMinimum": 0, "maximum": (units::RATE_MAX) },
        read: units::rate,
        write: |rate| Scalar::decimal(rate, 6),
    }

    /// A number of bytes.
    Size(u64), "size", units::SIZE_SYNTAX, "1" {
        schema: { "type": ["string", "integer"] },
        read: units::size,
        write: |bytes: u64| i64::try_from(bytes).map_or(Scalar::Text(format!("{bytes}B")), Scalar::Integer),
    }

    /// A seed can exceed TOML's integers. `text::syntax` passes such a seed on as a string.
    Seed(u64), "seed", "an integer from 0 to 2^64 - 1, such as 0x2A17", "1" {
        schema: { "type": "integer", "minimum": 0, "maximum": (u64::MAX) },
        read: units::seed,
        write: |seed: u64| i64::try_from(seed).map_or(Scalar::Text(format!("x{seed:x}")), Scalar::Integer),
    }

    /// A Kafka release, which a file names with or without its patch number.
    KafkaRelease(Release), "release", "a Kafka release such as \"3.9\"", "\"4.0\"" {
        schema: {
            "type": "string",
            "pattern": (format!(r"^({})(\.[0-9]+)?$", Release::NAMES.join("|").replace('.', r"\."))),
            "examples": (Release::NAMES),
        },
        read: units::release,
        write: |release: Release| Scalar::Text(release.to_string()),
    }
}

impl Time {
    #[must_use]
    pub fn instant(self) -> Instant {
        Instant::ZERO.plus(self.0)
    }
}

impl From<Duration> for Time {
    fn from(span: Duration) -> Self {
        Self(span)
    }
}

impl From<Instant> for Time {
    fn from(at: Instant) -> Self {
        Self(at.since(Instant::ZERO))
    }
}

impl RecordRate {
    #[must_use]
    pub fn per_second(records: u32) -> Self {
        Self(u64::from(records) * 1_000_000)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Timestamp {
    SinceEpoch(#[schemars(range(min = 0))] i64),
    SinceStart(SignedTime),
}

/// A list of strings. A file may write a single string without brackets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(from = "Spelling", into = "Spelling")]
pub struct OneOrMore(pub Vec<String>);

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
enum Spelling {
    One(String),
    More(Vec<String>),
}

impl From<Spelling> for OneOrMore {
    fn from(spelling: Spelling) -> Self {
        match spelling {
            Spelling::One(text) => Self(vec![text]),
            Spelling::More(texts) => Self(texts),
        }
    }
}

impl From<OneOrMore> for Spelling {
    fn from(list: OneOrMore) -> Self {
        <[String; 1]>::try_from(list.0).map_or_else(Self::More, |[only]| Self::One(only))
    }
}

impl From<&str> for OneOrMore {
    fn from(text: &str) -> Self {
        Self(vec![text.to_owned()])
    }
}

impl From<String> for OneOrMore {
    fn from(text: String) -> Self {
        Self(vec![text])
    }
}

impl<T: Into<String>> From<Vec<T>> for OneOrMore {
    fn from(texts: Vec<T>) -> Self {
        Self(texts.into_iter().map(Into::into).collect())
    }
}
