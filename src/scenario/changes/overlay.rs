//! Settings that override keys of the format: `--set consumer.c1.start=2s`, `--set consumer.c1.processing.writes.above=90`.
//!
//! Invariant: a setting is accepted if and only if the same value in the file is, since the same code reads both.

use std::borrow::Cow;

use toml::de::DeValue;

use crate::config::nearest;
use crate::scenario::changes::settings::Given;
use crate::scenario::error::{Read, ScenarioError};
use crate::scenario::format::document::{KeyItem, ReadTable};
use crate::scenario::format::shape::{Shape, TableSpec};
use crate::time::Duration;

/// An optional table together with the settings that override its keys.
pub(in crate::scenario) struct TableOverlay<'t, 'a> {
    spec: &'static TableSpec,
    table: Option<&'t ReadTable<'a>>,
    /// The prefix of its keys in settings: `processing.`.
    prefix: &'static str,
    settings: &'t [Given<'t>],
}

impl<'t, 'a> TableOverlay<'t, 'a> {
    /// Errors: a setting for an unknown key, or for a key whose value is a table.
    pub(in crate::scenario) fn new(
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
        let wrong = given.bad_key(format!("`{}` is a table, so set its keys one by one", given.key));
        match shape {
            Shape::Table(spec) => {
                let inner: Vec<_> = spec.keys.iter().filter(|key| is_settable(key.shape)).collect();
                wrong.help(inner.iter().map(|key| format!("`{}.{}`", given.key, key.name)).collect::<Vec<_>>().join(", "))
            }
            _ => wrong.help(format!("write Kafka's keys without it: `{}KEY`", self.prefix)),
        }
    }

    fn settable(&self) -> impl Iterator<Item = &'static str> {
        self.spec.keys.iter().filter(|key| is_settable(key.shape)).map(|key| key.name)
    }

    fn settable_text(&self) -> String {
        let names: Vec<_> = self.settable().map(|name| format!("`{}{name}`", self.prefix)).collect();
        format!("settings are {}", names.join(", "))
    }

    /// The value of a key: that of the last setting, else that of the table.
    pub(in crate::scenario) fn get<T>(&self, key: &str, read: impl FnOnce(&KeyItem<'_>) -> Read<T>) -> Read<Option<T>> {
        // Also if a setting overrides it: `ReadTable::close` asserts that every key is used.
        let written = self.table.and_then(|table| table.get(key));
        let spec = self.spec.keys.iter().find(|spec| spec.name == key).expect("only keys of the specification are used");
        let is_set = |given: &&Given<'_>| given.key.strip_prefix(self.prefix).is_some_and(|name| spec.is_named(name));
        match self.settings.iter().rev().find(is_set) {
            Some(given) => as_written(given, spec.shape, read).map(Some),
            None => written.map(|item| read(&item)).transpose(),
        }
    }

    pub(in crate::scenario) fn or<T>(&self, key: &str, default: T, read: impl FnOnce(&KeyItem<'_>) -> Read<T>) -> Read<T> {
        Ok(self.get(key, read)?.unwrap_or(default))
    }
}

/// Which keys of a client or a topic may be settings: some of the format's keys, the keys of one inner table, and Kafka's keys.
/// Names, topics and groups are not among them: with another one it would be another scenario.
pub(in crate::scenario) struct Settable {
    /// The first part of a setting's key.
    pub word: &'static str,
    pub spec: &'static TableSpec,
    /// The keys of `spec` that may be set.
    pub own: &'static [&'static str],
    /// The inner table whose keys may be set.
    pub within: Option<&'static str>,
    /// The keys of `spec` that must be set by the name of an equivalent key of Kafka.
    pub kafkas: &'static [(&'static str, &'static str)],
}

/// The settings of a client or a topic by kind of key.
pub(in crate::scenario) struct SortedSettings<'a> {
    pub own: Vec<Given<'a>>,
    pub within: Vec<Given<'a>>,
    pub kafkas: Vec<Given<'a>>,
}

impl Settable {
    /// Errors: a key of `spec` that may not be set.
    pub(in crate::scenario) fn sort<'a>(&self, settings: Vec<Given<'a>>) -> Read<SortedSettings<'a>> {
        let is_within = |given: &Given<'_>| {
            let table = given.key.split_once('.').map(|(table, _)| table);
            table.is_some() && table == self.within
        };
        let (within, rest): (Vec<_>, Vec<_>) = settings.into_iter().partition(is_within);
        let (own, kafkas): (Vec<_>, Vec<_>) = rest.into_iter().partition(|given| self.is_own(given));
        own.iter().try_for_each(|given| self.check(given))?;
        Ok(SortedSettings { own, within, kafkas })
    }

    /// Whether a setting is for a key of `spec` and not for one of Kafka's.
    fn is_own(&self, given: &Given<'_>) -> bool {
        // In the file Kafka's keys are in `config`, in settings they are not. `check` says so.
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
            return Err(wrong.help(format!("settings of a {} are {} and Kafka's keys", self.word, own.join(", "))));
        };
        let wrong = given.bad_key(format!("`{key}` has another name in settings"));
        Err(wrong.help(format!("write `{}.NAME.{instead}`", self.word)))
    }
}

fn is_settable(shape: Shape) -> bool {
    !matches!(shape, Shape::Table(_) | Shape::Tables(_) | Shape::Config(_) | Shape::Settings | Shape::Counts | Shape::Times)
}

/// Reads the value of a setting like an item of the file. Strings have no quotes in a setting, so the value is a string unless the
/// shape needs another type.
fn as_written<T>(given: &Given<'_>, shape: Shape, read: impl FnOnce(&KeyItem<'_>) -> Read<T>) -> Read<T> {
    let text = DeValue::String(Cow::Borrowed(given.value.as_str()));
    let parsed = DeValue::parse(&given.value).ok().map(toml::Spanned::into_inner);
    let is_wanted = |value: &DeValue<'_>| !matches!(value, DeValue::String(_)) && shape.is_type_of(value);
    let value = parsed.filter(is_wanted).unwrap_or(text);
    let item = KeyItem { source: given.source, key: &given.key, value: &value, span: given.value_span.clone(), is_member: false };
    shape.check(&item)?;
    read(&item)
}

pub(in crate::scenario) fn time(item: &KeyItem<'_>) -> Read<Duration> {
    item.time()
}

pub(in crate::scenario) fn rate(item: &KeyItem<'_>) -> Read<u64> {
    item.rate()
}

pub(in crate::scenario) fn truth(item: &KeyItem<'_>) -> Read<bool> {
    item.truth()
}
