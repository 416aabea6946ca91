//! Applies the `config` tables, which hold Kafka's configuration keys.

use crate::file::Config;
use crate::problem::{At, Checked, Location, Problem};
use crate::resolve::kafka_rules::is_timestamp_difference;
use tribunal_model::config::known::is_listener_key;
use tribunal_model::config::librdkafka::Property;
use tribunal_model::config::{
    BrokerConfig, ConfigError, ConsumerConfig, Hint, Lookup, Owner, ProducerConfig, Profile,
    Synonym, TopicConfig,
};
use tribunal_model::sorted::StableSort;

/// A configuration key, and its value as the string that Kafka parses.
#[derive(Clone, Debug)]
pub(crate) struct KeyValue<'a> {
    pub key: &'a str,
    pub value: String,
    pub location: Location<'a>,
}

impl KeyValue<'_> {
    pub(crate) fn key_error(&self, message: impl Into<String>) -> Problem {
        self.location.error(message).in_key()
    }

    pub(crate) fn value_error(&self, message: impl Into<String>) -> Problem {
        self.location.error(message)
    }
}

/// The keys that one server, topic or client states.
pub(crate) struct AppliedConfig<'a> {
    pub pairs: Vec<KeyValue<'a>>,
    /// The valid Kafka keys that the simulator does not model.
    pub ignored_keys: Vec<String>,
}

impl<'a> AppliedConfig<'a> {
    /// Collects the keys without applying them.
    pub(crate) fn stated(config: At<'a, Config>) -> Self {
        let pairs = config.entries().map(|(key, value)| KeyValue {
            key,
            value: value.to_string(),
            location: value.location,
        });
        Self { pairs: pairs.collect(), ignored_keys: Vec::new() }
    }

    pub(crate) fn get(&self, key: &str) -> Option<&KeyValue<'a>> {
        self.pairs.iter().find(|pair| pair.key == key)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    /// Builds the error for an invalid combination of keys. The error points to the offending key,
    /// or to `table` if that key was not set.
    pub(crate) fn reject(&self, table: Location<'_>, error: &ConfigError) -> Problem {
        let pair = match error {
            ConfigError::BadValue { key, .. } => self.get(key),
            ConfigError::UnknownKey(_) => None,
        };
        pair.map_or(table, |pair| pair.location).error(error.to_string())
    }

    /// Returns an error if `key` is set and its value does not satisfy `is_valid`.
    pub(crate) fn require(
        &self,
        key: &str,
        is_valid: impl Fn(&str) -> bool,
        reason: &str,
    ) -> Checked<()> {
        let invalid = self.get(key).filter(|pair| !is_valid(pair.value.trim()));
        invalid.map_or(Ok(()), |pair| Err(invalid_value(pair, reason)))
    }
}

/// Checks one key and its value on their own.
pub(crate) fn check_setting(owner: Owner, key: &str, value: &str) -> Checked<()> {
    let pair = KeyValue { key, value: value.to_owned(), location: Location::default() };
    let set = |key: &str, value: &str| match owner {
        Owner::Broker => BrokerConfig::of(Profile::Kafka).set(key, value),
        Owner::Topic => TopicConfig::of(Profile::Kafka).set(key, value),
        Owner::Producer => ProducerConfig::of(Profile::Kafka).set(key, value),
        Owner::Consumer => ConsumerConfig::of(Profile::Kafka).set(key, value),
    };
    let set_default =
        |synonym: &Synonym, value: &str| TopicConfig::of(Profile::Kafka).set(synonym.topic, value);
    apply(owner, vec![pair], set, set_default).map(drop)
}

/// Applies a `config` table. The `set` callback receives the keys that the simulator models. The
/// `set_default` callback receives topic defaults that were set using broker-level names.
pub(crate) fn configure<'a>(
    owner: Owner,
    config: At<'a, Config>,
    set: impl FnMut(&str, &str) -> Result<(), ConfigError>,
    set_default: impl FnMut(&'static Synonym, &str) -> Result<(), ConfigError>,
) -> Checked<AppliedConfig<'a>> {
    apply(owner, AppliedConfig::stated(config).pairs, set, set_default)
}

fn apply(
    owner: Owner,
    mut pairs: Vec<KeyValue<'_>>,
    mut set: impl FnMut(&str, &str) -> Result<(), ConfigError>,
    mut set_default: impl FnMut(&'static Synonym, &str) -> Result<(), ConfigError>,
) -> Checked<AppliedConfig<'_>> {
    for pair in &mut pairs {
        pair.value = owner.standard_spelling(pair.key, &pair.value);
    }
    let mut ignored_keys: Vec<String> = Vec::new();
    let mut defaults = Vec::new();
    for pair in &pairs {
        match lookup(owner, pair.key) {
            Lookup::Modelled(_) => {
                owner
                    .check_range(pair.key, &pair.value)
                    .map_err(|reason| invalid_value(pair, &reason))?;
                set(pair.key, &pair.value).map_err(|error| pair.value_error(error.to_string()))?;
            }
            Lookup::TopicDefault(synonym) => defaults.push((synonym, pair)),
            Lookup::Known if ignored_keys.iter().any(|key| key == pair.key) => {}
            Lookup::Known => ignored_keys.push(pair.key.to_owned()),
            Lookup::Unknown(hint) => {
                return Err(pair.location.error_from(unknown_key(owner, pair.key, hint)));
            }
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
    Ok(AppliedConfig { pairs, ignored_keys })
}

pub(crate) fn invalid_value(pair: &KeyValue<'_>, reason: &str) -> Problem {
    pair.value_error(format!("`{}` cannot be `{}`: {reason}", pair.key, pair.value))
}

fn in_topic_units(synonym: &Synonym, pair: &KeyValue<'_>) -> Checked<String> {
    if synonym.factor == 1 || pair.value == "-1" {
        return Ok(pair.value.clone());
    }
    let number =
        pair.value.parse::<u64>().ok().and_then(|number| number.checked_mul(synonym.factor));
    number
        .map(|number| number.to_string())
        .ok_or_else(|| invalid_value(pair, "expected an integer"))
}

/// Like [`Owner::lookup`], but also knows the keys of listeners and of earlier releases.
pub(crate) fn lookup(owner: Owner, key: &str) -> Lookup {
    let is_for_listener = owner == Owner::Broker && is_listener_key(key);
    if is_for_listener || is_timestamp_difference(owner, key) {
        Lookup::Known
    } else {
        owner.lookup(key)
    }
}

pub(crate) fn unknown_key(owner: Owner, key: &str, hint: Hint) -> Problem {
    let message = format!("Kafka has no {} configuration key `{key}`", owner.as_str());
    let error = Problem::new(message).in_key();
    // Clients in other languages write underscores for the dots.
    let dotted = key.replace(['_', '-'], ".");
    let is_client = matches!(owner, Owner::Producer | Owner::Consumer);
    let property = Property::find(&dotted).filter(|it| is_client && it.is_read_by(Some(owner)));
    match (property.and_then(|property| property.java_keys(owner).next()), hint) {
        _ if !matches!(owner.lookup(&dotted), Lookup::Unknown(_)) => error.help(format!("did you mean `{dotted}`?")),
        (Some(java), _) => error.help(format!(
            "this is a key of librdkafka, and a scenario uses the Java client's keys: write `{java}`"
        )),
        (None, _) if property.is_some() => error.help(
            "this is a key of librdkafka that has no equivalent in the simulated Java client: remove it",
        ),
        (None, Hint::Nearest(key)) => error.help(format!("did you mean `{key}`?")),
        (None, Hint::ServerName(key)) => error.help(format!("the broker-level name of this key is `{key}`")),
        (None, Hint::TopicName(key)) => error.help(format!("the topic-level name of this key is `{key}`")),
        (None, Hint::BelongsTo(Owner::Producer)) if owner == Owner::Consumer => error.help(format!(
            "this key belongs in the producer configuration, which for a consumer's output is \
             `processing = {{ writes = {{ topic = \"TOPIC\", config = {{ \"{key}\" = \"VALUE\" }} }} }}`"
        )),
        (None, Hint::BelongsTo(other)) => {
            error.help(format!("this key belongs in the {} configuration", other.as_str()))
        }
        (None, Hint::Nothing) => error,
    }
}
