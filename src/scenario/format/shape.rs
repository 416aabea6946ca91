//! The value types, called *shapes*, that a scenario file can contain. Both the parser's type
//! checks and the JSON Schema are derived from these shapes.

use crate::error::ParseResult;
use crate::format::document::KeyItem;
use crate::parser::units;
use crate::value::Value;
use tribunal_model::config::{Owner, Release, nearest};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Shape {
    Text,
    Keywords(&'static [&'static str]),
    /// The name of a Kafka release, with or without its patch number.
    Release,
    /// A number of bytes, with or without a unit.
    Size,
    /// An integer within inclusive bounds.
    Integer(i64, i64),
    /// An unsigned 64-bit integer.
    Seed,
    /// A percentage, written as an integer or a decimal.
    Percent,
    /// A number of records per second, written as an integer or a decimal.
    Rate,
    Bool,
    /// A time such as `"400ms"`.
    Time,
    /// A time that may be negative.
    SignedTime,
    /// A process or a role.
    Target,
    /// A process, a role, or a list of processes and roles.
    Targets,
    List(&'static Shape),
    /// A list of exactly two elements.
    Pair(&'static Shape),
    Table(&'static TableSpec),
    Tables(&'static TableSpec),
    Either(&'static [Shape]),
    /// A table of the Kafka configuration keys for the given `Owner`. The values are strings,
    /// numbers or booleans.
    Config(Owner),
    /// A table whose keys use the syntax of `--set`. The values are strings, numbers or booleans.
    Settings,
    /// A table that maps settings to lists of alternatives.
    Variations,
    /// A table that maps counter names to comparisons such as `"<= 2"`.
    Counts,
    /// A table that maps the names of regions or clusters to durations.
    Times,
    /// A table with arbitrary keys whose values are strings.
    Texts,
}

#[derive(Debug)]
pub(crate) struct TableSpec {
    /// The table's name in error messages, such as `[[faults]]`.
    pub title: &'static str,
    /// The description used in the schema and in error messages.
    pub doc: &'static str,
    pub keys: &'static [KeySpec],
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct KeySpec {
    pub name: &'static str,
    pub shape: Shape,
    pub is_required: bool,
    /// The description used in the schema and in error messages.
    pub doc: &'static str,
}

/// Defines an optional key.
pub(crate) const fn optional(name: &'static str, shape: Shape, doc: &'static str) -> KeySpec {
    KeySpec { name, shape, is_required: false, doc }
}

/// Defines a required key.
pub(crate) const fn required(name: &'static str, shape: Shape, doc: &'static str) -> KeySpec {
    KeySpec { name, shape, is_required: true, doc }
}

impl Shape {
    /// Describes the expected value type, for use in error messages.
    pub(crate) fn expected(self) -> String {
        match self {
            Self::Text => "a string".to_owned(),
            Self::Keywords(keywords) => format_choices(keywords),
            Self::Release => format_choices(Release::NAMES),
            Self::Size => units::SIZE_SYNTAX.to_owned(),
            Self::Integer(low, i64::MAX) => format!("an integer of at least {low}"),
            Self::Integer(low, high) => format!("an integer from {low} to {high}"),
            Self::Seed => "an integer such as 0x2A17".to_owned(),
            Self::Percent => "a percentage such as 5 or 0.25".to_owned(),
            Self::Rate => units::RATE_SYNTAX.to_owned(),
            Self::Bool => "true or false".to_owned(),
            Self::Time => units::TIME_SYNTAX.to_owned(),
            Self::SignedTime => "a time such as \"400ms\" or \"-2h\"".to_owned(),
            Self::Target => "a process or a role".to_owned(),
            Self::Targets => "a process, a role or a list of them".to_owned(),
            Self::List(element) => {
                format!("a list in which each element is {}", element.expected())
            }
            Self::Pair(element) => {
                format!("a list of two elements, each of which is {}", element.expected())
            }
            Self::Table(_)
            | Self::Config(_)
            | Self::Settings
            | Self::Variations
            | Self::Counts
            | Self::Times
            | Self::Texts => "a table".to_owned(),
            Self::Tables(_) => "a list of tables".to_owned(),
            Self::Either(shapes) => {
                shapes.iter().map(|shape| shape.expected()).collect::<Vec<_>>().join(", or ")
            }
        }
    }

    /// Returns whether `value` has the TOML type that this `Shape` expects. This method also
    /// determines which alternative of `Either` applies.
    pub(crate) fn is_type_of(self, value: &Value) -> bool {
        match self {
            Self::Size => matches!(value, Value::String(_) | Value::Integer(_)),
            Self::Text
            | Self::Keywords(_)
            | Self::Release
            | Self::Time
            | Self::SignedTime
            | Self::Target => {
                matches!(value, Value::String(_))
            }
            Self::Targets => matches!(value, Value::String(_) | Value::Array(_)),
            Self::Integer(..) | Self::Seed => matches!(value, Value::Integer(_)),
            Self::Percent | Self::Rate => matches!(value, Value::Integer(_) | Value::Float(_)),
            Self::Bool => matches!(value, Value::Boolean(_)),
            Self::List(_) | Self::Pair(_) | Self::Tables(_) => matches!(value, Value::Array(_)),
            Self::Table(_)
            | Self::Config(_)
            | Self::Settings
            | Self::Variations
            | Self::Counts
            | Self::Times
            | Self::Texts => {
                matches!(value, Value::Table(_))
            }
            Self::Either(shapes) => shapes.iter().any(|shape| shape.is_type_of(value)),
        }
    }

    /// Returns an error if `item` does not match this `Shape`. The keys of a table are checked
    /// later, when the table is opened.
    pub(crate) fn check(self, item: &KeyItem<'_>) -> ParseResult<()> {
        if !self.is_type_of(item.value) {
            return Err(item.wrong_type(&self.expected()));
        }
        match self {
            Self::Text
            | Self::Target
            | Self::Bool
            | Self::Table(_)
            | Self::Config(_)
            | Self::Settings
            | Self::Variations
            | Self::Counts => Ok(()),
            Self::Keywords(keywords) => check_keyword(item, keywords),
            Self::Release if Release::from_name(item.raw_text()).is_some() => Ok(()),
            Self::Release => check_keyword(item, Release::NAMES),
            Self::Size => units::size(item).map(|_| ()),
            Self::Integer(low, high) => item.integer(low, high).map(|_| ()),
            Self::Seed => item.seed().map(|_| ()),
            Self::Percent => item.percent().map(|_| ()),
            Self::Rate => item.rate().map(|_| ()),
            Self::Time => item.time().map(|_| ()),
            Self::SignedTime => item.signed_duration().map(|_| ()),
            Self::Tables(spec) => {
                item.items()?.iter().try_for_each(|child| Self::Table(spec).check(child))
            }
            Self::Texts => {
                item.entries()?.iter().try_for_each(|entry| Self::Text.check(&entry.item))
            }
            Self::Times => {
                item.entries()?.iter().try_for_each(|entry| Self::Time.check(&entry.item))
            }
            Self::Targets if item.is_text() => Ok(()),
            Self::Targets => item.items()?.iter().try_for_each(|child| Self::Target.check(child)),
            Self::List(element) => item.items()?.iter().try_for_each(|child| element.check(child)),
            Self::Pair(element) => {
                let items = item.items()?;
                if items.len() != 2 {
                    return Err(item.error(format!(
                        "`{}` must be {}, not a list of length {}",
                        item.key,
                        self.expected(),
                        items.len()
                    )));
                }
                items.iter().try_for_each(|child| element.check(child))
            }
            Self::Either(shapes) => {
                let shape = shapes.iter().find(|shape| shape.is_type_of(item.value));
                shape.expect("the type was checked above").check(item)
            }
        }
    }
}

fn check_keyword(item: &KeyItem<'_>, keywords: &[&str]) -> ParseResult<()> {
    let text = item.text()?;
    if keywords.contains(&text) {
        return Ok(());
    }
    let error = item.error(format!("`{}` cannot be \"{text}\"", item.key));
    // For `4.3.0` the best suggestion is `4.3`, although `3.0` has a smaller edit distance.
    let prefix_match = keywords
        .iter()
        .copied()
        .filter(|keyword| text.starts_with(keyword))
        .max_by_key(|keyword| keyword.len());
    // Do not suggest a number as a correction, because a number with similar digits is unlikely to
    // be what the user meant.
    let closest =
        || nearest(text, keywords.iter().copied()).filter(|_| text.contains(char::is_alphabetic));
    let help = match prefix_match.or_else(closest) {
        Some(keyword) => format!("did you mean \"{keyword}\"?"),
        None => format!("expected {}", format_choices(keywords)),
    };
    Err(error.help(help))
}

/// Formats the allowed values, such as `"a"` or `one of "a", "b"`.
fn format_choices(keywords: &[&str]) -> String {
    let quoted: Vec<_> = keywords.iter().map(|keyword| format!("\"{keyword}\"")).collect();
    if quoted.len() == 1 { quoted.concat() } else { format!("one of {}", quoted.join(", ")) }
}
