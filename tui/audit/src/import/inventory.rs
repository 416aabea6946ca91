//! What the files say, before it is merged and validated.

use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use tribunal::config::{Owner, Release};
use tribunal_console::problem::Problem;

use super::notes::Notes;

/// A line in an input file, or another source of a value.
#[derive(Clone, Debug)]
pub(super) struct Location {
    pub file: Rc<str>,
    pub line: usize,
}

impl Location {
    /// Returns the source of a value that is in no file, such as `librdkafka's default`.
    pub fn outside_files(description: &str) -> Self {
        Self { file: description.into(), line: 0 }
    }

    pub fn is_in_file(&self) -> bool {
        self.line > 0
    }

    pub fn at(&self, line: usize) -> Self {
        Self { file: Rc::clone(&self.file), line }
    }

    pub fn error(&self, message: impl fmt::Display, help: impl Into<String>) -> Problem {
        Problem::with_help(format!("{self}: {message}"), help)
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_in_file() { write!(f, "{}:{}", self.file, self.line) } else { f.write_str(&self.file) }
    }
}

/// A Kafka configuration key and its value.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub key: String,
    pub value: String,
    pub location: Location,
    /// The name of the placeholder whose default supplied the value.
    pub default_source: Option<String>,
}

impl Entry {
    pub fn new(key: &str, value: &str, location: Location) -> Self {
        Self { key: key.to_owned(), value: value.trim().to_owned(), location, default_source: None }
    }

    /// Returns this entry under another key.
    pub fn with_key(&self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self.clone() }
    }
}

/// Returns the entry for `key`. As in Java, the last of several entries wins.
pub(super) fn last_entry<'e>(entries: &'e [Entry], key: &str) -> Option<&'e Entry> {
    entries.iter().rfind(|entry| entry.key == key)
}

/// The static configuration of one broker or controller.
#[derive(Clone, Debug, Default)]
pub(super) struct ServerFile {
    pub config: Vec<Entry>,
    pub release: Option<Release>,
    /// Whether the file lists all servers of the cluster, as a Compose file or a Strimzi resource does.
    pub is_in_full_list: bool,
    /// The release of the cluster's `metadata.version`, if the file states it.
    pub metadata_version: Option<Release>,
    /// The line that gives the server storage that does not survive a restart.
    pub ephemeral_storage: Option<Location>,
}

#[derive(Clone, Debug)]
pub(super) struct TopicFile {
    pub name: String,
    pub location: Location,
    pub partitions: Option<Entry>,
    pub replication_factor: Option<Entry>,
    /// The replicas of each partition, with the preferred leader first.
    pub assignment: BTreeMap<u32, Vec<u32>>,
    pub config: Vec<Entry>,
}

impl TopicFile {
    pub fn new(name: &str, location: Location) -> Self {
        let name = name.to_owned();
        Self { name, location, partitions: None, replication_factor: None, assignment: BTreeMap::new(), config: Vec::new() }
    }
}

#[derive(Clone, Debug)]
pub(super) struct ClientFile {
    pub owner: Owner,
    pub location: Location,
    pub config: Vec<Entry>,
    /// The value of `processing.commit` for a consumer whose framework commits the offsets.
    pub commit: Option<&'static str>,
}

#[derive(Debug, Default)]
pub(super) struct Inventory {
    pub servers: Vec<ServerFile>,
    /// The dynamic configuration of one broker, or of all brokers.
    pub dynamic: Vec<(Option<u32>, Vec<Entry>)>,
    pub topics: Vec<TopicFile>,
    pub clients: Vec<ClientFile>,
    /// The quotas of each entity. The entity is written as in an `[[admin]]` command.
    pub quotas: Vec<(String, Vec<Entry>)>,
    /// The environment variables of each Compose service that has a `SPRING_` variable, with the name of the service.
    pub spring_environments: Vec<(String, Vec<Entry>)>,
    /// The number and the total size of the files that were read because another file refers to them.
    pub referenced: (usize, u64),
    pub notes: Notes,
}

impl Inventory {
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        let server_configs = self.servers.iter().map(|server| &server.config).chain(self.dynamic.iter().map(|(_, config)| config));
        self.clients.iter().map(|client| &client.config).chain(server_configs).flatten()
    }
}
