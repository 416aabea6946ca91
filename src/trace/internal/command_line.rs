//! A command as a list of arguments, which are quoted only when the command is printed.

use std::borrow::Cow;
use std::fmt::{self, Display};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandLine {
    arguments: Vec<String>,
}

impl CommandLine {
    /// Splits a command that a file stores or that a program has passed to the public API. Returns
    /// an empty command if a quotation is not closed.
    #[must_use]
    pub fn decode(text: &str) -> Self {
        Self { arguments: shlex::split(text).unwrap_or_default() }
    }

    #[must_use]
    pub fn arguments(&self) -> &[String] {
        &self.arguments
    }

    #[must_use]
    pub fn argument(mut self, argument: &str) -> Self {
        self.arguments.push(argument.to_owned());
        self
    }

    /// Adds `--NAME VALUE`.
    #[must_use]
    pub fn option(self, name: &str, value: impl Display) -> Self {
        self.argument(&format!("--{name}")).argument(&value.to_string())
    }

    /// Adds `--NAME VALUE` if there is a value.
    #[must_use]
    pub fn optional(self, name: &str, value: Option<impl Display>) -> Self {
        match value {
            Some(value) => self.option(name, value),
            None => self,
        }
    }

    #[must_use]
    pub fn options(self, options: Vec<(&str, String)>) -> Self {
        options.into_iter().fold(self, |command, (name, value)| command.option(name, value))
    }

    /// Removes every `--set` option for `key`.
    #[must_use]
    pub fn without_setting(self, key: &str) -> Self {
        let mut kept = Vec::new();
        let mut arguments = self.arguments.into_iter().peekable();
        let has_key = |setting: &String| setting.split_once('=').is_some_and(|it| it.0 == key);
        while let Some(argument) = arguments.next() {
            if argument != "--set" || arguments.next_if(has_key).is_none() {
                kept.push(argument);
            }
        }
        Self { arguments: kept }
    }

    /// Adds settings of the form `KEY=VALUE`, each of which replaces the options for its key.
    #[must_use]
    pub fn with_settings(mut self, settings: &[String]) -> Self {
        for setting in settings {
            let key = setting.split_once('=').map_or(setting.as_str(), |(key, _)| key);
            self = self.without_setting(key).option("set", setting);
        }
        self
    }

    /// Returns the arguments as the continuation of a command, with a space before each.
    #[must_use]
    pub fn to_suffix(&self) -> String {
        self.arguments.iter().map(|argument| format!(" {}", quoted(argument))).collect()
    }
}

impl Display for CommandLine {
    /// Writes the command for a POSIX shell. With `{:#}`, each option starts a continuation line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, argument) in self.arguments.iter().enumerate() {
            if f.alternate() && argument.starts_with("--") {
                f.write_str(" \\\n    ")?;
            } else if index > 0 {
                f.write_str(" ")?;
            }
            f.write_str(&quoted(argument))?;
        }
        Ok(())
    }
}

/// Quotes an argument for a shell. Only text that contains a NUL character cannot be quoted, and
/// command-line arguments never contain NUL.
#[must_use]
pub fn quoted(argument: &str) -> Cow<'_, str> {
    // `KEY=VALUE` needs no quoting unless it is the first word of a command.
    let is_plain = |sign: char| sign.is_ascii_alphanumeric() || "-_./=:,@%+".contains(sign);
    if !argument.is_empty() && argument.chars().all(is_plain) {
        return Cow::Borrowed(argument);
    }
    shlex::try_quote(argument).unwrap_or(Cow::Borrowed(argument))
}
