//! Parses `--property NAME=VALUE` options and properties files, which configure the clients and
//! formatters of Kafka's console tools.

use std::fs::File;

use tribunal_core::config::{
    ConfigError, ConsumerConfig, Hint, Lookup, Owner, ProducerConfig, Profile,
};
use tribunal_files::read_properties;

use super::error::CommandError;
use super::options::Options;

/// The maximum size of a properties file, in bytes.
const FILE_MAX: u64 = 1 << 20;

/// The properties for a message formatter or a line reader.
pub(super) struct Properties {
    entries: Vec<(String, String)>,
}

impl Properties {
    /// Collects the properties from the options in `names`. Returns an error if a value is not of
    /// the form NAME=VALUE.
    pub(super) fn read(options: &Options, names: &[&str]) -> Result<Self, CommandError> {
        let mut entries = Vec::new();
        for pair in names.iter().flat_map(|name| options.all(name)) {
            let error_message =
                || CommandError::invalid(format!("`{pair}` is not of the form NAME=VALUE"));
            let (name, value) = pair.split_once('=').ok_or_else(error_message)?;
            entries.push((name.to_owned(), value.to_owned()));
        }
        Ok(Self { entries })
    }

    /// Adds default properties, which the properties on the command line override.
    pub(super) fn add_defaults(&mut self, defaults: Vec<(String, String)>) {
        self.entries.splice(0..0, defaults);
    }

    /// Removes a property and returns its value. If the property is repeated, the last value wins.
    pub(super) fn take(&mut self, name: &str) -> Option<String> {
        let value =
            self.entries.iter().rfind(|(key, _)| key == name).map(|(_, value)| value.clone());
        self.entries.retain(|(key, _)| key != name);
        value
    }

    pub(super) fn take_or(&mut self, name: &str, default: &str) -> String {
        self.take(name).unwrap_or_else(|| default.to_owned())
    }

    /// Removes a boolean property and returns its value. As in Kafka, any value other than `true`
    /// is false.
    pub(super) fn take_bool(&mut self, name: &str, default: bool) -> bool {
        self.take(name).map_or(default, |value| value.trim().eq_ignore_ascii_case("true"))
    }

    /// Adds a note for each property that was not used.
    pub(super) fn note_unused(self, options: &mut Options) {
        options.notes.extend(
            self.entries
                .into_iter()
                .map(|(name, _)| format!("{name} has no effect in the simulator")),
        );
    }
}

/// The configuration of a producer or a consumer. Each key occurs once.
pub(super) struct ClientConfig {
    owner: Owner,
    pairs: Vec<(String, String)>,
}

impl ClientConfig {
    /// Reads `--command-config FILE` and `--command-property KEY=VALUE`, with the latter taking
    /// precedence. `old_names` contains the deprecated names of these two options.
    pub(super) fn read(
        owner: Owner,
        options: &mut Options,
        old_names: [&str; 2],
    ) -> Result<Self, CommandError> {
        let [old_file, old_property] = old_names;
        for (old, new) in [(old_file, "command-config"), (old_property, "command-property")] {
            if options.has(old) {
                let note = format!(
                    "--{old} is deprecated and will be removed in a future version. Use --{new} \
                     instead."
                );
                options.notes.push(note);
            }
        }
        let mut config = Self { owner, pairs: Vec::new() };
        // Apply the file first, so that properties on the command line override it.
        for file in [old_file, "command-config"].into_iter().filter_map(|name| options.get(name)) {
            properties_file(file)?.iter().for_each(|(key, value)| config.set(key, value));
        }
        for (key, value) in Properties::read(options, &[old_property, "command-property"])?.entries
        {
            config.set(&key, &value);
        }
        Ok(config)
    }

    pub(super) fn set(&mut self, key: &str, value: &str) {
        self.take(key);
        self.pairs.push((key.to_owned(), value.to_owned()));
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.pairs.iter().any(|(candidate, _)| candidate == key)
    }

    pub(super) fn take(&mut self, key: &str) -> Option<String> {
        let index = self.pairs.iter().position(|(candidate, _)| candidate == key)?;
        Some(self.pairs.remove(index).1)
    }

    /// Returns the settings that the simulator models, and adds a note for every other setting.
    /// Returns an error if a value is invalid.
    pub(super) fn validated(
        self,
        options: &mut Options,
    ) -> Result<Vec<(String, String)>, CommandError> {
        let mut validated = Vec::new();
        for (key, value) in self.pairs {
            match self.owner.lookup(&key) {
                Lookup::Modelled(_) => {
                    check(self.owner, &key, &value)?;
                    validated.push((key, value));
                }
                Lookup::Known | Lookup::TopicDefault(_) => {
                    // The shell sends records uncompressed, but it rejects an unknown codec as
                    // Kafka's tool does.
                    if key == "compression.type"
                        && !["none", "gzip", "snappy", "lz4", "zstd"].contains(&value.as_str())
                    {
                        return Err(invalid(
                            &key,
                            &value,
                            "String must be one of: none, gzip, snappy, lz4, zstd",
                        ));
                    }
                    options.notes.push(format!("{key} has no effect in the simulator"));
                }
                // Kafka's clients also accept unknown configuration keys and only log a warning.
                Lookup::Unknown(hint) => {
                    let hint = if let Hint::Nearest(suggestion) = hint {
                        format!("; did you mean {suggestion}?")
                    } else {
                        String::new()
                    };
                    options.notes.push(format!(
                        "ignoring unknown {} configuration key {key}{hint}",
                        self.owner.as_str()
                    ));
                }
            }
        }
        Ok(validated)
    }
}

fn check(owner: Owner, key: &str, value: &str) -> Result<(), CommandError> {
    let set = match owner {
        Owner::Producer => ProducerConfig::of(Profile::Kafka).set(key, value),
        Owner::Consumer => ConsumerConfig::of(Profile::Kafka).set(key, value),
        Owner::Broker | Owner::Topic => Ok(()),
    };
    let reason = match set {
        Err(ConfigError::BadValue { why: reason, .. }) => Some(reason),
        Err(ConfigError::UnknownKey(_)) | Ok(()) => owner.check_range(key, value).err(),
    };
    reason.map_or(Ok(()), |reason| Err(invalid(key, value, &reason)))
}

fn invalid(key: &str, value: &str, reason: &str) -> CommandError {
    CommandError::invalid(format!("Invalid value {value} for configuration {key}: {reason}"))
}

/// Reads a Java properties file. Each line is `key=value`, `key: value`, or a comment that starts
/// with `#` or `!`.
pub(super) fn properties_file(name: &str) -> Result<Vec<(String, String)>, CommandError> {
    let text = File::open(name).and_then(|file| read_properties(file, FILE_MAX));
    let text =
        text.map_err(|error| CommandError::invalid(format!("cannot read {name}: {error}")))?;
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with(['#', '!']));
    let pair = |line: &str| {
        let (key, value) = line.split_once(['=', ':']).unwrap_or((line, ""));
        (key.trim().to_owned(), value.trim().to_owned())
    };
    Ok(lines.map(pair).collect())
}

/// Rejects a command that uses both the old name and the new name of an option.
pub(super) fn reject_both(options: &Options, renamed: &[[&str; 2]]) -> Result<(), CommandError> {
    match renamed.iter().find(|[option, other]| options.has(option) && options.has(other)) {
        Some([option, other]) => Err(CommandError::invalid(format!(
            "Options --{option} and --{other} cannot be specified together."
        ))),
        None => Ok(()),
    }
}
