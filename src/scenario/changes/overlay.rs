//! Settings that override keys of the scenario format, such as `--set consumer.c1.start=2s` or
//! `--set consumer.c1.processing.writes.above=90`.
//!
//! Invariant: a value is valid in a setting if and only if it is valid in the file, because the
//! same code parses both.

use crate::changes::settings::KeyValue;
use crate::error::{ParseResult, ScenarioError};
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::shape::{Shape, TableSpec};
use crate::value::{Literal, Value};
use tribunal_model::config::nearest;
use tribunal_model::time::Duration;

/// An optional table together with the settings that override its keys.
pub(crate) struct TableOverlay<'t, 'a> {
    spec: &'static TableSpec,
    table: Option<&'t ValidatedTable<'a>>,
    /// The prefix that identifies this table's keys in `--set` options, such as `processing.`.
    prefix: &'static str,
    settings: &'t [KeyValue<'t>],
}

impl<'t, 'a> TableOverlay<'t, 'a> {
    /// Creates an overlay. Returns an error if a setting names an unknown key or a key whose value
    /// is a table.
    pub(crate) fn new(
        spec: &'static TableSpec,
        table: Option<&'t ValidatedTable<'a>>,
        prefix: &'static str,
        settings: &'t [KeyValue<'t>],
    ) -> ParseResult<Self> {
        let overlay = Self { spec, table, prefix, settings };
        settings.iter().try_for_each(|setting| overlay.check(setting))?;
        Ok(overlay)
    }

    fn check(&self, setting: &KeyValue<'_>) -> ParseResult<()> {
        let name = setting.key.strip_prefix(self.prefix).unwrap_or_default();
        let Some(key) = self.spec.keys.iter().find(|key| key.name == name) else {
            let error = setting.key_error(format!("{} has no key `{name}`", self.spec.title));
            return Err(match nearest(name, self.settable_keys()) {
                Some(suggestion) => {
                    error.help(format!("did you mean `{}{suggestion}`?", self.prefix))
                }
                None => error.help(self.settable_text()),
            });
        };
        if is_settable(key.shape) { Ok(()) } else { Err(self.table_key_error(setting, key.shape)) }
    }

    fn table_key_error(&self, setting: &KeyValue<'_>, shape: Shape) -> ScenarioError {
        let error = setting.key_error(format!(
            "`{}` is a table, so its keys must be set individually",
            setting.key
        ));
        match shape {
            Shape::Table(spec) => {
                let inner: Vec<_> = spec.keys.iter().filter(|key| is_settable(key.shape)).collect();
                error.help(
                    inner
                        .iter()
                        .map(|key| format!("`{}.{}`", setting.key, key.name))
                        .collect::<Vec<_>>()
                        .join(", "),
                )
            }
            _ => error.help(format!(
                "omit the table name when setting a Kafka key, as in `{}KEY`",
                self.prefix
            )),
        }
    }

    fn settable_keys(&self) -> impl Iterator<Item = &'static str> {
        self.spec.keys.iter().filter(|key| is_settable(key.shape)).map(|key| key.name)
    }

    fn settable_text(&self) -> String {
        let names: Vec<_> =
            self.settable_keys().map(|name| format!("`{}{name}`", self.prefix)).collect();
        format!("the available settings are {}", names.join(", "))
    }

    /// Returns the last override for `key`, or the table's value if there is no override.
    pub(crate) fn get<T>(
        &self,
        key: &str,
        read: impl FnOnce(&KeyItem<'_>) -> ParseResult<T>,
    ) -> ParseResult<Option<T>> {
        // Read the key even if a setting overrides it, because `ValidatedTable::assert_all_read`
        // asserts that every key was read.
        let file_value = self.table.and_then(|table| table.get(key));
        let spec = self
            .spec
            .keys
            .iter()
            .find(|spec| spec.name == key)
            .expect("the key is in the table's specification");
        let is_set = |setting: &&KeyValue<'_>| {
            setting.key.strip_prefix(self.prefix).is_some_and(|name| spec.name == name)
        };
        match self.settings.iter().rev().find(is_set) {
            Some(setting) => parse_override(setting, spec.shape, read).map(Some),
            None => file_value.map(|item| read(&item)).transpose(),
        }
    }

    pub(crate) fn get_or<T>(
        &self,
        key: &str,
        default: T,
        read: impl FnOnce(&KeyItem<'_>) -> ParseResult<T>,
    ) -> ParseResult<T> {
        Ok(self.get(key, read)?.unwrap_or(default))
    }
}

/// Describes which keys of a client or a topic `--set` can override. `--set` accepts some of the
/// table's own keys, the keys of some nested tables, and Kafka's configuration keys. Names, topics
/// and groups cannot be overridden, because changing them would produce a different scenario.
pub(crate) struct OverrideSpec {
    /// The first component of a setting's key, such as `producer`.
    pub prefix: &'static str,
    pub spec: &'static TableSpec,
    /// The keys of `spec` that can be overridden.
    pub direct_keys: &'static [&'static str],
    /// The nested tables whose keys can be overridden.
    pub nested: &'static [&'static str],
    /// Maps keys of `spec` to the equivalent Kafka configuration keys, which `--set` requires
    /// instead.
    pub kafka_keys: &'static [(&'static str, &'static str)],
}

/// The `--set` overrides for a client or a topic, grouped by the kind of key that they override.
pub(crate) struct GroupedSettings<'a> {
    pub direct: Vec<KeyValue<'a>>,
    pub nested: Vec<KeyValue<'a>>,
    pub kafka_keys: Vec<KeyValue<'a>>,
}

impl OverrideSpec {
    /// Groups the settings by the kind of key. Returns an error if a setting names a key of `spec`
    /// that cannot be overridden.
    pub(crate) fn group<'a>(
        &self,
        settings: Vec<KeyValue<'a>>,
    ) -> ParseResult<GroupedSettings<'a>> {
        let is_nested = |setting: &KeyValue<'_>| {
            setting.key.split_once('.').is_some_and(|(table, _)| self.nested.contains(&table))
        };
        let (nested, rest): (Vec<_>, Vec<_>) = settings.into_iter().partition(is_nested);
        let (direct, kafka_keys): (Vec<_>, Vec<_>) =
            rest.into_iter().partition(|setting| self.is_scenario_key(setting));
        direct.iter().try_for_each(|setting| self.check(setting))?;
        Ok(GroupedSettings { direct, nested, kafka_keys })
    }

    /// Returns whether a setting refers to a key of `spec` rather than to a Kafka key.
    fn is_scenario_key(&self, setting: &KeyValue<'_>) -> bool {
        // Kafka configuration keys are nested under `config` in the file, but not in `--set`
        // options. The `check` method reports an unnecessary `config.` prefix as an error.
        let key = setting.key.strip_prefix("config.").map_or(setting.key.as_str(), |_| "config");
        self.spec.keys.iter().any(|key_spec| key_spec.name == key)
    }

    fn check(&self, setting: &KeyValue<'_>) -> ParseResult<()> {
        let key = setting.key.as_str();
        if self.direct_keys.contains(&key) {
            return Ok(());
        }
        let kafka_key = self
            .kafka_keys
            .iter()
            .find(|(scenario_key, _)| *scenario_key == key)
            .map(|(_, kafka_key)| (*kafka_key).to_owned());
        let nested = self.nested.contains(&key).then(|| format!("{key}.KEY"));
        let config =
            key.strip_prefix("config.").or((key == "config").then_some("KEY")).map(str::to_owned);
        let Some(alternative) = kafka_key.or(nested).or(config) else {
            let error = setting.key_error(format!("`{key}` cannot be changed by a setting"));
            let scenario_key = self.direct_keys.iter().map(|key| format!("`{key}`"));
            let scenario_key: Vec<_> = scenario_key
                .chain(self.nested.iter().map(|nested| format!("`{nested}.KEY`")))
                .collect();
            return Err(error.help(format!(
                "the available settings for a {} are {} and Kafka's configuration keys",
                self.prefix,
                scenario_key.join(", ")
            )));
        };
        let error =
            setting.key_error(format!("`{key}` has a different name when used as a setting"));
        Err(error.help(format!("use `{}.NAME.{alternative}`", self.prefix)))
    }
}

fn is_settable(shape: Shape) -> bool {
    !matches!(
        shape,
        Shape::Table(_)
            | Shape::Tables(_)
            | Shape::Config(_)
            | Shape::Settings
            | Shape::Counts
            | Shape::Times
            | Shape::Texts
    )
}

/// Parses the value of a `--set` option as if it appeared in the file. `--set` does not require
/// quotes around strings, so the value is treated as a string unless `shape` requires another type.
fn parse_override<T>(
    setting: &KeyValue<'_>,
    shape: Shape,
    read: impl FnOnce(&KeyItem<'_>) -> ParseResult<T>,
) -> ParseResult<T> {
    let text = Value::String(setting.value.as_str().into());
    let parsed = Literal::parse(&setting.value, "--set").ok().map(|literal| literal.value);
    let has_expected_type =
        |value: &Value| !matches!(value, Value::String(_)) && shape.is_type_of(value);
    let value = parsed.filter(has_expected_type).unwrap_or(text);
    let item = KeyItem {
        source: setting.source,
        key: &setting.key,
        value: &value,
        span: setting.value_span.clone(),
        is_list_element: false,
    };
    shape.check(&item)?;
    read(&item)
}

pub(crate) fn time(item: &KeyItem<'_>) -> ParseResult<Duration> {
    item.time()
}

pub(crate) fn rate(item: &KeyItem<'_>) -> ParseResult<u64> {
    item.rate()
}

pub(crate) fn boolean(item: &KeyItem<'_>) -> ParseResult<bool> {
    item.boolean()
}
