//! Computes the active services of a project from its files, as `docker compose config` does.

use std::path::{Path, PathBuf};

use tribunal_console::problem::Problem;
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::interpolation::Scope;
use super::service::{Attributes, Origin, Service, Source, expand_words, is_reset, one_or_more};
use super::{DEPTH_MAX, Environment, File, file_name};
use crate::import::formats::load_referenced;
use crate::import::formats::yaml::{self, Node};
use crate::import::inventory::{Inventory, Location};
use crate::import::variables::Variables;

/// The files that Compose finds without `--file`.
pub(super) const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// Compose applies the first of these files that exists, whichever default name the main file has.
pub(super) const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

const SERVICES_MAX: usize = 1_000;

struct Loader<'l> {
    inventory: &'l mut Inventory,
    /// The services in the order of their first definitions, each with the variables of its
    /// project.
    services: Vec<(Service, Scope<'l>)>,
    named_sources: SortedMap<String, Source>,
}

fn parent(path: &Path) -> PathBuf {
    path.parent().unwrap_or(Path::new("")).to_owned()
}

pub(super) fn load(
    mut files: Vec<File>,
    variables: &Variables,
    inventory: &mut Inventory,
) -> Result<Vec<Service>, Problem> {
    let Some(main) = files.first() else { return Ok(Vec::new()) };
    let (directory, location) = (parent(&main.path), main.location.clone());
    let mut loader = Loader { inventory, services: Vec::new(), named_sources: SortedMap::new() };
    let listed = variables.get("COMPOSE_ENV_FILES").into_iter().flat_map(|names| names.split(','));
    let env_files: Vec<PathBuf> = listed.map(|name| directory.join(name)).collect();
    let scope = loader.scope(&Scope::new(variables), &directory, &env_files, &location)?;
    if files.len() == 1 && DEFAULT_NAMES.contains(&file_name(&main.path)) {
        if let Some(list) = scope.get("COMPOSE_FILE").filter(|list| !list.value.is_empty()) {
            files.clear();
            for name in list.value.split([':', ';']) {
                files.extend(loader.read_file(directory.join(name), &list.location)?);
            }
        } else if let Some(path) =
            OVERRIDE_NAMES.iter().map(|name| directory.join(name)).find(|path| path.exists())
        {
            files.extend(loader.read_file(path, &location)?);
        }
    }
    if files.len() > 1 {
        let names: Vec<&str> = files.iter().map(|file| &*file.location.file).collect();
        loader.inventory.notes.assume(format!(
            "Compose merges its files in this order, and the last wins: {}.",
            names.join(", ")
        ));
    }
    loader.merge_files(&files, &directory, &scope, 0)?;
    let profiles = scope.get("COMPOSE_PROFILES").map(|entry| entry.value).unwrap_or_default();
    loader.finish(&profiles.split(',').map(str::trim).collect())
}

impl<'l> Loader<'l> {
    fn report_missing(&mut self, path: &Path, referrer: &Location) {
        let reason = "The project refers to this file, but it is missing or is not a regular \
                      file. Add it and import again.";
        self.inventory.notes.add_gap(referrer, file_name(path), reason);
    }

    fn read_file(&mut self, path: PathBuf, referrer: &Location) -> Result<Option<File>, Problem> {
        let Some((text, location)) =
            load_referenced(&path, "Compose file", referrer, self.inventory)?
        else {
            self.report_missing(&path, referrer);
            return Ok(None);
        };
        Ok(Some(File { documents: yaml::parse(&text, &location)?, path, location }))
    }

    /// Extends `outer` with the variables of `files`, or with the `.env` in `directory` if the list
    /// is empty.
    fn scope(
        &mut self,
        outer: &Scope<'l>,
        directory: &Path,
        files: &[PathBuf],
        referrer: &Location,
    ) -> Result<Scope<'l>, Problem> {
        let mut variables = Environment::new();
        let default = files.is_empty().then(|| directory.join(".env"));
        for path in files.iter().chain(&default) {
            if let Some((text, file)) =
                load_referenced(path, "environment file", referrer, self.inventory)?
            {
                self.inventory.notes.add_used(&file, "the variables");
                outer.read_env_file(&text, &file, &mut variables)?;
            } else if default.is_none() {
                self.report_missing(path, referrer);
            }
        }
        Ok(outer.with_fallbacks(variables))
    }

    fn merge_files(
        &mut self,
        files: &[File],
        directory: &Path,
        scope: &Scope<'l>,
        depth: usize,
    ) -> Result<(), Problem> {
        for file in files {
            let origin = Origin {
                file: file.location.clone(),
                directory: directory.to_owned(),
                scope: scope.clone(),
            };
            for document in &file.documents {
                for item in document.get("include").into_iter().flat_map(Node::items) {
                    self.include(item, &origin, depth)?;
                }
                self.merge_named_sources(document, &origin)?;
                if let Some(services) = super::services(document) {
                    self.merge_services(services, &origin)?;
                }
            }
        }
        Ok(())
    }

    fn include(&mut self, item: &Node, origin: &Origin<'l>, depth: usize) -> Result<(), Problem> {
        let location = origin.file.at(item.line);
        if depth == DEPTH_MAX {
            return Err(
                location.error("`include` is circular or nested too deeply", "remove the cycle")
            );
        }
        let (mut files, mut env_files) = (Vec::new(), Vec::new());
        for name in one_or_more(item.get("path").unwrap_or(item)) {
            files.extend(self.read_file(origin.path(&origin.text(name)?), &location)?);
        }
        for name in item.get("env_file").into_iter().flat_map(one_or_more) {
            env_files.push(origin.path(&origin.text(name)?));
        }
        let directory = match (item.get("project_directory"), files.first()) {
            (Some(name), _) => origin.path(&origin.text(name)?),
            (None, Some(first)) => parent(&first.path),
            (None, None) => return Ok(()),
        };
        let scope = self.scope(&origin.scope, &directory, &env_files, &location)?;
        self.merge_files(&files, &directory, &scope, depth + 1)
    }

    fn merge_named_sources(&mut self, document: &Node, origin: &Origin) -> Result<(), Problem> {
        for section in ["volumes", "configs", "secrets"] {
            for (name, node) in document.get(section).into_iter().flat_map(Node::entries) {
                let name = format!("{section}/{name}");
                if node.tag().is_some()
                    || node
                        .get("driver_opts")
                        .is_some_and(|it| it.tag().is_some() || it.get("type").is_some())
                {
                    self.named_sources.remove(&name);
                }
                let source = if let Some(file) = node.get("file") {
                    Some(Source::Host(origin.path(&origin.text(file)?)))
                } else if let Some(content) = node.get("content") {
                    expand_words(content, origin)?
                        .pop()
                        .map(|contents| Source::Inline(contents.into()))
                } else {
                    matches!(&*origin.text_at(node, "driver_opts/type")?, "tmpfs" | "ramfs")
                        .then_some(Source::Memory)
                };
                self.named_sources.extend(source.map(|source| (name, source)));
            }
        }
        Ok(())
    }

    fn merge_services(&mut self, services: &Node, origin: &Origin<'l>) -> Result<(), Problem> {
        for (name, definition) in services.entries() {
            let location = origin.file.at(definition.line);
            let position = self.services.iter().position(|(service, _)| service.name == *name);
            let earlier = position
                .map(|index| self.services.remove(index))
                .filter(|_| definition.tag() != Some("override"));
            if is_reset(definition) {
                continue;
            }
            if self.services.len() == SERVICES_MAX || name.len() > 255 {
                let message = "the project has more than 1,000 services, or a service name of \
                               more than 255 bytes";
                return Err(location.error(message, "import only the services of Kafka"));
            }
            let new = Service { name: name.clone(), location, attributes: Attributes::default() };
            let (mut service, scope) = earlier.unwrap_or((new, origin.scope.clone()));
            self.apply(&mut service.attributes, definition, services, origin, 0)?;
            self.services.insert(position.unwrap_or(self.services.len()), (service, scope));
        }
        Ok(())
    }

    /// Applies the services that `definition` extends, and then the definition itself.
    fn apply(
        &mut self,
        target: &mut Attributes,
        definition: &Node,
        siblings: &Node,
        origin: &Origin,
        depth: usize,
    ) -> Result<(), Problem> {
        let Some(extends) = definition.get("extends") else {
            return target.merge(definition, origin);
        };
        let location = origin.file.at(extends.line);
        if depth == DEPTH_MAX {
            return Err(
                location.error("`extends` is circular or nested too deeply", "remove the cycle")
            );
        }
        let name = origin.text(extends.get("service").unwrap_or(extends))?;
        let (mut candidates, mut base_origin) = (Some(siblings.clone()), origin.clone());
        if let Some(path) = extends.get("file") {
            let Some(file) = self.read_file(origin.path(&origin.text(path)?), &location)? else {
                return target.merge(definition, origin);
            };
            candidates = file.documents.iter().find_map(super::services).cloned();
            (base_origin.directory, base_origin.file) = (parent(&file.path), file.location);
        }
        let undefined =
            || location.error("`extends` names a service that does not exist", "correct the name");
        let candidates = candidates.ok_or_else(undefined)?;
        origin.scope.charge(candidates.entries().len(), &location)?;
        self.apply(
            target,
            candidates.get(&name).ok_or_else(undefined)?,
            &candidates,
            &base_origin,
            depth + 1,
        )?;
        target.merge(definition, origin)
    }

    fn finish(self, active: &SortedSet<&str>) -> Result<Vec<Service>, Problem> {
        let is_active = |service: &Service| {
            let profiles = &service.attributes.profiles;
            profiles.is_empty()
                || active.contains("*")
                || profiles.iter().any(|profile| active.contains(&**profile))
        };
        // If every broker is optional and no profile is selected, the user means the profile that
        // starts Kafka.
        let brokers: Vec<&Service> = self
            .services
            .iter()
            .map(|(service, _)| service)
            .filter(|it| super::broker::is_likely(it))
            .collect();
        let needs_profile = active.iter().all(|name| name.is_empty())
            && !brokers.iter().any(|broker| is_active(broker));
        let implied = brokers
            .first()
            .and_then(|broker| broker.attributes.profiles.first())
            .filter(|_| needs_profile)
            .cloned();
        let is_implied = |service: &Service| {
            implied.as_ref().is_some_and(|name| service.attributes.profiles.contains(name))
        };
        if let Some(name) = &implied {
            self.inventory.notes.assume(format!(
                "The Compose profile `{name}` is active, because no broker starts without a \
                 profile."
            ));
            if let Some(other) = brokers.iter().find(|broker| !is_implied(broker)) {
                let reason = "The brokers depend on the active profiles. Select them with --var \
                              COMPOSE_PROFILES=NAME.";
                self.inventory.notes.add_gap(&other.location, "COMPOSE_PROFILES", reason);
            }
        }
        let mut services = Vec::new();
        for (mut service, scope) in self.services {
            if !is_active(&service) && !is_implied(&service) {
                self.inventory.notes.assume(format!(
                    "{}: the service `{}` does not run. Use --var COMPOSE_PROFILES=NAME to \
                     activate its profile.",
                    service.location, service.name
                ));
            } else if service.attributes.replicas.as_ref().is_none_or(|count| count.value != "0") {
                service.attributes.read_env_files(&scope, self.inventory)?;
                for mount in service.attributes.mounts.values_mut() {
                    if let Source::Named(name) = &mount.source
                        && let Some(source) = self.named_sources.get(name)
                    {
                        mount.source = source.clone();
                    }
                }
                services.push(service);
            }
        }
        Ok(services)
    }
}
