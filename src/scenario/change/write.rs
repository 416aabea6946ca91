//! Writes changes into a scenario's value.

use std::collections::BTreeSet;

use serde_json::Value as Schema;
use toml_edit::Value;

use super::conflicts::remove_conflicts;
use super::{Change, Faults, Key, Scope};
use crate::file::schema::{SCHEMA, property};
use crate::file::{FaultEntry, Scalar, ScenarioFile};
use crate::problem::{Checked, KeyPath, Problem, Step};
use crate::resolve::client_names::names_of;
use crate::text::check::{branch, check};
use crate::text::{Tree, from_tree, set_path, table_mut, to_tree};

/// What a list of changes has done to a value.
pub(crate) struct Applied {
    /// The path of the key that each change has set or removed.
    pub written: Vec<KeyPath>,
    /// The original index of each fault that remains.
    pub kept_faults: Vec<usize>,
}

impl Applied {
    /// Attributes a problem of the changed value to the change that causes it. Any other problem gets
    /// its path in the original value.
    pub(crate) fn blame(&self, mut problem: Problem) -> Problem {
        // A problem of a nested table, such as `load`, concerns all of its keys.
        let is_nested = problem.path.len() > 2;
        let is_cause = |path: &KeyPath| {
            !path.is_empty()
                && (problem.path.starts_with(path)
                    || (is_nested && path.starts_with(&problem.path)))
        };
        let cause = self.written.iter().rposition(is_cause);
        problem.setting = cause.and_then(|index| index.try_into().ok());
        if problem.is_under("faults")
            && let Some(Step::Index(index)) = problem.path.get_mut(1)
        {
            *index = self.kept_faults.get(*index).copied().unwrap_or(*index);
        }
        problem
    }
}

/// Applies changes. A later change to a key replaces an earlier one.
pub(crate) fn apply(file: &mut ScenarioFile, changes: &[Change]) -> Checked<Applied> {
    let mut seen = BTreeSet::new();
    for change in changes.iter().rev() {
        if let Change::Set { scope, key, value } = change
            && seen.insert((scope, key.name()))
        {
            remove_conflicts(file, scope, key, value.as_deref());
        }
    }
    overwrite(file, changes)
}

/// Like [`apply`], but keeps the keys that contradict a change.
pub(crate) fn overwrite(file: &mut ScenarioFile, changes: &[Change]) -> Checked<Applied> {
    let mut applied =
        Applied { written: Vec::new(), kept_faults: (0..file.faults.len()).collect() };
    // Only the affected tables are converted, each into a tree with the same paths.
    let mut tables: Vec<(&'static str, Option<usize>, Tree)> = Vec::new();
    for change in changes {
        let Change::Set { scope, key, value } = change else {
            applied.written.push(Vec::new());
            continue;
        };
        let (top, _) = scope.path();
        let (index, member) = find_entry(file, scope).map_err(|problem| Problem {
            setting: applied.written.len().try_into().ok(),
            ..problem
        })?;
        let position = tables.iter().position(|table| (table.0, table.1) == (top, index));
        let position = position.unwrap_or_else(|| {
            tables.push((top, index, load(file, scope, index)));
            tables.len() - 1
        });
        let (.., table) = tables.get_mut(position).expect("the table has been loaded");
        let path = write(table, scope, member, key, value.as_deref());
        let start = [Some(top.into()), index.map(Step::Index)].into_iter().flatten();
        applied.written.push(start.chain(path.iter().map(|key| key.as_str().into())).collect());
    }
    for (top, index, mut table) in tables {
        let schema = property(&SCHEMA, top).expect("every scope is a table of the format");
        let title = if index.is_some() { format!("[[{top}]]") } else { format!("[{top}]") };
        if let Some(mut problem) = check(&mut table, schema, &title).into_iter().next() {
            let key = Vec::from_iter(problem.path.iter().filter_map(|step| match step {
                Step::Key(key) => Some(key.to_string()),
                Step::Index(_) => None,
            }));
            problem
                .path
                .splice(..0, [Some(top.into()), index.map(Step::Index)].into_iter().flatten());
            let mut blamed = applied.blame(problem);
            if blamed.setting.is_none() {
                // The setting of another key has created the table that lacks this one.
                blamed.path.pop();
                blamed =
                    applied.blame(blamed.in_key().help(format!("also set `{}`", key.join("."))));
            }
            return Err(blamed);
        }
        store(file, top, index, table)?;
    }
    change_faults(file, changes, &mut applied.kept_faults);
    Ok(applied)
}

fn change_faults(file: &mut ScenarioFile, changes: &[Change], kept: &mut Vec<usize>) {
    for change in changes {
        match change {
            Change::RemoveFaults(Faults::Clocks) => file.clocks.clear(),
            Change::RemoveFaults(Faults::One(removed)) => kept.retain(|index| index != removed),
            Change::RemoveFaults(Faults::Kind(key)) => kept.retain(|index| {
                file.faults.get(*index).and_then(FaultEntry::kind).is_none_or(|it| it.key != *key)
            }),
            Change::AddFault(fault) => {
                kept.push(file.faults.len());
                file.faults.push((**fault).clone());
            }
            Change::Set { .. } => {}
        }
    }
    if kept.len() < file.faults.len() {
        file.faults = kept.iter().filter_map(|index| file.faults.get(*index)).cloned().collect();
    }
}

/// Returns the index of the entry that a scope names. If the scope names one of the clients that the
/// entry defines, also returns that name.
fn find_entry<'s>(
    file: &ScenarioFile,
    scope: &'s Scope,
) -> Checked<(Option<usize>, Option<&'s str>)> {
    let Some(name) = scope.name() else { return Ok((None, None)) };
    let entries: Vec<(&str, Option<u16>)> = match scope {
        Scope::Topic(_) => file.topics.iter().map(|it| (it.name.as_str(), None)).collect(),
        Scope::Producer(_) => file.producers.iter().map(|it| (it.id.as_str(), it.count)).collect(),
        Scope::User(_) => file.users.iter().map(|it| (it.name.as_str(), None)).collect(),
        Scope::Certificate(_) => {
            file.certificates.iter().map(|it| (it.of.as_str(), None)).collect()
        }
        _ => file.consumers.iter().map(|it| (it.id.as_str(), it.count)).collect(),
    };
    if let Some(index) = entries.iter().rposition(|(id, _)| *id == name) {
        return Ok((Some(index), None));
    }
    let has_member = |(id, count): &(&str, Option<u16>)| {
        name.starts_with(id) && names_of(id, *count).iter().any(|member| member == name)
    };
    match entries.iter().position(has_member) {
        Some(index) => Ok((Some(index), Some(name))),
        None => {
            Err(Problem::new(format!("[[{}]] has no entry for `{name}`", scope.path().0)).in_key())
        }
    }
}

/// Sets or removes a key, and returns its path within `table`.
fn write(
    table: &mut Tree,
    scope: &Scope,
    member: Option<&str>,
    key: &Key,
    value: Option<&str>,
) -> Vec<String> {
    let (_, nested) = scope.path();
    if let Some(member) = member {
        let setting = [nested, &[key.name()]].concat().join(".");
        set_path(table, &["except", member, &setting], config_value(value.unwrap_or_default()));
        return vec!["except".to_owned(), member.to_owned(), setting];
    }
    let own = match key {
        Key::Scenario(path) => path.splitn(2, '.').collect(),
        Key::Kafka(_) | Key::OtherKafka(_) => vec!["config", key.name()],
    };
    let path = [nested, &own].concat();
    match (value, key) {
        (Some(value), Key::Scenario(_)) => {
            let schema = own
                .iter()
                .try_fold(scope.schema(), |schema, key| schema.get("properties")?.get(key));
            set_path(table, &path, typed_value(value, schema));
        }
        (Some(value), _) => set_path(table, &path, config_value(value)),
        (None, _) => {
            let (last, parents) = path.split_last().expect("the path ends with the key");
            // A misspelled key must not be removed silently.
            let is_known = match key {
                Key::Scenario(_) => {
                    own.iter().try_fold(scope.schema(), |it, key| property(it, key)).is_some()
                }
                _ => scope.owner().is_some_and(|owner| is_kafka_key(owner, last)),
            };
            if !is_known {
                set_path(table, &path, "".into());
            } else if let Some(parent) =
                parents.iter().try_fold(table, |it, key| table_mut(it, key))
            {
                parent.remove(last);
            }
        }
    }
    path.into_iter().map(str::to_owned).collect()
}

fn is_kafka_key(owner: tribunal_model::config::Owner, key: &str) -> bool {
    !matches!(
        crate::resolve::config::lookup(owner, key),
        tribunal_model::config::Lookup::Unknown(_)
    )
}

fn config_value(text: &str) -> Value {
    match Scalar::new(&text) {
        Scalar::Integer(number) => number.into(),
        Scalar::Bool(boolean) => boolean.into(),
        _ => text.into(),
    }
}

/// `--set` does not require quotes, so a value is a string unless the key accepts its other type.
fn typed_value(text: &str, schema: Option<&Schema>) -> Value {
    let parsed = text.parse::<Value>().ok().filter(|value| !value.is_str());
    parsed
        .filter(|value| schema.and_then(|schema| branch(schema, value)).is_some())
        .unwrap_or(text.into())
}

macro_rules! tables {
    (lists { $($list:ident),+ } tables { $($table:ident),+ } optional { $($optional:ident),+ }) => {
        fn load(file: &ScenarioFile, scope: &Scope, index: Option<usize>) -> Tree {
            match scope.path().0 {
                $(stringify!($list) => index.and_then(|index| file.$list.get(index)).map(to_tree),)+
                $(stringify!($table) => Some(to_tree(&file.$table)),)+
                $(stringify!($optional) => file.$optional.as_ref().map(to_tree),)+
                _ => None,
            }
            .unwrap_or_default()
        }

        fn store(file: &mut ScenarioFile, top: &str, index: Option<usize>, table: Tree) -> Checked<()> {
            match top {
                $(stringify!($list) => {
                    if let Some(entry) = index.and_then(|index| file.$list.get_mut(index)) {
                        *entry = from_tree(table)?;
                    }
                })+
                $(stringify!($table) => file.$table = from_tree(table)?,)+
                $(stringify!($optional) => file.$optional = Some(from_tree(table)?),)+
                _ => {}
            }
            Ok(())
        }
    };
}

tables! {
    lists { topics, producers, consumers, users, certificates }
    tables { cluster, variants }
    optional { network, disk, chaos }
}
