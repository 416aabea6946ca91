//! Reads Strimzi's `Kafka`, `KafkaNodePool` and `KafkaTopic` resources, which may be spread over several files.

use std::collections::BTreeSet;

use tribunal_console::problem::Problem;

use super::yaml::Node;
use crate::import::inventory::{Entry, Inventory, Location, ServerFile, TopicFile};
use crate::import::settings;
use crate::import::variables::{Syntax, Variables};

/// The number of zones that a cluster with `rack.topologyKey` is assumed to span.
const ZONES: u32 = 3;

/// A resource and the file that contains it.
type Resource<'r> = (&'r Node, &'r Location);

/// Returns the resources in a document. `kubectl get -o yaml` wraps them in a list.
fn resources_in(document: &Node) -> impl Iterator<Item = &Node> {
    document.get("items").map_or(std::slice::from_ref(document), Node::items).iter()
}

pub(super) fn is_resource(document: &Node) -> bool {
    resources_in(document).any(|resource| matches!(resource.text_at("kind"), Some("Kafka" | "KafkaNodePool" | "KafkaTopic")))
}

struct ResourceParser<'r> {
    variables: &'r Variables,
    inventory: &'r mut Inventory,
}

pub(super) fn read(documents: &[(Node, Location)], variables: &Variables, inventory: &mut Inventory) -> Result<(), Problem> {
    let (mut clusters, mut pools) = (Vec::new(), Vec::new());
    let mut parser = ResourceParser { variables, inventory };
    for resource @ (node, file) in
        documents.iter().flat_map(|(document, file)| resources_in(document).map(move |node| (node, file)))
    {
        match node.text_at("kind") {
            Some("Kafka") => clusters.push(resource),
            Some("KafkaNodePool") => pools.push(resource),
            Some("KafkaTopic") => parser.topic(resource)?,
            Some(kind) if kind.bytes().all(|byte| byte.is_ascii_alphanumeric()) => {
                parser.inventory.notes.add_ignored(file, format!("the {kind} resources"));
            }
            _ => {}
        }
    }
    if let [(first, first_file), (second, file), ..] = clusters[..] {
        let message = format!("this is a second Kafka resource, after the one at {}", first_file.at(first.line));
        return Err(file.at(second.line).error(message, "import one cluster at a time"));
    }
    parser.servers(clusters.first().copied(), &pools)
}

impl ResourceParser<'_> {
    fn entry(&self, (node, file): Resource<'_>, path: &str) -> Option<Entry> {
        let value = node.get(path)?;
        Some(self.variables.entry(&path.replace('/', "."), &value.joined(",")?, file.at(value.line), Syntax::Properties))
    }

    fn config(&self, (node, file): Resource<'_>, path: &str) -> Vec<Entry> {
        let entries = node.get(path).map_or(&[][..], Node::entries).iter();
        entries
            .filter_map(|(key, value)| {
                Some(self.variables.entry(key, &value.joined(",")?, file.at(value.line), Syntax::Properties))
            })
            .collect()
    }

    fn topic(&mut self, resource @ (node, file): Resource<'_>) -> Result<(), Problem> {
        let name = self.entry(resource, "spec/topicName").or(self.entry(resource, "metadata/name"));
        let name = name.ok_or_else(|| file.at(node.line).error("the KafkaTopic has no name", "add `metadata.name`"))?;
        let (partitions, replication_factor) = (self.entry(resource, "spec/partitions"), self.entry(resource, "spec/replicas"));
        let config = self.config(resource, "spec/config");
        self.inventory.topics.push(TopicFile {
            partitions,
            replication_factor,
            config,
            ..TopicFile::new(&name.value, name.location)
        });
        Ok(())
    }

    /// Returns the number of nodes, or `None` if the resource does not state it.
    fn replicas(&mut self, resource: Resource<'_>, path: &str) -> Result<Option<u32>, Problem> {
        let Some(entry) = self.entry(resource, path) else { return Ok(None) };
        self.inventory.notes.add_used(&entry.location, &entry.key);
        match if entry.value == "0" { 0 } else { settings::parse_count(&entry, &mut self.inventory.notes)? } {
            64.. => {
                Err(entry.location.error(format!("`{}` is above the limit of 63", entry.key), "import a copy with fewer nodes"))
            }
            count => Ok(Some(count)),
        }
    }

    fn servers(&mut self, cluster: Option<Resource<'_>>, pools: &[Resource<'_>]) -> Result<(), Problem> {
        let mut config = cluster.map(|cluster| self.config(cluster, "spec/kafka/config")).unwrap_or_default();
        let version = cluster.and_then(|cluster| self.entry(cluster, "spec/kafka/version"));
        let release = version.and_then(|entry| {
            self.inventory.notes.add_used(&entry.location, &entry.key);
            super::closest_release(&entry.value, &entry.location, &mut self.inventory.notes)
        });
        let zookeeper = cluster.and_then(|(node, file)| Some(file.at(node.get("spec/zookeeper")?.line)));
        let has_controllers =
            pools.iter().any(|pool| self.entry(*pool, "spec/roles").is_some_and(|roles| roles.value.contains("controller")));
        config
            .extend(zookeeper.filter(|_| !has_controllers).map(|location| Entry::new("zookeeper.connect", "zookeeper", location)));
        let has_zones = cluster.is_some_and(|(node, _)| node.get("spec/kafka/rack").is_some());
        if has_zones {
            self.inventory.notes.assume(format!("The nodes of each Strimzi pool are spread evenly over {ZONES} zones."));
        }
        // Each group is a number of nodes with the same roles, and the resource that defines them.
        let mut groups = Vec::new();
        let mut pools = pools.to_vec();
        pools.sort_by_key(|(node, _)| node.text_at("metadata/name"));
        for pool in &pools {
            groups.push((self.replicas(*pool, "spec/replicas")?.unwrap_or(1), self.entry(*pool, "spec/roles"), *pool, "spec"));
        }
        if let Some(cluster @ (node, file)) = cluster.filter(|_| pools.is_empty()) {
            match self.replicas(cluster, "spec/kafka/replicas")? {
                Some(count) => groups.push((count, None, cluster, "spec/kafka")),
                // The node pools are in a file that was not imported.
                None => {
                    config.push(Entry::new("node.id", "0", file.at(node.line)));
                    self.inventory.servers.push(ServerFile {
                        config: config.clone(),
                        release,
                        is_in_full_list: false,
                        ..ServerFile::default()
                    });
                }
            }
        }
        let known_ids = |node: &Node| {
            node.get("status/nodeIds")
                .map_or(&[][..], Node::items)
                .iter()
                .filter_map(|id| id.text()?.parse().ok())
                .collect::<Vec<u32>>()
        };
        let mut taken: BTreeSet<u32> = pools.iter().flat_map(|(node, _)| known_ids(node)).collect();
        for (count, roles, (node, file), spec) in groups {
            let location = file.at(node.line);
            if node.text_at(&format!("{spec}/storage/type")) == Some("ephemeral") {
                self.inventory.notes.assume(format!(
                    "{location}: a restarted broker keeps its data, although ephemeral storage is lost when its pod is replaced."
                ));
            }
            let mut ids = known_ids(node).into_iter();
            for index in 0..count {
                let id = ids.next().or_else(|| (0..).find(|id| !taken.contains(id))).unwrap_or_default();
                taken.insert(id);
                let mut config = config.clone();
                config.push(Entry::new("node.id", &id.to_string(), location.clone()));
                config.extend(roles.as_ref().map(|roles| roles.with_key("process.roles")));
                config
                    .extend(has_zones.then(|| Entry::new("broker.rack", &format!("zone-{}", index % ZONES + 1), location.clone())));
                self.inventory.servers.push(ServerFile { config, release, is_in_full_list: true, ..ServerFile::default() });
            }
        }
        if pools.len() > 1 && pools.iter().any(|(node, _)| known_ids(node).is_empty()) {
            self.inventory.notes.assume("The node IDs are assigned from 0, in the alphabetical order of the Strimzi pools.");
        }
        Ok(())
    }
}
