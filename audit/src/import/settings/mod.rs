//! Decides which configuration keys reach the scenario, and validates their values.

pub(super) mod unmodeled;
pub(super) mod weakest;

use tribunal_console::problem::Problem;
use tribunal_core::config::{
    BrokerConfig, ConfigError, ConsumerConfig, Owner, ProducerConfig, Profile, Release,
    TopicConfig, known,
};
use tribunal_core::scenario::file::{self, Config};
use tribunal_core::sorted::{SortedMap, StableSort};

use super::inventory::Entry;
use super::notes::Notes;
use super::variables::{Placeholder, placeholder_in};

/// The simulated keys that concern authentication and authorization, which an import leaves out.
const SECURITY_KEYS: [&str; 5] = [
    "authorizer.class.name",
    "super.users",
    "allow.everyone.if.no.acl.found",
    "connections.max.reauth.ms",
    "connection.failed.authentication.delay.ms",
];

/// The keys whose values are arbitrary names. Any name gives the same result.
pub(super) const NAME_VALUED_KEYS: [&str; 4] =
    ["group.id", "group.instance.id", "transactional.id", "client.rack"];

/// The validated settings of a server, a topic or a client. A broker's topic default is stored
/// under the name of the topic key, so that `log.retention.hours` and `log.retention.ms` are
/// recognized as the same setting.
pub(super) type Settings = SortedMap<&'static str, Setting>;

#[derive(Clone, Debug)]
pub(super) struct Setting {
    pub entry: Entry,
    /// The value in a form that can be compared.
    pub canonical: String,
}

impl Setting {
    /// Creates a setting from a value that is already valid and canonical.
    pub fn new(entry: Entry) -> Self {
        Self { canonical: entry.value.clone(), entry }
    }

    pub fn number(&self) -> Option<u32> {
        self.canonical.parse().ok()
    }
}

/// Records the source of each setting. `prefix` is the start of its key for `--set`, such as
/// `producer.shop.`.
pub(super) fn add_sources(prefix: &str, settings: &Settings, notes: &mut Notes) {
    for (name, setting) in settings {
        notes.add_source(format!("{prefix}{name}"), &setting.entry.location);
    }
}

/// Validates the keys that the simulator models, and lists all other keys as gaps or as having no
/// effect.
pub(super) fn accept(
    owner: Owner,
    entries: &[Entry],
    notes: &mut Notes,
) -> Result<Settings, Problem> {
    let latest: SortedMap<&str, &Entry> =
        entries.iter().map(|entry| (entry.key.as_str(), entry)).collect();
    let mut accepted = Vec::new();
    for entry in entries {
        let winner = latest.get(entry.key.as_str()).filter(|winner| !std::ptr::eq(**winner, entry));
        let rank = owner.synonyms().iter().position(|synonym| synonym.server == entry.key);
        let synonym = rank.and_then(|rank| owner.synonyms().get(rank));
        let name = owner
            .keys()
            .iter()
            .map(|key| key.name)
            .find(|name| *name == entry.key)
            .or(synonym.map(|synonym| synonym.topic));
        let is_single_directory = entry.key == "log.dirs" && !entry.value.contains(',');
        let Some(name) = name.filter(|name| !SECURITY_KEYS.contains(name) && !is_single_directory)
        else {
            if winner.is_none() {
                unmodeled::report(owner, entry, notes);
            }
            continue;
        };
        if let Some(winner) = winner {
            if winner.value != entry.value {
                notes.assume(format!(
                    "{}: `{}` is set again at {}, and that value applies.",
                    entry.location, entry.key, winner.location
                ));
            }
            continue;
        }
        let (checked_as, factor) =
            synonym.map_or((owner, 1), |synonym| (Owner::Topic, synonym.factor));
        accepted.extend(
            validate(checked_as, name, factor, entry, notes)?.map(|setting| (rank, name, setting)),
        );
        notes.add_used(&entry.location, &entry.key);
    }
    // The later synonym takes precedence, as `log.retention.ms` does over `log.retention.hours`.
    accepted.stable_sort_by_key(|(rank, ..)| *rank);
    Ok(accepted.into_iter().map(|(_, name, setting)| (name, setting)).collect())
}

/// Returns whether a text contains a word that is typical of the name of a secret.
#[must_use]
pub fn mentions_secret(text: &str) -> bool {
    let lowercase = text.to_lowercase();
    ["passw", "passphrase", "secret", "jaas", "token", "credential", "user.info", "key"]
        .iter()
        .any(|word| lowercase.contains(word))
}

/// Returns an entry whose value is safe to print. A broken escape or indentation can join a
/// password to the value in any format.
pub(super) fn without_secret(entry: &Entry) -> Entry {
    let has_secret = entry
        .value
        .rsplit_once(['=', ' ', '\n'])
        .is_some_and(|(before, _)| mentions_secret(before));
    Entry {
        value: if has_secret { known::HIDDEN.to_owned() } else { entry.value.clone() },
        ..entry.clone()
    }
}

/// Returns the error for a value that still has a placeholder.
pub(super) fn placeholder_error(entry: &Entry) -> Option<Problem> {
    let Entry { key, location, .. } = entry;
    Some(match placeholder_in(&entry.value)? {
        Placeholder::Variable(name) => location.error(
            format!("`{key}` has the unresolved placeholder ${{{name}}}"),
            format!("pass its value with --var {name}=VALUE"),
        ),
        Placeholder::Template => location.error(
            format!("`{key}` has a placeholder instead of a value"),
            "render the template, or write the value into the file",
        ),
    })
}

/// Parses a count, such as the number of partitions or replicas.
pub(super) fn parse_count(entry: &Entry, notes: &mut Notes) -> Result<u32, Problem> {
    note_default(entry, notes);
    let invalid = || {
        entry
            .location
            .error(format!("`{}` is not a positive integer", entry.key), "correct the value")
    };
    entry
        .value
        .parse()
        .ok()
        .filter(|count| *count > 0)
        .ok_or_else(|| placeholder_error(entry).unwrap_or_else(invalid))
}

fn note_default(entry: &Entry, notes: &mut Notes) {
    if let Some(name) = &entry.default_source {
        notes.assume(format!(
            "{}: `{}` has the default of ${{{name}}}. Use --var {name}=VALUE for another value.",
            entry.location, entry.key
        ));
    }
}

/// Validates the value of the key `name`. `factor` converts the entry's unit to the unit of that
/// key. Returns `None` if the simulator must use its default instead.
fn validate(
    owner: Owner,
    name: &'static str,
    factor: u64,
    entry: &Entry,
    notes: &mut Notes,
) -> Result<Option<Setting>, Problem> {
    let mut entry = without_secret(entry);
    let (key, location) = (entry.key.clone(), entry.location.clone());
    if NAME_VALUED_KEYS.contains(&name) || name == "log.dirs" {
        entry.value = match name {
            "log.dirs" => (1..=entry.value.split(',').count().min(8))
                .map(|disk| format!("/disk{disk}"))
                .collect::<Vec<_>>()
                .join(","),
            _ if placeholder_in(&entry.value).is_some() => "example".to_owned(),
            _ => entry.value,
        };
    } else if let Some(problem) = placeholder_error(&entry) {
        return Err(problem);
    } else {
        note_default(&entry, notes);
    }
    let row = || known::rows(owner).find(|row| row.name == name);
    if entry.value.is_empty() && name != "cleanup.policy" {
        if name == "acks"
            || row().is_some_and(|row| {
                ["boolean", "short", "int", "long", "double"].contains(&row.kind)
            })
        {
            notes.add_gap(
                &location,
                &key,
                "The value is empty, which Kafka rejects, and the scenario has the default. Set a \
                 value.",
            );
        } else {
            notes.assume(format!("{location}: `{key}` is empty, so its default applies."));
        }
        return Ok(None);
    }
    let mut value = entry.value.clone();
    if let (Ok(number), Some((low, high))) = (value.parse::<i64>(), owner.range(name)) {
        let scaled = number.saturating_mul(i64::try_from(factor).unwrap_or(1));
        let kafka_low = || {
            row()
                .and_then(|row| row.range.strip_prefix('[')?.split(',').next()?.parse::<i64>().ok())
        };
        // The simulator has a narrower range than Kafka for a few keys. For example, it needs a
        // backoff of at least 1 ms.
        let is_valid_in_kafka = scaled <= high
            && (scaled >= low || kafka_low().is_none_or(|min| scaled >= min) || low == -1);
        value = if is_valid_in_kafka { scaled.max(low) } else { scaled }.to_string();
        if is_valid_in_kafka && scaled < low {
            let in_same_unit = owner
                .range(name)
                .and(Owner::Broker.synonyms().iter().rfind(|it| it.topic == name && factor > 1));
            (entry.key, entry.value) = (
                in_same_unit.map_or(key.clone(), |synonym| synonym.server.to_owned()),
                value.clone(),
            );
            if low != -1 {
                notes.assume(format!(
                    "{location}: `{key}` is {low}, which is the lowest value that the simulator \
                     supports."
                ));
            }
        }
    }
    let parsed = canonical(owner, name, &value).or_else(|reason| {
        // Kafka ignores the case of booleans and of most words.
        entry.value = entry.value.to_lowercase();
        canonical(owner, name, &entry.value).map_err(|_| reason)
    });
    match parsed {
        Ok(canonical) => Ok(Some(Setting { entry, canonical })),
        Err(reason) if value.ends_with(known::HIDDEN) => Err(location.error(
            format!("`{key}` is invalid: {reason}"),
            "remove the backslash or the indentation that joins the next line to this value",
        )),
        Err(_) if name.ends_with(".class") || name.contains("assign") => {
            notes.add_gap(
                &location,
                &key,
                "The simulator cannot run this class and uses the default, so consumers can \
                 behave differently.",
            );
            Ok(None)
        }
        Err(reason) if value.contains('#') => Err(location.error(
            format!("`{key}` is invalid: {reason}"),
            "move the comment to a separate line, because Kafka reads it as a part of the value",
        )),
        Err(reason) => Err(location.error(
            format!("`{key}` is invalid: {reason}"),
            "correct the value, which Kafka would also reject",
        )),
    }
}

fn canonical(owner: Owner, key: &str, value: &str) -> Result<String, String> {
    macro_rules! through {
        ($config:ty) => {{
            let mut config = <$config>::of(Profile::Kafka);
            config.set(key, value).map(|()| config.get(key).unwrap_or_default())
        }};
    }
    let value = &owner.standard_spelling(key, value);
    owner.check_range(key, value)?;
    let parsed = match owner {
        Owner::Broker => through!(BrokerConfig),
        Owner::Topic => through!(TopicConfig),
        Owner::Producer => through!(ProducerConfig),
        Owner::Consumer => through!(ConsumerConfig),
    };
    parsed.map_err(|error| {
        if let ConfigError::BadValue { why: reason, .. } = error {
            reason
        } else {
            error.to_string()
        }
    })
}

/// Adds `additional` to `settings`. Returns an error if both set a key to different values.
/// `subject` names what they describe.
pub(super) fn merge(
    settings: &mut Settings,
    additional: Settings,
    subject: &str,
) -> Result<(), Problem> {
    for (name, setting) in additional {
        if let Some(existing) =
            settings.get(name).filter(|existing| existing.canonical != setting.canonical)
        {
            return Err(conflict_error(&existing.entry, &setting.entry, subject));
        }
        settings.insert(name, setting);
    }
    Ok(())
}

pub(super) fn conflict_error(first: &Entry, second: &Entry, subject: &str) -> Problem {
    let message = format!(
        "`{}` is {} for {subject}, but {} sets `{}` to {}",
        second.key, second.value, first.location, first.key, first.value
    );
    second
        .location
        .error(message, "correct one of the values, or leave out the file that is outdated")
}

/// Removes the settings whose values equal the defaults of every release, which keeps the scenario
/// short.
pub(super) fn without_defaults(owner: Owner, settings: &mut Settings) {
    settings.retain(|name, setting| {
        name.starts_with("auto.create") || !is_constant_default(owner, name, &setting.canonical)
    });
}

/// Returns whether a value is the default of a key in every release.
pub(super) fn is_constant_default(owner: Owner, name: &str, value: &str) -> bool {
    let owners = [owner, Owner::Topic];
    let mut release_defaults =
        owners.into_iter().flat_map(|owner| Release::latest().defaults(owner, Profile::Kafka));
    let mut keys = owners.into_iter().flat_map(Owner::keys);
    release_defaults.all(|(key, _)| key != name)
        && keys.any(|key| key.name == name && key.kafka == value)
}

/// Returns the settings as a `config` table, with the keys and the values that the files use.
pub(super) fn to_config(settings: &Settings) -> Config {
    file::config(settings.values().map(|Setting { entry, .. }| (&entry.key, &entry.value)))
}
