//! Collects the names, process IDs and consumer groups of a scenario's clients. One table can
//! define several clients.
//!
//! Invariant: clients are numbered consecutively. Producers are numbered first, followed by
//! consumers, the admin client and services. A client can override this order by setting `number`,
//! which lets a saved session preserve the order in which its clients started.

use crate::file::{ConsumerEntry, ScenarioFile};
use crate::problem::{At, Checked, Location, Text, given, key};
use std::collections::{BTreeMap, BTreeSet};

use crate::model::types::Scenario;
use crate::resolve::members::Members;
use crate::resolve::named_list::NamedList;
use tribunal_model::ids::ProcessId;

/// Returns whether `name` is reserved and cannot be used for a client.
#[must_use]
#[doc(hidden)]
pub fn is_reserved(name: &str) -> bool {
    RESERVED.contains(&name)
}

/// The ID of the admin client.
pub(crate) const ADMIN_ID: &str = "admin";

/// The reserved words, which cannot be used as client names because they have a special meaning.
const RESERVED: [&str; 12] = [
    ADMIN_ID,
    "world",
    "controller",
    "controllers",
    "voters-but-leader",
    "leader",
    "follower",
    "followers",
    "coordinator",
    "members",
    "owner",
    "rack",
];

#[derive(Clone, Debug, Default)]
pub(crate) struct ClientNames {
    /// All clients, sorted by number.
    pub all: Vec<(String, ProcessId)>,
    /// The process of each client name.
    pub by_name: NamedList<ProcessId>,
    /// The IDs of the `[[producers]]` tables that set `count`.
    pub counted_producers: BTreeSet<String>,
    pub producers: Vec<ProcessId>,
    pub consumers: Vec<ProcessId>,
    pub services: Vec<ProcessId>,
    /// Maps the ID of each table that sets `count` to the clients that the table defines.
    pub tables: NamedList<Vec<ProcessId>>,
    /// The consumers of each consumer group and share group.
    pub groups: NamedList<Vec<ProcessId>>,
    pub has_share_groups: bool,
    /// Whether some clients are placeholders for external applications (see
    /// `live::external_clients`). Each placeholder is a consumer that reads no records.
    has_applications: bool,
}

impl ClientNames {
    pub(crate) fn new(file: At<'_, ScenarioFile>, members: &Members) -> Checked<Self> {
        let mut clients = Self::default();
        // Reserve the explicit numbers first. Clients that do not set `number` are assigned the
        // unused numbers.
        let numbered = explicit_numbers(file)?;
        let mut free = (1..=u16::MAX).filter(|number| !numbered.contains_key(number));
        let mut next = |number: Option<u16>, location: Location<'_>| {
            let number = number.or_else(|| free.next());
            number.map(ProcessId::Client).ok_or_else(|| location.error("too many clients"))
        };
        let mut used = BTreeSet::new();
        let mut reserve = |id: Text<'_>, count: Option<u16>| {
            check_client_id(&id)?;
            // A fault can use the ID of a table with `count` to target all of its clients.
            let names = names_of(&id, count).into_iter().chain(count.map(|_| id.to_string()));
            let duplicate = names.into_iter().find(|name| !used.insert(name.clone()));
            duplicate
                .map_or(Ok(()), |name| Err(id.error(format!("duplicate client name `{name}`"))))
        };
        for entry in key!(file.producers).items() {
            reserve(key!(entry.id), entry.count)?;
            for name in names_of(&entry.id, entry.count) {
                clients.add_producer(&name, next(entry.number, entry.location)?, Some(&entry.id));
            }
        }
        for entry in key!(file.consumers).items() {
            reserve(key!(entry.id), entry.count)?;
            clients.has_applications |=
                given!(entry: group, topics, pattern, assign).next().is_none();
            clients.has_share_groups |= entry.share_group.is_some();
            for member in members.consumers(entry) {
                let process = next(entry.number, entry.location)?;
                let group = entry.share_group.clone().or_else(|| member.entry.group_id());
                clients.add_consumer(&member.name, process, Some(&entry.id), group.as_deref());
            }
        }
        clients.add(ADMIN_ID, next(None, file.location)?);
        for entry in key!(file.services).items() {
            reserve(key!(entry.id), None)?;
            clients.add_service(&entry.id, next(None, entry.location)?);
        }
        clients.all.sort_by_key(|(_, process)| *process);
        let count = clients.all.len();
        // The simulator indexes processes by number, so the numbers must not have gaps.
        match numbered.iter().find(|(number, _)| usize::from(**number) > count) {
            Some((number, location)) => Err(location.error(format!(
                "client number {number} is out of range: the number of clients is {count}, \
                 including the admin client"
            ))),
            None => Ok(clients),
        }
    }

    /// Collects the clients of a scenario that has already been parsed.
    pub(crate) fn from_scenario(scenario: &Scenario) -> Self {
        let mut clients = Self::default();
        for producer in &scenario.producers {
            let table = scenario.producer_table(&producer.setup.name);
            clients.add_producer(&producer.setup.name, producer.setup.process, table);
        }
        for consumer in &scenario.consumers {
            let setup = &consumer.setup;
            let share_group = setup.share.as_ref().map(|share| &share.group);
            clients.has_share_groups |= share_group.is_some();
            let group = share_group.or(setup.config.group_id.as_ref()).map(|group| group.as_str());
            clients.has_applications |= group.is_none() && setup.assign.is_empty();
            clients.add_consumer(&setup.name, setup.process, consumer.crew.as_deref(), group);
        }
        clients.add(&scenario.admin.name, scenario.admin.process);
        for service in &scenario.services {
            clients.add_service(&service.setup.name, service.setup.process);
        }
        clients.all.sort_by_key(|(_, process)| *process);
        clients
    }

    /// Returns whether external clients, which the scenario does not define, may connect.
    pub(crate) fn allows_external(&self) -> bool {
        self.has_applications || (self.producers.is_empty() && self.consumers.is_empty())
    }

    fn add(&mut self, name: &str, process: ProcessId) {
        self.all.push((name.to_owned(), process));
        self.by_name.add(name.to_owned(), process);
    }

    fn add_producer(&mut self, name: &str, process: ProcessId, table: Option<&str>) {
        self.add(name, process);
        self.producers.push(process);
        if let Some(table) = table.filter(|table| *table != name) {
            push_to(&mut self.tables, table, process);
            self.counted_producers.insert(table.to_owned());
        }
    }

    fn add_service(&mut self, name: &str, process: ProcessId) {
        self.add(name, process);
        self.services.push(process);
        // A service may use consumer groups that the scenario does not list.
        self.has_applications = true;
    }

    fn add_consumer(
        &mut self,
        name: &str,
        process: ProcessId,
        table_id: Option<&str>,
        group: Option<&str>,
    ) {
        self.add(name, process);
        self.consumers.push(process);
        if let Some(table_id) = table_id.filter(|table_id| *table_id != name) {
            push_to(&mut self.tables, table_id, process);
        }
        if let Some(group) = group {
            push_to(&mut self.groups, group, process);
        }
    }
}

/// Returns the explicit numbers in all client tables.
fn explicit_numbers(file: At<'_, ScenarioFile>) -> Checked<BTreeMap<u16, Location<'_>>> {
    let producers = key!(file.producers).items().map(|entry| (key!(entry.number?), entry.count));
    let consumers = key!(file.consumers).items().map(|entry| (key!(entry.number?), entry.count));
    let mut numbers = BTreeMap::new();
    for (number, count) in producers.chain(consumers) {
        let Some(number) = number else { continue };
        if count.is_some() {
            return Err(number.error("`number` cannot be combined with `count`"));
        }
        if numbers.insert(*number, number.location).is_some() {
            return Err(number.error(format!("duplicate client number {}", *number)));
        }
    }
    Ok(numbers)
}

fn push_to(lists: &mut NamedList<Vec<ProcessId>>, name: &str, process: ProcessId) {
    match lists.get_mut(name) {
        Some(list) => list.push(process),
        None => lists.add(name.to_owned(), vec![process]),
    }
}

/// Returns the names of the clients that a table defines. A single client is named after the
/// table's ID. If the table sets `count`, the clients are named `c1-1`, `c1-2` and so on.
pub(crate) fn names_of(id: &str, count: Option<u16>) -> Vec<String> {
    let Some(count) = count else { return vec![id.to_owned()] };
    (1..=count).map(|number| format!("{id}-{number}")).collect()
}

impl ConsumerEntry {
    /// Returns the group ID. The `config` table overrides the key `group`.
    #[must_use]
    pub fn group_id(&self) -> Option<String> {
        let configured = self.config.get("group.id").map(ToString::to_string);
        configured.or_else(|| self.group.clone()).filter(|group| !group.is_empty())
    }
}

fn check_client_id(item: &Text<'_>) -> Checked<()> {
    let id = item.value.as_str();
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '-');
    if !id.starts_with(|ch: char| ch.is_ascii_alphabetic()) || !id.chars().all(is_legal) {
        let error = item.error(format!("`{id}` is not a valid client ID"));
        return Err(
            error.help("an ID starts with a letter, followed by letters, digits, `_` or `-`")
        );
    }
    let digits = id.strip_prefix(['b', 'k']);
    if digits.is_some_and(|digits| {
        !digits.is_empty() && digits.chars().all(|digit| digit.is_ascii_digit())
    }) {
        return Err(item.error(format!("`{id}` is reserved for a server")).help(
            "brokers are named b1, b2 and so on, and controllers are named k1, k2 and so on",
        ));
    }
    if RESERVED.contains(&id) {
        return Err(item.error(format!("`{id}` is a reserved name")));
    }
    Ok(())
}
