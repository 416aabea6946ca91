//! Replaces Compose's variables, and reads `.env` files.
//!
//! Compose differs: it replaces an unset variable with an empty string. The shell that runs Compose
//! may set the variable, so the import keeps the placeholder and asks for `--var` if the value
//! matters.

use std::cell::Cell;
use std::rc::Rc;

use tribunal_console::problem::Problem;
use tribunal_core::sorted::SortedMap;

use super::shell::UNKNOWN;
use super::{DEPTH_MAX, Environment};
use crate::import::inventory::{Entry, Location};
use crate::import::variables::{Variables, split_name, up_to_closing_brace};

/// The most text that a project can expand to. Each value also counts as `VALUE_BYTES`.
const EXPANDED_BYTES_MAX: usize = 128 << 20;
const VALUE_BYTES: usize = 64;

/// The variables that a Compose file can refer to.
#[derive(Clone)]
pub(super) struct Scope<'v> {
    user: &'v Variables,
    /// The variables from files, with the highest precedence first.
    layers: Vec<Rc<Environment>>,
    expanded_bytes: Rc<Cell<usize>>,
}

impl<'v> Scope<'v> {
    pub fn new(user: &'v Variables) -> Self {
        Self { user, layers: Vec::new(), expanded_bytes: Rc::default() }
    }

    pub fn with_fallbacks(&self, variables: Environment) -> Self {
        let mut scope = self.clone();
        scope.layers.push(Rc::new(variables));
        scope
    }

    pub fn get(&self, name: &str) -> Option<Entry> {
        match self.user.get(name) {
            Some(value) => Some(Entry::new(name, value, Location::outside_files("--var"))),
            None => self.layers.iter().find_map(|layer| layer.get(name)).cloned(),
        }
    }

    /// Counts `bytes` toward the limit of the project, because variables and `extends` can multiply
    /// a short input.
    pub fn charge(&self, bytes: usize, location: &Location) -> Result<(), Problem> {
        self.expanded_bytes.set(self.expanded_bytes.get() + bytes + VALUE_BYTES);
        if self.expanded_bytes.get() > EXPANDED_BYTES_MAX {
            return Err(location.error(
                "the Compose project expands to more than 128 MiB",
                "import only the services of Kafka",
            ));
        }
        Ok(())
    }

    pub fn entry(&self, key: &str, text: &str, location: Location) -> Result<Entry, Problem> {
        self.entry_with(key, text, location, &SortedMap::new())
    }

    fn entry_with(
        &self,
        key: &str,
        text: &str,
        location: Location,
        earlier: &Environment,
    ) -> Result<Entry, Problem> {
        self.charge(key.len(), &location)?;
        let mut expansion = Expansion {
            scope: self,
            earlier,
            is_command: false,
            entry: Entry::new(key, "", location),
        };
        let value = expansion.expand(text, 0)?.trim().to_owned();
        Ok(Entry { value, ..expansion.entry })
    }

    /// Expands a command. An unset variable becomes [`UNKNOWN`], because the container's shell
    /// never receives the placeholder.
    pub fn command(&self, text: &str, location: Location) -> Result<String, Problem> {
        Expansion {
            scope: self,
            earlier: &SortedMap::new(),
            is_command: true,
            entry: Entry::new("", "", location),
        }
        .expand(text, 0)
    }

    /// Adds the variables of a `.env` file or an `env_file` to `variables`.
    pub fn read_env_file(
        &self,
        text: &str,
        file: &Location,
        variables: &mut Environment,
    ) -> Result<(), Problem> {
        let mut lines = (1..).zip(text.lines());
        while let Some((number, line)) = lines.next() {
            let (line, location) = (line.trim_start(), file.at(number));
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let line = line.strip_prefix("export ").unwrap_or(line);
            let Some((key, value)) = line.split_once(['=', ':']) else {
                if let Some(entry) = self.get(line.trim()) {
                    self.charge(entry.value.len(), &location)?;
                    variables.insert(entry.key.clone(), entry);
                }
                continue;
            };
            let mut chars = value.trim_start().chars();
            let template = match chars.next() {
                Some(quote @ ('"' | '\'')) => {
                    quoted_value(quote, chars.as_str(), lines.by_ref().map(|(_, line)| line))
                        .ok_or_else(|| {
                            location.error(
                                "the quoted value does not end",
                                "add the closing quotation mark",
                            )
                        })?
                }
                _ => value.split(" #").next().unwrap_or_default().to_owned(),
            };
            let entry = self.entry_with(key.trim(), &template, location, variables)?;
            variables.insert(entry.key.clone(), entry);
        }
        Ok(())
    }
}

/// Reads up to the closing quotation mark, and doubles each dollar sign that must not be expanded.
fn quoted_value<'t>(
    quote: char,
    first_line: &'t str,
    next_lines: impl Iterator<Item = &'t str>,
) -> Option<String> {
    let mut value = String::new();
    for line in [first_line].into_iter().chain(next_lines) {
        let mut chars = line.chars();
        while let Some(ch) = chars.next() {
            match ch {
                _ if ch == quote => return Some(value),
                '$' if quote == '\'' => value += "$$",
                '\\' => match chars.next() {
                    Some('$') => value += "$$",
                    Some('n') if quote == '"' => value.push('\n'),
                    Some(next) if next == quote => value.push(next),
                    next => value.extend(['\\'].into_iter().chain(next)),
                },
                _ => value.push(ch),
            }
        }
        value.push('\n');
    }
    None
}

struct Expansion<'s> {
    scope: &'s Scope<'s>,
    /// The preceding variables of the same file, which have the lowest precedence.
    earlier: &'s Environment,
    is_command: bool,
    /// Collects the origin of the value.
    entry: Entry,
}

impl Expansion<'_> {
    fn expand(&mut self, mut rest: &str, depth: usize) -> Result<String, Problem> {
        self.scope.charge(rest.len(), &self.entry.location)?;
        let mut text = String::new();
        while let Some((before, after)) = rest.split_once('$') {
            text += before;
            let (expression, tail) = if let Some(inner) = after.strip_prefix('{') {
                let Some(parts) = up_to_closing_brace(inner).filter(|_| depth < DEPTH_MAX) else {
                    return Ok(text + "$" + after);
                };
                parts
            } else if after.starts_with(|ch: char| ch.is_ascii_alphabetic() || ch == '_') {
                split_name(after)
            } else {
                text.push('$');
                rest = after.strip_prefix('$').unwrap_or(after);
                continue;
            };
            text += &self.replace(expression, text.is_empty() && tail.is_empty(), depth)?;
            rest = tail;
        }
        Ok(text + rest)
    }

    fn replace(
        &mut self,
        expression: &str,
        is_whole_value: bool,
        depth: usize,
    ) -> Result<String, Problem> {
        let (name, modifier) = split_name(expression);
        let variable = self.scope.get(name).or_else(|| self.earlier.get(name).cloned());
        self.scope
            .charge(variable.as_ref().map_or(0, |entry| entry.value.len()), &self.entry.location)?;
        let variable =
            variable.filter(|entry| !(modifier.starts_with(':') && entry.value.is_empty()));
        let mut operand = modifier.strip_prefix(':').unwrap_or(modifier).chars();
        match (operand.next(), variable) {
            (Some('+'), Some(_)) => self.expand(operand.as_str(), depth + 1),
            (Some('+'), None) => Ok(String::new()),
            (Some('-' | '='), None) => {
                self.entry.default_source = Some(name.to_owned());
                self.expand(operand.as_str(), depth + 1)
            }
            (None | Some('-' | '=' | '?'), Some(variable)) => {
                if is_whole_value && variable.location.is_in_file() {
                    (self.entry.location, self.entry.default_source) =
                        (variable.location, variable.default_source);
                }
                Ok(variable.value)
            }
            _ if self.is_command => Ok(UNKNOWN.to_owned()),
            _ => Ok(format!("${{{name}}}")),
        }
    }
}
