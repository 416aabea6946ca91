//! Merges the definitions of one service, and finds the files that its container mounts.

use std::path::{Path, PathBuf};
use tribunal_core::sorted::{SortedMap, SortedSet};

use tribunal_console::problem::Problem;

use super::interpolation::Scope;
use super::shell::Word;
use super::{Environment, admin};
use crate::import::formats::load_referenced;
use crate::import::formats::yaml::Node;
use crate::import::inventory::{Entry, Inventory, Location};

/// The file that contains a definition.
#[derive(Clone)]
pub(super) struct Origin<'v> {
    pub file: Location,
    /// The base of relative paths.
    pub directory: PathBuf,
    pub scope: Scope<'v>,
}

impl Origin<'_> {
    pub fn text(&self, node: &Node) -> Result<String, Problem> {
        Ok(self.scope.entry("", node.text().unwrap_or_default(), self.file.at(node.line))?.value)
    }

    /// Returns the expanded text at a path of keys, or an empty string.
    pub fn text_at(&self, node: &Node, path: &str) -> Result<String, Problem> {
        node.get(path).map_or(Ok(String::new()), |node| self.text(node))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        let relative = name.strip_prefix("${PWD}/").or(name.strip_prefix("./"));
        self.directory.join(relative.unwrap_or(name))
    }
}

#[derive(Clone)]
pub(super) enum Source {
    Host(PathBuf),
    /// A top-level volume, configuration or secret, as in `volumes/data`.
    Named(String),
    Inline(std::rc::Rc<Word>),
    Memory,
}

pub(super) struct Mount {
    pub source: Source,
    pub location: Location,
}

pub(super) enum MountedFile {
    Absent,
    /// A mount covers the path, but the import cannot read the file.
    Unreadable(Location),
    /// The text of the file, and the location of its first line.
    Read(Word),
}

struct EnvFile {
    path: PathBuf,
    location: Location,
    is_required: bool,
    is_raw: bool,
}

/// The attributes of a service that can affect Kafka.
#[derive(Default)]
pub(super) struct Attributes {
    pub image: String,
    pub is_built: bool,
    pub entrypoint: Vec<Word>,
    pub command: Vec<Word>,
    pub healthcheck: Vec<Word>,
    pub post_start: Vec<Vec<Word>>,
    /// The attributes in which Compose drops a Kafka tool, because the tool follows an unquoted
    /// operator such as `&&`.
    pub truncated: SortedMap<String, Location>,
    pub working_directory: PathBuf,
    pub profiles: Vec<String>,
    pub dependencies: SortedSet<String>,
    pub replicas: Option<Entry>,
    /// The mounts, by their paths in the container.
    pub mounts: SortedMap<PathBuf, Mount>,
    /// The attribute that added each mount, which `!reset` needs.
    mount_attributes: SortedMap<String, Vec<PathBuf>>,
    pub has_foreign_volumes: bool,
    /// The attributes `stop_signal` and `stop_grace_period`.
    pub shutdown: SortedMap<String, Entry>,
    pub environment: Environment,
    /// The variables without a value, which only the shell that runs Compose could set.
    pub unset: SortedMap<String, Location>,
    env_files: Vec<EnvFile>,
    pub missing_env_files: Vec<(PathBuf, Location)>,
}

pub(super) struct Service {
    pub name: String,
    pub location: Location,
    pub attributes: Attributes,
}

/// Returns the items of a list, or a scalar as the only item.
pub(super) fn one_or_more(node: &Node) -> &[Node] {
    if node.text().is_some() { std::slice::from_ref(node) } else { node.items() }
}

pub(super) fn is_reset(node: &Node) -> bool {
    node.tag() == Some("reset")
}

impl Attributes {
    /// Applies a definition on top of the earlier ones.
    pub fn merge(&mut self, definition: &Node, origin: &Origin) -> Result<(), Problem> {
        for (key, node) in definition.entries() {
            origin.scope.charge(node.entries().len() + node.items().len(), &origin.file)?;
            if matches!(node.tag(), Some("reset" | "override")) {
                self.reset(key);
            }
            if !is_reset(node) {
                self.merge_attribute(key, node, origin)?;
            }
        }
        Ok(())
    }

    fn reset(&mut self, key: &str) {
        self.truncated.remove(key);
        self.shutdown.remove(key);
        for target in self.mount_attributes.remove(key).unwrap_or_default() {
            self.mounts.remove(&target);
        }
        match key {
            "image" => self.image.clear(),
            "build" => self.is_built = false,
            "entrypoint" => self.entrypoint.clear(),
            "command" => self.command.clear(),
            "healthcheck" => self.healthcheck.clear(),
            "post_start" => self.post_start.clear(),
            "working_dir" => self.working_directory.clear(),
            "profiles" => self.profiles.clear(),
            "depends_on" => self.dependencies.clear(),
            "deploy" | "scale" => self.replicas = None,
            "environment" => (self.environment, self.unset) = Default::default(),
            "env_file" => self.env_files.clear(),
            _ => {}
        }
    }

    fn merge_attribute(&mut self, key: &str, node: &Node, origin: &Origin) -> Result<(), Problem> {
        match key {
            "image" => self.image = origin.text(node)?.to_lowercase(),
            "build" => self.is_built = true,
            "volumes_from" => self.has_foreign_volumes = true,
            "stop_signal" | "stop_grace_period" => {
                let entry = Entry::new(key, &origin.text(node)?, origin.file.at(node.line));
                self.shutdown.insert(key.to_owned(), entry);
            }
            "working_dir" => self.working_directory = origin.text(node)?.into(),
            "entrypoint" => self.entrypoint = self.arguments(key, node, origin)?,
            "command" => self.command = self.arguments(key, node, origin)?,
            "environment" => self.merge_environment(node, origin)?,
            "healthcheck" if node.text_at("disable") == Some("true") => self.healthcheck.clear(),
            "healthcheck" => {
                let Some(test) = node.get("test") else { return Ok(()) };
                let mut words = expand_words(test, origin)?;
                let uses_shell = words.first().is_some_and(|word| word.text != "CMD");
                words.retain(|word| word.text != "CMD" && word.text != "CMD-SHELL");
                let shell = ["sh", "-c"].map(|text| Word::new(text, &origin.file.at(test.line)));
                self.healthcheck = shell.into_iter().filter(|_| uses_shell).chain(words).collect();
            }
            "post_start" => {
                for command in node.items().iter().filter_map(|hook| hook.get("command")) {
                    let arguments = self.arguments(key, command, origin)?;
                    self.post_start.push(arguments);
                }
            }
            "profiles" => {
                for item in one_or_more(node) {
                    self.profiles.push(origin.text(item)?);
                }
            }
            "depends_on" => {
                let mapped = node.entries().iter().map(|(name, _)| name.as_str());
                for name in mapped.chain(node.items().iter().filter_map(Node::text)) {
                    self.dependencies
                        .insert(origin.scope.entry("", name, origin.file.at(node.line))?.value);
                }
            }
            "deploy" | "scale" => {
                let count = node.get("replicas").unwrap_or(node);
                if is_reset(count) {
                    self.replicas = None;
                } else if let Some(text) = count.text() {
                    self.replicas =
                        Some(origin.scope.entry("replicas", text, origin.file.at(count.line))?);
                }
            }
            "env_file" => {
                for item in one_or_more(node) {
                    self.env_files.push(EnvFile {
                        path: origin.path(&origin.text(item.get("path").unwrap_or(item))?),
                        location: origin.file.at(item.line),
                        is_required: item.text_at("required") != Some("false"),
                        is_raw: item.text_at("format") == Some("raw"),
                    });
                }
            }
            "volumes" | "tmpfs" | "configs" | "secrets" => {
                for item in one_or_more(node) {
                    let (target, source) = parse_mount(key, item, origin)?;
                    self.mount_attributes.entry(key.to_owned()).or_default().push(target.clone());
                    self.mounts
                        .insert(target, Mount { source, location: origin.file.at(item.line) });
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn arguments(&mut self, key: &str, node: &Node, origin: &Origin) -> Result<Vec<Word>, Problem> {
        self.truncated.remove(key);
        let words = expand_words(node, origin)?;
        let Some(command) = words.first().filter(|_| node.text().is_some()) else {
            return Ok(words);
        };
        let (arguments, dropped) = split_command(command);
        if admin::mentions_change(dropped) {
            self.truncated.insert(key.to_owned(), command.location.clone());
        }
        Ok(arguments)
    }

    fn merge_environment(&mut self, node: &Node, origin: &Origin) -> Result<(), Problem> {
        let mut variables = Vec::new();
        for (key, value) in node.entries() {
            variables.push((key.clone(), number(value).or_else(|| value.joined(",")), value));
        }
        for item in node.items() {
            let mut text = item.text().unwrap_or_default().to_owned();
            if text.split('=').next().is_some_and(|key| key.contains('$')) {
                text = origin.text(item)?.replace('$', "$$");
            }
            let (key, value) = text
                .split_once('=')
                .map_or((&*text, None), |(key, value)| (key, Some(value.to_owned())));
            variables.push((key.trim().to_owned(), value, item));
        }
        for (key, value, node) in variables {
            let location = origin.file.at(node.line);
            origin.scope.charge(key.len(), &location)?;
            self.environment.remove(&key);
            self.unset.remove(&key);
            match value.or_else(|| origin.scope.get(&key).map(|_| format!("${{{key}}}"))) {
                _ if is_reset(node) => {}
                Some(value) => {
                    _ = self
                        .environment
                        .insert(key.clone(), origin.scope.entry(&key, &value, location)?);
                }
                None => _ = self.unset.insert(key, location),
            }
        }
        Ok(())
    }

    /// Adds the variables of `env_file`, which `environment` overrides.
    pub fn read_env_files(
        &mut self,
        scope: &Scope,
        inventory: &mut Inventory,
    ) -> Result<(), Problem> {
        let scope = scope.with_fallbacks(self.environment.clone());
        let mut variables = Environment::new();
        for EnvFile { path, location, is_required, is_raw } in std::mem::take(&mut self.env_files) {
            match load_referenced(&path, "environment file", &location, inventory)? {
                Some((text, file)) if is_raw => {
                    for (number, line) in (1..).zip(text.lines()) {
                        if let Some((key, value)) =
                            line.trim().split_once('=').filter(|(key, _)| !key.starts_with('#'))
                        {
                            variables
                                .insert(key.to_owned(), Entry::new(key, value, file.at(number)));
                        }
                    }
                }
                Some((text, file)) => scope.read_env_file(&text, &file, &mut variables)?,
                None if is_required => self.missing_env_files.push((path, location)),
                None => {}
            }
        }
        variables.retain(|key, _| !self.unset.contains_key(key));
        variables.append(&mut self.environment);
        self.environment = variables;
        Ok(())
    }

    /// Returns the innermost mount that contains a path in the container.
    pub fn mount_for(&self, path: &Path) -> Option<(&PathBuf, &Mount)> {
        path.ancestors().take(super::DEPTH_MAX).find_map(|parent| self.mounts.get_key_value(parent))
    }

    /// Reads the file at a path in the container.
    pub fn read_mounted(
        &self,
        path: &Path,
        kind: &'static str,
        inventory: &mut Inventory,
    ) -> MountedFile {
        let Some((target, mount)) = self.mount_for(path) else { return MountedFile::Absent };
        let unreadable = MountedFile::Unreadable(mount.location.clone());
        let relative = path.strip_prefix(target).unwrap_or(path);
        match &mount.source {
            Source::Inline(contents) => MountedFile::Read(Word::clone(contents)),
            Source::Host(host) => {
                let file = if target == path { host.clone() } else { host.join(relative) };
                match load_referenced(&file, kind, &mount.location, inventory) {
                    Ok(Some((text, location))) => MountedFile::Read(Word { text, location }),
                    Ok(None) if target != path && host.is_dir() && !file.exists() => {
                        MountedFile::Absent
                    }
                    _ => unreadable,
                }
            }
            Source::Named(_) => unreadable,
            Source::Memory => MountedFile::Absent,
        }
    }
}

/// Converts an unquoted YAML number such as `60_000` to the decimal form that Compose passes on.
fn number(node: &Node) -> Option<String> {
    let digits = node
        .text()
        .filter(|text| node.is_plain() && text.starts_with(|ch: char| ch.is_ascii_digit()))?
        .replace('_', "");
    let number = match digits.strip_prefix("0x") {
        Some(hexadecimal) => u64::from_str_radix(hexadecimal, 16),
        None if digits.starts_with('0') => u64::from_str_radix(&digits, 8),
        None => digits.strip_suffix(".0").unwrap_or(&digits).parse(),
    };
    Some(number.ok()?.to_string())
}

fn parse_mount(
    attribute: &str,
    item: &Node,
    origin: &Origin,
) -> Result<(PathBuf, Source), Problem> {
    let short = origin.text(item)?;
    let mut parts = short.split(':').map(str::to_owned);
    let (name, target) = if item.text().is_some() {
        (parts.next().unwrap_or_default(), parts.next().unwrap_or_default())
    } else {
        (origin.text_at(item, "source")?, origin.text_at(item, "target")?)
    };
    let kind = origin.text_at(item, "type")?;
    let source = if attribute == "tmpfs" || kind == "tmpfs" {
        Source::Memory
    } else if kind == "bind" || !target.is_empty() && name.starts_with(['.', '/', '~', '$']) {
        Source::Host(origin.path(&name))
    } else {
        Source::Named(format!("{attribute}/{name}"))
    };
    let root = Path::new(if attribute == "secrets" { "/run/secrets" } else { "/" });
    Ok((root.join(if attribute == "tmpfs" || target.is_empty() { name } else { target }), source))
}

pub(super) fn expand_words(node: &Node, origin: &Origin) -> Result<Vec<Word>, Problem> {
    let mut words = Vec::new();
    for item in one_or_more(node) {
        // The text of a block starts on the line after its `|` or `>`.
        let is_block = item.text().is_some_and(|text| text.contains('\n'));
        let location = origin.file.at(item.line + usize::from(is_block));
        words.push(Word {
            text: origin.scope.command(item.text().unwrap_or_default(), location.clone())?,
            location,
        });
    }
    Ok(words)
}

/// Splits a command as Compose does, and also returns the text that Compose drops. No shell is
/// involved: a line break only separates arguments, a backslash escapes any character even in
/// double quotes, and an unquoted operator ends the command.
fn split_command(command: &Word) -> (Vec<Word>, &str) {
    let (mut words, mut current, mut quote) = (Vec::new(), None::<Word>, None);
    let mut line = command.location.line;
    let mut chars = command.text.chars();
    while let Some(mut ch) = chars.next() {
        if quote.is_none() && ";&|<>".contains(ch) {
            break;
        }
        if quote.is_none() && ch.is_whitespace() {
            words.extend(current.take());
        } else {
            let word = current.get_or_insert_with(|| Word::new("", &command.location.at(line)));
            match ch {
                '\\' if quote != Some('\'') => {
                    ch = chars.next().unwrap_or(' ');
                    word.text.push(ch);
                }
                '"' | '\'' if quote.is_none() => quote = Some(ch),
                _ if quote == Some(ch) => quote = None,
                _ => word.text.push(ch),
            }
        }
        line += usize::from(ch == '\n');
    }
    words.extend(current);
    (words, chars.as_str())
}
