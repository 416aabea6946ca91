//! Compares the YAML tree with the results of real loaders.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use serde_json::Value;

use super::{Node, NodeValue};
use crate::import::inventory::Location;

fn parse(text: &str) -> Option<Node> {
    super::parse(text, &Location { file: "a.yaml".into(), line: 1 }).ok()?.pop()
}

fn to_json(node: &Node) -> Value {
    match &*node.value {
        NodeValue::Null => Value::Null,
        NodeValue::Text(text) => text.as_str().into(),
        NodeValue::List(items) => items.iter().map(to_json).collect(),
        NodeValue::Map(entries, _) => {
            entries.iter().map(|(key, value)| (key.clone(), to_json(value))).collect()
        }
    }
}

#[test]
fn values_match_real_loaders() {
    let mut differences = Vec::new();
    for line in include_str!("../../../../tests/data/strimzi/yaml.jsonl").lines() {
        let case: Value = serde_json::from_str(line).expect("valid JSON");
        let expected =
            if case["snakeyaml"].is_null() { &case["libyaml"] } else { &case["snakeyaml"] };
        let actual = case["text"].as_str().and_then(parse).as_ref().map_or(Value::Null, to_json);
        if actual != *expected {
            differences.push(format!("{}: {actual}", case["text"]));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn keeps_tags_and_line_numbers() {
    let document = parse(
        "a: &x !override [\nx\n]\nb: !reset\nc: !reset {}\nd: *x\ne: @project.version@ # Maven\n",
    )
    .expect("valid YAML");
    let tags: Vec<_> = document.entries().iter().map(|(_, node)| node.tag()).collect();
    assert_eq!(tags, [Some("override"), Some("reset"), Some("reset"), Some("override"), None]);
    assert_eq!(
        document.get("e").map(|node| (node.line, node.text())),
        Some((7, Some("@project.version@")))
    );
}
