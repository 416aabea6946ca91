//! Reads the input files, and detects the kind of each file from its contents.

mod compose;
mod describe;
mod logged;
mod properties;
mod spring;
mod strimzi;
mod unsupported;
mod yaml;

use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Release};

use super::inventory::{Inventory, Location};
use super::notes::Notes;
use super::variables::Variables;
use tribunal_files::{read_properties, with_line_feeds};

/// The maximum size of an input file.
pub const FILE_BYTES_MAX: u64 = 16 << 20;
/// The limits for all files that are read because another file refers to them.
const REFERENCES_MAX: usize = 1_000;
const REFERENCED_BYTES_MAX: u64 = 64 << 20;

const KINDS: &str = "expected server.properties, a client's .properties or log, the output of \
                     `kafka-topics.sh --describe` or `kafka-configs.sh --describe`, a Compose \
                     file, Kubernetes resources, or Spring's application.yml or .properties";

/// Returns whether a command-line argument names a scenario rather than a configuration file.
#[must_use]
pub fn is_scenario(path: &Path) -> bool {
    let is_built_in = !path.exists()
        && path.to_str().is_some_and(|name| tribunal_core::scenario::embedded(name).is_some());
    is_built_in || has_extension(path, &["toml"])
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|actual| {
        extensions.iter().any(|extension| actual.eq_ignore_ascii_case(extension))
    })
}

pub(super) fn read_all(files: &[PathBuf], variables: &Variables) -> Result<Inventory, Problem> {
    let mut inventory = Inventory::default();
    let mut applications = spring::Applications::default();
    let mut compose_files = Vec::new();
    let mut resources = Vec::new();
    let mut described_brokers = Vec::new();
    let mut seen = std::collections::BTreeSet::new();
    for path in files.iter().filter(|path| {
        seen.insert(std::fs::canonicalize(path).unwrap_or_else(|_| PathBuf::clone(path)))
    }) {
        let file = Location { file: path.display().to_string().into(), line: 1 };
        if is_scenario(path) {
            let help = "pass a scenario alone to `tribunal audit` or `tribunal run`";
            return Err(Problem::with_help(
                format!("{} is a scenario, not a configuration file of Kafka", file.file),
                help,
            ));
        }
        let text = load(path)?;
        let is_description =
            !has_extension(path, &["yml", "yaml"]) && describe::is_description(&text);
        if !is_description && unsupported::is_irrelevant(path, &text) {
            inventory.irrelevant.insert(file.file.to_string());
        }
        let kind = if is_description {
            describe::read(&text, &file, &mut described_brokers, &mut inventory)?
        } else if let Err(problem) = unsupported::check_name(path, &text, &file) {
            inventory.skip(&file, problem)?
        } else if !has_extension(path, &["yml", "yaml"]) && logged::is_log(&text) {
            logged::read(&text, &file, &mut inventory)?
        } else if has_extension(path, &["yml", "yaml", "json"]) || yaml::looks_like_yaml(&text) {
            let documents = yaml::parse(&text, &file)?;
            if let Some(config) = documents.iter().find_map(connector_config) {
                skip_connector(config, &file, &mut inventory)
            } else if let Err(problem) = unsupported::check_yaml(path, &documents, &file) {
                inventory.skip(&file, problem)?
            } else if documents.iter().any(compose::is_compose) {
                compose_files.push(compose::File {
                    path: path.clone(),
                    location: file.clone(),
                    documents,
                });
                "Compose file"
            } else if documents.iter().any(strimzi::is_resource) {
                resources.extend(documents.into_iter().map(|document| (document, file.clone())));
                "Kubernetes resources"
            } else {
                applications.add_yaml(path, &file, &documents)
            }
        } else if let Err(problem) = unsupported::check_text(path, &text, &file) {
            inventory.skip(&file, problem)?
        } else {
            let entries = properties::parse(&text, &file)?;
            if spring::is_spring_file(path, &entries) {
                applications.add_properties(path, &file, &text, entries)
            } else {
                properties::read(&entries, &file, variables, &mut inventory)?
            }
        };
        inventory.notes.add_file(&file, kind);
    }
    strimzi::read(&resources, variables, &mut inventory)?;
    compose::read(compose_files, variables, &mut inventory)?;
    applications.read(variables, &mut inventory)?;
    describe::add_brokers(described_brokers, &mut inventory);
    let is_empty = inventory.servers.is_empty()
        && inventory.topics.is_empty()
        && inventory.dynamic.is_empty()
        && inventory.all_clients().next().is_none();
    match inventory.first_skipped.take() {
        Some(problem) if is_empty => Err(problem),
        _ => Ok(inventory),
    }
}

/// Returns whether the simulator models a key of a broker, a topic or a client.
fn is_simulated_key(key: &str) -> bool {
    let owners = [Owner::Broker, Owner::Topic, Owner::Producer, Owner::Consumer];
    owners.into_iter().flat_map(Owner::keys).any(|known| known.name == key)
        || Owner::Broker.synonyms().iter().any(|synonym| synonym.server == key)
}

fn unknown_kind(file: &Location, reason: &str) -> Problem {
    Problem::with_help(format!("{}: the kind of this file is unknown: {reason}", file.file), KINDS)
}

/// Reads a file that the line `referrer` refers to, and lists it as a file of this `kind`. Returns
/// `None` if the path is not a regular file, because reading a device or a pipe could block
/// forever.
fn load_referenced(
    path: &Path,
    kind: &'static str,
    referrer: &Location,
    inventory: &mut Inventory,
) -> Result<Option<(String, Location)>, Problem> {
    let Some(metadata) = std::fs::metadata(path).ok().filter(std::fs::Metadata::is_file) else {
        return Ok(None);
    };
    // The files of /proc appear to be regular and empty, although they have contents.
    let text = if metadata.len() == 0 { String::new() } else { read_text(path)? };
    let (count, bytes) = &mut inventory.referenced;
    (*count, *bytes) = (*count + 1, *bytes + metadata.len());
    if *count > REFERENCES_MAX || *bytes > REFERENCED_BYTES_MAX {
        return Err(referrer.error(
            "the files refer to more than 1,000 other files, or to more than 64 MiB",
            "import fewer files at a time",
        ));
    }
    let file = Location { file: path.display().to_string().into(), line: 1 };
    inventory.notes.add_file(&file, kind);
    Ok(Some((text, file)))
}

/// Reads a file that the user named. A pipe is allowed, because process substitution passes one.
fn load(path: &Path) -> Result<String, Problem> {
    #[cfg(unix)]
    if let Ok(kind) = std::fs::metadata(path).map(|metadata| metadata.file_type())
        && !(kind.is_file() || kind.is_dir() || std::os::unix::fs::FileTypeExt::is_fifo(&kind))
    {
        return Err(Problem::with_help(
            format!("{}: this path is a device or a socket", path.display()),
            "pass a file or a pipe",
        ));
    }
    let text = read_text(path)?;
    if text.trim().is_empty() {
        Err(Problem::with_help(format!("{}: the file is empty", path.display()), KINDS))
    } else {
        Ok(text)
    }
}

/// Reads a text file, without the characters that copying it has added.
fn read_text(path: &Path) -> Result<String, Problem> {
    let load_error = |reason: &str, help: &str| {
        Problem::with_help(format!("{}: {reason}", path.display()), help)
    };
    if path.is_dir() {
        return Err(load_error("this path is a directory", "pass the files in the directory"));
    }
    let opened = match tribunal_console::source::built_in(path) {
        Some(contents) => Ok(Box::new(contents) as Box<dyn Read>),
        None => std::fs::File::open(path).map(|file| Box::new(file) as Box<dyn Read>),
    };
    let is_properties = path.extension().is_some_and(|extension| extension == "properties");
    let read = if is_properties { read_properties } else { tribunal_files::read_text };
    let text = opened.and_then(|file| read(file, FILE_BYTES_MAX));
    let text = text.map_err(|error| match error.kind() {
        ErrorKind::NotFound => load_error("no such file", "check the path"),
        ErrorKind::FileTooLarge => {
            load_error(&error.to_string(), "split the file, or describe fewer topics")
        }
        ErrorKind::InvalidData => load_error(&error.to_string(), KINDS),
        _ => Problem::cannot_read(path, error),
    })?;
    // Text that was copied from a web page often has no-break spaces, and some Windows tools end a
    // file with Ctrl-Z.
    let text = with_line_feeds(&text).replace('\u{a0}', " ").replace(['\u{1a}', '\u{feff}'], "");
    // Output that was saved from a terminal can contain color codes. An unfinished code must not
    // hide the following lines.
    Ok(text.split_inclusive('\n').flat_map(anstream::adapter::strip_str).collect())
}

/// Returns the simulated release that is closest to a Kafka version such as `3.7.1`.
fn closest_release(version: &str, location: &Location, notes: &mut Notes) -> Option<Release> {
    let mut numbers = version.trim_start_matches('v').split(['.', '-']).map(str::parse::<u8>);
    let (major, minor) = (numbers.next()?.ok()?, numbers.next()?.ok()?);
    let requested = Release { major, minor };
    let release = Release::ALL
        .iter()
        .rfind(|release| **release <= requested)
        .or(Release::ALL.first())
        .copied()?;
    // Kafka 2.7 changed how leaders update the ISR (KIP-497), which fixed several causes of data
    // loss.
    if requested < (Release { major: 2, minor: 7 }) {
        let reason = format!(
            "Kafka {requested} is simulated as {release}, which has fixes for data loss that \
             {requested} lacks."
        );
        notes.add_gap(location, "release", reason);
    } else if release != requested {
        notes.assume(format!(
            "{}: Kafka {requested} behaves like {release}, which is the closest simulated release.",
            location.file
        ));
    }
    Some(release)
}

/// Returns the settings in a request to the REST API of Kafka Connect.
fn connector_config(document: &yaml::Node) -> Option<&yaml::Node> {
    Some(document.field("config").unwrap_or(document))
        .filter(|it| it.field("connector.class").is_some())
}

/// Skips a connector. Its client overrides could change the result, so they make it incomplete.
fn skip_connector(config: &yaml::Node, file: &Location, inventory: &mut Inventory) -> &'static str {
    let reason = "a connector is read only from a .properties file or a KafkaConnector resource";
    inventory.first_skipped.get_or_insert(unknown_kind(file, reason));
    inventory.notes.assume(format!("{} is skipped, because {reason}.", file.file));
    if config.entries().iter().any(|(key, _)| key.contains(".override.")) {
        inventory.notes.add_gap(
            file,
            "connector",
            "The connector overrides client settings. Pass it as a .properties file.",
        );
    }
    "skipped"
}
