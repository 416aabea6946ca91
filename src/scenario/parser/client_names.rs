//! Collects the names, process IDs and consumer groups of a scenario's clients. One table can
//! define several clients.
//!
//! Invariant: clients are numbered consecutively. Producers are numbered first, followed by
//! consumers, the admin client and services. A client can override this order by setting `number`,
//! which lets a saved session preserve the order in which its clients started.

use std::collections::BTreeSet;

use crate::changes::settings::Settings;
use crate::error::ParseResult;
use crate::format::client_tables::{CONSUMER, PRODUCER, SERVICE};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::model::types::Scenario;
use crate::parser::named_list::NamedList;
use tribunal_model::config::Owner;
use tribunal_model::ids::ProcessId;

/// Returns whether `name` is reserved and cannot be used for a client.
#[must_use]
#[doc(hidden)]
pub fn is_reserved(name: &str) -> bool {
    RESERVED.contains(&name)
}

/// The ID of the admin client.
pub(crate) const ADMIN_ID: &str = "admin";
/// The maximum number of clients that one table can define with `count`.
pub(crate) const COUNT_MAX: i64 = 10_000;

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
    pub(crate) fn parse(root: &ValidatedTable<'_>, settings: &Settings<'_>) -> ParseResult<Self> {
        let mut clients = Self::default();
        let mut used: BTreeSet<String> = BTreeSet::new();
        // Reserve the explicit numbers first. Clients that do not set `number` are assigned the
        // unused numbers.
        let numbered = explicit_numbers(root)?;
        let mut free_numbers = (1..=u16::MAX)
            .filter(|number| numbered.binary_search_by_key(number, |(other, _)| *other).is_err());
        let mut next = |table: &ValidatedTable<'_>| {
            free_numbers
                .next()
                .map(ProcessId::Client)
                .ok_or_else(|| table.error("too many clients"))
        };
        for (list, spec) in [("producers", &PRODUCER), ("consumers", &CONSUMER)] {
            for table in root.tables(list, spec)? {
                let item = table.required("id");
                let id = client_id(&item)?;
                let names = names_of(&table, &id)?;
                // If a table defines several clients with `count`, reserve the table's ID too. A
                // fault can use that ID to target all of those clients.
                for name in
                    names.iter().chain(names.first().filter(|first| **first != id).map(|_| &id))
                {
                    if !used.insert(name.clone()) {
                        return Err(item.error(format!("duplicate client name `{name}`")));
                    }
                }
                let explicit_id = explicit_number(&table)?;
                for name in names {
                    let process = explicit_id.map_or_else(|| next(&table), Ok)?;
                    if list == "consumers" {
                        clients.has_applications |= !["group", "topics", "pattern", "assign"]
                            .iter()
                            .any(|key| table.has(key));
                        let share_group =
                            table.get("share-group").map(|item| item.text()).transpose()?;
                        clients.has_share_groups |= share_group.is_some();
                        let group = group_of(&table, settings, &[&id, &name])?;
                        clients.add_consumer(
                            &name,
                            process,
                            Some(&id),
                            share_group.or(group.as_deref()),
                        );
                    } else {
                        clients.add_producer(&name, process, Some(&id));
                    }
                }
            }
        }
        let process = next(root)?;
        clients.add(ADMIN_ID, process);
        for table in root.tables("services", &SERVICE)? {
            let item = table.required("id");
            let id = client_id(&item)?;
            if !used.insert(id.clone()) {
                return Err(item.error(format!("duplicate client name `{id}`")));
            }
            clients.add_service(&id, next(&table)?);
        }
        clients.all.sort_by_key(|(_, process)| *process);
        let count = clients.all.len();
        // The simulator indexes processes by number, so the numbers must not have gaps.
        match numbered.iter().find(|(number, _)| usize::from(*number) > count) {
            Some((number, item)) => Err(item.error(format!(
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

/// Returns the process ID given by a table's `number` key, if it has one.
pub(crate) fn explicit_number(table: &ValidatedTable<'_>) -> ParseResult<Option<ProcessId>> {
    table.get("number").map(|item| item.number(1, COUNT_MAX).map(ProcessId::Client)).transpose()
}

/// Returns the explicit numbers in all client tables, in ascending order.
fn explicit_numbers<'a>(root: &ValidatedTable<'a>) -> ParseResult<Vec<(u16, KeyItem<'a>)>> {
    let mut numbers: Vec<(u16, KeyItem<'a>)> = Vec::new();
    let mut used = BTreeSet::new();
    for (list, spec) in [("producers", &PRODUCER), ("consumers", &CONSUMER)] {
        for table in root.tables(list, spec)? {
            let Some(item) = table.get("number") else { continue };
            let number = item.number(1, COUNT_MAX)?;
            if table.has("count") {
                return Err(item.error("`number` cannot be combined with `count`"));
            }
            if !used.insert(number) {
                return Err(item.error(format!("duplicate client number {number}")));
            }
            numbers.push((number, item));
        }
    }
    numbers.sort_by_key(|(number, _)| *number);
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
pub(crate) fn names_of(table: &ValidatedTable<'_>, id: &str) -> ParseResult<Vec<String>> {
    let Some(item) = table.get("count") else { return Ok(vec![id.to_owned()]) };
    let count: i64 = item.number(1, COUNT_MAX)?;
    Ok((1..=count).map(|number| format!("{id}-{number}")).collect())
}

/// One of the clients that a table defines.
pub(crate) struct TableMember<'t> {
    /// The ID of the table.
    pub id: &'t str,
    pub name: String,
    /// The client's zero-based index within the table.
    pub index: u64,
    /// The ID of the table, if the table sets `count`.
    pub table_id: Option<String>,
}

pub(crate) fn members_of<'t>(table: &ValidatedTable<'t>) -> ParseResult<Vec<TableMember<'t>>> {
    let id = table.required("id").text()?;
    let table_id = table.has("count").then(|| id.to_owned());
    Ok((0..)
        .zip(names_of(table, id)?)
        .map(|(index, name)| TableMember { id, name, index, table_id: table_id.clone() })
        .collect())
}

/// Returns the group ID of a consumer. A `--set` option overrides the `config` table, which in turn
/// overrides the `group` key.
pub(crate) fn group_of(
    table: &ValidatedTable<'_>,
    settings: &Settings<'_>,
    names: &[&str],
) -> ParseResult<Option<String>> {
    let mut group = table.get("group").map(|item| item.text().map(str::to_owned)).transpose()?;
    if let Some(config) = table.get("config") {
        let entry = config.entries()?.into_iter().find(|entry| entry.item.key == "group.id");
        group = entry.map(|entry| entry.item.text().map(str::to_owned)).transpose()?.or(group);
    }
    for name in names {
        let overrides = settings
            .for_owner(Owner::Consumer, name)
            .into_iter()
            .rfind(|setting| setting.key == "group.id");
        group = overrides.map(|setting| setting.value).or(group);
    }
    // Overriding the group ID with an empty string removes the consumer from its group.
    Ok(group.filter(|group| !group.is_empty()))
}

fn client_id(item: &KeyItem<'_>) -> ParseResult<String> {
    let id = item.text()?;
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
    Ok(id.to_owned())
}
