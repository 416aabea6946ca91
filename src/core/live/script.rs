//! Collects the commands of a live session into a scenario.

use super::cluster_definition::{ClusterDefinition, DeferredChaos};
use super::external_clients::{response_fault_client, with_client};
use crate::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::ids::ProcessId;
use crate::scenario::fault_kinds::response_client;
use crate::scenario::{Document, Literal, ScenarioError, is_reserved};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant};

#[derive(Clone, Debug)]
pub(super) enum ScriptEntry {
    /// The `do` value of an `[[admin]]` table.
    Admin(String),
    /// A new client.
    Client { table: ClientTable, id: String, number: usize, keys: Document },
    /// An entry in a client's `send` or `do` list, excluding the time at which it runs.
    Call { id: String, call: Document },
    /// An entry in a transactional producer's `do` list, excluding the time at which it runs.
    Transact { id: String, call: Document },
    /// A command that closes a client.
    Close { id: String },
    /// A fault's keys, excluding its start time and duration. If the fault can be ended,
    /// `duration_key` names the key that sets its duration.
    Fault { action: Document, duration_key: Option<&'static str> },
}

/// An upper bound on the size in bytes of an entry's table header, times and key names.
const ENTRY_OVERHEAD: usize = 200;

impl ScriptEntry {
    /// Returns the placeholder for an external client, which is a consumer that does nothing.
    pub(super) fn application(id: String, number: usize) -> Self {
        Self::Client {
            table: ClientTable::Consumers,
            id,
            number,
            keys: Document::from_entry("do", Vec::<Document>::new()),
        }
    }

    /// Returns an upper bound on the bytes that the entry adds to the scenario text.
    pub(super) fn size(&self) -> usize {
        ENTRY_OVERHEAD
            + match self {
                Self::Admin(command) => Document::from_entry("do", command).text().len(),
                Self::Client { id, keys, .. } => id.len() + keys.text().len(),
                Self::Call { call, .. } | Self::Transact { call, .. } => call.text().len(),
                Self::Fault { action, .. } => action.text().len(),
                Self::Close { .. } => 0,
            }
    }
}

/// The maximum length of an external client's name, in characters.
const NAME_MAX: usize = 60;

/// The scenario table that defines a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientTable {
    Producers,
    Consumers,
}

impl ClientTable {
    fn name(self) -> &'static str {
        match self {
            Self::Producers => "producers",
            Self::Consumers => "consumers",
        }
    }

    fn calls_key(self) -> &'static str {
        match self {
            Self::Producers => "send",
            Self::Consumers => "do",
        }
    }
}

#[derive(Clone, Debug)]
struct Client {
    table: ClientTable,
    id: String,
    number: usize,
    start: Instant,
    stop: Option<Instant>,
    keys: Document,
    calls: Vec<(Instant, Document)>,
    /// The transaction calls of a transactional producer.
    transactions: Vec<(Instant, Document)>,
}

#[derive(Clone, Debug)]
struct Fault {
    at: Instant,
    action: Document,
    duration_key: Option<&'static str>,
    end: Option<Instant>,
}

/// All commands of a session.
#[derive(Clone, Debug, Default)]
pub(super) struct SessionScript {
    seed: u64,
    cluster: ClusterDefinition,
    /// The keys that define the cluster, and the faults that it has from the start.
    cluster_keys: Document,
    cluster_faults: Document,
    /// The topics created by external clients, each with its partition count and replication
    /// factor.
    topics: Vec<(String, u32, usize)>,
    admin_commands: Vec<(Instant, String)>,
    clients: Vec<Client>,
    faults: Vec<Fault>,
    /// An upper bound on the length of the scenario text.
    size: usize,
}

impl SessionScript {
    pub(super) fn new(seed: u64) -> Self {
        Self::for_cluster(seed, ClusterDefinition::default()).expect("the default cluster is valid")
    }

    pub(super) fn for_cluster(
        seed: u64,
        cluster: ClusterDefinition,
    ) -> Result<Self, ScenarioError> {
        let (cluster_keys, cluster_faults) = cluster.documents()?;
        Ok(Self { seed, cluster, cluster_keys, cluster_faults, ..Self::default() })
    }

    pub(super) fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the difference between the session's wall-clock time and that of an ordinary
    /// simulated run, in microseconds.
    pub(super) fn clock_offset_us(&self) -> i64 {
        self.cluster.clock_offset_us
    }

    /// Returns the name and client number to assign to the next client. Client number 1 is reserved
    /// for the admin client.
    pub(super) fn next_client(&self, prefix: char) -> (String, usize) {
        let same_kind = self.clients.iter().filter(|client| client.id.starts_with(prefix)).count();
        // Skip any generated name that the user has already given to another client.
        let names = (same_kind + 1..).map(|number| format!("{prefix}{number}"));
        let unused_name = names.into_iter().find(|name| !self.has_client(name)).unwrap_or_default();
        (unused_name, self.clients.len() + 2)
    }

    pub(super) fn cluster(&self) -> &ClusterDefinition {
        &self.cluster
    }

    pub(super) fn has_client(&self, id: &str) -> bool {
        self.clients.iter().any(|client| client.id == id)
    }

    /// Returns the name and client number to assign to an external client. The requested name is
    /// sanitized if it is not a valid client name, and gets a numeric suffix if it is taken.
    pub(super) fn next_external_client(&self, client_id: &str) -> (String, usize) {
        let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '-');
        let name: String = client_id
            .chars()
            .take(NAME_MAX)
            .map(|ch| if is_legal(ch) { ch } else { '-' })
            .collect();
        let is_server = name
            .strip_prefix(['b', 'k'])
            .is_some_and(|rest| rest.bytes().all(|digit| digit.is_ascii_digit()));
        let is_usable = name.starts_with(|ch: char| ch.is_ascii_alphabetic())
            && !is_server
            && !is_reserved(&name);
        let name = if is_usable { name } else { format!("app-{name}") };
        let is_taken = |name: &str| {
            self.has_client(name) || self.cluster.locations.iter().any(|location| location == name)
        };
        let alternatives = (2..).map(|number: u32| format!("{name}-{number}"));
        let unused_name =
            std::iter::once(name.clone()).chain(alternatives).find(|name| !is_taken(name));
        (unused_name.unwrap_or_default(), self.clients.len() + 2)
    }

    /// Creates processes for the external clients that the cluster's regions or faults refer to.
    /// Returns a map from each `client.id` to the client's scenario name and process.
    ///
    /// The simulated process for an external client is normally created when the client connects.
    /// Creating the process at startup allows a fault to affect the client's first request.
    pub(super) fn add_referenced_applications(&mut self) -> SortedMap<String, (String, ProcessId)> {
        let mut applications = SortedMap::new();
        let mut clients: SortedSet<String> = self.cluster.expected.iter().cloned().collect();
        clients.extend(self.cluster.faults.iter().filter_map(response_client).map(str::to_owned));
        for client in clients {
            let (id, number) = self.next_external_client(&client);
            applications.insert(client, (id.clone(), super::client(number)));
            self.add(Instant::ZERO, ScriptEntry::application(id, number));
        }
        self.cluster_faults.change_strings(|key, text| {
            let client = response_fault_client(key, text)?;
            applications
                .get(client)
                .filter(|(name, _)| name != client)
                .map(|(name, _)| with_client(text, client, name))
        });
        applications
    }

    /// Returns the name of the client with the given number.
    pub(super) fn client_name(&self, number: usize) -> Option<&str> {
        self.clients.iter().find(|client| client.number == number).map(|client| client.id.as_str())
    }

    /// Returns the name and client number of the producer with exactly these keys, if one exists.
    pub(super) fn find_producer(&self, keys: &Document) -> Option<(String, usize)> {
        let found = self.clients.iter().find(|client| {
            client.table == ClientTable::Producers && client.keys.text() == keys.text()
        });
        found.map(|client| (client.id.clone(), client.number))
    }

    /// Returns whether a topic is internal, defined in the cluster's text, or created by a command.
    pub(super) fn has_topic(&self, name: &str) -> bool {
        let creates = |command: &str| {
            command
                .strip_prefix("create-topic ")
                .is_some_and(|rest| rest.split(' ').next() == Some(name))
        };
        let is_declared = |client: &Client| client.keys.string("topic") == Some(name);
        [OFFSETS_TOPIC, TRANSACTIONS_TOPIC].contains(&name)
            || self.cluster.topics.iter().any(|known| known == name)
            || self.admin_commands.iter().any(|(_, command)| creates(command))
            || self.clients.iter().any(is_declared)
    }

    /// Adds the cluster's random faults, whose times count from `start`. Returns the time at which
    /// they end, or `None` if there are none or they have been added already.
    pub(super) fn add_chaos(&mut self, start: Instant) -> Option<Instant> {
        let DeferredChaos { mut table, from, until } = self.cluster.chaos.take()?;
        let [from, until] = [from, until].map(|time| {
            start.plus(time.since(Instant::ZERO)).min(super::limits::last_command_time())
        });
        table.set("from", from.since(Instant::ZERO));
        table.set("until", until.since(Instant::ZERO));
        self.cluster.tables.edit_table("chaos", |chaos| *chaos = table);
        self.cluster_keys = self.cluster.tables.sorted().ok()?;
        Some(until)
    }

    pub(super) fn set_topics(&mut self, topics: Vec<(String, u32, usize)>) {
        self.topics = topics;
    }

    /// Returns an upper bound on the length of the scenario text, in bytes.
    pub(super) fn size(&self) -> usize {
        self.size
    }

    pub(super) fn fault_count(&self) -> usize {
        self.cluster.faults.len() + self.faults.len()
    }

    /// Adds an entry at time `at`, which must be later than all earlier commands.
    pub(super) fn add(&mut self, at: Instant, entry: ScriptEntry) {
        self.size += entry.size();
        match entry {
            ScriptEntry::Admin(command) => self.admin_commands.push((at, command)),
            ScriptEntry::Client { table, id, number, keys } => {
                self.clients.push(Client {
                    table,
                    id,
                    number,
                    start: at,
                    stop: None,
                    keys,
                    calls: Vec::new(),
                    transactions: Vec::new(),
                });
            }
            ScriptEntry::Call { id, call } => {
                if let Some(client) = self.client_mut(&id) {
                    client.calls.push((at, call));
                }
            }
            ScriptEntry::Transact { id, call } => {
                if let Some(client) = self.client_mut(&id) {
                    client.transactions.push((at, call));
                }
            }
            ScriptEntry::Close { id } => {
                if let Some(client) = self.client_mut(&id) {
                    client.stop = Some(at);
                }
            }
            ScriptEntry::Fault { action, duration_key } => {
                self.faults.push(Fault { at, action, duration_key, end: None });
            }
        }
    }

    /// Removes the entries at or after `at` because they could not be executed. `size` is the size
    /// of the scenario text before the entries were added.
    pub(super) fn remove_from(&mut self, at: Instant, size: usize) {
        self.size = size;
        self.admin_commands.retain(|(when, _)| *when < at);
        self.faults.retain(|fault| fault.at < at);
        self.clients.retain(|client| client.start < at);
        for client in &mut self.clients {
            client.stop = client.stop.filter(|stop| *stop < at);
            client.calls.retain(|(when, _)| *when < at);
            client.transactions.retain(|(when, _)| *when < at);
        }
    }

    pub(super) fn end_fault(&mut self, number: usize, at: Instant) {
        let local_index = number.checked_sub(self.cluster.faults.len());
        if let Some(fault) = local_index.and_then(|number| self.faults.get_mut(number)) {
            fault.end = Some(at);
        }
    }

    /// Returns the scenario for the whole session.
    pub(super) fn full_document(&self, duration: Duration) -> Document {
        self.document_since(Instant::ZERO, duration)
    }

    /// Returns a scenario that declares all clients and topics but includes only the commands at or
    /// after `from`.
    pub(super) fn document_since(&self, from: Instant, duration: Duration) -> Document {
        let mut document = Document::from_entry("name", "session")
            .with("story", &self.cluster.description)
            .with("seed", Literal::number(format_args!("{:#x}", self.seed)))
            .with("duration", duration)
            .concat(self.cluster_keys.clone());
        let clients =
            std::iter::once("admin").chain(self.clients.iter().map(|client| client.id.as_str()));
        self.cluster.clocks(clients).for_each(|clock| document.push("clocks", clock));
        // Include the faults from the cluster definition only if `from` is zero, so that each fault
        // is scheduled only once.
        if from == Instant::ZERO {
            document = document.concat(self.cluster_faults.clone());
        }
        for (name, partitions, replicas) in &self.topics {
            document.push(
                "topics",
                Document::from_entry("name", name)
                    .with("partitions", *partitions)
                    .with("replication-factor", *replicas),
            );
        }
        // Omit commands earlier than `from`, so that reading does not slow down as the session
        // grows. Keep the commands that create partitions, because the scenario reader rejects
        // references to unknown topics and partitions.
        for (at, command) in self
            .admin_commands
            .iter()
            .filter(|(at, command)| *at >= from || creates_partitions(command))
        {
            document.push("admin", time_entry(*at).with("do", command));
        }
        for table in [ClientTable::Producers, ClientTable::Consumers] {
            self.clients
                .iter()
                .filter(|client| client.table == table)
                .for_each(|client| document.push(table.name(), client.keys(from)));
        }
        self.faults
            .iter()
            .filter(|fault| fault.at >= from)
            .for_each(|fault| document.push("faults", fault.keys()));
        document
    }

    fn client_mut(&mut self, id: &str) -> Option<&mut Client> {
        self.clients.iter_mut().find(|client| client.id == id)
    }
}

impl Client {
    fn keys(&self, from: Instant) -> Document {
        // Always keep the first call, because a transactional producer with no explicit calls would
        // begin and end transactions automatically.
        let transactions = self
            .transactions
            .iter()
            .enumerate()
            .filter(|(index, (at, _))| *index == 0 || *at >= from);
        Document::from_entry("id", &self.id)
            .with("number", self.number)
            .with("start", self.start.since(Instant::ZERO))
            .concat(self.keys.clone())
            .with_some(
                "stop",
                self.stop.filter(|stop| *stop >= from).map(|stop| stop.since(Instant::ZERO)),
            )
            .with_some(
                self.table.calls_key(),
                call_list(self.calls.iter().filter(|(at, _)| *at >= from)),
            )
            .with_some("do", call_list(transactions.map(|(_, call)| call)))
    }
}

fn call_list<'c>(calls: impl Iterator<Item = &'c (Instant, Document)>) -> Option<Literal> {
    let calls: Vec<Literal> =
        calls.map(|(at, call)| time_entry(*at).concat(call.clone()).into()).collect();
    (!calls.is_empty()).then(|| Literal::lines(calls))
}

impl Fault {
    fn keys(&self) -> Document {
        let keys = if self.action.has("after") {
            self.action.clone()
        } else {
            time_entry(self.at).concat(self.action.clone())
        };
        match (self.duration_key, self.end) {
            (Some(key), Some(end)) => keys.with(key, end.since(self.at)),
            // The fault lasts until `end_fault` is called, but the scenario reader requires every
            // fault to state when it ends.
            (Some(_), None) => keys.with("heal", "never"),
            (None, _) => keys,
        }
    }
}

/// Returns whether the command creates partitions that later commands may refer to.
fn creates_partitions(command: &str) -> bool {
    command.starts_with("create-topic ") || command.starts_with("create-partitions ")
}

fn time_entry(at: Instant) -> Document {
    Document::from_entry("at", at.since(Instant::ZERO))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn application_targeted_by_fault_is_declared_at_startup() {
        let fault = |response: &str| Document::from_entry("at", "1s").with("response", response);
        let mut cluster = ClusterDefinition::default();
        cluster.faults =
            ["Produce=drop,client=my.shop", "Fetch=1s,client=my.shop.2,times=2"].map(fault).into();
        let mut script = SessionScript::for_cluster(1, cluster).expect("the cluster is valid");
        let applications = script.add_referenced_applications();
        let names: Vec<(&str, &str)> = applications
            .iter()
            .map(|(client, (name, _))| (client.as_str(), name.as_str()))
            .collect();
        assert_eq!(names, [("my.shop", "my-shop"), ("my.shop.2", "my-shop-2")]);
        let text = script.full_document(Duration::from_secs(9)).text().to_owned();
        assert!(
            text.contains("client=my-shop\"") && text.contains("client=my-shop-2,times=2\""),
            "{text}"
        );
        crate::scenario::Scenario::read(&text, "session").expect("the scenario is valid");
    }

    #[test]
    fn session_script_omits_removed_entries() {
        let mut script = SessionScript::new(7);
        script.add(Instant(1_000), ScriptEntry::Admin("create-topic orders".to_owned()));
        let (before, size) =
            (script.full_document(Duration::from_secs(1)).text().to_owned(), script.size());
        let (id, keys) = ("c1".to_owned(), Document::from_entry("assign", vec!["orders-0"]));
        script.add(
            Instant(2_000),
            ScriptEntry::Client { table: ClientTable::Consumers, id: id.clone(), number: 2, keys },
        );
        script.add(Instant(2_000), ScriptEntry::Close { id });
        script.add(
            Instant(2_000),
            ScriptEntry::Fault { action: Document::from_entry("crash", "b1"), duration_key: None },
        );
        assert_ne!(script.full_document(Duration::from_secs(1)).text().to_owned(), before);
        script.remove_from(Instant(2_000), size);
        assert_eq!(script.full_document(Duration::from_secs(1)).text().to_owned(), before);
    }
}
