//! Parses `config` tables of Kafka configuration keys, and the settings that override a scenario's
//! text (`--set`, and `set` in `[[rules]]`). The tables and the settings are validated in the same
//! way.

use std::ops::Range;

use crate::error::{ParseResult, ScenarioError, SourceText};
use crate::format::document::{KeyItem, TableEntry, ValidatedTable};
use crate::format::tables::VARIANTS;
use crate::parser::client_names::COUNT_MAX;
use crate::parser::kafka_rules::is_timestamp_difference;
use crate::value::Value;
use tribunal_model::config::known::is_listener_key;
use tribunal_model::config::{ConfigError, Hint, Lookup, Owner, Synonym, nearest};
use tribunal_model::sorted::StableSort;

/// A key and its value, with their source locations.
#[derive(Clone, Debug)]
pub(crate) struct KeyValue<'a> {
    pub source: SourceText<'a>,
    /// A Kafka configuration key, or the full key of a `--set` option.
    pub key: String,
    pub value: String,
    pub key_span: Range<usize>,
    pub value_span: Range<usize>,
}

impl<'a> KeyValue<'a> {
    pub(crate) fn from_entry(entry: TableEntry<'a>) -> ParseResult<Self> {
        let TableEntry { key_span, item } = entry;
        let value = value(&item)?;
        Ok(Self {
            source: item.source,
            key: item.key.to_owned(),
            value,
            key_span,
            value_span: item.span,
        })
    }

    /// Creates a key-value pair whose source location is inside the string `item`.
    pub(crate) fn from_item(item: &KeyItem<'a>, key: &str, value: &str) -> Self {
        let (key_span, value_span) = (item.span.clone(), item.span.clone());
        Self {
            source: item.source,
            key: key.to_owned(),
            value: value.to_owned(),
            key_span,
            value_span,
        }
    }

    pub(crate) fn pair(&self) -> (String, String) {
        (self.key.clone(), self.value.clone())
    }

    pub(crate) fn key_error(&self, message: impl Into<String>) -> ScenarioError {
        self.source.error(&self.key_span, message)
    }

    pub(crate) fn value_error(&self, message: impl Into<String>) -> ScenarioError {
        self.source.error(&self.value_span, message)
    }

    /// Returns a copy of this key-value pair with a different key.
    pub(crate) fn with_key(&self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self.clone() }
    }
}

/// Converts a TOML value to the string that Kafka would parse.
pub(crate) fn value(item: &KeyItem<'_>) -> ParseResult<String> {
    Ok(match item.value {
        Value::String(text) => text.to_string(),
        Value::Boolean(boolean) => boolean.to_string(),
        Value::Float(number) => number.to_string(),
        // Normalize TOML integers such as 0x10 and 1_000, which Kafka cannot parse.
        Value::Integer(_) => item.integer(i64::MIN, i64::MAX)?.to_string(),
        Value::Datetime(_) | Value::Array(_) | Value::Table(_) => {
            return Err(item.error(format!(
                "`{}` must be a string, a number or a boolean, not {}",
                item.key,
                item.kind()
            )));
        }
    })
}

/// A list of settings, each paired with the part of the scenario that it changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings<'a> {
    entries: Vec<(SettingScope, KeyValue<'a>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum SettingScope {
    Variant,
    /// The Kafka release of the cluster.
    Release,
    /// `fault.KIND=off`, which removes the faults of that kind.
    Fault,
    Config(Owner, String),
    /// A security setting. The fields are the key's prefix (`user` or `certificate`) and the name
    /// of the user or certificate holder.
    Security(&'static str, String),
}

impl<'a> Settings<'a> {
    /// Assigns each setting to a part of the scenario. Returns an error if a key does not belong to
    /// any part.
    pub(crate) fn new(settings: &[KeyValue<'a>], root: &ValidatedTable<'a>) -> ParseResult<Self> {
        let owners = [
            (Owner::Topic, "topics", "name"),
            (Owner::Producer, "producers", "id"),
            (Owner::Consumer, "consumers", "id"),
        ];
        let owner_names = owners.map(|(owner, list, key)| (owner, names(root, list, key)));
        let mut entries = Vec::new();
        for settings in settings {
            entries.push(
                security_scope(settings, root)
                    .or_else(|| fault_scope(settings, root))
                    .unwrap_or_else(|| resolve_scope(settings, &owner_names))?,
            );
        }
        Ok(Self { entries })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns whether the key and the value of any setting satisfy `predicate`.
    pub(crate) fn has(&self, predicate: impl Fn(&str, &str) -> bool) -> bool {
        self.entries.iter().any(|(_, setting)| predicate(&setting.key, &setting.value))
    }

    /// Returns the settings that apply to one topic or client, or to the servers. `name` is empty
    /// for the server configuration.
    pub(crate) fn for_owner(&self, owner: Owner, name: &str) -> Vec<KeyValue<'a>> {
        let scope = SettingScope::Config(owner, name.to_owned());
        self.entries
            .iter()
            .filter(|(setting_scope, _)| *setting_scope == scope)
            .map(|(_, setting)| setting.clone())
            .collect()
    }

    /// Returns the settings for one `user` or `certificate`.
    pub(crate) fn for_security(&self, prefix: &'static str, name: &str) -> Vec<KeyValue<'a>> {
        let scope = SettingScope::Security(prefix, name.to_owned());
        self.entries
            .iter()
            .filter(|(setting_scope, _)| *setting_scope == scope)
            .map(|(_, setting)| setting.clone())
            .collect()
    }

    /// Returns the settings that select the Kafka release of the cluster.
    pub(crate) fn release(&self) -> Vec<KeyValue<'a>> {
        self.entries
            .iter()
            .filter(|(scope, _)| *scope == SettingScope::Release)
            .map(|(_, setting)| setting.clone())
            .collect()
    }

    /// Returns the kinds of faults that the settings remove, such as `crash` or `clocks`.
    pub(crate) fn removed_faults(&self) -> Vec<&str> {
        let removals = self.entries.iter().filter(|(scope, _)| *scope == SettingScope::Fault);
        removals.map(|(_, setting)| setting.key.as_str()).collect()
    }

    /// Returns the last setting for the behavior variant `name`.
    pub(crate) fn variant(&self, name: &str) -> Option<&KeyValue<'a>> {
        self.entries
            .iter()
            .rev()
            .find(|(scope, setting)| *scope == SettingScope::Variant && setting.key == name)
            .map(|(_, setting)| setting)
    }
}

/// Returns the value of `key` in each table of `list`. If a table defines several clients with
/// `count`, the result also includes the name of each client.
pub(crate) fn names(root: &ValidatedTable<'_>, list: &str, key: &str) -> Vec<String> {
    // Errors in these tables are reported later, when the tables are parsed.
    let tables = root.get(list).and_then(|item| item.items().ok()).unwrap_or_default();
    let mut names = Vec::new();
    for table in tables {
        let entries = table.entries().unwrap_or_default();
        let entry =
            |key: &str| entries.iter().find(|entry| entry.item.key == key).map(|entry| &entry.item);
        let Some(name) = entry(key).and_then(|item| item.text().ok()) else { continue };
        let count: i64 =
            entry("count").and_then(|item| item.integer(1, COUNT_MAX).ok()).unwrap_or(0);
        names.extend((1..=count).map(|number| format!("{name}-{number}")));
        names.push(name.to_owned());
    }
    names
}

/// Resolves a setting of the form `user.NAME.KEY` or `certificate.OF.KEY`. Returns `None` for any
/// other setting.
fn security_scope<'a>(
    setting: &KeyValue<'a>,
    root: &ValidatedTable<'a>,
) -> Option<ParseResult<(SettingScope, KeyValue<'a>)>> {
    let (prefix, rest) = setting.key.split_once('.')?;
    let (prefix, list, key) = [("user", "users", "name"), ("certificate", "certificates", "of")]
        .into_iter()
        .find(|scope| scope.0 == prefix)?;
    let (name, inner) = rest.rsplit_once('.').unwrap_or((rest, ""));
    let declared = names(root, list, key);
    if declared.iter().any(|declared| declared == name) {
        return Some(Ok((
            SettingScope::Security(prefix, name.to_owned()),
            setting.with_key(inner),
        )));
    }
    let help = nearest(name, declared.iter().map(String::as_str))
        .map(|suggestion| format!("did you mean `{suggestion}`?"));
    Some(Err(setting
        .key_error(format!("[[{list}]] has no entry for `{name}`"))
        .help(help.unwrap_or_else(|| format!("expected {prefix}.NAME.KEY")))))
}

/// Resolves a setting of the form `fault.KIND=off`. Returns `None` for any other setting.
fn fault_scope<'a>(
    setting: &KeyValue<'a>,
    root: &ValidatedTable<'a>,
) -> Option<ParseResult<(SettingScope, KeyValue<'a>)>> {
    let kind = setting.key.strip_prefix("fault.")?;
    let faults = root.get("faults").and_then(|item| item.items().ok()).unwrap_or_default();
    let mut entries = faults.iter().flat_map(|fault| fault.entries().unwrap_or_default());
    let is_present = match kind {
        "clocks" => root.has(kind),
        _ => is_fault_kind(kind) && entries.any(|entry| entry.item.key == kind),
    };
    Some(if !is_present {
        Err(setting
            .key_error(format!("the scenario has no fault of the kind `{kind}`"))
            .help("name the action of a [[faults]] entry, such as fault.crash, or fault.clocks"))
    } else if setting.value != "off" {
        Err(setting.value_error(format!("`{}` can only be `off`", setting.key)))
    } else {
        Ok((SettingScope::Fault, setting.with_key(kind)))
    })
}

fn is_fault_kind(key: &str) -> bool {
    !["at", "after", "for"].contains(&key) && !key.ends_with("-after")
}

fn resolve_scope<'a>(
    setting: &KeyValue<'a>,
    owner_names: &[(Owner, Vec<String>); 3],
) -> ParseResult<(SettingScope, KeyValue<'a>)> {
    if VARIANTS.keys.iter().any(|variant| variant.name == setting.key) {
        return Ok((SettingScope::Variant, setting.clone()));
    }
    if setting.key == "kafka" {
        return Ok((SettingScope::Release, setting.clone()));
    }
    for (owner, names) in owner_names {
        let Some(rest) =
            setting.key.strip_prefix(owner.as_str()).and_then(|rest| rest.strip_prefix('.'))
        else {
            continue;
        };
        // Topic names may contain dots, so the longest matching name wins.
        let matching = names.iter().filter(|name| {
            rest.strip_prefix(name.as_str()).is_some_and(|key| key.starts_with('.'))
        });
        if let Some(name) = matching.max_by_key(|name| name.len()) {
            let key = rest.get(name.len() + 1..).unwrap_or_default();
            return Ok((SettingScope::Config(*owner, (*name).to_owned()), setting.with_key(key)));
        }
        let name = rest.split('.').next().unwrap_or_default();
        // Some server keys, such as `producer.id.expiration.ms`, look like client settings.
        if Owner::Broker.names().any(|key| key == setting.key) {
            break;
        }
        let error = setting.key_error(format!("unknown {} `{name}`", owner.as_str()));
        return Err(match nearest(name, names.iter().map(String::as_str)) {
            Some(suggestion) => error.help(format!("did you mean `{suggestion}`?")),
            None => error.help(format!("expected {}.NAME.KEY", owner.as_str())),
        });
    }
    if let Lookup::Unknown(hint) = Owner::Broker.lookup(&setting.key)
        && !is_listener_key(&setting.key)
        && !is_timestamp_difference(Owner::Broker, &setting.key)
    {
        return Err(no_such_setting(setting, hint));
    }
    Ok((SettingScope::Config(Owner::Broker, String::new()), setting.clone()))
}

fn no_such_setting(setting: &KeyValue<'_>, hint: Hint) -> ScenarioError {
    if let Some(variant) = nearest(&setting.key, VARIANTS.keys.iter().map(|key| key.name)) {
        return setting
            .key_error(format!("unknown setting `{}`", setting.key))
            .help(format!("did you mean `{variant}`?"));
    }
    match hint {
        Hint::BelongsTo(owner) => {
            let error = setting.key_error(format!(
                "`{}` is a {} configuration key",
                setting.key,
                owner.as_str()
            ));
            error.help(format!("use `{}.NAME.{}`", owner.as_str(), setting.key))
        }
        Hint::Nearest(_) | Hint::ServerName(_) | Hint::TopicName(_) | Hint::Nothing => {
            unknown_key(Owner::Broker, setting, hint)
        }
    }
}

/// The result of applying a `config` table and its settings.
pub(crate) struct AppliedConfig<'a> {
    /// The entries of the `config` table, followed by the settings that override them.
    pub pairs: Vec<KeyValue<'a>>,
    /// The number of entries in `pairs` that come from the table.
    pub file_entry_count: usize,
    /// The valid Kafka keys that the simulator does not model.
    pub ignored_keys: Vec<String>,
}

impl AppliedConfig<'_> {
    /// Returns whether a setting, rather than the file, has the last value of `key`.
    pub(crate) fn overrides(&self, key: &str) -> bool {
        self.pairs.iter().skip(self.file_entry_count).any(|pair| pair.key == key)
    }

    /// Builds the error for an invalid combination of keys. The error points to the last value of
    /// the offending key, or to `table` if that key was not set.
    pub(crate) fn reject(
        &self,
        table: Option<&ValidatedTable<'_>>,
        error: &ConfigError,
    ) -> ScenarioError {
        let is_named = |setting: &&KeyValue<'_>| {
            matches!(
                error, ConfigError::BadValue { key, .. } if setting.key == *key
            )
        };
        match (self.pairs.iter().rev().find(is_named), table) {
            (Some(setting), _) => setting.value_error(error.to_string()),
            (None, Some(table)) => table.error(error.to_string()),
            (None, None) => ScenarioError::without_text("--set", error.to_string()),
        }
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.pairs.iter().any(|setting| setting.key == key)
    }
}

/// Applies a `config` table and then the settings that override it. The `set` callback receives the
/// keys that the simulator models. The `set_default` callback receives topic defaults that were set
/// using broker-level names.
pub(crate) fn configure<'a>(
    owner: Owner,
    config: Option<&KeyItem<'a>>,
    settings: Vec<KeyValue<'a>>,
    mut set: impl FnMut(&str, &str) -> Result<(), ConfigError>,
    mut set_default: impl FnMut(&'static Synonym, &str) -> Result<(), ConfigError>,
) -> ParseResult<AppliedConfig<'a>> {
    let mut pairs = Vec::new();
    for entry in config.map_or(Ok(Vec::new()), KeyItem::entries)? {
        pairs.push(KeyValue::from_entry(entry)?);
    }
    let file_entry_count = pairs.len();
    // Apply the `--set` overrides after the values from the file, because the last value of a
    // configuration key wins.
    pairs.extend(settings);
    for pair in &mut pairs {
        pair.value = owner.standard_spelling(&pair.key, &pair.value);
    }
    let mut ignored_keys: Vec<String> = Vec::new();
    let mut defaults = Vec::new();
    for pair in &pairs {
        let is_for_listener = owner == Owner::Broker && is_listener_key(&pair.key);
        match if is_for_listener || is_timestamp_difference(owner, &pair.key) {
            Lookup::Known
        } else {
            owner.lookup(&pair.key)
        } {
            Lookup::Modelled(_) => {
                owner
                    .check_range(&pair.key, &pair.value)
                    .map_err(|reason| invalid_value(pair, &reason))?;
                set(&pair.key, &pair.value).map_err(|error| pair.value_error(error.to_string()))?;
            }
            Lookup::TopicDefault(synonym) => defaults.push((synonym, pair)),
            Lookup::Known if ignored_keys.contains(&pair.key) => {}
            Lookup::Known => ignored_keys.push(pair.key.clone()),
            Lookup::Unknown(hint) => return Err(unknown_key(owner, pair, hint)),
        }
    }
    // `log.retention.ms` overrides `log.retention.minutes` regardless of the order in which they
    // are set. Among the synonyms of a topic key, the last one in the list has the highest
    // precedence.
    defaults.stable_sort_by_key(|(synonym, _)| {
        owner.synonyms().iter().position(|other| other == *synonym)
    });
    for (synonym, pair) in defaults {
        let value = in_topic_units(synonym, pair)?;
        Owner::Topic
            .check_range(synonym.topic, &value)
            .map_err(|reason| invalid_value(pair, &reason))?;
        set_default(synonym, &value).map_err(|error| match error {
            ConfigError::BadValue { why: reason, .. } => invalid_value(pair, &reason),
            ConfigError::UnknownKey(_) => pair.key_error(error.to_string()),
        })?;
    }
    Ok(AppliedConfig { pairs, file_entry_count, ignored_keys })
}

fn invalid_value(pair: &KeyValue<'_>, reason: &str) -> ScenarioError {
    pair.value_error(format!("`{}` cannot be `{}`: {reason}", pair.key, pair.value))
}

fn in_topic_units(synonym: &Synonym, pair: &KeyValue<'_>) -> ParseResult<String> {
    if synonym.factor == 1 || pair.value == "-1" {
        return Ok(pair.value.clone());
    }
    let number =
        pair.value.parse::<u64>().ok().and_then(|number| number.checked_mul(synonym.factor));
    number
        .map(|number| number.to_string())
        .ok_or_else(|| invalid_value(pair, "expected an integer"))
}

fn unknown_key(owner: Owner, pair: &KeyValue<'_>, hint: Hint) -> ScenarioError {
    let error =
        pair.key_error(format!("Kafka has no {} configuration key `{}`", owner.as_str(), pair.key));
    match hint {
        Hint::Nearest(key) => error.help(format!("did you mean `{key}`?")),
        Hint::ServerName(key) => {
            error.help(format!("the broker-level name of this key is `{key}`"))
        }
        Hint::TopicName(key) => error.help(format!("the topic-level name of this key is `{key}`")),
        Hint::BelongsTo(other) => {
            error.help(format!("this key belongs in the {} configuration", other.as_str()))
        }
        Hint::Nothing => error,
    }
}
