//! Reads a change from the syntax of `--set`, such as `producer.p1.load.rate=50`.

use serde_json::Value as Schema;

use super::{Change, Faults, Key, Scope};
use crate::error::ScenarioError;
use crate::fault::kinds::FaultKind;
use crate::file::ScenarioFile;
use crate::file::schema::{SCHEMA, properties, property, strings};
use crate::problem::{Checked, Problem};
use crate::resolve::client_names::names_of;
use crate::resolve::config::{lookup, unknown_key};
use crate::text::locate;
use tribunal_model::config::{Hint, Lookup, Owner, nearest};

/// The keys that decide which processes and topics exist, and what they are called.
const FIXED_KEYS: [&str; 7] = ["name", "id", "of", "count", "number", "config", "except"];

type NamedScope = fn(String) -> Scope;

/// Returns whether a setting names a key that no setting can change.
pub(crate) fn is_fixed(setting: &str) -> bool {
    let key = setting.splitn(3, '.').nth(2);
    key.is_some_and(|key| FIXED_KEYS.contains(&key)) && !is_server_key(setting)
}

/// Some server keys, such as `producer.id.expiration.ms`, look like the settings of a client.
fn is_server_key(setting: &str) -> bool {
    !matches!(lookup(Owner::Broker, setting), Lookup::Unknown(_))
}

pub(crate) fn parse_all(
    file: &ScenarioFile,
    settings: &[(String, String)],
) -> Checked<Vec<Change>> {
    let parse = |(index, (key, value)): (u16, &(String, String))| {
        let change = parse(file, key, value).and_then(|change| check_shape(change, key));
        change.map_err(|problem| Problem { setting: Some(index), ..problem })
    };
    (0..=u16::MAX).zip(settings).map(parse).collect()
}

/// Rejects a setting that gives a single value to a key that is a table.
fn check_shape(change: Change, setting: &str) -> Checked<Change> {
    if let Change::Set { scope, key: Key::Scenario(key), value: Some(value) } = &change
        && let Some(schema) =
            key.split('.').try_fold(scope.schema(), |it, key| it.get("properties")?.get(key))
        && strings(schema, "type") == ["object"]
        && !value.starts_with('{')
    {
        let message = format!("`{key}` is a table, so its keys must be set individually");
        return Err(Problem::new(message).in_key().help(format!("use `{setting}.KEY`")));
    }
    Ok(change)
}

impl Change {
    /// Reads a setting for a scenario. An empty value removes the key.
    pub fn parse(file: &ScenarioFile, setting: &(String, String)) -> Result<Self, ScenarioError> {
        parse(file, &setting.0, &setting.1).map_err(|problem| locate::in_setting(setting, problem))
    }

    /// Like [`Change::parse`], for a key without the prefix that names its scope.
    #[must_use]
    pub fn in_scope(scope: Scope, key: &str, value: &str) -> Self {
        if let (Scope::Consumer(name), Some(key)) = (&scope, key.strip_prefix("processing.writes."))
        {
            return Self::in_scope(Scope::Output(name.clone()), key, value);
        }
        // An empty list of policies is not Kafka's default.
        let is_set = !value.is_empty() || key.ends_with("cleanup.policy");
        Self::Set { key: scope.key(key), scope, value: is_set.then(|| value.to_owned()) }
    }
}

impl Scope {
    pub(super) fn schema(&self) -> &'static Schema {
        let (top, nested) = self.path();
        let schema =
            nested.iter().try_fold(property(&SCHEMA, top), |it, key| Some(property(it?, key)));
        schema.flatten().expect("every scope is a table of the format")
    }

    /// Returns the typed key for a name.
    #[must_use]
    pub fn key(&self, name: &str) -> Key {
        let Some(owner) = self.owner() else { return Key::Scenario(name.to_owned()) };
        let name = name.strip_prefix("config.").unwrap_or(name);
        let own = || properties(self.schema()).map(|(key, _)| key);
        let is_own = match name.split_once('.') {
            Some((first, _)) => {
                property(self.schema(), first).is_some_and(|it| it.get("properties").is_some())
            }
            // The check of the value then suggests the right spelling.
            None => nearest(name, own()).is_some(),
        };
        match lookup(owner, name) {
            Lookup::Modelled(key) => Key::Kafka(key.into()),
            Lookup::Unknown(_) if is_own => Key::Scenario(name.to_owned()),
            _ => Key::OtherKafka(name.to_owned()),
        }
    }
}

fn parse(file: &ScenarioFile, setting: &str, value: &str) -> Checked<Change> {
    let (prefix, rest) = setting.split_once('.').unwrap_or_default();
    let producers = || file.producers.iter().flat_map(|it| client_names(&it.id, it.count));
    let consumers = || file.consumers.iter().flat_map(|it| client_names(&it.id, it.count));
    let (scope, names, list): (NamedScope, Vec<String>, &[&str]) = match prefix {
        "topic" => {
            (Scope::Topic, file.topics.iter().map(|it| it.name.clone()).collect(), &["topics"])
        }
        "producer" => (Scope::Producer, producers().collect(), &["producers"]),
        "consumer" => (Scope::Consumer, consumers().collect(), &["consumers"]),
        "user" => (Scope::User, file.users.iter().map(|it| it.name.clone()).collect(), &["users"]),
        "certificate" => (
            Scope::Certificate,
            file.certificates.iter().map(|it| it.of.clone()).collect(),
            &["certificates"],
        ),
        "fault" => return remove_faults(file, rest, value),
        "network" if !is_server_key(setting) => {
            return Ok(Change::in_scope(Scope::Network, rest, value));
        }
        "disk" => return Ok(Change::in_scope(Scope::Disk, rest, value)),
        "chaos" => return Ok(Change::in_scope(Scope::Chaos, rest, value)),
        _ => return cluster_setting(setting, value),
    };
    // Names may contain dots, so the longest matching name wins.
    let matches =
        names.iter().filter_map(|name| Some((name, rest.strip_prefix(name)?.strip_prefix('.')?)));
    match matches.min_by_key(|(_, key)| key.len()) {
        Some((_, key)) if FIXED_KEYS.contains(&key) => {
            Err(Problem::new(format!("`{key}` cannot be changed by a setting")).in_key())
        }
        Some((name, key)) => Ok(Change::in_scope(scope(name.clone()), key, value)),
        None if is_server_key(setting) => cluster_setting(setting, value),
        None => {
            let name = rest.split('.').next().unwrap_or_default();
            let help = match nearest(name, names.iter().map(String::as_str)) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("expected {prefix}.NAME.KEY"),
            };
            Err(Problem::new(format!("unknown {prefix} `{name}`"))
                .in_key()
                .help(help)
                .defined_in(list))
        }
    }
}

/// Returns the ID of a table, and the names of its clients.
fn client_names(id: &str, count: Option<u16>) -> Vec<String> {
    let mut names = names_of(id, count);
    names.extend(count.map(|_| id.to_owned()));
    names
}

fn cluster_setting(setting: &str, value: &str) -> Checked<Change> {
    let scopes = [Scope::Variants, Scope::Cluster];
    let own = scopes
        .iter()
        .find(|scope| property(scope.schema(), setting).is_some() && setting != "config");
    if let Some(scope) = own {
        return Ok(Change::in_scope(scope.clone(), setting, value));
    }
    let Lookup::Unknown(hint) = lookup(Owner::Broker, setting) else {
        return Ok(Change::in_scope(Scope::Cluster, setting, value));
    };
    let keys = scopes.iter().flat_map(|scope| properties(scope.schema())).map(|(key, _)| key);
    Err(match (nearest(setting, keys.filter(|key| *key != "config")), hint) {
        (Some(key), hint) if !matches!(hint, Hint::BelongsTo(_)) => {
            Problem::new(format!("unknown setting `{setting}`"))
                .in_key()
                .help(format!("did you mean `{key}`?"))
        }
        (_, Hint::BelongsTo(owner)) => {
            let owner = owner.as_str();
            let error =
                Problem::new(format!("`{setting}` is a {owner} configuration key")).in_key();
            error.help(format!("use `{owner}.NAME.{setting}`"))
        }
        _ => unknown_key(Owner::Broker, setting, hint),
    })
}

fn remove_faults(file: &ScenarioFile, name: &str, value: &str) -> Checked<Change> {
    let kind = FaultKind::from_key(name)
        .filter(|kind| file.faults.iter().any(|it| it.kind() == Some(*kind)));
    let faults = match (kind, name.parse::<usize>()) {
        (Some(kind), _) => Faults::Kind(kind.key),
        (_, Ok(number)) if (1..=file.faults.len()).contains(&number) => Faults::One(number - 1),
        _ if name == "clocks" && !file.clocks.is_empty() => Faults::Clocks,
        (_, number) => {
            let kind = if number.is_ok() { "with the number" } else { "of the kind" };
            let error = Problem::new(format!("the scenario has no fault {kind} `{name}`")).in_key();
            let help = "name the action or the number of a [[faults]] entry, such as fault.crash or \
                        fault.1, or fault.clocks";
            return Err(error.help(help).defined_in(&["faults"]));
        }
    };
    match value {
        "off" => Ok(Change::RemoveFaults(faults)),
        _ => Err(Problem::new(format!("`fault.{name}` can only be `off`"))),
    }
}
