//! Reads the `Kafka` resource: the release, the settings of all nodes, and the name that other
//! resources refer to.

use tribunal_console::problem::Problem;
use tribunal_core::config::Release;

use super::resource::Resource;
use crate::import::formats::{closest_release, is_simulated_key};
use crate::import::inventory::{Entry, Location, last_entry};
use crate::import::notes::{Notes, is_printable_key};
use crate::import::variables::placeholder_in;

pub(super) const CLUSTER_LABEL: &str = "strimzi.io/cluster";
pub(super) const KAFKA_4_0: Release = Release { major: 4, minor: 0 };

/// The prefixes of the keys that the operator removes from `spec.kafka.config`, as far as they
/// concern an import.
const FORBIDDEN_PREFIXES: [&str; 13] = [
    "advertised.",
    "authorizer.",
    "broker.",
    "controller.",
    "inter.broker.listener.name",
    "listener",
    "log.dir",
    "metadata.log.dir",
    "node.id",
    "process.roles",
    "super.user",
    "zookeeper.connect",
    "zookeeper.metadata.migration.enable",
];
const ALLOWED_KEYS: [&str; 4] = [
    "controller.quorum.election.backoff.max.ms",
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "zookeeper.connection.timeout.ms",
];
/// The keys that are allowed since Strimzi 0.48, which added Kafka 4.1 and dropped Kafka 3.9.
const RECENTLY_ALLOWED_KEYS: [&str; 3] =
    ["broker.heartbeat.interval.ms", "broker.session.timeout.ms", "controller.socket.timeout.ms"];

/// The maximum number of keys in `spec.kafka.config`, which is copied to every node. Kafka has
/// about 350 keys.
const KEYS_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct Cluster<'r> {
    /// The `Kafka` resource, if the files contain it.
    pub resource: Option<Resource<'r>>,
    pub name: Option<String>,
    pub namespace: Option<String>,
    pub release: Option<Release>,
    pub metadata_version: Option<Release>,
    pub config: Vec<Entry>,
}

impl<'r> Cluster<'r> {
    pub fn new(resource: Option<Resource<'r>>, notes: &mut Notes) -> Result<Self, Problem> {
        let Some(kafka) = resource else { return Ok(Self::default()) };
        let image_version = image_version(kafka, notes);
        let version = kafka
            .entry("spec/kafka/version")
            .or(image_version)
            .or(kafka.entry("status/kafkaVersion"));
        let release = version.and_then(|entry| parse_release(&entry, notes));
        let (name, namespace) = (kafka.text("metadata/name"), kafka.text("metadata/namespace"));
        let mut cluster = Self { resource, name, namespace, release, ..Self::default() };
        if let Some(entry) =
            kafka.entry("spec/kafka/metadataVersion").or(kafka.entry("status/kafkaMetadataVersion"))
        {
            cluster.metadata_version = parse_release(&entry, notes);
            if release.is_some() && cluster.metadata_version > release {
                let description = "The metadata version is newer than the Kafka version, so the \
                                   nodes cannot start. Lower `metadataVersion`.";
                notes.add_defect(&entry.location, description);
                cluster.metadata_version = None;
            }
        }
        if let Some(entry) = kafka.suspension() {
            notes.add_gap(
                &entry.location,
                &entry.key,
                "The operator does not apply this resource, so the running cluster can differ.",
            );
        }
        let config = kafka.config("spec/kafka/config");
        if let Some(entry) = config.get(KEYS_MAX) {
            return Err(entry.location.error(
                "`spec.kafka.config` has more than 10,000 keys",
                "remove the keys that Kafka does not use",
            ));
        }
        for entry in config {
            if cluster.allows(&entry, notes) {
                cluster.config.push(entry);
            }
        }
        if let Some(tiered) = kafka.get("spec/kafka/tieredStorage") {
            cluster.config.push(Entry::new(
                "remote.log.storage.system.enable",
                "true",
                tiered.location(),
            ));
        }
        if kafka.get("spec/kafka/authorization").is_some() {
            notes.assume(
                "Every client is authenticated and has the permissions that it needs, because \
                 ACLs are not imported.",
            );
        }
        check_config(kafka, "spec/kafka/config", notes);
        Ok(cluster)
    }

    pub fn get(&self, path: &str) -> Option<Resource<'r>> {
        self.resource?.get(path)
    }

    pub fn is_before_kafka_4(&self) -> bool {
        self.release.map_or(self.get("spec/zookeeper").is_some(), |release| release < KAFKA_4_0)
    }

    pub fn zookeeper_session_timeout(&self) -> Entry {
        let key = "zookeeper.session.timeout.ms";
        let default = || {
            Entry::new(
                key,
                "18000",
                Location::outside_files("the default of `zookeeper.session.timeout.ms`"),
            )
        };
        last_entry(&self.config, key).cloned().unwrap_or_else(default)
    }

    /// Returns whether the operator passes a setting on to Kafka.
    fn allows(&self, entry: &Entry, notes: &mut Notes) -> bool {
        let Entry { key, location, .. } = entry;
        if ALLOWED_KEYS.contains(&key.as_str())
            || !FORBIDDEN_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
        {
            return true;
        }
        if RECENTLY_ALLOWED_KEYS.contains(&key.as_str()) && !self.is_before_kafka_4() {
            if self.release == Some(KAFKA_4_0) {
                notes.add_gap(
                    location,
                    key,
                    "The import applies this key, but Strimzi ignores it before version 0.48.",
                );
            }
            return true;
        }
        notes.add_no_effect(entry, false);
        if is_printable_key(key) {
            notes.assume(format!(
                "{location}: `{key}` is ignored, because Strimzi does not allow it in \
                 `spec.kafka.config`."
            ));
        }
        false
    }

    /// Returns whether a pool or a topic belongs to this cluster, whose operator looks for such
    /// resources in `namespace`.
    pub fn owns(&self, resource: Resource<'_>, namespace: Option<&str>, notes: &mut Notes) -> bool {
        let kind = resource.text("kind").unwrap_or_default();
        let label = resource.label(CLUSTER_LABEL);
        let is_unlabeled = label.is_none();
        for (actual, expected) in
            [(resource.entry("metadata/namespace"), namespace), (label, self.name.as_deref())]
        {
            let Some((Entry { key, value, location, .. }, expected)) = actual.zip(expected) else {
                continue;
            };
            if value == expected {
                continue;
            }
            if placeholder_in(&value).is_none() && placeholder_in(expected).is_none() {
                let name = resource.name();
                notes.assume(format!(
                    "{location}: the {kind} `{name}` is ignored, because its `{key}` does not \
                     match the cluster."
                ));
                return false;
            }
            notes.add_gap(
                &location,
                &key,
                format!(
                    "A placeholder hides whether the {kind} belongs to the cluster. Supply its \
                     value."
                ),
            );
        }
        // A tool such as Kustomize can add the label later.
        if is_unlabeled && self.name.is_some() {
            let reason = format!(
                "The import applies this {kind}, but Strimzi ignores it without this label. Add \
                 the label."
            );
            notes.add_gap(&resource.location(), CLUSTER_LABEL, reason);
        }
        true
    }
}

/// Records a gap if the settings at `path` are not a flat mapping, or if a setting is next to that
/// mapping instead of inside it.
pub(super) fn check_config(resource: Resource<'_>, path: &str, notes: &mut Notes) {
    let field = path.replace('/', ".");
    if let Some(config) = resource.get(path) {
        let is_nested = config
            .node
            .entries()
            .iter()
            .any(|(key, value)| !key.contains('.') && !value.entries().is_empty());
        if is_nested
            || config.node.text().is_some()
            || !config.node.items().is_empty()
            || config.node.field("").is_some()
        {
            notes.add_gap(
                &config.location(),
                &field,
                "Some settings could not be read. Write them as a mapping from full keys to \
                 values.",
            );
        }
    }
    for entry in resource.config(path.trim_end_matches("/config")) {
        if is_simulated_key(&entry.key) {
            notes.add_gap(
                &entry.location,
                &entry.key,
                format!("Strimzi does not read this key here. Move it into `{field}`."),
            );
        }
    }
}

fn parse_release(entry: &Entry, notes: &mut Notes) -> Option<Release> {
    let release = closest_release(&entry.value, &entry.location, notes);
    match release {
        Some(_) => notes.add_used(&entry.location, &entry.key),
        None => notes.add_gap(
            &entry.location,
            &entry.key,
            "The value is not a version, so it was not applied. Write a version such as 4.1.",
        ),
    }
    release
}

/// Returns the Kafka version in the tag of Strimzi's image, such as `0.45.0-kafka-3.9.0`. Any other
/// image is a gap.
fn image_version(kafka: Resource<'_>, notes: &mut Notes) -> Option<Entry> {
    let image = kafka.entry("spec/kafka/image")?;
    let without_digest = image.value.split('@').next().unwrap_or_default();
    let (repository, tag) = without_digest.rsplit_once(':').unwrap_or((without_digest, ""));
    let version = tag.split_once("-kafka-").map(|(_, version)| version);
    let stated = kafka.text("spec/kafka/version");
    if !repository.ends_with("strimzi/kafka") {
        notes.add_gap(
            &image.location,
            &image.key,
            "A custom image can change the Kafka release and its settings. The import assumes \
             Strimzi's image.",
        );
    } else if version
        .zip(stated)
        .is_some_and(|(tagged, stated)| !tagged.split('.').take(2).eq(stated.split('.').take(2)))
    {
        notes.add_gap(
            &image.location,
            &image.key,
            "The image's Kafka release differs from `spec.kafka.version`. Correct one of them.",
        );
    }
    Some(Entry::new(&image.key, version?, image.location.clone()))
}
