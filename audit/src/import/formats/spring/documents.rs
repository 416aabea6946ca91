//! Splits a Spring file into documents, each of which is a flat list of properties.

use std::rc::Rc;

use tribunal_console::problem::Problem;

use super::environment::Source;
use crate::import::formats::yaml::Node;
use crate::import::formats::{properties, yaml};
use crate::import::inventory::{Entry, Location};

pub(super) type Documents = Rc<[Rc<Source>]>;

pub(super) fn parse(text: &str, file: &Location, extension: &str) -> Result<Documents, Problem> {
    if extension == "properties" {
        return Ok(from_properties(text, properties::parse(text, file)?));
    }
    Ok(from_yaml(&yaml::parse(text, file)?, file))
}

pub(super) fn from_yaml(documents: &[Node], file: &Location) -> Documents {
    documents.iter().map(|document| Source::from_properties(flatten(document, file))).collect()
}

/// Returns the values of a document under their dotted paths. A null value is kept as empty text,
/// because it overrides other values.
pub(super) fn flatten(document: &Node, file: &Location) -> Vec<Entry> {
    let mut entries = Vec::new();
    for (key, value) in document.entries() {
        add_values(value, key, file, &mut entries);
    }
    entries
}

fn add_values(node: &Node, path: &str, file: &Location, entries: &mut Vec<Entry>) {
    let is_template = node.entries().first().is_some_and(|(key, _)| key.is_empty());
    if node.items().iter().any(|item| !item.entries().is_empty()) {
        for (index, item) in node.items().iter().enumerate() {
            add_values(item, &format!("{path}[{index}]"), file, entries);
        }
    } else if node.entries().is_empty() || is_template {
        entries.push(Entry::new(
            path,
            &yaml_scalar(node.joined(",").unwrap_or_default()),
            file.at(node.line),
        ));
    } else {
        for (key, value) in node.entries() {
            add_values(value, &format!("{path}.{key}"), file, entries);
        }
    }
}

/// Converts the booleans and integers of YAML 1.1, which is the version that Spring reads.
fn yaml_scalar(text: String) -> String {
    match text.as_str() {
        "yes" | "Yes" | "YES" | "on" | "On" | "ON" => return "true".to_owned(),
        "no" | "No" | "NO" | "off" | "Off" | "OFF" => return "false".to_owned(),
        _ if !text.starts_with(|ch: char| ch.is_ascii_digit()) => return text,
        _ => {}
    }
    let digits = text.replace('_', "");
    for (prefix, radix) in [("0x", 16), ("0b", 2), ("0", 8), ("", 10)] {
        if let Some(digits) = digits.strip_prefix(prefix) {
            return u64::from_str_radix(digits, radix).map_or(text, |number| number.to_string());
        }
    }
    text
}

/// Splits entries at the lines `#---` and `!---`. Spring ignores such a line if it directly follows
/// a comment with the same marker, or if the next document starts with a comment.
pub(super) fn from_properties(text: &str, entries: Vec<Entry>) -> Documents {
    let mut documents = Vec::new();
    let mut entries = entries.into_iter().peekable();
    let mut lines = (1..).zip(text.lines());
    let mut previous = "";
    while let Some((number, line)) = lines.next() {
        if let Some(marker @ ("#" | "!")) = line.trim_end().strip_suffix("---")
            && !previous.trim_start().starts_with(marker)
            && lines
                .clone()
                .find_map(|(_, next)| next.trim_start().chars().next())
                .is_some_and(|first| !matches!(first, '#' | '!'))
        {
            let document =
                std::iter::from_fn(|| entries.next_if(|entry| entry.location.line < number));
            documents.push(Source::from_properties(document.collect()));
        }
        previous = line;
    }
    documents.push(Source::from_properties(entries.collect()));
    documents.into()
}
