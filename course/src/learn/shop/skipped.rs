//! Lets a student start with any shop exercise, without putting the solutions of the earlier
//! exercises into the student's file.

use toml::{Table, Value};

/// A value that a solution changes. `None` means that the key is absent.
struct Change {
    /// The keys that lead to the value. An entry of a list is identified by its name.
    path: Vec<String>,
    old: Option<Value>,
    new: Option<Value>,
}

/// Applies each solution whose values the student has not touched. `stages` has the starter and the
/// solution of each earlier exercise. Returns `None` if no solution applies.
pub(super) fn with_skipped_solutions(stages: &[(String, String)], text: &str) -> Option<String> {
    let parse = |text: &str| text.parse::<Table>().ok().map(Value::Table);
    let (mut file, mut has_changed) = (parse(text)?, false);
    for (starter, solution) in stages {
        let mut changes = Vec::new();
        compare(Some(&parse(starter)?), Some(&parse(solution)?), &[], &mut changes);
        let mut solved = file.clone();
        if changes.iter().all(|change| apply(&mut solved, change).is_some()) {
            (file, has_changed) = (solved, true);
        }
    }
    toml::to_string(&file).ok().filter(|_| has_changed)
}

fn name_of(entry: &Value) -> Option<&str> {
    entry.get("name").or_else(|| entry.get("id"))?.as_str()
}

fn compare(old: Option<&Value>, new: Option<&Value>, path: &[String], changes: &mut Vec<Change>) {
    let below = |key: &str| [path, &[key.to_owned()]].concat();
    match (old, new) {
        _ if old == new => {}
        (Some(Value::Table(old)), Some(Value::Table(new))) => {
            let keys = old.keys().chain(new.keys().filter(|key| !old.contains_key(*key)));
            keys.for_each(|key| compare(old.get(key), new.get(key), &below(key), changes));
        }
        (Some(Value::Array(old)), Some(Value::Array(new)))
            if old.iter().all(|entry| name_of(entry).is_some()) =>
        {
            for (old, new) in old.iter().zip(new) {
                compare(Some(old), Some(new), &below(name_of(old).unwrap_or_default()), changes);
            }
        }
        _ => changes.push(Change { path: path.to_vec(), old: old.cloned(), new: new.cloned() }),
    }
}

/// Applies a change, or returns `None` if the file does not have the old value.
fn apply(file: &mut Value, change: &Change) -> Option<()> {
    let (key, parents) = change.path.split_last()?;
    let parent = parents.iter().try_fold(file, |value, name| match value {
        Value::Array(entries) => entries.iter_mut().find(|entry| name_of(entry) == Some(name)),
        table => table.get_mut(name),
    });
    let table = parent?.as_table_mut().filter(|table| table.get(key) == change.old.as_ref())?;
    match &change.new {
        Some(new) => table.insert(key.clone(), new.clone()),
        None => table.remove(key),
    };
    Some(())
}
