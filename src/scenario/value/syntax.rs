//! Converts between typed values and the types of the `toml` crate. This is the only place where a
//! scenario's text is parsed.

use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::literal::{Key, Literal, Spelling, Table, Value};
use crate::error::{ParseResult, SourceText};
use crate::format::document::syntax_error;
use tribunal_model::sorted::StableSort;

pub(crate) fn parse_table(source: SourceText<'_>) -> ParseResult<Table> {
    let parsed = DeTable::parse(source.text).map_err(|error| syntax_error(source, &error))?;
    Ok(table(parsed.get_ref(), source.text))
}

/// Parses the value in `text`. `source` is the part of that text that the user wrote.
pub(crate) fn parse_literal(text: &str, source: SourceText<'_>) -> ParseResult<Literal> {
    let parsed = DeValue::parse(text).map_err(|error| syntax_error(source, &error))?;
    Ok(literal(&parsed, text))
}

fn table(parsed: &DeTable<'_>, text: &str) -> Table {
    let mut entries: Vec<_> = parsed.iter().collect();
    entries.stable_sort_by_key(|(key, _)| key.span().start);
    let entries = entries.into_iter().map(|(key, value)| {
        let name: &str = key.get_ref();
        let spelling = text.get(key.span()).filter(|spelling| *spelling != name).map(Arc::from);
        (Key { name: name.into(), spelling, span: key.span() }, literal(value, text))
    });
    entries.collect()
}

fn literal(parsed: &Spanned<DeValue<'_>>, text: &str) -> Literal {
    let value = match parsed.get_ref() {
        DeValue::String(string) => Value::String(string.as_ref().into()),
        // No key accepts the largest integer, so an overflow is reported as a value out of range.
        DeValue::Integer(number) => Value::Integer(
            i128::from_str_radix(number.as_str(), number.radix()).unwrap_or(i128::MAX),
        ),
        DeValue::Float(number) => Value::Float(number.as_str().into()),
        DeValue::Boolean(boolean) => Value::Boolean(*boolean),
        DeValue::Datetime(date) => Value::Datetime(*date),
        DeValue::Array(items) => {
            Value::Array(Arc::new(items.iter().map(|item| literal(item, text)).collect()))
        }
        DeValue::Table(entries) => Value::Table(table(entries, text)),
    };
    let span = parsed.span();
    let raw_text = text.get(span.clone()).unwrap_or_default();
    // A table that is written with dotted keys or a header has no contiguous text.
    let is_contiguous = match &value {
        Value::Table(_) => raw_text.starts_with('{'),
        Value::Array(items) => items.first().is_none_or(|first| first.span.start > span.start),
        _ => true,
    };
    let spelling =
        if is_contiguous { Spelling::Verbatim(raw_text.into()) } else { Spelling::Default };
    Literal { value, spelling, span }
}

impl Table {
    /// Returns the plain TOML values, or `None` if a number exceeds the range of TOML.
    pub(super) fn to_toml(&self) -> Option<toml::Table> {
        self.iter()
            .map(|(key, literal)| Some((key.name.to_string(), literal.value.to_toml()?)))
            .collect()
    }
}

impl Value {
    /// Returns the plain TOML value, or `None` if a number exceeds the range of TOML.
    pub(super) fn to_toml(&self) -> Option<toml::Value> {
        Some(match self {
            Self::String(text) => toml::Value::String(text.to_string()),
            Self::Integer(number) => toml::Value::Integer((*number).try_into().ok()?),
            Self::Float(digits) => {
                let is_in_range = |number: &f64| !number.is_infinite() || digits.contains("inf");
                toml::Value::Float(digits.parse().ok().filter(is_in_range)?)
            }
            Self::Boolean(boolean) => toml::Value::Boolean(*boolean),
            Self::Datetime(date) => toml::Value::Datetime(*date),
            Self::Array(items) => toml::Value::Array(
                items.iter().map(|item| item.value.to_toml()).collect::<Option<_>>()?,
            ),
            Self::Table(table) => toml::Value::Table(table.to_toml()?),
        })
    }
}
