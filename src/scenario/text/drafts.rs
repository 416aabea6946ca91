//! Works out what the author of a first draft meant by an unknown key or by a value of the wrong
//! shape, so that the message can show the line to write.

use serde_json::Value as Schema;
use toml_edit::Value;

use super::check::branch;
use super::{Tree, set_path, write};
use crate::fault::kinds::{Ending, FaultKind};
use crate::file::schema::{EXAMPLE, config_owner, properties, strings};
use crate::problem::{Damage, KeyPath, Problem, Step};
use tribunal_model::config::{Lookup, nearest};
use tribunal_model::units;

/// An unknown key, and where it has been moved.
pub(super) struct Move {
    /// The path of the key in the text, relative to the table that was checked.
    from: KeyPath,
    key: String,
    to: Vec<String>,
    is_misspelled: bool,
    pub damage: Damage,
}

/// Removes the unknown keys from a table, and inserts each one where it most likely belongs.
pub(super) fn move_unknown_keys(table: &mut Tree, schema: &Schema, is_root: bool) -> Vec<Move> {
    let mut moves = if is_root { lift_top_level_keys(table, schema) } else { Vec::new() };
    let known = schema.get("properties").unwrap_or(&Schema::Null);
    let unknown = table.iter().map(|(key, _)| key).filter(|key| known.get(key).is_none());
    for key in Vec::from_iter(unknown.map(str::to_owned)) {
        let value = table.remove(&key).expect("the table has the key");
        let similar = nearest(&key, properties(schema).map(|(name, _)| name));
        let is_other_form = similar.is_some_and(|name| stem(name) == stem(&key));
        let intended = other_name(&key, schema).or_else(|| nested_path(&key, table, schema));
        let ending = || ending_key(&value, table, schema).filter(|_| similar.is_none());
        let intended = intended.or_else(ending).filter(|_| !is_other_form);
        let is_misspelled = intended.is_none();
        let to = intended.or(similar.map(|name| vec![name.to_owned()])).unwrap_or_default();
        let path = Vec::from_iter(to.iter().map(String::as_str));
        let fits = |name| known.get(name).and_then(|schema| branch(schema, &value)).is_some();
        let damage = match path[..] {
            [] => Damage::Names,
            [name] if table.contains_key(name) => Damage::Names,
            _ if !is_misspelled || is_other_form => Damage::None,
            [name] if fits(name) => Damage::Entry,
            _ => Damage::Names,
        };
        if damage != Damage::Names {
            complete_parents(table, schema, &path);
            set_path(table, &path, value);
        }
        moves.push(Move { from: vec![key.as_str().into()], key, to, is_misspelled, damage });
    }
    moves
}

/// Ignores the case, the separators and a plural ending.
fn stem(key: &str) -> String {
    key.to_ascii_lowercase().replace(['-', '_', '.'], "").trim_end_matches('s').to_owned()
}

/// A topic has a `name`, but a client or a server has an `id`.
fn other_name(key: &str, schema: &Schema) -> Option<Vec<String>> {
    let names = ["name", "id"];
    let own = strings(schema, "required").into_iter().find(|own| names.contains(own))?;
    names.contains(&key).then(|| vec![own.to_owned()])
}

/// In a fault, an unknown key with a time most likely means the fault's duration.
fn ending_key(value: &Value, table: &Tree, schema: &Schema) -> Option<Vec<String>> {
    units::time(value.as_str().filter(|_| is_fault(schema))?).ok()?;
    let kind = table.iter().find_map(|(key, _)| FaultKind::from_key(key))?;
    Some(vec![kind.ending.key()?.to_owned()])
}

fn is_fault(schema: &Schema) -> bool {
    properties(schema).any(|(key, _)| Ending::KEYS.contains(&key))
}

/// Returns the line with which the schema illustrates a key.
fn example(key: &str, schema: &Schema) -> Option<String> {
    Some(format!("{key} = {}", schema.get(EXAMPLE)?.as_str()?))
}

/// Adds a key's example to a problem in its value, unless the problem already suggests a correction.
pub(super) fn add_example(problem: &mut Problem, key: &str, schema: &Schema) {
    let has_suggestion = problem.damage != Damage::Names
        || problem.help.as_ref().is_some_and(|help| help.ends_with('?'));
    if let Some(line) = example(key, schema).filter(|_| !has_suggestion) {
        let before = problem.help.take().map(|help| help.trim_end_matches('.').to_owned() + "; ");
        problem.help = Some(format!("{}for example: {line}", before.unwrap_or_default()));
    }
}

/// Lists what a table can contain in place of the unknown `key`.
fn valid_keys(key: &str, schema: &Schema) -> String {
    let shares_word =
        |name: &str| name.split('-').any(|word| key.split(['-', '_']).any(|it| it == word));
    let examples = |is_shown: &dyn Fn(&str) -> bool| {
        let shown = properties(schema).filter(|(name, _)| is_shown(name));
        Vec::from_iter(shown.filter_map(|(name, schema)| example(name, schema))).join("; ")
    };
    let keys = Vec::from_iter(properties(schema).map(|(key, _)| format!("`{key}`"))).join(", ");
    match examples(&shares_word) {
        related if !related.is_empty() => format!("write a line such as {related}"),
        _ if is_fault(schema) => format!(
            "a fault has one action, such as {}. The valid keys are {keys}",
            examples(&|_| true)
        ),
        _ => format!("the valid keys are {keys}"),
    }
}

/// Returns the path of a key that belongs in a nested table, such as `rate` or `acks`.
fn nested_path(key: &str, table: &Tree, schema: &Schema) -> Option<Vec<String>> {
    let mut paths = Vec::new();
    collect_paths(key, schema, &mut Vec::new(), &mut paths);
    let shortest = paths.iter().map(Vec::len).min()?;
    paths.retain(|path| path.len() == shortest);
    if paths.len() > 1 {
        paths.retain(|path| path.first().is_some_and(|parent| table.contains_key(parent)));
    }
    <[_; 1]>::try_from(paths).ok().map(|[path]| path)
}

fn collect_paths(
    key: &str,
    table: &Schema,
    parents: &mut Vec<String>,
    paths: &mut Vec<Vec<String>>,
) {
    let dotted = key.replace(['-', '_'], ".");
    if config_owner(table).is_some_and(|owner| !matches!(owner.lookup(&dotted), Lookup::Unknown(_)))
    {
        paths.push([parents.as_slice(), &[dotted]].concat());
    }
    for (name, schema) in properties(table) {
        parents.push(name.to_owned());
        if parents.len() > 1 && name == key.replace('_', "-") {
            paths.push(parents.clone());
        }
        collect_paths(key, schema, parents, paths);
        parents.pop();
    }
}

/// Turns each value on a path that stands for a table into that table.
fn complete_parents(table: &mut Tree, schema: &Schema, path: &[&str]) {
    let [key, rest @ ..] = path else { return };
    let schema = schema.get("properties").and_then(|keys| keys.get(key));
    let Some((value, schema)) = table.get_mut(key).zip(schema) else { return };
    if let Some(whole) = completed(value, schema).filter(|_| !rest.is_empty()) {
        *value = whole;
    }
    if let Value::InlineTable(nested) = value {
        complete_parents(nested, schema, rest);
    }
}

/// In TOML, a key below a header belongs to that table. Moves such a key to the top level if only
/// the top level can have it.
fn lift_top_level_keys(root: &mut Tree, schema: &Schema) -> Vec<Move> {
    let absent = Vec::from_iter(properties(schema).filter(|(key, schema)| {
        let is_table = properties(schema.get("items").unwrap_or(schema)).next().is_some();
        !is_table && !root.contains_key(key)
    }));
    let mut lifted = Vec::new();
    for (name, schema) in properties(schema) {
        let (schema, tables) = match root.get_mut(name) {
            Some(Value::InlineTable(table)) => (schema, vec![(None, table)]),
            Some(Value::Array(list)) => {
                let tables = list.iter_mut().map(Value::as_inline_table_mut).enumerate();
                let tables = tables.filter_map(|(index, table)| Some((Some(index), table?)));
                (schema.get("items").unwrap_or(schema), tables.collect())
            }
            _ => continue,
        };
        let Some(own) = schema.get("properties") else { continue };
        for (index, table) in tables {
            let is_stray = |key: &str| {
                absent.iter().any(|(name, _)| *name == key)
                    && own.get(key).is_none()
                    && key != "name"
            };
            let stray = table.iter().map(|(key, _)| key).filter(|key| is_stray(key));
            for key in Vec::from_iter(stray.map(str::to_owned)) {
                let steps = [Some(name.into()), index.map(Step::Index), Some(key.as_str().into())];
                lifted.push((steps.into_iter().flatten().collect(), table.remove(&key), key));
            }
        }
    }
    let mut moves = Vec::new();
    for (from, value, key) in lifted {
        root.extend(value.map(|value| (key.as_str(), value)));
        let to = vec![key.clone()];
        moves.push(Move { from, key, to, is_misspelled: false, damage: Damage::None });
    }
    moves
}

impl Move {
    /// Returns whether the line that this move suggests contains the value at `path`.
    pub(super) fn shows(&self, path: &[Step]) -> bool {
        let first = self.to.first().filter(|_| !self.is_misspelled);
        first.is_some_and(|first| path.first() == Some(&first.as_str().into()))
    }

    /// Describes the move. `table` contains the moved key.
    pub(super) fn problem(&self, table: &Tree, schema: &Schema, title: &str) -> Problem {
        let key = &self.key;
        let line = |key: &str, table: &Tree| Some(write::pair(key, table.get(key)?));
        let mut message = format!("unknown key `{key}` in {title}");
        let help = match self.to.as_slice() {
            [] => valid_keys(key, schema),
            [name] if self.is_misspelled || self.damage == Damage::Names => {
                format!("did you mean `{name}`?")
            }
            [_] if self.from.len() > 1 => {
                message = format!("`{key}` is a top-level key, but it follows a table header");
                format!("move {} above the first header", line(key, table).unwrap_or_default())
            }
            [first, second, ..] if schema.get("$schema").is_some() => {
                let nested = table.get(first).and_then(Value::as_inline_table);
                let line = nested.and_then(|nested| line(second, nested)).unwrap_or_default();
                format!("write {line} under [{first}]")
            }
            [first, ..] => format!("write {}", line(first, table).unwrap_or_default()),
        };
        Problem { path: self.from.clone(), ..Problem::new(message).in_key().help(help) }
    }
}

/// Returns the list or the table that a single value most likely stands for, such as
/// `{ topic = "payments" }` for `"payments"`.
pub(super) fn completed(value: &Value, schema: &Schema) -> Option<Value> {
    if matches!(value, Value::Array(_)) || branch(schema, value).is_some() {
        return None;
    }
    if let Some(element) = schema.get("items").filter(|_| schema.get("minItems").is_none()) {
        return branch(element, value).map(|_| Value::from_iter([value.clone()]));
    }
    let [key] = strings(schema, "required")[..] else { return None };
    branch(schema.get("properties")?.get(key)?, value)?;
    Some(Value::from_iter([(key, value.clone())]))
}
