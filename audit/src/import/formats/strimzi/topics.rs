//! Reads the `KafkaTopic` resources, which take effect only if a Topic Operator applies them.

use tribunal_console::problem::Problem;
use tribunal_core::sorted::SortedSet;

use super::cluster::{CLUSTER_LABEL, Cluster, check_config};
use super::resource::Resource;
use crate::import::inventory::{Inventory, TopicFile, last_entry};
use crate::import::notes::Notes;

const HELP: &str =
    "The real topic can differ, so import the output of `kafka-topics.sh --describe` instead.";

pub(super) fn read(
    cluster: &Cluster<'_>,
    resources: &[Resource<'_>],
    inventory: &mut Inventory,
) -> Result<(), Problem> {
    let Inventory { topics, notes, .. } = inventory;
    let operator =
        cluster.get("spec/entityOperator/topicOperator").or(cluster.get("spec/topicOperator"));
    let namespace = operator
        .and_then(|operator| operator.text("watchedNamespace"))
        .or(cluster.namespace.clone());
    let (mut labels, mut ignored) = (SortedSet::new(), Vec::new());
    for resource in resources {
        let name = resource.entry("spec/topicName").or(resource.entry("metadata/name"));
        let name = name.ok_or_else(|| {
            resource.location().error("the KafkaTopic has no name", "add `metadata.name`")
        })?;
        if !cluster.owns(*resource, namespace.as_deref(), notes) {
            ignored.push(name);
            continue;
        }
        if let Some(label) = resource.label(CLUSTER_LABEL).filter(|_| cluster.name.is_none())
            && labels.insert(label.value)
            && labels.len() == 2
        {
            notes.add_gap(
                &label.location,
                CLUSTER_LABEL,
                "The topics belong to several clusters. Also import one Kafka resource.",
            );
        }
        check_applied(*resource, &name.value, notes);
        check_config(*resource, "spec/config", notes);
        topics.push(TopicFile {
            partitions: resource.entry("spec/partitions"),
            replication_factor: resource.entry("spec/replicas"),
            config: resource.config("spec/config"),
            ..TopicFile::new(&name.value, name.location)
        });
    }
    if let Some(kafka) =
        cluster.resource.filter(|_| operator.is_none() && ignored.len() < resources.len())
    {
        let reason = "The import applies the KafkaTopic resources, but the cluster has no Topic \
                      Operator that does. Add `spec.entityOperator.topicOperator: {}`, or accept \
                      this item if a standalone operator runs.";
        notes.add_gap(&kafka.location(), "topicOperator", reason);
    }
    // A label can be wrong by accident. If no topic remains, the scenario's example topic already
    // has the brokers' defaults.
    if !topics.is_empty() && auto_creates_unsafe_topics(cluster) {
        let names: SortedSet<&String> = topics.iter().map(|topic| &topic.name).collect();
        for name in ignored.iter().filter(|name| !names.contains(&name.value)) {
            let reason = "The label or namespace of this KafkaTopic does not match the cluster. \
                          If a client uses the topic here, Kafka creates it with defaults that \
                          can lose data. Correct the resource, or leave it out.";
            notes.add_gap(&name.location, &name.value, reason);
        }
    }
    Ok(())
}

fn check_applied(resource: Resource<'_>, name: &str, notes: &mut Notes) {
    if let Some(entry) = resource.suspension() {
        notes.add_gap(
            &entry.location,
            name,
            format!(
                "The operator does not apply this KafkaTopic because of `{}`. {HELP}",
                entry.key
            ),
        );
    }
    for condition in resource.list("status/conditions") {
        let failure = if condition.has_value("status", "True") { "NotReady" } else { "Ready" };
        if condition.has_value("type", failure) {
            notes.add_gap(
                &condition.location(),
                name,
                format!("The operator failed to apply this KafkaTopic. {HELP}"),
            );
        }
    }
    if let Some(entry) = resource.entry("spec/replicationFactor") {
        notes.add_gap(
            &entry.location,
            &entry.key,
            "A KafkaTopic has no such field. Use `spec.replicas`.",
        );
    }
}

fn auto_creates_unsafe_topics(cluster: &Cluster<'_>) -> bool {
    let value = |key: &str| last_entry(&cluster.config, key).map(|entry| entry.value.as_str());
    let has_single_replica = ["default.replication.factor", "min.insync.replicas"]
        .iter()
        .any(|key| value(key).unwrap_or("1") == "1");
    has_single_replica && value("auto.create.topics.enable") != Some("false")
}
