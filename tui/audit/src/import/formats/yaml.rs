//! Builds a YAML tree with line numbers, and limits its depth and its size after aliases are expanded.

use std::collections::BTreeMap;
use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle};
use tribunal_console::problem::Problem;

use crate::import::inventory::{Entry, Location};

/// The maximum number of nested lists and mappings, including those that aliases insert.
const DEPTH_MAX: usize = 64;
/// The maximum size of a file's contents with all aliases expanded. Each value counts as the length of its text and of its path.
const EXPANDED_BYTES_MAX: usize = 128 << 20;
/// The size that is counted for each value in addition to its text.
const NODE_BYTES: usize = 64;

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub line: usize,
    value: Rc<NodeValue>,
    depth: usize,
    /// The number of values in this node, and their expanded size.
    count: usize,
    bytes: usize,
}

#[derive(Debug)]
enum NodeValue {
    Null,
    Text(String),
    List(Vec<Node>),
    /// The entries of a mapping, with merge keys (`<<`) resolved.
    Map(Vec<(String, Node)>),
}

impl Node {
    pub fn text(&self) -> Option<&str> {
        if let NodeValue::Text(text) = &*self.value { Some(text) } else { None }
    }

    pub fn items(&self) -> &[Self] {
        if let NodeValue::List(items) = &*self.value { items } else { &[] }
    }

    pub fn entries(&self) -> &[(String, Self)] {
        if let NodeValue::Map(entries) = &*self.value { entries } else { &[] }
    }

    /// Returns the node at a path of keys that are separated by slashes.
    pub fn get(&self, path: &str) -> Option<&Self> {
        path.split('/').try_fold(self, |node, key| node.entries().iter().rfind(|(other, _)| other == key).map(|(_, value)| value))
    }

    pub fn text_at(&self, path: &str) -> Option<&str> {
        self.get(path)?.text()
    }

    /// Returns a scalar, or the scalars of a list joined with `separator`. A mapping, which a template's `{{ name }}` parses as,
    /// gives a placeholder.
    pub fn joined(&self, separator: &str) -> Option<String> {
        match &*self.value {
            NodeValue::Null => None,
            NodeValue::Text(text) => Some(text.clone()),
            NodeValue::List(items) => Some(items.iter().filter_map(Self::text).collect::<Vec<_>>().join(separator)),
            NodeValue::Map(_) => Some("{{ }}".to_owned()),
        }
    }

    fn collection(line: usize, is_map: bool, children: Vec<Self>) -> Self {
        let depth = 1 + children.iter().map(|child| child.depth).max().unwrap_or(0);
        let count = children.iter().fold(1_usize, |sum, child| sum.saturating_add(child.count));
        let mut bytes = children.iter().fold(NODE_BYTES, |sum, child| sum.saturating_add(child.bytes));
        if !is_map {
            return Self { line, value: Rc::new(NodeValue::List(children)), depth, count, bytes };
        }
        let (mut merged, mut explicit) = (Vec::new(), Vec::new());
        let mut children = children.into_iter();
        while let (Some(key), Some(value)) = (children.next(), children.next()) {
            let name = key.text().unwrap_or_default();
            bytes = bytes.saturating_add(name.len().saturating_mul(value.count));
            if name == "<<" {
                // An earlier mapping in a list of merges takes precedence, and the last entry for a key wins.
                merged.extend(value.items().iter().rev().chain([&value]).flat_map(Self::entries).cloned());
            } else {
                explicit.push((name.to_owned(), value));
            }
        }
        merged.extend(explicit);
        let winners: BTreeMap<String, usize> = merged.iter().enumerate().map(|(index, (key, _))| (key.clone(), index)).collect();
        let entries = merged.into_iter().enumerate().filter(|(index, (key, _))| winners.get(key) == Some(index));
        Self { line, value: Rc::new(NodeValue::Map(entries.map(|(_, entry)| entry).collect())), depth, count, bytes }
    }
}

/// Returns whether a file without a YAML extension starts a line with a key that only the supported YAML files have.
pub(super) fn looks_like_yaml(text: &str) -> bool {
    text.lines().any(|line| ["services:", "spring:"].contains(&line.trim_end()) || line.starts_with("apiVersion:"))
}

/// A list or a mapping whose end has not been read yet.
struct OpenNode {
    line: usize,
    anchor: usize,
    is_map: bool,
    children: Vec<Node>,
}

/// Parses all documents of a file.
pub(super) fn parse(text: &str, file: &Location) -> Result<Vec<Node>, Problem> {
    let (mut documents, mut open) = (Vec::new(), Vec::<OpenNode>::new());
    let mut anchors: BTreeMap<usize, Node> = BTreeMap::new();
    let mut read_bytes = 0_usize;
    let too_deep = |line| {
        file.at(line)
            .error(format!("the YAML is nested more than {DEPTH_MAX} levels deep"), "pass only the part that configures Kafka")
    };
    let too_large = |line| {
        file.at(line).error("the YAML is larger than 128 MiB when its aliases are expanded", "remove aliases, or split the file")
    };
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| {
            let help = if text.contains("{{") {
                "render the template first, for example with `helm template`"
            } else {
                "correct the syntax"
            };
            file.at(error.marker().line()).error(format!("invalid YAML: {}", error.info()), help)
        })?;
        let line = span.start.line();
        let (node, anchor) = match event {
            Event::SequenceStart(..) | Event::MappingStart(..) if open.len() >= DEPTH_MAX => return Err(too_deep(line)),
            Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                open.push(OpenNode { line, anchor, is_map: matches!(event, Event::MappingStart(..)), children: Vec::new() });
                read_bytes += NODE_BYTES;
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let Some(OpenNode { line, anchor, is_map, children }) = open.pop() else { continue };
                (Node::collection(line, is_map, children), anchor)
            }
            Event::Scalar(text, style, anchor, _) => {
                let bytes = NODE_BYTES + text.len();
                read_bytes += bytes;
                let is_null = style == ScalarStyle::Plain && ["", "~", "null", "Null", "NULL"].contains(&&*text);
                let value = Rc::new(if is_null { NodeValue::Null } else { NodeValue::Text(text.into_owned()) });
                (Node { line, value, depth: 0, count: 1, bytes }, anchor)
            }
            Event::Alias(anchor) => {
                let circular = || file.at(line).error("the alias refers to the value that contains it", "remove the alias");
                let node = anchors.get(&anchor).ok_or_else(circular)?.clone();
                read_bytes = read_bytes.saturating_add(node.bytes);
                (node, 0)
            }
            _ => continue,
        };
        if node.depth + open.len() > DEPTH_MAX {
            return Err(too_deep(line));
        }
        if read_bytes.max(node.bytes) > EXPANDED_BYTES_MAX {
            return Err(too_large(line));
        }
        anchors.extend((anchor != 0).then(|| (anchor, node.clone())));
        open.last_mut().map_or(&mut documents, |parent| &mut parent.children).push(node);
    }
    Ok(documents)
}

/// Returns the values of a mapping under their dotted paths, as Spring reads them.
pub(super) fn flatten(node: &Node, file: &Location) -> Vec<Entry> {
    fn visit(node: &Node, path: &str, file: &Location, entries: &mut Vec<Entry>) {
        for (key, value) in node.entries() {
            let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
            let is_template = value.entries().first().is_some_and(|(key, _)| key.is_empty());
            if value.entries().is_empty() || is_template {
                entries.extend(value.joined(",").map(|text| Entry::new(&path, &text, file.at(value.line))));
            } else {
                visit(value, &path, file, entries);
            }
        }
    }
    let mut entries = Vec::new();
    visit(node, "", file, &mut entries);
    entries
}
