//! Finds the groups of nodes that the operator creates, and reads their storage.

use tribunal_console::problem::Problem;
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::cluster::{CLUSTER_LABEL, Cluster};
use super::resource::Resource;
use crate::import::inventory::{Entry, Location, last_entry};
use crate::import::notes::Notes;
use crate::import::servers::GRACE_SECONDS_MIN;
use crate::import::settings;

/// The maximum number of nodes in all pools, which is above the size of any simulated cluster.
const NODES_MAX: usize = 100;
/// The keys that the operator compares with the number of brokers.
const REPLICA_COUNT_KEYS: [&str; 4] = [
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "transaction.state.log.min.isr",
    "transaction.state.log.replication.factor",
];

/// A `KafkaNodePool`, or the nodes that `spec.kafka` or `spec.zookeeper` defines.
pub(super) struct Pool<'r> {
    pub resource: Resource<'r>,
    /// The part of the resource that holds `replicas`, `storage` and `template`.
    pub spec: Resource<'r>,
    pub replicas: usize,
    pub roles: Option<Entry>,
    pub is_zookeeper: bool,
}

#[derive(Default)]
pub(super) struct Storage {
    pub ephemeral: Option<Location>,
    /// The value of `log.dirs` for a broker with several volumes.
    pub log_dirs: Option<Entry>,
}

/// Returns the pools that have at least one node, in the order in which the operator numbers their
/// nodes.
pub(super) fn read<'r>(
    cluster: &Cluster<'r>,
    resources: &[Resource<'r>],
    notes: &mut Notes,
) -> Result<Vec<Pool<'r>>, Problem> {
    let mut pools = Vec::new();
    for resource in select(cluster, resources, notes)? {
        pools.push(Pool::new(resource, "spec", notes)?);
    }
    if let Some(kafka) = cluster.resource {
        if pools.is_empty() && kafka.get("spec/kafka/replicas").is_some() {
            pools.push(Pool::new(kafka, "spec/kafka", notes)?);
            if is_enabled(kafka, "strimzi.io/node-pools") {
                let reason = "Node pools replace `spec.kafka.replicas` and `spec.kafka.storage`. \
                              Also import the pools.";
                notes.add_gap(&kafka.location(), "KafkaNodePool", reason);
            }
        }
        let uses_kraft = is_enabled(kafka, "strimzi.io/kraft")
            || pools.iter().any(|pool| pool.has_role("controller"));
        if let Some(zookeeper) = kafka.get("spec/zookeeper").filter(|_| !uses_kraft) {
            let roles = Some(Entry::new("process.roles", "controller", zookeeper.location()));
            pools.push(Pool {
                roles,
                is_zookeeper: true,
                ..Pool::new(kafka, "spec/zookeeper", notes)?
            });
            notes.assume(
                "A KRaft controller replaces each ZooKeeper node, because ZooKeeper is not \
                 simulated. Failover times can differ.",
            );
        }
    }
    // A pool that is being scaled to zero still occupies its node IDs.
    pools.retain(|pool| pool.replicas > 0 || !pool.resource.list("status/nodeIds").is_empty());
    let mut nodes = 0;
    for pool in &pools {
        nodes += pool.replicas.max(1);
        if nodes > NODES_MAX {
            return Err(pool.spec.location().error(
                format!("the pools have more than {NODES_MAX} nodes"),
                "import a copy with fewer nodes",
            ));
        }
    }
    check(cluster, &pools, notes);
    Ok(pools)
}

fn is_enabled(kafka: Resource<'_>, annotation: &str) -> bool {
    kafka.annotation(annotation).is_some_and(|entry| entry.value.eq_ignore_ascii_case("enabled"))
}

/// Returns the `KafkaNodePool` resources that the operator uses, sorted by name.
fn select<'r>(
    cluster: &Cluster<'r>,
    resources: &[Resource<'r>],
    notes: &mut Notes,
) -> Result<Vec<Resource<'r>>, Problem> {
    let (mut by_name, mut labels) = (SortedMap::new(), SortedSet::new());
    for resource in resources {
        if !cluster.owns(*resource, cluster.namespace.as_deref(), notes) {
            continue;
        }
        labels.extend(resource.label(CLUSTER_LABEL).map(|entry| entry.value));
        if cluster.name.is_none() && labels.len() > 1 {
            return Err(resource.location().error(
                "the node pools belong to several clusters",
                "also import one Kafka resource",
            ));
        }
        if let Some(first) = by_name.insert(resource.name(), *resource) {
            let reason = format!(
                "This node pool replaces the pool of the same name at {}. Import only one of them.",
                first.location()
            );
            notes.add_gap(&resource.location(), &resource.name(), reason);
        }
    }
    // Every operator that supports Kafka 3 needs the annotation.
    if let Some(kafka) = cluster.resource
        && !by_name.is_empty()
        && cluster.is_before_kafka_4()
        && !is_enabled(kafka, "strimzi.io/node-pools")
    {
        let cause = "Strimzi ignores the node pools of Kafka 3 without the annotation \
                     `strimzi.io/node-pools: enabled`.";
        if kafka.get("spec/kafka/replicas").is_some() {
            notes.assume(format!("{}: {cause}", kafka.location()));
            return Ok(Vec::new());
        }
        notes.add_defect(&kafka.location(), format!("{cause} Add the annotation."));
    }
    Ok(by_name.into_values().collect())
}

/// Reports missing resources, and the combinations that the operator rejects or that are not
/// simulated.
fn check(cluster: &Cluster<'_>, pools: &[Pool<'_>], notes: &mut Notes) {
    let Some(kafka) = cluster.resource else {
        if let Some(pool) = pools.first() {
            notes.add_gap(
                &pool.resource.location(),
                "Kafka",
                "The settings of these nodes are in the Kafka resource. Also import it.",
            );
        }
        return;
    };
    let brokers: usize =
        pools.iter().filter(|pool| pool.is_broker()).map(|pool| pool.replicas).sum();
    if brokers == 0 || !pools.iter().any(|pool| pool.has_role("controller")) {
        let role = if brokers == 0 { "brokers" } else { "controllers" };
        let reason = format!(
            "No node pool of this cluster has {role}, so their number, storage and zones are \
             unknown. Import all pools."
        );
        notes.add_gap(&kafka.location(), "KafkaNodePool", reason);
    }
    if let Some(entry) = kafka
        .annotation("strimzi.io/kraft")
        .filter(|entry| ["migration", "rollback"].contains(&&*entry.value))
    {
        notes.add_gap(
            &entry.location,
            &entry.key,
            "A migration between ZooKeeper and KRaft is not simulated.",
        );
    }
    for key in REPLICA_COUNT_KEYS {
        let Some(entry) = last_entry(&cluster.config, key) else { continue };
        if brokers > 0 && entry.value.parse().is_ok_and(|count: usize| count > brokers) {
            let description = format!(
                "Strimzi rejects the cluster, because `{key}` exceeds the number of brokers. Add \
                 brokers, or lower the value."
            );
            notes.add_defect(&entry.location, description);
        }
    }
    for pool in pools.iter().filter(|pool| pool.is_broker()) {
        let grace = pool
            .template(cluster, "pod", notes)
            .and_then(|pod| pod.entry("terminationGracePeriodSeconds"));
        if let Some(entry) = grace.filter(|entry| {
            entry.value.parse().is_ok_and(|seconds: u32| seconds < GRACE_SECONDS_MIN)
        }) {
            let reason = "Kubernetes may kill a broker before its controlled shutdown ends, which \
                          is not simulated. Raise the value.";
            notes.add_gap(&entry.location, &entry.key, reason);
        }
    }
}

impl<'r> Pool<'r> {
    fn new(resource: Resource<'r>, path: &str, notes: &mut Notes) -> Result<Self, Problem> {
        let spec = resource.get(path).unwrap_or(resource);
        let mut replicas = 1;
        if let Some(entry) = resource.entry(&format!("{path}/replicas")) {
            notes.add_used(&entry.location, &entry.key);
            replicas =
                if entry.value == "0" { 0 } else { settings::parse_count(&entry, notes)? as usize };
            if replicas > 63 {
                return Err(entry.location.error(
                    format!("`{}` is above the limit of 63", entry.key),
                    "import a copy with fewer nodes",
                ));
            }
        } else {
            notes.add_gap(
                &spec.location(),
                "replicas",
                "The number of nodes is missing, so the import assumes one. Add `replicas`.",
            );
        }
        let roles = spec
            .entry("roles")
            .filter(|entry| !entry.value.is_empty())
            .map(|entry| entry.with_key("process.roles"));
        if path == "spec" && roles.is_none() {
            notes.add_defect(
                &spec.location(),
                "Strimzi rejects a node pool without roles. Add `roles`.",
            );
        }
        if let Some(config) = spec.get("config").filter(|_| path == "spec") {
            notes.add_gap(
                &config.location(),
                "spec.config",
                "A node pool has no such field. Move the settings to `spec.kafka.config`.",
            );
        }
        Ok(Self { resource, spec, replicas, roles, is_zookeeper: false })
    }

    fn has_role(&self, role: &str) -> bool {
        self.replicas > 0
            && self
                .roles
                .as_ref()
                .is_some_and(|roles| roles.value.to_ascii_lowercase().contains(role))
    }

    pub fn is_broker(&self) -> bool {
        self.roles.is_none() || self.has_role("broker")
    }

    /// Returns a part of the pool's template, such as `pod`, which the pool may inherit from the
    /// `Kafka` resource.
    pub fn template(
        &self,
        cluster: &Cluster<'r>,
        part: &str,
        notes: &mut Notes,
    ) -> Option<Resource<'r>> {
        let template = self.spec.get("template");
        let own = template.and_then(|template| template.get(part));
        // Before Strimzi 0.49, the template of a pool replaced the cluster's template as a whole.
        if own.is_some() || self.is_zookeeper || (template.is_some() && cluster.is_before_kafka_4())
        {
            return own;
        }
        let inherited = cluster.get("spec/kafka/template")?.get(part)?;
        if template.is_some() {
            notes.assume(
                "The template of a node pool is merged with the template of the Kafka resource, \
                 as in Strimzi 0.49 and later.",
            );
        }
        Some(inherited)
    }

    pub fn storage(&self, notes: &mut Notes) -> Storage {
        let mut volumes: Vec<_> = self.spec.get("storage").into_iter().collect();
        if self.spec.has_value("storage/type", "jbod") {
            volumes = self.spec.list("storage/volumes");
        }
        if !self.is_broker() {
            // A controller stores only the metadata log, which is on the marked volume or else on
            // the volume with the lowest ID.
            volumes.sort_by_cached_key(|volume| {
                (
                    volume.get("kraftMetadata").is_none(),
                    volume.text("id").and_then(|id| id.parse::<u32>().ok()),
                )
            });
            volumes.truncate(1);
        }
        let mut storage = Storage::default();
        let unknown = "The storage type is missing or unknown, so the import assumes that the \
                       data survives a restart. Use `persistent-claim` or `ephemeral`, alone or \
                       inside `jbod`.";
        let mut has_persistent_volume = false;
        for volume in &volumes {
            let location = volume.get("type").unwrap_or(*volume).location();
            notes.add_used(&location, "storage");
            match volume.text("type").as_deref() {
                Some("persistent-claim") => has_persistent_volume = true,
                Some("ephemeral") => storage.ephemeral = Some(location),
                _ => notes.add_gap(&location, "storage", unknown),
            }
        }
        if let Some(location) = storage.ephemeral.as_ref().filter(|_| has_persistent_volume) {
            notes.assume(format!(
                "{location}: all volumes of the pool count as ephemeral, because any replica can \
                 be on this volume."
            ));
        }
        match volumes.as_slice() {
            [] => notes.add_gap(&self.spec.location(), "storage", unknown),
            [_] => {}
            [first, ..] => {
                let paths: Vec<String> =
                    (1..=volumes.len()).map(|number| format!("/disk{number}")).collect();
                storage.log_dirs = Some(Entry::new("log.dirs", &paths.join(","), first.location()));
            }
        }
        storage
    }
}
