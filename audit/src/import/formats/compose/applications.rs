//! Finds the client settings in the variables and the arguments of a service that is not a broker.

use std::path::PathBuf;

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::sorted::SortedSet;

use super::images::{Image, to_key};
use super::service::{Service, Source};
use super::shell::{Trace, UNKNOWN};
use super::{Environment, contains_any, file_name, is_listed, is_plain_name};
use crate::import::formats::properties;
use crate::import::inventory::{ClientFile, Entry, Inventory};
use crate::import::notes::Notes;
use crate::import::settings;
use crate::import::variables::Variables;

/// The keys that identify a Kafka client under any prefix. A key such as `retries` could belong to
/// any library.
const DISTINCTIVE_KEYS: &str =
    "acks enable.idempotence enable.auto.commit auto.offset.reset max.poll.interval.ms";

/// Adds the clients of a service, and returns whether it has any. `named_files` holds the files
/// that the import has read, and `options` holds the values of `--var`.
pub(super) fn read(
    service: &Service,
    trace: &Trace,
    named_files: &SortedSet<PathBuf>,
    options: &Variables,
    inventory: &mut Inventory,
) -> Result<bool, Problem> {
    if Image::new(&service.attributes.image).is_auxiliary() {
        return Ok(false);
    }
    let known_clients = inventory.clients.len();
    let mut variables = variables(service, trace);
    report_unread_files(service, trace, named_files, &mut inventory.notes);
    let is_spring = variables.keys().any(|name| name.to_uppercase().starts_with("SPRING_"));
    if is_spring {
        inventory
            .spring_environments
            .push((service.name.clone(), variables.values().cloned().collect()));
        variables.retain(|name, _| !name.to_uppercase().starts_with("SPRING_"));
    }
    let is_worker_client = |name: &String| {
        name.starts_with("CONNECT_")
            && contains_any(name, "_PRODUCER_ _CONSUMER_")
            && client_key(name).is_some()
    };
    let is_worker = variables
        .keys()
        .any(|name| is_worker_client(name) || name.starts_with("CONNECT_OFFSET_STORAGE_"));
    if is_worker {
        // The images set `plugin.path`, which also marks the entries as a worker's configuration.
        let mut worker = vec![Entry::new("plugin.path", "", service.location.clone())];
        worker.extend(variables.values().filter_map(|entry| {
            Some(entry.with_key(&to_key(entry.key.strip_prefix("CONNECT_")?)))
        }));
        properties::read(&worker, &service.location, &Variables::default(), inventory)?;
    }
    variables.retain(|name, _| !name.starts_with("CONNECT_"));
    add_clients(service, &variables, options, inventory)?;
    Ok(is_spring || is_worker || inventory.clients.len() > known_clients)
}

/// Returns the environment, together with the system properties and arguments that override it,
/// under the names of variables.
fn variables(service: &Service, trace: &Trace) -> Environment {
    let environment = &service.attributes.environment;
    let mut variables = environment.clone();
    for (name, location) in &service.attributes.unset {
        variables.insert(name.clone(), Entry::new(name, &format!("${{{name}}}"), location.clone()));
    }
    let mut arguments: Vec<Entry> =
        environment.values().filter(|entry| entry.key.starts_with("spring.")).cloned().collect();
    variables.retain(|name, _| !name.starts_with("spring."));
    for options in
        environment.values().filter(|entry| contains_any(&entry.key, "_OPTS _OPTIONS _ARGS"))
    {
        let pairs = options.value.split_whitespace().filter_map(|word| word.split_once('='));
        arguments
            .extend(pairs.map(|(key, value)| Entry::new(key, value, options.location.clone())));
    }
    for call in trace
        .calls
        .iter()
        .filter(|call| call.writes_file || !is_listed("echo printf", call.program()))
    {
        if !is_listed("kafka-topics kafka-configs", call.program()) {
            arguments
                .extend(call.options().into_iter().filter(|option| option.key.ends_with("-acks")));
            for word in [&call.command].into_iter().chain(&call.arguments).chain(&call.redirections)
            {
                for line in word.text.lines() {
                    let line = line.split_once("-property=").map_or(line, |(_, pair)| pair);
                    let Some((key, value)) = line.trim().split_once('=') else { continue };
                    let prefix = ["producer.", "consumer."].into_iter().find(|role| {
                        call.program().starts_with("kafka-")
                            && call.program().contains(role.trim_end_matches('.'))
                    });
                    arguments.push(Entry::new(
                        &format!("{}{key}", prefix.unwrap_or_default()),
                        &value.replace(UNKNOWN, "{{ }}"),
                        word.location.clone(),
                    ));
                }
            }
        }
    }
    for argument in arguments {
        let name = argument
            .key
            .trim_start_matches("-D")
            .trim_start_matches('-')
            .to_uppercase()
            .replace(['.', '-'], "_");
        variables.insert(name.clone(), argument.with_key(&name));
    }
    variables
}

/// Returns the client key that a name such as `KAFKA_PRODUCER_ACKS` or `Kafka__EnableAutoCommit`
/// ends with, and its owners.
pub(super) fn client_key(name: &str) -> Option<(&'static str, Vec<Owner>)> {
    let name = Some(name).filter(|name| is_plain_name(name))?.to_lowercase();
    let words: Vec<&str> = name
        .split(['_', '.', '-'])
        .filter(|word| !word.is_empty() && !is_listed("config cfg properties props", word))
        .collect();
    for start in words.len().saturating_sub(8)..words.len() {
        let (prefix, suffix) = words.split_at(start);
        let (suffix, role) = (suffix.concat(), prefix.last().copied().unwrap_or_default());
        let is_for_kafka =
            is_listed("kafka producer consumer", role) || prefix.starts_with(&["mp", "messaging"]);
        let mut found: Option<(&str, Vec<Owner>)> = None;
        for (owner, other) in [(Owner::Producer, "consumer"), (Owner::Consumer, "producer")] {
            let key = owner
                .keys()
                .iter()
                .find(|key| key.name.bytes().filter(|byte| *byte != b'.').eq(suffix.bytes()));
            if let Some(key) = key.filter(|key| {
                is_for_kafka && role != other || is_listed(DISTINCTIVE_KEYS, key.name)
            }) {
                found.get_or_insert((key.name, Vec::new())).1.push(owner);
            }
        }
        if found.is_some() {
            return found;
        }
    }
    None
}

/// Returns whether the name of a variable suggests a setting that decides whether records are lost
/// or duplicated.
fn is_about_delivery(name: &str) -> bool {
    let name = name.to_uppercase();
    let is_about_topics =
        contains_any(&name, "REPLICATION_FACTOR REPLICATIONFACTOR INSYNC MIN_ISR")
            && !contains_any(&name, "KSQL_ CONFLUENT_ _STORAGE_");
    let is_about_clients = contains_any(
        &name,
        "_ACK REQUIREDACKS COMMIT IDEMPOTEN OFFSET_RESET OFFSET_STORE GUARANTEE",
    );
    is_plain_name(&name)
        && contains_any(&name, "KAFKA PRODUCER CONSUMER TOPIC")
        && (is_about_topics || is_about_clients)
}

fn add_clients(
    service: &Service,
    variables: &Environment,
    options: &Variables,
    inventory: &mut Inventory,
) -> Result<(), Problem> {
    let is_tool = Image::new(&service.attributes.image).is_kafka();
    let mut clients =
        [(Owner::Producer, Environment::new()), (Owner::Consumer, Environment::new())];
    let reason = "This variable appears to configure a Kafka client or topic, but it was not \
                  applied. Import the settings as a file.";
    for variable in variables.values() {
        let Some((key, owners)) = client_key(&variable.key) else {
            if !is_tool && is_about_delivery(&variable.key) {
                inventory.notes.add_gap(&variable.location, &variable.key, reason);
            }
            continue;
        };
        let entry = variable.with_key(key);
        for (owner, config) in clients.iter_mut().filter(|(owner, _)| owners.contains(owner)) {
            let is_valid =
                settings::accept(*owner, std::slice::from_ref(&entry), &mut Notes::default())
                    .is_ok();
            if is_valid && config.get(key).is_none_or(|earlier| earlier.value == entry.value) {
                config.insert(key.to_owned(), entry.clone());
            } else if !is_listed("group.id client.id", key) {
                inventory.notes.add_gap(&variable.location, &variable.key, reason);
            }
        }
    }
    for (owner, config) in clients {
        if config.keys().all(|key| is_listed("group.id client.id", key)) {
            continue;
        }
        let Service { name, location, .. } = service;
        let config = config.into_values().collect();
        let notes = &mut inventory.notes;
        inventory.clients.push(if properties::library::is_selected(options) {
            properties::client(owner, config, location, options, notes)?
        } else {
            notes.assume(format!(
                "{location}: `{name}` passes its variables to a Java {}. For librdkafka's \
                 defaults, add --var client.library=librdkafka.",
                owner.as_str()
            ));
            ClientFile::new(owner, location, config)
        });
    }
    Ok(())
}

fn report_unread_files(
    service: &Service,
    trace: &Trace,
    named_files: &SortedSet<PathBuf>,
    notes: &mut Notes,
) {
    let attributes = &service.attributes;
    let variables = attributes.environment.values().flat_map(|entry| [&entry.key, &entry.value]);
    let mut texts =
        variables.chain(&attributes.dependencies).chain([&service.name, &attributes.image]);
    let uses_kafka =
        texts.any(|text| contains_any(&text.to_lowercase(), "kafka broker bootstrap 9092"));
    for (path, location) in
        attributes.missing_env_files.iter().filter(|_| uses_kafka || attributes.is_built)
    {
        notes.add_gap(
            location,
            file_name(path),
            "This `env_file` could configure a Kafka client, but it is missing. Add it and import \
             again.",
        );
    }
    let mut paths: Vec<PathBuf> = Vec::new();
    for call in &trace.calls {
        let options = call
            .options()
            .into_iter()
            .filter(|option| is_listed("--producer.config --consumer.config", &option.key));
        paths.extend(options.map(|option| call.directory.join(option.value)));
    }
    for target in attributes.mounts.keys() {
        let name = file_name(target);
        let is_client = name.ends_with(".properties")
            && contains_any(
                name,
                "producer consumer streams worker connect-dist connect-stand mm2",
            );
        if is_client
            || uses_kafka
                && name.starts_with("application")
                && contains_any(name, ".yml .yaml .properties")
        {
            paths.push(target.clone());
        }
    }
    for path in paths {
        let Some((target, mount)) = attributes.mount_for(&path) else { continue };
        if let Source::Host(host) = &mount.source {
            let file: PathBuf = host
                .components()
                .chain(path.components().skip(target.components().count()))
                .collect();
            if std::fs::canonicalize(file).is_ok_and(|file| named_files.contains(&file)) {
                continue;
            }
        }
        notes.add_gap(
            &mount.location,
            file_name(&path),
            "This mounted file could configure a Kafka client. Import it as well.",
        );
    }
}
