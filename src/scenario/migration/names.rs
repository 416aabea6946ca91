//! Replaces the keys that have been renamed, and the client names that `[former-names]` lists.

use std::collections::{BTreeMap, BTreeSet};

use crate::file::COUNT_MAX;
use crate::text::{Tree, table_mut, tables_mut};
use toml_edit::Value;
use tribunal_model::expect::Harm;

const FORMER_NAMES: &str = "former-names";
const USER_KEYS: [(&str, &str); 2] = [("may", "acls"), ("may-not", "deny-acls")];
const RANDOMNESS: (&str, &str) = ("luck", "randomness");
const PROTECT: (&str, &str) = ("spare", "protect");
const RESPONSE: (&str, &str) = ("answer", "response");
/// The lists whose strings can name a client.
const LISTS_WITH_CLIENTS: [&str; 4] = ["faults", "choices", "clocks", "regions"];

pub(super) fn use_current_names(root: &mut Tree) {
    rename(root, RANDOMNESS);
    if let Some(chaos) = table_mut(root, "chaos") {
        rename(chaos, PROTECT);
    }
    tables_mut(root, "faults").for_each(rename_fault_keys);
    for user in tables_mut(root, "users") {
        USER_KEYS.into_iter().for_each(|names| rename(user, names));
    }
    table_mut(root, "expect").into_iter().for_each(rename_allowances);
    tables_mut(root, "rules").for_each(rename_allowances);
    let clients = ClientNames::new(root);
    clients.replace_in(root);
    root.remove(FORMER_NAMES);
}

/// Returns the name that a key can have in the file of an earlier release.
pub(crate) fn former_key(current: &str) -> Option<&'static str> {
    let mut renamed = [RANDOMNESS, PROTECT, RESPONSE].into_iter().chain(USER_KEYS);
    renamed.find_map(|(former, key)| (key == current).then_some(former))
}

/// Renames a key, unless the table already has a key with the new name.
fn rename(table: &mut Tree, (former, current): (&str, &str)) {
    if !table.contains_key(current)
        && let Some(value) = table.remove(former)
    {
        table.insert(current, value);
    }
}

/// Replaces each string at any depth for which `change` returns a new one.
fn change_strings(value: &mut Value, change: &dyn Fn(&str) -> Option<String>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| change_strings(item, change)),
        Value::InlineTable(table) => {
            table.iter_mut().for_each(|(_, item)| change_strings(item, change));
        }
        _ => {
            if let Some(changed) = value.as_str().and_then(change) {
                *value = changed.into();
            }
        }
    }
}

pub(crate) fn rename_fault_keys(fault: &mut Tree) {
    rename(fault, RESPONSE);
}

/// Returns the current name of a setting that a file stores. For example, `user.shop.may` is now
/// `user.shop.acls`.
#[must_use]
pub fn current_setting_name(setting: &str) -> String {
    let user_key = setting.rsplit_once('.').filter(|_| setting.starts_with("user."));
    let renamed = user_key.and_then(|(user, key)| {
        let (_, current) = USER_KEYS.into_iter().find(|(former, _)| *former == key)?;
        Some(format!("{user}.{current}"))
    });
    renamed.unwrap_or_else(|| setting.to_owned())
}

/// Returns the current form of the settings that were given for the scenario `root`.
pub(super) fn current_settings(
    root: &Tree,
    settings: &[(String, String)],
) -> Vec<(String, String)> {
    let clients = ClientNames::new(root);
    settings.iter().map(|(setting, value)| (clients.setting(setting), value.clone())).collect()
}

fn current_allowance(name: &str) -> Option<&'static str> {
    Harm::from_stored_name(name)?.allow_name().filter(|current| *current != name)
}

/// Renames the entries of `allow` in the `expect` table of a scenario or of an alternative.
fn rename_allowances(table: &mut Tree) {
    if let Some(allow) = table.get_mut("allow") {
        change_strings(allow, &|name| current_allowance(name).map(str::to_owned));
    }
}

/// The current name for each former name of a client. A former name never hides a current one.
struct ClientNames(BTreeMap<String, String>);

impl ClientNames {
    fn new(root: &Tree) -> Self {
        let listed = root
            .get(FORMER_NAMES)
            .and_then(|it| it.as_inline_table()?.get("clients")?.as_inline_table());
        let counts = client_counts(root);
        let mut names = BTreeMap::new();
        for (former, current) in listed.into_iter().flatten() {
            let Some((current, count)) = current.as_str().and_then(|id| counts.get_key_value(id))
            else {
                continue;
            };
            if counts.contains_key(former) {
                continue;
            }
            names.insert(former.to_owned(), (*current).to_owned());
            // A table with `count` defines the clients `ID-1`, `ID-2` and so on.
            for number in 1..=*count {
                names.insert(format!("{former}-{number}"), format!("{current}-{number}"));
            }
        }
        Self(names)
    }

    fn replace_in(&self, root: &mut Tree) {
        for list in LISTS_WITH_CLIENTS.into_iter().filter(|_| !self.0.is_empty()) {
            if let Some(entries) = root.get_mut(list) {
                change_strings(entries, &|text| Some(self.words(text)));
            }
        }
        for vary in tables_mut(root, "vary").filter_map(|vary| vary.get_mut("setting")) {
            change_strings(vary, &|setting| Some(self.setting(setting)));
        }
        for (list, key) in [("rules", "set"), ("guide", "try")] {
            for settings in tables_mut(root, list).filter_map(|entry| table_mut(entry, key)) {
                let keys: BTreeSet<_> = settings.iter().map(|(key, _)| key.to_owned()).collect();
                keys.iter().for_each(|key| rename(settings, (key, &self.setting(key))));
            }
        }
    }

    /// Renames the client in `producer.ID.KEY` or `consumer.ID.KEY`.
    fn setting(&self, setting: &str) -> String {
        match setting.splitn(3, '.').collect::<Vec<_>>().as_slice() {
            [owner @ ("producer" | "consumer"), id, key] => {
                format!("{owner}.{}.{key}", self.0.get(*id).map_or(*id, String::as_str))
            }
            _ => current_setting_name(setting),
        }
    }

    /// Renames the clients in a target, a trigger or a pinned choice.
    fn words(&self, text: &str) -> String {
        let is_separator = |ch: char| !ch.is_alphanumeric() && !matches!(ch, '-' | '_');
        let mut renamed = String::new();
        for part in text.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            // A role takes a topic or a group in parentheses, and so do these filters.
            let is_other_name =
                ["(", "key=", "topic=", "group="].iter().any(|prefix| renamed.ends_with(prefix));
            match self.0.get(word).filter(|_| !is_other_name) {
                Some(current) => renamed += &part.replacen(word, current, 1),
                None => renamed += part,
            }
        }
        renamed
    }
}

/// Returns the `count` of each client table by its ID, or 0 if the table has none.
fn client_counts(root: &Tree) -> BTreeMap<&str, i64> {
    let lists =
        ["producers", "consumers"].into_iter().filter_map(|list| root.get(list)?.as_array());
    let mut counts = BTreeMap::new();
    for client in lists.flatten().filter_map(Value::as_inline_table) {
        let count = client.get("count").and_then(Value::as_integer).unwrap_or(0);
        if let Some(id) = client.get("id").and_then(Value::as_str) {
            counts.insert(id, count.min(COUNT_MAX.into()));
        }
    }
    counts
}
