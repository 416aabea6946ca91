//! Formats the commands of a live session as a scenario file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::cluster_text::ClusterText;
use super::outside::with_client_of_answer;
use crate::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::ids::ProcessId;
use crate::scenario::{AnswerSpec, is_reserved, time_text};
use crate::time::{Duration, Instant};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ScriptEntry {
    /// The `do` value of an `[[admin]]` table.
    Admin(String),
    /// A new client. Each element of `keys` is a line of TOML.
    Client { table: ClientTable, id: String, number: usize, keys: Vec<String> },
    /// An entry in a client's `send` or `do` list, excluding the time at which it runs.
    Call { id: String, call: String },
    /// An entry in a transactional producer's `do` list, excluding the time at which it runs.
    Transact { id: String, call: String },
    /// A command that closes a client.
    Close { id: String },
    /// A fault's TOML keys, excluding its start time and duration. If the fault can be ended, `ends_by` names the key that sets its
    /// duration.
    Fault { action: String, ends_by: Option<&'static str> },
}

/// An upper bound on the size in bytes of an entry's table header, times and key names.
const ENTRY_OVERHEAD: usize = 200;

impl ScriptEntry {
    /// Returns an upper bound on the bytes that the entry adds to the scenario text.
    pub(super) fn size(&self) -> usize {
        ENTRY_OVERHEAD
            + match self {
                Self::Admin(command) => quoted(command).len(),
                Self::Client { id, keys, .. } => id.len() + keys.iter().map(|key| key.len() + 1).sum::<usize>(),
                Self::Call { call, .. } | Self::Transact { call, .. } => call.len(),
                Self::Fault { action, .. } => action.len(),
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
    fn word(self) -> &'static str {
        match self {
            Self::Producers => "producers",
            Self::Consumers => "consumers",
        }
    }

    fn calls(self) -> &'static str {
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
    keys: Vec<String>,
    calls: Vec<(Instant, String)>,
    /// The transaction calls of a transactional producer.
    transactions: Vec<(Instant, String)>,
}

#[derive(Clone, Debug)]
struct Fault {
    at: Instant,
    action: String,
    ends_by: Option<&'static str>,
    end: Option<Instant>,
}

/// All commands of a session.
#[derive(Clone, Debug, Default)]
pub(super) struct SessionScript {
    seed: u64,
    cluster: ClusterText,
    /// The topics created by external clients, each with its partition count and replication factor.
    topics: Vec<(String, u32, usize)>,
    admin_commands: Vec<(Instant, String)>,
    clients: Vec<Client>,
    faults: Vec<Fault>,
    /// An upper bound on the length of the scenario text.
    size: usize,
}

impl SessionScript {
    pub(super) fn new(seed: u64) -> Self {
        Self::of_cluster(seed, ClusterText::default())
    }

    pub(super) fn of_cluster(seed: u64, cluster: ClusterText) -> Self {
        Self { seed, cluster, ..Self::default() }
    }

    pub(super) fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the difference between the session's wall-clock time and that of an ordinary simulated run, in microseconds.
    pub(super) fn ahead_us(&self) -> i64 {
        self.cluster.ahead_us
    }

    /// Returns the name and client number to assign to the next client. Client number 1 is reserved for the admin client.
    pub(super) fn next_client(&self, letter: char) -> (String, usize) {
        let of_its_kind = self.clients.iter().filter(|client| client.id.starts_with(letter)).count();
        // Skip any generated name that the user has already given to another client.
        let names = (of_its_kind + 1..).map(|number| format!("{letter}{number}"));
        let free = names.into_iter().find(|name| !self.has_client(name)).unwrap_or_default();
        (free, self.clients.len() + 2)
    }

    pub(super) fn cluster(&self) -> &ClusterText {
        &self.cluster
    }

    pub(super) fn has_client(&self, id: &str) -> bool {
        self.clients.iter().any(|client| client.id == id)
    }

    /// Returns the name and client number to assign to an external client. The requested name is sanitized if it is not a valid
    /// client name, and gets a numeric suffix if it is taken.
    pub(super) fn next_named(&self, wanted: &str) -> (String, usize) {
        let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-');
        let name: String = wanted.chars().take(NAME_MAX).map(|letter| if is_legal(letter) { letter } else { '-' }).collect();
        let is_server = name.strip_prefix(['b', 'k']).is_some_and(|rest| rest.bytes().all(|digit| digit.is_ascii_digit()));
        let is_usable = name.starts_with(|letter: char| letter.is_ascii_alphabetic()) && !is_server && !is_reserved(&name);
        let name = if is_usable { name } else { format!("app-{name}") };
        let is_taken = |name: &str| self.has_client(name) || self.cluster.places.iter().any(|place| place == name);
        let others = (2..).map(|number: u32| format!("{name}-{number}"));
        let free = std::iter::once(name.clone()).chain(others).find(|name| !is_taken(name));
        (free.unwrap_or_default(), self.clients.len() + 2)
    }

    /// Creates processes for the external clients that the cluster's regions or faults refer to. Returns a map from each
    /// `client.id` to the client's scenario name and process.
    ///
    /// The simulated process for an external client is normally created when the client connects. Creating the process at startup
    /// allows a fault to affect the client's first request.
    pub(super) fn add_applications_of_faults(&mut self) -> BTreeMap<String, (String, ProcessId)> {
        let mut applications = BTreeMap::new();
        let faults: toml::Table = self.cluster.faults.parse().unwrap_or_default();
        let faults = faults.get("faults").and_then(toml::Value::as_array).into_iter().flatten();
        let answers = faults.filter_map(|fault| super::outside::response_fault(fault.as_table()?));
        let expected = self.cluster.expected.clone();
        let clients: BTreeSet<&str> =
            answers.filter_map(AnswerSpec::client_in).chain(expected.iter().map(String::as_str)).collect();
        for client in clients {
            let (id, number) = self.next_named(client);
            self.cluster.faults = with_client_of_answer(&self.cluster.faults, client, &id);
            applications.insert(client.to_owned(), (id.clone(), super::client(number)));
            let keys = vec!["do = []".to_owned()];
            self.add(Instant::ZERO, ScriptEntry::Client { table: ClientTable::Consumers, id, number, keys });
        }
        applications
    }

    /// Returns the name of the client with the given number.
    pub(super) fn client_name(&self, number: usize) -> Option<&str> {
        self.clients.iter().find(|client| client.number == number).map(|client| client.id.as_str())
    }

    /// Returns the name and client number of the producer with exactly these TOML keys, if one exists.
    pub(super) fn producer_of(&self, keys: &[String]) -> Option<(String, usize)> {
        let found = self.clients.iter().find(|client| client.table == ClientTable::Producers && client.keys == keys);
        found.map(|client| (client.id.clone(), client.number))
    }

    /// Returns whether a topic is internal, defined in the cluster's text, or created by a command.
    pub(super) fn has_topic(&self, name: &str) -> bool {
        let creates =
            |command: &str| command.strip_prefix("create-topic ").is_some_and(|rest| rest.split(' ').next() == Some(name));
        let topic = format!("topic = {}", quoted(name));
        let is_written = |client: &Client| client.keys.contains(&topic);
        [OFFSETS_TOPIC, TRANSACTIONS_TOPIC].contains(&name)
            || self.cluster.topics.iter().any(|known| known == name)
            || self.admin_commands.iter().any(|(_, command)| creates(command))
            || self.clients.iter().any(is_written)
    }

    pub(super) fn set_topics(&mut self, topics: Vec<(String, u32, usize)>) {
        self.topics = topics;
    }

    /// Returns an upper bound on the length of the scenario text, in bytes.
    pub(super) fn size(&self) -> usize {
        self.size
    }

    pub(super) fn fault_count(&self) -> usize {
        self.cluster.fault_count + self.faults.len()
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
            ScriptEntry::Fault { action, ends_by } => self.faults.push(Fault { at, action, ends_by, end: None }),
        }
    }

    /// Removes the entries at or after `at` because they could not be executed. `size` is the size of the scenario text before the
    /// entries were added.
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
        let own = number.checked_sub(self.cluster.fault_count);
        if let Some(fault) = own.and_then(|number| self.faults.get_mut(number)) {
            fault.end = Some(at);
        }
    }

    /// Returns the scenario text for the whole session.
    pub(super) fn whole(&self, duration: Duration) -> String {
        self.text(duration, Instant::ZERO)
    }

    /// Returns scenario text that declares all clients and topics but includes only the commands at or after `from`.
    pub(super) fn since(&self, from: Instant, duration: Duration) -> String {
        self.text(duration, from)
    }

    fn text(&self, duration: Duration, from: Instant) -> String {
        let (story, cluster) = (&self.cluster.story, &self.cluster.tables);
        let mut text = format!(
            "name = \"session\"\nedition = 2\nstory = {}\nseed = {:#x}\nduration = {}\n{cluster}",
            quoted(story),
            self.seed,
            time(duration)
        );
        text += &self.cluster.clocks(std::iter::once("admin").chain(self.clients.iter().map(|client| client.id.as_str())));
        // Include the faults from the cluster definition only if `from` is zero, so that each fault is scheduled only once.
        if from == Instant::ZERO {
            text += &self.cluster.faults;
        }
        for (name, partitions, replicas) in &self.topics {
            let name = quoted(name);
            line(
                &mut text,
                format_args!("\n[[topics]]\nname = {name}\npartitions = {partitions}\nreplication-factor = {replicas}"),
            );
        }
        // Omit commands earlier than `from`, so that parsing does not slow down as the session grows. Keep the commands that create
        // partitions, because the scenario parser rejects references to unknown topics and partitions.
        for (at, command) in self.admin_commands.iter().filter(|(at, command)| *at >= from || makes_partitions(command)) {
            line(&mut text, format_args!("\n[[admin]]\nat = {}\ndo = {}", moment(*at), quoted(command)));
        }
        for table in [ClientTable::Producers, ClientTable::Consumers] {
            for client in self.clients.iter().filter(|client| client.table == table) {
                client.write(from, &mut text);
            }
        }
        for fault in self.faults.iter().filter(|fault| fault.at >= from) {
            fault.write(&mut text);
        }
        text
    }

    fn client_mut(&mut self, id: &str) -> Option<&mut Client> {
        self.clients.iter_mut().find(|client| client.id == id)
    }
}

impl Client {
    fn write(&self, from: Instant, text: &mut String) {
        line(text, format_args!("\n[[{}]]\nid = {}\nnumber = {}", self.table.word(), quoted(&self.id), self.number));
        line(text, format_args!("start = {}", moment(self.start)));
        for key in &self.keys {
            line(text, format_args!("{key}"));
        }
        if let Some(stop) = self.stop.filter(|stop| *stop >= from) {
            line(text, format_args!("stop = {}", moment(stop)));
        }
        write_calls(self.table.calls(), self.calls.iter().filter(|(at, _)| *at >= from), text);
        // Always keep the first call, because a transactional producer with no explicit calls would begin and end transactions
        // automatically.
        let transactions = self.transactions.iter().enumerate().filter(|(index, (at, _))| *index == 0 || *at >= from);
        write_calls("do", transactions.map(|(_, call)| call), text);
    }
}

fn write_calls<'c>(key: &str, calls: impl Iterator<Item = &'c (Instant, String)>, text: &mut String) {
    let calls: String = calls.map(|(at, call)| format!("    {{ at = {}, {call} }},\n", moment(*at))).collect();
    if !calls.is_empty() {
        line(text, format_args!("{key} = [\n{calls}]"));
    }
}

impl Fault {
    fn write(&self, text: &mut String) {
        line(text, format_args!("\n[[faults]]\nat = {}\n{}", moment(self.at), self.action));
        match (self.ends_by, self.end) {
            (Some(key), Some(end)) => line(text, format_args!("{key} = {}", time(end.since(self.at)))),
            // The fault lasts until `end_fault` is called, but the scenario reader requires every fault to state when it ends.
            (Some(_), None) => line(text, format_args!("heal = \"never\"")),
            (None, _) => {}
        }
    }
}

/// Returns whether the command creates partitions that later commands may refer to.
fn makes_partitions(command: &str) -> bool {
    command.starts_with("create-topic ") || command.starts_with("create-partitions ")
}

fn line(text: &mut String, what: std::fmt::Arguments<'_>) {
    writeln!(text, "{what}").expect("writing to a String cannot fail");
}

fn moment(at: Instant) -> String {
    time(at.since(Instant::ZERO))
}

fn time(span: Duration) -> String {
    quoted(&time_text(span))
}

/// Formats text as a quoted TOML string.
pub(super) fn quoted(text: &str) -> String {
    let mut quoted = String::from("\"");
    for letter in text.chars() {
        match letter {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            // TOML strings cannot contain unescaped control characters other than tab.
            letter if letter.is_control() => quoted.push_str(&format!("\\U{:08X}", u32::from(letter))),
            letter => quoted.push(letter),
        }
    }
    quoted.push('"');
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_text_survives_its_quotation_marks() {
        for text in ["", "plain", "a \"b\" \\ c", "tab\tnew\nline\u{7f}", "καί 漢 🦀", "'''"] {
            let document: toml::Table = toml::from_str(&format!("key = {}", quoted(text))).expect("it is TOML");
            assert_eq!(document.get("key").and_then(toml::Value::as_str), Some(text));
        }
    }

    #[test]
    fn an_application_that_a_fault_names_is_there_from_the_beginning() {
        let faults = "[[faults]]\nat = \"1s\"\nanswer = \"Produce=drop,client=my.shop\"\n\
            [[faults]]\nat = \"1s\"\nanswer = 'Fetch=1s,client=my.shop.2,times=2'\n";
        let mut cluster = ClusterText::default();
        cluster.faults = faults.to_owned();
        let mut script = SessionScript::of_cluster(1, cluster);
        let applications = script.add_applications_of_faults();
        let names: Vec<(&str, &str)> = applications.iter().map(|(client, (name, _))| (client.as_str(), name.as_str())).collect();
        assert_eq!(names, [("my.shop", "my-shop"), ("my.shop.2", "my-shop-2")]);
        let text = script.whole(Duration::from_secs(9));
        assert!(text.contains("client=my-shop\"") && text.contains("client=my-shop-2,times=2'"), "{text}");
        crate::scenario::Scenario::read(&text, "session").expect("it has no mistake");
    }

    #[test]
    fn removed_entries_are_not_in_the_text() {
        let mut script = SessionScript::new(7);
        script.add(Instant(1_000), ScriptEntry::Admin("create-topic orders".to_owned()));
        let (before, size) = (script.whole(Duration::from_secs(1)), script.size());
        let (id, keys) = ("c1".to_owned(), vec!["assign = [\"orders-0\"]".to_owned()]);
        script.add(Instant(2_000), ScriptEntry::Client { table: ClientTable::Consumers, id: id.clone(), number: 2, keys });
        script.add(Instant(2_000), ScriptEntry::Close { id });
        script.add(Instant(2_000), ScriptEntry::Fault { action: "crash = \"b1\"".to_owned(), ends_by: None });
        assert_ne!(script.whole(Duration::from_secs(1)), before);
        script.remove_from(Instant(2_000), size);
        assert_eq!(script.whole(Duration::from_secs(1)), before);
    }
}
