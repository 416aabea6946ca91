//! Settings that override keys of the scenario format, such as `--set consumer.c1.start=2s` or
//! `--set consumer.c1.processing.writes.above=90`.
//!
//! Invariant: a value is valid in a setting if and only if it is valid in the file, because the same code parses both.

use std::borrow::Cow;

use toml::de::DeValue;

use crate::changes::settings::Given;
use crate::error::{Read, ScenarioError};
use crate::format::document::{KeyItem, ReadTable};
use crate::format::shape::{Shape, TableSpec};
use tribunal_model::config::nearest;
use tribunal_model::time::Duration;

/// An optional table together with the settings that override its keys.
pub(crate) struct TableOverlay<'t, 'a> {
    spec: &'static TableSpec,
    table: Option<&'t ReadTable<'a>>,
    /// The prefix that identifies this table's keys in `--set` options, such as `processing.`.
    prefix: &'static str,
    settings: &'t [Given<'t>],
}

impl<'t, 'a> TableOverlay<'t, 'a> {
    /// Creates an overlay. Returns an error if a setting names an unknown key or a key whose value is a table.
    pub(crate) fn new(
        spec: &'static TableSpec,
        table: Option<&'t ReadTable<'a>>,
        prefix: &'static str,
        settings: &'t [Given<'t>],
    ) -> Read<Self> {
        let overlay = Self { spec, table, prefix, settings };
        settings.iter().try_for_each(|given| overlay.check(given))?;
        Ok(overlay)
    }

    fn check(&self, given: &Given<'_>) -> Read<()> {
        let name = given.key.strip_prefix(self.prefix).unwrap_or_default();
        let Some(key) = self.spec.keys.iter().find(|key| key.is_named(name)) else {
            let wrong = given.bad_key(format!("{} has no key `{name}`", self.spec.title));
            return Err(match nearest(name, self.settable()) {
                Some(near) => wrong.help(format!("did you mean `{}{near}`?", self.prefix)),
                None => wrong.help(self.settable_text()),
            });
        };
        if is_settable(key.shape) { Ok(()) } else { Err(self.is_a_table(given, key.shape)) }
    }

    fn is_a_table(&self, given: &Given<'_>, shape: Shape) -> ScenarioError {
        let wrong = given.bad_key(format!("`{}` is a table, so its keys must be set individually", given.key));
        match shape {
            Shape::Table(spec) => {
                let inner: Vec<_> = spec.keys.iter().filter(|key| is_settable(key.shape)).collect();
                wrong.help(inner.iter().map(|key| format!("`{}.{}`", given.key, key.name)).collect::<Vec<_>>().join(", "))
            }
            _ => wrong.help(format!("omit the table name when setting a Kafka key, as in `{}KEY`", self.prefix)),
        }
    }

    fn settable(&self) -> impl Iterator<Item = &'static str> {
        self.spec.keys.iter().filter(|key| is_settable(key.shape)).map(|key| key.name)
    }

    fn settable_text(&self) -> String {
        let names: Vec<_> = self.settable().map(|name| format!("`{}{name}`", self.prefix)).collect();
        format!("the available settings are {}", names.join(", "))
    }

    /// Returns the last override for `key`, or the table's value if there is no override.
    pub(crate) fn get<T>(&self, key: &str, read: impl FnOnce(&KeyItem<'_>) -> Read<T>) -> Read<Option<T>> {
        // Read the key even if a setting overrides it, because `ReadTable::close` asserts that every key was read.
        let written = self.table.and_then(|table| table.get(key));
        let spec = self.spec.keys.iter().find(|spec| spec.name == key).expect("the key is in the table's specification");
        let is_set = |given: &&Given<'_>| given.key.strip_prefix(self.prefix).is_some_and(|name| spec.is_named(name));
        match self.settings.iter().rev().find(is_set) {
            Some(given) => as_written(given, spec.shape, read).map(Some),
            None => written.map(|item| read(&item)).transpose(),
        }
    }

    pub(crate) fn or<T>(&self, key: &str, default: T, read: impl FnOnce(&KeyItem<'_>) -> Read<T>) -> Read<T> {
        Ok(self.get(key, read)?.unwrap_or(default))
    }
}

/// Describes which keys of a client or a topic `--set` can override. `--set` accepts some of the table's own keys, the keys of one
/// nested table, and Kafka's configuration keys. Names, topics and groups cannot be overridden, because changing them would produce
/// a different scenario.
pub(crate) struct Settable {
    /// The first component of a setting's key, such as `producer`.
    pub word: &'static str,
    pub spec: &'static TableSpec,
    /// The keys of `spec` that can be overridden.
    pub own: &'static [&'static str],
    /// The nested table whose keys can be overridden.
    pub within: Option<&'static str>,
    /// Maps keys of `spec` to the equivalent Kafka configuration keys, which `--set` requires instead.
    pub kafkas: &'static [(&'static str, &'static str)],
}

/// The `--set` overrides for a client or a topic, grouped by the kind of key that they override.
pub(crate) struct SortedSettings<'a> {
    pub own: Vec<Given<'a>>,
    pub within: Vec<Given<'a>>,
    pub kafkas: Vec<Given<'a>>,
}

impl Settable {
    /// Groups the settings by the kind of key. Returns an error if a setting names a key of `spec` that cannot be overridden.
    pub(crate) fn sort<'a>(&self, settings: Vec<Given<'a>>) -> Read<SortedSettings<'a>> {
        let is_within = |given: &Given<'_>| {
            let table = given.key.split_once('.').map(|(table, _)| table);
            table.is_some() && table == self.within
        };
        let (within, rest): (Vec<_>, Vec<_>) = settings.into_iter().partition(is_within);
        let (own, kafkas): (Vec<_>, Vec<_>) = rest.into_iter().partition(|given| self.is_own(given));
        own.iter().try_for_each(|given| self.check(given))?;
        Ok(SortedSettings { own, within, kafkas })
    }

    /// Returns whether a setting refers to a key of `spec` rather than to a Kafka key.
    fn is_own(&self, given: &Given<'_>) -> bool {
        // Kafka configuration keys are nested under `config` in the file, but not in `--set` options. The `check` method reports an
        // unnecessary `config.` prefix as an error.
        let key = given.key.strip_prefix("config.").map_or(given.key.as_str(), |_| "config");
        self.spec.keys.iter().any(|own| own.name == key)
    }

    fn check(&self, given: &Given<'_>) -> Read<()> {
        let key = given.key.as_str();
        if self.own.contains(&key) {
            return Ok(());
        }
        let kafkas = self.kafkas.iter().find(|(own, _)| *own == key).map(|(_, kafkas)| (*kafkas).to_owned());
        let within = self.within.filter(|within| *within == key).map(|within| format!("{within}.KEY"));
        let config = key.strip_prefix("config.").or((key == "config").then_some("KEY")).map(str::to_owned);
        let Some(instead) = kafkas.or(within).or(config) else {
            let wrong = given.bad_key(format!("`{key}` cannot be changed by a setting"));
            let own = self.own.iter().map(|key| format!("`{key}`"));
            let own: Vec<_> = own.chain(self.within.map(|within| format!("`{within}.KEY`"))).collect();
            return Err(wrong.help(format!(
                "the available settings for a {} are {} and Kafka's configuration keys",
                self.word,
                own.join(", ")
            )));
        };
        let wrong = given.bad_key(format!("`{key}` has a different name when used as a setting"));
        Err(wrong.help(format!("use `{}.NAME.{instead}`", self.word)))
    }
}

fn is_settable(shape: Shape) -> bool {
    !matches!(shape, Shape::Table(_) | Shape::Tables(_) | Shape::Config(_) | Shape::Settings | Shape::Counts | Shape::Times)
}

/// Parses the value of a `--set` option as if it appeared in the file. `--set` does not require quotes around strings, so the value
/// is treated as a string unless `shape` requires another type.
fn as_written<T>(given: &Given<'_>, shape: Shape, read: impl FnOnce(&KeyItem<'_>) -> Read<T>) -> Read<T> {
    let text = DeValue::String(Cow::Borrowed(given.value.as_str()));
    let parsed = DeValue::parse(&given.value).ok().map(toml::Spanned::into_inner);
    let is_wanted = |value: &DeValue<'_>| !matches!(value, DeValue::String(_)) && shape.is_type_of(value);
    let value = parsed.filter(is_wanted).unwrap_or(text);
    let item = KeyItem { source: given.source, key: &given.key, value: &value, span: given.value_span.clone(), is_member: false };
    shape.check(&item)?;
    read(&item)
}

pub(crate) fn time(item: &KeyItem<'_>) -> Read<Duration> {
    item.time()
}

pub(crate) fn rate(item: &KeyItem<'_>) -> Read<u64> {
    item.rate()
}

pub(crate) fn truth(item: &KeyItem<'_>) -> Read<bool> {
    item.truth()
}
