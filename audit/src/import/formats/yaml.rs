//! Builds a YAML tree with line numbers, and limits its depth and its size after aliases are
//! expanded.

mod lenient;

use std::rc::Rc;

use saphyr_parser::{Event, Parser, ScalarStyle, Tag};
use tribunal_console::problem::Problem;
use tribunal_core::sorted::{SortedMap, StableSort};

use crate::import::inventory::Location;

/// The maximum number of nested lists and mappings, including those that aliases insert.
const DEPTH_MAX: usize = 64;
/// The maximum size of a file's contents with all aliases expanded. Each value counts as the length
/// of its text and of its path.
const EXPANDED_BYTES_MAX: usize = 128 << 20;
/// The size that is counted for each value in addition to its text.
const NODE_BYTES: usize = 64;

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub line: usize,
    value: Rc<NodeValue>,
    tag: Option<Rc<str>>,
    is_plain: bool,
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
    /// The entries of a mapping, with merge keys (`<<`) resolved, and their indexes in the order of
    /// their keys.
    Map(Vec<(String, Node)>, Vec<usize>),
}

impl Node {
    /// Returns the node's tag without its exclamation marks, such as `reset` for Compose's
    /// `!reset`.
    pub fn tag(&self) -> Option<&str> {
        self.tag.as_deref()
    }

    pub fn is_null(&self) -> bool {
        matches!(*self.value, NodeValue::Null)
    }

    /// Returns whether the node is an unquoted scalar, which a loader may convert to a Boolean or a
    /// number.
    pub fn is_plain(&self) -> bool {
        self.is_plain && self.tag() != Some("str")
    }

    pub fn text(&self) -> Option<&str> {
        if let NodeValue::Text(text) = &*self.value { Some(text) } else { None }
    }

    pub fn items(&self) -> &[Self] {
        if let NodeValue::List(items) = &*self.value { items } else { &[] }
    }

    pub fn entries(&self) -> &[(String, Self)] {
        if let NodeValue::Map(entries, _) = &*self.value { entries } else { &[] }
    }

    /// Returns the value of one key, which may contain slashes.
    pub fn field(&self, key: &str) -> Option<&Self> {
        let NodeValue::Map(entries, order) = &*self.value else { return None };
        let position = order
            .binary_search_by_key(&Some(key), |index| {
                entries.get(*index).map(|(name, _)| name.as_str())
            })
            .ok()?;
        entries.get(*order.get(position)?).map(|(_, value)| value)
    }

    /// Returns the node at a path of keys that are separated by slashes.
    pub fn get(&self, path: &str) -> Option<&Self> {
        path.split('/').try_fold(self, Self::field)
    }

    pub fn text_at(&self, path: &str) -> Option<&str> {
        self.get(path)?.text()
    }

    /// Returns a scalar, or the scalars of a list joined with `separator`. A mapping, which a
    /// template's `{{ name }}` parses as, gives a placeholder.
    pub fn joined(&self, separator: &str) -> Option<String> {
        match &*self.value {
            NodeValue::Null => None,
            NodeValue::Text(text) => Some(text.clone()),
            NodeValue::List(items) => {
                Some(items.iter().filter_map(Self::text).collect::<Vec<_>>().join(separator))
            }
            NodeValue::Map(..) => Some("{{ }}".to_owned()),
        }
    }

    fn collection(OpenNode { line, tag, is_map, children, .. }: OpenNode) -> Self {
        let depth = 1 + children.iter().map(|child| child.depth).max().unwrap_or(0);
        let count = children.iter().fold(1_usize, |sum, child| sum.saturating_add(child.count));
        let mut bytes =
            children.iter().fold(NODE_BYTES, |sum, child| sum.saturating_add(child.bytes));
        if !is_map {
            return Self {
                line,
                value: Rc::new(NodeValue::List(children)),
                tag,
                is_plain: false,
                depth,
                count,
                bytes,
            };
        }
        let (mut merged, mut explicit) = (Vec::new(), Vec::new());
        let mut children = children.into_iter();
        while let (Some(key), Some(value)) = (children.next(), children.next()) {
            let name = key.text().unwrap_or_default();
            bytes = bytes.saturating_add(name.len().saturating_mul(value.count));
            if name == "<<" {
                // An earlier mapping in a list of merges takes precedence, and the last entry for a
                // key wins.
                merged.extend(
                    value.items().iter().rev().chain([&value]).flat_map(Self::entries).cloned(),
                );
            } else {
                explicit.push((name.to_owned(), value));
            }
        }
        merged.extend(explicit);
        let winners: SortedMap<String, usize> =
            merged.iter().enumerate().map(|(index, (key, _))| (key.clone(), index)).collect();
        let entries = merged
            .into_iter()
            .enumerate()
            .filter(|(index, (key, _))| winners.get(key) == Some(index));
        let entries: Vec<(String, Self)> = entries.map(|(_, entry)| entry).collect();
        let mut order: Vec<usize> = (0..entries.len()).collect();
        order.stable_sort_by_key(|index| entries.get(*index).map(|(key, _)| key));
        Self {
            line,
            value: Rc::new(NodeValue::Map(entries, order)),
            tag,
            is_plain: false,
            depth,
            count,
            bytes,
        }
    }
}

/// Returns whether a file without a YAML extension has a key that only YAML files have, or starts
/// like nested YAML or like JSON.
pub(super) fn looks_like_yaml(text: &str) -> bool {
    let is_key = |line: &str| {
        ["services:", "spring:"].contains(&line.trim_end())
            || line.starts_with("apiVersion:")
            || line.starts_with("kind: Kafka")
    };
    let is_json =
        text.trim_start().strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'));
    if is_json || text.lines().any(is_key) {
        return true;
    }
    let mut parent_indent = None;
    for line in text.lines().map(str::trim_end) {
        let content = line.trim_start();
        if content.is_empty() || content.starts_with('#') || content == "---" {
            continue;
        }
        let word = content.trim_start_matches("- ").split(' ').next().unwrap_or_default();
        if !content.starts_with("- ") && (!word.ends_with(':') || word.contains('=')) {
            return false;
        }
        let indent = line.len() - content.len();
        if parent_indent.is_some_and(|parent| indent > parent)
            || content.ends_with(": |")
            || content.ends_with(": |-")
        {
            return true;
        }
        parent_indent = content.ends_with(':').then_some(indent);
    }
    false
}

/// A list or a mapping whose end has not been read yet.
struct OpenNode {
    line: usize,
    anchor: usize,
    tag: Option<Rc<str>>,
    is_map: bool,
    children: Vec<Node>,
}

/// Parses all documents of a file.
pub(super) fn parse(text: &str, file: &Location) -> Result<Vec<Node>, Problem> {
    parse_strictly(text, file).or_else(|problem| match lenient::rewrite(text) {
        Some(rewritten) if rewritten.trim_end() != text.trim_end() => {
            parse_strictly(&rewritten, file)
        }
        _ => Err(problem),
    })
}

fn tag_name(tag: Option<&Tag>) -> Option<Rc<str>> {
    tag.map(|tag| tag.suffix.as_str().into())
}

fn parse_strictly(text: &str, file: &Location) -> Result<Vec<Node>, Problem> {
    let (mut documents, mut open) = (Vec::new(), Vec::<OpenNode>::new());
    let mut anchors: SortedMap<usize, Node> = SortedMap::new();
    let (mut read_bytes, mut document_bytes) = (0_usize, 0_usize);
    let too_deep = |line| {
        file.at(line).error(
            format!("the YAML is nested more than {DEPTH_MAX} levels deep"),
            "pass only the part that configures Kafka",
        )
    };
    let too_large = |line| {
        file.at(line).error(
            "the YAML is larger than 128 MiB when its aliases are expanded",
            "remove aliases, or split the file",
        )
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
            Event::SequenceStart(..) | Event::MappingStart(..) if open.len() >= DEPTH_MAX => {
                return Err(too_deep(line));
            }
            Event::SequenceStart(anchor, ref tag) | Event::MappingStart(anchor, ref tag) => {
                let tag = tag_name(tag.as_deref());
                open.push(OpenNode {
                    line,
                    anchor,
                    tag,
                    is_map: matches!(event, Event::MappingStart(..)),
                    children: Vec::new(),
                });
                read_bytes += NODE_BYTES;
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let Some(closed @ OpenNode { anchor, .. }) = open.pop() else { continue };
                (Node::collection(closed), anchor)
            }
            Event::Scalar(text, style, anchor, tag) => {
                let bytes = NODE_BYTES + text.len();
                read_bytes += bytes;
                let (tag, is_plain) = (tag_name(tag.as_deref()), style == ScalarStyle::Plain);
                let is_null = is_plain
                    && tag.as_deref() != Some("str")
                    && ["", "~", "null", "Null", "NULL"].contains(&&*text);
                let value = Rc::new(if is_null {
                    NodeValue::Null
                } else {
                    NodeValue::Text(text.into_owned())
                });
                (Node { line, value, tag, is_plain, depth: 0, count: 1, bytes }, anchor)
            }
            Event::Alias(anchor) => {
                let circular = || {
                    file.at(line)
                        .error("the alias refers to the value that contains it", "remove the alias")
                };
                let node = anchors.get(&anchor).ok_or_else(circular)?.clone();
                read_bytes = read_bytes.saturating_add(node.bytes);
                (node, 0)
            }
            _ => continue,
        };
        if node.depth + open.len() > DEPTH_MAX {
            return Err(too_deep(line));
        }
        if read_bytes.max(document_bytes.saturating_add(node.bytes)) > EXPANDED_BYTES_MAX {
            return Err(too_large(line));
        }
        if open.is_empty() {
            document_bytes += node.bytes;
        }
        anchors.extend((anchor != 0).then(|| (anchor, node.clone())));
        open.last_mut().map_or(&mut documents, |parent| &mut parent.children).push(node);
    }
    Ok(documents)
}

#[cfg(test)]
mod tests;
