//! Reads the brokers, topics and clients of a Docker Compose project.
//!
//! A value passes through three programs before Kafka reads it, and each has different rules.
//! Compose merges the files and replaces variables (`project`). A shell may then run the
//! container's command (`shell`). Finally, the image's start script turns variables into a
//! configuration file (`images`, `broker`), or one of Kafka's tools changes the running cluster
//! (`admin`).

mod admin;
mod applications;
mod broker;
mod images;
mod interpolation;
mod project;
mod service;
mod shell;
pub(super) mod workloads;

use std::path::{Path, PathBuf};

use tribunal_console::problem::Problem;
use tribunal_core::sorted::{SortedMap, StableSort};

use self::service::Service;
use super::yaml::Node;
use crate::import::inventory::{Entry, Inventory, Location};
use crate::import::variables::Variables;

/// The maximum nesting of files, variables and shell constructs.
const DEPTH_MAX: usize = 32;

/// Variables by name.
type Environment = SortedMap<String, Entry>;

pub(super) struct File {
    pub path: PathBuf,
    pub location: Location,
    pub documents: Vec<Node>,
}

pub(super) fn is_compose(document: &Node) -> bool {
    const KEYS: &str = "image build extends environment env_file command entrypoint volumes tmpfs \
                        profiles deploy scale ports restart networks depends_on healthcheck \
                        logging configs labels mem_limit";
    let is_service =
        |node: &Node| node.tag().is_some() || KEYS.split(' ').any(|key| node.get(key).is_some());
    let has_services = services(document)
        .is_some_and(|services| services.entries().iter().any(|(_, node)| is_service(node)));
    let has_sections =
        ["include", "networks", "volumes"].iter().any(|key| document.get(key).is_some());
    let is_section = |key: &str| {
        key.starts_with("x-")
            || is_listed("version name include services networks volumes configs secrets", key)
    };
    has_services && document.get("spring").is_none()
        || has_sections && document.entries().iter().all(|(key, _)| is_section(key))
}

/// Returns the mapping of services. In the first version of the format, the services are at the top
/// level.
fn services(document: &Node) -> Option<&Node> {
    let is_first_version = document.entries().iter().all(|(key, node)| {
        !key.starts_with("x-") && node.text_at("image").or(node.text_at("build")).is_some()
    });
    document.get("services").or(is_first_version.then_some(document))
}

/// Returns whether a list of names, which are separated by spaces, contains `name`.
fn is_listed(list: &str, name: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

/// Returns whether `text` contains one of the parts, which are separated by spaces.
pub(super) fn contains_any(text: &str, parts: &str) -> bool {
    parts.split(' ').any(|part| text.contains(part))
}

/// Returns the last part of a path, if it is safe to print. A URL, for example, can contain a
/// token.
fn file_name(path: &Path) -> &str {
    path.file_name()
        .and_then(|name| name.to_str())
        .filter(|name| is_plain_name(name))
        .unwrap_or("file")
}

fn is_plain_name(name: &str) -> bool {
    (1..250).contains(&name.len())
        && name.chars().all(|ch| ch.is_ascii_alphanumeric() || "._-".contains(ch))
}

/// Reads all Compose files that the user named. The inventory must already contain the servers of
/// the other files.
pub(super) fn read(
    files: Vec<File>,
    variables: &Variables,
    inventory: &mut Inventory,
) -> Result<(), Problem> {
    let Some(first) = files.first().map(|file| file.location.clone()) else { return Ok(()) };
    let mut services = Vec::new();
    for files in group_by_project(files) {
        services.extend(project::load(files, variables, inventory)?);
    }
    let mut brokers = broker::Brokers::new(&services);
    let named_files =
        inventory.notes.files().filter_map(|(name, _)| std::fs::canonicalize(name).ok()).collect();
    let mut changes = admin::Changes::default();
    let mut budget = shell::WORK_MAX;
    for (stage, service) in start_order(&services) {
        let trace = shell::trace(service, &mut budget, inventory);
        let is_broker = brokers.read(service, &trace, inventory)?;
        let is_client =
            !is_broker && applications::read(service, &trace, &named_files, variables, inventory)?;
        let is_admin = changes.read(service, stage, &trace, is_broker, inventory);
        let description = format!("the service `{}`", service.name);
        if is_broker || is_client || is_admin {
            inventory.notes.add_used(&service.location, &description);
        } else {
            inventory.notes.add_ignored(&service.location, description);
        }
    }
    brokers.finish(inventory);
    changes.finish(inventory);
    if inventory.servers.is_empty() {
        let help = match inventory.notes.gaps().next() {
            Some(gap) => format!("{}: `{}`: {}", gap.location, gap.item, gap.reason),
            None => "a broker is an active service with an image such as apache/kafka, or a \
                     variable such as KAFKA_NODE_ID"
                .to_owned(),
        };
        return Err(Problem::with_help(
            format!("{}: this Compose file has no Kafka broker", first.file),
            help,
        ));
    }
    Ok(())
}

/// Groups the files. The main file of another directory starts a new project, as in a cluster with
/// one Compose file for each host.
fn group_by_project(mut files: Vec<File>) -> Vec<Vec<File>> {
    let is_main = |file: &File| project::DEFAULT_NAMES.contains(&file_name(&file.path));
    // A wildcard lists `compose.override.yml` before `compose.yml`, which is never the intended
    // order.
    for index in 0..files.len() {
        if let Some([first, second]) = files.get_mut(index..index + 2)
            && project::OVERRIDE_NAMES.contains(&file_name(&first.path))
            && is_main(second)
            && first.path.parent() == second.path.parent()
        {
            std::mem::swap(first, second);
        }
    }
    let mut projects: Vec<Vec<File>> = Vec::new();
    for file in files {
        let mut definitions = file.documents.iter().filter_map(services).flat_map(Node::entries);
        let is_complete = definitions.all(|(_, node)| {
            ["image", "build", "extends"].iter().any(|key| node.get(key).is_some())
        });
        let is_separate =
            |main: &File| is_complete && is_main(&file) && main.path.parent() != file.path.parent();
        match projects.last_mut() {
            Some(project) if !project.first().is_some_and(is_separate) => project.push(file),
            _ => projects.push(vec![file]),
        }
    }
    projects
}

/// Sorts the services by their stage, which is the length of their longest chain of dependencies.
fn start_order(services: &[Service]) -> Vec<(usize, &Service)> {
    let mut stages: SortedMap<&str, usize> = SortedMap::new();
    for _ in 0..DEPTH_MAX {
        for service in services {
            let latest =
                service.attributes.dependencies.iter().filter_map(|name| stages.get(&**name)).max();
            stages.insert(&service.name, latest.map_or(0, |stage| stage + 1));
        }
    }
    let mut ordered: Vec<_> = services
        .iter()
        .map(|service| (stages.get(&*service.name).copied().unwrap_or(0), service))
        .collect();
    ordered.stable_sort_by_key(|(stage, _)| *stage);
    ordered
}
