//! Replaces the keys that have been renamed, and the client names that `[former-names]` lists.

use std::collections::{BTreeMap, BTreeSet};

use crate::parser::client_names::COUNT_MAX;
use crate::value::{Literal, Table, as_integer};
use tribunal_model::expect::Harm;

const FORMER_NAMES: &str = "former-names";
const USER_KEYS: [(&str, &str); 2] = [("may", "acls"), ("may-not", "deny-acls")];
/// The keys that show that a scenario needs this migration.
const FORMER_KEYS: [&str; 6] = [FORMER_NAMES, "luck", "spare", "answer", "may", "may-not"];
/// The lists whose strings can name a client.
const LISTS_WITH_CLIENTS: [&str; 4] = ["faults", "choices", "clocks", "regions"];

/// Returns a copy of a scenario with today's names, or `None` if it has no former name.
pub(super) fn with_current_names(root: &Table) -> Option<Table> {
    let is_former = |key: &str, value: &Literal| {
        FORMER_KEYS.contains(&key)
            || (key == "allow" && value.as_str().and_then(current_allowance).is_some())
    };
    if !root.descendants().iter().any(|(key, value)| is_former(&key.name, value)) {
        return None;
    }
    let mut current = root.clone();
    current.rename("luck", "randomness");
    if let Some(chaos) = current.table_mut("chaos") {
        chaos.rename("spare", "protect");
    }
    current.tables_mut("faults").for_each(rename_fault_keys);
    for user in current.tables_mut("users") {
        USER_KEYS.into_iter().for_each(|(former, key)| user.rename(former, key));
    }
    rename_allowances(&mut current);
    current.tables_mut("rules").for_each(rename_allowances);
    let clients = ClientNames::new(root);
    clients.replace_in(&mut current);
    current.remove(FORMER_NAMES);
    Some(current)
}

pub(crate) fn rename_fault_keys(fault: &mut Table) {
    fault.rename("answer", "response");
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
    root: &Table,
    settings: &[(String, String)],
) -> Vec<(String, String)> {
    let clients = ClientNames::new(root);
    settings.iter().map(|(setting, value)| (clients.setting(setting), value.clone())).collect()
}

fn current_allowance(name: &str) -> Option<&'static str> {
    Harm::from_stored_name(name)?.allow_name().filter(|current| *current != name)
}

/// Renames the entries of `allow` in the `expect` table of a scenario or of an alternative.
fn rename_allowances(table: &mut Table) {
    if let Some(allow) = table.table_mut("expect").and_then(|expect| expect.get_mut("allow")) {
        allow.change_strings(&|name| current_allowance(name).map(str::to_owned));
    }
}

/// The current name for each former name of a client. A former name never hides a current one.
struct ClientNames(BTreeMap<String, String>);

impl ClientNames {
    fn new(root: &Table) -> Self {
        let listed = root.get(FORMER_NAMES).and_then(|names| names.value.get("clients"));
        let listed = listed.and_then(|clients| clients.value.as_table());
        let counts = client_counts(root);
        let mut names = BTreeMap::new();
        for (former, current) in listed.into_iter().flat_map(Table::iter) {
            let Some((current, count)) = current.as_str().and_then(|id| counts.get_key_value(id))
            else {
                continue;
            };
            if counts.contains_key(&*former.name) {
                continue;
            }
            names.insert(former.name.to_string(), (*current).to_owned());
            // A table with `count` defines the clients `ID-1`, `ID-2` and so on.
            for number in 1..=*count {
                names.insert(format!("{}-{number}", former.name), format!("{current}-{number}"));
            }
        }
        Self(names)
    }

    fn replace_in(&self, root: &mut Table) {
        for list in LISTS_WITH_CLIENTS {
            if let Some(entries) = root.get_mut(list) {
                entries.change_strings(&|text| Some(self.words(text)));
            }
        }
        for vary in root.tables_mut("vary").filter_map(|vary| vary.get_mut("setting")) {
            vary.change_strings(&|setting| Some(self.setting(setting)));
        }
        for (list, key) in [("rules", "set"), ("guide", "try")] {
            for settings in root.tables_mut(list).filter_map(|entry| entry.table_mut(key)) {
                let keys: BTreeSet<_> = settings.iter().map(|(key, _)| key.name.clone()).collect();
                keys.iter().for_each(|key| settings.rename(key, &self.setting(key)));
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
fn client_counts(root: &Table) -> BTreeMap<&str, i64> {
    let lists = ["producers", "consumers"].into_iter().filter_map(|list| root.get(list));
    let mut counts = BTreeMap::new();
    for client in lists.flat_map(|list| list.value.as_array().unwrap_or_default()) {
        let count = client.value.get("count").and_then(as_integer).unwrap_or(0);
        if let Some(id) = client.value.get("id").and_then(Literal::as_str) {
            counts.insert(id, count.min(COUNT_MAX));
        }
    }
    counts
}
