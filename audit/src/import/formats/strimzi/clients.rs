//! Reads the resources that run Kafka clients, and reports other resources that contain Kafka
//! settings.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::sorted::SortedSet;

use super::cluster::Cluster;
use super::resource::Resource;
use crate::import::formats::compose::workloads::Workloads;
use crate::import::formats::properties;
use crate::import::formats::yaml::Node;
use crate::import::inventory::{ClientFile, Entry, Inventory};

/// The words that reveal a deciding setting or an admin command, in lowercase and with dots as
/// separators.
const MARKERS: [&str; 14] = [
    "acks",
    "ack.mode",
    "auto.offset.reset",
    "delivery.timeout.ms",
    "enable.auto.commit",
    "enable.idempotence",
    "isolation.level",
    "kafka.configs.sh",
    "kafka.reassign.partitions",
    "min.insync.replicas",
    "replica.assignment",
    "replication.factor",
    "replicationfactor",
    "unclean.leader.election.enable",
];

pub(super) fn read(
    cluster: &Cluster<'_>,
    resource: Resource<'_>,
    workloads: &Workloads<'_>,
    skipped: &mut SortedSet<String>,
    inventory: &mut Inventory,
) -> Result<(), Problem> {
    let Some(kind) =
        resource.text("kind").filter(|kind| kind.bytes().all(|byte| byte.is_ascii_alphanumeric()))
    else {
        if let Some(line) = find_marker(resource.node, workloads) {
            let reason =
                "This document is not a Kubernetes resource. Import it as a separate file.";
            inventory.notes.add_gap(&resource.file.at(line), "document", reason);
        }
        return Ok(());
    };
    let (location, name) = (resource.location(), resource.name());
    let notes = &mut inventory.notes;
    match kind.as_str() {
        "KafkaBridge" | "KafkaConnect" if uses_other_cluster(cluster, resource) => {
            notes.assume(format!(
                "{location}: the {kind} `{name}` is ignored, because it connects to another \
                 cluster."
            ));
        }
        "KafkaBridge" => add_bridge(resource, inventory),
        "KafkaConnect" => add_worker(resource, inventory)?,
        "KafkaConnector" => {
            let mut config = resource.config("spec/config");
            config.push(Entry::new("name", &name, location.clone()));
            config.push(Entry::new(
                "connector.class",
                &resource.text("spec/class").unwrap_or_default(),
                location.clone(),
            ));
            properties::read(&config, &location, resource.variables, inventory)?;
        }
        "KafkaMirrorMaker" | "KafkaMirrorMaker2" => {
            let reason = "Mirroring is not imported. To audit MirrorMaker's clients, import their \
                          settings as .properties files.";
            notes.add_gap(&location, &kind, reason);
        }
        _ => {
            let is_schema = kind == "CustomResourceDefinition";
            let line = ["spec", "data", "stringData"]
                .iter()
                .find_map(|path| find_marker(resource.node.get(path)?, workloads));
            let line = line.or(deploys_kafka(resource).then_some(location.line));
            match line.filter(|_| !is_schema) {
                Some(line) => {
                    let reason = format!(
                        "This {kind} contains Kafka settings that were not applied. Import them \
                         as a separate file."
                    );
                    notes.add_gap(&location.at(line), &name, reason);
                }
                None if workloads.used.contains(&std::ptr::from_ref(resource.node)) => {}
                None => {
                    notes.add_ignored(&location, format!("the {kind} resources"));
                    skipped.insert(kind);
                }
            }
        }
    }
    Ok(())
}

/// Returns whether a client connects to the bootstrap service of another Strimzi cluster. Any other
/// address may be this cluster's.
fn uses_other_cluster(cluster: &Cluster<'_>, client: Resource<'_>) -> bool {
    let address = client.text("spec/bootstrapServers").unwrap_or_default();
    let Some(((target, _), name)) =
        address.split_once("-kafka-bootstrap").zip(cluster.name.as_deref())
    else {
        return false;
    };
    let is_literal =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    target != name && is_literal(target) && is_literal(name)
}

fn add_bridge(bridge: Resource<'_>, inventory: &mut Inventory) {
    for (owner, path) in [(Owner::Producer, "spec/producer"), (Owner::Consumer, "spec/consumer")] {
        if !bridge.has_value(&format!("{path}/enabled"), "false") {
            let mut config = bridge.config(&format!("{path}/config"));
            // Each HTTP client chooses its consumer group.
            config.retain(|entry| entry.key != "group.id");
            inventory.clients.push(ClientFile::new(owner, &bridge.location(), config));
        }
    }
}

/// Imports the worker's .properties file that the operator generates from a `KafkaConnect`.
fn add_worker(connect: Resource<'_>, inventory: &mut Inventory) -> Result<(), Problem> {
    let mut config = connect.config("spec/config");
    for (key, path, default) in [
        ("group.id", "spec/groupId", "connect-cluster"),
        ("config.storage.topic", "spec/configStorageTopic", "connect-cluster-configs"),
        ("offset.storage.topic", "spec/offsetStorageTopic", "connect-cluster-offsets"),
        ("status.storage.topic", "spec/statusStorageTopic", "connect-cluster-status"),
    ] {
        if let Some(entry) = connect.entry(path) {
            config.push(entry.with_key(key));
        } else if !config.iter().any(|entry| entry.key == key) {
            config.push(Entry::new(key, default, connect.location()));
        }
    }
    properties::read(&config, &connect.location(), connect.variables, inventory)?;
    Ok(())
}

/// Returns whether a resource manages Kafka through a Helm chart or another operator.
fn deploys_kafka(resource: Resource<'_>) -> bool {
    let paths = ["apiVersion", "spec/chart", "spec/chart/spec/chart", "spec/source/chart"];
    let mut names = paths.iter().filter_map(|path| resource.node.text_at(path));
    names.any(|name| name.contains("kafka") && !name.contains("strimzi"))
}

/// Returns the first line that was not applied, and whose key or value has one of the [`MARKERS`].
fn find_marker(node: &Node, workloads: &Workloads<'_>) -> Option<usize> {
    let is_applied = |node: &Node| workloads.applied.contains(&std::ptr::from_ref(node));
    if is_applied(node) {
        return None;
    }
    if node.text().is_some_and(has_marker) {
        return Some(node.line);
    }
    let in_entries = node.entries().iter().find_map(|(key, value)| {
        if has_marker(key) && !is_applied(value) {
            Some(value.line)
        } else {
            find_marker(value, workloads)
        }
    });
    in_entries.or_else(|| node.items().iter().find_map(|item| find_marker(item, workloads)))
}

/// Returns whether a text names a deciding setting or an admin command.
pub(in crate::import::formats) fn has_marker(text: &str) -> bool {
    let dotted = text.to_ascii_lowercase().replace(|ch: char| !ch.is_ascii_alphanumeric(), ".");
    let starts_word = |at: usize| {
        dotted.get(..at).is_some_and(|before| before.is_empty() || before.ends_with('.'))
    };
    MARKERS.iter().any(|marker| dotted.match_indices(marker).any(|(at, _)| starts_word(at)))
}
