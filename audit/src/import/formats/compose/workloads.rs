//! Reads the containers of Kubernetes workloads as if they were Compose services.

use tribunal_console::problem::Problem;
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::images::Image;
use super::service::{Attributes, Service};
use super::shell::{self, Word};
use super::{Environment, admin, applications, broker, contains_any};
use crate::import::formats::strimzi::{Resource, has_marker};
use crate::import::formats::yaml::Node;
use crate::import::inventory::{Entry, Inventory};

/// The paths of the pod in a CronJob, in most other workloads, and in a Pod.
const PODS: [&str; 3] = ["spec/jobTemplate/spec/template/spec", "spec/template/spec", "spec"];
const MISSING: &str = "This resource could configure a Kafka client, but it is missing or \
                       ambiguous. Import exactly one resource with this name.";
/// The most variables that all containers together may take from ConfigMaps and Secrets.
const VARIABLES_MAX: usize = 100_000;
/// A longer value is not inserted into another value.
const VALUE_BYTES_MAX: usize = 1_024;

#[derive(Default)]
pub(in crate::import::formats) struct Workloads<'r> {
    by_name: SortedMap<String, Vec<Resource<'r>>>,
    variable_count: usize,
    /// The values that were applied. A Kafka setting anywhere else in a resource is a gap.
    pub applied: SortedSet<*const Node>,
    /// The resources that run a client or supply variables.
    pub used: SortedSet<*const Node>,
}

/// Replaces `$(NAME)` with an earlier variable. An unknown name remains, as in Kubernetes.
fn expand(text: &str, environment: &Environment) -> String {
    let mut parts = text.split("$(");
    let mut expanded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = part
            .split_once(')')
            .and_then(|(name, rest)| Some((&environment.get(name)?.value, rest)));
        match known {
            Some((value, rest))
                if !expanded.ends_with('$') && expanded.len() + value.len() <= VALUE_BYTES_MAX =>
            {
                expanded.extend([value, rest]);
            }
            _ => expanded.extend(["$(", part]),
        }
    }
    expanded
}

/// Returns whether every Kafka setting in a list of arguments is a Spring property.
fn has_only_spring_options(text: &str) -> bool {
    text.split_whitespace().all(|word| {
        word.starts_with("--spring.") || word.starts_with("-Dspring.") || !has_marker(word)
    })
}

impl<'r> Workloads<'r> {
    pub fn read(resources: &[Resource<'r>], inventory: &mut Inventory) -> Result<Self, Problem> {
        let (mut workloads, mut budget) = (Self::default(), shell::WORK_MAX);
        for resource in resources {
            workloads.by_name.entry(resource.name()).or_default().push(*resource);
        }
        for &owner in resources {
            // `kubectl get all` also lists the former revisions of a Deployment.
            if owner.has_value("kind", "ReplicaSet") && owner.has_value("spec/replicas", "0") {
                workloads.applied.extend(owner.node.get("spec").map(std::ptr::from_ref));
                continue;
            }
            let Some(pod) = PODS.iter().find_map(|path| owner.get(path)) else { continue };
            for container in [pod.list("containers"), pod.list("initContainers")].concat() {
                let service = workloads.service(owner, pod, container, inventory)?;
                let Service { name, location, attributes } = &service;
                let words: Vec<&str> = attributes.command.iter().map(|word| &*word.text).collect();
                let is_stateful = owner.has_value("kind", "StatefulSet");
                if broker::is_likely(&service)
                    || is_stateful && Image::new(&attributes.image).is_kafka()
                {
                    let reason = "Brokers in Deployments and StatefulSets are not read. Import the \
                                  output of `kafka-configs.sh --describe --all` instead.";
                    inventory.notes.add_gap(location, name, reason);
                } else if admin::mentions_change(&words.join(" ")) {
                    let reason = "Admin commands in a workload are not applied. Import the output \
                                  of `kafka-topics.sh --describe` instead.";
                    inventory.notes.add_gap(location, name, reason);
                } else {
                    let trace = shell::trace(&service, &mut budget, inventory);
                    if !applications::read(
                        &service,
                        &trace,
                        &SortedSet::new(),
                        owner.variables,
                        inventory,
                    )? {
                        continue;
                    }
                }
                workloads.used.insert(owner.node);
            }
        }
        Ok(workloads)
    }

    /// Returns the only resource of this kind that `reference` can name in the owner's namespace.
    fn find(
        &mut self,
        kind: &str,
        reference: Resource<'_>,
        owner: Resource<'_>,
    ) -> Option<Resource<'r>> {
        let mut matching = self.by_name.get(&reference.text("name")?)?.iter().filter(|other| {
            let namespaces = owner.text("metadata/namespace").zip(other.text("metadata/namespace"));
            other.has_value("kind", kind) && namespaces.is_none_or(|(own, other)| own == other)
        });
        let found = *matching.next().filter(|_| matching.next().is_none())?;
        self.used.insert(found.node);
        Some(found)
    }

    /// Sets a variable that is defined at `source`. Only `--var` can supply an unknown value.
    fn set(
        &mut self,
        name: &str,
        value: Option<&str>,
        source: Resource<'_>,
        environment: &mut Environment,
    ) {
        let placeholder = format!("${{{name}}}");
        let text = value.or(source.variables.get(name)).unwrap_or(&placeholder);
        let is_spring = name.to_uppercase().starts_with("SPRING");
        let is_known =
            is_spring || applications::client_key(name).is_some() || name.starts_with("CONNECT_");
        if is_known || contains_any(name, "_OPTS _OPTIONS _ARGS") && has_only_spring_options(text) {
            self.applied.insert(source.node);
        }
        // Spring resolves its own placeholders.
        let entry = if is_spring {
            Entry::new(name, text, source.location())
        } else {
            source.variables.entry(name, text, source.location())
        };
        environment.insert(name.to_owned(), entry);
    }

    /// Returns a container's variables, and adds the unresolved references to `missing`.
    fn environment(
        &mut self,
        owner: Resource<'r>,
        container: Resource<'r>,
        missing: &mut Vec<(Resource<'r>, bool)>,
    ) -> Result<Environment, Problem> {
        let mut environment = Environment::new();
        for item in container.list("envFrom") {
            let secret = item.get("secretRef");
            let Some(reference) = secret.or(item.get("configMapRef")) else { continue };
            let kind = if secret.is_some() { "Secret" } else { "ConfigMap" };
            let Some(source) = self.find(kind, reference, owner) else {
                missing.push((reference, secret.is_none()));
                continue;
            };
            let prefix = item.text("prefix").unwrap_or_default();
            for data in ["data", "stringData"].iter().filter_map(|path| source.node.get(path)) {
                for (key, node) in data.entries() {
                    // The values of a Secret are never read.
                    let value = node.text().filter(|_| secret.is_none());
                    self.charge(node, item)?;
                    self.set(
                        &format!("{prefix}{key}"),
                        value,
                        Resource { node, ..source },
                        &mut environment,
                    );
                }
            }
        }
        for item in container.list("env") {
            let name = item.node.text_at("name").unwrap_or_default();
            let text = item.node.get("value").and_then(|value| value.joined(","));
            let value = item
                .get("valueFrom")
                .is_none()
                .then(|| expand(&text.unwrap_or_default(), &environment));
            self.set(name, value.as_deref(), item, &mut environment);
            if let Some(reference) = item.get("valueFrom/configMapKeyRef")
                && let Some(source) = self.find("ConfigMap", reference, owner)
                && let Some(node) =
                    reference.text("key").and_then(|key| source.node.get("data")?.field(&key))
            {
                self.charge(node, item)?;
                self.set(name, node.text(), Resource { node, ..source }, &mut environment);
            }
        }
        Ok(environment)
    }

    /// Counts a copied value against [`VARIABLES_MAX`]. A long value counts several times.
    fn charge(&mut self, value: &Node, reference: Resource<'_>) -> Result<(), Problem> {
        self.variable_count += 1 + value.text().map_or(0, str::len) / VALUE_BYTES_MAX;
        if self.variable_count > VARIABLES_MAX {
            return Err(reference
                .location()
                .error("the workloads have too many variables", "import fewer resources"));
        }
        Ok(())
    }

    fn service(
        &mut self,
        owner: Resource<'r>,
        pod: Resource<'r>,
        container: Resource<'r>,
        inventory: &mut Inventory,
    ) -> Result<Service, Problem> {
        // Each reference has a flag that says whether it matters even without a sign of Kafka.
        let mut missing = Vec::new();
        let mut attributes = Attributes::default();
        attributes.image = container.text("image").unwrap_or_default().to_lowercase();
        attributes.environment = self.environment(owner, container, &mut missing)?;
        for word in [container.list("command"), container.list("args")].concat() {
            let text = expand(word.node.text().unwrap_or_default(), &attributes.environment);
            if has_only_spring_options(&text) {
                self.applied.insert(word.node);
            }
            attributes.command.push(Word::new(&text, &word.location()));
        }
        for reference in pod.list("volumes").iter().filter_map(|volume| volume.get("configMap")) {
            let Some(source) = self.find("ConfigMap", reference, owner) else {
                missing.push((reference, false));
                continue;
            };
            for (key, node) in source.node.get("data").map_or(&[][..], Node::entries) {
                if key.starts_with("application")
                    && node.text().is_some_and(|it| it.contains("kafka"))
                {
                    let reason = "A mounted file is not read. Import it as a separate file.";
                    inventory.notes.add_gap(&source.file.at(node.line), &source.name(), reason);
                }
            }
        }
        let suggests_client =
            |text: &str| contains_any(&text.to_lowercase(), "kafka spring bootstrap 9092");
        let is_client = attributes
            .environment
            .values()
            .any(|entry| suggests_client(&entry.key) || suggests_client(&entry.value));
        let is_tool =
            Image::new(&attributes.image).is_auxiliary() || attributes.image.contains("strimzi/");
        for (reference, always_matters) in missing {
            let name = reference.text("name").unwrap_or_default();
            if !is_tool && (always_matters || is_client || suggests_client(&name)) {
                inventory.notes.add_gap(&reference.location(), &name, MISSING);
            }
        }
        Ok(Service { name: owner.name(), location: container.location(), attributes })
    }
}
