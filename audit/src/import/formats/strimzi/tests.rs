//! Tests the servers in the inventory, whose storage does not appear in a scenario.

#![allow(clippy::indexing_slicing, reason = "a missing item should fail the test")]

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tribunal_core::config::Release;

use crate::import::formats::yaml;
use crate::import::inventory::{Inventory, Location};
use crate::import::variables::Variables;

fn read(text: &str) -> Inventory {
    let file = Location { file: "kafka.yaml".into(), line: 1 };
    let documents: Vec<_> = yaml::parse(text, &file)
        .expect("valid YAML")
        .into_iter()
        .map(|node| (node, file.clone()))
        .collect();
    let mut inventory = Inventory::default();
    super::read(&documents, &Variables::default(), &mut inventory).expect("valid resources");
    inventory
}

#[test]
fn nodes_match_operator() {
    let mut differences = Vec::new();
    for line in include_str!("../../../../tests/data/strimzi/operator.jsonl").lines() {
        let case: Value = serde_json::from_str(line).expect("valid JSON");
        let inventory = read(line);
        let mut nodes = json!({});
        for server in &inventory.servers {
            let mut config: BTreeMap<&str, &str> =
                server.config.iter().map(|entry| (&*entry.key, &*entry.value)).collect();
            let [id, roles, zone, directories] =
                ["node.id", "process.roles", "broker.rack", "log.dirs"]
                    .map(|key| config.remove(key));
            nodes[id.expect("every node has an ID")] = json!({
                "roles": roles,
                "disks": directories.map_or(1, |list| list.split(',').count()),
                "ephemeral": server.ephemeral_storage.is_some(),
                "zone": zone,
                "config": config,
            });
        }
        if inventory.notes.defects().next().is_some() {
            nodes = Value::Null;
        }
        if nodes != case["nodes"] {
            differences.push(format!("{}: {nodes}", case["name"]));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[test]
fn locates_ephemeral_zookeeper_storage() {
    let inventory = read(
        "kind: Kafka\nspec:
          kafka: { replicas: 1, storage: { type: persistent-claim, size: 100Gi } }
          zookeeper: { replicas: 2, storage: { type: ephemeral } }",
    );
    let lines: Vec<_> = inventory
        .servers
        .iter()
        .map(|server| server.ephemeral_storage.as_ref().map(|at| at.line))
        .collect();
    assert_eq!(lines, [None, Some(4), Some(4)]);
}

#[test]
fn reads_metadata_version() {
    for (version, expected, defects) in
        [("3.9-IV0", Some("3.9"), 0), ("4.0", Some("4.0"), 0), ("4.2", None, 1)]
    {
        let inventory = read(&format!(
            "kind: Kafka\nspec: {{ kafka: {{ version: 4.1.0, metadataVersion: {version} }} }}"
        ));
        let server = &inventory.servers[0];
        assert_eq!(
            (server.release, server.metadata_version),
            (Release::from_name("4.1"), expected.and_then(Release::from_name))
        );
        assert_eq!(inventory.notes.defects().count(), defects);
    }
}
