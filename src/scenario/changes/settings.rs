//! Parses `config` tables of Kafka configuration keys, and the settings that override a scenario's text (`--set`, and `set` in
//! `[[rules]]`). The tables and the settings are validated in the same way.

use std::ops::Range;

use toml::de::DeValue;

use crate::error::{Read, ScenarioError, SourceText};
use crate::format::document::{KeyItem, ReadTable, TableEntry};
use crate::format::security_tables::USER;
use crate::format::tables::VARIANTS;
use crate::reader::client_names::COUNT_MAX;
use tribunal_model::config::known::is_listener_key;
use tribunal_model::config::{ConfigError, Hint, Lookup, Owner, Synonym, nearest};

/// A key and its value, with their source locations.
#[derive(Clone, Debug)]
pub(crate) struct Given<'a> {
    pub source: SourceText<'a>,
    /// A Kafka configuration key, or the full key of a `--set` option.
    pub key: String,
    pub value: String,
    pub key_span: Range<usize>,
    pub value_span: Range<usize>,
}

impl<'a> Given<'a> {
    pub(crate) fn from_entry(entry: TableEntry<'a>) -> Read<Self> {
        let TableEntry { key_span, item } = entry;
        let value = value(&item)?;
        Ok(Self { source: item.source, key: item.key.to_owned(), value, key_span, value_span: item.span })
    }

    /// Creates a key-value pair whose source location is inside the string `item`.
    pub(crate) fn within(item: &KeyItem<'a>, key: &str, value: &str) -> Self {
        let (key_span, value_span) = (item.span.clone(), item.span.clone());
        Self { source: item.source, key: key.to_owned(), value: value.to_owned(), key_span, value_span }
    }

    pub(crate) fn pair(&self) -> (String, String) {
        (self.key.clone(), self.value.clone())
    }

    pub(crate) fn bad_key(&self, message: impl Into<String>) -> ScenarioError {
        self.source.mistake(&self.key_span, message)
    }

    pub(crate) fn bad_value(&self, message: impl Into<String>) -> ScenarioError {
        self.source.mistake(&self.value_span, message)
    }

    /// Returns a copy of this key-value pair with a different key.
    pub(crate) fn named(&self, key: &str) -> Self {
        Self { key: key.to_owned(), ..self.clone() }
    }
}

/// Converts a TOML value to the string that Kafka would parse.
pub(crate) fn value(item: &KeyItem<'_>) -> Read<String> {
    Ok(match item.value {
        DeValue::String(text) => text.to_string(),
        DeValue::Boolean(truth) => truth.to_string(),
        DeValue::Float(number) => number.as_str().to_owned(),
        // Normalize TOML integers such as 0x10 and 1_000, which Kafka cannot parse.
        DeValue::Integer(_) => item.whole(i64::MIN, i64::MAX)?.to_string(),
        DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => {
            return Err(item.bad(format!("`{}` must be a string, a number or a boolean, not {}", item.key, item.kind())));
        }
    })
}

/// A list of settings, each paired with the part of the scenario that it changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings<'a> {
    all: Vec<(SettingPart, Given<'a>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum SettingPart {
    Variant,
    /// The Kafka release of the cluster.
    Release,
    Config(Owner, String),
    /// A security setting. The fields are the key's prefix (`user` or `certificate`) and the name of the user or certificate
    /// holder.
    Security(&'static str, String),
}

impl<'a> Settings<'a> {
    /// Assigns each setting to a part of the scenario. Returns an error if a key does not belong to any part.
    pub(crate) fn new(given: &[Given<'a>], root: &ReadTable<'a>) -> Read<Self> {
        let owners = [(Owner::Topic, "topics", "name"), (Owner::Producer, "producers", "id"), (Owner::Consumer, "consumers", "id")];
        let named = owners.map(|(owner, list, key)| (owner, names(root, list, key)));
        let mut all = Vec::new();
        for given in given {
            all.push(security_part_of(given, root).unwrap_or_else(|| part_of(given, &named))?);
        }
        Ok(Self { all })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Returns whether the key and the value of any setting satisfy `is_wanted`.
    pub(crate) fn has(&self, is_wanted: impl Fn(&str, &str) -> bool) -> bool {
        self.all.iter().any(|(_, given)| is_wanted(&given.key, &given.value))
    }

    /// Returns the settings that apply to one topic or client, or to the servers. `name` is empty for the server configuration.
    pub(crate) fn of(&self, owner: Owner, name: &str) -> Vec<Given<'a>> {
        let part = SettingPart::Config(owner, name.to_owned());
        self.all.iter().filter(|(whose, _)| *whose == part).map(|(_, given)| given.clone()).collect()
    }

    /// Returns the settings for one `user` or `certificate`.
    pub(crate) fn of_security(&self, word: &'static str, name: &str) -> Vec<Given<'a>> {
        let part = SettingPart::Security(word, name.to_owned());
        self.all.iter().filter(|(whose, _)| *whose == part).map(|(_, given)| given.clone()).collect()
    }

    /// Returns the settings that select the Kafka release of the cluster.
    pub(crate) fn release(&self) -> Vec<Given<'a>> {
        self.all.iter().filter(|(part, _)| *part == SettingPart::Release).map(|(_, given)| given.clone()).collect()
    }

    /// Returns the last setting for the behavior variant `name`.
    pub(crate) fn variant(&self, name: &str) -> Option<&Given<'a>> {
        self.all.iter().rev().find(|(part, given)| *part == SettingPart::Variant && given.key == name).map(|(_, given)| given)
    }
}

/// Returns the value of `key` in each table of `list`. If a table defines several clients with `count`, the result also includes
/// the name of each client.
fn names(root: &ReadTable<'_>, list: &str, key: &str) -> Vec<String> {
    // Errors in these tables are reported later, when the tables are parsed.
    let tables = root.get(list).and_then(|item| item.items().ok()).unwrap_or_default();
    let mut names = Vec::new();
    for table in tables {
        let entries = table.entries().unwrap_or_default();
        let entry = |key: &str| entries.iter().find(|entry| entry.item.key == key).map(|entry| &entry.item);
        let Some(name) = entry(key).and_then(|item| item.text().ok()) else { continue };
        let count: i64 = entry("count").and_then(|item| item.whole(1, COUNT_MAX).ok()).unwrap_or(0);
        names.extend((1..=count).map(|number| format!("{name}-{number}")));
        names.push(name.to_owned());
    }
    names
}

/// Returns the current name of a setting. For example, `user.shop.may` is the former name of `user.shop.acls`.
#[must_use]
#[doc(hidden)]
pub fn current_setting_name(setting: &str) -> String {
    let user_key = setting.rsplit_once('.').filter(|_| setting.starts_with("user."));
    let renamed = user_key.and_then(|(user, key)| Some((user, USER.keys.iter().find(|spec| spec.is_named(key))?.name)));
    renamed.map_or_else(|| setting.to_owned(), |(user, key)| format!("{user}.{key}"))
}

/// Resolves a setting of the form `user.NAME.KEY` or `certificate.OF.KEY`. Returns `None` for any other setting.
fn security_part_of<'a>(given: &Given<'a>, root: &ReadTable<'a>) -> Option<Read<(SettingPart, Given<'a>)>> {
    let (word, rest) = given.key.split_once('.')?;
    let (word, list, key) =
        [("user", "users", "name"), ("certificate", "certificates", "of")].into_iter().find(|part| part.0 == word)?;
    let (name, inner) = rest.rsplit_once('.').unwrap_or((rest, ""));
    let known = names(root, list, key);
    if known.iter().any(|known| known == name) {
        return Some(Ok((SettingPart::Security(word, name.to_owned()), given.named(inner))));
    }
    let help = nearest(name, known.iter().map(String::as_str)).map(|near| format!("did you mean `{near}`?"));
    Some(Err(given
        .bad_key(format!("[[{list}]] has no entry for `{name}`"))
        .help(help.unwrap_or_else(|| format!("expected {word}.NAME.KEY")))))
}

fn part_of<'a>(given: &Given<'a>, named: &[(Owner, Vec<String>); 3]) -> Read<(SettingPart, Given<'a>)> {
    if VARIANTS.keys.iter().any(|variant| variant.name == given.key) {
        return Ok((SettingPart::Variant, given.clone()));
    }
    if given.key == "kafka" {
        return Ok((SettingPart::Release, given.clone()));
    }
    for (owner, names) in named {
        let Some(rest) = given.key.strip_prefix(owner.word()).and_then(|rest| rest.strip_prefix('.')) else { continue };
        // Topic names may contain dots, so the longest matching name wins.
        let fitting = names.iter().filter(|name| rest.strip_prefix(name.as_str()).is_some_and(|key| key.starts_with('.')));
        if let Some(name) = fitting.max_by_key(|name| name.len()) {
            let key = rest.get(name.len() + 1..).unwrap_or_default();
            return Ok((SettingPart::Config(*owner, (*name).to_owned()), given.named(key)));
        }
        let name = rest.split('.').next().unwrap_or_default();
        // Some server keys, such as `producer.id.expiration.ms`, look like client settings.
        if Owner::Broker.names().any(|key| key == given.key) {
            break;
        }
        let wrong = given.bad_key(format!("unknown {} `{name}`", owner.word()));
        return Err(match nearest(name, names.iter().map(String::as_str)) {
            Some(near) => wrong.help(format!("did you mean `{near}`?")),
            None => wrong.help(format!("expected {}.NAME.KEY", owner.word())),
        });
    }
    if let Lookup::Unknown(hint) = Owner::Broker.lookup(&given.key)
        && !is_listener_key(&given.key)
    {
        return Err(no_such_setting(given, hint));
    }
    Ok((SettingPart::Config(Owner::Broker, String::new()), given.clone()))
}

fn no_such_setting(given: &Given<'_>, hint: Hint) -> ScenarioError {
    if let Some(variant) = nearest(&given.key, VARIANTS.keys.iter().map(|key| key.name)) {
        return given.bad_key(format!("unknown setting `{}`", given.key)).help(format!("did you mean `{variant}`?"));
    }
    match hint {
        Hint::BelongsTo(owner) => {
            let wrong = given.bad_key(format!("`{}` is a {} configuration key", given.key, owner.word()));
            wrong.help(format!("use `{}.NAME.{}`", owner.word(), given.key))
        }
        Hint::Nearest(_) | Hint::ServerName(_) | Hint::TopicName(_) | Hint::Nothing => unknown(Owner::Broker, given, hint),
    }
}

/// The result of applying a `config` table and its settings.
pub(crate) struct Configured<'a> {
    /// The entries of the `config` table, followed by the settings that override them.
    pub given: Vec<Given<'a>>,
    /// The number of entries in `given` that come from the table.
    pub in_file: usize,
    /// The valid Kafka keys that the simulator does not model.
    pub no_effect: Vec<String>,
}

impl Configured<'_> {
    /// Builds the error for an invalid combination of keys. The error points to the last value of the offending key, or to `table`
    /// if that key was not set.
    pub(crate) fn refuse(&self, table: Option<&ReadTable<'_>>, error: &ConfigError) -> ScenarioError {
        let is_named = |given: &&Given<'_>| matches!(error, ConfigError::BadValue { key, .. } if given.key == *key);
        match (self.given.iter().rev().find(is_named), table) {
            (Some(given), _) => given.bad_value(error.to_string()),
            (None, Some(table)) => table.bad(error.to_string()),
            (None, None) => ScenarioError::without_text("--set", error.to_string()),
        }
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.given.iter().any(|given| given.key == key)
    }
}

/// Applies a `config` table and then the settings that override it. The `set` callback receives the keys that the simulator models.
/// The `set_default` callback receives topic defaults that were set using broker-level names.
pub(crate) fn configure<'a>(
    owner: Owner,
    config: Option<&KeyItem<'a>>,
    settings: Vec<Given<'a>>,
    mut set: impl FnMut(&str, &str) -> Result<(), ConfigError>,
    mut set_default: impl FnMut(&'static Synonym, &str) -> Result<(), ConfigError>,
) -> Read<Configured<'a>> {
    let mut given = Vec::new();
    for entry in config.map_or(Ok(Vec::new()), KeyItem::entries)? {
        given.push(Given::from_entry(entry)?);
    }
    let in_file = given.len();
    // Apply the `--set` overrides after the values from the file, because the last value of a configuration key wins.
    given.extend(settings);
    let mut no_effect: Vec<String> = Vec::new();
    let mut defaults = Vec::new();
    for pair in &given {
        let is_for_listener = owner == Owner::Broker && is_listener_key(&pair.key);
        match if is_for_listener { Lookup::Known } else { owner.lookup(&pair.key) } {
            Lookup::Modelled(_) => {
                owner.check_range(&pair.key, &pair.value).map_err(|why| refused(pair, &why))?;
                set(&pair.key, &pair.value).map_err(|error| pair.bad_value(error.to_string()))?;
            }
            Lookup::TopicDefault(synonym) => defaults.push((synonym, pair)),
            Lookup::Known if no_effect.contains(&pair.key) => {}
            Lookup::Known => no_effect.push(pair.key.clone()),
            Lookup::Unknown(hint) => return Err(unknown(owner, pair, hint)),
        }
    }
    // `log.retention.ms` overrides `log.retention.minutes` regardless of the order in which they are set. Among the synonyms of a
    // topic key, the last one in the list has the highest precedence.
    defaults.sort_by_key(|(synonym, _)| owner.synonyms().iter().position(|other| other == *synonym));
    for (synonym, pair) in defaults {
        let value = in_topic_units(synonym, pair)?;
        Owner::Topic.check_range(synonym.topic, &value).map_err(|why| refused(pair, &why))?;
        set_default(synonym, &value).map_err(|error| match error {
            ConfigError::BadValue { why, .. } => refused(pair, &why),
            ConfigError::UnknownKey(_) => pair.bad_key(error.to_string()),
        })?;
    }
    Ok(Configured { given, in_file, no_effect })
}

fn refused(pair: &Given<'_>, why: &str) -> ScenarioError {
    pair.bad_value(format!("`{}` cannot be `{}`: {why}", pair.key, pair.value))
}

fn in_topic_units(synonym: &Synonym, pair: &Given<'_>) -> Read<String> {
    if synonym.factor == 1 {
        return Ok(pair.value.clone());
    }
    let number = pair.value.parse::<u64>().ok().and_then(|number| number.checked_mul(synonym.factor));
    number.map(|number| number.to_string()).ok_or_else(|| refused(pair, "expected an integer"))
}

fn unknown(owner: Owner, pair: &Given<'_>, hint: Hint) -> ScenarioError {
    let wrong = pair.bad_key(format!("Kafka has no {} configuration key `{}`", owner.word(), pair.key));
    match hint {
        Hint::Nearest(key) => wrong.help(format!("did you mean `{key}`?")),
        Hint::ServerName(key) => wrong.help(format!("the broker-level name of this key is `{key}`")),
        Hint::TopicName(key) => wrong.help(format!("the topic-level name of this key is `{key}`")),
        Hint::BelongsTo(other) => wrong.help(format!("this key belongs in the {} configuration", other.word())),
        Hint::Nothing => wrong,
    }
}
