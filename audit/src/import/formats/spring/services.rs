//! Turns `--var` and the variables of Compose services into property sources, and matches services
//! with applications.

use std::rc::Rc;

use super::documents;
use super::environment::{Environment, Source, uniform};
use crate::import::formats::yaml;
use crate::import::inventory::{Entry, Location};
use crate::import::notes::Notes;
use crate::import::variables::Variables;
use tribunal_core::sorted::SortedSet;

/// Returns the sources for `--var`. A dotted name acts as a command-line argument, and any other
/// name as an environment variable.
pub(super) fn from_options(variables: &Variables, notes: &mut Notes) -> Environment {
    let entries = variables
        .iter()
        .map(|(name, value)| Entry::new(name, value, Location::outside_files("--var")));
    let (arguments, variables): (Vec<_>, Vec<_>) =
        entries.partition(|entry| entry.key.contains('.'));
    Environment { sources: sources(arguments, variables, notes), ..Environment::default() }
}

/// Returns the arguments, `SPRING_APPLICATION_JSON` and the variables, in descending precedence.
fn sources(arguments: Vec<Entry>, variables: Vec<Entry>, notes: &mut Notes) -> Vec<Rc<Source>> {
    let mut sources = vec![Source::from_properties(arguments), Source::from_variables(variables)];
    let json = sources.iter().find_map(|source| source.get("spring.application.json"));
    if let Some(Entry { value, location, .. }) = json.filter(|entry| !entry.value.is_empty()) {
        let object = serde_json::from_str::<serde_json::Value>(value)
            .ok()
            .filter(serde_json::Value::is_object);
        if let Some(document) =
            object.and_then(|object| yaml::parse(&object.to_string(), location).ok()?.pop())
        {
            let mut entries = documents::flatten(&document, location);
            // A null in JSON does not override other sources.
            entries.retain(|entry| !entry.value.is_empty());
            for entry in &mut entries {
                entry.location = location.clone();
            }
            sources.insert(1, Source::from_properties(entries));
        } else {
            let reason = "The value is not a JSON object, so its properties were not applied. \
                          Correct the value.";
            notes.add_gap(location, "SPRING_APPLICATION_JSON", reason);
        }
    }
    sources
}

pub(super) struct Service {
    pub name: String,
    pub origin: Location,
    /// The values of `--var`, followed by the service's variables.
    pub overrides: Environment,
    pub mentions_kafka: bool,
    selects_files: bool,
}

impl Service {
    pub fn new(
        name: &str,
        variables: Vec<Entry>,
        options: &Environment,
        notes: &mut Notes,
    ) -> Option<Self> {
        let origin = variables.first()?.location.clone();
        let sources = sources(Vec::new(), variables, notes);
        let names =
            || sources.iter().flat_map(|source| source.with_prefix("")).map(|(name, _)| name);
        let mentions_kafka =
            names().any(|name| name.contains("kafka") && !name.starts_with("kafka.clusters."));
        let selects_files = names()
            .any(|name| name.starts_with("spring.profiles.") || name.starts_with("spring.config."));
        let mut overrides = options.clone();
        overrides.sources.extend(sources);
        Some(Self {
            name: super::printable(name, "service").to_owned(),
            origin,
            overrides,
            mentions_kafka,
            selects_files,
        })
    }
}

/// What identifies an application in a Compose file.
pub(super) struct Identity {
    /// The application's `spring.application.name` and the name of its directory.
    pub names: Vec<String>,
    pub profiles: SortedSet<String>,
}

/// Removes the parts of a name that often differ between a service and its application.
fn short_name(name: &str) -> String {
    let name = uniform(name);
    let name = name.trim_end_matches(|ch: char| ch.is_ascii_digit());
    ["service", "svc", "app"]
        .iter()
        .find_map(|suffix| name.strip_suffix(suffix))
        .unwrap_or(name)
        .to_owned()
}

/// Returns, for each application, the indexes of the services that may run it. `None` stands for
/// the application without a service.
pub(super) fn assign(applications: &[Identity], services: &[Service]) -> Vec<Vec<Option<usize>>> {
    let mut assignment = vec![Vec::new(); applications.len()];
    let mut remaining = Vec::new();
    for (index, service) in services.iter().enumerate() {
        let mut is_assigned = false;
        for (application, assigned) in applications.iter().zip(&mut assignment) {
            if application.names.iter().any(|name| short_name(name) == short_name(&service.name)) {
                assigned.push(Some(index));
                is_assigned = true;
            }
        }
        if !is_assigned {
            remaining.push((index, service));
        }
    }
    if remaining.iter().any(|(_, service)| service.mentions_kafka || service.selects_files) {
        remaining.retain(|(_, service)| service.mentions_kafka || service.selects_files);
    }
    let unmatched = assignment.iter().filter(|assigned| assigned.is_empty()).count();
    for (application, assigned) in applications.iter().zip(&mut assignment) {
        let is_unmatched = assigned.is_empty();
        for (index, service) in &remaining {
            // A second service often runs the same image with another profile.
            let profiles = service.overrides.list(super::profiles::ACTIVE);
            if is_unmatched
                || unmatched == 0
                    && profiles.iter().any(|profile| application.profiles.contains(&profile.value))
            {
                assigned.push(Some(*index));
            }
        }
        // If the match is ambiguous, a service's safe value must not hide the unsafe value of
        // another application.
        if assigned.is_empty() || is_unmatched && unmatched > 1 {
            assigned.push(None);
        }
    }
    assignment
}
