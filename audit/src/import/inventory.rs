//! What the files say, before it is merged and validated.

use std::borrow::Cow;
use std::fmt;
use std::rc::Rc;

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Release};
use tribunal_core::sorted::{SortedMap, SortedSet};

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

    /// Returns the source of a value that the import chose.
    pub fn assumed() -> Self {
        Self::outside_files("assumed")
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
        if self.is_in_file() {
            write!(f, "{}:{}", self.file, self.line)
        } else {
            f.write_str(&self.file)
        }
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

/// Adds `overrides` to `entries`, and removes the entries that they replace.
pub(super) fn overlay(entries: &mut Vec<Entry>, overrides: Vec<Entry>) {
    let replaced: SortedSet<&str> = overrides.iter().map(|entry| entry.key.as_str()).collect();
    entries.retain(|entry| !replaced.contains(entry.key.as_str()));
    entries.extend(overrides);
}

/// The static configuration of one broker or controller.
#[derive(Clone, Debug, Default)]
pub(super) struct ServerFile {
    pub config: Vec<Entry>,
    pub release: Option<Release>,
    /// Whether the file lists all servers of the cluster, as a Compose file or a Strimzi resource
    /// does.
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
    pub assignment: SortedMap<u32, Vec<u32>>,
    pub config: Vec<Entry>,
}

impl TopicFile {
    pub fn new(name: &str, location: Location) -> Self {
        let name = name.to_owned();
        Self {
            name,
            location,
            partitions: None,
            replication_factor: None,
            assignment: SortedMap::new(),
            config: Vec::new(),
        }
    }

    pub fn is_legal_name(name: &str) -> bool {
        let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '.' | '_' | '-');
        name.len() <= 249 && name.chars().all(is_legal) && !name.chars().all(|ch| ch == '.')
    }
}

/// How a framework or a library commits a consumer's offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Commit {
    /// The consumer commits after it has processed the records of each poll.
    AfterPoll,
    /// The consumer commits automatically while its application is still processing the records.
    Background,
    /// Spring's listener container commits after each poll, and can also commit on assignment.
    ListenerBatch,
    /// Like `ListenerBatch`, but the container commits after each record.
    ListenerRecord,
}

#[derive(Clone, Debug)]
pub(super) struct ClientFile {
    pub owner: Owner,
    pub location: Location,
    pub config: Vec<Entry>,
    pub commit: Option<Commit>,
    /// Whether `config` was translated from the keys of librdkafka.
    pub is_librdkafka: bool,
}

impl ClientFile {
    /// Creates a Java client without a framework.
    pub fn new(owner: Owner, location: &Location, config: Vec<Entry>) -> Self {
        Self { owner, location: location.clone(), config, commit: None, is_librdkafka: false }
    }

    pub fn is_transactional(&self) -> bool {
        self.owner == Owner::Producer
            && last_entry(&self.config, "transactional.id")
                .is_some_and(|entry| !entry.value.is_empty())
    }
}

/// The clients of Kafka Connect, whose settings come from the files of both workers and connectors.
#[derive(Debug, Default)]
pub(super) struct ConnectFiles {
    pub workers: Vec<ClientFile>,
    /// The clients of a worker that has no file.
    pub defaults: Vec<ClientFile>,
    /// The settings that each connector overrides.
    pub connectors: Vec<ClientFile>,
    /// All entries of each worker and of each connector, because any worker can reject a connector.
    pub worker_files: Vec<Vec<Entry>>,
    pub connector_files: Vec<Vec<Entry>>,
}

impl ConnectFiles {
    fn clients(&self) -> Vec<ClientFile> {
        let mut clients = self.workers.clone();
        clients.retain(|worker| {
            self.connectors.iter().all(|connector| connector.owner != worker.owner)
        });
        let workers = if self.workers.is_empty() { &self.defaults } else { &self.workers };
        for connector in &self.connectors {
            for worker in workers.iter().filter(|worker| worker.owner == connector.owner) {
                let mut client =
                    ClientFile { location: connector.location.clone(), ..worker.clone() };
                let mut overrides = connector.config.clone();
                // A worker with exactly-once support ignores these overrides.
                if worker.is_transactional() {
                    let enforced = ["enable.idempotence", "transactional.id"];
                    overrides.retain(|entry| !enforced.contains(&entry.key.as_str()));
                }
                overlay(&mut client.config, overrides);
                clients.push(client);
            }
        }
        clients
    }
}

#[derive(Debug, Default)]
pub(super) struct Inventory {
    pub servers: Vec<ServerFile>,
    /// The dynamic configuration of one broker, or of all brokers.
    pub dynamic: Vec<(Option<u32>, Vec<Entry>)>,
    pub topics: Vec<TopicFile>,
    /// The topics that Kafka Streams or Kafka Connect creates if they do not exist.
    pub framework_topics: Vec<TopicFile>,
    pub clients: Vec<ClientFile>,
    pub connect: ConnectFiles,
    /// The quotas of each entity. The entity is written as in an `[[admin]]` command.
    pub quotas: Vec<(String, Vec<Entry>)>,
    /// The environment variables of each Compose service that has a `SPRING_` variable, with the
    /// name of the service.
    pub spring_environments: Vec<(String, Vec<Entry>)>,
    /// The number and the total size of the files that were read because another file refers to
    /// them.
    pub referenced: (usize, u64),
    /// The named files that show no sign of configuring Kafka.
    pub irrelevant: SortedSet<String>,
    /// The error of the first skipped input, which is reported if no other input is usable.
    pub first_skipped: Option<Problem>,
    pub notes: Notes,
}

impl Inventory {
    /// Skips a file of an unknown or unsupported kind, and returns its kind for the notes. Returns
    /// `problem` if the file could configure Kafka.
    pub fn skip(&mut self, file: &Location, problem: Problem) -> Result<&'static str, Problem> {
        if !self.irrelevant.contains(&*file.file) {
            return Err(problem);
        }
        self.first_skipped.get_or_insert(problem);
        self.notes.assume(format!("{} is skipped, because it has no Kafka settings.", file.file));
        self.notes.add_file(file, "skipped");
        Ok("skipped")
    }

    /// Returns every client, including those of Kafka Connect.
    pub fn all_clients(&self) -> impl Iterator<Item = Cow<'_, ClientFile>> {
        self.clients
            .iter()
            .map(Cow::Borrowed)
            .chain(self.connect.clients().into_iter().map(Cow::Owned))
    }

    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        let server_configs = self
            .servers
            .iter()
            .map(|server| &server.config)
            .chain(self.dynamic.iter().map(|(_, config)| config));
        let clients =
            self.clients.iter().chain(&self.connect.connectors).chain(&self.connect.workers);
        clients.map(|client| &client.config).chain(server_configs).flatten()
    }
}
