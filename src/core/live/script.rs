//! Collects the commands of a live session into a scenario.

use super::cluster_definition::{ClusterDefinition, DeferredChaos};
use super::external_clients::rename_client;
use crate::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::ids::ProcessId;
use crate::scenario::file::{
    AdminEntry, ConsumerEntry, FaultEntry, Never, ProducerCall, ProducerEntry, ScenarioFile, Seed,
    SendEntry, Time, TopicEntry, Word,
};
use crate::scenario::is_reserved;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant};

#[derive(Clone, Debug)]
pub(super) enum ScriptEntry {
    /// The `do` value of an `[[admin]]` table.
    Admin(String),
    /// A new client.
    Client { id: String, number: usize, keys: Box<ClientKeys> },
    /// An entry in a producer's `send` list. The script sets its time.
    Send { id: String, record: SendEntry },
    /// An entry in a transactional producer's `do` list.
    Transact { id: String, call: ProducerCall },
    /// A command that closes a consumer.
    Close { id: String },
    /// A fault's keys without its start. An open fault lasts until a command ends it.
    Fault { action: Box<FaultEntry>, is_open: bool },
}

/// An upper bound on the size in bytes of an entry's times and numbers.
const ENTRY_OVERHEAD: usize = 100;

impl ScriptEntry {
    /// Returns the placeholder for an external client, which is a consumer that does nothing.
    pub(super) fn application(id: String, number: usize) -> Self {
        let keys = ConsumerEntry { r#do: Some(Vec::new()), ..ConsumerEntry::default() };
        Self::Client { id, number, keys: Box::new(ClientKeys::Consumer(keys)) }
    }

    /// Returns an upper bound on the bytes that the entry adds to the scenario text.
    pub(super) fn size(&self) -> usize {
        let mut file = ScenarioFile::default();
        match self.clone() {
            Self::Admin(command) => file.story = Some(command),
            Self::Client { id, keys, .. } => {
                file.name = id;
                keys.add_to(&mut file);
            }
            Self::Send { record, .. } => file
                .producers
                .push(ProducerEntry { send: vec![record], ..ProducerEntry::default() }),
            Self::Transact { call, .. } => {
                file.producers.push(ProducerEntry { r#do: vec![call], ..ProducerEntry::default() });
            }
            Self::Fault { action, .. } => file.faults.push(*action),
            Self::Close { .. } => {}
        }
        ENTRY_OVERHEAD + file.to_toml().len()
    }
}

/// The maximum length of an external client's name, in characters.
const NAME_MAX: usize = 60;

/// The table of a client, without its name, its number and its start.
#[derive(Clone, Debug, PartialEq)]
#[allow(clippy::large_enum_variant, reason = "a session has few clients, and its entries box them")]
pub(super) enum ClientKeys {
    Producer(ProducerEntry),
    Consumer(ConsumerEntry),
}

impl ClientKeys {
    fn add_to(self, file: &mut ScenarioFile) {
        match self {
            Self::Producer(entry) => file.producers.push(entry),
            Self::Consumer(entry) => file.consumers.push(entry),
        }
    }
}

#[derive(Clone, Debug)]
struct Client {
    id: String,
    number: usize,
    start: Instant,
    stop: Option<Instant>,
    keys: ClientKeys,
    sends: Vec<SendEntry>,
    transactions: Vec<ProducerCall>,
}

#[derive(Clone, Debug)]
struct Fault {
    at: Instant,
    action: FaultEntry,
    is_open: bool,
    end: Option<Instant>,
}

/// All commands of a session.
#[derive(Clone, Debug, Default)]
pub(super) struct SessionScript {
    seed: u64,
    cluster: ClusterDefinition,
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
        Self::for_cluster(seed, ClusterDefinition::default())
    }

    pub(super) fn for_cluster(seed: u64, cluster: ClusterDefinition) -> Self {
        Self { seed, cluster, ..Self::default() }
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
        clients.extend(
            self.cluster
                .tables
                .faults
                .iter()
                .filter_map(FaultEntry::response_client)
                .map(str::to_owned),
        );
        for client in clients {
            let (id, number) = self.next_external_client(&client);
            applications.insert(client, (id.clone(), super::client(number)));
            self.add(Instant::ZERO, ScriptEntry::application(id, number));
        }
        for fault in &mut self.cluster.tables.faults {
            rename_client(fault, |client| Some(applications.get(client)?.0.clone()));
        }
        applications
    }

    /// Returns the name of the client with the given number.
    pub(super) fn client_name(&self, number: usize) -> Option<&str> {
        self.clients.iter().find(|client| client.number == number).map(|client| client.id.as_str())
    }

    /// Returns the name and client number of the producer with exactly these keys, if one exists.
    pub(super) fn find_producer(&self, keys: &ClientKeys) -> Option<(String, usize)> {
        let found = self.clients.iter().find(|client| client.keys == *keys);
        found.map(|client| (client.id.clone(), client.number))
    }

    /// Returns whether a topic is internal, defined in the cluster's text, or created by a command.
    pub(super) fn has_topic(&self, name: &str) -> bool {
        let creates = |command: &str| {
            command
                .strip_prefix("create-topic ")
                .is_some_and(|rest| rest.split(' ').next() == Some(name))
        };
        let is_declared =
            |client: &Client| matches!(&client.keys, ClientKeys::Producer(it) if it.topic == name);
        [OFFSETS_TOPIC, TRANSACTIONS_TOPIC].contains(&name)
            || self.cluster.tables.topics.iter().any(|topic| topic.name == name)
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
        (table.from, table.until) = (Some(from.into()), Some(until.into()));
        self.cluster.tables.chaos = Some(table);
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
        self.cluster.tables.faults.len() + self.faults.len()
    }

    /// Adds an entry at time `at`, which must be later than all earlier commands.
    pub(super) fn add(&mut self, at: Instant, entry: ScriptEntry) {
        self.size += entry.size();
        match entry {
            ScriptEntry::Admin(command) => self.admin_commands.push((at, command)),
            ScriptEntry::Client { id, number, keys } => {
                let (sends, transactions) = Default::default();
                self.clients.push(Client {
                    id,
                    number,
                    start: at,
                    stop: None,
                    keys: *keys,
                    sends,
                    transactions,
                });
            }
            ScriptEntry::Send { id, record } => {
                if let Some(client) = self.client_mut(&id) {
                    client.sends.push(SendEntry { at: at.into(), ..record });
                }
            }
            ScriptEntry::Transact { id, call } => {
                if let Some(client) = self.client_mut(&id) {
                    client.transactions.push(ProducerCall { at: at.into(), ..call });
                }
            }
            ScriptEntry::Close { id } => {
                if let Some(client) = self.client_mut(&id) {
                    client.stop = Some(at);
                }
            }
            ScriptEntry::Fault { action, is_open } => {
                self.faults.push(Fault { at, action: *action, is_open, end: None });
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
            client.sends.retain(|send| send.at.instant() < at);
            client.transactions.retain(|call| call.at.instant() < at);
        }
    }

    pub(super) fn end_fault(&mut self, number: usize, at: Instant) {
        let local_index = number.checked_sub(self.cluster.tables.faults.len());
        if let Some(fault) = local_index.and_then(|number| self.faults.get_mut(number)) {
            fault.end = Some(at);
        }
    }

    /// Returns the scenario for the whole session.
    pub(super) fn full_value(&self, duration: Duration) -> ScenarioFile {
        self.value_since(Instant::ZERO, duration)
    }

    /// Returns a scenario that declares all clients and topics but includes only the commands at or
    /// after `from`.
    pub(super) fn value_since(&self, from: Instant, duration: Duration) -> ScenarioFile {
        let clients =
            std::iter::once("admin").chain(self.clients.iter().map(|client| client.id.as_str()));
        let mut file = ScenarioFile {
            name: "session".to_owned(),
            story: Some(self.cluster.description.clone()),
            seed: Some(Seed(self.seed)),
            duration: Time(duration),
            clocks: self.cluster.clocks(clients).collect(),
            ..self.cluster.tables.clone()
        };
        // Each fault of the cluster definition is scheduled only once.
        if from != Instant::ZERO {
            file.faults.clear();
        }
        file.topics.extend(self.topics.iter().map(|(name, partitions, replicas)| TopicEntry {
            name: name.clone(),
            partitions: Some(*partitions),
            replication_factor: u16::try_from(*replicas).ok(),
            ..TopicEntry::default()
        }));
        // Omit commands earlier than `from`, so that reading does not slow down as the session
        // grows. Keep the commands that create partitions, because the scenario reader rejects
        // references to unknown topics and partitions.
        let commands = self
            .admin_commands
            .iter()
            .filter(|(at, command)| *at >= from || creates_partitions(command));
        file.admin.extend(
            commands.map(|(at, command)| AdminEntry { at: (*at).into(), r#do: command.clone() }),
        );
        self.clients.iter().for_each(|client| client.keys(from).add_to(&mut file));
        file.faults.extend(self.faults.iter().filter(|fault| fault.at >= from).map(Fault::keys));
        file
    }

    fn client_mut(&mut self, id: &str) -> Option<&mut Client> {
        self.clients.iter_mut().find(|client| client.id == id)
    }
}

impl Client {
    fn keys(&self, from: Instant) -> ClientKeys {
        let (id, number, start) =
            (self.id.clone(), self.number.try_into().ok(), Some(self.start.into()));
        let from = Time::from(from);
        match self.keys.clone() {
            ClientKeys::Producer(keys) => {
                // Always keep the first call, because a transactional producer with no explicit calls
                // would begin and end transactions automatically.
                let later = self.transactions.iter().skip(1).filter(|call| call.at >= from);
                let r#do = self.transactions.first().into_iter().chain(later).cloned().collect();
                let send = self.sends.iter().filter(|send| send.at >= from).cloned().collect();
                ClientKeys::Producer(ProducerEntry { id, number, start, send, r#do, ..keys })
            }
            ClientKeys::Consumer(keys) => {
                let stop = self.stop.map(Time::from).filter(|stop| *stop >= from);
                ClientKeys::Consumer(ConsumerEntry { id, number, start, stop, ..keys })
            }
        }
    }
}

impl Fault {
    fn keys(&self) -> FaultEntry {
        let mut keys = self.action.clone();
        keys.at = keys.after.is_none().then_some(self.at.into());
        match self.end.filter(|_| self.is_open) {
            Some(end) => keys.set_duration(Some(end.since(self.at))),
            // The scenario reader requires every fault to state when it ends.
            None if self.is_open => keys.heal = Some(Word(Never::Never)),
            None => {}
        }
        keys
    }
}

/// Returns whether the command creates partitions that later commands may refer to.
fn creates_partitions(command: &str) -> bool {
    command.starts_with("create-topic ") || command.starts_with("create-partitions ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn application_targeted_by_fault_is_declared_at_startup() {
        let fault = |response: &str| {
            FaultEntry { response: Some(response.to_owned()), ..FaultEntry::default() }
                .at(Duration::from_secs(1))
        };
        let mut cluster = ClusterDefinition::default();
        cluster.tables.faults =
            ["Produce=drop,client=my.shop", "Fetch=1s,client=my.shop.2,times=2"].map(fault).into();
        let mut script = SessionScript::for_cluster(1, cluster);
        let applications = script.add_referenced_applications();
        let names: Vec<(&str, &str)> = applications
            .iter()
            .map(|(client, (name, _))| (client.as_str(), name.as_str()))
            .collect();
        assert_eq!(names, [("my.shop", "my-shop"), ("my.shop.2", "my-shop-2")]);
        let text = script.full_value(Duration::from_secs(9)).to_toml();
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
        let (before, size) = (script.full_value(Duration::from_secs(1)).to_toml(), script.size());
        let id = "c1".to_owned();
        script.add(Instant(2_000), ScriptEntry::application(id.clone(), 2));
        script.add(Instant(2_000), ScriptEntry::Close { id });
        script.add(
            Instant(2_000),
            ScriptEntry::Fault {
                action: Box::new(FaultEntry { crash: Some("b1".into()), ..FaultEntry::default() }),
                is_open: false,
            },
        );
        assert_ne!(script.full_value(Duration::from_secs(1)).to_toml(), before);
        script.remove_from(Instant(2_000), size);
        assert_eq!(script.full_value(Duration::from_secs(1)).to_toml(), before);
    }
}
