//! Declares the options that a command accepts, and parses the options on a command line.

use tribunal_core::config::nearest;

use super::error::CommandError;

/// The options that specify a cluster's address. These options have no effect, because the shell
/// always uses the simulated cluster.
const ADDRESSES: [&str; 2] = ["bootstrap-server", "bootstrap-controller"];

/// The options that a command accepts. Each field is a space-separated list of option names.
#[derive(Clone, Copy, Debug)]
pub(super) struct AllowedOptions {
    /// Options that require a value and can appear at most once.
    pub(super) valued: &'static str,
    /// Options that require a value and can be repeated.
    pub(super) repeated: &'static str,
    /// Options whose value is optional.
    pub(super) optional: &'static str,
    /// Options that take no value.
    pub(super) flags: &'static str,
    /// Options of Kafka's tool that require a value and are accepted but ignored.
    pub(super) ignored: &'static str,
    /// Options of Kafka's tool that the shell rejects as unsupported.
    pub(super) unsupported: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ValueRule {
    Required,
    Optional,
    None,
}

impl AllowedOptions {
    pub(super) const NONE: Self =
        Self { valued: "", repeated: "", optional: "", flags: "", ignored: "", unsupported: "" };

    /// Returns the usage string of each option, for `--help`.
    pub(super) fn usages(&self) -> Vec<String> {
        let usages = |names: &str, value: &str| {
            names.split_whitespace().map(|name| format!("--{name}{value}")).collect::<Vec<_>>()
        };
        let Self { flags, valued, repeated, optional, .. } = self;
        [
            usages(flags, ""),
            usages(valued, " VALUE"),
            usages(repeated, " VALUE"),
            usages(optional, " [VALUE]"),
        ]
        .concat()
    }

    /// Returns the options that have an effect.
    pub(super) fn effective(&self) -> impl Iterator<Item = &'static str> + use<> {
        [self.flags, self.valued, self.repeated, self.optional]
            .into_iter()
            .flat_map(str::split_whitespace)
    }

    /// Returns the options that are accepted but ignored.
    pub(super) fn without_effect(&self) -> impl Iterator<Item = &'static str> + use<> {
        ADDRESSES.into_iter().chain(self.ignored.split_whitespace())
    }

    /// Finds an option by its name or by an unambiguous prefix, as Kafka's tools do.
    fn find(&self, name: &str) -> Result<&'static str, CommandError> {
        let all = || {
            self.effective().chain(self.without_effect()).chain(self.unsupported.split_whitespace())
        };
        // Try an exact match first, because one name can be a prefix of another, as with `--topic`
        // and `--topic-partitions`.
        if let Some(exact) = all().find(|candidate| *candidate == name) {
            return Ok(exact);
        }
        let matches: Vec<_> =
            all().filter(|candidate| !name.is_empty() && candidate.starts_with(name)).collect();
        match matches[..] {
            [only] => Ok(only),
            [] => Err(self.unknown(name)),
            _ => Err(CommandError::invalid(format!(
                "{name} is ambiguous: it matches {}",
                dashed(matches.into_iter())
            ))),
        }
    }

    fn unknown(&self, name: &str) -> CommandError {
        let hint = match nearest(name, self.effective()) {
            // Tutorials for older Kafka releases use these options.
            _ if ["zookeeper", "broker-list"].contains(&name) => {
                "since Kafka 4.0, use --bootstrap-server instead".to_owned()
            }
            Some(suggestion) => format!("did you mean --{suggestion}?"),
            None if self.effective().next().is_none() => "this command has no options".to_owned(),
            None => format!("the options are {}", dashed(self.effective())),
        };
        CommandError::invalid(format!("{name} is not a recognized option: {hint}"))
    }

    fn value_rule(&self, name: &str) -> ValueRule {
        if has_name(self.flags, name) {
            ValueRule::None
        } else if has_name(self.optional, name) {
            ValueRule::Optional
        } else {
            ValueRule::Required
        }
    }
}

/// The parsed arguments that follow the command name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    /// The positional arguments.
    pub(super) words: Vec<String>,
    /// Notes for the user about options that have no effect in the simulator.
    pub(super) notes: Vec<String>,
    /// Whether the line ends with `&`.
    pub(super) in_background: bool,
    values: Vec<(String, String)>,
}

impl Options {
    /// Parses the arguments. Returns an error if an option is unknown, is unsupported or lacks its
    /// value, or if a single-use option is repeated.
    pub(super) fn read(words: &[String], allowed: &AllowedOptions) -> Result<Self, CommandError> {
        let background = words.strip_suffix(&["&".to_owned()]);
        let mut options = Self { in_background: background.is_some(), ..Self::default() };
        let mut rest = background.unwrap_or(words).iter().peekable();
        while let Some(word) = rest.next() {
            let Some(option) = word.strip_prefix("--") else {
                options.words.push(word.clone());
                continue;
            };
            let (name, inline) = match option.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (option, None),
            };
            let name = allowed.find(name)?;
            if has_name(allowed.unsupported, name) {
                return Err(CommandError::invalid(format!(
                    "Kafka's option --{name} is not supported by the simulator"
                )));
            }
            let value = match allowed.value_rule(name) {
                ValueRule::None => Some(String::new()),
                ValueRule::Optional => {
                    // A word that starts with a dash is the next option and not a value. Kafka's
                    // tools use the joptsimple parser, which has the same rule.
                    Some(
                        inline
                            .or_else(|| rest.next_if(|next| !next.starts_with('-')).cloned())
                            .unwrap_or_default(),
                    )
                }
                ValueRule::Required => inline.or_else(|| rest.next().cloned()),
            };
            let value = value.ok_or_else(|| {
                CommandError::invalid(format!("Option {name} requires an argument"))
            })?;
            options.add(name, value, allowed)?;
        }
        Ok(options)
    }

    fn add(
        &mut self,
        name: &'static str,
        value: String,
        allowed: &AllowedOptions,
    ) -> Result<(), CommandError> {
        if ADDRESSES.contains(&name) {
            let note = format!("--{name} has no effect because the cluster runs in this process");
            if !self.notes.contains(&note) {
                self.notes.push(note);
            }
        } else if has_name(allowed.ignored, name) {
            self.notes.push(format!("--{name} has no effect in the simulator"));
        } else if self.has(name)
            && allowed.value_rule(name) != ValueRule::None
            && !has_name(allowed.repeated, name)
        {
            let error_message =
                format!("Found multiple arguments for option {name}, but you asked for only one");
            return Err(CommandError::invalid(error_message));
        } else {
            self.values.push((name.to_owned(), value));
        }
        Ok(())
    }

    /// Returns the positional arguments as string slices, for pattern matching.
    pub(super) fn words(&self) -> Vec<&str> {
        self.words.iter().map(String::as_str).collect()
    }

    /// Rejects every option that is not in `accepted`. Subcommands use this method because they
    /// share one list of options.
    pub(super) fn accept_only(&self, command: &str, accepted: &[&str]) -> Result<(), CommandError> {
        match self.values.iter().find(|(name, _)| !accepted.contains(&name.as_str())) {
            Some((name, _)) => {
                Err(CommandError::invalid(format!("`{command}` does not accept --{name}")))
            }
            None => Ok(()),
        }
    }

    /// Rejects the options in `others` if the option `option_name` is present.
    pub(super) fn reject_with(
        &self,
        option_name: &str,
        others: &[&str],
    ) -> Result<(), CommandError> {
        match others.iter().find(|other| self.has(other)) {
            Some(other) if self.has(option_name) => Err(CommandError::invalid(format!(
                "Option \"[{other}]\" can't be used with option \"[{option_name}]\""
            ))),
            _ => Ok(()),
        }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// Returns an option's value. If the option is repeated, the last value wins.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.values
            .iter()
            .rfind(|(option_name, _)| option_name == name)
            .map(|(_, value)| value.as_str())
    }

    /// Returns all values of an option.
    pub(super) fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.values
            .iter()
            .filter(move |(option_name, _)| option_name == name)
            .map(|(_, value)| value.as_str())
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, CommandError> {
        self.get(name)
            .ok_or_else(|| CommandError::invalid(format!("Missing required argument \"[{name}]\"")))
    }

    /// Parses an option's value as an integer. Returns an error if the value is not an integer or
    /// is out of range for `T`.
    pub(super) fn number<T: std::str::FromStr>(
        &self,
        name: &str,
    ) -> Result<Option<T>, CommandError> {
        let Some(value) = self.get(name) else { return Ok(None) };
        let digits = value.trim_start_matches('-');
        let is_number = !digits.is_empty() && digits.chars().all(|digit| digit.is_ascii_digit());
        let reason = if is_number { "the value is out of range" } else { "expected an integer" };
        let error_message = |_| {
            CommandError::invalid(format!(
                "Cannot parse argument '{value}' of option {name}: {reason}"
            ))
        };
        value.parse().map(Some).map_err(error_message)
    }
}

fn has_name(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|candidate| candidate == name)
}

fn dashed(names: impl Iterator<Item = &'static str>) -> String {
    names.map(|name| format!("--{name}")).collect::<Vec<_>>().join(", ")
}

/// Parses `a=b,c=[d,e]`, which is the format of Kafka's `--add-config` option.
pub(super) fn pairs(text: &str) -> Result<Vec<(String, String)>, CommandError> {
    let pair = |part: &str| {
        let (key, value) = part.split_once('=').ok_or_else(|| {
            let hint =
                "write KEY=VALUE, or KEY=[VALUE1,VALUE2] to group values which contain commas";
            CommandError::invalid(format!("`{part}` is not of the form KEY=VALUE: {hint}"))
        })?;
        Ok((key.trim().to_owned(), without_brackets(value.trim()).to_owned()))
    };
    split_list(text).into_iter().map(pair).collect()
}

fn without_brackets(value: &str) -> &str {
    value.strip_prefix('[').and_then(|value| value.strip_suffix(']')).unwrap_or(value)
}

/// Parses one pair whose value can contain commas, such as `cleanup.policy=compact,delete`.
pub(super) fn one_pair(text: &str) -> Result<(String, String), CommandError> {
    let pair = text.split_once('=').filter(|(key, _)| !key.trim().is_empty());
    let error_message = || CommandError::invalid(format!("`{text}` is not of the form KEY=VALUE"));
    pair.map(|(key, value)| (key.trim().to_owned(), value.trim().to_owned()))
        .ok_or_else(error_message)
}

/// Parses `a=b,c=d`. A list item without `=` is appended to the previous value, as in
/// `cleanup.policy=compact,delete`.
pub(super) fn loose_pairs(text: &str) -> Result<Vec<(String, String)>, CommandError> {
    let mut joined: Vec<String> = Vec::new();
    for part in split_list(text) {
        match joined.last_mut().filter(|_| !part.contains('=')) {
            Some(last) => last.extend([",", part]),
            None => joined.push(part.to_owned()),
        }
    }
    let pairs = joined.iter().map(|part| one_pair(part)).collect::<Result<Vec<_>, _>>()?;
    Ok(pairs.into_iter().map(|(key, value)| (key, without_brackets(&value).to_owned())).collect())
}

/// Splits a list at the commas that are outside brackets, and omits empty parts.
pub(super) fn split_list(text: &str) -> Vec<&str> {
    let mut depth = 0_i32;
    let is_separator = move |ch: char| {
        depth += i32::from(ch == '[') - i32::from(ch == ']');
        ch == ',' && depth <= 0
    };
    text.split(is_separator).map(str::trim).filter(|part| !part.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALLOWED: AllowedOptions = AllowedOptions {
        valued: "topic",
        repeated: "config",
        optional: "state",
        flags: "create",
        ignored: "timeout-ms",
        unsupported: "include",
    };

    fn read(words: &[&str]) -> Result<Options, CommandError> {
        Options::read(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>(), &ALLOWED)
    }

    #[test]
    fn accepts_options_anywhere_and_with_equals() {
        let options =
            read(&["a", "--topic=orders", "--create", "--bootstrap-server", "x:9092", "b"])
                .expect("the options are valid");
        assert_eq!((options.get("topic"), options.has("create")), (Some("orders"), true));
        assert_eq!(options.words, ["a", "b"]);
        assert_eq!(options.notes.len(), 1);
    }

    #[test]
    fn unknown_option_error_suggests_name() {
        assert!(read(&["--topik", "x"]).is_err_and(|error| error.to_string().contains("--topic")));
        assert!(read(&["--topic"]).is_err());
        assert!(
            read(&["--zookeeper", "x"])
                .is_err_and(|error| error.to_string().contains("not a recognized option"))
        );
        assert!(
            read(&["--include", "x"])
                .is_err_and(|error| error.to_string().contains("not supported by the simulator"))
        );
    }

    #[test]
    fn rejects_duplicate_unless_repeatable() {
        assert!(
            read(&["--topic", "a", "--topic", "b"])
                .is_err_and(|error| error.to_string().contains("multiple arguments"))
        );
        assert_eq!(
            read(&["--config", "a=1", "--config", "b=2"])
                .expect("the options are valid")
                .all("config")
                .count(),
            2
        );
    }

    #[test]
    fn accepts_optional_values() {
        let state = |words: &[&str]| {
            read(words).expect("the options are valid").get("state").map(str::to_owned)
        };
        assert_eq!(state(&["--state", "Stable"]).as_deref(), Some("Stable"));
        assert_eq!(state(&["--state", "--create"]).as_deref(), Some(""));
        assert_eq!(
            state(&["--sta"]).as_deref(),
            Some(""),
            "a prefix of the option name is accepted"
        );
    }

    #[test]
    fn bracketed_config_value_may_contain_commas() {
        let pairs = pairs("cleanup.policy=[compact,delete],retention.ms=1000")
            .expect("the key-value pairs are valid");
        assert_eq!(pairs.first().map(|(_, value)| value.as_str()), Some("compact,delete"));
        assert_eq!(pairs.len(), 2);
        assert!(
            super::pairs("cleanup.policy=compact,delete")
                .is_err_and(|error| error.to_string().contains("=["))
        );
        let loose = loose_pairs("cleanup.policy=compact,delete,retention.ms=1000")
            .expect("the key-value pairs are valid");
        assert_eq!(loose, pairs);
    }
}
